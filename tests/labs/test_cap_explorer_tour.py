"""The CAP tour asks before it tells, and draws only conclusions that its runs support."""

from __future__ import annotations

from xml.etree import ElementTree

import pytest

from tests.testkit.cap_explorer import load

pytestmark = pytest.mark.lab("07")

explorer, stores = load(), load("stores")
NAMES = [stop.name for stop in load("tour").STOPS]


def at_step(name, **arguments):
    cap = explorer.cap_explorer(**arguments)
    for _ in range(NAMES.index(name) + 1):
        cap.perform("tour")
    return cap


def words(cap):
    return " ".join(ElementTree.fromstring(cap.html()).itertext())


def test_asia_has_the_same_events_in_both_worlds():
    def in_asia(world):
        events = [each for each in world.trace if each.node in ("n4", "n5", "c5") and each.kind != "drop"]
        return [(each.time_us, each.kind, each.node, each.peer, each.data) for each in events]

    quiet, written = load("worlds").two_worlds()
    assert in_asia(quiet) == in_asia(written)
    assert ("deliver", "n5", "n4") in [event[1:4] for event in in_asia(quiet)]
    assert (quiet.price, written.price) == ("€3", "€4")
    history = [(each.kind, each.node) for each in written.trace if each.kind in ("invoke", "ok")]
    assert history == [("invoke", "c1"), ("ok", "c1"), ("invoke", "c5"), ("ok", "c5")]
    assert load("worlds").svg().count(">answers €3<") == 2


def test_the_two_round_trips_of_a_write_are_explained():
    cap = at_step("write")
    assert len(cap.session.sides[0].scene.phases) == 2
    assert "The CP store took two round trips" in words(cap)
    assert "The AP store took" not in words(cap)


def test_nothing_before_the_choice_gives_away_the_read():
    cap = explorer.cap_explorer()
    assert " ms" not in words(cap)
    for _ in range(NAMES.index("read")):
        cap.perform("tour")
        assert not [word for word in ("vailab", "onsisten", "timeout", "inearizable") if word in words(cap)]
    assert "€4" not in words(cap)
    assert "lk-next" not in cap.html()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("choice", "result", "row"),
    [("answer", "You answered", "answers €3"), ("wait", "You chose to wait", "waits")],
)
def test_the_choice_counts_once_and_returns_in_the_proof(choice, result, row):
    cap = at_step("choice")
    cap.perform("tour", choice)
    cap.perform("tour", "wait")
    assert result in words(cap)
    cap.perform("tour")
    assert f"{row} (your choice)" in cap.html()


@pytest.mark.slow
def test_only_one_of_two_acknowledged_rises_survives():
    shown = words(at_step("heal"))
    assert "€3 + €1 = €4. Stored: €4 ✓" in shown
    assert "€3 + €1 + €2 = €6. Stored: €5 ✕" in shown
    assert "The AP store has lost Amsterdam's rise of €1" in shown


@pytest.mark.slow
def test_a_read_overtakes_an_update_on_a_healthy_network():
    tour = explorer.cap_explorer().tour("race")
    cp, ap = map(load("race").race_of, tour.session.sides)
    assert not tour.session.cuts
    assert ap.update.sent_ms < ap.write.end_ms < ap.read.start_ms < ap.read.end_ms < ap.update.arrived_ms
    assert [(each.read.status, each.read.value) for each in (cp, ap)] == [("fresh", "€6"), ("stale", "€5")]
    assert 370 < cp.write.end_ms < cp.read.start_ms
    assert "consistency costs latency" in tour.steps["race"].text


@pytest.mark.slow
def test_the_outcomes_of_the_race_wait_for_its_animation():
    delayed = ElementTree.fromstring(at_step("race").html()).findall(".//g[@class='cx-conclusion']")
    assert ["Write €6: OK" in "".join(group.itertext()) for group in delayed] == [True, True]


class Unreplicated(stores.APReplica):
    def on_message(self, source, message):
        if not isinstance(message, stores.Offer):
            super().on_message(source, message)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("store", "unfounded"),
    [
        (explorer.CP_STORE, ["has lost", "overtook", "costs latency", "an old price"]),
        (explorer.AP_STORE, ["did not answer", "costs latency", "was right"]),
        (stores.tunable_store(1, 5, 1000, False), ["has lost", "both rises", "price is now", "an old price"]),
        (stores.tunable_store(5, 1, 1000, False), ["both rises", "A single copy", "overtook"]),
        (stores.tunable_store(3, 3, 600_000, True), ["has lost", "overtook"]),
        (
            explorer.Store(dict.fromkeys(explorer.REGIONS, Unreplicated), stores.DemoClient),
            ["overtook", "Stored"],
        ),
    ],
)
def test_other_stores_get_no_unfounded_lesson(store, unfounded):
    cap = explorer.cap_explorer(store, store)
    for _ in NAMES:
        cap.perform("tour")
        assert [text for text in unfounded if text in cap.html()] == []
    assert "Step 10 of 10" in words(cap)
