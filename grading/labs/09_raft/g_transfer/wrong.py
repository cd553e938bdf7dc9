"""Lab 09, part `transfer`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 9.20 --------------------------------------------------------------------------------------


@answer(
    "9.20",
    misconception="the target will answer, so no timer is needed",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers:
        self.transfer_to = target


@answer(
    "9.20",
    misconception="the shortest election timeout is enough",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[0])


@answer(
    "9.20",
    misconception="the timeout is random, like that of an election",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", *ELECTION_MS)


@answer(
    "9.20",
    misconception="whoever hands over follows from now on",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target in self.peers and target != self.transfer_to:
        self.become_follower(self.current_term)
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="whoever is named can be a target",
    rejected_by="no_such_transfer",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="to itself is a transfer like any other",
    rejected_by="no_such_transfer",
)
def start_transfer(self, target):
    if target in (self.id, *self.peers) and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="an unknown name ends the transfer that is under way",
    rejected_by="no_such_transfer",
)
def start_transfer(self, target):
    if target == self.transfer_to:
        return
    self.transfer_to = target if target in self.peers else None
    if self.transfer_to:
        self.set_timer("transfer", ELECTION_MS[1])
    else:
        self.cancel_timer("transfer")


@answer(
    "9.20",
    misconception="each request gives the target its full time",
    rejected_by="same_again",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="a transfer under way is not disturbed",
    rejected_by="another_target",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif self.transfer_to is None and target in self.peers:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="the second target has what is left of the first one's time",
    rejected_by="another_target",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers:
        if self.transfer_to is None:
            self.set_timer("transfer", ELECTION_MS[1])
        self.transfer_to = target


@answer(
    "9.20",
    misconception="asked for itself it has nothing to do",
    rejected_by="called_off",
)
def start_transfer(self, target):
    if target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="whoever has handed over once takes no commands any more",
    rejected_by="higher_term_vote",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.on_submit = lambda client, request: self.send(client, SubmitReply(request.number, None))


@answer(
    "9.20",
    misconception="say it at once, the log will follow",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.send(target, TimeoutNow(self.current_term, self.id))


@answer("9.20", misconception="every request begins by stopping the clock", rejected_by="no_such_transfer")
def start_transfer(self, target):
    if target == self.transfer_to:
        return
    self.cancel_timer("transfer")
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


# -- 9.21 --------------------------------------------------------------------------------------


@answer(
    "9.21",
    misconception="the target is told at once, whatever it has",
    rejected_by="slow_is_brought_up_first",
)
def hand_over(self):
    self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="next_index tells what the target has",
    rejected_by="slow_is_brought_up_first",
)
def hand_over(self):
    if self.next_index[self.transfer_to] > self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="what is committed is enough",
    rejected_by="slow_is_brought_up_first",
)
def hand_over(self):
    if self.match_index[self.transfer_to] >= self.commit_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="what is committed, the target has",
    rejected_by=("up_to_date_is_told", "slow_is_brought_up_first"),
)
def hand_over(self):
    if self.commit_index == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer("9.21", misconception="said once is enough", rejected_by="told_again")
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index and not getattr(self, "told", False):
        self.told = True
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="handed over is done",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
        self.transfer_to = None


@answer(
    "9.21",
    misconception="whoever has said it follows",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
        self.become_follower(self.current_term)


@answer(
    "9.21",
    misconception="whoever is complete may stand",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    for peer in self.peers:
        if self.match_index[peer] == self.last_log_index:
            self.send(peer, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="TimeoutNow is of the next term",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term + 1, self.id))


@answer(
    "9.21",
    misconception="who has nothing is not complete",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    match = self.match_index[self.transfer_to]
    if match and match == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


# -- 9.22 --------------------------------------------------------------------------------------


@answer(
    "9.22",
    misconception="a new patience, and then an election",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term:
        self.restart_election_timer()


@answer(
    "9.22",
    misconception="who is told to lead leads",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term:
        self.stand_for_election()
        self.become_leader()


@answer(
    "9.22",
    misconception="the leader hands over its own term",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term:
        self.become_leader()


@answer(
    "9.22",
    misconception="late requests count, too",
    rejected_by="late_requests_change_nothing",
)
def on_timeout_now(self, request):
    self.stand_for_election()


@answer(
    "9.22",
    misconception="whoever does not lead may be told",
    rejected_by="late_requests_change_nothing",
)
def on_timeout_now(self, request):
    if self.role is not Role.LEADER:
        self.stand_for_election()


@answer(
    "9.22",
    misconception="only who has a leader can be told",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term and self.commit_index == self.last_log_index:
        self.stand_for_election()


@answer(
    "9.22",
    misconception="who has voted for the leader may not stand against it",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term and self.voted_for in (None, self.id):
        self.stand_for_election()


@answer(
    "9.22",
    misconception="a candidate stands already",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term and self.role is Role.FOLLOWER:
        self.stand_for_election()


@answer(
    "9.21",
    misconception="whoever is told gets its full time",
    rejected_by="told_again",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.21",
    misconception="whoever is told will stand, so no clock is needed",
    rejected_by="told_again",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
        self.cancel_timer("transfer")


@answer(
    "9.22",
    misconception="who was told once has had its turn",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term and not getattr(self, "told", False):
        self.told = True
        self.stand_for_election()


@answer(
    "9.20",
    misconception="the beginning is a heartbeat",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.send_heartbeats()


@answer(
    "9.20",
    misconception="who is to lead is the leader",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.leader_id = target


@answer(
    "9.20",
    misconception="a transfer closes the shop for those who wait, too",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.waiting = {}


@answer(
    "9.20",
    misconception="a leader that goes waits for the next one",
    rejected_by="transfer_is_noted_and_timed",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
        self.cancel_timer("transfer")
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.restart_election_timer()


@answer(
    "9.21",
    misconception="the target has this node's vote already",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.voted_for = self.transfer_to
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="what is behind is sent from here",
    rejected_by="slow_is_brought_up_first",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
    else:
        self.send_news(self.transfer_to)


@answer(
    "9.21",
    misconception="first everybody who waits is answered",
    rejected_by="up_to_date_is_told",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index and not self.waiting:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.21",
    misconception="whose log was complete once has all that comes later",
    rejected_by="slow_is_brought_up_first",
)
def hand_over(self):
    self.ready = getattr(self, "ready", set())
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.ready.add(self.transfer_to)
    if self.transfer_to in self.ready:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.22",
    misconception="who was told to stand needs no patience",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term:
        self.stand_for_election()
        self.cancel_timer("election")


@answer(
    "9.20",
    misconception="an unknown target still resets the timer",
    rejected_by="no_such_transfer",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target != self.transfer_to:
        if target in self.peers:
            self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.20",
    misconception="start_transfer hands over itself",
    rejected_by="another_target",
)
def start_transfer(self, target):
    if target == self.id:
        self.transfer_to = None
    elif target in self.peers and target != self.transfer_to:
        self.transfer_to = target
        self.set_timer("transfer", ELECTION_MS[1])
        self.hand_over()


@answer(
    "9.21",
    misconception="a lagging target gets more time",
    rejected_by="told_again",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))
    elif self.match_index[self.transfer_to] > 0:
        self.set_timer("transfer", ELECTION_MS[1])


@answer(
    "9.21",
    misconception="once one target has caught up, so has the next",
    rejected_by="told_again",
)
def hand_over(self):
    if self.match_index[self.transfer_to] == self.last_log_index:
        self.ready_at = self.last_log_index
    if getattr(self, "ready_at", None) == self.last_log_index:
        self.send(self.transfer_to, TimeoutNow(self.current_term, self.id))


@answer(
    "9.22",
    misconception="a stale TimeoutNow resets a follower's election timer",
    rejected_by="late_requests_change_nothing",
)
def on_timeout_now(self, request):
    if request.term == self.current_term:
        self.stand_for_election()
    elif self.role is not Role.LEADER:
        self.restart_election_timer()


@answer(
    "9.22",
    misconception="the new candidate keeps its leader_id",
    rejected_by="stands_at_once",
)
def on_timeout_now(self, request):
    if request.term == self.current_term:
        self.current_term += 1
        self.role, self.voted_for, self.votes = Role.CANDIDATE, self.id, {self.id}
        self.restart_election_timer()
        self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))
