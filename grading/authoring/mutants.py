"""Mutation testing of a lab's checks: make small changes to the reference solutions, and list survivors.

A mutant survives if no check rejects it. A survivor either reveals an untested requirement or is equivalent
to the solution. For example, a counter's initial value is irrelevant if the counter only has to increase. The
author must decide which case applies. See DeMillo, Lipton and Sayward, "Hints on Test Data Selection" (1978).

The ``oral`` command also uses ``mutants``, to make changes to a student's program.
"""

from __future__ import annotations

import ast
import copy
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import StrEnum, auto
from typing import NamedTuple

from grading.content.course import CourseLab
from grading.untrusted.judge import LabJudge, judging
from labkit.judging.verdict import BUDGETS
from labkit.loading.bundle import Bundle, Section

CONFIRMATION_BUDGET = "small"
"""The smallest budget that a survivor must pass. With fewer runs, checks miss bugs that depend on timing."""

NEIGHBOURS: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt, ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq, ast.Is: ast.IsNot, ast.IsNot: ast.Is, ast.In: ast.NotIn, ast.NotIn: ast.In,
}  # fmt: skip
"""The operator that replaces each comparison operator in a mutant."""
SENDS = frozenset({"send", "broadcast"})


class Kind(StrEnum):
    """The mistake that a mutant imitates."""

    SAVE_REMOVED = auto()
    SAVE_DELAYED = auto()  # the save is moved after a send
    GUARD_DROPPED = auto()
    COMPARISON_CHANGED = auto()
    STATEMENT_REMOVED = auto()  # a call, or an update of an object's state
    OTHER = auto()


class When(StrEnum):
    """The condition on a syntax node under which a mutant can behave differently from the original."""

    EXECUTED = auto()
    TRUE = auto()
    FALSE = auto()
    # The following are about the two operands of a comparison.
    EQUAL = auto()
    LESS = auto()  # for integers only
    GREATER = auto()


ONE_SIDED: dict[type[ast.cmpop], dict[type[ast.cmpop], When]] = {
    ast.Eq: {ast.LtE: When.LESS, ast.GtE: When.GREATER},
    ast.NotEq: {ast.Lt: When.GREATER, ast.Gt: When.LESS},
}
"""The weaker operators that replace a test of equality, each with the difference that it overlooks."""


class Span(NamedTuple):
    """A range of source text. As in the ast module, columns count UTF-8 bytes."""

    line: int
    column: int
    end_line: int
    end_column: int

    @classmethod
    def of(cls, first: ast.expr | ast.stmt, last: ast.expr | ast.stmt | None = None) -> Span:
        """Return the range of one syntax node, or from `first` to `last`."""
        last = last or first
        return cls(first.lineno, first.col_offset, last.end_lineno or 0, last.end_col_offset or 0)


class Trigger(NamedTuple):
    """A run can reveal a mutant only if the original's expression or statement at `span` meets `when`."""

    span: Span
    is_statement: bool
    when: When


NOWHERE = Span(0, 0, 0, 0)
NEVER = Trigger(NOWHERE, is_statement=True, when=When.EXECUTED)
"""The defaults for a ``Mutant`` that is built from only its four released fields."""


class Change(NamedTuple):
    """A range of a solution, and the text that replaces it."""

    span: Span
    after: str
    kind: Kind
    trigger: Trigger


@dataclass(frozen=True, slots=True)
class Mutant:
    """A solution with one small change, which is in `function`, such as "Server.on_start"."""

    text: str
    line: int
    before: str
    after: str
    kind: Kind = Kind.OTHER
    function: str = ""
    span: Span = NOWHERE
    trigger: Trigger = NEVER


def survivors(lab: CourseLab, exercise: str, host: str, budget: str) -> Iterator[Mutant]:
    """Yield the solution's mutants that pass the exercise's checks and its notebook's integration checks.

    `budget` scales the number of runs per check. A mutant that passes is tested again with
    ``CONFIRMATION_BUDGET``, if that is larger.
    """
    budgets = [budget]
    if BUDGETS[budget] < BUDGETS[CONFIRMATION_BUDGET]:
        budgets.append(CONFIRMATION_BUDGET)

    names = {check.name for check in lab.checks if exercise in lab.exercises_of(check.exercise)}
    with judging(lab, host) as judge:
        for mutant in mutants(lab.exercises[exercise].solved):
            answer = Section(f"exercise {exercise}", mutant.text)
            program = lab.program([*lab.submitted(), answer], [exercise])
            if all(_survives(judge, program, names, budget_name) for budget_name in budgets):
                yield mutant


def _survives(judge: LabJudge, program: Bundle, check_names: Collection[str], budget: str) -> bool:
    verdicts = judge.verdicts(program, check_names, lambda _: "mutants", budget)
    return all(verdict.status in ("passed", "not exercised") for verdict in verdicts)


def mutants(text: str, kinds: Collection[Kind] = tuple(Kind)) -> Iterator[Mutant]:
    """Yield every mutant of these `kinds` that differs from `text` by one change inside a function."""
    functions, source = dict(_functions(ast.parse(text).body)), Source(text)
    savers = {function.name for function in functions if _only_saves(function)}
    senders = _senders(functions)
    for function, name in functions.items():
        nodes = [node for part in function.body for node in ast.walk(part)]
        changes = [change for node in nodes for change in _changes(node, savers)]
        changes += (one for node in (function, *nodes) for one in _late_saves(node, source, savers, senders))
        for span, after, kind, trigger in changes:
            if kind in kinds:
                before = source.at(span)
                after = _quoted_like(before, after)
                yield Mutant(
                    source.replaced(span, after), span.line, before, after, kind, name, span, trigger
                )


def _quoted_like(before: str, after: str) -> str:
    """Restore the double quotes that ``ast.unparse`` replaced, so that a diff shows only the real change."""
    has_plain_strings = not {"'", "\\"} & set(before) and '"' not in after
    return after.replace("'", '"') if has_plain_strings else after


def _functions(body: list[ast.stmt], prefix: str = "") -> Iterator[tuple[ast.FunctionDef, str]]:
    """Yield each function and method with its qualified name."""
    yield from ((node, prefix + node.name) for node in body if isinstance(node, ast.FunctionDef))
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from _functions(node.body, f"{prefix}{node.name}.")


def _change(
    node: ast.expr | ast.stmt,
    after: str,
    kind: Kind = Kind.OTHER,
    when: When = When.EXECUTED,
    watched: ast.expr | None = None,
) -> Change:
    """Replace `node`. The condition `when` is about the part `watched`, by default about the whole node."""
    part = watched or node
    return Change(Span.of(node), after, kind, Trigger(Span.of(part), isinstance(part, ast.stmt), when))


def _changes(node: ast.AST, savers: Collection[str]) -> Iterator[Change]:
    yield from _expression_changes(node)
    yield from _branch_changes(node)
    yield from _statement_changes(node, savers)


def _expression_changes(node: ast.AST) -> Iterator[Change]:
    match node:
        case ast.Compare(ops=[_]):
            yield from _comparisons(node)
        case ast.BoolOp(op=operator, values=values):
            when = When.FALSE if isinstance(operator, ast.And) else When.TRUE
            for value in values:
                rest = [other for other in values if other is not value]
                after = ast.unparse(ast.BoolOp(operator, rest) if len(rest) > 1 else rest[0])
                yield _change(node, after, Kind.GUARD_DROPPED, when, value)
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            yield _change(node, ast.unparse(operand))
        case ast.Constant(value=bool(value)):
            yield _change(node, str(not value))
        case ast.Constant(value=int(value)):
            yield from (_change(node, str(value + 1)), _change(node, f"({value - 1})"))
        case ast.BinOp(left=left, right=right):
            yield from (_change(node, f"({ast.unparse(side)})") for side in (left, right))
        case ast.Call(func=ast.Name(id="max" | "min" as name)):
            yield _change(node.func, "min" if name == "max" else "max")


def _branch_changes(node: ast.AST) -> Iterator[Change]:
    match node:
        case ast.If(test=test, body=body, orelse=orelse):
            # A guard either skips what follows it, or protects its own body.
            skips = isinstance(body[-1], ast.Return | ast.Continue | ast.Pass)
            protects = not (skips or orelse)
            yield _change(test, "True", Kind.GUARD_DROPPED if protects else Kind.OTHER, When.FALSE)
            yield _change(test, "False", Kind.GUARD_DROPPED if skips else Kind.OTHER, When.TRUE)
        case ast.IfExp(test=test):
            yield from (_change(test, "True"), _change(test, "False"))
        case ast.match_case(guard=ast.expr() as guard, body=body):
            if isinstance(body[0], ast.Pass | ast.Return):
                yield _change(guard, "False", Kind.GUARD_DROPPED, When.TRUE)
            else:
                yield _change(guard, "True", Kind.GUARD_DROPPED, When.FALSE)
        case ast.comprehension(ifs=tests):
            yield from (_change(test, "True", Kind.GUARD_DROPPED, When.FALSE) for test in tests)


def _statement_changes(node: ast.AST, savers: Collection[str]) -> Iterator[Change]:
    match node:
        case ast.Expr(value=ast.Call() as call) if _is_save(node, savers):
            yield _change(node, "pass", Kind.SAVE_REMOVED)
            for keyword in call.keywords if len(call.keywords) > 1 else ():
                rest_of_call = ast.Call(call.func, call.args, [k for k in call.keywords if k is not keyword])
                yield _change(node, ast.unparse(rest_of_call), Kind.SAVE_REMOVED)
        case ast.Assign() | ast.AugAssign() | ast.Expr(value=ast.Call()):
            is_local = not isinstance(node, ast.Expr) and not _updates_state(node)
            yield _change(node, "pass", Kind.OTHER if is_local else Kind.STATEMENT_REMOVED)


def _comparisons(node: ast.Compare) -> Iterator[Change]:
    def using(operator: type[ast.cmpop]) -> str:
        changed = copy.copy(node)
        changed.ops = [operator()]
        return ast.unparse(changed)

    operator = type(node.ops[0])
    if operator in (ast.Lt, ast.LtE, ast.Gt, ast.GtE):
        yield _change(node, using(NEIGHBOURS[operator]), Kind.COMPARISON_CHANGED, When.EQUAL)
    else:
        yield _change(node, using(NEIGHBOURS[operator]))
    is_text = any(isinstance(getattr(side, "value", 0), str) for side in (node.left, *node.comparators))
    for weaker, when in () if is_text else ONE_SIDED.get(operator, {}).items():
        yield _change(node, using(weaker), Kind.COMPARISON_CHANGED, when)


def _late_saves(
    node: ast.AST, source: Source, savers: Collection[str], senders: Collection[str]
) -> Iterator[Change]:
    """Move each save in one of the node's blocks after the next statement of that block that sends."""
    for block in (getattr(node, name, None) for name in ("body", "orelse")):
        statements = block if isinstance(block, list) else []
        for place, moved in enumerate(statements):
            if (save := _save_in(moved, savers, senders)) is None:
                continue
            later = statements[place + 1 :]
            send = next((one for one in later if not _called(one).isdisjoint(senders)), None)
            if send is None or isinstance(send, ast.Return):
                continue
            passed = later[: later.index(send) + 1]
            if any(_names(moved, ast.Store) & _names(one, ast.Load) for one in passed):
                continue  # this would delay an update as well as the save
            indent = source.at(Span(moved.lineno, 0, moved.lineno, moved.col_offset))
            if indent.isspace() and later[0].lineno > (moved.end_lineno or 0):  # it has its lines to itself
                after = f"{source.at(Span.of(later[0], send))}\n{indent}{source.at(Span.of(moved))}"
                trigger = Trigger(Span.of(save), True, When.EXECUTED)
                yield Change(Span.of(moved, send), after, Kind.SAVE_DELAYED, trigger)


def _save_in(statement: ast.stmt, savers: Collection[str], senders: Collection[str]) -> ast.stmt | None:
    """Return the statement if it is a save, or the save in an ``if`` that can be moved as a whole."""
    if isinstance(statement, ast.If) and not statement.orelse and _called(statement).isdisjoint(senders):
        leaves = any(isinstance(part, ast.Return | ast.Continue | ast.Break) for part in ast.walk(statement))
        return next((one for one in statement.body if _is_save(one, savers) and not leaves), None)
    return statement if _is_save(statement, savers) else None


def _is_save(node: ast.AST, savers: Collection[str] = ()) -> bool:
    """Whether this statement calls ``storage.save``, or one of the functions in `savers`."""
    match node:
        case ast.Expr(ast.Call(ast.Attribute(ast.Attribute(attr="storage") | ast.Name("storage"), "save"))):
            return True
        case ast.Expr(ast.Call(ast.Attribute(attr=name) | ast.Name(name))):
            return name in savers
    return False


def _only_saves(function: ast.FunctionDef) -> bool:
    """Whether a function is a helper such as ``persist``, which saves and has no other effect."""
    nodes = list(ast.walk(function))
    calls = [node for node in nodes if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)]
    return bool(calls) and all(map(_is_save, calls)) and not _updates_state(function)


def _updates_state(node: ast.AST) -> bool:
    """Whether the code assigns to an attribute or an item."""
    parts = (part for part in ast.walk(node) if isinstance(part, ast.Attribute | ast.Subscript))
    return any(isinstance(part.ctx, ast.Store) for part in parts)


def _names(node: ast.AST, context: type[ast.expr_context]) -> set[str]:
    """Return the variables and attributes that the code reads (``ast.Load``) or assigns (``ast.Store``)."""
    parts = (part for part in ast.walk(node) if isinstance(part, ast.Name | ast.Attribute))
    return {ast.unparse(part) for part in parts if isinstance(part.ctx, context)}


def _senders(functions: Collection[ast.FunctionDef]) -> set[str]:
    """Return the names of the functions that send a message, directly or through other functions."""
    calls, names = [(function.name, _called(function)) for function in functions], set(SENDS)
    while more := {name for name, called in calls if called & names} - names:
        names |= more
    return names


def _called(node: ast.AST) -> set[str]:
    """Return the names of the functions and methods that the code calls."""
    called = (part.func for part in ast.walk(node) if isinstance(part, ast.Call))
    return {one.attr if isinstance(one, ast.Attribute) else getattr(one, "id", "") for one in called}


class Source:
    """Source text that is addressed by ``Span``."""

    def __init__(self, text: str) -> None:
        self._bytes, self._line_starts = text.encode(), [0]
        for line in self._bytes.splitlines(keepends=True):
            self._line_starts.append(self._line_starts[-1] + len(line))

    def at(self, span: Span) -> str:
        """Return the text in a range."""
        start, end = self._offsets(span)
        return self._bytes[start:end].decode()

    def replaced(self, span: Span, new: str) -> str:
        """Return the whole text, with a range replaced."""
        start, end = self._offsets(span)
        return (self._bytes[:start] + new.encode() + self._bytes[end:]).decode()

    def _offsets(self, span: Span) -> tuple[int, int]:
        starts = self._line_starts
        return starts[span.line - 1] + span.column, starts[span.end_line - 1] + span.end_column
