"""Run checks in parallel by partitioning their seeds over Ray tasks.

A check consists of numbered *experiments*, each a batch of seeded runs. A *share* is one task's part of the
work: share k of n runs every n-th seed of each experiment, starting with seed k.

The merged verdict reports the failure that a single process would have found first. Programs are sent as
source text and verdicts as plain data, so the learner's objects are never pickled.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextvars import copy_context
from dataclasses import replace
from typing import Any, NamedTuple

from labkit.judging.evidence import Cause, Outcome
from labkit.judging.randomized_testing import Share, share
from labkit.judging.verdict import Check, Verdict
from labkit.nodes.counterexample import Counterexample

RunChecks = Callable[..., Sequence[Verdict]]
"""A function that takes plain data and runs checks in order. The workers must be able to import it."""

EncodedVerdict = dict[str, Any]
"""A verdict as plain data, from ``encoded``."""

SHARES = 8


class _RunPosition(NamedTuple):
    """The position of a run in the order that a single process would follow."""

    experiment: int
    seed_number: int


def in_shares(
    judge: RunChecks,
    given: Sequence[Any],
    checks: Sequence[Check],
    classes: Mapping[str, type],
    *,
    shares: int = SHARES,
    on: str = "ray",
    address: str | None = None,
) -> list[Verdict]:
    """Run ``judge(*given)`` in `shares` tasks, on Ray or sequentially, and merge the verdicts on `checks`.

    `classes` are the program's message classes, for decoding counterexamples. If a check fails in one share,
    that share stops running the check. Shares that start later skip the check's experiments after the failing
    one.
    """
    verdicts_by_share: list[list[EncodedVerdict]] = [[] for _ in range(shares)]
    # This is lazy, so that each task knows the failures that were found before it starts.
    parts = ((number, shares, _failing_experiments(verdicts_by_share)) for number in range(shares))
    tasks = ((judge, given, part) for part in parts)
    if on == "ray":
        from labkit.cluster.tasks import on_ray

        results = on_ray(_run_share, tasks, shares, "shares", address)
    else:
        results = enumerate(_run_share(*task) for task in tasks)
    for number, verdicts in results:
        verdicts_by_share[number] = verdicts

    merged = []
    for index, check in enumerate(checks):
        verdicts_of_check = [verdicts[index] for verdicts in verdicts_by_share]
        merged.append(_merged(check, verdicts_of_check, classes))
    return merged


def _run_share(judge: RunChecks, arguments: Sequence[Any], part: Share) -> list[EncodedVerdict]:
    """Run one share in the current process, and return its encoded verdicts."""
    context = copy_context()
    context.run(share.set, part)
    return [encoded(verdict) for verdict in context.run(judge, *arguments)]


def _failing_experiments(verdicts_by_share: Iterable[list[EncodedVerdict]]) -> dict[str, int]:
    """Map the name of each check that has failed so far to its first failing experiment."""
    failures = []
    for verdicts in verdicts_by_share:
        failures += _with_status("failed", verdicts)

    experiments: dict[str, int] = {}
    for failure in sorted(failures, key=_position):
        experiments.setdefault(failure["name"], _position(failure).experiment)
    return experiments


def _with_status(status: str, verdicts: list[EncodedVerdict]) -> list[EncodedVerdict]:
    return [verdict for verdict in verdicts if verdict["status"] == status]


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
    }


def decoded(check: Check, told: Mapping[str, Any], classes: Mapping[str, type]) -> Verdict:
    """Rebuild a verdict from `told`, the output of ``encoded``, using the message classes in `classes`."""
    return Verdict(
        check=replace(check, **told.get("rule", {})),
        status=told["status"],
        what=told["what"],
        evidence=told["evidence"],
        counterexample=_decoded_counterexample(told, classes),
        printed=tuple((step, tuple(lines)) for step, lines in told.get("sample", ())),
        awaits=told.get("awaits", ""),
        causes={Cause(cause): text for cause, text in told.get("causes", {}).items()},
        outcomes=frozenset(map(Outcome, told.get("outcomes", ()))),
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


def _merged(check: Check, verdicts: list[EncodedVerdict], classes: Mapping[str, type]) -> Verdict:
    """Merge the shares' verdicts for one check.

    Return the earliest failure. If no share failed, the check passes provided that any share passed.
    """
    if failures := _with_status("failed", verdicts):
        chosen = min(failures, key=_position)
    elif passes := _with_status("passed", verdicts):
        chosen = passes[0]
    else:
        chosen = verdicts[0]
    evidence = f"{chosen['evidence']}; split over {len(verdicts)} tasks" if chosen["evidence"] else ""
    return decoded(check, {**chosen, "evidence": evidence}, classes)


def _position(failure: EncodedVerdict) -> _RunPosition:
    example = failure["counterexample"]
    if example is None or "experiment" not in example["setup"]:
        # A failure outside an experiment, as in a unit test, is the same in every share.
        return _RunPosition(0, 0)
    _, _, seed_number = str(example["seed"]).rpartition("/")
    return _RunPosition(example["setup"]["experiment"], int(seed_number))
