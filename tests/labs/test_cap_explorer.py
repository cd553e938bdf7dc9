"""The CAP explorer reports what its stores really did."""

import asyncio
import json
import random
import runpy
import sys
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from grading.content.course import open_lab
from labkit import Client, Node, unwritten
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.testkit.cap_explorer import LAB, load
from tests.testkit.served_stores import eventually

pytestmark = pytest.mark.lab("07")

explorer, regions, stores = load(), load("regions"), load("stores")
ROOT = LAB.parents[1]


@pytest.fixture
def cap():
    return explorer.cap_explorer()


@pytest.fixture(scope="module")
def given():
    """Lab 07's names, with the reference solutions of the earlier labs."""
    course = open_lab("07")
    return SimpleNamespace(**course.program(course.submitted(), ()).load().namespace)


def statuses(requests):
    return [request.status for request in requests]


def with_replica(replica):
    return explorer.Store(dict.fromkeys(explorer.REGIONS, replica), stores.DemoClient)


@pytest.mark.slow
def test_the_tour_shows_a_timeout_a_stale_read_and_a_lost_write(cap):
    tour = cap.tour()
    read, conflict = tour.steps["read"], tour.steps["conflict"]
    assert (read.cp.status, read.cp.latency_ms) == ("unavailable", pytest.approx(1000))
    assert (read.ap.status, read.ap.value) == ("stale", "€3")
    assert statuses([conflict.cp, conflict.ap]) == ["unavailable", "acknowledged"]
    assert (set(tour.cp.replicas.values()), set(tour.ap.replicas.values())) == ({"€4"}, {"€5"})
    assert (tour.cp.stale_reads, tour.cp.lost_values, tour.cp.linearizable) == (0, (), True)
    assert (tour.ap.availability, tour.ap.lost_values, tour.ap.linearizable) == (1, ("€4",), False)
    assert "The AP store has lost the acknowledged write of €4." in tour.steps["heal"].text
    assert [(side.reads, side.writes) for side in tour.cp.sides] == [(1, 1), (0, None)]
    assert (
        "The CP store gave up availability. The AP store gave up consistency." in tour.steps["verdict"].text
    )
    assert repr(cap.tour()) == repr(tour)


def test_the_tour_draws_no_conclusion_that_the_run_does_not_support():
    tour = explorer.cap_explorer(ap=explorer.CP_STORE, ap_name="second").tour("race")
    text = repr(tour).replace(tour.steps["proof"].text, "")  # the proof has runs of its own
    assert "The second store timed out" in text
    assert not [word for word in ("stale", "lost", "gave up consistency", "CAP theorem") if word in text]


@pytest.mark.slow
def test_latency_is_the_measured_round_trip_to_a_majority(cap, given):
    assert {id: regions.AZURE_NAMES[name] for id, name in explorer.REGIONS.items()} == given.PLACES
    cp, ap = cap.read("Singapore")  # its majority is Tokyo (73 ms) and Amsterdam (190 ms)
    assert 190 < cp.latency_ms < 195
    assert ap.latency_ms < 2


def test_one_cut_link_does_not_cut_a_region_off(cap):
    cap.perform("toggle", "Singapore", "Amsterdam")
    assert "partial partition" in cap.session.describe_network()
    assert statuses(cap.write("Amsterdam")) == ["acknowledged", "acknowledged"]
    assert [request.value for request in cap.read("Singapore")] == ["€4", "€4"]
    for other in ("Virginia", "São Paulo", "Tokyo"):
        cap.perform("toggle", "Singapore", other)
    assert cap.session.describe_network().startswith("Partition: Singapore is cut off")
    assert statuses(cap.read("Singapore")) == ["unavailable", "fresh"]
    cap.perform("toggle", "Amsterdam", "Singapore")
    cap.perform("toggle", "Tokyo", "Singapore")
    assert statuses(cap.read("Singapore")) == ["fresh", "fresh"]


def test_availability_is_measured_for_each_side_of_the_latest_partition(cap):
    assert (cap.cp.sides, cap.cp.availability) == ((), None)
    cap.isolate("Amsterdam")
    others = regions.NAMES[1:]
    assert cap.cp.sides == ((others, 1, None), (("Amsterdam",), 0, None))
    assert "Amsterdam: reads 100%, writes not tried" in repr(cap)
    cap.write("Amsterdam")
    cap.perform("toggle", "Virginia", "Tokyo")  # the sides stay the same
    cap.heal()
    assert cap.cp.sides == ((others, 1, None), (("Amsterdam",), 0, 0))
    assert (cap.cp.availability, cap.ap.availability) == (0, 1)
    cap.isolate("Tokyo")
    assert cap.cp.sides[1] == (("Tokyo",), 0, None)


def test_the_tours_first_stale_read_is_the_learners_own(cap):
    for _ in range(3):
        cap.perform("tour")
    assert (cap.ap.stale_reads, cap.ap.linearizable) == (0, True)
    assert repr(cap).count("? no read since the write") == 2
    assert 'data-verdict="True"' not in cap.html()
    assert cap.read("Singapore")[1].status == "stale"
    assert cap.ap.linearizable is False


def test_a_write_during_a_partition_costs_each_store_one_property(cap):
    cap.isolate("Tokyo", "Singapore")
    cap.write("Amsterdam")
    cap.heal()
    assert [(store.availability, store.linearizable) for store in (cap.cp, cap.ap)] == [(0, True), (1, False)]


@pytest.mark.slow
def test_a_request_that_outwaits_the_partition_has_still_failed():
    cap = explorer.cap_explorer(cp=stores.tunable_store(3, 3, 60_000, True))
    cap.isolate("Tokyo", "Singapore")
    cap.heal()
    assert cap.cp.availability == 0
    assert "✕ 2 requests failed" in repr(cap)
    assert "Tokyo: unavailable, then fresh." in cap.html()


def test_a_strip_resumes_after_a_pause_only_with_its_next_request():
    reads = [("fresh", 0, 2), ("stale", 2200, 2202)]
    side = SimpleNamespace(requests=[load("metrics").Request("Tokyo", "read", "€3", *read) for read in reads])
    session = SimpleNamespace(pauses={1000: 2000}, now_ms=3000)
    assert list(load("drawing")._spans(session, side, "Tokyo")) == [(0, 1000, "fresh"), (2200, 3000, "stale")]


def test_an_isolate_button_keeps_earlier_cuts_but_the_method_restores_them(cap):
    cap.perform("reset")  # leaves the tour
    for region in ("Tokyo", "São Paulo"):
        button = ElementTree.fromstring(cap.html()).find(f".//*[@aria-label='Isolate {region}']")
        cap.perform(*json.loads(button.get("data-command")))
    assert regions.components(cap.session.cuts)[1:] == [("São Paulo",), ("Tokyo",)]
    cap.isolate("Virginia")
    assert regions.components(cap.session.cuts)[1:] == [("Virginia",)]


def test_a_write_that_a_later_write_observed_is_not_lost(cap):
    cap.write("Amsterdam")  # €4, which everybody sees
    cap.isolate("Singapore")
    cap.write("Amsterdam")  # €5, which €7 observes and overwrites
    cap.write("Singapore")  # €6, which €7 has not seen
    cap.write("Virginia")
    assert cap.ap.lost_values == ()  # Singapore still holds €6
    cap.heal()
    assert (cap.cp.lost_values, cap.ap.lost_values) == ((), ("€6",))
    cap.write("Singapore")
    assert cap.ap.lost_values == ("€6",)


def test_of_two_overlapping_writes_neither_is_lost_or_stale():
    metrics, store = load("metrics"), load("deployment").Deployment("AP", explorer.AP_STORE)
    store.initialize()
    store.submit("Amsterdam", "€4")
    store.submit("Singapore", "€5")
    store.advance(10)
    for region in ("Amsterdam", "Singapore"):
        store.submit(region)
    store.advance(1000)
    reads = metrics.requests_of(store.operations, store.now_ms)[-2:]
    assert [(read.value, read.status) for read in reads] == [("€4", "fresh"), ("€5", "fresh")]
    assert len(set(store.replicas.values())) == 1
    assert metrics.lost_values(store.operations, store.snapshots, store.run.trace) == ()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_under_random_clicks_cp_stays_linearizable_and_ap_stays_available(cap, seed):
    choices = random.Random(seed)
    for _ in range(16):
        one, other = choices.sample(regions.NAMES, 2)
        commands = [("write", one), ("write", one), ("toggle", one, other), ("isolate", one, other)]
        cap.perform(*choices.choice(commands))
    cap.heal()
    assert (cap.cp.linearizable, cap.cp.stale_reads, cap.cp.lost_writes) == (True, 0, 0)
    assert cap.cp.availability < cap.ap.availability == 1
    assert set(cap.ap.replicas.values()) == {f"€{cap.session.price}"}


def test_reset_returns_to_the_same_run(cap):
    cap.perform("tour")
    first = repr(cap)
    cap.isolate("Tokyo")
    cap.write("Tokyo")
    cap.perform("tour")  # after free play, this restarts the tour
    cap.perform("tour")
    assert repr(cap) == first


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "read", "lost"),
    [
        ("primary-backup", "unavailable", 0),
        ("majority", "unavailable", 0),
        ("R = W = 1", "stale", 1),
        ("last writer wins", "stale", 1),
        ("Raft", "unavailable", 0),
    ],
)
def test_the_stores_of_other_labs_plug_in(given, name, read, lost):
    store = given.raft_store() if name == "Raft" else given.STORES[name]
    tour = explorer.cap_explorer(cp=store, cp_name=name).tour()
    assert tour.steps["write"].cp.status == "acknowledged"
    assert (tour.steps["read"].cp.status, tour.cp.lost_writes) == (read, lost)
    assert tour.cp.linearizable == (read == "unavailable")
    assert tour.cp.replicas["Amsterdam"] == ("€5" if lost else "€4")
    last = tour.run("race").steps["race"]
    assert (last.cp.value, "costs latency" in last.text) == (("€5", False) if lost else ("€6", True))
    assert load("stages").stage(tour).count("Write €6: OK") == 2


def test_a_store_that_hides_its_values_gets_no_count_of_lost_writes():
    class Secretive(stores.APReplica):
        def observe(self):
            return {}

    tour = explorer.cap_explorer(ap=with_replica(Secretive)).tour()
    assert (tour.ap.lost_writes, tour.ap.replicas["Tokyo"]) == (None, "?")


def test_a_client_that_never_gives_up_does_not_hang_the_explorer():
    class Patient(stores.DemoClient):
        def on_timer(self, name):
            pass

    cap = explorer.cap_explorer(cp=explorer.Store(explorer.CP_STORE.nodes, Patient))
    cap.isolate("Tokyo")
    assert cap.read("Tokyo")[0] is None
    assert "The CP store has not responded." in cap.html()


class Unfinished(Node):
    on_message = unwritten("5.6")


class Silent(Client):
    def on_invoke(self, operation):
        pass


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"on": "cloud"}, 'on must be "simulator" or "ray"'),
        ({"cp": "majority"}, "The CP store is not a store"),
        ({"ap": explorer.Store({"n1": Node}, Silent)}, "maps n1 to n5"),
        ({"ap": with_replica(Unfinished)}, r"The AP store stopped: .*5\.6"),
        ({"cp": explorer.Store(explorer.CP_STORE.nodes, Silent)}, "did not acknowledge a write"),
    ],
)
def test_bad_arguments_give_a_clear_error(arguments, message):
    with pytest.raises((ValueError, explorer.StoreError), match=message):
        explorer.cap_explorer(**arguments)


def test_a_bad_command_changes_nothing(cap):
    before = repr(cap)
    for command in (["write", "Paris"], ["isolate"], ["toggle", "Tokyo", "Tokyo"], ["jump"]):
        with pytest.raises(ValueError, match="region|Unknown command"):
            cap.perform(*command)
    assert repr(cap) == before
    assert cap.write("Tokyo")[0].value == "€4"
    cap.close()
    with pytest.raises(explorer.StoreError, match="has stopped"):
        cap.heal()


def test_without_ray_the_error_points_to_the_simulator(monkeypatch):
    monkeypatch.setattr(load("deployment"), "find_spec", lambda name: None)
    with pytest.raises(explorer.StoreError, match="Ray is not installed.*simulator"):
        explorer.cap_explorer(on="ray")


@pytest.mark.slow
def test_an_idle_explorer_stops_its_processes_and_offers_to_restart(monkeypatch):
    async def leave_alone():
        cap = explorer.cap_explorer(on="processes")
        try:
            cap.perform("reset")
            clusters = [side.deployment.run for side in cap.session.sides]
            async with asyncio.timeout(120):
                while not cap.session.is_closed:
                    await asyncio.sleep(0.05)
            assert [cluster.is_closed for cluster in clusters] == [True, True]
            return cap.html()
        finally:
            cap.close()

    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    monkeypatch.setattr("labkit.cluster.processes.idle.TOUR_IDLE_S", 2)
    page = asyncio.run(leave_alone())
    assert "was not used" in page
    assert "Restart the tour" in page


def test_loading_a_learners_cell_for_a_check_does_not_start_ray(monkeypatch):
    monkeypatch.setattr(load("deployment"), "find_spec", lambda name: None)
    cell = Section("own cell", 'from explorer import cap_explorer\ncap = cap_explorer(on="ray")')
    loaded = Bundle(sections=(cell,)).load()
    assert (loaded.problems, loaded.namespace["cap"].session.on) == ([], "simulator")


def test_clicks_run_in_order_and_a_failing_store_is_reported_in_the_view():
    class Fragile(stores.APReplica):
        def on_message(self, source, message):
            if getattr(message, "value", None) == "€5":
                raise KeyError("<b>tea</b>")
            super().on_message(source, message)

    async def click():
        cap._repr_mimebundle_()
        for command in (["write", "Tokyo"], ["write", "Virginia"], ["heal"]):
            cap._widget._handle_custom_msg(command, [])
        await asyncio.sleep(0)
        await cap._task

    cap = explorer.cap_explorer(ap=with_replica(Fragile))
    asyncio.run(click())
    assert cap.ap.replicas["Virginia"] == "€4"
    assert "The AP store stopped: KeyError: &#x27;&lt;b&gt;tea" in cap._widget.html
    assert cap.session.is_closed


def test_names_stay_text_in_the_view_and_in_the_picture():
    cap = explorer.cap_explorer(cp_name='<img src="x">')
    cap.read("Tokyo")
    for markup in (cap.html(), cap.picture().svg()):
        root = ElementTree.fromstring(markup)
        assert not [element for element in root.iter() if element.tag.endswith("img")]
        assert '<img src="x">' in "".join(root.itertext())


@pytest.mark.slow
def test_the_strips_are_drawn_to_scale(cap):
    drawing, session = load("drawing"), cap.tour().session
    root = ElementTree.fromstring(f"<g>{drawing.draw_strips(session, session.sides[0])}</g>")
    down = root.findall(".//*[@data-strip='Tokyo']/*[@fill='url(#cx-fill-unavailable)']")
    (_, _), (cut_ms, _), (healed_ms, _) = session.network_changes
    pixels_per_ms = (drawing.TimeAxis.right - drawing.TimeAxis.left) / drawing.WINDOW_MS
    ((paused_ms, resumed_ms),) = session.pauses.items()
    widths = [ms * pixels_per_ms for ms in (paused_ms - cut_ms, healed_ms - resumed_ms)]
    assert [float(each.get("width")) for each in down] == pytest.approx(widths, abs=0.1)


def test_without_a_browser_the_output_is_a_picture_and_text(cap):
    bundle = cap._repr_mimebundle_()
    for form in ("image/svg+xml", "text/plain"):
        assert "Read in Singapore: timeout" in bundle[form]
        assert "Read in Singapore: €3, stale" in bundle[form]
        assert "Singapore got 2 of the 3 replies that it needs" in bundle[form]
        assert "Singapore asked no other region." in bundle[form]
    assert "Lost at the cut: Singapore to Amsterdam, " in bundle["text/plain"]
    assert "var(" not in bundle["image/svg+xml"]


def test_the_readme_picture_is_up_to_date():
    figures = ROOT / "labs" / "figures"
    drawn = runpy.run_path(str(figures / "make.py"))["cap_explorer_picture"]()
    assert (figures / "cap_explorer.svg").read_text(encoding="utf-8") == drawn + "\n"


def test_processes_that_do_not_fit_are_refused_and_can_be_tried_again(monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    monkeypatch.setenv("LABKIT_STRICT", "0")
    cap = explorer.cap_explorer(on="processes")

    async def click():
        cap._clicked(["tour"])
        await cap._task

    for megabytes in (50, 90):
        monkeypatch.setattr(
            "labkit.cluster.processes.footprint.free_bytes", lambda free=megabytes << 20, **_: free
        )
        asyncio.run(click())
        assert f"only {megabytes} MB are free" in cap.html()
        assert "Try again" in cap.html()


def test_a_slow_start_counts_its_seconds(cap, monkeypatch):
    monkeypatch.setattr(sys.modules[type(cap).__module__], "PROGRESS_INTERVAL_S", 0.01)
    with cap._showing_elapsed_time():
        eventually(lambda: "Still starting after" in cap.html())


def test_the_availability_table_says_why_cut_links_are_no_partition(cap):
    cap.perform("reset")
    assert "No partition yet" in cap.html()
    cap.perform("toggle", "Amsterdam", "Singapore")
    assert "All regions are still connected" in cap.html()
    assert "No partition yet" not in cap.html()
