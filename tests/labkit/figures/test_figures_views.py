"""The interactive views' logic, run in Node.js: causality, search, states and the time axis."""

import json
import re
import shutil
import subprocess
from itertools import combinations
from typing import Any

import pytest

from labkit.figures import charts, history_figure, spacetime
from labkit.figures.assets import module, stylesheet
from labkit.figures.diagrams.bars import STRIPES
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.message_diagram import MessageDiagram
from labkit.figures.display import Figure
from labkit.figures.ring import ClusterFigure
from labkit.figures.theme import (
    CLIENT_COLOUR,
    DASHES,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    WASH,
    message_lines,
    node_colours,
    on_dark,
)
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from tests.browser.elections import Put, cluster
from tests.testkit.legacy_steps import sendings

needs_node = pytest.mark.skipif(shutil.which("node") is None, reason="needs node")
VIEWS = {
    "spacetime": spacetime(cluster().run(10)).scripts,
    "history": history_figure(cluster().run(10)).scripts,
    "panel": ("core", "panel"),
}


def in_node(figure: Figure, expression: str) -> Any:
    """Evaluate `expression` in Node.js, with `scene` bound to a Scene of the figure's data."""
    program = f"{module(('core', 'scene'))}\nconst scene = new Scene({json.dumps(figure.data())});\n"
    program += f"console.log(JSON.stringify({expression}));"
    done = subprocess.run(["node", "-"], input=program, check=True, capture_output=True, text=True)
    return json.loads(done.stdout)


def happened_before(figure: Any) -> set[tuple[int, int]]:
    """Compute Lamport's happened-before relation by brute force, as pairs of moments."""
    scene = figure.scene
    after: dict[int, set[int]] = {index: set() for index in range(len(scene.moments))}
    latest: dict[int, int] = {}
    for index, moment in enumerate(scene.moments):
        if moment.node >= 0:
            causes = [latest[moment.node]] if moment.node in latest else []
            causes += [arrow.start for arrow in scene.arrows if arrow.end == index]
            after[index] = {*causes, *(earlier for cause in causes for earlier in after[cause])}
            latest[moment.node] = index
    return {(earlier, index) for index, before in after.items() for earlier in before}


@pytest.mark.slow
@needs_node
def test_the_past_and_future_of_every_event_match_happened_before() -> None:
    run = cluster(nodes=3, loss=0.1, duplication=0.1)
    figure = spacetime(run.at(250, run.crash, "n2").at(300, run.restart, "n2").run(400))
    before = happened_before(figure)
    cones = in_node(figure, "scene.moments.map((_, i) => [...scene.cone(i)])")
    for index, cone in enumerate(cones):
        assert {i for i, side in enumerate(cone) if side == 1} == {a for a, b in before if b == index}
        assert {i for i, side in enumerate(cone) if side == 2} == {b for a, b in before if a == index}
    assert len(before) > 1000


@needs_node
def test_a_search_finds_a_field_by_its_value() -> None:
    figure = spacetime(cluster(nodes=3).run(400))
    found = in_node(figure, "scene.search('Term = 1').length")
    matching = [m for m in figure.scene.moments if "term=1" in m.text]
    assert found >= len(matching) > 0


@pytest.mark.slow
@needs_node
def test_the_state_after_an_event_reflects_all_earlier_saves() -> None:
    run = cluster(nodes=3).run(400)
    figure = spacetime(run)
    states = in_node(figure, "scene.stateAt(scene.moments.length - 1).map(s => [...s])")
    saved: dict[str, dict[str, str]] = {node: {} for node in run.trace.nodes}
    for event in run.trace.of_kind("save"):
        saved[event.node] |= {name: repr(value) for name, value in event.data.items()}
    assert [dict(state) for state in states] == list(saved.values())


@pytest.mark.slow
@needs_node
def test_the_compressed_time_axis_is_invertible() -> None:
    figure = spacetime(cluster(nodes=3).run(160))
    expression = """(() => { const axis = new Axis(scene);
      return scene.moments.map(m => Math.abs(axis.time(axis.share(m.at)) - m.at)); })()"""
    assert max(in_node(figure, expression)) < 0.01


@pytest.mark.parametrize("scripts", VIEWS.values(), ids=VIEWS)
def test_a_view_can_be_embedded_and_loads_no_external_resources(scripts: tuple[str, ...]) -> None:
    source = module(scripts)
    assert "</script" not in source
    assert "innerHTML" not in source
    assert not [word for word in ("fetch(", "import ", "http://", "https://") if word in
                source.replace("http://www.w3.org/2000/svg", "")]  # fmt: skip


def test_colours_are_distinguishable_with_colour_blindness() -> None:
    """Machado et al. 2009, severity 1.0. A difference of 10 in CIELAB is visible at a glance."""
    colours = [*NODE_COLOURS, CLIENT_COLOUR, VIOLATION]
    for name, matrix in BLINDNESS.items():
        seen = [_cielab(_times(matrix, _linear(colour))) for colour in colours]
        for one, other in combinations(range(len(colours)), 2):
            far = sum((a - b) ** 2 for a, b in zip(seen[one], seen[other], strict=True)) ** 0.5
            assert far > 10, f"{colours[one]} and {colours[other]} look alike to {name} eyes"


def contrast(one: str, other: str) -> float:
    """Return WCAG's contrast ratio of two colours."""
    low, high = sorted(_times([(0.2126, 0.7152, 0.0722)], _linear(colour))[0] for colour in (one, other))
    return (high + 0.05) / (low + 0.05)


@pytest.mark.parametrize("background", [PAPER, WASH])
def test_every_line_has_a_contrast_of_3_in_both_themes(background: str) -> None:
    for colour in {*node_colours([f"n{number}" for number in range(30)]), CLIENT_COLOUR, VIOLATION}:
        assert contrast(colour, background) >= 3, colour
        assert contrast(on_dark(colour), on_dark(background)) >= 3, colour


def test_text_has_a_contrast_of_4_5_on_the_colours_that_labs_use_as_fills() -> None:
    assert min(contrast(INK, colour) for colour in NODE_COLOURS[:3]) >= 4.5


@pytest.mark.parametrize("theme", [0, 1], ids=["light", "dark"])
def test_the_stylesheets_text_has_a_contrast_of_4_5_on_every_fill(theme: int) -> None:
    block = stylesheet("base").split("color-scheme")[theme]
    colours = dict(re.findall(r"--lk-([\w-]+): (#\w+);", block))
    fills = [colour for name, colour in colours.items() if name == "paper" or name.endswith("-fill")]
    texts = [colours[name] for name in ("ink", "soft", "accent", "good", "warn", "bad")]
    assert min(contrast(text, fill) for text in texts for fill in fills) >= 4.5
    assert contrast(colours["wire"], colours["paper"]) >= 3
    assert colours["paper"].upper() == [PAPER, on_dark(PAPER)][theme]


def test_a_node_has_the_same_colour_in_any_company() -> None:
    servers = [f"n{number}" for number in range(1, 8)]
    assert node_colours(["n2"]) == node_colours(servers)[1:2] == node_colours(["vs", "n2"])[1:]
    for clients in (["c1"], ["tea", "jam"], ["vs", "ann", "bob"]):
        assert len(set(node_colours(servers + clients))) == len(servers + clients)


@pytest.mark.parametrize("names", ["zk store c1", "r1 s1 s2 s3 s4", "m cs1 cs2 cs3 cs4 k1 s1 s2 box"])
def test_no_two_nodes_of_a_figure_share_a_colour(names: str) -> None:
    nodes = names.split()
    assert len(set(node_colours(nodes))) == len(nodes)
    assert node_colours(nodes[::-1]) == node_colours(nodes)[::-1]


def test_the_larger_family_keeps_its_colours() -> None:
    assert node_colours(["r1", "s1", "s2"])[1:] == node_colours(["s1", "s2"])


def test_a_message_type_keeps_its_line_and_no_two_types_share_one() -> None:
    requests = ["RequestVote", "AppendEntries", "Submit"]
    raft = message_lines([*requests, *(f"{name}Reply" for name in requests)])
    assert all(message_lines([name])[name] == line for name, line in raft.items())
    assert raft["SubmitReply"] == (raft["Submit"].dashes, True)
    assert len(set(message_lines("ABCDEFGH").values())) == len(DASHES)


@pytest.mark.slow
def test_dash_patterns_distinguish_series_in_greyscale() -> None:
    """Two of the colours map to the same grey, so each coloured series also has its own dash pattern."""
    greys = [_cielab(_linear(colour))[0] for colour in NODE_COLOURS]
    assert min(abs(one - other) for one, other in combinations(greys, 2)) < 5
    assert len(set(STRIPES)) == len(STRIPES) >= len(NODE_COLOURS)
    assert len(set(DASHES)) == len(DASHES)
    run = cluster().run(1000)
    rows = [{"x": x, "y": x, "who": who} for x in (1, 2) for who in "ab"]
    sweep = charts.sweep(rows, "x", "y", by="who", title="?")
    for chart in (charts.availability(run), charts.latency(run), sweep):
        marks = [layer["encoding"] for layer in chart.to_dict()["layer"]]
        coloured = [look for look in marks if "field" in look.get("color", {})]
        assert coloured
        assert all(look["strokeDash"]["field"] == look["color"]["field"] for look in coloured)


BLINDNESS = {
    "protan": ((0.152, 1.053, -0.205), (0.115, 0.786, 0.099), (-0.004, -0.048, 1.052)),
    "deutan": ((0.367, 0.861, -0.228), (0.280, 0.673, 0.047), (-0.012, 0.043, 0.969)),
    "tritan": ((1.256, -0.077, -0.179), (-0.078, 0.931, 0.148), (0.005, 0.691, 0.304)),
}


def _linear(colour: str) -> list[float]:
    parts = [int(colour[at : at + 2], 16) / 255 for at in (1, 3, 5)]
    return [c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in parts]


def _times(matrix: Any, colour: list[float]) -> list[float]:
    sums = [sum(a * b for a, b in zip(row, colour, strict=True)) for row in matrix]
    return [min(1.0, max(0.0, value)) for value in sums]


def _cielab(colour: list[float]) -> tuple[float, float, float]:
    r, g, b = colour
    x = (0.4124 * r + 0.3576 * g + 0.1805 * b) / 0.95047
    y = 0.2126 * r + 0.7152 * g + 0.0722 * b
    z = (0.0193 * r + 0.1192 * g + 0.9505 * b) / 1.08883
    fx, fy, fz = (t ** (1 / 3) if t > 0.008856 else 7.787 * t + 16 / 116 for t in (x, y, z))
    return 116 * fy - 16, 500 * (fx - fy), 200 * (fy - fz)


def test_message_labels_do_not_overlap_state_changes() -> None:
    """The label along an arrow keeps its distance from the text beside a step."""
    ask = Put(4, "one espresso")
    changes = tuple((name, "None", "espresso") for name in ("answered", "tabs", "log"))
    asked = FormattedStep(ScheduleStep("timer", "n2", None, "retry"), (), sendings([("n1", ask)]))
    meanwhile = FormattedStep(ScheduleStep("timer", "n1", None, "beat"), changes)
    steps = asked, meanwhile, FormattedStep(ScheduleStep("deliver", "n1", "n2", ask))
    found = Counterexample("1.A", "once", "twice", steps, 40, "7", {})
    boxes = MessageDiagram(in_columns(spacetime(found).scene)).layout.boxes
    (label,) = [box for box in boxes if box.lines == ["Put"]]
    (beside,) = [box for box in boxes if any("espresso" in line for line in box.lines)]
    assert not label.overlaps(beside)


def test_a_snapshot_needs_no_cluster() -> None:
    node = {"name": "n1", "status": "up", "role": "", "era": "", "entries": None, "committed": None}
    assert "n1" in ClusterFigure({"nodes": [node], "cuts": [], "violation": ""}).svg()
