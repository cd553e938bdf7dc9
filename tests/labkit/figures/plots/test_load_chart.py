"""The chart of roles, throughput and latency shows the numbers of its history."""

from labkit.figures.plots.load import load_chart
from labkit.nodes.history import Operation

ROLES = ("primary", "backup", "idle", "down")


def operation(start_ms, end_ms, outcome="ok"):
    return Operation(
        0, "c1", "c1", "read", invoked_us=start_ms * 1000, returned_us=end_ms * 1000, outcome=outcome
    )


def test_an_outage_is_a_gap_and_times_count_from_the_start():
    history = [operation(0, 1_000), operation(1_000, 1_010), operation(1_020, 1_250)]
    history.append(operation(1_030, 1_150, "fail"))
    periods = [
        {"server": "n1", "role": "idle", "start_ms": 0, "end_ms": 900},
        {"server": "n1", "role": "primary", "start_ms": 900, "end_ms": 9_000},
    ]
    chart = load_chart(history, periods, ROLES, start_ms=1_000, end_ms=1_400)
    roles, rates, latencies = (part.data.to_dict()["values"] for part in chart.vconcat)
    assert roles == [{"server": "n1", "role": "primary", "time_ms": 0, "end_ms": 400}]
    assert [row["per_second"] for row in rates] == [10, 0, 10, 0]
    assert latencies == [{"time_ms": 10, "latency_ms": 10}, {"time_ms": 250, "latency_ms": 230}]


def test_a_run_without_a_successful_operation_says_so():
    assert "No operation completed" in load_chart([operation(0, 5, "fail")], [], ROLES).to_json()
