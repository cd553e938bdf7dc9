"""One run of a ``Sweep``: find the moment for its fault, and inject it.

A sweep (see ``sweeps``) divides a scenario into *phases*, and repeats it with a fault at a different *moment*
each time: at the end of a phase, after a step (one handler call), or at a *crash point* inside a step.
To limit the number of runs, similar steps and messages count as one *kind* (see ``kind_of``).

A step's *actions* are its effects ("send", destination, message) and ("save", fields). A *late copy* is a
duplicate of an earlier message.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, fields
from enum import Enum
from typing import Any, NamedTuple

from labkit.judging.driver import INSTANT_MS, Driver
from labkit.nodes.events import Row
from labkit.nodes.formatting import brief
from labkit.nodes.message import NodeId, is_message
from labkit.nodes.node import Effect
from labkit.nodes.trace import DATA, ID, KIND, NODE, PEER, TIME
from labkit.runs.interception import Rule
from labkit.runs.runtime import Runtime

Phase = Callable[[Any], object]
"""A function of the driver that takes a run one stage further."""
Ending = Callable[[Any, str], object]
"""A function of the driver and the fault's target. It ends the phases' faults, and requires progress."""

LATE_US = 10_000
"""A message that arrives after more than this is late."""
QUOTED_MESSAGES_MAX = 2
"""A failure quotes up to this many late messages. If there are more, it only names their classes."""


@dataclass(frozen=True)
class Case:
    """The faults of a run: `fault` strikes `target` at the end of phase `phase`, and `ending` follows.

    With `each`, the case is run once for each new kind of "step" or "crash point" in that phase, or for each
    "class" or kind of "message" that the target was sent; `only` selects one of them. The links in `lost`
    fail during the phases in `lost_in`. The fault of the case `first` strikes after an earlier phase, and the
    run continues.
    """

    fault: Callable[[SweepRun], None]
    target: str
    phase: int
    ending: Ending
    each: str = ""
    only: int | None = None
    lost: tuple[tuple[str, str], ...] = ()
    lost_in: range = range(0)
    first: Case | None = None


class _SimilarSends(NamedTuple):
    """What the messages have in common that a sweep treats as interchangeable."""

    class_name: str
    phase_start: int
    source: NodeId
    destination: NodeId
    kind: Hashable


class _MomentReached(Exception):
    """Ends the current phase, wherever it is waiting."""


def kind_of(value: Any, depth: int = 3) -> Hashable:
    """Reduce a message to what a handler may branch on: its class, its flags, and which fields are empty.

    >>> kind_of((7, True)) == kind_of((8, 9, True)) != kind_of(())
    True
    """
    if isinstance(value, Enum | bool):
        return value
    if depth and is_message(value):
        field_kinds = [kind_of(getattr(value, field.name), depth - 1) for field in fields(value)]
        return type(value).__name__, *field_kinds
    if depth and isinstance(value, tuple) and value:
        return (kind_of(value[-1], depth - 1),)
    is_empty: bool = value is None or value == ()
    return is_empty


def _kind_of_step(event: Row, actions: Sequence[Effect], phase: int) -> Hashable:
    """Reduce a step to the kinds of its event and of its messages, and the names of the fields it saves."""
    action_kinds: list[Hashable] = []
    saving_phase = None
    for action in actions:
        match action:
            case "send", _, message:
                action_kinds.append(kind_of(message))
            case "save", saved_fields:
                action_kinds.append(tuple(saved_fields))
                # A step that saves is new in each phase, since the state that it saves differs.
                saving_phase = phase
    distinct_kinds = tuple(dict.fromkeys(action_kinds))
    return saving_phase, event[KIND], kind_of(event[DATA]), distinct_kinds


def _is_save(action: Effect) -> bool:
    return action[0] == "save"


class SweepRun:
    """Runs the phases of `case` up to its fault. `kind` selects one of what `case.each` names."""

    def __init__(self, driver: Driver, case: Case, kind: int) -> None:
        self.driver = driver
        self.case = case
        self.run = driver.run
        self.is_last_kind = True
        """Whether a run with a higher `kind` would find nothing new."""
        self.fault_row: int | None = None
        """The length of the trace when the first of the case's faults struck."""
        self._chosen_index = kind
        self._victims = driver.members(case.target)
        self._phase_starts: list[int] = []  # the trace index at which each phase began
        self._seen_step_kinds: set[Hashable] = set()
        self._moments_counted = 0

    def disturb(self, phases: Sequence[Phase]) -> None:
        """Run the phases until the case's moment, and inject its fault."""
        case = self.case
        rules: list[Rule] = []  # while these are in force, they drop the messages on the case's lost links
        if case.each in ("step", "crash point"):
            self.run.observe_steps(self._on_step)
        try:
            for number, phase in enumerate(phases[: case.phase + 1]):
                self._phase_starts.append(len(self.run.trace))
                if number not in case.lost_in:
                    self._lift(rules)
                elif not rules:
                    rules = [self.driver.drop(*link) for link in case.lost]
                phase(self.driver)
                if case.first and case.first.phase == number:
                    self._inject_first(case.first)
            self.driver.wait(0)
        except _MomentReached:
            self.is_last_kind = False
        self.run.observe_steps(None)
        self._inject(case.fault, self)
        self._lift(rules)
        self.driver.wait(INSTANT_MS)  # lets the monitor see the fault

    def _inject_first(self, case: Case) -> None:
        """Inject the earlier of a combination's two faults."""
        earlier = SweepRun(self.driver, case, case.only or 0)
        earlier._phase_starts = self._phase_starts
        self._inject(case.fault, earlier)

    def _inject(self, fault: Callable[[SweepRun], None], run: SweepRun) -> None:
        if self.fault_row is None:
            self.fault_row = len(self.run.trace)
        fault(run)

    @staticmethod
    def _lift(rules: list[Rule]) -> None:
        while rules:
            rules.pop().lift()

    # -- the moment -----------------------------------------------------------------------------

    def _on_step(self, node: NodeId, effects: list[Effect]) -> None:
        """Count the target's new kinds of step, and interrupt the phase at the chosen one."""
        if node not in self._victims or self._moments_counted > self._chosen_index:
            return
        actions: list[Effect] = [effect for effect in effects if effect[0] in ("send", "save")]
        phase = len(self._phase_starts) - 1
        step_kind = _kind_of_step(self.run.trace.rows[-1], actions, phase)
        if not actions or step_kind in self._seen_step_kinds:
            return
        self._seen_step_kinds.add(step_kind)
        if phase < self.case.phase:
            return

        for actions_before_crash in self._moments_in(actions):
            self._moments_counted += 1
            if self._moments_counted > self._chosen_index:
                self._interrupt(node, actions_before_crash)
                return

    def _moments_in(self, actions: Sequence[Effect]) -> Iterator[Sequence[Effect] | None]:
        """Yield a step's moments: the actions before each crash point, and then None for the step's end."""
        if self.case.each == "crash point":
            for index, action in enumerate(actions):
                if index > 0 and _is_save(action):
                    yield actions[:index]
        yield None

    def _interrupt(self, node: NodeId, actions_before_crash: Sequence[Effect] | None) -> None:
        """End the phase after this step. At a crash point, also crash the node partway through the step."""
        self._victims = [node]
        if actions_before_crash:
            match actions_before_crash[-1]:
                case "save", _:
                    self.run.crash_between_saves(node, sum(map(_is_save, actions_before_crash)))
                case "send", destination, message:
                    self.run.crash_after_sending(node, lambda _, *sent: sent == (destination, message))
        self.run.at(self.run.now_ms, _raise, _MomentReached)

    # -- the faults -----------------------------------------------------------------------------

    def deliver_newest_first(self) -> None:
        """Deliver late copies to the target. In this order, none restores what an earlier one has undone."""
        self.driver.deliver_copies(self._messages_to_copy()[::-1])

    def deliver_oldest_first(self) -> None:
        """Deliver late copies to the target, in the order in which they were sent."""
        self.driver.deliver_copies(self._messages_to_copy())

    def restart(self) -> None:
        """Restart the target. It gets no late copies, which could restore what it has forgotten."""
        self.driver.reboot(*self._victims)

    def restart_and_deliver(self) -> None:
        """Restart the target, and deliver late copies before it hears anything else."""
        self.restart()
        self.deliver_newest_first()

    def deliver_and_restart(self) -> None:
        """Deliver late copies to the target, and restart it, in case they have damaged only its storage."""
        self.deliver_newest_first()
        self.restart()

    def isolate(self, links: Sequence[tuple[str, str]], duration_ms: float) -> None:
        """Drop the messages on these links for a while."""
        rules = [self.driver.drop(*link) for link in links]
        self.driver.wait(duration_ms)
        self._lift(rules)

    def _messages_to_copy(self) -> list[int]:
        """Return the ids of each phase's first and last message of each kind to the target."""
        groups = self._sends_to_target()
        if self.case.each == "message":
            return self._select([{ids[-1]} for ids in groups.values()])

        ids_by_class: dict[str, set[int]] = {}
        for group, ids in groups.items():
            ids_by_class.setdefault(group.class_name, set()).update((ids[0], ids[-1]))
        if self.case.each == "class":
            return self._select(list(ids_by_class.values()))
        return sorted(set().union(*ids_by_class.values()))

    def _sends_to_target(self) -> dict[_SimilarSends, list[int]]:
        """Group the ids of the messages that were sent to the target so far."""
        rows = self.run.trace.rows
        phase_ends = [*self._phase_starts[1:], len(rows)]
        groups: dict[_SimilarSends, list[int]] = {}
        for start, end in zip(self._phase_starts, phase_ends, strict=True):
            for row in rows[start:end]:
                if row[KIND] == "send" and row[PEER] in self._victims:
                    message = row[DATA]
                    group = _SimilarSends(
                        type(message).__name__, start, row[NODE], row[PEER], kind_of(message)
                    )
                    groups.setdefault(group, []).append(row[ID])
        return groups

    def _select(self, options: Sequence[set[int]]) -> list[int]:
        """Return the message ids of the option that this run tries, and note whether it is the last one."""
        self.is_last_kind = self._chosen_index + 1 >= len(options)
        return sorted(options[self._chosen_index]) if self._chosen_index < len(options) else []


def _raise(error: type[Exception]) -> None:
    raise error


def suspects(run: Runtime, start: int) -> str:
    """Name the restarts and the late messages from row `start` on in a sentence, or return "" for none."""
    rows = run.trace.rows
    restarted = dict.fromkeys(row[NODE] for row in rows[start:] if _is_restart(row))
    late_by_message_id = {row[ID]: row for row in _late_deliveries(rows, start)}
    late = list(late_by_message_id.values())

    parts = [f"{' and '.join(restarted)} restarted"] if restarted else []
    if len(late) > QUOTED_MESSAGES_MAX:
        classes = ", ".join(sorted({type(row[DATA]).__name__ for row in late}))
        parts.append(f"{len(late)} messages arrived late ({classes})")
    else:
        parts += [f"{row[PEER]}'s {brief(row[DATA], 100)} reached {row[NODE]} late" for row in late]
    return f"Before that, {', and '.join(parts)}" if parts else ""


def _is_restart(row: Row) -> bool:
    return row[KIND] == "start" and row[ID] > 1  # the id of a start is the node's incarnation number


def _late_deliveries(rows: Sequence[Row], start: int) -> Iterator[Row]:
    """Yield the late or repeated deliveries from `start` on. Without time, late means overtaken."""
    send_times_us: dict[int, int | None] = {}
    newest_by_link: dict[tuple[NodeId, NodeId], int] = {}
    delivered_or_dropped: set[int] = set()
    for index, row in enumerate(rows):
        message_id = row[ID]
        if row[KIND] == "send":
            send_times_us[message_id] = row[TIME]
        elif row[KIND] == "drop":
            delivered_or_dropped.add(message_id)
        elif row[KIND] == "deliver":
            link = (row[PEER], row[NODE])
            newest_id = newest_by_link.get(link, 0)
            sent_us = send_times_us.get(message_id)
            is_overtaken = message_id < newest_id
            is_late = is_overtaken if sent_us is None else row[TIME] - sent_us > LATE_US
            if index >= start and (is_late or message_id in delivered_or_dropped):
                yield row
            newest_by_link[link] = max(newest_id, message_id)
            delivered_or_dropped.add(message_id)
