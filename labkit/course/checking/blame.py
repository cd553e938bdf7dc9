"""Find out, by rerunning checks, whether another exercise's wrong answer makes a check fail.

A check runs on all of the learner's answers together, so one wrong answer can fail the checks of several
exercises. The *suspects* are the checked exercise, and each one that the failed check calls and that fails
its own checks. A stub is a function that raises NotImplementedError, and a check that needs it waits.

A suspect is *guilty* if it fails its checks in the same way when all other answers that may be wrong are
stubbed, or if its signature or the type of its result is wrong. Passing with a stub does not show that it is
correct, because a check may skip the cases that need the stub.

After the check's own advice, a report names the guilty exercises. Only a part says to fix them first. If none
is guilty, the report names a minimal group of suspects that fails without the others, and accuses none of
them. A part's check is then also tried with each reference solution that is installed.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import NamedTuple

from labkit.course.checking.answer_calls import AnswerCalls
from labkit.course.checking.reruns import (
    fails,
    fails_without,
    own_checks,
    passes,
    verdicts,
    with_sections,
    with_stubs,
)
from labkit.course.checking.suite import Job
from labkit.course.files.cell_answers import answered_in, written_in
from labkit.course.files.cell_kinds import Cell, is_part
from labkit.course.program.check_history import Standing, awaited_by_pass, standing
from labkit.course.program.reference_solutions import course_answer
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import fix_first, listed_exercises, problem

UNSUCCESSFUL = ("failed", "not exercised", "unknown")


class Findings(NamedTuple):
    """The advice from the reruns of a failed check."""

    unexplained: Sequence[str] = ()
    """The checked exercise and the others that it names, except those whose mistake it describes."""
    blame: str = ""
    aside: str = ""
    own_mismatch: str = ""
    """A wrong signature or type of result in the checked answer."""

    def added_to(self, verdict: Verdict) -> Verdict:
        """Return a failure with this advice."""
        blame = self.blame or self.own_mismatch
        if self.own_mismatch and verdict.check.look_at and not problem(verdict):
            blame += f" If that is not the cause, look at {verdict.check.look_at}"
        return replace(verdict, blame=blame, aside=self.aside)


def findings_of(failed_check: Job) -> Findings:
    """Rerun a job that has one failed check, and word the result of the module's rule."""
    checked = failed_check.exercise
    calls = AnswerCalls(failed_check)
    suspects = [
        exercise
        for exercise in _written_exercises(failed_check)
        if exercise == checked or (exercise in calls.called and _is_failing(failed_check, exercise))
    ]
    guilty = _guilty(failed_check, suspects, calls)
    if checked in guilty and (mismatch := calls.mismatch(checked)):
        return Findings(own_mismatch=mismatch)

    named = guilty or _failing_group(failed_check, suspects)
    others = [exercise for exercise in named if exercise != checked]
    mismatches = {exercise: calls.mismatch(exercise) for exercise in named}
    mismatch = next(filter(None, mismatches.values()), "")
    unexplained = [exercise for exercise in (checked, *others) if not mismatches.get(exercise)]
    if is_part(checked) and guilty:
        return Findings(unexplained, blame=fix_first(*others), aside=mismatch and f"In {mismatch}")
    if is_part(checked) and (fixed := _fixed_by_reference(failed_check, others or calls.called)):
        return Findings(
            [checked, fixed],
            f"exercise {fixed}: this check passes when the reference solution replaces yours",
        )
    if not others:
        return Findings(unexplained)
    listing = _possible_causes(others) if guilty or len(named) == 1 else _one_of(named)
    return Findings(unexplained, aside=f"{listing} In {mismatch}" if mismatch else listing)


def _possible_causes(exercises: Sequence[str]) -> str:
    verb = "fails its" if len(exercises) == 1 else "fail their"
    return f"This check calls {listed_exercises(exercises)}, which {verb} own checks and may be the cause."


def _one_of(group: Sequence[str]) -> str:
    """Return a sentence that is the same in the report of each exercise of the group."""
    count = {2: "two", 3: "three"}.get(len(group), len(group))
    return f"The checks of {listed_exercises(group)} now fail together: one of these {count} has a mistake."


def _guilty(job: Job, suspects: list[str], calls: AnswerCalls) -> list[str]:
    if suspects in ([], [job.exercise]):
        return suspects
    doubted = set(suspects)
    for exercise in _written_exercises(job):
        is_unexamined = exercise not in doubted and exercise not in calls.called
        if is_unexamined and (not _has_passed(job, exercise) or _is_failing(job, exercise)):
            doubted.add(exercise)

    def is_guilty(exercise: str) -> bool:
        checks = own_checks(job, exercise)
        if calls.mismatch(exercise):  # unless another suspect may have supplied the wrong value
            return not passes(with_stubs(checks, set(suspects) - {exercise}))
        return fails_without(checks, doubted - {exercise})

    return list(filter(is_guilty, suspects))


def _failing_group(job: Job, suspects: list[str]) -> list[str]:
    """Stub one suspect after another, the checked one last, as long as one of the rest still fails."""
    group = suspects
    for candidate in sorted(suspects, key=lambda exercise: exercise == job.exercise):
        rest = [exercise for exercise in group if exercise != candidate]
        stubbed = set(suspects).difference(rest)
        if len(rest) > 1 and any(fails_without(own_checks(job, exercise), stubbed) for exercise in rest):
            group = rest
    return group


def _fixed_by_reference(failed_check: Job, exercises: Collection[str]) -> str:
    """Return the one of `exercises` whose installed reference solution makes a check pass, or ""."""
    for index, section in enumerate(failed_check.bundle.sections):
        for exercise in answered_in(section.source):
            if exercise in exercises and (reference := course_answer(failed_check.lab, exercise)):
                sections = list(failed_check.bundle.sections)
                sections[index] = replace(section, source=reference)
                if passes(with_sections(failed_check, sections)):
                    return exercise
    return ""


def _is_failing(job: Job, exercise: str) -> bool:
    """Whether `exercise` fails its own checks. A pass is trusted until a case that it skipped can run."""
    awaited = awaited_by_pass(job.lab, exercise)
    unwritten = set(job.lab.questions()).difference(_written_exercises(job)) if awaited else set()
    is_trusted = _has_passed(job, exercise) and awaited <= unwritten
    return not is_trusted and fails(own_checks(job, exercise))


def _has_passed(job: Job, exercise: str) -> bool:
    return standing(job.lab, job.bundle, exercise) is Standing.PASSED


def failing_prerequisites(job: Job, results: Sequence[Verdict]) -> list[str]:
    """Return the earlier exercises that the failed checks use, and that do not pass their own checks."""
    # Begin with the unwritten exercises that stopped a check.
    failing = {verdict.awaits for verdict in results if verdict.awaits}
    failed_names = tuple(verdict.check.name for verdict in results if verdict.status in UNSUCCESSFUL)
    if failed_names:
        failed_checks = replace(job, names=failed_names)
        for exercise in _written_exercises(job):
            if _is_failing_prerequisite(failed_checks, exercise):
                failing.add(exercise)
    ids_in_lab_order = job.lab.questions()
    return [exercise for exercise in ids_in_lab_order if exercise in failing]


def _is_failing_prerequisite(job: Job, exercise: str) -> bool:
    """Whether `exercise` comes earlier, fails its own checks, and is called by one of the job's checks."""
    is_earlier = is_part(job.exercise) or _number(exercise) < _number(job.exercise)
    if not is_earlier or not fails(own_checks(job, exercise)):
        return False
    # The job may have several checks. It is enough that one reaches the stub, even if the others still fail.
    return any(verdict.status == "waits" for verdict in verdicts(with_stubs(job, [exercise])))


def _written_exercises(job: Job) -> list[str]:
    """Return the lab's exercises that the program answers with more than a stub, in order."""
    written: set[str] = set()
    for section in job.bundle.sections:
        written |= written_in(Cell(id="", source=section.source))
    return sorted(written.intersection(job.lab.questions()), key=_number)


def _number(exercise: str) -> int:
    """Return an exercise's number within its lab: 5 for "9.5"."""
    return int(exercise.partition(".")[2])
