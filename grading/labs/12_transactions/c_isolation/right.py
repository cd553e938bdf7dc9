"""Lab 12, part isolation: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def newest(entries):
    """The time of the last append, 0 if there is none."""
    return max((at for at, _ in entries), default=0)


# -- with a helper, and more careful than need be --------------------------------------------------------


@answer("12.7", variant="careful")
def read_at(self, key, time):
    if key in self.locks:
        return None
    return tuple(entry[1] for entry in self.versions.get(key, ()) if not entry[0] > time)


@answer("12.8", variant="careful")
def may_prepare(self, prepare):
    for key, _ in prepare.writes:
        if newest(self.versions.get(key, ())) > prepare.start:
            return False
    return True


@answer("12.9", variant="careful")
def edges(transactions):
    place, whole = {}, {}
    for number, steps in enumerate(transactions):
        for f, key, what in steps:
            if f == "append":
                place[key, what] = number
            elif len(what) >= len(whole.get(key, ())):
                whole[key] = what
    found = set()
    for key, values in whole.items():
        for later, value in enumerate(values):
            found |= {(place[key, earlier], place[key, value], "ww") for earlier in values[:later]}
    for number, steps in enumerate(transactions):
        for f, key, values in steps:
            if f == "r":
                found |= {(place[key, value], number, "wr") for value in values}
                found |= {(number, place[key, value], "rw") for value in whole[key][len(values):]}
    return sorted(edge for edge in found if edge[0] != edge[1])


@answer("12.10", variant="careful")
def may_prepare(self, prepare):
    mine = {key for key, _ in prepare.writes}
    if any(newest(self.versions.get(key, ())) > prepare.start for key in (*mine, *prepare.reads)):
        return False
    for other in self.prepared.values():
        theirs = {key for key, _ in other.writes}
        if theirs.intersection(prepare.reads) or mine.intersection(other.reads):
            return False
    return True


@answer("12.11", variant="careful")
def commit_time(self):
    _, latest = self.now()
    return latest + 1 if latest >= self.clock else self.clock + 1


@answer("12.11", variant="careful")
def wait(self, transaction):
    earliest, _ = self.now()
    if self.decided[transaction] < earliest:
        return self.tell(transaction)
    self.set_timer(("wait", transaction), 1)


# -- the border: a time that is just over is past --------------------------------------------------------------


@answer("12.11", variant="at the border")
def commit_time(self):
    latest = self.now()[1]
    return latest if latest > self.clock else self.clock + 1


@answer("12.11", variant="at the border")
def wait(self, transaction):
    left = self.decided[transaction] - self.now()[0]
    if left < 0:
        self.tell(transaction)
    else:
        self.set_timer(("wait", transaction), left + 0.5, left + 1.5)


# -- no version order: each pair of transactions is tested against the definitions -------------------------------


@answer("12.9", variant="pairwise tests")
def edges(transactions):
    def steps(index, kind):
        return [(key, value) for f, key, value in transactions[index] if f == kind]

    indexes = range(len(transactions))
    all_reads = [read for index in indexes for read in steps(index, "r")]

    def is_seen_before(key, one, other):
        return any(name == key and other in seen and one in seen[: seen.index(other)] for name, seen in all_reads)

    tests = {
        "ww": lambda a, b: any(k == key and is_seen_before(key, one, other)
                               for key, one in steps(a, "append") for k, other in steps(b, "append")),
        "wr": lambda a, b: any(k == key and value in seen for key, value in steps(a, "append") for k, seen in steps(b, "r")),
        "rw": lambda a, b: any(k == key and value not in seen for key, seen in steps(a, "r") for k, value in steps(b, "append")),
    }
    return [(a, b, kind) for a in indexes for b in indexes if a != b for kind, test in tests.items() if test(a, b)]


# -- one sweep over each key's versions ------------------------------------------------------------------------


@answer("12.9", variant="a sweep over versions")
def edges(transactions):
    writers, readers = {}, {}
    for index, steps in enumerate(transactions):
        for f, key, value in steps:
            if f == "append":
                writers[key, value] = index
            else:
                readers.setdefault(key, {}).setdefault(value, []).append(index)
    found = []
    for key, by_version in readers.items():
        final, previous = max(by_version, key=len), []
        for length in range(len(final) + 1):
            seen_by = by_version.get(final[:length], [])
            following = [writers[key, value] for value in final[length : length + 1]]
            for kind, sources, targets in (("wr", previous, seen_by), ("rw", seen_by, following), ("ww", previous, following)):
                found += [(a, b, kind) for a in sources for b in targets if a != b]
            previous = following
    return found


@answer("12.10", variant="tests the invariant on every commit order of two")
def may_prepare(self, prepare):
    def is_overwritten(transaction, keys):
        return any(key in transaction.reads or key in dict(transaction.writes) for key in keys)

    changed = [key for key, entries in self.versions.items() if newest(entries) > prepare.start]
    orders = [pair for other in self.prepared.values() for pair in ((prepare, other), (other, prepare))]
    return not is_overwritten(prepare, changed) and not any(is_overwritten(second, dict(first.writes)) for first, second in orders)
