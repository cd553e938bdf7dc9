"""Lab 03, part membership: wrong answers, each what a learner would type, named after the misconception."""

from grading.authoring.answers import answer

# -- 3.6 -------------------------------------------------------------------------------------------


@answer(
    "3.6", misconception="once suspect, always suspect", rejected_by="trust_returns"
)
def look(self):
    for peer in self.peers:
        if self.now_ms - self.heard_ms[peer] > self.limit_ms:
            self.suspected.add(peer)


@answer(
    "3.6",
    misconception="one missing heartbeat is enough",
    rejected_by="silence_is_suspected",
)
def look(self):
    self.suspected = {p for p in self.peers if self.now_ms - self.heard_ms[p] > HEARTBEAT_MS}


@answer(
    "3.6",
    misconception="the longest silence is the suspect",
    rejected_by="silence_is_suspected",
)
def look(self):
    silent = max(self.peers, key=lambda peer: self.now_ms - self.heard_ms[peer])
    self.suspected = {silent} if self.now_ms - self.heard_ms[silent] > self.limit_ms else set()


@answer(
    "3.6",
    misconception="the time of day is how long somebody is silent",
    rejected_by="silence_is_suspected",
)
def look(self):
    self.suspected = {p for p in self.peers if self.heard_ms[p] > self.limit_ms}


@answer(
    "3.6",
    misconception="a suspect is trusted again when all are",
    rejected_by="trust_returns",
)
def look(self):
    late = {p for p in self.peers if self.now_ms - self.heard_ms[p] > self.limit_ms}
    self.suspected = late | self.suspected if late else set()


@answer(
    "3.6",
    misconception="the limit is the same everywhere",
    rejected_by="silence_is_suspected",
)
def look(self):
    self.suspected = {p for p in self.peers if self.now_ms - self.heard_ms[p] > TIMEOUT_MS}


@answer(
    "3.6",
    misconception="at the limit is over the limit",
    rejected_by="silence_is_suspected",
)
def look(self):
    self.suspected = {p for p in self.peers if self.now_ms - self.heard_ms[p] >= self.limit_ms}


# -- 3.7 -------------------------------------------------------------------------------------------


@answer("3.7", misconception="the natural logarithm", rejected_by="phi_is_the_formula")
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log(chance)) if chance > 0 else PHI_MAX


@answer(
    "3.7",
    misconception="the variance is the deviation",
    rejected_by="phi_is_the_formula",
)
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, sum((i - mean) ** 2 for i in intervals) / len(intervals))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer(
    "3.7",
    misconception="the mean is what it should be, not what it is",
    rejected_by="phi_is_the_formula",
)
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = HEARTBEAT_MS
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer(
    "3.7",
    misconception="phi counts standard deviations",
    rejected_by="phi_is_the_formula",
)
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    return min(PHI_MAX, max(0.0, (self.now_ms - self.heard_ms[peer] - mean) / sigma))


@answer(
    "3.7",
    misconception="a line that was perfect is perfect",
    rejected_by="sigma_has_a_floor",
)
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    sigma = math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)) or 1.0
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer(
    "3.7", misconception="the chance is never nought", rejected_by="phi_has_a_limit"
)
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    return min(PHI_MAX, -math.log10(chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)))


@answer("3.7", misconception="no limit is needed", rejected_by="phi_has_a_limit")
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return -math.log10(chance) if chance > 0 else math.inf


@answer("3.7", misconception="all lines are one line", rejected_by="lines_differ")
def phi(self, peer):
    intervals = [i for line in self.intervals.values() for i in line]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer(
    "3.7",
    misconception="the deviation of a sample",
    rejected_by="phi_is_the_formula",
)
def phi(self, peer):
    intervals = self.intervals[peer]
    mean = sum(intervals) / len(intervals)
    variance = sum((interval - mean) ** 2 for interval in intervals) / (len(intervals) - 1)
    sigma = max(SIGMA_MIN_MS, math.sqrt(variance))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance else PHI_MAX


@answer(
    "3.7",
    misconception="how regular a line is has to be measured once",
    rejected_by="lines_differ",
)
def phi(self, peer):
    self.means = getattr(self, "means", {})
    intervals = self.intervals[peer]
    mean = self.means.setdefault(peer, sum(intervals) / len(intervals))
    variance = sum((interval - mean) ** 2 for interval in intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(variance))
    chance = chance_of_later(self.now_ms - self.heard_ms[peer], mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


# -- 3.8 -------------------------------------------------------------------------------------------


@answer("3.8", misconception="ask the target again", rejected_by="helpers_are_asked")
def ask_others(self):
    for _ in range(HELPERS):
        self.send(self.target, Ping(self.probe, self.id, self.updates_for(self.target)))


@answer(
    "3.8", misconception="the target can help", rejected_by="helpers_are_asked"
)
def ask_others(self):
    able = [p for p in self.peers if self.table[p].status is not Status.DEAD]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8", misconception="ask everybody, to be sure", rejected_by="helpers_are_asked"
)
def ask_others(self):
    for peer in self.peers:
        if peer != self.target and self.table[peer].status is not Status.DEAD:
            self.send(peer, PingRequest(self.probe, self.target, self.updates_for(peer)))


@answer(
    "3.8", misconception="the first ones will do", rejected_by="helpers_are_random"
)
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    for helper in able[:HELPERS]:
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="one may be asked three times",
    rejected_by="helpers_are_asked",
)
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    for _ in range(min(HELPERS, len(able))):
        helper = self.random.choice(able)
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="a new question has a new number",
    rejected_by="helpers_are_asked",
)
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.probe += 1
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="there are always enough helpers",
    rejected_by="few_helpers",
)
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    for helper in self.random.sample(able, HELPERS):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.8", misconception="the dead can help, too", rejected_by="dead_do_not_help")
def ask_others(self):
    able = [p for p in self.peers if p != self.target]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.8", misconception="suspects must not help", rejected_by="dead_do_not_help")
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is Status.ALIVE]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="what I do not hear is not there",
    rejected_by="broken_pairs_stay",
)
def ask_others(self):
    pass


@answer(
    "3.8",
    misconception="all helpers are told the same",
    rejected_by="helpers_hear_of_themselves",
)
def ask_others(self):
    others = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    updates = self.updates_for(self.target)
    for peer in self.random.sample(others, min(HELPERS, len(others))):
        self.send(peer, PingRequest(self.probe, self.target, updates))


@answer("3.8", misconception="who was dead cannot help any more", rejected_by="dead_do_not_help")
def ask_others(self):
    ever = self.__dict__.setdefault("ever", set())
    ever |= {p for p in self.peers if self.table[p].status is Status.DEAD}
    able = [p for p in self.peers if p != self.target and p not in ever]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="suspects help only if nobody else can",
    rejected_by=("helpers_hear_of_themselves", "few_helpers"),
)
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    alive = [p for p in able if self.table[p].status is Status.ALIVE]
    if len(alive) >= HELPERS:
        able = alive
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


# -- 3.9 -------------------------------------------------------------------------------------------


@answer(
    "3.9",
    misconception="one more than my own",
    rejected_by="rumours_are_refuted",
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation += 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer(
    "3.9",
    misconception="only a suspicion needs an objection",
    rejected_by="rumours_are_refuted",
)
def refute(self, update):
    if update.status is Status.SUSPECT and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer(
    "3.9",
    misconception="saying it is enough, the number need not change",
    rejected_by="rumours_are_refuted",
)
def refute(self, update):
    if update.status is not Status.ALIVE:
        self.spread(self.id)


@answer(
    "3.9",
    misconception="a higher number is known to all by itself",
    rejected_by="rumours_are_refuted",
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)


@answer(
    "3.9",
    misconception="only what is newer than my incarnation",
    rejected_by="rumours_are_refuted",
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation > self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer(
    "3.9",
    misconception="every accusation deserves a new number",
    rejected_by="old_rumours_are_ignored",
)
def refute(self, update):
    if update.status is not Status.ALIVE:
        self.incarnation = max(self.incarnation, update.incarnation) + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer(
    "3.9",
    misconception="whatever is said of me, I say something newer",
    rejected_by="old_rumours_are_ignored",
)
def refute(self, update):
    if update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer("3.9", misconception="memory is enough", rejected_by="incarnations_survive")
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.spread(self.id)


@answer(
    "3.9", misconception="save what was said of me", rejected_by="incarnations_survive"
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.storage.save(incarnation=self.incarnation)
        self.incarnation = update.incarnation + 1
        self.spread(self.id)


@answer(
    "3.9",
    misconception="saying it once more does no harm",
    rejected_by="old_rumours_are_ignored",
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
    self.spread(self.id)


@answer("3.9", misconception="one objection is enough", rejected_by="rumours_are_refuted")
def refute(self, update):
    is_due = update.status is not Status.ALIVE and update.incarnation >= self.incarnation
    if is_due and not getattr(self, "has_objected", False):
        self.has_objected = True
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer("3.9", misconception="saving the first objection is enough", rejected_by="incarnations_survive")
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        if self.incarnation == 0:
            self.storage.save(incarnation=update.incarnation + 1)
        self.incarnation = update.incarnation + 1
        self.spread(self.id)


@answer("3.9", misconception="only a death is worth a write", rejected_by="incarnations_survive")
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        if update.status is Status.DEAD:
            self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer("3.9", misconception="the first objection need not be saved", rejected_by="incarnations_survive")
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = max(update.incarnation, self.storage.get("incarnation", 0)) + 1
        if self.incarnation > 1:
            self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


@answer(
    "3.9",
    misconception="its own incarnation is noted beside self.incarnation, which comes back from the disk",
    rejected_by="old_rumours_are_ignored",
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= getattr(self, "mine", 0):
        self.mine = self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        self.spread(self.id)


# -- 3.10 ------------------------------------------------------------------------------------------


@answer(
    "3.10",
    misconception="the latest message is right",
    rejected_by="precedence_is_kept",
)
def apply(self, update):
    if update != self.table[update.member]:
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="only a higher incarnation is newer",
    rejected_by="precedence_is_kept",
)
def apply(self, update):
    if update.incarnation > self.table[update.member].incarnation:
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="the worse status wins, whatever its number",
    rejected_by="precedence_is_kept",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.status.value, update.incarnation) > (known.status.value, known.incarnation):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="dead is dead", rejected_by="precedence_is_kept")
def apply(self, update):
    known = self.table[update.member]
    if known.status is Status.DEAD:
        return
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="dead beats everything, as in the paper",
    rejected_by="precedence_is_kept",
)
def apply(self, update):
    known = self.table[update.member]
    newer = (update.incarnation, update.status.value) > (known.incarnation, known.status.value)
    if newer or (update.status is Status.DEAD and known.status is not Status.DEAD):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="of equals, alive wins: in doubt for the accused",
    rejected_by="precedence_is_kept",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, -update.status.value) > (known.incarnation, -known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="equal updates are news",
    rejected_by=("suspicion_has_a_timer", "beliefs_are_spread"),
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) >= (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="the last word counts, between equals",
    rejected_by=("order_does_not_matter", "precedence_is_kept"),
)
def apply(self, update):
    known = self.table[update.member]
    if update.incarnation >= known.incarnation and update != known:
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="everybody hears it anyway",
    rejected_by="beliefs_are_spread",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="pass on whatever comes",
    rejected_by="beliefs_are_spread",
)
def apply(self, update):
    known = self.table[update.member]
    self.spread(update.member)
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="whoever suspected it first will bury it",
    rejected_by="suspicion_has_a_timer",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)


@answer(
    "3.10",
    misconception="every mention of a suspicion starts its clock anew",
    rejected_by="suspicion_has_a_timer",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
    if update.status is Status.SUSPECT:
        self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="a suspect is as good as dead", rejected_by="slow_members_stay")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        status = Status.DEAD if update.status is Status.SUSPECT else update.status
        self.table[update.member] = Update(update.member, status, update.incarnation)
        self.spread(update.member)


@answer(
    "3.10",
    misconception="a suspect's clock is running already",
    rejected_by="suspicion_has_a_timer",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT and known.status is not Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="only another status is news", rejected_by="beliefs_are_spread")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.status is not known.status:
            self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="who was dead needs no time to object", rejected_by="suspicion_has_a_timer")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT and known.status is not Status.DEAD:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="one clock for all suspects", rejected_by="suspicion_has_a_timer")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        is_first = all(other.status is not Status.SUSPECT for other in self.table.values())
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT and is_first:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="a suspicion of the dead is no news", rejected_by="beliefs_are_spread")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.status is not Status.SUSPECT or known.status is not Status.DEAD:
            self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="a second death is no news", rejected_by="beliefs_are_spread")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.status is not Status.DEAD or known.status is not Status.DEAD:
            self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.10", misconception="a second suspicion is no news", rejected_by="beliefs_are_spread")
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.status is not Status.SUSPECT or known.status is not Status.SUSPECT:
            self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


# -- other sizes, boundaries, and state that outlives an operation ----------------------------------


@answer("3.6", misconception="the set has changed only if its size has", rejected_by="trust_returns")
def look(self):
    late = {p for p in self.peers if self.now_ms - self.heard_ms[p] > self.limit_ms}
    if len(late) != len(self.suspected):
        self.suspected = late


@answer("3.6", misconception="a false suspicion lengthens the timeout", rejected_by="trust_returns")
def look(self):
    late = {p for p in self.peers if self.now_ms - self.heard_ms[p] > self.limit_ms}
    if self.suspected - late:
        self.limit_ms += 10
    self.suspected = late


@answer("3.6", misconception="silence counts in whole milliseconds", rejected_by="trust_returns")
def look(self):
    late = {p for p in self.peers if int(self.now_ms - self.heard_ms[p]) > self.limit_ms}
    self.suspected = late


@answer("3.7", misconception="a peer at PHI_MAX stays there", rejected_by="phi_has_a_limit")
def phi(self, peer):
    if self.levels[peer] >= PHI_MAX:
        return PHI_MAX
    intervals, silence = self.intervals[peer], self.now_ms - self.heard_ms[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(silence, mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer("3.7", misconception="a tiny probability counts as zero", rejected_by="phi_has_a_limit")
def phi(self, peer):
    intervals, silence = self.intervals[peer], self.now_ms - self.heard_ms[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(silence, mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 1e-16 else PHI_MAX


@answer("3.7", misconception="the statistics change only while the window grows", rejected_by="lines_differ")
def phi(self, peer):
    intervals, silence = self.intervals[peer], self.now_ms - self.heard_ms[peer]
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    self.cache = getattr(self, "cache", {})
    mean, sigma = self.cache.setdefault((peer, len(intervals)), (mean, sigma))
    chance = chance_of_later(silence, mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer("3.7", misconception="the intervals may be sorted in place", rejected_by="lines_differ")
def phi(self, peer):
    intervals, silence = self.intervals[peer], self.now_ms - self.heard_ms[peer]
    intervals.sort()
    mean = sum(intervals) / len(intervals)
    sigma = max(SIGMA_MIN_MS, math.sqrt(sum((i - mean) ** 2 for i in intervals) / len(intervals)))
    chance = chance_of_later(silence, mean, sigma)
    return min(PHI_MAX, -math.log10(chance)) if chance > 0 else PHI_MAX


@answer("3.8", misconception="an id that is part of the target's id is the target", rejected_by="few_helpers")
def ask_others(self):
    able = [p for p in self.peers if p not in self.target and self.table[p].status is not Status.DEAD]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.8", misconception="a larger group needs more helpers", rejected_by="few_helpers")
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    for helper in self.random.sample(able, min(max(HELPERS, len(able) // 2), len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.8", misconception="dead helpers are better than none", rejected_by="dead_do_not_help")
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    able = able or [p for p in self.peers if p != self.target]
    for helper in self.random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.8", misconception="the previous probe's helpers are left out", rejected_by="helpers_are_random")
def ask_others(self):
    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    rested = [p for p in able if p not in getattr(self, "last", ())]
    able = rested if len(rested) >= HELPERS else able
    self.last = self.random.sample(able, min(HELPERS, len(able)))
    for helper in self.last:
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.8", misconception="the global random generator will do", rejected_by="helpers_are_random")
def ask_others(self):
    import random

    able = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    for helper in random.sample(able, min(HELPERS, len(able))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer("3.9", misconception="the next incarnation is the one to save", rejected_by="incarnations_survive")
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation + 1)
        self.spread(self.id)


@answer(
    "3.9",
    misconception="a refutation that is still spreading need not start again",
    rejected_by="incarnations_survive",
)
def refute(self, update):
    if update.status is not Status.ALIVE and update.incarnation >= self.incarnation:
        self.incarnation = update.incarnation + 1
        self.storage.save(incarnation=self.incarnation)
        if self.id not in self.news:
            self.spread(self.id)


@answer(
    "3.10",
    misconception="any ALIVE update cancels the suspicion timer",
    rejected_by="suspicion_has_a_timer",
)
def apply(self, update):
    if update.status is Status.ALIVE:
        self.cancel_timer(("suspect", update.member))
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="a member whose update is still spreading needs no new start",
    rejected_by="suspicion_has_a_timer",
)
def apply(self, update):
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        if update.member not in self.news:
            self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer(
    "3.10",
    misconception="an update older than this member's own incarnation is stale",
    rejected_by="suspicion_has_a_timer",
)
def apply(self, update):
    if update.incarnation < self.incarnation:
        return
    known = self.table[update.member]
    if (update.incarnation, update.status.value) > (known.incarnation, known.status.value):
        self.table[update.member] = update
        self.spread(update.member)
        if update.status is Status.SUSPECT:
            self.set_timer(("suspect", update.member), SUSPECT_MS)


@answer("3.6", misconception="the set needs no update if no peer has timed out", rejected_by="trust_returns")
def look(self):
    late = {p for p in self.peers if self.now_ms - self.heard_ms[p] > self.limit_ms}
    if late:
        self.suspected = late


@answer("3.8", misconception="the target is always one of the live peers", rejected_by="dead_do_not_help")
def ask_others(self):
    live = [p for p in self.peers if self.table[p].status is not Status.DEAD]
    others = [p for p in live if p != self.target]
    for helper in self.random.sample(others, max(0, min(HELPERS, len(live) - 1))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="asks suspected members only if no member is alive",
    rejected_by="few_helpers",
)
def ask_others(self):
    pool = [p for p in self.peers if p != self.target and self.table[p].status is not Status.DEAD]
    pool = [p for p in pool if self.table[p].status is Status.ALIVE] or pool
    for helper in self.random.sample(pool, min(HELPERS, len(pool))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))


@answer(
    "3.8",
    misconception="a member that was once dead is never a helper again",
    rejected_by="few_helpers",
)
def ask_others(self):
    gone = self.__dict__.setdefault("gone", set())
    gone.update(p for p in self.peers if self.table[p].status is Status.DEAD)
    pool = [p for p in self.peers if p != self.target and p not in gone]
    for helper in self.random.sample(pool, min(HELPERS, len(pool))):
        self.send(helper, PingRequest(self.probe, self.target, self.updates_for(helper)))
