"""The debugger widget's filter, which selects the steps that it lists, and that Back and Forward visit."""

from collections.abc import Sequence

from labkit.debugger.session import Session
from labkit.debugger.timeline import Timeline

ALL_STEPS = "step"
LABELS = {ALL_STEPS: "all steps", "fault": "faults", "loss": "lost messages", "print": "prints"}
SEARCH = " search"
"""The name of the filter for search results. The leading space prevents a collision with a node id."""


class StepFilter:
    """The user's choice. ``name`` is a key of ``labels()``, and ``query`` is the text in the search box."""

    def __init__(self) -> None:
        self.name = ALL_STEPS
        self.query = ""
        self._cached_positions: Sequence[int] = ()
        self._cache_key: object = None

    def positions(self, debugger: Session) -> Sequence[int]:
        """Return the indexes of the steps that match."""
        key = debugger.timeline, self.name, self.query
        if self._cache_key != key:
            if self.name == SEARCH:
                self._cached_positions = debugger.matches(self.query)
            else:
                self._cached_positions = debugger.stops(self.name)
            self._cache_key = key
        return self._cached_positions

    def labels(self, timeline: Timeline) -> dict[str, str]:
        """Map the name of each available filter to its label in the menu."""
        labels = LABELS | {node: f"steps of {node}" for node in timeline.nodes}
        if timeline.background:  # the lab supplies a replicated log, whose own steps can be skipped
            labels["protocol"] = "steps of your protocol"
        if self.query.strip():
            labels[SEARCH] = "search results"
        return labels
