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
from typing import Any

from labkit.judging.evidence import Cause, Outcome
from labkit.judging.randomized_testing import Share, share
from labkit.judging.verdict import Check, Verdict
from labkit.nodes.counterexample import Counterexample

RunChecks = Callable[..., Sequence[Verdict]]
"""A function that takes plain data and runs checks in order. The workers must be able to import it."""

SHARES = 8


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
    told: list[list[dict[str, Any]]] = [[]] * shares
    tasks = ((judge, given, (number, shares, _failing(told))) for number in range(shares))
    if on == "ray":
        from labkit.cluster.tasks import on_ray

        results = on_ray(_run_share, tasks, shares, "shares", address)
    else:
        results = enumerate(_run_share(*task) for task in tasks)
    for number, verdicts in results:
        told[number] = verdicts
    return [_merged(check, [one[place] for one in told], classes) for place, check in enumerate(checks)]


def _run_share(judge: RunChecks, given: Sequence[Any], part: Share) -> list[dict[str, Any]]:
    """Run one share in the current process, and return its encoded verdicts."""
    context = copy_context()
    context.run(share.set, part)
    return [encoded(verdict) for verdict in context.run(judge, *given)]


def _failing(told: Iterable[list[dict[str, Any]]]) -> dict[str, int]:
    """Map the name of each check that has failed so far to its first failing experiment."""
    failed = [one for verdicts in told for one in verdicts if one["status"] == "failed"]
    return {one["name"]: _position(one)[0] for one in sorted(failed, key=_position, reverse=True)}


def encoded(verdict: Verdict) -> dict[str, Any]:
    """Convert a verdict to JSON-serializable data that can be sent to another process."""
    check = verdict.check
    return {
        "name": check.name,
        "rule": {"title": check.title, "look_at": check.look_at, "source": check.source},
        "status": verdict.status,
        "what": verdict.what,
        "evidence": verdict.evidence,
        "counterexample": verdict.counterexample and verdict.counterexample.encoded(),
        "step_prints": verdict.counterexample and [told.printed for told in verdict.counterexample.steps],
        "sample": verdict.printed,
        "awaits": verdict.awaits,
        "causes": {cause.value: text for cause, text in verdict.causes.items()},
        "outcomes": sorted(outcome.value for outcome in verdict.outcomes),
    }


def decoded(check: Check, told: Mapping[str, Any], classes: Mapping[str, type]) -> Verdict:
    """Rebuild a verdict from `told`, the output of ``encoded``, using the message classes in `classes`."""
    raw = told["counterexample"]
    found = None if raw is None else Counterexample.from_encoded(raw, classes)
    if found is not None and told.get("step_prints"):
        pairs = zip(found.steps, told["step_prints"], strict=True)
        found = replace(found, steps=tuple(replace(step, printed=tuple(lines)) for step, lines in pairs))
    printed = tuple((step, tuple(lines)) for step, lines in told.get("sample", ()))
    check = replace(check, **told.get("rule", {}))
    verdict = Verdict(check, told["status"], told["what"], told["evidence"], found)
    causes = {Cause(cause): text for cause, text in told.get("causes", {}).items()}
    outcomes = frozenset(map(Outcome, told.get("outcomes", ())))
    return replace(verdict, printed=printed, awaits=told.get("awaits", ""), causes=causes, outcomes=outcomes)


def _merged(check: Check, told: list[dict[str, Any]], classes: Mapping[str, type]) -> Verdict:
    """Merge the shares' verdicts for one check.

    Return the earliest failure. If no share failed, the check passes provided that any share passed.
    """
    failed = [one for one in told if one["status"] == "failed"]
    passed = [one for one in told if one["status"] == "passed"]
    first = min(failed, key=_position) if failed else (passed or told)[0]
    evidence = f"{first['evidence']}; split over {len(told)} tasks" if first["evidence"] else ""
    return decoded(check, {**first, "evidence": evidence}, classes)


def _position(told: Mapping[str, Any]) -> tuple[int, int]:
    """Return a failure's position in sequential order, as (experiment number, seed number)."""
    raw = told["counterexample"]
    if raw is None or "experiment" not in raw["setup"]:
        return 0, 0  # a failure outside an experiment, as in a unit test, is the same in every share
    return raw["setup"]["experiment"], int(str(raw["seed"]).rpartition("/")[2])
