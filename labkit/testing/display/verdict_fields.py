"""Describe one verdict for a report.

A failure gets labelled fields::

    broken rule     at most one leader per term
    what happened   n1 and n2 both lead term 3
"""

from typing import NamedTuple

from labkit.nodes.plain_data.plain_text import counted
from labkit.testing.verdicts.broken_rule import BrokenRule
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import broken_rule, look_at, problem, reference

# The labels of a report's fields. A check's title gets one of the first three.
BROKEN_RULE = "broken rule"  # a violation
PROBLEM = "problem"  # the check was stopped
NOT_TESTED = "no verdict on"  # the check was inconclusive
WHAT_HAPPENED = "what happened"
CLUSTER = "cluster"
LOOK_AT = "look at"
REFERENCE = "reference"
ALSO_BROKEN = "also broken"
CHECK_HEADING = "The check itself failed in another run, which may have a different cause:"
"""Separates a scenario's broken rule from the failure of the check."""
WHAT_MAX = 600
"""The length at which a failure message is cut. It can be very long if it compares two node states."""


class ReportField(NamedTuple):
    """A labelled line of a report, such as "what happened"."""

    label: str
    text: str


def explanation_of(verdict: Verdict) -> list[ReportField]:
    """Return the fields that explain a failure, without the empty ones."""
    # A main cause is a general problem, such as code that does not load. The report's first line names it.
    repeats_first_line = main_cause(verdict) and verdict.what.removesuffix(".") == verdict.check.title
    fields = [
        ReportField(_label_of_title(verdict), "" if main_cause(verdict) else broken_rule(verdict)),
        ReportField(WHAT_HAPPENED, "" if repeats_first_line else verdict.what),
        ReportField(CLUSTER, _cluster(verdict)),
        ReportField(LOOK_AT, look_at(verdict)),
        ReportField(REFERENCE, reference(verdict)),
    ]
    return [field for field in fields if field.text]


def _cluster(verdict: Verdict) -> str:
    """Return the size and the nodes of the failing cluster, if the check goes through several sizes."""
    example = verdict.counterexample
    if not verdict.check.order or example is None or example.is_unit_test:
        return ""
    ids = [id for id, _role in example.setup["nodes"]]
    return f"{counted(len(ids), 'node')}: {', '.join(ids)}"


def listed_as(verdict: Verdict) -> str:
    """Return the line for a failure that a report only lists.

    It says what happened, because code with one mistake also fails checks whose rules it obeys.
    """
    if verdict.status != "failed" or main_cause(verdict):
        return broken_rule(verdict)
    return verdict.what.partition("\n")[0].removesuffix(":") or broken_rule(verdict)


def scenario_fields(rule: BrokenRule) -> list[ReportField]:
    """Return the fields that precede the steps of a failed scenario, without the empty ones."""
    fields = [
        ReportField(BROKEN_RULE, rule.title),
        ReportField(WHAT_HAPPENED, rule.what),
        ReportField("expected", rule.expected),
        ReportField(REFERENCE, rule.source),
        ReportField("scenario", rule.setting),
    ]
    return [field for field in fields if field.text]


def also_broken(rule: BrokenRule) -> ReportField:
    """Return the field for a failed scenario whose steps are not shown."""
    return ReportField(ALSO_BROKEN, f"{rule.title} ({rule.source}): {rule.what}")


def _label_of_title(verdict: Verdict) -> str:
    if verdict.status != "failed":
        return NOT_TESTED
    was_stopped = bool(problem(verdict))  # by an exception, for example, before it could judge its rule
    return PROBLEM if was_stopped else BROKEN_RULE


def command(function: str, verdict: Verdict) -> str:
    """Return the call of ``debug`` or ``replay`` for a verdict's counterexample, or "" if it has none."""
    if verdict.counterexample is None:
        return ""
    return f'{function}("{verdict.check.exercise}", "{verdict.counterexample.name}")'


def evidence_of(verdict: Verdict) -> list[str]:
    """Return the lines that say what a passed check has tested, and what it does not show."""
    lines = []
    if verdict.evidence:
        lines.append(verdict.evidence)
    if verdict.check.not_shown:
        lines.append(f"This check does not show: {verdict.check.not_shown}")
    return lines
