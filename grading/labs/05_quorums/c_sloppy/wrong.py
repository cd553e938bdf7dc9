"""Lab 05, part c: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 5.11 ------------------------------------------------------------------------------------------


@answer("5.11", misconception="homes are homes, whether they answer or not", rejected_by="stand_ins_in_order")
def targets(self):
    return dict.fromkeys(self.peers[:HOMES])


@answer("5.11", misconception="without homes, fewer replicas will do", rejected_by="stand_ins_in_order")
def targets(self):
    return {home: None for home in self.peers[:HOMES] if home not in self.suspects}


@answer("5.11", misconception="a stand-in need not know for whom", rejected_by="stand_ins_in_order")
def targets(self):
    healthy = [peer for peer in self.peers if peer not in self.suspects]
    return dict.fromkeys(healthy[:HOMES])


@answer("5.11", misconception="the next one in the list is healthy", rejected_by="stand_ins_in_order")
def targets(self):
    down = [home for home in self.peers[:HOMES] if home in self.suspects]
    healthy = {home: None for home in self.peers[:HOMES] if home not in self.suspects}
    return healthy | dict(zip(self.peers[HOMES:], down))


@answer("5.11", misconception="everybody stands in for the first who is down", rejected_by="stand_ins_in_order")
def targets(self):
    down = [home for home in self.peers[:HOMES] if home in self.suspects]
    healthy = [peer for peer in self.peers if peer not in self.suspects][:HOMES]
    return {peer: None if peer in self.peers[:HOMES] else down[0] for peer in healthy}


@answer("5.11", misconception="the last in the list has the most time", rejected_by="stand_ins_in_order")
def targets(self):
    down = [home for home in self.peers[:HOMES] if home in self.suspects]
    others = [peer for peer in reversed(self.peers[HOMES:]) if peer not in self.suspects]
    return {home: None for home in self.peers[:HOMES] if home not in self.suspects} | dict(zip(others, down))


@answer("5.11", misconception="the more replicas, the better", rejected_by="homes_first")
def targets(self):
    return dict.fromkeys(peer for peer in self.peers if peer not in self.suspects)


@answer("5.11", misconception="there is always a stand-in", rejected_by="stand_ins_run_out")
def targets(self):
    others = [peer for peer in self.peers[HOMES:] if peer not in self.suspects]
    chosen = {}
    for home in self.peers[:HOMES]:
        if home in self.suspects:
            chosen[others.pop(0)] = home
        else:
            chosen[home] = None
    return chosen


@answer("5.11", misconception="a home that is down may still hear it", rejected_by="stand_ins_in_order")
def targets(self):
    homes = self.peers[:HOMES]
    away = [home for home in homes if home in self.suspects]
    healthy = [replica for replica in self.peers[HOMES:] if replica not in self.suspects]
    return {**dict.fromkeys(homes), **dict(zip(healthy, away, strict=False))}


@answer("5.11", misconception="when nobody is healthy, the homes may be", rejected_by="stand_ins_run_out")
def targets(self):
    homes, others = self.peers[:HOMES], self.peers[HOMES:]
    healthy = [p for p in others if p not in self.suspects]
    down = [h for h in homes if h in self.suspects]
    if not healthy and len(down) == len(homes):
        return dict.fromkeys(homes)
    return {h: None for h in homes if h not in self.suspects} | dict(zip(healthy, down))


@answer(
    "5.11",
    misconception="who is healthy is looked up when a suspicion is new",
    rejected_by="stand_ins_in_order",
)
def targets(self):
    homes, others = self.peers[:HOMES], self.peers[HOMES:]
    if not hasattr(self, "spare") or len(self.suspects) > self.known:
        self.known, self.spare = len(self.suspects), [one for one in others if one not in self.suspects]
    down = [home for home in homes if home in self.suspects]
    return {home: None for home in homes if home not in self.suspects} | dict(zip(self.spare, down))


# -- 5.12 ------------------------------------------------------------------------------------------


@answer("5.12", misconception="a hint is a value like any other", rejected_by="hints_are_apart")
def keep_hint(self, source, update):
    if update.tag > self.tag:
        self.tag, self.value = update.tag, update.value
        self.storage.save(tag=self.tag, value=self.value)
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="hints go home by themselves", rejected_by="hints_are_apart")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="the last hint is the newest", rejected_by="newer_hints_stay")
def keep_hint(self, source, update):
    self.hints[update.owner] = update.tag, update.value
    self.save_hints()
    self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="what is older than my own value is old", rejected_by="hints_are_apart")
def keep_hint(self, source, update):
    if update.tag > self.tag:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="one shelf is enough for all owners", rejected_by="hints_are_apart")
def keep_hint(self, source, update):
    kept = max([tag for tag, _ in self.hints.values()], default=NO_TAG)
    if update.tag > kept:
        self.hints = {update.owner: (update.tag, update.value)}
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="the number is the whole tag", rejected_by="newer_hints_stay")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag[0] >= kept[0]:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="only what is kept is confirmed", rejected_by="hints_are_answered")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
        self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="a hint is a courtesy, memory will do", rejected_by="hints_survive")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="answer first, save when there is time", rejected_by="hints_survive")
def keep_hint(self, source, update):
    self.send(source, UpdateReply(update.phase))
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)


@answer("5.12", misconception="a hint is an update to pass on", rejected_by="hints_are_answered")
def keep_hint(self, source, update):
    held = self.hints.get(update.owner)
    if held is None or update.tag > held[0]:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.send(update.owner, Update(update.phase, update.tag, update.value))
    self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="of equal numbers, the greater value is newer", rejected_by="newer_hints_stay")
def keep_hint(self, source, update):
    (number, _), value = self.hints.get(update.owner, (NO_TAG, None))
    if (update.tag[0], update.value or "") > (number, value or ""):
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="what I have myself need not be kept for others", rejected_by="hints_are_apart")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept and update.tag != self.tag:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="one write is one hint", rejected_by="hints_are_apart")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept and (update.tag, update.value) not in self.hints.values():
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="the same value is the same hint", rejected_by="newer_hints_stay")
def keep_hint(self, source, update):
    kept, value = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept and update.value != value:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="an empty text is nothing to keep", rejected_by="newer_hints_stay")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        if update.value:
            self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="the newest hint counts, whoever owns it", rejected_by="newer_hints_stay")
def keep_hint(self, source, update):
    kept = max([tag for tag, _ in self.hints.values()], default=NO_TAG)
    if update.tag > kept or (update.owner not in self.hints):
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer("5.12", misconception="whoever wrote it waits for the answer", rejected_by="hints_are_answered")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(update.tag[1], UpdateReply(update.phase))


@answer("5.12", misconception="a hint is sent home at once", rejected_by="hints_survive")
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", 0)
    self.send(source, UpdateReply(update.phase))


@answer(
    "5.12",
    misconception="a timer that was set once runs for ever",
    rejected_by="hints_survive",
)
def keep_hint(self, source, update):
    kept, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > kept:
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        if not getattr(self, "is_armed", False):
            self.is_armed = True
            self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer(
    "5.12",
    misconception="the newest tag of each owner is noted beside the hints, and lost in a crash",
    rejected_by="hints_survive",
)
def keep_hint(self, source, update):
    if not hasattr(self, "newest"):
        self.newest = {}
    if update.tag > self.newest.get(update.owner, NO_TAG):
        self.newest[update.owner] = update.tag
        self.hints[update.owner] = update.tag, update.value
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


# -- 5.13 ------------------------------------------------------------------------------------------


@answer("5.13", misconception="when one owner is back, all are", rejected_by="confirmed_hints_go")
def on_handoff_reply(self, source, reply):
    self.hints = {}
    self.save_hints()


@answer("5.13", misconception="hints may stay, they do no harm", rejected_by="confirmed_hints_go")
def on_handoff_reply(self, source, reply):
    pass


@answer("5.13", misconception="a confirmation is for what I keep now", rejected_by="older_confirmations_free_nothing")
def on_handoff_reply(self, source, reply):
    if source in self.hints:
        del self.hints[source]
        self.save_hints()


@answer("5.13", misconception="equal numbers are the same write", rejected_by="older_confirmations_free_nothing")
def on_handoff_reply(self, source, reply):
    if source in self.hints and self.hints[source][0][0] <= reply.tag[0]:
        del self.hints[source]
        self.save_hints()


@answer("5.13", misconception="the tag says which hint, whoever confirms", rejected_by="confirmed_hints_go")
def on_handoff_reply(self, source, reply):
    self.hints = {owner: pair for owner, pair in self.hints.items() if pair[0] > reply.tag}
    self.save_hints()


@answer("5.13", misconception="a confirmation comes once", rejected_by="confirmations_come_twice")
def on_handoff_reply(self, source, reply):
    if self.hints[source][0] <= reply.tag:
        del self.hints[source]
        self.save_hints()


@answer("5.13", misconception="forgetting needs no disk", rejected_by="removals_are_saved")
def on_handoff_reply(self, source, reply):
    if source in self.hints and self.hints[source][0] <= reply.tag:
        del self.hints[source]


@answer("5.13", misconception="what comes off the shelf becomes my own", rejected_by="confirmed_hints_go")
def on_handoff_reply(self, source, reply):
    if source in self.hints and self.hints[source][0] == reply.tag:
        self.tag, self.value = self.hints.pop(source)
        self.save_hints()


@answer("5.13", misconception="no hints, nothing to save", rejected_by="removals_are_saved")
def on_handoff_reply(self, source, reply):
    if source in self.hints and self.hints[source][0] <= reply.tag:
        del self.hints[source]
        if self.hints:
            self.save_hints()


@answer(
    "5.13",
    misconception="the hints were saved when the first one went",
    rejected_by="removals_are_saved",
)
def on_handoff_reply(self, source, reply):
    if source in self.hints and self.hints[source][0] <= reply.tag:
        del self.hints[source]
        if not getattr(self, "is_saved", False):
            self.is_saved = True
            self.save_hints()


# -- 5.14 ------------------------------------------------------------------------------------------


@answer("5.14", misconception="what belongs to others is none of my business", rejected_by="answers_with_the_newest")
def newest_held(self):
    return self.tag, self.value


@answer("5.14", misconception="a hint is always newer", rejected_by="answers_with_the_newest")
def newest_held(self):
    if self.hints:
        return max(self.hints.values(), key=lambda pair: pair[0])
    return self.tag, self.value


@answer("5.14", misconception="the last hint is the newest", rejected_by="answers_with_the_newest")
def newest_held(self):
    pairs = [(self.tag, self.value), *self.hints.values()]
    return max(pairs[0], pairs[-1], key=lambda pair: pair[0])


@answer("5.14", misconception="what I have read is mine", rejected_by="answers_with_the_newest")
def newest_held(self):
    self.tag, self.value = max([(self.tag, self.value), *self.hints.values()], key=lambda pair: pair[0])
    return self.tag, self.value


@answer("5.14", misconception="the larger value is the newer one", rejected_by="answers_with_the_newest")
def newest_held(self):
    return max([(self.tag, self.value), *self.hints.values()], key=lambda pair: pair[1] or "")


@answer("5.14", misconception="the last hint that is newer than my own", rejected_by="answers_with_the_newest")
def newest_held(self):
    newest = self.tag, self.value
    for tag, value in self.hints.values():
        if tag > self.tag:
            newest = tag, value
    return newest


@answer("5.14", misconception="an empty text is no answer", rejected_by="answers_with_the_newest")
def newest_held(self):
    return max([(self.tag, self.value), *self.hints.values()], key=lambda pair: (bool(pair[1]), pair[0]))


@answer("5.14", misconception="of equal numbers, a hint is newer", rejected_by="answers_with_the_newest")
def newest_held(self):
    return max([*self.hints.values(), (self.tag, self.value)], key=lambda pair: pair[0][0])


@answer("5.14", misconception="what is outdated can go", rejected_by="answers_with_the_newest")
def newest_held(self):
    newest = max([(self.tag, self.value), *self.hints.values()], key=lambda pair: pair[0])
    self.hints = {o: h for o, h in self.hints.items() if h[0] == newest[0]}
    return newest


@answer(
    "5.14",
    misconception="the best that it ever held is still here",
    rejected_by="answers_with_the_newest",
)
def newest_held(self):
    best = max([(self.tag, self.value), *self.hints.values()], key=lambda pair: pair[0])
    if best[0] >= getattr(self, "best", (NO_TAG, None))[0]:
        self.best = best
    return self.best


@answer(
    "5.11",
    misconception="the preference list is in the numeric order of the ids",
    rejected_by="stand_ins_in_order",
)
def targets(self):
    homes = self.peers[:HOMES]
    fallbacks = sorted(set(self.peers[HOMES:]) - self.suspects, key=lambda id: int(id[1:]))
    suspected = sorted(self.suspects & set(homes))
    return {home: None for home in homes if home not in suspected} | dict(zip(fallbacks, suspected, strict=False))


@answer(
    "5.11",
    misconception="a fallback keeps its owner until the operation ends",
    rejected_by="stand_ins_in_order",
)
def targets(self):
    homes = self.peers[:HOMES]
    kept = getattr(self, "pairs", {}).items()
    self.pairs = {peer: home for peer, home in kept if home in self.suspects and peer not in self.suspects}
    free = [peer for peer in self.peers[HOMES:] if peer not in self.suspects and peer not in self.pairs]
    lost = [home for home in homes if home in self.suspects and home not in self.pairs.values()]
    self.pairs |= dict(zip(free, lost, strict=False))
    return {home: None for home in homes if home not in self.suspects} | self.pairs


@answer(
    "5.12",
    misconception="a hint that is older than the node's own value is not persisted",
    rejected_by="hints_survive",
)
def keep_hint(self, source, update):
    current, _ = self.hints.get(update.owner, (NO_TAG, None))
    if update.tag > current:
        self.hints[update.owner] = update.tag, update.value
        if update.tag > self.tag:
            self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))


@answer(
    "5.13",
    misconception="a second acknowledgement from an owner is a duplicate",
    rejected_by="confirmed_hints_go",
)
def on_handoff_reply(self, source, reply):
    self.heard = getattr(self, "heard", set())
    if source in self.hints and source not in self.heard:
        self.heard.add(source)
        if self.hints[source][0] <= reply.tag:
            del self.hints[source]
            self.save_hints()


@answer(
    "5.14",
    misconception="hints are compared with each other by number alone",
    rejected_by="answers_with_the_newest",
)
def newest_held(self):
    hint = max(self.hints.values(), key=lambda pair: pair[0][0], default=(NO_TAG, None))
    return hint if hint[0] > self.tag else (self.tag, self.value)


@answer(
    "5.12",
    misconception="a hint that is no newer than a delivered one is outdated for every owner",
    rejected_by="hints_survive",
)
def keep_hint(self, source, update):
    if update.owner in self.hints:
        floor = self.hints[update.owner][0]
    elif not self.hints:
        floor = getattr(self, "last_hint", NO_TAG)
    else:
        floor = NO_TAG
    if update.tag > floor:
        self.hints[update.owner] = (update.tag, update.value)
        self.last_hint = update.tag
        self.save_hints()
        self.set_timer("handoff", HANDOFF_MS)
    self.send(source, UpdateReply(update.phase))
