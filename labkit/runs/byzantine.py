"""Byzantine fault injection: make a correct node stay silent, lie, equivocate or replay messages.

The learner's node runs unchanged, and a wrapper alters its outgoing messages. A protocol's fault tolerance
can therefore be tested without writing a separate faulty implementation. The adversary is random: it knows
the message types and node ids, but not the protocol's weak points, and it cannot forge a message's sender.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, cast

from labkit.nodes.events import Send
from labkit.nodes.handle import Handle
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.program import Program
from labkit.runs.network import Stream, corrupted

TAMPER_RATE = 0.5
"""The probability that a Byzantine node tampers with a send."""
HANDLERS = ("start", "deliver", "fire", "invoke")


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
        wrapper = _ByzantineHandle(correct, behaviour, Stream(seed, f"{id} lies"), system)
        return cast(Handle, wrapper)  # it has a handle's methods through ``__getattr__``

    def call(self, function: str, *given: Any) -> Any:
        """Call the named top-level function of the program. Its result is never altered."""
        return self._program.call(function, *given)


class _ByzantineHandle:
    """A handle wrapper that passes each ``send`` effect through a Byzantine behaviour.

    A *handle* calls a node's handlers. Each returns *effects*: tuples that begin with their kind, such as
    ``("send", peer, message)``. A "fault" effect only adds to the run's count of faults.
    """

    def __init__(self, correct: Handle, behaviour: str, rng: Stream, system: Iterable[NodeId]) -> None:
        self._correct = correct
        self._behaviour = _BEHAVIOURS[behaviour]
        self.rng = rng
        self.system = tuple(system)  # the ids of all nodes and clients
        self.sent: list[Effect] = []  # the sends that it can replay
        self.versions: dict[Any, Any] = {}  # what it sends in place of each message, in this handler call

    def __getattr__(self, name: str) -> Any:
        """Delegate to the correct node's handle, and rewrite the effects that its handlers return."""
        attribute = getattr(self._correct, name)
        if name not in HANDLERS:
            return attribute
        return lambda *arguments: self._tamper_with(attribute(*arguments))

    def _tamper_with(self, effects: list[Effect]) -> list[Effect]:
        self.versions = {}
        changed: list[Effect] = []
        for effect in effects:
            if effect[0] == "send":
                changed += self._behaviour(self, effect)
            elif effect[0] != "fact":  # do not check invariants against a Byzantine node's claims
                changed.append(effect)
        return changed


def _silent(_: _ByzantineHandle, _effect: Send) -> list[Effect]:
    return [("fault", "byzantine: silent")]


def _lying(sender: _ByzantineHandle, effect: Send) -> list[Effect]:
    """Possibly corrupt a message. All its recipients in one handler call get the same version."""
    _, peer, message = effect
    if message not in sender.versions:
        lies = sender.rng.chance(TAMPER_RATE)
        sender.versions[message] = corrupted(message, sender.rng, sender.system) if lies else message
    return _send_effects(peer, message, sender.versions[message], "lying")


def _equivocating(sender: _ByzantineHandle, effect: Send) -> list[Effect]:
    _, peer, message = effect
    version = corrupted(message, sender.rng, sender.system) if sender.rng.chance(TAMPER_RATE) else message
    return _send_effects(peer, message, version, "equivocating")


def _replaying(sender: _ByzantineHandle, effect: Send) -> list[Effect]:
    """Send the message, and possibly repeat an earlier send."""
    effects: list[Effect] = [effect]
    if sender.sent and sender.rng.chance(TAMPER_RATE):
        effects.append(sender.rng.choice(sender.sent))
        effects.append(("fault", "byzantine: replaying"))
    sender.sent.append(effect)
    return effects


def _send_effects(peer: NodeId, correct: Any, version: Any, name: str) -> list[Effect]:
    """Send `version`. If it is not the `correct` message, also count a fault of the behaviour `name`."""
    effects: list[Effect] = [("send", peer, version)]
    if version != correct:
        effects.append(("fault", f"byzantine: {name}"))
    return effects


_BEHAVIOURS = {"silent": _silent, "lying": _lying, "equivocating": _equivocating, "replaying": _replaying}
