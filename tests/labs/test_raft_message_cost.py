"""Under a steady load, a command costs each Raft of labs 09 and 10 no more messages late than early."""

from functools import cache

import pytest

from labkit import node_harness, simulate
from labkit.nodes.handles.program import LocalProgram
from tests.labs.loaded_labs import lab_of

CLIENTS = 16
VARIANTS = [
    *(("09", role) for role in ("LogRaft", "DurableRaft", "CompactingRaft", "MemberRaft", "TransferRaft")),
    *(("10", role) for role in ("Store", "IndexStore", "LeaseStore", "SnapshotStore", "CompleteStore")),
]


@cache
def solved(id):
    lab = lab_of(id)
    return lab.program(lab.submitted(), ()).load().namespace


@pytest.mark.slow
@pytest.mark.parametrize("link", [{}, {"duplication": 0.2, "loss": 0.01}], ids=["reliable", "unreliable"])
@pytest.mark.parametrize(("id", "role"), VARIANTS)
def test_the_cost_of_a_command_stays_flat(id, role, link):
    lab = solved(id)
    client = lab["ShopClient" if id == "09" else "Clerk"]
    calls = lab["sales"](200) if id == "09" else [("put", "x", "a"), ("get", "x")] * 100
    work = {f"c{n}": calls for n in range(CLIENTS)}
    run = simulate(lab[role], client=client, workload=work, seed=1, until_ms=2_000, **link)
    assert run.violation is None

    def cost(start_ms, end_ms):
        events = [event for event in run.trace if start_ms <= event.time_us / 1000 < end_ms]
        messages = sum(event.kind == "send" and {event.node, event.peer}.isdisjoint(work) for event in events)
        return messages / sum(event.kind == "ok" for event in events)

    assert cost(1_400, 2_000) < 1.4 * cost(400, 1_000)


@pytest.mark.lab("09")
@pytest.mark.parametrize("fields", [(True, 3), (False, 0, 2, 0)], ids=["success", "rejection"])
def test_a_duplicate_reply_triggers_no_request(fields):
    lab = solved("09")
    disk = {"current_term": 1, "log": (lab["LogEntry"](1, "tea"),) * 9}
    node = node_harness(LocalProgram(lab), "DurableRaft", "n1", peers=("n2", "n3"), storage=disk)
    node.fire("election")
    node.deliver("n2", lab["RequestVoteReply"](2, True))
    node.deliver("n2", lab["AppendEntriesReply"](2, False, 0, 3, 0))
    reply = lab["AppendEntriesReply"](2, *fields)
    assert [len(node.deliver("n2", reply)) for _ in range(2)] == [1, 0]
