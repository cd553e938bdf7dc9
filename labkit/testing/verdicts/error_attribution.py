"""Decide whether an unexpected exception in a check is caused by the check or by the learner's answer.

An answer that returns a malformed result fails the check. A bug in the check must not count against the
answer.
"""

import re
import traceback
from enum import Enum
from pathlib import Path
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType

from labkit.nodes.plain_data.plain import is_message
from labkit.support.interpreter.source_files import label_of
from labkit.support.state.text import brief

ODD_FORM = "your code produced a value that this check cannot interpret"
COPY_NOTE = "the check sees a copy, in which lists and dicts are tuples, and sets are frozensets"
"""Add this to a message that shows a learner's value as having the wrong type."""

_LABKIT_FOLDER = str(Path(__file__).parents[2])
_CODE_TYPES = (ModuleType, type, FunctionType, MethodType, BuiltinFunctionType)
_BAD_ARGUMENTS = re.compile(
    r"\(\) (takes |missing \d|got an unexpected|got multiple|got some positional)|invalid keyword argument"
)
"""Matches Python's messages for a call with wrong arguments, such as "f() missing 1 required ...".

No field of TypeError identifies this case.
"""
_COPIED_TYPE = re.compile(r"\b(tuple|frozenset)\b")
"""Matches the type of a copy (see COPY_NOTE), as in "'tuple' object does not support item assignment"."""


def describe_check_bug(error: Exception) -> str:
    """Describe `error` if it is a bug in the check. Return "" if the answer may have caused it."""
    if _passed_through_program(error):
        return ""
    if isinstance(error, NameError | ImportError) or _is_missing_api(error) or _has_bad_arguments(error):
        crash = f"the check itself crashed in {_location(error)}: {_type_and_message(error)}"
        return f"{crash}; this is not a bug in your code"
    return ""


def _passed_through_program(error: Exception) -> bool:
    """Whether the traceback has a frame of the learner's program."""
    modules = (frame.f_globals.get("__name__", "") for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(module.startswith("labkit_program_") for module in modules)


def describe_malformed_result(error: Exception) -> str:
    """Return the failure message for an answer whose result has an unexpected type or shape."""
    if isinstance(error, AttributeError) and error.name:
        problem = f"got {brief(error.obj)}, expected an object with the attribute {error.name!r}"
        is_copy = isinstance(error.obj, tuple)
    else:
        problem = f"{_type_and_message(error)} ({_location(error)})"
        is_copy = bool(_COPIED_TYPE.search(str(error)))
    return f"{ODD_FORM}: {problem}; {COPY_NOTE}" if is_copy else f"{ODD_FORM}: {problem}"


def _is_missing_api(error: Exception) -> bool:
    """Whether the error is an AttributeError on an object that the learner's code cannot have returned.

    Such objects are modules, classes, functions, and labkit's objects other than messages and enums.
    """
    if not isinstance(error, AttributeError) or error.name is None:
        return False
    is_data = is_message(error.obj) or isinstance(error.obj, Enum)
    if isinstance(error.obj, _CODE_TYPES):
        return True
    return type(error.obj).__module__.startswith("labkit.") and not is_data


def _has_bad_arguments(error: Exception) -> bool:
    """Whether the error was caused by calling a function with the wrong arguments.

    A call with ``*`` unpacking does not count, because its arguments may come from the learner's code.
    """
    if not isinstance(error, TypeError) or not _BAD_ARGUMENTS.search(str(error)):
        return False
    unpacks_arguments = re.search(r"[(,]\s*\*", _frame_of_check(error).line or "")  # as in f(x, *rest)
    return not unpacks_arguments


def _location(error: Exception) -> str:
    frame = _frame_of_check(error)
    file_name = Path(label_of(frame.filename)).name
    return f"{file_name}, line {frame.lineno}"


def _frame_of_check(error: Exception) -> traceback.FrameSummary:
    """Return the innermost traceback frame outside labkit. This frame belongs to the check's code."""
    frames = traceback.extract_tb(error.__traceback__)
    for frame in reversed(frames):
        if not frame.filename.startswith(_LABKIT_FOLDER):
            return frame
    return frames[0]


def _type_and_message(error: Exception) -> str:
    return f"{type(error).__name__}: {error}" if str(error) else type(error).__name__
