"""Choose and describe the few events that lead from a change's decisive step to the failure."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby, islice
from typing import TypedDict

from grading.oral.cause import Cause
from grading.oral.contrast import lasting
from grading.oral.faults import fault_text, is_fault, is_repair
from grading.oral.harm import NO_PROGRESS, Harm
from grading.oral.results import has_states, moves_in, results_of
from grading.oral.runs import Observation
from grading.oral.switch import RECEIVED_MAX
from grading.oral.wording import SheetWording
from labkit.diagnosis.excerpt_steps import described, timing_notes
from labkit.diagnosis.run_step import Applied, RunStep
from labkit.diagnosis.step_recorder import Watched, steps_of
from labkit.nodes.counterexample import FormattedStep
from labkit.nodes.facts import Violation
from labkit.nodes.formatting import state_changes
from labkit.nodes.history import Operation
from labkit.nodes.trace import ENDS, Event, events_of
from labkit.runs.runtime import Runtime

ROWS_MAX = 25
ENTRIES_MAX = 3
"""How many of its log entries the decisive step names."""
NAMED_MAX = 6
"""The largest number of servers that an answer lists."""
RARE = 3
"""An attribute that changes at most this often between the cause and the failure marks a turning point."""


class Row(TypedDict):
    """One event, or simultaneous faults. If space is short, the rows with the highest `rank` are left out."""

    step: str
    time: str
    event: str
    results: list[str]
    mark: str
    rank: int


class Story:
    """The events that explain a failure. `violation` is the first one that the check saw in the same run."""

    def __init__(self, cause: Cause, violation: Violation | None) -> None:
        self._cause, self._run, self._harm = cause, cause.run.simulation, cause.run.harm
        self._steps = _steps_of(cause.run)
        self._background = cause.run.background()
        self._wording = SheetWording(self._harm.value if self._harm else "")
        self._decisive = self._steps[cause.place]
        self._first = self._steps[cause.first_place]
        self._servers = self._run.system.node_ids if self._run else (self._decisive.node,)
        self._violating = self._step_at(violation.at) if violation and violation.at else None
        self._witness = self._end_of(self._harm.witness) if self._harm else None
        has_ended = self._violating and not self._harm
        self._last = self._witness or (self._violating if has_ended else None) or self._steps[-1]
        self._between = self._steps[cause.place + 1 : self._last.number]
        self.violates_at_once = self._violating is self._decisive
        self._moves = self._moves_of_write()
        faults = self._faults()
        self._fault_texts = dict(faults)
        essential = [*dict.fromkeys([*self._outline(), *self._fault_texts])]
        self.length = len(essential)
        """The number of steps and faults that a complete explanation needs."""
        self._ranked = list(islice(self._informative(self._by_relevance(faults)), ROWS_MAX))
        self.rows_min = len(list(self._informative(self._essential()))) + len(faults[:1])
        """The number of rows that are printed even if they need another page."""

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
        moves = self._moves
        turning_points = self._turning_points()
        yield from self._essential()
        yield from rows[:1]
        yield from self._antecedents()[:1]
        yield from rows[:2]
        yield from [self._first] if self._first.previous else ()
        yield from moves[:2]
        yield from rows[2:4]
        yield from turning_points[:2]
        yield from self._antecedents()
        yield from self._consequences()
        yield from rows[4:]
        yield from moves
        yield from turning_points
        yield from () if self._run else self._between

    def _essential(self) -> Iterator[RunStep]:
        """Yield the steps that connect the change to the harm."""
        yield from self._outline()
        yield from self._originals(self._decisive)[:1]
        for step in self._moves[:1] + self._consequences()[:1]:
            yield step
            yield from self._first_execution(step)

    def _informative(self, items: Iterable[RunStep | int]) -> Iterator[RunStep | int]:
        """Leave out a given log's own steps, and replicas that only repeat a chosen step."""
        outline = set(self._outline())
        chosen: list[RunStep] = []
        for item in dict.fromkeys(items):
            if isinstance(item, RunStep):
                is_repeated = item not in outline and any(map(item.is_replica_of, chosen))
                if is_repeated or self._is_background(item):
                    continue
                chosen.append(item)
            yield item

    def _is_background(self, step: RunStep) -> bool:
        """Unlike ``RunStep.is_background``, this allows for states that were not recorded."""
        is_from_log = self._background is not None and self._background.owns(step.input)
        return is_from_log and not (step is self._decisive or step.effects or _changed(step))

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

    def _originals(self, step: RunStep) -> list[RunStep]:
        """If a step's entry or message is a repetition, return the steps that had it first."""
        if step.applied:
            return [applied.earlier for applied in self._entries_of(step) if applied.earlier]
        if step.event.kind != "deliver" or (self._is_stalled and not step.is_duplicate):
            return []
        earlier = (other for other in self._steps[: step.number - 1] if other.node == step.node)
        return [other for other in earlier if other.event.data == step.event.data][:1]

    def _entries_of(self, step: RunStep) -> list[Applied]:
        """Return a step's entries or, for the decisive step, those that the changed code received."""
        if step is not self._decisive:
            return step.applied
        places = [place for place in self._cause.entries if place < len(step.applied)]
        places.sort(key=lambda place: not self._wording.copies_in(step.applied[place].entry))
        return [step.applied[place] for place in sorted(places[:ENTRIES_MAX])]

    def _first_execution(self, step: RunStep) -> list[RunStep]:
        """If a step changes state and repeats a reply to a client, return the step that first sent it."""
        replies = self._replies(step) if _changed(step) else []
        for earlier in self._steps[: step.number - 1]:
            if any(reply in replies for reply in self._replies(earlier)):
                return [earlier]
        return []

    def _replies(self, step: RunStep) -> list[tuple[str | None, object]]:
        sends = (effect for effect in step.effects if effect.kind == "send")
        return [(send.peer, send.data) for send in sends if send.peer not in self._servers]

    def _antecedents(self) -> list[RunStep]:
        """Return the servers' steps that sent the messages on which the outline's steps act."""
        outline = [*self._outline()]
        senders: list[RunStep] = []
        for step in (*outline[1:], outline[0]):
            senders += islice(self._senders(step), 2)
        senders = [step for step in senders if step not in outline and step.event.kind != "start"]
        return sorted(senders, key=lambda step: step.node != self._decisive.node)[:3]

    def _senders(self, step: RunStep) -> Iterator[RunStep]:
        """Yield the server's step that sent a step's message or entry, then its sender, and so on."""
        entries = self._entries_of(step)
        arrival = entries[-1].submitted if entries else step
        if (
            arrival
            and arrival.cause
            and arrival.input.kind == "deliver"
            and arrival.event.peer in self._servers
        ):
            yield arrival.cause
            yield from self._senders(arrival.cause)

    def _last_attempt(self, harm: Harm) -> list[RunStep]:
        """Return the servers' last reactions to a stuck client's messages, and the steps that follow."""
        client = harm.witness.client if harm.witness else ""
        recent = [step for step in self._steps[len(self._steps) * 3 // 4 : -10] if step.event.peer == client]
        latest = {(type(step.event.data), *(type(e.data) for e in step.effects)): step for step in recent}
        attempts = sorted(latest.values(), key=lambda step: not (_changed(step) or step.lost))
        attempts = list(map(_application_of, attempts))
        return attempts + [step for step in _descendants(attempts[:1]) if step.node in self._servers][:2]

    def _consequences(self) -> list[RunStep]:
        """Return the steps that the decisive step's messages lead to, and its node's next steps."""
        step, harm = self._decisive, self._harm
        differing = self._cause.contrast["new_messages"]
        first = [one for one in step.deliveries if type(one.event.data).__name__ in differing]
        first += step.deliveries[:1] if self._unsaved else []
        first += [one for start in self._outline() if start.is_restart for one in start.deliveries[:1]]
        first = list(map(_application_of, first))
        reached = [*first, *_descendants(first)]
        useful = [one for one in reached if _changed(one) or one in first]
        useful = [one for one in useful if one.node in self._servers and one.number <= self._last.number]
        names = set(self._cause.contrast["attributes"])
        own = (one for one in self._between if one.node == step.node and _changed(one) & names)
        updates = [*islice(filter(_has_updates, own), 1)]
        stall = self._last_attempt(harm) if harm and self._is_stalled else []
        return [*useful[:2], *updates, *stall, *useful[2:4]]

    def _moves_of_write(self) -> list[RunStep]:
        """Return the steps in which a server gains or loses the affected value, with the losses first."""
        key = self._harm.key if self._harm else ""
        gains = []
        losses = []
        for step in self._steps[: self._last.number]:
            moves = moves_in(step, self._wording) if step.node in self._servers else []
            stored = [move for move in moves if key in move.path]
            gained = sum(map(self._wording.copies_gained, stored or moves))
            if gained > 0:
                gains.append((not stored, step.node != self._decisive.node, step.number))
            elif gained < 0:
                losses.append(step)
        return [*losses[:2], *(self._steps[number - 1] for *_, number in sorted(gains)[:3])]

    def _turning_points(self) -> list[RunStep]:
        """Return the steps that change an attribute that rarely changes, such as a role or a view."""
        steps = [step for step in self._between if step.node in self._servers and step.event.kind != "start"]
        counts = Counter((step.node, name) for step in steps for name in _changed(step))
        nodes = {step.node for step in self._outline()}
        rarity = {step: sum(counts[step.node, name] <= RARE for name in _changed(step)) for step in steps}
        rare = [step for step in steps if rarity[step] and _has_updates(step)]
        return sorted(rare, key=lambda step: (step.node not in nodes, -rarity[step]))[:8]

    def _faults(self) -> list[tuple[int, str]]:
        """Return the row and the text of each group of simultaneous faults, with the most relevant first."""
        if self._run is None:
            return []
        end = len(self._run.trace) if self._last is self._steps[-1] else self._last.row
        shown = {step.row for step in self._outline()}
        events = [(row, event) for row, event in enumerate(self._run.trace) if row < end and is_fault(event)]
        events = [(row, event) for row, event in events if row not in shown]
        groups = [list(group) for _, group in groupby(events, self._instant)]
        earlier = [group for group in groups if group[0][0] < self._decisive.row]
        nodes = {step.node for step in self._outline()}

        def distance(group: list[tuple[int, Event]]) -> tuple[bool, bool, bool, int]:
            outages = {event.node for _, event in group if event.kind in ("crash", "start")}
            is_near = group in earlier[-1:] or group in groups[len(earlier) :][:1]
            only_ends = all(is_repair(event) for _, event in group)
            return (
                only_ends,
                not (is_near or outages & nodes),
                not outages,
                abs(group[0][0] - self._decisive.row),
            )

        ranked = sorted(earlier[-3:] + groups[len(earlier) :], key=distance)
        return [(group[0][0], fault_text(event for _, event in group)) for group in ranked]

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

    def _row(self, item: RunStep | int, rank: int) -> Row:
        if isinstance(item, int):
            time = _time(self._run.trace[item].time_us) if self._run else ""
            return Row(step="", time=time, event=self._fault_texts[item], results=[], mark="fault", rank=rank)
        marks = {self._first: "first", self._violating: "violation", self._decisive: "decisive"}
        return Row(
            step=str(item.number),
            time=_time(item.event.time_us),
            event=self._input(item) + self._timing(item),
            results=[] if item is self._decisive else self._results(item),
            mark=marks.get(item, ""),
            rank=rank,
        )

    def _input(self, step: RunStep) -> str:
        if step is self._decisive:
            return self._decisive_input()
        if step.is_restart and step not in self._outline():  # a row of faults has the restart itself
            return f"{step.node} runs on_start after its restart"
        return self._wording.input(step.input, self._background)

    def _decisive_input(self) -> str:
        """Name the message or the entries that the changed code received."""
        step = self._decisive
        wording = replace(self._wording, limit=RECEIVED_MAX)
        entries = self._entries_of(step)
        if not entries:
            return wording.input(step.event)
        if len(step.applied) == 1 and not step.is_restart:
            return wording.input(step.input)
        names = ", then ".join(wording.message(applied.entry) for applied in entries)
        others = len(self._cause.entries) - len(entries)
        rest = f" (and {others} more)" if others else ""
        return f"{wording.input(step.input)}; the changed code runs for {names}{rest}"

    def _timing(self, step: RunStep) -> str:
        """Note a duplicate or late input only where it does harm. Elsewhere it suggests a wrong cause."""
        entries = self._entries_of(step)
        if step is not self._decisive and len(entries) > 1:
            entries = [applied for applied in entries if self._wording.copies_in(applied.entry)]
        is_harmful = step in (self._decisive, self._violating) or (
            step in self._moves and step.number > self._decisive.number
        )
        notes = "; ".join(timing_notes(replace(step, applied=entries))) if is_harmful else ""
        return f" [{notes}]" if notes else ""

    def _results(self, step: RunStep) -> list[str]:
        """Describe a step's results. Prefer the replies to the affected clients, and the affected value."""
        operations = (self._harm.write, self._harm.witness) if self._harm else ()
        clients = {operation.client for operation in operations if operation}
        value = self._harm.value if self._harm else ""
        attributes = [*self._cause.contrast["attributes"], *self._unsaved]
        entries = [applied.entry for applied in self._entries_of(self._decisive)]
        return results_of(step, clients, attributes, value, entries)


def _steps_of(run: Observation) -> list[RunStep]:
    if run.simulation is None:  # a test of one node has no trace
        steps: list[RunStep] = []
        for row, call in enumerate(run.calls):
            previous = next((one for one in reversed(steps) if one.node == call.event.node), None)
            steps.append(RunStep(row + 1, row, call.event, call.effects, call.state, previous=previous))
            steps[-1].effects = events_of(call.effects, call.event.node)
        return steps
    simulation: Runtime = run.simulation
    watched = Watched(simulation.program, with_states=True)
    watched.calls = [(call.effects, call.state) for call in run.calls]
    return steps_of(simulation.trace, watched)


def _changed(step: RunStep) -> frozenset[str]:
    """Return the attributes that a step changes, if the states before and after it were recorded."""
    return step.changed if has_states(step) else frozenset()


def _has_updates(step: RunStep) -> bool:
    return bool(_changed(step) and state_changes(step.state_before, step.state).listed)


def _application_of(step: RunStep) -> RunStep:
    """If a step only submits an entry to a given log, return the step that applies it."""
    only_submits = {effect.kind for effect in step.effects} == {"submit"} and not _changed(step)
    return step.deliveries[0] if only_submits and step.deliveries else step


def _descendants(steps: Iterable[RunStep], depth: int = 3) -> Iterator[RunStep]:
    for _ in range(depth):
        steps = [delivery for step in steps for delivery in step.deliveries]
        yield from steps


def _position(one: RunStep | int) -> tuple[int, bool]:
    return (one, False) if isinstance(one, int) else (one.row, True)


def _time(time_us: int | None) -> str:
    return "" if time_us is None else f"{time_us // 1000:,}"


def _formatted(step: RunStep) -> FormattedStep:
    state = state_changes(step.state_before, step.state) if has_states(step) else None
    return described(step, state)
