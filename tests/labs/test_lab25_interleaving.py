"""Lab 25: on real processes, another node's events may come between those of one handler."""

from functools import cache
from types import SimpleNamespace

import pytest

from grading.authoring.programs import bundle_of, designs, read_program
from tests.labs.projects import project_of

OTHER_HANDLERS = {
    "adjacent": [],
    "a timer": [("timer", "n3", None, "tick")],
    "a delivery": [("deliver", "n3", "c1", "a request")],
    "a crash": [("crash", "n3", None, "within")],
}
pytestmark = [pytest.mark.slow, pytest.mark.parametrize("other", OTHER_HANDLERS.values(), ids=OTHER_HANDLERS)]


@cache
def loaded():
    """Return the given code and the class of the monitor."""
    lab = project_of("25")
    given = bundle_of(lab, read_program(designs(lab)["reference"])).load().given
    return given, lab.lab.load_checks_modules(given)["checks.service_invariants"].SessionMonitor


def violated_rule(*events):
    rows = [(number * 1000, *event, 0) for number, event in enumerate(events)]
    system = SimpleNamespace(node_ids=("n1", "n2", "n3"))
    violation = loaded()[1](
        SimpleNamespace(system=system, trace=SimpleNamespace(rows=rows), fault_details={})
    ).scan()
    return violation and violation.rule


def exchange(source, destination, message):
    return [("send", source, destination, message), ("deliver", destination, source, message)]


@pytest.mark.parametrize("is_same_handler", [True, False])
def test_only_one_handler_may_still_send_an_old_term(other, is_same_handler):
    given, _ = loaded()
    request = given.RequestVote(1, "n1", 0, 0)
    rule = violated_rule(
        *exchange("n1", "n2", request),
        *exchange("n2", "n1", given.RequestVoteReply(2, False)),
        ("send", "n1", "n2", request),
        *([] if is_same_handler else [("timer", "n1", None, "retry")]),
        *other,
        ("send", "n1", "n3", request),
    )
    assert rule == (None if is_same_handler else "a server adopts a higher term")


@pytest.mark.parametrize("is_timeout", [True, False])
def test_the_cause_of_an_election_is_the_candidates_own_handler(other, is_timeout):
    given, _ = loaded()
    rule = violated_rule(
        *exchange("n1", "n2", given.RequestVote(1, "n1", 0, 0)),
        *exchange("n2", "n1", given.RequestVoteReply(1, True)),
        ("timer", "n2", None, "election") if is_timeout else ("deliver", "n2", "n1", "a pre-vote"),
        *other,
        ("send", "n2", "n1", given.RequestVote(2, "n2", 0, 0)),
    )
    assert rule == ("a server waits a full election timeout" if is_timeout else None)


@pytest.mark.parametrize("crashes", [True, False])
def test_a_report_is_lost_only_if_its_own_handler_crashes(other, crashes):
    given, _ = loaded()
    rule = violated_rule(
        ("timer", "n1", None, "apply"),
        ("fact", "n1", None, (("state machine report", "n1", 1, 1), given.Applied(1, None, True))),
        *other,
        ("crash", "n1", None, "within") if crashes else ("timer", "n1", None, "apply"),
    )
    assert rule == (None if crashes else "only committed entries are applied or announced")
