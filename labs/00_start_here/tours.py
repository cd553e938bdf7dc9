"""The guided tour of lab 00: the naive election survives a crash, but not a partition."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, System, Tour
from labkit.figures import duration
from labkit.testing import Event, Run, Show, one_per_link

NODES = ("n1", "n2", "n3", "n4", "n5")
LEFT, RIGHT = NODES[:2], NODES[2:]
WATCH_MS = 1000
ROUND_MS = 150
"""In this time, every node sends a heartbeat."""


def show_crew(_id: str, state: Mapping[str, Any], show: Show) -> None:
    show.field("captain", "follows", agrees=True)
    show.field("heard", "does not suspect")
    show.leads(state["role"] == "captain")


def card(id: str, state: Mapping[str, Any]) -> dict[str, str]:
    return {"captain": "leader" if state["captain"] == id else f"follows {state['captain']}"}


naive_election = Tour(
    "naive_election_tour",
    "Five nodes choose a leader",
    "Each box is a node, which runs as a process on your machine. "
    "Every step draws the messages between them, with time running from left to right.",
    System.of(NODES, "Crew"),
    link=Link(delay_ms=(2, 12)),
    display=show_crew,
    card=card,
    heading="Nodes",
    shows_flaw=True,
)


def all_follow(run: Run, leader: str, ids: Sequence[str] = NODES) -> bool:
    captains = [state["captain"] for state in run.states(*ids).values()]
    return captains == [leader] * len(ids)


def detection_time(run: Run, observers: Sequence[str], suspects: Sequence[str]) -> str:
    """Return the time from this step's fault until the last of the `observers` timed out on the `suspects`."""
    fault, *_ = run.events("crash", "net")
    timeouts = [event for event in run.events("timer") if event.node in observers and event.data in suspects]
    return duration(max((run.ms_until(event, since=fault) for event in timeouts), default=0))


def claims(run: Run, id: str) -> list[Event]:
    """Return the heartbeats in which a node names itself as the leader."""
    return [event for event in run.sent("Hello") if event.node == event.data.captain == id]


async def draw_takeover(run: Run, new: str, observers: Sequence[str]) -> None:
    """Draw the heartbeats of n1, the timeouts of the `observers`, and the first heartbeat of the `new` leader."""
    await run.sleep(ROUND_MS)
    timeouts = [event for event in run.events("timer") if event.node in observers and event.data == "n1"]
    until_ms = min(map(run.ms_until, timeouts), default=0)
    run.draw(send for send in claims(run, "n1") if run.ms_until(send) < until_ms)
    run.draw(one_per_link(claims(run, new)))
    for id in observers:
        run.timer(run.first("timer", "n1", at=id), "no heartbeat from n1")


@naive_election.step("Watch the heartbeats")
async def watch(run: Run) -> str:
    await run.sleep(WATCH_MS)
    heartbeats = sum(run.ms_until(event) <= WATCH_MS for event in run.sent("Hello"))
    rounds = round(heartbeats / (len(NODES) * (len(NODES) - 1)))
    await run.until(lambda: all_follow(run, "n1"), "all nodes to follow n1")
    run.draw(one_per_link(claims(run, "n1")))
    run.draw(one_per_link([event for event in run.sent("Hello") if event.node == "n4"][len(NODES) - 1 :]))
    return (
        f"Each node broadcast a heartbeat about {rounds} times in {duration(WATCH_MS)}. "
        "All five follow n1, the lowest-numbered node."
    )


@naive_election.step("Kill n1")
async def kill(run: Run) -> str:
    await run.until(lambda: run.first("deliver", peer="n1") and claims(run, "n1"), "a heartbeat from n1")
    run.cluster.crash("n1")
    await run.until(lambda: all_follow(run, "n2", NODES[1:]), "the others to follow n2")
    await draw_takeover(run, "n2", NODES[1:])
    run.reveal("after_crash", "timeout")
    delay = detection_time(run, NODES[1:], ["n1"])
    return (
        f"Process {run.pid('n1')} was killed, and {delay} later the other four all followed n2. "
        "There was no vote: each of them timed out on n1 and reached the same conclusion."
    )


@naive_election.step("Restart n1")
async def restart(run: Run) -> str:
    run.cluster.restart("n1")
    await run.until(lambda: all_follow(run, "n1"), "all nodes to follow n1")
    run.draw(one_per_link(claims(run, "n1")))
    run.note(run.first("deliver", at="n2", peer="n1"), "n1 is back: steps down")
    return (
        f"n1 is back as process {run.pid('n1')}, and its heartbeats made it the leader again. "
        "So far, the protocol seems to work."
    )


@naive_election.step("Partition the network")
async def partition(run: Run) -> str:
    await run.until(lambda: claims(run, "n1"), "a heartbeat from n1")
    run.cluster.partition(LEFT, RIGHT)
    await run.until(
        lambda: all_follow(run, "n1", LEFT) and all_follow(run, "n3", RIGHT), "each side to settle"
    )
    await draw_takeover(run, "n3", RIGHT)
    run.flaw("two leaders", "n1", "n3")
    run.reveal("leaders_in_partition", "two")
    delay = detection_time(run, RIGHT, LEFT)
    return (
        f"{delay} after the links were cut, n3, n4 and n5 had timed out on n1 and n2, and "
        "followed n3. But n1 is still running and still leads its side, so there are two leaders."
    )


@naive_election.step("Heal, and check")
async def heal(run: Run) -> str:
    await run.until(lambda: claims(run, "n1"), "a heartbeat from n1")
    run.cluster.heal()
    await run.until(lambda: all_follow(run, "n1"), "all nodes to follow n1")
    run.draw(claims(run, "n1"))
    run.note(run.first("deliver", at="n3", peer="n1"), "hears n1 again")
    return (
        "The network has healed, and all five nodes follow n1 again. "
        "But the protocol is wrong: during the partition, it broke the rule “at most one leader”."
    )
