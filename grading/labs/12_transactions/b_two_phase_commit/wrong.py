"""Lab 12, part two_phase_commit: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer, edit

# -- 12.4 ------------------------------------------------------------------------------------------


@answer("12.4", misconception="one free list is enough", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if prepare.transaction not in self.prepared:
        if all(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
            self.send(source, Vote(prepare.transaction, False))
            return
        self.locks |= {key: prepare.transaction for key, _ in prepare.writes}
        self.prepared[prepare.transaction] = prepare
        self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="lock while looking", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if prepare.transaction not in self.prepared:
        for key, _ in prepare.writes:
            if self.locks.get(key, prepare.transaction) != prepare.transaction:
                self.send(source, Vote(prepare.transaction, False))
                return
            self.locks[key] = prepare.transaction
        self.prepared[prepare.transaction] = prepare
        self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="silence is a no", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if prepare.transaction not in self.prepared:
        if any(key in self.locks for key, _ in prepare.writes):
            return
        self.locks |= {key: prepare.transaction for key, _ in prepare.writes}
        self.prepared[prepare.transaction] = prepare
        self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="a copy finds its own locks, and is refused", rejected_by="keeps_its_word")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if any(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
        self.send(source, Vote(prepare.transaction, False))
        return
    self.locks |= {key: prepare.transaction for key, _ in prepare.writes}
    self.prepared[prepare.transaction] = prepare
    self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="promise first, write it down later", rejected_by="keeps_its_word")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if prepare.transaction not in self.prepared:
        if any(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
            self.send(source, Vote(prepare.transaction, False))
            return
        self.locks |= {key: prepare.transaction for key, _ in prepare.writes}
        self.prepared[prepare.transaction] = prepare
    self.send(source, Vote(prepare.transaction, True))
    self.keep()


@answer("12.4", misconception="only decisions need the disk", rejected_by="keeps_its_word")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if prepare.transaction not in self.prepared:
        if any(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
            self.send(source, Vote(prepare.transaction, False))
            return
        self.locks |= {key: prepare.transaction for key, _ in prepare.writes}
        self.prepared[prepare.transaction] = prepare
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="whoever has voted is done, and frees the lists", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if any(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
        self.send(source, Vote(prepare.transaction, False))
        return
    self.prepared[prepare.transaction] = prepare
    self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="a request is a request, however late", rejected_by="no_ghosts")
def on_prepare(self, source, prepare):
    if prepare.transaction not in self.prepared:
        if any(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
            self.send(source, Vote(prepare.transaction, False))
            return
        self.locks |= {key: prepare.transaction for key, _ in prepare.writes}
        self.prepared[prepare.transaction] = prepare
        self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="a decision comes once", rejected_by="decides_once")
def on_decision(self, source, decision):
    self.decided[decision.transaction] = decision.time
    for key, value in self.prepared[decision.transaction].writes:
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.4", misconception="only a commit frees the lists", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    if prepare and decision.time is not None:
        for key, value in prepare.writes:
            self.locks.pop(key, None)
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.4", misconception="a list is written once in a transaction", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in dict(prepare.writes).items() if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.4", misconception="a list has one value", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = ((decision.time, value),)
    self.keep()


@answer("12.4", misconception="a decision frees whatever is locked", rejected_by="locks_all_or_none")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.locks = {}
    self.keep()


@answer("12.4", misconception="what was never prepared need not be noted", rejected_by="no_ghosts")
def on_decision(self, source, decision):
    prepare = self.prepared.pop(decision.transaction, None)
    if prepare is None:
        return
    self.decided[decision.transaction] = decision.time
    for key, value in prepare.writes:
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.4", misconception="each posting is a step of its own", rejected_by="decides_wholly")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    self.keep()
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
            self.keep()


# -- 12.5 ------------------------------------------------------------------------------------------


@answer("12.5", misconception="a majority is enough", rejected_by="needs_all")
def on_vote(self, source, vote):
    if vote.transaction in self.decided or vote.transaction not in self.running:
        return
    if not vote.is_yes:
        self.decide(vote.transaction, False)
        return
    self.votes[vote.transaction].add(source)
    if 2 * len(self.votes[vote.transaction]) >= len(self.running[vote.transaction]):
        self.decide(vote.transaction, True)


@answer("12.5", misconception="who votes twice counts twice", rejected_by="needs_all")
def on_vote(self, source, vote):
    if vote.transaction in self.decided or vote.transaction not in self.running:
        return
    if not vote.is_yes:
        self.decide(vote.transaction, False)
        return
    self.votes[vote.transaction].add((source, len(self.votes[vote.transaction])))
    if len(self.votes[vote.transaction]) == len(self.running[vote.transaction]):
        self.decide(vote.transaction, True)


@answer("12.5", misconception="all shards vote on everything", rejected_by="needs_all")
def on_vote(self, source, vote):
    if vote.transaction in self.decided or vote.transaction not in self.running:
        return
    if not vote.is_yes:
        self.decide(vote.transaction, False)
        return
    self.votes[vote.transaction].add(source)
    if len(self.votes[vote.transaction]) == len(self.peers):
        self.decide(vote.transaction, True)


@answer("12.5", misconception="a no is one vote less", rejected_by="one_decision")
def on_vote(self, source, vote):
    if vote.transaction in self.decided or vote.transaction not in self.running:
        return
    if vote.is_yes:
        self.votes[vote.transaction].add(source)
    if self.votes[vote.transaction] == self.running[vote.transaction]:
        self.decide(vote.transaction, True)


@answer("12.5", misconception="the last word counts", rejected_by="one_decision")
def decide(self, transaction, is_commit):
    self.decided[transaction] = self.next_time() if is_commit else None
    self.keep()
    self.tell(transaction)


@answer("12.5", misconception="a vote is a vote, also of an earlier life", rejected_by="remembers_aborts")
def on_vote(self, source, vote):
    if vote.transaction in self.decided:
        return
    if not vote.is_yes:
        self.decide(vote.transaction, False)
        return
    self.votes[vote.transaction].add(source)
    if self.votes[vote.transaction] == self.running[vote.transaction]:
        self.decide(vote.transaction, True)


@answer("12.5", misconception="tell first, note later", rejected_by="keeps_before_telling")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.decided[transaction] = self.next_time() if is_commit else None
    self.tell(transaction)
    self.keep()


@answer("12.5", misconception="nothing happened, so there is nothing to note", rejected_by="keeps_before_telling")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.decided[transaction] = self.next_time() if is_commit else None
        if is_commit:
            self.keep()
    self.tell(transaction)


@answer("12.5", misconception="each transaction is committed at time 1", rejected_by="times_rise")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.decided[transaction] = 1 if is_commit else None
        self.keep()
    self.tell(transaction)


@answer("12.5", misconception="time is the number of decisions in this life", rejected_by="times_rise")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.clock = len(self.running)
        self.decided[transaction] = self.clock if is_commit else None
        self.keep()
    self.tell(transaction)


@answer("12.5", misconception="who was told once need not be told again", rejected_by="remembers_aborts")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.decided[transaction] = self.next_time() if is_commit else None
        self.keep()
        if transaction in self.running:
            self.tell(transaction)


# -- 12.6 ------------------------------------------------------------------------------------------


@answer("12.6", misconception="no answer means no", rejected_by="never_guesses")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    self.on_decision(self.id, Decision(transaction, None))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="after five questions it is over", rejected_by="never_guesses")
def in_doubt(self, transaction):
    self.tries = getattr(self, "tries", 0) + 1
    if self.tries > 5:
        self.on_decision(self.id, Decision(transaction, None))
        self.set_timer(("ask", transaction), ASK_MS)
        return
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="all who were asked have agreed", rejected_by="never_guesses")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)
    self.on_decision(self.id, Decision(transaction, self.prepared[transaction].start + 1))


@answer("12.6", misconception="one question is enough", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))


@answer("12.6", misconception="there is one coordinator", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send("k1", Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="waiting is enough", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="one timer for all", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer("ask", ASK_MS)


@answer("12.6", misconception="others may have the lists while I wait", rejected_by="never_guesses")
def in_doubt(self, transaction):
    for key, _ in self.prepared[transaction].writes:
        self.locks.pop(key, None)
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


# -- what outlives its call, its transaction or its life --------------------------------------------


@answer("12.4", misconception="only locks speak against it", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    transaction = prepare.transaction
    if transaction in self.decided:
        return
    if transaction not in self.prepared:
        lists = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in lists):
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(lists, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send(source, Vote(transaction, True))


@answer("12.4", misconception="the last is appended first", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in reversed(prepare.writes) if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.5", misconception="after a no, one begins to count anew", rejected_by="one_by_one")
def on_vote(self, source, vote):
    transaction = vote.transaction
    if transaction in self.decided or transaction not in self.running:
        return
    if not vote.is_yes:
        self.votes = {}
        self.decide(transaction, False)
        return
    self.votes.setdefault(transaction, set()).add(source)
    if self.votes[transaction] == self.running[transaction]:
        self.decide(transaction, True)


@answer("12.5", misconception="a shard that said yes is in favour", rejected_by="one_by_one")
def on_vote(self, source, vote):
    transaction = vote.transaction
    if transaction in self.decided or transaction not in self.running:
        return
    if not vote.is_yes:
        self.decide(transaction, False)
        return
    self.yes = getattr(self, "yes", set()) | {source}
    if self.yes >= self.running[transaction]:
        self.decide(transaction, True)


@answer("12.6", misconception="ten questions are enough", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.tries = getattr(self, "tries", 0) + 1
    if self.tries <= 10:
        self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="there is no hurry", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), 3_600_000)


@answer("12.4", misconception="what is read is locked, too", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    name = prepare.transaction
    if name in self.decided:
        return
    if name not in self.prepared:
        keys = {key for key, _ in prepare.writes} | set(prepare.reads)
        if keys & set(self.locks) or not self.may_prepare(prepare):
            self.send(source, Vote(name, False))
            return
        self.locks |= dict.fromkeys(keys, name)
        self.prepared[name] = prepare
        self.keep()
    self.send(source, Vote(name, True))


@answer("12.4", misconception="a copy is looked at like a request", rejected_by="keeps_its_word")
def on_prepare(self, source, prepare):
    name = prepare.transaction
    if name in self.decided:
        return
    free = all(self.locks.get(key, name) == name for key, _ in prepare.writes)
    if not free or not self.may_prepare(prepare):
        self.send(source, Vote(name, False))
        return
    if name not in self.prepared:
        self.prepared[name] = prepare
        self.locks.update({key: name for key, _ in prepare.writes})
        self.keep()
    self.send(source, Vote(name, True))


@answer("12.5", misconception="first let everybody speak", rejected_by="one_decision")
def on_vote(self, source, vote):
    name = vote.transaction
    if name in self.decided or name not in self.running:
        return
    self._no = getattr(self, "_no", {})
    (self.votes if vote.is_yes else self._no).setdefault(name, set()).add(source)
    if self.running[name] <= self.votes[name] | self._no.get(name, set()):
        self.decide(name, not self._no.get(name))


@answer("12.4", misconception="lock first, and then see whether it fits", rejected_by="keeps_its_word")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    if prepare.transaction in self.prepared:
        self.send(source, Vote(prepare.transaction, True))
        return
    keys = [key for key, _ in prepare.writes]
    if any(key in self.locks for key in keys):
        self.send(source, Vote(prepare.transaction, False))
        return
    for key in keys:
        self.locks[key] = prepare.transaction
    if not self.may_prepare(prepare):
        self.send(source, Vote(prepare.transaction, False))
        return
    self.prepared[prepare.transaction] = prepare
    self.keep()
    self.send(source, Vote(prepare.transaction, True))


@answer("12.4", misconception="what I have no part in need not be written down", rejected_by="no_ghosts")
def on_decision(self, source, decision):
    # aborted before the Prepare came; crash, restart; then the Prepare comes and gets a yes
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    if decision.transaction in self.prepared:
        prepare = self.prepared.pop(decision.transaction)
        for key, value in prepare.writes:
            if decision.time is not None:
                self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
            self.locks.pop(key, None)
        self.keep()


@answer("12.4", misconception="always sends a yes vote to k1", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    transaction = prepare.transaction
    if transaction in self.decided:
        return
    if transaction not in self.prepared:
        keys = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in keys) or not self.may_prepare(prepare):
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(keys, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send("k1", Vote(transaction, True))


@answer("12.4", misconception="a read-only transaction need not be prepared", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    transaction = prepare.transaction
    if transaction in self.decided:
        return
    if not prepare.writes and self.may_prepare(prepare):
        return self.send(source, Vote(transaction, True))
    if transaction not in self.prepared:
        keys = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in keys) or not self.may_prepare(prepare):
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(keys, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send(source, Vote(transaction, True))


@answer("12.4", misconception="a locked key may not be read", rejected_by="locks_all_or_none")
def on_prepare(self, source, prepare):
    transaction = prepare.transaction
    if transaction in self.decided:
        return
    if transaction not in self.prepared:
        keys = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in (*keys, *prepare.reads)) or not self.may_prepare(prepare):
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(keys, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send(source, Vote(transaction, True))


@answer("12.4", misconception="timestamp 0 is an abort", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.4", misconception="equal writes are applied once", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in dict.fromkeys(prepare.writes) if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    self.keep()


@answer("12.4", misconception="persists only aborts", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    if decision.time is None:
        self.keep()


@answer("12.4", misconception="also unlocks the keys that it read", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*self.versions.get(key, ()), (decision.time, value))
    for key in prepare.reads if prepare else ():
        self.locks.pop(key, None)
    self.keep()


@answer("12.4", misconception="a commit replaces the earlier versions", rejected_by="decides_once")
def on_decision(self, source, decision):
    if decision.transaction in self.decided:
        return
    self.decided[decision.transaction] = decision.time
    prepare = self.prepared.pop(decision.transaction, None)
    for key, value in prepare.writes if prepare else ():
        self.locks.pop(key, None)
        if decision.time is not None:
            self.versions[key] = (*(one for one in self.versions.get(key, ()) if one[0] == decision.time), (decision.time, value))
    self.keep()


@answer("12.5", misconception="commits on a majority of the participants", rejected_by="needs_all")
def on_vote(self, source, vote):
    transaction = vote.transaction
    if transaction in self.decided or transaction not in self.running:
        return
    if vote.is_yes:
        self.votes[transaction].add(source)
    if not vote.is_yes or 2 * len(self.votes[transaction]) > len(self.running[transaction]):
        self.decide(transaction, vote.is_yes)


@answer("12.5", misconception="two yes votes are always enough", rejected_by="needs_all")
def on_vote(self, source, vote):
    transaction = vote.transaction
    if transaction in self.decided or transaction not in self.running:
        return
    if vote.is_yes:
        self.votes[transaction].add(source)
    if not vote.is_yes or len(self.votes[transaction]) >= min(2, len(self.running[transaction])):
        self.decide(transaction, vote.is_yes)


@answer("12.5", misconception="aborts an unknown transaction on any vote", rejected_by="remembers_aborts")
def on_vote(self, source, vote):
    transaction = vote.transaction
    if transaction in self.decided:
        return
    if transaction not in self.running:
        return self.decide(transaction, False)
    if vote.is_yes:
        self.votes[transaction].add(source)
    if not vote.is_yes or self.votes[transaction] == self.running[transaction]:
        self.decide(transaction, vote.is_yes)


@answer("12.5", misconception="records votes for unknown transactions", rejected_by="remembers_aborts")
def on_vote(self, source, vote):
    transaction = vote.transaction
    if vote.is_yes:
        self.votes.setdefault(transaction, set()).add(source)
    if transaction in self.decided or transaction not in self.running:
        return
    if vote.is_yes:
        self.votes[transaction].add(source)
    if not vote.is_yes or self.votes[transaction] == self.running[transaction]:
        self.decide(transaction, vote.is_yes)


@answer("12.5", misconception="counts commit timestamps separately", rejected_by="times_rise")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.decided[transaction] = len(self.decided) + 1 if is_commit else None
        self.keep()
    self.tell(transaction)


@answer("12.5", misconception="does not repeat a commit", rejected_by="one_decision")
def decide(self, transaction, is_commit):
    if self.decided.get(transaction) is not None:
        return
    if transaction not in self.decided:
        self.decided[transaction] = self.next_time() if is_commit else None
        self.keep()
    self.tell(transaction)


@answer("12.6", misconception="asks every coordinator", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    for peer in self.peers:
        if peer.startswith("k"):
            self.send(peer, Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="stops asking after a minute", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    if self.now_ms < 60_000:
        self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="stops asking after 100 attempts", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    self.attempts = getattr(self, "attempts", 0) + 1
    if self.attempts < 100:
        self.set_timer(("ask", transaction), ASK_MS)


@answer("12.6", misconception="passes seconds to the timer", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS / 1000)


@answer("12.6", misconception="a coordinator's name has two characters", rejected_by="asks_until_told")
def in_doubt(self, transaction):
    self.send(transaction[:2], Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.5", misconception="a no after a yes counts only if it is the last vote", rejected_by="one_by_one")
def on_vote(self, source, vote):
    t = vote.transaction
    if t in self.decided or t not in self.running:
        return
    if not vote.is_yes:
        if not self.votes[t] or self.votes[t] | {source} >= self.running[t]:
            self.decide(t, False)
        return
    self.votes[t].add(source)
    if self.votes[t] >= self.running[t]:
        self.decide(t, True)


@answer("12.5", misconception="a majority of yes votes outweighs a no until the timeout", rejected_by="one_by_one")
def on_vote(self, source, vote):
    t = vote.transaction
    if t in self.decided or t not in self.running:
        return
    if not vote.is_yes:
        if 2 * len(self.votes[t]) <= len(self.running[t]) or len(self.votes[t]) + 1 == len(self.running[t]):
            self.decide(t, False)
        return
    self.votes[t].add(source)
    if self.votes[t] >= self.running[t]:
        self.decide(t, True)


@answer("12.5", misconception="a decision forgets the other running transactions' votes", rejected_by="one_by_one")
def decide(self, transaction, is_commit):
    if transaction not in self.decided:
        self.decided[transaction] = self.next_time() if is_commit else None
        self.keep()
        for other in self.votes:
            if self.running[other] > self.running.get(transaction, set()):
                self.votes[other] = set()
    self.tell(transaction)


edit(
    "12.5",
    misconception="the decision is not persisted",
    rejected_by="keeps_before_telling",
    replace=[("self.keep()", "pass")],
)
