"""Summarize a node for its circle in the cluster panel, such as "leader, term 3".

A node's ``__display__`` method may say whether it leads. Otherwise, that is guessed from its role.
"""

from collections.abc import Mapping
from typing import Any

from labkit.support.state.replica_rows import Replica
from labkit.support.state.text import brief

TERM_ATTRIBUTES = ("current_term", "term", "view", "ballot")
"""The attributes whose number is shown in a node's circle."""
LEADERS = ("leader", "primary", "captain")
"""The roles that count as leading, for a node without a ``__display__``."""
ROLE_MAX = 10
"""A role of more characters than this is not shown."""


def node_summary(name: str, replica: Replica) -> dict[str, Any]:
    """Return what a node's circle and its line in the text form show."""
    attributes = replica.attributes
    display = replica.display
    role = _role(attributes)
    declares_fields = bool(display.fields)
    leads = display.leads or (not declares_fields and role in LEADERS)
    log = attributes.get("log")
    return {
        "name": name,
        "status": replica.status,
        "role": role if len(role) <= ROLE_MAX else "",
        "era": _term_text(attributes),
        "leads": leads and replica.status == "up",
        "entries": len(log) if isinstance(log, tuple | list) else None,
        "committed": attributes.get("commit_index"),
    }


def _role(attributes: Mapping[str, Any]) -> str:
    for name in ("role", "state"):
        if name in attributes:
            return _role_name(attributes[name])
    return ""


def _role_name(value: Any) -> str:
    name = getattr(value, "name", None)  # an Enum member
    return name.lower() if isinstance(name, str) else brief(value)


def _term_text(attributes: Mapping[str, Any]) -> str:
    """Return the node's term, view or ballot, such as "term 3", or ""."""
    for name in TERM_ATTRIBUTES:
        if isinstance(attributes.get(name), int):
            label = name.removeprefix("current_")
            return f"{label} {attributes[name]}"
    return ""
