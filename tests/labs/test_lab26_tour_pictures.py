"""Lab 26: the tour draws the request that led to a reply, whichever request arrived first."""

import subprocess
import sys

import pytest

from tests.testkit.course_files import ROOT

SCRIPT = """
import sys, types
from labkit.nodes.trace import Event
from support.tour_pictures import draw_exchange

def message(id, source, destination):
    return [("send", source, destination, "", id), ("deliver", destination, source, "", id)]

requests = [message(id, "g1a", "g2a") for id in (1, 2, 3)]
replicate, accept, reply = message(4, "g2a", "g2b"), message(5, "g2b", "g2a"), message(6, "g2a", "g1a")
arrivals = [arrival for _, arrival in requests]
arrivals.insert(int(sys.argv[1]), replicate[0])
rows = [*(send for send, _ in requests), *arrivals, replicate[1], *accept, *reply]
trace = [Event(time, *row) for time, row in enumerate(rows)]
run = types.SimpleNamespace(
    events=lambda *kinds: [event for event in trace if event.kind in kinds],
    sent=lambda: run.events("send"),
    ms_until=lambda event: event.time_us / 1000,
    draw=lambda sends: print(sorted(send.id for send in sends)),
)
draw_exchange(run, "g1a", "g2a", "deliver")
"""


@pytest.mark.slow
@pytest.mark.parametrize("answered", [1, 2, 3])
def test_a_reply_is_drawn_with_the_request_that_was_replicated(answered):
    lab = ROOT / "labs" / "26_sharded_store_project"
    drawn = subprocess.check_output([sys.executable, "-c", SCRIPT, str(answered)], cwd=lab, text=True)
    assert drawn == f"[{answered}, 6]\n"
