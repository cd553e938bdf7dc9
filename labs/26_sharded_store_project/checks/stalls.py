"""Describes a stall among transactions: what the groups kept sending, and what they hold on the keys.

Both are facts of the run. This module does not know which message is a refusal, or which entry is a lock.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from typing import Any

from given import CONTROLLER, GroupId, command_for, group_of, shard_of

from checks.limits import ADMIN_OPERATIONS, kind_of
from labkit import NodeId, Operation, Simulation
from labkit.testing import kind_of as kind_of_message
from labkit.testing import words

REPEATS_MIN = 3
KINDS_SHOWN = 3
LINKS_SHOWN = 3
ENTRIES_SHOWN = 3
ENTRY_MAX = 110
"""The number of characters that are shown of an entry."""


def repeated_messages(run: Simulation, stuck: Sequence[Operation], since_ms: float) -> list[str]:
    """Return a line for each link on which a shard group repeated a kind of message after `since_ms`."""
    servers, waiting = set(run.system.node_ids), {operation.client for operation in stuck}
    links: dict[tuple[str, str], dict[Hashable, dict[int, Any]]] = defaultdict(lambda: defaultdict(dict))
    for time_us, kind, node, peer, data, _ in run.trace.rows:
        if kind == "send" and time_us > since_ms * 1000 and node in servers:
            link = group_of(node), group_of(peer) if peer in servers else peer
            if link[0] != link[1] and CONTROLLER not in link and (peer in servers or peer in waiting):
                links[link][kind_of_message(data, 2)][time_us] = data  # once for all replicas
    lines = []
    for (source, to), kinds in sorted(links.items(), key=lambda item: (item[0][1] not in waiting, item[0])):
        series = [list(sent.values()) for sent in kinds.values() if len(sent) >= REPEATS_MIN]
        texts = [f"{_outline(one)} ×{len(one)}" for one in sorted(series, key=len, reverse=True)]
        if texts:
            lines.append(f"{source} kept sending to {to}: {', '.join(_at_most(texts, KINDS_SHOWN, 'kinds'))}")
    return _at_most(lines, LINKS_SHOWN, "links")


def _outline(messages: Sequence[Any]) -> str:
    """Name the class of similar messages, and their flags and empty fields, as in "Vote(values=None)"."""
    last = messages[-1]
    names = getattr(last, "__message_fields__", None)
    if names is None:
        return words(last)[:ENTRY_MAX]
    values = {name: getattr(last, name) for name in names}
    flags = [
        f"{name}={words(value)}"
        for name, value in values.items()
        if value is None or value == () or isinstance(value, bool | Enum)
    ]
    return type(last).__name__ + (f"({', '.join(flags)})" if flags else "")


def held_entries(
    run: Simulation, stuck: Sequence[Operation], states: Mapping[GroupId, Mapping[str, Any]]
) -> list[str]:
    """Return a line for each entry of a group's state that names a client and a key in a `stuck` shard.

    The entries that name none of the waiting clients come first.
    """
    shards = set(map(shard_of, _keys(stuck)))
    keys = {key for key in _keys(run.history) if shard_of(key) in shards}
    waiting = {operation.client for operation in stuck}
    found = []
    for group, attributes in states.items():
        for name, text in _entries(attributes):
            strings = set(re.findall(r"\w+", text))
            clients: set[NodeId] = strings.intersection(run.system.client_ids)
            if clients and not keys.isdisjoint(strings):
                shown = text if len(text) <= ENTRY_MAX else f"{text[: ENTRY_MAX - 3]}..."
                found.append((not waiting.isdisjoint(clients), f"{group} still has in {name}: {shown}"))
    return _at_most([line for _, line in sorted(found, key=lambda one: one[0])], ENTRIES_SHOWN, "entries")


def _keys(operations: Iterable[Operation]) -> set[str]:
    on_store = [one for one in operations if kind_of(one.f) not in ADMIN_OPERATIONS]
    return {key for one in on_store for key in command_for(one.client, 0, one).keys}


def _entries(attributes: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield (attribute, item) for the items of collections. Those of a dict are (key, value) pairs."""
    for name, value in attributes.items():
        if isinstance(value, tuple | frozenset):
            yield from ((name, text) for text in sorted(map(words, value)))


def _at_most(texts: Sequence[str], most: int, plural: str) -> list[str]:
    """Shorten a list, and say how much is missing. That note never replaces a single text."""
    if len(texts) <= most + 1:
        return list(texts)
    return [*texts[:most], f"and {len(texts) - most} more such {plural}"]
