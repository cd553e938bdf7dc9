"""The guided tour of lab 05: the ABD register (part b) on real processes."""

from __future__ import annotations

from typing import Any

from labkit import Link, System, Tour, check_linearizable
from labkit.consistency.models import Register
from labkit.notebook.tour import Run, StepFailed, counted, duration

REPLICAS, CLIENTS = ("n1", "n2", "n3"), ("box", "ana", "ben")
SLOW_MOTION = 8
"""Timers and delays take eight times as long, so that the script can change links between two retries."""
ATTEMPTS = 3
"""On a busy machine, a correct client may time out. The script then repeats the operation."""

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
    example=("read", None, None),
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


@register.step("Write platform 9")
async def write(run: Run) -> str:
    done = await complete(run, "box", "write", "platform 9")
    await run.until(
        lambda: all(state_of(run, id).get("value") == "platform 9" for id in REPLICAS),
        "all three replicas to store 'platform 9'",
    )
    return (
        f"The signal box's write took {duration(run.latency_ms(done))} for its query and update phases. "
        f"All three replicas store 'platform 9' with the tag {state_of(run, 'n1')['tag']}."
    )


@register.step("Interrupt the next write")
async def interrupt(run: Run) -> str:
    for _ in range(ATTEMPTS):
        outcome = (await write_to_n1(run, "platform 4")).outcome
        run.expect(outcome != "ok", "The write was acknowledged, although its update reached no majority.")
        run.expect(
            outcome == "info", "The write timed out, but its client did not report an unknown outcome."
        )
        if state_of(run, "n1")["value"] == "platform 4":
            return (
                "The signal box lost its links to n2 and n3 during a write, so only n1 stores 'platform 4', "
                f"with the tag {state_of(run, 'n1')['tag']}. After {duration(run.elapsed_ms)} without a "
                "majority, the box gave up and reported an unknown outcome."
            )
    raise StepFailed("The signal box could reach n2 and then n1, but n1 never stored 'platform 4'.")


@register.step("Let Ana read from n1 and n2")
async def write_back(run: Run) -> str:
    run.cluster.partition(("ana",), ("n3",))
    first, second = state_of(run, "n1"), state_of(run, "n2")
    newest = max(first, second, key=lambda state: state["tag"])
    read = await complete(run, "ana", "read")
    run.expect(read.result == newest["value"], f"Ana read {read.result!r} instead of {newest['value']!r}.")
    run.expect(
        all(state_of(run, id)["tag"] == newest["tag"] for id in ("n1", "n2")),
        f"Ana read {read.result!r}, but did not leave it on a majority with its tag {newest['tag']}.",
    )
    if first["tag"] == second["tag"]:  # the learner has sent requests too
        return f"Ana read {read.result!r}. After your own requests, n1 and n2 already had the same tag."
    return (
        f"Ana's query found {first['value']!r} on n1 and {second['value']!r} on n2. She wrote the newer value "
        f"back before she returned it, so a majority now stores {read.result!r}."
    )


@register.step("Kill n1, and let Ben read")
async def kill(run: Run) -> str:
    run.cluster.crash("n1")
    newest = max(run.states("n2", "n3").values(), key=lambda state: state["tag"])["value"]
    read = await complete(run, "ben", "read")
    run.expect(read.result == newest, f"Ben read {read.result!r}, although the newest value is {newest!r}.")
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
    run.expect(state["value"] is not None, "n1 restarted without a value: it had not saved its updates.")
    history = run.cluster.history
    run.expect(check_linearizable(history, Register()), "The clients' history is not linearizable.")
    return (
        f"n1 restarted as process {run.pid('n1')}, and recovered {state['value']!r} from its disk. "
        f"The history of {counted(len(history), 'operation')} is linearizable: a write with an unknown "
        "outcome may take effect, but once a read returns it, no later read may return an older value."
    )
