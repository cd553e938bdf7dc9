"""Run a lab's checks on the wrong and right answers that its author has stored.

Everything runs in this process, without a sandbox, because the answers are the lab author's own.
"""

from collections.abc import Container, Iterator
from functools import lru_cache

from grading.authoring.answers import Answer
from grading.authoring.programs import is_project
from grading.authoring.stored import answers_in
from grading.content.course import CourseLab
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check, run_trial
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.trials import Trial


def stored_answers(lab: CourseLab, kind: str) -> list[Answer]:
    """Return the lab's "wrong" or "right" answers."""
    return [answer for path in lab.files(kind) for answer in answers_in(lab, path)]


def relevant_check_names(lab: CourseLab, answer: Answer) -> set[str]:
    """Return the names of the checks that are relevant to an answer.

    These are the checks of its exercises, its notebook's integration checks, and its ``rejected_by`` check.
    In a project, only the checks of the answer's milestones are relevant.
    """
    exercises = set(answer.exercises)
    if is_project(lab):
        return {check.name for check in lab.checks if check.exercise in exercises}
    return {
        check.name
        for check in lab.checks
        if check.name in answer.rejecting or exercises & lab.exercises_of(check.exercise)
    }


def run_named_checks(
    lab: CourseLab, bundle: Bundle, seed: str, budget: str, names: Container[str]
) -> Iterator[Verdict]:
    """Run the checks with these names, and yield their verdicts."""
    program, checks = _loaded(lab, bundle)
    for check in checks:
        if check.name in names:
            yield run_check(check, program, seed=seed, budget=budget)


def is_rejected(lab: CourseLab, answer: Answer, name: str, budget: str) -> bool:
    """Whether the check called `name` rejects the answer."""
    program, checks = _loaded(lab, answer.bundle(lab))
    check = next(check for check in checks if check.name == name)
    return run_trial(Trial(check, budget=budget, explains=False), program).rejects


@lru_cache(maxsize=64)
def _loaded(lab: CourseLab, bundle: Bundle) -> tuple[LocalProgram, list[Check]]:
    """Load a program, and bind the lab's checks to its classes. Loading is slow, so the result is cached."""
    loaded = bundle.load()
    return LocalProgram(loaded.namespace), lab.checks_over(loaded.given)
