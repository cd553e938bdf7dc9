"""Lab 11, part one_view: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer


@answer("11.1", misconception="a majority", rejected_by="quorums_meet")
def quorum(replicas):
    return replicas // 2 + 1


@answer("11.1", misconception="2f + 1 for every n", rejected_by="quorums_meet")
def quorum(replicas):
    return 2 * faulty(replicas) + 1


@answer("11.1", misconception="two are enough", rejected_by="quorums_meet")
def quorum(replicas):
    return 2 * faulty(replicas)


@answer("11.1", misconception="everybody has to agree", rejected_by="quorums_exist")
def quorum(replicas):
    return replicas


@answer("11.1", misconception="two thirds, rounded down", rejected_by="quorums_meet")
def quorum(replicas):
    return 2 * replicas // 3


@answer("11.2", misconception="an order is an order", rejected_by="knows_the_primary")
def on_pre_prepare(self, source, order):
    if order.number in self.orders:
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    self.orders[order.number] = order.request
    name = digest(order.request)
    vote = Prepare(self.view, order.number, name, self.seal(self.view, order.number, name))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="the primary of whatever view it says", rejected_by="knows_the_primary")
def on_pre_prepare(self, source, order):
    if source != self.primary(order.view) or order.number in self.orders:
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    self.orders[order.number] = order.request
    name = digest(order.request)
    vote = Prepare(self.view, order.number, name, self.seal(self.view, order.number, name))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="second thoughts", rejected_by="no_second_thoughts")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    self.orders[order.number] = order.request
    name = digest(order.request)
    vote = Prepare(self.view, order.number, name, self.seal(self.view, order.number, name))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="no horizon", rejected_by="has_a_horizon")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view) or order.number in self.orders:
        return
    self.orders[order.number] = order.request
    name = digest(order.request)
    vote = Prepare(self.view, order.number, name, self.seal(self.view, order.number, name))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="only the primary needs the vote", rejected_by="takes_orders")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view) or order.number in self.orders:
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    self.orders[order.number] = order.request
    name = digest(order.request)
    vote = Prepare(self.view, order.number, name, self.seal(self.view, order.number, name))
    self.send(source, vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="the vote says that it was heard, and not what", rejected_by="takes_orders")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view) or order.number in self.orders:
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    self.orders[order.number] = order.request
    name = digest(order.request)
    vote = Prepare(self.view, order.number, name, self.seal(name))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.3", misconception="two hats", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number)) + 1 >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="the primary has to vote as well", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number)) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="any vote counts", rejected_by="counts_equal_votes")
def on_vote(self, source, vote):
    name = digest(self.orders[vote.number]) if vote.number in self.orders else vote.digest
    self.votes.setdefault((type(vote), vote.view, vote.number, name), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="old votes", rejected_by="counts_equal_votes")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), self.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="prepared is done", rejected_by="executes_in_order")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1):
        self.execute()


@answer("11.3", misconception="votes for an unknown number are noise", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    if vote.number not in self.orders:
        return
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="one Commit is as good as a quorum", rejected_by="executes_in_order")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) > 1:
        self.execute()


@answer("11.3", misconception="the next one has to wait for the next vote", rejected_by="executes_in_order")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    if self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.4", misconception="the first answer is the answer", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if True:
        self.believe(reply.line)


@answer("11.4", misconception="f say the same", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) + 1 > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="enough answers, whatever they say", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if len(self.answers) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="a replica that says it twice is two", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source, len(self.answers)] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="an answer is an answer, to whatever", rejected_by="believes_the_present")
def on_reply(self, source, reply):
    if self.pending is None:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.2", misconception="a number has one digest for ever", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view) or order.number in self.orders:
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    self.orders[order.number] = order.request
    names = vars(self).setdefault("names", {})
    said = order.view, order.number, names.setdefault(order.number, digest(order.request))
    vote = Prepare(*said, self.seal(*said))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="the window moves with what is done", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view) or order.number in self.orders:
        return
    if not self.done < order.number <= self.done + WINDOW:
        return
    self.orders[order.number] = order.request
    said = order.view, order.number, digest(order.request)
    vote = Prepare(*said, self.seal(*said))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.3", misconception="who was ready once is ready", rejected_by="counts_anew")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number, ready = vote.number, vars(self).setdefault("ready", set())
    if not self.is_prepared(number) and len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
        self.prepared[number] = self.certificate(number)
        commit = Commit(self.view, number, digest(self.orders[number]))
        self.broadcast(commit)
        self.on_vote(self.id, commit)
    if self.is_prepared(number) and len(self.heard(Commit, number)) >= self.enough:
        ready.add(number)
    while self.done + 1 in ready and self.done + 1 in self.orders:
        self.execute()


@answer("11.3", misconception="a certificate is a certificate", rejected_by="counts_anew")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if not self.is_prepared(number) and len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
        self.prepared[number] = self.certificate(number)
        commit = Commit(self.view, number, digest(self.orders[number]))
        self.broadcast(commit)
        self.on_vote(self.id, commit)
    while (self.done + 1) in self.prepared and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.4", misconception="the client is one of them", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers) + 1):
        self.believe(reply.line)


@answer("11.2", misconception="what was prepared once needs no new vote", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    # those who are ahead do not vote in view 1, so those who are behind never get their quorum
    if order.view != self.view or source != self.primary(self.view):
        return
    if order.number in self.orders or order.number in self.prepared:
        return
    if order.number - self.stable.number not in range(1, WINDOW + 1):
        return
    self.orders[order.number] = order.request
    said = (self.view, order.number, digest(order.request))
    vote = Prepare(*said, self.seal(*said))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.3", misconception="votes from the future are a mistake", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    if vote.view != self.view:
        return
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if not self.is_prepared(number) and len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
        self.prepared[number] = self.certificate(number)
        commit = Commit(self.view, number, digest(self.orders[number]))
        self.broadcast(commit)
        self.on_vote(self.id, commit)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.2", misconception="the window begins where I am", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    first, last = self.executed + 1, self.executed + WINDOW
    if order.view == self.view and source == self.primary(self.view) and first <= order.number <= last:
        if order.number not in self.orders:
            self.orders[order.number] = order.request
            said = (self.view, order.number, digest(order.request))
            vote = Prepare(*said, self.seal(*said))
            self.broadcast(vote)
            self.on_vote(self.id, vote)


@answer("11.2", misconception="the window stands where it was", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if not 1 <= order.number <= WINDOW or order.number in self.orders:
        return
    self.orders[order.number] = order.request
    said = (self.view, order.number, digest(order.request))
    vote = Prepare(*said, self.seal(*said))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.2", misconception="each request has one number", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    # a liar had x prepared as 1 and as 2 in view 0; the NewView repeats both, rightly, and number 2 is refused:
    # nothing after it can be executed in view 1. NOTHING, too, fills one gap only
    if order.view != self.view or source != self.primary(self.view):
        return
    if order.number in self.orders or order.request in self.orders.values():
        return
    if self.stable.number < order.number <= self.stable.number + WINDOW:
        self.orders[order.number] = order.request
        said = (self.view, order.number, digest(order.request))
        vote = Prepare(*said, self.seal(*said))
        self.broadcast(vote)
        self.on_vote(self.id, vote)


@answer("11.2", misconception="I know how I voted", rejected_by="takes_orders")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view) or order.number in self.orders:
        return
    if self.stable.number < order.number <= self.stable.number + WINDOW:
        self.orders[order.number] = order.request
        said = (self.view, order.number, digest(order.request))
        self.broadcast(Prepare(*said, self.seal(*said)))


@answer("11.4", misconception="an answer is an answer", rejected_by="believes_the_present")
def on_reply(self, source, reply):
    # n2 and n3 answer, that is believed; then n2's answer comes once more (the client had asked twice)
    if reply.number != self.number:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) == faulty(len(self.peers)) + 1:
        self.believe(reply.line)


@answer("11.2", misconception="what I have done need not be ordered again", rejected_by="forgets_the_last_view")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if order.number in self.orders or order.request in self.book:
        return
    if 0 < order.number - self.stable.number <= WINDOW:
        self.orders[order.number] = order.request
        name = digest(order.request)
        vote = Prepare(self.view, order.number, name, self.seal(self.view, order.number, name))
        self.broadcast(vote)
        self.on_vote(self.id, vote)


@answer("11.3", misconception="each further vote is answered with a Commit",
        rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
        self.prepared[number] = self.certificate(number)
    if self.is_prepared(number):
        commit = Commit(self.view, number, digest(self.orders[number]))
        self.broadcast(commit)
        self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="enough Commits are enough, once something was prepared",
        rejected_by="executes_in_order")
def on_vote(self, source, vote):
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while any(map(self.is_prepared, self.orders)) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.2", misconception="an old view's primary may still give orders", rejected_by="knows_the_primary")
def on_pre_prepare(self, source, order):
    # in view 1, an order of view 0 that n1 sent long ago takes the number
    if order.view > self.view or source != self.primary(order.view):
        return
    if order.number in self.orders or not 0 < order.number - self.stable.number <= WINDOW:
        return
    self.orders[order.number] = order.request
    said = digest(order.request)
    vote = Prepare(order.view, order.number, said, self.seal(order.view, order.number, said))
    self.broadcast(vote)
    self.on_vote(self.id, vote)


@answer("11.3", misconception="what is executed need not be done again", rejected_by="counts_anew")
def on_vote(self, source, vote):
    # executed 1, done 0 in view 1: number 1 is committed again, but waits for number 2
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    number = vote.number
    heard = self.heard(Prepare, number)
    if heard and not self.is_prepared(number) and len(heard | {self.primary(self.view)}) >= self.enough:
        self.prepared[number] = self.certificate(number)
        commit = Commit(self.view, number, digest(self.orders[number]))
        self.broadcast(commit)
        self.on_vote(self.id, commit)
    while self.is_prepared(self.executed + 1) and len(self.heard(Commit, self.executed + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="whoever agrees, agrees with me", rejected_by="counts_equal_votes")
def on_vote(self, source, vote):
    # the primary told n4 x, and n2 and n3 y: n4 hears two Prepares for y, and commits x
    voters = self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set())
    voters.add(source)
    number = vote.number
    is_ours = self.is_active and vote.view == self.view and number in self.orders
    if isinstance(vote, Prepare) and is_ours and not self.is_prepared(number):
        if len(voters | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.on_vote(self.id, commit)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.1", misconception="true division instead of integer division", rejected_by="quorums_meet")
def quorum(replicas):
    return (replicas + faulty(replicas) + 1) / 2


@answer("11.1", misconception="assumes at least one faulty replica", rejected_by="quorums_exist")
def quorum(replicas):
    return max(3, replicas - faulty(replicas))


@answer("11.2", misconception="rejects only later views", rejected_by="knows_the_primary")
def on_pre_prepare(self, source, order):
    if order.view > self.view or source != self.primary(self.view):
        return
    low = self.stable.number
    if order.number in self.orders or not low < order.number <= low + WINDOW:
        return
    self.orders[order.number] = order.request
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.2", misconception="assumes four replicas when it computes the primary", rejected_by="knows_the_primary")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != f"n{self.view % 4 + 1}":
        return
    low = self.stable.number
    if order.number in self.orders or not low < order.number <= low + WINDOW:
        return
    self.orders[order.number] = order.request
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.2", misconception="ignores the null request", rejected_by="takes_orders")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if order.request == NOTHING:
        return
    low = self.stable.number
    if order.number in self.orders or not low < order.number <= low + WINDOW:
        return
    self.orders[order.number] = order.request
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.2", misconception="votes before it records the request", rejected_by="takes_orders")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    low = self.stable.number
    if order.number in self.orders or not low < order.number <= low + WINDOW:
        return
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)
    self.orders[order.number] = order.request


@answer("11.2", misconception="a null request may be overwritten", rejected_by="no_second_thoughts")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    low = self.stable.number
    if self.orders.get(order.number, NOTHING) != NOTHING or not low < order.number <= low + WINDOW:
        return
    self.orders[order.number] = order.request
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.2", misconception="compares only with the highest sequence number", rejected_by="no_second_thoughts")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    low = self.stable.number
    if order.number == max(self.orders, default=None) or not low < order.number <= low + WINDOW:
        return
    self.orders[order.number] = order.request
    fields = self.view, order.number, digest(order.request)
    prepare = Prepare(*fields, self.seal(*fields))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.3", misconception="prepares on 2f + 1 votes for every n", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= 2 * faulty(len(self.replicas)) + 1:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()


@answer("11.3", misconception="three Commits are always enough", rejected_by="executes_in_order")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= 3):
        self.execute()


@answer("11.3", misconception="a majority of Commits is enough", rejected_by="executes_in_order")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) > len(self.replicas) // 2):
        self.execute()


@answer("11.3", misconception="n1 is always the primary", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.replicas[0]}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()


@answer("11.3", misconception="sends its Commit only to the primary", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.send(self.replicas[0], commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()


@answer("11.3", misconception="builds the certificate twice", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            certificate = self.certificate(number)
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()


@answer("11.3", misconception="counts Commits for any digest", rejected_by="counts_equal_votes")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len({who for key, senders in self.votes.items() if key[:3] == (Commit, self.view, self.done + 1) for who in senders}) >= self.enough):
        self.execute()


@answer("11.3", misconception="drops the certificate of an executed request", rejected_by="executes_in_order")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()
        self.prepared.pop(self.done - 1, None)


@answer("11.3", misconception="the primary counts itself twice", rejected_by="prepares_by_quorum")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes.setdefault(key, set()).add(source)
    number = vote.number
    if number in self.orders and not self.is_prepared(number):
        if len(self.heard(Prepare, number) - {self.primary(self.view), self.id}) + 2 >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            key = (Commit, self.view, number, commit.digest)
            self.votes.setdefault(key, set()).add(self.id)
    while (self.is_prepared(self.done + 1)
           and len(self.heard(Commit, self.done + 1)) >= self.enough):
        self.execute()


@answer("11.4", misconception="ignores only replies to earlier requests", rejected_by="believes_the_present")
def on_reply(self, source, reply):
    if self.pending is None or reply.number < self.number:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="starts counting again after a different result", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    if reply.line not in self.answers.values():
        self.answers.clear()
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="always waits for at least two replies", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > max(faulty(len(self.peers)), 1):
        self.believe(reply.line)


@answer("11.2", misconception="lower bound is done", rejected_by="has_a_horizon")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if not self.done < order.number <= self.stable.number + WINDOW:
        return
    if order.number in self.orders:
        return
    self.orders[order.number] = order.request
    said = order.view, order.number, digest(order.request)
    prepare = Prepare(*said, self.seal(*said))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.3", misconception="keeps early votes only for the next view", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    if vote.view > self.view + 1:
        return
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    n = vote.number
    if n in self.orders and not self.is_prepared(n) and len(self.heard(Prepare, n) | {self.primary(self.view)}) >= self.enough:
        self.prepared[n] = self.certificate(n)
        commit = Commit(self.view, n, digest(self.orders[n]))
        self.broadcast(commit)
        self.votes.setdefault((Commit, self.view, n, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.2", misconception="the window ends relative to done when behind", rejected_by="has_a_horizon")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if not self.stable.number < order.number <= min(self.done, self.stable.number) + WINDOW:
        return
    if order.number in self.orders:
        return
    self.orders[order.number] = order.request
    said = order.view, order.number, digest(order.request)
    prepare = Prepare(*said, self.seal(*said))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.2", misconception="a repeated null request is refused", rejected_by="has_a_horizon")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    if order.number in self.orders or order.request == NOTHING and NOTHING in self.orders.values():
        return
    self.orders[order.number] = order.request
    said = order.view, order.number, digest(order.request)
    prepare = Prepare(*said, self.seal(*said))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.2", misconception="remembers numbers by primary instead of view", rejected_by="has_a_horizon")
def on_pre_prepare(self, source, order):
    if order.view != self.view or source != self.primary(self.view):
        return
    if not self.stable.number < order.number <= self.stable.number + WINDOW:
        return
    if order.number in self.orders:
        return
    self.taken = getattr(self, "taken", set())
    if (source, order.number) in self.taken:
        return
    self.taken.add((source, order.number))
    self.orders[order.number] = order.request
    said = order.view, order.number, digest(order.request)
    prepare = Prepare(*said, self.seal(*said))
    self.broadcast(prepare)
    self.on_vote(self.id, prepare)


@answer("11.3", misconception="a later view's vote replaces the sender's earlier one", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    for key, who in self.votes.items():
        if key[0] is type(vote) and key[2] == vote.number and key[1] < vote.view:
            who.discard(source)
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    n = vote.number
    if n in self.orders and not self.is_prepared(n) and len(self.heard(Prepare, n) | {self.primary(self.view)}) >= self.enough:
        self.prepared[n] = self.certificate(n)
        commit = Commit(self.view, n, digest(self.orders[n]))
        self.broadcast(commit)
        self.votes.setdefault((Commit, self.view, n, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="drops Prepares of the current primary for any view", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    if isinstance(vote, Prepare) and source == self.primary(self.view):
        return
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    n = vote.number
    if n in self.orders and not self.is_prepared(n) and len(self.heard(Prepare, n) | {self.primary(self.view)}) >= self.enough:
        self.prepared[n] = self.certificate(n)
        commit = Commit(self.view, n, digest(self.orders[n]))
        self.broadcast(commit)
        self.votes.setdefault((Commit, self.view, n, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="drops early Prepares for numbers that are prepared in this view", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    if isinstance(vote, Prepare) and self.is_prepared(vote.number):
        return
    self.votes.setdefault((type(vote), vote.view, vote.number, vote.digest), set()).add(source)
    n = vote.number
    if n in self.orders and not self.is_prepared(n) and len(self.heard(Prepare, n) | {self.primary(self.view)}) >= self.enough:
        self.prepared[n] = self.certificate(n)
        commit = Commit(self.view, n, digest(self.orders[n]))
        self.broadcast(commit)
        self.votes.setdefault((Commit, self.view, n, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.4", misconception="counts only the first two distinct results", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if reply.line in list(dict.fromkeys(self.answers.values()))[:2] and list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="starts counting again once there are more than two results", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    if len(set(self.answers.values())) > 2:
        self.answers = {source: reply.line}
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="keeps only the latest 2f+1 replies, duplicates included", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.recent = [*(self.recent if self.answers else ()), (source, reply.line)][-2 * faulty(len(self.peers)) - 1 :]
    self.answers = dict(self.recent)
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="never again trusts a replica that was outvoted", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    if source in getattr(self, "suspects", ()):
        return
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.suspects = {*getattr(self, "suspects", ()), *(name for name, line in self.answers.items() if line != reply.line)}
        self.believe(reply.line)


@answer("11.4", misconception="considers only the lowest, the highest and the first result", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    self.answers[source] = reply.line
    lines = list(self.answers.values())
    if reply.line in (min(lines), max(lines), lines[0]) and list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.4", misconception="starts counting again when a replica changes its result", rejected_by="believes_enough")
def on_reply(self, source, reply):
    if self.pending is None or reply.number != self.number:
        return
    if self.answers.get(source, reply.line) != reply.line:
        self.answers.clear()
    self.answers[source] = reply.line
    if list(self.answers.values()).count(reply.line) > faulty(len(self.peers)):
        self.believe(reply.line)


@answer("11.3", misconception="the window of votes never moves", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    number = vote.number
    if number > WINDOW:
        return
    self.votes.setdefault((type(vote), vote.view, number, vote.digest), set()).add(source)
    if number in self.orders and self.is_active and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="the window of votes starts at done", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    number = vote.number
    if number > self.done + WINDOW:
        return
    self.votes.setdefault((type(vote), vote.view, number, vote.digest), set()).add(source)
    if number in self.orders and self.is_active and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.3", misconception="drops votes at the high watermark", rejected_by="takes_early_votes")
def on_vote(self, source, vote):
    number = vote.number
    if number >= self.stable.number + WINDOW:
        return
    self.votes.setdefault((type(vote), vote.view, number, vote.digest), set()).add(source)
    if number in self.orders and self.is_active and not self.is_prepared(number):
        if len(self.heard(Prepare, number) | {self.primary(self.view)}) >= self.enough:
            self.prepared[number] = self.certificate(number)
            commit = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(commit)
            self.votes.setdefault((Commit, self.view, number, commit.digest), set()).add(self.id)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()
