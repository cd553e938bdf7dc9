"""A violated invariant marks the values that conflict, and names the steps that set them."""

import json
from dataclasses import replace

import pytest

from labkit import Node, Simulation, System, Violation, debug, expect, scenarios, simulate, walks
from labkit.debugger.view import ViewState
from labkit.figures.replicas import tables_html
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.support.state.conflicts import Mark, Moment, evidence_for
from labkit.support.state.declaration import Show, Snapshot
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import titled_comparison
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check


class Usurper(Node):
    """n1 leads from the start. n2 takes over after 10 ms, and commits another entry."""

    def on_start(self):
        self.role, self.log, self.heard = "follower", [], list(self.peers)
        if self.id == "n1":
            self.role, self.log = "leader", ["a"]
        elif self.id == "n2":
            self.set_timer("take over", 10)

    def on_timer(self, name):
        self.role, self.log = "leader", ["b"]

    def __display__(self, show):
        show.log("log", commit_index=len(self.log), facts=["entry"])
        show.field("role")
        show.leads(self.role == "leader")


class Committer(Usurper):
    def facts(self):
        return [(("entry", index), entry) for index, entry in enumerate(self.log, 1)]


def two_leaders(run):
    marks = [Mark(id, "role") for id in run.system.node_ids if run.observe(id)["role"] == "leader"]
    return Violation("one leader", "two nodes lead", about=tuple(marks)) if marks[1:] else None


def failure(role, check) -> Counterexample:
    system = System.of(3, role.__name__)
    verdict = run_check(Check("1.1", "title", lambda program: check(program, system)), LocalProgram.of(role))
    return verdict.counterexample


def conflicts(found) -> list[tuple[str, str]]:
    rows = (row for table in found.tables for row in table.rows)
    return [(label, cell.text) for label, cells in rows for cell in cells if cell.is_conflict]


def test_a_judge_marks_two_leaders_and_nothing_else():
    found = failure(Usurper, lambda program, system: walks(program, system, count=5, judge=two_leaders))
    assert conflicts(found.replicas) == [("n1", "leader"), ("n2", "leader")]
    assert [(one.when, one.text) for one in found.replicas.origins] == [
        ("at boot", "n1 set role = leader"),
        ("step 1", "n2 set role = leader"),
    ]
    assert tables_html(found.replicas.essentials()).count("lk-conflict") == 2
    assert "!leader" in found.replicas.essentials().text(brief=True)
    assert found.replicas.others().field_names == ["heard"]


def test_leaders_and_origins_are_stored_but_do_not_change_the_name():
    found = failure(Committer, lambda program, system: walks(program, system, count=5))
    loaded = Counterexample.from_encoded(json.loads(json.dumps(found.encoded())), {})
    assert (loaded.steps[0].leaders_before, loaded.steps[0].leaders_after) == (("n1",), ("n1", "n2"))
    assert list(loaded.replicas.origins) == list(found.replicas.origins)
    assert conflicts(loaded.replicas) == [("n1", "a"), ("n2", "b")]
    bare = tuple(replace(step, leaders_before=(), leaders_after=()) for step in found.steps)
    assert replace(found, steps=bare, replicas=None).name == found.name


def test_a_scenario_can_mark_a_missing_entry():
    def play(run):
        run.run(20)
        expect(False, "n3 lacks entry 1", about=[Mark("n2", "log", 1), Mark("n3", "log", 1)])

    found = failure(Usurper, lambda program, system: scenarios(program, system, play, runs=1))
    assert conflicts(found.replicas) == [("n2", "b"), ("n3", "(missing)")]
    (origin,) = found.replicas.origins
    (step,) = (one for place, one in enumerate(found.steps, start=1) if (one.number or place) == origin.step)
    assert (step.step.data, step.leaders_after) == ("take over", ("n1", "n2"))


def logged(*entries) -> Snapshot:
    show = Show()
    show.log("log", facts=["entry"])
    return Snapshot({"log": entries}, show.display())


@pytest.mark.parametrize(
    ("stated", "final", "marked"),
    [("a", "a", [("n1", "a"), ("n2", "b")]), ("a", "c", [("n2", "b")]), ("b", "b", [])],
    ids=["kept", "overwritten", "equal"],
)
def test_an_entry_is_marked_only_while_it_holds_a_conflicting_value(stated, final, marked):
    moments = [
        Moment(1, 0, "n1", logged(stated)),
        Moment(2, 5, "n1", logged(final)),
        Moment(3, 9, "n2", logged("b")),
    ]
    marks = [Mark(id, key=1, row=row, claim=id, fact="entry") for id, row in (("n1", 1), ("n2", 9))]
    replicas = {one.node: Replica.of(one.state, {}) for one in moments}
    found = titled_comparison("", replicas, evidence=evidence_for(marks, moments))
    assert conflicts(found) == marked
    assert [one.step for one in found.origins] == [1, 3]


def test_the_debugger_offers_the_origins_and_marks_nothing_before_the_violation():
    debugger = debug(Simulation(Committer, System.of(3, "Committer")).run(20))
    first, second = debugger.origins
    assert (first.text, second.text) == ("entry 1 is a according to n1", "entry 1 is b according to n2")
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    page = view.look()
    assert json.dumps(page["replicas"]).count("lk-conflict") == 2
    assert "log[1] = 'b'" in page["step"]["changes"]
    view.apply({"name": "position", "value": page["origins"][0][2]})
    assert view.debugger.step is debugger.goto(first).step
    assert "lk-conflict" not in json.dumps(view.look()["replicas"])


def test_a_simulation_records_who_leads_until_it_crashes():
    trace = simulate(Usurper, 3, until_ms=30, script=lambda run: run.at(20, run.crash, "n1")).trace
    changes = [(trace[row].kind, node, leads) for row, node, leads in trace.leadership]
    assert changes == [("start", "n1", True), ("timer", "n2", True), ("crash", "n1", False)]
