"""Contrast what a student's *submitted* code and a slightly *changed* version do in one handler call.

``cause`` uses this for the examiner's sheet of an oral check. The result lists each version's *effects*, such
as sends and saves. If the change moves a save after a send, and the node crashes between the two, it reads::

    As submitted: saves log = (1,); crashes before it sends n2 Ack(1)
    As changed:   sends n2 Ack(1); crashes before it saves log = (1,)

If the node survives and the two states differ, each version also gets a text such as "ends with total = 3".
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from grading.oral.effect_contrast import Contrast, EffectComparison
from grading.oral.runs import HandlerCall
from grading.oral.saves import (
    saved_differently,
    storage_of,
    without_repeated_saves,
)
from grading.oral.state_contrast import describe_final_state, state_differences
from grading.oral.wording import SheetWording, is_action
from labkit.nodes.background import Background, Foreground, own_effects
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event, events_of
from labkit.state.diff import StateChange


@dataclass(frozen=True, slots=True)
class CallComparison:
    """Compares the calls of two versions of a program. ``old`` is as submitted, and ``new`` as changed."""

    wording: SheetWording = field(default_factory=SheetWording)
    background: Background | None = None
    """If the lab provides a replicated log, this recognizes the log's internals, which a sheet omits."""

    def contrast(
        self, changed: HandlerCall, submitted: HandlerCall, earlier: Iterable[HandlerCall] = ()
    ) -> Contrast | None:
        """Compare two calls that have the same input and the same state before. Return None if they agree.

        The `earlier` calls determine what the node's storage already holds.
        """
        submitted = _with_same_crash(submitted, changed)
        storage = storage_of(changed.event.node, earlier)
        differences = state_differences(changed, submitted, self.wording, self.background)
        new = self._effects(changed)
        old = self._effects(submitted)
        if not differences:
            if new == old:
                # The change may be in the student's snapshot(), which shows only in what the log saves.
                new = self._effects(changed, log_saves=saved_differently(changed, submitted))
                old = self._effects(submitted, log_saves=saved_differently(submitted, changed))
            if without_repeated_saves(new, storage) == without_repeated_saves(old, storage):
                return None

        contrast = EffectComparison(self.wording).contrast(new, old, storage)
        self._add_crashes(contrast, changed, submitted)
        if differences:
            self._add_final_states(contrast, differences)
        return contrast

    def later_difference(self, changed: Sequence[HandlerCall], submitted: Sequence[HandlerCall]) -> str:
        """Describe the first call in which two runs send different messages, or return "".

        A removed save, for example, shows only in what the node sends after a restart. Both runs start at the
        call that ``contrast`` already describes, so a difference in that call gives "" too.
        """
        comparison = EffectComparison(self.wording)
        restarted = set()
        for index, (new, old) in enumerate(zip(changed, submitted, strict=False)):
            if new.event != old.event:
                break
            difference = comparison.different_sends(self._effects(new), self._effects(old))
            if difference:
                if index == 0:
                    return ""
                when = "after its restart, " if new.event.node in restarted else ""
                return f"{when}{self._describe_input(new)}: {difference}"
            if index > 0 and new.event.kind == "start":
                restarted.add(new.event.node)
        return ""

    def _add_crashes(self, contrast: Contrast, changed: HandlerCall, submitted: HandlerCall) -> None:
        new_crash = self._crash_texts(changed)
        old_crash = self._crash_texts(submitted)
        if new_crash == old_crash:
            contrast["after"] += new_crash
            return
        # Each version's crash must come after all of its effects.
        contrast["changed"] += contrast["after"] + new_crash
        contrast["submitted"] += contrast["after"] + old_crash
        contrast["after"] = []

    def _add_final_states(self, contrast: Contrast, differences: Sequence[StateChange]) -> None:
        """Add each version's state. The `differences` lead from the submitted state to the changed one."""
        inverse = [change._replace(old=change.new, new=change.old) for change in differences]
        contrast["changed"].append(describe_final_state(differences, self.wording))
        contrast["submitted"].append(describe_final_state(inverse, self.wording))
        contrast["attributes"] = list(dict.fromkeys(str(change.path[0]) for change in differences))

    def _describe_input(self, call: HandlerCall) -> str:
        return self.wording.input(self._foreground(call).input, self.background)

    def _foreground(self, call: HandlerCall, log_saves: Sequence[str] = ()) -> Foreground:
        """Return a call's input and effects without the log's internals, except its saves of `log_saves`."""
        effects = events_of(call.done, call.event.node)
        if self.background:
            return self.background.foreground(call.event, effects, log_saves)
        return Foreground(call.event, effects, hidden=0)

    def _effects(self, call: HandlerCall, log_saves: Sequence[str] = ()) -> list[Event]:
        """Return the effects that a sheet lists for a call."""
        foreground = self._foreground(call, log_saves)
        return list(filter(is_action, own_effects(foreground.input, foreground.effects)))

    def _crash_texts(self, call: HandlerCall) -> list[str]:
        """Describe the crash within a call, if there is one, with the effects that it prevents."""
        if not call.crashes:
            return []
        done = self._foreground(call).effects
        without_crash = replace(call, cut=None)
        intended = self._foreground(without_crash).effects
        skipped = list(filter(is_action, intended[len(done) :]))
        if not skipped:
            return ["crashes"]

        first, *others = self.wording.lines(skipped)
        text = f"crashes before it {first.text}"
        if others:
            omitted = sum(line.count for line in others)
            text += f" (and {counted(omitted, 'more effect')})"
        return [text]


def _with_same_crash(submitted: HandlerCall, changed: HandlerCall) -> HandlerCall:
    """Return the submitted call, crashing before the same effects as the changed call if that is possible.

    The simulator crashes a node after a number of effects, the call's ``cut``. With a cut of 1, [save, send]
    crashes before the send but [send] after it, so removing the save would seem to add a message.
    """
    if changed.cut is None:
        return submitted
    skipped = changed.effects[changed.cut :]
    cut = len(submitted.effects) - len(skipped)
    return replace(submitted, cut=cut) if submitted.effects[cut:] == skipped else submitted
