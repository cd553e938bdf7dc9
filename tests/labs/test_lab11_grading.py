"""Part 11.T is graded with the reference PBFT replica, so exercises 11.8 and 11.9 must be able to fail it."""

import pytest

from grading.authoring.answers import Answer, read_answers
from grading.classroom.examining.examiner import Examiner
from grading.classroom.examining.work import Work
from grading.content.course import CourseLab, open_lab
from grading.untrusted.judge import LabJudge
from labkit.course.files.cell_kinds import Cell


def submission(lab: CourseLab, wrong: Answer) -> Work:
    """Return the reference solutions of notebook 11c, with one exercise replaced by a wrong answer."""
    part, own = lab.part_of("11.T"), {section.name: section.source for section in wrong.sections}
    cells = [
        Cell(lab.ids[cell], own.get(f"exercise {id}", cell.solved))
        for id, cell in part.of_kind("exercise").items()
    ]
    return Work(lab, {lab.parts.index(part): cells})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("misconception", "expected"),
    [
        ("equivocates but sends no Commits", {"four_endure_it": "failed", "clients_go_on": "passed"}),
        ("does not count its own Checkpoint", {"four_endure_it": "passed", "clients_go_on": "failed"}),
    ],
)
def test_a_wrong_answer_in_the_last_notebook_fails_its_part(
    misconception: str, expected: dict[str, str]
) -> None:
    lab = open_lab("11")
    answers = read_answers(lab, lab.own / "c_traitor" / "wrong.py")
    work = submission(lab, next(answer for answer in answers if answer.name == misconception))
    checks = [check for check in lab.checks if check.exercise == "11.T"]
    verdicts = Examiner("local", "small", lambda _: "public").verdicts(LabJudge(lab, None), work, checks)
    assert {verdict.check.name: verdict.status for verdict in verdicts} == expected
