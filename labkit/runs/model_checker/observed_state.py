"""``ObservedState``: a global state of a search, in the form in which a condition reads it."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.runs.model_checker.member_graph import LocalState


class ObservedState:
    """An ``invariant`` receives this in place of a run. `indexes` locates each member's local state."""

    violation = None  # the consistency checkers read this attribute of a run

    def __init__(self, indexes: Mapping[NodeId, int], local_states: Sequence[LocalState]) -> None:
        self._indexes = indexes
        self._local_states = local_states

    def observe(self, id: NodeId) -> Any:
        """Return a copy of the member's observable state, of the type that its handle gave."""
        return self._local_states[self._indexes[id]].view.copy()

    def is_up(self, id: NodeId) -> bool:
        """Return True for every member, because a crash and its restart are one step."""
        return self._indexes[id] is not None

    def __repr__(self) -> str:
        return "run"

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        raise TypeError(
            f"this condition cannot read run.{name} in model_check. An invariant can call run.observe(id), "
            "and at_rest can also read run.history"
        )


class HistoryNeeded(BaseException):
    """``at_rest`` reads the history, so the search must begin again and keep it.

    It is no ``Exception``, so that the condition's own error handling lets it pass.
    """


class StateWithHistory(ObservedState):
    """``at_rest`` receives this in place of a run. `history` is None if the search does not keep one."""

    def __init__(
        self, indexes: Mapping[NodeId, int], local_states: Sequence[LocalState], history: History | None
    ) -> None:
        super().__init__(indexes, local_states)
        self._history = history

    @property
    def history(self) -> History:
        """The clients' operations."""
        if self._history is None:
            raise HistoryNeeded
        return self._history
