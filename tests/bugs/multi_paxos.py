"""Multi-Paxos with batching (BATCH commands per slot) and pipelining (WINDOW open slots).

The subclasses at the end each have one seeded bug (model-labelled).
"""

from labkit import Client, Node, message


@message
class Cmd:
    client: str
    seq: int
    f: str
    key: object
    value: object


@message
class Prepare:
    ballot: tuple
    first: int


@message
class Promise:
    ballot: tuple
    votes: tuple


@message
class Accept:
    ballot: tuple
    slot: int
    batch: tuple


@message
class Accepted:
    ballot: tuple
    slot: int


@message
class Decide:
    slot: int
    batch: tuple


@message
class Beat:
    ballot: tuple
    applied: int


@message
class Fetch:
    slot: int


@message
class Reply:
    seq: int
    value: object


class Paxos(Node):
    BATCH, WINDOW, BEAT_MS, SUSPECT_MS = 4, 2, 50, (200, 400)

    def on_start(self):
        self.promised = self.storage.get("promised", (0, ""))
        self.votes = {s: v for s in range(self.storage.get("top", 0)) if (v := self.storage.get(f"v{s}"))}
        self.decided, self.applied, self.data, self.sessions = {}, 0, {}, {}
        self.step_down()
        self.boot()

    def boot(self):
        if self.id == "n1" and self.promised[0] == 0:
            self.campaign()

    def step_down(self):
        self.role, self.ballot, self.promises, self.open, self.queue, self.next = (
            "follower",
            None,
            {},
            {},
            [],
            0,
        )
        self.cancel_timer("beat")
        self.suspect_later()

    def suspect_later(self):
        self.set_timer("suspect", *self.SUSPECT_MS)

    def is_quorum(self, ids):
        return 2 * len(ids) > len(self.peers) + 1

    def promise(self, ballot):
        if ballot > self.promised:
            self.promised = ballot
            self.storage.save(promised=ballot)
            if self.role != "follower" and ballot != self.ballot:
                self.step_down()

    def vote(self, ballot, slot, batch):
        self.promise(ballot)
        self.votes[slot] = (ballot, batch)
        self.storage.save(**{f"v{slot}": (ballot, batch)}, top=max(slot + 1, self.storage.get("top", 0)))

    def votes_from(self, first):
        return tuple((s, *v) for s, v in self.votes.items() if s >= first)

    def campaign(self):
        self.step_down()
        self.role, self.ballot = "candidate", (self.promised[0] + 1, self.id)
        self.promise(self.ballot)
        self.promises = {self.id: self.votes_from(self.applied)}
        self.broadcast(Prepare(self.ballot, self.applied))

    def recovered(self):
        best = {}
        for votes in self.promises.values():
            for slot, ballot, batch in votes:
                if slot not in best or ballot > best[slot][0]:
                    best[slot] = (ballot, batch)
        return best

    def lead(self):
        best = self.recovered()
        self.role, self.promises = "leader", {}
        self.cancel_timer("suspect")
        self.next = max(max(best, default=-1) + 1, self.applied)
        self.repropose(best)
        self.beat_later()
        self.pump()

    def repropose(self, best):
        for slot in range(self.applied, self.next):
            self.propose(slot, best[slot][1] if slot in best else ())

    def beat_later(self):
        self.set_timer("beat", self.BEAT_MS)

    def propose(self, slot, batch):
        self.vote(self.ballot, slot, batch)
        self.open[slot] = (batch, {self.id})
        self.broadcast(Accept(self.ballot, slot, batch))

    def pump(self):
        while self.role == "leader" and self.queue and len(self.open) < self.WINDOW:
            batch, self.queue = tuple(self.queue[: self.BATCH]), self.queue[self.BATCH :]
            self.next += 1
            self.propose(self.next - 1, batch)

    def is_current(self, ballot):
        return ballot == self.ballot

    def is_new(self, cmd):
        return cmd.seq > self.sessions.get(cmd.client, (-1,))[0]

    def learn(self, slot, batch):
        self.decided[slot] = batch
        while self.applied in self.decided:
            for cmd in self.decided[self.applied]:
                if self.is_new(cmd):
                    if cmd.f == "write":
                        self.data[cmd.key] = cmd.value
                    self.sessions[cmd.client] = (cmd.seq, self.data.get(cmd.key) if cmd.f == "read" else None)
                if self.role == "leader":
                    self.send(cmd.client, Reply(*self.sessions[cmd.client]))
            self.applied += 1

    def on_message(self, source, m):  # noqa: C901
        match m:
            case Cmd() if self.role != "follower":
                if m not in self.queue:
                    self.queue.append(m)
                self.pump()
            case Prepare(ballot, first) if ballot >= self.promised:
                self.promise(ballot)
                self.suspect_later()
                self.send(source, Promise(ballot, self.votes_from(first)))
            case Promise(ballot, votes) if self.role == "candidate" and ballot == self.ballot:
                self.promises[source] = votes
                if self.is_quorum(self.promises):
                    self.lead()
            case Accept(ballot, slot, batch) if ballot >= self.promised:
                self.vote(ballot, slot, batch)
                self.suspect_later()
                self.send(source, Accepted(ballot, slot))
            case Accepted(ballot, slot) if self.is_current(ballot) and slot in self.open:
                batch, acks = self.open[slot]
                acks.add(source)
                if self.is_quorum(acks):
                    del self.open[slot]
                    self.announce(slot, batch)
                    self.learn(slot, batch)
                    self.pump()
            case Decide(slot, batch):
                self.learn(slot, batch)
            case Beat(ballot, applied) if ballot >= self.promised:
                self.promise(ballot)
                self.suspect_later()
                if applied > self.applied + self.WINDOW:
                    self.send(source, Fetch(self.applied))
            case Fetch(first):
                for slot in range(first, min(first + 20, self.applied)):
                    self.send(source, Decide(slot, self.decided[slot]))

    def announce(self, slot, batch):
        self.broadcast(Decide(slot, batch))

    def on_timer(self, name):
        if name == "suspect":
            self.campaign()
        else:
            self.broadcast(Beat(self.ballot, self.applied))
            for slot, (batch, acks) in self.open.items():
                for peer in self.peers:
                    if peer not in acks:
                        self.send(peer, Accept(self.ballot, slot, batch))
            self.beat_later()

    def facts(self):
        return [(("the batch in slot", s), b) for s, b in self.decided.items()]


class PaxosClient(Client):
    RETRY_MS = 150

    def on_start(self):
        self.op, self.seq, self.target = None, 0, 0

    def on_invoke(self, op):
        self.op, self.seq = op, self.seq + 1
        self.ask()

    def ask(self):
        self.send(self.peers[self.target], Cmd(self.id, self.seq, self.op.f, self.op.key, self.op.value))
        self.set_timer("retry", self.RETRY_MS)

    def on_timer(self, name):
        self.target = (self.target + 1) % len(self.peers)
        self.ask()

    def on_message(self, source, reply):
        if self.op and reply.seq == self.seq:
            op, self.op = self.op, None
            self.cancel_timer("retry")
            self.complete(op, reply.value)


class AnyVote(Paxos):
    """A new leader takes the first vote it sees, not the highest."""

    def recovered(self):
        best = {}
        for votes in self.promises.values():
            for slot, ballot, batch in votes:
                best.setdefault(slot, (ballot, batch))
        return best


class NoGapFill(Paxos):
    """Holes that pipelining leaves are not filled with no-ops."""

    def repropose(self, best):
        for slot in sorted(best):
            if slot >= self.applied:
                self.propose(slot, best[slot][1])


class OldAck(Paxos):
    """An Accepted of an earlier ballot counts."""

    def is_current(self, ballot):
        return self.role == "leader"


class NoDedup(Paxos):
    """A retried command is applied again."""

    def is_new(self, cmd):
        return True


class VolatilePromise(Paxos):
    """The promise is not saved."""

    def on_start(self):
        super().on_start()
        if self.role == "follower":
            self.promised = max((b for b, _ in self.votes.values()), default=(0, ""))
