"""Lab 13, part log: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer

# -- 13.1 ------------------------------------------------------------------------------------------


@answer("13.1", misconception="filed is safe", rejected_by="waits_for_all")
def advance(self):
    if len(self.isr) >= self.min_isr:
        self.watermark = len(self.log)
    for offset in sorted(self.pending):
        self.send(*self.pending.pop(offset))


@answer("13.1", misconception="a majority will do", rejected_by="waits_for_all")
def advance(self):
    ends = sorted(len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for())
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, ends[(len(ends) - 1) // 2])
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="whoever has not fetched does not count", rejected_by="waits_for_all")
def advance(self):
    ends = [offset for follower, offset in self.offsets.items() if follower in self.waits_for()] + [len(self.log)]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="all brokers, in sync or not", rejected_by="waits_for_all")
def advance(self):
    ends = [len(self.log)] + [self.offsets.get(follower, 0) for follower in self.silent]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="only followers are counted", rejected_by="counts_itself")
def advance(self):
    ends = [self.offsets.get(broker, 0) for broker in self.waits_for() if broker != self.id]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends, default=0))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="proposed is decided", rejected_by="waits_for_both")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.proposed or self.isr]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="a proposal is only a proposal", rejected_by="waits_for_both")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.isr]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="one is enough", rejected_by="needs_enough")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="at least means more than", rejected_by="needs_enough")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) > self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="the watermark is what is known now", rejected_by="never_falls")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) >= self.min_isr:
        self.watermark = min(ends)
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="the record at the watermark is safe", rejected_by="answers_once")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset <= self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="answered, and answered again", rejected_by="answers_once")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset, (producer, answer) in sorted(self.pending.items()):
        if offset < self.watermark:
            self.send(producer, answer)


@answer("13.1", misconception="one record at a time", rejected_by="answers_once")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    if self.watermark - 1 in self.pending:
        self.send(*self.pending.pop(self.watermark - 1))


@answer(
    "13.1",
    misconception="no news, no answers",
    rejected_by="answers_late",
)
def advance(self):
    mark = min(len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for())
    if len(self.isr) < self.min_isr or mark <= self.watermark:
        return
    self.watermark = mark
    for offset in [offset for offset in self.pending if offset < mark]:
        self.send(*self.pending.pop(offset))


@answer("13.1", misconception="tell first, write it down later", rejected_by="keeps_the_watermark")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    before = self.watermark
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))
    if self.watermark != before:
        self.keep()


@answer("13.1", misconception="who leads knows it by heart", rejected_by="keeps_the_watermark")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="forgets whom to answer", rejected_by="answers_once")
def advance(self):
    ends = [len(self.log) if b == self.id else self.offsets.get(b, 0) for b in self.waits_for()]
    if len(self.isr) >= self.min_isr:
        self.watermark = max(self.watermark, min(ends))


# -- 13.2 ------------------------------------------------------------------------------------------


@answer("13.2", misconception="longest wins", rejected_by="finds_the_parting")
def parting(self, fetch):
    return None if fetch.offset <= len(self.log) else len(self.log)


@answer("13.2", misconception="an epoch that I know is fine", rejected_by="finds_the_parting")
def parting(self, fetch):
    if fetch.offset <= self.end_of(fetch.last):
        return None
    return self.end_of(fetch.last)


@answer("13.2", misconception="the whole log is suspect", rejected_by="finds_the_parting")
def parting(self, fetch):
    if fetch.offset == 0 or (fetch.offset <= len(self.log) and self.log[fetch.offset - 1].term == fetch.last):
        return None
    return 0


@answer("13.2", misconception="the same last epoch, so the same log", rejected_by="finds_the_parting")
def parting(self, fetch):
    return None if fetch.last == self.last() else min(fetch.offset - 1, self.end_of(fetch.last))


@answer("13.2", misconception="cuts before the whole epoch", rejected_by="finds_the_parting")
def parting(self, fetch):
    if fetch.offset == 0 or (fetch.offset <= len(self.log) and self.log[fetch.offset - 1].term == fetch.last):
        return None
    return min(fetch.offset - 1, self.end_of(fetch.last - 1))


@answer("13.2", misconception="offsets begin with 1", rejected_by="finds_the_parting")
def parting(self, fetch):
    if fetch.offset == 0 or (fetch.offset < len(self.log) and self.log[fetch.offset].term == fetch.last):
        return None
    return min(fetch.offset - 1, self.end_of(fetch.last))


@answer("13.2", misconception="an empty log leaves mine at 0", rejected_by="finds_the_parting")
def parting(self, fetch):
    if fetch.last and fetch.offset <= len(self.log) and self.log[fetch.offset - 1].term == fetch.last:
        return None
    return min(fetch.offset, self.end_of(fetch.last))


@answer("13.2", misconception="back to the watermark", rejected_by="finds_the_parting")
def parting(self, fetch):
    if fetch.offset == 0 or (fetch.offset <= len(self.log) and self.log[fetch.offset - 1].term == fetch.last):
        return None
    return self.watermark


# -- 13.3 ------------------------------------------------------------------------------------------


@answer("13.3", misconception="cut at my mark", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    else:
        self.log = self.log[: self.watermark]
    self.keep()


@answer("13.3", misconception="never cut", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    self.log += fetched.records
    self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    self.keep()


@answer("13.3", misconception="nothing to keep is no parting", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting:
        self.log = self.log[: fetched.parting]
    else:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    self.keep()


@answer("13.3", misconception="old news", rejected_by="ignores_old_answers")
def on_fetched(self, fetched):
    if fetched.parting is None:
        self.log = self.log[: fetched.offset] + fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="the same length again", rejected_by="ignores_old_answers")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset) != (self.epoch, len(self.log)):
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="a question is a question, in any epoch", rejected_by="ignores_old_answers")
def on_fetched(self, fetched):
    if (fetched.offset, fetched.last) != (len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="only cuts are dangerous", rejected_by="ignores_old_answers")
def on_fetched(self, fetched):
    if fetched.parting is None:
        if fetched.epoch == self.epoch:
            self.log += fetched.records
            self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    elif (fetched.epoch, fetched.offset, fetched.last) == (self.epoch, len(self.log), self.last()):
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="only news needs the disk", rejected_by="keeps_before_asking")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
        self.keep()
    else:
        self.log = self.log[: fetched.parting]


@answer("13.3", misconception="a copy needs no disk", rejected_by="keeps_before_asking")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    else:
        self.log = self.log[: fetched.parting]


@answer("13.3", misconception="keep, then append", rejected_by="keeps_before_asking")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    self.keep()
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    else:
        self.log = self.log[: fetched.parting]


@answer("13.3", misconception="the watermark is the leader's business", rejected_by="learns_the_watermark")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="what I have is safe", rejected_by="learns_the_watermark")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = len(self.log)
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="the leader's watermark, whatever is left here", rejected_by="learns_the_watermark")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is None:
        self.log += fetched.records
    else:
        self.log = self.log[: fetched.parting]
    self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
    self.keep()


# -- 13.4 ------------------------------------------------------------------------------------------


def wanted_by(self, start):
    """The set as it should be, if `start` records are enough."""
    heard = {broker for broker, intervals in self.silent.items() if intervals < 3}
    return frozenset({self.id} | (self.isr & heard) | {broker for broker in heard if self.offsets.get(broker, -1) >= start})


def start_of(self):
    """How many records whoever comes in must have."""
    return max(self.watermark, self.end_of(self.epoch - 1))


@answer("13.4", misconception="my own set", rejected_by="waits_for_the_controller")
def propose(self):
    wanted = wanted_by(self, start_of(self))
    if wanted != self.isr:
        self.send(CONTROLLER, Alter(self.version, self.epoch, wanted))
        self.isr = wanted
        self.keep()


@answer("13.4", misconception="a question leaves no trace", rejected_by="proposes_one")
def propose(self):
    wanted = wanted_by(self, start_of(self))
    if wanted != self.isr:
        self.send(CONTROLLER, Alter(self.version, self.epoch, wanted))


@answer("13.4", misconception="welcome back too soon", rejected_by="lets_in_who_has_all")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, self.watermark)
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="whoever fetches is in sync", rejected_by="lets_in_who_has_all")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, 0)
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="out is out", rejected_by="keeps_proposals")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, start_of(self)) & self.isr
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="back in, though still silent", rejected_by="lets_in_who_has_all")
def propose(self):
    if self.proposed is None:
        back = {broker for broker, offset in self.offsets.items() if offset >= start_of(self)}
        gone = {broker for broker in self.isr if self.silent.get(broker, 0) >= 3}
        wanted = (self.isr | back) - gone if gone else self.isr | back
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="impatient", rejected_by="drops_the_silent")
def propose(self):
    if self.proposed is None:
        wanted = frozenset({self.id} | {broker for broker, intervals in self.silent.items() if intervals < 1})
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="patience without end", rejected_by="drops_the_silent")
def propose(self):
    if self.proposed is None:
        wanted = self.isr | {broker for broker, offset in self.offsets.items() if offset >= start_of(self)}
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="the leader has not fetched, so it leaves", rejected_by="drops_the_silent")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, start_of(self)) - {self.id}
        if wanted != self.isr - {self.id}:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="ask once", rejected_by="proposes_one")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, start_of(self))
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
            self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="the newest proposal counts", rejected_by="proposes_one")
def propose(self):
    wanted = wanted_by(self, start_of(self))
    self.proposed = None if wanted == self.isr else wanted
    self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="a proposal needs no disk", rejected_by="keeps_proposals")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, start_of(self))
        if wanted != self.isr:
            self.proposed = wanted
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="ask, then write it down", rejected_by="keeps_proposals")
def propose(self):
    if self.proposed is None:
        wanted = wanted_by(self, start_of(self))
        if wanted != self.isr:
            self.proposed = wanted
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))
        self.keep()


@answer("13.4", misconception="an answer is a yes", rejected_by="waits_for_the_controller")
def on_isr(self, lead):
    self.version, self.isr, self.proposed = lead.version, self.proposed or lead.isr, None
    self.keep()


@answer("13.4", misconception="the question stays open", rejected_by="waits_for_the_controller")
def on_isr(self, lead):
    self.version, self.isr = lead.version, lead.isr
    self.keep()


@answer("13.4", misconception="forgets which version it was", rejected_by="waits_for_the_controller")
def on_isr(self, lead):
    self.isr, self.proposed = lead.isr, None
    self.keep()


@answer("13.2", misconception="asked once, answered for ever", rejected_by="asks_anew")
def parting(self, fetch):
    # b1 led with 1 1 1 and said None to (3, 1); it leads again with 1 1 2, and b3 still has 1 1 1
    if not hasattr(self, "_told"):
        self._told = {}
    question = (fetch.offset, fetch.last)
    if question not in self._told:
        is_mine = fetch.offset <= len(self.log) and self.log[fetch.offset - 1].term == fetch.last if fetch.offset else True
        self._told[question] = None if is_mine else min(fetch.offset - 1, self.end_of(fetch.last))
    return self._told[question]


@answer("13.4", misconception="I know how I began", rejected_by="lets_in_who_has_all")
def propose(self):
    # the second time, records of the leader in between are above this mark, and above the watermark that it knows
    if not hasattr(self, "log_at_start"):
        self.log_at_start = len(self.log)
    if self.proposed is None:
        needed = max(self.log_at_start, self.watermark)
        wanted = {self.id}
        for follower, count in self.silent.items():
            if count < 5 and (follower in self.isr or self.offsets.get(follower, -1) >= needed):
                wanted.add(follower)
        if wanted == self.isr:
            return
        self.proposed = frozenset(wanted)
        self.keep()
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.1", misconception="who had it has it", rejected_by="counts_anew")
def advance(self):
    # b1 leads in epochs 1 and 3; b3 had 2 records in epoch 1, and has cut one of them since
    if not hasattr(self, "reached"):
        self.reached = {}
    for follower, count in self.offsets.items():
        self.reached[follower] = max(count, self.reached.get(follower, 0))
    if len(self.isr) >= self.min_isr:
        followers = self.waits_for() - {self.id}
        safe = min([len(self.log), *(self.reached.get(follower, 0) for follower in followers)])
        if safe > self.watermark:
            self.watermark = safe
            self.keep()
    for offset in [offset for offset in self.pending if offset < self.watermark]:
        self.send(*self.pending.pop(offset))


@answer("13.1", misconception="the leader is always b1", rejected_by="waits_for_all")
def advance(self):
    ends = [len(self.log) if broker == "b1" else self.offsets.get(broker, 0)
            for broker in self.waits_for()]
    if len(self.isr) >= self.min_isr and min(ends) > self.watermark:
        self.watermark = min(ends)
        self.keep()
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="three copies are always enough", rejected_by="waits_for_all")
def advance(self):
    ends = [len(self.log) if broker == self.id else self.offsets.get(broker, 0)
            for broker in self.waits_for()]
    if len(self.isr) >= self.min_isr and min(sorted(ends)[-3:]) > self.watermark:
        self.watermark = min(sorted(ends)[-3:])
        self.keep()
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="waits for the larger of the two sets", rejected_by="waits_for_both")
def advance(self):
    ends = [len(self.log) if broker == self.id else self.offsets.get(broker, 0)
            for broker in max(self.isr, self.proposed or (), key=len)]
    if len(self.isr) >= self.min_isr and min(ends) > self.watermark:
        self.watermark = min(ends)
        self.keep()
    for offset in sorted(self.pending):
        if offset < self.watermark:
            self.send(*self.pending.pop(offset))


@answer("13.1", misconception="assumes that self.pending is sorted", rejected_by="answers_once")
def advance(self):
    ends = [len(self.log) if broker == self.id else self.offsets.get(broker, 0)
            for broker in self.waits_for()]
    if len(self.isr) >= self.min_isr and min(ends) > self.watermark:
        self.watermark = min(ends)
        self.keep()
    for offset in list(self.pending):
        if offset >= self.watermark:
            break
        self.send(*self.pending.pop(offset))


@answer("13.3", misconception="persists only when the log changes", rejected_by="learns_the_watermark")
def on_fetched(self, fetched):
    current = self.epoch, len(self.log), self.last()
    if (fetched.epoch, fetched.offset, fetched.last) != current:
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, fetched.watermark)
    else:
        self.log = self.log[: fetched.parting]
    if fetched.records or fetched.parting is not None:
        self.keep()


@answer("13.3", misconception="takes the high watermark from a stale response", rejected_by="ignores_old_answers")
def on_fetched(self, fetched):
    current = self.epoch, len(self.log), self.last()
    if (fetched.epoch, fetched.offset, fetched.last) != current:
        if fetched.parting is None and fetched.epoch == self.epoch:
            self.watermark = max(self.watermark, min(fetched.watermark, len(self.log)))
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, fetched.watermark)
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="accepts responses from later epochs", rejected_by="ignores_old_answers")
def on_fetched(self, fetched):
    current = self.epoch, len(self.log), self.last()
    if fetched.epoch < self.epoch or (fetched.offset, fetched.last) != current[1:]:
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, fetched.watermark)
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="caps the high watermark before appending", rejected_by="learns_the_watermark")
def on_fetched(self, fetched):
    current = self.epoch, len(self.log), self.last()
    if (fetched.epoch, fetched.offset, fetched.last) != current:
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, min(fetched.watermark, fetched.offset))
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="skips records that it already has", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    current = self.epoch, len(self.log), self.last()
    if (fetched.epoch, fetched.offset, fetched.last) != current:
        return
    if fetched.parting is None:
        self.log += tuple(record for record in fetched.records if record not in self.log)
        self.watermark = max(self.watermark, fetched.watermark)
    else:
        self.log = self.log[: fetched.parting]
    self.keep()


@answer("13.3", misconception="truncation resets the high watermark", rejected_by="learns_the_watermark")
def on_fetched(self, fetched):
    current = self.epoch, len(self.log), self.last()
    if (fetched.epoch, fetched.offset, fetched.last) != current:
        return
    if fetched.parting is None:
        self.log += fetched.records
        self.watermark = max(self.watermark, fetched.watermark)
    else:
        self.log = self.log[: fetched.parting]
        self.watermark = 0
    self.keep()


@answer("13.4", misconception="compares the sizes of the two sets", rejected_by="lets_in_who_has_all")
def propose(self):
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        live = {one for one, count in self.silent.items() if count < 3}
        caught_up = {one for one in live if self.offsets.get(one, -1) >= start}
        wanted = frozenset({self.id} | (self.isr & live) | caught_up)
        if len(wanted) != len(self.isr):
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="tolerates a silence of five intervals", rejected_by="drops_the_silent")
def propose(self):
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        live = {one for one, count in self.silent.items() if count < 3}
        caught_up = {one for one in live if self.offsets.get(one, -1) >= start}
        wanted = frozenset({self.id} | {one for one in self.isr - {self.id} if self.silent[one] <= 5} | caught_up)
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="the leader is always b1", rejected_by="drops_the_silent")
def propose(self):
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        live = {one for one, count in self.silent.items() if count < 3}
        caught_up = {one for one in live if self.offsets.get(one, -1) >= start}
        wanted = frozenset({"b1"} | (self.isr & live) | caught_up)
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="one follower that has caught up admits all", rejected_by="lets_in_who_has_all")
def propose(self):
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        live = {one for one, count in self.silent.items() if count < 3}
        caught_up = {one for one in live if self.offsets.get(one, -1) >= start}
        wanted = frozenset({self.id} | (self.isr & live) | (live if caught_up - self.isr else set()))
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    if self.proposed is not None:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="resends only every sixth interval", rejected_by="proposes_one")
def propose(self):
    if self.proposed is None:
        start = max(self.watermark, self.end_of(self.epoch - 1))
        live = {one for one, count in self.silent.items() if count < 3}
        caught_up = {one for one in live if self.offsets.get(one, -1) >= start}
        wanted = frozenset({self.id} | (self.isr & live) | caught_up)
        if wanted != self.isr:
            self.proposed = wanted
            self.keep()
    self.waited = getattr(self, "waited", -1) + 1 if self.proposed else -1
    if self.proposed is not None and self.waited % 6 == 0:
        self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="increments its own version", rejected_by="waits_for_the_controller")
def on_isr(self, lead):
    self.version, self.isr, self.proposed = self.version + 1, lead.isr, None
    self.keep()


@answer("13.4", misconception="skips a removal that leaves exactly min_isr, above 2", rejected_by="drops_the_silent")
def propose(self):
    if self.proposed is None:
        alive = {b for b, count in self.silent.items() if count < 4}
        need = max(self.watermark, self.end_of(self.epoch - 1))
        stay = {b for b in alive if b in self.isr}
        join = {b for b in alive - self.isr if b in self.offsets and self.offsets[b] >= need}
        isr = frozenset({self.id} | stay | join)
        if isr == self.isr or (isr < self.isr and len(isr) < 2 * self.min_isr - 2):
            return
        self.proposed = isr
        self.keep()
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="admits a lagging follower to reach min_isr", rejected_by="lets_in_who_has_all")
def propose(self):
    if self.proposed is None:
        alive = {b for b, count in self.silent.items() if count < 4}
        need = max(self.watermark, self.end_of(self.epoch - 1))
        stay = {b for b in alive if b in self.isr}
        join = {b for b in alive - self.isr if b in self.offsets and (self.offsets[b] >= need or len(stay) + 1 < self.min_isr)}
        isr = frozenset({self.id} | stay | join)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.3", misconception="keeps one record above a nonzero high watermark", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is not None:
        self.log = self.log[: max(fetched.parting, self.watermark + 1 if self.watermark else 0)]
    else:
        self.log += fetched.records
        self.watermark = fetched.watermark
    self.keep()


@answer("13.3", misconception="refuses to truncate down to its high watermark", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is not None:
        if not self.watermark or fetched.parting > self.watermark:
            self.log = self.log[: fetched.parting]
    else:
        self.log += fetched.records
        self.watermark = fetched.watermark
    self.keep()


@answer("13.3", misconception="truncates to its high watermark once it has one", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is not None:
        self.log = self.log[: self.watermark or fetched.parting]
    else:
        self.log += fetched.records
        self.watermark = fetched.watermark
    self.keep()


@answer("13.3", misconception="resets the high watermark when it truncates", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is not None:
        self.log = self.log[: fetched.parting]
        self.watermark = 0
    else:
        self.log += fetched.records
        self.watermark = fetched.watermark
    self.keep()


@answer("13.3", misconception="clamps the high watermark to the last offset after truncating", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is not None:
        self.log = self.log[: fetched.parting]
        self.watermark = max(0, min(self.watermark, len(self.log) - 1))
    else:
        self.log += fetched.records
        self.watermark = fetched.watermark
    self.keep()


@answer("13.3", misconception="does not persist an empty log", rejected_by="copies_the_leader")
def on_fetched(self, fetched):
    if (fetched.epoch, fetched.offset, fetched.last) != (self.epoch, len(self.log), self.last()):
        return
    if fetched.parting is not None:
        self.log = self.log[: fetched.parting]
    else:
        self.log += fetched.records
        self.watermark = fetched.watermark
    if self.log:
        self.keep()


@answer("13.4", misconception="stops resending when the joining follower falls silent", rejected_by="proposes_one")
def propose(self):
    if self.proposed is None:
        needed = max(self.watermark, self.end_of(self.epoch - 1))
        live = {b for b, count in self.silent.items() if count < 5}
        joining = {b for b in live - self.isr if self.offsets.get(b, -1) >= needed}
        isr = frozenset({self.id} | (live & self.isr) | joining)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    if any(self.silent[b] >= 5 for b in self.proposed - self.isr):
        return
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="stops resending when the joining follower falls behind", rejected_by="proposes_one")
def propose(self):
    if self.proposed is None:
        needed = max(self.watermark, self.end_of(self.epoch - 1))
        live = {b for b, count in self.silent.items() if count < 5}
        joining = {b for b in live - self.isr if self.offsets.get(b, -1) >= needed}
        isr = frozenset({self.id} | (live & self.isr) | joining)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    if any(self.offsets.get(b, len(self.log)) < len(self.log) and self.offsets[b] <= self.watermark < len(self.log) for b in self.proposed - self.isr):
        return
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="stops resending while no follower fetches", rejected_by="proposes_one")
def propose(self):
    if self.proposed is None:
        needed = max(self.watermark, self.end_of(self.epoch - 1))
        live = {b for b, count in self.silent.items() if count < 5}
        joining = {b for b in live - self.isr if self.offsets.get(b, -1) >= needed}
        isr = frozenset({self.id} | (live & self.isr) | joining)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    if min(self.silent.values()) > 6 and len(self.proposed) > 1:
        return
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="resends an addition only if the follower has fetched since the restart", rejected_by="proposes_one")
def propose(self):
    if self.proposed is None:
        needed = max(self.watermark, self.end_of(self.epoch - 1))
        live = {b for b, count in self.silent.items() if count < 5}
        joining = {b for b in live - self.isr if self.offsets.get(b, -1) >= needed}
        isr = frozenset({self.id} | (live & self.isr) | joining)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    if any(b not in self.offsets for b in self.proposed - self.isr):
        return
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="withdraws an addition when the joining follower falls silent", rejected_by="proposes_one")
def propose(self):
    if self.proposed and any(self.silent[b] >= 5 for b in self.proposed - self.isr):
        self.proposed = None
    if self.proposed is None:
        needed = max(self.watermark, self.end_of(self.epoch - 1))
        live = {b for b, count in self.silent.items() if count < 5}
        joining = {b for b in live - self.isr if self.offsets.get(b, -1) >= needed}
        isr = frozenset({self.id} | (live & self.isr) | joining)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))


@answer("13.4", misconception="extends a pending addition with another follower", rejected_by="proposes_one")
def propose(self):
    if self.proposed and self.proposed > self.isr:
        self.proposed |= {b for b, end in self.offsets.items() if end == len(self.log) and self.silent[b] < 2}
        self.keep()
    if self.proposed is None:
        needed = max(self.watermark, self.end_of(self.epoch - 1))
        live = {b for b, count in self.silent.items() if count < 5}
        joining = {b for b in live - self.isr if self.offsets.get(b, -1) >= needed}
        isr = frozenset({self.id} | (live & self.isr) | joining)
        if isr == self.isr:
            return
        self.proposed = isr
        self.keep()
    self.send(CONTROLLER, Alter(self.version, self.epoch, self.proposed))
