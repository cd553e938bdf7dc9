"""Items that are marked by hand: from the blank sheets to the summary, the feedback and the exports."""

import csv
import json
import shutil
from pathlib import Path

import pytest

from grading.classroom.last_run import RunDetails
from tests.testkit.instructor import LAB, SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.tiny import ADD

pytestmark = pytest.mark.slow

ITEMS = '[labs.90.items]\ndesign = { max = 20, title = "Lab 90 design document" }\noral = { max = 5 }\n'
HEADER = "student_id,name,mark,max,comment\n"
SHEETS = Path("marks/90-design")
CANVAS = (
    "Student,ID,SIS User ID,Section,Lab 90 design document (2),Lab 90 (1),Lab 90: Oral (3)\n"
    "Points Possible,,,,20,6,5\n"
    "ada,11,U1,A,,,\n"
    "Zoë,12,U2,A,7,,\n"
)
MOODLE = (
    "Identifier,Full name,Status,Grade,Maximum grade,Modified,Feedback comments\n"
    "Participant 1,ada,,,20.00,-,\n"
    "Participant 2,Zoë,,,20.00,-,\n"
)


@pytest.fixture
def teacher(instructor):
    write_files(".", {"course.toml": ITEMS})
    instructor.submit("ada", "2027-02-02T12:00:00Z", **SOLVED)
    instructor.submit("Zoë", "2027-02-01T12:00:00Z", ex1=ADD)
    return instructor


def fill(rows, sheet="Ann.csv", folder=SHEETS):
    write_files(folder, {sheet: HEADER + rows})


def summary(column="90-design"):
    return {row["student_id"]: row[column] for row in csv.DictReader(lines("grades/summary.csv"))}


def sheet_of(marker, item="design", suffix=""):
    return Path(f"marks/lab90-{marker}/90-{item}-{marker}{suffix}.csv")


def students_on(sheet):
    return [row[0] for row in csv.reader(lines(sheet))][1:]


def export(teacher, service, roster, *options, status=0):
    write_files(".", {"roster.csv": roster})
    command = ["export", service, "grades", "--roster", "roster.csv", "--to", "out.csv", *options]
    printed = teacher.run(*command, status=status)
    return printed, list(csv.reader(lines("out.csv"))) if status < 2 else []


def submit_document(teacher, text, kind="markdown"):
    notebook = json.loads(teacher.notebook(**SOLVED))
    notebook["cells"].append({"cell_type": kind, "id": "mine", "metadata": {}, "source": text})
    write_files("submitted", {f"ada/{LAB}/{LAB}.ipynb": json.dumps(notebook)})


def test_a_mark_is_not_scaled_penalized_or_added_to_the_score(teacher):
    policy = "[late]\npercent_per_day = 50\n[labs.90]\nscale = 10\ndue = 2027-02-01T23:59:00Z\n"
    write_files(".", {"course.toml": policy + ITEMS})
    fill("ada,,18,20,=Good\n")
    assert "30 of 60 (1 day late: -30) (design: 18 of 20)" in teacher.grade()
    assert (teacher.scores()["ada"], summary()["ada"], summary("90-oral")["ada"]) == (30, "18.0", "")
    assert (summary("90-design comment")["ada"], summary("flags")["ada"]) == ("'=Good", "")


def test_a_blank_is_not_zero(teacher):
    fill("ada,,0,20,\nZoë,,,20,\n")
    teacher.grade()
    assert summary() == {"ada": "0.0", "Zoë": ""}
    assert [row[-1] for row in export(teacher, "canvas", CANVAS, "--replace")[1][2:]] == ["0", "7"]


def test_marks_survive_regrading_and_a_new_grades_folder(teacher):
    fill("ada,,18,20,\n")
    teacher.grade()
    teacher.grade("--force")
    assert summary()["ada"] == "18.0"
    shutil.rmtree("grades")
    teacher.grade()
    assert summary()["ada"] == "18.0"


def test_a_changed_mark_is_not_exported_until_grade_has_read_it(teacher):
    teacher.grade()
    teacher.run("marks", "grades", "--lab", "90")
    teacher.run("feedback", "grades")  # blank sheets change nothing
    fill("ada,,18,20,\n")
    assert "have changed since" in teacher.run("feedback", "grades", status=2)
    printed = teacher.grade()
    assert ("(design: 18 of 20)" in printed, "0 graded, 2 unchanged" in printed) == (True, True)
    teacher.run("feedback", "grades")
    shutil.rmtree("marks")
    assert "(was design: 18 of 20)" in teacher.grade()


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("student_id;name;mark;max;comment\r\nZoë;;17,5;20,00;Très bien, merci\r\n;;;;\r\n", "utf-8"),
        ("student_id\tmark\tcomment\nZoë\t17.5\tTrès bien, merci\n", "utf-16"),
        ('Design marks\n\nComment,MARK,Student ID,notes\n"Très bien, merci","17,5", zoë ,x\n', "utf-8-sig"),
    ],
)
def test_a_sheet_is_read_as_spreadsheets_save_it(teacher, text, encoding):
    write_files(SHEETS, {"~$Ann.csv": "lock", ".~lock.Ann.csv#": "lock"})
    write_files(SHEETS, {"Ann.csv:Zone.Identifier": "[ZoneTransfer]", "desktop.ini": "[.ShellClassInfo]"})
    (SHEETS / "Ann.csv").write_bytes(text.encode(encoding))
    teacher.grade()
    assert (summary()["Zoë"], summary("90-design comment")["Zoë"]) == ("17.5", "Très bien, merci")


def test_an_id_may_lose_its_leading_zeros_unless_that_is_ambiguous(teacher):
    teacher.submit("0042", **SOLVED)
    fill("42,,9,20,\n")
    teacher.grade()
    assert summary()["0042"] == "9.0"
    teacher.submit("42", **SOLVED)
    assert "'42' could be 0042 or 42" in teacher.grade(status=1)
    assert set(summary().values()) == {""}


@pytest.mark.parametrize(
    ("rows", "said"),
    [
        ("adam,,18,20,\n", "Ben.csv: 'adam' matches no student"),
        (",,18,20,\n", "'' matches no student"),
        ("ada,Zoë,18,20,\n", "the row of ada has the name of another student, Zoë"),
        ("ada,,21,20,\n", "ada: the mark '21' in Ben.csv is not between 0 and the maximum of 20"),
        ("ada,,-1,20,\n", "is not between 0 and"),
        ("ada,,17. Mai,20,\n", "is not a number"),
        ("ada,,9,10,\n", "is out of 10, but the maximum in course.toml is 20"),
        ("ada,,17,5,20,\n", "is out of 5"),
        ("ada,,17,20,20,\n", "has the comment '20'; if it was split at a comma"),
        ("ada,,17,20,\nada,,18,20,\n", "the marks differ (17 in Ben.csv, 18 in Ben.csv)"),
    ],
)
def test_a_doubtful_mark_is_named_and_left_out(teacher, rows, said):
    fill("Zoë,,12,20,\n")
    fill(rows, "Ben.csv")
    assert said in teacher.grade(status=1)
    assert summary() == {"ada": "", "Zoë": "12.0"}
    printed, table = export(teacher, "canvas", CANVAS, "--replace", status=1)
    assert (said in printed, [row[-1] for row in table[2:]]) == (True, ["", "12"])


@pytest.mark.parametrize(
    ("name", "text", "said"),
    [
        ("90-design/Ann.xlsx", "PK", "Ann.xlsx is not a CSV file"),
        ("90-design/Ann.csv", "student_id,points\nada,1\n", "has no column 'mark'"),
        ("90-design/Ann.csv", "student_id,mark,mark\nada,1,2\n", "has two columns 'mark'"),
        ("90-design/Ann.csv", HEADER + '"ada,""Lee, Ada"",18,20,"\n', "whole rows in one column"),
        ("90-design/Ann.csv", HEADER.strip() + ";\nada,Ada,,20,;18\n", "whole rows in one column"),
        ("90-desing/Ann.csv", "student_id,mark\nada,1\n", "course.toml declares 90-design, 90-oral"),
        ("Ann.csv", "student_id,mark\nada,1\n", "not in the folder of an item"),
    ],
)
def test_a_file_that_is_not_used_is_named(teacher, name, text, said):
    write_files("marks", {name: text})
    assert said in teacher.grade(status=1)
    assert said in export(teacher, "canvas", CANVAS, status=1)[0]


def test_a_class_without_items_may_keep_other_files_in_a_folder_called_marks(teacher):
    write_files(".", {"course.toml": "", "marks/midterm.xlsx": "PK"})
    assert "midterm" not in teacher.grade() + teacher.run("feedback", "grades")


def test_two_markers_must_agree(teacher):
    fill("ada,,18,20,Clear.\nZoë,,12,20,\n")
    fill("ada,,18.0,20,Short.\nZoë,,13,20,\n", "Ben.csv")
    assert "Zoë: the marks differ (12 in Ann.csv, 13 in Ben.csv)" in teacher.grade(status=1)
    assert summary() == {"ada": "18.0", "Zoë": ""}
    assert teacher.records()["ada"]["items"]["design"]["comment"] == "Clear.\nShort."
    assert "! Mark left out: 90-design: Zoë: the marks differ" in teacher.run("feedback", "grades")
    assert "Ben.csv" not in Path("grades/feedback/Zoë.html").read_text()


def test_an_adjustment_beside_a_mark_and_a_comment_without_one_are_flagged(teacher):
    write_files(".", {"course.toml": ITEMS + '[labs.90.adjustments]\n"Zoë" = { points = 1 }\n'})
    fill("Zoë,,12,20,\nada,,,20,18\n")
    teacher.grade()
    assert "also has an adjustment" in summary("flags")["Zoë"]
    assert "a comment, but no mark" in summary("flags")["ada"]


def test_a_document_that_changes_after_marking_is_flagged_until_the_mark_is_confirmed(teacher):
    fill("ada,,18,20,\n")
    teacher.grade()
    submit_document(teacher, "A new design.")
    for _ in range(2):
        teacher.grade()
        assert (summary()["ada"], "changed since it was marked" in summary("flags")["ada"]) == ("18.0", True)
    fill("ada,,18,20,Read again.\n")
    teacher.grade()
    assert summary("flags")["ada"] == ""


@pytest.mark.parametrize("is_graded_between", [False, True])
def test_a_document_that_changes_while_its_marker_reads_it_is_flagged(teacher, is_graded_between):
    teacher.grade()
    teacher.run("marks", "grades", "--lab", "90")
    submit_document(teacher, "A new design.")
    if is_graded_between:
        teacher.grade()
        assert summary("flags")["ada"] == ""
    fill("ada,,18,20,\nZoë,,12,20,\n")
    teacher.grade()
    assert ("has changed since" in summary("flags")["ada"], summary("flags")["Zoë"]) == (True, "")
    fill("ada,,19,20,\n")
    teacher.grade()
    assert summary("flags")["ada"] == ""


def test_a_document_that_changes_before_the_sheets_are_written_is_not_flagged(teacher):
    teacher.grade()
    submit_document(teacher, "A new design.")
    teacher.grade()
    fill("ada,,18,20,\n")
    teacher.grade()
    assert summary("flags")["ada"] == ""


def test_a_comment_that_a_spreadsheet_took_for_a_formula_is_flagged_and_not_shown(teacher):
    fill("ada,,18,20,#NAME?\nZoë,,12,20,#1 is missing!\n")
    teacher.grade()
    assert summary("90-design comment") == {"ada": "", "Zoë": "#1 is missing!"}
    assert (summary()["ada"], "type it again" in summary("flags")["ada"]) == ("18.0", True)


def test_the_marks_of_a_lab_that_is_graded_into_another_folder_are_not_reported(teacher):
    for folder in (teacher.lab.own, teacher.lab.lab.folder):
        shutil.copytree(folder, folder.with_name("91_other"))
    write_files(".", {"course.toml": ITEMS + "[labs.91.items]\noral = { max = 5 }\n"})
    fill("ada,,4,5,\ncem,,3,5,\n", folder="marks/91-oral")
    assert "left out" not in teacher.grade()


def test_the_mark_of_a_forgotten_student_names_its_sheet(teacher):
    fill("ada,,18,20,\n")
    teacher.grade()
    shutil.rmtree("submitted/ada")
    assert "correct Ann.csv" in teacher.grade("--forget", "ada", status=1)


def test_sheets_are_not_written_from_grades_of_an_earlier_release(teacher):
    write_files(".", {"course.toml": ""})
    teacher.grade()
    Path("grades/.last_run.json").unlink()
    write_files(".", {"course.toml": ITEMS})
    assert "Run grade again" in teacher.run("marks", "grades", "--lab", "90", status=2)
    assert not Path("marks").exists()


def test_a_student_without_a_submission_gets_the_mark_but_no_score(teacher):
    Path("submitted/cem").mkdir()
    fill("cem,,4,5,\n", folder="marks/90-oral")
    teacher.grade("--lab", "90")
    assert export(teacher, "canvas", CANVAS + "cem,13,U3,A,,,\n")[1][-1][-2:] == ["", "4"]


def test_sheets_are_divided_among_markers_and_never_overwritten(teacher):
    teacher.submit("ben", **SOLVED)
    teacher.grade()
    command = ["marks", "grades", "--lab", "90", "--item", "design", "--markers", "Ann", "Ben"]
    teacher.run(*command)
    assert (students_on(sheet_of("Ann")), students_on(sheet_of("Ben"))) == (["Zoë", "ben"], ["ada"])
    assert not sheet_of("Ann", "oral").exists()
    filled = sheet_of("Ann").read_bytes().replace(b"ben,,", b"ben,15,")
    sheet_of("Ann").write_bytes(filled)
    teacher.submit("late", **SOLVED)
    teacher.grade()
    teacher.run(*command)
    assert (sheet_of("Ann").read_bytes(), students_on(sheet_of("Ann", suffix="-2"))) == (filled, ["late"])
    assert summary()["ben"] == "15.0"
    assert "Every student is already on a sheet" in teacher.run(*command)
    assert "cannot name a sheet" in teacher.run(*command, "../x", status=2)
    assert "has no item 'essay'" in teacher.run(*command, "--item", "essay", status=2)


@pytest.mark.parametrize("origin", [{"group": "Team 1"}, {"service": "gradescope"}])
def test_a_group_has_one_marker(teacher, origin):
    teacher.submit("Zoë", "2027-02-02T12:00:00Z", **SOLVED)
    for student in ("ada", "Zoë"):
        write_files("submitted", {f"{student}/.{LAB}.json": json.dumps(origin)})
    teacher.grade()
    teacher.run("marks", "grades", "--lab", "90", "--markers", "Ann", "Ben")
    assert students_on(sheet_of("Ann")) == ["Zoë", "ada"]


@pytest.mark.parametrize("kind", ["markdown", "raw"])
def test_the_page_shows_only_the_students_own_document_as_text(teacher, kind):
    submit_document(teacher, "<script>my design</script>", kind)
    teacher.grade()
    teacher.run("marks", "grades", "--lab", "90")
    page = Path("marks/lab90-marks/index.html").read_text()
    assert ("&lt;script&gt;my design" in page, "<script" in page) == (True, False)
    assert (page.count('class="document"'), page.count("There is no document")) == (1, 1)


def test_feedback_shows_the_mark_and_its_comment(teacher):
    fill("ada,,17.5,20,<b>Clear</b>\n")
    teacher.grade()
    teacher.run("feedback", "grades")
    page = Path("grades/feedback/ada.html").read_text()
    for text in ("6 of 6 points", "17.5 of 20", "&lt;b&gt;Clear", "Lab 90 oral", "not marked"):
        assert text in page


@pytest.fixture
def marked(teacher):
    fill("ada,,17.5,20,Clear.\n")
    fill("Zoë,,4,5,\n", folder="marks/90-oral")
    teacher.grade()
    return teacher


def test_canvas_gets_a_column_for_each_item(marked):
    assert [row[4:] for row in export(marked, "canvas", CANVAS)[1]] == [
        ["Lab 90 (1)", "Lab 90 design document (2)", "Lab 90: Oral (3)"],
        ["6", "20", "5"],
        ["6", "17.5", ""],
        ["3", "7", "4"],
    ]
    _, rows = export(marked, "canvas", CANVAS.replace("Lab 90: Oral", "Viva"))
    assert [row[-1] for row in rows] == ["Lab 90 oral", "5", "", "4"]
    options = ["--item", "oral", "--column", "Viva"]
    _, rows = export(marked, "canvas", CANVAS.replace("Lab 90: Oral", "Viva"), *options)
    assert [row[4:] for row in rows] == [["Viva (3)"], ["5"], ["4"]]


def test_the_labs_score_is_not_written_to_a_column_that_may_be_an_items(marked):
    roster = CANVAS.replace("design document", "design").replace("Lab 90 (1)", "Project (1)")
    assert "could be for lab 90 or for its item design" in export(marked, "canvas", roster, status=2)[0]


def test_a_mark_is_not_scaled_to_the_gradebooks_maximum(marked):
    printed, rows = export(marked, "canvas", CANVAS.replace(",20,", ",10,"), status=1)
    assert ("its maximum is 20, but 10 in the gradebook" in printed, rows[0][4:]) == (
        True,
        ["Lab 90 (1)", "Lab 90: Oral (3)"],
    )


def test_moodle_gets_a_worksheet_for_each_item(marked):
    _, rows = export(marked, "moodle", MOODLE, "--item", "design")
    assert [(row[3], row[6]) for row in rows[1:]] == [("17.50", "Clear."), ("", "")]
    printed, rows = export(marked, "moodle", MOODLE)
    assert ("with --item design" in printed, rows[1][3]) == (True, "20.00")
    assert printed.count("! Lab 90 design document is also out of 20") == 1
    assert "is also out of" not in export(marked, "moodle", MOODLE.replace("20.00", "12.00"))[0]
    assert "no item 'essay'" in export(marked, "moodle", MOODLE, "--item", "essay", status=2)[0]


def test_nbgrader_and_gradescope_get_an_assignment_for_each_mark(marked):
    marked.run("export", "nbgrader", "grades", "--to", "out.csv")
    rows = [(row["assignment"], row["student_id"], row["score"]) for row in csv.DictReader(lines("out.csv"))]
    assert rows[2:] == [(f"{LAB}-design", "ada", "17.5"), (f"{LAB}-oral", "Zoë", "4.0")]
    marked.run("export", "gradescope", "grades", "--to", "results")
    result = json.loads(Path(f"results/ada/{LAB}-design/results.json").read_text())
    assert (result["score"], result["output"]) == (17.5, "Clear.")
    assert not Path(f"results/ada/{LAB}-oral").exists()


@pytest.mark.parametrize(
    ("entry", "said"),
    [
        ("design = 20", "must be a table"),
        ("design = {}", "needs a maximum above 0"),
        ('design = { max = "20" }', "must be a number"),
        ("design = { maximum = 20 }", "unknown key 'maximum'"),
        ('"../x" = { max = 20 }', "lowercase letters"),
        ('design = { max = 20, title = "lab 90" }', "also that of another item or of a lab"),
    ],
)
def test_a_mistake_in_an_item_is_named(instructor, entry, said):
    write_files(".", {"course.toml": f"[labs.90.items]\n{entry}\n"})
    assert said in instructor.grade(status=2)


def written_sheet(teacher, item):
    """Return the lines of an item's new sheet, with a mark of 4 for every student."""
    teacher.grade()
    teacher.run("marks", "grades", "--lab", "90", "--item", item, "--markers", "Ann")
    header, *rows = lines(sheet_of("Ann", item))
    return [header, *(row.replace(",,", ",4,", 1) for row in rows)]


def test_every_row_of_a_sheet_names_its_item(teacher):
    header, *rows = written_sheet(teacher, "oral")
    assert header == "\ufeffstudent_id,name,mark,max,comment,grade_item\n"
    assert sorted(rows) == ["Zoë,Zoë,4,5,,Lab 90 oral\n", "ada,ada,4,5,,Lab 90 oral\n"]
    write_files("marks/90-oral", {"Ann.csv": "".join([header, *reversed(rows)])})
    teacher.grade()
    assert summary("90-oral") == {"ada": "4.0", "Zoë": "4.0"}


@pytest.mark.parametrize("item", ["Lab 90 oral", "LAB 90 Oral", "90-oral", ""])
def test_a_row_may_name_its_item_in_another_way_or_not_at_all(teacher, item):
    write_files("marks/90-oral", {"Ann.csv": f"Grade item;student_id;mark\n{item};ada;4\n"})
    teacher.grade()
    assert summary("90-oral")["ada"] == "4.0"


@pytest.mark.parametrize(
    ("items", "other"),
    [
        (("Lab 25 oral", "Lab 25 oral"), "25-oral"),
        (("Lab 90 design", ""), "90-design"),
        (("Lab 90 oral", "Lab 25 oral"), "25-oral"),
    ],
    ids=["another lab", "another item, with an added row", "a pasted row"],
)
def test_a_sheet_with_rows_of_another_item_is_left_out(teacher, items, other):
    sheet = "student_id,mark,max,grade_item\nada,4,5,{}\nZoë,3,5,{}\n".format(*items)
    write_files("marks/90-oral", {"Ann.csv": sheet})
    said = f"Ann.csv has rows for {other}, but is in the folder of 90-oral."
    assert said in teacher.grade(status=1)
    assert summary("90-oral") == summary("90-design") == {"ada": "", "Zoë": ""}
    assert said in export(teacher, "canvas", CANVAS, status=1)[0]
    assert said in teacher.run("marks", "grades", "--lab", "90", "--item", "oral", status=2)


def test_a_sheet_is_missed_even_if_it_is_in_the_folder_of_a_lab_without_grades(teacher):
    shutil.copytree(teacher.lab.lab.folder, teacher.lab.lab.folder.with_name("91_other"))
    sources = teacher.lab.own.parent
    shutil.copytree(sources / LAB, sources / "91_other")
    write_files(".", {"course.toml": ITEMS + "[labs.91.items]\noral = { max = 5 }\n"})
    write_files("marks/91-oral", {"Ann.csv": "student_id,mark,grade_item\nada,4,Lab 90 oral\n"})
    assert "rows for 90-oral, but is in the folder of 91-oral" in teacher.grade("--lab", "90", status=1)


@pytest.mark.parametrize(
    ("title", "is_ignored"),
    [("Project Final Grade", True), ("Override Status 2", True), ("Project final grade", False)],
)
def test_a_heading_that_canvas_ignores_gets_a_warning(teacher, title, is_ignored):
    write_files(".", {"course.toml": ITEMS.replace("Lab 90 design document", title)})
    fill("ada,,18,20,\n")
    teacher.grade()
    printed, rows = export(teacher, "canvas", CANVAS, "--item", "design")
    assert rows[0][-1] == title
    assert (f"! Canvas will not import the column {title!r}" in printed) == is_ignored


@pytest.mark.parametrize("mark", ["EX", "ex", "Excused"])
def test_an_excused_student_has_no_mark_and_keeps_the_score(teacher, mark):
    fill(f"ada,,{mark},20,Ill.\n")
    assert "6 of 6 (design: excused)" in teacher.grade()
    assert (summary()["ada"], summary("flags")["ada"], teacher.scores()["ada"]) == ("EX", "", 6)
    teacher.run("overview", "grades")
    for page in ("grades/overview.html", "grades/overview_pages/ada.html"):
        assert ">excused<" in Path(page).read_text()


@pytest.mark.parametrize("other", ["0", "12"])
def test_an_excuse_and_a_mark_contradict_each_other(teacher, other):
    fill("ada,,EX,20,\n")
    fill(f"ada,,{other},20,\n", "Ben.csv")
    assert f"the marks differ (EX in Ann.csv, {other} in Ben.csv)" in teacher.grade(status=1)
    assert summary()["ada"] == ""


def test_only_canvas_imports_an_excuse_and_the_other_exports_say_so(teacher):
    fill("ada,,EX,20,\nZoë,,EX,20,\n")
    teacher.grade()
    printed, rows = export(teacher, "canvas", CANVAS, "--replace")
    assert ([row[-1] for row in rows[2:]], "7 -> EX" in printed) == (["EX", "EX"], True)
    assert [row[-1] for row in export(teacher, "canvas", CANVAS, status=1)[1][2:]] == ["EX", "7"]
    printed, rows = export(teacher, "moodle", MOODLE.replace("Zoë,,", "Zoë,,7.00"), "--item", "design")
    assert [row[3] for row in rows[1:]] == ["", "7.00"]
    assert printed.count("is excused from Lab 90 design document") == 2
    for service in ("nbgrader", "gradescope"):
        assert "! ada is excused from" in teacher.run("export", service, "grades", "--to", service)
    assert "design" not in Path("nbgrader").read_text()
    assert [path.name for path in Path("gradescope/ada").iterdir()] == [LAB]


def test_diff_lists_every_mark_that_replaced_another(teacher):
    for ada, zoe in (("", ""), ("17.5", "3"), ("x", "3"), ("19", "3")):
        fill(f"ada,,{ada},20,\nZoë,,{zoe},20,\n")
        teacher.grade(status=int(ada == "x"))
    changes = teacher.run("diff", "grades").splitlines()[1:]
    assert changes == [f"ada/{LAB}: Lab 90 design document: 17.5 -> 19", "1 mark changed."]
    fill("ada,,EX,20,\n")
    teacher.grade()
    printed = teacher.run("diff", "grades")
    assert ("17.5 -> 19 -> excused" in printed, "3 -> not marked" in printed) == (True, True)
    assert "->" not in teacher.run("diff", "grades", "--lab", "1")


def test_diff_lists_the_correction_of_a_mark_that_was_left_out(teacher):
    fill("ada,,25,20,\n")
    teacher.grade(status=1)
    assert "->" not in teacher.run("diff", "grades")
    fill("ada,,15,20,\n")
    teacher.grade()
    assert "design document: 25 (left out) -> 15" in teacher.run("diff", "grades")


@pytest.mark.parametrize(
    ("maximum", "grade"), [("1,000.00", "17.50"), ("1.000,00", "17,50"), ("1000,00", "17,50")]
)
def test_a_thousands_separator_in_moodles_maximum_is_not_its_decimal_mark(teacher, maximum, grade):
    write_files(".", {"course.toml": ITEMS.replace("max = 20", "max = 1000")})
    fill("ada,,17.5,1000,\nZoë,,1,1000,\n")
    teacher.grade()
    worksheet = MOODLE.replace("20.00", f'"{maximum}"')
    _, rows = export(teacher, "moodle", worksheet, "--item", "design")
    assert rows[1][3] == grade


def test_the_record_of_a_student_without_a_submission_has_nobody_elses_document(teacher):
    write_files(".", {"course.toml": ITEMS + "[labs.90.adjustments]\ncem = { points = 1 }\n"})
    shutil.rmtree("submitted/Zoë")
    Path("submitted/cem").mkdir()
    submit_document(teacher, "Ada's own design.")
    teacher.grade()
    (record,) = RunDetails.read(Path("grades")).without_submission
    assert record["student"] == "cem"
    assert "Ada's own design." not in json.dumps(record)
