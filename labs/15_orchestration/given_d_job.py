"""Given code for lab 15d: the word-count job, the workers that run its tasks, and the file store."""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any, ClassVar

from labkit import Node, NodeId, message

COORDINATOR = "coordinator"
FILE_STORE = "store"
HEARTBEAT_MS = 50
TASK_MS = 200
BLOCKS_PER_FILE = 2
VOCABULARY = (
    "the show was great and my seat had a good view but queue at door too long sound loud ticket cheap"
)

Counts = tuple[tuple[str, int], ...]
"""Sorted (word, count) pairs."""


def read_split(index: int) -> list[str]:
    """Return the words of one input split, which are generated from a small vocabulary."""
    words = VOCABULARY.split()
    return [words[zlib.crc32(f"{index}/{place}".encode()) % len(words)] for place in range(40)]


def map_words(words: list[str], reduces: int) -> list[Counts]:
    """Count the words of a split, in one partition per reduce task."""
    partitions = [Counter[str]() for _ in range(reduces)]
    for word in words:
        partitions[zlib.crc32(word.encode()) % reduces][word] += 1
    return [tuple(sorted(counts.items())) for counts in partitions]


def reduce_counts(inputs: Iterable[Counts]) -> Counts:
    """Add up one partition of every map task's output."""
    total = Counter[str]()
    for counts in inputs:
        total.update(dict(counts))
    return tuple(sorted(total.items()))


def sequential_count(maps: int = 12) -> dict[str, int]:
    """Return the correct result, computed in a single process."""
    return dict(Counter(word for index in range(maps) for word in read_split(index)))


@message
class Attempt:
    """One execution of a task, such as "map-3" or "reduce-0"."""

    task: str
    number: int  # unique within the job
    worker: str
    started_ms: float

    @property
    def kind(self) -> str:
        """Either "map" or "reduce"."""
        return self.task.partition("-")[0]


@message
class Heartbeat:
    """Shows that a worker is alive, and asks for work. `incarnation` grows with each restart."""

    incarnation: int


@message
class RunTask:
    """Starts an attempt, or updates its `locations`: the worker that has each map task's output, if any."""

    attempt: Attempt
    reduces: int
    locations: tuple[str | None, ...]

    __label__ = "RunTask\n{0.attempt.task}"


@message
class TaskDone:
    """The output of `attempt` is complete."""

    attempt: Attempt

    __label__ = "TaskDone\n{0.attempt.task}"


@message
class TaskAborted:
    """A reduce attempt lacks map output that has been lost, and frees its worker to recompute it."""

    attempt: Attempt


@message
class Fetch:
    """Requests one partition of a map task's output."""

    map_index: int
    partition: int

    __label__ = "Fetch\nmap-{0.map_index}"


@message
class Fetched:
    """The reply to a `Fetch`."""

    map_index: int
    partition: int
    counts: Counts


@message
class WriteBlock:
    """Writes one block of a file."""

    file: str
    block: int
    counts: Counts


@message
class BlockWritten:
    """Acknowledges a `WriteBlock`."""

    file: str
    block: int


@message
class Rename:
    """Atomically renames the temporary file of `attempt` to its task's output file."""

    attempt: Attempt


@message
class Renamed:
    """Acknowledges a `Rename`."""

    attempt: Attempt


def temporary_file(attempt: Attempt) -> str:
    return f"tmp/{attempt.task}.{attempt.number}"


def output_file(attempt: Attempt) -> str:
    return f"output/{attempt.task}"


def job_output(store: Mapping[str, Any]) -> dict[str, int]:
    """Return the word counts that a reader finds in the output files, given the store's observed state."""
    files = dict(store.get("files", ()))  # a check observes each dict as pairs
    outputs = [dict(blocks) for name, blocks in files.items() if name.startswith("output/")]
    return dict(reduce_counts(counts for blocks in outputs for counts in blocks.values()))


class FileStore(Node):
    """A reliable distributed file system, modelled as one node that never crashes."""

    def on_start(self) -> None:
        self.files: dict[str, dict[int, Counts]] = {}
        self.renamed: list[Attempt] = []

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, WriteBlock):
            self.files.setdefault(message.file, {})[message.block] = message.counts
            self.send(source, BlockWritten(message.file, message.block))
            return
        attempt = message.attempt
        if attempt not in self.renamed and temporary_file(attempt) in self.files:
            self.files[output_file(attempt)] = self.files.pop(temporary_file(attempt))
            self.renamed.append(attempt)
        self.send(source, Renamed(attempt))

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Invariant: only one attempt of each task is committed."""
        for attempt in self.renamed:
            yield ("committed attempt", f"of {attempt.task}"), attempt.number


class Worker(Node):
    """Runs one attempt at a time. Map output is kept in memory, so a crash loses it."""

    slowdown: ClassVar[int] = 1

    def on_start(self) -> None:
        self.incarnation = self.storage.get("incarnation", 0) + 1
        self.storage.save(incarnation=self.incarnation)
        self.attempt: Attempt | None = None
        self.step = "idle"
        self._map_output: dict[int, list[Counts]] = {}
        self.on_timer("heartbeat")

    def on_timer(self, name: Any) -> None:
        if name == "heartbeat":
            self.set_timer("heartbeat", HEARTBEAT_MS)
            self.send(COORDINATOR, Heartbeat(self.incarnation))
            self._may_repeat: bool = True
        elif self._order.attempt.kind == "map":
            self._map_output[self._index] = map_words(read_split(self._index), self._order.reduces)
            self.enter("done")
        else:
            self.enter("write")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case RunTask():
                self.on_run_task(message)
            case Fetch(index, partition) if index in self._map_output:
                self.send(source, Fetched(index, partition, self._map_output[index][partition]))
            case Fetched(index, partition, counts) if self.step == "shuffle" and partition == self._index:
                self._inputs[index] = counts
                if len(self._inputs) == len(self._order.locations):
                    self.enter("compute")
            case BlockWritten(file, block) if self.step == "write":
                if (file, block) == (self.file_for(self._order.attempt), self._block):
                    self._block += 1
                    self.enter("write" if self._block < BLOCKS_PER_FILE else "done")

    def on_run_task(self, order: RunTask) -> None:
        """Start a newer attempt. The coordinator repeats its order, which drives all retransmissions."""
        if self.attempt is not None and order.attempt.number < self.attempt.number:
            return
        self._order: RunTask = order
        if order.attempt != self.attempt:
            self.cancel_timer("computed")
            self.attempt = order.attempt
            self._index: int = int(order.attempt.task.partition("-")[2])
            self._inputs: dict[int, Counts] = {}
            self._block: int = 0
            self.enter("compute" if order.attempt.kind == "map" else "shuffle")
        elif self.step != "compute" and self._may_repeat:
            self.enter(self.step)

    def enter(self, step: str) -> None:
        """Begin or repeat a step of the current attempt. It is not repeated before the next heartbeat."""
        self._may_repeat = False
        self.step, attempt = step, self._order.attempt
        if step == "shuffle":
            self.shuffle()
        elif step == "compute":
            variation_ms = zlib.crc32(attempt.task.encode()) % 41 - 20
            self.set_timer("computed", (TASK_MS + variation_ms) * self.slowdown)
        elif step == "write":
            counts = reduce_counts(self._inputs.values())[self._block :: BLOCKS_PER_FILE]
            self.send(FILE_STORE, WriteBlock(self.file_for(attempt), self._block, counts))
        else:
            self.send(COORDINATOR, TaskDone(attempt) if step == "done" else TaskAborted(attempt))

    def shuffle(self) -> None:
        for index, partitions in self._map_output.items():
            self._inputs[index] = partitions[self._index]
        missing = {index: at for index, at in enumerate(self._order.locations) if index not in self._inputs}
        if not missing:
            self.enter("compute")
        elif None in missing.values():
            self.enter("aborted")
        else:
            for index, worker in missing.items():
                if worker is not None and worker != self.id:
                    self.send(worker, Fetch(index, self._index))

    def file_for(self, attempt: Attempt) -> str:
        return temporary_file(attempt)


class SlowWorker(Worker):
    """A straggler: it sends its heartbeats on time, but computes ten times more slowly."""

    slowdown = 10
