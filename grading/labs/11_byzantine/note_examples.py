"""The worked examples in the notes for lab 11."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from grading.authoring.notes import Picture, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import Link, Simulation, System
from labkit.testing import Event, LocalProgram

REPLICAS = ("n1", "n2", "n3", "n4")
EVERYONE = " ".join(REPLICAS)


def _cluster(program: LocalProgram, role: str = "Replica", **labels: str) -> ScriptedRun:
    return ScriptedRun(
        program,
        {"c1": "Asker"} | dict.fromkeys(REPLICAS, role),
        clients="c1",
        labels={
            "Request": "request {0.text}",
            "PrePrepare": "pre-prepare\n{0.request.text} at {0.number}",
            "Prepare": "prepare",
            "Commit": "commit",
            "Reply": "reply",
            "ViewChange": lambda change: f"view-change\n{_certificate(change)}",
            "NewView": "new-view\n{0.orders[0].request.text} at {0.orders[0].number}",
            **labels,
        },
    )


def _executed(run: ScriptedRun, replicas: str) -> list[str]:
    return ["".join(request.text for request in run.state(id)["book"]) for id in replicas.split()]


def normal_case(program: LocalProgram) -> Picture:
    """Execute one request while a backup is silent."""
    run = _cluster(program)
    run.note("n4", "faulty: sends nothing")
    write = run.invoke("c1", "write", None, "x")
    run.deliver("Request", "c1", "n1")
    run.deliver("PrePrepare", "n1", "n2 n3")
    run.deliver("Prepare", "n2 n3", "n1 n2 n3")
    run.note("n3", "prepared: a quorum\nvoted for x at 1")
    run.deliver("Commit", "n1 n2 n3", "n1 n2 n3")
    run.note("n3", "committed: a quorum\nhas prepared it")
    run.deliver("Reply", "n1 n2", "c1")
    assert run.nodes["c1"].outcome(write) == ("ok", 1)
    run.note("c1", "f+1 = 2 equal replies")
    return run.picture(
        "PBFT: one request, with one of four replicas faulty",
        "The primary n1 sends a pre-prepare. n2 and n3 broadcast prepares, and all three broadcast commits "
        "and execute the request. The client accepts two equal replies. n4 is silent.",
    )


def _equivocation(program: LocalProgram, role: str) -> ScriptedRun:
    given = SimpleNamespace(**program.namespace)
    run = _cluster(
        program, role, PrePrepare="{0.request.text} comes first", Prepare="agreed", Commit="confirmed"
    )
    run.start_picture("n2 n1 n3")
    run.note("n1", "faulty")
    for number, (backup, text) in enumerate([("n2", "x"), ("n3", "y")], 1):
        request = given.asked("c1", number, text)
        run.send("n1", backup, given.PrePrepare(0, 1, request))
        run.round_trip("PrePrepare", "Prepare", "n1", backup)
        run.send("n1", backup, given.Commit(0, 1, given.digest(request)))
        run.deliver("Commit", "n1", backup)
    return run


def equivocation(program: LocalProgram) -> Picture:
    """Quorums of two let a faulty primary split two correct replicas."""
    assert _executed(_equivocation(program, "Replica"), "n2 n3") == ["", ""]
    run = _equivocation(program, "Gullible")
    assert _executed(run, "n2 n3") == ["x", "y"]
    run.note("n2", "votes of n1 and n2:\nexecutes x first")
    run.note("n3", "votes of n1 and n3:\nexecutes y first", is_violation=True)
    return run.picture(
        "If two votes are enough, one faulty replica can split the others",
        "The faulty n1 proposes and votes for x when it talks to n2, and for y when it talks to n3. "
        "Each counts two votes, so they execute different requests at position 1.",
    )


def new_view(program: LocalProgram) -> Picture:
    """Carry a request that only the old primary has executed into view 1."""
    run = _cluster(program)
    run.invoke("c1", "write", None, "x")
    run.fire("c1")
    run.deliver("Request", "c1", EVERYONE)
    run.deliver("PrePrepare", "n1", "n3 n4")
    run.deliver("Prepare", "n3 n4", "n1 n3 n4")
    run.start_picture(EVERYONE)
    run.note("n4", "n3 and n4 have\nprepared x at 1")
    run.deliver("Commit", "n3 n4", "n1")
    assert _executed(run, EVERYONE) == ["x", "", "", ""]
    run.note("n1", "executes x at 1")
    run.crash("n1")
    run.fire("n2 n3 n4", "patience")
    run.deliver("ViewChange", "n3 n4", "n2")
    run.note("n2", "the new primary must\npropose x at 1")
    run.deliver("NewView", "n2", "n3 n4")
    run.note("n4", "each checks\nthe proposal")
    run.deliver("Prepare", "n3 n4", "n2 n3 n4")
    run.deliver("Commit", "n2 n3 n4", "n2 n3 n4")
    assert _executed(run, EVERYONE) == ["x"] * 4
    run.note("n2", "all execute x at 1")
    return run.picture(
        "A view change carries a prepared request into the next view",
        "Only n1 executes x, and it then fails. The others time out. n3 and n4 report their certificates to "
        "n2, which proposes x at the same sequence number. All three prepare, commit and execute it.",
    )


def view_change(program: LocalProgram) -> str:
    """Follow one sequence number through three views, in which two requests get certificates."""
    run = _start(program, c1="x", c2="y")
    run.drop(_is_lost)
    rows = []
    for view, end_ms in enumerate((100, 500, 900)):
        run.run(end_ms)
        commits = [send for send in _sends(run, "Commit") if send.data.view == view]
        proposal = dict(run.observe(REPLICAS[view])["orders"])[1]
        executed = ", ".join(id for id in REPLICAS if proposal in run.observe(id)["book"])
        rows.append((view, _reports(run, view), proposal.text, _senders(commits), executed or "nobody"))
    assert rows[0][2:] == ("x", "n1", "nobody")
    assert rows[1][2:] == ("y", "n2, n3, n4", "n2")
    assert rows[2][1:3] == ("n1: x from view 0; n3: y from view 1; n4: y from view 1", "y")
    return table(("view", "certificates reported", "proposal", "prepared by", "executed so far by"), rows)


def _is_lost(source: str, destination: str, message: Any) -> bool:
    match type(message).__name__, getattr(message, "view", None):
        case "Request", _ if message.text == "x":
            return destination != "n1"
        case "Request", _:
            return destination == "n1"
        case "Prepare", 0:
            return destination != "n1"
        case "Commit", 1:
            return destination != "n2"
        case _, 1:
            return "n1" in (source, destination)
    return False


def _reports(run: Simulation, view: int) -> str:
    """Describe the view-change messages with which `view` started."""
    if view == 0:
        return "(first view)"
    new_view = next(send.data for send in _sends(run, "NewView") if send.data.view == view)
    return "; ".join(f"{sender}: {_certificate(change)}" for sender, change in new_view.changes)


def _certificate(change: Any) -> str:
    if not change.prepared:
        return "none"
    (certificate,) = change.prepared
    return f"{certificate.request.text} from view {certificate.view}"


def _start(program: LocalProgram, **requests: str) -> Simulation:
    workload = {client: [("write", None, text)] for client, text in requests.items()}
    system = System.of(dict.fromkeys(REPLICAS, "Replica"), client="Asker", workload=workload)
    return Simulation(program, system, link=Link(delay_ms=(5, 5)))


def _sends(run: Simulation, kind: str) -> list[Event]:
    return [send for send in run.trace.of_kind("send") if type(send.data).__name__ == kind]


def _senders(sends: list[Event]) -> str:
    return ", ".join(sorted({send.node for send in sends}))
