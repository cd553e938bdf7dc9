"""``python -m grading try``: check the answers in a file, and compare actual and expected verdicts.

A right answer must pass every check of its exercises. It must also pass the integration checks (such as 9.E),
which test a notebook's exercises together.

A wrong answer must fail one or more checks, which its author lists by function name.
``answer.rejecting`` has all of these names. ``answer.rejected_by`` is the first, or "" for a right answer.
"""

import json
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from grading.authoring.answers import Answer
from grading.authoring.stored import answers_in
from grading.content.course import CourseLab
from grading.untrusted.judge import judging
from labkit.testing.verdicts.check_types import Check, Verdict


@dataclass(frozen=True, slots=True)
class Tried:
    """One check's verdict on one answer."""

    answer: str
    exercise: str
    check: str
    """The check's function name."""
    title: str
    status: str
    what: str
    """The failure message."""
    expected: str
    """A check that must reject the answer: `title` if this one must, or else ``answer.rejected_by``."""
    ok: bool
    """Whether this is the expected verdict."""


def try_answers(
    lab: CourseLab,
    path: Path,
    *,
    host: str = "process",
    seed: str = "public",
    budget: str = "public",
    only_named: bool = False,
) -> Iterator[Tried]:
    """Run the checks on each answer in the file. Raises AnswersError if the file is invalid.

    `host` says where the answers' code runs, and `budget` scales the number of runs per check.
    With `only_named`, a wrong answer is run only against the checks that must reject it.
    """
    answers = answers_in(lab, path)
    with judging(lab, host) as judge:
        for answer in answers:
            checks = [check for check in lab.checks if _is_relevant(lab, answer, check)]
            if only_named and _is_wrong(answer):
                checks = [check for check in checks if check.name in answer.rejecting]
            names = {check.name for check in checks}
            for verdict in judge.verdicts(answer.bundle(lab), names, seed=lambda _: seed, budget=budget):
                yield _compare_with_expected(answer, verdict)


def as_json(tried: Iterable[Tried]) -> str:
    """Format the verdicts as a JSON list of objects."""
    return json.dumps([asdict(result) for result in tried], ensure_ascii=False, indent=1)


def as_line(one: Tried) -> str:
    """Format one verdict for the terminal. An unexpected verdict is marked with "!"."""
    must_reject = one.expected == one.title
    expectation = " (must reject it)" if must_reject else ""
    failure = f": {one.what.splitlines()[0]}" if one.what else ""
    mark = " " if one.ok else "!"
    return f"{mark} {one.answer}: {one.exercise} {one.title}{expectation}: {one.status}{failure}"


def _is_wrong(answer: Answer) -> bool:
    return bool(answer.rejected_by)


def _is_relevant(lab: CourseLab, answer: Answer, check: Check) -> bool:
    """Whether to run `check` on `answer`.

    The checks of the answer's own exercises always run. For a wrong answer, so do the checks that must
    reject it. For a right answer, the notebook's integration checks also run.
    """
    if _is_wrong(answer):
        return check.exercise in answer.exercises or check.name in answer.rejecting
    tested_exercises = lab.exercises_of(check.exercise)
    return bool(tested_exercises & set(answer.exercises))


def _compare_with_expected(answer: Answer, verdict: Verdict) -> Tried:
    check = verdict.check
    must_reject = check.name in answer.rejecting
    if must_reject:
        ok = verdict.rejects  # it failed, and not merely because of a malformed result
    elif _is_wrong(answer):
        ok = True  # a wrong answer may pass or fail the other checks
    else:
        ok = verdict.passed
    return Tried(
        answer=answer.name,
        exercise=check.exercise,
        check=check.name,
        title=check.title,
        status=verdict.status,
        what=verdict.what,
        expected=check.title if must_reject else answer.rejected_by,
        ok=ok,
    )
