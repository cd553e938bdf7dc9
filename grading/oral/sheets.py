"""Write the two HTML sheets of an oral check. Every value from a submission is escaped."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from grading.authoring.mutants import Kind
from grading.classroom.explanation import counterexample_of
from grading.classroom.record import CheckResult
from grading.classroom.report import replacing
from grading.oral.bank import Question
from grading.oral.preparation import Prepared
from grading.teaching.feedback import STEPS_MAX, Failure, file_of
from grading.teaching.pages import data_url, render_from
from labkit.figures import spacetime
from labkit.figures.assets import stylesheet
from labkit.figures.replicas import html
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.handle import origin

TEMPLATES = Path(__file__).with_name("templates")
HEADINGS = {
    Kind.SAVE_REMOVED: "Less is saved",
    Kind.SAVE_DELAYED: "A save is moved",
    Kind.GUARD_DROPPED: "A condition is dropped",
    Kind.COMPARISON_CHANGED: "A comparison is changed",
    Kind.STATEMENT_REMOVED: "A statement is removed",
}


def sheet_paths(folder: Path, student: str) -> tuple[Path, Path]:
    """Return the paths of the sheet to show and of the examiner's sheet."""
    return folder / "student" / f"{student}.html", folder / "examiner" / f"{student}.html"


def write_sheets(
    paths: tuple[Path, Path],
    name: str,
    lab: str,
    prepared: Prepared,
    questions: Sequence[Question],
    consequences: Mapping[str, str],
) -> None:
    """Write both sheets. The student's template never receives an answer or a seed."""
    changes = [
        {
            "heading": HEADINGS[Kind(one["kind"])],
            "place": one["place"],
            "function": one["function"],
            "diff": one["diff"],
        }
        for one in prepared["changes"]
    ]
    shown = {"name": name, "lab": lab, "changes": changes, "questions": [one.text for one in questions]}
    student = render_from(TEMPLATES, "student.html", **shown)
    examiner = render_from(
        TEMPLATES,
        "examiner.html",
        **shown,
        prepared=prepared,
        failures=[_failure(one["check"]) for one in prepared["changes"]],
        consequences=[consequences.get(one["property"]) for one in prepared["changes"]],
        answers=[one.answer for one in questions],
        replica_style=stylesheet("base") + stylesheet("replicas"),
    )
    for path, text in zip(paths, (student, examiner), strict=True):
        with replacing(path) as file:
            file.write(text)


def _failure(check: CheckResult) -> Failure:
    example = counterexample_of(check)
    if example is None:
        return Failure(check, file=file_of(check))
    diagram = alt = ""
    if example.steps and not (origin(example.what) and len(example.steps) == 1):
        figure = spacetime(example, last=SHOWN)
        diagram, alt = data_url(figure.svg(), "image/svg+xml"), figure.alt()
    replicas = html(example.replicas) if example.replicas else ""
    return Failure(check, True, example.text(STEPS_MAX), diagram, alt, file_of(check), replicas)
