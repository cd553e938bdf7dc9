"""Students' names keep their combining marks and joiners in matching keys and file names."""

from pathlib import Path

import pytest

from grading.classroom.people.identity import Origin
from grading.classroom.people.names import Strength, compare_names
from grading.classroom.reading.fingerprints import digest
from grading.classroom.records.tables import heading_key
from grading.lms.collecting.student_folders import StudentFolders
from grading.lms.exporting.similarity import write_code
from tests.testkit.instructor import LAB, SOLVED, instructor, write_zip  # noqa: F401

JOINED = "علی\u200cرضا"


@pytest.mark.parametrize("names", [("राम", "रीमा"), ("कमल", "कमला"), ("ปู", "ปี"), ("มด", "มุด"), ("மாலா", "மாலி")])
def test_names_that_differ_in_a_vowel_sign_do_not_match(names):
    assert compare_names(*names) == Strength.NONE
    assert heading_key(names[0]) != heading_key(names[1])


@pytest.mark.parametrize(
    "names", [("مُحَمَّد", "محمد"), ("Zoe\u0308", "Zoe"), (JOINED, "علیرضا"), ("शर्मा, राम", "राम शर्मा")]
)
def test_spellings_of_one_name_match(names):
    assert compare_names(*names) == Strength.SPELLING


@pytest.mark.slow
def test_names_survive_from_the_download_to_the_exported_code(instructor):
    names = {"राम", "रीमा", "น้ำฝน", "مُحَمَّد", JOINED}
    paths = [f"{name}_{id}_assignsubmission_file/a.ipynb" for id, name in enumerate(names, 1)]
    instructor.run("collect", write_zip("d.zip", dict.fromkeys(paths, instructor.notebook(**SOLVED))))
    assert JOINED in instructor.grade()
    assert instructor.scores() == dict.fromkeys(names, 6)
    list(write_code(instructor.lab, list(instructor.records().values()), Path("code")))
    assert {path.stem for path in Path("code/submissions").iterdir()} == {*names, "_reference"}


def test_a_student_keeps_the_folder_that_an_earlier_release_named(tmp_path):
    legacy = JOINED.replace("\u200c", "_") + "-" + digest([JOINED])[:8]
    (tmp_path / legacy / LAB).mkdir(parents=True)
    folders = StudentFolders(tmp_path)
    assert folders.choose_folder(JOINED, Origin(), LAB) == folders.named(JOINED) == legacy
