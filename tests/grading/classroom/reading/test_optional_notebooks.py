"""Work in an optional notebook costs no points, raises no flag, and does not make a lab late."""

from datetime import UTC, datetime
from pathlib import Path

import pytest
from nbformat.v4 import new_code_cell

from grading.__main__ import main
from grading.classroom.configuration.weights import Weights
from grading.classroom.examining.grade import work_of
from grading.classroom.reading.submissions import Location, read_submission
from grading.content.course import open_lab
from grading.untrusted.judge import LabJudge
from tests.testkit.instructor import write_files
from tests.testkit.sample_class import cells_of, save, with_answers

pytestmark = pytest.mark.slow

NRW = "05a_nrw.ipynb"
ABD = "05b_abd.ipynb"
SLOPPY = "05c_sloppy.ipynb"
ON_TIME = datetime(2027, 2, 1, 12, tzinfo=UTC)
LATE = datetime(2027, 2, 9, 12, tzinfo=UTC)


@pytest.fixture
def notebooks():
    return with_answers(open_lab("05"), lambda cell: cell.solved)


def cell(notebooks, id):
    return next(cell for cell in cells_of(notebooks) if cell["id"] == id)


def read(folder, *optional):
    lab = Weights(optional).apply(open_lab("05"))
    return read_submission(Location("ada", lab.name, lab.id, folder / lab.name), lab)


def submit(notebooks, folder, *optional):
    save(notebooks, folder / "05_quorums")
    return read(folder, *optional)


def passes(submission, question):
    lab = submission.lab
    program = work_of(submission, lab).program(question)
    name = next(check.name for check in lab.checks if check.exercise == question)
    return LabJudge(lab, None).verdicts(program, {name}, lambda _: "0", "small")[0].passed


def test_a_syntax_error_is_flagged_only_in_a_required_notebook(notebooks, tmp_path):
    cell(notebooks, "ex-05-11")["source"] += "\n    if"
    assert submit(notebooks, tmp_path, SLOPPY).doubt == ""
    assert "5.11 has a syntax error" in read(tmp_path, NRW).doubt


def test_its_code_does_not_reach_a_required_answer(notebooks, tmp_path):
    notebooks[NRW]["cells"].append(new_code_cell("Replica = None"))
    assert passes(submit(notebooks, tmp_path, NRW), "5.6")


def test_a_helper_that_use_answers_brings_is_kept(notebooks, tmp_path):
    cell(notebooks, "ex-05-6")["source"] += "\ndef helper(): pass"
    answer = cell(notebooks, "ex-05-11")
    head, quotes, body = answer["source"].rpartition('"""')
    answer["source"] = f"{head}{quotes}\n    helper(){body}"
    assert passes(submit(notebooks, tmp_path, ABD), "5.11")


def test_a_required_answer_that_was_moved_into_it_is_graded_and_flagged(notebooks, tmp_path):
    answer = cell(notebooks, "ex-05-6")
    notebooks[ABD]["cells"].remove(answer)
    notebooks[NRW]["cells"].append(answer)
    assert passes(submit(notebooks, tmp_path, NRW), "5.6")
    answer["source"] += "\n    if"
    assert "5.6 has a syntax error" in submit(notebooks, tmp_path, NRW).doubt


def test_only_required_work_makes_a_home_directory_late(notebooks, tmp_path, monkeypatch):
    files = {"course.toml": '[course]\noptional = ["05c"]', "home/ada/.bashrc": ""}
    monkeypatch.chdir(write_files(tmp_path, files))
    Path("home/ada/distributed-systems/.labkit").mkdir(parents=True)
    saved = {SLOPPY: LATE}
    monkeypatch.setattr("grading.lms.downloads.homes._changed", lambda path: saved.get(path.name, ON_TIME))

    def collect():
        save(notebooks, Path("home/ada/distributed-systems/labs/05_quorums"))
        assert main(["collect", "home", "--lab", "05"]) == 0
        return read(Path("submitted/ada"), SLOPPY)

    assert collect().handed_in == ON_TIME
    saved[NRW] = LATE  # saved again, with the same answers
    cell(notebooks, "ex-05-11")["source"] += "\n    return"
    assert collect().handed_in == ON_TIME
    cell(notebooks, "ex-05-1")["source"] += "\n    return"
    assert collect().handed_in == LATE


def test_a_home_directorys_time_follows_a_change_of_the_optional_notebooks(notebooks, tmp_path, monkeypatch):
    monkeypatch.chdir(write_files(tmp_path, {"home/ada/course/.labkit/lock": ""}))
    save(notebooks, Path("home/ada/course/labs/05_quorums"))
    monkeypatch.setattr(
        "grading.lms.downloads.homes._changed", lambda path: LATE if path.name == SLOPPY else ON_TIME
    )

    def collect(*optional):
        Path("course.toml").write_text(f"[course]\noptional = {[name[:3] for name in optional]}")
        assert main(["collect", "home", "--lab", "05"]) == 0
        return read(Path("submitted/ada"), *optional)

    assert collect().handed_in == LATE
    assert collect(SLOPPY).handed_in == ON_TIME
    assert "no longer optional; collect it again" in read(Path("submitted/ada")).doubt
    submission = collect()
    assert (submission.handed_in, submission.doubt) == (LATE, "")


@pytest.mark.parametrize("settings", ["", "[points]\n1.1 = 3"])
def test_a_notebook_that_its_author_made_optional_needs_no_setting(settings, tmp_path, monkeypatch):
    lab = open_lab("01")
    notebooks = with_answers(lab, lambda cell: cell.solved)
    notebooks["01b_ray.ipynb"]["cells"].append(new_code_cell("import ray\nReply = None\nif"))
    monkeypatch.chdir(write_files(tmp_path, {"home/ada/course/.labkit/lock": "", "course.toml": settings}))
    save(notebooks, Path("home/ada/course/labs", lab.name))
    monkeypatch.setattr(
        "grading.lms.downloads.homes._changed", lambda path: LATE if path.name == "01b_ray.ipynb" else ON_TIME
    )
    assert main(["collect", "home", "--lab", "01"]) == 0
    submission = read_submission(Location("ada", lab.name, lab.id, Path("submitted/ada", lab.name)), lab)
    assert (submission.handed_in, submission.doubt) == (ON_TIME, "")
    assert passes(submission, "1.7")
