"""A project's wrong answers, which are stored as edits of its right answers.

    bug(
        "25.3",
        misconception="the vote is not persisted",
        rejected_by="one_vote_per_term_across_crashes",
        edits={"reference": [("self.storage.save(voted_for=candidate)", "pass")]},
    )

The ``wrong*.py`` files are parsed, never imported. ``grading.authoring.edits`` applies the edits.
"""

import ast
import inspect
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from grading.authoring.answers import AnswersError, bug, parse_file
from grading.authoring.edits import EditError, apply_edits, is_edit_list
from grading.authoring.programs import Result, Runner, designs, milestones, public_checks, read_program
from grading.content.course import CourseLab
from labkit.loading.sections import Section
from labkit.nodes.inspection.tracebacks import origin

MISTAKES = frozenset({"AttributeError", "ImportError", "ModuleNotFoundError", "NameError", "TypeError",
                      "UnboundLocalError"})  # fmt: skip
"""Exceptions that indicate a mistake in the edit rather than the intended protocol bug."""

OUTCOMES = ("MISSED", "BROKEN", "OTHER", "rejected")
"""The possible results of testing a bug, from worst to best.

- MISSED: no check rejects the bug.
- BROKEN: the edited program raises one of ``MISTAKES``.
- OTHER: the bug is rejected only by a check other than ``rejected_by``.
- rejected: the ``rejected_by`` check rejects the bug.
"""


@dataclass(frozen=True, slots=True)
class Bug:
    """A deliberate bug, stored as text replacements in one correct program.

    `design` is that program's name in ``programs/``. `place` is the file and line that declare the edits.
    `known_from` is (name of the report, URL) if a real system had the bug.
    """

    place: str
    milestone: str
    misconception: str
    rejected_by: str
    design: str
    edits: tuple[tuple[str, str], ...]
    known_from: tuple[str, str] | None = None

    def __str__(self) -> str:
        return f"{self.milestone} {self.misconception} [{self.design}]"

    def program(self, lab: CourseLab) -> Section:
        """Return the edited program. Raises AnswersError for an unknown name or an invalid edit."""
        self._verify_names(lab)
        right = read_program(designs(lab)[self.design])
        try:
            return Section(right.name, apply_edits(right.source, self.edits))
        except EditError as error:
            raise self.error(str(error)) from error

    def runner(self, lab: CourseLab) -> Runner:
        """Load the edited program. Raises AnswersError if the bug is invalid or the program does not load."""
        program = self.program(lab)
        try:
            runner = Runner(lab, program)
        except AnswersError as error:
            raise self.error(f"the edited code does not load: {error}") from error
        if runner.warnings:
            raise self.error(f"the edited code is incomplete: {runner.warnings[0]}")
        return runner

    def _verify_names(self, lab: CourseLab) -> None:
        if self.design not in designs(lab):
            raise self.error(f"there is no such program; the designs are {', '.join(designs(lab))}")
        if self.milestone not in milestones(lab):
            raise self.error(f"there is no milestone {self.milestone!r}; use {', '.join(milestones(lab))}")
        names = [check.name for check in public_checks(lab) if check.exercise == self.milestone]
        if self.rejected_by and self.rejected_by not in names:
            raise self.error(f"milestone {self.milestone} has no public check called {self.rejected_by!r}")

    def error(self, what: str) -> AnswersError:
        """Return an error with the message `what`, prefixed with this bug's file, line and design."""
        return AnswersError(f"{self.place}: design {self.design!r}: {what}")


def read_bugs(lab: CourseLab) -> list[Bug]:
    """Return the bugs in the project's ``wrong*.py`` files, as one ``Bug`` per call and edited program."""
    bugs: list[Bug] = []
    for path in lab.files("wrong"):
        bugs += bugs_in(path)
    return bugs


def declares_bugs(path: Path) -> bool:
    """Return True if the file contains ``bug`` calls rather than a program."""
    _, tree = parse_file(path)
    values = (statement.value for statement in tree.body if isinstance(statement, ast.Expr))
    return any(isinstance(value, ast.Call) and ast.unparse(value.func) == "bug" for value in values)


def bugs_in(path: Path) -> Iterator[Bug]:
    """Yield the bugs that one file declares.

    Raises AnswersError if the file contains anything other than docstrings, ``from`` imports and valid
    ``bug`` calls.
    """
    _, tree = parse_file(path)
    for statement in tree.body:
        match statement:
            case ast.ImportFrom() | ast.Expr(value=ast.Constant(value=str())):
                continue
            case ast.Expr(value=ast.Call(func=ast.Name(id="bug")) as call):
                yield from _bugs_of(call, path.name)
            case _:
                raise AnswersError(f"{path.name}:{statement.lineno}: only bug(...) calls are allowed here")


def _bugs_of(call: ast.Call, file: str) -> Iterator[Bug]:
    """Yield a ``Bug`` for each design that one ``bug`` call edits."""
    place = f"{file}:{call.lineno}"
    arguments = _arguments_by_name(call, place)
    edits = arguments.pop("edits")
    known_from = None
    if "known_from" in arguments:
        known_from = _citation(arguments.pop("known_from"), file)

    texts = {name: _literal(value, file) for name, value in arguments.items()}
    texts.setdefault("rejected_by", "")
    are_strings = all(isinstance(text, str) for text in texts.values())
    if not are_strings or not texts["misconception"]:
        raise AnswersError(f"{place}: give the milestone, the misconception and rejected_by as strings")
    if not isinstance(edits, ast.Dict) or not _literal(edits, file):
        raise AnswersError(f"{place}: edits must be a dict with at least one design")

    for entry in _design_edits(edits, file):
        yield Bug(
            place=entry.place,
            milestone=texts["milestone"],
            misconception=texts["misconception"],
            rejected_by=texts["rejected_by"],
            design=entry.design,
            edits=entry.replacements,
            known_from=known_from,
        )


def _arguments_by_name(call: ast.Call, place: str) -> dict[str, ast.expr]:
    """Match a call's arguments to the parameters of ``bug``, without evaluating them."""
    keywords = {keyword.arg or "**": keyword.value for keyword in call.keywords}
    try:
        return inspect.signature(bug).bind(*call.args, **keywords).arguments
    except TypeError as error:
        raise AnswersError(f"{place}: bug(): {error}") from error


class _DesignEdits(NamedTuple):
    """One entry of a ``bug`` call's `edits`. `place` is its file and line."""

    place: str
    design: str
    replacements: tuple[tuple[str, str], ...]


def _design_edits(edits: ast.Dict, file: str) -> Iterator[_DesignEdits]:
    seen = []
    for key, value in zip(edits.keys, edits.values, strict=True):
        place = f"{file}:{value.lineno}"
        design = _literal(key, file)
        pairs = _literal(value, file)
        if design in seen:
            raise AnswersError(f"{place}: design {design!r} is listed twice; merge its edits into one list")
        if not is_edit_list(pairs):
            raise AnswersError(f'{place}: design {design!r}: write its edits as [("old text", "new text")]')
        seen.append(design)
        yield _DesignEdits(place, design, tuple((old, new) for old, new in pairs))


def _citation(node: ast.expr, file: str) -> tuple[str, str] | None:
    match _literal(node, file):
        case None:
            return None
        case (str(name), str(url)) if name and url.startswith(("https://", "http://")):
            return name, url
    raise AnswersError(f'{file}:{node.lineno}: write known_from as ("name of the report", "https://...")')


def _literal(node: Any, file: str) -> Any:
    try:
        return ast.literal_eval(node)
    except (TypeError, ValueError) as error:
        raise AnswersError(f"{file}:{node.lineno}: the arguments of bug() must be literals") from error


def until_rejected(lab: CourseLab, one: Bug, runner: Runner, seed: str, budget: str) -> Iterator[Result]:
    """Run public checks and yield their results, until a check rejects the bug `one`.

    The ``rejected_by`` check runs first, then the other checks of the bug's milestone, and then the checks of
    later milestones.
    """
    all_milestones = milestones(lab)
    remaining_milestones = all_milestones[all_milestones.index(one.milestone) :]
    names = [check.name for check in public_checks(lab) if check.exercise in remaining_milestones]
    for name in sorted(names, key=lambda name: name != one.rejected_by):
        result = runner.run(name, seed, budget)
        yield result
        if result.verdict.rejects:
            return


def outcome(one: Bug, last: Result) -> str:
    """Classify the last result of ``until_rejected`` as one of ``OUTCOMES``."""
    if not last.verdict.rejects:
        return "MISSED"
    if raised(last) in MISTAKES:
        return "BROKEN"
    return "rejected" if last.verdict.check.name == one.rejected_by else "OTHER"


def raised(result: Result) -> str:
    """Return the name of the exception that made the check fail, or "" if the program raised none.

    A verdict stores the exception only as text. For "... KeyError: 'n2'", the result is "KeyError".
    """
    if match := re.search(r"\b[A-Z]\w*(Error|Exception)(?=: )", result.summary):
        return match.group()

    # An exception with an unusual name can be recognized only by its traceback, which some verdicts lack.
    # `origin` returns "Timeout in FILE, line 7", or "" without a traceback.
    failure_message = result.verdict.what
    exception, _, _ = origin(failure_message).partition(" ")
    return exception
