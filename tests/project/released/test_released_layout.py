"""Labs 24 to 27 were released as flat folders. Their module names, folders and hidden checks still work.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import ast
import re
import shutil
import subprocess
import sys
from graphlib import TopologicalSorter

import pytest

from grading.__main__ import main as grader
from grading.content.course import open_lab
from labkit.loading.moved import moved_modules
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.folder import RECORD, uses_labkit
from labkit.notebook.course.lab import load_lab
from tests.project.released.folders import NEWER, handout_folder, student_folder
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import ROOT, Killed, cells, killed_at_write, run_update, snapshot, source

RELEASE = "3aba0b96"
LABS = ["24", "25", "26", "27"]

STORE = "labs/26_sharded_store_project"


@pytest.fixture(scope="module")
def handout(tmp_path_factory):
    """The released handout, updated by the current grader."""
    folder = handout_folder(RELEASE, tmp_path_factory.mktemp("handout"))
    assert grader(["handout", str(folder)]) == 0
    return folder


@pytest.fixture
def student(tmp_path):
    return student_folder(RELEASE, "ada", tmp_path / "ada")


def code_in(folder):
    """Return the Python files of lab 26 and their backups, by path."""
    return {name: data for name, data in snapshot(folder / STORE).items() if re.search(r"\.(py|old)$", name)}


def updated_code(handout, student):
    """Return the files that an update should leave in lab 26."""
    return code_in(handout) | {"sharded_store.py": code_in(student)["sharded_store.py"]}


def python_in(folder, code):
    """Run `code` as a kernel would, with the working directory on ``sys.path``."""
    code = f"import sys; sys.path.append({str(ROOT)!r}); import labkit\n{code}"
    done = subprocess.run([sys.executable, "-B", "-c", code], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("id", LABS)
def test_the_only_code_at_the_top_of_a_lab_is_given_code(id):
    lab = load_lab(id, ROOT)
    assert sorted(lab.folder.glob("*.py")) == lab.files("given")
    assert uses_labkit(lab.folder)


@pytest.mark.parametrize("id", LABS)
def test_given_files_do_not_import_each_other_in_a_cycle(id):
    imports = {
        path.stem: re.findall(r"(?m)^ *(?:from|import) (given\w*)", path.read_text(encoding="utf-8"))
        for path in load_lab(id, ROOT).files("given")
    }
    assert sorted(TopologicalSorter(imports).static_order()) == sorted(imports)


@pytest.mark.slow
@pytest.mark.parametrize("id", LABS)
def test_released_modules_and_the_notebooks_imports_resolve(id, tmp_path):
    old, folder = load_lab(id, handout_folder(RELEASE, tmp_path)).folder, load_lab(id, ROOT).folder
    code = [f"import {path.stem}" for path in sorted(old.glob("*.py"), reverse=True)]
    code += [f"import {new}; assert {name} is {new}" for name, new in moved_modules(folder).items()]
    for cell in (cell for path in old.glob("*.ipynb") for cell in cells(path) if cell["cell_type"] == "code"):
        code += re.findall(r"(?m)^(?:from \S+ )?import [\w, ]+$", source(cell))
    python_in(folder, "\n".join(code))


@pytest.mark.slow
@pytest.mark.parametrize("module", ["given", "given_clients", "given_log", "given_store"])
def test_each_given_file_of_lab_26_imports_on_its_own_with_its_released_names(module, tmp_path):
    tree = ast.parse((handout_folder(RELEASE, tmp_path) / STORE / f"{module}.py").read_bytes())
    names = [one.name for one in tree.body if isinstance(one, ast.ClassDef | ast.FunctionDef)]
    python_in(ROOT / STORE, f"from {module} import {', '.join(name for name in names if name[0] != '_')}")


@pytest.mark.slow
def test_an_old_name_yields_to_a_students_file_and_means_nothing_in_other_folders(tmp_path):
    folder = shutil.copytree(ROOT / STORE, tmp_path / STORE)
    (folder / "traces.py").write_text("MINE = True")
    python_in(folder, "from traces import MINE; from under_load import verdict")
    python_in(tmp_path, "from importlib.util import find_spec; assert not find_spec('under_load')")


@pytest.mark.slow
@pytest.mark.parametrize("id", LABS)
def test_hidden_checks_with_old_imports_load_in_the_released_order(id, tmp_path):
    """An instructor may have changed the hidden checks, and keep them after updating the labs."""
    course = unpack(RELEASED / RELEASE / "course.tar.xz", tmp_path)
    lab = open_lab(id, course)
    released = [check.name for check in lab.checks]
    hidden = [name for name in released if name not in lab.public]
    shutil.rmtree(folder := load_lab(id, course).folder)
    shutil.copytree(load_lab(id, ROOT).folder, folder)
    loaded = [check.name for check in open_lab(id, course).checks]
    assert set(released) <= set(loaded)  # public checks may move, so that the most specific one runs first
    assert [name for name in loaded if name in hidden] == hidden != []


@pytest.mark.slow
def test_the_grader_refuses_a_lab_with_checks_in_both_layouts(tmp_path):
    course = unpack(RELEASED / RELEASE / "course.tar.xz", tmp_path)
    shutil.copytree(ROOT / STORE / "checks", course / STORE / "checks")
    with pytest.raises(CourseError, match="checks.py would not be used"):
        open_lab("26", course).checks  # noqa: B018


@pytest.mark.slow
@pytest.mark.parametrize("has_record", [True, False])
def test_an_update_sets_edited_files_aside_and_keeps_the_students_own(has_record, handout, student):
    edited = {"checks.py": b"1 / 0", "checks_driver.py": b"MINE = 1", "scorecard.py": b"MINE = 2"}
    own = {"checks_mine.py": b"# mine", "support.py": b"# mine", "helpers.py": b"# mine"}
    for name, data in (edited | own).items():
        (student / STORE / name).write_bytes(data)
    expected = updated_code(handout, student) | own | {f"{name}.old": data for name, data in edited.items()}
    if not has_record:
        (student / RECORD).unlink()
    notices = "\n".join(run_update(handout, student, NEWER))

    # Without a record, a file that is replaced in place counts as edited, and is backed up too.
    backups = set() if has_record else {f"{name}.old" for name in snapshot(handout / STORE)}
    assert {name: data for name, data in code_in(student).items() if name not in backups} == expected
    assert f"has moved to {STORE}/checks/driver.py. Yours is saved as checks_driver.py.old" in notices
    assert all(f"{STORE}/{name} has moved" in notices for name in edited)
    assert [name for name in own if f"{STORE}/{name} was kept" in notices] == ["checks_mine.py", "support.py"]
    python_in(student / STORE, "from checks_driver import drive; from checks import PROGRESS_MS")
    assert run_update(handout, student, NEWER) == []


@pytest.mark.slow
def test_a_new_file_with_an_old_name_belongs_to_the_student(handout, student):
    run_update(handout, student, NEWER)
    for name in ("traces.py", "checks.py"):
        (student / STORE / name).write_text("# mine")
    before = code_in(student)
    assert (run_update(handout, student, NEWER), code_in(student)) == ([], before)


@pytest.mark.slow
def test_an_update_that_is_interrupted_repeatedly_still_completes(handout, student):
    expected = updated_code(handout, student) | {"checks_driver.py.old": b"MINE = 1"}
    (student / STORE / "checks_driver.py").write_bytes(b"MINE = 1")
    for _ in range(3):
        with pytest.raises(Killed), killed_at_write(30):
            run_update(handout, student, NEWER)
    run_update(handout, student, NEWER)
    assert code_in(student) == expected


@pytest.mark.slow
def test_an_old_file_stays_until_its_replacement_can_be_written(handout, student):
    expected = updated_code(handout, student)
    (student / STORE / "support").write_text("a file of notes")
    assert any("Could not update" in notice for notice in run_update(handout, student, NEWER))
    python_in(student / STORE, "from scorecard import scorecard")
    (student / STORE / "support").unlink()
    run_update(handout, student, NEWER)
    assert code_in(student) == expected


@pytest.mark.slow
def test_an_edited_check_file_that_a_later_release_drops_is_no_longer_loaded(handout, student, tmp_path):
    name = f"{STORE}/checks/milestone4_cleanup.py"
    run_update(handout, student, NEWER)
    (student / name).write_text("# mine")
    (shutil.copytree(handout, tmp_path / "later") / name).unlink()
    (notice,) = run_update(tmp_path / "later", student, NEWER)
    assert "no longer part of the course. Yours is saved as milestone4_cleanup.py.old" in notice
    assert (student / f"{name}.old").read_text() == "# mine"
    assert student / name not in load_lab("26", student).files("checks")
