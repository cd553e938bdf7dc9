"""Index the appends and reads of list-append transactions, for `transactions`.

A transaction is a sequence of steps, such as ``("append", "x", 3)`` and then ``("r", "x", (1, 2, 3))``. The
*external* part of this read is (1, 2): the version of x that other transactions produced. No value is
appended to a list twice, so each element identifies its writer.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import CannotJudge
from labkit.consistency.transaction_steps import steps_of
from labkit.nodes.history import Operation

Version = tuple[Any, ...]
"""One version of a list."""


class Read(NamedTuple):
    """One read: the transaction `reader` read `key` and got the list `result`."""

    reader: Operation
    key: Any
    external: Version
    """`result` without the reader's own appends at its end. If it does not end with them, all of `result`."""
    result: Version
    own_count: int
    """The number of values that the reader had itself appended to the key before this read."""

    @property
    def ends_with_own_appends(self) -> bool:
        """Whether `result` ends with the reader's earlier appends, so that `external` omits them."""
        return len(self.external) + self.own_count == len(self.result)

    def __str__(self) -> str:
        return f"T{self.reader.id + 1} read {shortened(list(self.result))} in {self.key}"


class AppendIndex:
    """Who appended and who read each value. The constructor raises `CannotJudge` for a malformed history.

    - ``writers[key, value]``: the transaction that appended the value, whether or not it committed.
    - ``appended[operation id, key]``: the values that a transaction appended to the key, in order.
    - ``reads``: all reads of the acknowledged transactions.
    - ``longest_read[key]``: the read with the longest external part, which reveals the order of the appends.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self.writers: dict[tuple[Any, Any], Operation] = {}
        self.appended: dict[tuple[int, Any], list[Any]] = defaultdict(list)
        self.reads: list[Read] = []
        for operation in operations:
            self._record_steps(operation)

        self.longest_read: dict[Any, Read] = {}
        for read in self.reads:
            longest = self.longest_read.get(read.key)
            if longest is None or len(read.external) > len(longest.external):
                self.longest_read[read.key] = read

    def _record_steps(self, operation: Operation) -> None:
        is_acknowledged = operation.outcome == "ok"
        for action, key, value in steps_of(operation):
            own_appends = self.appended[operation.id, key]
            if action == "append":
                if (key, value) in self.writers:
                    raise CannotJudge(f"{value!r} is appended to {key} twice; appended values must be unique")
                self.writers[key, value] = operation
                own_appends.append(value)
            elif is_acknowledged:
                self.reads.append(_make_read(operation, key, tuple(value or ()), own_appends))

    def is_prefix(self, read: Read) -> bool:
        """Whether the read saw a prefix of its key's longest known version."""
        return read.external == self.longest_read[read.key].external[: len(read.external)]


def _make_read(reader: Operation, key: Any, result: Version, own_appends: list[Any]) -> Read:
    external_count = len(result) - len(own_appends)
    ends_with_own_appends = external_count >= 0 and result[external_count:] == tuple(own_appends)
    external = result[:external_count] if ends_with_own_appends else result
    return Read(reader, key, external, result, len(own_appends))
