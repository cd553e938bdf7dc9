"""Given code for lab 21: the bridge between the checks and your analysis functions.

The grader can exchange only plain data with your code. So a check sends each table as rows,
`your_analysis` builds the DataFrames, and your result travels back as JSON.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, ClassVar

from labkit import unwritten

DAY_S = 86_400


class Analyses:
    """The functions that you write in this lab. They are plain functions, without `self`."""

    DataFrame: ClassVar[Any] = None
    """Set by the notebook's first cell, so that the grader imports pandas only once."""

    fault_tolerance = unwritten("21.1")
    replication_health = unwritten("21.2")
    deadline_misses = unwritten("21.3")
    leader_churn = unwritten("21.4")
    forecast_downtime = unwritten("21.5")
    trials_needed = unwritten("21.5")
    adoption = unwritten("21.6")
    suspicious_accounts = unwritten("21.7")
    growing_attack_type = unwritten("21.7")
    scalability = unwritten("21.8")


def your_analysis(name: str, tables: tuple[tuple[str, Any], ...], *arguments: Any) -> str:
    """Call an analysis with a DataFrame for each (CSV header, rows), and return its result as JSON.

    If the analysis exceeds the time limit, the report begins with this function's name.
    """
    if Analyses.DataFrame is None:
        raise RuntimeError("the notebook's first code cell has not run; run it, then check again")
    frames = [Analyses.DataFrame(list(rows), columns=header.split(",")) for header, rows in tables]
    return json.dumps(to_plain(getattr(Analyses, name)(*frames, *arguments)))


def to_plain(value: Any) -> Any:
    """Convert pandas and NumPy values to built-in ones. A Series becomes a dict, and NaN becomes None."""
    if hasattr(value, "to_dict"):
        value = value.to_dict("index") if value.ndim == 2 else value.to_dict()
    elif hasattr(value, "tolist"):
        value = value.tolist()
    if isinstance(value, Mapping):
        return {str(to_plain(key)): to_plain(item) for key, item in value.items()}
    if isinstance(value, set | frozenset):
        return sorted(map(to_plain, value), key=str)
    if isinstance(value, list | tuple):
        return [to_plain(item) for item in value]
    if isinstance(value, float):
        return None if value != value else int(value) if value.is_integer() else value
    if value is None or isinstance(value, int | str):
        return value
    return None if type(value).__name__ == "NAType" else repr(value)
