"""Run checks on a program that lives in other processes, within the time limits for one submission.

Every check gets a ``Verdict``, whose ``causes`` classify a failure for the instructor:

- If the program cannot be loaded, all checks fail with the load error.
- If a check exceeds its time limit, only that check fails.
- Once the submission has used up its total time, the remaining checks are "unknown".
"""

from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace

from grading.content.course import CourseLab
from grading.untrusted.affinity import on_one_core
from grading.untrusted.channel import Template
from grading.untrusted.limits import ENDED, TIME_LIMIT, Limits, Meter
from grading.untrusted.load_problems import with_load_problems
from grading.untrusted.node_pipe import ProcessGone
from grading.untrusted.programs import remote_program
from grading.untrusted.remote import RemoteProgram
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import ProgramError
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.causes import explained
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause

Seed = Callable[[Check], str]
"""A function that returns the seed for a check."""


class RemoteJudge:
    """Judges one submission, in forks of the process `template`."""

    def __init__(self, lab: CourseLab, template: Template, limits: Limits | None) -> None:
        self._lab = lab
        self._template = template
        self._meter = Meter(limits)

    def verdicts(self, bundle: Bundle, checks: Iterable[Check], seed: Seed, budget: str) -> list[Verdict]:
        """Load the source code in `bundle`, and run the checks. `budget` selects how much each one tests."""
        if self._meter.is_exhausted:
            return [self._not_graded(check) for check in checks]
        try:
            remote = self.load(bundle)
        except ProgramError as error:
            return [Verdict(check, "failed", str(error), causes=self._load_causes(error)) for check in checks]
        with closing(remote):
            verdicts = (self._verdict(remote, check, seed(check), budget) for check in checks)
            return [with_load_problems(verdict, remote, bundle) for verdict in verdicts]

    def load(self, bundle: Bundle) -> RemoteProgram:
        """Load a program. The caller must close it. Raises ProgramError."""
        self._meter.start_check()
        return remote_program(self._template, bundle, self._lab.given, self._meter)

    def _verdict(self, program: RemoteProgram, check: Check, seed: str, budget: str) -> Verdict:
        """Run one check within the time limits, and return its verdict.

        Some checks drive a node step by step, like a unit test. If such a check fails, it is run again, so
        that the counterexample can show the node's state after each step.
        """
        if self._meter.is_exhausted:
            return self._not_graded(check)
        self._meter.start_check()
        verdict = _run(program, check, seed, budget, records_state=False)
        if self._meter.exceeded:  # a timeout fails the check even if the check caught LimitExceeded
            return Verdict(check, "failed", self._meter.exceeded, causes=self._time_limit_causes())
        if verdict.counterexample and verdict.counterexample.is_unit_test:
            detailed = _run(program, check, seed, budget, records_state=True)
            fails_the_same_way = detailed.what == verdict.what
            return detailed if fails_the_same_way else verdict
        return verdict

    def _not_graded(self, check: Check) -> Verdict:
        limit_s = self._meter.limits.submission_s
        message = f"{TIME_LIMIT}: not graded, the submission used up its {limit_s:g} s"
        return Verdict(check, "unknown", message, causes={Cause.TIME_LIMIT: message})

    def _time_limit_causes(self) -> dict[Cause, str]:
        """Return the limit that the current check exceeded, if any, without the advice to the student."""
        if not self._meter.exceeded:
            return {}
        limit, _, _advice = self._meter.exceeded.partition(";")
        return {Cause.TIME_LIMIT: limit}

    def _load_causes(self, error: ProgramError) -> dict[Cause, str]:
        causes = {Cause.NOT_LOADED: str(error), **self._time_limit_causes()}
        # If a process exits while it loads, ProcessGone causes NodeFailed, which causes this error.
        if error.__cause__ and isinstance(error.__cause__.__cause__, ProcessGone):
            causes[Cause.PROCESS_ENDED] = ENDED
        return causes


def _run(program: RemoteProgram, check: Check, seed: str, budget: str, *, records_state: bool) -> Verdict:
    """Run a check once, add the causes that the nodes' processes report, and release the nodes."""
    program.records_state = records_state
    program.has_ended_process = False  # it becomes true if a node's process exits during the check
    try:
        with on_one_core(program.process_ids()):
            verdict = run_check(check, program, seed=seed, budget=budget)
        if program.has_ended_process and not verdict.passed:
            return replace(verdict, causes={**verdict.causes, Cause.PROCESS_ENDED: ENDED})
        timed_out = bool(program.meter.exceeded)
        if timed_out:
            return verdict
        return explained(verdict, program.causes(has_failed=not verdict.passed))
    finally:
        program.reset()
