"""An exam covers its labs, fills its time, and gives all versions the same cases."""

from collections import Counter
from dataclasses import replace
from functools import partial

import pytest

from grading.exams.paper import Version, as_printed, draw, shuffled
from grading.exams.planning import choose_cases, choose_kinds, eligible
from grading.questions.catalog import KINDS
from labkit.course.study.question_format import Question
from tests.grading.exams.exam_folders import seed

MIDTERM = ["01", "02", "04", "05", "07", "08", "24"]
FINAL = [*MIDTERM, "12", "25", "26", "27"]
FIRST_EIGHT = [f"{number:02}" for number in range(1, 9)]
CORE = [f"{number:02}" for number in (*range(1, 14), 27)]
PROJECTS = ["24", "25", "26"]
SECOND_HALF = CORE[7:12]


def planned(labs, minutes):
    return choose_kinds(eligible(labs), labs, minutes)


def case_of(slot):
    (case,) = (case for case in KINDS[slot.kind].cases if case.name == slot.case)
    return case


@pytest.mark.parametrize("labs", [MIDTERM, FINAL, FIRST_EIGHT, CORE, PROJECTS, ["25"], ["03"]], ids="+".join)
def test_every_lab_is_covered_and_no_kind_is_repeated_while_another_is_unused(labs):
    for minutes in range(90, 601, 30):
        kinds = planned(labs, minutes)
        assert sum(kind.minutes for kind in kinds) <= 0.9 * minutes
        assert all(any(lab in kind.labs for kind in kinds) for lab in labs)
        assert len(set(kinds)) in (len(kinds), len(eligible(labs)))


@pytest.mark.parametrize("labs", [FINAL, CORE, PROJECTS, SECOND_HALF], ids="+".join)
def test_a_final_of_180_minutes_has_about_160_minutes_of_questions(labs):
    assert 150 <= sum(kind.minutes for kind in planned(labs, 180)) <= 162


@pytest.mark.parametrize(
    ("labs", "minutes"), [(MIDTERM, 90), (FIRST_EIGHT, 90), (FINAL, 180), (CORE, 180), (["26"], 60)]
)
def test_about_four_questions_in_ten_ask_for_a_schedule(labs, minutes):
    kinds = planned(labs, minutes)
    assert 0.33 <= sum(kind.reasoning for kind in kinds) / len(kinds) <= 0.5


@pytest.mark.parametrize("excluded", [[], ["schedules"]])
@pytest.mark.parametrize("minutes", [60, 90, 120, 180])
def test_paxos_has_more_points_than_swim(minutes, excluded):
    points = Counter()
    for kind in choose_kinds(eligible(FIRST_EIGHT, excluded=excluded), FIRST_EIGHT, minutes):
        points[kind.lab] += kind.points * kind.weight
    assert points["08"] >= 1.5 * points["03"] > 0


def test_the_first_question_of_a_kind_is_hard_and_the_second_has_another_case():
    for name in range(10):
        slots = choose_cases([*KINDS] * 2, partial(seed, str(name)))
        assert all(case_of(slot).hard for slot in slots[: len(KINDS)])
        assert len(set(slots)) == len(slots)


def test_about_a_third_of_the_changes_are_harmless_and_never_most_of_them():
    kinds = [kind.name for kind in planned(MIDTERM, 90) if kind.reasoning]
    exams = [choose_cases(kinds, partial(seed, str(name))) for name in range(100)]
    counts = [sum(case_of(slot).harmless for slot in slots) for slots in exams]
    assert (len(kinds), set(counts)) == (4, {1, 2})
    assert 0.28 < sum(counts) / 400 < 0.4


def test_a_resit_has_other_changes_and_a_reprint_has_the_same():
    kinds = [name for name, kind in KINDS.items() if kind.reasoning] * 2
    first = choose_cases(kinds, seed)
    assert not set(first) & set(choose_cases(kinds, seed, used=first))
    assert choose_cases(kinds, seed, earlier=first, used=first[::2]) == first


def test_a_used_case_returns_only_when_its_kind_has_no_other():
    used = []
    for _ in KINDS["raft_commit"].cases:
        used += choose_cases(["raft_commit"], seed, used=used)
    assert [case_of(slot).hard for slot in used] == [True, True, False]
    assert len(set(used)) == 3
    assert case_of(*choose_cases(["raft_commit"], seed, used=used)).hard


def test_a_used_kind_gives_way_only_to_one_of_the_same_weight():
    used = [kind.name for kind in planned(MIDTERM, 90)]
    final = choose_kinds(eligible(FINAL), FINAL, 180, used=used)
    assert KINDS["isolation_anomalies"] not in planned(FINAL, 180)
    assert all(kind in final for kind in eligible(FINAL) if kind.weight > 1 and kind.name not in used)
    assert all(kind in final for kind in eligible(FINAL) if kind.weight == 3)
    assert all(any(lab in kind.labs for kind in final) for lab in FINAL)


def test_a_used_kind_stays_if_there_is_no_time_for_the_unused_one():
    quick = KINDS["raft_commit"]
    slow = replace(quick, label="slow", minutes=quick.minutes + 1)
    assert choose_kinds([quick, slow], [quick.lab], quick.minutes, used=[quick.name]) == [quick]
    assert choose_kinds([quick, slow], [quick.lab], slow.minutes, used=[quick.name]) == [slow]


def test_the_used_cases_may_be_a_set():
    used = choose_cases(["raft_commit"], seed)
    assert choose_cases(["raft_commit"], seed, used=set(used)) != used


def test_versions_move_whole_pages_apart_from_the_cover_and_own_questions():
    kinds = [*(kind.name for kind in planned(MIDTERM, 90)), "own"]
    questions = tuple(Question(kind, "01", "", 1, (), ()) for kind in kinds)
    orders = [[one.kind for one in shuffled(Version(letter, questions), seed).questions] for letter in "ABCD"]
    assert orders[0] == kinds
    assert [len(set(column)) for column in zip(*orders, strict=True)] == [1] + [4] * 8 + [1]
    assert all(set(order[1:3]) in (set(kinds[1:3]), set(kinds[3:5])) for order in orders)


@pytest.mark.slow
def test_each_misconception_loses_the_same_points_in_every_version():
    kinds = [kind for kind in KINDS.values() if not kind.reasoning] * 2
    drawn = draw([kind.name for kind in kinds], 4, seed, [])
    versions = [as_printed(version, kinds, [], rules=True) for version in drawn]
    for number, kind in enumerate(kinds):
        (losses,) = {kind.losses(version.questions[number]) for version in versions}
        assert any(losses), kind.name


@pytest.mark.slow
def test_26_versions_differ_and_adding_them_keeps_the_first_ones():
    kinds = ["rpc_retries", "paxos_proposer", "raft_commit", "view_changes"]
    versions = draw(kinds, 26, seed, [])
    assert len({version.digest for version in versions}) == 26
    assert draw(kinds, 3, seed, []) == versions[:3]
