"""Lab 07, given code: the stores of labs 04 to 06 behind one interface, measurements, and a tunable store.

The CAP theorem is from Gilbert and Lynch, "Brewer's Conjecture and the Feasibility of Consistent,
Available, Partition-Tolerant Web Services" (2002), and PACELC from Abadi (2012). The tunable store follows
Cassandra (Lakshman and Malik, 2010), with the tags and write-back of Attiya, Bar-Noy and Dolev (1995).
The session guarantees are those of Terry et al. (1994).

The experiments use partitions but no crashes, and never reconfigure a running store.
"""

from __future__ import annotations

import inspect
import os
import statistics
from collections import Counter  # noqa: F401 (for the answers)
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from importlib.util import find_spec
from typing import Any, NamedTuple

from labkit import (  # noqa: F401 (for the answers)
    Client,
    History,
    Node,
    NodeId,
    Operation,
    Register,
    check_linearizable,
    earlier_lab,
    message,
    unwritten,
)
from labkit.consistency import (  # noqa: F401 (for the answers)
    check_causal,
    check_convergence,
    check_sequential,
    check_sessions,
)

lab04 = earlier_lab("04", quiet=True)  # quiet: each output names the exercise that it lacks
lab05 = earlier_lab("05", quiet=True)
lab06 = earlier_lab("06", quiet=True)

Query, QueryReply, Update, UpdateReply = lab05.Query, lab05.QueryReply, lab05.Update, lab05.UpdateReply

PLACES = {
    "n1": "West Europe",
    "n2": "East US",
    "n3": "Brazil South",
    "n4": "Japan East",
    "n5": "Southeast Asia",
}
"""The region of each replica, as the data set calls it.  Client c1 is next to n1, c2 next to n2, and so on."""

REGIONS = {"n1": "Amsterdam", "n2": "Virginia", "n3": "São Paulo", "n4": "Tokyo", "n5": "Singapore"}
"""The same regions, as the notebooks call them."""

CLIENTS = ("c1", "c2", "c3", "c4", "c5")
KEYS = ("coffee", "tea")
EAST = ("n4", "n5", "c4", "c5")
"""The minority side of the default partition: two of the five replicas, and their clients."""

CUT_MS = (800, 2_000)
UNTIL_MS = 24_000
GAP_MS = 50
SEARCH = 20_000
"""The step budget for the sequential-consistency checker, whose search takes exponential time."""

PROMPT_MS = 500
"""An operation that takes longer than this counts as unavailable."""


# -- the stores of earlier labs, with read and write ------------------------------------------------


class Views(lab04.ViewService):
    """Lab 04's view service, which runs in the same region as n1."""


class MajoritySideViews(Views):
    """A view service that ignores Tokyo and Singapore until it has appointed a primary and a backup.

    The first two replicas to ping get these roles.  With measured latencies they are Amsterdam and
    Virginia, but on real processes, where all links are alike, they could be any two.
    """

    def on_message(self, source: NodeId, message: Any) -> None:
        if not (isinstance(message, lab04.Ping) and source in EAST and self.view.number < 2):
            super().on_message(source, message)


class PrimaryBackup(lab04.Store):
    """Lab 04's server. Two of the five are the primary and the backup, and the others are idle."""


class PrimaryBackupClient(lab04.StoreClient):
    """Lab 04's client, with reads as gets and writes as puts. It gives up after about a second."""

    def on_invoke(self, operation: Operation) -> None:
        super().on_invoke(replace(operation, f="get" if operation.f == "read" else "put"))
        self.tries = lab04.TRIES_MAX - 12


@message
class Keyed:
    """One of lab 05's messages, addressed to the register for `key`."""

    key: str
    about: Query | QueryReply | Update | UpdateReply

    def __label__(self) -> str:
        return f"{self.key}: {type(self.about).__name__}"


class Keys:
    """A mixin that gives a single-register replica one register per key."""

    def on_start(self) -> None:
        super().on_start()
        self.kept: dict[str, tuple[Any, Any]] = {}

    def on_message(self, source: NodeId, message: Keyed) -> None:
        self.key = message.key
        self.tag, self.value = self.kept.get(message.key, (lab05.NO_TAG, None))
        super().on_message(source, message.about)
        self.kept[message.key] = self.tag, self.value

    def send(self, peer: NodeId, message: Any) -> None:
        super().send(peer, Keyed(self.key, message))

    def __display__(self, show: Any) -> None:
        show.table("kept", "store (tag, value)", agrees=True)


class AboutOneKey:
    """A mixin that directs a single-register client's messages to the key of its current operation."""

    def on_invoke(self, operation: Operation) -> None:
        self.key = operation.key
        super().on_invoke(operation)

    def on_message(self, source: NodeId, message: Keyed) -> None:
        if message.key == self.key:
            super().on_message(source, message.about)

    def send(self, peer: NodeId, message: Any) -> None:
        super().send(peer, Keyed(self.key, message))


class Majority(Keys, lab05.Replica):
    """The ABD replica of lab 05b."""


class MajorityClient(AboutOneKey, lab05.RegisterClient):
    """Lab 05's atomic register: majority quorums, and a write-back in every read."""

    @classmethod
    def quorum_sizes(cls, _kind: str) -> tuple[int, int]:
        """The replies that each phase needs, for the CAP explorer to count."""
        return 3, 3

    def _begin(self, request: Query | Update) -> None:
        super()._begin(request)
        self.tries -= 2  # time out after 420 ms instead of 300: the longest round trip here is over 300


class FirstReply(Keys, lab05.Shelf):
    """The quorum replica of lab 05a."""


class FirstReplyClient(AboutOneKey, lab05.R1W1):
    """Lab 05's client with R = W = 1, and read repair."""


class LastWriter(lab06.LastWriterStore):
    """Lab 06's multi-primary store: every replica accepts writes, and the latest timestamp wins."""


class LastWriterClient(lab06.Writer):
    """A client that uses only the replica in its own region."""

    def on_invoke(self, operation: Operation) -> None:
        super().on_invoke(replace(operation, f="get" if operation.f == "read" else "put"))

    def on_answer(self, answer: Any) -> None:
        values = answer.values if isinstance(answer, lab06.Got) else ()
        self.end(values[-1] if values else None)


class Made(NamedTuple):
    """The definition of a store: the class of each node, and the class of its clients."""

    nodes: Mapping[NodeId, type[Node]]
    client: type[Client]


def five(role: type[Node]) -> dict[NodeId, type[Node]]:
    """Assign this class to each of n1 to n5."""
    return dict.fromkeys(PLACES, role)


STORES = {
    "primary-backup": Made({lab04.VIEW_SERVICE: Views, **five(PrimaryBackup)}, PrimaryBackupClient),
    "majority": Made(five(Majority), MajorityClient),
    "R = W = 1": Made(five(FirstReply), FirstReplyClient),
    "last writer wins": Made(five(LastWriter), LastWriterClient),
}


def raft_store() -> Made:
    """Lab 10's Raft store. After that lab, add it with ``STORES["raft"] = raft_store()``."""
    from labkit import load_lab
    from labkit.testing import base_module, program

    lab10 = base_module(program(load_lab("10")))

    class RaftClient(lab10.Clerk):
        def on_invoke(self, operation: Operation) -> None:
            super().on_invoke(replace(operation, f="get" if operation.f == "read" else "put"))
            self.tries = lab10.TRIES_MAX - 12

    return Made(five(lab10.Store), RaftClient)


# -- a run --------------------------------------------------------------------------------------------


def places_of(members: Iterable[NodeId]) -> dict[NodeId, str]:
    """The region of each node and client: c2 is next to n2, and the view service is next to n1."""
    return {id: PLACES.get("n" + id[1:], PLACES["n1"]) for id in members}


def play(
    store: str | Made,
    workload: Mapping[NodeId, Sequence[Sequence[Any]]],
    *,
    cut_ms: tuple[float, float] | None = CUT_MS,
    far: Iterable[NodeId] = EAST,
    until_ms: float = UNTIL_MS,
    seed: int = 0,
    gap_ms: float = GAP_MS,
    script: Callable[[Any], None] | None = None,
) -> Any:
    """Simulate one store with measured link latencies; `far` is cut off from cut_ms[0] to cut_ms[1].

    Each client pauses for `gap_ms` between operations.  `script` receives the simulation before it starts.
    """
    from labkit import Link, Simulation, System
    from labkit.testing import LocalProgram, one_way_ms

    made = STORES[store] if isinstance(store, str) else store
    roles = {id: role.__name__ for id, role in made.nodes.items()}
    system = System.of(roles, client=made.client.__name__, workload=workload, gap_ms=gap_ms)
    program = LocalProgram.of(*made.nodes.values(), made.client)
    run = Simulation(program, system, seed=seed, link=Link(delay_ms=(0.5, 1.0)), events_max=200_000)
    members = [id for id, _ in system.members]
    for (one, other), ms in one_way_ms(places_of(members)).items():
        run.network.set_link(one, other, delay_ms=(ms, ms + 1))
    if cut_ms is not None:
        cut_off(run, *cut_ms, [id for id in far if id in members])
    if script is not None:
        script(run)
    return run.run(until_ms)


def cut_off(run: Any, from_ms: float, to_ms: float, far: Sequence[NodeId]) -> None:
    """Partition `far` from all other members between `from_ms` and `to_ms`, in a simulation or a cluster."""
    near = [id for id, _ in run.system.members if id not in far]
    if far and near and from_ms < to_ms:
        run.at(from_ms, run.partition, near, list(far)).at(to_ms, run.heal)


def contents(run: Any) -> dict[NodeId, str]:
    """The final state of each replica, as a string. Idle primary-backup servers are left out."""
    views = {id: run.observe(id) for id in run.system.node_ids}
    seats = views.get(lab04.VIEW_SERVICE, {}).get("view")
    if seats is not None:
        holders = [member[0] for member in (seats.primary, seats.backup) if member]
        return {id: as_text(views[id]["data"]) for id in holders}
    return {id: as_text(view.get("kept", view.get("data", {}))) for id, view in views.items()}


def as_text(kept: Any) -> str:
    """A replica's keys and values as one string.

    >>> as_text({"tea": ((3, "c1"), "4 €"), "coffee": "5 €"})
    'coffee: 5 €, tea: 4 €'
    """
    return ", ".join(f"{key}: {_value(what)}" for key, what in sorted(dict(kept).items()))


def _value(what: Any) -> Any:
    if isinstance(what, lab06.Stamped):
        return what.value
    return what[1] if isinstance(what, tuple) else what


# -- part a: a history as evidence ---------------------------------------------------------------------


@message
class Seen:
    """One operation in a history. `invoked` and `returned` are positions in the order of events."""

    process: str
    f: str
    key: str
    value: str | None
    result: str | None
    outcome: str
    invoked: int
    returned: int | None


@message
class Evidence:
    """The history of a run, and the final state of each replica."""

    seen: tuple[Seen, ...]
    replicas: tuple[tuple[str, str], ...] = ()

    level = unwritten("7.2")

    @property
    def history(self) -> list[Operation]:
        """The operations, for the checkers."""
        return [
            Operation(
                number, one.process, one.process, one.f, one.key, one.value, one.result,
                one.outcome, one.invoked, one.returned,
            )
            for number, one in enumerate(self.seen)
        ]  # fmt: skip

    @property
    def contents(self) -> dict[str, str]:
        """The final state of each replica, as a string."""
        return dict(self.replicas)


def evidence_of(run: Any) -> Evidence:
    """The history and the final replica states of a run."""
    seen = [
        Seen(
            str(op.process), op.f, op.key, op.value, op.result if op.f == "read" else None,
            op.outcome, op.invoked, op.returned,
        )
        for op in run.history
    ]  # fmt: skip
    return Evidence(tuple(seen), tuple(sorted(contents(run).items())))


def call_method(value: Any, method: str, *given: Any) -> Any:
    """Call a method of `value`. Checks use this to reach a submission that runs in another process."""
    return getattr(value, method)(*given)


LADDER = ("linearizable", "sequential", "causal", "session", "eventual", "nothing")
"""The consistency models, from strongest to weakest."""


def classify(store: str) -> Any:
    """Ask for a prediction of the strongest model that this store's history satisfies."""
    from labkit import predict

    return predict("7.2", f"{store}, through the partition", options=LADDER)


def verdicts(runs: Mapping[str, Any]) -> str:
    """A table of each store's predicted model and the result of `Evidence.level`."""
    from labkit import load_lab
    from labkit.testing import kept

    guesses = kept(load_lab("07"))["predictions"]
    lines = [f"{'':18} {'your guess':14} its history"]
    for store, run in runs.items():
        guess = guesses.get(f"7.2 {store}, through the partition", "none")
        lines.append(f"{store:18} {guess:14} {answer_of(evidence_of(run), 'level')}")
    if lines[-1].endswith("?"):
        lines.append("(Exercise 7.2 is not written yet: it classifies the histories.)")
    return "\n".join(lines)


# -- part a: PACELC ---------------------------------------------------------------------------------------


@message
class Measured:
    """Measurements of one store from two runs, one with a partition and one without.

    - `answered`: (side, availability in percent) for each side of the partition.
    - `cut_level`: the strongest consistency model of the run with the partition.
    - `peace_level`: the strongest consistency model of the run without one.
    - `latency_ms`: the median latency without a partition.
    - `trip_ms`: the median client's round-trip time to a majority of the replicas.
    """

    store: str
    answered: tuple[tuple[str, int], ...]
    cut_level: str
    peace_level: str
    latency_ms: int
    trip_ms: int

    place = unwritten("7.3")


def answer_of(value: Any, method: str) -> str:
    """The result of an exercise's method for display, or "?" if the exercise is not written."""
    try:
        return str(getattr(value, method)())
    except NotImplementedError:
        return "?"


def side_of(client: NodeId, far: Iterable[NodeId] = EAST) -> str:
    """The side of the partition that a client is on."""
    return "east" if client in far else "west"


def is_prompt(op: Operation) -> bool:
    """Whether the operation succeeded within PROMPT_MS."""
    return op.outcome == "ok" and op.returned_us - op.invoked_us <= PROMPT_MS * 1000


def answered_in(
    history: Iterable[Operation], span_ms: tuple[float, float], far: Iterable[NodeId] = EAST
) -> dict[str, int]:
    """The availability of each side, in percent, for operations that started in this interval."""
    found: dict[str, list[bool]] = {"west": [], "east": []}
    for op in history:
        if span_ms[0] * 1000 <= op.invoked_us < span_ms[1] * 1000:
            found[side_of(op.client, far)].append(is_prompt(op))
    return {side: round(100 * statistics.fmean(told)) if told else 0 for side, told in found.items()}


def latency_of(history: Iterable[Operation]) -> int:
    """The median latency of successful operations, in ms."""
    waits = [op.returned_us - op.invoked_us for op in history if op.outcome == "ok"]
    return round(statistics.median(waits) / 1000) if waits else 0


def trips_ms(count: int) -> list[float]:
    """Each client's round-trip time to its `count`-th nearest replica, counting the local one."""
    from labkit.testing import one_way_ms

    ways = one_way_ms(PLACES)
    return [sorted(2 * ways.get((one, other), 0.5) for other in PLACES)[count - 1] for one in PLACES]


def measured(store: str, peace: Any, cut: Any) -> Measured:
    """The measurements of a store from a run without a partition (`peace`) and a run with one (`cut`)."""
    answered = tuple(sorted(answered_in(cut.history, CUT_MS).items()))
    levels = [answer_of(evidence_of(run), "level") for run in (cut, peace)]
    return Measured(store, answered, *levels, latency_of(peace.history), round(statistics.median(trips_ms(3))))


def round_trips(found: Sequence[Measured]) -> list[dict[str, Any]]:
    """Reference lines for the PACELC chart: one and two round trips from the median client to a majority."""
    ms = found[0].trip_ms
    return [{"latency_ms": ms, "line": "1 round trip"}, {"latency_ms": 2 * ms, "line": "2 round trips"}]


def ages_of(run: Any) -> dict[int, float]:
    """The staleness of each successful read in ms, by operation id. A fresh read has staleness 0."""
    from labkit.consistency import staleness

    return {found.read.id: found.ms or 0 for found in staleness(plain_history(run.history))}


def partition_of(run: Any) -> tuple[float, float]:
    """The start and end of a run's partition, in ms."""
    changes = [row[0] / 1000 for row in run.trace.rows if row[1] == "net"]
    return (changes[0], changes[1]) if len(changes) > 1 else (CUT_MS[0], CUT_MS[0])


STEP_MS = 200
"""The width of a time bucket in the charts."""

MEASURES = {
    "mean(answered)": "Availability within 0.5 s, %",
    "median(latency_ms)": "Median latency, ms",
    "max(age_ms)": "Maximum staleness, ms",
}
"""The aggregate and the title of each column of charts."""


def rows_of(store: str, run: Any, far: Iterable[NodeId] = EAST) -> Iterator[dict[str, Any]]:
    """One row per operation: its side, its time bucket since the partition began, and its outcome."""
    cut_us, ages = partition_of(run)[0] * 1000, ages_of(run)
    for op in run.history:
        step = (op.invoked_us - cut_us) // (STEP_MS * 1000)
        yield {
            "store": store,
            "side": "cut off" if op.client in far else "connected",
            "time_ms": (step + 0.5) * STEP_MS,
            "answered": 100 * is_prompt(op),
            "latency_ms": (op.returned_us - op.invoked_us) / 1000 if op.outcome == "ok" else None,
            "age_ms": ages.get(op.id),
        }


def side_by_side(runs: Mapping[str, Any], *, far: Iterable[NodeId] = EAST, until_ms: int = 2_000) -> Any:
    """Charts of availability, latency and staleness on each side of the partition, one row per store."""
    from labkit.figures import charts

    alt = charts.enable()
    found = [row for store, run in runs.items() for row in rows_of(store, run, tuple(far))]
    rows = [row for row in found if -CUT_MS[0] <= row["time_ms"] <= until_ms]
    length_ms = max((last - first for first, last in map(partition_of, runs.values())), default=0)
    scale, axis = alt.Scale(domain=[-CUT_MS[0], until_ms]), alt.Axis(values=[-500, 0, 500, 1000, 1500])
    x = alt.X("time_ms:Q", title="ms since the partition began", scale=scale, axis=axis)
    side = alt.Color("side:N", title=None, legend=alt.Legend(symbolType="stroke"))
    charted = alt.Chart(alt.Data(values=rows))
    band = charted.mark_rect(color="#e4e4e4").encode(x=alt.datum(0), x2=alt.datum(length_ms))
    columns = []
    for value, title in MEASURES.items():
        lines = charted.mark_line(point=True).encode(
            x=x, y=alt.Y(f"{value}:Q", title=None), color=side, strokeDash=alt.StrokeDash("side:N", title=None)
        )
        names = alt.Header(labelAngle=0, labelAlign="left", labels=not columns)
        store = alt.Row("store:N", title=None, sort=list(runs), header=names)
        cell = alt.layer(band, lines).properties(width=200, height=80)
        columns.append(cell.facet(row=store, title=title, bounds="flush", spacing=24))
    return alt.hconcat(*columns, description=summary(runs, far))


def summary(runs: Mapping[str, Any], far: Iterable[NodeId] = EAST) -> str:
    """One line per store: each side's availability during the partition, and the median latency."""
    lines = [f"{'':18} {'availability in partition, %':30} median"]
    for store, run in runs.items():
        told = answered_in(run.history, partition_of(run), far)
        sides = f"west {told['west']:3}, east {told['east']:3}"
        lines.append(f"{store:18} {sides:30} {latency_of(run.history)} ms")
    return "\n".join(lines)


def around(judgement: Any, history: History) -> History:
    """The part of a history around a violation, for the affected key; the whole history if there is none."""
    if judgement.violation is None:
        return history
    core = [*judgement.violation.core, *judgement.violation.possible]
    first, last = min(op.invoked for op in core), max(op.returned or op.invoked for op in core)
    return History([op for op in history if op.key == core[0].key and first <= op.invoked <= last])


# -- part b: a tunable store --------------------------------------------------------------------------------

Tag = tuple[int, str]
"""The version of a value: (number, writer id), as in lab 05."""

NO_TAG: Tag = (0, "")
PATIENCE_MS = 400
GOSSIP_MS = 100
LEVELS = ("ONE", "QUORUM", "ALL", "LINEARIZABLE")


def majority(count: int) -> int:
    """The smallest quorum size for which any two quorums of `count` replicas intersect."""
    return count // 2 + 1


@message
class Look:
    """Query request: asks for the tag and value of `key`.  The reply repeats `phase`."""

    phase: int
    key: str

    __label__ = "query"


@message
class Found:
    """Query reply: the newest tag and value that this replica has."""

    phase: int
    tag: tuple[int, str]
    value: str | None

    __label__ = "{0.value}, tag {0.tag[0]}"


@message
class Keep:
    """Update request: store this value, unless `key` already has a higher tag."""

    phase: int
    key: str
    tag: tuple[int, str]
    value: str | None

    __label__ = "update\n{0.value}, tag {0.tag[0]}"


@message
class Kept:
    """Update acknowledgement: the replica now has this tag or a higher one."""

    phase: int

    __label__ = "ok"


@message
class Rumour:
    """Gossip between replicas: the sender's tag and value for `key`."""

    key: str
    tag: tuple[int, str]
    value: str | None

    __label__ = "gossip\n{0.value}, tag {0.tag[0]}"


class TunableReplica(Node):
    """Persists the newest value of each key, replies to every request, and gossips with its peers."""

    def on_start(self) -> None:
        self.kept: dict[str, tuple[Tag, str | None]] = dict(self.storage.get("kept", ()))
        self.turn = 0
        self.set_timer("gossip", GOSSIP_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Look():
                self.send(source, Found(message.phase, *self.kept.get(message.key, (NO_TAG, None))))
            case Keep():
                self.keep(message)
                self.send(source, Kept(message.phase))
            case Rumour():
                self.keep(message)
            case _:
                super().on_message(source, message)

    def keep(self, what: Keep | Rumour) -> None:
        if what.tag > self.kept.get(what.key, (NO_TAG, None))[0]:
            self.kept[what.key] = what.tag, what.value
            self.storage.save(kept=tuple(sorted(self.kept.items())))

    def on_timer(self, name: str) -> None:
        self.turn += 1
        for key, pair in sorted(self.kept.items()):
            self.send(self.peers[self.turn % len(self.peers)], Rumour(key, *pair))
        self.set_timer("gossip", GOSSIP_MS)

    def __display__(self, show: Any) -> None:
        show.table("kept", "store (tag, value)", agrees=True)


class TunableClient(Client):
    """A client whose operations name a level, as in ("read QUORUM", "tea").

    Each phase sends one request to all replicas, and waits for as many replies as the
    level needs.

    - `pending`: the operation in progress, or None; `level` and `is_read` describe it.
    - `request`: the request of the current phase, a Look (query) or a Keep (update).
    - `replies`: the replies to that request so far, by replica.
    - `ended`: the tag and value of the last successful operation.
    """

    needed = unwritten("7.4")
    on_enough = unwritten("7.5")
    on_timer = unwritten("7.6")

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.is_read, self.level, self.phase, self.highest = False, "", 0, 0
        self.request: Look | Keep | None = None
        self.replies: dict[NodeId, Found | Kept] = {}
        self.ended: tuple[Tag, str | None] = NO_TAG, None

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        kind, self.level = operation.f.split()
        self.is_read = kind == "read"
        self._begin(Look(self.phase + 1, operation.key))

    def on_message(self, source: NodeId, message: Found | Kept) -> None:
        if isinstance(message, Found):
            self.highest = max(self.highest, message.tag[0])
        if self.pending is None or message.phase != self.phase:
            return  # a late reply to an earlier phase
        self.replies[source] = message
        if len(self.replies) >= self.needed(self.level, len(self.peers)):
            self.on_enough()

    # -- helpers for your methods ---------------------------------------------------

    def new_tag(self) -> Tag:
        """Return a tag higher than every tag that this client has seen or used."""
        self.highest += 1
        return self.highest, self.id

    def newest(self) -> Found:
        """Return the reply with the highest tag.  Only valid in the query phase."""
        return max(self.replies.values(), key=lambda found: found.tag)

    def keep(self, tag: Tag, value: str | None) -> None:
        """Start the update phase: send `value` and `tag` to all replicas."""
        self._begin(Keep(self.phase + 1, self.pending.key, tag, value))

    def end(self, tag: Tag, value: str | None) -> None:
        """Complete the pending operation, which wrote or read this tag and value."""
        self.cancel_timer("patience")
        self.ended = tag, value
        self.complete(self.pending, value if self.is_read else None)
        self.pending = None

    def _begin(self, request: Look | Keep) -> None:
        self.phase, self.request, self.replies = request.phase, request, {}
        self.broadcast(request)
        self.set_timer("patience", PATIENCE_MS)  # the timeout of this phase


class Counted(TunableClient):
    """A client that ends every operation after its first phase, for testing exercise 7.4 on its own."""

    def on_enough(self) -> None:
        self.end(NO_TAG, None)


class Remembering(TunableClient):
    """Tracks a session: `seen` maps each key to the highest tag that the session has written or read."""

    note = unwritten("7.7")

    def on_start(self) -> None:
        super().on_start()
        self.seen: dict[str, Tag] = {}

    def end(self, tag: Tag, value: str | None) -> None:
        self.note(self.pending.key, tag)
        super().end(tag, value)


class SessionClient(Remembering):
    """Provides read-your-writes and monotonic reads by rejecting replies older than `seen`."""

    on_enough = unwritten("7.8")

    def go_on(self) -> None:
        """Continue as an ordinary TunableClient would (exercise 7.5)."""
        super().on_enough()


TUNABLE = Made(five(TunableReplica), TunableClient)
SESSIONS = Made(five(TunableReplica), SessionClient)


def at_level(
    workload: Mapping[NodeId, Sequence[Sequence[Any]]], read: str, write: str
) -> dict[NodeId, list[tuple[Any, ...]]]:
    """The same workload, with reads at level `read` and writes at level `write`."""
    level = {"read": read, "write": write}
    return {id: [(f"{f} {level[f]}", *rest) for f, *rest in calls] for id, calls in workload.items()}


def plain_history(history: Iterable[Operation], level: str = "") -> History:
    """The history with the levels removed from operation names, restricted to one `level` if given."""
    kept = [op for op in history if op.f.endswith(level)]
    return History([replace(op, f=op.f.split()[0]) for op in kept])


def travels(run: Any, client: NodeId, visits: Sequence[tuple[float, NodeId]]) -> None:
    """At each of these times, move `client` to 1 ms from that replica and 60 ms from all others."""

    def arrive(home: NodeId) -> None:
        for id in run.system.node_ids:
            ms = 1 if id == home else 60
            run.network.set_link(client, id, delay_ms=(ms, ms))
            run.network.set_link(id, client, delay_ms=(ms, ms))

    for time_ms, home in visits:
        run.at(time_ms, arrive, home)


def replicas_of(count: int) -> dict[NodeId, type[Node]]:
    """`count` tunable replicas. The minority side has one of three, or two of four or five."""
    return dict.fromkeys(sorted(("n1", "n4", "n2", "n5", "n3")[:count]), TunableReplica)


def waits_for(r: int, w: int) -> type[TunableClient]:
    """A tunable client that waits for `r` replicas when it reads and for `w` when it writes."""
    needed = {"needed": lambda self, *_: r if self.is_read else w}
    return type(f"R{r}W{w}", (TunableClient,), needed)


def answered_of(history: Iterable[Operation], client: NodeId, span_ms: tuple[float, float]) -> int:
    """The percentage of this client's operations in this interval that succeeded, at any latency."""
    first_us, last_us = (ms * 1000 for ms in span_ms)
    told = [op.outcome == "ok" for op in history if op.client == client and first_us <= op.invoked_us < last_us]
    return round(100 * statistics.fmean(told)) if told else 0


def each_of(function: Any, tasks: Iterable[tuple[Any, ...]]) -> list[dict[str, Any]]:
    """Return ``function(*task)`` for each task, in order, running each call as a Ray task.

    The function is sent as source code together with the notebook's program, so any other input must be
    part of its task. Without Ray, the calls run in this process and give the same results.
    """
    from labkit import load_lab
    from labkit.testing import ClusterError, Section, current_bundle, loading, measure

    if loading():  # each task loads the program again, so this call would never end
        raise RuntimeError("each_of cannot run while the program is loaded for a check or task; the cell is skipped")
    program, name, tasks = current_bundle(load_lab("07")), function.__name__, list(tasks)
    program = replace(program, sections=(*program.sections, Section(name, inspect.getsource(function))))
    has_ray = find_spec("ray") is not None and os.environ.get("LABKIT_CLUSTER", "ray") == "ray"
    try:
        rows = measure(program, name, tasks, on="ray" if has_ray else "here")
    except ClusterError as why:
        print(f"Ray does not start, so the {len(tasks)} simulations run in this process. ({why})")
        rows = measure(program, name, tasks, on="here")
    return [dict(row) for row in rows]
