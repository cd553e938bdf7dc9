"""``Counterexample``: its stored form and its text.

A failed check produces one. It is saved as JSON, named by its hash, and can be replayed on the current code,
attached to a grade, or drawn. It prints as::

    counterexample: 2 steps (shrunk from 140)
      1  n1 → n2  Ping(1)  sends n1 Pong(1)
      2  n2 → n1  Pong(1)  raises KeyError

The steps are one of three things:

- A schedule, with all that is needed to reproduce the failure. A lost message is simply never delivered.
- An excerpt of a timed run, with a summary of that run.
- A *unit test*: the calls that a check made to a single node.

A step's number is its position in the run, as in the debugger. An excerpt's numbers therefore have gaps.
"""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import canonical
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports import step_listing
from labkit.reports.formatted_step import FormattedStep, Results
from labkit.reports.run_summary import RunSummary
from labkit.reports.step_listing import STATE_LINES_MAX, key_numbers, select_steps
from labkit.support.interpreter.atomic_file import open_atomic
from labkit.support.state.tables import Comparison

# The labels of the rows in `Counterexample.evidence`, which `labkit.reports.diagnosis` writes.
LEFT_OVER = "left over"
IGNORED = "ignored"

NODE_HARNESS = "by hand"
"""The ``kind`` in the setup of a counterexample that comes from a single-node unit test."""
SHORT_STEPS_MAX = 8
_LABEL_WIDTH = 16


@dataclass(frozen=True, slots=True)
class Counterexample:
    """An invariant violation and the minimized schedule that reproduces it.

    In all methods, `last` limits the steps shown: ``last=3`` selects the final three. An excerpt's final
    steps need not be the important ones, so there it selects the three most relevant.
    """

    check: str
    """The name of the check that failed."""
    rule: str
    """The name of the invariant."""
    what: str
    """A description of the violation."""
    steps: tuple[FormattedStep, ...]
    events: int
    """The length of the original run in steps. An event, such as a delivery, triggers each step."""
    seed: str
    setup: Mapping[str, Any]
    """The JSON values that a replay needs (nodes, clients, options), and the run's "kind" and "summary"."""
    replicas: Comparison | None = field(default=None, compare=False)
    """A comparison of the servers' state at the failure. Not hashed."""
    is_unsafe: bool = field(default=False, compare=False)
    """Whether this is a timed run that violates a safety property. Not hashed."""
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
    def is_short(self) -> bool:
        """Whether there are so few steps that a report should list them all."""
        return len(self.steps) <= SHORT_STEPS_MAX

    @property
    def cycle_start(self) -> int | None:
        """For a livelock, the number of steps before those that repeat forever."""
        start: int | None = self.setup.get("cycle_start")
        return start

    @property
    def duplicate_steps(self) -> dict[int, int]:
        """For each step of a schedule that delivers a duplicate, the number of the first delivery's step."""
        if self.setup.get("kind") != "schedule":
            return {}
        first_deliveries: dict[int, int] = {}  # by message id
        duplicates = {}
        for number, step in enumerate(self.steps, start=1):
            if step.message_id and first_deliveries.setdefault(step.message_id, number) != number:
                duplicates[number] = first_deliveries[step.message_id]
        return duplicates

    @property
    def summary(self) -> list[tuple[str, str]]:
        """The (label, text) rows of a timed run: its minimization, faults and state."""
        return self._run_summary.rows

    @property
    def ranking(self) -> list[int]:
        """For an excerpt, the steps' positions in the run, with the most relevant step first. Else empty."""
        return self._run_summary.ranking

    @property
    def _run_summary(self) -> RunSummary:
        return RunSummary(self.setup.get("summary"))

    # -- selecting steps --

    def numbered(self, last: int | None = None) -> list[tuple[int, FormattedStep]]:
        """Return (number, step) pairs, in order. Notes mark duplicates, and the cycle of a livelock."""
        steps = list(self.steps)
        for number, first in self.duplicate_steps.items():
            steps[number - 1] = _with_note(steps[number - 1], f"DUPLICATE of the message in step {first}")
        if (start := self.cycle_start) is not None:
            steps[-1] = _with_note(steps[-1], f"REPEATS FOREVER: the state is now as before step {start + 1}")
            steps[start] = _with_note(steps[start], "CYCLE starts with this step")
        return select_steps(steps, self.ranking, limit=last).steps

    @property
    def named_steps(self) -> dict[int, str]:
        """Descriptions of the steps that the invariant names, by number: ``{4: "n3 voted for n1"}``."""
        origins = self.replicas.origins if self.replicas else ()
        return {
            number: "; ".join(texts)
            for number, _ in self.numbered()
            if (texts := [origin.text for origin in origins if origin.step == number])
        }

    def key_steps(self, count: int) -> list[tuple[int, FormattedStep]]:
        """Like ``numbered``, for `count` key steps: the symptom, the named steps and the likeliest causes.

        The report of a timed run opens with these, even if the run was shrunk to a schedule. The symptom and
        the named steps are included whatever the `count`, and each named step has a note that says why.
        """
        named = self.named_steps
        is_shrunk_timed_run = self.setup.get("kind") == "schedule" and "pace" in self.setup
        ranked = key_numbers(self.steps, list(named)) if is_shrunk_timed_run else self._run_summary.key_steps
        chosen = {*ranked[:count], *(number for number in ranked if number in named)}
        return [
            (number, _with_note(step, f"▶ {named[number]}") if number in named else step)
            for number, step in self.numbered()
            if number in chosen
        ]

    # -- text --

    def text(self, last: int | None = None) -> str:
        """Format the numbered steps, followed by the summary if the run is timed."""
        rows = [_labelled_row(label, text) for label, text in (*self.evidence, *self.summary)]
        return "\n".join([self.steps_text(last), *rows])

    def steps_text(self, last: int | None = None, details: int = STATE_LINES_MAX) -> str:
        """Format the heading and the steps.

        `details` is the number of lines for each step's state changes. A low one shortens its effects too.
        """
        most_relevant = next((step for _, step in self.numbered(last=1)), None)
        lines = step_listing.listing(self.numbered(last), details, most_relevant)
        return "\n".join([f"  {self.heading(last)}", *lines])

    def heads(self, last: int | None = None) -> list[str]:
        """Return the start of each step's line, which names its input, as in ``n1 → n2  Ping(1)``."""
        return step_listing.heads(self.numbered(last))

    def heading(self, last: int | None = None) -> str:
        """Return the line above the steps, such as ``counterexample: 2 steps (shrunk from 140)``."""
        heading = f"counterexample: {counted(len(self.steps), 'step')}"
        if len(self.steps) < self.events:
            relation = "an excerpt of" if self.is_excerpt else "shrunk from"
            heading += f" ({relation} {self.events:,})"
        if last and last < len(self.steps):
            selection = select_steps(self.steps, self.ranking, limit=last)
            heading += f", showing {selection.description}"
        return heading

    @property
    def key_heading(self) -> str:
        """The line above the key steps.

        A given log's own effects are hidden, and counted here.
        """
        heading = f"key steps of a run of {self.events if self.is_excerpt else len(self.steps):,}"
        if hidden := sum(step.results.background for step in self.steps if step.results):
            return f"{heading} (the excerpt omits the given log's state, and {hidden:,} of its effects)"
        return heading

    # -- storage --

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
        labels = [[step.label, *(line.label for line in step.effects)] for step in self.steps]
        if any(map(any, labels)):
            raw["labels"] = labels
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
                steps = tuple(map(_with_results, steps, raw["results"], strict=True))
            if "leaders" in raw:
                steps = tuple(map(_with_leaders, steps, raw["leaders"], strict=True))
            if "labels" in raw:
                steps = tuple(map(_with_labels, steps, raw["labels"], strict=True))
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


def _labelled_row(label: str, text: str) -> str:
    """Put `text`, which may have several lines, in a column beside its label."""
    indented = text.replace("\n", "\n  " + " " * _LABEL_WIDTH)
    return f"  {label:<{_LABEL_WIDTH}}{indented}"


def _with_note(step: FormattedStep, note: str) -> FormattedStep:
    return replace(step, note="; ".join(filter(None, [note, step.note])))


def _with_leaders(step: FormattedStep, raw: Any) -> FormattedStep:
    before, after = (tuple(map(str, ids)) for ids in raw)
    return replace(step, leaders_before=before, leaders_after=after)


def _with_labels(step: FormattedStep, raw: Any) -> FormattedStep:
    received, *sent = map(str, raw)
    effects = tuple(replace(line, label=label) for line, label in zip(step.effects, sent, strict=True))
    return replace(step, label=received, results=step.results and replace(step.results, effects=effects))


def _with_results(step: FormattedStep, raw: Any) -> FormattedStep:
    return step if raw is None else replace(step, results=Results.from_encoded(raw))
