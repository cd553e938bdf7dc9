"""Public checks for lab 06b: CRDTs."""

from __future__ import annotations

from itertools import product

from checks import HOSTILE, SHAPIRO, STORM, VALUES, Scenario, call, ending, expect_laws, pairs, stormy
from given import (
    START,
    Ask,
    Cell,
    Counter,
    LastWriterMap,
    ObservedRemoveSet,
    Stamped,
    State,
    Tag,
    Text,
    VersionVector,
)

from labkit import Requirement, System, Violation, Walk, checks, expect, scenarios, seeded_random, walks
from labkit.testing import counted, trial

BIENIUSA = "Bieniusa et al. 2012"
ROH = "Roh et al. 2011"
IDS = ("n1", "n2", "n3")
SETTLED_MS = 1_500


class Life:
    """Some replicas of one data type that change, and merge states of each other, old ones and copies too.

    ``heard[id]`` are the numbers of the changes in a replica's state, ``before[number]`` those that
    were in it when the change was made.
    """

    def __init__(self, program, empty, change, draw):
        self.program, self.change, self.draw = program, change, draw
        self.states = dict.fromkeys(IDS, empty)
        self.heard = dict.fromkeys(IDS, frozenset())
        self.sent, self.changes, self.before = [(empty, frozenset())], [], []

    def step(self):
        """One change, or one merge; the replica that it happened to."""
        id = self.draw.choice(IDS)
        if self.draw.random() < 0.5:
            f, key, value, time_ms = self.change(self)
            state = call(self.program, self.states[id], "change", id, f, key, value, time_ms)
            self.before.append(self.heard[id])
            self.heard[id] |= {len(self.changes)}
            self.changes.append((id, f, key, value, time_ms))
        else:
            other, heard = self.draw.choice(self.sent[-6:] if self.draw.random() < 0.7 else self.sent)
            state = call(self.program, self.states[id], "merge", other)
            self.heard[id] |= heard
        self.states[id] = state
        self.sent.append((state, self.heard[id]))
        return id

    def told(self, id):
        """What a replica has heard of, for a message."""
        return [(*self.changes[number][:4],) for number in sorted(self.heard[id])]


def expect_strong_convergence(program, empty, change, wanted, *, lives, steps):
    """Replicas that have heard the same changes have equal states, and read what is `wanted` of them."""
    for number in range(trial().count(lives)):
        life, seen = Life(program, empty, change, seeded_random(number)), {}
        for _ in range(steps):
            id = life.step()
            state = life.states[id]
            other, first = seen.setdefault(life.heard[id], (id, state))
            expect(
                first == state,
                f"two states that include the same updates, {life.told(id)}, differ: {other} had "
                f"{first}, and later {id} had {state}",
            )
            got, right = call(program, state, "read", kind=object), wanted(life, life.heard[id])
            expect(
                got == right,
                f"{id} has received the updates {life.told(id)} and reads {got!r}, expected {right!r}",
                rule=Requirement("a replica reads the combined effect of the updates that it has received"),
            )
        yield life


def reachable(program, empty, change, wanted, *, lives, steps):
    """Strong convergence, and then the laws of merge on the states that came up."""
    for life in expect_strong_convergence(program, empty, change, wanted, lives=lives, steps=steps):
        expect_laws(program, [state for state, _ in life.sent], 8)


# -- 6.5 Counters --------------------------------------------------------------------------------

SORTED_COUNTER = Requirement("both fields of a counter are tuples of pairs, sorted by replica", look_at="as_pairs")


def expect_counter(program, one, two, wanted, why):
    for a, b in ((one, two), (two, one)):
        got = call(program, a, "merge", b)
        if got == wanted:
            continue
        for field in ("added", "taken"):
            entries, right = getattr(got, field), getattr(wanted, field)
            what = f"merging {a} with {b} gave {field} = {entries}, expected {right}"
            is_complete = dict(right).keys() <= dict(entries).keys()
            expect(
                dict(entries) == dict(right),
                f"{what}: {why}",
                look_at=f"how you combine two entries of `{field}` for the same replica"
                if is_complete
                else f"which replicas get an entry in `{field}`",
            )
            expect(entries == right, what, rule=SORTED_COUNTER)


@checks("6.5", "merge keeps the higher entry for each replica", points=2)
def counters_take_the_higher(program):
    for one, two, wanted in (
        (pairs(n1=3), pairs(n1=5), pairs(n1=5)),
        (pairs(n1=3, n2=4), pairs(n1=2, n2=7), pairs(n1=3, n2=7)),
        (pairs(n1=9), pairs(n1=9), pairs(n1=9)),
        (pairs(n1=1), pairs(n2=1), pairs(n1=1, n2=1)),
        ((), pairs(n3=8), pairs(n3=8)),
        (pairs(n1=2, n10=1), pairs(n2=1), pairs(n1=2, n10=1, n2=1)),
    ):
        why = "only its own replica changes an entry, and it only grows, so the higher entry is the newer one"
        expect_counter(program, Counter(one), Counter(two), Counter(wanted), why)


@checks("6.5", "added and taken each keep the higher entry for each replica", points=2)
def counters_merge_both_halves(program):
    for one, two, wanted in (
        (Counter(pairs(n1=5), pairs(n1=2)), Counter(pairs(n1=3), pairs(n1=4)), Counter(pairs(n1=5), pairs(n1=4))),
        (Counter((), pairs(n2=7)), Counter(pairs(n2=1), ()), Counter(pairs(n2=1), pairs(n2=7))),
        (Counter(pairs(n1=1), pairs(n1=1)), Counter((), ()), Counter(pairs(n1=1), pairs(n1=1))),
        (Counter((), pairs(n1=3)), Counter((), pairs(n2=3)), Counter((), pairs(n1=3, n2=3))),
    ):
        expect_counter(program, one, two, wanted, "the entries of both added and taken only grow")
    one, two = pairs(n1=9, n10=4, n2=1, n4=3, n6=2), pairs(n1=10, n10=2, n3=1, n4=3, n5=2)
    both = pairs(n1=10, n10=4, n2=1, n3=1, n4=3, n5=2, n6=2)
    for a, b, wanted in (
        (Counter(one, two), Counter(two, one), Counter(both, both)),
        (Counter(one, one), Counter(one, two), Counter(one, both)),
        (Counter(one, one), Counter(two, one), Counter(both, one)),
        (Counter(), Counter(), Counter()),
    ):
        expect_counter(program, a, b, wanted, "each field has the higher entry of every replica, sorted by name")


def counting(life):
    return "add", None, life.draw.choice((1, 2, 5, -1, -3)), 0


def total(life, heard):
    return sum(life.changes[number][3] for number in heard)


@checks("6.5", "counters with the same updates are equal, despite duplicates", points=3)
def counters_converge(program):
    reachable(program, Counter(), counting, total, lives=12, steps=25)


# -- 6.6 The observed-remove set -----------------------------------------------------------------


def change(program, state, replica, f, value, key=None, time_ms=0):
    return call(program, state, "change", replica, f, key, value, time_ms)


EMPTY_SET = ObservedRemoveSet()


def set_text(state):
    """Format a set for a failure message."""
    return f"(tags [{', '.join(sorted(map(tag_text, state.tags)))}], known {dict(state.known.counts)})"


def tag_text(tag):
    return f"{tag.element!r} {tag.replica}:{tag.number}"


def expect_correct_merge(one, two, got):
    """Compare one merge of two sets with the docstring, one requirement at a time."""
    did, either = f"merging {set_text(one)} with {set_text(two)}", one.tags | two.tags
    expect(
        all(tag in either for tag in got.tags),
        f"{did} gave the tags {got.tags}",
        rule=Requirement("the merged set has only tags of the two sets"),
    )
    for tag in sorted(either, key=tag_text):
        is_shared = tag in one.tags and tag in two.tags
        side, lacking = ("second", two) if tag in one.tags else ("first", one)
        if is_shared:
            expect(
                tag in got.tags,
                f"{did} lost the tag {tag_text(tag)}, which both sets have",
                look_at="tags that both sets have",
                rule=unseen_adds_survive,
            )
        elif tag.is_known_to(lacking.known):
            what = f"{did} kept the tag {tag_text(tag)}, which the {side} set has observed and removed"
            expect(tag not in got.tags, what, rule=removed_stays_removed)
        else:
            what = f"{did} lost the tag {tag_text(tag)}, which the {side} set has never observed"
            expect(tag in got.tags, what, rule=unseen_adds_survive)
    wanted = one.known.join(two.known)
    what = f"{did} gave known = {dict(got.known.counts)}, expected {dict(wanted.counts)}"
    expect(got.known == wanted, what, rule=knowledge_is_joined)


def counts(state):
    """What a set knows, in words."""
    return ", ".join(f"{replica} up to {count}" for replica, count in state.known.counts) or "nothing"


@checks("6.6", "a removed element stays removed", points=2, look_at="tags that only one of the sets has")
def removed_stays_removed(program):
    merges = Scenario(program, "merge", expect_correct_merge)
    there = change(program, EMPTY_SET, "n1", "add", "milk")
    here = merges.call(EMPTY_SET, there)
    merges.expect(
        here.known == there.known,
        f"after merging an empty set with one that has observed {counts(there)}, known is "
        f"{counts(here)}; a removed tag could come back",
    )
    removed = change(program, here, "n2", "remove", "milk")
    for one, two in ((removed, there), (there, removed), (removed, merges.call(removed, there))):
        got = merges.call(one, two)
        merges.expect(
            got.read() == (),
            f"n2 saw n1's milk and removed it; merging {one} with {two} reads {got.read()}, expected "
            "(): one side has observed the tag but does not have it, so it was removed",
        )
    both = change(program, there, "n1", "add", "tea")
    got = merges.call(*(change(program, both, id, "remove", what) for id, what in (("n1", "milk"), ("n2", "tea"))))
    merges.expect(
        got.read() == (),
        "n1 removed milk and n2 removed tea, after both had seen both; the merged set reads "
        f"{got.read()}, expected ()",
    )
    bread = change(program, removed, "n2", "add", "bread")
    got = merges.call(there, bread)
    merges.expect(
        got.read() == ("bread",),
        f"n2 removed milk and added bread; merged with an old state, the set reads {got.read()}, "
        "expected ('bread',)",
    )


@checks(
    "6.6",
    "a tag stays unless one of the sets has observed and removed it",
    points=2,
    look_at="whether the set that lacks a tag has ever observed it",
)
def unseen_adds_survive(program):
    merges = Scenario(program, "merge", expect_correct_merge)
    there = change(program, EMPTY_SET, "n1", "add", "milk")
    here = change(program, merges.call(EMPTY_SET, there), "n2", "remove", "milk")
    again = change(program, there, "n1", "add", "milk")
    for one, two in ((here, again), (again, here)):
        got = merges.call(one, two)
        merges.expect(
            got.read() == ("milk",),
            "n2 removed milk while n1 concurrently added it again; the merged set reads "
            f"{got.read()}, expected ('milk',), because n2 never saw the second add",
        )
    adds = [change(program, EMPTY_SET, id, "add", "milk") for id in ("n1", "n2")]
    adds[1] = change(program, adds[1], "n2", "add", "milk")  # n2's second, which is no newer than n1's first
    for seen in adds:
        removed = change(program, merges.call(EMPTY_SET, seen), "n3", "remove", "milk")
        got = merges.call(merges.call(*adds), removed)
        merges.expect(
            got.read() == ("milk",),
            "n1 and n2 added milk concurrently, and n3 removed it after seeing only one of the adds; "
            f"the merged set reads {got.read()}, expected ('milk',)",
        )
    lone = change(program, EMPTY_SET, "n3", "add", "tea")
    got = merges.call(here, lone)
    merges.expect(
        got.read() == ("tea",),
        f"n3 added tea, which n2 has never seen; the merged set reads {got.read()}, expected ('tea',)",
    )
    fates = list(product(("has", "has removed", "has not observed"), repeat=2))
    for elements in (["milk"] * 9, ["", *"abcdefgh"]):
        tags = {Tag(elements[n], f"n{n + 2}", n + 2): fate for n, fate in enumerate(fates)}
        one, two = (set_with({tag: fate[side] for tag, fate in tags.items()}) for side in (0, 1))
        for a, b in ((one, two), (two, one)):
            got = merges.call(a, b)
            for tag, (here, there) in tags.items():
                stays = "has" in (here, there) and "has removed" not in (here, there)
                merges.expect(
                    (tag in got.tags) == stays,
                    f"one set {here} {tag}, and the other {there} it; merging {a} with {b} "
                    f"{'lost' if stays else 'kept'} this tag, expected it to be {'kept' if stays else 'gone'}",
                )
            wanted = a.known.join(b.known)
            merges.expect(got.known == wanted, f"merging {a} with {b} gave known = {got.known}, expected {wanted}")


def set_with(fates):
    """Build a set that has, has removed or has not observed each tag. Each tag is from another replica."""
    known = {tag.replica: tag.number - (fate == "has not observed") for tag, fate in fates.items()}
    live = frozenset(tag for tag, fate in fates.items() if fate == "has")
    return ObservedRemoveSet(live, VersionVector(pairs(**known)))


@checks(
    "6.6",
    "known includes exactly the adds that either set has observed",
    points=2,
    look_at="how you compute known: a removed tag is gone from tags, but it has been observed",
)
def knowledge_is_joined(program):
    merges = Scenario(program, "merge", expect_correct_merge)
    one = ObservedRemoveSet(frozenset({Tag("milk", "n1", 3)}), VersionVector(pairs(n1=3)))
    two = ObservedRemoveSet(frozenset({Tag("tea", "n2", 1)}), VersionVector(pairs(n1=1, n2=4)))
    three = ObservedRemoveSet(one.tags, VersionVector(pairs(n1=3, n2=4)))  # the same tags, and knows of more
    wanted = VersionVector(pairs(n1=3, n2=4))
    for a, b in ((one, two), (two, one), (one, three), (three, one)):
        got = merges.call(a, b)
        merges.expect(
            got.known == wanted,
            f"one set has observed {counts(a)}, and the other {counts(b)}; the merged set has "
            f"observed {counts(got)}, expected n1 up to 3, n2 up to 4",
        )
    late = ObservedRemoveSet(frozenset({Tag("egg", "n2", 2)}), VersionVector(pairs(n2=2)))
    got = merges.call(merges.call(one, two), late)
    merges.expect(
        "egg" not in got.read(),
        f"egg was n2's second add and had been removed, but merging an old state brought it back: {got}",
    )


def shopping(life):
    return life.draw.choice(("add", "add", "remove")), None, life.draw.choice(("milk", "tea", "egg")), 0


def still_there(life, heard):
    """An element is there if some adding of it is known that no known remove had seen."""
    removes = [n for n in heard if life.changes[n][1] == "remove"]
    return tuple(sorted({
        life.changes[n][3] for n in heard
        if life.changes[n][1] == "add"
        and not any(n in life.before[r] and life.changes[r][3] == life.changes[n][3] for r in removes)
    }))  # fmt: skip


@checks("6.6", "sets with the same updates are equal, despite duplicates", points=3)
def sets_converge(program):
    reachable(program, EMPTY_SET, shopping, still_there, lives=16, steps=30)


# -- 6.7 The map ---------------------------------------------------------------------------------

NEW_ENTRY = Requirement(
    "the new entry is a Stamped with the given writer and value",
    look_at="the entry that you store for the key",
)
SORTED_MAP = Requirement("the entries are a tuple of (key, Stamped) pairs, sorted by key")


def put(program, state, key, value, time_ms, writer="n1"):
    return call(program, state, "put", key, value, time_ms, writer)


def entries(state):
    return dict(state.entries)


def expect_correct_put(before, key, value, now_ms, writer, after):
    """Compare one put into a map with the docstring, one requirement at a time."""
    old, new = entries(before), entries(after)
    did = f"the map was {old}, and {writer} wrote {value!r} to {key!r} at clock time {now_ms}"
    changed = sorted(name for name in old.keys() | new.keys() if name != key and old.get(name) != new.get(name))
    expect(not changed, f"{did}; the entries of {changed} changed too: the map is now {new}", rule=other_keys_stay)
    wanted = Stamped(max(now_ms, old[key].time_ms + 1) if key in old else now_ms, writer, value)
    got = new.get(key)
    what = f"{did}; its entry is {'missing' if got is None else got}, expected {wanted}"
    expect(value is not None or got == wanted, what, rule=deletions_stay)
    expect(isinstance(got, Stamped), what, rule=NEW_ENTRY)
    expect(
        got.time_ms == wanted.time_ms,
        what,
        look_at="" if key in old else "the timestamp for a key that has no entry yet",
        rule=writes_are_later,
    )
    expect(got == wanted, what, rule=NEW_ENTRY)
    names = [name for name, _ in after.entries]
    expect(names == sorted(new), f"{did}; the keys are in the order {names}, expected {sorted(new)}", rule=SORTED_MAP)


@checks("6.7", "put changes only the entry of its key", points=1, look_at="the other entries")
def other_keys_stay(program):
    puts = Scenario(program, "put", expect_correct_put)
    state = LastWriterMap()
    for number, key in enumerate(("tea", "milk", "egg", "tea", "apple", "k2", "k10", "Zinc", ""), 1):
        before, value = entries(state), f"value {number}" if number != 3 else ""  # an empty text is no deletion
        state = puts.call(state, key, value, 100 * number, "n2")
        wanted = {**before, key: Stamped(100 * number, "n2", value)}
        puts.expect(
            entries(state) == wanted,
            f"after put({key!r}, ...) the map is {entries(state)}, expected {wanted}",
        )
        names = [name for name, _ in state.entries]
        puts.expect(names == sorted(set(names)), f"the entries are in the order {names}; sort them by key")


@checks(
    "6.7",
    "a write's timestamp is now_ms, raised if necessary to one more than that of the key's entry",
    points=2,
    look_at="how you compare now_ms with the timestamp of this key's entry",
)
def writes_are_later(program):
    puts = Scenario(program, "put", expect_correct_put)
    for old, now, wanted in (
        (500, 600, 600), (500, 20, 501), (500, 500, 501), (500, 501, 501), (500, 499, 501), (0, -5, 1), (-9, -9, -8)
    ):  # fmt: skip
        state = puts.call(LastWriterMap(), "milk", "old", old, "n1")
        first = entries(state)["milk"]
        puts.expect(
            first.time_ms == old,
            f"the first write of milk, at clock time {old}, produced {first}, expected timestamp {old}",
        )
        state = put(program, put(program, state, "tea", "other", 9_000), "egg", None, 9_000)
        for writer in ("n1", "n2"):
            got = entries(puts.call(state, "milk", "new", now, writer))["milk"]
            puts.expect(
                got == Stamped(wanted, writer, "new"),
                f"n1 wrote milk at time {old}, and then {writer} wrote it at clock time {now}; the "
                f"entry is {got}, expected {Stamped(wanted, writer, 'new')}",
            )
    egg, tea = ("egg", Stamped(9_000, "n3", None)), ("tea", Stamped(1, "n3", ""))
    for old, value in product(VALUES, repeat=2):
        state = LastWriterMap((egg, ("milk", Stamped(500, "n2", old)), tea))
        for before, now, writer, time_ms in (
            (state, 20, "n3", 501), (state, 500, "n2", 501), (state, 600, "n10", 600),
            (LastWriterMap((egg, tea)), 0, "n1", 0),
        ):  # fmt: skip
            got = puts.call(before, "milk", value, now, writer)
            wanted = LastWriterMap((egg, ("milk", Stamped(time_ms, writer, value)), tea))
            puts.expect(
                got == wanted,
                f"the map was {entries(before)}, and {writer} wrote {value!r} to milk at clock time {now}; "
                f"the entries are now {got.entries}, expected {wanted.entries}",
            )


@checks(
    "6.7",
    "a deletion is stored as a tombstone, with a timestamp like any other write",
    points=2,
    look_at="what you do if the value is None",
)
def deletions_stay(program):
    puts = Scenario(program, "put", expect_correct_put)
    old = puts.call(puts.call(LastWriterMap(), "milk", "2", 100, "n1"), "tea", "1", 100, "n1")
    for now_ms, writer in ((100, "n0"), (50, "n2")):
        gone = puts.call(old, "milk", None, now_ms, writer)
        for one, two in ((gone, old), (old, gone)):
            got = call(program, one, "merge", two)
            puts.expect(
                got.read() == (("tea", "1"),),
                f"{writer} read milk and deleted it; merged with an old state, the map reads "
                f"{got.read()}, expected only tea",
            )
    again = puts.call(gone, "milk", "3", 60, "n3")
    got = call(program, gone, "merge", again).read()
    puts.expect(
        got == (("milk", "3"), ("tea", "1")),
        f"milk was written again after its deletion; the map reads {got}, expected milk '3' and tea '1'",
    )


def mapping(life):
    f = life.draw.choice(("put", "put", "remove"))
    return f, life.draw.choice(("a", "b")), f"v{len(life.changes)}", life.draw.randint(0, 30)


def highest_stamps(life, heard):
    """Replays all changes: the stamp of each follows from those that its replica knew."""
    stamps = []
    for number, (id, f, key, value, time_ms) in enumerate(life.changes):
        old = max((stamps[n][0] for n in life.before[number] if life.changes[n][2] == key), default=None)
        later = time_ms if old is None else max(time_ms, old[0] + 1)
        stamps.append(((later, id), key, value if f == "put" else None))
    newest = {}
    for _, key, value in sorted((stamps[n] for n in heard), key=lambda one: one[0]):
        newest[key] = value
    return tuple((key, newest[key]) for key in sorted(newest) if newest[key] is not None)


@checks("6.7", "maps with the same updates are equal, despite duplicates", points=3)
def maps_converge(program):
    reachable(program, LastWriterMap(), mapping, highest_stamps, lives=12, steps=25)


# -- 6.8 The sequence ----------------------------------------------------------------------------


def text_of(*cells, deleted=()):
    """Cells as (number, replica, id after which, character)."""
    made = frozenset(Cell((number, replica), after, character) for number, replica, after, character in cells)
    return Text(made, frozenset(deleted))


def reference(text):
    """What a text reads, by the letter of the exercise."""
    below = {}
    for cell in text.cells:
        below.setdefault(cell.after, []).append(cell)
    found, waiting = [], [START]
    while waiting:
        id = waiting.pop()
        found += [c.character for c in text.cells if c.id == id and id not in text.deleted]
        waiting += sorted(cell.id for cell in below.get(id, ()))
    return "".join(found)


def listed(text):
    """The first cells of a text, for a failure message."""
    cells = sorted(text.cells, key=lambda cell: cell.id)
    shown = [f"{c.character!r} {c.id} after {'START' if c.after == START else c.after}" for c in cells[:9]]
    return "; ".join(shown) + ("; ..." if len(cells) > len(shown) else "")


def expect_text(program, text, wanted):
    got = call(program, text, "order", kind=tuple)
    characters = {cell.id: cell.character for cell in text.cells}
    expect_cell_ids(text, got)
    read = "".join(characters[id] for id in got)
    if read != wanted:
        fail_order(text, got, f"the text reads {read!r}, expected {wanted!r}")


def expect_cell_ids(text, got):
    ids = [cell.id for cell in text.cells]
    expect(
        all(id in ids for id in got),
        f"order returned {got[:9]}, expected only ids of cells. The cells are {listed(text)}",
        look_at="START, which is not a cell" if START in got else "",
        rule=Requirement("order returns the ids of cells"),
    )


def fail_order(text, got, what):
    """Fail with the first requirement of the docstring that the wrong order `got` breaks."""
    expect_cell_ids(text, got)
    deleted = f", and the deleted ones are {sorted(text.deleted)}" if text.deleted else ""
    what = f"{what}. The cells are {listed(text)}{deleted}"
    expect(not text.deleted & set(got), what, look_at="where you use self.deleted", rule=deleted_hold_their_place)
    expect(not text.deleted, what, rule=deleted_hold_their_place)
    expect(
        sorted(got) == sorted(cell.id for cell in text.cells),
        what,
        rule=Requirement("every cell that is not deleted appears exactly once"),
    )
    place = {id: index for index, id in enumerate((START, *got))}
    expect(
        all(place[cell.after] < place[cell.id] for cell in text.cells),
        what,
        rule=Requirement("every cell comes later than its parent"),
    )
    siblings = [(a.id, b.id) for a, b in product(text.cells, repeat=2) if a.after == b.after and a.id > b.id]
    expect(all(place[high] < place[low] for high, low in siblings), what, rule=newest_first)
    expect(False, what, rule=words_stay_together)


A, B, C = (1, "n1"), (2, "n1"), (3, "n1")


@checks(
    "6.8",
    "of two cells with the same parent, the one with the higher id comes first",
    points=2,
    look_at="how you order the children of a cell: ids compare as whole tuples",
)
def newest_first(program):
    expect_text(program, text_of((1, "n1", START, "a"), (2, "n1", A, "c"), (3, "n1", A, "b")), "abc")
    expect_text(program, text_of((1, "n1", START, "c"), (2, "n2", START, "b"), (10, "n1", START, "a")), "abc")
    for low, high in (("n1", "n2"), ("n10", "n9"), ("a", "b"), ("n2", "n3"), ("x", "y"), ("p", "q"), ("c", "d")):
        for first, second in (("x", "y"), ("y", "x"), ("p", "q"), ("q", "p")):
            expect_text(program, text_of((4, low, START, first), (4, high, START, second)), second + first)


@checks(
    "6.8",
    "a cell is followed by all of its descendants before its next sibling",
    points=2,
    look_at="what comes directly after each cell",
)
def words_stay_together(program):
    def word(replica, letters, start=START):
        cells, after = [], start
        for number, letter in enumerate(letters, start[0] + 1):
            cells.append((number, replica, after, letter))
            after = (number, replica)
        return cells

    expect_text(program, text_of(*word("n1", "milk"), *word("n2", "bread")), "breadmilk")
    expect_text(program, text_of((1, "n1", START, "-"), *word("n1", "ab", A), *word("n2", "xyz", A)), "-xyzab")
    expect_text(program, text_of(*word("n1", LETTERS * 4)), LETTERS * 4)


@checks(
    "6.8",
    "deleting a cell hides only that cell, and all others keep their order",
    points=2,
    look_at="what happens to the other cells when you skip a deleted one",
)
def deleted_hold_their_place(program):
    x, y = (4, "n2"), (5, "n2")
    cells = (1, "n1", START, "a"), (2, "n1", A, "b"), (3, "n1", B, "c"), (*x, A, "x"), (*y, x, "y")
    for deleted, wanted in (
        ((), "axybc"), ((B,), "axyc"), ((A,), "xybc"), ((A, B), "xyc"), ((x,), "aybc"), ((A, B, C, x, y), "")
    ):  # fmt: skip
        expect_text(program, text_of(*cells, deleted=deleted), wanted)
    expect_text(program, Text(), "")
    ids = (1, "n2"), (2, "n1"), (9, "n10"), (10, "n9")
    for parents in product(*((START, *ids[:count]) for count in range(len(ids)))):  # every tree of four cells
        order = [START]
        for id, parent in zip(ids, parents, strict=True):
            order.insert(order.index(parent) + 1, id)
        cells = [(*id, parent, "a") for id, parent in zip(ids, parents, strict=True)]
        for deleted in ((), ids[:1], ids[1:2], ids[1:3]):
            text = text_of(*cells, deleted=deleted)
            got = call(program, text, "order", kind=tuple)
            wanted = tuple(id for id in order[1:] if id not in deleted)
            if got != wanted:
                fail_order(text, got, f"order returned {got}, expected {wanted}")


def typing(life):
    if life.draw.random() < 0.7:
        return "insert", life.draw.randint(0, 8), LETTERS[len(life.changes) % len(LETTERS)], 0
    return "delete", life.draw.randint(0, 8), None, 0


LETTERS = "abcdefghijklmnopqrstuvwxyz"


def as_written(life, heard):
    """The reference on a state with these changes in it."""
    return next(reference(state) for state, other in reversed(life.sent) if other == heard)


@checks("6.8", "a local edit takes effect at the requested position", points=2)
def typed_where_it_was_typed(program):
    draw = seeded_random()
    for _ in range(trial().count(8)):
        life = Life(program, Text(), typing, draw)
        for _ in range(24):
            before = {id: reference(state) for id, state in life.states.items()}
            count = len(life.changes)
            id = life.step()
            if len(life.changes) == count:
                continue
            _, f, position, character, _ = life.changes[-1]
            old = before[id]
            at = min(position, len(old) if f == "insert" else max(0, len(old) - 1))
            wanted = old[:at] + (character or "") + old[at + (f == "delete") :]
            got = call(program, life.states[id], "read", kind=str)
            expect(
                got == wanted,
                f"{id} had {old!r}; after a local {f} at position {at}, it reads {got!r}, expected "
                f"{wanted!r}",
            )


@checks("6.8", "texts with the same updates are equal, despite duplicates", points=3)
def texts_converge(program):
    reachable(program, Text(), typing, as_written, lives=10, steps=30)


# -- Part D: data types --------------------------------------------------------------------------


def observations(run):
    """Each moment at which a replica's state shows: (replica, the changes that it has heard of, its state)."""
    heard, done, sent = {id: frozenset() for id in run.system.node_ids}, {}, {}
    for event in run.trace:
        node, data = event.node, event.data
        if event.kind == "deliver" and isinstance(data, Ask) and data.f != "read":
            if data.number > done.get((node, event.peer), 0):
                done[node, event.peer] = data.number
                heard[node] |= {(event.peer, data.number)}
        elif event.kind == "deliver" and isinstance(data, State):
            heard[node] |= sent[event.id]
        elif event.kind == "send" and isinstance(data, State):
            sent[event.id] = heard[node]
            yield node, heard[node], data.state
    for id in run.system.node_ids:
        yield id, heard[id], run.observe(id)["state"]


def strongly_convergent(run):
    """The judge: replicas that have heard the same changes have equal states, at any moment."""
    seen = {}
    for node, heard, state in observations(run):
        other, first = seen.setdefault(heard, (node, state))
        if first != state:
            what = (
                f"two states that include the same {counted(len(heard), 'update')} differ: {other} had {first}, "
                f"and later {node} had {state}"
            )
            return Violation("replicas with the same updates have the same state", what)
    return None


@checks(
    "6.D",
    "strong convergence holds in random schedules with duplicates",
    points=3,
    source=SHAPIRO,
    not_shown="that the common state is correct",
)
def same_changes_same_state(program):
    limits = Walk(steps_max=90, restarts=1, duplicates=True, timers=5)
    words = (("add", None, "milk"), ("remove", None, "milk"), ("add", None, "milk"))
    letters = (("insert", 0, "a"), ("insert", 1, "b"), ("delete", 0))
    numbers = tuple(("add", None, n) for n in (5, -2, 3))
    for role, work in (("Replicated", numbers), ("SetReplica", words), ("TextReplica", letters)):
        system = callers(role, work, work[::-1], reads=0)
        walks(program, system, count=100, limits=limits, judge=strongly_convergent)


def callers(role, *works, reads=45):
    """Three replicas, and a caller for each list of calls, which goes on reading until long after the storm."""
    work = {f"c{number}": [*calls, *[("read",)] * reads] for number, calls in enumerate(works, 1)}
    return System.of(3, role, client="Caller", workload=work, gap_ms=30)


def last_reads(history):
    """What all clients read last, or a Violation if they differ or were not answered."""
    reads = [op for op in history if op.f == "read" and op.invoked_us > SETTLED_MS * 1_000]
    last = {op.client: op.result for op in reads if op.outcome == "ok"}
    if len(last) < len({op.client for op in history}):
        return Violation("every client gets a response once the faults end", f"only {sorted(last)} got one")
    if len(set(last.values())) > 1:
        return Violation("replicas converge", f"long after the faults ended, the clients read {last}")
    return next(iter(last.values()))


def judged(final):
    """A judge for the end: all last reads agree, and `final(history, what they read)` finds nothing."""

    def judge(run):
        found = last_reads(run.history)
        return found if isinstance(found, Violation) else final(run.history, found)

    return judge


def weather(program, system, final, runs=5):
    scenarios(program, system, ending(stormy(600), judged(final)), runs=runs, link=HOSTILE, needs=STORM)


def within_bounds(history, result):
    adds = [op for op in history if op.f == "add"]
    sure = sum(op.value for op in adds if op.outcome == "ok")
    perhaps = [op.value for op in adds if op.outcome != "ok"]
    least, most = (sure + sum(filter(sign, perhaps)) for sign in (lambda v: v < 0, lambda v: v > 0))
    if not least <= result <= most:
        what = (
            f"the acknowledged adds sum to {sure}, the adds with an unknown outcome are {perhaps}, "
            f"and all clients read {result}"
        )
        return Violation("every acknowledged add counts exactly once", what)
    return None


@checks("6.D", "every add to a counter counts exactly once", points=2, source=SHAPIRO, look_at="exercise 6.5")
def adds_count_once(program):
    weather(program, callers("Replicated", *([("add", None, n * s) for n in (1, 10, 100)] for s in (1, -1, 7))), within_bounds)


def as_removed(history, result):
    """Each element is added once: present if confirmed and never removed; absent if removed by who had seen it."""
    seen, removed, tried, added = {}, set(), set(), set()
    for op in history:
        if op.f == "read" and op.outcome == "ok":
            seen.setdefault(op.client, set()).update(op.result)
        elif op.f == "remove":
            tried.add(op.value)
            if op.outcome == "ok" and op.value in seen.get(op.client, ()):
                removed.add(op.value)
        elif op.f == "add":
            added.add((op.value, op.outcome))
    lost = {e for e, outcome in added if outcome == "ok"} - tried - set(result)
    back = removed & set(result)
    if lost or back or set(result) - {e for e, _ in added}:
        return Violation(
            "adds and removes take effect",
            f"the set is {result}; added but missing: {sorted(lost)}; removed but present: {sorted(back)}",
        )
    return None


@checks(
    "6.D",
    "added elements are present, and removed elements do not come back",
    points=3,
    source=BIENIUSA,
    look_at="exercise 6.6",
)
def sets_in_a_storm(program):
    works = []
    for c in (1, 2, 3):
        others = [n for n in (1, 2, 3) if n != c]
        work = [("add", None, f"c{c}.{n}") for n in range(4)]
        work += [("read",), ("remove", None, f"c{others[0]}.0"), ("read",), ("remove", None, f"c{others[1]}.1")]
        works.append([*work, ("remove", None, f"c{c}.2"), ("add", None, f"c{c}.9"), ("read",)])
    weather(program, callers("SetReplica", *works), as_removed)


def jump_back(run, id, by_ms):
    run.set_clock(id, skew_ms=-by_ms)


def own_writes_in_order(history, result):
    """Each key has one writer: its value is the last confirmed one, or one tried later."""
    have = dict(result)
    for key in dict.fromkeys(op.key for op in history if op.f != "read"):
        tried = [op for op in history if op.key == key]
        since = max((n for n, op in enumerate(tried) if op.outcome == "ok"), default=None)
        possible = {op.value if op.f == "put" else None for op in tried[since or 0 :]} | (set() if since is not None else {None})
        if have.get(key) not in possible:
            what = (
                f"{key!r} is {have.get(key)!r}, and the writes of its only writer were "
                f"{', '.join(map(str, tried))}"
            )
            return Violation("a client's later write replaces its earlier one", what)
    return None


@checks(
    "6.D",
    "a client's later write replaces its earlier one, even if clocks jump back",
    points=3,
    source="Kulkarni et al. 2014",
    look_at="exercise 6.7",
)
def maps_in_a_storm(program):
    def play(run):
        for place, id in enumerate(run.system.node_ids):
            run.at(100 + 80 * place, jump_back, run, id, 400 * (place + 1))
        stormy(600)(run)

    works = [[("remove" if n == 4 else "put", f"c{c}", None if n == 4 else f"c{c}.{n}") for n in range(8)] for c in (1, 2, 3)]
    system = callers("MapReplica", *works)
    whole = ending(play, judged(own_writes_in_order))
    scenarios(program, system, whole, runs=5, link=HOSTILE, needs=(*STORM, "clock"))


def all_typed(history, result):
    """Each character is typed once; confirmed ones are there unless there were deletions enough to explain it."""
    typed = {op.value: op.outcome for op in history if op.f == "insert"}
    missing = [c for c, outcome in typed.items() if outcome == "ok" and c not in result]
    deletions = sum(op.f == "delete" for op in history)
    if len(missing) > deletions or len(set(result)) < len(result) or set(result) - set(typed):
        return Violation(
            "every inserted character appears exactly once",
            f"all clients read {result!r}, and the inserts were {typed}",
        )
    return None


@checks(
    "6.D",
    "all replicas have the same text, with each inserted character exactly once",
    points=3,
    source=ROH,
    look_at="exercise 6.8",
)
def texts_in_a_storm(program):
    works = []
    for c, letters in enumerate(("abcdefgh", "ijklmnop", "qrstuvwx"), 1):
        work = [("insert", (n * c) % 5, letter) for n, letter in enumerate(letters)]
        works.append([*work[:5], ("delete", 1), *work[5:]])
    weather(program, callers("TextReplica", *works), all_typed)
