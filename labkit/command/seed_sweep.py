"""``labkit check --seeds``: run checks with many seeds on all cores, to find a rare bug."""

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
    """An executor that runs every check with each seed in turn, up to the first failure.

    Results are taken in that order, so the failure does not depend on the number of processes.
    """

    def __init__(self, seeds: Sequence[str], processes: int) -> None:
        self._seeds, self._processes = seeds, processes
        self._not_passed: list[tuple[Verdict, str]] = []

    def seed_of(self, report: Report) -> str:
        """Return the seed of a report's first verdict, if that did not pass. Otherwise, return "public".

        The latest seed would not do: a saved notebook may be checked in several versions, and any one of
        them may supply the report.
        """
        first = report.verdicts[0]
        for verdict, seed in self._not_passed:
            if verdict.check.name == first.check.name and replace(verdict, check=first.check) == first:
                return seed
        return "public"

    def __call__(self, suite: Suite, _ticker: Ticker) -> Report:
        # A check on real processes has no seed, and one with a fixed seed needs to run only once.
        checks = [check for check in suite.checks if check.runtime == "simulation"]
        first = self._seeds[0]
        tasks = [(c, seed) for seed in self._seeds for c in checks if seed == first or not c.fixed_seed]
        if not tasks:
            return Report(suite.job.exercise, tuple(map(suite.run, suite.checks)))
        passes: Counter[str] = Counter()
        not_passed: dict[str, Verdict] = {}
        causes: dict[Cause, str] = {}  # the report of a pass shows these as warnings
        with _ProgressBar(suite.job.exercise, len(tasks)) as bar:
            for (verdict, _), (check, seed) in zip(
                workers.verdicts(suite, tasks, self._processes), tasks, strict=True
            ):
                bar.advance(seed)
                if verdict.status == "failed":
                    self._not_passed.append((verdict, seed))
                    earlier = counted(passes[check.name], "other seed")
                    note = f"This check failed with seed {seed}, after it passed with {earlier}."
                    return Report(suite.job.exercise, (verdict,), (note,))
                if verdict.passed:
                    passes[check.name] += 1
                    causes |= verdict.causes
                elif check.name not in not_passed:
                    self._not_passed.append((verdict, seed))
                    not_passed[check.name] = verdict
        verdicts = [
            *not_passed.values(),
            *(_passed(c, passes[c.name], causes) for c in checks if c.name not in not_passed),
        ]
        skipped = len(suite.checks) - len(checks)
        warnings = [f"--seeds leaves out {counted(skipped, 'check')} on real processes."] if skipped else []
        return Report(suite.job.exercise, tuple(verdicts), tuple(warnings))


def _passed(check: Check, seeds: int, causes: dict[Cause, str]) -> Verdict:
    return Verdict(replace(check, not_shown=""), "passed", evidence=counted(seeds, "seed"), causes=causes)


class _ProgressBar:
    """A progress bar on stderr. Outside a terminal, it prints a line for each tenth of the work."""

    def __init__(self, subject: str, total: int) -> None:
        self._subject, self._total, self._done = subject, total, 0
        self._started, self._is_terminal = time.monotonic(), sys.stderr.isatty()

    def __enter__(self) -> _ProgressBar:
        self._draw("starting")
        return self

    def __exit__(self, *_: object) -> None:
        if self._is_terminal:
            print(file=sys.stderr)

    def advance(self, seed: str) -> None:
        """Count one finished check."""
        self._done += 1
        is_new_tenth = 10 * self._done // self._total > 10 * (self._done - 1) // self._total
        if self._is_terminal or is_new_tenth:
            left_s = (time.monotonic() - self._started) * (self._total - self._done) / self._done
            self._draw(f"seed {seed}, {left_s:.0f} s left")

    def _draw(self, note: str) -> None:
        bar = "#" * (BAR_COLUMNS * self._done // self._total)
        line = f"{self._subject} [{bar:.<{BAR_COLUMNS}}] {self._done}/{self._total} {note}"
        width = shutil.get_terminal_size().columns - 1  # a line that wraps cannot be overwritten
        text = f"\r{line:<{width}.{width}}" if self._is_terminal else f"{line}\n"
        print(text, end="", file=sys.stderr, flush=True)
