"""Charts draw the right marks for any column name, and for missing, infinite and NumPy values."""

import json
import math
import subprocess
import sys

import numpy
import pandas
import pytest
import vl_convert

from labkit.figures import charts

NAMES = [
    "p99.9",
    "latency [ms]",
    "a:b",
    "a:Q",
    "it's",
    'the "tail"',
    "back\\slash",
    "max(x)",
    "x",
    "y",
    "min",
]
MISSING = [None, math.nan, numpy.float32("nan"), pandas.NA]


def marks(chart, kind):
    """Return the items that Vega draws for each data mark of a kind, such as "line"."""

    def found(node):
        if node.get("marktype") == kind and node.get("role") == "mark":
            yield node["items"]
        for item in node.get("items", ()):
            yield from found(item)

    return list(found(vl_convert.vegalite_to_scenegraph(chart.to_dict())["scenegraph"]))


def points(chart):
    spec = chart.to_dict()
    return [(row["x"], row["y"]) for row in (spec["layer"][1].get("data") or spec["data"])["values"]]


@pytest.mark.parametrize("name", NAMES)
def test_any_column_name_is_drawn(name):
    rows = [{"n": n, name: 10 * n} for n in (1, 2, 4)]
    for chart in charts.sweep(rows, "n", name, title="?"), charts.sweep(rows, name, "n", by=name, title="?"):
        assert len({item["y"] for items in marks(chart, "symbol") for item in items}) == 3
    grid = charts.quorum_grid([{"r": n, "w": 1, name: 10 * n} for n in (1, 2)], name, title="?")
    assert [item["text"] for item in marks(grid, "text")[0]] == ["10", "20"]
    log = charts.log_table({"n1": {"log": "ab"}}, names=(name, f"{name} 2"))
    assert len({item["x"] for item in marks(log, "rect")[0]}) == 2
    assert len(marks(charts.staleness([{"time_ms": 1, "staleness_ms": 2, name: 3}]), "symbol")[0]) == 1


@pytest.mark.parametrize("missing", MISSING, ids=repr)
def test_missing_values_are_skipped(missing):
    assert [charts.percentile([30, missing, 10, 20], percent) for percent in (0, 50, 100)] == [10, 20, 30]
    rows = [{"n": n, "ms": ms} for n, ms in [(1, 3), (1, missing), (1, 9), (2, missing), (3, 5)]]
    for records in rows, pandas.DataFrame(rows):
        chart = charts.sweep(records, "n", "ms", title="?")
        assert points(chart) == [(1, 6), (2, None), (3, 5)]
        assert [item.get("defined", True) for item in marks(chart, "line")[0]] == [True, False, True]
    assert "ms has no values" in charts.sweep(rows[3:4], "n", "ms", title="?").description

    cells = [{"r": r, "w": 1, "ms": ms} for r, ms in [(1, missing), (2, 7)]]
    assert [item["text"] for item in marks(charts.quorum_grid(cells, "ms", title="?"), "text")[0]] == ["7"]
    stores = [{"store": name, "latency_ms": ms, "availability": 1} for name, ms in [("a", missing), ("b", 7)]]
    assert charts.pacelc(stores).title.endswith("(not measured: a)")


def test_the_percentile_of_a_frame_matches_numpy():
    latencies = pandas.Series(numpy.random.default_rng(1).random(200)).mask(lambda values: values < 0.2)
    assert charts.percentile(latencies, 90) == numpy.nanpercentile(latencies, 90, method="inverted_cdf")
    assert charts.percentile([3, math.inf, 9], 50) == 9


@pytest.mark.parametrize("value", [math.inf, -numpy.inf, "slow"])
def test_a_value_that_no_axis_can_show_is_refused(value):
    row = {"r": 1, "w": 1, "store": "a", "availability": 1, "time_ms": 1}
    for draw in (
        lambda ms: charts.sweep([{**row, "ms": ms}], "r", "ms", title="?"),
        lambda ms: charts.quorum_grid([{**row, "ms": ms}], "ms", title="?"),
        lambda ms: charts.pacelc([{**row, "latency_ms": ms}]),
        lambda ms: charts.staleness([{**row, "staleness_ms": ms}]),
    ):
        with pytest.raises(ValueError, match="ms' has the value"):
            draw(value)
        assert "Nothing" not in draw(numpy.int64(10**9)).description


def test_an_unknown_column_is_named():
    with pytest.raises(ValueError, match=r"no column 'msec'. Choose one of \['n', 'ms'"):
        charts.sweep([{"n": 1, "ms": 2}], "n", "msec", title="?")


def test_names_on_the_x_axis_keep_their_order_and_are_not_joined():
    rows = [{"protocol": name, "ms": ms} for name, ms in [("raft", 3), ("chain", 5), ("raft", 9)]]
    chart = charts.sweep(rows, "protocol", "ms", title="?")
    assert points(chart) == [("raft", 6), ("chain", 5)]
    raft, chain = marks(chart, "symbol")[0]
    assert raft["x"] < chain["x"]
    assert not marks(chart, "line")


def test_each_series_has_its_own_predicted_line():
    rows = [{"n": n, "k": k, "ms": n * k} for n in numpy.arange(1, 4) for k in (1, 2)]
    lines = marks(charts.sweep(rows, "n", "ms", by="k", theory=rows, title="?"), "line")
    heights = [[item["y"] for item in items] for items in lines]
    assert len(heights) == 4
    assert heights[:2] == heights[2:]


def test_the_output_of_a_chart_with_nan_is_valid_json():
    alt = charts.enable()
    chart = alt.Chart(alt.Data(values=[{"x": 1}, {"x": math.nan}])).mark_point().encode(x="x:Q")
    assert '{"x": null}' in json.dumps(chart._repr_mimebundle_()[0], allow_nan=False)


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux's limit on the address space")
def test_a_chart_is_shown_under_a_limit_on_the_address_space():
    program = """
import resource
resource.setrlimit(resource.RLIMIT_AS, (8 << 30, 8 << 30))
from labkit.figures import charts
print(*charts.sweep([{"n": 1, "ms": 2}], "n", "ms", title="?")._repr_mimebundle_()[0])
"""
    shown = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert shown.stdout.split() == ["application/vnd.vegalite.v5+json", "text/plain"]
