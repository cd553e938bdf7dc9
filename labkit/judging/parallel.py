"""Run checks in parallel by partitioning their seeds over Ray tasks.

With 8 shares, share 3 runs the seeds number 3, 11, 19 and so on of each experiment.

The merged verdict reports the failure that a single process would have found first. Programs are sent as
source text and verdicts as JSON-serializable data, so the learner's objects are never pickled.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextvars import copy_context
from typing import Any, NamedTuple

from labkit.judging.seeded_runs.experiments import Share, share
from labkit.judging.verdicts.check_types import Check, Verdict
from labkit.judging.verdicts.verdict_encoding import EncodedVerdict, decoded, encoded

RunChecks = Callable[..., Sequence[Verdict]]
"""A function that runs checks in order. The workers must be able to import it."""

SHARES = 8


class _RunPosition(NamedTuple):
    """The position of a run in the order that a single process would follow, within one rank."""

    experiment: int
    seed_number: int


def in_shares(
    run_checks: RunChecks,
    arguments: Sequence[Any],
    checks: Sequence[Check],
    classes: Mapping[str, type],
    *,
    shares: int = SHARES,
    on: str = "ray",
    address: str | None = None,
) -> list[Verdict]:
    """Run ``run_checks(*arguments)`` in `shares` tasks, on Ray or sequentially, and merge the verdicts.

    `classes` are the program's message classes, for decoding counterexamples. If a check fails in one share,
    that share stops running the check. Shares that start later skip the check's experiments after the failing
    one.
    """
    verdicts_by_share: list[list[EncodedVerdict]] = [[] for _ in range(shares)]

    def make_task(number: int) -> tuple[RunChecks, Sequence[Any], Share]:
        failures_so_far = _failing_experiments(verdicts_by_share)
        return run_checks, arguments, Share(number, shares, failures_so_far)

    tasks = map(make_task, range(shares))  # lazy: each task is made just before it starts
    if on == "ray":
        from labkit.cluster.tasks import on_ray

        results = on_ray(_run_share, tasks, count=shares, what="shares", address=address)
    else:
        results = enumerate(_run_share(*task) for task in tasks)
    for number, verdicts in results:
        verdicts_by_share[number] = verdicts

    merged = []
    for index, check in enumerate(checks):
        verdicts_of_check = [verdicts[index] for verdicts in verdicts_by_share]
        merged.append(_merged(check, verdicts_of_check, classes))
    return merged


def _run_share(run_checks: RunChecks, arguments: Sequence[Any], task_share: Share) -> list[EncodedVerdict]:
    """Run one share in the current process, and return its encoded verdicts."""
    context = copy_context()
    context.run(share.set, task_share)  # the checks read this context variable to choose their seeds
    return [encoded(verdict) for verdict in context.run(run_checks, *arguments)]


def _failing_experiments(verdicts_by_share: Iterable[list[EncodedVerdict]]) -> dict[str, int]:
    """Map the name of each check that has failed so far to its lowest failing experiment."""
    failures = []
    for verdicts in verdicts_by_share:
        failures += _with_status("failed", verdicts)

    experiments: dict[str, int] = {}
    for failure in sorted(failures, key=_position):
        experiments.setdefault(failure["name"], _position(failure).experiment)
    return experiments


def _with_status(status: str, verdicts: list[EncodedVerdict]) -> list[EncodedVerdict]:
    return [verdict for verdict in verdicts if verdict["status"] == status]


def _merged(check: Check, verdicts: list[EncodedVerdict], classes: Mapping[str, type]) -> Verdict:
    """Merge the shares' verdicts for one check.

    Return the earliest failure. If no share failed, the check passes provided that any share passed.
    """
    if failures := _with_status("failed", verdicts):
        chosen = min(failures, key=lambda failure: (_rank(check, failure), _position(failure)))
    elif passes := _with_status("passed", verdicts):
        skipped_for = {exercise for verdict in passes for exercise in verdict["skipped_for"]}
        searches = {reason for verdict in passes for reason in verdict["skipped_searches"]}
        chosen = {**passes[0], "skipped_for": sorted(skipped_for), "skipped_searches": sorted(searches)}
    else:
        chosen = verdicts[0]
    evidence = f"{chosen['evidence']}; split over {len(verdicts)} tasks" if chosen["evidence"] else ""
    return decoded(check, {**chosen, "evidence": evidence}, classes)


def _rank(check: Check, failure: EncodedVerdict) -> float:
    """Return the rank of the failing experiment under ``Check.order``."""
    example = failure["counterexample"]
    if check.order is None or example is None or "experiment" not in example["setup"]:
        return 0
    return check.order(len(example["setup"]["nodes"]))


def _position(failure: EncodedVerdict) -> _RunPosition:
    example = failure["counterexample"]
    if example is None or "experiment" not in example["setup"]:
        # A failure outside an experiment, as in a unit test, is the same in every share.
        return _RunPosition(experiment=0, seed_number=0)
    _, _, seed_number = str(example["seed"]).rpartition("/")  # as in "public/2/7"
    return _RunPosition(example["setup"]["experiment"], int(seed_number))
