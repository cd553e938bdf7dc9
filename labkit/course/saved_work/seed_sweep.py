"""``labkit check --seeds``: run checks with many seeds in parallel, to find a rare bug.

With checks A and B and ``--seeds 2``, the order is A and B with seed 1, then A and B with seed 2. The first
failure ends the sweep, and is the report's only verdict. An inconclusive verdict does not end it.
"""

import shutil
import sys
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from labkit.course.checking import workers
from labkit.course.checking.suite import Suite
from labkit.nodes.plain_data.plain_text import counted
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause

BAR_COLUMNS = 30


class SeedSweep:
    """A callable that runs a suite (one exercise's checks) with each seed in turn, and returns a report.

    Results are taken in that order, so the failure does not depend on the number of processes.
    """

    def __init__(self, seeds: Sequence[str]) -> None:
        self._seeds = seeds
        self._seeded_verdicts: list[tuple[Verdict, str]] = []
        """The failed and inconclusive verdicts of all calls so far, each with its seed."""

    def __call__(self, suite: Suite, _ticker: Ticker) -> Report:
        tasks = self._tasks(suite.checks)
        tally = _SweepTally()
        with ProgressBar(suite.job.exercise, len(tasks)) as bar:
            # The generator is not stored in a variable, so that it is closed as soon as the loop is left.
            for (verdict, _output), (check, seed) in zip(workers.verdicts(suite, tasks), tasks, strict=True):
                bar.advance(seed)
                if verdict.passed:
                    tally.add_pass(check, verdict)
                elif verdict.status == "failed":
                    self._seeded_verdicts.append((verdict, seed))
                    return Report(suite.job.exercise, (verdict,), warnings=(tally.failure_note(check, seed),))
                elif check.name not in tally.inconclusive:
                    self._seeded_verdicts.append((verdict, seed))
                    tally.inconclusive[check.name] = verdict

        return Report(suite.job.exercise, tally.verdicts(suite.checks))

    def seed_of(self, report: Report) -> str:
        """Return the seed of a report's first verdict if that did not pass, or else the default, "public".

        The latest seed would not do: ``SavedNotebook.report`` calls this sweep for up to three versions of
        the student's program, and may return the report of any of them.
        """
        first = report.verdicts[0]
        for verdict, seed in self._seeded_verdicts:
            if _is_same_outcome(verdict, first):
                return seed
        return "public"

    def _tasks(self, checks: Sequence[Check]) -> list[workers.SeededCheck]:
        """Pair each check with each seed. A check with a fixed seed needs to run only once."""
        first_seed = self._seeds[0]
        tasks = []
        for seed in self._seeds:
            for check in checks:
                if seed == first_seed or not check.fixed_seed:
                    tasks.append((check, seed))
        return tasks


@dataclass
class _SweepTally:
    """The results of a sweep in which no check has failed yet."""

    passes: Counter[str] = field(default_factory=Counter)
    """The number of seeds that passed, by check name."""
    inconclusive: dict[str, Verdict] = field(default_factory=dict)
    """The first inconclusive verdict, by check name."""
    warnings: dict[Cause, str] = field(default_factory=dict)
    """The problems that were noticed in runs that passed."""
    skipped_for: frozenset[str] = frozenset()
    skipped_searches: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """By check name."""

    def add_pass(self, check: Check, verdict: Verdict) -> None:
        self.passes[check.name] += 1
        self.warnings |= verdict.causes
        self.skipped_for |= verdict.skipped_for
        if verdict.skipped_searches:
            self.skipped_searches[check.name] = verdict.skipped_searches

    def failure_note(self, check: Check, seed: str) -> str:
        earlier = counted(self.passes[check.name], "other seed")
        return f"This check failed with seed {seed}, after it passed with {earlier}."

    def verdicts(self, checks: Sequence[Check]) -> tuple[Verdict, ...]:
        """Return one verdict for each check, with the inconclusive ones first."""
        passed = [self._passed(check) for check in checks if check.name not in self.inconclusive]
        return (*self.inconclusive.values(), *passed)

    def _passed(self, check: Check) -> Verdict:
        evidence = counted(self.passes[check.name], "seed")
        check = replace(check, not_shown="")
        return Verdict(
            check,
            "passed",
            evidence=evidence,
            causes=self.warnings,
            skipped_for=self.skipped_for,
            skipped_searches=self.skipped_searches.get(check.name, ()),
        )


def _is_same_outcome(recorded: Verdict, reported: Verdict) -> bool:
    """Whether two verdicts are equal, with their checks compared only by name."""
    return recorded.check.name == reported.check.name and replace(recorded, check=reported.check) == reported


class ProgressBar:
    """A progress bar on stderr. Outside a terminal, it prints a line for each tenth of the work.

    For example: ``25.2 [###...] 50/100 seed 17, 8 s left``.
    """

    def __init__(self, subject: str, total: int) -> None:
        self._subject = subject
        self._total = total
        self._done = 0
        self._started = time.monotonic()
        self._is_terminal = sys.stderr.isatty()

    def __enter__(self) -> ProgressBar:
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
