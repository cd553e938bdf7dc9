"""Lab 12, part isolation: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer

# -- 12.7 ------------------------------------------------------------------------------------------


@answer("12.7", misconception="what is prepared has not happened", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.7", misconception="what is prepared will happen", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    seen = tuple(value for at, value in self.versions.get(key, ()) if at <= time)
    if key in self.locks:
        seen += tuple(value for name, value in self.prepared[self.locks[key]].writes if name == key)
    return seen


@answer("12.7", misconception="any lock on this machine is a reason to wait", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if self.locks:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.7", misconception="a moment does not include itself", rejected_by="reads_a_moment")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at < time)


@answer("12.7", misconception="the newest is the best", rejected_by="reads_a_moment")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    return tuple(value for _, value in self.versions.get(key, ()))


@answer("12.7", misconception="a list that is not there has no answer", rejected_by="reads_a_moment")
def read_at(self, key, time):
    if key not in self.versions or (key in self.locks and self.prepared[self.locks[key]].start < time):
        return None
    return tuple(value for at, value in self.versions[key] if at <= time)


@answer("12.7", misconception="who began later lands earlier", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start > time:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


# -- 12.8 ------------------------------------------------------------------------------------------


@answer("12.8", misconception="the last one wins", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return True


@answer("12.8", misconception="one list that is unchanged is enough", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return any(all(at <= prepare.start for at, _ in self.versions.get(key, ())) for key, _ in prepare.writes)


@answer("12.8", misconception="what was read counts, and not what is written", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return all(at <= prepare.start for key in prepare.reads for at, _ in self.versions.get(key, ()))


@answer("12.8", misconception="the first append says when a list was changed", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return all(self.versions[key][0][0] <= prepare.start for key, _ in prepare.writes if key in self.versions)


@answer("12.8", misconception="a list that has a past is taken", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return all(key not in self.versions for key, _ in prepare.writes)


@answer("12.8", misconception="any change since it began is one too many", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return all(at <= prepare.start for entries in self.versions.values() for at, _ in entries)


# -- 12.9 ------------------------------------------------------------------------------------------


@answer("12.9", misconception="what was not seen says nothing", rejected_by="finds_known_circles")
def edges(transactions):
    writer = {(key, value): who for who, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    found = []
    for who, steps in enumerate(transactions):
        for f, key, values in steps:
            if f == "r":
                found += [(writer[key, one], writer[key, two], "ww") for one, two in zip(values, values[1:])]
                found += [(writer[key, values[-1]], who, "wr")] if values else []
    return [edge for edge in found if edge[0] != edge[1]]


@answer("12.9", misconception="a reader comes after all whom it has not seen", rejected_by="finds_known_circles")
def edges(transactions):
    writer = {(key, value): who for who, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    reads = [(who, key, values) for who, steps in enumerate(transactions) for f, key, values in steps if f == "r"]
    lists = {key: max((values for _, name, values in reads if name == key), key=len) for _, key, _ in reads}
    found = [(writer[key, one], writer[key, two], "ww") for key, whole in lists.items() for one, two in zip(whole, whole[1:])]
    for who, key, values in reads:
        found += [(writer[key, values[-1]], who, "wr")] if values else []
        found += [(writer[key, lists[key][len(values)]], who, "rw")] if len(values) < len(lists[key]) else []
    return [edge for edge in found if edge[0] != edge[1]]


@answer("12.9", misconception="the order of writes does not matter", rejected_by="finds_known_circles")
def edges(transactions):
    writer = {(key, value): who for who, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    reads = [(who, key, values) for who, steps in enumerate(transactions) for f, key, values in steps if f == "r"]
    lists = {key: max((values for _, name, values in reads if name == key), key=len) for _, key, _ in reads}
    found = []
    for who, key, values in reads:
        found += [(writer[key, values[-1]], who, "wr")] if values else []
        found += [(who, writer[key, lists[key][len(values)]], "rw")] if len(values) < len(lists[key]) else []
    return [edge for edge in found if edge[0] != edge[1]]


@answer("12.9", misconception="writes came in the order of the transactions", rejected_by="finds_known_circles")
def edges(transactions):
    writer = {(key, value): who for who, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    reads = [(who, key, values) for who, steps in enumerate(transactions) for f, key, values in steps if f == "r"]
    lists = {key: max((values for _, name, values in reads if name == key), key=len) for _, key, _ in reads}
    found = [(one, two, "ww") for (a, _), one in writer.items() for (b, _), two in writer.items() if a == b and one < two]
    for who, key, values in reads:
        found += [(writer[key, values[-1]], who, "wr")] if values else []
        found += [(who, writer[key, lists[key][len(values)]], "rw")] if len(values) < len(lists[key]) else []
    return found


@answer("12.9", misconception="who has read nothing has no place in the order", rejected_by="finds_known_circles")
def edges(transactions):
    writer = {(key, value): who for who, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    reads = [(who, key, values) for who, steps in enumerate(transactions) for f, key, values in steps if f == "r" and values]
    lists = {key: max((values for _, name, values in reads if name == key), key=len) for _, key, _ in reads}
    found = [(writer[key, one], writer[key, two], "ww") for key, whole in lists.items() for one, two in zip(whole, whole[1:])]
    for who, key, values in reads:
        found.append((writer[key, values[-1]], who, "wr"))
        found += [(who, writer[key, lists[key][len(values)]], "rw")] if len(values) < len(lists[key]) else []
    return [edge for edge in found if edge[0] != edge[1]]


# -- 12.10 -----------------------------------------------------------------------------------------


@answer("12.10", misconception="a snapshot is enough", rejected_by=("refuses_old_reads", "guards_reads"))
def may_prepare(self, prepare):
    return all(at <= prepare.start for key, _ in prepare.writes for at, _ in self.versions.get(key, ()))


@answer("12.10", misconception="only the past can spoil it", rejected_by="guards_reads")
def may_prepare(self, prepare):
    lists = {key for key, _ in prepare.writes} | set(prepare.reads)
    return all(at <= prepare.start for key in lists for at, _ in self.versions.get(key, ()))


@answer("12.10", misconception="only writers can spoil it", rejected_by="guards_reads")
def may_prepare(self, prepare):
    lists = {key for key, _ in prepare.writes} | set(prepare.reads)
    is_current = all(at <= prepare.start for key in lists for at, _ in self.versions.get(key, ()))
    return is_current and not any(key in self.locks for key in prepare.reads)


@answer("12.10", misconception="only readers can spoil it", rejected_by="guards_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    is_current = all(at <= prepare.start for key in written | set(prepare.reads) for at, _ in self.versions.get(key, ()))
    return is_current and not any(written & set(other.reads) for other in self.prepared.values())


@answer("12.10", misconception="what was read need not be current", rejected_by="refuses_old_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    is_current = all(at <= prepare.start for key in written for at, _ in self.versions.get(key, ()))
    is_free = not any(key in self.locks for key in prepare.reads)
    return is_current and is_free and not any(written & set(other.reads) for other in self.prepared.values())


@answer("12.10", misconception="one at a time is safest", rejected_by="refuses_old_reads")
def may_prepare(self, prepare):
    lists = {key for key, _ in prepare.writes} | set(prepare.reads)
    return not self.prepared and all(at <= prepare.start for key in lists for at, _ in self.versions.get(key, ()))


@answer("12.10", misconception="two readers are in each other's way", rejected_by="refuses_old_reads")
def may_prepare(self, prepare):
    lists = {key for key, _ in prepare.writes} | set(prepare.reads)
    is_current = all(at <= prepare.start for key in lists for at, _ in self.versions.get(key, ()))
    return is_current and not any(lists & {*other.reads, *(key for key, _ in other.writes)} for other in self.prepared.values())


# -- 12.11 -----------------------------------------------------------------------------------------


@answer("12.11", misconception="one's own clock is right", rejected_by="waits_it_out")
def commit_time(self):
    return max(int(self.now_ms), self.clock + 1)


@answer("12.11", misconception="the earliest time is the safest", rejected_by="waits_it_out")
def commit_time(self):
    return max(self.now()[0], self.clock + 1)


@answer("12.11", misconception="clocks go forward", rejected_by="never_goes_back")
def commit_time(self):
    return self.now()[1]


@answer("12.11", misconception="what is decided can be told", rejected_by="waits_it_out")
def wait(self, transaction):
    self.tell(transaction)


@answer("12.11", misconception="half the wait: until one's own clock says so", rejected_by="waits_it_out")
def wait(self, transaction):
    if self.now_ms > self.decided[transaction]:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), self.decided[transaction] - self.now_ms + 0.1)


@answer("12.11", misconception="to be sure, wait for a second", rejected_by="waits_no_longer")
def wait(self, transaction):
    if self.now()[0] > self.decided[transaction]:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), 1_000)


@answer("12.11", misconception="the latest possible time has to pass", rejected_by="waits_it_out")
def wait(self, transaction):
    if self.now()[1] > self.decided[transaction]:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), 1)


# -- what outlives its call, its transaction or its life --------------------------------------------


@answer("12.7", misconception="whoever had to wait once has to wait again", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    self.asked = getattr(self, "asked", set())
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        self.asked.add(key)
    if key in self.asked:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.10", misconception="only who reads and writes can spoil it", rejected_by="guards_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    for other in self.prepared.values():
        if set(prepare.reads) & {k for k, _ in other.writes} and written & set(other.reads):
            return False
    return True


@answer("12.11", misconception="twice the uncertainty is always enough",
        rejected_by=("waits_it_out", "waits_in_a_crowd"))
def wait(self, transaction):
    self.waited = getattr(self, "waited", set())
    if transaction in self.waited:
        self.tell(transaction)
    else:
        self.waited.add(transaction)
        self.set_timer(("wait", transaction), 2 * EPSILON_MS + 1)


@answer("12.11", misconception="the last time need not survive", rejected_by="never_goes_back")
def commit_time(self):
    self.last = max(getattr(self, "last", 0) + 1, self.now()[1])
    return self.last


@answer("12.9", misconception="a value has one writer", rejected_by="finds_known_circles")
def edges(transactions):
    writer, longest, found = {}, {}, []
    for n, steps in enumerate(transactions):
        for f, key, value in steps:
            if f == "append":
                writer[value] = n
            elif len(value) > len(longest.get(key, ())):
                longest[key] = value
    for values in longest.values():
        found += [(writer[a], writer[b], "ww") for a, b in zip(values, values[1:])]
    for n, steps in enumerate(transactions):
        for f, key, value in steps:
            if f == "r":
                found += [(writer[v], n, "wr") for v in value]
                found += [(n, writer[v], "rw") for v in longest.get(key, ())[len(value):]]
    return [(a, b, kind) for a, b, kind in found if a != b]


@answer("12.9", misconception="the last read is the whole list",
        rejected_by="finds_known_circles")
def edges(transactions):
    writer, final, found = {}, {}, []
    for n, steps in enumerate(transactions):
        for f, key, value in steps:
            if f == "append":
                writer[key, value] = n
            else:
                final[key] = value
    for key, values in final.items():
        found += [(writer[key, a], writer[key, b], "ww") for a, b in zip(values, values[1:])]
    for n, steps in enumerate(transactions):
        for f, key, value in steps:
            if f == "r":
                found += [(writer[key, v], n, "wr") for v in value]
                found += [(n, writer[key, v], "rw") for v in final[key][len(value):]]
    return [(a, b, kind) for a, b, kind in found if a != b]


@answer("12.11", misconception="who was told knows it", rejected_by="tells_again")
def wait(self, transaction):
    self._told = getattr(self, "_told", set())
    if self.now()[0] <= self.decided[transaction]:
        self.set_timer(("wait", transaction), 1)
    elif transaction not in self._told:
        self._told.add(transaction)
        self.tell(transaction)


@answer("12.9", misconception="I have read what I wrote, so I come after myself",
        rejected_by="finds_known_circles")
def edges(transactions):
    author = {(key, value): n for n, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    became = {}
    for steps in transactions:
        for f, key, value in steps:
            if f == "r":
                became[key] = max(became.get(key, ()), value, key=len)
    found = []
    for key, values in became.items():
        writers = [author[key, value] for value in values]
        found += [(one, two, "ww") for one, two in zip(writers, writers[1:]) if one != two]
    for n, steps in enumerate(transactions):
        for f, key, values in steps:
            if f == "r":
                found += [(author[key, value], n, "wr") for value in values]
                found += [(n, author[key, value], "rw") for value in became[key][len(values):]]
    return found


@answer("12.10", misconception="what was appended when it began comes after it", rejected_by="refuses_old_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at >= prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks for key in prepare.reads):
        return False
    return not any(written & set(other.reads) for other in self.prepared.values())


@answer("12.11", misconception="now is past", variant="now is past", rejected_by="waits_it_out")
def wait(self, transaction):
    time, earliest = self.decided[transaction], self.now()[0]
    if earliest >= time:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), time - earliest)


@answer("12.7", misconception="an unwritten key is empty even if it is locked", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if key not in self.versions:
        return ()
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.7", misconception="waits only for writers that started at least two ticks earlier", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start + 1 < time:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.7", misconception="looks at the first prepared transaction", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if key in self.locks and next(iter(self.prepared.values())).start < time:
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.7", misconception="also waits for prepared readers", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    if any(key in other.reads for other in self.prepared.values()):
        return None
    return tuple(value for at, value in self.versions.get(key, ()) if at <= time)


@answer("12.7", misconception="keeps one value per timestamp", rejected_by="reads_a_moment")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    return tuple(value for at, value in dict(self.versions.get(key, ())).items() if at <= time)


@answer("12.8", misconception="a version at the start timestamp conflicts", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return all(at < prepare.start
               for key, _ in prepare.writes for at, _ in self.versions.get(key, ()))


@answer("12.8", misconception="checks only the last written key", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    return all(at <= prepare.start
               for key, _ in prepare.writes[-1:] for at, _ in self.versions.get(key, ()))


@answer("12.8", misconception="a new key ends the check", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    if prepare.writes and prepare.writes[0][0] not in self.versions:
        return True
    return all(at <= prepare.start
               for key, _ in prepare.writes for at, _ in self.versions.get(key, ()))


@answer("12.8", misconception="a prepared reader conflicts", rejected_by="first_committer_wins")
def may_prepare(self, prepare):
    if any(key in other.reads for other in self.prepared.values() for key, _ in prepare.writes):
        return False
    return all(at <= prepare.start
               for key, _ in prepare.writes for at, _ in self.versions.get(key, ()))


@answer("12.9", misconception="keeps one edge per pair of transactions", rejected_by="finds_known_circles")
def edges(transactions):
    steps = [(t, *step) for t, steps in enumerate(transactions) for step in steps]
    writer = {(key, value): t for t, f, key, value in steps if f == "append"}
    reads = [(t, key, values) for t, f, key, values in steps if f == "r"]
    final = {key: values for _, key, values in sorted(reads, key=lambda r: len(r[2]))}
    found = [(writer[key, one], writer[key, two], "ww")
             for key, values in final.items() for one, two in zip(values, values[1:])]
    for reader, key, values in reads:
        if values:
            found.append((writer[key, values[-1]], reader, "wr"))
        if len(values) < len(final[key]):
            found.append((reader, writer[key, final[key][len(values)]], "rw"))
    kinds = {(a, b): kind for a, b, kind in sorted(found, key=lambda edge: edge[2]) if a != b}
    return [(a, b, kind) for (a, b), kind in kinds.items()]


@answer("12.9", misconception="every edge points backwards", rejected_by="finds_known_circles")
def edges(transactions):
    steps = [(t, *step) for t, steps in enumerate(transactions) for step in steps]
    writer = {(key, value): t for t, f, key, value in steps if f == "append"}
    reads = [(t, key, values) for t, f, key, values in steps if f == "r"]
    final = {key: values for _, key, values in sorted(reads, key=lambda r: len(r[2]))}
    found = [(writer[key, one], writer[key, two], "ww")
             for key, values in final.items() for one, two in zip(values, values[1:])]
    for reader, key, values in reads:
        if values:
            found.append((writer[key, values[-1]], reader, "wr"))
        if len(values) < len(final[key]):
            found.append((reader, writer[key, final[key][len(values)]], "rw"))
    return [(edge[1], edge[0], edge[2]) for edge in found if edge[0] != edge[1]]


@answer("12.9", misconception="takes 0 for no value", rejected_by="finds_known_circles")
def edges(transactions):
    steps = [(t, *step) for t, steps in enumerate(transactions) for step in steps]
    writer = {(key, value): t for t, f, key, value in steps if f == "append"}
    reads = [(t, key, values) for t, f, key, values in steps if f == "r"]
    final = {key: values for _, key, values in sorted(reads, key=lambda r: len(r[2]))}
    found = [(writer[key, one], writer[key, two], "ww")
             for key, values in final.items() for one, two in zip(values, values[1:])]
    for reader, key, values in reads:
        if values and values[-1]:
            found.append((writer[key, values[-1]], reader, "wr"))
        if len(values) < len(final[key]):
            found.append((reader, writer[key, final[key][len(values)]], "rw"))
    return [edge for edge in found if edge[0] != edge[1]]


@answer("12.10", misconception="compares only with the first prepared transaction", rejected_by="guards_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks for key in prepare.reads):
        return False
    return not any(written & set(other.reads) for other in list(self.prepared.values())[:1])


@answer("12.10", misconception="a prepared writer that started later does not conflict", rejected_by="guards_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks and self.prepared[self.locks[key]].start <= prepare.start for key in prepare.reads):
        return False
    return not any(written & set(other.reads) for other in self.prepared.values())


@answer("12.10", misconception="a prepared reader that started earlier does not conflict", rejected_by="guards_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks for key in prepare.reads):
        return False
    return not any(written & set(other.reads) for other in self.prepared.values() if other.start >= prepare.start)


@answer("12.10", misconception="checks only the first read key for locks", rejected_by="guards_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks for key in prepare.reads[:1]):
        return False
    return not any(written & set(other.reads) for other in self.prepared.values())


@answer("12.10", misconception="checks the versions of only the first read key", rejected_by="refuses_old_reads")
def may_prepare(self, prepare):
    written = {key for key, _ in prepare.writes}
    for key in written | set(prepare.reads[:1]):
        if any(at > prepare.start for at, _ in self.versions.get(key, ())):
            return False
    if any(key in self.locks for key in prepare.reads):
        return False
    return not any(written & set(other.reads) for other in self.prepared.values())


@answer("12.11", misconception="waits for the latest timestamp issued", rejected_by="waits_no_longer")
def wait(self, transaction):
    time, earliest = self.clock, self.now()[0]
    if earliest > time:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), time - earliest + 1)


@answer("12.11", misconception="every call restarts the full wait", rejected_by="waits_no_longer")
def wait(self, transaction):
    time, earliest = self.decided[transaction], self.now()[0]
    if earliest > time:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), 2 * EPSILON_MS + 1)


@answer("12.11", misconception="sets no timer at the boundary", rejected_by="waits_it_out")
def wait(self, transaction):
    time, earliest = self.decided[transaction], self.now()[0]
    if earliest > time:
        self.tell(transaction)
    elif earliest < time:
        self.set_timer(("wait", transaction), time - earliest + 1)


@answer("12.11", misconception="bumps the timestamp only after the clock went back", rejected_by="waits_in_a_crowd")
def commit_time(self):
    return self.now()[1] if self.now()[1] >= self.clock else self.clock + 1


@answer("12.7", misconception="appends of one transaction come back sorted by value", rejected_by="reads_a_moment")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    return tuple(value for at, value in sorted(self.versions.get(key, ())) if at <= time)


@answer("12.7", misconception="newest first within a transaction", rejected_by="waits_for_the_prepared")
def read_at(self, key, time):
    if key in self.locks and self.prepared[self.locks[key]].start < time:
        return None
    newest_first = [pair for pair in reversed(self.versions.get(key, ())) if pair[0] <= time]
    return tuple(value for _, value in sorted(newest_first, key=lambda pair: pair[0]))
