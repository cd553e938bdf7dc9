"""The legacy parsers agree with the code that still writes their formats."""

import re
from dataclasses import replace

import pytest

from labkit.loading.mistakes import blocking
from labkit.loading.sections import run_text
from labkit.nodes.facts import RAISED, UNWRITTEN, Violation
from labkit.nodes.inspection.tracebacks import explain, origin
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.nodes.text.exception_text import BLOCKED_CALL, read_exception
from labkit.reports.legacy_text import Sending, read_result
from labkit.runs.schedules.world import World
from tests.testkit.legacy_steps import sendings


@pytest.mark.parametrize("prefix", ["", "n1 raised ", "n1 failed: ", "cell 3: "])
def test_the_origin_of_an_exception_ignores_the_words_before_it(prefix: str) -> None:
    with pytest.raises(KeyError) as raised:
        run_text("table = {}\ntable['x']", "exercise 1.2", {})
    text = prefix + explain(raised.value)
    assert origin(text) == "KeyError in exercise 1.2, line 2"
    assert read_exception(text).frames[-1] == ("exercise 1.2", 2)


def test_a_message_without_a_traceback_has_no_origin() -> None:
    assert origin("KeyError: 'x'") == ""


def test_a_blocking_call_is_recognized() -> None:
    with pytest.raises(blocking.BlockingCall) as raised, blocking.forbidden():
        blocking.guarded_sleep(0)
    assert re.findall(BLOCKED_CALL, explain(raised.value)) == ["sleep()"]


def test_an_exception_type_may_start_in_lower_case() -> None:
    with pytest.raises(ValueError, match="Term") as raised:
        run_text("class notLeader(ValueError): pass\nraise notLeader('Term: 3')", "exercise 1.2", {})
    assert origin(explain(raised.value)) == "notLeader in exercise 1.2, line 2"


class ReadsClock(Node):
    def on_start(self) -> None:
        self.started = self.now_ms


def test_a_clock_read_in_an_untimed_run_is_recognized() -> None:
    assert World(ReadsClock, System.of(1, "ReadsClock")).violation.reads_clock
    assert not Violation(RAISED, "RuntimeError: something else").reads_clock


def test_a_reworded_violation_keeps_its_fields() -> None:
    clock_read = World(ReadsClock, System.of(1, "ReadsClock")).violation
    assert replace(clock_read, what="n1 needs a clock").reads_clock
    assert replace(Violation(UNWRITTEN, "Exercise 4.2: write it"), what="not written").exercise == "4.2"
    assert Violation(RAISED, "KeyError in exercise 4.2").exercise == ""


def test_a_saved_step_recovers_its_sent_messages() -> None:
    (sent,) = sendings([("n1", ("a, b", 1)), ("c10", ("a, b", 1))])
    assert vars(read_result(str(sent))) == vars(sent) == {"peers": ("n1", "c10"), "message": "('a, b', 1)"}
    assert not any(isinstance(read_result(text), Sending) for text in ("sends 2 other messages", "saves x"))
