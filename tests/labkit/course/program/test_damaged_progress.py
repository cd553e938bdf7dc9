"""A damaged progress file is reported, and is never replaced before a copy of it exists."""

import json
import os
from functools import reduce
from operator import getitem
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit.course.files.lab import load_lab
from labkit.course.program.answers import find
from labkit.course.program.progress_file import ADDED, EMPTY, count, kept
from tests.labkit.course.first_lab import SETUP, course, solutions  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401

DAMAGED = ['{"answers": {"1.1": {"sou', '{"answers": [], "hints": {"1.1": 2}}', '{"predictions": ["no"]}']


@pytest.fixture
def lab(tmp_path):
    return SimpleNamespace(id="01", is_standalone=False, root=tmp_path, own_folder=tmp_path / "home")


@pytest.fixture
def file(lab):
    (lab.own_folder / "answers").mkdir(parents=True)
    return lab.own_folder / "answers" / "01.json"


def refuse_to_write(monkeypatch, name):
    replace = Path.replace

    def refusing(self, target):
        if target.name == name:
            raise OSError(28, "No space left on device")
        return replace(self, target)

    monkeypatch.setattr(Path, "replace", refusing)


@pytest.mark.parametrize("text", DAMAGED)
def test_reading_changes_no_file(lab, file, text, capsys):
    """A reader holds no lock, so it could otherwise move a file that another notebook has just saved."""
    file.write_text(text)
    assert kept(lab) == kept(lab) == EMPTY
    assert {path: path.read_text() for path in file.parent.iterdir()} == {file: text}
    printed = capsys.readouterr().out
    assert printed.count("is damaged") == 1
    assert str(file) in printed


@pytest.mark.parametrize("text", DAMAGED)
def test_saving_keeps_a_copy(lab, file, text, capsys):
    file.write_text(text)
    assert [count(lab, "attempts", "1.1") for _ in range(2)] == [1, 2]
    copy = file.with_suffix(".damaged")
    assert {path: path.read_text() for path in file.parent.glob("*.damaged")} == {copy: text}
    assert capsys.readouterr().out.count(f"is kept as {copy}.") == 1


@pytest.mark.parametrize("text", DAMAGED)
def test_a_file_that_cannot_be_copied_is_not_replaced(lab, file, text, monkeypatch, capsys):
    file.write_text(text)
    refuse_to_write(monkeypatch, "01.damaged")
    count(lab, "attempts", "1.1")
    assert file.read_text() == text
    printed = capsys.readouterr().out
    assert "Your answers cannot be saved" in printed
    assert "is kept as" not in printed


def test_failed_saves_make_only_one_copy(lab, file, monkeypatch):
    file.write_text(DAMAGED[0])
    refuse_to_write(monkeypatch, "01.json")
    for _ in range(3):
        count(lab, "attempts", "1.1")
    assert [path.name for path in file.parent.glob("*.damaged")] == ["01.damaged"]


def test_an_unreadable_earlier_copy_does_not_prevent_saving(lab, file):
    file.write_text(DAMAGED[0])
    file.with_suffix(".damaged").mkdir()
    count(lab, "attempts", "1.1")
    assert kept(lab)["attempts"] == {"1.1": 1}
    assert file.with_suffix(".2.damaged").read_text() == DAMAGED[0]


def test_a_failed_repair_is_reported_too(lab, file, capsys):
    for modified, text in enumerate(DAMAGED[:2]):
        file.write_text(text)
        os.utime(file, (modified, modified))
        kept(lab)
        assert "Run the check cells in lab 01's notebooks again" in capsys.readouterr().out


def test_older_answers_in_the_course_folder_do_not_replace_damaged_ones(lab, file):
    former = lab.root / ".labkit" / "answers" / "01.json"
    former.parent.mkdir(parents=True)
    former.write_text(json.dumps({"answers": {"1.1": {"source": "old"}}}))
    assert kept(lab)["answers"] == {"1.1": {"source": "old"}}
    file.write_text(DAMAGED[0])
    assert kept(lab) == kept(lab) == EMPTY


ANSWER = {"source": '@exercise("1.2")\ndef f(): pass', "own": ["x = 1"]}
INTACT = {
    "attempts": {"1.1": 2},
    "hints": {"1.1": 1},
    "passed": {"1.1": "digest"},
    "predictions": {"naive_tab": "once"},
    "answers": {"1.1": ANSWER, "1.2": ANSWER},
    "practice": {"question": {"answered": True, "turn": 1}},
    "position": {"latest": {"question": "1.1", "time": 1.5e9, "notebook": ""}},
    "failed_check": {"1.1": "name"},
    "latest_failed": {"1.1": False},
    "passed_code": {"1.1": "digest"},
    "skipped_for": {"1.1": ["1.2"]},
}


def places_in(value, place=()):
    """Yield the keys that lead to each value below `value`, and that value."""
    items = enumerate(value) if isinstance(value, list) else value.items() if isinstance(value, dict) else ()
    for key, item in items:
        yield (*place, key), item
        yield from places_in(item, (*place, key))


def with_value(place, value):
    record = json.loads(json.dumps(INTACT))
    reduce(getitem, place[:-1], record)[place[-1]] = value
    return json.dumps(record)


PLACES = {
    place: item for place, item in places_in(INTACT) if len(place) > 1 and place[:2] != ("answers", "1.2")
}


def wrong_values(place):
    return [
        value for value in (None, "text", [None], {"a": []}, 1.5) if type(value) is not type(PLACES[place])
    ]


def test_an_intact_file_gives_no_notice(lab, file, capsys):
    file.write_text(json.dumps(INTACT))
    assert (kept(lab), capsys.readouterr().out) == (INTACT, "")
    assert set(INTACT) == {*EMPTY, *ADDED}


@pytest.mark.parametrize("place", [place for place in PLACES if place[0] != "predictions"], ids=str)
def test_a_wrong_type_costs_only_its_own_entry(lab, file, place, capsys):
    section, name, *inner = place
    expected = json.loads(json.dumps(INTACT))
    if inner[:1] == ["own"]:
        expected[section][name]["own"] = []
    else:
        del expected[section][name]
    for number, value in enumerate(wrong_values(place)):
        file.write_text(with_value(place, value))
        os.utime(file, (number, number))
        assert kept(lab) == expected
        assert f"is damaged, so it is ignored: {section}[{name!r}]" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("place", PLACES, ids=str)
def test_a_notebook_works_with_a_wrong_type_anywhere(shell, place):
    file = load_lab("01").own_folder / "answers" / "01.json"
    shell.run(SETUP + "from labkit import hint, predict, progress, reveal, use_answers", "setup-01-1")
    shell.run(solutions()["1.1"], "ex-01-1")
    for value in wrong_values(place):
        file.write_text(with_value(place, value))
        shell.run('predict("1.7", "Tab?", {"once": "once"}, key="naive_tab")', "predict-01-1")
        shell.run('reveal("naive_tab", "once")', "run-01-1")
        shell.run('progress(), hint("1.1", 1)', "run-01-2")
        find(load_lab("01"), "1.1")
        assert shell.run('check("1.1")', "check-01-1").startswith("✓")
        assert kept(load_lab("01"))["answers"]["1.2"] == ANSWER
