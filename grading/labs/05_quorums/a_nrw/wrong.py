"""Lab 05, part a: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer, edit

# -- 5.1 -------------------------------------------------------------------------------------------


@answer("5.1", misconception="to be safe, wait for all", rejected_by="write_waits_for_w")
def on_confirmed(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == len(self.peers):
        self.end()


@answer("5.1", misconception="a majority is always right", rejected_by="write_waits_for_w")
def on_confirmed(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == majority(len(self.peers)):
        self.end()


@answer("5.1", misconception="the client itself is one of the W", rejected_by="write_waits_for_w")
def on_confirmed(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) + 1 >= self.w:
        self.end()


@answer("5.1", misconception="more than W", rejected_by="write_waits_for_w")
def on_confirmed(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) > self.w or len(self.replies) == len(self.peers):
        self.end()


@answer("5.1", misconception="R is what counts", rejected_by="write_waits_for_w")
def on_confirmed(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.end()


@answer("5.1", misconception="a message is a vote", rejected_by="confirmations_are_replicas")
def on_confirmed(self, source, reply):
    self.replies[source, len(self.replies)] = reply
    if len(self.replies) == self.w:
        self.end()


@answer("5.1", misconception="who confirmed the last write has this one, too", rejected_by="confirmations_are_replicas")
def on_confirmed(self, source, reply):
    self.sure = getattr(self, "sure", set()) | {source}
    self.replies[source] = reply
    if len(self.sure) >= self.w:
        self.sure = set()
        self.end()


# -- 5.2 -------------------------------------------------------------------------------------------


@answer("5.2", misconception="all replicas must be heard, or the newest may be missed", rejected_by="read_waits_for_r")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == len(self.peers):
        self.go_on(max(self.replies.values(), key=lambda reply: reply.tag))


@answer("5.2", misconception="the first answer will do", rejected_by="read_waits_for_r")
def on_answer(self, source, reply):
    self.go_on(reply)


@answer("5.2", misconception="W is what counts", rejected_by="read_waits_for_r")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.w:
        self.go_on(max(self.replies.values(), key=lambda reply: reply.tag))


@answer("5.2", misconception="the last answer is the newest", rejected_by="read_takes_the_newest")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(reply)


@answer("5.2", misconception="the fastest answer is the freshest", rejected_by="read_takes_the_newest")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(next(iter(self.replies.values())))


@answer("5.2", misconception="the larger value is the newer one", rejected_by="read_takes_the_newest")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(max(self.replies.values(), key=lambda reply: reply.value or ""))


@answer("5.2", misconception="the number is the whole tag", rejected_by="read_takes_the_newest")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(max(self.replies.values(), key=lambda reply: reply.tag[0]))


@answer("5.2", misconception="each message is an answer of its own", rejected_by="answers_are_replicas")
def on_answer(self, source, reply):
    self.replies[source, len(self.replies)] = reply
    if len(self.replies) == self.r:
        self.go_on(max(self.replies.values(), key=lambda reply: reply.tag))


@answer("5.2", misconception="the newest I ever heard of is the newest", rejected_by="reads_are_apart")
def on_answer(self, source, reply):
    self.replies[source] = reply
    self.newest = max(getattr(self, "newest", reply), reply, key=lambda reply: reply.tag)
    if len(self.replies) == self.r:
        self.go_on(self.newest)


@answer("5.2", misconception="what has been counted can go", rejected_by="reads_are_apart")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        newest = max(self.replies.values(), key=lambda reply: reply.tag)
        self.replies.clear()
        self.go_on(newest)


@answer("5.2", misconception="of equal numbers, the greater value is newer", rejected_by="read_takes_the_newest")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(max(self.replies.values(), key=lambda reply: (reply.tag[0], reply.value or "")))


@answer("5.2", misconception="an empty text is no value", rejected_by="read_takes_the_newest")
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        self.go_on(max((r for r in self.replies.values() if r.value), key=lambda r: r.tag, default=reply))


@answer(
    "5.2",
    misconception="whoever has answered is forgotten when R have, and not when the read is given up",
    rejected_by="reads_are_apart",
)
def on_answer(self, source, reply):
    if not hasattr(self, "answers"):
        self.answers = {}
    self.replies[source] = self.answers[source] = reply
    if len(self.answers) >= self.r:
        newest = max(self.answers.values(), key=lambda one: one.tag)
        self.answers = {}
        self.go_on(newest)


# -- 5.3 -------------------------------------------------------------------------------------------


@answer("5.3", misconception="the highest number is good enough", rejected_by="tag_outbids")
def choose_tag(self, known):
    return max(number for number, _ in known), self.id


@answer("5.3", misconception="how many there are says how many were written", rejected_by="tag_outbids")
def choose_tag(self, known):
    return len(known) + 1, self.id


@answer("5.3", misconception="numbers compare as text", rejected_by="tag_outbids")
def choose_tag(self, known):
    return int(max(str(number) for number, _ in known)) + 1, self.id


@answer("5.3", misconception="one continues the tag of another", rejected_by="tags_differ_by_writer")
def choose_tag(self, known):
    number, writer = max(known)
    return number + 1, writer


@answer("5.3", misconception="the number alone is the tag", rejected_by="tags_differ_by_writer")
def choose_tag(self, known):
    return max(number for number, _ in known) + 1, ""


@answer("5.3", misconception="what I wrote myself, the replicas will tell me", rejected_by="tag_outbids_its_own")
def choose_tag(self, known):
    return max(number for number, _ in known[1:]) + 1, self.id


@answer("5.3", misconception="my own count is enough", rejected_by="tag_outbids")
def choose_tag(self, known):
    return self.last[0] + 1, self.id


@answer("5.3", misconception="of equal numbers a higher id is enough", rejected_by="tag_outbids")
def choose_tag(self, known):
    number, writer = max(known)
    return number + (not number or writer >= self.id), self.id


@answer(
    "5.3",
    misconception="asked once, it can count by itself from then on",
    rejected_by="tag_outbids",
)
def choose_tag(self, known):
    if not hasattr(self, "mine"):
        self.mine = max(number for number, _ in known)
    self.mine += 1
    return self.mine, self.id


# -- 5.4 -------------------------------------------------------------------------------------------


@answer("5.4", misconception="to be safe, tell everybody", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    self.broadcast(Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="a repair is a write of mine", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag:
            self.send(replica, Update(REPAIR, (newest.tag[0] + 1, self.id), newest.value))


@answer("5.4", misconception="one laggard is enough", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    oldest = min(self.replies, key=lambda replica: self.replies[replica].tag)
    if self.replies[oldest].tag < newest.tag:
        self.send(oldest, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="equal numbers are equally new", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.tag[0] < newest.tag[0]:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="who comes late is not repaired", rejected_by="repair_of_latecomers")
def repair(self):
    if len(self.replies) > self.r:
        return
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="a repair belongs to the read's phase", rejected_by="repair_is_nobodys_phase")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag:
            self.send(replica, Update(self.phase + 1, newest.tag, newest.value))


@answer("5.4", misconception="who has the same text is up to date", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.value != newest.value:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="who was repaired once is up to date", rejected_by="repair_of_latecomers")
def repair(self):
    if getattr(self, "repaired_in", None) != self.phase:
        self.repaired_in, self.repaired = self.phase, set()
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag and replica not in self.repaired:
            self.repaired.add(replica)
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="an empty text need not be repaired", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    for replica, reply in self.replies.items():
        if newest.value and reply.tag < newest.tag:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="what I wrote myself needs no repair", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag and newest.tag[1] != self.id:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer("5.4", misconception="who was sent the text once has it", rejected_by="repair_brings_up_to_date")
def repair(self):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    done = self.__dict__.setdefault("done", set())
    for replica, reply in self.replies.items():
        if reply.tag < newest.tag and (replica, newest.value) not in done:
            done.add((replica, newest.value))
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


# -- 5.5 -------------------------------------------------------------------------------------------


@answer("5.5", misconception="R + W = N is enough", rejected_by="quorums_meet")
def choose_quorums(n, reads_survive, writes_survive):
    r, w = n - reads_survive, n - writes_survive
    return (r, w) if r + w >= n else None


@answer("5.5", misconception="what can be had is always fresh", rejected_by="quorums_meet")
def choose_quorums(n, reads_survive, writes_survive):
    return n - reads_survive, n - writes_survive


@answer("5.5", misconception="two majorities are always the answer", rejected_by="quorums_survive")
def choose_quorums(n, reads_survive, writes_survive):
    return n // 2 + 1, n // 2 + 1


@answer("5.5", misconception="to survive f failures, wait for f + 1", rejected_by="quorums_meet")
def choose_quorums(n, reads_survive, writes_survive):
    return (reads_survive + 1, writes_survive + 1) if reads_survive + writes_survive < n else None


@answer("5.5", misconception="reading from one is what everybody wants", rejected_by="quorums_survive")
def choose_quorums(n, reads_survive, writes_survive):
    return (1, n) if reads_survive + writes_survive < n else None


@answer("5.5", misconception="a demand that is hard to meet cannot be met", rejected_by="quorums_survive")
def choose_quorums(n, reads_survive, writes_survive):
    r, w = n - reads_survive, n - writes_survive
    return (r, w) if r + w > n and 2 * w > n else None


@answer(
    "5.1",
    misconception="a write waits for the larger of R and W",
    rejected_by="write_waits_for_w",
)
def on_confirmed(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == max(self.r, self.w):
        self.end()


@answer(
    "5.2",
    misconception="a read waits for the larger of R and W",
    rejected_by="read_waits_for_r",
)
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == max(self.r, self.w):
        self.go_on(max(self.replies.values(), key=lambda reply: reply.tag))


@answer(
    "5.2",
    misconception="only the first and the last reply are compared",
    rejected_by="read_takes_the_newest",
)
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) == self.r:
        first = next(iter(self.replies.values()))
        self.go_on(reply if reply.tag > first.tag else first)


@answer(
    "5.3",
    misconception="a query has at most two replies",
    rejected_by="tag_outbids",
)
def choose_tag(self, known):
    return max(number for number, _ in known[:3]) + 1, self.id


@answer(
    "5.4",
    misconception="repairs stop once a majority is up to date",
    rejected_by="repair_of_latecomers",
)
def repair(self):
    newest = max(self.replies.values(), key=lambda reply: reply.tag)
    stale = [replica for replica, reply in self.replies.items() if reply.tag < newest.tag]
    if len(self.replies) - len(stale) < 3:
        for replica in stale:
            self.send(replica, Update(REPAIR, newest.tag, newest.value))


@answer(
    "5.2",
    misconception="between equal numbers, the more common tag wins",
    rejected_by="read_takes_the_newest",
)
def on_answer(self, source, reply):
    self.replies[source] = reply
    if len(self.replies) >= self.r:
        tags = [r.tag for r in self.replies.values()]
        self.go_on(max(self.replies.values(), key=lambda r: (r.tag[0], tags.count(r.tag), r.tag[1])))


@answer(
    "5.2",
    misconception="the newest reply needs no reset after a timeout",
    rejected_by="reads_are_apart",
)
def on_answer(self, source, reply):
    self.replies[source] = reply
    best = getattr(self, "best", None)
    self.best = reply if best is None or reply.tag > best.tag else best
    if len(self.replies) >= self.r:
        best, self.best = self.best, None
        self.go_on(best)


@answer(
    "5.3",
    misconception="a retry of the same value may reuse its tag",
    rejected_by="tag_outbids_its_own",
)
def choose_tag(self, known):
    again = getattr(self, "last_value", None) == self.pending.value and max(known[1:]) < self.last
    self.last_value = self.pending.value
    return self.last if again else (max(known)[0] + 1, self.id)


@answer(
    "5.3",
    misconception="a write that finds its own last tag with the same value may reuse it",
    rejected_by="tag_outbids_its_own",
)
def choose_tag(self, known):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    if (newest.tag, newest.value) == (self.last, self.pending.value):
        return self.last
    return max(known)[0] + 1, self.id


@answer(
    "5.3",
    misconception="replies that agree prove that no write is unfinished",
    rejected_by="tag_outbids_its_own",
)
def choose_tag(self, known):
    tags = {r.tag for r in self.replies.values()}
    return max(tags if len(tags) == 1 < len(self.replies) else known)[0] + 1, self.id


@answer(
    "5.3",
    misconception="replies that already have the value need not be exceeded",
    rejected_by="tag_outbids_its_own",
)
def choose_tag(self, known):
    return max([self.last, *(r.tag for r in self.replies.values() if r.value != self.pending.value)])[0] + 1, self.id


@answer(
    "5.3",
    misconception="each value keeps its tag until a query finds a higher one",
    rejected_by="tag_outbids_its_own",
)
def choose_tag(self, known):
    tags = self.__dict__.setdefault("tags", {})
    if tags.get(self.pending.value, NO_TAG) <= max(known[1:]):
        tags[self.pending.value] = max(known)[0] + 1, self.id
    return tags[self.pending.value]


@answer(
    "5.3",
    misconception="a write of the newest value may reuse its number",
    rejected_by="tag_outbids_its_own",
)
def choose_tag(self, known):
    newest = max(self.replies.values(), key=lambda r: r.tag)
    same = newest.value == self.pending.value and newest.tag > self.last
    return max(known)[0] + (not same), self.id


edit(
    "5.1",
    misconception="completing the operation is all that self.end() does",
    rejected_by="write_waits_for_w",
    replace=[("self.end()", "self.complete(self.pending)")],
)
