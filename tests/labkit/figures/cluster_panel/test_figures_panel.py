"""The content and behaviour of the cluster panel and the charts."""

import asyncio
import sys
from typing import Any, NamedTuple
from xml.etree import ElementTree

import pytest

from labkit import panel
from labkit.cluster import Cluster
from labkit.figures import charts
from labkit.figures.cluster_panel.panel import Panel
from labkit.figures.theme import INK
from labkit.figures.vega import V5
from labkit.nodes.facts import Violation
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.testing.running.simulate import simulate
from tests.browser.elections import cluster
from tests.testkit import cluster_programs
from tests.testkit.cluster_runs import heard, make, wait

pytestmark = pytest.mark.slow


def panel_with_leader() -> Panel:
    """A panel of five nodes that have elected a leader."""
    live = Panel(cluster(), speed=1)
    while "leader" not in [node["role"] for node in live.step()["nodes"]]:
        pass
    return live


class TestPanel:
    def test_a_step_advances_the_simulation_in_slow_motion(self) -> None:
        live = Panel(cluster(), speed=0.1, tick_s=0.2)
        assert live.step()["now"] == pytest.approx(20)
        live.apply({"do": "play", "given": [False]})
        assert live.step()["now"] == pytest.approx(20)

    def test_a_link_cycles_through_four_states(self) -> None:
        live = Panel(cluster())
        seen = []
        for _ in range(4):
            live.apply({"do": "link", "given": ["n1", "n2"]})
            seen.append({ends for ends in live.cuts if set(ends) == {"n1", "n2"}})
        there, back = ("n1", "n2"), ("n2", "n1")
        assert seen == [{there, back}, {there}, {back}, set()]

    def test_other_cuts_remain_when_one_link_is_restored(self) -> None:
        live = Panel(cluster())
        live.cluster.partition(("n1",), ("n2", "n3"))
        for _ in range(4):
            live.apply({"do": "link", "given": ["n4", "n5"]})
        assert len(live.cuts) == 4

    @pytest.mark.parametrize(("preset", "cut"), [("split", 12), ("bridge", 8), ("ring", 10)])
    def test_a_preset_cuts_the_expected_number_of_links(self, preset: str, cut: int) -> None:
        live = Panel(cluster())
        live.apply({"do": "preset", "given": [preset]})
        assert len(live.cuts) == cut

    def test_the_isolate_preset_disconnects_the_leader(self) -> None:
        live = panel_with_leader()
        leader = live._leader()
        live.apply({"do": "preset", "given": ["isolate"]})
        assert all(leader in ends for ends in live.cuts)
        assert len(live.cuts) == 8

    def test_a_node_can_be_crashed_restarted_paused_and_resumed(self) -> None:
        live = Panel(cluster())
        live.step()
        seen = []
        for act in ("crash", "restart", "pause", "resume"):
            live.apply({"do": "node", "given": [act, "n2"]})
            seen.append(live.look()["nodes"][1]["status"])
        assert seen == ["down", "up", "paused", "up"]

    def test_every_click_is_recorded_as_equivalent_code(self) -> None:
        live, run = Panel(cluster()), cluster()
        for do, *given in (("link", "n1", "n3"), ("preset", "split"), ("tune", "loss", 0.25)):
            live.apply({"do": do, "given": given})
        for line in live.actions:
            eval(line, {"run": run})
        assert run.network.cuts == live.cuts
        assert run.trace.rows == live.cluster.trace.rows

    def test_the_user_can_invoke_operations_and_see_the_responses(self) -> None:
        live = Panel(cluster(calls=1).run(1000))
        for value in ("tea", "milk"):  # the second while the first is in flight
            live.apply({"do": "invoke", "given": ["c1", "put", "x", value]})
        assert live.look()["answers"][-1] == "c1: put('x', 'milk') is queued"
        live.cluster.run(2000)
        assert live.look()["answers"][-2:] == [
            "c1: put('x', 'tea') → 'done'",
            "c1: put('x', 'milk') → 'done'",
        ]
        assert live.actions[0].startswith("run.invoke('c1', 'put', 'x', 'tea')")

    def test_only_presets_that_differ_are_offered(self) -> None:
        assert list(Panel(cluster(nodes=3)).look()["presets"].values()) == [
            "Isolate n1",
            "Split into 1 and 2",
            "Link only through n2",
        ]
        assert list(Panel(cluster(nodes=4)).look()["presets"]) == ["isolate", "split", "ring"]

    def test_an_unknown_command_is_ignored(self) -> None:
        live = Panel(cluster())
        live.apply({"do": "cluster", "given": []})
        live.apply({})
        assert live.actions == []

    def test_messages_are_animated_once_and_the_log_is_marked_up_to_the_commit_index(self) -> None:
        live = panel_with_leader()
        for _ in range(3):
            state = live.step()
        assert {"Append", "Appended"} <= {type for _, _, type, _ in state["flights"]}
        assert live.look()["flights"] == []
        leader = state["nodes"][live.nodes.index(live._leader())]
        assert 0 < leader["committed"] <= leader["entries"]

    def test_the_first_violation_is_cached(self) -> None:
        live = Panel(cluster())
        live.cluster.violation = Violation("there is one leader", "n1 and n2 lead", 0)
        live.look()
        live.cluster.violation = None
        assert live.look()["violation"] == "n1 and n2 lead"

    def test_the_static_fallback_is_an_image_and_a_table(self) -> None:
        bundle = panel(cluster())._repr_mimebundle_()
        ElementTree.fromstring(bundle["image/svg+xml"])
        assert "all links are up" in bundle["text/plain"]

    def test_the_last_frame_remains_after_a_stop(self) -> None:
        live = panel_with_leader()
        live.apply({"do": "preset", "given": ["split"]})
        assert "n1 ✗ n3" in live.stop().text()


def test_a_panel_idles_until_it_has_a_viewer_again() -> None:
    pytest.importorskip("anywidget")

    async def watch() -> None:
        live = Panel(cluster(), tick_s=0.001).start()
        assert live._refresher.task is not None
        await live._refresher.task  # there is no viewer
        rested_ms = live.cluster.now_ms
        live.apply({"do": "alive"})
        while live.cluster.now_ms == rested_ms:
            await asyncio.sleep(0.001)
        live.stop()
        live.apply({"do": "alive"})
        assert live._refresher.task is None

    asyncio.run(watch())


def test_a_panel_of_real_processes_reads_only_new_events() -> None:
    """The read is bounded however long the cluster has run, and still includes every crash."""
    with make(cluster_programs.Beat, 3) as busy:
        live = Panel(busy)
        wait(busy, heard(busy, "n2", 30))
        live.look()
        busy.crash("n1")
        wait(busy, heard(busy, "n2", 60))
        events, place = busy.since(live._source.position, 5)
        assert [event.node for event in events if event.kind == "crash"] == ["n1"]
        assert len(events) <= 6
        assert busy.since(place, 5)[1] >= place
        assert [node["status"] for node in live.look()["nodes"]] == ["down", "up", "up"]
    assert live.look()["isOver"]
    live.apply({"do": "node", "given": ["crash", "n2"]})
    assert live.actions == []


class Tally(Node):
    """Declares that n2 leads, whatever the roles say."""

    def on_start(self) -> None:
        self.role, self.votes, self.acks = "leader", ("n2",), (("n1", 3), ("n2", 4))

    def __display__(self, show: Any) -> None:
        show.field("votes")
        show.field("acks")
        show.leads(self.id == "n2")


def test_the_panel_follows_the_declaration_and_lists_node_ids_plainly() -> None:
    state = Panel(simulate(Tally, nodes=2, until_ms=1)).look()
    assert [node["leads"] for node in state["nodes"]] == [False, True]
    assert "n1: 3, n2: 4" in str(state["replicas"]).replace(r"\xa0", " ")
    assert "votes: n2" in str(state["replicas"])


def test_a_client_in_a_real_process_executes_invoked_operations() -> None:
    system = System.of(3, "Counter", client="Asker", workload={"c1": []})
    with Cluster(cluster_programs.Counter, system, launcher="subprocess") as busy:
        for number in (1, 2):
            busy.invoke("c1", "add", None, number)
        wait(busy, lambda: [op.value for op in busy.history] == [1, 2])


@pytest.fixture(scope="module")
def run() -> Any:
    """A two-second run of a cluster with a temporary partition."""
    faulty = cluster()
    faulty.at(600, faulty.partition, ("n1", "n2", "c1"), ("n3", "n4", "n5", "c2"))
    return faulty.at(1400, faulty.heal).run(2000)


class TestCharts:
    def test_the_minority_is_unavailable_during_a_partition(self, run: Any) -> None:
        sides = {"c1": "minority", "c2": "majority"}
        spec = charts.availability(run, within_ms=200, sides=sides).to_dict()
        rows = spec["layer"][-1]["data"]["values"]
        cut = [row["answered"] for row in rows if 600 <= row["time_ms"] < 1400]
        assert 0 in cut
        outages = {
            side: [row["time_ms"] for row in rows if row["answered"] == 0 and row["side"] == side]
            for side in sides.values()
        }
        first_election = [0, 100, 200]  # both clients wait for about 220 ms
        assert outages == {"majority": first_election, "minority": [*first_election, *range(700, 1500, 100)]}
        assert spec["layer"][0]["data"]["values"][0]["to"] == 1400

    def test_fault_labels_are_merged_and_do_not_overlap(self) -> None:
        """n3 and n4 are down for the same time, and n2 a little earlier."""
        faulty = cluster()
        for node, down_ms, up_ms in (("n2", 400, 700), ("n3", 420, 800), ("n4", 420, 800)):
            faulty.at(down_ms, faulty.crash, node).at(up_ms, faulty.restart, node)
        names = charts.latency(faulty.run(1500)).to_dict()["layer"][1]["data"]["values"]
        assert [name["fault"] for name in names] == ["n2 is down", "n3 is down, n4 is down"]
        assert len({name["up"] for name in names}) == 2

    def test_a_grid_of_zeros_shows_an_explanation(self) -> None:
        cells = [{**cell, "stale": 0} for cell in CELLS]
        bundle_data = charts.quorum_grid(cells, "stale", title="Stale reads")._repr_mimebundle_()[0]
        assert bundle_data["text/plain"] == "Stale reads\nNothing to draw yet: stale is 0 everywhere."

    def test_an_empty_chart_is_not_rendered_by_the_browser(self) -> None:
        """JupyterLab 4.6 would draw its legend forever and run out of memory."""
        alt = charts.enable()
        nothing = alt.Chart(alt.Data(values=[])).mark_line().encode(x="x:Q", color="who:N")
        assert set(nothing._repr_mimebundle_()[0]) == {"image/svg+xml", "text/plain"}

    def test_an_empty_chart_with_an_untitled_legend_falls_back_to_text(self) -> None:
        """Its image, and therefore the notebook, would be infinitely tall."""
        alt = charts.enable()
        who = alt.Color("who:N", title=None)
        nothing = alt.Chart(alt.Data(values=[])).mark_line().encode(x="x:Q", color=who)
        assert set(nothing._repr_mimebundle_()[0]) == {"text/plain"}

    def test_a_chart_has_vega_lite_5_svg_and_table_forms(self, run: Any) -> None:
        bundle, _ = charts.message_counts(run)._repr_mimebundle_()
        assert set(bundle) == {V5, "image/svg+xml", "text/plain"}
        assert bundle[V5]["$schema"].endswith("v5.json")
        ElementTree.fromstring(bundle["image/svg+xml"])
        assert bundle["text/plain"].splitlines()[1].split() == ["type", "measure", "each"]

    def test_chart_text_stays_dark_on_white_in_a_dark_theme(self, run: Any) -> None:
        """JupyterLab's dark theme makes any chart text white unless it has an explicit colour."""
        look = charts.latency(run).to_dict()["config"]
        words = [look["title"]["color"]]
        words += [look[part][name] for part in ("axis", "legend") for name in ("labelColor", "titleColor")]
        assert set(words) == {INK}

    def test_without_vl_convert_a_chart_lacks_only_its_svg(
        self, run: Any, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setitem(sys.modules, "vl_convert", None)
        bundle, _ = charts.latency(run)._repr_mimebundle_()
        assert set(bundle) == {V5, "text/plain"}

    @pytest.mark.parametrize(
        "chart",
        [
            lambda: charts.quorum_grid(CELLS, "stale", title="?"),
            lambda: charts.sweep(CELLS, "w", "stale", by="r", theory=CELLS[:2], title="?"),
            lambda: charts.staleness([{"time_ms": 1, "staleness_ms": 3}]),
            lambda: charts.pacelc(STORES, theory=[{"latency_ms": 4, "line": "round trip"}]),
            lambda: charts.log_table({"n1": {"log": ("a", "b"), "commit_index": 1}}),
        ],
    )
    def test_every_chart_can_be_drawn(self, chart: Any) -> None:
        bundle, _ = chart()._repr_mimebundle_()
        ElementTree.fromstring(bundle["image/svg+xml"])

    def test_a_sweep_over_integers_has_no_fractional_ticks(self) -> None:
        rows = [{"replicas": number, "wait": number * 2} for number in (1, 2, 3)]
        assert not {"1.0", "1.5"} & chart_texts(charts.sweep(rows, "replicas", "wait", title="?"))

    def test_a_log_table_uses_the_given_numbering_and_names(self) -> None:
        view = {"log": [Entry(2, "parcel lima 1"), Entry(2, "parcel lima 2")], "commit_index": 1}
        chart = charts.log_table({"b1": view}, first=0, names=("offset", "epoch"))
        assert {"0", "1", "offset", "epoch", "2"} <= chart_texts(chart)
        rows = chart.to_dict()["data"]["values"]
        assert [row["committed"] for row in rows] == [True, False]
        assert len({row["entry"] for row in rows}) == 2

    def test_a_data_frame_gives_the_same_chart_as_records(self) -> None:
        import pandas

        frame = pandas.DataFrame(CELLS)
        same = charts.quorum_grid(frame, "stale", title="?").to_dict()
        assert same == charts.quorum_grid(CELLS, "stale", title="?").to_dict()


class Entry(NamedTuple):
    term: int
    command: str


def chart_texts(chart: Any) -> set[str | None]:
    """Return the strings in a chart's SVG."""
    picture = chart._repr_mimebundle_()[0]["image/svg+xml"]
    return {element.text for element in ElementTree.fromstring(picture).iter()}


CELLS = [{"r": r, "w": w, "stale": (4 - r - w) / 10} for r in (1, 2) for w in (1, 2)]
STORES = [{"store": "s", "latency_ms": 4, "availability": 0.5, "consistency": "eventual"}]
