"""``pacelc_explorer()``: every choice of R and W at once, and the details of the chosen one."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any

from labkit.figures import clean, enable, image, rendered
from labkit.testing import watched

from . import overview
from .availability import DEFINITION, percent
from .chart import GUARANTEED, UNREFUTED, VIOLATED, Point, specification
from .deployment import Deployment
from .experiment import PARTITION_RANGE_MS, STEP_MS, TIMEOUT_RANGE_MS, Measurement, measure, measure_store
from .grids import OVERLAP_LEGEND, SHARE_LEGEND
from .overview import N, point_of
from .page import STATIC_NOTE, banner, element
from .stores import StoreLike

DEFAULTS: dict[str, Any] = {"r": 1, "w": 1, "timeout_ms": 1000, "partition_ms": 4000, "write_back": False}
REFERENCES: dict[str, dict[str, Any]] = {
    "AP store (PA/EL)": {"r": 1, "w": 1},
    "CP store (PC/EC)": {"r": 3, "w": 3, "write_back": True},
}
BANNERS: dict[str, tuple[str, bool | None]] = {
    GUARANTEED: ("✓ proven linearizable", True),
    UNREFUTED: ("? no violation in these runs, but no guarantee", None),
    VIOLATED: ("✕ not linearizable", False),
}
COLUMNS = ("Availability, majority side", "Availability, minority side", "Median latency, no partition")
LEGEND = f"{DEFINITION} {SHARE_LEGEND} {OVERLAP_LEGEND} In the dashed box, both sides read and write."
INSTRUCTIONS = (
    "<b>Click a cell to choose R and W.</b> All four grids outline that choice, and its results appear below them. "
    "Try R = W = 1, then R = W = 3, then R = 2 with W = 4. Then tick <i>Two phases (ABD)</i>. "
    "<b>Can you get a ✓ into the dashed box?</b>"
)
TRAIL_LENGTH = 6
WORKLOAD = (
    f"The grids show recorded runs of the simulator, with a timeout of {DEFAULTS['timeout_ms']} ms; the table "
    "is measured now. After a first write, all regions read and write in turn. One run has no faults and one "
    "request at a time, and gives the latency of successes. An ABD read skips its second phase if W of "
    f"its replies agree. In a second run, each region sends {1000 // (STEP_MS * N)} requests per second. "
    "Tokyo and Singapore are cut off until every request that was sent since the cut has succeeded or "
    "timed out, so waiting longer does not help. For each R and W, a third run cuts links at the worst "
    "moments to look for a violation. If a read can also overtake an update without any cut, that run is shown."
)


def pacelc_explorer(stores: Mapping[str, StoreLike] | None = None) -> PacelcExplorer:
    """Show the availability, consistency and latency of every choice of R and W for five replicas.

    `stores` compares the chosen setting with your own stores, by name: ``{"Raft": raft_store()}``.
    """
    if stores is not None and not isinstance(stores, Mapping):
        raise TypeError('stores must map names to stores, as in pacelc_explorer({"Raft": raft_store()}).')
    return PacelcExplorer(stores or {})


def _columns(report: Measurement) -> list[tuple[str, str]]:
    """The figure for reads and the one for writes, for each of COLUMNS."""
    read, write = ("–" if ms is None else f"{ms:.0f} ms" for ms in (report.read_ms, report.write_ms))
    return [*((percent(side.reads), percent(side.writes)) for side in report.sides), (read, write)]


def _table(points: list[Point]) -> str:
    rows = [[element("th", title, scope="col") for title in ("Store", *COLUMNS, "Consistency")]]
    for point in points:
        figures = [f"reads <b>{read}</b><br>writes <b>{write}</b>" for read, write in _columns(point.report)]
        cells = [element("td", cell) for cell in (*figures, banner(*BANNERS[point.consistency]))]
        rows.append([element("th", clean(str(point.name)), scope="row"), *cells])
    return element("table", [element("tr", row) for row in rows], class_="mathjax_ignore tex2jax_ignore")


def _in_words(point: Point) -> str:
    figures = zip(COLUMNS, _columns(point.report), strict=True)
    lines = [f"  {title}: reads {read}, writes {write}" for title, (read, write) in figures]
    return "\n".join([f"{point.name}: {BANNERS[point.consistency][0][2:]}", *lines])


class PacelcExplorer:
    """The grids and their controls. `point` has the measurements for the current `settings`."""

    measure = staticmethod(measure)

    def __init__(self, stores: Mapping[str, StoreLike]) -> None:
        self.settings = dict(DEFAULTS)
        self.point = self._current().report
        self.controls: dict[str, Any] = {}
        self._trail: list[Point] = []
        self._names = list(stores)
        self._measure_own = cache(lambda name, partition_ms: measure_store(name, stores[name], partition_ms))
        self._box: Any = None
        self._widget: Any = None
        for name, store in stores.items():  # a store that cannot run fails here, in the cell
            Deployment(name, store).initialize()
        self._own()

    def update(self, **settings: Any) -> Measurement:
        """Change some of the arguments of `measure`, as the controls do, and return the new measurements."""
        wanted = self.settings | settings
        if wanted != self.settings:
            point = point_of("", **wanted).report
            self._trail = [*self._trail, self._current()][-TRAIL_LENGTH:]
            self.settings, self.point = wanted, point
            for name, control in self.controls.items():
                control.value = wanted[name]
            if self._box is not None:
                self._box.children[-1].value = self.html()
        return self.point

    def choices(self) -> list[dict[str, Any]]:
        """The recorded rows behind the grids: every R and W, without and with ABD."""
        return overview.recorded_choices(False) + overview.recorded_choices(True)

    def references(self) -> list[Point]:
        """The other stores on the chart, with their own timeouts but the same partition."""
        common = DEFAULTS | {"partition_ms": self.settings["partition_ms"]}
        return [point_of(name, **common | fixed) for name, fixed in REFERENCES.items()] + self._own()

    def guarantee(self) -> str:
        """What the current settings promise for every run, as opposed to what this run showed."""
        r, w = self.settings["r"], self.settings["w"]
        if r + w <= N:
            return f"R + W = {r + w} ≤ N = {N}: a read quorum can miss a write quorum, so reads can be stale."
        overlap = f"R + W = {r + w} > N = {N}: every read quorum overlaps every write quorum."
        if self.settings["write_back"]:
            return (
                f"{overlap} Together with the two phases of ABD, this guarantees linearizability. In return, "
                f"every operation needs max(R, W) = {max(r, w)} replicas, which at most one side can have."
            )
        if r == N:
            return (
                f"{overlap} A read of all replicas cannot miss what an earlier read saw. But timestamps order "
                "the writes, and the clocks agree in these runs. With clock skew, a later write can lose."
            )
        return f"{overlap} That alone does not give linearizability, because a write can be incomplete."

    def chart(self) -> Any:
        """The current setting and the `references` on the PACELC plane, as an Altair chart."""
        return enable().LayerChart.from_dict(self._spec())

    def html(self) -> str:
        """The grids, followed by the details of the current setting."""
        grids = overview.html(self.settings["r"], self.settings["w"], self.settings["write_back"])
        return grids + self._details()

    def _details(self) -> str:
        parts = [
            element("div", clean(LEGEND), class_="lk-caption"),
            _table([self._current(), *self._own()]),
            element("div", clean(self._explanation()), class_="cx-note", role="status"),
        ]
        if self.point.counterexample:
            figure = self.point.counterexample.figure()
            parts.append(element("div", image(figure.svg(), figure.text()), class_="cx-proof"))
        if self._names and (svg := rendered(self._spec())[0].get("image/svg+xml")):
            parts.append(image(svg, self._summary()))
        method = [element("summary", "How this is measured"), element("div", WORKLOAD)]
        return "".join([*parts, element("details", method)])

    def _explanation(self) -> str:
        found = self.point.counterexample
        return f"{self.guarantee()} A counterexample: {found.cause}" if found else self.guarantee()

    def _own(self) -> list[Point]:
        return [Point(name, self._measure_own(name, self.settings["partition_ms"])) for name in self._names]

    def _current(self) -> Point:
        name = f"R = {self.settings['r']}, W = {self.settings['w']}" + ", ABD" * self.settings["write_back"]
        if self.settings["timeout_ms"] != DEFAULTS["timeout_ms"]:
            name += f", timeout {self.settings['timeout_ms']} ms"
        return point_of(name, **self.settings)

    def _summary(self) -> str:
        return "\n".join(map(_in_words, (self._current(), *self._own())))

    def _spec(self) -> dict[str, Any]:
        current, references = self._current(), self.references()
        description = "\n".join(map(_in_words, (current, *references)))
        return specification(current, self._trail, references) | {"description": description}

    def _moved(self, **settings: Any) -> None:
        try:
            with watched():
                self.update(**settings)
        except Exception as error:  # a control has no cell in which to raise it
            self._box.children[-1].value = element("pre", clean(str(error)), role="alert")

    def _make_controls(self) -> Any:
        import ipywidgets  # type: ignore[import-untyped]

        def slider(name: str, description: str, limits: tuple[int, int] = (1, N), step: int = 1) -> Any:
            value = self.settings[name]
            return ipywidgets.IntSlider(
                value, *limits, step, description=description, continuous_update=False
            )

        self.controls = {
            "r": slider("r", "R (read quorum)"),
            "w": slider("w", "W (write quorum)"),
            "timeout_ms": slider("timeout_ms", "Timeout (ms)", TIMEOUT_RANGE_MS, 100),
            "partition_ms": slider("partition_ms", "Partition (ms)", PARTITION_RANGE_MS, 500),
            "write_back": ipywidgets.Checkbox(
                self.settings["write_back"],
                description="Two phases (ABD)",
                indent=False,
            ),
        }
        for name, control in self.controls.items():
            control.observe(lambda change, name=name: self._moved(**{name: change["new"]}), "value")
        shown = [self.controls[name] for name in ("r", "w", "write_back")]  # the grids have a fixed timing
        row = ipywidgets.Box(shown).add_class("cx-sliders")
        instructions = ipywidgets.HTML(element("div", INSTRUCTIONS, class_="lk-callout"))
        return ipywidgets.VBox([instructions, row, ipywidgets.HTML(self.html())]).add_class("cx-pacelc")

    def _repr_mimebundle_(self, **_: Any) -> Any:
        pictures = overview.pictures(self.settings["write_back"])
        still = "".join(image(svg, text) for svg, text in pictures) + self._details() + STATIC_NOTE
        static = {"text/plain": repr(self)}
        if pictures:
            static["image/svg+xml"] = overview.svg(self.settings["write_back"])
        try:
            from .widgets import ExplorerWidget
        except ImportError:  # no anywidget
            return static
        if self._widget is None:
            self._box = self._make_controls()
            self._widget = ExplorerWidget(child=self._box.model_id, box=self._box)
            self._widget.on_msg(lambda _, cell, __: self._moved(r=cell[0], w=cell[1]))
        return self._widget.bundle(still, static)

    def __repr__(self) -> str:
        return f"{self._summary()}\n{self._explanation()}"
