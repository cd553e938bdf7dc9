"""Choose and describe the few events that lead from a change's decisive step to the failure."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, islice, takewhile
from typing import NotRequired, TypedDict

from grading.oral.cause import Cause
from grading.oral.continuation import REPAIRED
from grading.oral.harm import NO_PROGRESS, Harm
from grading.oral.results import results_of
from grading.oral.runs import Observation
from grading.oral.wording import input_of, joined, lasting, updates_of
from labkit.diagnosis.excerpt_steps import described
from labkit.diagnosis.step_recorder import RunStep, Watched, steps_of
from labkit.diagnosis.subjects import Subjects
from labkit.nodes.counterexample import FormattedStep
from labkit.nodes.facts import Violation
from labkit.nodes.formatting import state_changes
from labkit.nodes.history import Operation
from labkit.nodes.message import is_message
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.trace import ENDS, Event
from labkit.runs.runtime import Runtime
from labkit.state.values import fields_of

ROWS_MAX = 25
MESSAGE_MAX, FAULT_MAX = 120, 170
NAMED_MAX = 6
"""The largest number of servers that an answer lists."""
LATE_US = 50_000
"""A message that took longer than this is described as late."""
RARE = 3
"""An attribute that changes at most this often between the cause and the failure marks a turning point."""
FAULT_KINDS = ("crash", "pause", "resume", "net", "note")


class Row(TypedDict):
    """One event, or simultaneous faults. If space is short, the rows with the highest `rank` are left out."""

    time: str
    event: str
    results: list[str]
    mark: str
    rank: int
    is_shortened: NotRequired[bool]
    """Whether the results are ready to print. A released sheet has them all, ordered by relevance."""


class Story:
    """The events that explain a failure. `violation` is the first one that the check saw in the same run."""

    def __init__(self, cause: Cause, violation: Violation | None) -> None:
        self._cause, self._run, self._harm = cause, cause.run.simulation, cause.run.harm
        self._steps = _steps_of(cause.run)
        self._decisive = self._steps[cause.place]
        self._first = self._steps[cause.first_place]
        self._servers = self._run.system.node_ids if self._run else (self._decisive.node,)
        self._violating = self._step_at(violation.at) if violation and violation.at else None
        self._witness = self._end_of(self._harm.witness) if self._harm else None
        has_ended = self._violating and not self._harm
        self._last = self._witness or (self._violating if has_ended else None) or self._steps[-1]
        self._between = self._steps[cause.place + 1 : self._last.number]
        self.violates_at_once = self._violating is self._decisive
        faults = self._faults()
        self._fault_texts = dict(faults)
        essential = [*dict.fromkeys([*self._outline(), *self._fault_texts])]
        self.length = len(essential)
        """The number of steps and faults that a complete explanation needs."""
        self._ranked = list(dict.fromkeys(self._by_relevance(faults)))[:ROWS_MAX]

    def rows(self) -> list[Row]:
        """Return the most relevant events, in the order of the run."""
        rows = {_position(one): self._row(one, rank) for rank, one in enumerate(self._ranked)}
        return [rows[position] for position in sorted(rows)]

    def formatted_steps(self) -> tuple[FormattedStep, ...]:
        """Return the chosen steps and the steps that sent their messages, for a diagram."""
        chosen = [one for one in self._ranked if isinstance(one, RunStep)]
        chosen += [step.cause for step in chosen if step.cause and step.event.kind == "deliver"]
        return tuple(map(_formatted, sorted(set(chosen), key=lambda step: step.number)))

    def final_state(self) -> str:
        """After a stall, describe the attributes that the change affected, as they are at the end."""
        node = self._decisive.node
        if not (self._is_stalled and self._run and self._run.is_up(node)):
            return ""
        final = next(step.state for step in reversed(self._steps) if step.node == node)
        values = lasting(self._cause.submitted_state, self._decisive.state, final)[:2]
        return f"At the end, {node} has {' and '.join(values)}, as after the marked step." if values else ""

    def cluster(self) -> str:
        """Name the servers of a small system. The rows alone do not show that a server has no peers."""
        return f"Servers in this run: {', '.join(self._servers)}." if len(self._servers) <= NAMED_MAX else ""

    # -- choosing -------------------------------------------------------------------------------

    @property
    def _is_stalled(self) -> bool:
        return self._harm is not None and self._harm.kind == NO_PROGRESS

    def _by_relevance(self, faults: Sequence[tuple[int, str]]) -> Iterator[RunStep | int]:
        """Yield steps, and the trace rows of faults."""
        rows = [row for row, _ in faults]
        moves, turning_points = self._moves(), self._turning_points()
        yield from self._outline()
        yield from rows[:2]
        yield from moves[:1]
        yield from self._arrivals()
        yield from self._antecedents()[:1]
        yield from [self._first] if self._first.previous else ()
        yield from self._consequences()[:1]
        yield from moves[:2]
        yield from rows[2:4]
        yield from turning_points[:2]
        yield from self._antecedents()
        yield from self._consequences()
        yield from rows[4:]
        yield from moves
        yield from turning_points
        yield from () if self._run else self._between

    def _outline(self) -> Iterator[RunStep]:
        """Yield the decisive step, the steps that show the failure, the affected write, and a restart."""
        yield self._decisive
        yield from self._reply_to(self._witness)
        if self._violating and self._violating.number <= self._last.number:
            yield self._violating
        yield from self._reply_to(self._end_of(self._harm.write) if self._harm else None)
        if self._unsaved:
            yield from [
                step for step in self._between if step.is_restart and step.node == self._decisive.node
            ][:1]
        if self._harm and self._is_stalled:
            yield from self._last_attempt(self._harm)[:2]
        if not (self._harm or self._violating):
            yield self._last

    @property
    def _unsaved(self) -> list[str]:
        """The names that only the submitted code saves in the decisive step."""
        return self._cause.contrast["unsaved"]

    @staticmethod
    def _reply_to(end: RunStep | None) -> list[RunStep]:
        """Return the server's step that sent the reply with which an operation ended."""
        return [end.cause] if end and end.cause else []

    def _arrivals(self) -> list[RunStep]:
        """If the decisive step applies log entries, return the steps in which the first two last arrived."""
        reports = (one[2] for one in self._decisive.intended if one[0] == "fact")
        entries = [report.entry for report in reports if hasattr(report, "entry")]
        earlier = [step for step in self._steps[: self._cause.place] if step.event.kind == "deliver"]
        latest = (
            next((step for step in reversed(earlier) if _is_part(step.event.data, entry)), None)
            for entry in entries[:2]
        )
        return [step for step in latest if step]

    def _antecedents(self) -> list[RunStep]:
        """Return the servers' steps that sent the messages on which the outline's steps act."""
        outline = [*self._outline()]
        causes = [
            cause
            for step in (*outline[1:], outline[0])
            for cause in islice(takewhile(self._is_from_server, step.causes()), 2)
            if cause.cause not in outline
        ]
        senders = [step.cause for step in causes if step.cause and step.cause.event.kind != "start"]
        return sorted(senders, key=lambda step: step.node != self._decisive.node)[:3]

    def _is_from_server(self, step: RunStep) -> bool:
        return step.event.kind == "deliver" and step.event.peer in self._servers

    def _last_attempt(self, harm: Harm) -> list[RunStep]:
        """Return the servers' last reactions to a stuck client's messages, and the steps that follow."""
        client = harm.witness.client if harm.witness else ""
        recent = [step for step in self._steps[len(self._steps) * 3 // 4 : -10] if step.event.peer == client]
        latest = {(type(step.event.data), *(type(e.data) for e in step.effects)): step for step in recent}
        attempts = sorted(latest.values(), key=lambda step: not (_changed(step) or step.lost))
        return attempts + [step for step in _descendants(attempts[:1]) if step.node in self._servers][:2]

    def _consequences(self) -> list[RunStep]:
        """Return the steps that the decisive step's messages lead to, and its node's next steps."""
        step, harm = self._decisive, self._harm
        differing = self._cause.contrast["new_messages"]
        first = [one for one in step.deliveries if type(one.event.data).__name__ in differing]
        first += step.deliveries[:1] if self._unsaved else []
        first += [one for start in self._outline() if start.is_restart for one in start.deliveries[:1]]
        reached = [*first, *_descendants(first)]
        useful = [one for one in reached if _changed(one) or one in first]
        useful = [one for one in useful if one.node in self._servers and one.number <= self._last.number]
        names = set(self._cause.contrast["attributes"])
        own = (one for one in self._between if one.node == step.node and _changed(one) & names)
        updates = [*islice(filter(_updates, own), 1)]
        stall = self._last_attempt(harm) if harm and self._is_stalled else []
        return [*useful[:2], *updates, *stall, *useful[2:4]]

    def _moves(self) -> list[RunStep]:
        """Return the steps in which a server gains or loses the affected value, with the losses first."""
        harm = self._harm
        if not (self._run and harm and harm.value):
            return []
        subjects = Subjects(self._run, Violation("", "", about=(harm.value,)))
        gains, losses = [], []
        for step in self._steps[: self._last.number]:
            if step.node in self._servers and (updates := _updates(step)):
                before, after = (subjects.held_in(state).keys() for state in (step.before, step.after))
                is_about_key = any(repr(harm.key) in text for text in updates)
                if before - after and (is_about_key or not after):
                    losses.append(step)
                elif after - before:
                    gains.append(step)
        return [*losses[:2], *sorted(gains, key=lambda step: step.node != self._decisive.node)[:3]]

    def _turning_points(self) -> list[RunStep]:
        """Return the steps that change an attribute that rarely changes, such as a role or a view."""
        steps = [step for step in self._between if step.node in self._servers and step.event.kind != "start"]
        counts = Counter((step.node, name) for step in steps for name in _changed(step))
        nodes = {step.node for step in self._outline()}
        rarity = {step: sum(counts[step.node, name] <= RARE for name in _changed(step)) for step in steps}
        rare = [step for step in steps if rarity[step] and _updates(step)]
        return sorted(rare, key=lambda step: (step.node not in nodes, -rarity[step]))[:8]

    def _faults(self) -> list[tuple[int, str]]:
        """Return the row and the text of each group of simultaneous faults, with the most relevant first."""
        if self._run is None:
            return []
        end = len(self._run.trace) if self._last is self._steps[-1] else self._last.row
        shown = {step.row for step in self._outline()}
        events = [(row, event) for row, event in enumerate(self._run.trace) if row < end and _is_fault(event)]
        events = [(row, event) for row, event in events if row not in shown]
        groups = [list(group) for _, group in groupby(events, self._instant)]
        earlier = [group for group in groups if group[0][0] < self._decisive.row]
        nodes = {step.node for step in self._outline()}

        def distance(group: list[tuple[int, Event]]) -> tuple[bool, bool, int]:
            outages = {event.node for _, event in group if event.kind in ("crash", "start")}
            is_near = group in earlier[-1:] or group in groups[len(earlier) :][:1]
            return not (is_near or outages & nodes), not outages, abs(group[0][0] - self._decisive.row)

        ranked = sorted(earlier[-3:] + groups[len(earlier) :], key=distance)
        return [(group[0][0], _fault_text(event for _, event in group)) for group in ranked]

    def _instant(self, numbered: tuple[int, Event]) -> tuple[object, ...]:
        row, event = numbered
        return event.time_us, row > self._decisive.row

    def _step_at(self, row: int) -> RunStep:
        return self._steps[max(0, bisect_right(self._steps, row, key=lambda step: step.row) - 1)]

    def _end_of(self, operation: Operation | None) -> RunStep | None:
        def is_end(event: Event) -> bool:
            return operation is not None and event.kind in ENDS and event.id == operation.id

        return next((step for step in self._steps if any(map(is_end, step.effects))), None)

    # -- describing -----------------------------------------------------------------------------

    def _row(self, one: RunStep | int, rank: int) -> Row:
        if isinstance(one, int):
            time = _time(self._run.trace[one].time_us) if self._run else ""
            return Row(time=time, event=self._fault_texts[one], results=[], mark="fault", rank=rank)
        is_decisive = one is self._decisive
        event = input_of(one.event, 2 * MESSAGE_MAX if is_decisive else MESSAGE_MAX) + _delay(one)
        if one.is_restart and one not in self._outline():  # a row of faults has the restart itself
            event = f"{one.node} runs on_start after its restart"
        mark = {self._first: "first", self._violating: "violation", self._decisive: "decisive"}.get(one, "")
        results = [] if is_decisive else self._results(one)
        return Row(
            time=_time(one.event.time_us),
            event=event,
            results=results,
            mark=mark,
            rank=rank,
            is_shortened=True,
        )

    def _results(self, step: RunStep) -> list[str]:
        """Describe a step's results. Prefer the replies to the affected clients, and the affected value."""
        operations = (self._harm.write, self._harm.witness) if self._harm else ()
        clients = {operation.client for operation in operations if operation}
        value = self._harm.value if self._harm else ""
        attributes = [*self._cause.contrast["attributes"], *self._unsaved]
        return results_of(step, clients, attributes, value)


def _steps_of(run: Observation) -> list[RunStep]:
    if run.simulation is None:  # a test of one node has no trace
        steps: list[RunStep] = []
        for row, call in enumerate(run.calls):
            previous = next((one for one in reversed(steps) if one.node == call.event.node), None)
            steps.append(RunStep(row + 1, row, call.event, call.effects, call.state, previous=previous))
        return steps
    simulation: Runtime = run.simulation
    watched = Watched(simulation.program, with_states=True)
    watched.calls = [(call.effects, call.state) for call in run.calls]
    return steps_of(simulation.trace, watched)


def _changed(step: RunStep) -> frozenset[str]:
    """Return the attributes that a step changes, if the states before and after it were recorded."""
    return step.changed if step.before and step.after else frozenset()


def _updates(step: RunStep) -> dict[str, str]:
    return updates_of(step.state_before, step.state) if _changed(step) else {}


def _is_part(message: object, entry: object) -> bool:
    """Whether a log entry is this message, or one of the two directly contains the other."""
    if not (is_message(message) and is_message(entry)):
        return False
    return message == entry or entry in fields_of(message).values() or message in fields_of(entry).values()


def _descendants(steps: Iterable[RunStep], depth: int = 3) -> Iterator[RunStep]:
    for _ in range(depth):
        steps = [delivery for step in steps for delivery in step.deliveries]
        yield from steps


def _position(one: RunStep | int) -> tuple[int, bool]:
    return (one, False) if isinstance(one, int) else (one.row, True)


def _is_fault(event: Event) -> bool:
    if event.kind == "net":
        return event.data.action not in ("copy", "end copy", "clock", "normal clock")
    return event.kind in FAULT_KINDS or (event.kind == "start" and event.id > 1)


def _fault_text(events: Iterable[Event]) -> str:
    verbs = {"crash": "crash", "start": "restart", "pause": "pause", "resume": "resumption"}
    groups: dict[str, list[str]] = {}
    is_repaired = False
    for event in events:
        if event.data == REPAIRED:  # this says more than the other changes to the network
            groups, is_repaired = {text: ids for text, ids in groups.items() if ids} | {REPAIRED: []}, True
        if event.kind in verbs:
            groups.setdefault(f"{verbs[event.kind]} of ", []).append(event.node)
        elif not is_repaired:
            groups.setdefault(_network_text(event), [])
    ordered = sorted(groups.items(), key=lambda item: not item[1])
    return joined([text + ", ".join(ids) for text, ids in ordered], FAULT_MAX)


def _network_text(event: Event) -> str:
    change = event.data
    if not isinstance(change, NetworkChange):  # a note
        return str(change)
    if change.action == "cut" and len(change.links) == 1:
        ((source, destination),) = change.links
        return f"link cut: {source} → {destination}"
    if change.action == "cut":
        return f"partition {change}"
    if change.action == "reliable":
        return "reliable delivery"
    heals_all = change.action == "heal" and not (change.links or change.nodes)
    return "all links connected" if heals_all else str(change)


def _delay(step: RunStep) -> str:
    if step.event.kind != "deliver" or step.cause is None:
        return ""
    sent_us = step.cause.event.time_us or 0
    if step.is_duplicate:
        return f" (a duplicate; sent at {_time(sent_us)})"
    return f" (late; sent at {_time(sent_us)})" if (step.event.time_us or 0) - sent_us > LATE_US else ""


def _time(time_us: int | None) -> str:
    return "" if time_us is None else f"{time_us // 1000:,}"


def _formatted(step: RunStep) -> FormattedStep:
    state = state_changes(step.state_before, step.state) if step.before and step.after else None
    return described(step, state)
