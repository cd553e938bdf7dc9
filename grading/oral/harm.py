"""Find harm that a client saw in a history of gets, puts, appends and transactions.

Each rule holds for any correct store, whatever the order of concurrent operations. The rules do not find
every violation of linearizability, but they name the write that is lost or repeated.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.history import Operation
from labkit.state.text import cut, readable

LOST_WRITE, STALE_READ, MISSED_WRITE = "a lost write", "a stale read", "a read that misses a completed write"
DUPLICATE, WRONG_RESULT, NO_PROGRESS = "a write that takes effect twice", "a wrong result", "no progress"
RESULT_MAX = 60


@dataclass(frozen=True, slots=True)
class Harm:
    """A failure that a client saw in its operation `witness`. `write` wrote the `value` that is affected."""

    kind: str
    text: str
    witness: Operation | None = None
    write: Operation | None = None
    value: str = ""
    key: str = ""


class _Access(NamedTuple):
    """An operation on one key, or one step of a transaction."""

    operation: Operation
    f: str
    key: Any
    value: Any
    result: Any


def wrong_read(history: Iterable[Operation]) -> Harm | None:
    """Return the first read that lacks a completed write, or shows an append more than once."""
    accesses = [one for operation in history for one in _accesses(operation)]
    reads = [one for one in accesses if one.f == "get" and one.operation.outcome == "ok"]
    reads.sort(key=lambda one: one.operation.returned or 0)
    for read in reads:
        writes = [one for one in accesses if one.key == read.key and one.f != "get"]
        if not all(isinstance(one.value, str | None) for one in writes):
            continue  # the rules look for substrings
        if harm := _duplicate(read, writes) or _missing(read, writes, reads):
            return harm
    return None


def no_progress(operation: Operation, now_us: int | None, waited_ms: float, down: Sequence[str]) -> Harm:
    """Describe an operation that has no reply at `now_us`, `waited_ms` after the last fault and reply."""
    servers = f"only {', '.join(down)} down" if down else "all servers up"
    text = (
        f"{call_of(operation)}, invoked at {time_of(operation.invoked_us)}, has no result at "
        f"{time_of(now_us)}, after {waited_ms:,.0f} ms of a reliable network with {servers}."
    )
    return Harm(NO_PROGRESS, text, operation)


def keys_of(history: Iterable[Operation]) -> list[str]:
    """Return the keys that the operations use, with the most recent one first."""
    keys = [one.key for operation in history for one in _accesses(operation)]
    return list(dict.fromkeys(reversed(keys)))


def call_of(operation: Operation) -> str:
    """Format an operation in full, as in "c1's get('x')"."""
    arguments = [readable(part) for part in (operation.key, operation.value) if part is not None]
    return f"{operation.client}'s {operation.f}({', '.join(arguments)})"


def time_of(time_us: int | None) -> str:
    """Format a time in whole milliseconds."""
    return f"{(time_us or 0) // 1000:,} ms"


def _accesses(operation: Operation) -> Iterator[_Access]:
    f = operation.f.partition("@")[0]  # "get@n1" is a get that is sent to n1
    f = {"read": "get", "write": "put"}.get(f, f)
    if f in ("get", "put", "append"):
        yield _Access(operation, f, operation.key, operation.value, operation.result)
    elif f == "txn":
        results = operation.result if isinstance(operation.result, tuple) else ()
        for place, (step, key, value) in enumerate(operation.value):
            if step == "transfer":  # it overwrites two keys with values that are unknown here
                yield from (_Access(operation, "put", one, None, None) for one in (key, value[0]))
            elif step != "get" or place < len(results):
                yield _Access(operation, step, key, value, results[place] if step == "get" else None)


def _duplicate(read: _Access, writes: Sequence[_Access]) -> Harm | None:
    appends = [one for one in writes if one.f == "append" and one.value]
    if any(one.value is None for one in writes):
        return None
    for write in appends:
        if _is_unique(write, writes) and (count := str(read.result or "").count(write.value)) > 1:
            text = (
                f"{call_of(write.operation)} is the only write of {write.value!r} to that key. "
                f"{_returned(read, _around(write.value, read.result))}, which contains it {count} times."
            )
            return Harm(DUPLICATE, text, read.operation, write.operation, write.value, write.key)
    return None


def _missing(read: _Access, writes: Sequence[_Access], reads: Sequence[_Access]) -> Harm | None:
    missed = [one for one in writes if _is_missed(one, read, writes)]
    for write in sorted(missed, key=lambda one: not _is_unique(one, writes)):
        later = [one for one in reads if one.key == read.key and _precedes(read, one)]
        later = later if _is_unique(write, writes) else []
        if any(write.value in str(one.result or "") for one in later):
            kind, ending = STALE_READ, " A later read returns it."
        elif any(_is_missed(write, one, writes) for one in later):
            kind, ending = LOST_WRITE, " No later read returns it."
        else:
            kind, ending = MISSED_WRITE, ""
        text = (
            f"{call_of(write.operation)} completes at {time_of(write.operation.returned_us)}. "
            f"{_returned(read, readable(read.result, RESULT_MAX))}, without {write.value!r}.{ending}"
        )
        return Harm(kind, text, read.operation, write.operation, write.value, write.key)
    return None


def _is_unique(write: _Access, writes: Sequence[_Access]) -> bool:
    """Whether no other write contains this one's value, as "11;" contains "1;"."""
    return sum(str(one.value).count(write.value) for one in writes) == 1


def _is_missed(write: _Access, read: _Access, writes: Sequence[_Access]) -> bool:
    """Whether a read lacks an earlier write, although no put can have taken effect between the two."""
    if not write.value or not _precedes(write, read) or write.value in str(read.result or ""):
        return False
    puts = (one for one in writes if one.f == "put" and one is not write)
    return all(_precedes(put, write) or _precedes(read, put) for put in puts)


def _precedes(first: _Access, second: _Access) -> bool:
    return first.operation.outcome == "ok" and (first.operation.returned or 0) < second.operation.invoked


def _around(value: str, result: object) -> str:
    """Shorten a result only between the occurrences of `value`."""
    parts = str(result).split(value)
    return repr(value.join(cut(part, RESULT_MAX // 3) for part in parts))


def _returned(read: _Access, result: str) -> str:
    operation = read.operation
    return (
        f"{operation.client}'s read of {read.key!r}, invoked at {time_of(operation.invoked_us)}, "
        f"returns {result}"
    )
