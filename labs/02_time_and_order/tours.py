"""The guided tour of lab 02: hybrid logical clocks (part a) on real processes."""

from __future__ import annotations

from typing import Any

from labkit import Link, System, Tour
from labkit.notebook.tour import Run, counted

HOUR_MS = 3_600_000
"""The skew is so large that the other clocks cannot catch up between two clicks."""

clocks = Tour(
    "clocks_tour",
    "Hybrid clocks on real processes",
    "Three processes timestamp every send and receive, and their physical clocks count milliseconds. "
    "You will set one of those clocks an hour ahead, and then set it back.",
    System.of(3, "OnDemandClerk", client="Dispatcher", workload={"c1": []}),
    needs=("2.4",),
    link=Link(delay_ms=(5, 15)),
    example=("send", "n1", "n3"),
)


async def send(run: Run, sender: str, receiver: str) -> tuple[Any, Any]:
    """Send one message and check the clock condition. Return the hybrid timestamps of its two events."""
    await run.until(lambda: len(run.states(sender, receiver)) == 2, f"{sender} and {receiver} to start")
    operation = await run.call("c1", "send", sender, receiver)
    run.expect(operation.outcome == "ok", f"The message from {sender} did not reach {receiver} in time.")
    sent, received = operation.result.hybrid
    run.expect(
        sent < received,
        f"{sender} sent a message at {sent}, and {receiver} received it at {received}. "
        "That violates the clock condition: a receive must have a higher timestamp than its send.",
    )
    return sent, received


def physical(run: Run, id: str) -> int:
    """Return the reading of a node's physical clock at its latest event."""
    return int(run.states(id)[id]["physical"])


@clocks.step("Send from n1 to n2")
async def first_message(run: Run) -> str:
    sent, received = await send(run, "n1", "n2")
    return (
        f"n1 timestamped the send {sent}, and n2 timestamped the receive {received}. "
        "In each pair (l, c), l is a physical time, and the counter c orders the events with the same l."
    )


@clocks.step("Set n2 an hour ahead, and send to n3")
async def skew(run: Run) -> str:
    run.cluster.set_clock("n2", skew_ms=HOUR_MS)
    sent, received = await send(run, "n2", "n3")
    return (
        f"By the physical clocks, the message left n2 at {physical(run, 'n2')} and reached n3 at "
        f"{physical(run, 'n3')}, an hour before it was sent. The hybrid timestamps are in the right order: "
        f"{sent} for the send, and {received} for the receive."
    )


@clocks.step("Set n2 back, and send to n1")
async def set_back(run: Run) -> str:
    run.cluster.set_clock("n2", skew_ms=0)
    state = (await run.until(lambda: run.states("n2"), "n2 to start"))["n2"]
    before = state["l"], state["c"]
    sent, received = await send(run, "n2", "n1")
    run.expect(before < sent, f"n2's hybrid clock did not advance: it went from {before} to {sent}.")
    return (
        f"n2's physical clock jumped back an hour and read {physical(run, 'n2')}, but its hybrid clock "
        f"advanced from {before} to {sent}. n1 timestamped the receive {received}."
    )


@clocks.step("Kill n2 and check all messages")
async def check_messages(run: Run) -> str:
    run.cluster.crash("n2")
    await send(run, "n1", "n3")
    await send(run, "n3", "n1")
    messages = [one.result for one in run.cluster.history if one.outcome == "ok"]
    by_physical = sum(one.physical[1] <= one.physical[0] for one in messages)
    by_hybrid = sum(one.hybrid[1] <= one.hybrid[0] for one in messages)
    run.expect(not by_hybrid, f"The hybrid timestamps invert {counted(by_hybrid, 'message')}.")
    return (
        f"You killed n2 (process {run.pid('n2')}), and n1 and n3 exchanged two more messages: a logical clock "
        f"never waits for another node. Of all {len(messages)} messages, the physical timestamps invert "
        f"{by_physical}, and the hybrid timestamps invert none."
    )
