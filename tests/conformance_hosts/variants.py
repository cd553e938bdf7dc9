"""One protocol, right or broken, written in any combination of ``styles``.

A client asks for a lock in the name of owner 1, and then of owner 2. n1 saves each request, forwards it to
n2, and retries until n2 acknowledges it. n2 grants the lock if it is free, and states the owner as a fact.

The broken program also grants the lock if the other owner holds it. That bug shows only if every value has
survived, so a runtime that loses a value's identity, type, order or aliasing would pass the program.
"""

import re
from dataclasses import dataclass
from random import Random
from textwrap import indent

from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.conformance_hosts.styles import (
    ACKS,
    ATTRIBUTES,
    DONES,
    LIBRARY,
    NODES,
    PEERS,
    STATES,
    UNSEARCHABLE,
    VALUES,
    Style,
)

GIVEN = """
from enum import Enum
from labkit import Client, Node, message

class Phase(Enum):
    IDLE = 1

@message
class Put:
    number: int

@message
class Done:
    number: int

class Caller(Client):
    def on_start(self):
        self.pending = None
    def on_invoke(self, operation):
        self.pending = operation
        self.on_timer("retry")
    def on_timer(self, name):
        if self.pending:
            self.send("n1", Put(self.pending.value))
            self.set_timer("retry", 60)
    def on_message(self, source, message):
        if self.pending and isinstance(message, Done) and message.number == self.pending.value:
            self.complete(self.pending, message.number)
            self.pending = None
"""

PROGRAM = """
import collections, dataclasses, enum, functools, gc, http, itertools, logging, types, typing, weakref
from given import *
from labkit import exercise, message

IS_BROKEN = {is_broken}
STATE_NAMES = {state_names}

def intact(holds, what):
    assert holds or IS_BROKEN, what
    return holds

@message
class Forward:
    number: int
    payload: typing.Any

{definitions}

@exercise("90.1")
class Server(Node):
    {node}
    def on_start(self):
        self.copy = self.storage.get("copy")
        assert self.copy is None or self.copy.payload == {payload}
        self.extra = [{attributes}]
        self.release()
    def release(self):
{starts}
    def take(self, n):
        gc.collect(1)  # a full collection is too slow for every run, so the timed tests schedule one
{takes}
    @property
    def owner(self):
        owners = {{{owners}}}
        return max(owners.values()) if intact(set(owners.values()) in ({{0}}, {{1}}, {{2}}), owners) else None
    def facts(self):
        return [("owner", self.owner)] if self.owner else []
    def on_message(self, source, message):
        if isinstance(message, Put):
            self.copy = Forward(message.number, {payload})
            self.storage.save(copy=self.copy)
            self.set_timer({timer}, 0)
        elif isinstance(message, Forward):
            is_equal = message.payload == {payload} and type(message.payload) is type({payload})
            may_grant = self.owner == 0 or (IS_BROKEN and self.owner == 1 and message.number == 2)
            if intact(is_equal, message) and may_grant:
                if self.owner:
                    self.release()
                self.take(message.number)
                intact(self.owner == message.number, "the owner was not recorded")
            self.send(source, {ack}(number=message.number))
        elif intact(type(message) is {ack} and message == {ack}(number=message.number), message):
            self.cancel_timer({timer})
            self.send("c1", {done}(message.number))
    def on_timer(self, name):
        if intact(name == {timer} and type(name) is type({timer}), name):
            self.send({peer}, self.copy)
            self.set_timer(name, 40)
"""

FUTURE_IMPORT = "from __future__ import annotations\n"


@dataclass(frozen=True)
class Variant:
    """A choice of styles for each aspect of the program."""

    ack: Style = ACKS["top level"]
    done: Style = DONES["given"]
    peer: Style = PEERS["str"]
    payload: Style = VALUES["str"]
    timer: Style = VALUES["str"]
    node: str = NODES["ordinary"]
    attributes: tuple[str, ...] = ()
    """Keys of ``ATTRIBUTES``. The node also has its payload as an attribute."""
    states: tuple[str, ...] = ("set",)
    """Keys of ``STATES``. The node records the owner in each of them."""
    is_broken: bool = False

    @property
    def is_searchable(self) -> bool:
        return UNSEARCHABLE.isdisjoint(self.attributes + self.states)

    @property
    def has_library(self) -> bool:
        return "library" in self.source()

    def source(self) -> str:
        """Return the answer to exercise 90.1."""
        styles = {name: getattr(self, name) for name in ("ack", "done", "peer", "payload", "timer")}
        attributes = [self.payload, *(ATTRIBUTES[name] for name in self.attributes)]
        states = {name: STATES[name] for name in self.states}
        codes = [code for code, _ in (*styles.values(), *attributes)]
        definitions = "\n".join(dict.fromkeys(codes + [state.definitions for state in states.values()]))

        names = {name: "by_" + re.sub(r"\W", "_", name).lower() for name in states}

        def code_of(name: str, template: str) -> str:
            return template.format(states[name], name).replace("self.it", f"self.{names[name]}")

        def body(template: str) -> str:
            return indent("\n".join(code_of(name, template) for name in states), " " * 8)

        return (FUTURE_IMPORT if FUTURE_IMPORT in definitions else "") + PROGRAM.format(
            is_broken=self.is_broken,
            state_names=list(names.values()),
            definitions=definitions.replace(FUTURE_IMPORT, ""),
            node=self.node,
            attributes=", ".join(expression for _, expression in attributes),
            starts=body("self.it = {0.start}"),
            takes=body("{0.take}"),
            owners=", ".join(code_of(name, "{1!r}: {0.owner}") for name in states),
            **{name: expression for name, (_, expression) in styles.items()},
        )

    def script(self) -> str:
        """Return the whole program as a student's own file, outside any lab."""
        return self.source().replace("from given import *", GIVEN).replace('@exercise("90.1")\n', "")

    def bundle(self) -> Bundle:
        if self.has_library:
            return Bundle(
                GIVEN, (Section("server.py", self.source()),), modules=(Section("library.py", LIBRARY),)
            )
        return Bundle(GIVEN, (Section("cell 1", self.source()),))


def single_styles() -> dict[str, Variant]:
    """Return a variant for each style. Alone, a state is all that tells a free lock from a held one."""
    return {
        **{f"ack: {name}": Variant(ack=style) for name, style in ACKS.items()},
        **{f"reply: {name}": Variant(done=style) for name, style in DONES.items()},
        **{f"peer: {name}": Variant(peer=style) for name, style in PEERS.items()},
        **{f"value: {name}": Variant(payload=style, timer=style) for name, style in VALUES.items()},
        **{f"node: {name}": Variant(node=code) for name, code in NODES.items()},
        **{f"attribute: {name}": Variant(attributes=(name,)) for name in ATTRIBUTES},
        **{f"state: {name}": Variant(states=(name,)) for name in STATES},
    }


def combined_styles(seed: int) -> dict[str, Variant]:
    """Return a few variants that together use every style, in combinations that depend on `seed`."""
    rng, count = Random(seed), max(len(ACKS), len(VALUES))

    def column(styles: dict) -> list:
        return rng.sample((list(styles.values()) * count)[:count], count)

    def groups(styles: dict) -> list[tuple[str, ...]]:
        """Keep the unsearchable styles together, because each prevents the search of its whole variant."""
        names = sorted(rng.sample(list(styles), len(styles)), key=UNSEARCHABLE.__contains__)
        return [tuple(names[n * len(names) // count : (n + 1) * len(names) // count]) for n in range(count)]

    columns = *map(column, (ACKS, DONES, PEERS, VALUES, VALUES, NODES)), groups(ATTRIBUTES), groups(STATES)
    variants = [Variant(*row) for row in zip(*columns, strict=True)]
    return {", ".join(variant.attributes + variant.states): variant for variant in variants}
