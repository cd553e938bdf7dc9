"""Lab 10, part `reads`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 10.4 --------------------------------------------------------------------------------------


@answer(
    "10.4",
    misconception="a leader knows what is committed from its votes",
    rejected_by="appends_a_noop",
)
def become_leader(self):
    Store.become_leader(self)


@answer(
    "10.4",
    misconception="first the entry, then the lead",
    rejected_by="sends_the_noop",
)
def become_leader(self):
    self.replace_from(self.last_log_index + 1, (LogEntry(self.current_term, NOOP),))
    Store.become_leader(self)


@answer(
    "10.4",
    misconception="it will be sent with the next command",
    rejected_by="sends_the_noop",
)
def become_leader(self):
    Store.become_leader(self)
    self.replace_from(self.last_log_index + 1, (LogEntry(self.current_term, NOOP),))


@answer(
    "10.4",
    misconception="an empty log has nothing to be committed",
    rejected_by="appends_a_noop",
)
def become_leader(self):
    Store.become_leader(self)
    if self.log:
        self.take(NOOP)


@answer(
    "10.4",
    misconception="somebody waits for every entry",
    rejected_by="appends_a_noop",
)
def become_leader(self):
    Store.become_leader(self)
    index = self.take(NOOP)
    self.waiting[index] = self.id, 0


@answer(
    "10.4",
    misconception="an earlier leader's no-op will do",
    rejected_by="appends_a_noop",
)
def become_leader(self):
    Store.become_leader(self)
    if not self.log or self.log[-1].command != NOOP:
        self.take(NOOP)


@answer("10.4", misconception="where all is committed there is nothing to commit", rejected_by="appends_a_noop")
def become_leader(self):
    Store.become_leader(self)
    if not self.log or self.last_log_index > self.commit_index:
        self.take(NOOP)


# -- 10.5 --------------------------------------------------------------------------------------


@answer(
    "10.5",
    misconception="whoever is elected knows what is committed",
    rejected_by="waits_for_its_own_term",
)
def begin_read(self, client, request):
    self.reads.append(Read(client, request.number, request.key, self.commit_index, self.start_round()))


@answer(
    "10.5",
    misconception="an entry of its term in the log is enough",
    rejected_by="waits_for_its_own_term",
)
def begin_read(self, client, request):
    if self.last_log_term != self.current_term:
        self.refuse(client, request.number)
        return
    self.reads.append(Read(client, request.number, request.key, self.commit_index, self.start_round()))


@answer(
    "10.5",
    misconception="anything committed is enough",
    rejected_by="waits_for_its_own_term",
)
def begin_read(self, client, request):
    if self.last_log_index == 0 or (self.commit_index == 0 and len(self.log) == 1):
        self.refuse(client, request.number)
        return
    self.reads.append(Read(client, request.number, request.key, self.commit_index, self.start_round()))


@answer(
    "10.5",
    misconception="the round that is under way will do",
    rejected_by="rounds_begin_after_reads",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    number = self.round if self.reads else self.start_round()
    self.reads.append(Read(client, request.number, request.key, self.commit_index, number))


@answer(
    "10.5",
    misconception="the number of the round is the one before it began",
    rejected_by="remembers_index_and_round",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    self.reads.append(Read(client, request.number, request.key, self.commit_index, self.round))
    self.start_round()


@answer(
    "10.5",
    misconception="a read must wait for the whole log",
    rejected_by="remembers_index_and_round",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    index = self.last_log_index + 1
    self.reads.append(Read(client, request.number, request.key, index, self.start_round()))


@answer(
    "10.5",
    misconception="what is applied is all that is committed",
    rejected_by="remembers_index_and_round",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
    else:
        self.reads.append(Read(client, request.number, request.key, self.last_applied, self.start_round()))


@answer(
    "10.5",
    misconception="the leader answers, and asks afterwards",
    rejected_by="remembers_index_and_round",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    self.reads.append(Read(client, request.number, request.key, self.commit_index, self.start_round()))
    self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))


@answer(
    "10.5",
    misconception="who knew once what is committed knows it for good",
    rejected_by="waits_for_its_own_term",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) == self.current_term:
        self.ready = True
    if not getattr(self, "ready", False):
        self.refuse(client, request.number)
        return
    number = self.start_round()
    self.reads.append(Read(client, request.number, request.key, self.commit_index, number))


@answer(
    "10.5",
    misconception="any committed no-op is its own",
    rejected_by="waits_for_its_own_term",
)
def begin_read(self, client, request):
    if not any(e.command == NOOP for e in self.log[:self.commit_index]):
        self.refuse(client, request.number)
        return
    number = self.start_round()
    self.reads.append(Read(client, request.number, request.key, self.commit_index, number))


# -- 10.6 --------------------------------------------------------------------------------------


@answer(
    "10.6",
    misconception="one answer says that it leads",
    rejected_by="answers_confirmed_reads",
)
def serve_reads(self):
    confirmed, later = max(self.confirmed.values(), default=0), []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
        else:
            later.append(read)
    self.reads = later


@answer(
    "10.6",
    misconception="all must confirm",
    rejected_by="answers_confirmed_reads",
)
def serve_reads(self):
    confirmed, later = min(self.confirmed.get(peer, 0) for peer in self.peers), []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
        else:
            later.append(read)
    self.reads = later


@answer(
    "10.6",
    misconception="any confirmed round confirms every read",
    rejected_by="earlier_rounds_confirm_nothing",
)
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
        else:
            later.append(read)
    self.reads = later


@answer(
    "10.6",
    misconception="what is committed is in the store",
    rejected_by="waits_until_applied",
)
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
        else:
            later.append(read)
    self.reads = later


@answer(
    "10.6",
    misconception="a list may be shortened while one walks through it",
    rejected_by="answers_many_at_once",
)
def serve_reads(self):
    confirmed = self.confirmed_round()
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
            self.reads.remove(read)


@answer(
    "10.6",
    misconception="when one is answered, all are",
    rejected_by="earlier_rounds_confirm_nothing",
)
def serve_reads(self):
    confirmed = self.confirmed_round()
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
            self.reads = []
            return


@answer(
    "10.6",
    misconception="an answered read does no harm where it is",
    rejected_by="answers_many_at_once",
)
def serve_reads(self):
    confirmed = self.confirmed_round()
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))


@answer("10.6", misconception="a client waits for one answer", rejected_by="earlier_rounds_confirm_nothing")
def serve_reads(self):
    confirmed, answered = self.confirmed_round(), set()
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
            answered.add(read.client)
    self.reads = [read for read in self.reads if read.client not in answered]


@answer("10.6", misconception="a read is of one moment of the log", rejected_by="waits_until_applied")
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and read.index == self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
        else:
            later.append(read)
    self.reads = later


# -- 10.7 --------------------------------------------------------------------------------------


@answer(
    "10.7",
    misconception="a lease counts from the answer",
    rejected_by="counts_from_sending",
)
def lease_end(self):
    if self.confirmed_round() not in self.sent_ms:
        return 0
    return self.now_ms + ELECTION_MS[0] / CLOCK_RATIO


@answer(
    "10.7",
    misconception="all clocks run equally fast",
    rejected_by="is_shortened",
)
def lease_end(self):
    sent_ms = self.sent_ms.get(self.confirmed_round())
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0]


@answer(
    "10.7",
    misconception="a bound on clocks makes the lease longer",
    rejected_by="is_shortened",
)
def lease_end(self):
    sent_ms = self.sent_ms.get(self.confirmed_round())
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0] * CLOCK_RATIO


@answer(
    "10.7",
    misconception="nobody is elected before the longest timeout",
    rejected_by="is_shortened",
)
def lease_end(self):
    sent_ms = self.sent_ms.get(self.confirmed_round())
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[1] / CLOCK_RATIO


@answer(
    "10.7",
    misconception="a ping that was sent is a promise",
    rejected_by="counts_the_confirmed_round",
)
def lease_end(self):
    sent_ms = self.sent_ms.get(self.round)
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0] / CLOCK_RATIO


@answer(
    "10.7",
    misconception="one peer's promise is enough",
    rejected_by="counts_the_confirmed_round",
)
def lease_end(self):
    sent_ms = self.sent_ms.get(max(self.confirmed.values(), default=0))
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0] / CLOCK_RATIO


@answer(
    "10.7",
    misconception="a lease outlives the lead",
    rejected_by="counts_the_confirmed_round",
)
def lease_end(self):
    sent = self.sent_ms.get(self.confirmed_round())
    return self.lease_until if sent is None else max(self.lease_until, sent + ELECTION_MS[0] / CLOCK_RATIO)


# -- 10.8 --------------------------------------------------------------------------------------


@answer(
    "10.8",
    misconception="a lease is all that one needs to know",
    rejected_by="lease_needs_its_own_term",
)
def begin_read(self, client, request):
    if self.now_ms < self.lease_end():
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer(
    "10.8",
    misconception="a leader has a lease",
    rejected_by="asks_without_a_lease",
)
def begin_read(self, client, request):
    if self.lease_end() and self.term_at(self.commit_index) == self.current_term:
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer(
    "10.8",
    misconception="to be safe, ask as well",
    rejected_by="reads_on_the_lease",
)
def begin_read(self, client, request):
    if self.now_ms < self.lease_end() and self.term_at(self.commit_index) == self.current_term:
        self.start_round()
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer(
    "10.8",
    misconception="without a lease there is no answer",
    rejected_by="asks_without_a_lease",
)
def begin_read(self, client, request):
    if self.now_ms < self.lease_end() and self.term_at(self.commit_index) == self.current_term:
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        self.refuse(client, request.number)


@answer(
    "10.8",
    misconception="a lease is another reason to ask",
    rejected_by="reads_on_the_lease",
)
def begin_read(self, client, request):
    IndexStore.begin_read(self, client, request)


@answer("10.6", misconception="an empty text is nothing", rejected_by="answers_confirmed_reads")
def serve_reads(self):
    waiting = []
    for read in self.reads:
        if read.round <= self.confirmed_round() and read.index <= self.last_applied:
            self.send(read.client, Reply(read.number, True, self.data.get(read.key) or None, self.id))
        else:
            waiting.append(read)
    self.reads = waiting


@answer(
    "10.6",
    misconception="a number belongs to one read",
    rejected_by="earlier_rounds_confirm_nothing",
)
def serve_reads(self):
    now = [r for r in self.reads if r.round <= self.confirmed_round() and r.index <= self.last_applied]
    for r in now:
        self.send(r.client, Reply(r.number, True, self.data.get(r.key), self.id))
    gone = {r.number for r in now}
    self.reads = [r for r in self.reads if r.number not in gone]


@answer("10.8", misconception="an empty text is nothing", rejected_by="reads_on_the_lease")
def begin_read(self, client, request):
    if self.now_ms < self.lease_end() and self.term_at(self.commit_index) == self.current_term:
        self.send(client, Reply(request.number, True, self.data.get(request.key) or None, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="who comes later waits longer", rejected_by="reads_on_the_lease")
def begin_read(self, client, request):
    has_lease = self.now_ms < self.lease_end() and self.term_at(self.commit_index) == self.current_term
    if has_lease and not self.reads:
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer(
    "10.8",
    misconception="who could read on a lease once can do so on the next one",
    rejected_by="lease_needs_its_own_term",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) == self.current_term:
        self.ready = True
    if getattr(self, "ready", False) and self.now_ms < self.lease_end():
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="a write under way may change the answer", rejected_by="reads_on_the_lease")
def begin_read(self, client, request):
    holds = self.now_ms < self.lease_end() and self.commit_index == self.last_log_index
    if holds and self.term_at(self.commit_index) == self.current_term:
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer(
    "10.4",
    misconception="a new leader begins with nobody waiting",
    rejected_by="appends_a_noop",
)
def become_leader(self):
    Store.become_leader(self)
    self.take(NOOP)
    self.waiting = {}


@answer(
    "10.5",
    misconception="a read that is noted need not be noted again",
    rejected_by="rounds_begin_after_reads",
)
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    if (client, request.number) in [(read.client, read.number) for read in self.reads]:
        return
    index, number = self.commit_index, self.start_round()
    self.reads.append(Read(client, request.number, request.key, index, number))


@answer(
    "10.6",
    misconception="a read that was answered belongs in the table, too",
    rejected_by="answers_many_at_once",
)
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            result = self.data.get(read.key)
            self.sessions[read.client] = read.number, result
            self.send(read.client, Reply(read.number, True, result, self.id))
        else:
            later.append(read)
    self.reads = later


@answer(
    "10.6",
    misconception="who was answered once does not ask again",
    rejected_by="answers_many_at_once",
)
def serve_reads(self):
    self.served = getattr(self, "served", set())
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round > confirmed or read.index > self.last_applied:
            later.append(read)
        elif (read.client, read.number) not in self.served:
            self.served.add((read.client, read.number))
            self.send(read.client, Reply(read.number, True, self.data.get(read.key), self.id))
    self.reads = later


@answer(
    "10.8",
    misconception="a read on the lease belongs in the table, too",
    rejected_by="reads_on_the_lease",
)
def begin_read(self, client, request):
    if self.now_ms < self.lease_end() and self.term_at(self.commit_index) == self.current_term:
        self.sessions[client] = request.number, self.data.get(request.key)
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))
    else:
        IndexStore.begin_read(self, client, request)


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer("10.4", misconception="the no-op goes to two peers", rejected_by="sends_the_noop")
def become_leader(self):
    Store.become_leader(self)
    self.replace_from(self.last_log_index + 1, (LogEntry(self.current_term, NOOP),))
    for peer in self.peers[:2]:
        self.send_news(peer)


@answer("10.4", misconception="next_index and match_index survive from the last term", rejected_by="sends_the_noop")
def become_leader(self):
    before = (self.next_index, self.match_index) if getattr(self, "_led", False) else None
    Store.become_leader(self)
    self._led = True
    if before:
        self.next_index, self.match_index = before
    self.take(NOOP)


@answer("10.5", misconception="the read index is fixed for the whole term", rejected_by="remembers_index_and_round")
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    self._indexes = getattr(self, "_indexes", {})
    index, number = self._indexes.setdefault(self.current_term, self.commit_index), self.start_round()
    self.reads.append(Read(client, request.number, request.key, index, number))


@answer("10.5", misconception="the last committed entry must be the no-op", rejected_by="remembers_index_and_round")
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term or self.entries_from(self.commit_index)[0].command != NOOP:
        self.refuse(client, request.number)
        return
    index, number = self.commit_index, self.start_round()
    self.reads.append(Read(client, request.number, request.key, index, number))


@answer("10.5", misconception="a delayed get is dropped", rejected_by="remembers_index_and_round")
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    if request.number < self.sessions.get(client, (0,))[0]:
        return
    index, number = self.commit_index, self.start_round()
    self.reads.append(Read(client, request.number, request.key, index, number))


@answer("10.5", misconception="pending reads move to the newest round", rejected_by="remembers_index_and_round")
def begin_read(self, client, request):
    if self.term_at(self.commit_index) != self.current_term:
        self.refuse(client, request.number)
        return
    index, number = self.commit_index, self.start_round()
    self.reads = [Read(read.client, read.number, read.key, index, number) for read in self.reads]
    self.reads.append(Read(client, request.number, request.key, index, number))


@answer("10.6", misconception="a read waits for the current commit index", rejected_by="waits_until_applied")
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and self.commit_index <= self.last_applied:
            reply = Reply(read.number, True, self.data.get(read.key), self.id)
            self.send(read.client, reply)
        else:
            later.append(read)
    self.reads = later


@answer("10.6", misconception="all reads wait for the highest read index", rejected_by="waits_until_applied")
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and self.reads[-1].index <= self.last_applied:
            reply = Reply(read.number, True, self.data.get(read.key), self.id)
            self.send(read.client, reply)
        else:
            later.append(read)
    self.reads = later


@answer("10.6", misconception="reading a missing key creates it", rejected_by="answers_many_at_once")
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            reply = Reply(read.number, True, self.data.setdefault(read.key), self.id)
            self.send(read.client, reply)
        else:
            later.append(read)
    self.reads = later


@answer("10.6", misconception="serving a read also removes its retry", rejected_by="answers_many_at_once")
def serve_reads(self):
    confirmed, later = self.confirmed_round(), []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            reply = Reply(read.number, True, self.data.get(read.key), self.id)
            self.send(read.client, reply)
        else:
            later.append(read)
    served = {(read.client, read.number) for read in self.reads if read not in later}
    self.reads = [read for read in later if (read.client, read.number) not in served]


@answer("10.6", misconception="half of the nodes are a majority", rejected_by="answers_confirmed_reads")
def serve_reads(self):
    confirmed, later = sorted([self.round, *(self.confirmed.get(peer, 0) for peer in self.peers)])[(len(self.peers) + 1) // 2], []
    for read in self.reads:
        if read.round <= confirmed and read.index <= self.last_applied:
            reply = Reply(read.number, True, self.data.get(read.key), self.id)
            self.send(read.client, reply)
        else:
            later.append(read)
    self.reads = later


@answer("10.7", misconception="a round sent at time 0 was never sent", rejected_by="counts_from_sending")
def lease_end(self):
    sent_ms = self.sent_ms.get(self.confirmed_round())
    return 0 if not sent_ms else sent_ms + ELECTION_MS[0] / CLOCK_RATIO


@answer("10.7", misconception="half of the nodes are a majority", rejected_by="counts_the_confirmed_round")
def lease_end(self):
    rounds = sorted([self.round, *(self.confirmed.get(peer, 0) for peer in self.peers)])
    sent_ms = self.sent_ms.get(rounds[len(rounds) // 2])
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0] / CLOCK_RATIO


@answer("10.7", misconception="an unknown round was sent just now", rejected_by="counts_the_confirmed_round")
def lease_end(self):
    number = self.confirmed_round()
    sent_ms = self.sent_ms.get(number, self.now_ms) if number else None
    return 0 if sent_ms is None else sent_ms + ELECTION_MS[0] / CLOCK_RATIO


@answer("10.8", misconception="the lease includes the moment at which it ends", rejected_by="asks_without_a_lease")
def begin_read(self, client, request):
    has_lease = self.now_ms <= self.lease_end()
    if has_lease and self.term_at(self.commit_index) == self.current_term:
        value = self.data.get(request.key)
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="lease_until is always up to date", rejected_by="lease_needs_its_own_term")
def begin_read(self, client, request):
    has_lease = self.now_ms < self.lease_until
    if has_lease and self.term_at(self.commit_index) == self.current_term:
        value = self.data.get(request.key)
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="the lease is checked once per term", rejected_by="asks_without_a_lease")
def begin_read(self, client, request):
    has_lease = self.now_ms < self.lease_end()
    if has_lease:
        self._leased_term = self.current_term
    if getattr(self, "_leased_term", 0) == self.current_term and self.term_at(self.commit_index) == self.current_term:
        value = self.data.get(request.key)
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="a lease that has expired cannot be renewed", rejected_by="asks_without_a_lease")
def begin_read(self, client, request):
    has_lease = self.now_ms < self.lease_end()
    if 0 < self.lease_end() <= self.now_ms:
        self._expired = True
    if has_lease and not getattr(self, "_expired", False) and self.term_at(self.commit_index) == self.current_term:
        value = self.data.get(request.key)
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="the drift bound is applied a second time", rejected_by="asks_without_a_lease")
def begin_read(self, client, request):
    has_lease = self.now_ms < self.lease_end() - ELECTION_MS[0] * (1 - 1 / CLOCK_RATIO)
    if has_lease and self.term_at(self.commit_index) == self.current_term:
        value = self.data.get(request.key)
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.8", misconception="a value is cached while the lease lasts", rejected_by="reads_on_the_lease")
def begin_read(self, client, request):
    has_lease = self.now_ms < self.lease_end()
    if has_lease and self.term_at(self.commit_index) == self.current_term:
        self._cache = getattr(self, "_cache", {})
        value = self._cache.setdefault((self.lease_end(), request.key), self.data.get(request.key))
        self.send(client, Reply(request.number, True, value, self.id))
    else:
        IndexStore.begin_read(self, client, request)


@answer("10.5", misconception="an early read waits for the whole log", rejected_by="waits_for_its_own_term")
def begin_read(self, client, request):
    is_current = self.term_at(self.commit_index) == self.current_term
    index = self.commit_index if is_current else self.last_log_index
    self.reads.append(Read(client, request.number, request.key, index, self.start_round()))


@answer("10.5", misconception="committing the no-op confirms an early read", rejected_by="waits_for_its_own_term")
def begin_read(self, client, request):
    index = max(self.commit_index, self.first_of_term(self.last_log_index))
    number = self.start_round() if index == self.commit_index else 0
    self.reads.append(Read(client, request.number, request.key, index, number))


@answer(
    "10.5",
    misconception="after the no-op, the applied index is as good as the commit index",
    rejected_by="remembers_index_and_round",
)
def begin_read(self, client, request):
    index = self.last_applied
    while self.term_at(index) != self.current_term:
        index += 1
    self.reads.append(Read(client, request.number, request.key, index, self.start_round()))
