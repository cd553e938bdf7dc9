"""Given code for lab 13c: depots that log parcel scans, and a stream processor that counts them.

Watermarks, windows and late events follow Akidau et al. 2015, sections 1.3 and 2.

Not implemented: replication of the depots' logs (see part a), garbage collection of old windows,
and external output that is emitted before its checkpoint.
"""

from __future__ import annotations

import collections
from collections.abc import Iterable, Mapping
from random import Random
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

MINUTE_MS = 10
"""The simulated duration of one minute of the story."""
PULL_MS = 20
IDLE_MS = 150
REPORT_MS = 40
BATCH = 5
PATIENCE_MINUTES = 5
LATENESS_MINUTES = 20
EVENING = 10_000
"""An event time so late that it closes every window."""


def flat(mapping: Mapping[Any, Any]) -> tuple[tuple[Any, Any], ...]:
    """Convert a dict to a tuple of pairs that can be saved: `dict(flat(d)) == d`."""
    return tuple(sorted(mapping.items()))


def windows_of(minute: int) -> tuple[int, int]:
    """Return the two windows that contain `minute`, each identified by its end.

    Windows are 60 minutes long and slide by 30 minutes. The end is exclusive.

    >>> windows_of(29), windows_of(30)
    ((30, 60), (60, 90))
    """
    end = minute // 30 * 30 + 30
    return end, end + 30


@message
class Scan:
    """An event: `amount` parcels were delivered at `minute`, counted from 7:00."""

    minute: int
    amount: int


@message
class Report:
    """A van's report to a depot, with sequence number `number`."""

    number: int
    scans: tuple[Scan, ...]

    __label__ = "report {0.number}"


@message
class Noted:
    """The depot's acknowledgement of a report."""

    number: int

    __label__ = "ack {0.number}"


@message
class Pull:
    """A request for a depot's scans from `offset` on."""

    offset: int

    __label__ = "pull\nfrom {0.offset}"


@message
class Pulled:
    """The response to a Pull: up to BATCH scans, or none if there is nothing new."""

    offset: int
    scans: tuple[Scan, ...]

    def __label__(self) -> str:
        return "1 scan" if len(self.scans) == 1 else f"{len(self.scans)} scans"


class Depot(Node):
    """One partition of the log. It stores scans in the order in which they arrive.

    It never loses or duplicates a scan; parts a and b show how to achieve that.
    """

    def on_start(self) -> None:
        self.scans: tuple[Scan, ...] = self.storage.get("scans", ())
        self.heard: dict[NodeId, int] = dict(self.storage.get("heard", ()))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Report():
                if message.number > self.heard.get(source, 0):
                    self.heard[source] = message.number
                    self.scans += message.scans
                    self.storage.save(scans=self.scans, heard=flat(self.heard))
                self.send(source, Noted(message.number))
            case Pull():
                self.send(source, Pulled(message.offset, self.scans[message.offset :][:BATCH]))
            case _:
                super().on_message(source, message)


class Van(Client):
    """Sends reports to a depot and retries until they are acknowledged.

    ("report", "north", ((50, 3),)) reports 3 parcels at 7:50 to the north depot.
    """

    def on_start(self) -> None:
        self.number: int = self.storage.get("number", 0)
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.number, self.pending = self.number + 1, operation
        self.storage.save(number=self.number)
        self.on_timer("again")

    def on_timer(self, name: str) -> None:
        assert self.pending is not None
        scans = tuple(Scan(*scan) for scan in self.pending.value)
        self.send(self.pending.key, Report(self.number, scans))
        self.set_timer("again", REPORT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Noted():
                if self.pending is not None and message.number == self.number:
                    self.cancel_timer("again")
                    self.complete(self.pending)
                    self.pending = None
            case _:
                super().on_message(source, message)


class Listener(Node):
    """Reads batches of scans from all depots, its `peers`, and maintains a watermark.

    - `positions` maps each depot to the offset of the next scan to read.
    - `newest` maps each depot to the latest event time seen from it, initially 0.
    - `idle` is the set of depots that have had no new scans for IDLE_MS.
    - `mark` is the watermark.
    """

    patience = PATIENCE_MINUTES
    watermark = unwritten("13.8")

    def on_start(self) -> None:
        self.positions: dict[NodeId, int] = dict.fromkeys(self.peers, 0)
        self.newest: dict[NodeId, int] = dict.fromkeys(self.peers, 0)
        self.idle: set[NodeId] = set()
        self.mark = 0
        self.windows: dict[int, int] = {}
        self.published: dict[int, tuple[int, ...]] = {}
        self.too_late: dict[int, int] = {}
        self.restore()
        for depot in self.peers:
            self.pull(depot)
            self.set_timer(("idle", depot), IDLE_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Pulled():
                if message.offset == self.positions[source] and message.scans:
                    self.on_batch_of(source, message.scans)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case ("pull", depot):
                self.pull(depot)
            case ("idle", depot):
                self.idle.add(depot)
                self.advance()
            case _:
                super().on_timer(name)

    def pull(self, depot: NodeId) -> None:
        self.send(depot, Pull(self.positions[depot]))
        self.set_timer(("pull", depot), PULL_MS)

    def on_batch_of(self, depot: NodeId, scans: tuple[Scan, ...]) -> None:
        """Process a batch of scans, then advance the watermark."""
        for scan in scans:
            self.on_event(scan)
        self.positions[depot] += len(scans)
        self.newest[depot] = max(self.newest[depot], *(scan.minute for scan in scans))
        self.idle.discard(depot)
        self.advance()
        self.pull(depot)
        self.set_timer(("idle", depot), IDLE_MS)

    def advance(self) -> None:
        """Update the watermark, close finished windows, and take a checkpoint."""
        self.mark = self.watermark()
        self.on_watermark()
        self.snapshot()

    # -- hooks for subclasses ------------------------------------------------------------------

    def on_event(self, scan: Scan) -> None:
        """Called for each scan, before the watermark is updated."""

    def on_watermark(self) -> None:
        """Called after each batch, and when a depot becomes idle."""

    def snapshot(self) -> None:
        """Called after `on_watermark`."""

    def restore(self) -> None:
        """Called on every start, after the attributes have been initialized."""

    def __display__(self, show: Any) -> None:
        show.field("mark", "watermark")
        show.field("positions", "offsets")
        show.field("idle")
        show.table("windows", "open windows")
        show.table("published")


class Tally(Listener):
    """Counts parcels in event-time windows. After a crash, it starts from scratch.

    - `windows` maps each window to its current total.
    - `published` maps each window to all results published for it, oldest first.
    - `too_late` maps each window to the parcels that arrived beyond the allowed lateness.
    """

    lateness = LATENESS_MINUTES
    on_event = on_watermark = unwritten("13.9")

    def publish(self, window: int, total: int) -> None:
        """Publish a window's total. Publishing it again is a correction."""
        self.published[window] = (*self.published.get(window, ()), total)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Invariant: the totals depend only on which scans were read, not on their order."""
        if any(self.positions.values()):
            read = " and ".join(f"{offset} from {depot}" for depot, offset in flat(self.positions))
            totals = flat(result(self.observe()))
            yield ("total after reading", read), ", ".join(f"{window}: {total}" for window, total in totals) or "nothing"


class LateListener(Listener):
    """A listener that starts with a watermark of 95."""

    patience = 20

    def restore(self) -> None:
        self.mark = 95


class LateTally(Tally):
    """A tally that starts with a watermark of 95 and with earlier results."""

    lateness = 40

    def restore(self) -> None:
        self.mark, self.windows, self.published = 95, {90: 7, 120: 4}, {90: (5, 7)}


class SafeTally(Tally):
    """A tally that recovers from crashes by restoring a checkpoint."""

    snapshot = restore = unwritten("13.10")


class NaiveTally(Tally):
    """Counts parcels by processing time."""

    def watermark(self) -> int:
        return int(self.now_ms / MINUTE_MS)

    def on_event(self, scan: Scan) -> None:
        for window in windows_of(self.watermark()):
            self.windows[window] = self.windows.get(window, 0) + scan.amount

    def on_watermark(self) -> None:
        self.published = {window: (total,) for window, total in self.windows.items()}


class TwoSaves(Tally):
    """Checkpoints in two writes: first its offsets, then its totals."""

    parts = (("positions", "newest"), ("windows", "published", "too_late"))

    def snapshot(self) -> None:
        for names in self.parts:
            fields = {name: flat(getattr(self, name)) for name in names}
            self.storage.save(mark=self.mark, **fields)

    def restore(self) -> None:
        self.mark = self.storage.get("mark", 0)
        for name in sum(self.parts, ()):
            getattr(self, name).update(self.storage.get(name, ()))

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Check no invariants, so that runs continue after a miscount."""
        return ()


class Stopwatch(Tally):
    """Also records the processing time of each window's first result."""

    def on_start(self) -> None:
        self.said_at: dict[int, int] = {}
        super().on_start()

    def publish(self, window: int, total: int) -> None:
        self.said_at.setdefault(window, int(self.now_ms / MINUTE_MS))
        super().publish(window, total)


# -- days ------------------------------------------------------------------------------------------

Told = tuple[int, str, int, int]
"""(processing time, depot, event time, amount) of one scan."""

VANS = {"north": "v1", "south": "v2"}
DELAYS = {
    "all have radio": lambda draw: draw.randint(0, 3),
    "one in ten is offline": lambda draw: draw.randint(10, 60) if draw.random() < 0.1 else draw.randint(0, 3),
    "all are slow": lambda draw: draw.randint(0, 20),
}
"""Distributions of the delay, in minutes, until a scan reaches its depot."""


def morning(seed: object, scans: int = 120) -> list[tuple[int, int]]:
    """Return random scans between 7:00 and 10:00, as (minute, amount)."""
    draw = Random(f"morning {seed}")
    return sorted((draw.randrange(180), draw.randint(1, 9)) for _ in range(scans))


def heard(scans: Iterable[Iterable[int]], delays: str, seed: object = 0) -> list[Told]:
    """Give each scan a depot and a delay, and return them in order of arrival."""
    draw = Random(f"{delays} {seed}")
    return sorted((minute + DELAYS[delays](draw), draw.choice(("north", "south")), minute, amount) for minute, amount in scans)


def work_of(reports: Iterable[Told], size: int = 3) -> dict[str, list[tuple[str, str, Any]]]:
    """Return a workload for two vans, `size` scans per report. A final scan closes all windows."""
    work = {}
    for depot, van in VANS.items():
        scans = [(minute, amount) for _, where, minute, amount in reports if where == depot]
        calls = [tuple(scans[at : at + size]) for at in range(0, len(scans), size)]
        work[van] = [("report", depot, call) for call in (*calls, ((EVENING, 0),))]
    return work


def office(tally: type[Node]) -> dict[str, str]:
    """Return the nodes for `simulate` or `start_cluster`: a tally of this class and two depots."""
    return {"t1": tally.__name__, **dict.fromkeys(VANS, "Depot")}


def day(tally: type[Node], reports: Iterable[Told], *, seed: int = 0, script: Any = None) -> Any:
    """Simulate a day on which each report arrives at its processing time. `script` can add faults."""
    from labkit import simulate

    told = list(reports)
    last = max(at for at, *_ in told) + 30

    def play(run: Any) -> None:
        for at, depot, minute, amount in (*told, *((last, depot, EVENING, 0) for depot in VANS)):
            run.at(at * MINUTE_MS, run.invoke, VANS[depot], "report", depot, ((minute, amount),))
        if script is not None:
            script(run)

    vans = dict.fromkeys(VANS.values(), ())
    until_ms = (last + 60) * MINUTE_MS
    return simulate(tally, office(tally), client=Van, workload=vans, script=play, seed=seed, until_ms=until_ms, delay_ms=(1, 3))


# -- looking at it -------------------------------------------------------------------------------


def result(view: Mapping[str, Any]) -> dict[int, int]:
    """Return each window's latest result (or running total) plus its too-late parcels."""
    said = {window: words[-1] for window, words in dict(view["published"]).items()}
    return dict(collections.Counter(dict(view["windows"]) | said) + collections.Counter(dict(view["too_late"])))


def batch_result(scans: Iterable[Iterable[int]]) -> dict[int, int]:
    """Return each window's total, computed from all (minute, amount) scans at once."""
    totals: collections.Counter[int] = collections.Counter()
    for minute, amount in scans:
        for window in windows_of(minute):
            totals[window] += amount
    return dict(+totals)


def clock(minute: int) -> str:
    """Format a minute as a time of day.

    >>> clock(95)
    '8:35'
    """
    return f"{7 + minute // 60}:{minute % 60:02d}"


def hours(view: Mapping[str, Any], reports: Iterable[Told]) -> Any:
    """Tabulate a tally's results for each window next to the batch result."""
    import pandas

    said, late = dict(view.get("published", ())), dict(view.get("too_late", ()))
    batch = batch_result((minute, amount) for _, _, minute, amount in reports)
    rows = [{"window end": clock(window), "published": " then ".join(map(str, said.get(window, ()))) or "nothing",
             "too late": late.get(window, 0), "batch": batch[window]} for window in sorted(batch)]  # fmt: skip
    return pandas.DataFrame(rows).set_index("window end")


def two_times(reports: Iterable[Told], listener: type[Node] | None = None) -> Any:
    """Plot processing time against event time, with the watermark of `listener` if given."""
    from labkit.figures import enable, finished

    alt, told, marks = enable(), list(reports), []

    def look(run: Any) -> None:
        for minute in range(max(at for at, *_ in told) + 20):
            run.at(minute * MINUTE_MS, lambda now=minute: marks.append((run.observe("t1").get("mark", 0), now)))

    if listener is not None:
        day(listener, told, script=look)
    dots = [{"event time": minute, "processing time": at, "depot": depot} for at, depot, minute, _ in told]
    line = [{"event time": mark, "processing time": now} for mark, now in marks if mark]
    axes = {"x": alt.X("event time:Q", title="event time (minutes after 7:00)"),
            "y": alt.Y("processing time:Q", title="processing time (minutes after 7:00)")}  # fmt: skip
    charts = [alt.Chart(alt.Data(values=dots)).mark_point(filled=True, size=60).encode(color="depot:N", shape="depot:N", **axes)]
    if line:
        drawn = alt.Chart(alt.Data(values=line)).mark_line(interpolate="step-before", color="black")
        charts.append(drawn.encode(order="processing time:Q", **axes))
    else:
        ends = [{"event time": at, "processing time": at} for at in (0, max(at for at, *_ in told))]
        charts.append(alt.Chart(alt.Data(values=ends)).mark_line(color="grey", strokeDash=[4, 4]).encode(**axes))
    title = "Event time and processing time" + ", with the watermark" * bool(line)
    return finished(alt.layer(*charts), dots, title)
