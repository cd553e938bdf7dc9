"""Lab 10, part `snapshots`: right answers, written differently from the course's."""

from grading.authoring.answers import answer

# -- loops, and the snapshot's own words -----------------------------------------------------------


@answer("10.9", variant="loops")
def state(self):
    sessions = []
    for client in sorted(self.sessions):
        number, result = self.sessions[client]
        sessions.append((client, number, result))
    return dict(sessions=tuple(sessions), data=tuple((key, self.data[key]) for key in sorted(self.data)))


@answer("10.10", variant="loops")
def restore(self, state):
    self.data.clear()
    self.data.update(state["data"])
    self.sessions.clear()
    for client, number, result in state["sessions"]:
        self.sessions[client] = number, result


@answer("10.11", variant="loops")
def is_due(self):
    size = 0
    for index, entry in enumerate(self.log, self.snapshot.last_included_index + 1):
        if index <= self.last_applied:
            size += size_of(entry)
    if size <= LOG_BYTES:
        return False
    return size > GROWTH * size_of(self.snapshot)


@answer("10.12", variant="loops")
def answer_skipped(self):
    later = {}
    for index, (client, number) in self.waiting.items():
        if index > self.snapshot.last_included_index:
            later[index] = client, number
        elif client in self.sessions and self.sessions[client][0] == number:
            self.send(client, Reply(number, True, self.sessions[client][1], self.leader_id))
        else:
            self.send(client, Reply(number, False, None, self.leader_id))
    self.waiting = later


# -- helpers, and pairs that stay pairs ------------------------------------------------------------


def line_of(item):
    """A client and its pair, as one line of the table."""
    client, (number, result) = item
    return client, number, result


def outcome(store, client, number):
    """What the table says about this call: (done, result)."""
    last = store.sessions.get(client)
    return (True, last[1]) if last is not None and last[0] == number else (False, None)


@answer("10.9", variant="helpers")
def state(self):
    return {"data": (*self.data.items(),), "sessions": (*map(line_of, self.sessions.items()),)}


@answer("10.10", variant="helpers")
def restore(self, state):
    new = {pair[0]: pair[1] for pair in state["data"]}
    table = {line[0]: line[1:] for line in state["sessions"]}
    self.data, self.sessions, self.restored = new, table, True


@answer("10.11", variant="helpers")
def is_due(self):
    waits = len(self.entries_from(self.last_applied + 1))
    done = self.log[: len(self.log) - waits]
    enough = [size_of(done) > LOG_BYTES, size_of(done) > GROWTH * size_of(self.snapshot)]
    return all(enough)


@answer("10.12", variant="helpers")
def answer_skipped(self):
    for index in sorted(self.waiting):
        if index > self.last_applied:
            break
        client, number = self.waiting.pop(index)
        self.send(client, Reply(number, *outcome(self, client, number), self.leader_id))


# -- merged into what is there: nothing is ever deleted, so it comes to the same ---------------------


@answer("10.10", variant="merged")
def restore(self, state):
    self.data.update(dict(state["data"]))
    self.sessions.update((client, (number, result)) for client, number, result in state["sessions"])


@answer("10.11", variant="merged")
def is_due(self):
    first = self.snapshot.last_included_index
    cut = [self.log[n] for n in range(len(self.log)) if first + n < self.last_applied]
    return not size_of(tuple(cut)) <= max(LOG_BYTES, size_of(self.snapshot) * GROWTH)


@answer("10.12", variant="merged")
def answer_skipped(self):
    skipped = [one for one in self.waiting.items() if one[0] <= self.last_applied]
    for index, (client, number) in skipped:
        del self.waiting[index]
        match self.sessions.get(client):
            case (last, result) if last == number:
                self.send(client, Reply(number, True, result, self.leader_id))
            case _:
                self.refuse(client, number)


@answer("10.12", variant="rebuilds a command from the session, and reuses exercise 10.2")
def answer_skipped(self):
    while self.waiting and (index := min(self.waiting)) <= self.last_applied:
        client = self.waiting[index][0]
        number, result = self.sessions.get(client, (0, None))
        self.answer(index, (client, number, "get", "", None), result)
