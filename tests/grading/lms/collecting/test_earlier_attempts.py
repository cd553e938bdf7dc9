"""A late upload keeps the time of an earlier attempt if, and only if, the required work is the same."""

import json
import os
import random
import shutil
from datetime import UTC
from functools import cache
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.classroom.configuration.weights import Weights
from grading.content.course import open_lab
from labkit.course.program.hand_in_file import ArchivedFile, packed
from tests.grading.lms.collect_runs import SETTINGS
from tests.grading.lms.untidy_class import c, snapshot, write, zipped  # noqa: F401
from tests.testkit import mirror
from tests.testkit.grader_steps import find_submissions
from tests.testkit.instructor import LAB, instructor  # noqa: F401
from tests.testkit.mirror_modules import PROGRAM
from tests.testkit.sample_class import with_answers

pytestmark = pytest.mark.slow

REQUIRED = "02a_clocks.ipynb"
OPTIONAL = "02b_order.ipynb"
LAYOUTS = {
    "folder": "ada/",
    "canvas": "ada{late}_48001_900{day}_",
    "moodle": "ada_15_assignsubmission_file/",
    "blackboard": "Lab_ada_attempt_2027-02-0{day}-12-00-00_",
    "brightspace": "900-55 - ada - Feb {day}, 2027 1200 PM/",
}


def edited(text, source="", kind="code", **fields):
    """Return a notebook with one more cell."""
    notebook = json.loads(text)
    notebook["cells"].append({"id": "own", "cell_type": kind, "source": source, "metadata": {}} | fields)
    return json.dumps(notebook)


def rerun(text, count=1):
    notebook = json.loads(edited(text))  # running the last cell adds an empty one
    for cell in notebook["cells"]:
        cell["metadata"] = {"execution": {"iopub.execute_input": "2027-01-01T00:00:00Z"}}
        if cell["cell_type"] == "code":
            cell.update(execution_count=count, outputs=[{"output_type": "stream", "text": "passed"}])
    return json.dumps(notebook, indent=1)


@cache
def solved(name):
    return json.dumps(with_answers(open_lab("02"), lambda cell: cell.solved)[name])


def download(day, files, layout="folder", source=""):
    """Write the attempt of this day in February, and return the arguments that collect it."""
    prefix = LAYOUTS[layout].format(day=day, late="_LATE" if day > 1 else "")
    source = write({prefix + name: data for name, data in files.items()}, source or f"day{day}")
    write({f"{day}.csv": f"Name,Time\nada,2027-02-0{day} 12:00"})
    return ["collect", source, "--times", f"{day}.csv"]


def collected(optional=(OPTIONAL,)):
    (submission,) = find_submissions(Path("submitted"), [Weights(optional).apply(open_lab("02"))])
    return submission


@pytest.fixture
def course(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write({"course.toml": '[course]\noptional = ["02b"]'})


@pytest.fixture
def late(c):
    write({"course.toml": SETTINGS})
    return c


@pytest.mark.parametrize("seed", range(int(os.environ.get("RANDOM_CLASSES", "10"))))
def test_random_attempts_in_any_order_get_the_first_time_of_their_required_work(course, seed):
    generator = random.Random(seed)
    layout = list(LAYOUTS)[seed % len(LAYOUTS)]
    is_one_download = layout in ("blackboard", "brightspace") and generator.random() < 0.5
    work, files, work_by_day, commands = {}, {}, {}, []
    for day in (1, 3, 5, 7)[: generator.randint(2, 4)]:
        names = generator.choice([[REQUIRED], [REQUIRED, OPTIONAL], [OPTIONAL]][: 3 if work else 2])
        work_by_day[day] = work = work | {name: generator.choice(["", "x = 1"]) for name in names}
        upload = {name: rerun(edited(solved(name), work[name]), day) for name in names}
        files |= upload
        if generator.random() < 0.3:
            members = [ArchivedFile(name, name, text.encode()) for name, text in upload.items()]
            upload = {"lab02-hand-in.zip": packed("02", members)}
        commands.append(download(day, upload, layout, "all" if is_one_download else ""))
    commands = commands[-1:] if is_one_download else generator.sample(commands, len(commands))

    for command in commands:
        assert main(command) == 0
    assert [notebook.path.read_text() for notebook in collected().notebooks] == list(files.values())
    same_required = [day for day, then in work_by_day.items() if then[REQUIRED] == work[REQUIRED]]
    assert collected().handed_in.day == same_required[0]
    same_work = [day for day, then in work_by_day.items() if then == work]
    assert collected(optional=()).handed_in.day == same_work[0]

    before = snapshot()
    main(generator.choice(commands))
    assert snapshot() == before


def test_the_optional_notebook_is_added_late(course, capsys):
    main(download(1, {REQUIRED: solved(REQUIRED)}))
    main(download(6, {REQUIRED: solved(REQUIRED), OPTIONAL: solved(OPTIONAL)}))
    assert collected().handed_in.day == 1
    assert "keeps the time of .previous/02_time_and_order-1 (2027-02-01 12:00 UTC)" in capsys.readouterr().out


@pytest.mark.parametrize("day_with_answer", [1, 6])
def test_a_required_answer_in_the_optional_notebook_is_required_work(course, day_with_answer):
    for day in (1, 6):
        answer = open_lab("02").exercises["2.1"].solved if day == day_with_answer else ""
        main(download(day, {REQUIRED: solved(REQUIRED), OPTIONAL: edited(solved(OPTIONAL), answer)}))
    assert collected().handed_in.day == 6


def test_work_without_a_time_is_not_credited_to_an_earlier_attempt(course):
    write({"course.toml": ""})
    main(download(1, {REQUIRED: solved(REQUIRED)}))
    main(download(3, {OPTIONAL: solved(OPTIONAL)})[:2])
    main(download(6, {OPTIONAL: rerun(solved(OPTIONAL))}))
    assert collected(optional=()).handed_in.day == 6


@pytest.mark.parametrize("change", ["nothing", "text", "picture", "module"])
def test_a_projects_document_and_modules_are_required_work(instructor, tmp_path, change):
    instructor.lab = mirror.copy_project(tmp_path / "project")

    def project(text="", picture="", module="", nothing=""):
        attachments = {"a.png": {"image/png": f"AAAA{picture}"}}
        source = f"![](attachment:a.png) {text}"
        notebook = edited(mirror.notebook(instructor.lab), source, "markdown", attachments=attachments)
        return PROGRAM | {"a.ipynb": notebook, "accounts.py": PROGRAM["accounts.py"] + module}

    instructor.run(*download(1, project(), "blackboard"))
    instructor.run(*download(6, project(**{change: "None"}), "blackboard"))
    (submission,) = find_submissions(Path("submitted"), [instructor.lab])
    assert submission.handed_in.astimezone(UTC).day == (1 if change == "nothing" else 6)


@pytest.mark.parametrize("days_with_times", [(), (1,), (2,), (1, 2)])
def test_an_attempt_that_canvas_did_not_mark_late_needs_no_time(late, days_with_times):
    for day in (1, 2):
        command = download(day, {"a.ipynb": late.full}, "canvas")
        assert "!" not in late.instructor.run(*command[: 4 if day in days_with_times else 2])
    assert "6 of 6 (keeps the time of .previous/90_tiny-1)" in late.instructor.grade()
    assert late.flags() == {}


def test_a_group_spends_no_slip_days(late):
    settings = SETTINGS.replace("[late]", "[late]\nslip_days = 2")
    write({"course.toml": settings, "class.csv": "Name,Group\nBo,red\nCy,red"})
    files = {f"900-55 - red - Feb {day}, 2027 1200 PM/a.ipynb": late.full for day in (1, 2)}
    late.collect(files, "--roster", "class.csv")
    assert (late.scores(), late.flags()) == ({"Bo": 6, "Cy": 6}, {})
    assert [record["slip_days_left"] for record in late.instructor.records().values()] == [2, 2]


def test_another_time_in_moodles_worksheet_is_another_attempt(late):
    header = "Identifier,Full name,Status,Grade,Maximum Grade,Last modified (submission)"
    for day in (1, 2):
        command = download(day, {"a.ipynb": late.full}, "moodle")
        write({command[-1]: f"{header}\nParticipant 15,ada,,,6,{day} February 2027 12:00"})
        late.instructor.run(*command)
    assert (late.scores(), late.flags()) == ({"ada": 6}, {})


def test_a_corrected_time_counts_and_is_flagged_until_it_is_confirmed(late):
    for day in (1, 2):
        late.instructor.run(*download(day, {"a.ipynb": late.full}))
    assert late.scores() == {"ada": 3}
    assert "taken as a correction" in late.flags()["ada"]
    shutil.rmtree(f"submitted/ada/.previous/{LAB}-1")
    late.instructor.run(*download(2, {}))
    assert (late.scores(), late.flags()) == ({"ada": 3}, {})


def test_a_time_from_a_stale_times_file_does_not_survive_its_correction(late):
    late.instructor.run(*download(1, {"a.ipynb": late.half}))
    command = download(2, {"a.ipynb": late.full})
    late.instructor.run(*command[:-1], "1.csv")
    late.instructor.run(*command)
    assert late.scores() == {"ada": 3}


def test_an_earlier_attempt_without_a_time_is_flagged(late):
    late.instructor.run(*download(1, {"a.ipynb": late.full})[:2])
    late.instructor.run(*download(2, {"a.ipynb": rerun(late.full)}))
    assert late.scores() == {"ada": 3}
    assert "the same required work, but no time" in late.flags()["ada"]


@pytest.mark.parametrize("layout", ["folder", "moodle"])
@pytest.mark.parametrize("place", ["timestamp.txt", "archive"])
def test_a_time_inside_an_upload_makes_no_earlier_attempt(late, layout, place):
    if place == "archive":
        names = [LAYOUTS["blackboard"].format(day=day) + "a.ipynb" for day in (1, 2)]
        files = {"work.zip": zipped(dict.fromkeys(names, late.full))}
    else:
        files = {f"v{day}/a.ipynb": late.full for day in (1, 2)}
        files |= {f"v{day}/timestamp.txt": f"2027-02-0{day} 12:00" for day in (1, 2)}
    late.instructor.run(*download(2, files, layout))
    assert late.scores() == {"ada": 3}


def test_the_right_file_after_an_appeal_gets_the_time_that_counted(late):
    for day in (1, 2):
        late.instructor.run(*download(day, {"a.ipynb": rerun(late.half, day)}))
    write({"right.ipynb": late.full})
    late.instructor.run("collect", "right.ipynb", "--student", "ada")
    assert "already has a later submission" in late.instructor.run(*download(2, {}))
    assert late.scores() == {"ada": 6}


@pytest.mark.parametrize(("first_run", "score"), [(1, 6), (2, 3)], ids=["attempt", "corrected time"])
def test_a_backup_from_an_earlier_release_counts_after_collecting_again(late, first_run, score):
    for folder, day, run in ((f".previous/{LAB}-1", 1, first_run), (LAB, 2, 2)):
        files = {"a.ipynb": rerun(late.full, run), "timestamp.txt": f"2027-02-0{day} 12:00\n"}
        write(files, f"submitted/ada/{folder}")
    write({f"submitted/ada/.{LAB}.json": "{}"})
    assert late.scores() == {"ada": 3}
    late.instructor.run(*download(2, {"a.ipynb": rerun(late.full, 2)}))
    assert late.scores() == {"ada": score}
