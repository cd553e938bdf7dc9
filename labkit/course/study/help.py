"""``hint("1.3")`` and ``solution("1.3")``: the help that a learner can ask for in a notebook.

In strict mode, the output is plain text and reveals no hints.
"""

import re
from contextlib import suppress
from html import escape
from pathlib import Path
from textwrap import fill, indent
from typing import NamedTuple

from labkit.course.files.lab import lab_of
from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.course.program import progress_file, reference_solutions
from labkit.course.program.projects.project import project_of
from labkit.course.study.prediction_views import VerbatimText
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError

HINT_SUBTITLES = ("where to look", "the idea", "almost the solution")
"""The subtitles of an exercise's three hints. The hints of a project lab have none."""
_HINT_COLUMNS = 74


class _LabelledHint(NamedTuple):
    label: str
    text: str


def hint(exercise: str, number: int | None = None) -> VerbatimText:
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
        return VerbatimText(f"hints for {exercise}: {len(hints)}\n{notice}".strip())
    if not hints:
        return VerbatimText(notice)
    labelled = _with_labels(lab, hints)
    if number is None:
        return _CollapsedHints(exercise, labelled, notice)

    lines = []
    for label, text in labelled[:number]:
        lines.append(label)
        lines.append(indent(fill(text, _HINT_COLUMNS), "  "))
    if number < len(hints):
        lines.append(f'For the next hint, run hint("{exercise}", {number + 1}).')
    else:
        lines.append(notice)
    return VerbatimText("\n".join(lines).rstrip())


def _with_labels(lab: Lab, hints: list[str]) -> list[_LabelledHint]:
    is_project = project_of(lab) is not None
    labelled = []
    for index, text in enumerate(hints):
        label = f"Hint {index + 1}"
        if not is_project and index < len(HINT_SUBTITLES):
            label += f": {HINT_SUBTITLES[index]}"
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


class _CollapsedHints(VerbatimText):
    """Hints as nested ``<details>`` elements, which need no widgets, scripts or kernel."""

    def __init__(self, exercise: str, hints: list[_LabelledHint], notice: str) -> None:
        count = counted(len(hints), "hint")
        text = f'Exercise {exercise} has {count}. To see the first, run hint("{exercise}", 1).'
        super().__init__(f"{text} {notice}".strip())
        self._hints = hints
        self._notice = notice

    def _repr_html_(self) -> str:
        # Build from the last hint outwards, so that opening one hint uncovers the next one's label.
        html = ""
        for label, text in reversed(self._hints):
            body = re.sub(r"`([^`]+)`", r"<code>\1</code>", escape(text))
            summary = f'<summary style="cursor: pointer">{label}</summary>'
            html = f'<details>{summary}<p style="margin: 0.3em 0 0.6em 1.1em">{body}</p>{html}</details>'
        notice = f"<p>{escape(self._notice)}</p>" if self._notice else ""
        return f'<div class="tex2jax_ignore mathjax_ignore">{html}{notice}</div>'


def progress() -> VerbatimText:
    """Show the exercises that you have passed, and suggest a next step based on the labs' prerequisites."""
    from labkit.course.study.progress_report import progress_report  # imported late: hints do not need it

    return progress_report()


def solution(exercise: str) -> VerbatimText:
    """Show the reference solution, if the solutions are installed and you have run the exercise's check."""
    lab = lab_of(exercise)
    if not reference_solutions.course_sources(lab):
        raise CourseError("the reference solutions are not installed; see labs/README.md to get them")
    if not progress_file.kept(lab)["attempts"].get(exercise):
        raise CourseError(
            f'try exercise {exercise} first: the solution is available once you have run check("{exercise}")'
        )
    source = reference_solutions.course_answer(lab, exercise)
    if source is None:
        raise CourseError(f"lab {lab.id} has no exercise {exercise!r}")
    return VerbatimText(source)
