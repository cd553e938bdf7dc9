"""Check a parsed history file, ordering its events either by line or by timestamp.

The ``check-history`` command calls `judge`. A verdict can depend on which event came first, and a file says
that in two ways, which may disagree. Unless the user chooses one:

- If the file is several clients' logs joined together, the events are merged by timestamp.
- Otherwise the order of the lines counts. If the timestamps would give another verdict on a level that
  depends on real time, the user is asked to choose. So is the user whose file has one block of lines for each
  client, and no times.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from labkit.consistency.formats.event_fields import BadInput
from labkit.consistency.formats.levels import Level
from labkit.consistency.formats.ordering import (
    has_clients_in_blocks,
    has_ties,
    is_concatenated,
    is_in_time_order,
    time_order,
)
from labkit.consistency.formats.recording import HistoryBuilder
from labkit.consistency.formats.result import ANSWERS, HistoryResult
from labkit.consistency.formats.warnings import hints
from labkit.consistency.linearizability import Judgement
from labkit.consistency.linearizability.judgement import nothing_to_check
from labkit.consistency.models import Model
from labkit.nodes.history import History

REAL_TIME_LEVELS = ("linearizable", "bounded staleness", "strict serializable")
MERGED_NOTE = "Note: the file consists of several logs, whose events were merged by time."
MAYBE_CONCATENATED = (
    "each client's events come after all those of the previous client, so these may be separate logs. Add a "
    'precise "time" to every event, or pass --order lines if the clients really ran one after the other'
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
    if not recording.calls:
        raise BadInput("the file contains no client operations; check that the test recorded its history")
    checker = _RecordingChecker(recording, model, level)
    if order == "time":
        _require_times(recording)
        return checker.by_time()
    if order != "auto":
        return checker.by_lines()
    if is_concatenated(recording):
        return checker.by_time(MERGED_NOTE)
    return checker.by_lines_if_times_agree()


@dataclass(frozen=True)
class _RecordingChecker:
    """Checks the parsed events in `recording`. An `event_order` lists their indexes, sorted by time."""

    recording: HistoryBuilder
    model: Model | None
    level: Level

    def by_lines(self) -> HistoryResult:
        history = self.recording.build()
        return self._result(self._check(history), history, notes=[])

    def by_lines_if_times_agree(self) -> HistoryResult:
        """Check in the order of the lines. Raise `BadInput` if that may not be the order of the events."""
        recording = self.recording
        history = recording.build()
        judgement = self._check(history)
        if self._relies_on_real_time(judgement):
            if not is_in_time_order(recording):
                by_time = self._check(recording.build(time_order(recording)))
                _require_agreement(judgement, by_time)
            elif _lacks_times(recording) and has_clients_in_blocks(recording):
                raise BadInput(MAYBE_CONCATENATED)
        return self._result(judgement, history, notes=[])

    def by_time(self, *notes: str) -> HistoryResult:
        """Check in the order of the timestamps. The result's notes start with `notes`."""
        event_order = time_order(self.recording)
        history = self.recording.build(event_order)
        judgement = self._check(history)
        if self._relies_on_real_time(judgement):
            if judgement.verdict == "ok" and has_ties(self.recording):
                notes = (*notes, EQUAL_TIMES_NOTE)
            elif judgement.verdict == "violation" and self._violation_depends_on_ties(event_order):
                judgement = Judgement("unknown", COARSE_TIMES_REASON)
        return self._result(judgement, history, notes, event_order)

    def _violation_depends_on_ties(self, event_order: list[int]) -> bool:
        """Whether another order of the events with equal times might avoid the violation."""
        overlapping = time_order(self.recording, ties_overlap=True)
        if overlapping == event_order:
            return False
        return self._check(self.recording.build(overlapping)).verdict != "violation"

    def _relies_on_real_time(self, judgement: Judgement) -> bool:
        return self.level.name in REAL_TIME_LEVELS and judgement.verdict != "unknown"

    def _check(self, history: History) -> Judgement:
        if any(operation.outcome == "ok" for operation in history):
            return self.level.check(history, self.model)
        return nothing_to_check(history)

    def _result(
        self,
        judgement: Judgement,
        history: History,
        notes: Sequence[str],
        event_order: list[int] | None = None,
    ) -> HistoryResult:
        if judgement.verdict == "violation":
            notes = [*notes, *hints(self.recording, history, self.model)]
        lines = _line_numbers(self.recording, event_order)
        servers = [call.server for call in self.recording.calls_in(event_order)]
        faults = [] if event_order else self.recording.faults  # merged events are not in line order
        return HistoryResult(judgement, history, lines, tuple(notes), servers, faults)


def _require_times(recording: HistoryBuilder) -> None:
    if None in recording.times:
        line = recording.lines[recording.times.index(None)]
        raise BadInput(f"line {line}: --order time needs a time")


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


def _require_agreement(by_lines: Judgement, by_time: Judgement) -> None:
    if by_lines.verdict != by_time.verdict:
        line_answer = ANSWERS[by_lines.verdict].word
        time_answer = ANSWERS[by_time.verdict].word
        raise BadInput(
            f'the lines are not in order of "time", and the verdict depends on it: {line_answer} by line '
            f"order, {time_answer} by time. Choose with --order lines or --order time"
        )
