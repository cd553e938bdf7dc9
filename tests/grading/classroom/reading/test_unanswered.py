"""A notebook that is untouched or missing is flagged by name."""

import json

import pytest

from grading.classroom.reading.notebooks import choose
from grading.content.course import all_labs, open_lab
from labkit.course.program.hand_in_file import ArchivedFile, packed
from tests.testkit.sample_class import RELEASED, cells_of, colab, save, unpack, with_answers

pytestmark = pytest.mark.slow

BLANK = "no exercise is answered in "


def untouched(lab):
    return with_answers(lab, lambda cell: cell.released)


def solved(lab):
    return with_answers(lab, lambda cell: cell.solved)


@pytest.mark.parametrize("id", [id for id in all_labs() if id != "00"])
def test_a_lab_that_was_only_run_gets_one_flag_and_a_solved_lab_none(tmp_path, id):
    lab = open_lab(id)
    notebooks = untouched(lab)
    for cell in cells_of(notebooks):
        cell.update(execution_count=1, outputs=[{"output_type": "stream", "name": "stdout", "text": "x"}])
    save(colab(notebooks), tmp_path)
    (flag,) = choose(lab, tmp_path)[1]
    with_exercises = [name for name, part in lab.parts_by_file_name.items() if part.exercises]
    assert flag.startswith("there is no program" if lab.project else BLANK + ", ".join(with_exercises))
    save(solved(lab), tmp_path)
    assert choose(lab, tmp_path)[1] == []


def test_an_untouched_notebook_of_an_earlier_release_is_flagged(tmp_path):
    course = unpack(RELEASED / "622ba01" / "course.tar.xz", tmp_path)
    (flag,) = choose(open_lab("01"), next(course.glob("labs/01_*")))[1]
    assert flag.startswith(BLANK)


def test_the_untouched_and_the_missing_notebook_of_an_archive_are_named(tmp_path):
    lab = open_lab("05")
    first, second, third = lab.cells_by_notebook
    notebooks = {first: solved(lab)[first], second: untouched(lab)[second]}
    members = [ArchivedFile(name, name, json.dumps(content).encode()) for name, content in notebooks.items()]
    (tmp_path / "upload.zip").write_bytes(packed("05", members))
    missing, blank = choose(lab, tmp_path)[1]
    assert missing == f"missing from the submission: {third}"
    assert blank.startswith(f"{BLANK}upload-{second};")
