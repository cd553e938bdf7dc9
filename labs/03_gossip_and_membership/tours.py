"""The guided tour of lab 03: flooding and anti-entropy (part a) on real processes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, System, Tour
from labkit.notebook.tour import Run, counted, duration, listed
from labkit.state.declaration import Show

NORTH, SOUTH = ("n1", "n2", "n3"), ("n4", "n5", "n6")
NODES = (*NORTH, *SOUTH)
TIMEOUT_S = 40
"""Anti-entropy picks its peers at random, so a repair can take many rounds."""


def updates_by_node(cluster: Any) -> dict[str, dict[str, Any]]:
    """Map the text of each node's updates to their origin. A node that is down has those on its disk."""
    found = {}
    for id, state in cluster.observations(*NODES).items():
        book = state["book"] if state else saved_updates(cluster.storage(id))
        found[id] = {"updates": {text: f"from {origin}" for origin, _, text in sorted(book)}}
    return found


def saved_updates(storage: Mapping[str, Any]) -> list[Any]:
    """Return the updates that `Tower.keep` has saved."""
    return [update for page in range(storage.get("pages", 0)) for update in storage[f"page {page}"]]


def show_updates(_id: str, _state: Mapping[str, Any], show: Show) -> None:
    """Declare one column for each update."""
    show.table("updates", agrees=True)


gossip = Tour(
    "gossip_tour",
    "Gossip on real processes",
    "Six processes flood updates over a grid with the rows n1, n2, n3 and n4, n5, n6. Once a second, each also "
    "sends its digest to a random peer. You will stop the floods, and watch anti-entropy fill the gaps.",
    System.of(NODES, "AntiEntropy", client="Watcher", workload={"c1": []}),
    needs=("3.1", "3.2"),
    link=Link(delay_ms=(5, 15)),
    monitor=updates_by_node,
    display=show_updates,
    example=("post", "n2", "hail"),
)


async def spread(run: Run, texts: Sequence[str], ids: Sequence[str]) -> None:
    """Wait until all of `ids` have these updates."""
    await run.until(
        lambda: all(set(texts) <= set(state["updates"]) for state in run.states(*ids).values()),
        f"{listed(map(repr, texts))} to reach {listed(ids)}",
        timeout_s=TIMEOUT_S,
    )


async def post(run: Run, text: str, origin: str, reaches: Sequence[str]) -> None:
    """Post an update at `origin`, and wait until it `reaches` those nodes."""
    await run.until(lambda: run.cluster.observe(origin), f"{origin} to start")
    await run.call("c1", "post", origin, text)
    await spread(run, [text], reaches)


@gossip.step("Post an update")
async def flood(run: Run) -> str:
    await post(run, "smoke", "n1", reaches=NODES)
    return (
        f"'smoke' was posted at n1, and all six nodes had it within {duration(run.elapsed_ms)}. "
        "In a flood, each node forwards a new update to its neighbours in the grid at once."
    )


@gossip.step("Partition the rows, and post in both")
async def partition(run: Run) -> str:
    run.cluster.partition(NORTH, SOUTH)
    await post(run, "fire", "n3", reaches=NORTH)
    await post(run, "rain", "n6", reaches=SOUTH)
    return (
        "'fire' reached n1, n2 and n3, and 'rain' reached n4, n5 and n6. "
        "The partition dropped the messages between the rows, and flooding never sends them again."
    )


@gossip.step("Kill n5, and post at n4")
async def kill(run: Run) -> str:
    run.cluster.crash("n5")
    await post(run, "wind", "n4", reaches=("n4", "n6"))
    return (
        f"You killed n5 (process {run.pid('n5')}), so n4 can flood 'wind' to neither of its neighbours, "
        f"n1 and n5. It still reached n6 after {duration(run.elapsed_ms)}, when n4 or n6 "
        "picked the other for anti-entropy."
    )


@gossip.step("Heal the network")
async def heal(run: Run) -> str:
    run.cluster.heal()
    await spread(run, ["fire", "rain", "wind"], [id for id in NODES if id != "n5"])
    return (
        f"Nothing was posted again, but digests crossed between the rows, and within {duration(run.elapsed_ms)} "
        "the five running nodes had 'fire', 'rain' and 'wind'. n5's row shows only what is on its disk."
    )


@gossip.step("Restart n5 and check convergence")
async def check_convergence(run: Run) -> str:
    run.cluster.restart("n5")
    stored = sorted({text for state in run.states().values() for text in state["updates"]}, key=str)
    acknowledged = [one.value for one in run.cluster.history if one.f == "post" and one.outcome == "ok"]
    lost = [repr(text) for text in acknowledged if text not in stored]
    run.expect(not lost, f"Acknowledged, but on no node: {listed(lost)}.")
    await spread(run, stored, NODES)
    return (
        f"n5 restarted as process {run.pid('n5')}, and had caught up after {duration(run.elapsed_ms)}. "
        f"All six nodes have the same {counted(len(stored), 'update')}, including every acknowledged one."
    )
