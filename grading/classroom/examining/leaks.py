"""Keep reference solutions out of student feedback.

The process that runs student code also holds the compiled reference solutions of earlier exercises, though
not their source. Student code could inspect these solutions, or read them from disk if there is no sandbox,
and then quote them in an error message. A failure's details are therefore withheld if the submission uses
introspection, or if the details contain a line of a reference solution.
"""

import ast
import re
from collections.abc import Iterable, Iterator
from functools import cached_property

from grading.content.course import CourseLab
from labkit.loading.analysis.statements import parsed
from labkit.loading.bundle import Bundle
from labkit.loading.sections import REFERENCE, Section
from labkit.nodes.message import canonical
from labkit.testing.verdicts.check_types import Verdict

MODULES = frozenset({"ctypes", "dis", "gc", "inspect", "linecache", "marshal"})
ATTRIBUTES = frozenset({"__code__", "__globals__", "__closure__", "_getframe", "f_back", "tb_frame"})
"""Code that uses one of these attributes, or imports one of ``MODULES``, counts as using introspection."""
BY_NAME = r"(\w+\.)*(__import__|import_module|modules)\b"
"""Matches a dynamic import, such as ``__import__("gc")``.

A string counts as a module name only inside such an import. Elsewhere, "gc" could just be a timer's name.
"""
LINE_CHARS_MIN = 20
"""The minimum number of characters in a leaked line. Shorter lines, like ``return None``, are common."""
WITHHELD = "details withheld: "


class WithheldVerdict(Verdict):
    """A verdict whose details were replaced by a notice, because they might reveal a reference solution."""


class LeakFilter:
    """Withholds the details of one submission's failures if they might reveal a reference solution."""

    def __init__(self, lab: CourseLab, own: Iterable[Section]) -> None:
        """`own` is the student's code, which a failure may always quote."""
        self._lab = lab
        self._student_code = list(own)

    def filtered(self, verdict: Verdict, program: Bundle) -> Verdict:
        """Return the verdict, with its details replaced by a notice if they could leak a solution."""
        if verdict.passed:
            return verdict
        reason = self._reason(verdict, program)
        if not reason:
            return verdict
        return WithheldVerdict(verdict.check, verdict.status, WITHHELD + reason)

    def _reason(self, verdict: Verdict, program: Bundle) -> str:
        """Return why a failure's details must be withheld, or "" if they may be shown."""
        reachable_code = program.pruned().sections
        student_code = [section for section in reachable_code if not section.name.startswith(REFERENCE)]
        if used := sorted(set(_introspection([*student_code, *program.modules]))):
            return f"the submission inspects the running program ({', '.join(used)})"

        example = canonical(verdict.counterexample.encoded()) if verdict.counterexample else ""
        text = _without_formatting(verdict.what + example)
        if any(line in text for line in self._secret_lines):
            return "they contain a line of a reference solution"
        return ""

    @cached_property
    def _secret_lines(self) -> list[str]:
        """The reference solution lines that are absent from the handout, the checks and the submission."""
        solutions = [self._lab.solution(exercise) for exercise in self._lab.exercises]
        for _lab_id, earlier_program in self._lab.bases:  # the labs that this one builds on
            solutions += earlier_program.sections

        lines = {_without_formatting(line) for solution in solutions for line in solution.source.splitlines()}
        quotable = _without_formatting("\n".join(self._quotable_sources()))
        return [line for line in sorted(lines) if len(line) >= LINE_CHARS_MIN and line not in quotable]

    def _quotable_sources(self) -> Iterator[str]:
        """Yield the code that a failure may quote: the handout, the checks and the student's own."""
        lab = self._lab
        yield from lab.released.values()
        yield lab.lab.given_source
        for _lab_id, earlier_program in lab.bases:
            yield earlier_program.given
        for path in (*lab.lab.files("checks"), *lab.files("hidden")):
            yield path.read_text(encoding="utf-8")
        for section in self._student_code:
            yield section.source


def _introspection(sections: Iterable[Section]) -> Iterator[str]:
    """Yield the members of ``ATTRIBUTES`` and ``MODULES`` that the code uses."""
    for section in sections:
        for use in parsed(section.source).statements:
            for node in ast.walk(use.statement):
                if isinstance(node, ast.Attribute) and node.attr in ATTRIBUTES:
                    yield node.attr
                elif isinstance(node, ast.Constant) and node.value in ATTRIBUTES:  # as in a call of getattr
                    yield str(node.value)
                else:
                    yield from MODULES.intersection(_imported_modules(node))


def _imported_modules(node: ast.AST) -> list[str]:
    """Return the names of the modules that a statement or an expression may import."""
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    if isinstance(node, ast.ImportFrom):
        return [node.module or ""]
    if isinstance(node, ast.Call | ast.Subscript) and re.match(BY_NAME, ast.unparse(node)):
        constants = [child.value for child in ast.walk(node) if isinstance(child, ast.Constant)]
        return [value for value in constants if isinstance(value, str)]
    return []


def _without_formatting(text: str) -> str:
    """Remove whitespace, quotes and escapes, which ``repr`` and JSON encoding may change."""
    return re.sub(r"""\\+n|[\s"'\\]""", "", text)
