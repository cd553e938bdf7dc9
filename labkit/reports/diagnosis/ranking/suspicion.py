"""Rank the steps of a failed run by how likely they are to be its cause.

The ranking knows nothing about the protocol. It assumes that rare steps matter: among 900 heartbeats and one
view change, a report should show the view change. To count them, it groups steps by their form.

A step also gains from each of the signs listed below, such as running on a suspect.

Halfway through the run, a suspect's view change scores 2.0 (ON_SUSPECT) + 1.5 (LAST_CHANGE) + 1.5 (half of
RECENT) - ln 1 = 5.0. The heartbeat after it scores 2.0 + 1.5 - ln 900 = -3.3.
"""

import math
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import accumulate
from typing import Any, NamedTuple

from labkit.nodes.plain_data.plain import is_message
from labkit.reports.diagnosis.ranking.subjects import (
    COLLECTIONS,
    NO_VALUES,
    SearchCache,
    Subjects,
    quoted_values,
    strings_in,
)
from labkit.reports.recording.run_step import RunStep, kind_of
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.text import readable

# A step's score is the sum of the weights that apply, minus the logarithm of its form's frequency.
# ``python -m grading.authoring.excerpt_quality`` measures the effect of changing them.
ON_SUSPECT = 2.0
WITH_SUSPECT = 1.0  # another server handles a message from a suspect
CHANGES_SUBJECT = 2.0  # it changes what is stored about a failing key or value
CARRIES_SUBJECT = 1.0  # its message contains such a key or value
NAMED_MESSAGE = 1.5  # it receives or sends a class of message that the failure names
LAST_CHANGE = 1.5  # no later step changes the same attribute
BEFORE_RESTART = 2.5  # a restart reads what it saves, or undoes what it changes
LAST_RECEIPT = 1.0  # no later step of the node receives the same class of message
UNTIMELY = 2.0  # it acts on a duplicated or late message
NOT_IDEMPOTENT = 3.0  # a duplicate changes the state again
INTERRUPTED = 1.0  # it is a restart, or a crash cuts it short
RECENT = 3.0  # in full for the last step, and not at all for the first
INHERITED = 0.5
"""If the step at the other end of a message scores higher, a step gains this fraction of the difference."""


class Suspicion:
    """Scores the servers' steps up to `horizon`, the last step that can have contributed to the failure.

    In the `moves`, a node gains or loses a value that the failure is about.
    """

    def __init__(
        self,
        steps: Sequence[RunStep],
        servers: frozenset[str],
        suspects: frozenset[str],
        subjects: Subjects,
        horizon: RunStep,
        moves: Collection[RunStep],
    ) -> None:
        server_steps = [step for step in steps[: horizon.number] if step.node in servers]
        snapshots = set(_inexact_snapshots(server_steps))
        self.candidates = [step for step in server_steps if _may_be_cause(step) or step in snapshots]
        self.suspects = suspects or servers
        self._mentions = Mentions(subjects)
        self._failure_words = frozenset(re.findall(r"\w+", subjects.failure_message))
        self.forms = {step: form_of(step, step in moves) for step in self.candidates}
        self._form_counts = Counter(self.forms.values())
        self._last_changes = self._find_last_changes()
        self._last_receipts = self._find_last_receipts()
        self._before_restarts = self._find_before_restarts()
        self._recency = self._find_recency()

    def queue(self) -> SuspiciousSteps:
        """Return a new queue of the steps with the best scores."""
        scores = _spread_along_messages({step: self._score(step) for step in self.candidates})
        return SuspiciousSteps(scores, self.forms)

    def _score(self, step: RunStep) -> float:
        form = self.forms[step]
        signs = [
            (CHANGES_SUBJECT, form.moves_subject or self._changes_subject(step)),
            (CARRIES_SUBJECT, bool(self._mentions.within(step.visible_event.data))),
            (NAMED_MESSAGE, bool(self._failure_words & {form.trigger, *form.effects})),
            (LAST_CHANGE, step in self._last_changes),
            (BEFORE_RESTART, step in self._before_restarts),
            (LAST_RECEIPT, step in self._last_receipts),
            (UNTIMELY, _is_untimely(step) and bool(form.changed or form.effects)),
            (NOT_IDEMPOTENT, _is_duplicate(step) and bool(form.changed)),
            (INTERRUPTED, step.crashes or step.is_restart),
        ]
        score = self._suspect_weight(step) + sum(weight for weight, applies in signs if applies)
        return score + RECENT * self._recency[step] - math.log(self._form_counts[form])

    def _suspect_weight(self, step: RunStep) -> float:
        """Return the weight for how directly the step involves a suspect."""
        if step.node in self.suspects:
            return ON_SUSPECT
        if any(arrival.event.peer in self.suspects for arrival in step.arrivals):
            return WITH_SUSPECT
        return 0.0

    def _changes_subject(self, step: RunStep) -> bool:
        """Whether the step changed what its node stores about the failing keys and values."""
        return any(
            self._mentions.within(step.attributes_before.get(name))
            != self._mentions.within(step.attributes_after[name])
            for name in self.forms[step].changed
        )

    def _find_recency(self) -> dict[RunStep, float]:
        """Say how late in the run each step is, from about 0 to 1.

        All steps of one form together advance the scale as much as one unique step does. So a view change
        still counts as recent after hundreds of heartbeats.
        """
        totals = list(accumulate(1 / self._form_counts[form] for form in self.forms.values()))
        return {step: total / totals[-1] for step, total in zip(self.candidates, totals, strict=True)}

    def _find_last_changes(self) -> set[RunStep]:
        """Return the steps that last changed each attribute of each server."""
        last_changes = {}
        for step, form in self.forms.items():
            for attribute in form.changed:
                last_changes[step.node, attribute] = step
        return set(last_changes.values())

    def _find_before_restarts(self) -> set[RunStep]:
        """Return the steps whose saves each server's last restart read, or whose changes it undid."""
        last_restarts = {step.node: step for step in self.candidates if step.is_restart}
        last_writes = {}
        for step in self.candidates:
            restart = last_restarts.get(step.node)
            if restart and step.number < restart.number:
                undone = self.forms[step].changed & self.forms[restart].changed
                for name in (*_saved_by(step), *undone):
                    last_writes[step.node, name] = step
        return set(last_writes.values())

    def _find_last_receipts(self) -> set[RunStep]:
        """Return the steps in which each server last received each class of message."""
        receipts = (step for step in self.candidates if step.visible_event.kind in ("deliver", "apply"))
        last_receipts = {(step.node, self.forms[step].trigger): step for step in receipts}
        return set(last_receipts.values())


def _may_be_cause(step: RunStep) -> bool:
    """Rule out a node's first boot, and the steps that only drive a replicated log that the lab supplies."""
    return not step.is_first_boot and not step.is_background and not step.only_submits


def _inexact_snapshots(steps: Sequence[RunStep]) -> Iterator[RunStep]:
    """Yield the steps in which such a log saved a snapshot, if a restart from it changed the node's state."""
    latest_saves: dict[str, RunStep] = {}
    for step in steps:
        if step.is_restart and step.node in latest_saves and not step.keeps_attributes:
            yield latest_saves[step.node]
        if step.snapshot_save:
            latest_saves[step.node] = step


def _spread_along_messages(scores: dict[RunStep, float]) -> dict[RunStep, float]:
    """Raise the scores at both ends of a message, so that a transfer is shown with its delivery."""
    spread = {}
    for step, score in scores.items():
        linked = list(step.deliveries)
        if step.event.kind == "deliver" and step.cause:
            linked.append(step.cause)
        best = max((scores[other] for other in linked if other in scores), default=score)
        spread[step] = score + INHERITED * max(0, best - score)
    return spread


def _is_untimely(step: RunStep) -> bool:
    """Whether the step handles a message that was duplicated, delayed or held back."""
    return any(arrival.is_duplicate or arrival.is_late for arrival in step.arrivals)


def _is_duplicate(step: RunStep) -> bool:
    """Whether the step handles a message, or applies a log entry, for the second time."""
    is_duplicate = any(arrival.is_duplicate for arrival in step.arrivals)
    return is_duplicate or any(applied.earlier for applied in step.main_entries)


def _saved_by(step: RunStep) -> Iterator[str]:
    """Yield the names of the fields that the step writes to storage."""
    for effect in (*step.effects, step.snapshot_save):
        if effect and effect.kind == "save":
            yield from effect.data


# -- Finding the failure's keys and values in messages and states ----------------------------------

STORED_MAX = 400
"""A value under a key is compared by a text of at most this length."""
NEVER_MATCHES = "(?!)"


class Mentions:
    """Searches for the strings in the failing operations and in the failure message.

    ``Suspicion`` compares the mentions before and after a step, to see whether the step touched them. If the
    failing operation appends "b;" to the key "x", then ``{"x": "a;b;", "y": "c;"}`` has three mentions: the
    words "x" and "b;", and the pair of "x" and the text of its value. The pair changes whenever that value
    does.
    """

    def __init__(self, subjects: Subjects) -> None:
        arguments = [(operation.key, operation.value) for operation in subjects.operations]
        values = (*arguments, *subjects.values, *quoted_values(subjects.failure_message))
        self._words = frozenset(strings_in(values)) - {""}

        longest_first = sorted(self._words, key=lambda word: (-len(word), word))
        any_word = "|".join(map(re.escape, longest_first)) or NEVER_MATCHES
        # Match whole words only: "x" in "x=1", but not in "xy". Anything may follow a word that ends in a
        # separator, so "a;" matches in "a;b;".
        self._pattern = re.compile(rf"(?<!\w)({any_word})(?:(?<=\W)|(?!\w))")
        self._cache: SearchCache = {}

    def within(self, value: Any) -> frozenset[Any]:
        """Return the mentions in `value`, as words, or as (key, the value under that key)."""
        if not isinstance(value, (str, *COLLECTIONS)) and not is_message(value):
            return NO_VALUES
        if id(value) not in self._cache:
            self._cache[id(value)] = value, self._search(value)
        _, mentions = self._cache[id(value)]
        return mentions

    def _search(self, value: Any) -> frozenset[Any]:
        if isinstance(value, str):
            return frozenset(self._pattern.findall(value))
        if isinstance(value, dict | FrozenDict):
            stored = {(key, readable(value[key], STORED_MAX)) for key in self._words if key in value}
            return NO_VALUES.union(stored, *map(self.within, value), *map(self.within, value.values()))
        if is_message(value):
            fields = [getattr(value, name) for name in value.__message_fields__]
            return NO_VALUES.union(*map(self.within, fields))
        if self._is_key_and_value(value):
            key, item = value
            return frozenset([(key, readable(item, STORED_MAX))])
        return NO_VALUES.union(*map(self.within, value))

    def _is_key_and_value(self, value: Any) -> bool:
        is_pair = type(value) is tuple and len(value) == 2
        return is_pair and type(value[0]) is str and value[0] in self._words


# -- Choosing the best steps without repetition ----------------------------------------------------

# These are subtracted for each step that is already chosen and has the same form, changes or trigger.
SAME_FORM = 2.0
SAME_CHANGES = 0.7
SAME_TRIGGER = 0.4
GAIN_MIN = 0.0
"""A step's *gain* is its score minus the SAME_... penalties. Below this, it is routine or repetitive."""
CANDIDATES_MAX = 400
CANDIDATES_PER_FORM = 3


class Form(NamedTuple):
    """The kind of action in a step, without the values involved."""

    trigger: str
    """The kind of input, such as a message's class."""
    changed: frozenset[str]
    """The names of the changed attributes."""
    effects: frozenset[str]
    """The kinds of effect."""
    has_losses: bool
    moves_subject: bool
    """Among 200 sales, that of the seat which was sold twice is rare."""


def form_of(step: RunStep, moves_subject: bool) -> Form:
    return Form(
        trigger=step.trigger,
        changed=step.changed,
        effects=frozenset(kind_of(effect) for effect in step.effects if effect.kind != "apply"),
        has_losses=bool(step.lost),
        moves_subject=moves_subject,
    )


class SuspiciousSteps:
    """A priority queue of steps, in which a step loses priority if it resembles those already chosen.

    Steps are compared by their ``Form``. Suppose that two votes of the same form score 6.0 and 5.5, and a
    restart scores 4.0. Once the first vote is chosen, the second loses all three penalties above, so the
    restart is next.
    """

    def __init__(self, scores: dict[RunStep, float], forms: dict[RunStep, Form]) -> None:
        self._scores = {step: scores[step] for step in _best_of_each_form(scores, forms)}
        self._forms = forms

    def pop_best(self, chosen: Sequence[RunStep]) -> RunStep | None:
        """Remove and return the step that adds most to `chosen`, or None if no step adds enough."""
        chosen_forms = [self._forms[step] for step in chosen if step in self._forms]

        def gain(step: RunStep) -> float:
            return self._scores[step] - _redundancy(self._forms[step], chosen_forms)

        best = max(self._scores, key=gain, default=None)
        if best is None or gain(best) < GAIN_MIN:
            return None
        del self._scores[best]
        return best


def _best_of_each_form(scores: dict[RunStep, float], forms: dict[RunStep, Form]) -> list[RunStep]:
    """Return the few best steps of each form, so that routine does not crowd out the other forms."""
    taken = Counter[Form]()
    best = []
    for step in sorted(scores, key=lambda step: -scores[step]):
        taken[forms[step]] += 1
        if taken[forms[step]] <= CANDIDATES_PER_FORM:
            best.append(step)
    return best[:CANDIDATES_MAX]


def _redundancy(form: Form, chosen: Sequence[Form]) -> float:
    """Return the penalty for resembling the steps that are already chosen."""
    same_changes = sum(other.changed == form.changed for other in chosen) if form.changed else 0
    same_trigger = sum(other.trigger == form.trigger for other in chosen)
    return SAME_FORM * chosen.count(form) + SAME_CHANGES * same_changes + SAME_TRIGGER * same_trigger
