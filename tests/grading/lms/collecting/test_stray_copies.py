"""A draft or a backup never replaces a student's work, or changes its time, without a flag."""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.grading.classroom.module_submissions import WRONG, graded, teacher  # noqa: F401
from tests.grading.lms.untidy_class import COURSE, c, write, zipped  # noqa: F401
from tests.testkit.instructor import FORGETFUL, LAB, SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.mirror import NAME, notebook
from tests.testkit.mirror_modules import PROGRAM

pytestmark = pytest.mark.slow

MARK = {"ada/course/.labkit/x": ""}


def with_cell(text, source):
    book = json.loads(text)
    book["cells"].insert(3, {"id": "own", "cell_type": "code", "source": source, "metadata": {}})
    return json.dumps(book)


@pytest.mark.parametrize("stray", ["notes/draft.ipynb", f"backup/{LAB}.ipynb", "a.ipynb"])
@pytest.mark.parametrize("first", [SOLVED["ex1"], FORGETFUL], ids=["more answers", "other answers"])
def test_the_notebook_in_the_course_folder_counts(c, stray, first):
    draft = c.instructor.notebook(ex1=first, ex2=SOLVED["ex2"])
    c.collect({f"ada/{COURSE}": c.half, f"ada/{stray}": draft, "ben/a.ipynb": c.full} | MARK)
    assert c.scores() == {"ada": 3, "ben": 6}
    assert f"ada/{stray} was not collected: it differs from ada/{COURSE}" in c.flags()["ada"]
    assert [path.read_text() for path in Path("submitted/ada").rglob("*.ipynb")] == [c.half]


def test_work_outside_an_untouched_course_is_graded_and_flagged(c):
    c.collect({f"ada/{COURSE}": c.blank, "ada/mine.ipynb": c.full, "ben/a.ipynb": c.full})
    assert c.scores()["ada"] == 6
    assert "has no answers, so ada/mine.ipynb was collected" in c.flags()["ada"]


@pytest.mark.parametrize("is_zipped", [False, True])
@pytest.mark.parametrize(
    ("main", "stray"),
    [("a.ipynb", "draft.ipynb"), (f"{LAB}.ipynb", f"old/{LAB}.ipynb"), (COURSE, f"old/{COURSE}")],
)
def test_a_copy_with_more_answers_is_flagged(c, main, stray, is_zipped):
    files = {main: c.half, stray: c.full}
    upload = (
        {"leeada_48001_9001_a.zip": zipped(files)} if is_zipped else {f"ada/{k}": v for k, v in files.items()}
    )
    c.collect(upload | {"ben.ipynb": c.full})
    (flags,) = c.flags().values()
    assert f"{stray} looks like a copy of" in flags


def test_grade_flags_copies_that_differ_only_in_a_helper_or_displace_the_original(c):
    files = {
        f"ada/{LAB}/a.ipynb": with_cell(c.full, "N = 1"),
        f"ada/{LAB}/b.ipynb": with_cell(c.full, "N = 2"),
    }
    write(files | {f"ben/{LAB}/{LAB}.ipynb": c.half, f"ben/{LAB}/draft.ipynb": c.full}, "submitted")
    assert ["the same notebook with different answers" in c.flags()[name] for name in ("ada", "ben")] == [
        True
    ] * 2


def test_a_backup_made_later_does_not_set_the_time(c, monkeypatch):
    def changed(path):
        return datetime(2027, 2, 9 if "backup" in path.parts else 1, tzinfo=UTC)

    monkeypatch.setattr("grading.lms.downloads.homes._changed", changed)
    files = {f"ada/{COURSE}": c.full, f"ada/backup/{COURSE}": c.full, "ada/backup/course/.labkit/x": ""}
    c.collect(files | MARK, source="home")
    assert Path("submitted/ada", LAB, "timestamp.txt").read_text().startswith("2027-02-01")
    assert (c.scores(), c.flags()) == ({"ada": 6}, {})


@pytest.mark.parametrize("folder", ["backup", "old"])
def test_a_stray_module_does_not_replace_the_projects(teacher, folder):
    own = {f"{NAME}.ipynb": notebook(teacher.lab)} | PROGRAM
    files = {f"ada/course/labs/{NAME}/{name}": text for name, text in own.items()}
    write_files("in", files | {f"ada/{folder}/{name}": text for name, text in WRONG.items()})
    teacher.run("collect", "in", "--student", "ada")
    score, flags = graded(teacher)["ada"]
    assert score == 10
    assert f"ada/{folder}/accounts.py was not collected: it differs" in flags
