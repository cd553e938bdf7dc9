"""Correct designs for challenge 23.3. "naive" and "good" are the baselines that learners see."""

from grading.authoring.answers import answer


@message
class Value:
    value: str


@message
class Ack:
    value: str


class Pushing(Node):
    """Sends each new value to its targets until they acknowledge it."""

    def on_start(self):
        self.values = self.storage.get("values", ())
        self.pending = dict.fromkeys(self.storage.get("pending", ()))
        self.resend()

    def targets(self, source):
        return () if source in self.peers else self.peers

    def persist(self):
        self.storage.save(values=self.values, pending=tuple(self.pending))

    def learn(self, source, value):
        if value not in self.values:
            self.values += (value,)
            self.pending |= {(peer, value): None for peer in self.targets(source)}
            self.persist()
            self.on_timer(value)

    def resend(self):
        for value in dict.fromkeys(value for _, value in self.pending):
            self.on_timer(value)

    def on_timer(self, name):
        peers = [peer for peer, value in self.pending if value == name]
        for peer in peers:
            self.send(peer, Value(name))
        if peers:
            self.set_timer(name, 300)

    def on_message(self, source, message):
        if isinstance(message, Ack):
            self.pending.pop((source, message.value), None)
        elif isinstance(message, Value):
            self.learn(source, message.value)
            self.send(source, Ack(message.value))
        elif message.f == "broadcast":
            self.learn(source, message.value)
            self.send(source, Reply(message.request_id, None))
        else:
            self.send(source, Reply(message.request_id, self.values))


@message
class Gossip:
    values: frozenset
    wants_reply: bool


@answer("23.3", variant="naive")
class BroadcastNode(Pushing):
    pass


@answer("23.3", variant="good")
class BroadcastNode(Pushing):
    def targets(self, source):
        local = [peer for peer in self.peers if datacenter_of(peer) == datacenter_of(self.id)]
        if source in self.peers:
            return () if source in local else local
        return local + [peer for peer in self.peers if peer[2:] == self.id[2:]]


@answer("23.3", variant="push-pull gossip with random peers")
class BroadcastNode(Node):
    def on_start(self):
        self.set_timer("gossip", 0, 300)

    def on_timer(self, name):
        self.send(self.random.choice(self.peers), Gossip(self.storage.get("values", frozenset()), True))
        self.set_timer("gossip", 300)

    def on_message(self, source, message):
        values = self.storage.get("values", frozenset())
        if isinstance(message, Gossip):
            self.storage.save(values=values | message.values)
            if message.wants_reply:
                self.send(source, Gossip(values, False))
        else:
            if message.f == "broadcast":
                self.storage.save(values=values | {message.value})
            self.send(source, Reply(message.request_id, values))


@answer("23.3", variant="only the origin saves a value, and repeats it forever")
class BroadcastNode(Node):
    def on_start(self):
        self.values = self.storage.get("own", frozenset())
        self.set_timer("repeat", 0, 1_000)

    def on_timer(self, name):
        if own := self.storage.get("own"):
            self.broadcast(Gossip(own, False))
        self.set_timer("repeat", 1_000)

    def on_message(self, source, message):
        if isinstance(message, Gossip):
            self.values |= message.values
            return
        if message.f == "broadcast":
            self.storage.save(own=self.storage.get("own", frozenset()) | {message.value})
            self.values |= {message.value}
        self.send(source, Reply(message.request_id, self.values))
