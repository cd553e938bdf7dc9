"""The pytest items of a course notebook: one for each code cell, or one failure if it is unreadable.

``CourseNotebook`` creates the cells' items, and owns the kernel that they share.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from nbval.plugin import IPyNbCell

from labkit.command.nbval_kernel import KernelDied, slowdown
from labkit.course.files.cell_kinds import Cell

REPORT_CHARS_MAX = 20_000
"""The limit on a failed cell's report. pytest keeps every report until the run ends."""
DIFF_CHARS_MAX = 4_000
"""The length of the outputs that pytest compares line by line, which takes quadratic time."""


class CourseCell(IPyNbCell):  # type: ignore[misc]  # nbval has no type annotations
    """The pytest item that runs one code cell. Its `parent` is a ``CourseNotebook``."""

    question = ""
    """The id that the cell checks, such as "9.1", or "" if it is not a check cell."""
    content: Cell
    """The cell as labkit reads it. nbval keeps its own form, with the saved outputs, in `cell`."""
    output_timeout: float

    def setup(self) -> None:
        self.output_timeout *= slowdown(self.config)
        self.parent.prepare_kernel_for(self)
        super().setup()

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, f"{self.name} in {self.parent.nodeid}"

    def runtest(self) -> None:
        with self.parent.executing(self):
            try:
                super().runtest()
            except KernelDied as death:
                self.parent.timed_out = True  # nbval's mark for a kernel that is no longer usable
                self.raise_cell_error(str(death) or "The kernel died while it ran this cell")

    def teardown(self) -> None:
        self.test_outputs: list[Any] | None = None  # pytest keeps every item until the run ends

    def format_output_compare(self, key: str, left: Any, right: Any) -> None:
        """Show only the surroundings of the first difference between long outputs."""
        texts = [str(left), str(right)]
        if max(map(len, texts)) > DIFF_CHARS_MAX:
            differences = (index for index, (old, new) in enumerate(zip(*texts, strict=False)) if old != new)
            start = max(0, next(differences, min(map(len, texts))) - DIFF_CHARS_MAX // 2)
            left, right = (text[start : start + DIFF_CHARS_MAX] for text in texts)
        super().format_output_compare(key, left, right)

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException]) -> str:
        report = str(super().repr_failure(excinfo))
        if len(report) <= REPORT_CHARS_MAX:
            return report
        half = REPORT_CHARS_MAX // 2
        return f"{report[:half]}\n[{len(report) - 2 * half:,} characters are left out]\n{report[-half:]}"


class CourseCheck(CourseCell):
    """The pytest item that runs one ``check(...)`` cell."""

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException]) -> str:
        """Return the check's report as the student would see it, or else nbval's failure message."""
        outputs = self.test_outputs or []
        texts = [output.data["text/plain"] for output in outputs if "text/plain" in output.get("data", ())]
        return "\n".join(texts) or super().repr_failure(excinfo)


class Unreadable(pytest.Item):
    """A failing test item for an unreadable notebook. A collection error would abort the whole test run."""

    def __init__(self, *, problem: str, **rest: Any) -> None:
        super().__init__(**rest)
        self.problem = problem

    def runtest(self) -> None:
        pytest.fail(self.problem, pytrace=False)

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, self.nodeid


class UnreadableNotebook(pytest.File):
    """A collector for a notebook that cannot be run. `problem` says why."""

    problem: str

    def collect(self) -> Iterator[pytest.Item]:
        yield Unreadable.from_parent(self, name="the notebook", problem=self.problem)
