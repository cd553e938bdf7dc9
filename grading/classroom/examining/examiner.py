"""Run the checks of one question, such as exercise 1.2, on a student's code, for ``Grading``.

A correct answer may fail because of the other cells in the notebook, so there are up to three attempts:

1. Run the code that the check cell sees when the notebook is run from top to bottom.
2. Include the changes that cells below it make, such as a corrected helper. This counts if it scores higher.
3. Remove *scratch code*: top-level experiments, such as ``table.clear()``, that modify what the answers use.
   This counts only if every check then passes.

These attempts use the reference solutions of other exercises. A correct answer may instead rely on the
student's own answers to them, which ``passes_with_own_answers`` tries once all questions have verdicts.

``Work`` builds each of these programs. A ``LabJudge`` runs checks on one, and returns a verdict per check.
"""

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import NamedTuple

from grading.classroom.examining.answer_selection import attempted_exercises, exercises_setting
from grading.classroom.examining.work import Work, do_nothing, reference_work
from grading.content.course import CourseLab
from grading.untrusted.judge import LabJudge, judging
from grading.untrusted.remote_judge import Seed
from labkit.course.program.scratch_code import without_scratch_code
from labkit.loading.bundle import Bundle
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause

NO_CREDIT = "passed, but earns no points: an answer that does nothing passes the same checks"
NEEDS_OWN_ANSWERS = "it passes only with the student's own answers to other exercises. It was counted."
MISSING_ATTRIBUTE = re.compile(r"AttributeError: .* has no attribute '(\w+)'")


class _GradingAttempt(NamedTuple):
    verdicts: list[Verdict]
    retry_reason: str = ""
    """A warning for the instructor, or "" for the first attempt."""


@dataclass
class Examiner:
    """Runs checks. One instance serves all submissions, so that it can cache facts about each check.

    `host` says where student code runs, `budget` selects how many runs a check makes, and `seed` returns a
    check's random seed.
    """

    host: str
    budget: str
    seed: Seed
    _passes_when_empty: dict[Check, bool] = field(default_factory=dict)
    """For each check, whether an answer that does nothing passes it."""

    def verdicts(self, judge: LabJudge, work: Work, checks: Sequence[Check]) -> list[Verdict]:
        """Run one question's checks and return their verdicts.

        Problems with the notebook's cell order are appended to `work.flags`.
        """
        question = checks[0].exercise
        verdicts, retry_reason = self._run_with_retries(judge, work, checks)
        if retry_reason:
            work.flags.append(f"{question}: {retry_reason} It was counted.")
        if retry_reason or _all_pass(verdicts):
            return verdicts

        # Look for explanations of the failure: a helper that is defined twice, or an *omission*, which is
        # a statement that the answer needs but that was left out of the graded program.
        order = work.order(question)
        work.flags += [f"{question}: {message}" for message in order.replaced_helpers(question)]
        omissions = list(order.ungraded_definition_warnings())
        if project_code := work.code:  # only in a project
            omissions += project_code.omissions
        if not omissions:
            return verdicts
        return [verdict if verdict.passed else _with_omission(verdict, omissions[0]) for verdict in verdicts]

    def _run_with_retries(self, judge: LabJudge, work: Work, checks: Sequence[Check]) -> _GradingAttempt:
        """Make up to three attempts, and return the one that counts."""
        as_checked = partial(work.program, checks[0].exercise)
        best = _GradingAttempt(self._runner.run(judge, work.lab, checks, as_checked))
        if not _all_pass(best.verdicts):
            retry = self._retry_with_later_changes(judge, work, checks)
            if retry and _points(retry.verdicts) > _points(best.verdicts):
                best = retry
        if not _all_pass(best.verdicts):
            retry = self._retry_without_scratch_code(judge, work, checks)
            if retry and _all_pass(retry.verdicts):
                best = retry
        return best

    def _retry_with_later_changes(
        self, judge: LabJudge, work: Work, checks: Sequence[Check]
    ) -> _GradingAttempt | None:
        question = checks[0].exercise
        warning = work.relies_on_later_change(question)
        if not warning:
            return None
        whole_program = partial(work.program, question, whole=True)
        return _GradingAttempt(self._runner.run(judge, work.lab, checks, whole_program), warning)

    def _retry_without_scratch_code(
        self, judge: LabJudge, work: Work, checks: Sequence[Check]
    ) -> _GradingAttempt | None:
        question = checks[0].exercise
        cleaned = without_scratch_code(work.program(question, whole=True))
        if not cleaned:
            return None
        _, warning = cleaned

        def cleaned_program(solved: Collection[str]) -> Bundle:
            # `solved` lists later exercises whose reference solutions a check needs. If the program that
            # includes them has no scratch code, fall back on `cleaned`.
            program, _ = without_scratch_code(work.program(question, solved, whole=True)) or cleaned
            return program

        return _GradingAttempt(self._runner.run(judge, work.lab, checks, cleaned_program), warning)

    def passes_with_own_answers(
        self, judge: LabJudge, work: Work, verdicts: Mapping[str, list[Verdict]]
    ) -> dict[str, list[Verdict]]:
        """Retry the failed questions with the student's other answers. Return those that then pass fully.

        For example, the answer to 1.5 may count down an attribute that only the student's 1.4 sets.
        """
        passes: dict[str, list[Verdict]] = {}
        while True:  # an answer that now passes may be needed by another one
            known = len(passes)
            for question in verdicts:
                if retried := self._retry_with_own_answers(judge, work, question, {**verdicts, **passes}):
                    passes[question] = retried
                    work.flags.append(f"{question}: {NEEDS_OWN_ANSWERS}")
            if len(passes) == known:
                return passes

    def _retry_with_own_answers(
        self, judge: LabJudge, work: Work, question: str, verdicts: Mapping[str, list[Verdict]]
    ) -> list[Verdict] | None:
        lab = work.lab
        failures = [verdict for verdict in verdicts[question] if not verdict.passed]
        if not failures or work.is_blank(question) or lab.are_classes(lab.exercises_of(question)):
            return None
        own = _usable_answers(work, failures, verdicts) - lab.exercises_of(question)
        program = partial(work.program, question, own=own)
        if program(()) == work.program(question):
            return None

        # Most failures are real, so start with one check that has failed.
        checks = [check for check in lab.checks if check.exercise == question]
        failed = [check for check in checks if check.name == failures[0].check.name]
        if not _all_pass(self._runner.run(judge, lab, failed, program)):
            return None
        retried = self._runner.run(judge, lab, checks, program)
        # "" stands for a NotImplementedError that names no exercise, as in an unfinished branch.
        has_skipped_cases = any(verdict.skipped_for & {*own, ""} for verdict in retried)
        return retried if _all_pass(retried) and not has_skipped_cases else None

    @cached_property
    def _runner(self) -> CheckRunner:
        return CheckRunner(self.budget, self.seed)

    def is_no_better_than_nothing(self, lab: CourseLab, verdicts: Sequence[Verdict]) -> bool:
        """Return True if some but not all checks passed, and ``return None`` would pass the same checks.

        A node that does nothing passes any check that only forbids something (a safety property).
        """
        names = {verdict.check.name for verdict in verdicts if verdict.passed}
        passed = [check for check in lab.checks if check.name in names]
        if not passed or len(passed) == len(verdicts):
            return False
        # Consult the cache first, to avoid starting processes.
        if any(self._passes_when_empty.get(check) is False for check in passed):
            return False

        # The result is cached for all students, so compute it in processes that have run no student code.
        with judging(lab, self.host) as judge:
            for check in passed:
                if check not in self._passes_when_empty:
                    empty_answers = do_nothing(lab)
                    self._passes_when_empty[check] = self.verdicts(judge, empty_answers, [check])[0].passed
                if not self._passes_when_empty[check]:
                    return False
        return True


def _usable_answers(
    work: Work, failures: Sequence[Verdict], verdicts: Mapping[str, list[Verdict]]
) -> set[str]:
    """Return the exercises whose answers may replace reference solutions in a retry of these `failures`.

    An answer that fails its own public checks could mask a mistake in another one. It is used only if it sets
    an attribute that was missing.
    """
    wrong = {
        exercise
        for exercise, found in verdicts.items()
        if any(not verdict.passed and verdict.check.name in work.lab.public for verdict in found)
    }
    missing = {name for failure in failures for name in MISSING_ATTRIBUTE.findall(failure.what)}
    return (attempted_exercises(work.sections) - wrong) | exercises_setting(work.sections, missing)


def _with_omission(verdict: Verdict, omission: str) -> Verdict:
    """Add a statement that is left out of the program to a failure, as its likely cause."""
    return replace(
        verdict, what=f"{verdict.what}; {omission}", causes={Cause.OMISSION: omission, **verdict.causes}
    )


def _all_pass(verdicts: Sequence[Verdict]) -> bool:
    return all(verdict.passed for verdict in verdicts)


def _points(verdicts: Sequence[Verdict]) -> float:
    return sum(verdict.check.points for verdict in verdicts if verdict.passed)


@dataclass
class CheckRunner:
    """Runs checks. `budget` selects how many runs a check makes, and `seed` returns its random seed.

    Suppose that a check of exercise 1.2 runs a node that also calls the answer to 1.4. The program for 1.2
    lacks that answer, so the check's verdict has ``awaits == "1.4"``. It is then rerun with 1.4's reference
    solution.
    """

    budget: str
    seed: Seed
    _needed_solutions: dict[Check, frozenset[str]] = field(default_factory=dict)
    """For each check, the later exercises without which it cannot run."""

    def run(
        self,
        judge: LabJudge,
        lab: CourseLab,
        checks: Sequence[Check],
        program: Callable[[Collection[str]], Bundle],
    ) -> list[Verdict]:
        """Run the checks, and return their verdicts.

        ``program(ids)`` builds the student's program plus the reference solutions of the exercises `ids`. If
        a check needs a later exercise that the program lacks, the check is rerun with that exercise's
        reference solution.
        """
        without_solutions = program(())
        verdicts = judge.verdicts(without_solutions, {check.name for check in checks}, self.seed, self.budget)
        for index, (check, verdict) in enumerate(zip(checks, verdicts, strict=True)):
            missing_exercise = verdict.awaits
            if missing_exercise and (needed := self._later_solutions(lab, check)):
                (verdicts[index],) = judge.verdicts(program(needed), {check.name}, self.seed, self.budget)
        return verdicts

    def _later_solutions(self, lab: CourseLab, check: Check) -> frozenset[str]:
        """Return the later exercises that this check needs, found by running it on the reference solution."""
        if check in self._needed_solutions:
            return self._needed_solutions[check]

        needed: frozenset[str] = frozenset()
        work = reference_work(lab)
        while True:  # each run reveals at most one missing exercise
            program = work.program(check.exercise, needed)
            (verdict,) = LabJudge(lab, host=None).verdicts(program, {check.name}, self.seed, self.budget)
            missing_exercise = verdict.awaits
            if not missing_exercise or missing_exercise in needed:
                break
            needed |= {missing_exercise}
        self._needed_solutions[check] = needed
        return needed
