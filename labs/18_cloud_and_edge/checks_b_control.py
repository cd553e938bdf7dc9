"""Public checks for exercises 18.4 and 18.5. The grader adds hidden checks."""

from __future__ import annotations

from collections.abc import Iterable
from random import Random

from given_b_gateway import (
    CLOUD,
    HEARTBEAT_MS,
    MAX_SKEW_MS,
    MINUTE_MS,
    REPORTS_KEPT,
    SAMPLE_MS,
    SENSORS,
    SUMMER_RULES,
    TOLERANCE,
    Ack,
    Config,
    ConfigChunk,
    Reading,
    RoofCommand,
    Rule,
)
from given_b_scenarios import (
    weather,
)

from labkit import Requirement, checks, expect, expect_equal, model_based_test, node_harness, seeded_random
from labkit.testing import Program

HOUR_MS = 60 * MINUTE_MS
FAIR_WEATHER = (("hail", 0.0), ("temperature", 20.0), ("wind", 5.0))

# -- 18.4: report by exception -------------------------------------------------------------------


def count_reports(program: Program, readings: Iterable[Reading]) -> int:
    """Feed readings to a gateway, check each decision, and return how many readings it reported."""
    node = node_harness(program, "FilteringGateway", "gateway", peers=(CLOUD,), clients=("greenhouse",))
    reports: dict[str, list[Reading]] = {sensor: [] for sensor in SENSORS}
    for reading in readings:
        node.deliver("greenhouse", reading)
        earlier = reports[reading.sensor]
        if buffer := node.storage.get("buffer"):
            earlier.append(reading)
            node.deliver(CLOUD, Ack(tuple(record.seq for record in buffer)))
        else:
            expect(
                earlier,
                f"{reading} is the first reading of its sensor, but it was not reported",
                look_at="should_report",
                rule=Requirement("the first reading of each sensor is reported"),
            )
            expect(
                not reading.alarm,
                f"{reading} is an alarm, but it was not reported",
                look_at="should_report",
                rule=reports_alarms_and_heartbeats,
            )
            silence_ms = reading.time_ms - earlier[-1].time_ms
            expect(
                silence_ms < HEARTBEAT_MS,
                f"{reading} was not reported, although that sensor's last report is {silence_ms:,} ms "
                f"older; HEARTBEAT_MS is {HEARTBEAT_MS:,}",
                look_at="should_report",
                rule=reports_alarms_and_heartbeats,
            )
        estimate = program.call("reconstruct", tuple(earlier[-REPORTS_KEPT:]), reading.time_ms)
        tolerance = TOLERANCE[reading.sensor]
        if not (isinstance(estimate, int | float) and abs(estimate - reading.value) <= tolerance + 1e-9):
            expect(
                False,
                f"for {reading}, the cloud reconstructs {estimate!r}, but the tolerance is {tolerance}. "
                f"That sensor's last report is {earlier[-1]}",
                look_at="reconstruct" if buffer else "should_report, and the estimate from reconstruct",
                rule=stays_within_tolerance,
            )
    return sum(map(len, reports.values()))


def series(sensor: str, values: Iterable[float]) -> list[Reading]:
    return [Reading(sensor, step * SAMPLE_MS, value) for step, value in enumerate(values)]


def random_walk(rng: Random, steps: int) -> list[Reading]:
    """Return readings with drift, jumps, steady periods, alarms and irregular timing."""
    values, slopes = dict.fromkeys(SENSORS, 1.0), dict.fromkeys(SENSORS, 0.0)
    readings, time_ms = [], 0
    for _ in range(steps):
        sensor = rng.choice(SENSORS)
        if rng.random() < 0.1:
            slopes[sensor] = rng.choice([0, 0, 0.05, -0.05, 0.3, -0.3, 1.1, -1.1]) * TOLERANCE[sensor]
        values[sensor] += slopes[sensor]
        time_ms += rng.choice([1_000, SAMPLE_MS, MINUTE_MS])
        readings.append(Reading(sensor, time_ms, values[sensor], rng.random() < 0.03))
    return readings


@checks("18.4", "alarms and heartbeats are reported even if the value has not changed", points=2)
def reports_alarms_and_heartbeats(program: Program) -> None:
    for sensor in SENSORS:
        count_reports(program, [Reading(sensor, step * SAMPLE_MS, 6.0, step > 1) for step in range(5)])
    readings = []
    for minute in range(17):
        readings.append(Reading("temperature", minute * MINUTE_MS, 20.0))
        readings.append(Reading("wind", minute * MINUTE_MS, 9.0 * (minute % 2)))
    count_reports(program, readings)


@checks("18.4", "the cloud can reconstruct every reading to within the sensor's tolerance", points=3)
def stays_within_tolerance(program: Program) -> None:
    for sensor in SENSORS:
        for slope in (0.21, -0.21):
            ramp = [step * slope * TOLERANCE[sensor] for step in range(12)]
            count_reports(program, series(sensor, [*ramp, *ramp[::-1]]))
        count_reports(
            program, series(sensor, [20 + step * TOLERANCE[sensor] for step in (0, 0, 1.01, 0, -9)])
        )
    count_reports(program, random_walk(seeded_random(), 250))


@checks("18.4", "in calm weather, at most 15% of the readings are reported", points=2, fixed_seed=True)
def saves_bandwidth(program: Program) -> None:
    readings = weather(45, seed=seeded_random().random())
    reported = count_reports(program, readings)
    expect(
        reported <= 0.15 * len(readings),
        f"{reported} of {len(readings)} readings were reported ({reported / len(readings):.0%}), "
        "expected at most 15%",
        look_at="should_report, and any estimate from reconstruct that it uses",
    )


# -- 18.5: local control -------------------------------------------------------------------------


def chunks_of(config: Config, size: int = 1) -> list[ConfigChunk]:
    """Split a configuration into chunks of `size` rules."""
    parts = [config.rules[start : start + size] for start in range(0, len(config.rules), size)] or [()]
    head = config.version, config.valid_until_ms
    return [ConfigChunk(*head, index, len(parts), rules) for index, rules in enumerate(parts)]


class ControlDriver:
    """Drives one Gateway, and checks its configuration and its roof commands after each event."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "Gateway", "gateway", peers=(CLOUD,), clients=("greenhouse",))
        self.config: Config | None = None
        self.latest: dict[str, Reading] = {}
        self.since_start: set[ConfigChunk] = set()
        self.ever: set[ConfigChunk] = set()
        self.sensor_time_ms = 0

    def send(self, config: Config, *indexes: int, size: int = 1) -> None:
        """Deliver the chunks with these indexes, or all chunks."""
        chunks = chunks_of(config, size)
        for chunk in [chunks[index] for index in indexes] or chunks:
            self.node.deliver(CLOUD, chunk)
            self.since_start.add(chunk)
            self.ever.add(chunk)
            got, old = self.node.observe()["config"], self.config
            if old is not None and config.version <= old.version:
                allowed, reason = [self.config], f"version {config.version} is not newer than {old.version}"
            elif set(chunks) <= self.since_start:
                allowed, reason = [config], f"all chunks of version {config.version} have arrived"
            else:  # chunks from before a restart may have been persisted
                allowed = [old, config] if set(chunks) <= self.ever else [old]
                reason = f"version {config.version} is incomplete"
            if got not in allowed:
                expect_equal(
                    got,
                    allowed[0],
                    f"self.config is wrong: {reason}",
                    look_at="on_config, and any other code that changes self.config or the stored chunks",
                    rule=Requirement("the gateway uses the newest complete configuration"),
                )
            saved = self.node.storage.get("config")
            expect_equal(
                saved,
                got,
                "the configuration on the disk differs from self.config",
                look_at="what you save whenever self.config changes",
                rule=Requirement("the current configuration is persisted"),
            )
            self.config = got

    def restart(self) -> None:
        self.node.restart()
        self.latest, self.since_start = {}, set()

    def read(self, sensor: str, value: float, *, alarm: bool = False) -> None:
        self.sensor_time_ms += SAMPLE_MS
        self.latest[sensor] = reading = Reading(sensor, self.sensor_time_ms, value, alarm)
        self.node.deliver("greenhouse", reading)
        is_open, reason = self.node.sent_to("greenhouse", RoofCommand).open, self._reason_to_close()
        expect(
            not (is_open and reason),
            f"after {reading}, the roof is open, although {reason}",
            look_at="decide",
            rule=Requirement("the roof is closed unless it is known to be safe to open"),
        )
        expect(
            is_open or reason,
            f"after {reading}, the roof is closed, although there is no alarm, and every rule of a valid "
            f"configuration holds: {self._rules_with_values()} (self.now_ms is {self.node.now_us // 1000:,})",
            look_at="decide",
            rule=Requirement("the roof is open when there is no reason to close it"),
        )

    def fair_weather(self) -> None:
        for sensor, value in FAIR_WEATHER:
            self.read(sensor, value)

    def _rules_with_values(self) -> str:
        rules = self.config.rules if self.config else ()
        return ", ".join(
            f"{rule.low} <= {rule.sensor} = {self.latest[rule.sensor].value} <= {rule.high}"
            for rule in rules
            if rule.sensor in self.latest
        )

    def _reason_to_close(self) -> str:
        for sensor in SENSORS:
            if sensor not in self.latest:
                return f"the {sensor} sensor has not reported since the gateway started"
            if self.latest[sensor].alarm:
                return f"the latest {sensor} reading is an alarm"
        if self.config is None:
            return "there is no configuration"
        now_ms = self.node.now_us // 1000
        if self.config.valid_until_ms - now_ms <= MAX_SKEW_MS:
            return (
                f"the configuration may have expired: valid_until_ms is {self.config.valid_until_ms:,}, "
                f"self.now_ms is {now_ms:,} and MAX_SKEW_MS is {MAX_SKEW_MS:,}"
            )
        for rule in self.config.rules:
            value = self.latest[rule.sensor].value
            if value < rule.low or value > rule.high:
                return f"the latest value, {value}, violates {rule}"
        return ""


class ControlModel:
    """Random chunks of several versions, readings, restarts and waiting."""

    def __init__(self, program: Program) -> None:
        self._driver = ControlDriver(program)
        self._driver.fair_weather()

    def chunks(self, rng: Random) -> None:
        current = self._driver.config
        version = max(1, (current.version if current else 0) + rng.choice([-1, 0, 1, 1, 2]))
        own = Random(version)  # all chunks of one version belong to one configuration
        rules = tuple(
            Rule(own.choice(SENSORS), 0.0, own.choice([15.0, 25.0])) for _ in range(1 + version % 3)
        )
        config = Config(version, own.randint(1, 4) * HOUR_MS, rules)
        self._driver.send(config, *(rng.randrange(len(rules)) for _ in range(rng.randint(1, 3))))

    more_chunks = chunks

    def reading(self, rng: Random) -> None:
        value = rng.choice([-1.0, 0.0, 9.0, 9.0, 15.0, 20.0, 26.0])
        self._driver.read(rng.choice(SENSORS), value, alarm=rng.random() < 0.2)

    def fair_weather(self, _rng: Random) -> None:
        self._driver.fair_weather()

    def wait(self, rng: Random) -> None:
        self._driver.node.pass_ms(rng.randint(1, 30) * MINUTE_MS)

    def restart(self, _rng: Random) -> None:
        self._driver.restart()


def expect_interleaved_versions(program: Program, rng: Random) -> None:
    """Leave many versions of different sizes incomplete for a while, then complete them one by one."""
    driver, pending, last_chunks = ControlDriver(program), [], []
    for version, count in enumerate(rng.sample((2, 2, 3, 4, 5, 7, 12, 23), 8), start=6):
        rules = tuple(Rule(rng.choice(SENSORS), 0.0, rng.uniform(20, 60)) for _ in range(count))
        config = Config(version, rng.randint(1, 4) * HOUR_MS, rules)
        last, *others = rng.sample(range(count), count)
        pending += [(config, index) for index in (*others, rng.choice(others))]
        last_chunks.append((config, last))
    rng.shuffle(pending)
    for config, index in pending:
        driver.send(config, index)
    for config, index in last_chunks:
        driver.node.pass_ms(20 * MINUTE_MS)
        driver.fair_weather()
        driver.send(config, index)


def summer(version: int, valid_until_ms: int = HOUR_MS) -> Config:
    return Config(version, valid_until_ms, (*SUMMER_RULES, Rule("hail", 0.0, 10.0 + version)))


@checks(
    "18.5",
    "a configuration is applied and persisted atomically, once all of its chunks have arrived",
    points=3,
)
def applies_config_atomically(program: Program) -> None:
    driver = ControlDriver(program)
    driver.send(summer(1), size=3)
    driver.send(summer(2), size=2)
    driver.send(summer(3), 2, 2, 0, 0, 1)
    driver.send(summer(4), 0, 1)
    driver.send(summer(5), 2, 0)
    driver.send(summer(4), 2)
    driver.send(summer(5), 1)
    driver.send(summer(6), 0)
    driver.restart()
    driver.send(summer(6), 1, 2, 0)
    driver.send(Config(9, HOUR_MS, ()))
    expect_interleaved_versions(program, seeded_random())


@checks("18.5", "only a higher version replaces the current configuration", points=2)
def ignores_older_versions(program: Program) -> None:
    driver = ControlDriver(program)
    driver.send(summer(2, 5 * HOUR_MS), 0, 1)
    driver.send(summer(3))
    driver.send(summer(2, 5 * HOUR_MS), 2, 0, 1)
    driver.restart()
    driver.node.pass_ms(2 * HOUR_MS)
    driver.fair_weather()
    driver.send(summer(1, 9 * HOUR_MS))
    driver.send(summer(4, HOUR_MS // 2))


@checks(
    "18.5",
    "the roof stays closed without a certainly valid configuration or a reading from every sensor",
    points=3,
)
def fails_safe(program: Program) -> None:
    driver = ControlDriver(program)
    driver.fair_weather()
    driver.send(Config(1, HOUR_MS, SUMMER_RULES))
    driver.fair_weather()
    driver.restart()
    for sensor, value in FAIR_WEATHER[::-1]:
        driver.read(sensor, value)
    for wait_ms in (HOUR_MS - MAX_SKEW_MS - 1, 1, 1, MAX_SKEW_MS, HOUR_MS):
        driver.node.pass_ms(wait_ms)
        driver.read("wind", 5.0)
    driver.send(summer(2, 4 * HOUR_MS))
    driver.read("wind", 5.0)
    model_based_test(program, ControlModel, nodes=12, longest=30)


@checks("18.5", "the roof is open exactly when there is no alarm and every rule holds", points=2)
def follows_rules_and_alarms(program: Program) -> None:
    driver = ControlDriver(program)
    driver.send(Config(1, HOUR_MS, (*SUMMER_RULES, Rule("wind", 1.0, 20.0))))
    driver.fair_weather()
    for sensor, value in FAIR_WEATHER[::-1]:
        driver.read(sensor, value, alarm=True)
        driver.read("temperature" if sensor == "wind" else "wind", 20.0 if sensor == "wind" else 5.0)
        driver.read(sensor, value)
    for sensor, values in (("temperature", (15.0, 14.9, 60.0)), ("wind", (14.0, 14.1, 0.5, 1.0))):
        for value in values:
            driver.read(sensor, value)
            driver.read("hail", 0.0)
    driver.send(Config(2, HOUR_MS, ()))
    driver.read("wind", 30.0)
    for first in range(len(FAIR_WEATHER)):  # each sensor is once the last to report
        driver.restart()
        for sensor, value in FAIR_WEATHER[first:] + FAIR_WEATHER[:first]:
            driver.read(sensor, value)
