"""Convert the result of a check to JSON-serializable data and back, so that a worker can return it."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, TypedDict

from labkit.reports.counterexample import Counterexample
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause, EvidenceOutcome


class EncodedVerdict(TypedDict):
    """A ``Verdict`` as JSON-serializable data."""

    name: str  # of the check
    rule: dict[str, str]  # the title, advice and reference to report, which may differ from the check's own
    status: str
    what: str  # why the check did not pass
    evidence: str  # the tests that ran
    counterexample: dict[str, Any] | None
    step_prints: Sequence[Sequence[str]] | None  # the lines that each step of the counterexample printed
    sample: Sequence[tuple[str, Sequence[str]]]  # (step, lines) for the check's first steps that printed
    awaits: str  # an exercise that the check needs, and that has no answer yet
    causes: dict[str, str]  # a message for each ``Cause`` that was found
    outcomes: list[str]  # values of ``EvidenceOutcome``
    skipped_for: list[str]  # the unwritten exercises for which a pass skipped cases
    skipped_searches: list[str]  # why a pass lacks a search


def encoded(verdict: Verdict) -> EncodedVerdict:
    """Convert a verdict to JSON-serializable data that can be sent to another process."""
    check = verdict.check
    example = verdict.counterexample
    return {
        "name": check.name,
        "rule": {"title": check.title, "look_at": check.look_at, "source": check.source},
        "status": verdict.status,
        "what": verdict.what,
        "evidence": verdict.evidence,
        "counterexample": example.encoded() if example else None,
        "step_prints": [step.printed for step in example.steps] if example else None,
        "sample": verdict.printed,
        "awaits": verdict.awaits,
        "causes": {cause.value: text for cause, text in verdict.causes.items()},
        "outcomes": sorted(outcome.value for outcome in verdict.outcomes),
        "skipped_for": sorted(verdict.skipped_for),
        "skipped_searches": list(verdict.skipped_searches),
    }


def decoded(check: Check, data: Mapping[str, Any], classes: Mapping[str, type]) -> Verdict:
    """Rebuild a verdict from `data`, the output of ``encoded``, using the message classes in `classes`."""
    return Verdict(
        check=replace(check, **data.get("rule", {})),
        status=data["status"],
        what=data["what"],
        evidence=data["evidence"],
        counterexample=_decoded_counterexample(data, classes),
        printed=tuple((step, tuple(lines)) for step, lines in data.get("sample", ())),
        awaits=data.get("awaits", ""),
        causes={Cause(cause): text for cause, text in data.get("causes", {}).items()},
        outcomes=frozenset(map(EvidenceOutcome, data.get("outcomes", ()))),
        skipped_for=frozenset(data.get("skipped_for", ())),
        skipped_searches=tuple(data.get("skipped_searches", ())),
    )


def _decoded_counterexample(verdict: Mapping[str, Any], classes: Mapping[str, type]) -> Counterexample | None:
    """Rebuild an encoded verdict's counterexample, with the lines that each step printed."""
    if verdict["counterexample"] is None:
        return None
    example = Counterexample.from_encoded(verdict["counterexample"], classes)
    if not verdict.get("step_prints"):
        return example
    pairs = zip(example.steps, verdict["step_prints"], strict=True)
    steps = tuple(replace(step, printed=tuple(lines)) for step, lines in pairs)
    return replace(example, steps=steps)
