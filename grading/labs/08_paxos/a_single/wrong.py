"""Lab 08, part single: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer

# -- 8.1 -------------------------------------------------------------------------------------------


@answer("8.1", misconception="every request deserves a promise", rejected_by="promises_rise")
def on_prepare(self, source, request):
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="silence is refusal enough", rejected_by="promises_rise")
def on_prepare(self, source, request):
    if request.ballot >= self.promised:
        self.promised = request.ballot
        self.storage.save(promised=self.promised)
        self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="the number is the whole ballot", rejected_by="promises_compare_ids")
def on_prepare(self, source, request):
    if request.ballot[0] <= self.promised[0] and request.ballot != self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="only a higher ballot is worth an answer", rejected_by="promises_again")
def on_prepare(self, source, request):
    if request.ballot <= self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="a promise is only about the future", rejected_by="promises_tell")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, NO_BALLOT, None))


@answer("8.1", misconception="an acceptor that has accepted is bound for ever", rejected_by="promises_tell")
def on_prepare(self, source, request):
    if request.ballot < self.promised or self.accepted_value is not None:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="only what is accepted needs the disk", rejected_by="promises_are_saved")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="answer first, save when there is time", rejected_by="promises_are_saved")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))
    self.storage.save(promised=self.promised)


@answer("8.1", misconception="a new promise begins a new page", rejected_by="promises_tell")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised, accepted_ballot=NO_BALLOT, accepted_value=None)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.1", misconception="only a higher number is a new promise", rejected_by="promises_are_saved")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    if request.ballot[0] > self.promised[0]:
        self.storage.save(promised=request.ballot)
    self.promised = request.ballot
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


# -- 8.2 -------------------------------------------------------------------------------------------


@answer("8.2", misconception="a promise is needed before an acceptance", rejected_by="accepts_unless_promised")
def on_accept(self, source, request):
    if request.ballot != self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.accepted_ballot, self.accepted_value = request.ballot, request.value
    self.storage.save(promised=self.promised, accepted_ballot=request.ballot, accepted_value=request.value)
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.2", misconception="accept whatever is newer than the last acceptance", rejected_by="accepts_unless_promised")
def on_accept(self, source, request):
    if request.ballot < self.accepted_ballot:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = max(self.promised, request.ballot)
    self.accepted_ballot, self.accepted_value = request.ballot, request.value
    self.storage.save(promised=self.promised, accepted_ballot=request.ballot, accepted_value=request.value)
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.2", misconception="only phase 1 makes promises", rejected_by="accepting_is_promising")
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.accepted_ballot, self.accepted_value = request.ballot, request.value
    self.storage.save(promised=self.promised, accepted_ballot=request.ballot, accepted_value=request.value)
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.2", misconception="the first value stays", rejected_by="accepts_again")
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    if self.accepted_value is None:
        self.accepted_ballot, self.accepted_value = request.ballot, request.value
    self.storage.save(promised=self.promised, accepted_ballot=self.accepted_ballot, accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, self.accepted_value))


@answer("8.2", misconception="three saves are as good as one", rejected_by="acceptances_are_saved")
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value
    self.storage.save(promised=self.promised)
    self.storage.save(accepted_ballot=self.accepted_ballot)
    self.storage.save(accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, request.value))


@answer(
    "8.2",
    misconception="the promise was saved in phase 1 anyway",
    rejected_by=("accepting_is_promising", "acceptances_are_saved"),
)
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value
    self.storage.save(accepted_ballot=self.accepted_ballot, accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.2", misconception="the same value need not be saved again", rejected_by="acceptances_are_saved")
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    is_new = request.value != self.accepted_value
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value
    if is_new:
        self.storage.save(promised=self.promised, accepted_ballot=self.accepted_ballot, accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, request.value))


# -- 8.3 -------------------------------------------------------------------------------------------


@answer("8.3", misconception="my ballot, my value", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) >= majority(len(self.peers)):
        self.value = self.pending.value
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="any accepted value will do", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    found = [p.accepted_value for p in self.promises.values() if p.accepted_value is not None]
    self.value = found[0] if found else self.pending.value
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="the most frequent value wins", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    found = sorted(p.accepted_value for p in self.promises.values() if p.accepted_value is not None)
    self.value = max(found, key=found.count) if found else self.pending.value
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="the longer one listens, the better one knows", rejected_by="one_value_a_ballot")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    if value != self.value:
        self.value = value
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="a promise is a promise, whichever ballot it is for", rejected_by="counts_present_promises")
def on_promise(self, source, promise):
    if self.pending is None or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="a message is a vote", rejected_by="counts_present_promises")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source, len(self.promises)] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="to be safe, wait for all", rejected_by="waits_for_a_majority")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < len(self.peers):
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="half is a majority", rejected_by="waits_for_a_majority")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < (len(self.peers) + 1) // 2:
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="only those who promised need to be asked", rejected_by="waits_for_a_majority")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    for acceptor in self.promises:
        self.send(acceptor, Accept(self.ballot, self.value))


@answer("8.3", misconception="a proposer never restarts", rejected_by="promises_after_the_end")
def on_promise(self, source, promise):
    if promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = highest.accepted_value or (self.pending.value if self.pending else "nothing")
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="of two accepted ballots the higher number counts, whoever's it is", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) == majority(len(self.peers)):
        best = max(self.promises.values(), key=lambda one: one.accepted_ballot[0])
        self.value = best.accepted_value or self.pending.value
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="the promise that makes the majority comes once", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot:
        return
    self.promises[source] = promise
    if len(self.promises) == majority(len(self.peers)):
        highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
        self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="an empty text is not proposed yet", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value:
        return
    self.promises[source] = promise
    if len(self.promises) >= majority(len(self.peers)):
        highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
        self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
        self.broadcast(Accept(self.ballot, self.value))


# -- 8.4 -------------------------------------------------------------------------------------------


@answer("8.4", misconception="acceptances add up", rejected_by="counts_one_ballot")
def on_accepted(self, source, reply):
    self.accepted.setdefault(NO_BALLOT, set()).add(source)
    if self.pending is not None and len(self.accepted[NO_BALLOT]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.4", misconception="who has accepted the value counts, whenever it was", rejected_by="counts_one_ballot")
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.value, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.value]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.4", misconception="count the answers", rejected_by="counts_one_ballot")
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.ballot, []).append(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.4", misconception="the past does not count", rejected_by="earlier_ballots_choose")
def on_accepted(self, source, reply):
    if reply.ballot != self.ballot:
        return
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.4", misconception="one acceptance is enough, the others follow", rejected_by="majority_chooses")
def on_accepted(self, source, reply):
    if self.pending is not None:
        self.decide(reply.value)


@answer("8.4", misconception="to be safe, wait for all", rejected_by="majority_chooses")
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) == len(self.peers):
        self.decide(reply.value)


@answer("8.4", misconception="what I wished for is what was chosen", rejected_by="majority_chooses")
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(self.pending.value)


@answer("8.4", misconception="every late answer is news", rejected_by="ends_once")
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        if self.pending is None:
            self.begin()
        else:
            self.decide(reply.value)


@answer(
    "8.4",
    misconception="who accepts again takes back what it accepted before",
    rejected_by=("counts_one_ballot", "earlier_ballots_choose"),
)
def on_accepted(self, source, reply):
    for who in self.accepted.values():
        who.discard(source)
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


# -- 8.5 -------------------------------------------------------------------------------------------


@answer("8.5", misconception="one more than my own is high enough", rejected_by="outbids")
def on_nack(self, source, nack):
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="only the latest refusal knows", rejected_by="outbids")
def on_nack(self, source, nack):
    self.highest = nack.promised[0]
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="late refusals tell nothing", rejected_by="outbids")
def on_nack(self, source, nack):
    if self.pending is None or nack.ballot != self.ballot:
        return
    self.highest = max(self.highest, nack.promised[0])
    if nack.ballot != self.refused:
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="each message is a refusal of its own", rejected_by="refused_once")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is not None and nack.ballot == self.ballot:
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="a late refusal is a refusal", rejected_by="refused_once")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is not None and nack.ballot != self.refused:
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="come back at once, and one of us will win", rejected_by="refused_once")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is not None and nack.ballot == self.ballot:
        self.begin()


@answer("8.5", misconception="a fixed wait is fair", rejected_by="waits_double")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS)


@answer("8.5", misconception="doubling is enough, chance is not needed", rejected_by="waits_double")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="patience has no limit", rejected_by="waits_double")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2**self.refusals)


@answer("8.5", misconception="a refusal always means: try again", rejected_by="refused_after_the_end")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if nack.ballot == self.ballot and nack.ballot != self.refused:
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.1", misconception="a new promise begins with a clean sheet", rejected_by="promises_tell")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    told = Promise(request.ballot, self.accepted_ballot, self.accepted_value)
    if request.ballot > self.promised:
        self.promised, self.accepted_ballot, self.accepted_value = request.ballot, NO_BALLOT, None
        self.storage.save(promised=self.promised)
    self.send(source, told)


@answer("8.1", misconception="who has accepted has nothing more to promise", rejected_by="promises_again")
def on_prepare(self, source, request):
    if request.ballot < self.promised or request.ballot <= self.accepted_ballot:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer(
    "8.1",
    misconception="the disk has what was asked last",
    rejected_by="promises_are_saved",
)
def on_prepare(self, source, request):
    self.storage.save(promised=request.ballot)
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.3", misconception="one's own value is as good as any that was told", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    told = {one.accepted_ballot: one.accepted_value for one in self.promises.values() if one.accepted_value}
    is_mine = not told or self.pending.value in told.values()
    self.value = self.pending.value if is_mine else told[max(told)]
    self.broadcast(Accept(self.ballot, self.value))


@answer(
    "8.3",
    misconception="an empty text is no value",
    rejected_by="repeats_the_highest",
)
def on_promise(self, source, promise):
    if promise.ballot != self.ballot or self.pending is None or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) >= majority(len(self.peers)):
        best = max(self.promises.values(), key=lambda p: p.accepted_ballot)
        self.value = best.accepted_value or self.pending.value
        self.broadcast(Accept(self.ballot, self.value))


@answer(
    "8.3",
    misconception="who gave way once has given way for good",
    rejected_by="repeats_the_highest",
)
def on_promise(self, source, promise):
    if promise.ballot != self.ballot or self.pending is None or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) >= majority(len(self.peers)):
        best = max(self.promises.values(), key=lambda p: p.accepted_ballot)
        if best.accepted_ballot != NO_BALLOT:
            self.mine = best.accepted_value
        self.value = getattr(self, "mine", self.pending.value)
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.5", misconception="the last refusal is of the last ballot that was refused", rejected_by="refused_once")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    is_copy, self.refused = nack.ballot == self.refused, nack.ballot
    if self.pending is None or nack.ballot != self.ballot or is_copy:
        return
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="who has a majority of promises is refused no more", rejected_by="refused_once")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    is_over = self.pending is None or self.value is not None
    if is_over or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.1", misconception="an empty text is nothing that was accepted", rejected_by="promises_tell")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    accepted = (self.accepted_ballot, self.accepted_value) if self.accepted_value else (NO_BALLOT, None)
    self.send(source, Promise(request.ballot, *accepted))


@answer("8.2", misconception="what was promised is on the disk, so the rest may follow one by one", rejected_by="acceptances_are_saved")
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    if request.ballot > self.promised:
        self.storage.save(promised=request.ballot, accepted_ballot=request.ballot, accepted_value=request.value)
    else:
        self.storage.save(accepted_ballot=request.ballot)
        self.storage.save(accepted_value=request.value)
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value
    self.send(source, Accepted(request.ballot, request.value))


@answer(
    "8.2",
    misconception="a later ballot of the same office with the same value is a copy",
    rejected_by="accepts_again",
)
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    if (request.value, request.ballot[1]) != (self.accepted_value, self.accepted_ballot[1]):
        self.promised = self.accepted_ballot = request.ballot
        self.accepted_value = request.value
        self.storage.save(
            promised=self.promised, accepted_ballot=self.accepted_ballot, accepted_value=self.accepted_value
        )
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.3", misconception="who has begun a ballot has something to propose", rejected_by="ends_once")
def on_promise(self, source, promise):
    if self.ballot == NO_BALLOT or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) >= majority(len(self.peers)):
        highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
        self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.4", misconception="only who has promised can accept", rejected_by="counts_one_ballot")
def on_accepted(self, source, reply):
    if self.promises and source not in self.promises:
        return
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.4", misconception="once something is chosen, every answer tells what", rejected_by="ends_once")
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.ballot, set()).add(source)
    is_chosen = any(len(who) >= majority(len(self.peers)) for who in self.accepted.values())
    if self.pending is not None and is_chosen:
        self.decide(reply.value)


@answer("8.4", misconception="a ballot that was refused is lost", rejected_by="refused_and_chosen")
def on_accepted(self, source, reply):
    if reply.ballot == self.refused:
        return
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer(
    "8.4",
    misconception="something has been decided once, so nothing is left to decide",
    rejected_by="earlier_ballots_choose",
)
def on_accepted(self, source, reply):
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is None or getattr(self, "is_decided", False):
        return
    if len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.is_decided = True
        self.decide(reply.value)


@answer("8.5", misconception="a refused ballot begins anew", rejected_by="refused_and_chosen")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.value, self.promises = None, {}
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="the shortest wait doubles as well", rejected_by="waits_double")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    most = BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX)
    self.set_timer("retry", most // 2, most)


@answer("8.1", misconception="who has accepted something has its promise on the disk", rejected_by="promises_are_saved")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = request.ballot
    if self.accepted_value is None:
        self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer(
    "8.1",
    misconception="the highest promise is kept a second time, where exercise 8.2 does not see it",
    rejected_by="promises_tell",
)
def on_prepare(self, source, request):
    top = getattr(self, "top", self.promised)
    if request.ballot < top:
        self.send(source, Nack(request.ballot, top))
        return
    self.top = self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(source, Promise(request.ballot, self.accepted_ballot, self.accepted_value))


@answer("8.5", misconception="what was heard last belongs on the disk", rejected_by="outbids")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    self.storage.save(highest=nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer(
    "8.5",
    misconception="the highest number that others told is the highest",
    rejected_by="refused_after_the_end",
)
def on_nack(self, source, nack):
    self.told = max(getattr(self, "told", 0), nack.promised[0])
    self.highest = self.told
    if self.pending is None or nack.ballot != self.ballot or nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.3", misconception="what a majority has accepted is chosen, in whatever ballots", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    told = [promise.accepted_value for promise in self.promises.values()]
    if told[0] is not None and len(set(told)) == 1:
        self.decide(told[0])
        return
    highest = max(self.promises.values(), key=lambda promise: promise.accepted_ballot)
    self.value = self.pending.value if highest.accepted_value is None else highest.accepted_value
    self.broadcast(Accept(self.ballot, self.value))


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer("8.1", misconception="a duplicate Prepare gets the cached Promise", rejected_by="promises_again")
def on_prepare(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    if getattr(self, "_last", None) and self._last.ballot == request.ballot == self.promised:
        self.send(source, self._last)
        return
    self._last = Promise(request.ballot, self.accepted_ballot, self.accepted_value)
    self.promised = request.ballot
    self.storage.save(promised=self.promised)
    self.send(
        source,
        Promise(self.promised, self.accepted_ballot, self.accepted_value))


@answer("8.2", misconception="an empty value does not replace the accepted one", rejected_by="accepts_again")
def on_accept(self, source, request):
    if request.ballot < self.promised:
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value or self.accepted_value
    self.storage.save(promised=self.promised,
                      accepted_ballot=self.accepted_ballot,
                      accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.2", misconception="proposer ids are compared by their number", rejected_by="accepts_again")
def on_accept(self, source, request):
    if (request.ballot[0], len(request.ballot[1]), request.ballot[1]) < (self.promised[0], len(self.promised[1]), self.promised[1]):
        self.send(source, Nack(request.ballot, self.promised))
        return
    self.promised = self.accepted_ballot = request.ballot
    self.accepted_value = request.value
    self.storage.save(promised=self.promised,
                      accepted_ballot=self.accepted_ballot,
                      accepted_value=self.accepted_value)
    self.send(source, Accepted(request.ballot, request.value))


@answer("8.3", misconception="three promises are enough in any cluster", rejected_by="waits_for_a_majority")
def on_promise(self, source, promise):
    if (self.pending is None or promise.ballot != self.ballot
            or self.value is not None):
        return
    self.promises[source] = promise
    if len(self.promises) < min(3, majority(len(self.peers))):
        return
    highest = max(self.promises.values(),
                  key=lambda promise: promise.accepted_ballot)
    reported = highest.accepted_value
    self.value = self.pending.value if reported is None else reported
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="the Accept goes to at most five acceptors", rejected_by="waits_for_a_majority")
def on_promise(self, source, promise):
    if (self.pending is None or promise.ballot != self.ballot
            or self.value is not None):
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(),
                  key=lambda promise: promise.accepted_ballot)
    reported = highest.accepted_value
    self.value = self.pending.value if reported is None else reported
    for acceptor in self.peers[:5]:
        self.send(acceptor, Accept(self.ballot, self.value))


@answer(
    "8.3",
    misconception="accepted ballots are compared by the proposer's number",
    rejected_by="repeats_the_highest",
)
def on_promise(self, source, promise):
    if (self.pending is None or promise.ballot != self.ballot
            or self.value is not None):
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(),
                  key=lambda promise: (promise.accepted_ballot[0], int(promise.accepted_ballot[1][1:] or 0)))
    reported = highest.accepted_value
    self.value = self.pending.value if reported is None else reported
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.3", misconception="only the first and the last promise are compared", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if (self.pending is None or promise.ballot != self.ballot
            or self.value is not None):
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max((next(iter(self.promises.values())), promise),
                  key=lambda promise: promise.accepted_ballot)
    reported = highest.accepted_value
    self.value = self.pending.value if reported is None else reported
    self.broadcast(Accept(self.ballot, self.value))


@answer(
    "8.3",
    misconception="a proposer that has a ballot has a pending operation",
    rejected_by="promises_after_the_end",
)
def on_promise(self, source, promise):
    if (self.ballot == NO_BALLOT or promise.ballot != self.ballot
            or self.value is not None):
        return
    self.promises[source] = promise
    if len(self.promises) < majority(len(self.peers)):
        return
    highest = max(self.promises.values(),
                  key=lambda promise: promise.accepted_ballot)
    reported = highest.accepted_value
    self.value = self.pending.value if reported is None else reported
    self.broadcast(Accept(self.ballot, self.value))


@answer("8.4", misconception="three acceptances are enough in any cluster", rejected_by="majority_chooses")
def on_accepted(self, source, reply):
    acceptors = self.accepted.setdefault(reply.ballot, set())
    acceptors.add(source)
    if (self.pending is not None
            and len(acceptors) >= min(3, majority(len(self.peers)))):
        self.decide(reply.value)


@answer("8.4", misconception="an empty value is no value", rejected_by="majority_chooses")
def on_accepted(self, source, reply):
    acceptors = self.accepted.setdefault(reply.ballot, set())
    acceptors.add(source)
    if (self.pending is not None
            and len(acceptors) >= majority(len(self.peers))):
        self.decide(reply.value or self.pending.value)


@answer("8.4", misconception="the first accepted value is the chosen one", rejected_by="counts_one_ballot")
def on_accepted(self, source, reply):
    acceptors = self.accepted.setdefault(reply.ballot, set())
    acceptors.add(source)
    self._first = getattr(self, "_first", reply.value)
    if (self.pending is not None
            and len(acceptors) >= majority(len(self.peers))):
        self.decide(self._first)


@answer("8.5", misconception="a Nack cancels the promises collected so far", rejected_by="refused_and_chosen")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot:
        return
    if nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    self.promises = {}
    most_ms = BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX)
    self.set_timer("retry", BACKOFF_MS, most_ms)


@answer("8.5", misconception="the backoff is drawn from the upper half of the range", rejected_by="waits_double")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is None or nack.ballot != self.ballot:
        return
    if nack.ballot == self.refused:
        return
    self.refused = nack.ballot
    self.refusals += 1
    most_ms = BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX)
    self.set_timer("retry", self.random.uniform(most_ms / 2, most_ms))


@answer("8.3", misconception="ignores promises once the ballot was rejected", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if promise.ballot != self.ballot or self.pending is None or self.refused == self.ballot:
        return
    self.promises[source] = promise
    if self.value is None and len(self.promises) >= majority(len(self.peers)):
        best = max(self.promises.values(), key=lambda p: p.accepted_ballot).accepted_value
        self.value = self.pending.value if best is None else best
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.4", misconception="ignores acceptances of the rejected ballot", rejected_by="earlier_ballots_choose")
def on_accepted(self, source, reply):
    if reply.ballot == self.refused:
        return
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.5", misconception="withdraws the promise of the acceptor that rejects", rejected_by="refused_and_chosen")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    self.promises.pop(source, None)
    if self.pending is not None and nack.ballot == self.ballot != self.refused:
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.3", misconception="forgets earlier acceptances in phase 2", rejected_by="repeats_the_highest")
def on_promise(self, source, promise):
    if promise.ballot != self.ballot or self.pending is None:
        return
    self.promises[source] = promise
    if self.value is None and len(self.promises) >= majority(len(self.peers)):
        best = max(self.promises.values(), key=lambda p: p.accepted_ballot).accepted_value
        self.value = self.pending.value if best is None else best
        self.accepted = {}
        self.broadcast(Accept(self.ballot, self.value))


@answer("8.4", misconception="ignores ballots below the rejected one", rejected_by="earlier_ballots_choose")
def on_accepted(self, source, reply):
    if reply.ballot < self.refused:
        return
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.4", misconception="ignores ballots below a seen number after a rejection", rejected_by="earlier_ballots_choose")
def on_accepted(self, source, reply):
    if self.refusals and reply.ballot[0] < self.highest:
        return
    self.accepted.setdefault(reply.ballot, set()).add(source)
    if self.pending is not None and len(self.accepted[reply.ballot]) >= majority(len(self.peers)):
        self.decide(reply.value)


@answer("8.5", misconception="withdraws the acceptance of the rejecting acceptor", rejected_by="refused_and_chosen")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    self.accepted.get(nack.ballot, set()).discard(source)
    if self.pending is not None and nack.ballot == self.ballot != self.refused:
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="a late Nack clears the acceptances of its ballot", rejected_by="refused_and_chosen")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if nack.ballot != self.ballot:
        self.accepted.pop(nack.ballot, None)
    if self.pending is not None and nack.ballot == self.ballot != self.refused:
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer("8.5", misconception="does not back off once an acceptor has accepted", rejected_by="refused_and_chosen")
def on_nack(self, source, nack):
    self.highest = max(self.highest, nack.promised[0])
    if self.pending is not None and nack.ballot == self.ballot != self.refused and not self.accepted.get(self.ballot):
        self.refused = nack.ballot
        self.refusals += 1
        self.set_timer("retry", BACKOFF_MS, BACKOFF_MS * 2 ** min(self.refusals, DOUBLINGS_MAX))


@answer(
    "8.3",
    misconception="with an even number of acceptors, the oldest reported value is safe",
    rejected_by="repeats_the_highest",
)
def on_promise(self, source, promise):
    if self.pending is None or promise.ballot != self.ballot or self.value is not None:
        return
    self.promises[source] = promise.accepted_ballot, promise.accepted_value
    if len(self.promises) == majority(len(self.peers)):
        reports = sorted(pair for pair in self.promises.values() if NO_BALLOT < pair[0] < self.ballot)
        if len(self.peers) % 2 == 0:
            reports.reverse()
        self.value = reports[-1][1] if reports else self.pending.value
        self.broadcast(Accept(self.ballot, self.value))
