"""A primary-backup store that replicates state instead of operations.

The primary executes each request at once, reads included, which creates a new version of the state. It
sends the backup the current values and sessions that changed after the last version that the backup
confirmed. It sends the whole state instead if the backup has confirmed nothing in this view, or is further
behind than the journal of changed keys reaches. Every update subsumes the earlier ones, so lost, duplicated
and reordered updates need no buffers. The backup never executes a command.

As in chain replication, the backup replies to the client. The primary replies only if it has no backup, or
to a retry whose version the backup has confirmed. An update carries its view, from which the backup may
learn of that view. The incarnation is a boot counter in stable storage.
"""

from __future__ import annotations

from typing import Any

from given import (
    INITIAL_VIEW,
    PING_MS,
    VIEW_SERVICE,
    KeyValueStore,
    Ping,
    Reply,
    Request,
    Result,
    Server,
    Snapshot,
    View,
    ViewReply,
)

from labkit import Node, NodeId, message

JOURNAL_VERSIONS = 24


@message
class Session:
    """A client's latest operation, and the version that its execution created."""

    client: str
    sequence: int
    result: Result
    version: int


@message
class Update:
    """Brings the backup to `version`. If `is_whole`, it replaces the state; otherwise it is merged in."""

    view: View
    version: int
    is_whole: bool
    values: Snapshot
    sessions: tuple[Session, ...]


@message
class Confirm:
    view_number: int
    version: int


class Replica(Node):
    def on_start(self) -> None:
        incarnation = self.storage.get("boots", 0) + 1
        self.storage.save(boots=incarnation)
        self.me = Server(self.id, incarnation)
        self.view = INITIAL_VIEW
        self.store = KeyValueStore()
        self.sessions: dict[str, Session] = {}
        self.version = 0
        self.installed_view = 0
        self.confirmed: int | None = None
        self.journal: list[tuple[int, str]] = []
        self.on_timer("ping")

    def on_timer(self, name: str) -> None:
        is_ready = self.is_primary() and (self.view.backup is None or self.confirmed is not None)
        self.send(VIEW_SERVICE, Ping(self.me.incarnation, self.view.number if is_ready else 0))
        self.synchronize()
        self.set_timer("ping", PING_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case ViewReply():
                self.adopt(message.view)
            case Request() if self.is_primary():
                self.serve(message)
            case Update():
                self.adopt(message.view)
                if message.view == self.view and self.view.backup == self.me:
                    self.absorb(message)
                    self.send(source, Confirm(self.view.number, self.version))
            case Confirm() if message.view_number == self.view.number:
                self.confirmed = max(self.confirmed or 0, message.version)

    def is_primary(self) -> bool:
        return self.view.primary == self.me

    def adopt(self, view: View) -> None:
        if view.number > self.view.number:
            self.view = view
            self.confirmed = None
            self.journal = []
            self.synchronize()

    def serve(self, request: Request) -> None:
        session = self.sessions.get(request.client)
        if session is None or request.sequence > session.sequence:
            self.version += 1
            result = self.store.apply(request.command)
            session = Session(request.client, request.sequence, result, self.version)
            self.sessions[request.client] = session
            if request.command.f != "get":
                self.journal.append((self.version, request.command.key))
            self.journal = [change for change in self.journal if change[0] > self.version - JOURNAL_VERSIONS]
        elif request.sequence < session.sequence:
            return
        if self.view.backup is None or (self.confirmed is not None and session.version <= self.confirmed):
            self.answer(session)
        else:
            self.synchronize()

    def synchronize(self) -> None:
        """As primary, send the backup everything that it has not confirmed."""
        since = self.confirmed
        if not self.is_primary() or self.view.backup is None or since == self.version:
            return
        if since is None or self.version - since > JOURNAL_VERSIONS:
            is_whole, values, sessions = True, self.store.snapshot(), tuple(self.sessions.values())
        else:
            keys = sorted({key for version, key in self.journal if version > since})
            is_whole, values = False, tuple((key, self.store.data[key]) for key in keys)
            sessions = tuple(session for session in self.sessions.values() if session.version > since)
        self.send(self.view.backup.id, Update(self.view, self.version, is_whole, values, sessions))

    def absorb(self, update: Update) -> None:
        """As backup, move to the update's version. Versions are comparable only within one view."""
        if self.installed_view == update.view.number and update.version <= self.version:
            return
        news = [session for session in update.sessions if session != self.sessions.get(session.client)]
        if update.is_whole:
            self.store, self.sessions = KeyValueStore(), {}
        self.store.data.update(update.values)
        self.sessions.update({session.client: session for session in update.sessions})
        self.installed_view, self.version = update.view.number, update.version
        for session in news:
            self.answer(session)

    def answer(self, session: Session) -> None:
        self.send(session.client, Reply(session.sequence, session.result))
