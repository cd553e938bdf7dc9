"""Turn a finished run into the debugger's ``Timeline``.

A trace lacks the nodes' attributes. Simulated nodes are deterministic, so ``record`` gets them by executing
the steps again, in a ``Stepper``. That takes a ``Setup``: the program, its settings, and the check's judge.
In a long run, the attributes are copied only when they are needed (``lazy_states``).
"""

from collections.abc import Callable, Mapping
from contextlib import nullcontext
from functools import partial
from typing import Any, NamedTuple, cast

from labkit.debugger.addresses import SetSearch, addresses_forbidden
from labkit.debugger.lazy_states import Guard, LoggingHandle
from labkit.debugger.replaying import NOT_REPEATABLE, is_same_state, outputs_in, outputs_of
from labkit.debugger.run_setup import ScheduledCall, Setup
from labkit.debugger.saved_definitions import CannotSave, SavedDefinitions
from labkit.debugger.stepper import Stepper
from labkit.debugger.steps import LazyState, Step
from labkit.debugger.timeline import Timeline, numbered_sends
from labkit.debugger.trace_steps import split, with_logged_states
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.facts import Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.handle import Handle, LocalHandle
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import Event, Trace
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Judge
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.support.state.values import LastChange

READ_ONLY = "This trace is read-only. It records messages, storage and output, but not the nodes' attributes."
DIVERGED = (
    "The attributes of {} are unknown at some steps, because its handlers now behave differently. "
    "Run the simulation again."
)
ORDERED_BY_ADDRESS = (
    "{} has a set of objects that are hashed by memory address, so its order differs in every run. If your "
    "code depends on that order, these states may differ from the original run's. Use a list or a dict."
)

EAGER_STEPS_MAX = 100
"""A run of up to this many steps gets all its snapshots when it is opened."""
LAST_STEPS = 13
"""A longer run gets those of its last steps, which the debugger's first page usually needs."""


class _StepsWithStates(NamedTuple):
    """Steps with their nodes' states, the `setup` that reproduces them if any, and a `note` on any doubt."""

    steps: list[Step]
    setup: Setup | None = None
    note: str = ""


def record(
    source: Any, judge: Judge | None = None, violation: Violation | None = None, *, guard: Guard = nullcontext
) -> Timeline:
    """Build the timeline of a run. It is read-only if `source` is a bare trace or a real cluster."""
    trace = source if isinstance(source, Trace) else getattr(source, "trace", None)
    if not isinstance(trace, Trace):
        raise TypeError(
            f'cannot debug a {type(source).__name__}; pass an exercise such as "9.1", a simulated run, '
            "a cluster or a trace"
        )

    def note_divergence(node: NodeId) -> None:
        timeline.note += f" {DIVERGED.format(node)}"

    with guard(), stops.muted(), gc_disabled():
        steps, step_index_by_event = split(trace, getattr(source, "fault_details", {}))
        history = getattr(source, "history", None) or History()

        run_violation = getattr(source, "violation", None)
        failed_at = None
        if run_violation and step_index_by_event:
            last_event = len(step_index_by_event) - 1
            failed_at = step_index_by_event[min(run_violation.at, last_event)]

        if isinstance(source, Runtime):
            setup = _setup_of(source, steps, judge)
            if len(steps) > EAGER_STEPS_MAX and _replay_lazily(source, setup, steps, guard, note_divergence):
                recorded = _StepsWithStates(steps, setup)
            else:
                recorded = _replay(source, setup, steps)
        else:
            recorded = _StepsWithStates(with_logged_states(steps, initial_states={}), note=READ_ONLY)
        timeline = Timeline(
            trace.nodes,
            recorded.steps,
            history,
            setup=recorded.setup,
            violation=run_violation or violation,
            failed_at=failed_at,
            note=recorded.note,
            is_judged=judge is not None,
        )
    return timeline


def _setup_of(run: Runtime, steps: list[Step], judge: Judge | None) -> Setup:
    return Setup(
        run.program,
        run.system,
        run.seed,
        run.derive,
        judge,
        is_timed=run.now_us is not None,
        delays_us=_median_delays_us(steps),
        calls=_scheduled_calls(run, steps),
    )


def _median_delays_us(steps: list[Step]) -> dict[LinkEnds, int]:
    """Return the median latency of each link on which a message arrived."""
    sends = numbered_sends(steps)
    delays_us: dict[LinkEnds, list[int]] = {}
    for step in steps:
        event = step.event
        if event.kind == "deliver" and event.time_us is not None:
            link = (event.peer or "", event.node)
            sent_us = sends[event.id].time_us or 0
            delays_us.setdefault(link, []).append(event.time_us - sent_us)
    return {link: sorted(delays)[(len(delays) - 1) // 2] for link, delays in delays_us.items()}


def _scheduled_calls(run: Runtime, steps: list[Step]) -> dict[NodeId, tuple[ScheduledCall, ...]]:
    """Return the operations that each client invoked and, if it followed its workload, the remaining ones."""
    schedules: dict[NodeId, list[ScheduledCall]] = {node: [] for node, _ in run.system.members}
    for step in steps:
        if step.event.kind == "invoke":
            schedules[step.node].append(ScheduledCall(step.event.data, step.event.time_us or 0))

    for node, schedule in schedules.items():
        workload = run.system.calls(node)
        invoked = tuple(scheduled.call for scheduled in schedule)
        if invoked == workload[: len(invoked)]:
            schedule.extend(ScheduledCall(call, earliest_us=0) for call in workload[len(invoked) :])
    return {node: tuple(schedule) for node, schedule in schedules.items()}


def _replay(run: Runtime, setup: Setup, steps: list[Step]) -> _StepsWithStates:
    """Execute the `steps` again and fill in their states, for as long as they behave as recorded."""
    stepper = Stepper(setup)
    sends = numbered_sends(steps)
    search = SetSearch()
    for index, step in enumerate(steps):
        states_before = dict(stepper.states)
        replayed = stepper.replay(step, sends)
        if replayed is None or outputs_of(replayed) != outputs_of(step):
            note = f"{NOT_REPEATABLE.format(step.number)} From there on, attributes are unknown."
            remaining = with_logged_states(steps[index:], states_before)
            return _StepsWithStates(steps[:index] + remaining, note=note)
        step.before = replayed.before
        step.after = replayed.after
        _add_prints(step, replayed.effects)
        if step.node:
            search.after_step(stepper.runtime.handle(step.node))

    set_note = ORDERED_BY_ADDRESS.format(search.found_in) if search.found_in else ""
    node = _diverged_node(run, stepper)
    if node is not None:
        note = (
            f"Replaying the run left {node} in a different state than the original run, so the "
            "attributes shown may be wrong. If you have changed the code, run the simulation again."
        )
        return _StepsWithStates(steps, note=f"{note} {set_note}".strip())
    return _StepsWithStates(steps, setup, set_note)


def _replay_lazily(
    run: Runtime, setup: Setup, steps: list[Step], guard: Guard, on_divergence: Callable[[NodeId], None]
) -> bool:
    """Like ``_replay``, but postpone the snapshots. Return False if a node cannot be repeated on its own."""
    if any(type(run.handle(node)) is not LocalHandle for node in run.trace.nodes):
        return False  # a wrapper, such as that of a Byzantine node, may share state with others
    stepper = Stepper(setup)
    members = stepper.runtime.members
    local = {node: cast(LocalHandle, member.handle) for node, member in members.items()}
    try:
        definitions = SavedDefinitions(handle.role for handle in local.values())
    except CannotSave:
        return False
    handles = {}
    for node, member in members.items():
        handles[node] = LoggingHandle(local[node], definitions, guard, partial(on_divergence, node))
        member.handle = cast(Handle, handles[node])

    is_repeatable = _add_lazy_states(stepper, steps, handles, definitions)
    if is_repeatable and not definitions.have_changed and _diverged_node(run, stepper) is None:
        return True
    definitions.restore()  # so that this attempt does not affect the next replay
    return False


def _add_lazy_states(
    stepper: Stepper,
    steps: list[Step],
    handles: Mapping[NodeId, LoggingHandle],
    definitions: SavedDefinitions,
) -> bool:
    """Execute the `steps`. Return whether they behave as recorded, and each node would do so on its own."""
    states: dict[NodeId, LazyState] = dict(stepper.states)
    counts = dict.fromkeys(handles, 0)  # a crashed node keeps the attributes of its last complete call
    search = SetSearch()

    def execute(step: Step) -> bool:
        if not _repeats(stepper, step) or definitions.have_variables_changed:
            return False
        if node := step.node:
            step.before = states[node]
            if step.event.kind != "drop":
                state = stepper.update_state(node, with_attributes=False)
                if state.status != "down":
                    counts[node] = len(handles[node].calls)
                states[node] = partial(handles[node].with_attributes, state, counts[node])
                search.after_step(handles[node])
            step.after = states[node]
        return not search.found_in

    with addresses_forbidden(definitions.classes) as used:
        definitions.accept_variables()  # the block adds methods to the classes
        if not all(map(execute, steps[:-LAST_STEPS])) or used:
            return False
    definitions.accept_variables()

    for step in steps[-LAST_STEPS:]:
        if not execute(step):
            return False
        for handle in handles.values():
            handle.take_snapshot(len(handle.calls))

    for node, state in stepper.states.items():  # for the comparison with the run's final states
        stepper.states[node] = handles[node].with_attributes(state, len(handles[node].calls))
    return True


def _repeats(stepper: Stepper, step: Step) -> bool:
    """Execute `step` again, and return whether it behaves as recorded."""
    effects = stepper.repeat(step)
    if effects == step.effects:
        return True
    if effects is None or outputs_in(effects) != outputs_of(step):
        return False
    _add_prints(step, effects)
    return True


def _add_prints(step: Step, effects: list[Event]) -> None:
    """Add the handler's output to `step`, if the original run did not capture it."""
    if not step.printed:
        step.effects += [event for event in effects if event.kind == "print"]


def _diverged_node(run: Runtime, stepper: Stepper) -> NodeId | None:
    """Return the first running node whose final state differs between `run` and its replay."""
    for node, state in stepper.states.items():
        if not run.is_up(node):
            continue
        original = dict(snapshot_of(run.handle(node)).attributes)
        if not is_same_state(original, _without_class_changes(state.snapshot.attributes)):
            return node
    return None


def _without_class_changes(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Leave out the ``LastChange`` records, which describe changes to class-level containers.

    They come from comparing consecutive snapshots, so the one snapshot of the original run has none.
    """
    return {name: value for name, value in attributes.items() if not isinstance(value, LastChange)}
