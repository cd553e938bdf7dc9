"""The guided tour of lab 13a: the ISR shrinks and grows, and a deposed leader truncates its log."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from labkit import Link, Operation, System, Tour, Violation
from labkit.figures import counted, duration, listed
from labkit.testing import Event, Mark, Run, Show, StepFailed, one_per_link

State = Mapping[str, Any]
BROKERS = ("b1", "b2", "b3")
NODES = {**dict.fromkeys(BROKERS, "Broker"), "ctrl": "Controller"}
SHARED = ("leader", "epoch", "isr", "log", "watermark")
"""The values on which brokers that are in sync agree."""
FETCHES_MAX = 10
"""A correct broker reacts to a change within this many fetches."""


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
    if id not in NODES:
        return
    show.field("leader", agrees=True)
    show.field("epoch", agrees=True)
    show.field("isr", "ISR", agrees=True)
    if id in BROKERS:
        show.log("log", first_index=0, commit_index=state["watermark"] - 1, term="epoch")
        show.field("watermark", "high watermark")
        show.leads(state["role"] == "leader")


def card(id: str, state: State) -> dict[str, str]:
    if id not in BROKERS:
        return {"isr": f"ISR {state['isr']}", "leader": f"{state['leader']} leads"}
    return {"role": state["role"], "epoch": f"epoch {state['epoch']}"}


def request_card(operation: Operation) -> tuple[str, str]:
    if operation.f == "read":
        return "read", f"got {counted(len(operation.result or ()), 'record')}"
    return str(operation.value), f"done, offset {operation.result}"


def committed_value(fact: Event) -> Any:
    _key, command = fact.data
    return command[3]


def explain(run: Run, violation: Violation) -> StepFailed | None:
    if not any(mark.fact == "record" for mark in violation.marks):
        return None
    first, second = violation.marks
    committed, rival = (committed_value(run.cluster.trace[mark.row]) for mark in violation.marks)
    return StepFailed(
        f"{second.node} treats {rival} as the committed record at offset {first.key}, but for {first.node} it was "
        f"{committed}. A broker must not commit a record that its ISR lacks, or keep one that its leader lacks.",
        marks=[first._replace(claim=f"commits {committed}"), second._replace(claim=f"commits {rival}")],
    )


replication = Tour(
    "isr_tour",
    "Kafka's replication on real processes",
    "Three brokers and their controller run with their timers ten times slower. "
    "You will cut off a follower, and then the leader.",
    System.of(NODES, client="Producer", workload={"c1": [], "c2": [], "billing": []}),
    needs=("13.1", "13.2", "13.3", "13.4"),
    link=Link(delay_ms=(1, 2)),
    time_scale=10,
    shown=(*NODES, "c1"),
    heading="Brokers and controller",
    explain=explain,
    monitor=monitor,
    monitor_reads_disks=True,
    display=display,
    card=card,
    request=request_card,
    example=("produce", None, "letter"),
    operations={"produce": ({None, "0", "1", "all"}, str), "read": (None, int | None)},
    field_labels=("acks", "value"),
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


def received(run: Run, broker: str, name: str) -> list[Event]:
    """Return this step's deliveries of one message class to a broker."""
    deliveries = [event for event in run.events("deliver") if event.node == broker]
    return [event for event in deliveries if type(event.data).__name__ == name]


def draw_first(run: Run, name: str, matches: Callable[[Event], object], note: str = "") -> None:
    """Draw the first matching message of a class on each link, with a `note` where the earliest is sent."""
    sends = one_per_link(filter(matches, run.sent(name)))
    run.draw(sends)
    if sends and note:
        run.note(sends[0], note)


def draw_commit(run: Run, leader: str, value: str, note: str) -> None:
    """Draw how a record reaches the leader and the followers, whose next fetches commit it."""
    log = values(run.states()[leader])
    offset = log.index(value) if value in log else len(log)
    draw_first(run, "Produce", lambda sent: sent.peer == leader and sent.data.value == value)
    draw_first(run, "Fetched", lambda sent: 0 <= offset - sent.data.offset < len(sent.data.records))
    draw_first(run, "Fetch", lambda sent: sent.data.offset > offset)
    draw_first(run, "Produced", lambda sent: sent.data.offset >= offset, note)


def arrivals(run: Run) -> Callable[[Event], bool]:
    """Return a test of whether a message of this step has been delivered."""
    delivered = {(event.peer, event.id) for event in run.events("deliver")}
    return lambda sent: (sent.node, sent.id) in delivered


@replication.step("Produce two records", checks=["13.1", "13.2", "13.3"])
async def replicate(run: Run) -> str:
    done = [await produce(run, "c1", value) for value in ("parcel 1", "parcel 2")]
    state = await in_sync(run)
    draw_commit(run, state["leader"], "parcel 2", "the whole ISR\nhas it: commits")
    run.draw(lanes=("c1", *BROKERS))
    return (
        f"The followers fetched both records from {state['leader']} (process {run.pid(state['leader'])}), and "
        f"each was acknowledged within {duration(max(map(run.latency_ms, done)))}. The high watermark is "
        f"{state['watermark']}, so both are committed. The picture follows the second."
    )


@replication.step("Cut off a follower", checks=["13.1", "13.4"])
async def shrink(run: Run) -> str:
    def awaits_controller() -> bool:
        fetches = sum(fetch.data.offset > offset for fetch in received(run, leader, "Fetch"))
        acks = [sent for sent in run.sent("Produced") if sent.node == leader and sent.data.offset >= offset]
        blamed = [run.blame(ack, f"commits without {follower}") for ack in acks[:1]]
        run.expect(
            not acks and run.states()[leader]["watermark"] <= offset,
            f"{leader} treated parcel 3 as committed before the controller had confirmed that {follower} is out "
            f"of the ISR. {follower} lacks the record, so its election would have lost it.",
            marks=[Mark(leader, "watermark"), *blamed],
        )
        has_asked = bool(run.sent("Alter"))
        run.expect(
            has_asked or fetches <= FETCHES_MAX,
            f"{follower} has stopped fetching, but {leader} has not asked the controller to shrink the ISR. "
            "Until it does, parcel 3 cannot be committed.",
            marks=[Mark(leader, "isr")],
            checks=["13.4"],
        )
        return has_asked and fetches > FETCHES_MAX

    before = await in_sync(run)
    leader, offset = before["leader"], before["watermark"]
    follower = run.follower = others(leader)[-1]
    run.cluster.cut("ctrl", leader)  # hold back the confirmation, to see that the leader waits for it
    run.cluster.isolate(follower)
    batch = run.submit("c1", [("produce", None, "parcel 3")])
    await run.until(lambda: "parcel 3" in values(run.states()[leader]), f"{leader} to append parcel 3")
    run.cluster.cut("c1", leader)  # each of its retries would append another copy
    await run.until(awaits_controller, f"{leader} to ask for a smaller ISR")
    run.cluster.network.heal("ctrl", leader)
    await run.finish(batch)
    run.cluster.network.heal("c1", leader)
    state = await in_sync(run, others(follower))
    has_arrived = arrivals(run)
    draw_commit(run, leader, "parcel 3", f"commits without {follower}")
    draw_first(run, "Fetch", lambda sent: sent.node == follower and not has_arrived(sent))
    draw_first(run, "Alter", has_arrived, f"{follower} is silent")
    draw_first(run, "Lead", lambda sent: sent.peer == leader and has_arrived(sent))
    run.draw(lanes=("c1", "ctrl", leader, *others(leader)))
    return (
        f"{follower} stopped fetching, so parcel 3 could not be committed until the controller had agreed to "
        f"shrink the ISR to {listed(others(follower))}. Only then did the leader raise its high watermark to "
        f"{state['watermark']}, and acknowledge the record."
    )


@replication.step("Reconnect the follower", checks=["13.3", "13.4"])
async def grow(run: Run) -> str:
    def has_kept_fetching() -> bool:
        run.expect(
            not any(follower in alter.data.isr for alter in run.sent("Alter")),
            f"{leader} asked to add {follower} to the ISR while it still lacked the committed parcel 3. "
            f"If {follower} were elected, that record would be lost.",
            marks=[Mark(leader, "isr")],
            checks=["13.4"],
        )
        return sum(fetch.peer == follower for fetch in received(run, leader, "Fetch")) >= FETCHES_MAX

    follower = run.follower
    leader = (await in_sync(run, others(follower)))["leader"]
    for link in ((follower, leader), (follower, "ctrl"), ("ctrl", follower)):
        run.cluster.network.heal(*link)
    await run.until(has_kept_fetching, f"the fetches of {follower} to reach {leader}")
    run.cluster.heal()
    await in_sync(run)
    has_arrived, end = arrivals(run), len(run.states()[leader]["log"])
    draw_first(run, "Fetch", lambda sent: sent.node == follower and has_arrived(sent))
    draw_first(run, "Fetched", lambda sent: sent.peer == follower, f"lost: {follower} stays\nout of the ISR")
    draw_first(run, "Fetched", lambda sent: sent.peer == follower and has_arrived(sent))
    draw_first(run, "Fetch", lambda sent: sent.node == follower and sent.data.offset == end, "has caught up")
    draw_first(run, "Alter", has_arrived)
    draw_first(run, "Lead", lambda sent: sent.peer == leader, f"{follower} is back in the ISR")
    run.draw(lanes=("ctrl", leader, follower))
    return (
        f"At first the responses to {follower}'s fetches were still lost, so it stayed behind and out of the ISR. "
        "Once it had parcel 3, the leader asked the controller to add it again."
    )


async def replicate_without_commit(run: Run, leader: str, value: str) -> None:
    """Let the next leader fetch a record that stays above the high watermark, but must survive truncation."""
    successor, other = others(leader)
    run.cluster.cut(other, leader)
    run.cluster.cut("ctrl", leader)  # it does not learn that the ISR shrinks
    await run.call("c1", "produce", "1", value)  # with acks=1, c1 does not retry
    await run.until(lambda: value in values(run.states()[successor]), f"{successor} to fetch {value}")


def draw_divergence(run: Run, old: str, new: str, offset: int) -> None:
    """Draw how two leaders accept different records for `offset`."""
    has_arrived = arrivals(run)
    for append in received(run, old, "Produce")[:1]:
        run.note(append, f"gets {append.data.value}")
    draw_first(run, "Fetched", lambda sent: sent.node == old and sent.data.records and has_arrived(sent))
    draw_first(run, "Produce", lambda sent: sent.peer == old and sent.data.value == "parcel 5")
    for append in [event for event in received(run, old, "Produce") if event.data.value == "parcel 5"][:1]:
        run.note(append, f"offset {offset}: parcel 5,\nnot committed")
    draw_first(run, "Lead", lambda sent: sent.data.leader == new)
    draw_first(
        run, "Lead", lambda sent: sent.peer == new and old not in sent.data.isr, f"{old} is out of the ISR"
    )
    requests = [sent for sent in run.sent("Produce") if (sent.node, sent.peer) == ("c2", new)]
    run.draw(requests[-1:], lanes=("c1", old, "ctrl", *reversed(others(old)), "c2"))
    draw_first(run, "Produced", lambda sent: sent.peer == "c2", f"offset {offset}: parcel 6,\ncommitted")


@replication.step("Cut off the leader", checks=["13.1", "13.4"])
async def diverge(run: Run) -> str:
    old = run.old = (await in_sync(run))["leader"]
    await replicate_without_commit(run, old, "parcel 4")
    run.cluster.partition((old, "c1"), (*others(old), "ctrl", "c2", "billing"))
    run.stranded = run.submit("c1", [("produce", None, "parcel 5")])
    await run.until(lambda: "parcel 5" in values(run.states()[old]), f"{old} to append parcel 5")
    run.cluster.cut("c1", old)  # each of its retries would append another copy
    await produce(run, "c2", "parcel 6")
    state = await in_sync(run, others(old))
    stale = run.states()[old]
    pairs = zip(stale["log"], state["log"], strict=False)
    offset = run.offset = sum(ours == theirs for ours, theirs in pairs)
    run.expect(
        not run.stranded.acknowledged and stale["watermark"] <= offset,
        f"{old} treats {values(stale)[offset]} as committed, although no other broker has it.",
        marks=[Mark(old, "log", offset), Mark(old, "watermark")],
    )
    draw_divergence(run, old, state["leader"], offset)
    return (
        f"{old} was cut off after {others(old)[0]} had fetched parcel 4 (sent with acks=1), and does not know "
        f"that {state['leader']} leads epoch {state['epoch']}. The logs have diverged: at offset {offset}, "
        f"{old} has {values(stale)[offset]} from c1, and the other two have committed {values(state)[offset]}."
    )


def draw_truncation(run: Run, old: str, new: str, offset: int) -> None:
    """Draw how the `old` leader learns of the `new` one, truncates its log, and fetches from `offset`."""
    has_arrived = arrivals(run)
    draw_first(run, "Lead", lambda sent: sent.peer == old and has_arrived(sent))
    draw_first(run, "Fetch", lambda sent: sent.node == old)
    draw_first(run, "Fetched", lambda sent: sent.peer == old)
    draw_first(run, "Fetch", lambda sent: sent.node == old and sent.data.offset == offset)
    draw_first(run, "Fetched", lambda sent: sent.peer == old and sent.data.records)
    run.note(run.first("deliver", "Fetched", at=old), "drops parcel 5")
    draw_first(run, "Produce", lambda sent: sent.peer == new and has_arrived(sent), "retries")
    draw_first(run, "Produced", lambda sent: sent.peer == "c1")
    run.draw(lanes=("ctrl", old, new, "c1"))


@replication.step("Heal the network", checks=["13.2", "13.3"])
async def truncate(run: Run) -> str:
    def has_truncated() -> bool:
        responses = len(received(run, old, "Fetched"))
        is_gone = divergent[0] not in run.states()[old]["log"][offset:]
        run.expect(
            is_gone or responses <= FETCHES_MAX * len(divergent),
            f"{old} has not truncated its log after {responses} responses from the new leader. It still has "
            f"{divergent[0]['value']} at offset {offset}, where the others have committed another record.",
            marks=[Mark(old, "log", offset)],
        )
        return is_gone

    old, offset = run.old, run.offset
    divergent = run.states()[old]["log"][offset:]
    run.cluster.heal(*others(old), "ctrl")
    await run.until(has_truncated, f"{old} to truncate its log")
    run.cluster.heal()
    (retried,) = await run.finish(run.stranded)
    state = await in_sync(run)
    lowest = min((sent for sent in run.sent("Fetch") if sent.node == old), key=lambda sent: sent.data.offset)
    kept = lowest.data.offset
    blamed = [run.blame(lowest, f"truncates to {kept}, not {offset}")] if kept < offset else []
    run.expect(
        kept >= offset,
        f"{old} truncated its log to offset {kept}, but the logs diverged only at offset {offset}. "
        f"It deleted {values(state)[offset - 1]}, which was committed, and had to fetch it again.",
        marks=blamed,
    )
    draw_truncation(run, old, state["leader"], offset)
    return (
        f"{old} became a follower, truncated its log exactly at the divergence point, and fetched "
        f"{values(state)[offset]} for offset {offset}. A retry by c1 committed parcel 5 at offset "
        f"{retried.result}, in epoch {state['log'][retried.result]['epoch']}."
    )


@replication.step("Check the history", shows=["tables"])
async def check_history(run: Run) -> str:
    done = [one for one in run.cluster.history if (one.f, one.outcome) == ("produce", "ok") and not one.key]
    log = (await run.call("billing", "read")).result
    lost = [str(one.value) for one in done if log[one.result : one.result + 1] != (one.value,)]
    run.expect(not lost, f"Acknowledged, but not at that offset in the log: {listed(lost)}.")
    return (
        f"A consumer read {counted(len(log), 'record')}. The producers got "
        f"{counted(len(done), 'acknowledgement')} with acks=all, and each of those records is at the offset that its "
        "producer was told."
    )
