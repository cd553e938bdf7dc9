"""Correct designs for exercise 29.1. Each one's messages are defined above it."""

from collections import defaultdict

from grading.authoring.answers import answer


@message
class Prepare:
    ballot: tuple


@message
class Promise:
    ballot: tuple
    voted: tuple
    vote: str | None


@message
class Accept:
    ballot: tuple
    value: str


@message
class Accepted:
    ballot: tuple


@message
class TooLow:
    round: int


@answer("29.1", variant="textbook Paxos")
class Peer(Node):
    """Textbook Paxos in one class. A node sends messages to itself, and rejects only a low Prepare."""

    def on_start(self):
        self.promised = self.storage.get("promised", (0, ""))
        self.voted = self.storage.get("voted", (0, ""))
        self.vote = self.storage.get("vote")
        self.round = self.storage.get("round", 0)
        self.client = self.own_value = self.ballot = self.value = self.decision = None
        self.promises, self.accepts = {}, set()

    def to_all(self, message):
        for node in (self.id, *self.peers):
            self.send(node, message)

    def is_majority(self, nodes):
        return len(nodes) > (len(self.peers) + 1) // 2

    def on_timer(self, name):
        self.round = max(self.round, self.promised[0]) + 1
        self.storage.save(round=self.round)
        self.ballot, self.value = (self.round, self.id), None
        self.promises, self.accepts = {}, set()
        self.to_all(Prepare(self.ballot))
        self.set_timer("retry", 100, 200)

    def on_message(self, source, message):
        match message:
            case Propose() if self.decision is not None:
                self.send(source, Decided(self.decision))
            case Propose(value) if self.client is None:
                self.client, self.own_value = source, value
                self.on_timer("retry")
            case Prepare(ballot) if ballot >= self.promised:
                self.promised = ballot
                self.storage.save(promised=ballot)
                self.send(source, Promise(ballot, self.voted, self.vote))
            case Accept(ballot, value) if ballot >= self.promised:
                self.promised, self.voted, self.vote = ballot, ballot, value
                self.storage.save(promised=ballot, voted=ballot, vote=value)
                self.send(source, Accepted(ballot))
            case Prepare():
                self.send(source, TooLow(self.promised[0]))
            case TooLow(round):
                self.round = max(self.round, round)
            case Promise(ballot) if ballot == self.ballot and self.value is None:
                self.promises[source] = message
                if self.is_majority(self.promises):
                    highest = max(self.promises.values(), key=lambda promise: promise.voted)
                    self.value = self.own_value if highest.vote is None else highest.vote
                    self.to_all(Accept(self.ballot, self.value))
            case Accepted(ballot) if ballot == self.ballot and self.value is not None:
                self.accepts.add(source)
                if self.is_majority(self.accepts):
                    self.decision = self.value
                    self.cancel_timer("retry")
                    self.send(self.client, Decided(self.decision))


@answer("29.1", variant="Paxos without timers")
class Peer(Node):
    """Paxos without timers: every copy of a request starts a new ballot."""

    def on_start(self):
        self.promised = self.storage.get("promised", (0, ""))
        self.voted = self.storage.get("voted", (0, ""))
        self.vote = self.storage.get("vote")
        self.round = self.storage.get("round", 0)
        self.client = self.own_value = self.ballot = self.value = self.decision = None
        self.promises, self.accepts = {}, set()

    def to_all(self, message):
        for node in (self.id, *self.peers):
            self.send(node, message)

    def is_majority(self, nodes):
        return len(nodes) > (len(self.peers) + 1) // 2

    def begin(self):
        self.round = max(self.round, self.promised[0]) + 1
        self.storage.save(round=self.round)
        self.ballot, self.value = (self.round, self.id), None
        self.promises, self.accepts = {}, set()
        self.to_all(Prepare(self.ballot))

    def on_message(self, source, message):
        match message:
            case Propose() if self.decision is not None:
                self.send(source, Decided(self.decision))
            case Propose(value):
                self.client, self.own_value = source, value
                self.begin()
            case Prepare(ballot) if ballot >= self.promised:
                self.promised = ballot
                self.storage.save(promised=ballot)
                self.send(source, Promise(ballot, self.voted, self.vote))
            case Accept(ballot, value) if ballot >= self.promised:
                self.promised, self.voted, self.vote = ballot, ballot, value
                self.storage.save(promised=ballot, voted=ballot, vote=value)
                self.send(source, Accepted(ballot))
            case Prepare():
                self.send(source, TooLow(self.promised[0]))
            case TooLow(round):
                self.round = max(self.round, round)
            case Promise(ballot) if ballot == self.ballot and self.value is None:
                self.promises[source] = message
                if self.is_majority(self.promises):
                    highest = max(self.promises.values(), key=lambda promise: promise.voted)
                    self.value = self.own_value if highest.vote is None else highest.vote
                    self.to_all(Accept(self.ballot, self.value))
            case Accepted(ballot) if ballot == self.ballot and self.value is not None:
                self.accepts.add(source)
                if self.is_majority(self.accepts):
                    self.decision = self.value
                    self.send(self.client, Decided(self.decision))


@message
class P1a:
    ballot: tuple


@message
class P1b:
    ballot: tuple
    last: tuple


@message
class P2a:
    ballot: tuple
    value: str


@message
class P2b:
    ballot: tuple


@message
class Rejected:
    ballot: tuple
    higher: tuple


@message
class Chosen:
    value: str


@answer("29.1", variant="Paxos with random backoff")
class Peer(Node):
    """Paxos with rejections and random backoff. A node calls its own acceptor, and announces a decision."""

    def on_start(self):
        self.promised, self.last = self.storage.get("acceptor", ((0, ""), ((0, ""), None)))
        self.chosen = self.storage.get("chosen")
        self.waiting, self.seen, self.ballot, self.phase = {}, 0, None, 0
        self.quorum = (len(self.peers) + 1) // 2 + 1

    def tell(self, node, message):
        self.on_message(node, message) if node == self.id else self.send(node, message)

    def start(self, phase, message):
        self.phase, self.replies = phase, {}
        self.tell(self.id, message)
        self.broadcast(message)

    def on_timer(self, name):
        if self.chosen is None:
            self.ballot = (max(self.seen, self.promised[0]) + 1, self.id)
            self.start(1, P1a(self.ballot))
            self.set_timer("again", 150 + self.random.randint(0, 150))

    def on_message(self, source, message):
        if isinstance(message, Propose):
            if self.chosen is not None:
                self.send(source, Decided(self.chosen))
            elif source not in self.waiting:
                self.waiting[source] = message.value
                self.on_timer("again")
        elif isinstance(message, Chosen):
            if self.chosen is None:
                self.chosen, self.phase = message.value, 0
                self.storage.save(chosen=message.value)
                for client in self.waiting:
                    self.send(client, Decided(message.value))
        elif isinstance(message, (P1a, P2a)):
            if message.ballot < self.promised:
                self.tell(source, Rejected(message.ballot, self.promised))
                return
            self.promised = message.ballot
            if isinstance(message, P2a):
                self.last = (message.ballot, message.value)
            self.storage.save(acceptor=(self.promised, self.last))
            self.tell(
                source, P2b(message.ballot) if isinstance(message, P2a) else P1b(message.ballot, self.last)
            )
        elif message.ballot == self.ballot and self.phase:
            self.on_reply(source, message)

    def on_reply(self, source, message):
        if isinstance(message, Rejected):
            self.seen, self.phase = max(self.seen, message.higher[0]), 0
            self.set_timer("again", self.random.uniform(10, 120))
        elif isinstance(message, P1b) == (self.phase == 1):
            self.replies[source] = message
            if len(self.replies) >= self.quorum and self.phase == 1:
                value = max((one.last for one in self.replies.values()), key=lambda last: last[0])[1]
                self.value = min(self.waiting.values()) if value is None else value
                self.start(2, P2a(self.ballot, self.value))
            elif len(self.replies) >= self.quorum:
                self.broadcast(Chosen(self.value))
                self.tell(self.id, Chosen(self.value))


@message
class Request:
    number: int


@message
class Grant:
    number: int
    accepted_number: int
    accepted_value: str | None


@message
class Offer:
    number: int
    value: str


@message
class Learn:
    number: int
    value: str


@message
class Refusal:
    number: int


class Acceptor:
    def __init__(self, node):
        self.node = node
        self.number, self.accepted_number, self.value = node.storage.get("acceptor", (0, 0, None))

    def handle(self, source, message):
        if message.number >= self.number:
            self.number = message.number
            if isinstance(message, Offer):
                self.accepted_number, self.value = message.number, message.value
            self.node.storage.save(acceptor=(self.number, self.accepted_number, self.value))
            if isinstance(message, Offer):
                self.node.everyone(Learn(message.number, message.value))
            else:
                self.node.send(source, Grant(message.number, self.accepted_number, self.value))
        else:
            self.node.send(source, Refusal(self.number))


class Proposer:
    def __init__(self, node):
        self.node, self.own_value, self.number, self.promises = node, None, 0, None
        self.highest_seen = 0

    def start(self):
        node = self.node
        used = max(node.storage.get("used", 0), node.acceptor.number, self.highest_seen)
        self.number, self.promises = (used // 10 + 1) * 10 + node.nodes.index(node.id), {}
        node.storage.save(used=self.number)
        node.everyone(Request(self.number))
        node.set_timer("ballot", 80, 300)

    def handle(self, source, message):
        if message.number == self.number and self.promises is not None:
            self.promises[source] = (message.accepted_number, message.accepted_value)
            if len(self.promises) > len(self.node.nodes) / 2:
                number, value = max(self.promises.values(), key=lambda pair: pair[0])
                self.node.everyone(Offer(self.number, value if number else self.own_value))
                self.promises = None


class Learner:
    def __init__(self, size):
        self.size, self.votes, self.value = size, defaultdict(set), None

    def handle(self, source, message):
        self.votes[message.number].add(source)
        if len(self.votes[message.number]) > self.size / 2:
            self.value = message.value


@answer("29.1", variant="Paxos with role objects")
class Peer(Node):
    """Three role objects in each node. Ballots are integers, and every acceptor tells every learner."""

    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.acceptor, self.proposer, self.learner = Acceptor(self), Proposer(self), Learner(len(self.nodes))
        self.clients = set()

    def everyone(self, message):
        for node in self.nodes:
            self.send(node, message)

    def on_timer(self, name):
        if self.learner.value is None:
            self.proposer.start()

    def on_message(self, source, message):
        if isinstance(message, Propose):
            self.clients.add(source)
            if self.proposer.own_value is None:
                self.proposer.own_value = message.value
                self.on_timer("ballot")
        elif isinstance(message, Refusal):
            self.proposer.highest_seen = max(self.proposer.highest_seen, message.number)
        else:
            {Grant: self.proposer, Learn: self.learner}.get(type(message), self.acceptor).handle(
                source, message
            )
        if self.learner.value is not None:
            for client in sorted(self.clients):
                self.send(client, Decided(self.learner.value))
            self.clients.clear()


@message
class AskVote:
    term: int
    stamp: int


@message
class Vote:
    term: int


@message
class Append:
    term: int
    stamp: int
    value: str
    is_committed: bool


@message
class Appended:
    term: int


@message
class Stale:
    term: int


@answer("29.1", variant="Raft with one entry")
class Peer(Node):
    """Raft with a log of one entry, which a new leader stamps with its own term."""

    def on_start(self):
        self.term, self.voted_for, self.stamp, self.value = self.storage.get("state", (0, None, 0, None))
        self.role, self.own_value, self.decision, self.supporters = "follower", None, None, set()

    def persist(self):
        self.storage.save(state=(self.term, self.voted_for, self.stamp, self.value))

    def wait(self):
        if self.own_value is not None and self.decision is None:
            self.set_timer("election", 150, 300)

    def on_timer(self, name):
        if name == "heartbeat" and self.role == "leader":
            self.broadcast(Append(self.term, self.stamp, self.value, self.decision is not None))
            self.set_timer("heartbeat", 60)
        elif name == "election" and self.role != "leader" and self.decision is None:
            self.term, self.voted_for = self.term + 1, self.id
            self.role, self.supporters = "candidate", {self.id}
            self.persist()
            self.broadcast(AskVote(self.term, self.stamp))
            self.wait()

    def has_majority(self, source):
        self.supporters.add(source)
        return 2 * len(self.supporters) > len(self.peers) + 1

    def on_message(self, source, message):
        if isinstance(message, Propose):
            if self.decision is not None:
                self.send(source, Decided(self.decision))
            elif self.own_value is None:
                self.own_value = message.value
                self.wait()
            return
        if message.term > self.term:
            if self.role == "leader":
                self.wait()
            self.term, self.voted_for, self.role = message.term, None, "follower"
            self.persist()
        self.on_server_message(source, message)

    def reject_if_stale(self, source, message):
        if message.term < self.term:
            self.send(source, Stale(self.term))

    def on_server_message(self, source, message):
        if isinstance(message, AskVote):
            self.reject_if_stale(source, message)
            if message.term == self.term and self.voted_for in (None, source) and message.stamp >= self.stamp:
                self.voted_for = source
                self.persist()
                self.send(source, Vote(self.term))
            elif message.stamp < self.stamp and self.own_value is None:  # only this node may be able to win
                self.own_value = self.value
                self.wait()
            elif self.decision is not None:
                self.send(source, Append(self.term, self.stamp, self.decision, True))
        elif isinstance(message, Append) and message.is_committed:
            self.decision = message.value
        elif isinstance(message, Append) and message.term < self.term:
            self.reject_if_stale(source, message)
        elif isinstance(message, Append):
            self.role, self.stamp, self.value = "follower", message.stamp, message.value
            self.persist()
            self.send(source, Appended(self.term))
            self.wait()
        elif isinstance(message, Vote) and message.term == self.term and self.role == "candidate":
            if self.has_majority(source):
                self.role, self.supporters = "leader", {self.id}
                self.stamp, self.value = self.term, self.own_value if self.value is None else self.value
                self.persist()
                self.on_timer("heartbeat")
        elif isinstance(message, Appended) and message.term == self.term and self.role == "leader":
            self.on_appended(source)

    def on_appended(self, source):
        if self.has_majority(source):
            self.decision = self.value


@message
class Estimate:
    view: int
    stamp: int
    value: str


@message
class Adopt:
    view: int
    value: str


@message
class Ack:
    view: int


@message
class Final:
    value: str


@answer("29.1", variant="a rotating coordinator")
class Peer(Node):
    """A rotating coordinator: view v belongs to node v mod n, and a timeout moves to the next view."""

    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.view, self.stamp, self.value = self.storage.get("state", (0, 0, None))
        self.final, self.client = self.storage.get("final"), None
        self.estimates, self.acks = {}, set()

    def enter(self, view):
        self.view, self.estimates, self.acks = view, {self.id: (self.stamp, self.value)}, set()
        self.storage.save(state=(self.view, self.stamp, self.value))
        self.broadcast(Estimate(view, self.stamp, self.value))
        self.set_timer("view", 200)

    def on_timer(self, name):
        if self.final is None:
            self.enter(self.view + 1)

    def adopt(self, value):
        self.stamp, self.value = self.view, value
        self.storage.save(state=(self.view, self.stamp, self.value))

    def decide(self, value):
        self.final = value
        self.storage.save(final=value)
        if self.client:
            self.send(self.client, Decided(value))

    def on_message(self, source, message):
        if self.final is not None:
            if not isinstance(message, Final):
                self.send(source, Decided(self.final) if isinstance(message, Propose) else Final(self.final))
            return
        if isinstance(message, Final):
            self.decide(message.value)
        elif isinstance(message, Propose):
            if self.client is None:
                self.client = source
                self.value = message.value if self.value is None else self.value
                self.enter(self.view + 1)
        elif message.view >= self.view:
            self.on_view_message(source, message)
        else:
            self.send(source, Estimate(self.view, self.stamp, self.value))  # tells it that it is behind

    def on_view_message(self, source, message):
        if message.view > self.view:
            self.value = message.value if self.value is None else self.value
            self.enter(message.view)
        if isinstance(message, Adopt):
            self.adopt(message.value)
            self.send(source, Ack(message.view))
        elif isinstance(message, Ack):
            self.acks |= {self.id, source}
            if 2 * len(self.acks) > len(self.nodes):
                self.decide(self.value)
                self.broadcast(Final(self.value))
        elif self.nodes[self.view % len(self.nodes)] == self.id and self.stamp < self.view:
            self.estimates[source] = (message.stamp, message.value)
            self.estimates[self.id] = (self.stamp, self.value)
            if 2 * len(self.estimates) > len(self.nodes):
                self.adopt(max(self.estimates.values())[1])
                self.broadcast(Adopt(self.view, self.value))


@message
class Status:
    view: int
    vote: tuple
    wish: str
    result: str


@answer("29.1", variant="servers that broadcast their state")
class Peer(Node):
    """Views with a rotating leader. Servers only broadcast their state, on each change and on a timer."""

    def on_start(self):
        self.view, self.vote = self.storage.get("state", (0, (-1, "")))
        self.wish = self.result = ""
        self.client = None
        self.heard = {}
        self.servers = sorted([self.id, *self.peers])

    def status(self):
        return Status(self.view, self.vote, self.wish, self.result)

    def publish(self):
        self.storage.save(state=(self.view, self.vote))
        self.broadcast(self.status())

    def on_timer(self, name):
        if not self.result:
            self.view += 1
            self.set_timer("view", 300, 400)
            self.publish()

    def on_message(self, source, message):
        before = self.status()
        if isinstance(message, Propose):
            self.client = source
            self.wish = self.wish or message.value
        elif self.result:
            if not message.result:
                self.send(source, before)
            return
        else:
            self.heard[source] = message
            self.wish = self.wish or message.wish
            self.result = message.result
            self.view = max(self.view, message.view)
            if message.vote[0] == self.view:
                self.vote = message.vote
        if not self.result:
            self.advance()
        if self.status() != before:
            self.set_timer("view", 300, 400)
            self.publish()
        if self.result and self.client:
            self.send(self.client, Decided(self.result))

    def advance(self):
        votes = [status.vote for status in self.heard.values() if status.view == self.view]
        majority = len(self.servers) // 2 + 1
        leads = self.servers[self.view % len(self.servers)] == self.id
        if leads and self.vote[0] < self.view and len(votes) + 1 >= majority:
            self.vote = (self.view, max([self.vote, *votes])[1] or self.wish)
        if self.vote[0] == self.view and votes.count(self.vote) + 1 >= majority:
            self.result = self.vote[1]


@message
class RequestVote:
    term: int
    entry_term: int


@message
class VoteGranted:
    term: int


@message
class AppendEntry:
    term: int
    value: str
    committed: bool


@message
class EntryAppended:
    term: int


@message
class Forward:
    term: int
    value: str


@answer("29.1", variant="Raft with heartbeats and forwarding")
class Peer(Node):
    """Raft with a log of one entry, heartbeats that never stop, and requests forwarded to the leader."""

    def on_start(self):
        self.term, self.voted, self.entry = self.storage.get("state", (0, None, (0, "")))
        self.role, self.result = "follower", None
        self.majority = (len(self.peers) + 1) // 2 + 1
        self.set_timer("tick", 150, 300)

    def persist(self):
        self.storage.save(state=(self.term, self.voted, self.entry))

    def on_timer(self, name):
        if self.role == "leader":
            value = self.entry[1]
            self.broadcast(AppendEntry(self.term, value, bool(self.result)))
            self.set_timer("tick", 50)
            return
        self.term, self.voted, self.role, self.acks = self.term + 1, self.id, "candidate", {self.id}
        self.persist()
        self.broadcast(RequestVote(self.term, self.entry[0]))
        self.set_timer("tick", 150, 300)

    def lead_with(self, value):
        self.entry = (self.term, self.entry[1] or value)
        self.persist()

    def on_message(self, source, message):
        if isinstance(message, Propose):
            if self.result:
                self.send(source, Decided(self.result))
            elif self.role == "leader":
                self.lead_with(message.value)
            else:
                self.broadcast(Forward(self.term, message.value))
            return
        if message.term > self.term:
            self.term, self.voted, self.role = message.term, None, "follower"
            self.persist()
        if message.term == self.term:
            self.on_current_term(source, message)

    def on_current_term(self, source, message):
        match message:
            case Forward() if self.role == "leader":
                self.lead_with(message.value)
            case RequestVote() if self.voted in (None, source) and message.entry_term >= self.entry[0]:
                self.voted = source
                self.persist()
                self.send(source, VoteGranted(self.term))
                self.set_timer("tick", 150, 300)
            case VoteGranted() if self.role == "candidate":
                self.acks.add(source)
                if len(self.acks) >= self.majority:
                    self.role, self.acks = "leader", {self.id}
                    if self.entry[1]:
                        self.lead_with(self.entry[1])
                    self.on_timer("tick")
            case AppendEntry():
                self.role = "follower"
                self.set_timer("tick", 150, 300)
                if message.value:
                    self.entry = (self.term, message.value)
                    self.persist()
                    self.send(source, EntryAppended(self.term))
                if message.committed:
                    self.result = message.value
            case EntryAppended() if self.role == "leader":
                self.acks.add(source)
                if len(self.acks) >= self.majority:
                    self.result = self.entry[1]


@message
class FastOffer:
    value: str


@message
class Recover:
    ballot: int


@message
class Report:
    ballot: int
    voted: int
    value: str | None


@message
class ClassicOffer:
    ballot: int
    value: str


@message
class Voted:
    ballot: int
    value: str


@answer("29.1", variant="Fast Paxos")
class Peer(Node):
    """Fast Paxos: ballot 0 is open to all and needs a larger quorum, and later ballots are classic."""

    def on_start(self):
        self.servers = sorted([self.id, *self.peers])
        self.classic_quorum = len(self.servers) // 2 + 1
        self.fast_quorum = (3 * len(self.servers) + 3) // 4
        self.promised = self.storage.get("promised", 0)
        self.voted = self.storage.get("voted", -1)
        self.value = self.storage.get("value")
        self.own_value = self.decision = self.ballot = None
        self.seen, self.reports, self.votes = 0, {}, {}

    def tell(self, node, message):
        self.on_message(node, message) if node == self.id else self.send(node, message)

    def tell_all(self, message):
        self.broadcast(message)
        self.tell(self.id, message)

    def on_timer(self, name):
        if self.decision is None:
            size = len(self.servers)
            self.ballot = (max(self.promised, self.seen) // size + 1) * size + self.servers.index(self.id)
            self.reports = {}
            self.tell(self.id, Recover(self.ballot))
            self.broadcast(Recover(self.ballot))
            self.set_timer("recover", 80, 300)

    def safe_value(self):
        highest = max(voted for voted, _ in self.reports.values())
        values = [value for voted, value in self.reports.values() if voted == highest]
        return self.own_value if highest < 0 else max(sorted(values), key=values.count)

    def vote(self, ballot, value):
        self.promised, self.voted, self.value = max(ballot, self.promised), ballot, value
        self.storage.save(promised=self.promised, voted=ballot, value=value)
        self.tell_all(Voted(ballot, value))

    def on_message(self, source, message):
        match message:
            case Propose() if self.decision is not None:
                self.send(source, Decided(self.decision))
            case Propose(value) if self.own_value is None:
                self.own_value = value
                self.tell_all(FastOffer(value))
                self.set_timer("recover", 40, 120)
            case FastOffer(value) if self.voted < 0 and self.promised == 0:
                self.vote(0, value)
            case Recover(ballot) if ballot > self.promised:
                self.promised = ballot
                self.storage.save(promised=ballot)
                self.tell(source, Report(ballot, self.voted, self.value))
            case Recover():
                self.tell(source, Refusal(self.promised))
            case Refusal(number):
                self.seen = max(self.seen, number)
            case Report(ballot) if ballot == self.ballot:
                self.on_report(source, message)
            case ClassicOffer(ballot, value) if ballot >= self.promised:
                self.vote(ballot, value)
            case Voted(ballot, value):
                self.on_voted(source, ballot, value)

    def on_report(self, source, report):
        self.reports[source] = (report.voted, report.value)
        if len(self.reports) >= self.classic_quorum:
            self.ballot = None
            self.tell_all(ClassicOffer(report.ballot, self.safe_value()))

    def on_voted(self, source, ballot, value):
        voters = self.votes.setdefault((ballot, value), set())
        voters.add(source)
        if self.decision is None and len(voters) >= (self.classic_quorum if ballot else self.fast_quorum):
            self.decision = value
            self.send(f"c{self.id[1:]}", Decided(value))
