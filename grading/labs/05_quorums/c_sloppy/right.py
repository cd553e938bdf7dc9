"""Lab 05, part c: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def older(kept, tag):
    """Is what is kept (a pair, or None) older than `tag`?"""
    return kept is None or kept[0] < tag


@answer("5.11", variant="one loop")
def targets(self):
    chosen, free = {}, [peer for peer in self.peers[HOMES:] if peer not in self.suspects]
    for home in self.peers[:HOMES]:
        if home not in self.suspects:
            chosen[home] = None
        elif free:
            chosen[free.pop(0)] = home
    return chosen


@answer("5.12", variant="one loop")
def keep_hint(self, source, update):
    if older(self.hints.get(update.owner), update.tag):
        self.hints = {**self.hints, update.owner: (update.tag, update.value)}
    self.set_timer("handoff", HANDOFF_MS)
    self.save_hints()
    self.send(source, UpdateReply(phase=update.phase))


@answer("5.13", variant="one loop")
def on_handoff_reply(self, source, reply):
    kept = self.hints.get(source)
    if kept is None or kept[0] > reply.tag:
        return
    self.hints = {owner: pair for owner, pair in self.hints.items() if owner != source}
    self.save_hints()
    if not self.hints:
        self.cancel_timer("handoff")


@answer("5.14", variant="one loop")
def newest_held(self):
    best = self.tag, self.value
    for pair in self.hints.values():
        if pair[0] > best[0]:
            best = pair
    return best


# -- a stand-in that sends a hint home at once, and lets go only of the very tag -------------------------


@answer("5.11", variant="exact")
def targets(self):
    healthy = [peer for peer in self.peers if peer not in self.suspects][:HOMES]
    lost = iter([home for home in self.peers[:HOMES] if home in self.suspects])
    return {peer: None if peer in self.peers[:HOMES] else next(lost) for peer in healthy}


@answer("5.12", variant="exact")
def keep_hint(self, source, update):
    pair = update.tag, update.value
    kept = self.hints.setdefault(update.owner, pair)
    if kept[0] < pair[0]:
        self.hints[update.owner] = pair
    self.save_hints()
    self.send(source, UpdateReply(update.phase))
    self.set_timer("handoff", HANDOFF_MS)


@answer("5.13", variant="exact")
def on_handoff_reply(self, source, reply):
    if source in self.hints:
        tag, _ = self.hints[source]
        if tag == reply.tag:
            self.hints.pop(source)
            self.save_hints()


@answer("5.14", variant="exact")
def newest_held(self):
    tags = dict(self.hints.values()) | {self.tag: self.value}
    return max(tags), tags[max(tags)]
