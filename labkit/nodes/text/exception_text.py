"""Parse the text of an exception in a learner's code, as ``tracebacks.explain`` formats it.

An exception crosses process boundaries as this text, and saved counterexamples and grades hold it too. The
patterns must therefore keep matching what earlier versions of the kit wrote.
"""

import re
from typing import NamedTuple

_FRAME = re.compile(r"(?m)^  (?P<file>.+), line (?P<line>\d+), in (?P<function>[^:]*)")
"""Matches the start of a traceback line, such as "  cell 3, line 2, in on_start"."""
_EXCEPTION_TYPE = re.compile(r"\b(?=\w*[A-Z])\w+(?=: )")
"""Matches the type in "Type: message". It has a capital letter, unlike a prefix such as "cell 3:"."""
NO_CLOCK = "this check explores schedules without a clock"
BLOCKED_CALL = r"BlockingCall: (\w+\(\)) "
"""Matches the exception for a blocking call, and captures the call."""


class Raised(NamedTuple):
    """An exception in a learner's code. ``frames`` holds (file or cell, line number), outermost first."""

    type: str
    frames: tuple[tuple[str, int], ...]


def read_exception(text: str) -> Raised:
    r"""Parse a failure message that may contain an exception. Without a traceback, the type is "".

    >>> read_exception("n1 raised KeyError: 'x'\n  cell 3, line 2, in on_start: table['x']")
    Raised(type='KeyError', frames=(('cell 3', 2),))
    """
    frames = list(_FRAME.finditer(text))
    if not frames:
        return Raised(type="", frames=())

    before_traceback = text[: frames[0].start()]
    type_match = _EXCEPTION_TYPE.search(before_traceback)
    type_name = type_match[0] if type_match else ""
    locations = tuple((frame["file"], int(frame["line"])) for frame in frames)
    return Raised(type_name, locations)


def traceback_functions(text: str) -> list[tuple[str, str]]:
    """Return (file or cell, function) for each frame in a failure message, outermost first."""
    return [(frame["file"], frame["function"]) for frame in _FRAME.finditer(text)]


def exception_type(text: str) -> str:
    """Return the name of the exception in the text of an ``error`` effect."""
    return text.partition(":")[0]


def exercise_id_in_stub_error(message: str) -> str:
    """Return the exercise id in the NotImplementedError of a notebook's stub, or "" if there is none.

    >>> exercise_id_in_stub_error("Exercise 5.10: write it"), exercise_id_in_stub_error("abstract method")
    ('5.10', '')
    """
    match = re.search(r"\bexercise (\d{1,2}\.\d{1,2})\b", message, re.IGNORECASE)
    return match[1] if match else ""
