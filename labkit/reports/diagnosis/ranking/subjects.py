"""Identify a failure's subjects, and search messages and node states for its subject values.

For the failure message "n2 lost 'c1-3'":

    subjects.nodes                                        # ["n2"]
    subjects.values                                       # ["c1-3"]
    subjects.held_in({"log": ["c1-3"], "role": "leader"}) # {"log": {"c1-3"}}
"""

import ast
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain import is_message
from labkit.reports.counterexample_summary import values_mentioned_in, whole_word_pattern
from labkit.runs.runtime import Runtime
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.conflicts import Mark

SAMPLED_ROWS = 2_000
"""How much of a trace is read to guess which message fields hold request numbers."""

NO_VALUES: frozenset[Any] = frozenset()
"""The result of a search that finds no value."""
COLLECTIONS = (dict, FrozenDict, list, tuple, set, frozenset)
WORD_MAX = 16
"""Strings up to this length match only as whole words, so that "c1-1" does not match "c1-12"."""
SUBSTRING_MIN = 3
"""A shorter string is not searched for inside other strings."""

SearchCache = dict[int, tuple[Any, frozenset[Any]]]
"""Maps ``id(value)`` to the value and the result of searching it. Holding the value keeps its id unique."""


class Subjects:
    """The nodes, operations and values that a failure concerns.

    They come from the violation's ``about`` field. If that field is empty, they are parsed from the
    violation's message.
    """

    def __init__(self, run: Runtime, violation: Violation) -> None:
        self.failure_message = violation.what
        self.is_safety = violation.safety
        """Whether something wrong happened, as opposed to a lack of progress."""
        self.nodes = _subject_nodes(violation, run.trace.nodes)
        self.marked_rows = [mark.row for mark in violation.marks]
        """The trace indexes at which the conflicting values were set, where known."""
        self.operations = [subject for subject in violation.about if isinstance(subject, Operation)]
        self._matcher = ValueMatcher(
            _subject_values(violation, run.trace.nodes), ignored_fields=_request_counters(run)
        )

    @property
    def values(self) -> list[Any]:
        return self._matcher.values

    def restrict_to(self, values: Iterable[Any]) -> None:
        allowed = frozenset(values)
        kept = [value for value in self.values if value in allowed]
        self._matcher = ValueMatcher(kept, self._matcher.ignored_fields)

    def within(self, value: Any) -> frozenset[Any]:
        """Return the subject values that occur anywhere in `value`."""
        return self._matcher.within(value)

    def held_in(self, state: Mapping[str, Any]) -> dict[str, frozenset[Any]]:
        """Map each attribute name to the subject values that the attribute contains.

        Integer attributes are skipped, because they are usually unrelated counters.
        """
        matches = ((name, self.within(value)) for name, value in state.items() if type(value) is not int)
        return {name: values for name, values in matches if values}


def _subject_nodes(violation: Violation, nodes: Collection[str]) -> list[str]:
    named = [subject for subject in violation.about if isinstance(subject, str) and subject in nodes]
    return named or _mentioned_nodes(nodes, violation.what)


def _subject_values(violation: Violation, nodes: Collection[str]) -> list[Any]:
    """Return the subjects other than nodes, operations and ``Mark``s, which point into a node's state."""
    subjects = [subject for subject in violation.about if not isinstance(subject, Mark)]
    if subjects:
        values = [subject for subject in subjects if not isinstance(subject, Operation)]
    else:
        values = quoted_values(violation.what)
    return [value for value in values if value not in nodes and value is not None]


def _mentioned_nodes(nodes: Iterable[str], message: str) -> list[str]:
    """Return the node ids that occur in `message` as whole words, in order of occurrence."""
    occurrences = []
    for node in nodes:
        whole_word = rf"(?<![\w@]){re.escape(node)}(?![\w@]|[.:/-]\w)"  # not "get@n1" or "c1-2"
        if match := re.search(whole_word, message):
            occurrences.append((match.start(), match[0]))
    return [node for _, node in sorted(occurrences)]


def strings_in(value: Any) -> Iterator[str]:
    """Yield the strings in nested tuples."""
    if type(value) is str:
        yield value
    elif type(value) is tuple:
        for part in value:
            yield from strings_in(part)


def quoted_values(message: str) -> list[Any]:
    """Return the strings and tuples that a failure message quotes."""
    values: list[Any] = []
    for name in values_mentioned_in(message):
        if not name.startswith("("):
            values.append(name)
            continue
        with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
            value = ast.literal_eval(name)
            if type(value) in (tuple, str):
                hash(value)  # raises TypeError for a tuple that a set could not hold
                values.append(value)
    return values


def _request_counters(run: Runtime) -> frozenset[str]:
    """Guess the fields that hold request numbers, so that request 39 is not mistaken for the key 39.

    The guess is every integer field in a client's messages, except ``key`` and ``value``.
    """
    clients = set(run.system.client_ids)
    names = set[str]()
    for _, kind, node, _, data, _ in run.trace.rows[:SAMPLED_ROWS]:
        if kind == "send" and node in clients and is_message(data):
            names.update(name for name in data.__message_fields__ if type(getattr(data, name)) is int)
    return frozenset(names - {"key", "value"})


class ValueMatcher:
    """Finds `values` at any depth, except in the `ignored_fields` of messages.

    >>> matcher = ValueMatcher(["c1-3"], ignored_fields=frozenset())
    >>> matcher.within({"log": [("put", "x", "c1-3")]})
    frozenset({'c1-3'})
    >>> matcher.within("c1-31")
    frozenset()
    """

    def __init__(self, values: list[Any], ignored_fields: frozenset[str]) -> None:
        self.values = values
        self.ignored_fields = ignored_fields
        self._value_set = frozenset(self.values)
        strings = [value for value in self.values if isinstance(value, str)]
        self._word_patterns = {
            word: whole_word_pattern([word]) for word in strings if len(word) >= SUBSTRING_MIN
        }
        self._cache: SearchCache = {}

    def within(self, value: Any) -> frozenset[Any]:
        """Return the wanted values that occur anywhere in `value`."""
        kind = type(value)
        if not self._value_set or kind in (bool, float):
            return NO_VALUES
        if kind is str:
            return self._within_string(value)
        if kind in (int, bytes):
            return self._value_set.intersection((value,))

        if id(value) not in self._cache:
            self._cache[id(value)] = value, self._search(value)
        _, matches = self._cache[id(value)]
        return matches

    def _within_string(self, text: str) -> frozenset[str]:
        if text in self._value_set:
            return frozenset((text,))
        matches = []
        for word, whole_word in self._word_patterns.items():
            if word in text and (len(word) > WORD_MAX or whole_word.search(text)):
                matches.append(word)
        return frozenset(matches)

    def _search(self, value: Any) -> frozenset[Any]:
        if type(value) is tuple and self._is_wanted_tuple(value):
            return frozenset((value,))
        parts = self._parts_of(value)
        has_only_integers = set(map(type, parts)) <= {int}
        if has_only_integers:  # a shortcut with the same result
            return self._value_set.intersection(parts)
        return NO_VALUES.union(*map(self.within, parts))

    def _is_wanted_tuple(self, value: tuple[Any, ...]) -> bool:
        """Compare by equality, because `value` may be unhashable."""
        return any(type(wanted) is tuple and wanted == value for wanted in self.values)

    def _parts_of(self, value: Any) -> Collection[Any]:
        if is_message(value):
            fields = [name for name in value.__message_fields__ if name not in self.ignored_fields]
            return [getattr(value, name) for name in fields]
        if isinstance(value, dict | FrozenDict):
            return [*value, *value.values()]
        if isinstance(value, COLLECTIONS):
            return value
        if isinstance(value, Operation):
            return [value.key, value.value]
        return ()
