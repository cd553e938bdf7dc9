"""In a lab that is solved in order, each provisional pass names the exercise that settles it."""

import re
from itertools import groupby

import pytest

from labkit.course.files.notebook_file import read_notebook
from labkit.course.files.places import places_of
from labkit.course.program.notebook_program import should_fail_by_question
from tests.labs.loaded_labs import lab_of, unloading_programs
from tests.testkit.course_files import LABS, ROOT
from tests.testkit.in_order import Student

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    "lab", [lab for lab in LABS if not (lab_of(lab).lab.folder / "project.json").exists()]
)
def test_each_notebook_is_finished_without_the_later_ones(lab, tmp_path, monkeypatch):
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    student = Student(lab)
    places = places_of(student.lab)
    waiting = {}
    settler_by_question = {}

    def check(question):
        report = student.check(question)
        waiting.pop(question, None)
        if report.is_provisional:
            waiting[question] = report
            last_named = re.findall(r"\d+\.\d+", report.provisional_note)[-1]
            assert settler_by_question.setdefault(question, last_named) == last_named, question
        return report

    with unloading_programs():
        for notebook, questions in groupby(places, key=lambda question: places[question].path):
            should_fail = should_fail_by_question(read_notebook(notebook))
            for question in questions:
                if question in student.source.exercises:
                    student.write(question)
                assert check(question).is_as_expected(should_fail=should_fail[question]), question
                for earlier in [one for one, report in waiting.items() if question in report.skipped_for]:
                    assert check(earlier).passed == (settler_by_question[earlier] == question), earlier
            assert all(report.is_deferred for report in waiting.values()), notebook.name
    assert waiting == {}
