"""Counterexamples: a violated invariant and a minimized schedule that reproduces it.

A *schedule* is a list of steps, each of which is one handler call: ``start`` (a restart), ``deliver``,
``timer`` or ``invoke``. It has no timestamps, and a lost message is simply never delivered. A counterexample
is serialized as canonical JSON and named by its hash. It can be replayed on the current code, attached to a
grade, or drawn.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import starmap
from pathlib import Path
from typing import Any

from labkit.nodes import step_listing
from labkit.nodes.atomic_file import open_atomic
from labkit.nodes.formatted_step import FormattedStep as FormattedStep
from labkit.nodes.formatted_step import Results
from labkit.nodes.formatted_step import Step as Step
from labkit.nodes.message import canonical
from labkit.nodes.plain import counted
from labkit.nodes.step_listing import DETAILS_MAX as DETAILS_MAX
from labkit.state.tables import Comparison
from labkit.state.text import brief as brief

MINIMIZED, FAULTS, LAST_PROGRESS, FINAL_STATE = "minimized", "faults", "last progress", "final state"
AT_THE_END = "at the end"
"""The labels of the rows in a summary. Only released counterexamples have LAST_PROGRESS and FINAL_STATE."""
LEFT_OVER = "left over"
IGNORED = "ignored"
NO_TIMER = "no timer"
"""The labels of a stall's evidence."""
STATE_THEN = "state then"
"""The label of the row with the state when a message storm's cycle began."""
NODE_HARNESS = "by hand"
"""The ``kind`` in the setup of a counterexample that comes from a single-node unit test."""


@dataclass(frozen=True, slots=True)
class Counterexample:
    """An invariant violation and the minimized schedule that reproduces it.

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
    """The (label, text) rows about a stall. They have line numbers, so they are not hashed either."""

    @property
    def schedule(self) -> tuple[Step, ...]:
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
            "check": self.check, "rule": self.rule, "what": self.what, "events": self.events,
            "seed": self.seed, "setup": dict(self.setup), "steps": [step.encoded() for step in self.steps],
        }  # fmt: skip
        if any(step.results for step in self.steps):
            raw["results"] = [step.results and step.results.encoded() for step in self.steps]
        return raw

    @classmethod
    def from_encoded(cls, raw: Any, classes: Mapping[str, type]) -> Counterexample:
        """Rebuild a counterexample from the output of ``encoded``. Raise ValueError if `raw` is malformed."""
        try:
            steps = tuple(FormattedStep.from_encoded(step, classes) for step in raw["steps"])
            if "results" in raw:
                steps = tuple(starmap(_with_results, zip(steps, raw["results"], strict=True)))
            if "leaders" in raw:
                steps = tuple(map(_with_leaders, steps, raw["leaders"]))
            rest = {name: raw[name] for name in ("check", "rule", "what", "events", "seed", "setup")}
            replicas = Comparison.from_encoded(raw["replicas"]) if "replicas" in raw else None
            evidence = tuple((str(label), str(text)) for label, text in raw.get("evidence", ()))
        except (KeyError, OverflowError, TypeError, ValueError) as error:
            raise ValueError(f"this is not a counterexample for this lab: {error}") from error
        return cls(steps=steps, replicas=replicas, is_unsafe="unsafe" in raw, evidence=evidence, **rest)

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
        rows = (
            f"  {label:<16}" + text.replace("\n", "\n" + " " * 18)
            for label, text in (*self.evidence, *self.summary)
        )
        return "\n".join([self.steps_text(last), *rows])

    def steps_text(self, last: int | None = None, details: int = DETAILS_MAX) -> str:
        """Format all steps, or only the final `last` steps.

        `details` is the room for the results of each step: see ``step_listing.DETAILS_MAX``.
        """
        most_relevant = next((step for _, step in self.numbered(1)), None)
        lines = step_listing.listing(self.numbered(last), details, most_relevant)
        return "\n".join([f"  {self.heading(last)}", *lines])

    def heads(self, last: int | None = None) -> list[str]:
        """Describe the input of each step, or of the final `last` steps."""
        return step_listing.heads(self.numbered(last))

    @property
    def summary(self) -> list[tuple[str, str]]:
        """The (label, text) rows of a timed run: its minimization, faults and state."""
        known = self.setup.get("summary")
        if not isinstance(known, dict):
            return []
        rows = [
            (MINIMIZED, known.get("minimized")),
            (FAULTS, "\n".join(map(str, known.get("faults", ()))) or "none"),
            (LAST_PROGRESS, known.get("progress")),
            (FINAL_STATE, "\n".join(map(str, known.get("state", ())))),
            (AT_THE_END, known.get(AT_THE_END)),
            (STATE_THEN, "\n".join(map(str, known.get(STATE_THEN, ())))),
        ]
        return [(label, str(text)) for label, text in rows if text]

    def numbered(self, last: int | None = None) -> list[tuple[int, FormattedStep]]:
        """Return (number, step) pairs for all steps, or for only the final `last` steps.

        If the steps have a ``ranking``, the `last` most relevant steps are returned instead, in order.
        Otherwise, ticks that only count are not among the final steps.
        """
        numbered = list(enumerate(self.steps, 1))
        if relevant := self.ranking[: last or None]:
            return [(number, step) for number, step in numbered if step.number in relevant]
        ticks = self._counting_ticks(last)
        return [(number, step) for number, step in numbered if number not in ticks][-(last or 0) :]

    def key_steps(self, count: int) -> list[tuple[int, FormattedStep]]:
        """Like ``numbered``, for the `count` steps of an excerpt that a report shows first."""
        summary = self.setup.get("summary")
        numbers = summary.get("key steps") if isinstance(summary, dict) else None
        wanted = numbers[:count] if isinstance(numbers, list) else []
        return [(number, step) for number, step in self.numbered() if step.number in wanted]

    @property
    def key_heading(self) -> str:
        """The heading of the key steps."""
        heading = f"key steps of a run of {self.events:,}"
        if hidden := sum(step.results.background for step in self.steps if step.results):
            return f"{heading} (the excerpt omits the given log's state, and {hidden:,} of its effects)"
        return heading

    def _counting_ticks(self, last: int | None) -> set[int]:
        """If only `last` steps fit, return the numbers of the steps in which a periodic timer only counts."""
        if not last or last >= len(self.steps) or self.ranking:
            return set()
        firings = Counter(one.step for one in self.steps if one.step.kind == "timer")
        ticks = ((number, one) for number, one in enumerate(self.steps[:-1], 1) if one.step.kind == "timer")
        return {number for number, one in ticks if one.only_counts and firings[one.step] > 1}

    def position_of(self, step: int | str) -> int | None:
        """Return the number in ``numbered`` of the step that the debugger calls `step`, if it is included."""
        numbers = ((place, one.number or place) for place, one in enumerate(self.steps, 1))
        return next((place for place, number in numbers if number == step), None)

    @property
    def ranking(self) -> list[int]:
        """For an excerpt, the steps' positions in the run, with the most relevant step first. Else empty."""
        summary = self.setup.get("summary")
        ranking = summary.get("ranking") if isinstance(summary, dict) else None
        return ranking if isinstance(ranking, list) else []

    def heading(self, last: int | None = None) -> str:
        """Return the heading, which gives the step counts of the counterexample and the original run."""
        heading = f"counterexample: {counted(len(self.steps), 'step')}"
        if len(self.steps) < self.events:
            how = "an excerpt of" if self.is_excerpt else "shrunk from"
            heading += f" ({how} {self.events:,})"
        shown = f"the {last} most relevant" if self.ranking else f"the last {last}"
        if ticks := self._counting_ticks(last):
            omitted = "1 tick that only counts" if len(ticks) == 1 else f"{len(ticks)} ticks that only count"
            shown = f"the last {len(self.numbered(last))}, without {omitted}"
        return f"{heading}, showing {shown}" if last and last < len(self.steps) else heading


def _with_leaders(step: FormattedStep, raw: Any) -> FormattedStep:
    before, after = (tuple(map(str, ids)) for ids in raw)
    return replace(step, leaders_before=before, leaders_after=after)


def _with_results(step: FormattedStep, raw: Any) -> FormattedStep:
    return step if raw is None else replace(step, results=Results.from_encoded(raw))


# Released names.
Told = FormattedStep
