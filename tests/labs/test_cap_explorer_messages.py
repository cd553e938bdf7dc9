"""The CAP explorer draws the messages of the learner's request, and no others."""

import random
from xml.etree import ElementTree

import pytest

from grading.content.course import open_lab
from tests.testkit.cap_explorer import load

pytestmark = pytest.mark.lab("07")

explorer, regions, stores = load(), load("regions"), load("stores")
CUT_OFF_READ = {
    "Singapore to Amsterdam": "lost",
    "Singapore to Virginia": "lost",
    "Singapore to São Paulo": "lost",
    "Singapore to Tokyo": "message",
    "Tokyo to Singapore": "reply",
}


@pytest.fixture(scope="module")
def own_stores():
    course = open_lab("07")
    names = course.program(course.submitted(), ()).load().namespace
    return names["STORES"] | {"Raft": names["raft_store"]()}


def arrows(cap):
    """The kind of each arrow, on each of the two maps."""
    maps = ElementTree.fromstring(cap.html()).findall(".//*[@class='cx-store cx-map']")
    return [
        {each.get("data-route"): each.get("data-kind") for each in map.findall(".//*[@data-route]")}
        for map in maps
    ]


def replies(cap):
    """The regions that the left store counted in each phase."""
    return [list(phase.replies) for phase in cap.session.sides[0].scene.phases]


def test_singapore_gets_two_of_three_replies_while_the_ap_store_asks_nobody():
    cap = explorer.cap_explorer()
    cap.isolate(*regions.ASIA)
    cap.write("Amsterdam")
    assert replies(cap) == [["Amsterdam", "Virginia", "São Paulo"]] * 2
    assert arrows(cap)[1]["Amsterdam to Virginia"] == "not waited for"
    cap.read("Singapore")
    assert arrows(cap) == [CUT_OFF_READ, {}]
    assert replies(cap) == [["Singapore", "Tokyo"]]
    assert cap.picture().svg().count('data-kind="lost"') == 3


def test_only_the_healing_that_loses_a_write_shows_it():
    cap = explorer.cap_explorer()
    cap.isolate("Tokyo")
    cap.write("Tokyo")
    cap.write("Virginia")
    cap.heal()
    (hop,) = cap.session.sides[1].scene.hops
    assert (hop.route[1], hop.value) == ("Tokyo", "€5")
    assert "Acknowledged, then lost: €4\n  Overwritten by €5 in Tokyo." in repr(cap)
    assert "Consistency: ✕ not linearizable" in repr(cap)
    cap.isolate("Tokyo")
    assert "then lost" not in repr(cap)


def test_a_late_reply_to_the_first_phase_does_not_count_for_the_second():
    cap = explorer.cap_explorer()
    cap.write("Singapore")
    assert replies(cap) == [["Singapore", "Tokyo", "Amsterdam"]] * 2
    assert arrows(cap)[0]["Virginia to Singapore"] == "not waited for"


def declaring(quorum_sizes):
    replica = type("Mine", (stores.CPReplica,), {"quorum_sizes": quorum_sizes})
    return explorer.Store(dict.fromkeys(explorer.REGIONS, replica), stores.DemoClient)


@pytest.mark.parametrize(
    "declaration",
    [(3, 3), lambda self, kind: (3,), lambda _: 3, lambda _: ("3",), lambda _: (0,), lambda _: (9,)],
)
def test_a_malformed_declaration_of_quorums_is_refused(declaration):
    with pytest.raises(explorer.StoreError, match="Mine.quorum_sizes must be a class method"):
        explorer.cap_explorer(cp=declaring(declaration))


def test_a_request_that_succeeds_below_the_declared_quorum_gets_no_count():
    cap = explorer.cap_explorer(cp=declaring(lambda _: (4, 4)))
    assert cap.read("Tokyo")[0].status == "fresh"
    assert replies(cap) == []


def test_a_request_that_postpones_a_heartbeat_does_not_cause_it():
    class Beating(stores.CPReplica):
        def on_message(self, source, message):
            super().on_message(source, message)
            self.set_timer(0, 100)

        def on_timer(self, name):
            if name == 0:
                self.broadcast(stores.Holding(0, self.version))
            super().on_timer(name)

    cap = explorer.cap_explorer(
        cp=explorer.Store(dict.fromkeys(explorer.REGIONS, Beating), stores.DemoClient)
    )
    cap.isolate(*regions.ASIA)
    cap.read("Singapore")
    assert arrows(cap)[0] == CUT_OFF_READ


@pytest.mark.slow
def test_a_coordinating_client_gets_a_count_only_if_it_declares_its_quorums(own_stores):
    nodes, client = own_stores["majority"]

    class Undeclared(client):
        quorum_sizes = None

    cap = explorer.cap_explorer(cp=own_stores["majority"], ap=explorer.Store(nodes, Undeclared))
    cap.write("Singapore")
    assert replies(cap) == [["Singapore", "Tokyo", "Amsterdam"]] * 2
    cap.isolate(*regions.ASIA)
    cap.read("Singapore")
    assert arrows(cap) == [CUT_OFF_READ] * 2
    assert replies(cap) == [["Singapore", "Tokyo"]]
    assert cap.html().count("cx-tally") == 1


@pytest.mark.slow
def test_a_request_to_the_primary_also_travels_to_the_backup(own_stores):
    cap = explorer.cap_explorer(cp=own_stores["primary-backup"], ap=own_stores["last writer wins"])
    cap.read("Singapore")
    to_primary = {"Singapore to Amsterdam": "message", "Amsterdam to Singapore": "reply"}
    to_backup = {"Amsterdam to Virginia": "message", "Virginia to Amsterdam": "reply"}
    assert arrows(cap) == [to_primary | to_backup, {}]


@pytest.mark.slow
def test_a_leader_that_batches_is_seen_to_wait_for_a_majority(own_stores):
    cap = explorer.cap_explorer(cp=own_stores["Raft"])
    cap.read("Singapore")
    replied = {route for route, kind in arrows(cap)[0].items() if kind == "reply"}
    assert replied == {"Virginia to Amsterdam", "São Paulo to Amsterdam", "Amsterdam to Singapore"}
    cap.isolate(*regions.ASIA)
    cap.write("Amsterdam")
    assert arrows(cap)[0]["Amsterdam to Tokyo"] == "lost"


@pytest.mark.slow
@pytest.mark.parametrize(("r", "w", "two_phase"), [(3, 3, True), (1, 3, True), (4, 1, True), (2, 4, False)])
def test_under_random_cuts_the_messages_and_the_count_explain_the_outcome(r, w, two_phase):
    cap, choices = explorer.cap_explorer(cp=stores.tunable_store(r, w, 1000, two_phase)), random.Random(r)
    for _ in range(15):
        cuts = frozenset(choices.sample(regions.LINKS, choices.randrange(11)))
        cap.session.finish(cap.session.set_cuts(cuts))
        region = choices.choice(regions.NAMES)
        outcomes = choices.choice([cap.read, cap.write])(region)
        for side, request, drawn in zip(cap.session.sides, outcomes, arrows(cap), strict=True):
            last = side.scene.phases[-1]
            assert (len(last.replies) < last.needed) == (request.status == "unavailable")
            for route, kind in drawn.items():
                assert region in route
                assert (kind == "lost") == (regions.link_between(*route.split(" to ")) in cuts)
