"""Isolation of transactions: known anomalies, and brute force over small histories."""

import json
import random
from copy import deepcopy
from itertools import combinations, permutations
from pathlib import Path

import pytest

from labkit import History
from labkit.consistency.formats import main
from labkit.consistency.isolation import LEVELS, check_isolation
from labkit.consistency.transactions import Transactions
from tests.testkit.dependency_graph import Graph

FILE = Path(__file__).parents[2] / "data" / "transactions.jsonl"
KNOWN = [json.loads(line) for line in FILE.read_text().splitlines()]


def plain(value):
    return tuple(map(plain, value)) if isinstance(value, list) else value


def history_of(known):
    """Build a history of the transactions, either all concurrent or sequential."""
    history, open_ = History(), []
    for number, transaction in enumerate(known["transactions"]):
        client = f"c{transaction.get('process', number)}"
        asked = tuple((f, key, None if f == "r" else value) for f, key, value in transaction["value"])
        operation = history.invoke(client, "txn", None, asked)
        open_.append((operation, transaction))
        if known["order"] != "concurrent":
            end(history, *open_.pop())
    for operation, transaction in open_:
        end(history, operation, transaction)
    return history


def end(history, operation, transaction):
    if transaction["type"] == "ok":
        history.ok(operation.id, plain(transaction["value"]))
    else:
        history.fail(operation.id)


@pytest.mark.parametrize("known", KNOWN, ids=lambda known: known["name"])
def test_known_histories_satisfy_and_violate_the_expected_levels(known):
    history = history_of(known)
    for level in LEVELS:
        judgement = check_isolation(history, level)
        if level in known["holds"]:
            assert judgement.verdict == "ok", judgement
        if level in known["broken"]:
            assert judgement.verdict == "violation", judgement
            assert any(name.partition(",")[0] in str(judgement) for name in known["anomalies"]), judgement


@pytest.mark.parametrize("known", KNOWN[::4], ids=lambda known: known["name"])
def test_a_recorded_history_is_checked_from_its_file(known, tmp_path, capsys):
    (tmp_path / "history.jsonl").write_text(history_of(known).to_lines())
    for level, status in [(level, 0) for level in known["holds"]] + [(level, 1) for level in known["broken"]]:
        call = [str(tmp_path / "history.jsonl"), "--model", "transactions", "--level", level]
        assert main(call) == status, capsys.readouterr()


def test_a_cycle_shows_no_value_for_a_read_without_a_response():
    history = History()
    history.invoke("c1", "txn", None, (("r", "z", None), ("append", "x", 1), ("append", "y", 2)))
    reader = history.invoke("c2", "txn", None, (("r", "x", None), ("r", "y", None)))
    history.ok(reader.id, (("r", "x", (1,)), ("r", "y", None)))
    text = str(check_isolation(history).violation)
    assert "T1 by c1: read z = ?, append 1 to x" in text
    assert "T2 by c2: read x = [1], read y = []" in text


# -- against brute force -----------------------------------------------------------------------


def random_history(chance, is_read_at_the_end):
    """Generate three or four transactions on two lists. Each read returns a prefix of the final list."""
    plans = [[(chance.choice("ra"), chance.choice("xy")) for _ in range(chance.randint(1, 3))]
             for _ in range(chance.randint(3, 4))]  # fmt: skip
    appends = [(key, 10 * who + place) for who, plan in enumerate(plans)
               for place, (f, key) in enumerate(plan) if f == "a"]  # fmt: skip
    chance.shuffle(appends)
    lists = {key: [value for at, value in appends if at == key] for key in "xy"}
    history, open_ = History(), []
    for who, plan in enumerate(plans):
        asked, done = [], []
        for place, (f, key) in enumerate(plan):
            value = 10 * who + place if f == "a" else tuple(lists[key][: chance.randint(0, len(lists[key]))])
            asked.append(("append", key, value) if f == "a" else ("r", key, None))
            done.append(("append" if f == "a" else "r", key, value))
        open_.append((history.invoke(f"c{who}", "txn", None, tuple(asked)), tuple(done)))
        while open_ and chance.random() < 0.4:
            operation, result = open_.pop(chance.randrange(len(open_)))
            history.ok(operation.id, result)
    for operation, result in open_:
        if is_read_at_the_end or chance.random() < 0.8:
            history.ok(operation.id, result)
    if is_read_at_the_end:
        last = history.invoke("last", "txn", None, tuple(("r", key, None) for key in lists))
        history.ok(last.id, tuple(("r", key, tuple(values)) for key, values in lists.items()))
    return history


def executes_correctly(operation, lists):
    """Run the transaction alone on `lists`, modifying them, and return whether its reads match."""
    for f, key, value in operation.result if operation.outcome == "ok" else operation.value:
        if f == "append":
            lists[key].append(value)
        elif operation.outcome == "ok" and list(value) != lists[key]:
            return False
    return True


def orders(history):
    """Yield every order of the committed transactions plus any subset of those with unknown outcomes."""
    done = [op for op in history if op.outcome == "ok"]
    unknown = [op for op in history if op.outcome == "info"]
    for size in range(len(unknown) + 1):
        for some in combinations(unknown, size):
            yield from permutations([*done, *some])


def is_serial(order):
    lists = {"x": [], "y": []}
    return all(executes_correctly(op, lists) for op in order)


def respects_real_time(order):
    return not any(
        later.returned is not None and later.returned < earlier.invoked
        for place, earlier in enumerate(order) for later in order[place + 1 :]
    )  # fmt: skip


def has_snapshots(history):
    """Return whether each transaction can read a snapshot and commit later without a write conflict."""
    return any(map(is_snapshot_run, orders(history)))


def is_snapshot_run(order):
    """Return whether each transaction has a valid snapshot, given this commit order."""
    states = [{"x": [], "y": []}]
    writers = {"x": 0, "y": 0}  # how many had committed when the list was last written
    for place, op in enumerate(order, 1):
        written = {key for f, key, _ in op.value if f == "append"}
        first = max((writers[key] for key in written), default=0)
        if not any(executes_correctly(op, deepcopy(states[at])) for at in range(first, place)):
            return False
        lists = deepcopy(states[-1])
        for f, key, value in op.value:
            if f == "append":
                lists[key].append(value)
                writers[key] = place
        states.append(lists)
    return True


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(20))
def test_brute_force_agrees(seed):
    chance, found = random.Random(seed), set()
    for turn in range(60):
        history = random_history(chance, turn % 2)
        serial = [order for order in orders(history) if is_serial(order)]
        expected = {
            "snapshot isolation": has_snapshots(history),
            "serializable": bool(serial),
            "strict serializable": any(map(respects_real_time, serial)),
        }
        verdicts = {level: bool(check_isolation(history, level)) for level in expected}
        assert verdicts == expected, "\n".join(map(str, history))
        found.add(tuple(verdicts.values()))
    assert len(found) >= 3


def test_a_transaction_with_an_unknown_outcome_counts_as_committed_once_observed():
    history = History()
    lost = history.invoke("c1", "txn", None, (("append", "x", 1), ("append", "y", 1)))
    for read, verdict in ((("r", "x", ()), "ok"), (("r", "x", (1,)), "ok"), (("r", "y", ()), "violation")):
        seen = history.invoke("c2", "txn", None, ((*read[:2], None),))
        history.ok(seen.id, (read,))
        assert check_isolation(history, "strict serializable").verdict == verdict
    assert lost.outcome == "info"


def test_duplicate_appends_and_non_transactions_give_an_unknown_verdict():
    history = History()
    for client in ("c1", "c2"):
        history.ok(history.invoke(client, "txn", None, (("append", "x", 1),)).id, (("append", "x", 1),))
    assert check_isolation(history).verdict == "unknown"
    other = History()
    other.invoke("c1", "write", "x", 1)
    assert check_isolation(other).verdict == "unknown"


def test_a_value_that_was_never_appended_violates_read_committed():
    history = History()
    for read in ((), (7,)):
        asked = history.invoke("c1", "txn", None, (("r", "x", None),))
        history.ok(asked.id, (("r", "x", read),))
    assert check_isolation(history, "read uncommitted").verdict == "violation"
    found = check_isolation(history, "read committed")
    assert found.verdict == "violation"
    assert "garbage read: T2 read [7] in x, but no transaction appended 7" in found.reason


def test_an_unknown_level_is_rejected_with_the_valid_names():
    with pytest.raises(ValueError, match="level 'ACID'; choose one of: read uncommitted, .*serializable"):
        check_isolation(History(), "ACID")


def test_transactions_take_no_initial_state(tmp_path, capsys):
    (tmp_path / "history.jsonl").write_text("")
    assert main([str(tmp_path / "history.jsonl"), "--model", "transactions", "--initial", "[]"]) == 3
    assert "omit the initial state" in capsys.readouterr().err


def test_a_cycle_is_drawn_in_bold_and_explained_edge_by_edge():
    history = history_of(next(known for known in KNOWN if known["name"] == "write skew"))
    cycle = check_isolation(history).violation.edges
    figure = Graph(Transactions(list(history)).dependencies(), cycle, "Two doctors")
    assert figure.svg().count('stroke-width="3"') == len(cycle) == 2
    assert "T1 did not see T2's 1 in y" in figure.text()
    assert "T1 did not see T2&#x27;s 1 in y" in figure.svg()
    assert "Nothing to draw" in str(Graph([]))


def test_an_append_that_no_read_contains_is_not_said_to_have_happened_later():
    steps = ["append", "x", 1], ["append", "x", 2], ["r", "x", [2]]
    known = {"order": "sequential", "transactions": [{"type": "ok", "value": [step]} for step in steps]}
    edges = Transactions(list(history_of(known))).dependencies()
    (text,) = (str(edge) for edge in edges if edge.kind == "ww")
    assert text == "T1's 1 is missing from a read of x that has T2's append, so it came later or was lost"
