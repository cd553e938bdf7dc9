"""`check_isolation` against the definitions of the levels, by brute force, and on large histories."""

import random
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import combinations, pairwise, permutations
from typing import Any

import pytest

from labkit import History, Operation
from labkit.consistency.isolation import LEVELS, check_isolation
from labkit.consistency.transactions import Transactions

RU, RC, SI, SERIALIZABLE, STRICT = LEVELS
Step = tuple[str, str, Any]


def r(key: str, *values: int) -> Step:
    return "r", key, values


def a(key: str, value: int) -> Step:
    return "append", key, value


def invoke(history: History, steps: Sequence[Step]) -> int:
    call = tuple((f, key, None if f == "r" else value) for f, key, value in steps)
    return history.invoke(f"c{len(history)}", "txn", None, call).id


def concurrent(*transactions: Sequence[Step], unknown: Sequence[int] = ()) -> History:
    history = History()
    for id in [invoke(history, steps) for steps in transactions]:
        if id not in unknown:
            history.ok(id, tuple(transactions[id]))
    return history


def satisfied(history: History) -> list[str]:
    operations = list(history)  # a History without a successful operation would have no verdict
    verdicts = {level: check_isolation(operations, level).verdict for level in LEVELS}
    assert "unknown" not in verdicts.values()
    return [level for level in LEVELS if verdicts[level] == "ok"]


@pytest.mark.parametrize(
    "transactions",
    [
        ([r("x"), a("x", 1)], [r("x"), a("x", 2)]),
        ([a("x", 1), r("x", 1)], [a("x", 2), r("x", 2)]),
        ([a("x", 9)], [r("x", 9), a("x", 1)], [a("x", 2), r("x", 9, 2)]),
    ],
)
def test_a_lost_update_is_found_without_a_later_read(transactions: Any) -> None:
    history = concurrent(*transactions)
    assert satisfied(history) == [RU, RC]
    assert all("lost update" in check_isolation(history, level).reason for level in LEVELS[2:])


def test_write_skew_with_a_common_unread_key_violates_snapshot_isolation() -> None:
    history = concurrent([r("x"), a("y", 1), a("z", 1)], [r("y"), a("x", 2), a("z", 2)])
    assert satisfied(history) == [RU, RC]
    assert "every order of the unread appends to z" in check_isolation(history, SI).reason
    assert check_isolation(history, SI, budget=5).verdict == "unknown"


@pytest.mark.parametrize(
    ("transactions", "name"),
    [
        ([[r("x", 7)]], "garbage read"),
        ([[a("x", 1)], [r("x", 1, 1)]], "duplicate element"),
        ([[r("x", 1), a("x", 1)]], "internal"),
        ([[a("x", 1), r("x")]], "internal"),
        ([[a("x", 1), a("x", 2)], [r("x", 2, 1)]], "internal"),
        ([[a("x", 1), a("x", 2)], [r("x", 2)]], "internal"),
        ([[a("x", 1)], [a("x", 2)], [r("x", 1, 2)], [r("x", 2, 1)]], "incompatible order"),
    ],
)
def test_an_impossible_read_violates_every_level(transactions: Any, name: str) -> None:
    for level in LEVELS:
        assert check_isolation(concurrent(*transactions), level).reason.startswith(f"not {level}: {name}")


def test_a_dirty_read_does_not_prove_a_commit_at_read_uncommitted() -> None:
    history = concurrent(
        [a("x", 1), a("y", 1)], [a("x", 2), a("y", 2)], [r("x", 1), r("y", 2, 1)], unknown=[0]
    )
    assert satisfied(history) == [RU]


@pytest.mark.parametrize(
    "response",
    [(), (a("x", 2), r("y")), (a("x", 1), r("z")), (r("y"), a("x", 1)), (a("x", 1), ("r", "y", 5)), None],
)
def test_a_response_that_differs_from_its_call_gets_no_verdict(response: Any) -> None:
    history = History()
    history.ok(invoke(history, [a("x", 1), r("y")]), response)
    for level in LEVELS:
        judgement = check_isolation(history, level)
        assert (judgement.verdict, "T1" in judgement.reason) == ("unknown", True)


def test_the_graph_is_linear_in_readers_and_unread_appends() -> None:
    history = History()
    for batch in ([[r("x")]] * 500, [[a("x", value)] for value in range(500)]):
        for id, steps in [(invoke(history, steps), steps) for steps in batch]:
            history.ok(id, steps)
    transactions = Transactions(list(history))
    assert len(transactions.compact_dependencies()) == 1_000
    assert len(list(transactions.compact_in_time())) <= 3_000
    assert satisfied(history) == list(LEVELS)
    assert check_isolation(history, budget=999).verdict == "unknown"


# -- the oracle: try every commit order ----------------------------------------------------------


def appended(operation: Operation, key: str) -> tuple[int, ...]:
    return tuple(value for f, at, value in operation.value if (f, at) == ("append", key))


def reads(operation: Operation) -> Iterator[tuple[str, tuple[int, ...], tuple[int, ...]]]:
    """Each read of an acknowledged transaction: the key, the list, and its own appends so far."""
    own: dict[str, tuple[int, ...]] = {}
    for f, key, value in operation.result if operation.outcome == "ok" else ():
        if f == "r":
            yield key, value, own.get(key, ())
        else:
            own[key] = (*own.get(key, ()), value)


def allows(order: Sequence[Operation], level: str) -> bool:
    """Can the transactions commit in `order`, each reading only states that `level` offers it?"""
    states = [dict.fromkeys("xyz", ())]
    for place, op in enumerate(order):
        written = [key for key in "xyz" if appended(op, key)]
        if level == RC:
            legal = all(any(s[key] + own == seen for s in states) for key, seen, own in reads(op))
        else:
            recent = [s for s in states if all(s[key] == states[-1][key] for key in written)]
            snapshots = recent if level == SI else states[-1:]
            legal = any(all(s[key] + own == seen for key, seen, own in reads(op)) for s in snapshots)
        late = level == STRICT and op.returned and any(op.returned < one.invoked for one in order[:place])
        if late or not legal:
            return False
        states.append({key: states[-1][key] + appended(op, key) for key in "xyz"})
    return True


def allows_dirty(order: Sequence[Operation], history: History) -> bool:
    """Read uncommitted: apart from uncommitted values, each read is a prefix of the final list."""
    for op in order:
        for key, seen, own in reads(op):
            by_writer = [(one, tuple(v for v in seen if v in appended(one, key))) for one in history]
            if sum(len(values) for _, values in by_writer) != len(seen):
                return False
            if any(v != (own if one is op else appended(one, key)[: len(v)]) for one, v in by_writer):
                return False
            final = tuple(value for one in order for value in appended(one, key))
            clean = tuple(value for value in seen if value in final)
            if not any(clean in (final[:n], final[:n] + own) for n in range(len(final) + 1)):
                return False
    return True


def oracle(history: History) -> list[str]:
    done, unknown = ([op for op in history if op.outcome == outcome] for outcome in ("ok", "info"))
    subsets = [some for size in range(len(unknown) + 1) for some in combinations(unknown, size)]
    orders = [order for some in subsets for order in permutations([*done, *some])]
    dirty = [RU] if any(allows_dirty(order, history) for order in orders) else []
    return dirty + [level for level in LEVELS[1:] if any(allows(order, level) for order in orders)]


def random_history(chance: random.Random) -> History:
    """Two to four transactions that read stale states, sometimes fail, and sometimes corrupt a read."""
    history, pending = History(), []
    states: list[dict[str, tuple[int, ...]]] = [dict.fromkeys("xyz", ())]
    for who in range(chance.randint(2, 4)):
        snapshot, own, steps = chance.choice([states[0], *states]), dict.fromkeys("xyz", ()), []
        for place in range(chance.randint(1, 4)):
            key = chance.choice("xyz")
            if chance.random() < 0.55:
                own[key] += (10 * who + place,)
                steps.append(a(key, own[key][-1]))
                continue
            seen = [*(snapshot if chance.random() < 0.9 else chance.choice(states))[key], *own[key]]
            if chance.random() < 0.06:
                at = chance.randint(0, len(seen))
                seen[at : at + chance.randint(0, 1)] = chance.sample([0, 1, 10, 11, 20], chance.randint(0, 1))
            steps.append(r(key, *seen))
        states.append({key: states[-1][key] + own[key] for key in own})
        pending.append(tuple(steps))
    if chance.random() < 0.3:
        chance.shuffle(pending)
    running: list[int] = []
    for steps in pending:
        running.append(invoke(history, steps))
        while running and (len(history) == len(pending) or chance.random() < 0.4):
            id, luck = running.pop(chance.randrange(len(running))), chance.random()
            if luck < 0.88:
                history.ok(id, pending[id])
            elif luck < 0.93:
                history.fail(id)
    return history


def compare(seed: int, histories: int) -> Counter[str]:
    """Compare all five verdicts; count the strongest levels satisfied and the searches that said no."""
    chance, found = random.Random(seed), Counter[str]()
    for _ in range(histories):
        history = random_history(chance)
        levels = satisfied(history)
        assert levels == oracle(history), "\n".join(map(str, history))
        found[levels[-1] if levels else "none"] += 1
        judgement = check_isolation(history, SI)
        found["every order"] += "every order" in judgement.reason
        for violation in (judgement.violation, check_isolation(history, STRICT).violation):
            cycle = getattr(violation, "edges", ())
            assert all(0 < one.after == two.before for one, two in pairwise([*cycle, *cycle[:1]]))
    return +found


@pytest.mark.slow
def test_every_verdict_equals_the_oracle() -> None:
    assert compare(seed=1, histories=600).keys() == {*LEVELS, "none", "every order"}
