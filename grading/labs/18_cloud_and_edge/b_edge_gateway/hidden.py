"""Hidden checks for lab 18b: longer event sequences and other faults, drawn from the submission's seed."""

from __future__ import annotations

from checks_b_buffer import BufferModel, expect_outage_survived
from checks_b_control import ControlModel, count_reports, random_walk
from checks_b_system import expect_better_than_baselines, expect_disconnected_operation
from given_b_gateway import MAX_SKEW_MS

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


@checks("18.3", "the buffer is correct for random readings, acknowledgements and outages", points=3)
def random_buffer_events(program: Program) -> None:
    model_based_test(program, BufferModel, nodes=16, longest=70)
    expect_outage_survived(program, seeded_random().randint(8, 25))


@checks("18.4", "the reports are sufficient for random signals", points=2)
def random_signals(program: Program) -> None:
    for number in range(3):
        count_reports(program, random_walk(seeded_random(number), 400))


@checks("18.5", "the configuration and the roof are correct for random events", points=3)
def random_control_events(program: Program) -> None:
    model_based_test(program, ControlModel, nodes=24, longest=70)


@checks("18.G", "the gateway copes with a fast clock and with outages at other times", points=3)
def other_outages(program: Program) -> None:
    expect_disconnected_operation(program, MAX_SKEW_MS)
    start = seeded_random().randint(5, 50)
    expect_better_than_baselines(program, (2, start + 9, start + 40), (start, start + 45), start + 20)
