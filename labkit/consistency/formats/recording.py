"""Pair a file's invocations and responses into a history, and reject malformed event sequences.

`reading.read_events` feeds the events of every file format to a `HistoryBuilder`:

>>> builder = HistoryBuilder("register")
>>> builder.add({"process": 1, "type": "invoke", "f": "read"})
>>> builder.add({"process": 1, "type": "ok", "f": "read", "value": 3})
>>> print(*builder.build())
1: read() -> 3

Events follow the conventions of the Jepsen test framework. ``f`` names the operation, and its `Signature`
says which arguments and results are valid. A response has the type "ok", "fail" (no effect) or "info"
(outcome unknown).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit.consistency.formats.calls import CALLS, Signature
from labkit.consistency.formats.event_fields import (
    MAX_TIME,
    BadInput,
    Entry,
    keyword,
    parse_time,
    process_key,
    short_json,
)
from labkit.consistency.formats.parsed_call import (
    Call,
    invoked_call,
    matching_call,
    record_response,
    split_key,
)
from labkit.nodes.history import History, Operation

NEMESIS = ("nemesis", ":nemesis")  # the process name of Jepsen's fault injector, whose events are skipped
MAX_EVENTS = 2_000_000
TYPES = ("invoke", "ok", "fail", "info")


class HistoryBuilder:
    """Builds and validates a history for one model, event by event.

    `model` is a name that ``--model`` accepts. `ticks_per_us` is the number of the file's time units in a
    microsecond. With `independent_keys`, each event's value is a ``[key, value]`` pair.
    """

    def __init__(self, model: str, *, independent_keys: bool = False, ticks_per_us: int = 1) -> None:
        self.calls: list[Call] = []
        self.lines: list[int] = []
        self.times: list[float | None] = []
        """`lines` and `times` hold the line number and timestamp of each client event, in file order."""
        self.independent_keys = independent_keys
        self._ticks_per_us = ticks_per_us
        self._model = model
        _, self._signatures = CALLS[model]
        self._pending: dict[Any, Call] = {}  # by process: the operation that awaits its response

    @property
    def history(self) -> History:
        """The history recorded so far, in file order."""
        return self.build()

    def add(self, event: Entry, line: int = 0) -> None:
        """Record one event. Raises `BadInput` if it is malformed or inconsistent with earlier events."""
        process, kind, f, signature = self._identify(event)
        # This method runs for every event, so the usual kinds of process and time skip their conversion.
        process_id = process if type(process) is int or type(process) is str else process_key(process)
        pending = self._pending.get(process_id)
        if process_id in NEMESIS and _is_fault(kind, signature, pending):
            return
        if signature is None or kind not in TYPES:
            raise self._unknown_event_error(kind, f)

        if self.independent_keys and kind in ("invoke", "ok"):
            event = split_key(event, signature, pending)
        if kind == "invoke":
            self._pending[process_id] = self._add_call(process, f, signature, event, pending)
        else:
            call = matching_call(pending, process, kind, f, event)
            record_response(call, kind, signature, event, index=len(self.lines))
            del self._pending[process_id]

        time = event.get("time")
        is_usable_as_is = time is None or (type(time) is int and abs(time) < MAX_TIME)
        self.times.append(time if is_usable_as_is else parse_time(time, self._ticks_per_us))
        self.lines.append(line)

    def _identify(self, event: Entry) -> tuple[Any, Any, Any, Signature | None]:
        """Return the event's process, its normalised type and f, and f's signature if the model has one."""
        if self._model == "transactions" and "f" not in event:  # the Elle checker's examples omit "f"
            event = {**event, "f": "txn"}
        try:
            process = event["process"]
            kind = event["type"]
            f = event["f"]
        except KeyError as error:
            raise BadInput(f"the event has no {error}") from None

        if kind in TYPES and type(f) is str and f in self._signatures:  # the usual case: already normalised
            return process, kind, f, self._signatures[f]
        f = keyword(f)
        signature = self._signatures.get(f) if type(f) is str else None
        return process, keyword(kind), f, signature

    def _unknown_event_error(self, kind: Any, f: Any) -> BadInput:
        if kind not in TYPES:
            return BadInput(f"type is {short_json(kind)}, but it must be invoke, ok, fail or info")
        other_models = [name for name, (_, calls) in CALLS.items() if isinstance(f, str) and f in calls]
        advice = f"; try --model {' or '.join(other_models)}" if other_models else ""
        supported = ", ".join(self._signatures)
        return BadInput(f"f is {short_json(f)}, but the {self._model} model has only {supported}{advice}")

    def _add_call(
        self, process: Any, f: str, signature: Signature, event: Entry, pending: Call | None
    ) -> Call:
        """Validate and record an invocation. `pending` is the process's unfinished call, if it has one."""
        if pending is not None:
            raise BadInput(
                f"process {short_json(process)} invokes {f}, but its {pending.f} has not completed "
                f"(line {self.lines[pending.start]}); a process runs one operation at a time"
            )
        if len(self.lines) >= MAX_EVENTS:
            raise BadInput(f"more than {MAX_EVENTS:,} events; check a shorter history")

        self.calls.append(invoked_call(process, f, signature, event, index=len(self.lines)))
        return self.calls[-1]

    def build(self, order: Sequence[int] | None = None) -> History:
        """Return the history with its events in `order`, a list of their indexes (default: file order)."""
        # For each event, its position in the history, counted from 1.
        positions = list(range(1, len(self.lines) + 1))
        for position, index in enumerate(order or (), start=1):
            positions[index] = position
        ticks = self._ticks_per_us
        times = [None if time is None else int(time // ticks) for time in self.times]

        operations = []
        for op_id, call in enumerate(self.calls_in(order)):
            invoked = positions[call.start]
            returned = None if call.end is None or call.outcome == "info" else positions[call.end]
            invoked_us = times[call.start]
            returned_us = None if call.end is None else times[call.end]
            # Keyword arguments would slow this loop down, and it runs for every operation.
            operation = Operation(
                op_id,
                str(call.process),
                call.process,
                call.f,
                call.key,
                call.value,
                call.result,
                call.outcome,
                invoked,
                returned,
                invoked_us,
                returned_us,
            )
            operations.append(operation)
        return History(operations, _position=len(positions))

    def calls_in(self, order: Sequence[int] | None) -> list[Call]:
        """Return the calls, indexed by their operation id in ``build(order)``."""
        if order is None:
            return self.calls
        by_start = {call.start: call for call in self.calls}
        return [by_start[index] for index in order if index in by_start]


def _is_fault(kind: Any, signature: Signature | None, pending: Call | None) -> bool:
    """Whether an event of the process "nemesis" is a fault, rather than the work of a client of that name."""
    return signature is None or (kind == "info" and pending is None)
