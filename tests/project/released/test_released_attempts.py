"""The earlier attempts that a release collected still decide a submission's time.

The files are described in ``tests/data/released/README.md``.
"""

import shutil
from pathlib import Path

import pytest

from tests.project.released.folders import class_folder, releases
from tests.project.released.grade_tables import GRADE, rows, run
from tests.testkit.instructor import lines
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def in_class_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path / "class"))


def assert_only_bob_is_late():
    """After the deadline, Ada solved an optional notebook, and Bob a required exercise."""
    assert [(row["student_id"], row["score"], row["days_late"]) for row in rows("grades/summary.csv")] == [
        ("ada", "51.0", ""),
        ("bob", "36.0", "2"),
    ]


@releases("0bbb2870")
def test_a_regrade_keeps_the_time_of_unchanged_work_and_the_history(capsys):
    history = lines("grades/grades.jsonl")
    Path("grades/summary.csv").unlink()

    run(f"{GRADE} --force")

    assert_only_bob_is_late()
    assert "keeps the time of .previous/05_quorums-1" in capsys.readouterr().out
    assert lines("grades/grades.jsonl")[: len(history)] == history


@releases("0bbb2870")
@pytest.mark.parametrize("download", ["deadline", "downloads"])
def test_collecting_either_attempt_again_changes_nothing(download):
    shutil.rmtree("downloads/cat")
    before = snapshot(Path("submitted"))

    run(f"collect {download} --lab 05 --times times_{download}.csv")

    assert snapshot(Path("submitted")) == before


@releases("0bbb2870")
def test_a_third_attempt_keeps_the_time_of_a_released_one():
    for student in ("ada", "bob"):
        folder = Path("third", student)
        folder.mkdir(parents=True)
        for path in Path("submitted", student, "05_quorums").glob("*.ipynb"):
            (folder / path.name).write_bytes(path.read_bytes() + b"\n")
    Path("times.csv").write_text("student_id,submitted_at\nada,2026-12-25T18:00Z\nbob,2026-12-25T18:00Z\n")
    Path("grades/summary.csv").unlink()

    run("collect third --lab 05 --times times.csv")
    run(GRADE)

    assert len(list(Path("submitted").glob("*/.previous/05_quorums-2"))) == 2
    assert_only_bob_is_late()
