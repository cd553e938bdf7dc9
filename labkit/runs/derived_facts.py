"""Derive facts from a run's events.

For example, the sending of ``Vote(term=3)`` from n1 to n2 may imply the fact ``(("vote", "n1", 3), "n2")``.
"""

from collections.abc import Callable, Iterable
from typing import Any

from labkit.nodes.trace import KINDS, Event

Derive = Callable[[Event], Iterable[tuple[Any, Any]]]
"""A function that derives facts from an event (such as a send), so that checks need not trust ``Node.facts``.

It must be pure, because the model checker reuses its results. If it has a ``kinds`` attribute, a runtime
calls it only for events of those kinds.
"""


def by_kind(derive: Iterable[Derive]) -> dict[str, list[Derive]]:
    """Map each kind of event to the ``Derive`` functions that must be called for it."""
    groups: dict[str, list[Derive]] = {}
    for function in derive:
        for kind in getattr(function, "kinds", KINDS):
            groups.setdefault(kind, []).append(function)
    return groups
