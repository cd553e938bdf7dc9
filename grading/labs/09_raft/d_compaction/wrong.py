"""Lab 09, part `compaction`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 9.12 --------------------------------------------------------------------------------------


@answer("9.12", misconception="first the log, then the snapshot", rejected_by="saves_both_at_once")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.log = self.entries_from(index + 1)
    self.storage.save(log=self.log)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot)


@answer("9.12", misconception="first the snapshot, then the log", rejected_by="saves_both_at_once")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot)
    self.log = rest
    self.storage.save(log=self.log)


@answer("9.12", misconception="the log is saved anyway, before the next message", rejected_by="saves_both_at_once")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot)


@answer("9.12", misconception="a snapshot in memory is enough", rejected_by="saves_both_at_once")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.log = rest


@answer("9.12", misconception="the snapshot stands for the whole log", rejected_by="keeps_what_is_not_applied")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.log = ()
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="the snapshot is of the log's last entry", rejected_by="keeps_what_is_not_applied")
def take_snapshot(self):
    self.snapshot = Snapshot(self.last_log_index, self.last_log_term, tuple(self.book.items()))
    self.log = ()
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="the last entry stays, to have its term", rejected_by="cuts_the_log")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="the snapshot is of the present term", rejected_by="cuts_the_log")
def take_snapshot(self):
    index = self.last_applied
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, self.current_term, tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="the term is that of the log's last entry", rejected_by="keeps_what_is_not_applied")
def take_snapshot(self):
    index = self.last_applied
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, self.last_log_term, tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="the log can be asked afterwards as well", rejected_by="keeps_what_is_not_applied")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.log = self.log[index:]
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="each snapshot is the sum since the last one", rejected_by="cuts_the_log")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    before = dict(self.snapshot.book)
    since = tuple((article, n - before.get(article, 0)) for article, n in self.book.items() if n != before.get(article, 0))
    self.snapshot = Snapshot(index, term, since)
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="a new page begins with an empty book", rejected_by="cuts_the_log")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.book = {}


@answer("9.12", misconception="the index begins anew with the log", rejected_by="cuts_the_log")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index - self.snapshot.last_included_index, term, tuple(self.book.items()))
    self.log = rest
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.12", misconception="one save, and the log as it was", rejected_by="saves_both_at_once")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    rest = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.log = rest


@answer("9.12", misconception="who waits for the log waits for nothing now", rejected_by="forgets_nobody")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.log, self.snapshot = self.entries_from(index + 1), Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.waiting = {}


@answer("9.12", misconception="with the new page everybody begins there", rejected_by="forgets_nobody")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.log, self.snapshot = self.entries_from(index + 1), Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.next_index = {peer: max(next, index + 1) for peer, next in self.next_index.items()}


# -- 9.13 --------------------------------------------------------------------------------------


@answer("9.13", misconception="the last included entry is still there", rejected_by="sends_the_snapshot")
def news_for(self, peer):
    if self.next_index[peer] < self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="the entry before the next one must be in the log", rejected_by="sends_entries_if_it_can")
def news_for(self, peer):
    if self.next_index[peer] - 1 <= self.snapshot.last_included_index and self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="who is not known to have it gets the snapshot", rejected_by="sends_entries_if_it_can")
def news_for(self, peer):
    if self.match_index[peer] < self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="what is left will do", rejected_by="sends_the_snapshot")
def news_for(self, peer):
    first = max(self.next_index[peer], self.snapshot.last_included_index + 1)
    entries = self.entries_from(first)[:BATCH_MAX]
    return AppendEntries(self.current_term, self.id, first - 1, self.term_at(first - 1), entries, self.commit_index)


@answer("9.13", misconception="what is sent has arrived", rejected_by="sends_it_again")
def news_for(self, peer):
    if self.next_index[peer] <= self.snapshot.last_included_index:
        self.next_index[peer] = self.snapshot.last_included_index + 1
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="the snapshot belongs to the term of its last entry", rejected_by="sends_the_snapshot")
def news_for(self, peer):
    if self.next_index[peer] <= self.snapshot.last_included_index:
        return InstallSnapshot(self.snapshot.last_included_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="the snapshot is as new as the log", rejected_by="sends_the_snapshot")
def news_for(self, peer):
    if self.next_index[peer] <= self.snapshot.last_included_index:
        now = Snapshot(self.last_log_index, self.last_log_term, tuple(self.book.items()))
        return InstallSnapshot(self.current_term, self.id, now)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="the disk has the snapshot of today", rejected_by="sends_the_newest")
def news_for(self, peer):
    if self.next_index[peer] <= self.snapshot.last_included_index:
        if not hasattr(self, "first_sent"):
            self.first_sent = self.snapshot
        return InstallSnapshot(self.current_term, self.id, self.first_sent)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="far behind is behind by a whole batch", rejected_by="sends_the_snapshot")
def news_for(self, peer):
    if self.last_log_index - self.next_index[peer] > BATCH_MAX:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="the book of now is as good as that of the snapshot", rejected_by="sends_the_newest")
def news_for(self, peer):
    index, term = self.snapshot.last_included_index, self.snapshot.last_included_term
    if self.next_index[peer] <= index:
        return InstallSnapshot(self.current_term, self.id, Snapshot(index, term, tuple(self.book.items())))
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="who has no entries sends its snapshot", rejected_by="sends_entries_if_it_can")
def news_for(self, peer):
    if not self.log or self.next_index[peer] <= self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


# -- 9.14 --------------------------------------------------------------------------------------


@answer("9.14", misconception="what the leader sends is newer", rejected_by="ignores_old_ones")
def install(self, snapshot):
    index = snapshot.last_included_index
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="old is what my own snapshot has", rejected_by="ignores_old_ones")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.snapshot.last_included_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="old is what the log has", rejected_by="keeps_what_fits")
def install(self, snapshot):
    if snapshot.last_included_index <= self.last_log_index:
        return
    self.log, self.snapshot = (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="a snapshot replaces the log", rejected_by="keeps_what_fits")
def install(self, snapshot):
    if snapshot.last_included_index <= self.commit_index:
        return
    self.log, self.snapshot = (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="an entry at the same index is the same entry", rejected_by="drops_what_does_not_fit")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    self.log = self.entries_from(index + 1)
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="a log that does not fit stays", rejected_by=("takes_it_over", "drops_what_does_not_fit"))
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    if self.term_at(index) == snapshot.last_included_term:
        self.log = self.entries_from(index + 1)
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="retain and reply, by the letter of figure 13", rejected_by="keeps_what_fits")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    if self.term_at(index) == snapshot.last_included_term:
        self.log, self.snapshot = self.entries_from(index + 1), snapshot
        self.storage.save(snapshot=self.snapshot, log=self.log)
        return
    self.log, self.snapshot = (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="the book is added to the book", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    for article, pieces in snapshot.book:
        self.book[article] = self.book.get(article, 0) + pieces
    self.commit_index = self.last_applied = index


@answer("9.14", misconception="the book will be told by learn_commit", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.commit_index = self.last_applied = index


@answer("9.14", misconception="committed is committed, applied comes later", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.book = dict(snapshot.book)
    self.last_applied = index


@answer("9.14", misconception="the leader has it, so a write can wait", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.open_book()


@answer("9.14", misconception="the log is saved anyway, before the answer", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot)
    self.open_book()


@answer("9.14", misconception="log first, snapshot second", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.storage.save(log=self.log)
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot)
    self.open_book()


@answer("9.14", misconception="the snapshot can be set first", rejected_by=("takes_it_over", "keeps_what_fits"))
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    self.snapshot = snapshot
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="whatever comes after the index may stay", rejected_by="drops_what_does_not_fit")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    self.log = self.entries_from(index + 1) if index < self.last_log_index else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.12", misconception="what is committed is in the book", rejected_by="keeps_what_is_not_applied")
def take_snapshot(self):
    index, term = self.commit_index, self.term_at(self.commit_index)
    self.log = self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.14", misconception="a term that is known here is a log that fits", rejected_by="drops_what_does_not_fit")
def install(self, snapshot):
    last = snapshot.last_included_index
    if last <= self.commit_index:
        return
    fits = any(entry.term == snapshot.last_included_term for entry in self.log)
    self.log, self.snapshot = self.entries_from(last + 1) if fits else (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.12", misconception="what is in a snapshot, everybody has", rejected_by="forgets_nobody")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.log, self.snapshot = self.entries_from(index + 1), Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.match_index = {peer: max(match, index) for peer, match in self.match_index.items()}


@answer("9.12", misconception="after a cut the node begins at the snapshot", rejected_by="keeps_what_is_not_applied")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.log, self.snapshot = self.entries_from(index + 1), Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.12", misconception="a book is a list of sales", rejected_by="cuts_the_log")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    cut = index - self.snapshot.last_included_index
    sales = self.snapshot.book + tuple(entry.command for entry in self.log[:cut])
    self.log, self.snapshot = self.log[cut:], Snapshot(index, term, sales)
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.13", misconception="what is applied is in the snapshot", rejected_by="sends_the_newest")
def news_for(self, peer):
    if self.next_index[peer] <= self.last_applied:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="what one lacks, all are sent", rejected_by="sends_entries_if_it_can")
def news_for(self, peer):
    if min(self.next_index.values()) <= self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.13", misconception="who lacks many entries is better off with the snapshot", rejected_by="sends_entries_if_it_can")
def news_for(self, peer):
    first, lacks = self.snapshot.last_included_index + 1, self.last_log_index - self.next_index[peer] + 1
    if self.next_index[peer] < first or first > 1 and lacks > SNAPSHOT_EVERY:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer("9.14", misconception="who waits for an entry in the snapshot has it", rejected_by="drops_what_does_not_fit")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log, self.snapshot = self.entries_from(index + 1) if agrees else (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()
    for place in [place for place in self.waiting if place <= index]:
        _, client, number = self.waiting.pop(place)
        self.send(client, SubmitReply(number, place, self.leader_id))


@answer("9.14", misconception="only what is missing in the book is new", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log, self.snapshot = self.entries_from(index + 1) if agrees else (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.commit_index = self.last_applied = index
    for article, pieces in snapshot.book:
        self.book.setdefault(article, pieces)


@answer("9.12", misconception="a new snapshot is news for everybody", rejected_by="forgets_nobody")
def take_snapshot(self):
    index, term = self.last_applied, self.term_at(self.last_applied)
    self.log, self.snapshot = self.entries_from(index + 1), Snapshot(index, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)
    if self.role is Role.LEADER:
        self.broadcast(InstallSnapshot(self.current_term, self.id, self.snapshot))


@answer(
    "9.12",
    misconception="where the log was cut last is noted beside the snapshot, which the leader replaces",
    rejected_by="goes_on_after_a_cut",
)
def take_snapshot(self):
    index = self.last_applied
    cut = getattr(self, "cut", self.snapshot.last_included_index)
    self.snapshot = Snapshot(index, self.term_at(index), tuple(self.book.items()))
    self.log, self.cut = self.log[index - cut :], index
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer("9.13", misconception="who is sent a snapshot has it", rejected_by="sends_it_again")
def news_for(self, peer):
    last = self.snapshot.last_included_index
    if self.next_index[peer] <= last:
        self.match_index[peer] = last
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer(
    "9.13",
    misconception="a message with the same snapshot can be sent again as it is",
    rejected_by="sends_the_newest",
)
def news_for(self, peer):
    if self.next_index[peer] > self.snapshot.last_included_index:
        return LogRaft.news_for(self, peer)
    if not hasattr(self, "parcel") or self.parcel.snapshot != self.snapshot:
        self.parcel = InstallSnapshot(self.current_term, self.id, self.snapshot)
    return self.parcel


@answer("9.14", misconception="the leader is told how far the log goes", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log, self.snapshot = self.entries_from(index + 1) if agrees else (), snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()
    self.send(self.leader_id, AppendEntriesReply(self.current_term, True, self.last_log_index))


@answer(
    "9.14",
    misconception="newer than the last snapshot that came is new",
    rejected_by="ignores_old_ones",
)
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= getattr(self, "installed", self.commit_index):
        return
    self.installed = index
    agrees = self.term_at(index) == snapshot.last_included_term
    self.log = self.entries_from(index + 1) if agrees else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer(
    "9.12",
    misconception="an empty log need not be saved",
    rejected_by="saves_both_at_once",
)
def take_snapshot(self):
    index = self.last_applied
    term, self.log = self.term_at(index), self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(self.book.items()))
    if self.log:
        self.storage.save(snapshot=self.snapshot, log=self.log)
    else:
        self.storage.save(snapshot=self.snapshot)


@answer(
    "9.12",
    misconception="keys with the value 0 need not be in the snapshot",
    rejected_by="cuts_the_log",
)
def take_snapshot(self):
    index = self.last_applied
    term, self.log = self.term_at(index), self.entries_from(index + 1)
    self.snapshot = Snapshot(index, term, tuple(pair for pair in self.book.items() if pair[1]))
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer(
    "9.12",
    misconception="the snapshot's term is the one at commit_index",
    rejected_by="keeps_what_is_not_applied",
)
def take_snapshot(self):
    term, self.log = self.term_at(self.commit_index), self.entries_from(self.last_applied + 1)
    self.snapshot = Snapshot(self.last_applied, term, tuple(self.book.items()))
    self.storage.save(snapshot=self.snapshot, log=self.log)


@answer(
    "9.13",
    misconception="BATCH_MAX does not apply after a snapshot",
    rejected_by="sends_entries_if_it_can",
)
def news_for(self, peer):
    prev = self.next_index[peer] - 1
    if prev < self.snapshot.last_included_index:
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    entries = self.entries_from(prev + 1)
    return AppendEntries(self.current_term, self.id, prev, self.term_at(prev), entries, self.commit_index)


@answer(
    "9.13",
    misconception="a previous term of 0 means that the entry was compacted",
    rejected_by="sends_entries_if_it_can",
)
def news_for(self, peer):
    if not self.term_at(self.next_index[peer] - 1):
        return InstallSnapshot(self.current_term, self.id, self.snapshot)
    return LogRaft.news_for(self, peer)


@answer(
    "9.14",
    misconception="a newer snapshot has a higher term",
    rejected_by="takes_it_over",
)
def install(self, snapshot):
    index, term = snapshot.last_included_index, snapshot.last_included_term
    if index <= self.commit_index or term <= self.snapshot.last_included_term:
        return
    self.log = self.entries_from(index + 1) if self.term_at(index) == term else ()
    self.snapshot = snapshot
    self.storage.save(snapshot=self.snapshot, log=self.log)
    self.open_book()


@answer("9.14", misconception="an empty log fits any snapshot, so it is saved first", rejected_by="takes_it_over")
def install(self, snapshot):
    index = snapshot.last_included_index
    if index <= self.commit_index:
        return
    self.log = self.entries_from(index + 1) if self.term_at(index) == snapshot.last_included_term else ()
    self.snapshot = snapshot
    self.storage.save(log=())
    self.storage.save(snapshot=snapshot, log=self.log)
    self.open_book()
