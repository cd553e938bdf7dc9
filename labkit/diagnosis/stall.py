"""Choose the evidence on a run that stopped making progress: what was left over, and what is ignored.

- A *leftover* is an entry that stays in a server's dict, set or list, such as a lock (see ``leftovers``).
- An *ignored* input is a message, timer or log entry that recurs and changes nothing (see ``ignored``).
- A *backup* is a server that does not lead its group, if the lab supplies a replicated log (a *given log*).

These are observations, not causes. A correct program also keeps some entries, and ignores some inputs.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import chain, islice
from typing import Any

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.ignored import Evaluated, Ignored, ignored_in
from labkit.diagnosis.leftovers import Leftover, leftovers_in
from labkit.diagnosis.run_step import RunStep
from labkit.diagnosis.subjects import strings_in
from labkit.nodes.counterexample import IGNORED, LEFT_OVER, NO_TIMER
from labkit.nodes.history import Operation
from labkit.nodes.wording import NO_EFFECT
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.text import VALUE_MAX, readable
from labkit.state.values import MISSING

IGNORED_SHOWN = 3
LEFTOVERS_SHOWN = 3
TIMERS_SHOWN = 2
SEARCHED_MAX = 400
"""How much of a value's text is searched for the keys and clients of the stuck operations."""


class Stall:
    """The end of a run, from the invocation of the operations that got stuck.

    Evidence must hold throughout the second half of that time. `given_nodes` run no code of the student.
    """

    def __init__(self, run: ScriptedSimulation, excerpt: Excerpt, given_nodes: Collection[str] = ()) -> None:
        stuck = [operation for operation in excerpt.operations if operation.outcome != "ok"]
        began_us = max((operation.invoked_us or 0 for operation in stuck), default=0)
        middle_us = (began_us + run.now_us) // 2
        servers = excerpt.servers.difference(given_nodes)
        steps = [step for step in excerpt.all if step.node in servers and step.has_state]

        self._run = run
        self._last_timeouts = _last_timeouts(steps)
        self._stuck_clients = {operation.client for operation in stuck}
        self._stuck_keys = _keys_of(stuck)
        self._routine_triggers = _ignored_before(steps, began_us)

        # A given log's backups hold the same entries as their leader, and rightly ignore most inputs.
        self._backups = _backups(steps, middle_us)
        self._active_servers = set(filter(run.is_up, servers)) - self._backups
        """The servers that should be making progress."""
        self._delivered_to_active = _messages_to(self._active_servers, steps, middle_us)

        self._leftovers = self._lasting(leftovers_in(steps, run.now_us), middle_us)
        self._holders = {leftover.node for leftover in self._leftovers if leftover.is_unusual}
        """The servers that hold an entry of a kind that the program usually removes."""
        self._involved = self._holders | self._active_servers.intersection(excerpt.subjects.nodes)
        """Those servers, and the active ones that the failure names."""
        self.ignored = self._best_ignored(ignored_in(steps, middle_us))

    @property
    def origins(self) -> list[RunStep]:
        """The step that added the oldest of the entries that are shown as left over, if there are any."""
        added = [leftover.added for leftover in self._best_leftovers(())]
        return sorted(added, key=lambda step: step.number)[:1]

    def rows(self, conditions: Evaluated) -> Iterator[tuple[str, str]]:
        """Yield the report's (label, text) rows. `conditions` has those of the ignored steps, if known."""
        ignored_lines: list[str] = []
        tested: set[str] = set()
        for ignored in self.ignored:
            ignored_lines += ignored.lines(conditions, is_backup=ignored.last.node in self._backups)
            for condition in ignored.last_conditions(conditions):
                tested.update(re.findall(r"\w+", condition.text))
        if leftovers := self._best_leftovers(tested):
            yield LEFT_OVER, "\n".join(map(str, leftovers))
        if ignored_lines:
            yield IGNORED, "\n".join(ignored_lines)
        if timers := list(islice(self._timer_lines(), TIMERS_SHOWN)):
            yield NO_TIMER, "\n".join(timers)

    def _timer_lines(self) -> Iterator[str]:
        """Name the timers that stopped at one server but still run at another, and the servers with none."""
        pending = {node: self._run.timers(node) for node in self._active_servers}
        running = set(chain.from_iterable(pending.values()))
        for step in self._last_timeouts:
            timer = step.input.data
            is_stopped = step.node in pending and timer not in pending[step.node]
            if is_stopped and timer in running and _ends_period(step):
                name = readable(timer, VALUE_MAX)
                yield f"{step.node} did not set {name} again when it fired in step {step.number}"
        if idle := sorted(node for node in self._involved if not pending[node]):
            yield f"is set at {', '.join(idle)}"

    def _lasting(self, leftovers: Sequence[Leftover], since_us: int) -> list[Leftover]:
        return [
            held for held in leftovers if held.node in self._active_servers and held.added.time_us < since_us
        ]

    def _best_ignored(self, candidates: Sequence[Ignored]) -> list[Ignored]:
        """Return one input of each kind. Each server's timer counts as a kind of its own."""
        best: dict[tuple[str, str], Ignored] = {}
        for ignored in sorted(filter(self._may_matter, candidates), key=self._interest, reverse=True):
            step = ignored.last
            owner = step.node if step.input.kind == "timer" else ""
            best.setdefault((owner, step.trigger), ignored)
        return list(best.values())[:IGNORED_SHOWN]

    def _may_matter(self, ignored: Ignored) -> bool:
        """Whether an ignored input could have to do with the stall."""
        step = ignored.last
        if step.node not in self._active_servers:
            return self._never_reaches_leader(step)
        if step.input.kind == "timer":
            return step.node in self._holders or (step.node in self._involved and bool(self._stuck_clients))
        if ignored.is_answered:  # a refusal, unless nobody is waiting
            return self._is_about_stuck(ignored) or step.node in self._holders
        is_new = step.trigger not in self._routine_triggers
        return is_new or step.node in self._involved or self._is_about_stuck(ignored)

    def _never_reaches_leader(self, step: RunStep) -> bool:
        is_message_to_backup = step.input.kind == "deliver" and step.node in self._backups
        return is_message_to_backup and step.input.data not in self._delivered_to_active

    def _interest(self, ignored: Ignored) -> int:
        """Score an ignored input. Those with the highest scores are shown."""
        step = ignored.last
        weights = [
            (3, self._is_about_stuck(ignored)),
            (2, step.trigger not in self._routine_triggers),
            (3, step.node in self._involved or step.node in self._backups),
            (1, ignored.result == NO_EFFECT),
        ]
        return sum(weight for weight, applies in weights if applies)

    def _is_about_stuck(self, ignored: Ignored) -> bool:
        """Whether the input mentions the client or a key of a stuck operation."""
        event = ignored.last.input
        return _mentions((event.peer, event.data), self._stuck_clients | self._stuck_keys)

    def _best_leftovers(self, tested: Collection[str]) -> list[Leftover]:
        """Return one entry of each of the most telling tables. `tested` has the names in the conditions."""

        telling = [leftover for leftover in self._leftovers if self._is_telling(leftover, tested)]
        best: dict[str, Leftover] = {}
        for leftover in sorted(telling, key=lambda leftover: -self._weight(leftover, tested)):
            if not any(leftover.entry.overlaps(shown.entry) for shown in best.values()):
                best.setdefault(leftover.entry.attribute, leftover)
        return list(best.values())[:LEFTOVERS_SHOWN]

    def _is_telling(self, leftover: Leftover, tested: Collection[str]) -> bool:
        """Whether a leftover is worth showing. If none is unusual, an unchanged one with a stuck key is."""
        entry = leftover.entry
        is_flag = entry.value is True and entry.key is MISSING
        if is_flag and entry.attribute not in tested:  # such as "ready", which is true in a healthy server
            return False
        if self._holders:
            return leftover.is_unusual
        return self._has_stuck_key(leftover) and leftover.added is leftover.changed

    def _has_stuck_key(self, leftover: Leftover) -> bool:
        return _mentions((leftover.entry.key, leftover.entry.value), self._stuck_keys)

    def _weight(self, leftover: Leftover, tested: Collection[str]) -> int:
        """Score a leftover. Those with the highest scores are shown, and deep nesting counts against it."""
        entry = leftover.entry
        weights = [(2, entry.attribute in tested), (1, self._has_stuck_key(leftover))]
        return sum(weight for weight, applies in weights if applies) - len(entry.table)


def _keys_of(operations: Sequence[Operation]) -> set[str]:
    """Return the operations' keys. A transaction has a key in the second place of each of its steps."""
    keys = set(strings_in(tuple(operation.key for operation in operations)))
    for operation in operations:
        if not isinstance(operation.value, tuple):
            continue
        for part in operation.value:
            if isinstance(part, tuple) and len(part) > 1:
                keys.update(strings_in(part[1]))
    return keys


def _mentions(value: Any, words: set[str]) -> bool:
    return not words.isdisjoint(re.findall(r"\w+", readable(value, SEARCHED_MAX)))


def _ignored_before(steps: Sequence[RunStep], time_us: int) -> set[str]:
    """Return the kinds of input that were already ignored again and again, such as polls."""
    early = [step for step in steps if step.time_us < time_us]
    return {ignored.last.trigger for ignored in ignored_in(early, 0)}


def _last_timeouts(steps: Sequence[RunStep]) -> list[RunStep]:
    timeouts = (step for step in steps if step.input.kind == "timer" and not step.is_background)
    last_firings = {(step.node, step.input.data): step for step in timeouts}
    return list(last_firings.values())


def _ends_period(timeout: RunStep) -> bool:
    """Whether a timer that was set at boot, or by its own last firing, is not set again in this step."""
    timer = timeout.input.data
    cause = timeout.cause
    is_periodic = cause is not None and (cause.input.kind == "start" or cause.input.data == timer)
    return is_periodic and not any(
        effect.kind == "set_timer" and effect.data[0] == timer for effect in timeout.effects
    )


def _messages_to(nodes: Collection[str], steps: Sequence[RunStep], since_us: int) -> set[Any]:
    recent = (step for step in steps if step.node in nodes and step.time_us >= since_us)
    return {step.input.data for step in recent if step.input.kind == "deliver"}


def _backups(steps: Sequence[RunStep], since_us: int) -> set[str]:
    """Return the servers whose given log receives messages after `since_us`, but sends no heartbeats."""
    background = [step for step in steps if step.is_background and step.time_us >= since_us]
    receivers = {step.node for step in background if step.event.kind == "deliver"}
    # One effect only sets the timer again, so any further ones are heartbeats.
    senders = {step.node for step in background if step.event.kind == "timer" and step.hidden_effects > 1}
    return receivers - senders
