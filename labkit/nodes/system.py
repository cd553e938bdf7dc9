"""``System``: the configuration of a run, with its nodes, clients and workload.

A system is immutable and serializable, so a check, a replay, the grader and a real cluster can all build the
same one. A *role* is the name of a node class in the program.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.plain_data.plain import plain

Call = tuple[str, Any, Any]
"""One operation of a workload: (f, key, value), where f is a name such as "read"."""


class Members(dict[NodeId, Any]):
    """A dict keyed by member id. An unknown id raises a ValueError that lists the valid ones."""

    def __missing__(self, id: NodeId) -> Any:
        raise ValueError(f"there is no node {id!r}; the nodes are {', '.join(self)}")


def sides_of(groups: Iterable[Iterable[NodeId]]) -> list[tuple[NodeId, ...]]:
    """Convert the sides of a partition to tuples. A bare id is a side with one node."""
    return [(side,) if isinstance(side, str) else tuple(side) for side in groups]


@dataclass(frozen=True, slots=True)
class System:
    """The participants of a run. Build one with ``System.of(3, "Raft", client="Client", workload=...)``.

    ``nodes`` and ``clients`` contain (id, class name) pairs, and ``workload`` contains (client, operations)
    pairs. A client invokes one operation at a time, and waits ``gap_ms`` between operations.

    With ``fifo=True``, links behave like TCP connections in the simulator, the model checker and real
    clusters: each link delivers messages in order, and at most once. Crashes and link faults can still cause
    message loss.
    """

    nodes: tuple[tuple[NodeId, str], ...]
    clients: tuple[tuple[NodeId, str], ...] = ()
    workload: tuple[tuple[NodeId, tuple[Call, ...]], ...] = ()
    gap_ms: float = 5
    fifo: bool = False

    @classmethod
    def of(
        cls,
        nodes: int | Iterable[NodeId] | Mapping[NodeId, str],
        role: str = "",
        *,
        client: str = "",
        workload: Mapping[NodeId, Sequence[Sequence[Any]]] | None = None,
        gap_ms: float = 5,
        fifo: bool = False,
    ) -> System:
        """Build a system of `nodes` (a count, ids, or {id: role}) and one `client` per `workload` key.

        An operation is (f, key, value), a prefix of that, or just the string f. Missing parts are None.
        """
        if isinstance(nodes, int):
            nodes = [f"n{number}" for number in range(1, nodes + 1)]
        if isinstance(nodes, Mapping):
            node_roles = tuple(nodes.items())
        else:
            node_roles = tuple((node_id, role) for node_id in nodes)

        if workload and not hasattr(workload, "items"):
            raise TypeError('a workload maps each client to its operations: {"c1": [("write", "x", 1)]}')
        client_roles = []
        client_calls = []
        for client_id, operations in (workload or {}).items():
            client_roles.append((client_id, client))
            client_calls.append((client_id, tuple(map(_call, operations))))
        return cls(node_roles, tuple(client_roles), tuple(client_calls), gap_ms, fifo)

    def __post_init__(self) -> None:
        ids = [member_id for member_id, _ in (*self.nodes, *self.clients)]
        duplicates = sorted({member_id for member_id in ids if ids.count(member_id) > 1})
        if duplicates:
            raise ValueError(
                f"two nodes have the id {duplicates[0]!r}; give each node and client a unique id"
            )

        roles: list[object] = [role for _, role in self.members]
        if classes := [role for role in roles if isinstance(role, type)]:
            raise TypeError(f'System takes class names: pass "{classes[0].__name__}", in quotes')
        if not self.nodes:
            raise ValueError("a system needs at least one node; pass nodes=1 or more")

    @property
    def node_ids(self) -> tuple[NodeId, ...]:
        """The ids of the nodes, without the clients."""
        return tuple(member_id for member_id, _ in self.nodes)

    @property
    def client_ids(self) -> tuple[NodeId, ...]:
        """The ids of the clients."""
        return tuple(member_id for member_id, _ in self.clients)

    @property
    def members(self) -> tuple[tuple[NodeId, str], ...]:
        """The nodes and then the clients, as (id, class name) pairs."""
        return self.nodes + self.clients

    def calls(self, client: NodeId) -> tuple[Call, ...]:
        """The operations that `client` will invoke, in order."""
        return dict(self.workload).get(client, ())

    def encoded(self) -> dict[str, Any]:
        """Return the system as JSON-compatible data, to be saved with a counterexample."""
        raw: dict[str, Any] = {
            "nodes": [list(pair) for pair in self.nodes],
            "clients": [list(pair) for pair in self.clients],
            "workload": [[member_id, encode(calls)] for member_id, calls in self.workload],
            "gap_ms": self.gap_ms,
        }
        if self.fifo:
            raw["fifo"] = True
        return raw

    @classmethod
    def from_encoded(cls, raw: Mapping[str, Any], classes: Mapping[str, type]) -> System:
        """The inverse of ``encoded``."""
        return cls(
            tuple((member_id, role) for member_id, role in raw["nodes"]),
            tuple((member_id, role) for member_id, role in raw["clients"]),
            tuple((member_id, decode(calls, classes)) for member_id, calls in raw["workload"]),
            raw["gap_ms"],
            raw.get("fifo", False),
        )


def _call(parts: Sequence[Any]) -> Call:
    """Pad an operation to (f, key, value), and validate it."""
    prefix = tuple(parts) if isinstance(parts, Iterable) and not isinstance(parts, str) else (parts,)
    if len(prefix) > 3:
        raise TypeError(f"an operation is (f, key, value), but got {parts!r}. Use a tuple as its value")
    f, key, value = (*prefix, None, None)[:3]
    if not isinstance(f, str):
        raise TypeError(f"an operation is (f, key, value), where f is a string, but got {parts!r}")
    return f, plain(key, f"the key of {f}"), plain(value, f"the value of {f}")
