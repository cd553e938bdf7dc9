"""An author cannot build an edited exercise without saying whether its requirements changed."""

import pytest

from grading.authoring.build import stale_files
from grading.content.course import open_lab
from labkit.course.update.revisions import read_revisions
from labkit.support.errors import CourseError
from tests.testkit.instructor import instructor  # noqa: F401


@pytest.fixture
def edited(instructor):
    """The instructor, after editing the docstring of exercise 90.1."""
    (path,) = instructor.lab.files("source")
    before, marker, after = path.read_text().partition("exercise=90.1")
    path.write_text(before + marker + after.replace('"""', '"""Now: ', 1))
    return instructor


def test_an_unclassified_edit_fails_the_build_and_writes_nothing(edited):
    folder = edited.lab.lab.folder
    before = {path: path.read_bytes() for path in folder.iterdir() if path.is_file()}
    assert "build 90 --reworded 90.1" in edited.run("build", "90", status=2)
    assert {path: path.read_bytes() for path in before} == before
    with pytest.raises(CourseError, match=r"edited since the last build: 90\.1\n"):
        stale_files(open_lab("90", edited.lab.lab.root))


@pytest.mark.parametrize(("kind", "note"), [("reworded", ""), ("relaxed", ""), ("changed", 'Say "é".')])
def test_the_classification_is_recorded_once(edited, kind, note):
    edited.run("build", "90", f"--{kind}", "90.1", *filter(None, [note]))
    edited.run("build", "90")
    revisions = read_revisions(edited.lab.lab.folder)
    assert [(one.kind, one.note) for one in revisions["90.1"][1:]] == [(kind, note)]
    assert len(revisions["90.2"]) == 1


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--reworded", "90.1", "90.2"], "'90.2' is not an edited exercise"),
        (["--reworded", "90.1", "--relaxed", "90.1"], "named twice"),
        (["--changed", "90.1", " "], "is empty"),
        (["--check", "--reworded", "90.1"], "--check writes nothing"),
    ],
)
def test_a_wrong_classification_is_an_error(edited, flags, message):
    assert message in edited.run("build", "90", *flags, status=2)


def test_editing_only_the_solution_needs_no_classification(instructor):
    (path,) = instructor.lab.files("source")
    assert "return 2 * number" in path.read_text()
    path.write_text(path.read_text().replace("return 2 * number", "return number + number"))
    instructor.run("build", "90")
    assert len(read_revisions(instructor.lab.lab.folder)["90.2"]) == 1
