"""Given code for lab 13a: one replicated log, with a leader and followers.

Replication works as in Apache Kafka since KIP-101: followers fetch from the leader, the leader
tracks the in-sync replicas (ISR), and a controller elects leaders. See Vanlightly, *Kafka
replication protocol description*, chapters 2, 3 and 6.

Multiple partitions, log segments and a replicated controller are not implemented.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from types import SimpleNamespace
from typing import Any

from labkit import Client, Node, NodeId, Operation, System, message, unwritten

CONTROLLER = "ctrl"
FETCH_MS = 20
SILENCE_MS = 100
RETRY_MS = 150
LONG_SILENT = 9

Command = tuple[NodeId, int, int, Any]
"""The contents of a record: (producer, producer epoch, sequence number, value)."""


@message
class Record:
    """A log entry. `term` is the leader epoch in which it was appended."""

    term: int
    command: Command


def _records_label(records: tuple[Record, ...]) -> str:
    return str(records[0].command[3]) if len(records) == 1 else f"{len(records)} records"


@message
class Produce:
    """A producer's request to append `value`. `epoch` is the producer's own epoch.

    With acks="all", the leader responds once the record is committed.
    With acks="1", it responds as soon as it has appended the record.
    """

    producer: NodeId
    epoch: int
    sequence: int
    value: Any
    acks: str

    __label__ = "produce\n{0.value}"


@message
class Produced:
    """An acknowledgement: the producer's record (epoch, sequence) is at `offset`."""

    epoch: int
    sequence: int
    offset: int

    __label__ = "ack\noffset {0.offset}"


@message
class Fetch:
    """A follower's request for records, sent in leader epoch `epoch`.

    `offset` is the follower's log end offset. `last` is the epoch of its last
    record, or 0 if its log is empty.
    """

    epoch: int
    offset: int
    last: int

    __label__ = "fetch\nfrom {0.offset}"


@message
class Fetched:
    """The response to Fetch(epoch, offset, last). It repeats those three fields.

    If the logs have diverged, `parting` is the offset to truncate to. Otherwise
    `parting` is None, `records` are the leader's records from `offset` on, and
    `watermark` is the leader's high watermark.
    """

    epoch: int
    offset: int
    last: int
    records: tuple[Record, ...]
    watermark: int
    parting: int | None

    def __label__(self) -> str:
        if self.parting is not None:
            return f"truncate\nto {self.parting}"
        return f"{_records_label(self.records)}\nwatermark {self.watermark}"


@message
class Lead:
    """The controller announces the leader and ISR. Each change has a new version."""

    version: int
    epoch: int
    leader: NodeId
    isr: frozenset[str]

    def __label__(self) -> str:
        return f"{self.leader} leads\nISR {' '.join(sorted(self.isr))}"


@message
class Alter:
    """A leader asks the controller to replace the ISR of `version` with `isr`."""

    version: int
    epoch: int
    isr: frozenset[str]

    def __label__(self) -> str:
        return f"change ISR\nto {' '.join(sorted(self.isr))}"


@message
class Alive:
    """A broker's heartbeat to the controller, with the latest version that it knows."""

    version: int

    __label__ = "heartbeat"


@message
class Consume:
    """A consumer's request for the records from `offset` on."""

    offset: int

    __label__ = "consume\nfrom {0.offset}"


@message
class Consumed:
    """The committed records from `offset` on."""

    offset: int
    records: tuple[Record, ...]

    def __label__(self) -> str:
        return _records_label(self.records)


def brokers_of(names: Iterable[NodeId]) -> frozenset[NodeId]:
    """Return the names that belong to brokers: b1, b2 and so on."""
    return frozenset(name for name in names if name.startswith("b"))


class Broker(Node):
    """A replica of the log. One broker is the leader, and the others fetch from it.

    Persistent state:
    - `log` is a tuple of records, and `watermark` is the high watermark.
    - `epoch`, `leader`, `isr` and `version` come from the controller's latest Lead.
    - `proposed` is the ISR that this leader has requested, or None.
    - `min_isr` is the smallest ISR with which records can be committed.

    Volatile state of a leader:
    - `offsets` maps each follower that has fetched in this epoch to its log end offset.
    - `silent` maps each follower to the number of fetch intervals since its last fetch.
    - `pending` maps an offset to (producer, Produced), an acknowledgement that is not yet sent.
    """

    min_isr = 2

    advance = unwritten("13.1")
    parting = unwritten("13.2")
    on_fetched = unwritten("13.3")
    propose = on_isr = unwritten("13.4")

    def on_start(self) -> None:
        brokers, get = brokers_of((self.id, *self.peers)), self.storage.get
        self.log: tuple[Record, ...] = get("log", ())
        self.watermark: int = get("watermark", 0)
        self.version: int = get("version", 1)
        self.epoch: int = get("epoch", 1)
        self.leader: NodeId = get("leader", min(brokers))
        self.isr: frozenset[str] = get("isr", brokers)
        self.proposed: frozenset[str] | None = get("proposed")
        self.min_isr: int = get("min_isr", self.min_isr)
        self.begin()
        self.set_timer("tick", FETCH_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Fetch():
                if self.leads() and message.epoch == self.epoch:
                    self.on_fetch(source, message)
            case Fetched():
                before = self.log
                self.on_fetched(message)
                if self.log != before:
                    self.fetch()
            case Lead():
                if message.version > self.version:
                    self.on_lead(message)
            case Produce():
                if self.leads() and (message.acks != "all" or len(self.isr) >= self.min_isr):
                    self.on_produce(source, message)
                    self.advance()
            case Consume():
                if self.leads():
                    self.send(source, Consumed(message.offset, self.log[message.offset : self.watermark]))
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case "tick":
                self.set_timer("tick", FETCH_MS)
                self.on_tick()
            case _:
                super().on_timer(name)

    def observe(self) -> Mapping[str, Any]:
        return {**super().observe(), "commit_index": self.watermark}

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Invariant: the record at an offset below the high watermark never changes."""
        for offset in range(max(0, self.watermark - 3), min(self.watermark, len(self.log))):
            yield ("record", offset), self.log[offset].command

    # -- helpers -----------------------------------------------------------------------------

    def leads(self) -> bool:
        """Return whether this broker believes that it is the leader."""
        return self.leader == self.id

    def keep(self) -> None:
        """Persist `log`, `watermark`, `version`, `epoch`, `leader`, `isr` and `proposed` atomically."""
        self.storage.save(log=self.log, watermark=self.watermark, version=self.version, epoch=self.epoch,
                          leader=self.leader, isr=self.isr, proposed=self.proposed)  # fmt: skip

    def append(self, command: Command) -> int:
        """Append a record, persist the log, and return the record's offset."""
        self.log = (*self.log, Record(self.epoch, command))
        self.keep()
        return len(self.log) - 1

    def end_of(self, epoch: int) -> int:
        """Return the number of records from `epoch` or earlier epochs."""
        return sum(record.term <= epoch for record in self.log)

    def last(self) -> int:
        """Return the epoch of the last record, or 0 if the log is empty."""
        return self.log[-1].term if self.log else 0

    def waits_for(self) -> frozenset[str]:
        """Return the union of the current ISR and the proposed ISR."""
        return self.isr | (self.proposed or frozenset())

    # -- given handlers ----------------------------------------------------------------------

    def on_produce(self, source: NodeId, produce: Produce) -> None:
        """Append the record, and acknowledge it now or once it is committed."""
        command = produce.producer, produce.epoch, produce.sequence, produce.value
        offset = self.append(command)
        answer = Produced(produce.epoch, produce.sequence, offset)
        if produce.acks == "all":
            self.pending[offset] = source, answer
        else:
            self.send(source, answer)

    def on_fetch(self, source: NodeId, fetch: Fetch) -> None:
        """Respond with the next records, or with the offset to truncate to."""
        self.silent[source] = 0
        parting, records = self.parting(fetch), ()
        if parting is None:
            self.offsets[source] = max(fetch.offset, self.offsets.get(source, 0))
            self.advance()
            records = self.log[fetch.offset :]
        request = fetch.epoch, fetch.offset, fetch.last
        self.send(source, Fetched(*request, records, self.watermark, parting))

    def on_lead(self, lead: Lead) -> None:
        """Handle a new leader or a new ISR from the controller."""
        if lead.epoch == self.epoch and self.leads():
            self.on_isr(lead)
            self.advance()
            return
        is_new = lead.epoch != self.epoch
        self.version, self.epoch, self.leader, self.isr, self.proposed = lead.version, lead.epoch, lead.leader, lead.isr, None
        self.keep()
        if is_new:
            self.begin()

    def begin(self) -> None:
        """Reset the volatile state after a restart or at the start of an epoch."""
        self.offsets: dict[NodeId, int] = {}
        self.pending: dict[int, tuple[NodeId, Produced]] = {}
        self.silent: dict[NodeId, int] = dict.fromkeys(sorted(brokers_of(self.peers)), 0) if self.leads() else {}
        if not self.leads():
            self.fetch()

    def fetch(self) -> None:
        """Request the next records from the leader."""
        self.send(self.leader, Fetch(self.epoch, len(self.log), self.last()))

    def on_tick(self) -> None:
        """Run once per fetch interval."""
        if CONTROLLER in self.peers:
            self.send(CONTROLLER, Alive(self.version))
        if self.leads():
            self.silent = {follower: min(count + 1, LONG_SILENT) for follower, count in self.silent.items()}
            self.propose()
        else:
            self.fetch()

    def __display__(self, show: Any) -> None:
        show.log("log", first_index=0, commit_index=self.watermark - 1, facts=["record"])
        show.field("leader", agrees=True)
        show.field("epoch", agrees=True)
        show.field("isr", "ISR", agrees=True)
        show.field("watermark", "high watermark")
        show.leads(self.leads())


class SteadyBroker(Broker):
    """A broker whose ISR never changes."""

    def propose(self) -> None:
        self.silent = {}

    def on_isr(self, lead: Lead) -> None:
        pass


class LenientBroker(Broker):
    """Commits records even when it is alone in the ISR."""

    min_isr = 1


class TrustingBroker(SteadyBroker):
    """Assumes that every follower's log is a prefix of the leader's."""

    def parting(self, fetch: Fetch) -> int | None:
        return None

    def on_fetched(self, fetched: Fetched) -> None:
        if (fetched.epoch, fetched.offset) == (self.epoch, len(self.log)):
            self.log += fetched.records
            self.watermark = fetched.watermark
            self.keep()


class RetriedBroker(TrustingBroker):
    """Starts with acknowledgements pending for offsets 2, 0 and 1, in the order in which producers retried."""

    def begin(self) -> None:
        super().begin()
        self.pending = {offset: ("c1", Produced(1, offset, offset)) for offset in (2, 0, 1)}


class OldBroker(TrustingBroker):
    """One of two brokers, as in Kafka before 2017: a follower truncates to its high watermark."""

    def begin(self) -> None:
        if not self.leads():
            self.log = self.log[: self.watermark]
        super().begin()

    def advance(self) -> None:
        (other,) = brokers_of(self.peers)
        if self.offsets.get(other, 0) > self.watermark:
            self.watermark = self.offsets[other]
            self.keep()
        for offset in [offset for offset in self.pending if offset < self.watermark]:
            self.send(*self.pending.pop(offset))


class Controller(Node):
    """Elects leaders and records the ISR. Each change has a version, and each leader an epoch.

    It suspects a broker after SILENCE_MS without a heartbeat, and elects only members of the ISR.
    """

    def on_start(self) -> None:
        brokers, get = brokers_of(self.peers), self.storage.get
        self.version: int = get("version", 1)
        self.epoch: int = get("epoch", 1)
        self.leader: NodeId = get("leader", min(brokers))
        self.isr: frozenset[str] = get("isr", brokers)
        self.suspects: frozenset[str] = frozenset()
        for broker in sorted(brokers):
            self.set_timer(("silence", broker), SILENCE_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Alive():
                self.set_timer(("silence", source), SILENCE_MS)
                self.suspects -= {source}
                self.elect()
                if message.version < self.version:
                    self.send(source, self.news())
            case Alter():
                self.on_alter(source, message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case ("silence", broker):
                self.suspects |= {broker}
                self.elect()
            case _:
                super().on_timer(name)

    def news(self) -> Lead:
        """Return the current leader and ISR."""
        return Lead(self.version, self.epoch, self.leader, self.isr)

    def elect(self) -> None:
        """Replace a suspected leader with an unsuspected ISR member, if any."""
        fit = self.isr - self.suspects
        if self.leader in self.suspects and fit:
            self.change(self.epoch + 1, min(fit), self.isr)

    def on_alter(self, source: NodeId, alter: Alter) -> None:
        """Change the ISR, unless the request is stale or adds a suspected broker."""
        if alter.version == self.version:
            is_fit = alter.isr and not (alter.isr - self.isr) & self.suspects
            self.change(self.epoch, self.leader, alter.isr if is_fit else self.isr)
        else:
            self.send(source, self.news())

    def change(self, epoch: int, leader: NodeId, isr: frozenset[str]) -> None:
        """Persist a change and announce it to all brokers."""
        self.version, self.epoch, self.leader, self.isr = self.version + 1, epoch, leader, isr
        self.storage.save(version=self.version, epoch=epoch, leader=leader, isr=isr)
        for broker in sorted(brokers_of(self.peers)):
            self.send(broker, self.news())

    def __display__(self, show: Any) -> None:
        show.field("leader", agrees=True)
        show.field("epoch", agrees=True)
        show.field("isr", "ISR", agrees=True)


class Producer(Client):
    """Sends each request to all brokers, and retries until the leader responds.

    - ("produce", acks, value) appends a record. None means "all"; "0" waits for no response.
    - ("read", None, offset) returns the committed values from `offset` on.
    """

    def on_start(self) -> None:
        self.epoch: int = self.storage.get("epoch", 0) + 1
        self.storage.save(epoch=self.epoch)
        self.sequence = -1
        self.pending: Operation | None = None
        self.request: Produce | Consume | None = None
        self.safe: tuple[int, Command] | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        if operation.f == "read":
            self.request = Consume(operation.value or 0)
        else:
            self.sequence += 1
            self.request = Produce(self.id, self.epoch, self.sequence, operation.value, operation.key or "all")
        self.ask()
        if operation.key == "0":
            self.end(None)

    def ask(self) -> None:
        for broker in sorted(brokers_of(self.peers)):
            self.send(broker, self.request)
        self.set_timer("again", RETRY_MS)

    def on_timer(self, name: str) -> None:
        self.ask()

    def on_message(self, source: NodeId, message: Any) -> None:
        request = self.request
        match message:
            case Produced(epoch, sequence, offset):
                if isinstance(request, Produce) and (epoch, sequence) == (request.epoch, request.sequence):
                    if request.acks == "all":
                        self.safe = offset, (self.id, epoch, sequence, request.value)
                    self.end(offset)
            case Consumed():
                if isinstance(request, Consume) and message.offset == request.offset:
                    self.end(tuple(record.command[3] for record in message.records))
            case _:
                super().on_message(source, message)

    def end(self, result: Any) -> None:
        """Complete the pending operation with `result`."""
        self.cancel_timer("again")
        self.complete(self.pending, result)
        self.pending = self.request = None

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Invariant: a record acknowledged with acks=all keeps its offset forever."""
        if self.safe:
            yield ("record", self.safe[0]), self.safe[1]


def logs(run: Any, *brokers: NodeId) -> dict[NodeId, dict[str, Any]]:
    """Return the logs of these brokers in the form that `disks` draws."""
    views = {broker: run.observe(broker) for broker in brokers}
    return {
        broker: {**view, "log": [SimpleNamespace(term=r.term, command=r.command[3]) for r in view.get("log", ())]}
        for broker, view in views.items()
    }


def disks(logs: dict[NodeId, dict[str, Any]], *, title: str) -> Any:
    """Draw these logs, with the offset and epoch of each record."""
    from labkit.figures import log_table

    return log_table(logs, title=title, first=0, names=("offset", "epoch"))


def acknowledged(run: Any) -> int:
    """Return the number of operations that have succeeded."""
    return sum(operation.outcome == "ok" for operation in run.history)


def crashes_after_three(run: Any) -> None:
    """A script that crashes b2 and b1 after the third acknowledgement, restarts b2 first, and reads the log."""
    run.network.set_link("b1", "b2", delay_ms=(100, 100))
    run.run_until(lambda: acknowledged(run) == 3, 1_000)
    now = run.now_ms
    run.at(now + 50, run.crash, "b2").at(now + 50, run.crash, "b1")
    run.at(now + 160, run.restart, "b2")  # after the messages that b1 had in flight
    run.at(now + 450, run.restart, "b1").at(now + 850, run.invoke, "billing", "read")


async def crash_both(cluster: Any) -> None:
    """Inject the faults of `crashes_after_three` into a cluster of real processes."""

    def is_caught_up(broker: NodeId) -> bool:
        view = cluster.observe(broker)
        return view.get("epoch", 0) > 1 and view["watermark"] >= len(view["log"])

    cluster.set_link("b1", "b2", delay_ms=(100, 100))
    await cluster.until(lambda: acknowledged(cluster) == 3)
    for broker in ("b2", "b1"):
        cluster.crash(broker)
    cluster.restart("b2")
    await cluster.until(lambda: cluster.observe("b2").get("leader") == "b2")
    cluster.restart("b1")
    await cluster.until(lambda: is_caught_up("b1") and is_caught_up("b2"))
    cluster.invoke("billing", "read")
    await cluster.until(lambda: cluster.finished and acknowledged(cluster) == 4)


def outcome(run: Any) -> dict[str, float]:
    """Return a run's maximum latency, and how many records were sent and lost.

    A request without a response counts with the time that it has waited so far.
    """
    is_written = not (run.violation and run.violation.is_unwritten)
    done = [operation for operation in run.history if operation.outcome == "ok" and is_written]
    there = {record.command[3] for record in run.observe("b2").get("log", ())}
    waits = [(operation.returned_us - operation.invoked_us) / 1000 for operation in done]
    waits += [run.now_ms - op.invoked_us / 1000 for op in run.history if op.returned_us is None and is_written]
    lost = sum(operation.value not in there for operation in done)
    return {"longest wait in ms": max(waits, default=0), "sent": len(done), "lost": lost}


def shortest_loss(role: str) -> Any:
    """Model-check two brokers of class `role`, starting from a committed record.

    Return a counterexample in which the record is lost, or a message if there is none.
    """
    from labkit import Bounds, Stage
    from labkit.testing import Experiment, LocalProgram, Unwritten, counterexample, search

    def within(_: NodeId, view: Mapping[str, Any]) -> bool:
        return view.get("epoch", 0) <= 2 and len(view.get("log", ())) <= 2

    work = {"c1": [("produce", None, "parcel 1")], "c2": [("produce", None, "parcel 2")]}
    system = System.of({"b1": role, "b2": role, CONTROLLER: "Controller"}, client="Producer", workload=work)
    experiment = Experiment(LocalProgram.of(Controller, Producer), system)
    is_safe = Stage(lambda views: views["c1"].get("safe") is not None)
    try:
        found = search(experiment, Bounds(restarts=1, within=within), [is_safe])
    except (LookupError, Unwritten) as missing:
        return f"Nothing to search yet: {missing}"
    if found.violation is None:
        return f"No record is lost: {found}."
    return counterexample(experiment, found.schedule, found.violation, check="13.R", seed="all orders")
