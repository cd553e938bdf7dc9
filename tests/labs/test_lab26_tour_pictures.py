"""Lab 26: the tour draws the request that led to a reply, whichever request arrived first."""

import subprocess
import sys

import pytest

from tests.testkit.course_files import ROOT

SCRIPT = """
import sys, types
from labkit.nodes.trace import Event
from support.tour_pictures import draw_exchange

MESSAGES = {  # the type of the last item stands for the message's class
    "first": ("g1a", "g2a", ""),
    "second": ("g1a", "g2a", ""),
    "replicate": ("g2a", "g2b", ""),
    "accept": ("g2b", "g2a", ""),
    "refusal": ("g2a", "g1a", 0),
    "reply": ("g2a", "g1a", ""),
}

def event(time, word):
    if word == "timer":
        return Event(time, "timer", "g2a")
    name = word.removeprefix(">")
    source, destination, data = MESSAGES[name]
    if word == name:
        return Event(time, "send", source, destination, data, name)
    return Event(time, "deliver", destination, source, data, name)

trace = [event(time, word) for time, word in enumerate(sys.argv[1].split())]
run = types.SimpleNamespace(
    events=lambda *kinds: [event for event in trace if event.kind in kinds],
    sent=lambda: run.events("send"),
    ms_until=lambda event: event.time_us / 1000,
    draw=lambda sends: print(*(send.id for send in sorted(sends))),
)
draw_exchange(run, "g1a", "g2a", "deliver")
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("trace", "expected"),  # "name" is a send, and ">name" its delivery
    [
        ("first second >first replicate >second >replicate accept >accept reply >reply", "first reply"),
        ("first second >first >second replicate >replicate accept >accept reply >reply", "second reply"),
        ("first second >second timer reply >first >reply", "second reply"),
        ("first >first refusal >refusal second >second reply >reply", "first refusal second reply"),
    ],
    ids=["in order", "first ignored", "sent by a timer", "retried"],
)
def test_a_reply_is_drawn_with_its_request(trace, expected):
    lab = ROOT / "labs" / "26_sharded_store_project"
    drawn = subprocess.check_output([sys.executable, "-c", SCRIPT, trace], cwd=lab, text=True)
    assert drawn.strip() == expected
