"""Lab 12a, given code: a sharded key-value store whose shards move between servers.

The design follows lab 5 of MIT 6.5840, but without replication.  In a real system, each server here would
be a group of replicas, such as the Raft group of lab 09.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from hashlib import sha256
from math import cos, sin, tau
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

TOKENS = 64
SHARDS = 6
PUSH_MS = 40
PLAN_MS = 80
RETRY_MS = 60


def pairs(mapping: Mapping[Any, Any]) -> tuple[tuple[Any, Any], ...]:
    """Convert a dict to a tuple of pairs, which can be persisted: `dict(pairs(d)) == d`."""
    return tuple(sorted(mapping.items()))


@cache
def place(text: str) -> int:
    """Hash a string to a position from 0 to 2 ** 32 - 1.  The result is the same on every machine."""
    return int.from_bytes(sha256(text.encode()).digest()[:4], "big")


def shard_of(key: str) -> int:
    """Return the shard of a key, from 0 to SHARDS - 1.  A key never changes its shard."""
    return place(key) % SHARDS


@message
class Plan:
    """A configuration: shard n belongs to the server `owners[n]`.

    A configuration with a higher `number` supersedes this one.
    """

    number: int
    owners: tuple[str, ...]

    __label__ = "config {0.number}"


@message
class Shard:
    """The complete state of shard `number`, as stored on a server or sent to one.

    `plan` is the number of the configuration that last moved it.
    `entries` holds its (key, value) pairs.
    `answered` is its deduplication table: the last reply to each client.
    """

    plan: int
    number: int
    entries: tuple[tuple[str, str], ...]
    answered: tuple[tuple[str, Reply], ...]

    def short_form(self) -> str:
        values = [repr(value) for _, value in self.entries] or ["empty"]
        requests = [f"{client}#{reply.number}" for client, reply in self.answered]
        return f"Shard {self.number} (plan {self.plan}, {', '.join(values + requests)})"

    __label__ = "shard {0.number}\nconfig {0.plan}"


@message
class Confirmed:
    """Acknowledges the receipt of shard `number`, sent under configuration `plan`."""

    plan: int
    number: int

    __label__ = "got shard {0.number}\nconfig {0.plan}"


@message
class Request:
    """A client's request `number`: append `letters` to the string under `key`.  Empty `letters` means a read."""

    number: int
    key: str
    letters: str

    def __label__(self) -> str:
        return f"append {self.letters!r}\nto {self.key}" if self.letters else f"read {self.key}"


@message
class Reply:
    """The value of the key after request `number`."""

    number: int
    text: str

    __label__ = "{0.text!r}"


class ShardServer(Node):
    """Serves the shards that it owns, and hands off those that a configuration assigns elsewhere.

    - `plan` is the latest configuration that it has seen.
    - `home` maps shard numbers to the shards that it serves.
    - `leaving` maps shard numbers to (new owner, shard) until the new owner acknowledges.
    - `arrived` maps shard numbers to the configuration under which each last arrived, even if it has left.

    All four are persistent.  In configuration 1, the first server owns every shard.
    """

    on_plan = unwritten("12.2")
    on_shard = unwritten("12.3")

    def on_start(self) -> None:
        first = min((self.id, *self.peers))
        born = [Shard(1, number, (), ()) for number in range(SHARDS)] if self.id == first else []
        self.plan: Plan = self.storage.get("plan", Plan(1, (first,) * SHARDS))
        self.home: dict[int, Shard] = {shard.number: shard for shard in self.storage.get("home", born)}
        self.leaving: dict[int, tuple[str, Shard]] = dict(self.storage.get("leaving", ()))
        self.arrived: dict[int, int] = dict(self.storage.get("arrived", ()))
        self.push()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request():
                self.on_request(source, message)
            case Plan():
                self.on_plan(message)
            case Shard():
                self.on_shard(source, message)
                self.on_plan(self.plan)
            case Confirmed():
                self.on_confirmed(message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "push":
                self.push()
            case _:
                super().on_timer(name)

    # -- helpers for the exercises --------------------------------------------------------------------

    def keep(self) -> None:
        """Persist `plan`, `home`, `leaving` and `arrived` in one atomic write."""
        self.storage.save(plan=self.plan, home=tuple(self.home.values()),
                          leaving=pairs(self.leaving), arrived=pairs(self.arrived))  # fmt: skip

    def push(self) -> None:
        """Send every shard in `leaving` to its new owner, and retry until all are acknowledged."""
        for server, copy in self.leaving.values():
            self.send(server, copy)
        if self.leaving:
            self.set_timer("push", PUSH_MS)

    # -- the rest of the protocol ------------------------------------------------------------

    def on_confirmed(self, confirmed: Confirmed) -> None:
        _, copy = self.leaving.get(confirmed.number, ("", None))
        if copy is not None and copy.plan == confirmed.plan:
            del self.leaving[confirmed.number]
            self.keep()

    def on_request(self, source: NodeId, request: Request) -> None:
        """Execute a request at most once.  Ignore it if its shard is not served here."""
        shard = self.home.get(shard_of(request.key))
        if shard is None:
            return
        texts, answered = dict(shard.entries), dict(shard.answered)
        last = answered.get(source, Reply(0, ""))
        if request.number > last.number:
            texts[request.key] = texts.get(request.key, "") + request.letters
            last = answered[source] = Reply(request.number, texts[request.key])
            self.home[shard.number] = Shard(shard.plan, shard.number, pairs(texts), pairs(answered))
            self.keep()
        if request.number == last.number:
            self.send(source, last)

    def __display__(self, show: Any) -> None:
        show.field("plan", "configuration", agrees=True)
        show.table("home", "shards served")
        show.table("leaving", "shards in handoff")


class Writer(Client):
    """A client that sends each request to all servers, and retries until the shard's owner replies."""

    def on_start(self) -> None:
        self.number: int = self.storage.get("number", 0)
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.number, self.pending = self.number + 1, operation
        self.storage.save(number=self.number)
        self.ask()

    def ask(self) -> None:
        assert self.pending is not None
        self.broadcast(Request(self.number, self.pending.key, self.pending.value or ""))
        self.set_timer("again", RETRY_MS)

    def on_timer(self, name: str) -> None:
        self.ask()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reply():
                if self.pending is not None and message.number == self.number:
                    self.cancel_timer("again")
                    self.complete(self.pending, message.text)
                    self.pending = None
            case _:
                super().on_message(source, message)


class Registrar(Writer):
    """A client that can also act as the shard controller, through the operation ("plan", None, owners).

    It numbers the configurations and rebroadcasts the latest one.  It never waits for a handoff to finish.
    """

    def on_start(self) -> None:
        super().on_start()
        self.plan: Plan = self.storage.get("plan", Plan(1, ()))
        if self.plan.number > 1:
            self.on_timer("plan")

    def on_invoke(self, operation: Operation) -> None:
        if operation.f != "plan":
            super().on_invoke(operation)
            return
        self.plan = Plan(self.plan.number + 1, operation.value)
        self.storage.save(plan=self.plan)
        self.on_timer("plan")
        self.complete(operation, self.plan.number)

    def on_timer(self, name: str) -> None:
        if name == "plan":
            self.broadcast(self.plan)
            self.set_timer("plan", PLAN_MS)
        else:
            super().on_timer(name)


def ring_figure(owner: Any, servers: tuple[str, ...], newcomer: str) -> Any:
    """Draw the hash ring before and after `newcomer` joins `servers`.  Keys that do not move are grey."""
    from labkit.figures import BAND, FAINT, Figure, node_colours, path, picture, text_at

    try:
        owner("account 0", servers)
    except NotImplementedError:  # raised while the figure is drawn, it would leave the cell blank
        return print("No result yet: this needs exercise 12.1, which is not written.")

    names = (*servers, newcomer)
    colours = dict(zip(names, node_colours(names), strict=True))
    keys = sorted((f"account {number}" for number in range(720)), key=place)
    moved = {key for key in keys if owner(key, servers) != owner(key, names)}

    def ring(members: tuple[str, ...], middle: float) -> list[str]:
        turns = [tau * place(key) / 2**32 for key in keys]
        drawn = []
        for key, start, end in zip(keys, turns, [*turns[1:], turns[0] + tau], strict=True):  # up to the next key
            corners = [(80, start), (105, start), (105, end + 0.003), (80, end + 0.003)]
            rim = "L".join(f"{middle + far * sin(turn):.1f} {125 - far * cos(turn):.1f}" for far, turn in corners)
            colour = colours.get(owner(key, members), "black") if key in moved else BAND
            drawn.append(path(f"M{rim}z", 0, fill=colour))
        return drawn

    class Ring(Figure):
        def svg(self) -> str:
            drawn = [*ring(servers, 130), *ring(names, 390), text_at(130, 129, "before", "middle"), text_at(390, 129, "after", "middle")]
            legend = [text_at(530, 90 + 20 * row, f"■ {name}", fill=colours[name]) for row, name in enumerate(names)]
            legend.append(text_at(530, 90 + 20 * len(names), "grey: not moved", fill=FAINT))
            return picture([*drawn, *legend], 650, 250, f"The hash ring before and after {newcomer} joins", self.text())

        def text(self) -> str:
            return f"{newcomer} joins {', '.join(servers)}: {len(moved)} of {len(keys)} keys move"

    return Ring()
