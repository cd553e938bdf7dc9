"""Every project: its checks accept its right programs and reject its planted bugs.

``make test`` runs the first bug of each milestone; test_agreement.py grades the reference solution there.
The slow tests add every program and every bug.
"""

import json
import re
from collections import defaultdict

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.kill_matrix import witnesses
from grading.authoring.programs import (
    Runner,
    all_checks,
    designs,
    goals_in,
    is_project,
    milestones,
    open_unbuilt,
    public_checks,
    read_program,
)
from grading.content.course import ROOT, all_labs
from labkit.testing.display.report import Report
from labkit.testing.verdicts.check_types import Verdict
from tests.labs.projects import not_rejected, project_of
from tests.testkit.counter_project import GOALS, CounterProject

PROJECTS = [id for id in all_labs() if is_project(open_unbuilt(id))]
PROGRAMS = [(id, design) for id in PROJECTS for design in designs(open_unbuilt(id))]
MILESTONES = [milestone for id in PROJECTS for milestone in milestones(open_unbuilt(id))]
LINES_MAX, GOALS_MIN = 60, 0.9


def in_one_design(lab):
    """A real system's bug is exempt, because it may need a feature that only one design has."""
    planted = defaultdict(set)
    for one in read_bugs(lab):
        if not one.known_from:
            planted[one.misconception].add(one.design)
    return [misconception for misconception, found in planted.items() if len(found) < 2]


def problems_of_program(lab, design):
    runner = Runner(lab, read_program(designs(lab)[design]))
    results = [runner.run(check.name, budget="small") for check in all_checks(lab)]
    yield from runner.warnings
    yield from (f"{r.verdict.check.name}: {r.summary}" for r in results if not r.verdict.passed)
    goals = goals_in(results)
    reached, tried = sum(goal.reached for goal in goals), sum(goal.tried for goal in goals)
    if not tried or reached < GOALS_MIN * tried:
        yield f"{reached} of {tried} goals reached; missed: {[g.name for g in goals if g.reached < g.tried]}"


@pytest.mark.parametrize("id", PROJECTS)
def test_the_first_bug_of_each_milestone_is_rejected(id):
    lab = project_of(id)
    first = {one.milestone: one for one in reversed(read_bugs(lab))}
    assert sorted(first) == sorted(milestones(lab))
    assert not_rejected(lab, first.values()) == []


@pytest.mark.parametrize("id", PROJECTS)
def test_each_bug_is_planted_in_at_least_two_designs(id):
    assert in_one_design(project_of(id)) == []


@pytest.mark.slow
def test_the_manual_lists_exactly_the_bugs_that_cite_a_real_system():
    page = (ROOT / "docs" / "real_bugs.md").read_text(encoding="utf-8")
    listed = re.findall(r"^\| .+? \| \[(.+?)\]\((.+?)\) \| (\d+\.\d) \|", page, re.MULTILINE)
    bugs = [one for id in PROJECTS for one in read_bugs(project_of(id)) if one.known_from]
    assert sorted(listed) == sorted((*one.known_from, one.milestone) for one in bugs)
    assert f"all {len(bugs)} bugs" in page


@pytest.mark.slow
@pytest.mark.parametrize(("id", "design"), PROGRAMS)
def test_a_right_program_passes_every_check_and_reaches_the_goals(id, design):
    assert list(problems_of_program(project_of(id), design)) == []


@pytest.mark.slow
@pytest.mark.parametrize("id", PROJECTS)
def test_all_edits_apply_and_every_bug_names_a_check(id):
    lab = project_of(id)
    for one in read_bugs(lab):
        assert one.program(lab) != read_program(designs(lab)[one.design])
        assert one.rejected_by, one.place


@pytest.mark.slow
@pytest.mark.parametrize("milestone", MILESTONES)
def test_every_bug_of_a_milestone_is_rejected(milestone):
    lab = project_of(milestone.partition(".")[0])
    bugs = [one for one in read_bugs(lab) if one.milestone == milestone]
    assert bugs
    assert not_rejected(lab, bugs) == []


@pytest.mark.slow
@pytest.mark.parametrize("id", PROJECTS)
def test_the_report_of_a_bug_fits_on_a_screen(id):
    lab = project_of(id)
    first, *_, last = read_bugs(lab)
    for one in first, last:
        failure = one.runner(lab).run(one.rejected_by, shrink=True).verdict
        others = [c for c in public_checks(lab) if c.exercise == one.milestone and c.name != one.rejected_by]
        report = str(Report(one.milestone, (*(Verdict(check, "passed") for check in others), failure)))
        assert failure.rejects, one
        assert len(report.splitlines()) <= LINES_MAX, f"{one}\n{report}"


@pytest.mark.slow
@pytest.mark.parametrize("id", PROJECTS)
def test_every_check_of_a_project_rejects_some_bug(id):
    lab = project_of(id)
    known = json.loads((ROOT / "tests" / "data" / "witnesses.json").read_text(encoding="utf-8"))
    rejected = witnesses(lab, "public", try_first=known.get(id))
    assert [c.name for c in lab.checks if not any(c.name in names for names in rejected.values())] == []


def test_these_tests_notice_a_faulty_project(tmp_path, capsys):
    project = CounterProject(tmp_path, capsys)
    lab = project.open()
    assert (not_rejected(lab, read_bugs(lab)), in_one_design(lab)) == ([], [])
    project.plant((", last=self.last", ""))
    assert not_rejected(lab, read_bugs(lab)) == ["92.1 planted [reference]: MISSED: "]
    assert in_one_design(lab) == ["planted"]
    project.add_check(GOALS + "@checks('92.1', 'unfair')\ndef unfair(_): expect(False, 'never')")
    problems = list(problems_of_program(project.open(), "log"))
    assert problems == ["unfair: never", "1 of 2 goals reached; missed: ['n1 is down']"]
