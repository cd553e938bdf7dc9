"""Mutation testing of a lab's checks: make small changes to the reference solutions, and list survivors.

A mutant survives if no check rejects it. A survivor either reveals an untested requirement or is equivalent
to the solution. For example, a counter's initial value is irrelevant if the counter only has to increase. The
author must decide which case applies. See DeMillo, Lipton and Sayward, "Hints on Test Data Selection" (1978).
"""

from __future__ import annotations

import ast
import copy
from collections.abc import Iterator
from dataclasses import dataclass

from grading.content.course import CourseLab
from grading.untrusted.judge import judging
from labkit.loading.bundle import Section

NEIGHBOURS: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt, ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq, ast.Is: ast.IsNot, ast.IsNot: ast.Is, ast.In: ast.NotIn, ast.NotIn: ast.In,
}  # fmt: skip
"""The operator that replaces each comparison operator in a mutant."""

Change = tuple[ast.expr | ast.stmt, str]
"""A syntax node of a solution, and the text that replaces it."""


@dataclass(frozen=True, slots=True)
class Mutant:
    """A solution with one small change."""

    text: str
    line: int
    before: str
    after: str


def survivors(lab: CourseLab, exercise: str, host: str, budget: str) -> Iterator[Mutant]:
    """Yield the solution's mutants that pass the exercise's checks and its notebook's integration checks."""
    names = {check.name for check in lab.checks if exercise in lab.exercises_of(check.exercise)}
    with judging(lab, host) as judge:
        for mutant in mutants(lab.exercises[exercise].solved):
            answer = Section(f"exercise {exercise}", mutant.text)
            program = lab.program([*lab.submitted(), answer], [exercise])
            verdicts = judge.verdicts(program, names, lambda _: "mutants", budget)
            if all(verdict.status in ("passed", "not exercised") for verdict in verdicts):
                yield mutant


def mutants(text: str) -> Iterator[Mutant]:
    """Yield every mutant that differs from `text` by one change inside a function or method."""
    body = ast.parse(text).body
    body += [member for node in body if isinstance(node, ast.ClassDef) for member in node.body]
    functions = [node for node in body if isinstance(node, ast.FunctionDef)]
    for node in (node for function in functions for part in function.body for node in ast.walk(part)):
        for place, after in _changes(node):
            before = ast.get_source_segment(text, place) or ""
            yield Mutant(_replaced(text, place, after), place.lineno, before, after)


def _changes(node: ast.AST) -> Iterator[Change]:
    match node:
        case ast.Compare(ops=[operator]):
            changed = copy.copy(node)
            changed.ops = [NEIGHBOURS[type(operator)]()]
            yield node, ast.unparse(changed)
        case ast.BoolOp(values=values):
            yield from ((value, str(isinstance(node.op, ast.And))) for value in values)  # drops one operand
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            yield node, ast.unparse(operand)
        case ast.Constant(value=bool(value)):
            yield node, str(not value)
        case ast.Constant(value=int(value)):
            yield from ((node, str(value + 1)), (node, f"({value - 1})"))
        case ast.BinOp(left=left, right=right):
            yield from ((node, f"({ast.unparse(side)})") for side in (left, right))
        case ast.Call(func=ast.Name(id="max" | "min" as name)):
            yield node.func, "min" if name == "max" else "max"
        case ast.If(test=test) | ast.IfExp(test=test):
            yield from ((test, "True"), (test, "False"))
        case ast.comprehension(ifs=tests):
            yield from ((test, "True") for test in tests)
        case ast.Assign() | ast.AugAssign() | ast.Expr(value=ast.Call()):
            yield node, "pass"


def _replaced(text: str, part: ast.expr | ast.stmt, new: str) -> str:
    """Return `text` with `part` replaced by `new`. The ast module's column offsets count UTF-8 bytes."""
    lines = text.encode().splitlines(keepends=True)
    start = sum(map(len, lines[: part.lineno - 1])) + part.col_offset
    end = sum(map(len, lines[: (part.end_lineno or 0) - 1])) + (part.end_col_offset or 0)
    whole = b"".join(lines)
    return (whole[:start] + new.encode() + whole[end:]).decode()
