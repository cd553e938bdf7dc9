"""A trace, a counterexample and a history for the tests of figures."""

from xml.etree import ElementTree

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import History
from labkit.nodes.message import message
from labkit.nodes.trace import Trace
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from tests.testkit.legacy_steps import sendings


@message
class Put:
    key: str
    value: str


@message
class Done:
    key: str


HOSTILE = "</script><img src=x onerror=alert(1)>&\"'\x00"


def lost_reply(value: str = "a") -> Trace:
    """c1 sends its request to n1 twice, because the first response is lost."""
    ask, answer = Put("x", value), Done("x")
    return Trace(
        ("n1", "c1"),
        [
            (0, "start", "n1", None, None, 1),
            (0, "start", "c1", None, None, 1),
            (0, "invoke", "c1", None, ("put", "x", value), 0),
            (0, "send", "c1", "n1", ask, 1),
            (4_000, "deliver", "n1", "c1", ask, 1),
            (4_000, "save", "n1", None, {"log": (value,)}, 0),
            (4_000, "send", "n1", "c1", answer, 2),
            (4_000, "drop", "c1", "n1", answer, 2),
            (50_000, "timer", "c1", None, "retry", 0),
            (50_000, "send", "c1", "n1", ask, 3),
            (54_000, "deliver", "n1", "c1", ask, 3),
            (54_000, "save", "n1", None, {"log": (value, value)}, 0),
            (54_000, "send", "n1", "c1", answer, 4),
            (57_000, "deliver", "c1", "n1", answer, 4),
            (57_000, "ok", "c1", None, None, 0),
        ],
    )


def two_leaders() -> Counterexample:
    """Three steps: a vote, a crash that loses it, and a second vote."""
    ask = Put("vote", "n2")
    return Counterexample(
        check="9.E",
        rule="a node votes once",
        what="n1 voted twice",
        steps=(
            FormattedStep(
                ScheduleStep("timer", "n2", None, "election"),
                (("term", "0", "1"),),
                sendings([("n1", ask), ("n3", ask)]),
            ),
            FormattedStep(ScheduleStep("deliver", "n1", "n2", ask), (("voted_for", "None", "n2"),)),
            FormattedStep(ScheduleStep("start", "n1"), (("voted_for", "n2", "None"),)),
        ),
        events=90,
        seed="7",
        setup={},
    )


def svg_texts(svg: str) -> list[str]:
    return [
        element.text or "" for element in ElementTree.fromstring(svg).iter() if element.tag.endswith("text")
    ]


def stale_read() -> History:
    """c1 reads 1 after c3 has read 2. c2 wrote the 2 and never received a response."""
    history = History()
    first = history.invoke("c1", "write", "x", 1, time_us=0)
    history.ok(first.id, time_us=10_000)
    history.invoke("c2", "write", "x", 2, time_us=12_000)
    fresh = history.invoke("c3", "read", "x", time_us=13_000)
    history.ok(fresh.id, 2, time_us=17_000)
    stale = history.invoke("c1", "read", "x", time_us=20_000)
    history.ok(stale.id, 1, time_us=25_000)
    history.annotate(12_000, 18_000, "n1 | n2")
    return history
