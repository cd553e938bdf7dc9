"""Harmless rewrites of a node's effects, which turn a correct program into another correct program.

``variants.py`` appends the text of this file to a program, so it may use only what a student's file may use.
A rewrite sees the effects of one step after the handler has returned. It knows nothing about the program's
design. Each docstring says why the rewrite keeps a correct program safe; a lab's ``variants.py`` applies it
only where the lab's page allows it.

An *effect* is a tuple that starts with its kind, such as ("send", destination, message), ("save", fields) or
("set_timer", name, least microseconds, most microseconds). A *step* is one call of a node's handler.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import groupby
from typing import Any

from labkit.nodes.instrumentation import add_effects, take_effects
from labkit.nodes.node import Effect, Node

LATE_SEND = "late send"
"""The first item in the name of a timer that holds a postponed message."""


@dataclass(frozen=True)
class Messages:
    """Selects messages by class name and, optionally, by the value of one field.

    `names` and `excluding` are shell-style patterns, separated by spaces. `where` is (field, value).
    """

    names: str = "*"
    excluding: str = ""
    where: tuple[str, Any] | None = None

    def are_sent_by(self, effect: Effect) -> bool:
        """Whether `effect` sends a selected message."""
        if effect[0] != "send":
            return False
        _, _, message = effect
        name = type(message).__name__
        if not any(fnmatchcase(name, pattern) for pattern in self.names.split()):
            return False
        if any(fnmatchcase(name, pattern) for pattern in self.excluding.split()):
            return False
        if self.where is None:
            return True
        field_name, value = self.where
        return bool(getattr(message, field_name) == value)


@dataclass(frozen=True)
class Rewrite:
    """A function from the effects of a step to new effects."""

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        """Yield the new effects. `source` is the sender of the message that the step handled, if any."""
        raise NotImplementedError


@dataclass(frozen=True)
class SendTwice(Rewrite):
    """Send each selected message twice. The network may duplicate it anyway."""

    messages: Messages

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        for effect in effects:
            if self.messages.are_sent_by(effect):
                yield effect
            yield effect


@dataclass(frozen=True)
class OmitSends(Rewrite):
    """Omit each selected message with this `probability`. The network may lose it anyway.

    Progress is preserved only if the message is optional, or if the probability is low and a retry follows.
    """

    messages: Messages
    probability: float = 1.0

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        for effect in effects:
            if not (self.messages.are_sent_by(effect) and node.random.random() < self.probability):
                yield effect


@dataclass(frozen=True)
class SendLate(Rewrite):
    """Send each selected message after `delay_ms`, and with `repeat` also at once.

    The network may delay and duplicate it anyway. A crash cancels the late message, which is like a loss. So
    does a new term, because a Raft message must carry its sender's current term.
    """

    messages: Messages
    delay_ms: float
    repeat: bool = False

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        for effect in effects:
            is_selected = self.messages.are_sent_by(effect)
            if self.repeat or not is_selected:
                yield effect
            if is_selected:
                # The random number keeps the timer from replacing that of an equal message.
                name = (LATE_SEND, effect, _highest_terms(node), node.random.getrandbits(32))
                delay_us = round(self.delay_ms * 1000)
                yield "set_timer", name, delay_us, delay_us


@dataclass(frozen=True)
class RepeatPrevious(Rewrite):
    """Answer a node's next message by first repeating the last selected message that it was sent.

    A client thus gets a stale reply as soon as its next request arrives. The network could have delivered a
    duplicate at that moment anyway.
    """

    messages: Messages

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        previous = vars(node).setdefault("_previous_sends", {})
        if source is not None and source in previous:
            yield "send", source, previous.pop(source)
        for effect in effects:
            if effect[0] == "send" and self.messages.are_sent_by(effect):
                _, destination, message = effect
                previous[destination] = message
            yield effect


@dataclass(frozen=True)
class SaveMore(Rewrite):
    """Repeat every save, and save an unused value before each selected message.

    Neither changes what the program reads after a restart. They only add points at which it can crash.
    """

    messages: Messages

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        for effect in effects:
            if effect[0] == "save":
                yield effect
            elif self.messages.are_sent_by(effect):
                yield "save", {"unused": 1}
            yield effect


@dataclass(frozen=True)
class ShuffleSends(Rewrite):
    """Shuffle consecutive sends and the timers among them. The network may reorder the messages anyway.

    No send crosses a save, a report or the end of an operation, so a crash never separates a message from
    the state that backs it. Changes of timers keep their order, because a later one replaces an earlier one.
    """

    def apply(self, node: Node, source: str | None, effects: list[Effect]) -> Iterator[Effect]:
        for _, group in groupby(effects, lambda effect: effect[0] in ("send", "set_timer", "cancel_timer")):
            consecutive = list(group)
            sends = [effect for effect in consecutive if effect[0] == "send"]
            node.random.shuffle(sends)
            yield from (effect for effect in consecutive if effect[0] != "send")
            yield from sends


def _highest_terms(node: Node) -> tuple[int, int]:
    """Return the highest `term` that the node has sent or received, and the highest that it has adopted.

    They differ if it ignores a candidate, or if a pre-vote proposes a term.
    """
    seen, adopted = vars(node).get("_highest_terms", (0, 0))
    return seen, adopted


def _note_terms(node: Node, received: Any, sent: list[Any]) -> None:
    """Update the node's ``_highest_terms`` with the messages of one step."""
    seen, adopted = _highest_terms(node)
    for message in (received, *sent):
        if not hasattr(message, "term"):
            continue
        name = type(message).__name__
        seen = max(seen, message.term)
        may_be_ignored = message is received and name == "RequestVote"
        if not (may_be_ignored or name.startswith("PreVote")):
            adopted = max(adopted, message.term)
    if seen:
        vars(node)["_highest_terms"] = seen, adopted


def rewriting(handler: Callable[..., None], rewrites: tuple[Rewrite, ...]) -> Callable[..., None]:
    """Return a handler that calls `handler`, and applies `rewrites` to its effects in order."""

    def rewritten_handler(node: Node, *arguments: Any) -> None:
        if "_is_in_handler" in vars(node):  # one handler calls another; the outer call rewrites the step
            handler(node, *arguments)
            return

        # The handler is on_start(), on_timer(timer) or on_message(source, message).
        timer = arguments[0] if len(arguments) == 1 else None
        source, message = arguments if len(arguments) == 2 else (None, None)
        if type(timer) is tuple and timer[:1] == (LATE_SEND,):
            _, send, terms_when_postponed, _ = timer
            if terms_when_postponed == _highest_terms(node):
                add_effects(node, [send])
            return

        vars(node)["_is_in_handler"] = True
        try:
            handler(node, *arguments)
        finally:
            del vars(node)["_is_in_handler"]

        effects = take_effects(node)
        sent_messages = [effect[2] for effect in effects if effect[0] == "send"]
        _note_terms(node, message, sent_messages)
        for rewrite in rewrites:
            effects = list(rewrite.apply(node, source, effects))
        add_effects(node, effects)

    return rewritten_handler
