"""Parse the settings in ``course.toml`` that adapt the course: its title, optional notebooks and points.

For example, this leaves notebook 05c ungraded, and makes question 5.1 worth 3 points::

    [course]
    optional = ["05c"]

    [points]
    "5.1" = 3
"""

import difflib
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from grading.classroom.configuration.weights import DIGITS, Weights, questions_in
from grading.classroom.people.names import is_printable
from grading.content.course import CourseLab, all_labs, open_lab

TITLE_CHARS_MAX = 100
POINTS_MAX = 10_000
QUESTION_ID = re.compile(r"[0-9]+\.(?:[0-9]+|[A-Za-z]\b)")


@dataclass(frozen=True, slots=True)
class Adaptation:
    """The settings that students may see. `labs` and `scales` have entries only for labs with weights."""

    title: str = ""
    labs: Mapping[str, Weights] = field(default_factory=dict)
    scales: Mapping[str, float] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.title or self.labs)

    def weights(self, lab: str) -> Weights:
        """Return a lab's optional notebooks and points."""
        return self.labs.get(lab, Weights())


def parse_adaptation(
    root: Path, course: Mapping[str, Any], points: Mapping[str, Any], scales: Mapping[str, float]
) -> Adaptation:
    """Validate the tables ``[course]`` and ``[points]`` against the labs in `root`. Raises ValueError."""
    title = _title(course.get("title", ""))
    optional = course.get("optional", [])
    if not (isinstance(optional, list) and all(isinstance(name, str) for name in optional)):
        raise ValueError(f'optional is {optional!r}; it must be a list of names in quotes, such as ["05c"]')

    entries = list(_flattened(points))
    questions = [question for question, _ in entries]
    mentioned_labs = {_nearest_lab(root, name) for name in optional + questions}
    labs = {}
    for lab_id in sorted(mentioned_labs):
        if weights := _weights(open_lab(lab_id, root), optional, entries):
            labs[lab_id] = weights
    return Adaptation(title, labs, {lab_id: scales.get(lab_id, 1) for lab_id in labs})


def _title(value: Any) -> str:
    if not isinstance(value, str):
        raise ValueError(f"title in [course] is {value!r}; it must be a name in quotes")
    title = " ".join(value.split())
    if len(title) > TITLE_CHARS_MAX:
        raise ValueError(f"title in [course] has {len(title)} characters; the limit is {TITLE_CHARS_MAX}")
    if not all(map(is_printable, title)):
        raise ValueError(f"title in [course] is {value!r}; remove its control characters")
    return title


def _flattened(points: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield (question, points). TOML reads an unquoted ``5.10 = 3`` as the key "10" in a table "5"."""
    for key, value in points.items():
        if isinstance(value, dict) and key.isdecimal():
            yield from ((f"{key}.{rest}", inner) for rest, inner in value.items())
        else:
            yield key, value


def _nearest_lab(root: Path, name: str) -> str:
    """Return the lab whose number is closest to the first number in a notebook's name or a question's id.

    Even a mistyped name gets a lab in this way, so that the error can suggest a similar name from that lab.
    """
    number = re.search(r"[0-9]{1,2}", name)
    if not number:
        raise ValueError(f'{name!r} is neither a notebook, such as "05c", nor a question, such as "5.1"')
    return min(all_labs(root), key=lambda lab_id: abs(int(lab_id) - int(number[0])))


def _weights(lab: CourseLab, optional: list[str], entries: list[tuple[str, Any]]) -> Weights:
    """Return the weights of one lab, from the settings of the whole course."""
    notebooks: set[str] = set()
    for name in optional:
        if _nearest_lab(lab.lab.root, name) == lab.id:
            notebooks.update(_notebooks(lab, name))

    points: dict[str, float] = {}
    for question, value in entries:
        if question in points:
            raise ValueError(f"[points] has two entries for {question}")
        if _nearest_lab(lab.lab.root, question) == lab.id:
            points[question] = _points(lab, question, value, notebooks)

    changed = {question: value for question, value in points.items() if value != lab.points[question]}
    return Weights(sorted(notebooks), changed)


def _notebooks(lab: CourseLab, name: str) -> list[str]:
    """Return the file names that `name` selects: a whole lab ("05"), or a notebook ("05c" or its file)."""
    choices = {}
    for file in lab.cells_by_notebook:
        for alias in (short_name(file), Path(file).stem, file):
            choices[alias] = [file]
    choices[lab.id] = list(lab.cells_by_notebook)

    if name not in choices:
        raise ValueError(_unknown_notebook(lab, name, choices))
    return choices[name]


def _unknown_notebook(lab: CourseLab, name: str, choices: Mapping[str, list[str]]) -> str:
    """Return the error for an entry of ``optional``. Its advice must not waive a whole lab by surprise."""
    if question := QUESTION_ID.search(name):
        nearest = _most_similar(question[0].upper(), lab.points)
        return (
            f"optional takes notebooks and labs, but {name!r} looks like a question; "
            f'to give a question no points, write "{nearest}" = 0 in [points]'
        )
    is_notebook = not name.isdecimal() and len(lab.parts) > 1
    suggestions = choices.keys() - {lab.id} if is_notebook else choices.keys()
    nearest = _most_similar(name.lower().removesuffix(".ipynb"), suggestions)
    effect = f", which makes all of lab {lab.id} optional" if choices[nearest] == choices[lab.id] else ""
    return f"optional has the unknown notebook {name!r}; did you mean {nearest!r}{effect}?"


def _points(lab: CourseLab, question: str, value: Any, optional: Collection[str]) -> float:
    """Validate one entry of ``[points]``. `optional` has the file names of the optional notebooks."""
    if question not in lab.points:
        nearest = _most_similar(question.upper(), lab.points)
        raise ValueError(f"[points] has the unknown question {question!r}; did you mean {nearest!r}?")

    where = f"{question} in [points]"
    if type(value) not in (int, float) or not 0 <= value <= POINTS_MAX:
        raise ValueError(f"{where} is {value!r}; it must be a number from 0 to {POINTS_MAX}, without quotes")
    for notebook in optional:
        if question in questions_in(lab, notebook):
            raise ValueError(f"{where} is in {notebook}, which is optional; remove one of the two settings")
    default_points = lab.points[question]
    if value > 0 and default_points == 0:
        raise ValueError(f"{where} cannot have points, because its checks have none to scale")
    return abs(round(float(value), DIGITS))  # abs() turns TOML's -0.0 into 0.0


def _most_similar(name: str, known: Collection[str]) -> str:
    return next(iter(difflib.get_close_matches(name, known, n=1, cutoff=0)), "")


def short_name(notebook: str) -> str:
    """Return the name of a notebook in commands and settings.

    >>> short_name("05c_sloppy.ipynb")
    '05c'
    """
    return notebook.partition("_")[0]
