"""Compute the answer keys of "find the failing schedule" questions with the kit's model checker.

The question generators call `solutions`:

    solutions("exam/lock", "serve any read")
    # {"No lost update": [("fire", "C1", "acquire"), ...]}

Every model has finitely many states, so a search without a violation covers all schedules of the printed
setup, with any number of restarts and duplicates. A schedule may violate one property on its way to another.

The kit's `Search` stops at the first violation. The subclasses here continue, through two hooks of its loop::

    for each state, breadth first:
        for each step that the `Space` offers to a node:
            if _register_unless_subsumed(...):  # is the next state worth exploring?
                if _add_successor(...):  # add it; should the search end?
                    return
"""

from collections.abc import Collection
from contextlib import closing
from functools import cache

from grading.schedules.bank import load
from labkit.course.study.practice_model import ProtocolModel
from labkit.course.study.practice_schedule import Move, Schedule
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.model_checker.breadth_first import Search
from labkit.runs.model_checker.frozen import thaw
from labkit.runs.model_checker.member_graph import Edge, LocalState
from labkit.runs.model_checker.search import Goal
from labkit.runs.model_checker.states import GlobalState, Space
from labkit.support.interpreter.garbage_collection import gc_disabled

STATES_MAX = 100_000
"""A model whose search is still unfinished at this many states is rejected as too large."""
STATES_IF_UNSAFE = 5_000
"""Once a model is known to be unsafe, the search for violations of its other properties ends at this size."""

Schedules = dict[str, tuple[ScheduleStep, ...]]
"""Maps the name of each violated property to a schedule that violates it."""


@cache
def solutions(protocol: str, name: str) -> dict[str, list[Move]]:
    """Return a shortest schedule for each property that the change called `name` violates.

    Raise ValueError if the protocol's file is wrong about whether the change is harmless (still safe).
    """
    change = load(protocol).changes[name]
    violations = shortest_violations(change.model)
    is_safe = not violations
    if change.is_harmless != is_safe:
        raise ValueError(f"The model checker contradicts the verdict on {name!r} in {protocol}.toml.")
    return {violated: _moves(change.model, steps) for violated, steps in violations.items()}


@gc_disabled()
def shortest_violations(model: ProtocolModel) -> Schedules:
    """Return a shortest schedule for each violated property, or {} if a complete search finds none.

    A fast search finds which properties are violated. A slower one then finds their shortest schedules.
    """
    experiment = model.experiment()
    properties = [name for name, *_ in model.properties]
    violations = PropertySearch(Space(experiment), model, wanted=properties).find_violations()
    if not violations:
        return {}
    return ShortestSearch(ExactSpace(experiment), model, wanted=violations.keys()).find_violations()


def _moves(model: ProtocolModel, steps: tuple[ScheduleStep, ...]) -> list[Move]:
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


# -- Searching past the first violation ------------------------------------------------------------


class PropertySearch(Search):
    """A breadth-first search that records the first schedule to violate each property.

    The base class explores `space`, the graph of the model's states, and calls `_add_successor` for each new
    one. A `GlobalState` is a pair: the `LocalState` of each node, and the messages sent so far. The search
    can end once all `wanted` properties have been violated.
    """

    def __init__(self, space: Space, model: ProtocolModel, wanted: Collection[str]) -> None:
        initial_state, _ = space.start()
        super().__init__(space, initial_state)
        self._model = model
        self._wanted = set(wanted)
        self._violations_cache: dict[tuple[LocalState, ...], list[str]] = {}
        self.schedules: Schedules = {}

    def find_violations(self) -> Schedules:
        """Run the search. Raise ValueError if the model's code fails, or if it has too many states."""
        with closing(self.space):
            self.run(STATES_MAX)
        if self.violation:  # the base class's own finding, such as an exception in a handler
            raise ValueError(f"The model failed: {self.violation.what}")
        if not self.is_complete and not self._can_stop():
            raise ValueError(f"The model has more than {STATES_MAX:,} states. Make it smaller.")
        return self.schedules

    def _can_stop(self) -> bool:
        is_unsafe_and_large = bool(self.schedules) and len(self.states) >= STATES_IF_UNSAFE
        return is_unsafe_and_large or self._wanted <= self.schedules.keys()

    def _add_successor(self, index: int, edge: Edge, state: GlobalState, goal: Goal | None) -> bool:
        """Visit a state, and record the properties that it violates. Return True to end the search."""
        if super()._add_successor(index, edge, state, goal):
            return True
        for name in self._violated_in(state):
            if name not in self.schedules:
                self.schedules[name] = self.schedule()
        return self._can_stop()

    def _violated_in(self, state: GlobalState) -> list[str]:
        """Return the violated properties. They depend only on the nodes' states, and are cached by those."""
        node_states, _ = state
        if node_states not in self._violations_cache:
            # The model checker stores a node's variables in a hashable form, which `thaw` converts back.
            variables = (thaw(local.key.attributes) for local in node_states)
            variables_by_node = dict(zip(self._model.roles, variables, strict=True))
            self._violations_cache[node_states] = self._model.violated(variables_by_node)
        return self._violations_cache[node_states]


class ExactSpace(Space):
    """A state graph in which every step is optional, so that a schedule has no needless ones.

    The base class sets apart *self-loops*: steps that send messages but leave their node unchanged. The
    search takes those as early as possible, which saves states but lengthens schedules.
    """

    def enabled_edges(self, place: int, local: LocalState, emitted: int) -> tuple[list[Edge], list[Edge]]:
        """Return the (ordinary steps, self-loops) of one node, with all of them counted as ordinary."""
        edges, loops = super().enabled_edges(place, local, emitted)
        return edges + loops, []


class ShortestSearch(PropertySearch):
    """A slower search whose schedules are as short as possible.

    A state can be skipped if another has the same node states and at least the same messages. This search
    does so only if the other was found earlier, since a later one may need more steps.
    """

    def _can_stop(self) -> bool:
        return self._wanted <= self.schedules.keys()

    def _register_unless_subsumed(self, seen: dict[int, int], emitted: int) -> bool:
        """Record a state, unless an earlier one has the same node states and at least the same messages.

        `emitted` is the state's sent messages, as a bit set. `seen` maps the bit sets of the earlier
        states that have the same node states to their indexes.
        """
        is_subset_of_earlier = any(known | emitted == known for known in seen)
        if is_subset_of_earlier:
            return False
        seen[emitted] = len(self.states)
        return True
