"""The simulated network: message delay, loss, duplication, corruption and partitions.

``Simulation`` asks ``Network.arrivals`` what becomes of a message. This one arrives twice, after 5,000 µs:

>>> network = Network(link=Link(delay_ms=(5, 5), duplication=1))
>>> network.arrivals(network.channel("n1", "n2"), "ping")
[(5000, 'ping'), (5000, 'ping')]

A ``Link`` holds the settings for one source and destination, and a ``Channel`` holds their changing state.
Each channel has its own random number generator, seeded by the channel's name, so an extra message on one
never affects another.

Every fault is counted, so that a check can tell whether its faults actually occurred. Bandwidth is not
modelled: a large message is as fast as a small one.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, fields, replace
from enum import Enum
from functools import lru_cache
from itertools import permutations, product
from numbers import Real
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import is_message
from labkit.runs.random_stream import DRAW_BITS, DRAW_RANGE
from labkit.runs.random_stream import Stream as Stream
from labkit.support.interpreter.frozen_dict import FrozenDict


class Network:
    """All links of a system: default settings, per-link overrides, and the links that are currently cut."""

    def __init__(self, seed: object = 0, link: Link | None = None, *, fifo: bool = False) -> None:
        if fifo and link and link.duplication:
            raise ValueError("FIFO links never duplicate a message; remove either fifo or duplication")
        self._seed = seed
        self._fifo = fifo
        self._default = link or Link()
        self._links: dict[tuple[NodeId, NodeId], Link] = {}
        self.cut_links: set[tuple[NodeId, NodeId]] = set()
        self._slow: dict[NodeId, tuple[float, float]] = {}
        self.channels: dict[tuple[NodeId, NodeId], Channel] = {}
        self.faults: Counter[str] = Counter()
        self.on_heal: Callable[[NodeId | None, NodeId | None], None] | None = None
        """Called with the arguments of ``heal``. ``Simulation`` sets it, to record the repair."""

    def set_link(
        self, source: NodeId | None = None, destination: NodeId | None = None, **changes: Any
    ) -> None:
        """Change the settings of one directed link, or of all links unless both nodes are given.

        The keyword arguments are fields of ``Link``, such as ``loss=0.1``.
        """
        if source is None or destination is None:
            self._default = replace(self._default, **changes)
            self._links = {ends: replace(link, **changes) for ends, link in self._links.items()}
            self._update_channels()
        else:
            ends = source, destination
            self._links[ends] = replace(self._links.get(ends, self._default), **changes)
            # Updating all channels here would make per-link setup take quadratic time.
            self._update_channel(ends)

    def slow(self, id: NodeId, delay_ms: tuple[float, float]) -> None:
        """Delay every message to or from node `id` by `delay_ms`, a (min, max) pair, until ``heal``."""
        self._slow[id] = delay_ms
        self._update_channels()

    def cut(self, source: NodeId, destination: NodeId) -> None:
        """Drop all messages from `source` to `destination`. The other direction is unaffected."""
        self.cut_links.add((source, destination))
        self._update_channel((source, destination))

    def partition(self, *groups: Iterable[NodeId]) -> None:
        """Cut both directions between nodes of different groups; nodes in no group keep all links."""
        for side, other in permutations(map(tuple, groups), 2):
            for source, destination in product(side, other):
                if source != destination:
                    self.cut_links.add((source, destination))
        self._update_channels()

    def heal(self, source: NodeId | None = None, destination: NodeId | None = None) -> None:
        """Restore the link from `source` to `destination`.

        If only `source` is given, restore all links to and from that node. With no arguments, restore every
        link.
        """
        self.restore(source, destination)
        if self.on_heal:
            self.on_heal(source, destination)

    def restore(self, source: NodeId | None = None, destination: NodeId | None = None) -> None:
        """Like ``heal``, but without calling ``on_heal``, for a caller that records the change itself."""
        if source is None:
            self.cut_links.clear()
            self._slow.clear()
        elif destination is None:
            self.cut_links.difference_update({ends for ends in self.cut_links if source in ends})
            self._slow.pop(source, None)
        else:
            self.cut_links.discard((source, destination))
        self._update_channels()

    def is_cut(self, source: NodeId, destination: NodeId) -> bool:
        """Return whether the link from `source` to `destination` is currently cut."""
        return (source, destination) in self.cut_links

    @property
    def default_link(self) -> Link:
        """The settings of the links that have none of their own."""
        return self._default

    @property
    def corrupts(self) -> bool:
        """Whether any link can corrupt a message."""
        return any(link.corruption for link in (self._default, *self._links.values()))

    @property
    def cuts(self) -> frozenset[tuple[NodeId, NodeId]]:
        """The directed links that are currently cut."""
        return frozenset(self.cut_links)

    def channel(self, source: NodeId, destination: NodeId) -> Channel:
        """Return the channel from `source` to `destination`, creating it on first use."""
        ends = source, destination
        channel = self.channels.get(ends)
        if channel is None:
            stream = Stream(self._seed, f"{source}>{destination}")
            channel = Channel(stream, self._current_link(ends), ends in self.cut_links, self._fifo)
            self.channels[ends] = channel
        return channel

    def arrivals(self, channel: Channel, message: Any) -> list[tuple[int, Any]]:
        """Return a message's deliveries as (delay in µs, content) pairs.

        A lost message has no deliveries, and a duplicated message has two.
        """
        if channel.is_cut:
            self.faults["cut"] += 1
            return []
        # A threshold is a probability, scaled to the range of DRAW_BITS random bits.
        if channel.loss_threshold and channel.bits(DRAW_BITS) < channel.loss_threshold:
            self.faults["loss"] += 1
            return []
        if channel.duplication_threshold and channel.bits(DRAW_BITS) < channel.duplication_threshold:
            self.faults["duplication"] += 1
            return [self._arrival(channel, message), self._arrival(channel, message)]
        return [self._arrival(channel, message)]

    def _arrival(self, channel: Channel, message: Any) -> tuple[int, Any]:
        bits = channel.bits
        if channel.corruption_threshold and bits(DRAW_BITS) < channel.corruption_threshold:
            self.faults["corruption"] += 1
            message = corrupted(message, channel.stream)
        if channel.tail_threshold and bits(DRAW_BITS) < channel.tail_threshold:
            self.faults["late"] += 1
            return channel.stream.between(channel.most_us, channel.tail_us), message
        delay_us = channel.least_us + (bits(DRAW_BITS) * channel.span_us >> DRAW_BITS)
        return delay_us, message

    def _current_link(self, ends: tuple[NodeId, NodeId]) -> Link:
        """Return a link's current settings. A node's messages to itself have no delay and no faults."""
        source, destination = ends
        if source == destination:
            return Link(delay_ms=(0, 0))
        link = self._links.get(ends, self._default)
        if source not in self._slow and destination not in self._slow:
            return link
        slowest = max(self._slow[node] for node in ends if node in self._slow)
        return replace(link, delay_ms=slowest)

    def _update_channels(self) -> None:
        for ends in self.channels:
            self._update_channel(ends)

    def _update_channel(self, ends: tuple[NodeId, NodeId]) -> None:
        """Bring a link's channel, if it has one yet, up to date with the link's settings."""
        if channel := self.channels.get(ends):
            channel.configure(self._current_link(ends))
            channel.is_cut = ends in self.cut_links


# -- Corrupting a message ------------------------------------------------------------------------------------


def corrupted(value: Any, stream: Stream, names: Sequence[NodeId] = ()) -> Any:
    """Return a value of the same type as `value`, with one part changed if possible.

    A node id that is listed in `names` is replaced by another id from `names`.

    >>> corrupted("n1", Stream(0, "example"), names=["n1", "n2"])
    'n2'
    """
    if is_message(value):
        return _corrupted_message(value, stream, names)
    if type(value) is tuple and value:
        items = list(value)
        index = stream.below(len(items))
        items[index] = corrupted(items[index], stream, names)
        return tuple(items)
    if type(value) is FrozenDict:
        return FrozenDict(zip(value, corrupted(tuple(value.values()), stream, names), strict=True))
    if type(value) is str:
        other_names = [name for name in names if name != value]
        if value in names and other_names:
            return stream.choice(other_names)
        return value + "?"
    return _corrupted_scalar(value, stream)


def _corrupted_scalar(value: Any, stream: Stream) -> Any:
    """Return a nearby value, or a random member of an enum. Values of other types stay unchanged."""
    kind = type(value)
    if kind is bool:
        return not value
    if kind is int:
        if value == 0:
            return 1
        return max(0, value + stream.choice((-1, 1)))
    if kind is float:
        return value + 1
    if kind is bytes:
        return bytes([value[0] ^ 1, *value[1:]]) if value else b"?"
    if isinstance(value, Enum):
        return stream.choice(list(type(value)))
    return value


def _corrupted_message(message: Any, stream: Stream, names: Sequence[NodeId]) -> Any:
    """Corrupt one random field that is neither None nor an empty tuple."""
    options = [field.name for field in fields(message) if getattr(message, field.name) not in (None, ())]
    if not options:
        return message
    name = stream.choice(options)
    return replace(message, **{name: corrupted(getattr(message, name), stream, names)})


# -- One direction of a link ---------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Link:
    """One direction of a network link. Delays are in milliseconds, probabilities between 0 and 1.

    Each message gets its own random delay in the range ``delay_ms``, so messages can be reordered. ``loss``
    and ``duplication`` drop and duplicate messages, and ``corruption`` changes one field. A fraction ``tail``
    of the messages is delayed by up to ``tail_ms`` instead. Set ``tail_ms`` higher than your timeouts: many
    bugs only appear when a message arrives after its sender has timed out.
    """

    delay_ms: tuple[float, float] = (1, 10)
    loss: float = 0
    duplication: float = 0
    tail: float = 0
    tail_ms: float = 400
    corruption: float = 0

    def __post_init__(self) -> None:
        delay: object = self.delay_ms
        if isinstance(delay, Real):  # a constant delay
            object.__setattr__(self, "delay_ms", (delay, delay))
        least, most = self.delay_ms
        if not 0 <= least <= most:
            raise ValueError(f"delay_ms is {self.delay_ms}; pass (min, max) in ms, with 0 <= min <= max")
        for name in ("loss", "duplication", "tail", "corruption"):
            if not 0 <= getattr(self, name) <= 1:
                raise ValueError(f"{name} is {getattr(self, name)}; a probability must be between 0 and 1")


class Channel:
    """The state of one directed link: its settings as integers, its random stream, and whether it is cut.

    Fault rates are stored as thresholds: a fault occurs if a *draw*, a random integer below DRAW_RANGE, is
    below its threshold. A threshold of 0 skips the draw.
    """

    __slots__ = (
        "bits", "corruption_threshold", "count", "duplication_threshold", "is_cut", "is_fifo", "is_plain",
        "last_us", "least_us", "link", "loss_threshold", "most_us", "span_us", "stream", "tail_threshold",
        "tail_us",
    )  # fmt: skip

    def __init__(self, stream: Stream, link: Link, is_cut: bool, is_fifo: bool = False) -> None:
        self.stream = stream
        self.bits = stream.bits  # its ``getrandbits`` function
        self.is_cut = is_cut
        self.is_fifo = is_fifo
        self.link: Link | None = None
        self.configure(link)

        # ``Simulation`` updates these as it schedules deliveries.
        self.count = 0  # the number of deliveries scheduled, which is the latest sequence number
        self.last_us = 0  # the arrival time of the last message sent

    def configure(self, link: Link) -> None:
        """Apply the settings of `link` to future messages."""
        if link is self.link:
            return
        self.link = link

        duplication = 0 if self.is_fifo else link.duplication
        rates = (link.loss, duplication, link.corruption, link.tail)
        delays_us, thresholds = _in_integers(*link.delay_ms, link.tail_ms, *rates)
        self.least_us, self.most_us, self.tail_us = delays_us
        self.span_us = self.most_us - self.least_us + 1  # the number of possible delays
        self.loss_threshold, self.duplication_threshold, self.corruption_threshold, self.tail_threshold = (
            thresholds
        )
        self.is_plain = not self.is_fifo and not any(rates)  # the link does nothing but delay messages


@lru_cache(maxsize=256)
def _in_integers(least_ms: float, most_ms: float, tail_ms: float, *rates: float) -> tuple[list[int], ...]:
    """Return the three delays in microseconds, and the rates as thresholds for a draw.

    The result is cached because most channels have the same settings.
    """
    least_us = int(least_ms * 1000)
    most_us = int(most_ms * 1000)
    tail_us = max(most_us, int(tail_ms * 1000))
    thresholds = [int(rate * DRAW_RANGE) for rate in rates]
    return [least_us, most_us, tail_us], thresholds
