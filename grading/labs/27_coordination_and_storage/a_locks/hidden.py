"""Hidden checks for lab 27a: more random schedules, of the same sizes as the public ones."""

from __future__ import annotations

from checks.a_locks.counter import random_increments
from checks.a_locks.fencing import RandomFiles
from checks.a_locks.lock import random_locking

from labkit import checks, model_based_test
from labkit.testing import Program


@checks("27.1", "the counter is correct under further random schedules", points=1)
def counter_in_further_schedules(program: Program) -> None:
    random_increments(program, 16)


@checks("27.2", "the lock is correct under further random schedules", points=2)
def lock_in_further_schedules(program: Program) -> None:
    random_locking(program, 16)


@checks("27.3", "the store is correct for further random requests", points=1)
def store_fences_further_requests(program: Program) -> None:
    model_based_test(program, RandomFiles, nodes=16, longest=80)
