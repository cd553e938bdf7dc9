"""Lab 05: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 5.6 -------------------------------------------------------------------------------------------


@answer("5.6", misconception="the last to arrive is the newest", rejected_by="replica_keeps_the_newest")
def on_update(self, source, update):
    self.tag, self.value = update.tag, update.value
    self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="the first value stays", rejected_by="replica_keeps_the_newest")
def on_update(self, source, update):
    if self.value is None:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="the number is the whole tag", rejected_by="replica_compares_writers")
def on_update(self, source, update):
    if update.tag[0] > self.tag[0]:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="of equal numbers the later one wins", rejected_by="replica_compares_writers")
def on_update(self, source, update):
    if update.tag[0] >= self.tag[0]:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="only what is kept is confirmed", rejected_by="replica_answers_all")
def on_update(self, source, update):
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
        self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="a copy needs no answer", rejected_by="replica_answers_all")
def on_update(self, source, update):
    if update.tag == self.tag:
        return
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="answer first, save when there is time", rejected_by="replica_saves_first")
def on_update(self, source, update):
    self.send(source, UpdateReply(update.phase))
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)


@answer("5.6", misconception="two saves are as good as one", rejected_by="replica_saves_first")
def on_update(self, source, update):
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag)
        self.storage.save(value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="memory is enough, the others have it too", rejected_by="replica_saves_first")
def on_update(self, source, update):
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="the value is what matters, the tag can be had again", rejected_by="replica_survives")
def on_update(self, source, update):
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="the larger value is the newer one", rejected_by="replica_keeps_the_newest")
def on_update(self, source, update):
    if self.value is None or update.value > self.value:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="an empty text is no value", rejected_by="replica_keeps_the_newest")
def on_update(self, source, update):
    if update.tag > self.tag and update.value:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="of equal numbers, the greater value is newer", rejected_by="replica_compares_writers")
def on_update(self, source, update):
    if (update.tag[0], update.value or "") > (self.tag[0], self.value or ""):
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="the same value is no news", rejected_by="replica_keeps_the_newest")
def on_update(self, source, update):
    if update.tag > self.tag and update.value != self.value:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="the same value is on the disk already", rejected_by="replica_saves_first")
def on_update(self, source, update):
    if update.tag > self.tag:
        if update.value != self.value:
            self.storage.save(tag=update.tag, value=update.value)
        self.tag, self.value = update.tag, update.value
    self.send(source, UpdateReply(update.phase))


@answer("5.6", misconception="whoever wrote it waits for the answer", rejected_by="replica_answers_all")
def on_update(self, source, update):
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(update.tag[1], UpdateReply(update.phase))


@answer("5.6", misconception="an equal number is on the disk already", rejected_by="replica_compares_writers")
def on_update(self, source, update):
    if update.tag > self.tag:
        if update.tag[0] > self.tag[0]:
            self.storage.save(tag=update.tag, value=update.value)
        self.tag, self.value = update.tag, update.value
    self.send(source, UpdateReply(update.phase))


@answer(
    "5.6",
    misconception="the newest tag is kept beside self.tag, which a handoff moves",
    rejected_by="replica_survives",
)
def on_update(self, source, update):
    if update.tag > getattr(self, "newest", self.tag):
        self.newest = self.tag = update.tag
        self.value = update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


# -- 5.7 -------------------------------------------------------------------------------------------


@answer("5.7", misconception="any reply answers what I ask now", rejected_by="stale_replies_do_not_count")
def on_reply(self, source, reply):
    if self.pending is None:
        return
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="a message is a vote", rejected_by="copies_count_once")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source, len(self.replies)] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="to be safe, wait for all", rejected_by="majority_ends_the_phase")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == len(self.peers):
        self.on_majority()


@answer("5.7", misconception="half is a majority", rejected_by="majority_ends_the_phase")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == max(1, len(self.peers) // 2):
        self.on_majority()


@answer("5.7", misconception="a majority of four is two", rejected_by="majority_ends_the_phase")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == (len(self.peers) + 1) // 2:
        self.on_majority()


@answer("5.7", misconception="the client is a replica too", rejected_by="majority_ends_the_phase")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) + 1 == majority(len(self.peers) + 1):
        self.on_majority()


@answer("5.7", misconception="replies come only while somebody waits", rejected_by="replies_after_the_end")
def on_reply(self, source, reply):
    if reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="each further reply is a majority again", rejected_by="replies_after_the_end")
def on_reply(self, source, reply):
    if reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) >= majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="an older phase is old, a newer one is not possible", rejected_by="stale_replies_do_not_count")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase > self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="a late reply shows that the timer is not needed", rejected_by=("copies_count_once", "stale_replies_do_not_count"))
def on_reply(self, source, reply):
    self.cancel_timer("retry")
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="first go on, then keep the reply", rejected_by="last_reply_belongs_to_its_phase")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase or source in self.replies:
        return
    if len(self.replies) + 1 == majority(len(self.peers)):
        self.on_majority()
    self.replies[source] = reply


@answer("5.7", misconception="the right phase is enough", rejected_by="replies_after_giving_up")
def on_reply(self, source, reply):
    if reply.phase != self.phase or source in self.replies:
        return
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer("5.7", misconception="one answer shows that the others will come", rejected_by="copies_count_once")
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    self.cancel_timer("retry")
    if len(self.replies) == majority(len(self.peers)):
        self.on_majority()


@answer(
    "5.7",
    misconception="who has answered is cleared at a majority, not when the client gives up",
    rejected_by="stale_replies_do_not_count",
)
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if not hasattr(self, "heard"):
        self.heard = set()
    self.heard.add(source)
    if len(self.heard) >= majority(len(self.peers)):
        self.heard = set()
        self.on_majority()


# -- 5.8 -------------------------------------------------------------------------------------------


@answer("5.8", misconception="what is sent will arrive some day", rejected_by="retransmits")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="asking everybody again does no harm", rejected_by="retransmits")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.broadcast(self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="a time-out begins the phase anew", rejected_by="later_tries_count")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    silent = [peer for peer in self.peers if peer not in self.replies]
    self.replies = {}
    for peer in silent:
        self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="no majority means that it failed", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.fail(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="one replica has it, so it happened", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        if self.replies:
            self.end(self.pending.value)
        else:
            self.give_up(self.pending)
            self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="somebody must answer in the end", rejected_by="silence_is_unknown")
def on_timer(self, name):
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="a timer goes on by itself", rejected_by="retransmits")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)


@answer("5.8", misconception="giving up is all there is to do", rejected_by="goes_on_after_giving_up")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="the first try does not count", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries > TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="the longer it is silent, the longer one waits", rejected_by="retransmits")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    for replica in self.peers:
        if replica not in self.replies:
            self.send(replica, self.request)
    self.set_timer("retry", self.tries * RETRY_MS)


@answer("5.8", misconception="a majority is needed, so a majority is asked again", rejected_by="retransmits")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    silent = [peer for peer in self.peers if peer not in self.replies]
    for peer in silent[: majority(len(self.peers))]:
        self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="a read has its value, whoever confirms it", rejected_by="read_waits_for_the_write_back")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        if isinstance(self.request, Update) and self.pending.f == "read":
            self.complete(self.pending, self.request.value)
        else:
            self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="a query changes nothing, so it failed", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        end = self.fail if isinstance(self.request, Query) else self.give_up
        end(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="an operation has so many tries, a phase what is left of them", rejected_by="phases_have_their_own_tries")
def on_timer(self, name):
    if getattr(self, "counted", None) != self.pending.id:
        self.counted, self.times = self.pending.id, 1
    if self.times == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.times += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("5.8", misconception="a read asks, whatever phase it is in", rejected_by="phases_have_their_own_tries")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, Query(self.phase) if self.pending.f == "read" else self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "5.8",
    misconception="its own count of tries goes on in the next operation",
    rejected_by="retransmits",
)
def on_timer(self, name):
    self.tried = getattr(self, "tried", 1)
    if self.tried == TRIES_MAX:
        self.tried = 1
        self.give_up(self.pending)
        self.pending = None
        return
    self.tried += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


# -- 5.9 -------------------------------------------------------------------------------------------


@answer("5.9", misconception="a read need not write", rejected_by="read_waits_for_the_write_back")
def read_newest(self):
    self.end(max(self.replies.values(), key=lambda reply: reply.tag).value)


@answer("5.9", misconception="it is enough to send it back", rejected_by="read_waits_for_the_write_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    self.update(newest.tag, newest.value)
    self.end(newest.value)


@answer("5.9", misconception="the majority is right", rejected_by="read_goes_by_tags")
def read_newest(self):
    replies = list(self.replies.values())
    newest = max(replies, key=lambda reply: (replies.count(reply), reply.tag))
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="the first answer is the freshest", rejected_by="read_goes_by_tags")
def read_newest(self):
    newest = next(iter(self.replies.values()))
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="the last answer is the freshest", rejected_by="read_goes_by_tags")
def read_newest(self):
    newest = list(self.replies.values())[-1]
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="a write-back is a new write", rejected_by="read_writes_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    self.update((newest.tag[0] + 1, self.id), newest.value)


@answer("5.9", misconception="the reader puts its name on it", rejected_by="read_writes_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    self.update((newest.tag[0], self.id), newest.value)


@answer("5.9", misconception="the number is the whole tag", rejected_by="read_goes_by_tags")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag[0])
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="the larger value is the newer one", rejected_by="read_goes_by_tags")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.value or "")
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="what I wrote myself is the newest I know", rejected_by="read_goes_by_tags")
def read_newest(self):
    mine = [reply for reply in self.replies.values() if reply.tag[1] == self.id]
    newest = max(mine or self.replies.values(), key=lambda reply: reply.tag)
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="what nobody has written is nothing to answer with", rejected_by="read_of_nothing")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    if newest.value is not None:
        self.update(newest.tag, newest.value)


@answer("5.9", misconception="my last write was confirmed", rejected_by="reads_answer_the_newest")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    if newest.tag == (self.number, self.id):
        self.complete(self.pending, newest.value)
        self.pending = None
        return
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="what I wrote myself need not be written back", rejected_by="read_waits_for_the_write_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    if newest.tag[1] == self.id:
        self.end(newest.value)
    else:
        self.update(newest.tag, newest.value)


@answer("5.9", misconception="the same text everywhere is the same write", rejected_by="read_writes_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    if len({r.value for r in self.replies.values()}) == 1:
        self.complete(self.pending, newest.value)
        self.cancel_timer("retry")
        self.pending = None
        return
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="what I have read before need not be written back", rejected_by="read_waits_for_the_write_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    seen = getattr(self, "seen", None)
    self.seen = newest.tag
    if seen == newest.tag:
        self.complete(self.pending, newest.value)
        self.cancel_timer("retry")
        self.pending = None
        return
    self.update(newest.tag, newest.value)


@answer("5.9", misconception="an empty text is no value", rejected_by="read_of_nothing")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    self.update(newest.tag, newest.value or None)


@answer("5.9", misconception="the newest number that I read is the last one used", rejected_by="read_writes_back")
def read_newest(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    self.number = newest.tag[0]
    self.update(newest.tag, newest.value)


# -- 5.10 ------------------------------------------------------------------------------------------


@answer("5.10", misconception="I am the only writer", rejected_by="write_outbids")
def write_newer(self):
    self.number += 1
    self.update((self.number, self.id), self.pending.value)


@answer("5.10", misconception="a number is enough", rejected_by="writers_differ")
def write_newer(self):
    self.number = max(self.number, *(reply.tag[0] for reply in self.replies.values())) + 1
    self.update((self.number, ""), self.pending.value)


@answer("5.10", misconception="what was given up never happened", rejected_by="unfinished_tags_are_not_reused")
def write_newer(self):
    number = max(reply.tag[0] for reply in self.replies.values()) + 1
    self.update((number, self.id), self.pending.value)


@answer("5.10", misconception="as high as the highest is high enough", rejected_by="write_outbids")
def write_newer(self):
    highest = max(reply.tag[0] for reply in self.replies.values())
    self.number = max(self.number, highest)
    self.update((self.number, self.id), self.pending.value)


@answer("5.10", misconception="one answer is as good as the highest", rejected_by="write_outbids")
def write_newer(self):
    told = list(self.replies.values())[-1].tag[0]
    self.number = max(self.number, told) + 1
    self.update((self.number, self.id), self.pending.value)


@answer("5.10", misconception="to know the tag is to have written", rejected_by="write_ends")
def write_newer(self):
    self.number = max(self.number, *(reply.tag[0] for reply in self.replies.values())) + 1
    self.update((self.number, self.id), self.pending.value)
    self.end()


@answer("5.10", misconception="the new tag keeps its last writer", rejected_by="writers_differ")
def write_newer(self):
    number, writer = max(reply.tag for reply in self.replies.values())
    self.number = max(self.number, number) + 1
    self.update((self.number, writer or self.id), self.pending.value)


@answer("5.10", misconception="time tells what is newer", rejected_by=("write_outbids", "unfinished_tags_are_not_reused"))
def write_newer(self):
    self.update((round(self.now_ms) + 1_000, self.id), self.pending.value)


@answer("5.10", misconception="a random number will do", rejected_by="unfinished_tags_are_not_reused")
def write_newer(self):
    self.number = self.random.randrange(1_000_000, 1_000_000_000)
    self.update((self.number, self.id), self.pending.value)


@answer("5.10", misconception="an empty text is no value", rejected_by="write_outbids")
def write_newer(self):
    highest = max(r.tag[0] for r in self.replies.values())
    self.number = max(highest, self.number) + 1
    self.update((self.number, self.id), self.pending.value or None)


@answer("5.10", misconception="to write what is there already is to write nothing", rejected_by="writers_differ")
def write_newer(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    if newest.value == self.pending.value:
        self.update(newest.tag, newest.value)
        return
    self.number = max(newest.tag[0], self.number) + 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="after the first write it knows the numbers",
    rejected_by="write_outbids",
)
def write_newer(self):
    if self.number == 0:
        self.number = max(reply.tag[0] for reply in self.replies.values())
    self.number += 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.6",
    misconception="an update from an earlier phase is outdated, whoever sent it",
    rejected_by="replica_keeps_the_newest",
)
def on_update(self, source, update):
    if update.tag > self.tag and update.phase >= getattr(self, "phase", 0):
        self.tag, self.value, self.phase = update.tag, update.value, update.phase
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer(
    "5.6",
    misconception="a write-back of the initial value needs no acknowledgement",
    rejected_by="replica_answers_all",
)
def on_update(self, source, update):
    if update.value is None:
        return
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
    self.send(source, UpdateReply(update.phase))


@answer(
    "5.7",
    misconception="three replies are always enough",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is None or reply.phase != self.phase:
        return
    self.replies[source] = reply
    if len(self.replies) == min(3, majority(len(self.peers))):
        self.on_majority()


@answer(
    "5.8",
    misconception="the silent replicas are listed once per phase",
    rejected_by="retransmits",
)
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    if self.tries == 1:
        self.silent = [peer for peer in self.peers if peer not in self.replies]
    self.tries += 1
    for peer in self.silent:
        self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "5.8",
    misconception="a read that times out in its write-back has failed",
    rejected_by="silence_is_unknown",
)
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        is_write_back = self.pending.f == "read" and isinstance(self.request, Update)
        (self.fail if is_write_back else self.give_up)(self.pending)
        self.pending = None
        return
    self.tries += 1
    for peer in self.peers:
        if peer not in self.replies:
            self.send(peer, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "5.9",
    misconception="no write-back is needed if half of the replicas have the value",
    rejected_by="read_waits_for_the_write_back",
)
def read_newest(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    if 2 * sum(reply.tag == newest.tag for reply in self.replies.values()) >= len(self.peers):
        self.end(newest.value)
    else:
        self.update(newest.tag, newest.value)


@answer(
    "5.10",
    misconception="a majority consists of two replies",
    rejected_by="write_outbids",
)
def write_newer(self):
    replies = list(self.replies.values())
    self.number = max(replies[0].tag[0], replies[-1].tag[0], self.number) + 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="a count of its own writes keeps a client's tags increasing",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    self.number += 1
    self.update((max(r.tag[0] for r in self.replies.values()) + self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="a retry of the same value may reuse its tag",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    high = max(r.tag[0] for r in self.replies.values())
    if not (high < self.number and getattr(self, "last_value", None) == self.pending.value):
        self.number = max(high, self.number) + 1
    self.last_value = self.pending.value
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="a write that finds its own value and tag only has to finish that write",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    if (newest.tag, newest.value) != ((self.number, self.id), self.pending.value):
        self.number = max(newest.tag[0], self.number) + 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="each value keeps its tag until a query finds a higher one",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    high = max(r.tag[0] for r in self.replies.values())
    numbers = self.__dict__.setdefault("numbers", {})
    if numbers.get(self.pending.value, 0) <= high:
        self.number = numbers[self.pending.value] = max(high, self.number) + 1
    self.update((numbers[self.pending.value], self.id), self.pending.value)


@answer(
    "5.10",
    misconception="a write of the value that all replies have needs no update",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    if all(r.value == self.pending.value for r in self.replies.values()):
        return self.end()
    self.number = max(self.number, *(r.tag[0] for r in self.replies.values())) + 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="replies that agree prove that no write is unfinished",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    tags = {r.tag for r in self.replies.values()}
    self.number = max(max(tags)[0], self.number if len(tags) > 1 else 0) + 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.10",
    misconception="replies that already have the value need not be exceeded",
    rejected_by="unfinished_tags_are_not_reused",
)
def write_newer(self):
    others = [r.tag[0] for r in self.replies.values() if r.value != self.pending.value]
    self.number = max([self.number, *others]) + 1
    self.update((self.number, self.id), self.pending.value)


@answer(
    "5.7",
    misconception="a reply resets the count of attempts",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is not None and reply.phase == self.phase:
        self.replies[source], self.tries = reply, 1
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority()


@answer(
    "5.7",
    misconception="a reply to an earlier phase resets the count of attempts",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is not None and reply.phase != self.phase:
        self.tries = 1
    elif self.pending is not None:
        self.replies[source] = reply
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority()


@answer(
    "5.7",
    misconception="every reply counts as an attempt",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is not None and reply.phase == self.phase:
        self.replies[source] = reply
        self.tries += 1
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority()


@answer(
    "5.7",
    misconception="the count of attempts is cleared after the next phase has started",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is not None and reply.phase == self.phase:
        self.replies[source] = reply
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority()
            self.tries = 0


@answer(
    "5.7",
    misconception="a duplicate reply triggers a retransmission",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is not None and reply.phase == self.phase:
        if source in self.replies:
            self.tries += 1
            self.broadcast(self.request)
        self.replies[source] = reply
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority()


@answer(
    "5.7",
    misconception="replies to the last attempt come too late",
    rejected_by="majority_ends_the_phase",
)
def on_reply(self, source, reply):
    if self.pending is not None and reply.phase == self.phase and self.tries < TRIES_MAX:
        self.replies[source] = reply
        if len(self.replies) >= majority(len(self.peers)):
            self.on_majority()


@answer("5.9", misconception="replies with the same tag number hold the same write", rejected_by="read_writes_back")
def read_newest(self):
    replies = list(self.replies.values())
    newest = max(replies, key=lambda reply: reply.tag)
    if len({reply.tag[0] for reply in replies}) > 1:
        return self.update(newest.tag, newest.value)
    self.end(newest.value)


@answer("5.9", misconception="a replica without a value needs no write-back", rejected_by="read_writes_back")
def read_newest(self):
    replies = list(self.replies.values())
    newest = max(replies, key=lambda reply: reply.tag)
    if any(NO_TAG < reply.tag < newest.tag for reply in replies):
        return self.update(newest.tag, newest.value)
    self.end(newest.value)


@answer("5.9", misconception="the same tag number and value mean the same write", rejected_by="read_writes_back")
def read_newest(self):
    replies = list(self.replies.values())
    newest = max(replies, key=lambda reply: reply.tag)
    if len({(reply.tag[0], reply.value) for reply in replies}) > 1:
        return self.update(newest.tag, newest.value)
    self.end(newest.value)
