"""Test a lab's checks against the author's wrong and right answers.

``python -m grading matrix`` looks for checks that are too lenient. ``kills`` computes which checks reject
("kill") which wrong answers, and ``matrix`` formats this *kill matrix*, with a column for each check:

                                      123
    9.1 the newest request counts     X.X
    9.1 the vote is not saved         .X.

``python -m grading soak`` looks for checks that are too strict. ``soak`` runs the right answers under many
*base seeds*. A check derives the seeds of its random runs from the base seed, and `budget` names the factor
that scales the number of those runs.

Everything runs in this process, without a sandbox, because the answers are the lab author's own.
"""

from __future__ import annotations

import json
import time
from collections.abc import Collection, Container, Iterator, Mapping
from functools import lru_cache
from hashlib import sha256
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from grading.authoring.answers import Answer
from grading.authoring.programs import is_project
from grading.authoring.soak_inputs import inputs_digest
from grading.authoring.stored import answers_in
from grading.content.course import CourseLab
from labkit.judging.verdict import Check, Trial, Verdict, run_check, run_trial
from labkit.loading.bundle import Bundle
from labkit.nodes.program import LocalProgram

LABEL_WIDTH = 50
"""The width of the answers' names in the kill matrix."""


class _SoakedAnswer(NamedTuple):
    """A right answer, and the names of the checks that the soak test still runs on it."""

    name: str
    bundle: Bundle
    check_names: set[str]


def kills(
    lab: CourseLab, budget: str = "small", exercises: Collection[str] = ()
) -> dict[str, dict[str, int]]:
    """Return the kill matrix: {wrong answer: {rejecting check: number of the run that failed}}.

    Only the checks that ``_relevant_checks`` selects for an answer are run, including hidden ones.
    If `exercises` is not empty, only the answers to those exercises are run.
    """
    answers = _read_answers(lab, "wrong")
    if exercises:
        answers = [answer for answer in answers if set(answer.exercises) & set(exercises)]

    rows = {}
    for answer in answers:
        verdicts = _run_checks(
            lab, answer.bundle(lab), seed="public", budget=budget, names=_relevant_checks(lab, answer)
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

    Return {wrong answer: names of the checks that it is a witness for}. This is cheaper than ``kills``:

    - If an answer names a check in its ``rejected_by``, that is trusted; ``grading try`` verifies it.
    - For any other check, the relevant wrong answers are run until one is rejected. `try_first` maps a
      check's name to the wrong answer to start with.
    """
    try_first = try_first or {}
    wrong_answers = _read_answers(lab, "wrong")
    checks_by_witness: dict[str, list[str]] = {_label(answer): [] for answer in wrong_answers}
    relevant_checks = [(answer, _relevant_checks(lab, answer)) for answer in wrong_answers]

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
            if _is_rejected(lab, answer, check.name, budget):
                checks_by_witness[_label(answer)].append(check.name)
                break
    return checks_by_witness


def _is_rejected(lab: CourseLab, answer: Answer, name: str, budget: str) -> bool:
    """Whether the check called `name` rejects the answer."""
    program, checks = _loaded(lab, answer.bundle(lab))
    check = next(check for check in checks if check.name == name)
    return run_trial(Trial(check, budget=budget, explains=False), program).rejects


def _relevant_checks(lab: CourseLab, answer: Answer) -> set[str]:
    """Return the names of the checks that are relevant to an answer.

    These are the checks of its exercises, its notebook's integration checks, and its ``rejected_by`` check.
    In a project (a lab that grades one whole program), only the checks of the answer's milestones are
    relevant.
    """
    exercises = set(answer.exercises)
    if is_project(lab):
        return {check.name for check in lab.checks if check.exercise in exercises}
    return {
        check.name
        for check in lab.checks
        if check.name in answer.rejecting or exercises & lab.exercises_of(check.exercise)
    }


def _label(answer: Answer) -> str:
    return f"{answer.exercises[0]} {answer.name}"


def late(lab: CourseLab, rejected: Mapping[str, Mapping[str, int]]) -> Iterator[str]:
    """Yield a line for each check that rejects some wrong answer only after its first random run.

    `rejected` is the result of ``kills``.
    """
    for check in lab.checks:
        runs_needed = max((row.get(check.name, 0) for row in rejected.values()), default=0)
        if runs_needed > 1:
            yield f"needs {runs_needed} runs: {check.title}"


def matrix(lab: CourseLab, rejected: Mapping[str, Collection[str]], exercises: Collection[str] = ()) -> str:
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


def soak(lab: CourseLab, seeds: int, budget: str = "soak") -> Iterator[str]:
    """Run the right answers under base seeds 1 to `seeds`, and yield a message for each failure.

    The answers take turns, one answer per seed. This covers more seeds in a given time than running every
    answer under every seed.

    Progress up to the first failure is saved in ``build/soak/``. An interrupted test resumes unless the
    answers, budget, lab, data or kit have changed.
    """
    answers = _right_answers(lab)
    progress_file = lab.lab.root / "build" / "soak" / f"{lab.id}.json"
    inputs = [inputs_digest(lab), budget, *(answer.bundle.digest for answer in answers)]
    digest = sha256("".join(inputs).encode()).hexdigest()
    first_seed = _last_completed_seed(progress_file, digest) + 1

    has_failed = False
    for seed in range(first_seed, seeds + 1):
        answer = answers[seed % len(answers)]
        for verdict in _run_checks(lab, answer.bundle, f"soak {seed}", budget, answer.check_names):
            used_random_numbers = verdict.drawn
            if verdict.passed and not used_random_numbers:
                # Another seed would give the same verdict, so skip this check in the answer's later turns.
                answer.check_names.discard(verdict.check.name)

            # The smallest budget may have too few runs to trigger the fault that a check is about.
            is_excused = budget == "soak" and verdict.status == "not exercised"
            if not verdict.passed and not is_excused:
                has_failed = True
                yield f"seed {seed}, {answer.name}: {verdict.check.title}: {verdict.status} {verdict.what}"
        if not has_failed:
            progress_file.parent.mkdir(parents=True, exist_ok=True)
            progress_file.write_text(json.dumps({"digest": digest, "done": seed}), encoding="utf-8")


def _right_answers(lab: CourseLab) -> list[_SoakedAnswer]:
    setup_cells = lab.submitted()
    reference = lab.program(setup_cells, exercises=[])
    answers = [_SoakedAnswer("the reference solutions", reference, {check.name for check in lab.checks})]
    for answer in _read_answers(lab, "right"):
        answers.append(_SoakedAnswer(answer.name, answer.bundle(lab), _relevant_checks(lab, answer)))
    return answers


def soaked(lab: CourseLab, seeds: int, budget: str) -> int:
    """Run ``soak``, print its failures and CPU time, and return the number of failures."""
    start = time.process_time()
    failures = 0
    for line in soak(lab, seeds, budget):
        print(line, flush=True)
        failures += 1
    seconds = time.process_time() - start
    print(f"lab {lab.id}: base seeds 1 to {seeds}, {failures} not passed, {seconds:.0f} CPU s", flush=True)
    return failures


def _read_answers(lab: CourseLab, kind: str) -> list[Answer]:
    """Return the lab's "wrong" or "right" answers."""
    return [answer for path in lab.files(kind) for answer in answers_in(lab, path)]


def _run_checks(
    lab: CourseLab, bundle: Bundle, seed: str, budget: str, names: Container[str]
) -> Iterator[Verdict]:
    """Run the checks with these names, and yield their verdicts."""
    program, checks = _loaded(lab, bundle)
    for check in checks:
        if check.name in names:
            yield run_check(check, program, seed=seed, budget=budget)


@lru_cache(maxsize=64)
def _loaded(lab: CourseLab, bundle: Bundle) -> tuple[LocalProgram, list[Check]]:
    """Load a program, and bind the lab's checks to its classes. Loading is slow, so the result is cached."""
    loaded = bundle.load()
    return LocalProgram(loaded.namespace), lab.checks_over(loaded.given)


def _last_completed_seed(progress_file: Path, digest: str) -> int:
    """Return the last seed that an earlier soak test with the same `digest` completed, or 0."""
    if not progress_file.exists():
        return 0
    saved = json.loads(progress_file.read_text(encoding="utf-8"))
    return int(saved["done"]) if saved.get("digest") == digest else 0
