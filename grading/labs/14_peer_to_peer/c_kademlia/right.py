"""Lab 14c: correct answers that differ from the reference solutions."""

from grading.authoring.answers import answer


@answer("14.7", variant="strict rounds, and one sender")
def update_bucket(self, contact):
    bucket = self.bucket_for(contact)
    if contact not in bucket and len(bucket) == self.k:
        if bucket[0] not in self.pings:
            self.ping(bucket[0], contact)
    else:
        bucket[:] = [node for node in bucket if node != contact] + [contact]


@answer("14.7", variant="strict rounds, and one sender")
def on_ping_timeout(self, contact, newcomer):
    bucket = self.bucket_for(newcomer)
    bucket[:] = [node for node in bucket if node != contact]
    if newcomer not in bucket:
        self.update_bucket(newcomer)


@answer("14.8", variant="strict rounds, and one sender")
def continue_lookup(self, lookup):
    if lookup.in_flight:
        return
    shortlist = [node for node in by_distance(lookup.known, lookup.target) if node not in lookup.failed][
        : self.k
    ]
    batch = [node for node in shortlist if node not in lookup.replied][: self.alpha]
    for node in batch:
        self.query(lookup, node)
    if not batch:
        self.finish(lookup, tuple(shortlist))


@answer("14.9", variant="strict rounds, and one sender")
def on_new_contact(self, contact):
    for key in sorted(self.values):
        ranked = by_distance({self.id, *self.contacts()}, key)
        if ranked.index(contact) < self.k and next(node for node in ranked if node != contact) == self.id:
            self.send(contact, Store(key, self.values[key]))


@answer("14.8", variant="widen when stuck, and always republish")
def continue_lookup(self, lookup):
    shortlist = by_distance(lookup.known - lookup.failed, lookup.target)[: self.k]
    if lookup.replied.issuperset(shortlist):
        self.finish(lookup, shortlist)
        return
    distance = xor_distance(shortlist[0], lookup.target)
    limit = max(self.k, self.alpha) if distance >= getattr(lookup, "best", RING_SIZE) else self.alpha
    lookup.best = distance
    fresh = [node for node in shortlist if node not in lookup.replied | lookup.in_flight]
    for node in fresh[: max(0, limit - len(lookup.in_flight))]:
        self.query(lookup, node)


@answer("14.9", variant="widen when stuck, and always republish")
def on_new_contact(self, contact):
    for key, value in self.values.items():
        distance = xor_distance(contact, key)
        closer = sum(xor_distance(node, key) < distance for node in (self.id, *self.contacts()))
        if closer < self.k or distance < xor_distance(self.id, key):
            self.send(contact, Store(key, value))


@answer("14.9", variant="widen when stuck, and always republish")
def republish(self):
    for key in self.values:
        self.publish(key)


@answer("14.8", variant="a shrinking radius, and the farthest first")
def continue_lookup(self, lookup):
    distances = {node: xor_distance(node, lookup.target) for node in lookup.known - lookup.failed}
    radius = max(sorted(distances.values())[: self.k])
    inside = {node for node, distance in distances.items() if distance <= radius}
    stack = sorted(inside - lookup.replied - lookup.in_flight, key=distances.get)
    while stack and len(lookup.in_flight) < self.alpha:
        self.query(lookup, stack.pop())
    if not lookup.in_flight:
        self.finish(lookup, sorted(inside, key=distances.get))
