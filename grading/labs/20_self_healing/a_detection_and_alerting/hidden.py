"""Hidden checks for lab 20a: other traffic patterns, random error counts and other disk models."""

from __future__ import annotations

from checks import expect_detection, expect_page, expect_predictions
from given import PAGE_BURN_RATE
from given_a_data import generate_traffic

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("20.1", "the detector works for a service with another size and peak hour", points=2)
def detects_in_other_services(program: Program) -> None:
    rng = seeded_random()
    expect_detection(program, generate_traffic(rng.getrandbits(32), 2_000_000, rng.uniform(0, 6)), margin=2)


@checks("20.2", "the alert is correct for random counts and SLOs", points=2)
def pages_for_random_counts(program: Program) -> None:
    rng = seeded_random()
    for _ in range(300):
        slo = rng.choice((0.98, 0.995, 0.999, 0.9995))
        limit = PAGE_BURN_RATE * (1 - slo)
        counts = [rng.choice((0, 50, 5_000, 90_000)) for _ in range(rng.choice((2, 20, 59, 61, 200)))]
        minutes = [(count, round(count * limit * rng.uniform(0, 2.2))) for count in counts]
        excess = [sum(errors - limit * count for count, errors in minutes[-size:]) for size in (60, 5)]
        if all(abs(errors) > 1e-6 for errors in excess):
            about = f"{len(minutes)} minutes of random counts that end with {minutes[-5:]}"
            expect_page(program, minutes, min(excess) > 0, about, slo)


@checks("20.3", "the predictor learns further types of disk", points=2)
def learns_other_disk_models(program: Program) -> None:
    for scale in (3, 20):
        expect_predictions(program, scale, margin=0.1)  # about two standard errors for 120 failing disks
