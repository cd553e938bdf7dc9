"""Detect whether a student's node has changed its program's global state.

Forking is slow, so the grader runs one node after another in the same process. That is only correct if the
earlier node has left nothing behind, in a global, a class attribute, a closure or a default argument:

>>> program_globals = {"seen": []}
>>> state = LeftoverState(program_globals)
>>> state.prepare_reuse()
True
>>> program_globals["seen"].append("n1")
>>> state.prepare_reuse()
False

To be safe, an object that cannot be inspected, such as a NumPy array or an iterator, counts as changed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from grading.untrusted.leftover_baseline import record_baseline
from grading.untrusted.leftover_types import (
    STATELESS_TYPES,
)


class LeftoverState:
    """A record of a program's global state, which is everything outside its node instances."""

    def __init__(self, names: Mapping[str, Any]) -> None:
        """Record everything that is reachable from `names`, the program's globals."""
        self._baseline = record_baseline(names)

    def prepare_reuse(self) -> bool:
        """Empty the program's function caches, and return whether its global state is now as recorded.

        Do not call this while a node is running.
        """
        return self._clear_caches() and self._is_unchanged()

    def _clear_caches(self) -> bool:
        """Empty the caches. Stop and return False at one whose result a node may have modified."""
        for function in self._baseline.cached_functions:
            # labkit puts a ``CachedFunction`` between the cache and the function, to collect mutable results.
            mutable_results = function.__wrapped__.results
            if mutable_results:
                return False
            function.cache_clear()
        return True

    def _is_unchanged(self) -> bool:
        references = self._baseline.references
        if references is None:  # some object cannot be inspected
            return False
        try:
            return references.are_unchanged() and self._baseline.namespaces.are_unchanged()
        except Exception:  # a name now refers to an object whose ``==`` raises
            return False


# Released names.
Remains = LeftoverState
FIXED = STATELESS_TYPES
