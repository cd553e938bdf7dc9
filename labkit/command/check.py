"""``labkit check``: run a lab's public checks on saved notebooks or a project's files (docs/projects.md)."""

from __future__ import annotations

import argparse
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from labkit.cluster.limits import cores
from labkit.command.check_targets import Target, targets_of
from labkit.command.seed_sweep import SeedSweep
from labkit.debugger.steps import DebuggerError
from labkit.judging.evidence import Cause
from labkit.judging.verdict import Check, Verdict
from labkit.nodes import breakpoints
from labkit.nodes.source_files import located_in
from labkit.notebook.checking import failures
from labkit.notebook.checking.debugging import debug_failure
from labkit.notebook.checking.runner import Executor, in_process, in_workers, replaying
from labkit.notebook.course.lab import CourseError
from labkit.notebook.display.report import NOT_STARTED, Report, skipped_milestones
from labkit.notebook.program import answers, check_history
from labkit.notebook.program.project import project_of
from labkit.notebook.study.home_page import note_check

SEEDS_MAX, JOBS_MAX = 100_000, 256
EXAMPLES = """\
examples:
  labkit check 25                    all checks of lab 25
  labkit check 25.2 -x               one milestone, up to its first failure
  labkit check 25 -k snapshot        the checks with "snapshot" in their name or title
  labkit check 25.2 --seeds 100      look for a rare bug with 100 other seeds, on all cores
  labkit check 25.2 --seed 17        repeat a seed that failed
  labkit check 25.2 --replay         replay the latest failure on your current code
  labkit check 25.2 --replay --node n1   and print every step of n1; --all-steps prints all

exit status: 0 if all checks pass, 1 if one does not, 2 if nothing could be checked"""


def main(argv: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    parser = _parser()
    options = parser.parse_intermixed_args(argv)
    if options.jobs and not options.seeds:
        parser.error("--jobs works only with --seeds")
    if options.replay is not None and (options.seed or options.keyword):
        parser.error("a counterexample has its own check and seed, so --replay takes neither -k nor --seed")
    if options.replay is None and (options.all_steps or options.node is not None):
        parser.error("--all-steps and --node work only with --replay")
    with breakpoints.managed():
        return _execute(options)


def _execute(options: argparse.Namespace) -> int:
    with located_in(Path.cwd()):  # the lab is not known yet, and only its given code runs
        targets = _selected(targets_of(options.what, needs_work=not options.list), options.keyword)
    if options.list:
        for check in (check for target in targets for check in target.checks):
            print(f"{check.exercise:<5} {check.name}: {check.title}")
        return 0
    return _run(targets, options) if options.replay is None else _replay(targets, options)


def _run(targets: Sequence[Target], options: argparse.Namespace) -> int:
    """Print a report for each target, and then a summary.

    A project is one program, so its failures often share a cause. All but the first take one line each.
    """
    passed, left = 0, len(targets)
    explained: set[str] = set()  # the projects whose first failure has been shown
    first_collapsed = ""
    results: list[tuple[Target, Report]] = []
    for target in targets:
        report, seed = _report(target, options)
        _record(target, report)
        results.append((target, report))
        note_check(target.lab, _stopped_at(results))
        left -= 1
        is_later = target.lab.id in explained
        if report.has_failed and project_of(target.lab):
            explained.add(target.lab.id)
            later = [one for one in _failures(report) if is_later or one is not _first_failure(report)]
            report = replace(report, collapsed=frozenset(one.check.name for one in later))
            if later and not first_collapsed:
                first_collapsed = _repeat(target, later[0], seed, options.budget)
        print(report, end="\n\n", flush=True)
        if report.passed != target.should_fail:
            passed += 1
            if target.should_fail:
                print("This system is wrong on purpose, so the failure above counts as a pass.\n")
            continue
        if report.has_failed:
            failures.note_latest(target.lab, target.exercise, report.verdicts)
        if report.has_failed and not is_later:
            print(*_commands(target, report, seed, options.budget), sep="\n", end="\n\n", flush=True)
        if options.exitfirst or options.seeds or _is_unloadable_project(target, report):
            break
        if left and report.never_returned and project_of(target.lab):  # all milestones run the same program
            print(skipped_milestones([later.exercise for later in targets[-left:]], report), end="\n\n")
            break
    if first_collapsed:
        print(f"To see a later failure in full, name its milestone and check:  {first_collapsed}")
    for warning in dict.fromkeys(warning for target in targets for warning in target.warnings):
        print(f"! {warning}")
    notes = [f"{left} not run"] if left else []
    notes += [f"only the checks that match {options.keyword!r}"] if options.keyword else []
    print(f"{passed} of {len(targets)} passed" + (f" ({'; '.join(notes)})" if notes else ""))
    return 0 if passed == len(targets) else 1


def _record(target: Target, report: Report) -> None:
    """Remember the result, for tours and the home page."""
    has_run_all_checks = not target.names
    if report.has_failed:
        check_history.record_failure(target.lab, target.exercise)
        if target.should_fail:
            digest = target.notebook.program_for(target.exercise).digest
            answers.remember(target.lab, "passed", target.exercise, digest)
    elif report.passed and has_run_all_checks:
        check_history.record_pass(target.lab, target.notebook.program_for(target.exercise), target.exercise)


def _stopped_at(results: Sequence[tuple[Target, Report]]) -> str:
    """Return the first question that failed, or else the last that passed, or else the first."""
    question = results[0][0].exercise
    for target, report in results:
        if report.has_failed and not target.should_fail:
            return target.exercise
        if report.passed:
            question = target.exercise
    return question


def _is_unloadable_project(target: Target, report: Report) -> bool:
    return bool(project_of(target.lab)) and any(Cause.NOT_LOADED in one.causes for one in report.verdicts)


def _report(target: Target, options: argparse.Namespace) -> tuple[Report, str]:
    """Run a target's checks. Return the report, and the seed that its first failure had."""
    if options.seeds:
        sweep = SeedSweep(_seeds(options.seed, options.seeds), options.jobs or cores())
        report = target.report(options.budget, sweep)
        return report, sweep.seed_of(report)
    seed = options.seed or "public"
    executor: Executor = in_workers if options.exitfirst else in_process
    return target.report(options.budget, executor, seed), seed


def _seeds(first: str, count: int) -> list[str]:
    if first and not first.isdecimal():
        raise CourseError(f"With --seeds, --seed is the first seed, so it must be a number, not {first!r}.")
    start = int(first or 1)
    return [str(seed) for seed in range(start, start + count)]


def _failures(report: Report) -> list[Verdict]:
    return [verdict for verdict in report.verdicts if verdict.status not in ("passed", *NOT_STARTED)]


def _first_failure(report: Report) -> Verdict:
    """Return the first failed check or, if none has failed, the first inconclusive one."""
    return min(_failures(report), key=lambda verdict: verdict.status != "failed")


def _commands(target: Target, report: Report, seed: str, budget: str) -> Iterator[str]:
    """Yield the commands that repeat a report's first failure and show all of its steps."""
    verdict = _first_failure(report)
    yield f"Repeat this failure:  {_repeat(target, verdict, seed, budget)}"
    if verdict.counterexample:
        example = verdict.counterexample
        options = ["--all-steps"] if example.is_excerpt else []
        yield f"Show all its steps:   {_command(target, budget, '--replay', example.name, *options)}"


def _repeat(target: Target, verdict: Verdict, seed: str, budget: str) -> str:
    """Return the command that runs only this verdict's check."""
    is_check = verdict.check.name in (check.name for check in target.checks)  # otherwise it is a load error
    options = ["-k", verdict.check.name] if is_check else []
    options += [] if seed == "public" else [f"--seed={seed}"]
    return _command(target, budget, *options)


def _command(target: Target, budget: str, *options: str) -> str:
    budgets = [] if budget == "public" else ["--budget", budget]
    return shlex.join(["labkit", "check", *target.arguments, *budgets, *options])


def _replay(targets: Sequence[Target], options: argparse.Namespace) -> int:
    """Replay one saved counterexample on the current code."""
    if len(targets) != 1:
        raise CourseError("--replay needs one exercise or milestone, as in: labkit check 25.2 --replay")
    target, name = targets[0], options.replay
    file = name if name.endswith(".json") else None
    path = failures.path_of(target.lab, target.exercise, name, file)
    report = target.report(options.budget, replaying(path))
    print(replace(report, whole=True))
    if options.all_steps or options.node is not None:
        _print_steps(target, path, options.node)
    elif report.example and report.example.is_excerpt:
        print("\nThis is an excerpt. Add --all-steps for every step, or --node NAME for those of one node.")
    return 0 if report.passed else 1


def _print_steps(target: Target, path: Path, node: str | None) -> None:
    program = target.notebook.program_for(target.exercise)
    print()
    try:
        debug_failure(target.lab, program, target.exercise, path).print_steps(node)
    except DebuggerError as error:
        raise CourseError(str(error)) from None


def _selected(targets: Sequence[Target], keyword: str) -> Sequence[Target]:
    """Keep only the checks that match `keyword`, and the targets that have such a check."""
    if not keyword:
        return targets
    matching = matches([check for target in targets for check in target.checks], keyword)
    if not matching:
        raise CourseError(f"No check matches {keyword!r}. Use --list instead of -k to see their names.")
    narrowed = (target.only(matching) for target in targets)
    return [target for target in narrowed if target.checks]


def matches(checks: Sequence[Check], keyword: str) -> list[Check]:
    """Select checks as ``-k`` does: by full name, by a part of the name or title, or by an expression.

    An expression combines parts with ``and``, ``or`` and ``not``. Titles contain these words too, so it is
    tried last.
    """

    def contains(check: Check, part: str) -> bool:
        return _plain(part) in _plain(f"{check.name} | {check.title}")

    def has_term(check: Check, term: str) -> bool:
        return not contains(check, term[4:]) if term.startswith("not ") else contains(check, term)

    alternatives = [alternative.split(" and ") for alternative in " ".join(keyword.split()).split(" or ")]
    return (
        [check for check in checks if check.name == keyword]
        or [check for check in checks if contains(check, keyword) and not keyword.startswith("not ")]
        or [c for c in checks if any(all(has_term(c, term) for term in terms) for terms in alternatives)]
    )


def _plain(text: str) -> str:
    return " ".join(text.replace("_", " ").casefold().split())


def _base_seed(text: str) -> str:
    """Accept a check's seed, or the seed of one of its runs, such as ``17/1/4``."""
    if not (found := re.fullmatch(r"([\w.-]{1,100})(?:/\d+/\d+)?", text)):
        raise argparse.ArgumentTypeError(f"{text!r} is not a seed; use up to 100 letters and digits")
    return found[1]


def _count(text: str, limit: int) -> int:
    if not (text.isdecimal() and 1 <= int(text) <= limit):
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number from 1 to {limit:,}")
    return int(text)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="labkit check",
        description="Run the public checks on your saved notebooks, or on a project's Python files.",
        epilog=EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add(
        "what",
        nargs="*",
        metavar="WHAT",
        help="a lab (25), exercises or milestones (25.2), a notebook, or a project's main .py file "
        "(default: the lab of this folder)",
    )
    add(
        "-k",
        dest="keyword",
        default="",
        metavar="TEXT",
        help="only the checks whose name or title contains TEXT; combine parts with and, or, not",
    )
    add("--list", "--collect-only", action="store_true", help="list the checks without running them")
    add("-x", "--exitfirst", "--failfast", action="store_true", help="stop at the first failure")
    add("--seed", type=_base_seed, help="use this seed for all random choices (default: public)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument(
        "--seeds",
        "--count",
        type=lambda text: _count(text, SEEDS_MAX),
        metavar="N",
        help="try N seeds, from 1 or from --seed, and stop at the first failure",
    )
    mode.add_argument(
        "--replay",
        nargs="?",
        const="",
        metavar="ID",
        help="replay a counterexample, by its id or .json file (default: the latest failure)",
    )
    add("--all-steps", action="store_true", help="with --replay: print every step of the run")
    add("--node", metavar="NAME", help="with --replay: print every step of this node")
    add(
        "-n",
        "-j",
        "--jobs",
        type=lambda text: _count(text, JOBS_MAX),
        metavar="N",
        help="the number of processes for --seeds (default: one for each core)",
    )
    add("--budget", choices=("small", "public"), default="public", help="small is faster but less thorough")
    return parser
