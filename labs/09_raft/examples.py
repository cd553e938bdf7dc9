"""Recorded runs of the reference solution, so that you can see each protocol before you implement it.

The recordings hold messages and outcomes, but no code.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import given

from labkit.testing import LocalProgram, Trace

RECORDINGS = Path(__file__).resolve().parent / "recorded" / "simulated" / "examples.json"


def recorded_run(name: str) -> Trace:
    """Return the trace of a run without faults, such as "election", to draw with `spacetime`."""
    run = _load()["runs"][name]
    return Trace.from_encoded(run["nodes"], run["trace"], LocalProgram(vars(given)).classes)


def recorded_result(key: str) -> tuple[str, str]:
    """Return the outcome of the prediction `key` and a sentence with the evidence, for `reveal`."""
    outcome, evidence = _load()["results"][key]
    return outcome, f"In a recorded run of the reference solution, {evidence}."


def sent(trace: Trace, kind: type) -> list[Any]:
    """Return the send events of a trace whose message is of the class `kind`."""
    return [event for event in trace.of_kind("send") if type(event.data).__name__ == kind.__name__]


def elections(trace: Trace) -> list[Any]:
    """Return one event for each election that was won: `event.node` is the winner."""
    return [event for event in trace.of_kind("fact") if event.data[0][0] == "leader of term"]


def _load() -> dict[str, Any]:
    return dict(json.loads(RECORDINGS.read_text(encoding="utf-8")))
