"""Format the results of checks for the terminal, for the commands in ``project_command``.

A ``Result`` is one check's verdict under one seed. A *goal* is a state that a check tries to drive the system
into, such as "a leader is elected". A ``Bug`` is a deliberately wrong program, which a check must reject.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from grading.authoring.bugs import Bug, outcome, raised
from grading.authoring.programs import Result, goals_in
from labkit.notebook.display.report import Report

SUMMARY_MAX = 200
"""The maximum length, in characters, of the one-line summary of a check's result."""


def check_lines(results: Sequence[Result], with_report: bool) -> Iterator[str]:
    """Yield the lines for one check across all seeds: its mean CPU time, and its coverage or failures."""
    first = results[0]
    mean_seconds = sum(result.cpu_seconds for result in results) / len(results)
    heading = f"{mean_seconds:5.2f} s  {first.verdict.check.name}"

    failures = [result for result in results if not result.verdict.passed]
    if not failures:
        coverage = f": {_shortened(first.summary)}" if first.summary else ""
        yield f"  passed {heading}{coverage}"
        return

    status = failures[0].verdict.status.upper()
    yield f"  {status:<6} {heading}"
    for result in failures:
        yield f"    seed {result.seed!r}: {_failure_summary(result)}"
    if with_report:
        yield student_report(failures[0])


def totals(results: Sequence[Result], seed_count: int) -> str:
    """Say how many checks passed, and how long they took."""
    passed = sum(result.verdict.passed for result in results)
    seconds = sum(result.cpu_seconds for result in results) / seed_count
    unit = "CPU s per seed" if seed_count > 1 else "CPU s"
    return f"{passed} of {len(results)} passed, {seconds:.1f} {unit}"


def goal_lines(results: Sequence[Result]) -> Iterator[str]:
    """Yield a summary of the checks' goals, and a line for each goal that some run missed."""
    goals = goals_in(results)
    if not goals:
        return

    reached = sum(goal.reached > 0 for goal in goals)
    successes = sum(goal.reached for goal in goals)
    attempts = sum(goal.tried for goal in goals)
    percent = 100 * successes // attempts
    success_rate = f"{successes} of {attempts} attempts succeeded ({percent}%)"
    yield f"goals: {reached} of {len(goals)} reached; {success_rate}"

    for goal in goals:
        misses = goal.tried - goal.reached
        if misses > 0:
            yield f"  missed {misses} of {goal.tried} times in {goal.check}: {goal.name}"


def unexpected_lines(bug: Bug, results: Sequence[Result]) -> Iterator[str]:
    """Yield a line for each unexpected result of testing a bug under one seed."""
    for result in results:
        verdict = result.verdict
        if verdict.passed:
            continue
        is_intended_rejection = outcome(bug, result) == "rejected" and not raised(result)
        if not is_intended_rejection:
            check = f"{verdict.check.exercise} {verdict.check.name}"
            yield f"    seed {result.seed!r}: {check} {verdict.status}: {_failure_summary(result)}"

    last = results[-1]
    if not last.verdict.rejects:
        yield f"    seed {last.seed!r}: no public check of {bug.milestone} or later rejects it ({bug.place})"


def student_report(result: Result) -> str:
    """Return the report that a student would see, between blank lines."""
    report = Report(result.verdict.check.exercise, (result.verdict,))
    return f"\n{report}\n"


def _failure_summary(result: Result) -> str:
    """Summarize a failure in one line. For an exception, append the source location that raised it."""
    summary = _shortened(result.summary)
    frames = result.verdict.what.splitlines()[1:]
    if raised(result) and frames:
        location = frames[-1].strip()
        return f"{summary} ({location})"
    return summary


def _shortened(text: str) -> str:
    if len(text) <= SUMMARY_MAX:
        return text
    return text[: SUMMARY_MAX - 1] + "…"
