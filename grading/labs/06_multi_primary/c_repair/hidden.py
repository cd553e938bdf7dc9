"""Hidden checks for lab 06c: other texts, other data and other faults."""

from __future__ import annotations

from checks import HOSTILE, as_pairs, ending, stormy
from checks_b_crdts import all_typed, judged
from checks_c_repair import (
    DEPTH,
    Hashes,
    Items,
    Shelf,
    answer,
    applied,
    brief,
    bucket_of,
    carried,
    edits_of,
    expect_tp1,
    hashes,
    highest_versions,
    reference_tree,
    repaired,
    said,
    sequence,
    store,
    tree,
    two_texts,
    typists,
)

from labkit import System, checks, expect, scenarios, seeded_random
from labkit.testing import trial


@checks("6.9", "TP1 holds for longer texts and random site ids", points=3)
def tp1_anywhere(program):
    draw = seeded_random()
    for _ in range(trial().count(300)):
        text = "".join(draw.choice("abcdéß中") for _ in range(draw.randint(0, 12)))
        sites = draw.sample([f"n{number}" for number in range(1, 40)], 2)
        one, two = (draw.choice(edits_of(text, site, "xyz")) for site in sites)
        expect_tp1(program, text, one, two)


@checks("6.9", "two editors converge after long sequences of concurrent edits", points=3)
def long_sequences(program):
    draw = seeded_random()
    for _ in range(trial().count(50)):
        text = "abcdefghijkl"[: draw.randint(0, 12)]
        mine, left = sequence(draw, text, "n2", draw.randint(3, 9))
        yours, right = sequence(draw, text, "n1", draw.randint(3, 9))
        others = mine
        for edit in yours:
            edit, others = carried(program, edit, others)
            left = applied(edit, left)
        for edit in others:
            right = applied(edit, right)
        story = (
            f"starting from {text!r}, n2 did [{'; '.join(map(said, mine))}] and n1 did "
            f"[{'; '.join(map(said, yours))}]"
        )
        expect(left == right, f"{story}. After exchanging their edits, n2 has {left!r} but n1 has {right!r}")


def random_shelf(draw, count):
    return {f"{draw.choice(('user', 'cart', 'é'))}/{draw.getrandbits(40):x}": draw.randint(1, 99) for _ in range(count)}


@checks("6.10", "the Merkle tree is correct for random data", points=3)
def any_shelf(program):
    draw = seeded_random()
    for count in (0, 1, 7, 120, 800):
        shelf = Shelf(as_pairs(random_shelf(draw, count)))
        got, wanted = tree(program, shelf), tuple(reference_tree(shelf))
        wrong = [level for level in range(DEPTH + 1) if got[level] != wanted[level]]
        expect(not wrong, f"with {count} keys, levels {wrong} of the tree differ from the specified ones")


@checks("6.11", "the reply is correct for random data, on every level", points=3)
def any_hashes(program):
    draw = seeded_random()
    items = random_shelf(draw, 150)
    changed = {**items, **dict.fromkeys(draw.sample(sorted(items), 6), 100), **random_shelf(draw, 3)}
    mine, theirs = Shelf(as_pairs(items)), Shelf(as_pairs(changed))
    own, other, node = reference_tree(mine), reference_tree(theirs), store(program, mine)
    for _ in range(trial().count(30)):
        level = draw.randint(0, DEPTH)
        places = sorted(draw.sample(range(2**level), draw.randint(1, min(20, 2**level))))
        differ = [place for place in places if own[level][place] != other[level][place]]
        sent = answer(node, hashes(other, level, places))
        below = [place for at in differ for place in (2 * at, 2 * at + 1)]
        if not differ:
            wanted = []
        elif level < DEPTH:
            wanted = [("n2", hashes(own, level + 1, below))]
        else:
            found = sorted(item for item in mine.items if bucket_of(item[0]) in differ)
            wanted = [("n2", Items(tuple(differ), tuple(found), True))]
        expect(
            sent == wanted,
            f"for the hashes at positions {places} of level {level}, n1 sent {brief(sent)}, expected "
            f"{brief(wanted)}",
        )


@checks("6.11", "one exchange repairs random differences with few hashes", points=3)
def any_repair(program):
    draw = seeded_random()
    for _ in range(trial().count(6)):
        items = random_shelf(draw, draw.choice((20, 200)))
        sides = []
        for _ in range(2):
            lost = set(draw.sample(sorted(items), draw.randint(0, 3)))
            kept = {key: version for key, version in items.items() if key not in lost}
            sides.append({**kept, **random_shelf(draw, draw.randint(0, 3))})
        one, two = sides
        nodes, sent = repaired(program, *(Shelf(as_pairs(side)) for side in sides))
        wanted = {key: max(one.get(key, 0), two.get(key, 0)) for key in {**one, **two}}
        for id, node in nodes.items():
            have = dict(node.observe()["items"])
            expect(
                have == wanted,
                f"after an exchange, {id} has missing or wrong versions of "
                f"{sorted(key for key in {**have, **wanted} if have.get(key) != wanted.get(key))}",
            )
        count = sum(one.get(key) != two.get(key) for key in wanted)
        hashed = sum(len(message.hashes) for message in sent if isinstance(message, Hashes))
        expect(
            hashed <= 1 + 2 * DEPTH * count,
            f"the replicas sent {hashed} hashes for {count} differing keys, expected at most "
            f"{1 + 2 * DEPTH * count}",
        )


@checks("6.M", "two editors converge with random workloads", points=3)
def any_two_people(program):
    for number in range(4):
        play = ending(stormy(700, crashes=0), judged(all_typed))
        scenarios(program, typists(*two_texts(f"hidden {number}")), play, runs=6, link=HOSTILE, needs=("partition",))


@checks("6.M", "four replicas converge after faults", points=3)
def four_stores(program):
    draw = seeded_random()
    works = {
        f"c{c}": [*[("put", f"key {draw.randint(1, 9)}", draw.randint(1, 999)) for _ in range(6)], *[("read",)] * 50]
        for c in range(1, 5)
    }
    system = System.of(4, "MerkleStore", client="Caller", workload=works, gap_ms=30)
    scenarios(program, system, ending(stormy(600), judged(highest_versions)), runs=3, link=HOSTILE, needs=("partition",))
