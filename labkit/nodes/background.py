"""Separate a student's protocol from the replicated log that a lab provides.

The log declares its own messages, timers, storage and state as *background*. Views then show that a node
submits or applies an entry, and not how the log replicates it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.state.values import Instance, Path, lookup

ATTRIBUTE = "__background__"


@dataclass(frozen=True)
class Background:
    """What belongs to a given log.

    - `log` is its class. It applies an entry by calling a method named "apply".
    - `messages` are the classes that its replicas send each other.
    - `report` is the class, with an ``index`` and an ``entry``, that it traces before an entry's effects.
    - `prefix` begins the names of its timers and its saved values.
    - `entries` names the saved tuple of entries. To submit an entry, it saves only that.
    - `snapshot` names the saved snapshot, whose ``state`` comes from the student's code.
    - ``position(node, storage)`` identifies the last saved entry, as (group, index).
    """

    log: type
    messages: tuple[type, ...]
    report: type[Any]
    prefix: str
    entries: str
    snapshot: str
    position: Callable[[NodeId, Mapping[str, Any]], tuple[str, int]]

    def declare(self) -> None:
        """Attach this declaration to the log's messages, so that it can be found in a trace."""
        for cls in (*self.messages, self.report):
            setattr(cls, ATTRIBUTE, self)

    def owns(self, event: Event) -> bool:
        """Whether an event concerns only the log."""
        match event.kind:
            case "send" | "deliver" | "drop":
                return isinstance(event.data, self.messages)
            case "timer" | "cancel_timer":
                return self.owns_name(event.data)
            case "set_timer":
                return self.owns_name(event.data[0])
            case "save":
                return all(map(self.owns_name, event.data))
        return False

    def owns_path(self, attributes: Mapping[str, Any], path: Path) -> bool:
        """Whether a path in a snapshot of a node's `attributes` leads into the log."""
        return any(self.is_log(lookup(attributes, path[:end])) for end in range(1, len(path) + 1))

    def is_log(self, value: Any) -> bool:
        """Whether a value in a snapshot is the log."""
        return isinstance(value, Instance) and value.class_name == self.log.__name__

    def owns_name(self, name: Any) -> bool:
        """Whether a timer or a saved value is the log's."""
        return isinstance(name, str) and name.startswith(self.prefix)

    def foreground(self, event: Event, effects: Sequence[Event], kept: Sequence[str] = ()) -> Foreground:
        """Return the step with this `event` and these `effects`, as the student's code sees it.

        The log's saved values whose names are in `kept` are shown too.
        """
        shown: list[Event] = []
        is_in_own_code = not self.owns(event)
        for effect in effects:
            if effect.kind == "fact" and isinstance(effect.data[1], self.report):
                report = effect.data[1]
                shown.append(effect._replace(kind="apply", data=(report.entry,), id=report.index))
                is_in_own_code = True
            elif is_in_own_code and effect.kind == "save" and list(effect.data) == [self.entries]:
                shown.append(effect._replace(kind="submit", data=effect.data[self.entries][-1]))
            elif not self.owns(effect):
                shown.append(effect)
            elif fields := _saved_under(kept, effect):
                shown.append(effect._replace(data=fields))
        return Foreground(_input(event, shown), shown, len(effects) - len(shown))


class Foreground(NamedTuple):
    """A step without the log's own events. `hidden` counts the effects that are left out.

    Two further kinds of event occur here. "submit" has an entry as its data. "apply" has a tuple of entries,
    and the index of the first as its id. It is the `input` of a step that applies entries, and also precedes
    the `effects` of each entry.
    """

    input: Event
    effects: list[Event]
    hidden: int


def own_effects(input: Event, effects: Sequence[Event]) -> Sequence[Event]:
    """Return a step's effects, without a first "apply" that would only repeat its `input`."""
    return effects[1:] if effects and effects[0] == input else effects


def _saved_under(names: Sequence[str], effect: Event) -> dict[str, Any]:
    saved = effect.data if effect.kind == "save" else {}
    return {name: saved[name] for name in names if name in saved}


def _input(event: Event, effects: Sequence[Event]) -> Event:
    applications = [effect for effect in effects if effect.kind == "apply"]
    if not applications or event.kind == "start":
        return event
    return applications[0]._replace(data=tuple(application.data[0] for application in applications))


def background_of(events: Iterable[Event]) -> Background | None:
    """Return the declaration of the log that takes part in these events, if one does."""
    for event in events:
        value = event.data[1] if event.kind == "fact" else event.data
        if isinstance(found := getattr(type(value), ATTRIBUTE, None), Background):
            return found
    return None
