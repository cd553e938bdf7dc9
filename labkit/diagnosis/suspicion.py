"""Rank the steps (handler calls) of a failed run by how likely they are to be its cause.

The ranking knows nothing about the protocol. It assumes that rare steps matter: among 900 heartbeats and one
view change, a report should show the view change. To count them, it groups steps by their ``Form``: the kind
of input, the attributes changed and the kinds of effect.

A step also gains from each of the signs listed below, such as running on a *suspect*: a server that the
failure names, or that handled one of the operations involved.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from labkit.diagnosis.mentions import Mentions
from labkit.diagnosis.run_step import RunStep, interleaved, kind_of
from labkit.diagnosis.subjects import Subjects

# A step's score is the sum of the weights that apply, minus the logarithm of its form's frequency.
# ``python -m grading.authoring.excerpt_quality`` measures the effect of changing them.
ON_SUSPECT = 2.0
WITH_SUSPECT = 1.0  # another server handles a message from a suspect
CHANGES_SUBJECT = 2.0  # it changes what is stored about a failing key or value
CARRIES_SUBJECT = 1.0  # its message contains such a key or value
NAMED_MESSAGE = 1.5  # it receives or sends a class of message that the failure names
LAST_CHANGE = 1.5  # no later step changes the same attribute
LAST_SAVE = 2.5  # a restart reads what it saves
LAST_RECEIPT = 1.0  # no later step of the node receives the same class of message
UNTIMELY = 2.0  # it acts on a duplicated or late message
NOT_IDEMPOTENT = 3.0  # a duplicate changes the state again
INTERRUPTED = 1.0  # it is a restart, or a crash cuts it short
RECENT = 3.0  # in full for the last step, and not at all for the first
# These are subtracted for each step that is already chosen and has the same form, changes or trigger.
SAME_FORM = 2.0
SAME_CHANGES = 0.7
SAME_TRIGGER = 0.4
INHERITED = 0.5
"""The share by which a step catches up with the score of its cause, or of a step that it caused."""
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


class SuspiciousSteps:
    """A priority queue of steps, in which a step loses priority if it resembles those already chosen."""

    def __init__(self, scores: dict[RunStep, float], forms: dict[RunStep, Form]) -> None:
        self._scores = scores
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


class Suspicion:
    """Scores the servers' steps up to `horizon`, the last step that can have contributed to the failure."""

    def __init__(
        self,
        steps: Sequence[RunStep],
        servers: frozenset[str],
        suspects: frozenset[str],
        subjects: Subjects,
        horizon: RunStep,
    ) -> None:
        server_steps = (step for step in steps[: horizon.number] if step.node in servers)
        self.steps = [step for step in server_steps if _may_be_cause(step)]
        self._suspects = suspects or servers
        self._horizon = horizon
        self._mentions = Mentions(subjects)
        self._failure_words = frozenset(re.findall(r"\w+", subjects.failure_message))
        self._forms = {step: _form(step) for step in self.steps}
        self._form_counts = Counter(self._forms.values())
        self._last_changes = self._find_last_changes()
        self._last_receipts = self._find_last_receipts()
        self._last_saves = self._find_last_saves()
        self._recency = self._find_recency()

    def queue(self) -> SuspiciousSteps:
        """Return a new queue of the steps with the best scores."""
        scores = _spread_along_messages({step: self._score(step) for step in self.steps})
        best_scores = {step: scores[step] for step in self._best_of_each_form(scores)}
        return SuspiciousSteps(best_scores, self._forms)

    def final_loop(self) -> Iterator[RunStep]:
        """Show what a run without progress did in its last quarter: its retries, and its timers.

        This includes the timers that stopped firing before that.
        """
        start_us = self._horizon.time_us * 3 // 4
        final_steps = [
            step for step in self.steps if step.time_us >= start_us and self._suspect_weight(step) > 0
        ]
        timeouts = [
            step for step in final_steps if step.visible_event.kind == "timer" and step.node in self._suspects
        ]
        return interleaved(
            [self._retries(final_steps), self._stopped_timers(start_us), self._latest_by_frequency(timeouts)]
        )

    def _retries(self, final_steps: Sequence[RunStep]) -> list[RunStep]:
        """Return a step of each form that repeats in `final_steps`.

        A form that first appeared late comes first, because one that began early is probably routine.
        """
        counts = Counter(self._forms[step] for step in final_steps)
        first_seen: dict[Form, int] = {}
        for step in self.steps:
            first_seen.setdefault(self._forms[step], step.number)
        # For each form, keep the latest of the steps that are closest to a suspect.
        examples = {self._forms[step]: step for step in sorted(final_steps, key=self._suspect_weight)}
        newest_first = sorted(examples, key=lambda form: -first_seen[form])
        return [examples[form] for form in newest_first if counts[form] > 1]

    def _stopped_timers(self, before_us: int) -> list[RunStep]:
        """Return the steps in which a timer fired for the last time at its node, and had no effects."""
        last_firings = {
            self._node_and_trigger(step): step for step in self.steps if step.visible_event.kind == "timer"
        }
        idle = [step for step in last_firings.values() if not step.effects and step.time_us < before_us]
        closest_by_timer = {
            self._forms[step].trigger: step for step in sorted(idle, key=self._suspect_weight)
        }
        return list(closest_by_timer.values())

    def _latest_by_frequency(self, steps: Sequence[RunStep]) -> list[RunStep]:
        """Return the last step for each node and trigger, most frequent first."""
        latest = {self._node_and_trigger(step): step for step in steps}
        return [latest[source] for source, _ in Counter(map(self._node_and_trigger, steps)).most_common()]

    def _node_and_trigger(self, step: RunStep) -> tuple[str, str]:
        return step.node, self._forms[step].trigger

    def _best_of_each_form(self, scores: dict[RunStep, float]) -> list[RunStep]:
        """Return the few best steps of each form, so that routine does not crowd out the other forms."""
        taken = Counter[Form]()
        best = []
        for step in sorted(scores, key=lambda step: -scores[step]):
            taken[self._forms[step]] += 1
            if taken[self._forms[step]] <= CANDIDATES_PER_FORM:
                best.append(step)
        return best[:CANDIDATES_MAX]

    def _score(self, step: RunStep) -> float:
        form = self._forms[step]
        signs = [
            (CHANGES_SUBJECT, self._changes_subject(step)),
            (CARRIES_SUBJECT, bool(self._mentions.within(step.visible_event.data))),
            (NAMED_MESSAGE, bool(self._failure_words & {form.trigger, *form.effects})),
            (LAST_CHANGE, step in self._last_changes),
            (LAST_SAVE, step in self._last_saves),
            (LAST_RECEIPT, step in self._last_receipts),
            (UNTIMELY, self._is_untimely(step) and bool(form.changed or form.effects)),
            (NOT_IDEMPOTENT, _is_duplicate(step) and bool(form.changed)),
            (INTERRUPTED, step.crashes or step.is_restart),
        ]
        score = self._suspect_weight(step) + sum(weight for weight, applies in signs if applies)
        return score + RECENT * self._recency[step] - math.log(self._form_counts[form])

    def _suspect_weight(self, step: RunStep) -> float:
        """Return the weight for how directly the step involves a suspect."""
        if step.node in self._suspects:
            return ON_SUSPECT
        if any(arrival.event.peer in self._suspects for arrival in step.arrivals):
            return WITH_SUSPECT
        return 0.0

    def _changes_subject(self, step: RunStep) -> bool:
        """Whether the step changed what its node stores about the failing keys and values."""
        return any(
            self._mentions.within(step.attributes_before.get(name))
            != self._mentions.within(step.attributes_after[name])
            for name in self._forms[step].changed
        )

    def _is_untimely(self, step: RunStep) -> bool:
        """Whether the step handles a message that was duplicated, delayed or held back."""
        return any(arrival.is_duplicate or arrival.is_late for arrival in step.arrivals)

    def _find_recency(self) -> dict[RunStep, float]:
        """Say how late in the run each step is, from about 0 to 1.

        All steps of one form together advance the scale as much as one unique step does. So a view change
        still counts as recent after hundreds of heartbeats.
        """
        totals = list(accumulate(1 / self._form_counts[form] for form in self._forms.values()))
        return {step: total / totals[-1] for step, total in zip(self.steps, totals, strict=True)}

    def _find_last_changes(self) -> set[RunStep]:
        """Return the steps that last changed each attribute of each server."""
        last_changes = {}
        for step, form in self._forms.items():
            for attribute in form.changed:
                last_changes[step.node, attribute] = step
        return set(last_changes.values())

    def _find_last_saves(self) -> set[RunStep]:
        """Return the steps that saved the fields from which each server last restarted."""
        last_restarts = {step.node: step.number for step in self.steps if step.is_restart}
        last_saves = {}
        for step in self.steps:
            if step.number < last_restarts.get(step.node, 0):
                for field in _saved_by(step):
                    last_saves[step.node, field] = step
        return set(last_saves.values())

    def _find_last_receipts(self) -> set[RunStep]:
        """Return the steps in which each server last received each class of message."""
        receipts = (step for step in self.steps if step.visible_event.kind in ("deliver", "apply"))
        last_receipts = {self._node_and_trigger(step): step for step in receipts}
        return set(last_receipts.values())


def _may_be_cause(step: RunStep) -> bool:
    """Rule out a node's first boot, and the steps that only drive a replicated log that the lab supplies."""
    return not step.is_first_boot and not step.is_background and not step.only_submits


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


def _form(step: RunStep) -> Form:
    return Form(
        trigger=step.trigger,
        changed=step.changed,
        effects=frozenset(kind_of(effect) for effect in step.effects if effect.kind != "apply"),
        has_losses=bool(step.lost),
    )


def _is_duplicate(step: RunStep) -> bool:
    """Whether the step handles a message, or applies a log entry, for the second time."""
    is_duplicate = any(arrival.is_duplicate for arrival in step.arrivals)
    return is_duplicate or any(applied.earlier for applied in step.main_entries)


def _redundancy(form: Form, chosen: Sequence[Form]) -> float:
    """Return the penalty for resembling the steps that are already chosen."""
    same_changes = sum(other.changed == form.changed for other in chosen)
    same_trigger = sum(other.trigger == form.trigger for other in chosen)
    return SAME_FORM * chosen.count(form) + SAME_CHANGES * same_changes + SAME_TRIGGER * same_trigger


def _saved_by(step: RunStep) -> Iterator[str]:
    """Yield the names of the fields that the step writes to storage."""
    for effect in step.effects:
        if effect.kind == "save":
            yield from effect.data
