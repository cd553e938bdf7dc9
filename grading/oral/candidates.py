"""The small changes to a student's program that could become questions in an oral check.

A program is a ``Bundle`` of source texts, with a ``Section`` for each cell or file. A ``Mutant`` is a change
to one text, such as a dropped condition. A *probe* is a print that is added to the unchanged program, and
that reports when a run reaches a point at which the change would matter.
"""

from __future__ import annotations

import difflib
import io
import tokenize
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from grading.authoring.mutants import Mutant, MutationKind, mutants
from grading.oral.probes import instrumented
from grading.oral.switch import SwitchOff, announcing, switched
from labkit.loading.bundle import Bundle, Section

KINDS = tuple(kind for kind in MutationKind if kind != MutationKind.OTHER)
SAVES = (MutationKind.SAVE_REMOVED, MutationKind.SAVE_DELAYED)
CONSTRUCTORS = ("__init__", "__post_init__", "on_start")
"""Removing a statement from these functions nearly always leaves an attribute undefined."""
CHANGED_LINES_MAX = 8
CONTEXT_LINES = 4
"""The number of unchanged lines on each side of a diff."""
CANDIDATES_MAX = 3_000
"""The limit for one program. Each candidate holds a copy of its file; the reference solutions have 300."""

DiffLine = tuple[str, int | None, str]
"""A sign ("-", "+" or " "), the line's number in the original unless it is added, and its text.

It is not a named record, because it comes back from JSON as a list.
"""
FunctionLine = tuple[str, str]
"""A function's name, and a stripped line of its code. Unlike a line number, this survives edits elsewhere."""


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
        """Return the program with this change, instrumented to report when the change takes effect.

        With `compares`, a changed condition is evaluated in both versions, which repeats its side effects.
        """
        source = announcing(self.section.source, self.mutant, compares=compares)
        return _with_source(program, self.section, source)

    def switched_in(self, program: Bundle, switch_offs: Mapping[str, SwitchOff]) -> Bundle:
        """Return the program with this change, which each node drops at its point in `switch_offs`."""
        return _with_source(program, self.section, switched(self.section.source, self.mutant, switch_offs))

    def touches(self, lines: Collection[FunctionLine]) -> bool:
        """Whether this changes one of `lines`."""
        if not any(function == self.mutant.function for function, _ in lines):
            return False
        source_lines = _lines_without_comments(self.section.source)
        changed_lines = source_lines[self._indexes.start : self._indexes.stop]
        return any((self.mutant.function, text.strip()) in lines for text in changed_lines)

    def overlaps(self, other: Candidate) -> bool:
        """Whether both change the same line."""
        return self.section is other.section and not set(self._indexes).isdisjoint(other._indexes)

    @property
    def _indexes(self) -> range:
        """The indexes of the changed lines in the original, counted from 0."""
        first = self.mutant.line - 1
        line_count = self.mutant.before.count("\n") + 1
        return range(first, first + line_count)

    def diff(self) -> list[DiffLine]:
        """Return the changed lines with some context. Omit comments, which could give the answer away."""
        old = _lines_without_comments(self.section.source)
        new = _lines_without_comments(self.mutant.text)
        start = max(0, self._indexes.start - CONTEXT_LINES)
        old_end = min(len(old), self._indexes.stop + CONTEXT_LINES)
        new_end = old_end + len(new) - len(old)
        return _diff(old[start:old_end], new[start:new_end], first_number=start + 1)


def candidates_in(program: Bundle) -> list[Candidate]:
    """Return the small changes to the program's cells and files. This parses the code, but never runs it."""
    candidates: list[Candidate] = []
    for section in (*program.sections, *program.modules):
        probes: dict[object, str] = {}
        for mutant in _mutants_of(section):
            if len(candidates) == CANDIDATES_MAX:
                return candidates
            # A trigger is the condition under which a mutant matters, such as "these operands are equal".
            # Mutants with the same trigger share a probe, which is named for the index of the first one.
            probe = probes.setdefault(mutant.trigger, str(len(candidates)))
            candidates.append(Candidate(section, mutant, probe))
    return candidates


def with_probes(program: Bundle, candidates: Sequence[Candidate]) -> Bundle:
    """Return the program, instrumented with the candidates' probes."""
    for section in (*program.sections, *program.modules):
        in_section = (candidate for candidate in candidates if candidate.section is section)
        if probes := {candidate.mutant.trigger: candidate.probe for candidate in in_section}:
            program = _with_source(program, section, instrumented(section.source, probes))
    return program


def _mutants_of(section: Section) -> Iterator[Mutant]:
    try:
        for mutant in mutants(section.source, KINDS):
            is_in_constructor = mutant.function.split(".")[-1] in CONSTRUCTORS
            removes_setup = is_in_constructor and mutant.kind == MutationKind.STATEMENT_REMOVED
            if not removes_setup and mutant.before.count("\n") < CHANGED_LINES_MAX:
                yield mutant
    except (SyntaxError, ValueError, RecursionError):  # a scratch cell need not be valid Python
        return


def _diff(old: Sequence[str], new: Sequence[str], first_number: int) -> list[DiffLine]:
    lines: list[DiffLine] = []
    for tag, old_start, old_end, new_start, new_end in difflib.SequenceMatcher(a=old, b=new).get_opcodes():
        sign = " " if tag == "equal" else "-"
        lines += [(sign, first_number + index, old[index]) for index in range(old_start, old_end)]
        if tag != "equal":
            lines += [("+", None, text) for text in new[new_start:new_end]]
    return lines


def _lines_without_comments(source: str) -> list[str]:
    lines = source.split("\n")
    with suppress(tokenize.TokenError, SyntaxError):
        for token in tokenize.generate_tokens(io.StringIO(source).readline):
            if token.type == tokenize.COMMENT:
                number, column = token.start
                lines[number - 1] = lines[number - 1][:column].rstrip()
    return lines


def _with_source(program: Bundle, section: Section, source: str) -> Bundle:
    """Return the program with a new `source` for one of its sections."""

    def changed(sections: Sequence[Section]) -> tuple[Section, ...]:
        return tuple(replace(other, source=source) if other is section else other for other in sections)

    return replace(program, sections=changed(program.sections), modules=changed(program.modules))
