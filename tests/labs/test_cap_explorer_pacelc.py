"""The PACELC explorer agrees with the CAP theorem at every setting."""

from itertools import permutations, product

import pytest

from labkit import check_linearizable
from labkit.consistency.models import Register
from tests.testkit.cap_explorer import load

pytestmark = pytest.mark.lab("07")

explorer, chart, measure = load(), load("chart"), load("experiment").measure
stores, overview = load("stores"), load("overview")
CHOICES = list(product(range(1, 6), range(1, 6), (False, True)))


def current(pacelc):
    (row,) = (row for row in pacelc._spec()["datasets"]["points"] if row["role"] == "current")
    return row


def shares(report):
    return [(side.reads, side.writes) for side in report.sides]


def expected_shares(r, w, write_back):
    if write_back:
        r = w = max(r, w)
    return [(r <= k, w <= k) for k in (3, 2)]


@pytest.mark.slow
def test_larger_quorums_cost_latency_and_availability():
    points = [measure(size, size) for size in range(1, 6)]
    assert [point.mean_ms for point in points] == sorted({point.mean_ms for point in points})
    assert [point.availability for point in points] == [1, 1, 0, 0, 0]
    assert [point.stale_reads > 0 for point in points] == [True, True, False, False, False]
    assert points[0].lost_writes > 0


@pytest.mark.slow
@pytest.mark.parametrize(("timeout_ms", "partition_ms"), [(1000, 4000), (1000, 500), (3000, 500), (700, 549)])
def test_a_side_is_available_exactly_if_it_has_a_quorum(timeout_ms, partition_ms):
    for r, w, write_back in CHOICES:
        report = measure(r, w, timeout_ms, partition_ms, write_back)
        assert shares(report) == expected_shares(r, w, write_back), (r, w, write_back)
        assert report.availability == (max(r, w) <= 2)
        assert not (report.availability and report.linearizable)


def test_the_recorded_grids_have_every_choice_with_the_right_availability():
    rows = overview.recorded_choices(False) + overview.recorded_choices(True)
    assert sorted((row["r"], row["w"], row["write_back"]) for row in rows) == CHOICES
    for row in rows:
        found = [(row[f"{side}_reads"] / 100, row[f"{side}_writes"] / 100) for side in ("west", "asia")]
        assert found == expected_shares(row["r"], row["w"], row["write_back"])
        assert (row["consistency"] == chart.GUARANTEED) == (row["write_back"] and row["r"] + row["w"] > 5)


@pytest.mark.slow
def test_a_timeout_below_the_round_trip_fails_everything_and_is_named():
    pacelc = explorer.pacelc_explorer()
    assert shares(pacelc.update(r=3, w=3, timeout_ms=100)) == [(0, 0), (0, 0)]
    assert repr(pacelc).startswith("R = 3, W = 3, timeout 100 ms: ")
    assert (pacelc.point.read_ms, pacelc.point.write_ms) == (None, None)
    with pytest.raises(explorer.StoreError, match="hasty did not acknowledge a write"):
        explorer.pacelc_explorer({"hasty": stores.tunable_store(3, 3, 100, True)})


@pytest.mark.slow
def test_two_or_three_operations_prove_each_violation():
    for r, w, write_back in CHOICES:
        found = load("counterexamples").with_cuts(r, w, write_back)
        if r + w > 5 and (write_back or r == 5):
            assert found is None
            continue
        write, *reads = found.operations
        assert (found.anomaly, write.outcome, [read.result for read in reads]) == (
            ("stale read", "ok", ["€3"]) if r + w <= 5 else ("new-old inversion", "info", ["€4", "€3"])
        )
        assert check_linearizable(found.operations, Register("€3")).verdict == "violation"
        assert check_linearizable(found.operations[:-1], Register("€3"))


@pytest.mark.slow
def test_a_counterexample_has_no_cut_if_any_two_regions_give_one(monkeypatch):
    search, pairs = load("counterexamples"), list(permutations(explorer.REGIONS.values(), 2))
    assert measure(1, 1).counterexample == search.without_cuts(1, 1, False) != search.with_cuts(1, 1, False)
    monkeypatch.setattr("labkit.Simulation.partition", lambda *_: pytest.fail("a link was cut"))
    broken = [choice for choice in CHOICES if search.without_cuts(*choice, pairs)]
    assert len(broken) == 18
    for choice in broken:
        found = search.counterexample(*choice)
        write, *reads = found.operations
        is_stale = write.returned < reads[-1].invoked
        expected = ("stale read", ["€3"]) if is_stale else ("new-old inversion", ["€4", "€3"])
        assert (found.anomaly, [read.result for read in reads]) == expected
        assert check_linearizable(found.operations, Register("€3")).verdict == "violation"


@pytest.mark.slow
def test_overlapping_quorums_alone_are_never_shown_as_linearizable():
    pacelc = explorer.pacelc_explorer()
    assert pacelc.update(r=5, w=3).linearizable
    assert current(pacelc)["consistency"] == chart.UNREFUTED
    assert 'data-verdict="None">? no violation in these runs, but no guarantee' in pacelc.html()
    point = pacelc.update(r=2, w=4, timeout_ms=1000, partition_ms=4000)
    assert (point.linearizable, point.stale_reads) == (False, 0)
    assert "That alone does not give linearizability" in pacelc.guarantee()
    assert "[new-old inversion]" in pacelc.html()
    assert current(pacelc)["consistency"] == chart.VIOLATED
    pacelc.update(write_back=True)
    assert current(pacelc)["consistency"] == chart.GUARANTEED
    pacelc.update(r=1, w=1)
    assert current(pacelc)["consistency"] == chart.VIOLATED


@pytest.mark.slow
@pytest.mark.parametrize("r", range(1, 6))
def test_abd_is_linearizable_with_the_smallest_overlapping_quorums(r):
    point = measure(r, 6 - r, write_back=True)
    assert (point.linearizable, point.stale_reads, point.lost_writes) == (True, 0, 0)


@pytest.mark.slow
def test_each_control_moves_the_point_and_redraws():
    pacelc = explorer.pacelc_explorer()
    bundle, _ = pacelc._repr_mimebundle_()
    assert "The minority side reads if R ≤ 2, and writes if W ≤ 2." in bundle["image/svg+xml"]
    assert "Availability, minority side: reads 100%, writes 100%" in bundle["text/plain"]
    output = pacelc._box.children[-1]
    for name, value in {"r": 3, "w": 3, "write_back": True}.items():
        before = output.value, pacelc.point
        pacelc.controls[name].value = value
        assert output.value != before[0]
        assert pacelc.point != before[1]
    assert "The minority side reads if R ≤ 2 and W ≤ 2" in output.value
    pacelc.update(r=4, w=2)
    assert (pacelc.controls["r"].value, pacelc.controls["w"].value) == (4, 2)


@pytest.mark.slow
def test_the_timing_controls_work_although_they_are_not_displayed():
    pacelc = explorer.pacelc_explorer()
    pacelc._repr_mimebundle_()
    timeout, partition = pacelc.controls["timeout_ms"], pacelc.controls["partition_ms"]
    timeout.value, partition.value = 100, 500
    assert pacelc.point == measure(timeout_ms=100, partition_ms=500) != measure()
    _, row, output = pacelc._box.children
    assert "timeout 100 ms" in output.value
    assert not {timeout, partition} & set(row.children)
    pacelc.update(timeout_ms=700, partition_ms=549)
    assert (timeout.value, partition.value) == (700, 549)


@pytest.mark.slow
def test_a_custom_store_gets_a_point_but_no_guarantee():
    pacelc = explorer.pacelc_explorer({"mine": explorer.CP_STORE})
    _, demonstration, mine = pacelc.references()
    assert mine.report.mean_ms == pytest.approx(demonstration.report.mean_ms, rel=0.02)
    assert (mine.name, mine.consistency) == ("mine", chart.UNREFUTED)
    assert "mine" in pacelc.chart().to_json()


@pytest.mark.slow
def test_a_client_that_never_gives_up_does_not_outwait_the_partition():
    pacelc = explorer.pacelc_explorer({"<i>patient": stores.tunable_store(3, 3, 600_000, True)})
    assert shares(pacelc.references()[-1].report) == [(1, 1), (0, 0)]
    assert "<i>" not in pacelc.html()


@pytest.mark.parametrize(
    ("status", "start_ms", "end_ms", "share"),
    [
        ("stale", 1000, 1002, 1),
        ("unavailable", 1000, 2000, 0),
        ("fresh", 990, 1100, None),
        ("fresh", 4900, 5100, None),
        ("fresh", 1000, 5100, 0),
        ("pending", 1000, 5000, 0),
        ("pending", 4900, 5000, None),
    ],
)
def test_only_a_request_with_time_to_end_during_the_partition_counts(status, start_ms, end_ms, share):
    request = load("metrics").Request("Tokyo", "read", None, status, start_ms, end_ms)
    assert load("availability").share([request], cut_ms=1000, healed_ms=5000) == share


@pytest.mark.parametrize(
    "settings", [{"r": 0}, {"w": 6}, {"r": 2.5}, {"timeout_ms": "1"}, {"partition_ms": 0}]
)
def test_a_bad_setting_is_rejected_and_changes_nothing(settings):
    pacelc = explorer.pacelc_explorer()
    before = repr(pacelc)
    with pytest.raises(ValueError, match=f"{next(iter(settings))} must be an integer from"):
        pacelc.update(**settings)
    assert repr(pacelc) == before
