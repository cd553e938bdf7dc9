"""Node handles: the interface through which runtimes and checks call a learner's node.

Each event method runs one handler and returns its effects, in order. For example,
``handle.deliver("n2", Ping(), now_us)`` may return ``[("save", {"count": 1}), ("send", "n2", Pong())]``.

``LocalHandle`` holds the node in this process. In grading, the same calls go over a pipe to a separate
process that holds only the learner's code (``grading/untrusted/PROTOCOL.md``). That process returns data
about the node, never a verdict.

An exception in a handler becomes the effect ``("error", text)``. It is reported as a violation with a
traceback into the learner's cell, and does not crash the check.
"""

import hashlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any, Protocol

from labkit.nodes.events import Effect
from labkit.nodes.handles import stops
from labkit.nodes.handles.clock_dependence import ClockDependence, UntimedEvent, still_us
from labkit.nodes.history import Operation
from labkit.nodes.inspection.attribute_reads import AttributeReads
from labkit.nodes.inspection.clock_references import ClockReferences
from labkit.nodes.inspection.observation import NodeState, Observation
from labkit.nodes.inspection.tracebacks import explain
from labkit.nodes.inspection.tracebacks import is_given as is_given
from labkit.nodes.inspection.tracebacks import origin as origin
from labkit.nodes.inspection.views import view, within_size_limit
from labkit.nodes.message import NodeId
from labkit.nodes.node import Client, Node, make_node, own_attributes
from labkit.nodes.plain_data.copying import copied
from labkit.nodes.plain_data.plain import ALWAYS_PLAIN, BYTES_MAX, plain, size_estimate, surely_plain
from labkit.nodes.text.exception_text import exercise_id_in_stub_error
from labkit.support.interpreter import running, simulated_time

MEASURE_EVERY = 128
"""The number of events between two size checks of a node's effects. Checking all would be too slow."""


class Handle(Protocol):
    """One node of a running system. Times are microseconds on its local clock, or None if it has none."""

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        """Create a node from `storage` and run ``on_start``. `life` is the 1-based incarnation number."""

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        """Run ``on_message``."""

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        """Run ``on_timer``."""

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        """Run a client's ``on_invoke``."""

    def observe(self) -> dict[str, Any]:
        """Return what the node's ``observe`` reports: views for a lab's check, or else an ``Observation``."""

    def attributes(self) -> dict[str, Any]:
        """Return an immutable copy of all attributes, including private ones. Checks measure these."""

    def close(self) -> None:
        """Release the node's resources."""


class LocalHandle:
    """A handle for a node that runs in the current process.

    The node gets copies of its inputs, as it would in another process.
    """

    __slots__ = (
        "_dependence", "_events_until_size_check", "_id", "_origin", "_peers", "_seed", "_stated", "_system",
        "_untimed_events", "clock_references", "copy", "node", "reads", "role",
    )  # fmt: skip

    def __init__(
        self, role: type[Node], id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> None:
        self.role = role  # the node's class
        self.copy: Callable[[Any], Any] = copied  # a ``HostedProgram`` replaces this
        self.reads: AttributeReads | None = None  # its program's; without them, ``observe`` returns views
        self.clock_references = ClockReferences()  # those of a learner's own class
        self._id: NodeId = copied(id)
        self._seed = seed
        self._peers: tuple[NodeId, ...] = copied(tuple(peers))
        self._system = frozenset(system)  # every id that the node may send to
        self._stated: dict[Any, Any] = {}  # the pairs from `Node.facts()` that are already reported
        self._events_until_size_check = MEASURE_EVERY
        self.node: Node

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        self.place({name: self.copy(value) for name, value in storage.items()}, life)
        run = self._run_untimed if now_us is None else self._run
        return run(now_us, "on_start", ())

    def place(
        self, storage: Mapping[str, Any], life: int, restore: Callable[[Node], None] | None = None
    ) -> Node:
        """Create the node without running ``on_start``. The model checker can then `restore` a state."""
        seed = f"{hashed(self._seed)}/{self._id}/{life}"
        self.node = make_node(
            self.role, self._id, self._peers, system=self._system, storage=storage, seed=seed
        )
        if restore:
            restore(self.node)
        # A shadow of the node needs these (see ``clock_dependence``).
        self._origin = storage, life, restore
        self._untimed_events: list[UntimedEvent] = []
        self._dependence: ClockDependence | None = None
        return self.node

    def forget(self) -> None:
        """Clear the cache of ``Node.facts()`` values, so that all are reported again after the next event."""
        self._stated = {}

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        run = self._run_untimed if now_us is None else self._run
        return run(now_us, "on_message", (self.copy(source), self.copy(message)))

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        run = self._run_untimed if now_us is None else self._run
        return run(now_us, "on_timer", (self.copy(timer),))

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        if not isinstance(self.node, Client):
            return [("error", f"{self._id} is not a Client, so it cannot invoke {operation.f}.")]
        call = self.copy((operation.client, operation.f, operation.key, operation.value))
        run = self._run_untimed if now_us is None else self._run
        return run(now_us, "on_invoke", (_with_call(operation, *call),))

    def observe(self) -> dict[str, Any]:
        if self.reads is not None:
            return Observation(NodeState(self.node, self.reads, self.clock_references))
        state = self.clock_references.observing(self.node, self.node.observe).items()
        return {str(name): value if type(value) in ALWAYS_PLAIN else view(value) for name, value in state}

    def attributes(self) -> dict[str, Any]:
        opened_objects: set[int] = set()
        state = {str(name): value for name, value in own_attributes(self.node).items()}
        return within_size_limit({name: view(state[name], opened_objects) for name in sorted(state)})

    def close(self) -> None:
        pass

    def repeat(self, handler: str, arguments: tuple[Any, ...], untimed_us: int) -> list[Effect]:
        """As a shadow, run another node's event without a clock. ``time`` then gives `untimed_us`."""
        simulated_time.settings.untimed_us = untimed_us
        return self._run(None, handler, arguments)

    def views_of(self, names: Sequence[str]) -> dict[str, Any]:
        """Return comparable copies of these observable values, leaving out any that cannot be read."""
        views = {}
        for name in names:
            with suppress(Exception):  # a property may raise anything
                views[name] = view(self.observe().get(name))
        return views

    def _new_shadow(self) -> LocalHandle:
        shadow = LocalHandle(self.role, self._id, self._peers, self._system, self._seed)
        shadow.reads = self.reads
        shadow.clock_references = self.clock_references
        shadow.place(*self._origin)
        return shadow

    def _run_untimed(self, _now_us: int | None, handler: str, arguments: tuple[Any, ...]) -> list[Effect]:
        """Like ``_run``, without a clock. If the effects depend on the time, an error replaces them."""
        clock = simulated_time.settings
        clock.untimed_us = still_us(handler)
        clock.untimed_readings.clear()
        effects = self._run(None, handler, arguments)
        self._untimed_events.append((handler, arguments))
        if self.reads and self.reads.time_readings:
            clock.untimed_readings |= self.reads.time_readings
        if not clock.untimed_readings and self._dependence is None:
            return effects

        self._dependence = self._dependence or ClockDependence(self._id, self._new_shadow)
        names = list(self.reads.found_without_clock) if self.reads else []
        if error := self._dependence.error(self, self._untimed_events, effects, names):
            stops.report_failure(f"{self._id} raised {error}")
            return [*(effect for effect in effects if effect[0] == "print"), ("error", error)]
        return effects

    def _run(self, now_us: int | None, handler: str, arguments: tuple[Any, ...]) -> list[Effect]:
        """Call one handler, and return its effects. An exception becomes the last effect."""
        node = self.node
        effects = node._effects
        effects.clear()  # discard effects requested outside a handler
        node._now_us = now_us
        node._handler_args = arguments

        if running.before_handler:
            running.before_handler(self.role)
        try:
            if self.clock_references:
                self.clock_references.replace()
            running.node = node
            getattr(node, handler)(*arguments)
            if node._states_facts:  # its class declares invariants in `facts()`
                effects.extend(_record_new_facts(node, self._stated))
        except KeyboardInterrupt:
            raise
        except NotImplementedError as error:  # the learner has not done this exercise yet
            effects.append(("unwritten", self._describe_unwritten(error)))
            if not stops.is_muted.get() and not exercise_id_in_stub_error(str(error)):
                stops.report_failure(f"{self._id} raised {explain(error)}")
        except BaseException as error:  # report anything that a handler raises, even SystemExit
            description = explain(error)
            effects.append(("error", description))
            stops.report_failure(f"{self._id} raised {description}")
        finally:
            running.node = None
            if self.clock_references:
                self.clock_references.restore()

        self._events_until_size_check -= 1
        if self._events_until_size_check == 0:
            self._events_until_size_check = MEASURE_EVERY
            return unless_oversized(self._id, effects.copy())
        return effects.copy()

    def _describe_unwritten(self, error: NotImplementedError) -> str:
        if exercise_id_in_stub_error(str(error)):
            return str(error)
        with_line = explain(error)
        if exercise_id_in_stub_error(with_line):  # the name of an exercise's cell would pass for its stub
            return str(error) or "a handler is not written yet"
        return with_line


def _with_call(op: Operation, client: str, f: str, key: Any, value: Any) -> Operation:
    """Replace these four fields of an operation. ``dataclasses.replace`` takes three times as long."""
    return Operation(
        op.id, client, op.process, f, key, value, op.result, op.outcome,
        op.invoked, op.returned, op.invoked_us, op.returned_us, op.arrived_us,
    )  # fmt: skip


def _record_new_facts(node: Node, stated: dict[Any, Any]) -> list[Effect]:
    """Return effects for the node's new or changed facts, and record them in the cache `stated`.

    A fact's key and value must both be plain data.
    """
    effects: list[Effect] = []
    for key, value in node.facts():
        previous = stated.get(key, stated)  # the dict is its own sentinel for a missing key
        if previous is stated or (previous is not value and previous != value):
            if not surely_plain((key, value)):
                plain(value, "a fact's value")
                plain(key, "a fact's key")
            stated[key] = value
            effects.append(("fact", key, value))
    return effects


def unless_oversized(id: NodeId, effects: list[Effect]) -> list[Effect]:
    """Return the effects of one call of a handler, or an error in their place if they are too large."""
    if size_estimate([effect for effect in effects if effect[0] != "print"]) <= BYTES_MAX:
        return effects
    problem = f"{id} sent or saved more than {BYTES_MAX >> 20} MiB in one call of a handler"
    return [("error", f"{problem}. Split the data into smaller parts, and send or save one part at a time.")]


@lru_cache(maxsize=1)  # all nodes of a run have the same seed
def hashed(seed: str) -> str:
    """Hash a run's seed before nodes see it, so that no node can predict the network's random choices.

    This is idempotent, so an already hashed seed can be passed to another process.
    """
    is_already_hashed = seed.startswith("#")
    if is_already_hashed:
        return seed
    return "#" + hashlib.sha256(seed.encode()).hexdigest()[:16]
