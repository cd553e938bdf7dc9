"""An author's mistake never leaks an answer, loses a file or changes a grade silently."""

import json
import random
import shutil
import subprocess
import sys
import zipfile
from textwrap import indent

import pytest

from grading.__main__ import main
from grading.authoring.build import stale_files
from grading.classroom.reading.fingerprints import of_checks
from grading.content.course import open_lab
from grading.untrusted import sandbox
from labkit.course.program.reference_solutions import course_answer
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

SOURCE = "grading/labs/90_tiny/source.py"
HIDDEN = "grading/labs/90_tiny/hidden.py"
CHECKS = "labs/90_tiny/checks.py"
GIVEN = "labs/90_tiny/given.py"
NOTEBOOK = "labs/90_tiny/90_tiny.ipynb"
PASSING_CHECK = '\n@checks("90.2", "double is twice", points=3)\ndef {}(program):\n    pass\n'
READS_CASES = """
import json, pathlib
@checks("90.2", "stored cases", points=2)
def stored(program):
    number, wanted = json.loads(pathlib.Path(__file__).with_name("cases.json").read_text())
    expect(program.call("double", number) == wanted, "another value was expected")
"""


class Course:
    """A built copy of the test course, whose lab is worth 6 points."""

    def __init__(self, folder, capsys):
        self.folder = folder
        self.root = copy_course(folder).lab.root
        self.capsys = capsys

    @property
    def lab(self):
        return open_lab("90", self.root)

    def run(self, *words, status=0):
        actual = main(["--root", str(self.root), *words])
        output = "".join(self.capsys.readouterr())
        assert actual == status, output
        return output

    def read(self, name):
        return (self.root / name).read_text(encoding="utf-8")

    def append(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / name).open("a", encoding="utf-8") as file:
            file.write(text)

    def edit(self, name, old, new):
        assert old in self.read(name)
        (self.root / name).write_text(self.read(name).replace(old, new, 1), encoding="utf-8")

    def submit(self):
        return hand_in(self.lab, self.folder, "ada", ex1=ADD, ex2=DOUBLE)

    def grade(self):
        self.run("grade", "submitted", "--out", "grades", "--host", "local", "--jobs", "1")
        (record,) = json.loads((self.folder / "grades/grades.json").read_bytes())
        return record


@pytest.fixture
def course(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Course(tmp_path, capsys)


# -- The instructor's files ------------------------------------------------------------------------


@pytest.mark.parametrize("has_history", [True, False])
def test_build_keeps_other_notebooks(course, has_history):
    text = course.read(NOTEBOOK)
    course.append("labs/90_tiny/lecture_demo.ipynb", text)
    if not has_history:
        (course.lab.lab.folder / ".cell_history.json").unlink()
    course.run("build")
    course.run("build")
    assert course.read("labs/90_tiny/lecture_demo.ipynb") == text
    assert stale_files(course.lab) == []


@pytest.mark.parametrize("is_edited", [True, False])
@pytest.mark.parametrize("is_renamed", [True, False])
def test_a_replaced_notebook_is_backed_up_if_it_was_edited(course, is_edited, is_renamed):
    if is_edited:
        course.edit(NOTEBOOK, "A lab for tests", "My lecture notes")
    before = course.read(NOTEBOOK)
    course.edit(SOURCE, "A counter answers", "A server answers")
    if is_renamed:
        course.edit(SOURCE, "", "# %% part=sums\n")
    assert ("90_tiny.old-1.ipynb" in course.run("build")) == is_edited
    assert (course.root / NOTEBOOK).exists() != is_renamed
    backups = [course.read(path) for path in course.root.glob(".labkit/replaced/*")]
    assert backups == ([before] if is_edited else [])


def test_a_lab_is_not_replaced_by_another_with_its_number(course):
    course.run("handout", "handout")
    for tree in ("labs", "grading/labs"):
        shutil.copytree(course.root / tree / "90_tiny", course.root / tree / "90_merged")
    for command in ("build 90", "handout handout", "grade submitted --out grades"):
        assert "90_merged and 90_tiny have the same number" in course.run(*command.split(), status=2)
    for tree in ("labs", "grading/labs"):
        shutil.rmtree(course.root / tree / "90_tiny")
    course.run("build")
    assert "90_tiny, which 90_merged would replace" in course.run("handout", "handout", status=2)
    assert (course.folder / "handout" / CHECKS).exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("export nbgrader grades --to mine.csv", "mine.csv"),
        ("feedback grades --zip mine.zip", "mine.zip"),
        ("export autograder --lab 90 --to mine", "mine.zip"),
        ("grade submitted --host local --out .", "grades.csv"),
    ],
)
def test_an_output_replaces_only_its_own_kind_of_file(course, command, name):
    course.run("init")
    course.submit()
    course.grade()
    path = course.folder / name
    path.write_text("student,midterm\nada,80\n")
    if path.suffix == ".zip":
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr("ada.html", "A submission")
    before = path.read_bytes()
    assert name in course.run(*command.split(), status=2)
    assert path.read_bytes() == before

    path.unlink()
    course.run(*command.split())
    shutil.rmtree(course.folder / "mine", ignore_errors=True)
    course.run(*command.split())
    assert list(course.folder.glob("*.old-*")) == []


@pytest.mark.slow
def test_nbval_does_not_replace_a_roster(course):
    course.submit()
    course.append("roster.csv", "student,name\nada,Ada\n")
    command = [sys.executable, "-m", "pytest", "--nbval-lax", "submitted", "--course=course"]
    done = subprocess.run([*command, "--students-csv=course/roster.csv"], capture_output=True, text=True)
    assert "roster.csv already exists" in done.stderr
    assert course.read("roster.csv") == "student,name\nada,Ada\n"


@pytest.mark.parametrize("text", ["My notes", "[1]", '{"score": 80, "tests": []}'])
def test_the_gradescope_export_replaces_only_its_own_results(course, text):
    course.submit()
    course.grade()
    command = "export", "gradescope", "grades", "--to", "out"
    course.run(*command)
    course.run(*command)
    path = course.folder / "out/ada/90_tiny/results.json"
    path.write_text(text)
    assert "results.json already exists" in course.run(*command, status=2)
    assert path.read_text() == text


def test_an_edited_export_is_backed_up(course):
    course.submit()
    course.grade()
    command = "export", "nbgrader", "grades", "--to", "course/out.csv"
    course.run(*command)
    course.append("out.csv", "my own row\n")
    assert "out.old-1.csv" in course.run(*command)
    assert course.read("out.old-1.csv") == course.read("out.csv") + "my own row\n"

    with_semicolons = course.read("out.csv").replace(",", ";")
    (course.root / "out.csv").write_text(with_semicolons, encoding="utf-8-sig")
    course.run(*command)
    assert course.read("out.old-2.csv") == "\ufeff" + with_semicolons


@pytest.mark.parametrize("tree", ["labs", "grading/labs"])
def test_a_backup_of_one_folder_is_not_a_second_lab(course, tree):
    course.submit()
    shutil.copytree(course.root / tree / "90_tiny", course.root / tree / "90_tiny_backup")
    assert course.run("build").count("90_tiny.ipynb") == 1
    assert course.grade()["score"] == 6


# -- Secrets ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "after", "marker"),
    [
        (SOURCE, 'check("90.1")\n', "### BEGIN HIDDEN TESTS"),
        (SOURCE, "# %% run\n", "### BEGIN SOLUTION"),
        (SOURCE, "# %% setup\n", "#begin solution"),
        (SOURCE, "# - Two times.\n", "# === BEGIN MARK SCHEME ==="),
        (SOURCE, "    # END SOLUTION\n", "    ### AUTOTEST self.total"),
        (GIVEN, "import annotations\n", "# BEGIN SOLUTION"),
        (CHECKS, "import annotations\n", "### BEGIN HIDDEN TESTS"),
        ("labs/90_tiny/support/sheet.md", "", "<!-- BEGIN SOLUTION -->"),
    ],
)
def test_marked_text_is_refused_with_its_line(course, name, after, marker):
    course.append(SOURCE, "\n# %% run\nprint(1)\n")
    course.append(name, "")
    course.edit(name, after, f"{after}{marker}\n")
    place = f"{course.root / name}:{course.read(name).splitlines().index(marker) + 1}: "
    assert place in course.run("build", status=2)
    assert place in course.run("handout", "handout", status=2)
    assert not (course.folder / "handout").exists()


@pytest.mark.parametrize("name", ["hidden.py", "support/hidden_b.py", "hidden.py.bak"])
def test_hidden_checks_are_refused_in_the_students_folder(course, name):
    course.append(f"labs/90_tiny/{name}", course.read(HIDDEN))
    assert f"{name}: students would get" in course.run("build", status=2)
    assert f"{name}: students would get" in course.run("handout", "handout", status=2)


def test_untracked_notes_and_released_solutions_are_not_leaks(course):
    subprocess.run(["git", "init", "-q"], cwd=course.root, check=True)
    subprocess.run(["git", "add", "."], cwd=course.root, check=True)
    course.append("labs/90_tiny/mine.txt", "BEGIN SOLUTION")
    course.run("build")
    assert "Warning" not in course.run("handout", "handout", "--solutions", "90")
    assert "return 2 * number" in course.read("../handout/labs/90_tiny/answers.json")
    assert not (course.folder / "handout/labs/90_tiny/mine.txt").exists()

    course.append("../handout/labs/90_tiny/hidden.py", "")
    assert "hidden.py: students would get" in course.run("handout", "handout", status=2)


# -- Checks and their data -------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "text", "message", "points"),
    [
        (CHECKS, PASSING_CHECK.format("doubles"), "the check doubles at 90_tiny/checks.py:21", 8),
        (HIDDEN, PASSING_CHECK.format("doubles"), "two checks are named doubles", 6),
        (HIDDEN, "def adds_up_any(): pass", "the check adds_up_any at", 5),
        (HIDDEN, "for n in (1, 2):" + indent(PASSING_CHECK.format("each"), "    "), "the check each at", 9),
        (HIDDEN, '@checks("90.1", "sums", points=1)' + PASSING_CHECK.format("both"), "the check both at", 6),
        (CHECKS, "again = doubles", "two checks are named doubles", 6),
        ("grading/labs/90_tiny/hidden_old.py", None, "90_tiny/hidden_old.py:14", 6),
        ("grading/labs/90_tiny/a_sums/hidden.py", None, "replaces a_sums/hidden.py", 6),
    ],
)
def test_a_repeated_check_stops_the_build_and_flags_the_grade(course, name, text, message, points):
    course.submit()
    course.append(name, text or course.read(HIDDEN))
    assert message in course.run("build", status=2)
    record = course.grade()
    assert record["score"] == record["max_score"] == points
    assert message in record["flags"][0]


@pytest.mark.parametrize("name", [HIDDEN, CHECKS])
@pytest.mark.parametrize("ending", ["-old.py", ".old.py", " old.py"])
def test_a_backup_does_not_override_the_current_checks(course, name, ending):
    course.submit()
    course.append(name.replace(".py", ending), course.read(name).replace("points=", "points=1"))
    record = course.grade()
    assert record["score"] == record["max_score"] == 6
    assert "two checks are named" in record["flags"][0]


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("CASES = json.loads('[]')", "NameError: name 'json'"),
        ("import my_helpers", "ModuleNotFoundError"),
        ("open('absent.csv')", "FileNotFoundError"),
        ("\ufeffimport json", "the file begins with a byte-order mark"),
        ("def", "invalid syntax"),
    ],
)
def test_hidden_checks_that_cannot_be_loaded_are_named_with_the_cause(course, text, cause):
    course.submit()
    (course.root / HIDDEN).write_text(text, encoding="utf-8")
    for command in ("build", "handout handout", "grade submitted --out grades --host local --jobs 1"):
        assert f"hidden.py:1: {cause}" in course.run(*command.split(), status=2)


def test_a_missing_import_in_a_check_is_not_blamed_on_the_student(course):
    course.append(HIDDEN, READS_CASES.replace("import json, ", "import "))
    course.submit()
    (flag,) = course.grade()["flags"]
    assert flag.startswith("90.2: the instructor must correct this lab: the check itself crashed in hidden")


def test_an_untracked_file_is_left_out_even_if_the_code_quotes_its_folders_name(course):
    course.append(GIVEN, 'ROLE = "backup"')
    course.run("build")
    subprocess.run(["git", "init", "-q"], cwd=course.root, check=True)
    subprocess.run(["git", "add", "."], cwd=course.root, check=True)
    course.append("labs/90_tiny/backup/marks.csv", "ada,6")
    assert "Left out labs/90_tiny/backup/marks.csv" in course.run("handout", "handout")
    assert not (course.folder / "handout/labs/90_tiny/backup").exists()


@pytest.mark.parametrize(("settings", "total"), [("", 6), ("[labs.90]\nscale = 0.5", 3)])
def test_a_handout_prints_the_total_of_a_lab_that_is_not_adapted(course, settings, total):
    (course.folder / "course.toml").write_text(settings)
    assert f"Lab 90 has {total} points." in course.run("handout", "handout")


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('check("90.2")', 'check("90.1")', "source.py:47: cell check=90.2 checks 90.1"),
        ('check("90.2")', '# check("90.2")', "checks nothing"),
        ('check("90.2")', 'check("90.2")\n### BEGIN HIDDEN TESTS', "students would get"),
        ("# - Two times.", "# - Two times.\n#%% [markdwon]", "source.py:53: unknown cell marker"),
        ("# - Two times.", "# - Two times.\n#%%markdown", "source.py:53: unknown cell marker"),
        ("# - Two times.", "# - Two times.\nprint(2)", "would become part of a hint"),
    ],
)
def test_a_source_that_once_built_is_refused_but_still_graded(course, old, new, message):
    course.edit(SOURCE, old, new)
    course.submit()
    assert message in course.run("build", status=2)
    assert course.grade()["score"] == 6


def test_corrected_data_causes_a_regrade(course):
    course.append(HIDDEN, READS_CASES)
    course.append("grading/labs/90_tiny/cases.json", "[2, 5]")
    course.submit()
    assert course.grade()["score"] == 6
    course.edit("grading/labs/90_tiny/cases.json", "5", "4")
    assert course.grade()["score"] == 8


@pytest.mark.parametrize(
    ("name", "is_data"),
    [
        ("labs/90_tiny/data/3.csv", True),
        ("grading/labs/90_tiny/expected.md", True),
        ("grading/shared/cases.json", True),
        ("datasets/orders/orders.csv", True),
        ("grading/labs/90_tiny/rubric.md", False),
        ("labs/90_tiny/hints.json", False),
        ("labs/90_tiny/demo.ipynb", False),
        ("labs/90_tiny/.DS_Store", False),
        (SOURCE, False),
    ],
)
def test_only_possible_data_changes_the_digest(course, name, is_data):
    course.append(HIDDEN, READS_CASES + '    dataset("orders"), open("expected.md")')
    course.append(name, "")
    before = of_checks(course.lab)
    course.append(name, "\n")
    assert (of_checks(course.lab) != before) == is_data


# -- Grading the reference solutions ---------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "old", "new", "message"),
    [
        (HIDDEN, "got == total", "got == total + 1", "5 of 6 points.\n  90.1, hidden check adds_up_any"),
        (SOURCE, "return 2 *", 'return int(open("two.csv").read()) *', "pass it as an argument"),
        (
            GIVEN,
            "import annotations\n",
            'import annotations\nopen(r"FOLDER/two.csv").close()\n',
            "the lab's given code raised",
        ),
    ],
)
def test_build_check_fails_if_the_reference_loses_points(course, name, old, new, message):
    if sandbox.lacking():
        pytest.skip(sandbox.lacking())
    course.append("labs/90_tiny/two.csv", "2")
    course.edit(name, old, new.replace("FOLDER", str(course.root / "labs/90_tiny")))
    output = course.run("build", "--check", "90", status=1)
    assert "Lab 90: the reference solutions fail in the grader" in output
    assert message in output
    assert "Traceback" not in output


@pytest.mark.slow
def test_build_check_accepts_a_check_without_points_that_fails_on_purpose(course):
    if sandbox.lacking():
        pytest.skip(sandbox.lacking())
    course.append(
        CHECKS, '\n@checks("90.F", "a flaw", points=0)\ndef flaw(program):\n    expect(False, "no")\n'
    )
    course.append(SOURCE, '\n# %% check=90.F\ncheck("90.F", should="fail")\n')
    course.run("build")
    assert course.run("build", "--check", "90") == ""


def test_build_check_grades_only_a_whole_lab_and_only_in_a_sandbox(course, monkeypatch):
    monkeypatch.setattr("grading.__main__.verify_notebooks", lambda _lab, _only: [])
    monkeypatch.setattr(sandbox, "lacking", lambda: "bubblewrap is not installed")
    course.edit(SOURCE, "", "# %% part=sums\n")
    course.run("build")
    assert course.run("build", "--check", "90a") == ""
    assert course.run("build", "--check", "90").startswith("Not verified: ")


@pytest.mark.slow
def test_build_warns_of_packages_that_students_lack(course):
    course.append(SOURCE, "\n# %% run\n%time 1\nimport numpy, dateutil, json, plots, scipy.stats\n")
    course.append("labs/90_tiny/plots.py", "try:\n    import rich\nexcept ImportError:\n    pass\n")
    course.append(GIVEN, "\ndef later():\n    from hypothesis import given\n    import grading\n")
    warnings = [line for line in course.run("build").splitlines() if line.startswith("Warning")]
    assert [line.split(" imports ")[1].split(",")[0] for line in warnings] == [
        "hypothesis",
        "grading",
        "scipy",
    ]


# -- Sources as people type them -------------------------------------------------------------------


@pytest.mark.parametrize(
    ("after", "line"), [('check("90.2")', 'store.check("x")'), ("# ## All together", "#     %%time")]
)
def test_a_line_that_only_resembles_a_mistake_is_built(course, after, line):
    course.edit(SOURCE, after, f"{after}\n{line}")
    course.run("build")
    assert any(line.lstrip("# ") in text for text in course.lab.released.values())


def test_the_spelling_of_markers_does_not_change_the_notebook(course):
    lines = course.read(SOURCE).splitlines()
    solution = course_answer(course.lab.lab, "90.2")
    assert solution.startswith('@exercise("90.2"')
    draw = random.Random(0)

    def respelled(line):
        line = line.replace("# %% ", draw.choice(["#%% ", "#%%", "#  %%\t", "    # %% ", "## %% "]))
        return line.replace("=", draw.choice(["=", " = "])) + draw.choice(["", " "])

    for _ in range(10):
        text = draw.choice(["\n", "\r\n"]).join(respelled(line) if "%%" in line else line for line in lines)
        (course.root / SOURCE).write_bytes(text.encode(draw.choice(["utf-8", "utf-8-sig"])))
        assert stale_files(course.lab) == []
        assert course_answer(course.lab.lab, "90.2") == solution


@pytest.mark.parametrize(
    "start",
    ["@exercise('90.2'", '@exercise(\n    "90.2"', '#%%time\n#%%%%%%\n@exercise("90.2"'],
)
def test_the_kit_finds_a_whole_solution_as_it_was_typed(course, start):
    solution = course_answer(course.lab.lab, "90.2")
    course.edit(SOURCE, '@exercise("90.2"', start)
    course.run("build", "90", "--reworded", "90.2")
    assert course_answer(course.lab.lab, "90.2") == solution.replace('@exercise("90.2"', start)


@pytest.mark.parametrize("text", ["# ```python\n# # a comment\n# ```", "# ~~~\n# # a comment\n# ~~~", "   "])
def test_examples_and_blank_lines_are_prose(course, text):
    course.edit(SOURCE, "# ## All together", f"# ## All together\n{text}\n# The end.")
    course.run("build")
    assert "The end." in course.read(NOTEBOOK)


@pytest.mark.parametrize(
    ("name", "start", "message"),
    [
        (SOURCE, b"\n# caf\xe9\n", "source.py is not UTF-8 text (line 2)"),
        (SOURCE, b"import os\n", "above the first cell marker"),
        (SOURCE, b"# %% part=sums\nimport os\n", "source.py:2: this line is in no cell"),
        (SOURCE, b"# %% part=sums optional\n", "an optional part has nothing to grade"),
        (HIDDEN, b"def\n", "hidden.py:1: invalid syntax"),
        (GIVEN, b"\xef\xbb\xbf", "given.py:1: the file begins with a byte-order mark"),
    ],
)
def test_an_unusable_file_is_named_with_the_cause(course, name, start, message):
    (course.root / name).write_bytes(start + course.read(name).encode())
    assert message in course.run("build", status=2)


def test_only_the_skeletons_exercise_needs_no_classification(course):
    assert "reserved for instructors" in course.run("new", "29_mine")
    assert "Warning" not in course.run("new", "40_mine")
    course.edit("grading/labs/40_mine/source.py", "Count one guest", "Count a visitor")
    course.run("build", "40")
    course.edit("grading/labs/40_mine/source.py", "Count a visitor", "Count two visitors")
    assert "--reworded 40.1" in course.run("build", "40", status=2)


@pytest.mark.slow
def test_the_marker_sees_each_question_and_keeps_their_own_pages(course):
    for number in (1, 2):
        course.append(
            SOURCE, f"\n# %% [markdown]\n# Why <{number}>?\n# %% [markdown] editable\n# Blank {number}\n"
        )
    course.run("build")
    path = course.submit()
    course.edit(path, "Blank 1", "")
    course.edit(path, "Blank 2", "Because of crashes.")
    course.append("../course.toml", "[labs.90.items.essay]\nmax = 5\n")
    course.grade()
    course.run("marks", "grades", "--lab", "90")
    (index,) = course.folder.glob("marks/*/index.html")
    page = course.read(index)
    assert page.index("Why &lt;2&gt;?") < page.index("Blank 2") < page.index("Because of crashes.")
    assert "Why &lt;1" not in page

    notes = index.parent / "oral/examiner/notes.html"
    course.append(notes, "My notes")
    course.run("marks", "grades", "--lab", "90")
    assert course.read(notes) == "My notes"
