"""The guided tour of lab 06: siblings and their resolution (part a) on real processes."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from typing import Any

from labkit import Link, System, Tour
from labkit.figures import counted, duration, listed
from labkit.testing import Mark, Run, Show, StepFailed, one_per_link

REPLICAS, CART = ("n1", "n2", "n3"), "cart/home"
SLOW_MOTION = 10
"""Timers and delays take ten times as long, so that a client rarely times out on a busy machine."""
ATTEMPTS = 3


def versions_by_replica(cluster: Any) -> dict[str, dict[str, Any]]:
    """Map the dots of each replica's versions to their items and pasts. A stopped one has those on its disk."""
    found = {}
    for id, state in cluster.observations(*REPLICAS).items():
        cart = dict((state or cluster.storage(id)).get("data", ())).get(CART)
        stored = sorted(cart.versions, key=repr) if cart else []  # a wrong program may use a dot twice
        versions = {dot_of(version): version for version in stored}
        found[id] = {
            "carts": {dot: items_of(versions[dot].value) for dot in sorted(versions)},
            "pasts": {dot: vector_text(versions[dot].past) for dot in sorted(versions)},
        }
    return found


def dot_of(version: Any) -> str:
    return f"{version.replica}:{version.number}"


def items_of(value: Any) -> str:
    """Return the names of a cart's items. A learner may also put a plain string."""
    return " ".join(name for name, _ in value) if isinstance(value, tuple) else str(value)


def vector_text(vector: Any) -> str:
    """Write a version vector as the notebook does."""
    return " ".join(f"{id}:{count}" for id, count in vector.counts) or "empty"


def show_versions(_id: str, _state: Mapping[str, Any], show: Show) -> None:
    """Declare one column for each version."""
    show.table("carts", "versions, by dot", agrees=True)
    show.table("pasts", "their pasts")


def card(_id: str, state: Mapping[str, Any]) -> dict[str, str]:
    """Show a single version with its dot beside the replica's name, and siblings one to a line."""
    carts = state["carts"]
    if len(carts) > 1:
        return {dot: f"{items} (dot {dot})" for dot, items in carts.items()}
    return {"carts": "".join(carts.values()) or "no cart", "dot": "".join(f"dot {dot}" for dot in carts)}


def request(operation: Any) -> tuple[str, str]:
    if operation.f == "get":
        return "get", f"got {' | '.join(map(items_of, operation.result or ()))}"
    items = operation.value[0] if operation.f == "add" else items_of(operation.value)
    return f"{operation.f} {items}", "done"


LABELS = {
    "Get": "get",
    "Got": lambda got: "\n".join(map(items_of, got.values)) or "no cart",
    "Put": lambda put: f"put {items_of(put.value)}\npast {vector_text(put.context)}",
    "Share": lambda share: "\n".join(map(items_of, share.state.values())),
}

siblings = Tour(
    "siblings_tour",
    "Siblings on real processes",
    "Three replicas store one shopping cart, at a tenth of their usual speed. Ana and Cem use n1, "
    "and Ben uses n2. You will make their writes conflict, and watch a client resolve the conflict.",
    System.of(REPLICAS, "Store", client="Shopper", workload={"Ana": [], "Ben": [], "Cem": []}),
    needs=("6.3", "6.4"),
    link=Link(delay_ms=(1, 2)),
    time_scale=SLOW_MOTION,
    monitor=versions_by_replica,
    monitor_reads_disks=True,
    display=show_versions,
    card=card,
    request=request,
    example=("get", CART, None),
    operations={"get": (str, None), "add": (str, (str, int)), "put": (str, [(str, int)])},
)


async def complete(run: Run, client: str, f: str, value: Any = None) -> Any:
    """Run an operation on the cart. A client does not retry, so the script does."""
    for _ in range(ATTEMPTS):
        operation = await run.call(client, f, CART, value)
        if operation.outcome == "ok":
            return operation
    raise StepFailed(f"The client {client} tried its {f} {ATTEMPTS} times, and got no reply.")


def carts_at(run: Run, id: str) -> dict[str, str]:
    """Return a replica's carts by dot."""
    return dict(run.states(id)[id]["carts"])


async def add(run: Run, client: str, replica: str, item: str) -> Any:
    """Add an item to the cart at a client's replica. The write must replace the versions that it has read."""
    read = carts_at(run, replica)
    operation = await complete(run, client, "add", (item, 1))
    kept = [dot for dot in carts_at(run, replica) if dot in read]
    run.expect(
        not kept,
        f"{client} read the cart and wrote it back with {item}, but {replica} still stores {listed(kept)}. "
        "A write must get a new dot, and replace the versions that its writer has read.",
        marks=[Mark(replica, "carts", dot) for dot in kept],
        checks=["6.3"],
    )
    return operation


async def converged(run: Run, ids: Sequence[str], *items: str) -> dict[str, str]:
    """Wait until `ids` store the same versions, which must include `items`. Return the carts by dot."""

    def common() -> list[dict[str, str]]:
        carts = [state["carts"] for state in run.states(*ids).values()]
        return carts if all(one == carts[0] for one in carts) else []

    carts = (await run.until(common, f"{listed(ids)} to store the same versions"))[0]
    lost = [item for item in items if item not in " ".join(carts.values()).split()]
    run.expect(
        not lost,
        f"An acknowledged write was lost: no version on {listed(ids)} has {' or '.join(lost)}.",
        marks=[Mark(id, "carts", dot) for id in ids for dot in carts],
    )
    return carts


def described(carts: Mapping[str, str]) -> str:
    """Name versions by their dots and items."""
    return listed(f"{dot} ({', '.join(items.split())})" for dot, items in carts.items())


def first_saved(run: Run) -> set[str]:
    """Return the dots that n1 first saved in this step, before gossip could bring back a discarded one."""
    save = next(event for event in run.events("save") if event.node == "n1")
    cart = dict(dict(save.data)["data"])[CART]
    return {dot_of(version) for version in cart.versions}


def expect_siblings(run: Run, unseen: Mapping[str, str], dots: Container[str]) -> None:
    """End the tour unless the versions that Cem has not read are still among the `dots`."""
    lost = {dot: items for dot, items in unseen.items() if dot not in dots}
    run.expect(
        not lost,
        f"Cem's write made n1 discard {described(lost)}, which Cem had never read. "
        "A write may replace only the versions in its writer's context.",
        marks=[Mark("n1", "carts", dot) for dot in lost],
    )


def draw_writes(run: Run, *lanes: str) -> None:
    """Draw the clients' messages, and the first copy of each write that its replica sends to each peer."""
    run.draw(run.sent("Get", "Got", "Put", "PutDone"), lanes=lanes, labels=LABELS)
    for put in run.sent("Put"):
        shares = [send for send in run.sent("Share") if send.node == put.peer]
        run.draw(one_per_link(send for send in shares if put.data.value in send.data.state.values()))


def draw_merges(run: Run, note: str) -> None:
    """Draw the messages that changed a replica, with `note` where one changed n1."""
    arrivals, merged = {}, set()
    for event in run.events("deliver", "save"):
        if event.kind == "deliver":
            arrivals[event.node] = event.peer, event.id
        else:
            merged.add(arrivals.get(event.node))
    run.draw((send for send in run.sent() if (send.node, send.id) in merged), lanes=REPLICAS, labels=LABELS)
    run.note(run.first("save", at="n1"), note)


@siblings.step("Let Ana add milk")
async def first_write(run: Run) -> str:
    milk = await add(run, "Ana", "n1", "milk")
    carts = await converged(run, REPLICAS, "milk")
    await complete(run, "Cem", "get")
    draw_writes(run, "Ana", *REPLICAS)
    run.note(run.first("save", at="n1"), "replies without waiting")
    return (
        f"Ana read the cart and wrote it back with milk in {duration(run.latency_ms(milk))}, using only n1. "
        f"All three replicas now store the version with the dot {described(carts)}, and Cem has read it."
    )


@siblings.step("Cut off n1, and write on both sides")
async def partition(run: Run) -> str:
    run.cluster.partition(("n1",), ("n2", "n3"))
    await add(run, "Ana", "n1", "tea")
    await add(run, "Ben", "n2", "jam")
    ana = await converged(run, ("n1",), "milk", "tea")
    ben = await converged(run, ("n2", "n3"), "milk", "jam")
    draw_writes(run, "Ana", "n1", "n2", "Ben")
    return (
        "Ana added tea and Ben added jam, and both writes were acknowledged despite the partition. "
        f"The replicas have diverged: n1 stores {described(ana)}, while n2 and n3 store {described(ben)}."
    )


@siblings.step("Heal the network", checks=["6.3"])
async def heal(run: Run) -> str:
    run.cluster.heal()
    carts = await converged(run, REPLICAS, "milk", "tea", "jam")
    draw_merges(run, "concurrent: keeps both")
    return (
        f"Every replica now stores {described(carts)}. A version is discarded "
        "only if its dot is in another version's past, so concurrent writes survive as siblings."
    )


@siblings.step("Let Cem write without reading again", checks=["6.3"])
async def stale_write(run: Run) -> str:
    unseen = await converged(run, REPLICAS)
    await complete(run, "Cem", "put", (("milk", 1), ("rice", 1)))
    stored = carts_at(run, "n1")
    run.expect(
        stored.keys() - unseen.keys(),
        "n1 acknowledged Cem's write, but gave it no new dot. Each write needs a dot of its own.",
        marks=[Mark("n1", "carts", dot) for dot in stored],
    )
    expect_siblings(run, unseen, first_saved(run))
    carts = await converged(run, REPLICAS, "rice")
    expect_siblings(run, unseen, carts)
    draw_writes(run, "Cem", "n1", "n2")
    run.note(run.first("save", at="n1"), "keeps the versions\nthat Cem has not read")
    return (
        "Cem added rice to the cart that he had read in step 1, and wrote it to n1. The past of his version "
        f"has only what he had read, so {described(unseen)} survive, although n1 already knew them."
    )


@siblings.step("Kill n1, and let Ben add eggs", checks=["6.4"])
async def resolve(run: Run) -> str:
    before = await converged(run, REPLICAS)
    run.cluster.crash("n1")
    await add(run, "Ben", "n2", "eggs")
    carts = await converged(run, ("n2", "n3"), "milk", "tea", "jam", "rice", "eggs")
    run.replaced = before
    draw_writes(run, "Ben", "n2", "n3", "n1")
    run.note(run.first("send", "Put"), "merges them, adds eggs")
    return (
        f"Ben read {counted(len(before), 'version')}, resolved the cart as in exercise 6.4, and wrote "
        f"{described(carts)}, whose past includes what he read. You had killed n1, "
        "so its disk still has the old state."
    )


@siblings.step("Restart n1 and check the cart", checks=["6.3"])
async def check_cart(run: Run) -> str:
    run.cluster.restart("n1")
    acknowledged = [operation for operation in run.cluster.history if operation.outcome == "ok"]
    added = [
        operation.value[0] for operation in acknowledged if (operation.f, operation.key) == ("add", CART)
    ]
    carts = await converged(run, REPLICAS, "rice", *added)
    revived = [dot for dot in carts if dot in run.replaced]
    run.expect(
        not revived,
        f"n1 restarted and brought back {listed(revived)}, which Ben's write had replaced. "
        "The past of his version must include everything that he had read.",
        marks=[Mark("n1", "carts", dot) for dot in revived],
    )
    draw_merges(run, "discards the siblings\nthat Ben has replaced")
    return (
        "n1 restarted, and discarded the versions that Ben's write had replaced. "
        f"All three replicas store {described(carts)}, so no acknowledged item was lost."
    )
