"""Verdicts carry their causes and outcomes as fields, so the wording of a message decides nothing."""

import json

from grading.classroom.examining.flags import flags_for
from labkit.loading.cell_loading import Omission
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.error_attribution import ODD_FORM
from labkit.testing.verdicts.evidence import Cause, EvidenceItem, EvidenceOutcome
from labkit.testing.verdicts.trials import trial
from labkit.testing.verdicts.verdict_encoding import decoded, encoded


def verdict_of(function):
    """Run a check, and send its verdict through the encoding that worker processes use."""
    check = Check("1.1", "title", function)
    return decoded(check, json.loads(json.dumps(encoded(run_check(check, LocalProgram({}))))), {})


def test_only_a_real_malformed_result_is_not_a_rejection():
    assert not verdict_of(lambda program: len(None)).rejects
    assert verdict_of(lambda program: expect(False, ODD_FORM)).rejects


def test_a_missing_function_is_a_cause():
    assert [*verdict_of(lambda program: program.call("absent")).causes] == [Cause.MISSING_FUNCTION]


def test_a_message_that_resembles_a_grader_limit_raises_no_flag():
    what = "time limit: the lease ended its process"
    assert flags_for([verdict_of(lambda program: expect(False, what))]) == []


def test_a_report_shows_coverage_by_outcome_and_not_by_wording():
    def title(evidence):
        verdict = verdict_of(lambda program: trial().evidence.extend([evidence, "x" * 200]))
        return str(Report("1.1", (verdict,))).splitlines()[0]

    assert title(EvidenceItem("reworded", EvidenceOutcome.SEARCH_INCOMPLETE)).endswith(
        "passed · search incomplete"
    )
    assert title("search incomplete").endswith("passed")


def test_an_unwritten_exercise_shows_only_warnings_about_omissions():
    def unwritten():
        raise NotImplementedError

    check = Check("1.1", "title", lambda program: program.call("f"))
    verdict = run_check(check, LocalProgram({"f": unwritten}))
    report = Report("1.1", (verdict,), (Omission("reworded"), "is left out of the program"))
    assert str(report).splitlines()[1:] == ["! reworded"]
