"""Lab 24, shared by all checks: the driver through which a scenario adds load and injects faults.

Every scenario ends with `Driver.recover_and_audit`, which requires progress and reads every key back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import cache, partial
from typing import Any

from given import VIEW_SERVICE, Ping, Reply, ViewReply, roles

import labkit
from checks.consistency import judge_history
from checks.monitor import Monitor, described
from checks.stability import Stability
from labkit import GoalMissed, NodeId, Requirement, Simulation, System, expect, scenarios
from labkit.testing import NotExercised, Predicate, Program, Rule

RECOVERY_MS = 1_500
LATE_MS = 300
POLL_MS = 25
REPAIRS_MAX = 3
WRITERS = ("c1", "c2", "c3", "c4")
AUDITOR = "c5"
"""The client that reads the keys back. It takes no part in the random load."""
PROGRESS = Requirement("progress: while the system is stable, every operation completes")

checks = partial(labkit.checks, order=lambda nodes: nodes)
"""Declares a check that runs its smallest clusters first, since their failures are the easiest to read."""


class Driver(labkit.Driver):
    """The kit's driver, with views, a random load, and the faults that `milestone` allows."""

    def __init__(self, run: Simulation, milestone: int) -> None:
        super().__init__(run)
        self.milestone = milestone
        self.keys: dict[str, None] = {}
        self.stable_since_ms = 0.0
        self._monitor = Monitor(run)
        self.servers = list(self._monitor.servers)
        self._is_lossy, self._values = False, 0
        self._old_views: Rule | None = None
        self._repairs = 0
        if milestone in (2, 3):
            what = "messages from old views (until milestone 4)"
            self._old_views = run.drop(self._monitor.is_from_old_view, what)

    @property
    def state(self) -> Monitor:
        """The monitor, brought up to date."""
        return self._monitor.update()

    @property
    def primary(self) -> NodeId:
        """The id of the current view's primary."""
        primary = self.state.view.primary
        return primary.id if primary else self.servers[0]

    @property
    def backup(self) -> NodeId:
        """The id of the current view's backup, or else of another server."""
        backup = self.state.view.backup
        return backup.id if backup else next(id for id in self.servers if id != self.primary)

    # -- load -----------------------------------------------------------------------------------

    def invoke(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> Any:
        """Queue an operation. By default, a write gets a new value."""
        if f != "get" and value is None:
            self._values += 1
            value = f"{self._values};"
        self.keys[key] = None
        return super().invoke(client, f, key, value)

    def load(self, count: int, clients: Iterable[NodeId] = WRITERS) -> None:
        """Queue `count` random operations for each client. No put hides a lost append to key x."""
        for client in clients:
            for _ in range(count):
                key = self.random.choice("xxy")
                f = self.random.choice(("append", "append", "get", "append" if key == "x" else "put"))
                is_repeated = f != "get" and self.random.chance(0.2)
                self.invoke(client, f, key, "+" if is_repeated else None)

    def fill(self, keys: int) -> None:
        """Write keys that are read only by the final audit, and wait for that."""
        for number in range(keys):
            self.invoke(WRITERS[number % len(WRITERS)], "put", f"k{number}", "" if number == 1 else None)
        self.expect_progress()

    def audit(self) -> None:
        """Queue a read of every key."""
        for key in sorted(self.keys, reverse=True):
            self.invoke(AUDITOR, "get", key)

    # -- faults ---------------------------------------------------------------------------------

    def between_replicas(self, source: NodeId, destination: NodeId, _message: Any) -> bool:
        """A predicate that selects the program's own messages."""
        return source in self.servers and destination in self.servers

    def crash_after_sending(self, id: NodeId, selects: Predicate) -> Rule:
        """Like `run.crash_after_sending`, until the next `calm` at the latest."""
        return self.track(self.run.crash_after_sending(id, selects))

    def replay(self, rule: Rule) -> None:
        """Deliver the messages that `rule` holds. If it has none, the check reports a missed goal."""
        self.run.goals.append(("earlier messages arrive late", bool(rule.messages)))
        rule.release()
        self.stable_since_ms = max(self.stable_since_ms, self.run.now_ms)

    def drop_link(self, source: NodeId, destination: NodeId) -> Rule:
        """Lose the messages on one link."""
        return self.drop(source, destination, what=f"{source} → {destination}")

    def drop_some(self, source: NodeId, destination: NodeId) -> Rule:
        """Lose half of the messages on one link, with all their retransmissions, so that gaps persist."""
        is_lost = cache(lambda _: self.random.chance(0.5))
        what = f"some of {source} → {destination}"
        return self.drop(source, destination, where=lambda _a, _b, message: is_lost(message), what=what)

    def mute(self, *clients: NodeId) -> Rule:
        """Lose everything that these clients send."""
        return self.drop(clients)

    def drop_pings(self, id: NodeId) -> Rule:
        """Lose a server's pings, so that it is suspected and learns no new view."""
        return self.drop(id, kinds=Ping, what=f"pings from {id}")

    def drop_views(self, *ids: NodeId) -> Rule:
        """Keep these nodes from learning a new view."""
        return self.drop(to=ids, kinds=ViewReply, what=f"views to {', '.join(ids)}")

    def lose_reply(self, client: NodeId, f: str, key: str = "x") -> None:
        """Queue a write, and drop the replies to `client` until `calm`. Wait for one that it needs."""
        lost = self.drop(to=client, kinds=Reply, what=f"replies to {client}")
        self.invoke(client, f, key)
        self.reach("a reply is lost", lambda: any(self.state.is_awaited(*sent[1:]) for sent in lost.messages))

    def strand(self, client: NodeId) -> None:
        """Execute an append whose reply is lost, and keep the idle `client` from retrying until `calm`."""
        self.lose_reply(client, "append")
        self.mute(client)

    def strand_put(self, client: NodeId, other: NodeId) -> None:
        """Like `strand`, for a put. `other` then appends to that key, so executing it again loses a write."""
        self.lose_reply(client, "put", "overwritten")
        self.mute(client)
        self.invoke(other, "append", "overwritten")
        self.reach_idle(other)

    def degrade(self, loss: float = 0.15) -> None:
        """Lose, duplicate and delay messages on all links that the milestone allows, until `calm`."""
        self._is_lossy = True
        self.run.set_link(loss=loss, duplication=0.15, tail=0.1, tail_ms=LATE_MS)
        for id in self.servers if self.milestone < 4 else ():
            for ends in (id, VIEW_SERVICE), (VIEW_SERVICE, id):
                self.run.network.set_link(*ends, loss=0, duplication=0, tail=0)

    def calm(self) -> None:
        """End the network's faults. Unlike `repair`, this restarts no server.

        A stable period starts when the last delayed message has arrived.
        """
        for rule in self._rules:
            rule.lift()
        if self._is_lossy:
            self.run.set_link(loss=0, duplication=0, tail=0)
        self.stable_since_ms = max(self.stable_since_ms, self.run.now_ms + LATE_MS * self._is_lossy)
        self._rules, self._is_lossy = [], False

    # -- waiting --------------------------------------------------------------------------------

    def wait(self, duration_ms: float, most_ms: int | None = None) -> None:
        """Advance the run by `duration_ms`, or by a random time between that and `most_ms`."""
        least_ms = round(duration_ms)
        self.run.run(self.run.now_ms + self.random.between(least_ms, most_ms or least_ms))

    def reach(self, goal: str, condition: Callable[[], object], within_ms: float = 3_000) -> None:
        """Wait for a goal despite faults. If it is missed, the scenario skips to `recover_and_audit`."""
        try:
            super().reach(goal, condition, within_ms)
        except GoalMissed:
            for id in self.servers:
                self.run.resume(id)  # progress is not required while a server is paused
            self.recover_and_audit()
            raise

    def reach_view(self, after: int) -> None:
        """Wait for a view with a higher number than `after`."""
        self.reach("the view changes", lambda: self.state.view.number > after)

    def reach_settled(self) -> None:
        """Wait for an acknowledged view whose servers are running."""
        self.reach("the view is acknowledged", lambda: self.state.is_settled())

    def reach_idle(self, *clients: NodeId) -> None:
        """Wait until these clients have run out of operations."""

        def are_idle() -> bool:
            return all(client not in clients for client, _ in self.state.pending.values())

        while True:
            self.wait(round(self.run.system.gap_ms) + 1)
            if are_idle():
                return
            self.reach("an operation completes despite the faults", are_idle)

    # -- properties of a stable period ----------------------------------------------------------

    def _repair_unless_stable(self, since_ms: float) -> bool:
        """Call this before reporting a missed time limit, which applies only to a stable system.

        Return False if the trace shows a stable system after `since_ms`. Otherwise end all faults and return
        True; the caller then allows the full time again.
        """
        run = self.run
        stability = Stability(run, since_ms, self._old_views.messages if self._old_views else ())
        if stability.is_stable():
            return False
        self._repairs += 1
        if self._repairs > REPAIRS_MAX:
            raise NotExercised(
                f"the scenario could not keep the system stable for {RECOVERY_MS:,} ms, so it cannot judge "
                "progress. This is a fault in the check; please tell your instructor"
            )
        run.goals.append(("the system is stable whenever progress is required", False))
        self._is_lossy = True  # the scenario may have changed links without `degrade`
        self.calm()
        run.heal()
        for id in self.servers:
            run.resume(id)
        for id in sorted(stability.inaccurate):
            run.crash(id)  # correcting the clock would leave its pending timers at the wrong speed
        return True

    def expect_settled(self) -> None:
        """Property 2.2: run until the view is acknowledged."""
        while True:
            since_ms = max(self.stable_since_ms, self.run.now_ms)
            within_ms = since_ms + RECOVERY_MS - self.run.now_ms
            is_done = self.until(lambda: self.state.is_settled() or self.state.is_stuck(), within_ms)
            if is_done or not self._repair_unless_stable(since_ms):
                break
        state = self.state
        expect(
            state.is_settled() or state.is_stuck(),
            f"property 2.2 (acknowledgement): after {RECOVERY_MS:,} ms without faults, the view service has "
            f"{described(state.view)}, {'' if state.is_acknowledged else 'not '}acknowledged; expected "
            "an acknowledged view, with a backup if two servers are running",
            "whether every server pings, and what the primary waits for before it acknowledges a view",
            rule=Requirement("progress: while the system is stable, the primary acknowledges its view"),
            about=[self.primary],
        )

    def expect_progress(self) -> None:
        """Property 1.2: run until the clients have finished."""
        invoked = -1
        while self.run.violation is None and (self.state.pending or self.state.invoked > invoked):
            state, now_ms = self.state, self.run.now_ms
            invoked = -1 if state.pending else state.invoked  # an idle client may be between operations
            id, (_, invoked_ms) = next(iter(state.pending.items()), (0, ("", now_ms)))
            deadline_ms = max(invoked_ms, self.stable_since_ms) + RECOVERY_MS
            if now_ms > deadline_ms - 0.001:
                if not state.is_stuck() and self._repair_unless_stable(deadline_ms - RECOVERY_MS):
                    continue
                operation = next(operation for operation in self.run.history if operation.id == id)
                expect(
                    state.is_stuck(),
                    f"property 1.2 (progress): {operation.client}'s {operation.f} of {operation.key!r} has "
                    f"no reply after {RECOVERY_MS:,} ms without faults, in {described(state.view)}",
                    "which message or timer the request is waiting for, and who sends it again if it is lost",
                    rule=PROGRESS,
                    about=[operation, self.primary],
                )
                return
            self.run.run(min(now_ms + POLL_MS, deadline_ms))

    def expect_replies(self, count: int, clients: Iterable[NodeId] = WRITERS) -> None:
        """Run more operations in a stable system. Not even an impatient client has to give up on them."""
        self.expect_progress()
        while True:
            first, since_ms = self.state.invoked, self.run.now_ms
            self.load(count, clients)
            self.expect_progress()
            abandoned = [one for one in list(self.run.history)[first:] if one.outcome != "ok"]
            if not abandoned or not self._repair_unless_stable(since_ms):
                break
            self.wait(LATE_MS + RECOVERY_MS)
        for operation in abandoned:
            expect(
                False,
                f"property 1.2 (progress): {operation.client} gave up on its {operation.f} of "
                f"{operation.key!r} although nothing had failed; expected a reply",
                "what happens to a request whose client has abandoned its previous one",
                rule=PROGRESS,
                about=[operation],
            )

    def recover(self) -> None:
        """End the faults, and require that the operations complete and the view is acknowledged."""
        self.calm()
        if self.milestone > 1:
            self.expect_settled()
        self.expect_progress()

    def recover_and_audit(self) -> None:
        """Recover, and read every key back."""
        self.recover()
        if not self.state.is_stuck():
            self.audit()
            self.expect_progress()

    def fail_over(self) -> None:
        """Crash the primary if its backup can take over, so that the audit reads the backup's state."""
        if self.state.can_fail_over():
            self.run.crash(self.primary)


def system_of(servers: int, client: str = "StoreClient") -> System:
    """The view service, the servers and five clients with empty workloads."""
    return System.of(roles(servers), client=client, workload=dict.fromkeys((*WRITERS, AUDITOR), ()))


def run_scenario(
    program: Program,
    scenario: Callable[..., None],
    *arguments: Any,
    milestone: int,
    servers: int,
    runs: int,
    client: str = "StoreClient",
) -> None:
    """Run ``scenario(driver, *arguments)`` under `runs` seeds, finish each run, and check its history."""
    play = partial(_play, milestone, scenario, arguments)
    scenarios(program, system_of(servers, client), play, runs=runs, judge=judge_history, reducible=True)


def _play(milestone: int, scenario: Callable[..., None], arguments: tuple[Any, ...], run: Simulation) -> None:
    driver = Driver(run, milestone)
    scenario(driver, *arguments)
    driver.recover_and_audit()
