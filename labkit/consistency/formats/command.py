"""The ``check-history`` command: report whether a history is consistent, with a counterexample if not."""

import argparse
import json
import re
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, NoReturn, TextIO

from labkit.consistency import isolation
from labkit.consistency.formats.calls import CALLS
from labkit.consistency.formats.event_fields import BadInput
from labkit.consistency.formats.json_events import MAX_DEPTH
from labkit.consistency.formats.judge import judge
from labkit.consistency.formats.levels import LEVELS, Level
from labkit.consistency.formats.lines import parse_json
from labkit.consistency.formats.reading import ABSENT, FORMATS, read_events
from labkit.consistency.formats.recording import MAX_EVENTS
from labkit.consistency.formats.result import ANSWERS, HistoryResult
from labkit.consistency.formats.text import MAX_BYTES, MAX_LINE_BYTES
from labkit.consistency.linearizability.check import BUDGET
from labkit.consistency.linearizability.judgement import Judgement
from labkit.nodes.history import History

BAD_INPUT = 3
OUT_OF_MEMORY = "out of memory. Check a shorter history, or allow more memory."
CONTROL_CHARACTER = re.compile(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]")  # all but the newline
EPILOG = f"""exit status:
  0  the history is consistent
  1  it has a violation
  2  undecided: no operation succeeded, or the checker could not finish
  3  the file or the command line is invalid

limits:
  {MAX_BYTES // 10**6} MB after decompression, {MAX_EVENTS:,} events, values nested {MAX_DEPTH} deep.
  Unless the file is one array, {MAX_EVENTS:,} lines of at most {MAX_LINE_BYTES // 10**6} MB each."""

Draw = Callable[[HistoryResult, Path], None]


class _Parser(argparse.ArgumentParser):
    """An argument parser that exits with status 3 on a usage error, since 2 means an unknown verdict."""

    def error(self, message: str) -> NoReturn:
        self.print_usage(sys.stderr)
        self.exit(BAD_INPUT, f"{self.prog}: {message}\n")


def main(argv: list[str], draw: Draw | None = None) -> int:
    """Run the command, and return its exit status: 0 consistent, 1 violation, 2 unknown, 3 bad input.

    `draw` saves a diagram of the result to a file. If `draw` is None, the --picture option is not offered.
    """
    try:
        args = _parse_arguments(argv, can_draw=draw is not None)
    except SystemExit as stop:  # argparse has already printed its message
        return int(stop.code or 0)

    level = Level(_level_to_check(args), args.budget, args.max_versions, args.max_ms)
    metadata = {"file": str(args.file), "model": args.model, "level": level.name}
    try:
        result = _check(args, level)
        if draw and args.picture:
            draw(result, args.picture)
    except (BadInput, OSError) as error:
        return _report_error(args, metadata, error)

    if _is_level_ignored(args):
        note = f"Note: {args.level!r} applies only to transactions, so linearizability was checked."
        result = replace(result, notes=(*result.notes, note))
    _print_escaped(json.dumps(metadata | result.data()) if args.json else result.text())
    return ANSWERS[result.judgement.verdict].exit_status


def _level_to_check(args: argparse.Namespace) -> str:
    requested: str | None = args.level
    if requested is not None and not _is_level_ignored(args):
        return requested
    return "serializable" if args.model == "transactions" else "linearizable"


def _is_level_ignored(args: argparse.Namespace) -> bool:
    """Whether --level names an isolation level, although the model has no transactions."""
    return args.model != "transactions" and args.level in isolation.LEVELS


def _check(args: argparse.Namespace, level: Level) -> HistoryResult:
    level.validate(args.model)
    initial = ABSENT if args.initial is None else parse_json(args.initial)
    try:
        recording, model = read_events(args.file, args.model, initial, independent_keys=args.independent_keys)
        return judge(recording, model, level, args.order)
    except MemoryError:
        return HistoryResult(Judgement("unknown", OUT_OF_MEMORY), History(), [])
    except OSError as error:
        raise BadInput(f"cannot read the file: {error.strerror}") from None


def _report_error(args: argparse.Namespace, metadata: dict[str, Any], error: BadInput | OSError) -> int:
    """Print the error and return the exit status. `_check` has already turned read errors into `BadInput`."""
    message = f"cannot write {args.picture}: {error.strerror}" if isinstance(error, OSError) else str(error)
    _print_escaped(f"{args.file}: {message}", sys.stderr)
    if args.json:
        _print_escaped(json.dumps(metadata | {"verdict": "invalid", "message": message}))
    return BAD_INPUT


def _parse_arguments(argv: list[str], *, can_draw: bool) -> argparse.Namespace:
    parser = _Parser(
        prog="labkit check-history",
        description="Check a recorded history against a consistency or isolation level.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )

    add = parser.add_argument
    add("file", type=Path, help=f"the history, plain or compressed with gzip. The formats are {FORMATS}")
    add("--model", required=True, choices=CALLS, help="the type of object under test")
    levels = ", ".join(level.replace(" ", "-") for level in LEVELS)
    default = "(default: linearizable; for transactions, serializable)"
    add("--level", type=_level_name, choices=LEVELS, metavar="LEVEL", help=f"one of {levels} {default}")
    add("--initial", metavar="JSON", help="the object's initial state")
    add("--independent-keys", action="store_true", help="every value is a [key, value] pair, as in Jepsen")
    order_help = "take the order of events from the lines, or from their times (default: detect)"
    add("--order", choices=("auto", "lines", "time"), default="auto", help=order_help)
    add("--max-versions", type=int, metavar="N", help="for bounded-staleness: writes that a read may miss")
    add("--max-ms", type=float, metavar="MS", help="for bounded-staleness: how stale a read may be")
    add("--budget", type=int, default=BUDGET, help=f"maximum number of states to search (default: {BUDGET})")
    add("--json", action="store_true", help="print the result as one JSON object")
    if can_draw:
        add("--picture", type=Path, metavar="FILE", help="save a diagram as FILE.html or FILE.svg")

    args = parser.parse_args(argv, argparse.Namespace(picture=None))
    if not all(bound is None or bound >= 0 for bound in (args.max_versions, args.max_ms)):
        parser.error("--max-versions and --max-ms must be zero or positive")
    if args.picture and args.picture.suffix not in (".html", ".svg"):
        parser.error("the name of the --picture file must end in .html or .svg")
    if args.picture and args.picture.resolve() == args.file.resolve():
        parser.error("--picture would overwrite the history")
    return args


def _level_name(text: str) -> str:
    return text.lower().replace("-", " ").replace("_", " ")


def _print_escaped(text: str, stream: TextIO | None = None) -> None:
    """Print `text`, escaping control characters and any characters that the stream cannot encode."""
    stream = stream or sys.stdout
    encoding = stream.encoding or "utf-8"
    text = CONTROL_CHARACTER.sub(lambda match: repr(match[0])[1:-1], text)
    print(text.encode(encoding, "backslashreplace").decode(encoding), file=stream)
