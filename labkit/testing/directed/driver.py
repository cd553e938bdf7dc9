"""``Driver`` and ``drive``: script a failure step by step, and run the script under several seeds.

A lab's check, or a learner's own test, writes a scenario that controls one simulation through a driver. This
one tests that a client's operation completes although a reply is lost:

    def scenario(driver):
        lost = driver.drop(to="c1", kinds=Reply)
        driver.invoke("c1", "append", "x", "a")
        driver.reach("a reply is lost", lambda: lost.messages)
        driver.repair()
        driver.finish()

    drive(program, system, scenario)

There are two ways to wait for a state. ``require`` fails if the state does not occur, so it is for what the
specification promises. ``reach`` only ends the run, because a correct design may avoid that state.

``drop`` returns a rule, here ``lost``, and ``repair`` lifts it.

A run fails if an ``expect(condition, message)`` does not hold, or if the optional monitor finds a violation.
The run is then minimized for the report.

A lab adds the steps of its own protocol, such as moving a shard, in a subclass.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from inspect import isroutine
from types import ModuleType
from typing import Any

from labkit.nodes.capture.node_display import display_of
from labkit.nodes.handles.program import Program
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.system import System
from labkit.reports.shrinking.replica_state import JudgeWithView
from labkit.runs.network import Link
from labkit.runs.random_stream import Stream
from labkit.runs.schedules.experiment import Judge
from labkit.runs.simulator.interception import Predicate, Rule
from labkit.runs.simulator.simulation import Simulation
from labkit.support.state.declaration import Display
from labkit.support.state.replicas import ProtocolView
from labkit.testing.directed.client_operations import ClientOperations
from labkit.testing.directed.message_selection import (
    describe_selection,
    message_classes,
    message_predicate,
    require_node_ids,
)
from labkit.testing.directed.monitors import Monitor, RunJudges
from labkit.testing.directed.scenario_runner import ScenarioRunner
from labkit.testing.directed.series import Series
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.goals import reach as record_goal
from labkit.testing.verdicts.judges import violation_from
from labkit.testing.verdicts.trials import trial

Condition = Callable[[], object]
"""A function without arguments whose truth value says whether to stop waiting."""
Parties = str | Sequence[str] | None
"""Servers or clients: one id, several, or None for all."""

START_MS = 10
"""How long a client may take to start a queued operation, beyond its usual pause (``System.gap_ms``)."""
INSTANT_MS = 0.002
"""A tiny wait that gives two faults different times, because the minimizer identifies a fault by its time."""


class Driver:
    """The steps of a scenario: client operations, faults, and waiting in virtual time. ``drive`` creates it.

    Time advances only while the driver waits. ``run`` is the ``Simulation``, which has further faults and the
    ``history``. ``servers`` lists the servers' ids, and ``random`` is a generator seeded for this run.
    """

    def __init__(self, run: Simulation, monitor: Any = None) -> None:
        self.run = run
        self.monitor = monitor
        run.is_directed = True  # tells the minimizer that the scenario's assertions rely on its faults
        self.servers = list(run.system.node_ids)
        self.random = Stream(run.seed, "scenario")
        self.healthy_delay_ms = run.network.default_link.delay_ms
        """The range of message delays that ``repair`` restores."""
        self._rules: list[Rule] = []  # those that the next ``repair`` lifts; lab 24's driver uses this name
        self._client_operations = ClientOperations(run)

    # -- time -----------------------------------------------------------------------------------

    def until(self, condition: Condition, within_ms: float) -> bool:
        """Run until `condition()` is true, for at most `within_ms`. Return whether it is true."""
        if not callable(condition):
            raise TypeError(f"the condition must be a function, but got {condition!r}; put lambda: before it")
        if within_ms < 0:
            raise ValueError(f"cannot wait for {within_ms:g} ms; pass a duration of 0 or more")
        run = self.run
        run.run_until(lambda: self._scan_for_violation() or bool(condition()), run.now_ms + within_ms)
        is_violated = self._scan_for_violation()
        expect(not is_violated, "an invariant is violated")  # the report shows the violation itself
        result = condition()
        if isroutine(result) or isinstance(result, Iterator):
            raise TypeError(
                f"the condition returned {result!r}, which is always true; "
                "call a function, and pass a generator to any() or all()"
            )
        return bool(result)

    def wait(self, duration_ms: float) -> None:
        """Run for `duration_ms`."""
        self.until(lambda: False, duration_ms)

    def require(self, goal: str, condition: Condition, within_ms: float = 3_000) -> None:
        """Run until `condition()` is true, or else fail. `goal` describes that state."""
        _require_goal_string(goal)
        expect(self.until(condition, within_ms), f"this did not happen within {within_ms:,.0f} ms: {goal}")

    def reach(self, goal: str, condition: Condition, within_ms: float = 3_000) -> None:
        """Run until `condition()` is true, or else end this run without a failure, and report the goal."""
        _require_goal_string(goal)
        self.until(condition, within_ms)
        record_goal(self.run, goal, condition, within_ms=0)  # ends the run if the goal was missed

    def wait_for_leader(self, among: Parties = None, *, within_ms: float | None = None) -> NodeId:
        """Run until exactly one running server of `among`, by default of all, leads. Return it, or else fail.

        A server leads if its ``__display__`` says so with ``show.leads(...)``. A leader that is cut off may
        not know that it was replaced, so pass the servers of the majority during a partition. A paused server
        is not running.
        """
        if isinstance(among, int | float):
            raise TypeError(f"among must be ids of servers; for a time limit, pass within_ms={among}")
        ids = [node_id for node_id in self.members(among) if node_id in self.servers]
        if not ids:
            raise ValueError(f"{among!r} names no server; the servers are {', '.join(self.servers)}")
        limit_ms = self.progress_ms if within_ms is None else within_ms

        def leaders() -> list[NodeId]:
            return [node_id for node_id, display in self._displays(ids).items() if display.leads]

        self.until(lambda: len(leaders()) == 1, limit_ms)
        leader_ids = leaders()
        problem = _why_no_single_leader(leader_ids, self._displays(ids))
        waited = f"waited {limit_ms:,.0f} ms for one leader among {', '.join(ids)}"
        expect(len(leader_ids) == 1, f"{waited}, but {problem}", about=ids)
        return leader_ids[0]

    def _displays(self, ids: Sequence[NodeId]) -> dict[NodeId, Display]:
        """Return how each running node of `ids` describes its own state, in its ``__display__`` method."""
        running = (node_id for node_id in ids if self.run.is_up(node_id) and not self.run.is_paused(node_id))
        return {node_id: display_of(getattr(self.run.handle(node_id), "node", None)) for node_id in running}

    def _scan_for_violation(self) -> bool:
        """Let the monitor see the latest events, and return whether the run violates an invariant."""
        if self.run.violation is None and self.monitor is not None:
            self.run.violation = violation_from("a monitor's scan()", self.monitor.scan())
        return self.run.violation is not None

    # -- clients --------------------------------------------------------------------------------

    @property
    def progress_ms(self) -> float:
        """The default time limit for one operation: 5,000 ms, unless a subclass overrides it."""
        return 5_000

    def invoke(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> Any:
        """Queue an operation without waiting, and return its `value`. A client runs one at a time.

        `f` is the operation's name, such as "put".
        """
        self._client_operations.invoke(client, f, key, value)
        return value

    def operations(self, client: NodeId) -> list[Operation]:
        """Return the operations that `client` has started, each with its ``outcome`` and ``result``."""
        return [
            self.run.history.operations[operation_id]
            for operation_id in self._client_operations.started_by(client)
        ]

    def pending(self, *clients: NodeId) -> int:
        """Count the operations that are queued or in flight at these clients, by default at all."""
        count = 0
        for client in clients or self._client_operations.clients:
            count += self._client_operations.waiting(client)
            if self.in_flight(client) is not None:
                count += 1
        return count

    def in_flight(self, client: NodeId) -> Operation | None:
        """Return the operation that `client` is waiting for, if any."""
        started = self._client_operations.started_by(client)
        if not started:
            return None
        last = self.run.history.operations[started[-1]]
        return last if last.returned_us is None else None

    def finish(self, *clients: NodeId, within_ms: float | None = None, when: str = "") -> None:
        """Run until these clients, by default all, have no pending operation. Fail if one takes too long.

        The limit `within_ms` counts from now, or from the operation's invocation if that is later. `when`
        describes the situation in the failure message, as in "after the leader crashed".
        """
        start_ms = self.run.now_ms
        for client in clients or self._client_operations.clients:
            while self.pending(client):
                limit_ms = self.progress_ms if within_ms is None else within_ms
                ended_in_time = self._ends_operation(client, start_ms, limit_ms)
                if not ended_in_time:
                    self._fail_stuck(client, limit_ms, when)

    def call(
        self,
        f: str,
        key: Any = None,
        value: Any = None,
        *,
        client: NodeId = "c1",
        within_ms: float | None = None,
        when: str = "",
    ) -> Operation:
        """Invoke one operation, ``finish`` it, and return it."""
        self.invoke(client, f, key, value)
        self.finish(client, within_ms=within_ms, when=when)
        return self.operations(client)[-1]

    def _ends_operation(self, client: NodeId, start_ms: float, limit_ms: float) -> bool:
        """Run until the client's next pending operation ends, and return whether it ended in time.

        `limit_ms` counts from `start_ms`, or from the invocation if that is later. Some labs override this.
        """
        pending_before = self.pending(client)

        def has_ended() -> bool:
            return self.pending(client) < pending_before

        # The operation may still be queued, so first wait for its invocation.
        self.until(lambda: self.in_flight(client) or has_ended(), self.run.system.gap_ms + START_MS)
        if operation := self.in_flight(client):
            invoked_ms = (operation.invoked_us or 0) / 1000
            start_ms = max(start_ms, invoked_ms)
        deadline_ms = start_ms + limit_ms
        return self.until(has_ended, max(0, deadline_ms - self.run.now_ms))

    def _fail_stuck(self, client: NodeId, limit_ms: float, when: str) -> None:
        """Fail because an operation exceeded its limit. A subclass can add its protocol's advice."""
        operation = self.in_flight(client)
        # An operation without a response prints as "c1: get('x') (unknown)".
        name = str(operation).removesuffix(" (unknown)") if operation else f"{client}'s next operation"
        message = f"{name} did not complete within {limit_ms:,.0f} ms {when}"
        expect(False, message.rstrip(), about=[operation or client])

    # -- faults ---------------------------------------------------------------------------------

    def members(self, parties: Parties) -> list[NodeId]:
        """Return the ids that `parties` names: one id, several, or None for all servers and clients."""
        everyone = [node_id for node_id, _ in self.run.system.members]
        if parties is None:
            return everyone
        ids = [parties] if isinstance(parties, str) else list(parties)
        for node_id in ids:
            if node_id not in everyone:
                raise ValueError(f"there is no node {node_id!r}; the nodes are {', '.join(everyone)}")
        return ids

    def crash(self, *parties: str) -> None:
        """Crash these nodes. They lose their attributes and timers, and keep their storage."""
        for node_id in self._await_targets(parties):
            self.run.crash(node_id)

    def restart(self, *parties: str) -> None:
        """Restart those of these nodes that have crashed."""
        for node_id in self._await_targets(parties):
            self.run.restart(node_id)

    def reboot(self, *parties: str) -> None:
        """Crash these nodes, and restart them at once."""
        self.crash(*parties)
        self.restart(*parties)

    def partition(self, side: Parties, other: Parties = None) -> None:
        """Cut the links between `side` and `other`, by default everyone else, including the clients."""
        if side is None and _is_learners_test():
            raise ValueError('side is None, so no link would be cut; pass node ids, as in partition("n1")')
        inside = self.members(side)
        outside = [node_id for node_id in self.members(other) if node_id not in inside]
        if outside:
            self.run.partition(inside, outside)

    def drop(self, source: Parties = None, to: Parties = None, **filters: Any) -> Rule:
        """Drop the messages of a ``selection`` until the rule's ``lift()``.

        The rule's ``messages`` lists them, each as (source, destination, message).
        """
        return self.track(self.run.drop(*self.selection(source, to, **filters)))

    def hold(self, source: Parties = None, to: Parties = None, *, copy: bool = False, **filters: Any) -> Rule:
        """Like ``drop``, but the rule's ``release()`` delivers them late. `copy` also delivers them now."""
        return self.track(self.run.hold(*self.selection(source, to, **filters), copy=copy))

    def watch(self, source: Parties = None, to: Parties = None, **filters: Any) -> Rule:
        """Like ``drop``, but only list the messages that are delivered. ``repair`` does not lift it."""
        return self.run.watch(*self.selection(source, to, **filters))

    def deliver_copies(self, ids: Iterable[int]) -> None:
        """Deliver late copies of the messages with these ids in the trace, in order, despite link faults."""
        for message_id in ids:
            self.wait(INSTANT_MS)
            self.run.deliver_copy(message_id)
        self.wait(INSTANT_MS)

    def selection(
        self,
        source: Parties = None,
        to: Parties = None,
        *,
        kinds: Any = object,
        where: Predicate | None = None,
        what: str = "",
    ) -> tuple[Predicate, str]:
        """Select messages by sender, receiver, class (`kinds`) and ``where(source, destination, message)``.

        Return a predicate for the simulator's rules, and its description in reports, which `what` replaces.
        """
        classes = message_classes(kinds)
        if where is not None and not callable(where):
            raise TypeError(f"where must be a function of (source, destination, message), but got {where!r}")
        require_node_ids(source)
        require_node_ids(to)
        senders = frozenset(self.members(source))
        receivers = frozenset(self.members(to))
        selects = message_predicate(senders, receivers, classes, where)
        quantifier = "some" if where else ""  # `where` is code, so its condition cannot be put into words
        return selects, what or describe_selection(source, to, classes, quantifier)

    def track(self, rule: Rule) -> Rule:
        """Make ``repair`` lift a rule of the simulator, such as ``run.crash_after_sending(...)``."""
        self._rules.append(rule)
        return rule

    def repair(self) -> None:
        """Lift the rules of ``drop``, ``hold`` and ``track``, make links reliable, and recover all servers.

        Paused servers resume and crashed ones restart. The rules of ``watch`` stay.
        Held messages stay held until their rule's ``release``.
        """
        self._await_start()
        run = self.run
        while self._rules:
            self._rules.pop().lift()
        run.heal()
        # `tail` is the probability of an unusually long delay.
        run.set_link(delay_ms=self.healthy_delay_ms, loss=0, duplication=0, tail=0)
        if run.network.corrupts:
            run.set_link(corruption=0)
        for node_id in self.servers:
            run.crash_within(node_id, None)  # cancels a crash that was planned inside a handler
            run.resume(node_id)
            run.restart(node_id)

    def _await_targets(self, parties: Sequence[str]) -> list[NodeId]:
        """Return the ids of the nodes to crash or restart, once all nodes have started."""
        if not parties:
            raise ValueError("name at least one node; for all servers, pass *driver.servers")
        ids = self.members(parties)
        self._await_start()
        return ids

    def _await_start(self) -> None:
        """Let the nodes start, and check their first steps."""
        handler_calls = self.run.events
        if handler_calls == 0:
            self.until(lambda: False, within_ms=0)


def _is_learners_test() -> bool:
    """Whether the running check is a test that a learner wrote, rather than one of the lab's checks."""
    return trial().is_own_test


def _why_no_single_leader(leader_ids: Sequence[NodeId], displays: dict[NodeId, Display]) -> str:
    if leader_ids:
        return f"{' and '.join(leader_ids)} each claim to lead; pass only servers that can reach each other"
    for node_id, display in reversed(displays.items()):
        if display.error:
            return f"{node_id}'s __display__ raised {display.error}"
    return "none of them leads. A leader must say so in its __display__, with show.leads(True)"


def _require_goal_string(goal: object) -> None:
    if not isinstance(goal, str):
        raise TypeError('describe the goal first, as in driver.require("a reply is lost", lambda: ...)')


def drive[D: Driver](
    program: Program,
    system: System,
    scenario: Callable[[D], object] | Series,
    *,
    runs: int = 10,
    link: Link | None = None,
    judge: Judge | None = None,
    monitor: Callable[[Any], Monitor] | None = None,
    driver: Callable[[Simulation, Any], D] = Driver,  # type: ignore[assignment]
    view: ProtocolView | None = None,
) -> None:
    """Run ``scenario(driver)`` in `runs` seeded simulations of `system`. The first failure fails the check.

    `judge` checks each finished run, as ``linearizable`` does. ``monitor(run)`` creates an object whose
    ``scan()`` is called after every event, and returns a ``Violation`` or None. Both also see the untimed
    replays that shrink a failure. `driver` is a subclass of ``Driver``. ``view(system, rows, what)`` returns
    tables for the replica comparison, from the rows of a trace.

    Under ``verify``, which runs a learner's own test, the test does not pass if every run ends at a missed
    goal, or if a rule never selects a message.
    """
    if isinstance(program, type | ModuleType):
        raise TypeError(
            "drive needs the program that verify passes to a check, as in "
            "verify(lambda program: drive(program, system, scenario), load_project())"
        )

    # A ``Series`` is a set of scenarios, such as one for each server to crash. It ignores `runs`.
    series = scenario if isinstance(scenario, Series) else None
    judges = RunJudges(monitor, judge, series)  # combines the monitor and the judge into one verdict per run
    runner = ScenarioRunner(
        program,
        system,
        link,
        # `view` adds the lab's own tables to a failure report. Its argument `what` is the failure message.
        judge=JudgeWithView(judges.verdict, view) if view else judges.verdict,
        new_driver=lambda run: driver(run, judges.monitor_of(run)),
    )
    if isinstance(scenario, Series):
        runner.run_series(scenario)
    elif _is_learners_test():
        runner.run_learners_scenario(scenario, runs, has_judge=judge is not None)
    else:
        runner.run_lab_scenario(scenario, runs)
