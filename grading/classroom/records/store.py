"""The grade store: ``grades.jsonl``, an append-only log. A submission's last record holds its grade.

A record's *input digest* covers the submitted files, the checks and the settings, so the ``grade`` command
can skip a submission whose digest has not changed. `exclusive_run` keeps two runs from writing to the same
store.

A record from an earlier release may lack some keys. Their values are unknown, so they are never filled in:

    missing key             consequence
    "policy_flags"          its final score is not compared with another record's
    "checks_digest"         the checks count as unchanged
    "settings_digest"       the settings count as unchanged, and only changed points block the export
    "scale"                 a change of scale is inferred from "max_score"
    "scale" and "inputs"    the scale counts as unchanged
"""

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import IO, Literal

from grading.classroom.people.identity import Origin, identifiers
from grading.classroom.records.record import Record, versions_of
from labkit.support.errors import CourseError

Key = tuple[str, str]
"""A student and an assignment."""
STORE = "grades.jsonl"
SCRATCH_PREFIX = "labkit-grading-"
LOCK = ".lock"


@dataclass(frozen=True, slots=True)
class Entry:
    """An index entry: a record's file offset, its input digest and the student's identifiers."""

    offset: int
    inputs: list[str]
    """A digest for each version. It is empty if the version must be graded again in any case."""
    identifiers: list[str]
    """The names by which the student can be looked up. Empty if the record has no maximum score."""


class Store:
    """An index of the records in a grades folder. The records themselves stay on disk."""

    def __init__(self, out: Path) -> None:
        self._out = out
        self._path = out / STORE
        self.history: dict[Key, list[Entry]] = {}
        if self._path.exists():
            with self._path.open("rb") as file:
                offset = 0
                for line in file:
                    # Skip invalid lines, such as the incomplete one that a killed run may leave.
                    with suppress(ValueError, KeyError, TypeError):
                        self._index(json.loads(line), offset)
                    offset += len(line)

    def add(self, record: Record) -> None:
        """Append a record. Its "graded_at" field defaults to the current time."""
        stamped = record.copy()
        stamped.setdefault("graded_at", datetime.now(UTC).isoformat(timespec="microseconds"))
        offset = append(stamped, self._out)
        self._index(record, offset)

    def keys_of(self, student: str) -> list[Key]:
        """Return the keys of a student's submissions."""
        return [(owner, assignment) for owner, assignment in self.history if owner == student]

    def last_graded(self, key: Key) -> Record | None:
        """Return the submission's latest record that is not a failure of the grader."""
        versions = len(self.history.get(key, ()))
        for version in reversed(range(versions)):
            record = self.read(key, version)
            if not record.get("failed"):
                return record
        return None

    def is_current(self, key: Key, inputs: list[str]) -> bool:
        """Return True if the versions in the submission's latest record have these input digests."""
        return key in self.history and self.history[key][-1].inputs == inputs

    def read(self, key: Key, version: int = -1) -> Record:
        """Read a submission's record. `version` is an index into its history, and defaults to the latest."""
        with self._path.open("rb") as file:
            file.seek(self.history[key][version].offset)
            record: Record = json.loads(file.readline())
        return record

    def identifiers(self) -> Iterator[tuple[str, list[str]]]:
        """Yield (student, identifiers) from the latest record of each submission."""
        latest_entries = ((student, entries[-1]) for (student, _), entries in self.history.items())
        return ((student, entry.identifiers) for student, entry in latest_entries)

    def _index(self, record: Record, offset: int) -> None:
        # A failure of the grader is never current, so the next run retries it.
        inputs = ["" if one.get("failed") else one.get("inputs", "") for one in versions_of(record)]
        names = identifiers(record["student"], Origin(**record.get("origin", {})))
        entry = Entry(offset, inputs, names if record["max_score"] else [])
        self.history.setdefault((record["student"], record["assignment"]), []).append(entry)


def stores_policy(record: Record) -> bool:
    """Return True if the record has its late penalty and manual points, which an early release left out."""
    return "policy_flags" in record


def has_other_digest(record: Record, key: Literal["checks_digest", "settings_digest"], current: str) -> bool:
    """Return True if the record has this digest, and it is not the `current` one."""
    return record.get(key, current) != current


@contextmanager
def exclusive_run(out: Path) -> Iterator[None]:
    """Lock a grades folder, and keep all temporary files in one folder that is removed afterwards.

    The lock file stores the temporary folder's name, so that the next run can clean up if the current run is
    killed. In a copy of the grades folder, that name may belong to a run that is still going.
    """
    try:
        out.mkdir(parents=True, exist_ok=True)
        lock = (out / LOCK).open("a+", encoding="utf-8")
    except OSError as error:
        raise CourseError(f"Grades cannot be written to {out}: {error.strerror}") from error
    with lock:
        try:
            _lock(lock)
        except BlockingIOError:
            raise CourseError(f"Another run is grading into {out}. Wait for it, or stop it.") from None
        except OSError, ImportError:  # some platforms and network file systems have no locks
            pass

        lock.seek(0)
        previous_scratch = lock.read()
        is_scratch_name = previous_scratch.startswith(SCRATCH_PREFIX) and os.sep not in previous_scratch
        if is_scratch_name:
            _remove_if_abandoned(Path(tempfile.gettempdir(), previous_scratch))

        with _scratch_folder() as scratch:
            lock.truncate(0)
            lock.write(scratch.name)
            lock.flush()
            yield


@contextmanager
def _scratch_folder() -> Iterator[Path]:
    """Make a new folder the default for temporary files, and hold a lock in it until it is removed."""
    scratch = Path(tempfile.mkdtemp(prefix=SCRATCH_PREFIX))
    previous_default = tempfile.tempdir
    tempfile.tempdir = str(scratch)
    try:
        with (scratch / LOCK).open("w", encoding="utf-8") as lock:
            with suppress(OSError, ImportError):
                _lock(lock)
            yield scratch
    finally:
        tempfile.tempdir = previous_default
        shutil.rmtree(scratch, ignore_errors=True)


def _remove_if_abandoned(scratch: Path) -> None:
    """Remove a run's temporary folder only if its lock can be taken, which proves that the run has ended."""
    with suppress(OSError, ImportError):
        with (scratch / LOCK).open("r+", encoding="utf-8") as lock:
            _lock(lock)
        shutil.rmtree(scratch, ignore_errors=True)


def _lock(file: IO[str]) -> None:
    """Lock a file until it is closed. Raises BlockingIOError if another process holds the lock."""
    if sys.platform == "win32":
        import msvcrt

        file.seek(0)
        try:
            msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
        except PermissionError as error:
            raise BlockingIOError from error
    else:
        import fcntl

        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def append(record: Record, out: Path) -> int:
    """Append one record to ``grades.jsonl``, and return its offset in the file."""
    out.mkdir(parents=True, exist_ok=True)
    with (out / STORE).open("a+b") as file:
        # If a killed run left an incomplete last line, terminate it before appending.
        if file.tell():
            file.seek(-1, os.SEEK_END)
            if file.read(1) != b"\n":
                file.write(b"\n")
        offset = file.tell()
        file.write(json.dumps(record, sort_keys=True).encode() + b"\n")
    return offset
