"""Validate, apply and describe the filters of a call such as ``driver.drop("n1", "c1", kinds=Reply)``."""

from collections.abc import Iterable, Sequence
from typing import Any

from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import NodeId, classes_of
from labkit.runs.simulator.interception import Predicate
from labkit.support.interpreter.namespaces import namespaces_of
from labkit.testing.verdicts.trials import trial


def message_classes(kinds: object) -> tuple[type, ...]:
    """Validate the `kinds` of a selection, and return them as a tuple."""
    classes = kinds if isinstance(kinds, tuple) else (kinds,)
    if not all(isinstance(kind, type) for kind in classes):
        raise TypeError(f"kinds must be a message class or a tuple of them, but got {kinds!r}")
    _require_own_classes(classes)  # a class from another copy of the program would match no message
    return classes


def require_node_ids(parties: object) -> None:
    """Reject a class or function that was passed as `source` or `to`, as in ``driver.drop(Reply)``."""
    if callable(parties) or (isinstance(parties, tuple) and any(map(callable, parties))):
        raise TypeError("source and to are node ids; pass classes as kinds=, a function as where=")


def message_predicate(
    senders: frozenset[NodeId],
    receivers: frozenset[NodeId],
    classes: tuple[type, ...],
    where: Predicate | None,
) -> Predicate:
    """Return a predicate that selects the messages that pass all of these filters."""

    def selects(sender: NodeId, receiver: NodeId, message: Any) -> object:
        if not (sender in senders and receiver in receivers and isinstance(message, classes)):
            return False
        try:
            return where is None or where(sender, receiver, message)
        except Exception as error:
            error.add_note(f"The filter was called as where({sender!r}, {receiver!r}, {message!r}).")
            raise

    return selects


def describe_selection(
    source: Sequence[str] | None, to: Sequence[str] | None, classes: Iterable[type], prefix: str = ""
) -> str:
    """Describe a selection, as in "some Reply from n1 to c1"."""
    names = " and ".join("messages" if kind is object else kind.__name__ for kind in classes)
    parts = [prefix, names]
    for word, parties in ("from", source), ("to", to):
        if parties is not None:
            parts += [word, parties if isinstance(parties, str) else ", ".join(parties)]
    return " ".join(filter(None, parts))


def _require_own_classes(classes: Iterable[type]) -> None:
    """Raise if a class comes from another copy of the program under test, since no message would match it."""
    current = trial()
    if not current.is_own_test or not isinstance(current.program, LocalProgram):
        return
    classes_by_module = [classes_of(namespace) for namespace in namespaces_of(current.program.namespace)]
    for kind in classes:
        namesakes = [by_name[kind.__name__] for by_name in classes_by_module if kind.__name__ in by_name]
        if namesakes and not any(issubclass(namesake, kind) for namesake in namesakes):
            raise TypeError(
                f"this {kind.__name__} is from another copy of your program, so no message would match it. "
                f"Call project = load_project() once, pass project to verify, and use project.{kind.__name__}"
            )
