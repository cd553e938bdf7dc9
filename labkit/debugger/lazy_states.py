"""Take snapshots of a long run's nodes only at the steps that the user looks at.

A snapshot takes time in proportion to the node's state, which usually grows during the run. Running a handler
is far cheaper. So each node's handler calls are logged, and are repeated on a new node to recover a state.
"""

import io
from collections.abc import Callable
from contextlib import AbstractContextManager, redirect_stdout
from copy import copy
from functools import partial
from typing import Any, NamedTuple

from labkit.debugger.saved_definitions import SavedDefinitions
from labkit.debugger.steps import NodeState
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.events import Effect
from labkit.nodes.handles import stops
from labkit.nodes.handles.handle import LocalHandle
from labkit.nodes.node import Node
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.support.state.declaration import Snapshot

Guard = Callable[[], AbstractContextManager[Any]]
"""Returns a context that interrupts handlers that never return."""

FORWARD_BATCH = 32
"""The most snapshots that are taken in advance, for a caller that visits consecutive states."""
BACKWARD_BATCHES = 8
"""Going back repeats a node's calls from the start, so those batches grow until this many cover the run."""


class _HandlerCall(NamedTuple):
    method: str
    arguments: tuple[Any, ...]
    effects: list[Effect]


class LoggingHandle:
    """Wraps the `handle` of a node that has not started, and can recover the node's state after any call.

    A state is identified by `count`, the number of handler calls before it. If a repeated call has other
    effects than the logged one, the node has *diverged*, and `on_divergence` is called.
    """

    def __init__(
        self,
        handle: LocalHandle,
        definitions: SavedDefinitions,
        guard: Guard,
        on_divergence: Callable[[], None],
    ) -> None:
        self.calls: list[_HandlerCall] = []
        self.start = partial(self._log, "start")
        self.deliver = partial(self._log, "deliver")
        self.fire = partial(self._log, "fire")
        self.invoke = partial(self._log, "invoke")

        self._definitions = definitions
        self._guard = guard
        self._on_divergence = on_divergence
        self._has_diverged = False
        self._unstarted = copy(handle)
        self._handle = handle
        self._count: int | None = 0  # the calls that `_handle` has had, or None after an interruption
        self._latest = Snapshot()  # the next snapshot shares its unchanged parts with this one
        self._snapshots = {0: self._latest}

    @property
    def node(self) -> Node:
        """The node, in the state after the call that was last executed."""
        return self._handle.node

    def _log(self, method: str, *arguments: Any) -> list[Effect]:
        effects: list[Effect] = getattr(self._handle, method)(*arguments)
        self.calls.append(_HandlerCall(method, arguments, effects))
        self._count = len(self.calls)
        return effects

    def take_snapshot(self, count: int) -> None:
        """Store the node's current state, which must be the one after `count` calls."""
        if count not in self._snapshots:
            self._snapshots[count] = snapshot_of(self._handle, self._latest)
        self._latest = self._snapshots[count]

    def with_attributes(self, state: NodeState, count: int) -> NodeState:
        """Return `state` with the attributes after `count` calls. They are None if the node has diverged."""
        if count not in self._snapshots and not self._has_diverged:
            with (
                self._definitions.restored(),
                self._guard(),
                stops.muted(),
                gc_disabled(),
                redirect_stdout(io.StringIO()),
            ):
                self._recover(self._batch_around(count))
        if count not in self._snapshots:
            return state._replace(attributes=None)
        attributes, display = self._snapshots[count]
        return state._replace(attributes=attributes, display=display)

    def _batch_around(self, count: int) -> range:
        """Choose the states to recover. The longer the caller has moved in one direction, the more."""
        first = count - self._known_in_a_row(count, direction=1, limit=len(self.calls) // BACKWARD_BATCHES)
        last = count + self._known_in_a_row(count, direction=-1, limit=FORWARD_BATCH)
        if first < count < last:
            return range(count, count + 1)
        return range(max(1, first), min(last, len(self.calls)) + 1)

    def _known_in_a_row(self, count: int, direction: int, limit: int) -> int:
        known = 0
        while known < limit and count + direction * (known + 1) in self._snapshots:
            known += 1
        return known

    def _recover(self, batch: range) -> None:
        count, self._count = self._count, None
        if count is None or count >= batch.start:
            count = 0
            self._handle = copy(self._unstarted)
            self._handle.forget()
        for method, arguments, logged in self.calls[count : batch[-1]]:
            effects = getattr(self._handle, method)(*arguments)
            if effects != logged and _without_prints(effects) != _without_prints(logged):
                self._has_diverged = True
                self._on_divergence()
                return
            count += 1
            if count in batch:
                self.take_snapshot(count)
        self._count = count


def _without_prints(effects: list[Effect]) -> list[Effect]:
    return [effect for effect in effects if effect[0] != "print"]
