"""Hidden checks for challenge 23.4."""

from __future__ import annotations

from functools import partial
from itertools import combinations

from checks import run_scenario, wait
from checks_d_durable_storage import REPAIR_MS, SIX_NODES, STORAGE_LINK, STORAGE_SYSTEM, Store

from labkit import NodeId, Simulation, checks, seeded_random
from labkit.testing import Program


@checks("23.4", "new and old values survive the loss of any two disks", points=2)
def any_two_disks(program: Program) -> None:
    def play(run: Simulation, pairs: list[tuple[NodeId, NodeId]]) -> None:
        store = Store(run)
        for pair in store.rng.sample(pairs, len(pairs)):
            key = store.put()
            store.lose_disks(pair, power_failure=True)
            repaired_ms = run.now_ms + REPAIR_MS
            store.expect_readable([key], pair[:1])
            wait(run, max(0, repaired_ms - run.now_ms))
        store.expect_all_readable()

    # Five pairs in each run, so that a run needs fewer events than the longest public one.
    pairs = seeded_random().sample(list(combinations(SIX_NODES, 2)), 15)
    for start in 0, 5, 10:
        run_scenario(program, STORAGE_SYSTEM, partial(play, pairs=pairs[start : start + 5]), 2, STORAGE_LINK)
