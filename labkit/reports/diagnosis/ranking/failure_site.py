"""Locate a failure in its run: which operations, servers and steps it involves.

``Excerpt`` starts from these facts when it chooses the steps for a report. A failure may offer several clues.
From the strongest to the weakest, they are:

    clue                     example                    last symptom
    a violated invariant     two leaders in one term    the step that violated it
    an operation             c1's put never returned    the last step that worked on the put
    a value                  'c1-3' was lost            the last step in which a node gained or lost it
    only nodes, or nothing   n2 never caught up         n2's last change of state
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import chain

from labkit.nodes.history import History, Operation
from labkit.reports.diagnosis.ranking.operation_paths import (
    client_steps,
    ends_operation,
    operation_path,
    server_steps,
)
from labkit.reports.diagnosis.ranking.subject_moves import SubjectMoves, find_rare_moves
from labkit.reports.diagnosis.ranking.subjects import Subjects
from labkit.reports.recording.run_step import RunStep, in_order, step_at_row
from labkit.runs.simulator.simulation import Simulation

UNKNOWN_OUTCOME = "info"
"""The outcome of an operation whose client never learned the result. The name comes from Jepsen."""


class FailureSite:
    """Where a failure appears among a run's `steps`.

    `subjects` has the nodes, operations and values that the failure names. Its values are narrowed here to
    those that are rare enough in the run to be a clue.
    """

    def __init__(self, run: Simulation, steps: Sequence[RunStep], subjects: Subjects) -> None:
        self.run = run
        self.steps = steps
        self.subjects = subjects
        self.servers = _analyzed_nodes(run, steps)

        rare_values, moving_steps = find_rare_moves(steps, self.servers, subjects)
        subjects.restrict_to(rare_values)
        self.moves = SubjectMoves(run, moving_steps, self.servers, subjects)
        """The steps in which a node gains or loses a value that the failure is about."""

    @property
    def invariant_violation(self) -> RunStep | None:
        """The step that violated an invariant, or None if the failure was found only after the run."""
        violation = self.run.violation
        return step_at_row(self.steps, violation.at) if violation else None

    @property
    def is_safety_failure(self) -> bool:
        """Whether a safety property failed, as opposed to a lack of progress."""
        return bool(self.invariant_violation or self.subjects.is_safety)

    def named_steps(self) -> list[RunStep]:
        """Return the steps that the failure is about, starting with its last symptom.

        The others set the conflicting values, handled its operations last, moved its value first, or show a
        client's mistake.
        """
        symptom = self.invariant_violation or self._at_server(self.last_symptom)
        last_of_operations = [path[-1] for path in self.operation_paths]
        moves = [step for step in self.moves.steps if not step.is_first_boot]
        first_move = ([step for step in moves if step.node in self.servers] or moves)[:1]
        at_servers = map(self._at_server, last_of_operations + first_move)
        return [symptom, *self.conflicting_steps(), *at_servers, *self._client_mistakes()]

    def _client_mistakes(self) -> Iterator[RunStep]:
        """Yield the steps in which a client accepts a reply that predates its request, or stops retrying."""
        for operation_id, path in self.client_paths.items():
            invocation, last = path[0], path[-1]
            if ends_operation(last, [operation_id]):
                if last.cause and last.cause.number < invocation.number:
                    yield last
            elif last.time_us < self._last_quarter_us:
                yield last

    def _at_server(self, step: RunStep) -> RunStep:
        """Replace a client's receipt of a reply with the step that sent it, which shows more."""
        return step if step.node in self.servers else step.cause or step

    def conflicting_steps(self) -> list[RunStep]:
        """Return the step that violated an invariant, and the steps that set the conflicting values."""
        violation = self.run.violation
        trace_rows = [violation.at, violation.earlier] if violation else []
        trace_rows += self.subjects.marked_rows
        return [step_at_row(self.steps, row) for row in trace_rows if row is not None]

    @cached_property
    def operations(self) -> list[Operation]:
        """The operations that the failure names or, if there is no other clue, a stalled one."""
        if self.subjects.operations:
            return self.subjects.operations
        if self.run.violation or self.moves.steps:
            return []
        return stalled_operations(self.run.history, self.subjects.nodes)[:1]

    @cached_property
    def operation_paths(self) -> list[list[RunStep]]:
        """For each failing operation, the steps in which servers (or else its client) worked on it."""
        paths = (operation_path(operation, self.steps) for operation in self.operations)
        return [server_steps(path, self.servers) or path for path in paths if path]

    @cached_property
    def client_paths(self) -> dict[int, list[RunStep]]:
        """The steps of each failing operation's client during that operation, by the operation's id."""
        paths = {operation.id: client_steps(operation, self.steps) for operation in self.operations}
        return {operation_id: path for operation_id, path in paths.items() if path}

    @cached_property
    def last_symptom(self) -> RunStep:
        """The last step that shows the failure or, if there is none, the last change of state."""
        if self.invariant_violation:
            return self.invariant_violation
        last_steps = [path[-1] for path in self.operation_paths] + self.moves.steps[-1:]
        if last_steps:
            return in_order(last_steps)[-1]
        return self._last_change_of_state()

    def _last_change_of_state(self) -> RunStep:
        changes = [step for step in self.steps if step.changes_state and step.node in self.servers]
        on_named_nodes = [step for step in changes if step.node in self.subjects.nodes]
        candidates = on_named_nodes or changes or self.steps
        return candidates[-1]

    def has_stalled(self) -> bool:
        """Whether the failure is about an operation without a result, or the servers stopped changing.

        They have stopped if, in the last quarter of the run, only ticks updated counters.
        """
        if self.is_safety_failure:
            return False
        if self.operations:
            return any(operation.outcome != "ok" for operation in self.operations)

        changes = (step for step in self.steps if not step.keeps_attributes and not step.is_tick)
        last_change_us = max((step.time_us for step in changes if step.node in self.servers), default=0)
        return last_change_us < self._last_quarter_us

    @property
    def _last_quarter_us(self) -> int:
        return self.run.now_us * 3 // 4

    def last_possible_cause(self) -> RunStep:
        """Return the last step that can have contributed to the failure."""
        if self.invariant_violation:
            return self.invariant_violation
        if self.subjects.is_safety:  # a wrong result
            return end_of_overlapping(self.operations, self.run.history, self.steps)
        return self.steps[-1]

    def suspects(self) -> frozenset[str]:
        """Return the servers that the failure names, and those that worked on the operations involved."""
        named = self.servers.intersection(self.subjects.nodes)
        involved = self.conflicting_steps()
        if self.subjects.operations or not named:
            involved.extend(chain.from_iterable(self.operation_paths))
        return named | self.servers.intersection(step.node for step in involved)


def _analyzed_nodes(run: Simulation, steps: Sequence[RunStep]) -> frozenset[str]:
    """Return the servers. If they did nothing but boot, the clients count as servers too."""
    servers = frozenset(run.system.node_ids)
    if all(step.is_first_boot for step in steps if step.node in servers):
        return frozenset(run.trace.nodes)
    return servers


def stalled_operations(history: History, named_nodes: Sequence[str]) -> list[Operation]:
    """Return each client's last operation, if it got no result.

    If there are clients among the `named_nodes`, only their operations are considered.
    """
    latest = {operation.client: operation for operation in history}
    clients = [node for node in named_nodes if node in latest] or list(latest)
    return [latest[client] for client in clients if latest[client].outcome == UNKNOWN_OUTCOME]


def end_of_overlapping(
    operations: Sequence[Operation], history: History, steps: Sequence[RunStep]
) -> RunStep:
    """Return the last step that ends an operation invoked before all of `operations` had returned.

    If a get returns a wrong value during a slow put, the cause may lie anywhere up to the end of that put.
    Without such a step, return the last of all `steps`.
    """
    return_times = [operation.returned for operation in operations if operation.returned is not None]
    if not return_times:
        return steps[-1]

    last_return = max(return_times)
    overlapping = {operation.id for operation in history if operation.invoked < last_return}
    endings = (step for step in reversed(steps) if ends_operation(step, overlapping))
    return next(endings, steps[-1])
