"""Correct designs for challenge 23.1. "naive" and "good" are the baselines that learners see."""

from grading.authoring.answers import answer


@message
class Token:
    origin: str
    highest: str


@message
class Numbered:
    number: int
    kind: str
    node: str


@message
class Route:
    visited: tuple


class Buffering(Client):
    def on_start(self):
        self.operation, self.early = None, []

    def on_invoke(self, operation):
        self.operation = operation
        self.begin()
        for message in self.early:
            self.handle(message)

    def on_message(self, source, message):
        if self.operation is None:
            self.early.append(message)
        else:
            self.handle(message)


@answer("23.1", variant="naive")
class RingNode(Buffering):
    def begin(self):
        self.send(self.operation.value, Token(self.id, self.id))

    def handle(self, token):
        if token.origin == self.id:
            self.complete(self.operation, token.highest)
        else:
            self.send(self.operation.value, Token(token.origin, max(token.highest, self.id)))


@answer("23.1", variant="good")
class RingNode(Buffering):
    """Peterson's algorithm, over a channel that sequence numbers make FIFO."""

    def begin(self):
        self.sent, self.received, self.waiting = 0, 0, {}
        self.alias, self.neighbour = self.id, None
        self.forward("first", self.alias)

    def forward(self, kind, node):
        self.send(self.operation.value, Numbered(self.sent, kind, node))
        self.sent += 1

    def handle(self, message):
        self.waiting[message.number] = message
        while self.received in self.waiting:
            message = self.waiting.pop(self.received)
            self.received += 1
            self.step(message.kind, message.node)

    def step(self, kind, node):
        if kind == "elected":
            self.complete(self.operation, node)
            if self.alias is None:
                self.forward(kind, node)
        elif self.alias is None:
            self.forward(kind, node)
        elif kind == "first":
            self.neighbour = node
            self.forward("elected" if node == self.alias else "second", node)
        elif self.neighbour > max(self.alias, node):
            self.alias = self.neighbour
            self.forward("first", self.alias)
        else:
            self.alias = None


@answer("23.1", variant="the lowest ID on a recorded route")
class RingNode(Buffering):
    def begin(self):
        self.handle(Route(()))

    def handle(self, route):
        if self.id in route.visited:
            self.complete(self.operation, min(route.visited))
        else:
            self.send(self.operation.value, Route((*route.visited, self.id)))


@answer("23.1", variant="floods the maximum and waits for the slowest possible lap")
class RingNode(Buffering):
    def begin(self):
        self.highest = ""
        self.handle(Token(self.id, self.id))
        self.set_timer("decide", 3_400)

    def handle(self, token):
        if token.highest > self.highest:
            self.highest = token.highest
            self.send(self.operation.value, token)

    def on_timer(self, name):
        self.complete(self.operation, self.highest)


@message
class RankedToken:
    rank: tuple
    is_elected: bool


@answer("23.1", variant="random ranks, with ties broken by ID")
class RingNode(Client):
    def on_start(self):
        self.operation, self.early = None, []
        self.rank = self.random.randrange(10), self.id

    def on_invoke(self, operation):
        self.operation = operation
        self.send(operation.value, RankedToken(self.rank, False))
        for token in self.early:
            self.on_message(None, token)

    def on_message(self, source, token):
        if self.operation is None:
            self.early.append(token)
        elif token.is_elected != (token.rank == self.rank):
            self.send(self.operation.value, RankedToken(token.rank, True))
            self.complete(self.operation, token.rank[1])
        elif token.rank > self.rank:
            self.send(self.operation.value, token)
