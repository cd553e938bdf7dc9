"""The pieces that several charts share: their input, outlined cells, and a message if there is no data."""

import math
from collections.abc import Iterable
from numbers import Real
from typing import Any

from labkit.figures.diagrams.fault_intervals import titled
from labkit.figures.theme import INK
from labkit.figures.vega import Record, chart_of, enable
from labkit.nodes.facts import RAISED, STORM


def rows_of(records: Any) -> list[dict[str, Any]]:
    """Return a copy of the records (dicts or a DataFrame's rows), with plain numbers and None for NaN."""
    rows = records.to_dict("records") if hasattr(records, "to_dict") else records
    return [{column: _plain(value) for column, value in dict(row).items()} for row in rows]


def _plain(value: Any) -> Any:
    value = value.tolist() if hasattr(value, "tolist") else value  # NumPy's scalars and arrays
    return None if is_missing(value) else value


def is_missing(value: Any) -> bool:
    """Whether `value` is None, NaN, or pandas' NA or NaT."""
    return value is None or type(value).__name__ == "NAType" or value != value


def value_of(row: Record, column: str) -> Any:
    """Return a record's value. Raise ValueError if it has no such column."""
    if column not in row:
        raise ValueError(f"A record has no column {column!r}. Choose one of {list(row)}.")
    return row[column]


def number_of(row: Record, column: str) -> float | None:
    """Return a record's number, or None if it is missing. Raise ValueError unless it is finite."""
    if (value := value_of(row, column)) is None:
        return None
    if not (isinstance(value, Real) and math.isfinite(value)):
        raise ValueError(
            f"The column {column!r} has the value {value!r}, which has no place on an axis. Use a finite "
            "number, such as the timeout, or None for a missing measurement."
        )
    return value if isinstance(value, int) else float(value)


def chart_title(title: str, *sources: Any) -> str:
    """Return the title of a chart that measures runs, with a warning if one of them stopped early."""
    causes = {RAISED: "an exception", STORM: "its limit of events"}
    for source in sources:
        if violation := getattr(source, "violation", None):
            return f"{title} (incomplete: the run stopped at {causes.get(violation.rule, 'a violation')})"
    return max((titled(title, source) for source in sources), key=len, default=title)


def outline_if(flag: str) -> Any:
    """Return a stroke encoding that outlines the rows whose field `flag` is true."""
    alt = enable()
    return alt.condition(f"datum.{flag}", alt.value(INK), alt.value("transparent"))


def instead(title: str, said: str, rows: Iterable[Record] = ({},)) -> Any:
    """Return a placeholder chart that shows the message `said`.

    If a filter will be applied to the chart, pass the data as `rows`. Otherwise, the filter hides the
    message.
    """
    alt = enable()
    message = chart_of(rows).mark_text(align="left", fontSize=12, color=INK)
    message = message.encode(x=alt.value(0), y=alt.value(8), text=alt.value(said), order="count()")
    frameless = {"strokeOpacity": 0}
    return message.properties(title=title, description=f"{title}\n{said}", height=20, view=frameless)
