"""Values in reports have field names, real dicts and no private fields of given code."""

import pytest

from labkit import System, debug, expect, message, node_harness, scenarios
from labkit.debugger.view import ViewState
from labkit.figures import spacetime
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.legacy_text import Sending
from labkit.runs.simulator.simulation import Simulation
from labkit.support.state.text import brief, readable
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from tests.testkit.legacy_steps import sendings


@message
class Entry:
    term: int
    command: str = ""


@message
class Append:
    term: int
    retries: int = 0
    entries: tuple[Entry, ...] = ()
    commit: int = 0


LOG = tuple(Entry(1, f"put {number}") for number in range(2_000))

GIVEN = """
from labkit import Node

class Log:
    def __init__(self):
        self._stalls, self.length = 0, 0

class Base(Node):
    def on_start(self):
        self._ticks, self.log = 0, Log()
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self._ticks += 1
        self.log._stalls += 1
        self.log.length += 1
"""
OWN = """
class Leader(Base):
    def on_start(self):
        super().on_start()
        self.match = self.pairs = self.nested = self.votes = self._mine = None

    def on_timer(self, name):
        super().on_timer(name)
        self.match, self.pairs = {"n1": 0, "n2": 0}, [("n1", 0), ("n2", 0)]
        self.nested, self.votes, self._mine = [{1: {}}], set(), 7
"""


@pytest.fixture
def program():
    namespace = {"__name__": __name__}
    exec(compile(GIVEN, "given.py", "exec"), namespace)
    exec(compile(OWN, "raft.py", "exec"), namespace)
    return LocalProgram(namespace)


def test_a_message_with_more_than_two_fields_names_them_and_omits_defaults():
    append = Append(4, 0, (Entry(4),), 2)
    assert brief(append) == "Append(term=4, entries=(Entry(4),), commit=2)"
    assert repr(append) == "Append(term=4, retries=0, entries=(Entry(term=4, command=''),), commit=2)"


def test_a_long_log_shows_its_end_and_the_fields_after_it():
    assert brief(Append(4, 0, LOG, 2), 100) == (
        "Append(term=4, entries=(Entry(1, 'put 0'), … 1,998 more, Entry(1, 'put 1999')), commit=2)"
    )


@pytest.mark.parametrize("value", [Append(4, 1, LOG, 2), {"n1": LOG[:3], "n2": {1, 2}}, [LOG[:2]], (LOG,)])
def test_a_shortened_value_fits_and_has_balanced_brackets(value):
    for limit in range(12, 160):
        text = readable(value, limit)
        assert len(text) <= limit
        assert [text.count(one) for one in "([{"] == [text.count(one) for one in ")]}"], text


def in_a_unit_test(program):
    node_harness(program, "Leader").fire("tick")
    expect(False, "no")


def in_a_timed_run(program):
    def play(run):
        run.run(5)
        expect(run.observe("n1")["match"] is None, "n1 is wrong")

    scenarios(program, System.of(1, "Leader"), play, runs=1)


@pytest.mark.parametrize("check", [in_a_unit_test, in_a_timed_run])
def test_a_report_tells_a_dict_from_pairs_and_hides_only_given_private_fields(program, check):
    steps = run_check(Check("1.1", "title", check), program).counterexample.steps
    assert {path: after for path, _, after in steps[-1].changes} == {
        "_mine": "7",
        "log.length": "1",
        "match": "{'n1': 0, 'n2': 0}",
        "nested": "[{1: {}}]",
        "pairs": "[('n1', 0), ('n2', 0)]",
        "votes": "set()",
    }


def test_the_debugger_shows_private_fields_when_asked(program):
    debugger = debug(Simulation(program, System.of(1, "Leader")).run(5))
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    assert [name for name in ("_mine", "_ticks", "_stalls") if name in str(view.look())] == ["_mine"]
    assert "(2 changes to private fields)" in view.look()["step"]["changes"]
    view.apply({"name": "private", "value": True})
    assert {"_ticks: 0 → 1", "log._stalls: 0 → 1"} <= set(view.look()["step"]["changes"])
    assert debugger.state("n1")["_ticks"] == 1


def exchange(sent, append):
    steps = (
        FormattedStep(ScheduleStep("timer", "n1", None, "tick"), sent=sent),
        FormattedStep(ScheduleStep("deliver", "n2", "n1", append)),
    )
    return Counterexample("1.1", "rule", "what", steps, 2, "1", {})


def test_an_older_counterexample_does_not_guess_which_step_delivers_a_message():
    append = Append(4, 1, LOG[:2], 2)
    text = exchange(sendings([("n2", append)]), append).text()
    assert "(see 2)" not in text
    assert text.count("commit=2") == 2


def test_an_older_counterexample_keeps_the_arrow_from_its_sender():
    sent = Sending("sends n2 Append(4, 0, (Entry(4),))", ("n2",), "Append(4, 0, (Entry(4),))")
    (arrow,) = spacetime(exchange((sent,), Append(4, 0, (Entry(4),)))).scene.arrows
    assert arrow.start == 0


def test_a_class_in_a_key_is_shown_by_its_name_alone():
    class Commit:
        pass

    assert readable({(Commit, 3): 1}) == "{(Commit, 3): 1}"
