"""Run the public checks on the answers in a saved notebook, for ``labkit check`` and ``labkit hand-in``.

No kernel is involved. For example, this checks exercise 9.1::

    report = SavedNotebook(lab, read_notebook(path)).report("9.1", budget="public")

The checks run on a ``Bundle`` of the student's program and the lab's ``given.py``.
"""

from copy import copy
from dataclasses import replace
from functools import cached_property
from types import ModuleType

from labkit.course.checking.attempts import judge
from labkit.course.checking.runner import Executor, in_process
from labkit.course.files.given_edits import as_graded
from labkit.course.program import check_history, progress_file
from labkit.course.program.notebook_program import NotebookProgram
from labkit.testing.display.report import Report


class SavedNotebook(NotebookProgram):
    """Runs checks on a saved notebook's program."""

    @cached_property
    def given(self) -> ModuleType | None:
        """The module with the lab's given code, if there is any."""
        return as_graded(self.lab, self._given).load_given().given

    def report(
        self,
        question: str,
        budget: str,
        executor: Executor = in_process,
        *,
        seed: str = "public",
        names: tuple[str, ...] = (),
    ) -> Report:
        """Run the checks of `question`, such as "9.1" or "9.E", and return the report.

        `budget` ("small" or "public") sets how thorough the checks are. If `names` is not empty, only the
        checks with those names run.
        """
        return judge(self, question, budget, executor, seed=seed, names=names).report

    def record_progress(self, report: Report, *, should_fail: bool) -> None:
        """Store a result with the student's progress, which the course's home page shows."""
        bundle = self.program_for(report.exercise)
        check_history.withdraw_pass(self.lab, report)
        check_history.record_result(self.lab, bundle, report)
        if should_fail and report.has_failed:  # the system is wrong on purpose, so the exercise is complete
            progress_file.remember(self.lab, "passed", report.exercise, bundle.digest)

    def with_given_file(self, name: str, source: str) -> SavedNotebook:
        """Return a copy whose given code ends with one more file."""
        extended = copy(self)
        extended._given = replace(self._given, given=f"{self._given.given}\f# {name}\n{source}")
        return extended
