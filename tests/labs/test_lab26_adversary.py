"""Lab 26: the adversary exposes bugs by itself, spares right designs, and its failures shrink and replay."""

import re
from collections import Counter
from dataclasses import replace
from functools import cache, partial, wraps

import pytest

from grading.authoring.bugs import bugs_in
from grading.authoring.programs import bundle_of, designs, read_program
from grading.content.course import ROOT
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import Report
from labkit.testing.seeded_runs import simulation_testing
from labkit.testing.seeded_runs.timed import Played
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Verdict
from tests.labs.projects import project_of

pytestmark = pytest.mark.slow

BUGS = ROOT / "grading" / "labs" / "26_sharded_store_project" / "design_bugs_attempts.py"
ANY_ABORT = "an abort releases the locks of any attempt"
ANY_YES = "a yes vote of any attempt counts"
TWO_COORDINATORS = "any owner of a key coordinates, so two groups can coordinate one request"
FORGOTTEN_ABORT = "aborted attempts are not in the snapshot"
DISTINCT_ACKNOWLEDGEMENTS = "acknowledgements are counted as distinct messages"


def bug_of(misconception):
    return next(bug for bug in bugs_in(BUGS) if bug.misconception.startswith(misconception))


def wrong(misconception):
    return bug_of(misconception).program(project_of("26"))


def right(design):
    return read_program(designs(project_of("26"))[design])


def load(section, name="transactions_under_faults"):
    lab = project_of("26")
    loaded = bundle_of(lab, section).load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == name)
    return check, LocalProgram(loaded.namespace)


def with_adversary_alone(section, **options):
    """Return the check without its other scenarios, and the program."""
    check, program = load(section)
    face_adversary = check.function.__globals__["face_adversary"]
    return replace(check, function=wraps(face_adversary)(partial(face_adversary, **options))), program


@cache
def minimized_failure() -> Verdict:
    return run_check(*with_adversary_alone(wrong(ANY_ABORT)))


@pytest.mark.parametrize("misconception", [ANY_ABORT, ANY_YES, TWO_COORDINATORS])
def test_the_adversary_alone_exposes_a_bug(misconception):
    assert run_check(*with_adversary_alone(wrong(misconception)), minimize=False).status == "failed"


@pytest.mark.parametrize("design", designs(project_of("26")))
def test_a_right_design_survives_other_seeds_than_the_notebooks(design):
    verdict = run_check(*with_adversary_alone(right(design), seed="other"), budget="small")
    assert verdict.passed, verdict.what


def test_a_failure_keeps_few_of_its_faults_and_names_each():
    text = str(Report("26.5", (minimized_failure(),)))
    before, after = map(int, re.search(r"from (\d+) faults to (\d+)", text).groups())
    assert after <= before / 2
    assert re.search(r"ms: (a late copy of|holding back) ", text)
    assert "LOST" not in text


def test_a_failure_replays_until_the_bug_is_fixed():
    failure = minimized_failure()
    again = run_check(*with_adversary_alone(wrong(ANY_ABORT)), replaying=failure.counterexample)
    assert (again.what, again.counterexample.name) == (failure.what, failure.counterexample.name)
    assert run_check(
        *with_adversary_alone(right("internal_retries")), replaying=failure.counterexample
    ).passed


def test_the_grader_finds_the_notebooks_failure_whatever_its_seed():
    verdict = run_check(*with_adversary_alone(wrong(ANY_ABORT)), seed="secret", budget="hidden")
    assert verdict.counterexample.seed == minimized_failure().counterexample.seed


def test_only_the_adversarys_runs_ignore_the_graders_seed(monkeypatch):
    seeds = []

    def note_seed(_current, experiment, *_, **__):
        seeds.append(experiment.seed)
        return Played(events=1, faults=Counter())

    monkeypatch.setattr(simulation_testing, "play_one", note_seed)
    check, program = load(right("reference"))
    assert run_check(check, program).passed
    in_notebook = seeds.copy()
    seeds.clear()
    assert run_check(check, program, seed="secret").drawn
    assert len(set(seeds) & set(in_notebook)) == 70
    assert {"secret/1/0", "secret/2/0"} <= set(seeds)  # with one replica in each group, and with three


def stall_of(misconception, budget="public"):
    check, program = load(wrong(misconception), bug_of(misconception).rejected_by)
    verdict = run_check(check, program, budget=budget, minimize=False)
    assert verdict.what.startswith("progress: ")
    return verdict.what


def test_a_livelock_shows_the_leftover_lock_and_the_repeated_refusal():
    what = stall_of(FORGOTTEN_ABORT)
    assert re.search(r"g1 still has in prepared: \(\('c1', \d+\), Prepare\(", what.splitlines()[1])
    assert re.search(r"g1 kept sending to g3: .*Vote\(values=None\) ×\d+", what)


def test_a_stall_shows_what_its_client_was_told_and_the_grader_shows_no_state():
    what = stall_of(DISTINCT_ACKNOWLEDGEMENTS)
    assert re.search(r"g\d still has in prepared: \(\('c1', \d+\), \('x\d',\)\)", what)
    assert re.search(r"g\d kept sending to c\d: WrongGroup ×\d+", what)
    assert "still has" not in stall_of(DISTINCT_ACKNOWLEDGEMENTS, budget="hidden")
