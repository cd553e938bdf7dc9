"""Wrong designs for challenge 23.1, each with the check that rejects it."""

from grading.authoring.answers import answer


@message
class Candidate:
    node: str


@message
class Elected:
    leader: str


class Reference(Client):
    """The reference design, which the answers below break in one place each."""

    def on_start(self):
        self.operation = self.best = None
        self.early = []

    def on_invoke(self, operation):
        self.operation = operation
        self.set_timer("run for leader", 0, 3_000)
        for early in self.early:
            self.on_message(None, early)

    def on_timer(self, name):
        if self.best is None:
            self.best = self.id
            self.send(self.operation.value, Candidate(self.id))

    def on_message(self, source, message):
        if self.operation is None:
            self.early.append(message)
        elif isinstance(message, Elected):
            if message.leader != self.id:
                self.announce(message.leader)
        elif message.node == self.id:
            self.announce(self.id)
        elif self.best is None or message.node > self.best:
            self.best = message.node
            self.send(self.operation.value, message)

    def announce(self, leader):
        self.send(self.operation.value, Elected(leader))
        self.complete(self.operation, leader)


@answer("23.1", misconception="channels are FIFO", rejected_by="small_rings")
class RingNode(FifoRingNode):
    pass


@answer("23.1", misconception="no message arrives before elect", rejected_by="small_rings")
class RingNode(Reference):
    def on_invoke(self, operation):
        self.operation = operation
        self.on_timer("run for leader")


@answer("23.1", misconception="only the leader needs the result", rejected_by="scored_elections")
class RingNode(Reference):
    def announce(self, leader):
        self.complete(self.operation, leader)


@answer("23.1", misconception="announces to the predecessor", rejected_by="small_rings")
class RingNode(Reference):
    def on_message(self, source, message):
        if isinstance(message, Candidate) and source:
            self.predecessor = source
        super().on_message(source, message)

    def announce(self, leader):
        self.send(getattr(self, "predecessor", self.operation.value), Elected(leader))
        self.complete(self.operation, leader)


@answer("23.1", misconception="the idle server is a fine leader", rejected_by="small_rings")
class RingNode(Client):
    def on_invoke(self, operation):
        self.complete(operation, self.peers[0])


@answer("23.1", misconception="a lap takes at most 2.5 s", rejected_by="extreme_delays")
class RingNode(Client):
    def on_start(self):
        self.operation, self.highest = None, self.id

    def on_invoke(self, operation):
        self.operation = operation
        self.send(operation.value, Candidate(self.highest))
        self.set_timer("decide", 2_500)

    def on_message(self, source, message):
        if message.node > self.highest:
            self.highest = message.node
            if self.operation:
                self.send(self.operation.value, message)

    def on_timer(self, name):
        self.complete(self.operation, self.highest)


@answer(
    "23.1", misconception="a node may run after forwarding a candidate", rejected_by="rings_of_other_sizes"
)
class RingNode(Reference):
    def on_timer(self, name):
        if self.best is None or self.id > self.best:
            self.best = self.id
            self.send(self.operation.value, Candidate(self.id))


@message
class Ranked:
    node: str
    rank: int


class HighestRank(Reference):
    """Every node runs, and a candidate is dropped by a node of higher rank."""

    def on_invoke(self, operation):
        self.operation, self.rank = operation, self.choose_rank()
        self.send(operation.value, Ranked(self.id, self.rank))
        for early in self.early:
            self.on_message(None, early)

    def on_message(self, source, message):
        if self.operation is None or isinstance(message, Elected) or message.node == self.id:
            super().on_message(source, message)
        elif message.rank >= self.rank:
            self.send(self.operation.value, message)


@answer("23.1", misconception="random ranks never tie", rejected_by="equal_random_numbers")
class RingNode(HighestRank):
    def choose_rank(self):
        return self.random.randrange(1_000)


@answer("23.1", misconception="an ID is a letter and a number", rejected_by="small_rings")
class RingNode(HighestRank):
    def choose_rank(self):
        return int(self.id[1:])


@answer("23.1", misconception="a timeout need not allow for late starts", rejected_by="extreme_delays")
class RingNode(Reference):
    def on_invoke(self, operation):
        self.operation, self.best = operation, max([self.id, *self.early])
        self.send(operation.value, Candidate(self.best))
        self.set_timer("decide", 3_110)

    def on_message(self, source, message):
        if self.operation is None:
            self.early.append(message.node)
        elif message.node > self.best:
            self.best = message.node
            self.send(self.operation.value, message)

    def on_timer(self, name):
        self.complete(self.operation, self.best)
