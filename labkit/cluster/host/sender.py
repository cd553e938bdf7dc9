"""Send a node's messages to its peers, and inject the network's faults on the way.

The processes are connected by TCP, which is fast and reliable. The sender therefore asks the simulator's
``Network`` what should happen to each message. For example, on a link with 10% loss and a latency of 5 ms, it
logs about one message in ten as dropped, and holds the others for 5 ms before it transmits them.

A message travels as a frame, ``(time_us, number, body)``, where the body is the serialized message. A row of
the log is ``(time_us, kind, node, peer, body, number)``. Both are plain tuples, for speed.
"""

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from labkit.cluster.host.codec import pack
from labkit.cluster.host.config import IncarnationConfig
from labkit.cluster.host.log_writer import EventLogger
from labkit.cluster.host.wire import FRAME_BYTES_MAX, Frame, Outgoing, Receiver
from labkit.nodes.message import NodeId
from labkit.nodes.system import System
from labkit.runs.network import Network


class MessageSender:
    """The outgoing connections of `owner`, which is a member of `system`.

    A message must be in the log file before it leaves, so ``send`` only queues it. `flush` is the owner's
    function that writes the log and then calls ``write_queued``. The owner calls it after running handlers,
    and this class calls it when a message's delay ends.
    """

    def __init__(
        self,
        owner: Receiver,
        system: System,
        settings: IncarnationConfig,
        network: Network,
        events: EventLogger,
        flush: Callable[[], None],
    ) -> None:
        self._owner = owner
        self._id = owner.id
        self._flush = flush
        self._events = events
        self._loop = asyncio.get_running_loop()

        self._network = network
        self._link_to = cache(partial(network.channel, self._id))
        self._time_scale = settings.time_scale
        self._is_fifo = system.fifo
        self._fifo_queues: dict[NodeId, deque[Frame]] = defaultdict(deque)  # delayed frames, by peer

        members = [member for member, _ in system.members]
        self.connections = {
            peer: Outgoing(owner, peer, self._log_drops) for peer in members if peer != self._id
        }
        self.unflushed: dict[Outgoing, None] = {}  # an ordered set of the connections with queued frames

        # Message numbers are unique in the cluster, and keep increasing after a restart. Of three members,
        # the first uses 3, 6, 9, ... and the second uses 4, 7, 10, ...
        self._member_count = len(members)
        self._message_number = settings.sent * len(members) + members.index(self._id)

        self._last_message: object = None
        self._last_body = b""

    def write_queued(self) -> None:
        """Write the queued frames to their sockets."""
        connections = self.unflushed
        self.unflushed = {}
        for connection in connections:
            connection.flush()

    def send(self, peer: NodeId, message: Any) -> None:
        """Log a message, and transmit it subject to the link's faults and latency."""
        if message is not self._last_message:  # serialize a broadcast message only once
            self._last_body = pack(message)
            self._last_message = message
        body = self._last_body

        time_us = self._events.clock.tick()
        self._message_number += self._member_count
        number = self._message_number
        self._events.log.add((time_us, "send", self._id, peer, body, number))
        if len(body) > FRAME_BYTES_MAX:
            limit = f"the limit is {FRAME_BYTES_MAX}. Split it into smaller messages."
            self._events.add("error", f"{self._id} sent {peer} a message of {len(body)} bytes; {limit}")
            return

        link = self._link_to(peer)
        # A "plain" link does nothing but delay messages, by up to ``most_us``.
        is_perfect_link = link.is_plain and not link.is_cut and not link.most_us
        if is_perfect_link and peer != self._id:
            self._enqueue(peer, (time_us, number, body))
            return

        # The network may lose, duplicate, delay or alter the message.
        arrivals = self._network.arrivals(link, message)
        if not arrivals:
            self._log_drops(peer, [(time_us, number, body)])
        for delay_us, content in arrivals:
            arriving_body = body if content is message else pack(content)
            self._schedule(peer, (time_us, number, arriving_body), delay_us * self._time_scale / 1e6)

    def _schedule(self, peer: NodeId, frame: Frame, delay_s: float) -> None:
        """Hold a frame for its delay. A message to this node itself always waits for the event loop."""
        would_overtake = self._is_fifo and self._fifo_queues[peer]
        must_wait = delay_s or would_overtake or peer == self._id
        if not must_wait:
            self._enqueue(peer, frame)
        elif self._is_fifo:
            self._fifo_queues[peer].append(frame)
            self._loop.call_later(delay_s, self._release_oldest, peer)
        else:
            self._loop.call_later(delay_s, self._release, peer, frame)

    def _release_oldest(self, peer: NodeId) -> None:
        """Release the oldest frame of a FIFO link, no matter which frame's delay has just ended."""
        self._release(peer, self._fifo_queues[peer].popleft())

    def _release(self, peer: NodeId, frame: Frame) -> None:
        """Pass on a frame whose delay has ended, unless its link was cut in the meantime."""
        if peer == self._id:
            self._owner.arrived(peer, [frame])
            return
        if self._network.is_cut(self._id, peer):
            self._log_drops(peer, [frame])
        else:
            self._enqueue(peer, frame)
        self._flush()

    def _enqueue(self, peer: NodeId, frame: Frame) -> None:
        """Queue a frame for the next ``write_queued``."""
        connection = self.connections[peer]
        connection.send(frame)
        self.unflushed[connection] = None

    def _log_drops(self, peer: NodeId, frames: list[Frame]) -> None:
        """Log lost messages. A drop is an event of the receiver, so `peer` is the row's node."""
        for _, number, body in frames:
            self._events.log.add((self._events.clock.tick(), "drop", peer, self._id, body, number))
