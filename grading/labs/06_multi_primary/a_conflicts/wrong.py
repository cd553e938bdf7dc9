"""Lab 06, part A: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 6.1 -------------------------------------------------------------------------------------------


@answer("6.1", misconception="what arrives last is the last", rejected_by="later_time_wins")
def merge(self, other):
    return other


@answer("6.1", misconception="the first one keeps its place", rejected_by="later_time_wins")
def merge(self, other):
    return self if self.time_ms <= other.time_ms else other


@answer("6.1", misconception="equal times cannot happen", rejected_by="ties_go_to_the_writer")
def merge(self, other):
    return self if self.time_ms >= other.time_ms else other


@answer("6.1", misconception="of equal times, the new one", rejected_by="ties_go_to_the_writer")
def merge(self, other):
    return self if self.time_ms > other.time_ms else other


@answer("6.1", misconception="the longer value breaks the tie", rejected_by="ties_go_to_the_writer")
def merge(self, other):
    return max(self, other, key=lambda stamped: (stamped.time_ms, len(stamped.value or "")))


@answer("6.1", misconception="a writer's id is a number", rejected_by="ties_go_to_the_writer")
def merge(self, other):
    return max(self, other, key=lambda stamped: (stamped.time_ms, len(stamped.writer), stamped.writer))


@answer("6.1", misconception="a deletion is older than any value", rejected_by="later_time_wins")
def merge(self, other):
    return max(self, other, key=lambda stamped: (stamped.value is not None, stamped.time_ms, stamped.writer))


@answer("6.1", misconception="the writer comes before the time", rejected_by="later_time_wins")
def merge(self, other):
    return max(self, other, key=lambda stamped: (stamped.writer, stamped.time_ms))


# -- 6.2 -------------------------------------------------------------------------------------------


@answer("6.2", misconception="merging is the union", rejected_by="covered_versions_go")
def merge(self, other):
    return Siblings(self.versions | other.versions)


@answer("6.2", misconception="more events in all is newer", rejected_by="concurrent_versions_stay")
def merge(self, other):
    both = self.versions | other.versions
    size = {v: sum(number for _, number in v.vector.counts) for v in both}
    return Siblings(frozenset(v for v in both if size[v] == max(size.values())))


@answer("6.2", misconception="one higher count makes it newer", rejected_by=("covered_versions_go", "concurrent_versions_stay"))
def merge(self, other):
    def newer(new, old):
        return any(new.vector.of(id) > old.vector.of(id) for id in new.vector.replicas())

    kept = [v for v in self.versions if not any(newer(w, v) for w in other.versions)]
    return Siblings(frozenset(kept) | other.versions)


@answer("6.2", misconception="vectors compare like tuples", rejected_by="concurrent_versions_stay")
def merge(self, other):
    both = self.versions | other.versions
    if not both:
        return self
    return Siblings(frozenset({max(both, key=lambda v: v.vector.counts)}))


@answer("6.2", misconception="only replicas in both vectors count", rejected_by="concurrent_versions_stay")
def merge(self, other):
    def covers(new, old):
        common = set(new.vector.replicas()) & set(old.vector.replicas())
        return new != old and all(new.vector.of(id) >= old.vector.of(id) for id in common)

    both = self.versions | other.versions
    return Siblings(frozenset(old for old in both if not any(covers(new, old) for new in both)))


@answer("6.2", misconception="the new vector's replicas are the ones to compare", rejected_by="concurrent_versions_stay")
def merge(self, other):
    def covers(new, old):
        return new != old and all(new.vector.of(id) >= old.vector.of(id) for id in new.vector.replicas())

    both = self.versions | other.versions
    return Siblings(frozenset(old for old in both if not any(covers(new, old) for new in both)))


@answer("6.2", misconception="newer in every place", rejected_by="covered_versions_go")
def merge(self, other):
    def covers(new, old):
        return all(new.vector.of(id) > old.vector.of(id) for id in old.vector.replicas())

    both = self.versions | other.versions
    return Siblings(frozenset(old for old in both if not any(covers(new, old) for new in both)))


@answer("6.2", misconception="a version covers itself", rejected_by="copies_change_nothing")
def merge(self, other):
    def covers(new, old):
        return all(new.vector.of(id) >= old.vector.of(id) for id in old.vector.replicas())

    mine = {v for v in self.versions if not any(covers(w, v) for w in other.versions)}
    theirs = {v for v in other.versions if not any(covers(w, v) for w in self.versions)}
    return Siblings(frozenset(mine | theirs))


@answer("6.2", misconception="only mine can be old", rejected_by="covered_versions_go")
def merge(self, other):
    def covers(new, old):
        return new != old and all(new.vector.of(id) >= old.vector.of(id) for id in old.vector.replicas())

    mine = {v for v in self.versions if not any(covers(w, v) for w in other.versions)}
    return Siblings(frozenset(mine) | other.versions)


@answer("6.2", misconception="two who write the same have written once", rejected_by="concurrent_versions_stay")
def merge(self, other):
    def covers(one, two):
        return one != two and one.vector.join(two.vector) == one.vector

    both = self.versions | other.versions
    kept = {version.value: version for version in both if not any(covers(one, version) for one in both)}
    return Siblings(frozenset(kept.values()))


@answer("6.2", misconception="what several know together, one of them covers", rejected_by="concurrent_versions_stay")
def merge(self, other):
    def unread(versions, others):
        known = joined(one.vector for one in others)
        return {v for v in versions if v in others or v.vector.join(known) != known}

    return Siblings(frozenset(unread(self.versions, other.versions) | unread(other.versions, self.versions)))


@answer("6.2", misconception="a version replaces one other", rejected_by="covered_versions_go")
def merge(self, other):
    kept = self.versions | other.versions
    for new in sorted(kept, key=lambda v: v.vector.counts):
        old = [v for v in kept if v != new and v.vector.join(new.vector) == new.vector]
        kept -= set(old[:1])
    return Siblings(kept)


# -- 6.3 -------------------------------------------------------------------------------------------


@answer("6.3", misconception="a new write replaces the siblings", rejected_by="same_replica_siblings")
def put(self, replica, context, value, time_ms):
    number = self.context().of(replica) + 1
    return DottedSiblings(frozenset({Dotted(replica, number, context, value)}))


@answer("6.3", misconception="the same value is the same write", rejected_by="same_replica_siblings")
def put(self, replica, context, value, time_ms):
    kept = {v for v in self.versions if not v.is_known_to(context) and v.value != value}
    return DottedSiblings(frozenset({Dotted(replica, self.context().of(replica) + 1, context, value), *kept}))


@answer("6.3", misconception="a write only adds a sibling", rejected_by="read_versions_go")
def put(self, replica, context, value, time_ms):
    number = self.context().of(replica) + 1
    return DottedSiblings(self.versions | {Dotted(replica, number, context, value)})


@answer("6.3", misconception="the past is all that the replica knows", rejected_by="past_is_what_was_read")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context)}
    known = self.context()
    return DottedSiblings(frozenset(unread | {Dotted(replica, known.of(replica) + 1, known, value)}))


@answer("6.3", misconception="a write is part of its own past", rejected_by="past_is_what_was_read")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context)}
    number = self.context().of(replica) + 1
    return DottedSiblings(frozenset(unread | {Dotted(replica, number, context.with_count(replica, number), value)}))


@answer("6.3", misconception="the writer's context knows the next number", rejected_by="same_replica_siblings")
def put(self, replica, context, value, time_ms):
    kept = {v.replica + str(v.number): v for v in self.versions if not v.is_known_to(context)}
    new = Dotted(replica, context.of(replica) + 1, context, value)
    return DottedSiblings(frozenset({**kept, new.replica + str(new.number): new}.values()))


@answer("6.3", misconception="numbers are those of the versions that are left", rejected_by="dots_are_unique")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context)}
    number = max((v.number for v in unread if v.replica == replica), default=0) + 1
    return DottedSiblings(frozenset(unread | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="only dots have numbers, pasts do not", rejected_by="dots_are_unique")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context)}
    number = max((v.number for v in self.versions if v.replica == replica), default=0) + 1
    return DottedSiblings(frozenset(unread | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="a writer who has read something has read everything", rejected_by="same_replica_siblings")
def put(self, replica, context, value, time_ms):
    unread = self.versions if context == VersionVector() else frozenset()
    number = self.context().of(replica) + 1
    return DottedSiblings(unread | {Dotted(replica, number, context, value)})


@answer("6.3", misconception="what was read is in the past of versions, not in their dots", rejected_by="same_replica_siblings")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if v.past.join(context) != context}
    number = self.context().of(replica) + 1
    return DottedSiblings(frozenset(unread | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="a deletion leaves nothing to keep", rejected_by="dots_are_unique")
def put(self, replica, context, value, time_ms):
    stay = frozenset(version for version in self.versions if not version.is_known_to(context))
    if value is None:
        return DottedSiblings(stay)
    return DottedSiblings(stay | {Dotted(replica, self.context().of(replica) + 1, context, value)})


@answer("6.3", misconception="all replicas count together", rejected_by="dots_are_unique")
def put(self, replica, context, value, time_ms):
    number = 1 + max((count for _, count in self.context().counts), default=0)
    stay = frozenset(version for version in self.versions if not version.is_known_to(context))
    return DottedSiblings(stay | {Dotted(replica, number, context, value)})


@answer("6.3", misconception="the past of the siblings is the writer's, too", rejected_by="past_is_what_was_read")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context)}
    past = context.join(joined(v.past for v in self.versions))
    return DottedSiblings(frozenset(unread | {Dotted(replica, self.context().of(replica) + 1, past, value)}))


@answer("6.3", misconception="a deleted sibling is no sibling", rejected_by="same_replica_siblings")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context) and v.value is not None}
    return DottedSiblings(frozenset(unread | {Dotted(replica, self.context().of(replica) + 1, context, value)}))


@answer("6.3", misconception="a dot's number is a time", rejected_by="dots_are_unique")
def put(self, replica, context, value, time_ms):
    unread = {v for v in self.versions if not v.is_known_to(context)}
    number = max(time_ms, self.context().of(replica) + 1)
    return DottedSiblings(frozenset(unread | {Dotted(replica, number, context, value)}))


# -- 6.4 -------------------------------------------------------------------------------------------


@answer("6.4", misconception="take one of them", rejected_by="carts_unite")
def resolved(self):
    return max((value or () for value in self.values), key=len, default=())


@answer("6.4", misconception="two siblings add up", rejected_by="carts_take_the_highest")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            whole[name] = whole.get(name, 0) + number if self.key.startswith("cart/") else number
    return as_pairs(whole)


@answer("6.4", misconception="a balance can be added", rejected_by="accounts_unite")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                whole[name] = max(number, whole.get(name, 0))
            else:
                whole[name] = whole.get(name, 0) + number
    return as_pairs(whole)


@answer("6.4", misconception="an amount is never negative", rejected_by="accounts_unite")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            whole[name] = max(number, whole.get(name, 0))
    return as_pairs(whole)


@answer("6.4", misconception="the same amount is the same transaction", rejected_by="accounts_unite")
def resolved(self):
    whole, amounts = {}, set()
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                whole[name] = max(number, whole.get(name, 0))
            elif number not in amounts:
                amounts.add(number)
                whole[name] = number
    return as_pairs(whole)


@answer("6.4", misconception="what all agree on is safe", rejected_by="carts_unite")
def resolved(self):
    maps = [dict(value or ()) for value in self.values]
    names = set(maps[0]).intersection(*maps) if maps else set()
    return as_pairs({name: max(one[name] for one in maps) for name in names})


@answer("6.4", misconception="the last sibling has the last word", rejected_by="carts_take_the_highest")
def resolved(self):
    whole = {}
    for value in self.values:
        whole.update(dict(value or ()))
    return as_pairs(whole)


@answer("6.4", misconception="an overdrawn account loses its withdrawals", rejected_by="accounts_unite")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            whole[name] = max(number, whole.get(name, 0)) if self.key.startswith("cart/") else number
    if self.key.startswith("account/") and sum(whole.values()) < 0:
        whole = {name: number for name, number in whole.items() if number > 0}
    return as_pairs(whole)


@answer("6.4", misconception="every sibling is a map", rejected_by="deletions_are_empty")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value:
            whole[name] = max(number, whole.get(name, 0)) if self.key.startswith("cart/") else number
    return as_pairs(whole)


@answer("6.4", misconception="a deletion wins", rejected_by="deletions_are_empty")
def resolved(self):
    whole = {}
    if None in self.values:
        return ()
    for value in self.values:
        for name, number in value:
            whole[name] = max(number, whole.get(name, 0)) if self.key.startswith("cart/") else number
    return as_pairs(whole)


@answer("6.4", misconception="with one pair of siblings, all are merged", rejected_by="carts_unite")
def resolved(self):
    whole = {}
    for value in self.values[:2]:
        for name, number in value or ():
            whole[name] = max(number, whole.get(name, 0)) if self.key.startswith("cart/") else number
    return as_pairs(whole)


@answer("6.4", misconception="a cart is a key with cart/ in it", rejected_by="accounts_unite")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            whole[name] = max(number, whole.get(name, 0)) if "cart/" in self.key else number
    return as_pairs(whole)


@answer("6.4", misconception="an account is a key with account in it", rejected_by="carts_take_the_highest")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            whole[name] = number if "account" in self.key else max(number, whole.get(name, 0))
    return as_pairs(whole)


@answer("6.4", misconception="an amount of nothing is no transaction", rejected_by="accounts_unite")
def resolved(self):
    whole = {}
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                number = max(number, whole.get(name, 0))
            if number:
                whole[name] = number
    return as_pairs(whole)


# -- part C: what only a whole system shows ----------------------------------------------------------


@answer("6.3", misconception="two writes at one replica come one after the other", rejected_by="no_write_is_lost")
def put(self, replica, context, value, time_ms):
    kept = {v for v in self.versions if not v.is_known_to(context) and v.replica != replica}
    number = self.context().of(replica) + 1
    return DottedSiblings(frozenset(kept | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="what is old may stay, readers will sort it out", rejected_by="siblings_agree")
def put(self, replica, context, value, time_ms):
    number = self.context().of(replica) + 1
    return DottedSiblings(self.versions | {Dotted(replica, number, VersionVector(), value)})


@answer("6.2", misconception="two siblings are enough", rejected_by="vectors_agree")
def merge(self, other):
    both = self.versions | other.versions
    kept = [v for v in both if not any(v != w and v.vector.join(w.vector) == w.vector for w in both)]
    return Siblings(frozenset(sorted(kept, key=lambda v: v.vector.counts)[:2]))


@answer("6.2", misconception="the same value covers nothing", rejected_by="covered_versions_go")
def merge(self, other):
    both = self.versions | other.versions

    def covers(new, old):
        return new.value != old.value and new.vector.join(old.vector) == new.vector

    return Siblings(frozenset(old for old in both if not any(covers(new, old) for new in both)))


@answer("6.1", misconception="what is there was there first", rejected_by="last_writer_wins")
def merge(self, other):
    return other if self.value is None else self


@answer("6.4", misconception="each client resolves as it likes", rejected_by="nothing_bought_vanishes")
def resolved(self):
    return self.values[-1] or () if self.values else ()


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer("6.1", misconception="an equal value needs no merge", rejected_by="later_time_wins")
def merge(self, other):
    if self.value is not None and self.value == other.value:
        return self
    return max(self, other,
               key=lambda stamped: (stamped.time_ms, stamped.writer))


@answer("6.1", misconception="an empty value is a deletion", rejected_by="later_time_wins")
def merge(self, other):
    last = max(self, other, key=lambda stamped: (stamped.time_ms, stamped.writer))
    return Stamped(last.time_ms, last.writer, last.value or None)


@answer("6.2", misconception="a deletion dominates nothing", rejected_by="covered_versions_go")
def merge(self, other):
    def dominates(new: Version, old: Version) -> bool:
        ids = old.vector.replicas()
        return new != old and new.value is not None and all(
            new.vector.of(id) >= old.vector.of(id) for id in ids)

    both = self.versions | other.versions
    kept = (old for old in both
            if not any(dominates(new, old) for new in both))
    return Siblings(frozenset(kept))


@answer("6.2", misconception="a tombstone is never discarded", rejected_by="covered_versions_go")
def merge(self, other):
    def dominates(new: Version, old: Version) -> bool:
        ids = old.vector.replicas()
        return new != old and old.value is not None and all(
            new.vector.of(id) >= old.vector.of(id) for id in ids)

    both = self.versions | other.versions
    kept = (old for old in both
            if not any(dominates(new, old) for new in both))
    return Siblings(frozenset(kept))


@answer("6.2", misconception="the replicas are n1 to n9", rejected_by="concurrent_versions_stay")
def merge(self, other):
    def dominates(new: Version, old: Version) -> bool:
        ids = [f"n{number}" for number in range(1, 10)]
        return new != old and all(
            new.vector.of(id) >= old.vector.of(id) for id in ids)

    both = self.versions | other.versions
    kept = (old for old in both
            if not any(dominates(new, old) for new in both))
    return Siblings(frozenset(kept))


@answer("6.2", misconception="at most five siblings are kept", rejected_by="concurrent_versions_stay")
def merge(self, other):
    def dominates(new: Version, old: Version) -> bool:
        ids = old.vector.replicas()
        return new != old and all(
            new.vector.of(id) >= old.vector.of(id) for id in ids)

    both = self.versions | other.versions
    kept = (old for old in both
            if not any(dominates(new, old) for new in both))
    return Siblings(frozenset(sorted(kept, key=str)[:5]))


@answer("6.3", misconception="a deletion discards concurrent versions too", rejected_by="read_versions_go")
def put(self, replica, context, value, time_ms):
    kept = {
        version for version in self.versions
        if value is not None and not version.is_known_to(context)}
    number = self.context().of(replica) + 1
    return DottedSiblings(
        frozenset(kept | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="a tombstone survives the write that read it", rejected_by="read_versions_go")
def put(self, replica, context, value, time_ms):
    kept = {
        version for version in self.versions
        if version.value is None or not version.is_known_to(context)}
    number = self.context().of(replica) + 1
    return DottedSiblings(
        frozenset(kept | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="rewriting the value that was read needs no new dot", rejected_by="read_versions_go")
def put(self, replica, context, value, time_ms):
    kept = {
        version for version in self.versions
        if not version.is_known_to(context)}
    if not kept and value is not None and self.values() == (value,):
        return self
    number = self.context().of(replica) + 1
    return DottedSiblings(
        frozenset(kept | {Dotted(replica, number, context, value)}))


@answer("6.3", misconception="an empty value is stored as a deletion", rejected_by="read_versions_go")
def put(self, replica, context, value, time_ms):
    kept = {
        version for version in self.versions
        if not version.is_known_to(context)}
    number = self.context().of(replica) + 1
    return DottedSiblings(
        frozenset(kept | {Dotted(replica, number, context, value or None)}))


@answer("6.4", misconception="transactions are sorted by the number in their id", rejected_by="accounts_unite")
def resolved(self):
    merged: dict[str, int] = {}
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                number = max(number, merged.get(name, 0))
            merged[name] = number
    return tuple(sorted(merged.items(), key=lambda pair: (len(pair[0]), pair[0]))) if self.key.startswith("account/") else as_pairs(merged)


@answer("6.4", misconception="quantities are compared as strings", rejected_by="carts_take_the_highest")
def resolved(self):
    merged: dict[str, int] = {}
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                number = max(number, merged.get(name, 0), key=str)
            merged[name] = number
    return as_pairs(merged)


@answer("6.4", misconception="a payment and its refund cancel out", rejected_by="accounts_unite")
def resolved(self):
    merged: dict[str, int] = {}
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                number = max(number, merged.get(name, 0))
            merged[name] = number
    return as_pairs({name: n for name, n in merged.items() if not n or -n not in merged.values()})
