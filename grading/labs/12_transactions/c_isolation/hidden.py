"""Lab 12, part isolation, hidden checks: many questions to one shard, with a model beside it.

Names, times and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks_b_two_phase_commit import participant, spelled, vote
from checks_c_isolation import (
    CRASHES,
    hospital,
    keeps,
    named_by,
    read,
    read_rule,
    some_transactions,
    true_edges,
    worst_circle,
)
from given import Decision

from labkit import Requirement, checks, expect, seeded_random, walks

VOTES = Requirement("a shard votes yes exactly when the written keys are free and the transaction has no conflict")


def any_life(program, role, judge):
    """One shard through many transactions: `judge` is told who is asked for, and says the vote; None if it is free."""
    draw = seeded_random()
    for _ in range(4):
        node, names = participant(program, role), [f"{draw.getrandbits(24):x}" for _ in range(4)]
        lists, prepared, time = dict.fromkeys(names, ()), {}, 1
        for turn in range(50):
            time += 1
            what = draw.choice(("prepare", "prepare", "decide", "decide", "read", "read", "crash"))
            if what == "prepare":
                name = f"k1/c{turn}.1"
                writes = tuple((key, 100 * turn + at) for at, key in enumerate(draw.sample(names, draw.randint(0, 2))))
                reads, start = tuple(draw.sample(names, draw.randint(0, 2))), max(0, time - draw.randint(0, 6))
                locked = {key for other in prepared.values() for key, _ in other[0]}
                wanted = locked.isdisjoint(key for key, _ in writes) and judge(lists, prepared, writes, reads, start)
                got = vote(node, name, *writes, start=start, reads=reads)
                said = f"{name} started at {start}, read {reads} and writes {[key for key, _ in writes]}"
                expect(got == wanted,
                       f"{said}; the versions are {lists}, and the prepared transactions are "
                       f"{sorted(prepared)}; s1 voted {spelled(got)}, expected {spelled(wanted)}",
                       rule=VOTES)  # fmt: skip
                prepared |= {name: (writes, reads, start)} if wanted else {}
            elif what == "decide" and prepared:
                name = draw.choice(sorted(prepared))
                writes, _, _ = prepared.pop(name)
                is_commit = draw.random() < 0.7
                for key, value in writes if is_commit else ():
                    lists[key] += ((time, value),)
                node.deliver("k1", Decision(name, time if is_commit else None))
            elif what == "read":
                key, at = draw.choice(names), draw.randint(0, time)
                began = [start for writes, _, start in prepared.values() if key in dict(writes)]
                got, seen = read(node, key, at), tuple(value for when, value in lists[key] if when <= at)
                if any(start < at for start in began):
                    expect(got is None,
                           f"{key} is locked by a transaction that started at {began[0]}; a read at {at} "
                           f"returned {got}, expected None",
                           rule=read_rule(got, [None]))  # fmt: skip
                elif not began:
                    expect(got == seen,
                           f"the versions of {key} are {lists[key]}; a read at {at} returned {got}, "
                           f"expected {seen}",
                           rule=read_rule(got, [seen]))  # fmt: skip
            elif what == "crash":
                node.restart()


def unchanged(lists, keys, start):
    """Has nobody appended to these lists since?"""
    return all(time <= start for key in keys for time, _ in lists[key])


@checks("12.7", "random transactions and crashes: every read returns its snapshot", points=2)
def reads_any_moment(program):
    any_life(program, "SnapshotShard", lambda lists, _, writes, _reads, start: unchanged(lists, dict(writes), start))


@checks("12.8", "random transactions: the first committer wins", points=2)
def any_first_committer(program):
    any_life(program, "SnapshotShard", lambda lists, _, writes, _reads, start: unchanged(lists, dict(writes), start))


@checks("12.9", "the edges reveal the right anomaly in larger histories", points=2)
def finds_more_circles(program):
    draw = seeded_random()
    for _ in range(150):
        transactions = some_transactions(draw, draw.randint(4, 7))
        wanted, got = worst_circle(e for e in true_edges(transactions) if e[0] != e[1]), named_by(program, transactions)
        expect(got == wanted,
               f"the anomaly in your graph is {got}, expected {wanted}. The transactions are {transactions}")  # fmt: skip


@checks("12.10", "random transactions: validation rejects exactly the conflicts", points=3)
def any_serializable(program):
    def judge(lists, prepared, writes, reads, start):
        written = set(dict(writes))
        is_read = any(written & set(other) for _, other, _ in prepared.values())
        is_locked = any(key in dict(others) for others, _, _ in prepared.values() for key in reads)
        return unchanged(lists, {*written, *reads}, start) and not is_read and not is_locked

    any_life(program, "SerializableShard", judge)


@checks("12.I", "both isolation levels hold, with more clients and crashes", points=3)
def serializable_among_many(program):
    walks(program, hospital("SerializableShard", 6), count=300, limits=CRASHES, judge=keeps("serializable"))
    walks(program, hospital("SnapshotShard", 6), count=300, limits=CRASHES, judge=keeps("snapshot isolation"))
