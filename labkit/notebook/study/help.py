"""Help for learners: progressive hints, a progress overview and reference solutions.

In *strict* mode, when a grading tool runs the notebook, the output is plain text and reveals no hints.
"""

from __future__ import annotations

import re
from contextlib import suppress
from html import escape
from pathlib import Path
from textwrap import fill, indent
from typing import NamedTuple

from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError, Lab, course_root, is_strict, lab_around, lab_of
from labkit.notebook.course.places import running_notebook
from labkit.notebook.program import answers
from labkit.notebook.program.project import project_of
from labkit.notebook.study.overview import Overview, labs_in, read_overview
from labkit.notebook.study.overview_html import OverviewHtml
from labkit.notebook.study.predictions import Text, predict

__all__ = ["hint", "predict", "progress", "solution"]

STEPS = ("where to look", "the idea", "almost the solution")
"""The subtitles of an exercise's three hints. The hints of a project lab have none."""
_HINT_COLUMNS = 74


class _LabelledHint(NamedTuple):
    label: str
    text: str


def hint(exercise: str, number: int | None = None) -> Text:
    """Show the three hints for an exercise, collapsed: click to open them one at a time.

    Running the cell reveals nothing, so Run All is safe. ``hint("1.3", 2)`` shows the first two
    hints as plain text, which also works in a terminal. An instructor can withhold hints.
    """
    lab = lab_of(exercise)
    hints, notice = _available_hints(lab, exercise)
    count = len(lab.hints().get(exercise, ()))
    if not count:
        raise CourseError(f"there are no hints for {exercise!r} in lab {lab.id}")
    if number is not None and (type(number) is not int or not 1 <= number <= count):
        raise ValueError(f"exercise {exercise} has hints 1 to {count}, but got {number!r}")

    if is_strict():
        return Text(f"hints for {exercise}: {len(hints)}\n{notice}".strip())
    if not hints:
        return Text(notice)
    labelled = _with_labels(lab, hints)
    if number is None:
        return _Collapsed(exercise, labelled, notice)

    lines = []
    for label, text in labelled[:number]:
        lines.append(label)
        lines.append(indent(fill(text, _HINT_COLUMNS), "  "))
    if number < len(hints):
        lines.append(f'For the next hint, run hint("{exercise}", {number + 1}).')
    else:
        lines.append(notice)
    return Text("\n".join(lines).rstrip())


def _with_labels(lab: Lab, hints: list[str]) -> list[_LabelledHint]:
    is_project = project_of(lab) is not None
    labelled = []
    for index, text in enumerate(hints):
        label = f"Hint {index + 1}"
        if not is_project:
            label += f": {STEPS[index]}"
        labelled.append(_LabelledHint(label, text))
    return labelled


def advice_when_stuck(lab: Lab, exercise: str) -> str:
    """Return a message that refers the learner to an exercise's hints, or "" if there are no hints."""
    hints, notice = _available_hints(lab, exercise)
    return f'Stuck? Try hint("{exercise}"). {notice}'.strip() if hints else notice


def _available_hints(lab: Lab, exercise: str) -> tuple[list[str], str]:
    """Return the hints that the learner may see, and a notice if any hints are withheld."""
    # nbgrader puts an assignment outside the course folder, so `lab` is the installed copy with all hints.
    # The assignment's own hints file is in the working directory. Prefer that file if it withholds hints.
    assignment = Lab(lab.id, Path.cwd())
    with suppress(CourseError, OSError):  # an unrelated file may have the hint file's name
        if assignment.withheld_hints() and exercise in assignment.hints():
            lab = assignment

    texts = lab.hints().get(exercise, ())
    withheld = lab.withheld_hints()
    hints = [text for number, text in enumerate(texts, 1) if number not in withheld]
    if len(hints) == len(texts):
        return hints, ""
    which_hints = "the last hint" if hints else "the hints"
    return hints, f"Your instructor has withheld {which_hints} for {exercise}."


class _Collapsed(Text):
    """Hints as nested ``<details>`` elements, which need no widgets, scripts or kernel."""

    def __init__(self, exercise: str, hints: list[_LabelledHint], notice: str) -> None:
        count = counted(len(hints), "hint")
        text = f'Exercise {exercise} has {count}. To see the first, run hint("{exercise}", 1).'
        super().__init__(f"{text} {notice}".strip())
        self._hints = hints
        self._notice = notice

    def _repr_html_(self) -> str:
        html = ""
        for label, text in reversed(self._hints):
            body = re.sub(r"`([^`]+)`", r"<code>\1</code>", escape(text))
            summary = f'<summary style="cursor: pointer">{label}</summary>'
            html = f'<details>{summary}<p style="margin: 0.3em 0 0.6em 1.1em">{body}</p>{html}</details>'
        notice = f"<p>{escape(self._notice)}</p>" if self._notice else ""
        return f'<div class="tex2jax_ignore mathjax_ignore">{html}{notice}</div>'


def solution(exercise: str) -> Text:
    """Show the reference solution, if the solutions are installed and you have run the exercise's check."""
    lab = lab_of(exercise)
    if not answers.course_sources(lab):
        raise CourseError("the reference solutions are not installed; see labs/README.md to get them")
    if not answers.kept(lab)["attempts"].get(exercise):
        raise CourseError(
            f'try exercise {exercise} first: the solution is available once you have run check("{exercise}")'
        )
    source = answers.course_answer(lab, exercise)
    if source is None:
        raise CourseError(f"lab {lab.id} has no exercise {exercise!r}")
    return Text(source)


def progress() -> Text:
    """Show the exercises that you have passed, and suggest a next step based on the labs' prerequisites."""
    labs = _labs_here()
    if not labs:
        return Text("No labs found.")
    overview = read_overview(labs)
    text = _as_text(overview)
    if labs[0].is_packaged:
        notice = f"No course folder was found in {Path.cwd()}. Change to yours to see your progress."
        return Text(f"{notice}\n\n{text}")
    return Text(text) if is_strict() else _Progress(text, overview)


class _Progress(Text):
    """Text that a notebook displays like the home page."""

    def __init__(self, text: str, overview: Overview) -> None:
        super().__init__(text)
        self._overview = overview

    def _repr_html_(self) -> str:
        notebook = running_notebook()
        base = notebook.parent.resolve() if notebook else Path.cwd()
        return OverviewHtml(self._overview, base, is_page=False).render()


def _as_text(overview: Overview) -> str:
    if overview.suggested:
        first = overview.suggested[0]
        lines = [f"Next: {first.progress.next_question}, in {first.entry.name}", ""]
    else:
        lines = ["You have finished your labs.", ""]

    if overview.settings.title:
        lines.append(overview.settings.title)
    for lab in overview.labs:
        bar = "".join("●" if has_passed else "○" for has_passed in lab.results)
        lines.append(f"{lab.lab.folder.name:<32} {bar} {sum(lab.results)} of {len(bar)}")
    lines += overview.grading_notes

    if others := overview.suggested[1:]:
        lines.append("\nOther labs that you are ready for:")
        lines += [f"  {lab.lab.id} {lab.progress.listing.title}" for lab in others]
    lines.append("\nTo submit a lab, save its notebooks and run: from labkit import hand_in; hand_in()")
    return "\n".join(lines)


def _labs_here() -> list[Lab]:
    """Return the standalone lab that contains the working directory, or else the labs of the course."""
    lab = lab_around(Path.cwd())
    if lab and lab.is_standalone:
        return [lab]
    return labs_in(course_root())
