"""Hide the internals of a given log, so that reports show the student's protocol.

Reports and the debugger call ``Background.foreground`` to remove the background from a step. For example::

    as recorded                                     in the foreground
    n1 receives Put('x', 1) from c1                 n1 receives Put('x', 1) from c1
        saves the log's entries, with a new one         submits Put('x', 1) to the log
        sends the new entry to n2 and n3

    n1 receives the log's acknowledgement from n2   n1 applies entries 4 and 5
        states the fact that it applies entry 4         applies entry 4
        sends c1 Done()                                 sends c1 Done()
        states the fact that it applies entry 5         applies entry 5

"submit" and "apply" are kinds of event that exist only in the foreground.

The ``data`` of an event is the message for a send, {name: value} for a save, and (key, value) for a "fact".
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.support.state.values import Instance, Path, lookup

BACKGROUND_ATTRIBUTE = "__background__"
"""The attribute of the log's message classes that holds its ``Background``."""


class Foreground(NamedTuple):
    """A step without the log's own events. `hidden` counts the effects that are left out.

    Two further kinds of event occur here. "submit" has an entry as its data. "apply" has a tuple of entries,
    and the index of the first as its id. It is the `input` of a step that applies entries, and also precedes
    the `effects` of each entry.
    """

    input: Event
    effects: list[Event]
    hidden: int


@dataclass(frozen=True)
class Background:
    """Identifies the messages, timers and saved values of the replicated log that a lab provides.

    ``recording.given_log`` reads `snapshot` and `position`, which this module does not need.
    """

    log: type
    """The log's class. It applies an entry by calling a method named "apply"."""
    messages: tuple[type, ...]
    """The classes of the messages that its replicas send each other."""
    report: type[Any]
    """The class of the fact that precedes the effects of each applied entry, with ``index`` and ``entry``."""
    prefix: str
    """The start of the names of its timers and saved values, such as "vr_"."""
    entries: str
    """The storage key of its tuple of entries. To submit an entry, the log saves only that."""
    snapshot: str
    """The storage key of its snapshot, whose ``state`` comes from the student's code."""
    position: Callable[[NodeId, Mapping[str, Any]], tuple[str, int]]
    """Maps a node and its storage to the (replica group, index) of its last entry."""

    def declare(self) -> None:
        """Attach this declaration to the log's messages, so that it can be found in a trace."""
        for cls in (*self.messages, self.report):
            setattr(cls, BACKGROUND_ATTRIBUTE, self)

    def foreground(self, event: Event, effects: Sequence[Event], kept: Sequence[str] = ()) -> Foreground:
        """Return the step with this `event` and these `effects`, as the student's code sees it.

        The log's saved values whose names are in `kept` are shown too.
        """
        shown: list[Event] = []
        # Only the student's code submits entries. Before it runs, a save of entries is mere replication.
        student_code_has_run = not self.owns(event)
        for effect in effects:
            if self._reports_applied_entry(effect):
                report = _fact_value(effect)
                shown.append(effect._replace(kind="apply", data=(report.entry,), id=report.index))
                student_code_has_run = True
            elif student_code_has_run and self._saves_only_entries(effect):
                new_entry = effect.data[self.entries][-1]
                shown.append(effect._replace(kind="submit", data=new_entry))
            elif not self.owns(effect):
                shown.append(effect)
            elif fields := _saved_under(kept, effect):
                shown.append(effect._replace(data=fields))
        return Foreground(_foreground_input(event, shown), shown, hidden=len(effects) - len(shown))

    def owns(self, event: Event) -> bool:
        """Whether an event concerns only the log."""
        match event.kind:
            case "send" | "deliver" | "drop":
                return isinstance(event.data, self.messages)
            case "timer" | "cancel_timer":
                return self.owns_name(event.data)
            case "set_timer":
                timer_name = event.data[0]
                return self.owns_name(timer_name)
            case "save":
                return all(map(self.owns_name, event.data))
        return False

    def owns_path(self, attributes: Mapping[str, Any], path: Path) -> bool:
        """Whether a path in a recorded copy of a node's `attributes` leads into the log."""
        prefixes = (path[:end] for end in range(1, len(path) + 1))
        return any(self.is_log(lookup(attributes, prefix)) for prefix in prefixes)

    def is_log(self, value: Any) -> bool:
        """Whether a value in a recorded copy of a node's attributes is the log."""
        return isinstance(value, Instance) and value.class_name == self.log.__name__

    def owns_name(self, name: Any) -> bool:
        """Whether a timer or a saved value is the log's."""
        return isinstance(name, str) and name.startswith(self.prefix)

    def _reports_applied_entry(self, effect: Event) -> bool:
        return effect.kind == "fact" and isinstance(_fact_value(effect), self.report)

    def _saves_only_entries(self, effect: Event) -> bool:
        return effect.kind == "save" and list(effect.data) == [self.entries]


def without_repeated_input(input: Event, effects: Sequence[Event]) -> Sequence[Event]:
    """Return a step's effects, without a first "apply" that would only repeat its `input`."""
    return effects[1:] if effects and effects[0] == input else effects


def _fact_value(fact: Event) -> Any:
    """Return the value of a "fact" event, whose data is (key, value)."""
    return fact.data[1]


def _saved_under(names: Sequence[str], effect: Event) -> dict[str, Any]:
    """Return the values that `effect` saves under any of these `names`."""
    saved = effect.data if effect.kind == "save" else {}
    return {name: saved[name] for name in names if name in saved}


def _foreground_input(event: Event, effects: Sequence[Event]) -> Event:
    """Return the input to show for a step: one "apply" of all entries that it applies, or else `event`."""
    applications = [effect for effect in effects if effect.kind == "apply"]
    if not applications or event.kind == "start":
        return event
    entries = tuple(application.data[0] for application in applications)
    return applications[0]._replace(data=entries)


def background_of(events: Iterable[Event]) -> Background | None:
    """Return the declaration of the log that takes part in these events, if one does."""
    for event in events:
        value = _fact_value(event) if event.kind == "fact" else event.data
        declaration = getattr(type(value), BACKGROUND_ATTRIBUTE, None)
        if isinstance(declaration, Background):
            return declaration
    return None
