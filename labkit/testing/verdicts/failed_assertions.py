"""Describe a failed assertion to the learner, and identify it among the failures of other runs."""

import traceback
from pathlib import PurePath
from types import CodeType, FrameType

from labkit.nodes.facts import Violation
from labkit.nodes.inspection.tracebacks import explain
from labkit.nodes.text.exception_text import read_exception
from labkit.testing.verdicts.check_types import CheckViolation


def assertion_text(error: AssertionError) -> str:
    """Return the message of a failed assertion, followed by its traceback without the kit's frames.

    The lines are not indented, so that a report names the rule, and not "an exception".
    """
    traceback_text = explain(error).removeprefix(f"{type(error).__name__}: {error}")
    for file, _ in read_exception(traceback_text).frames:
        traceback_text = traceback_text.replace(file, PurePath(file).name)
    text = (str(error) or "an assertion failed") + traceback_text
    return "\n".join(line.strip() for line in text.splitlines())


def violation_of_assertion(error: AssertionError, rule: str, message: str) -> Violation:
    """Convert a failed ``assert`` or ``expect``. It violates `rule`, unless it names a requirement."""
    if not isinstance(error, CheckViolation):
        return Violation(rule, message)
    requirement = error.rule  # from ``expect(..., rule=...)`` or ``with requirement:``, or None
    return Violation(
        requirement.title if requirement else rule,
        message,
        about=error.about,
        remarks=error.remarks,
        safety=error.safety,
        look_at=error.look_at,
        stated=requirement,
    )


def call_stack(error: AssertionError) -> list[tuple[CodeType, int]]:
    """Return (function, line) for the calls that led to a failed assertion, except those in the simulator.

    The minimizer treats two runs with the same call stack as failing in the same way.
    """
    frames = traceback.walk_tb(error.__traceback__)
    return [(frame.f_code, line) for frame, line in frames if not _is_simulator(frame)]


def _is_simulator(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).startswith("labkit.runs.")
