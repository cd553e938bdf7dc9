"""Counterexamples: a violated invariant and a minimized schedule that reproduces it.

A *schedule* is a list of steps, each of which is one handler call: ``start`` (a restart), ``deliver``,
``timer`` or ``invoke``. It has no timestamps, and a lost message is simply never delivered. A counterexample
is serialized as canonical JSON and named by its hash. It can be replayed on the current code, attached to a
grade, or drawn.
"""

from __future__ import annotations

import hashlib
import json
import re
import textwrap
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from labkit.nodes.atomic_file import open_atomic
from labkit.nodes.fast_init import fast_init
from labkit.nodes.formatting import Change, Sending, as_words, difference, is_long
from labkit.nodes.legacy_text import read_result
from labkit.nodes.message import NodeId, canonical, decode, encode
from labkit.nodes.plain import counted
from labkit.state.tables import Comparison
from labkit.state.text import VALUE_MAX, brief, cut, short_form_of

LINE_MAX, DETAILS_MAX = 100, 3
"""The maximum line width, and the maximum number of lines for the results of one step."""
HEAD_MAX = 120
"""The width at which a step is wrapped."""
MINIMIZED, FAULTS, LAST_PROGRESS, FINAL_STATE = "minimized", "faults", "last progress", "final state"
"""The labels of the rows in a counterexample's summary."""
STATE_THEN = "state then"
"""The label of the row that replaces FINAL_STATE for a message storm: the state when its cycle began."""
NODE_HARNESS = "by hand"
"""The ``kind`` in the setup of a counterexample that comes from a single-node unit test."""


@fast_init
@dataclass(frozen=True, slots=True)
class Step:
    """One handler call at `node`.

    If `cut` is set, the node crashes after the handler's first `cut` effects, such as sends and saves.
    """

    kind: str
    node: NodeId
    source: NodeId | None = None
    data: Any = None
    cut: int | None = None

    def __str__(self) -> str:
        return self.text()

    def text(self, *, is_timed: bool = False) -> str:
        """Describe the step. Unless the run has a clock (`is_timed`), a crashed node restarts at once."""
        restarts = "" if is_timed else " and restarts"
        crash = "" if self.cut is None else f", crashes after {counted(self.cut, 'effect')}{restarts}"
        if self.kind == "start" and is_timed:
            return f"{self.node} {'restarts' if self.data is None else 'starts'}{crash}"
        if self.kind == "start" and self.data:
            return f"{self.node} starts with {', '.join(f'{k} = {brief(v)}' for k, v in self.data)}"
        if self.kind == "start":
            return f"{self.node} crashes and restarts{crash}"
        if self.kind == "deliver":
            return f"{self.source} → {self.node}  {brief(self.data)}{crash}"
        if self.kind == "invoke":
            f, *given = self.data
            arguments = ", ".join(cut(short_form_of(v) or repr(v), LINE_MAX) for v in given if v is not None)
            return f"{self.node} {f}({arguments}){crash}"
        return f"{self.node}'s timer {self.data!r} fires{crash}"


@dataclass(frozen=True, slots=True)
class FormattedStep:
    """A step annotated for a report: its state changes, sent messages, a note and, if known, its time."""

    step: Step
    changes: tuple[Change, ...] = ()
    sent: tuple[str, ...] = ()
    note: str = ""
    at_ms: float | None = None
    printed: tuple[str, ...] = field(default=(), compare=False)
    """The handler's output. It is not serialized, so a ``print`` cannot change a counterexample's hash."""
    number: int | None = None
    """In an excerpt of a timed run, the step's position in the whole run."""
    leaders_before: tuple[NodeId, ...] = field(default=(), compare=False)
    leaders_after: tuple[NodeId, ...] = field(default=(), compare=False)
    """The nodes that declare that they lead. Like ``Counterexample.replicas``, these are not hashed."""

    def __str__(self) -> str:
        return self.step.text(is_timed=self.number is not None) + self.when

    @property
    def when(self) -> str:
        """The step's time and position in the run, formatted as a suffix, or "" if the time is unknown."""
        position = "" if self.number is None else f" (step {self.number})"
        return "" if self.at_ms is None else f", at {self.at_ms:g} ms{position}"

    @property
    def sendings(self) -> list[Sending]:
        """The items of ``sent`` that describe messages. In a timed run, it also lists other effects."""
        return [one for one in self.sent if isinstance(one, Sending)]

    @property
    def news(self) -> list[Change]:
        """The state changes, except those that repeat a message or operation already shown for this step."""
        shown = " ".join([str(self.step), *self.sent])
        return [change for change in self.changes if not _is_repeated(change[2], shown)]

    @property
    def only_counts(self) -> bool:
        """Whether the step has no other result than a change of numbers."""
        is_silent = not (self.sent or self.note or self.printed)
        return (
            is_silent
            and bool(self.changes)
            and all(old.isdigit() and new.isdigit() for _, old, new in self.changes)
        )

    @property
    def details(self) -> list[str]:
        """The step's results as text: state changes, sent messages and the note."""
        results, note = [*map(as_words, self.news), *self.sent], [self.note] if self.note else []
        # In a timed run, the note describes faults, which explain the other results.
        return results + note if self.number is None else note + results

    def encoded(self) -> list[Any]:
        """Serialize the step to JSON values. The time and the number are left out if they are unknown."""
        step = self.step
        call = [step.kind, step.node, step.source, encode(step.data), step.cut]
        results = [[list(change) for change in self.changes], list(map(str, self.sent)), self.note]
        position = [value for value in (self.at_ms, self.number) if value is not None]
        return call + results + position

    @classmethod
    def from_encoded(cls, raw: Any, classes: Mapping[str, type]) -> FormattedStep:
        """Rebuild a step from the output of ``encoded``."""
        kind, node, source, data, effects, changes, sent, note, *position = raw
        return cls(
            Step(kind, node, source, decode(data, classes), effects),
            changes=tuple((name, before, after) for name, before, after in changes),
            sent=tuple(map(read_result, sent)),
            note=note,
            at_ms=position[0] if position else None,
            number=position[1] if len(position) > 1 else None,
        )


def _is_repeated(value: str, shown: str) -> bool:
    """Return whether `value` is a message or operation that already appears in the text `shown`."""
    return bool(re.match(r"(\w+: )?\w+\(", value)) and value.split(": ", 1)[-1] in shown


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

    @property
    def schedule(self) -> tuple[Step, ...]:
        """The steps without their annotations, for a replay."""
        return tuple(formatted.step for formatted in self.steps)

    @property
    def is_unit_test(self) -> bool:
        """Whether the steps are calls of one node in a ``node_harness``, rather than a run of a system."""
        return self.setup.get("kind") == NODE_HARNESS

    @property
    def name(self) -> str:
        """The first 8 hex digits of the counterexample's hash. Pass this name to ``replay``."""
        return hashlib.sha256(canonical(self._hashed_part()).encode()).hexdigest()[:8]

    def encoded(self) -> dict[str, Any]:
        """Serialize the counterexample to JSON values."""
        raw = self._hashed_part()
        if self.replicas:
            raw["replicas"] = self.replicas.encoded()
        if self.is_unsafe:
            raw["unsafe"] = True
        if any(step.leaders_before or step.leaders_after for step in self.steps):
            raw["leaders"] = [[list(step.leaders_before), list(step.leaders_after)] for step in self.steps]
        return raw

    def _hashed_part(self) -> dict[str, Any]:
        return {
            "check": self.check, "rule": self.rule, "what": self.what, "events": self.events,
            "seed": self.seed, "setup": dict(self.setup), "steps": [step.encoded() for step in self.steps],
        }  # fmt: skip

    @classmethod
    def from_encoded(cls, raw: Any, classes: Mapping[str, type]) -> Counterexample:
        """Rebuild a counterexample from the output of ``encoded``. Raise ValueError if `raw` is malformed."""
        try:
            steps = tuple(FormattedStep.from_encoded(step, classes) for step in raw["steps"])
            if "leaders" in raw:
                steps = tuple(map(_with_leaders, steps, raw["leaders"]))
            rest = {name: raw[name] for name in ("check", "rule", "what", "events", "seed", "setup")}
            replicas = Comparison.from_encoded(raw["replicas"]) if "replicas" in raw else None
        except (KeyError, TypeError, ValueError) as error:
            raise ValueError(f"this is not a counterexample for this lab: {error}") from error
        return cls(steps=steps, replicas=replicas, is_unsafe="unsafe" in raw, **rest)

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
        rows = (f"  {label:<16}" + text.replace("\n", "\n" + " " * 18) for label, text in self.summary)
        return "\n".join([self.steps_text(last), *rows])

    def steps_text(self, last: int | None = None, details: int = DETAILS_MAX) -> str:
        """Format all steps, or only the final `last` steps.

        A step's state changes are shortened if its results take up more than `details` extra lines.
        """
        heads = self.heads(last)
        width = min(40, max(map(len, heads), default=0))
        lines = [f"  {self.heading(last)}"]
        numbered = self.numbered(last)
        for place, ((number, formatted), head) in enumerate(zip(numbered, heads, strict=True)):
            shorter = _with_references(formatted, numbered[place + 1 :])
            lines += _lines(f"  {number:>3}  {head}", shorter, width, details)
            lines += [f"         printed: {line}" for line in formatted.printed]
        return "\n".join(lines)

    def heads(self, last: int | None = None) -> list[str]:
        """Return the first line of each step's description.

        A long message is shown as a diff against the previous long message of the same class.
        """
        heads, latest = [], dict[type, tuple[int, Any]]()
        for number, formatted in self.numbered(last):
            head, message = str(formatted), formatted.step.data
            if formatted.step.kind == "deliver" and is_long(message):
                if earlier := latest.get(type(message)):
                    changed = difference(message, earlier[1])
                    text = f"{type(message).__name__} as in {earlier[0]}{', but ' * bool(changed)}{changed}"
                    if len(changed) <= VALUE_MAX or brief(message) == brief(earlier[1]):
                        head = head.replace(brief(message), cut(text, 2 * VALUE_MAX), 1)
                latest[type(message)] = number, message
            heads.append(head)
        return heads

    @property
    def summary(self) -> list[tuple[str, str]]:
        """The (label, text) rows of a timed run: minimization, faults, last progress and final state."""
        known = self.setup.get("summary")
        if not isinstance(known, dict):
            return []
        rows = [
            (MINIMIZED, known.get("minimized")),
            (FAULTS, "\n".join(map(str, known.get("faults", ()))) or "none"),
            (LAST_PROGRESS, known.get("progress")),
            (FINAL_STATE, "\n".join(map(str, known.get("state", ())))),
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
            how = "shrunk from" if self.setup.get("kind", "schedule") == "schedule" else "an excerpt of"
            heading += f" ({how} {self.events:,})"
        shown = f"the {last} most relevant" if self.ranking else f"the last {last}"
        if ticks := self._counting_ticks(last):
            omitted = "1 tick that only counts" if len(ticks) == 1 else f"{len(ticks)} ticks that only count"
            shown = f"the last {len(self.numbered(last))}, without {omitted}"
        return f"{heading}, showing {shown}" if last and last < len(self.steps) else heading


def _with_leaders(step: FormattedStep, raw: Any) -> FormattedStep:
    before, after = (tuple(map(str, ids)) for ids in raw)
    return replace(step, leaders_before=before, leaders_after=after)


def _with_references(formatted: FormattedStep, later: list[tuple[int, FormattedStep]]) -> FormattedStep:
    """Replace each long sent message by the number of a later step that shows its delivery."""

    def shortened(one: str) -> str:
        if isinstance(one, Sending) and len(one.message) > VALUE_MAX // 2:
            for number, step in ((number, other.step) for number, other in later):
                is_addressed = step.source == formatted.step.node and step.node in one.peers
                if is_addressed and brief(step.data) == one.message:
                    return one.replace(one.message, f"{type(step.data).__name__} (see {number})")
        return one

    sent = tuple(map(shortened, formatted.sent))
    return replace(formatted, changes=tuple(formatted.news), sent=sent)


def _lines(head: str, formatted: FormattedStep, width: int, details: int) -> list[str]:
    """Format a step on one line if it fits; otherwise wrap its results onto more lines.

    The last state changes are left out if the results need more than `details` lines. Messages never are.
    """
    joined = "; ".join(formatted.details)
    if len(head) <= width + 7 and len(joined) + width <= LINE_MAX:
        return [f"{head:<{width + 9}}{joined}".rstrip()]
    margin, news = " " * 9, formatted.news

    def wrapped(count: int) -> list[str]:
        shown = (
            news
            if len(news) <= count + 1
            else [*news[:count], ("…", "", f"{len(news) - count} more changes")]
        )
        joined = "; ".join(replace(formatted, changes=tuple(shown)).details)
        return textwrap.wrap(joined, HEAD_MAX, initial_indent=margin, subsequent_indent=margin)

    room = max(details, len(wrapped(1)))
    lines = next(one for one in map(wrapped, range(len(news) + 1, 0, -1)) if len(one) <= room)
    return [*textwrap.wrap(head, HEAD_MAX, subsequent_indent=margin + "    ", break_on_hyphens=False), *lines]


# Released names.
Told = FormattedStep
