"""The guided tour of lab 02: hybrid logical clocks (part a) on real processes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from labkit import Link, System, Tour
from labkit.figures import counted
from labkit.testing import Mark, Run, Show, Text

Timestamp = tuple[int, int]
NODES = ("n1", "n2", "n3")
HOUR_MS = 3_600_000
"""The skew is so large that the other clocks cannot catch up between two clicks."""


def clock_time(ms: float) -> Text:
    """Format milliseconds as a time of day, such as 1:00:02.345."""
    minutes, rest_ms = divmod(int(ms), 60_000)
    hours, minutes = divmod(minutes, 60)
    return Text(f"{hours}:{minutes:02}:{rest_ms / 1000:06.3f}")


def hybrid_time(timestamp: Any) -> Text:
    """Format a pair (l, c). A wrong clock may return any other value."""
    match timestamp:
        case (int(ms), counter):
            return Text(f"({clock_time(ms)}, {counter})")
    return Text(repr(timestamp))


def messages(cluster: Any) -> dict[Text, Any]:
    """Return the operations whose messages have arrived, by the heading of their column."""
    arrived = [operation for operation in cluster.history if operation.outcome == "ok"]
    return {
        Text(f"{number}. {operation.key} → {operation.value}"): operation
        for number, operation in enumerate(arrived, 1)
    }


def timestamps_by_node(cluster: Any) -> dict[str, dict[str, Any]]:
    """Return both timestamps of each node's sends and receives, by message."""
    found: dict[str, dict[str, Any]] = {id: {"physical_times": {}, "hybrid_times": {}} for id in NODES}
    for column, operation in messages(cluster).items():
        for end, id in enumerate((operation.key, operation.value)):
            found[id]["physical_times"][column] = clock_time(operation.result.physical[end])
            found[id]["hybrid_times"][column] = hybrid_time(operation.result.hybrid[end])
    return found


def show_timestamps(_id: str, _state: Mapping[str, Any], show: Show) -> None:
    """Declare one column for each message."""
    show.table("physical_times", "physical timestamps, by message")
    show.table("hybrid_times", "hybrid timestamps (l, c), by message")


def card(_id: str, state: Mapping[str, Any]) -> dict[str, str]:
    """Show the hybrid timestamp of a node's latest event."""
    latest = ["no event yet", *state["hybrid_times"].values()][-1]
    return {"hybrid_times": str(latest), "caption": "hybrid clock"}


clocks = Tour(
    "clocks_tour",
    "Hybrid clocks on real processes",
    "Three processes timestamp every send and receive, and their physical clocks start at 0:00:00. "
    "You will set one of those clocks an hour ahead, and then set it back.",
    System.of(NODES, "OnDemandClerk", client="Dispatcher", workload={"c1": []}),
    needs=("2.4",),
    link=Link(delay_ms=(5, 15)),
    monitor=timestamps_by_node,
    display=show_timestamps,
    card=card,
    request=lambda send: (f"{send.key} → {send.value}", "delivered"),
    heading="Nodes",
    example=("send", "n1", "n3"),
    operations={"send": ({*NODES}, {*NODES})},
    field_labels=("sender", "receiver"),
)


class ClockEvent(NamedTuple):
    """A send or a receive, with its two timestamps, and the hybrid one of the node's `previous` event."""

    node: str
    physical: int
    hybrid: Timestamp
    previous: Timestamp


def latest_timestamp(run: Run, id: str) -> Any:
    """Return the hybrid timestamp of a node's latest event since it started."""
    timestamps = run.cluster.observe(id).get("stamps")
    return timestamps[-1] if timestamps else (0, 0)


def expect_hybrid_time(run: Run, event: ClockEvent, mark: Mark, received: Timestamp = (0, 0)) -> None:
    """End the tour unless an event advances the hybrid clock, and its l is a physical time."""
    observed = f"{event.node} timestamped an event {hybrid_time(event.hybrid)}"
    run.expect(
        event.hybrid[0] >= event.physical,
        f"{observed} while its physical clock read {clock_time(event.physical)}. "
        "The l of a hybrid clock must never be behind physical time.",
        marks=[mark],
    )
    run.expect(
        event.hybrid > event.previous,
        f"{observed}, and its previous event {hybrid_time(event.previous)}. "
        "A hybrid clock must advance at every event, even if the physical clock does not.",
        marks=[mark],
    )
    seen_ms = max(event.physical, event.previous[0], received[0])
    run.expect(
        event.hybrid[0] <= seen_ms,
        f"{observed}, but the highest physical time that it has seen is {clock_time(seen_ms)}. "
        "Until physical time passes l, only the counter c may advance.",
        marks=[mark],
    )


async def send(run: Run, sender: str, receiver: str) -> tuple[ClockEvent, ClockEvent]:
    """Send one message, check its timestamps, and return its send and its receive."""
    ends = sender, receiver
    await run.until(lambda: all(map(run.cluster.observe, ends)), f"{sender} and {receiver} to start")
    previous = [latest_timestamp(run, id) for id in ends]
    operation = await run.call("c1", "send", sender, receiver)
    run.expect(operation.outcome == "ok", f"The message from {sender} did not reach {receiver} in time.")
    sent, received = map(ClockEvent, ends, operation.result.physical, operation.result.hybrid, previous)
    *_, column = messages(run.cluster)
    at_sender, at_receiver = (Mark(id, "hybrid_times", column) for id in ends)
    expect_hybrid_time(run, sent, at_sender)
    run.expect(
        sent.hybrid < received.hybrid,
        f"{sender} sent a message at {hybrid_time(sent.hybrid)}, and {receiver} received it at "
        f"{hybrid_time(received.hybrid)}. "
        "That violates the clock condition: a receive must have a higher timestamp than its send.",
        marks=[at_receiver],
    )
    expect_hybrid_time(run, received, at_receiver, sent.hybrid)
    return sent, received


def draw(run: Run, sent: ClockEvent, received: ClockEvent, remarks: tuple[str, str] = ("", "")) -> None:
    """Draw the step's message, with both timestamps at each end, below the `remarks`."""
    labels = {"Timestamped": lambda message: str(hybrid_time(message.sent.stamp))}
    run.draw(run.sent("Timestamped"), lanes=NODES, labels=labels)
    for kind, event, remark in zip(("send", "deliver"), (sent, received), remarks, strict=True):
        lines = remark, f"physical {clock_time(event.physical)}", f"hybrid {hybrid_time(event.hybrid)}"
        run.note(run.first(kind, "Timestamped"), "\n".join(filter(None, lines)))


@clocks.step("Send from n1 to n2")
async def first_message(run: Run) -> str:
    sent, received = await send(run, "n1", "n2")
    draw(run, sent, received)
    return (
        f"n1 timestamped the send {hybrid_time(sent.hybrid)}, and n2 timestamped the receive "
        f"{hybrid_time(received.hybrid)}. "
        "In each pair (l, c), l is a physical time, and the counter c orders the events with the same l."
    )


@clocks.step("Set n2 an hour ahead, and send to n3")
async def skew(run: Run) -> str:
    run.cluster.set_clock("n2", skew_ms=HOUR_MS)
    sent, received = await send(run, "n2", "n3")
    draw(run, sent, received, ("clock is an hour ahead", "only hybrid is after the send"))
    return (
        f"By the physical clocks, the message left n2 at {clock_time(sent.physical)} and reached n3 at "
        f"{clock_time(received.physical)}, an hour before it was sent. The hybrid timestamps are in the "
        f"right order: {hybrid_time(sent.hybrid)} for the send, and {hybrid_time(received.hybrid)} for the "
        "receive."
    )


@clocks.step("Set n2 back, and send to n1")
async def set_back(run: Run) -> str:
    run.cluster.set_clock("n2", skew_ms=0)
    sent, received = await send(run, "n2", "n1")
    draw(run, sent, received, ("clock was set back an hour", ""))
    return (
        f"n2's physical clock jumped back an hour and read {clock_time(sent.physical)}, but its hybrid clock "
        f"advanced from {hybrid_time(sent.previous)} to {hybrid_time(sent.hybrid)}. "
        f"n1 timestamped the receive {hybrid_time(received.hybrid)}."
    )


@clocks.step("Kill n2 and check all messages", shows=["tables"])
async def check_messages(run: Run) -> str:
    run.cluster.crash("n2")
    await send(run, "n1", "n3")
    results = [operation.result for operation in messages(run.cluster).values()]
    by_physical = sum(result.physical[1] <= result.physical[0] for result in results)
    by_hybrid = sum(result.hybrid[1] <= result.hybrid[0] for result in results)
    run.expect(not by_hybrid, f"The hybrid timestamps invert {counted(by_hybrid, 'message')}.")
    return (
        "You killed n2, and n1 sent one more message to n3: a logical clock "
        f"never waits for another node. Of all {len(results)} messages, the physical timestamps invert "
        f"{by_physical}, and the hybrid timestamps invert none."
    )
