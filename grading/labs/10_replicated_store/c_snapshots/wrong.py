"""Lab 10, part `snapshots`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer, edit

# -- 10.9 --------------------------------------------------------------------------------------


@answer(
    "10.9",
    misconception="the store is its data",
    rejected_by="keeps_the_sessions",
)
def state(self):
    return {"data": tuple(self.data.items()), "sessions": ()}


@answer(
    "10.9",
    misconception="to know the number is enough",
    rejected_by="keeps_the_sessions",
)
def state(self):
    sessions = tuple((client, number, None) for client, (number, _) in self.sessions.items())
    return {"data": tuple(self.data.items()), "sessions": sessions}


@answer(
    "10.9",
    misconception="only who waits has to be remembered",
    rejected_by="keeps_the_sessions",
)
def state(self):
    waits = {client for client, _ in self.waiting.values()}
    sessions = tuple((client, *pair) for client, pair in self.sessions.items() if client in waits)
    return {"data": tuple(self.data.items()), "sessions": sessions}


@answer(
    "10.9",
    misconception="what came to nothing need not be kept",
    rejected_by="keeps_the_sessions",
)
def state(self):
    sessions = tuple((client, *pair) for client, pair in self.sessions.items() if pair[1] is not None)
    return {"data": tuple(self.data.items()), "sessions": sessions}


@answer(
    "10.9",
    misconception="a snapshot has what changed since the last one",
    rejected_by="changes_nothing",
)
def state(self):
    before = dict(dict(self.snapshot.book).get("data", ()))
    changed = tuple((key, value) for key, value in self.data.items() if before.get(key) != value)
    return {"data": changed, "sessions": tuple((client, *pair) for client, pair in self.sessions.items())}


@answer(
    "10.9",
    misconception="what is in the snapshot need not be in memory",
    rejected_by="changes_nothing",
)
def state(self):
    sessions = tuple((client, *pair) for client, pair in self.sessions.items())
    self.sessions = {}
    return {"data": tuple(self.data.items()), "sessions": sessions}


@answer(
    "10.9",
    misconception="a table has a line for each command",
    rejected_by="snapshot_size",
)
def state(self):
    before = dict(self.snapshot.book).get("sessions", ())
    more = tuple((client, number, None) for client, number, *_ in (entry.command for entry in self.log))
    last = tuple((client, *pair) for client, pair in self.sessions.items())
    return {"data": tuple(self.data.items()), "sessions": (*before, *more, *last)}


# -- 10.10 -------------------------------------------------------------------------------------


@answer(
    "10.10",
    misconception="after a crash, clients begin new sessions",
    rejected_by=("boots_from_a_snapshot", "copies_do_not_come_back"),
)
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {}


@answer(
    "10.10",
    misconception="the numbers come back, the results do not matter",
    rejected_by=("boots_from_a_snapshot", "copies_do_not_come_back"),
)
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number, None) for client, number, _ in state["sessions"]}


@answer(
    "10.10",
    misconception="the next number is what to keep",
    rejected_by=("boots_from_a_snapshot", "copies_do_not_come_back"),
)
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number + 1, result) for client, number, result in state["sessions"]}


@answer(
    "10.10",
    misconception="a snapshot is for nodes that have nothing",
    rejected_by="leaders_snapshot_replaces",
)
def restore(self, state):
    if not self.data:
        self.data = dict(state["data"])
        self.sessions = {client: (number, result) for client, number, result in state["sessions"]}


@answer(
    "10.10",
    misconception="what this node has is newer than what it is sent",
    rejected_by="leaders_snapshot_replaces",
)
def restore(self, state):
    self.data = dict(state["data"]) | self.data
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]} | self.sessions


# -- 10.11 -------------------------------------------------------------------------------------


@answer(
    "10.11",
    misconception="a log is as long as its entries are many",
    rejected_by="by_bytes",
)
def is_due(self):
    return self.last_applied - self.snapshot.last_included_index >= 8


@answer(
    "10.11",
    misconception="one size fits all stores",
    rejected_by="by_growth",
)
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return size_of(self.log[:applied]) > LOG_BYTES


@answer("10.11", misconception="one of the two bounds is enough", rejected_by=("by_bytes", "by_growth"))
def is_due(self):
    applied = self.log[: self.last_applied - self.snapshot.last_included_index]
    return size_of(applied) > LOG_BYTES or size_of(applied) > GROWTH * size_of(self.snapshot)


@answer("10.11", misconception="only the ratio matters", rejected_by=("by_bytes", "small_stores"))
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return size_of(self.log[:applied]) > GROWTH * size_of(self.snapshot)


@answer(
    "10.11",
    misconception="a log may be as large as the snapshot",
    rejected_by="by_growth",
)
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return size_of(self.log[:applied]) > max(LOG_BYTES, size_of(self.snapshot))


@answer(
    "10.11",
    misconception="whatever is in the log can be cut off",
    rejected_by="only_what_is_applied",
)
def is_due(self):
    return size_of(self.log) > max(LOG_BYTES, GROWTH * size_of(self.snapshot))


@answer(
    "10.11",
    misconception="the log begins at entry 1",
    rejected_by="only_what_is_applied",
)
def is_due(self):
    return size_of(self.log[: self.last_applied]) > max(LOG_BYTES, GROWTH * size_of(self.snapshot))


@answer("10.11", misconception="what counts is how large the next snapshot will be", rejected_by="by_growth")
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return size_of(self.log[:applied]) > max(LOG_BYTES, GROWTH * size_of(tuple(self.state().items())))


@answer("10.11", misconception="of two bounds, the sum counts", rejected_by=("by_bytes", "small_stores"))
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return size_of(self.log[:applied]) > LOG_BYTES + GROWTH * size_of(self.snapshot)


# -- 10.12 -------------------------------------------------------------------------------------


@answer(
    "10.12",
    misconception="what was in the log is done",
    rejected_by="refuses_what_is_not_there",
)
def answer_skipped(self):
    for index in [index for index in self.waiting if index <= self.last_applied]:
        client, number = self.waiting.pop(index)
        _, result = self.sessions.get(client, (0, None))
        self.send(client, Reply(number, True, result, self.leader_id))


@answer(
    "10.12",
    misconception="who does not lead knows nothing",
    rejected_by="answers_from_the_table",
)
def answer_skipped(self):
    for index in [index for index in self.waiting if index <= self.last_applied]:
        self.refuse(*self.waiting.pop(index))


@answer(
    "10.12",
    misconception="a higher number means that this one was done, too",
    rejected_by="refuses_what_is_not_there",
)
def answer_skipped(self):
    for index in [index for index in self.waiting if index <= self.last_applied]:
        client, number = self.waiting.pop(index)
        last, result = self.sessions.get(client, (0, None))
        if last >= number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)


@answer(
    "10.12",
    misconception="a snapshot ends all waiting",
    rejected_by="later_ones_wait",
)
def answer_skipped(self):
    for client, number in self.waiting.values():
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)
    self.waiting = {}


@answer(
    "10.12",
    misconception="who was answered may go on waiting",
    rejected_by="later_ones_wait",
)
def answer_skipped(self):
    for index, (client, number) in self.waiting.items():
        last, result = self.sessions.get(client, (0, None))
        if index <= self.last_applied and last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        elif index <= self.last_applied:
            self.refuse(client, number)


@answer(
    "10.12",
    misconception="done is done, the result is gone with the entry",
    rejected_by="answers_from_the_table",
)
def answer_skipped(self):
    for index in [index for index in self.waiting if index <= self.last_applied]:
        client, number = self.waiting.pop(index)
        if self.sessions.get(client, (0, None))[0] == number:
            self.send(client, Reply(number, True, None, self.leader_id))
        else:
            self.refuse(client, number)


@answer(
    "10.12",
    misconception="the last entry of the snapshot is still to come",
    rejected_by="later_ones_wait",
)
def answer_skipped(self):
    for index in [index for index in self.waiting if index < self.last_applied]:
        client, number = self.waiting.pop(index)
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)


@answer(
    "10.12",
    misconception="an empty text is no result",
    rejected_by="answers_from_the_table",
)
def answer_skipped(self):
    for index in sorted(i for i in self.waiting if i <= self.last_applied):
        client, number = self.waiting.pop(index)
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, None if result == "" else result, self.leader_id))
        else:
            self.refuse(client, number)


@answer("10.9", misconception="an empty text is nothing", rejected_by="any_state")
def state(self):
    data = tuple((key, value) for key, value in self.data.items() if value)
    return {"data": data, "sessions": tuple((client, *pair) for client, pair in self.sessions.items())}


@answer(
    "10.9",
    misconception="a result that is not true need not be kept",
    rejected_by="keeps_the_sessions",
)
def state(self):
    return {"data": tuple(self.data.items()), "sessions": tuple((c, n, r or None) for c, (n, r) in self.sessions.items())}


@answer("10.11", misconception="a snapshot is as large as what is in it", rejected_by="any_sizes")
def is_due(self):
    gone = self.log[: self.last_applied - self.snapshot.last_included_index]
    return size_of(gone) > max(LOG_BYTES, GROWTH * size_of(self.snapshot.book))


@answer(
    "10.11",
    misconception="the applied entries are the last ones",
    rejected_by="only_what_is_applied",
)
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return applied > 0 and size_of(self.log[-applied:]) > max(LOG_BYTES, GROWTH * size_of(self.snapshot))


@answer(
    "10.11",
    misconception="as much is enough where more is asked for",
    rejected_by="by_bytes",
)
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    return size_of(self.log[:applied]) >= max(LOG_BYTES, GROWTH * size_of(self.snapshot))


@answer("10.11", misconception="the snapshot is measured once", rejected_by="by_growth")
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    self.size = getattr(self, "size", size_of(self.snapshot))
    return size_of(self.log[:applied]) > max(LOG_BYTES, GROWTH * self.size)


@answer(
    "10.12",
    misconception="whoever came later waits for a later entry",
    rejected_by="later_ones_wait",
)
def answer_skipped(self):
    for index in list(self.waiting):
        if index > self.last_applied:
            break
        client, number = self.waiting.pop(index)
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)


@answer(
    "10.9",
    misconception="after a snapshot nobody waits",
    rejected_by="changes_nothing",
)
def state(self):
    self.waiting = {}
    sessions = tuple((client, number, result) for client, (number, result) in self.sessions.items())
    return {"data": tuple(self.data.items()), "sessions": sessions}


@answer("10.10", misconception="a store that begins anew has nobody waiting", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]}
    self.waiting = {}


@answer(
    "10.10",
    misconception="a new state begins without anybody who waits",
    rejected_by="leaders_snapshot_replaces",
)
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]}
    self.waiting = {}


@answer(
    "10.12",
    misconception="what is in the table is answered, whichever entry is waited for",
    rejected_by="later_ones_wait",
)
def answer_skipped(self):
    for index, (client, number) in sorted(self.waiting.items()):
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            del self.waiting[index]
            self.send(client, Reply(number, True, result, self.leader_id))
        elif index <= self.last_applied:
            del self.waiting[index]
            self.refuse(client, number)


@answer(
    "10.12",
    misconception="whom a snapshot told something needs to hear no more of that call",
    rejected_by="later_ones_wait",
)
def answer_skipped(self):
    self.told = getattr(self, "told", set())
    for index in [index for index in self.waiting if index <= self.last_applied]:
        client, number = self.waiting.pop(index)
        last, result = self.sessions.get(client, (0, None))
        if (client, number) in self.told:
            continue
        self.told.add((client, number))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer("10.9", misconception="a key whose value is None is left out", rejected_by="changes_nothing")
def state(self):
    sessions = tuple((client, *pair) for client, pair in self.sessions.items())
    return {"data": tuple(pair for pair in self.data.items() if pair[1] is not None), "sessions": sessions}


@answer("10.9", misconception="the state changes only when the data does", rejected_by="changes_nothing")
def state(self):
    sessions = tuple((client, *pair) for client, pair in self.sessions.items())
    data = tuple(self.data.items())
    if not hasattr(self, "_state") or self._state["data"] != data:
        self._state = {"data": data, "sessions": sessions}
    return self._state


@answer("10.9", misconception="only the last eight sessions are saved", rejected_by="changes_nothing")
def state(self):
    sessions = tuple((client, *pair) for client, pair in self.sessions.items())[-8:]
    return {"data": tuple(self.data.items()), "sessions": sessions}


@answer("10.10", misconception="only the first snapshot is restored", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    if getattr(self, "_restored", False):
        return
    self._restored = True
    self.data = dict(state["data"])
    self.sessions = {client: (number, result)
                     for client, number, result in state["sessions"]}


@answer("10.10", misconception="equal data means equal sessions", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    if self.data and self.data == dict(state["data"]):
        return
    self.data = dict(state["data"])
    self.sessions = {client: (number, result)
                     for client, number, result in state["sessions"]}


@answer("10.10", misconception="a key whose value is None is left out", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = {key: value for key, value in state["data"] if value is not None}
    self.sessions = {client: (number, result)
                     for client, number, result in state["sessions"]}


@answer("10.11", misconception="reaching GROWTH times the snapshot is enough", rejected_by="by_growth")
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    threshold = max(LOG_BYTES, GROWTH * size_of(self.snapshot) - 1)
    return size_of(self.log[:applied]) > threshold


@answer("10.11", misconception="the threshold never falls", rejected_by="by_growth")
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    threshold = max(LOG_BYTES, GROWTH * size_of(self.snapshot))
    threshold = self._threshold = max(threshold, getattr(self, "_threshold", 0))
    return size_of(self.log[:applied]) > threshold


@answer("10.11", misconception="a snapshot that was due once stays due", rejected_by="by_growth")
def is_due(self):
    applied = self.last_applied - self.snapshot.last_included_index
    threshold = max(LOG_BYTES, GROWTH * size_of(self.snapshot))
    self._due = getattr(self, "_due", False) or size_of(self.log[:applied]) > threshold
    return self._due and applied > 0


@answer("10.12", misconception="a request that waits at two indexes gets one reply", rejected_by="later_ones_wait")
def answer_skipped(self):
    covered = [self.waiting.pop(i) for i in list(self.waiting) if i <= self.last_applied]
    for client, number in dict.fromkeys(covered):
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)


@answer("10.12", misconception="a client without a session ends the loop", rejected_by="later_ones_wait")
def answer_skipped(self):
    for index in [i for i in self.waiting if i <= self.last_applied]:
        client, number = self.waiting.pop(index)
        if client not in self.sessions:
            self.refuse(client, number)
            return
        last, result = self.sessions.get(client, (0, None))
        if last == number:
            self.send(client, Reply(number, True, result, self.leader_id))
        else:
            self.refuse(client, number)


@answer("10.10", misconception="keeps the session of a client that is waiting", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"])
    busy = {client for client, _ in self.waiting.values()}
    self.sessions = {
        c: self.sessions[c] if c in busy and c in self.sessions else (n, r) for c, n, r in state["sessions"]}


@answer("10.10", misconception="leaves out the sessions of waiting clients", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"])
    busy = {client for client, _ in self.waiting.values()}
    self.sessions = {c: (n, r) for c, n, r in state["sessions"] if c not in busy}


@answer("10.10", misconception="gives a waiting client without a session an empty one", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]}
    for client, _ in self.waiting.values():
        self.sessions.setdefault(client, (0, None))


@answer("10.10", misconception="drops waiting requests that the sessions show as executed", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]}
    self.waiting = {
        i: (c, n) for i, (c, n) in self.waiting.items()
        if i <= self.last_applied or self.sessions.get(c, (0,))[0] < n}


@answer("10.10", misconception="refuses the waiting clients, but keeps them waiting", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"])
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]}
    for index, (client, number) in self.waiting.items():
        if index > self.last_applied:
            self.refuse(client, number)


@answer("10.10", misconception="a former leader keeps its own values", rejected_by="leaders_snapshot_replaces")
def restore(self, state):
    self.data = dict(state["data"]) | (self.data if self.waiting else {})
    self.sessions = {client: (number, result) for client, number, result in state["sessions"]}


@answer("10.12", misconception="looking up a session may create it", rejected_by="refuses_what_is_not_there")
def answer_skipped(self):
    for index in [index for index in self.waiting if index <= self.last_applied]:
        client, number = self.waiting.pop(index)
        latest, result = self.sessions.setdefault(client, (0, None))
        self.send(client, Reply(number, latest == number, result if latest == number else None, self.leader_id))


edit(
    "10.12",
    misconception="a client without a session is at sequence number 1",
    rejected_by="refuses_what_is_not_there",
    replace=[("(0, None)", "(1, None)")],
)
