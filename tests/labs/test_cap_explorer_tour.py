"""The CAP tour asks before it tells, and draws only conclusions that its runs support."""

import re
from xml.etree import ElementTree

import pytest

from labkit import Client, Node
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
    without_images = re.sub("<img [^>]*>", "", cap.html())  # HTML does not close them
    return " ".join(ElementTree.fromstring(without_images).itertext())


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
    assert not re.search(r">[^<]*\bn\d", load("worlds").svg())  # the picture names regions, not nodes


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


@pytest.mark.slow
def test_back_shows_each_step_as_it_was_and_runs_nothing():
    cap, seen = explorer.cap_explorer(), []
    for name in NAMES:
        cap.perform(*(("tour", "wait") if name == "read" else ("tour",)))
        seen.append(words(cap))
    end_ms = cap.session.now_ms
    for index in reversed(range(len(NAMES) - 1)):
        cap.perform("back")
        if NAMES[index] == "choice":
            assert "You chose: Wait" in words(cap)
        else:
            assert words(cap) == seen[index]
    cap.perform("back")  # there is no earlier step
    for _ in NAMES[1:]:
        cap.perform("tour")
    assert (words(cap), cap.session.now_ms) == (seen[-1], end_ms)

    assert "Explore on your own" in words(cap)
    cap.perform("tour")
    assert "cx-controls" in cap.html()


def test_going_back_does_not_skip_the_choice():
    cap = at_step("choice")
    asked = words(cap)
    cap.perform("back")
    cap.perform("tour")
    assert words(cap) == asked


def test_a_write_in_the_minority_fails_in_free_play():
    cap = explorer.cap_explorer()
    cap.perform("asia")
    cap.write("Singapore")
    assert (cap.cp.sides[1].writes, cap.ap.sides[1].writes) == (0, 1)


class SingleCopy(Node):
    def on_start(self):
        self.value, self.results = None, {}

    def on_message(self, source, message):
        if (source, message.request) not in self.results:
            self.value = self.results[source, message.request] = message.value or self.value
        self.send(source, stores.Result(message.request, self.results[source, message.request]))


class RetriesForever(Client):
    server = "n1"

    def on_start(self):
        self.operation, self.number = None, 0

    def on_invoke(self, operation):
        self.operation, self.number = operation, self.number + 1
        self.on_timer("retry")

    def on_timer(self, name):
        if self.operation:
            self.send(self.server, stores.Submit(self.number, self.operation.value, 0))
            self.set_timer("retry", 400)

    def on_message(self, source, message):
        if self.operation and message.request == self.number:
            self.complete(self.operation, message.value if self.operation.f == "read" else None)
            self.operation = None


class RetriesInSingapore(RetriesForever):
    server = "n5"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("client", "expected"),
    [
        (
            RetriesForever,
            {
                "read": "The CP store did not answer",
                "conflict": "no price to raise",
                "heal": "Acknowledged: €3 + €1 = €4.",
                "verdict": "Asia got no answers",
            },
        ),
        (RetriesInSingapore, {"heal": "either may win", "verdict": "São Paulo got no answers"}),
    ],
)
def test_the_claims_hold_for_a_single_copy(client, expected):
    cap = explorer.cap_explorer(cp=explorer.Store(dict.fromkeys(explorer.REGIONS, SingleCopy), client))
    seen = {}
    for name in NAMES:
        cap.perform("tour")
        seen[name] = words(cap)
    assert [text for name, text in expected.items() if text not in seen[name]] == []
    assert seen["heal"].count("€3 + €1 + €2") == 1  # the AP store
    assert "it behaved like a single copy" in seen["verdict"]
    assert ("Both stores have acknowledged" in seen["write"]) == (client is RetriesForever)
    assert "The AP store has acknowledged both rises" in seen["conflict"]
    assert "%" not in seen["verdict"]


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
