"""Find harm in a history of gets, puts, appends and transactions.

An examiner's sheet quotes it as evidence. For example, ``append("x", "a")`` completes, and then ``get("x")``
returns "". That is a stale read if a later get returns "a", and a lost write if later gets lack it too.

No correct store fails these tests, whatever the order of concurrent operations. They do not find every
violation of linearizability, but they name the write that is lost or repeated.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.history import Operation
from labkit.support.state.text import cut, readable

# The kinds of harm. Each completes the sentence "A client sees ...".
LOST_WRITE = "a lost write"
STALE_READ = "a stale read"
MISSED_WRITE = "a read that misses a completed write"
DUPLICATE = "a write that takes effect twice"
WRONG_RESULT = "a wrong result"
NO_PROGRESS = "no progress"

RESULT_MAX = 60
"""The number of characters for a read's result."""
_SYNONYMS = {"read": "get", "write": "put"}
_LATER_READS = {
    STALE_READ: " A later read returns it.",
    LOST_WRITE: " No later read returns it.",
    MISSED_WRITE: "",
}


@dataclass(frozen=True, slots=True)
class Harm:
    """A failure that a client saw."""

    kind: str
    text: str
    """The evidence, in sentences for the examiner."""
    witness: Operation | None = None
    """The operation that got a wrong result, or no result."""
    write: Operation | None = None
    """The lost or repeated write, if any. It wrote `value` to `key`."""
    value: str = ""
    key: str = ""


class _Access(NamedTuple):
    """An operation on one key, or one step of a transaction. `action` is "get", "put" or "append"."""

    operation: Operation
    action: str
    key: Any
    value: Any
    result: Any = None

    @property
    def result_text(self) -> str:
        return str(self.result or "")


def wrong_read(history: Iterable[Operation]) -> Harm | None:
    """Return the first read that lacks a completed write, or shows an append more than once."""
    accesses = list(_accesses(history))
    reads = _completed_reads(accesses)
    for read in reads:
        writes = [access for access in accesses if access.key == read.key and access.action != "get"]
        if not all(isinstance(write.value, str | None) for write in writes):
            continue  # the tests look for substrings
        harm = _duplicate(read, writes) or _missing(read, writes, reads)
        if harm:
            return harm
    return None


def no_progress(operation: Operation, now_us: int | None, waited_ms: float, down: Sequence[str]) -> Harm:
    """Describe an operation that has no reply at `now_us`, `waited_ms` after the last fault and reply."""
    servers = f"only {', '.join(down)} down" if down else "all servers up"
    text = (
        f"{call_of(operation)}, invoked at {format_ms(operation.invoked_us)}, has no result at "
        f"{format_ms(now_us)}, after {waited_ms:,.0f} ms of a reliable network with {servers}."
    )
    return Harm(NO_PROGRESS, text, operation)


def keys_of(history: Iterable[Operation]) -> list[str]:
    """Return the keys that the operations use, with the most recent one first."""
    keys = [access.key for access in _accesses(history)]
    return list(dict.fromkeys(reversed(keys)))


def call_of(operation: Operation) -> str:
    """Format an operation in full, as in "c1's get('x')"."""
    arguments = [readable(part) for part in (operation.key, operation.value) if part is not None]
    return f"{operation.client}'s {operation.f}({', '.join(arguments)})"


def format_ms(time_us: int | None) -> str:
    """Format a time in whole milliseconds."""
    return f"{(time_us or 0) // 1000:,} ms"


def _accesses(history: Iterable[Operation]) -> Iterator[_Access]:
    for operation in history:
        action = operation.f.partition("@")[0]  # "get@n1" is a get that is sent to n1
        action = _SYNONYMS.get(action, action)
        if action in ("get", "put", "append"):
            yield _Access(operation, action, operation.key, operation.value, operation.result)
        elif action == "txn":
            yield from _steps_of(operation)


def _steps_of(transaction: Operation) -> Iterator[_Access]:
    """Yield a transaction's writes, and those of its reads that have a result."""
    results = transaction.result if isinstance(transaction.result, tuple) else ()
    for index, (action, key, value) in enumerate(transaction.value):
        if action == "transfer":  # it overwrites two keys with values that are unknown here
            other_key = value[0]
            yield _Access(transaction, "put", key, value=None)
            yield _Access(transaction, "put", other_key, value=None)
        elif action != "get":
            yield _Access(transaction, action, key, value)
        elif index < len(results):
            yield _Access(transaction, action, key, value, results[index])


def _completed_reads(accesses: Sequence[_Access]) -> list[_Access]:
    reads = [access for access in accesses if access.action == "get" and access.operation.outcome == "ok"]
    return sorted(reads, key=lambda read: read.operation.returned or 0)


def _duplicate(read: _Access, writes: Sequence[_Access]) -> Harm | None:
    """Return the harm if a read shows one of its key's `writes` more than once."""
    if any(write.value is None for write in writes):  # an unknown value could contain anything
        return None
    appends = [write for write in writes if write.action == "append" and write.value]
    for write in appends:
        count = read.result_text.count(write.value)
        if count > 1 and _is_unique(write, writes):
            result = _shortened_around(write.value, read.result)
            text = (
                f"{call_of(write.operation)} is the only write of {write.value!r} to that key. "
                f"{_describe_read(read, result)}, which contains it {count} times."
            )
            return Harm(DUPLICATE, text, read.operation, write.operation, write.value, write.key)
    return None


def _missing(read: _Access, writes: Sequence[_Access], reads: Sequence[_Access]) -> Harm | None:
    """Return the harm if a read lacks one of its key's `writes`."""
    missed = [write for write in writes if _is_missed(write, read, writes)]
    if not missed:
        return None

    # Only a unique value can be recognized in later reads.
    unique = [write for write in missed if _is_unique(write, writes)]
    if unique:
        write = unique[0]
        later_reads = [other for other in reads if other.key == read.key and _precedes(read, other)]
        kind = _kind_of_miss(write, later_reads, writes)
    else:
        write = missed[0]
        kind = MISSED_WRITE

    result = readable(read.result, RESULT_MAX)
    text = (
        f"{call_of(write.operation)} completes at {format_ms(write.operation.returned_us)}. "
        f"{_describe_read(read, result)}, without {write.value!r}.{_LATER_READS[kind]}"
    )
    return Harm(kind, text, read.operation, write.operation, write.value, write.key)


def _kind_of_miss(write: _Access, later_reads: Sequence[_Access], writes: Sequence[_Access]) -> str:
    """Tell a stale read from a lost write. Return MISSED_WRITE if no later read decides it."""
    if any(write.value in read.result_text for read in later_reads):
        return STALE_READ
    if any(_is_missed(write, read, writes) for read in later_reads):
        return LOST_WRITE
    return MISSED_WRITE


def _is_unique(write: _Access, writes: Sequence[_Access]) -> bool:
    """Whether no other write contains this one's value, as "11;" contains "1;"."""
    return sum(str(other.value).count(write.value) for other in writes) == 1


def _is_missed(write: _Access, read: _Access, writes: Sequence[_Access]) -> bool:
    """Whether a read lacks an earlier write, although no put can have taken effect between the two."""
    if not write.value or not _precedes(write, read) or write.value in read.result_text:
        return False
    puts = (other for other in writes if other.action == "put" and other is not write)
    return all(_precedes(put, write) or _precedes(read, put) for put in puts)


def _precedes(first: _Access, second: _Access) -> bool:
    """Whether `first` completes before `second` is invoked."""
    return first.operation.outcome == "ok" and (first.operation.returned or 0) < second.operation.invoked


def _shortened_around(value: str, result: object) -> str:
    """Shorten a result only between the occurrences of `value`."""
    parts = str(result).split(value)
    return repr(value.join(cut(part, RESULT_MAX // 3) for part in parts))


def _describe_read(read: _Access, result: str) -> str:
    operation = read.operation
    return (
        f"{operation.client}'s read of {read.key!r}, invoked at {format_ms(operation.invoked_us)}, "
        f"returns {result}"
    )
