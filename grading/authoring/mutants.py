"""Mutation testing of a lab's checks: make small changes to the reference solutions, and list survivors.

A mutant survives if no check rejects it. A survivor either reveals an untested requirement or is equivalent
to the solution. For example, a counter's initial value is irrelevant if the counter only has to increase. The
author must decide which case applies. See DeMillo, Lipton and Sayward, "Hints on Test Data Selection" (1978).

The ``oral`` command also uses ``mutants``, to make changes to a student's program.

Besides the classic changes, mutants imitate mistakes in persistence. A *save* is a call of ``storage.save``.
`savers` names the program's functions that only save, and `senders` names those that send a message.
"""

from __future__ import annotations

import ast
import copy
import math
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from enum import StrEnum, auto
from typing import NamedTuple

from grading.content.course import CourseLab
from grading.untrusted.judge import LabJudge, judging
from grading.untrusted.limits import Limits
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
    # All mutants share this judge. Past a total limit, the remaining ones would seem rejected.
    with judging(lab, host, Limits(submission_s=math.inf)) as judge:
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
    functions = dict(_functions(ast.parse(text).body))
    source = Source(text)
    savers = {function.name for function in functions if _only_saves(function)}
    senders = _senders(functions)

    for function, name in functions.items():
        for change in _function_changes(function, source, savers, senders):
            if change.kind not in kinds:
                continue
            before = source.at(change.span)
            after = _quoted_like(before, change.after)
            yield Mutant(
                text=source.replaced(change.span, after),
                line=change.span.line,
                before=before,
                after=after,
                kind=change.kind,
                function=name,
                span=change.span,
                trigger=change.trigger,
            )


def _quoted_like(before: str, after: str) -> str:
    """Restore the double quotes that ``ast.unparse`` replaced, so that a diff shows only the real change."""
    has_plain_strings = "'" not in before and "\\" not in before and '"' not in after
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


def _function_changes(
    function: ast.FunctionDef, source: Source, savers: Collection[str], senders: Collection[str]
) -> list[Change]:
    """Return every possible change of a function's body."""
    nodes = [node for statement in function.body for node in ast.walk(statement)]
    changes: list[Change] = []
    for node in nodes:
        changes += _expression_changes(node)
        changes += _branch_changes(node)
        changes += _statement_changes(node, savers)
    for node in (function, *nodes):
        for block in _blocks(node):
            changes += _late_saves(block, source, savers, senders)
    return changes


def _expression_changes(node: ast.AST) -> Iterator[Change]:
    match node:
        case ast.Compare(ops=[_]):
            yield from _comparisons(node)
        case ast.BoolOp():
            yield from _dropped_operands(node)
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            yield _change(node, ast.unparse(operand))
        case ast.Constant(value=bool(value)):
            yield _change(node, str(not value))
        case ast.Constant(value=int(value)):
            yield _change(node, str(value + 1))
            yield _change(node, f"({value - 1})")
        case ast.BinOp(left=left, right=right):
            yield _change(node, f"({ast.unparse(left)})")
            yield _change(node, f"({ast.unparse(right)})")
        case ast.Call(func=ast.Name(id="max" | "min" as name)):
            yield _change(node.func, "min" if name == "max" else "max")


def _dropped_operands(node: ast.BoolOp) -> Iterator[Change]:
    """Leave out each operand of an ``and`` or an ``or`` in turn."""
    when = When.FALSE if isinstance(node.op, ast.And) else When.TRUE
    for dropped in node.values:
        rest = [operand for operand in node.values if operand is not dropped]
        shortened = ast.BoolOp(node.op, rest) if len(rest) > 1 else rest[0]
        yield _change(node, ast.unparse(shortened), Kind.GUARD_DROPPED, when, watched=dropped)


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
            if len(call.keywords) > 1:
                for dropped in call.keywords:
                    rest = [keyword for keyword in call.keywords if keyword is not dropped]
                    partial_save = ast.Call(call.func, call.args, rest)
                    yield _change(node, ast.unparse(partial_save), Kind.SAVE_REMOVED)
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
    if is_text:
        return
    for weaker, when in ONE_SIDED.get(operator, {}).items():
        yield _change(node, using(weaker), Kind.COMPARISON_CHANGED, when)


def _blocks(node: ast.AST) -> Iterator[list[ast.stmt]]:
    """Yield the statements of the node's body and of its ``else``, if it has them."""
    for field in ("body", "orelse"):
        block = getattr(node, field, None)
        if isinstance(block, list):
            yield block


def _late_saves(
    block: list[ast.stmt], source: Source, savers: Collection[str], senders: Collection[str]
) -> Iterator[Change]:
    """Move each save in a block after the next statement of that block that sends."""
    for index, moved in enumerate(block):
        save = _save_in(moved, savers, senders)
        if save is None:
            continue
        overtaking = _through_first_send(block[index + 1 :], senders)
        if not overtaking or not _can_move_after(moved, overtaking):
            continue

        following = overtaking[0]
        send = overtaking[-1]
        indent = source.at(Span(moved.lineno, 0, moved.lineno, moved.col_offset))
        has_lines_to_itself = indent.isspace() and following.lineno > (moved.end_lineno or 0)
        if has_lines_to_itself:
            reordered = source.at(Span.of(following, send)) + "\n" + indent + source.at(Span.of(moved))
            trigger = Trigger(Span.of(save), is_statement=True, when=When.EXECUTED)
            yield Change(Span.of(moved, send), reordered, Kind.SAVE_DELAYED, trigger)


def _through_first_send(statements: list[ast.stmt], senders: Collection[str]) -> list[ast.stmt]:
    """Return the statements up to and including the first that sends, or [] if none does."""
    for index, statement in enumerate(statements):
        if _sends(statement, senders):
            return statements[: index + 1]
    return []


def _sends(statement: ast.stmt, senders: Collection[str]) -> bool:
    return any(name in senders for name in _called(statement))


def _can_move_after(moved: ast.stmt, statements: list[ast.stmt]) -> bool:
    """Whether `moved` would still run after the statements, and would delay no update that they read."""
    if isinstance(statements[-1], ast.Return):
        return False
    assigned = _names(moved, ast.Store)
    return not any(assigned & _names(statement, ast.Load) for statement in statements)


def _save_in(statement: ast.stmt, savers: Collection[str], senders: Collection[str]) -> ast.stmt | None:
    """Return the statement if it is a save, or the save in an ``if`` that can be moved as a whole."""
    if _is_save(statement, savers):
        return statement
    if not isinstance(statement, ast.If) or statement.orelse or _sends(statement, senders):
        return None
    if any(isinstance(part, ast.Return | ast.Continue | ast.Break) for part in ast.walk(statement)):
        return None
    return next((inner for inner in statement.body if _is_save(inner, savers)), None)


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
    calls = [(function.name, _called(function)) for function in functions]
    senders = set(SENDS)
    while True:
        callers = {name for name, callees in calls if callees & senders}
        if callers <= senders:
            return senders
        senders |= callers


def _called(node: ast.AST) -> set[str]:
    """Return the names of the functions and methods that the code calls."""
    names = set()
    for part in ast.walk(node):
        match part:
            case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name)):
                names.add(name)
    return names


class Source:
    """Source text that is addressed by ``Span``."""

    def __init__(self, text: str) -> None:
        self._bytes = text.encode()
        self._line_starts = [0]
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
