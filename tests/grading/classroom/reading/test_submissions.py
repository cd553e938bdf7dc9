"""Finding submissions by name and time: each one gets a row, and every uncertainty is flagged."""

import re
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.classroom.configuration.settings import read_settings
from grading.classroom.reading.notebooks import UNANSWERED
from grading.content.course import CourseLab, open_lab
from labkit.support.errors import CourseError
from tests.grading.classroom.graded_records import grade, lab, points  # noqa: F401
from tests.testkit.grader_steps import find_submissions
from tests.testkit.tiny import ADD, DOUBLE, hand_in

pytestmark = pytest.mark.slow


def test_an_ungradable_submission_gets_a_row_with_the_reason(lab: CourseLab, tmp_path: Path) -> None:
    for student in ("no folder", "empty", "not json", "old"):
        (tmp_path / "submitted" / student).mkdir(parents=True)
    for student in ("empty", "not json", "old"):
        (tmp_path / "submitted" / student / lab.name).mkdir()
    (tmp_path / "submitted" / "not json" / lab.name / f"{lab.name}.ipynb").write_text("{")
    (tmp_path / "submitted" / "old" / lab.name / f"{lab.name}.ipynb").write_text('{"nbformat": 3}')
    (tmp_path / "submitted" / "a file").write_text("")
    link = hand_in(lab, tmp_path, "link")
    link.rename(tmp_path / "elsewhere.ipynb")
    link.symlink_to(tmp_path / "elsewhere.ipynb")
    reasons = {
        who: record["flags"][0] for who, record in grade(lab, tmp_path, "--lab", "90", status=1).items()
    }
    assert {who: reason.partition(":")[0] for who, reason in reasons.items()} == {
        "a file": "a file is not a folder",
        "empty": "nothing handed in",
        "link": "90_tiny.ipynb is not a regular file; hand in the notebook itself",
        "no folder": "nothing handed in",
        "not json": "90_tiny.ipynb is not a notebook",
        "old": "90_tiny.ipynb is not a notebook in Jupyter format version 4. Save it again with JupyterLab.",
    }


def test_the_copy_with_the_most_answers_is_graded_under_any_name(lab: CourseLab, tmp_path: Path) -> None:
    def add(student: str, name: str, **written: str) -> None:
        folder = tmp_path / "submitted" / student / lab.name
        folder.mkdir(parents=True, exist_ok=True)
        hand_in(lab, tmp_path / "drafts" / name, student, **written).rename(folder / name)

    add("renamed", "homework (1).ipynb", ex2=DOUBLE)
    add("copy", "90_tiny.ipynb")
    add("copy", "90_tiny-Copy1.ipynb", ex2=DOUBLE)
    add("two versions", "90_tiny.ipynb", ex2=DOUBLE.replace("2 *", "3 *"))
    add("two versions", "90_tiny (1).ipynb", ex1=ADD, ex2=DOUBLE)
    graded = grade(lab, tmp_path)
    assert {who: (record["score"], record["flags"]) for who, record in graded.items()} == {
        "renamed": (1, []),
        "copy": (1, []),
        "two versions": (
            6,
            ["90_tiny (1).ipynb was graded; 90_tiny.ipynb is the same notebook with different answers"],
        ),
    }


def test_notebooks_are_identified_by_content_even_if_their_names_are_swapped(tmp_path: Path) -> None:
    lab = open_lab("07")
    folder = tmp_path / "ada" / lab.name
    folder.mkdir(parents=True)
    names, texts = zip(*lab.notebooks().items(), strict=True)
    for name, text in zip(reversed(names), texts, strict=True):
        (folder / name).write_text(text)
    (folder / "other.ipynb").write_text(open_lab("01").notebooks()["01_messages_and_failures.ipynb"])
    (found,) = find_submissions(tmp_path, [lab])
    assert [(one.number, one.path.name) for one in found.notebooks] == list(enumerate(reversed(names)))
    blank = UNANSWERED.format("07c_experiment.ipynb, 07b_tunable.ipynb")
    assert found.doubt == f"other.ipynb is a notebook of lab 01, not of lab 07; {blank}"


def test_a_late_submission_gets_the_configured_penalty(lab: CourseLab, tmp_path: Path) -> None:
    settings = '[grading]\nlate = "zero"\n[labs.90]\ndue = 2027-01-01T12:00:00Z\nscale = 2\n'
    (lab.lab.root / "grading" / "course.toml").write_text(settings)
    for student, when in (("ada", "2027-01-01 11:59:00 UTC"), ("bob", "2027-01-01 12:01:00 UTC")):
        path = hand_in(lab, tmp_path, student, ex2=DOUBLE)
        path.with_name("timestamp.txt").write_text(when)
    graded = grade(lab, tmp_path)
    assert [(r["score"], r["penalty"]) for r in graded.values()] == [(2, 0), (2, 2)]


@pytest.mark.parametrize(
    ("written", "penalty", "flags"),
    [
        ("2027-07-01 13:59:00.123456 CEST", 0, ""),
        ("2027-07-01 14:01:00.123456 CEST", 2, ""),
        ("2027-07-01 08:01:00 America/New_York", 2, ""),
        ("2027-07-01 12:01:00Z", 2, ""),
        ("2027-07-01T11:59:00Z", 0, ""),
        ("2027-07-01 20:01:00 CST", 0, "which has the unknown time zone CST"),
        ("2027/07/13 8:15:00 PM GMT+1", 2, ""),
        ("yesterday", 0, "'yesterday', which is not a time, so no late penalty was applied"),
    ],
)
def test_a_timestamp_is_parsed_in_its_own_time_zone(
    lab: CourseLab, tmp_path: Path, written: str, penalty: float, flags: str
) -> None:
    settings = '[grading]\nlate = "zero"\n[labs.90]\ndue = 2027-07-01T12:00:00Z\nscale = 2\n'
    (lab.lab.root / "grading" / "course.toml").write_text(settings, encoding="utf-8-sig")
    hand_in(lab, tmp_path, "ada", ex2=DOUBLE).with_name("timestamp.txt").write_text(written)
    record = grade(lab, tmp_path)["ada"]
    assert record["penalty"] == penalty
    assert flags in " ".join(record["flags"])
    assert bool(flags) == bool(record["flags"])


@pytest.mark.parametrize(
    "text",
    [
        "[grading", '[grading]\nlate = "tomorrow"\n', "[labs.raft]\nscale = 1", "# gr\xfcn",
        '[labs.05]\ndue = "2027-02-01"', '[labs.05]\nscale = "half"',
    ],
)  # fmt: skip
def test_invalid_settings_are_rejected_even_without_a_sandbox(
    lab: CourseLab,
    tmp_path: Path,
    text: str,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("grading.untrusted.sandbox.lacking", lambda: "bubblewrap is not installed")
    (lab.lab.root / "grading" / "course.toml").write_text(text, encoding="latin-1")
    options = ["grade", str(tmp_path), "--out", str(tmp_path / "out")]
    assert main(["--root", str(lab.lab.root), *options]) == 2
    assert capsys.readouterr().err.startswith("course.toml")


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[labs.90]\nDue = 2027-01-01", "[labs.90] has the unknown key 'Due'; did you mean 'due'?"),
        ("[labs.90]\ndeadline = 2027-01-01", "its keys are due, scale"),
        ("[lab.90]\ndue = 2027-01-01", "unknown key 'lab'; did you mean 'labs'?"),
        ("[grading]\ndue = 2027-01-01", "[grading] has the unknown key 'due'"),
        ("[labs.09]\ndue = 2027-01-01", "[labs.09] is not a lab of this course, which has 90"),
        ("[labs.90]\n[labs.090]", "lab 90 has two entries"),
        ("[labs]\n90 = 2027-01-01", "[labs.90] must be a table"),
        ("[labs.90]\nscale = nan", "scale in [labs.90] is nan"),
        ('[labs.90]\ndue = "2027-02-01"', "without quotes"),
        ("[grading]\nsecret = 5", "must be a file name"),
        ("[limits]\ncheck = 5", "did you mean 'check_s'?"),
        ("[limits]\ncheck_s = 0", "must be a positive number"),
    ],
)
def test_a_mistake_in_the_settings_is_named(lab: CourseLab, text: str, said: str) -> None:
    (lab.lab.root / "grading" / "course.toml").write_text(text)
    with pytest.raises(CourseError, match=re.escape(said)):
        read_settings(lab.lab.root)


def test_a_settings_file_elsewhere_finds_its_secret_beside_it(lab: CourseLab, tmp_path: Path) -> None:
    (tmp_path / "term.toml").write_text('[grading]\nsecret = "key"\n[limits]\ncheck_s = 7')
    (tmp_path / "key").write_text("hush\n")
    settings = read_settings(lab.lab.root, file=tmp_path / "term.toml")
    assert (settings.secret, settings.limits.check_s) == (b"hush", 7)


def test_a_day_without_a_time_ends_at_midnight(lab: CourseLab, tmp_path: Path) -> None:
    settings = '[grading]\nlate = "zero"\n[labs.90]\ndue = 2027-01-01\n'
    (lab.lab.root / "grading" / "course.toml").write_text(settings)
    for student, when in (("ada", "2027-01-01 23:59:59 UTC"), ("bob", "2027-01-02 00:00:01 UTC")):
        hand_in(lab, tmp_path, student, ex2=DOUBLE).with_name("timestamp.txt").write_text(when)
    assert [record["penalty"] for record in grade(lab, tmp_path).values()] == [0, 1]


def test_an_unknown_lab_and_an_unreadable_timestamp_are_flagged(lab: CourseLab, tmp_path: Path) -> None:
    hand_in(lab, tmp_path, "ada", ex2=DOUBLE).with_name("timestamp.txt").write_bytes(b"1. M\xe4rz")
    hand_in(lab, tmp_path, "eve", ex2=DOUBLE).parent.rename(tmp_path / "submitted" / "eve" / "lab90")
    (tmp_path / "submitted" / "bob" / "90_tinny").mkdir(parents=True)
    graded = grade(lab, tmp_path)
    assert graded["ada"]["flags"] == [
        "timestamp.txt cannot be read, so no late penalty was applied; save it as UTF-8"
    ]
    assert graded["ada"]["score"] == 1
    assert graded["bob"]["flags"] == ["no lab of this course is called 90_tinny"]
    assert (graded["eve"]["assignment"], graded["eve"]["score"]) == ("90_tiny", 1)
    assert graded["eve"]["flags"] == ["the folder lab90 has notebooks of 90_tiny, and was graded as that lab"]


@pytest.mark.parametrize(
    ("missing", "said"),
    [
        (["nowhere"], "there are no submissions: nowhere is not a folder"),
        ([".", "--seed-file", "lost"], "the seed file lost cannot be read"),
    ],
)
def test_a_missing_folder_or_seed_file_gives_a_clear_error(
    lab: CourseLab, tmp_path: Path, missing: list[str], said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ["grade", *missing, "--out", str(tmp_path / "out"), "--host", "local"]
    assert main(["--root", str(lab.lab.root), *options]) == 2
    assert capsys.readouterr().err.startswith(said)
