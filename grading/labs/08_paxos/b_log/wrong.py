"""Lab 08, part log: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer, edit

# -- 8.6 -------------------------------------------------------------------------------------------


@answer("8.6", misconception="a new leader begins where it stands", rejected_by="recovers_votes")
def recover(self):
    self.next_slot = self.applied + 1


@answer("8.6", misconception="any vote in a slot will do", rejected_by="recovers_votes")
def recover(self):
    best = {vote.slot: vote for promise in self.promises.values() for vote in promise.votes}
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="my own votes are the ones I trust", rejected_by="recovers_votes")
def recover(self):
    best = dict(self.accepted)
    for promise in self.promises.values():
        for vote in promise.votes:
            best.setdefault(vote.slot, vote)
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="one acceptor's ballot counts for all of its slots", rejected_by="recovers_votes")
def recover(self):
    newest = max(self.promises.values(), key=lambda promise: max((vote.ballot for vote in promise.votes), default=NO_BALLOT))
    best = {vote.slot: vote for vote in newest.votes}
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="ballots are compared by their number", rejected_by="recovers_votes")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot[0] > best[vote.slot].ballot[0]:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="a slot without votes can wait", rejected_by="recovers_holes")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    self.next_slot = max([self.applied, *best]) + 1
    for slot in sorted(best):
        if slot > self.applied:
            self.propose(slot, best[slot].command)


@answer("8.6", misconception="the first hole is the next free slot", rejected_by="recovers_holes")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    slot = self.applied + 1
    while slot in best:
        slot += 1
    self.next_slot = slot
    for open_slot in sorted(best):
        if open_slot > self.applied:
            self.propose(open_slot, best[open_slot].command)


@answer("8.6", misconception="the log begins at slot 1", rejected_by="recovers_after_the_applied")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    self.next_slot = max([0, *best]) + 1
    for slot in range(1, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="the votes say what is free", rejected_by="recovers_after_the_applied")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max(best, default=0) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="the next leader counts from zero", rejected_by="recovers_nothing")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    last = max([self.applied, *best])
    self.next_slot = last + 1 if last else 0
    for slot in range(first, last + 1):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


# -- 8.7 -------------------------------------------------------------------------------------------


@answer("8.7", misconception="chosen means applied", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot in self.chosen:
        return
    self.chosen[slot] = command
    self.applied = max(self.applied, slot)
    self.execute(command)


@answer("8.7", misconception="only the next slot is of use", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot == self.applied + 1:
        self.chosen[slot] = command
        self.applied += 1
        self.execute(command)


@answer("8.7", misconception="one message, one step", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    if self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="a copy is applied again, the client's number takes care of it", rejected_by="applies_once")
def on_chosen(self, slot, command):
    self.chosen[slot] = command
    if slot <= self.applied:
        self.applied += 1
        self.execute(command)
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="keeping a copy does no harm", rejected_by="applies_once")
def on_chosen(self, slot, command):
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="what is applied is done with", rejected_by="keeps_the_chosen")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen.pop(self.applied))


@answer("8.7", misconception="the client need not wait for earlier slots", rejected_by="answers_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    if self.role is Role.LEADER and command.client:
        self.send(command.client, Reply(command.number, None))
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="a no-op does nothing, so nothing is to be done", rejected_by="applies_no_ops")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        if self.chosen[self.applied] != NO_OP:
            self.execute(self.chosen[self.applied])


# -- 8.8 -------------------------------------------------------------------------------------------


@answer("8.8", misconception="the next slot is the one after what is applied", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.propose(self.applied + 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="the slot counts up by itself", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.propose(self.next_slot, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="first count up, then propose there", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="a command that comes again goes into the log again", rejected_by="answers_again")
def on_request(self, source, request):
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="answered is answered, and nothing is sent twice", rejected_by="answers_again")
def on_request(self, source, request):
    last = self.answers.get(request.command.client)
    if last is not None and last.number >= request.command.number:
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="clients find the leader by themselves", rejected_by="passes_on")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)


@answer("8.8", misconception="somebody among the peers will know", rejected_by="passes_on")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif source not in self.peers:
        self.broadcast(request)


@answer("8.8", misconception="pass it on until it arrives", rejected_by="passes_on_once")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None:
        self.send(self.leader_id, request)


@answer("8.8", misconception="whoever stands for election may propose", rejected_by="candidate_waits")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is not Role.FOLLOWER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


# -- 8.9 -------------------------------------------------------------------------------------------


@answer("8.9", misconception="only acceptors care for a higher ballot", rejected_by="outbid_leader_stops")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="the heartbeat stops by itself", rejected_by="outbid_leader_stops")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="what I proposed, I finish", rejected_by="outbid_leader_stops")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="the old leader is the leader until somebody has won", rejected_by="outbid_leader_stops")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role = Role.FOLLOWER
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="a ballot seen is no promise made", rejected_by="outbid_is_saved")
def step_down(self, ballot):
    self.promised = ballot
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="the new leader's heartbeat will set the timer", rejected_by="outbid_waits")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")


@answer("8.9", misconception="a fixed patience is fair", rejected_by="outbid_waits")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", ELECTION_MS[1])


@answer("8.9", misconception="a candidate has nothing to step down from", rejected_by="outbid_candidate")
def step_down(self, ballot):
    if self.role is not Role.CANDIDATE:
        self.promised = ballot
        self.storage.save(promised=ballot)
        self.role, self.leader_id = Role.FOLLOWER, ballot[1]
        self.proposals = {}
        self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="votes for an old leader are void", rejected_by="outbid_keeps_votes")
def step_down(self, ballot):
    self.promised, self.accepted, self.proposals = ballot, {}, {}
    self.storage.save(promised=ballot, accepted=())
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="only a higher number is worth a write", rejected_by="outbid_is_saved")
def step_down(self, ballot):
    if ballot[0] > self.promised[0]:
        self.storage.save(promised=ballot)
    self.promised = ballot
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="who follows a leader goes on following it", rejected_by="outbid_leader_stops")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    if self.role is not Role.FOLLOWER or self.leader_id is None:
        self.leader_id = ballot[1]
    self.role, self.proposals = Role.FOLLOWER, {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


# -- 8.10 ------------------------------------------------------------------------------------------


@answer("8.10", misconception="all before the slot, and the slot stays", rejected_by="forgets_those")
def forget(self, slot):
    self.accepted = {at: vote for at, vote in self.accepted.items() if at >= slot}
    self.chosen = {at: command for at, command in self.chosen.items() if at >= slot}
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))


@answer("8.10", misconception="what I have applied, nobody will ask me for", rejected_by="forgets_those")
def forget(self, slot):
    self.accepted = {at: vote for at, vote in self.accepted.items() if at > self.applied}
    self.chosen = {at: command for at, command in self.chosen.items() if at > self.applied}
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))


@answer("8.10", misconception="votes in open slots are stale too", rejected_by="forgets_those")
def forget(self, slot):
    self.accepted = {}
    self.chosen = {at: command for at, command in self.chosen.items() if at > slot}
    self.storage.save(accepted=(), chosen=tuple(sorted(self.chosen.items())))


@answer("8.10", misconception="votes are small, only commands need to go", rejected_by="forgets_those")
def forget(self, slot):
    self.chosen = {at: command for at, command in self.chosen.items() if at > slot}
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))


@answer("8.10", misconception="the disk will be written with the next command", rejected_by="forgets_on_disk")
def forget(self, slot):
    self.accepted = {at: vote for at, vote in self.accepted.items() if at > slot}
    self.chosen = {at: command for at, command in self.chosen.items() if at > slot}


@answer("8.10", misconception="two saves are as good as one", rejected_by="forgets_on_disk")
def forget(self, slot):
    self.accepted = {at: vote for at, vote in self.accepted.items() if at > slot}
    self.storage.save(accepted=self.votes_from(0))
    self.chosen = {at: command for at, command in self.chosen.items() if at > slot}
    self.storage.save(chosen=tuple(sorted(self.chosen.items())))


@answer("8.10", misconception="old answers go with the old slots", rejected_by="forgets_no_results")
def forget(self, slot):
    for at in range(1, slot + 1):
        command = self.chosen.pop(at, NO_OP)
        self.accepted.pop(at, None)
        self.answers.pop(command.client, None)
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())), answers=tuple(sorted(self.answers.items())))


@answer(
    "8.10",
    misconception="there is always something to forget",
    rejected_by="forgets_those",
)
def forget(self, slot):
    first = min(self.chosen)
    for one in range(first, slot + 1):
        self.accepted.pop(one, None)
        self.chosen.pop(one, None)
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(self.chosen.items()))


@answer("8.10", misconception="who has not voted has nothing to forget", rejected_by="forgets_those")
def forget(self, slot):
    if not any(at <= slot for at in self.accepted):
        return
    self.accepted = {at: vote for at, vote in self.accepted.items() if at > slot}
    self.chosen = {at: command for at, command in self.chosen.items() if at > slot}
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))


# -- 8.11 ------------------------------------------------------------------------------------------


@answer("8.11", misconception="each must be a majority", rejected_by="pairs_overlap")
def is_safe(self, phase1, phase2):
    return min(phase1, phase2) >= majority(len(self.everyone))


@answer("8.11", misconception="together they must be all", rejected_by="pairs_overlap")
def is_safe(self, phase1, phase2):
    return phase1 + phase2 >= len(self.everyone)


@answer("8.11", misconception="any two quorums must meet, of one phase too", rejected_by="pairs_overlap")
def is_safe(self, phase1, phase2):
    return phase1 + phase2 > len(self.everyone) and 2 * phase2 > len(self.everyone)


@answer("8.11", misconception="there must be exactly one in common", rejected_by="pairs_overlap")
def is_safe(self, phase1, phase2):
    return phase1 + phase2 == len(self.everyone) + 1


@answer("8.11", misconception="the leader may stay out of the count", rejected_by=("pairs_overlap", "flexible_leads"))
def is_safe(self, phase1, phase2):
    return phase1 + phase2 > len(self.peers)


@answer("8.6", misconception="before what is chosen there are no holes", rejected_by="recovers_holes")
def recover(self):
    votes = sorted((vote for one in self.promises.values() for vote in one.votes), key=lambda v: (v.slot, v.ballot))
    best = {vote.slot: vote.command for vote in votes}
    first, last = max([self.applied, *self.chosen]) + 1, max([self.applied, *best])
    self.next_slot = max(first, last + 1)
    for slot in range(first, last + 1):
        self.propose(slot, best.get(slot, NO_OP))


@answer("8.8", misconception="free is what is neither applied nor proposed", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        slot = max([self.applied, *self.proposals]) + 1
        self.next_slot = slot + 1
        self.propose(slot, request.command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer(
    "8.8",
    misconception="only the last command can come again",
    rejected_by="answers_again",
)
def on_request(self, source, request):
    last = self.answers.get(request.command.client)
    if last and last.number == request.command.number:
        self.answer_again(request.command)
    elif self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer(
    "8.8",
    misconception="a client has one command under way, and that is enough",
    rejected_by="proposes_in_next_slot",
)
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        if request.command.client in [c.client for c in self.proposals.values()]:
            return
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.6", misconception="a no-op counts less than a command", rejected_by="recovers_holes")
def recover(self):
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.command != NO_OP and (vote.slot not in best or vote.ballot > best[vote.slot].ballot):
                best[vote.slot] = vote
    first, last = self.applied + 1, max([self.applied, *(v.slot for p in self.promises.values() for v in p.votes)])
    self.next_slot = last + 1
    for slot in range(first, last + 1):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="what was executed need not be chosen again", rejected_by="recovers_after_the_applied")
def recover(self):
    votes = sorted((vote for one in self.promises.values() for vote in one.votes), key=lambda vote: vote.ballot)
    best = {vote.slot: vote.command for vote in votes}
    first, last = self.applied + 1, max([self.applied, *best])
    self.next_slot = last + 1
    for slot in range(first, last + 1):
        command = best.get(slot, NO_OP)
        answered = self.answers.get(command.client)
        self.propose(slot, NO_OP if answered and answered.number >= command.number else command)


@answer("8.6", misconception="while one proposes, nothing is applied", rejected_by=("recovers_nothing", "singleton"))
def recover(self):
    votes = sorted((vote for one in self.promises.values() for vote in one.votes), key=lambda vote: vote.ballot)
    best = {vote.slot: vote.command for vote in votes}
    self.next_slot = max([self.applied, *best]) + 1
    for number in range(self.next_slot - self.applied - 1):
        slot = self.applied + 1 + number
        self.propose(slot, best.get(slot, NO_OP))


@answer("8.7", misconception="the last slot that was applied may be kept again", rejected_by="applies_once")
def on_chosen(self, slot, command):
    if slot < self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="first count, then execute", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    ready = []
    while self.applied + 1 in self.chosen:
        self.applied += 1
        ready.append(self.chosen[self.applied])
    for one in ready:
        self.execute(one)


@answer("8.9", misconception="only a follower has promises to keep", rejected_by="outbid_is_saved")
def step_down(self, ballot):
    if self.role is Role.FOLLOWER:
        self.storage.save(promised=ballot)
    self.promised = ballot
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.8", misconception="a command that was proposed once is in the log", rejected_by="outbid_leader_stops")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    self.seen = getattr(self, "seen", [])
    if self.role is Role.LEADER:
        if request.command not in self.seen:
            self.seen.append(request.command)
            self.next_slot += 1
            self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="a request that was passed on has arrived", rejected_by="passes_on")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    self.seen = getattr(self, "seen", [])
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers and request.command not in self.seen:
        self.seen.append(request.command)
        self.send(self.leader_id, request)


@answer(
    "8.8",
    misconception="what was proposed once needs no second proposal, whoever led meanwhile",
    rejected_by="proposes_in_next_slot",
)
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        if not hasattr(self, "taken"):
            self.taken = set()
        if request.command not in self.taken:
            self.taken.add(request.command)
            self.next_slot += 1
            self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.9", misconception="with a proposal goes the vote for it", rejected_by="outbid_leader_stops")
def step_down(self, ballot):
    self.promised = ballot
    self.accepted = {slot: vote for slot, vote in self.accepted.items() if slot not in self.proposals}
    self.storage.save(promised=ballot, accepted=self.votes_from(0))
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer(
    "8.9",
    misconception="one promise to a leader holds for all its ballots",
    rejected_by="outbid_leader_stops",
)
def step_down(self, ballot):
    self.promised = ballot
    if getattr(self, "promised_to", None) != ballot[1]:
        self.promised_to = ballot[1]
        self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.10", misconception="what all have applied is what I have applied", rejected_by="forgets_no_results")
def forget(self, slot):
    self.accepted = {at: vote for at, vote in self.accepted.items() if at > slot}
    self.chosen = {at: command for at, command in self.chosen.items() if at > slot}
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())), applied=slot)


@answer("8.6", misconception="what a majority has voted for is chosen, in whatever ballots", rejected_by="recovers_votes")
def recover(self):
    votes = sorted((vote for one in self.promises.values() for vote in one.votes), key=lambda vote: vote.ballot)
    best = {vote.slot: vote.command for vote in votes}
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        command = best.get(slot, NO_OP)
        if [(vote.slot, vote.command) for vote in votes].count((slot, command)) >= self.phase2_quorum():
            for node in self.everyone:
                self.tell(node, Chosen(slot, command))
        else:
            self.propose(slot, command)


@answer(
    "8.6",
    misconception="what it proposed when it led before need not be proposed again",
    rejected_by="recovers_nothing",
)
def recover(self):
    self.tried = getattr(self, "tried", set())
    best = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(self.applied + 1, self.next_slot):
        if slot not in self.tried:
            self.tried.add(slot)
            self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer(
    "8.7",
    misconception="what I voted for is what was chosen",
    rejected_by=("applies_in_order", "keeps_the_chosen"),
)
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = self.accepted[slot].command if slot in self.accepted else command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer(
    "8.6",
    misconception="the log starts after the last slot in self.chosen",
    rejected_by="recovers_after_the_applied",
)
def recover(self):
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = 1 + max((slot for slot in self.chosen if slot <= self.applied), default=0)
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="a slot that is known to be chosen gets a no-op", rejected_by="recovers_holes")
def recover(self):
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best and slot not in self.chosen else NO_OP)


@answer("8.6", misconception="recovery ends at the first chosen slot", rejected_by="recovers_holes")
def recover(self):
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        if slot in self.chosen:
            break
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="at most CATCH_UP slots are recovered", rejected_by="recovers_holes")
def recover(self):
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot)[:CATCH_UP]:
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="only three promises are read", rejected_by="recovers_votes")
def recover(self):
    best: dict[int, Vote] = {}
    for promise in list(self.promises.values())[:3]:
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="a client's newer command beats a higher ballot", rejected_by="recovers_votes")
def recover(self):
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or (
                (vote.command.number, vote.ballot) > (best[vote.slot].command.number, best[vote.slot].ballot)
                if vote.command.client == best[vote.slot].command.client
                else vote.ballot > best[vote.slot].ballot
            ):
                best[vote.slot] = vote
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.6", misconception="commands recovered in an earlier ballot are reused", rejected_by="recovers_nothing")
def recover(self):
    best: dict[int, Vote] = {}
    for promise in self.promises.values():
        for vote in promise.votes:
            if vote.slot not in best or vote.ballot > best[vote.slot].ballot:
                best[vote.slot] = vote
    best = self._recovered = best | getattr(self, "_recovered", {})
    first = self.applied + 1
    self.next_slot = max([self.applied, *best]) + 1
    for slot in range(first, self.next_slot):
        self.propose(slot, best[slot].command if slot in best else NO_OP)


@answer("8.7", misconception="one message applies at most CATCH_UP slots", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen and self.applied < slot + CATCH_UP:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="slots after a gap are buffered only in memory", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    self._ready = getattr(self, "_ready", set()) | {slot}
    while self.applied + 1 in self._ready:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="self.chosen always starts at slot 1", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied < len(self.chosen) and self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="only the last CATCH_UP commands are kept", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.chosen.pop(self.applied - CATCH_UP, None)
        self.execute(self.chosen[self.applied])


@answer("8.8", misconception="a client is recognized by its name", rejected_by="passes_on_once")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source.startswith("c"):
        self.send(self.leader_id, request)


@answer("8.8", misconception="a forwarded request cannot have been executed", rejected_by="answers_again")
def on_request(self, source, request):
    if source not in self.peers and self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="a candidate ignores every request", rejected_by="answers_again")
def on_request(self, source, request):
    if self.role is Role.CANDIDATE or self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="a follower serves gets from its own data", rejected_by="passes_on")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        command = request.command
        if command.f == "get":
            self.send(source, Reply(command.number, self.data.get(command.key)))
        else:
            self.send(self.leader_id, request)


@answer("8.8", misconception="requests go to the first leader that was known", rejected_by="passes_on")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self._target = getattr(self, "_target", self.leader_id)
        self.send(self._target, request)


@answer("8.8", misconception="an equal operation in flight is a duplicate", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    if self.answer_again(request.command):
        return
    if self.role is Role.LEADER:
        new = request.command
        if any((old.f, old.key, old.value) == (new.f, new.key, new.value) for old in self.proposals.values()):
            return
        self.next_slot += 1
        self.propose(self.next_slot - 1, request.command)
    elif self.leader_id is not None and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.9", misconception="votes in applied slots are no longer needed", rejected_by="outbid_keeps_votes")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.accepted = {slot: vote for slot, vote in self.accepted.items() if slot > self.applied}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="applied commands are no longer needed", rejected_by="outbid_keeps_votes")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.chosen = {slot: command for slot, command in self.chosen.items() if slot > self.applied}
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="a candidate's election timer is already running", rejected_by="outbid_keeps_votes")
def step_down(self, ballot):
    was_candidate = self.role is Role.CANDIDATE
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals = {}
    self.cancel_timer("heartbeat")
    if not was_candidate:
        self.set_timer("election", *ELECTION_MS)


@answer("8.9", misconception="only the latest proposal is abandoned", rejected_by="outbid_keeps_votes")
def step_down(self, ballot):
    self.promised = ballot
    self.storage.save(promised=ballot)
    self.role, self.leader_id = Role.FOLLOWER, ballot[1]
    self.proposals.pop(self.next_slot - 1, None)
    self.cancel_timer("heartbeat")
    self.set_timer("election", *ELECTION_MS)


@answer("8.10", misconception="votes have no gaps", rejected_by="forgets_those")
def forget(self, slot):
    at = slot
    while self.accepted.pop(at, None):
        at -= 1
    self.chosen = {
        at: command for at, command in self.chosen.items() if at > slot}
    chosen = tuple(sorted(self.chosen.items()))
    self.storage.save(accepted=self.votes_from(0), chosen=chosen)


@answer("8.10", misconception="chosen commands after a gap are discarded too", rejected_by="forgets_those")
def forget(self, slot):
    self.accepted = {
        at: vote for at, vote in self.accepted.items() if at > slot}
    self.chosen = {
        at: command for at, command in self.chosen.items() if slot < at <= self.applied}
    chosen = tuple(sorted(self.chosen.items()))
    self.storage.save(accepted=self.votes_from(0), chosen=chosen)


@answer("8.10", misconception="votes from earlier ballots are discarded too", rejected_by="forgets_those")
def forget(self, slot):
    self.accepted = {
        at: vote for at, vote in self.accepted.items() if at > slot and vote.ballot == self.promised}
    self.chosen = {
        at: command for at, command in self.chosen.items() if at > slot}
    chosen = tuple(sorted(self.chosen.items()))
    self.storage.save(accepted=self.votes_from(0), chosen=chosen)


@answer("8.10", misconception="the leader keeps everything for lagging replicas", rejected_by="forgets_those")
def forget(self, slot):
    if self.role is Role.LEADER:
        return
    self.accepted = {
        at: vote for at, vote in self.accepted.items() if at > slot}
    self.chosen = {
        at: command for at, command in self.chosen.items() if at > slot}
    chosen = tuple(sorted(self.chosen.items()))
    self.storage.save(accepted=self.votes_from(0), chosen=chosen)


@answer("8.10", misconception="stops at the first later slot in arrival order", rejected_by="forgets_those")
def forget(self, slot):
    for table in (self.accepted, self.chosen):
        for s in list(table):
            if s > slot:
                break
            del table[s]
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))


@answer("8.7", misconception="applies only when the next slot arrives", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while slot <= self.applied + 1 and self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.10", misconception="returns if the first chosen slot is later", rejected_by="forgets_those")
def forget(self, slot):
    if next(iter(self.chosen), slot + 1) > slot:
        return
    self.accepted = {s: v for s, v in self.accepted.items() if s > slot}
    self.chosen = {s: c for s, c in self.chosen.items() if s > slot}
    self.storage.save(accepted=self.votes_from(0), chosen=tuple(sorted(self.chosen.items())))


@answer("8.7", misconception="a slot that waited behind a gap is applied from the local vote", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        vote = self.accepted.get(self.applied)
        self.execute(vote.command if vote and self.applied != slot else self.chosen[self.applied])


@answer("8.8", misconception="skips a command for which it has any vote", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    command = request.command
    if self.answer_again(command):
        return
    if self.role is Role.LEADER:
        if all(vote.command != command for vote in self.accepted.values()):
            self.next_slot += 1
            self.propose(self.next_slot - 1, command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.7", misconception="the leader trusts its own proposal", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = self.proposals.get(slot, command)
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="a slot behind a gap is stored from the local vote", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    vote = self.accepted.get(slot)
    self.chosen[slot] = vote.command if vote and slot > self.applied + 1 else command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="a vote fills a gap before a chosen slot", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    if slot == self.applied + 2 and slot - 1 in self.accepted:
        self.chosen.setdefault(slot - 1, self.accepted[slot - 1].command)
    while self.applied + 1 in self.chosen:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="the leader stops at a slot that it is still proposing", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen and self.applied + 1 not in self.proposals:
        self.applied += 1
        self.execute(self.chosen[self.applied])


@answer("8.7", misconception="a vote for another command is deleted when its slot is applied", rejected_by="applies_in_order")
def on_chosen(self, slot, command):
    if slot <= self.applied:
        return
    self.chosen[slot] = command
    while self.applied + 1 in self.chosen:
        self.applied += 1
        vote = self.accepted.get(self.applied)
        if vote and vote.command != self.chosen[self.applied] and self.applied != slot:
            del self.accepted[self.applied]
        self.execute(self.chosen[self.applied])


@answer("8.8", misconception="skips a command for which it voted in an earlier ballot", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    command = request.command
    if self.answer_again(command):
        return
    if self.role is Role.LEADER:
        if not any(v.command == command and v.ballot < self.promised for v in self.accepted.values()):
            self.next_slot += 1
            self.propose(self.next_slot - 1, command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="skips a client for which it voted in an earlier ballot", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    command = request.command
    if self.answer_again(command):
        return
    if self.role is Role.LEADER:
        if not any(v.command.client == command.client and v.ballot < self.promised for v in self.accepted.values()):
            self.next_slot += 1
            self.propose(self.next_slot - 1, command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="proposes a retry in the slot of its old vote", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    command = request.command
    if self.answer_again(command):
        return
    if self.role is Role.LEADER:
        for vote in self.accepted.values():
            if vote.command == command and vote.slot not in self.proposals:
                return self.propose(vote.slot, command)
        self.next_slot += 1
        self.propose(self.next_slot - 1, command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


@answer("8.8", misconception="does not forward a command for which it has voted in an applied slot", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    command = request.command
    if self.answer_again(command):
        return
    if self.role is Role.LEADER:
        self.next_slot += 1
        self.propose(self.next_slot - 1, command)
    elif self.leader_id and source not in self.peers and all(v.command != command for v in self.accepted.values() if v.slot <= self.applied):
        self.send(self.leader_id, request)


@answer("8.8", misconception="uses up a slot for a retry that it skips", rejected_by="proposes_in_next_slot")
def on_request(self, source, request):
    command = request.command
    if self.answer_again(command):
        return
    if self.role is Role.LEADER:
        if command in self.proposals.values():
            self.next_slot += 1
            return
        self.next_slot += 1
        self.propose(self.next_slot - 1, command)
    elif self.leader_id and source not in self.peers:
        self.send(self.leader_id, request)


edit(
    "8.6",
    misconception="only the leader's own promise is read",
    rejected_by="recovers_votes",
    replace=[("self.promises.values()", "[self.promises[self.id]]")],
)
