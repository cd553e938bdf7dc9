"""Lab 26's given commands, store and conversions, and the adapter for a student's own Raft."""

import ast
import random

import pytest

from grading.content.course import ROOT
from labkit import Link, Simulation, System, load_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.plain_data.plain import plain

LAB = load_lab("26")
given = Bundle(LAB.given_source).load().given


def test_a_key_that_ends_in_a_digit_is_in_that_shard():
    assert [given.shard_of(f"x{shard}") for shard in range(10)] == list(range(10))
    assert {given.shard_of(key) for key in ("", " ", "alice", "é")} <= set(range(10))


def test_a_transaction_sees_its_own_writes():
    step = given.Step
    steps = step("put", "a", "5"), given.Transfer("a", "b", 3), step("append", "b", "0"), step("get", "b")
    transaction = given.Transaction("c1", 1, steps)
    assert transaction.keys == ("a", "b")
    assert given.evaluate(transaction, {"a": None, "b": None}) == (
        (None, True, 2, "30"),
        {"a": "2", "b": "30"},
    )


@pytest.mark.parametrize(
    ("target", "amount", "balance"), [("b", 6, "5"), ("b", -1, "5"), ("a", 1, "5"), ("b", 1, "text")]
)
def test_a_transfer_that_is_not_covered_or_not_valid_writes_nothing(target, amount, balance):
    transaction = given.Transaction("c1", 1, (given.Transfer("a", target, amount),))
    assert given.evaluate(transaction, {"a": balance, "b": "0"}) == ((False,), {})


def random_value(chance, depth):
    kind = chance.choice([dict, list, tuple, set, None] if depth else [None])
    if kind is None:
        return chance.choice([None, 7, "text", given.Config(), given.freeze([1])])
    items = [random_value(chance, 0 if kind is set else depth - 1) for _ in range(chance.randrange(4))]
    return dict(zip("zxy", items, strict=False)) if kind is dict else kind(items)


def test_thaw_inverts_freeze():
    chance = random.Random(0)
    for _ in range(300):
        value = random_value(chance, 3)
        frozen = plain(given.freeze(value))
        assert given.thaw(frozen) == value
        assert given.freeze(given.thaw(frozen)) == frozen
    assert list(given.thaw(given.freeze({"z": 1, "a": 2}))) == ["z", "a"]


def with_own_raft(design):
    """Paste the adapter and both programs into one file, as the released notebooks describe."""
    messages = ast.parse((ROOT / "labs/25_raft_project/given.py").read_text()).body
    wanted = ("LogEntry", "RequestVote", "AppendEntries", "InstallSnapshot", "MachineState")
    raft = ast.parse((ROOT / f"grading/labs/25_raft_project/programs/{design}.py").read_text()).body
    store = (ROOT / "grading/labs/26_sharded_store_project/programs/reference.py").read_text()
    parts = [
        "from typing import Any\nfrom given import *\nfrom labkit import NodeId, message\nResult = Any",
        *(ast.unparse(one) for one in messages if getattr(one, "name", "").startswith(wanted)),
        *(ast.unparse(one) for one in raft if getattr(one, "module", "") not in ("given", "__future__")),
        (LAB.folder / "support/raft_adapter.py").read_text(),
        store.replace("ReplicatedLog(self)", "RaftLog(self, Raft)"),
    ]
    loaded = Bundle(LAB.given_source, (Section("program", "\n".join(parts)),)).load()
    assert not loaded.problems
    return LocalProgram(loaded.namespace)


@pytest.mark.slow
@pytest.mark.parametrize("design", ["reference", "pipelined"])
def test_the_store_runs_on_a_raft_from_lab_25(design):
    nodes = {f"{group}{letter}": "ShardServer" for group in ("g1", "g2") for letter in "abc"}
    transaction = "txn", None, (("append", "x0", "."), ("append", "x9", "."))
    operations = [("join", None, "g1"), *[transaction] * 20, ("join", None, "g2"), *[transaction] * 20]
    system = System.of(nodes | {"ctla": "Controller"}, client="StoreClient", workload={"c1": operations})
    run = Simulation(with_own_raft(design), system, link=Link(delay_ms=(1, 5)))
    run.run_until(lambda: len(run.history) > 30, 10_000)
    for action in run.crash, run.restart:
        for id in run.system.node_ids:
            action(id)
    run.run_until(lambda: len(run.history) == 42 and run.history.operations[-1].outcome == "ok", 20_000)
    assert run.violation is None
    assert [one.result for one in run.history if one.f == "txn"] == [(n, n) for n in range(1, 41)]
