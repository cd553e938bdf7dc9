"""Crashes in the middle of a handler, for the single-node checks of lab 27c."""

from __future__ import annotations

from typing import Any

from labkit.testing import NodeHarness


def deliver(node: NodeHarness, source: str, message: Any, crash_after: int = 0) -> list[tuple[str, Any]]:
    """Deliver a message, and return the (receiver, message) pairs that the node sends.

    With `crash_after`, the node restarts, and loses whatever it did after sending that many messages.
    """
    disk, sent = dict(node.storage), []
    node.deliver(source, message)
    for effect in node.effects:
        if effect[0] == "save":
            disk.update(effect[1])
        elif effect[0] == "send":
            sent.append((effect[1], effect[2]))
            if len(sent) == crash_after:
                break
    if crash_after:
        node.storage = disk
        node.restart()
    return sent
