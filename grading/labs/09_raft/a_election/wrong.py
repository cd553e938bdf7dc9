"""Lab 09: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 9.1 -------------------------------------------------------------------------------------------


@answer("9.1", misconception="a newer request replaces an older vote", rejected_by="votes_once_per_term")
def grants_vote(self, request):
    return request.term == self.current_term and self.up_to_date(request)


@answer("9.1", misconception="a vote that was given is spent", rejected_by="repeats_a_vote")
def grants_vote(self, request):
    return request.term == self.current_term and self.voted_for is None and self.up_to_date(request)


@answer("9.1", misconception="every request belongs to the present", rejected_by="refuses_older_terms")
def grants_vote(self, request):
    return self.voted_for in (None, request.candidate_id) and self.up_to_date(request)


@answer("9.1", misconception="who asks first is right, whatever it knows", rejected_by="refuses_shorter_logs")
def grants_vote(self, request):
    return request.term == self.current_term and self.voted_for in (None, request.candidate_id)


@answer("9.1", misconception="the longer log is the newer one", rejected_by="refuses_shorter_logs")
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id)
    return request.term == self.current_term and free and request.last_log_index >= len(self.log)


@answer("9.1", misconception="equal is not good enough", rejected_by="refuses_shorter_logs")
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id)
    mine = (self.last_log_term, self.last_log_index)
    empty = mine == (0, 0)
    newer = (request.last_log_term, request.last_log_index) > mine
    return request.term == self.current_term and free and (newer or empty)


@answer("9.1", misconception="asking is voting", rejected_by="refuses_shorter_logs")
def grants_vote(self, request):
    if request.term < self.current_term or self.voted_for not in (None, request.candidate_id):
        return False
    self.voted_for = request.candidate_id
    return self.up_to_date(request)


@answer("9.1", misconception="who decides writes it down", rejected_by="only_answers")
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id)
    granted = request.term >= self.current_term and free and self.up_to_date(request)
    if granted:
        self.voted_for = request.candidate_id
    return granted


# -- 9.2 -------------------------------------------------------------------------------------------


@answer("9.2", misconception="the term is enough to save", rejected_by="candidate_saves_first")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="ask now, save when there is time", rejected_by="candidate_saves_first")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)


@answer("9.2", misconception="an election needs no term of its own", rejected_by="candidate_votes_for_itself")
def stand_for_election(self):
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="the vote of a candidate is still free", rejected_by="candidate_votes_for_itself")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = None, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="the votes of the last election are not lost", rejected_by="stale_votes_do_not_count")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for = self.id
    self.votes.add(self.id)
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="a candidate that waits long enough wins", rejected_by="candidate_stands_again")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="impatience wins", rejected_by="candidate_waits_randomly")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.set_timer("election", ELECTION_MS[0])
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="the log is for part two", rejected_by="candidate_asks_everyone")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, 0, 0))


@answer("9.2", misconception="a majority is asked, and that is enough", rejected_by="candidate_asks_everyone")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    for peer in self.peers[: (len(self.peers) + 1) // 2]:
        self.send(peer, RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.2", misconception="the old leader leads until the next is known", rejected_by="names_no_stale_leader")
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role = Role.CANDIDATE
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer(
    "9.2",
    misconception="how far the log goes is looked up once",
    rejected_by="candidate_asks_everyone",
)
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes = self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    if not hasattr(self, "position"):
        self.position = self.last_log_index, self.last_log_term
    self.broadcast(RequestVote(self.current_term, self.id, *self.position))


@answer(
    "9.2",
    misconception="votes begin anew when a follower stands, not when a candidate stands again",
    rejected_by="candidate_votes_for_itself",
)
def stand_for_election(self):
    self.current_term += 1
    self.voted_for = self.id
    if self.role is not Role.CANDIDATE:
        self.votes = {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


# -- 9.3 -------------------------------------------------------------------------------------------


@answer("9.3", misconception="every answer that arrives is a vote", rejected_by="copies_do_not_count")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted:
        self.votes = [*self.votes, source]
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="an answer belongs to the present election", rejected_by="stale_votes_do_not_count")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.vote_granted:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="whoever answers agrees", rejected_by="refusals_do_not_count")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="half is a majority", rejected_by="majority_wins")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted:
        self.votes.add(source)
        if 2 * len(self.votes) >= len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="a majority of the others", rejected_by="majority_wins")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers):
            self.become_leader()


@answer("9.3", misconception="everyone must agree", rejected_by="majority_wins")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted:
        self.votes.add(source)
        if len(self.votes) == len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="a majority besides oneself", rejected_by="majority_wins")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted:
        self.votes.add(source)
        if 2 * (len(self.votes) - 1) > len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="a late vote confirms the leader", rejected_by="only_candidates_are_elected")
def on_request_vote_reply(self, source, reply):
    if reply.term == self.current_term and reply.vote_granted:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.become_leader()


@answer("9.3", misconception="to lead is a role, not a deed", rejected_by="majority_wins")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.role, self.leader_id = Role.LEADER, self.id


@answer("9.3", misconception="one refusal ends an election", rejected_by="refusals_do_not_count")
def on_request_vote_reply(self, source, reply):
    if self.role is not Role.CANDIDATE or reply.term != self.current_term:
        return
    if not reply.vote_granted:
        self.role = Role.FOLLOWER
        return
    self.votes.add(source)
    if 2 * len(self.votes) > len(self.peers) + 1:
        self.become_leader()


@answer("9.3", misconception="the vote that makes the majority comes once", rejected_by="only_candidates_are_elected")
def on_request_vote_reply(self, source, reply):
    if self.role is Role.FOLLOWER or reply.term != self.current_term or not reply.vote_granted:
        return
    self.votes.add(source)
    if len(self.votes) == (len(self.peers) + 1) // 2 + 1:
        self.become_leader()


# -- 9.4 -------------------------------------------------------------------------------------------


@answer("9.4", misconception="a vote is for ever", rejected_by="takes_over_higher_terms")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term = term
        self.storage.save(current_term=term)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="a follower has not voted", rejected_by="keeps_its_vote_in_its_term")
def become_follower(self, term, leader_id=None):
    self.current_term, self.voted_for = term, None
    self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="the leader has everyone's vote", rejected_by="takes_over_higher_terms")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, self.id
        self.storage.save(current_term=term, voted_for=self.id)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="only one's own elections need saving", rejected_by="saves_the_new_term")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="two saves are as good as one", rejected_by="saves_the_new_term")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(voted_for=None)
        self.storage.save(current_term=term)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="a leader leads until it fails", rejected_by="steps_down")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    if self.role is not Role.LEADER:
        self.role, self.leader_id = Role.FOLLOWER, leader_id
        self.restart_election_timer()


@answer("9.4", misconception="a timer stops when its reason is gone", rejected_by="steps_down")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.restart_election_timer()


@answer("9.4", misconception="the election timer is always running", rejected_by="heartbeats_restart_the_timer")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")


@answer("9.4", misconception="an old leader has nothing to wait for", rejected_by="steps_down")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if leader_id is not None:
        self.restart_election_timer()


@answer("9.4", misconception="who led can be asked afterwards", rejected_by="steps_down")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if leader_id is not None or self.role is Role.LEADER:
        self.restart_election_timer()


@answer("9.4", misconception="a candidate stays one until it has lost", rejected_by="candidate_gives_way")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.role = Role.FOLLOWER
        self.storage.save(current_term=term, voted_for=None)
    self.leader_id = leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="the last leader is still the leader", rejected_by="names_no_stale_leader")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role = Role.FOLLOWER
    self.leader_id = leader_id or self.leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer(
    "9.4",
    misconception="to follow is to vote",
    rejected_by=("takes_over_higher_terms", "keeps_its_vote_in_its_term"),
)
def become_follower(self, term, leader_id=None):
    if term > self.current_term or leader_id is not None:
        self.current_term, self.voted_for = term, leader_id
        self.storage.save(current_term=term, voted_for=leader_id)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="an old vote on the disk does no harm", rejected_by="saves_the_new_term")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="only a new term is news", rejected_by="heartbeats_restart_the_timer")
def become_follower(self, term, leader_id=None):
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
        self.cancel_timer("heartbeat")
        self.restart_election_timer()


@answer("9.4", misconception="the term first, the vote when it is needed", rejected_by="saves_the_new_term")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term)
        self.storage.save(voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="only a higher term ends a leader's work", rejected_by="removed_leader_follows")
def become_follower(self, term, leader_id=None):
    was_leader = self.role is Role.LEADER
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
        self.cancel_timer("heartbeat")
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    if was_leader or leader_id is not None:
        self.restart_election_timer()


@answer(
    "9.1",
    misconception="whose log was behind once is refused for ever",
    rejected_by="refuses_shorter_logs",
)
def grants_vote(self, request):
    if not hasattr(self, "behind"):
        self.behind = set()
    if not self.up_to_date(request):
        self.behind.add(request.candidate_id)
    free = self.voted_for in (None, request.candidate_id)
    return request.term == self.current_term and free and request.candidate_id not in self.behind


@answer("9.3", misconception="a vote can be noted before it is looked at", rejected_by="stale_votes_do_not_count")
def on_request_vote_reply(self, source, reply):
    if reply.vote_granted:
        self.votes.add(source)
    is_current = self.role is Role.CANDIDATE and reply.term == self.current_term
    if is_current and 2 * len(self.votes) > len(self.peers) + 1:
        self.become_leader()


@answer("9.3", misconception="a refusal takes the vote back", rejected_by="refusals_do_not_count")
def on_request_vote_reply(self, source, reply):
    if self.role is not Role.CANDIDATE or reply.term != self.current_term:
        return
    if reply.vote_granted:
        self.votes.add(source)
    else:
        self.votes.discard(source)
    if 2 * len(self.votes) > len(self.peers) + 1:
        self.become_leader()


@answer(
    "9.3",
    misconception="who has won an election once needs no other",
    rejected_by="only_candidates_are_elected",
)
def on_request_vote_reply(self, source, reply):
    if self.role is not Role.CANDIDATE or reply.term != self.current_term or not reply.vote_granted:
        return
    self.votes.add(source)
    if 2 * len(self.votes) > len(self.peers) + 1 and not getattr(self, "has_won", False):
        self.has_won = True
        self.become_leader()


@answer("9.4", misconception="a candidate waits already", rejected_by="heartbeats_restart_the_timer")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    if self.role is not Role.CANDIDATE:
        self.restart_election_timer()
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")


@answer("9.4", misconception="who follows waits the shortest time", rejected_by="heartbeats_restart_the_timer")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.set_timer("election", ELECTION_MS[0])


@answer("9.4", misconception="within a term the leader stays known", rejected_by="removed_leader_follows")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for, self.leader_id = term, None, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id or self.leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.4", misconception="a new term begins with a vote for the last leader", rejected_by="saves_the_new_term")
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.storage.save(current_term=term, voted_for=self.leader_id)
        self.current_term, self.voted_for = term, None
    if leader_id is not None or self.role is Role.LEADER:
        self.restart_election_timer()
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")


@answer(
    "9.4",
    misconception="the timer of a deposed leader is set the first time, and runs from then on",
    rejected_by="steps_down",
)
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    is_first = self.role is Role.LEADER and not getattr(self, "was_deposed", False)
    if leader_id is not None or is_first:
        self.restart_election_timer()
    self.was_deposed = getattr(self, "was_deposed", False) or is_first
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")


@answer(
    "9.4",
    misconception="the highest term that others told is the one to compare with",
    rejected_by="keeps_its_vote_in_its_term",
)
def become_follower(self, term, leader_id=None):
    if term > getattr(self, "told", self.current_term):
        self.told = self.current_term = term
        self.voted_for = None
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
    if leader_id is not None or self.role is Role.LEADER:
        self.restart_election_timer()
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")


@answer(
    "9.1",
    misconception="any request of the current term resets the election timer",
    rejected_by="only_answers",
)
def grants_vote(self, request):
    if request.term < self.current_term:
        return False
    if self.role is Role.FOLLOWER:
        self.restart_election_timer()
    return self.voted_for in (None, request.candidate_id) and self.up_to_date(request)


@answer(
    "9.1",
    misconception="a vote read from disk for the node itself may be given away",
    rejected_by="votes_once_per_term",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id) or (self.voted_for == self.id and not self.votes)
    return request.term == self.current_term and free and self.up_to_date(request)


@answer(
    "9.2",
    misconception="asking four peers is enough",
    rejected_by="candidate_asks_everyone",
)
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes, self.role, self.leader_id = self.id, {self.id}, Role.CANDIDATE, None
    self.storage.save(current_term=self.current_term, voted_for=self.id)
    self.restart_election_timer()
    for peer in self.peers[:4]:
        self.send(peer, RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer(
    "9.2",
    misconception="a candidate still knows its old leader",
    rejected_by="candidate_votes_for_itself",
)
def stand_for_election(self):
    self.current_term += 1
    self.voted_for, self.votes, self.role = self.id, {self.id}, Role.CANDIDATE
    self.storage.save(current_term=self.current_term, voted_for=self.id)
    self.restart_election_timer()
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer(
    "9.3",
    misconception="every reply resets a candidate's election timer",
    rejected_by="refusals_do_not_count",
)
def on_request_vote_reply(self, source, reply):
    if self.role is not Role.CANDIDATE:
        return
    self.restart_election_timer()
    if reply.vote_granted and reply.term == self.current_term:
        self.votes.add(source)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.become_leader()


@answer(
    "9.4",
    misconception="a leader steps down only for a higher term",
    rejected_by="steps_down",
)
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
        self.cancel_timer("heartbeat")
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.restart_election_timer()


@answer(
    "9.4",
    misconception="the new term is saved only if there is a vote to reset",
    rejected_by="saves_the_new_term",
)
def become_follower(self, term, leader_id=None):
    if term > self.current_term:
        self.current_term = term
        if self.voted_for is not None:
            self.voted_for = None
            self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer(
    "9.1",
    misconception="the last index is the length of self.log",
    rejected_by="snapshot_basic",
)
def grants_vote(self, request):
    fresh = (request.last_log_term, request.last_log_index) >= (self.last_log_term, len(self.log))
    return request.term == self.current_term and self.voted_for in (None, request.candidate_id) and fresh


@answer(
    "9.2",
    misconception="a candidate advertises the length of self.log",
    rejected_by="snapshot_basic",
)
def stand_for_election(self):
    self.current_term += 1
    self.role, self.voted_for, self.votes, self.leader_id = Role.CANDIDATE, self.id, {self.id}, None
    self.storage.save(current_term=self.current_term, voted_for=self.id)
    self.broadcast(RequestVote(self.current_term, self.id, len(self.log), self.last_log_term))
    self.restart_election_timer()


@answer(
    "9.2",
    misconception="only a candidate has old votes",
    rejected_by="candidate_votes_for_itself",
)
def stand_for_election(self):
    if self.role is Role.CANDIDATE:
        self.votes = set()
    self.votes.add(self.id)
    self.current_term += 1
    self.role, self.voted_for, self.leader_id = Role.CANDIDATE, self.id, None
    self.storage.save(current_term=self.current_term, voted_for=self.id)
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))
    self.restart_election_timer()


@answer(
    "9.1",
    misconception="the known leader of the term always gets the vote",
    rejected_by="votes_once_per_term",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id) or self.leader_id == request.candidate_id
    return request.term == self.current_term and free and self.up_to_date(request)


@answer(
    "9.1",
    misconception="a vote for itself is void once another node leads",
    rejected_by="votes_once_per_term",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id) or (self.voted_for == self.id and self.leader_id not in (None, self.id))
    fresh = self.up_to_date(request)
    return request.term == self.current_term and free and fresh


@answer(
    "9.1",
    misconception="the known leader's log needs no comparison",
    rejected_by="refuses_shorter_logs",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id)
    fresh = self.leader_id == request.candidate_id or self.up_to_date(request)
    return request.term == self.current_term and free and fresh


@answer(
    "9.1",
    misconception="the known leader's requests are never stale",
    rejected_by="refuses_older_terms",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id)
    fresh = self.up_to_date(request)
    return (request.term == self.current_term or self.leader_id == request.candidate_id) and free and fresh


@answer(
    "9.1",
    misconception="a vote for a candidate that lost is free again",
    rejected_by="votes_once_per_term",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id) or self.leader_id not in (None, self.voted_for)
    fresh = self.up_to_date(request)
    return request.term == self.current_term and free and fresh


@answer(
    "9.1",
    misconception="a vote has served its purpose once its candidate leads",
    rejected_by="votes_once_per_term",
)
def grants_vote(self, request):
    free = self.voted_for in (None, request.candidate_id) or self.leader_id == self.voted_for != self.id
    fresh = self.up_to_date(request)
    return request.term == self.current_term and free and fresh


@answer(
    "9.4",
    misconception="granting the vote has already reset the timer for the first heartbeat",
    rejected_by="heartbeats_restart_the_timer",
)
def become_follower(self, term, leader_id=None):
    just_voted = leader_id is not None and self.leader_id is None and self.voted_for == leader_id
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if not just_voted:
        self.restart_election_timer()


@answer(
    "9.4",
    misconception="a node that voted for the loser keeps its timer",
    rejected_by="heartbeats_restart_the_timer",
)
def become_follower(self, term, leader_id=None):
    skip = leader_id is not None and self.voted_for not in (None, self.id, leader_id)
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if not skip:
        self.restart_election_timer()


@answer(
    "9.4",
    misconception="later heartbeats of the leader that it voted for need no reset",
    rejected_by="heartbeats_restart_the_timer",
)
def become_follower(self, term, leader_id=None):
    skip = leader_id is not None and self.leader_id == self.voted_for == leader_id
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if not skip:
        self.restart_election_timer()


@answer(
    "9.4",
    misconception="a restarted candidate already has a fresh timer",
    rejected_by="heartbeats_restart_the_timer",
)
def become_follower(self, term, leader_id=None):
    skip = self.role is Role.FOLLOWER and self.voted_for == self.id and not self.votes
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if not skip:
        self.restart_election_timer()


@answer(
    "9.4",
    misconception="a former leader has reset its timer when it stepped down",
    rejected_by="heartbeats_restart_the_timer",
)
def become_follower(self, term, leader_id=None):
    skip = self.role is Role.FOLLOWER and self.leader_id is None and len(self.votes) > 1
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    if not skip:
        self.restart_election_timer()


@answer(
    "9.4",
    misconception="a new term need not be saved if the node voted for the last leader",
    rejected_by="saves_the_new_term",
)
def become_follower(self, term, leader_id=None):
    loyal = self.leader_id is not None and self.leader_id == self.voted_for != self.id
    if term > self.current_term:
        self.current_term, self.voted_for = term, None
        if not loyal:
            self.storage.save(current_term=term, voted_for=None)
    self.role, self.leader_id = Role.FOLLOWER, leader_id
    self.cancel_timer("heartbeat")
    self.restart_election_timer()


@answer("9.2", misconception="the old vote is erased before the term changes", rejected_by="candidate_saves_first")
def stand_for_election(self):
    self.storage.save(voted_for=None)
    self.current_term += 1
    self.role, self.leader_id, self.voted_for, self.votes = Role.CANDIDATE, None, self.id, {self.id}
    self.storage.save(current_term=self.current_term, voted_for=self.id)
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))
    self.restart_election_timer()


@answer("9.2", misconception="memory may lag behind the disk while sending", rejected_by="candidate_saves_first")
def stand_for_election(self):
    term = self.current_term + 1
    self.storage.save(current_term=term, voted_for=self.id)
    self.broadcast(RequestVote(term, self.id, self.last_log_index, self.last_log_term))
    self.current_term, self.voted_for, self.votes = term, self.id, {self.id}
    self.role, self.leader_id = Role.CANDIDATE, None
    self.restart_election_timer()
