"""The history figure: each client operation is a bar from invocation to response, with a row per process.

``history_figure(run)`` follows figure 1 of Herlihy and Wing, "Linearizability" (1990)::

    c1  [ put x 1 ]      [ put x 2 ?
    c2        [ get x → 1 ]

An operation's ``f`` is its name, such as "put". Its outcome is "ok", "fail" or "info" (unknown, drawn open on
the right). Faults are shaded. A checker's result, the judgement, adds *marks*: it outlines the core of a
violation and the *stuck* operation that could not be ordered, or it numbers the linearization *points* of a
valid order.

A *process* is a sequence of one client's operations that do not overlap; a client may have several. A
*position* is a coordinate on the horizontal axis, `places`. `to_scale` says whether the bars show true
durations.

This module decides what to show. bars.py draws it as SVG, and js/history.js draws the interactive view.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from labkit.figures.diagrams.bars import Bars
from labkit.figures.diagrams.fault_intervals import faults_of, history_in, titled
from labkit.figures.diagrams.places import HistoryAxis, axis_for
from labkit.figures.display import Figure, nothing_yet
from labkit.figures.theme import NODE_COLOURS
from labkit.nodes.history import Annotation, History, Operation
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.state.text import cut

BARS_MAX = 120
"""The maximum number of bars in the static image."""
BARS_BEFORE = 10
"""An excerpt of a long history starts this many operations before the first marked one."""
ROWS_MAX = 14
"""With more processes than this, the figure has one row per client instead of one per process."""
CAPTION_MAX = 44


def history_figure(
    source: Any,
    judgement: Any = None,
    *,
    title: str | None = None,
    to_scale: bool = False,
    highlight: Mapping[int, str] | None = None,
    names: Mapping[str, str] | None = None,
) -> HistoryFigure:
    """Draw the operations of a history, run or cluster as bars from request to response.

    Pass a checker's result as `judgement` to outline the operations of a violation, or to number the
    operations in a valid order. Raises TypeError if `source` has no history.

    - `to_scale` draws durations to scale, even if there are only a few operations. The bar of
      an operation that timed out ends where its client gave up.
    - `highlight` maps operation ids to short notes, such as "stale".  These bars are outlined and
      never faded.
    - `names` maps clients to row labels, and gives each client a single row.
    """
    history = history_in(source)
    if not isinstance(history, History):
        raise TypeError(
            f"{type(source).__name__} has no history to draw. Pass a run, a cluster or a History."
        )
    figure = HistoryFigure(
        history.operations, faults_of(source), judgement, title,
        to_scale=to_scale, highlight=highlight, names=names, end_us=getattr(source, "now_us", None),
    )  # fmt: skip
    figure.title = titled(figure.title, source)
    figure.nothing = nothing_yet(source)  # replaces the figure if an unwritten exercise stopped the run
    return figure


class HistoryFigure(Figure):
    """A figure of one client history. ``str()`` lists its operations."""

    scripts = ("core", "scene", "history")

    def __init__(
        self,
        operations: Sequence[Operation],
        faults: Iterable[Annotation],
        judgement: Any,
        title: str | None,
        *,
        to_scale: bool = False,
        highlight: Mapping[int, str] | None = None,
        names: Mapping[str, str] | None = None,
        end_us: int | None = None,
    ) -> None:
        self.operations = sorted(operations, key=lambda operation: operation.invoked)
        self.title = title or str(getattr(judgement, "reason", "Client history"))
        self.places = axis_for(self.operations, to_scale=to_scale, end_us=end_us)  # the horizontal axis
        self.faults = list(faults)
        self.notes = dict(highlight or {})  # by operation id
        self.kinds = sorted({operation.f for operation in self.operations})  # sorted, for consistent colours

        self.names = dict(names or {})
        self.by_process = len({operation.process for operation in self.operations}) <= ROWS_MAX
        self.rows = self._ordered_rows()

        self._marks = HistoryMarks(judgement, self.places)
        self.core = self._marks.core_ids
        self.stuck = self._marks.stuck_id
        self.points = self._marks.points
        self.captioned = self._marks.ids_to_caption(self.row_name)  # operation ids

    def _ordered_rows(self) -> list[str]:
        """Return the rows' labels: those in ``names`` in the caller's order, then the others, sorted."""
        rows = {self.row_name(operation) for operation in self.operations}
        named = [name for name in dict.fromkeys(self.names.values()) if name in rows]
        return named + sorted(rows.difference(named))

    def row_name(self, operation: Operation) -> str:
        """Return the label of the row that holds the operation's bar."""
        if operation.client in self.names:
            return self.names[operation.client]
        return str(operation.process) if self.by_process else operation.client

    def alt(self) -> str:
        return f"{self.title}. {self.summary()}"

    def summary(self) -> str:
        """Return a one-line count of the operations, processes and unknown outcomes."""
        unknown = sum(operation.outcome == "info" for operation in self.operations)
        in_violation = f", {len(self.core)} in the violation" if self.core else ""
        processes = {operation.process for operation in self.operations}
        count = f"{counted(len(self.operations), 'operation')} by {counted(len(processes), 'process')}"
        return f"{count}, {unknown} with unknown outcome{in_violation}."

    def text(self) -> str:
        """List the operations in invocation order. A long history is shortened as in the image."""
        shown = self._shown()
        lines = [
            f"  {self._marks.line_prefix(op)} {interval_of(op):<24} {self._description(op)}" for op in shown
        ]
        if len(shown) < len(self.operations):
            lines.append(f"  ... {len(self.operations) - len(shown)} more")
        faults = [
            f"  fault: {fault.text} {interval_ms(fault.start_us, fault.end_us)}" for fault in self.faults
        ]
        return "\n".join([self.title, f"({self.summary()})", *faults, *lines])

    def _description(self, operation: Operation) -> str:
        note = self.notes.get(operation.id)
        return f"{operation} [{note}]" if note else str(operation)

    def _shown(self) -> list[Operation]:
        """Select up to BARS_MAX operations to display.

        In a longer history, the selection starts just before the violation. Without a violation, it starts
        just before the first highlighted operation, or at the beginning if none is highlighted.
        """
        if len(self.operations) <= BARS_MAX:
            return self.operations
        marked_ids = self.core or self.notes
        marked = [index for index, op in enumerate(self.operations) if op.id in marked_ids]
        first = max(0, marked[0] - BARS_BEFORE) if marked else 0
        return self.operations[first : first + BARS_MAX]

    def svg(self) -> str:
        return Bars(self, self._shown()).svg()

    def data(self) -> dict[str, Any]:
        row_indexes = {name: index for index, name in enumerate(self.rows)}
        return {
            "title": self.title,
            "summary": self.summary(),
            "rows": self.rows,
            "kinds": self.kinds,
            "tints": NODE_COLOURS,
            "inOrder": self.places.is_evenly_spaced,
            "toScale": self.places.to_scale,
            "ends": [self.places.first, self.places.last],
            "ticks": self.places.ticks(),
            "caption": self.places.caption,
            "bands": [[*self.band(fault), fault.text] for fault in self.faults],
            "operations": [self._bar_data(op, row_indexes[self.row_name(op)]) for op in self.operations],
        }

    def _bar_data(self, op: Operation, row_index: int) -> list[object]:
        """Return the fields of a bar, in the order in which js/history.js unpacks them."""
        return [
            row_index,
            *self.ends(op),
            self.kinds.index(op.f),
            op.outcome,
            self.label(op),
            self._description(op),
            interval_of(op),
            self.role(op),
            self.points.get(op.id),
            self.short_label(op),
            self.notes.get(op.id, ""),
            self.caption(op),
        ]

    def caption(self, operation: Operation) -> str:
        """Return the text above a bar that is too narrow for any label, or "".

        Only one operation of the violation in each row has a caption, so that captions cannot overlap.
        """
        return cut(self.label(operation), CAPTION_MAX) if operation.id in self.captioned else ""

    def ends(self, operation: Operation) -> tuple[float, float]:
        """Return the bar's start and end positions. A bar without an end time extends to the right edge."""
        end = self.places.end(operation)
        return self.places.start(operation), self.places.last if end is None else end

    def label(self, operation: Operation) -> str:
        """Return the bar's label: the call and its result, or a marker for a failed or unknown outcome."""
        return full_label(operation, to_scale=self.places.to_scale)

    def short_label(self, operation: Operation) -> str:
        """Return a short label for a narrow bar: only the value written or read."""
        return value_label(operation, to_scale=self.places.to_scale)

    def role(self, operation: Operation) -> str:
        """Return "stuck" if the operation cannot be ordered, "core" if it is in the violation, else ""."""
        if operation.id == self.stuck:
            return "stuck"
        return "core" if operation.id in self.core else ""

    def band(self, fault: Annotation) -> tuple[float, float]:
        """Return the start and end positions of a fault's shaded band."""
        end = self.places.last if fault.end_us is None else self.places.of_time(fault.end_us)
        return self.places.of_time(fault.start_us), end


# -- Marking a checker's result --------------------------------------------------------------------


class HistoryMarks:
    """The marks of a judgement, which may be None. `axis` is the figure's horizontal axis."""

    def __init__(self, judgement: Any, axis: HistoryAxis) -> None:
        # The checkers' results differ in type, so each of their attributes is optional.
        violation = getattr(judgement, "violation", None)
        contradicting = getattr(violation, "core", ())
        writes_they_observed = getattr(violation, "possible", ())
        stuck = getattr(violation, "stuck", None)
        valid_order = getattr(judgement, "witness", None) or ()

        self.core: list[Operation] = [*contradicting, *writes_they_observed]
        self.core_ids = {operation.id for operation in self.core}
        self.stuck_id: int | None = getattr(stuck, "id", None)
        self.points = _linearization_points(valid_order, axis)

    def line_prefix(self, operation: Operation) -> str:
        """Return the operation's mark in the text form of the figure."""
        if operation.id == self.stuck_id:
            return "✗"
        if operation.id in self.core_ids:
            return "!"
        if operation.id in self.points:
            rank, _ = self.points[operation.id]
            return f"{rank:>3}."
        return " "

    def ids_to_caption(self, row_name: Callable[[Operation], str]) -> set[int]:
        """Choose one operation of the violation in each row: the stuck one, or else the latest."""
        best_last = sorted(self.core, key=lambda op: (op.id == self.stuck_id, op.invoked))
        id_by_row = {row_name(op): op.id for op in best_last}  # the last of each row wins
        return set(id_by_row.values())


def _linearization_points(order: Sequence[Operation], axis: HistoryAxis) -> dict[int, tuple[int, float]]:
    """Map each operation's id to its 1-based rank in `order`, and the position where it takes effect."""
    points = {}
    event_index = 0.0  # fractional: 3.4 lies between the history's events 3 and 4
    for rank, operation in enumerate(order, start=1):
        # Just after both the previous point and the operation's invocation.
        event_index = max(event_index + 0.01, operation.invoked + 0.4)
        points[operation.id] = (rank, axis.of_event_number(round(event_index, 2)))
    return points


# -- Labelling an operation ------------------------------------------------------------------------


def full_label(operation: Operation, *, to_scale: bool) -> str:
    """Return the bar's label: the call and its result, or a marker for a failed or unknown outcome.

    >>> read = Operation(0, "c1", "c1", "get", key="x", result=1, outcome="ok",
    ...                  invoked_us=500, returned_us=2000)
    >>> full_label(read, to_scale=False), value_label(read, to_scale=False), interval_of(read)
    ('get x → 1', '1', '0.5-2.0 ms')
    """
    arguments = [_value_text(part) for part in (operation.key, operation.value) if part is not None]
    if operation.outcome != "ok":
        return " ".join([operation.f, *arguments, _outcome_text(operation, to_scale=to_scale)])
    call = f"{operation.f} {' '.join(arguments)}"
    is_write = operation.result is None and operation.value is not None
    return call if is_write else f"{call} → {_value_text(operation.result)}"


def value_label(operation: Operation, *, to_scale: bool) -> str:
    """Return a short label for a narrow bar: only the value written or read."""
    # If the axis is to scale, omit the "?" for a missing result. The bar's outline shows the outcome.
    no_result = "" if to_scale else "?"
    if operation.value is not None:
        return _value_text(operation.value)
    return _value_text(operation.result) if operation.outcome == "ok" else no_result


def _value_text(value: object) -> str:
    """Format a key or value. The ``ByteString`` of a history file is decoded."""
    return str(getattr(value, "decoded", value) if isinstance(value, str) else value)


def _outcome_text(operation: Operation, *, to_scale: bool) -> str:
    is_unknown = operation.outcome == "info"
    if to_scale:
        return "(unknown)" if is_unknown else "(failed)"
    return "?" if is_unknown else "✗"


def interval_of(operation: Operation) -> str:
    """Return the interval from the operation's invocation to its response."""
    if operation.invoked_us is None:  # no timestamps, so show the numbers of its two events
        return f"{operation.invoked}-{operation.returned or ''}"
    return interval_ms(operation.invoked_us, operation.returned_us)


def interval_ms(start_us: int, end_us: int | None) -> str:
    """Format an interval, which may have no end, in milliseconds."""
    end = "" if end_us is None else f"{end_us / 1000:.1f}"
    return f"{start_us / 1000:.1f}-{end} ms"
