"""Wrong answers for lab 27b, as edits of the reference solutions."""

from grading.authoring.answers import edit

edit(
    "27.4",
    misconception="a delete leaves the lease valid",
    rejected_by="cache_rejects_stale_sets",
    replace=[("self.leases.pop(request.key, None)", "pass")],
)
edit(
    "27.4",
    misconception="any set is accepted while a lease exists",
    rejected_by="cache_rejects_stale_sets",
    replace=[("lease is not None and lease[0] == request.token", "lease is not None")],
)
edit(
    "27.4",
    misconception="the time is the token",
    rejected_by="cache_rejects_stale_sets",
    replace=[("self.random.getrandbits(63)", "self.now_ms")],
)
edit(
    "27.4",
    misconception="the request id is the token",
    rejected_by="cache_rejects_stale_sets",
    replace=[("self.random.getrandbits(63)", "request.id")],
)
edit(
    "27.4",
    misconception="tokens come from a counter in memory",
    rejected_by="cache_rejects_stale_sets",
    replace=[
        ("self.random.getrandbits(63)", "self.count = self.count + 1"),
        ("self.values = {}", "self.values, self.count = {}, 0"),
    ],
)
edit(
    "27.4",
    misconception="a rejected set ends the current lease",
    rejected_by="cache_rejects_stale_sets",
    replace=[
        ("self.leases.get(request.key)", "self.leases.pop(request.key, None)"),
        ("del self.leases[request.key]", "pass"),
    ],
)
edit(
    "27.4",
    misconception="a lease never expires",
    rejected_by="cache_stops_thundering_herds",
    replace=[(" and self.now_ms < self.leases[key][1]", "")],
)
edit(
    "27.4",
    misconception="every miss gets a lease",
    rejected_by="cache_stops_thundering_herds",
    replace=[("return CacheWait(request.id)", "pass")],
)
edit(
    "27.4",
    misconception="a waiting client extends the lease",
    rejected_by="cache_stops_thundering_herds",
    replace=[
        (
            "return CacheWait(",
            "self.leases[key] = self.leases[key][0], self.now_ms + FILL_LEASE_MS\n        return CacheWait(",
        )
    ],
)
edit(
    "27.4",
    misconception="a cached 0 counts as a miss",
    rejected_by="cache_hits_until_delete",
    replace=[("if key in self.values:", "if self.values.get(key):")],
)
edit(
    "27.4",
    misconception="a delete cancels the leases of all keys",
    rejected_by="cache_hits_until_delete",
    replace=[("self.leases.pop(request.key, None)", "self.leases.clear()")],
)
edit(
    "27.4",
    misconception="a set is accepted if no lease exists",
    rejected_by="cache_rejects_stale_sets",
    replace=[
        ("lease is not None and lease[0] == request.token", "lease is None or lease[0] == request.token"),
        ("del self.leases[request.key]", "self.leases.pop(request.key, None)"),
    ],
)
edit(
    "27.4",
    misconception="one lease blocks all keys",
    rejected_by="cache_handles_more_requests",
    replace=[
        (
            "key in self.leases and self.now_ms < self.leases[key][1]",
            "any(self.now_ms < end for _, end in self.leases.values())",
        )
    ],
)
edit(
    "27.4",
    misconception="a delete cancels only the lease",
    rejected_by="look_aside_under_faults",
    replace=[("self.values.pop(request.key, None)", "pass")],
)
edit(
    "27.5",
    misconception="the term starts when the reply arrives",
    rejected_by="read_leases_tolerate_clocks",
    replace=[("sent_ms + safe_ms", "self.now_ms + safe_ms")],
)
edit(
    "27.5",
    misconception="clocks do not drift",
    rejected_by="read_leases_tolerate_clocks",
    replace=[(" / MAX_CLOCK_RATIO", "")],
)
edit(
    "27.5",
    misconception="half the drift margin is enough",
    rejected_by="read_leases_tolerate_clocks",
    replace=[(" / MAX_CLOCK_RATIO", " * 0.95")],
)
edit(
    "27.5",
    misconception="the client uses the database's expiry time",
    rejected_by="read_leases_tolerate_clocks",
    replace=[("sent_ms + safe_ms", "reply.lease - 0.2 * self.term_ms")],
)
edit(
    "27.5",
    misconception="an invalidated key is never cached again",
    rejected_by="read_leases_give_hits",
    replace=[
        (
            "key not in self.invalidated_ms or self.invalidated_ms[key] < sent_ms",
            "key not in self.invalidated_ms",
        )
    ],
)
edit(
    "27.5",
    misconception="an invalidation empties the whole cache",
    rejected_by="read_leases_give_hits",
    replace=[("self.entries.pop(request.key, None)", "self.entries.clear()")],
)
edit(
    "27.5",
    misconception="a waiting write stops leases on all keys",
    rejected_by="read_leases_give_hits",
    replace=[("if key in self.waiting_writes:", "if self.waiting_writes:")],
)
edit(
    "27.5",
    misconception="writes always wait for expiry",
    rejected_by="read_leases_are_revoked",
    replace=[("self.send(client, Invalidate(key, lease))", "pass")],
)
edit(
    "27.5",
    misconception="only a cached key is acknowledged",
    rejected_by="read_leases_are_revoked",
    replace=[
        (
            "self.entries.pop(request.key, None)",
            "if self.entries.pop(request.key, None) is None:\n        return",
        )
    ],
)
edit(
    "27.5",
    misconception="the writer's own lease is ignored",
    rejected_by="read_leases_are_revoked",
    replace=[
        (
            "if self.now_ms < until_ms",
            "if self.now_ms < until_ms and client not in dict(self.waiting_writes[key])",
        )
    ],
)
edit(
    "27.5",
    misconception="leases are granted while a write waits",
    rejected_by="read_leases_survive_partitions",
    replace=[("if key in self.waiting_writes:", "if False:")],
)
edit(
    "27.5",
    misconception="one acknowledgement ends all leases",
    rejected_by="read_leases_survive_partitions",
    replace=[("del self.holders[ack.key][client]", "del self.holders[ack.key]")],
)
edit(
    "27.5",
    misconception="a renewal keeps the old expiry time",
    rejected_by=("read_leases_give_hits", "read_leases_survive_partitions"),
    replace=[
        (
            "self.holders.setdefault(key, {})[client] = expiry_ms",
            "self.holders.setdefault(key, {}).setdefault(client, expiry_ms)",
        )
    ],
)
edit(
    "27.5",
    misconception="an invalidation cannot overtake its lease",
    rejected_by="read_leases_tolerate_reordering",
    replace=[("key not in self.invalidated_ms or self.invalidated_ms[key] < sent_ms", "True")],
)
edit(
    "27.5",
    misconception="only the lease named in an invalidation is refused",
    rejected_by="read_leases_tolerate_reordering",
    replace=[
        (
            "key not in self.invalidated_ms or self.invalidated_ms[key] < sent_ms",
            "(key, reply.lease) not in self.invalidated_ms",
        ),
        (
            "self.invalidated_ms[request.key] = self.now_ms",
            "self.invalidated_ms[request.key, request.lease] = self.now_ms",
        ),
    ],
)
edit(
    "27.5",
    misconception="invalidations arrive in order",
    rejected_by="read_leases_tolerate_reordering",
    replace=[
        ("[key] < sent_ms", "[key] < reply.lease"),
        (
            "self.invalidated_ms[request.key] = self.now_ms",
            "self.invalidated_ms[request.key] = request.lease",
        ),
    ],
)
edit(
    "27.5",
    misconception="any acknowledgement ends the current lease",
    rejected_by="read_leases_tolerate_reordering",
    replace=[(" == ack.lease", " is not None")],
)
edit(
    "27.5",
    misconception="only an invalidation of an uncached key can overtake a lease",
    rejected_by="read_leases_tolerate_reordering",
    replace=[
        ("self.entries.pop(request.key, None)", "entry = self.entries.pop(request.key, None)"),
        (
            "self.invalidated_ms[request.key] = self.now_ms",
            "if entry is None:\n        self.invalidated_ms[request.key] = self.now_ms",
        ),
    ],
)
edit(
    "27.5",
    misconception="only the latest invalidation matters",
    rejected_by="read_leases_tolerate_reordering",
    replace=[
        ("self.invalidated_ms[request.key] = self.now_ms", "self.invalidated_ms = {request.key: self.now_ms}")
    ],
)
edit(
    "27.5",
    misconception="an invalidation cancels reads of other keys",
    rejected_by="read_leases_give_hits",
    replace=[
        (
            "key not in self.invalidated_ms or self.invalidated_ms[key] < sent_ms",
            "all(at_ms < sent_ms for at_ms in self.invalidated_ms.values())",
        )
    ],
)
edit(
    "27.5",
    misconception="a restart ends all leases",
    rejected_by="read_leases_survive_restarts",
    replace=[(" and self.now_ms >= self.recovered_ms", "")],
)
edit(
    "27.5",
    misconception="the wait after a restart has no drift margin",
    rejected_by="read_leases_survive_restarts",
    replace=[
        (" / MAX_CLOCK_RATIO", ""),
        (
            "expiry_ms = self.now_ms + self.term_ms",
            "expiry_ms = self.now_ms + self.term_ms * MAX_CLOCK_RATIO",
        ),
    ],
)
edit(
    "27.5",
    misconception="lease numbers repeat after a restart",
    rejected_by="read_leases_survive_restarts",
    replace=[
        ("self.holders = {}", "self.holders, self.numbers = {}, {}"),
        ("return expiry_ms", "return self.numbers.setdefault(expiry_ms, len(self.numbers))"),
        ("Invalidate(key, lease)", "Invalidate(key, self.numbers[lease])"),
        (
            "self.holders.get(ack.key, {}).get(client)",
            "self.numbers.get(self.holders.get(ack.key, {}).get(client))",
        ),
    ],
)
edit(
    "27.5",
    misconception="sending an invalidation is enough",
    rejected_by="read_leases_with_other_timings",
    replace=[("not holders and ", "")],
)
edit(
    "27.5",
    misconception="the client acknowledges but keeps its copy",
    rejected_by="read_leases_under_faults",
    replace=[("self.entries.pop(request.key, None)", "pass")],
)
edit(
    "27.5",
    misconception="a copy is valid until it is invalidated",
    rejected_by="caches_under_more_faults",
    replace=[(" and self.now_ms < self.entries[key][1]", "")],
)
edit(
    "27.4",
    misconception="a delete with the same request id is a duplicate",
    rejected_by="cache_rejects_stale_sets",
    replace=[
        ("self.values = {}", "self.values, self.deleted = {}, set()"),
        (
            "self.values.pop(",
            "if request in self.deleted:\n        return\n    self.deleted.add(request)\n"
            "    self.values.pop(",
        ),
    ],
)
edit(
    "27.4",
    misconception="a counter that starts at the number of restarts never repeats",
    rejected_by="cache_rejects_stale_sets",
    replace=[
        ("self.values = {}", 'self.values = {}\n    self.count = self.storage.get("boots", 0) + 1'),
        ("self.leases = {}", "self.leases = {}\n    self.storage.save(boots=self.count)"),
        ("self.random.getrandbits(63)", "self.count = self.count + 1"),
    ],
)
edit(
    "27.5",
    misconception="a renewed lease is already on disk",
    rejected_by="read_leases_survive_restarts",
    replace=[
        (
            "self.recovered_ms = self.now_ms + self.term_ms",
            'self.recovered_ms = self.storage.get("until", 0)',
        ),
        (
            "    self.holders.setdefault(",
            "    if client not in self.holders.get(key, {}):\n        self.storage.save(until=expiry_ms)\n"
            "    self.holders.setdefault(",
        ),
    ],
)
edit(
    "27.5",
    misconception="saving the leases of one key preserves those of the others",
    rejected_by="read_leases_survive_restarts",
    replace=[
        (
            "self.holders = {}",
            'self.holders = {key: dict(held) for key, held in self.storage.get("leases", ())}',
        ),
        ("self.recovered_ms = self.now_ms + self.term_ms", "self.recovered_ms = 0"),
        (
            "return expiry_ms",
            "self.storage.save(leases=((key, tuple(self.holders[key].items())),))\n    return expiry_ms",
        ),
    ],
)
edit(
    "27.4",
    misconception="a hundred different tokens are enough",
    rejected_by="cache_rejects_stale_sets",
    replace=[("getrandbits(63)", "randrange(100)")],
)
edit(
    "27.4",
    misconception="the cache may evict values",
    rejected_by="cache_hits_until_delete",
    replace=[
        (
            "self.values[request.key] = request.value",
            "self.values = dict([*self.values.items(), (request.key, request.value)][-16:])",
        )
    ],
)
edit(
    "27.4",
    misconception="a lower value is an older value",
    rejected_by="cache_hits_until_delete",
    replace=[
        ("self.values = {}", "self.values, self.highest = {}, {}"),
        ("== request.token", "== request.token and request.value >= self.highest.get(request.key, 0)"),
        ("] = request.value", "] = self.highest[request.key] = request.value"),
    ],
)
edit(
    "27.5",
    misconception="two invalidations per poll are enough",
    rejected_by="read_leases_are_revoked",
    replace=[("in holders.items()", "in list(holders.items())[:2]")],
)
edit(
    "27.5",
    misconception="a key's leases all last until the latest one expires",
    rejected_by="read_leases_are_revoked",
    replace=[
        ("[client] = expiry_ms", "[client] = self.holders[key, 'last'] = expiry_ms"),
        ("< until_ms", "< self.holders[key, 'last']"),
    ],
)
edit(
    "27.5",
    misconception="only the last three invalidations can overtake a lease",
    rejected_by="read_leases_tolerate_reordering",
    replace=[
        (
            "self.invalidated_ms[request.key] = self.now_ms",
            "self.invalidated_ms = dict([*self.invalidated_ms.items(), (request.key, self.now_ms)][-3:])",
        )
    ],
)
