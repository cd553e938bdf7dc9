"""Given code for lab 27a: a storage server, and workers that edit its files under a lock."""

from __future__ import annotations

from typing import Any

from given_a_api import ZK_REQUEST_TIMEOUT_MS
from given_a_client import FairLock

from labkit import Node, NodeId, Operation, message, unwritten

FILE_STORE = "store"


@message
class FencedRead:
    """Read a whole file. `number` increases with each new request of a holder."""

    file: str
    token: int
    number: int

    __label__ = "read\ntoken {0.token}"


@message
class FencedWrite:
    """Replace a whole file."""

    file: str
    token: int
    number: int
    lines: tuple[str, ...]

    def __label__(self) -> str:
        return f"write [{', '.join(self.lines)}]\ntoken {self.token}"


@message
class FencedReply:
    """Repeats the request's `number`. `lines` matters only for an accepted read."""

    number: int
    accepted: bool
    lines: tuple[str, ...] = ()

    def __label__(self) -> str:
        return f"accepted\n{', '.join(self.lines)}" if self.accepted else "rejected"


class FencedStore(Node):
    """A storage server that enforces fencing tokens."""

    on_start = unwritten("27.3")
    on_message = unwritten("27.3")

    def __display__(self, show: Any) -> None:
        show.table("files")


class FileWorker(FairLock):
    """Adds a line to a file in four operations: acquire, read, write and release."""

    def on_start(self) -> None:
        super().on_start()
        self._token: int | None = None
        self._lines: tuple[str, ...] | None = None
        self._file_call: tuple[Operation, FencedRead | FencedWrite] | None = None

    def on_invoke(self, operation: Operation) -> None:
        match operation.f:
            case "acquire":
                self._token = self._lines = None
                super().on_invoke(operation)
            case "read" if self._token is not None:
                self._call_store(operation, FencedRead(operation.key, self._token, self._next_number()))
            case "write" if self._token is not None and self._lines is not None:
                lines = (*self._lines, operation.value)
                self._call_store(
                    operation, FencedWrite(operation.key, self._token, self._next_number(), lines)
                )
            case "release":
                super().on_invoke(operation)
            case _:  # an earlier step failed
                self.fail(operation)

    def complete(self, operation: Operation, result: Any = None) -> None:
        if operation.f == "acquire":
            self._token = result
        super().complete(operation, result)

    def on_message(self, source: NodeId, message: Any) -> None:
        if source != FILE_STORE:
            super().on_message(source, message)
        elif self._file_call and message.number == self._file_call[1].number:
            (operation, _), self._file_call = self._file_call, None
            self.cancel_timer("resend")
            if message.accepted and operation.f == "read":
                self._lines = message.lines
                self.complete(operation, message.lines)
            else:
                self.complete(operation, "accepted" if message.accepted else "rejected")

    def on_timer(self, name: Any) -> None:
        if name != "resend":
            super().on_timer(name)
        elif self._file_call:
            self._call_store(*self._file_call)

    def _next_number(self) -> int:
        number: int = self.storage.get("file_requests", 0) + 1
        self.storage.save(file_requests=number)
        return number

    def _call_store(self, operation: Operation, request: FencedRead | FencedWrite) -> None:
        self._file_call = operation, request
        self.send(FILE_STORE, request)
        self.set_timer("resend", ZK_REQUEST_TIMEOUT_MS)


def edit_under_lock(line: str) -> list[tuple[str, ...]]:
    """Return the operations with which a worker adds `line` to the file "report"."""
    return [("acquire", "/lock"), ("read", "report"), ("write", "report", line), ("release", "/lock")]
