"""``ObservedState``: a global state of a search, in the form in which a condition reads it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.nodes.history import History
from labkit.nodes.message import NodeId


class ObservedState:
    """An ``invariant`` or an ``at_rest`` condition receives this in place of a run.

    `views` has each member's observable state. Only ``at_rest`` gets a `history`.
    """

    violation = None  # the consistency checkers read this attribute of a run

    def __init__(self, views: Mapping[NodeId, Any], history: History | None = None) -> None:
        self._views = views
        if history is not None:
            self.history = history

    def observe(self, id: NodeId) -> Any:
        """Return a copy of the member's observable state, of the type that its handle gave."""
        return self._views[id].copy()

    def is_up(self, id: NodeId) -> bool:
        """Return True for every member, because a crash and its restart are one step."""
        return self._views[id] is not None

    def __repr__(self) -> str:
        return "run"

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        raise TypeError(
            f"this condition cannot read run.{name} in model_check. An invariant can call run.observe(id), "
            "and at_rest can also read run.history"
        )
