"""Capture the ``print`` output of handlers during a check, and truncate it for reports.

A check calls handlers many thousands of times, so their output cannot go to the cell. A
counterexample stores the output of each of its steps, and a `Sample` stores a check's first lines of output.
"""

from collections.abc import Iterable
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.state.text import cut

STEP_LINES_MAX = 5
"""The number of lines that are shown for one step, which is one call of a handler."""
SAMPLE_STEPS_MAX = 20
LINE_MAX = 200
"""The number of characters at which a line is cut."""


def bounded(texts: Iterable[str]) -> tuple[str, ...]:
    """Return the first few lines of a step's output, followed by the number of lines omitted.

    >>> bounded(["a\\nb", *"cdefg"])
    ('a', 'b', 'c', 'd', 'e', '… and 2 more lines')
    """
    lines = [line for text in texts for line in text.splitlines()]
    omitted = len(lines) - STEP_LINES_MAX
    shown = tuple(cut(line, LINE_MAX) for line in lines[:STEP_LINES_MAX])
    return (*shown, f"… and {counted(omitted, 'more line')}") if omitted > 0 else shown


def printed_by(effects: Iterable[tuple[Any, ...]]) -> tuple[str, ...]:
    """Return the lines that a handler printed, extracted from its effects and truncated by ``bounded``."""
    return bounded(effect[1] for effect in effects if effect[0] == "print")


@dataclass
class Sample:
    """A sample of the output that handlers printed during a check.

    `steps` holds (step description, printed strings) for the first few handler calls that produced output.
    """

    steps: list[tuple[str, list[str]]] = field(default_factory=list)

    def add(self, node: NodeId, arguments: tuple[Any, ...], text: str, *, is_first: bool) -> None:
        """Record output from the handler called with `arguments`. `is_first` starts a new handler call."""
        if len(self.steps) > SAMPLE_STEPS_MAX:  # keep one extra, so that reports can detect truncation
            return
        if is_first or not self.steps:
            self.steps.append((_describe(node, arguments), []))
        _, texts = self.steps[-1]
        texts.append(text)

    def replace_last(self, old: str, new: str) -> None:
        """Replace the last recorded text, if it is `old`. A line may be written in several parts."""
        if not self.steps:
            return
        _, texts = self.steps[-1]
        if texts[-1] is old:
            texts[-1] = new

    def lines(self) -> tuple[tuple[str, tuple[str, ...]], ...]:
        """Return (step description, truncated output) for each recorded handler call."""
        return tuple((step, bounded(texts)) for step, texts in self.steps)


sample: ContextVar[Sample | None] = ContextVar("sample", default=None)
"""The ``Sample`` that collects output for the running check, or None if output is not being collected."""


def _describe(node: NodeId, arguments: tuple[Any, ...]) -> str:
    """Describe a handler call. Its `arguments` reveal which handler it is."""
    match arguments:
        case source, message:
            return str(ScheduleStep("deliver", node, source, message))
        case [Operation() as operation]:
            return str(
                ScheduleStep("invoke", node, source=None, data=(operation.f, operation.key, operation.value))
            )
        case [timer]:
            return str(ScheduleStep("timer", node, source=None, data=timer))
    return f"{node} starts"
