"""The worked examples in the notes for lab 07."""

from __future__ import annotations

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import Operation, Simulation, System, node_harness
from labkit.figures import (
    FAINT,
    HIGHLIGHT,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    WASH,
    MarkerCode,
    MessageDiagram,
    in_columns,
    scene_of,
)
from labkit.testing import LocalProgram, Trace, lab_package

REPLICAS = ("n1", "n2", "n3")
REPLICA_ROLES = dict.fromkeys(REPLICAS, "TunableReplica")


def _outcome(operation: Operation) -> str:
    if operation.outcome != "ok":
        return "times out"
    return f"returns {operation.result}" if operation.result else "completes"


def _across_partition(program: LocalProgram, write_level: str, read_level: str) -> Simulation:
    """Run a write on the majority side and a later read on the minority side."""
    run = Simulation(program, System.of(REPLICA_ROLES, client="TunableClient", workload={"c1": [], "c3": []}))
    run.at(0, run.invoke, "c1", "write ALL", "tea", "€3")
    run.at(100, run.partition, ["n1", "n2", "c1"], ["n3", "c3"])
    run.at(200, run.invoke, "c1", f"write {write_level}", "tea", "€4")
    run.at(700, run.invoke, "c3", f"read {read_level}", "tea")
    return run.run(1_200)


def partition(program: LocalProgram) -> str:
    """Each choice of levels gives up the write, the read or freshness."""
    levels = [("ONE", "ONE"), ("LINEARIZABLE", "LINEARIZABLE"), ("ALL", "ONE")]
    rows = []
    for pair in levels:
        _, write, read = _across_partition(program, *pair).history
        rows.append([*pair, _outcome(write), _outcome(read)])
    assert [row[2:] for row in rows] == [
        ["completes", "returns €3"],
        ["completes", "times out"],
        ["times out", "returns €3"],
    ]
    return table(["write level", "read level", "write of €4", "later read at n3"], rows)


def stale_side(program: LocalProgram) -> Picture:
    """A replica that answers during a partition misses a completed write."""
    run = _across_partition(program, "QUORUM", "ONE")
    assert [_outcome(operation) for operation in run.history][1:] == ["completes", "returns €3"]
    callouts = {
        ("invoke", "c1"): "writes €4",
        ("ok", "c1"): "the write completes",
        ("invoke", "c3"): "reads",
        ("ok", "c3"): "stale read: €3",
    }
    title = "If both sides of a partition answer, a read can be stale"
    cut = next(index for index, event in enumerate(run.trace) if event.kind == "net")
    scene = scene_of(
        Trace(run.trace.nodes, run.trace.rows[cut:]),
        title,
        notes=lambda event: callouts.get((event.kind, event.node)),
        show=lambda send: (
            type(send.data).__name__ in ("Keep", "Kept") or {send.node, send.peer} == {"c3", "n3"}
        ),
    )
    columns = in_columns(scene, ("n1", "n2", "c1", "n3", "c3"))
    columns.moments[-1].marks += MarkerCode.VIOLATION
    description = "c1 writes €4 to n1 and n2. No message reaches n3, which later answers a read with €3."
    return Picture(MessageDiagram(columns).svg(), f"{title}. {description}")


def two_worlds(program: LocalProgram) -> Picture:
    """The picture of the proof from the CAP explorer's tour."""
    explorer = lab_package("07", "explorer")
    assert explorer is not None
    worlds = explorer.worlds
    return Picture(worlds.svg(), worlds.DESCRIPTION)


def session(program: LocalProgram) -> Picture:
    """A session client waits for a replica that has its write."""
    run = _store(program, {"c1": "SessionClient", **REPLICA_ROLES})
    run.invoke("c1", "write ONE", "tea", "€4")
    run.round_trip("Look", "Found", "c1", "n2")
    run.start_picture("n1 c1 n2")
    run.note("c1", "writes €4")
    run.round_trip("Keep", "Kept", "c1", "n2")
    run.note("c1", "remembers tag 2")
    read = run.invoke("c1", "read ONE", "tea")
    run.round_trip("Look", "Found", "c1", "n1")
    assert run.nodes["c1"].outcome(read) is None
    run.note("c1", "too old: waits")
    run.round_trip("Look", "Found", "c1", "n2")
    assert run.nodes["c1"].outcome(read) == ("ok", "€4")
    run.note("c1", "returns €4")
    return run.picture(
        "A session waits for a replica that has its write",
        "c1 writes €4 to n2, and then reads. It does not accept €3 from n1, and waits for €4 from n2.",
    )


def _store(program: LocalProgram, roles: dict[str, str]) -> ScriptedRun:
    """Return a run whose replicas all have the price €3."""
    disk = {"kept": (("tea", ((1, "c1"), "€3")),)}
    return ScriptedRun(program, roles, clients="c1 c3", storage=dict.fromkeys(REPLICAS, disk))
