"""Model-check a changed protocol: find the properties that it can violate, and a shortest schedule for each.

Every model has finitely many states, so a search without a violation covers all schedules of the printed
setup, with any number of restarts and duplicates. A schedule may violate one property on its way to another.

The classes here extend the kit's model checker. A `Search` explores a `Space`, which is a graph of `Global`
states whose edges are steps. A global state has a `Local` state for each node, and the messages sent so far.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import closing
from functools import cache

from grading.schedules.bank import load
from labkit.nodes.counterexample import Step
from labkit.nodes.garbage_collection import without_collection
from labkit.notebook.study.practice_model import Model
from labkit.notebook.study.practice_schedule import Move, Schedule
from labkit.runs.frozen import thaw
from labkit.runs.search import Goal, Search
from labkit.runs.states import Edge, Global, Local, Space

STATES_MAX = 100_000
STATES_IF_UNSAFE = 5_000
"""Once a model is known to be unsafe, the search for violations of its other properties ends at this size."""

Schedules = dict[str, tuple[Step, ...]]
"""A schedule for each property that it violates."""


class _PropertySearch(Search):
    """Records the first schedule that violates each property."""

    def __init__(self, space: Space, model: Model, wanted: Collection[str]) -> None:
        initial_state = space.start()[0]
        super().__init__(space, initial_state)
        self._model = model
        self._wanted = set(wanted)
        self._violated: dict[tuple[Local, ...], list[str]] = {}
        self.schedules: Schedules = {}

    def finish(self) -> Schedules:
        """Run the search. Raise ValueError if the model's code fails, or if it has too many states."""
        with closing(self.space):
            self.run(STATES_MAX)
        if self.violation:
            raise ValueError(f"The model failed: {self.violation.what}")
        if not self.is_complete and not self._has_enough():
            raise ValueError(f"The model has more than {STATES_MAX:,} states. Make it smaller.")
        return self.schedules

    def _has_enough(self) -> bool:
        is_large = bool(self.schedules) and len(self.states) >= STATES_IF_UNSAFE
        return is_large or self._wanted <= self.schedules.keys()

    def _reach(self, index: int, edge: Edge, state: Global, goal: Goal | None) -> bool:
        """Visit a state, and record the properties that it violates. Return True to end the search."""
        if super()._reach(index, edge, state, goal):
            return True
        for name in self._violated_in(state):
            if name not in self.schedules:
                self.schedules[name] = self.schedule()
        return self._has_enough()

    def _violated_in(self, state: Global) -> list[str]:
        """Return the violated properties. They depend only on the nodes' states, and are cached by those."""
        node_states = state[0]
        if node_states not in self._violated:
            variables = (thaw(local.key.attributes) for local in node_states)
            variables_by_node = dict(zip(self._model.roles, variables, strict=True))
            self._violated[node_states] = self._model.violated(variables_by_node)
        return self._violated[node_states]


class _ExactSpace(Space):
    """Treats a step that only sends messages like any other, instead of taking it as early as possible."""

    def options(self, place: int, local: Local, emitted: int) -> tuple[list[Edge], list[Edge]]:
        edges, loops = super().options(place, local, emitted)
        return edges + loops, []


class _ShortestSearch(_PropertySearch):
    """Skips a state only for one that was found earlier, since a later one may need more steps."""

    def _has_enough(self) -> bool:
        return self._wanted <= self.schedules.keys()

    def _is_new(self, covers: dict[int, int], emitted: int) -> bool:
        """Record a state, unless an earlier one has the same node states and at least the same messages.

        `emitted` is the state's sent messages, as a bit set. `covers` maps the bit sets of the earlier
        states that have the same node states to their indexes.
        """
        if any(known | emitted == known for known in covers):
            return False
        covers[emitted] = len(self.states)
        return True


@without_collection()
def shortest_violations(model: Model) -> Schedules:
    """Return a shortest schedule for each violated property, or {} if a complete search finds none.

    The model checker's reductions can lengthen a schedule, so a second search runs without them.
    """
    experiment = model.experiment()
    properties = [name for name, *_ in model.properties]
    violations = _PropertySearch(Space(experiment), model, properties).finish()
    if not violations:
        return {}
    return _ShortestSearch(_ExactSpace(experiment), model, violations).finish()


@cache
def solutions(protocol: str, name: str) -> dict[str, list[Move]]:
    """Return the shortest violations of a change as moves. Raise ValueError if its verdict is wrong."""
    change = load(protocol).changes[name]
    violations = shortest_violations(change.model)
    if change.is_harmless == bool(violations):
        raise ValueError(f"The model checker contradicts the verdict on {name!r} in {protocol}.toml.")
    return {violated: _moves(change.model, steps) for violated, steps in violations.items()}


def _moves(model: Model, steps: tuple[Step, ...]) -> list[Move]:
    """Translate the model checker's steps into a student's moves: fire a timer, or deliver a message."""
    schedule = Schedule(model)
    for step in steps:
        if step.kind == "timer":
            schedule.take("fire", step.node, step.data)
        else:
            wanted = step.source, step.node, step.data
            sent = next(
                message
                for message in schedule.messages
                if (message.node, message.peer, message.data) == wanted
            )
            schedule.take("deliver", sent.id)
    return schedule.moves
