"""Exporting grades. The samples follow the services' documented formats; no service is contacted."""

import csv
import json
import random
import subprocess
import sys
import zipfile
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from grading.classroom.records.tables import read_table
from labkit.loading.environment.sandbox_rules import PACKAGES
from tests.grading.lms.export_runs import CANVAS, export, saved
from tests.grading.untrusted.markers import needs_sandbox
from tests.project.project_metadata import transitive_dependencies
from tests.testkit.instructor import FORGETFUL, LAB, SOLVED, instructor, lines, write_files, write_zip  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE

pytestmark = pytest.mark.slow

IMPORT = [
    ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", "Lab 90 (77)"],
    ["    Points Possible", "", "", "", "", "6"],
    ["Müller, Zoë", "11", "U1", "zoe", "A", "6"],
    ["Lee, Ann", "12", "U2", "ann", "A", "3"],
]


def collect(instructor, first, second):
    files = {first: instructor.notebook(**SOLVED), second: instructor.notebook(ex1=ADD)}
    instructor.run("collect", write_zip("d.zip", files))
    instructor.grade()
    return instructor


@pytest.fixture
def from_canvas(instructor):
    return collect(instructor, "mullerzoe_11_900_a.ipynb", "leeann_12_901_a.ipynb")


def test_a_canvas_gradebook_is_filled_in_however_a_spreadsheet_saved_it(from_canvas):
    variants = [
        saved(CANVAS),
        saved(CANVAS, encoding="utf-8-sig", lineterminator="\n", quoting=csv.QUOTE_ALL),
        saved([[cell.replace(".", ",") for cell in row] for row in CANVAS], ";", "utf-8"),
        saved(CANVAS, "\t", "utf-16"),
        saved(CANVAS, ";", start="sep=;\r\n"),
        saved(
            [["Grades, spring", "2027"], [], *(row for one in CANVAS for row in ([*one, "", ""], [""] * 10))]
        ),
        saved([[*map(str.upper, CANVAS[0][:5]), *CANVAS[0][5:]], *CANVAS[1:]], lineterminator="\r"),
    ]
    for roster in variants:
        printed, rows = export(from_canvas, "canvas", roster, "--replace")
        assert rows == IMPORT, roster
        assert "left unchanged: Lee, Ann\n" in printed


def test_an_identifier_is_not_written_as_a_formula(from_canvas):
    _, rows = export(from_canvas, "canvas", saved(CANVAS).replace(b",zoe,", b",=cmd(),"), "--replace")
    assert rows[2][3] == "'=cmd()"


def test_scores_are_scaled_to_the_points_possible(from_canvas):
    printed, rows = export(from_canvas, "canvas", saved(CANVAS).replace(b"6.00", b"100"), "--replace")
    assert [row[-1] for row in rows[1:4]] == ["100", "100", "50"]
    assert "scaled from 6 to 100" in printed


def test_a_canvas_column_is_never_guessed(from_canvas):
    two = saved(CANVAS).replace(b"Lab 9 (76)", b"Lab 90 report (76)")
    assert "could be the column" in export(from_canvas, "canvas", two, status=2)[0]
    assert export(from_canvas, "canvas", two, "--column", "lab 90", "--replace")[1] == IMPORT
    printed, rows = export(from_canvas, "canvas", saved(CANVAS).replace(b"Lab 90", b"Quiz"))
    assert (rows[0][-1], "Canvas will offer to create one" in printed) == ("Lab 90", True)


def test_a_grade_without_exactly_one_row_is_reported(instructor):
    collect(instructor, "ZOE.ipynb", "Ann Lee.ipynb")
    printed, rows = export(instructor, "canvas", saved(CANVAS), status=1)
    assert f"Not exported: Ann Lee/{LAB}: 2 rows in roster.csv" in printed
    assert [row[-1] for row in rows[2:]] == ["6"]


def test_a_failure_of_the_grader_is_not_exported_as_zero(from_canvas, monkeypatch):
    monkeypatch.setattr("grading.classroom.examining.work.Work.program", None)
    from_canvas.grade("--force", "--student", "12", status=1)
    printed, rows = export(from_canvas, "canvas", saved(CANVAS), status=1)
    assert "the grader failed" in printed
    assert [row[1] for row in rows[2:]] == ["11"]


@pytest.mark.parametrize(
    ("roster", "said"),
    [(b"", "is empty"), (b"PK\3\4\0\0", "save it as CSV"), (b"a,b\n1,2", "no column that identifies")],
)
def test_an_invalid_roster_is_rejected(from_canvas, roster, said):
    assert said in export(from_canvas, "canvas", roster, status=2)[0]


@pytest.mark.parametrize(
    ("header", "word", "point"),
    [
        ("Identifier|Full name|Status|Grade|Maximum grade|Modified|Feedback comments", "Participant ", "."),
        ("ID|Name|Status|Bewertung|Bestwertung|Geändert|Feedback als Kommentar", "Teilnehmer/in", ","),
    ],
)
def test_a_moodle_worksheet_keeps_everything_but_grades_and_comments(instructor, header, word, point):
    write_files(".", {"course.toml": '[labs.90.adjustments]\n"Ann Lee" = { points = 1, comment = "a <b>" }'})
    collect(
        instructor, "Zoë Müller_71_assignsubmission_file/a.ipynb", "Ann Lee_72_assignsubmission_file/a.ipynb"
    )
    people = [(71, "Zoë Müller"), (72, "Ann Lee"), (73, "Ann Lee")]
    sheet = [
        header.split("|"),
        *([f"{word}{id}", name, "", "", f"10{point}00", "-", "hi"] for id, name in people),
    ]
    sheet[2][6] = ""
    _, rows = export(instructor, "moodle", saved(sheet, encoding="utf-8-sig"))
    sheet[1][3], sheet[2][3], sheet[2][6] = f"10{point}00", f"6{point}67", "adjustment: +1; a &lt;b&gt;"
    assert rows == sheet
    assert "not a grading worksheet" in export(instructor, "moodle", saved(CANVAS), status=2)[0]


def test_nbgraders_csv(instructor):
    collect(instructor, "Zoë Müller_71_assignsubmission_file/a.ipynb", "=A_72_assignsubmission_file/a.ipynb")
    instructor.run("export", "nbgrader", "grades", "--to", "out.csv")
    assert [line.strip() for line in lines("out.csv")] == [
        "assignment,duedate,timestamp,student_id,last_name,first_name,email,raw_score,"
        "late_submission_penalty,score,max_score",
        "90_tiny,,,'=A,'=A,,,3.0,0.0,3.0,6.0",
        "90_tiny,,,Zoë Müller,Müller,Zoë,,6.0,0.0,6.0,6.0",
    ]


def test_unreadable_work_is_not_exported_as_zero_but_an_untouched_notebook_is(instructor):
    write_files(".", {f"submitted/bob/{LAB}/lab.pdf": "%PDF"})
    instructor.submit("ada")
    instructor.grade()
    for name, target in (("nbgrader", "out.csv"), ("gradescope", "out")):
        assert f"No grade, so left out: bob/{LAB}" in instructor.run("export", name, "grades", "--to", target)
    assert [line.strip() for line in lines("out.csv")[1:]] == [f"{LAB},,,ada,,,,0.0,0.0,0.0,6.0"]
    assert [path.name for path in Path("out").iterdir()] == ["ada"]


def test_gradescopes_results(instructor):
    instructor.submit("ada", ex1=FORGETFUL, ex2=DOUBLE)
    instructor.grade()
    instructor.run("export", "gradescope", "grades", "--to", "out")
    results = json.loads(Path("out/ada", LAB, "results.json").read_text())
    assert results["score"] == sum(test["score"] for test in results["tests"]) == 1
    assert sum(test["max_score"] for test in results["tests"]) == 6
    public, hidden = results["tests"][:2]
    assert (public["visibility"], hidden["visibility"]) == ("visible", "after_due_date")
    assert "n1 answered 4 and not 5" in public["output"]
    assert "Add(4)" in public["output"]


def modules_outside(requirements):
    """Return the installed third-party modules that these requirements would not install."""
    installed = transitive_dependencies(list(map(Requirement, requirements)))
    return [
        module
        for module, providers in metadata.packages_distributions().items()
        if installed.isdisjoint(map(canonicalize_name, providers)) and module not in ("labkit", "grading")
    ]


@needs_sandbox
def test_the_autograder_grades_a_late_submission_as_gradescope_runs_it(instructor, tmp_path):
    command = ["export", "autograder", "--lab", "90", "--to", "upload"]
    assert "needs the course's secret" in instructor.run(*command, status=2)
    write_files(
        ".", {"course.toml": '[grading]\nsecret = "key"\n[late]\npercent_per_day = 50', "key": "hush"}
    )
    printed = instructor.run(*command)
    assert "autograder points to 6" in printed
    assert "a timeout of 10 minutes or more" in printed
    base = tmp_path / "autograder"
    with zipfile.ZipFile("upload.zip") as archive:
        archive.extractall(base / "source")
    shipped = {path.name for path in (base / "source/grading").rglob("*")}
    assert "hidden.py" in shipped
    assert shipped.isdisjoint({"questions", "exams", "wrong.py", "right.py"})
    assert "hush" not in (base / "source/course-secret").read_text()
    required = (base / "source/requirements.txt").read_text().split()
    assert {f"{name}<={metadata.version(name)}" for name in ("pytest", *PACKAGES.values())} <= set(required)
    about = {"created_at": "2027-02-02T14:22:32.365935-07:00", "users": [{"name": "Ann Lee"}]}
    about["assignment"] = {"due_date": "2027-02-01T23:00:00.000000-07:00"}
    files = {
        "submission_metadata.json": json.dumps(about),
        "submission/a/b.ipynb": instructor.notebook(**SOLVED),
    }
    write_files(base, files | {"run_autograder": (base / "source/run_autograder").read_text()})
    # Instead of setup.sh, which downloads the dependencies, hide the packages that it would not install.
    hide = f"import sys; sys.modules.update(dict.fromkeys({modules_outside(required)}))"
    write_files(base, {"hiding/sitecustomize.py": hide})
    python = f'PYTHONPATH="{base / "hiding"}" exec "{sys.executable}" "$@"'
    write_files(base, {"source/venv/bin/python": f"#!/bin/sh\n{python}"})
    (base / "source/venv/bin/python").chmod(0o755)
    done = subprocess.run(["bash", "./run_autograder"], cwd=base, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    results = json.loads((base / "results/results.json").read_text())
    assert (results["score"], results["output"]) == (3, "1 day late: -3")


def test_random_tables_round_trip(tmp_path):
    generator = random.Random(3)
    for _ in range(200):
        width = generator.randint(2, 5)
        cells = (
            "x" + "".join(generator.choices('a,;"\t\né ', k=generator.randrange(6))) + "y" for _ in range(99)
        )
        rows = [[f"h{n}" for n in range(width)], *([next(cells) for _ in range(width)] for _ in range(4))]
        encoding = generator.choice(["utf-8", "utf-8-sig", "utf-16"])
        (tmp_path / "t.csv").write_bytes(saved(rows, generator.choice(",;\t"), encoding))
        table = read_table(tmp_path / "t.csv", lambda row: row[0] == "h0")
        assert [table.header, *table.rows] == rows
