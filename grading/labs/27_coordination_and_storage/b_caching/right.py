"""Correct answers for lab 27b that are designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("27.4", variant="a version per key, and late sets are accepted")
def init_cache_server(self):
    self.boot = self.storage.get("boot", 0) + 1
    self.storage.save(boot=self.boot)
    self.data, self.versions, self.granted = {}, {}, {}


@answer("27.4", variant="a version per key, and late sets are accepted")
def on_cache_get(self, request):
    if request.key in self.data:
        return CacheHit(request.id, self.data[request.key])
    if request.key in self.granted and self.now_ms - self.granted[request.key] <= FILL_LEASE_MS:
        return CacheWait(request.id)
    self.granted[request.key] = self.now_ms
    return CacheMiss(request.id, (self.boot, self.versions.get(request.key, 0)))


@answer("27.4", variant="a version per key, and late sets are accepted")
def on_cache_set(self, request):
    if request.token == (self.boot, self.versions.get(request.key, 0)):
        self.data[request.key] = request.value


@answer("27.4", variant="a version per key, and late sets are accepted")
def on_cache_delete(self, request):
    self.versions[request.key] = self.versions.get(request.key, 0) + 1
    self.data.pop(request.key, None)
    self.granted.pop(request.key, None)


@answer("27.4", variant="timestamps as tokens, with a rate limit that outlasts deletes")
def init_cache_server(self):
    self.data, self.tokens, self.next_ms = {}, {}, {}


@answer("27.4", variant="timestamps as tokens, with a rate limit that outlasts deletes")
def on_cache_get(self, request):
    if request.key in self.data:
        return CacheHit(request.id, self.data[request.key])
    if self.now_ms < self.next_ms.get(request.key, 0):
        return CacheWait(request.id)
    self.tokens[request.key], self.next_ms[request.key] = self.now_ms, self.now_ms + FILL_LEASE_MS
    return CacheMiss(request.id, self.now_ms)


@answer("27.4", variant="timestamps as tokens, with a rate limit that outlasts deletes")
def on_cache_set(self, request):
    if self.tokens.get(request.key) == request.token and self.now_ms < self.next_ms[request.key]:
        self.data[request.key] = request.value


@answer("27.4", variant="timestamps as tokens, with a rate limit that outlasts deletes")
def on_cache_delete(self, request):
    self.data.pop(request.key, None)
    self.tokens.pop(request.key, None)


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def init_lease_table(self):
    self.table = dict(self.storage.get("table", ()))


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def grant_read_lease(self, client, key):
    if key in self.waiting_writes:
        return None
    number = self.storage.get("number", 0) + 1
    self.table[key, client] = number, self.now_ms + self.term_ms * MAX_CLOCK_RATIO
    self.storage.save(number=number, table=tuple(self.table.items()))
    return number


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def ready_to_write(self, key):
    ready = True
    for (leased, client), (number, end) in self.table.items():
        if leased == key and self.now_ms <= end:
            self.send(client, Invalidate(key, number))
            ready = False
    return ready


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def on_invalidate_ack(self, client, ack):
    if (ack.key, client) in self.table and self.table[ack.key, client][0] <= ack.lease:
        del self.table[ack.key, client]


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def init_client_cache(self):
    self.copies, self.revoked = {}, {}


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def cached_value(self, key):
    value, number, end = self.copies.get(key, (None, 0, 0))
    return value if number > self.revoked.get(key, 0) and self.now_ms < end else None


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def on_leased_value(self, key, reply, sent_ms):
    self.copies[key] = reply.value, reply.lease, sent_ms + self.term_ms


@answer("27.5", variant="persistent numbered leases, with the drift margin at the database")
def on_invalidate(self, request):
    self.revoked[request.key] = max(request.lease, self.revoked.get(request.key, 0))
    self.send(DATABASE, InvalidateAck(request.key, request.lease))


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def init_lease_table(self):
    self.grants, self.asked = {}, set()
    self.quiet_ms = self.now_ms + 1.3 * self.term_ms


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def grant_read_lease(self, client, key):
    if key in self.waiting_writes or self.now_ms < self.quiet_ms:
        return None
    lease = self.random.getrandbits(60)
    self.grants[lease] = key, client, self.now_ms + 1.3 * self.term_ms
    return lease


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def ready_to_write(self, key):
    self.grants = {lease: grant for lease, grant in self.grants.items() if grant[2] > self.now_ms}
    blocking = [lease for lease, grant in self.grants.items() if grant[0] == key]
    for lease in blocking:
        if lease not in self.asked:
            self.asked.add(lease)
            self.send(self.grants[lease][1], Invalidate(key, lease))
    return not blocking and self.now_ms >= self.quiet_ms


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def on_invalidate_ack(self, client, ack):
    self.grants.pop(ack.lease, None)


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def init_client_cache(self):
    self.copies, self.revoked = {}, set()


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def cached_value(self, key):
    value, lease, end = self.copies.get(key, (None, None, 0))
    return value if lease not in self.revoked and self.now_ms <= end else None


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def on_leased_value(self, key, reply, sent_ms):
    self.copies[key] = reply.value, reply.lease, sent_ms + 0.75 * self.term_ms


@answer("27.5", variant="every grant is revoked separately and once, with wide margins")
def on_invalidate(self, request):
    self.revoked.add(request.lease)
    self.send(DATABASE, InvalidateAck(request.key, request.lease))
