"""Home directories on a hub that other courses share, all with one user ID."""

import hashlib
import os
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from grading.classroom.people.identity import Origin
from grading.classroom.records.tables import Table
from grading.lms.downloads.download import open_download
from grading.lms.rosters.roster import Roster
from tests.grading.lms.untidy_class import c, write  # noqa: F401
from tests.testkit.instructor import LAB, instructor  # noqa: F401

JUPYTER = ".local/share/jupyter/nbsignatures.db"


def home(user, notebook="", course="ds-2027", sign=JUPYTER, lab=LAB):
    """Return the files of a home with a Git clone of the course, which has no .labkit folder."""
    files = {"lab.toml": "", "given.py": "", f"{lab}.ipynb": notebook}
    return {f"{user}/{course}/labs/{lab}/{name}": text for name, text in files.items()} | {
        f"{user}/{sign}": ""
    }


def listed(files, folder, **options):
    with open_download(write(files, folder), **options) as download:
        return download


@pytest.mark.parametrize("course", ["ds-2027", "uni/spring/verteilte Systeme"])
@pytest.mark.parametrize(
    ("source", "sign", "all_homes"),
    [("prod", JUPYTER, False), ("prod", ".ipython/x", False), ("home", "x", False), ("prod", "x", True)],
)
def test_only_the_courses_files_are_listed(tmp_path, course, source, sign, all_homes):
    files = home("ada", "", course, sign) | home("ben", "", course, sign) | home("_shared", sign="x")
    private = ["ada/statistics/labs/01_means/a.ipynb", f"ada/{course}/labs/statistics/01.ipynb"]
    private += ["cem/statistics/sample.csv", "dee/diary.ipynb"]
    download = listed(files | dict.fromkeys(private, ""), tmp_path / source, all_homes=all_homes)
    expected = [f"{user}/{course}/labs/{LAB}/{LAB}.ipynb" for user in ("ada", "ben")]
    assert [file.path for file in download.files] == expected
    assert all(file.changed and not file.doubt for file in download.files)
    assert (download.skipped_homes, download.problems) == (["cem", "dee"], [])


def test_one_home_hides_no_upload_beside_it(tmp_path):
    download = listed(home("ada") | {"ben/a.ipynb": ""}, tmp_path / "in")
    assert [file.parts[0] for file in download.files] == ["ada", "ben"]


def test_each_home_has_its_own_limit_which_other_labs_do_not_use(tmp_path, monkeypatch):
    monkeypatch.setattr("grading.lms.downloads.folder_listing.FILES_MAX", 1)
    monkeypatch.setattr("grading.lms.downloads.folder_listing.HOME_FILES_MAX", 1)
    files = home("ada") | home("ada", lab="91_other") | home("ben") | home("cem") | home("cem", course="copy")
    download = listed(files, tmp_path / "prod", only="90")
    assert [file.parts[0] for file in download.files] == ["ada", "ben"]
    assert download.problems == ["cem/ was not collected: its labs have more than 1 files"]


@pytest.mark.parametrize(
    ("folder", "names"),
    [
        ("ada-40example-2eedu", ["Ada"]),
        (f"ada-example-edu---{hashlib.sha256(b'ada@example.edu').hexdigest()[:8]}", ["Ada"]),
        ("ada-example-edu---00000000", []),
        ("zo-c3-ab-2dm", ["Zoe"]),
        ("bo-41", ["Bo"]),
    ],
)
def test_kubespawners_names_match_the_roster(folder, names):
    rows = [["Ada", "Ada@example.edu", ""], ["Zoe", "", "zoë-m"], ["Bo", "", "bo-41"], ["Al", "", "boa"]]
    roster = Roster(Table("class.csv", ["Name", "Email", "Login"], rows))
    assert [row[0] for row in roster.find(folder, Origin())] == names


@pytest.mark.slow
def test_a_student_keeps_their_folder_and_time_when_a_roster_is_added(c):
    ada = "ada-40example-2eedu"
    printed = c.collect(home(ada, c.full) | {"cem/statistics/sample.csv": ""}, source="prod")
    assert "sample.csv" not in printed
    time = Path("submitted", ada, LAB, "timestamp.txt").read_text()
    write({"class.csv": "Name,Email,SID\nAda,ada@example.edu,S1\nBen,ben@example.edu,S2"})
    files = home(ada, c.full) | home("ben-40example-2eedu", c.half)
    c.collect(files, "--homes", "--roster", "class.csv", source="prod")
    assert (c.scores(), c.flags()) == ({ada: 6, "S2": 3}, {})
    assert Path("submitted", ada, LAB, "timestamp.txt").read_text() == time


def test_a_user_name_may_start_with_shared(tmp_path):
    files = home("shared-smith", sign=".ipython/x") | home("shared-readwrite", sign="x")
    download = listed(files, tmp_path / "prod", all_homes=True)
    assert [file.parts[0] for file in download.files] == ["shared-smith"]


@pytest.mark.slow
def test_a_roster_names_the_students_among_many_skipped_homes(c):
    files = home("ada", c.full) | {f"user{number}/{JUPYTER}": "" for number in range(21)}
    assert "in the course's labs/ folder; pass --roster" in c.collect(files, source="prod")
    write({"class.csv": "Name,Login\nAda,ada\nBen,user7"})
    assert "No submission so far from: Ben" in c.collect(files, "--roster", "class.csv", source="prod")


@contextmanager
def without_root():
    """Make permissions apply, even if the tests run as root."""
    user = os.geteuid()
    os.seteuid(user or 65534)
    try:
        yield
    finally:
        os.seteuid(user)


@pytest.mark.parametrize("mode", [0o000, 0o444])
@pytest.mark.parametrize(
    "closed", ["ada", "ada/uni", "ada/uni/ds", "ada/uni/ds/labs", f"ada/uni/ds/labs/{LAB}"]
)
def test_a_folder_that_cannot_be_read_is_named(closed, mode):
    files = home("ada", course="uni/ds") | home("ben") | {"ben/.ssh/config": "", "cem/diary.ipynb": ""}
    with without_root(), TemporaryDirectory() as name:  # only its owner may enter pytest's folder
        source = write(files, Path(name, "home"))
        (source / closed).chmod(mode)
        (source / "ben/.ssh").chmod(0o000)  # it is never searched
        with open_download(source, all_homes=True) as download:
            assert f"{closed}/ was not collected: Permission denied" in download.problems
            assert all(problem.startswith("ada/") for problem in download.problems)
            assert ([file.parts[0] for file in download.files], download.skipped_homes) == (["ben"], ["cem"])
