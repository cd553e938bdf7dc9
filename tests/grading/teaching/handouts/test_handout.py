"""The handout has the labs and solutions that were released, and nothing else."""

import json
import re
import stat
import subprocess
import sys
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.classroom.configuration.settings import read_settings
from grading.content.course import ROOT, open_lab
from grading.teaching.handouts.handout import hand_out
from labkit.support.errors import CourseError
from tests.grading.teaching.handout_folders import labs_in
from tests.testkit.instructor import LAB, SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.updates import lay


def solutions_in(folder):
    return [id for path in folder.glob("labs/*/answers.json") for id in json.loads(path.read_text())]


@pytest.mark.slow
def test_weekly_handouts_deliver_released_labs_and_keep_student_work(tmp_path):
    handout, mine, lab = tmp_path / "handout", tmp_path / "mine", open_lab("04")
    assert main(["handout", str(handout), "--labs", "04", "--solutions", "04a"]) == 0
    lay(handout, mine)
    assert labs_in(mine) == ["00", "04"]
    assert solutions_in(mine) == list(lab.parts[0].of_kind("exercise"))
    everything = "".join(path.read_text(errors="ignore") for path in handout.rglob("*") if path.is_file())
    assert [
        id for id, cell in lab.exercises.items() if json.dumps(cell.solved, ensure_ascii=False) in everything
    ] == (solutions_in(mine))
    links = re.findall(r"\]\(([^)#:]+)\)", (mine / "labs/README.md").read_text())
    assert links
    assert all((mine / "labs" / link).exists() for link in links)

    path = mine / "labs" / lab.name / "04a_views.ipynb"
    path.write_text(path.read_text().replace("raise NotImplementedError", "my_work = 1  #", 1))
    assert "my_work" in path.read_text()
    assert main(["handout", str(handout), "--labs", "10", "--solutions", "04b"]) == 0
    assert main(["handout", str(handout)]) == 0
    lay(handout, mine)
    assert labs_in(mine) == ["00", "04", "09", "10"], "lab 10 runs lab 09's code"
    assert solutions_in(mine) == list(lab.exercises)
    assert "my_work" in path.read_text()

    assert "instructor's handout" in lay(ROOT, mine)[0]
    assert (labs_in(mine), solutions_in(mine)) == (["00", "04", "09", "10"], list(lab.exercises))


def test_answers_in_the_instructors_clone_are_not_handed_out(instructor):
    files = {f"{LAB}.ipynb": instructor.notebook(**SOLVED), "copy.ipynb": instructor.notebook(**SOLVED)}
    write_files(instructor.lab.lab.folder, files | {"answers.json": '{"90.2": "return 2 * number"}'})
    assert "Warning" not in instructor.run("handout", "handout")
    assert not [
        path
        for path in Path("handout").rglob("*.*")
        if path.is_file() and "return 2 * number" in path.read_text()
    ]
    write_files(f"handout/labs/{LAB}", files)
    assert "copy.ipynb contains answers" in instructor.run("handout", "handout", status=2)


@pytest.mark.parametrize(
    "name",
    [
        f"labs/{LAB}/.ipynb_checkpoints/{LAB}-checkpoint.ipynb",
        f".labkit/backups/1/labs/{LAB}/{LAB}.ipynb",
        "mine.ipynb",
        ".labkit/answers/90.json",
    ],
)
def test_answers_anywhere_in_a_handout_stop_the_command(instructor, name):
    solved, unsolved = instructor.notebook(**SOLVED), instructor.notebook()
    if name.endswith(".json"):
        solved = '{"answers": {"90.2": {"source": "return 2 * number", "own": []}}}'
        unsolved = '{"attempts": {"90.2": 1}, "answers": {}}'
    instructor.run("handout", "handout")
    write_files("handout", {name: solved})
    assert f"{Path(name)} contains answers" in instructor.run("handout", "handout", status=2)
    write_files("handout", {name: unsolved})
    instructor.run("handout", "handout")


@pytest.mark.slow
def test_a_clone_hands_out_only_tracked_files_and_lists_the_others(instructor):
    root, strays = instructor.lab.lab.root, ["labs/Untitled.ipynb", "labs/exam.md", f"labs/{LAB}/mine.py"]
    subprocess.run(["git", "init", "-q"], cwd=root, check=True)
    with pytest.raises(CourseError, match="checks.py looks like part of a lab"):
        list(hand_out(root, Path("handout"), [], []))
    write_files(root, {"labs/für alle.md": "notes"})
    subprocess.run(["git", "add", "."], cwd=root, check=True)
    write_files(root, dict.fromkeys(strays, instructor.notebook(**SOLVED)))
    said = instructor.run("handout", "handout")
    assert sorted(re.findall("Left out (.*?):", said)) == sorted(strays)
    assert not [name for name in strays if Path("handout", name).exists()]
    assert Path("handout/labs/für alle.md").exists()
    write_files("handout", {strays[0]: instructor.notebook(**SOLVED)})
    assert "Untitled.ipynb contains answers" in instructor.run("handout", "handout", status=2)
    write_files("handout", {strays[0]: instructor.notebook()})
    assert "Untitled.ipynb is still in the handout" in instructor.run("handout", "handout")


def test_duplicates_of_a_labs_code_are_neither_run_nor_handed_out(instructor):
    root = instructor.lab.lab.root
    subprocess.run(["git", "init", "-q"], cwd=root, check=True)
    subprocess.run(["git", "add", "."], cwd=root, check=True)
    suffixes = [" (1)", " 2", " copy", " copy 2", " - Kopie", "-Copy1"]
    strays = [f"labs/{LAB}/{kind}{suffix}.py" for kind in ("given", "checks") for suffix in suffixes]
    write_files(root, dict.fromkeys(strays, "raise SystemError"))
    said = "\n".join(hand_out(root, Path("handout"), [], []))
    assert sorted(re.findall("Left out (.*?):", said)) == sorted(strays)
    write_files(root, {f"labs/{LAB}/checks-extra.py": ""})  # the grader would load it
    with pytest.raises(CourseError, match="checks-extra.py looks like part of a lab"):
        list(hand_out(root, Path("handout"), [], []))


@pytest.mark.skipif(sys.platform != "linux", reason="other systems refuse such names")
def test_a_stray_file_with_a_non_utf8_name_is_reported(instructor):
    root = write_files(instructor.lab.lab.root, {"labs/f\udcfcr.ipynb": ""})
    assert b"Left out labs/f?r.ipynb" in "\n".join(hand_out(root, Path("handout"), [], [])).encode()


def test_a_clone_that_git_cannot_read_is_not_handed_out(instructor):
    root = write_files(instructor.lab.lab.root, {".git": "gitdir: missing"})
    with pytest.raises(CourseError, match="Git is needed"):
        list(hand_out(root, Path("handout"), [], []))
    assert not Path("handout").exists()


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["handout", "new", "--labs", "05-01"], "not a lab or a range"),
        (["handout", "new", "--labs", "77"], "The labs are 00, 01"),
        (["handout", "new", "--labs", "01", "--solutions", "04a"], "Lab 04 has not been handed out"),
        (["handout", "new", "--labs", "04", "--solutions", "04z"], "has no notebook 04z"),
        (["handout", "."], "is not a handout and is not empty"),
        (["release", "04", "--to", "new"], "has no folder labs/04_primary_backup"),
    ],
)
def test_a_mistake_is_named_and_changes_nothing(tmp_path, monkeypatch, capsys, arguments, said):
    monkeypatch.chdir(write_files(tmp_path, {"notes.txt": ""}))
    assert main(arguments) == 2
    assert said in capsys.readouterr().err
    assert [path.name for path in tmp_path.iterdir()] == ["notes.txt"]


def test_release_takes_a_notebook(tmp_path):
    (tmp_path / "labs/04_primary_backup").mkdir(parents=True)
    assert main(["release", "04a", "--to", str(tmp_path)]) == 0
    assert solutions_in(tmp_path) == ["4.1", "4.2", "4.3", "4.4"]


def test_init_creates_a_private_secret_once(instructor):
    instructor.run("init", "--settings", "course.toml")
    settings = read_settings(instructor.lab.lab.root)
    assert len(settings.secret) == 64
    assert stat.S_IMODE(Path("course-secret").stat().st_mode) == 0o600
    assert "was kept" in instructor.run("init")
    assert read_settings(instructor.lab.lab.root) == settings


def test_the_examples_in_the_default_settings_are_valid(tmp_path):
    text = (ROOT / "grading/course.toml").read_text()
    (tmp_path / "all.toml").write_text(re.sub(r'(?m)^# (?=\[|[\w"@.]+ = )', "", text))
    settings = read_settings(ROOT, file=tmp_path / "all.toml")
    assert settings.late_policy.percent_per_day == 10
    assert set(dict(settings.labs)["01"]) == {"due", "scale", "max_slip_days", "extensions", "adjustments"}


def test_a_secret_that_was_put_into_the_handout_is_an_error(instructor):
    instructor.run("handout", "handout")
    secrets = {
        "hidden.py": "",
        "mine.py": "### BEGIN SOLUTION",
        f"{LAB}.ipynb.bak": instructor.notebook(**SOLVED),
    }
    for name, text in secrets.items():
        write_files(f"handout/labs/{LAB}", {name: text})
        assert name in instructor.run("handout", "handout", status=2)
        Path("handout/labs", LAB, name).unlink()
    write_files(f"handout/labs/{LAB}", {"syllabus.md": "Week 1", f"{LAB}.ipynb.bak": instructor.notebook()})
    instructor.run("handout", "handout")
