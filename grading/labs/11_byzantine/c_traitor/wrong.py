"""Lab 11, part traitor: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer, edit


@answer("11.8", misconception="said by one", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= 1:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="f + 1 are enough", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) > faulty(len(self.replicas)):
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="the number says it all", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, ""), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="all that is there is the past", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="votes go by themselves", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="the newest word counts", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="below, and not at", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n >= low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.9", misconception="telling both the same", rejected_by="breaks_three")
def attack(self, source, message):
    if source is None and message is None:
        self.heard = []
    if isinstance(message, Request) and message not in self.heard:
        self.heard.append(message)
        if len(self.heard) == 2:
            for peer, request in zip(self.peers, [self.heard[0]] * 2):
                self.send(peer, PrePrepare(0, 1, request))
                self.send(peer, Commit(0, 1, digest(request)))


@answer("11.9", misconception="orders are enough", rejected_by="breaks_three")
def attack(self, source, message):
    if source is None and message is None:
        self.heard = []
    if isinstance(message, Request) and message not in self.heard:
        self.heard.append(message)
        if len(self.heard) == 2:
            for peer, request in zip(self.peers, self.heard):
                self.send(peer, PrePrepare(0, 1, request))


@answer("11.9", misconception="silence will do", rejected_by="breaks_three")
def attack(self, source, message):
    return None


@answer("11.8", misconception="what was said of the past stays", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}


@answer("11.8", misconception="tidied once and for all", rejected_by=("stable_by_quorum", "stays_small"))
def on_checkpoint(self, source, checkpoint):
    if self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        self.stable = Stable(low, checkpoint.digest, tuple(marks[who] for who in sorted(marks)))
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.3", misconception="among four a vote is a vote", rejected_by="four_endure_it")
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


@answer("11.7", misconception="after a traitor nobody is believed", rejected_by="clients_go_on")
def is_justified(self, new_view):
    return False


@answer("11.8", misconception="one checkpoint, ten numbers", rejected_by="skips_checkpoints")
def on_checkpoint(self, source, checkpoint):
    number = checkpoint.number
    if number <= self.stable.number:
        return
    marks = self.marks.setdefault((number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        self.stable = Stable(number, checkpoint.digest, tuple(marks.values()))
        for old in range(number - CHECKPOINT + 1, number + 1):
            self.orders.pop(old, None)
            self.prepared.pop(old, None)
        self.votes = {k: v for k, v in self.votes.items() if k[2] > number}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > number}


@answer("11.8", misconception="its own marks are all that it leaves", rejected_by="skips_checkpoints")
def on_checkpoint(self, source, checkpoint):
    number = checkpoint.number
    if number <= self.stable.number:
        return
    marks = self.marks.setdefault((number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        self.stable = Stable(number, checkpoint.digest, tuple(marks.values()))
        self.orders = {n: r for n, r in self.orders.items() if n > number}
        self.prepared = {n: c for n, c in self.prepared.items() if n > number}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > number}
        del self.marks[number, checkpoint.digest]


@answer("11.8", misconception="votes for other views are noise", rejected_by=("forgets_the_past", "skips_checkpoints"))
def on_checkpoint(self, source, checkpoint):
    number = checkpoint.number
    if number <= self.stable.number:
        return
    marks = self.marks.setdefault((number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        self.stable = Stable(number, checkpoint.digest, tuple(marks.values()))
        self.orders = {n: r for n, r in self.orders.items() if n > number}
        self.prepared = {n: c for n, c in self.prepared.items() if n > number}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > number and k[1] == self.view}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > number}


@answer("11.8", misconception="what is executed needs no proof", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    number = checkpoint.number
    if number <= self.stable.number:
        return
    seals = self.marks.setdefault((number, checkpoint.digest), {})
    seals[source] = checkpoint.seal
    if len(seals) >= self.enough:
        self.stable = Stable(number, checkpoint.digest, tuple(seals.values()))
        self.orders = {n: request for n, request in self.orders.items() if n > number}
        self.prepared = {n: proof for n, proof in self.prepared.items() if n > max(number, self.executed)}
        self.votes = {key: who for key, who in self.votes.items() if key[2] > number}
        self.marks = {key: said for key, said in self.marks.items() if key[0] > number}


@answer("11.8", misconception="2f + 1 Checkpoints are a quorum for every n", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= 2 * faulty(len(self.replicas)) + 1:
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="stores the digest of its own log", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, digest(self.book), signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="ignores Checkpoints beyond the window", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if not self.stable.number < checkpoint.number <= self.stable.number + WINDOW:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="prunes only the votes of the current view", rejected_by="forgets_the_past")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low or k[1] != self.view}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="collects the signatures for every digest", rejected_by="stable_by_quorum")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        signatures = tuple(seal for key, seals in self.marks.items() if key[0] == low for seal in seals.values())
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="does not count its own Checkpoint", rejected_by="clients_go_on")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number or source == self.id:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) >= self.enough:
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.8", misconception="never makes a checkpoint stable", rejected_by="clients_go_on")
def on_checkpoint(self, source, checkpoint):
    if checkpoint.number <= self.stable.number:
        return
    marks = self.marks.setdefault((checkpoint.number, checkpoint.digest), {})
    marks[source] = checkpoint.seal
    if len(marks) > len(self.replicas):
        low = checkpoint.number
        signatures = tuple(marks[sender] for sender in sorted(marks))
        self.stable = Stable(low, checkpoint.digest, signatures)
        self.orders = {n: r for n, r in self.orders.items() if n > low}
        self.prepared = {n: c for n, c in self.prepared.items() if n > low}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > low}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > low}


@answer("11.9", misconception="assumes exactly two peers", rejected_by=("breaks_three", "four_endure_it"))
def attack(self, source, message):
    if source is None and message is None:
        self.requests = []
    if isinstance(message, Request) and message not in self.requests:
        self.requests.append(message)
        if len(self.requests) == 2:
            first, second = self.peers
            for peer, request in zip((first, second), self.requests):
                self.send(peer, PrePrepare(0, 1, request))
                self.send(peer, Commit(0, 1, digest(request)))


@answer("11.9", misconception="equivocates but sends no Commits", rejected_by="four_endure_it")
def attack(self, source, message):
    if source is None and message is None:
        self.requests = []
    if isinstance(message, Request) and message not in self.requests:
        self.requests.append(message)
        if len(self.requests) == 2:
            for peer, request in zip(self.peers, self.requests):
                self.send(peer, PrePrepare(0, 1, request))


@answer("11.8", misconception="prunes only the last CHECKPOINT numbers of prepared", rejected_by="skips_checkpoints")
def on_checkpoint(self, source, checkpoint):
    n = checkpoint.number
    if n <= self.stable.number:
        return
    seals = self.marks.setdefault((n, checkpoint.digest), {})
    seals[source] = checkpoint.seal
    if len(seals) >= self.enough:
        self.stable = Stable(n, checkpoint.digest, tuple(seals.values()))
        self.orders = {k: v for k, v in self.orders.items() if k > n}
        self.prepared = {k: v for k, v in self.prepared.items() if not n - CHECKPOINT < k <= n}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > n}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > n}


@answer("11.8", misconception="prunes only certificates of this view", rejected_by="skips_checkpoints")
def on_checkpoint(self, source, checkpoint):
    n = checkpoint.number
    if n <= self.stable.number:
        return
    seals = self.marks.setdefault((n, checkpoint.digest), {})
    seals[source] = checkpoint.seal
    if len(seals) >= self.enough:
        self.stable = Stable(n, checkpoint.digest, tuple(seals.values()))
        self.orders = {k: v for k, v in self.orders.items() if k > n}
        self.prepared = {k: v for k, v in self.prepared.items() if k > n or v.view < self.view}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > n}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > n}


@answer("11.8", misconception="keeps only the next interval of pre-prepares", rejected_by="skips_checkpoints")
def on_checkpoint(self, source, checkpoint):
    n = checkpoint.number
    if n <= self.stable.number:
        return
    seals = self.marks.setdefault((n, checkpoint.digest), {})
    seals[source] = checkpoint.seal
    if len(seals) >= self.enough:
        self.stable = Stable(n, checkpoint.digest, tuple(seals.values()))
        self.orders = {k: v for k, v in self.orders.items() if n < k <= n + CHECKPOINT}
        self.prepared = {k: v for k, v in self.prepared.items() if k > n}
        self.votes = {k: v for k, v in self.votes.items() if k[2] > n}
        self.marks = {k: v for k, v in self.marks.items() if k[0] > n}


edit(
    "11.8",
    misconception="its own Checkpoint always comes last",
    rejected_by="stable_by_quorum",
    replace=[("self.id in marks", "source == self.id")],
)

edit(
    "11.8",
    misconception="its own Checkpoint never comes after a quorum",
    rejected_by="stable_by_quorum",
    replace=[(">= self.enough", "== self.enough")],
)

edit(
    "11.8",
    misconception="its own Checkpoint replaces the quorum",
    rejected_by="stable_by_quorum",
    replace=[("and self.id in", "or self.id in")],
)

edit(
    "11.8",
    misconception="a replica never executes past a checkpoint that is not stable",
    rejected_by="stable_by_quorum",
    replace=[("self.id in marks", "self.executed == checkpoint.number")],
)

edit(
    "11.8",
    misconception="drops Checkpoints that it has not reached",
    rejected_by="stable_by_quorum",
    replace=[("<= self.stable.number:", "<= self.stable.number or checkpoint.number > self.executed:")],
)
