"""Under nbval, every student appears once and by name, whatever the layout of the folders."""

import gzip
import io
import json
import os
import random
import zipfile

import pytest

from grading.content.course import open_lab
from grading.nbval.results import Points
from grading.nbval.session import Plan
from grading.nbval.students import find_students
from grading.nbval.submissions import read_work
from grading.nbval.tables import student_rows
from tests.testkit.sample_class import save, save_hand_in, with_answers

LABS = {id: open_lab(id) for id in ("01", "05", "24")}
LAB = LABS["01"].name
NOTEBOOK = f"{LAB}.ipynb"
ZIP = "lab01-hand-in.zip"
SMALL = {"nbformat": 4, "cells": [{"id": "ex-01-1", "cell_type": "code", "source": ""}]}


def write(folder, *names):
    for path in (folder / name for name in names):
        path.parent.mkdir(parents=True, exist_ok=True)
        if path.suffix == ".zip":
            save_hand_in({NOTEBOOK: SMALL}, path)
        else:
            path.write_text(json.dumps(SMALL) if path.suffix == ".ipynb" else "text")


def names(*arguments):
    return [student.name for student in find_students(arguments, LABS, lambda _: False).students]


def works(tmp_path, only=""):
    folder = find_students([tmp_path / "class"], LABS, lambda _: False)
    return {student.name: read_work(folder, student, LABS, only, tmp_path) for student in folder.students}


@pytest.mark.parametrize(
    "layout",
    [
        f"STUDENT/{LAB}/{NOTEBOOK}",
        f"STUDENT/labs/{LAB}/{NOTEBOOK}",
        f"STUDENT/distributed-systems/labs/{LAB}/{NOTEBOOK}",
        f"STUDENT/cs 425/labs/{LAB}/mine.ipynb",
        f"STUDENT/{NOTEBOOK}",
        f"STUDENT/{ZIP}",
        f"submitted/STUDENT/{LAB}/{ZIP}",
        f"Section B/STUDENT/{ZIP}",
        f"{LAB}/STUDENT/{NOTEBOOK}",
        f"{LAB}/STUDENT.ipynb",
        f"labs/{LAB}/STUDENT.ipynb",
        "STUDENT.ipynb",
        "STUDENT.zip",
        f"STUDENT_{ZIP}",
    ],
)
def test_two_students_keep_their_names_in_a_folder_or_as_a_list_of_files(tmp_path, layout):
    files = [layout.replace("STUDENT", name) for name in ("ada", "Zoë")]
    write(tmp_path, *files)
    assert names(tmp_path) == ["ada", "Zoë"]
    assert names(*(tmp_path / file for file in files)) == ["ada", "Zoë"]


@pytest.mark.parametrize("file", [f"labs/{LAB}/{NOTEBOOK}", f"{LAB}/mine.ipynb", NOTEBOOK, ZIP])
def test_one_student_has_the_same_name_from_every_level(tmp_path, file):
    write(tmp_path / "ada", file)
    path = tmp_path / "ada" / file
    for argument in (tmp_path, tmp_path / "ada", path.parent, path):
        assert names(argument) == ["ada"]


def test_files_without_a_clear_owner_are_never_added_together(tmp_path):
    write(tmp_path / "class", f"red/ada/{ZIP}", f"red/bob/{ZIP}", f"cat/{ZIP}", ZIP, "dan.pdf")
    folder = find_students([tmp_path / "class"], LABS, lambda _: False)
    has_doubts = {student.name: bool(student.doubts) for student in folder.students}
    assert has_doubts == {"cat": False, ZIP: True, "red/ada": True, "red/bob": True}
    assert folder.unowned == ["dan.pdf"]


@pytest.mark.parametrize(
    "files",
    [
        ["lab01-hand-in (1).zip", "lab01-hand-in (2).zip", ZIP],
        [f"{LAB}-1.ipynb", NOTEBOOK],
        [f"{LAB}/{LAB} (1).ipynb", f"{LAB}/{NOTEBOOK}"],
        [f"{LAB}/ada.ipynb", f"{LAB}/{NOTEBOOK}"],
        ["hw1/ada.ipynb", "hw1/bob.ipynb", "hw2/cat.ipynb", "hw2/dan.ipynb"],
        [f"submission1/{ZIP}", f"submission2/{ZIP}"],
    ],
)
def test_copies_that_may_be_from_different_people_each_get_a_row(tmp_path, files):
    write(tmp_path, *files)
    assert len(names(tmp_path)) == len(files)


@pytest.mark.parametrize(
    "files",
    [
        [f"{LAB}_final.ipynb"],
        [f"labs/{LAB}/{NOTEBOOK}", f"backup/{NOTEBOOK}"],
        [NOTEBOOK, ZIP, f"{LAB}-Copy1.ipynb"],
    ],
)
def test_one_students_versions_get_one_row(tmp_path, files):
    write(tmp_path / "ada", *files)
    assert names(tmp_path) == names(tmp_path / "ada") == ["ada"]


def test_a_students_own_subfolder_is_not_split(tmp_path):
    write(tmp_path, f"ada/uni/{NOTEBOOK}", f"ada/uni/{ZIP}", f"bob/{ZIP}", "bob/lab01-hand-in (1).zip")
    assert names(tmp_path) == ["ada", "bob"]


def test_separate_uploads_under_one_name_are_flagged(tmp_path):
    write(tmp_path, "team_01a.ipynb", "team_01b.ipynb")
    (team,) = find_students([tmp_path], LABS, lambda _: False).students
    assert team.doubts == ["team_01a.ipynb, team_01b.ipynb were taken to be one student's work"]


def test_a_student_without_usable_work_is_listed_with_the_reason(tmp_path):
    folder = tmp_path / "class"
    write(folder, "pdf/lab.pdf", "tar/lab.tar.gz", "empty/.DS_Store", "link/.keep", "pipe/.keep")
    write(folder, f"damaged/{ZIP}", f"many/{ZIP}", f"large/{ZIP}")
    (folder / "damaged" / ZIP).write_bytes(b"PK")
    os.truncate(folder / "large" / ZIP, 200_000_001)
    with zipfile.ZipFile(folder / "many" / ZIP, "a") as archive:
        for number in range(5000):
            archive.writestr(f"{number}.txt", "")
    write(tmp_path, NOTEBOOK)
    (folder / "link" / NOTEBOOK).symlink_to(tmp_path / NOTEBOOK)
    os.mkfifo(folder / "pipe" / NOTEBOOK)
    expected = {
        "damaged": "not a readable archive",
        "empty": "nothing handed in",
        "large": "the limit is 200,000,000",
        "link": "it is a link",
        "many": "more than 5,000 files",
        "pdf": "lab.pdf could not be graded",
        "pipe": "not a readable file",
        "tar": "lab.tar.gz was not read",
    }
    found = works(tmp_path)
    assert list(found) == list(expected)
    for student, work in found.items():
        assert work.labs == []
        assert expected[student] in work.problems[0]
    for labs in ([LABS["01"]], []):
        rows = student_rows(Plan(students=list(found.values()), labs=labs), [], {})
        assert {row.student: row.total() for row in rows} == dict.fromkeys(expected) | {"empty": 0}


@pytest.mark.slow
def test_of_several_copies_the_one_with_the_answers_counts_once(tmp_path):
    home = tmp_path / "class" / "ada"
    save(with_answers(LABS["01"], lambda cell: cell.released), home / "labs" / LAB)
    save(with_answers(LABS["01"], lambda cell: cell.solved), home / "final")
    save(with_answers(LABS["05"], lambda cell: cell.solved), home / "final")
    assert [work.lab.id for work in works(tmp_path)["ada"].labs] == ["01", "05"]
    (work,) = works(tmp_path, only="01")["ada"].labs
    graded, optional = map(work.path_of, work.submission.notebooks)
    assert (graded, optional.name) == (home / "final" / NOTEBOOK, "01b_ray.ipynb")


@pytest.mark.slow
def test_a_projects_file_in_a_shared_folder_counts_only_for_its_author(tmp_path):
    (starter,) = with_answers(LABS["24"], lambda cell: cell.released).values()
    save({"ada.ipynb": starter, "bob.ipynb": starter}, tmp_path / "class")
    (tmp_path / "class" / "ada.py").write_text(LABS["24"].exercises["24.1"].solved)
    notebooks = {name: work.labs[0].submission.notebooks[0] for name, work in works(tmp_path).items()}
    assert notebooks["ada"].content.written
    assert not notebooks["bob"].content.written


def zipped(members):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, data in members.items():
            archive.writestr(name, data)
    return buffer.getvalue()


def upload(tmp_path, name, data):
    write(tmp_path / "class", name)
    (tmp_path / "class" / name).write_bytes(data)


@pytest.mark.slow
def test_every_archive_that_collect_reads_is_graded(tmp_path):
    text = LABS["01"].notebooks(solved=True)[NOTEBOOK].encode()
    folder = zipped({f"{LAB}/{NOTEBOOK}": text, f"{LAB}/given.py": "", f"__MACOSX/._{NOTEBOOK}": ""})
    uploads = {
        "ada.zip": folder,
        f"bob/{LAB}.ZIP": folder,
        "cat/work.zip": zipped({"inner.zip": folder}),
        "dan.ipynb.gz": gzip.compress(text),
        f"eve/{NOTEBOOK}.txt": text,
        "fay.zip": zipped({f"labs\\{LAB}\\{'é' * 300}.ipynb": text}),
        "gus_48215_9034421_lab.zip": folder,
    }
    for name, data in uploads.items():
        upload(tmp_path, name, data)
    found = works(tmp_path)
    assert [name[:3] for name in found] == [name[:3] for name in uploads]
    for work in found.values():
        (notebook,) = work.labs[0].submission.notebooks
        assert {exercise for exercise, _ in notebook.content.written} == LABS["01"].exercises.keys()
        assert (work.problems, work.notes, work.labs[0].submission.doubt) == ([], [], "")


@pytest.mark.slow
def test_a_projects_file_counts_inside_an_archive_and_beside_it(tmp_path):
    lab = LABS["24"]
    program = lab.exercises["24.1"].solved.encode()
    upload(tmp_path, "ada_48215_9034421_lab.zip", zipped({**lab.notebooks(), lab.project.file: program}))
    upload(tmp_path, "bob/work.zip", zipped(lab.notebooks()))
    upload(tmp_path, f"bob/{lab.project.file}", program)
    submissions = [work.labs[0].submission for work in works(tmp_path).values()]
    assert [(bool(s.notebooks[0].content.written), s.doubt) for s in submissions] == [(True, "")] * 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("states", "has_total"),
    [(["damaged"], False), (["damaged", "blank"], False), (["damaged", "solved"], True), ([], True)],
)
def test_a_damaged_notebook_leaves_no_total_unless_another_copy_has_answers(tmp_path, states, has_total):
    lab = LABS["05"]
    notebooks = dict(lab.notebooks(solved=True))
    name, solved = notebooks.popitem()
    texts = {"damaged": "{", "blank": lab.notebooks()[name], "solved": solved}
    copies = {f"v{number}/{name}": texts[state] for number, state in enumerate(states)}
    upload(tmp_path, "ada/work.zip", zipped(notebooks | copies))
    results = [Points("", question, 0, 1, "failed", "ada") for question in lab.points]
    (row,) = student_rows(Plan(students=[works(tmp_path)["ada"]], labs=[lab]), results, {})
    assert (row.points["5.1"], row.total()) == (0, 0 if has_total else None)


def test_names_that_may_be_one_persons_are_flagged(tmp_path):
    write(tmp_path / "class", "ada_part1.ipynb", "ada_part2.ipynb", "student1.ipynb", "student2.ipynb")
    assert {name: work.notes for name, work in works(tmp_path).items() if work.notes} == {
        "ada_part1": ["it may be from the same person as ada_part2"],
        "ada_part2": ["it may be from the same person as ada_part1"],
    }


@pytest.mark.slow
def test_no_damage_to_an_archive_stops_the_class_or_goes_unreported(tmp_path):
    generator = random.Random(0)
    for number in range(200):
        data = bytearray(zipped({"lab.ipynb": json.dumps(SMALL)}))
        data[generator.randrange(len(data))] = generator.randrange(256)
        upload(tmp_path, f"s{number:03}/work.zip", data)
    found = works(tmp_path)
    assert len(found) == 200
    assert all(work.labs or (work.problems and work.unread_labs) for work in found.values())
