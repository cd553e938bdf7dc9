"""Scores a design, and keeps the learner's attempts in the course's `.labkit` folder."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import wraps
from pathlib import Path
from statistics import fmean
from textwrap import wrap
from typing import Any

from baselines import LEVELS, Challenge, Result, challenge_for
from score_charts import score_charts

from labkit.testing import (
    Bundle,
    Check,
    Lab,
    LocalProgram,
    Program,
    current_bundle,
    lab_of,
    report,
    run_check,
)

TIE_MARGIN = 0.05
"""Bookkeeping bytes or lucky timers can change a score by this fraction, without a better algorithm."""


class NoScore(Exception):
    """The design cannot be scored; the message says why."""


def evaluate(lab: Lab, bundle: Bundle, exercise: str) -> Result:
    """Run a challenge's public checks with their fixed seeds, and return the result of the scored one."""
    challenge, loaded = challenge_for(exercise), bundle.load()
    program = LocalProgram(loaded.namespace)
    groups: list[list[tuple[float, float]]] = []

    def collecting(check: Check) -> Check:
        @wraps(check.function)
        def function(program: Program) -> None:
            groups.extend(check.function(program))

        return replace(check, function=function)

    for check in (check for check in lab.load_checks(loaded.given) if check.exercise == exercise):
        verdict = run_check(collecting(check) if check.name == challenge.scored_check else check, program)
        if verdict.status == "unwritten":
            report(f"Exercise {exercise}")
            raise NoScore(f"exercise {exercise} is not written yet.")
        if not verdict.passed:
            raise NoScore(f'{verdict.what.rstrip(".")}.\nRun check("{exercise}") for the details.')
    for finding in program.findings([challenge.role]):
        raise NoScore(f"{finding} Otherwise the score is not reproducible.")
    means = [(fmean(first for first, _ in group), fmean(second for _, second in group)) for group in groups]
    worst = max((challenge.formula(*costs), *costs) for costs in means)
    return Result(*(round(number, 2) for number in worst))


def record_attempt(path: Path, result: Result) -> list[Result]:
    """Add a result to the attempts in a file, unless it repeats the last one. Returns all attempts."""
    try:
        attempts = [Result(*map(float, row)) for row in json.loads(path.read_text(encoding="utf-8"))]
    except FileNotFoundError:
        attempts = []
    except OSError, ValueError, TypeError:
        print(f"Your earlier attempts in {path} cannot be read, so this one counts as the first.")
        attempts = []
    if attempts[-1:] != [result]:
        attempts.append(result)
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(attempts), encoding="utf-8")
    except OSError as error:
        print(f"This attempt cannot be saved in {path}: {error.strerror}.")
    return attempts


def summary(challenge: Challenge, attempts: list[Result]) -> str:
    """Describe the latest attempt, and reveal the techniques of the reference designs."""
    latest, (first, second) = attempts[-1], challenge.costs
    lines = [
        f"Attempt {len(attempts)} scores {latest.score:g}. Lower is better.",
        f"{first}: {latest.first_cost:g}; {second}: {latest.second_cost:g}",
        "",
    ]
    for level, result, technique in zip(LEVELS, challenge.baselines, challenge.techniques, strict=True):
        label = f"{level:>10} {result.score:7.2f}  "
        lines += wrap(technique, 79, initial_indent=label, subsequent_indent=" " * len(label))
    best = challenge.baselines[-1].score
    if latest.score < best * (1 - TIE_MARGIN):
        lines += ["", "You have beaten the best known score. How did you do it? Write it down and share it."]
    elif latest.score <= best * (1 + TIE_MARGIN):
        lines += ["", f"You have matched the best known score, to within {TIE_MARGIN:.0%}."]
    return "\n".join(lines)


def scores_to_beat(exercise: str) -> None:
    """Print the scores of the three reference designs, without their techniques."""
    pairs = zip(LEVELS, challenge_for(exercise).baselines, strict=True)
    print("Scores to beat:", ", ".join(f"{result.score:g} ({level})" for level, result in pairs))


def score(exercise: str) -> Any:
    """Score the class that you last ran, and chart all your attempts. Nothing leaves this machine."""
    challenge, lab = challenge_for(exercise), lab_of(exercise)
    try:
        result = evaluate(lab, current_bundle(lab), exercise)
    except NoScore as reason:
        print(f"No score: {reason}")
        return None
    attempts = record_attempt(lab.own_folder / "scores" / f"{exercise}.json", result)
    print(summary(challenge, attempts))
    return score_charts(challenge, attempts)
