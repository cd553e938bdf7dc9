"""Timers that are set, reset and cancelled, compared with a model of when each must fire."""

from random import Random

import pytest

from labkit import Client, Node, Simulation, System
from labkit.nodes.handles.program import LocalProgram


class Setter(Client):
    """Sets and cancels timers on request."""

    def on_invoke(self, operation):
        if operation.f == "set":
            self.set_timer(operation.key, operation.value)
        else:
            self.cancel_timer(operation.key)
        self.complete(operation)

    def on_timer(self, name):
        pass


PROGRAM = LocalProgram({"Node": Node, "Setter": Setter})


@pytest.mark.parametrize("seed", range(40))
def test_timers_fire_at_their_latest_deadline_across_pauses_and_crashes(seed):
    chance, due, wanted, is_paused = Random(seed), {}, [], False
    run = Simulation(PROGRAM, System.of(1, "Node", client="Setter", workload={"c1": []}))
    for now in range(1, 300):
        run.run(now)
        what, name = chance.choice(("set", "set", "set", "cancel", "pause", "crash", "")), chance.choice("ab")
        wakes = is_paused and what == "pause"
        if not is_paused or wakes:
            past = sorted((at, number, one) for one, (at, number) in due.items() if at < now)
            wanted += [(now if wakes else at, one) for at, _, one in past]
            due = {one: when for one, when in due.items() if when[0] > now}
        if what == "pause":
            (run.resume if wakes else run.pause)("c1")
            is_paused = not is_paused
        elif what == "crash":
            run.crash("c1")
            run.restart("c1")
            due, is_paused = {}, False
        elif what and not is_paused:
            after = chance.randrange(40) + 0.5
            run.invoke("c1", what, name, after)
            due.pop(name, None)
            due |= {name: (now + after, now)} if what == "set" else {}
    run.run(300)
    assert [(event.time_us / 1000, event.data) for event in run.trace.of_kind("timer")] == wanted
