"""Parse the ``[labs]`` tables of ``course.toml``.

Each lab's table stays a dict with the same keys, in which some values are converted::

    [labs.09]
    due = 2027-03-01               # becomes a datetime with a time zone
    extensions.ada = 2027-03-08    # one student's later due date, likewise
    items.oral = { max = 20 }      # "items" becomes a list of `Item`
    max_slip_days = 2
    withhold_hints = "last"        # the key `SETTING`, which ``hint_policy`` validates
    adjustments.bo.points = -1.5   # added to one student's total
    adjustments.bo.questions."9.1" = { points = 1 }   # an override

An invalid value raises ValueError with a message for the instructor, in which `name` says where it is.
"""

import difflib
import math
import re
from collections.abc import Collection
from dataclasses import dataclass
from datetime import date, datetime, time, tzinfo
from pathlib import Path
from typing import Any

from grading.classroom.configuration.hint_policy import SETTING
from grading.classroom.configuration.weights import DIGITS, Weights
from grading.classroom.people.names import words
from grading.content.course import FORK_ADVICE, open_lab
from grading.content.lint import FIRST_OWN_LAB

MISPLACED_KEY_ADVICE = {
    "title": "the course's title belongs in [course]",
    "optional": "optional notebooks belong in [course]",
    "points": "a question's points belong in [points]",
}
"""Advice for the keys that are easily put in the wrong table."""


@dataclass(frozen=True, slots=True)
class Item:
    """Something that is marked by hand, such as a design document. `title` names its gradebook column."""

    lab: str
    name: str
    title: str
    maximum: float

    @property
    def id(self) -> str:
        """The item's name in the paths of its mark sheets, and in ``summary.csv``."""
        return f"{self.lab}-{self.name}"


def parse_labs(table: Any, known: Collection[str], zone: tzinfo) -> dict[str, dict[str, Any]]:
    """Parse ``[labs]``, and return each lab's table by its two-digit number, which must be in `known`."""
    labs: dict[str, dict[str, Any]] = {}
    items: list[Item] = []
    for key, value in require_table("[labs]", table).items():
        if not key.isdecimal():
            raise ValueError(f"[labs.{key}] is not a lab; use its number, such as [labs.05]")
        number = f"{int(key):02d}"
        lab_table = _parse_lab(f"labs.{key}", value, zone)
        if number in labs:
            raise ValueError(f"lab {number} has two entries")
        if known and number not in known:
            problem = f"[labs.{key}] is not a lab of this course, which has {', '.join(known)}"
            raise ValueError(f"{problem}. {FORK_ADVICE}" if int(key) >= FIRST_OWN_LAB else problem)

        if "items" in lab_table:
            lab_table["items"] = _parse_items(number, lab_table["items"])
            items += lab_table["items"]
        labs[number] = lab_table

    _require_distinct_titles(items, known)
    return labs


def _parse_lab(name: str, table: Any, zone: tzinfo) -> dict[str, Any]:
    """Validate one lab's entry, and convert its due dates to timezone-aware datetimes."""
    lab_table = require_table(
        f"[{name}]", table, ("due", "scale", "max_slip_days", "extensions", "adjustments", "items", SETTING)
    )
    require_whole_days(f"max_slip_days in [{name}]", lab_table.get("max_slip_days", 0))
    require_number(f"scale in [{name}]", lab_table.get("scale", 1))
    if "due" in lab_table:
        lab_table["due"] = due_datetime(f"due in [{name}]", lab_table["due"], zone)

    extensions = require_table(f"[{name}.extensions]", lab_table.get("extensions", {}))
    for student, due in extensions.items():
        extensions[student] = due_datetime(f"{student!r} in [{name}.extensions]", due, zone)
    for student, entry in require_table(f"[{name}.adjustments]", lab_table.get("adjustments", {})).items():
        validate_adjustment(f"{student!r} in [{name}.adjustments]", entry)
    return lab_table


def _parse_items(lab: str, table: Any) -> list[Item]:
    items = []
    for name, entry in require_table(f"[labs.{lab}.items]", table).items():
        where = f"{name!r} in [labs.{lab}.items]"
        if not re.fullmatch(r"[a-z][a-z0-9_]*", name):
            raise ValueError(f"{where} must be named with lowercase letters, digits and underscores")
        title = require_table(where, entry, ("max", "title")).get("title", f"Lab {lab} {name}")
        if require_number(f"max of {where}", entry.get("max", 0)) == 0:
            raise ValueError(f"{where} needs a maximum above 0, as in {name} = {{ max = 20 }}")
        if not isinstance(title, str) or not words(title):
            raise ValueError(f"{where} has the title {title!r}; it must be a name in quotes")
        items.append(Item(lab, name, title, float(entry["max"])))
    return items


def _require_distinct_titles(items: list[Item], lab_ids: Collection[str]) -> None:
    """Raise ValueError if an item would share its gradebook column with another item or with a lab."""
    columns = [words(item.title) for item in items]
    columns += [words(f"Lab {lab_id}") for lab_id in lab_ids]
    for item in items:
        if columns.count(words(item.title)) > 1:
            raise ValueError(f"the title {item.title!r} is also that of another item or of a lab")


# -- Manual points ---------------------------------------------------------------------------------


def validate_adjustment(where: str, entry: Any) -> None:
    """Raise ValueError if one student's entry is malformed. `where` locates it, for the message."""
    _validate_manual_points(where, require_table(where, entry, ("points", "comment", "questions")))
    for question, override in require_table(f"questions of {where}", entry.get("questions", {})).items():
        if "." not in question:
            raise ValueError(f'{where} has the question {question}; write it in quotes, as in "1.3"')
        place = f"question {question} of {where}"
        _validate_manual_points(place, require_table(place, override, ("points", "comment")))


def _validate_manual_points(where: str, entry: dict[str, Any]) -> None:
    """Validate the points and the comment of an adjustment or override."""
    points = entry.get("points", 0)
    if type(points) not in (int, float) or not math.isfinite(points):
        raise ValueError(f"{where} has points = {points!r}; it must be a number, such as 2 or -1.5")
    if not isinstance(entry.get("comment", ""), str):
        raise ValueError(f"{where} has a comment that is not a string; put it in quotes")


def validate_overrides(root: Path, lab: str, lab_table: dict[str, Any], weights: Weights) -> None:
    """Raise ValueError if a manual override names an unknown question or its points are out of range.

    This runs after `validate_adjustment`, because it needs the lab's weights, which other tables configure.
    """
    adjustments = lab_table.get("adjustments", {})
    entries = {student: entry["questions"] for student, entry in adjustments.items() if "questions" in entry}
    if not entries:
        return

    original = open_lab(lab, root)
    points = weights.question_points(original)
    optional_questions = original.points.keys() - points.keys()
    for student, overrides in entries.items():
        for question, override in overrides.items():
            where = f"question {question} of {student!r} in [labs.{lab}.adjustments]"
            if question in optional_questions:
                raise ValueError(f"{where} is in an optional notebook, which is not graded; remove the entry")
            if question not in points:
                raise ValueError(f"{where} does not exist; the lab has {', '.join(points)}")
            maximum = round(points[question] * lab_table.get("scale", 1), DIGITS)
            if not 0 <= override.get("points", 0) <= maximum:
                raise ValueError(
                    f"{where} has points = {override['points']}; it must be from 0 to {maximum:g}"
                )


# -- Single values ---------------------------------------------------------------------------------


def require_table(name: str, table: Any, keys: Collection[str] | None = None) -> dict[str, Any]:
    """Return `table` if it is a table and has no keys other than `keys`. By default, any key is allowed."""
    if not isinstance(table, dict):
        raise ValueError(f"{name} must be a table, but it is {table!r}")
    for key in table:
        if keys and key not in keys:
            similar = difflib.get_close_matches(key.lower(), keys, n=1)
            advice = f"did you mean {similar[0]!r}?" if similar else f"its keys are {', '.join(keys)}"
            advice = MISPLACED_KEY_ADVICE.get(key, advice)
            raise ValueError(f"{name} has the unknown key {key!r}; {advice}")
    return table


def parse_file_name(table: dict[str, Any], key: str) -> str:
    """Return the file name under `key`, or "" if there is none."""
    name = table.get(key, "")
    if not isinstance(name, str):
        raise ValueError(f"{key} is {name!r}; it must be a file name in quotes")
    return name


def require_number(name: str, value: Any) -> float:
    """Return `value` if it is a finite number that is not negative."""
    if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value < math.inf:
        raise ValueError(f"{name} is {value!r}; it must be a number that is not negative, such as 0.5")
    return value


def require_whole_days(name: str, value: Any) -> None:
    """Raise ValueError unless `value` is an integer that is not negative."""
    if type(value) is not int or value < 0:
        raise ValueError(f"{name} is {value!r}; it must be a whole number of days, such as 3")


def due_datetime(name: str, due: Any, zone: tzinfo) -> datetime:
    """Convert a due date to a timezone-aware datetime.

    `zone` is used if `due` has no time zone. A date without a time means the end of that day.
    """
    if isinstance(due, date) and not isinstance(due, datetime):
        due = datetime.combine(due, time.max)
    if not isinstance(due, datetime):
        raise ValueError(f"{name} is {due!r}; write 2027-02-01T23:59:00, without quotes")
    return due if due.tzinfo else due.replace(tzinfo=zone)
