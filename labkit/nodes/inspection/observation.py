"""``Observation``: the result of ``observe`` outside a lab's checks, which holds the node's own values.

A lab's check gets views instead (see ``views``), because its nodes may run in another process.
"""

from collections.abc import Callable, Iterator
from types import MemberDescriptorType
from typing import Any

from labkit.nodes.inspection.attribute_reads import AttributeReads
from labkit.nodes.inspection.clock_references import ClockReferences
from labkit.nodes.inspection.node_copy import SHARED_TYPES, Copier, copy_of_node
from labkit.nodes.node import Node, own_attributes
from labkit.support.interpreter import simulated_time

_MISSING: Any = object()


class NodeState:
    """A copy of a node at one moment. Its observations share it, and never change it."""

    __slots__ = ("_clock", "_computed", "node", "reads", "reported")

    def __init__(self, node: Node, reads: AttributeReads, clock: ClockReferences) -> None:
        self._clock = clock
        self.node = copy_of_node(node, reads.constants)
        self.reads = reads
        reported = self._read(self.node, self.node.observe)
        self.reported = {str(name): value for name, value in reported.items()}
        self._computed: dict[tuple[str, int | None], Any] = {}  # by name and time

    def _read(self, node: Node, read: Callable[[], Any]) -> Any:
        value = self._clock.observing(node, read)
        self.reads.time_readings |= simulated_time.settings.untimed_readings
        return value

    def unreported(self, name: Any, now_us: int | None) -> Any:
        """Return ``node.name`` at the local time `now_us`, or _MISSING if the node has not set it.

        A class attribute that is None only stands for a value that the node sets later.
        """
        attributes = own_attributes(self.node)
        if name in attributes:
            return attributes[name]
        member = getattr(type(self.node), str(name), None)
        is_unset_slot = isinstance(member, MemberDescriptorType) and not hasattr(self.node, name)
        if member is None or is_unset_slot:
            return _MISSING

        if (name, now_us) not in self._computed:
            twin = copy_of_node(self.node, self.reads.constants)  # a property may change its node
            twin._now_us = now_us
            self._computed[name, now_us] = self._read(twin, lambda: getattr(twin, name))
        return self._computed[name, now_us]


class Observation(dict[str, Any]):
    """A node's state at one moment, as a dict of what its ``observe`` reports.

    A lookup also finds anything else that ``node.name`` would, such as a property or a class attribute.
    Each value is copied when it is first read, so changing it affects no other observation.
    """

    __slots__ = ("_copier", "_state", "now_us")

    def __init__(self, state: NodeState) -> None:
        dict.__init__(self, state.reported)
        self._state = state
        self._copier: Copier | None = None
        self.now_us = state.node._now_us  # the node's clock, for its properties

    def get(self, name: str, default: Any = None, /) -> Any:
        state = self._state
        value = dict.get(self, name, _MISSING)
        if value is _MISSING:
            value = state.unreported(name, self.now_us)
            if value is _MISSING:
                state.reads.missed[name].add(type(state.node))
                return default
            value = self._copy(value)
        elif type(value) not in SHARED_TYPES and value is state.reported.get(name):
            self[name] = value = self._copy(value)
        state.reads.found.add(name)
        if self.now_us is None:
            state.reads.found_without_clock.add(name)
        return value

    def _copy(self, value: Any) -> Any:
        if self._copier is None:
            node = self._state.node
            self._copier = Copier(node, node, self._state.reads.constants)
            self._copier.substitute(node.storage, node.storage)
        return self._copier.copy(value)

    def __getitem__(self, name: str) -> Any:
        value = self.get(name, _MISSING)
        if value is not _MISSING:
            return value
        if getattr(self._state.node, str(name), _MISSING) is None:  # the class's placeholder
            return None
        raise KeyError(name)

    def __contains__(self, name: Any) -> bool:
        return self.get(name, _MISSING) is not _MISSING

    def __iter__(self) -> Iterator[str]:
        """Overriding this makes ``dict(observation)`` and ``{**observation}`` call ``__getitem__``."""
        return iter(self.keys())

    def values(self) -> Any:
        return dict(self).values()

    def items(self) -> Any:
        return dict(self).items()

    def copy(self) -> Observation:
        """Return a new observation of the same state."""
        return Observation(self._state)

    def __reduce__(self) -> tuple[Any, ...]:
        """Be an ordinary dict for ``pickle`` and ``copy``."""
        return dict, (dict(self),)
