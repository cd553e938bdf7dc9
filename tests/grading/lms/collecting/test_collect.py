"""Collecting downloads. The samples follow the services' documented formats; no service is contacted."""

import json
import os
import random
import zipfile
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.lms.collecting.safe_names import safe_name
from tests.grading.lms.collect_runs import METADATA, download, full, graded  # noqa: F401
from tests.testkit.instructor import LAB, SOLVED, instructor, write_files, write_zip  # noqa: F401
from tests.testkit.tiny import ADD

pytestmark = pytest.mark.slow


def test_canvas(instructor, download, full):
    files = {
        "müllerzoë_LATE_48211_9034417_90_tiny-1.ipynb": full,
        "leeann_48212_9034418_my_2027_101_work (1).ipynb": instructor.notebook(ex1=ADD),
        "leeann_48212_9034419_notes.pdf": "",
        "leeann_48213_9034420_LATE_90_tiny.ipynb": full,
        "LATE_anon_x7Qfa_9034421_90_tiny.ipynb": full,
        "bo_48214_text.html": "",
    }
    printed = instructor.run("collect", download(files))
    assert "bo_48214_text.html was not collected: it is not a notebook" in printed
    assert graded(instructor) == {
        "anon_x7Qfa": 6,
        "bo_48214": None,
        "leeann_48212": 3,
        "leeann_48213": 6,
        "müllerzoë_48211": 6,
    }
    flagged = [student for student, row in instructor.table().items() if "marked it late" in row["flags"]]
    assert flagged == ["anon_x7Qfa", "müllerzoë_48211"]
    write_files(".", {"times.csv": 'student;TIME\n"Müller, Zoë";2027-02-02 08:00'})
    assert "1 replaced, 3 unchanged" in instructor.run("collect", "download", "--times", "times.csv")
    assert graded(instructor)["müllerzoë_48211"] == 3
    assert "0 replaced" in instructor.run("collect", "download"), "the time is kept"


def test_moodle(instructor, download, full):
    files = {
        "Zoë Müller_657742_assignsubmission_file/90_tiny.ipynb": full,
        "Zoë Müller_657742_assignsubmission_file/timestamp.txt": "2020-01-01 00:00 UTC",
        "Ann Lee_657743_assignsubmission_file_/work.ipynb": full,
        "Ann Lee_657744_assignsubmission_file_90_tiny.ipynb": instructor.notebook(ex1=ADD),
    }
    worksheet = (
        "Identifier,Full name,Email address,Status,Grade,Maximum grade,Last modified (submission)\n"
        'Participant 657742,Zoë Müller,zoe@example.edu,,,6.00,"Tuesday, 2 February 2027, 12:30 AM"\n'
        'Participant 657743,Ann Lee,ann@example.edu,,,6.00,"Monday, 1 February 2027, 11:58 PM"\n'
        "Participant 657744,Ann Lee,lee@example.edu,,,6.00,-\n"
    )
    write_files(".", {"worksheet.csv": worksheet})
    instructor.run("collect", download(files), "--times", "worksheet.csv")
    assert graded(instructor) == {"Ann Lee_657743": 6, "Ann Lee_657744": 3, "Zoë Müller": 3}
    table = instructor.table()
    assert [table["Zoë Müller"][key] for key in ("first_name", "email")] == ["Zoë", "zoe@example.edu"]
    assert "time is unknown" in table["Ann Lee_657744"]["flags"]


def test_gradescope(instructor, download, full):
    files = {f"export/submission_{number}/sub/x.ipynb": full for number in (301, 302, 303)}
    printed = instructor.run("collect", download(files | {"export/submission_metadata.yml": METADATA}))
    assert "export/submission_303/sub/x.ipynb was not collected: its path does not identify" in printed
    assert graded(instructor) == {"ann@example.edu": 6, "bo@example.edu": 3, "zoe@example.edu": 6}
    records = instructor.records()
    assert records["zoe@example.edu"]["origin"]["id"] == "0123"
    assert [record["flags"] for record in records.values()] == [[]] * 3


@pytest.mark.parametrize("outer", ["", "submitted/", "course/submitted/"])
@pytest.mark.parametrize("students", [["ada"], ["ada", "bob"]])
def test_nbgrader(instructor, download, full, outer, students):
    files = {f"{outer}{student}/{LAB}/{LAB}.ipynb": full for student in students}
    files[f"{outer}ada/{LAB}/timestamp.txt"] = "2027-02-01 23:00:00.123456 UTC"
    instructor.run("collect", download(files))
    assert graded(instructor) == {student: 3 if student == "ada" else 6 for student in students}


@pytest.mark.parametrize("outer", ["", "week 1/"])
def test_plain_files(instructor, download, full, outer):
    names = ["ada.ipynb", "bob_90_tiny.ipynb", "Eve Lee (1).IPYNB", "zoe/x.ipynb", "90_tiny-Copy1.ipynb"]
    files = {outer + name: full for name in names} | {f"__MACOSX/{outer}._ada.ipynb": ""}
    printed = instructor.run("collect", download(files))
    assert "90_tiny-Copy1.ipynb was not collected: its path does not identify a student" in printed
    assert graded(instructor) == {"Eve Lee": 6, "ada": 6, "bob": 6, "zoe": 6}


def test_home_directories(instructor, full):
    notebook = f"distributed-systems/labs/{LAB}/{LAB}.ipynb"
    files = {
        f"ada/{notebook}": full,
        "ada/private/diary.ipynb": full,
        f"eve/distributed-systems/labs/{LAB}/x": "",
    }
    write_files("home", files | {f"{user}/distributed-systems/.labkit/lock": "" for user in ("ada", "eve")})
    Path("home/eve", notebook).symlink_to(Path("home/ada", notebook).resolve())
    os.utime(Path("home/ada", notebook), (1e9, 1e9))
    assert "it is a link" in instructor.run("collect", "home")
    assert sorted(path.name for path in Path("submitted").rglob("*.ipynb")) == [f"{LAB}.ipynb"]
    time = Path("submitted/ada", LAB, "timestamp.txt").read_text()
    assert not time.startswith("2001"), "a student can set the modification time"
    write_files("home", {f"ada/{notebook}": json.dumps(json.loads(full), indent=2)})
    instructor.run("collect", "home")
    assert Path("submitted/ada", LAB, "timestamp.txt").read_text() == time, "saved again, but not changed"


def test_a_resubmission_replaces_the_earlier_one_which_is_kept(instructor, full):
    def submit(day, text):
        files = {f"ada/{LAB}/x.ipynb": text, f"ada/{LAB}/timestamp.txt": f"2027-01-{day} 12:00 UTC"}
        return instructor.run("collect", write_zip(f"{day}.zip", files))

    first = instructor.notebook(ex1=ADD)
    submit(10, first)
    assert "1 replaced" in submit(20, full)
    assert "ada already has a later submission" in submit(15, first)
    assert graded(instructor) == {"ada": 6}
    assert Path(f"submitted/ada/.previous/{LAB}-1/x.ipynb").read_text() == first


def test_an_unreadable_file_gets_a_flagged_row_when_the_lab_is_known(instructor, full):
    write_zip("d.zip", {"ada.ipynb": full, "bob.ipynb": "{"})
    assert "bob.ipynb was not collected" in instructor.run("collect", "d.zip", "--lab", "90")
    assert graded(instructor) == {"ada": 6, "bob": None}
    assert "it is not JSON" in instructor.table()["bob"]["flags"]


@pytest.mark.parametrize("files", [{"readme.txt": ""}, {"ada.ipynb": "{}"}, {"ada/work.py": ""}])
def test_nothing_gradable_is_a_failure(instructor, download, files):
    assert "Nothing can be graded" in instructor.run("collect", download(files), status=1)


def test_an_archive_cannot_write_outside_the_target(instructor, full, tmp_path):
    names = ["../up.ipynb", f"{tmp_path}/absolute.ipynb", "a\\..\\..\\back.ipynb", "new\nline\x1b/x.ipynb"]
    write_zip("d.zip", dict.fromkeys([*names, "ada.ipynb"], full))
    with zipfile.ZipFile("d.zip", "a") as archive:
        link = zipfile.ZipInfo("link.ipynb")
        link.external_attr = 0o120777 << 16
        archive.writestr(link, "ada.ipynb")
    before = set(tmp_path.rglob("*"))
    printed = instructor.run("collect", "d.zip")
    assert printed.count("its path leads outside the archive") == 3
    assert "link.ipynb was not collected: it is a link" in printed
    assert all(path.is_relative_to(Path("submitted").resolve()) for path in set(tmp_path.rglob("*")) - before)
    assert sorted(path.name[:9] for path in Path("submitted").iterdir()) == ["ada", "new_line_"]


def test_the_limits_are_enforced(instructor, full, monkeypatch):
    write_zip("d.zip", {"ada.ipynb": full, "bob.ipynb": full, "eve.ipynb": " " * 20_000_001})
    assert "eve.ipynb was not collected: it has 20,000,001 bytes" in instructor.run("collect", "d.zip")
    monkeypatch.setattr("grading.lms.downloads.download.TOTAL_BYTES_MAX", len(full))
    assert "unpack to more than" in instructor.run("collect", "d.zip", "--to", "other", status=2)


def test_too_many_files_are_refused_before_anything_is_written(instructor, download, monkeypatch):
    monkeypatch.setattr("grading.lms.downloads.folder_listing.FILES_MAX", 2)
    source = download({f"{name}.ipynb": instructor.notebook() for name in "abc"})
    assert "more than 2 files" in instructor.run("collect", source, status=2)
    assert not Path("submitted").exists()


def test_a_damaged_archive_never_causes_a_traceback(instructor, full):
    whole, generator = (
        Path(write_zip("d.zip", {"ada.ipynb": full, "bob.ipynb": full})).read_bytes(),
        random.Random(1),
    )
    statuses = set()
    for _ in range(60):
        damaged = bytearray(whole[: generator.choice([len(whole)] * 5 + [len(whole) // 2])])
        for _ in range(4):
            damaged[generator.choice([*range(40), *range(-130, 0)])] = generator.randrange(256)
        Path("d.zip").write_bytes(damaged)
        statuses.add(main(["--root", str(instructor.lab.lab.root), "collect", "d.zip"]))
    assert {0, 2} <= statuses <= {0, 1, 2}


def test_safe_names_are_distinct_visible_file_names():
    generator = random.Random(2)
    texts = {
        "".join(generator.choices("a./\\\0\n -é_", k=generator.choice([0, 1, 2, 3, 300]))) for _ in range(500)
    }
    names = {safe_name(text) for text in texts}
    assert len(names) == len(texts)
    assert all(Path(name).name == name and name[0] != "." and len(name.encode()) < 200 for name in names)
