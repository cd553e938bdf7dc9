"""The rules that decide which of a student's uploads count."""

from datetime import UTC

import pytest

from grading.classroom.reading.notebooks import NOTEBOOKS_MAX
from grading.content.course import open_lab
from grading.lms.attribution.uploads import Upload
from grading.lms.collecting.ledger import Ledger
from grading.lms.collecting.staging import Chooser
from grading.lms.downloads.contents import Examiner
from grading.lms.downloads.download import notebook_file

MONDAY = "2027-02-01 12:00"
TUESDAY = "2027-02-02 12:00"
WEDNESDAY = "2027-02-03 12:00"


class Student:
    """Uploads files for one lab. `notebooks` has the text of the lab's blank notebooks."""

    def __init__(self, lab_id, folder):
        self.lab = open_lab(lab_id)
        paths = sorted(self.lab.lab.folder.glob("*.ipynb"))
        self.notebooks = [path.read_text(encoding="utf-8") for path in paths]
        self.folder = folder
        self.uploads = []

    def upload(self, name, text, time, entry=""):
        path = self.folder / name
        path.write_text(text, encoding="utf-8")
        [file] = Examiner(self.folder).examine([notebook_file(path)])
        self.uploads.append(Upload(file, "ada", time=time, entry=entry))
        return self.uploads[-1]

    def choice(self):
        [choice] = Chooser({self.lab.id: self.lab}, self.lab.id, Ledger([]), UTC).choices(self.uploads)
        return choice


@pytest.fixture
def student(tmp_path):
    return Student("09", tmp_path)


def test_an_earlier_attempt_supplies_only_the_missing_notebooks(student):
    student.upload("a.ipynb", student.notebooks[0], MONDAY)
    missing = student.upload("b.ipynb", student.notebooks[1], MONDAY)
    latest = student.upload("a.ipynb", student.notebooks[0], TUESDAY)
    choice = student.choice()
    assert choice.used == [latest, missing]
    assert choice.latest is latest
    assert choice.notes == ["b.ipynb was taken from an earlier attempt, as the latest lacks it"]


def test_a_file_without_a_time_joins_the_latest_attempt(student):
    student.upload("a.ipynb", student.notebooks[0], TUESDAY)
    student.upload("b.ipynb", student.notebooks[1], "")
    choice = student.choice()
    assert choice.used == student.uploads
    assert choice.notes == []


@pytest.mark.slow
def test_notebooks_over_the_limit_are_named(student):
    for number in range(NOTEBOOKS_MAX + 1):
        student.upload(f"{number}.ipynb", student.notebooks[0], MONDAY)
    [note] = student.choice().notes
    assert note.startswith(f"{NOTEBOOKS_MAX}.ipynb was not collected: a submission is limited")


def test_copies_in_separate_entries_are_kept_and_flagged(student):
    student.upload("a.ipynb", student.notebooks[0], MONDAY, entry="ada")
    student.upload("b.ipynb", student.notebooks[0], MONDAY, entry="ada.zip")
    choice = student.choice()
    assert choice.used == student.uploads
    assert "may be from different people" in choice.notes[0]


def test_a_later_attempt_without_a_notebook_does_not_count(student):
    notebook = student.upload("a.ipynb", student.notebooks[0], MONDAY)
    student.upload("a.pdf", "%PDF", TUESDAY)
    choice = student.choice()
    assert choice.latest is notebook
    assert choice.notes == [
        "a later attempt has no notebook (a.pdf), so an earlier one counts",
        "the notebook has no answers, but the student also submitted a.pdf",
    ]


def test_a_program_sets_the_time_and_gets_no_module_from_a_later_attempt(tmp_path):
    student = Student("24", tmp_path)
    student.upload("a.ipynb", student.notebooks[0], MONDAY)
    module = student.upload("quorum.py", "SIZE = 1", MONDAY)
    program = student.upload(student.lab.project.file, "import quorum", TUESDAY)
    student.upload("quorum.py", "SIZE = 2", WEDNESDAY)
    choice = student.choice()
    assert choice.latest is program
    assert choice.programs == [program, module]
    assert choice.notes == [
        "quorum.py was taken from an earlier attempt, as the latest lacks it",
        "a later attempt has no notebook (quorum.py), so an earlier one counts",
    ]
