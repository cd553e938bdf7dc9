"""Byzantine fault injection: make a correct node stay silent, lie, equivocate or replay messages.

The learner's node runs unchanged, and a wrapper alters its outgoing messages. A protocol's fault tolerance
can therefore be tested without writing a separate faulty implementation. The adversary is random: it knows
the message types and node ids, but not the protocol's weak points, and it cannot forge a message's sender.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, cast

from labkit import NodeId
from labkit.testing import Effect, Handle, Program, Stream, corrupted

TAMPER_RATE = 0.5
"""The probability that a Byzantine node tampers with a send."""


class Byzantine:
    """Wraps `program` so that some nodes are Byzantine, as in ``Byzantine(program, {"n3": "lying"})``.

    ``silent`` sends nothing. ``lying`` corrupts a field of a message in the same way for all recipients, and
    ``equivocating`` corrupts each recipient's copy independently. ``replaying`` resends old messages.
    """

    def __init__(self, program: Program, behaviours: Mapping[NodeId, str]) -> None:
        unknown = [name for name in behaviours.values() if name not in _BEHAVIOURS]
        if unknown:
            known = ", ".join(sorted(_BEHAVIOURS))
            raise ValueError(f"unknown behaviour {unknown[0]!r}; use one of {known}")
        self._program = program
        self._behaviours = dict(behaviours)
        self.classes: Mapping[str, type] = program.classes

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return the node's handle, wrapped if the node is Byzantine."""
        correct = self._program.handle(role, id, peers, system, seed)
        behaviour = self._behaviours.get(id)
        if behaviour is None:
            return correct
        adversary = _BEHAVIOURS[behaviour](Stream(seed, f"{id} lies"), tuple(system))
        return cast(Handle, _ByzantineHandle(correct, adversary))

    def call(self, function: str, *given: Any) -> Any:
        """Call the named top-level function of the program. Its result is never altered."""
        return self._program.call(function, *given)


class _ByzantineHandle:
    """A handle wrapper that passes each ``send`` effect through a Byzantine behaviour.

    A "fault" effect only adds to the run's count of faults.
    """

    def __init__(self, correct: Handle, behaviour: _Behaviour) -> None:
        self._correct = correct
        self._behaviour = behaviour

    def start(self, *arguments: Any) -> list[Effect]:
        return self._behaviour.tamper(self._correct.start(*arguments))

    def deliver(self, *arguments: Any) -> list[Effect]:
        return self._behaviour.tamper(self._correct.deliver(*arguments))

    def fire(self, *arguments: Any) -> list[Effect]:
        return self._behaviour.tamper(self._correct.fire(*arguments))

    def invoke(self, *arguments: Any) -> list[Effect]:
        return self._behaviour.tamper(self._correct.invoke(*arguments))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._correct, name)  # the other methods run no handler


@dataclass
class _Behaviour(ABC):
    """One node's way of misbehaving."""

    rng: Stream
    member_ids: tuple[NodeId, ...]

    def tamper(self, effects: list[Effect]) -> list[Effect]:
        """Rewrite the effects of one handler call."""
        changed: list[Effect] = []
        for effect in effects:
            if effect[0] == "send":
                _, peer, message = effect
                changed += self.send(peer, message)
            elif effect[0] != "fact":  # do not check invariants against a Byzantine node's claims
                changed.append(effect)
        return changed

    @abstractmethod
    def send(self, peer: NodeId, message: Any) -> list[Effect]:
        """Return the effects that replace a correct send."""

    def maybe_corrupted(self, message: Any) -> Any:
        return corrupted(message, self.rng, self.member_ids) if self.rng.chance(TAMPER_RATE) else message


class _Silent(_Behaviour):
    def send(self, peer: NodeId, message: Any) -> list[Effect]:
        return [("fault", "byzantine: silent")]


@dataclass
class _Lying(_Behaviour):
    versions: dict[Any, Any] = field(default_factory=dict)  # each message's substitute in this handler call

    def tamper(self, effects: list[Effect]) -> list[Effect]:
        self.versions = {}
        return super().tamper(effects)

    def send(self, peer: NodeId, message: Any) -> list[Effect]:
        if message not in self.versions:
            self.versions[message] = self.maybe_corrupted(message)
        return _send_effects(peer, message, self.versions[message], "lying")


class _Equivocating(_Behaviour):
    def send(self, peer: NodeId, message: Any) -> list[Effect]:
        return _send_effects(peer, message, self.maybe_corrupted(message), "equivocating")


@dataclass
class _Replaying(_Behaviour):
    earlier_sends: list[Effect] = field(default_factory=list)

    def send(self, peer: NodeId, message: Any) -> list[Effect]:
        correct: Effect = ("send", peer, message)
        effects: list[Effect] = [correct]
        if self.earlier_sends and self.rng.chance(TAMPER_RATE):
            effects.append(self.rng.choice(self.earlier_sends))
            effects.append(("fault", "byzantine: replaying"))
        self.earlier_sends.append(correct)
        return effects


def _send_effects(peer: NodeId, correct: Any, version: Any, name: str) -> list[Effect]:
    """Send `version`. If it is not the `correct` message, also count a fault of the behaviour `name`."""
    effects: list[Effect] = [("send", peer, version)]
    if version != correct:
        effects.append(("fault", f"byzantine: {name}"))
    return effects


_BEHAVIOURS: dict[str, type[_Behaviour]] = {
    "silent": _Silent,
    "lying": _Lying,
    "equivocating": _Equivocating,
    "replaying": _Replaying,
}
