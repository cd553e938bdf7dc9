"""Given code for lab 27b: a look-aside cache server and its clients (Nishtala et al. 2013)."""

from __future__ import annotations

from typing import Any

from given_b_database import DATABASE, DatabaseClient, DbRead, DbValue, DbWritten

from labkit import Node, NodeId, message, unwritten

CACHE_SERVER = "cache"
FILL_LEASE_MS = 100
CACHE_WAIT_MS = 15


@message
class CacheGet:
    id: int
    key: str

    __label__ = "get {0.key}"


@message
class CacheHit:
    id: int
    value: int

    __label__ = "hit: {0.value}"


@message
class CacheMiss:
    id: int
    token: Any  # any plain data; the client repeats it in its CacheSet

    def __label__(self) -> str:
        return "miss" if self.token is None else f"miss\ntoken {self.token}"


@message
class CacheWait:
    id: int

    __label__ = "wait"


@message
class CacheSet:
    key: str
    value: int
    token: Any

    def __label__(self) -> str:
        return f"set {self.key} = {self.value}" + ("" if self.token is None else f"\ntoken {self.token}")


@message
class CacheDelete:
    id: int
    key: str

    __label__ = "delete {0.key}"


@message
class CacheDeleted:
    id: int

    __label__ = "deleted"


class NaiveCache(Node):
    """A cache server that accepts every set."""

    def on_start(self) -> None:
        self.init_cache_server()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case CacheGet():
                self.send(source, self.on_cache_get(message))
            case CacheSet():
                self.on_cache_set(message)
            case CacheDelete():
                self.on_cache_delete(message)
                self.send(source, CacheDeleted(message.id))

    def init_cache_server(self) -> None:
        self.values: dict[str, int] = {}

    def on_cache_get(self, request: CacheGet) -> Any:
        if request.key in self.values:
            return CacheHit(request.id, self.values[request.key])
        return CacheMiss(request.id, token=None)

    def on_cache_set(self, request: CacheSet) -> None:
        self.values[request.key] = request.value

    def on_cache_delete(self, request: CacheDelete) -> None:
        self.values.pop(request.key, None)

    def __display__(self, show: Any) -> None:
        show.table("values", "cached values")


class Memcache(NaiveCache):
    """A cache server with leases."""

    init_cache_server = unwritten("27.4")
    on_cache_get = unwritten("27.4")
    on_cache_set = unwritten("27.4")
    on_cache_delete = unwritten("27.4")


class LookAsideClient(DatabaseClient):
    """Fills the cache after a miss, and invalidates it after a write."""

    def start_get(self, key: str) -> None:
        self.call(CACHE_SERVER, CacheGet(self.new_request_id(), key))

    def on_response(self, key: str, response: Any) -> None:
        match response:
            case CacheHit(_, value):
                self.finish(value)
            case CacheWait():
                self.set_timer("retry", CACHE_WAIT_MS)
            case CacheMiss(_, token):
                self.token = token
                self.call(DATABASE, DbRead(self.new_request_id(), key))
            case DbValue(_, value):
                self.send(CACHE_SERVER, CacheSet(key, value, self.token))
                self.finish(value)
            case DbWritten():
                self.call(CACHE_SERVER, CacheDelete(self.new_request_id(), key))
            case CacheDeleted():
                self.finish(None)
