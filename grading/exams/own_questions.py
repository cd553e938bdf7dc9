"""Read the questions that an instructor has written in a TOML file. docs/exams.md describes the format."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path
from typing import Any

from grading.questions.drafting import choice, subset
from labkit.notebook.course.lab import CourseError
from labkit.notebook.study.question_format import Block, Listing, Part, Question

MAX_PARTS, MAX_NUMBER = 8, 600
DESCRIPTIONS = {
    str: "a string that is not empty",
    int: f"an integer from 1 to {MAX_NUMBER}",
    list: "a list that is not empty",
}


def read_questions(path: Path) -> list[Question]:
    """Return the questions in a file. Raise CourseError, naming the place, if anything in it is wrong."""
    try:
        content = tomllib.loads(path.read_text(encoding="utf-8-sig"))
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise CourseError(f"{path} is not valid TOML in UTF-8: {error}") from None
    _check(content, str(path), {"question": list}, {})
    return [_question(table, f"{path}, question {n}") for n, table in enumerate(content["question"], 1)]


def _check(table: Any, where: str, required: dict[str, type], optional: dict[str, type]) -> None:
    types = required | optional
    if not isinstance(table, dict):
        raise CourseError(f"{where} must be a table with the keys {', '.join(types)}.")
    if unknown := [key for key in table if key not in types]:
        raise CourseError(f"{where} has the unknown key {unknown[0]!r}. The keys are {', '.join(types)}.")
    for key in {**required, **table}:
        value = table.get(key)
        is_blank = not value or not str(value).strip()
        if type(value) is not types[key] or is_blank or (type(value) is int and not 1 <= value <= MAX_NUMBER):
            raise CourseError(f"{where} needs {key!r}, as {DESCRIPTIONS[types[key]]}.")


def _question(table: Any, where: str) -> Question:
    _check(table, where, {"title": str, "minutes": int, "part": list}, {"text": str, "code": str})
    if len(table["part"]) > MAX_PARTS:
        raise CourseError(f"{where} has more than {MAX_PARTS} parts. Split it into two questions.")
    body: list[Block] = [text for text in re.split(r"\n\s*\n", table.get("text", "").strip()) if text]
    if "code" in table:
        body.append(Listing(table["code"].strip("\n")))
    parts = tuple(_part(part, f"{where}, part {n}") for n, part in enumerate(table["part"], 1))
    return Question("own", "", table["title"], table["minutes"], tuple(body), parts)


def _part(table: Any, where: str) -> Part:
    is_subset = isinstance(table, dict) and "options" in table and isinstance(table.get("answer"), list)
    required = {"prompt": str, "points": int, "answer": list if is_subset else str}
    _check(table, where, required, {"options": list, "explanation": str})
    prompt, answer, points = table["prompt"], table["answer"], table["points"]
    explanation, options = table.get("explanation", "").strip(), table.get("options", [])
    if not options:
        return Part(prompt, "text", answer.strip(), explanation, points=points)
    if not all(isinstance(option, str) for option in options) or len(set(options)) < max(2, len(options)):
        raise CourseError(f"{where} needs 'options' as a list of at least two different strings.")
    if any(not option.strip() or (is_subset and option.strip().lower() == "none") for option in options):
        raise CourseError(f'{where} has a blank option, or "none", which a multiple selection adds itself.')
    if any(one not in options for one in (answer if is_subset else [answer])):
        raise CourseError(f"{where} has an answer that is not one of its options.")
    return (subset if is_subset else choice)(prompt, options, answer, [explanation], points)
