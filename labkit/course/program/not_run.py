"""Distinguish an unwritten exercise from one whose cell has not been run, as after a kernel restart.

An experiment uses only the cells that the kernel has executed, and so does a check if the front end does not
report the notebook's file. Other answers are found in that file, or else among those that have passed.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.lab_contents import Lab
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program import progress_file
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.notebook_program import NotebookProgram
from labkit.loading.analysis.statements import names_defined_by, parsed
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.shell import notebook_file, notebook_shell
from labkit.testing.display.report import Report
from labkit.testing.verdicts.check_types import Verdict

RUN_ABOVE = "Select this cell, choose Run > Run All Above Selected Cell, then run this cell again."
STUB_ADVICE = "replace the raise line with your code, and run that cell."
STUB = re.compile(r"""^\s*raise NotImplementedError\(\s*["']Exercise (\d+\.\d+)\b""", re.MULTILINE)
"""Matches the placeholder in an unwritten exercise: ``raise NotImplementedError("Exercise 1.3")``."""


def not_run(lab: Lab, executed: Iterable[Section]) -> set[str]:
    """The exercises of `lab` that the learner has written, but whose answers this kernel has not run."""
    sources = [section.source for section in executed]
    if file := notebook_file(notebook_shell()):
        with suppress(OSError, ValueError):  # the file is being saved, or is too large
            saved = _written(cell.source for cell in read_notebook(file) if cell.cell_type == "code")
            return saved - _written(sources)
    return set(progress_file.kept(lab)["answers"]).difference(*map(answered_in, sources))


def with_unwritten_advice(report: Report, program: NotebookProgram, bundle: Bundle) -> Report:
    """Tell a learner in a notebook what to do about each check that stopped at an unwritten exercise."""
    is_blocked = any(verdict.status in ("unwritten", "waits") for verdict in report.verdicts)
    if not is_blocked or notebook_shell() is None or program.code:
        return report
    pending = not_run(program.lab, bundle.sections) if program.is_execution_order else set()
    is_written = report.exercise in _written(section.source for section in bundle.sections)

    def advised(verdict: Verdict) -> Verdict:
        if report.exercise in pending:
            return Verdict(verdict.check, "unwritten", f"not run yet. {RUN_ABOVE}")
        if verdict.awaits in pending:
            return replace(verdict, what=f"{verdict.what} (not run yet). {RUN_ABOVE}", blame="")
        is_untouched = verdict.status == "unwritten" and not verdict.blame and not is_written
        return replace(verdict, blame=STUB_ADVICE) if is_untouched else verdict

    return replace(report, verdicts=tuple(map(advised, report.verdicts)))


def advice_on_undefined(name: str, source: str) -> str:
    """Return advice if `name` is defined by a cell that has not run, above the one with this `source`."""
    file = notebook_file(notebook_shell())
    executed = {cell.source for cell in recorder.cells()}
    with suppress(OSError, ValueError):
        cells = [cell.source for cell in read_notebook(file) if cell.cell_type == "code"] if file else []
        for above in cells[: cells.index(source)]:
            if above not in executed and name in names_defined_by(parsed(above).statements):
                return f"A cell above defines `{name}`, but has not run. {RUN_ABOVE}"
    return ""


def _written(sources: Iterable[str]) -> set[str]:
    """Return the ids of the exercises that `sources` answer with more than a stub."""
    return {
        exercise for source in sources for exercise in set(answered_in(source)) - set(STUB.findall(source))
    }
