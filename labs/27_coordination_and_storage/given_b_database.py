"""Given code for lab 27b: a durable key-value database, and a client without a cache."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from labkit import Client, Node, NodeId, Operation, message

DATABASE = "db"
DB_RETRY_MS = 150


@message
class DbRead:
    id: int  # a response repeats the id of its request
    key: str

    __label__ = "read {0.key}"


@message
class DbValue:
    id: int
    value: int

    __label__ = "value {0.value}"


@message
class DbWrite:
    id: int
    key: str
    value: int

    __label__ = "write\n{0.key} = {0.value}"


@message
class DbWritten:
    id: int

    __label__ = "written"


class Database(Node):
    """Stores an integer for each key, initially 0. It applies each write at most once."""

    def on_start(self) -> None:
        self.rows: dict[str, int] = dict(self.storage.get("rows", ()))
        self._last_write: dict[NodeId, int] = dict(self.storage.get("last_write", ()))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case DbRead():
                self.on_db_read(source, message)
            case DbWrite(id) if id <= self._last_write.get(source, 0):
                self.send(source, DbWritten(id))
            case DbWrite():
                self.on_db_write(source, message)
            case _:
                super().on_message(source, message)

    def on_db_read(self, client: NodeId, read: DbRead) -> None:
        self.send(client, DbValue(read.id, self.rows.get(read.key, 0)))

    def on_db_write(self, client: NodeId, write: DbWrite) -> None:
        self.rows[write.key] = write.value
        self._last_write[client] = max(write.id, self._last_write.get(client, 0))
        self.storage.save(rows=tuple(self.rows.items()), last_write=tuple(self._last_write.items()))
        self.send(client, DbWritten(write.id))

    def __display__(self, show: Any) -> None:
        show.table("rows", "values", agrees=True)


class DatabaseClient(Client):
    """Runs one get or put at a time. It retries requests, and ignores responses to earlier ones."""

    timeout_ms: float = 5_000

    def on_start(self) -> None:
        self._request: Any = None

    def on_invoke(self, operation: Operation) -> None:
        self._operation = operation
        self.set_timer("timeout", self.timeout_ms)
        if operation.f == "get":
            self.start_get(operation.key)
        elif operation.f == "put":
            self.call(DATABASE, DbWrite(self.new_request_id(), operation.key, operation.value))
        else:
            super().on_invoke(operation)

    def start_get(self, key: str) -> None:
        self.call(DATABASE, DbRead(self.new_request_id(), key))

    def on_response(self, key: str, response: Any) -> None:
        self.finish(None if isinstance(response, DbWritten) else response.value)

    def new_request_id(self) -> int:
        id: int = self.storage.get("request_id", 0) + 1
        self.storage.save(request_id=id)
        return id

    def call(self, server: NodeId, request: Any) -> None:
        self._server, self._request, self._sent_ms = server, request, self.now_ms
        self.send(server, request)
        self.set_timer("retry", DB_RETRY_MS)

    def finish(self, result: int | None) -> None:
        self._stop_waiting()
        self.complete(self._operation, result)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self._request is not None and message.id == self._request.id:
            self.on_response(self._request.key, message)

    def on_timer(self, name: Any) -> None:
        if name == "timeout":
            self._stop_waiting()
            self.give_up(self._operation)
        elif name != "retry":
            super().on_timer(name)
        elif isinstance(self._request, DbWrite):  # the database recognizes a duplicate by its id
            self.call(self._server, self._request)
        else:
            self.call(self._server, replace(self._request, id=self.new_request_id()))

    def _stop_waiting(self) -> None:
        self._request = None
        self.cancel_timer("retry")
        self.cancel_timer("timeout")
