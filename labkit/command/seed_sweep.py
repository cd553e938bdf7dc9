"""``labkit check --seeds``: run checks with many seeds on all cores, to find a rare bug.

A seed determines a simulation's random choices. With checks A and B and ``--seeds 2``, the order is A and B
with seed 1, then A and B with seed 2. The first failure ends the sweep, and is the report's only verdict.
An *inconclusive* verdict, which is neither a pass nor a failure, does not end it.
"""

from __future__ import annotations

import shutil
import sys
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from labkit.judging.evidence import Cause
from labkit.judging.verdict import Check, Verdict
from labkit.nodes.plain import counted
from labkit.notebook.checking import workers
from labkit.notebook.checking.suite import Suite
from labkit.notebook.display.report import Report
from labkit.notebook.display.ticker import Ticker

BAR_COLUMNS = 30


class SeedSweep:
    """A callable that runs a suite (one exercise's checks) with each seed in turn, and returns a report.

    Results are taken in that order, so the failure does not depend on the number of processes.
    """

    def __init__(self, seeds: Sequence[str], processes: int) -> None:
        self._seeds = seeds
        self._processes = processes
        self._not_passed: list[tuple[Verdict, str]] = []
        """The failed and inconclusive verdicts of all calls so far, each with its seed."""

    def seed_of(self, report: Report) -> str:
        """Return the seed of a report's first verdict if that did not pass, or else the default, "public".

        The latest seed would not do: ``SavedNotebook.report`` calls this sweep for up to three versions of
        the student's program, and may return the report of any of them.
        """
        first = report.verdicts[0]
        for verdict, seed in self._not_passed:
            if verdict.check.name == first.check.name and replace(verdict, check=first.check) == first:
                return seed
        return "public"

    def __call__(self, suite: Suite, _ticker: Ticker) -> Report:
        # A check on real processes has no seed.
        checks = [check for check in suite.checks if check.runtime == "simulation"]
        tasks = self._tasks(checks)
        if not tasks:
            return Report(suite.job.exercise, tuple(map(suite.run, suite.checks)))

        passes: Counter[str] = Counter()
        inconclusive: dict[str, Verdict] = {}
        pass_warnings: dict[Cause, str] = {}  # problems that were noticed in runs that passed
        with _ProgressBar(suite.job.exercise, len(tasks)) as bar:
            # The generator is not stored in a variable, so that it is closed as soon as the loop is left.
            for (verdict, _output), (check, seed) in zip(
                workers.verdicts(suite, tasks, self._processes), tasks, strict=True
            ):
                bar.advance(seed)
                if verdict.status == "failed":
                    self._not_passed.append((verdict, seed))
                    earlier = counted(passes[check.name], "other seed")
                    note = f"This check failed with seed {seed}, after it passed with {earlier}."
                    return Report(suite.job.exercise, (verdict,), warnings=(note,))
                if verdict.passed:
                    passes[check.name] += 1
                    pass_warnings |= verdict.causes
                elif check.name not in inconclusive:
                    self._not_passed.append((verdict, seed))
                    inconclusive[check.name] = verdict

        verdicts = list(inconclusive.values())
        for check in checks:
            if check.name not in inconclusive:
                verdicts.append(_passed(check, passes[check.name], pass_warnings))
        warnings = _skipped_warnings(len(suite.checks) - len(checks))
        return Report(suite.job.exercise, tuple(verdicts), warnings)

    def _tasks(self, checks: Sequence[Check]) -> list[workers.Task]:
        """Pair each check with each seed. A check with a fixed seed needs to run only once."""
        first_seed = self._seeds[0]
        tasks = []
        for seed in self._seeds:
            for check in checks:
                if seed == first_seed or not check.fixed_seed:
                    tasks.append((check, seed))
        return tasks


def _skipped_warnings(skipped: int) -> tuple[str, ...]:
    if not skipped:
        return ()
    return (f"--seeds leaves out {counted(skipped, 'check')} on real processes.",)


def _passed(check: Check, seeds: int, pass_warnings: dict[Cause, str]) -> Verdict:
    """Return one verdict for a check that passed with this many seeds."""
    return Verdict(
        replace(check, not_shown=""), "passed", evidence=counted(seeds, "seed"), causes=pass_warnings
    )


class _ProgressBar:
    """A progress bar on stderr. Outside a terminal, it prints a line for each tenth of the work."""

    def __init__(self, subject: str, total: int) -> None:
        self._subject = subject
        self._total = total
        self._done = 0
        self._started = time.monotonic()
        self._is_terminal = sys.stderr.isatty()

    def __enter__(self) -> _ProgressBar:
        self._draw("starting")
        return self

    def __exit__(self, *_: object) -> None:
        if self._is_terminal:
            print(file=sys.stderr)

    def advance(self, seed: str) -> None:
        """Count one finished check."""
        tenths_before = self._tenths_done()
        self._done += 1
        if self._is_terminal or self._tenths_done() > tenths_before:
            elapsed_s = time.monotonic() - self._started
            remaining_s = elapsed_s * (self._total - self._done) / self._done
            self._draw(f"seed {seed}, {remaining_s:.0f} s left")

    def _tenths_done(self) -> int:
        return 10 * self._done // self._total

    def _draw(self, note: str) -> None:
        bar = "#" * (BAR_COLUMNS * self._done // self._total)
        line = f"{self._subject} [{bar:.<{BAR_COLUMNS}}] {self._done}/{self._total} {note}"
        width = shutil.get_terminal_size().columns - 1  # a line that wraps cannot be overwritten
        text = f"\r{line:<{width}.{width}}" if self._is_terminal else f"{line}\n"
        print(text, end="", file=sys.stderr, flush=True)
