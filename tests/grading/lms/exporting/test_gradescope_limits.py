"""Large Gradescope exports, and the autograder's deadline and due dates."""

import json
import tracemalloc
from pathlib import Path

import pytest
import yaml

from grading.content import course
from grading.lms import autograder
from grading.untrusted import remote_judge
from grading.untrusted.limits import Limits
from tests.grading.lms.collect_runs import METADATA, download, full, graded  # noqa: F401
from tests.testkit.instructor import SOLVED, instructor, write_files, write_zip  # noqa: F401
from tests.testkit.tiny import ADD

pytestmark = pytest.mark.slow

RESULTS = (
    "  :results:\n    output: |-\n      :history:\n\n      ...\n  :history:\n{attempts}  :score: 0.0\n...\n"
)
ATTEMPT = f"  - :created_at: 2020-01-01 00:00:00 Z\n    :results:\n      output: {'x' * 25_000}\n"
SCORES = {"zoe@example.edu": 6, "ann@example.edu": 6, "bo@example.edu": 3}


def export(notebook, metadata):
    files = {f"export/submission_{number}/x.ipynb": notebook for number in (301, 302)}
    return files | {"export/submission_metadata.yml": metadata}


def test_the_results_of_earlier_attempts_are_not_held_in_memory(instructor, download, full):
    metadata = METADATA.replace("  :score: 0.0\n", RESULTS.format(attempts=ATTEMPT * 1000))
    source = download(export(full, metadata))
    tracemalloc.start()
    try:
        instructor.run("collect", source)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < len(metadata) / 3
    assert graded(instructor) == SCORES


@pytest.mark.parametrize("limit", ["BYTES_MAX", "KEPT_BYTES_MAX"])
def test_metadata_over_a_limit_is_refused_with_a_remedy(instructor, download, full, monkeypatch, limit):
    monkeypatch.setattr(f"grading.lms.attribution.gradescope_metadata.{limit}", 200)
    printed = instructor.run("collect", download(export(full, METADATA)), status=2)
    assert " 200" in printed
    assert "remove :results and :history" in printed


def test_an_export_that_is_still_packed_inside_a_folder_is_refused_with_a_remedy(instructor, full):
    Path("in").mkdir()
    metadata = METADATA.replace("  :score: 0.0\n", RESULTS.format(attempts=ATTEMPT))
    write_zip("in/submissions.zip", export(full, metadata))
    assert "Pass Gradescope's zip file itself" in instructor.run("collect", "in", status=2)
    instructor.run("collect", "in/submissions.zip")
    assert graded(instructor) == SCORES


def test_an_alias_may_refer_to_the_history(instructor, download, full):
    entries = yaml.load(METADATA, yaml.BaseLoader)
    for entry in entries.values():
        entry[":history"] = [{":submitters": entry[":submitters"]}]
    instructor.run("collect", download(export(full, yaml.dump(entries))))
    assert graded(instructor) == SCORES


@pytest.fixture
def run(instructor, monkeypatch):
    """Return a function that runs the autograder in this process, and returns its results."""
    root = instructor.lab.lab.root
    monkeypatch.setattr(autograder, "ROOT", root)
    monkeypatch.setattr(autograder, "open_lab", lambda id: course.open_lab(id, root))
    monkeypatch.setattr(autograder, "all_labs", lambda: ["90"])

    def run(answers, settings="", users=(), timeout=10):
        about = {"created_at": "2027-02-02T12:00:00-07:00", "users": users}
        about["assignment"] = {"due_date": "2027-02-01T23:00:00-07:00"}
        write_files(root, {"course.toml": settings, "course-secret": "hush"})
        files = {
            "submission_metadata.json": json.dumps(about),
            "submission/a.ipynb": instructor.notebook(**answers),
        }
        assert autograder.run("90", Path(write_files("base", files)).resolve(), timeout) == 0
        return json.loads(Path("base/results/results.json").read_text())

    return run


@pytest.mark.parametrize("due", ["", "[labs.90]\ndue = 2027-02-01T23:00:00-07:00"])
@pytest.mark.parametrize(("days", "score"), [((1, 4), 6), ((1, 1), 3)])
def test_the_latest_due_date_in_the_group_counts(run, due, days, score):
    users = [{"name": "A", "assignment": {"due_date": f"2027-02-0{day}T23:00:00-07:00"}} for day in days]
    assert run(SOLVED, f"[late]\npercent_per_day = 50\n{due}", users)["score"] == score


def test_work_that_needs_a_newer_python_gets_no_results(instructor, run, monkeypatch, capsys):
    monkeypatch.setattr("grading.classroom.examining.grade.needed_python", lambda *_: "3.99")
    with pytest.raises(AssertionError, match="1 == 0"):
        run(SOLVED)
    assert "graded with Python 3.99" in capsys.readouterr().out
    assert not Path("base/results/results.json").exists()


def test_a_slow_submission_keeps_its_points_before_the_timeout(run, monkeypatch):
    run_check = remote_judge.run_check

    def run_check_late(check, program, **options):
        """Advance the clock of the slow checks, because a short timeout would also limit the start-up."""
        if check.exercise != "90.1":
            program.meter._check_started_at -= 24
        return run_check(check, program, **options)

    monkeypatch.setattr(remote_judge, "run_check", run_check_late)
    head, _, body = SOLVED["ex2"].partition(":\n")
    slow = f"{head}:\n    while True: pass\n{body}"
    results = run({"ex1": ADD, "ex2": slow}, timeout=1)
    assert results["score"] == 3
    assert "time limit" in results["output"]
    assert "ran for more than 24 s" in results["output"]


def test_a_timeout_that_gradescope_does_not_offer_is_refused(instructor):
    command = ["export", "autograder", "--lab", "90", "--to", "upload", "--timeout"]
    assert "allows 1 to 40 minutes" in instructor.run(*command, 41, status=2)


def test_the_wall_clock_limit_does_not_make_stored_grades_stale():
    assert repr(Limits()) == "Limits(check_s=300, submission_s=1800)"
