"""Distinguish an unwritten exercise from one whose cell has not been run, as after a kernel restart.

The kernel only knows the cells that it has executed. Other answers are found in the notebook's file. If the
front end does not report that file's path, the saved answers from passed checks are used instead.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace

from labkit.judging.verdicts.check_types import Verdict
from labkit.judging.verdicts.evidence import Cause
from labkit.loading.analysis.statements import names_defined_by, parsed
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.notebook.course.cell_answers import answered_in
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.course.notebook_file import read_notebook
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import notebook_file, notebook_shell
from labkit.notebook.program import progress_file
from labkit.notebook.program.cell_recorder import recorder
from labkit.notebook.program.projects.project import project_of

NOT_RUN = "not run yet"
NOT_RUN_ADVICE = f"{NOT_RUN}. Run the cell with your answer, then run this cell again."
RUN_ABOVE = "Select this cell, choose Run > Run All Above Selected Cell, then run this cell again."
STUB_ADVICE = "replace the raise line with your code, and run that cell."
STUB = re.compile(r"""^\s*raise NotImplementedError\(\s*["']Exercise (\d+\.\d+)\b""", re.MULTILINE)
"""Matches the placeholder in an unwritten exercise: ``raise NotImplementedError("Exercise 1.3")``."""


def not_run(lab: Lab, executed: Iterable[Section]) -> list[str]:
    """The exercises of `lab` that the learner has written, but whose answers this kernel has not run."""
    shell = notebook_shell()
    if shell is None:
        return []
    sources = [section.source for section in executed]
    executed_answers = _written(sources)
    if file := notebook_file(shell):
        with suppress(OSError, ValueError):  # the file is being saved, or is too large
            saved = _written(cell.source for cell in read_notebook(file) if cell.cell_type == "code")
            return [exercise for exercise in saved if exercise not in executed_answers]
    executed_answers_and_stubs = {exercise for source in sources for exercise in answered_in(source)}
    return [
        exercise
        for exercise in progress_file.kept(lab)["answers"]
        if exercise not in executed_answers_and_stubs
    ]


def mark_not_run(report: Report, lab: Lab, bundle: Bundle) -> Report:
    """If an answer is written but has not been run, make the affected verdicts say "not run yet"."""
    pending = [] if report.passed else not_run(lab, bundle.sections)
    if report.exercise in pending:
        advice = f"{NOT_RUN}. {advice_to_run(pending)}"
        verdicts = tuple(Verdict(verdict.check, "unwritten", advice) for verdict in report.verdicts)
        return replace(report, verdicts=verdicts)

    if _is_untouched_cell(report, lab, bundle):
        return replace(
            report, verdicts=tuple(replace(verdict, blame=STUB_ADVICE) for verdict in report.verdicts)
        )

    verdicts = tuple(_with_advice_to_run(verdict, pending) for verdict in report.verdicts)
    warnings = report.warnings
    # An undefined name may come from one of the cells that have not been run.
    if pending and any(map(_lacks_definition, verdicts)):
        warnings += (advice_to_run(pending),)
    return replace(report, verdicts=verdicts, warnings=warnings)


def _is_untouched_cell(report: Report, lab: Lab, bundle: Bundle) -> bool:
    """Whether a notebook's exercise has no code besides its stub, as far as this kernel knows."""
    if not all(verdict.status == "unwritten" and not verdict.blame for verdict in report.verdicts):
        return False
    is_written = report.exercise in _written(section.source for section in bundle.sections)
    return notebook_shell() is not None and not is_written and not project_of(lab)


def advice_to_run(pending: list[str]) -> str:
    """Name all the exercises whose cells have not run, and say how to run them."""
    *others, last = dict.fromkeys(pending)
    answers = f"answers to {', '.join(others)} and {last}" if others else f"answer to {last}"
    return f"This kernel has not run your {answers}. {RUN_ABOVE}"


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


def _with_advice_to_run(verdict: Verdict, pending: list[str]) -> Verdict:
    """Extend the message of a check that stopped at one of the `pending` exercises."""
    if verdict.awaits in pending:
        return replace(verdict, what=f"{verdict.what} ({NOT_RUN}). {advice_to_run(pending)}", blame="")
    return verdict


def _lacks_definition(verdict: Verdict) -> bool:
    return Cause.MISSING_FUNCTION in verdict.causes or "NameError: " in verdict.what  # Python's format


def _written(sources: Iterable[str]) -> list[str]:
    """Return the ids of the exercises that `sources` answer with more than a stub."""
    written = []
    for source in sources:
        stubs = STUB.findall(source)
        written += [exercise for exercise in answered_in(source) if exercise not in stubs]
    return written
