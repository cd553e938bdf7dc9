"""The guided tour of lab 13a: the ISR shrinks and grows, and a deposed leader truncates its log."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, Operation, System, Tour
from labkit.notebook.tour import Run, counted, duration, listed
from labkit.state.declaration import Show

State = Mapping[str, Any]
BROKERS = ("b1", "b2", "b3")
NODES = {**dict.fromkeys(BROKERS, "Broker"), "ctrl": "Controller"}
SHARED = ("leader", "epoch", "isr", "log", "watermark")
"""The values on which brokers that are in sync agree."""


def summary(id: str, state: State) -> State:
    """Shorten a node's attributes, or its disk, to the values that the tour shows."""
    leader = state.get("leader", "b1")
    known = {
        "leader": leader,
        "epoch": state.get("epoch", 1),
        "isr": " ".join(sorted(state.get("isr", BROKERS))),
    }
    if id not in BROKERS:
        return known
    return known | {
        "role": "leader" if id == leader else "follower",
        "log": tuple({"epoch": record.term, "value": record.command[3]} for record in state.get("log", ())),
        "watermark": state.get("watermark", 0),
    }


def monitor(cluster: Any) -> dict[str, State]:
    seen = cluster.observations(*NODES)
    return {id: summary(id, seen.get(id) or cluster.storage(id)) for id in NODES}


def display(id: str, state: State, show: Show) -> None:
    show.field("leader", agrees=True)
    show.field("epoch", agrees=True)
    show.field("isr", "ISR", agrees=True)
    if id in BROKERS:
        show.log("log", first_index=0, commit_index=state["watermark"] - 1, term="epoch")
        show.field("watermark", "high watermark")
        show.leads(state["role"] == "leader")


replication = Tour(
    "isr_tour",
    "Kafka's replication on real processes",
    "Three brokers and their controller run with their timers ten times slower. "
    "You will cut off a follower, and then the leader.",
    System.of(NODES, client="Producer", workload={"c1": [], "c2": [], "billing": []}),
    needs=("13.1", "13.2", "13.3", "13.4"),
    link=Link(delay_ms=(1, 2)),
    time_scale=10,
    monitor=monitor,
    display=display,
    example=("produce", None, "letter"),
)


async def in_sync(run: Run, brokers: Sequence[str] = BROKERS) -> State:
    """Wait until exactly `brokers` are the ISR, with the same fully committed log. Return one's state."""

    def common() -> State | None:
        states = [run.states()[id] for id in brokers]
        first = states[0]
        is_same = all(state[name] == first[name] for state in states for name in SHARED)
        is_committed = first["watermark"] == len(first["log"])
        is_isr = first["isr"].split() == list(brokers) and first["leader"] in brokers
        return first if is_same and is_committed and is_isr else None

    return await run.until(common, f"an ISR of {listed(brokers)} with the same committed log")


async def produce(run: Run, producer: str, value: str) -> Operation:
    return await run.call(producer, "produce", None, value)


def values(state: State) -> list[Any]:
    return [record["value"] for record in state["log"]]


def others(broker: str) -> list[str]:
    return [other for other in BROKERS if other != broker]


@replication.step("Produce two records")
async def replicate(run: Run) -> str:
    done = [await produce(run, "c1", value) for value in ("parcel 1", "parcel 2")]
    state = await in_sync(run)
    return (
        f"The followers fetched both records from {state['leader']} (process {run.pid(state['leader'])}), and "
        f"each was acknowledged within {duration(max(map(run.latency_ms, done)))}. The high watermark is "
        f"{state['watermark']}, and the records below it are underlined."
    )


@replication.step("Cut off a follower")
async def shrink(run: Run) -> str:
    follower = others((await in_sync(run))["leader"])[-1]
    run.cluster.isolate(follower)
    parcel = await produce(run, "c1", "parcel 3")
    state = await in_sync(run, others(follower))
    shrunk_us = [event.time_us or 0 for event in run.sent("Lead") if follower not in event.data.isr]
    run.expect(
        min(shrunk_us, default=0) <= (parcel.returned_us or 0),
        f"Parcel 3 was acknowledged while {follower} was still in the ISR and did not have it.",
    )
    return (
        f"{follower} stopped fetching, so parcel 3 could not be committed until the controller had agreed to "
        f"shrink the ISR to {listed(others(follower))}. It was acknowledged after "
        f"{duration(run.latency_ms(parcel))}, and the leader's high watermark is {state['watermark']}."
    )


@replication.step("Reconnect the follower")
async def grow(run: Run) -> str:
    follower = min(BROKERS, key=lambda id: len(run.states()[id]["log"]))
    run.cluster.heal()
    await in_sync(run)
    return (
        f"{follower} fetched parcel 3, and the leader asked the controller to add it to the ISR again. "
        f"After {duration(run.elapsed_ms)}, all three brokers were in sync, so any of them could "
        "become the leader."
    )


@replication.step("Cut off the leader")
async def diverge(run: Run) -> str:
    old = (await in_sync(run))["leader"]
    run.cluster.partition((old, "c1"), (*others(old), "ctrl", "c2", "billing"))
    stranded = run.submit("c1", [("produce", None, "parcel 4")])
    await run.until(lambda: "parcel 4" in values(run.states()[old]), f"{old} to append parcel 4")
    run.cluster.isolate("c1")  # each of its retries would append another copy
    await produce(run, "c2", "parcel 5")
    state = await in_sync(run, others(old))
    run.expect(not stranded.acknowledged, f"{old} acknowledged parcel 4, which no other broker has.")
    offset = values(run.states()[old]).index("parcel 4")
    return (
        f"{old} appended parcel 4 from c1 but cannot commit it, and does not know that {state['leader']} "
        f"leads epoch {state['epoch']}. The logs have diverged: at offset {offset}, {old} has parcel 4, and "
        f"the other two have committed {values(state)[offset]}."
    )


@replication.step("Heal the network")
async def truncate(run: Run) -> str:
    old = min(BROKERS, key=lambda id: run.states()[id]["epoch"])
    offset = values(run.states()[old]).index("parcel 4")
    run.cluster.heal()
    retried = await run.until(
        lambda: [one for one in run.cluster.history if (one.value, one.outcome) == ("parcel 4", "ok")],
        "the retry of c1 to be acknowledged",
    )
    state = await in_sync(run)
    return (
        f"{old} became a follower, truncated its divergent log, and fetched {values(state)[offset]} for "
        f"offset {offset}. A retry by c1 committed parcel 4 at offset "
        f"{retried[0].result}, in epoch {state['log'][retried[0].result]['epoch']}."
    )


@replication.step("Check the history")
async def check_history(run: Run) -> str:
    done = [one for one in run.cluster.history if (one.f, one.outcome) == ("produce", "ok") and not one.key]
    log = (await run.call("billing", "read")).result
    lost = [str(one.value) for one in done if log[one.result : one.result + 1] != (one.value,)]
    run.expect(not lost, f"Acknowledged, but not at that offset in the log: {listed(lost)}.")
    return (
        f"The consumer billing read {counted(len(log), 'record')}. The producers got "
        f"{counted(len(done), 'acknowledgement')}, and each of those records is at the offset that its "
        "producer was told."
    )
