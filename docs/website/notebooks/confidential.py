"""Collect the texts and names that must not be published, as *needles* to search for.

A needle is a sequence of words. Case, punctuation and white space are ignored, so a needle is still found
after its text has been wrapped, quoted or highlighted. Text that is also in a student's own files is public,
unless it is only in the notes, which are published and must be searched themselves.
"""

import ast
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path

from grading.content.course import ROOT, CourseLab, all_labs, open_lab
from grading.content.solution_stubs import BEGIN, END

Needle = tuple[str, ...]

WINDOW = 10
"""Every run of this many words is a needle."""
LINE_MIN = 5
"""A shorter line is a needle too if it has this many words, because a traceback quotes single lines."""
SOLUTION = re.compile(f"{BEGIN}(.*?){END}", re.DOTALL)
COMPOUND = re.compile(r"[a-z]{2}_[a-z]{2}|[a-z]{2}[A-Z][a-z]")
"""Matches a name of several words, which is unlikely to appear by chance."""
ESCAPE = re.compile(r"\\+(?:u([0-9a-fA-F]{4})|[nrt])")
BOILERPLATE = re.compile(r'\A""".*"""$|^from \S+ import (?:\([^)]*\)|.*)', re.MULTILINE)
"""A file's one-line title and its imports."""
PUBLIC_FILES = (
    "labs/**/*",
    "labkit/**/*",
    "datasets/**/README.md",
    "grading/skeleton/**/*",
    "grading/authoring/bugs.py",
)
"""The files that a student gets; and a new lab's template and the format of bugs, which the manual quotes."""
REAL_BUGS_PAGE, REAL_BUGS_FILES = "docs/real_bugs.md", "*real_bugs.py"
"""This page lists the descriptions of the bugs in these files. It is not exempt from any other needle."""
PUBLIC_SUFFIXES = (".py", ".md", ".json", ".toml", ".txt", ".js", ".css")
NOT_PUBLIC = ("hints.json", "answers.json")


class Needles:
    """A set of needles, each with a description of its origin."""

    def __init__(self) -> None:
        self.names: dict[str, str] = {}
        self._public_words: set[str] = set()
        self._phrases: dict[Needle, dict[Needle, str]] = {}  # indexed by their first LINE_MIN words

    def add_text(self, text: str, origin: str) -> None:
        """Add the runs of words and the lines of `text`, except those that are mostly numbers or letters."""
        found = words(text)
        lines = (line for line in map(words, text.splitlines()) if LINE_MIN <= len(line) < WINDOW)
        for phrase in (*_runs(found, WINDOW), *lines):
            if len({word for word in phrase if word[0].isalpha() and len(word) > 2}) >= LINE_MIN - 1:
                self.add_phrase(phrase, origin)

    def add_phrase(self, phrase: Needle, origin: str) -> None:
        """Add one needle, unless it has fewer than LINE_MIN words."""
        if len(phrase) >= LINE_MIN:
            self._phrases.setdefault(phrase[:LINE_MIN], {}).setdefault(phrase, origin)

    def add_names(self, code: str, origin: str) -> None:
        """Add the names that `code` defines. A search index has these, but no sequences of words."""
        for name in filter(COMPOUND.search, _defined_names(code)):
            self.names.setdefault(name.lower(), origin)

    def discard_all_in(self, text: str) -> None:
        """Remove the needles that `text` contains."""
        self._public_words.update(words(text))
        for needle in self.found_in(text):
            self.discard(needle)

    def discard(self, needle: Needle) -> None:
        """Remove one needle."""
        if len(needle) == 1:
            del self.names[needle[0]]
        else:
            del self._phrases[needle[:LINE_MIN]][needle]

    def found_in(self, text: str) -> dict[Needle, str]:
        """Return the needles that `text` contains, with their origins."""
        all_words = words(text)
        found: dict[Needle, str] = {(name,): self.names[name] for name in self.names.keys() & all_words}
        for index, start in enumerate(_runs(all_words, LINE_MIN)):
            for phrase, origin in self._phrases[start].items() if start in self._phrases else ():
                if all_words[index : index + len(phrase)] == phrase:
                    found[phrase] = origin
        return found

    def found_in_index(self, text: str) -> dict[Needle, str]:
        """Like ``found_in``, for Sphinx's search index, which has only the stem of each name."""
        from sphinx.search.en import SearchEnglish  # installed only for building the website

        stem = SearchEnglish({}).stem
        terms = set(words(text)) - set(map(stem, self._public_words))
        phrases = {needle: origin for needle, origin in self.found_in(text).items() if len(needle) > 1}
        return phrases | {(stem(name),): origin for name, origin in self.names.items() if stem(name) in terms}


def words(text: str) -> Needle:
    r"""Split a text into lower-case words, after decoding the escapes of JSON and Python strings.

    >>> words(r'"self.next_index[peer] = 1\\n\u0041nd"')
    ('self', 'next_index', 'peer', '1', 'and')
    """
    text = ESCAPE.sub(lambda escape: chr(int(escape[1], 16)) if escape[1] else " ", text)
    return tuple(re.findall(r"[a-z0-9_]+", text.lower()))


@cache
def course_needles(root: Path = ROOT) -> Needles:
    """Return the needles from all labs' solutions, stored answers, hidden checks and hints."""
    needles, labs = Needles(), [open_lab(id, root) for id in all_labs(root)]
    for lab in labs:
        _add_lab(needles, lab)
    for text in _public_texts(root, labs):
        needles.discard_all_in(text)
    for needle, origin in needles.found_in((root / REAL_BUGS_PAGE).read_text(encoding="utf-8")).items():
        if fnmatchcase(origin, REAL_BUGS_FILES):
            needles.discard(needle)
    return needles


def _add_lab(needles: Needles, lab: CourseLab) -> None:
    for id, cell in lab.exercises.items():
        origin = f"the solution of {id}"
        needles.add_text(cell.solved, origin)
        needles.add_names(cell.solved, origin)
        for block in SOLUTION.findall(cell.text):  # some are too short for add_text
            needles.add_phrase(words(block), origin)
    for part in lab.parts:
        for id, cell in part.of_kind("hints").items():
            needles.add_text("\n".join(cell.hints), f"the hints for {id}")
    for pattern in ("programs/*.py", "right*.py", "hidden*.py", "wrong*.py"):
        for path in sorted(lab.own.rglob(pattern)):
            code, origin = path.read_text(encoding="utf-8"), path.relative_to(lab.own.parents[2]).as_posix()
            needles.add_text(BOILERPLATE.sub("", code), origin)
            needles.add_names(code, origin)


def _public_texts(root: Path, labs: list[CourseLab]) -> Iterator[str]:
    """Yield the texts that are no secret. Answers that someone has written in ``labs/`` are left out."""
    excluded = {*NOT_PUBLIC, *(lab.project.file for lab in labs if lab.project)}
    for path in (path for pattern in PUBLIC_FILES for path in root.glob(pattern)):
        is_hidden = any(part.startswith(".") for part in path.relative_to(root).parts)
        if is_hidden or path.is_relative_to(root / "labs" / "notes"):
            continue
        if path.suffix in PUBLIC_SUFFIXES and path.name not in excluded:
            yield path.read_text(encoding="utf-8")
    for lab in labs:  # the notebooks, as they are handed out
        yield "\n".join(lab.released.values())


def _defined_names(code: str) -> Iterator[str]:
    for node in ast.walk(ast.parse(code)):
        match node:
            case ast.FunctionDef(name=name) | ast.ClassDef(name=name):
                yield name
            case ast.Attribute(attr=name, ctx=ast.Store()) | ast.Name(id=name, ctx=ast.Store()):
                yield name
            case ast.keyword(arg=str(name)):  # such as a key in storage.save(key=...)
                yield name


def _runs(found: Needle, length: int) -> Iterator[Needle]:
    return zip(*(found[start:] for start in range(length)), strict=False)
