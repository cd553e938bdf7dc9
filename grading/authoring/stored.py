"""Read a lab's sample answers as ``Answer`` objects, whichever way the lab stores them.

A lab with exercises stores functions (see ``answers``). A project stores correct programs (see ``programs``),
and wrong answers as edits of them (see ``bugs``).
"""

from dataclasses import dataclass
from pathlib import Path

from grading.authoring.answers import Answer, read_answers
from grading.authoring.bugs import Bug, bugs_in, declares_bugs
from grading.authoring.programs import bundle_of, is_project, milestones, read_program
from grading.content.course import CourseLab
from labkit.loading.bundle import Bundle


@dataclass(frozen=True, slots=True)
class ProgramAnswer(Answer):
    """An answer to a project. ``sections[0]`` holds its source."""

    def bundle(self, lab: CourseLab) -> Bundle:
        return bundle_of(lab, self.sections[0])


def answers_in(lab: CourseLab, path: Path) -> list[Answer]:
    """Return the answers in a file. A project's file holds either ``bug`` calls or one correct program."""
    if not is_project(lab):
        return read_answers(lab, path)
    if declares_bugs(path):
        return [_answer_with_bug(lab, bug) for bug in bugs_in(path)]
    return [
        ProgramAnswer(
            path.stem, exercises=tuple(milestones(lab)), rejected_by="", sections=(read_program(path),)
        )
    ]


def wrong_answers(lab: CourseLab) -> list[Answer]:
    """Return all wrong answers of a lab or project."""
    return [answer for path in lab.files("wrong") for answer in answers_in(lab, path)]


def _answer_with_bug(lab: CourseLab, bug: Bug) -> Answer:
    program = bug.program(lab)
    if not bug.rejected_by:
        raise bug.error("rejected_by is missing; `python -m grading project bugs` finds the check to name")
    name = f"[{bug.design}] {bug.misconception}"
    return ProgramAnswer(
        name,
        exercises=(bug.milestone,),
        rejected_by=bug.rejected_by,
        sections=(program,),
        rejecting=frozenset([bug.rejected_by]),
    )
