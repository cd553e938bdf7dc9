"""A snapshot shows a node's state, also while it still has its class's default."""

from labkit import Node, simulate
from labkit.nodes.capture.node_state import snapshot_of


class Counter(Node):
    quorum = 2
    value = None
    count = 0

    def on_message(self, sender, message):
        self.value = self.quorum
        self.count += 1


class Replica(Counter):
    count = 5

    def on_start(self):
        if self.id == "n1":
            self.value = 1


def test_a_snapshot_has_the_defaults_that_a_method_assigns_but_no_constants():
    run = simulate(Replica, 2, until_ms=1)
    states = [dict(snapshot_of(run.handle(id)).attributes) for id in ("n1", "n2")]
    assert states == [{"value": 1, "count": 5}, {"value": None, "count": 5}]
