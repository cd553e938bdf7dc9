"""Fast linearizability check for logs and for key-value stores with append, when values are unique.

A read reveals the order of all the writes that it contains. For example, a read of "abc" shows that put("a"),
append("b") and append("c") took effect in that order, with no other write in between. Such a sequence is a
chain. The check has three steps:

1. Split each read into *tokens*, the individual values that were written.
2. Group the reads by their *root*, the put or initial value that they start with. The longest read of a group
   gives the chain, and every other read of the group must be a prefix of it.
3. Let `zones.check_chains` decide whether the chains can be ordered consistently with real time.

Steps 1 and 2 take one pass over the values read. A log's tokens are its entries. A string can be split
unambiguously if no written string is a prefix of another, because at most one then matches at each position.
The check raises `NotApplicable` if there is such a prefix, a duplicate value, a delete or a compare-and-set.
"""

from collections.abc import Iterable, Sequence
from itertools import accumulate, pairwise
from typing import Any

from labkit.consistency.linearizability.chains import READS, WRITES, NotApplicable
from labkit.consistency.linearizability.zones import BEFORE_ALL, ChainConflict, Value, check_chains
from labkit.consistency.models import canonical
from labkit.nodes.history import Operation

Token = Any
"""One written value, in hashable form."""
SplitRead = tuple[list[Token], Operation]
"""A read, as (the appended tokens that it saw after its root, the operation)."""
INITIAL_TOKEN: Token = None
"""The root of the strings that do not start with a put."""


def conflict_of_log(operations: Sequence[Operation], initial: tuple[Any, ...]) -> list[Operation]:
    """Return conflicting operations, or [] if the log is linearizable."""
    values = _written_values(operations)
    initial_tokens = [canonical(entry) for entry in initial]
    try:
        reads = [(_entries(op), op) for op in operations if op.f in READS]
        for tokens, op in reads:
            if tokens[: len(initial_tokens)] != initial_tokens:
                raise ChainConflict(op)

        root = Value(BEFORE_ALL)  # the initial value, with an imaginary write before the history
        _add_chain(root, [(tokens[len(initial_tokens) :], op) for tokens, op in reads], values)
        check_chains([root, *values.values()])
    except ChainConflict as contradiction:
        return contradiction.operations
    return []


def _entries(read: Operation) -> list[Token]:
    if not isinstance(read.result, list | tuple):
        raise ChainConflict(read)
    return list(map(canonical, read.result))


def conflict_of_strings(operations: Sequence[Operation], initial: Any) -> list[Operation]:
    """Return conflicting operations, or [] if the gets, puts and appends are linearizable."""
    values = _written_values(operations)
    tokenizer = _Tokenizer(values, initial)
    try:
        reads_by_root: dict[Token, list[Operation]] = {}
        for op in operations:
            if op.f in READS:
                reads_by_root.setdefault(tokenizer.root(op), []).append(op)

        roots = {token: value for token, value in values.items() if value.writer.f in WRITES}
        roots[INITIAL_TOKEN] = Value(BEFORE_ALL)
        for token, reads in reads_by_root.items():
            _add_chain(roots[token], tokenizer.split_all(token, reads), values)
        check_chains([*values.values(), roots[INITIAL_TOKEN]])
    except ChainConflict as contradiction:
        return contradiction.operations
    return []


def conflict_with_lengths(operations: Sequence[Operation], initial: Any) -> list[Operation]:
    """Return operations that conflict whatever lengths the appends returned. Leave the rest to the search."""
    if conflicting := conflict_of_strings(operations, initial):
        return conflicting
    raise NotApplicable


def _written_values(operations: Sequence[Operation]) -> dict[Token, Value]:
    """Map each written token to its `Value`, a link that is not yet part of a chain."""
    values: dict[Token, Value] = {}
    for op in operations:
        if op.f in READS:
            continue
        token = canonical(op.value)
        if token in values or op.f not in WRITES | {"append"}:
            raise NotApplicable
        values[token] = Value(op)
    return values


def _add_chain(root: Value, reads: list[SplitRead], values: dict[Token, Value]) -> None:
    """Link the values of the longest read into a chain, and attach each read to the last value it saw."""
    if not reads:
        return
    longest_tokens, longest_read = max(reads, key=lambda read: len(read[0]))
    chain = [root]
    for token in longest_tokens:
        value = values.get(token)
        if value is None or value.writer.f != "append":  # nobody appended this token
            raise ChainConflict(longest_read)
        if value.revealed_by is not None:  # one append shows up in two places
            raise ChainConflict(longest_read, value.revealed_by)
        value.revealed_by = longest_read
        value.link_after(chain[-1])
        chain.append(value)

    for tokens, read in reads:
        if longest_tokens[: len(tokens)] != tokens:
            raise ChainConflict(longest_read, read)
        chain[len(tokens)].add_read(read)


def find_prefix(texts: Iterable[str]) -> tuple[str, str] | None:
    """Return two of the strings such that the first is a prefix of the second, or None."""
    # In sorted order, a string that is a prefix of any other is also a prefix of the next one.
    return next((pair for pair in pairwise(sorted(texts)) if pair[1].startswith(pair[0])), None)


class _Tokenizer:
    """Splits each string that was read into tokens."""

    def __init__(self, values: dict[Token, Value], initial: Any) -> None:
        self.values = values
        self.initial = initial

        if find_prefix(self._strings(initial)):
            raise NotApplicable
        self.token_lengths = sorted({len(text) for text in values})

    def _strings(self, initial: Any) -> list[str]:
        """Return all written strings, and the initial one. Raise `NotApplicable` for any other value."""
        texts = list(self.values)
        if initial:
            texts.append(initial)
        if not all(isinstance(text, str) and text for text in texts) or initial is False:
            raise NotApplicable
        return texts

    def root(self, read: Operation) -> Token:
        """Return the token of the put that the read begins with, or else `INITIAL_TOKEN`."""
        text = read.result
        if canonical(text) == canonical(self.initial):
            return INITIAL_TOKEN
        if not isinstance(text, str) or not text:
            raise ChainConflict(read)
        if self.initial and text.startswith(self.initial):
            return INITIAL_TOKEN

        token = self._token_at(text, position=0)
        if not token:
            raise ChainConflict(read)
        if self.values[token].writer.f in WRITES:
            return token

        # The read begins with an append, which is possible only if the initial value is empty.
        if self.initial:
            raise ChainConflict(read)
        return INITIAL_TOKEN

    def split_all(self, root: Token, reads: list[Operation]) -> list[SplitRead]:
        """Return (appended tokens, read) for each read. Every read must be a prefix of the longest read."""
        longest = max(reads, key=lambda read: len(read.result or ""))
        longest_text = longest.result or ""
        root_text = self.initial if root is INITIAL_TOKEN else root
        start = len(root_text or "")
        tokens = self._split(longest, start)

        # A shorter read must end between tokens. After the root "a", the tokens "bb" and "c" allow the
        # lengths 1, 3 and 4, which stand for 0, 1 and 2 tokens.
        boundaries = accumulate(map(len, tokens), initial=start)
        token_count_at = {position: count for count, position in enumerate(boundaries)}
        split_reads = []
        for read in reads:
            text = read.result or ""
            if not longest_text.startswith(text) or len(text) not in token_count_at:
                raise ChainConflict(longest, read)
            count = token_count_at[len(text)]
            split_reads.append((tokens[:count], read))
        return split_reads

    def _split(self, read: Operation, position: int) -> list[str]:
        """Split the string that was read into tokens, starting at `position`."""
        text = read.result or ""
        tokens = []
        while position < len(text):
            token = self._token_at(text, position)
            if not token:
                raise ChainConflict(read)
            tokens.append(token)
            position += len(token)
        return tokens

    def _token_at(self, text: str, position: int) -> str:
        """Return the written string that matches at this position, or "" if none does."""
        for length in self.token_lengths:
            candidate = text[position : position + length]
            if candidate in self.values:
                return candidate
        return ""
