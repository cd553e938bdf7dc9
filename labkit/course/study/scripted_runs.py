"""Draw a protocol before the learner has implemented it. There are two independent ways.

``scripted`` builds a trace directly, without a simulation::

    scripted(("n1", "n2"), [(0, "n1", "n2", Ping()), (5, "n2", "n1", Pong())])

``Scripted`` is a node to simulate, so that the network decides the timing::

    class PingPong(Scripted):
        script = (
            Step("n1", trigger=None, receivers=("n2",), message=Ping()),
            Step("n2", trigger=("n1", Ping()), receivers=("n1",), message=Pong()),
        )
"""

from typing import Any, ClassVar, NamedTuple

from labkit.nodes.events import Row
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.trace import KIND, TIME, Trace


def scripted(nodes: tuple[str, ...], messages: list[tuple[int, str, str, Any]]) -> Trace:
    """Build a trace from (send time in ms, sender, receiver, message) tuples, with a latency of 5 ms."""
    latency_ms = 5
    rows: list[Row] = []
    for message_id, (sent_ms, sender, receiver, message) in enumerate(messages, 1):
        sent_us = sent_ms * 1000
        delivered_us = (sent_ms + latency_ms) * 1000
        rows.append((sent_us, "send", sender, receiver, message, message_id))
        rows.append((delivered_us, "deliver", receiver, sender, message, message_id))
    # At equal times, a delivery comes before the send that it may have caused.
    return Trace(nodes, sorted(rows, key=lambda row: (row[TIME], row[KIND] == "send")))


class Step(NamedTuple):
    """A rule: when `sender` receives `trigger`, it sends `message` to `receivers`.

    `trigger` is (source, message). If it is None, the message is sent at startup.
    """

    sender: NodeId
    trigger: tuple[NodeId, Any] | None
    receivers: tuple[NodeId, ...]
    message: Any


class Scripted(Node):
    """Sends the messages of a fixed script, so that a protocol can be drawn before you implement it."""

    script: ClassVar[tuple[Step, ...]] = ()

    def on_start(self) -> None:
        self.follow(None)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.follow((source, message))

    def follow(self, trigger: tuple[NodeId, Any] | None) -> None:
        """Send this node's messages for `trigger`: a received (source, message), or None at startup."""
        for step in self.script:
            if (step.sender, step.trigger) == (self.id, trigger):
                for receiver in step.receivers:
                    self.send(receiver, step.message)
