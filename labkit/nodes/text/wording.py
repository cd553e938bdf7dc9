"""The words for what happens in a run, such as "n1 receives Ping() from n2" and "saves term = 2".

Reports, diagrams, the debugger and the sheets for oral exams all get them here. These *views* differ in how
much room they have, so each has a ``Wording`` that says how to format values.

An event's id depends on the kind: the number of a message, the incarnation of a node that starts, or the
number of effects before a crash "within" a handler.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes.events import Kind, Row
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.plain_data.plain_text import counted, words
from labkit.nodes.text.exception_text import exception_type, exercise_id_in_stub_error

NOTHING = "nothing"
"""Describes a step that has no effect and changes no state."""
NO_EFFECT = "no effect"
"""The same for the application of a log entry."""
NO_EFFECTS_OR_STATE = "no effects (its state was not recorded)"
ONLY_BACKGROUND = "no effect outside the given log"
"""The *given log* is a replicated log that a lab provides. Views hide its own work, the *background*."""
STORES_SNAPSHOT = "stores a snapshot"
NO_DETAILS = "(no details were recorded)"
ORDER_NOT_RECORDED = "in an order that was not recorded:"
CRASHES_AND_RESTARTS = "crashes and restarts"
CRASHES_IN_HANDLER = ", and crashes in the handler"

_TEMPLATES: dict[Kind, str] = {
    "print": "prints {}",
    "error": "raises {}",
    "sync": "syncs its disk",
    "fail": "reports that its operation failed",
    "info": "gives up: outcome unknown",
    "pause": "is paused",
    "resume": "resumes",
}


@dataclass(frozen=True)
class Wording:
    """Describes events. `message` formats messages, and `value` formats all other values."""

    message: Callable[[Any], str]
    value: Callable[[Any], str]

    def sentence(self, event: Row) -> str:
        """Describe any event in a whole sentence.

        >>> Wording(message=repr, value=repr).sentence((None, "deliver", "n1", "n2", "ping", 1))
        "n1 receives 'ping' from n2"
        """
        _, kind, node, peer, data, incarnation = event
        match kind:
            case "start":
                return f"{node} restarts" if incarnation > 1 else f"{node} boots"
            case "deliver":
                return f"{node} receives {self.message(data)} from {peer}"
            case "timer":
                return f"{node}'s {self.firing(data)}"
            case "invoke":
                return f"{node} invokes {self.call(data)}"
            case "drop":
                return f"{self.message(data)} from {peer} to {node} is lost"
            case "net" | "note":
                subject = node or "network"
                return f"{subject}: {_note(str(data))}"
        return f"{node} {self.effect(event)}"

    def effect(self, event: Row) -> str:
        """Describe what a node does, without its name.

        >>> Wording(message=repr, value=repr).effect((None, "save", "n1", None, {"term": 2}, 0))
        'saves term = 2'
        """
        _, kind, _, peer, data, effects_done = event
        match kind:
            case "send":
                return sends([peer], self.message(data))
            case "save":
                return saves(f"{name} = {self.value(value)}" for name, value in data.items())
            case "set_timer":
                timer_name, least_us, most_us = data
                return self._timer_setting(timer_name, least_us, most_us)
            case "cancel_timer":
                return f"cancels timer {self.value(data)}"
            case "ok":
                return f"completes with {self.value(data)}"
            case "fact":
                key, value = data
                return self._fact(key, value)
            case "submit":
                return f"submits {self.message(data)} to the log"
            case "apply":
                return self.application(data)
            case "crash":
                return crashes_after(effects_done) if data == "within" else "crashes"
            case "note":
                return _note(str(data))
            case "error" if exercise := exercise_id_in_stub_error(exception_type(data)):
                return f"stops at exercise {exercise}, which is not written yet"
        return _TEMPLATES.get(kind, "{}").format(data)

    def firing(self, timer: Any) -> str:
        """Describe a timeout, without the node's name."""
        return f"timer {self.value(timer)} fires"

    def call(self, call: Sequence[Any]) -> str:
        """Format a client's (f, key, value) as ``put('x', 1)``."""
        function, *key_and_value = call
        arguments = [self.value(argument) for argument in key_and_value if argument is not None]
        return f"{function}({', '.join(arguments)})"

    def ending(self, event: Row, call: Sequence[Any]) -> str:
        """Describe the end of the operation `call`, for a client that may have several in flight."""
        _, kind, _, _, result, _ = event
        if kind == "ok":
            return f"completes {self.call(call)} with {self.value(result)}"
        verb = "fails" if kind == "fail" else "gives up on"
        return f"{verb} {self.call(call)}"

    def numbered_effect(self, event: Row) -> str:
        """Like ``effect``, for the debugger, which refers to messages by number and lists saved values."""
        _, kind, node, peer, data, number = event
        match kind:
            case "send":
                return f"sends #{number} to {peer}: {self.message(data)}"
            case "drop":
                return f"message #{number} from {peer} to {node} is lost"
            case "save":
                return saves(data)
            case "crash":
                return f"{crashes_after(number)}; the handler's other effects never happen"
        return self.effect(event)

    def application(self, entries: Sequence[Any]) -> str:
        """Describe the application of log entries, without the node's name."""
        if len(entries) == 1:
            return f"applies {self.message(entries[0])}"
        return f"applies {len(entries)} log entries"

    def _timer_setting(self, name: Any, least_us: int, most_us: int) -> str:
        delay = f"{least_us / 1000:.12g}"
        if most_us != least_us:
            delay += f" to {most_us / 1000:.12g}"
        return f"sets timer {self.value(name)} for {delay} ms"

    def _fact(self, key: Any, value: Any) -> str:
        """Describe a fact, which asserts an invariant or reports a log's progress."""
        if not is_report(key, value):
            return f"asserts {self.value(key)} = {self.value(value)}"
        if getattr(value, "entry", None) is not None:
            return f"applies the log entry {self.message(value.entry)}"
        return f"reports {self.message(value)}"


def _note(text: str) -> str:
    """Return a note for display. The stored note on a torn write calls the lost saves torn too."""
    if count := read_torn_saves(text):
        lost = "the second is" if count == 2 else f"the other {count - 1} are"
        return f"of its last {count} unsynced saves, the first is torn and {lost} lost"
    return text


def is_report(key: Any, value: Any) -> bool:
    """Whether a fact comes from ``instrumentation.trace_report``, and not from the node's own ``facts``."""
    match key:
        case str(), str(), int(), int():  # (kind, node, incarnation, log index)
            return is_message(value)
    return False


def sends(peers: Iterable[NodeId], message: str) -> str:
    """Describe the sending of a formatted message."""
    return f"sends {', '.join(peers)} {message}"


def saves(fields: Iterable[str]) -> str:
    """Describe one save of formatted fields."""
    field_list = ", ".join(fields) or "no fields"
    return f"saves {field_list}"


def starts(node: NodeId, stored: Sequence[str], *, one_per_line: bool = False) -> str:
    """Describe a node's first start, with the formatted values that are `stored` on its disk."""
    if not stored:
        return f"{node} starts"
    if one_per_line:
        return "\n".join([f"{node} starts with", *stored])
    return f"{node} starts with {', '.join(stored)}"


def delivery(source: NodeId | None, node: NodeId, message: str) -> str:
    """Describe the delivery of a formatted message, in the short form that lists of steps use."""
    return f"{source} → {node}  {message}"


def crashes_after(effects: int) -> str:
    """Describe a crash inside a handler."""
    return f"crashes after {counted(effects, 'effect')}"


def left_out(kind: Kind | None, count: int, *, follows_message: bool = False) -> str:
    """Count consecutive effects that a view has no room for. `kind` is None if their kinds differ."""
    if kind == "send" and follows_message:
        return f"sends {counted(count, 'other message')}"
    if kind == "apply":
        return "(1 entry not shown)" if count == 1 else f"({count:,} entries and effects not shown)"
    nouns: dict[Kind | None, str] = {"send": "message", "save": "save", "set_timer": "timer"}
    noun = nouns.get(kind, "effect")
    return f"({counted(count, noun)} not shown)"


def not_done(effects: Iterable[str]) -> str:
    """List the formatted effects that a crash inside the handler prevented."""
    return f"NOT DONE: {'; '.join(effects)}"


def changes_left_out(count: int) -> str:
    """Count the state changes that a view does not list."""
    return f"({counted(count, 'change')} not shown)"


def background_left_out(count: int) -> str:
    """Count a given log's own changes and effects."""
    return f"({count:,} of the given log's changes and effects not shown)"


def initializes(count: int) -> str:
    """Describe the state changes of a node's first boot."""
    return f"initializes {counted(count, 'attribute')}"


def log_line(event: Row) -> str:
    """Describe an event in full, for the text of a trace."""
    _, kind, node, peer, data, _ = event
    if kind == "deliver":
        return delivery(peer, node, str(data))
    if kind == "drop":
        return f"{peer} ✗ {node}  {data} is lost"
    return Wording(message=str, value=words).sentence(event)


def read_torn_saves(note: str) -> int:
    """Return the number of saves that a trace's note on a torn write covers, or 0 unless it has several."""
    match = re.fullmatch(r"its last ([0-9]{1,9}) unsynced saves are torn", note)
    return int(match[1]) if match else 0
