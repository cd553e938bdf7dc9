"""The grader's command line. The exit status is 0 for success, 1 for a failure, and 2 for bad input.

This file defines six commands for a lab's author: ``build``, ``new``, ``try``, ``matrix``, ``mutants`` and
``soak``. All others, including ``project`` and ``variant``, come from ``COMMAND_MODULES``.
"""

import argparse
import errno
import os
import re
import sys
from collections.abc import Sequence
from contextlib import nullcontext
from importlib import import_module
from pathlib import Path

if __name__ == "__main__":  # ``command`` imports this module again, once it handles Ctrl-C
    from grading import command

    sys.exit(command())

from grading.authoring import project_command
from grading.authoring.answers import AnswersError
from grading.authoring.attempt import as_json, as_line, try_answers
from grading.authoring.build import build, record_clusters, stale_files, verify_notebooks
from grading.authoring.conflicts import require_no_conflicts
from grading.authoring.counts import write_counts
from grading.authoring.course_map import write_map
from grading.authoring.dependencies import import_warnings
from grading.authoring.kill_matrix import find_kills, format_matrix, late_kill_warnings
from grading.authoring.mutants import survivors
from grading.authoring.new import write_skeleton
from grading.authoring.programs import is_project, open_project, open_unbuilt
from grading.authoring.project_command import BUDGET_HELP, LAB_HELP
from grading.authoring.project_soak import SEEDS, soak_project, soak_variants
from grading.authoring.reference import reference
from grading.authoring.revisions import declarations
from grading.authoring.soak import soak_and_print
from grading.authoring.validation import require_valid_sources
from grading.classroom.configuration.settings import configured_roster, settings_above
from grading.classroom.records.safe_output import private_output
from grading.classroom.reference_grade import verify_reference
from grading.content.course import ROOT, CourseLab, all_labs, open_lab
from grading.content.installation import require_matching_kit
from grading.content.lint import FIRST_OWN_LAB, SourceError, style_warnings
from grading.teaching import usage
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import HOSTS
from grading.untrusted.process_pool import DEFAULT_JOBS_HELP, WorkerLost, default_jobs
from labkit.command.console import print_anything, until_pipe_closes
from labkit.course.files.built_given import WORKING_COPY
from labkit.course.files.changes import CHANGED, RELAXED, REWORDED, Change
from labkit.support.errors import CourseError
from labkit.support.interpreter import breakpoints
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.testing.verdicts.trials import BUDGETS

COMMAND_MODULES = (
    "grading.authoring.project_command",
    "grading.classroom.command",
    "grading.teaching.command",
    "grading.hub.command",
    "grading.lms.command",
    "grading.oral.command",
    "grading.exams.command",
)
"""The modules that define further commands. They are imported in this order, until the command is found."""
PUBLIC_COMMANDS = frozenset({"build", "new", "project", "variant", "handout", "release", "hub", "sample"})
"""The commands that write the course or a synthetic class. The output of every other command is private."""
LAB_SEEDS = 200
"""The default number of seeds for ``soak``, in a lab that is not a project."""
HOST_HELP = "run answers in a sandbox, in separate processes (the default), or locally in this process"


def main(argv: Sequence[str]) -> int:
    """Run one command."""
    print_anything()
    os.environ[WORKING_COPY] = "1"  # an author's edit of the given code applies at once, also in subprocesses
    return until_pipe_closes(lambda: _execute(_parser(argv).parse_args(argv)))


@breakpoints.ignored()
def _execute(args: argparse.Namespace) -> int:
    try:
        require_matching_kit()
        _apply_class_settings(args)
        _apply_default_roster(args)
        with nullcontext() if args.command_name in PUBLIC_COMMANDS else private_output():
            return int(args.run(args))
    except (AnswersError, CourseError, HostFailed, SourceError, WorkerLost) as error:
        print(error, file=sys.stderr)
        return 2
    except BrokenPipeError:  # ``until_pipe_closes`` handles it
        raise
    except OSError as error:
        print(_describe(error), file=sys.stderr)
        return 2


def _describe(error: OSError) -> str:
    """Describe a failed file operation. A failed write names no file, and a failed copy names two."""
    if error.errno in (errno.ENOSPC, errno.EDQUOT):
        path = error.filename2 or error.filename or "A file cannot be written"
        return f"{path}: {error.strerror}. Free some space, and run the command again."
    if error.errno == errno.EFBIG:
        return f"A file cannot be written: {error.strerror}. Raise the limit (ulimit -f), and try again."
    return f"{error.filename}: {error.strerror}" if error.filename else str(error)


def _apply_class_settings(args: argparse.Namespace) -> None:
    """Give a command that reads ``course.toml`` the file of the class that holds its folders."""
    if getattr(args, "settings", None) or ("settings" not in args and "roster" not in args):
        return
    names = ("grades",) if "grades" in args else ("out", "submissions", "to", "folder")
    args.settings = settings_above([folder for name in names if (folder := getattr(args, name, None))])
    if args.settings:
        print(f"Using the settings {args.settings}")


def _apply_default_roster(args: argparse.Namespace) -> None:
    """Give a command that takes --roster the one in ``course.toml``, unless the option was passed."""
    if "roster" in args and args.roster is None:
        args.roster = configured_roster(args.root, args.settings)
        if args.roster:
            args.is_default_roster = True
            print(f"Using the roster {args.roster}")


def _build(args: argparse.Namespace) -> int:
    targets = args.labs or all_labs(args.root)
    labs = [_lab_of(target, args) for target in targets]
    require_no_conflicts(labs)
    require_valid_sources(labs)
    declared = _declared_edits(args, labs)

    problems: list[str] = []
    for target, lab in zip(targets, labs, strict=True):
        problems += _build_lab(args, lab, target, declared)
    if not args.check:
        _write_pages(args.root)

    for problem in problems:
        print(problem)
    return 1 if problems else 0


def _lab_of(target: str, args: argparse.Namespace) -> CourseLab:
    """Open a lab such as "09". With --check, the target may also be one of its notebooks, such as "09b"."""
    if args.check and _is_notebook(target):
        return open_lab(target[:2], args.root)
    return open_lab(target, args.root)


def _build_lab(
    args: argparse.Namespace, lab: CourseLab, target: str, declared: dict[str, Change]
) -> list[str]:
    """Build or verify the lab or notebook `target`, and return the problems."""
    notebook = _notebook(lab, target) if _is_notebook(target) else ""
    for warning in import_warnings(lab):
        print(warning, file=sys.stderr)
    for warning in style_warnings(lab.files("source")):
        print(f"Warning: {lab.own}/{warning}", file=sys.stderr)
    problems = list(record_clusters(lab)) if args.record else []
    if args.check:
        problems += stale_files(lab)  # generated files that are out of date
        problems += verify_notebooks(lab, notebook)  # runs with and without the solutions
        if not notebook:
            problems += verify_reference(lab)
        return problems
    for path in build(lab, declared):
        print(path.relative_to(args.root))
    return problems


def _write_pages(root: Path) -> None:
    """Regenerate the documentation that is derived from the labs and the kit."""
    write_map(root)
    write_counts(root)
    if root == ROOT:
        for name, page in reference().items():
            (ROOT / "docs" / name).write_text(page, encoding="utf-8")


def _declared_edits(args: argparse.Namespace, labs: Sequence[CourseLab]) -> dict[str, Change]:
    """Return the kind of edit declared for each exercise with --reworded, --relaxed or --changed.

    An author who edits an exercise uses these options to say whether students' old answers still hold.
    """
    edits = []
    for kind in (REWORDED, RELAXED):
        for exercise in getattr(args, kind, ()):
            edits.append((exercise, Change(kind)))
    for exercise, note in getattr(args, CHANGED, ()):
        edits.append((exercise, Change(CHANGED, (note,))))

    if edits and args.check:
        raise CourseError("--check writes nothing. Build with --reworded, --relaxed or --changed first.")
    return declarations(labs, edits)


def _is_notebook(target: str) -> bool:
    return bool(re.fullmatch(r"\d\d[a-z]", target))


def _notebook(lab: CourseLab, prefix: str) -> str:
    """Return the file name of the notebook that starts with `prefix`, such as "09b"."""
    names = list(lab.cells_by_notebook)
    for name in names:
        if name.startswith(prefix):
            return name
    raise CourseError(f"lab {lab.id} has no notebook {prefix}; it has {', '.join(names)}")


def _new(args: argparse.Namespace) -> int:
    for path in write_skeleton(args.name, args.root):
        print(path.relative_to(args.root))
    lab_id = args.name[:2]
    if int(lab_id) < FIRST_OWN_LAB:
        print(
            f"Warning: a later release may have its own lab {lab_id}. "
            f"The numbers from {FIRST_OWN_LAB} are reserved for instructors.",
            file=sys.stderr,
        )
    return _build(argparse.Namespace(root=args.root, labs=[lab_id], record=False, check=False))


def _try(args: argparse.Namespace) -> int:
    """Run the checks on a file of right or wrong answers."""
    lab = open_lab(args.lab, args.root)
    results = []
    for result in try_answers(lab, args.answers, host=args.host, seed=args.seed, budget=args.budget):
        results.append(result)
        if not args.json:
            print(as_line(result), flush=True)
    if args.json:
        print(as_json(results))
    return 0 if all(result.ok for result in results) else 1


def _matrix(args: argparse.Namespace) -> int:
    """Show which check rejects which wrong answer."""
    lab = open_lab(args.lab, args.root)
    _require_exercises(lab, args.exercises)
    rejections = find_kills(lab, args.budget, args.exercises)
    table = format_matrix(lab, rejections, args.exercises)
    checks_needing_several_runs = late_kill_warnings(lab, rejections)
    print("\n".join([table, *checks_needing_several_runs]))
    return 0


def _mutants(args: argparse.Namespace) -> int:
    """List the mutations of the solutions that no check rejects."""
    lab = open_lab(args.lab, args.root)
    if is_project(lab):
        raise CourseError(
            f"lab {lab.id} is a project, and running its checks on every mutant of a whole program would "
            f"take hours. Plant bugs in its wrong.py, and run: python -m grading project bugs {lab.id}"
        )
    _require_exercises(lab, args.exercises)
    for exercise in args.exercises or lab.exercises:
        for mutant in survivors(lab, exercise, args.host, args.budget):
            print(
                f"{exercise}, line {mutant.line}: {mutant.before!r} -> {mutant.after!r} survives", flush=True
            )
    return 0


def _require_exercises(lab: CourseLab, exercises: Sequence[str]) -> None:
    for exercise in exercises:
        if exercise not in lab.exercises:
            raise CourseError(f"lab {lab.id} has no exercise {exercise!r}; it has {', '.join(lab.exercises)}")


def _soak(args: argparse.Namespace) -> int:
    """Run the right answers under many seeds, to find checks that sometimes reject them."""
    if is_project(open_unbuilt(args.lab, args.root)):
        project = open_project(args.lab, args.root)
        seeds = SEEDS if args.seeds is None else args.seeds
        jobs = args.jobs or default_jobs()
        milestones = project_command.milestones_in(project, args) if args.milestone else []
        failures = soak_project(project, seeds, args.budget or "public", jobs, milestones)
        return 1 if failures else 0

    lab = open_lab(args.lab, args.root)
    if args.jobs not in (None, 1):
        raise CourseError(f"--jobs is only for projects, and lab {lab.id} is not one")
    if args.milestone:
        raise CourseError(f"--milestone is only for projects, and lab {lab.id} is not one")
    seeds = LAB_SEEDS if args.seeds is None else args.seeds
    failures = soak_and_print(lab, seeds, args.budget or "soak")
    failures += soak_variants(lab, seeds, args.budget or "public")
    return 1 if failures else 0


@gc_disabled()  # an import creates many objects, and almost no garbage
def _parser(argv: Sequence[str] = ()) -> argparse.ArgumentParser:
    """Return a parser that has the command in `argv` or, if `argv` does not start with one, all commands."""
    parser = argparse.ArgumentParser(
        prog=usage.program_name(),
        usage="%(prog)s [-h] [--version] [--root ROOT] COMMAND ...",
        epilog="For a command's options, run: %(prog)s COMMAND --help",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=usage.version())
    parser.add_argument("--root", type=Path, default=ROOT, help="the folder that contains labs/ and grading/")
    commands = parser.add_subparsers(
        prog=parser.prog, dest="command_name", required=True, metavar="COMMAND", help=argparse.SUPPRESS
    )
    _add_build_commands(commands)
    _add_test_commands(commands)
    _add_soak_command(commands)
    words = argv[2:] if "--root" in argv[:1] else argv
    for module in COMMAND_MODULES:
        if words and words[0] in commands.choices:
            return parser
        import_module(module).add_to(commands)
    # argparse cannot group subcommands, and has no public way to read their summaries.
    summaries = {action.dest: str(action.help) for action in commands._choices_actions}
    parser.description = usage.description(summaries)
    return parser


def _add_build_commands(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser("build", help="generate the notebooks from their sources")
    parser.add_argument("labs", nargs="*", metavar="LAB", help="two digits; all labs if none is given")
    parser.add_argument(
        "--check",
        action="store_true",
        help="verify instead of building: run each notebook with and without the solutions, test the "
        "assertions about its output, and grade the solutions; LAB may name one notebook, such as 09b, "
        "which is not graded",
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
    parser.add_argument("name", metavar="NN_NAME", help="two digits and words, such as 40_my_lab")
    parser.set_defaults(run=_new)


def _add_test_commands(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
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


def _add_soak_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser("soak", help="run the right answers under many seeds; resumable")
    parser.add_argument("lab", metavar="LAB", help=LAB_HELP)
    parser.add_argument(
        "--seeds",
        type=int,
        help=f"the number of base seeds (default: {LAB_SEEDS}, or {SEEDS} for a project); "
        "a project's alternative solutions run under a fifth of them",
    )
    parser.add_argument(
        "--budget", choices=tuple(BUDGETS), help=f"{BUDGET_HELP} (default: soak, or public for a project)"
    )
    parser.add_argument(
        "--jobs",
        type=project_command.positive,
        metavar="N",
        help=f"the number of worker processes, for projects only {DEFAULT_JOBS_HELP}",
    )
    parser.add_argument(
        "--milestone", action="append", default=[], metavar="N", help="only this milestone of a project"
    )
    parser.set_defaults(run=_soak)
