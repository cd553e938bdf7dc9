"""The grader's command line. The exit status is 0 for success, 1 for a failure, and 2 for bad input."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

if __name__ == "__main__":  # ``command`` imports this module again, once it handles Ctrl-C
    from grading import command

    sys.exit(command())

from grading.authoring import project_command
from grading.authoring.answers import AnswersError
from grading.authoring.attempt import as_json, as_line, try_answers
from grading.authoring.build import both_ways, build, record, require_valid_sources, stale
from grading.authoring.conflicts import require_no_conflicts
from grading.authoring.counts import write_counts
from grading.authoring.course_map import write_map
from grading.authoring.mutants import survivors
from grading.authoring.new import write_skeleton
from grading.authoring.programs import is_project, open_project, open_unbuilt
from grading.authoring.project_command import BUDGET_HELP, LAB_HELP
from grading.authoring.project_soak import SEEDS, soak_project, soak_variants
from grading.authoring.reference import reference
from grading.authoring.revisions import declarations
from grading.authoring.soak import kills, late, matrix, soaked
from grading.classroom import command as classroom
from grading.classroom.settings import configured_roster
from grading.content.course import ROOT, CourseLab, all_labs, open_lab
from grading.content.installation import require_matching_kit
from grading.content.lint import SourceError
from grading.exams import command as exams
from grading.hub import command as hub
from grading.lms import command as lms
from grading.oral import command as oral
from grading.teaching import command as teaching
from grading.teaching import usage
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import HOSTS
from labkit.judging.verdict import BUDGETS
from labkit.nodes import breakpoints
from labkit.notebook.course.changes import CHANGED, RELAXED, REWORDED, Change
from labkit.notebook.course.lab import CourseError
from labkit.notebook.display.console import print_anything, until_pipe_closes

HOST_HELP = "run answers in a sandbox, in separate processes (the default), or locally in this process"


def main(argv: Sequence[str]) -> int:
    """Run one command."""
    print_anything()
    return until_pipe_closes(lambda: _execute(_parser().parse_args(argv)))


@breakpoints.ignored()
def _execute(given: argparse.Namespace) -> int:
    try:
        require_matching_kit()
        _default_roster(given)
        return int(given.run(given))
    except (AnswersError, CourseError, HostFailed, SourceError) as error:
        print(error, file=sys.stderr)
        return 2
    except OSError as error:
        if not error.filename:
            raise
        print(f"{error.filename}: {error.strerror}", file=sys.stderr)
        return 2


def _default_roster(given: argparse.Namespace) -> None:
    """Give a command that takes --roster the one in ``course.toml``, unless the option was passed."""
    if "roster" in given and given.roster is None:
        given.roster = configured_roster(given.root, getattr(given, "settings", None))
        if given.roster:
            given.is_default_roster = True
            print(f"Using the roster {given.roster}")


def _build(given: argparse.Namespace) -> int:
    ids = given.labs or all_labs(given.root)
    labs = [open_lab(id[:2] if given.check and _is_notebook(id) else id, given.root) for id in ids]
    require_no_conflicts(labs)
    require_valid_sources(labs)
    declared = _declared(given, labs)
    problems: list[str] = []
    for id, lab in zip(ids, labs, strict=True):
        problems += _build_lab(given, lab, id, declared)
    if not given.check:
        _write_pages(given.root)
    for problem in problems:
        print(problem)
    return int(bool(problems))


def _build_lab(given: argparse.Namespace, lab: CourseLab, id: str, declared: dict[str, Change]) -> list[str]:
    """Build or verify the lab or notebook `id`, and return the problems."""
    only = _notebook(lab, id) if _is_notebook(id) else ""
    problems = list(record(lab)) if given.record else []
    if given.check:
        return [*problems, *stale(lab), *both_ways(lab, only)]
    for path in build(lab, declared):
        print(path.relative_to(given.root))
    return problems


def _write_pages(root: Path) -> None:
    write_map(root)
    write_counts(root)
    if root == ROOT:
        (ROOT / "docs" / "kit.md").write_text(reference(), encoding="utf-8")


def _declared(given: argparse.Namespace, labs: Sequence[CourseLab]) -> dict[str, Change]:
    """Return the kind of edit declared for each exercise with --reworded, --relaxed or --changed."""
    stated = [(id, Change(kind)) for kind in (REWORDED, RELAXED) for id in getattr(given, kind, ())]
    stated += [(id, Change(CHANGED, (note,))) for id, note in getattr(given, CHANGED, ())]
    if stated and given.check:
        raise CourseError("--check writes nothing. Build with --reworded, --relaxed or --changed first.")
    return declarations(labs, stated)


def _is_notebook(id: str) -> bool:
    return bool(re.fullmatch(r"\d\d[a-z]", id))


def _notebook(lab: CourseLab, prefix: str) -> str:
    names = list(lab.cells_by_notebook)
    for name in names:
        if name.startswith(prefix):
            return name
    raise CourseError(f"lab {lab.id} has no notebook {prefix}; it has {', '.join(names)}")


def _new(given: argparse.Namespace) -> int:
    for path in write_skeleton(given.name, given.root):
        print(path.relative_to(given.root))
    return _build(argparse.Namespace(root=given.root, labs=[given.name[:2]], record=False, check=False))


def _try(given: argparse.Namespace) -> int:
    lab = open_lab(given.lab, given.root)
    tried = []
    for one in try_answers(lab, given.answers, host=given.host, seed=given.seed, budget=given.budget):
        tried.append(one)
        if not given.json:
            print(as_line(one), flush=True)
    if given.json:
        print(as_json(tried))
    return int(not all(one.ok for one in tried))


def _matrix(given: argparse.Namespace) -> int:
    lab = open_lab(given.lab, given.root)
    _require_exercises(lab, given.exercises)
    rejected = kills(lab, given.budget, given.exercises)
    print("\n".join([matrix(lab, rejected, given.exercises), *late(lab, rejected)]))
    return 0


def _mutants(given: argparse.Namespace) -> int:
    lab = open_lab(given.lab, given.root)
    if is_project(lab):
        raise CourseError(
            f"lab {lab.id} is a project, and running its checks on every mutant of a whole program would "
            f"take hours. Plant bugs in its wrong.py, and run: python -m grading project bugs {lab.id}"
        )
    _require_exercises(lab, given.exercises)
    for exercise in given.exercises or lab.exercises:
        for one in survivors(lab, exercise, given.host, given.budget):
            print(f"{exercise}, line {one.line}: {one.before!r} -> {one.after!r} survives", flush=True)
    return 0


def _require_exercises(lab: CourseLab, exercises: Sequence[str]) -> None:
    for exercise in exercises:
        if exercise not in lab.exercises:
            raise CourseError(f"lab {lab.id} has no exercise {exercise!r}; it has {', '.join(lab.exercises)}")


def _soak(given: argparse.Namespace) -> int:
    if is_project(open_unbuilt(given.lab, given.root)):
        lab, seeds = open_project(given.lab, given.root), SEEDS if given.seeds is None else given.seeds
        return int(bool(soak_project(lab, seeds, given.budget or "public", given.jobs)))
    lab, seeds = open_lab(given.lab, given.root), 200 if given.seeds is None else given.seeds
    if given.jobs > 1:
        raise CourseError(f"--jobs is only for projects, and lab {lab.id} is not one")
    found = soaked(lab, seeds, given.budget or "soak")
    return int(bool(found + soak_variants(lab, seeds, given.budget or "public")))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=usage.program_name(),
        usage="%(prog)s [-h] [--version] [--root ROOT] COMMAND ...",
        epilog="For a command's options, run: %(prog)s COMMAND --help",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=usage.version())
    parser.add_argument("--root", type=Path, default=ROOT, help="the folder that contains labs/ and grading/")
    commands = parser.add_subparsers(
        prog=parser.prog, required=True, metavar="COMMAND", help=argparse.SUPPRESS
    )
    for group in (teaching, exams, oral, lms, classroom, hub, project_command):
        group.add_to(commands)
    _add_build_commands(commands)
    _add_test_commands(commands)
    _add_soak_command(commands)
    # argparse cannot group subcommands, and has no public way to read their summaries.
    summaries = {action.dest: str(action.help) for action in commands._choices_actions}
    parser.description = usage.description(summaries)
    return parser


def _add_build_commands(commands: Any) -> None:
    parser = commands.add_parser("build", help="generate the notebooks from their sources")
    parser.add_argument("labs", nargs="*", metavar="LAB", help="two digits; all labs if none is given")
    parser.add_argument(
        "--check",
        action="store_true",
        help="verify instead of building: run each notebook with and without the solutions, and test the "
        "assertions about its output; LAB may name one notebook, such as 09b",
    )
    parser.add_argument(
        "--record", action="store_true", help="run the cluster cells and save their recordings"
    )
    for kind, meaning in ((REWORDED, "have the same requirements"), (RELAXED, "only allow more answers")):
        text = f"edited exercises that {meaning}"
        parser.add_argument(
            f"--{kind}", nargs="+", action="extend", default=[], metavar="EXERCISE", help=text
        )
    parser.add_argument(
        "--changed",
        nargs=2,
        action="append",
        default=[],
        metavar=("EXERCISE", "NOTE"),
        help="an edited exercise whose old answers may now be wrong, and a sentence that tells students why",
    )
    parser.set_defaults(run=_build)

    parser = commands.add_parser("new", help="create a small working lab to start from")
    parser.add_argument("name", metavar="NN_NAME", help="two digits and words, such as 24_my_lab")
    parser.set_defaults(run=_new)


def _add_test_commands(commands: Any) -> None:
    parser = commands.add_parser("try", help="run the checks on a file of right or wrong answers")
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument(
        "--answers",
        type=Path,
        required=True,
        metavar="FILE",
        help="a file in the format of wrong.py or right.py",
    )
    parser.add_argument("--host", choices=HOSTS, default="process", help=HOST_HELP)
    parser.add_argument("--seed", default="public", help="the base seed (default: public, as in notebooks)")
    parser.add_argument(
        "--budget", choices=tuple(BUDGETS), default="public", help=f"{BUDGET_HELP} (default: public)"
    )
    parser.add_argument("--json", action="store_true", help="print the verdicts as JSON")
    parser.set_defaults(run=_try)

    parser = commands.add_parser("matrix", help="show which check rejects which wrong answer")
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument("exercises", metavar="EXERCISE", nargs="*", help="all exercises if none is given")
    parser.add_argument(
        "--budget", choices=tuple(BUDGETS), default="small", help=f"{BUDGET_HELP} (default: small)"
    )
    parser.set_defaults(run=_matrix)

    parser = commands.add_parser("mutants", help="list mutations of the solutions that no check rejects")
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument("exercises", metavar="EXERCISE", nargs="*", help="all exercises if none is given")
    parser.add_argument("--host", choices=HOSTS, default="process", help=HOST_HELP)
    parser.add_argument(
        "--budget", choices=tuple(BUDGETS), default="soak", help=f"{BUDGET_HELP} (default: soak)"
    )
    parser.set_defaults(run=_mutants)


def _add_soak_command(commands: Any) -> None:
    parser = commands.add_parser("soak", help="run the right answers under many seeds; resumable")
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument(
        "--seeds",
        type=int,
        help=f"the number of base seeds (default: 200, or {SEEDS} for a project); "
        "a project's alternative solutions run under a fifth of them",
    )
    parser.add_argument(
        "--budget", choices=tuple(BUDGETS), help=f"{BUDGET_HELP} (default: soak, or public for a project)"
    )
    parser.add_argument(
        "--jobs",
        type=project_command.positive,
        default=1,
        metavar="N",
        help="the number of worker processes (projects only)",
    )
    parser.set_defaults(run=_soak)
