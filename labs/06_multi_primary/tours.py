"""The guided tour of lab 06: siblings and their resolution (part a) on real processes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, System, Tour
from labkit.notebook.tour import Run, StepFailed, counted, duration, listed
from labkit.state.declaration import Show

REPLICAS, CART = ("n1", "n2", "n3"), "cart/home"
SLOW_MOTION = 10
"""Timers and delays take ten times as long, so that a client rarely times out on a busy machine."""
ATTEMPTS = 3


def versions_by_replica(cluster: Any) -> dict[str, dict[str, Any]]:
    """Map the dots of each replica's versions to their items and pasts. A stopped one has those on its disk."""
    found = {}
    for id, state in cluster.observations(*REPLICAS).items():
        cart = dict((state or cluster.storage(id)).get("data", ())).get(CART)
        versions = {f"{one.replica}:{one.number}": one for one in (cart.versions if cart else ())}
        found[id] = {
            "carts": {dot: items_of(versions[dot].value) for dot in sorted(versions)},
            "pasts": {dot: vector_text(versions[dot].past) for dot in sorted(versions)},
        }
    return found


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


siblings = Tour(
    "siblings_tour",
    "Siblings on real processes",
    "Three replicas store one shopping cart, at a tenth of their usual speed. Ana (c1) uses n1, and Ben (c2) "
    "uses n2. You will make their writes conflict, and watch a client resolve the conflict.",
    System.of(REPLICAS, "Store", client="Shopper", workload={"c1": [], "c2": []}),
    needs=("6.3", "6.4"),
    link=Link(delay_ms=(1, 2)),
    time_scale=SLOW_MOTION,
    monitor=versions_by_replica,
    display=show_versions,
    example=("get", CART, None),
)


async def add(run: Run, client: str, item: str) -> Any:
    """Add an item to the cart. A client does not retry, so the script does."""
    for _ in range(ATTEMPTS):
        operation = await run.call(client, "add", CART, (item, 1))
        if operation.outcome == "ok":
            return operation
    raise StepFailed(f"The client {client} tried {ATTEMPTS} times to add {item}, and got no reply.")


async def converged(run: Run, ids: Sequence[str], *items: str) -> dict[str, str]:
    """Wait until `ids` store the same versions, which must include `items`. Return the carts by dot."""

    def common() -> list[dict[str, str]]:
        carts = [state["carts"] for state in run.states(*ids).values()]
        return carts if all(one == carts[0] for one in carts) else []

    carts = (await run.until(common, f"{listed(ids)} to store the same versions"))[0]
    lost = [item for item in items if item not in " ".join(carts.values()).split()]
    run.expect(not lost, f"An acknowledged write was lost: no version on {listed(ids)} has {listed(lost)}.")
    return carts


def described(carts: Mapping[str, str]) -> str:
    """Name versions by their dots and items."""
    return listed(f"{dot} ({', '.join(items.split())})" for dot, items in carts.items())


@siblings.step("Let Ana add milk")
async def first_write(run: Run) -> str:
    milk = await add(run, "c1", "milk")
    carts = await converged(run, REPLICAS, "milk")
    return (
        f"Ana read the cart and wrote it back with milk in {duration(run.latency_ms(milk))}, using only n1. "
        f"All three replicas now store {described(carts)}; a version is named by its dot."
    )


@siblings.step("Cut off n1, and write on both sides")
async def partition(run: Run) -> str:
    run.cluster.partition(("n1",), ("n2", "n3"))
    await add(run, "c1", "tea")
    await add(run, "c2", "jam")
    ana = await converged(run, ("n1",), "milk", "tea")
    ben = await converged(run, ("n2", "n3"), "milk", "jam")
    return (
        "Ana added tea and Ben added jam, and both writes were acknowledged despite the partition. "
        f"The replicas have diverged: n1 stores {described(ana)}, while n2 and n3 store {described(ben)}."
    )


@siblings.step("Heal the network")
async def heal(run: Run) -> str:
    run.cluster.heal()
    carts = await converged(run, REPLICAS, "milk", "tea", "jam")
    return (
        f"After {duration(run.elapsed_ms)}, every replica stores {described(carts)}. A version is discarded "
        "only if its dot is in another version's past, so concurrent writes survive as siblings."
    )


@siblings.step("Kill n1, and let Ben add eggs")
async def resolve(run: Run) -> str:
    before = await converged(run, REPLICAS)
    run.cluster.crash("n1")
    await add(run, "c2", "eggs")
    carts = await converged(run, ("n2", "n3"), "milk", "tea", "jam", "eggs")
    run.expect(not set(before) & set(carts), "Ben's write did not replace all the versions that he had read.")
    return (
        f"Ben read {counted(len(before), 'version')}, resolved the cart as in exercise 6.4, and wrote "
        f"{described(carts)}, whose past includes what he read. You had killed n1 (process {run.pid('n1')}), "
        "so its disk still has the old state."
    )


@siblings.step("Restart n1 and check the cart")
async def check_cart(run: Run) -> str:
    run.cluster.restart("n1")
    added = [
        one.value[0] for one in run.cluster.history if (one.f, one.key, one.outcome) == ("add", CART, "ok")
    ]
    carts = await converged(run, REPLICAS, *added)
    return (
        f"n1 restarted as process {run.pid('n1')}, and discarded the versions that Ben's write had replaced. "
        f"All three replicas store {described(carts)}, so none of the {len(added)} acknowledged writes was lost."
    )
