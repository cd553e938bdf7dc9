"""Validate a transaction's steps (its reads and appends), which must match in the call and the response."""

from collections.abc import Sequence
from typing import Any

from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import CannotJudge
from labkit.nodes.history import Operation

Steps = Sequence[Sequence[Any]]
"""Each step is ``("append", key, value)`` or ``("r", key, the list that was read or None)``."""


def steps_of(operation: Operation) -> Steps:
    """Return the validated steps of the response, or of the call if the transaction was not acknowledged."""
    name = f"T{operation.id + 1}"
    steps: Steps = operation.result if operation.outcome == "ok" else operation.value
    for recorded in (operation.value, steps):
        if not (isinstance(recorded, list | tuple) and all(map(_is_step, recorded))):
            raise CannotJudge(
                f'{name} has {shortened(recorded)} instead of steps such as ("append", "x", 1) '
                'and ("r", "x", (1, 2))'
            )
    if problem := mismatch(operation.value, steps):
        raise CannotJudge(f"{name}: {problem}")
    return steps


def mismatch(call: Steps, response: Steps) -> str:
    """Describe how `response` differs from `call`, ignoring the values read. Return "" if they match."""
    advice = "a response must repeat the steps of its call"
    if len(call) != len(response):
        return (
            f"the number of steps is {len(call)} in the call, but {len(response)} in the response; {advice}"
        )
    for number, (requested, reported) in enumerate(zip(call, response, strict=True), start=1):
        is_append = requested[0] == "append"
        field_count = 3 if is_append else 2  # the third field of a read is known only in the response
        if tuple(requested[:field_count]) != tuple(reported[:field_count]):
            return (
                f"step {number} is {shortened(requested)} in the call, but {shortened(reported)} in the "
                f"response; {advice}"
            )
    return ""


def _is_step(step: Any) -> bool:
    if not (isinstance(step, list | tuple) and len(step) == 3):
        return False
    action, _, value = step
    if action == "append":
        return True
    return action == "r" and isinstance(value, list | tuple | None)
