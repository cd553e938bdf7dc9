"""Describe the steps of a single-node unit test. A failure shows only those of the last test case.

A ``NodeHarness`` records the steps. A new case begins when the check creates a node with an id that the
current case already uses. Using an older node again merges the cases:

    old = node_harness(program, "Server", "n1")  # step 0: the last case starts at 0
    new = node_harness(program, "Server", "n1")  # step 1: it starts at 1, because the id is reused
    new.deliver("n2", Ping())                    # step 2: it still starts at 1
    old.deliver("n2", Ping())                    # step 3: it starts at 0 again
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from labkit.nodes.capture.printing import printed_by
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.nodes.trace import events_of
from labkit.reports.effect_lines import Describer, effect_lines
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import ChangeSummary, as_words, changes, first_state, state_changes
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.declaration import Snapshot
from labkit.support.state.tables import Comparison

STEPS_MAX = 2_000
"""Only the last STEPS_MAX steps of a test case are reported."""


@dataclass(eq=False)
class HarnessIdentity:
    """Stands for one ``NodeHarness``, without keeping its node alive."""

    id: NodeId
    system: tuple[NodeId, ...]  # the ids of all servers and clients
    storage: dict[str, Any]  # the harness's own dict, so it stays current
    calls: dict[int, Call] = field(default_factory=dict)  # each operation's (function, key, value), by its id


class RecordedCall(NamedTuple):
    """An entry in a check's log of handler calls. The functions below get that log as `taken`."""

    node: HarnessIdentity
    step: RunStep


def last_case(taken: Sequence[RecordedCall]) -> list[FormattedStep]:
    """Describe the steps of the last case. Omit a node's first boot if its storage was empty."""
    shown = (call for call in last_case_calls(taken)[-STEPS_MAX:] if not call.step.is_blank_boot)
    return [describe_step(call.step, call.node.calls) for call in shown]


def last_case_calls(taken: Sequence[RecordedCall]) -> Sequence[RecordedCall]:
    """Return the entries of the last test case."""
    return taken[_case_start(taken) :]


def describe_step(step: RunStep, calls: Mapping[int, Call] | None = None) -> FormattedStep:
    """Describe a step of a ``node_harness`` for a report. `calls` has a client's operations, by id."""
    describer = Describer(step.storage_before, step.attributes_after, calls)
    effects = effect_lines(events_of(step.requested_effects, step.node), describer)
    return replace(
        FormattedStep.of(step.schedule_step, effects, _changes(step)),
        note=_edits_of_check(step),
        printed=printed_by(step.requested_effects),
        leaders_before=(step.node,) if step.state_before.display.leads else (),
        leaders_after=(step.node,) if step.state_after.display.leads else (),
    )


def _changes(step: RunStep) -> ChangeSummary | None:
    """Return how the step changed the node's attributes, or None if they were not recorded."""
    if not step.has_state:
        return None
    if step.is_first_boot:
        return first_state(step.state_after)
    return state_changes(step.state_before, step.state_after, received=step.schedule_step.message)


def _edits_of_check(step: RunStep) -> str:
    """Describe what the check itself did to the node's storage before the step."""
    if step.previous is None:
        return ""
    storage_edits = changes(Snapshot(step.previous.storage_after), Snapshot(step.storage_before))
    if not storage_edits:
        return ""
    return "before this step, the check changed its disk: " + "; ".join(map(as_words, storage_edits))


def last_case_state(taken: Sequence[RecordedCall], about: str = "") -> Comparison | None:
    """Return the state of the nodes in the last test case, with the changes of its last step.

    If not everything fits, the nodes, keys and indexes that the text `about` mentions are preferred.
    """
    from labkit.support.state.replica_rows import Replica
    from labkit.support.state.replicas import titled_comparison  # imported late: only a failure needs it

    steps = [call.step for call in last_case_calls(taken)]
    latest_by_node = {step.node: step for step in steps}
    replicas = {
        node: Replica.of(step.state_after, step.storage_after) for node, step in latest_by_node.items()
    }

    steps_of_last_node = [step for step in steps if step.node == steps[-1].node]
    if len(steps_of_last_node) > 1:
        previous, last = steps_of_last_node[-2:]
        replicas[last.node] = Replica.of(last.state_after, last.storage_after, before=previous.state_after)
    return titled_comparison("State after the last step", replicas, about)


def _case_start(taken: Sequence[RecordedCall]) -> int:
    """Return the index of the first step of the last test case."""
    start = 0
    ids_in_case: set[NodeId] = set()
    start_by_harness: dict[HarnessIdentity, int] = {}
    for index, (harness, step) in enumerate(taken):
        if step.is_first_boot and not step.is_restart:
            if harness.id in ids_in_case:
                start = index
                ids_in_case = set()
            ids_in_case.add(harness.id)
            start_by_harness[harness] = start
        # A step of a node from an earlier case merges the cases.
        start = min(start, start_by_harness.get(harness, start))
    return start
