"""The worked examples in the notes for lab 09, from runs of the reference solution."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from types import SimpleNamespace
from typing import Any, NamedTuple

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.figures import COLOURS, FAINT, INK, WASH, arrow_head, path, picture, rect, text_at
from labkit.testing import LocalProgram, NodeHarness

NODES = ("n1", "n2", "n3")
WIDTH = 720


def _node(program: LocalProgram, role: str, id: str, **storage: Any) -> NodeHarness:
    peers = [peer for peer in NODES if peer != id]
    return node_harness(program, role, id, peers=peers, clients=["c1"], storage=storage)


def _log(program: LocalProgram, terms: Sequence[int]) -> tuple[Any, ...]:
    return tuple(program.namespace["LogEntry"](term, ("tea", 1)) for term in terms)


def _terms(node: NodeHarness) -> list[int]:
    return [entry.term for entry in node.observe()["log"]]


def _role(node: NodeHarness) -> str:
    return str(node.observe()["role"].value)


def _round_trip(sender: NodeHarness, receiver: NodeHarness) -> Any:
    """Deliver the sender's latest request and its reply, and return the reply."""
    (reply,) = receiver.deliver(sender.id, sender.sent_to(receiver.id))
    sender.deliver(receiver.id, reply)
    return reply


def _campaign(candidate: NodeHarness, voter: NodeHarness, term: int) -> None:
    """Let the candidate time out until it reaches `term`, and ask one voter."""
    if _role(candidate) == "leader":
        candidate.restart()
    while candidate.observe()["current_term"] < term:
        candidate.fire("election")
    _round_trip(candidate, voter)


def _replicate(leader: NodeHarness, follower: NodeHarness) -> None:
    leader.fire("heartbeat")
    while _terms(follower) != _terms(leader):
        _round_trip(leader, follower)


# -- message diagrams ------------------------------------------------------------------------------


def _entries_label(request: Any) -> str:
    if not request.entries:
        return f"heartbeat\ncommit {request.leader_commit}"
    command = request.entries[-1].command
    if isinstance(command, tuple):
        return "entries"
    return f"entry {request.prev_log_index + 1}\n{command}"


def _cluster(program: LocalProgram, role: str, nodes: Sequence[str] = NODES) -> ScriptedRun:
    return ScriptedRun(
        program,
        {"c1": "ShopClient"} | dict.fromkeys(nodes, role),
        clients="c1",
        labels={
            "Submit": "{0.command}",
            "SubmitReply": "done",
            "RequestVote": "vote?\nterm {0.term}",
            "RequestVoteReply": lambda reply: "yes" if reply.vote_granted else "no",
            "AppendEntries": _entries_label,
            "AppendEntriesReply": lambda reply: "ok" if reply.success else "no",
        },
    )


def _election(run: ScriptedRun, candidate: str, voters: str) -> bool:
    """Run one election, and return whether the candidate wins."""
    run.fire(candidate, "election")
    run.round_trip("RequestVote", "RequestVoteReply", candidate, voters)
    return _role(run.nodes[candidate]) == "leader"


def _submit(run: ScriptedRun, leader: str, command: object) -> None:
    run.invoke("c1", "submit", leader, command)
    run.deliver("Submit", "c1", leader)


def one_command(program: LocalProgram) -> Picture:
    """Follow a command from the client to the reply, with one slow follower."""
    run = _cluster(program, "DurableRaft")
    assert _election(run, "n1", "n2 n3")
    run.start_picture("c1 n1 n2 n3")
    _submit(run, "n1", "x = 1")
    run.note("n1", "1. appends")
    run.round_trip("AppendEntries", "AppendEntriesReply", "n1", "n2")
    run.note("n2", "2. stores")
    assert [run.state(id)["last_applied"] for id in NODES] == [1, 0, 0]
    run.note("n1", "3. commits\nand applies")
    run.deliver("SubmitReply", "n1", "c1")
    run.note("c1", "4. has its reply")
    run.round_trip("AppendEntries", "AppendEntriesReply", "n1", "n3")
    run.note("n3", "slow, but nobody waited")
    run.fire("n1", "heartbeat")
    run.deliver("AppendEntries", "n1", "n2 n3")
    assert [run.state(id)["last_applied"] for id in NODES] == [1, 1, 1]
    run.note("n3", "5. both apply")
    return run.picture(
        "Raft: one command, from the request to the reply",
        "The leader n1 appends the command and sends it to n2 and n3. When n2 has stored it, n1 commits it, "
        "applies it and replies. The next heartbeat tells the followers to apply it.",
    )


def _crash_after_a_commit(program: LocalProgram) -> ScriptedRun:
    run = _cluster(program, "DurableRaft")
    assert _election(run, "n1", "n2 n3")
    run.start_picture("n1 n2 n3")
    _submit(run, "n1", "x = 1")
    run.lose("AppendEntries", "n1", "n3")
    run.round_trip("AppendEntries", "AppendEntriesReply", "n1", "n2")
    assert run.state("n1")["commit_index"] == 1
    run.note("n1", "commits x = 1")
    run.crash("n1")
    return run


def failover(program: LocalProgram) -> Picture:
    """Only the follower that has the committed entry can succeed the leader."""
    run = _crash_after_a_commit(program)
    assert not _election(run, "n3", "n2")
    run.note("n2", "refuses: n3's\nlog is behind")
    assert _election(run, "n2", "n3")
    run.note("n2", "leads term 3,\nand has x = 1")
    return run.picture(
        "An election: only a node with every committed entry can win",
        "n1 commits an entry with n2, and crashes. n3 lacks the entry, so n2 denies it the vote in term 2. "
        "n2 then wins term 3 with the vote of n3.",
    )


def no_election_restriction(program: Reference) -> Picture:
    """A leader that lacks a committed entry overwrites it."""
    run = _crash_after_a_commit(program.edited("and free and self.up_to_date(request)", "and free"))
    assert _election(run, "n3", "n2")
    run.note("n2", "votes without\ncomparing logs")
    run.note("n3", "leads with\nan empty log")
    _submit(run, "n3", "x = 2")
    run.deliver("AppendEntries", "n3", "n2")
    assert [entry.command for entry in run.state("n2")["log"]] == ["x = 2"]
    run.note("n2", "overwrites the\ncommitted entry", is_violation=True)
    return run.picture(
        "Without the election restriction, a committed entry is lost",
        "n1 commits an entry with n2, and crashes. n2 votes for n3, whose log is empty. "
        "The first entry of n3 then replaces the committed entry on n2.",
    )


def figure_8(program: LocalProgram) -> Picture:
    """An entry of an earlier term reaches a majority, and is overwritten."""
    run = _cluster(program, "DurableRaft")
    assert _election(run, "n1", "n2 n3")
    run.start_picture("n1 n2 n3")
    _submit(run, "n1", "a")
    run.note("n1", "(a) leads term 1,\nappends a")
    run.crash("n1")
    assert _election(run, "n3", "n2")
    _submit(run, "n3", "b")
    run.note("n3", "(b) leads term 2,\nappends b")
    run.crash("n3")
    _return_to_power(run, "n1")
    assert (_terms(run.nodes["n2"]), run.state("n1")["commit_index"]) == ([1], 0)
    run.note("n2", "(c) a is on a majority,\nbut not committed")
    run.crash("n1")
    _return_to_power(run, "n3")
    assert _terms(run.nodes["n2"]) == [2]
    run.note("n2", "(d) b overwrites a")
    return run.picture(
        "Figure 8: an entry of an earlier term can be overwritten, even on a majority",
        "n1 appends a in term 1, and n3 appends b in term 2. n1 wins term 3 and copies a to n2. "
        "n3 still wins term 4, because its last term is higher, and replaces a with b.",
    )


def _return_to_power(run: ScriptedRun, id: str) -> None:
    """Restart a former leader, which wins the vote of n2 and copies its log there."""
    run.restart(id)
    with run.hidden():
        run.fire(id, "election")  # n2 has already voted in this term
    assert _election(run, id, "n2")
    with run.hidden():
        run.round_trip("AppendEntries", "AppendEntriesReply", id, "n2")  # the consistency check fails
    run.deliver("AppendEntries", id, "n2")
    with run.hidden():
        run.deliver("AppendEntriesReply", "n2", id)


def _competing_changes(program: LocalProgram) -> ScriptedRun:
    """Ask two successive leaders of four nodes to remove different members."""
    run = _cluster(program, "MemberRaft", (*NODES, "n4"))
    assert _election(run, "n1", "n2 n3 n4")
    run.round_trip("AppendEntries", "AppendEntriesReply", "n1", "n2 n3 n4")
    run.start_picture("n1 n3 n2 n4")
    _submit(run, "n1", ("members", "n1", "n2", "n3"))
    run.note("n1", "leads term 1, appends\nC = {n1, n2, n3}")
    run.crash("n1")
    assert _election(run, "n2", "n3 n4")
    _submit(run, "n2", ("members", "n2", "n3", "n4"))
    run.note("n2", "leads term 2, appends\nD = {n2, n3, n4}")
    run.fire("n2", "heartbeat")
    run.round_trip("AppendEntries", "AppendEntriesReply", "n2", "n4")
    run.note("n2", "commits D with n4:\na majority of D")
    run.restart("n1")
    run.fire("n1", "election")
    assert _election(run, "n1", "n3")
    return run


def membership_bug(program: Reference) -> Picture:
    """Run the bug that Ongaro reported in 2015."""
    assert _competing_changes(program).state("n2")["commit_index"] == 0
    run = _competing_changes(program.edited("return committed_in_term and ", "return "))
    assert run.state("n2")["commit_index"] == 3
    assert (_terms(run.nodes["n1"]), _terms(run.nodes["n2"])) == ([1, 1, 3], [1, 2, 2])
    run.note("n1", "wins a majority of C,\nbut lacks D", is_violation=True)
    return run.picture(
        "If a new leader changes the configuration at once, two majorities can be disjoint",
        "n1 appends a configuration without n4, and crashes. n2 wins term 2, and commits a configuration "
        "without n1 on n2 and n4. n1 restarts, and wins term 3 with n3, although it lacks that entry.",
    )


# -- roles -----------------------------------------------------------------------------------------


class Route(NamedTuple):
    """The corners of an arrow, and the position of its label."""

    points: list[tuple[int, int]]
    label: tuple[int, int]


ROLE_X = {"follower": 80, "candidate": 360, "leader": 640}
ROUTES = {
    ("down", "follower"): Route([(80, 40), (80, 80)], (80, 30)),
    ("follower", "candidate"): Route([(135, 102), (305, 102)], (220, 94)),
    ("candidate", "candidate"): Route([(335, 80), (335, 40), (385, 40), (385, 80)], (360, 30)),
    ("candidate", "leader"): Route([(415, 102), (585, 102)], (500, 94)),
    ("candidate", "follower"): Route([(360, 124), (360, 160), (105, 160), (105, 124)], (250, 178)),
    ("leader", "follower"): Route([(640, 124), (640, 205), (55, 205), (55, 124)], (360, 223)),
}


def _role_changes(program: LocalProgram) -> dict[tuple[str, str], str]:
    """Take one node through every change of role, and return the cause of each."""
    given = SimpleNamespace(**program.namespace)
    node = _node(program, "Raft", "n1")
    loses = "hears from this term's leader, or sees a higher term"
    events = [
        ("election timeout", None),
        ("election timeout: tries the next term", None),
        (loses, given.AppendEntries(2, "n2")),
        ("election timeout", None),
        (loses, given.RequestVoteReply(4, False)),
        ("election timeout", None),
        ("votes from a majority", given.RequestVoteReply(5, True)),
        ("sees a higher term", given.AppendEntriesReply(6, False)),
    ]
    causes = {("down", _role(node)): "starts or restarts"}
    for cause, message in events:
        before = _role(node)
        assert ("election" in node.timers) == (before != "leader")
        if message is None:
            node.fire("election")
        else:
            node.deliver("n2", message)
        assert causes.setdefault((before, _role(node)), cause) == cause
    return causes


def _arrow(route: Route, label: str) -> Iterator[str]:
    yield path("M" + "L".join(f"{x} {y}" for x, y in route.points), 1.4)
    yield path(arrow_head(*route.points[-2], *route.points[-1]), fill=INK)
    yield text_at(*route.label, label, "middle", font_size=13)


def roles(program: LocalProgram) -> Picture:
    """Draw the three roles and the events that change them."""
    causes = _role_changes(program)
    assert causes.keys() == ROUTES.keys()
    parts = []
    for role, x in ROLE_X.items():
        parts.append(rect(x - 55, 80, 110, 44, WASH, stroke=INK, rx=8))
        parts.append(text_at(x, 107, role, "middle", font_size=15, font_weight="bold"))
    for change, cause in causes.items():
        parts.extend(_arrow(ROUTES[change], cause))
    about = " ".join(f"From {old} to {new}: {cause}." for (old, new), cause in causes.items())
    return Picture(picture(parts, WIDTH, 238, "Raft's roles", about), about)


# -- log repair ------------------------------------------------------------------------------------


class Strip(NamedTuple):
    """One row of the picture: a log, two lines about it, and the index of the consistency check."""

    label: str
    terms: list[int]
    lines: tuple[str, str]
    checked: int | None = None


def _entry_x(index: int) -> int:
    return 85 + 30 * index


def _strip(strip: Strip, y: int) -> Iterator[str]:
    yield text_at(8, y + 20, strip.label, font_size=13)
    for index, term in enumerate(strip.terms, 1):
        yield rect(_entry_x(index), y, 30, 30, COLOURS[term - 1], fill_opacity="0.3", stroke=FAINT)
        yield text_at(_entry_x(index) + 15, y + 20, term, "middle", font_size=14)
    if strip.checked is not None:
        yield rect(_entry_x(strip.checked), y, 30, 30, "none", stroke=INK, stroke_width=3)
    for row, line in enumerate(strip.lines):
        yield text_at(372, y + 12 + 16 * row, line, font_size=12)


def _repair_step(leader: NodeHarness, follower: NodeHarness, number: int) -> Strip:
    request, before = leader.sent_to(follower.id), _terms(follower)
    next_index = dict(leader.observe()["next_index"])[follower.id]
    reply = _round_trip(leader, follower)
    if reply.success:
        outcome = f"Yes: n2 accepts, and reports match index {reply.match_index}."
    elif reply.conflict_term:
        outcome = f"No: it has term {reply.conflict_term}, which starts at index {reply.conflict_index}."
    else:
        outcome = f"No: n2 has no entries from index {reply.conflict_index} on."
    question = (
        f"Next index {next_index}. Does entry {request.prev_log_index} have term {request.prev_log_term}?"
    )
    return Strip(f"n2, request {number}", before, (question, outcome), request.prev_log_index)


def log_repair(program: LocalProgram) -> Picture:
    """Draw the next index backing up over a log that is too short and has two conflicting terms."""
    leader = _node(program, "DurableRaft", "n1", current_term=4, log=_log(program, [1, 1, 4, 4, 4, 4, 4, 4]))
    follower = _node(program, "DurableRaft", "n2", current_term=3, log=_log(program, [1, 1, 2, 2, 3, 3]))
    _campaign(leader, follower, 5)
    steps = [_repair_step(leader, follower, number) for number in (1, 2, 3, 4)]
    assert [step.checked for step in steps] == [8, 6, 4, 2]
    assert steps[0].terms == steps[-1].terms
    assert _terms(follower) == _terms(leader)
    legend = "Each box is an entry, and shows its term.", "A thick frame marks the consistency check."
    result = "n2 has replaced its conflicting entries", "with the entries of request 4."
    strips = [Strip("n1, the leader", _terms(leader), legend), *steps]
    strips.append(Strip("n2, afterwards", _terms(follower), result))
    parts = [text_at(8, 20, "index", font_size=12)]
    parts += [text_at(_entry_x(index) + 15, 20, index, "middle", font_size=12) for index in range(1, 9)]
    for row, strip in enumerate(strips):
        parts.extend(_strip(strip, 28 + 46 * row))
    about = " ".join(line for strip in strips[1:] for line in strip.lines)
    return Picture(picture(parts, WIDTH, 300, "Log repair", about), about)


# -- tables ----------------------------------------------------------------------------------------


def _logs_row(step: str, nodes: Sequence[NodeHarness]) -> list[object]:
    states = [node.observe() for node in nodes]
    logs = [" ".join(f"{entry.command}:{entry.term}" for entry in state["log"]) for state in states]
    return [step, *logs, max(state["commit_index"] for state in states)]


def _figure_8_start(program: LocalProgram) -> tuple[list[NodeHarness], list[list[object]]]:
    submit = program.namespace["Submit"]
    n1, n2, n3 = nodes = [_node(program, "DurableRaft", id) for id in NODES]
    _campaign(n1, n2, 1)
    n1.deliver("c1", submit(1, "a"))
    rows = [_logs_row("(a) n1 wins term 1 and appends a", nodes)]
    _campaign(n3, n2, 2)
    n3.deliver("c1", submit(2, "b"))
    rows.append(_logs_row("(b) n3 wins term 2 and appends b", nodes))
    _campaign(n1, n2, 3)
    _replicate(n1, n2)
    rows.append(_logs_row("(c) n1 wins term 3 and copies a to n2", nodes))
    return nodes, rows


def earlier_term(program: LocalProgram) -> str:
    """Run both endings of the paper's Figure 8."""
    (n1, n2, n3), rows = _figure_8_start(program)
    _campaign(n3, n2, 4)
    _replicate(n3, n1)
    _replicate(n3, n2)
    rows.append(_logs_row("(d) n3 wins term 4 and copies b to both", (n1, n2, n3)))

    (n1, n2, n3), _ = _figure_8_start(program)
    n1.deliver("c1", program.namespace["Submit"](3, "c"))
    _replicate(n1, n2)
    rows.append(_logs_row("(e) instead of (d), n1 appends c and copies it to n2", (n1, n2, n3)))
    for voter in (n1, n2):
        _campaign(n3, voter, 4)
    assert _role(n3) == "candidate"
    assert [row[-1] for row in rows] == [0, 0, 0, 0, 2]
    return table(["step", *NODES, "highest commit index"], rows)


def install_snapshot(program: LocalProgram) -> str:
    """Send one snapshot to followers whose logs are short, matching, conflicting and ahead."""
    given = SimpleNamespace(**program.namespace)
    snapshot = given.Snapshot(3, 2, (("tea", 3),))
    rows = []
    for terms, committed in [([1], 1), ([1, 2, 2, 2], 1), ([1, 1, 1, 1], 1), ([1, 2, 2, 2], 4)]:
        node = _node(program, "CompactingRaft", "n2", current_term=2, log=_log(program, terms))
        node.deliver("n1", given.AppendEntries(2, "n1", committed, terms[committed - 1], (), committed))
        node.deliver("n1", given.InstallSnapshot(2, "n1", snapshot))
        state = node.observe()
        outcome = "installed" if state["snapshot"] == snapshot else "ignored"
        kept = [str(index) for index, _ in enumerate(state["log"], state["snapshot"].log_first_index)]
        rows.append([" ".join(map(str, terms)), committed, outcome, ", ".join(kept) or "none"])
    assert [row[-1] for row in rows[1:3]] == ["4", "none"]
    return table(["terms in the log", "commit index", "the snapshot is", "indexes left in the log"], rows)
