"""The judge, which runs a lab's checks on a student's program and returns a ``Verdict`` for each::

    with judging(lab, "sandbox") as judge:
        verdicts = judge.verdicts(bundle, check_names, seed=lambda check: "1", budget="hidden")

Every check produces a verdict, however the program behaves. If the program cannot be loaded, its checks fail
with the load error. A check that exceeds its time limit fails without affecting the other checks.
"""

from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager

from grading.content.course import CourseLab
from grading.untrusted.channel import Template
from grading.untrusted.limits import Limits
from grading.untrusted.load_problems import with_load_problems
from grading.untrusted.programs import TrustedProgram
from grading.untrusted.remote import RemoteProgram
from grading.untrusted.remote_judge import RemoteJudge, Seed
from grading.untrusted.sandbox import require
from labkit.loading.bundle import Bundle
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict

HOSTS = ("sandbox", "process", "local")
"""Where programs run: in a sandbox, in plain processes, or in the judge's own process."""
UNPRIVILEGED = "unprivileged"
"""The host that runs programs as another user. It confines them only after ``unprivileged.prepare``."""


@contextmanager
def judging(lab: CourseLab, host: str, limits: Limits | None = None) -> Iterator[LabJudge]:
    """Yield a judge for one submission, and kill its processes on exit.

    `host` is one of ``HOSTS``, or ``UNPRIVILEGED``.
    Raises CourseError if `host` is "sandbox" and this machine cannot create one.
    """
    if host == "local":
        yield LabJudge(lab, host=None)
        return
    if host == "sandbox":
        require()
    with Template(in_sandbox=host == "sandbox", unprivileged=host == UNPRIVILEGED) as template:
        yield LabJudge(lab, template, limits)


class LabJudge:
    """Runs checks on one submission, in forks of the template process `host`, or here if that is None."""

    def __init__(self, lab: CourseLab, host: Template | None, limits: Limits | None = None) -> None:
        self._lab = lab
        self._remote = RemoteJudge(lab, host, limits) if host else None

    def verdicts(self, bundle: Bundle, names: Collection[str], seed: Seed, budget: str) -> list[Verdict]:
        """Run the checks listed in `names`, and return their verdicts in the order that the lab defines.

        `budget`, such as "small" or "hidden", selects how much testing each check does.
        """
        if self._remote is None:
            program = TrustedProgram(bundle)
            # The checks must use the same classes as the program, which has loaded the lab's code again.
            checks = _select_checks(self._lab.checks_over(program.given), names)
            verdicts = (run_check(check, program, seed=seed(check), budget=budget) for check in checks)
            return [with_load_problems(verdict, program, bundle) for verdict in verdicts]

        checks = _select_checks(self._lab.checks, names)
        return self._remote.verdicts(bundle, checks, seed, budget)

    def load(self, bundle: Bundle) -> RemoteProgram:
        """Load a program in the host's processes. The caller must close it. Raises ProgramError."""
        if self._remote is None:
            raise ValueError("this judge has no host process")
        return self._remote.load(bundle)


def _select_checks(checks: Iterable[Check], names: Collection[str]) -> list[Check]:
    return [check for check in checks if check.name in names]
