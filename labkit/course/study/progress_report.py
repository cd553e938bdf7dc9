"""``progress()``: show a learner's passed exercises and next step, as HTML in a notebook or else as text.

In strict mode, the output is always text.
"""

from pathlib import Path

from labkit.course.files.lab import lab_around
from labkit.course.files.lab_contents import Lab
from labkit.course.files.location import course_root
from labkit.course.files.places import running_notebook
from labkit.course.files.strict import is_strict
from labkit.course.study.overview import LabOverview, Overview, labs_in, read_overview
from labkit.course.study.overview_html import render_overview
from labkit.course.study.prediction_views import VerbatimText
from labkit.testing.display.outline import PROVISIONAL, PROVISIONAL_MARK


def progress_report() -> VerbatimText:
    """Return the output of ``progress()`` for the course around the current folder."""
    labs = _labs_here()
    if not labs:
        return VerbatimText("No labs found.")
    overview = read_overview(labs)
    text = _as_text(overview)
    if labs[0].is_packaged:  # the fallback: the labs inside the installed package
        notice = f"No course folder was found in {Path.cwd()}. Change to yours to see your progress."
        return VerbatimText(f"{notice}\n\n{text}")
    return VerbatimText(text) if is_strict() else _Progress(text, overview)


class _Progress(VerbatimText):
    """Text that a notebook displays like the home page."""

    def __init__(self, text: str, overview: Overview) -> None:
        super().__init__(text)
        self._overview = overview

    def _repr_html_(self) -> str:
        notebook = running_notebook()
        link_base = notebook.parent.resolve() if notebook else Path.cwd()
        return render_overview(self._overview, link_base, is_home_page=False)


def _as_text(overview: Overview) -> str:
    if overview.suggested:
        next_lab = overview.suggested[0]
        lines = [f"Next: {next_lab.progress.next_question}, in {next_lab.next_notebook.name}", ""]
    else:
        lines = ["You have finished your labs.", ""]

    if overview.settings.title:
        lines.append(overview.settings.title)
    for row in overview.labs:
        bar = "".join(_mark(row, question) for question in row.counted)
        so_far = f", and {len(row.provisional)} {PROVISIONAL}" if row.provisional else ""
        lines.append(f"{row.lab.folder.name:<32} {bar} {sum(row.results)} of {len(bar)}{so_far}")
    lines += overview.grading_notes

    if others := overview.suggested[1:]:
        lines.append("\nOther labs that you are ready for:")
        lines += [f"  {row.lab.id} {row.progress.listing.title}" for row in others]
    lines.append("\nTo submit a lab, save its notebooks and run: from labkit import hand_in; hand_in()")
    return "\n".join(lines)


def _mark(lab: LabOverview, question: str) -> str:
    if question in lab.provisional:
        return PROVISIONAL_MARK
    return "●" if lab.progress.is_solved(question) else "○"


def _labs_here() -> list[Lab]:
    """Return the course's labs. Inside a lab's folder that was copied out of the course, return only it."""
    lab = lab_around(Path.cwd())
    if lab and lab.is_standalone:
        return [lab]
    return labs_in(course_root())
