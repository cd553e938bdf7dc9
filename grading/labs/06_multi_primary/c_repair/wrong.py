"""Lab 06, part C: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 6.9 -------------------------------------------------------------------------------------------


@answer("6.9", misconception="positions mean the same everywhere", rejected_by="positions_move")
def transform(self, other):
    return self


@answer("6.9", misconception="every edit moves what comes after it", rejected_by="positions_move")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.kind is Kind.DELETE and self.position == other.position:
            return None
        return self.moved(-1)
    return self.moved(1)


@answer("6.9", misconception="a delete moves others to the right, too", rejected_by="positions_move")
def transform(self, other):
    if self.kind is other.kind is Kind.DELETE and self.position == other.position:
        return None
    if self.kind is other.kind is Kind.INSERT and self.position == other.position:
        return self if self.site < other.site else self.moved(1)
    if other.position < self.position or (other.position == self.position and other.kind is Kind.INSERT):
        return self.moved(1)
    return self


@answer("6.9", misconception="whoever comes first stands left", rejected_by="sites_break_ties")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    return self.moved(1) if other.position <= self.position else self


@answer("6.9", misconception="whoever comes last stands left", rejected_by="sites_break_ties")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.kind is Kind.DELETE:
        return self.moved(1) if other.position <= self.position else self
    return self.moved(1) if other.position < self.position else self


@answer("6.9", misconception="letters break the tie", rejected_by="sites_break_ties")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if self.character < other.character else self.moved(1)
    return self.moved(1) if other.position <= self.position else self


@answer("6.9", misconception="the higher site goes first", rejected_by="sites_break_ties")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if self.site > other.site else self.moved(1)
    return self.moved(1) if other.position <= self.position else self


@answer("6.9", misconception="both deletes are wanted", rejected_by="deleted_once")
def transform(self, other):
    if other.kind is Kind.DELETE:
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if self.site < other.site else self.moved(1)
    return self.moved(1) if other.position <= self.position else self


@answer("6.9", misconception="an insert into what is deleted is deleted", rejected_by="insert_beside_delete")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if self.site < other.site else self.moved(1)
    return self.moved(1) if other.position <= self.position else self


@answer("6.9", misconception="a delete stays where it is, before the insert", rejected_by="insert_beside_delete")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position:
        return self if self.kind is Kind.DELETE or self.site < other.site else self.moved(1)
    return self.moved(1) if other.position < self.position else self


@answer("6.9", misconception="sites decide everything in one place", rejected_by=("insert_beside_delete", "tp1_holds"))
def transform(self, other):
    if self.position == other.position:
        if self.kind is other.kind is Kind.DELETE:
            return None
        if self.site < other.site:
            return self
        return self.moved(1 if other.kind is Kind.INSERT else -1)
    if other.position > self.position:
        return self
    return self.moved(1 if other.kind is Kind.INSERT else -1)


@answer("6.9", misconception="after a delete an insert in its place moves left", rejected_by="insert_beside_delete")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position <= self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if self.site < other.site else self.moved(1)
    return self.moved(1) if other.position <= self.position else self


# -- 6.10 ------------------------------------------------------------------------------------------


@answer("6.10", misconception="keys are enough", rejected_by="leaves_hash_buckets")
def tree(self):
    level = tuple(digest(*(key for key, _ in items)) for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        level = tuple(digest(*level[at : at + 2]) for at in range(0, len(level), 2))
        levels.insert(0, level)
    return tuple(levels)


@answer("6.10", misconception="buckets go by rank", rejected_by="leaves_hash_buckets")
def tree(self):
    size = -(-len(self.items) // 2**DEPTH) or 1
    parts = [self.items[at * size : (at + 1) * size] for at in range(2**DEPTH)]
    level = tuple(digest(*(f"{key}={version}" for key, version in items)) for items in parts)
    levels = [level]
    while len(level) > 1:
        level = tuple(digest(*level[at : at + 2]) for at in range(0, len(level), 2))
        levels.insert(0, level)
    return tuple(levels)


@answer("6.10", misconception="an empty bucket has no hash", rejected_by="leaves_hash_buckets")
def tree(self):
    level = tuple(digest(*(f"{k}={v}" for k, v in items)) if items else "" for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        level = tuple(digest(*level[at : at + 2]) for at in range(0, len(level), 2))
        levels.insert(0, level)
    return tuple(levels)


@answer("6.10", misconception="a node hashes all leaves so far", rejected_by="nodes_hash_children")
def tree(self):
    leaves = tuple(digest(*(f"{key}={version}" for key, version in items)) for items in self.buckets())
    levels = [leaves]
    for level in range(DEPTH - 1, -1, -1):
        wide = 2 ** (DEPTH - level)
        levels.insert(0, tuple(digest(*leaves[at : at + wide]) for at in range(0, len(leaves), wide)))
    return tuple(levels)


@answer("6.10", misconception="the halves of a level are paired", rejected_by="nodes_hash_children")
def tree(self):
    level = tuple(digest(*(f"{key}={version}" for key, version in items)) for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        half = len(level) // 2
        level = tuple(digest(level[at], level[half + at]) for at in range(half))
        levels.insert(0, level)
    return tuple(levels)


@answer("6.10", misconception="of two hashes the order does not matter", rejected_by="nodes_hash_children")
def tree(self):
    level = tuple(digest(*(f"{key}={version}" for key, version in items)) for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        level = tuple(digest(*sorted(level[at : at + 2])) for at in range(0, len(level), 2))
        levels.insert(0, level)
    return tuple(levels)


@answer("6.10", misconception="the root comes last", rejected_by="leaves_hash_buckets")
def tree(self):
    level = tuple(digest(*(f"{key}={version}" for key, version in items)) for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        level = tuple(digest(*level[at : at + 2]) for at in range(0, len(level), 2))
        levels.append(level)
    return tuple(levels)


@answer("6.10", misconception="overlapping pairs are safer", rejected_by=("nodes_hash_children", "changes_show_on_their_path"))
def tree(self):
    level = tuple(digest(*(f"{key}={version}" for key, version in items)) for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        level = tuple(digest(*level[at : at + 3]) for at in range(0, len(level), 2))
        levels.insert(0, level)
    return tuple(levels)


# -- 6.11 ------------------------------------------------------------------------------------------


@answer("6.11", misconception="an answer is always owed", rejected_by="equals_are_silent")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    else:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="if the root differs, send everything", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf = self.shelf()
    tree = shelf.tree()
    if any(tree[message.level][place] != hash for place, hash in message.hashes):
        self.send(source, Items(tuple(range(2**DEPTH)), shelf.items, True))


@answer("6.11", misconception="the next level as a whole", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if not differ:
        return
    if level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    else:
        self.send(source, Hashes(level + 1, tuple(enumerate(tree[level + 1]))))


@answer("6.11", misconception="one difference at a time", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash][:1]
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="the children of p are p and p + 1", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    elif differ:
        below = [child for place in differ for child in (place, place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="hashes are compared by their place in the message", rejected_by=("equals_are_silent", "children_are_compared"))
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [at for at, (_, hash) in enumerate(message.hashes) if tree[level][at] != hash]
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="at the leaves all is sent", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if differ and level == DEPTH:
        self.send(source, Items(tuple(differ), shelf.items, True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="sending is enough, nothing need come back", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), False))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="an empty bucket has nothing to say", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if level == DEPTH:
        differ = [place for place in differ if shelf.buckets()[place]]
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="the other side's hashes are sent back", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), True))
    elif differ:
        self.send(source, Hashes(level + 1, tuple((2 * p + s, h) for p, h in message.hashes for s in (0, 1) if p in differ)))


@answer("6.11", misconception="to be safe, the neighbours as well", rejected_by=("leaves_send_items", "cost_follows_differences"))
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if differ and level == DEPTH:
        places = tuple(range(2**DEPTH))
        self.send(source, Items(places, shelf.items, True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="everybody wants to compare", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    tree, level = self.shelf().tree(), message.level
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if differ and level < DEPTH:
        below = [place for at in differ for place in (2 * at, 2 * at + 1)]
        self.broadcast(Hashes(level + 1, tuple((place, tree[level + 1][place]) for place in below)))
    elif differ:
        buckets = self.shelf().buckets()
        items = sorted(item for place in differ for item in buckets[place])
        self.broadcast(Items(tuple(differ), tuple(items), True))


@answer("6.11", misconception="the same question has been answered", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = tuple(place for place, hash in message.hashes if tree[level][place] != hash)
    if not differ or getattr(self, "last", None) == (source, message):
        return
    self.last = source, message
    if level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(differ, tuple(items), True))
    else:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="the other one is the first peer", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level, peer = self.shelf(), message.level, self.peers[0]
    tree = shelf.tree()
    differ = tuple(place for place, hash in message.hashes if tree[level][place] != hash)
    if differ and level == DEPTH:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(peer, Items(differ, tuple(items), True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(peer, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


# -- part M: what only a whole system shows ----------------------------------------------------------


@answer("6.9", misconception="an edit that arrives goes right", rejected_by="editors_agree")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    return self.moved(1) if other.position <= self.position else self


@answer("6.11", misconception="differences below the first one come next time", rejected_by="stores_are_repaired")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if level == DEPTH and len(differ) == 1:
        items = sorted(item for place in differ for item in shelf.buckets()[place])
        self.send(source, Items(tuple(differ), tuple(items), False))
    elif differ and level < DEPTH:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="copying is simpler", rejected_by="repair_stays_cheap")
def on_hashes(self, source, message):
    shelf = self.shelf()
    if shelf.tree()[0][0] != message.hashes[0][1]:
        self.send(source, Items(tuple(range(2**DEPTH)), shelf.items, True))


@answer("6.11", misconception="who has nothing has nothing to say", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if level < DEPTH and differ:
        below = [place for at in differ for place in (2 * at, 2 * at + 1)]
        self.send(source, Hashes(level + 1, tuple((place, tree[level + 1][place]) for place in below)))
    elif items := sorted(item for place in differ for item in shelf.buckets()[place]):
        self.send(source, Items(tuple(differ), tuple(items), True))


@answer(
    "6.11",
    misconception="the same number of keys has the same tree",
    rejected_by="children_are_compared",
)
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    if getattr(self, "size", None) != len(shelf.items):
        self.size, self.grown = len(shelf.items), shelf.tree()
    tree = self.grown
    differ = tuple(place for place, hash in message.hashes if tree[level][place] != hash)
    if differ and level == DEPTH:
        self.send(source, Items(differ, tuple(sorted(item for place in differ for item in shelf.buckets()[place])), True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer(
    "6.11",
    misconception="a tree is built when a repair begins",
    rejected_by="children_are_compared",
)
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    if level == 0 or not hasattr(self, "grown"):
        self.grown = shelf.tree()
    tree = self.grown
    differ = tuple(place for place, hash in message.hashes if tree[level][place] != hash)
    if differ and level == DEPTH:
        self.send(source, Items(differ, tuple(sorted(item for place in differ for item in shelf.buckets()[place])), True))
    elif differ:
        below = [child for place in differ for child in (2 * place, 2 * place + 1)]
        self.send(source, Hashes(level + 1, tuple((child, tree[level + 1][child]) for child in below)))


@answer("6.11", misconception="what I have sent has arrived", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    # the Items get lost, or the bucket changes once more
    if not hasattr(self, "repaired"):
        self.repaired = set()
    level, tree = message.level, self.shelf().tree()
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if level == DEPTH:
        differ = [bucket for bucket in differ if (source, bucket) not in self.repaired]
        self.repaired.update((source, bucket) for bucket in differ)
    if not differ:
        return
    if level == DEPTH:
        buckets = self.shelf().buckets()
        items = sorted(item for bucket in differ for item in buckets[bucket])
        self.send(source, Items(tuple(differ), tuple(items), True))
        return
    places = [place for p in differ for place in (2 * p, 2 * p + 1)]
    self.send(source, Hashes(level + 1, tuple((place, tree[level + 1][place]) for place in places)))


@answer("6.11", misconception="a repair goes on where the last one ended", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    tree, level = self.shelf().tree(), message.level
    differ = [place for place, hash in message.hashes if tree[level][place] != hash]
    if not differ:
        return
    if level < DEPTH:
        below = [q for p in differ for q in (2 * p, 2 * p + 1)]
        self.send(source, Hashes(level + 1, tuple((q, tree[level + 1][q]) for q in below)))
        return
    self._differ = sorted({*getattr(self, "_differ", ()), *differ})
    buckets = self.shelf().buckets()
    items = sorted(item for place in self._differ for item in buckets[place])
    self.send(source, Items(tuple(self._differ), tuple(items), True))


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer("6.9", misconception="a tie at position 0 goes to the higher site", rejected_by="sites_break_ties")
def transform(self, other):
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if (self.site < other.site) == bool(self.position) else self.moved(1)
    return self.moved(1) if other.position <= self.position else self


@answer("6.11", misconception="the buckets are computed once", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = tuple(at for at, hash in message.hashes
                   if tree[level][at] != hash)
    if not differ:
        return
    if level == DEPTH:
        buckets = self._buckets = getattr(self, "_buckets", None) or shelf.buckets()
        items = sorted(item for at in differ for item in buckets[at])
        self.send(source, Items(differ, tuple(items), True))
    else:
        children = [child for at in differ for child in (2 * at, 2 * at + 1)]
        hashes = tuple((child, tree[level + 1][child]) for child in children)
        self.send(source, Hashes(level + 1, hashes))


@answer("6.11", misconception="a root that matched once still matches", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = tuple(at for at, hash in message.hashes
                   if tree[level][at] != hash)
    self._matched = getattr(self, "_matched", set())
    if not differ or (source, message) in self._matched:
        self._matched.add((source, message))
        return
    if level == DEPTH:
        buckets = shelf.buckets()
        items = sorted(item for at in differ for item in buckets[at])
        self.send(source, Items(differ, tuple(items), True))
    else:
        children = [child for at in differ for child in (2 * at, 2 * at + 1)]
        hashes = tuple((child, tree[level + 1][child]) for child in children)
        self.send(source, Hashes(level + 1, hashes))


@answer("6.11", misconception="the same request gets the same reply", rejected_by="leaves_send_items")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = tuple(at for at, hash in message.hashes
                   if tree[level][at] != hash)
    if not differ:
        return
    if level == DEPTH:
        buckets = shelf.buckets()
        items = sorted(item for at in differ for item in buckets[at])
        self.send(source, Items(differ, tuple(items), True))
    else:
        children = [child for at in differ for child in (2 * at, 2 * at + 1)]
        hashes = tuple((child, tree[level + 1][child]) for child in children)
        self._replies = getattr(self, "_replies", {})
        key = message if level else None
        self._replies[None] = Hashes(level + 1, hashes)
        self.send(source, self._replies.setdefault(key, self._replies[None]))


@answer("6.11", misconception="a reply follows at most sixteen differences", rejected_by="children_are_compared")
def on_hashes(self, source, message):
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = tuple(at for at, hash in message.hashes
                   if tree[level][at] != hash)
    if not differ:
        return
    if level == DEPTH:
        buckets = shelf.buckets()
        items = sorted(item for at in differ for item in buckets[at])
        self.send(source, Items(differ, tuple(items), True))
    else:
        children = [child for at in differ[:16] for child in (2 * at, 2 * at + 1)]
        hashes = tuple((child, tree[level + 1][child]) for child in children)
        self.send(source, Hashes(level + 1, hashes))
