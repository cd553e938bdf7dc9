"""Check a parsed history file, ordering its events either by line or by timestamp."""

from __future__ import annotations

from labkit.consistency.formats.levels import Level
from labkit.consistency.formats.ordering import (
    has_clients_in_blocks,
    has_ties,
    is_concatenated,
    is_in_time_order,
    time_order,
)
from labkit.consistency.formats.recording import BadInput, HistoryBuilder
from labkit.consistency.formats.result import ANSWERS, Result
from labkit.consistency.formats.warnings import hints
from labkit.consistency.linearizability import Judgement
from labkit.consistency.models import Model
from labkit.nodes.history import History

REAL_TIME_LEVELS = ("linearizable", "bounded staleness", "strict serializable")
MERGED = "Note: the file consists of several logs, whose events were merged by time."
MAYBE_CONCATENATED = (
    "Note: each client's events come after all those of the previous client, and were checked in that "
    'order. If these are concatenated logs, add a precise "time" to every event.'
)
TIES = "Note: events with equal times were treated as concurrent, so coarse times can hide a violation."
COARSE_TIMES = "the verdict depends on the order of events with equal times; record times more precisely"


def judge(recording: HistoryBuilder, model: Model | None, level: Level, order: str = "auto") -> Result:
    """Check a recorded history against `level`.

    `order` selects how events are ordered: by "lines", by "time", or "auto" to infer the order from the file.
    """
    if not recording.calls:
        raise BadInput("the file contains no client operations; check that the test recorded its history")
    if order == "time" and None in recording.times:
        raise BadInput(f"line {recording.lines[recording.times.index(None)]}: --order time needs a time")
    is_merged = order == "auto" and is_concatenated(recording)
    events = time_order(recording) if is_merged or order == "time" else None
    history = recording.build(events)
    judgement = _check(history, model, level)
    notes = [MERGED] if is_merged else []
    if level.name in REAL_TIME_LEVELS and judgement.verdict != "unknown":
        if events is not None:
            judgement = _unless_ties_matter(judgement, recording, events, model, level)
            if judgement.verdict == "ok" and has_ties(recording):
                notes.append(TIES)
        elif order == "auto" and not is_in_time_order(recording):
            _require_agreement(judgement, _check(recording.build(time_order(recording)), model, level))
        elif order == "auto" and _lacks_times(recording) and has_clients_in_blocks(recording):
            notes.append(MAYBE_CONCATENATED)
    if judgement.verdict == "violation":
        notes += hints(recording, history, model)
    line = recording.lines
    lines = [(line[c.start], None if c.end is None else line[c.end]) for c in recording.calls_in(events)]
    return Result(judgement, history, lines, tuple(notes))


def _lacks_times(recording: HistoryBuilder) -> bool:
    """Whether the timestamps are unusable: some are missing, or all are equal (as after rounding)."""
    return None in recording.times or len(set(recording.times)) == 1


def _check(history: History, model: Model | None, level: Level) -> Judgement:
    if any(operation.outcome == "ok" for operation in history):
        return level.check(history, model)
    return Judgement(
        "unknown", f"no operation succeeded ({len(history)} invoked), so there is nothing to check"
    )


def _unless_ties_matter(
    judgement: Judgement, recording: HistoryBuilder, events: list[int], model: Model | None, level: Level
) -> Judgement:
    """Downgrade a violation to "unknown" unless it holds for every order of the events with equal times."""
    if judgement.verdict == "ok" or (overlapping := time_order(recording, ties_overlap=True)) == events:
        return judgement
    is_certain = _check(recording.build(overlapping), model, level).verdict == "violation"
    return judgement if is_certain else Judgement("unknown", COARSE_TIMES)


def _require_agreement(by_lines: Judgement, by_time: Judgement) -> None:
    if by_lines.verdict != by_time.verdict:
        one, other = (ANSWERS[judgement.verdict][1] for judgement in (by_lines, by_time))
        raise BadInput(
            f'the lines are not in order of "time", and the verdict depends on it: {one} by line order, '
            f"{other} by time. Choose with --order lines or --order time"
        )
