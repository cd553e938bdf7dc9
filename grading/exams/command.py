"""The ``exam`` command: validate its options, generate the questions, and write exams and answer keys."""

from __future__ import annotations

import argparse
import codecs
import re
import unicodedata
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from grading.classroom.settings import read_settings
from grading.content.course import all_labs
from grading.exams import folder as exam_folder
from grading.exams.paper import draw, duration_for, plan
from grading.exams.printing import pages
from grading.teaching.handout import selected_labs
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

DEFAULT_TITLE = "Distributed Systems Exam"
MAX_VERSIONS, MAX_MINUTES, MAX_TITLE_LENGTH, MAX_NAME_LENGTH = 26, 600, 120, 60
BLANK_BYTES = b" \t\r\n\0" + codecs.BOM_UTF8 + codecs.BOM_UTF16
"""Whitespace, NUL and byte order marks. A secret that consists only of these bytes counts as empty."""


def add_to(commands: Any) -> None:
    """Add ``exam`` to a parser's subcommands."""
    parser = commands.add_parser("exam", help="write printable exams and their answer keys")
    add = parser.add_argument
    add("--labs", nargs="+", required=True, metavar="LABS", help="the labs to examine, as in 01-07")
    add("--versions", type=int, default=1, metavar="N", help="the number of exam versions (default: 1)")
    add("--title", metavar="TEXT", help="the title on the first page")
    add("--minutes", "--duration", type=int, metavar="N", help="the duration; questions are chosen to fit it")
    add("--name", help="identifies the exam: another name gives other questions (default: from the title)")
    add("--out", type=Path, default=Path("exams"), metavar="DIR", help="write to DIR/NAME (default: exams)")
    add("--force", action="store_true", help="replace an exam that has the same name")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--seed-file", type=Path, metavar="F", help="a file with the secret from which seeds are derived")
    parser.set_defaults(run=_exam)


def _exam(given: argparse.Namespace) -> int:
    _require_range("--versions", given.versions, MAX_VERSIONS)
    _require_range("--minutes", given.minutes, MAX_MINUTES)
    labs = selected_labs(given.labs, all_labs(given.root))
    kinds = plan(labs, given.minutes)
    title = DEFAULT_TITLE if given.title is None else _title(given.title)
    name = _name(given.name, given.title, labs)
    settings = read_settings(given.root, given.seed_file, given.settings)
    if not settings.is_secret or not settings.secret.strip(BLANK_BYTES):
        raise CourseError(
            "An exam needs the course's secret, or students could generate the same questions. Run this "
            "command in the class folder, pass --seed-file, or create a secret with: labkit-grader init"
        )
    folder = given.out / name
    exam_folder.require_private(folder)
    seed = partial(settings.seed, "exam", name, ",".join(labs))
    avoided = exam_folder.to_avoid(folder)
    versions = draw(kinds, given.versions, seed, avoided)
    first = versions[0]
    duration = given.minutes or duration_for(first.minutes)
    fingerprints = [question.fingerprint for version in versions for question in version.questions]
    texts = pages(versions, title, duration)
    written = exam_folder.write(folder, texts, fingerprints, avoided, force=given.force)
    count = counted(len(versions), "version")
    print(f"Wrote {count} to {folder}" if written else f"{folder} already has this exam. Nothing changed.")
    print(f"The answer keys are in {folder / 'keys'}")
    print(
        f"Each version has {counted(len(kinds), 'question')} and {first.points} points, and takes an "
        f"estimated {first.minutes} of its {duration} minutes."
    )
    print(f'The name "{name}" determines the questions. For a resit or another exam, pass another --name.')
    return 0


def _require_range(option: str, value: int | None, maximum: int) -> None:
    if value is not None and not 1 <= value <= maximum:
        raise CourseError(f"{option} must be between 1 and {maximum}, but it is {value}.")


def _title(text: str) -> str:
    title = " ".join(text.split())
    if not 1 <= len(title) <= MAX_TITLE_LENGTH:
        raise CourseError(f"--title must have 1 to {MAX_TITLE_LENGTH} characters, but it has {len(title)}.")
    if any(unicodedata.category(character) in ("Cc", "Cs") for character in title):
        raise CourseError("--title contains a control character or is not valid UTF-8. Type it again.")
    return title


def _name(name: str | None, title: str | None, labs: Sequence[str]) -> str:
    """Return the exam's name, in lower case because some file systems ignore case.

    >>> _name("Resit", "Final", []), _name(None, "CS 425: Midterm 2", []), _name(None, None, ["01", "02"])
    ('resit', 'cs-425-midterm-2', 'labs-01-02')
    """
    if name is None:
        words = re.findall(r"\w+", unicodedata.normalize("NFC", title or "").lower())
        name = "-".join(words or ["labs", _ranges(labs)])
        if len(name) > MAX_NAME_LENGTH:
            raise CourseError("The title is too long to name the exam's folder. Add a short --name.")
        return name
    name = unicodedata.normalize("NFC", name).lower()
    if not re.fullmatch(r"\w[\w-]*", name) or len(name) > MAX_NAME_LENGTH:
        raise CourseError(
            f"--name must have 1 to {MAX_NAME_LENGTH} letters, digits, hyphens and underscores, as in "
            f"midterm-2, but it is {name!r}."
        )
    return name


def _ranges(labs: Sequence[str]) -> str:
    """Abbreviate consecutive lab numbers as ranges, for use in an exam name.

    >>> _ranges(["01", "02", "03", "05"])
    '01-03_05'
    """
    runs: list[list[str]] = []
    for lab in labs:
        if runs and int(runs[-1][-1]) + 1 == int(lab):
            runs[-1][1:] = [lab]
        else:
            runs.append([lab])
    return "_".join("-".join(run) for run in runs)
