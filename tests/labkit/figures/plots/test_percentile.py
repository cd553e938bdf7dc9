"""The kit and the labs compute percentiles by the nearest-rank method."""

import random
import runpy
from pathlib import Path

import pytest

from labkit.figures import charts
from labkit.figures.plots.time_charts import percentile
from labkit.nodes.history import History, Operation

LABS = Path(__file__).resolve().parents[4] / "labs"


@pytest.mark.parametrize(
    ("count", "percent", "rank"),
    [(100, 99, 99), (100, 50, 50), (100, 100, 100), (100, 0, 1), (101, 99, 100), (1, 99, 1), (5, 50, 3),
     (1000, 99.9, 999), (100, 100 * 0.07, 7)],
)  # fmt: skip
def test_the_percentile_is_the_value_at_the_nearest_rank(count, percent, rank):
    assert percentile(random.Random(1).sample(range(1, count + 1), count), percent) == rank


@pytest.mark.parametrize(("values", "percent"), [([], 50), ([1], -1), ([1], 101), ([1], float("nan"))])
def test_an_undefined_percentile_is_an_error(values, percent):
    with pytest.raises(ValueError, match="percent"):
        percentile(values, percent)


def test_the_latency_chart_does_not_show_the_maximum_as_the_p99():
    operations = [
        Operation(n, "c1", "c1", "read", outcome="ok", invoked_us=0, returned_us=1000 * n)
        for n in range(1, 101)
    ]
    rows = charts.latency(History(operations)).data.values
    assert {row["side"]: row["latency_ms"] for row in rows} == {"p50": 50, "p99": 99}


def test_lab_20_does_not_report_the_maximum_as_the_p99():
    p99 = runpy.run_path(str(LABS / "20_self_healing" / "given_c_routing.py"))["p99"]
    assert p99(range(1, 101)) == 99
