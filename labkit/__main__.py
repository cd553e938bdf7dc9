"""The ``labkit`` command's entry point: parse the arguments and dispatch to a subcommand."""

import argparse
import sys
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

from labkit.command.interruption import until_interrupted

DELEGATED_COMMANDS = {
    "lab": "labkit.command.open",
    "check": "labkit.course.saved_work.check",
    "check-history": "labkit.command.history",
    "serve": "labkit.command.serve.main",
}
"""The subcommands that have their own argument parsers, as a map from command name to module."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run a subcommand. Return 0 on success, 1 if a check failed, 2 for a usage error or a bad notebook."""
    return until_interrupted(lambda: _dispatch_and_print_errors(sys.argv[1:] if argv is None else argv))


def _dispatch_and_print_errors(argv: Sequence[str]) -> int:
    # The kit is imported inside functions, so that Ctrl-C is already handled while it loads.
    from labkit.command.console import print_anything, until_pipe_closes
    from labkit.support.errors import CourseError

    print_anything()  # printing must not fail on a character that the terminal cannot encode
    try:
        return until_pipe_closes(lambda: _dispatch(argv))
    except (CourseError, ValueError, OSError) as error:
        print(error, file=sys.stderr)
        return 2


def _dispatch(argv: Sequence[str]) -> int:
    if argv and argv[0] in DELEGATED_COMMANDS:
        command, *arguments = argv
        module = import_module(DELEGATED_COMMANDS[command])
        return int(module.main(arguments))
    return _run(_parser().parse_args(argv))


def _run(arguments: argparse.Namespace) -> int:
    """Run a subcommand that has no parser of its own: hand-in, progress, doctor or demo."""
    if arguments.command == "hand-in":
        from labkit.course.saved_work.hand_in import write_and_check

        return write_and_check(arguments.what, arguments.to, arguments.budget)
    if arguments.command == "progress":
        from labkit.course.files.location import course_around, renamed_course
        from labkit.course.study.help import progress

        nearby_course = course_around(Path.cwd())
        if nearby_course is None:
            renamed_course(Path.cwd())  # raises if this folder holds several copies of the course
        print(progress())
        return 0
    if arguments.command == "doctor":
        from labkit.command.doctor import main as doctor

        return doctor()
    from labkit.command.demo import main as demo

    return demo(arguments.launcher)


class _PrintVersion(argparse.Action):
    """Like argparse's "version" action, but looks up the version only if it is asked for."""

    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> None:
        from labkit.course.update.folder import installed_version

        print("labkit", installed_version() or "(not installed)")
        parser.exit()


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="labkit", description="Distributed systems by building them.")
    parser.add_argument(
        "--version", action=_PrintVersion, nargs=0, help="show program's version number and exit"
    )
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("lab", help="copy the course to a folder, or update it there, and open it")
    commands.add_parser("check", help="run the public checks of a lab, an exercise or a milestone")
    commands.add_parser("serve", help="run your key-value store on real processes, for Redis clients")

    hand_in = commands.add_parser(
        "hand-in", help="write the file to upload for a lab, and check what is in it"
    )
    hand_in.add_argument(
        "what",
        nargs="*",
        metavar="LAB|NOTEBOOK",
        help="the lab's number, or notebooks to prefer over their copies (default: the lab of this folder)",
    )
    hand_in.add_argument(
        "--to", type=Path, help="the .zip file or folder to write to (default: the lab's folder)"
    )
    hand_in.add_argument(
        "--budget", choices=("small", "public"), default="public", help="small is faster but less thorough"
    )

    commands.add_parser("progress", help="show what you have passed and what comes next")
    commands.add_parser("doctor", help="diagnose problems with this machine and suggest fixes")
    demo = commands.add_parser("demo", help="run lab 00's demo in the terminal, on real processes")
    demo.add_argument(
        "--launcher",
        choices=("either", "ray", "subprocess"),
        default="either",
        help="how to start the processes (default: Ray if it is available)",
    )
    commands.add_parser("check-history", help="check a recorded history for consistency or isolation")
    return parser


if __name__ == "__main__":
    sys.exit(main())
