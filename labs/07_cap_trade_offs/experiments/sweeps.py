"""Parameter sweeps over the tunable store: many independent simulations, one Ray task each.

``each_of`` sends a task's function to the workers as text, so it may use only names from ``given``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from given import (
    TUNABLE,
    Made,
    ages_of,
    answered_of,
    at_level,
    each_of,
    play,
    replicas_of,
    waits_for,
)

from experiments import recordings
from experiments.runs import run_scenario
from experiments.scenarios import ONE_WRITER


def partition_length_row(read: str, write: str, length_ms: int) -> dict[str, Any]:
    """Amsterdam writes and Singapore reads at these levels, through a partition of this length."""
    workload: dict[str, Any] = {
        "c1": [("write", "tea", f"€{n}") for n in range(120)],
        "c5": [("read", "tea")] * 120,
    }
    run = play(TUNABLE, at_level(workload, read, write), cut_ms=(1_000, 1_000 + length_ms), until_ms=6_000)

    def downtime_s(client: str) -> float:
        """The time from the start of the client's first failed operation to the end of its last one."""
        failed = [op for op in run.history if op.client == client and op.returned_us and op.outcome != "ok"]
        return round((failed[-1].returned_us - failed[0].invoked_us) / 1e6, 1) if failed else 0.0

    return {
        "levels": read if read == write else f"read {read}, write {write}",
        "length": length_ms / 1000,
        "reads": downtime_s("c5"),
        "writes": downtime_s("c1"),
        "staleness": round(max(ages_of(run).values(), default=0) / 1000, 1),
        "error": run.violation.what if run.violation else "",
    }


def quorum_size_row(n: int, r: int, w: int, length_ms: int) -> dict[str, Any]:
    """Write to `w` of `n` replicas and read from `r`, on both sides of a partition.

    Amsterdam writes a key that Singapore reads (`writes`, `reads`), and Tokyo one that Virginia reads.
    """
    workload: dict[str, Any] = {}
    for writer, reader, key in (("c1", "c5", "tea"), ("c4", "c2", "coffee")):
        workload[writer] = [("write ONE", key, f"€{price}") for price in range(60)]
        workload[reader] = [("read ONE", key)] * 60
    cut_ms = (600, 600 + length_ms)  # by then, each key has been written
    run = play(Made(replicas_of(n), waits_for(r, w)), workload, cut_ms=cut_ms, until_ms=cut_ms[1])
    ended = [op for op in run.history if op.returned_us]
    return {
        "n": n,
        "r": r,
        "w": w,
        "length": length_ms / 1000,
        "reads": answered_of(ended, "c5", cut_ms),
        "writes": answered_of(ended, "c1", cut_ms),
        "west_reads": answered_of(ended, "c2", cut_ms),
        "asia_writes": answered_of(ended, "c4", cut_ms),
        "staleness": round(max(ages_of(run).values(), default=0) / 1000, 1),
        "error": run.violation.what if run.violation else "",
    }


LEVEL_PAIRS = [("ONE", "ONE"), ("QUORUM", "QUORUM"), ("ONE", "ALL")]
QUORUM_SIZES = [(n, r, w) for n in (3, 4, 5) for r in range(1, n + 1) for w in range(1, n + 1)]
SWEEPS: dict[str, tuple[Callable[..., dict[str, Any]], list[tuple[Any, ...]]]] = {
    "partition length": (
        partition_length_row,
        [(*pair, ms) for pair in LEVEL_PAIRS for ms in range(0, 4_001, 1_000)],
    ),
    "quorum sizes": (quorum_size_row, [(*sizes, ms) for sizes in QUORUM_SIZES for ms in (1_000, 2_000)]),
}
"""For each sweep: the function that measures one row, and its arguments for every row."""


@dataclass(frozen=True)
class Sweep:
    """The rows of a sweep, and captions that say whether they are live or recorded."""

    rows: Sequence[dict[str, Any]]
    captions: Sequence[str]


def run_sweep(name: str) -> Sweep:
    """Run a sweep on the learner's tunable store, or load its recording if the store cannot run."""
    if name not in SWEEPS:
        raise ValueError(f"There is no sweep called {name!r}. Choose one of {list(SWEEPS)}.")
    reason = run_scenario("QUORUM", ONE_WRITER).recorded_because  # this run needs exercises 7.4 to 7.6
    if not reason:
        rows = each_of(*SWEEPS[name])
        reason = next(
            (f"your store stopped with an error: {row['error']}" for row in rows if row["error"]), ""
        )
    if reason:
        rows = recordings.load(name, "rows", reason)
    return Sweep(rows, recordings.provenance([("tunable store", reason)]))
