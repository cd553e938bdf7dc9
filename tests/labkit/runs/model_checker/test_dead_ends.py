"""The search's verdict on ``at_rest`` agrees with an independent search of random protocols.

A protocol is a table of reactions. The independent search reads that table, and shares no code with the kit.
"""

from collections import Counter
from random import Random

import pytest

from labkit import Bounds, Node, System, Violation, message
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.model_checker.dead_ends import bottom_components
from labkit.runs.model_checker.lasso import LIVELOCK, with_cycle
from labkit.runs.model_checker.search import search
from labkit.runs.schedules.experiment import Experiment

IDS = ("n1", "n2")
QUEUE_MAX = 2


@message
class Signal:
    kind: int


def random_table(seed):
    """Map (node, value, event) to (next value, message to send or None, whether to set the timer)."""
    rng = Random(seed)
    send_rate, timer_rate = rng.uniform(0.3, 0.9), rng.uniform(0.1, 0.7)
    return {
        (node, value, event): (
            rng.choice([value, rng.randrange(3)]),
            rng.randrange(2) if rng.random() < send_rate else None,
            rng.random() < timer_rate,
        )
        for node in range(2)
        for value in range(3)
        for event in (0, 1, "timer")
    }


def is_good(values):
    return values[0] != 0 or values[1] == 1


def experiment_for(table):
    class Automaton(Node):
        def on_start(self):
            self.value = 0
            self.set_timer("timer", 1)

        def on_timer(self, event):
            self.value, kind, sets_timer = table[IDS.index(self.id), self.value, event]
            if kind is not None:
                self.broadcast(Signal(kind))
            if sets_timer:
                self.set_timer("timer", 1)

        def on_message(self, source, signal):
            self.on_timer(signal.kind)

    def at_rest(run):
        return None if is_good([run.observe(id)["value"] for id in IDS]) else Violation("good", "bad")

    return Experiment(LocalProgram.of(Automaton), System.of(2, "Automaton", fifo=True), at_rest=at_rest)


START = ((0, 0), (True, True), ((), ()))
"""The nodes' values, timers and incoming messages."""


def moves(table, state):
    """Map each possible (node, event) to the next state. Queues are unbounded."""
    result = {}
    for node in range(2):
        for event in ["timer"] * state[1][node] + list(state[2][node][:1]):
            values, timers, queues = map(list, state)
            values[node], kind, sets_timer = table[node, values[node], event]
            timers[node] = sets_timer or (timers[node] and event != "timer")
            queues[node] = queues[node][event != "timer" :]
            queues[1 - node] += () if kind is None else (kind,)
            result[node, event] = tuple(values), tuple(timers), tuple(queues)
    return result


def closure(starts, neighbours):
    found, pending = set(starts), list(starts)
    while pending:
        new = set(neighbours(pending.pop())) - found
        found |= new
        pending += new
    return found


def doomed_states(table):
    """Return the states with short queues from which no good state is reachable, and the step function."""

    def successors(state):
        return [after for after in moves(table, state).values() if max(map(len, after[2])) <= QUEUE_MAX]

    states = closure([START], successors)
    predecessors = {state: [] for state in states}
    for state in states:
        for after in successors(state):
            predecessors[after].append(state)
    return states - closure([state for state in states if is_good(state[0])], predecessors.get), successors


def verdict_of(seed):
    table = random_table(seed)
    experiment = experiment_for(table)
    found = search(experiment, Bounds(queue_max=QUEUE_MAX))
    doomed, successors = doomed_states(table)
    if not found.violation:
        assert found.is_complete
        assert not any(
            not moves(table, state) and not is_good(state[0]) for state in closure([START], successors)
        )
        assert found.undecided or not doomed
        return "undecided" if found.undecided else "pass"

    events = [(IDS.index(step.node), getattr(step.data, "kind", "timer")) for step in found.schedule]
    states = [START]
    for event in events:
        states.append(moves(table, states[-1])[event])
    assert states[-1] in doomed
    if found.cycle_start is None:
        assert not moves(table, states[-1])
        return "fails at rest"

    cycle = states[found.cycle_start :]
    assert len(cycle) > 1
    assert cycle[0] == cycle[-1]
    assert {event for state in cycle for event in moves(table, state)} == set(events[found.cycle_start :])
    assert with_cycle(experiment, found.cycle_start).replay(found.schedule)[2].rule == LIVELOCK
    return "livelock"


@pytest.mark.parametrize("seeds", [range(20), pytest.param(range(20, 600), marks=pytest.mark.slow)], ids=str)
def test_an_independent_search_never_contradicts_the_verdict(seeds):
    verdicts = Counter(map(verdict_of, seeds))
    assert verdicts.keys() >= {"pass", "fails at rest", "livelock"}


def test_bottom_components_agree_with_their_definition():
    rng = Random(0)
    for _ in range(300):
        graph = {vertex: rng.sample(range(8), rng.choice([0, 1, 1, 2, 2])) for vertex in range(8)}
        exits = rng.sample(range(8), rng.randrange(2))
        reach = {vertex: frozenset(closure([vertex], graph.get)) for vertex in graph}
        expected = {
            reach[vertex]
            for vertex in graph
            if all(vertex in reach[other] for other in reach[vertex]) and reach[vertex].isdisjoint(exits)
        }
        found = bottom_components(graph, lambda vertex, graph=graph: iter(graph[vertex]), exits)
        assert Counter(map(frozenset, found)) == Counter(expected)
