"""Load a program together with the checks to run on it. Every process that runs checks does this once."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.course.checking.failures import checks_of
from labkit.course.files.given_edits import as_graded
from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.support.interpreter.source_files import located_in
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict

RECURSION_LIMIT = 1_000
"""Python's default, as in the grader. A cell may have raised the kernel's limit, and tab completion does."""


@dataclass(frozen=True, slots=True)
class Job:
    """A request to run the checks of an exercise, part or milestone on the program in `bundle`."""

    lab: Lab
    bundle: Bundle
    exercise: str
    """The id to check: an exercise ("9.1"), a part ("9.E"), or a project's milestone."""
    budget: str = "public"
    """The name of the budget, which sets how many runs each check explores."""
    seed: str = "public"
    """The base seed, from which the checks derive the seeds of their runs."""
    names: tuple[str, ...] = ()
    """The names of the checks to run. If it is empty, all checks of the exercise run."""

    def selects(self, check: Check) -> bool:
        """Whether `check` is one of the checks to run."""
        return check.exercise == self.exercise and (not self.names or check.name in self.names)

    def encoded(self) -> list[Any]:
        """Convert the job to JSON values, for another process."""
        lab = [self.lab.id, str(self.lab.folder)]
        return [lab, self.bundle.encoded(), self.exercise, self.budget, self.seed, self.names]

    @classmethod
    def from_encoded(cls, encoded: list[Any]) -> Job:
        """Rebuild a job from the output of ``encoded``."""
        (lab_id, folder), bundle, exercise, budget, seed, names = encoded
        lab = Lab(lab_id, Path(folder))
        return cls(lab, Bundle.from_encoded(bundle), exercise, budget, seed, tuple(names))


class Suite:
    """A job's loaded `program`, and its `checks` in order."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self.bundle = as_graded(job.lab, job.bundle)
        # ``located_in`` compiles the folder's files under their real paths.
        with located_in(job.lab.folder), _recursion_limit(RECURSION_LIMIT):
            self.loaded = self.bundle.load()
            self._recursion_limit = sys.getrecursionlimit()  # the program may have set its own
        self.program = LocalProgram(self.loaded.namespace)
        checks = checks_of(job.lab, self.loaded, job.exercise)
        self.checks = [check for check in checks if job.selects(check)]

    def run(
        self, check: Check, seed: str = "", *, replaying: Counterexample | None = None, minimize: bool = True
    ) -> Verdict:
        """Run one check in this process. `seed` overrides the job's seed."""
        seed = seed or self.job.seed
        with _recursion_limit(self._recursion_limit):
            return run_check(
                check, self.program, seed=seed, budget=self.job.budget, replaying=replaying, minimize=minimize
            )


@contextmanager
def _recursion_limit(limit: int) -> Iterator[None]:
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(limit)
    try:
        yield
    finally:
        sys.setrecursionlimit(before)
