"""coverage.py reports on a student's real files, and reports still name those files without their folder."""

import json
import shutil

import pytest

from tests.labkit.course.own_test_folder import PYTEST, lab  # noqa: F401
from tests.testkit.mirror import FILE, NAME, REFERENCE, line_of, notebook
from tests.testkit.mirror_modules import with_addition
from tests.testkit.project_folders import python

pytestmark = pytest.mark.slow
PROGRAM = with_addition("if amount < 0:\n        raise ValueError(amount)")
NEVER_RUN = line_of(PROGRAM["accounts.py"], "raise ValueError")


def save(folder, files):
    for name, text in files.items():
        (folder / name).write_text(text)


def missing_lines(place, course, *command):
    """Run `command` under coverage in `place`, and return the lines that did not run in each file."""
    done = python(place, "-m", "coverage", "run", f"--include={course}/*", *command)
    assert done.returncode == 0, done.stdout + done.stderr
    report = python(place, "-m", "coverage", "json", "-o", "-")
    assert (report.returncode, report.stderr) == (0, ""), report.stdout
    return {place / name: file["missing_lines"] for name, file in json.loads(report.stdout)["files"].items()}


@pytest.mark.parametrize("command", [PYTEST, ("-m", "labkit", "check", "91", "--budget", "small")])
@pytest.mark.parametrize("start", ["lab", "course"])
def test_the_main_file_and_its_modules_have_their_own_line_numbers(lab, start, command):
    folder, course = lab.lab.folder, lab.lab.root
    save(folder, PROGRAM)
    missing = missing_lines(folder if start == "lab" else course, course, *command)
    assert (missing[folder / FILE], missing[folder / "accounts.py"]) == ([], [NEVER_RUN])


def test_two_projects_may_have_modules_of_the_same_name(lab):
    folder, course = lab.lab.folder, lab.lab.root
    save(folder, PROGRAM)
    other = shutil.copytree(folder, folder.with_name("92_other"))
    (other / "test_mirror.py").rename(other / "test_other.py")
    save(other, {"accounts.py": "\n" + PROGRAM["accounts.py"]})
    missing = missing_lines(course, course, *PYTEST)
    assert (missing[folder / "accounts.py"], missing[other / "accounts.py"]) == ([NEVER_RUN], [NEVER_RUN + 1])


def test_cells_are_left_out_of_the_report(lab):
    folder = lab.lab.folder
    save(folder, {f"{NAME}.ipynb": notebook(lab, REFERENCE, above=["LIMIT = 3"])})
    assert missing_lines(folder, folder, *PYTEST).keys() == {folder / "given.py", folder / "test_mirror.py"}


def test_a_failing_test_names_a_module_without_its_folder(lab):
    save(lab.lab.folder, with_addition("raise ValueError(amount)"))
    assert f"  accounts.py, line {NEVER_RUN - 1}, in added: raise" in python(lab.lab.folder, *PYTEST).stdout
