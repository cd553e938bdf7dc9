"""Derive flags from verdicts. A flag asks the instructor to review a grade before releasing it."""

from __future__ import annotations

import re
from collections.abc import Iterable

from grading.classroom.leaks import WithheldVerdict
from grading.untrusted.limits import ENDED, NOT_LOADED, TIME_LIMIT
from labkit.judging.verdict import Verdict
from labkit.loading.cell_loading import OMISSION
from labkit.nodes.blocking import BLOCKED_CALL

REVIEW = ("not exercised", "unknown")
"""Statuses that are neither a pass nor a proven failure."""

CAUSES = (
    (f"({OMISSION})", "{}"),
    (
        r"No module named '([\w.]+)'",
        "imports {}, which the grader does not have; only code in the notebook is graded",
    ),
    (
        r"NameError: name '(\w+)' is not defined",
        "uses {}, which no code cell defines; was its cell deleted, or changed to Markdown?",
    ),
    (BLOCKED_CALL, "calls {}, which blocks"),
    (rf"({TIME_LIMIT}: [^\n;]*)", "{}"),
    (r"\b(MemoryError)\b", "exceeded the memory limit ({})"),
    (f"({ENDED})", "{}"),
    (rf"({NOT_LOADED}[^\n]*)", "{}"),
)
"""(regex, flag template) pairs for failures that may indicate a saving or execution problem, not a bug."""


def flags_for(verdicts: Iterable[Verdict]) -> list[str]:
    """Return one flag for each cause of failure that needs review, listing the affected questions."""
    questions: dict[str, dict[str, None]] = {}
    for verdict in verdicts:
        if cause := _cause(verdict):
            questions.setdefault(cause, {})[verdict.check.exercise] = None
    return [f"{', '.join(affected)}: {cause}" for cause, affected in questions.items()]


def _cause(verdict: Verdict) -> str:
    if isinstance(verdict, WithheldVerdict):
        return verdict.what
    for pattern, text in () if verdict.passed else CAUSES:
        if found := re.search(pattern, verdict.what):
            return text.format(found[1][:400])
    return f"{verdict.check.title}: {verdict.what}" if verdict.status in REVIEW else ""
