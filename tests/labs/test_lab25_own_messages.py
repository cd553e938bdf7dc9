"""Lab 25: the election monitor allows for a term that a server has learned from a message of its own."""

from types import SimpleNamespace

import pytest

from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.untrusted.programs import TrustedProgram


@pytest.mark.parametrize("has_own_message", [False, True])
def test_a_heartbeat_need_not_restart_the_timer_after_an_own_message_from_a_later_term(has_own_message):
    lab = open_project("25")
    program = TrustedProgram(bundle_of(lab, read_program(designs(lab)["reference"])))
    raft = lab.lab.load_checks_modules(program.given)["checks.election_invariants"]
    rows = []

    def exchange(time_ms, source, destination, message):
        rows.append((time_ms * 1000, "send", source, destination, message, len(rows)))
        rows.append((time_ms * 1000, "deliver", destination, source, message, len(rows) - 1))

    exchange(1, "n1", "n3", raft.RequestVote(1, "n1", 0, 0))
    exchange(2, "n3", "n1", raft.RequestVoteReply(1, True))
    exchange(300, "n3", "n1", raft.RequestVote(2, "n3", 0, 0))
    if has_own_message:
        exchange(310, "n3", "n2", ("a message that carries term", 2))
    exchange(320, "n1", "n2", raft.AppendEntries(1, "n1", 0, 0, (), 0))
    rows.append((330_000, "timer", "n2", None, "election", None))
    exchange(330, "n2", "n3", raft.RequestVote(2 + has_own_message, "n2", 0, 0))

    system = SimpleNamespace(node_ids=("n1", "n2", "n3"))
    run = SimpleNamespace(system=system, trace=SimpleNamespace(rows=rows), fault_details={})
    violation = raft.ElectionMonitor(run).scan()
    assert (violation and violation.rule) == (
        None if has_own_message else "a server waits a full election timeout"
    )
