"""A student builds schedules with ``practice(..., schedules=True)``, and the kit executes them."""

import json
import shutil
from pathlib import Path

import pytest

from labkit import practice
from labkit.course.study.practice_model import ProtocolModel
from labkit.course.study.practice_puzzles import PUZZLE_FILE, Puzzle, puzzle_text
from labkit.support.errors import CourseError

ROOT = Path(__file__).resolve().parents[4]
CODE = """client on call:
    send(S1, Add(1))
server on Add(n) if not seen:
    total, seen = total + n, True
server on restart:
    pass
"""
NODES = [["client", "C1", "idle = True"], ["server", "S1", "total = 0; seen = False"]]
PROPERTIES = [["At most once", "The total is <b>at most 1.", "S1.total <= 1"]]
SOLUTION = [["fire", "C1", "call"], ["deliver", 1], ["fire", "S1", "restart"], ["deliver", 1]]
PUZZLES = [
    Puzzle(
        "Adding",
        ProtocolModel("Add once.", NODES, CODE, CODE.replace("pass", new), PROPERTIES),
        why,
        solution,
    )
    for new, why, solution in [("seen = False", "It forgets.", SOLUTION), ("total = 0", "It only falls.", [])]
]


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    path = tmp_path / "labs" / "09_raft" / PUZZLE_FILE
    path.parent.mkdir(parents=True)
    path.write_text(puzzle_text(PUZZLES))
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    return path


def puzzle(number=1):
    return practice("09", number, schedules=True)


def test_any_violating_schedule_counts():
    q = puzzle().fire("C1", "call").fire("C1", "call").fire("C1", "call").drop(1).deliver(3).deliver(3)
    assert (q.schedule.states["S1"]["total"], q.feedback) == (1, "")
    q.crash("S1").deliver(2)
    assert q.feedback == (
        "✓ Correct: your schedule violates “At most once”. The shortest violation takes 4 steps.\nIt forgets."
    )
    assert q.schedule.lines()[3:] == [
        "4. Add(1) from C1 to S1 is lost.",
        "5. S1 receives Add(1) from C1: total = 1; seen = True.",
        "6. S1 receives Add(1) from C1 again: no effect.",
        "7. S1 crashes and restarts: seen = False.",
        "8. S1 receives Add(1) from C1: total = 2; seen = True.",
    ]
    with pytest.raises(ValueError, match="already violated"):
        q.crash("S1")


def test_undo_returns_to_the_earlier_state_and_allows_another_branch():
    q = puzzle().fire("C1", "call").deliver(1).crash("S1").undo().deliver(1)
    assert q.schedule.states["S1"] == {"total": 1, "seen": True}
    assert q.undo().undo().drop(1).schedule.states["S1"] == {"total": 0, "seen": False}
    assert q.undo().undo().schedule.messages == []
    with pytest.raises(ValueError, match="no step to undo"):
        q.undo()


@pytest.mark.parametrize(
    "call",
    [("deliver", 1), ("drop", 2), ("deliver", 3), ("deliver", [2]), ("crash", "C1"), ("fire", "S9", "call")],
)
def test_an_impossible_step_is_refused_and_changes_nothing(call):
    q = puzzle().fire("C1", "call").fire("C1", "call").drop(1).deliver(2)
    before = repr(q)
    with pytest.raises(ValueError, match=r"(?s)not possible now.*q\.crash\('S1'\).*q\.deliver\(2\)"):
        getattr(q, call[0])(*call[1:])
    assert repr(q) == before


def test_the_answer_safe_is_right_only_for_a_harmless_change():
    assert (
        puzzle(1).safe().feedback == "✗ Some schedule violates a property. Keep looking, or see the solution."
    )
    assert puzzle(2).safe().feedback.startswith("✓ Correct")
    assert practice("09", schedules=True).number == 1


def test_the_solution_is_hidden_until_it_is_asked_for():
    q = puzzle()
    assert "It forgets" not in json.dumps([q.look(), q._repr_mimebundle_()])
    assert "&lt;b&gt;at most" in q.look()["body"]
    assert q.fire("C1", "call").drop(1).solution().schedule.moves == list(map(tuple, SOLUTION))
    assert q.next().solution().feedback == "The change is harmless.\nIt only falls."


def test_the_text_lists_the_question_and_then_the_possible_calls():
    q = puzzle()
    for text in (">  6      seen = False", "Line 6 was “pass”.", "q.fire('C1', 'call')", "q.crash('S1')"):
        assert text in repr(q)
    assert "q.deliver(1)  q.drop(1)      #1 C1 → S1: Add(1)" in repr(q.fire("C1", "call"))


def test_a_double_click_takes_one_step():
    q = puzzle()
    click = {"serial": q.look()["serial"], "call": ["fire", "C1", "call"]}
    for _ in range(2):
        q.apply(click)
        q.look()
    assert len(q.schedule.moves) == 1


def test_the_two_kinds_of_practice_keep_separate_histories(file):
    shutil.copy(ROOT / "labs" / "09_raft" / "practice.json", file.parent)
    numbers = [practice("09", schedules=flag).number for flag in (False, True, False, True)]
    assert numbers == [1, 1, 2, 2]
    assert 'practice("09", schedules=True)' in repr(practice("09"))


def test_mistaken_calls_and_damaged_files_are_explained(file):
    with pytest.raises(ValueError, match="questions 1 to 2, but got 3$"):
        puzzle(3)
    with pytest.raises(ValueError, match="takes no answer"):
        practice("09", answer="safe", schedules=True)
    file.write_text(file.read_text()[:50])
    with pytest.raises(CourseError, match="is damaged"):
        puzzle()
    file.unlink()
    with pytest.raises(CourseError, match="lab 09 has no schedule questions.*for project 25, lab 09"):
        puzzle()


def test_the_latest_answer_is_shown_above_an_empty_schedule():
    assert puzzle().safe().notice == ""
    assert puzzle().notice == "Your latest answer: It is safe. ✗ Incorrect."
    for _ in range(2):  # as when a student runs the same cell again
        puzzle().fire("C1", "call").deliver(1).crash("S1").deliver(1)
    puzzle().solution()
    again = puzzle()
    assert again.schedule.moves == []
    assert "3. S1 crashes and restarts" in again.notice
    assert again.notice.endswith("✓ Correct: your schedule violates “At most once”.")
    assert puzzle(2).notice == ""
