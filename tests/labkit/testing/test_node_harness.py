"""The unit-test harness for one node."""

from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import message
from labkit.nodes.node import Node
from labkit.testing.node_harness import NodeHarness


@message
class Hello:
    pass


class Greeter(Node):
    def on_start(self):
        for peer in self.peers:
            self.send(peer, Hello())


def test_peers_and_clients_may_be_generators():
    peers = (f"n{number}" for number in (2, 3))
    clients = (f"c{number}" for number in (1, 2))

    node = NodeHarness(LocalProgram.of(Greeter), "Greeter", "n1", peers, clients, storage={})

    assert node.system == ("n1", "n2", "n3", "c1", "c2")
    assert node.sent == [("n2", Hello()), ("n3", Hello())]
