"""In an IPython shell: suggested commands work, and checks compare the session with the saved file."""

import re
import shutil

import pytest

from grading.authoring.stored import ProgramAnswer, answers_in
from grading.content.course import open_lab
from labkit.course.files.cell_kinds import exercise_of
from labkit.course.files.notebook_file import read_notebook
from labkit.support.errors import CourseError
from tests.labkit.course.first_lab import LAB, ROOT, SETUP, course, solutions  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401
from tests.testkit.repeats import last_of_each_lab, sampled

NO_REPLAY = ("00_start_here", "05a_nrw")  # their reports suggest replay, which they do not import
NOTEBOOKS = {
    path.stem: path
    for path in sorted(ROOT.glob("labs/[0-9]*/*.ipynb"))
    if path.stem not in ("00b_debugging", "01b_ray", "07c_experiment")  # they have no check
}
TYPED = re.compile(r"\b(?:replay|debug|hint|solution|check|progress|use_answers)\([^()]*\)")


def setup_of(path):
    """Return the id and source of the notebook's setup cell."""
    return next((cell.id, cell.source) for cell in read_notebook(path) if cell.id.startswith("setup"))


@pytest.mark.slow
@pytest.mark.parametrize("name", sampled(NOTEBOOKS, [*NO_REPLAY, *last_of_each_lab(NOTEBOOKS)]))
def test_commands_suggested_by_a_report_work_in_its_notebook(shell, course, name, monkeypatch):
    """Run each notebook's first check three times on a wrong answer, then every command it suggests."""
    path = NOTEBOOKS[name]
    shutil.copytree(ROOT / "grading", course / "grading", dirs_exist_ok=True)  # for its prerequisites
    monkeypatch.chdir(course / "labs" / path.parent.name)
    check = next(cell for cell in read_notebook(path) if cell.id.startswith("check-"))
    shell.run(setup_of(path)[1], setup_of(path)[0])
    for answer in wrong_answers(path.stem[:2], exercise_of(check.id))[:1]:
        for section in answer.sections:
            shell.run(section.source, f"ex-{path.stem[:2]}-1" if isinstance(answer, ProgramAnswer) else None)
    for _ in range(3):
        said = shell.run(check.source, check.id)
    typed = TYPED.findall(said)
    assert typed
    assert path.stem not in NO_REPLAY or typed[1].startswith("replay(")
    for line in typed:
        shell.run(line)


def wrong_answers(id, question):
    """The wrong answers to one exercise. Those that name one of its own checks come first."""
    lab = open_lab(id)
    found = [answer for file in lab.files("wrong") for answer in answers_in(lab, file)]
    own = {check.name for check in lab.checks if check.exercise == question}
    found = [answer for answer in found if answer.exercises == (question,) and answer.rejected_by]
    return sorted(found, key=lambda answer: not answer.rejecting & own)


@pytest.mark.slow
def test_the_command_suggested_by_an_error_works(shell):
    shell.run(setup_of(ROOT / "labs" / LAB / f"{LAB}.ipynb")[1] + "\nfrom labkit import solution")
    with pytest.raises(CourseError) as refused:
        shell.run('solution("1.1")')
    (line,) = TYPED.findall(str(refused.value))
    shell.run(line)
    assert "EchoReply" in shell.run('solution("1.1")')


@pytest.mark.slow
def test_a_cell_with_a_magic_that_ran_before_importing_labkit_is_part_of_the_program(shell):
    shell.run("%%time\ndef told(request):\n    return request.text")
    shell.run(SETUP)
    shell.run(solutions()["1.1"].replace("request.text", "told(request)"))
    said = shell.run('check("1.1")')
    assert said.startswith("✓")
    assert "!" not in said


# -- given.py ------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("told", ["cell", "file", "nothing"])
def test_a_missing_given_py_error_names_its_location_and_the_command(shell, course, monkeypatch, told):
    """If the kernel starts in another folder, the cell id or file name identifies the lab."""
    elsewhere = course / "my notebooks"
    elsewhere.mkdir()
    monkeypatch.chdir(elsewhere)
    id, setup = setup_of(ROOT / "labs" / LAB / f"{LAB}.ipynb")
    if told == "file":
        (elsewhere / "01_mine.ipynb").write_text("{}")
        monkeypatch.setenv("JPY_SESSION_NAME", str(elsewhere / "01_mine.ipynb"))
    with pytest.raises(ModuleNotFoundError, match=r"There is no given\.py in .*my notebooks") as refused:
        shell.run(setup, id if told == "cell" else None)
    if told == "nothing":
        assert f"among the folders in {course / 'labs'}. Change to that folder with %cd" in str(refused.value)
    else:
        assert "my notebooks; it is" in str(refused.value)
        shell.run(re.search(r"import os; .*", str(refused.value))[0])
        shell.run(setup, id)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["Ada's course", 'a "b"  $HOME {1}', r"back\new"])
def test_the_command_that_finds_given_py_works_for_any_folder_name(shell, tmp_path, monkeypatch, name):
    folder = tmp_path / name / "labs" / LAB
    shutil.copytree(ROOT / "labs" / LAB, folder)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path / name))
    monkeypatch.chdir(tmp_path)
    id, setup = setup_of(folder / f"{LAB}.ipynb")
    with pytest.raises(ModuleNotFoundError) as refused:
        shell.run(setup, id)
    shell.run(str(refused.value).partition("rerun this cell: ")[2])
    assert folder.samefile(".")


# -- without the notebook's file -----------------------------------------------------------------

HELPER = "def told(request):\n    return request.text"
ANSWER = solutions()["1.1"].replace("request.text", "told(request)")


@pytest.mark.slow
def test_without_a_file_a_failure_names_the_helper_that_ran_last(shell):
    shell.run(SETUP, "setup-01-93c39f3e")
    shell.run(HELPER + "\n" + ANSWER, "ex-01-1")
    assert "!" not in shell.run('check("1.1")')
    shell.run(HELPER.replace("text", "text.upper()"), "4b1f0a77")
    assert "! told is defined twice" in shell.run('check("1.1")')


@pytest.mark.slow
def test_a_front_end_without_cell_ids_causes_no_false_warning(shell):
    shell.run(HELPER)
    shell.run(SETUP)
    shell.run(HELPER.replace("text", "text + ''"))
    shell.run(ANSWER)
    assert "!" not in shell.run('check("1.1")')
