"""A question on event-time windows (Akidau et al., 2015).

A stream processor's *watermark* is the event time up to which it assumes that all events have arrived. At
watermark 12, an event of the window [0, 10) is 2 minutes late. An allowed lateness of 3 still counts it.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from grading.questions.drafting import Draft, Draw, RuleParagraph, addition, integer, numbers, subset, table
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Part, Question

_WINDOW_MINUTES = 10


class _StreamEvent(NamedTuple):
    time: int
    amount: int


@dataclass
class _WindowRun:
    """The events that a stream processor drops, and the history of the one window that is asked about."""

    dropped_rows: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    on_time_amounts: list[int] = field(default_factory=list)
    late_amounts: list[int] = field(default_factory=list)
    """The amounts that are added after the window was first published."""
    closing_row: int | None = None
    """The event after which the window is first published, or None if it never is."""


def event_time_windows(draw: Draw) -> Draft | None:
    """Ask which late events are dropped, and for the first and the last sum published for one window."""
    bound = draw.between(1, 4)  # the out-of-orderness bound, in minutes
    lateness = draw.between(2, 5)
    events = _draw_stream(draw)
    end = draw.pick([10, 20])

    run = _process(events, bound, lateness, end)
    if run is None or run.closing_row is None:
        return None
    if not 1 <= len(run.dropped_rows) <= 3 or len(run.on_time_amounts) < 2:
        return None
    wants_late_update = draw.target([False, True, True, True])
    if bool(run.late_amounts) != wants_late_update:
        return None

    window = f"[{end - _WINDOW_MINUTES}, {end})"
    closing_watermark = events[run.closing_row - 1].time - bound
    return Draft(
        body=[
            "A stream processor sums amounts in tumbling event-time windows of 10 minutes: [0, 10), [10, "
            "20), and so on. A window includes its start and excludes its end. These events arrive from "
            "one source, in the order shown.",
            table(
                ["event", *numbers(len(events))],
                [
                    ["event time", *(time for time, _ in events)],
                    ["amount", *(amount for _, amount in events)],
                ],
            ),
            "After handling each event, the processor sets the watermark to the highest event time so far "
            f"minus {bound}. It first publishes a window's sum when the watermark reaches or passes the "
            f"window's end, and publishes it again whenever it changes. The allowed lateness is {lateness} "
            "minutes.",
            RuleParagraph(
                "An event is dropped if, when it arrives, the watermark is past the end of its window by "
                "more than the allowed lateness. Any other event is added to its window."
            ),
        ],
        parts=[
            subset(
                "Which events are dropped?",
                options=numbers(len(events)),
                answer=run.dropped_rows,
                steps=[
                    *run.notes,
                    "Every other event arrives before the watermark reaches the end of its window.",
                ],
            ),
            integer(
                f"What is the first sum published for the window {window}?",
                answer=sum(run.on_time_amounts),
                steps=[
                    f"Event {run.closing_row} moves the watermark to {closing_watermark}, the first "
                    f"value that is at least {end}.",
                    f"By then, the window holds {addition(run.on_time_amounts)}.",
                ],
            ),
            _last_sum_part(window, run),
        ],
        data={
            "bound": bound,
            "lateness": lateness,
            "events": [list(event) for event in events],
            "window_end": end,
        },
    )


def _window_end(time: int) -> int:
    return (time // _WINDOW_MINUTES + 1) * _WINDOW_MINUTES


def _draw_stream(draw: Draw) -> list[_StreamEvent]:
    """Draw nine events that arrive three minutes apart, each after a random delay."""
    amounts = draw.variant_order(range(1, 10))
    events = []
    for arrival in range(6, 31, 3):
        delay = draw.pick([0, 0, 1, 2, 5, 8, 11, 14, 17])
        events.append(_StreamEvent(time=max(0, arrival - delay), amount=draw.pick(amounts)))
    return events


def _process(events: list[_StreamEvent], bound: int, lateness: int, asked_end: int) -> _WindowRun | None:
    """Process the events, and follow the window that ends at `asked_end`.

    The watermark trails the highest event time by `bound`. A window still accepts events until the watermark
    is `lateness` past its end. Return None if the outcome would be ambiguous.
    """
    run = _WindowRun()
    watermark = events[0].time - bound
    for row, event in enumerate(events, 1):
        overdue = watermark - _window_end(event.time)
        if overdue == lateness:
            return None  # stream processors differ on whether an event at exactly this limit is dropped
        is_late = overdue >= 0
        is_dropped = overdue > lateness
        if is_late:
            outcome = "dropped" if is_dropped else "still counted"
            run.notes.append(
                f"Event {row} arrives at watermark {watermark}, which is {overdue} past the end of its "
                f"window, so it is {outcome}."
            )

        if is_dropped:
            run.dropped_rows.append(str(row))
        elif _window_end(event.time) == asked_end:
            amounts = run.late_amounts if is_late else run.on_time_amounts
            amounts.append(event.amount)

        watermark = max(watermark, event.time - bound)
        if watermark >= asked_end and run.closing_row is None:
            run.closing_row = row
    return run


def _last_sum_part(window: str, run: _WindowRun) -> Part:
    first_sum = sum(run.on_time_amounts)
    amounts = [first_sum, *run.late_amounts]
    if run.late_amounts:
        note = f"Late events within the allowed lateness are added to the first sum: {addition(amounts)}."
    else:
        note = f"No later event is added to this window, so its sum stays {first_sum}."
    return integer(f"What is the last sum published for the window {window}?", sum(amounts), [note])


def _published_sum_changes(question: Question) -> bool:
    _dropped, first_sum, last_sum = question.parts
    return first_sum.answer != last_sum.answer


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_deadline(question: Question, deadline: Callable[[int], int]) -> AnswersByPart:
    """Answer as if an event were dropped once the watermark has passed the `deadline` of its event time."""
    data = question.data
    first_time, _ = data["events"][0]
    watermark = first_time - data["bound"]
    dropped = []
    total = 0
    for row, (time, amount) in enumerate(data["events"], 1):
        if watermark > deadline(time):
            dropped.append(row)
        elif _window_end(time) == data["window_end"]:
            total += amount
        watermark = max(watermark, time - data["bound"])
    return {"a": dropped, "c": total}


def _windows_are_final(question: Question) -> AnswersByPart:
    return _answers_with_deadline(question, lambda time: _window_end(time) - 1)


def _lateness_from_event_time(question: Question) -> AnswersByPart:
    return _answers_with_deadline(question, lambda time: time + question.data["lateness"])


EVENT_TIME_WINDOWS = Kind(
    lab="13",
    sample=event_time_windows,
    title="Event-time windows",
    minutes=6,
    points=4,
    misconceptions={
        "a published window never changes": _windows_are_final,
        "lateness is measured from the event's time": _lateness_from_event_time,
    },
    # To fit a case, a question must make each misconception cost exactly the points in `points_lost_by`.
    cases=(
        QuestionCase(
            "a late event changes the published sum",
            points_lost_by={_windows_are_final: 3, _lateness_from_event_time: 3},
            hard=True,
        ),
        QuestionCase(
            "only one late event is counted, and it changes the published sum",
            points_lost_by={_windows_are_final: 2, _lateness_from_event_time: 2},
            fits=_published_sum_changes,
            hard=True,
        ),
        QuestionCase(
            "the late events leave the published sum unchanged",
            points_lost_by={_windows_are_final: 2, _lateness_from_event_time: 0},
        ),
    ),
)
