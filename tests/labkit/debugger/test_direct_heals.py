"""The debugger follows a direct call of ``network.heal``, which is not an event in the trace."""

import pytest

from labkit import Node, debug, message, simulate


@message
class Beat:
    pass


class Beater(Node):
    def on_start(self):
        self.set_timer("beat", 20)

    def on_timer(self, name):
        for peer in self.peers:
            self.send(peer, Beat())
        self.set_timer("beat", 20)

    def on_message(self, source, message):
        pass


def healed_directly(*ends):
    """Debug a run with two overlapping partitions from 30 ms, and a direct heal at 70 ms."""
    run = simulate(Beater, 3, until_ms=30)
    run.partition(["n1"], ["n2", "n3"])
    run.partition(["n2"], ["n3"])
    run.run(70)
    run.network.heal(*ends)
    run.run(150)
    return run, debug(run)


@pytest.mark.parametrize("ends", [(), ("n1",), ("n1", "n2")])
def test_the_timeline_has_the_cuts_of_the_network(ends):
    run, debugger = healed_directly(*ends)
    for timeline in debugger.timeline, debugger.copy().rerun().timeline:
        for index, step in enumerate(timeline.steps):
            if 30 < step.time_ms < 70:
                assert len(timeline.cuts(index)) == 6
            elif step.time_ms > 70:
                assert timeline.cuts(index) == run.network.cuts


def test_a_branch_delivers_messages_on_the_healed_links():
    _, debugger = healed_directly()
    debugger.goto(debugger.timeline.steps[-1].number)
    recorded = len(debugger.timeline.steps)
    steps = debugger.run(20).timeline.steps[recorded:]
    assert any(step.event.kind == "deliver" for step in steps)
    assert not any(step.is_loss for step in steps)
