"""Refuse a learner's own node class in which a misspelt handler, such as ``fact``, would never run."""

from __future__ import annotations

from labkit.nodes.node import Client, Node
from labkit.nodes.node_class_rules import HANDLERS
from labkit.nodes.tracebacks import is_given, similar_name
from labkit.runs.model_checker.actor import names_used_by


def refuse_misspelt_handlers(role: type[Node]) -> None:
    """Raise TypeError for an unused method that is named almost like a handler."""
    handlers = [handler for handler in (*HANDLERS, "facts") if hasattr(role, handler)]
    for owner in role.__mro__:
        missing = [handler for handler in handlers if handler not in vars(owner)]
        for name, member in vars(owner).items():
            if not callable(member) or hasattr(Client, name) or is_given(owner.__module__):
                continue
            meant = similar_name(name, missing)
            uses = {name, "getattr"} if name.startswith("on_") else {name}  # getattr(self, f"on_{kind}")
            if meant and uses.isdisjoint(names_used_by(role)):
                raise TypeError(f"the kit never calls {owner.__name__}.{name}. Did you mean {meant}?")
