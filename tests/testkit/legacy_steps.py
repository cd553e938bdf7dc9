"""Build the texts that earlier releases saved in the steps of a counterexample."""

from collections.abc import Iterable
from typing import Any

from labkit.nodes.message import NodeId
from labkit.reports.legacy_text import Sending
from labkit.support.state.text import brief


def sendings(sent: Iterable[tuple[NodeId, Any]]) -> tuple[Sending, ...]:
    """Describe (recipient, message) pairs, with one text for each distinct message."""
    recipients: dict[Any, list[NodeId]] = {}
    for peer, message in sent:
        recipients.setdefault(message, []).append(peer)
    return tuple(
        Sending(f"sends {', '.join(peers)} {brief(message)}", tuple(peers), brief(message))
        for message, peers in recipients.items()
    )
