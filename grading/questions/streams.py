"""Questions for lab 13: Kafka's high watermark, and event-time windows (Akidau et al., 2015)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from grading.questions.drafting import (
    Draft,
    Draw,
    Rule,
    integer,
    listing,
    numbered,
    numbers,
    subset,
    table,
    vector,
)
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

FOLLOWERS = ["B2", "B3", "B4"]


def high_watermark(draw: Draw) -> Draft | None:
    followers, shift = draw.order(FOLLOWERS), draw.shift(20)
    end = draw.between(12, 16) + shift
    start = dict(sorted(zip(followers, draw.sample(range(2 + shift, 9 + shift), 3), strict=True)))
    offsets, isr, mark = dict(start), list(followers), min(start.values())
    minimum = draw.between(2, 3)
    events: list[list] = []
    marks, notes = [], []
    for row, action in enumerate(["fetch", *draw.shuffled(["fetch"] * 3 + ["remove"])], 1):
        if action == "remove":
            events.append([action, draw.pick(isr), None])
            isr.remove(events[-1][1])
        else:
            follower = draw.pick(followers)
            offsets[follower] += draw.between(1, 5)
            events.append([action, follower, offsets[follower]])
        mark = min(offsets[name] for name in isr)
        marks.append(mark)
        held = listing(f"{name} has {offsets[name]}" for name in isr)
        notes.append(f"After event {row}, among the followers in the ISR, {held}. The minimum is {mark}.")
    if len(set(marks)) < 3 or max(offsets.values()) > end:
        return None
    successor = draw.pick(isr)
    rows = [
        [
            f"{name} fetches from offset {offset}."
            if offset
            else f"The controller removes {name} from the ISR."
        ]
        for _, name, offset in events
    ]
    kept = offsets[successor]
    return Draft(
        [
            f"Broker B1 leads a Kafka partition, and its log has {end} records, at offsets 0 to {end - 1}. "
            f"All four brokers are in the in-sync replica set (ISR), whose minimum size is {minimum}. A "
            "fetch from offset k tells the leader that the follower has the first k records. The table "
            "shows each follower's latest fetch.",
            table(["follower", *start], [["fetched from offset", *start.values()]]),
            "The high watermark is the number of committed records. The leader learns of the numbered "
            "events in order, and no broker joins the ISR.",
            Rule("A record is committed once the leader knows that every broker in the ISR has it."),
            numbered(["event", "description"], rows),
        ],
        [
            vector("What is the high watermark after each of the five events?", marks, notes, 2),
            integer(
                f"B1 then crashes, and {successor} becomes the leader. It has received nothing since it "
                f"sent its latest fetch. How many of B1's {end} records are missing from the new leader's "
                "log?",
                end - kept,
                [
                    f"{successor} last fetched from offset {kept}, so it lacks {end} − {kept} = "
                    f"{end - kept} records.",
                    f"None of them was committed, because the high watermark was {mark}.",
                ],
            ),
        ],
        {"log_end": end, "offsets": start, "min_isr": minimum, "events": events, "successor": successor},
    )


def event_time_windows(draw: Draw) -> Draft | None:
    bound, lateness = draw.between(1, 4), draw.between(2, 5)
    amounts = draw.order(range(1, 10))
    events = [
        [max(0, 6 + 3 * i - draw.pick([0, 0, 1, 2, 5, 8, 11, 14, 17])), draw.pick(amounts)] for i in range(9)
    ]
    end = draw.pick([10, 20])
    mark, dropped, notes = events[0][0] - bound, [], []
    counted: list[int] = []
    first: list[int] = []
    closing = 0
    for row, (time, amount) in enumerate(events, 1):
        window_end = time // 10 * 10 + 10
        if mark == window_end + lateness:
            return None  # stream processors differ on whether an event at exactly this limit is dropped
        is_dropped = mark > window_end + lateness
        if mark >= window_end:
            notes.append(
                f"Event {row} arrives at watermark {mark}, which is {mark - window_end} past the end of its "
                f"window, so it is {'dropped' if is_dropped else 'still counted'}."
            )
        if is_dropped:
            dropped.append(str(row))
        elif window_end == end:
            counted.append(amount)
        mark = max(mark, time - bound)
        if mark >= end and not closing:
            closing, first = row, list(counted)
    if not 1 <= len(dropped) <= 3 or len(first) < 2 or (first == counted) != (draw.case % 4 == 0):
        return None
    window, updates = f"[{end - 10}, {end})", counted[len(first) :]
    return Draft(
        [
            "A stream processor sums amounts in tumbling event-time windows of 10 minutes: [0, 10), [10, "
            "20), and so on. A window includes its start and excludes its end. These events arrive from "
            "one source, in the order shown.",
            table(
                ["event", *numbers(9)],
                [
                    ["event time", *(time for time, _ in events)],
                    ["amount", *(amount for _, amount in events)],
                ],
            ),
            "After handling each event, the processor sets the watermark to the highest event time so far "
            f"minus {bound}. It first publishes a window's sum when the watermark reaches or passes the "
            f"window's end, and publishes it again whenever it changes. The allowed lateness is {lateness} "
            "minutes.",
            Rule(
                "An event is dropped if, when it arrives, the watermark is past the end of its window by "
                "more than the allowed lateness. Any other event is added to its window."
            ),
        ],
        [
            subset(
                "Which events are dropped?",
                numbers(9),
                dropped,
                [*notes, "Every other event arrives before the watermark reaches the end of its window."],
            ),
            integer(
                f"What is the first sum published for the window {window}?",
                sum(first),
                [
                    f"Event {closing} moves the watermark to {events[closing - 1][0] - bound}, the first "
                    f"value that is at least {end}.",
                    f"By then, the window holds {' + '.join(map(str, first))} = {sum(first)}.",
                ],
            ),
            integer(
                f"What is the last sum published for the window {window}?",
                sum(counted),
                [
                    "Late events within the allowed lateness are added to the first sum: "
                    f"{' + '.join(map(str, [sum(first), *updates]))} = {sum(counted)}."
                    if updates
                    else f"No later event is added to this window, so its sum stays {sum(first)}."
                ],
            ),
        ],
        {"bound": bound, "lateness": lateness, "events": events, "window_end": end},
    )


def _committing_at(question: Question, copies: int) -> dict[str, Any]:
    """Answer as if a record were committed once `copies` followers have it, whether in the ISR or not."""
    offsets, marks = dict(question.data["offsets"]), []
    for _, follower, offset in question.data["events"]:
        offsets[follower] = offset or offsets[follower]
        marks.append(sorted(offsets.values())[-copies])
    return {"a": marks}


def _new_leader_truncates(question: Question) -> dict[str, Any]:
    marks: Any = question.parts[0].answer
    return {"b": question.data["log_end"] - marks[-1]}


def _dropping(question: Question, deadline: Callable[[int], int]) -> dict[str, Any]:
    """Answer as if an event were dropped once the watermark has passed the `deadline` of its event time."""
    data, dropped, total = question.data, [], 0
    mark = data["events"][0][0] - data["bound"]
    for row, (time, amount) in enumerate(data["events"], 1):
        if mark > deadline(time):
            dropped.append(row)
        elif data["window_end"] - 10 <= time < data["window_end"]:
            total += amount
        mark = max(mark, time - data["bound"])
    return {"a": dropped, "c": total}


KINDS = (
    Kind(
        "13",
        high_watermark,
        "The high watermark",
        minutes=4,
        points=3,
        misconceptions={
            "a majority commits a record": lambda q: _committing_at(q, 2),
            "a follower that left the ISR still counts": lambda q: _committing_at(q, len(FOLLOWERS)),
            "a new leader keeps only committed records": _new_leader_truncates,
        },
        cases=(
            Case("the slowest follower leaves the ISR", (2, 2, 1), hard=True),
            Case("a removal from the ISR changes exactly one of the watermarks", (2, 1, 1), hard=True),
            Case("a slow follower stays in the ISR", (2, 0, 0)),
        ),
    ),
    Kind(
        "13",
        event_time_windows,
        "Event-time windows",
        minutes=6,
        points=4,
        misconceptions={
            "a published window never changes": lambda q: _dropping(q, lambda time: time // 10 * 10 + 9),
            "lateness is measured from the event's time": lambda q: _dropping(
                q, lambda time: time + q.data["lateness"]
            ),
        },
        cases=(
            Case("a late event changes the published sum", (3, 3), hard=True),
            Case(
                "only one late event is counted, and it changes the published sum",
                (2, 2),
                lambda q: q.parts[1].answer != q.parts[2].answer,
                hard=True,
            ),
            Case("the late events leave the published sum unchanged", (2, 0)),
        ),
    ),
)
