"""The ``exam`` command: validate its options, generate the questions, and write exams and answer keys.

    labkit-grader exam --labs 01-08 --minutes 90 --versions 2 --name midterm

writes ``exam-A.html``, ``exam-B.html`` and their answer keys to ``exams/midterm``.
"""

import argparse
import codecs
import re
import unicodedata
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import read_settings
from grading.content.course import all_labs
from grading.exams import folder as exam_folder
from grading.exams.own_questions import read_questions
from grading.exams.paper import Version, as_printed, draw, duration_for, shuffled
from grading.exams.planning import Slot, choose_cases
from grading.exams.printing import pages
from grading.exams.provenance import GENERATOR, Provenance
from grading.exams.reuse import QuestionOptions, reconcile_with_earlier, select_kinds
from grading.questions.kind import Kind
from grading.teaching.handouts.handout_labs import selected_labs
from labkit.course.study.question_format import Question
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError

DEFAULT_TITLE = "Distributed Systems Exam"
MAX_VERSIONS = 26
MAX_MINUTES = 600
SHORT_EXAM = 0.75
"""If the questions fill less than this share of the duration, the command says so."""
BLANK_BYTES = b" \t\r\n\0" + codecs.BOM_UTF8 + codecs.BOM_UTF16
"""Whitespace, NUL and byte order marks. A secret that consists only of these bytes counts as empty."""

MAX_TITLE_LENGTH = 120
MAX_NAME_LENGTH = 60


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``exam`` to a parser's subcommands."""
    parser = commands.add_parser("exam", help="write printable exams and their answer keys")
    add = parser.add_argument
    add("--labs", nargs="+", required=True, metavar="LABS", help="the labs and projects, as in 01-08,24")
    add("--versions", type=int, default=1, metavar="N", help="the number of exam versions (default: 1)")
    add("--title", metavar="TEXT", help="the title on the first page")
    add("--minutes", "--duration", type=int, metavar="N", help="the duration; questions are chosen to fit it")
    add_list = partial(add, nargs="+", action="extend", default=[])
    add_list("--kinds", metavar="KIND", help='use only these kinds of question; "schedules" names a family')
    add_list("--exclude", metavar="KIND", help="do not use these kinds of question")
    add_list("--weights", metavar="KIND=N", help="multiply a kind's points by N instead of its usual weight")
    add_list("--append", type=Path, metavar="FILE", help="add your own questions from these TOML files")
    add("--no-rules", action="store_true", help="omit the rules and definitions that students should know")
    add("--answer-sheet", action="store_true", help="also write a one-page sheet for the short answers")
    add("--name", help="identifies the exam: another name gives other questions (default: from the title)")
    add("--out", type=Path, default=Path("exams"), metavar="DIR", help="write to DIR/NAME (default: exams)")
    add("--force", action="store_true", help="replace an exam that has the same name")
    add("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    add("--seed-file", type=Path, metavar="F", help="a file with the secret from which seeds are derived")
    parser.set_defaults(run=_run_exam_command)


def _run_exam_command(args: argparse.Namespace) -> int:
    _require_range("--versions", args.versions, MAX_VERSIONS)
    _require_range("--minutes", args.minutes, MAX_MINUTES)
    labs = selected_labs(args.labs, all_labs(args.root))
    title = DEFAULT_TITLE if args.title is None else validated_title(args.title)
    name = exam_name(args.name, args.title, labs)
    settings = _settings_with_secret(args)
    seed = partial(settings.seed, "exam", name, ",".join(labs))

    folder = args.out / name
    exam_folder.require_private(folder)
    earlier = exam_folder.provenance_of(folder)  # has default values if the exam is new
    if earlier.generator != GENERATOR:  # written by another version of the question generators
        raise earlier.cannot_reprint_error(folder)

    # Plan and draw the questions.
    options = _question_options(args)
    selection = select_kinds(labs, options, folder, earlier)
    kind_names = [kind.name for kind in selection.chosen]
    slots = choose_cases(kind_names, seed, earlier.slots, selection.used_slots)
    avoided_fingerprints = exam_folder.to_avoid(folder)
    drawn = draw(kind_names, args.versions, seed, avoided_fingerprints, slots)

    # Render the pages.
    versions = [
        as_printed(version, selection.chosen, options.own_questions, rules=not options.no_rules)
        for version in drawn
    ]
    if earlier.is_shuffled:  # false only for an exam from a release that did not shuffle pages
        versions = [shuffled(version, seed) for version in versions]
    duration = options.minutes or duration_for(versions[0].minutes)
    html_pages = pages(versions, title, duration, answer_sheet=args.answer_sheet)

    # Write them, with the record that reprints and other exams need.
    provenance = Provenance(
        request=seed("request", options.as_json()),
        slots=slots,
        digests={version.letter: version.digest for version in versions},
        used_kinds=selection.used_kinds,
        is_shuffled=earlier.is_shuffled,
    )
    provenance = reconcile_with_earlier(folder, earlier, provenance, force=args.force)
    pages_written = exam_folder.write(
        folder,
        html_pages,
        _fingerprints(drawn),
        avoided_fingerprints,
        force=args.force,
        provenance=provenance,
    )

    if pages_written:
        print(f"Wrote {counted(len(versions), 'version')} to {folder}")
    else:
        print(f"{folder} already has this exam. Nothing changed.")
    print(f"The answer keys are in {folder / 'keys'}")
    _print_summary(versions[0], duration, selection.allowed)
    _warn_of_repeated_cases(slots, selection.used_slots, args.out)
    print(f'The name "{name}" determines the questions. For a resit or another exam, pass another --name.')
    return 0


def _settings_with_secret(args: argparse.Namespace) -> Settings:
    settings = read_settings(args.root, args.seed_file, args.settings)
    if not settings.is_secret or not settings.secret.strip(BLANK_BYTES):
        raise CourseError(
            "An exam needs the course's secret, or students could generate the same questions. Run this "
            "command in the class folder, pass --seed-file, or create a secret with: labkit-grader init"
        )
    return settings


def _question_options(args: argparse.Namespace) -> QuestionOptions:
    return QuestionOptions(
        minutes=args.minutes,
        only=_split_at_commas(args.kinds),
        excluded=_split_at_commas(args.exclude),
        weights=_parse_weights(args.weights),
        no_rules=args.no_rules,
        own_questions=_own_questions(args.append),
    )


def _own_questions(paths: Sequence[Path]) -> tuple[Question, ...]:
    """Read the instructor's questions. A repeated file counts once."""
    distinct_paths = {path.resolve(): path for path in paths}.values()
    return tuple(question for path in distinct_paths for question in read_questions(path))


def _fingerprints(versions: Sequence[Version]) -> list[str]:
    return [question.fingerprint for version in versions for question in version.questions]


def _print_summary(version: Version, duration: int, allowed: Sequence[Kind]) -> None:
    for number, question in enumerate(version.questions, 1):
        print(f"{number:4}. {question.kind:24}{question.minutes:4} min{question.points:5} points")
    print(
        f"Each version has {counted(len(version.questions), 'question')} and {version.points} points, and "
        f"takes an estimated {version.minutes} of its {duration} minutes."
    )
    asked = {question.kind for question in version.questions}
    if left_out := [kind.name for kind in allowed if kind.name not in asked]:
        print(f"There was no time for {', '.join(left_out)}.")
    elif version.minutes < SHORT_EXAM * duration:
        print("No further question of these kinds fits. To fill the time, add labs or use --append.")


def _warn_of_repeated_cases(slots: Sequence[Slot], used: Sequence[Slot], out: Path) -> None:
    if repeated := [slot.kind for slot in slots if slot in used]:
        print(
            f"Another exam in {out} has the same case of {', '.join(repeated)}. A repeated protocol "
            "change has the same answer, up to names. To leave a kind out, pass --exclude."
        )


def _split_at_commas(texts: Sequence[str]) -> list[str]:
    """Split an option's values at commas.

    >>> _split_at_commas(["raft_commit, Hash-Ring,", "schedules"])
    ['raft_commit', 'hash_ring', 'schedules']
    """
    items = (item.strip() for text in texts for item in text.split(","))
    return [item.lower().replace("-", "_") for item in items if item]


def _parse_weights(texts: Sequence[str]) -> dict[str, int]:
    weights = {}
    for item in _split_at_commas(texts):
        match = re.fullmatch(r"(?P<kind>\w+)=(?P<weight>[1-9])", item)
        if not match:
            raise CourseError("--weights takes a kind and a number from 1 to 9, as in raft_commit=2.")
        weights[match["kind"]] = int(match["weight"])
    return weights


def _require_range(option: str, value: int | None, maximum: int) -> None:
    if value is not None and not 1 <= value <= maximum:
        raise CourseError(f"{option} must be between 1 and {maximum}, but it is {value}.")


# -- The exam's title and name ---------------------------------------------------------------------


def validated_title(text: str) -> str:
    """Return the title with its whitespace normalized. Raise CourseError if it cannot be printed."""
    title = " ".join(text.split())
    if not 1 <= len(title) <= MAX_TITLE_LENGTH:
        raise CourseError(f"--title must have 1 to {MAX_TITLE_LENGTH} characters, but it has {len(title)}.")
    control_or_surrogate = ("Cc", "Cs")
    if any(unicodedata.category(character) in control_or_surrogate for character in title):
        raise CourseError("--title contains a control character or is not valid UTF-8. Type it again.")
    return title


def exam_name(name: str | None, title: str | None, labs: Sequence[str]) -> str:
    """Return the exam's name, in lower case because some file systems ignore case.

    >>> exam_name(name="Resit", title="Final", labs=[])
    'resit'
    >>> exam_name(name=None, title="CS 425: Midterm 2", labs=[])
    'cs-425-midterm-2'
    >>> exam_name(name=None, title=None, labs=["01", "02"])
    'labs-01-02'
    """
    if name is None:
        words = re.findall(r"\w+", unicodedata.normalize("NFC", title or "").lower())
        name = "-".join(words or ["labs", _ranges(labs)])
        if len(name) > MAX_NAME_LENGTH:
            raise CourseError("The title is too long to name the exam's folder. Add a short --name.")
        return name
    name = unicodedata.normalize("NFC", name).lower()
    if not re.fullmatch(r"\w[\w-]*", name) or len(name) > MAX_NAME_LENGTH:
        raise CourseError(
            f"--name must have 1 to {MAX_NAME_LENGTH} letters, digits, hyphens and underscores, as in "
            f"midterm-2, but it is {name!r}."
        )
    return name


def _ranges(labs: Sequence[str]) -> str:
    """Abbreviate consecutive lab numbers as ranges, for use in an exam name.

    >>> _ranges(["01", "02", "03", "05"])
    '01-03_05'
    """
    runs: list[list[str]] = []
    for lab in labs:
        if runs and int(runs[-1][-1]) + 1 == int(lab):
            runs[-1].append(lab)
        else:
            runs.append([lab])
    ranges = [f"{run[0]}-{run[-1]}" if len(run) > 1 else run[0] for run in runs]
    return "_".join(ranges)
