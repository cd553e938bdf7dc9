"""Choose the few steps (handler calls) of a long simulation that explain its failure.

A *subject value* is a value that the failure is about, such as a lost write (see ``subjects``). It *moves*
when it enters or leaves a server's attribute, or when a client submits or receives it.

Steps are chosen in this order of priority: the step that violated an invariant, the steps around the last
fault, the steps that move a subject value, the causal chains of the client operations involved, the steps
around the other faults, and the steps that causally precede the failure.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice, zip_longest

from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.history import Operation
from labkit.nodes.trace import ENDS
from labkit.runs.scripted import FAULTS, MESSAGE_FAULTS, Injected, ScriptedSimulation
from labkit.runs.step_recorder import RunStep
from labkit.runs.subjects import NOTHING, Subjects

NODES_MAX = 7
"""The maximum number of nodes in an excerpt. A space-time diagram with more nodes is unreadable."""
PATH_MAX = 60
FEW_FAULTS = 4
"""The steps around a fault get priority only if the run has at most this many faults.

In a run with more faults, any single fault is probably irrelevant.
"""


class Excerpt:
    """The ``steps`` that a failure report shows, out of ``all`` steps of the run.

    ``focus`` is the step to look at first, and ``moves`` lists every step that moves a subject value.
    """

    def __init__(self, run: ScriptedSimulation, steps: Sequence[RunStep], subjects: Subjects) -> None:
        self._run, self.all, self.subjects = run, steps, subjects
        self._rows, self.servers = [step.row for step in steps], frozenset(run.system.node_ids)
        # If the servers did nothing but boot, analyze the clients' states too.
        if not any(step.previous for step in steps if step.node in self.servers):
            self.servers = frozenset(run.trace.nodes)
        self._chosen: set[RunStep] = set()
        self._lanes: set[str] = set()
        self.moves = self._moves()
        self.violating = self.step_at(run.violation.at) if run.violation else None
        self.operations = subjects.operations or ([] if run.violation or self.moves else self._stalled())
        self.focus = self._choose()
        self.steps = sorted(self._chosen, key=lambda step: step.number)

    def step_at(self, row: int) -> RunStep:
        """Return the last step that began at or before index `row` of the trace."""
        return self.all[max(0, bisect_right(self._rows, row) - 1)]

    def dropped_by(self, step: RunStep) -> list[object]:
        """Return the subject values that a server held before this step, and no longer holds."""
        if step.node not in self.servers:
            return []
        had, has = (NOTHING.union(*self.subjects.held_in(one).values()) for one in (step.before, step.after))
        stored = () if step.is_restart or had <= has else self.subjects.within(self._stored(step.node))
        return [one for one in self.subjects.values if one in had - has and one not in stored]

    def _stored(self, node: str) -> tuple[object, ...]:
        return tuple(self._run.storage(node).items())

    def path_of(self, operation: Operation) -> list[RunStep]:
        """Return the steps that belong to a client operation, in order.

        For a successful operation, return the causal chain from its invocation to its response. Otherwise,
        return up to PATH_MAX steps that its invocation caused.
        """
        first = next((s for s in self.all if s.event.kind == "invoke" and s.event.id == operation.id), None)
        if first is None:
            return []
        later = self.all[first.number - 1 :]
        last = next(
            (s for s in later if any(e.kind in ENDS and e.id == operation.id for e in s.effects)), None
        )
        if last is not None and operation.outcome == "ok":
            causes = {first, *first.deliveries[:1], *(s for s in _causes(last) if s.number > first.number)}
            return sorted(causes, key=lambda step: step.number)
        reached = [first]
        for step in reached:
            is_silent = not (step.deliveries or step.lost)
            reached += (step.timeouts if is_silent else step.deliveries)[: PATH_MAX - len(reached)]
        return sorted(reached, key=lambda step: step.number)

    def _choose(self) -> RunStep:
        faults = list({one.time_us: one for one in self._run.injected_of(FAULTS)}.values())
        decisive = self._around(faults[-1]) if 0 < len(faults) <= FEW_FAULTS else []
        paths = [self.path_of(operation) for operation in self.operations]
        if self.violating:
            self._add([self.violating, *self._first_statement()])
        if self.moves and not any(map(self._involves_value, decisive)):
            decisive = []
        self._add(decisive, 3)
        self._reserve_lanes(step for path in paths[:3] for step in islice(self._ends_first(path), 1))
        self._add(self._varied(self._key_moves(decisive), 3), 4 if paths else 8)
        self._add(_interleaved(map(self._ends_first, paths)), 7)
        self._add(self._restarts(), 2)
        if decisive and not (self.moves or paths):  # show what the faulty node did next
            self._add((step for step in self.all[decisive[0].number :] if step.node == decisive[0].node), 3)
        near = chain.from_iterable(self._around(one)[:2] for one in faults if len(faults) <= FEW_FAULTS)
        self._add((step for step in near if not self.moves or self._involves_value(step)), 4)
        self._add(self._varied(self._carriers(), 2), 3)
        if paths and not self.violating and (self.all[-1].event.time_us or 0) < self._run.now_us * 3 // 4:
            self._add(reversed(self.all), 3)  # the run went idle early, so show its last steps
        self._add(_interleaved(map(self._ends_first, paths)))
        remaining = (step for step in reversed(self.moves) if step.previous and step.node in self._lanes)
        self._add(self._varied(remaining, 2), 4)
        active = [step for step in self.all if step.changes_state and step.node in self.servers]
        named = [step for step in active if step.node in self.subjects.nodes]
        last = max(self._chosen, key=lambda step: step.number, default=None)
        if self.violating or not (self.moves or paths):
            last = self.violating or (named or active or self.all)[-1]
        if last and (self.violating or len(self._chosen) < 3 or not (self.moves or paths)):
            self._add(_causes(last), 3)
            self._add(
                _causal_past(last), SHOWN if self.violating or not (self.moves or paths or decisive) else 3
            )
        if len(self.all) <= SHOWN + len(self._run.system.members):
            self._add(step for step in reversed(self.all) if step.previous or step.deliveries)
        return self.violating or next(iter(decisive), None) or last or self.all[-1]

    def _add(self, steps: Iterable[RunStep], limit: int = SHOWN) -> None:
        limit = min(SHOWN, len(self._chosen) + limit)
        for step in steps:
            if len(self._chosen) >= limit:
                return
            lanes = self._lanes | {step.node, step.event.peer or step.node}
            if len(lanes) <= NODES_MAX:
                self._lanes = lanes
                self._chosen.add(step)

    def _reserve_lanes(self, steps: Iterable[RunStep]) -> None:
        """Reserve a diagram lane for each node involved in `steps`, up to a total of NODES_MAX lanes."""
        for step in steps:
            if len(lanes := self._lanes | {step.node, step.event.peer or step.node}) <= NODES_MAX:
                self._lanes = lanes

    def _varied(self, steps: Iterable[RunStep], limit: int) -> Iterator[RunStep]:
        """Yield `steps`, but skip a step if `limit` similar ones are already chosen."""

        def form(step: RunStep) -> tuple[object, ...]:
            return (
                step.event.kind,
                type(step.event.data),
                step.node in self.servers,
                bool(step.lost),
                step.cut,
            )

        return (step for step in steps if list(map(form, self._chosen)).count(form(step)) < limit)

    def _involves_value(self, step: RunStep) -> bool:
        return step in self.moves or bool(self._carried([step.event, *step.effects]))

    def _first_statement(self) -> list[RunStep]:
        """If the violation contradicts an earlier fact, return the step that asserted the fact, in a list."""
        row = self._run.violation.earlier if self._run.violation else None
        return [] if row is None else [self.step_at(row)]

    def _around(self, fault: Injected) -> list[RunStep]:
        """The steps that a fault affected directly."""
        event = self._run.trace[fault.row]
        if fault.kind in MESSAGE_FAULTS:
            sender = self.step_at(fault.row)
            arrivals = [step for step in sender.deliveries if step.event.id == event.id]
            before = [step.previous for step in arrivals if step.previous and fault.kind == "late"]
            return [*reversed(arrivals), sender, *before]
        later = self.all[bisect_right(self._rows, fault.row) :]
        if fault.kind == "crash":
            restart = list(islice((step for step in later if step.node == event.node), 1))
            own = [step for step in self.all[: len(self.all) - len(later)] if step.node == event.node]
            return [*islice((s for s in reversed(own) if s.changes_state or s.cut is not None), 1), *restart]
        if fault.kind == "partition":
            losses = [step for step in later if step.lost]
            return [step for step in losses if self._carried(step.lost)][:1] or losses[:1]
        return []

    def _moves(self) -> list[RunStep]:
        """Return the steps that move a subject value, and discard the values that move too often."""
        if not self.subjects.values:
            return []
        has_states, counts, moves = any(step.after for step in self.all), Counter[object](), []
        kinds = ("invoke", "ok") if has_states else ("invoke", "ok", "deliver", "send")
        for step in self.all:
            moved = NOTHING
            if step.node not in self.servers or not has_states:
                events = [step.event, *step.effects]
                moved = self._carried(e for e in events if e.kind in kinds)
            elif step.before != step.after:
                had, has = self.subjects.held_in(step.before), self.subjects.held_in(step.after)
                moved = NOTHING.union(
                    *(had.get(name, NOTHING) ^ has.get(name, NOTHING) for name in had | has)
                )
            if moved:
                counts.update(moved)
                moves.append((step, moved))
        rarest = {value for value, count in counts.items() if count <= 3 * min(counts.values())}
        self.subjects.keep(rarest)  # a value that moves all the time does not point to the failure
        return [step for step, moved in moves if moved & rarest]

    def _key_moves(self, decisive: Sequence[RunStep]) -> Iterator[RunStep]:
        moves = [step for step in self.moves if step.previous] or self.moves
        on_servers = [step for step in moves if step.node in self.servers]
        drops = [step for step in on_servers if self.dropped_by(step)]
        losses = [step for step in self.all if step.lost and self._carried(step.lost)] if moves else []
        to_named = [step for step in losses if any(e.node in self.subjects.nodes for e in step.lost)]
        after = [step for step in on_servers if decisive and step.number > decisive[0].number]
        crashes = [step for step in on_servers if step.cut is not None or step.is_restart]
        crashes = sorted(crashes, key=lambda step: step.node in self.subjects.nodes)[-2:]
        if crashes and (crashed := crashes[0].previous) and crashed.cut is not None:
            crashes.insert(0, crashed)  # show the crash as well as the restart
        yield from (*drops[-1:], *on_servers[:1], *crashes, *(to_named or losses)[-1:], *after[:1])
        receipts = (step for step in self.all if step.changes_state and self._carried([step.event]))
        repeated = [step for step in receipts if step.node in self.servers and step not in on_servers]
        yield from repeated[:1]
        if moves and moves[-1].node not in self.servers and moves[-1].cause:
            yield moves[-1].cause  # the step that gave the value to a client
        yield from _interleaved([reversed(on_servers), on_servers, drops])
        yield from reversed(moves)

    def _carriers(self) -> Iterator[RunStep]:
        """Yield the steps in which a node of the excerpt handles an event that contains a subject value.

        The value need not move: the event may be a retry. Steps that change the node's state come first, and
        later steps come before earlier ones.
        """
        if self.moves:
            steps = [step for step in self.all if step.node in self._lanes and self._carried([step.event])]
            yield from sorted(steps, key=lambda step: (not step.changes_state, -step.number))

    def _restarts(self) -> list[RunStep]:
        """Return the restarts of the nodes involved, sorted by their relevance to the chosen steps."""
        numbers = [step.number for step in self._chosen]
        last = max(numbers, default=len(self.all))
        nodes = {step.node for step in self._chosen} | set(self.subjects.nodes)
        restarts = [step for step in self.all if step.is_restart and step.node in nodes]
        losers = {step.node for step in self._chosen if step.lost}
        return sorted(restarts, key=lambda s: (s.node not in losers, s.number > last, abs(last - s.number)))

    def _ends_first(self, path: Sequence[RunStep]) -> Iterator[RunStep]:
        """Yield a path's server steps, alternating from its two ends towards the middle.

        Client steps are left out, because the server steps already show the request and the reply.
        """
        inner = [step for step in path if step.node in self.servers] or path
        half = len(inner) // 2
        return _interleaved([reversed(inner[half:]), inner[:half]])

    def _stalled(self) -> list[Operation]:
        """Return a list of at most one stalled operation: a client's last operation, if it got no result.

        If the failure names clients, only their operations are considered.
        """
        latest = {operation.client: operation for operation in self._run.history}
        clients = [id for id in self.subjects.nodes if id in latest] or list(latest)
        return [latest[id] for id in clients if latest[id].outcome == "info"][:1]

    def _carried(self, events: Iterable[tuple[object, ...]]) -> frozenset[object]:
        return NOTHING.union(*(self.subjects.within(event[4]) for event in events))


def _causes(step: RunStep | None) -> Iterator[RunStep]:
    while step is not None:
        yield step
        step = step.cause


def _causal_past(last: RunStep) -> Iterator[RunStep]:
    """Yield `last`, then the steps that precede it in Lamport's happens-before order, breadth first.

    An earlier step is included only if it changed state, sent a message that was lost, or was a restart.
    """
    reached, seen = [last], {last}
    for step in reached:
        if step is last or (step.previous and (step.changes_state or step.lost or step.is_restart)):
            yield step
        previous = step.previous
        while previous and previous not in seen and not (previous.changes_state or previous.is_restart):
            seen.add(previous)
            previous = previous.previous
        for earlier in (step.cause, previous):
            if earlier and earlier not in seen:
                seen.add(earlier)
                reached.append(earlier)


def _interleaved(lists: Iterable[Iterable[RunStep]]) -> Iterator[RunStep]:
    return (step for row in zip_longest(*lists) for step in row if step is not None)
