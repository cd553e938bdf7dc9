"""``Run``: the interface through which the steps of a tour observe a cluster, act on it and wait for it.

A lab's author writes each step like this::

    @tour.step("Write a value")
    async def write(run: Run) -> str:
        put = await run.call("c1", "put", "x", 1)
        run.expect(put.outcome == "ok", "The write did not succeed.")
        return "c1 wrote x = 1."

A *call* is an (f, key, value) tuple, where f names the operation. The outcome "info" means unknown.
"""

import asyncio
import os
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol

from labkit.course.tour.failure import StepFailed
from labkit.figures.guide import duration
from labkit.nodes.history import Operation, call_text
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call, System
from labkit.nodes.trace import Event
from labkit.support.state.conflicts import Mark

State = Mapping[str, Any]

POLL_S = 0.04
TIMEOUT_S = 15
POLL_MAX_S = 1
"""A poll counts at most this much towards a timeout. In a longer one, the kernel was busy or frozen."""
LINK_CHANGE_S = 0.06
"""A cluster applies a link change slightly in the future, so that all processes apply it at once."""
SLOWDOWN_MAX = 8
"""On a busy machine, a timeout grows by at most this factor."""


class _RunningTour(Protocol):
    """The part of ``StepRunner`` that a ``Run`` uses, declared here to avoid a circular import."""

    drawing: Drawing

    def states(self, ids: Iterable[NodeId]) -> dict[NodeId, State]: ...
    def leaders(self) -> list[NodeId]: ...
    def require_healthy(self) -> None: ...
    def report_wait(self, what: str, waited_s: float) -> None: ...


class EventKey(NamedTuple):
    """The identity of an event. Unlike an ``Event``, it is always hashable."""

    time_us: int
    node: NodeId
    kind: str
    message_id: int


def event_key(event: Event) -> EventKey:
    """Identify an event. The id of an operation is left out, as it depends on how the event was read."""
    return EventKey(event.time_us or 0, event.node, event.kind, event.id if event.peer else 0)


@dataclass
class Drawing:
    """What a step has declared about its picture, with ``Run.draw``, ``note``, ``timer`` and ``flaw``."""

    sends: set[EventKey] | None = None
    lanes: Sequence[NodeId] = ()
    labels: dict[str, Any] = field(default_factory=dict)
    notes: dict[EventKey, str] = field(default_factory=dict)
    timers: dict[EventKey, str] = field(default_factory=dict)
    flaws: dict[NodeId, str] = field(default_factory=dict)


class Batch:
    """Operations that one client runs in order, after at least `position` earlier operations."""

    def __init__(self, cluster: Any, client: NodeId, calls: Sequence[Call], position: int) -> None:
        self._cluster = cluster
        self.client = client
        self.calls = calls
        self.position = position
        """The index in the client's history at which the search for this batch's operations starts."""

    @property
    def operations(self) -> list[Operation]:
        """The operations that the client has invoked so far."""
        invoked: list[Operation] = []
        for operation in _operations_of(self._cluster, self.client)[self.position :]:
            if len(invoked) == len(self.calls):
                break
            next_call = self.calls[len(invoked)]
            if (operation.f, operation.key, operation.value) == next_call:
                invoked.append(operation)
        return invoked

    @property
    def acknowledged(self) -> list[Operation]:
        """The operations that have succeeded so far."""
        return [operation for operation in self.operations if operation.outcome == "ok"]

    @property
    def is_done(self) -> bool:
        """Whether every operation has succeeded, failed or been given up."""
        return sum(operation.returned_us is not None for operation in self.operations) == len(self.calls)


class Run:
    """One run of a tour, as its steps see it. A step may set attributes on it for later steps.

    Inject faults through ``cluster``. Times are real milliseconds, whatever the tour's time scale.
    """

    def __init__(self, cluster: Any, view: _RunningTour) -> None:
        self.cluster = cluster
        self._tour = view
        self._latest_batches: dict[tuple[NodeId, int], Batch] = {}  # by (client, process id)
        self._link_changes_seen = 0
        self._step_start_cluster_ms = 0.0
        self._step_start_monotonic_s = time.monotonic()
        self._reveals: list[tuple[str, Any]] = []

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"no earlier step has set run.{name}")

    def __setattr__(self, name: str, value: Any) -> None:
        """Tell type checkers that a step may set any attribute."""
        super().__setattr__(name, value)

    # -- looking --------------------------------------------------------------------------------

    def states(self, *ids: NodeId) -> dict[NodeId, State]:
        """Return the state of those nodes or clients that are up. By default, ask all that are shown."""
        return dict(self._tour.states(ids))

    def leaders(self) -> list[NodeId]:
        """Return the running nodes that are drawn as leaders."""
        return list(self._tour.leaders())

    def pid(self, id: NodeId) -> int:
        """Return the id of the latest process of a node or client, even if it has been killed."""
        return int(self.cluster.pid_of(id))

    def events(self, *kinds: str) -> list[Event]:
        """Return this step's events of these kinds, such as "deliver" and "drop"."""
        return [
            event for event in self.cluster.events_since(self._step_start_cluster_ms) if event.kind in kinds
        ]

    def sent(self, *names: str) -> list[Event]:
        """Return this step's sends: of the message classes with these names, or else all."""
        return [event for event in self.events("send") if not names or type(event.data).__name__ in names]

    @property
    def elapsed_ms(self) -> float:
        """The time since this step began, including any pause of the kernel. See also ``ms_until``."""
        return (time.monotonic() - self._step_start_monotonic_s) * 1000

    def ms_until(self, end: Event | Operation, *, since: Event | None = None) -> float:
        """Return the time from this step's start, or from `since`, to an event or an operation's end.

        The times come from the trace, so it does not matter how late the step notices the outcome.
        """
        end_us = end.returned_us if isinstance(end, Operation) else end.time_us
        start_us = since.time_us if since else self._step_start_cluster_ms * 1000 * self.cluster.time_scale
        if end_us is None or start_us is None:
            raise ValueError(f"{end} has not ended; wait for it first")
        return max(0, end_us - start_us) / 1000

    @staticmethod
    def latency_ms(operation: Operation) -> float:
        """Return the time from the invocation of a finished operation to its end."""
        return ((operation.returned_us or 0) - (operation.invoked_us or 0)) / 1000

    # -- acting ---------------------------------------------------------------------------------

    def submit(self, client: NodeId, calls: Iterable[Sequence[Any]]) -> Batch:
        """Queue operations, each an (f, key, value) or a prefix of that, and return without waiting."""
        if self._link_changes_seen != len(self.cluster.link_changes):
            self._link_changes_seen = len(self.cluster.link_changes)
            time.sleep(LINK_CHANGE_S)  # otherwise, a request could cross a link that was just cut

        # A System pads the calls of its workload to (f, key, value).
        full_calls = System.of(nodes=1, workload={"client": list(calls)}).calls("client")

        # Skip the client's earlier operations, so that an equal call is not mistaken for one of these.
        position = len(_operations_of(self.cluster, client))
        if previous := self._latest_batches.get((client, self.pid(client))):  # it may still be queued
            position = max(position, previous.position + len(previous.calls))
        batch = Batch(self.cluster, client, full_calls, position)
        self._latest_batches[client, self.pid(client)] = batch

        for call in full_calls:
            self.cluster.invoke(client, *call)
        return batch

    async def finish(self, *batches: Batch, timeout_s: float = TIMEOUT_S) -> list[Operation]:
        """Wait until the batches are done, and return their operations, whether they succeeded or not."""
        for batch in batches:
            f, key, value = batch.calls[0]
            first_call = call_text(
                Operation(id=0, client=batch.client, process=None, f=f, key=key, value=value)
            )
            requests = first_call if len(batch.calls) == 1 else f"{len(batch.calls)} requests"
            await self._wait_for_batch(batch, f"the client {batch.client} to complete {requests}", timeout_s)
        return [operation for batch in batches for operation in batch.operations]

    async def _wait_for_batch(self, batch: Batch, what: str, timeout_s: float) -> None:
        await self.until(lambda: batch.is_done, what, timeout_s=timeout_s)

    async def call(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> Operation:
        """Run one operation to its end, and return it. Its ``outcome`` may be "ok", "fail" or "info"."""
        batch = self.submit(client, [(f, key, value)])
        operations = await self.finish(batch)
        return operations[0]

    # -- drawing --------------------------------------------------------------------------------

    def draw(
        self,
        sends: Iterable[Event] | None = None,
        *,
        lanes: Sequence[NodeId] = (),
        labels: Mapping[str, Any] | None = None,
    ) -> None:
        """Choose the messages of this step's picture, by their "send" events. Several calls add up.

        `lanes` lists the members to draw, from the top. `labels` replaces labels, by the name of the class.
        """
        drawing = self._tour.drawing
        if sends is not None:
            drawing.sends = {*(drawing.sends or ()), *map(event_key, sends)}
        if unknown := set(lanes) - dict(self.cluster.system.members).keys():
            raise ValueError(f"there is no node or client {unknown.pop()!r}")
        drawing.lanes = tuple(dict.fromkeys(lanes)) or drawing.lanes
        drawing.labels.update(labels or {})

    def first(self, kind: str, name: str = "", *, at: NodeId = "", peer: NodeId = "") -> Event | None:
        """Return this step's first event of a `kind`, or None. `name` names a message class or a timer."""
        for event in self.events(kind):
            is_named = name in ("", type(event.data).__name__, event.data)
            if is_named and at in ("", event.node) and peer in ("", event.peer):
                return event
        return None

    def note(self, event: Event | None, text: str) -> None:
        """Attach a callout to an event of this step, if there is one."""
        if event:
            self._tour.drawing.notes[event_key(event)] = text

    def timer(self, event: Event | None, text: str) -> None:
        """Draw a "timer" event, if there is one, as a labelled bar from where the timer was set."""
        if event:
            self._tour.drawing.timers[event_key(event)] = text

    def blame(self, event: Event, claim: str) -> Mark:
        """Return a mark for ``expect``. The failed step then draws the event's causes, and `claim`."""
        keys = [event_key(each) for each in self.cluster.trace]
        return Mark(event.node, row=keys.index(event_key(event)), claim=claim)

    def flaw(self, text: str, *ids: NodeId) -> None:
        """Draw these members' cards in red, with `text`. This is for a protocol that is wrong on purpose."""
        self._tour.drawing.flaws.update(dict.fromkeys(ids, text))

    # -- waiting and judging --------------------------------------------------------------------

    async def until[T](
        self, condition: Callable[[], T | None], what: str, *, timeout_s: float = TIMEOUT_S
    ) -> T:
        """Wait until ``condition()`` returns a true value, and return it.

        `what` completes "Waiting for ...". The step fails if an invariant is violated, or after `timeout_s`
        seconds. On a busy machine, the timeout is longer, and a pause of the kernel does not count. A
        condition that can already see a failure should call ``expect``.
        """
        waited_s = 0.0
        while True:
            polled_at = time.monotonic()
            self._tour.require_healthy()
            if result := condition():
                return result
            if waited_s > timeout_s * _slowdown():
                raise StepFailed(f"The tour waited {duration(waited_s * 1000)} for {what}, and gave up.")
            self._tour.report_wait(what, waited_s)
            await asyncio.sleep(POLL_S)
            waited_s += min(time.monotonic() - polled_at, POLL_MAX_S)

    async def sleep(self, ms: float) -> None:
        """Let the cluster run. Use this to show that something does not happen, and otherwise ``until``."""
        end = time.monotonic() + ms / 1000
        await self.until(lambda: time.monotonic() >= end, f"{duration(ms)} to pass", timeout_s=ms / 1000 + 60)

    def expect(
        self,
        is_true: object,
        otherwise: str,
        *,
        marks: Iterable[Mark] = (),
        checks: Sequence[str] = (),
        continues: bool = False,
    ) -> None:
        """Fail this step with the narration `otherwise`, unless `is_true`. See ``StepFailed``."""
        if not is_true:
            raise StepFailed(otherwise, marks=marks, checks=checks, continues=continues)

    def reveal(self, key: str, outcome: Any) -> None:
        """Show the `outcome` of the prediction with this `key` below the step's narration."""
        self._reveals.append((key, outcome))

    def begin_step(self) -> list[tuple[str, Any]]:
        """Start a step's clock. Return the list that collects its reveals. Only the tour calls this."""
        self._step_start_cluster_ms = self.cluster.now_ms
        self._step_start_monotonic_s = time.monotonic()
        self._reveals = []
        return self._reveals


def one_per_link(sends: Iterable[Event]) -> list[Event]:
    """Keep the first message from each sender to each receiver, for ``Run.draw``."""
    first: dict[tuple[NodeId, NodeId | None], Event] = {}
    for send in sends:
        first.setdefault((send.node, send.peer), send)
    return list(first.values())


def _operations_of(cluster: Any, client: NodeId) -> list[Operation]:
    return [operation for operation in cluster.history if operation.client == client]


def _slowdown() -> float:
    """Estimate how many times slower than an idle machine this one is."""
    if not hasattr(os, "getloadavg"):  # Windows
        return 2
    load_per_cpu = os.getloadavg()[0] / (os.cpu_count() or 1)
    return min(max(1, load_per_cpu), SLOWDOWN_MAX)
