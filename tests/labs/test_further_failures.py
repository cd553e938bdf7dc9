"""A report lists what happened in each further failure, and accuses no rule that the code obeys."""

from html import escape

import pytest

from grading.authoring.edits import apply_edits
from grading.content.course import open_lab
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.card import as_html
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check

pytestmark = pytest.mark.slow

MISTAKES = [
    ("1.3", "self.tabs[request.key] = old + request.value", "return old + request.value"),
    ("7.6", "isinstance(self.request, Look)", "self.request == Look"),
    ("8.2", "self.promised = self.accepted_ballot", "self.promise = self.accepted_ballot"),
    ("9.3", "self.votes.add(source)", "pass"),
    ("20.2", " / (1 - slo)", ""),
]


def report_after_edit(exercise, old, new):
    lab = open_lab(exercise.partition(".")[0].zfill(2))
    answer = Section(f"exercise {exercise}", apply_edits(lab.exercises[exercise].solved, [(old, new)]))
    loaded = lab.program([*lab.submitted(), answer], (exercise,)).load()
    checks = [check for check in lab.checks_over(loaded.given) if check.exercise == exercise]
    return Report(exercise, tuple(run_check(check, LocalProgram(loaded.namespace)) for check in checks))


@pytest.mark.parametrize(("exercise", "old", "new"), MISTAKES)
def test_only_the_explained_failure_names_a_rule(exercise, old, new):
    report = report_after_edit(exercise, old, new)
    text, html = str(report), as_html(report)
    assert len(report.failures) > 1
    for verdict in report.failures:
        assert f"✗ {verdict.check.title}" not in text
        assert f"✓</b> {escape(verdict.check.title)}" not in html
    assert all(f"✗ {verdict.what[:20]}" in text for verdict in report.further)

    rules = [verdict.check.title for verdict in (report.first, *report.further)]
    assert len(rules) == len(set(rules))
    repeats = len(report.failures) - len(rules)
    assert (f"{repeats} more check" in text) == bool(repeats)


def test_a_pure_function_has_no_table_of_steps():
    report = report_after_edit("15.2", "replicas.count(machine.zone)", "replicas.count(machine.name)")
    assert report.has_failed
    assert report.example is None
