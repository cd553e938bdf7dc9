"""Lab 10, part `reads`: right answers, written differently from the course's."""

from grading.authoring.answers import answer

# -- other loops -----------------------------------------------------------------------------------


@answer("10.4", variant="other loops")
def become_leader(self):
    Store.become_leader(self)
    entry = LogEntry(term=self.current_term, command=NOOP)
    self.replace_from(self.last_log_index + 1, (entry,))
    for peer in self.peers:
        self.send_news(peer)


@answer("10.5", variant="other loops")
def begin_read(self, client, request):
    knows = self.term_at(self.commit_index) == self.current_term
    if not knows:
        return self.refuse(client, request.number)
    number = self.start_round()
    read = Read(client=client, number=request.number, key=request.key, index=self.commit_index, round=number)
    self.reads = [*self.reads, read]


@answer("10.6", variant="other loops")
def serve_reads(self):
    confirmed = self.confirmed_round()
    for read in list(self.reads):
        if read.round > confirmed:
            continue
        if self.last_applied < read.index:
            continue
        value = self.data[read.key] if read.key in self.data else None
        self.send(read.client, Reply(read.number, True, value, self.id))
        self.reads.remove(read)


@answer("10.7", variant="other loops")
def lease_end(self):
    number = self.confirmed_round()
    if number == 0 or number not in self.sent_ms:
        return 0.0
    return self.sent_ms[number] + ELECTION_MS[0] / CLOCK_RATIO


@answer("10.8", variant="other loops")
def begin_read(self, client, request):
    if self.now_ms >= self.lease_end() or self.term_at(self.commit_index) != self.current_term:
        return IndexStore.begin_read(self, client, request)
    self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))


# -- helpers ---------------------------------------------------------------------------------------


def knows_what_is_committed(node):
    """Is an entry of the node's own term committed?"""
    return any(node.term_at(index) == node.current_term for index in range(1, node.commit_index + 1))


def can_answer(node, read):
    return node.confirmed_round() >= read.round and node.last_applied >= read.index


@answer("10.4", variant="helpers")
def become_leader(self):
    Store.become_leader(self)
    index = self.take(NOOP)
    assert self.term_at(index) == self.current_term


@answer("10.5", variant="helpers")
def begin_read(self, client, request):
    if knows_what_is_committed(self):
        read = Read(client, request.number, request.key, self.commit_index, self.round + 1)
        self.reads += [read]
        self.start_round()
    else:
        self.refuse(client, request.number)


@answer("10.6", variant="helpers")
def serve_reads(self):
    now = [read for read in self.reads if can_answer(self, read)]
    self.reads = [read for read in self.reads if not can_answer(self, read)]
    for read in reversed(now):
        self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))


@answer("10.7", variant="helpers")
def lease_end(self):
    begun = [ms for number, ms in self.sent_ms.items() if number == self.confirmed_round()]
    return max([ms + ELECTION_MS[0] / CLOCK_RATIO for ms in begun], default=0)


@answer("10.8", variant="helpers")
def begin_read(self, client, request):
    if knows_what_is_committed(self) and self.lease_end() > self.now_ms:
        reply = Reply(request.number, True, self.data.get(request.key), leader_id=self.id)
        self.send(client, reply)
        return
    IndexStore.begin_read(self, client, request)


# -- other designs for serving reads -----------------------------------------------------------------


@answer("10.6", variant="a queue")
def serve_reads(self):
    """Rounds and indexes only grow along the list, so the ready reads are at its head."""
    while self.reads and can_answer(self, self.reads[0]):
        read = self.reads.pop(0)
        self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))


@answer("10.6", variant="binary search, batched by key")
def serve_reads(self):
    """Find the boundary for each condition, then look up each key once."""
    from bisect import bisect_right

    confirmed = bisect_right(self.reads, self.confirmed_round(), key=lambda read: read.round)
    applied = bisect_right(self.reads, self.last_applied, key=lambda read: read.index)
    count, batches = min(confirmed, applied), {}
    for read in self.reads[:count]:
        batches.setdefault(read.key, []).append(read)
    del self.reads[:count]
    for key, batch in batches.items():
        value = self.data.get(key)
        for read in batch:
            self.send(read.client, Reply(read.number, True, value, self.id))


@answer("10.5", variant="an early read waits for the no-op")
def begin_read(self, client, request):
    index = self.commit_index
    while self.term_at(index) != self.current_term:
        index += 1
    self.reads.append(Read(client, request.number, request.key, index, self.start_round()))
