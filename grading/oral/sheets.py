"""Write the two HTML sheets of an oral check. Every value from a submission is escaped."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from grading.authoring.mutants import Kind
from grading.classroom.explanation import counterexample_of
from grading.classroom.record import CheckResult
from grading.classroom.report import replacing
from grading.oral.bank import Question
from grading.oral.layout import Code, fitted, marked
from grading.oral.preparation import Prepared, attempt_names
from grading.teaching.feedback import Failure, file_of
from grading.teaching.pages import render_from
from labkit.figures.assets import stylesheet
from labkit.figures.failure import failure_html

TEMPLATES = Path(__file__).with_name("templates")
HEADINGS = {
    Kind.SAVE_REMOVED: "Less is saved",
    Kind.SAVE_DELAYED: "A save is moved",
    Kind.GUARD_DROPPED: "A condition is dropped",
    Kind.COMPARISON_CHANGED: "A comparison is changed",
    Kind.STATEMENT_REMOVED: "A statement is removed",
}


def sheet_paths(folder: Path, student: str, attempt: int = 1) -> tuple[Path, Path]:
    """Return the paths of the sheet to show and of the examiner's sheet."""
    name = ".".join((student, *attempt_names(attempt), "html"))
    return folder / "student" / name, folder / "examiner" / name


def write_sheets(
    paths: tuple[Path, Path],
    name: str,
    lab: str,
    prepared: Prepared,
    questions: Sequence[Question],
    attempt: int = 1,
) -> None:
    """Write both sheets. The student's template never receives an answer or a seed."""
    changes = [
        {
            "heading": HEADINGS[Kind(one["kind"])],
            "place": one["place"],
            "function": one["function"],
            "diff": marked(one["diff"]),
        }
        for one in prepared["changes"]
    ]
    shown = {"name": name, "lab": lab, "attempt": attempt, "changes": changes}
    student = render_from(TEMPLATES, "student.html", **shown, questions=[one.text for one in questions])
    examiner = render_from(
        TEMPLATES,
        "examiner.html",
        **shown,
        prepared=prepared,
        questions=questions,
        answers=fitted(prepared["changes"], questions),
        failures=[_failure(one["check"]) for one in prepared["changes"]],
        sources=[(place, _numbered(source)) for place, source in prepared["sources"]],
        report_style="".join(map(stylesheet, ("base", "report"))),
    )
    for path, text in zip(paths, (student, examiner), strict=True):
        with replacing(path) as file:
            file.write(text)


def _numbered(source: str) -> list[Code]:
    return [Code(" ", number, text) for number, text in enumerate(source.split("\n"), 1)]


def _failure(check: CheckResult) -> Failure:
    example = counterexample_of(check)
    return Failure(check, file=file_of(check), views=failure_html(example, None) if example else "")
