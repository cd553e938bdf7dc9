"""Lab 09, part `log`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 9.5 ---------------------------------------------------------------------------------------


@answer(
    "9.5",
    misconception="what a request says is the whole log",
    rejected_by="old_requests_drop_nothing",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="a heartbeat leaves the log alone, any other request is the whole log",
    rejected_by="old_requests_drop_nothing",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    if request.entries:
        self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="if there is an entry before, it is the right one",
    rejected_by="refuses_what_does_not_fit",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) is None:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="only the entry that conflicts is wrong",
    rejected_by="drops_what_conflicts",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    kept = self.entries_from(prev + len(request.entries) + 1)
    self.replace_from(prev + 1, request.entries + kept)
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="the whole log agrees if the request fits",
    rejected_by="old_requests_drop_nothing",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, self.last_log_index)


@answer(
    "9.5",
    misconception="what is there already is right",
    rejected_by="drops_what_conflicts",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    there = self.last_log_index - prev
    self.replace_from(self.last_log_index + 1, request.entries[max(0, there) :])
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="what does not fit may go at once",
    rejected_by="refuses_what_does_not_fit",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        reply = self.refusal(prev)
        self.replace_from(min(prev, self.last_log_index + 1), ())
        return reply
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="entries must begin right after my last one",
    rejected_by="appends_what_is_new",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term or prev != self.last_log_index:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="a request from the beginning begins a new log",
    rejected_by="old_requests_drop_nothing",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if prev == 0:
        self.replace_from(1, request.entries)
        return AppendEntriesReply(self.current_term, True, len(request.entries))

    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="a heartbeat says nothing about the log",
    rejected_by="appends_what_is_new",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break

    agree = prev + len(request.entries) if request.entries else 0
    return AppendEntriesReply(self.current_term, True, agree)


@answer(
    "9.5",
    misconception="the leader will find out itself what is wrong",
    rejected_by="refuses_what_does_not_fit",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return AppendEntriesReply(self.current_term, False, 0, prev, 0)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="one conflict, one correction: the next request brings the rest",
    rejected_by="appends_what_is_new",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)

    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, (entry,))
            return AppendEntriesReply(self.current_term, True, index)
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="equal terms at the end mean equal logs",
    rejected_by="refuses_what_does_not_fit",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) is None or request.prev_log_term > self.last_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[index - prev - 1 :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer("9.5", misconception="the same command is the same entry", rejected_by="drops_what_conflicts")
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for place, entry in enumerate(request.entries):
        mine = self.entries_from(prev + 1 + place)[:1]
        if not mine or mine[0].command != entry.command:
            self.replace_from(prev + 1 + place, request.entries[place:])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


# -- 9.6 ---------------------------------------------------------------------------------------


@answer(
    "9.6",
    misconception="prev is where the new entries begin",
    rejected_by="greets_with_its_last_entry",
)
def news_for(self, peer):
    prev = min(self.next_index[peer], self.last_log_index)
    entries = self.entries_from(prev)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.commit_index)


@answer(
    "9.6",
    misconception="next_index is the last entry that the follower has",
    rejected_by="sends_from_next_index",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 2)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.commit_index)


@answer(
    "9.6",
    misconception="the leader's last term is the term before the news",
    rejected_by="sends_from_next_index",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, self.last_log_term, entries, self.commit_index)


@answer(
    "9.6",
    misconception="followers find out by themselves what is committed",
    rejected_by="says_what_is_committed",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries)


@answer(
    "9.6",
    misconception="better too much than too little: the whole log, always",
    rejected_by="greets_with_its_last_entry",
)
def news_for(self, peer):
    return AppendEntries(self.current_term, self.id, 0, 0, self.entries_from(1)[:BATCH_MAX], self.commit_index)


@answer(
    "9.6",
    misconception="one entry a message",
    rejected_by="sends_from_next_index",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)[:1]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.commit_index)


@answer(
    "9.6",
    misconception="a message is as long as it has to be",
    rejected_by="sends_batches",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.commit_index)


@answer(
    "9.6",
    misconception="what the leader has is committed",
    rejected_by="says_what_is_committed",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.last_log_index)


@answer(
    "9.6",
    misconception="the newest entries are the most urgent",
    rejected_by="sends_batches",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = self.entries_from(prev + 1)[-BATCH_MAX:]
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.commit_index)


# -- 9.7 ---------------------------------------------------------------------------------------


@answer(
    "9.7",
    misconception="a success means that the follower has everything",
    rejected_by="learns_from_success",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = self.last_log_index
        self.next_index[source] = self.last_log_index + 1
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="the last answer is the newest",
    rejected_by="late_answers_take_nothing_back",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = reply.match_index
        self.next_index[source] = reply.match_index + 1
    else:
        self.next_index[source] = reply.conflict_index


@answer(
    "9.7",
    misconception="one step back at a time",
    rejected_by="backs_up_fast",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        self.next_index[source] = max(self.next_index[source] - 1, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="every answer is an answer to this leader",
    rejected_by="ignores_answers_of_older_terms",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="only refusals can be old",
    rejected_by="ignores_answers_of_older_terms",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or (reply.term != self.current_term and not reply.success):
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="only a leader gets answers",
    rejected_by="ignores_answers_of_older_terms",
)
def note_reply(self, source, reply):
    if reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="a follower that refuses has nothing",
    rejected_by="late_answers_take_nothing_back",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        self.match_index[source] = 0
        self.next_index[source] = min(self.next_index[source], reply.conflict_index)


@answer(
    "9.7",
    misconception="before the conflict means one further back",
    rejected_by="backs_up_fast",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        back = min(self.next_index[source], reply.conflict_index - 1)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="next is what it has",
    rejected_by="learns_from_success",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = self.match_index[source]
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="start over when in doubt",
    rejected_by="backs_up_fast",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        self.next_index[source] = self.match_index[source] + 1


@answer(
    "9.7",
    misconception="a refusal is true for ever",
    rejected_by="late_answers_take_nothing_back",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        self.next_index[source] = min(self.next_index[source], reply.conflict_index)


@answer(
    "9.7",
    misconception="the follower knows best where to go on",
    rejected_by="late_answers_take_nothing_back",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        self.next_index[source] = max(reply.conflict_index, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="matching is enough, the rest will follow",
    rejected_by="learns_from_success",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer("9.7", misconception="whoever refuses must be asked again at once", rejected_by="backs_up_fast")
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term < self.current_term:
        return
    match, after = self.match_index[source], self.next_index[source]
    if reply.success:
        self.match_index[source] = max(match, reply.match_index)
        self.next_index[source] = max(after, reply.match_index + 1)
    else:
        self.next_index[source] = max(match + 1, min(after, reply.conflict_index))
        self.send_news(source)


# -- 9.8 ---------------------------------------------------------------------------------------


@answer(
    "9.8",
    misconception="a majority has it, so it stays",
    rejected_by="commits_its_own_term_only",
)
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    return max(self.commit_index, agree[(len(agree) - 1) // 2])


@answer(
    "9.8",
    misconception="half is a majority",
    rejected_by="commits_by_majority",
)
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    index = agree[len(agree) // 2]
    return index if self.term_at(index) == self.current_term else self.commit_index


@answer(
    "9.8",
    misconception="a majority of the others",
    rejected_by="commits_by_majority",
)
def committable(self):
    agree = sorted(self.match_index.values())
    index = agree[(len(agree) - 1) // 2]
    return index if self.term_at(index) == self.current_term else self.commit_index


@answer(
    "9.8",
    misconception="one copy is a copy",
    rejected_by="commits_by_majority",
)
def committable(self):
    index = max(self.match_index.values())
    return index if self.term_at(index) == self.current_term else self.commit_index


@answer(
    "9.8",
    misconception="everybody must have it",
    rejected_by="commits_by_majority",
)
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    index = agree[0]
    return index if self.term_at(index) == self.current_term else self.commit_index


@answer(
    "9.8",
    misconception="a leader that has an entry of its own may commit",
    rejected_by="commits_its_own_term_only",
)
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    index = agree[(len(agree) - 1) // 2]
    is_own = self.last_log_term == self.current_term
    return max(index, self.commit_index) if is_own else self.commit_index


@answer(
    "9.8",
    misconception="one after the other",
    rejected_by="commits_the_highest",
)
def committable(self):
    index = self.commit_index + 1
    while index <= self.last_log_index:
        have = 1 + sum(match >= index for match in self.match_index.values())
        if 2 * have > len(self.peers) + 1 and self.term_at(index) == self.current_term:
            return index
        index += 1
    return self.commit_index


@answer(
    "9.8",
    misconception="an old entry blocks the way",
    rejected_by="commits_what_precedes",
)
def committable(self):
    index = self.commit_index
    while self.term_at(index + 1) == self.current_term:
        have = 1 + sum(match >= index + 1 for match in self.match_index.values())
        if 2 * have <= len(self.peers) + 1:
            break
        index += 1
    return index


@answer(
    "9.8",
    misconception="the term before the current one is new enough",
    rejected_by="commits_its_own_term_only",
)
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    index = agree[(len(agree) - 1) // 2]
    is_new = index > 0 and self.term_at(index) >= self.current_term - 2
    return index if is_new else self.commit_index


@answer("9.8", misconception="who counts writes it down", rejected_by="any_commit")
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    index = agree[(len(agree) - 1) // 2]
    if self.term_at(index) == self.current_term:
        self.commit_index = max(self.commit_index, index)
    return self.commit_index


# -- 9.9 ---------------------------------------------------------------------------------------


@answer(
    "9.9",
    misconception="the leader says it, so it is committed here",
    rejected_by="commits_what_is_verified",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, leader_commit)
    while self.last_applied < self.commit_index:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.9",
    misconception="what is in the log is the leader's",
    rejected_by="commits_what_is_verified",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, self.last_log_index))
    while self.last_applied < self.commit_index:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.9",
    misconception="the last message is the newest",
    rejected_by="commit_never_goes_back",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = min(leader_commit, verified)
    while self.last_applied < self.commit_index:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.9",
    misconception="the book is written anew each time",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    for index in range(1, self.commit_index + 1):
        self.apply(index)
    self.last_applied = self.commit_index


@answer(
    "9.9",
    misconception="last_applied is the next one",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    while self.last_applied < self.commit_index:
        self.apply(self.last_applied)
        self.last_applied += 1


@answer(
    "9.9",
    misconception="to commit is to apply",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    self.last_applied = self.commit_index


@answer(
    "9.9",
    misconception="only the newest entry is new",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    if self.last_applied < self.commit_index:
        self.last_applied = self.commit_index
        self.apply(self.commit_index)


@answer(
    "9.9",
    misconception="the loop remembers where it was",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    for index in range(self.last_applied + 1, self.commit_index + 1):
        self.apply(index)


@answer(
    "9.9",
    misconception="verified is as good as committed",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    while self.last_applied < verified:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.9",
    misconception="a sale is done when the leader has it",
    rejected_by="answers_the_client",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    last = verified if self.role is Role.LEADER else self.commit_index
    while self.last_applied < last:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.9",
    misconception="only a leader writes into its book",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    while self.role is Role.LEADER and self.last_applied < self.commit_index:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.9",
    misconception="what is applied is counted beside last_applied, which a snapshot moves",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    self.done = getattr(self, "done", self.last_applied)
    while self.done < self.commit_index:
        self.done += 1
        self.last_applied = self.done
        self.apply(self.done)


@answer("9.7", misconception="who has led may go on learning", rejected_by="ignores_answers_of_older_terms")
def note_reply(self, source, reply):
    if reply.term < self.current_term or source not in self.match_index:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], reply.match_index + 1)
    else:
        self.next_index[source] = max(self.match_index[source] + 1, min(self.next_index[source], reply.conflict_index))


@answer("9.7", misconception="what was sent has arrived", rejected_by="learns_from_success")
def note_reply(self, source, reply):
    if reply.term < self.current_term or self.role is not Role.LEADER:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], self.next_index[source] - 1, reply.match_index)
        self.next_index[source] = self.match_index[source] + 1
    else:
        self.next_index[source] = max(self.match_index[source] + 1, min(self.next_index[source], reply.conflict_index))


@answer(
    "9.7",
    misconception="what a peer had once it has for good",
    rejected_by="ignores_answers_of_older_terms",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.best = getattr(self, "best", {})
        self.best[source] = max(self.best.get(source, 0), reply.match_index)
        self.match_index[source] = self.best[source]
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    else:
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="the same refusal again is a copy",
    rejected_by="backs_up_fast",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if not hasattr(self, "refusals"):
        self.refusals = {}
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], self.match_index[source] + 1)
    elif self.refusals.get(source) != reply:
        self.refusals[source] = reply
        back = min(self.next_index[source], reply.conflict_index)
        self.next_index[source] = max(back, self.match_index[source] + 1)


@answer("9.8", misconception="next_index says what the others have", rejected_by="answers_commit_index")
def committable(self):
    agree = sorted([self.last_log_index, *(index - 1 for index in self.next_index.values())])
    index = agree[(len(agree) - 1) // 2]
    return index if index > self.commit_index and self.term_at(index) == self.current_term else self.commit_index


@answer(
    "9.8",
    misconception="once an entry of its own was committed, a leader may count all copies",
    rejected_by="commits_its_own_term_only",
)
def committable(self):
    agree = sorted([self.last_log_index, *self.match_index.values()])
    index = agree[(len(agree) - 1) // 2]
    if self.term_at(index) == self.current_term:
        self.has_own = True
    return max(index, self.commit_index) if getattr(self, "has_own", False) else self.commit_index


@answer(
    "9.5",
    misconception="a request that came before gets the answer that it got then",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    if not hasattr(self, "answers"):
        self.answers = {}
    if request not in self.answers:
        prev = request.prev_log_index
        if self.term_at(prev) != request.prev_log_term:
            self.answers[request] = self.refusal(prev)
            return self.answers[request]
        for index, entry in enumerate(request.entries, prev + 1):
            if self.term_at(index) != entry.term:
                self.replace_from(index, request.entries[index - prev - 1 :])
                break
        self.answers[request] = AppendEntriesReply(self.current_term, True, prev + len(request.entries))
    return self.answers[request]


@answer(
    "9.6",
    misconception="a leader sends entries of its own term only",
    rejected_by="sends_from_next_index",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    entries = tuple(entry for entry in self.entries_from(prev + 1) if entry.term == self.current_term)
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries[:BATCH_MAX], self.commit_index)


@answer(
    "9.6",
    misconception="an index has one term for ever",
    rejected_by="sends_from_next_index",
)
def news_for(self, peer):
    if not hasattr(self, "terms"):
        self.terms = {}
    prev = self.next_index[peer] - 1
    term = self.terms.setdefault(prev, self.term_at(prev))
    entries = self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, term, entries, self.commit_index)


@answer("9.8", misconception="once on a majority, always on a majority", rejected_by="commits_its_own_term_only")
def committable(self):
    # two old entries were on a majority, and were overwritten by one; it leads again, and writes entry 2 anew
    agree = sorted([self.last_log_index, *self.match_index.values()], reverse=True)
    self.majority_at = max(getattr(self, "majority_at", 0), agree[len(agree) // 2])
    if self.majority_at > self.commit_index and self.term_at(self.majority_at) == self.current_term:
        return self.majority_at
    return self.commit_index


@answer(
    "9.5",
    misconception="an entry that equals one in the log is a duplicate",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if entry not in self.log:
            self.replace_from(index, (entry,))
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.5",
    misconception="an entry's position in the request can be found by its value",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    for index, entry in enumerate(request.entries, prev + 1):
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[request.entries.index(entry) :])
            break
    return AppendEntriesReply(self.current_term, True, prev + len(request.entries))


@answer(
    "9.6",
    misconception="only an empty log needs a special case for index 0",
    rejected_by="sends_batches",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    term = self.log[prev - 1].term if self.log else 0
    if prev == 0 and self.last_log_term == self.current_term:
        term = 0
    entries = self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, term, entries, self.commit_index)


@answer(
    "9.7",
    misconception="every rejection after a first success is stale",
    rejected_by="backs_up_fast",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
        self.next_index[source] = max(self.next_index[source], reply.match_index + 1)
    elif self.match_index[source] == 0:
        self.next_index[source] = max(1, min(self.next_index[source], reply.conflict_index))


@answer(
    "9.7",
    misconception="a rejection moves next_index back by at least one",
    rejected_by="late_answers_take_nothing_back",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    wanted = self.next_index[source]
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
    elif reply.conflict_index <= wanted:
        wanted = min(wanted - 1, reply.conflict_index)
    self.next_index[source] = max(wanted, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="only a follower ignores replies",
    rejected_by="ignores_answers_of_older_terms",
)
def note_reply(self, source, reply):
    if self.role is Role.FOLLOWER or reply.term != self.current_term or source not in self.next_index:
        return
    wanted = self.next_index[source]
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
    else:
        wanted = min(wanted, reply.conflict_index)
    self.next_index[source] = max(wanted, self.match_index[source] + 1)


@answer(
    "9.7",
    misconception="note_reply sends the next batch after a success",
    rejected_by="learns_from_success",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    wanted = self.next_index[source]
    if reply.success:
        self.match_index[source] = max(self.match_index[source], reply.match_index)
    else:
        wanted = min(wanted, reply.conflict_index)
    self.next_index[source] = max(wanted, self.match_index[source] + 1)
    if reply.success and self.next_index[source] <= self.last_log_index:
        self.send_news(source)


@answer(
    "9.8",
    misconception="the leader records its own log in match_index",
    rejected_by="commits_the_highest",
)
def committable(self):
    self.match_index[self.id] = self.last_log_index
    matches = sorted(self.match_index.values())
    index = matches[(len(matches) - 1) // 2]
    return index if self.term_at(index) == self.current_term else self.commit_index


@answer(
    "9.8",
    misconception="committable advances commit_index itself",
    rejected_by="answers_commit_index",
)
def committable(self):
    matches = sorted([self.last_log_index, *self.match_index.values()])
    index = matches[(len(matches) - 1) // 2]
    if self.term_at(index) == self.current_term:
        self.commit_index = max(self.commit_index, index)
    return self.commit_index


@answer(
    "9.9",
    misconception="a command that was applied before is a duplicate",
    rejected_by="applies_in_order",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified))
    while self.last_applied < self.commit_index:
        self.last_applied += 1
        if self.entries_from(self.last_applied)[0].command not in self.book:
            self.apply(self.last_applied)


@answer(
    "9.8",
    misconception="an entry's index is its position in self.log",
    rejected_by="snapshot_basic",
)
def committable(self):
    matches = sorted([self.last_log_index, *self.match_index.values()])
    index = matches[(len(matches) - 1) // 2]
    return index if self.log and self.log[index - 1].term == self.current_term else self.commit_index


@answer(
    "9.6",
    misconception="prev_log_term can be read from self.log",
    rejected_by="snapshot_basic",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    term = self.log[prev - 1].term if 0 < prev <= len(self.log) else 0
    return AppendEntries(self.current_term, self.id, prev, term, self.entries_from(prev + 1)[:BATCH_MAX], self.commit_index)


@answer(
    "9.8",
    misconception="the current term starts at its position in self.log",
    rejected_by="snapshot_basic",
)
def committable(self):
    first = next((at for at, entry in enumerate(self.log, 1) if entry.term == self.current_term), None)
    matches = sorted([self.last_log_index, *self.match_index.values()])
    index = matches[(len(matches) - 1) // 2]
    return max(self.commit_index, index) if first is not None and index >= first else self.commit_index


@answer(
    "9.6",
    misconception="an empty self.log means that the last term is 0",
    rejected_by="snapshot_basic",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    term, entries = self.term_at(prev) if self.log else 0, self.entries_from(prev + 1)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, prev, term, entries, self.commit_index)


@answer(
    "9.5",
    misconception="the log can be cut by position in self.log",
    rejected_by="snapshot_basic",
)
def take_entries(self, request):
    prev = request.prev_log_index
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    end = prev + len(request.entries)
    if request.entries and self.term_at(end) != request.entries[-1].term:
        self.log = self.log[:prev] + request.entries
    return AppendEntriesReply(self.current_term, True, end)


@answer(
    "9.9",
    misconception="commit_index cannot exceed the length of self.log",
    rejected_by="snapshot_basic",
)
def learn_commit(self, leader_commit, verified):
    self.commit_index = max(self.commit_index, min(leader_commit, verified, len(self.log)))
    while self.last_applied < self.commit_index:
        self.last_applied += 1
        self.apply(self.last_applied)


@answer(
    "9.5",
    misconception="a request that starts in the committed prefix and fits in the log is a duplicate",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    end = request.prev_log_index + len(request.entries)
    if request.prev_log_index < self.commit_index and end <= self.last_log_index:
        return AppendEntriesReply(self.current_term, True, max(end, self.commit_index))
    if self.term_at(request.prev_log_index) != request.prev_log_term:
        return self.refusal(request.prev_log_index)
    for i, entry in enumerate(request.entries):
        index = request.prev_log_index + 1 + i
        if self.term_at(index) != entry.term:
            self.replace_from(index, request.entries[i:])
            break
    return AppendEntriesReply(self.current_term, True, end)


@answer(
    "9.5",
    misconception="a request that starts at commit_index may be skipped too",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev, end = request.prev_log_index, request.prev_log_index + len(request.entries)
    if 0 < prev <= self.commit_index:
        return AppendEntriesReply(self.current_term, True, self.commit_index)
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    if request.entries and self.term_at(end) != request.entries[-1].term:
        self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, end)


@answer(
    "9.5",
    misconception="a request that starts in the committed prefix proves that the whole log matches",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev, end = request.prev_log_index, request.prev_log_index + len(request.entries)
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    if request.entries and self.term_at(end) != request.entries[-1].term:
        self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, self.last_log_index if prev < self.commit_index else end)


@answer(
    "9.5",
    misconception="entries up to leader_commit need no consistency check",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev, end = request.prev_log_index, request.prev_log_index + len(request.entries)
    if self.term_at(prev) != request.prev_log_term and prev > min(request.leader_commit, self.last_log_index):
        return self.refusal(prev)
    if request.entries and self.term_at(end) != request.entries[-1].term:
        self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, end)


@answer(
    "9.5",
    misconception="the logs match up to leader_commit",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev, end = request.prev_log_index, request.prev_log_index + len(request.entries)
    if self.term_at(prev) != request.prev_log_term:
        return self.refusal(prev)
    if request.entries and self.term_at(end) != request.entries[-1].term:
        self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, max(end, min(request.leader_commit, self.last_log_index)))


@answer(
    "9.5",
    misconception="a request that starts in the committed prefix is rejected",
    rejected_by="handles_every_append",
)
def take_entries(self, request):
    prev, end = request.prev_log_index, request.prev_log_index + len(request.entries)
    if self.term_at(prev) != request.prev_log_term or (prev < self.commit_index < end < self.last_log_index):
        return self.refusal(prev)
    if request.entries and self.term_at(end) != request.entries[-1].term:
        self.replace_from(prev + 1, request.entries)
    return AppendEntriesReply(self.current_term, True, end)


@answer(
    "9.7",
    misconception="match_index cannot exceed the length of self.log",
    rejected_by="snapshot_basic",
)
def note_reply(self, source, reply):
    if self.role is not Role.LEADER or reply.term != self.current_term:
        return
    if reply.success:
        self.match_index[source] = max(self.match_index[source], min(reply.match_index, len(self.log)))
        self.next_index[source] = self.match_index[source] + 1
    else:
        self.next_index[source] = max(min(self.next_index[source], reply.conflict_index), self.match_index[source] + 1)


@answer(
    "9.8",
    misconception="the commit rule can scan self.log by index",
    rejected_by="snapshot_basic",
)
def committable(self):
    for index in range(self.last_log_index, self.commit_index, -1):
        copies = 1 + sum(match >= index for match in self.match_index.values())
        if self.log[index - 1].term == self.current_term and 2 * copies > len(self.peers) + 1:
            return index
    return self.commit_index
