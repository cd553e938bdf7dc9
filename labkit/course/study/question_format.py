"""Data structures, file format and answer checking for practice and exam questions.

The grader's generators build each ``Question``, and ``practice()`` reads them from a lab's file.
``is_correct`` checks a typed answer:

>>> part = Part("Who can win?", "subset", answer=("S1", "S3"), explanation="", options=("S1", "S2", "S3"))
>>> is_correct(part, "s3 and s1"), is_correct(part, "none")
(True, False)

The parsers are lenient about case, spacing and brackets:

>>> parse_integers("<1, 0 and 2>")
(1, 0, 2)
>>> sorted(parse_options("s1 and S 3", ["S1", "S2", "S3"], allow_empty=False))
['S1', 'S3']
"""

import base64
import hashlib
import json
import re
import unicodedata
import zlib
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, field
from html import escape
from pathlib import Path
from typing import Any, Literal

PRACTICE_FILE = "practice.json"
FORMAT = 1
"""The version of the practice file's format."""
MAX_ANSWER_LENGTH = 500
Answer = str | int | tuple[str, ...] | tuple[int, ...]
"""A choice or a text, an integer, a subset of the options, or a vector."""
NEGATIVE_OPTIONS = frozenset({"nobody", "no anomaly", "none of these"})
"""Multiple-choice options for which the student may also type "none"."""


class UnreadableAnswer(ValueError):
    """Raised if a student's input cannot be parsed as the expected type of answer."""


@dataclass(frozen=True)
class Table:
    """A table of plain text."""

    header: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]

    def html(self) -> str:
        head = _row_html(self.header, "th")
        body = "".join(_row_html(row, "td") for row in self.rows)
        return f"<table><thead>{head}</thead><tbody>{body}</tbody></table>"


def _row_html(cells: Iterable[str], tag: str) -> str:
    content = "".join(f"<{tag}>{escape(cell)}</{tag}>" for cell in cells)
    return f"<tr>{content}</tr>"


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
        lines = []
        for number, line in enumerate(self.code.splitlines(), start=1):
            marker = ">" if number in self.marked else " "
            lines.append(f"{marker}{number:3}  {line}")
        return lines

    def html(self) -> str:
        lines = (f"<b>{escape(line)}</b>" if line[0] == ">" else escape(line) for line in self.lines())
        return "<pre>" + "\n".join(lines) + "</pre>"


Block = str | Table | Figure | Listing
"""A piece of a question's body. A string is a paragraph."""


def blocks_html(blocks: Iterable[Block]) -> str:
    """Render blocks as HTML, one after the other."""
    return "".join(f"<p>{escape(block)}</p>" if isinstance(block, str) else block.html() for block in blocks)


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
        if self.type == "vector":
            return f"({items})"
        return items or "none"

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
        shown = [_encode_body(self), [(part.prompt, part.options) for part in self.parts]]
        return self.instance or hashlib.sha256(json.dumps(shown).encode()).hexdigest()[:16]

    def body_html(self) -> str:
        return blocks_html(self.body)


# -- checking answers ----------------------------------------------------------------------------


def is_correct(part: Part, typed: str) -> bool:
    """Compare a typed answer with the right one, ignoring case, spacing and enclosing brackets.

    Raises `UnreadableAnswer` if the text cannot be parsed as the type of answer that the part asks for.
    """
    if len(typed) > MAX_ANSWER_LENGTH:
        raise UnreadableAnswer(f"An answer may have at most {MAX_ANSWER_LENGTH} characters.")
    text = unicodedata.normalize("NFKC", typed)
    text = text.replace("\N{MINUS SIGN}", "-").replace("\N{EN DASH}", "-").strip()

    if part.type in ("integer", "vector"):
        expected = part.answer if isinstance(part.answer, tuple) else (part.answer,)
        numbers = parse_integers(text)
        if numbers is None or len(numbers) != len(expected):
            raise UnreadableAnswer(f"Could not read {typed!r}. {part.instruction}")
        return numbers == expected

    chosen = parse_options(text, part.options, allow_empty=part.type == "subset")
    if part.type == "subset" and chosen is not None and isinstance(part.answer, tuple):
        return chosen == set(part.answer)
    if chosen is not None and len(chosen) == 1:
        return chosen == {part.answer}
    listed = ", ".join(part.options)
    raise UnreadableAnswer(f"Could not read {typed!r}. {part.instruction} The options are: {listed}.")


# -- the practice file ---------------------------------------------------------------------------


def pack_json(value: object) -> str:
    """Encode a value as compressed JSON, in Base64."""
    compressed = zlib.compress(json.dumps(value).encode(), zlib.Z_BEST_COMPRESSION)
    return base64.b64encode(compressed).decode()


def unpack_json(packed: str) -> Any:
    """Decode the output of ``pack_json``."""
    return json.loads(zlib.decompress(base64.b64decode(packed)))


def _encode_question(question: Question) -> dict[str, Any]:
    return {
        "kind": question.kind,
        "title": question.title,
        "minutes": question.minutes,
        "instance": question.instance,
        "body": _encode_body(question),
        "parts": [_encode_part(part) for part in question.parts],
    }


def _encode_body(question: Question) -> list[Any]:
    return [item if isinstance(item, str) else asdict(item) for item in question.body]


def _encode_part(part: Part) -> dict[str, Any]:
    """Omit empty criteria, so that a kit that does not know this field can still read the file."""
    stored = asdict(part)
    if not part.criteria:
        del stored["criteria"]
    return stored


def practice_text(lab: str, questions: Iterable[Question]) -> str:
    """Serialize questions for a practice file. Compression saves space and prevents accidental spoilers."""
    packed = pack_json([_encode_question(question) for question in questions])
    return json.dumps({"format": FORMAT, "lab": lab, "questions": packed}, indent=1) + "\n"


def read_practice(path: str | Path) -> list[Question]:
    """Read the questions in a practice file. Raise ValueError for a corrupt or unsupported file."""
    content = Path(path).read_bytes()
    try:
        stored = json.loads(content)
        if stored["format"] == FORMAT:
            questions = unpack_json(stored["questions"])
            if not questions:
                raise ValueError("no questions")
            return [_decode_question(stored["lab"], **question) for question in questions]
    except (ValueError, KeyError, TypeError, zlib.error) as error:
        raise ValueError(f"{path} is damaged. Replace it with a fresh copy from the course.") from error
    raise ValueError(f"{path} has format {stored['format']!r}, but labkit reads {FORMAT}. Upgrade labkit.")


def _decode_question(lab: str, body: list[Any], parts: list[dict[str, Any]], **fields: Any) -> Question:
    return Question(
        lab=lab, body=tuple(map(_decode_block, body)), parts=tuple(map(_decode_part, parts)), **fields
    )


def _decode_block(stored: Any) -> Block:
    if isinstance(stored, str):
        return stored
    if "svg" in stored:
        return Figure(**stored)
    if "code" in stored:
        return Listing(stored["code"], tuple(stored["marked"]))
    return Table(tuple(stored["header"]), tuple(map(tuple, stored["rows"])))


def _decode_part(stored: dict[str, Any]) -> Part:
    fields: dict[str, Any] = {
        name: tuple(value) if isinstance(value, list) else value for name, value in stored.items()
    }
    fields["criteria"] = tuple(map(tuple, stored.get("criteria", ())))
    return Part(**fields)


# -- parsing typed answers -------------------------------------------------------------------------


_EMPTY_SETS = ("{}", "[]", "()", "∅")
_TOKEN = re.compile(
    r"[^\W\d_]+"  # letters
    r"|\d+"  # digits
    r"|[^\s,;()\[\]{}'\"‘’“”]"  # any other character, except separators, brackets and quotes
)


def parse_integers(text: str) -> tuple[int, ...] | None:
    """Parse a list such as "(1, 2)", "<1 2>" or "1 and 2". Return None if an item is not an integer."""
    unbracketed = re.sub(r"^[<⟨〈{](.*)[>⟩〉}]$", r"\1", text.removesuffix("."))
    items = re.findall(r"[^\s,;()\[\]'\"]+", unbracketed.replace(" and ", " "))
    if not all(re.fullmatch(r"[+-]?\d+", item) for item in items):
        return None
    return tuple(map(int, items))


def _words(text: str) -> list[str]:
    """Tokenize an answer, so that "S1" and "s 1" give the same tokens, but "1 2" and "12" do not."""
    return _TOKEN.findall(text.casefold().removesuffix("."))


def parse_options(text: str, options: Sequence[str], *, allow_empty: bool) -> set[str] | None:
    """Return the options named in `text`, or None if `text` is not a list of options."""
    words = _words(re.sub("-+>|→", " to ", text))
    says_none = words == ["none"]
    if allow_empty and (says_none or text.replace(" ", "") in _EMPTY_SETS):
        return set()
    negative_options = NEGATIVE_OPTIONS.intersection(options)
    if says_none and negative_options:
        return set(negative_options)
    return _match_options(words, options)


def _match_options(words: list[str], options: Iterable[str]) -> set[str] | None:
    """Read `words` as one or more options, always taking the longest that fits. Return None on failure."""
    spellings = {option: _words(option) for option in options}
    chosen = set()
    while words:
        fitting = [option for option, spelling in spellings.items() if words[: len(spelling)] == spelling]
        if fitting:
            longest = max(fitting, key=lambda option: len(spellings[option]))
            chosen.add(longest)
            words = words[len(spellings[longest]) :]
        elif words[0] == "and":
            words = words[1:]
        else:
            return None
    return chosen or None
