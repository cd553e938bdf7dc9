"""Find the *path* of a client operation: the steps of a run that belong to it.

A failure report uses the path to find the servers and the last step that handled a failing operation.
"""

from collections.abc import Collection, Sequence

from labkit.nodes.history import Operation
from labkit.nodes.trace import ENDS
from labkit.reports.recording.run_step import RunStep, in_order

PATH_MAX = 60
"""The maximum number of steps in the path of an operation that did not succeed."""


def operation_path(operation: Operation, steps: Sequence[RunStep]) -> list[RunStep]:
    """Return those of a run's `steps` that belong to `operation`, in order.

    For a successful operation, return the causal chain from its invocation to its response. Otherwise,
    return up to PATH_MAX steps that its invocation caused.
    """
    invocation = next((step for step in steps if _invokes(step, operation)), None)
    if invocation is None:
        return []

    later_steps = steps[invocation.number - 1 :]  # step numbers count from 1
    response = next((step for step in later_steps if ends_operation(step, [operation.id])), None)
    if response is None or operation.outcome != "ok":
        return in_order(_consequences(invocation))

    causes = [step for step in response.causal_chain() if step.number > invocation.number]
    first_delivery = invocation.deliveries[:1]
    return in_order({invocation, *first_delivery, *causes})


def client_steps(operation: Operation, steps: Sequence[RunStep]) -> list[RunStep]:
    """Return all steps of the operation's client, from the invocation to the end of the operation or run."""
    own: list[RunStep] = []
    for step in steps:
        if step.node == operation.client and (own or _invokes(step, operation)):
            own.append(step)
            if ends_operation(step, [operation.id]):
                break
    return own


def _invokes(step: RunStep, operation: Operation) -> bool:
    return step.event.kind == "invoke" and step.event.id == operation.id


def ends_operation(step: RunStep, operation_ids: Collection[int]) -> bool:
    """Whether `step` ends one of these operations, with any outcome."""
    return any(effect.kind in ENDS and effect.id in operation_ids for effect in step.effects)


def _consequences(invocation: RunStep) -> list[RunStep]:
    """Follow each step's messages or, if it sent none, its timers. The search is breadth first."""
    reached = [invocation]
    for step in reached:
        sent_messages = step.deliveries or step.lost
        successors = step.deliveries if sent_messages else step.timeouts
        reached += successors[: PATH_MAX - len(reached)]
    return reached


def server_steps(path: Sequence[RunStep], servers: Collection[str]) -> list[RunStep]:
    """Return a path's last server step, and the earlier ones that are more than polling or a redirect.

    Client steps are left out, because the server steps already show the request and the reply.
    """
    steps = [step for step in path if step.node in servers]
    earlier_steps = [step for step in steps[:-1] if may_matter(step)]
    return earlier_steps + steps[-1:]


def may_matter(step: RunStep) -> bool:
    """Whether the step loses a message or changes its node's state, or may have changed it."""
    is_state_unknown = not step.attributes_after
    return step.changes_state or bool(step.lost) or is_state_unknown
