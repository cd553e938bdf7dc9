"""Split the steps of a single-node unit test into test cases, so that a failure shows only the last case.

A new case begins when the check creates a node with an id that the current case already uses.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from labkit.nodes.counterexample import FormattedStep, Step
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.state.declaration import Snapshot
from labkit.state.replicas import Replica, comparison
from labkit.state.tables import Comparison

STEPS_MAX = 2_000
"""Only the last STEPS_MAX steps of a test case are reported."""


class HarnessStep(NamedTuple):
    """One handler call, with the node's storage before the call and its state after the call.

    ``role`` is the node's class name, and ``incarnation`` is its incarnation number.
    """

    step: Step
    role: str
    peers: tuple[NodeId, ...]
    system: tuple[NodeId, ...]
    incarnation: int
    now_us: int
    storage: dict[str, Any]
    state: Snapshot
    effects: list[Effect]

    @property
    def storage_after(self) -> dict[str, Any]:
        """The node's storage after the call."""
        saves = (effect[1] for effect in self.effects if effect[0] == "save")
        return self.storage | {name: value for fields in saves for name, value in fields.items()}


class Taken(NamedTuple):
    """A recorded handler call. ``node`` stands for the ``NodeHarness`` that made the call, and has its id.

    ``is_first`` marks the step that created the node. ``describe`` builds the step's description on demand.
    """

    node: Any
    is_first: bool
    describe: Callable[[], FormattedStep]
    record: HarnessStep


def last_case(taken: Sequence[Taken]) -> list[FormattedStep]:
    """Describe the steps of the last case. Omit a node's first boot if its storage was empty."""
    formatted = [step.describe() for step in taken[_case_start(taken) :][-STEPS_MAX:]]
    return [one for one in formatted if one.step.kind != "start" or one.step.data != ()]


def last_case_steps(taken: Sequence[Taken]) -> list[HarnessStep]:
    """Return the record of every step in the last test case."""
    return [step.record for step in taken[_case_start(taken) :]]


def last_case_state(taken: Sequence[Taken], about: str = "") -> Comparison | None:
    """Return the state of the nodes in the last test case, with the changes of its last step."""
    steps = last_case_steps(taken)
    latest = {one.step.node: one for one in steps}
    replicas = {id: Replica.of(one.state, one.storage_after) for id, one in latest.items()}
    own = [one for one in steps if one.step.node == steps[-1].step.node]
    if len(own) > 1:
        replicas[own[-1].step.node] = Replica.of(own[-1].state, own[-1].storage_after, before=own[-2].state)
    return comparison("State after the last step", replicas, about)


def _case_start(taken: Sequence[Taken]) -> int:
    """Return the index of the first step of the last test case."""
    begins, ids = 0, set[str]()
    case_of: dict[int, int] = {}
    for place, (node, is_first, *_) in enumerate(taken):
        if is_first:
            if node.id in ids:
                begins, ids = place, set()
            ids.add(node.id)
            case_of[id(node)] = begins
        begins = min(begins, case_of.get(id(node), begins))  # reusing an earlier node merges the cases
    return begins


# Released names.
HandStep = HarnessStep
