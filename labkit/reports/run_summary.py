"""Read the summary that a counterexample stores about a timed run.

>>> summary = RunSummary({"faults": ["n1 crashes"], "ranking": [40, 12]})
>>> summary.rows, summary.ranking
([('faults', 'n1 crashes')], [40, 12])
"""

from collections.abc import Iterable

# The labels of the rows in a summary.
MINIMIZED = "minimized"
FAULTS = "faults"
AT_THE_END = "at the end"
STATE_THEN = "state then"  # the state when an endless cycle of messages began
LAST_PROGRESS = "last progress"  # only in files from earlier versions of the kit
FINAL_STATE = "final state"  # likewise


class RunSummary:
    """Typed access to a summary's JSON. Without one, all properties are empty."""

    def __init__(self, raw: object) -> None:
        self._raw = raw if isinstance(raw, dict) else None

    @property
    def rows(self) -> list[tuple[str, str]]:
        """The (label, text) rows on the run's minimization, faults and state."""
        summary = self._raw
        if summary is None:
            return []
        rows = [
            (MINIMIZED, summary.get("minimized")),
            (FAULTS, _as_lines(summary.get("faults", ())) or "none"),
            (LAST_PROGRESS, summary.get("progress")),
            (FINAL_STATE, _as_lines(summary.get("state", ()))),
            (AT_THE_END, summary.get(AT_THE_END)),
            (STATE_THEN, _as_lines(summary.get(STATE_THEN, ()))),
        ]
        return [(label, str(text)) for label, text in rows if text]

    @property
    def ranking(self) -> list[int]:
        """The positions in the run of the counterexample's steps, with the most relevant step first."""
        return self._positions("ranking")

    @property
    def key_steps(self) -> list[int]:
        """The positions in the run of the steps that a report shows first."""
        return self._positions("key steps")

    def _positions(self, key: str) -> list[int]:
        positions = self._raw.get(key) if self._raw else None
        return positions if isinstance(positions, list) else []


def _as_lines(items: Iterable[object]) -> str:
    return "\n".join(map(str, items))
