"""Navigating a run, branching from it, and rerunning it on different code."""

import json
import random

import pytest

from labkit import Node, Simulation, System, debug, simulate
from labkit.debugger.recording import record
from labkit.debugger.session import Session
from labkit.debugger.steps import DebuggerError
from labkit.debugger.view import ViewState
from labkit.nodes.trace import Trace
from labkit.support.state.declaration import Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.text import text
from labkit.support.state.values import snapshot
from tests.testkit.cluster_programs import Beat
from tests.testkit.cluster_runs import heard, make, wait
from tests.testkit.debugged import Ask, DurableVoter, Voter, election, faulty_run


def test_the_debugger_opens_at_the_violation_and_navigates_back_to_the_cause(capsys):
    run = election()
    capsys.readouterr()
    debugger = debug(run)
    assert capsys.readouterr().out == ""
    assert debugger.step.number == 10
    assert "Violation at step 10: leader is n1 according to n1, but n2" in repr(debugger)
    assert debugger.to_send().step.title() == "n3 receives Ask() from n2"
    assert debugger.last_change("n3", "voted_for").step.title() == "n3 restarts"
    assert list(map(str, debugger.step.changes)) == ["voted_for: 'n1' → None"]
    assert debugger.back("fault").step.number == "6a"
    assert debugger.state("n3") == {}
    assert debugger.state("n3", 6)["voted_for"] == "n1"
    assert debugger.back("n3").to_delivery(2).step.number == 6
    assert debugger.prints == [(5, "n3", "voting for n1"), (9, "n3", "voting for n2")]


def test_search_finds_messages_changes_and_output_but_not_partial_numbers():
    debugger = debug(faulty_run(1, writes=20, until_ms=900))
    found = debugger.search("C1-1")
    assert found
    assert all("'c1-1'" in step.full_text for step in found)
    assert debugger.search("c1-10")
    assert [step.number for step in debug(election()).search("voting")] == [5, 9]


def test_a_step_is_accepted_as_a_step_number_and_errors_list_the_attributes_of_a_crashed_node():
    debugger = debug(election())
    assert debugger.state("n3", debugger.search("voting")[0])["voted_for"] == "n1"
    with pytest.raises(DebuggerError, match=r"it has .*voted_for"):
        debugger.goto("6a").last_change("n3", "vote")


def test_keys_without_a_usable_repr_neither_raise_nor_prevent_branches():
    class Plain:
        pass

    class NoRepr:
        def __repr__(self):
            raise RuntimeError

    class Keyed(Voter):
        def on_start(self):
            super().on_start()
            self.odd = {Plain(): 1, NoRepr(): {Plain(), NoRepr()}}

    debugger = debug(election(Keyed, crash=False))
    assert "{<Plain>: 1, <NoRepr: repr raised RuntimeError>: " in repr(debugger)
    assert debugger.goto(6).crash("n3").restart("n3").run().violation


def test_last_change_follows_one_entry():
    debugger = debug(faulty_run(2))
    for step in debugger.changes("n1", "data", "k1"):
        assert (step.before.attributes or {"data": {}})["data"].get("k1") != step.after.attributes[
            "data"
        ].get("k1")
    assert 0 < len(debugger.changes("n1", "data", "k1")) < len(debugger.changes("n1", "data"))
    assert debugger.last_change("n1", "count", storage=True).step.storage_changes


def test_a_branch_checks_invariants_and_gives_a_line_that_replays_it():
    run = election(crash=False)
    debugger = debug(run)
    assert debugger.violation is None
    debugger.goto(6).crash("n3").restart("n3").run()
    assert debugger.violation.rule == "there is one leader"
    assert debugger.line == "debug(run).goto(6).crash('n3').restart('n3').run(100)"
    with pytest.raises(DebuggerError, match="already violated"):
        debugger.crash("n1")
    assert debugger.back().drop(4).violation is None
    assert debugger.original().step.number == 6
    assert debugger.trace.rows[-1] == run.trace.rows[-1]


def test_firing_a_timer_advances_the_clock():
    debugger = debug(election()).goto(3).fire("n2", "campaign")
    assert debugger.step.time_ms == 50
    assert debugger.deliver(1).deliver(2).state("n2")["is_leader"]


@pytest.mark.parametrize(
    ("action", "message"),
    [
        (lambda d: d.goto(99), "there is no step 99; this run has steps 1 to 10"),
        (lambda d: d.state("n9"), "there is no node 'n9'"),
        (lambda d: d.forward("faults"), "cannot move to 'faults'"),
        (lambda d: d.forward(), "there is no step after step 10"),
        (lambda d: d.last_change("n3", "vote"), "n3 has no attribute 'vote'; it has voted_for, is_leader"),
        (lambda d: d.search(" "), "empty"),
        (lambda d: d.goto(4).to_send(), "not the delivery"),
        (lambda d: d.goto(1).crash("n1"), "n2 has not booted yet"),
        (lambda d: d.goto(4).deliver(2), "no message #2 has been sent yet"),
        (lambda d: d.goto(5).drop(1), "no longer in flight"),
        (lambda d: d.goto(4).crash("n3").deliver(1), "n3 is down at this step; restart it first"),
        (lambda d: d.goto(4).fire("n1", "campaign"), "pending timers: none"),
        (lambda d: d.goto(4).crash("n3", "burnt"), "disk='burnt' is not valid"),
        (lambda d: d.goto(4).run(0), "cannot run 0 steps"),
        (lambda d: d.goto(4).heal(), "no link is cut"),
    ],
)
def test_an_impossible_request_is_explained(action, message):
    with pytest.raises(DebuggerError, match=message):
        action(debug(election()))


def test_a_fifo_link_keeps_its_order_on_a_branch():
    class Twice(Node):
        def on_start(self):
            self.broadcast(Ask())
            self.broadcast(Ask())

    debugger = debug(simulate(Twice, 2, fifo=True, until_ms=0))
    with pytest.raises(DebuggerError, match="deliver or drop message #1 first"):
        debugger.deliver(2)
    assert [sent.id for sent in debugger.crash("n2").in_flight] == []


def test_rerun_shows_the_first_step_that_differs():
    fixed = debug(election()).rerun(DurableVoter)
    assert fixed.step.number == 5
    assert fixed.difference.before == []
    assert fixed.difference.after == ["storage voted_for = 'n1'", "saves voted_for"]
    assert fixed.violation is None
    assert fixed.state("n3", 9)["voted_for"] == "n1"


def test_code_that_changed_after_the_run_is_never_shown_as_that_run(monkeypatch):
    run = election()
    opened_before = debug(run)
    monkeypatch.setattr(Voter, "vote", lambda _node, _candidate: None)
    assert opened_before.state("n3", 5)["voted_for"] == "n1"
    with pytest.raises(DebuggerError, match="has changed since this run"):
        opened_before.goto(6).crash("n1")
    assert opened_before.rerun().difference.before == ["voted_for: None → 'n1'"]
    assert "different state" in debug(run).notes[0]


def test_a_nondeterministic_run_is_read_only():
    class Unpredictable(Node):
        def on_start(self):
            self.storage.save(number=random.random())

    run = simulate(Unpredictable, 1)
    debugger = debug(run)
    assert debugger.storage("n1") == run.trace[1].data
    with pytest.raises(DebuggerError, match="Step 1 behaves differently"):
        debugger.state("n1")


def test_a_trace_with_interleaved_nodes_opens_read_only():
    rows = [
        (0, "start", "n1", None, None, 1), (1, "start", "n2", None, None, 1),
        (2, "send", "n1", "n2", Ask(), 1), (3, "send", "n2", "n1", Ask(), 1),
        (4, "deliver", "n1", "n2", Ask(), 1), (5, "save", "n1", None, {"x": 1}, 0),
    ]  # fmt: skip
    debugger = debug(Trace(("n1", "n2"), rows))
    assert (debugger.storage("n1"), debugger.options()) == ({"x": 1}, [])
    assert debugger.to_send().step.node == "n2"
    with pytest.raises(DebuggerError, match="read-only"):
        debugger.crash("n1")


def test_unsupported_sources_are_rejected():
    with pytest.raises(TypeError, match="cannot debug a float"):
        debug(9.1)
    with pytest.raises(DebuggerError, match="no steps yet"):
        debug(Simulation(Voter, System.of(3, "Voter")))


def test_snapshots_survive_cycles_and_do_not_follow_later_changes():
    class Cell:
        __slots__ = ("next",)

    cell, loop = Cell(), [1]
    cell.next = cell
    loop.append(loop)
    state = {"cell": cell, "loop": loop, "table": {"a": [1]}, "call": len, "flag": 1}
    first = snapshot(state)
    state["table"]["a"].append(2)
    assert list(map(str, differences(Snapshot(first), Snapshot(snapshot(state, first))))) == [
        "table['a']: added 2"
    ]
    assert text(first["cell"]) == "Cell(next=…)"


def test_the_view_follows_commands_and_ignores_links_of_an_outdated_page():
    debugger = debug(election())
    view = ViewState(lambda: debugger)
    assert not view.look()["isOpen"]
    view.apply({"name": "open"})
    page = json.loads(json.dumps(view.look()))
    click = {"name": "link", "value": page["nodes"][2]["state"][0]["history"], "serial": page["serial"]}
    view.apply(click)
    assert view.look()["number"] == "9"
    view.apply(click)
    assert view.look()["number"] == "9"
    view.apply({"name": "search", "value": "voting"})
    assert [row[1] for row in view.look()["list"]["rows"]] == ["5", "9"]
    view.apply({"name": "move", "value": -1})
    assert view.look()["notice"] == "there is no match before step 5"
    assert debugger.step.number == 10


def test_the_view_draws_every_kind_of_step():
    debugger = debug(faulty_run(5, until_ms=150))
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    for position in [*debugger.stops("fault"), *debugger.stops("loss")[:5], 0]:
        view.apply({"name": "position", "value": position})
        page = json.loads(json.dumps(view.look()))
        assert (page["number"], page["notice"]) == (str(debugger.steps[position].number), "")


@pytest.mark.slow
def test_a_real_cluster_opens_read_only():
    with make(Beat) as cluster:
        cluster.crash("n1")
        cluster.restart("n1")
        wait(cluster, heard(cluster, "n1"))
        debugger = debug(cluster)
    assert [step.title() for step in debugger.faults] == ["n1 crashes", "n1 restarts"]
    delivery = debugger.goto(debugger.search("n1 receives")[-1]).step.event
    assert delivery.data in [sent.data for sent in debugger.to_send().step.sent]
    assert debugger.step.node == "n2"
    assert "read-only" in repr(debugger)
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    assert not view.look()["canBranch"]


def test_the_debugger_vouches_only_for_invariants_that_it_checked():
    assert debug(election(DurableVoter)).verdict == "No invariant is violated on this run."
    assert debug(election().trace).verdict == "The debugger checked no invariant on this run."


@pytest.mark.parametrize(
    ("judge", "verdict"),
    [
        (lambda _run: None, "No invariant is violated on this branch."),
        (lambda run: run.history.operations[0], "The debugger checked no invariant on this branch."),
    ],
)
def test_a_judge_that_raises_has_checked_nothing(judge, verdict):
    class Idle(Node):
        pass

    assert Session(record(simulate(Idle, until_ms=10), judge)).crash("n1").verdict == verdict
