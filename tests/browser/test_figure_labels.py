"""Measure figures in Chromium: no label covers an arrow or another label, is cut off or is too small."""

from collections.abc import Iterator
from typing import Any

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import Page

from labkit import debug
from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import Register
from labkit.debugger.diagram import Diagram
from labkit.figures import Figure, history_figure, spacetime
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.message_diagram import MessageDiagram
from labkit.figures.diagrams.picture import ScenePicture
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import History
from labkit.nodes.trace import Trace
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from tests.browser.elections import Done, Put, cluster
from tests.browser.harness import chromium
from tests.labkit.figures.diagrams.untidy_runs import UNTIDY, faulty_run
from tests.labkit.figures.sample_runs import lost_reply, stale_read
from tests.testkit.legacy_steps import sendings

pytestmark = pytest.mark.browser

WIDTHS = 420, 630, 1000
"""A notebook's output in an 800 px window with and without the file browser, and in a wide window."""

# Record the text and the arrows that the view draws, with the browser's own font metrics.
RECORD_CANVAS = """() => {
  const spy = (type, name, before) => {
    const original = type.prototype[name];
    type.prototype[name] = function (...given) {
      if (this.canvas?.isConnected !== false) before(this, ...given);  // a removed view repaints once more
      return original.apply(this, given);
    };
  };
  spy(Path2D, 'moveTo', (path, x, y) => { path.from = [x, y] });
  spy(Path2D, 'lineTo', (path, x, y) => { (path.lines ??= []).push([...path.from, x, y]) });
  spy(CanvasRenderingContext2D, 'setTransform', ink => {
    window.drawn = {texts: [], arrows: [], width: ink.canvas.width};
  });
  spy(CanvasRenderingContext2D, 'stroke', (ink, path) => drawn.arrows.push(...path?.lines ?? []));
  spy(CanvasRenderingContext2D, 'fillText', (ink, text, x, y) => {
    const size = ink.measureText(text);
    const box = [x - size.actualBoundingBoxLeft, y - size.actualBoundingBoxAscent,
                 x + size.actualBoundingBoxRight, y + size.actualBoundingBoxDescent];
    drawn.texts.push({text, box, matrix: ink.getTransform()});
  });
}"""
# The same for a static picture. Its arrows are the lines that have a node's colour.
READ_SVG = """() => {
  const svg = document.querySelector('svg');
  const texts = [...svg.querySelectorAll('text')].map(text => {
    const {x, y, width, height} = text.getBBox();
    return {text: text.textContent, box: [x, y + 2, x + width, y + height - 1],
            matrix: DOMMatrix.fromMatrix(text.getCTM())};
  });
  const arrows = [...svg.querySelectorAll(':scope > line[stroke-width="1.6"]')]
    .map(line => ['x1', 'y1', 'x2', 'y2'].map(name => Number(line.getAttribute(name))));
  window.drawn = {texts, arrows, width: svg.width.baseVal.value};
}"""
MEASURE = """() => {
  const points = ([x1, y1, x2, y2]) => {
    const steps = Math.ceil(Math.hypot(x2 - x1, y2 - y1)) || 1;
    return Array.from({length: steps + 1}, (_, n) =>
      ({x: x1 + (x2 - x1) * n / steps, y: y1 + (y2 - y1) * n / steps}));
  };
  const outline = ({box: [a, b, c, d], matrix}) => [[a, b, c, b], [c, b, c, d], [c, d, a, d], [a, d, a, b]]
    .flatMap(points).map(point => matrix.transformPoint(point));
  const texts = drawn.texts.filter(({text}) => text.length > 1);  // single characters are signs
  const [arrows, outlines] = [drawn.arrows.flatMap(points), texts.map(outline)];
  const problems = texts.flatMap(({text, box: [a, b, c, d], matrix}, index) => {
    const inverse = matrix.inverse();
    const covers = point => {
      const {x, y} = inverse.transformPoint(point);
      return a < x && x < c && b < y && y < d;
    };
    const covered = texts.filter((_, other) => other !== index && outlines[other].some(covers));
    return [
      ...arrows.some(covers) ? [`${text} covers an arrow`] : [],
      ...outlines[index].some(({x}) => x < 0 || x > drawn.width) ? [`${text} is cut off`] : [],
      ...covered.map(other => `${text} covers ${other.text}`),
    ];
  });
  return {problems, texts: texts.map(({text}) => text), arrows: drawn.arrows.length};
}"""


def counterexample() -> Counterexample:
    """Two requests and their replies, with a state change at each end of every arrow."""
    steps = []
    for number in (1, 2):
        request, reply, old, new = Put(number, "tea"), Done(number), str(number - 1), str(number)
        steps += [
            FormattedStep(
                ScheduleStep("timer", "n2", None, "retry"),
                (("tries", old, new),),
                sendings([("n1", request)]),
            ),
            FormattedStep(
                ScheduleStep("deliver", "n1", "n2", request),
                (("orders", old, new),),
                sendings([("n2", reply)]),
            ),
            FormattedStep(ScheduleStep("deliver", "n2", "n1", reply), (("done", old, new),)),
        ]
    return Counterexample("1.A", "once", "twice", tuple(steps), 40, "7", {})


FIGURES = {
    "retry": (lambda: spacetime(lost_reply()), ["Put", "Done"]),
    "election": (lambda: spacetime(cluster(nodes=3, calls=0).run(240)), ["Vote", "Append"]),
    "broadcasts": (lambda: spacetime(cluster(nodes=5, calls=1, loss=0.2).run(120)), ["Put"]),
    "counterexample": (lambda: spacetime(counterexample()), ["tries 0→1", "orders 0→1", "orders 1→2"]),
}
"""Each figure, and labels that it must have at every width, so that a figure without labels fails."""


@pytest.fixture(scope="module")
def page() -> Iterator[Page]:
    with chromium() as browser:
        opened = browser.new_page()
        opened.evaluate(RECORD_CANVAS)
        yield opened


def measure(page: Page, figure: Figure, width: int | None) -> dict[str, Any]:
    """Draw the interactive view at this width, or the static picture, and return what was drawn."""
    if width is None:
        scene = getattr(figure, "scene", None)  # the picture on a time axis, as long runs get
        page.set_content(ScenePicture(scene, scene).svg() if scene else figure.svg())
        page.evaluate(READ_SVG)
    else:
        page.set_content(f'<div style="width: {width}px">{figure.html()}</div>')
        page.wait_for_selector("[data-live]")
        for fold in page.locator(".lk-explore > summary").all():
            fold.click()
        page.wait_for_selector(".lk[data-drawn]")
    return dict(page.evaluate(MEASURE))


@pytest.mark.parametrize("width", WIDTHS)
@pytest.mark.parametrize("name", FIGURES)
def test_labels_are_drawn_and_cover_nothing(page: Page, name: str, width: int) -> None:
    make, expected = FIGURES[name]
    figure = make()
    found = measure(page, figure, width)
    assert found["arrows"] == len(figure.scene.arrows)
    assert found["problems"] == []
    assert [label for label in expected if not any(label in text for text in found["texts"])] == []


@pytest.mark.parametrize("width", [*WIDTHS, None])
def test_a_history_with_a_long_verdict_is_readable(page: Page, width: int | None) -> None:
    history = stale_read()
    found = measure(page, history_figure(history, check_linearizable(history, Register())), width)
    assert found["problems"] == []
    assert "cannot be ordered" in found["texts"]


@pytest.mark.parametrize(
    "figure", [spacetime(lost_reply()), history_figure(stale_read())], ids=["diagram", "history"]
)
def test_static_pictures_keep_9_px_text_in_an_800_px_window(page: Page, figure: Figure) -> None:
    page.set_content(f"<style>svg {{ max-width: {WIDTHS[1]}px; height: auto }}</style>{figure.svg()}")
    sizes = page.locator("text").evaluate_all("""texts => texts.map(text =>
      parseFloat(getComputedStyle(text).fontSize) * text.ownerSVGElement.getScreenCTM().a)""")
    assert min(sizes) >= 9


@pytest.mark.parametrize("width", [WIDTHS[1], None])
def test_labels_beside_narrow_bars_do_not_overlap(page: Page, width: int | None) -> None:
    history = History()
    for number, at_us in enumerate([*range(0, 1_000_000, 50_000), 3_000_000]):
        history.ok(history.invoke("c1", "write", "x", f"v{number}", time_us=at_us).id, time_us=at_us + 2_000)
    figure = history_figure(history, check_linearizable(history, Register()), to_scale=True)
    found = measure(page, figure, width)
    assert found["problems"] == []
    assert {"v19", "v20"} <= set(found["texts"])


def test_a_node_that_stays_down_has_no_line_and_messages_to_it_end_in_the_picture(page: Page) -> None:
    rows = [
        (0, "start", "n1", None, None, 1),
        (1_000, "crash", "n2", None, None, 0),
        (2_000, "timer", "n1", None, "retry", 0),
        (2_000, "send", "n1", "n2", Done(1), 1),
        (9_000, "drop", "n2", "n1", Done(1), 1),
    ]
    figure = spacetime(Trace(("n1", "n2"), rows))
    for width in (None, WIDTHS[1]):
        measure(page, figure, width)
        assert page.evaluate("drawn.arrows[0][2] < drawn.width - 10")
    colours_at_right_edge = page.locator("canvas[tabindex]").evaluate("""canvas => [54, 130].map(y => {
      const {data} = canvas.getContext('2d').getImageData(canvas.width - 16, y - 2, 1, 5);
      return new Set(new Uint32Array(data.buffer)).size;
    })""")
    assert [count > 1 for count in colours_at_right_edge] == [True, False]


@pytest.mark.parametrize("run", [*UNTIDY, *range(4)])
def test_no_text_of_a_message_diagram_covers_another_or_is_cut_off(page, run):
    scene = spacetime(UNTIDY[run][0]() if run in UNTIDY else faulty_run(run, 330)).scene
    page.set_content(MessageDiagram(in_columns(scene)).svg())
    page.evaluate(READ_SVG)
    found = page.evaluate(MEASURE)
    assert any(text.endswith("→") for text in found["texts"])
    assert found["problems"] == []


def test_the_callouts_of_a_long_run_cover_no_other_text(page):
    run = cluster(nodes=3, calls=3).run(1_000)
    figure = spacetime(run, notes=lambda event: "a timeout" if event.kind == "timer" else None)
    found = measure(page, figure, None)
    assert found["texts"].count("a timeout") > 3
    assert [problem for problem in found["problems"] if not problem.endswith("covers an arrow")] == []


@pytest.mark.parametrize("position", [0, 30, 60])
def test_no_text_of_the_debuggers_diagram_covers_another_or_is_cut_off(page, position):
    page.set_content(Diagram(debug(cluster(nodes=5, calls=2, loss=0.2).run(600)).timeline, position).svg())
    page.evaluate(READ_SVG)
    found = page.evaluate(MEASURE)
    assert any(text.startswith(("Put", "Append")) for text in found["texts"])
    assert found["problems"] == []


def test_the_measurement_detects_overlaps(page: Page) -> None:
    page.set_content(
        '<svg width="100"><line x1="20" y1="0" x2="20" y2="30" stroke-width="1.6"/>'
        '<text x="10" y="20">first</text><text x="30" y="22">a long second label</text></svg>'
    )
    page.evaluate(READ_SVG)
    problems = page.evaluate(MEASURE)["problems"]
    assert {"first covers an arrow", "first covers a long second label"} <= set(problems)
    assert "a long second label is cut off" in problems
