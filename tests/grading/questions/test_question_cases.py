"""Every kind has cases that expose its misconceptions, and their keys are right."""

from itertools import islice

import pytest

from grading.questions.catalog import generate, variants
from grading.questions.instances import digest
from grading.questions.kind import points_lost
from labkit.course.study.question_format import Part, Question
from tests.grading.questions.key_comparison import wrong_parts
from tests.grading.questions.printed_page import Page, find
from tests.grading.questions.question_oracles import KINDS


def hard_instances(kind):
    cases = [case for case in KINDS[kind].cases if case.hard]
    return [generate(kind, seed, case.name) for case in cases for seed in range(12)]


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_every_misconception_loses_points_in_some_case(kind):
    assert len(kind.cases) >= 2
    assert len(kind.misconceptions) >= 2
    # Instances of consistent_cuts differ in only one way that a misconception depends on.
    assert sum(case.hard for case in kind.cases) >= (1 if kind.name == "consistent_cuts" else 2)
    assert len({case.losses for case in kind.cases}) == len(kind.cases)
    by_misconception = zip(*(case.losses for case in kind.cases), strict=True)
    assert dict(zip(kind.misconceptions, map(any, by_misconception), strict=True)) == dict.fromkeys(
        kind.misconceptions, True
    )


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_the_keys_of_every_case_agree_with_the_oracle(kind):
    for case in KINDS[kind].cases:
        assert [wrong_parts(question) for question in islice(variants(kind, 0, case.name), 4)] == [[]] * 4


def without_values(question):
    """Return the canonical form of a scenario, without the numbers that its variants may change."""
    data = question.data
    match question.kind:
        case "rpc_retries":
            return [(step["number"], step["fate"]) for step in data["steps"]]
        case "client_sessions":
            return [(e["client"] == data["log"][0]["client"], e["number"], e["f"]) for e in data["log"]]
        case "counter_merge":
            data = {"steps": [[*step[:2], step[2] if step[1] == "merge" else 0] for step in data["steps"]]}
        case "raft_election" | "raft_commit":
            data = {"logs": {name: log[data["initial_length"] - 1 :] for name, log in data["logs"].items()}}
        case "hash_ring":
            data = data | {"keys": sorted(data["keys"].values())}
        case "high_watermark":
            return [mark - data["log_end"] for mark in question.parts[0].answer]
        case "event_time_windows":
            return [time for time, _ in data["events"]]
        case "cache_leases":
            data = data | {"reads": [[time - data["arrival"], client] for time, client in data["reads"]]}
        case "record_append":
            return [(size / data["chunk"], bool(missed)) for size, missed in data["attempts"]]
    return digest(question.kind, data)


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_variants_are_the_same_scenario_with_other_names_and_values(kind):
    for case in KINDS[kind].cases:
        first, *others = islice(variants(kind, 1, case.name), 8)
        assert any(question.body != first.body for question in others)
        for question in others:
            assert without_values(question) == without_values(first)
            for part, original in zip(question.parts, first.parts, strict=True):
                assert part.type != "subset" or len(part.answer) == len(original.answer)


@pytest.mark.slow
def test_the_hard_commit_question_has_an_uncommitted_entry_on_a_majority():
    for question in hard_instances("raft_commit"):
        on_a_majority, now, later = (part.answer for part in question.parts)
        assert now < on_a_majority
        assert later == now if KINDS["raft_commit"].losses(question)[0] == 2 else later > on_a_majority


@pytest.mark.slow
def test_the_hard_retry_question_executes_a_request_again_after_the_restart():
    for question in hard_instances("rpc_retries"):
        absent, volatile, durable = (part.answer for part in question.parts)
        assert absent > volatile > durable


@pytest.mark.slow
def test_the_hard_lease_question_makes_the_write_wait():
    for question in hard_instances("cache_leases"):
        assert question.parts[1].answer > find(r"reaches the server at (\d+)", Page(question).prompts[1])


@pytest.mark.parametrize(
    ("answers", "lost"),
    [
        ({"a": [1, 2], "b": (1, 2, 3), "c": 7}, 0),
        ({"a": [1]}, 1),
        ({"a": [1, 3]}, 2),
        ({"b": (1, 2, 4)}, 2),
        ({"b": (2, 1, 3), "c": 8}, 5),
    ],
)
def test_a_wrong_solver_is_marked_by_the_rules_of_the_key(answers, lost):
    parts = (
        Part("?", "subset", ("1", "2"), "", tuple("1234"), points=2),
        Part("?", "vector", (1, 2, 3), "", points=4),
        Part("?", "integer", 7, ""),
    )
    assert points_lost(Question("kind", "01", "Title", 1, (), parts), answers) == lost


def test_an_unknown_case_is_named():
    with pytest.raises(ValueError, match="'easy'.*old term"):
        generate("raft_commit", 0, "easy")
