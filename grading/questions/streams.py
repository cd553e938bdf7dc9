"""Questions for lab 13: Kafka's high watermark, and event-time windows (Akidau et al., 2015).

The two watermarks are unrelated. Kafka's *high watermark* is the number of committed records. A stream
processor's *watermark* is the event time up to which it assumes that all events have arrived.

For exams and practice, ``catalog.py`` calls the generators `high_watermark` and `event_time_windows`. Each
draws a random scenario, and returns a question with parts (a), (b), ... and their worked answers. If the
scenario would make a poor question, it returns None and is called again. A `RuleParagraph` is a paragraph
that an exam may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from grading.questions.drafting import (
    Draft,
    Draw,
    RuleParagraph,
    addition,
    integer,
    listing,
    numbered,
    numbers,
    subset,
    table,
    vector,
)
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Part, Question

FOLLOWERS = ["B2", "B3", "B4"]
_WINDOW_MINUTES = 10


class _BrokerEvent(NamedTuple):
    """A follower's "fetch" from an offset, or a "remove" of it from the in-sync replica set (ISR)."""

    action: str
    follower: str
    offset: int | None = None

    def describe(self) -> str:
        if self.action == "fetch":
            return f"{self.follower} fetches from offset {self.offset}."
        return f"The controller removes {self.follower} from the ISR."


def high_watermark(draw: Draw) -> Draft | None:
    """Ask for the high watermark after each of five events, and for the records that a failover loses."""
    followers = draw.variant_order(FOLLOWERS)
    shift = draw.variant_offset(20)
    end = draw.between(12, 16) + shift
    initial_offsets = draw.sample(range(2 + shift, 9 + shift), len(followers))
    start_offsets = dict(sorted(zip(followers, initial_offsets, strict=True)))
    min_isr = draw.between(2, 3)

    offsets = dict(start_offsets)
    isr = list(followers)
    events = []
    watermarks = []
    notes = []
    for row, action in enumerate(["fetch", *draw.shuffled(["fetch"] * 3 + ["remove"])], 1):
        if action == "remove":
            follower = draw.pick(isr)
            isr.remove(follower)
            events.append(_BrokerEvent(action, follower))
        else:
            follower = draw.pick(followers)
            offsets[follower] += draw.between(1, 5)
            events.append(_BrokerEvent(action, follower, offsets[follower]))
        watermark = min(offsets[name] for name in isr)
        watermarks.append(watermark)
        held = listing(f"{name} has {offsets[name]}" for name in isr)
        notes.append(
            f"After event {row}, among the followers in the ISR, {held}. The minimum is {watermark}."
        )
    if len(set(watermarks)) < 3 or max(offsets.values()) > end:
        return None

    successor = draw.pick(isr)
    fetched = offsets[successor]
    missing = end - fetched
    rows = [[event.describe()] for event in events]
    return Draft(
        body=[
            f"Broker B1 leads a Kafka partition, and its log has {end} records, at offsets 0 to {end - 1}. "
            f"All four brokers are in the in-sync replica set (ISR), whose minimum size is {min_isr}. A "
            "fetch from offset k tells the leader that the follower has the first k records. The table "
            "shows each follower's latest fetch.",
            table(["follower", *start_offsets], [["fetched from offset", *start_offsets.values()]]),
            "The high watermark is the number of committed records. The leader learns of the numbered "
            "events in order, and no broker joins the ISR.",
            RuleParagraph("A record is committed once the leader knows that every broker in the ISR has it."),
            numbered(["event", "description"], rows),
        ],
        parts=[
            vector("What is the high watermark after each of the five events?", watermarks, notes, points=2),
            integer(
                f"B1 then crashes, and {successor} becomes the leader. It has received nothing since it "
                f"sent its latest fetch. How many of B1's {end} records are missing from the new leader's "
                "log?",
                answer=missing,
                steps=[
                    f"{successor} last fetched from offset {fetched}, so it lacks {end} − {fetched} = "
                    f"{missing} records.",
                    f"None of them was committed, because the high watermark was {watermarks[-1]}.",
                ],
            ),
        ],
        data={
            "log_end": end,
            "offsets": start_offsets,
            "min_isr": min_isr,
            "events": [list(event) for event in events],
            "successor": successor,
        },
    )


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
    wants_late_update = draw.answer_selector % 4 != 0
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


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _answers_with_commit_quorum(question: Question, follower_count: int) -> dict[str, Any]:
    """Answer as if a record were committed once `follower_count` followers have it, in the ISR or not."""
    offsets = dict(question.data["offsets"])
    watermarks = []
    for action, follower, offset in question.data["events"]:
        if action == "fetch":
            offsets[follower] = offset
        watermarks.append(sorted(offsets.values())[-follower_count])
    return {"a": watermarks}


def _new_leader_truncates(question: Question) -> dict[str, Any]:
    watermarks = question.parts[0].answer
    assert isinstance(watermarks, tuple)
    return {"b": question.data["log_end"] - watermarks[-1]}


def _answers_with_deadline(question: Question, deadline: Callable[[int], int]) -> dict[str, Any]:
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


def _published_sum_changes(question: Question) -> bool:
    _dropped, first_sum, last_sum = question.parts
    return first_sum.answer != last_sum.answer


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="13",
        sample=high_watermark,
        title="The high watermark",
        minutes=4,
        points=3,
        misconceptions={
            "a majority commits a record": lambda q: _answers_with_commit_quorum(q, follower_count=2),
            "a follower that left the ISR still counts": lambda q: _answers_with_commit_quorum(
                q, follower_count=len(FOLLOWERS)
            ),
            "a new leader keeps only committed records": _new_leader_truncates,
        },
        cases=(
            QuestionCase("the slowest follower leaves the ISR", losses=(2, 2, 1), hard=True),
            QuestionCase(
                "a removal from the ISR changes exactly one of the watermarks", losses=(2, 1, 1), hard=True
            ),
            QuestionCase("a slow follower stays in the ISR", losses=(2, 0, 0)),
        ),
    ),
    Kind(
        lab="13",
        sample=event_time_windows,
        title="Event-time windows",
        minutes=6,
        points=4,
        misconceptions={
            "a published window never changes": lambda q: _answers_with_deadline(
                q, lambda time: _window_end(time) - 1
            ),
            "lateness is measured from the event's time": lambda q: _answers_with_deadline(
                q, lambda time: time + q.data["lateness"]
            ),
        },
        cases=(
            QuestionCase("a late event changes the published sum", losses=(3, 3), hard=True),
            QuestionCase(
                "only one late event is counted, and it changes the published sum",
                losses=(2, 2),
                fits=_published_sum_changes,
                hard=True,
            ),
            QuestionCase("the late events leave the published sum unchanged", losses=(2, 0)),
        ),
    ),
)
