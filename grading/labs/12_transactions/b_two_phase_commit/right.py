"""Lab 12, part two_phase_commit: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def lists_of(prepare):
    """The lists that a transaction appends to here."""
    return {key for key, _ in prepare.writes}


# -- by cases ----------------------------------------------------------------------------------------


@answer("12.4", variant="by cases")
def on_prepare(self, source, prepare):
    match prepare.transaction:
        case name if name in self.decided:
            pass
        case name if name in self.prepared:
            self.send(source, Vote(name, True))
        case name if lists_of(prepare) & self.locks.keys() or not self.may_prepare(prepare):
            self.send(source, Vote(name, False))
        case name:
            self.prepared = {**self.prepared, name: prepare}
            self.keep()
            for key in lists_of(prepare):
                self.locks[key] = name
            self.send(source, Vote(name, True))


@answer("12.4", variant="by cases")
def on_decision(self, source, decision):
    name, time = decision.transaction, decision.time
    if name not in self.decided:
        if name in self.prepared:
            prepare = self.prepared.pop(name)
            if time is not None:
                for key, value in prepare.writes:
                    self.versions[key] = self.versions.get(key, ()) + ((time, value),)
            self.locks = {key: other for key, other in self.locks.items() if other != name}
        self.decided |= {name: time}
        self.keep()


@answer("12.5", variant="by cases")
def on_vote(self, source, vote):
    name = vote.transaction
    asked = self.running.get(name)
    if asked and name not in self.decided:
        if vote.is_yes:
            self.votes[name] = self.votes[name] | {source}
            if asked <= self.votes[name]:
                self.decide(name, True)
        else:
            self.decide(name, is_commit=False)


@answer("12.5", variant="by cases")
def decide(self, transaction, is_commit):
    if transaction in self.decided:
        return self.tell(transaction)
    time = None
    if is_commit:
        time = self.next_time()
    self.decided.update({transaction: time})
    self.keep()
    self.tell(transaction)


@answer("12.6", variant="by cases")
def in_doubt(self, transaction):
    self.set_timer(("ask", transaction), ASK_MS // 2, 2 * ASK_MS)
    self.send(coordinator_of(transaction), Ask(transaction=transaction))


# -- all locks by a look at what is prepared; asks the other shards too, which do not answer --------------------


@answer("12.4", variant="locks from what is prepared")
def on_prepare(self, source, prepare):
    if prepare.transaction in self.decided:
        return
    is_known = prepare.transaction in self.prepared
    taken = {key for other in self.prepared.values() if other.transaction != prepare.transaction for key, _ in other.writes}
    is_yes = is_known or (taken.isdisjoint(lists_of(prepare)) and self.may_prepare(prepare))
    if is_yes and not is_known:
        self.prepared[prepare.transaction] = prepare
        self.locks.update((key, prepare.transaction) for key in lists_of(prepare))
        self.keep()
    self.send(source, Vote(prepare.transaction, is_yes))


@answer("12.4", variant="locks from what is prepared")
def on_decision(self, source, decision):
    if decision.transaction not in self.decided:
        self.decided[decision.transaction] = decision.time
        done = self.prepared.pop(decision.transaction, None)
        if done is not None:
            for key in lists_of(done):
                del self.locks[key]
            if decision.time is not None:
                for key, value in done.writes:
                    self.versions.setdefault(key, ())
                    self.versions[key] += ((decision.time, value),)
    self.keep()


@answer("12.5", variant="locks from what is prepared")
def on_vote(self, source, vote):
    if vote.transaction not in self.running:
        return
    if vote.is_yes:
        self.votes[vote.transaction].add(source)
    is_complete = not self.running[vote.transaction] - self.votes[vote.transaction]
    if vote.transaction not in self.decided and (is_complete or not vote.is_yes):
        self.decide(vote.transaction, vote.is_yes)


@answer("12.6", variant="locks from what is prepared")
def in_doubt(self, transaction):
    question = Ask(transaction)
    self.send(coordinator_of(transaction), question)
    self.set_timer(("ask", transaction), ASK_MS)


# -- a no is for ever, and is said again ------------------------------------------------------------------------


@answer("12.4", variant="remembers a no")
def on_prepare(self, source, prepare):
    transaction = prepare.transaction
    if transaction in self.decided:
        return
    if transaction not in self.prepared:
        lists = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in lists) or not self.may_prepare(prepare):
            self.decided[transaction] = None
            self.keep()
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(lists, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send(source, Vote(transaction, True))


@answer("12.4", variant="says no to what is over")
def on_prepare(self, source, prepare):
    transaction = prepare.transaction
    if transaction in self.decided:
        self.send(source, Vote(transaction, False))
        return
    if transaction not in self.prepared:
        lists = [key for key, _ in prepare.writes]
        if any(key in self.locks for key in lists) or not self.may_prepare(prepare):
            self.send(source, Vote(transaction, False))
            return
        self.locks |= dict.fromkeys(lists, transaction)
        self.prepared[transaction] = prepare
        self.keep()
    self.send(source, Vote(transaction, True))


@answer("12.6", variant="remembers in a form that no search can compare")
def in_doubt(self, transaction):
    self.steps = (turn for turn in range(3))
    self.send(coordinator_of(transaction), Ask(transaction))
    self.set_timer(("ask", transaction), ASK_MS)


@answer("12.4", variant="repeats a no until it restarts")
def on_prepare(self, source, prepare):
    name = prepare.transaction
    if name in self.decided:
        return
    if name not in self.prepared:
        if name in getattr(self, "refused", ()) or any(key in self.locks for key, _ in prepare.writes) or not self.may_prepare(prepare):
            self.refused = {*getattr(self, "refused", ()), name}
            self.send(source, Vote(name, False))
            return
        self.locks.update({key: name for key, _ in prepare.writes})
        self.prepared[name] = prepare
        self.keep()
    self.send(source, Vote(name, True))


@answer("12.5", variant="ignores a no that the same participant's yes has overtaken")
def on_vote(self, source, vote):
    name = vote.transaction
    if name in self.decided or name not in self.running or source in self.votes[name]:
        return
    if not vote.is_yes:
        self.decide(name, False)
        return
    self.votes[name].add(source)
    if self.votes[name] >= self.running[name]:
        self.decide(name, True)


def persist_and_derive_locks(node):
    node.locks = {key: name for name, prepare in node.prepared.items() for key in lists_of(prepare)}
    node.keep()


@answer("12.4", variant="votes from its state, and answers after the decision too")
def on_prepare(self, source, prepare):
    name = prepare.transaction
    is_new = name not in self.prepared and name not in self.decided
    if is_new and self.may_prepare(prepare) and lists_of(prepare).isdisjoint(self.locks):
        self.prepared[name] = prepare
        persist_and_derive_locks(self)
    self.send(source, Vote(name, name in self.prepared or self.decided.get(name) is not None))


@answer("12.4", variant="votes from its state, and answers after the decision too")
def on_decision(self, source, decision):
    time = self.decided.setdefault(decision.transaction, decision.time)
    prepare = self.prepared.pop(decision.transaction, None)
    if prepare and time is not None:
        for key, value in prepare.writes:
            self.versions[key] = (*self.versions.get(key, ()), (time, value))
    persist_and_derive_locks(self)
