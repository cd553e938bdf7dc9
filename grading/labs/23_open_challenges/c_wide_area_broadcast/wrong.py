"""Wrong designs for challenge 23.3, each with the check that rejects it."""

from grading.authoring.answers import answer


@message
class Compare:
    values: frozenset


@message
class Missing:
    values: frozenset


class Reference(Node):
    """The reference design, which the answers below break in one place each."""

    # The nodes form a tree: a root, one gateway per datacenter, and the
    # rest. Each node regularly compares its values with its parent's.
    def on_start(self):
        self.values = self.storage.get("values", frozenset())
        nodes = sorted([self.id, *self.peers])
        gateway = next(node for node in nodes if datacenter_of(node) == datacenter_of(self.id))
        self.parent = nodes[0] if self.id == gateway else gateway
        if self.parent != self.id:
            self.set_timer("compare", 0, 150)

    def on_timer(self, name):
        self.send(self.parent, Compare(self.values))
        self.set_timer("compare", 150)

    def learn(self, values):
        if not values <= self.values:
            self.values |= values
            self.storage.save(values=self.values)

    def on_message(self, source, message):
        if not isinstance(message, Request):
            self.learn(message.values)
            if isinstance(message, Compare) and self.values != message.values:
                self.send(source, Missing(self.values - message.values))
        elif message.f == "broadcast":
            self.learn({message.value})
            self.send(source, Reply(message.request_id, None))
        else:
            self.send(source, Reply(message.request_id, self.values))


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


@answer("23.3", misconception="sends each value once", rejected_by="scored_broadcasts")
class BroadcastNode(Pushing):
    def set_timer(self, name, after_ms):
        pass


@answer("23.3", misconception="does not resume after a restart", rejected_by="isolated_datacenter")
class BroadcastNode(Pushing):
    def resend(self):
        pass


@answer("23.3", misconception="ten attempts are enough", rejected_by="long_outage")
class BroadcastNode(Pushing):
    def on_start(self):
        self.attempts = {}
        super().on_start()

    def on_timer(self, name):
        self.attempts[name] = self.attempts.get(name, 0) + 1
        if self.attempts[name] <= 10:
            super().on_timer(name)


@answer("23.3", misconception="only the origin needs to save", rejected_by="crashed_nodes")
class BroadcastNode(Pushing):
    def persist(self):
        if self.pending:
            super().persist()


@answer("23.3", misconception="peers make a disk unnecessary", rejected_by="crashed_nodes")
class BroadcastNode(Reference):
    def learn(self, values):
        self.values |= values


@answer("23.3", misconception="acknowledges before saving", rejected_by="crashed_nodes")
class BroadcastNode(Reference):
    def on_message(self, source, message):
        if isinstance(message, Request) and message.f == "broadcast":
            self.send(source, Reply(message.request_id, None))
            self.learn({message.value})
        else:
            super().on_message(source, message)


@answer("23.3", misconception="a placeholder may appear in reads", rejected_by="isolated_datacenter")
class BroadcastNode(Reference):
    def on_start(self):
        super().on_start()
        self.values |= {""}


@answer(
    "23.3", misconception="a relay need not save what it still has to forward", rejected_by="crashed_nodes"
)
class BroadcastNode(Pushing):
    def targets(self, source):
        local = [peer for peer in self.peers if datacenter_of(peer) == datacenter_of(self.id)]
        if source in self.peers:
            return () if source in local else local
        self.storage.save(is_origin=True)
        return local + [peer for peer in self.peers if peer[2:] == self.id[2:]]

    def persist(self):
        self.storage.save(
            values=self.values, pending=tuple(self.pending) if self.storage.get("is_origin") else ()
        )


@answer("23.3", misconception="acknowledges a peer before saving", rejected_by="crashes_while_receiving")
class BroadcastNode(Pushing):
    def on_message(self, source, message):
        if isinstance(message, Value):
            self.send(source, Ack(message.value))
            self.learn(source, message.value)
        else:
            super().on_message(source, message)


@answer("23.3", misconception="a request ID identifies a request", rejected_by="crashes_while_receiving")
class BroadcastNode(Reference):
    def on_start(self):
        super().on_start()
        self.seen = set()

    def on_message(self, source, message):
        if isinstance(message, Request) and message.f == "broadcast":
            if message.request_id in self.seen:
                self.send(source, Reply(message.request_id, None))
                return
            self.seen.add(message.request_id)
        super().on_message(source, message)
