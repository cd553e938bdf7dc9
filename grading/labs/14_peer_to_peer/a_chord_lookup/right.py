"""Lab 14a: correct answers that differ from the reference solutions."""

import random

from grading.authoring.answers import answer


@answer("14.1", variant="base four, and start again after a timeout")
def finger_starts(identifier):
    offsets = [multiple * RING_SIZE // 4**level for level in range(1, 5) for multiple in (1, 2, 3)]
    return [(identifier + offset) % RING_SIZE for offset in offsets]


@answer("14.2", variant="base four, and start again after a timeout")
def closest_preceding_node(self, key, failed):
    best = self.id
    for node in sorted({*self.fingers, *self.successors} - failed):
        if between(best, node, key):
            best = node
    return None if best == self.id else best


@answer("14.2", variant="base four, and start again after a timeout")
def on_lookup_reply(self, lookup, source, reply):
    if getattr(lookup, "owner", None) == source:
        self.finish(lookup, source)
    elif reply.next_hop is not None:
        self.query(lookup, reply.next_hop)
    elif live := [node for node in reply.successors if node not in lookup.failed]:
        lookup.owner = live[0]
        self.query(lookup, live[0])
    else:
        self.finish(lookup, None)


@answer("14.2", variant="base four, and start again after a timeout")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    lookup.owner = None
    self.query(lookup, self.id)


@answer("14.1", variant="random fingers, and remember the last successor list")
def finger_starts(identifier):
    draw = random.Random(identifier)
    return [(identifier + draw.randrange(2 ** (bit - 1), 2**bit)) % RING_SIZE for bit in range(5, 17)]


@answer("14.2", variant="random fingers, and remember the last successor list")
def on_lookup_reply(self, lookup, source, reply):
    if hasattr(lookup, "owners") or identifier_of(source) == lookup.key:
        self.finish(lookup, source)
        return
    lookup.path.append(source)
    if reply.next_hop is None:
        lookup.owners = reply.successors
        try_next_owner(self, lookup)
    else:
        self.query(lookup, reply.next_hop)


@answer("14.2", variant="random fingers, and remember the last successor list")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    if hasattr(lookup, "owners"):
        try_next_owner(self, lookup)
    else:
        self.query(lookup, [node for node in lookup.path if node not in lookup.failed][-1])


def try_next_owner(node, lookup):
    live = [owner for owner in lookup.owners if owner not in lookup.failed]
    if live:
        node.query(lookup, live[0])
    else:
        node.finish(lookup, None)


@answer("14.1", variant="one finger for each power of four")
def finger_starts(identifier):
    return [(identifier + 4**i) % RING_SIZE for i in range(8)]


@answer("14.1", variant="harmonic fingers, and forget fingers that time out")
def finger_starts(identifier):
    draw = random.Random(identifier)
    return [(identifier + int(RING_SIZE ** draw.random())) % RING_SIZE for _ in range(FINGER_COUNT)]


@answer("14.2", variant="harmonic fingers, and forget fingers that time out")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    self.fingers = tuple(node for node in self.fingers if node != peer)
    lookup.path.clear()
    self.query(lookup, self.id)
