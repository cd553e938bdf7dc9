"""In the electives, the broken rule and the advice of a failure follow from the assertion that fired."""

import ast
import re
from collections.abc import Iterator
from itertools import islice

import pytest

from grading.authoring.answers import Answer, read_answers
from grading.authoring.edits import apply_edits, without_docstrings
from grading.content.course import CourseLab
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import broken_rule, look_at
from labkit.testing.verdicts.trials import Trial
from tests.labs.loaded_labs import lab_of, unloading_programs

ELECTIVES = [str(number) for number in (*range(14, 24), 28, 29)]
WITH_SEVERAL_FUNCTIONS = [str(number) for number in range(14, 22)]
"""The electives in which some exercise has several functions."""
OPEN_ENDED = re.compile(r"\band (any other code|every line|what remains)\b")
"""Matches advice that also covers the functions that it does not name."""


def failures(lab: CourseLab, answer: Answer, *, explains: bool = False) -> Iterator[Verdict]:
    """Yield the failures of the exercise's public and hidden checks, in order."""
    loaded = answer.bundle(lab).load()
    program = LocalProgram(loaded.namespace)
    for check in lab.checks_over(loaded.given):
        if check.exercise in answer.exercises:
            verdict = run_trial(Trial(check, budget="small", explains=explains), program)
            if verdict.status == "failed":
                yield verdict


def first_failure(id: str, exercise: str, old: str, new: str) -> Verdict:
    """Return the first failure of the reference solution with one edit."""
    lab = lab_of(id)
    source = apply_edits(without_docstrings(lab.exercises[exercise].solved), [(old, new)])
    return next(failures(lab, Answer("edited", (exercise,), "", (Section(f"exercise {exercise}", source),))))


def bodies(source: str) -> dict[str, list[str]]:
    """Return the normalized statements of each function."""
    statements = ast.parse(without_docstrings(source)).body
    functions = [statement for statement in statements if isinstance(statement, ast.FunctionDef)]
    return {function.name: list(map(ast.unparse, function.body)) for function in functions}


def advice_about_correct_functions(lab: CourseLab, answer: Answer) -> Iterator[str]:
    """Yield the first failure's advice, if every function that it names equals the reference solution's."""
    reference = bodies(lab.exercises[answer.exercises[-1]].solved)
    own = bodies(answer.sections[-1].source)
    correct = {name for name in reference if own[name] == reference[name]}
    if not correct:
        return
    for verdict in islice(failures(lab, answer), 1):
        advice = look_at(verdict)
        named = reference.keys() & re.findall(r"\w+", advice)
        if named and named <= correct and not OPEN_ENDED.search(advice):
            yield f"{answer.name}: {verdict.check.name} says to look at {advice}"


@pytest.mark.parametrize("id", ELECTIVES)
def test_advice_belongs_to_an_assertion_and_not_to_a_whole_check(id):
    assert [check.name for check in lab_of(id).checks if check.look_at] == []


@pytest.mark.slow
@pytest.mark.parametrize("id", WITH_SEVERAL_FUNCTIONS)
def test_no_stored_wrong_answer_is_sent_to_a_correct_function(id):
    lab = lab_of(id)
    found = []
    for path in lab.files("wrong"):
        for answer in read_answers(lab, path):
            with unloading_programs():
                found += advice_about_correct_functions(lab, answer)
    assert found == []


@pytest.mark.lab("19")
def test_a_tally_that_is_not_reduced_is_told_about_the_modulus():
    verdict = first_failure("19", "19.6", "add_ciphertexts(public_key, total, vote)", "total * vote")
    assert verdict.what == "the result is at least n², but a ciphertext is a number modulo n²"
    assert look_at(verdict) == "tally, and add_ciphertexts if tally calls it"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "exercise", "old", "new", "advice"),
    [
        ("14", "14.2", "return min(", "return max(", "closest_preceding_node"),
        ("14", "14.7", "bucket[0]", "bucket[-1]", "update_bucket"),
        ("14", "14.7", "bucket.append(newcomer)", "pass", "on_ping_timeout"),
        ("15", "15.6", "LEASE_MS / 5", "LEASE_MS", "on_lease_timer"),
        ("16", "16.3", "tx.nonce + 1", "tx.nonce", ""),
        ("17", "17.4", "event.price >= 0", "event.price > 0", "ship"),
        ("18", "18.1", "rtt_ms(client, leader) + ", "", ""),
        ("21", "21.5", "3 * 10**nines", "10**nines", "trials_needed"),
    ],
)
def test_advice_says_only_what_the_assertion_knows(id, exercise, old, new, advice):
    assert look_at(first_failure(id, exercise, old, new)) == advice


@pytest.mark.lab("19")
def test_a_wrong_decryption_key_is_not_reported_as_nonce_reuse():
    verdict = first_failure("19", "19.2", "hkdf(self.key, self.peer)", "hkdf(self.key, self.id)")
    assert verdict.check.name == "channel_never_reuses_nonce"
    assert broken_rule(verdict) == "a genuine record within the window is accepted on its first arrival"


def stored_answer(lab: CourseLab, name: str) -> Answer:
    answers = {answer.name: answer for path in lab.files("wrong") for answer in read_answers(lab, path)}
    return answers[name]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "answer", "rule"),
    [
        ("14", "requests in flight are repeated", "a lookup queries each node at most once"),
        ("15", "ignores zones", "the replicas of a service are spread over the zones"),
        ("16", "builds a hash chain, not a balanced tree", "proofs have logarithmic length"),
        ("17", "uses a random key in chaincode", "the chaincode is deterministic"),
        ("18", "saves before making room", "the buffer never exceeds the disk's capacity"),
        (
            "20",
            "forgets the replicas of suspected servers",
            "plan_repairs does not modify the manager's state",
        ),
        ("22", "promotes a paused replica", "the fault schedule is valid"),
    ],
)
def test_a_shared_assertion_reports_its_own_rule(id, answer, rule):
    lab = lab_of(id)
    verdict = next(failures(lab, stored_answer(lab, answer)))
    assert broken_rule(verdict) == rule


@pytest.mark.slow
@pytest.mark.lab("16")
def test_a_violated_invariant_is_reported_in_place_of_the_title():
    lab = lab_of("16")
    answer = stored_answer(lab, "leaves mined transactions in the mempool")
    rules = {verdict.check.name: broken_rule(verdict) for verdict in failures(lab, answer, explains=True)}
    assert rules["converges_in_any_order"] == "no transaction is lost or duplicated"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "answer", "text"),
    [
        ("15", "a missing metric counts as no load", "The correct recommendation is 8"),
        ("15", "only the fifth failure can eject", "which should be ejected"),
        ("18", "keeps the updates of the previous round", "g02 reported for round 2"),
    ],
)
def test_the_state_of_a_checks_model_is_not_worded_as_the_state_of_the_node(id, answer, text):
    lab = lab_of(id)
    assert text in next(failures(lab, stored_answer(lab, answer))).what


@pytest.mark.lab("20")
def test_a_wrong_page_is_shown_with_its_input_and_both_burn_rates():
    verdict = first_failure("20", "20.2", "and burn_rate(SHORT_WINDOW)", "or burn_rate(SHORT_WINDOW)")
    assert verdict.what.splitlines()[1:] == [
        "minutes, as (requests, errors): [(6000, 0)] * 90 + [(6000, 4000)] * 1",
        "last 60 min: 4,000 of 360,000 requests failed, a burn rate of 11.111",
        "last 5 min: 4,000 of 30,000 requests failed, a burn rate of 133.33",
    ]


@pytest.mark.slow
@pytest.mark.parametrize(("id", "exercise"), [("15", "15.2"), ("27", "27.9")])
def test_the_wrong_result_of_a_pure_function_has_no_step_table(id, exercise):
    lab = lab_of(id)
    answers = (answer for path in lab.files("wrong") for answer in read_answers(lab, path))
    answer = next(answer for answer in answers if answer.exercises == (exercise,))
    verdict = next(failures(lab, answer, explains=True))
    assert " returned " in verdict.what
    assert verdict.counterexample is None


@pytest.mark.slow
@pytest.mark.lab("21")
def test_a_table_that_was_shuffled_says_so():
    verdict = first_failure("21", "21.4", '.sort_values("time_s")', "")
    assert verdict.what.endswith("(your function got these rows in random order)")


@pytest.mark.slow
@pytest.mark.lab("21")
def test_a_slow_analysis_is_reported_as_the_students():
    verdict = first_failure("21", "21.4", 'rows = nodes.sort_values("time_s")', "while True: pass")
    assert verdict.what.startswith("your_analysis does not return")
    assert "leader_churn" in verdict.what
