"""Separate a student's protocol from the replicated log that a lab provides.

The log declares its own messages, timers, storage and state as *background*. Views then show that a node
submits or applies an entry, and not how the log replicates it.

A *step* is one call of a handler: an input event, followed by effects such as sends and saves. ``trace.py``
lists the ``data`` of each kind of event.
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
    """Identifies the messages, timers and saved values of the replicated log that a lab provides.

    - `log` is its class. It applies an entry by calling a method named "apply".
    - `messages` are the classes that its replicas send each other.
    - `report` is the class of the record that it adds to the trace, as the value of a "fact" event, before
      the effects of each applied entry. A record has an ``index`` and an ``entry``.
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
                timer_name = event.data[0]
                return self.owns_name(timer_name)
            case "save":
                return all(map(self.owns_name, event.data))
        return False

    def owns_path(self, attributes: Mapping[str, Any], path: Path) -> bool:
        """Whether a path in a snapshot of a node's `attributes` leads into the log."""
        prefixes = (path[:end] for end in range(1, len(path) + 1))
        return any(self.is_log(lookup(attributes, prefix)) for prefix in prefixes)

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

    def _reports_applied_entry(self, effect: Event) -> bool:
        return effect.kind == "fact" and isinstance(_fact_value(effect), self.report)

    def _saves_only_entries(self, effect: Event) -> bool:
        return effect.kind == "save" and list(effect.data) == [self.entries]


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
        declaration = getattr(type(value), ATTRIBUTE, None)
        if isinstance(declaration, Background):
            return declaration
    return None
