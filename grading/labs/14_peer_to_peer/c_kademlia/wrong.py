"""Lab 14c: wrong answers, each named after its misconception."""

from grading.authoring.answers import answer


@answer("14.7", misconception="unconditional eviction", rejected_by="keeps_live_contacts")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < self.k:
        bucket.append(contact)
    else:
        bucket[:] = [*bucket[1:], contact]


@answer("14.7", misconception="one contact per bucket", rejected_by="bucket_order")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < 1:
        bucket.append(contact)
    else:
        self.ping(bucket[0], contact)


@answer("14.7", misconception="the constant instead of self.k", rejected_by="keeps_live_contacts")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < K:
        bucket.append(contact)
    else:
        self.ping(bucket[0], contact)


@answer("14.7", misconception="a known contact keeps its place", rejected_by="bucket_order")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        return
    if len(bucket) < self.k:
        bucket.append(contact)
    else:
        self.ping(bucket[0], contact)


@answer("14.7", misconception="the newest contact is pinged", rejected_by="keeps_live_contacts")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < self.k:
        bucket.append(contact)
    else:
        self.ping(bucket[-1], contact)


@answer("14.7", misconception="a full bucket never changes", rejected_by="keeps_live_contacts")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < self.k:
        bucket.append(contact)


@answer("14.7", misconception="only one ping at a time for all buckets", rejected_by="long_bucket_sequences")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < self.k:
        bucket.append(contact)
    elif not self.pings:
        self.ping(bucket[0], contact)


@answer("14.7", misconception="the newcomer is dropped too", rejected_by="replaces_failed_contacts")
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)


@answer("14.7", misconception="the newcomer takes the old position", rejected_by="replaces_failed_contacts")
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if newcomer not in bucket and len(bucket) < self.k:
        bucket.insert(0, newcomer)


@answer("14.7", misconception="the pinged contact is still first", rejected_by="bucket_changes_during_ping")
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    del bucket[:1]
    if newcomer not in bucket and len(bucket) < self.k:
        bucket.append(newcomer)


@answer(
    "14.7", misconception="the newcomer replaces the contact in place", rejected_by="random_bucket_events"
)
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    bucket[:] = [newcomer if node == contact else node for node in bucket]


@answer("14.7", misconception="there is always room", rejected_by="bucket_changes_during_ping")
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if newcomer not in bucket:
        bucket.append(newcomer)


@answer("14.7", misconception="the newcomer is added twice", rejected_by="bucket_changes_during_ping")
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < self.k:
        bucket.append(newcomer)


@answer(
    "14.7",
    misconception="no newcomer if the contact is already gone",
    rejected_by="bucket_changes_during_ping",
)
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    else:
        return
    if newcomer not in bucket and len(bucket) < self.k:
        bucket.append(newcomer)


@answer("14.8", misconception="stops when the closest node has replied", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if shortlist[0] in lookup.replied:
        self.finish(lookup, shortlist)
        return
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer("14.8", misconception="stops when nothing is left to query", rejected_by="exact_lookups")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if set(missing) <= lookup.in_flight:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer("14.8", misconception="alpha is ignored", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight:
            self.query(lookup, node)


@answer("14.8", misconception="alpha new requests at every call", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in [n for n in missing if n not in lookup.in_flight][: self.alpha]:
        self.query(lookup, node)


@answer("14.8", misconception="one request at a time", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < 1:
            self.query(lookup, node)


@answer("14.8", misconception="requests in flight are repeated", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer("14.8", misconception="numeric distance", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = sorted(candidates, key=lambda n: (abs(identifier_of(n) - lookup.target), n))[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer("14.8", misconception="the node leaves itself out", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed - {self.id}
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer("14.8", misconception="every known node is queried", rejected_by="lookup_converges")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in by_distance(candidates, lookup.target) if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer(
    "14.8", misconception="failed nodes take places on the shortlist", rejected_by="lookup_skips_failed_nodes"
)
def continue_lookup(self, lookup):
    shortlist = [n for n in by_distance(lookup.known, lookup.target)[: self.k] if n not in lookup.failed]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)


@answer("14.8", misconception="alpha is shared by all lookups", rejected_by="concurrent_node_lookups")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if (
            node not in lookup.in_flight
            and sum(len(one.in_flight) for one in self.lookups.values()) < self.alpha
        ):
            self.query(lookup, node)


@answer("14.8", misconception="the constant instead of self.alpha", rejected_by="random_node_lookups")
def continue_lookup(self, lookup):
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[: self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < ALPHA:
            self.query(lookup, node)


@answer("14.9", misconception="move instead of copy", rejected_by="hands_off_values")
def on_new_contact(self, contact):
    for key, value in list(self.values.items()):
        closest = by_distance([self.id, *self.contacts()], key)[: self.k]
        if contact in closest:
            self.send(contact, Store(key, value))
            del self.values[key]


@answer("14.9", misconception="every value goes to every contact", rejected_by="hands_off_values")
def on_new_contact(self, contact):
    for key, value in self.values.items():
        self.send(contact, Store(key, value))


@answer("14.9", misconception="only closer contacts get a copy", rejected_by="hands_off_values")
def on_new_contact(self, contact):
    for key, value in self.values.items():
        if xor_distance(contact, key) < xor_distance(self.id, key):
            self.send(contact, Store(key, value))


@answer("14.9", misconception="the node does not count itself", rejected_by="hands_off_values")
def on_new_contact(self, contact):
    for key, value in self.values.items():
        closest = by_distance(self.contacts(), key)[: self.k]
        if contact in closest:
            self.send(contact, Store(key, value))


@answer("14.9", misconception="only the first value is handed off", rejected_by="random_replication")
def on_new_contact(self, contact):
    for key, value in self.values.items():
        closest = by_distance([self.id, *self.contacts()], key)[: self.k]
        if contact in closest:
            self.send(contact, Store(key, value))
            return


@answer("14.9", misconception="no republishing", rejected_by="republishes_values")
def republish(self):
    pass


@answer("14.9", misconception="a received key is skipped forever", rejected_by="republishes_values")
def republish(self):
    for key in self.values:
        if key not in self.received:
            self.publish(key)


@answer("14.9", misconception="only received keys are published", rejected_by="republishes_values")
def republish(self):
    for key in self.values:
        if key in self.received:
            self.publish(key)
    self.received.clear()


@answer("14.9", misconception="republishing without a lookup", rejected_by="republishes_values")
def republish(self):
    for key, value in self.values.items():
        for node in by_distance(self.contacts(), key)[: self.k]:
            self.send(node, Store(key, value))


@answer("14.9", misconception="k replicas need no repair", rejected_by="survives_churn", variant="store once")
def on_new_contact(self, contact):
    pass


@answer("14.9", misconception="k replicas need no repair", rejected_by="survives_churn", variant="store once")
def republish(self):
    pass


@answer(
    "14.7",
    misconception="each newcomer gets its own ping",
    rejected_by="keeps_live_contacts",
    variant="each newcomer gets its own ping",
)
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
        bucket.append(contact)
    elif len(bucket) < self.k:
        bucket.append(contact)
    else:
        self.ping(next((n for n in bucket if n not in self.pings), bucket[0]), contact)


@answer(
    "14.7",
    misconception="each newcomer gets its own ping",
    rejected_by="keeps_live_contacts",
    variant="each newcomer gets its own ping",
)
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if newcomer not in bucket and len(bucket) < self.k:
        bucket.append(newcomer)


@answer(
    "14.9",
    misconception="a received key needs no handoff",
    rejected_by="repeated_replication",
    variant="a received key needs no handoff",
)
def on_new_contact(self, contact):
    for key, value in self.values.items():
        near = by_distance([self.id, *self.contacts()], key)
        if contact in near[: self.k] and key not in self.received:
            self.send(contact, Store(key, value))


@answer(
    "14.9",
    misconception="a received key needs no handoff",
    rejected_by="repeated_replication",
    variant="a received key needs no handoff",
)
def republish(self):
    for key in list(self.values):
        if key not in self.received:
            self.publish(key)
    self.received.clear()


@answer(
    "14.9",
    misconception="a returning contact still has its values",
    rejected_by="repeated_replication",
    variant="a returning contact still has its values",
)
def on_new_contact(self, contact):
    self.served = getattr(self, "served", set())
    if contact in self.served:
        return
    self.served.add(contact)
    for key, value in self.values.items():
        near = by_distance([self.id, *self.contacts()], key)
        if contact in near[: self.k]:
            self.send(contact, Store(key, value))


@answer(
    "14.9",
    misconception="a returning contact still has its values",
    rejected_by="repeated_replication",
    variant="a returning contact still has its values",
)
def republish(self):
    for key in list(self.values):
        if key not in self.received:
            self.publish(key)
    self.received.clear()


@answer(
    "14.8",
    misconception="skips nodes that failed in a concurrent lookup",
    rejected_by="concurrent_node_lookups",
)
def continue_lookup(self, lookup):
    shortlist = by_distance(
        lookup.known - {n for other in self.lookups.values() for n in other.failed}, lookup.target
    )[: self.k]
    if all(n in lookup.replied for n in shortlist):
        self.finish(lookup, shortlist)
        return
    for n in shortlist:
        if n not in lookup.replied and n not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, n)
