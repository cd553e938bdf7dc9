"""Choose the *leftovers* that best explain a run that stopped making progress.

A leftover is an entry that has stayed in a server's state for long. A correct program has some too, such as
its data. ``locks['b']`` is a good clue if locks are usually removed, if a *stuck* (unsuccessful) operation
has the key 'b', and if the handler that ignores that operation tests ``request.key not in self.locks``.
"""

from __future__ import annotations

from collections.abc import Collection

from labkit.diagnosis.leftovers import Leftover
from labkit.diagnosis.stall_context import StallContext, mentions_any

LEFTOVERS_SHOWN = 3

# Heuristic scores. The leftovers with the highest sums are shown.
TESTED_BY_HANDLER = 2
HAS_STUCK_KEY = 1


def best_leftovers(context: StallContext, tested_names: Collection[str]) -> list[Leftover]:
    """Return the leftovers with the highest scores, at most one for each attribute.

    `tested_names` has the words in the handlers' conditions, such as "locks" in the module's example.
    """
    candidates = [
        leftover for leftover in context.leftovers if _is_worth_showing(leftover, context, tested_names)
    ]
    candidates.sort(key=lambda leftover: -_score_leftover(leftover, context, tested_names))
    best: dict[str, Leftover] = {}
    for leftover in candidates:
        if not any(leftover.entry.overlaps(shown.entry) for shown in best.values()):
            best.setdefault(leftover.entry.attribute, leftover)
    return list(best.values())[:LEFTOVERS_SHOWN]


def _is_worth_showing(leftover: Leftover, context: StallContext, tested_names: Collection[str]) -> bool:
    entry = leftover.entry
    is_flag = entry.value is True and entry.is_attribute
    if is_flag and entry.attribute not in tested_names:
        return False  # a flag such as "ready" is also true in a healthy server
    # An *unusual* leftover is of a kind that the program normally removes. A server with one is *blocked*.
    if context.blocked_servers:
        return leftover.is_unusual
    # No leftover is unusual, so fall back on weaker evidence.
    has_never_changed = leftover.added_in is leftover.last_changed_in
    return _has_stuck_key(leftover, context) and has_never_changed


def _score_leftover(leftover: Leftover, context: StallContext, tested_names: Collection[str]) -> int:
    nesting_depth = len(leftover.entry.pattern)
    score = -nesting_depth
    if leftover.entry.attribute in tested_names:
        score += TESTED_BY_HANDLER
    if _has_stuck_key(leftover, context):
        score += HAS_STUCK_KEY
    return score


def _has_stuck_key(leftover: Leftover, context: StallContext) -> bool:
    return mentions_any((leftover.entry.key, leftover.entry.value), context.stuck_keys)
