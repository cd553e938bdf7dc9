"""Checkers for replica convergence: eventual consistency and strong eventual consistency.

Check eventual consistency (Vogels, 2009) once the faults have healed, no update is in flight, and the
replicas have had time to converge. Strong eventual consistency (Shapiro, Preguica, Baquero and Zawirski,
2011) must hold whenever two replicas have received the same updates.
"""

from collections.abc import Hashable, Iterable, Mapping
from typing import Any, NamedTuple

from labkit.consistency.linearizability.judgement import Contradiction, Judgement, shortened
from labkit.consistency.models import canonical

Observation = tuple[str, Iterable[Hashable], Any]  # replica, updates it has received, its state
MAX_STATES_LISTED = 4


class _ReplicaState(NamedTuple):
    replica: str
    state: Any

    def __str__(self) -> str:
        return f"{self.replica} holds {shortened(self.state)}"


def check_convergence(replicas: Mapping[str, Any], expected: Iterable[Any] | None = None) -> Judgement:
    """Check that all replicas have the same state. If `expected` is given, it must contain that state.

    `expected` lists several states when the outcome of an update is unknown: the update may or may
    not have been applied, but all replicas must agree.
    """
    first: _ReplicaState | None = None
    for replica, state in replicas.items():
        if first is None:
            first = _ReplicaState(replica, state)
        elif canonical(state) != canonical(first.state):
            return _divergence("converged", first, _ReplicaState(replica, state))
    if first is None or expected is None:
        return Judgement("ok", f"converged: {len(replicas)} replicas have the same state")

    allowed = list(expected)
    if canonical(first.state) in [canonical(state) for state in allowed]:
        return Judgement("ok", f"converged: {len(replicas)} replicas have the expected state")

    alternatives = " or ".join(map(shortened, allowed[:MAX_STATES_LISTED]))
    sentence = (
        f"converged to the wrong state: all replicas hold {shortened(first.state)}, expected {alternatives}"
    )
    return Judgement("violation", sentence, Contradiction(sentence))


def check_strong_convergence(observations: Iterable[Observation]) -> Judgement:
    """Check that replicas that received the same updates always had the same state."""
    first_by_updates: dict[frozenset[Hashable], _ReplicaState] = {}
    count = 0
    for replica, received, state in observations:
        count += 1
        current = _ReplicaState(replica, state)
        first = first_by_updates.setdefault(frozenset(received), current)
        if canonical(first.state) != canonical(state):
            return _divergence("strongly convergent after the same updates", first, current)
    return Judgement("ok", f"strongly convergent: {count} observations")


def _divergence(guarantee: str, first: _ReplicaState, second: _ReplicaState) -> Judgement:
    sentence = f"not {guarantee}: {first}, but {second}"
    return Judgement("violation", sentence, Contradiction(sentence))
