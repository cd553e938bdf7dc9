"""Identify a failure's *subjects*: the nodes, operations and values (such as keys) that it is about.

To choose which steps to show, a failure report looks for these values in messages and node states.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from labkit.nodes.counterexample_summary import names_in, naming
from labkit.nodes.facts import Violation
from labkit.nodes.history import Operation
from labkit.nodes.message import is_message
from labkit.runs.runtime import Runtime
from labkit.state.conflicts import Mark
from labkit.state.text import readable

NOTHING: frozenset[Any] = frozenset()
COLLECTIONS = (dict, list, tuple, set, frozenset)
WORD_MAX = 16
"""Strings up to this length match only as whole words, so that "c1-1" does not match "c1-12"."""
STORED_MAX = 400
"""A value under a key is compared by a text of at most this length."""


class Subjects:
    """The nodes, operations and values that a failure concerns.

    They come from the violation's ``about`` field. If that field is empty, they are parsed from the
    violation's message.
    """

    def __init__(self, run: Runtime, violation: Violation) -> None:
        ids, about = run.trace.nodes, [one for one in violation.about if not isinstance(one, Mark)]
        self.nodes = [one for one in about if isinstance(one, str) and one in ids]
        self.nodes = self.nodes or _mentioned(ids, violation.what)
        self.marked_rows = [mark.row for mark in violation.marks]
        self.is_safety, self.what = violation.safety, violation.what
        self.operations = [one for one in about if isinstance(one, Operation)]
        values = (
            [one for one in about if not isinstance(one, Operation)] if about else _quoted(violation.what)
        )
        self.values = [one for one in values if one not in ids and one is not None]
        self._wanted = frozenset(self.values)
        self._texts = {one: naming([one]) for one in self.values if isinstance(one, str) and len(one) > 2}
        self._counters = _request_counters(run)
        self._known: dict[int, tuple[Any, frozenset[Any]]] = {}

    def keep(self, values: Iterable[Any]) -> None:
        """Restrict the subject values to `values`."""
        self._wanted = frozenset(values)
        self.values = [one for one in self.values if one in self._wanted]
        self._texts = {one: pattern for one, pattern in self._texts.items() if one in self._wanted}
        self._known.clear()

    def within(self, value: Any) -> frozenset[Any]:
        """Return the subject values that occur anywhere in `value`."""
        kind = type(value)
        if not self._wanted or kind in (bool, float):
            return NOTHING
        if kind is str:
            parts = ((one, pattern) for one, pattern in self._texts.items() if one in value)
            found = (one for one, pattern in parts if len(one) > WORD_MAX or pattern.search(value))
            return frozenset((value,) if value in self._wanted else found)
        if kind in (int, bytes):
            return self._wanted.intersection((value,))
        if id(value) not in self._known:
            self._known[id(value)] = value, self._search(value)  # holding the value keeps its id unique
        return self._known[id(value)][1]

    def held_in(self, state: Mapping[str, Any]) -> dict[str, frozenset[Any]]:
        """Map each attribute name to the subject values that the attribute contains.

        Integer attributes are skipped, because they are usually unrelated counters.
        """
        found = ((name, self.within(value)) for name, value in state.items() if type(value) is not int)
        return {name: values for name, values in found if values}

    def _search(self, value: Any) -> frozenset[Any]:
        if is_message(value):
            parts: Any = [
                getattr(value, name) for name in value.__message_fields__ if name not in self._counters
            ]
        elif isinstance(value, dict):
            parts = [*value, *value.values()]
        elif isinstance(value, COLLECTIONS):
            parts = value
        elif isinstance(value, Operation):
            parts = [value.key, value.value]
        else:
            return NOTHING
        if type(value) is tuple and any(type(one) is tuple and one == value for one in self.values):
            return frozenset((value,))
        if set(map(type, parts)) <= {int}:
            return self._wanted.intersection(parts)
        return NOTHING.union(*map(self.within, parts))


def _mentioned(ids: Iterable[str], what: str) -> list[str]:
    """Return the node ids that occur in the message `what` as whole words, in order of occurrence."""
    matches = (re.search(rf"(?<![\w@]){re.escape(id)}(?![\w@]|[.:/-]\w)", what) for id in ids)
    return [id for _, id in sorted((found.start(), found[0]) for found in matches if found)]


class Mentions:
    """Finds the keys and values of the failing operations, and the strings that the failure message quotes.

    Unlike ``Subjects.within``, this also looks inside longer strings, such as the result of several appends,
    and it notices when the value that is stored under a key changes.
    """

    def __init__(self, subjects: Subjects) -> None:
        given = [(operation.key, operation.value) for operation in subjects.operations]
        words = set(strings_in((*given, *subjects.values, *_quoted(subjects.what)))) - {""}
        self._words = frozenset(words)
        any_word = "|".join(map(re.escape, sorted(words, key=lambda word: (-len(word), word)))) or "(?!)"
        self._pattern = re.compile(rf"(?<!\w)({any_word})(?:(?<=\W)|(?!\w))")
        self._known: dict[int, tuple[Any, frozenset[Any]]] = {}

    def within(self, value: Any) -> frozenset[Any]:
        """Return the mentions in `value`, as words, or as (key, the value under that key)."""
        if not isinstance(value, (str, *COLLECTIONS)) and not is_message(value):
            return NOTHING
        if id(value) not in self._known:
            self._known[id(value)] = value, self._search(value)  # holding the value keeps its id unique
        return self._known[id(value)][1]

    def _search(self, value: Any) -> frozenset[Any]:
        if isinstance(value, str):
            return frozenset(self._pattern.findall(value))
        if isinstance(value, dict):
            stored = {(key, readable(value[key], STORED_MAX)) for key in self._words if key in value}
            return NOTHING.union(stored, *map(self.within, value), *map(self.within, value.values()))
        if is_message(value):
            value = [getattr(value, name) for name in value.__message_fields__]
        elif type(value) is tuple and len(value) == 2 and type(value[0]) is str and value[0] in self._words:
            return frozenset(((value[0], readable(value[1], STORED_MAX)),))
        return NOTHING.union(*map(self.within, value))


def strings_in(value: Any) -> Iterator[str]:
    """Yield the strings in nested tuples."""
    if type(value) is str:
        yield value
    elif type(value) is tuple:
        for part in value:
            yield from strings_in(part)


def _quoted(what: str) -> list[Any]:
    values: list[Any] = []
    for name in names_in(what):
        if not name.startswith("("):
            values.append(name)
            continue
        with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
            if type(value := ast.literal_eval(name)) in (tuple, str):
                values += {value}
    return values


def _request_counters(run: Runtime) -> frozenset[str]:
    """Guess the fields that hold request numbers, so that request 39 is not mistaken for the key 39."""
    clients, names = set(run.system.client_ids), set[str]()
    for _, kind, node, _, data, _ in run.trace.rows[:2_000]:
        if kind == "send" and node in clients and is_message(data):
            names.update(name for name in data.__message_fields__ if type(getattr(data, name)) is int)
    return frozenset(names - {"key", "value"})
