"""Lab 10's store works on lab 09 answers that differ from the reference solution."""

from dataclasses import replace

import pytest

from grading.authoring.answers import read_answers
from grading.content.course import open_lab
from grading.untrusted.judge import judging

pytestmark = pytest.mark.lab("09", "10")


def test_waiting_clients_get_replies_even_if_raft_forgets_them_when_it_installs_a_snapshot() -> None:
    raft, store = open_lab("09"), open_lab("10")
    answers = read_answers(raft, raft.own / "d_compaction" / "right.py")
    (answer,) = (one for one in answers if one.name.startswith("forgets the clients"))
    program = replace(store.program(store.submitted(), []), bases=(("09", answer.bundle(raft)),))
    with judging(store, "local") as judge:
        (verdict,) = judge.verdicts(program, {"answers_from_the_table"}, lambda _: "public", "small")
    assert verdict.passed, verdict.what
