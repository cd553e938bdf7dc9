"""Find the steps that wrote a lost or repeated append, so that a report shows more than the final read."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from given import ApplyReport, GroupId, group_of

from labkit import NodeId, Operation
from labkit.testing import Mark

Rows = Sequence[tuple[Any, ...]]


def wrong_appends(history: Sequence[Operation]) -> Iterator[tuple[str, str]]:
    """Yield (key, word) for each append that a read shows twice, or misses although it had completed.

    `history` comes from ``as_list_appends``.
    """
    completed = [one for one in history if one.outcome == "ok"]
    for reader in completed:
        earlier = [one for one in completed if one.returned is not None and one.returned < reader.invoked]
        appends = [(key, word) for one in earlier for f, key, word in one.value if f == "append"]
        reads = {key: Counter(words) for f, key, words in reader.result if f == "r"}
        for key, counts in reads.items():
            yield from ((key, word) for word, count in counts.items() if count > 1)
        yield from ((key, word) for key, word in appends if key in reads and word not in reads[key])


def steps_of_append(rows: Rows, key: str, word: str) -> list[Mark]:
    """Name the write that added `word` to `key`, and the next one that repeated or removed it."""
    marks: list[Mark] = []
    previous_count = 0
    for row, server, value in _writes(rows, key):
        count = value.split().count(word)
        if count > previous_count:
            again = " again" if marks else ""
            marks.append(Mark(server, row=row, claim=f"{server} appended {word!r} to {key!r}{again}"))
        elif count < previous_count:
            marks.append(Mark(server, row=row, claim=f"{server} wrote {key!r} without {word!r}"))
        previous_count = count
    return marks[:2]


def _writes(rows: Rows, key: str) -> Iterator[tuple[int, NodeId, str]]:
    """Yield (row, server, value) for each write to `key`, at the first replica that applied it."""
    applied: set[tuple[GroupId, int]] = set()
    for row, (_, kind, server, _, data, _) in enumerate(rows):
        if kind != "fact" or type(report := data[1]) is not ApplyReport:
            continue
        entry = group_of(server), report.index
        if entry not in applied:
            applied.add(entry)
            yield from ((row, server, str(change.value)) for change in report.changes if change.key == key)
