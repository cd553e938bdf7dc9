"""The settings that a ``Cluster`` sends to a new process, to tell it which node or client to run."""

from dataclasses import dataclass
from typing import Any, NotRequired, TypedDict

from labkit.nodes.message import NodeId

Change = tuple[str, list[Any], dict[str, Any]]
"""A ``Network`` method call, as (method name, positional arguments, keyword arguments)."""


class PrepareRequest(TypedDict):
    """The argument of the "prepare" command. Its values are dicts and lists, which msgpack can carry."""

    program: dict[str, Any] | bytes
    """An encoded ``Bundle`` of source code, or pickled classes."""
    system: dict[str, Any]
    """The nodes, the clients and their workload, as an encoded ``System``."""
    link: dict[str, Any]
    """The latency and fault rates with which every link starts, as the fields of a ``Link``."""
    changes: list[Change]
    """The partitions and other link changes since the cluster started."""
    incarnation: dict[str, Any]
    """The fields of an ``IncarnationConfig``."""
    gateway: NotRequired[tuple[str, int]]
    """For an ``untraced`` server, the address of the process that hosts all clients."""


@dataclass(frozen=True, slots=True)
class IncarnationConfig:
    """The configuration of one incarnation of the node `id`, including the cluster-wide settings."""

    id: NodeId
    number: int
    """The incarnation number: 1 at the first start, and one more after each restart."""
    seed: str
    secret: bytes
    """The key with which the cluster's members authenticate each other."""
    folder: str
    """The folder of the node's log."""
    epoch_us: int
    """When the cluster started, on this machine's monotonic clock."""
    clock: tuple[int, int]
    """The (skew in microseconds, drift in ppm) from ``set_clock``."""
    time_scale: float
    """How many real milliseconds each millisecond of the node's time lasts."""
    sent: int
    """How many messages earlier incarnations have sent, so that message numbers are not reused."""
