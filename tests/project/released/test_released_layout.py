"""Labs 24 to 27 were released as flat folders. An update to the current layout loses no file.

The files are described in ``tests/data/released/README.md``.
"""

import re
import shutil

import pytest

from labkit.course.files.folder import RECORD
from labkit.course.files.lab import load_lab
from tests.project.released.folders import NEWER, releases, student_folder
from tests.testkit.updates import Killed, killed_at_write, run_update, snapshot

pytestmark = [pytest.mark.slow, releases("3aba0b96")]

STORE = "labs/26_sharded_store_project"


@pytest.fixture
def student(release, tmp_path):
    return student_folder(release, "ada", tmp_path / "ada")


def code_in(folder):
    """Return the Python files of lab 26 and their backups, by path."""
    return {name: data for name, data in snapshot(folder / STORE).items() if re.search(r"\.(py|old)$", name)}


def updated_code(handout, student):
    """Return the files that an update should leave in lab 26."""
    return code_in(handout) | {"sharded_store.py": code_in(student)["sharded_store.py"]}


@pytest.mark.parametrize("has_record", [True, False])
def test_an_update_keeps_edited_files_and_the_students_own(has_record, updated_handout, student):
    edited = {"checks.py": b"1 / 0", "checks_driver.py": b"MINE = 1", "scorecard.py": b"MINE = 2"}
    own = {"checks_mine.py": b"# mine", "support.py": b"# mine", "helpers.py": b"# mine"}
    for name, data in (edited | own).items():
        (student / STORE / name).write_bytes(data)
    expected = updated_code(updated_handout, student) | own
    if not has_record:
        (student / RECORD).unlink()

    run_update(updated_handout, student, NEWER)

    code = code_in(student)
    assert expected.items() <= code.items()
    assert edited.items() <= code.items()
    assert load_lab("26", student).files("checks") == [
        student / path.relative_to(updated_handout)
        for path in load_lab("26", updated_handout).files("checks")
    ]
    assert run_update(updated_handout, student, NEWER) == []


def test_a_new_file_with_an_old_name_belongs_to_the_student(updated_handout, student):
    run_update(updated_handout, student, NEWER)
    for name in ("traces.py", "checks.py"):
        (student / STORE / name).write_text("# mine")
    before = code_in(student)
    assert (run_update(updated_handout, student, NEWER), code_in(student)) == ([], before)


def test_an_update_that_is_interrupted_repeatedly_still_completes(updated_handout, student):
    expected = updated_code(updated_handout, student) | {"checks_driver.py": b"MINE = 1"}
    (student / STORE / "checks_driver.py").write_bytes(b"MINE = 1")
    for _ in range(3):
        with pytest.raises(Killed), killed_at_write(30):
            run_update(updated_handout, student, NEWER)
    run_update(updated_handout, student, NEWER)
    assert code_in(student) == expected


def test_an_update_completes_once_a_file_no_longer_blocks_a_new_folder(updated_handout, student):
    expected = updated_code(updated_handout, student)
    (student / STORE / "support").write_text("a file of notes")
    assert any("Could not update" in notice for notice in run_update(updated_handout, student, NEWER))
    assert (student / STORE / "support").read_text() == "a file of notes"
    (student / STORE / "support").unlink()
    run_update(updated_handout, student, NEWER)
    assert code_in(student) == expected


def test_an_edited_check_file_that_a_later_release_drops_is_no_longer_loaded(
    updated_handout, student, tmp_path
):
    name = f"{STORE}/checks/milestone4_cleanup.py"
    run_update(updated_handout, student, NEWER)
    (student / name).write_text("# mine")
    (shutil.copytree(updated_handout, tmp_path / "later") / name).unlink()
    (notice,) = run_update(tmp_path / "later", student, NEWER)
    assert "no longer part of the course. Yours is saved as milestone4_cleanup.py.old" in notice
    assert (student / f"{name}.old").read_text() == "# mine"
    assert student / name not in load_lab("26", student).files("checks")
