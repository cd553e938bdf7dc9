"""Wrong designs for challenge 23.7, each with the check that rejects it."""

from grading.authoring.answers import answer

LEASE_MS, RENEW_MS = 700, 200
UNWRITTEN = ((0, ""), None)  # (version, value)


@message
class Query:
    op: tuple
    key: str


@message
class Store:
    op: tuple
    key: str
    entry: tuple


@message
class Response:
    op: tuple
    phase: str
    body: tuple


@message
class Commit:
    key: str
    version: tuple


@message
class RenewLease:
    sent_ms: float


@message
class GrantLease:
    sent_ms: float
    table: tuple


class Reference(Node):
    """The reference design, which the answers below break in one place each."""

    # ABD with read leases. A node that holds leases from a majority has
    # every completed write: a grant carries the grantor's table, and a
    # write waits for each lease holder until its lease has expired.
    def on_start(self):
        self.nodes = sorted([self.id, *self.peers])
        self.majority = len(self.nodes) // 2 + 1
        self.table = dict(self.storage.get("table", ()))
        self.ops, self.committed, self.held = {}, {}, {}
        self.granted = dict.fromkeys(self.peers, self.now_ms + LEASE_MS)
        self.on_timer("renew")

    def has_lease(self):
        valid = sum(until > self.now_ms for until in self.held.values())
        return 1 + valid >= self.majority

    def merge(self, key, entry):
        if entry[0] > self.table.get(key, UNWRITTEN)[0]:
            self.table[key] = entry
            self.storage.save(table=tuple(self.table.items()))

    def on_timer(self, name):
        if name == "renew":
            self.broadcast(RenewLease(self.now_ms))
            self.set_timer("renew", RENEW_MS)
        elif name in self.ops:
            self.try_to_finish(name)
            if name in self.ops:
                self.transmit(name)

    def on_message(self, source, message):
        match message:
            case Request():
                op = source, message.request_id
                if self.has_lease():
                    self.execute(op, message)
                else:
                    self.begin(op, message, Query(op, message.key))
            case Query(op, key):
                entry = self.table.get(key, UNWRITTEN)
                self.send(source, Response(op, "Query", entry))
            case Store(op, key, entry):
                self.merge(key, entry)
                leases = tuple((holder, until - self.now_ms) for holder, until in self.granted.items())
                self.send(source, Response(op, "Store", leases))
            case Response(op, phase) if op in self.ops:
                if phase == type(self.ops[op][1]).__name__:
                    self.on_response(source, op, message.body)
            case Commit(key, version):
                self.committed[key] = max(version, self.committed.get(key, version))
            case RenewLease(sent_ms):
                self.granted[source] = self.now_ms + LEASE_MS
                table = tuple(self.table.items())
                self.send(source, GrantLease(sent_ms, table))
            case GrantLease(sent_ms, table):
                for key, entry in table:
                    self.merge(key, entry)
                self.held[source] = sent_ms + LEASE_MS - 1  # 1 ms for drift

    def execute(self, op, request):
        """Continue once the local table has every completed write."""
        version, value = self.table.get(request.key, UNWRITTEN)
        if request.f == "write":
            version, value = (version[0] + 1, self.id), request.value
            self.merge(request.key, (version, value))
        elif version == self.committed.get(request.key, UNWRITTEN[0]):
            self.send(op[0], Reply(op[1], value))
            return
        self.begin(op, request, Store(op, request.key, (version, value)))

    def begin(self, op, request, phase):
        self.ops[op] = request, phase, set(), {}
        self.transmit(op)

    def transmit(self, op):
        _, phase, responded, _ = self.ops[op]
        for node in self.nodes:
            if node not in responded:
                self.send(node, phase)
        self.set_timer(op, 400)

    def on_response(self, source, op, body):
        request, phase, responded, expiry = self.ops[op]
        if isinstance(phase, Query):
            self.merge(request.key, body)
        elif len(responded) < self.majority:
            for holder, remaining_ms in body:
                until = self.now_ms + remaining_ms + 1
                expiry[holder] = max(until, expiry.get(holder, until))
        responded.add(source)
        self.try_to_finish(op)

    def awaited(self, responded, expiry):
        return [holder for holder, until in expiry.items() if holder not in responded and until > self.now_ms]

    def try_to_finish(self, op):
        request, phase, responded, expiry = self.ops[op]
        if len(responded) < self.majority or self.awaited(responded, expiry):
            return
        del self.ops[op]
        if isinstance(phase, Query):
            self.execute(op, request)
            return
        for node in self.nodes:
            self.send(node, Commit(request.key, phase.entry[0]))
        self.send(op[0], Reply(op[1], phase.entry[1]))


@message
class Phase:
    op: tuple
    number: int
    key: str
    entry: tuple


@message
class PhaseReply:
    op: tuple
    number: int
    entry: tuple


class Abd(Node):
    """Phase 1 finds the newest entry at a majority, and phase 2 stores an entry at a majority."""

    def on_start(self):
        self.nodes, self.ops = [self.id, *self.peers], {}

    def entry(self, key):
        return self.storage.get(key, ((0, ()), None))

    def keep(self, key, entry):
        self.storage.save(**{key: entry})

    def needs_write_back(self, entries):
        return True

    def version_after(self, version, op):
        return version[0] + 1, op

    def begin(self, request, phase):
        self.ops[phase.op] = request, phase, {}
        self.on_timer(phase.op)

    def on_timer(self, op):
        if op in self.ops:
            for node in self.nodes:
                if node not in self.ops[op][2]:
                    self.send(node, self.ops[op][1])
            self.set_timer(op, 400)

    def on_message(self, source, message):
        if isinstance(message, Request):
            self.begin(message, Phase((source, message.request_id), 1, message.key, ()))
        elif isinstance(message, Phase):
            if message.number == 2 and message.entry[0] > self.entry(message.key)[0]:
                self.keep(message.key, message.entry)
            self.send(source, PhaseReply(message.op, message.number, self.entry(message.key)))
        elif message.op in self.ops and message.number == self.ops[message.op][1].number:
            entries = self.ops[message.op][2]
            entries[source] = message.entry
            if len(entries) > len(self.nodes) // 2:
                self.finish_phase(*self.ops.pop(message.op))

    def finish_phase(self, request, phase, entries):
        op, newest = phase.op, max(entries.values(), key=lambda entry: entry[0])
        if phase.number == 2:
            self.send(op[0], Reply(op[1], phase.entry[1]))
        elif request.f == "write":
            self.begin(request, Phase(op, 2, phase.key, (self.version_after(newest[0], op), request.value)))
        elif self.needs_write_back(entries.values()):
            self.begin(request, Phase(op, 2, phase.key, newest))
        else:
            self.send(op[0], Reply(op[1], newest[1]))


@answer("23.7", misconception="reads from the nearest replica", rejected_by="contended_key")
class GeoNode(Abd):
    def on_message(self, source, message):
        if isinstance(message, Request) and message.f == "read":
            self.send(source, Reply(message.request_id, self.entry(message.key)[1]))
        else:
            super().on_message(source, message)


@answer("23.7", misconception="a majority read needs no write-back", rejected_by="delayed_write")
class GeoNode(Abd):
    def needs_write_back(self, entries):
        return False


@answer("23.7", misconception="clocks order the writes", rejected_by="outages_under_contention")
class GeoNode(Abd):
    def version_after(self, version, op):
        return self.now_ms, op


@answer("23.7", misconception="a majority makes a disk unnecessary", rejected_by="regional_outages")
class GeoNode(Abd):
    def on_start(self):
        super().on_start()
        self.memory = {}

    def entry(self, key):
        return self.memory.get(key, ((0, ()), None))

    def keep(self, key, entry):
        self.memory[key] = entry


@answer("23.7", misconception="a lease holder never checks the expiry", rejected_by="regional_outages")
class GeoNode(Reference):
    def has_lease(self):
        return len(self.held) >= 2


@answer("23.7", misconception="writes need not wait for lease holders", rejected_by="regional_outages")
class GeoNode(Reference):
    def awaited(self, responded, expiry):
        return []


@answer("23.7", misconception="one register serves all keys", rejected_by="scored_latency")
class GeoNode(Abd):
    def entry(self, key):
        return super().entry("register")

    def keep(self, key, entry):
        super().keep("register", entry)


@answer("23.7", misconception="a lease holder may return a write in progress", rejected_by="delayed_write")
class GeoNode(Reference):
    def execute(self, op, request):
        if request.f == "read" and self.has_lease():
            self.send(op[0], Reply(op[1], self.table.get(request.key, UNWRITTEN)[1]))
        else:
            super().execute(op, request)


@answer("23.7", misconception="concurrent writes never share a version", rejected_by="contended_key")
class GeoNode(Abd):
    def version_after(self, version, op):
        return version[0] + 1, ()


@answer("23.7", misconception="writing to all makes every local read safe", rejected_by="delayed_write")
class GeoNode(Abd):
    def on_message(self, source, message):
        if isinstance(message, Request) and message.f == "read":
            self.send(source, Reply(message.request_id, self.entry(message.key)[1]))
        else:
            super().on_message(source, message)

    def finish_phase(self, request, phase, entries):
        if len(entries) < len(self.nodes):
            self.ops[phase.op] = request, phase, entries
        else:
            super().finish_phase(request, phase, entries)


@answer("23.7", misconception="a node has one write at a time", rejected_by="contended_key")
class GeoNode(Abd):
    def version_after(self, version, op):
        return version[0] + 1, (self.id,)


@answer("23.7", misconception="operation numbers may restart after a crash", rejected_by="regional_outages")
class GeoNode(Abd):
    def on_start(self):
        super().on_start()
        self.callers = []

    def on_message(self, source, message):
        if isinstance(message, Request):
            self.callers.append((source, message.request_id))
            self.begin(message, Phase((len(self.callers) - 1, self.id), 1, message.key, ()))
        else:
            super().on_message(source, message)

    def send(self, peer, message):
        if isinstance(message, Reply):
            peer, request_id = self.callers[peer]
            message = Reply(request_id, message.result)
        super().send(peer, message)


@answer("23.7", misconception="a forwarded write may be retried", rejected_by="delayed_write")
class GeoNode(Abd):
    def on_timer(self, op):
        if op in self.ops:
            self.send("n2", self.ops[op])
            self.set_timer(op, 500)

    def on_message(self, source, message):
        if isinstance(message, Request):
            op = source, message.request_id
            self.ops[op] = Phase(op, 1, message.key, (message.f, message.value))
            self.on_timer(op)
        elif isinstance(message, Phase):
            if message.entry[0] == "write":
                self.keep(message.key, message.entry)
            self.send(source, PhaseReply(message.op, 1, self.entry(message.key)))
        elif self.ops.pop(message.op, None):
            self.send(message.op[0], Reply(message.op[1], message.entry[1]))
