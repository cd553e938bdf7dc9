"""Code that recognizes one of the kit's messages agrees with the code that writes it."""

import re

import pytest

from labkit.loading.bundle import run_text
from labkit.loading.cell_loading import OMISSION, left_out
from labkit.nodes import blocking
from labkit.nodes.handle import explain, origin, traceback_files


@pytest.mark.parametrize("prefix", ["", "n1 raised ", "n1 failed: ", "cell 3: "])
def test_the_origin_of_an_exception_ignores_the_words_before_it(prefix: str) -> None:
    with pytest.raises(KeyError) as raised:
        run_text("table = {}\ntable['x']", "exercise 1.2", {})
    text = prefix + explain(raised.value)
    assert origin(text) == "KeyError in exercise 1.2, line 2"
    assert traceback_files(text)[-1] == "exercise 1.2"


def test_a_message_without_a_traceback_has_no_origin() -> None:
    assert origin("KeyError: 'x'") == ""


def test_a_blocking_call_is_recognized() -> None:
    with pytest.raises(blocking.BlockingCall) as raised, blocking.forbidden():
        blocking.guarded_time.sleep(0)
    assert re.findall(blocking.BLOCKED_CALL, explain(raised.value)) == ["sleep()"]


def test_a_skipped_statement_is_recognized() -> None:
    message = left_out("cell 3", "table = {1: input()}", 1, "it uses input")
    assert re.findall(OMISSION, f"failed; {message}\nmore") == [message]


def test_an_exception_type_may_start_in_lower_case() -> None:
    with pytest.raises(ValueError, match="Term") as raised:
        run_text("class notLeader(ValueError): pass\nraise notLeader('Term: 3')", "exercise 1.2", {})
    assert origin(explain(raised.value)) == "notLeader in exercise 1.2, line 2"
