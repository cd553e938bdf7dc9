"""The changes to a student's program that could become questions."""

from __future__ import annotations

import difflib
import io
import tokenize
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from grading.authoring.mutants import Kind, Mutant, mutants
from grading.oral.probes import instrumented
from grading.oral.switch import Limits, announcing, switched
from labkit.loading.bundle import Bundle, Section

KINDS = tuple(kind for kind in Kind if kind != Kind.OTHER)
SAVES = (Kind.SAVE_REMOVED, Kind.SAVE_DELAYED)
CONSTRUCTORS = ("__init__", "__post_init__", "on_start")
"""Removing a statement from these functions nearly always leaves an attribute undefined."""
CHANGED_LINES_MAX, CONTEXT_LINES = 8, 4
CANDIDATES_MAX = 3_000
"""The limit for one program. Each candidate holds a copy of its file; the reference solutions have 300."""

DiffLine = tuple[str, int | None, str]
"""A sign ("-", "+" or " "), the line's number in the original unless it is added, and its text."""


@dataclass(frozen=True, slots=True)
class Candidate:
    """A mutant of one cell or file. `probe` names the probe that reports when the change could matter."""

    section: Section
    mutant: Mutant
    probe: str

    def applied_to(self, program: Bundle) -> Bundle:
        """Return the program with this change."""
        return _with_source(program, self.section, self.mutant.text)

    def announced_in(self, program: Bundle, *, compares: bool = True) -> Bundle:
        """Return the program with this change, instrumented to report when the change takes effect."""
        source = announcing(self.section.source, self.mutant, compares=compares)
        return _with_source(program, self.section, source)

    def switched_in(self, program: Bundle, limits: Limits) -> Bundle:
        """Return the program with this change, which is switched off beyond `limits`."""
        return _with_source(program, self.section, switched(self.section.source, self.mutant, limits))

    def touches(self, lines: Collection[tuple[str, str]]) -> bool:
        """Whether this changes one of `lines`, each a function's name and a stripped line of its code."""
        if not any(function == self.mutant.function for function, _ in lines):
            return False
        own = _lines_without_comments(self.section.source)[self._lines.start - 1 : self._lines.stop - 1]
        return any((self.mutant.function, text.strip()) in lines for text in own)

    def overlaps(self, other: Candidate) -> bool:
        """Whether both change the same line."""
        return self.section is other.section and not set(self._lines).isdisjoint(other._lines)

    @property
    def _lines(self) -> range:
        return range(self.mutant.line, self.mutant.line + self.mutant.before.count("\n") + 1)

    def diff(self) -> list[DiffLine]:
        """Return the changed lines with a few lines of context. Comments could give the answer away."""
        old, new = _lines_without_comments(self.section.source), _lines_without_comments(self.mutant.text)
        start = max(0, self._lines.start - 1 - CONTEXT_LINES)
        end = min(len(old), self._lines.stop - 1 + CONTEXT_LINES)
        old, new = old[start:end], new[start : end + len(new) - len(old)]
        lines: list[DiffLine] = []
        for tag, first, last, new_first, new_last in difflib.SequenceMatcher(None, old, new).get_opcodes():
            lines += [(" " if tag == "equal" else "-", start + n + 1, old[n]) for n in range(first, last)]
            lines += [("+", None, text) for text in new[new_first:new_last] if tag != "equal"]
        return lines


def candidates_in(program: Bundle) -> list[Candidate]:
    """Return the small changes to the program's cells and files. This parses the code, but never runs it."""
    found: list[Candidate] = []
    for section in (*program.sections, *program.modules):
        probes: dict[object, str] = {}
        for mutant in _mutants_of(section):
            if len(found) == CANDIDATES_MAX:
                return found
            found.append(Candidate(section, mutant, probes.setdefault(mutant.trigger, str(len(found)))))
    return found


def with_probes(program: Bundle, candidates: Sequence[Candidate]) -> Bundle:
    """Return the program, instrumented with the candidates' probes."""
    for section in (*program.sections, *program.modules):
        own = (one for one in candidates if one.section is section)
        if probes := {one.mutant.trigger: one.probe for one in own}:
            program = _with_source(program, section, instrumented(section.source, probes))
    return program


def _mutants_of(section: Section) -> Iterator[Mutant]:
    try:
        for mutant in mutants(section.source, KINDS):
            is_setup = (
                mutant.kind == Kind.STATEMENT_REMOVED and mutant.function.split(".")[-1] in CONSTRUCTORS
            )
            if not is_setup and mutant.before.count("\n") < CHANGED_LINES_MAX:
                yield mutant
    except (SyntaxError, ValueError, RecursionError):  # a scratch cell need not be valid Python
        return


def _lines_without_comments(source: str) -> list[str]:
    lines = source.split("\n")
    with suppress(tokenize.TokenError, SyntaxError):
        for token in tokenize.generate_tokens(io.StringIO(source).readline):
            if token.type == tokenize.COMMENT:
                number, column = token.start
                lines[number - 1] = lines[number - 1][:column].rstrip()
    return lines


def _with_source(program: Bundle, section: Section, source: str) -> Bundle:
    def changed(sections: Sequence[Section]) -> tuple[Section, ...]:
        return tuple(replace(one, source=source) if one is section else one for one in sections)

    return replace(program, sections=changed(program.sections), modules=changed(program.modules))
