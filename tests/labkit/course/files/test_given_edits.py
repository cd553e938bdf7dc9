"""Checks ignore an edit of the given code, and say so. Reordered imports are no edit."""

import json
import subprocess

import pytest

from grading.__main__ import main as grading_main
from grading.authoring.build import build
from grading.content.course import open_lab
from labkit.__main__ import main
from labkit.course.files import given_edits
from labkit.course.files.built_given import GIVEN_RECORD, WORKING_COPY
from labkit.course.files.cell_digests import digest_of
from labkit.course.files.folder import HANDOUT, RECORD
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle
from labkit.support.errors import CourseError
from tests.testkit.instructor import LAB, SOLVED, instructor, write_files  # noqa: F401

TOP = "import os\nfrom labkit import Node, message\n"
NESTED = "def draw():\n    import json\n    import math\n"
ORIGINAL = TOP + NESTED


@pytest.mark.parametrize("name", ["given.py", "given_b_log.py"])
@pytest.mark.parametrize(
    ("text", "is_edited"),
    [
        (ORIGINAL + "import math", True),
        (ORIGINAL + "from collections import deque", True),
        (ORIGINAL + "from collections import *", True),
        (ORIGINAL + "import os as system", True),
        (ORIGINAL + "try:\n    import heapq\nexcept ImportError:\n    heapq = None", True),
        (ORIGINAL + "if True:\n    import heapq", True),
        (ORIGINAL.replace("import os", "from posixpath import os"), True),
        ("from labkit import message\nfrom labkit import Node\nimport os\n" + NESTED, False),
        (TOP + "def draw():\n    import math, json\n", False),
        (ORIGINAL + "import os", False),
    ],
)
def test_imports_in_a_clone_of_the_course(tmp_path, monkeypatch, name, text, is_edited):
    files = {"given.py": ORIGINAL, "given_b_log.py": ORIGINAL, "checks.py": ""}
    write_files(tmp_path / "installed/labs/90_tiny", files)
    write_files(tmp_path / "clone/labs/90_tiny", files | {name: text})
    monkeypatch.setattr(given_edits, "installed_course", lambda: tmp_path / "installed")
    warnings = given_edits.given_warnings(load_lab("90", tmp_path / "clone"), Bundle())
    assert [f"Your edit of {name} was ignored" in warning for warning in warnings] == [True] * is_edited


EDITED = ORIGINAL + "LIMIT = 1\n"
ADAPTED = ORIGINAL + "SET_BY_THE_INSTRUCTOR = 1\n"


@pytest.fixture
def copied_lab(tmp_path, monkeypatch):
    """Return a function that writes lab 90 to a folder that has received the `delivered` versions."""
    write_files(tmp_path / "installed/labs/90_tiny", {"given.py": ORIGINAL, "checks.py": "A = 1"})
    monkeypatch.setattr(given_edits, "installed_course", lambda: tmp_path / "installed")

    def write(given, *delivered, checks="A = 1"):
        if not delivered:
            return Lab("90", write_files(tmp_path / "team", {"given.py": given, "checks.py": checks}))
        name, digests = "labs/90_tiny/given.py", [digest_of(text) for text in delivered]
        record = {"known": {name: {"": digests}}, "delivered": {name: digests[-1]}}
        write_files(tmp_path / "mine", {name: given, RECORD: json.dumps(record)})
        return load_lab("90", tmp_path / "mine")

    return write


def checked_code(lab):
    bundle = Bundle(lab.given_source)
    return given_edits.as_graded(lab, bundle).given, " ".join(given_edits.given_warnings(lab, bundle))


@pytest.mark.parametrize("delivered", [(), (ORIGINAL,), (ADAPTED, ORIGINAL)])
def test_the_installed_original_replaces_an_edited_file(copied_lab, delivered):
    given, warning = checked_code(copied_lab(EDITED, *delivered))
    assert (given, "Your edit of given.py was ignored" in warning) == (ORIGINAL, True)


def test_an_instructors_edition_is_no_edit(copied_lab):
    assert checked_code(copied_lab(ADAPTED, ORIGINAL, ADAPTED)) == (ADAPTED, "")


def test_an_edited_file_whose_original_is_not_installed_cannot_be_checked(copied_lab):
    with pytest.raises(CourseError, match=r"given\.py differs from the original.*delete it and run labkit"):
        checked_code(copied_lab(EDITED, ORIGINAL, ADAPTED))


def test_a_standalone_lab_of_another_release_keeps_its_given_code(copied_lab):
    given, warning = checked_code(copied_lab(ADAPTED, checks="A = 2"))
    assert (given, "given.py differs from the original" in warning) == (ADAPTED, True)


def test_an_edit_in_an_earlier_lab_is_ignored_too(copied_lab):
    earlier = copied_lab(EDITED, ORIGINAL)
    lab = Lab("91", write_files(earlier.folder.with_name("91_later"), {"given.py": ""}))
    bundle = Bundle(bases=(("90", Bundle(earlier.given_source)),))
    assert given_edits.as_graded(lab, bundle).bases == (("90", Bundle(ORIGINAL)),)
    assert "Lab 90: Your edit of given.py" in next(given_edits.given_warnings(lab, bundle))


def test_a_file_from_a_handout_is_restored_from_the_handout(tmp_path, monkeypatch):
    write_files(tmp_path, {"labs/90_tiny/given.py": ORIGINAL, HANDOUT: ""})
    monkeypatch.setenv("LABKIT_SOURCE", "handout")
    assert load_lab("90", tmp_path).remedy == "run labkit lab"
    monkeypatch.delenv("LABKIT_SOURCE")
    assert load_lab("90", tmp_path).remedy == "run labkit lab --from HANDOUT"
    monkeypatch.setenv("LABKIT_DEDICATED_HUB", "1")
    assert load_lab("90", tmp_path).remedy == "run labkit lab"


def git(folder, *arguments):
    identity = ["-c", "user.name=Ada", "-c", "user.email=ada@example.invalid"]
    subprocess.run(["git", *identity, *arguments], cwd=folder, capture_output=True, check=True)


@pytest.fixture
def clone(instructor, tmp_path, monkeypatch):
    """A student's clone of a built course, with a solved notebook. The clone is also the installed course."""
    origin, clone = instructor.lab.lab.root, tmp_path / "clone"
    build(instructor.lab)
    write_files(origin, {"grading/__main__.py": "", f"labs/{LAB}/{LAB}.ipynb": instructor.notebook(**SOLVED)})
    for arguments in (["init"], ["add", "."], ["commit", "-m", "Add a lab"], ["clone", ".", clone]):
        git(origin, *arguments)
    monkeypatch.setattr(given_edits, "installed_course", lambda: clone)
    monkeypatch.delenv(WORKING_COPY)
    monkeypatch.chdir(clone / "labs" / LAB)
    return load_lab("90", clone)


def append(lab, text):
    given = lab.folder / "given.py"
    given.write_text(given.read_text() + text)
    return given.read_text()


@pytest.mark.slow
class TestInAClone:
    @pytest.mark.parametrize("command", [["check", "90.1"], ["hand-in"]])
    def test_an_answer_cannot_use_an_added_helper(self, clone, instructor, capsys, command):
        assert main(command) == 0
        assert "given.py" not in capsys.readouterr().out
        append(clone, "def helper(): pass\n")
        answer = "from given import helper\n" + SOLVED["ex1"].replace("):\n", "):\n    helper()\n", 1)
        write_files(clone.folder, {f"{LAB}.ipynb": instructor.notebook(**SOLVED | {"ex1": answer})})
        assert main(command) == 1
        assert "Your edit of given.py was ignored" in " ".join(capsys.readouterr().out.split())

    def test_an_edit_stays_ignored_after_a_commit_and_a_push(self, clone):
        original = clone.given_source
        append(clone, "LIMIT = 1\n")
        git(clone.root, "commit", "-am", "Save my work")
        git(clone.root, "push", "--set-upstream", "origin", "HEAD:mine")
        assert checked_code(clone)[0] == original

    def test_comments_and_line_endings_are_no_edit(self, clone):
        (clone.folder / "given.py").write_text(clone.given_source + "# a comment\n", newline="\r\n")
        assert checked_code(clone)[1] == ""

    def test_an_added_file_is_ignored_even_if_given_imports_it(self, clone):
        original = clone.given_source
        write_files(clone.folder, {"given_mine.py": "LIMIT = 1\n"})
        append(clone, "from given_mine import LIMIT\n")
        given, warning = checked_code(clone)
        assert (given, "given_mine.py did not come with the lab" in warning) == (original, True)

    def test_a_build_releases_an_edit_without_a_commit(self, clone):
        edited = append(clone, "LIMIT = 1\n")
        build(open_lab("90", clone.root))
        assert checked_code(clone) == (edited, "")
        append(clone, "LIMIT = 2\n")
        with pytest.raises(CourseError, match="has changed since the lab was built"):
            checked_code(clone)

    def test_without_git_only_an_edit_stops_the_check(self, clone, monkeypatch):
        monkeypatch.setenv("PATH", "")
        assert checked_code(clone) == (clone.given_source, "")
        append(clone, "LIMIT = 1\n")
        with pytest.raises(CourseError, match=r"undo your edit or copy the file.*grading build 90"):
            checked_code(clone)

    @pytest.mark.parametrize("text", ["", "[]"])
    def test_a_damaged_record_stops_the_check(self, clone, text):
        (clone.folder / GIVEN_RECORD).write_text(text)
        with pytest.raises(CourseError, match=r"\.given\.json is missing or damaged"):
            checked_code(clone)

    def test_an_authors_command_uses_the_working_copy(self, clone):
        edited = append(clone, "LIMIT = 1\n")
        with pytest.raises(SystemExit):
            grading_main(["--help"])
        assert checked_code(clone) == (edited, "")
