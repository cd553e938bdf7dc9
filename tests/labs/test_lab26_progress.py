"""Lab 26: a check reports missing progress only if the trace shows that the specification guaranteed it."""

from functools import cache
from pathlib import Path
from types import SimpleNamespace

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, all_checks, bundle_of, designs, open_project, read_program
from labkit import Simulation
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised
from labkit.testing.verdicts.goals import GoalMissed

pytestmark = pytest.mark.slow

LAB = open_project("26", Path(__file__).parents[2])
REFERENCE = read_program(designs(LAB)["reference"])
IGNORES_A_KEY = (
    "        if not self.serves(command.keys[0]):\n",
    '        if command.keys[0].startswith("stuck"):\n'
    "            return\n"
    "        if not self.serves(command.keys[0]):\n",
)
NEVER_INSTALLS = ("if install.number > self.config.number:", "if install.number:")
NEVER_DELETES = ("            self.store.delete(installed.shard)\n", "")

FAULTS = {
    "majority crashed": lambda driver: driver.crash("g1a", "g1b"),
    "majority paused": lambda driver: [driver.run.pause(id) for id in ("g1a", "g1b")],
    "partitioned": lambda driver: driver.run.partition(["g1a"], ["g1b"], ["g1c"]),
    "lossy": lambda driver: driver.run.set_link(loss=1),
    "messages dropped": lambda driver: driver.run.drop(lambda *_: True),
    "messages held": lambda driver: driver.run.hold(lambda *_: True),
}
CLIENT_FAULTS = {
    "client cut off": lambda driver: driver.partition("c1"),
    "client paused": lambda driver: driver.run.pause("c1"),
    "replies dropped": lambda driver: driver.drop("g1", "c1"),
}


@cache
def load(edits):
    section = Section(REFERENCE.name, apply_edits(REFERENCE.source, edits)) if edits else REFERENCE
    loaded = bundle_of(LAB, section).load()
    modules = LAB.lab.load_checks_modules(loaded.given)
    checks = SimpleNamespace(**{name.removeprefix("checks."): module for name, module in modules.items()})
    return LocalProgram(loaded.namespace), checks


def empty_system(*edits):
    """Return a driver and the checks' modules. No group has joined."""
    program, checks = load(edits)
    run = Simulation(program, checks.driver.system_of((3, 1, 1), 1, ["c1", "c2"]), link=checks.limits.HEALTHY)
    return checks.driver.Driver(run, checks.monitor.Monitor(run)), checks


def system(*edits, settle=True):
    """Like `empty_system`, but three groups have joined, and c1 and c2 know that."""
    driver, checks = empty_system(*edits)
    checks.milestone5_steps.start(driver, settle=settle)
    return driver, checks


def fails_after_ms(driver, requirement, match="progress"):
    start_ms = driver.run.now_ms
    with pytest.raises(CheckViolation, match=match):
        requirement()
    return pytest.approx(driver.run.now_ms - start_ms, abs=20)


def is_repaired(requirement):
    with pytest.raises(GoalMissed, match="before the faults are repaired"):
        requirement()


def operation(driver, checks, kind, name):
    """Return a function that requires an append, or a transaction in g1 and g2."""
    keys = driver.key_of("g1", name), driver.key_of("g2")
    if kind == "append":
        return lambda: driver.call("append", keys[0])
    driver.invoke("c1", "txn", None, [("append", key) for key in keys])
    return lambda: checks.milestone5_steps.complete(driver)


@pytest.mark.parametrize("kind", ["append", "txn"])
@pytest.mark.parametrize("fault", FAULTS | CLIENT_FAULTS)
def test_a_correct_program_completes_its_operation_after_the_repair(fault, kind):
    driver, checks = system()
    (FAULTS | CLIENT_FAULTS)[fault](driver)
    is_repaired(operation(driver, checks, kind, "x"))
    assert driver.operations("c1")[-1].outcome == "ok"


@pytest.mark.parametrize("kind", ["append", "txn"])
@pytest.mark.parametrize("fault", [*FAULTS, "client cut off", "client paused"])
def test_a_stuck_program_fails_a_full_limit_after_the_repair(fault, kind):
    driver, checks = system(IGNORES_A_KEY)
    (FAULTS | CLIENT_FAULTS)[fault](driver)
    assert fails_after_ms(driver, operation(driver, checks, kind, "stuck")) == 10_000


@pytest.mark.parametrize("kind", ["append", "txn"])
def test_a_stuck_program_fails_without_a_repair_if_the_owners_are_available(kind):
    driver, checks = system(IGNORES_A_KEY)
    driver.crash("ctl", "g3", "g1c")
    assert fails_after_ms(driver, operation(driver, checks, kind, "stuck")) == 5_000
    assert not driver.run.is_up("g3a")


def test_a_replica_that_is_cut_off_in_one_direction_only_suspends_the_limit():
    driver, checks = system(IGNORES_A_KEY)
    driver.run.cut("g1c", "g1a")
    assert fails_after_ms(driver, operation(driver, checks, "append", "stuck")) == 10_000


def test_a_command_at_the_controller_needs_only_the_controller():
    driver, _ = system(
        ("        if isinstance(command, Query):\n", "        if isinstance(command, Leave):\n"
         "            return\n        if isinstance(command, Query):\n")
    )  # fmt: skip
    driver.crash(*driver.groups)
    assert fails_after_ms(driver, lambda: driver.leave("g1")) == 5_000
    driver, _ = system()
    driver.crash("ctl")
    is_repaired(lambda: driver.leave("g1"))


def test_a_client_that_does_not_know_the_owner_needs_the_controller():
    driver, _ = system()
    shard = driver.shards_of("g2")[0]
    driver.move(shard, "g3")
    driver.settle()
    driver.crash("ctl")
    is_repaired(lambda: driver.call("get", f"x{shard}"))


@pytest.mark.parametrize("kind", ["append", "txn"])
def test_a_client_that_knows_no_configuration_needs_the_controller(kind):
    driver, checks = empty_system()
    driver.join(*driver.groups)
    driver.settle()
    driver.crash("ctl")
    is_repaired(operation(driver, checks, kind, "x"))


def test_a_shard_that_stays_is_guaranteed_during_a_stuck_move_and_the_moving_one_is_not():
    for edits, name, index in ((IGNORES_A_KEY,), "stuck", 0), ((), "x", 1):
        driver, _ = system(*edits)
        shards = driver.shards_of("g1")
        driver.crash("g2")
        driver.move(shards[1], "g2")
        driver.wait(500)
        driver.invoke("c1", "get", f"{name}{shards[index]}")
        if edits:
            assert fails_after_ms(driver, lambda: driver.finish(within_ms=5_000)) == 5_000  # noqa: B023
        else:
            is_repaired(driver.finish)


@pytest.mark.parametrize(("moves", "is_guaranteed"), [(1, True), (2, False)])
def test_only_the_first_move_after_a_settled_configuration_is_independent(moves, is_guaranteed):
    driver, _ = system(IGNORES_A_KEY)
    driver.crash("g3")
    for shard in driver.shards_of("g1")[:moves]:
        driver.move(shard, "g2")
    limit_ms = 5_000 + 1_000 * moves
    waited_ms = fails_after_ms(driver, lambda: driver.call("get", f"stuck{shard}"))
    assert waited_ms == (limit_ms if is_guaranteed else 2 * limit_ms)


def test_a_configuration_does_not_settle_while_a_group_is_down():
    driver, _ = system()
    key = driver.key_of("g2")
    driver.crash("g2")
    driver.leave("g2")
    driver.settle()
    is_repaired(lambda: driver.call("get", key))


def test_a_group_that_has_left_a_settled_configuration_is_not_needed():
    driver, _ = system(IGNORES_A_KEY)
    driver.leave("g3")
    driver.settle()
    driver.crash("g3")
    for group in "g2", "g1":
        driver.move(0, group)
    assert fails_after_ms(driver, lambda: driver.call("get", "stuck0")) == 7_000


def test_a_limit_counts_from_the_last_configuration_change():
    driver, _ = system(IGNORES_A_KEY)
    driver.run.at(driver.run.now_ms + 3_000, driver.invoke, "a1", "move", driver.shards_of("g2")[0], "g3")
    assert fails_after_ms(driver, lambda: driver.call("get", driver.key_of("g1", "stuck"))) == 8_000


def test_a_transaction_may_wait_for_a_shard_that_an_unavailable_group_blocks():
    driver, checks = system()
    steps, (x, y, z) = checks.milestone5_steps, checks.milestone5_steps.keys_of(driver)
    driver.crash("g3")
    steps.transact(driver, "c2", steps.each("append", (x, z)))
    driver.wait(100)
    steps.transact(driver, "c1", steps.each("append", (x, y)))
    is_repaired(lambda: steps.complete(driver, "c1"))


MIGRATION_FAULTS = {
    "old owner down": lambda driver: driver.crash("g2"),
    "controller cut off": lambda driver: driver.partition("ctl", driver.groups),
    "transfers dropped": lambda driver: driver.drop("g2", "g3"),
}


@pytest.mark.parametrize("fault", MIGRATION_FAULTS)
@pytest.mark.parametrize("edits", [(), (NEVER_INSTALLS,)], ids=["correct", "stuck"])
def test_a_migration_is_required_only_in_a_healthy_system(fault, edits):
    driver, checks = system(*edits)
    MIGRATION_FAULTS[fault](driver)
    driver.leave("g2")

    def requirement():
        checks.milestone3_handover.require_arrival(driver)

    if edits:
        assert fails_after_ms(driver, requirement, "shards really move") == 12_000
    else:
        is_repaired(requirement)


@pytest.mark.parametrize("edits", [(), (NEVER_DELETES,)], ids=["correct", "stuck"])
def test_a_replica_that_is_down_has_the_settling_time_from_its_return_to_delete_a_shard(edits):
    driver, checks = system(*edits)
    marked = checks.milestone4_cleanup.MarkedShards(driver)
    driver.wait(1_000)
    driver.crash("g1c")
    driver.leave("g1")
    driver.settle()
    if edits:
        assert fails_after_ms(driver, lambda: marked.expect_deleted("now"), "are deleted") == 5_000
    else:
        is_repaired(lambda: marked.expect_deleted("now"))


def test_a_reply_is_required_only_from_an_available_group():
    driver, checks = system()
    driver.crash("g2")
    is_repaired(lambda: checks.milestone3_handover.lose_reply(driver, "c1", "append", driver.key_of("g2")))


def test_a_repeated_reply_to_an_earlier_command_is_not_taken_for_the_lost_one():
    driver, checks = system()
    key, copies = driver.key_of("g2"), driver.hold("g2", "c1", copy=True)
    driver.call("append", key)
    copies.release()
    driver.run.rules_by_line = []
    checks.milestone3_handover.lose_reply(driver, "c1", "append", key)
    _, dropping = driver.run.rules_by_line[-1]
    assert [reply.sequence for _, _, reply in dropping.messages] == [2]


def test_safety_is_checked_after_the_repair():
    driver, _ = system(("if last is not None and command.sequence <= last.sequence:", "if False:"))
    driver.partition("ctl")
    driver.drop("g2", "c1")
    with pytest.raises(CheckViolation, match="invariant"):
        driver.call("append", driver.key_of("g2"))


def test_the_result_is_inconclusive_if_a_fault_cannot_be_repaired():
    driver, _ = system()
    driver.crash("g2")
    driver.run.at(driver.run.now_ms + 5_100, driver.run.crash, "c1")
    driver.run.at(driver.run.now_ms + 5_000.5, driver.run.crash, "g2a")
    with pytest.raises(NotExercised, match="tell your instructor"):
        driver.call("append", driver.key_of("g2"))


def test_a_passing_run_never_reads_the_guarantees(monkeypatch):
    _, checks = system()
    monkeypatch.setattr(checks.driver, "Guarantees", None)
    monkeypatch.setattr(checks.driver, "Period", None)
    driver, _ = system()
    driver.leave("g1")
    checks.milestone3_handover.require_arrival(driver)
    assert driver.call("append", "x0").outcome == "ok"


def test_the_scenarios_require_only_operations_that_are_guaranteed(monkeypatch):
    """The checks read a premise only after a timeout. Here it is read whenever a fault is still in effect."""
    runner = Runner(LAB, REFERENCE)
    driver_class = runner._checks["static_shards"].function.__globals__["Driver"]
    guarantees_class = driver_class.is_overdue.__globals__["Guarantees"]
    deadlines = []

    def audited(finish):
        def audit(driver, *clients, **options):
            run, start_ms = driver.run, driver.run.now_ms
            is_faulty = run._rules or run.network.cut_links or not all(map(run.is_up, driver.servers))
            awaited = [id for id in clients or run.system.client_ids if is_faulty and driver.pending(id)]
            finish(driver, *clients, **options)
            for client in awaited:
                guarantees = guarantees_class(run, driver.monitor.configs, driver.settlings, start_ms)
                deadlines.append(guarantees._deadline(driver.operations(client)[-1]))
                assert deadlines[-1] is not None, options

        return audit

    for name in "finish", "finish_contended":
        monkeypatch.setattr(driver_class, name, audited(getattr(driver_class, name)))
    monkeypatch.setattr(driver_class, "is_overdue", lambda _, condition, *rest: not condition())
    results = [runner.run(check.name, budget="small") for check in all_checks(LAB)]
    assert [(one.verdict.check.name, one.summary) for one in results if not one.verdict.passed] == []
    assert len(deadlines) > 1_000
