"""Data structures, file format and answer checking for practice and exam questions.

The question generators are part of the grader. Students receive only precomputed questions.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
import unicodedata
import zlib
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field
from html import escape
from pathlib import Path
from typing import Any, Literal

PRACTICE_FILE = "practice.json"
FORMAT = 1
MAX_ANSWER_LENGTH = 500
NEGATIVE_OPTIONS = frozenset({"nobody", "no anomaly", "none of these"})
"""Multiple-choice options for which the student may also type "none"."""

Answer = str | int | tuple[str, ...] | tuple[int, ...]


class UnreadableAnswer(ValueError):
    """Raised if a student's input cannot be parsed as the expected type of answer."""


@dataclass(frozen=True)
class Table:
    """A table of plain text."""

    header: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]

    def html(self) -> str:
        head = "".join(f"<th>{escape(cell)}</th>" for cell in self.header)
        rows = ("".join(f"<td>{escape(cell)}</td>" for cell in row) for row in self.rows)
        body = "".join(f"<tr>{row}</tr>" for row in rows)
        return f"<table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"


@dataclass(frozen=True)
class Figure:
    """A standalone SVG image, black on white, with its alternative text."""

    svg: str
    description: str

    def html(self) -> str:
        source = "data:image/svg+xml;base64," + base64.b64encode(self.svg.encode()).decode()
        return f'<p><img src="{source}" alt="{escape(self.description)}" style="max-width:100%"></p>'


@dataclass(frozen=True)
class Listing:
    """Source code with line numbers. The lines in `marked`, counted from 1, are highlighted."""

    code: str
    marked: tuple[int, ...] = ()

    def lines(self) -> list[str]:
        """Return the numbered lines as plain text, with ">" in front of each marked line."""
        numbered = enumerate(self.code.splitlines(), 1)
        return [f"{'>' if number in self.marked else ' '}{number:3}  {line}" for number, line in numbered]

    def html(self) -> str:
        lines = (f"<b>{escape(line)}</b>" if line[0] == ">" else escape(line) for line in self.lines())
        return "<pre>" + "\n".join(lines) + "</pre>"


Block = str | Table | Figure | Listing


@dataclass(frozen=True)
class Part:
    """One part of a question. Newlines separate the steps of its explanation.

    A part of type "text" is marked by a person. Its `answer` is a model answer, and each of its `criteria`
    is a pair: a number of points, and what an answer needs to earn them.
    """

    prompt: str
    type: Literal["choice", "subset", "integer", "vector", "text"]
    answer: Answer
    explanation: str
    options: tuple[str, ...] = ()
    points: int = 1
    criteria: tuple[tuple[float, str], ...] = ()

    @property
    def answer_text(self) -> str:
        """The correct answer, formatted for display."""
        if not isinstance(self.answer, tuple):
            return str(self.answer)
        items = ", ".join(map(str, self.answer))
        return f"({items})" if self.type == "vector" else items or "none"

    @property
    def instruction(self) -> str:
        """A sentence that tells the student which answer format is expected."""
        if self.type == "vector" and isinstance(self.answer, tuple):
            return f"Give {len(self.answer)} whole numbers, in order."
        if self.type == "text":
            return ""
        if self.type == "integer":
            return "Give an integer."
        return "Choose one." if self.type == "choice" else "Choose all that apply, or none."


@dataclass(frozen=True)
class Question:
    """A generated practice or exam question. `kind` identifies its generator.

    `data` is the scenario's raw data, which practice files omit. `instance` is a hash of the scenario: two
    questions have the same hash if they differ only in names, or in what they ask about the scenario.
    """

    kind: str
    lab: str
    title: str
    minutes: int
    body: tuple[Block, ...]
    parts: tuple[Part, ...]
    data: dict[str, Any] = field(default_factory=dict, compare=False)
    instance: str = ""

    @property
    def points(self) -> int:
        return sum(part.points for part in self.parts)

    @property
    def fingerprint(self) -> str:
        """A key for detecting duplicate questions: `instance`, or else a hash of the displayed content."""
        shown = [_stored_body(self), [(part.prompt, part.options) for part in self.parts]]
        return self.instance or hashlib.sha256(json.dumps(shown).encode()).hexdigest()[:16]

    def body_html(self) -> str:
        return "".join(
            f"<p>{escape(item)}</p>" if isinstance(item, str) else item.html() for item in self.body
        )


def is_correct(part: Part, typed: str) -> bool:
    """Compare a typed answer with the right one, ignoring case, spacing and enclosing brackets.

    Raises `UnreadableAnswer` if the text cannot be parsed as the type of answer that the part asks for.
    """
    if len(typed) > MAX_ANSWER_LENGTH:
        raise UnreadableAnswer(f"An answer may have at most {MAX_ANSWER_LENGTH} characters.")
    text = unicodedata.normalize("NFKC", typed).replace("−", "-").replace("–", "-").strip()
    if part.type in ("integer", "vector"):
        expected = part.answer if isinstance(part.answer, tuple) else (part.answer,)
        listed = re.sub(r"^[<⟨〈{](.*)[>⟩〉}]$", r"\1", text.removesuffix(".")).replace(" and ", " ")
        items = re.findall(r"[^\s,;()\[\]'\"]+", listed)
        if len(items) != len(expected) or not all(re.fullmatch(r"[+-]?\d+", item) for item in items):
            raise UnreadableAnswer(f"Could not read {typed!r}. {part.instruction}")
        return tuple(map(int, items)) == expected
    chosen = _named_options(part, text)
    if part.type == "subset" and chosen is not None and isinstance(part.answer, tuple):
        return chosen == set(part.answer)
    if chosen is not None and len(chosen) == 1:
        return chosen == {part.answer}
    listed = ", ".join(part.options)
    raise UnreadableAnswer(f"Could not read {typed!r}. {part.instruction} The options are: {listed}.")


def _words(text: str) -> list[str]:
    """Tokenize an answer, so that "S1" and "s 1" give the same tokens, but "1 2" and "12" do not."""
    return re.findall(r"[^\W\d_]+|\d+|[^\s,;()\[\]{}'\"‘’“”]", text.casefold().removesuffix("."))


def _named_options(part: Part, text: str) -> set[str] | None:
    """Return the options named in `text`, or None if `text` is not a list of options."""
    words = _words(re.sub("-+>|→", " to ", text))
    if part.type == "subset" and (words == ["none"] or text.replace(" ", "") in ("{}", "[]", "()", "∅")):
        return set()
    if words == ["none"] and (negative := NEGATIVE_OPTIONS.intersection(part.options)):
        return set(negative)
    longest_first = sorted(((_words(name), name) for name in part.options), key=lambda pair: -len(pair[0]))
    chosen = set()
    while words:
        for spelling, name in longest_first:
            if words[: len(spelling)] == spelling:
                chosen.add(name)
                del words[: len(spelling)]
                break
        else:
            if words.pop(0) != "and":
                return None
    return chosen or None


def _stored_body(question: Question) -> list[Any]:
    return [item if isinstance(item, str) else asdict(item) for item in question.body]


def _stored_part(part: Part) -> dict[str, Any]:
    """Omit empty criteria, so that a kit that does not know this field can still read the file."""
    return {name: value for name, value in asdict(part).items() if name != "criteria" or value}


def practice_text(lab: str, questions: Iterable[Question]) -> str:
    """Serialize questions for a practice file. Compression saves space and prevents accidental spoilers."""
    stored = [
        {"kind": question.kind, "title": question.title, "minutes": question.minutes}
        | {"instance": question.instance}
        | {"body": _stored_body(question), "parts": list(map(_stored_part, question.parts))}
        for question in questions
    ]
    packed = base64.b64encode(zlib.compress(json.dumps(stored).encode(), 9)).decode()
    return json.dumps({"format": FORMAT, "lab": lab, "questions": packed}, indent=1) + "\n"


def read_practice(path: str | Path) -> list[Question]:
    """Read the questions in a practice file. Raise ValueError for a corrupt or unsupported file."""
    content = Path(path).read_bytes()
    try:
        stored = json.loads(content)
        if stored["format"] == FORMAT:
            questions = json.loads(zlib.decompress(base64.b64decode(stored["questions"])))
            if not questions:
                raise ValueError("no questions")
            return [_question(stored["lab"], **question) for question in questions]
    except (ValueError, KeyError, TypeError, zlib.error) as error:
        raise ValueError(f"{path} is damaged. Replace it with a fresh copy from the course.") from error
    raise ValueError(f"{path} has format {stored['format']!r}, but labkit reads {FORMAT}. Upgrade labkit.")


def _question(lab: str, body: list[Any], parts: list[dict[str, Any]], **fields: Any) -> Question:
    return Question(lab=lab, body=tuple(map(_block, body)), parts=tuple(map(_part, parts)), **fields)


def _block(stored: Any) -> Block:
    if isinstance(stored, str):
        return stored
    if "svg" in stored:
        return Figure(**stored)
    if "code" in stored:
        return Listing(stored["code"], tuple(stored["marked"]))
    return Table(tuple(stored["header"]), tuple(map(tuple, stored["rows"])))


def _part(stored: dict[str, Any]) -> Part:
    fields: dict[str, Any] = {
        name: tuple(value) if isinstance(value, list) else value for name, value in stored.items()
    }
    fields["criteria"] = tuple(map(tuple, stored.get("criteria", ())))
    return Part(**fields)
