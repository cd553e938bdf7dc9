"""The guided tour of lab 05: the ABD register (part b) on real processes."""

from __future__ import annotations

from typing import Any

from labkit import Link, Register, System, Tour, check_linearizable
from labkit.figures import counted, duration
from labkit.testing import Mark, Run, StepFailed, one_per_link

REPLICAS, CLIENTS = ("n1", "n2", "n3"), ("box", "ana", "ben")
SLOW_MOTION = 8
"""Timers and delays take eight times as long, so that the script can change links between two retries."""
ATTEMPTS = 3
"""On a busy machine, a correct client may time out. The script then repeats the operation."""
LATE_MS = (10, 10)
"""The delay of one reply to each reader: Ana gets the newer value last, and Ben gets it first."""


def card(id: str, state: Any) -> dict[str, str]:
    return {"value": state["value"] or "no value", "tag": f"tag {state['tag'][0]}"} if id in REPLICAS else {}


register = Tour(
    "register_tour",
    "The ABD register on real processes",
    "Three replicas, the signal box, Ana and Ben run as processes, at an eighth of their usual speed. "
    "You will leave a write on a single replica, and then kill that replica.",
    System.of(REPLICAS, "Replica", client="RegisterClient", workload={id: [] for id in CLIENTS}),
    needs=("5.6", "5.7", "5.8", "5.9", "5.10"),
    link=Link(delay_ms=(1, 2)),
    time_scale=SLOW_MOTION,
    shown=(*REPLICAS, *CLIENTS),
    card=card,
    monitor_reads_disks=True,
    example=("read", None, None),
    operations={"read": (None, None), "write": (None, str)},
)


def state_of(run: Run, id: str) -> Any:
    """Return the state of a replica or a client, which is empty while it starts."""
    return run.states(id).get(id, {})


async def complete(run: Run, client: str, f: str, value: str | None = None) -> Any:
    """Run an operation until it succeeds."""
    for _ in range(ATTEMPTS):
        operation = await run.call(client, f, None, value)
        if operation.outcome == "ok":
            return operation
    raise StepFailed(f"The client {client} can reach a majority, but its {f} failed {ATTEMPTS} times.")


async def write_to_n1(run: Run, value: str) -> Any:
    """Let a write's query reach n2 and then n1, so that its update reaches only n1."""
    phase = state_of(run, "box")["phase"]

    def has_reply() -> bool:
        box = state_of(run, "box")
        return bool(box["phase"] > phase and box["replies"])

    run.cluster.heal()
    run.cluster.partition(("box",), ("n1", "n3"))
    write = run.submit("box", [("write", None, value)])
    await run.until(lambda: write.is_done or has_reply(), "n2 to answer the query")
    run.cluster.partition(("box",), ("n2",))
    run.cluster.heal("n1")
    return (await run.finish(write))[0]


async def read_with_late_reply(run: Run, client: str, late: str) -> Any:
    """Read while the replica `late` is the slowest to reply."""
    run.cluster.set_link(late, client, delay_ms=LATE_MS)
    read = await complete(run, client, "read")
    run.cluster.set_link(late, client, delay_ms=register.link.delay_ms)
    return read


def draw_read(run: Run, client: str, lanes: tuple[str, ...]) -> None:
    run.draw(lanes=lanes, labels={"Update": "write back\n{0.value}"})
    if update := run.first("send", "Update", at=client):
        run.note(update, f"2 of 3 replies:\ntag {update.data.tag[0]} wins")


def has_acknowledged(run: Run, replica: str, read: Any) -> bool:
    """Whether a replica's acknowledgement of the write-back arrived before the read returned."""
    replies = [event for event in run.events("deliver") if (event.peer, event.node) == (replica, read.client)]
    in_time = [event.data for event in replies if event.time_us <= read.returned_us]
    return any(type(reply).__name__ == "UpdateReply" for reply in in_time)


@register.step("Write platform 9", checks=["5.6", "5.7", "5.10"])
async def write(run: Run) -> str:
    done = await complete(run, "box", "write", "platform 9")
    await run.until(
        lambda: all(state_of(run, id).get("value") == "platform 9" for id in REPLICAS),
        "all three replicas to store 'platform 9'",
    )
    run.draw(lanes=("n1", "box", "n2", "n3"))
    return (
        f"The signal box's write took {duration(run.latency_ms(done))} for its query and update phases. "
        f"All three replicas store 'platform 9' with the tag {state_of(run, 'n1')['tag']}."
    )


@register.step("Interrupt the next write", checks=["5.6", "5.7", "5.8", "5.10"])
async def interrupt(run: Run) -> str:
    for _ in range(ATTEMPTS):
        operation = await write_to_n1(run, "platform 4")
        run.expect(
            operation.outcome != "ok",
            "The write was acknowledged, although its update reached no majority.",
            marks=[Mark("box")],
        )
        run.expect(
            operation.outcome == "info",
            "The write timed out, but its client did not report an unknown outcome.",
            checks=["5.8"],
        )
        if state_of(run, "n1")["value"] == "platform 4":
            updates = run.sent("Update")[: len(REPLICAS)]
            run.draw(one_per_link(run.sent("QueryReply")))
            run.draw([*updates, *run.sent("UpdateReply")[:1]], lanes=("n1", "box", "n2", "n3"))
            run.note(run.first("deliver", "UpdateReply"), "1 of 3 is no majority")
            return (
                "The signal box lost its links to n2 and n3 during a write, so only n1 stores 'platform 4', "
                f"with the tag {state_of(run, 'n1')['tag']}. After {duration(run.latency_ms(operation))}, "
                "the box gave up and reported an unknown outcome."
            )
    raise StepFailed("The signal box could reach n2 and then n1, but n1 never stored 'platform 4'.")


@register.step("Let Ana read from n1 and n2", checks=["5.9"])
async def write_back(run: Run) -> str:
    run.cluster.partition(("ana",), ("n3",))
    first, second = state_of(run, "n1"), state_of(run, "n2")
    newest = max(first, second, key=lambda state: state["tag"])
    read = await read_with_late_reply(run, "ana", late="n1")
    run.expect(
        read.result == newest["value"],
        f"Ana read {read.result!r}, although {newest['value']!r} had the highest tag in her majority.",
        marks=[Mark("ana")],
        checks=["5.7", "5.9"],
    )
    run.read_by_ana = newest
    draw_read(run, "ana", lanes=("n1", "ana", "n2", "n3"))
    run.note(run.first("save", at="n2"), f"saves {read.result}")
    if first["tag"] == second["tag"]:  # the learner has sent requests too
        return f"Ana read {read.result!r}. After your own requests, n1 and n2 already had the same tag."
    run.expect(
        has_acknowledged(run, "n2", read),
        f"Ana found {read.result!r} only on n1, and returned it without waiting for n2 to acknowledge a "
        "write-back. A later read from another majority could miss that value.",
        marks=[run.blame(run.events("ok")[-1], "returns before n2 has\nacknowledged a write-back")],
        continues=True,
    )
    stored = state_of(run, "n2")
    run.expect(
        (stored["tag"], stored["value"]) == (newest["tag"], newest["value"]),
        f"Ana read {read.result!r} with the tag {newest['tag']}, but after her write-back, n2 stores "
        f"{stored['value']!r} with the tag {stored['tag']}.",
        marks=[Mark("n2", "tag"), Mark("n2", "value")],
        checks=["5.6", "5.9"],
        continues=stored["tag"] < newest["tag"],  # Ben's read will be stale
    )
    return (
        f"Ana's query found {first['value']!r} on n1 and {second['value']!r} on n2. She wrote the newer value "
        f"back before she returned it, so a majority now stores {read.result!r}."
    )


@register.step("Kill n1, and let Ben read", checks=["5.9"])
async def kill(run: Run) -> str:
    run.cluster.crash("n1")
    newest = max(run.read_by_ana, *run.states("n2", "n3").values(), key=lambda state: state["tag"])["value"]
    read = await read_with_late_reply(run, "ben", late="n3")
    run.expect(
        read.result == newest,
        f"You killed n1, and Ben read {read.result!r} from n2 and n3, after Ana had already read "
        f"{run.read_by_ana['value']!r}. That is a stale read, so the register is not linearizable.",
        marks=[Mark("ben")],
    )
    draw_read(run, "ben", lanes=("n1", "n2", "ben", "n3"))
    return (
        f"You killed n1 (process {run.pid('n1')}), the only replica that the interrupted write reached. "
        f"Ben read {read.result!r} from n2 and n3 in {duration(run.latency_ms(read))}, with no failover: "
        "his majority overlaps Ana's in n2."
    )


@register.step("Restart n1 and check the history")
async def check_history(run: Run) -> str:
    run.cluster.restart("n1")
    run.cluster.heal()
    state = await run.until(lambda: state_of(run, "n1"), "n1 to restart")
    run.expect(
        state["value"] is not None and state["tag"] >= run.read_by_ana["tag"],
        f"n1 restarted with {state['value']!r} and the tag {state['tag']}. "
        "It had acknowledged an update without saving both its tag and its value.",
        marks=[Mark("n1", "tag"), Mark("n1", "value")],
        checks=["5.6"],
    )
    run.note(run.first("start", at="n1"), f"reads {state['value']} from its disk")
    history = run.cluster.history
    run.expect(check_linearizable(history, Register()), "The clients' history is not linearizable.")
    return (
        f"n1 restarted as process {run.pid('n1')}, and recovered {state['value']!r} from its disk. "
        f"The history of {counted(len(history), 'operation')} is linearizable: a write with an unknown "
        "outcome may take effect, but once a read returns it, no later read may return an older value."
    )
