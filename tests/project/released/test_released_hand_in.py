"""The hand-in files of earlier releases are collected whole, and earn the same points.

The files are described in ``tests/data/released/README.md``.
"""

import json
import shutil
from pathlib import Path

import pytest

from labkit.__main__ import main as labkit
from tests.project.released.folders import (
    FILES,
    PASSED,
    class_folder,
    lab_folder,
    releases,
    student_folder,
)
from tests.project.released.grade_tables import (
    GRADE,
    POINTS,
    expected_summary,
    points,
    result,
    run,
    summary_of,
    table,
)
from tests.testkit.instructor import lines
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def in_class_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path / "class"))


def hand_in_file(release, lab, student, tmp_path):
    """Return the hand-in file that the release wrote for a student."""
    folder = unpack(RELEASED / release / "students.tar.xz", tmp_path / student, student)
    (path,) = folder.glob(f"labs/{lab}_*/*.zip")
    return path


def collect(lab, student, path):
    download = Path("downloads", lab)
    download.mkdir(parents=True, exist_ok=True)
    shutil.copy(path, download / f"{student}.zip")
    run(f"collect {download.as_posix()} --lab {lab} --times times_{lab}.csv --roster roster.csv")


def forget_grade(lab, student):
    """Delete a submission and its grade. The other grades stay, because slip days depend on them."""
    (folder,) = Path("submitted", student).glob(f"{lab}_*")
    shutil.rmtree(folder)
    folder.with_name(f".{folder.name}.json").unlink()
    records = map(json.loads, lines("grades/grades.jsonl"))
    others = [one for one in records if (one["student"], one["assignment"]) != (student, folder.name)]
    Path("grades/grades.jsonl").write_text("".join(f"{json.dumps(one)}\n" for one in others))
    Path("grades/summary.csv").unlink()
    return folder


def start_again():
    """Delete all that the release derived from the hand-in files."""
    for name in ("submitted", "grades", "marks"):
        shutil.rmtree(name)


@releases("3aba0b96")
@pytest.mark.parametrize(("lab", "student"), [one for one in PASSED["3aba0b96"] if one != ("26", "ada")])
def test_a_hand_in_file_is_collected_and_earns_the_same_points(release, lab, student, tmp_path):
    released = points(lab, student)
    forget_grade(lab, student)
    collect(lab, student, hand_in_file(release, lab, student, tmp_path))
    run(f"{GRADE} --lab {lab} --student {student}")
    assert points(lab, student) == released


@releases("3aba0b96")
@pytest.mark.parametrize(("lab", "student"), [("24", "ada"), ("27", "ada")])
def test_a_hand_in_file_is_graded_without_collecting(release, lab, student, tmp_path):
    released = points(lab, student)
    folder = forget_grade(lab, student)
    folder.mkdir()
    shutil.copy(hand_in_file(release, lab, student, tmp_path), folder)
    run(f"{GRADE} --lab {lab} --student {student}")
    assert points(lab, student) == released


@releases("3aba0b96")
@pytest.mark.parametrize(("lab", "student"), [("24", "bob")])
def test_an_updated_folder_is_handed_in_again_for_the_same_points(
    lab, student, updated_folder, tmp_path, monkeypatch
):
    released, target = points(lab, student), tmp_path / "new.zip"
    forget_grade(lab, student)
    with monkeypatch.context() as patch:
        patch.chdir(updated_folder(student))
        assert labkit(["hand-in", lab, "--budget", "small", "--to", str(target)]) in (0, 1)
    collect(lab, student, target)
    run(f"{GRADE} --lab {lab} --student {student}")
    assert points(lab, student) == released


@releases("eff5112a")
@pytest.mark.parametrize(("lab", "student"), PASSED["eff5112a"])
def test_a_hand_in_file_is_collected_whole_and_earns_the_same_points(release, lab, student, tmp_path):
    assert result(lab, student) == (POINTS[lab, student], "")
    start_again()
    folder = lab_folder(student_folder(release, student, tmp_path / student), lab)
    collect(lab, student, folder / f"lab{lab}-hand-in.zip")
    run(GRADE)
    assert result(lab, student) == (POINTS[lab, student], "")

    run(f"export similarity grades --lab {lab} --to similarity")
    (exported,) = Path("similarity", "submissions").glob(f"{student}*.py")
    for name in FILES[lab, student]:
        assert (folder / name).read_text(encoding="utf-8").strip() in exported.read_text(encoding="utf-8")


@releases("eff5112a")
@pytest.mark.parametrize(("lab", "student"), [("24", "ada"), ("24", "bob")])
def test_a_project_of_several_files_is_handed_in_again_for_the_same_points(
    lab, student, updated_folder, tmp_path, monkeypatch
):
    start_again()
    with monkeypatch.context() as patch:
        patch.chdir(updated_folder(student))
        assert labkit(["hand-in", lab, "--budget", "small", "--to", str(tmp_path / "new.zip")]) in (0, 1)
    collect(lab, student, tmp_path / "new.zip")
    run(GRADE)
    assert result(lab, student) == (POINTS[lab, student], "")


@releases("cc777ccb")
def test_a_hand_in_file_earns_the_same_points(release, tmp_path):
    start_again()
    (hand_in,) = student_folder(release, "ada", tmp_path / "ada").glob("labs/*/lab24-hand-in.zip")
    Path("downloads").mkdir()
    shutil.copy(hand_in, "downloads/ada.zip")

    run("collect downloads --lab 24 --times times_24.csv --roster roster.csv")
    run(GRADE)

    assert summary_of("24", "ada")["score"] == "100.0"
    assert summary_of("24", "ada")["flags"] == ""


@releases("0e90a72a")
def test_the_hand_in_files_of_a_class_earn_the_same_points():
    """Ada's answers to 1.7 and 1.9 call a helper from a cell with old imports."""
    released = expected_summary()
    shutil.rmtree("submitted")
    shutil.rmtree("grades")

    run("collect downloads")
    run(GRADE)

    assert table("grades/summary.csv") == released
    assert summary_of("01", "ada")["score"] == "80.0"


@releases("3aba0b96", "eff5112a")
def test_collecting_the_same_files_again_is_not_a_resubmission(release, tmp_path):
    before = snapshot(Path("submitted"))
    for lab, student in PASSED[release]:
        collect(lab, student, hand_in_file(release, lab, student, tmp_path))
    after = snapshot(Path("submitted"))
    assert not list(Path("submitted").glob("*/.previous"))
    assert [name for name in before if name.endswith(".ipynb") and after[name] != before[name]] == []
