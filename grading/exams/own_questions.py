"""Read the questions that an instructor has written in a TOML file. docs/exams.md describes the format."""

import re
import tomllib
from pathlib import Path
from typing import Any

from grading.questions.drafting import choice, subset
from labkit.course.study.question_format import Block, Listing, Part, Question
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import read_text

MAX_PARTS = 8
MAX_NUMBER = 600
DESCRIPTIONS = {
    str: "a string that is not empty",
    int: f"an integer from 1 to {MAX_NUMBER}",
    list: "a list that is not empty",
}


def read_questions(path: Path) -> list[Question]:
    """Return the questions in a file. Raise CourseError, naming the place, if anything in it is wrong."""
    try:
        content = tomllib.loads(read_text(path))
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise CourseError(f"{path} is not valid TOML: {error}") from None
    _check_table(content, str(path), required={"question": list}, optional={})
    return [_question(table, f"{path}, question {n}") for n, table in enumerate(content["question"], 1)]


def _check_table(table: Any, where: str, required: dict[str, type], optional: dict[str, type]) -> None:
    """Check a TOML table's keys and the types of their values. `where` names the table in errors."""
    types = required | optional
    if not isinstance(table, dict):
        raise CourseError(f"{where} must be a table with the keys {', '.join(types)}.")
    if unknown := [key for key in table if key not in types]:
        raise CourseError(f"{where} has the unknown key {unknown[0]!r}. The keys are {', '.join(types)}.")
    for key in {**required, **table}:
        if not _is_valid(table.get(key), types[key]):
            raise CourseError(f"{where} needs {key!r}, as {DESCRIPTIONS[types[key]]}.")


def _is_valid(value: object, expected: type) -> bool:
    """Whether a value meets the requirement that `DESCRIPTIONS` states for the expected type."""
    if type(value) is not expected:
        return False
    if isinstance(value, int):
        return 1 <= value <= MAX_NUMBER
    if isinstance(value, str):
        return bool(value.strip())
    return bool(value)


def _question(table: Any, where: str) -> Question:
    _check_table(
        table,
        where,
        required={"title": str, "minutes": int, "part": list},
        optional={"text": str, "code": str},
    )
    if len(table["part"]) > MAX_PARTS:
        raise CourseError(f"{where} has more than {MAX_PARTS} parts. Split it into two questions.")

    paragraphs = re.split(r"\n\s*\n", table.get("text", "").strip())
    body: list[Block] = [paragraph for paragraph in paragraphs if paragraph]
    if "code" in table:
        body.append(Listing(table["code"].strip("\n")))
    parts = tuple(_part(part, f"{where}, part {n}") for n, part in enumerate(table["part"], 1))
    return Question(
        kind="own", lab="", title=table["title"], minutes=table["minutes"], body=tuple(body), parts=parts
    )


def _part(table: Any, where: str) -> Part:
    """Read a subquestion: free text, a single choice, or a multiple selection (a subset of the options)."""
    is_subset = isinstance(table, dict) and "options" in table and isinstance(table.get("answer"), list)
    required = {"prompt": str, "points": int, "answer": list if is_subset else str}
    _check_table(table, where, required, optional={"options": list, "explanation": str})

    prompt = table["prompt"]
    answer = table["answer"]
    points = table["points"]
    explanation = table.get("explanation", "").strip()
    options = table.get("options", [])
    if not options:
        return Part(prompt, "text", answer.strip(), explanation, points=points)

    _check_options(options, where, is_subset=is_subset)
    selected = answer if is_subset else [answer]
    if any(option not in options for option in selected):
        raise CourseError(f"{where} has an answer that is not one of its options.")
    if is_subset:
        return subset(prompt, options, answer, [explanation], points)
    return choice(prompt, options, answer, [explanation], points)


def _check_options(options: list[Any], where: str, *, is_subset: bool) -> None:
    are_strings = all(isinstance(option, str) for option in options)
    if not are_strings or len(options) < 2 or len(set(options)) < len(options):
        raise CourseError(f"{where} needs 'options' as a list of at least two different strings.")

    normalized = [option.strip().lower() for option in options]
    if "" in normalized or (is_subset and "none" in normalized):
        raise CourseError(f'{where} has a blank option, or "none", which a multiple selection adds itself.')
