"""The commands with which an author tests a project's checks. Each exits with status 1 on a failure.

- ``python -m grading project try`` runs the checks on one program.
- ``python -m grading project bugs`` verifies that the public checks reject each wrong answer.
- ``python -m grading variant`` runs the checks on a correct program with harmless changes.
"""

import argparse
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from pathlib import Path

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
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.trials import BUDGETS

type Subcommands = argparse._SubParsersAction[argparse.ArgumentParser]
LAB_HELP = "the lab's two-digit number"
_BUDGET_FACTORS = ", ".join(f"{name} by {factor:g}" for name, factor in BUDGETS.items())
BUDGET_HELP = f"scales the number of runs per check: {_BUDGET_FACTORS}"

SUMMARY_MAX = 200
"""The maximum length, in characters, of the one-line summary of a check's result."""


def add_to(commands: Subcommands) -> None:
    """Add ``project`` and ``variant`` to the grader's commands."""
    project = commands.add_parser("project", help="test a project's checks with right and wrong programs")
    actions = project.add_subparsers(required=True, metavar="ACTION")

    parser = _add_command(actions, "try", "run the checks on one program")
    parser.add_argument("program", metavar="FILE_OR_DESIGN", help="a Python file, or a name in programs/")
    parser.add_argument(
        "--check", action="append", default=[], metavar="NAME", help="only this check function"
    )
    parser.add_argument("--hidden", action="store_true", help="also run the hidden checks")
    parser.set_defaults(run=_try_command)

    parser = _add_command(actions, "bugs", "verify that the public checks reject each wrong answer")
    parser.add_argument(
        "--match",
        default="",
        metavar="TEXT",
        help="only bugs with TEXT in their misconception, check name or file:line",
    )
    parser.add_argument(
        "--design", action="append", default=[], help="only bugs in this program from programs/"
    )
    parser.set_defaults(run=_bugs_command)

    parser = _add_command(
        commands, "variant", "run the public and hidden checks on a variant of a correct program"
    )
    parser.add_argument("variant", metavar="DESIGN+CHANGE+...", help="changes from the lab's variants.py")
    parser.add_argument(
        "--check", action="append", default=[], metavar="NAME", help="only this check function"
    )
    parser.add_argument("--source", action="store_true", help="only print the program (projects only)")
    parser.set_defaults(run=_variant_command, hidden=True)


def _add_command(commands: Subcommands, name: str, help: str) -> argparse.ArgumentParser:
    """Add a command with the options that all three commands share, and return its parser."""
    parser = commands.add_parser(name, help=help)
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument("--milestone", action="append", default=[], metavar="N", help="only this milestone")
    seeds = parser.add_mutually_exclusive_group()
    seeds.add_argument(
        "--seeds",
        type=positive,
        default=1,
        metavar="N",
        help='run under N base seeds: "public", "soak 1" and so on (default: 1)',
    )
    seeds.add_argument("--seed", help='run under this base seed only, such as "soak 7"')
    parser.add_argument(
        "--budget", choices=tuple(BUDGETS), default="public", help=f"{BUDGET_HELP} (default: public)"
    )
    parser.add_argument(
        "--report",
        action="store_true",
        help="minimize each failure, and show the report that a student would see",
    )
    return parser


def positive(text: str) -> int:
    """Parse a command-line argument as a positive integer."""
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive whole number")
    return int(text)


def _selected_seeds(arguments: argparse.Namespace) -> list[str]:
    return [arguments.seed] if arguments.seed else base_seeds(arguments.seeds)


def milestones_in(lab: CourseLab, arguments: argparse.Namespace) -> list[str]:
    """Return the milestones that --milestone names, or else all. In lab 25, "3" is short for "25.3"."""
    available = milestones(lab)
    selected = []
    for text in arguments.milestone:
        milestone = text if "." in text else f"{int(lab.id)}.{text}"
        if milestone not in available:
            raise CourseError(f"lab {lab.id} has no milestone {milestone}; it has {', '.join(available)}")
        selected.append(milestone)
    return selected or available


def _selected_checks(lab: CourseLab, arguments: argparse.Namespace) -> list[Check]:
    """Return the checks that --milestone, --check and --hidden select."""
    selected_milestones = milestones_in(lab, arguments)
    checks = [check for check in all_checks(lab) if check.exercise in selected_milestones]
    if arguments.check:
        return _checks_named(checks, arguments.check)

    if not arguments.hidden:
        checks = [check for check in checks if check.name in lab.public]
    if not checks:
        raise CourseError(f"milestone {selected_milestones[0]} has no public checks; add --hidden")
    return checks


def _checks_named(checks: Sequence[Check], names: Sequence[str]) -> list[Check]:
    available = [check.name for check in checks]
    for name in names:
        if name not in available:
            raise CourseError(f"there is no check called {name!r}; use one of {', '.join(available)}")
    return [check for check in checks if check.name in names]


def _program_file(lab: CourseLab, name: str) -> Path:
    path = designs(lab).get(name, Path(name))
    if not path.is_file():
        raise CourseError(f"{name} is neither a file nor a design; the designs are {', '.join(designs(lab))}")
    return path


def _try_command(arguments: argparse.Namespace) -> int:
    lab = open_project(arguments.lab, arguments.root)
    checks = _selected_checks(lab, arguments)
    program = read_program(_program_file(lab, arguments.program))
    return _run_checks(checks, Runner(lab, program), arguments)


def _variant_command(arguments: argparse.Namespace) -> int:
    variant = Variant.parse(arguments.variant)
    if arguments.source:
        lab = open_project(arguments.lab, arguments.root)
        print(Variants(lab).source(variant), end="")
        return 0

    lab = open_unbuilt(arguments.lab, arguments.root)
    variants = Variants(lab)
    checks = _selected_checks(lab, arguments)
    return _run_checks(checks, Runner(lab, variants.bundle(variant)), arguments)


def _run_checks(checks: Sequence[Check], runner: Runner, arguments: argparse.Namespace) -> int:
    """Run each check under each seed, print the results by milestone, and return the exit status."""
    seeds = _selected_seeds(arguments)
    for warning in runner.warnings:
        print(f"warning: {warning}")

    all_results: list[Result] = []
    for milestone, milestone_checks in groupby(checks, key=lambda check: check.exercise):
        milestone_results = []
        for check in milestone_checks:
            results = [
                runner.run(check.name, seed, arguments.budget, shrink=arguments.report) for seed in seeds
            ]
            print(*check_lines(results, arguments.report), sep="\n", flush=True)
            milestone_results += results
        print(f"{milestone}: {totals(milestone_results, len(seeds))}", flush=True)
        all_results += milestone_results

    for line in goal_lines(all_results):
        print(line)
    print(f"total: {totals(all_results, len(seeds))}")
    return 0 if all(result.verdict.passed for result in all_results) else 1


def _bugs_command(arguments: argparse.Namespace) -> int:
    lab = open_project(arguments.lab, arguments.root)
    start = time.process_time()
    bugs = _selected_bugs(lab, arguments)
    if not bugs:
        raise CourseError(
            f"no bug in {lab.own / 'wrong*.py'} matches; check --match, --design and --milestone"
        )

    outcomes = Counter(_try_bug(lab, bug, arguments) for bug in bugs)
    counts = ", ".join(f"{count} {name}" for name, count in outcomes.items())
    seconds = time.process_time() - start
    print(f"{counted(len(bugs), 'wrong answer')}: {counts}; {seconds:.1f} CPU s")
    return 0 if outcomes["rejected"] == len(bugs) else 1


def _selected_bugs(lab: CourseLab, arguments: argparse.Namespace) -> list[Bug]:
    """Return the bugs that --milestone, --design and --match select."""
    selected_milestones = milestones_in(lab, arguments) if arguments.milestone else []
    bugs = []
    for bug in read_bugs(lab):
        if selected_milestones and bug.milestone not in selected_milestones:
            continue
        if arguments.design and bug.design not in arguments.design:
            continue
        description = f"{bug} {bug.rejected_by} {bug.place}"
        if arguments.match.lower() in description.lower():
            bugs.append(bug)
    return bugs


def _try_bug(lab: CourseLab, bug: Bug, arguments: argparse.Namespace) -> str:
    """Run the checks on a bug under each seed, print the results, and return the worst outcome.

    The outcome is "INVALID" if the bug cannot be loaded. Otherwise it is one of ``OUTCOMES``, which go from
    the worst, "MISSED", to the best, "rejected".
    """
    try:
        runner = bug.runner(lab)
    except AnswersError as error:
        print(f"INVALID            {bug}\n    {error}", flush=True)
        return "INVALID"

    seeds = _selected_seeds(arguments)
    start = time.process_time()
    results_by_seed = [list(until_rejected(lab, bug, runner, seed, arguments.budget)) for seed in seeds]
    final_results = [results[-1] for results in results_by_seed]
    worst = min((outcome(bug, result) for result in final_results), key=OUTCOMES.index)
    seconds_per_seed = (time.process_time() - start) / len(seeds)

    lines = [f"{worst:<8} {seconds_per_seed:6.2f} s  {bug}"]
    for results in results_by_seed:
        lines += unexpected_lines(bug, results)
    rejections = [result for result in final_results if result.verdict.rejects]
    if arguments.report and rejections:
        first = rejections[0]
        minimized = runner.run(first.verdict.check.name, first.seed, arguments.budget, shrink=True)
        lines.append(student_report(minimized))
    print(*lines, sep="\n", flush=True)
    return worst


# -- Formatting the results ------------------------------------------------------------------------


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
    """Yield a summary of the checks' goals, and a line for each goal that some run missed.

    A goal is a state that a check tries to drive the system into, such as "a leader is elected".
    """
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
