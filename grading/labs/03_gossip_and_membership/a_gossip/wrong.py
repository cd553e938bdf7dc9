"""Lab 03, part gossip: wrong answers, each what a learner would type, named after the misconception."""

from grading.authoring.answers import answer

# -- 3.1 -------------------------------------------------------------------------------------------


@answer(
    "3.1",
    misconception="tell everybody, the sender too",
    rejected_by="news_is_passed_on",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            self.send(neighbour, News(fresh))


@answer(
    "3.1",
    misconception="a flood goes to all peers",
    rejected_by="news_is_passed_on",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    if fresh:
        self.keep(fresh)
        for peer in self.peers:
            if peer != source:
                self.send(peer, News(fresh))


@answer(
    "3.1",
    misconception="who is told need not tell",
    rejected_by="news_is_passed_on",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    if fresh:
        self.keep(fresh)
        if source not in self.peers:
            for neighbour in self.neighbours:
                self.send(neighbour, News(fresh))


@answer(
    "3.1",
    misconception="only other towers bring news",
    rejected_by="posts_go_to_all",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    if fresh:
        self.keep(fresh)
        if source in self.neighbours:
            for neighbour in self.neighbours:
                if neighbour != source:
                    self.send(neighbour, News(fresh))
        else:
            self.send(self.neighbours[0], News(fresh))


@answer(
    "3.1",
    misconception="pass everything on, it cannot hurt",
    rejected_by="known_news_stops",
)
def on_news(self, source, news):
    self.keep(tuple(s for s in news.sightings if s not in self.book))
    for neighbour in self.neighbours:
        if neighbour != source:
            self.send(neighbour, news)


@answer(
    "3.1",
    misconception="one new thing makes the whole message new",
    rejected_by="known_news_stops",
)
def on_news(self, source, news):
    if any(s not in self.book for s in news.sightings):
        self.keep(tuple(s for s in news.sightings if s not in self.book))
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, news)


@answer(
    "3.1",
    misconception="one known thing makes the whole message old",
    rejected_by="news_is_passed_on",
)
def on_news(self, source, news):
    if not any(s in self.book for s in news.sightings):
        self.keep(news.sightings)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(news.sightings))


@answer(
    "3.1", misconception="memory is enough", rejected_by="news_is_kept"
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    if fresh:
        self.book.update(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer(
    "3.1",
    misconception="tell first, write when there is time",
    rejected_by="news_is_kept",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    for neighbour in self.neighbours:
        if fresh and neighbour != source:
            self.send(neighbour, News(fresh))
    if fresh:
        self.keep(fresh)


@answer(
    "3.1",
    misconception="the same words are the same sighting",
    rejected_by="news_is_passed_on",
)
def on_news(self, source, news):
    texts = {text for _, _, text in self.book}
    fresh = tuple(s for s in news.sightings if s[2] not in texts)
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer(
    "3.1",
    misconception="keeping it once more does no harm",
    rejected_by="known_news_stops",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    self.keep(news.sightings)
    for neighbour in self.neighbours:
        if fresh and neighbour != source:
            self.send(neighbour, News(fresh))


@answer("3.1", misconception="a tower and a number are one sighting for ever", rejected_by="news_is_passed_on")
def on_news(self, source, news):
    known = {(origin, number) for origin, number, _ in self.book}
    fresh = tuple(s for s in news.sightings if (s[0], s[1]) not in known)
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer("3.1", misconception="a lower number is older, and known", rejected_by="news_is_passed_on")
def on_news(self, source, news):
    highest = {origin: number for origin, number, _ in sorted(self.book)}
    fresh = tuple(s for s in news.sightings if s[1] > highest.get(s[0], 0))
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer("3.1", misconception="nobody tells me what I have seen myself", rejected_by="news_is_passed_on")
def on_news(self, source, news):
    is_post = source not in self.peers
    fresh = tuple(s for s in news.sightings if s not in self.book and (is_post or s[0] != self.id))
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer("3.1", misconception="what I have not passed on in this life is new", rejected_by="known_news_stops")
def on_news(self, source, news):
    self.told = getattr(self, "told", set())
    fresh = tuple(s for s in news.sightings if s not in self.told)
    if fresh:
        self.told.update(fresh)
        self.keep([s for s in fresh if s not in self.book])
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer("3.1", misconception="a call has always something to say", rejected_by="known_news_stops")
def on_news(self, source, news):
    if news.sightings and self.book.issuperset(news.sightings):
        return
    fresh = tuple(s for s in news.sightings if s not in self.book)
    self.keep(fresh)
    for neighbour in self.neighbours:
        if neighbour != source:
            self.send(neighbour, News(fresh))


@answer("3.1", misconception="an empty text is no sighting", rejected_by="news_is_passed_on")
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book and s[2])
    if fresh:
        self.keep(fresh)
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(fresh))


@answer("3.1", misconception="two who say the same in one message have seen the same", rejected_by="news_is_passed_on")
def on_news(self, source, news):
    fresh = {text: (origin, number, text) for origin, number, text in news.sightings
             if (origin, number, text) not in self.book}
    if fresh:
        self.keep(tuple(fresh.values()))
        for neighbour in self.neighbours:
            if neighbour != source:
                self.send(neighbour, News(tuple(fresh.values())))


# -- 3.2 -------------------------------------------------------------------------------------------


@answer("3.2", misconception="send the whole book", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    if any(s[1] > theirs.get(s[0], 0) for s in self.book):
        self.send(source, News(tuple(sorted(self.book))))
    if not digest.is_answer and any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer(
    "3.2",
    misconception="only towers that they name",
    rejected_by="lacking_is_pushed",
)
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[0] in theirs and s[1] > theirs[s[0]])
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer(
    "3.2",
    misconception="what is at the number is missing too",
    rejected_by="lacking_is_pushed",
)
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] >= theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer("3.2", misconception="pushing is enough", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs = dict(digest.have)
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))


@answer("3.2", misconception="either they lack something or I do", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    elif not digest.is_answer and any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer(
    "3.2", misconception="compare totals, tower by tower is too much", rejected_by="lacking_is_pulled"
)
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and sum(theirs.values()) > sum(ours.values()):
        self.send(source, Digest(self.have(), True))


@answer("3.2", misconception="a digest is always answered by one", rejected_by="answers_end_it")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer("3.2", misconception="always show one's own digest", rejected_by="equal_books_are_silent")
def on_digest(self, source, digest):
    theirs = dict(digest.have)
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer:
        self.send(source, Digest(self.have(), True))


@answer("3.2", misconception="an empty News does no harm", rejected_by="equal_books_are_silent")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    self.send(source, News(tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))))
    if not digest.is_answer and any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer("3.2", misconception="the answer is a new question", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have()))


@answer(
    "3.2", misconception="the news is for the neighbours", rejected_by="lacking_is_pushed"
)
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    for neighbour in self.neighbours:
        if lacking:
            self.send(neighbour, News(lacking))
    if not digest.is_answer and any(n > ours.get(o, 0) for o, n in digest.have):
        self.send(source, Digest(self.have(), True))


@answer("3.2", misconception="whoever has another digest has something for me", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    theirs = dict(digest.have)
    lacking = tuple(s for s in self.book if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and digest.have != self.have():
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="what was sent has arrived", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    self.sent = getattr(self, "sent", set())
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0) and (source, s) not in self.sent)
    if lacking:
        self.sent.update((source, s) for s in lacking)
        self.send(source, News(lacking))
    if not digest.is_answer and any(number > ours.get(origin, 0) for origin, number in digest.have):
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="everybody knows what they have seen themselves", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[0] != source and s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and any(number > ours.get(origin, 0) for origin, number in digest.have):
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="of my own sightings I lack none", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    behind = any(number > ours.get(origin, 0) for origin, number in digest.have if origin != self.id)
    if behind and not digest.is_answer:
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="what was asked once will be answered", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    asked = self.__dict__.setdefault("asked", set())
    behind = any(number > ours.get(origin, 0) for origin, number in digest.have)
    if behind and not digest.is_answer and digest.have not in asked:
        asked.add(digest.have)
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="a digest is about the towers that they name", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    behind = any(number > ours.get(origin, 0) for origin, number in digest.have)
    if behind and not digest.is_answer:
        self.send(source, Digest(tuple(p for p in self.have() if p[0] in theirs), is_answer=True))


@answer("3.2", misconception="an empty book has nothing to compare", rejected_by="lacking_is_pulled")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    behind = any(number > ours.get(origin, 0) for origin, number in digest.have)
    if behind and not digest.is_answer and self.book:
        self.send(source, Digest(self.have(), is_answer=True))


# -- 3.3 -------------------------------------------------------------------------------------------


@answer(
    "3.3",
    misconception="a random peer, so many times",
    rejected_by="fanout_is_kept",
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for _ in range(min(self.fanout, len(self.peers))):
            self.send(self.random.choice(self.peers), News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3", misconception="one message for each rumour", rejected_by="fanout_is_kept"
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            for rumour in sorted(self.hot):
                self.send(peer, News((rumour,)))
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="tell all, to be sure", rejected_by="fanout_is_kept")
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        self.broadcast(News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="the first ones will do", rejected_by="all_peers_get_their_turn")
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.peers[: self.fanout]:
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="choose friends once", rejected_by="all_peers_get_their_turn")
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if not hasattr(self, "friends"):
        self.friends = self.random.sample(self.peers, min(self.fanout, len(self.peers)))
    if self.hot:
        for peer in self.friends:
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="a rumour stays hot",
    rejected_by="tired_of_a_rumour",
)
def spread(self):
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="tired of one, tired of all",
    rejected_by="tired_of_a_rumour",
)
def spread(self):
    if any(self.useless[r] >= self.tired for r in self.hot):
        self.hot = set()
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="told in vain once is enough",
    rejected_by="tired_of_a_rumour",
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] == 0}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="one useless telling more",
    rejected_by="tired_of_a_rumour",
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] <= self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3", misconception="one round is all", rejected_by="rounds_end"
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))


@answer(
    "3.3", misconception="rounds never end", rejected_by="rounds_end"
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
    self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="there are always enough peers", rejected_by="fewer_peers_than_fanout")
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, self.fanout):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="all towers are as patient as the first",
    rejected_by="tired_of_a_rumour",
)
def spread(self):
    self.hot = {rumour for rumour in self.hot if self.useless[rumour] < TIRED}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="boredom comes one step at a time", rejected_by="rounds_end")
def spread(self):
    self.hot = {rumour for rumour in self.hot if self.useless[rumour] != self.tired}
    if self.hot:
        news = News(tuple(sorted(self.hot)))
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, news)
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="if not all can be chosen from, one will do", rejected_by="fewer_peers_than_fanout")
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        news = News(tuple(sorted(self.hot)))
        for peer in self.random.sample(self.peers, self.fanout if len(self.peers) > self.fanout else 1):
            self.send(peer, news)
        self.set_timer("round", ROUND_MS)


# -- 3.4 -------------------------------------------------------------------------------------------


@answer("3.4", misconception="each arrival sets the timer", rejected_by="flush_is_not_put_off")
def queue(self, source, fresh):
    for neighbour in self.neighbours:
        if neighbour != source:
            self.outbox.setdefault(neighbour, []).extend(fresh)
            self.set_timer("flush", self.batch_ms)


@answer("3.4", misconception="no batch, no delay", rejected_by="parcels_hold_all")
def queue(self, source, fresh):
    for neighbour in self.neighbours:
        if neighbour != source:
            self.send(neighbour, News(fresh))


@answer(
    "3.4", misconception="the last sightings count", rejected_by="parcels_hold_all"
)
def queue(self, source, fresh):
    receivers = [n for n in self.neighbours if n != source]
    if receivers and not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for neighbour in receivers:
        self.outbox[neighbour] = list(fresh)


@answer(
    "3.4",
    misconception="one parcel for all, the source included",
    rejected_by="no_parcel_for_the_source",
)
def queue(self, source, fresh):
    if not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for neighbour in self.neighbours:
        self.outbox.setdefault(neighbour, []).extend(fresh)


@answer(
    "3.4",
    misconception="the timer is set when somebody else sets it",
    rejected_by="flush_is_not_put_off",
)
def queue(self, source, fresh):
    for neighbour in self.neighbours:
        if neighbour != source:
            self.outbox.setdefault(neighbour, []).extend(fresh)


@answer(
    "3.4",
    misconception="look into the outbox after filling it",
    rejected_by="flush_is_not_put_off",
)
def queue(self, source, fresh):
    for neighbour in self.neighbours:
        if neighbour != source:
            self.outbox.setdefault(neighbour, []).extend(fresh)
    if not self.outbox:
        self.set_timer("flush", self.batch_ms)


@answer("3.4", misconception="one timer for the first batch", rejected_by="flush_is_not_put_off")
def queue(self, source, fresh):
    receivers = [n for n in self.neighbours if n != source]
    if receivers and not hasattr(self, "running"):
        self.running = True
        self.set_timer("flush", self.batch_ms)
    for neighbour in receivers:
        self.outbox.setdefault(neighbour, []).extend(fresh)


@answer(
    "3.4", misconception="a batch leaves when it is large", rejected_by="flush_is_not_put_off"
)
def queue(self, source, fresh):
    for neighbour in self.neighbours:
        if neighbour != source:
            self.outbox.setdefault(neighbour, []).extend(fresh)
            if len(self.outbox[neighbour]) >= 3:
                self.set_timer("flush", 0)


@answer("3.4", misconception="everybody knows what they have seen themselves", rejected_by="parcels_hold_all")
def queue(self, source, fresh):
    receivers = [neighbour for neighbour in self.neighbours if neighbour != source]
    if receivers and not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for neighbour in receivers:
        self.outbox.setdefault(neighbour, []).extend(s for s in fresh if s[0] != neighbour)


@answer("3.4", misconception="a tower and a number are one sighting for ever", rejected_by="parcels_hold_all")
def queue(self, source, fresh):
    receivers = [n for n in self.neighbours if n != source]
    if receivers and not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for n in receivers:
        self.outbox[n] = sorted({s[:2]: s for s in [*self.outbox.get(n, []), *fresh]}.values())


@answer("3.4", misconception="the same words are the same sighting", rejected_by="parcels_hold_all")
def queue(self, source, fresh):
    receivers = [n for n in self.neighbours if n != source]
    if receivers and not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for n in receivers:
        box = self.outbox.setdefault(n, [])
        box.extend(s for s in fresh if all(s[2] != other[2] for other in box))


# -- 3.5 -------------------------------------------------------------------------------------------


@answer("3.5", misconception="totals are added", rejected_by="merge_is_a_maximum")
def on_counts(self, source, message):
    for tower, count in message.counts:
        if tower != self.id:
            self.counts[tower] = self.counts.get(tower, 0) + count


@answer(
    "3.5", misconception="the latest message is right", rejected_by="merge_is_a_maximum"
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    self.counts.update(theirs)
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


@answer(
    "3.5",
    misconception="who has the higher total has the truth",
    rejected_by="merge_is_a_maximum",
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    if sum(theirs.values()) > sum(self.counts.values()):
        self.counts = {**theirs, self.id: self.counts.get(self.id, 0)}
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


@answer(
    "3.5",
    misconception="only the sender's own number is news",
    rejected_by="merge_is_a_maximum",
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    self.counts[source] = max(self.counts.get(source, 0), theirs.get(source, 0))
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


@answer(
    "3.5",
    misconception="only towers that are known already",
    rejected_by="merge_is_a_maximum",
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for tower in self.counts:
        self.counts[tower] = max(self.counts[tower], theirs.get(tower, 0))
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


@answer(
    "3.5",
    misconception="add what is more than before, whoever counted it",
    rejected_by=("merge_is_idempotent", "merge_is_a_maximum"),
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for tower, count in theirs.items():
        known = self.counts.get(tower, 0)
        self.counts[tower] = count if count >= known else known + 1
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


@answer(
    "3.5", misconception="always answer", rejected_by="counts_are_answered"
)
def on_counts(self, source, message):
    for tower, count in message.counts:
        self.counts[tower] = max(count, self.counts.get(tower, 0))
    self.send(source, Counts(self.pairs()))


@answer(
    "3.5",
    misconception="who tells needs no answer",
    rejected_by="counts_are_answered",
)
def on_counts(self, source, message):
    for tower, count in message.counts:
        self.counts[tower] = max(count, self.counts.get(tower, 0))


@answer("3.5", misconception="a first one is no difference", rejected_by="counts_are_answered")
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for tower, count in theirs.items():
        self.counts[tower] = max(count, self.counts.get(tower, 0))
    if any(count > theirs.get(tower, 1) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


@answer("3.5", misconception="what was answered once has arrived", rejected_by="counts_are_answered")
def on_counts(self, source, message):
    self.told = getattr(self, "told", {})
    theirs = dict(message.counts)
    for tower, count in theirs.items():
        self.counts[tower] = max(count, self.counts.get(tower, 0))
    is_behind = any(count > theirs.get(tower, 0) for tower, count in self.counts.items())
    if is_behind and self.told.get(source) != self.pairs():
        self.told[source] = self.pairs()
        self.send(source, Counts(self.pairs()))


@answer(
    "3.5",
    misconception="what others told is kept beside self.counts, which grows when it counts itself",
    rejected_by="merge_is_a_maximum",
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    self.known = getattr(self, "known", dict(self.counts))
    for tower, count in theirs.items():
        self.known[tower] = max(count, self.known.get(tower, 0))
    self.counts = {**self.counts, **self.known}
    if any(count > theirs.get(tower, 0) for tower, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))


# -- other sizes, boundaries, and state that outlives an operation ----------------------------------


@answer("3.1", misconception="a node with nobody to forward to need not store", rejected_by="news_is_kept")
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    receivers = [peer for peer in self.neighbours if peer != source]
    if fresh and receivers:
        self.keep(fresh)
        for peer in receivers:
            self.send(peer, News(fresh))


@answer("3.1", misconception="a batch that ends with a known update is known", rejected_by="news_is_kept")
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    receivers = [peer for peer in self.neighbours if peer != source]
    if fresh and news.sightings[-1] in fresh:
        self.keep(fresh)
        for peer in receivers:
            self.send(peer, News(fresh))


@answer(
    "3.1",
    misconception="a client's update may be persisted after it is sent",
    rejected_by="news_is_kept",
)
def on_news(self, source, news):
    fresh = tuple(s for s in news.sightings if s not in self.book)
    receivers = [peer for peer in self.neighbours if peer != source]
    if fresh:
        if source in self.peers:
            self.keep(fresh)
        for peer in receivers:
            self.send(peer, News(fresh))
        if source not in self.peers:
            self.keep(fresh)


@answer(
    "3.2",
    misconception="a peer never loses what its digest once covered",
    rejected_by="lacking_is_pushed",
)
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    self.covered = getattr(self, "covered", {})
    theirs = self.covered[source] = {**self.covered.get(source, {}), **theirs}
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and any(n > ours.get(origin, 0) for origin, n in digest.have):
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="the node's own digest is computed once", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    self.ours = getattr(self, "ours", None) or dict(self.have())
    theirs, ours = dict(digest.have), self.ours
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    if not digest.is_answer and any(n > ours.get(origin, 0) for origin, n in digest.have):
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.2", misconception="a response carries at most 20 updates", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking[:20]))
    if not digest.is_answer and any(n > ours.get(origin, 0) for origin, n in digest.have):
        self.send(source, Digest(self.have(), is_answer=True))


@answer(
    "3.2",
    misconception="a peer that has answered once is never asked again",
    rejected_by="lacking_is_pushed",
)
def on_digest(self, source, digest):
    theirs, ours = dict(digest.have), dict(self.have())
    lacking = tuple(s for s in sorted(self.book) if s[1] > theirs.get(s[0], 0))
    if lacking:
        self.send(source, News(lacking))
    self.done = getattr(self, "done", set()) | ({source} if digest.is_answer else set())
    if source not in self.done and any(n > ours.get(origin, 0) for origin, n in digest.have):
        self.send(source, Digest(self.have(), is_answer=True))


@answer("3.3", misconception="a dropped rumour can stay in self.hot", rejected_by="rounds_end")
def spread(self):
    hot = {r for r in self.hot if self.useless[r] < self.tired}
    if hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="the previous round's peers are left out",
    rejected_by="all_peers_get_their_turn",
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        others = [p for p in self.peers if p not in getattr(self, "last", ())]
        others = others if len(others) >= self.fanout else self.peers
        self.last = self.random.sample(others, min(self.fanout, len(others)))
        for peer in self.last:
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="a round carries at most five rumours", rejected_by="fanout_is_kept")
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot)[:5])))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.3",
    misconception="the default fan-out decides whether peers are few",
    rejected_by="fewer_peers_than_fanout",
)
def spread(self):
    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in self.random.sample(self.peers, self.fanout if len(self.peers) > FANOUT else len(self.peers)):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer("3.3", misconception="the global random generator will do", rejected_by="all_peers_get_their_turn")
def spread(self):
    import random

    self.hot = {r for r in self.hot if self.useless[r] < self.tired}
    if self.hot:
        for peer in random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer("3.4", misconception="a client's update restarts the timer", rejected_by="flush_is_not_put_off")
def queue(self, source, fresh):
    receivers = [peer for peer in self.neighbours if peer != source]
    if receivers and (not self.outbox or source not in self.peers):
        self.set_timer("flush", self.batch_ms)
    for peer in receivers:
        self.outbox.setdefault(peer, []).extend(fresh)


@answer("3.4", misconception="a batch holds at most 32 updates", rejected_by="parcels_hold_all")
def queue(self, source, fresh):
    receivers = [peer for peer in self.neighbours if peer != source]
    if receivers and not self.outbox:
        self.set_timer("flush", self.batch_ms)
    for peer in receivers:
        self.outbox[peer] = [*self.outbox.get(peer, ()), *fresh][-32:]


@answer(
    "3.4",
    misconception="the timer is not running while at most one neighbour waits",
    rejected_by="flush_is_not_put_off",
)
def queue(self, source, fresh):
    receivers = [peer for peer in self.neighbours if peer != source]
    if receivers and len(self.outbox) <= 1:
        self.set_timer("flush", self.batch_ms)
    for peer in receivers:
        self.outbox.setdefault(peer, []).extend(fresh)


@answer(
    "3.5",
    misconception="a sender is behind only in this node's entry or a missing one",
    rejected_by="counts_are_answered",
)
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for node, count in theirs.items():
        self.counts[node] = max(count, self.counts.get(node, 0))
    if self.counts.get(self.id, 0) > theirs.get(self.id, 0) or self.counts.keys() - theirs.keys():
        self.send(source, Counts(self.pairs()))


@answer("3.5", misconception="a sender that was behind once stays behind", rejected_by="counts_are_answered")
def on_counts(self, source, message):
    theirs = dict(message.counts)
    for node, count in theirs.items():
        self.counts[node] = max(count, self.counts.get(node, 0))
    self.behind = getattr(self, "behind", set())
    if source in self.behind or any(count > theirs.get(node, 0) for node, count in self.counts.items()):
        self.behind.add(source)
        self.send(source, Counts(self.pairs()))


@answer("3.1", misconception="origin and text identify an update", rejected_by="news_is_passed_on")
def on_news(self, source, news):
    known = {(o, t) for o, _, t in self.book}
    fresh = tuple(s for s in news.sightings if (s[0], s[2]) not in known)
    if fresh:
        self.keep(fresh)
        for n in self.neighbours:
            if n != source:
                self.send(n, News(fresh))


@answer("3.2", misconception="a push holds at most 100 updates", rejected_by="lacking_is_pushed")
def on_digest(self, source, digest):
    theirs, mine = dict(digest.have), dict(self.have())
    lack = tuple(sorted(s for s in self.book if s[1] > theirs.get(s[0], 0)))[:100]
    if lack:
        self.send(source, News(lack))
    if not digest.is_answer and any(n > mine.get(o, 0) for o, n in theirs.items()):
        self.send(source, Digest(self.have(), is_answer=True))


@answer(
    "3.3",
    misconception="dropping a rumour resets the counts of the others",
    rejected_by="tired_of_a_rumour",
)
def spread(self):
    left = {r for r in self.hot if self.useless[r] < self.tired}
    if left != self.hot:
        self.hot, self.useless = left, dict.fromkeys(left, 0)
    if self.hot:
        for peer in self.random.sample(self.peers, min(self.fanout, len(self.peers))):
            self.send(peer, News(tuple(sorted(self.hot))))
        self.set_timer("round", ROUND_MS)


@answer(
    "3.4",
    misconception="flushes at once when a batch has 100 updates",
    rejected_by="flush_is_not_put_off",
)
def queue(self, source, fresh):
    idle = not self.outbox
    for n in self.neighbours:
        if n != source:
            self.outbox.setdefault(n, []).extend(fresh)
    if any(len(batch) >= 100 for batch in self.outbox.values()):
        self.set_timer("flush", 0)
    elif idle and self.outbox:
        self.set_timer("flush", self.batch_ms)


@answer(
    "3.5",
    misconception="skips entries of 0 but responds when the source lacks one, so the exchange never ends",
    rejected_by="counts_are_answered",
)
def on_counts(self, source, message):
    for node, count in message.counts:
        if count > self.counts.get(node, 0):
            self.counts[node] = count
    theirs = dict(message.counts)
    if any(node not in theirs or count > theirs[node] for node, count in self.counts.items()):
        self.send(source, Counts(self.pairs()))
