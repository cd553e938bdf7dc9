"""Given code for lab 15a: the API objects, the API server and the control loop.

The design follows Kubernetes, with one deployment and one resource version for the whole store.
As in Borg, a computer is a *machine*, because `Node` is the base class of all processes.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any, ClassVar

from labkit import Client, Node, NodeId, Operation, message, unwritten

API = "api"
CACHE = "cache"
POLL_MS = 100
MACHINE_TIMEOUT_MS = 700
CACHE_LAG_POLLS = 6


@message
class Deployment:
    """The desired state. `image` names a service and its version."""

    name: str
    image: str
    replicas: int
    max_surge: int = 1
    max_unavailable: int = 0

    @property
    def min_available(self) -> int:
        return max(0, self.replicas - self.max_unavailable)

    @property
    def max_pods(self) -> int:
        return self.replicas + self.max_surge


@message
class Pod:
    """One replica. A pod that is recreated gets a new `uid`."""

    name: str
    uid: int
    image: str
    machine: str | None = None
    phase: str = "pending"
    cpu: int = 1
    memory: int = 1

    @property
    def service(self) -> str:
        """The image without its version: "shop" for "shop:v1"."""
        return self.image.partition(":")[0]


@message
class Machine:
    """A live machine and its total capacity."""

    name: str
    zone: str
    cpu: int = 8
    memory: int = 8


@message
class Snapshot:
    """The API server's state. `term` and `leader` are for part b."""

    resource_version: int
    term: int
    leader: str | None
    desired: Deployment
    pods: tuple[Pod, ...]
    machines: tuple[Machine, ...]

    __label__ = "Snapshot\nversion {0.resource_version}"

    def short_form(self) -> str:
        """How reports show a snapshot: with its number of pods, and the least advanced of them."""
        pods = sorted(self.pods, key=lambda pod: (pod.machine is not None, pod.phase == "ready", -pod.uid))
        first = "".join(f", e.g. {p.name} {p.phase}" + f" on {p.machine}" * bool(p.machine) for p in pods[:1])
        lease = f", term {self.term} of {self.leader}" if self.term else ""
        return f"Snapshot({self.resource_version}{lease}, pods: {len(pods)}{first})"


@message
class Get:
    """Requests a snapshot. From a kubelet, it is also a heartbeat."""


@message
class Write:
    """Adds `pod`, or replaces the pod record with the same name."""

    resource_version: int
    term: int
    pod: Pod

    __label__ = "Write\n{0.pod.phase}"


@message
class PodStatus:
    """A kubelet's report. The phase "stopped" confirms a deletion."""

    uid: int
    phase: str

    __label__ = "PodStatus\n{0.phase}"


@message
class Apply:
    """Replaces the desired state. `generation` orders the operator's requests."""

    generation: int
    desired: Deployment


@message
class Applied:
    """Acknowledges an `Apply`."""

    generation: int


def machines_among(ids: tuple[NodeId, ...]) -> tuple[Machine, ...]:
    """Return the machines m1, m2, ... among `ids`. Odd ones are in the east zone, even ones in the west."""
    names = [name for name in ids if name[0] == "m" and name[1:].isdigit()]
    return tuple(Machine(name, "east" if int(name[1:]) % 2 else "west") for name in names)


def count_ready(pods: tuple[Pod, ...]) -> int:
    """Return the number of pods that can serve requests."""
    return sum(pod.phase == "ready" for pod in pods)


def least_loaded(pods: tuple[Pod, ...], machines: tuple[Machine, ...]) -> str | None:
    """Return the name of the machine with the fewest pods, or None if there is no machine."""
    load = Counter(pod.machine for pod in pods)
    return min((machine.name for machine in machines), key=lambda name: load[name], default=None)


def poll(node: Node) -> None:
    """Request a snapshot from the API server and from its cache, if there is one, and poll again later."""
    node.set_timer("poll", POLL_MS)
    for server in (API, CACHE):
        if server in node.peers:
            node.send(server, Get())


class ApiServer(Node):
    """Stores the desired and the observed state. Every change increments the resource version."""

    initial_desired: ClassVar[Deployment] = Deployment("shop", "shop:v1", 3)
    initial_pods: ClassVar[tuple[Pod, ...]] = ()
    detects_failures: ClassVar[bool] = True

    def on_start(self) -> None:
        initial = Snapshot(10, 0, None, self.initial_desired, self.initial_pods, machines_among(self.peers))
        self.load(self.storage.get("state", initial))
        for machine in self.machines:
            self.watch(machine.name)

    def load(self, state: Snapshot) -> None:
        self.resource_version, self.term, self.leader = state.resource_version, state.term, state.leader
        self.desired, self.pods, self.machines = state.desired, state.pods, state.machines

    def snapshot(self) -> Snapshot:
        return Snapshot(self.resource_version, self.term, self.leader, self.desired, self.pods, self.machines)

    def accepts(self, source: NodeId, write: Write) -> bool:
        return write.resource_version == self.resource_version

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Get():
                self.on_heartbeat(source)
                self.send(source, self.snapshot())
            case Write():
                if self.accepts(source, message):
                    self.on_write(message.pod)
                self.send(source, self.snapshot())
            case PodStatus():
                self.on_status(message)
            case Apply(generation, desired):
                if generation > self.storage.get("generation", 0):
                    self.update(desired=desired)
                    self.storage.save(generation=generation)
                self.send(source, Applied(generation))
            case _:
                super().on_message(source, message)

    def on_write(self, pod: Pod) -> None:
        pods = {old.name: old for old in self.pods} | {pod.name: pod}
        self.update(pods=tuple(pods.values()))

    def on_status(self, status: PodStatus) -> None:
        pods = []
        for pod in self.pods:
            if pod.uid != status.uid or pod.machine is None:
                pods.append(pod)
            elif status.phase != "stopped":
                pods.append(pod if pod.phase == "terminating" else replace(pod, phase=status.phase))
        if tuple(pods) != self.pods:
            self.update(pods=tuple(pods))

    def on_heartbeat(self, source: NodeId) -> None:
        for machine in machines_among((source,)):
            self.watch(source)
            if machine not in self.machines:
                self.update(machines=(*self.machines, machine))

    def watch(self, machine: str) -> None:
        if self.detects_failures:
            self.set_timer(("machine", machine), MACHINE_TIMEOUT_MS)

    def on_timer(self, name: Any) -> None:
        """Declare a silent machine failed."""
        self.update(machines=tuple(machine for machine in self.machines if machine.name != name[1]))

    def update(self, **changes: Any) -> None:
        """Persist a change under the next resource version."""
        state = replace(self.snapshot(), resource_version=self.resource_version + 1, **changes)
        state = replace(state, pods=self.settle(state))
        self.storage.save(state=state)
        self.load(state)

    def settle(self, state: Snapshot) -> tuple[Pod, ...]:
        """Return the pods, with those that have no kubelet to report on them deleted or marked as crashed."""
        live = {machine.name for machine in state.machines}
        return tuple(
            pod if pod.machine is None or pod.machine in live else replace(pod, phase="crashed")
            for pod in state.pods
            if pod.phase != "terminating" or pod.machine in live
        )


class StaleCache(Node):
    """A lagging replica of the API server, which answers reads with an old snapshot."""

    def on_start(self) -> None:
        self._snapshots: list[Snapshot] = []
        poll(self)

    def on_timer(self, name: Any) -> None:
        poll(self)

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Snapshot):
            self._snapshots = [*self._snapshots, message][-CACHE_LAG_POLLS:]
        elif self._snapshots:
            self.send(source, self._snapshots[0])


class Controller(Node):
    """The reconciliation loop: read a snapshot, choose one write, and read again."""

    reconcile = unwritten("15.1")

    def on_start(self) -> None:
        self.term = 0
        poll(self)

    def on_timer(self, name: Any) -> None:
        poll(self)

    def on_message(self, source: NodeId, message: Any) -> None:
        write = self.reconcile(message)
        if write is not None:
            self.send(API, write)  # the reply is another snapshot

    def create(self, snapshot: Snapshot, name: str) -> Write:
        """Return the write that creates a pending pod."""
        pod = Pod(name, snapshot.resource_version, snapshot.desired.image)
        return Write(snapshot.resource_version, self.term, pod)

    def bind(self, snapshot: Snapshot, pod: Pod, machine: str) -> Write:
        """Return the write that assigns a pending pod to a machine."""
        pod = replace(pod, machine=machine, phase="starting")
        return Write(snapshot.resource_version, self.term, pod)

    def delete(self, snapshot: Snapshot, pod: Pod) -> Write:
        """Return the write that marks a pod as terminating."""
        pod = replace(pod, phase="terminating")
        return Write(snapshot.resource_version, self.term, pod)

    def schedule(self, pod: Pod, snapshot: Snapshot) -> str | None:
        """Return a machine for `pod`, without regard to capacity or zones."""
        return least_loaded(snapshot.pods, snapshot.machines)


class SchedulingController(Controller):
    """A controller that uses your scheduler."""

    schedule = unwritten("15.2")


class Operator(Client):
    """Changes the desired state, with the operation ("apply", None, deployment)."""

    def on_start(self) -> None:
        self.generation = 0
        self.operation: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        desired = operation.value
        if min(desired.replicas, desired.max_surge, desired.max_unavailable) < 0:
            raise ValueError(f"{desired} has a negative number; use 0 or more")
        if desired.max_surge == desired.max_unavailable == 0:
            raise ValueError("max_surge and max_unavailable are both 0, so no update is possible; raise one")
        self.generation += 1
        self.operation = operation
        self.on_timer("retry")

    def on_timer(self, name: Any) -> None:
        if self.operation is not None:
            self.send(API, Apply(self.generation, self.operation.value))
            self.set_timer("retry", POLL_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.operation is not None and message.generation == self.generation:
            self.complete(self.operation)
            self.operation = None
            self.cancel_timer("retry")
