"""Checkers for replica convergence: eventual consistency and strong eventual consistency.

Check eventual consistency (Vogels, 2009) once the faults have healed, no update is in flight, and the
replicas have had time to converge. Strong eventual consistency (Shapiro, Preguica, Baquero and Zawirski,
2011) must hold whenever two replicas have received the same updates.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from typing import Any

from labkit.consistency.linearizability.judgement import Contradiction, Judgement, shortened
from labkit.consistency.models import canonical

Observation = tuple[str, Iterable[Hashable], Any]  # replica, updates it has received, its state


def check_convergence(replicas: Mapping[str, Any], expected: Iterable[Any] | None = None) -> Judgement:
    """Check that all replicas have the same state. If `expected` is given, it must contain that state.

    `expected` lists several states when the outcome of an update is unknown: the update may or may
    not have been applied, but all replicas must agree.
    """
    first: tuple[str, Any] | None = None
    for replica, state in replicas.items():
        if first is not None and canonical(state) != canonical(first[1]):
            return _differ("converged", first, (replica, state))
        first = first or (replica, state)
    if first is None or expected is None:
        return Judgement("ok", f"converged: {len(replicas)} replicas have the same state")
    allowed = list(expected)
    if canonical(first[1]) in [canonical(state) for state in allowed]:
        return Judgement("ok", f"converged: {len(replicas)} replicas have the expected state")
    sentence = (
        f"converged to the wrong state: all replicas hold {shortened(first[1])}, "
        f"expected {' or '.join(map(shortened, allowed[:4]))}"
    )
    return Judgement("violation", sentence, Contradiction(sentence))


def check_strong_convergence(observations: Iterable[Observation]) -> Judgement:
    """Check that replicas that received the same updates always had the same state."""
    states: dict[Any, tuple[str, Any]] = {}
    count = 0
    for replica, received, state in observations:
        count += 1
        other = states.setdefault(frozenset(received), (replica, state))
        if canonical(other[1]) != canonical(state):
            return _differ("strongly convergent after the same updates", other, (replica, state))
    return Judgement("ok", f"strongly convergent: {count} observations")


def _differ(level: str, one: tuple[str, Any], two: tuple[str, Any]) -> Judgement:
    sentence = f"not {level}: {one[0]} holds {shortened(one[1])}, but {two[0]} holds {shortened(two[1])}"
    return Judgement("violation", sentence, Contradiction(sentence))
