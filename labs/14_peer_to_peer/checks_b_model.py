"""A model checker for Chord's ring maintenance, after Zave 2017.

One step is a join, a failure, or one node's stabilization. A step is atomic: live nodes reply at once,
and only requests to failed nodes time out. A node may fail only if every other member keeps a live
successor in its list. These are Chord's own assumptions.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from textwrap import fill
from typing import Any, NamedTuple

from checks import listed, raise_errors
from given import between, identifier_of
from given_b_stabilization import ideal_pointers
from given_steps import from_plain

from labkit import CheckViolation, NodeId, Requirement

STATES_MAX = 10_000
EVENTS_PER_STEP_MAX = 200
SIX = ("n10", "n20", "n30", "n40", "n50", "n60")
BASE = ("n10", "n20", "n50")

State = tuple[int | None, ...]
"""For each node, the number of its local state, or None if it is down."""


class Pointers(NamedTuple):
    predecessor: NodeId | None
    successors: tuple[NodeId, ...]


Members = Mapping[NodeId, Pointers]


class Action(NamedTuple):
    node: NodeId
    verb: str
    bootstrap: NodeId = ""

    def __str__(self) -> str:
        return f"{self.node} {self.verb}" + (f" after {self.bootstrap}" if self.bootstrap else "")


@dataclass(frozen=True)
class Result:
    """The outcome of a search. For a violation, `frames` holds each step and the members after it."""

    nodes: tuple[NodeId, ...]
    states: int
    is_complete: bool = False
    violated: str = ""
    reason: str = ""
    frames: tuple[tuple[str, Members], ...] = ()

    @property
    def steps(self) -> list[str]:
        return [label for label, _ in self.frames[1:] if not label.endswith("rounds later")]

    def __str__(self) -> str:
        if not self.violated:
            scope = "all" if self.is_complete else "the first"
            return f"no violation in {scope} {self.states:,} reachable states"
        summary = fill(f"{self.violated} is violated: {self.reason}.")
        return f"{summary}\n{numbered_steps(self.frames[0][1], self.steps)}"


def numbered_steps(start: Members, steps: Sequence[str]) -> str:
    lines = [f"  {number}. {step}" for number, step in enumerate(steps, 1)] or ["  none"]
    return "\n".join([f"Steps from the ideal ring {listed(start)}:", *lines])


def first_live(members: Members, node: NodeId) -> NodeId | None:
    """Return the first live entry of a member's successor list."""
    return next((other for other in members[node].successors if other in members), None)


def broken_invariant(members: Members) -> str:
    """Describe how the members fail to form, or to lead into, one ordered ring; "" if they do not."""
    following = {}
    for node in members:
        if (successor := first_live(members, node)) is None:
            return f"{node} has no live successor, so it is cut off from the ring"
        following[node] = successor
    on_ring = set(members)
    for _ in members:
        on_ring = {following[node] for node in on_ring}
    ordered = sorted(on_ring, key=identifier_of)
    cycle = [ordered[0]]
    while following[cycle[-1]] != cycle[0]:
        cycle.append(following[cycle[-1]])
    if len(cycle) < len(ordered):
        rest = [node for node in ordered if node not in cycle]
        return f"the ring has split into ({listed(cycle)}) and ({listed(rest)})"
    return "" if cycle == ordered else f"the ring is out of order: {' → '.join([*cycle, cycle[0]])}"


def difference_from_ideal(members: Members, r: int) -> str:
    """Describe one pointer that differs from the ideal ring; "" if there is none.

    A failed first successor is reported first, because other nodes copy it into their lists.
    """
    for node in sorted(members, key=lambda node: all(one in members for one in members[node].successors[:1])):
        pointers = members[node]
        ideal = ideal_pointers(node, members, r)
        if pointers.successors != ideal["successors"]:
            got, wanted = listed(pointers.successors), listed(ideal["successors"])
            return f"{node} has the successors ({got}) instead of ({wanted})"
        if pointers.predecessor != ideal["predecessor"]:
            return f"{node} has the predecessor {pointers.predecessor} instead of {ideal['predecessor']}"
    return ""


class ModelChecker:
    """Breadth-first search from the ideal ring of `initial`. The nodes in `base` never fail.

    `step` is `step_node` with its role filled in. It runs once for each local state and event.
    """

    def __init__(
        self,
        step: Callable[..., Any],
        nodes: Sequence[NodeId] = SIX,
        initial: Sequence[NodeId] = BASE,
        base: Sequence[NodeId] = BASE,
        r: int = 2,
    ) -> None:
        self.step, self.nodes, self.initial, self.base, self.r = step, tuple(nodes), initial, base, r
        self.rounds = 2 * len(nodes)
        self._numbers: dict[Any, int] = {}
        self._locals: list[Any] = []
        self._pointers: list[Pointers | None] = []
        self._handlers: dict[Any, tuple[int, tuple[Any, ...]]] = {}
        self._stabilized: dict[tuple[State, NodeId], State] = {}
        self._is_ideal: dict[State, bool] = {}

    def search(self, *, liveness: bool = True, states_max: int = STATES_MAX) -> Result:
        """Check every reachable state, and return a shortest counterexample if there is one."""
        start = tuple(map(self._boot, self.nodes))
        parents: dict[State, tuple[State, Action] | None] = {start: None}
        queue, visited = deque([start]), 0
        while queue and visited < states_max:
            state, visited = queue.popleft(), visited + 1
            members = self.members(state)
            if reason := broken_invariant(members):
                return Result(self.nodes, visited, False, "safety", reason, self._frames(parents, state))
            attempt = "all members stabilize repeatedly"
            try:
                if liveness and (stuck := self._after_stabilizing(state)) is not None:
                    reason = f"{self.rounds} rounds of stabilization later, {self._difference(stuck)}"
                    last = f"{self.rounds} rounds later", self.members(stuck)
                    frames = (*self._frames(parents, state), last)
                    return Result(self.nodes, visited, False, "liveness", reason, frames)
                for action in self._actions(members):
                    attempt = str(action)
                    if (following := self._take(state, action)) not in parents:
                        parents[following] = state, action
                        queue.append(following)
            except CheckViolation as error:
                steps = [*(label for label, _ in self._frames(parents, state)[1:]), attempt]
                raise CheckViolation(
                    f"{error.what}\n{numbered_steps(self.members(start), steps)}", rule=error.rule
                ) from None
        return Result(self.nodes, visited, is_complete=not queue)

    def members(self, state: State) -> Members:
        pairs = zip(self.nodes, state, strict=True)
        return {
            node: found for node, local in pairs if local is not None and (found := self._pointers[local])
        }

    def _difference(self, state: State) -> str:
        return difference_from_ideal(self.members(state), self.r)

    def _actions(self, members: Members) -> Iterator[Action]:
        for node in self.nodes:
            if node not in members:
                for other, (_, successors) in members.items():
                    if node not in successors and between(other, node, successors[0]):
                        yield Action(node, "joins", other)
                continue
            yield Action(node, "stabilizes")
            if node not in self.base:
                rest = {other: pointers for other, pointers in members.items() if other != node}
                if rest and all(first_live(rest, other) not in (None, other) for other in rest):
                    yield Action(node, "fails")

    def _take(self, state: State, action: Action) -> State:
        if action.verb == "fails":
            return tuple(None if n == action.node else s for n, s in zip(self.nodes, state, strict=True))
        if action.verb == "stabilizes":
            return self._stabilize(state, action.node)
        joined = self._exchange(state, action.node, (("r", self.r), ("bootstrap", (action.bootstrap,))))
        if action.node not in self.members(joined):
            raise CheckViolation(
                f"{action.node} is not a member after the reply to its join; set self.is_member",
                rule=Requirement("a node is a member once its join has been answered"),
            )
        return joined

    def _stabilize(self, state: State, node: NodeId) -> State:
        if (state, node) not in self._stabilized:
            self._stabilized[state, node] = self._exchange(state, node, ())
        return self._stabilized[state, node]

    def _after_stabilizing(self, state: State) -> State | None:
        """Return None if the ring becomes ideal in time, or else the state after the last round."""
        for rounds_left in range(self.rounds, -1, -1):
            if state not in self._is_ideal:
                self._is_ideal[state] = not self._difference(state)
            if self._is_ideal[state]:
                return None
            if rounds_left:
                for node in self.members(state):
                    state = self._stabilize(state, node)
        return state

    def _exchange(self, state: State, first: NodeId, storage: tuple[Any, ...]) -> State:
        """Fire one node's stabilize timer, and run everything that follows from it."""
        local = dict(zip(self.nodes, state, strict=True))
        events: deque[tuple[NodeId, tuple[Any, ...]]] = deque([(first, ("timer", "stabilize"))])
        timeouts: dict[tuple[NodeId, Any], None] = {}
        for _ in range(EVENTS_PER_STEP_MAX):
            if not events:
                if not timeouts:
                    return tuple(local.values())
                node, name = next(iter(timeouts))
                del timeouts[node, name]
                events.append((node, ("timer", name)))
            node, event = events.popleft()
            local[node], effects = self._handle(node, local[node], storage, event)
            storage = ()
            for effect in effects:
                if effect[0] == "send" and local[effect[1]] is not None:
                    events.append((effect[1], ("deliver", node, effect[2])))
                elif effect[0] == "set_timer" and effect[1] != "stabilize":
                    timeouts[node, effect[1]] = None
                elif effect[0] == "cancel_timer":
                    timeouts.pop((node, effect[1]), None)
        raise CheckViolation(
            f"one stabilization of {first} has not ended after {EVENTS_PER_STEP_MAX} events",
            rule=Requirement("every stabilization terminates"),
        )

    def _handle(
        self, node: NodeId, local: int | None, storage: tuple[Any, ...], event: tuple[Any, ...]
    ) -> tuple[int, tuple[Any, ...]]:
        key = node, local, storage, event
        if (known := self._handlers.get(key)) is None:
            before = None if local is None else self._locals[local]
            after, effects = self.step(node, self.nodes, storage, before, event)
            raise_errors(node, effects)
            if after not in self._numbers:
                self._numbers[after] = len(self._locals)
                self._locals.append(after)
                seen = from_plain(after)
                pointers = Pointers(seen["predecessor"], tuple(seen["successors"]))
                self._pointers.append(pointers if seen["is_member"] else None)
            known = self._handlers[key] = self._numbers[after], effects
        return known

    def _boot(self, node: NodeId) -> int | None:
        if node not in self.initial:
            return None
        storage = {"r": self.r, **ideal_pointers(node, self.initial, self.r)}
        return self._handle(node, None, tuple(storage.items()), ())[0]

    def _frames(
        self, parents: Mapping[State, tuple[State, Action] | None], state: State
    ) -> tuple[tuple[str, Members], ...]:
        frames = []
        while parent := parents[state]:
            frames.append((str(parent[1]), self.members(state)))
            state = parent[0]
        return (("ideal ring", self.members(state)), *reversed(frames))
