"""Lab 07, part b: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 7.4 -------------------------------------------------------------------------------------------


@answer("7.4", misconception="half is a quorum", rejected_by="quorums_meet")
def needed(self, level, count):
    return {"ONE": 1, "ALL": count}.get(level, (count + 1) // 2)


@answer("7.4", misconception="there are always three replicas", rejected_by="one_and_all")
def needed(self, level, count):
    return {"ONE": 1, "QUORUM": 2, "ALL": 3, "LINEARIZABLE": 2}[level]


@answer("7.4", misconception="linearizable means all", rejected_by="quorums_meet")
def needed(self, level, count):
    return {"ONE": 1, "QUORUM": majority(count)}.get(level, count)


@answer("7.4", misconception="a read is content with one", rejected_by="one_and_all")
def needed(self, level, count):
    if self.is_read or level == "ONE":
        return 1
    return count if level == "ALL" else majority(count)


@answer("7.4", misconception="all who are not away", rejected_by="one_and_all")
def needed(self, level, count):
    return {"ONE": 1, "ALL": max(1, count - 1)}.get(level, majority(count))


# -- 7.5 -------------------------------------------------------------------------------------------


@answer("7.5", misconception="reading at ONE and calling it LINEARIZABLE", rejected_by="linearizable_reads_write_back")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer("7.5", misconception="answer first, write back later", rejected_by="linearizable_reads_write_back")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    else:
        newest, linearizable, key = self.newest(), self.level == "LINEARIZABLE", self.pending.key
        self.end(newest.tag, newest.value)
        if linearizable:
            self.broadcast(Keep(self.phase + 1, key, newest.tag, newest.value))


@answer("7.5", misconception="a write-back is a write", rejected_by="linearizable_reads_write_back")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.new_tag(), self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer("7.5", misconception="to be safe, every read writes back", rejected_by="reads_make_one_trip")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    else:
        self.keep(self.newest().tag, self.newest().value)


@answer("7.5", misconception="the last answer is the newest", rejected_by="reads_give_the_newest")
def on_enough(self):
    last = list(self.replies.values())[-1]
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(last.tag, last.value)


@answer("7.5", misconception="the larger value is the newer one", rejected_by="reads_give_the_newest")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    else:
        newest = max(self.replies.values(), key=lambda found: found.value or "")
        if self.level == "LINEARIZABLE":
            self.keep(newest.tag, newest.value)
        else:
            self.end(newest.tag, newest.value)


@answer("7.5", misconception="a write takes the tag that it found", rejected_by="writes_take_two_phases")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.newest().tag, self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer("7.5", misconception="once it is sent, a write is done", rejected_by="writes_take_two_phases")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        tag, value = self.new_tag(), self.pending.value
        self.keep(tag, value)
        self.end(tag, value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer("7.5", misconception="one more than what the others have", rejected_by="tags_only_grow")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep((self.newest().tag[0] + 1, self.id), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer("7.5", misconception="the end deserves a tag of its own", rejected_by="operations_end_with_their_tag")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.new_tag(), self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.5",
    misconception="an empty text is no value, so it is a read",
    rejected_by="writes_take_two_phases",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif self.pending.value:
        self.keep(self.new_tag(), self.pending.value)
    else:
        found = self.newest()
        step = self.keep if self.level == "LINEARIZABLE" else self.end
        step(found.tag, found.value)


@answer(
    "7.5",
    misconception="an empty text need not be written back",
    rejected_by="linearizable_reads_write_back",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    else:
        found = self.newest()
        step = self.keep if self.level == "LINEARIZABLE" and found.value else self.end
        step(found.tag, found.value)


@answer("7.5", misconception="two who have it are enough", rejected_by="linearizable_reads_write_back")
def on_enough(self):
    newest = None if isinstance(self.request, Keep) else self.newest()
    if newest is None:
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE" and sum(found.tag == newest.tag for found in self.replies.values()) < 2:
        self.keep(newest.tag, newest.value)
    else:
        self.end(newest.tag, newest.value)


@answer("7.5", misconception="a tag of one's own is one's last", rejected_by="tags_only_grow")
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        number, writer = self.newest().tag
        self.keep((number + 1, self.id) if writer == self.id else self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


# -- 7.6 -------------------------------------------------------------------------------------------


@answer("7.6", misconception="no answer means it failed", rejected_by="unknown_once_it_was_sent")
def on_timer(self, name):
    self.fail(self.pending)
    self.pending = None


@answer("7.6", misconception="no answer means nobody knows", rejected_by="refused_before_anything_was_sent")
def on_timer(self, name):
    self.give_up(self.pending)
    self.pending = None


@answer("7.6", misconception="reads fail, writes are unknown", rejected_by="refused_before_anything_was_sent")
def on_timer(self, name):
    if self.is_read:
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer("7.6", misconception="once a Keep is sent all is unknown, reads too", rejected_by="reads_fail")
def on_timer(self, name):
    if isinstance(self.request, Look):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer("7.6", misconception="what nobody has confirmed has failed", rejected_by="unknown_once_it_was_sent")
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look) or not self.replies:
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer("7.6", misconception="after the end there is nothing to tidy", rejected_by="goes_on_afterwards")
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)


@answer(
    "7.6",
    misconception="what has failed needs no tidying up",
    rejected_by="goes_on_afterwards",
)
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
        self.pending = None


@answer(
    "7.6",
    misconception="a write of an empty text changes nothing",
    rejected_by="unknown_once_it_was_sent",
)
def on_timer(self, name):
    if not self.pending.value or isinstance(self.request, Look):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer("7.6", misconception="after a failure a client begins anew", rejected_by="goes_on_afterwards")
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.on_start()


@answer("7.6", misconception="at ONE there is nothing to be in doubt about", rejected_by="unknown_once_it_was_sent")
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look) or self.level == "ONE":
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


# -- 7.7 -------------------------------------------------------------------------------------------


@answer("7.7", misconception="the last one is the newest", rejected_by="the_newest_is_remembered")
def note(self, key, tag):
    self.seen[key] = tag


@answer("7.7", misconception="only what I wrote is mine", rejected_by="the_newest_is_remembered")
def note(self, key, tag):
    if not self.is_read:
        self.seen[key] = max(tag, self.seen.get(key, NO_TAG))


@answer("7.7", misconception="what I wrote I know anyway", rejected_by="the_newest_is_remembered")
def note(self, key, tag):
    if self.is_read:
        self.seen[key] = max(tag, self.seen.get(key, NO_TAG))


@answer("7.7", misconception="a session has one memory", rejected_by="keys_are_remembered_apart")
def note(self, key, tag):
    newest = max([tag, *self.seen.values()])
    self.seen[key] = newest


@answer("7.7", misconception="the number is the tag", rejected_by="the_newest_is_remembered")
def note(self, key, tag):
    if tag[0] > self.seen.get(key, NO_TAG)[0]:
        self.seen[key] = tag


@answer("7.7", misconception="a tie goes to the last one", rejected_by="the_newest_is_remembered")
def note(self, key, tag):
    if tag[0] >= self.seen.get(key, NO_TAG)[0]:
        self.seen[key] = tag


# -- 7.8 -------------------------------------------------------------------------------------------


@answer("7.8", misconception="an old answer is an answer", rejected_by="older_answers_do_not_count")
def on_enough(self):
    self.go_on()


@answer("7.8", misconception="refuse at the first old answer", rejected_by="older_answers_do_not_count")
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        self.cancel_timer("patience")
        self.fail(self.pending)
        self.pending = None
        return
    self.go_on()


@answer("7.8", misconception="only something newer is news", rejected_by="nothing_is_refused_in_vain")
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.seen.get(self.pending.key, NO_TAG) >= self.newest().tag:
        return
    self.go_on()


@answer("7.8", misconception="writes must not meet old answers either", rejected_by="nothing_is_refused_in_vain")
def on_enough(self):
    if isinstance(self.request, Look) and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        return
    self.go_on()


@answer("7.8", misconception="the newest of all keys counts", rejected_by="nothing_is_refused_in_vain")
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.newest().tag < max([NO_TAG, *self.seen.values()]):
        return
    self.go_on()


@answer("7.8", misconception="when all have answered, take what there is", rejected_by=("older_answers_do_not_count", "own_writes_or_nothing"))
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and len(self.replies) < 3 and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        return
    self.go_on()


@answer("7.8", misconception="sessions matter at ONE only", rejected_by="sessions_at_every_level")
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look) and self.level == "ONE"
    if looks and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        return
    self.go_on()


@answer("7.8", misconception="every phase has a newest answer", rejected_by="sessions_at_every_level")
def on_enough(self):
    if self.is_read and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        return
    self.go_on()


@answer(
    "7.8",
    misconception="who remembers one key waits for a value of each",
    rejected_by="nothing_is_refused_in_vain",
)
def on_enough(self):
    if isinstance(self.request, Look) and self.is_read and (self.newest().value is None and self.seen or self.newest().tag < self.seen.get(self.pending.key, NO_TAG)):
        return
    self.go_on()


@answer("7.8", misconception="the number says how new an answer is", rejected_by="older_answers_do_not_count")
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.newest().tag[0] < self.seen.get(self.pending.key, NO_TAG)[0]:
        return
    self.go_on()


@answer(
    "7.5",
    misconception="a write of what is there already is done",
    rejected_by="writes_take_two_phases",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        if self.newest().value == self.pending.value:
            self.end(self.newest().tag, self.newest().value)
        else:
            self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.5",
    misconception="where all have one text, nothing need be written back",
    rejected_by="linearizable_reads_write_back",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE" and len({f.value for f in self.replies.values()}) > 1:
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.5",
    misconception="what I wrote myself is kept by all",
    rejected_by="linearizable_reads_write_back",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE" and self.newest().tag[1] != self.id:
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.5",
    misconception="what I have read before need not be written back",
    rejected_by="linearizable_reads_write_back",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE" and self.newest().tag != self.ended[0]:
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.5",
    misconception="what it once began to write back is written back",
    rejected_by="linearizable_reads_write_back",
)
def on_enough(self):
    self.backed = getattr(self, "backed", set())
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE" and self.newest().tag not in self.backed:
        self.backed.add(self.newest().tag)
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.6",
    misconception="odd phases look, even ones keep",
    rejected_by="refused_before_anything_was_sent",
)
def on_timer(self, name):
    if self.is_read or self.phase % 2:
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer(
    "7.6",
    misconception="a client has one operation",
    rejected_by="refused_before_anything_was_sent",
)
def on_timer(self, name):
    if self.is_read or self.phase == 1:
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer(
    "7.8",
    misconception="the last answer has to be new enough",
    rejected_by="nothing_is_refused_in_vain",
)
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and list(self.replies.values())[-1].tag < self.seen.get(self.pending.key, NO_TAG):
        return
    self.go_on()


@answer(
    "7.8",
    misconception="the last operation says what is known",
    rejected_by="older_answers_do_not_count",
)
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.pending.key in self.seen and self.newest().tag < self.ended[0]:
        return
    self.go_on()


@answer(
    "7.6",
    misconception="at ALL, what nobody has confirmed has failed",
    rejected_by="unknown_once_it_was_sent",
)
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look) or self.level == "ALL" and len(self.replies) < 1:
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer(
    "7.6",
    misconception="once a value was sent, every write may have happened",
    rejected_by=("refused_before_anything_was_sent", "goes_on_afterwards"),
)
def on_timer(self, name):
    if not self.is_read and not isinstance(self.request, Look):
        self.has_sent = True
    if self.is_read or not getattr(self, "has_sent", False):
        self.fail(self.pending)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer("7.8", misconception="each old answer earns new patience", rejected_by="older_answers_do_not_count")
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look)
    if looks and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        self.set_timer("patience", PATIENCE_MS)
    else:
        self.go_on()


@answer("7.8", misconception="what is new for one key is old for another", rejected_by="nothing_is_refused_in_vain")
def on_enough(self):
    known = self.seen.get(self.pending.key)
    if self.is_read and isinstance(self.request, Look) and known not in (None, self.newest().tag):
        if self.newest().tag < max(self.seen.values()):
            return
    self.go_on()


@answer(
    "7.4",
    misconception="the quorum size is computed once per client",
    rejected_by="quorums_meet",
)
def needed(self, level, count):
    if not hasattr(self, "quorum"):
        self.quorum = {"ONE": 1, "ALL": count}.get(level, majority(count))
    return self.quorum


@answer(
    "7.5",
    misconception="a read returns the client's previous result if that is newer",
    rejected_by="reads_give_the_newest",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep(self.new_tag(), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.cache = getattr(self, "cache", {})
        pair = self.newest().tag, self.newest().value
        self.cache[self.pending.key] = max(pair, self.cache.get(self.pending.key, pair), key=lambda pair: pair[0])
        self.end(*self.cache[self.pending.key])


@answer(
    "7.5",
    misconception="a write-back is unnecessary if half of the replicas have the value",
    rejected_by="linearizable_reads_write_back",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    if not self.is_read:
        return self.keep(self.new_tag(), self.pending.value)
    newest = self.newest()
    holders = sum(reply.tag == newest.tag for reply in self.replies.values())
    is_safe = self.level != "LINEARIZABLE" or 2 * holders >= len(self.peers)
    return (self.end if is_safe else self.keep)(newest.tag, newest.value)


@answer(
    "7.5",
    misconception="only the tags of completed writes are remembered",
    rejected_by="tags_only_grow",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        self.number = max(getattr(self, "number", 0), self.request.tag[0])
        self.end(self.request.tag, self.request.value)
    elif not self.is_read:
        self.keep((max(getattr(self, "number", 0), self.newest().tag[0]) + 1, self.id), self.pending.value)
    elif self.level == "LINEARIZABLE":
        self.keep(self.newest().tag, self.newest().value)
    else:
        self.end(self.newest().tag, self.newest().value)


@answer(
    "7.6",
    misconception="the outcome is unknown because an earlier write sent the same value",
    rejected_by="refused_before_anything_was_sent",
)
def on_timer(self, name):
    if not self.is_read and (isinstance(self.request, Keep) or self.ended[1] == self.pending.value):
        self.give_up(self.pending)
    else:
        self.fail(self.pending)
    self.pending = None


@answer(
    "7.6",
    misconception="the outcome is unknown because the last successful operation was a write",
    rejected_by="refused_before_anything_was_sent",
)
def on_timer(self, name):
    if not self.is_read and (isinstance(self.request, Keep) or self.ended[0][1] == self.id):
        self.give_up(self.pending)
    else:
        self.fail(self.pending)
    self.pending = None


@answer(
    "7.6",
    misconception="a write at ALL succeeds if a majority has acknowledged it",
    rejected_by="unknown_once_it_was_sent",
)
def on_timer(self, name):
    if self.is_read or isinstance(self.request, Look):
        self.fail(self.pending)
    elif len(self.replies) >= majority(len(self.peers)):
        self.complete(self.pending, None)
    else:
        self.give_up(self.pending)
    self.pending = None


@answer(
    "7.7",
    misconception="tags are compared as strings",
    rejected_by="the_newest_is_remembered",
)
def note(self, key, tag):
    self.seen[key] = max(tag, self.seen.get(key, NO_TAG), key=str)


@answer(
    "7.8",
    misconception="a read at ALL cannot be stale",
    rejected_by="sessions_at_every_level",
)
def on_enough(self):
    looks = self.is_read and isinstance(self.request, Look) and self.level != "ALL"
    if looks and self.newest().tag < self.seen.get(self.pending.key, NO_TAG):
        return
    self.go_on()


@answer(
    "7.8",
    misconception="the tag that a read waits for outlives the read",
    rejected_by="nothing_is_refused_in_vain",
)
def on_enough(self):
    if self.is_read and isinstance(self.request, Look):
        wanted = getattr(self, "wanted", None) or self.seen.get(self.pending.key, NO_TAG)
        self.wanted = wanted if self.newest().tag < wanted else None
        if self.wanted:
            return
    self.go_on()


@answer(
    "7.5",
    misconception="between equal numbers, the more common tag wins",
    rejected_by="reads_give_the_newest",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    tags = [r.tag for r in self.replies.values()]
    n = max(self.replies.values(), key=lambda r: (r.tag[0], tags.count(r.tag), r.tag[1]))
    if not self.is_read:
        return self.keep(self.new_tag(), self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(n.tag, n.value)
    self.end(n.tag, n.value)


@answer(
    "7.5",
    misconception="a retry of the same value may reuse its tag",
    rejected_by="tags_only_grow",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    newest, write = self.newest(), (self.pending.key, self.pending.value)
    if not self.is_read:
        if getattr(self, "write", None) != write or self.tag <= newest.tag:
            self.write, self.tag = write, self.new_tag()
        return self.keep(self.tag, self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer(
    "7.5",
    misconception="a write that finds its own value and id only has to finish that write",
    rejected_by="tags_only_grow",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    newest = self.newest()
    if not self.is_read:
        own = newest.tag[1] == self.id and newest.value == self.pending.value
        return self.keep(newest.tag if own else self.new_tag(), self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer(
    "7.5",
    misconception="a write of the value that several replies agree on needs no update",
    rejected_by="writes_take_two_phases",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    newest = self.newest()
    if not self.is_read:
        if len(self.replies) > 1 and all(r.value == self.pending.value for r in self.replies.values()):
            return self.end(newest.tag, newest.value)
        return self.keep(self.new_tag(), self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer(
    "7.5",
    misconception="a query at ALL finds every earlier write of the client",
    rejected_by="tags_only_grow",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    newest = self.newest()
    if not self.is_read:
        tag = self.new_tag()
        return self.keep((newest.tag[0] + 1, self.id) if self.level == "ALL" else tag, self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer(
    "7.5",
    misconception="repeating the last completed write needs no update",
    rejected_by="tags_only_grow",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    newest = self.newest()
    if not self.is_read:
        if self.ended == (newest.tag, self.pending.value):
            return self.end(*self.ended)
        return self.keep(self.new_tag(), self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer(
    "7.5",
    misconception="each value keeps its tag until a query finds a higher one",
    rejected_by="tags_only_grow",
)
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    newest = self.newest()
    if not self.is_read:
        tags, write = self.__dict__.setdefault("tags", {}), (self.pending.key, self.pending.value)
        if tags.get(write, NO_TAG) <= newest.tag:
            tags[write] = self.new_tag()
        return self.keep(tags[write], self.pending.value)
    if self.level == "LINEARIZABLE":
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer("7.5", misconception="replies with the same tag number hold the same write", rejected_by="linearizable_reads_write_back")
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    if not self.is_read:
        return self.keep(self.new_tag(), self.pending.value)
    newest, replies = self.newest(), list(self.replies.values())
    if self.level == "LINEARIZABLE" and len({reply.tag[0] for reply in replies}) > 1:
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)


@answer("7.5", misconception="the same tag number and value mean the same write", rejected_by="linearizable_reads_write_back")
def on_enough(self):
    if isinstance(self.request, Keep):
        return self.end(self.request.tag, self.request.value)
    if not self.is_read:
        return self.keep(self.new_tag(), self.pending.value)
    newest, replies = self.newest(), list(self.replies.values())
    if self.level == "LINEARIZABLE" and len({(reply.tag[0], reply.value) for reply in replies}) > 1:
        return self.keep(newest.tag, newest.value)
    self.end(newest.tag, newest.value)
