"""Keep reference solutions out of student feedback.

The process that runs student code also holds the compiled reference solutions of earlier exercises, though
not their source. Student code could inspect these solutions, or read them from disk if there is no sandbox,
and then quote them in an error message. A failure's details are therefore withheld if the submission uses
introspection, or if the details contain a line of a reference solution.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator
from functools import cached_property

from grading.content.course import CourseLab
from grading.untrusted.pruning import pruned
from labkit.judging.verdict import Verdict
from labkit.loading.bundle import REFERENCE, Bundle, Section
from labkit.loading.statements import parsed
from labkit.nodes.message import canonical

MODULES = frozenset({"ctypes", "dis", "gc", "inspect", "linecache", "marshal"})
ATTRIBUTES = frozenset({"__code__", "__globals__", "__closure__", "_getframe", "f_back", "tb_frame"})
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
        self._lab, self._own = lab, list(own)

    def filtered(self, verdict: Verdict, program: Bundle) -> Verdict:
        """Return the verdict, with its details replaced by a notice if they could leak a solution."""
        if verdict.passed or not (reason := self._reason(verdict, program)):
            return verdict
        return WithheldVerdict(verdict.check, verdict.status, WITHHELD + reason)

    def _reason(self, verdict: Verdict, program: Bundle) -> str:
        own = [one for one in pruned(program).sections if not one.name.startswith(REFERENCE)]
        if used := sorted(set(_introspection([*own, *program.modules]))):
            return f"the submission inspects the running program ({', '.join(used)})"
        example = canonical(verdict.counterexample.encoded()) if verdict.counterexample else ""
        text = _squeezed(verdict.what + example)
        if any(line in text for line in self._secret_lines):
            return "they contain a line of a reference solution"
        return ""

    @cached_property
    def _secret_lines(self) -> list[str]:
        """The reference solution lines that are absent from the handout, the checks and the submission."""
        lab = self._lab
        solutions = [*map(lab.solution, lab.exercises), *(s for _, base in lab.bases for s in base.sections)]
        shown = [*lab.released.values(), lab.lab.given_source, *(base.given for _, base in lab.bases)]
        shown += [
            path.read_text(encoding="utf-8") for path in (*lab.lab.files("checks"), *lab.files("hidden"))
        ]
        known = _squeezed("\n".join([*shown, *(one.source for one in self._own)]))
        lines = {_squeezed(line) for one in solutions for line in one.source.splitlines()}
        return [line for line in sorted(lines) if len(line) >= LINE_CHARS_MIN and line not in known]


def _introspection(sections: Iterable[Section]) -> Iterator[str]:
    statements = (use.statement for one in sections for use in parsed(one.source).every)
    for node in (node for statement in statements for node in ast.walk(statement)):
        if isinstance(node, ast.Attribute) and node.attr in ATTRIBUTES:
            yield node.attr
        elif isinstance(node, ast.Constant) and node.value in ATTRIBUTES:
            yield str(node.value)
        elif isinstance(node, ast.Call | ast.Subscript) and re.match(BY_NAME, ast.unparse(node)):
            yield from (
                str(n.value) for n in ast.walk(node) if isinstance(n, ast.Constant) and n.value in MODULES
            )
        elif isinstance(node, ast.ImportFrom) and node.module in MODULES:
            yield str(node.module)
        elif isinstance(node, ast.Import):
            yield from (one.name for one in node.names if one.name in MODULES)


def _squeezed(text: str) -> str:
    """Remove whitespace, quotes and escapes, which ``repr`` and JSON encoding may change."""
    return re.sub(r"""\\+n|[\s"'\\]""", "", text)
