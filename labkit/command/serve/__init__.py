"""``labkit serve``: run a student's key-value store on real processes, for Redis clients (docs/serving.md).

A lab declares its ``Service`` in ``serving.py``. The *gateway* turns Redis commands into operations of the
lab's own clients, and records their history. Read ``main``, ``supervisor``, ``gateway`` and ``store``.
``resp`` is the Redis protocol, ``endpoint`` the socket, and ``prompt`` reads commands from the terminal.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.system import Call


@dataclass(frozen=True)
class Service:
    """How to serve a lab's store, whose client has the operations "get", "put" and perhaps "append"."""

    servers: Mapping[NodeId, str]
    """Each server's class."""
    client: str
    """The client's class."""
    role: Callable[[NodeId, Mapping[NodeId, Sequence[Any]]], str]
    """Finds a server's role from each server's latest sent message of every class, the most recent first."""
    check: str
    """The check whose program is served."""
    risk: str
    """A sentence on what can go wrong unless that check has passed."""
    setup: Sequence[Call] = ()
    """The operations that run before any request."""
    has_append: bool = True
    """Whether there is an "append" that returns the new length."""
    admin: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """Further operations, each with its valid arguments. They are not part of the history."""
    describe: Callable[[Any], str] = str
    """Formats the result of such an operation. It raises ValueError for a refusal."""
    ask_first: Callable[[Any, NodeId], None] | None = None
    """Makes an idle client send its next request to this server first. It raises ValueError for a refusal."""
