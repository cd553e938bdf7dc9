"""Public checks for lab 06c: operational transformation and anti-entropy."""

from __future__ import annotations

from functools import lru_cache
from itertools import product
from textwrap import shorten

from checks import HOSTILE, as_pairs, call, ending, stormy
from checks_b_crdts import all_typed, judged
from given import (
    DEPTH,
    Ask,
    Edit,
    Hashes,
    Items,
    Kind,
    Shelf,
    bucket_of,
    delete,
    digest,
    insert,
    repair_cost,
)

from labkit import (
    Link,
    Requirement,
    System,
    Violation,
    checks,
    expect,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import COPY_NOTE, Stream, counted, trial

JUPITER = "Nichols et al. 1995"
MERKLE = "Merkle 1987; DeCandia et al. 2007, section 4.7"


# -- 6.9 Transformation --------------------------------------------------------------------------


def said(edit):
    if edit is None:
        return "nothing"
    if edit.kind is Kind.INSERT:
        return f"insert {edit.character!r} at {edit.position} ({edit.site})"
    return f"delete at {edit.position} ({edit.site})"


def transformed(program, edit, other):
    got = call(program, edit, "transform", other, kind=object)
    expect(
        got is None or isinstance(got, Edit),
        f"transform returned {got!r}, expected an Edit or None",
        rule=Requirement("transform returns an Edit or None"),
    )
    return got


def applied(edit, text):
    return edit.applied(text) if edit else text


def expect_edit(program, edit, other, wanted, why):
    got = transformed(program, edit, other)
    expect(
        got is None or got.moved(edit.position - got.position) == edit,
        f"transforming {edit} against {other} gave {got}",
        rule=Requirement("transform changes only the position of this edit", look_at="which edit you return"),
    )
    expect(
        got == wanted,
        f"transforming [{said(edit)}] against [{said(other)}] gave [{said(got)}], expected "
        f"[{said(wanted)}]. {why}",
    )


@checks(
    "6.9",
    "an edit keeps its place among the characters when the other edit is at a different position",
    points=2,
    look_at="the kind of the other edit, and which of the two positions is lower",
)
def positions_move(program):
    for mine in (insert(4, "x", "n1"), delete(4, "n1")):
        expect_edit(
            program, mine, insert(1, "a", "n2"), mine.moved(1), "A character was inserted to its left"
        )
        expect_edit(program, mine, delete(1, "n2"), mine.moved(-1), "A character was deleted to its left")
        expect_edit(program, mine, insert(6, "a", "n2"), mine, "The other edit is to its right")
        expect_edit(program, mine, delete(6, "n2"), mine, "The other edit is to its right")
        expect_edit(program, mine, insert(5, "a", "n2"), mine, "The other edit is to its right")
        expect_edit(program, mine, delete(3, "n2"), mine.moved(-1), "A character was deleted to its left")
    for (left, right), (one, two) in product(((0, 1), (9, 10), (2, 100)), (("n1", "n2"), ("n2", "n1"))):
        for first, second in product(
            (insert(left, "x", one), delete(left, one)), (insert(right, "x", two), delete(right, two))
        ):
            by = 1 if first.kind is Kind.INSERT else -1
            expect_edit(program, second, first, second.moved(by), "The other edit is to its left")
            expect_edit(program, first, second, first, "The other edit is to its right")


@checks(
    "6.9",
    "an insert and a delete at the same position both keep their intended effect",
    points=2,
    look_at="the case of equal positions and different kinds",
)
def insert_beside_delete(program):
    for at, (one, two) in product((2, 0), (("n1", "n2"), ("n2", "n1"))):
        why = "The new character goes in front of the one that is deleted"
        expect_edit(program, delete(at, one), insert(at, "x", two), delete(at + 1, one), why)
        expect_edit(program, insert(at, "x", one), delete(at, two), insert(at, "x", one), why)


@checks(
    "6.9",
    "of two inserts at the same position, the one from the lower site goes first",
    points=2,
    look_at="two inserts at the same position",
)
def sites_break_ties(program):
    for low, high in (("n1", "n2"), ("n10", "n9"), ("a", "b")):
        for at, (first, second) in product((3, 0), (("x", "y"), ("y", "x"), ("z", "z"))):
            left, right = insert(at, first, low), insert(at, second, high)
            expect_edit(program, left, right, left, f"{low!r} < {high!r}, so this insert goes first")
            expect_edit(
                program, right, left, right.moved(1), f"{low!r} < {high!r}, so this insert goes second"
            )


@checks(
    "6.9",
    "a character that both sites delete is deleted only once",
    points=1,
    look_at="two deletes at the same position",
)
def deleted_once(program):
    for position, (one, two) in product((0, 1, 7), (("n1", "n2"), ("n2", "n1"))):
        expect_edit(
            program,
            delete(position, one),
            delete(position, two),
            None,
            "The other edit has already deleted this character",
        )


def edits_of(text, site, letters):
    found = [insert(position, letter, site) for position in range(len(text) + 1) for letter in letters]
    return found + [delete(position, site) for position in range(len(text))]


def expect_tp1(program, text, one, two):
    left = applied(transformed(program, two, one), one.applied(text))
    right = applied(transformed(program, one, two), two.applied(text))
    expect(
        left == right,
        f"starting from {text!r}, n1 did [{said(one)}] and n2 did [{said(two)}]. After each applies "
        f"the other's transformed edit, n1 has {left!r} but n2 has {right!r}",
    )


@checks(
    "6.9",
    "TP1: two concurrent edits give the same text in either order",
    points=3,
    not_shown="convergence of three editors, which also requires TP2",
)
def tp1_holds(program):
    for length in range(5):
        text = "abcd"[:length]
        for one, two in product(edits_of(text, "n1", "xy"), edits_of(text, "n2", "xz")):
            expect_tp1(program, text, one, two)


def sequence(draw, text, site, count):
    """Some edits, one after the other, and what they make of the text."""
    made = []
    for _ in range(count):
        if draw.random() < 0.4 and text:
            edit = delete(draw.randrange(len(text)), site)
        else:
            edit = insert(draw.randint(0, len(text)), draw.choice("uvwxyz"), site)
        made.append(edit)
        text = edit.applied(text)
    return made, text


def carried(program, edit, others):
    """An edit moved past some others, and these moved past it."""
    past = []
    for other in others:
        if edit is None or other is None:
            past.append(other)
            continue
        edit, other = transformed(program, edit, other), transformed(program, other, edit)
        past.append(other)
    return edit, past


@checks("6.9", "two editors converge after several concurrent edits each", points=2)
def tp1_of_sequences(program):
    draw = seeded_random()
    for _ in range(trial().count(120)):
        text = "abcdefgh"[: draw.randint(0, 8)]
        mine, left = sequence(draw, text, "n1", draw.randint(1, 4))
        yours, right = sequence(draw, text, "n2", draw.randint(1, 4))
        story, others = (
            (
                f"starting from {text!r}, n1 did [{'; '.join(map(said, mine))}] and n2 did "
                f"[{'; '.join(map(said, yours))}]"
            ),
            mine,
        )
        for edit in yours:
            edit, others = carried(program, edit, others)
            left = applied(edit, left)
        for edit in others:
            right = applied(edit, right)
        expect(left == right, f"{story}. After exchanging their edits, n1 has {left!r} but n2 has {right!r}")


# -- 6.10 The tree -------------------------------------------------------------------------------

TREE_SHAPE = Requirement("the tree is a tuple of DEPTH + 1 tuples of hashes, from the root to the leaves")


def shelf_of(count, **changes):
    """Many keys; some versions changed, or with 0 the key left out."""
    items = {f"key {number}": 1 + number % 9 for number in range(count)} | changes
    return Shelf(as_pairs({key: version for key, version in items.items() if version}))


def tree(program, shelf):
    got = program.call("call_method", shelf, "tree")
    is_nested = isinstance(got, tuple) and all(isinstance(level, tuple) for level in got)
    expect(is_nested, f"tree returned {str(got)[:150]}, expected a tuple of tuples of hashes ({COPY_NOTE})", rule=TREE_SHAPE)
    shape = [len(level) for level in got]
    expect(
        shape == [2**level for level in range(DEPTH + 1)],
        f"the levels have {shape} hashes, expected 2 ** k on level k, from the root (level 0) to the "
        f"leaves (level {DEPTH})",
        rule=TREE_SHAPE,
    )
    return got


@checks(
    "6.10",
    "each leaf is the digest of its bucket's key=version strings, in key order",
    points=2,
    look_at="the strings that you pass to digest, their order, and which items they come from",
)
def leaves_hash_buckets(program):
    for shelf in (Shelf(), shelf_of(1), shelf_of(40), shelf_of(700), shelf_of(0, k=120, k472=9, **{"É": 10})):
        leaves = tree(program, shelf)[DEPTH]
        for place, items in enumerate(shelf.buckets()):
            strings = [f"{key}={version}" for key, version in items]
            wanted = digest(*strings)
            expect(
                leaves[place] == wanted,
                f"the leaf of bucket {place} is {leaves[place]}, expected {wanted}, which is "
                f"digest({', '.join(map(repr, strings))})",
                look_at="" if shelf.items else "the hash of a bucket without items",
            )


@checks(
    "6.10",
    "each inner node is the hash of its two children",
    points=2,
    look_at="which hashes you pass to digest, in which order, and whether they are separate arguments",
)
def nodes_hash_children(program):
    for shelf in (Shelf(), shelf_of(300)):
        levels = tree(program, shelf)
        for level, place in [(up, at) for up in range(DEPTH) for at in range(2**up)]:
            below = levels[level + 1][2 * place], levels[level + 1][2 * place + 1]
            expect(
                levels[level][place] == digest(*below),
                f"the hash at position {place} of level {level} is not the digest of its children, "
                f"which are at positions {2 * place} and {2 * place + 1} of level {level + 1}",
            )


@checks("6.10", "changing one key changes only the hashes on its path to the root", points=2)
def changes_show_on_their_path(program):
    whole = tree(program, shelf_of(500))
    for changes in ({"key 7": 99}, {"key 311": 0}, {"brand new": 1}, {"key 42": 2}):
        (key,) = changes
        other, place = tree(program, shelf_of(500, **changes)), bucket_of(key)
        for level in range(DEPTH, -1, -1):
            differ = [at for at, (a, b) in enumerate(zip(whole[level], other[level], strict=True)) if a != b]
            expect(
                differ == [place],
                f"one item in bucket {bucket_of(key)} changed, {changes}; on level {level}, the "
                f"hashes at positions {differ[:9]} changed, expected only position {place}",
            )
            place //= 2


# -- 6.11 The descent ----------------------------------------------------------------------------

REPLIES = Requirement(
    "a message with a hash that differs always gets a reply",
    look_at="when you return without replying, and any state that you keep between messages",
)
REPLIES_ONCE = Requirement(
    "the reply is a single message, to the sender of the hashes",
    look_at="each call to self.send, and its recipient",
)
REPLY_KIND = Requirement(
    "the reply is a Hashes message for the next level, or an Items message if the level is DEPTH",
)
CURRENT_DATA = Requirement(
    "the reply describes this replica's current data",
    look_at="any tree, buckets or replies that you keep between messages",
)


def store(program, shelf, id="n1", peers=("n2", "n3")):
    return node_harness(program, "MerkleStore", id, peers=peers, storage={"items": shelf.items})


def hashes(levels, level, places):
    return Hashes(level, tuple((place, levels[level][place]) for place in places))


def answer(node, message, source="n2"):
    """All that the node sends in answer to hashes."""
    before = len(node.sent)
    node.deliver(source, message)
    return node.sent[before:]


@lru_cache(maxsize=8)
def reference_tree(shelf):
    levels = [tuple(digest(*(f"{key}={version}" for key, version in items)) for items in shelf.buckets())]
    while len(levels[0]) > 1:
        levels.insert(0, tuple(digest(*levels[0][at : at + 2]) for at in range(0, len(levels[0]), 2)))
    return levels


@checks(
    "6.11",
    "matching hashes get no reply",
    points=2,
    look_at="how you find the positions that differ, and what you do if there are none",
)
def equals_are_silent(program):
    shelf = shelf_of(200)
    levels, node = reference_tree(shelf), store(program, shelf)
    for level, places in ((0, [0]), (3, [1, 5, 7]), (DEPTH, [0, 17, 255]), (DEPTH, range(256))):
        sent = answer(node, hashes(levels, level, places))
        expect(
            sent == [],
            f"all received hashes of level {level} matched its own, but n1 sent {brief(sent)}, expected nothing",
        )


@checks(
    "6.11",
    "the reply contains the children of exactly the nodes that differ",
    points=3,
    look_at="which positions you treat as different, and which children you send for each",
)
def children_are_compared(program):
    mine, theirs = shelf_of(300, **{"key 9": 99}), shelf_of(300, **{"key 5": 77, "key 123": 88, "new": 3})
    other, node = reference_tree(theirs), store(program, shelf_of(300))
    answer(node, hashes(other, 0, [0]))
    node.deliver("n2", Items((bucket_of("key 9"),), (("key 9", 99),), False))  # since then, its tree is another one
    for level in reversed(range(DEPTH)):
        places = range(0, 2**level, 2) if level % 3 == 2 else range(2**level)
        for source, story in (
            ("n2", "n1 has stored key 9=99 since its first reply"),
            ("n2", "n1's reply was lost, so n2 repeats its message"),
            ("n3", "n1 has already replied to n2"),
        ):
            expect_reply(node, mine, source, hashes(other, level, places), story, earlier=[shelf_of(300)])
    node, other = store(program, mine, peers=("n2", "n3", "n4", "n10")), reference_tree(Shelf())
    for level, places in ((5, range(32)), (DEPTH - 1, range(128)), (DEPTH - 1, [127]), (2, [0]), (4, [])):
        expect_reply(node, mine, "n10", hashes(other, level, places), "n1 has 300 keys, and n10 has none")


def correct_reply(shelf, message):
    """The positions that differ for a replica whose data is `shelf`, and its reply, or None."""
    own, level = reference_tree(shelf), message.level
    differ = tuple(place for place, hash in message.hashes if own[level][place] != hash)
    if not differ:
        return differ, None
    if level < DEPTH:
        return differ, hashes(own, level + 1, [child for at in differ for child in (2 * at, 2 * at + 1)])
    return differ, Items(differ, tuple(item for item in shelf.items if bucket_of(item[0]) in differ), True)


def expect_reply(node, shelf, source, message, story, earlier=()):
    """Deliver `message` to a replica whose data is `shelf`, and compare its reply with the correct one.

    `earlier` lists the data that the replica had before, so that a failure can point to an outdated copy.
    """
    sent, (differ, wanted) = answer(node, message, source), correct_reply(shelf, message)
    if sent == ([(source, wanted)] if differ else []):
        return
    did = (
        f"{story}. {source} sent {counted(len(message.hashes), 'hash')} of level {message.level}, and the "
        f"positions that differ are {excerpt(differ)}"
    )
    what = f"{did}; n1 sent {brief(sent)}, expected {brief([(source, wanted)] if differ else [])}"
    got = sent[0][1] if sent else None
    is_outdated = got is not None and got != wanted and any(got == correct_reply(old, message)[1] for old in earlier)
    expect(not is_outdated, what, rule=CURRENT_DATA)
    expect(differ, what, rule=equals_are_silent)
    expect(sent, what, rule=REPLIES)
    recipients = [to for to, _ in sent]
    expect(recipients == [source], f"{did}; n1 sent messages to {excerpt(recipients)}", rule=REPLIES_ONCE)
    expect(type(got) is type(wanted), what, rule=REPLY_KIND)
    (_expect_hashes if message.level < DEPTH else _expect_items)(got, wanted, did)
    expect(False, what)


def _expect_hashes(got, wanted, did):
    what = f"{did}; the reply has level {got.level}, expected {wanted.level}"
    expect(got.level == wanted.level, what, rule=REPLY_KIND)
    places, right = ([place for place, _ in reply.hashes] for reply in (got, wanted))
    what = f"{did}; the reply has the positions {excerpt(places)}, expected {excerpt(right)}"
    expect(sorted(places) == right, f"{what}{_difference(places, right)}", rule=children_are_compared)
    expect(places == right, what, rule=Requirement("the hashes in a reply are sorted by position"))
    for (place, hash), (_, own) in zip(got.hashes, wanted.hashes, strict=True):
        expect(
            hash == own,
            f"{did}; at position {place}, the reply has the hash {hash}, expected {own}",
            look_at="which tree, level and position you take each hash from",
            rule=Requirement("the reply contains this replica's current hashes of the next level"),
        )


def _expect_items(got, wanted, did):
    for field, look_at in (
        ("buckets", "which buckets you list"),
        ("items", "which items you collect, and from which data"),
    ):
        have, right = getattr(got, field), getattr(wanted, field)
        what = f"{did}; the reply has {field} = {excerpt(have)}, expected {excerpt(right)}"
        is_same_set = sorted(have, key=str) == sorted(right, key=str)
        expect(is_same_set, f"{what}{_difference(have, right)}", look_at=look_at, rule=leaves_send_items)
        expect(have == right, what, rule=Requirement("the buckets are sorted by number, and the items by key"))
    expect(
        got.back,
        f"{did}; the reply has back={got.back}, so the other replica will not send its newer items",
        rule=Requirement("the Items reply has back=True"),
    )


def excerpt(values):
    """The first few values, for a failure message."""
    return f"[{', '.join(map(repr, values[:8]))}{f', ... ({len(values)} in all)' if len(values) > 8 else ''}]"


def _difference(got, wanted):
    missing, extra = [one for one in wanted if one not in got], [one for one in got if one not in wanted]
    return "".join(f"; {name}: {excerpt(some)}" for name, some in (("missing", missing), ("extra", extra)) if some)


def brief(sent):
    shown = [f"{shorten(str(message), 150, placeholder=' ...')} to {to}" for to, message in sent[:3]]
    return " and ".join(shown) + (" and more" if len(sent) > 3 else "") or "nothing"


@checks("6.11", "at the leaves, the reply contains the items of the buckets that differ", points=2)
def leaves_send_items(program):
    theirs = shelf_of(300, **{"key 5": 77, "key 123": 88})
    for mine in (shelf_of(300, extra=2), shelf_of(0)):
        own, other, node = reference_tree(mine), reference_tree(theirs), store(program, mine)
        differ = [place for place in range(256) if own[DEPTH][place] != other[DEPTH][place]]
        for story in (f"n1 has {len(mine.items)} keys", "n1's reply was lost, so n3 repeats its message"):
            expect_reply(node, mine, "n3", hashes(other, DEPTH, range(256)), story)
        expect_reply(node, mine, "n2", hashes(other, DEPTH, differ[-1:]), "n1 has already sent other buckets to n3")
    for levels in ((DEPTH, 4, 0), (0, DEPTH, 4), (4, 0, DEPTH)):
        expect_current_replies(program, levels)


def expect_current_replies(program, levels):
    """Send one replica the same hashes of these levels after each change to its data."""
    data = dict(shelf_of(20).items)
    old, new = reference_tree(shelf_of(20)), reference_tree(shelf_of(20, **{"key 3": 50}))
    node, story, earlier = store(program, shelf_of(20)), "n1 had 20 keys", []
    for event, key, version in (
        ("start", "", 0), ("put", "key 3", 40), ("repair", "key 3", 50), ("put", "key 3", 60),
        ("repair", "new", 1), ("restart", "", 0),
    ):  # fmt: skip
        if event == "put":
            node.deliver("n3", Ask(version, "put", key, version))
        elif event == "repair":
            node.deliver("n2", Items((bucket_of(key),), ((key, version),), False))
        elif event == "restart":
            node.restart()
            story += ", then restarted"
        if key:
            data[key] = version
            story += f", then stored {key}={version}"
        shelf = Shelf(as_pairs(data))
        for level, theirs in product(levels, (old, new)):
            expect_reply(node, shelf, "n2", hashes(theirs, level, range(2**level)), story, earlier)
        earlier.append(shelf)


def repaired(program, mine, theirs):
    """Two stores begin one repair and answer each other to the end: both, and what was sent."""
    nodes = {"n1": store(program, mine, "n1", ["n2"]), "n2": store(program, theirs, "n2", ["n1"])}
    waiting, sent = [("n1", message) for message in nodes["n1"].fire("repair")], []
    while waiting and len(sent) < 40:
        source, message = waiting.pop(0)
        sent.append(message)
        other = "n2" if source == "n1" else "n1"
        waiting += [(other, reply) for reply in nodes[other].deliver(source, message)]
    expect(
        len(sent) < 40,
        f"the exchange has not ended after {len(sent)} messages; still in flight: {brief(waiting)}",
        rule=Requirement("an anti-entropy exchange ends"),
    )
    return nodes, sent


@checks("6.11", "one anti-entropy exchange makes two replicas equal", points=2)
def one_repair_is_enough(program):
    mine = shelf_of(200, **{"key 1": 50, "only mine": 3, "key 33": 0})
    theirs = shelf_of(200, **{"key 2": 60, "only theirs": 4, "key 44": 0})
    nodes, _ = repaired(program, mine, theirs)
    wanted = shelf_of(200, **{"key 1": 50, "only mine": 3, "key 2": 60, "only theirs": 4}).items
    for id, node in nodes.items():
        have = dict(node.observe()["items"])
        wrong = sorted(key for key in have.keys() | dict(wanted) if have.get(key) != dict(wanted).get(key))
        expect(
            not wrong,
            f"after the exchange, {id} has missing or wrong versions for some of the {len(wanted)} "
            f"keys: {[(key, have.get(key)) for key in wrong]}",
        )


@checks("6.11", "the cost of an exchange depends on the differences, not on the number of keys", points=3)
def cost_follows_differences(program):
    for keys, count in ((100, 1), (900, 1), (900, 4), (300, 0)):
        changes = {f"key {7 * n}": 100 + n for n in range(count)}
        mine, theirs = shelf_of(keys, **changes), shelf_of(keys)
        _, sent = repaired(program, mine, theirs)
        touched = {bucket_of(key) for key in changes}
        inside = sum(len(mine.buckets()[place]) for place in touched)
        hashed = sum(len(m.hashes) for m in sent if isinstance(m, Hashes))
        items = sum(len(m.items) for m in sent if isinstance(m, Items))
        most = 1 + 2 * DEPTH * count
        expect(
            hashed <= most and items <= 2 * inside,
            f"with {keys} keys and {counted(count, 'difference')}, the replicas sent {counted(hashed, 'hash')} and "
            f"{counted(items, 'item')}, expected at most {counted(most, 'hash')} and {2 * inside} items",
        )


# -- Part M: repair ------------------------------------------------------------------------------


def typists(*works, reads=45):
    work = {f"c{number}": [*calls, *[("read",)] * reads] for number, calls in enumerate(works, 1)}
    return System.of(2, "Editor", client="Caller", workload=work, gap_ms=30)


def two_texts(chance_name):
    """What two people type: letters of their own, at random places, with a few deletions."""
    draw, works = seeded_random(chance_name), []
    for letters in ("abcdefghij", "klmnopqrst"):
        work = []
        for letter in letters:
            work.append(("insert", draw.randint(0, 6), letter))
            if draw.random() < 0.3:
                work.append(("delete", draw.randint(0, 6)))
        works.append(work)
    return works


@checks(
    "6.M",
    "two editors converge on the same text",
    points=3,
    source=JUPITER,
    look_at="exercise 6.9",
    not_shown="convergence of three editors",
)
def editors_agree(program):
    needs = ("partition", "cut")
    for number in range(3):
        play = ending(stormy(600, crashes=0), judged(all_typed))
        scenarios(program, typists(*two_texts(number)), play, runs=4, link=HOSTILE, needs=needs)


def highest_versions(history, result):
    have = dict(result)
    for op in history:
        if op.f == "put" and op.outcome == "ok" and have.get(op.key, 0) < op.value:
            return Violation(
                "every acknowledged version reaches every replica",
                f"after {op}, all replicas have version {have.get(op.key)}",
            )
    tried = {(op.key, op.value) for op in history if op.f == "put"}
    made_up = [item for item in have.items() if item not in tried]
    return (
        Violation("replicas hold only versions that a client wrote", f"no client wrote {made_up}")
        if made_up
        else None
    )


@checks(
    "6.M",
    "every replica has the newest version of every key once the faults end",
    points=3,
    source=MERKLE,
    look_at="exercises 6.10 and 6.11",
)
def stores_are_repaired(program):
    works = {
        f"c{c}": [*[("put", f"key {(3 * c + 5 * n) % 11}", 10 * n + c) for n in range(1, 9)], *[("read",)] * 45]
        for c in (1, 2, 3)
    }
    system = System.of(3, "MerkleStore", client="Caller", workload=works, gap_ms=30)
    needs = ("loss", "duplication", "crash", "restart", "partition", "cut")
    scenarios(program, system, ending(stormy(600), judged(highest_versions)), runs=6, link=HOSTILE, needs=needs)


@checks("6.M", "repairing a few of a thousand keys takes little traffic", points=3, source=MERKLE)
def repair_stays_cheap(program):
    for keys in (200, 1_000):
        items = shelf_of(keys).items
        works = {f"c{c}": [("load", None, items), ("put", f"key {c}", 100 + c)] for c in (1, 2)}
        system = System.of(2, "MerkleStore", client="Caller", workload=works, gap_ms=5)

        def play(run):
            run.is_directed = True
            chance = Stream(run.seed, "cut")
            run.partition(["n1", "c1"], ["n2", "c2"])
            run.at(60 + chance.below(20), run.heal).run(260)
            views = [dict(run.observe(id).get("items", ())) for id in run.system.node_ids]
            expect(
                views[0] == views[1],
                "n1 and n2 still differ about 200 ms after the partition healed",
                rule=Requirement("replicas converge soon after a partition heals"),
            )
            cost = repair_cost(run)
            expect(
                (cost["hashes"] <= 150 and cost["items"] <= 80),
                f"to repair two of {len(views[0])} keys, n1 and n2 sent {cost}, expected at most 150 "
                "hashes and 80 items",
            )

        scenarios(program, system, play, runs=4, link=Link(delay_ms=(1, 4)), needs=("partition", "cut"))
