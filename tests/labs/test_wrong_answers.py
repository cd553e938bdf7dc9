"""Each stored wrong answer fails the check that it names: first, with a short report, and in grading too.

``make test`` runs the first wrong answer to each exercise of labs 01 to 09, and ``make check-lab`` runs all
of a lab's. The projects are in test_projects.py.
"""

import json
import re
from dataclasses import replace
from functools import cache

import pytest

from grading.authoring.answers import Answer, read_answers
from grading.authoring.programs import is_project
from grading.classroom.examining.examiner import Examiner
from grading.classroom.examining.work import Work
from grading.content.course import CourseLab, all_labs
from grading.untrusted.judge import LabJudge
from grading.untrusted.programs import TrustedProgram
from labkit.course.files.cell_kinds import Cell
from labkit.figures import spacetime
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample_summary import SHOWN
from labkit.testing.display.card import as_html
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.storm_ordering import seeks_cause_of_storm
from labkit.testing.verdicts.trials import Trial
from tests.labs.loaded_labs import lab_of, unloading_programs
from tests.testkit.course_files import ROOT

LINES_MAX, HEIGHT_MAX = 60, 480
OTHER_CHECK_FIRST = json.loads((ROOT / "tests/data/other_check_first.json").read_text(encoding="utf-8"))
"""The electives' wrong answers for which another check fails first, which reordering does not fix."""
FILES = [
    (lab.id, str(path.relative_to(lab.own)))
    for lab in map(lab_of, all_labs())
    if not is_project(lab)
    for path in lab.files("wrong")
]


@cache
def answers_in(id: str, file: str) -> tuple[list[Answer], list[Answer]]:
    """The wrong answers in a file: the sample, which is the first answer to each exercise, and the others."""
    answers = read_answers(lab_of(id), lab_of(id).own / file)
    first = {exercise: answer for answer in reversed(answers) for exercise in answer.exercises}
    sample = [answer for answer in answers if answer in first.values()]
    return sample, [answer for answer in answers if answer not in sample]


def problems_in_the_notebook(lab: CourseLab, answer: Answer):
    """With every other exercise solved: the verdicts of the named checks, and the size of the report."""
    loaded = answer.bundle(lab).load()
    program, checks = LocalProgram(loaded.namespace), lab.checks_over(loaded.given)
    named = [check for check in checks if check.name in answer.rejecting]
    question, shown = named[0].exercise, named[:1]
    if question in lab.exercises:  # the report of an exercise also has its other public checks
        shown = [c for c in checks if c.exercise == question and (c in shown or c.name in lab.public)]
    verdicts = {}
    for check in dict.fromkeys([*shown, *named]):
        earlier = tuple(verdicts.values())  # as in a notebook, only the explained failure is minimized
        is_explained = not any(one.counterexample for one in earlier) or seeks_cause_of_storm(earlier)
        verdicts[check.name] = run_check(check, program, budget="small", minimize=is_explained)
    for verdict in (verdicts[check.name] for check in named):
        if not verdict.rejects:
            yield f"not rejected by {verdict.check.name}: {verdict.status} {verdict.what}"
    report = Report(question, tuple(verdicts[check.name] for check in shown))
    if f"{question} {answer.name}" not in OTHER_CHECK_FIRST:
        yield from misleading_first_failure(lab, report, named)
    if len(str(report).splitlines()) > LINES_MAX:
        yield f"the report is too long:\n{report}"
    for found in filter(None, (verdict.counterexample for verdict in report.verdicts)):
        if float(re.search(r'height="([\d.]+)"', spacetime(found, last=SHOWN).svg())[1]) > HEIGHT_MAX:
            yield f"the diagram of {found.rule!r} is too tall"
    if "could not be drawn" in as_html(report):
        yield "the card's diagram could not be drawn"


def misleading_first_failure(lab: CourseLab, report: Report, named: list[Check]):
    """The first failure is a named check, or another check's assertion that states the same rule."""
    own = [check for check in named if check.name in lab.public and check.exercise in lab.exercises]
    first = next((verdict.check for verdict in report.verdicts if verdict.status == "failed"), None)
    if own and first and not any(first.name == one.name or first.title == one.title for one in own):
        yield f"{first.name} fails before {own[0].name}"


class StatusJudge(LabJudge):
    """An in-process judge that builds no counterexamples, which often cost more than finding the failure."""

    def verdicts(self, bundle, names, seed, budget):
        program = TrustedProgram(bundle)
        checks = [check for check in self._lab.checks_over(program.given) if check.name in names]
        return [run_trial(Trial(check, seed(check), budget, explains=False), program) for check in checks]


def problems_in_grading(examiner: Examiner, lab: CourseLab, answer: Answer):
    """The grader leaves out later solutions, and many checks look further only if those are there."""
    checks = [c for c in lab.checks if c.name in answer.rejecting and (c.exercise,) == answer.exercises]
    work = Work(lab, {0: [Cell(section.name, section.source) for section in answer.sections]})
    for verdict in examiner.verdicts(StatusJudge(lab, None), work, checks) if checks else ():
        if not verdict.rejects:
            yield f"not rejected by {verdict.check.name} in grading: {verdict.status} {verdict.what}"


def problems(lab: CourseLab, answers: list[Answer]) -> list[str]:
    examiner, found = Examiner("local", "small", lambda _: "public"), []
    for answer in answers:
        with unloading_programs():
            both = (*problems_in_the_notebook(lab, answer), *problems_in_grading(examiner, lab, answer))
        found += [f"{answer.name}: {problem}" for problem in both]
    return found


LAST_QUICK_LAB = "09"
SAMPLED_LABS = [
    pytest.param(id, marks=pytest.mark.slow if id > LAST_QUICK_LAB else ())
    for id in sorted({id for id, _ in FILES})
]


@pytest.mark.parametrize("id", SAMPLED_LABS)
def test_a_wrong_answer_to_each_exercise_is_rejected(id):
    sample = [answer for lab, file in FILES if lab == id for answer in answers_in(id, file)[0]]
    assert {exercise for answer in sample for exercise in answer.exercises} == set(lab_of(id).exercises), (
        "every exercise needs an answer in wrong.py"
    )
    assert problems(lab_of(id), sample) == []


@pytest.mark.slow
@pytest.mark.parametrize(("id", "file"), FILES)
def test_the_other_wrong_answers_are_rejected(id, file):
    assert problems(lab_of(id), answers_in(id, file)[1]) == []


def test_only_electives_may_show_another_check_first():
    assert {name[:2] for name in OTHER_CHECK_FIRST} <= set(map(str, range(14, 24)))


def test_a_right_answer_among_the_wrong_ones_is_noticed_in_both_programs():
    lab = lab_of("01")
    wrong = answers_in(*FILES[0])[0][0]
    solution = Section("exercise 1.1", lab.exercises["1.1"].solved)
    notebook, grading = problems(lab, [replace(wrong, name="right", sections=(solution,))])
    assert re.match(r"right: not rejected by \w+: passed", notebook)
    assert re.match(r"right: not rejected by \w+ in grading: passed", grading)
