"""The programming model: a node is a deterministic, event-driven state machine.

The runtime calls a node's handlers (``on_start``, ``on_message``, ``on_timer``), which call methods such as
``send``, ``set_timer`` and ``storage.save``. Each such method only appends an effect to a list, and the
runtime applies the effects in order after the handler returns. A crash can truncate the list at any point, so
tests can expose bugs such as sending a reply before saving the state.

A node should use ``now_ms`` for time and ``self.random`` for randomness. It must not use sockets, files or
threads. In a crash, the node loses its attributes but keeps its ``storage``.

A node may send and save only plain data (see ``plain_data``).
"""

import hashlib
import math
import random
from collections.abc import Iterable, Mapping
from functools import lru_cache
from types import MemberDescriptorType
from typing import Any, ClassVar

from labkit.nodes.events import Effect
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node_class_rules import refuse_unusable_members
from labkit.nodes.plain_data.plain import SENDABLE, NotPlainData, is_message, is_sendable, plain, surely_plain
from labkit.support.interpreter import iterators  # noqa: F401 - makes them copyable wherever a node runs
from labkit.support.interpreter.class_caches import class_cache, class_set
from labkit.support.interpreter.portable_random import portable
from labkit.support.state.declaration import Show

LOG_MIN = 8
"""The length from which a saved tuple is treated as a log, of which only the new entries are validated."""
_VALIDATED_CLASSES = class_set()
"""The message classes that ``send`` has validated, and need not validate again."""

TIMER_MS_MAX = 10_000_000


class Node:
    """One process of a distributed system. Subclass it and write its handlers; the runtime calls them.

    Every node has an ``id``, ``peers`` (the ids of the other nodes, sorted), ``storage`` (stable storage,
    with ``save`` and ``get``) and ``random`` (a seeded random number generator). The runtime creates a
    new instance at boot and after every restart, so set attributes in ``on_start``, not in ``__init__``.
    """

    __slots__ = (
        "_effects", "_handler_args", "_now_us", "_stopwatch_readings", "_system", "id", "peers", "random",
        "storage",
    )  # fmt: skip
    _states_facts: ClassVar[bool] = False  # whether the class overrides `facts`

    id: NodeId
    peers: tuple[NodeId, ...]
    storage: Storage
    random: random.Random
    _effects: list[Effect]  # requested so far by the running handler
    _handler_args: tuple[Any, ...]
    _now_us: int | None  # None in a run without a clock
    _system: frozenset[NodeId]  # every id that the node may send to, including clients

    def __init_subclass__(cls) -> None:
        if "__init__" in cls.__dict__ or "__new__" in cls.__dict__:
            raise TypeError(
                f"{cls.__name__} defines __init__, but the runtime creates nodes itself. "
                "Set the attributes in on_start(self), which runs at boot and after every restart."
            )
        refuse_unusable_members(cls)
        cls._states_facts = cls.facts is not Node.facts

    # -- handlers, written by the learner ---------------------------------------------------

    def on_start(self) -> None:
        """Called at boot and after every restart. Initialize attributes here, from ``self.storage``."""

    def on_message(self, source: NodeId, message: Any) -> None:
        """Called when `message` arrives from `source`. The default raises an unhandled-message error."""
        lack = f"its on_message has no case for {type(message).__name__}. Add one."
        if type(self).on_message is Node.on_message:
            lack = f"{type(self).__name__} has no on_message method. If you wrote one, check its indentation."
        raise TypeError(f"{self.id} got {message} from {source}, but {lack}")

    def on_timer(self, name: Any) -> None:
        """Called when the timer `name` fires. A timer fires once; set it again to repeat it."""
        lack = "its on_timer does not handle it. Add a case."
        if type(self).on_timer is Node.on_timer:
            lack = f"{type(self).__name__} has no on_timer method. If you wrote one, check its indentation."
        raise TypeError(f"{self.id}'s timer {name!r} fired, but {lack}")

    def observe(self) -> Mapping[str, Any]:
        """Return the state shown to panels and checks. By default, this is every public attribute."""
        return {name: value for name, value in own_attributes(self).items() if not name.startswith("_")}

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Return invariants as (key, value) pairs, checked after each event. No key may have two values."""
        return ()

    def __display__(self, show: Show) -> None:
        """Declare the fields that reports, the debugger and the panel show first. It must change nothing."""

    # -- actions and the clock, provided by the runtime -------------------------------------

    def send(self, peer: NodeId, message: Any) -> None:
        """Send `message` to `peer`. The network may drop, delay, duplicate or reorder it."""
        if peer not in self._system:
            peer_list = ", ".join(self.peers) or "(none)"
            raise ValueError(
                f"{self.id} tried to send {type(message).__name__} to {peer!r}, but its peers are "
                f"{peer_list}. Send to a peer, or to the source of a message."
            )
        if type(message) not in _VALIDATED_CLASSES:
            _check_message(self.id, peer, message)
        self._effects.append(("send", peer, message))

    def broadcast(self, message: Any) -> None:
        """Send `message` to every peer, in the order of ``peers``. The sender does not get a copy."""
        for peer in self.peers:
            self.send(peer, message)

    def set_timer(self, name: Any, after_ms: float, or_up_to_ms: float | None = None) -> None:
        """Schedule one call to ``on_timer(name)`` after `after_ms` milliseconds.

        If `or_up_to_ms` is given, the delay is chosen at random between the two values. The new timer
        replaces any pending timer with the same name. A crash cancels all timers.
        """
        try:
            least_us, most_us = delay_range_us(after_ms, or_up_to_ms, self._now_us is None)
        except TypeError, ValueError:
            raise ValueError(delay_error(self.id, name, after_ms, or_up_to_ms)) from None
        if type(name) is not str:
            plain(name, "a timer's name")
        self._effects.append(("set_timer", name, least_us, most_us))

    def cancel_timer(self, name: Any) -> None:
        """Cancel the timer `name`, if it is pending."""
        if type(name) is not str:
            plain(name, "a timer's name")
        self._effects.append(("cancel_timer", name))

    @property
    def now_ms(self) -> float:
        """This node's local clock in milliseconds. It may be skewed and may drift."""
        if self._now_us is None:
            raise RuntimeError(  # saved counterexamples contain this message: see exception_text
                f"{self.id} read now_ms, but this check explores schedules without a clock. "
                "Use messages and timers instead."
            )
        return self._now_us / 1000


class Client(Node):
    """A node that turns operations into requests and reports their outcomes. Its peers are the servers."""

    __slots__ = ()

    def on_invoke(self, operation: Operation) -> None:
        """Start `operation` (``f``, ``key``, ``value``). End it with `complete`, `fail` or `give_up`."""
        raise TypeError(
            f"{self.id} got a {operation.f} operation, but its on_invoke does not handle it. Add a case."
        )

    def complete(self, operation: Operation, result: Any = None) -> None:
        """Report that `operation` took effect and returned `result`."""
        operation_id = _operation_id(self, operation)
        self._effects.append(("ok", operation_id, plain(result, f"the result of {operation.f}")))

    def fail(self, operation: Operation) -> None:
        """Report that `operation` did not take effect and never will."""
        self._effects.append(("fail", _operation_id(self, operation)))

    def give_up(self, operation: Operation) -> None:
        """Report that the outcome of `operation` is unknown, as it is after a timeout."""
        self._effects.append(("info", _operation_id(self, operation)))


def _check_message(sender: NodeId, peer: NodeId, message: Any) -> None:
    """Raise NotPlainData unless `message` can be sent. If its class always can, remember that."""
    if not is_message(message):
        raise NotPlainData(
            f"{sender} tried to send a {type(message).__name__} to {peer}. "
            "Send a message: an instance of a class decorated with @message."
        )
    plain(message, f"{sender}'s message to {peer}")
    if type(message) in SENDABLE:  # `plain` has accepted the class for good
        _VALIDATED_CLASSES.add(type(message))


def _operation_id(client: Client, operation: Any) -> int:
    """Return the id of `operation`, which `client` is ending. Raise TypeError unless it is an Operation."""
    if not isinstance(operation, Operation):
        raise TypeError(
            f"{client.id} tried to end {operation!r}, which is not an operation. "
            "Store the operation that on_invoke receives, and end it only once."
        )
    return operation.id


class Storage:
    """A node's stable storage: named values that survive a crash. Saves take effect in program order."""

    __slots__ = ("_effects", "_fields", "_logs")

    def __init__(self, fields: Mapping[str, Any], effects: list[Effect]) -> None:
        self._fields = dict(fields)
        self._effects = effects
        self._logs: dict[str, tuple[Any, ...]] = {}  # the last validated log under each name

    def save(self, **fields: Any) -> None:
        """Persist `fields`, which must be plain data. They are durable before the node's next effect.

        In a lab whose disk has a write cache, they are only sure to be durable after ``sync``.
        """
        for name, value in fields.items():
            # Nodes save long logs again and again, so avoid validating their entries each time.
            is_validated = type(value) is tuple and (
                value is self._fields.get(name) or self._validate_log(name, value)
            )
            if not is_validated and not surely_plain((value,)):
                plain(value, f"storage.save({name}=...)")
            self._fields[name] = value
        self._effects.append(("save", fields))

    def sync(self) -> None:
        """Flush earlier saves to disk. Only needed in labs whose disk has a write cache."""
        self._effects.append(("sync",))

    def get(self, name: str, default: Any = None) -> Any:
        """Return the value last saved under `name`, or else `default`. Saved values survive restarts."""
        return self._fields.get(name, default)

    def _validate_log(self, name: str, value: tuple[Any, ...]) -> bool:
        """Return whether `value` is a long tuple of messages, and so is valid. If it is, remember it.

        If it extends the last such tuple saved under `name`, only the new entries are checked.
        """
        if len(value) < LOG_MIN:
            return False
        validated = self._logs.get(name, ())
        first_new = len(validated) if value[: len(validated)] == validated else 0
        is_log = all(map(is_sendable, map(type, value[first_new:])))
        if is_log:
            self._logs[name] = value
        return is_log


@portable
class NodeRandom(random.Random):
    """A counter-based random number generator, so that node states are cheap to compare and restore.

    The same seed gives the same draws in every process and on every machine.
    """

    def __init__(self, seed: str, count: int = 0) -> None:
        # The base class's constructor is not called, because its seeding is not needed.
        self.seed_text = seed
        self.count = count
        self.gauss_next = None

    def getrandbits(self, k: int, /) -> int:
        bits = 0
        value = 0
        while bits < k:
            self.count += 1
            digest = hashlib.blake2b(f"{self.seed_text}/{self.count}".encode(), digest_size=32).digest()
            value = (value << 256) | int.from_bytes(digest)
            bits += 256
        return value >> (bits - k)

    def random(self) -> float:
        return self.getrandbits(53) / (1 << 53)  # a float has 53 significant bits


# -- For runtimes --------------------------------------------------------------------------------------------


def make_node(
    cls: type[Node],
    id: NodeId,
    peers: Iterable[NodeId],
    *,
    system: Iterable[NodeId],
    storage: Mapping[str, Any],
    seed: str,
) -> Node:
    """Create a new incarnation of a node, without running ``on_start``. It may send to any id in `system`."""
    node = cls.__new__(cls)
    node._effects = []
    node._handler_args = ()
    node._now_us = None
    node.id = id
    node.peers = _sorted_peers(id, tuple(peers))
    node._system = frozenset(system)
    node.storage = Storage(storage, node._effects)
    node.random = NodeRandom(seed)
    return node


@lru_cache(maxsize=256)
def _sorted_peers(node_id: NodeId, peers: tuple[NodeId, ...]) -> tuple[NodeId, ...]:
    return tuple(sorted(peer for peer in peers if peer != node_id))


PEERS_SLOT = vars(Node)["peers"]


def assigned_peers(node: Node) -> Any:
    """Return ``node.peers`` without calling a subclass's property, or None if that keeps them elsewhere."""
    try:
        return PEERS_SLOT.__get__(node)
    except AttributeError:
        return None


def own_attributes(node: Node) -> dict[str, Any]:
    """Return the attributes that a node's own code has set, in its ``__dict__`` or in slots."""
    state: dict[str, Any] = getattr(node, "__dict__", {})
    cls: type = type(node)
    if slots := _own_slots(cls):
        return state | {name: getattr(node, name) for name in slots if hasattr(node, name)}
    return state


def set_own_attributes(node: Node, state: dict[str, Any]) -> None:
    """Give a new node the attributes that ``own_attributes`` returned. This consumes `state`."""
    cls: type = type(node)
    for name in _own_slots(cls):
        if name in state:
            object.__setattr__(node, name, state.pop(name))
    if state:
        node.__dict__.update(state)


@class_cache
def _own_slots(cls: type) -> tuple[str, ...]:
    """Return the names of the slots that a node class adds to those of ``Node``."""
    slots = []
    for base in cls.__mro__:
        if base is not Node:
            slots += [name for name, member in vars(base).items() if isinstance(member, MemberDescriptorType)]
    return tuple(slots)


# -- Timer delays --------------------------------------------------------------------------------------------


@lru_cache(maxsize=1024)
def delay_range_us(after_ms: float, or_up_to_ms: float | None, is_untimed: bool = False) -> tuple[int, int]:
    """Convert a timer's delay range to microseconds. Cached, since nodes keep setting the same timers.

    Without a clock, a timer may fire any number of times in a row, so a growing timeout is only capped.

    >>> delay_range_us(150, or_up_to_ms=300)
    (150000, 300000)
    """
    most_ms = after_ms if or_up_to_ms is None else or_up_to_ms
    if is_untimed and after_ms <= most_ms < math.inf:
        after_ms, most_ms = min(after_ms, TIMER_MS_MAX), min(most_ms, TIMER_MS_MAX)
    if not 0 <= after_ms <= most_ms <= TIMER_MS_MAX:
        raise ValueError  # ``set_timer`` catches this, and gets the message from ``delay_error``
    return round(after_ms * 1000), round(most_ms * 1000)


def delay_error(node_id: NodeId, name: Any, after_ms: Any, or_up_to_ms: Any) -> str:
    """Return the error message for an invalid timer delay."""
    most_ms = after_ms if or_up_to_ms is None else or_up_to_ms
    for limit in (after_ms, most_ms):
        if not isinstance(limit, (int, float)) or not 0 <= limit <= TIMER_MS_MAX:
            return (
                f"{node_id} set timer {name!r} to {limit!r} ms, which is not a valid delay. "
                f"Use a number from 0 to {TIMER_MS_MAX}."
            )
    return f"{node_id} set timer {name!r} to between {after_ms} and {or_up_to_ms} ms. Put the smaller first."
