"""``progress()`` suggests labs along the prerequisites, and questions in the notebooks' order."""

import random
import shutil

import pytest

from labkit import load_lab, progress
from labkit.course.files.lab_progress import LabProgress
from labkit.course.files.next_step import suggested_labs
from labkit.course.files.places import places_of
from labkit.course.files.prerequisites import read_listing
from labkit.course.program import progress_file
from tests.testkit.course_files import ROOT

LISTINGS = {path.name[:2]: read_listing(path) for path in sorted(ROOT.glob("labs/[0-9][0-9]_*"))}


def first_line():
    return repr(progress()).splitlines()[0]


def suggestions(passed, present=LISTINGS):
    """Every lab has the questions a and b. `passed` is in the order in which the labs were worked on."""
    times = {id: time for time, id in enumerate(passed)}
    return suggested_labs(
        {id: LabProgress(LISTINGS[id], "ab", passed.get(id, ""), times.get(id, 0)) for id in present}
    )


@pytest.mark.parametrize(
    ("passed", "first"),
    [
        ({}, "00"),
        ({"01": "ab"}, "02"),
        ({"25": "a", "04": "a"}, "04"),
        ({"04": "a", "25": "a"}, "25"),
        ({"07": "a", "01": "a"}, "01"),
        ({f"{n:02}": "ab" for n in range(14)}, "27"),
        (dict.fromkeys(LISTINGS, "ab") | {"03": "b"}, "03"),
    ],
)
def test_the_first_suggestion(passed, first):
    assert suggestions(passed)[0] == first


def test_either_alternative_satisfies_a_prerequisite():
    assert ["26" in suggestions({"12": "ab", id: "ab"}) for id in ("09", "10", "25")] == [False, True, True]


def test_a_lab_that_the_handout_leaves_out_blocks_nothing():
    assert suggestions({"01": "ab"}, present=["01", "02", "09", "10"]) == ["02", "09"]


@pytest.mark.parametrize("seed", range(10))
def test_following_any_suggestion_completes_the_course_in_a_valid_order(seed):
    choose, passed = random.Random(seed).choice, {}
    while labs := suggestions(passed):
        id = choose(labs)
        assert id not in passed
        assert LISTINGS[id].is_ready(passed)
        passed[id] = "ab"
    assert passed.keys() == LISTINGS.keys()


def test_questions_follow_the_notebook_and_not_the_files_of_checks(tmp_path, monkeypatch):
    shutil.copytree(ROOT / "labs/21_observability", tmp_path / "labs/21_observability")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    assert first_line().endswith("Next: 21.1, in 21a_system_health.ipynb")
    progress_file.remember(load_lab("21", tmp_path), "passed", "21.2", "digest")
    assert first_line().endswith("Next: 21.3, in 21a_system_health.ipynb")


@pytest.mark.slow
def test_the_lowest_exercise_numbers_put_each_labs_notebooks_in_order():
    for id in LISTINGS:
        places = places_of(lab := load_lab(id, ROOT))
        assert set(places) == set(lab.questions())
        assert list(places) == sorted(places, key=places.get)


@pytest.fixture
def labs(tmp_path, monkeypatch):
    for folder in ROOT.glob("labs/0[1-4]_*"):
        shutil.copytree(folder, tmp_path / "labs" / folder.name, ignore=shutil.ignore_patterns("recorded"))
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    return tmp_path / "labs"


def test_a_renamed_or_damaged_notebook_keeps_its_place(labs):
    folder = labs / "02_time_and_order"
    progress_file.remember(load_lab("02"), "passed", "2.1", "digest")
    (folder / "02a_clocks.ipynb").rename(folder / "my clocks.ipynb")
    assert first_line().endswith("Next: 2.2, in my clocks.ipynb")
    for question, (path, _) in places_of(load_lab("02")).items():
        if path.name == "my clocks.ipynb":
            progress_file.remember(load_lab("02"), "passed", question, "digest")
    assert first_line().endswith(", in 02b_order.ipynb")
    (folder / "02b_order.ipynb").write_bytes(b"\xff")
    assert first_line().endswith(", in 02_time_and_order")


def test_copies_and_stray_files_change_nothing(labs):
    before, folder = repr(progress()), labs / "01_messages_and_failures"
    shutil.copytree(folder, labs / f"{folder.name} copy")
    shutil.copy(folder / f"{folder.name}.ipynb", folder / "a.ipynb")
    (folder / ".#a.ipynb").symlink_to("absent")
    (labs / "0102_notes").mkdir()
    assert repr(progress()) == before
