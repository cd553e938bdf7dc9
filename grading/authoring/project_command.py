"""``python -m grading project``: run a project's checks on one program, or on all its wrong answers.

A project is a lab in which the student writes one whole program. Each of its wrong answers ("bugs") is an
edit of a correct program. ``python -m grading variant`` runs the checks on a variant of a correct program.
"""

from __future__ import annotations

import argparse
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import Any

from grading.authoring.answers import AnswersError
from grading.authoring.bugs import OUTCOMES, Bug, outcome, raised, read_bugs, until_rejected
from grading.authoring.programs import (
    Result,
    Runner,
    all_checks,
    base_seeds,
    designs,
    goals_in,
    milestones,
    open_project,
    open_unbuilt,
    read_program,
)
from grading.authoring.variants import Variant, Variants
from grading.content.course import CourseLab
from labkit.judging.verdict import BUDGETS, Check
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError
from labkit.notebook.display.report import Report

SUMMARY_MAX = 200
"""The maximum length, in characters, of the one-line summary of a check's result."""

LAB_HELP = "the lab's two-digit number"
BUDGET_HELP = "scales the number of runs per check: " + ", ".join(f"{k} by {v:g}" for k, v in BUDGETS.items())


def add_to(commands: Any) -> None:
    """Add ``project`` and ``variant`` to the grader's commands."""
    project = commands.add_parser("project", help="test a project's checks with right and wrong programs")
    actions = project.add_subparsers(required=True, metavar="ACTION")

    one = _action(actions, "try", "run the checks on one program")
    one.add_argument("program", metavar="FILE_OR_DESIGN", help="a Python file, or a name in programs/")
    one.add_argument("--check", action="append", default=[], metavar="NAME", help="only this check function")
    one.add_argument("--hidden", action="store_true", help="also run the hidden checks")
    one.set_defaults(run=_try)

    one = _action(actions, "bugs", "verify that the public checks reject each wrong answer")
    one.add_argument(
        "--match",
        default="",
        metavar="TEXT",
        help="only bugs with TEXT in their misconception, check name or file:line",
    )
    one.add_argument("--design", action="append", default=[], help="only bugs in this program from programs/")
    one.set_defaults(run=_bugs)

    one = _action(commands, "variant", "run the public and hidden checks on a variant of a correct program")
    one.add_argument("variant", metavar="DESIGN+CHANGE+...", help="changes from the lab's variants.py")
    one.add_argument("--check", action="append", default=[], metavar="NAME", help="only this check function")
    one.add_argument("--source", action="store_true", help="only print the program (projects only)")
    one.set_defaults(run=_variant, hidden=True)


def _action(actions: Any, name: str, help: str) -> Any:
    one = actions.add_parser(name, help=help)
    one.add_argument("lab", metavar="LAB", help=LAB_HELP)
    one.add_argument("--milestone", action="append", default=[], metavar="N", help="only this milestone")
    seeds = one.add_mutually_exclusive_group()
    seeds.add_argument(
        "--seeds",
        type=positive,
        default=1,
        metavar="N",
        help='run under N base seeds: "public", "soak 1" and so on (default: 1)',
    )
    seeds.add_argument("--seed", help='run under this base seed only, such as "soak 7"')
    one.add_argument(
        "--budget", choices=tuple(BUDGETS), default="public", help=f"{BUDGET_HELP} (default: public)"
    )
    one.add_argument(
        "--report",
        action="store_true",
        help="minimize each failure, and show the report that a student would see",
    )
    return one


def positive(text: str) -> int:
    """Parse a command-line argument as a positive integer."""
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive whole number")
    return int(text)


def _seeds(given: argparse.Namespace) -> list[str]:
    return [given.seed] if given.seed else base_seeds(given.seeds)


def _milestones(lab: CourseLab, given: argparse.Namespace) -> list[str]:
    have = milestones(lab)
    wanted = [text if "." in text else f"{int(lab.id)}.{text}" for text in given.milestone]
    if unknown := [id for id in wanted if id not in have]:
        raise CourseError(f"lab {lab.id} has no milestone {unknown[0]}; it has {', '.join(have)}")
    return wanted or have


def _checks(lab: CourseLab, given: argparse.Namespace) -> list[Check]:
    wanted = _milestones(lab, given)
    checks = [check for check in all_checks(lab) if check.exercise in wanted]
    names = [check.name for check in checks]
    if unknown := [name for name in given.check if name not in names]:
        raise CourseError(f"there is no check called {unknown[0]!r}; use one of {', '.join(names)}")
    shown = given.check or (names if given.hidden else lab.public)
    if not any(name in shown for name in names):
        raise CourseError(f"milestone {wanted[0]} has no public checks; add --hidden")
    return [check for check in checks if check.name in shown]


def _program_file(lab: CourseLab, name: str) -> Path:
    path = designs(lab).get(name, Path(name))
    if not path.is_file():
        raise CourseError(f"{name} is neither a file nor a design; the designs are {', '.join(designs(lab))}")
    return path


def _try(given: argparse.Namespace) -> int:
    lab = open_project(given.lab, given.root)
    checks, runner = _checks(lab, given), Runner(lab, read_program(_program_file(lab, given.program)))
    return _run_checks(checks, runner, given)


def _variant(given: argparse.Namespace) -> int:
    lab = (open_project if given.source else open_unbuilt)(given.lab, given.root)
    variants, variant = Variants(lab), Variant.parse(given.variant)
    if given.source:
        print(variants.source(variant), end="")
        return 0
    return _run_checks(_checks(lab, given), Runner(lab, variants.bundle(variant)), given)


def _run_checks(checks: Sequence[Check], runner: Runner, given: argparse.Namespace) -> int:
    seeds = _seeds(given)
    for warning in runner.warnings:
        print(f"warning: {warning}")
    results: list[Result] = []
    for milestone, group in groupby(checks, lambda check: check.exercise):
        start = len(results)
        for check in group:
            found = [runner.run(check.name, seed, given.budget, shrink=given.report) for seed in seeds]
            print(*_check_lines(found, given.report), sep="\n", flush=True)
            results += found
        print(f"{milestone}: {_total(results[start:], seeds)}", flush=True)
    print(*_goal_lines(results), f"total: {_total(results, seeds)}", sep="\n")
    return int(not all(result.verdict.passed for result in results))


def _check_lines(results: Sequence[Result], with_report: bool) -> Iterator[str]:
    """Yield report lines for one check across all seeds: its mean CPU time, and its coverage or failures."""
    failed = [result for result in results if not result.verdict.passed]
    first, seconds = (failed or results)[0], sum(result.cpu_seconds for result in results) / len(results)
    status = first.verdict.status.upper() if failed else "passed"
    evidence = "" if failed or not first.summary else f": {_shortened(first.summary)}"
    yield f"  {status:<6} {seconds:5.2f} s  {first.verdict.check.name}{evidence}"
    for result in failed:
        yield f"    seed {result.seed!r}: {_failure(result)}"
    if failed and with_report:
        yield _report(first)


def _total(results: Sequence[Result], seeds: Sequence[str]) -> str:
    passed, seconds = sum(r.verdict.passed for r in results), sum(r.cpu_seconds for r in results) / len(seeds)
    return f"{passed} of {len(results)} passed, {seconds:.1f} CPU s{' per seed' * (len(seeds) > 1)}"


def _goal_lines(results: Sequence[Result]) -> Iterator[str]:
    if goals := goals_in(results):
        reached, tried = sum(goal.reached for goal in goals), sum(goal.tried for goal in goals)
        yield (
            f"goals: {sum(goal.reached > 0 for goal in goals)} of {len(goals)} reached; "
            f"{reached} of {tried} attempts succeeded ({100 * reached // tried}%)"
        )
    for goal in goals:
        if goal.reached < goal.tried:
            yield f"  missed {goal.tried - goal.reached} of {goal.tried} times in {goal.check}: {goal.name}"


def _bugs(given: argparse.Namespace) -> int:
    lab, start = open_project(given.lab, given.root), time.process_time()
    wanted = _milestones(lab, given) if given.milestone else ()
    bugs = [
        one
        for one in read_bugs(lab)
        if given.match.lower() in f"{one} {one.rejected_by} {one.place}".lower()
        and one.design in (given.design or [one.design])
        and one.milestone in (wanted or [one.milestone])
    ]
    if not bugs:
        raise CourseError(
            f"no bug in {lab.own / 'wrong*.py'} matches; check --match, --design and --milestone"
        )
    outcomes = Counter(_try_bug(lab, one, given) for one in bugs)
    counts = ", ".join(f"{count} {name}" for name, count in outcomes.items())
    print(f"{counted(len(bugs), 'wrong answer')}: {counts}; {time.process_time() - start:.1f} CPU s")
    return int(set(outcomes) != {"rejected"})


def _try_bug(lab: CourseLab, one: Bug, given: argparse.Namespace) -> str:
    """Run the checks on a bug under each seed, print the results, and return the worst outcome."""
    try:
        runner = one.runner(lab)
    except AnswersError as error:
        print(f"INVALID            {one}\n    {error}", flush=True)
        return "INVALID"
    seeds, start = _seeds(given), time.process_time()
    by_seed = [list(until_rejected(lab, one, runner, seed, given.budget)) for seed in seeds]
    worst = min((outcome(one, results[-1]) for results in by_seed), key=OUTCOMES.index)
    lines = [f"{worst:<8} {(time.process_time() - start) / len(seeds):6.2f} s  {one}"]
    lines += [line for results in by_seed for line in _surprises(one, results)]
    rejections = [results[-1] for results in by_seed if results[-1].verdict.rejects]
    for first in rejections[:1] if given.report else ():
        lines.append(_report(runner.run(first.verdict.check.name, first.seed, given.budget, shrink=True)))
    print(*lines, sep="\n", flush=True)
    return worst


def _surprises(one: Bug, results: Sequence[Result]) -> Iterator[str]:
    """Yield a line for each unexpected result of testing the bug `one` under one seed."""
    for result in results:
        verdict = result.verdict
        if not verdict.passed and (outcome(one, result) != "rejected" or raised(result)):
            check = f"{verdict.check.exercise} {verdict.check.name}"
            yield f"    seed {result.seed!r}: {check} {verdict.status}: {_failure(result)}"
    if not (last := results[-1]).verdict.rejects:
        yield f"    seed {last.seed!r}: no public check of {one.milestone} or later rejects it ({one.place})"


def _failure(result: Result) -> str:
    """Summarize a failure in one line. For an exception, append the source location that raised it."""
    frames = result.verdict.what.splitlines()[1:] if raised(result) else []
    where = f" ({frames[-1].strip()})" if frames else ""
    return _shortened(result.summary) + where


def _report(result: Result) -> str:
    return f"\n{Report(result.verdict.check.exercise, (result.verdict,))}\n"


def _shortened(text: str) -> str:
    return text if len(text) <= SUMMARY_MAX else f"{text[: SUMMARY_MAX - 1]}…"
