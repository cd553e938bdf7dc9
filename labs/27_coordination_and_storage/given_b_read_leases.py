"""Given code for lab 27b: client caches, with a TTL or with read leases (Gray and Cheriton 1989)."""

from __future__ import annotations

from typing import Any

from given_b_database import Database, DatabaseClient, DbRead, DbValue, DbWrite

from labkit import NodeId, message, unwritten

MAX_CLOCK_RATIO = 1.1
WRITE_POLL_MS = 25


@message
class LeasedValue:
    id: int
    value: int
    lease: Any  # any plain data except None

    def __label__(self) -> str:
        return f"value {self.value}\n{_lease_text(self.lease)}"


@message
class Invalidate:
    key: str
    lease: Any

    def __label__(self) -> str:
        return f"invalidate {self.key}\n{_lease_text(self.lease)}"


@message
class InvalidateAck:
    key: str
    lease: Any

    def __label__(self) -> str:
        return f"ack\n{_lease_text(self.lease)}"


def _lease_text(lease: Any) -> str:
    return f"lease {lease:g}" if isinstance(lease, float) else f"lease {lease}"


class TtlClient(DatabaseClient):
    """Caches each value for `term_ms`, whatever other clients write."""

    term_ms: float = 200

    def on_start(self) -> None:
        super().on_start()
        self.entries: dict[str, tuple[int, float]] = {}

    def start_get(self, key: str) -> None:
        if key in self.entries and self.now_ms < self.entries[key][1]:
            self.finish(self.entries[key][0])
        else:
            super().start_get(key)

    def on_response(self, key: str, response: Any) -> None:
        if isinstance(response, DbValue):
            self.entries[key] = response.value, self._sent_ms + self.term_ms
        else:
            self.entries.pop(key, None)
        super().on_response(key, response)


class ReadLeaseDatabase(Database):
    """Answers reads at once, and delays the writes of a key until `ready_to_write` allows them."""

    term_ms: float = 200

    init_lease_table = unwritten("27.5")
    grant_read_lease = unwritten("27.5")
    ready_to_write = unwritten("27.5")
    on_invalidate_ack = unwritten("27.5")

    def on_start(self) -> None:
        super().on_start()
        self.waiting_writes: dict[str, list[tuple[NodeId, DbWrite]]] = {}
        self.init_lease_table()

    def on_db_read(self, client: NodeId, read: DbRead) -> None:
        value = self.rows.get(read.key, 0)
        lease = self.grant_read_lease(client, read.key)
        if lease is None:
            self.send(client, DbValue(read.id, value))
        else:
            self.send(client, LeasedValue(read.id, value, lease))

    def on_db_write(self, client: NodeId, write: DbWrite) -> None:
        waiting = self.waiting_writes.setdefault(write.key, [])
        if (client, write) not in waiting:
            waiting.append((client, write))
            self.set_timer(("poll", write.key), 0)

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, InvalidateAck):
            self.on_invalidate_ack(source, message)
        else:
            super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case "poll", key if self.ready_to_write(key):
                for client, write in self.waiting_writes.pop(key):
                    super().on_db_write(client, write)  # apply and acknowledge
            case "poll", _:
                self.set_timer(name, WRITE_POLL_MS)
            case _:
                super().on_timer(name)


class ReadLeaseClient(DatabaseClient):
    """Serves a get from its own cache whenever `cached_value` returns a value."""

    term_ms: float = 200

    init_client_cache = unwritten("27.5")
    cached_value = unwritten("27.5")
    on_leased_value = unwritten("27.5")
    on_invalidate = unwritten("27.5")

    def on_start(self) -> None:
        super().on_start()
        self.init_client_cache()

    def start_get(self, key: str) -> None:
        value = self.cached_value(key)
        if value is None:
            super().start_get(key)
        else:
            self.finish(value)

    def on_response(self, key: str, response: Any) -> None:
        if isinstance(response, LeasedValue):
            self.on_leased_value(key, response, self._sent_ms)
        super().on_response(key, response)

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Invalidate):
            self.on_invalidate(message)
        else:
            super().on_message(source, message)


class LongTermDatabase(ReadLeaseDatabase):
    term_ms = 1_000


class LongTermClient(ReadLeaseClient):
    term_ms = 1_000
