"""A handout has the notes that its labs link to, and keeps them up to date."""

import re
import subprocess

import pytest

from grading.content.course import ROOT
from grading.teaching.handouts.handout import hand_out
from labkit.support.errors import CourseError
from tests.grading.teaching.handout_folders import labs_in
from tests.testkit.instructor import write_files
from tests.testkit.tiny import copy_course
from tests.testkit.updates import lay

PAGE = "labs/notes/90_tiny.md"


def notes_in(course):
    return {path.name[:2] for path in course.glob("labs/notes/**/*.*")}


def dead_links(page):
    links = re.findall(r"\]\(([\w./]+\.(?:md|svg|ipynb))[#)]", page.read_text(encoding="utf-8"))
    return [link for link in links if not (page.parent / link).exists()]


@pytest.mark.slow
@pytest.mark.parametrize(("id", "notes"), [("24", {"04"}), ("25", {"09", "10"}), ("26", {"10", "12"})])
def test_a_project_comes_with_its_notes_but_not_their_labs(tmp_path, id, notes):
    handout, mine = tmp_path / "handout", tmp_path / "mine"
    list(hand_out(ROOT, handout, ["00"], []))
    lay(handout, mine)
    assert notes_in(mine) == set()
    assert "Changes to labs" not in "\n".join(hand_out(ROOT, handout, [id], []))
    lay(handout, mine)
    assert labs_in(mine) == ["00", id]
    assert notes_in(mine) == notes
    for page in [*mine.glob("labs/**/*.md"), *mine.glob(f"labs/{id}_*/*.ipynb")]:
        assert dead_links(page) == [], page


def test_corrected_notes_are_reported_and_reach_the_student(tmp_path):
    root, handout, mine = copy_course(tmp_path).lab.root, tmp_path / "handout", tmp_path / "mine"
    for text in ("First", "Corrected"):
        write_files(root, {PAGE: text})
        messages = list(hand_out(root, handout, [], []))
        lay(handout, mine)
        assert (mine / PAGE).read_text() == text
    assert f"  changed {PAGE}" in messages


def test_untracked_notes_stop_a_handout(tmp_path):
    root = copy_course(tmp_path).lab.root
    subprocess.run(["git", "init", "-q"], cwd=root, check=True)
    subprocess.run(["git", "add", "."], cwd=root, check=True)
    write_files(root, {PAGE: "Notes"})
    with pytest.raises(CourseError, match="90_tiny.md looks like part of a lab"):
        list(hand_out(root, tmp_path / "handout", [], []))
