"""The cluster panel's client: the form that sends an operation, and the list of requests and replies.

A *call* is an (operation name, key, value) tuple, and the form has a text field for each of the three.
"""

import ast
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from labkit.figures.cluster_panel.form_rules import LABELS, FormRules
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain import plain
from labkit.nodes.system import Call
from labkit.support.state.text import readable

LINES_MAX = 4
"""The number of lines in the list."""
USER_LINES_MAX = 3
"""Up to this many lines stay reserved for the user's latest requests."""
TEXT_MAX = 80


@dataclass(slots=True)
class _Request:
    """An operation that the user sent. At least `position` operations of its client come before it."""

    client: str
    call: Call
    position: int


class ClientForm:
    """The form's contents and the user's requests. `workload` has the planned calls of each client.

    The form of a client without a workload is filled in with `example`, or else another client's call. With
    `rules`, the form refuses a request that does not fit them.
    """

    def __init__(
        self,
        workload: Mapping[str, Sequence[Call]],
        example: Call | None = None,
        rules: FormRules | None = None,
    ) -> None:
        self.labels = rules.labels if rules else LABELS
        self._rules = rules
        self._refusal = ""  # why the latest request was not sent
        self._workload = workload
        first_calls = {client: calls[0] for client, calls in workload.items() if calls}
        fallback = example or next(iter(first_calls.values()), ("", None, None))
        self._examples = {client: first_calls.get(client, fallback) for client in workload}
        self._requests: list[_Request] = []

    def prefilled(self) -> dict[str, list[str]]:
        """Return each client's initial operation, key and value, as text."""
        return {client: [*map(_as_text, call)] for client, call in self._examples.items()}

    def request(self, client: str, texts: Sequence[str], operations: Sequence[Operation]) -> Call | None:
        """Convert the form's three fields to a call, and remember it. Return None if the rules refuse it.

        `operations` is the history so far.
        """
        try:
            call = self._call(client, *texts)
        except ValueError as error:
            self._refusal = f"Not sent: {error}."
            return None
        self._refusal = ""

        started = sum(operation.client == client for operation in operations)
        planned = len(self._workload[client])
        self._requests.append(_Request(client, call, position=max(started, planned)))
        return call

    def _call(self, client: str, name: str, key: str, value: str) -> Call:
        if self._rules:
            return self._rules.call(name.strip(), (key, value))
        _, example_key, example_value = self._examples[client]
        return name.strip(), _parsed(key, example_key), _parsed(value, example_value)

    def lines(self, operations: Sequence[Operation]) -> list[str]:
        """Describe the latest operations of the history.

        The user's requests come last, so that a busy workload does not push them off the list.
        """
        user_lines = []
        claimed: set[int] = set()
        for request in self._requests:
            if operation := _operation_of(request, operations, claimed):
                claimed.add(operation.id)
                user_lines.append(_line(operation))
            else:
                user_lines.append(f"{_call_text(request.client, request.call)} is queued")

        lines = [_line(operation) for operation in operations[-LINES_MAX:] if operation.id not in claimed]
        lines += user_lines[-USER_LINES_MAX:]
        if self._refusal:
            lines.append(self._refusal)
        return lines[-LINES_MAX:]


def _operation_of(request: _Request, operations: Sequence[Operation], claimed: set[int]) -> Operation | None:
    """Find the operation that a request started. `claimed` has the ids that earlier requests matched."""
    client_operations = [operation for operation in operations if operation.client == request.client]
    for operation in client_operations[request.position :]:
        if (operation.f, operation.key, operation.value) == request.call and operation.id not in claimed:
            return operation
    return None


def _as_text(part: Any) -> str:
    if part is None:
        return ""
    return part if isinstance(part, str) else repr(part)


def _parsed(text: str, example: Any) -> Any:
    """Read a field as text if the workload has text there, and otherwise as a literal if possible."""
    if text == _as_text(example):
        return example
    if not isinstance(example, str):
        with suppress(ValueError, SyntaxError, TypeError, RecursionError):
            return plain(ast.literal_eval(text), "the field")
    return text or None


def _call_text(client: str, call: Call) -> str:
    name, *arguments = call
    texts = [readable(argument, TEXT_MAX) for argument in arguments if argument is not None]
    return f"{client}: {name}({', '.join(texts)})"


def _line(operation: Operation) -> str:
    call = _call_text(operation.client, (operation.f, operation.key, operation.value))
    if operation.outcome == "ok" and operation.result is None and operation.value is not None:
        return f"{call} succeeded"  # a write has no result, whereas a read may return None
    if operation.outcome == "ok":
        return f"{call} → {readable(operation.result, TEXT_MAX)}"
    if operation.outcome == "fail":
        return f"{call} failed"
    return f"{call} has no reply"
