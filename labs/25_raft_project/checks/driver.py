"""`Driver`: runs a simulated cluster under a monitor, and offers the steps that scenarios are made of.

A scenario *requires* only what the specification promises. It *reaches* every other state, and ends without
a failure if a design avoids that state.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

from given import ClientReply, RequestVote, RequestVoteReply

import labkit
from checks.election_invariants import ElectionMonitor
from checks.limits import PROGRESS_MS, KeyValueModel
from checks.log_view import known_logs
from checks.service_invariants import MachineMonitor, SessionMonitor
from checks.uptime import MajorityUptime
from labkit import Link, NodeId, Operation, Requirement, Simulation, System, expect, linearizable, reach
from labkit.testing import Condition, NotExercised, Predicate, Program, Rule, Series, trial

MONITORS = {1: ElectionMonitor, 2: MachineMonitor, 3: MachineMonitor, 4: SessionMonitor, 5: SessionMonitor}
"""The invariants that apply in each milestone."""
CLIENTS = {"c": "KVClient", "p": "PinnedClient", "o": "OneShotClient"}
"""A client's class, by the first letter of its id."""

LEADER_CHANGES_MAX = 10

checks = partial(labkit.checks, order=lambda servers: math.inf if servers == 1 else servers)
"""Declares a check that runs its smallest clusters first, since their failures are the easiest to read.

A cluster of one is a special case, so it comes last.
"""


class Driver(labkit.Driver):
    """The kit's driver, with elections, clocks and the specification's limit on progress.

    Time advances only through this class, so the monitor sees every event.
    `restarts` says whether the milestone's fault model allows a crashed server to restart.
    """

    def __init__(self, run: Simulation, monitor: Any, *, restarts: bool = False) -> None:
        super().__init__(run, monitor)
        self._restarts = restarts
        self._invoked = Counter[NodeId]()
        self._clocks = dict.fromkeys(self.servers, (0.0, 1.0))

    # -- time ------------------------------------------------------------------------------------

    @property
    def progress_ms(self) -> float:
        """The specification's limit for one operation."""
        return PROGRESS_MS

    def within_limit(
        self,
        condition: Condition,
        group: Sequence[NodeId] = (),
        *,
        clients: Sequence[NodeId] = (),
        despite: Sequence[NodeId] = (),
    ) -> bool:
        """Run until `condition()` is true. Return False only if a healthy majority missed the time limit.

        That majority is `group`, or any majority by default; see `MajorityUptime` for the arguments.
        If the trace shows none, repair the cluster and wait again. The rest of the scenario depends on the
        faults that were repaired, so a success then ends the run with a missed goal.
        """

        def limit_applied(row: int) -> bool:
            uptime = MajorityUptime(self.run, row)
            if group:
                return uptime.is_healthy(group, clients, despite)
            return uptime.has_healthy_majority(clients)

        row = len(self.run.trace)
        if self.until(condition, PROGRESS_MS):
            return True
        if limit_applied(row):
            return False
        self._repair(group)
        row = len(self.run.trace)
        if self.until(condition, PROGRESS_MS):
            reach(self.run, "progress before the faults are repaired", bool, within_ms=0)
        if not limit_applied(row):
            raise NotExercised(
                f"the scenario could not keep a majority up and connected for {PROGRESS_MS:,} ms, so it "
                "cannot judge progress. This is a fault in the check; please tell your instructor"
            )
        return False

    def _repair(self, group: Sequence[NodeId]) -> None:
        """End all faults within `group`, by default the running servers, and cut off the other servers."""
        run = self.run
        for rule in list(run._rules):
            rule.release()
        run.set_link(loss=0, duplication=0, tail=0)
        running = [id for id in self.servers if run.is_up(id)]
        group = group or (running if len(running) >= self.monitor.majority else self.servers)
        self.connect(group)
        for id in group:
            run.crash_within(id, None)
            run.resume(id)
            self.set_clock_rate(id, 1)
            if self._restarts:
                run.restart(id)

    def end_faults(self, group: Sequence[NodeId]) -> None:
        """Lift all rules, restore all links, and let the servers of `group` run with accurate clocks."""
        for rule in list(self.run._rules):
            rule.lift()
        self.run.heal()
        for id in group:
            self.run.resume(id)
            self.set_clock_rate(id, 1)

    # -- faults ----------------------------------------------------------------------------------

    def others(self, *ids: NodeId) -> list[NodeId]:
        """Return the servers other than `ids`, in random order."""
        left = [id for id in self.servers if id not in ids]
        return [left.pop(self.random.below(len(left))) for _ in range(len(left))]

    def connect(self, *groups: Sequence[NodeId]) -> None:
        """Connect the servers within each group, and cut every other link between servers."""
        self.run.heal()
        alone = [[id] for id in self.servers if not any(id in group for group in groups)]
        if len(groups) + len(alone) > 1:
            self.run.partition(*groups, *alone)

    def set_clock_rate(self, id: NodeId, rate: float) -> None:
        """Make a server's clock run at `rate` times the true rate, without a jump.

        Pending timers keep their deadlines. A timeout that starts at rate 0.1 can outlast a time limit, so
        no scenario may then depend on that server to start an election.
        """
        skew_ms, old_rate = self._clocks[id]
        if rate != old_rate:
            skew_ms += self.run.now_ms * (old_rate - rate) + 0.002  # rounding must not move it backwards
            self._clocks[id] = skew_ms, rate
            self.run.set_clock(id, skew_ms=skew_ms, drift_ppm=round((rate - 1) * 1_000_000))

    def deliver_again(self, rule: Rule, wait_ms: float) -> Rule:
        """Deliver the messages that `rule` holds, and wait. Return a lifted rule with copies of them."""
        held = list(rule.messages)
        copies = self.run.hold(lambda *sent: sent in held, "the late messages", copy=True)
        rule.release()
        self.wait(wait_ms)
        copies.lift()
        return copies

    # -- leaders ---------------------------------------------------------------------------------

    def leader_of(self, group: Sequence[NodeId], since_row: int = 0) -> NodeId | None:
        """Return the leader of the group's highest term, if the others have heard from it since that row."""
        monitor = self.monitor
        term = max(monitor.term[id] for id in group)
        leader = monitor.leaders.get(term)
        if leader not in group:
            return None
        is_heard = all(monitor.heard[id] >= (term, since_row) for id in group if id != leader)
        return leader if is_heard else None

    def require_leader(
        self, group: Sequence[NodeId] = (), after: str = "the start", despite: Sequence[NodeId] = ()
    ) -> NodeId:
        """Require that a connected majority, by default all servers, agrees on a leader. Return it.

        The messages of the servers in `despite` may still arrive, and must not prevent this.
        """
        group, row = sorted(group or self.servers), len(self.run.trace)
        self.within_limit(lambda: self.leader_of(group, row), group, despite=despite)
        leader = self.leader_of(group, row)
        terms = ", ".join(f"{id} in term {self.monitor.term[id]}" for id in group)
        expect(
            leader,
            f"{', '.join(group)} are a connected majority, but have no leader whose AppendEntries reach "
            f"the others {PROGRESS_MS:,} ms after {after}. They last sent messages as follows: {terms}",
            "the election timer: is it random, and always running on followers and candidates?",
            rule=Requirement("progress: a connected majority elects a leader"),
            about=group,
        )
        return str(leader)

    def elect(self, id: NodeId) -> None:
        """Help a server that hears no leader to win a new term, up to its first AppendEntries."""
        has_won = self.try_to_elect(id, 3_000)
        self.reach("a chosen server wins an election", lambda: has_won, 0)

    def try_to_elect(self, id: NodeId, within_ms: float) -> bool:
        """Like `elect`, but return whether the server has won."""
        monitor, last = self.monitor, max(self.monitor.leaders, default=0)

        def helps_a_rival(source: NodeId, to: NodeId, message: Any) -> bool:
            if isinstance(message, RequestVoteReply):
                return source == id and message.vote_granted
            # If outdated requests get no reply, a deposed leader learns the term only from a RequestVote.
            deposes = to == id and monitor.leaders.get(monitor.term[id]) == id
            return isinstance(message, RequestVote) and source != id and not deposes

        rivals = self.run.drop(helps_a_rival, f"RequestVotes and votes that help a rival of {id}")
        self.set_clock_rate(id, 3)
        has_won = self.until(
            lambda: (term := max(monitor.leaders, default=0)) > last and monitor.leaders[term] == id,
            within_ms,
        )
        self.set_clock_rate(id, 1)
        rivals.lift()
        return has_won

    # -- clients ---------------------------------------------------------------------------------

    def invoke(self, client: NodeId, f: str, key: Any = "x", value: Any = None) -> Any:
        """Queue an operation. A write gets a unique value by default."""
        self._invoked[client] += 1
        if value is None and not f.startswith("get"):
            value = f"{client}.{self._invoked[client]} "
        return super().invoke(client, f, key, value)

    def next_reply(self, client: NodeId) -> Predicate:
        """Select the replies to the next operation that is queued for `client`.

        Any server may repeat the reply to an earlier command, so the class of a message is not enough.
        """
        sequence = self._invoked[client] + 1
        return lambda _, to, message: (
            to == client and isinstance(message, ClientReply) and message.sequence == sequence
        )

    def call(self, f: str = "put", key: Any = "x", value: Any = None, **options: Any) -> Operation:
        """Require that a client completes one operation, by default a put to x by c1, and return it."""
        return super().call(f, key, value, **options)

    def _ends_operation(self, client: NodeId, start_ms: float, limit_ms: float) -> bool:
        """The specification's limit applies only while a majority is healthy."""
        if limit_ms != PROGRESS_MS:
            return super()._ends_operation(client, start_ms, limit_ms)
        left = self.pending(client)
        return self.within_limit(lambda: self.pending(client) < left, clients=[client])

    def _fail_stuck(self, client: NodeId, limit_ms: float, when: str) -> None:
        stuck = self.operations(client)[-1:]
        circumstances = "although a majority was connected"
        advice = "whether a leader exists, replicates the command, commits it and replies, also to a retry"
        if len(self.servers) == 1:
            circumstances = "in a cluster of only one server"
            advice = "whether your server waits for a peer's reply, although it is a majority by itself"
        expect(
            False,
            f"{client}'s {stuck[0].f if stuck else 'command'} did not complete within {limit_ms:,.0f} ms, "
            f"{circumstances}{when and ' ' + when}",
            advice,
            rule=Requirement("progress: with a connected majority, a client's command completes"),
            about=stuck,
        )

    def flood(self, server: NodeId, count: int) -> None:
        """Send `count` puts to one server, one per millisecond, without waiting for replies."""
        self.run.set_link("o1", server, delay_ms=(2, 2))  # a leader may ignore a request that was overtaken
        for _ in range(count):
            self.invoke("o1", f"put@{server}", "y")
        self.wait(count + 4)

    def fill_term(self, term: int, count: int) -> None:
        """Send puts to a new leader until it has `count` entries of its own term, any no-op included."""
        self.wait(30)
        own = sum(entry_term == term for entry_term, _ in self.monitor.commands)
        self.flood(self.monitor.leaders[term], max(0, count - own))

    def require_progress(self, group: Iterable[NodeId] = (), when: str = "") -> None:
        """Require that a new put completes, and that every server of the connected `group` applies it.

        A new leader without a no-op cannot commit that put, so each change of leader brings another one.
        """
        group = sorted(group or self.servers)
        self.finish(*(id for id in self.run.system.client_ids if id[0] == "c"), when=when)
        for attempt in range(1, LEADER_CHANGES_MAX + 1):
            self.call("put", "z", when=when)
            if self.require_applied(group, when, while_leader_stays=attempt < LEADER_CHANGES_MAX):
                break

    def require_applied(self, group: Sequence[NodeId], when: str, *, while_leader_stays: bool) -> bool:
        """Require that `group` applies what is committed. Return False if a new leader excuses it."""
        monitor, applied = self.monitor, self.monitor.last_applied
        index, term = max(monitor.first_report, default=0), monitor.committed.term

        def is_applied() -> bool:
            return all(applied[id] >= index for id in group)

        def is_excused() -> bool:
            return while_leader_stays and max(monitor.leaders, default=0) > term

        self.within_limit(lambda: is_applied() or is_excused(), group)
        if is_excused() and not is_applied():
            return False
        for id in group:
            expect(
                applied[id] >= index,
                f"{PROGRESS_MS:,} ms after index {index} was committed, "
                f"{id} is connected but has only applied "
                f"up to index {applied[id]}{when and ', ' + when}",
                "how a leader brings a follower up to date, and how the follower learns the commit index",
                rule=Requirement("progress: every connected server applies the committed entries"),
                about=[id],
            )
        return True


def drive(
    program: Program,
    milestone: int,
    scenario: Callable[[Driver], None] | Series,
    *,
    servers: Sequence[int] = (3,),
    clients: str = "c1",
    runs: int = 1,
    link: Link | None = None,
) -> None:
    """Run `scenario` `runs` times for each cluster size, under the invariants of `milestone`."""
    judge = linearizable(KeyValueModel(), "the history is linearizable") if milestone >= 4 else None
    for count in servers:
        labkit.drive(
            program,
            system_of(count, clients.split() if milestone > 1 else []),
            scenario,
            runs=runs,
            link=link,
            judge=judge,
            monitor=MONITORS[milestone],
            view=known_logs if milestone > 1 else None,
            driver=partial(Driver, restarts=milestone >= 3),
        )


def three_or_saved_one() -> int:
    """Return a cluster size of 3, or 1 to replay a counterexample that was saved on a cluster of one.

    Earlier releases ran more scenarios on one server, and their counterexamples must still replay.
    """
    saved = trial().replaying
    return 1 if saved and len(saved.setup.get("nodes", ())) == 1 else 3


def system_of(servers: int, clients: Sequence[NodeId]) -> System:
    """Return a system whose clients get their operations from the scenario."""
    nodes = tuple((f"n{number}", "Raft") for number in range(1, servers + 1))
    return System(nodes, tuple((id, CLIENTS[id[0]]) for id in clients), gap_ms=1)
