"""The worked examples in the notes for lab 04."""

from __future__ import annotations

import runpy
from pathlib import Path
from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import Link, Simulation, System, node_harness
from labkit.figures import FAINT, HIGHLIGHT, INK, NODE_COLOURS, PAPER, VIOLATION, WASH
from labkit.testing import LocalProgram, NodeHarness

SMALL_HISTORIES = Path(__file__).parents[3] / "labs" / "04_primary_backup" / "small_histories.py"


def overlapping_write(_program: LocalProgram) -> Picture:
    """Two reads see a write take effect."""
    return _picture(
        "OVERLAPPING_WRITE", "Linearizable", "during Ann's write of 1, Bob reads 0 and then Cy reads 1"
    )


def stale_read(_program: LocalProgram) -> Picture:
    """A read misses a completed write."""
    return _picture("STALE_READ", "Not linearizable", "Cy reads 0 after Ann's write of 1 has completed")


def inversion(_program: LocalProgram) -> Picture:
    """A read returns an older value than an earlier read."""
    return _picture(
        "INVERSION", "Not linearizable", "during Ann's write of 1, Bob reads 1 and then Cy reads 0"
    )


def overlapping_reads(_program: LocalProgram) -> Picture:
    """Concurrent reads may take effect in either order."""
    return _picture(
        "OVERLAPPING_READS", "Linearizable", "during Ann's write of 1, Bob reads 1 while Cy reads 0"
    )


def views(program: LocalProgram) -> str:
    """Two primaries crash in turn."""
    system = System.of(program.namespace["members"]("Store", 3))
    run = Simulation(program, system, link=Link(delay_ms=(5, 5)))
    run.at(300, run.crash, "n1").at(800, run.crash, "n2").run(1_200)
    saves = run.trace.of_kind("save")
    acknowledged_ms = {
        save.data["acknowledged"]: (save.time_us or 0) // 1_000
        for save in saves
        if "acknowledged" in save.data
    }
    installed_ms = {save.data["view"]: (save.time_us or 0) // 1_000 for save in saves if "view" in save.data}
    rows = []
    for view, time_ms in installed_ms.items():
        backup = view.backup[0] if view.backup else "none"
        rows.append(
            (view.number, view.primary[0], backup, time_ms, acknowledged_ms.get(view.number, "never"))
        )
    assert [view.primary[0] for view in installed_ms] == ["n1", "n1", "n2", "n3"]
    assert {2, 3} <= acknowledged_ms.keys()
    return table(["view", "primary", "backup", "installed at (ms)", "acknowledged at (ms)"], rows)


def fencing(program: LocalProgram) -> Picture:
    """A deposed primary cannot complete a read."""
    run = _read_at_deposed_primary(program)
    run.deliver("Forward", "n1", "n2")
    assert not run.nodes["n2"].effects
    assert len(run.nodes["n1"].all_sent_to("c1")) == 1
    run.note("n2", "old view:\nignores it")
    return run.picture(
        "A replicated write, a failover, and a read that is fenced off",
        "n1 replies to a put of a after n2 has confirmed it. n2 becomes the primary and stores b. "
        "n1 forwards a get in the old view, and n2 ignores it.",
    )


def local_read(program: Reference) -> Picture:
    """A deposed primary that does not forward reads returns a stale value."""
    forward = "    index = self.executed + len(self.waiting) + 1\n"
    answer = '    if request.f == "get":\n        return self.send(source, self.execute(request))\n'
    run = _read_at_deposed_primary(program.edited(forward, answer + forward))
    run.note("n1", "reads its\nown copy")
    (reply,) = run.deliver("Reply", "n1", "c1")
    assert reply.result == "a"
    run.note("c1", "stale read", is_violation=True)
    return run.picture(
        "If reads are not forwarded, a deposed primary returns stale data",
        "n2 has become the primary and stored b, but n1 answers a later get with a.",
    )


def _read_at_deposed_primary(program: LocalProgram) -> ScriptedRun:
    """Write a in view 2 and b in view 3, and then send a read to the primary of view 2."""
    run = ScriptedRun(
        program,
        {"c1": "StoreClient", "n1": "Store", "n2": "Store", "c2": "StoreClient", "vs": "ViewService"},
        clients="c1 c2",
        labels={
            "Request": lambda request: f"{request.f} {request.value or ''}".strip(),
            "Reply": lambda reply: reply.result or "ok",
            "Forward": "forward\nview {0.view}",
            "ForwardReply": "confirm",
        },
    )

    def announce(ids: str, *view: Any) -> None:
        run.send("vs", ids, program.call("ViewReply", program.call("View", *view)))
        run.deliver("ViewReply", "vs", ids)

    announce("n1 n2 c1", 2, ("n1", 1), ("n2", 1))
    run.round_trip("State", "StateReply", "n1", "n2")
    run.start_picture("c1 n1 n2 c2")
    run.invoke("c1", "put", "x", "a")
    run.deliver("Request", "c1", "n1")
    run.round_trip("Forward", "ForwardReply", "n1", "n2")
    run.deliver("Reply", "n1", "c1")
    announce("n2 c2", 3, ("n2", 1), None)
    run.note("n2", "becomes primary\nin view 3")
    run.invoke("c2", "put", "x", "b")
    run.round_trip("Request", "Reply", "c2", "n2")
    run.invoke("c1", "get", "x")
    run.deliver("Request", "c1", "n1")
    return run


def _picture(name: str, verdict: str, description: str) -> Picture:
    histories = runpy.run_path(str(SMALL_HISTORIES))
    figure = histories["draw"](histories[name])
    assert figure.title == verdict
    points_ms = [point_ms for _, point_ms in sorted(figure.points.values())]
    assert points_ms == sorted(points_ms)
    assert all(call.start_ms < call.point_ms < call.end_ms for call in histories[name] if call.point_ms)
    return Picture(figure.svg(), f"{verdict}: {description}")
