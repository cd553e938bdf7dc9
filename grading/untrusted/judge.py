"""The judge, which runs a lab's checks on a student's program and returns a ``Verdict`` for each::

    with judging(lab, "sandbox") as judge:
        verdicts = judge.verdicts(bundle, check_names, seed=lambda check: "1", budget="hidden")

Here, `bundle` is the program's source code. A verdict has a status, a message for the student (``what``), and
``causes``, which classify a failure for the instructor.

Every check produces a verdict, however the program behaves. If the program cannot be loaded, its checks fail
with the load error. A check that exceeds its time limit fails without affecting the other checks.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from typing import Any, Protocol

from grading.content.course import CourseLab
from grading.untrusted.affinity import on_one_core
from grading.untrusted.channel import ProcessGone, Template
from grading.untrusted.limits import ENDED, TIME_LIMIT, Limits, Meter
from grading.untrusted.programs import TrustedProgram, remote_program
from grading.untrusted.pruning import pruned
from grading.untrusted.remote import RemoteProgram
from grading.untrusted.sandbox import require
from labkit.judging.evidence import Cause
from labkit.judging.load_errors import with_load_error
from labkit.judging.verdict import Check, Verdict, explained, run_check
from labkit.loading.bundle import Bundle, is_in_file
from labkit.loading.cell_loading import Omission
from labkit.nodes.program import Program, ProgramError

HOSTS = ("sandbox", "process", "local")
"""Where programs run: in a sandbox, in plain processes, or in the judge's own process."""


class Judged(Program, Protocol):
    """A program that can be reused for several checks."""

    problems: Any
    """Error messages for notebook cells that failed to load."""

    def reset(self) -> None:
        """Release all nodes. Called between checks."""

    def close(self) -> None:
        """Release the program's resources."""


class LabJudge:
    """Runs checks on one submission, in forks of the template process `host`, or here if that is None."""

    def __init__(self, lab: CourseLab, host: Template | None, limits: Limits | None = None) -> None:
        self._lab = lab
        self._host = host
        self._meter = Meter(limits)

    def verdicts(self, bundle: Bundle, names: Collection[str], seed: Seed, budget: str) -> list[Verdict]:
        """Run the checks listed in `names`, and return their verdicts in the order that the lab defines.

        `budget`, such as "small" or "hidden", selects how much testing each check does.
        """
        if self._host is None:
            program = TrustedProgram(bundle)
            # The checks must use the same classes as the program, which has loaded the lab's code again.
            checks = _select_checks(self._lab.checks_over(program.given), names)
            verdicts = (run_check(check, program, seed=seed(check), budget=budget) for check in checks)
            return [_with_load_problems(verdict, program, bundle) for verdict in verdicts]

        checks = _select_checks(self._lab.checks, names)
        if self._meter.is_exhausted:
            return [self._not_graded(check) for check in checks]
        try:
            remote = self.load(bundle)
        except ProgramError as error:
            return [Verdict(check, "failed", str(error), causes=self._load_causes(error)) for check in checks]
        with closing(remote):
            verdicts = (self._verdict(remote, check, seed(check), budget) for check in checks)
            return [_with_load_problems(verdict, remote, bundle) for verdict in verdicts]

    def load(self, bundle: Bundle) -> RemoteProgram:
        """Load a program in the host's processes. The caller must close it. Raises ProgramError."""
        if self._host is None:
            raise ValueError("this judge has no host process")
        self._meter.start_check()
        return remote_program(self._host, pruned(bundle), self._lab.given, self._meter)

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


Seed = Callable[[Check], str]
"""A function that returns the seed for a check."""


@contextmanager
def judging(lab: CourseLab, host: str, limits: Limits | None = None) -> Iterator[LabJudge]:
    """Yield a judge for one submission, and kill its processes on exit. `host` is one of ``HOSTS``.

    Raises CourseError if `host` is "sandbox" and this machine cannot create one.
    """
    if host == "local":
        yield LabJudge(lab, host=None)
        return
    if host == "sandbox":
        require()
    with Template(in_sandbox=host == "sandbox") as template:
        yield LabJudge(lab, template, limits)


def _select_checks(checks: Iterable[Check], names: Collection[str]) -> list[Check]:
    return [check for check in checks if check.name in names]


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


def _with_load_problems(verdict: Verdict, program: Judged, bundle: Bundle) -> Verdict:
    """Replace a failure with the load error that caused it, or append the first one as a possible cause."""
    if not program.problems or verdict.passed:
        return verdict

    # An omission is a statement that was skipped on purpose, and not an error.
    errors = [problem for problem in program.problems if not isinstance(problem, Omission)]
    replaced = with_load_error(verdict, errors, bundle.sections)
    if replaced is not verdict:
        return replaced

    problem = program.problems[0]
    place = "the file" if is_in_file(problem) else "a cell"
    cause = Cause.OMISSION if isinstance(problem, Omission) else Cause.PARTLY_LOADED
    causes = {**verdict.causes, cause: problem}
    return replace(verdict, what=f"{verdict.what}; {place} did not load: {problem}", causes=causes)
