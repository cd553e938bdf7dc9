"""Pair a file's invocations and responses into a history, and reject malformed event sequences.

`reading.read_events` feeds the events of every file format to a `HistoryBuilder`:

>>> builder = HistoryBuilder("register")
>>> builder.add({"process": 1, "type": "invoke", "f": "read"})
>>> builder.add({"process": 1, "type": "ok", "f": "read", "value": 3})
>>> print(*builder.build())
1: read() -> 3

An invocation creates a `Call`, and the response sets its outcome and result. The operation's `Signature` has
two predicates: `takes` for its argument and `returns` for its result. Each is None if the operation has no
such value. Two signatures get special treatment: `WRITE`, which takes any value and has no result, and `CAS`
(compare-and-set), whose response repeats its arguments.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from labkit.consistency.formats.calls import CALLS, CAS, WRITE, Signature
from labkit.consistency.formats.event_fields import (
    MAX_TIME,
    NEW_LENGTH,
    BadInput,
    Entry,
    keyword,
    parse_time,
    process_key,
    required_field,
    short_json,
)
from labkit.consistency.formats.independent import is_pair
from labkit.consistency.models import canonical
from labkit.consistency.transaction_steps import mismatch
from labkit.nodes.history import History, Operation, Outcome

NEMESIS = ("nemesis", ":nemesis")  # the process name of Jepsen's fault injector, whose events are not checked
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
        self.faults: list[tuple[int, Entry]] = []
        """The events of the process "nemesis", with their line numbers."""
        self.independent_keys = independent_keys
        self.has_lengths: bool | None = None
        """Whether appends return lengths. It is None until one has succeeded."""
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
            self.faults.append((line, event))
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
            if f == "append" and kind == "ok" and self._model == "kv":
                self._record_length(call, event)
            del self._pending[process_id]

        time = event.get("time")
        is_usable_as_is = time is None or (type(time) is int and abs(time) < MAX_TIME)
        self.times.append(time if is_usable_as_is else parse_time(time, self._ticks_per_us))
        self.lines.append(line)

    def _record_length(self, append: Call, response: Entry) -> None:
        has_length = NEW_LENGTH in response
        if self.has_lengths not in (None, has_length):
            raise BadInput(f'only some successful appends have a "{NEW_LENGTH}"; record it for all or none')
        self.has_lengths = has_length
        append.result = response.get(NEW_LENGTH)
        if isinstance(append.result, float) and append.result.is_integer():  # pandas writes 2 as 2.0
            append.result = int(append.result)
        if has_length and type(append.result) is not int:
            raise BadInput(f'"{NEW_LENGTH}" is {short_json(append.result)}, but it must be an integer')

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


# -- Building one operation from its two events ----------------------------------------------------


@dataclass(slots=True)
class Call:
    """An operation that is being parsed. `start` and `end` index its invocation and response events."""

    process: Any
    f: str
    key: Any
    value: Any
    start: int
    end: int | None = None
    outcome: Outcome = "info"
    result: Any = None
    echo: Any = None
    """The value in the response to a write. `warnings.hints` uses it to spot recording mistakes."""
    server: Any = None
    """The server that answered, if the response names it."""


def invoked_call(process: Any, f: str, signature: Signature, event: Entry, index: int) -> Call:
    """Return the call that starts with the invocation `event`, which is the file's event number `index`."""
    key = event.get("key")
    value = None
    if signature.takes is not None:
        value = required_field(event, "value")
        if not signature.takes(value):
            raise BadInput(f"the value is {short_json(value)}, but {f} takes {signature.expected}")
    elif key is None and is_pair(event.get("value")) and event["value"][1] is None:
        pair = event["value"]
        raise BadInput(
            f"{f} is invoked with {short_json(pair)}, which looks like Jepsen's independent keys, but "
            "other values do not; if every value is a [key, value] pair, pass --independent-keys"
        )

    return Call(process, f, key, value, start=index)


def matching_call(call: Call | None, process: Any, kind: str, f: str, event: Entry) -> Call:
    """Return `call` after checking that the response matches it."""
    if call is None:
        raise BadInput(f"process {short_json(process)} completes {f} with {kind}, but never invoked it")
    if call.f != f:
        raise BadInput(f"process {short_json(process)} completes {f}, but invoked {call.f}")
    key = event.get("key")
    if key is not None and key is not call.key and canonical(key) != canonical(call.key):
        raise BadInput(f"{f} was invoked on key {short_json(call.key)}, but completes on {short_json(key)}")
    return call


def record_response(call: Call, outcome: Outcome, signature: Signature, event: Entry, index: int) -> None:
    """Record the response `event`, which is the file's event number `index`, in `call`."""
    call.end = index
    call.outcome = outcome
    call.server = event.get("server")
    if outcome != "ok":
        return
    if signature is not WRITE:
        call.result = _result(call, signature, event)
        return

    call.echo = event.get("value")
    if call.value is None and not _is_acknowledgement(call.echo):
        call.value = call.echo  # the client learned the value only with the response


def _is_acknowledgement(value: Any) -> bool:
    """Whether a write's response is a mere status, such as true or "ok", rather than the written value."""
    return isinstance(value, bool) or keyword(value) == "ok"


def _result(call: Call, signature: Signature, event: Entry) -> Any:
    """Return the operation's result: the value read, or whether a cas succeeded."""
    if signature is CAS:
        return _cas_result(call, required_field(event, "value"))
    if signature.returns is None:
        return None
    value = required_field(event, "value")
    if not signature.returns(value):
        raise BadInput(f"{call.f} returned {short_json(value)}, but it must return {signature.expected}")
    if call.f == "txn" and (problem := mismatch(call.value, value)):
        raise BadInput(problem)
    return value


def _cas_result(call: Call, value: Any) -> bool:
    """Return whether a compare-and-set succeeded.

    The response to cas [1, 2] is [1, 2] or [1, 2, true] on success, and [1, 2, false] otherwise.
    """
    arguments = list(call.value)
    for response, succeeded in (
        (arguments, True),
        ([*arguments, True], True),
        ([*arguments, False], False),
    ):
        if canonical(value) == canonical(response):
            return succeeded
    raise BadInput(
        f"cas of {short_json(arguments)} returned {short_json(value)}, but it must return "
        f"{short_json(arguments)}, or {short_json([*arguments, False])} if the comparison failed"
    )


def split_key(event: Entry, signature: Signature, call: Call | None) -> Entry:
    """Return the event with its ``[key, value]`` pair split into the fields "key" and "value".

    For a response, `call` is the pending operation. If `call` has no key yet, it gets the key of the
    response.
    """
    value = event.get("value")
    if not is_pair(value):
        is_invocation = call is None
        if is_invocation:
            needs_value = signature.takes is not None
        else:
            needs_value = signature.returns is not None or signature is CAS
        if needs_value:
            raise BadInput(f"the value is {short_json(value)}, but independent keys need a [key, value] pair")
        return event

    key, value = event["value"]
    if call is not None and call.key is None:
        call.key = key
    return {**event, "key": key, "value": value}
