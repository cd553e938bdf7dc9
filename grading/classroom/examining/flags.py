"""Derive flags from a submission's failed checks.

An ordinary wrong answer gets no flag. A failure gets one if it may have another cause, such as a deleted cell
or an edit to the given code. So does a *disagreement*: a question that fails in the grader although it
passed, or may have passed, on the student's machine::

    passed on the student's machine (Python 3.13.1), but not in the grader (Python 3.11.9): <likely cause>

The student cannot run the hidden checks, so a wrong answer that only those find is no disagreement.
"""

import platform
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from grading.classroom.examining.leaks import WithheldVerdict
from grading.classroom.examining.newer_python import LOAD_FAILURES
from grading.classroom.examining.work import Work
from grading.classroom.reading.local_results import LocalResults, minor_version
from labkit.loading.cell_loading import UNDEFINED
from labkit.loading.sections import REFERENCE
from labkit.nodes.text.exception_text import BLOCKED_CALL, traceback_functions
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause

REVIEW = ("not exercised", "unknown")
"""Statuses that are neither a pass nor a proven failure."""

CHECK_CRASHED = "the check itself crashed"
"""The start of a verdict's message if the bug is in the check, and not in the answer."""

EDITED_GIVEN = (
    "the student may have edited the given code, such as an import in given.py, which is not handed in"
)


class ErrorPattern(NamedTuple):
    """An exception in the student's code that deserves a flag."""

    regex: str
    """Finds the exception in a verdict's message."""
    flag: str
    """The flag's text. The first group of `regex` replaces its ``{}``."""


CAUSES: tuple[Cause | ErrorPattern, ...] = (
    Cause.OMISSION,
    ErrorPattern(
        r"No module named '([\w.]+)'",
        "imports {}, which the grader does not have; only code in the notebook is graded",
    ),
    ErrorPattern(
        r"NameError: name '(\w+)' is not defined",
        "uses {}, which no code cell defines; was its cell deleted, or changed to Markdown? Or "
        + EDITED_GIVEN,
    ),
    ErrorPattern(
        r"ImportError: cannot import name '(\w+)' from 'given\w*'",
        "imports {}, which the given code does not define; " + EDITED_GIVEN,
    ),
    ErrorPattern(
        r"AttributeError: module 'given\w*' has no attribute '(\w+)'",
        "uses {}, which the given code does not define; " + EDITED_GIVEN,
    ),
    ErrorPattern(
        r"FileNotFoundError: \[Errno 2\] No such file or directory: '([^'\n]+)'",
        "opens {}, which the grader does not have; data files are not handed in",
    ),
    ErrorPattern(BLOCKED_CALL, "calls {}, which blocks"),
    Cause.TIME_LIMIT,
    ErrorPattern(r"\b(MemoryError)\b", "exceeded the memory limit ({})"),
    Cause.PROCESS_ENDED,
    Cause.NOT_LOADED,
    Cause.REDEFINED_CLASS,
    Cause.SHARED_STATE,
)
"""The failures that may indicate a saving or execution problem rather than a bug, in order of priority.

A ``Cause`` is a key of ``Verdict.causes``, which maps the causes that the check detected to descriptions.
"""
LOOPING_CALL = re.compile(r"(?<=^time limit: )(?:\S+'s )?(\w+)(?= does not return)")
"""Matches "n1's on_start" in "time limit: n1's on_start does not return".

A flag names the student's function instead, so that one loop gets one flag, whichever handlers reach it.
"""
FLAG_CHARS_MAX = 400
BREAKPOINT = "has a breakpoint, which was ignored and did not affect the points"

VERSION_ERROR = re.compile(r"\b(?:Syntax|Name|Import|ModuleNotFound|Attribute|Type)Error: ")
"""Matches the exceptions that another version of Python can cause."""
SANDBOX_ERROR = re.compile(r"\b(?:Import|Permission|OS|FileNotFound|Recursion)Error: |can't start new thread")
"""Matches the exceptions that the grader's packages, sandbox or processes can cause."""


def flags_for(verdicts: Iterable[Verdict]) -> list[str]:
    """Return one flag for each cause that needs review, listing the affected questions."""
    verdicts = list(verdicts)
    interrupted = [name for verdict in verdicts for name in _interrupted_functions(verdict)]
    causes = []
    for verdict in verdicts:
        causes.append((verdict.check.exercise, cause_of(verdict, interrupted)))
        if Cause.IGNORED_BREAKPOINT in verdict.causes:
            causes.append((verdict.check.exercise, BREAKPOINT))
    return grouped(causes)


def grouped(causes: Iterable[tuple[str, str]]) -> list[str]:
    """Turn (question, cause) pairs into one flag for each cause that is not empty."""
    questions_by_cause: dict[str, list[str]] = {}
    for question, cause in causes:
        if not cause:
            continue
        questions = questions_by_cause.setdefault(cause, [])
        if question not in questions:
            questions.append(question)
    return [f"{', '.join(questions)}: {cause}" for cause, questions in questions_by_cause.items()]


def cause_of(verdict: Verdict, interrupted: Sequence[str] = ()) -> str:
    """Return the reason why a verdict needs review, or "" if it does not.

    `interrupted` lists the functions that were running in all the submission's timeouts. A timeout is blamed
    on its function that occurs most often there, and among those on the outermost.
    """
    if isinstance(verdict, WithheldVerdict):
        return verdict.what  # the notice that says why the details are hidden from the student
    if verdict.passed:
        return ""
    if verdict.status == "unknown" and verdict.what.startswith(CHECK_CRASHED):
        return f"the instructor must correct this lab: {_first_line(verdict)}"

    for cause in CAUSES:
        if isinstance(cause, ErrorPattern):
            if match := re.search(cause.regex, verdict.what):
                return cause.flag.format(match[1][:FLAG_CHARS_MAX])
        elif cause in verdict.causes:
            function = max(_interrupted_functions(verdict), key=interrupted.count, default="")
            return _flag_text(verdict.causes[cause], function)

    if verdict.status in REVIEW:
        return f"{verdict.check.title}: {verdict.what}"
    return ""


def _interrupted_functions(verdict: Verdict) -> list[str]:
    """Return the student's functions that were running at a time limit, outermost first."""
    if Cause.TIME_LIMIT not in verdict.causes:
        return []
    frames = traceback_functions(verdict.what.removesuffix(verdict.causes.get(Cause.PARTLY_LOADED, "")))
    names = (name for file, name in frames if name.isidentifier() and not file.startswith(REFERENCE))
    return list(dict.fromkeys(names))


def _flag_text(description: str, looping_function: str) -> str:
    """Shorten the description of a ``Cause`` to one line, and add advice if a name is undefined."""
    first_line = description.partition("\n")[0]
    text = LOOPING_CALL.sub(lambda call: looping_function or call[1], first_line)[:FLAG_CHARS_MAX]
    if UNDEFINED in text:
        return f"{text} Or {EDITED_GIVEN}"
    return text


# -- Disagreements with the student's local results ------------------------------------------------


class Disagreement(NamedTuple):
    """The flag for one question."""

    text: str
    replaces: str
    """The ``cause_of`` the failure that `text` explains. That cause needs no flag of its own."""


def disagreement(verdicts: Sequence[Verdict], local: LocalResults) -> Disagreement | None:
    """Compare one question's verdicts with its `local` results."""
    student = _StudentRun(local.python, local.labkit, local.results.get(verdicts[0].check.exercise, {}))
    failures = [verdict for verdict in verdicts if not verdict.passed]

    # First, blame the version of Python, if the program was written with another one.
    if version_errors := list(filter(_may_depend_on_version, failures)):
        failure = version_errors[0]
        may_have_passed = student.passed_all or not student.statuses
        if student.has_other_python and may_have_passed:
            return _flag(failure, student, _likely_cause(failure, student))

    if surprises := _surprising(failures, student, all_failed=len(failures) == len(verdicts)):
        return _flag(surprises[0], student, _likely_cause(surprises[0], student))
    return None


class _StudentRun(NamedTuple):
    """The versions on the student's machine ("" if unknown), and one question's statuses there, by check."""

    python: str
    labkit: str
    statuses: Mapping[str, str]

    @property
    def has_other_python(self) -> bool:
        return bool(self.python) and minor_version(self.python) != minor_version(platform.python_version())

    @property
    def passed_all(self) -> bool:
        return set(self.statuses.values()) == {"passed"}

    def passed(self, verdict: Verdict) -> bool:
        return self.statuses.get(verdict.check.name) == "passed"


def _surprising(failures: Sequence[Verdict], student: _StudentRun, *, all_failed: bool) -> list[Verdict]:
    """Return the failures that the local results make surprising, the most informative first.

    A failure is *contradicted* if the same check passed locally. The first row that applies decides:

        locally          in the grader   surprising if
        all passed       some failed     contradicted, or it has a ``cause_of`` or a sandbox error
        several passed   all failed      contradicted
        otherwise        some failed     contradicted, and it has a ``cause_of`` or a version error
    """
    contradicted = list(filter(student.passed, failures))
    if student.passed_all:
        # Hidden checks count here too: a missing module or the sandbox can fail them for a correct answer.
        return list(filter(_has_cause_or_sandbox_error, failures)) + contradicted
    # A rare bug would hardly fail every check.
    if all_failed and len(contradicted) > 1:
        return contradicted
    # A program that already failed locally may fail more checks with the grader's random seeds. That is
    # surprising only if the failure does not look like an ordinary wrong answer.
    return [verdict for verdict in contradicted if cause_of(verdict) or _may_depend_on_version(verdict)]


def _flag(failure: Verdict, student: _StudentRun, cause: str) -> Disagreement:
    grader = f"the grader (Python {platform.python_version()})"
    versions = f"Python {student.python}"
    if student.labkit:
        versions += f", labkit {student.labkit}"

    if student.passed_all:
        where = f"passed on the student's machine ({versions}), but not in {grader}"
    elif student.passed(failure):
        where = f"a check passed on the student's machine ({versions}), but not in {grader}"
    else:
        where = f"fails in {grader}, and was written with {versions}"
    return Disagreement(f"{where}: {cause}", replaces=cause_of(failure))


def _likely_cause(failure: Verdict, student: _StudentRun) -> str:
    cause = cause_of(failure) or f"{failure.check.title}: {_first_line(failure)}"
    if student.passed(failure) and not _has_cause_or_sandbox_error(failure):
        return f"{cause.rstrip('.')}; the grader's runs may have found a rare bug, or {EDITED_GIVEN}"
    return cause


def _first_line(verdict: Verdict) -> str:
    return verdict.what.partition("\n")[0][:FLAG_CHARS_MAX]


def _has_cause_or_sandbox_error(verdict: Verdict) -> bool:
    """Whether the failure shows a problem other than a wrong answer, such as a PermissionError."""
    return bool(cause_of(verdict) or SANDBOX_ERROR.search(verdict.what))


def _may_depend_on_version(verdict: Verdict) -> bool:
    return not LOAD_FAILURES.isdisjoint(verdict.causes) or bool(VERSION_ERROR.search(verdict.what))


# -- The flags of a whole submission ---------------------------------------------------------------


def failure_flags(
    work: Work, verdicts: Mapping[str, Sequence[Verdict]], local: Mapping[int, LocalResults]
) -> list[str]:
    """Return the flags for failed checks. `local` has each notebook's results on the student's machine.

    If a question may have passed there, one flag says so and names the likely cause. Failures with that same
    cause get no second flag.
    """
    lab = work.lab
    disagreements = []
    unexplained: list[Verdict] = []
    for question, question_verdicts in verdicts.items():
        notebook_number = lab.parts.index(lab.part_of(question))
        results = local.get(notebook_number, LocalResults(python="", labkit="", results={}))
        # ``flag.replaces`` is the cause that the flag explains.
        flag = disagreement(question_verdicts, results)
        if flag:
            disagreements.append((question, flag.text))
            unexplained += [verdict for verdict in question_verdicts if cause_of(verdict) != flag.replaces]
        else:
            unexplained += question_verdicts
    return grouped(disagreements) + flags_for(unexplained)
