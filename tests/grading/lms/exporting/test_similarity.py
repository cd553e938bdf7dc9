"""``export similarity``: one Python file for each submitted program, with the starter and the reference."""

import ast
import json
from pathlib import Path

import pytest

from tests.testkit import mirror
from tests.testkit.instructor import LAB, SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.mirror_modules import MODULES, PROGRAM
from tests.testkit.tiny import ADD, DOUBLE

pytestmark = pytest.mark.slow


def export(instructor, lab="90"):
    instructor.grade()
    printed = instructor.run("export", "similarity", "grades", "--lab", lab, "--to", "out")
    return printed, {path.name: path.read_text() for path in Path("out/submissions").iterdir()}


def test_a_file_has_only_the_students_own_code_as_plain_python(instructor):
    instructor.submit("ada", ex1=f"!ls\n{ADD}")
    instructor.submit("blank")
    instructor.submit("broken", ex1=ADD + "\n(")
    printed, files = export(instructor)
    assert sorted(files) == ["_reference.py", "ada.py", "broken.py"]
    assert ast.dump(ast.parse(files["ada.py"])) == ast.dump(ast.parse(f"pass\n{ADD}"))
    assert ("left out: blank" in printed, "! broken.py has a syntax error" in printed) == (True, True)
    starter = Path("out/starter/starter.py").read_text()
    for cell in instructor.lab.exercises.values():
        assert (cell.released.strip() in starter, cell.solved.strip() in starter) == (True, False)
        assert cell.solved.strip() in files["_reference.py"]
    again = instructor.run("export", "similarity", "grades", "--lab", "90", "--to", "out", status=2)
    assert "already exists" in again


def test_file_names_are_plain_and_distinct(instructor):
    for student in ("Ann Lee", "Ann_Lee", "_reference"):
        instructor.submit(student, ex2=f"{DOUBLE}\n# {student}!")
    printed, files = export(instructor)
    assert sorted(files) == ["Ann_Lee.py", "Ann_Lee_.py", "_reference.py", "_reference_.py"]
    assert ("# Ann Lee!" in files["Ann_Lee.py"], "Ann_Lee.py is the code of Ann Lee." in printed) == (
        True,
        True,
    )


@pytest.mark.parametrize(
    ("origin", "name"), [({"group": "A"}, "A.py"), ({"service": "gradescope"}, "ada.py")]
)
def test_a_group_is_exported_once_and_a_copy_separately(instructor, origin, name):
    for student in ("ada", "ben"):
        instructor.submit(student, "2027-02-01 12:00:07", **SOLVED)
        write_files("submitted", {f"{student}/.{LAB}.json": json.dumps(origin)})
    instructor.submit("copy", "2027-02-01 12:00:07", **SOLVED)
    printed, files = export(instructor)
    assert set(files) == {"_reference.py", name, "copy.py"}
    assert f"{name} is the code of ada, ben." in printed


def test_a_projects_modules_are_joined_into_one_file(instructor, tmp_path):
    instructor.lab = mirror.copy_project(tmp_path / "project")
    files = {f"{mirror.NAME}.ipynb": mirror.notebook(instructor.lab), **PROGRAM}
    write_files(Path("submitted", "ada", mirror.NAME), files)
    text = export(instructor, "91")[1]["ada.py"]
    assert len(PROGRAM) > len(MODULES) > 0
    assert [name for name, source in PROGRAM.items() if source.strip() not in text] == []
