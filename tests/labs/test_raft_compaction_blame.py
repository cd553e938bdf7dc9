"""The checks of lab 09d name an answer to 09a or 09b that breaks them by indexing ``self.log``."""

import pytest

from grading.authoring.answers import read_answers
from grading.content.course import open_lab
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import look_at


def verdict_of(misconception: str, name: str) -> Verdict:
    """Run the check `name` on the stored wrong answer with this misconception."""
    lab = open_lab("09")
    answers = (answer for path in lab.files("wrong") for answer in read_answers(lab, path))
    loaded = next(answer for answer in answers if answer.name == misconception).bundle(lab).load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == name)
    return run_check(check, LocalProgram(loaded.namespace), budget="small")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("misconception", "name", "exercise"),
    [
        ("commit_index cannot exceed the length of self.log", "cuts_the_log", "9.9"),
        ("prev_log_term can be read from self.log", "sends_entries_if_it_can", "9.6"),
        ("the log can be cut by position in self.log", "slow_node_restore", "9.5"),
    ],
)
def test_the_failure_names_the_earlier_exercise(misconception: str, name: str, exercise: str) -> None:
    verdict = verdict_of(misconception, name)
    assert verdict.what.startswith(f"your answer to exercise {exercise} ")
    assert look_at(verdict).startswith(f"exercise {exercise} ")


@pytest.mark.slow
def test_an_exception_names_the_earlier_exercise() -> None:
    verdict = verdict_of("match_index cannot exceed the length of self.log", "sends_entries_if_it_can")
    assert verdict.what.startswith("your answer to exercise 9.7 ")


@pytest.mark.slow
def test_a_mistake_in_compaction_keeps_its_own_counterexample() -> None:
    verdict = verdict_of("a log that does not fit stays", "takes_it_over")
    assert "your answer to exercise" not in verdict.what
    assert verdict.counterexample is not None
    assert "InstallSnapshot" in str(verdict.counterexample.steps[-1])


@pytest.mark.slow
def test_a_correct_send_passes_if_an_earlier_answer_saves_the_log_with_a_new_term() -> None:
    lab = open_lab("09")
    answers = (answer for path in lab.files("right") for answer in read_answers(lab, path))
    saves_all = next(
        one for one in answers if (one.exercises, one.name) == (("9.4",), "the whole disk at once")
    )
    loaded = saves_all.bundle(lab).load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == "saves_nothing_twice")
    assert run_check(check, LocalProgram(loaded.namespace)).passed
