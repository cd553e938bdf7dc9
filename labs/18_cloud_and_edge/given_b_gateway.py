"""Given code for lab 18b: an edge gateway, the greenhouse that it controls, and its cloud service.

The gateway is built in three layers, each a subclass of the one before: BufferingGateway (18.3),
FilteringGateway (18.4) and Gateway (18.5).

Not implemented: authentication, failures of the cloud service, and failures of the local network.
"""

from __future__ import annotations

from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

MINUTE_MS = 60_000
CLOUD = "cloud"
SENSORS = ("hail", "temperature", "wind")
SAMPLE_MS = 10_000

DISK_CAPACITY = 100
BATCH_SIZE = 20
UPLOAD_MS = 10_000
MAX_BACKOFF_MS = MINUTE_MS
MAX_GAP_MS = 10 * MINUTE_MS

TOLERANCE = {"hail": 2.0, "temperature": 0.5, "wind": 1.0}
"""In impacts per sample, degrees Celsius and metres per second."""
HEARTBEAT_MS = 5 * MINUTE_MS
REPORTS_KEPT = 3

MAX_SKEW_MS = 2 * MINUTE_MS
PUBLISH_MS = 15 * MINUTE_MS
VALIDITY_MS = 90 * MINUTE_MS


@message
class Reading:
    """One measurement. Each sensor's readings arrive in order of `time_ms`."""

    sensor: str
    time_ms: int
    value: float
    alarm: bool = False

    __label__ = "Reading\n{0.sensor}"


@message
class Record:
    """A buffered reading with its sequence number."""

    seq: int
    reading: Reading


@message
class Batch:
    """Gateway to cloud: the oldest records in the buffer."""

    records: tuple[Record, ...]


@message
class Ack:
    """Cloud to gateway: the records with exactly these numbers are stored."""

    seqs: tuple[int, ...]


@message
class Rule:
    """The roof may be open only while `low <= value <= high` for `sensor`."""

    sensor: str
    low: float
    high: float


@message
class Config:
    """Control rules, valid while the cloud's clock is before `valid_until_ms`."""

    version: int
    valid_until_ms: int
    rules: tuple[Rule, ...]


@message
class ConfigChunk:
    """Cloud to gateway: part `index` (from 0) of the `count` parts of a Config."""

    version: int
    valid_until_ms: int
    index: int
    count: int
    rules: tuple[Rule, ...]


@message
class RoofCommand:
    """Gateway to greenhouse: open or close the roof."""

    open: bool

    def __label__(self) -> str:
        return "open the roof" if self.open else "close the roof"


SUMMER_RULES = (Rule("temperature", 15.0, 60.0), Rule("wind", 0.0, 14.0))


class BufferingGateway(Node):
    """Stores every reading on its disk and forwards it to the cloud.

    - `buffer` is the list of records that the cloud has not acknowledged, oldest first.
    - `next_seq` is the next unused sequence number.
    - `capacity` is the number of records that the disk holds.
    """

    enqueue = on_ack = unwritten("18.3")

    def on_start(self) -> None:
        self.buffer: list[Record] = list(self.storage.get("buffer", ()))
        self.next_seq: int = self.storage.get("next_seq", 1)
        self.capacity: int = self.storage.get("capacity", DISK_CAPACITY)
        self._backoff_ms, self._upload_scheduled = UPLOAD_MS, False
        self.schedule_upload()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reading():
                self.on_reading(source, message)
            case Ack():
                self._backoff_ms = UPLOAD_MS
                self.on_ack(message)
            case _:
                super().on_message(source, message)

    def on_reading(self, source: NodeId, reading: Reading) -> None:
        self.enqueue(reading)
        self.schedule_upload()

    def upload(self) -> None:
        """Send the oldest records to the cloud. They stay in the buffer."""
        self.send(CLOUD, Batch(tuple(self.buffer[:BATCH_SIZE])))

    def schedule_upload(self) -> None:
        if self.buffer and not self._upload_scheduled:
            self._upload_scheduled = True
            self.set_timer("upload", self._backoff_ms)

    def on_timer(self, name: Any) -> None:
        """Upload or retransmit, with exponential backoff."""
        self._upload_scheduled = False
        if self.buffer:
            self.upload()
            self.schedule_upload()
            self._backoff_ms = min(2 * self._backoff_ms, MAX_BACKOFF_MS)


class FilteringGateway(BufferingGateway):
    """Forwards only the readings that `should_report` selects.

    `reports` maps each sensor to its last REPORTS_KEPT reported readings, oldest first.
    """

    should_report = unwritten("18.4")

    def on_start(self) -> None:
        super().on_start()
        self.reports: dict[str, tuple[Reading, ...]] = dict.fromkeys(SENSORS, ())

    def on_reading(self, source: NodeId, reading: Reading) -> None:
        if self.should_report(reading):
            reports = (*self.reports[reading.sensor], reading)
            self.reports[reading.sensor] = reports[-REPORTS_KEPT:]
            super().on_reading(source, reading)


class Gateway(FilteringGateway):
    """Also controls the roof, with rules that it receives from the cloud.

    - `config` is the current configuration, or None.
    - `latest` maps each sensor to its latest reading since the gateway started.
    - `roof_open` is the last command sent since the gateway started, or None.
    """

    on_config = decide = unwritten("18.5")

    def on_start(self) -> None:
        super().on_start()
        self.config: Config | None = self.storage.get("config")
        self.chunks: dict[Any, Any] = {}
        self.latest: dict[str, Reading] = {}
        self.roof_open: bool | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ConfigChunk():
                self.on_config(message)
            case _:
                super().on_message(source, message)

    def on_reading(self, source: NodeId, reading: Reading) -> None:
        self.latest[reading.sensor] = reading
        roof_open = bool(self.decide())
        if roof_open != self.roof_open:
            self.roof_open = roof_open
            self.send(source, RoofCommand(roof_open))
        super().on_reading(source, reading)


class Cloud(Node):
    """Stores each record once, however often it arrives."""

    def on_start(self) -> None:
        self._table: dict[tuple[NodeId, int], Reading] = {}
        self.stored = self.duplicates = 0

    def on_message(self, source: NodeId, message: Any) -> None:
        for record in message.records:
            if (source, record.seq) in self._table:
                self.duplicates += 1
            else:
                self._table[source, record.seq] = record.reading
                self.stored += 1
        self.send(source, Ack(tuple(r.seq for r in message.records)))


class ConfiguringCloud(Cloud):
    """Also publishes a new version of the rules every PUBLISH_MS, with one rule in each chunk."""

    def on_start(self) -> None:
        super().on_start()
        self.version = 0
        self.on_timer("publish")

    def on_timer(self, name: Any) -> None:
        self.version += 1
        valid_until_ms = int(self.now_ms) + VALIDITY_MS
        for index, rule in enumerate(SUMMER_RULES):
            self.broadcast(ConfigChunk(self.version, valid_until_ms, index, len(SUMMER_RULES), (rule,)))
        self.set_timer("publish", PUBLISH_MS)


class Greenhouse(Client):
    """The sensors and the roof motor of one site. The roof starts out closed.

    The operation ("replay", gateway, readings) sends the readings to that gateway, one for each
    sensor every SAMPLE_MS.
    """

    def on_start(self) -> None:
        self.roof_open = False
        self.sent = 0

    def on_invoke(self, operation: Operation) -> None:
        self._replay = operation
        self.on_timer("sample")

    def on_timer(self, name: Any) -> None:
        readings = self._replay.value
        for reading in readings[self.sent : self.sent + len(SENSORS)]:
            self.send(self._replay.key, reading)
            self.sent += 1
        if self.sent < len(readings):
            self.set_timer("sample", SAMPLE_MS)
        else:
            self.complete(self._replay)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.roof_open = message.open


class Relay(Node):
    """The gateway of the cloud-only design: it passes readings up and commands down."""

    def on_start(self) -> None:
        self.greenhouse = ""

    def on_message(self, source: NodeId, message: Any) -> None:
        if source != CLOUD:
            self.greenhouse = source
            self.send(CLOUD, message)
        elif self.greenhouse:
            self.send(self.greenhouse, message)


class HailController(Node):
    """Keeps the roof open unless it hails.

    It runs in the cloud (cloud-only) or on the gateway (edge-only).
    """

    def on_start(self) -> None:
        self.roof_open: bool | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        if message.sensor == "hail" and self.roof_open != (not message.alarm):
            self.roof_open = not message.alarm
            self.send(source, RoofCommand(self.roof_open))
