"""Record the runs of the reference solution that lab 09 shows before each exercise.

python grading/labs/09_raft/record.py    writes labs/09_raft/recorded/simulated/examples.json
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from grading.content.course import open_lab
from grading.untrusted.programs import TrustedProgram
from labkit import simulate
from labkit.testing import Check, Trace, run_check

PATH = Path(__file__).resolve().parents[3] / "labs/09_raft/recorded/simulated/examples.json"
Result = tuple[str, str, str]
"""A prediction's key, the key of the option that came true, and the evidence."""


def excerpt(run: Any, start_ms: float, end_ms: float) -> dict[str, Any]:
    """The encoded events of a run between two times."""
    assert run.violation is None, run.violation
    events = [event for event in run.trace if start_ms <= event.time_us / 1000 <= end_ms]
    return {"nodes": list(run.trace.nodes), "trace": Trace(run.trace.nodes, events).encoded()}


def first_send_ms(run: Any, kind: str, after_ms: float = 0) -> float:
    """When a message of this class was first sent."""
    sends = (event for event in run.trace.of_kind("send") if type(event.data).__name__ == kind)
    return float(next(event.time_us / 1000 for event in sends if event.time_us >= after_ms * 1000))


def normal_runs(given: Any) -> Iterator[tuple[str, dict[str, Any]]]:
    """One short excerpt for each notebook, around the messages that it introduces."""

    def run(node: type, **options: Any) -> Any:
        return simulate(node, **{"nodes": 3, "seed": 2, "delay_ms": (4, 8), "until_ms": 1_200, **options})

    def one_request(node: type, call: tuple[Any, ...], **options: Any) -> Any:
        def script(world: Any) -> None:  # the client gets through once there is a leader
            world.at(0, world.isolate, "c1").at(290, world.heal)

        return run(node, client=given.TransferClient, workload={"c1": [call]}, script=script, **options)

    def around(world: Any, kind: str, length_ms: float, after_ms: float = 0) -> dict[str, Any]:
        start_ms = first_send_ms(world, kind, after_ms)
        return excerpt(world, start_ms - 0.5, start_ms + length_ms)

    yield "election", around(run(given.Raft), "RequestVote", 85)
    yield "pre-vote", around(run(given.PreVoteRaft), "PreVote", 45)
    tea = ("submit", "n3", "tea")  # after one timeout, the client moves on from n3 to n1
    yield "replication", around(one_request(given.LogRaft, tea), "Submit", 45, 290)
    yield "persistence", around(one_request(given.DurableRaft, tea), "Submit", 45, 290)
    nodes = ("n1", "n2", "n3", "s1")
    joining = one_request(given.MemberRaft, ("submit", "s1", ("members", *nodes)), nodes=nodes)
    yield "membership", around(joining, "Submit", 70, 290)
    transfer = one_request(given.TransferRaft, ("transfer", None, "n2"))
    yield "transfer", around(transfer, "TransferLeadership", 45, 290)
    lagging = run(
        given.CompactingRaft,
        client=given.ShopClient,
        workload={"c1": given.sales(9)},
        script=lambda world: world.at(0, world.crash, "n3").at(900, world.restart, "n3"),
    )
    yield "snapshot", around(lagging, "InstallSnapshot", 35, 900)


def election_results(program: Any, given: Any, checks: Any) -> Iterator[Result]:
    node = checks.node_in(program, 1)
    reply = [checks.asks(node, "n2", 1) for _ in range(2)][-1]
    yield "repeated_request", "grant" if reply.vote_granted else "deny", f"the second reply is {reply}"

    class SameTimeout(given.Raft):  # type: ignore[misc]
        def restart_election_timer(self) -> None:
            self.set_timer("election", 200)

    run = simulate(SameTimeout, nodes=3, seed=1, until_ms=2_100)
    leaders = len(run.facts) or "no"
    evidence = f"the nodes reach term {run.observe('n1')['current_term']} and elect {leaders} leaders"
    yield "equal_timeouts", "fastest" if len(run.facts) else "nobody", evidence


def log_results(program: Any, given: Any, checks: Any) -> Iterator[Result]:
    node = checks.follower_with(program, 1, 1, 1, 1, 1, term=1)
    reply, log = checks.sent(node, 1, 1, 1, 1)
    evidence = f"the follower keeps {len(log)} entries and reports a match up to index {reply.match_index}"
    yield "delayed_append", str(len(log)), evidence

    beat = checks.news(checks.leader_with(program, *[1] * 7, term=2), "n2")
    evidence = f"the heartbeat has prev_log_index={beat.prev_log_index} and entries={beat.entries}"
    yield "heartbeat_fields", f"{beat.prev_log_index}_{'entry' if beat.entries else 'empty'}", evidence

    node = checks.follower_with(program, 1, term=3, id="n2")
    (reply,) = node.deliver("n3", given.RequestVote(4, "n3", 1, 2))
    yield "figure_8_vote", "grant" if reply.vote_granted else "missing_entry", f"n2 replies {reply}"

    node = checks.follower_with(program, 1, 1, 1, 2, 2, term=3)
    node.deliver("n3", given.AppendEntries(3, "n3", 3, 1, (), 5))
    applied = node.observe()["last_applied"]
    yield "follower_applies", str(applied), f"last_applied is {applied} after the heartbeat"

    node = checks.follower_with(program, *[1] * 7, term=1, role="DurableRaft")
    books = []
    for step in (node.deliver, None, node.deliver):
        node.restart() if step is None else step("n3", given.AppendEntries(1, "n3", 7, 1, (), 7))
        books.append(list(node.observe()["book"]))
    evidence = "the state machine holds {} commands before the crash, {} after it, and {} after one heartbeat"
    when = "restart" if books[1] == books[0] else "heartbeat" if books[2] == books[0] else "later"
    yield "state_machine_rebuilt", when, evidence.format(*map(len, books))


def compaction_results(program: Any, given: Any, checks: Any) -> Iterator[Result]:
    node = checks.node_in(program, 1, gone=(1,) * 8, terms=(1,))
    del node.storage["snapshot"]  # the crash came before this write
    node.restart()
    seen = node.observe()
    held = seen["snapshot"].last_included_index + len(seen["log"])
    evidence = (
        f"the node restarts with {held} of its 9 entries, and believes that its log ends at index {held}"
    )
    yield "crash_between_writes", "entries" if held < 9 else "snapshot", evidence

    kinds = {}
    for index in (8, 9):
        node = checks.leader_with(program, 6, gone=checks.GONE, terms=(5, 5))
        checks.next_is(node, "n3", index)
        kinds[index] = type(node.all_sent_to("n3")[-1]).__name__
    outcome = ("neither", "only_9", "both")[list(kinds.values()).count("AppendEntries")]
    yield "snapshot_boundary", outcome, f"the leader sends {kinds[8]} for 8 and {kinds[9]} for 9"

    node = checks.node_in(program, 3, terms=(3,) * 9)
    checks.commit(node, 5)
    node.deliver("n3", given.InstallSnapshot(3, "n3", checks.snapshot_of(*[3] * 8)))
    left = len(node.observe()["log"])
    yield "log_after_snapshot", str(left), f"the log has length {left} after the snapshot is installed"


def prevote_results(program: Any, given: Any, checks: Any) -> Iterator[Result]:
    node = checks.node_in(program, 1)
    for _ in range(1_000):
        node.fire("election")
    checks.willing(node, "n2", next_term=2)
    for _ in range(1_000):
        node.fire("election")
    term = node.observe()["current_term"]
    yield (
        "term_after_pre_vote",
        str(term) if term < 3 else "higher",
        f"its term is {term} after 1,000 timeouts",
    )

    node = checks.node_in(program, 1, nodes=5)
    node.deliver("n3", given.AppendEntries(1, "n3"))
    trust_ms = node.timers["silence"][1] / 1000
    if trust_ms <= 160:
        node.fire("silence")
    outcome = "grant" if checks.asks(node, "n5", 2) else "deny"
    yield "pre_vote_before_timeout", outcome, f"the node stops protecting its leader after {trust_ms:g} ms"


def membership_results(program: Any, given: Any, checks: Any) -> Iterator[Result]:
    before = ("n1", "n2", "n3", "s1")
    node, votes = checks.node_with(program, checks.config(1, *before)), 1
    checks.fire(node, "election")
    while node.observe()["role"] is not given.Role.LEADER:
        checks.vote(node, ("n2", "s1", "n3")[votes - 1])
        votes += 1
    yield "uncommitted_configuration", str(votes), f"n1 wins with {votes} votes, including its own"

    others = ("n2", "n3", "n4")
    node = checks.leader(program, everyone=("n1", *others))
    checks.change(node, *others)
    count = 0
    while checks.committed(node) < len(node.observe()["log"]):
        checks.agree(node, others[count])
        count += 1
    yield "removed_leader_quorum", str(count), f"the entry commits when {count} followers have stored it"


def race_results(program: Any, given: Any, modules: dict[str, Any]) -> Iterator[Result]:
    """Outcomes that depend on which of two messages arrives first."""
    election, log = modules["checks"], modules["checks_b_log"]
    node, voter = election.candidate_of(program, 3), log.follower_with(program, term=1, id="n2")
    (vote,) = voter.deliver("n1", given.RequestVote(1, "n1", 0, 0))
    voter.deliver("n3", given.RequestVote(2, "n3", 0, 0))
    node.deliver("n2", vote)
    role = node.observe()["role"].value
    yield "overtaken_vote", role, f"n1 is the {role} of term {node.observe()['current_term']}"

    node = election.node_in(program, 3)
    node.deliver("n2", given.AppendEntries(4, "n2"))
    reply = election.asks(node, "n3", 4)
    yield "vote_after_election", "grant" if reply.vote_granted else "deny", f"the reply is {reply}"

    node = log.leader_with(program, *[1] * 9, term=2)
    log.agree(node, n2=9)
    node.deliver("n2", given.AppendEntriesReply(2, False, 0, 4, 0))
    match, following = log.indexes(node, "n2")
    yield "delayed_rejection", str(following), f"match_index is {match} and next_index is {following}"

    node = log.leader_with(program, term=2, role="TransferRaft")
    node.deliver("c1", given.TransferLeadership("n2"))
    winner = "".join(id for id in ("n3", "n2") if election.asks(node, id, 3).vote_granted) or "nobody"
    yield "race_with_target", winner, f"n3 and then n2 request a vote, and n1 grants it to {winner}"


def recordings() -> dict[str, Any]:
    """The contents of the file, computed from the reference solution."""
    course = open_lab("09")
    program = TrustedProgram(course.program(course.submitted(), ()))
    given = program.given
    modules = course.lab.load_checks_modules(given)
    results: list[Result] = []

    def drive(program: Any) -> None:
        results.extend(election_results(program, given, modules["checks"]))
        results.extend(log_results(program, given, modules["checks_b_log"]))
        results.extend(compaction_results(program, given, modules["checks_d_compaction"]))
        results.extend(prevote_results(program, given, modules["checks_e_prevote"]))
        results.extend(membership_results(program, given, modules["checks_f_membership"]))
        results.extend(race_results(program, given, modules))

    verdict = run_check(Check("9.R", "record", drive), program)  # nodes are driven by hand only in a check
    assert verdict.status == "passed", verdict
    return {"runs": dict(normal_runs(given)), "results": {key: rest for key, *rest in results}}


if __name__ == "__main__":
    PATH.parent.mkdir(exist_ok=True)
    PATH.write_text(json.dumps(recordings(), separators=(",", ":")) + "\n", encoding="utf-8")
