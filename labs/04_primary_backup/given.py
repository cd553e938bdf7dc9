"""Lab 04, given code: messages, servers, a view service and clients, with placeholders for the exercises.

Primary-backup replication follows Alsberg and Day, "A Principle for Resilient Sharing of Distributed
Resources" (1976). The view service appoints the primary, like the master of the Google File System (2003).

The view service may restart, but it is never lost for good. Servers keep their data in memory and lose
it in a crash.
"""

from __future__ import annotations

from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

VIEW_SERVICE = "vs"
PING_MS = 50
DEAD_TICKS = 4
RETRY_MS = 80
TRIES_MAX = 60

Member = tuple[str, int]
"""One incarnation of a server: ("n1", 2) is n1 after its first restart, without the data of ("n1", 1)."""


# -- what clients and stores say to each other ---------------------------------------------------


@message
class Request:
    """A client's operation: `f` is "get", "put" or "append".

    `session` identifies the client, and `number` counts its operations from 1.
    """

    session: str
    number: int
    f: str
    key: str
    value: str | None = None

    def __label__(self) -> str:
        return f"#{self.number} {self.f}\n{self.value or self.key}"


@message
class Reply:
    """The result of operation `number` in `session`."""

    session: str
    number: int
    result: str | None

    def __label__(self) -> str:
        return f"reply #{self.number}\n{self.result or ''}".strip()


def apply(data: dict[str, str], request: Request) -> str | None:
    """Execute `request` on `data`. Return the value for a get, and None for a write."""
    if request.f == "get":
        return data.get(request.key)
    before = data.get(request.key, "") if request.f == "append" else ""
    data[request.key] = before + str(request.value)
    return None


# -- part views: the opening story, a copy that is made later --------------------------------------


@message
class Shipment:
    """Primary to backup: the log entries that follow the first `after` entries."""

    after: int
    requests: tuple[Request, ...]

    def __label__(self) -> str:
        return f"log up to\nentry {self.after + len(self.requests)}"


@message
class ShipmentReply:
    """Backup to primary: the backup has the first `count` log entries."""

    count: int

    __label__ = "ack {0.count}"


class AsyncStore(Node):
    """Asynchronous replication: n1 serves requests and ships its log to n2 every `ship_every_ms`.

    `data` maps keys to strings. `log` lists all writes in order, and n2 has the first `confirmed` of them.
    """

    ship_every_ms = 100
    on_request = unwritten("4.1")

    def on_start(self) -> None:
        self.data: dict[str, str] = {}
        self.log: list[Request] = []
        self.confirmed = 0
        if self.id == "n1":
            self.set_timer("ship", self.ship_every_ms)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request():
                self.on_request(source, message)
            case Shipment():
                self.on_shipment(source, message)
            case ShipmentReply():
                self.confirmed = max(self.confirmed, message.count)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        if len(self.log) > self.confirmed:
            self.send("n2", Shipment(self.confirmed, tuple(self.log[self.confirmed :])))
        self.set_timer("ship", self.ship_every_ms)

    def on_shipment(self, source: NodeId, shipment: Shipment) -> None:
        for request in shipment.requests[len(self.log) - shipment.after :]:
            apply(self.data, request)
            self.log.append(request)
        self.send(source, ShipmentReply(len(self.log)))

    def __display__(self, show: Any) -> None:
        show.table("data", "store", agrees=True)
        show.leads(self.id == "n1")


class FailoverClient(Client):
    """A client that uses n1 until three attempts in a row time out, and then switches to n2 for good."""

    def on_start(self) -> None:
        self.store, self.number, self.tries = "n1", 0, 0
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.number, self.tries = operation, self.number + 1, 0
        self.on_timer("no reply")

    def on_timer(self, name: str) -> None:
        self.tries += 1
        if self.tries > 3:
            self.store = "n2"
        operation = self.pending
        self.send(self.store, Request(self.id, self.number, operation.f, operation.key, operation.value))
        self.set_timer("no reply", RETRY_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending is not None and message.number == self.number:
            self.cancel_timer("no reply")
            self.complete(self.pending, message.result)
            self.pending = None


# -- part views: the view service ------------------------------------------------------------------


@message
class View:
    """The primary and backup of view `number`, each as (id, incarnation) or None.

    View 0 is the initial view, which has neither.
    """

    number: int
    primary: tuple[str, int] | None
    backup: tuple[str, int] | None


NO_VIEW = View(0, None, None)


@message
class Ping:
    """Server to view service: a heartbeat from incarnation `life`.

    `number` is the latest view that the server acknowledges.
    """

    life: int
    number: int

    __label__ = "ping\nview {0.number}"


@message
class GetView:
    """Client to view service: a request for the current view."""

    __label__ = "which view?"


@message
class ViewReply:
    """The current view, in response to a Ping or a GetView."""

    view: View

    def __label__(self) -> str:
        primary = self.view.primary[0] if self.view.primary else "none"
        return f"view {self.view.number}\nprimary {primary}"


class Watch(Node):
    """A failure detector. `silent` maps each member that has pinged to the ticks since its last ping."""

    is_alive = unwritten("4.2")

    def on_start(self) -> None:
        self.silent: dict[Member, int] = {}
        self.set_timer("tick", PING_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Ping():
                self.on_ping(source, message)
            case _:
                super().on_message(source, message)

    def on_ping(self, source: NodeId, ping: Ping) -> None:
        self.silent[source, ping.life] = 0

    def on_timer(self, name: str) -> None:
        self.silent = {member: ticks + 1 for member, ticks in self.silent.items()}
        self.set_timer("tick", PING_MS)

    @property
    def alive(self) -> list[Member]:
        """The live members, in the order of their first pings."""
        return [member for member in self.silent if self.is_alive(member)]

    def __display__(self, show: Any) -> None:
        show.table("silent", "ticks since the last ping")


@message
class Roll:
    """The members that the failure detector considers alive."""

    alive: tuple[tuple[str, int], ...]

    def __label__(self) -> str:
        return "alive: " + (", ".join(id for id, _ in self.alive) or "none")


class RollCall(Watch):
    """A failure detector that only reports the live members, for testing `is_alive`."""

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, GetView):
            self.send(source, Roll(tuple(sorted(self.alive))))
        else:
            super().on_message(source, message)


class Seating(Watch):
    """A view service that assigns the primary and backup roles without waiting for acknowledgements.

    `view` is the current view, and `acknowledged` is the number of the latest view that a primary has
    acknowledged. Both are persisted.
    """

    next_view = unwritten("4.3")

    def on_start(self) -> None:
        super().on_start()
        self.view: View = self.storage.get("view", NO_VIEW)
        self.acknowledged: int = self.storage.get("acknowledged", 0)
        for member in (self.view.primary, self.view.backup):
            if member is not None:
                self.silent[member] = 0  # allow a full timeout after a restart of the service

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, GetView):
            self.send(source, ViewReply(self.view))
        else:
            super().on_message(source, message)

    def on_ping(self, source: NodeId, ping: Ping) -> None:
        super().on_ping(source, ping)
        if self.view.primary == (source, ping.life) and ping.number > self.acknowledged:
            self.acknowledged = ping.number
            self.storage.save(acknowledged=ping.number)
        self.reconsider()
        self.send(source, ViewReply(self.view))

    def on_timer(self, name: str) -> None:
        super().on_timer(name)
        self.reconsider()

    def reconsider(self) -> None:
        """Install the next view. Called after every ping and every tick."""
        self.install(self.next_view())

    def install(self, view: View) -> None:
        """Make `view` the current view, and persist it."""
        if view != self.view:
            self.view = view
            self.storage.save(view=view)

    def facts(self) -> Any:
        """Invariant: a view number is never used for two different assignments of the roles."""
        yield ("view", self.view.number), (self.view.primary, self.view.backup)

    def __display__(self, show: Any) -> None:
        show.field("view.number", "view", agrees=True)
        show.field("view.primary", "primary")
        show.field("view.backup", "backup")
        show.field("acknowledged", "acknowledged view")


class Proposer(Seating):
    """A view service that reports the next view but never installs it, for testing `next_view`."""

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, GetView):
            self.send(source, ViewReply(self.next_view()))
        else:
            super().on_message(source, message)

    def reconsider(self) -> None:
        """Keep the current view."""


class ViewService(Seating):
    """A view service that replaces a primary only after it has acknowledged the current view."""

    reconsider = unwritten("4.4")


class Obedient(Node):
    """A server without data, which pings and acknowledges every view at once."""

    def on_start(self) -> None:
        self.life: int = self.storage.get("life", 0) + 1
        self.storage.save(life=self.life)
        self.settled = 0
        self.on_timer("ping")

    def on_timer(self, name: str) -> None:
        self.send(VIEW_SERVICE, Ping(self.life, self.settled))
        self.set_timer("ping", PING_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply():
                self.settled = max(self.settled, message.view.number)
            case _:
                super().on_message(source, message)


# -- part replication: the messages between stores ---------------------------------------------------


@message
class Forward:
    """Primary to backup: consecutive requests, starting at index `after + 1`."""

    view: int
    after: int
    requests: tuple[Request, ...]

    def __label__(self) -> str:
        requests = ", ".join((request.value or request.f).strip() for request in self.requests)
        return f"forward {requests}\nview {self.view}"


@message
class ForwardReply:
    """Backup to primary: all requests up to `index` have been executed."""

    view: int
    index: int

    __label__ = "ack {0.index}\nview {0.view}"


@message
class State:
    """Primary to backup: the data and the reply table after `executed` requests."""

    view: int
    executed: int
    data: tuple[tuple[str, str], ...]
    answered: tuple[Reply, ...]

    __label__ = "state transfer\nview {0.view}"


@message
class StateReply:
    """Backup to primary: the State of this view has been installed."""

    view: int

    __label__ = "installed\nview {0.view}"


# -- part replication: the stores --------------------------------------------------------------------


class Pair(Node):
    """A primary or backup server without state transfer.

    `me` is this server's (id, incarnation). `executed` is the index of the last executed request.
    `answered` maps each session to its latest reply. `waiting` maps the index of each pending request to
    (client, request). `settled` is the view number that this server acknowledges in its pings.
    """

    execute = unwritten("4.5")
    on_request = unwritten("4.6")
    on_forward = unwritten("4.7")
    on_forward_reply = unwritten("4.8")

    def on_start(self) -> None:
        self.life: int = self.storage.get("life", 0) + 1
        self.storage.save(life=self.life)
        self.me: Member = (self.id, self.life)
        self.view, self.settled = NO_VIEW, 0
        self.data: dict[str, str] = {}
        self.answered: dict[str, Reply] = {}
        self.executed = 0
        self.waiting: dict[int, tuple[NodeId, Request]] = {}
        self.on_timer("ping")

    def on_timer(self, name: str) -> None:
        self.send(VIEW_SERVICE, Ping(self.life, self.settled))
        self.resend()
        self.set_timer("ping", PING_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply():
                if message.view.number > self.view.number:
                    self.enter(message.view)
            case Request():
                if self.is_primary:
                    self.on_request(source, message)
            case Forward():
                self.on_forward(source, message)
            case ForwardReply():
                self.on_forward_reply(source, message)
            case _:
                super().on_message(source, message)

    def enter(self, view: View) -> None:
        """Switch to the newer `view`, without a state transfer."""
        self.view, self.settled = view, view.number
        if not self.is_primary:
            self.waiting = {}
        elif view.backup is None:
            self.settle_all()
        self.resend()

    # -- to be called ----------------------------------------------------------------------------

    @property
    def is_primary(self) -> bool:
        """Whether this incarnation is the primary of its current view."""
        return self.view.primary == self.me

    def perform(self, index: int, request: Request) -> Reply:
        """Execute `request` as the entry at `index`."""
        self.executed = index
        return self.execute(request)

    def settle(self, index: int) -> None:
        """Execute the pending request at `index`, and reply to its client."""
        client, request = self.waiting.pop(index)
        self.send(client, self.perform(index, request))

    def settle_all(self) -> None:
        """Execute all pending requests in index order, and reply to their clients."""
        for index in sorted(self.waiting):
            self.settle(index)

    def forward(self) -> None:
        """Send all pending requests to the backup, once the view is acknowledged."""
        is_ready = self.settled == self.view.number and self.view.backup is not None
        if self.waiting and is_ready:
            requests = tuple(self.waiting[index][1] for index in sorted(self.waiting))
            forward = Forward(self.view.number, min(self.waiting) - 1, requests)
            self.send(self.view.backup[0], forward)

    def resend(self) -> None:
        """Retransmit the requests that the backup has not acknowledged."""
        self.forward()

    def __display__(self, show: Any) -> None:
        show.field("view.number", "view", agrees=True)
        show.field("view.primary", "primary")
        show.field("view.backup", "backup")
        show.field("life", "incarnation")
        show.field("executed")
        show.table("data", "store", agrees=True)
        show.leads(self.is_primary)


class Alone(Pair):
    """An unreplicated server, for testing `execute`."""

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Request):
            self.send(source, self.perform(self.executed + 1, message))
        else:
            super().on_message(source, message)


class RejoiningStore(Pair):
    """A server with state transfer. `state_of` is the view of the last State that it installed."""

    enter = unwritten("4.9")

    def on_start(self) -> None:
        super().on_start()
        self.state_of = 0

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case State():
                self.on_state(source, message)
            case StateReply():
                self.on_state_reply(message)
            case _:
                super().on_message(source, message)

    def send_state(self) -> None:
        """Send the data and the reply table to the backup. Pending requests are not included."""
        answered = tuple(self.answered[session] for session in sorted(self.answered))
        data = tuple(sorted(self.data.items()))
        self.send(self.view.backup[0], State(self.view.number, self.executed, data, answered))

    def on_state(self, source: NodeId, state: State) -> None:
        if self.state_of != state.view:  # a duplicate must not undo later requests
            self.state_of, self.executed = state.view, state.executed
            self.data = dict(state.data)
            self.answered = {reply.session: reply for reply in state.answered}
        self.send(source, StateReply(state.view))

    def on_state_reply(self, reply: StateReply) -> None:
        if self.settled < reply.view == self.view.number:
            self.settled = reply.view
            self.resend()

    def resend(self) -> None:
        """Retransmit the State until the backup confirms it, and pending requests after that."""
        if self.is_primary and self.settled < self.view.number:
            self.send_state()
        else:
            super().resend()


class Store(RejoiningStore):
    """A server with fencing: it ignores messages that other servers sent in a different view."""

    belongs = unwritten("4.10")

    def on_message(self, source: NodeId, message: Any) -> None:
        from_a_store = isinstance(message, Forward | ForwardReply | State | StateReply)
        if from_a_store and not self.belongs(message):
            return  # fenced
        super().on_message(source, message)


class FenceProbe(Store):
    """A server that records in `accepted` whether it accepted the last message, for testing `belongs`."""

    def belongs(self, message: Forward | ForwardReply | State | StateReply) -> bool:
        self.accepted = bool(super().belongs(message))
        return self.accepted


class StoreClient(Client):
    """A client that sends requests to the primary. After a timeout, it refreshes its view and retries."""

    def on_start(self) -> None:
        self.view, self.number, self.tries = NO_VIEW, 0, 0
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.number, self.tries = operation, self.number + 1, 1
        if self.view.primary is None:
            self.send(VIEW_SERVICE, GetView())
        self.ask()

    def ask(self) -> None:
        """Send the pending operation to the primary, if the client knows one."""
        operation = self.pending
        if self.view.primary is not None:
            request = Request(self.id, self.number, operation.f, operation.key, operation.value)
            self.send(self.view.primary[0], request)
        self.set_timer("no reply", RETRY_MS)

    def on_timer(self, name: str) -> None:
        if self.tries == TRIES_MAX:
            self.give_up(self.pending)
            self.pending = None
            return
        self.tries += 1
        self.send(VIEW_SERVICE, GetView())
        self.ask()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply():
                self.on_view(message.view)
            case Reply():
                self.on_reply(message)
            case _:
                super().on_message(source, message)

    def on_view(self, view: View) -> None:
        if view.number > self.view.number:
            self.view = view
            if self.pending is not None:
                self.ask()

    def on_reply(self, reply: Reply) -> None:
        if self.pending is not None and reply.number == self.number:
            self.cancel_timer("no reply")
            self.complete(self.pending, reply.result)
            self.pending = None


# -- for the notebooks -------------------------------------------------------------------------------


def primary_of(run: Any) -> NodeId:
    """The id of the view service's current primary, or "n1" if there is none."""
    primary = run.observe(VIEW_SERVICE)["view"].primary
    return primary[0] if primary else "n1"


def members(store: str, count: int = 2, service: str = "ViewService") -> dict[str, str]:
    """The roles of a view service and `count` servers: ``simulate(Store, nodes=members("Store"), ...)``."""
    return {VIEW_SERVICE: service} | {f"n{number}": store for number in range(1, count + 1)}
