"""Derive flags from verdicts. A flag asks the instructor to review a grade before releasing it."""

from __future__ import annotations

import re
from collections.abc import Iterable

from grading.classroom.leaks import WithheldVerdict
from labkit.judging.evidence import Cause
from labkit.judging.verdict import Verdict
from labkit.loading.cell_loading import UNDEFINED
from labkit.nodes.legacy_text import BLOCKED_CALL

REVIEW = ("not exercised", "unknown")
"""Statuses that are neither a pass nor a proven failure."""

EDITED_GIVEN = (
    "the student may have edited the given code, such as an import in given.py, which is not handed in"
)

CAUSES = (
    Cause.OMISSION,
    (
        r"No module named '([\w.]+)'",
        "imports {}, which the grader does not have; only code in the notebook is graded",
    ),
    (
        r"NameError: name '(\w+)' is not defined",
        "uses {}, which no code cell defines; was its cell deleted, or changed to Markdown? Or "
        + EDITED_GIVEN,
    ),
    (
        r"ImportError: cannot import name '(\w+)' from 'given\w*'",
        "imports {}, which the given code does not define; " + EDITED_GIVEN,
    ),
    (
        r"AttributeError: module 'given\w*' has no attribute '(\w+)'",
        "uses {}, which the given code does not define; " + EDITED_GIVEN,
    ),
    (
        r"FileNotFoundError: \[Errno 2\] No such file or directory: '([^'\n]+)'",
        "opens {}, which the grader does not have; data files are not handed in",
    ),
    (BLOCKED_CALL, "calls {}, which blocks"),
    Cause.TIME_LIMIT,
    (r"\b(MemoryError)\b", "exceeded the memory limit ({})"),
    Cause.PROCESS_ENDED,
    Cause.NOT_LOADED,
    Cause.REDEFINED_CLASS,
    Cause.SHARED_STATE,
    Cause.WALL_CLOCK,
)
"""The failures that may indicate a saving or execution problem rather than a bug, in order of priority.

Each is a key of ``Verdict.causes``, or (regex, flag template) for an exception in the student's code.
"""
LOOPING_NODE = re.compile(r"(?<=^time limit: )\S+'s (?=\w+ does not return)")
"""Matches the node's name, which would give one endless loop a flag for each node that runs it."""
FLAG_CHARS_MAX = 400
BREAKPOINT = "has a breakpoint, which was ignored and did not affect the points"


def flags_for(verdicts: Iterable[Verdict]) -> list[str]:
    """Return one flag for each cause that needs review, listing the affected questions."""
    causes = []
    for verdict in verdicts:
        causes.append((verdict.check.exercise, cause_of(verdict)))
        if Cause.IGNORED_BREAKPOINT in verdict.causes:
            causes.append((verdict.check.exercise, BREAKPOINT))
    return grouped(causes)


def grouped(causes: Iterable[tuple[str, str]]) -> list[str]:
    """Turn (question, cause) pairs into one flag for each cause that is not empty."""
    questions: dict[str, dict[str, None]] = {}
    for question, cause in causes:
        if cause:
            questions.setdefault(cause, {})[question] = None
    return [f"{', '.join(affected)}: {cause}" for cause, affected in questions.items()]


def cause_of(verdict: Verdict) -> str:
    """Return the reason why a verdict needs review, or "" if it does not."""
    if isinstance(verdict, WithheldVerdict):
        return verdict.what
    for cause in () if verdict.passed else CAUSES:
        if isinstance(cause, Cause):
            if cause in verdict.causes:
                text = verdict.causes[cause].partition("\n")[0][:FLAG_CHARS_MAX]
                text = LOOPING_NODE.sub("", text)
                return f"{text} Or {EDITED_GIVEN}" if UNDEFINED in text else text
        elif found := re.search(cause[0], verdict.what):
            return cause[1].format(found[1][:FLAG_CHARS_MAX])
    return f"{verdict.check.title}: {verdict.what}" if verdict.status in REVIEW else ""
