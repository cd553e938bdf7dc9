"""The cells, experiments and tests that students wrote still run, although they have old imports.

The files are described in ``tests/data/released/README.md``.
"""

import subprocess
import sys

import pytest

from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import load_lab
from labkit.course.program import answers
from tests.project.released.folders import lab_folder, releases, run_in_kernel, texts
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import cells, source

pytestmark = pytest.mark.slow


@releases("0e90a72a")
def test_saved_answers_pass_with_a_helper_that_has_old_imports(updated_folder):
    folder = updated_folder("ada")
    assert b"labkit.judging.goals" in (folder / ".labkit" / "answers" / "01.json").read_bytes()
    lab = load_lab("01", folder)
    program = answers.program(lab)

    assert program.load().problems == []
    for exercise in ("1.7", "1.9"):
        assert answers.find(lab, exercise)[0] == answers.OWN
        report = check_bundle(lab, program, exercise, budget="small")
        assert report.passed, str(report)


@releases("0e90a72a")
@pytest.mark.parametrize(
    ("student", "name", "count"),
    [
        ("ada", "01_messages_and_failures", 3),
        ("ada", "08a_single", 3),
        ("ada", "09d_compaction", 1),
        ("ada", "10a_store", 2),
        ("ada", "10b_reads", 1),
        ("ada", "29_consensus_from_scratch", 1),
        ("bob", "24_primary_backup_project", 1),
    ],
)
def test_added_cells_and_edited_experiments_run_in_a_kernel(
    release, student, name, count, updated_folder, released_course, tmp_path, monkeypatch
):
    """The cells above them run too, because they define names, except the checks and clusters."""
    saved = unpack(RELEASED / release / "students.tar.xz", tmp_path / "saved", student)
    folder = updated_folder(student)
    (path,) = folder.glob(f"labs/*/{name}.ipynb")
    stubs, written = (texts(course / path.relative_to(folder)) for course in (released_course, saved))
    own = [id for id, text in written.items() if text != stubs.get(id) and not id.startswith("ex-")]
    assert len(own) == count
    above = cells(path)[: list(texts(path)).index(own[-1]) + 1]
    kinds = ("setup-", "given-", "ex-", "predict-", "run-", "chart-")
    needed = [cell for cell in above if cell["id"] in own or cell["id"].startswith(kinds)]
    monkeypatch.setenv("LABKIT_STRICT", "0")

    done = run_in_kernel([source(cell) for cell in needed], path.parent)

    before = {cell["id"]: cell for cell in cells(saved / path.relative_to(folder))}
    for cell, result in zip(needed, done, strict=True):
        if cell["id"] in own:
            assert has_figure(result) == has_figure(before[cell["id"]]), cell["id"]


def has_figure(cell):
    kinds = (kind for output in cell["outputs"] for kind in output.get("data", ()))
    return any(kind.startswith("image/") or "vega" in kind for kind in kinds)


@releases("0e90a72a")
def test_a_students_own_test_file_passes(updated_folder):
    folder = lab_folder(updated_folder("bob"), "24")

    command = [sys.executable, "-m", "pytest", "test_primary_backup.py"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)

    assert done.returncode == pytest.ExitCode.OK, done.stdout + done.stderr
    assert "1 passed" in done.stdout


@releases("4b602fab")
def test_the_imports_that_an_earlier_update_wrote_are_migrated_again(updated_folder):
    (path,) = lab_folder(updated_folder("ada"), "01").glob("01_*.ipynb")

    (cell,) = run_in_kernel([texts(path)["own-imports"]], path.parent)

    assert cell.outputs[0].text == "01 2 crashes\n"
