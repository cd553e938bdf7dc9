"""Summarize a lab's progress file: the completed and the failing questions, and the latest check.

The home page and ``progress()`` show this. Here, 9.1 has passed, 9.2 is an example that failed as it was
meant to, and only 9.3 is *failing*::

    "attempts":      {"9.1": 2, "9.2": 1, "9.3": 4}
    "passed":        {"9.1": ..., "9.2": ...}          # the check has ended as expected, in a notebook
    "passed_code":   {"9.1": ...}                      # the code has really passed; likewise "answers"
    "latest_failed": {"9.1": false, "9.2": true, "9.3": true}
"""

import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labkit.course.files.lab_contents import Lab
from labkit.course.files.places import running_notebook
from labkit.course.program import progress_file
from labkit.course.program.check_history import LATEST_FAILED, PASSED_CODE, provisional_passes

LATEST_CHECK_SECTION = "position"
"""The section of the progress file that has the latest check. The files of older releases lack it."""


class LatestCheck(NamedTuple):
    """A lab's latest check, with its Unix time and the file name of the notebook that ran it, if any."""

    question: str
    time: float
    notebook: str = ""


def record_latest_check(lab: Lab, question: str) -> None:
    """Remember that the learner is working on `question` now."""
    notebook = running_notebook()
    latest = LatestCheck(question, time.time(), notebook.name if notebook else "")
    progress_file.remember(lab, LATEST_CHECK_SECTION, "latest", latest._asdict())


class ProgressRecord(NamedTuple):
    """The ids of a lab's questions by their status, and the lab's latest check."""

    attempted: set[str]
    completed: set[str]
    failing: set[str]
    provisional: set[str]
    latest: LatestCheck

    def latest_among(self, questions: Sequence[str]) -> str:
        """Return the question that was checked last or, if that is unknown, the furthest attempted, or ""."""
        if self.latest.question in questions:
            return self.latest.question
        return next((question for question in reversed(questions) if question in self.attempted), "")


def read_progress_record(lab: Lab) -> ProgressRecord:
    """Read a lab's progress file. A missing or damaged section counts as empty."""
    saved = progress_file.kept(lab)

    def section(name: str) -> Mapping[str, Any]:
        value = saved.get(name)
        return value if isinstance(value, dict) else {}

    completed = {*section("passed"), *section(PASSED_CODE)}
    really_passed = {*section(PASSED_CODE), *section("answers")}
    meant_to_fail = completed - really_passed
    failed = {question for question, has_failed in section(LATEST_FAILED).items() if has_failed}
    return ProgressRecord(
        attempted={*completed, *failed, *section("attempts")},
        completed=completed,
        failing=failed - meant_to_fail,
        provisional=set(provisional_passes(lab, saved)),
        latest=_latest_check(lab, section(LATEST_CHECK_SECTION).get("latest")),
    )


def _latest_check(lab: Lab, saved: Any) -> LatestCheck:
    match saved:
        case {"question": str(question), "time": float(seconds), "notebook": str(notebook)}:
            return LatestCheck(question, seconds, notebook)
    return LatestCheck(question="", time=progress_file.saved_at(lab))
