"""Write the two HTML sheets of an oral check. Every value from a submission is escaped.

The student's sheet shows small changes to their program, and questions from the project's bank. The
examiner's sheet adds the answers.
"""

from collections.abc import Sequence
from pathlib import Path

from grading.authoring.mutant_records import MutationKind
from grading.classroom.records.record import CheckResult
from grading.classroom.records.safe_output import replacing
from grading.classroom.records.stored_counterexamples import counterexample_of
from grading.oral.changes.bank import BankQuestion
from grading.oral.diff_lines import CodeLine, marked
from grading.oral.layout import answers_fitted_to_pages
from grading.oral.preparation import Prepared, attempt_names
from grading.teaching.feedback import Failure, file_of
from grading.teaching.pages import render_from
from labkit.figures.assets import stylesheet
from labkit.figures.diagrams.failure import failure_html

TEMPLATES = Path(__file__).with_name("templates")
HEADINGS = {
    MutationKind.SAVE_REMOVED: "Less is saved",
    MutationKind.SAVE_DELAYED: "A save is moved",
    MutationKind.GUARD_DROPPED: "A condition is dropped",
    MutationKind.COMPARISON_CHANGED: "A comparison is changed",
    MutationKind.STATEMENT_REMOVED: "A statement is removed",
}


def sheet_paths(folder: Path, student: str, attempt: int = 1) -> tuple[Path, Path]:
    """Return the paths of the student's sheet and of the examiner's sheet."""
    name = ".".join((student, *attempt_names(attempt), "html"))
    return folder / "student" / name, folder / "examiner" / name


def write_sheets(
    paths: tuple[Path, Path],
    name: str,
    lab: str,
    prepared: Prepared,
    questions: Sequence[BankQuestion],
    attempt: int = 1,
) -> None:
    """Write both sheets. The student's template never receives an answer or a seed.

    `prepared` has the changes that were chosen for this student, each with its diff and its failed check.
    """
    changes = [
        {
            "heading": HEADINGS[MutationKind(change["kind"])],
            "place": change["place"],
            "function": change["function"],
            "diff": marked(change["diff"]),
        }
        for change in prepared["changes"]
    ]
    shared = {"name": name, "lab": lab, "attempt": attempt, "changes": changes}
    student_page = render_from(
        TEMPLATES, "student.html", **shared, questions=[question.text for question in questions]
    )
    examiner_page = render_from(
        TEMPLATES,
        "examiner.html",
        **shared,
        prepared=prepared,
        questions=questions,
        answers=answers_fitted_to_pages(prepared["changes"], questions),
        failures=[_failure(change["check"]) for change in prepared["changes"]],
        sources=[(place, _numbered(source)) for place, source in prepared["sources"]],
        report_style="".join(map(stylesheet, ("base", "report", "replicas"))),
    )
    for path, text in zip(paths, (student_page, examiner_page), strict=True):
        with replacing(path) as file:
            file.write(text)


def _numbered(source: str) -> list[CodeLine]:
    return [
        CodeLine(sign=" ", number=number, start=text) for number, text in enumerate(source.split("\n"), 1)
    ]


def _failure(check: CheckResult) -> Failure:
    """Return a failed check with the HTML views of its counterexample, if it has one."""
    counterexample = counterexample_of(check)
    file = file_of(check)
    views = failure_html(counterexample, show_steps=True) if counterexample else ""
    return Failure(check, file=file, views=views)
