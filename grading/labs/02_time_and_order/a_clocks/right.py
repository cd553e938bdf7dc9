"""Lab 02, part clocks: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def later(mine, theirs):
    """The later of two stamps, of which the second may be missing."""
    return mine if theirs is None or theirs < mine else theirs


# -- by the letter of the papers ---------------------------------------------------------------------


@answer("2.1", variant="by the letter")
def next_time(self, received):
    if received is not None and received > self.time:
        self.time = received
    self.time += 1
    return self.time


@answer("2.2", variant="by the letter")
def next_vector(self, received):
    vector = [*self.vector]
    vector[self.place] = vector[self.place] + 1
    if received:
        for place in range(len(vector)):
            if received[place] > vector[place]:
                vector[place] = received[place]
    self.vector = tuple(vector)
    return self.vector


@answer("2.3", variant="by the letter")
def compare(left, right):
    if left == right:
        return Order.SAME
    if all(a <= b for a, b in zip(left, right)):
        return Order.BEFORE
    if all(b <= a for a, b in zip(left, right)):
        return Order.AFTER
    return Order.CONCURRENT


@answer("2.4", variant="by the letter")
def next_hybrid(self, received):
    old = self.l
    theirs, count = received if received is not None else (-1, -1)
    self.l = max(old, theirs, self.wall_ms())
    if self.l == old == theirs:
        self.c = max(self.c, count) + 1
    elif self.l == old:
        self.c = self.c + 1
    elif self.l == theirs:
        self.c = count + 1
    else:
        self.c = 0
    return (self.l, self.c)


# -- with a helper of its own, everything kept in other attributes, too ----------------------------------


@answer("2.1", variant="a helper")
def next_time(self, received):
    self.time = later(self.time, received)
    self.time = self.time + 1
    self.last = self.time
    return self.last


@answer("2.2", variant="a helper")
def next_vector(self, received):
    counts = dict(enumerate(self.vector))
    for place, known in enumerate(received or ()):
        counts[place] = later(counts[place], known)
    counts[self.place] += 1
    self.vector = tuple(counts[place] for place in sorted(counts))
    return self.vector


@answer("2.3", variant="a helper")
def compare(left, right):
    signs = {(a > b) - (a < b) for a, b in zip(left, right)} - {0}
    if len(signs) == 2:
        return Order.CONCURRENT
    return {-1: Order.BEFORE, 1: Order.AFTER}.get(signs.pop() if signs else 0, Order.SAME)


@answer("2.4", variant="a helper")
def next_hybrid(self, received):
    wall, (l, c) = self.wall_ms(), later((self.l, self.c), received)
    self.l, self.c = max((wall, 0), (l, c + 1))
    return self.l, self.c


# -- recursion, sets, and sums ---------------------------------------------------------------------------


@answer("2.1", variant="another way round")
def next_time(self, received):
    known = [self.time] if received is None else [self.time, received]
    self.time = sorted(known)[-1] + 1
    return self.time


@answer("2.2", variant="another way round")
def next_vector(self, received):
    if received is not None:
        self.vector = tuple(sorted(pair)[1] for pair in zip(self.vector, received))
        return self.next_vector(None)
    self.vector = (*self.vector[: self.place], self.vector[self.place] + 1, *self.vector[self.place + 1 :])
    return self.vector


@answer("2.3", variant="another way round")
def compare(left, right):
    joint = tuple(map(max, left, right))
    if left == joint == right:
        return Order.SAME
    if joint == right:
        return Order.BEFORE
    return Order.AFTER if joint == left else Order.CONCURRENT


@answer("2.4", variant="another way round")
def next_hybrid(self, received):
    stamps = [(self.l, self.c)] + ([tuple(received)] if received else [])
    latest = max(l for l, _ in stamps)
    count = max(c for l, c in stamps if l == latest) + 1
    if self.wall_ms() > latest:
        latest, count = self.wall_ms(), 0
    self.l = latest
    self.c = count
    return latest, count
