"""The history figure on a true time axis, with highlighted operations and named rows."""

from xml.etree import ElementTree

import pytest

from labkit import History, check_linearizable, history_figure
from labkit.consistency.models import Register

SVG = "{http://www.w3.org/2000/svg}"


@pytest.fixture
def history() -> History:
    """A write of 1.5 ms, a stale read of 373 ms, a read that times out, and a read after it."""
    made = History()
    made.ok(made.invoke("c1", "write", "tea", "€4", time_us=0).id, time_us=1_500)
    made.ok(made.invoke("c5", "read", "tea", time_us=10_000).id, None, time_us=383_000)
    made.info(made.invoke("c5", "read", "tea", time_us=400_000).id, time_us=700_000)
    made.ok(made.invoke("c5", "read", "tea", time_us=800_000).id, "€4", time_us=802_000)
    return made


def durations(figure) -> list[float]:
    return [end - start for _, start, end, *_ in figure.data()["operations"]]


def test_durations_are_to_scale_only_on_request(history: History) -> None:
    assert durations(history_figure(history, to_scale=True)) == [1.5, 373, 300, 2]
    assert durations(history_figure(history))[:2] == [1, 1]


def test_a_history_without_times_stays_in_event_order() -> None:
    untimed = History()
    untimed.ok(untimed.invoke("c1", "write", "tea", "€4").id)
    assert history_figure(untimed, to_scale=True).data()["inOrder"]


def test_a_narrow_bar_has_its_value_beside_it(history: History) -> None:
    picture = ElementTree.fromstring(history_figure(history, to_scale=True).svg())
    assert [text.text for text in picture.iter(f"{SVG}text")].count("€4") == 2


def test_a_highlighted_operation_is_labelled_as_text_and_never_faded(history: History) -> None:
    figure = history_figure(history, check_linearizable(history, Register()), highlight={2: "<b>timeout"})
    bars = [
        bar
        for bar in ElementTree.fromstring(figure.svg()).iter(f"{SVG}g")
        if bar.find(f"{SVG}title") is not None
    ]
    assert [bar.get("opacity") is None for bar in bars] == [True, True, True, False]
    assert "<b>timeout" in [text.text for text in bars[2].iter(f"{SVG}text")]
    assert "[<b>timeout]" in str(figure)


def test_a_named_client_keeps_one_row_after_a_timeout(history: History) -> None:
    assert history_figure(history).rows == ["c1", "c5", "c5/2"]
    assert history_figure(history, names={"c5": "Singapore", "c1": "Tokyo"}).rows == ["Singapore", "Tokyo"]


@pytest.mark.parametrize("value", [0, False, "", ()])
def test_the_short_label_of_a_write_is_its_value_even_if_that_is_falsy(value):
    history = History()
    history.ok(history.invoke("c1", "write", "x", value).id)
    history.info(history.invoke("c1", "write", "x", value).id)
    history.ok(history.invoke("c2", "read", "x").id, value)
    assert list(map(history_figure(history).short_label, history)) == [str(value)] * 3


def test_the_summary_counts_processes_that_share_a_row(history: History) -> None:
    assert "by 3 processes" in history_figure(history, names={"c5": "Singapore"}).summary()
