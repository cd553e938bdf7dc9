"""Test that a lab's checks reject the author's wrong answers.

``python -m grading matrix`` looks for checks that are too lenient. ``find_kills`` computes
which checks reject ("kill") which wrong answers, and ``format_matrix`` formats this *kill matrix*,
with a column for each check:

                                      123
    9.1 the newest request counts     X.X
    9.1 the vote is not saved         .X.
"""

from collections.abc import Collection, Iterator, Mapping
from itertools import chain

from grading.authoring.answer_runs import is_rejected, relevant_check_names, run_named_checks, stored_answers
from grading.authoring.answers import Answer
from grading.content.course import CourseLab
from labkit.testing.verdicts.check_types import Check, Verdict

LABEL_WIDTH = 50
"""The width of the answers' names in the kill matrix."""


def find_kills(
    lab: CourseLab, budget: str = "small", exercises: Collection[str] = ()
) -> dict[str, dict[str, int]]:
    """Return the kill matrix: {wrong answer: {rejecting check: number of the run that failed}}.

    Only the checks that ``relevant_check_names`` selects for an answer are run, including hidden ones.
    If `exercises` is not empty, only the answers to those exercises are run.
    """
    answers = stored_answers(lab, "wrong")
    if exercises:
        answers = [answer for answer in answers if set(answer.exercises) & set(exercises)]

    rows = {}
    for answer in answers:
        verdicts = run_named_checks(
            lab, answer.bundle(lab), seed="public", budget=budget, names=relevant_check_names(lab, answer)
        )
        rejections = (verdict for verdict in verdicts if verdict.rejects)
        rows[_label(answer)] = {verdict.check.name: _failing_run(verdict) for verdict in rejections}
    return rows


def _failing_run(verdict: Verdict) -> int:
    """Return the 1-based number of the random run in which the check failed, or 1 for a unit test."""
    counterexample = verdict.counterexample
    if not counterexample or "experiment" not in counterexample.setup:  # not from a series of random runs
        return 1
    # A run's seed ends with its index: ".../0" for the first run.
    _, _, run_index = str(counterexample.seed).rpartition("/")
    return int(run_index) + 1 if run_index.isdigit() else 1


def witnesses(
    lab: CourseLab, budget: str = "small", try_first: Mapping[str, str] | None = None
) -> dict[str, list[str]]:
    """For each check, find a *witness*: a wrong answer that it rejects, which proves that it can fail.

    Return {wrong answer: names of the checks that it is a witness for}. This is cheaper than ``find_kills``:

    - If an answer names a check in its ``rejected_by``, that is trusted; ``grading try`` verifies it.
    - For any other check, the relevant wrong answers are run until one is rejected. `try_first` maps a
      check's name to the wrong answer to start with.
    """
    try_first = try_first or {}
    wrong_answers = stored_answers(lab, "wrong")
    checks_by_witness: dict[str, list[str]] = {_label(answer): [] for answer in wrong_answers}
    relevant_checks = [(answer, relevant_check_names(lab, answer)) for answer in wrong_answers]

    for check in lab.checks:
        declared_witnesses = [answer for answer in wrong_answers if check.name in answer.rejecting]
        for answer in declared_witnesses:
            checks_by_witness[_label(answer)].append(check.name)
        if declared_witnesses:
            continue

        candidates = [answer for answer, names in relevant_checks if check.name in names]
        preferred = try_first.get(check.name)
        preferred_first = sorted(candidates, key=lambda answer: _label(answer) != preferred)
        for answer in preferred_first:
            if is_rejected(lab, answer, check.name, budget):
                checks_by_witness[_label(answer)].append(check.name)
                break
    return checks_by_witness


def _label(answer: Answer) -> str:
    return f"{answer.exercises[0]} {answer.name}"


def late_kill_warnings(lab: CourseLab, rejected: Mapping[str, Mapping[str, int]]) -> Iterator[str]:
    """Yield a line for each check that rejects some wrong answer only after its first random run.

    `rejected` is the result of ``find_kills``.
    """
    for check in lab.checks:
        runs_needed = max((row.get(check.name, 0) for row in rejected.values()), default=0)
        if runs_needed > 1:
            yield f"needs {runs_needed} runs: {check.title}"


def format_matrix(
    lab: CourseLab, rejected: Mapping[str, Collection[str]], exercises: Collection[str] = ()
) -> str:
    """Format the kill matrix: a row per wrong answer, a column per check, and X for a rejection.

    If `exercises` is not empty, any other check is shown only if it rejected an answer.
    """
    rejecting = set(chain.from_iterable(rejected.values()))
    checks = lab.checks
    if exercises:
        checks = [check for check in checks if check.exercise in exercises or check.name in rejecting]
    warnings = [f"rejects nothing: {check.title}" for check in checks if check.name not in rejecting]
    return "\n".join([*_matrix_lines(checks, rejected), *warnings])


def _matrix_lines(checks: list[Check], rejected: Mapping[str, Collection[str]]) -> list[str]:
    lines = [f"{number:>3}  {check.exercise} {check.title}" for number, check in enumerate(checks, 1)]
    last_digits = "".join(str(number % 10) for number in range(1, len(checks) + 1))
    margin = " " * LABEL_WIDTH
    lines += ["", f"{margin}  {last_digits}"]
    for answer, names in rejected.items():
        row = "".join("X" if check.name in names else "." for check in checks)
        label = answer[:LABEL_WIDTH].ljust(LABEL_WIDTH)
        lines.append(f"{label}  {row}")
    return lines
