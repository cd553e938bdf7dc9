"""A damaged progress file is reported, and is never replaced before a copy of it exists."""

import json
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit.notebook.program.progress_file import EMPTY, count, kept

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
