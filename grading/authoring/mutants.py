"""Mutation testing of a lab's checks: make small changes to the reference solutions, and list survivors.

A *mutant* is a program with one such change:

>>> [(mutant.before, mutant.after) for mutant in mutants("def is_newer(a, b): return a > b")]
[('a > b', 'a >= b')]

``python -m grading mutants`` lists the ``survivors``, which no check rejects. A survivor either reveals an
untested requirement or is equivalent to the solution, and the author must decide which. See DeMillo, Lipton
and Sayward, "Hints on Test Data Selection" (1978).

``grading.oral`` also calls ``mutants``, to find changes of a student's program to ask about in an oral exam.
Only it uses a mutant's ``MutationKind`` and ``Trigger``.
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
"""The methods with which a node sends a message."""


class MutationKind(StrEnum):
    """The mistake that a mutant imitates."""

    SAVE_REMOVED = auto()  # a save is a write to stable storage: a call of `storage.save`
    SAVE_DELAYED = auto()  # the save is moved after a send
    GUARD_DROPPED = auto()  # a condition is no longer tested
    COMPARISON_CHANGED = auto()
    STATEMENT_REMOVED = auto()  # a call, or an update of an object's state
    OTHER = auto()


class When(StrEnum):
    """What must happen to a statement or expression in order to meet a ``Trigger``."""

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
"""Further replacements for ``==`` and ``!=``, each with the case in which it gives a different result.

For example, ``a <= b`` differs from ``a == b`` only if `a` is LESS than `b`.
"""


class SourceSpan(NamedTuple):
    """A range of source text. As in the ast module, columns count UTF-8 bytes."""

    line: int
    column: int
    end_line: int
    end_column: int

    @classmethod
    def of(cls, first: ast.expr | ast.stmt, last: ast.expr | ast.stmt | None = None) -> SourceSpan:
        """Return the range of one syntax node, or from `first` to `last`."""
        last = last or first
        return cls(first.lineno, first.col_offset, last.end_lineno or 0, last.end_col_offset or 0)


class Trigger(NamedTuple):
    """What must happen in a run of the original program for a mutant to behave differently.

    For the mutant that turns ``a > b`` into ``a >= b``, `span` covers ``a > b`` and `when` is EQUAL. A run in
    which the operands are never equal cannot reveal that mutant, so it need not be tried.
    """

    span: SourceSpan
    is_statement: bool
    when: When


NOWHERE = SourceSpan(0, 0, 0, 0)
NEVER = Trigger(NOWHERE, is_statement=True, when=When.EXECUTED)
"""Placeholders for callers that create a ``Mutant`` without a span or a trigger."""


class Change(NamedTuple):
    """A range of a solution, and the text that replaces it. Applying a change produces a ``Mutant``."""

    span: SourceSpan
    after: str
    kind: MutationKind
    trigger: Trigger


@dataclass(frozen=True, slots=True)
class Mutant:
    """A program in which the code `before`, at `span`, was replaced by `after`.

    `text` is the whole changed program. `function` names the changed function, such as "Server.on_start".
    """

    text: str
    line: int
    before: str
    after: str
    kind: MutationKind = MutationKind.OTHER
    function: str = ""
    span: SourceSpan = NOWHERE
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
    # The judge runs the checks. It counts all mutants as one submission, so lift its time limit for that.
    # Otherwise, the later mutants would time out and seem rejected.
    with judging(lab, host, Limits(submission_s=math.inf)) as judge:
        for mutant in mutants(lab.exercises[exercise].solved):
            answer = Section(f"exercise {exercise}", mutant.text)
            setup_cells = lab.submitted()
            program = lab.program([*setup_cells, answer], [exercise])
            if all(_survives(judge, program, names, budget_name) for budget_name in budgets):
                yield mutant


def _survives(judge: LabJudge, program: Bundle, check_names: Collection[str], budget: str) -> bool:
    verdicts = judge.verdicts(program, check_names, seed=lambda _: "mutants", budget=budget)
    return all(verdict.status in ("passed", "not exercised") for verdict in verdicts)


def mutants(text: str, kinds: Collection[MutationKind] = tuple(MutationKind)) -> Iterator[Mutant]:
    """Yield every mutant of these `kinds` that differs from `text` by one change inside a function."""
    functions = dict(_functions_with_names(ast.parse(text).body))
    source = SourceText(text)
    # A call of one of the program's own helpers can be a save or a send too.
    savers = {function.name for function in functions if _only_saves(function)}
    senders = _sender_names(functions)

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


def _functions_with_names(body: list[ast.stmt], prefix: str = "") -> Iterator[tuple[ast.FunctionDef, str]]:
    """Yield each function and method with its qualified name."""
    yield from ((node, prefix + node.name) for node in body if isinstance(node, ast.FunctionDef))
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from _functions_with_names(node.body, f"{prefix}{node.name}.")


# -- changes of one expression or statement ---------------------------------------------------


def _replacement(
    node: ast.expr | ast.stmt,
    after: str,
    kind: MutationKind = MutationKind.OTHER,
    when: When = When.EXECUTED,
    trigger_node: ast.expr | None = None,
) -> Change:
    """Return the change that replaces `node` with the code `after`.

    The change has an effect only if `trigger_node`, by default `node` itself, meets the condition `when`.
    """
    watched = trigger_node or node
    trigger = Trigger(SourceSpan.of(watched), is_statement=isinstance(watched, ast.stmt), when=when)
    return Change(SourceSpan.of(node), after, kind, trigger)


def _function_changes(
    function: ast.FunctionDef, source: SourceText, savers: Collection[str], senders: Collection[str]
) -> list[Change]:
    """Return every possible change of a function's body.

    `savers` names the program's functions that only save, and `senders` names those that send a message.
    """
    nodes = [node for statement in function.body for node in ast.walk(statement)]
    changes: list[Change] = []
    for node in nodes:
        changes += _expression_changes(node)
        changes += _branch_changes(node)
        changes += _statement_changes(node, savers)
    for node in (function, *nodes):
        for block in _blocks(node):
            changes += _delayed_saves(block, source, savers, senders)
    return changes


def _expression_changes(node: ast.AST) -> Iterator[Change]:
    """Yield the classic mutations, such as ``not x`` to ``x``, ``3`` to ``4``, and ``a + b`` to ``a``."""
    match node:
        case ast.Compare(ops=[_]):
            yield from _comparison_changes(node)
        case ast.BoolOp():
            yield from _dropped_operands(node)
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            yield _replacement(node, _operand_text(operand))
        case ast.Constant(value=bool(value)):
            yield _replacement(node, str(not value))
        case ast.Constant(value=int(value)):
            yield _replacement(node, str(value + 1))
            yield _replacement(node, f"({value - 1})")
        case ast.BinOp(left=left, right=right):
            yield _replacement(node, f"({ast.unparse(left)})")
            yield _replacement(node, f"({ast.unparse(right)})")
        case ast.Call(func=ast.Name(id="max" | "min" as name)):
            yield _replacement(node.func, "min" if name == "max" else "max")


def _operand_text(operand: ast.expr) -> str:
    """Return the source of an operand, in parentheses if a surrounding ``and`` would split it."""
    match operand:
        case ast.BoolOp(op=ast.Or()) | ast.IfExp():
            return f"({ast.unparse(operand)})"
    return ast.unparse(operand)


def _dropped_operands(node: ast.BoolOp) -> Iterator[Change]:
    """Leave out each operand in turn. ``a and b`` becomes ``b``, which matters only if `a` is false."""
    when = When.FALSE if isinstance(node.op, ast.And) else When.TRUE
    for dropped in node.values:
        rest = [operand for operand in node.values if operand is not dropped]
        shortened = ast.BoolOp(node.op, rest) if len(rest) > 1 else rest[0]
        yield _replacement(
            node, ast.unparse(shortened), MutationKind.GUARD_DROPPED, when, trigger_node=dropped
        )


def _branch_changes(node: ast.AST) -> Iterator[Change]:
    """Replace a condition with a constant. "True" matters only if the condition is false, and vice versa."""
    match node:
        case ast.If(test=test, body=body, orelse=orelse):
            # "False" drops the guard in `if is_stale: return`. "True" drops it in `if is_valid: apply()`.
            exits_early = isinstance(body[-1], ast.Return | ast.Continue | ast.Pass)
            guards_body = not exits_early and not orelse
            yield _replacement(
                test, "True", MutationKind.GUARD_DROPPED if guards_body else MutationKind.OTHER, When.FALSE
            )
            yield _replacement(
                test, "False", MutationKind.GUARD_DROPPED if exits_early else MutationKind.OTHER, When.TRUE
            )
        case ast.IfExp(test=test):
            yield from (_replacement(test, "True"), _replacement(test, "False"))
        case ast.match_case(guard=ast.expr() as guard, body=body):
            exits_early = isinstance(body[0], ast.Pass | ast.Return)
            if exits_early:
                yield _replacement(guard, "False", MutationKind.GUARD_DROPPED, When.TRUE)
            else:
                yield _replacement(guard, "True", MutationKind.GUARD_DROPPED, When.FALSE)
        case ast.comprehension(ifs=tests):
            yield from (_replacement(test, "True", MutationKind.GUARD_DROPPED, When.FALSE) for test in tests)


def _statement_changes(node: ast.AST, savers: Collection[str]) -> Iterator[Change]:
    """Remove a call or an assignment. For ``storage.save(a=1, b=2)``, also leave out each field in turn."""
    match node:
        case ast.Expr(value=ast.Call() as call) if _is_save(node, savers):
            yield _replacement(node, "pass", MutationKind.SAVE_REMOVED)
            if len(call.keywords) > 1:
                for dropped in call.keywords:
                    rest = [keyword for keyword in call.keywords if keyword is not dropped]
                    partial_save = ast.Call(call.func, call.args, rest)
                    yield _replacement(node, ast.unparse(partial_save), MutationKind.SAVE_REMOVED)
        case ast.Assign() | ast.AugAssign() | ast.Expr(value=ast.Call()):
            is_local = not isinstance(node, ast.Expr) and not _updates_state(node)
            yield _replacement(
                node, "pass", MutationKind.OTHER if is_local else MutationKind.STATEMENT_REMOVED
            )


def _comparison_changes(node: ast.Compare) -> Iterator[Change]:
    """Replace the operator of a comparison: ``<`` with ``<=``, or ``==`` with ``!=``, ``<=`` and ``>=``."""

    def with_operator(operator: type[ast.cmpop]) -> str:
        changed = copy.copy(node)
        changed.ops = [operator()]
        return ast.unparse(changed)

    operator = type(node.ops[0])
    if operator in (ast.Lt, ast.LtE, ast.Gt, ast.GtE):
        yield _replacement(
            node, with_operator(NEIGHBOURS[operator]), MutationKind.COMPARISON_CHANGED, When.EQUAL
        )
    else:
        yield _replacement(node, with_operator(NEIGHBOURS[operator]))
    has_string_operand = any(
        isinstance(side, ast.Constant) and isinstance(side.value, str)
        for side in (node.left, *node.comparators)
    )
    if has_string_operand:
        return
    for one_sided, when in ONE_SIDED.get(operator, {}).items():
        yield _replacement(node, with_operator(one_sided), MutationKind.COMPARISON_CHANGED, when)


# -- saves that are delayed until after a send ------------------------------------------------


def _blocks(node: ast.AST) -> Iterator[list[ast.stmt]]:
    """Yield the statements of the node's body and of its ``else``, if it has them."""
    for field in ("body", "orelse"):
        block = getattr(node, field, None)
        if isinstance(block, list):
            yield block


def _delayed_saves(
    block: list[ast.stmt], source: SourceText, savers: Collection[str], senders: Collection[str]
) -> Iterator[Change]:
    """Move each save in a block after the next statement of that block that sends.

    The lines ``save(vote); log(); send(reply)`` become ``log(); send(reply); save(vote)``. A crash after the
    send then loses a vote that the reply has promised.
    """
    for index, moved in enumerate(block):
        save = _movable_save(moved, savers, senders)
        if save is None:
            continue
        through_send = _through_first_send(block[index + 1 :], senders)
        if not through_send or not _can_move_after(moved, through_send):
            continue

        following = through_send[0]
        send = through_send[-1]
        indent = source.at(
            SourceSpan(line=moved.lineno, column=0, end_line=moved.lineno, end_column=moved.col_offset)
        )
        has_lines_to_itself = indent.isspace() and following.lineno > (moved.end_lineno or 0)
        if has_lines_to_itself:
            reordered = (
                source.at(SourceSpan.of(following, send)) + "\n" + indent + source.at(SourceSpan.of(moved))
            )
            trigger = Trigger(SourceSpan.of(save), is_statement=True, when=When.EXECUTED)
            yield Change(SourceSpan.of(moved, send), reordered, MutationKind.SAVE_DELAYED, trigger)


def _through_first_send(statements: list[ast.stmt], senders: Collection[str]) -> list[ast.stmt]:
    """Return the statements up to and including the first that sends, or [] if none does."""
    for index, statement in enumerate(statements):
        if _sends(statement, senders):
            return statements[: index + 1]
    return []


def _sends(statement: ast.stmt, senders: Collection[str]) -> bool:
    return any(name in senders for name in _called_names(statement))


def _can_move_after(moved: ast.stmt, statements: list[ast.stmt]) -> bool:
    """Whether `moved` would still run after the statements, and would delay no update that they read."""
    if isinstance(statements[-1], ast.Return):
        return False
    assigned = _accessed_names(moved, ast.Store)
    return not any(assigned & _accessed_names(statement, ast.Load) for statement in statements)


def _movable_save(statement: ast.stmt, savers: Collection[str], senders: Collection[str]) -> ast.stmt | None:
    """Return the statement if it is a save, or the save in an ``if`` that can be moved as a whole."""
    if _is_save(statement, savers):
        return statement
    if not isinstance(statement, ast.If) or statement.orelse or _sends(statement, senders):
        return None
    if any(isinstance(part, ast.Return | ast.Continue | ast.Break) for part in ast.walk(statement)):
        return None
    return next((inner for inner in statement.body if _is_save(inner, savers)), None)


# -- questions about code ---------------------------------------------------------------------


def _is_save(node: ast.AST, savers: Collection[str] = ()) -> bool:
    """Whether this statement calls ``storage.save``, or one of the functions in `savers`."""
    if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)):
        return False
    match node.value.func:
        case ast.Attribute(value=ast.Attribute(attr="storage") | ast.Name(id="storage"), attr="save"):
            return True
        case ast.Attribute(attr=name) | ast.Name(id=name):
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


def _accessed_names(node: ast.AST, context: type[ast.expr_context]) -> set[str]:
    """Return the variables and attributes that the code reads (``ast.Load``) or assigns (``ast.Store``)."""
    parts = (part for part in ast.walk(node) if isinstance(part, ast.Name | ast.Attribute))
    return {ast.unparse(part) for part in parts if isinstance(part.ctx, context)}


def _sender_names(functions: Collection[ast.FunctionDef]) -> set[str]:
    """Return the names of the functions that send a message, directly or through other functions."""
    calls = [(function.name, _called_names(function)) for function in functions]
    senders = set(SENDS)
    while True:
        callers = {name for name, callees in calls if callees & senders}
        if callers <= senders:
            return senders
        senders |= callers


def _called_names(node: ast.AST) -> set[str]:
    """Return the names of the functions and methods that the code calls."""
    names = set()
    for part in ast.walk(node):
        match part:
            case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name)):
                names.add(name)
    return names


class SourceText:
    """Source text that is addressed by ``SourceSpan``."""

    def __init__(self, text: str) -> None:
        self._bytes = text.encode()
        self._line_starts = [0]
        for line in self._bytes.splitlines(keepends=True):
            self._line_starts.append(self._line_starts[-1] + len(line))

    def at(self, span: SourceSpan) -> str:
        """Return the text in a range."""
        start, end = self._offsets(span)
        return self._bytes[start:end].decode()

    def replaced(self, span: SourceSpan, new: str) -> str:
        """Return the whole text, with a range replaced."""
        start, end = self._offsets(span)
        return (self._bytes[:start] + new.encode() + self._bytes[end:]).decode()

    def _offsets(self, span: SourceSpan) -> tuple[int, int]:
        starts = self._line_starts
        return starts[span.line - 1] + span.column, starts[span.end_line - 1] + span.end_column
