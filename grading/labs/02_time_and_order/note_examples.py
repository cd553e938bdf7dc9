"""The worked examples in the notes for lab 02."""

from __future__ import annotations

from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import Simulation, System, node_harness
from labkit.figures import (
    FAINT,
    HIGHLIGHT,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    WASH,
    arrow_head,
    circle,
    heading,
    line,
    path,
    picture,
    text_at,
)
from labkit.testing import LocalProgram, NodeHarness


def clocks(program: Reference) -> Picture:
    """A Lamport clock and a vector clock timestamp the same events."""
    always_sends = program.edited("self.random.random() < 0.35", "False")
    lamport, vector = (
        ScriptedRun(always_sends, {"n1": role, "n2": role}, labels={"Letter": ""})
        for role in ("LamportClerk", "VectorClerk")
    )
    # Each event has a name, a node, and the sender of the message that it receives, if any.
    events = [("a", "n1", ""), ("b", "n2", "n1"), ("c", "n1", ""), ("d", "n2", ""), ("e", "n2", "n1")]
    times, vectors = {}, {}
    for name, id, sender in [*events, ("f", "n1", "n2")]:
        for run in (lamport, vector):
            if sender:
                run.deliver("Letter", sender, id)
            else:
                run.fire(id, "next", has_icon=False)
        times[name] = lamport.nodes[id].attributes()["time"]
        vectors[name] = vector.nodes[id].attributes()["vector"]
        vector.note(id, f"{name}: {times[name]}\n{vectors[name]}")
    assert times["c"] < times["d"]
    assert program.call("compare", vectors["c"], vectors["d"]).name == "CONCURRENT"
    stamps = "; ".join(f"{name} has {times[name]} and {vectors[name]}" for name in times)
    return vector.picture(
        "Six events, each with its Lamport timestamp and its vector",
        f"n1 has a, c and f, and n2 has b, d and e. Messages go from a to b, c to e and d to f. {stamps}.",
    )


def hybrid_clock(program: LocalProgram) -> str:
    """A message arrives before it was sent, according to the physical clocks."""
    run = Simulation(program, System.of(2, "HybridClerk"), seed=1)
    run.set_clock("n1", skew_ms=40)
    events = program.namespace["events_of"](run.run(100))[:6]
    rows = [(_event(node, entry), entry.wall, entry.stamp) for _, node, entry in events]
    return table(["event", "physical (ms)", "hybrid"], rows)


def causal_broadcast(program: LocalProgram) -> Picture:
    """An answer overtakes its question."""
    roles = dict.fromkeys(("n1", "n2", "n3"), "CausalForum")
    run = ScriptedRun(program, roles, labels={"Post": "{0.text}\n{0.clock}"})
    for author, text, reader in ("n1", "question", "n2"), ("n2", "answer", "n3"):
        run.nodes[author].timers[text] = (0, 0)  # a forum broadcasts the name of its timer
        run.fire(author, text, has_icon=False)
        run.deliver("Post", author, reader)
    assert run.state("n3")["feed"] == ()
    run.note("n3", f"D = {run.state('n3')['count']}:\nholds it back")
    run.wait(width=1.5)
    run.deliver("Post", "n1", "n3")
    assert run.state("n3")["feed"] == ("question", "answer")
    run.note("n3", "delivers the question,\nthen the answer")
    return run.picture(
        "An answer that overtakes its question waits for it",
        "n2 answers the question of n1. n3 receives the answer first, and delivers it after the question.",
    )


def total_order(program: LocalProgram) -> str:
    """Requests arrive in a different order from that of their timestamps."""
    n1, n2, n3 = _group(program, "TotalForum", 3)
    a = _broadcast(n1, "a")
    b = _broadcast(n1, "b")
    c = _broadcast(n3, "c")
    n3.deliver("n1", a)
    arrivals = [
        ("request a", "n1", a),
        ("request b", "n1", b),
        ("request c", "n3", c),
        ("acknowledgement of a", "n3", n3.sent_to("n2")),
    ]
    rows = []
    for name, sender, message in arrivals:
        n2.deliver(sender, message)
        state = n2.observe()
        latest = dict(state["heard"])
        rows.append((name, f"({message.time}, {sender})", latest["n1"], latest["n3"], _listed(state["feed"])))
    assert n2.observe()["feed"] == ("a", "c", "b")
    return table(["arrives", "timestamp", "latest from n1", "latest from n3", "delivered so far"], rows)


def cuts(_program: LocalProgram) -> Picture:
    """Two cuts cross the same message, in opposite directions."""
    title = "A cut divides each node's events into past (shaded) and future"
    description = "A consistent cut may contain a send without its receipt, but not the reverse."
    parts = [
        heading(title, 760),
        *_cut(40, 190, 110, INK, "Consistent: the message is in flight"),
        *_cut(420, 50, 250, VIOLATION, "Inconsistent: received, but not yet sent"),
    ]
    return Picture(picture(parts, 760, 210, title, description), f"{title}. {description}")


def _cut(left: int, top_width: int, bottom_width: int, colour: str, caption: str) -> list[str]:
    """Draw a message from n1 to n2, and a cut that contains the given lengths of their lines."""
    edge = f"M{left + top_width} 40V80L{left + bottom_width} 130V170"
    parts = [path(f"{edge}H{left}V40Z", 0, fill=HIGHLIGHT)]
    for id, event, x, y, label_y in ("n1", "send", 100, 70, 58), ("n2", "receipt", 200, 140, 160):
        parts += [
            text_at(left - 8, y + 4, id, "end", font_size=13, font_weight="bold"),
            line(left, y, left + 310, y, FAINT),
            circle(left + x, y, 3),
            text_at(left + x, label_y, event, "middle", font_size=13),
        ]
    arrow = (left + 100, 70, left + 197, 138)
    return [
        *parts,
        line(*arrow, INK, 1.6),
        path(arrow_head(*arrow), 0, fill=INK),
        path(edge, 2, stroke=colour, stroke_dasharray="6 4"),
        text_at(left, 194, caption, fill=colour, font_size=13),
    ]


def snapshot(program: LocalProgram) -> Picture:
    """A transfer and a marker pass each other."""
    labels = {"Transfer": "€{0.amount}", "Marker": "marker"}
    run = ScriptedRun(program, {"n1": "Bank", "n2": "Bank"}, labels=labels)
    run.fire("n1", "snapshot", has_icon=False)
    n1_records = run.column
    run.note("n1", f"records €{run.state('n1')['recorded']}")
    run.fire("n2", "pay 1", has_icon=False)
    run.deliver("Marker", "n1", "n2")
    n2_records = run.column
    run.note("n2", f"records €{run.state('n2')['recorded']}")
    run.deliver("Transfer", "n2", "n1")
    (in_flight,) = dict(run.state("n1")["channels"])["n2"]
    run.note("n1", f"records €{in_flight}\nas in flight")
    run.deliver("Marker", "n2", "n1")
    run.note("n1", "finished")
    assert run.state("n1")["recorded"] + run.state("n2")["recorded"] + in_flight == 200
    assert not run.state("n1")["open"]
    title = "A transfer that crosses the cut is recorded as the channel's state"
    description = (
        "n2 sends money before it records its balance. It reaches n1 after n1 has recorded, "
        "but ahead of the marker of n2."
    )
    diagram = run.diagram(title)
    geometry = diagram.geometry
    top, bottom = geometry.y(0), geometry.y(1)
    x1, x2 = geometry.x(n1_records), geometry.x(n2_records)
    # The cut bends below the first marker, which n1 sends after it has recorded its balance.
    edge = f"M{x1:.0f} {top - 10}V{top + 50}L{x2:.0f} {bottom}v10"
    cut = [
        path(f"{edge}H{geometry.left:.0f}V{top - 10}Z", 0, fill=NODE_COLOURS[1], fill_opacity=0.15),
        path(edge, 2, stroke=INK, stroke_dasharray="6 4"),
        text_at(geometry.left + 6, bottom - 24, "before the cut", font_size=13, font_weight="bold"),
    ]
    return Picture(diagram.svg().replace("</svg>", "".join(cut) + "</svg>"), f"{title}. {description}")


def _event(node: str, entry: Any) -> str:
    if entry.kind == "works":
        return f"{node} has a local event"
    if entry.kind == "sends":
        return f"{node} sends its message {entry.number}"
    return f"{node} receives {entry.writer}'s message {entry.number}"


def _group(program: LocalProgram, role: str, size: int) -> list[NodeHarness]:
    ids = [f"n{number}" for number in range(1, size + 1)]
    return [node_harness(program, role, id, peers=sorted(set(ids) - {id})) for id in ids]


def _broadcast(node: NodeHarness, text: str) -> Any:
    """Make a forum broadcast `text`, which it takes from a timer's name, and return the message."""
    node.timers[text] = (0, 0)
    return node.fire(text)[0]


def _listed(items: list[str]) -> str:
    return ", ".join(items) or "nothing"
