"""Lab 27: a check reports missing progress only after a full time limit without faults."""

from functools import cache

import pytest

from grading.authoring.programs import open_unbuilt
from grading.authoring.variants import Variant, Variants
from grading.untrusted.programs import TrustedProgram
from labkit import Simulation, System
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised

pytestmark = pytest.mark.slow

FAULTS = {
    "crashed": lambda run, server: run.crash(server),
    "paused": lambda run, server: run.pause(server),
    "cut off": lambda run, server: run.isolate("c1"),
    "lossy": lambda run, server: run.set_link(loss=1),
}


@cache
def loaded():
    variants = Variants(open_unbuilt("27"))
    program = TrustedProgram(variants.bundle(Variant("reference")))
    return program, variants.lab.lab.load_checks_modules(program.given)


def lock_service():
    program, modules = loaded()
    workers = modules["checks.a_locks.workers"]
    system = System.of(workers.SERVERS, client="FileWorker", workload={"c1": (), "c2": ()})
    run = Simulation(program, system).run(1)
    workers.perform(run, {"c1": [("acquire", "/lock")]})
    return run, workers


@pytest.mark.parametrize("fault", FAULTS)
def test_a_correct_program_completes_its_operation_after_the_repair(fault):
    run, workers = lock_service()
    FAULTS[fault](run, workers.FILE_STORE)
    workers.perform(run, {"c1": [("read", "report")]})
    assert list(run.history)[-1].returned is not None


@pytest.mark.parametrize(("duplication", "limits"), [(0, 1), (0.5, 2)])
def test_a_stuck_operation_fails_after_one_full_limit_without_faults(duplication, limits):
    run, workers = lock_service()
    run.set_link(duplication=duplication)
    start_ms = run.now_ms
    with pytest.raises(CheckViolation, match="did not all end"):
        workers.perform(run, {"c2": [("acquire", "/lock")]})
    assert run.now_ms - start_ms == pytest.approx(limits * workers.STALL_MS, abs=50)


def test_the_result_is_inconclusive_if_a_fault_outlasts_the_repair():
    run, workers = lock_service()
    run.drop(lambda _source, to, _message: to == workers.FILE_STORE)
    with pytest.raises(NotExercised, match="tell your instructor"):
        workers.perform(run, {"c1": [("read", "report")]})


def test_a_put_is_not_blamed_for_a_database_that_is_down():
    program, modules = loaded()
    leases = modules["checks.b_caching.lease_driver"]
    database, client = leases.ROLES[200]
    run = Simulation(program, System.of({leases.DATABASE: database}, client=client, workload={"writer": ()}))
    test = leases.LeaseTest(run, 200, "")
    run.crash(leases.DATABASE)
    with pytest.raises(NotExercised, match="tell your instructor"):
        test.put()
