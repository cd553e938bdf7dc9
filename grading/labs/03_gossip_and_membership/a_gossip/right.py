"""Lab 03, part gossip: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def numbers(pairs):
    """A digest, or counts, as a dict that says 0 for who is not named."""
    known = {}
    for name, number in pairs:
        known[name] = number
    return lambda name: known.get(name, 0)


# -- with helper functions and loops ------------------------------------------------------------------


@answer("3.1", variant="loops")
def on_news(self, source, news):
    fresh = []
    for sighting in news.sightings:
        if sighting in self.book or sighting in fresh:
            continue
        fresh.append(sighting)
    if not fresh:
        return
    self.keep(fresh)
    for neighbour in reversed(self.neighbours):
        if neighbour == source:
            continue
        self.send(peer=neighbour, message=News(sightings=tuple(fresh)))


@answer("3.2", variant="loops")
def on_digest(self, source, digest):
    far, near = numbers(digest.have), numbers(self.have())
    if not digest.is_answer:
        for origin, number in digest.have:
            if near(origin) < number:
                self.send(source, Digest(self.have(), True))
                break
    lacking = [s for s in self.book if far(s[0]) < s[1]]
    if lacking:
        self.send(source, News(tuple(sorted(lacking))))


@answer("3.3", variant="loops")
def spread(self):
    for rumour in sorted(self.hot):
        if self.useless[rumour] >= self.tired:
            self.hot.discard(rumour)
    if not self.hot:
        return
    self.set_timer("round", ROUND_MS)
    order = list(self.peers)
    self.random.shuffle(order)
    for peer in order[: self.fanout]:
        self.send(peer, News(tuple(sorted(self.hot))))


@answer("3.4", variant="loops")
def queue(self, source, fresh):
    was_empty = not self.outbox
    for neighbour in self.neighbours:
        if neighbour == source:
            continue
        if neighbour not in self.outbox:
            self.outbox[neighbour] = []
        self.outbox[neighbour] += list(fresh)
    if was_empty and self.outbox:
        self.set_timer("flush", self.batch_ms)


@answer("3.5", variant="loops")
def on_counts(self, source, message):
    seen = numbers(message.counts)
    mine = numbers(self.pairs())
    lacks = False
    for tower in sorted({*dict(message.counts), *self.counts}):
        self.counts[tower] = seen(tower) if seen(tower) > mine(tower) else mine(tower)
        lacks = lacks or self.counts[tower] > seen(tower)
    self.save()
    if lacks:
        self.send(source, Counts(self.pairs()))


# -- sets, a flag for the timer, counts kept by replacing the dict ------------------------------------


@answer("3.1", variant="sets")
def on_news(self, source, news):
    fresh = tuple(sorted(set(news.sightings) - self.book))
    if fresh:
        self.keep(fresh)
        [self.send(n, News(fresh)) for n in sorted(set(self.neighbours) - {source})]


@answer("3.2", variant="sets")
def on_digest(self, source, digest):
    theirs = dict(digest.have)
    if lacking := sorted(s for s in self.book if s[1] not in range(1, theirs.get(s[0], 0) + 1)):
        self.send(source, News(tuple(lacking)))
    mine = dict(self.have())
    ahead = {origin for origin in theirs if theirs[origin] > mine.get(origin, 0)}
    if ahead and digest.is_answer is False:
        self.send(source, Digest(tuple(mine.items()), True))


@answer("3.3", variant="sets")
def spread(self):
    boring = {r for r in self.hot if not self.useless[r] < self.tired}
    self.hot -= boring
    if len(self.hot) > 0:
        told = set()
        while len(told) < min(self.fanout, len(self.peers)):
            told.add(self.random.choice(self.peers))
        for peer in sorted(told):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS, ROUND_MS)


@answer("3.4", variant="sets")
def queue(self, source, fresh):
    for neighbour in self.neighbours:
        if neighbour != source:
            if not self.outbox:
                self.set_timer("flush", self.batch_ms)
            waiting = self.outbox.get(neighbour, [])
            self.outbox[neighbour] = [*waiting, *fresh]


@answer("3.5", variant="sets")
def on_counts(self, source, message):
    theirs = dict(message.counts)
    towers = sorted(set(theirs) | set(self.counts))
    self.counts = {t: max(theirs.get(t, 0), self.counts.get(t, 0)) for t in towers}
    if self.counts != theirs:
        self.send(source, Counts(tuple(self.counts.items())))


# -- early returns, and the outbox sorted --------------------------------------------------------------


@answer("3.1", variant="early returns")
def on_news(self, source, news):
    fresh = tuple(filter(lambda sighting: sighting not in self.book, news.sightings))
    if len(fresh) == 0:
        return
    self.keep(sorted(fresh))
    targets = [neighbour for neighbour in self.neighbours if neighbour is not source and neighbour != source]
    for neighbour in targets:
        self.send(neighbour, News(fresh))


@answer("3.2", variant="early returns")
def on_digest(self, source, digest):
    lacking = set(self.book)
    for origin, number in digest.have:
        lacking -= {s for s in lacking if s[0] == origin and s[1] <= number}
    if lacking:
        self.send(source, News(tuple(sorted(lacking, reverse=True))))
    if digest.is_answer:
        return
    ours = dict(self.have())
    if all(ours.get(origin, 0) >= number for origin, number in digest.have):
        return
    self.send(source, Digest(self.have(), is_answer=True))


@answer("3.5", variant="early returns")
def on_counts(self, source, message):
    for tower, count in message.counts:
        if count > self.counts.get(tower, 0):
            self.counts[tower] = count
    theirs = dict(message.counts)
    if all(theirs.get(tower, 0) >= count for tower, count in self.counts.items()):
        return
    self.send(source, Counts(self.pairs()))


# -- the timer first, even if nobody is to get the news ----------------------------------------------


@answer("3.4", variant="the timer first")
def queue(self, source, fresh):
    if not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for neighbour in self.neighbours:
        if neighbour != source:
            self.outbox.setdefault(neighbour, []).extend(fresh)


# -- a number for every tower, 0 as well ---------------------------------------------------------------


@answer("3.5", variant="zeros too")
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for tower in (self.id, *self.peers):
        self.counts[tower] = max(self.counts.get(tower, 0), theirs.get(tower, 0))
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


# -- one answer alone -------------------------------------------------------------------------------


@answer("3.5", variant="nobody knows my own number better")
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for tower, count in theirs.items():
        if tower != self.id:
            self.counts[tower] = max(count, self.counts.get(tower, 0))
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


# -- other designs for anti-entropy --------------------------------------------------------------------


@answer("3.2", variant="a log per origin")
def on_digest(self, source, digest):
    logs = {}
    for update in sorted(self.book):
        logs.setdefault(update[0], []).append(update)
    is_behind = False
    for origin, covered in digest.have:
        log, matched = logs.get(origin, []), set()
        while log and log[0][1] <= covered:
            matched.add(log.pop(0)[1])
        is_behind |= len(matched) < covered
    if suffixes := tuple(update for log in logs.values() for update in log):
        self.send(source, News(suffixes))
    if is_behind and not digest.is_answer:
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", variant="digests as sets of ids")
def on_digest(self, source, digest):
    def ids(have):
        return {(origin, number) for origin, last in have for number in range(1, last + 1)}

    theirs = ids(digest.have)
    if not digest.is_answer and not theirs <= ids(self.have()):
        self.send(source, Digest(self.have(), is_answer=True))
    if missing := sorted(update for update in self.book if update[:2] not in theirs):
        self.send(source, News(tuple(missing)))


@answer("3.5", variant="passes on entries of 0")
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for node, count in message.counts:
        self.counts[node] = max(self.counts.get(node, 0), count)
    if any(node not in theirs or count > theirs[node] for node, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))
