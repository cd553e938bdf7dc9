"""One step of a counterexample, with the text that a report shows for it::

    n1 → n2  Ping(1), at 12 ms    text(): the call, which is a ScheduleStep, and its time
    sends n1 Pong(1)              effect_texts: the handler's effects
    state: count 0→1              state_text(): the changes to the node's attributes

Steps are saved as JSON. A *legacy* step is one that an earlier version of the kit saved, without ``Results``.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.text import wording
from labkit.reports.effect_lines import EFFECTS_MAX, EffectLine, shortened
from labkit.reports.formatting import ChangeSummary, ChangeText, as_words
from labkit.reports.legacy_text import legacy_effects_note, legacy_line, read_result
from labkit.reports.message_labels import message_label


@dataclass(frozen=True, slots=True)
class Results:
    """A step's effects in order, and counts of what is not shown.

    The last two fields concern a given log.
    """

    effects: tuple[EffectLine, ...]
    hidden_changes: int | None
    """The number of state changes that are not listed, or None if the state was not recorded."""
    message_id: int = 0
    """For a delivery in a run, the id under which the message was sent."""
    applied_entries_text: str = ""
    """A text such as "applies 2 log entries", shown instead of the message or timer that the log handled."""
    background: int = 0
    """The number of a given log's own effects, which are not among `effects`."""

    def no_effects_note(self, *, has_changes: bool, crashes: bool) -> str:
        """Return the words for a step that has nothing else to show, or ""."""
        if self.effects:
            return ""
        if self.hidden_changes is None:
            return wording.NO_EFFECTS_OR_STATE
        if has_changes or self.hidden_changes or crashes:
            return ""
        if self.applied_entries_text:
            return wording.NO_EFFECT
        return wording.ONLY_BACKGROUND if self.background else wording.NOTHING

    def encoded(self) -> list[Any]:
        """Serialize the results to JSON values."""
        lines = [line.encoded() for line in self.effects]
        return [lines, self.hidden_changes, self.message_id, self.applied_entries_text, self.background]

    @classmethod
    def from_encoded(cls, raw: Any) -> Results:
        """Rebuild the results from the output of ``encoded``."""
        lines, hidden, message_id, applied_entries_text, background = raw
        effects = tuple(map(EffectLine.from_encoded, lines))
        return cls(
            effects,
            hidden_changes=None if hidden is None else int(hidden),
            message_id=int(message_id),
            applied_entries_text=str(applied_entries_text),
            background=int(background),
        )


@dataclass(frozen=True, slots=True)
class FormattedStep:
    """A step annotated for a report: its state changes, its effects, a note and, if known, its time.

    Read the effects through ``effects``. It takes them from `results` or, in a legacy step, from `sent`.
    """

    step: ScheduleStep
    changes: tuple[ChangeText, ...] = ()
    """Each is (attribute, before, after) as text, such as ("term", "1", "2")."""
    sent: tuple[str, ...] = ()
    """The sends in the legacy format, such as "sends n1 Ack(3)". A legacy `note` may name other effects."""
    note: str = ""
    at_ms: float | None = None
    printed: tuple[str, ...] = field(default=(), compare=False)
    """The handler's output. It is not serialized, so a ``print`` cannot change a counterexample's hash."""
    number: int | None = None
    """The step's position in the whole run, if it ``is_in_excerpt``."""
    leaders_before: tuple[NodeId, ...] = field(default=(), compare=False)
    leaders_after: tuple[NodeId, ...] = field(default=(), compare=False)
    """The nodes that declare that they lead. Like ``Counterexample.replicas``, these are not hashed."""
    results: Results | None = None
    label: str = field(default="", compare=False)
    """The delivered message's label, for a reader that lacks its class. Not hashed."""

    @classmethod
    def of(
        cls,
        step: ScheduleStep,
        effects: Sequence[EffectLine],
        state: ChangeSummary | None,
        message_id: int = 0,
        *,
        application: str = "",
        background: int = 0,
        at_ms: float | None = None,
        number: int | None = None,
    ) -> FormattedStep:
        """Annotate a step with all its `effects`. `state` is None if the node's state was not recorded.

        `application` becomes ``Results.applied_entries_text``, and `background` ``Results.background``.
        """
        has_room = len(effects) <= EFFECTS_MAX
        lines = tuple(effects if has_room else shortened(effects, EFFECTS_MAX - 1))
        return cls(
            step,
            changes=state.listed if state else (),
            sent=tuple(line.text for line in lines if line.kind == "send"),
            results=Results(lines, state.hidden if state else None, message_id, application, background),
            at_ms=at_ms,
            number=number,
            label=message_label(step.message),
        )

    def __str__(self) -> str:
        return self.text()

    def text(self, message: str = "") -> str:
        """Describe the handler call and its time. `message` replaces the text of a delivered message."""
        if self.application:
            crash = wording.CRASHES_IN_HANDLER if self._crashes else ""
            return f"{self.step.node} {self.application}{crash}{self.when}"
        return self.step.text(is_timed=self.is_in_excerpt, message=message) + self.when

    @property
    def _crashes(self) -> bool:
        """Whether the node crashes in this handler. ``cut`` is the number of effects before the crash."""
        return self.step.cut is not None

    @property
    def is_in_excerpt(self) -> bool:
        """Whether the step is from a timed run. Reports show only an excerpt of those."""
        return self.number is not None

    @property
    def when(self) -> str:
        """The step's time, formatted as a suffix, or "" if the time is unknown."""
        if self.at_ms is None:
            return ""
        return f", at {self.at_ms:.12g} ms"

    @property
    def application(self) -> str:
        """A shortcut for ``results.applied_entries_text``. It is "" unless the step applies log entries."""
        return self.results.applied_entries_text if self.results else ""

    @property
    def records_state(self) -> bool:
        """Whether the node's state was recorded, so that a step without `changes` made none."""
        return self.results is not None and self.results.hidden_changes is not None

    @property
    def message_id(self) -> int:
        """The id of the delivered message, or 0 if it is unknown."""
        return self.results.message_id if self.results else 0

    @property
    def effects(self) -> tuple[EffectLine, ...]:
        """The step's effects, in order if it has `results`."""
        if self.results:
            return self.results.effects
        return tuple(map(legacy_line, self.sent))

    @property
    def sendings(self) -> list[EffectLine]:
        """The subset of ``effects`` that send a message."""
        return [line for line in self.effects if line.peers]

    @property
    def missing_effects_note(self) -> str:
        """A remark that precedes or replaces the effects: that there are none, or that some are unknown."""
        if self.results is None:
            return legacy_effects_note(self.sent, self.note, has_changes=bool(self.changes))
        return self.results.no_effects_note(has_changes=bool(self.changes), crashes=self._crashes)

    @property
    def effect_texts(self) -> list[str]:
        """The ``effects`` as lines of a report, with the notes before and after them."""
        texts = [self.missing_effects_note, *(line.text for line in self.effects), self.note]
        return [text for text in texts if text]

    def change_texts(self, limit: int | None = None) -> list[str]:
        """Return a line for each of the first `limit` state changes, and a count of the others."""
        texts = [as_words(change) for change in self.changes[:limit]]
        hidden = len(self.changes) - len(texts)
        if self.results:
            hidden += self.results.hidden_changes or 0
        if hidden and self.step.is_first_start and not texts:
            return [wording.initializes(hidden)]
        if hidden:
            texts.append(wording.changes_left_out(hidden))
        return texts

    def state_text(self, limit: int) -> str:
        """Return the ``change_texts`` as one labelled text, or "" if there are none."""
        is_batch = any(line.kind == "apply" for line in self.effects)
        label = "state after all the entries" if is_batch else "state"
        texts = self.change_texts(limit)
        if not texts:
            return ""
        return f"{label}: {'; '.join(texts)}"

    @property
    def details(self) -> list[str]:
        """All lines about the step's results: its state changes, and then its effects."""
        return self.change_texts() + self.effect_texts

    @property
    def only_counts(self) -> bool:
        """Whether the step does no more than to change numbers and set timers."""
        if self.note or self.printed or not self.changes:
            return False
        only_sets_timers = all(line.kind == "set_timer" for line in self.effects)
        return only_sets_timers and all(old.isdigit() and new.isdigit() for _, old, new in self.changes)

    def encoded(self) -> list[Any]:
        """Serialize the legacy fields to JSON values. ``Counterexample`` stores the results and leaders.

        An unknown time or number is left out, as in::

            ["timer", "n1", None, "election", None, [["term", "1", "2"]], ["sends n2 Vote(2)"], ""]
        """
        step = self.step
        call = [step.kind, step.node, step.source, encode(step.data), step.cut]
        texts = [[list(change) for change in self.changes], list(map(str, self.sent)), self.note]
        position = [value for value in (self.at_ms, self.number) if value is not None]
        return call + texts + position

    @classmethod
    def from_encoded(cls, raw: Any, classes: Mapping[str, type]) -> FormattedStep:
        """Rebuild a step from the output of ``encoded``."""
        kind, node, source, data, crash_after, changes, sent, note, *position = raw

        texts = [kind, node, note, *chain.from_iterable(changes)]
        if source is not None:
            texts.append(source)
        numbers = list(position)
        if crash_after is not None:
            numbers.append(crash_after)
        if not (_have_types(texts, str) and _have_types(numbers, int, float)):
            raise ValueError("a step has a field of the wrong type")

        return cls(
            ScheduleStep(kind, node, source, decode(data, classes), cut=crash_after),
            changes=tuple((name, before, after) for name, before, after in changes),
            sent=tuple(map(read_result, sent)),
            note=note,
            at_ms=position[0] if position else None,
            number=position[1] if len(position) > 1 else None,
        )


def _have_types(values: Sequence[object], *types: type) -> bool:
    return all(type(value) in types for value in values)
