"""A student's test that tests nothing fails, or at least warns."""

from types import SimpleNamespace

import pytest

from labkit import drive, message, reach, scenarios, verify
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from tests.labkit.testing.adders import SYSTEM, Add, Adder, Counter

pytestmark = pytest.mark.filterwarnings("error")


def run(scenario, **options):
    return verify(lambda program: drive(program, SYSTEM, scenario, runs=3, **options), Counter, Adder)


def add(driver):
    driver.call("add", "n1", 1)


def generator(_):
    yield


async def coroutine(_):
    pass


async def async_generator(_):
    yield


@pytest.mark.parametrize("function", [generator, coroutine, async_generator])
def test_a_generator_or_coroutine_is_rejected(function):
    for scenario in function, lambda driver: add(driver) or function(driver):
        with pytest.raises(TypeError, match=f"scenario did not run, because {function.__name__} is a"):
            run(scenario)
    with pytest.raises(TypeError, match="the check did not run"):
        verify(function, Counter, Adder)


def test_returning_false_fails():
    assert run(lambda driver: driver.call("add", "n1", 1).result == 1).startswith("3 runs")
    with pytest.raises(AssertionError, match="the scenario returned False"):
        run(lambda driver: driver.call("add", "n1", 1).result == 2)
    with pytest.raises(AssertionError, match="the check returned False"):
        verify(lambda program: drive(program, SYSTEM, add) is not None, Counter, Adder)


def never(driver):
    driver.reach("it snows", lambda: False, 50)


def test_a_test_fails_if_every_run_misses_a_goal():
    with pytest.raises(AssertionError, match=r"not exercised\nevery run ended early.*: it snows"):
        run(never)


def test_one_run_that_reaches_the_goal_and_uses_the_rule_is_enough():
    def scenario(driver):
        held = driver.hold(copy=True, where=lambda *_: driver.run.seed.endswith("1"))
        add(driver)
        driver.reach("a copy is held", lambda: held.messages, 50)

    assert run(scenario).endswith("1 of 3 goals reached")


def test_a_labs_check_may_miss_its_goals_and_leave_rules_unused():
    def scenario(driver):
        driver.drop(to="n2")
        never(driver)

    check = Check("1.1", "a check", lambda program: drive(program, SYSTEM, scenario))
    assert run_check(check, LocalProgram.of(Counter, Adder)).passed


def test_a_goal_that_scenarios_never_reaches_is_no_pass():
    def play(simulation):
        reach(simulation, "it snows", lambda: False, within_ms=50)

    with pytest.raises(AssertionError, match="not exercised\nevery run ended early.*it snows"):
        verify(lambda program: scenarios(program, SYSTEM, play, runs=3), Counter, Adder)


@pytest.mark.parametrize(
    ("add_rule", "what"),
    [
        (lambda driver: driver.drop(to="n2", kinds=Add), "dropping Add to n2"),
        (lambda driver: driver.hold(where=lambda *_: False), "holding back some messages"),
        (lambda driver: driver.track(driver.run.crash_between_saves("n1")), "crashing a node"),
    ],
)
def test_a_rule_without_effect_is_no_pass(add_rule, what):
    def scenario(driver):
        driver.hold(copy=True)
        add_rule(driver)
        add(driver)
        driver.repair()

    with pytest.raises(AssertionError, match=f"not exercised\n.*no effect in any run: {what}. "):
        run(scenario)


def test_rules_from_one_line_need_only_one_effect():
    def scenario(driver):
        for server in ("n1", "n2"):
            driver.hold(to=server, copy=True)
        unused = driver.watch(to="n2")
        add(driver)
        assert not unused.messages

    assert run(scenario)


def test_operations_that_never_start_are_no_pass():
    def scenario(driver):
        driver.crash("n2")
        driver.invoke("c1", "add", "n1", 1)

    with pytest.raises(AssertionError, match="not exercised\nno operation started"):
        run(scenario)


def test_a_partition_without_a_side_is_rejected():
    with pytest.raises(ValueError, match="no link would be cut"):
        run(lambda driver: driver.partition(None))


def test_a_class_from_another_copy_of_the_program_is_rejected():
    @message
    class Add:
        amount: int

    with pytest.raises(TypeError, match="this Add is from another copy of your program"):
        run(lambda driver: driver.drop(kinds=Add))


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"judge": lambda _: False}, "the judge must return None or a Violation"),
        ({"judge": lambda _: True}, "the judge must return None or a Violation"),
        ({"monitor": lambda _: None}, "an object with a scan method"),
        ({"monitor": lambda _: SimpleNamespace(scan=bool)}, r"scan\(\) must return None or a Violation"),
    ],
)
def test_a_judge_or_monitor_of_the_wrong_form_is_rejected(options, text):
    with pytest.raises(TypeError, match=text):
        run(add, **options)


def test_leaving_out_drive_or_verify_is_explained():
    for scenario, error in (add, AssertionError), (never, AttributeError):
        with pytest.raises(error, match="A check receives the program"):
            verify(scenario, Counter, Adder)
    for program in Counter, pytest:
        with pytest.raises(TypeError, match="drive needs the program that verify passes"):
            drive(program, SYSTEM, add)


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (lambda driver: driver.drop(to="n1"), "a rule is dropping messages to n1"),
        (lambda driver: driver.partition("n1"), "the link is cut"),
        (lambda driver: driver.crash("n1"), "n1 is down"),
    ],
)
def test_a_released_message_that_is_then_dropped_is_reported(fault, reason):
    def scenario(driver):
        held = driver.hold("c1")
        driver.invoke("c1", "add", "n1", 1)
        driver.wait(50)
        held.release()
        fault(driver)
        driver.wait(50)

    note = f"a released Add from c1 to n1 was not delivered, because {reason}"
    with pytest.warns(UserWarning, match=note):
        run(scenario)
    with pytest.raises(AssertionError, match=f"did not complete.*(\n.*)*Note: {note}"):
        run(lambda driver: scenario(driver) or driver.finish())
