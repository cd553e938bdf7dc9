"""A project of several files, from the hand-in through ``collect`` to the grade."""

import json
import shutil
import zipfile
from pathlib import Path

import pytest

from grading.classroom.people.identity import read_origin
from grading.untrusted.leftover_state import LeftoverState
from grading.untrusted.sandbox import require
from labkit.course.program.projects.embedding import with_embedded
from labkit.course.program.projects.module_search import PROGRAM_BYTES_MAX
from labkit.course.update.course_files import learners_files
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.errors import CourseError
from tests.grading.classroom.module_submissions import (  # noqa: F401
    ARCHIVE,
    NOTEBOOK,
    WRONG,
    graded,
    hand_in,
    results,
    teacher,
)
from tests.grading.nbval.class_runs import run as run_nbval
from tests.testkit.instructor import write_files, write_zip
from tests.testkit.mirror import FILE, NAME, line_of, notebook
from tests.testkit.mirror_modules import (
    ACCOUNTS,
    FROM_ACCOUNTS,
    MODULES,
    NODES,
    PROGRAM,
    STYLES,
    with_addition,
)


def embedded(lab, files, answer=None):
    modules = [Section(name, text) for name, text in files.items() if name != FILE]
    return with_embedded(lab.project, notebook(lab, answer).encode(), files.get(FILE, ""), modules).decode()


def submit(student, files):
    write_files(Path("submitted", student, NAME), files)


def require_sandbox():
    try:
        require()
    except CourseError as error:
        pytest.skip(str(error))


@pytest.mark.parametrize("is_in_cells", [False, True])
def test_the_imported_modules_are_handed_in_graded_and_shown(teacher, capsys, is_in_cells):
    lab = teacher.lab
    files = MODULES | {NOTEBOOK: notebook(lab, NODES)} if is_in_cells else PROGRAM
    status, printed = hand_in(lab, capsys, files | {"test_mirror.py": "import accounts  # not handed in"})
    assert (status, "!" in printed, "test_mirror" in printed) == (0, False, False)
    assert all(f"  {name}, saved " in printed for name in MODULES)
    with zipfile.ZipFile(lab.lab.folder / ARCHIVE) as archive:
        assert b"not handed in" not in archive.read(NOTEBOOK)
    shutil.copy(lab.lab.folder / ARCHIVE, "upload.zip")
    for name in MODULES:
        (lab.lab.folder / name).unlink()
    teacher.run("collect", "upload.zip", "--student", "ada")
    assert graded(teacher) == {"ada": (10, "")}
    teacher.run("feedback", "grades")
    (page,) = Path("grades").rglob("ada.html")
    assert "<summary>accounts.py</summary>" in page.read_text()


def test_a_notebook_that_was_handed_in_can_be_handed_in_again(teacher, capsys):
    status, printed = hand_in(teacher.lab, capsys, {NOTEBOOK: embedded(teacher.lab, PROGRAM)})
    assert (status, "accounts.py, as embedded earlier" in printed) == (0, True)
    assert hand_in(teacher.lab, capsys, WRONG)[0] == 1  # the files are newer than the embedded copies


def test_the_hand_in_warns_of_a_missing_module_and_refuses_too_much_code(teacher, capsys):
    lab = teacher.lab
    status, printed = hand_in(lab, capsys, PROGRAM | {"accounts.py": "#" * (PROGRAM_BYTES_MAX - 9)})
    assert (status, "bytes in total" in printed, (lab.lab.folder / ARCHIVE).exists()) == (2, True, False)
    (lab.lab.folder / "accounts.py").unlink()
    status, printed = hand_in(lab, capsys, {})
    assert (status, f"! {FILE}, line 2, imports accounts, which is not" in printed) == (1, True)


@pytest.mark.slow
def test_each_kind_of_submission_gets_its_score_and_flag(teacher):
    lab, blank = teacher.lab, {NOTEBOOK: notebook(teacher.lab)}
    forged = "from labkit import message\n@message\nclass Add: amount: int\n"
    imported = notebook(lab, "from nodes import Mirror, Server")
    cases = {
        "loose": (blank | PROGRAM, 10, ""),
        "loose class": (blank | STYLES["required class"], 10, ""),
        "cells": ({NOTEBOOK: imported, "nodes.py": NODES} | MODULES, 10, ""),
        "both": ({NOTEBOOK: embedded(lab, PROGRAM)} | PROGRAM, 10, ""),
        "differs": ({NOTEBOOK: embedded(lab, WRONG)} | PROGRAM, 0, "accounts.py was not graded: it differs"),
        "missing": (blank | {FILE: NODES}, 0, f"{FILE}, line 1, imports protocol, which is not an installed"),
        "syntax": (blank | with_addition("def"), 0, "accounts.py, line 14: SyntaxError"),
        "standard": (blank | with_addition("import queue") | {"queue.py": "1 / 0"}, 10, "standard module"),
        "link": (blank | {FILE: NODES, "protocol.py": MODULES["protocol.py"]}, 0, "is a symbolic link"),
        "large": ({NOTEBOOK: embedded(lab, with_addition("#" * PROGRAM_BYTES_MAX))}, 0, "bytes in total"),
        "given": ({NOTEBOOK: embedded(lab, PROGRAM | {"given.py": forged})}, 10, "embedded given.py was not"),
        "loose given": (blank | PROGRAM | {"given.py": forged, "checks.py": ""}, 10, ""),
        "checks": (
            {
                NOTEBOOK: embedded(
                    lab, WRONG | {"checks.py": "", FILE: NODES + "def f(): import checks\ng = f"}
                )
            },
            0,
            "imports checks, but that name is reserved",
        ),
        "path": ({NOTEBOOK: embedded(lab, PROGRAM | {"../x.py": ""})}, 10, "embedded ../x.py was not graded"),
        "introspection": (blank | with_addition("import gc; 1 / 0"), 0, "inspects the running program (gc)"),
    }
    for student, (files, _, _) in cases.items():
        submit(student, files)
    write_files(Path("elsewhere"), MODULES)
    Path("submitted", "link", NAME, "accounts.py").symlink_to(Path("elsewhere", "accounts.py").resolve())
    found = graded(teacher)
    for student, (_, score, flag) in cases.items():
        points, flags = found[student]
        assert (points, bool(flags), flag in flags) == (score, bool(flag), True), (student, flags)


def test_an_instructors_own_modules_are_not_distributed_with_the_course(teacher):
    before = learners_files(teacher.lab.lab.root)
    write_files(teacher.lab.lab.folder, PROGRAM)
    assert learners_files(teacher.lab.lab.root) == before


def test_a_changed_module_is_graded_again(teacher):
    submit("ada", {NOTEBOOK: notebook(teacher.lab)} | WRONG)
    assert graded(teacher) == {"ada": (0, "")}
    before = teacher.records()["ada"]["digest"]
    submit("ada", {"accounts.py": ACCOUNTS})
    assert graded(teacher) == {"ada": (10, "")}
    assert teacher.records()["ada"]["digest"] != before


@pytest.mark.slow
def test_collect_keeps_the_imported_files_only_and_never_a_late_one(teacher):
    blank = {NOTEBOOK: notebook(teacher.lab)}
    own = blank | PROGRAM | {"test_mirror.py": "import accounts"}
    write_zip("inner.zip", {f"labs/{NAME}/{name}": text for name, text in own.items()})
    files = {f"ada_48001_900000{n}_{name}": text for n, (name, text) in enumerate(own.items())}
    files |= {f"bob_48002_900001{n}_{name}": text for n, (name, text) in enumerate((blank | WRONG).items())}
    files |= {"bob_LATE_48002_9000020_accounts.py": ACCOUNTS}
    files |= {"cy_48003_9000030_work.zip": Path("inner.zip").read_bytes()}
    teacher.run("collect", write_zip("submissions.zip", files))
    ada, bob, cy = graded(teacher).values()
    assert (ada, cy, bob[0]) == ((10, ""), (10, ""), 0)
    assert "a later attempt has no notebook" in bob[1]
    for folder in Path("submitted").glob(f"*/{NAME}"):
        assert {path.name for path in folder.glob("*.py")} == PROGRAM.keys()
        assert not read_origin(folder).marked_late


@pytest.mark.slow
def test_collect_dates_the_work_in_a_home_directory_by_its_newest_module(teacher):
    course = Path("home", "ada", "course")
    shutil.copytree(teacher.lab.lab.root / "labs", course / "labs")
    (course / ".labkit").mkdir()
    times = []
    for files, score in ((WRONG, 0), ({"accounts.py": ACCOUNTS}, 10)):
        write_files(course / "labs" / NAME, files)
        teacher.run("collect", "home")
        assert graded(teacher) == {"ada": (score, "")}
        times.append(Path("submitted", "ada", NAME, "timestamp.txt").read_text())
    assert times[0] < times[1]


@pytest.mark.parametrize("change", ["log.SEEN.append(1)", "log.COUNT = 1", "log.Log.last = 1"])
def test_state_that_is_left_in_a_module_prevents_reuse_of_the_process(change):
    module = Section("log.py", "SEEN = []\nCOUNT = 0\nclass Log: pass")
    main = Section("main.py", f"def handler():\n    import log\n    {change}\ndef reads(): import log")
    namespace = Bundle(sections=(main,), modules=(module,)).load().namespace
    leftover = LeftoverState(namespace)
    namespace["reads"]()
    assert leftover.prepare_reuse()
    namespace["handler"]()
    assert not leftover.prepare_reuse()


@pytest.mark.slow
def test_the_sandbox_runs_every_style_of_import_and_enforces_the_limits(teacher):
    require_sandbox()
    blank, raising = {NOTEBOOK: notebook(teacher.lab)}, with_addition("amount = account.sum")
    for style, files in (
        STYLES | {"raises": raising, "loops": with_addition("pass", "while 1: pass")}
    ).items():
        submit(style, blank | files)
    teacher.run("grade", "submitted", "--out", "grades", "--host", "sandbox")
    found = results(teacher)
    assert (found.pop("raises"), found.pop("loops")[0]) == ((0, ""), 0)
    assert found == dict.fromkeys(STYLES, (10, ""))
    records = teacher.records()
    what = {name: records[name]["questions"]["91.1"]["checks"][0]["what"] for name in ("raises", "loops")}
    assert f"accounts.py, line {line_of(raising['accounts.py'], 'account.sum')}, in added" in what["raises"]
    assert "still running after 2 s" in what["loops"]
    assert "accounts.py, line" in what["loops"]


@pytest.mark.slow
def test_nbval_gives_the_same_points_as_the_sandbox(teacher):
    require_sandbox()
    submit("file", {NOTEBOOK: embedded(teacher.lab, PROGRAM)})
    submit("cells", {NOTEBOOK: embedded(teacher.lab, MODULES, NODES)})
    teacher.run("grade", "submitted", "--out", "grades", "--host", "sandbox")
    totals = run_nbval(Path.cwd(), "--course", str(teacher.lab.lab.root)).totals
    assert results(teacher) == {"file": (10, ""), "cells": (10, "")}
    for student in ("file", "cells"):
        assert float(totals[student]) == 10


def test_an_import_that_was_added_to_the_setup_cell_is_handed_in(teacher, capsys):
    content = json.loads(notebook(teacher.lab, NODES.replace(FROM_ACCOUNTS, "")))
    setup = next(cell for cell in content["cells"] if cell["id"].startswith("setup"))
    setup["source"] = "".join([*setup["source"], "\n", FROM_ACCOUNTS])
    assert hand_in(teacher.lab, capsys, MODULES | {NOTEBOOK: json.dumps(content)})[0] == 0
    teacher.run("collect", str(teacher.lab.lab.folder / ARCHIVE), "--student", "ada")
    assert graded(teacher) == {"ada": (10, "")}


@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("import importlib\nextra = importlib.import_module('extra')", "Write: import extra"),
        ("import extra\ndef f(): __import__('extra')", "Write: import extra"),
        ("import sys\ndef f():\n    sys.path.append('..')\n    import far", "there is no far.py"),
    ],
)
def test_the_hand_in_reports_an_import_that_works_only_on_the_students_machine(
    teacher, capsys, code, message
):
    status, printed = hand_in(teacher.lab, capsys, PROGRAM | {FILE: NODES + code, "extra.py": ""})
    assert (status, message in printed) == (1, True)


def test_an_edited_module_is_never_silently_replaced_by_its_embedded_copy(teacher, capsys):
    lab = teacher.lab
    status, printed = hand_in(lab, capsys, {NOTEBOOK: embedded(lab, WRONG), "accounts.py": ACCOUNTS})
    assert (status, "accounts.py differs from the copy" in printed) == (2, True)
    assert not (lab.lab.folder / ARCHIVE).exists()
    assert hand_in(lab, capsys, {FILE: NODES})[0] == 0


def test_a_missing_data_file_is_flagged(teacher):
    files = with_addition("pass", "from pathlib import Path\nLIMIT = Path('limit.txt').read_text()\n")
    submit("ada", {NOTEBOOK: notebook(teacher.lab)} | files)
    points, flags = graded(teacher)["ada"]
    assert (points, "opens limit.txt, which the grader does not have" in flags) == (0, True)
