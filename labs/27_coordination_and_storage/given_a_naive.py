"""Given code for lab 27a: a counter, a lock and two storage servers that are wrong on purpose."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

from given_a_api import Create, Delete, Exists, GetData, SetData, WaitForEvent, ZkReply
from given_a_client import ZooKeeperClient
from given_a_files import FencedRead, FencedReply, FencedWrite, FileWorker

from labkit import Node, NodeId


class SimpleCounter(ZooKeeperClient):
    """Reads the value, and writes the next one if the version is unchanged."""

    def increment(self, path: str) -> Generator[Any, ZkReply, int]:
        while True:
            read = yield from self.retry(GetData(path))
            value = (read.data or 0) + 1
            written = yield SetData(path, value, read.version)
            if written.error is None:
                return value


class SimpleLock(FileWorker):
    """The client that creates the znode "holder" has the lock."""

    def acquire(self, path: str) -> Generator[Any, ZkReply, int]:
        while True:
            reply = yield Create(f"{path}/holder", ephemeral=True)
            if reply.error is None:
                return 0  # this lock has no fencing tokens
            reply = yield Exists(f"{path}/holder", watch=True)
            if reply.error is None:
                yield WaitForEvent()

    def release(self, path: str) -> Generator[Any, ZkReply]:
        yield Delete(f"{path}/holder")


class UnfencedStore(Node):
    """Accepts every request."""

    def on_start(self) -> None:
        self.files: dict[str, tuple[str, ...]] = {}

    def on_message(self, source: NodeId, message: FencedRead | FencedWrite) -> None:
        if isinstance(message, FencedWrite):
            self.files[message.file] = message.lines
        self.send(source, FencedReply(message.number, True, self.files.get(message.file, ())))

    def __display__(self, show: Any) -> None:
        show.table("files")


class WriteFencedStore(UnfencedStore):
    """Rejects a write if an earlier write had a higher token."""

    highest_token = 0

    def on_message(self, source: NodeId, message: FencedRead | FencedWrite) -> None:
        if isinstance(message, FencedWrite):
            if message.token < self.highest_token:
                self.send(source, FencedReply(message.number, False))
                return
            self.highest_token = message.token
        super().on_message(source, message)
