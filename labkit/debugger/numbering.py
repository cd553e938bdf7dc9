"""Number the steps of a run for the debugger.

Steps that run a handler are numbered as in a check's report. Faults and lost messages between
steps 120 and 121 are numbered 120a, 120b and so on.
"""

from labkit.debugger.steps import Step
from labkit.nodes.message import NodeId
from labkit.nodes.trace import HANDLERS


class Numbering:
    """Numbers the steps of one run, in order."""

    def __init__(self) -> None:
        self._last_number = 0
        self._lettered_count = 0  # the steps since the last one with an integer number
        self._interrupted: NodeId | None = None  # the node that crashed inside the previous step

    def next(self, step: Step) -> int | str:
        """Return the number of `step`. Call this once for each step, in order."""
        event = step.event
        # Without a clock, a report does not count first boots, or the restart after a crash in a handler.
        is_implied_boot = event.kind == "start" and (event.id == 1 or self._interrupted == event.node)
        is_uncounted = is_implied_boot and event.time_us is None
        self._interrupted = event.node if step.crash else None
        return self.count(is_numbered=event.kind in HANDLERS and not is_uncounted)

    def count(self, is_numbered: bool) -> int | str:
        """Advance the numbering: after 120, return 121 if `is_numbered`, and otherwise "120a"."""
        if is_numbered:
            self._last_number = self._last_number + 1
            self._lettered_count = 0
            return self._last_number
        self._lettered_count += 1
        return f"{self._last_number}{_letters(self._lettered_count)}"


def _letters(count: int) -> str:
    """Count with letters, as a spreadsheet's columns do.

    >>> [_letters(count) for count in (1, 26, 27)]
    ['a', 'z', 'aa']
    """
    letters = ""
    while count:
        count, index = divmod(count - 1, 26)
        letters = chr(ord("a") + index) + letters
    return letters
