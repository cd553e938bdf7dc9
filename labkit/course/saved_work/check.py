"""``labkit check``: run a lab's public checks on saved notebooks or a project's files (docs/projects.md)."""

import argparse
import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labkit.course.checking import failures
from labkit.course.checking.replay_executor import replaying
from labkit.course.saved_work import own_raft
from labkit.course.saved_work.check_run import run_targets, workers_for
from labkit.course.saved_work.check_targets import targets_of
from labkit.course.saved_work.file_targets import Target
from labkit.support.errors import CourseError
from labkit.support.interpreter import breakpoints
from labkit.support.interpreter.source_files import located_in
from labkit.testing.verdicts.check_types import Check

SEEDS_MAX = 100_000
JOBS_MAX = 256
EXAMPLES = """\
examples:
  labkit check 25                    all checks of lab 25
  labkit check 25.2 -x               one milestone, up to its first failure
  labkit check 25 -k snapshot        the checks with "snapshot" in their name or title
  labkit check 25.2 --seeds 100      look for a rare bug with 100 other seeds
  labkit check 25.2 --seed 17        repeat a seed that failed
  labkit check 25.2 --replay         replay the latest failure on your current code
  labkit check 25.2 --replay --node n1   and print every step of n1; --all-steps prints all

exit status: 0 if all checks pass, or only skip cases that need a later notebook;
1 otherwise; 2 if nothing could be checked"""


def main(argv: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    parser = _parser()
    options = parser.parse_intermixed_args(argv)
    is_replay = options.replay is not None  # a bare --replay gives ""
    if is_replay and options.jobs:
        parser.error("a counterexample is a single run, so --replay does not take --jobs")
    if is_replay and (options.seed or options.keyword):
        parser.error("a counterexample has its own check and seed, so --replay takes neither -k nor --seed")
    if not is_replay and (options.all_steps or options.node is not None):
        parser.error("--all-steps and --node work only with --replay")
    if options.own_raft and options.replay == "":
        parser.error("with --own-raft, --replay needs the id that the failure printed")
    with breakpoints.managed():
        return _execute(options)


def _execute(options: argparse.Namespace) -> int:
    # The lab's folder is not known yet. This step runs only code that the lab provides, not the student's.
    with located_in(Path.cwd()):
        all_targets = targets_of(options.what, for_listing=options.list)
        targets = _selected(all_targets, options.keyword)

    if options.list:
        for check in _checks_of(targets):
            print(f"{check.exercise:<5} {check.name}: {check.title}")
        return 0
    if options.own_raft:
        targets = own_raft.stacked(targets)
    if options.replay is not None:
        return _replay(targets, options)
    with workers_for(targets, options):
        return run_targets(targets, options)


def _checks_of(targets: Sequence[Target]) -> list[Check]:
    return [check for target in targets for check in target.checks]


def _replay(targets: Sequence[Target], options: argparse.Namespace) -> int:
    """Replay one saved counterexample on the current code."""
    if len(targets) != 1:
        raise CourseError("--replay needs one exercise or milestone, as in: labkit check 25.2 --replay")

    target = targets[0]
    name = options.replay  # an id, a file, or "" for the latest failure
    file = name if name.endswith(".json") else None
    path = failures.path_of(target.lab, target.exercise, name, file)
    report = target.report(options.budget, replaying(path))
    if options.own_raft:
        report = own_raft.with_origins(report)

    print(replace(report, whole=True))
    if options.all_steps or options.node is not None:
        _print_steps(target, path, options.node)
    elif report.example and report.example.is_excerpt:
        print("\nThis is an excerpt. Add --all-steps for every step, or --node NAME for those of one node.")
    return 0 if report.is_correct else 1


def _print_steps(target: Target, path: Path, node: str | None) -> None:
    # Imported late: only a failure needs the debugger.
    from labkit.course.checking.debugging import debug_failure
    from labkit.debugger.steps import DebuggerError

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
    matching = matches(_checks_of(targets), keyword)
    if not matching:
        raise CourseError(f"No check matches {keyword!r}. Use --list instead of -k to see their names.")
    narrowed = (target.only(matching) for target in targets)
    return [target for target in narrowed if target.checks]


def matches(checks: Sequence[Check], keyword: str) -> list[Check]:
    """Select checks as ``-k`` does: by full name, by a part of the name or title, or by an expression.

    An expression combines parts with ``and``, ``or`` and ``not``. Titles contain these words too, so it is
    tried last. A keyword that starts with "not " is never taken as a part.
    """
    by_name = [check for check in checks if check.name == keyword]
    if by_name:
        return by_name
    by_part = [check for check in checks if _contains(check, keyword)]
    if by_part and not keyword.startswith("not "):
        return by_part
    return [check for check in checks if _satisfies_expression(check, keyword)]


def _satisfies_expression(check: Check, expression: str) -> bool:
    single_spaced = " ".join(expression.split())
    for alternative in single_spaced.split(" or "):
        if all(_satisfies_term(check, term) for term in alternative.split(" and ")):
            return True
    return False


def _satisfies_term(check: Check, term: str) -> bool:
    if term.startswith("not "):
        return not _contains(check, term.removeprefix("not "))
    return _contains(check, term)


def _contains(check: Check, part: str) -> bool:
    return _normalized(part) in _normalized(f"{check.name} | {check.title}")


def _normalized(text: str) -> str:
    return " ".join(text.replace("_", " ").casefold().split())


def _base_seed(text: str) -> str:
    """Parse ``--seed``. The seed of a single run, such as ``17/1/4``, is reduced to its check's seed, 17."""
    match = re.fullmatch(r"(?P<seed>[\w.-]{1,100})(?:/\d+/\d+)?", text)
    if not match:
        raise argparse.ArgumentTypeError(f"{text!r} is not a seed; use up to 100 letters and digits")
    return match["seed"]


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
        help="the number of processes (default for a project, -x and --seeds: as many as fit)",
    )
    add("--budget", choices=("small", "public"), default="public", help="small is faster but less thorough")
    add("--own-raft", action="store_true", help=own_raft.HELP)
    return parser
