"""Lab 11, part traitor: right answers, written differently from the course's."""

from grading.authoring.answers import answer


@answer("11.8", variant="one at a time")
def on_checkpoint(self, source, checkpoint):
    number = checkpoint.number
    if number > self.stable.number:
        seals = self.marks.get((number, checkpoint.digest), {}) | {source: checkpoint.seal}
        self.marks[number, checkpoint.digest] = seals
        if len(seals) == self.enough:
            self.stable = Stable(number, checkpoint.digest, tuple(seals.values()))
            for kept, place in ((self.orders, None), (self.prepared, None), (self.votes, 2), (self.marks, 0)):
                for key in [key for key in kept if (key if place is None else key[place]) <= number]:
                    del kept[key]


@answer("11.9", variant="one after the other")
def attack(self, source, message):
    if source is None:
        self.told = {}
        return
    if isinstance(message, Request) and message not in self.told.values():
        free = [peer for peer in self.peers if peer not in self.told]
        if free:
            self.told[free[0]] = message
            self.send(free[0], PrePrepare(0, 1, message))
            self.send(free[0], Commit(0, 1, digest(message)))


@answer("11.8", variant="waits until it has executed")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number > self.stable.number:
        self.marks.setdefault((checkpoint.number, checkpoint.digest), {})[source] = checkpoint.seal
    ready = [key for key, seals in self.marks.items() if len(seals) >= self.enough and key[0] <= self.executed]
    if ready:
        low, state = max(ready)
        self.stable = Stable(low, state, tuple(self.marks[low, state].values()))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", variant="stable at once, but keeps what is not done")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number > self.stable.number:
        seals = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
        seals[source] = checkpoint.seal
        if len(seals) >= self.enough:
            self.stable = Stable(checkpoint.number, checkpoint.digest, tuple(seals.values()))
    low = min(self.stable.number, self.done)
    self.orders = {n: r for n, r in self.orders.items() if n > low}
    self.prepared = {n: c for n, c in self.prepared.items() if n > low}
    self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
    self.marks = {k: v for k, v in self.marks.items() if k[0] > self.stable.number}
