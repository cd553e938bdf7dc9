"""Lab 11, given code: PBFT's messages, replica and client, with a place for each exercise.

Section numbers refer to Castro and Liskov, "Practical Byzantine Fault Tolerance" (1999).  Links are
authenticated, so a replica knows who sent each message.  Requests, Prepares, Checkpoints and ViewChanges
are also signed, because replicas forward them as evidence.  Unlike in the paper, PrePrepares, Commits and
NewViews carry no signature.

Not included: crash recovery (a crashed replica counts as faulty and stays down) and real cryptography.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

WINDOW = 40
CHECKPOINT = 10
PATIENCE_MS = 200
RETRY_MS = 150
CATCH_UP_MS = 50


def faulty(replicas: int) -> int:
    """Return f, the most Byzantine replicas that a cluster of this size tolerates.

    >>> [faulty(count) for count in (1, 3, 4, 6, 7, 10)]
    [0, 0, 1, 1, 2, 3]
    """
    return (replicas - 1) // 3


def digest(what: Any) -> str:
    """Return a short hash of a message. We assume that it has no collisions."""
    return sha256(repr(what).encode()).hexdigest()[:8]


# -- messages ------------------------------------------------------------------------------------


@message
class Seal:
    """A simulated signature by the node `by` on the content with digest `what`."""

    by: str
    what: str


def is_sealed(seal: Seal, by: NodeId, *what: Any) -> bool:
    """Return whether `seal` is the signature of node `by` on exactly these values."""
    return seal == Seal(by, digest(what))


@message
class Request:
    """A client's signed request to append `text` to the log.

    `number` counts this client's requests. It is not a sequence number.
    """

    client: str
    number: int
    text: str
    seal: Seal | None = None

    __label__ = "request\n{0.text}"


NOTHING = Request("", 0, "")
"""The null request: a no-op for a sequence number that no collected view change proves prepared."""


def asked(client: NodeId, number: int, text: str) -> Request:
    """Return a request that is signed by its client."""
    return Request(client, number, text, Seal(client, digest((client, number, text))))


def is_asked(request: Request) -> bool:
    """Return whether the request is the null request or has a valid client signature."""
    return request == NOTHING or request == asked(request.client, request.number, request.text)


@message
class PrePrepare:
    """The primary of `view` assigns the sequence number `number` to `request`."""

    view: int
    number: int
    request: Request

    __label__ = "pre-prepare\n{0.number}: {0.request.text}"


@message
class Prepare:
    """A backup has accepted the pre-prepare for the request with this digest.

    `seal` is the sender's signature on (view, number, digest).
    """

    view: int
    number: int
    digest: str
    seal: Seal

    __label__ = "prepare {0.number}"


@message
class Commit:
    """The sender has prepared the request with this digest."""

    view: int
    number: int
    digest: str

    __label__ = "commit {0.number}"


@message
class Reply:
    """The client's request `number` was executed, at position `line` of the log."""

    number: int
    line: int

    __label__ = "reply\nposition {0.line}"


@message
class Certificate:
    """A prepared certificate: proof that `request` was prepared in `view`.

    `number` is its sequence number, and `seals` are the signatures of the Prepares.
    """

    view: int
    number: int
    request: Request
    seals: tuple[Seal, ...]


@message
class Checkpoint:
    """The sender's log had this digest after executing sequence number `number`.

    `seal` is the sender's signature on (number, digest).
    """

    number: int
    digest: str
    seal: Seal

    __label__ = "checkpoint {0.number}"


@message
class Stable:
    """A stable checkpoint. `seals` are the signatures of a quorum of Checkpoints."""

    number: int
    digest: str
    seals: tuple[Seal, ...]


BEGINNING = Stable(0, digest(()), ())
"""The initial stable checkpoint, which needs no signatures."""


@message
class FetchState:
    """The sender has fallen behind `checkpoint`, and asks for a state transfer."""

    checkpoint: Stable

    __label__ = "fetch state\nup to {0.checkpoint.number}"


@message
class StateTransfer:
    """The log of executed requests as it was at `checkpoint`."""

    checkpoint: Stable
    log: tuple[Request, ...]

    __label__ = "state\nup to {0.checkpoint.number}"


@message
class ViewChange:
    """The sender has stopped working in earlier views and wants to move to `view`.

    It reports its last stable checkpoint and everything it has prepared since.
    `seal` is the sender's signature on (view, stable, prepared).
    """

    view: int
    stable: Stable
    prepared: tuple[Certificate, ...]
    seal: Seal

    __label__ = "view-change\nto view {0.view}"


@message
class NewView:
    """The primary of `view` starts that view.

    `changes` holds the (sender, ViewChange) pairs that it collected.
    `orders` holds the pre-prepares that follow from them.
    """

    view: int
    changes: tuple[tuple[str, ViewChange], ...]
    orders: tuple[PrePrepare, ...]

    __label__ = "new-view {0.view}"


# -- the replica -----------------------------------------------------------------------------------


class Replica(Node):
    """A PBFT replica of an append-only log.

    - `view` is the current view, and `is_active` is False during a view change.
    - `orders` maps each sequence number to the request that was pre-prepared in this view.
    - `votes` maps (Prepare or Commit, view, sequence number, digest) to the set of senders.
    - `prepared` maps each sequence number to its latest prepared certificate.
    - `done` is the last sequence number that is finished in this view.
    - `book` is the log of executed requests.
    - `stable` is the last stable checkpoint.  The WINDOW sequence numbers after it are accepted.
    - `patience_ms` is the view-change timeout.

    Nothing is persisted: a crashed replica counts as one of the f faulty ones.
    """

    quorum = unwritten("11.1")
    on_pre_prepare = unwritten("11.2")
    on_vote = unwritten("11.3")
    leave = unwritten("11.5")
    orders_for = unwritten("11.6")
    is_justified = unwritten("11.7")

    def on_start(self) -> None:
        self.view, self.is_active = 0, True
        self.orders: dict[int, Request] = {}
        self.votes: dict[tuple[type, int, int, str], set[NodeId]] = {}
        self.prepared: dict[int, Certificate] = {}
        self.done = 0
        self.executed = 0
        self.book: tuple[Request, ...] = ()
        self.stable = BEGINNING
        self.waiting: dict[NodeId, Request] = {}
        self.changes: dict[NodeId, ViewChange] = {}
        self.patience_ms = PATIENCE_MS
        self.is_timed = False

    @property
    def replicas(self) -> tuple[NodeId, ...]:
        """All replicas, in the order in which they become primary."""
        return tuple(sorted((self.id, *self.peers)))

    @property
    def enough(self) -> int:
        """The quorum size."""
        return type(self).quorum(len(self.replicas))

    def primary(self, view: int) -> NodeId:
        """Return the primary of `view`."""
        return self.replicas[view % len(self.replicas)]

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for line, request in enumerate(self.book, 1):
            yield ("log entry", line), request

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request():
                if is_asked(message) and message != NOTHING:
                    self.on_request(message)
            case PrePrepare():
                if self.is_active and is_asked(message.request):
                    self.on_pre_prepare(source, message)
            case Prepare() | Commit() | Checkpoint() | ViewChange() if source not in (self.id, *self.peers):
                pass  # only replicas vote: any number of clients may be faulty
            case Prepare() | Commit():
                self._screen_vote(source, message)
            case Checkpoint():
                if is_sealed(message.seal, source, message.number, message.digest):
                    self.on_checkpoint(source, message)
            case ViewChange():
                self.on_view_change(source, message)
            case NewView():
                self.on_new_view(source, message)
            case Reply() | FetchState() | StateTransfer():
                pass  # a traitor may take a replica for a client, and only TidyReplica transfers state
            case _:
                super().on_message(source, message)

    def _screen_vote(self, source: NodeId, vote: Prepare | Commit) -> None:
        """Pass a vote to `on_vote`, unless it is forged or no longer needed."""
        is_over = vote.view < self.view or (vote.view == self.view and vote.number <= self.done)
        is_over = is_over or (isinstance(vote, Prepare) and vote.view == self.view and self.is_prepared(vote.number))
        if not is_over and self.is_genuine(source, vote):
            self.on_vote(source, vote)

    def on_timer(self, name: str) -> None:
        match name:
            case "patience":
                self.leave()
            case _:
                super().on_timer(name)

    # -- helpers for the exercises --------------------------------------------------------------------

    def seal(self, *what: Any) -> Seal:
        """Return this replica's signature on the given values."""
        return Seal(self.id, digest(what))

    def heard(self, kind: type, number: int) -> set[NodeId]:
        """Return the senders of the Prepares, or Commits, that match this view's pre-prepare for `number`."""
        request = self.orders.get(number) if self.is_active else None
        return self.votes.get((kind, self.view, number, digest(request)), set()) if request else set()

    def is_prepared(self, number: int) -> bool:
        """Return whether `self.prepared` holds a certificate from the current view for `number`."""
        return number in self.prepared and self.prepared[number].view == self.view

    def certificate(self, number: int) -> Certificate:
        """Build the prepared certificate for `number`, and discard the Prepares that it replaces."""
        request = self.orders[number]
        voters = sorted(self.heard(Prepare, number) - {self.primary(self.view)})
        said = digest((self.view, number, digest(request)))
        seals = tuple(Seal(voter, said) for voter in voters[: self.enough - 1])
        self.votes.pop((Prepare, self.view, number, digest(request)), None)
        return Certificate(self.view, number, request, seals)

    def execute(self) -> None:
        """Execute sequence number `done + 1`: append its request to the log and reply to the client."""
        self.done += 1
        request = self.orders[self.done]
        self.votes = {key: who for key, who in self.votes.items() if key[1:3] != (self.view, self.done)}
        if self.done == self.executed + 1:
            self.executed = self.done
            if request != NOTHING and request not in self.book:
                self.book = (*self.book, request)
            self.on_progress()
        if request in self.book:
            self.send(request.client, Reply(request.number, self.book.index(request) + 1))

    def is_proved(self, claim: Certificate | Stable) -> bool:
        """Return whether a certificate or stable checkpoint has enough valid signatures."""
        signers = {seal.by for seal in claim.seals} & set(self.replicas)
        if isinstance(claim, Stable):
            said, needed = (claim.number, claim.digest), self.enough
        else:
            said, needed = (claim.view, claim.number, digest(claim.request)), self.enough - 1
            signers.discard(self.primary(claim.view))
        return claim == BEGINNING or (
            len(signers) >= needed and all(seal.what == digest(said) for seal in claim.seals)
        )

    # -- the rest of the protocol ------------------------------------------------------------

    def is_genuine(self, source: NodeId, vote: Prepare | Commit) -> bool:
        return isinstance(vote, Commit) or is_sealed(vote.seal, source, vote.view, vote.number, vote.digest)

    def on_request(self, request: Request) -> None:
        """Repeat the reply to an executed request.  For any other, start the view-change timer."""
        if request in self.book:
            self.send(request.client, Reply(request.number, self.book.index(request) + 1))
            return
        self.waiting[request.client] = request
        self.order(request)
        if not self.is_timed:
            self.is_timed = True
            self.set_timer("patience", self.patience_ms)

    def order(self, request: Request) -> None:
        """On the primary, assign the request a sequence number, or resend its pre-prepare."""
        if not self.is_active or self.primary(self.view) != self.id:
            return
        known = [number for number, ordered in self.orders.items() if ordered == request]
        number = known[0] if known else max((self.stable.number, self.done, *self.orders)) + 1
        if number <= self.stable.number + WINDOW:
            self.orders[number] = request
            self.broadcast(PrePrepare(self.view, number, request))

    def on_progress(self) -> None:
        """After an execution, restart or stop the view-change timer, and send a checkpoint if one is due."""
        self.waiting = {client: request for client, request in self.waiting.items() if request not in self.book}
        self.is_timed = bool(self.waiting)
        if self.waiting:
            self.set_timer("patience", self.patience_ms)
        else:
            self.cancel_timer("patience")
            self.patience_ms = PATIENCE_MS
        if self.executed % CHECKPOINT == 0:
            state = digest(self.book)
            checkpoint = Checkpoint(self.executed, state, self.seal(self.executed, state))
            self.broadcast(checkpoint)
            self.on_checkpoint(self.id, checkpoint)

    def on_checkpoint(self, source: NodeId, checkpoint: Checkpoint) -> None:
        """Ignore checkpoints.  TidyReplica uses them for garbage collection."""

    def on_view_change(self, source: NodeId, change: ViewChange) -> None:
        """Collect ViewChanges.  The new primary starts its view once it has a quorum of them."""
        known = self.changes.get(source)
        if change.view < self.view or (known and known.view >= change.view):
            return
        if not is_sealed(change.seal, source, change.view, change.stable, change.prepared):
            return
        self.changes[source] = change
        calls = tuple(sorted((who, c) for who, c in self.changes.items() if c.view == change.view))
        is_new = change.view > self.view or not self.is_active
        if self.primary(change.view) == self.id and is_new and len(calls) >= self.enough:
            first = self.orders_for(tuple(change for _, change in calls))
            orders = tuple(PrePrepare(change.view, number, request) for number, request in sorted(first.items()))
            new_view = NewView(change.view, calls, orders)
            self.broadcast(new_view)
            self.begin(new_view)

    def on_new_view(self, source: NodeId, new_view: NewView) -> None:
        is_new = new_view.view > self.view or (new_view.view == self.view and not self.is_active)
        if is_new and source == self.primary(new_view.view) and self.is_justified(new_view):
            self.begin(new_view)

    def begin(self, new_view: NewView) -> None:
        """Enter the new view and process its pre-prepares, even those for requests already executed here."""
        self.view, self.is_active, self.orders = new_view.view, True, {}
        checkpoints = [change.stable for _, change in new_view.changes if self.is_proved(change.stable)]
        self.stable = max([self.stable, *checkpoints], key=lambda stable: stable.number)
        self.votes = {key: who for key, who in self.votes.items() if key[1] >= self.view}
        self.done = max(self.stable.number, min((order.number - 1 for order in new_view.orders), default=self.executed))
        if self.is_timed:
            self.set_timer("patience", self.patience_ms)  # this primary, too, gets its full time
        for order in new_view.orders:
            if self.primary(self.view) == self.id:
                self.orders[order.number] = order.request
            else:
                self.on_pre_prepare(self.primary(self.view), order)
        for request in self.waiting.values():
            self.order(request)

    def __display__(self, show: Any) -> None:
        show.log("book", "executed log", facts=["log entry"])
        show.field("view", agrees=True)
        show.field("is_active", "active")
        show.field("stable", "stable checkpoint")
        show.leads(self.is_active and self.primary(self.view) == self.id)


class TidyReplica(Replica):
    """A replica with garbage collection, state transfer (section 4.3) and the liveness rules of section 4.5.2.

    - `marks` maps (sequence number, digest) to the signatures of those Checkpoints, by sender.
    - `early` holds the (sender, message) pairs that wait for the window or the view to advance.
    - `last_new_view` is the NewView of the last view that this replica started.
    - `reminded` holds the replicas to which it has resent that message in the last RETRY_MS.
    """

    on_checkpoint = unwritten("11.8")

    def on_start(self) -> None:
        super().on_start()
        self.marks: dict[tuple[int, str], dict[NodeId, Seal]] = {}
        self.early: list[tuple[NodeId, Any]] = []
        self.is_catching_up = False
        self.last_new_view: NewView | None = None
        self.reminded: set[NodeId] = set()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case FetchState():
                self.on_fetch_state(source, message.checkpoint)
            case StateTransfer():
                self.on_state_transfer(message)
            case _ if self.is_early(message):
                self.hold_back(source, message)
            case Checkpoint():
                super().on_message(source, message)
                self.limit_checkpoints(source)
            case _:
                super().on_message(source, message)
        while ready := next((pair for pair in self.early if not self.is_early(pair[1])), None):
            self.early.remove(ready)
            super().on_message(*ready)
        if self.done < self.stable.number <= self.executed:  # this view was repeating requests that are now discarded
            self.done = self.stable.number
            self.resume_execution()
        if not self.is_catching_up and self.latest_checkpoint().number > self.executed:
            self.is_catching_up = True
            self.set_timer("catch up", CATCH_UP_MS)  # the missing messages may still be in flight

    def on_timer(self, name: str) -> None:
        match name:
            case "catch up":
                self.fetch_state()
            case "patience":
                self.on_timeout()
            case "remind":
                self.reminded = set()
            case _:
                super().on_timer(name)

    # -- liveness: keeping the replicas in the same view ---------------------------------------------

    def lacks_quorum(self) -> bool:
        """Return whether this replica is changing to a view that fewer than a quorum have asked for or passed."""
        senders = [sender for sender, change in self.changes.items() if change.view >= self.view]
        return not self.is_active and self.id in senders and len(senders) < self.enough

    def on_timeout(self) -> None:
        """Resend messages that may be lost, and move to the next view unless that would mean running ahead."""
        if self.is_active and not self.waiting:
            return  # it joined a view change without a request of its own, and that view has started
        for (number, state), seals in self.marks.items():
            if self.id in seals:
                self.broadcast(Checkpoint(number, state, seals[self.id]))
        if self.lacks_quorum():
            self.broadcast(self.changes[self.id])
            self.set_timer("patience", self.patience_ms)
        else:
            self.leave()

    def on_view_change(self, source: NodeId, change: ViewChange) -> None:
        """Count a ViewChange, and send the NewView to a replica that has missed it."""
        is_retry = change.view == self.view and change == self.changes.get(source)
        if self.is_active and self.last_new_view and (is_retry or change.view < self.view):
            self.resend_new_view(source)
        self.count_view_change(source, change)

    def resend_new_view(self, replica: NodeId) -> None:
        """Send the last NewView, with a rate limit so that a faulty replica cannot cause a flood."""
        if not self.reminded:
            self.set_timer("remind", RETRY_MS)
        if replica not in self.reminded:
            self.reminded.add(replica)
            self.send(replica, self.last_new_view)

    def count_view_change(self, sender: NodeId, change: ViewChange) -> None:
        """Join the highest view that f+1 replicas have reached, and restart the timer once a quorum has."""
        lacked_quorum = self.lacks_quorum()
        super().on_view_change(sender, change)
        later = sorted((one.view for one in self.changes.values() if one.view > self.view), reverse=True)
        f = faulty(len(self.replicas))
        if sender != self.id and len(later) > f:
            self.view = later[f] - 1  # `leave` adds one
            self.leave()
        elif lacked_quorum and not self.lacks_quorum():
            self.set_timer("patience", self.patience_ms)

    def on_new_view(self, source: NodeId, new_view: NewView) -> None:
        """Only the primary can start its view.  From any other sender, just count the signed ViewChanges."""
        if source == self.primary(new_view.view):
            super().on_new_view(source, new_view)
            return
        for sender, change in new_view.changes:
            if sender in self.peers:
                self.count_view_change(sender, change)

    def begin(self, new_view: NewView) -> None:
        self.last_new_view = new_view
        super().begin(new_view)

    def on_progress(self) -> None:
        """Keep the timer and its timeout if a state transfer arrives during a view change."""
        timeout_ms = self.patience_ms
        super().on_progress()
        if not self.is_active:
            self.patience_ms = timeout_ms
            self.set_timer("patience", timeout_ms)

    # -- early messages ------------------------------------------------------------------------------

    def is_early(self, message: Any) -> bool:
        """Return whether a message is above the high watermark, or is a pre-prepare that overtook its NewView."""
        if isinstance(message, PrePrepare):
            next_view = self.view + 1 if self.is_active else self.view
            if message.view >= next_view:
                return message.number > self.stable.number
        return isinstance(message, PrePrepare | Prepare | Commit) and message.number > self.stable.number + WINDOW

    def hold_back(self, source: NodeId, message: PrePrepare | Prepare | Commit) -> None:
        """Keep a replica's early message, if it is at most one window above the high watermark.

        For each sender, message type and sequence number, only the first message of the highest view is kept.
        """
        if source not in self.replicas or message.number > self.stable.number + 2 * WINDOW:
            return
        for sender, held in self.early:
            if (sender, type(held), held.number) == (source, type(message), message.number):
                if held.view >= message.view:
                    return
                self.early.remove((sender, held))
                break
        self.early.append((source, message))

    def limit_checkpoints(self, sender: NodeId) -> None:
        """Keep only a sender's highest Checkpoints, as many as fit in two windows."""
        keys = [key for key, seals in self.marks.items() if sender in seals]
        keys.sort(key=lambda key: key[0], reverse=True)
        for key in keys[2 * WINDOW // CHECKPOINT :]:
            del self.marks[key][sender]
            if not self.marks[key]:
                del self.marks[key]

    # -- state transfer ------------------------------------------------------------------------------

    def latest_checkpoint(self) -> Stable:
        """Return the latest checkpoint that a quorum has signed, whether or not this replica has reached it."""
        claims = [Stable(*key, tuple(seals.values())) for key, seals in self.marks.items()]
        return max([self.stable, *filter(self.is_proved, claims)], key=lambda stable: stable.number)

    def fetch_state(self) -> None:
        """Ask for a state transfer, for as long as this replica is behind the latest checkpoint."""
        checkpoint = self.latest_checkpoint()
        self.is_catching_up = checkpoint.number > self.executed
        if self.is_catching_up:
            self.broadcast(FetchState(checkpoint))
            self.set_timer("catch up", RETRY_MS)

    def on_fetch_state(self, source: NodeId, checkpoint: Stable) -> None:
        """Send the prefix of the log that has the checkpoint's digest, if there is one."""
        for length in range(min(checkpoint.number, len(self.book)), -1, -1):
            if digest(self.book[:length]) == checkpoint.digest:
                self.send(source, StateTransfer(checkpoint, self.book[:length]))
                return

    def on_state_transfer(self, transfer: StateTransfer) -> None:
        """Adopt a newer log if a quorum has signed its digest, and execute the committed requests after it."""
        checkpoint = transfer.checkpoint
        is_newer = checkpoint.number > self.executed and checkpoint.number >= self.stable.number
        if not is_newer or not self.is_proved(checkpoint) or digest(transfer.log) != checkpoint.digest:
            return
        committed = self.done  # after a view change, this can be ahead of the checkpoint
        self.book = transfer.log
        self.executed = self.done = checkpoint.number
        self.on_progress()
        while self.done < committed:
            self.execute()
        self.resume_execution()

    def resume_execution(self) -> None:
        """Execute the requests that were already committed when `done` jumped forward."""
        number = self.done + 1
        if self.is_prepared(number):  # a duplicate of its own Commit resumes execution
            self.on_vote(self.id, Commit(self.view, number, digest(self.orders[number])))


class Skipping(TidyReplica):
    """For the checks of exercise 11.8: its own Checkpoint stands for executing all requests up to that number."""

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Checkpoint) and source == self.id:
            self.executed = max(self.executed, message.number)
            self.done = max(self.done, message.number)
        Replica.on_message(self, source, message)


class Trusting(Replica):
    """A replica that accepts every NewView without validating it."""

    def is_justified(self, new_view: NewView) -> bool:
        return True


class Listener(Trusting):
    """A replica that handles pre-prepares but only records votes, so it does not need exercise 11.3."""

    def on_start(self) -> None:
        super().on_start()
        self.noted: tuple[tuple[NodeId, Prepare | Commit], ...] = ()
        self.premature: tuple[int, ...] = ()

    def on_vote(self, source: NodeId, vote: Prepare | Commit) -> None:
        self.noted = (*self.noted, (source, vote))
        if source == self.id and vote.number not in self.orders:
            self.premature = (*self.premature, vote.number)


class Veteran(Listener):
    """A replica in view 1 with 13 requests executed, a stable checkpoint at 10, and y prepared at 11 in view 0."""

    def on_start(self) -> None:
        super().on_start()
        self.view, self.executed, self.done, y, state = 1, 13, 10, asked("c2", 1, "y"), digest("ten lines")
        self.book, said = (y,), digest((0, 11, digest(y)))
        self.prepared[11] = Certificate(0, 11, y, tuple(Seal(name, said) for name in ("n2", "n3")))
        self.stable = Stable(10, state, tuple(Seal(name, digest((10, state))) for name in ("n1", "n2", "n3")))


class Straggler(Veteran):
    """A Veteran that has executed only 7 sequence numbers, so it is behind its own stable checkpoint."""

    def on_start(self) -> None:
        super().on_start()
        self.executed, self.done, self.book = 7, 7, ()


class WaryStraggler(Straggler):
    """A Straggler that validates NewViews."""

    def is_justified(self, new_view: NewView) -> bool:
        return Replica.is_justified(self, new_view)


class CountingStraggler(Straggler):
    """A Straggler that counts votes."""

    def on_vote(self, source: NodeId, vote: Prepare | Commit) -> None:
        Replica.on_vote(self, source, vote)


class Gullible(Replica):
    """A replica with a quorum size of two, for a cluster of three."""

    enough = 2


class Waiting(Replica):
    """A replica that starts with a pending request from c2, so its view-change timer is running."""

    def on_start(self) -> None:
        super().on_start()
        self.on_request(asked("c2", 1, "y"))


# -- the client ------------------------------------------------------------------------------------


class Asker(Client):
    """A PBFT client with one request in flight at a time.  `answers` maps each replica to its result."""

    on_reply = unwritten("11.4")

    def on_start(self) -> None:
        self.number = 0
        self.pending: Operation | None = None
        self.answers: dict[NodeId, int] = {}

    def on_invoke(self, operation: Operation) -> None:
        self.number, self.pending, self.answers = self.number + 1, operation, {}
        self.request = asked(self.id, self.number, operation.value)
        self.send(self.peers[0], self.request)
        self.set_timer("again", RETRY_MS)

    def on_timer(self, name: str) -> None:
        """The request has timed out, so resend it to all replicas."""
        self.broadcast(self.request)
        self.set_timer("again", RETRY_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reply():
                if source in self.peers:  # another client's word does not count
                    self.on_reply(source, message)
            case _:
                super().on_message(source, message)

    def believe(self, line: int) -> None:
        """Complete the pending operation with this log position as its result."""
        self.cancel_timer("again")
        self.complete(self.pending, line)
        self.pending = None
