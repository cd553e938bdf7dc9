"""Choose the few steps (handler calls) of a long simulation that explain its failure.

A *subject value* is a value that the failure is about, such as a lost write (see ``subjects``). It *moves*
when it enters or leaves a server's attribute, or when a client submits or receives it. The *path* of a
client operation consists of the steps that worked on it. A *tick* is a periodic timer that only counts.

The excerpt begins with the symptom: the step that violated an invariant, the last fault, the moves and the
client operations involved. The cause is usually an earlier change of state, which ``suspicion`` looks for.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from labkit.diagnosis.fault_steps import FaultSteps
from labkit.diagnosis.key_steps import key_steps
from labkit.diagnosis.operation_paths import ends_operation, from_both_ends, operation_path, server_steps
from labkit.diagnosis.run_step import RunStep, in_order, interleaved, step_at_row
from labkit.diagnosis.subject_moves import SubjectMoves
from labkit.diagnosis.subjects import NOTHING, Subjects
from labkit.diagnosis.suspicion import Suspicion
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.history import Operation
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.diff import differences

EXCERPT_MAX = 25
"""The maximum number of steps in an excerpt."""
BEFORE_CYCLE_MAX = 6
"""The maximum number of steps that an excerpt shows besides the cycle of a message storm."""
NODES_MAX = 7
"""The maximum number of nodes in the SHOWN most relevant steps. A diagram with more nodes is unreadable."""
SIMILAR_MOVES_MAX = 3
"""A move is skipped if this many similar steps are already chosen."""


class Excerpt:
    """The ``steps`` that a failure report shows, out of ``all`` steps of the run.

    For a message storm, `cycle` has the numbers of the steps in its first round.
    """

    def __init__(
        self, run: ScriptedSimulation, steps: Sequence[RunStep], subjects: Subjects, cycle: Sequence[int] = ()
    ) -> None:
        self._run = run
        self.all = steps
        self.subjects = subjects
        self.cycle = [steps[number - 1] for number in cycle]
        self.servers = _analyzed_nodes(run, steps)
        self.counters = NOTHING.union(*(step.changed for step in steps if step.only_counts))
        """The attributes that count ticks."""

        # What the failure is about.
        self._subject_moves = SubjectMoves(run, steps, self.servers, subjects)
        self.moves = self._subject_moves.steps
        """Every step that moves a subject value."""
        self.violating = self.step_at(run.violation.at) if run.violation else None
        """The step that violated an invariant, if one did."""
        self.is_unsafe = bool(self.violating or subjects.is_safety)
        """Whether a safety property failed, as opposed to a lack of progress."""
        self.operations = self._failing_operations()

        # Where it appeared.
        self._paths = self._operation_paths()
        self._faults = FaultSteps(run, steps, self._subject_moves)
        self._symptom = self._find_symptom()
        self.focus = self._find_focus()
        """The step to look at first."""
        self._snapshots = _restored_snapshots(steps)
        self.has_stalled = self._has_stalled()

        # Which steps to show.
        suspicion = Suspicion(steps, self.servers, self._suspects(), subjects, self._horizon())
        self.ranked = list(self.cycle)
        """The chosen steps with the most relevant first, for a report that cannot show all of them."""
        self._choose(suspicion)
        self.key_steps = self.cycle or self._key_steps(suspicion)
        """The few steps at the top of the report."""
        self.steps: list[RunStep] = []
        """The chosen steps in the order of the run."""
        self.add_key_steps(())  # this fills ``steps``

    def add_key_steps(self, steps: Sequence[RunStep]) -> None:
        """Put `steps` after the first key step. If need be, key steps replace the least relevant others."""
        self.key_steps = list(dict.fromkeys([*self.key_steps[:1], *steps, *self.key_steps]))
        self.ranked += [step for step in self.key_steps if step not in self.ranked]
        others = [step for step in self.ranked if step not in self.key_steps]
        while len(self.ranked) > EXCERPT_MAX:
            self.ranked.remove(others.pop())
        self.steps = in_order(self.ranked)

    def step_at(self, row: int) -> RunStep:
        """Return the last step that began at or before index `row` of the trace."""
        return step_at_row(self.all, row)

    def dropped_by(self, step: RunStep) -> list[object]:
        """Return the subject values that a server held before this step, and no longer holds."""
        return self._subject_moves.dropped_by(step)

    def path_of(self, operation: Operation) -> list[RunStep]:
        """Return the steps that belong to a client operation, in order."""
        return operation_path(operation, self.all)

    # -- choosing the steps ---------------------------------------------------------------------

    def _key_steps(self, suspicion: Suspicion) -> list[RunStep]:
        symptom = self.focus
        if symptom.node not in self.servers and not self.violating:
            symptom = symptom.cause or symptom  # the server's step shows the reply too
        return key_steps(None if self.has_stalled else symptom, suspicion, self.ranked) or [self.focus]

    def _choose(self, suspicion: Suspicion) -> None:
        """Fill ``ranked``. Each line takes a few steps from one source, in order of priority."""
        suspicious = suspicion.ranked(self.ranked)
        if self.cycle:
            self._add_storm_causes(suspicious)
            return

        # The symptom, and the likeliest causes. Most reports show at least these.
        self._add([self.focus, *self._violation(), *self._faults.around_last[:2]], limit=4)
        self._add(self._path_steps(), limit=2)
        self._add(self._varied_moves(), limit=3)
        self._add(suspicious, limit=3)
        self._add(self._path_steps(), limit=1)
        self._add(self._restarts(), limit=1)
        self._add(reversed(self._snapshots), limit=1)
        self._add(self._final_loop(suspicion), limit=2)
        if self.violating:
            self._add(_without_silent_boots(self._symptom.causes()), limit=3)

        # More from the same sources.
        self._add(suspicious, limit=3)
        self._add(self._faults.around_all(), limit=2)
        self._add(self._path_steps(), limit=2)
        self._add(self._varied_moves(), limit=2)
        self._add(self._final_loop(suspicion), limit=4)
        self._add(suspicious, limit=EXCERPT_MAX)

        # Context, if the excerpt is still short.
        self._add(self._symptom.causal_past(), limit=SHOWN - len(self.ranked))
        boot_count = len(self._run.system.members)
        if len(self.all) <= SHOWN + boot_count:
            self._add(_without_silent_boots(reversed(self.all)), limit=SHOWN)

    def _add_storm_causes(self, suspicious: Iterable[RunStep]) -> None:
        """Add the steps that may have started the cycle of a message storm."""
        self._add(interleaved(map(_changes_about_peer, self.cycle)), limit=BEFORE_CYCLE_MAX - 2)
        self._add(self._restarts(), limit=1)
        self._add(suspicious, limit=len(self.cycle) + BEFORE_CYCLE_MAX - len(self.ranked))

    def _add(self, steps: Iterable[RunStep], limit: int) -> None:
        """Append up to `limit` more of `steps` to ``ranked``."""
        limit = max(0, min(limit, EXCERPT_MAX - len(self.ranked)))
        for step in islice(filter(self._fits, steps), limit):
            self.ranked.append(step)  # one by one, because a source may look at the steps chosen so far

    def _fits(self, step: RunStep) -> bool:
        """Whether `step` is new and, if the diagram would show it, leaves the diagram readable."""
        if step.is_background and step is not self.focus and step not in self._snapshots:
            return False
        if step.only_counts and not self._needs_tick(step):
            return False
        if step in self.ranked:
            return False
        is_in_diagram = len(self.ranked) < SHOWN
        return not is_in_diagram or len(_nodes_in([*self.ranked, step])) <= NODES_MAX

    def _needs_tick(self, step: RunStep) -> bool:
        """Whether to show a tick that only counts. One is enough to show that a stalled node is running."""
        if self.is_unsafe:
            return step in self._violation()
        return not any(chosen.only_counts for chosen in self.ranked)

    # -- where and when the failure appeared ----------------------------------------------------

    def _failing_operations(self) -> list[Operation]:
        """Return the operations that the failure names or, if there is no other clue, a stalled one."""
        if self.subjects.operations:
            return self.subjects.operations
        if self._run.violation or self.moves:
            return []
        return self._stalled_operations()[:1]

    def _stalled_operations(self) -> list[Operation]:
        """Return each client's last operation, if it got no result.

        If the failure names clients, only their operations are considered.
        """
        latest = {operation.client: operation for operation in self._run.history}
        clients = [node for node in self.subjects.nodes if node in latest] or list(latest)
        return [latest[client] for client in clients if latest[client].outcome == "info"]

    def _operation_paths(self) -> list[list[RunStep]]:
        """Return the server steps of each failing operation, or its whole path if it reached no server."""
        paths = map(self.path_of, self.operations)
        return [server_steps(path, self.servers) or path for path in paths if path]

    def _find_symptom(self) -> RunStep:
        """Return the last step that shows the failure or, if there is none, the last change of state."""
        if self.violating:
            return self.violating
        last_steps = [path[-1] for path in self._paths] + self.moves[-1:]
        if last_steps:
            return in_order(last_steps)[-1]

        changes = [step for step in self.all if step.changes_state and step.node in self.servers]
        on_named_nodes = [step for step in changes if step.node in self.subjects.nodes]
        candidates = on_named_nodes or changes or self.all
        return candidates[-1]

    def _find_focus(self) -> RunStep:
        if self.cycle:
            return self.cycle[0]
        if self.violating:
            return self.violating
        fault_step = self._faults.at_last
        if fault_step and not fault_step.is_first_boot:  # a first boot shows nothing
            return fault_step
        return self._symptom

    def _has_stalled(self) -> bool:
        """Whether the failure is about an operation without a result, or the servers stopped changing."""
        if self.is_unsafe or self.cycle:
            return False
        if self.operations:
            return any(operation.outcome != "ok" for operation in self.operations)

        changes = (step for step in self.all if not (step.keeps_state or step.only_counts))
        last_change_us = max((step.time_us for step in changes if step.node in self.servers), default=0)
        last_quarter_us = self._run.now_us * 3 // 4
        return last_change_us < last_quarter_us

    def _horizon(self) -> RunStep:
        """Return the last step that can have contributed to the failure.

        A wrong result may depend on an operation that overlaps with it, and that ends much later.
        """
        if self.violating:
            return self.violating
        return_times = [operation.returned for operation in self.operations if operation.returned is not None]
        if not return_times or not self.subjects.is_safety:
            return self.all[-1]

        last_return = max(return_times)
        overlapping = {operation.id for operation in self._run.history if operation.invoked < last_return}
        endings = (step for step in reversed(self.all) if ends_operation(step, overlapping))
        return next(endings, self.all[-1])

    def _suspects(self) -> frozenset[str]:
        """Return the servers that the failure names, and those that worked on the operations involved."""
        named = self.servers.intersection(self.subjects.nodes)
        involved = self._violation()
        if self.subjects.operations or not named:
            involved.extend(chain.from_iterable(self._paths))
        return named | self.servers.intersection(step.node for step in involved)

    # -- sources of steps, each with the most relevant step first -------------------------------

    def _violation(self) -> list[RunStep]:
        """Return the step that violated an invariant, and the steps that set the conflicting values."""
        violation = self._run.violation
        rows = [violation.at, violation.earlier] if violation else []
        rows += self.subjects.marked_rows
        return [self.step_at(row) for row in rows if row is not None]

    def _path_steps(self) -> Iterator[RunStep]:
        return interleaved(map(from_both_ends, self._paths))

    def _varied_moves(self) -> Iterator[RunStep]:
        """Yield the moves of the subject values, except those that resemble too many chosen steps."""

        def traits(step: RunStep) -> tuple[object, ...]:
            is_server = step.node in self.servers
            return step.trigger, is_server, bool(step.lost), step.cut

        for move in self._subject_moves.by_relevance(self._faults.at_last):
            chosen_traits = [traits(step) for step in self.ranked]
            if chosen_traits.count(traits(move)) < SIMILAR_MOVES_MAX:
                yield move

    def _final_loop(self, suspicion: Suspicion) -> Iterable[RunStep]:
        """If the run did not make progress, return what the servers kept doing instead."""
        return () if self.is_unsafe else suspicion.final_loop()

    def _restarts(self) -> list[RunStep]:
        """Return the restarts of the nodes involved, sorted by their relevance to the chosen steps."""
        last_chosen = max((step.number for step in self.ranked), default=len(self.all))
        nodes_involved = {step.node for step in self.ranked} | set(self.subjects.nodes)
        nodes_with_losses = {step.node for step in self.ranked if step.lost}

        def distance(restart: RunStep) -> tuple[bool, bool, int]:
            lost_nothing = restart.node not in nodes_with_losses
            is_later = restart.number > last_chosen
            return lost_nothing, is_later, abs(last_chosen - restart.number)

        restarts = [step for step in self.all if step.is_restart and step.node in nodes_involved]
        return sorted(restarts, key=distance)


def _analyzed_nodes(run: ScriptedSimulation, steps: Sequence[RunStep]) -> frozenset[str]:
    """Return the servers. If they did nothing but boot, the clients count as servers too."""
    servers = frozenset(run.system.node_ids)
    if all(step.is_first_boot for step in steps if step.node in servers):
        return frozenset(run.trace.nodes)
    return servers


def _nodes_in(steps: Sequence[RunStep]) -> set[str]:
    """Return the nodes that a diagram of `steps` shows."""
    senders = {step.input.peer for step in steps if step.input.peer}
    return senders | {step.node for step in steps}


def _without_silent_boots(steps: Iterable[RunStep]) -> Iterator[RunStep]:
    return (step for step in steps if not step.is_first_boot or step.deliveries)


def _changes_about_peer(delivery: RunStep) -> Iterator[RunStep]:
    """Yield the steps that last changed each value that a message's receiver stores under its sender's id.

    If such a step handles a message, the step that sent the message follows.
    """
    sender = delivery.event.peer
    seen_values = set[object]()
    step = delivery.previous
    while step and not step.is_first_boot:
        changes = differences(step.state_before, step.state)
        changed_values = {change.path for change in changes if sender in change.path}
        if changed_values - seen_values:
            yield step
            if step.event.kind == "deliver" and step.cause:
                yield step.cause
        seen_values |= changed_values
        step = step.previous


def _restored_snapshots(steps: Iterable[RunStep]) -> list[RunStep]:
    """Return the steps that saved a snapshot, from which a node restarted in another state."""
    latest: dict[str, RunStep] = {}
    restored = []
    for step in steps:
        if step.is_restart and step.node in latest and not step.keeps_state:
            restored.append(latest[step.node])
        if step.snapshot:
            latest[step.node] = step
    return restored
