"""Tables that compare stores: measurements, consistency models and PACELC classes."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from html import escape

from explorer.availability import DEFINITION
from given import REGIONS, SEARCH, Evidence, Measured, Seen, trips_ms

from experiments.metrics import (
    availability,
    availability_by_kind,
    linearizability,
    median_latency_ms,
    staleness_ms,
)
from experiments.runs import Run, captions
from labkit import Register, check_linearizable
from labkit.consistency import check_causal, check_convergence, check_sequential, check_sessions

WORDS = {"ok": "yes", "violation": "no", "unknown": "undecided"}


@dataclass(frozen=True, repr=False)
class Table:
    """Rows of text with notes below them, shown as HTML or as plain text."""

    header: Sequence[str]
    rows: Sequence[Sequence[str]]
    notes: Sequence[str]

    def __repr__(self) -> str:
        lines = [self.header, *self.rows]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        return "\n".join([*("  ".join(map(str.ljust, line, widths)).rstrip() for line in lines), *self.notes])

    def _repr_html_(self) -> str:
        def row(cells: Iterable[str], tag: str) -> str:
            return "<tr>" + "".join(f"<{tag}>{escape(cell)}</{tag}>" for cell in cells) + "</tr>"

        body = "".join(row(cells, "td") for cells in self.rows)
        notes = "<br>".join(map(escape, self.notes))
        table = f"<table><thead>{row(self.header, 'th')}</thead><tbody>{body}</tbody></table>"
        return f'<div class="mathjax_ignore tex2jax_ignore">{table}<small>{notes}</small></div>'


def summary_table(runs: Mapping[str, Run]) -> Table:
    """Each client's availability during the partition, the maximum staleness, and the checker's verdict."""
    clients = {id: name for run in runs.values() for id, name in run.scenario.clients.items()}
    rows = [
        [
            store,
            *(_reads_and_writes(run, {client}) for client in clients),
            f"{max(staleness_ms(run).values(), default=0) / 1000:.1f} s",
            linearizability(run),
        ]
        for store, run in runs.items()
    ]
    header = [
        "store",
        *(f"availability in {name}" for name in clients.values()),
        "maximum staleness",
        "this run's history",
    ]
    return Table(header, rows, captions(runs.values()))


def _reads_and_writes(run: Run, clients: set[str]) -> str:
    shares = availability_by_kind(run, clients)
    return ", ".join(f"{kind}s {percent}%" for kind, percent in shares.items()) or "no request ended"


def _sides(run: Run) -> dict[str, set[str]]:
    """The clients on each side of the partition."""
    cut_off = set(run.scenario.isolated_members)
    majority, minority = set(run.scenario.clients) - cut_off, cut_off
    if len(run.scenario.isolated) > len(REGIONS) / 2:
        majority, minority = minority, majority
    return {"majority side": majority, "minority side": minority}


def model_verdicts(run: Run) -> dict[str, str]:
    """The verdict of each consistency checker, from the strongest model to the weakest."""
    history = list(run.history)
    return {
        "linearizable": check_linearizable(history, Register()).verdict,
        "sequential": check_sequential(history, Register(), budget=SEARCH).verdict,
        "causal": check_causal(history).verdict,
        "session": check_sessions(history, ("RYW", "MR")).verdict,
        "eventual": check_convergence(run.contents).verdict,
    }


def strongest_model(run: Run) -> str:
    """The first model in ``model_verdicts`` that the run satisfies."""
    return next((model for model, verdict in model_verdicts(run).items() if verdict == "ok"), "nothing")


def consistency_table(runs: Mapping[str, Run]) -> Table:
    """Every checker's verdict on every run, and the learner's ``level()`` once it is written."""
    verdicts = {store: model_verdicts(run) for store, run in runs.items()}
    models = next(iter(verdicts.values()), {})
    rows = [[store, *(WORDS[verdict] for verdict in found.values())] for store, found in verdicts.items()]
    table = Table(["store", *models], rows, captions(runs.values()))
    return _with_answers(table, "7.2", "level()", [_evidence(run).level for run in runs.values()])


def measure(connected: Mapping[str, Run], partitioned: Mapping[str, Run]) -> dict[str, Measured]:
    """The inputs of exercise 7.3 for each store, from a run without a partition and a run with one."""
    round_trip_ms = round(statistics.median(trips_ms(3)))
    measurements = {}
    for store, run in partitioned.items():
        sides = tuple((side, availability(run, clients)) for side, clients in _sides(run).items())
        latency = round(median_latency_ms(connected[store]) or 0)
        levels = strongest_model(run), strongest_model(connected[store])
        measurements[store] = Measured(store, sides, *levels, latency, round_trip_ms)  # type: ignore[call-arg]
    return measurements


def pacelc_table(connected: Mapping[str, Run], partitioned: Mapping[str, Run]) -> Table:
    """The measurements of each store, and the learner's ``place()`` once it is written."""
    measurements = list(measure(connected, partitioned).values())
    header = [
        "store",
        "availability: majority side",
        "availability: minority side",
        "model with partition",
        "median latency without",
        "model without",
    ]
    rows = [
        [
            one.store,
            *(_reads_and_writes(run, clients) for clients in _sides(run).values()),
            one.cut_level,
            f"{one.latency_ms} ms",
            one.peace_level,
        ]
        for one, run in zip(measurements, partitioned.values(), strict=True)
    ]
    caveat = "Each model is the strongest that this run satisfies, which is not a guarantee."
    table = Table(header, rows, [DEFINITION, caveat, *captions([*partitioned.values(), *connected.values()])])
    return _with_answers(table, "7.3", "place()", [one.place for one in measurements])


def _with_answers(table: Table, exercise: str, method: str, calls: Sequence[Callable[[], object]]) -> Table:
    try:
        answers = [str(call()) for call in calls]
    except NotImplementedError:
        note = f"Write exercise {exercise} and run this cell again to add a column with your {method}."
        return Table(table.header, table.rows, [*table.notes, note])
    rows = [[*row, answer] for row, answer in zip(table.rows, answers, strict=True)]
    return Table([*table.header, f"your {method}"], rows, table.notes)


def _evidence(run: Run) -> Evidence:
    seen = [
        Seen(str(op.process), op.f, op.key, op.value, op.result, op.outcome, op.invoked, op.returned)  # type: ignore[call-arg]
        for op in run.history
    ]
    return Evidence(tuple(seen), tuple(sorted(run.contents.items())))  # type: ignore[call-arg]
