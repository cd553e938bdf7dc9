"""A handout carries the title, the optional notebooks and the points to the students."""

import json
from dataclasses import replace
from pathlib import Path

import nbformat
import pytest

from grading.__main__ import main
from grading.classroom.configuration.adaptation import parse_adaptation
from grading.content.course import ROOT, open_lab
from grading.hub.command import release_labs
from grading.teaching.handouts import handout_writing
from grading.teaching.handouts.handout import (
    NEEDS_FILE,
    missing_prerequisite_notices,
    needed_exercises,
    unmet_needs,
)
from grading.teaching.handouts.handout_source import PACKAGE_FILE
from grading.untrusted.judge import LabJudge
from labkit.course.files.settings import NOTE_PREFIX, SETTINGS_FILE, CourseSettings, read_course_settings
from labkit.course.saved_work.hand_in import write_and_check
from tests.testkit.instructor import LAB, instructor, write_files  # noqa: F401
from tests.testkit.tiny import ADD
from tests.testkit.updates import lay

HANDOUT = Path("handout")
MINE = Path("mine")
NOTEBOOK = MINE / "labs" / LAB / f"{LAB}.ipynb"
SETTINGS = '[course]\ntitle = "CS 425"\n[points]\n90.1 = 10\n'


def deliver(instructor, text):
    write_files(".", {"course.toml": text})
    printed = instructor.run("handout", HANDOUT)
    lay(HANDOUT, MINE)
    return printed


def notes_in(path):
    cells = nbformat.read(path, 4).cells
    return [cell.source.removeprefix(NOTE_PREFIX) for cell in cells if NOTE_PREFIX in cell.source]


def nbgrader_points():
    entries = [cell.metadata.nbgrader for cell in nbformat.read(NOTEBOOK, 4).cells]
    return [entry.points for entry in entries if entry.grade]


def answer():
    notebook = nbformat.read(NOTEBOOK, 4)
    next(cell for cell in notebook.cells if cell.id == "ex-90-1").source = ADD
    nbformat.write(notebook, NOTEBOOK)


@pytest.mark.slow
def test_a_students_folder_follows_each_change_and_keeps_the_work(instructor, monkeypatch):
    monkeypatch.setattr(handout_writing, "source_of", lambda _: PACKAGE_FILE)  # it allows the fewest changes
    deliver(instructor, "")
    answer()
    assert "Lab 90 has 13 points" in deliver(instructor, SETTINGS)
    assert read_course_settings(MINE) == CourseSettings("CS 425", {}, {"90.1": 10})
    assert (notes_in(NOTEBOOK), nbgrader_points()) == (["90.1 is worth 10 points."], [10, 1, 2])
    deliver(instructor, f"{SETTINGS}[labs.90]\nscale = 0.5")
    assert read_course_settings(MINE).points == {"90.1": 5}
    assert notes_in(NOTEBOOK) == ["90.1 is worth 5 points."]
    deliver(instructor, '[course]\noptional = ["90"]')
    assert read_course_settings(MINE).optional_questions == {"90.1", "90.2", "90.E"}
    assert notes_in(NOTEBOOK) == ["this notebook is optional, and is not graded."]
    assert nbgrader_points() == [0, 0, 0]
    deliver(instructor, "")
    assert not (MINE / SETTINGS_FILE).exists()
    assert (notes_in(NOTEBOOK), nbgrader_points()) == ([], [3, 1, 2])
    assert "self.total +=" in NOTEBOOK.read_text()


@pytest.mark.slow
def test_nothing_about_a_student_is_handed_out(instructor):
    personal = "[labs.90.extensions]\nZelda = 2031-02-05\n[labs.90.adjustments]\nZelda = { points = 1 }"
    deliver(instructor, SETTINGS + personal)
    assert not [path for path in HANDOUT.rglob("*") if path.is_file() and b"Zelda" in path.read_bytes()]


@pytest.mark.slow
def test_a_run_without_the_settings_keeps_them(instructor):
    deliver(instructor, f"{SETTINGS}[labs.90]\nscale = 0.5")
    before = (HANDOUT / SETTINGS_FILE).read_text()
    Path("course.toml").rename("other.toml")
    assert "Kept the handout's title" in instructor.run("handout", HANDOUT)
    assert (HANDOUT / SETTINGS_FILE).read_text() == before
    (HANDOUT / SETTINGS_FILE).write_text("{")
    assert "--settings" in instructor.run("handout", HANDOUT, status=2)
    instructor.run("handout", HANDOUT, "--settings", "other.toml")
    assert (HANDOUT / SETTINGS_FILE).read_text() == before


@pytest.mark.parametrize("text", ["[points]\n90.3 = 1", "[pionts]\n90.1 = 1", '[course]\ntitle = "CS'])
def test_invalid_settings_stop_the_handout(instructor, text):
    write_files(".", {"course.toml": text})
    instructor.run("handout", HANDOUT, status=2)
    assert not HANDOUT.exists()


@pytest.mark.slow
def test_hand_in_and_grade_agree(instructor, capsys):
    deliver(instructor, f"{SETTINGS}90.2 = 0\n90.E = 0")
    answer()
    folder = Path("submitted/ada", LAB)
    folder.mkdir(parents=True)
    assert write_and_check([NOTEBOOK], folder, "small") == 0
    assert "worth 0 points, so not checked: 90.2, 90.E" in capsys.readouterr().out
    instructor.grade()
    record = instructor.records()["ada"]
    assert (record["score"], record["max_score"], record["flags"]) == (10, 10, [])
    assert "prose" not in record, "the notes are not the student's text"
    (MINE / SETTINGS_FILE).write_text("{")
    assert write_and_check([NOTEBOOK], folder, "small") == 1
    assert "every notebook is treated as required" in capsys.readouterr().out


@pytest.mark.slow
def test_needed_solutions_are_released_only_on_request(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(write_files(tmp_path, {"course.toml": '[course]\ntitle = "CS"\noptional = ["05b"]'}))
    assert main(["handout", "handout", "--labs", "05"]) == 2
    assert "--solutions 05b" in capsys.readouterr().err
    assert not HANDOUT.exists()
    assert main(["handout", "handout", "--labs", "05", "--solutions", "05b"]) == 0
    assert main(["handout", "handout"]) == 0
    assert (HANDOUT / "labs/README.md").read_text(encoding="utf-8").startswith("# CS: ")
    folder = HANDOUT / "labs/05_quorums"
    assert list(json.loads((folder / "answers.json").read_text())) == list(open_lab("05").parts[1].exercises)
    (folder / "05b_abd.ipynb").unlink()
    capsys.readouterr()
    write_and_check([folder], None, "small")
    assert "05b" not in capsys.readouterr().out


@pytest.mark.slow
def test_a_hub_keeps_its_labs_if_solutions_are_needed(tmp_path, capsys):
    release_labs(tmp_path, ["05", "24"], None, parse_adaptation(ROOT, {}, {"24.4": 5}, {}))
    release_labs(tmp_path, [], None, parse_adaptation(ROOT, {"optional": ["05b"]}, {}, {}))
    assert "--solutions 05b" in capsys.readouterr().err
    assert read_course_settings(tmp_path) == CourseSettings(points={"24.4": 5})
    assert "the project 80" in notes_in(*tmp_path.glob("labs/24_*/*.ipynb"))[0]


@pytest.fixture(scope="module")
def labs():
    return {id: open_lab(id) for id in ("04", "05", "06", "07", "09", "10", "22")}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("optional", "unmet"),
    [
        (["04", "05c", "06", "09f", "10b"], {}),
        (["05a"], {"05a": ["07a"]}),
        (["09d", "09g"], {"09d": ["10c"], "09g": ["22a"]}),
        (["09d", "10c"], {}),
    ],
)
def test_needs_are_found_across_labs(labs, optional, unmet):
    assert unmet_needs(labs, parse_adaptation(ROOT, {"optional": optional}, {}, {}), ()) == unmet


def with_only(bundle, exercises, labs):
    """Remove all other solutions from the earlier labs of a program."""
    bases = []
    for id, base in bundle.bases:
        removed = [labs[id].solution(name) for name in labs[id].exercises if name not in exercises]
        sections = tuple(section for section in base.sections if section not in removed)
        bases.append((id, with_only(replace(base, sections=sections), exercises, labs)))
    return replace(bundle, bases=tuple(bases))


@pytest.mark.slow
@pytest.mark.parametrize(
    "id", [path.parent.name[:2] for path in sorted(ROOT.glob(f"grading/labs/*/{NEEDS_FILE}"))]
)
def test_the_declared_needs_suffice_for_the_public_checks(labs, id):
    lab = labs[id]
    for notebook, part in zip(lab.cells_by_notebook, lab.parts, strict=True):
        needed = set(needed_exercises(lab, notebook, labs))
        program = with_only(lab.program(lab.submitted(), []), needed, labs)
        names = {check.name for check in lab.checks if check.exercise in part.of_kind("check")} & lab.public
        verdicts = LabJudge(lab, None).verdicts(program, names, lambda _: "0", "small")
        assert {verdict.check.name for verdict in verdicts if verdict.passed} == names
        if needed - lab.exercises.keys():
            verdicts = LabJudge(lab, None).verdicts(
                with_only(program, (), labs), names, lambda _: "0", "small"
            )
            assert not all(verdict.passed for verdict in verdicts), f"{notebook} needs no earlier lab"


def test_a_new_labs_absent_prerequisite_is_named(labs):
    (notice,) = missing_prerequisite_notices({"09": labs["09"], "10": labs["10"]}, ())
    assert notice.startswith("Lab 09 assumes the ideas of lab 05,")
    assert list(missing_prerequisite_notices({"09": labs["09"]}, ["09"])) == []
