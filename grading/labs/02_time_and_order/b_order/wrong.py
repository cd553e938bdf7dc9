"""Lab 02, part order: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 2.5 -------------------------------------------------------------------------------------------


@answer(
    "2.5",
    misconception="the order of each author is enough",
    rejected_by="author_had_read",
)
def may_deliver(self, post):
    author = self.members.index(post.author)
    return post.clock[author] == self.count[author] + 1


@answer(
    "2.5",
    misconception="newer than what I have is enough",
    rejected_by="author_by_author",
)
def may_deliver(self, post):
    author = self.members.index(post.author)
    others = [place for place in range(len(self.members)) if place != author]
    return post.clock[author] > self.count[author] and all(post.clock[p] <= self.count[p] for p in others)


@answer("2.5", misconception="a copy does no harm", rejected_by="author_by_author")
def may_deliver(self, post):
    author = self.members.index(post.author)
    return all(
        theirs <= mine + (place == author) for place, (theirs, mine) in enumerate(zip(post.clock, self.count))
    )


@answer(
    "2.5",
    misconception="reader and author must have read the same",
    rejected_by="reader_knows_more",
)
def may_deliver(self, post):
    author = self.members.index(post.author)
    return all(
        theirs == mine + (place == author) for place, (theirs, mine) in enumerate(zip(post.clock, self.count))
    )


@answer(
    "2.5",
    misconception="the sum tells how many are missing",
    rejected_by="reader_knows_more",
)
def may_deliver(self, post):
    return sum(post.clock) == sum(self.count) + 1


@answer("2.5", misconception="what I know is all there is", rejected_by="author_had_read")
def may_deliver(self, post):
    author = self.members.index(post.author)
    return post.clock[author] == self.count[author] + 1 and post.clock[self.place] <= self.count[self.place]


@answer(
    "2.5",
    misconception="at least as much, the wrong way round",
    rejected_by=("author_had_read", "reader_knows_more"),
)
def may_deliver(self, post):
    author = self.members.index(post.author)
    others = [place for place in range(len(self.members)) if place != author]
    return post.clock[author] == self.count[author] + 1 and all(
        post.clock[p] >= self.count[p] for p in others
    )


@answer("2.5", misconception="as many as the author had read are enough", rejected_by="author_had_read")
def may_deliver(self, post):
    author = self.members.index(post.author)
    return post.clock[author] == self.count[author] + 1 and sum(post.clock) <= sum(self.count) + 1


@answer("2.5", misconception="who has read something of everybody misses nothing", rejected_by="author_had_read")
def may_deliver(self, post):
    author = self.members.index(post.author)
    others = [p for p in range(len(self.members)) if p != author and post.clock[p]]
    return post.clock[author] == self.count[author] + 1 and all(self.count[p] for p in others)


# -- 2.6 -------------------------------------------------------------------------------------------


@answer(
    "2.6",
    misconception="one pass through the queue",
    rejected_by="chain_in_any_order",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    self.held.append(post)
    for one in list(self.held):
        if self.may_deliver(one):
            self.held.remove(one)
            self.deliver(one)


@answer(
    "2.6",
    misconception="the queue is asked once, after a delivery",
    rejected_by="chain_in_any_order",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    if not self.may_deliver(post):
        self.held.append(post)
        return
    self.deliver(post)
    ready = [one for one in self.held if self.may_deliver(one)]
    for one in ready:
        self.held.remove(one)
        self.deliver(one)


@answer(
    "2.6",
    misconception="all that may be read now may still be read after the first",
    rejected_by="chain_in_any_order",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    self.held.append(post)
    if self.may_deliver(post):
        for one in sorted(self.held, key=lambda one: one.text):
            self.held.remove(one)
            self.deliver(one)


@answer(
    "2.6",
    misconception="what comes too early is lost",
    rejected_by="chain_in_any_order",
)
def on_post(self, post):
    if self.may_deliver(post):
        self.deliver(post)


@answer(
    "2.6",
    misconception="the queue is for what came before this",
    rejected_by="no_needless_waiting",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])
    self.held.append(post)


@answer(
    "2.6", misconception="a copy waits beside its original", rejected_by="copies_are_dropped"
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author]:
        return
    self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.6", misconception="a copy of what was read can wait", rejected_by="copies_are_dropped"
)
def on_post(self, post):
    if post not in self.held:
        self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.6",
    misconception="what was read may stay in the queue",
    rejected_by="copies_are_dropped",
)
def on_post(self, post):
    if post not in self.held:
        self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.deliver(ready[0])


@answer(
    "2.6",
    misconception="whatever waits has waited long enough",
    rejected_by="causal_in_any_order",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one) or len(self.held) > 2]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.6",
    misconception="the oldest goes first, and the others wait for it",
    rejected_by="causal_reads_all",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    self.held.append(post)
    while self.held and self.may_deliver(self.held[0]):
        self.deliver(self.held.pop(0))


@answer(
    "2.6",
    misconception="the same words are the same post",
    rejected_by="copies_are_dropped",
)
def on_post(self, post):
    if post.text in self.feed or post.text in [one.text for one in self.held]:
        return
    self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.6",
    misconception="nobody writes the same words twice",
    rejected_by="copies_are_dropped",
)
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author]:
        return
    if any((one.author, one.text) == (post.author, post.text) for one in self.held):
        return
    self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.6",
    misconception="a handler can wait until the missing post is there",
    rejected_by="chain_in_any_order",
)
def on_post(self, post):
    self.held.append(post)
    while self.held:
        if self.may_deliver(self.held[0]):
            self.deliver(self.held.pop(0))


# -- 2.7 -------------------------------------------------------------------------------------------


@answer("2.7", misconception="first come, first served", rejected_by="by_time_and_author")
def next_stable(self):
    if self.queue and all(time >= self.queue[0].time for time in self.heard.values()):
        return self.queue[0]
    return None


@answer("2.7", misconception="the time is the whole order", rejected_by="by_time_and_author")
def next_stable(self):
    head = min(self.queue, key=lambda request: request.time, default=None)
    if head and all(time >= head.time for time in self.heard.values()):
        return head
    return None


@answer("2.7", misconception="whatever is stable may be read", rejected_by="by_time_and_author")
def next_stable(self):
    for request in self.queue:
        if all(time >= request.time for time in self.heard.values()):
            return request
    return None


@answer("2.7", misconception="texts decide between equal times", rejected_by="by_time_and_author")
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.text), default=None)
    if head and all(time >= head.time for time in self.heard.values()):
        return head
    return None


@answer(
    "2.7",
    misconception="the smallest that I have is the smallest there is",
    rejected_by="waits_for_all",
)
def next_stable(self):
    return min(self.queue, key=lambda request: (request.time, request.author), default=None)


@answer(
    "2.7",
    misconception="somebody has heard of it",
    rejected_by=("waits_for_all", "not_for_ever"),
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if head and any(time > head.time for time in self.heard.values()):
        return head
    return None


@answer(
    "2.7",
    misconception="a majority is enough",
    rejected_by="waits_for_all",
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if head is None:
        return None
    acks = [time for time in self.heard.values() if time >= head.time]
    return head if 1 + len(acks) > len(self.members) // 2 else None


@answer(
    "2.7",
    misconception="heard at all is heard",
    rejected_by="waits_for_all",
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if head and all(self.heard.values()):
        return head
    return None


@answer(
    "2.7",
    misconception="my own clock is past it",
    rejected_by="waits_for_all",
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    return head if head and self.time > head.time + 1 else None


@answer("2.7", misconception="its author must acknowledge, too", rejected_by="not_for_ever")
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if head and all(time > head.time for time in self.heard.values()):
        return head
    return None


@answer("2.7", misconception="there is always a head", rejected_by="not_for_ever")
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author))
    if all(time >= head.time for time in self.heard.values()):
        return head
    return None


@answer(
    "2.7",
    misconception="one step too early does not matter",
    rejected_by="total_in_any_order",
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if head and all(time >= head.time - 1 for time in self.heard.values()):
        return head
    return None


@answer(
    "2.7",
    misconception="my own posts need not wait",
    rejected_by="total_in_any_order",
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if head is None:
        return None
    is_stable = head.author == self.id or all(time >= head.time for time in self.heard.values())
    return head if is_stable else None


@answer(
    "2.7",
    misconception="a stable one can wait for the next",
    rejected_by="total_reads_all",
)
def next_stable(self):
    head = min(self.queue, key=lambda request: (request.time, request.author), default=None)
    if len(self.queue) > 1 and all(time >= head.time for time in self.heard.values()):
        return head
    return None


@answer("2.7", misconception="one step behind is near enough", rejected_by="waits_for_all")
def next_stable(self):
    if not self.queue:
        return None
    head = min(self.queue, key=lambda r: (r.time, r.author))
    return head if all(time >= head.time - 1 for time in self.heard.values()) else None


@answer(
    "2.7",
    misconception="who was first once stays first",
    rejected_by="by_time_and_author",
)
def next_stable(self):
    if not self.queue:
        return None
    if getattr(self, "head", None) not in self.queue:
        self.head = min(self.queue, key=lambda request: (request.time, request.author))
    return self.head if all(time >= self.head.time for time in self.heard.values()) else None


# -- 2.8 -------------------------------------------------------------------------------------------


@answer(
    "2.8",
    misconception="a balance is what one began with",
    rejected_by="records_its_balance",
)
def begin_snapshot(self):
    self.recorded = BALANCE
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="a marker is a message like any other",
    rejected_by="sends_markers_first",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.broadcast(Marker())


@answer(
    "2.8",
    misconception="one marker, which goes round",
    rejected_by="sends_markers_first",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell(self.peers[0], Marker())


@answer(
    "2.8",
    misconception="recording needs no markers",
    rejected_by="sends_markers_first",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}


@answer(
    "2.8",
    misconception="to be safe, two markers",
    rejected_by="sends_markers_first",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="channels open when their marker comes",
    rejected_by="opens_all_channels",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set()
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="one list for all channels",
    rejected_by="consistent_in_any_order",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = dict.fromkeys(self.peers, [])
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="no money, no record",
    rejected_by="records_its_balance",
)
def begin_snapshot(self):
    self.recorded = self.balance or None
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="dict.fromkeys gives each peer an empty list",
    rejected_by="opens_all_channels",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = dict.fromkeys(self.peers, [])
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="self.peers is as good as a set of them",
    rejected_by="opens_all_channels",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = self.peers
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())


# -- 2.9 -------------------------------------------------------------------------------------------


@answer(
    "2.9",
    misconception="each marker is a new beginning",
    rejected_by="later_markers_end",
)
def on_marker(self, source):
    self.begin_snapshot()
    self.open.discard(source)


@answer(
    "2.9",
    misconception="only the auditor begins",
    rejected_by="first_marker_begins",
)
def on_marker(self, source):
    self.open.discard(source)


@answer(
    "2.9",
    misconception="the first marker opens, the second closes",
    rejected_by="first_marker_begins",
)
def on_marker(self, source):
    if self.recorded is None:
        self.begin_snapshot()
    else:
        self.open.discard(source)


@answer(
    "2.9",
    misconception="who sent the marker needs none",
    rejected_by="first_marker_begins",
)
def on_marker(self, source):
    if self.recorded is None:
        self.recorded = self.balance
        self.open = set(self.peers)
        self.channels = {peer: [] for peer in self.peers}
        for peer in self.peers:
            if peer != source:
                self.tell(peer, Marker())
    self.open.discard(source)


@answer(
    "2.9",
    misconception="one marker ends all channels",
    rejected_by="later_markers_end",
)
def on_marker(self, source):
    if self.recorded is None:
        self.begin_snapshot()
        self.open.discard(source)
    else:
        self.open.clear()


@answer(
    "2.9",
    misconception="a marker is answered by a marker",
    rejected_by="later_markers_end",
)
def on_marker(self, source):
    if self.recorded is None:
        self.begin_snapshot()
    else:
        self.tell(source, Marker())
    self.open.discard(source)


@answer("2.9", misconception="nothing is None", rejected_by="empty_branch_begins_once")
def on_marker(self, source):
    if not self.recorded:
        self.begin_snapshot()
    self.open.discard(source)


@answer(
    "2.9",
    misconception="begin when all markers are there",
    rejected_by="first_marker_begins",
)
def on_marker(self, source):
    self.channels.setdefault(source, [])
    if self.recorded is None and len(self.channels) == len(self.peers):
        self.begin_snapshot()
    self.open.discard(source)


@answer(
    "2.9",
    misconception="the balance is what it is at the end",
    rejected_by="later_markers_end",
)
def on_marker(self, source):
    if self.recorded is None:
        self.begin_snapshot()
    self.open.discard(source)
    if not self.open:
        self.recorded = self.balance


# -- 2.10 ------------------------------------------------------------------------------------------


@answer(
    "2.10",
    misconception="everything after the record is under way",
    rejected_by="records_nothing_else",
)
def note_transfer(self, source, amount):
    if self.recorded is not None:
        self.channels[source].append(amount)


@answer(
    "2.10",
    misconception="everything counts",
    rejected_by="records_nothing_else",
)
def note_transfer(self, source, amount):
    self.channels.setdefault(source, []).append(amount)


@answer(
    "2.10",
    misconception="a channel holds one amount",
    rejected_by="records_channels",
)
def note_transfer(self, source, amount):
    if source in self.open:
        self.channels[source] = [amount]


@answer(
    "2.10",
    misconception="the same amount is the same transfer",
    rejected_by="records_channels",
)
def note_transfer(self, source, amount):
    if source in self.open and amount not in self.channels[source]:
        self.channels[source].append(amount)


@answer(
    "2.10",
    misconception="what arrives belongs to the balance",
    rejected_by="records_channels",
)
def note_transfer(self, source, amount):
    if source in self.open:
        self.recorded += amount


@answer(
    "2.10",
    misconception="the money must still be credited",
    rejected_by="records_channels",
)
def note_transfer(self, source, amount):
    self.balance += amount
    if source in self.open:
        self.channels[source].append(amount)


@answer(
    "2.10",
    misconception="recording goes on while any channel is open",
    rejected_by="snapshot_has_all_the_money",
)
def note_transfer(self, source, amount):
    if self.open:
        self.channels[source].append(amount)


@answer(
    "2.10",
    misconception="large transfers cannot be under way",
    rejected_by="consistent_in_any_order",
)
def note_transfer(self, source, amount):
    if source in self.open and amount <= 30:
        self.channels[source].append(amount)


@answer(
    "2.10",
    misconception="a branch that recorded 0 has not begun",
    rejected_by="records_channels",
)
def note_transfer(self, source, amount):
    if self.recorded and source in self.open:
        self.channels[source].append(amount)


@answer(
    "2.10",
    misconception="what is on the channel is not in the balance",
    rejected_by="records_channels",
)
def note_transfer(self, source, amount):
    if source in self.open:
        self.balance -= amount
        self.channels[source].append(amount)


# -- other sizes, boundaries, and state that outlives an operation ----------------------------------


@answer("2.5", misconception="a post with a known text is a duplicate", rejected_by="author_by_author")
def may_deliver(self, post):
    author = self.members.index(post.author)
    others = [place for place in range(len(self.members)) if place != author]
    is_next = post.clock[author] == self.count[author] + 1
    return post.text not in self.feed and is_next and all(post.clock[i] <= self.count[i] for i in others)


@answer("2.5", misconception="the receiver may be at most two posts ahead", rejected_by="author_by_author")
def may_deliver(self, post):
    author = self.members.index(post.author)
    others = [place for place in range(len(self.members)) if place != author]
    is_next = post.clock[author] == self.count[author] + 1
    return is_next and all(0 <= self.count[i] - post.clock[i] <= 2 for i in others)


@answer("2.6", misconception="one pass per member empties the queue", rejected_by="copies_are_dropped")
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    self.held.append(post)
    for _ in self.members:
        for one in list(self.held):
            if self.may_deliver(one):
                self.held.remove(one)
                self.deliver(one)


@answer("2.6", misconception="the sum of its clock identifies a held post", rejected_by="copies_are_dropped")
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or sum(post.clock) in [sum(one.clock) for one in self.held]:
        return
    self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer("2.6", misconception="the hold-back queue is bounded", rejected_by="copies_are_dropped")
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] <= self.count[author] or post in self.held:
        return
    self.held = [*self.held[-7:], post]
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer("2.7", misconception="authors are ordered by their number", rejected_by="by_time_and_author")
def next_stable(self):
    if not self.queue:
        return None
    head = min(self.queue, key=lambda request: (request.time, len(request.author), request.author))
    return head if all(time >= head.time for time in self.heard.values()) else None


@answer("2.7", misconception="three peers are enough", rejected_by="waits_for_all")
def next_stable(self):
    if not self.queue:
        return None
    head = min(self.queue, key=lambda request: (request.time, request.author))
    return head if sum(time >= head.time for time in self.heard.values()) >= min(3, len(self.peers)) else None


@answer("2.9", misconception="a closed channel's list is no longer needed", rejected_by="later_markers_end")
def on_marker(self, source):
    if self.recorded is None:
        self.begin_snapshot()
    self.open.discard(source)
    self.channels[source] = []


@answer("2.10", misconception="the newest transfer comes first", rejected_by="records_nothing_else")
def note_transfer(self, source, amount):
    if source in self.open:
        self.channels[source].insert(0, amount)


@answer(
    "2.10",
    misconception="a transfer is recorded on every open channel",
    rejected_by="records_nothing_else",
)
def note_transfer(self, source, amount):
    if source in self.open:
        for peer in self.open:
            self.channels[peer].append(amount)


@answer("2.6", misconception="the hold-back queue needs at most 100 posts", rejected_by="copies_are_dropped")
def on_post(self, post):
    author = self.members.index(post.author)
    if post.clock[author] > self.count[author] and post not in self.held:
        self.held = [*self.held, post][-100:]
    while ready := next(filter(self.may_deliver, self.held), None):
        self.held.remove(ready)
        self.deliver(ready)


@answer(
    "2.10",
    misconception="skips a transfer if the channel's marker already waits in the FIFO buffer",
    rejected_by="records_nothing_else",
)
def note_transfer(self, source, amount):
    waiting = any(peer == source and isinstance(m, Marker) for (peer, _), m in self.early.items())
    if source in self.open and not waiting:
        self.channels[source].append(amount)


@answer(
    "2.6",
    misconception="identifies a held post by its own sequence number and text, without the author",
    rejected_by="copies_are_dropped",
)
def on_post(self, post):
    key = lambda p: (p.clock[self.members.index(p.author)], p.text)
    if key(post)[0] > self.count[self.members.index(post.author)] and (self.may_deliver(post) or key(post) not in map(key, self.held)):
        self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.8",
    misconception="adds transfers that wait in the FIFO buffer to the recorded balance",
    rejected_by="records_its_balance",
)
def begin_snapshot(self):
    self.recorded = self.balance + sum(getattr(m, "amount", 0) for m in self.early.values())
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())


@answer(
    "2.6",
    misconception="the largest entry of a vector is the post's sequence number",
    rejected_by="copies_are_dropped",
)
def on_post(self, post):
    key = lambda p: (p.author, max(p.clock), p.text)
    seq = lambda p: p.clock[self.members.index(p.author)]
    if seq(post) > self.count[self.members.index(post.author)] and (self.may_deliver(post) or key(post) not in map(key, self.held)):
        self.held.append(post)
    while ready := [one for one in self.held if self.may_deliver(one)]:
        self.held.remove(ready[0])
        self.deliver(ready[0])


@answer(
    "2.8",
    misconception="a snapshot discards messages that arrived early",
    rejected_by="records_its_balance",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.early.clear()
    self.tell_all(Marker())


@answer(
    "2.8",
    misconception="only channels that have carried a message are recorded",
    rejected_by="records_its_balance",
)
def begin_snapshot(self):
    self.recorded = self.balance
    self.open = {p for p in self.peers if self.taken[p]} or set(self.peers)
    self.channels = {peer: [] for peer in self.peers}
    self.tell_all(Marker())
