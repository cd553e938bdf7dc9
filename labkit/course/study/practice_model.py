"""Run the small protocol models of "find the failing schedule" questions, exactly as they are printed.

The protocol's code is a list of handlers, whose bodies are Python statements on the node's variables::

    client on timeout:
        send(servers, Ping(1))
    server on Ping(n) if n > last:
        last = n

``client`` and ``server`` are *roles*. ``Ping`` is a message, and ``timeout`` is a *local event*, which needs
none. The condition after ``if`` is the *guard*. ``ProtocolModel`` parses this text, and ``ModelNode``
executes it.
"""

import re
from collections.abc import Container, Mapping
from dataclasses import dataclass
from functools import cached_property, partial
from textwrap import dedent
from types import CodeType, SimpleNamespace
from typing import Any, ClassVar, NamedTuple

from labkit.course.study.question_format import Block, Listing, Table
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import NodeId, message
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.runs.schedules.experiment import Experiment
from labkit.support.state.text import text

RESTART = "restart"
"""The local event that stands for a crash and the restart after it. Its handler says what is lost."""

_HANDLER = re.compile(
    r"^(?P<role>\w+) on (?P<event>\w+)"
    r"(?:\((?P<parameters>.*?)\))?"
    r"(?: if (?P<guard>.+))?:\n"
    r"(?P<body>(?: .*\n)+)",  # the indented lines
    re.MULTILINE,
)


@message
class Packet:
    """A message of a model, such as ``Ping(3)``."""

    name: str
    values: tuple[Any, ...]

    def __str__(self) -> str:
        return f"{self.name}({', '.join(map(text, self.values))})"


class Handler(NamedTuple):
    """A compiled handler. `parameters` is None for a local event, which needs no message."""

    parameters: list[str] | None
    guard: CodeType
    """The condition under which the handler may run."""
    body: CodeType


def _compile_handler(match: re.Match[str]) -> Handler:
    parameters = None
    if match["parameters"] is not None:
        parameters = re.findall(r"\w+", match["parameters"])
    guard = compile(match["guard"] or "True", "<model>", "eval")
    body = compile(dedent(match["body"]), "<model>", "exec")
    return Handler(parameters, guard, body)


@dataclass(frozen=True)
class ProtocolModel:
    """A protocol after one change. The fields are strings and lists, because models are stored as JSON."""

    summary: str
    nodes: list[list[str]]
    """Rows of a role, its node ids and their initial variables: ``["server", "S1, S2", "last = 0"]``."""
    original: str
    """The handlers before the change."""
    code: str
    """The handlers after the change, with the same number of lines."""
    properties: list[list[str]]
    """Rows of an invariant's name, a sentence and an expression, such as ``S1.last == S2.last``."""

    @cached_property
    def roles(self) -> dict[NodeId, str]:
        """The role of each node, such as "server"."""
        roles = {}
        for role, ids, _assignments in self.nodes:
            for node_id in ids.split(", "):
                roles[node_id] = role
        return roles

    @cached_property
    def groups(self) -> dict[str, list[NodeId]]:
        """The nodes of each role, under a name such as "servers"."""
        groups: dict[str, list[NodeId]] = {}
        for node_id, role in self.roles.items():
            groups.setdefault(f"{role}s", []).append(node_id)
        return groups

    @cached_property
    def handlers(self) -> dict[tuple[str, str], Handler]:
        """The handlers by role and event."""
        if unparsed := _HANDLER.sub("", self.code):
            raise ValueError(f"This code is not part of a handler: {unparsed!r}")
        matches = _HANDLER.finditer(self.code)
        return {(match["role"], match["event"]): _compile_handler(match) for match in matches}

    @cached_property
    def _invariants(self) -> dict[str, CodeType]:
        return {name: compile(expression, "<model>", "eval") for name, _, expression in self.properties}

    def violated(self, states: Mapping[NodeId, Mapping[str, Any]]) -> list[str]:
        """Return the names of the properties that are false if the nodes have these variables."""
        nodes = {node_id: SimpleNamespace(me=node_id, **state) for node_id, state in states.items()}
        scope: dict[str, object] = dict(nodes)
        for group, ids in self.groups.items():
            scope[group] = [nodes[node_id] for node_id in ids]
        return [name for name, invariant in self._invariants.items() if not eval(invariant, scope)]

    def experiment(self) -> Experiment:
        """Return the model as a system that the model checker and the debugger can run."""
        node_class = type("ModelNode", (ModelNode,), {"model": self})  # a subclass bound to this model
        classes = dict.fromkeys(self.roles.values(), node_class)
        return Experiment(LocalProgram(classes | {"Packet": Packet}), System.of(self.roles))

    def listing(self) -> Listing:
        """Return the code, with its changed lines marked."""
        line_pairs = zip(self.original.splitlines(), self.code.splitlines(), strict=True)
        changed = tuple(number for number, (old, new) in enumerate(line_pairs, 1) if old != new)
        return Listing(self.code, marked=changed)

    def property_table(self) -> Table:
        rows = tuple((name, sentence) for name, sentence, _ in self.properties)
        return Table(("Property", "Must hold after every step"), rows)

    def statement(self) -> list[Block]:
        """Return everything that a student needs to know to run the model by hand."""
        listing = self.listing()
        old_lines = [line.strip() for line in self.original.splitlines()]
        changes = " ".join(f"Line {number} was “{old_lines[number - 1]}”." for number in listing.marked)
        return [
            self.summary,
            Table(("Role", "Nodes", "Initial variables"), tuple(map(tuple, self.nodes))),
            listing,
            f"The protocol was safe before the change marked with “>”. {changes}",
            self.conventions(),
            self.property_table(),
        ]

    def conventions(self) -> str:
        """Explain the notation and the faults, omitting the names that the code does not use."""
        legend = self._legend()
        crashes = "".join(
            f"The event “restart” is a crash and restart of a node with the role “{role}”: its variables "
            "survive, except as that handler says. "
            for role, event in self.handlers
            if event == RESTART
        )
        return (
            "In each step, one node runs one handler to its end, on its own variables. A handler runs only "
            "if its condition holds. A capitalized event is the delivery of a message; any other event can "
            f"happen at any time, and repeatedly. {legend}Sending to several nodes "
            "sends a separate message to each. The network may lose, delay, reorder and duplicate messages, "
            f"but never alters or invents one. {crashes}There are no other faults."
        )

    def _legend(self) -> str:
        """Return a sentence that explains the predefined names in the code, or "" if it uses none."""
        meanings = {
            "me": "the node itself",
            "sender": "the message's sender",
            "others": "the other nodes of the same role",
        }
        for group, ids in self.groups.items():
            meanings[group] = f"[{', '.join(ids)}]"

        used_names = [name for name in meanings if re.search(rf"\b{name}\b", self.code)]
        definitions = "; ".join(f"“{name}” is {meanings[name]}" for name in used_names)
        return f"In the code, {definitions}. " if definitions else ""


class ModelNode(Node):
    """A node whose attributes are a model's variables.

    Each local event whose guard holds is a pending timer, because the model checker and the debugger can
    fire a timer at any step.
    """

    model: ClassVar[ProtocolModel]

    def on_start(self) -> None:
        for _, ids, assignments in self.model.nodes:
            if self.id in ids.split(", "):
                exec(assignments, self._scope(), vars(self))
        self._set_timers()

    def on_message(self, source: NodeId, message: Packet) -> None:
        handler = self.model.handlers[self.model.roles[self.id], message.name]
        arguments = dict(zip(handler.parameters or (), message.values, strict=True))
        self._run(handler, self._scope() | arguments | {"sender": source})

    def on_timer(self, name: str) -> None:
        self._run(self.model.handlers[self.model.roles[self.id], name], self._scope())

    def _run(self, handler: Handler, scope: dict[str, Any]) -> None:
        """Run a handler if its guard holds, and copy the node's variables back from `scope`."""
        if eval(handler.guard, scope):
            exec(handler.body, scope)
            vars(self).update({name: scope[name] for name in vars(self)})  # other names were temporary
            self._set_timers()

    def _set_timers(self) -> None:
        """Keep a timer pending for exactly those local events whose guards hold."""
        scope = self._scope()
        for (role, event), handler in self.model.handlers.items():
            if role == self.model.roles[self.id] and handler.parameters is None:
                if eval(handler.guard, scope):
                    self.set_timer(event, 0)
                else:
                    self.cancel_timer(event)

    def _scope(self) -> dict[str, Any]:
        """Return the names that a handler can use."""
        model = self.model
        node_names = {node_id: node_id for node_id in model.roles}
        message_types = {event: partial(_packet, event) for _, event in model.handlers if event[0].isupper()}
        others = [peer for peer in self.peers if model.roles[peer] == model.roles[self.id]]
        predefined = {"me": self.id, "others": others, "send": self._send_to}
        return node_names | model.groups | message_types | predefined | vars(self)

    def _send_to(self, to: NodeId | Container[NodeId], packet: Packet) -> None:
        receivers = [to] if isinstance(to, str) else to
        for node_id in self.model.roles:  # a fixed order, even if `to` is a set
            if node_id in receivers:
                self.send(node_id, packet)


def _packet(name: str, *values: Any) -> Packet:
    return Packet(name, values)
