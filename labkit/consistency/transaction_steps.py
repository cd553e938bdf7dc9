"""Validate a transaction's steps (its reads and appends), which must match in the call and the response."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import CannotJudge
from labkit.nodes.history import Operation

Steps = Sequence[Sequence[Any]]


def steps_of(operation: Operation) -> Steps:
    """Return the validated steps of the response, or of the call if the transaction was not acknowledged."""
    name = f"T{operation.id + 1}"
    steps = operation.result if operation.outcome == "ok" else operation.value
    for given in (operation.value, steps):
        if not (isinstance(given, list | tuple) and all(map(_is_step, given))):
            raise CannotJudge(
                f'{name} has {shortened(given)} instead of steps such as ("append", "x", 1) '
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
    for number, (asked, done) in enumerate(zip(call, response, strict=True), 1):
        compared = 3 if asked[0] == "append" else 2
        if tuple(asked[:compared]) != tuple(done[:compared]):
            return (
                f"step {number} is {shortened(asked)} in the call, but {shortened(done)} in the response; "
                f"{advice}"
            )
    return ""


def _is_step(step: Any) -> bool:
    if not (isinstance(step, list | tuple) and len(step) == 3):
        return False
    return step[0] == "append" or (step[0] == "r" and isinstance(step[2], list | tuple | None))
