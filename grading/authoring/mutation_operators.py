"""The mutation operators: every small change that can be made to a function.

Each ``Change`` also says ``When`` it can make a difference in a run::

    before              after               when
    a > b               a >= b              the operands are EQUAL
    a == b              a <= b              a is LESS than b
    a and b             b                   a is FALSE
    if stale: return    if False: return    stale is TRUE
    self.term = term    pass                it is EXECUTED
    save(); send()      send(); save()      the save is EXECUTED
"""

import ast
import copy
from collections.abc import Collection, Iterator

from grading.authoring.mutant_records import Change, MutationKind, Trigger, When
from grading.authoring.saves_and_sends import calls_sender, is_save, updates_state
from grading.authoring.source_spans import SourceSpan, SourceText

NEIGHBOURS: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt, ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq, ast.Is: ast.IsNot, ast.IsNot: ast.Is, ast.In: ast.NotIn, ast.NotIn: ast.In,
}  # fmt: skip
"""The operator that replaces each comparison operator in a mutant."""
ONE_SIDED: dict[type[ast.cmpop], dict[type[ast.cmpop], When]] = {
    ast.Eq: {ast.LtE: When.LESS, ast.GtE: When.GREATER},
    ast.NotEq: {ast.Lt: When.GREATER, ast.Gt: When.LESS},
}
"""Further replacements for ``==`` and ``!=``, each with the case in which it gives a different result.

For example, ``a <= b`` differs from ``a == b`` only if `a` is LESS than `b`.
"""


def function_changes(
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
            changes += delayed_saves(block, source, savers, senders)
    return changes


def _blocks(node: ast.AST) -> Iterator[list[ast.stmt]]:
    """Yield the statements of the node's body and of its ``else``, if it has them."""
    for field in ("body", "orelse"):
        block = getattr(node, field, None)
        if isinstance(block, list):
            yield block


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
        case ast.Expr(value=ast.Call() as call) if is_save(node, savers):
            yield _replacement(node, "pass", MutationKind.SAVE_REMOVED)
            if len(call.keywords) > 1:
                for dropped in call.keywords:
                    rest = [keyword for keyword in call.keywords if keyword is not dropped]
                    partial_save = ast.Call(call.func, call.args, rest)
                    yield _replacement(node, ast.unparse(partial_save), MutationKind.SAVE_REMOVED)
        case ast.Assign() | ast.AugAssign() | ast.Expr(value=ast.Call()):
            is_local = not isinstance(node, ast.Expr) and not updates_state(node)
            yield _replacement(
                node, "pass", MutationKind.OTHER if is_local else MutationKind.STATEMENT_REMOVED
            )


# -- Moving a save after a send --------------------------------------------------------------------


def delayed_saves(
    block: list[ast.stmt], source: SourceText, savers: Collection[str], senders: Collection[str]
) -> Iterator[Change]:
    """Move each save in a block after the next statement of that block that sends.

    The lines ``save(vote); log(); send(reply)`` become ``log(); send(reply); save(vote)``. A crash after the
    send then loses a vote that the reply has promised.
    """
    for index, moved in enumerate(block):
        save = _movable_save(moved, savers, senders)  # `moved` itself, or a statement inside it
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
            # Only a run that executes the save can tell this mutant from the original program.
            trigger = Trigger(SourceSpan.of(save), is_statement=True, when=When.EXECUTED)
            yield Change(SourceSpan.of(moved, send), reordered, MutationKind.SAVE_DELAYED, trigger)


def _movable_save(statement: ast.stmt, savers: Collection[str], senders: Collection[str]) -> ast.stmt | None:
    """Return the statement if it is a save, or the save in an ``if`` that can be moved as a whole."""
    if is_save(statement, savers):
        return statement
    if not isinstance(statement, ast.If) or statement.orelse or calls_sender(statement, senders):
        return None
    if any(isinstance(part, ast.Return | ast.Continue | ast.Break) for part in ast.walk(statement)):
        return None
    return next((inner for inner in statement.body if is_save(inner, savers)), None)


def _through_first_send(statements: list[ast.stmt], senders: Collection[str]) -> list[ast.stmt]:
    """Return the statements up to and including the first that sends, or [] if none does."""
    for index, statement in enumerate(statements):
        if calls_sender(statement, senders):
            return statements[: index + 1]
    return []


def _can_move_after(moved: ast.stmt, statements: list[ast.stmt]) -> bool:
    """Whether the last statement is not a ``return``, and none of them reads a name that `moved` assigns.

    A nested exit, such as ``if done: return``, is allowed. On that path, the mutant skips the save.
    """
    if isinstance(statements[-1], ast.Return):
        return False
    assigned = _accessed_names(moved, ast.Store)
    return not any(assigned & _accessed_names(statement, ast.Load) for statement in statements)


def _accessed_names(node: ast.AST, context: type[ast.expr_context]) -> set[str]:
    """Return the variables and attributes that the code reads (``ast.Load``) or assigns (``ast.Store``)."""
    parts = (part for part in ast.walk(node) if isinstance(part, ast.Name | ast.Attribute))
    return {ast.unparse(part) for part in parts if isinstance(part.ctx, context)}
