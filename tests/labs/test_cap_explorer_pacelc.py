"""The PACELC explorer's controls move its point the way the text says."""

from __future__ import annotations

import pytest

from tests.testkit.cap_explorer import load

pytestmark = pytest.mark.lab("07")

explorer, chart, measure = load(), load("chart"), load("experiment").measure


def current(pacelc):
    (row,) = (row for row in pacelc._spec()["datasets"]["points"] if row["role"] == "current")
    return row


def place(pacelc):
    return current(pacelc)["latency_ms"], current(pacelc)["availability"]


@pytest.mark.slow
def test_larger_quorums_cost_latency_and_availability():
    points = [measure(size, size) for size in range(1, 6)]
    assert [point.mean_ms for point in points] == sorted({point.mean_ms for point in points})
    assert [round(point.availability, 1) for point in points] == [1, 1, 0.7, 0.1, 0.1]
    assert [point.stale_reads > 0 for point in points] == [True, True, False, False, False]
    assert points[0].lost_writes > 0


@pytest.mark.slow
def test_a_timeout_longer_than_the_partition_turns_errors_into_waiting():
    assert measure(3, 3, 3000, 1000).availability == 1
    assert 0.6 <= measure(3, 3, 1000, 8000).availability < measure(3, 3, 1000, 2000).availability < 1
    assert measure(5, 5, 100).availability == 0


@pytest.mark.slow
def test_overlapping_quorums_alone_are_never_shown_as_linearizable():
    pacelc = explorer.pacelc_explorer()
    assert pacelc.update(r=3, w=3).linearizable
    assert current(pacelc)["consistency"] == chart.UNREFUTED
    assert "That alone does not give linearizability" in pacelc.guarantee()
    assert "try R = 2 and W = 4 with a timeout of 1000 ms and a partition of 4000 ms" in pacelc.guarantee()
    point = pacelc.update(r=2, w=4, timeout_ms=1000, partition_ms=4000)
    assert (point.linearizable, point.stale_reads) == (False, 0)
    assert current(pacelc)["consistency"] == chart.VIOLATED
    pacelc.update(write_back=True)
    assert current(pacelc)["consistency"] == chart.GUARANTEED
    pacelc.update(r=1, w=1)
    assert current(pacelc)["consistency"] == chart.VIOLATED


@pytest.mark.parametrize("r", range(1, 6))
def test_abd_is_linearizable_with_the_smallest_overlapping_quorums(r):
    point = measure(r, 6 - r, write_back=True)
    assert (point.linearizable, point.stale_reads, point.lost_writes) == (True, 0, 0)


@pytest.mark.slow
def test_each_control_moves_the_point_and_redraws():
    pacelc = explorer.pacelc_explorer()
    bundle, _ = pacelc._repr_mimebundle_()
    assert "R = 1, W = 1" in bundle["image/svg+xml"]
    assert "R = 1, W = 1: 100% available" in bundle["text/plain"]
    output = pacelc._box.children[-1]
    for name, value in {"r": 3, "w": 3, "timeout_ms": 2000, "partition_ms": 8000, "write_back": True}.items():
        before = output.value, place(pacelc)
        pacelc.controls[name].value = value
        assert output.value != before[0]
        assert place(pacelc) != before[1]
    pacelc.update(r=4, w=2)
    assert (pacelc.controls["r"].value, pacelc.controls["w"].value) == (4, 2)


@pytest.mark.slow
def test_a_custom_store_gets_a_point_but_no_guarantee():
    pacelc = explorer.pacelc_explorer({"mine": explorer.CP_STORE})
    _, demonstration, mine = pacelc.references()
    assert mine.report.mean_ms == pytest.approx(demonstration.report.mean_ms, rel=0.02)
    assert (mine.name, mine.consistency) == ("mine", chart.UNREFUTED)
    assert "mine" in pacelc.chart().to_json()


@pytest.mark.parametrize(
    "settings", [{"r": 0}, {"w": 6}, {"r": 2.5}, {"timeout_ms": "1"}, {"partition_ms": 0}]
)
def test_a_bad_setting_is_rejected_and_changes_nothing(settings):
    pacelc = explorer.pacelc_explorer()
    before = repr(pacelc)
    with pytest.raises(ValueError, match=f"{next(iter(settings))} must be an integer from"):
        pacelc.update(**settings)
    assert repr(pacelc) == before
