"""Lab 13, part log: right answers, written differently from the course's."""

from grading.authoring.answers import answer

# -- step by step ----------------------------------------------------------------------------------


@answer("13.1", variant="record by record")
def advance(self):
    def has(broker):
        return len(self.log) if broker == self.id else self.offsets.get(broker, 0)

    while len(self.isr) >= self.min_isr and all(has(broker) > self.watermark for broker in self.waits_for()):
        self.watermark += 1
    self.keep()
    for offset in range(self.watermark):
        if offset in self.pending:
            producer, answer = self.pending.pop(offset)
            self.send(producer, answer)


@answer("13.2", variant="record by record")
def parting(self, fetch):
    """One step back at a time, as Raft does it."""
    if fetch.offset and (fetch.offset > len(self.log) or self.log[fetch.offset - 1].term != fetch.last):
        return fetch.offset - 1
    return None


@answer("13.3", variant="record by record")
def on_fetched(self, fetched):
    if Fetch(fetched.epoch, fetched.offset, fetched.last) == Fetch(self.epoch, len(self.log), self.last()):
        keep = fetched.offset if fetched.parting is None else fetched.parting
        self.log = (*self.log[:keep], *fetched.records)
        if fetched.parting is None:
            self.watermark = fetched.watermark
        self.keep()


@answer("13.4", variant="record by record")
def propose(self):
    """Strict: whoever comes in has everything; slow to throw out, quick to ask again."""
    if not self.proposed:
        wanted = set(self.isr)
        for follower, intervals in self.silent.items():
            if intervals >= 5:
                wanted.discard(follower)
            elif intervals <= 1 and self.offsets.get(follower) == len(self.log):
                wanted.add(follower)
        if wanted == self.isr:
            return
        self.proposed = frozenset(wanted)
        self.keep()
    self.send(CONTROLLER, Alter(version=self.version, epoch=self.epoch, isr=self.proposed))


@answer("13.4", variant="record by record")
def on_isr(self, lead):
    self.isr = lead.isr
    self.version = lead.version
    self.proposed = None


# -- with state of its own, and by Kafka's book -----------------------------------------------------------


@answer("13.1", variant="by Kafka's book")
def advance(self):
    """Saves more often than it needs to, and remembers how often it moved."""
    if len(self.isr) < self.min_isr:
        return
    known = {**self.offsets, self.id: len(self.log)}
    mark = min(known.get(broker, 0) for broker in self.waits_for())
    if mark <= self.watermark and not any(offset < self.watermark for offset in self.pending):
        return
    self.moves = getattr(self, "moves", 0) + 1
    self.watermark = max(mark, self.watermark)
    self.keep()
    done = [offset for offset in self.pending if offset < self.watermark]
    for offset in reversed(done):
        self.send(*self.pending[offset])
        del self.pending[offset]


@answer("13.2", variant="by Kafka's book")
def parting(self, fetch):
    """The end of the newest epoch that is not newer than the follower's, as OffsetsForLeaderEpoch tells it."""
    mine = [record.term for record in self.log if record.term <= fetch.last]
    if not fetch.offset or (mine and mine[-1] == fetch.last and len(mine) >= fetch.offset):
        return None
    if mine and mine[-1] == fetch.last:
        return len(mine)
    return min(len(mine), fetch.offset - 1)


@answer("13.3", variant="by Kafka's book")
def on_fetched(self, fetched):
    self.heard = getattr(self, "heard", 0) + 1
    if fetched.epoch != self.epoch or fetched.offset != len(self.log):
        return
    if self.log and fetched.last != self.log[-1].term:
        return
    match fetched.parting:
        case None:
            self.log = self.log + fetched.records
            self.watermark = max(fetched.watermark, self.watermark)
        case end:
            self.log = self.log[:end]
    self.keep()


@answer("13.4", variant="by Kafka's book")
def propose(self):
    """One change at a time: first whoever is gone, then whoever is back."""
    if self.proposed is None:
        before = len([record for record in self.log if record.term < self.epoch])
        gone = [broker for broker in sorted(self.isr - {self.id}) if self.silent[broker] > 3]
        back = [
            broker for broker, offset in sorted(self.offsets.items())
            if broker not in self.isr and self.silent[broker] <= 2 and offset >= before and offset >= self.watermark
        ]  # fmt: skip
        if gone:
            self.proposed = self.isr - {gone[0]}
        elif back:
            self.proposed = self.isr | {back[0]}
        self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", variant="by Kafka's book")
def on_isr(self, lead):
    self.proposed = None
    self.version, self.isr = lead.version, lead.isr
    self.keep()
    self.propose()


# -- never shrinks the set below what is needed -----------------------------------------------------------


@answer("13.4", variant="keeps enough in the set")
def propose(self):
    """A set below min_isr would answer nobody, so the last ones stay in it, silent or not."""
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        heard = {broker for broker, intervals in self.silent.items() if intervals < 4}
        wanted = frozenset({self.id} | (self.isr & heard) | {b for b in heard if self.offsets.get(b, -1) >= start})
        if wanted != self.isr and len(wanted) >= self.min_isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", variant="uses all the time that the requirements allow")
def propose(self):
    ready, self.ready = getattr(self, "ready", {}), {}
    for follower, intervals in self.silent.items():
        if intervals <= 1 and self.offsets.get(follower) == len(self.log):
            self.ready[follower] = min(ready.get(follower, 0) + 1, 5)
    if self.proposed is None:
        stay = {broker for broker in self.isr if self.silent.get(broker, 0) < 5}
        wanted = frozenset(stay | {follower for follower, count in self.ready.items() if count == 5})
        if wanted == self.isr:
            return
        self.proposed, self.resend_in = wanted, 0
        self.keep()
    if getattr(self, "resend_in", 0) == 0:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))
        self.resend_in = 5
    self.resend_in -= 1
