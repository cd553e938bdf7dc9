"""Detect assignments to a program's globals, class attributes and function attributes.

The grader reuses a process for the next node only if the last one left no such state (``leftover_state``).

>>> program_globals = {"count": 0}
>>> copies = NamespaceCopies()
>>> copies.add(program_globals)
>>> program_globals["count"] = 1
>>> copies.are_unchanged()
False
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


class NamespaceCopies:
    """Shallow copies of the namespaces of modules, classes and functions, to detect assignments to them."""

    def __init__(self) -> None:
        self._originals: list[Mapping[str, Any]] = []
        self._copies: list[dict[str, Any]] = []  # in the same order, so that one ``==`` compares them all
        self._initially_empty: list[Mapping[str, Any]] = []  # as for most functions; these need no copy

    def add(self, namespace: Mapping[str, Any]) -> None:
        if namespace:
            self._originals.append(namespace)
            self._copies.append(dict(namespace))
        else:
            self._initially_empty.append(namespace)

    def are_unchanged(self) -> bool:
        """Whether all namespaces equal their copies, apart from special names such as ``__init__``."""
        if any(self._initially_empty):
            return False
        if self._originals == self._copies:
            return True
        self._accept_special_names()
        return self._originals == self._copies

    def _accept_special_names(self) -> None:
        """Update the special names in the copies, because those change in normal use.

        A message class replaces its ``__init__`` on first use, and a Flag remembers its combinations.
        """
        for index, current in enumerate(self._originals):
            recorded = self._copies[index]
            if current != recorded:
                special_names = current.keys() - ordinary_names(current).keys()
                special_values = {name: current[name] for name in special_names}
                self._copies[index] = special_values | ordinary_names(recorded)


def ordinary_names(holder: Mapping[str, Any]) -> dict[str, Any]:
    """Copy a namespace without its *special* names, such as ``__init__`` and an Enum's ``_member_map_``."""
    return {
        name: value for name, value in holder.items() if not (len(name) > 2 and name[0] == name[-1] == "_")
    }
