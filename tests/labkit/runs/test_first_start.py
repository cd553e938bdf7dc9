"""The counterexample of a timed run does not label a node's first start as a restart."""

import pytest

from labkit import Node, System, expect, scenarios, verify


class Ticker(Node):
    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 10)

    def on_timer(self, name):
        self.ticks += 1


@pytest.mark.parametrize("restarts", [0, 1])
def test_the_first_start_is_not_shown_as_a_restart(restarts):
    def play(run):
        if restarts:
            run.at(15, run.crash, "n1").at(16, run.restart, "n1")
        expect(run.run(50).observe("n1")["ticks"] > 1, "n1 stopped ticking")

    last_tick_ms = 26 if restarts else 10
    with pytest.raises(AssertionError, match=f"timer 'tick' fires, at {last_tick_ms} ms") as failure:
        verify(lambda program: scenarios(program, System.of(1, "Ticker"), play), Ticker)
    assert str(failure.value).count("n1 restarts") == restarts
