"""A file that is not UTF-8 changes no stored grade, and the manual's script converts it."""

import codecs
import csv
import json
import re
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.grading.classroom.project_submissions import NOTEBOOK, embedded, submit, teacher  # noqa: F401
from tests.grading.nbval.class_runs import run as run_nbval
from tests.testkit.instructor import lines, write_files, write_zip
from tests.testkit.mirror import FILE, FORGETFUL, NAME, REFERENCE, notebook

pytestmark = pytest.mark.slow

SCRIPT = Path(__file__).resolve().parents[3] / "docs" / "convert_to_utf8.py"
SIGNATURE = "# Zoë’s program\n"
PROGRAM = SIGNATURE + REFERENCE
SETTINGS = """
[late]
percent_per_day = 10
[labs.91]
due = 2027-02-01T23:59:00Z
items = { design = { max = 20 } }
"""
ON_TIME, LATE = "2027-02-01T12:00:00Z", "2027-02-03T12:00:00Z"
SHEET = Path("marks/91-design/Ann.csv")
MARKS = "student_id,mark,comment\r\nada,17,Très bien\r\n"
LAYOUTS = {
    "main file": {FILE: PROGRAM},
    "misnamed file": {"mine.py": PROGRAM},
    "module": {FILE: f"{REFERENCE}\nimport log\n", "log.py": SIGNATURE},
}


def convert():
    """Run the manual's script as it says, and return its output."""
    return subprocess.run([sys.executable, SCRIPT], capture_output=True, text=True, check=True).stdout


@contextmanager
def earlier_release():
    """Read Windows-1252, and grade with another version of the grader."""

    def decode(data, name):
        return data.decode("cp1252")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("labkit.course.program.projects.student_files.decode", decode)
        patch.setattr("grading.classroom.records.tables.decode", decode)
        patch.setattr("grading.classroom.reading.fingerprints._of_engine", lambda: "earlier")
        yield


def write_legacy(folder, files):
    Path(folder).mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        Path(folder, name).write_bytes(text.encode("cp1252"))


def submit_legacy(teacher, student, files, folder="submitted", time=ON_TIME):
    write_files(Path(folder, student, NAME), {NOTEBOOK: notebook(teacher.lab), "timestamp.txt": time})
    write_legacy(Path(folder, student, NAME), files)


def grade(teacher, *options, status=0):
    return teacher.grade("--jobs", "1", *options, status=status)


def summary():
    return {row["student_id"]: row for row in csv.DictReader(lines("grades/summary.csv"))}


def export(teacher, status):
    return teacher.run("export", "nbgrader", "grades", "--to", "out.csv", status=status)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_an_upgrade_keeps_the_stored_grades_and_the_conversion_reproduces_them(teacher, layout):
    write_files(".", {"course.toml": SETTINGS})
    submit_legacy(teacher, "ada", LAYOUTS[layout])
    submit_legacy(teacher, "bob", LAYOUTS[layout], time=LATE)
    write_legacy(SHEET.parent, {SHEET.name: MARKS})
    with earlier_release():
        grade(teacher)
    before, store = summary(), Path("grades/grades.jsonl").read_bytes()
    assert (teacher.scores(), before["ada"]["91-design"]) == ({"ada": 10, "bob": 8}, "17.0")

    assert "Ann.csv is not UTF-8 text (line 2); save it as UTF-8" in grade(teacher, "--force", status=2)
    assert (summary(), Path("grades/grades.jsonl").read_bytes()) == (before, store)
    export(teacher, status=2)

    SHEET.write_bytes(MARKS.encode())
    write_files("submitted", {f"bob/{NAME}/timestamp.txt": f"{LATE}\n"})  # changes the files' digest
    for options in ([], ["--force"]):
        printed = grade(teacher, *options, status=1)
        assert len(re.findall(r"the stored grade was kept +! \w+\.py is not UTF-8", printed)) == 2
        assert (teacher.scores(), summary()["ada"]["91-design"]) == ({"ada": 10, "bob": 8}, "17.0")
    export(teacher, status=2)

    write_legacy(SHEET.parent, {SHEET.name: MARKS})
    assert (convert().count("Converted"), convert()) == (3, "")
    grade(teacher)
    assert summary() == before
    export(teacher, status=0)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_new_submission_has_no_total_until_it_is_converted(teacher, layout):
    write_files(".", {"course.toml": "[labs.91.adjustments]\nada = { points = 1 }\n"})
    submit("ada", {NOTEBOOK: notebook(teacher.lab)})
    submit("bob", {NOTEBOOK: notebook(teacher.lab, REFERENCE)})
    grade(teacher)
    submit_legacy(teacher, "ada", LAYOUTS[layout])
    assert "no grade" in grade(teacher, status=1)
    assert (teacher.scores(), summary()["ada"]["score"]) == ({"ada": None, "bob": 10}, "")
    assert re.search(r"ada/\w+: no total; \w+\.py is not UTF-8", export(teacher, status=1))
    assert [row["student_id"] for row in csv.DictReader(lines("out.csv"))] == ["bob"]
    teacher.run("feedback", "grades")
    page = Path("grades/feedback/ada.html").read_text(encoding="utf-8")
    assert ("no grade" in page, "save it as UTF-8" in page) == (True, True)

    convert()
    grade(teacher)
    assert teacher.scores() == {"ada": 11, "bob": 10}


def test_a_file_outside_the_graded_program_does_not_matter(teacher):
    submit_legacy(teacher, "ada", {FILE: REFERENCE, "plots.py": SIGNATURE})
    submit_legacy(teacher, "bob", {FILE: PROGRAM})
    submit("bob", {NOTEBOOK: embedded(teacher.lab, PROGRAM)})
    submit_legacy(teacher, "cat", {FILE: REFERENCE, "copy.ipynb": '{"cells": "Zoë"}'})
    grade(teacher)
    assert teacher.scores() == {"ada": 10, "bob": 10, "cat": 10}


@pytest.mark.parametrize("is_collected", [False, True])
@pytest.mark.parametrize("has_blank_copy", [False, True])
def test_a_notebook_in_a_legacy_encoding_has_no_total(teacher, is_collected, has_blank_copy):
    text = json.dumps(json.loads(notebook(teacher.lab, f"# Zoë\n{REFERENCE}")), ensure_ascii=False)
    folder = Path("download" if is_collected else "submitted", "ada", NAME)
    write_files(folder, {NOTEBOOK: notebook(teacher.lab)} if has_blank_copy else {}).mkdir(
        parents=True, exist_ok=True
    )
    (folder / "mine.ipynb").write_bytes(text.encode("cp1252", errors="replace"))
    if is_collected:
        teacher.run("collect", "download", "--lab", "91", status=0 if has_blank_copy else 1)
    assert "is not UTF-8 text" in grade(teacher, status=1)
    assert teacher.scores() == {"ada": None}


def test_a_pdf_that_is_named_like_a_notebook_can_get_manual_points(teacher):
    write_files(".", {"course.toml": "[labs.91.adjustments]\nada = { points = 3 }\n"})
    write_legacy(Path("submitted", "ada", NAME), {NOTEBOOK: "%PDF-1.7\n%âãÏÓ\n"})
    submit("bob", {NOTEBOOK: notebook(teacher.lab, REFERENCE)})
    assert "is not a notebook: it is not JSON" in grade(teacher)
    assert teacher.scores() == {"ada": 3, "bob": 10}


def test_an_upgrade_keeps_the_manual_points_for_a_notebook_in_a_legacy_encoding(teacher):
    write_files(".", {"course.toml": "[labs.91.adjustments]\nada = { points = 3 }\n"})
    write_legacy(Path("submitted", "ada", NAME), {NOTEBOOK: '{"cells": "Zoë"}'})
    submit("bob", {NOTEBOOK: notebook(teacher.lab, REFERENCE)})
    with earlier_release(), pytest.MonkeyPatch.context() as patch:
        patch.setattr("grading.classroom.reading.submissions.Submission.undecoded", "")
        grade(teacher)
    assert teacher.scores() == {"ada": 3, "bob": 10}

    assert "the stored grade was kept" in grade(teacher, status=1)
    assert teacher.scores() == {"ada": 3, "bob": 10}

    write_legacy(Path("submitted", "ada", NAME), {NOTEBOOK: '{"cells": "Zoë’s new work"}'})
    grade(teacher, status=1)
    assert teacher.scores() == {"ada": None, "bob": 10}


def test_nbval_gives_no_total(teacher):
    submit_legacy(teacher, "ada", LAYOUTS["module"])
    submit("bob", {NOTEBOOK: notebook(teacher.lab, REFERENCE)})
    result = run_nbval(Path.cwd(), "--course", str(teacher.lab.lab.root))
    assert result.totals == {"ada": "", "bob": "10"}
    assert "log.py is not UTF-8 text" in result.rows["ada"]["flags"]


def test_collecting_again_keeps_the_conversion_and_the_time(teacher):
    write_files(".", {"course.toml": SETTINGS})
    for folder, time, text in (("first", ON_TIME, SIGNATURE + FORGETFUL), ("second", LATE, PROGRAM)):
        submit_legacy(teacher, "ada", {FILE: PROGRAM}, folder, time)
        submit_legacy(teacher, "bob", {FILE: text}, folder, time)
        teacher.run("collect", folder, "--lab", "91")
    convert()
    grade(teacher)
    assert teacher.scores() == {"ada": 10, "bob": 8}  # only Bob's late upload has new work

    stored = {path: path.read_bytes() for path in Path("submitted").rglob("*.py")}
    teacher.run("collect", "second", "--lab", "91")
    assert {path: path.read_bytes() for path in Path("submitted").rglob("*.py")} == stored
    assert "0 graded, 2 unchanged" in grade(teacher)


def test_the_conversion_changes_only_text_in_a_legacy_encoding(teacher):
    folder = Path("submitted", "ada", NAME)
    untouched = {f"{name}.py": PROGRAM.encode(name) for name in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le")}
    untouched |= {"notes.txt": b"Zo\xeb", "unknown.py": b"# \x81", "binary.py": b"\xeb\xeb\xeb\xeb\0"}
    folder.mkdir(parents=True)
    for name, data in untouched.items():
        (folder / name).write_bytes(data)
    declared = "# coding: cp1250\r\n# Łukasz\r\n"
    (folder / "declared.py").write_bytes(declared.encode("cp1250"))
    saved_at = (folder / "declared.py").stat().st_mtime_ns
    Path("outside.py").write_bytes(b"Zo\xeb")
    (folder / "link.py").symlink_to(Path("outside.py").resolve())

    assert re.fullmatch(r"Converted .*declared.py'\nSave as UTF-8 in an editor: .*unknown.py'\n", convert())
    assert (folder / "declared.py").read_bytes() == codecs.BOM_UTF8 + declared.encode()
    assert (folder / "declared.py").stat().st_mtime_ns == saved_at
    assert {name: (folder / name).read_bytes() for name in untouched} == untouched
    assert Path("outside.py").read_bytes() == b"Zo\xeb"


@pytest.mark.parametrize("option", ["--roster", "--times"])
def test_a_table_in_a_legacy_encoding_is_refused(teacher, option):
    submit("ada", {NOTEBOOK: notebook(teacher.lab)})
    Path("class.csv").write_bytes(f"Name,Time\nŁukasz,{ON_TIME}\n".encode("cp1250"))
    printed = teacher.run("collect", "submitted", "--to", "other", option, "class.csv", status=2)
    assert "class.csv is not UTF-8 text (line 2); save it as UTF-8" in printed


@pytest.mark.parametrize(("encoding", "status"), [("utf-8", 0), ("cp850", 2)])
def test_names_in_a_zip_are_utf_8_even_without_the_flag(teacher, encoding, status):
    name = "João".encode(encoding)
    path = Path(write_zip("class.zip", {f"{'x' * len(name)}/{NAME}/{NOTEBOOK}": notebook(teacher.lab)}))
    path.write_bytes(path.read_bytes().replace(b"x" * len(name) + b"/", name + b"/"))
    printed = teacher.run("collect", path, status=status)
    assert Path("submitted/João").is_dir() == (status == 0)
    assert ("Unpack it, and collect the folder" in printed) == (status == 2)
