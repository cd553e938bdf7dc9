"""Public checks for exercise 18.3. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from random import Random
from typing import Any

from given_b_gateway import (
    BATCH_SIZE,
    CLOUD,
    DISK_CAPACITY,
    MAX_GAP_MS,
    MINUTE_MS,
    SAMPLE_MS,
    SENSORS,
    Ack,
    Batch,
    Reading,
    Record,
)
from given_b_scenarios import readings_in_cloud, schedule_faults, site, weather

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    checks,
    expect,
    model_based_test,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Program, Trace

AT_LEAST_ONCE = "MQTT 5.0, section 4.3.2"
UNRELIABLE_LINK = Link(delay_ms=(40, 80), loss=0.1, duplication=0.2, tail=0.2, tail_ms=25_000)

FRESH_NUMBERS = Requirement("sequence numbers increase, even across a crash")
NEXT_BATCH = Requirement("an Ack triggers a batch exactly when it removes some records and others remain")
RECORDS_ONLY = Requirement("the buffer holds Record objects, and is saved as a tuple")
WITHIN_CAPACITY = Requirement("the buffer never exceeds the disk's capacity")


def _numbers(records: Iterable[Record]) -> str:
    seqs = [str(record.seq) for record in records]
    return f"[{', '.join(seqs if len(seqs) <= 14 else [*seqs[:6], '...', *seqs[-6:]])}]"


def _downsampling_error(full: Sequence[Record], kept: Sequence[Record]) -> str:
    """Return why `full` may not be downsampled to `kept`, or an empty string."""
    seqs = {record.seq for record in kept}
    for record in (record for record in full if record.seq not in seqs):
        sensor = record.reading.sensor
        earlier = [r.reading.time_ms for r in kept if r.reading.sensor == sensor and r.seq < record.seq]
        later = [r.reading.time_ms for r in kept if r.reading.sensor == sensor and r.seq > record.seq]
        if record.reading.alarm:
            return f"{record}, which is an alarm"
        if not earlier or not later:
            return f"{record}, and kept no {'newer' if earlier else 'older'} record of that sensor"
        if (gap_ms := later[0] - earlier[-1]) > MAX_GAP_MS:
            return f"{record}, which leaves a gap of {gap_ms:,} ms; MAX_GAP_MS is {MAX_GAP_MS:,}"
    return ""


class BufferDriver:
    """Drives one BufferingGateway, and checks every requirement of exercise 18.3 after each event."""

    def __init__(self, program: Program, capacity: int) -> None:
        self.program, self.capacity = program, capacity
        self.last_seq = self.time_ms = 0
        self.records: tuple[Record, ...] = ()
        self._start({"capacity": capacity})

    def _start(self, disk: dict[str, Any]) -> None:
        self.node = node_harness(
            self.program, "BufferingGateway", "gateway", peers=(CLOUD,), clients=("greenhouse",), storage=disk
        )

    def read(self, sensor: str, after_ms: int = SAMPLE_MS, *, alarm: bool = False) -> None:
        """Deliver a reading that was taken `after_ms` after the previous one."""
        self.time_ms += after_ms
        reading = Reading(sensor, self.time_ms, float(self.last_seq % 3), alarm)
        sent, kept = self._deliver("greenhouse", reading, "enqueue")
        expect(
            not sent,
            "enqueue sent a message; leave that to the upload timer",
            rule=Requirement("enqueue sends no message"),
        )
        expect(
            kept and kept[-1].reading == reading,
            f"the buffer does not end with the new {reading}",
            look_at="enqueue",
            rule=Requirement("a new reading goes to the end of the buffer"),
        )
        expect(
            kept[-1].seq > self.last_seq,
            f"the new record has sequence number {kept[-1].seq}, but numbers up to {self.last_seq} "
            "are already used, so the cloud could discard it as a duplicate",
            look_at="enqueue: the number that it assigns, and how it updates and persists next_seq",
            rule=FRESH_NUMBERS,
        )
        self._expect_retained((*self.records, kept[-1]), kept)
        self.records, self.last_seq = kept, kept[-1].seq

    def _expect_retained(self, full: tuple[Record, ...], kept: tuple[Record, ...]) -> None:
        seqs = {record.seq for record in kept}
        what = f"the buffer is {_numbers(kept)}"
        if len(full) <= self.capacity:
            expect(
                kept == full,
                f"{what}, expected {_numbers(full)}: the disk is not full",
                look_at="enqueue",
                rule=Requirement("every record is kept while the disk has room"),
            )
            return
        expect(
            kept == tuple(r for r in full if r.seq in seqs),
            f"{what}; records were changed or reordered",
            look_at="enqueue",
            rule=Requirement("the records that are kept stay unchanged and in order"),
        )
        if not (error := _downsampling_error(full, kept)):
            return
        for index, record in enumerate(full):
            is_protected = _downsampling_error(full, full[:index] + full[index + 1 :])
            expect(
                is_protected,
                f"the gateway discarded {error}. It could have discarded record {record.seq}",
                look_at="enqueue: which records it discards",
                rule=downsamples_when_full,
            )
        oldest = next(record for record in full if not record.reading.alarm)
        expect(
            kept == tuple(record for record in full if record != oldest),
            f"no record can be downsampled, and {what}; expected it to lose only record {oldest.seq}, "
            "the oldest that is not an alarm",
            look_at="enqueue: which records it discards",
            rule=evicts_as_last_resort,
        )

    def ack(self, *seqs: int) -> None:
        """Deliver an acknowledgement."""
        wanted = tuple(record for record in self.records if record.seq not in seqs)
        sent, kept = self._deliver(CLOUD, Ack(seqs), "on_ack")
        expect(
            kept == wanted,
            f"after {Ack(seqs)}, the buffer is {_numbers(kept)}, expected {_numbers(wanted)}",
            look_at="on_ack: which records it removes",
            rule=Requirement("an acknowledgement removes exactly its records"),
        )
        if wanted and wanted != self.records:
            expect(
                sent == [Batch(wanted[:BATCH_SIZE])],
                f"{Ack(seqs)} removed records and {_numbers(wanted)} remain; expected one Batch that starts "
                f"with record {wanted[0].seq}, but the gateway sent {str(sent)[:200] if sent else 'nothing'}",
                look_at="on_ack: when it calls self.upload()",
                rule=NEXT_BATCH,
            )
        else:
            reason = "removed nothing" if wanted else "left the buffer empty"
            expect(
                not sent,
                f"{Ack(seqs)} {reason}, but the gateway sent a batch",
                look_at="on_ack: when it calls self.upload()",
                rule=NEXT_BATCH,
            )
        self.records = kept

    def _deliver(self, source: str, message: Any, handler: str) -> tuple[list[Any], tuple[Record, ...]]:
        """Return the messages sent and the new buffer. Also check the disk as each write leaves it."""
        disk = dict(self.node.storage)
        sent = self.node.deliver(source, message)
        kept = self.node.observe()["buffer"]
        expect(
            all(isinstance(r, Record) for r in kept),
            "the buffer must contain only Record objects",
            look_at=handler,
            rule=RECORDS_ONLY,
        )
        expect(
            len(kept) <= self.capacity,
            f"the buffer has {len(kept)} records, but self.capacity is {self.capacity}",
            look_at=handler,
            rule=WITHIN_CAPACITY,
        )
        old = {record.seq for record in kept if record.seq <= self.last_seq}
        for fields in (effect[1] for effect in self.node.effects if effect[0] == "save"):
            disk |= fields
            self._expect_recoverable(disk, old, handler)
        expect(
            disk.get("buffer", ()) == kept,
            f"self.buffer is {_numbers(kept)}, but the disk has {_numbers(disk.get('buffer', ()))}",
            look_at=f"{handler}: what you save after your last change to the buffer",
            rule=Requirement("every change to the buffer is persisted"),
        )
        return sent, kept

    def _expect_recoverable(self, disk: dict[str, Any], old: set[int], handler: str) -> None:
        saved, next_seq = disk.get("buffer", ()), disk.get("next_seq", 1)
        expect(
            isinstance(saved, tuple) and all(isinstance(record, Record) for record in saved),
            "save the buffer as a tuple of Record objects",
            look_at=handler,
            rule=RECORDS_ONLY,
        )
        what = f"one of the writes leaves the buffer {_numbers(saved)} on the disk"
        expect(
            len(saved) <= self.capacity,
            f"{what}, which holds only {self.capacity} records",
            look_at=handler,
            rule=WITHIN_CAPACITY,
        )
        expect(
            old <= {record.seq for record in saved},
            f"{what}; a crash at that point would lose records",
            look_at=handler,
            rule=Requirement("a crash between two saves loses no record"),
        )
        expect(
            next_seq > max([self.last_seq, *(record.seq for record in saved)]),
            f"{what}, with next_seq = {next_seq}; after a crash, a sequence number would be used twice",
            look_at=f"{handler}: the value of next_seq on the disk after each save",
            rule=FRESH_NUMBERS,
        )


class BufferModel:
    """Random readings, alarms, acknowledgements and restarts on a small disk."""

    def __init__(self, program: Program) -> None:
        self._driver = BufferDriver(program, capacity=9)

    def readings(self, rng: Random) -> None:
        for _ in range(rng.randint(1, 4)):
            after_ms = rng.choice([SAMPLE_MS, MINUTE_MS, MINUTE_MS, 2 * MINUTE_MS, 5 * MINUTE_MS])
            self._driver.read(rng.choice(SENSORS), after_ms)

    more_readings = yet_more_readings = readings

    def alarm(self, rng: Random) -> None:
        if sum(record.reading.alarm for record in self._driver.records) < 5:
            self._driver.read(rng.choice(SENSORS), MINUTE_MS, alarm=True)

    def ack(self, rng: Random) -> None:
        if last := self._driver.last_seq:
            first = rng.randint(max(1, last - 14), last)
            self._driver.ack(
                *(seq for seq in range(first, last + 1)[:6] if seq == first or rng.random() < 0.7)
            )

    def restart(self, _rng: Random) -> None:
        self._driver.node.restart()


@checks(
    "18.3",
    "readings are numbered and persisted, and no number is reused after a restart",
    points=2,
    source=AT_LEAST_ONCE,
)
def persists_readings(program: Program) -> None:
    driver = BufferDriver(program, capacity=6)
    for sensor in ("wind", "wind", "temperature"):
        driver.read(sensor)
    driver.node.restart()
    driver.read("hail", alarm=True)
    driver.ack(*(record.seq for record in driver.records))
    driver.node.restart()
    for _ in range(6):
        driver.read("wind")


@checks(
    "18.3",
    "an acknowledgement removes exactly its records, and only a new one triggers the next batch",
    points=2,
    source="RFC 1123, section 4.2.3.1",
)
def handles_acknowledgements(program: Program) -> None:
    driver = BufferDriver(program, capacity=30)
    for _ in range(7):
        driver.read("wind")
    a, b, c, d, e, f, g = (record.seq for record in driver.records)
    for seqs in ((a, b), (a, b), (d, f), (b, c), (a,), (e, g), (e, g)):
        driver.ack(*seqs)
    for _ in range(BATCH_SIZE + 3):
        driver.read("temperature")
    driver.ack(driver.records[0].seq)


@checks("18.3", "a full disk is downsampled without losing alarms, end points or long stretches", points=3)
def downsamples_when_full(program: Program) -> None:
    driver = BufferDriver(program, capacity=8)
    for minute in range(30):
        driver.read("wind", MINUTE_MS, alarm=minute in (1, 2, 7))
    driver = BufferDriver(program, capacity=12)
    for step in range(60):
        driver.read(SENSORS[step % 3], 2 * SAMPLE_MS, alarm=step == 9)
    driver = BufferDriver(program, capacity=5)  # the rare sensor has only its oldest and newest record
    for sensor in ("wind", "hail", "wind", "hail", *["wind"] * 6):
        driver.read(sensor)
    driver = BufferDriver(program, capacity=3)  # alarms count as neighbours
    for step, sensor in enumerate(("temperature", "wind", "wind", "wind")):
        driver.read(sensor, alarm=step in (1, 3))
    for extra_ms in (0, 1):  # a gap of exactly MAX_GAP_MS is allowed
        driver = BufferDriver(program, capacity=3)
        for after_ms in (SAMPLE_MS, MAX_GAP_MS, MAX_GAP_MS // 2, MAX_GAP_MS // 2 + extra_ms):
            driver.read("wind", after_ms)
    driver = BufferDriver(program, capacity=10)  # the sensors take their readings at the same time
    for step in range(36):
        driver.read(SENSORS[step % 3], 0 if step % 3 else 2 * MINUTE_MS)
    for sensor, capacity, index in (("hail", 44, 1), ("temperature", 44, 22), ("wind", DISK_CAPACITY, 99)):
        driver = BufferDriver(program, capacity)  # only the record at `index` may be discarded
        for step in range(capacity + 1):
            driver.read(sensor, MINUTE_MS if step in (index, index + 1) else MAX_GAP_MS)


@checks("18.3", "if nothing can be downsampled, the oldest ordinary record is discarded", points=1)
def evicts_as_last_resort(program: Program) -> None:
    driver = BufferDriver(program, capacity=5)
    for step in range(10):
        driver.read(SENSORS[step % 2], 6 * MINUTE_MS, alarm=step in (0, 3))
    model_based_test(program, BufferModel, nodes=12, longest=30)


def traces_of(
    program: Program, system: System, play: Callable[[Simulation], None], link: Link
) -> list[Trace]:
    """Run a scenario and return its traces, so that the caller can judge each run as a whole.

    A failure inside `play` would be reported with the last steps of the run, which say nothing about
    an event an hour earlier.
    """
    traces = []

    def play_and_record(run: Simulation) -> None:
        play(run)
        traces.append(run.trace)

    scenarios(program, system, play_and_record, runs=1, link=link, needs=("restart",))
    return traces


def expect_outage_survived(program: Program, minutes: int) -> None:
    """Simulate an outage with hail and two power failures. The readings end when the link returns."""
    rng = seeded_random(minutes)
    start, end = 3, 3 + minutes
    readings = weather(end, hail_at=(start, rng.randrange(start, end)), seed=rng.random())

    def play(run: Simulation) -> None:
        schedule_faults(run, (start, end), power_failures=(1, seeded_random(run.seed).randrange(start, end)))
        run.run(end * MINUTE_MS)
        run.network.set_link(loss=0, tail=0)
        run.run((end + 2) * MINUTE_MS)

    for trace in traces_of(program, site("buffering", readings), play, UNRELIABLE_LINK):
        received = [event.data for event in trace.of_kind("deliver") if event.peer == "greenhouse"]
        _expect_delivered(received, readings_in_cloud(trace))


def _expect_delivered(received: Sequence[Reading], stored: Sequence[Reading]) -> None:
    copies, when = Counter(stored), "2 minutes after the outage"
    for reading, count in copies.items():
        expect(
            count == 1,
            f"the cloud has stored {reading} under {count} sequence numbers",
            rule=Requirement("the cloud stores each reading at most once"),
        )
    for reading in received:
        expect(not reading.alarm or reading in copies, f"{when}, the cloud lacks the alarm {reading}")
    for sensor in SENSORS:
        first, *_, last = (reading for reading in received if reading.sensor == sensor)
        for reading in (first, last):
            expect(
                reading in copies,
                f"{when}, the cloud lacks {reading}",
                rule=Requirement("the cloud gets each sensor's first and last reading"),
            )
        times_ms = sorted(reading.time_ms for reading in stored if reading.sensor == sensor)
        for a, b in pairwise(times_ms):
            expect(b - a <= MAX_GAP_MS, f"{when}, the cloud has no {sensor} reading from {a:,} to {b:,} ms")


@checks(
    "18.3",
    "after an outage, the cloud has every alarm exactly once and no long gaps",
    points=3,
    source=AT_LEAST_ONCE,
)
def survives_outages(program: Program) -> None:
    for minutes in (1, 40):
        expect_outage_survived(program, minutes)
