"""Lab 09, part `prevote`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 9.15 --------------------------------------------------------------------------------------


@answer("9.15", misconception="to ask is to stand", rejected_by="asking_changes_nothing")
def ask_first(self):
    self.current_term += 1
    self.storage.save(current_term=self.current_term)
    self.willing = {self.id}
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="who asks has voted for itself", rejected_by="asking_changes_nothing")
def ask_first(self):
    self.willing, self.voted_for = {self.id}, self.id
    self.storage.save(voted_for=self.id)
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="who asks is a candidate", rejected_by="asking_changes_nothing")
def ask_first(self):
    self.willing, self.role = {self.id}, Role.CANDIDATE
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="the question is about the present term", rejected_by="asks_everybody")
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="ask both, it is faster", rejected_by="asks_everybody")
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))
    self.broadcast(RequestVote(self.current_term, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="the log is looked at when it stands", rejected_by="asks_everybody")
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, 0, 0))


@answer("9.15", misconception="I know that I am willing", rejected_by="stands_if_it_can_win")
def ask_first(self):
    self.willing = set()
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="who was willing still is", rejected_by="counts_anew")
def ask_first(self):
    self.willing.add(self.id)
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="asked once is asked", rejected_by="asks_again")
def ask_first(self):
    self.willing = {self.id}
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="a question costs nothing, so ask soon", rejected_by="asks_again")
def ask_first(self):
    self.willing = {self.id}
    self.set_timer("election", HEARTBEAT_MS)
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="the old leader need not be asked", rejected_by="asks_everybody")
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    for peer in self.peers:
        if peer != self.leader_id:
            self.send(peer, PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


# -- 9.16 --------------------------------------------------------------------------------------


@answer("9.16", misconception="a better log is reason enough", rejected_by="unwilling_under_a_leader")
def is_willing(self, request):
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="a later term is news", rejected_by="unwilling_under_a_leader")
def is_willing(self, request):
    if self.hears_leader and request.next_term == self.current_term + 1:
        return False
    if self.role is Role.LEADER:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="a leader that was known is there", rejected_by="unwilling_under_a_leader")
def is_willing(self, request):
    if self.leader_id is not None:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="the leader hears itself", rejected_by="unwilling_as_a_leader")
def is_willing(self, request):
    if self.hears_leader:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="the log is looked at when it stands", rejected_by="unwilling_for_shorter_logs")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER:
        return False
    return request.next_term > self.current_term


@answer("9.16", misconception="the longer log is the newer one", rejected_by="unwilling_for_shorter_logs")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER:
        return False
    return request.next_term > self.current_term and request.last_log_index >= self.last_log_index


@answer("9.16", misconception="any term may be asked about", rejected_by="unwilling_for_old_terms")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER:
        return False
    return self.up_to_date(request)


@answer("9.16", misconception="the present term is still to be won", rejected_by="unwilling_for_old_terms")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER:
        return False
    return request.next_term >= self.current_term and self.up_to_date(request)


@answer("9.16", misconception="a vote that was given is spent", rejected_by="binds_nobody")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER:
        return False
    free = self.voted_for in (None, request.candidate_id)
    return free and request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="to be willing is to promise", rejected_by="binds_nobody")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER or request.next_term <= self.current_term:
        return False
    promised = getattr(self, "promised", {})
    mine = promised.setdefault(request.next_term, request.candidate_id)
    self.promised = promised
    return mine == request.candidate_id and self.up_to_date(request)


@answer("9.16", misconception="whoever hears of a term goes there", rejected_by="binds_nobody")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER or request.next_term <= self.current_term:
        return False
    self.become_follower(request.next_term)
    return self.up_to_date(request)


@answer("9.16", misconception="who is willing waits for the other", rejected_by="binds_nobody")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER or request.next_term <= self.current_term:
        return False
    if self.up_to_date(request):
        self.cancel_timer("election")
        return True
    return False


@answer("9.16", misconception="only followers are asked", rejected_by="willing_as_a_candidate")
def is_willing(self, request):
    if self.hears_leader or self.role is not Role.FOLLOWER:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="who asks has missed the leader, and will know", rejected_by="willing_as_a_candidate")
def is_willing(self, request):
    if self.hears_leader or self.id in self.willing or self.role is not Role.FOLLOWER:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="who asks for itself is for nobody else", rejected_by="willing_as_a_candidate")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER or self.willing:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="a leader that asks may have the next term, too", rejected_by="unwilling_under_a_leader")
def is_willing(self, request):
    hears_another = self.hears_leader and request.candidate_id != self.leader_id
    if hears_another or self.role is Role.LEADER:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.15", misconception="each question is about a later term", rejected_by="asks_everybody")
def ask_first(self):
    self.asked = getattr(self, "asked", 0) + 1
    self.willing = {self.id}
    self.restart_election_timer()
    self.broadcast(PreVote(self.current_term + self.asked, self.id, self.last_log_index, self.last_log_term))


@answer("9.15", misconception="who was willing need not be asked again", rejected_by="counts_anew")
def ask_first(self):
    for peer in self.peers:
        if peer not in self.willing:
            self.send(peer, PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))
    self.willing = {self.id}
    self.restart_election_timer()


@answer("9.15", misconception="who voted for another does not ask for itself", rejected_by="asks_everybody")
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    if self.voted_for in (None, self.id):
        self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, self.last_log_term))


@answer("9.16", misconception="a leader gives way to a much later term", rejected_by="unwilling_as_a_leader")
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER and request.next_term == self.current_term + 1:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer("9.16", misconception="a new term has no leader, so none is heard", rejected_by="unwilling_under_a_leader")
def is_willing(self, request):
    if self.hears_leader and self.leader_id is not None or self.role is Role.LEADER:
        return False
    return request.next_term > self.current_term and self.up_to_date(request)


@answer(
    "9.15",
    misconception="the last log term is the current term unless the log is empty",
    rejected_by="asks_everybody",
)
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    last_term = self.current_term if self.log else 0
    self.broadcast(PreVote(self.current_term + 1, self.id, self.last_log_index, last_term))


@answer(
    "9.15",
    misconception="a candidate asks again for the term that it is in",
    rejected_by="asks_everybody",
)
def ask_first(self):
    self.willing = {self.id}
    self.restart_election_timer()
    next_term = self.current_term + (self.role is not Role.CANDIDATE)
    self.broadcast(PreVote(next_term, self.id, self.last_log_index, self.last_log_term))


@answer(
    "9.16",
    misconception="granting a pre-vote ends the node's own round",
    rejected_by="willing_as_a_candidate",
)
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER:
        return False
    granted = request.next_term > self.current_term and self.up_to_date(request)
    if granted and request.last_log_index > 0:
        self.willing = set()
    return granted


@answer(
    "9.16",
    misconception="the logs matter only for the very next term",
    rejected_by="willing_as_a_candidate",
)
def is_willing(self, request):
    if self.hears_leader or self.role is Role.LEADER or request.next_term <= self.current_term:
        return False
    return request.next_term > self.current_term + 1 or self.up_to_date(request)
