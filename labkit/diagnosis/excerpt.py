"""Choose the few steps (handler calls) of a long simulation that explain its failure.

A *subject value* is a value that the failure is about, such as a lost write (see ``subjects``). It *moves*
when it enters or leaves a server's attribute, or when a client submits or receives it.

The excerpt begins with the symptom: the step that violated an invariant, the last fault, the moves and the
client operations involved. The cause is usually an earlier change of state, which ``suspicion`` looks for.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from labkit.diagnosis.key_steps import key_steps
from labkit.diagnosis.run_step import RunStep, interleaved
from labkit.diagnosis.subjects import NOTHING, Subjects
from labkit.diagnosis.suspicion import Suspicion
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.history import Operation
from labkit.nodes.trace import ENDS, Event
from labkit.runs.scripted import FAULTS, MESSAGE_FAULTS, Injected, ScriptedSimulation
from labkit.state.diff import differences

EXCERPT_MAX = 25
"""The maximum number of steps in an excerpt."""
BEFORE_CYCLE_MAX = 6
"""The maximum number of steps that an excerpt shows besides the cycle of a message storm."""
NODES_MAX = 7
"""The maximum number of nodes in the SHOWN most relevant steps. A diagram with more nodes is unreadable."""
PATH_MAX = 60
FEW_FAULTS = 4
"""The steps around a fault get priority only if the run has at most this many faults.

In a run with more faults, any single fault is probably irrelevant.
"""


class Excerpt:
    """The ``steps`` that a failure report shows, out of ``all`` steps of the run.

    ``ranked`` lists the same steps with the most relevant first, for a report that cannot show all of them.
    ``focus`` is the step to look at first, and ``moves`` lists every step that moves a subject value.
    For a message storm, `cycle` has the numbers of the steps in its first round.
    """

    def __init__(
        self, run: ScriptedSimulation, steps: Sequence[RunStep], subjects: Subjects, cycle: Sequence[int] = ()
    ) -> None:
        self._run, self.all, self.subjects = run, steps, subjects
        self.cycle = [steps[number - 1] for number in cycle]
        self._rows, self.servers = [step.row for step in steps], frozenset(run.system.node_ids)
        # If the servers did nothing but boot, analyze the clients' states too.
        if not any(step.previous for step in steps if step.node in self.servers):
            self.servers = frozenset(run.trace.nodes)
        self.counters = NOTHING.union(*(step.changed for step in steps if step.only_counts))
        """The attributes that count ticks."""
        self.moves = self._moves()
        self.violating = self.step_at(run.violation.at) if run.violation else None
        self.is_unsafe = bool(self.violating or subjects.is_safety)
        self.operations = subjects.operations or ([] if run.violation or self.moves else self._stalled())
        self._paths = [path for operation in self.operations if (path := self.path_of(operation))]
        faults = list({one.time_us: one for one in run.injected_of(FAULTS)}.values())
        self._faults = faults if len(faults) <= FEW_FAULTS else []
        self._decisive = self._around_last_fault()
        self._symptom = self._find_symptom()
        after_boot = [step for step in self._decisive[:1] if step.previous]  # a first boot shows nothing
        self.focus = next(iter(self.cycle), self.violating or next(iter(after_boot), self._symptom))
        self._snapshots = _restored_snapshots(steps)
        self.has_stalled = self._has_stalled()
        suspicion = Suspicion(self.all, self.servers, self._suspects(), self.subjects, self._horizon())
        self.ranked = list(self.cycle)
        self._choose(suspicion)
        self.key_steps = self.cycle or self._key_steps(suspicion)
        self.steps: list[RunStep] = []
        self.add_key_steps(())

    def add_key_steps(self, steps: Sequence[RunStep]) -> None:
        """Put `steps` after the first key step. If need be, key steps replace the least relevant others."""
        self.key_steps = list(dict.fromkeys([*self.key_steps[:1], *steps, *self.key_steps]))
        self.ranked += [step for step in self.key_steps if step not in self.ranked]
        others = [step for step in self.ranked if step not in self.key_steps]
        while len(self.ranked) > EXCERPT_MAX:
            self.ranked.remove(others.pop())
        self.steps = sorted(self.ranked, key=lambda step: step.number)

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
            causes = {first, *first.deliveries[:1], *(s for s in last.causes() if s.number > first.number)}
            return sorted(causes, key=lambda step: step.number)
        reached = [first]
        for step in reached:
            is_silent = not (step.deliveries or step.lost)
            reached += (step.timeouts if is_silent else step.deliveries)[: PATH_MAX - len(reached)]
        return sorted(reached, key=lambda step: step.number)

    def _key_steps(self, suspicion: Suspicion) -> list[RunStep]:
        symptom = self.focus
        if symptom.node not in self.servers and not self.violating:
            symptom = symptom.cause or symptom  # the server's step shows the reply too
        return key_steps(None if self.has_stalled else symptom, suspicion, self.ranked) or [self.focus]

    def _has_stalled(self) -> bool:
        """Whether the failure is about an operation without a result, or the servers stopped changing."""
        if self.is_unsafe or self.cycle:
            return False
        if self.operations:
            return any(operation.outcome != "ok" for operation in self.operations)
        changes = (step for step in self.all if not (step.keeps_state or step.only_counts))
        last_us = max((step.time_us for step in changes if step.node in self.servers), default=0)
        return last_us < self._run.now_us * 3 // 4

    def _choose(self, suspicion: Suspicion) -> None:
        """Fill ``ranked``. Each line takes a few steps from one source, in order of priority."""
        suspicious = suspicion.ranked(self.ranked)
        if self.cycle:
            self._add(interleaved(map(_changes_about_peer, self.cycle)), BEFORE_CYCLE_MAX - 2)
            self._add(self._restarts(), 1)
            self._add(suspicious, len(self.cycle) + BEFORE_CYCLE_MAX - len(self.ranked))
            return
        # The symptom, and the likeliest causes. Most reports show at least these.
        self._add([self.focus, *self._violation(), *self._decisive[:2]], 4)
        self._add(self._path_steps(), 2)
        self._add(self._varied(self._key_moves(), 3), 3)
        self._add(suspicious, 3)
        self._add(self._path_steps(), 1)
        self._add(self._restarts(), 1)
        self._add(reversed(self._snapshots), 1)
        self._add(self._final_loop(suspicion), 2)
        causes = (step for step in self._symptom.causes() if step.previous or step.deliveries)
        self._add(causes if self.violating else (), 3)
        # More from the same sources.
        self._add(suspicious, 3)
        self._add(self._near_faults(), 2)
        self._add(self._path_steps(), 2)
        self._add(self._varied(self._key_moves(), 3), 2)
        self._add(self._final_loop(suspicion), 4)
        self._add(suspicious, EXCERPT_MAX)
        # Context, if the excerpt is still short.
        self._add(self._symptom.causal_past(), SHOWN - len(self.ranked))
        if len(self.all) <= SHOWN + len(self._run.system.members):
            self._add((step for step in reversed(self.all) if step.previous or step.deliveries), SHOWN)

    def _add(self, steps: Iterable[RunStep], limit: int) -> None:
        """Append up to `limit` more of `steps` to ``ranked``."""
        limit = max(0, min(limit, EXCERPT_MAX - len(self.ranked)))
        for step in islice(filter(self._fits, steps), limit):
            self.ranked.append(step)  # one by one, because a source may look at the steps chosen so far

    def _fits(self, step: RunStep) -> bool:
        """Whether `step` is new and, if the diagram would show it, leaves the diagram readable."""
        if step.is_background and step is not self.focus and step not in self._snapshots:
            return False
        if step.only_counts and not self._needs_tick(step):
            return False
        lanes = {node for one in (*self.ranked, step) for node in (one.node, one.input.peer) if node}
        return step not in self.ranked and (len(self.ranked) >= SHOWN or len(lanes) <= NODES_MAX)

    def _needs_tick(self, step: RunStep) -> bool:
        """Whether to show a tick that only counts. One is enough to show that a stalled node is running."""
        if self.is_unsafe:
            return step in self._violation()
        return not any(one.only_counts for one in self.ranked)

    def _varied(self, steps: Iterable[RunStep], limit: int) -> Iterator[RunStep]:
        """Yield `steps`, but skip a step if `limit` similar ones are already chosen."""

        def form(step: RunStep) -> tuple[object, ...]:
            is_server = step.node in self.servers
            return step.trigger, is_server, bool(step.lost), step.cut

        return (step for step in steps if list(map(form, self.ranked)).count(form(step)) < limit)

    # -- where and when the failure appeared ----------------------------------------------------

    def _find_symptom(self) -> RunStep:
        """Return the last step that shows the failure or, if there is none, the last change of state."""
        if self.violating:
            return self.violating
        ends = [(self._on_servers(path) or path)[-1] for path in self._paths] + self.moves[-1:]
        if ends:
            return max(ends, key=lambda step: step.number)
        active = [step for step in self.all if step.changes_state and step.node in self.servers]
        named = [step for step in active if step.node in self.subjects.nodes]
        return (named or active or self.all)[-1]

    def _horizon(self) -> RunStep:
        """Return the last step that can have contributed to the failure.

        A wrong result may depend on an operation that overlaps with it, and that ends much later.
        """
        ends = [operation.returned for operation in self.operations if operation.returned is not None]
        if self.violating or not (ends and self.subjects.is_safety):
            return self.violating or self.all[-1]
        overlapping = {operation.id for operation in self._run.history if operation.invoked < max(ends)}
        endings = (s for s in self.all if any(e.kind in ENDS and e.id in overlapping for e in s.effects))
        return max(endings, key=lambda step: step.number, default=self.all[-1])

    def _suspects(self) -> frozenset[str]:
        """Return the servers that the failure names, and those that worked on the operations involved."""
        named = self.servers.intersection(self.subjects.nodes)
        paths = self._paths if self.subjects.operations or not named else []
        involved = [*self._violation(), *chain.from_iterable(map(self._on_servers, paths))]
        return named | self.servers.intersection(step.node for step in involved)

    def _stalled(self) -> list[Operation]:
        """Return a list of at most one stalled operation: a client's last operation, if it got no result.

        If the failure names clients, only their operations are considered.
        """
        latest = {operation.client: operation for operation in self._run.history}
        clients = [id for id in self.subjects.nodes if id in latest] or list(latest)
        return [latest[id] for id in clients if latest[id].outcome == "info"][:1]

    # -- sources of steps, each with the most relevant step first -------------------------------

    def _violation(self) -> list[RunStep]:
        """Return the step that violated an invariant, and the steps that set the conflicting values."""
        violation = self._run.violation
        rows = [violation.at, violation.earlier] if violation else []
        rows += self.subjects.marked_rows
        return [self.step_at(row) for row in rows if row is not None]

    def _path_steps(self) -> Iterator[RunStep]:
        return interleaved(map(self._ends_first, self._paths))

    def _ends_first(self, path: Sequence[RunStep]) -> Iterator[RunStep]:
        """Yield a path's server steps, alternating from its two ends towards the middle."""
        inner = self._on_servers(path) or path
        half = len(inner) // 2
        return interleaved([reversed(inner[half:]), inner[:half]])

    def _on_servers(self, path: Sequence[RunStep]) -> list[RunStep]:
        """Return a path's last server step, and the earlier ones that are more than polling or a redirect.

        Client steps are left out, because the server steps already show the request and the reply.
        """
        steps = [step for step in path if step.node in self.servers]
        return [
            step for step in steps if step.changes_state or step.lost or not step.after or step is steps[-1]
        ]

    def _final_loop(self, suspicion: Suspicion) -> Iterable[RunStep]:
        """If the run did not make progress, return what the servers kept doing instead."""
        return () if self.is_unsafe else suspicion.final_loop()

    def _restarts(self) -> list[RunStep]:
        """Return the restarts of the nodes involved, sorted by their relevance to the chosen steps."""
        numbers = [step.number for step in self.ranked]
        last = max(numbers, default=len(self.all))
        nodes = {step.node for step in self.ranked} | set(self.subjects.nodes)
        restarts = [step for step in self.all if step.is_restart and step.node in nodes]
        losers = {step.node for step in self.ranked if step.lost}
        return sorted(restarts, key=lambda s: (s.node not in losers, s.number > last, abs(last - s.number)))

    def _around_last_fault(self) -> list[RunStep]:
        """Return the steps around the last fault, unless they have nothing to do with the subject values."""
        steps = self._around(self._faults[-1]) if self._faults else []
        return steps if any(map(self._is_relevant, steps)) else []

    def _near_faults(self) -> Iterator[RunStep]:
        near = chain(self._decisive, *(self._around(fault)[:2] for fault in self._faults))
        return filter(self._is_relevant, near)

    def _around(self, fault: Injected) -> list[RunStep]:
        """Return the steps that a fault affected directly."""
        if fault.kind in MESSAGE_FAULTS:
            return self._around_message(fault)
        position = bisect_right(self._rows, fault.row)
        earlier, later = self.all[:position], self.all[position:]
        if fault.kind == "crash":
            return _around_crash(self._run.trace[fault.row].node, earlier, later)
        losses = [step for step in later if step.lost] if fault.kind == "partition" else []
        return [step for step in losses if self._carried(step.lost)][:1] or losses[:1]

    def _around_message(self, fault: Injected) -> list[RunStep]:
        sender, id = self.step_at(fault.row), self._run.trace[fault.row].id
        arrivals = [step for step in sender.deliveries if step.event.id == id]
        overtaking = [step.previous for step in arrivals if step.previous and fault.kind == "late"]
        return [*reversed(arrivals), sender, *overtaking]

    # -- subject values -------------------------------------------------------------------------

    def _moves(self) -> list[RunStep]:
        """Return the steps that move a subject value, and discard the values that move too often."""
        if not self.subjects.values:
            return []
        has_states = any(step.after for step in self.all)
        moves = [(step, moved) for step in self.all if (moved := self._moved_by(step, has_states))]
        counts = Counter(value for _, moved in moves for value in moved)
        rarest = {value for value, count in counts.items() if count <= 3 * min(counts.values())}
        self.subjects.keep(rarest)  # a value that moves all the time does not point to the failure
        return [step for step, moved in moves if moved & rarest]

    def _moved_by(self, step: RunStep, has_states: bool) -> frozenset[object]:
        """Return the values that `step` moves. If no states were recorded, messages count instead."""
        if step.node not in self.servers or not has_states:
            kinds = ("invoke", "ok") if has_states else ("invoke", "ok", "deliver", "send")
            return self._carried(event for event in (step.event, *step.effects) if event.kind in kinds)
        if step.keeps_state:
            return NOTHING
        had, has = self.subjects.held_in(step.before), self.subjects.held_in(step.after)
        return NOTHING.union(*(had.get(name, NOTHING) ^ has.get(name, NOTHING) for name in had | has))

    def _key_moves(self) -> Iterator[RunStep]:
        """Yield the turning points in the history of the subject values, and then their other moves."""
        moves = [step for step in self.moves if step.previous] or self.moves
        if not moves:
            return
        on_servers = [step for step in moves if step.node in self.servers]
        drops = [step for step in on_servers if self.dropped_by(step)]
        yield from (*drops[-1:], *on_servers[:1], *self._crashes_among(on_servers), *self._losses()[-1:])
        if self._decisive:
            yield from [step for step in on_servers if step.number > self._decisive[0].number][:1]
        receipts = (step for step in self.all if step.changes_state and self._carried([step.input]))
        yield from islice((s for s in receipts if s.node in self.servers and s not in on_servers), 1)
        if moves[-1].node not in self.servers and moves[-1].cause:
            yield moves[-1].cause  # the step that gave the value to a client
        yield from interleaved([reversed(on_servers), on_servers, drops])
        yield from reversed(moves)

    def _crashes_among(self, steps: Iterable[RunStep]) -> list[RunStep]:
        """Return the last two crashes or restarts among `steps`, preferring nodes that the failure names."""
        crashes = [step for step in steps if step.cut is not None or step.is_restart]
        crashes = sorted(crashes, key=lambda step: step.node in self.subjects.nodes)[-2:]
        if crashes and (crashed := crashes[0].previous) and crashed.cut is not None:
            crashes.insert(0, crashed)  # show the crash as well as the restart
        return crashes

    def _losses(self) -> list[RunStep]:
        """Return the steps that sent a subject value in a lost message, to a named node if there are any."""
        losses = [step for step in self.all if step.lost and self._carried(step.lost)]
        return [step for step in losses if any(e.node in self.subjects.nodes for e in step.lost)] or losses

    def _is_relevant(self, step: RunStep) -> bool:
        """Whether `step` involves a subject value. If no value moves, every step is relevant."""
        return not self.moves or step in self.moves or bool(self._carried([step.input, *step.effects]))

    def _carried(self, events: Iterable[Event]) -> frozenset[object]:
        return NOTHING.union(*(self.subjects.within(event.data) for event in events))


def _changes_about_peer(delivery: RunStep) -> Iterator[RunStep]:
    """Yield the steps that last changed each value that a message's receiver stores under its sender's id.

    If such a step handles a message, the step that sent the message follows.
    """
    step, seen = delivery.previous, set[object]()
    while step and step.previous:
        paths = {
            one.path for one in differences(step.state_before, step.state) if delivery.event.peer in one.path
        }
        if paths - seen:
            yield from islice(step.causes(), 2 if step.event.kind == "deliver" else 1)
        step, seen = step.previous, seen | paths


def _restored_snapshots(steps: Iterable[RunStep]) -> list[RunStep]:
    """Return the steps that saved a snapshot, from which a node restarted in another state."""
    latest: dict[str, RunStep] = {}
    restored = []
    for step in steps:
        if step.is_restart and step.node in latest and not step.keeps_state:
            restored.append(latest[step.node])
        if step.snapshot:
            latest[step.node] = step
    return restored


def _around_crash(node: str, earlier: Sequence[RunStep], later: Sequence[RunStep]) -> list[RunStep]:
    """Return the node's last change of state among the `earlier` steps, and its restart."""
    changes = (s for s in reversed(earlier) if s.node == node and (s.changes_state or s.cut is not None))
    restarts = (step for step in later if step.node == node)
    return [*islice(changes, 1), *islice(restarts, 1)]
