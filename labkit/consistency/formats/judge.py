"""Check a parsed history file, ordering its events either by line or by timestamp.

The ``check-history`` command calls `judge`. A verdict can depend on which event came first, and a file says
that in two ways, which may disagree. Unless the user chooses one:

- If the file is several clients' logs joined together, the events are merged by timestamp.
- Otherwise the order of the lines counts. If the timestamps would give another verdict on a level that
  depends on real time, the user is asked to choose.

Below, `recording` holds the parsed events. `event_order` lists their indexes by time, or is None for the
order of the lines.
"""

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
from labkit.consistency.formats.result import ANSWERS, HistoryResult
from labkit.consistency.formats.warnings import hints
from labkit.consistency.linearizability import Judgement
from labkit.consistency.models import Model
from labkit.nodes.history import History

REAL_TIME_LEVELS = ("linearizable", "bounded staleness", "strict serializable")
MERGED_NOTE = "Note: the file consists of several logs, whose events were merged by time."
MAYBE_CONCATENATED_NOTE = (
    "Note: each client's events come after all those of the previous client, and were checked in that "
    'order. If these are concatenated logs, add a precise "time" to every event.'
)
EQUAL_TIMES_NOTE = (
    "Note: events with equal times were treated as concurrent, so coarse times can hide a violation."
)
COARSE_TIMES_REASON = (
    "the verdict depends on the order of events with equal times; record times more precisely"
)


def judge(recording: HistoryBuilder, model: Model | None, level: Level, order: str = "auto") -> HistoryResult:
    """Check a recorded history against `level`.

    `order` selects how events are ordered: by "lines", by "time", or "auto" to infer the order from the file.
    """
    event_order = _choose_event_order(recording, order)
    history = recording.build(event_order)
    judgement = _check(history, model, level)

    notes = []
    is_sorted_by_time = event_order is not None
    if order == "auto" and is_sorted_by_time:
        notes.append(MERGED_NOTE)

    relies_on_real_time = level.name in REAL_TIME_LEVELS and judgement.verdict != "unknown"
    if relies_on_real_time:
        if event_order is not None:
            judgement = _downgrade_if_ties_matter(judgement, recording, event_order, model, level)
            if judgement.verdict == "ok" and has_ties(recording):
                notes.append(EQUAL_TIMES_NOTE)
        elif order == "auto":
            notes += _verify_line_order(judgement, recording, model, level)

    if judgement.verdict == "violation":
        notes += hints(recording, history, model)
    return HistoryResult(judgement, history, _line_numbers(recording, event_order), tuple(notes))


def _choose_event_order(recording: HistoryBuilder, order: str) -> list[int] | None:
    """Return the indexes of the events sorted by time, or None to keep the order of the lines."""
    if not recording.calls:
        raise BadInput("the file contains no client operations; check that the test recorded its history")
    if order == "time":
        if None in recording.times:
            line = recording.lines[recording.times.index(None)]
            raise BadInput(f"line {line}: --order time needs a time")
        return time_order(recording)
    if order == "auto" and is_concatenated(recording):
        return time_order(recording)
    return None


def _verify_line_order(
    by_lines: Judgement, recording: HistoryBuilder, model: Model | None, level: Level
) -> list[str]:
    """Test the assumption that the lines are in real-time order, and return notes on any doubt.

    Raise `BadInput` if ordering the events by their timestamps gives a different verdict.
    """
    if not is_in_time_order(recording):
        by_time = _check(recording.build(time_order(recording)), model, level)
        _require_agreement(by_lines, by_time)
    elif _lacks_times(recording) and has_clients_in_blocks(recording):
        return [MAYBE_CONCATENATED_NOTE]
    return []


def _line_numbers(recording: HistoryBuilder, event_order: list[int] | None) -> list[tuple[int, int | None]]:
    """Return the line numbers of each operation's invocation and response."""
    numbers = []
    for call in recording.calls_in(event_order):
        response_line = None if call.end is None else recording.lines[call.end]
        numbers.append((recording.lines[call.start], response_line))
    return numbers


def _lacks_times(recording: HistoryBuilder) -> bool:
    """Whether the timestamps are unusable: some are missing, or all are equal (as after rounding)."""
    return None in recording.times or len(set(recording.times)) == 1


def _check(history: History, model: Model | None, level: Level) -> Judgement:
    if any(operation.outcome == "ok" for operation in history):
        return level.check(history, model)
    return Judgement(
        "unknown", f"no operation succeeded ({len(history)} invoked), so there is nothing to check"
    )


def _downgrade_if_ties_matter(
    judgement: Judgement, recording: HistoryBuilder, event_order: list[int], model: Model | None, level: Level
) -> Judgement:
    """Downgrade a violation to "unknown" unless it holds for every order of the events with equal times."""
    if judgement.verdict == "ok":
        return judgement
    overlapping = time_order(recording, ties_overlap=True)
    if overlapping == event_order:
        return judgement
    is_certain = _check(recording.build(overlapping), model, level).verdict == "violation"
    return judgement if is_certain else Judgement("unknown", COARSE_TIMES_REASON)


def _require_agreement(by_lines: Judgement, by_time: Judgement) -> None:
    if by_lines.verdict != by_time.verdict:
        line_answer = ANSWERS[by_lines.verdict].word
        time_answer = ANSWERS[by_time.verdict].word
        raise BadInput(
            f'the lines are not in order of "time", and the verdict depends on it: {line_answer} by line '
            f"order, {time_answer} by time. Choose with --order lines or --order time"
        )
