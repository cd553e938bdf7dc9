"""A saved counterexample gets the right verdict, however its check has been reworded since."""

from dataclasses import replace
from pathlib import Path

import pytest

from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab_contents import Lab
from labkit.reports.counterexample import Counterexample
from tests.testkit.museum import COUNT, REPLY, SAVE, make_lab, program, reword

FORGETFUL, DURABLE = (COUNT, REPLY), (COUNT, SAVE, REPLY)
CHECKS = {
    "own_numbers_in_any_order": "5.C",
    "own_numbers_over_crashes": "5.C",
    "timed_facts": "5.F",
    "two_doors": "5.M",
}


@pytest.fixture
def lab(tmp_path: Path) -> Lab:
    return make_lab(tmp_path)


def found_by(lab: Lab, name: str) -> Counterexample:
    report = check_bundle(lab, program(lab, *FORGETFUL), CHECKS[name])
    found = next(verdict.counterexample for verdict in report.verdicts if verdict.check.name == name)
    assert (found.setup["kind"], found.setup["name"]) == ("schedule", name)
    return found


def replayed(lab: Lab, found: Counterexample, *body: str) -> tuple[str, str]:
    path = found.save(lab.root)
    (verdict,) = check_bundle(lab, program(lab, *body), found.check, file=path).verdicts
    return verdict.check.name, verdict.status


def without(found: Counterexample, key: str) -> Counterexample:
    return replace(found, setup={name: value for name, value in found.setup.items() if name != key})


@pytest.mark.slow
@pytest.mark.parametrize("name", CHECKS)
def test_rewording_the_invariant_and_its_message_keeps_the_verdict(lab: Lab, name: str) -> None:
    found = found_by(lab, name)
    reword(lab, "guest numbers are unique", "no duplicates")
    reword(lab, "was given out twice", "is a duplicate")
    reword(lab, "owner of number", "holder of ticket")
    for saved in (found, without(found, "pace")):  # 8140140 saved no pace
        assert replayed(lab, saved, *FORGETFUL) == (name, "failed")
        assert replayed(lab, saved, *DURABLE) == (name, "passed")


@pytest.mark.slow
@pytest.mark.parametrize("name", CHECKS)
def test_code_that_now_raises_or_is_unwritten_is_not_fixed(lab: Lab, name: str) -> None:
    found = found_by(lab, name)
    assert replayed(lab, found, "1 / 0") == (name, "failed")
    assert replayed(lab, found, 'raise NotImplementedError("Exercise 5.1: todo")')[1] == "waits"


@pytest.mark.slow
def test_a_fix_that_reads_the_clock_passes_a_timed_check(lab: Lab) -> None:
    found = found_by(lab, "own_numbers_over_crashes")
    assert replayed(lab, found, "self.seen = self.now_ms", *DURABLE)[1] == "passed"
    assert replayed(lab, found, "self.seen = self.now_ms", *FORGETFUL)[1] == "failed"


@pytest.mark.slow
def test_a_fix_passes_even_if_the_judge_rejects_the_truncated_schedule(lab: Lab) -> None:
    found = found_by(lab, "own_numbers_over_crashes")
    reword(
        lab, "    return None\n", '    return None if run.events > 15 else Violation("live", "too short")\n'
    )
    assert replayed(lab, found, *DURABLE)[1] == "passed"


@pytest.mark.slow
def test_a_model_checking_counterexample_without_a_check_name_finds_its_check(lab: Lab) -> None:
    """Earlier releases saved counterexamples without the check name."""
    found = without(found_by(lab, "two_doors"), "name")
    assert replayed(lab, found, *FORGETFUL) == ("two_doors", "failed")
    assert replayed(lab, found, *DURABLE) == ("two_doors", "passed")
    reword(lab, '"c2": [("enter",)]})', '"c3": [("enter",)]})')
    assert replayed(lab, found, *DURABLE)[1] == "unknown"
