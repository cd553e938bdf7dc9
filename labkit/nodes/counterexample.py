"""Counterexamples: a violated invariant, and the steps that lead to the violation.

A failed check produces one. It is saved as JSON, named by its hash, and can be replayed on the current code,
attached to a grade, or drawn. Each *step* is one call of a node's handler::

    counterexample: 2 steps (shrunk from 140)
      1  n1 → n2  Ping(1)  sends n1 Pong(1)
      2  n2 → n1  Pong(1)  raises KeyError

Usually the steps are a *schedule*: all that is needed to reproduce the failure, without timestamps. A lost
message is simply never delivered.

A *timed* run, a simulation with a clock, cannot always be reduced to a schedule. Its counterexample is then
an *excerpt*: only the most relevant steps, with a summary of the run in ``setup["summary"]``.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from itertools import starmap
from pathlib import Path
from typing import Any

from labkit.nodes import step_listing
from labkit.nodes.atomic_file import open_atomic
from labkit.nodes.formatted_step import FormattedStep as FormattedStep
from labkit.nodes.formatted_step import Results
from labkit.nodes.formatted_step import ScheduleStep as ScheduleStep
from labkit.nodes.message import canonical
from labkit.nodes.plain import counted
from labkit.nodes.step_listing import STATE_LINES_MAX as STATE_LINES_MAX
from labkit.state.tables import Comparison
from labkit.state.text import brief as brief

# The labels of the rows in `Counterexample.summary`.
MINIMIZED = "minimized"
FAULTS = "faults"
AT_THE_END = "at the end"
STATE_THEN = "state then"  # the state when an endless cycle of messages began
LAST_PROGRESS = "last progress"  # only in files from earlier versions of the kit
FINAL_STATE = "final state"  # likewise

# The labels of the rows in `Counterexample.evidence`, which `labkit.diagnosis` writes.
LEFT_OVER = "left over"
IGNORED = "ignored"
NO_TIMER = "no timer"

NODE_HARNESS = "by hand"
"""The ``kind`` in the setup of a counterexample that comes from a single-node unit test."""
_LABEL_WIDTH = 16


@dataclass(frozen=True, slots=True)
class Counterexample:
    """An invariant violation and the minimized schedule that reproduces it.

    ``check`` identifies the check that failed, and ``seed`` is the random seed of its run.

    ``rule`` names the invariant, and ``what`` describes the violation. ``events`` is the length of the
    schedule before minimization. ``setup`` holds the JSON values that a replay needs to rebuild the system
    (nodes, clients, options). ``replicas`` compares the servers' state at the failure. It is stored with the
    counterexample, but is not part of its hash. Neither is ``is_unsafe``, which marks a timed run that
    violates a safety property.
    """

    check: str
    rule: str
    what: str
    steps: tuple[FormattedStep, ...]
    events: int
    seed: str
    setup: Mapping[str, Any]
    replicas: Comparison | None = field(default=None, compare=False)
    is_unsafe: bool = field(default=False, compare=False)
    evidence: tuple[tuple[str, str], ...] = field(default=(), compare=False)
    """The (label, text) rows on why a run stopped making progress. Not hashed: they have line numbers."""

    @property
    def schedule(self) -> tuple[ScheduleStep, ...]:
        """The steps without their annotations, for a replay."""
        return tuple(formatted.step for formatted in self.steps)

    @property
    def is_unit_test(self) -> bool:
        """Whether the steps are calls of one node in a ``node_harness``, rather than a run of a system."""
        return self.setup.get("kind") == NODE_HARNESS

    @property
    def is_excerpt(self) -> bool:
        """Whether the failure needs more steps than those that are listed."""
        return len(self.steps) < self.events and self.setup.get("kind", "schedule") != "schedule"

    @property
    def name(self) -> str:
        """The first 8 hex digits of the counterexample's hash. Pass this name to ``replay``."""
        return hashlib.sha256(canonical(self._hashed_part()).encode()).hexdigest()[:8]

    def encoded(self) -> dict[str, Any]:
        """Serialize the counterexample to JSON values."""
        raw = self._hashed_part()
        if self.replicas:
            raw["replicas"] = self.replicas.encoded()
        if self.evidence:
            raw["evidence"] = [list(row) for row in self.evidence]
        if self.is_unsafe:
            raw["unsafe"] = True
        if any(step.leaders_before or step.leaders_after for step in self.steps):
            raw["leaders"] = [[list(step.leaders_before), list(step.leaders_after)] for step in self.steps]
        return raw

    def _hashed_part(self) -> dict[str, Any]:
        raw: dict[str, Any] = {
            "check": self.check,
            "rule": self.rule,
            "what": self.what,
            "events": self.events,
            "seed": self.seed,
            "setup": dict(self.setup),
            "steps": [step.encoded() for step in self.steps],
        }
        if any(step.results for step in self.steps):
            raw["results"] = [step.results.encoded() if step.results else None for step in self.steps]
        return raw

    @classmethod
    def from_encoded(cls, raw: Any, classes: Mapping[str, type]) -> Counterexample:
        """Rebuild a counterexample from the output of ``encoded``. Raise ValueError if `raw` is malformed."""
        try:
            steps = tuple(FormattedStep.from_encoded(step, classes) for step in raw["steps"])
            if "results" in raw:
                steps = tuple(starmap(_with_results, zip(steps, raw["results"], strict=True)))
            if "leaders" in raw:
                steps = tuple(starmap(_with_leaders, zip(steps, raw["leaders"], strict=True)))
            plain_fields = {name: raw[name] for name in ("check", "rule", "what", "events", "seed", "setup")}
            replicas = Comparison.from_encoded(raw["replicas"]) if "replicas" in raw else None
            evidence = tuple((str(label), str(text)) for label, text in raw.get("evidence", ()))
        except (KeyError, OverflowError, TypeError, ValueError) as error:
            raise ValueError(f"this is not a counterexample for this lab: {error}") from error
        return cls(
            steps=steps, replicas=replicas, is_unsafe="unsafe" in raw, evidence=evidence, **plain_fields
        )

    def save(self, folder: Path) -> Path:
        """Atomically write the counterexample to ``<name>.json`` in `folder`."""
        path = folder / f"{self.name}.json"
        with open_atomic(path, "w", encoding="utf-8") as file:
            json.dump(self.encoded(), file, indent=1, sort_keys=True)
        return path

    def text(self, last: int | None = None) -> str:
        """Format the numbered steps, followed by the summary if the run is timed.

        If `last` is given, only the final `last` steps are included.
        """
        rows = [_labelled_row(label, text) for label, text in (*self.evidence, *self.summary)]
        return "\n".join([self.steps_text(last), *rows])

    def steps_text(self, last: int | None = None, details: int = STATE_LINES_MAX) -> str:
        """Format all steps, or only the final `last` steps.

        `details` is the number of lines for each step's state changes. A low one shortens its effects too.
        """
        most_relevant = next((step for _, step in self.numbered(last=1)), None)
        lines = step_listing.listing(self.numbered(last), details, most_relevant)
        return "\n".join([f"  {self.heading(last)}", *lines])

    def heads(self, last: int | None = None) -> list[str]:
        """Describe the input of each step, or of the final `last` steps."""
        return step_listing.heads(self.numbered(last))

    @property
    def summary(self) -> list[tuple[str, str]]:
        """The (label, text) rows of a timed run: its minimization, faults and state."""
        summary = self.setup.get("summary")
        if not isinstance(summary, dict):
            return []
        rows = [
            (MINIMIZED, summary.get("minimized")),
            (FAULTS, _as_lines(summary.get("faults", ())) or "none"),
            (LAST_PROGRESS, summary.get("progress")),
            (FINAL_STATE, _as_lines(summary.get("state", ()))),
            (AT_THE_END, summary.get(AT_THE_END)),
            (STATE_THEN, _as_lines(summary.get(STATE_THEN, ()))),
        ]
        return [(label, str(text)) for label, text in rows if text]

    def numbered(self, last: int | None = None) -> list[tuple[int, FormattedStep]]:
        """Return (number, step) pairs for all steps, or for only the final `last` steps.

        The numbers count this counterexample's steps from 1. In contrast, ``step.number`` is the position of
        an excerpt's step in the whole run.

        If the steps have a ``ranking``, the `last` most relevant steps are returned instead, in order.
        Otherwise, the final steps exclude the ticks of a periodic timer that only update counters.
        """
        numbered = list(enumerate(self.steps, start=1))
        relevant = self.ranking[:last] if last else self.ranking
        if relevant:
            return [(number, step) for number, step in numbered if step.number in relevant]

        ticks = self._omitted_tick_numbers(last)
        without_ticks = [(number, step) for number, step in numbered if number not in ticks]
        return without_ticks[-last:] if last else without_ticks

    def key_steps(self, count: int) -> list[tuple[int, FormattedStep]]:
        """Like ``numbered``, for the `count` steps of an excerpt that a report shows first."""
        key_positions = self._positions_in_summary("key steps")[:count]
        return [(number, step) for number, step in self.numbered() if step.number in key_positions]

    @property
    def key_heading(self) -> str:
        """The heading of the key steps. It counts the hidden effects of a log that the lab provides."""
        heading = f"key steps of a run of {self.events:,}"
        if hidden := sum(step.results.background for step in self.steps if step.results):
            return f"{heading} (the excerpt omits the given log's state, and {hidden:,} of its effects)"
        return heading

    def _omitted_tick_numbers(self, last: int | None) -> set[int]:
        """Return the numbers of the ticks to leave out if only `last` steps fit.

        A *tick* is a step in which a periodic timer only updates counters and sets timers.
        """
        if not last or last >= len(self.steps) or self.ranking:
            return set()

        firings = Counter(formatted.step for formatted in self.steps if formatted.step.kind == "timer")
        ticks = set()
        for number, formatted in enumerate(self.steps[:-1], start=1):  # the final step is always shown
            is_periodic = formatted.step.kind == "timer" and firings[formatted.step] > 1
            if is_periodic and formatted.only_counts:
                ticks.add(number)
        return ticks

    def position_of(self, step: int | str) -> int | None:
        """Return the number in ``numbered`` of the step that the debugger calls `step`, if it is included."""
        for number, formatted in enumerate(self.steps, start=1):
            position_in_run = formatted.number or number
            if position_in_run == step:
                return number
        return None

    @property
    def ranking(self) -> list[int]:
        """For an excerpt, the steps' positions in the run, with the most relevant step first. Else empty."""
        return self._positions_in_summary("ranking")

    def _positions_in_summary(self, key: str) -> list[int]:
        """Return a list of steps from the summary, or [] if it is missing or malformed."""
        summary = self.setup.get("summary")
        positions = summary.get(key) if isinstance(summary, dict) else None
        return positions if isinstance(positions, list) else []

    def heading(self, last: int | None = None) -> str:
        """Return the heading, which gives the step counts of the counterexample and the original run."""
        heading = f"counterexample: {counted(len(self.steps), 'step')}"
        if len(self.steps) < self.events:
            relation = "an excerpt of" if self.is_excerpt else "shrunk from"
            heading += f" ({relation} {self.events:,})"
        if last and last < len(self.steps):
            heading += f", showing {self._describe_selection(last)}"
        return heading

    def _describe_selection(self, last: int) -> str:
        """Say which steps ``numbered(last)`` returns."""
        if self.ranking:
            return f"the {last} most relevant"
        ticks = self._omitted_tick_numbers(last)
        if not ticks:
            return f"the last {last}"
        omitted = "1 tick that only counts" if len(ticks) == 1 else f"{len(ticks)} ticks that only count"
        return f"the last {len(self.numbered(last))}, without {omitted}"


def _labelled_row(label: str, text: str) -> str:
    """Put `text`, which may have several lines, in a column beside its label."""
    indented = text.replace("\n", "\n  " + " " * _LABEL_WIDTH)
    return f"  {label:<{_LABEL_WIDTH}}{indented}"


def _as_lines(items: Iterable[object]) -> str:
    return "\n".join(map(str, items))


def _with_leaders(step: FormattedStep, raw: Any) -> FormattedStep:
    before, after = (tuple(map(str, ids)) for ids in raw)
    return replace(step, leaders_before=before, leaders_after=after)


def _with_results(step: FormattedStep, raw: Any) -> FormattedStep:
    return step if raw is None else replace(step, results=Results.from_encoded(raw))


# The name in earlier versions of the kit, which must stay importable.
Told = FormattedStep


Step = ScheduleStep  # the released name of the items of ``Counterexample.schedule``
