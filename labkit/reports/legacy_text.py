"""Read and show the texts in counterexamples that earlier versions of the kit saved.

A legacy step has texts for its sends (`sent`), such as "sends n1, n3 Vote(1, 'n2')", and a `note` on its
other effects, but not their order.

The patterns are frozen, because they describe data that already exists. Do not add a parser for a new
message: give the message a type or a field instead.
"""

import re
from collections.abc import Sequence
from dataclasses import fields
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.text import wording
from labkit.reports.effect_lines import EffectLine
from labkit.support.state.text import (
    readable,
    short_form_of,
)


def read_result(text: str) -> Sending | str:
    """Parse one result of a step in a saved counterexample. Return a ``Sending`` if it is a sent message.

    >>> read_result("sends n1, n3 Vote(1, 'n2')").peers
    ('n1', 'n3')
    """
    # "sends 2 other messages" only counts omitted messages, so it must not match.
    match = re.fullmatch(r"sends (?!\d+ other messages?$)((?:\S+, )*\S+) (.*)", text, re.DOTALL)
    if not match:
        return text
    peers, message = match.groups()
    return Sending(text, tuple(peers.split(", ")), message)


def legacy_message_text(value: Any) -> str:
    """Format a short message without field names, as in the "sends" of an older saved counterexample."""
    if type(value) is tuple:
        items = ", ".join(map(legacy_message_text, value))
        return f"({items},)" if len(value) == 1 else f"({items})"
    if not is_message(value) or short_form_of(value):
        return readable(value)

    # Trailing fields that have their default values are omitted.
    shown_fields = list(fields(value))
    while shown_fields and getattr(value, shown_fields[-1].name) == shown_fields[-1].default:
        shown_fields.pop()
    arguments = ", ".join(legacy_message_text(getattr(value, field.name)) for field in shown_fields)
    return f"{type(value).__name__}({arguments})"


class Sending(str):
    """A text such as "sends n1 Ack(3)" that an earlier version of the kit saved, with its parts as fields."""

    peers: tuple[NodeId, ...]
    message: str

    def __new__(cls, text: str, peers: tuple[NodeId, ...] = (), message: str = "") -> Sending:
        sending = super().__new__(cls, text)
        sending.peers = peers
        sending.message = message
        return sending


def legacy_line(text: str) -> EffectLine:
    """Convert one text in the `sent` of a legacy step to a line."""
    if isinstance(text, Sending):
        return EffectLine("send", text, count=len(text.peers), message=text.message, peers=text.peers)
    return EffectLine(kind=None, text=text)


def legacy_effects_note(sent: Sequence[str], note: str, *, has_changes: bool) -> str:
    """Return a remark on what the step did not record, or "" if none is needed."""
    texts = [*sent, note] if note else sent
    if len(texts) > 1:
        return wording.ORDER_NOT_RECORDED
    return "" if texts or has_changes else wording.NO_DETAILS
