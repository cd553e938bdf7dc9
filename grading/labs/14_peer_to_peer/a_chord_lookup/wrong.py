"""Lab 14a: wrong answers, each named after its misconception."""

import random

from grading.authoring.answers import answer


@answer("14.1", misconception="adjacent fingers", rejected_by="logarithmic_hops")
def finger_starts(identifier):
    return [(identifier + i) % RING_SIZE for i in range(1, 13)]


@answer("14.1", misconception="uniform random fingers", rejected_by="logarithmic_hops")
def finger_starts(identifier):
    return random.Random(identifier).sample(range(RING_SIZE), 12)


@answer("14.1", misconception="evenly spaced fingers", rejected_by="logarithmic_hops")
def finger_starts(identifier):
    return [(identifier + i * RING_SIZE // 13) % RING_SIZE for i in range(1, 13)]


@answer("14.1", misconception="the twelve smallest powers of two", rejected_by="logarithmic_hops")
def finger_starts(identifier):
    return [(identifier + 2**i) % RING_SIZE for i in range(12)]


@answer("14.1", misconception="the same starts for every node", rejected_by="thousand_nodes")
def finger_starts(identifier):
    return [2**i for i in range(4, 16)]


@answer("14.1", misconception="fingers point backwards", rejected_by="logarithmic_hops")
def finger_starts(identifier):
    return [(identifier - RING_SIZE // 2**i) % RING_SIZE for i in range(1, FINGER_COUNT + 1)]


@answer("14.1", misconception="one finger for each bit", rejected_by="valid_finger_starts")
def finger_starts(identifier):
    return [(identifier + RING_SIZE // 2**i) % RING_SIZE for i in range(1, 17)]


@answer("14.1", misconception="starts do not wrap around", rejected_by="valid_finger_starts")
def finger_starts(identifier):
    return [identifier + 2**i for i in range(4, 16)]


@answer("14.1", misconception="starts are floats", rejected_by="valid_finger_starts")
def finger_starts(identifier):
    return [(identifier + RING_SIZE / 2**i) % RING_SIZE for i in range(1, FINGER_COUNT + 1)]


@answer("14.1", misconception="RING_SIZE is an identifier", rejected_by="valid_starts_everywhere")
def finger_starts(identifier):
    starts = [identifier + 2**i for i in range(4, 16)]
    return [start - RING_SIZE if start > RING_SIZE else start for start in starts]


@answer("14.2", misconception="a node at the key precedes it", rejected_by="closest_preceding")
def closest_preceding_node(self, key, failed):
    usable = [
        node
        for node in self.fingers + self.successors
        if node not in failed and between(self.id, node, key + 1)
    ]
    return min(usable, key=lambda node: clockwise_distance(node, key), default=None)


@answer("14.2", misconception="no wraparound", rejected_by="closest_preceding")
def closest_preceding_node(self, key, failed):
    usable = [
        node
        for node in self.fingers + self.successors
        if node not in failed and self.identifier < identifier_of(node) < key
    ]
    return min(usable, key=lambda node: clockwise_distance(node, key), default=None)


@answer("14.2", misconception="the largest identifier is closest", rejected_by="closest_preceding")
def closest_preceding_node(self, key, failed):
    usable = [
        node for node in self.fingers + self.successors if node not in failed and between(self.id, node, key)
    ]
    return min(usable, key=lambda node: -identifier_of(node), default=None)


@answer("14.2", misconception="fingers only", rejected_by="closest_preceding")
def closest_preceding_node(self, key, failed):
    usable = [node for node in self.fingers if node not in failed and between(self.id, node, key)]
    return min(usable, key=lambda node: clockwise_distance(node, key), default=None)


@answer("14.2", misconception="failed nodes are suggested again", rejected_by="closest_preceding")
def closest_preceding_node(self, key, failed):
    usable = [node for node in self.fingers + self.successors if between(self.id, node, key)]
    return min(usable, key=lambda node: clockwise_distance(node, key), default=None)


@answer("14.2", misconception="the fingers are sorted", rejected_by="random_next_hops")
def closest_preceding_node(self, key, failed):
    for node in reversed(self.successors + self.fingers):
        if node not in failed and between(self.id, node, key):
            return node
    return None


@answer("14.2", misconception="linear lookup", rejected_by="finds_responsible_node")
def on_lookup_reply(self, lookup, source, reply):
    path = lookup.path
    if not path or between(path[-1], source, lookup.key):
        path.append(source)
    elif source != path[-1]:
        self.finish(lookup, source)
        return
    for node in reply.successors:
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return
    self.finish(lookup, None)


@answer("14.2", misconception="the key's predecessor is responsible", rejected_by="finds_responsible_node")
def on_lookup_reply(self, lookup, source, reply):
    lookup.path.append(source)
    if reply.next_hop is None:
        self.finish(lookup, source)
    else:
        self.query(lookup, reply.next_hop)


@answer("14.2", misconception="the successor is assumed to be alive", rejected_by="one_in_ten_crashed")
def on_lookup_reply(self, lookup, source, reply):
    if source not in lookup.path:
        lookup.path.append(source)
    if reply.next_hop is None:
        self.finish(lookup, next((n for n in reply.successors if n not in lookup.failed), None))
    else:
        self.query(lookup, reply.next_hop)


@answer(
    "14.2", misconception="a second reply from one node ends the lookup", rejected_by="routes_around_failures"
)
def on_lookup_reply(self, lookup, source, reply):
    path = lookup.path
    if not path or between(path[-1], source, lookup.key):
        path.append(source)
    else:
        self.finish(lookup, source)
        return
    for node in (reply.next_hop, *reply.successors):
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return
    self.finish(lookup, None)


@answer("14.2", misconception="only the first successor is tried", rejected_by="routes_around_failures")
def on_lookup_reply(self, lookup, source, reply):
    path = lookup.path
    if not path or between(path[-1], source, lookup.key):
        path.append(source)
    elif source != path[-1]:
        self.finish(lookup, source)
        return
    for node in (reply.next_hop, reply.successors[0]):
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return
    self.finish(lookup, None)


@answer(
    "14.2",
    misconception="the last live node stands in for a lost successor",
    rejected_by="exhausted_successor_list",
)
def on_lookup_reply(self, lookup, source, reply):
    path = lookup.path
    if not path or between(path[-1], source, lookup.key):
        path.append(source)
    elif source != path[-1]:
        self.finish(lookup, source)
        return
    for node in (reply.next_hop, *reply.successors):
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return
    self.finish(lookup, source)


@answer("14.2", misconception="no result when the successors run out", rejected_by="exhausted_successor_list")
def on_lookup_reply(self, lookup, source, reply):
    path = lookup.path
    if not path or between(path[-1], source, lookup.key):
        path.append(source)
    elif source != path[-1]:
        self.finish(lookup, source)
        return
    for node in (reply.next_hop, *reply.successors):
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return


@answer("14.2", misconception="progress is kept in the node", rejected_by="concurrent_lookups")
def on_lookup_reply(self, lookup, source, reply):
    if not lookup.path:
        self.last = source
    elif source != self.last and not between(self.last, source, lookup.key):
        self.finish(lookup, source)
        return
    self.last = source
    if source not in lookup.path:
        lookup.path.append(source)
    options = [n for n in (reply.next_hop, *reply.successors) if n and n not in lookup.failed]
    if options:
        self.query(lookup, options[0])
    else:
        self.finish(lookup, None)


@answer("14.2", misconception="a node enters the path twice", rejected_by="crash_during_lookup")
def on_lookup_reply(self, lookup, source, reply):
    path = lookup.path
    if not path or between(path[0], source, lookup.key):
        path.append(source)
    elif source != path[-1]:
        self.finish(lookup, source)
        return
    for node in (reply.next_hop, *reply.successors):
        if node is not None and node not in lookup.failed:
            self.query(lookup, node)
            return
    self.finish(lookup, None)


@answer("14.2", misconception="no fallback", rejected_by="routes_around_failures")
def on_lookup_timeout(self, lookup, peer):
    self.finish(lookup, None)


@answer("14.2", misconception="a timed-out node is retried", rejected_by="routes_around_failures")
def on_lookup_timeout(self, lookup, peer):
    self.query(lookup, peer)


@answer("14.2", misconception="only the latest failure is remembered", rejected_by="random_failures")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed = {peer}
    if peer == lookup.path[-1]:
        lookup.path.pop()
    self.query(lookup, lookup.path[-1])


@answer("14.2", misconception="a node that has replied cannot crash", rejected_by="crash_during_lookup")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    self.query(lookup, lookup.path[-1])


@answer("14.2", misconception="a restart keeps the old path", rejected_by="routes_around_failures")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    self.query(lookup, self.id)


@answer(
    "14.2",
    misconception="failures are remembered across lookups",
    rejected_by="crashes_and_recoveries",
    variant="failures are remembered across lookups",
)
def closest_preceding_node(self, key, failed):
    nodes = [n for n in (*self.fingers, *self.successors) if n not in failed and between(self.id, n, key)]
    return max(nodes, key=lambda n: clockwise_distance(self.id, n), default=None)


@answer(
    "14.2",
    misconception="failures are remembered across lookups",
    rejected_by="crashes_and_recoveries",
    variant="failures are remembered across lookups",
)
def on_lookup_reply(self, lookup, source, reply):
    if identifier_of(source) == lookup.key or getattr(lookup, "final", None) == source:
        self.finish(lookup, source)
        return
    if source not in lookup.path:
        lookup.path.append(source)
    if reply.next_hop is not None:
        self.query(lookup, reply.next_hop)
        return
    live = [n for n in reply.successors if n not in lookup.failed]
    if not live:
        self.finish(lookup, None)
        return
    lookup.final = live[0]
    self.query(lookup, live[0])


@answer(
    "14.2",
    misconception="failures are remembered across lookups",
    rejected_by="crashes_and_recoveries",
    variant="failures are remembered across lookups",
)
def on_lookup_timeout(self, lookup, peer):
    self.dead = getattr(self, "dead", set()) | {peer}
    lookup.failed |= self.dead
    lookup.path[:] = [n for n in lookup.path if n != peer]
    self.query(lookup, lookup.path[-1])


@answer(
    "14.2",
    misconception="a timeout removes a successor for good",
    rejected_by="crashes_and_recoveries",
    variant="a timeout removes a successor for good",
)
def closest_preceding_node(self, key, failed):
    nodes = [n for n in (*self.fingers, *self.successors) if n not in failed and between(self.id, n, key)]
    return max(nodes, key=lambda n: clockwise_distance(self.id, n), default=None)


@answer(
    "14.2",
    misconception="a timeout removes a successor for good",
    rejected_by="crashes_and_recoveries",
    variant="a timeout removes a successor for good",
)
def on_lookup_reply(self, lookup, source, reply):
    if identifier_of(source) == lookup.key or getattr(lookup, "final", None) == source:
        self.finish(lookup, source)
        return
    if source not in lookup.path:
        lookup.path.append(source)
    if reply.next_hop is not None:
        self.query(lookup, reply.next_hop)
        return
    live = [n for n in reply.successors if n not in lookup.failed]
    if not live:
        self.finish(lookup, None)
        return
    lookup.final = live[0]
    self.query(lookup, live[0])


@answer(
    "14.2",
    misconception="a timeout removes a successor for good",
    rejected_by="crashes_and_recoveries",
    variant="a timeout removes a successor for good",
)
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    self.successors = tuple(n for n in self.successors if n != peer)
    lookup.path[:] = [n for n in lookup.path if n != peer]
    self.query(lookup, lookup.path[-1])


@answer(
    "14.2",
    misconception="a lookup gives up after five timeouts",
    rejected_by="crashes_and_recoveries",
    variant="a lookup gives up after five timeouts",
)
def closest_preceding_node(self, key, failed):
    nodes = [n for n in (*self.fingers, *self.successors) if n not in failed and between(self.id, n, key)]
    return max(nodes, key=lambda n: clockwise_distance(self.id, n), default=None)


@answer(
    "14.2",
    misconception="a lookup gives up after five timeouts",
    rejected_by="crashes_and_recoveries",
    variant="a lookup gives up after five timeouts",
)
def on_lookup_reply(self, lookup, source, reply):
    if identifier_of(source) == lookup.key or getattr(lookup, "final", None) == source:
        self.finish(lookup, source)
        return
    if source not in lookup.path:
        lookup.path.append(source)
    if reply.next_hop is not None:
        self.query(lookup, reply.next_hop)
        return
    live = [n for n in reply.successors if n not in lookup.failed]
    if not live:
        self.finish(lookup, None)
        return
    lookup.final = live[0]
    self.query(lookup, live[0])


@answer(
    "14.2",
    misconception="a lookup gives up after five timeouts",
    rejected_by="crashes_and_recoveries",
    variant="a lookup gives up after five timeouts",
)
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    if len(lookup.failed) > SUCCESSOR_LIST_LENGTH:
        self.finish(lookup, None)
        return
    lookup.path[:] = [n for n in lookup.path if n != peer]
    self.query(lookup, lookup.path[-1])


@answer("14.2", variant="limits the path to twice ID_BITS hops", rejected_by="routes_around_failures")
def closest_preceding_node(self, key, failed):
    nodes = [n for n in (*self.fingers, *self.successors) if n not in failed and between(self.id, n, key)]
    return max(nodes, key=lambda n: clockwise_distance(self.id, n), default=None)


@answer("14.2", variant="limits the path to twice ID_BITS hops", rejected_by="routes_around_failures")
def on_lookup_reply(self, lookup, source, reply):
    if source == getattr(lookup, "final", None) or identifier_of(source) == lookup.key:
        self.finish(lookup, source)
        return
    if source not in lookup.path:
        lookup.path.append(source)
    if len(lookup.path) > 2 * ID_BITS:
        self.finish(lookup, None)
        return
    if reply.next_hop is not None:
        self.query(lookup, reply.next_hop)
        return
    live = [n for n in reply.successors if n not in lookup.failed]
    if not live:
        self.finish(lookup, None)
        return
    lookup.final = live[0]
    self.query(lookup, live[0])


@answer("14.2", variant="limits the path to twice ID_BITS hops", rejected_by="routes_around_failures")
def on_lookup_timeout(self, lookup, peer):
    lookup.failed.add(peer)
    lookup.path[:] = [n for n in lookup.path if n != peer]
    self.query(lookup, lookup.path[-1])
