"""What lab 07 says about its stores is what they do, with the course's answers."""

from itertools import product
from types import SimpleNamespace

import pytest

from grading.content.course import open_lab


@pytest.fixture(scope="module")
def lab():
    """The names of a notebook in which everything has been written."""
    course = open_lab("07")
    return SimpleNamespace(**course.program(course.submitted(), ()).load().namespace)


@pytest.fixture(scope="module")
def runs(lab):
    workload = lab.make_workload(lab.CLIENTS, lab.KEYS, 40)
    return {store: lab.play(store, workload) for store in lab.STORES}


@pytest.mark.slow
def test_careful_stores_leave_one_side_without_an_answer_and_the_others_none(lab, runs):
    east = {store: lab.answered_in(run.history, lab.CUT_MS)["east"] for store, run in runs.items()}
    assert east == {"primary-backup": 0, "majority": 0, "R = W = 1": 100, "last writer wins": 100}


@pytest.mark.slow
def test_only_stores_that_answer_everywhere_give_old_answers(lab, runs):
    stale = {store for store, run in runs.items() if max(lab.ages_of(run).values()) > 0}
    assert stale == {"R = W = 1", "last writer wins"}


@pytest.mark.slow
def test_the_picture_of_all_stores_says_in_words_who_was_answered(lab, runs):
    assert "majority           west 100, east   0" in lab.side_by_side(runs).to_dict()["description"]


@pytest.mark.slow
def test_no_choice_of_n_r_and_w_answers_both_sides_with_fresh_answers(lab):
    """The CAP theorem as a sum: whoever reads in the east and writes in the west has R + W <= N."""
    cut_ms = 300, 1_300
    workload = {"c1": [("write ONE", "tea", f"€{n}") for n in range(30)], "c5": [("read ONE", "tea")] * 30}
    for n, r, w in product((3, 4, 5), range(1, 6), range(1, 6)):
        if max(r, w) > n:
            continue
        store = lab.Made(lab.replicas_of(n), lab.waits_for(r, w))
        run = lab.play(store, workload, cut_ms=cut_ms, until_ms=3_000)
        both = [lab.answered_of(run.history, client, cut_ms) for client in ("c1", "c5")] == [100, 100]
        in_the_east = 1 if n == 3 else 2
        assert both == (r <= in_the_east and w <= n - in_the_east)
        assert both == (max(lab.ages_of(run).values(), default=0) > 500)


@pytest.mark.slow
def test_after_lab_10_raft_is_a_store_like_the_others(lab):
    workload = lab.make_workload(lab.CLIENTS, lab.KEYS, 20)
    run = lab.play(lab.raft_store(), workload, cut_ms=(3_000, 4_200))
    assert lab.evidence_of(run).level() == "linearizable"
    answered = lab.answered_in(run.history, (3_000, 4_200))
    assert answered["west"] > 50
    assert answered["east"] == 0
