"""Playing with a notebook after the deadline changes no time, in an upload or in a home directory."""

import json
from functools import cache
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.content.course import open_lab
from labkit.course.files.cell_kinds import kind_of
from tests.grading.lms.untidy_class import write
from tests.testkit import mirror
from tests.testkit.grader_steps import find_submissions
from tests.testkit.instructor import instructor  # noqa: F401
from tests.testkit.mirror_modules import PROGRAM
from tests.testkit.sample_class import with_answers

pytestmark = pytest.mark.slow

NAME = "01_messages_and_failures.ipynb"
HELPER = "PEERS = []\ndef progress(): return 1"
USES_HELPER = "\n    assert PEERS is not None and progress()"


@cache
def solved():
    def answer(cell):
        return cell.solved + (USES_HELPER if cell.name == "1.1" else "")

    return added(HELPER, "ex-01-1")(json.dumps(with_answers(open_lab("01"), answer)[NAME]))


def added(source, above="", kind="code"):
    """Return an edit that adds a cell above the one with this id, or else at the end."""

    def edit(text):
        notebook = json.loads(text)
        cells = notebook["cells"]
        index = [cell["id"] for cell in cells].index(above) if above else len(cells)
        cells.insert(index, {"id": f"own{len(cells)}", "cell_type": kind, "metadata": {}, "source": source})
        return json.dumps(notebook)

    return edit


def appended(source, *kinds):
    """Return an edit of every cell of these kinds."""

    def edit(text):
        notebook = json.loads(text)
        chosen = [cell for cell in notebook["cells"] if kind_of(cell["id"]) in kinds]
        assert chosen
        for cell in chosen:
            cell["source"] = f"{''.join(cell['source'])}\n{source}"
        return json.dumps(notebook)

    return edit


def keeps_its_time(route, first, second, name=NAME, lab=None, files=None, run=main):
    """Collect two versions of a notebook, and return whether the first one's time counts."""
    lab = lab or open_lab("01")
    times = []
    for day, text in ((1, first), (6, second)):
        submitted = {name: text} | (files or {})
        if route == "upload":
            write(submitted, f"day{day}/ada")
            write({"times.csv": f"Name,Time\nada,2027-02-0{day} 12:00"})
            assert run(["collect", f"day{day}", "--times", "times.csv"]) == 0
        else:
            write({".labkit/lock": ""}, "home/ada/course")
            write(submitted, f"home/ada/course/labs/{lab.name}")
            assert run(["collect", "home", "--homes"]) == 0
        (submission,) = find_submissions(Path("submitted"), [lab])
        assert submission.notebooks[0].path.read_text() == text
        times.append(submission.handed_in)
    assert all(times)
    return times[0] == times[1]


routes = pytest.mark.parametrize("route", ["upload", "home"])
PLAY = {
    "edited experiments": appended("LIMIT = 3", "run", "chart", "cluster"),
    "broken experiments": appended("def (", "run"),
    "endless experiments": appended("while True: pass", "run"),
    "an edited hint": appended("# read", "hint"),
    "hand_in": added("from labkit import hand_in\nhand_in()"),
    "practice": added('from labkit import practice\npractice("01", 5)'),
    "hand_in by its full name": added("import labkit; labkit.hand_in()"),
    "a name that no answer uses": added("from labkit import hand_in, linearizable"),
    "replay above the helper": added('replay("1.2", file="a.json")', "setup-01-93c39f3e"),
    "a debugger": added('from labkit import debug, replay\nd = debug("1.2")\nd.goto(3)', "ex-01-2"),
    "a check": added('check("1.1")', "ex-01-3"),
    "a simulation": added("run = simulate(EchoServer)\nspacetime(run)", "ex-01-1"),
    "output": added("%time print(PEERS)\nfor n in range(3): print(n)"),
    "a syntax error": added("print(", "ex-01-1"),
}
WORK = {
    "an answer": appended("    # done", "ex"),
    "an answer in an experiment": appended('@exercise("1.1", into=EchoServer)\ndef on_echo(self): 0', "run"),
    "a broken answer": added('@exercise("1.1", into=EchoServer)\ndef on_echo('),
    "an import": added("import math"),
    "all of labkit's names": added("from labkit import *"),
    "another module's function": added("from given import check"),
    "a name that the answer uses": added("from labkit import progress", "ex-01-1"),
    "a function": added("def helper(): pass"),
    "a pasted experiment": added("nodes = 5\nrun = simulate(EchoServer, nodes)"),
    "a change to a helper": added('PEERS.append("n4")', "ex-01-1"),
}


@pytest.fixture
def course(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@routes
@pytest.mark.parametrize("change", PLAY)
def test_playing_keeps_the_time(course, route, change):
    assert keeps_its_time(route, solved(), PLAY[change](solved()))


@routes
@pytest.mark.parametrize("change", WORK)
def test_work_gets_the_new_time(course, route, change):
    assert not keeps_its_time(route, solved(), WORK[change](solved()))


@routes
def test_removing_the_play_keeps_the_time(course, route):
    played = solved()
    for edit in PLAY.values():
        played = edit(played)
    assert keeps_its_time(route, played, solved())


@pytest.mark.parametrize(("route", "is_kept"), [("upload", False), ("home", True)])
def test_playing_does_not_change_whether_a_note_counts(course, route, is_kept):
    noted = added("My notes.", kind="markdown")(PLAY["replay above the helper"](solved()))
    assert keeps_its_time(route, solved(), noted) == is_kept


def test_a_check_cell_that_hides_a_change_from_the_grader_is_work(course):
    broken = added("PEERS = None", "check-01-1")(solved())
    own_id = f"own{len(json.loads(solved())['cells'])}"
    assert not keeps_its_time("upload", broken, added('check("1.1")', own_id)(broken))


def test_a_copy_for_playing_is_not_collected_or_flagged(course, capsys):
    copy = PLAY["hand_in"](PLAY["edited experiments"](solved()))
    write({".labkit/lock": ""}, "home/ada/course")
    write({NAME: solved(), "01-Copy1.ipynb": copy}, "home/ada/course/labs/01_messages_and_failures")
    assert main(["collect", "home", "--homes"]) == 0
    assert "!" not in capsys.readouterr().out
    assert [path.name for path in Path("submitted/ada").glob("*/*.ipynb")] == [NAME]


@routes
@pytest.mark.parametrize(
    ("source", "has_file", "is_kept"),
    [
        ("from labkit import hand_in\nhand_in()", False, True),
        ("LIMIT = 3", False, False),
        ("from labkit import Node", False, False),
        ("from labkit import hand_in\nhand_in()", True, True),
        ("LIMIT = 3", True, True),  # the main file is loaded without the cells
    ],
)
def test_playing_in_a_project(instructor, tmp_path, route, source, has_file, is_kept):
    lab = instructor.lab = mirror.copy_project(tmp_path / "project")
    name = f"{mirror.NAME}.ipynb"
    first = (
        mirror.notebook(lab) if has_file else json.dumps(with_answers(lab, lambda cell: cell.solved)[name])
    )

    def run(arguments):
        return main(["--root", str(lab.lab.root), *arguments])

    files = PROGRAM if has_file else {}
    assert keeps_its_time(route, first, added(source)(first), name, lab, files, run) == is_kept
