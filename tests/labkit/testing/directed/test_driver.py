"""The scenario driver: its steps, its monitor hook, and its errors."""

import pytest

from labkit import Client, Driver, Link, Simulation, System, Violation, drive, verify
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdicts.goals import GoalMissed
from tests.labkit.testing.adders import SYSTEM, Add, Adder, Counter, Total


def new_driver(system=SYSTEM, **options):
    return Driver(Simulation(LocalProgram.of(Counter, Adder), system, **options))


@pytest.fixture
def driver():
    return new_driver()


def test_call_returns_the_completed_operation(driver):
    assert [driver.call("add", "n1", amount).result for amount in (1, 2)] == [1, 3]
    assert (driver.pending(), len(driver.operations("c1")), driver.operations("c2")) == (0, 2, [])


def test_pending_counts_the_workload_and_operations_invoked_on_the_simulation():
    driver = new_driver(System.of(1, "Counter", client="Adder", workload={"c1": [("add", "n1", 1)]}))
    driver.run.invoke("c1", "add", "n1", 2)
    assert driver.pending() == 2
    assert driver.call("add", "n1", 4).result == 7


def test_the_limit_of_finish_counts_from_each_invocation():
    system = System.of(1, "Counter", client="Adder", workload={"c1": [("add", "n1", 1)] * 3}, gap_ms=500)
    driver = new_driver(system)
    driver.finish(within_ms=25)
    assert driver.operations("c1")[-1].result == 3


def test_an_abandoned_operation_is_not_pending():
    class Quitter(Client):
        def on_invoke(self, operation):
            self.give_up(operation)

    system = System.of(1, "Counter", client="Quitter", workload={"c1": ["add"] * 2})
    driver = Driver(Simulation(LocalProgram.of(Counter, Quitter), system))
    driver.finish()
    assert (driver.pending(), driver.in_flight("c1"), driver.run.now_ms) == (0, None, system.gap_ms)


def test_finish_names_the_operation_that_is_stuck(driver):
    driver.drop(to="c1")
    with pytest.raises(
        AssertionError, match=r"c1: add\('n1', 1\) did not complete within 200 ms in the dark"
    ):
        driver.call("add", "n1", 1, within_ms=200, when="in the dark")
    assert driver.run.now_ms == 200


def test_drop_selects_by_source_destination_class_and_content(driver):
    others = [driver.drop("n2"), driver.drop(to="c2"), driver.drop(kinds=Add, where=lambda *sent: False)]
    lost = driver.drop(["n1"], "c1", kinds=(Total,), where=lambda _a, _b, sent: sent.total > 1)
    driver.call("add", "n1", 1)
    driver.invoke("c1", "add", "n1", 1)
    driver.require("a reply is lost", lambda: lost.messages)
    assert (lost.messages, lost.what) == ([("n1", "c1", Total(2))], "dropping some Total from n1 to c1")
    assert not any(rule.messages for rule in others)


@pytest.mark.parametrize(("copy", "before", "after"), [(False, 0, 1), (True, 1, 2)])
def test_held_messages_arrive_on_release_and_not_on_repair(driver, copy, before, after):
    held = driver.hold(kinds=Add, copy=copy)
    driver.invoke("c1", "add", "n1", 1)
    driver.wait(50)
    driver.repair()
    driver.wait(50)
    assert driver.run.observe("n1")["total"] == before
    held.release()
    driver.wait(50)
    assert driver.run.observe("n1")["total"] == after


@pytest.mark.parametrize("ends", [(), ("c1", "n1")])
@pytest.mark.parametrize("fault", ["loss", "duplication", "tail", "corruption"])
def test_repair_makes_every_link_reliable(driver, ends, fault):
    driver.run.set_link(*ends, **{fault: 1})
    driver.repair()
    assert driver.call("add", "n1", 1).result == 1
    assert not {"loss", "duplication", "late", "corruption"} & set(driver.run.faults)


def test_a_partition_cuts_a_side_off_from_everyone_by_default(driver):
    driver.partition("n1", "n2")
    assert driver.run.network.cuts == {("n1", "n2"), ("n2", "n1")}
    driver.partition("n1")
    assert {b for a, b in driver.run.network.cuts if a == "n1"} == {"n2", "c1", "c2"}


def test_a_crash_in_the_first_line_takes_effect(driver):
    driver.crash("n1")
    driver.wait(10)
    assert not driver.run.is_up("n1")


@pytest.mark.parametrize("step", [lambda driver: driver.restart("n1"), Driver.repair])
def test_a_restart_in_the_first_line_does_not_start_a_node_twice(driver, step):
    step(driver)
    driver.wait(10)
    assert [event.node for event in driver.run.trace.of_kind("start")].count("n1") == 1


def test_repair_ends_every_fault_and_keeps_the_initial_delay():
    driver = new_driver(link=Link(delay_ms=(40, 40)))
    driver.call("add", "n1", 1)
    driver.crash("n1")
    driver.run.pause("n2")
    driver.drop()
    driver.partition("c1")
    driver.run.set_link(loss=1, corruption=1, delay_ms=(900, 900))
    driver.repair()
    assert [driver.call("add", id, 1, within_ms=80).result for id in driver.servers] == [2, 1]
    assert driver.run.network.default_link == Link(delay_ms=(40, 40))


def test_a_condition_that_never_holds(driver):
    assert driver.until(lambda: False, 100) is False
    with pytest.raises(AssertionError, match="this did not happen within 100 ms: it rains"):
        driver.require("it rains", lambda: False, 100)
    with pytest.raises(GoalMissed):
        driver.reach("it snows", lambda: False, 100)
    assert (driver.run.now_ms, driver.run.goals) == (300, [("it snows", False)])


@pytest.mark.parametrize(
    ("step", "text"),
    [
        (lambda driver: driver.crash("n1", "n9"), "no node 'n9'; the nodes are n1, n2, c1, c2"),
        (lambda driver: driver.crash(None), "no node None"),
        (lambda driver: driver.crash(), "name at least one node"),
        (lambda driver: driver.restart("n9"), "no node 'n9'"),
        (lambda driver: driver.partition(["n1"], ["n9"]), "no node 'n9'"),
        (lambda driver: driver.drop(to="n9"), "no node 'n9'"),
        (lambda driver: driver.invoke("n1", "add"), "no client 'n1'; the clients are c1, c2"),
        (lambda driver: driver.finish("c9"), "no client 'c9'"),
        (lambda driver: driver.drop(Add), "pass classes as kinds="),
        (lambda driver: driver.hold(lambda *sent: True), "a function as where="),
        (lambda driver: driver.drop(kinds="Add"), "kinds must be a message class"),
        (lambda driver: driver.drop(where=True), "where must be a function"),
        (lambda driver: driver.until([], 10), "the condition must be a function"),
        (lambda driver: driver.require(lambda: True, 10), "describe the goal first"),
        (lambda driver: driver.require("idle", lambda: driver.pending), "always true"),
        (lambda driver: driver.until(lambda: (False for _ in driver.servers), 10), "always true"),
        (lambda driver: driver.wait(-1), "cannot wait for -1 ms"),
    ],
)
def test_misuse_is_explained(driver, step, text):
    with pytest.raises((TypeError, ValueError), match=text):
        step(driver)
    assert not driver.run.faults


def test_a_filter_that_raises_shows_its_arguments_and_no_frame_of_the_kit():
    def scenario(driver):
        driver.drop(where=lambda _a, _b, sent: sent.total)
        driver.call("add", "n1", 1)

    with pytest.raises(AttributeError) as caught:
        verify(lambda program: drive(program, SYSTEM, scenario), Counter, Adder)
    assert caught.value.__notes__ == ["The filter was called as where('c1', 'n1', Add(amount=1))."]
    assert {entry.path.name for entry in caught.traceback.filter(caught)} == {"test_driver.py"}


def test_a_monitor_stops_the_scenario_at_the_violating_event():
    class AtMostTwo:
        def __init__(self, run):
            self.run = run

        def scan(self):
            total = self.run.observe("n1").get("total", 0)
            return Violation("at most two", f"n1 has {total}") if total > 2 else None

    results = []

    def scenario(driver):
        for _ in range(5):
            results.append(driver.call("add", "n1", 1).result)

    with pytest.raises(AssertionError, match="at most two: failed\nn1 has 3"):
        verify(lambda program: drive(program, SYSTEM, scenario, monitor=AtMostTwo), Counter, Adder)
    assert max(results) == 2


def test_drive_uses_the_subclass_and_the_judge_for_each_seed():
    class Own(Driver):
        progress_ms = 50

    seeds, judged = [], []

    def scenario(driver):
        seeds.append((type(driver), driver.run.seed))
        driver.call("add", "n1", 1)

    verify(lambda p: drive(p, SYSTEM, scenario, runs=3, judge=judged.append, driver=Own), Counter, Adder)
    assert seeds == [(Own, f"0/1/{number}") for number in range(3)]
    assert len(judged) == 3


def test_watch_lists_the_delivered_messages_and_leaves_the_run_unchanged(driver):
    def script(driver):
        driver.call("add", "n1", 1)
        driver.repair()
        driver.drop(to="c2")
        driver.invoke("c2", "add", "n2", 5)
        driver.call("add", "n1", 2)
        driver.wait(100)

    totals, unwatched = driver.watch(kinds=Total), new_driver()
    script(driver)
    script(unwatched)
    assert (driver.run.trace.rows, driver.run.faults) == (unwatched.run.trace.rows, unwatched.run.faults)
    totals.lift()
    driver.call("add", "n1", 4)
    assert totals.messages == [("n1", "c1", Total(1)), ("n1", "c1", Total(3))]


def test_watch_lists_a_held_message_when_it_is_delivered(driver):
    seen, held = driver.watch(to="n1"), driver.hold(to="n1")
    driver.invoke("c1", "add", "n1", 1)
    driver.wait(100)
    assert seen.messages == []
    held.release()
    driver.finish()
    assert seen.messages == held.messages == [("c1", "n1", Add(1))]


class Leader(Counter):
    def __display__(self, show):
        show.leads(self.total > 0)


def test_wait_for_leader_returns_the_only_running_server_that_declares_that_it_leads():
    system = System.of(2, "Leader", client="Adder", workload={"c1": []})
    driver = Driver(Simulation(LocalProgram.of(Leader, Adder), system))
    with pytest.raises(AssertionError, match=r"5,000 ms .* n1, n2, but none of them leads.*show\.leads"):
        driver.wait_for_leader()
    driver.invoke("c1", "add", "n2", 1)
    assert driver.wait_for_leader() == "n2"
    driver.call("add", "n1", 1)
    with pytest.raises(AssertionError, match=r"waited 50 ms .* n1 and n2 each claim to lead"):
        driver.wait_for_leader(within_ms=50)
    assert driver.wait_for_leader(["n2"]) == "n2"
    driver.crash("n2")
    assert driver.wait_for_leader() == "n1"


class Misspelled(Counter):
    def __display__(self, show):
        show.leads(self.totl > 0)


def driver_of(node):
    system = System.of(2, node.__name__, client="Adder", workload={"c1": []})
    return Driver(Simulation(LocalProgram.of(node, Adder), system))


def test_wait_for_leader_does_not_return_a_paused_leader():
    driver = driver_of(Leader)
    driver.call("add", "n1", 1)
    driver.run.pause("n1")
    driver.invoke("c1", "add", "n2", 1)
    assert driver.wait_for_leader() == "n2"


def test_wait_for_leader_names_an_exception_in_the_display():
    with pytest.raises(AssertionError, match=r"but n2's __display__ raised AttributeError.*totl"):
        driver_of(Misspelled).wait_for_leader()


def test_wait_for_leader_explains_an_argument_that_names_no_server(driver):
    with pytest.raises(TypeError, match="pass within_ms=500"):
        driver.wait_for_leader(500)
    with pytest.raises(ValueError, match="'c1' names no server; the servers are n1, n2"):
        driver.wait_for_leader("c1")


def test_watch_lists_a_late_copy(driver):
    seen = driver.watch(to="n1")
    driver.call("add", "n1", 1)
    driver.deliver_copies([driver.run.trace.of_kind("send")[0].id])
    assert seen.messages == [("c1", "n1", Add(1))] * 2
