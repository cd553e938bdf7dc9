"""Lab 11, part one_view: right answers, written differently from the course's."""

from grading.authoring.answers import answer


@answer("11.1", variant="as many as can be waited for")
def quorum(replicas):
    return replicas - faulty(replicas)


@answer("11.2", variant="as many as can be waited for")
def on_pre_prepare(self, source, order):
    low, number = self.stable.number, order.number
    is_mine = order.view == self.view and source == self.primary(order.view)
    if is_mine and number in range(low + 1, low + WINDOW + 1):
        if number not in self.orders:
            self.orders[number] = order.request
        if self.orders[number] == order.request:
            said = self.view, number, digest(order.request)
            for peer in self.peers:
                self.send(peer, Prepare(*said, self.seal(*said)))
            self.on_vote(self.id, Prepare(*said, self.seal(*said)))


@answer("11.3", variant="as many as can be waited for")
def on_vote(self, source, vote):
    key = (type(vote), vote.view, vote.number, vote.digest)
    self.votes[key] = {source, *self.votes.get(key, set())}
    for number in sorted(self.orders):
        agreed = {self.primary(self.view)} | self.heard(Prepare, number)
        if number > self.done and not self.is_prepared(number) and len(agreed) >= self.enough:
            self.prepared[number] = self.certificate(number)
            mine = Commit(self.view, number, digest(self.orders[number]))
            self.broadcast(mine)
            self.on_vote(self.id, mine)
    while self.is_prepared(self.done + 1) and len(self.heard(Commit, self.done + 1)) >= self.enough:
        self.execute()


@answer("11.4", variant="as many as can be waited for")
def on_reply(self, source, reply):
    if self.pending and reply.number == self.number:
        self.answers = {**self.answers, source: reply.line}
        agreed = [who for who, line in self.answers.items() if line == reply.line]
        if len(agreed) == faulty(len(self.peers)) + 1:
            self.believe(reply.line)


@answer("11.1", variant="sizes tried, heads counted")
def quorum(replicas):
    size = 1
    while size + size - replicas <= faulty(replicas):
        size += 1
    return size


@answer("11.2", variant="sizes tried, heads counted")
def on_pre_prepare(self, source, order):
    is_due = order.number - self.stable.number in range(1, 1 + WINDOW)
    if is_due and order.view == self.view and self.primary(order.view) == source and order.number not in self.orders:
        self.orders = {**self.orders, order.number: order.request}
        name = digest(order.request)
        vote = Prepare(view=self.view, number=order.number, digest=name, seal=self.seal(self.view, order.number, name))
        self.on_vote(self.id, vote)
        for peer in reversed(self.peers):
            self.send(peer, vote)


@answer("11.3", variant="sizes tried, heads counted")
def on_vote(self, source, vote):
    def note(who, what):
        key = (type(what), what.view, what.number, what.digest)
        self.votes[key] = self.votes.get(key, set()) | {who}

    note(source, vote)
    for number, request in sorted(self.orders.items(), key=lambda order: order[0]):
        backups = self.heard(Prepare, number) - {self.primary(self.view)}
        if len(backups) + 1 < self.enough or self.is_prepared(number):
            continue
        self.prepared[number] = self.certificate(number)
        commit = Commit(self.view, number, digest(request))
        note(self.id, commit)
        self.broadcast(commit)
    while True:
        following = self.done + 1
        if not self.is_prepared(following) or len(self.heard(Commit, following)) < self.enough:
            break
        self.execute()


@answer("11.4", variant="sizes tried, heads counted")
def on_reply(self, source, reply):
    if self.pending is not None and self.number == reply.number:
        self.answers = {**self.answers, source: reply.line}
        camps = {}
        for replica, line in self.answers.items():
            camps.setdefault(line, []).append(replica)
        for line, camp in camps.items():
            if not len(camp) <= faulty(len(self.peers)):
                self.believe(line)
                break


@answer("11.3", variant="rules applied until nothing changes")
def on_vote(self, source, vote):
    def senders(kind, number):
        key = (kind, self.view, number, digest(self.orders[number]))
        return self.votes.get(key, set())

    def record(sender, message):
        self.votes.setdefault((type(message), message.view, message.number, message.digest), set()).add(sender)

    def prepare_rule():
        for number, request in self.orders.items():
            backups = senders(Prepare, number) - {self.primary(self.view)}
            if not self.is_prepared(number) and len(backups) >= self.enough - 1:
                self.prepared[number] = self.certificate(number)
                commit = Commit(self.view, number, digest(request))
                record(self.id, commit)
                self.broadcast(commit)
                return True
        return False

    def execute_rule():
        number = self.done + 1
        if number in self.orders and self.is_prepared(number) and len(senders(Commit, number)) >= self.enough:
            self.execute()
            return True
        return False

    record(source, vote)
    while self.is_active and (execute_rule() or prepare_rule()):
        pass


@answer("11.3", variant="never records the primary's Prepare")
def on_vote(self, source, vote):
    if isinstance(vote, Prepare) and source == self.primary(vote.view):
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


@answer("11.3", variant="drops votes above the high watermark")
def on_vote(self, source, vote):
    if vote.number > self.stable.number + WINDOW:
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


@answer("11.3", variant="drops votes outside the window, as in the paper")
def on_vote(self, source, vote):
    if not self.stable.number < vote.number <= self.stable.number + WINDOW:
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
