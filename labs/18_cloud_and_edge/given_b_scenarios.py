"""Given code for lab 18b: generated weather, the three designs, and metrics computed from a trace."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from random import Random
from typing import NamedTuple

from given_b_gateway import (
    CLOUD,
    MAX_GAP_MS,
    MINUTE_MS,
    SAMPLE_MS,
    SENSORS,
    Gateway,
    Reading,
)

from labkit import Link, Simulation, System
from labkit.testing import LocalProgram, Trace, canonical, encode

DEADLINE_MS = 200
"""The roof must be closed this long after a sensor has raised an alarm."""
WAN_DELAY_MS = (54, 54)
"""Half of the round trip between Oslo and Virginia."""

DESIGNS = {
    "cloud-only": (("gateway", "Relay"), (CLOUD, "HailController")),
    "edge-only": (("gateway", "HailController"), (CLOUD, "Cloud")),
    "buffering": (("gateway", "BufferingGateway"), (CLOUD, "Cloud")),
    "hybrid": (("gateway", "Gateway"), (CLOUD, "ConfiguringCloud")),
}
"""The class of each node in each design."""


def weather(
    minutes: int, hail_at: Sequence[int] = (), *, gusty: bool = False, seed: object = 0
) -> tuple[Reading, ...]:
    """Generate the readings of a warm morning, with one minute of hail from each minute in `hail_at`."""
    rng = Random(f"weather {seed}")
    readings = []
    for time_ms in range(0, minutes * MINUTE_MS, SAMPLE_MS):
        minute = time_ms / MINUTE_MS
        hailing = int(minute) in hail_at
        swell = abs(minute % 60 - 30) / 15
        noise = (10.0 if gusty else 0.3) * (rng.random() - 0.5)
        flicker = (8.0 if gusty else 0.1) * (rng.random() - 0.5)
        readings += [
            Reading("hail", time_ms, 5.0 + int(4 * rng.random()) if hailing else 0.0, hailing),
            Reading("temperature", time_ms, round(18 + minute / 20 + flicker, 2)),
            Reading("wind", time_ms, round(5 + swell + noise, 2)),
        ]
    return tuple(readings)


def site(design: str, readings: Sequence[Reading]) -> System:
    """Return a system of one greenhouse, its gateway and the cloud."""
    if design not in DESIGNS:
        raise ValueError(f"there is no design {design!r}; use one of {', '.join(DESIGNS)}")
    workload = {"greenhouse": [("replay", "gateway", tuple(readings))]}
    return System.of(dict(DESIGNS[design]), client="Greenhouse", workload=workload)


def schedule_faults(
    run: Simulation, outage: tuple[int, int] | None = None, power_failures: Sequence[int] = ()
) -> None:
    """Make the local network reliable, and schedule the faults. All times are in minutes.

    The link to the cloud is cut during `outage`. Each power failure stops the gateway for 30 s.
    """
    for ends in (("greenhouse", "gateway"), ("gateway", "greenhouse")):
        run.network.set_link(*ends, delay_ms=(2, 2), loss=0, duplication=0, tail=0)
    if outage:
        run.at(outage[0] * MINUTE_MS, run.isolate, CLOUD)
        run.at(outage[1] * MINUTE_MS, run.heal, CLOUD)
    for minute in power_failures:
        run.at(minute * MINUTE_MS + 5_000, run.crash, "gateway")
        run.at(minute * MINUTE_MS + 35_000, run.restart, "gateway")


def simulate_site(
    design: str,
    readings: Sequence[Reading],
    outage: tuple[int, int] | None = None,
    power_failures: Sequence[int] = (),
) -> Simulation:
    """Simulate a design until two minutes after the last reading. `schedule_faults` explains the faults."""
    run = Simulation(LocalProgram.of(Gateway), site(design, readings), link=Link(delay_ms=WAN_DELAY_MS))
    schedule_faults(run, outage, power_failures)
    return run.run(max((reading.time_ms for reading in readings), default=0) + 2 * MINUTE_MS)


def readings_in_cloud(trace: Trace) -> list[Reading]:
    """Return the readings that the cloud has stored. Of each sequence number, it keeps the first record."""
    unnumbered: list[Reading] = []
    table: dict[tuple[str | None, int], Reading] = {}
    for event in trace.of_kind("deliver"):
        kind = type(event.data).__name__  # a cluster has its own copy of each message class
        if event.node == CLOUD and kind == "Reading":
            unnumbered.append(event.data)
        elif event.node == CLOUD and kind == "Batch":
            for record in event.data.records:
                table.setdefault((event.peer, record.seq), record.reading)
    return [*unnumbered, *table.values()]


def roof_positions(trace: Trace, readings: Sequence[Reading]) -> list[bool]:
    """For each reading, return whether the roof was open DEADLINE_MS after it was taken."""
    deliveries = (event for event in trace.of_kind("deliver") if event.node == "greenhouse")
    commands = [event for event in deliveries if type(event.data).__name__ == "RoofCommand"]
    times_ms = [(event.time_us or 0) / 1000 for event in commands]
    positions = [False, *(event.data.open for event in commands)]
    return [positions[bisect_right(times_ms, reading.time_ms + DEADLINE_MS)] for reading in readings]


class Metrics(NamedTuple):
    """The outcome of one run.

    - `missed_deadlines` counts the alarms after which the roof was not closed within DEADLINE_MS.
    - `roof_open_percent` is the share of the time during which the roof was open.
    - `wan_kb` is the size of all messages that were sent to or from the cloud, even if they were lost.
    - `coverage_percent` is the share of readings for which the cloud ends up with a reading of the
      same sensor that is at most MAX_GAP_MS older.
    """

    missed_deadlines: int
    roof_open_percent: float
    wan_kb: float
    coverage_percent: float


def site_metrics(trace: Trace, readings: Sequence[Reading], *, delivered_only: bool = False) -> Metrics:
    """Compute the metrics of a run from its trace. With `delivered_only`, `wan_kb` omits lost messages."""
    if not readings:
        raise ValueError("there are no readings to evaluate; pass the readings that the run replayed")
    positions = roof_positions(trace, readings)
    missed = sum(reading.alarm and is_open for reading, is_open in zip(readings, positions, strict=True))
    counted = trace.of_kind("deliver" if delivered_only else "send")
    wan = [event.data for event in counted if CLOUD in (event.node, event.peer)]
    stored = readings_in_cloud(trace)
    times_ms = {sensor: sorted(r.time_ms for r in stored if r.sensor == sensor) for sensor in SENSORS}
    return Metrics(
        missed_deadlines=missed,
        roof_open_percent=round(100 * sum(positions) / len(readings), 1),
        wan_kb=round(sum(len(canonical(encode(sent))) for sent in wan) / 1000, 1),
        coverage_percent=round(100 * sum(_is_covered(r, times_ms) for r in readings) / len(readings), 1),
    )


def _is_covered(reading: Reading, times_ms: Mapping[str, Sequence[int]]) -> bool:
    stored = times_ms[reading.sensor]
    earlier = bisect_right(stored, reading.time_ms)
    return earlier > 0 and reading.time_ms - stored[earlier - 1] <= MAX_GAP_MS
