"""Cache the validated replies of a student's nodes, for ``remote_handle.RemoteHandle``.

Most replies, such as one that sends a heartbeat, repeat byte for byte, so they need not be decoded and
validated again.
"""

from grading.untrusted.base_codec import CACHE_BYTES_MAX
from labkit.nodes.events import Effect

UNCACHEABLE_KINDS = frozenset(
    {
        "append",  # continues a log that was saved earlier
        "fact",  # is dropped if the node has already reported it
        # The outcomes of a client operation ("info" means unknown) are valid only if it was invoked.
        "ok",
        "fail",
        "info",
    }
)
"""Kinds of effects whose handling depends on earlier events. Replies that contain them are not cached."""
_ENTRY_BYTES = 100
"""The assumed overhead of a cached reply."""

ReplyCache = dict[bytes, tuple[Effect, ...]]
"""Maps an encoded reply to its validated effects."""


class ReplyCaches:
    """A cache for each set of node ids, because a send is valid only if its destination exists."""

    def __init__(self) -> None:
        self._caches: dict[frozenset[str], ReplyCache] = {}
        self._total_bytes = 0

    def for_cluster(self, node_ids: frozenset[str]) -> ReplyCache:
        """Return the cache of a cluster. Call ``make_room_for`` before adding a reply to it."""
        return self._caches.setdefault(node_ids, {})

    def make_room_for(self, reply: bytes) -> None:
        """Count the size of a new reply, and empty all caches if they are full."""
        self._total_bytes += len(reply) + _ENTRY_BYTES
        if self._total_bytes > CACHE_BYTES_MAX:
            self._total_bytes = 0
            for cache in self._caches.values():
                cache.clear()
