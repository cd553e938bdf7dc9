"""The source format of projects, and the files that ``build`` generates from it."""

import pytest

from grading.authoring.build import stale_files, verify_notebooks
from grading.content.course import open_lab
from grading.content.lint import SourceError, style_warnings
from grading.teaching.handouts.handout import hand_out
from labkit.course.program.projects.project import project_of
from labkit.course.program.reference_solutions import course_answer
from labkit.course.update.course_files import learners_files
from labkit.course.update.folder import update
from tests.testkit.mirror import FILE, NAME, REFERENCE, copy_project

SECRET = "self.tell_mirror(Action.STORE)"


@pytest.fixture
def lab(tmp_path):
    return copy_project(tmp_path)


def files_with_the_solution(folder):
    return [
        path.name for path in folder.rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()
    ]


def test_students_get_the_starter_and_only_the_solved_notebook_has_the_reference(lab):
    project = project_of(lab.lab)
    assert (project.file, project.classes, project.milestones) == (
        FILE,
        ["Server", "Mirror"],
        ["91.1", "91.2"],
    )
    assert project.starter == lab.released["ex-91-1"]
    assert (lab.points, list(lab.lab.hints()), stale_files(lab)) == (
        {"91.1": 4, "91.2": 6},
        ["91.1", "91.2"],
        [],
    )
    assert files_with_the_solution(lab.lab.folder) == []
    assert SECRET in lab.notebooks(solved=True)[f"{NAME}.ipynb"]
    assert course_answer(lab.lab, "91.2") == REFERENCE.strip()


def test_a_handout_has_the_solution_only_once_it_is_released(lab, tmp_path):
    (lab.lab.folder / FILE).write_text(REFERENCE)  # the instructor has tried the project
    list(hand_out(lab.lab.root, tmp_path / "handout", ["91"], []))
    assert files_with_the_solution(tmp_path / "handout") == []
    list(hand_out(lab.lab.root, tmp_path / "handout", [], ["91"]))
    assert files_with_the_solution(tmp_path / "handout") == ["answers.json"]


def test_an_update_never_touches_the_students_file(lab, tmp_path):
    course, mine = lab.lab.root, tmp_path / "mine" / "labs" / NAME / FILE
    list(update(course, tmp_path / "mine", "1"))
    mine.write_text("# my work")
    (lab.lab.folder / FILE).write_text(REFERENCE)
    assert f"labs/{NAME}/{FILE}" not in learners_files(course)
    list(update(course, tmp_path / "mine", "2"))
    (lab.lab.folder / FILE).unlink()
    list(update(course, tmp_path / "mine", "3"))
    assert mine.read_text() == "# my work"


@pytest.mark.parametrize(
    ("file", "old", "new", "finding"),
    [
        ("source.py", 'raise NotImplementedError("Exercise 91.2: write the mirror")', "pass", "class Mirror"),
        ("source.py", "Exercise 91.2: write", "Exercise 91.7: write", "class Mirror needs"),
        ("source.py", "class Server(", '@exercise("91.1")\nclass Server(', "remove @exercise"),
        ("source.py", "# %% check=91.2", "# %% project=other.py\n\n# %% check=91.2", "the only exercise"),
        ("source.py", "project=mirror.py", "project=mirror", "unknown cell marker"),
        pytest.param("programs/reference.py", REFERENCE, "", "solution: it is missing", id="no reference"),
        ("programs/reference.py", "class Copy:", "class Copy", "reference.py, line 23: SyntaxError"),
    ],
)
def test_the_linter_explains_a_mistake_in_the_source(lab, file, old, new, finding):
    path = lab.own / file
    path.write_text(path.read_text().replace(old, new))
    with pytest.raises(SourceError, match=finding):
        open_lab("91", lab.lab.root).notebooks()


def test_a_milestone_without_hints_is_a_matter_of_style(lab):
    path = lab.own / "source.py"
    path.write_text(path.read_text().replace("# %% hints=91.2", "# %% [markdown]"))
    (warning,) = style_warnings([path])
    assert "exercise 91.2 has no hints" in warning


@pytest.mark.slow
def test_the_notebook_runs_solved_and_as_handed_out(lab):
    (lab.lab.folder / FILE).write_text("class Server: 'a file that the instructor left here'; x = 1")
    assert list(verify_notebooks(lab)) == []
    handed_out = (lab.lab.root / "build" / "executed" / "released" / f"{NAME}.ipynb").read_text()
    assert handed_out.count("No result yet: this needs exercise 91.1, which is not written.") == 3
