"""The guided tour of lab 03: flooding and anti-entropy (part a) on real processes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from labkit import Link, System, Tour
from labkit.figures import counted, duration, listed
from labkit.testing import Event, Mark, Run, Show, StepFailed

Update = tuple[str, int, str]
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


def card(_id: str, state: Mapping[str, Any]) -> dict[str, str]:
    return {"updates": ", ".join(map(str, state["updates"])) or "no updates"}


gossip = Tour(
    "gossip_tour",
    "Gossip on real processes",
    "Six processes flood updates over a grid with the rows n1, n2, n3 and n4, n5, n6. Once a second, each also "
    "sends its digest to a random peer. You will stop the floods, and watch anti-entropy fill the gaps.",
    System.of(NODES, "AntiEntropy", client="Watcher", workload={"c1": []}),
    needs=("3.1", "3.2"),
    link=Link(delay_ms=(5, 15)),
    monitor=updates_by_node,
    monitor_reads_disks=True,
    display=show_updates,
    card=card,
    request=lambda call: (f"{call.f} {call.value or ''}", "done"),
    heading="Nodes",
    example=("post", "n2", "hail"),
    operations={"post": ({*NODES}, str), "read": ({*NODES}, None)},
    field_labels=("node", "text"),
)


class Delivery(NamedTuple):
    """A message's arrival, the updates that the node had `stored` before it, and the `sends` that it caused."""

    event: Event
    stored: set[Update]
    sends: list[Event]


def deliveries(run: Run) -> list[Delivery]:
    """Return this step's deliveries to nodes, the latest first."""
    disks = {id: run.cluster.storage(id) for id in NODES}
    events = [event for event in run.events("deliver", "timer", "save", "send") if event.node in NODES]
    for event in events:  # some saves may be later than the reading of the disks
        if event.kind == "save":
            disks[event.node].update(event.data)
    found = []
    sends: dict[str, list[Event]] = {id: [] for id in NODES}
    for event in reversed(events):
        id = event.node
        match event.kind:
            case "send":
                sends[id].append(event)
            case "save":  # going backwards undoes it
                disks[id]["pages"] -= 1
            case "deliver":
                found.append(Delivery(event, set(saved_updates(disks[id])), sends[id]))
                sends[id] = []
            case "timer":
                sends[id] = []
    return found


def is_a(event: Event, name: str) -> bool:
    """Recognize a message by its class name, because a cluster has its own copies of the classes."""
    return type(event.data).__name__ == name


def expect_flood(run: Run, id: str, text: str) -> None:
    """End the tour unless a node saved a new update, and forwarded it to its other neighbours."""
    own = [delivery for delivery in deliveries(run) if delivery.event.node == id]
    arrival = next(delivery for delivery in own if text not in texts_of(delivery.stored))
    run.expect(
        text in texts_of(saved_updates(run.cluster.storage(id))),
        f"{id} has {text!r} only in memory, so a crash would lose it.",
        marks=[run.blame(arrival.event, "does not save it")],
    )
    neighbours = set(run.cluster.observe(id)["neighbours"]) - {arrival.event.peer}
    receivers = {str(send.peer) for send in arrival.sends if is_a(send, "News")}
    run.expect(
        receivers == neighbours,
        f"{id} got {text!r} from {arrival.event.peer}, and forwarded it to "
        f"{listed(sorted(receivers) or ['nobody'])}. A flood must continue to {listed(sorted(neighbours))}.",
        marks=[run.blame(arrival.event, f"forwards it to {listed(sorted(receivers) or ['nobody'])}")],
    )


def texts_of(updates: Iterable[Update]) -> list[str]:
    return sorted(text for _, _, text in updates)


def expect_reconciliation(run: Run, delivery: Delivery) -> None:
    """End the tour unless a node responded to a digest with both the push and the pull that it called for."""
    id, peer, digest = delivery.event.node, str(delivery.event.peer), delivery.event.data
    responses = [send for send in delivery.sends if send.peer == peer]
    pushed = {update for send in responses if is_a(send, "News") for update in send.data.sightings}
    covered = {(origin, number) for origin, last in digest.have for number in range(1, last + 1)}
    withheld = texts_of(update for update in delivery.stored - pushed if update[:2] not in covered)
    run.expect(
        not withheld,
        f"{peer}'s digest did not cover {listed(map(repr, withheld))}, which {id} had and did not send. "
        "Anti-entropy must push the updates that a peer is missing.",
        marks=[Mark(peer, "updates", text) for text in withheld],
        checks=["3.2"],
    )
    missing = covered - {update[:2] for update in delivery.stored}
    has_pulled = any(is_a(send, "Digest") for send in responses)
    if missing and not digest.is_answer and not has_pulled:
        texts = texts_of(update for update in run.cluster.observe(peer)["book"] if update[:2] in missing)
        raise StepFailed(
            f"{peer}'s digest covered {listed(map(repr, texts))}, which {id} lacked, but {id} did not respond "
            "with its own digest. Anti-entropy must pull the updates that a node is missing.",
            marks=[Mark(id, "updates", text) for text in texts],
            checks=["3.2"],
        )


def have_all(run: Run, texts: Sequence[str], ids: Sequence[str]) -> bool:
    return all(set(texts) <= set(state["updates"]) for state in run.states(*ids).values())


async def repair(run: Run, texts: Sequence[str], ids: Sequence[str]) -> None:
    """Wait until all of `ids` have these updates, and check the response to every digest."""

    def is_repaired() -> bool:
        observed_ms = run.elapsed_ms  # the trace may still lack the responses to later digests
        is_done = have_all(run, texts, ids)
        for delivery in deliveries(run):
            if is_a(delivery.event, "Digest") and run.ms_until(delivery.event) < observed_ms:
                expect_reconciliation(run, delivery)
        return is_done

    await run.until(is_repaired, f"{listed(map(repr, texts))} to reach {listed(ids)}", timeout_s=TIMEOUT_S)


def spreading_time(run: Run, start: str) -> str:
    """Return the time from this step's first event of the kind `start` until the last update was saved."""
    first, *_ = run.events(start)
    return duration(max((run.ms_until(save, since=first) for save in run.events("save")), default=0))


def draw_spread(run: Run, lanes: Sequence[str] = NODES) -> None:
    """Draw the messages that brought a node a new update, the digests that led to them, and lost updates."""
    drawn = {(drop.peer, drop.id) for drop in run.events("drop") if is_a(drop, "News")}
    first_digest = None
    for event, stored, sends in deliveries(run):
        if is_a(event, "Request"):
            run.note(event, f"{event.data.value} is posted")
        elif is_a(event, "News") and not stored.issuperset(event.data.sightings):
            drawn.add((event.peer, event.id))
        elif is_a(event, "Digest") and any((send.node, send.id) in drawn for send in sends):
            drawn.add((event.peer, event.id))
            first_digest = event
    run.note(first_digest, "digests differ: repair")
    sends = [send for send in run.sent() if (send.node, send.id) in drawn]
    run.draw(sends, lanes=lanes, labels={"Digest": "digest"})


async def post(run: Run, text: str, origin: str, reaches: Sequence[str]) -> None:
    """Post an update at `origin`, and wait until it `reaches` those nodes."""
    await run.until(lambda: run.cluster.observe(origin), f"{origin} to start")
    await run.call("c1", "post", origin, text)
    await run.until(
        lambda: have_all(run, [text], reaches), f"{text!r} to reach {listed(reaches)}", timeout_s=TIMEOUT_S
    )


@gossip.step("Post an update", checks=["3.1"])
async def flood(run: Run) -> str:
    await post(run, "smoke", "n1", reaches=NODES)
    for id in NODES:
        expect_flood(run, id, "smoke")
    draw_spread(run)
    return (
        f"'smoke' was posted at n1, and all six nodes had it within {spreading_time(run, 'invoke')}. "
        "In a flood, each node forwards a new update to its neighbours in the grid at once."
    )


@gossip.step("Partition the rows, and post in both", checks=["3.1"])
async def partition(run: Run) -> str:
    run.cluster.partition(NORTH, SOUTH)
    await post(run, "fire", "n3", reaches=NORTH)
    await post(run, "rain", "n6", reaches=SOUTH)
    draw_spread(run)
    return (
        "'fire' reached n1, n2 and n3, and 'rain' reached n4, n5 and n6. "
        "The partition dropped the messages between the rows, and flooding never sends them again."
    )


@gossip.step("Kill n5, and post at n4", checks=["3.2"])
async def kill(run: Run) -> str:
    run.cluster.crash("n5")
    await post(run, "wind", "n4", reaches=["n4"])
    await repair(run, ["wind"], ["n6"])
    draw_spread(run, ("n1", *SOUTH))
    return (
        "You killed n5, so n4 can flood 'wind' to neither of its neighbours, "
        f"n1 and n5. It still reached n6 after {spreading_time(run, 'invoke')}, when n4 or n6 "
        "picked the other for anti-entropy."
    )


@gossip.step("Heal the network", checks=["3.2"])
async def heal(run: Run) -> str:
    run.cluster.heal()
    await repair(run, ["fire", "rain", "wind"], [id for id in NODES if id != "n5"])
    draw_spread(run)
    return (
        "Nothing was posted again, but digests crossed between the rows, and within "
        f"{spreading_time(run, 'net')} the five running nodes had 'fire', 'rain' and 'wind'. "
        "n5's card shows only what is on its disk."
    )


@gossip.step("Restart n5 and check convergence")
async def check_convergence(run: Run) -> str:
    run.cluster.restart("n5")
    stored = sorted({text for state in run.states().values() for text in state["updates"]}, key=str)
    acknowledged = [one.value for one in run.cluster.history if one.f == "post" and one.outcome == "ok"]
    lost = [repr(text) for text in acknowledged if text not in stored]
    run.expect(not lost, f"Acknowledged, but on no node: {listed(lost)}.")
    await repair(run, stored, NODES)
    draw_spread(run)
    return (
        f"n5 restarted, and had caught up after {spreading_time(run, 'start')}. "
        f"All six nodes have the same {counted(len(stored), 'update')}, including every acknowledged one."
    )
