"""One run of a ``Sweep``: find the moment for its fault, and inject it."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, fields
from enum import Enum
from typing import Any

from labkit.judging.driver import INSTANT_MS, Driver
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


class _MomentReached(Exception):
    """Ends the current phase, wherever it is waiting."""


def kind_of(value: Any, depth: int = 3) -> Hashable:
    """Reduce a message to what a handler may branch on: its class, its flags, and which fields are empty.

    >>> kind_of((7, True)) == kind_of((8, 9, True)) != kind_of(())
    True
    """
    if isinstance(value, Enum):
        return value
    if depth and is_message(value):
        return type(value).__name__, *(kind_of(getattr(value, one.name), depth - 1) for one in fields(value))
    if depth and isinstance(value, tuple) and value:
        return (kind_of(value[-1], depth - 1),)
    return value if isinstance(value, bool) else value is None or value == ()


class SweepRun:
    """Runs the phases of `case` up to its fault. `kind` selects one of what `case.each` names."""

    def __init__(self, driver: Driver, case: Case, kind: int) -> None:
        self.driver, self.case, self.run = driver, case, driver.run
        self.is_last_kind = True
        """Whether a run with a higher `kind` would find nothing new."""
        self.fault_row: int | None = None
        """The length of the trace when the first of the case's faults struck."""
        self._kind = kind
        self._victims = driver.members(case.target)
        self._phase_starts: list[int] = []
        self._seen: set[Hashable] = set()
        self._moments = 0

    def disturb(self, phases: Sequence[Phase]) -> None:
        """Run the phases until the case's moment, and inject its fault."""
        case, rules = self.case, list[Rule]()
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
        self._strike(case.fault, self)
        self._lift(rules)
        self.driver.wait(INSTANT_MS)  # lets the monitor see the fault

    def _inject_first(self, case: Case) -> None:
        earlier = SweepRun(self.driver, case, case.only or 0)
        earlier._phase_starts = self._phase_starts
        self._strike(case.fault, earlier)

    def _strike(self, fault: Callable[[SweepRun], None], run: SweepRun) -> None:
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
        if node not in self._victims or self._moments > self._kind:
            return
        actions = [effect for effect in effects if effect[0] in ("send", "save")]
        event, phase = self.run.trace.rows[-1], len(self._phase_starts) - 1
        kinds = [kind_of(one[2]) if one[0] == "send" else tuple(one[1]) for one in actions]
        # A step that saves is new in each phase, since the state that it saves differs.
        scope = phase if any(one[0] == "save" for one in actions) else None
        step = scope, event[KIND], kind_of(event[DATA]), tuple(dict.fromkeys(kinds))
        if not actions or step in self._seen:
            return
        self._seen.add(step)
        if phase < self.case.phase:
            return
        saves = [place for place, one in enumerate(actions) if one[0] == "save" and place]
        for done in [*saves, None] if self.case.each == "crash point" else [None]:
            self._moments += 1
            if self._moments > self._kind:
                self._interrupt(node, actions[:done] if done else ())
                return

    def _interrupt(self, node: NodeId, done: Sequence[Effect]) -> None:
        """End the phase after this step. If only some of its sends and saves are to be `done`, crash it."""
        self._victims = [node]
        if done and done[-1][0] == "save":
            self.run.crash_between_saves(node, sum(one[0] == "save" for one in done))
        elif done:
            self.run.crash_after_sending(node, lambda _, *sent: sent == done[-1][1:])
        self.run.at(self.run.now_ms, _raise, _MomentReached)

    # -- the faults -----------------------------------------------------------------------------

    def deliver_newest_first(self) -> None:
        """Deliver late copies to the target. In this order, none restores what an earlier one has undone."""
        self.driver.deliver_copies(self._copies()[::-1])

    def deliver_oldest_first(self) -> None:
        """Deliver late copies to the target, in the order in which they were sent."""
        self.driver.deliver_copies(self._copies())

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

    def _copies(self) -> list[int]:
        """Return the ids of each phase's first and last message of each kind to the target."""
        rows, starts = self.run.trace.rows, self._phase_starts
        groups: dict[tuple[str, Hashable], list[int]] = {}
        for start, end in zip(starts, [*starts[1:], len(rows)], strict=True):
            for row in rows[start:end]:
                if row[KIND] == "send" and row[PEER] in self._victims:
                    key = type(row[DATA]).__name__, (start, row[NODE], row[PEER], kind_of(row[DATA]))
                    groups.setdefault(key, []).append(row[ID])
        by_class: dict[str, set[int]] = {}
        for (name, _), ids in groups.items():
            by_class.setdefault(name, set()).update((ids[0], ids[-1]))
        if self.case.each == "class":
            return self._select(list(by_class.values()))
        if self.case.each == "message":
            return self._select([{ids[-1]} for ids in groups.values()])
        return sorted(set().union(*by_class.values()))

    def _select(self, options: Sequence[set[int]]) -> list[int]:
        self.is_last_kind = self._kind + 1 >= len(options)
        return sorted(options[self._kind]) if self._kind < len(options) else []


def _raise(error: type[Exception]) -> None:
    raise error


def suspects(run: Runtime, start: int) -> str:
    """Name the restarts and the late messages from row `start` on in a sentence, or return "" for none."""
    rows = run.trace.rows
    restarted = dict.fromkeys(row[NODE] for row in rows[start:] if row[KIND] == "start" and row[ID] > 1)
    late = list({row[ID]: row for row in _late_deliveries(rows, start)}.values())
    parts = [f"{' and '.join(restarted)} restarted"] if restarted else []
    if len(late) > 2:
        classes = ", ".join(sorted({type(row[DATA]).__name__ for row in late}))
        parts.append(f"{len(late)} messages arrived late ({classes})")
    else:
        parts += [f"{row[PEER]}'s {brief(row[DATA], 100)} reached {row[NODE]} late" for row in late]
    return f"Before that, {', and '.join(parts)}" if parts else ""


def _late_deliveries(rows: Sequence[tuple[Any, ...]], start: int) -> Iterator[tuple[Any, ...]]:
    """Yield the late or repeated deliveries from `start` on. Without time, late means overtaken."""
    sent_us: dict[int, int | None] = {}
    newest: dict[tuple[NodeId, NodeId], int] = {}
    delivered: set[int] = set()
    for place, row in enumerate(rows):
        if row[KIND] == "send":
            sent_us[row[ID]] = row[TIME]
        elif row[KIND] == "drop":
            delivered.add(row[ID])
        elif row[KIND] == "deliver":
            link, since_us = (row[PEER], row[NODE]), sent_us.get(row[ID])
            is_late = row[ID] < newest.get(link, 0) if since_us is None else row[TIME] - since_us > LATE_US
            if place >= start and (is_late or row[ID] in delivered):
                yield row
            newest[link] = max(newest.get(link, 0), row[ID])
            delivered.add(row[ID])
