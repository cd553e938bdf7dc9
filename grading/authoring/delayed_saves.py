"""The mutation operator that makes a node send a message before it has saved the state behind it.

`savers` names the program's helper functions that only save, and `senders` those that send a message.
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator

from grading.authoring.mutant_records import Change, MutationKind, Trigger, When
from grading.authoring.saves_and_sends import calls_sender, is_save
from grading.authoring.source_spans import SourceSpan, SourceText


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
