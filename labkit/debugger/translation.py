"""Translate recorded events so that the debugger can replay them, possibly on edited code.

Messages are numbered in the order in which they are sent. If the edited code sends one more message early
on, the recorded "deliver #7" must become "deliver #8". Message #8 is then the *counterpart* of #7.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.nodes.message import decode, encode
from labkit.nodes.program import Program
from labkit.nodes.trace import Event


class EventTranslator:
    """Translates the events of a recording to those of one new run of `program`."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self.counterparts: dict[int, Event] = {}
        """Maps a recorded message's number to the ``send`` event of its counterpart."""

    def pair_messages(self, recorded_sends: list[Event], new_sends: list[Event]) -> None:
        """Match the messages of one step in both runs by destination and class name, in order."""
        unmatched = list(new_sends)
        for old in recorded_sends:
            for new in unmatched:
                if new.peer == old.peer and type(new.data).__name__ == type(old.data).__name__:
                    self.counterparts[old.id] = new
                    unmatched.remove(new)
                    break

    def translate(self, event: Event, recorded_sends: Mapping[int, Event]) -> Event | None:
        """Return a recorded event as it would occur in the new run, or None if its message was not sent.

        `recorded_sends` maps the recording's message numbers to their ``send`` events.
        """
        if event.kind in ("timer", "invoke"):
            return event._replace(data=self.convert(event.data))
        if event.kind not in ("deliver", "drop"):
            return event
        if event.id not in self.counterparts:
            return None

        counterpart = self.counterparts[event.id]
        as_sent = recorded_sends[event.id].data
        # If the network corrupted the recorded message, the same corrupted message arrives again.
        is_corrupted = event.data is not as_sent and event.data != as_sent
        message = self.convert(event.data) if is_corrupted else counterpart.data
        return event._replace(id=counterpart.id, data=message)

    def convert(self, value: Any) -> Any:
        """Rebuild `value` with this program's message classes, which are new objects after an edit.

        A value that does not fit those classes is returned unchanged.
        """
        try:
            return value if type(value) is str else decode(encode(value), self._program.classes)
        except (ValueError, TypeError):
            return value
