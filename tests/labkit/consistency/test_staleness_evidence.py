"""The operations that a violation of bounded staleness cites."""

from labkit.consistency import check_bounded_staleness
from labkit.nodes.history import Operation


def operation(number, f, value, start_ms, end_ms):
    return Operation(
        number,
        f"c{number}",
        f"c{number}",
        f,
        value=value,
        outcome="ok",
        invoked=start_ms,
        returned=end_ms,
        invoked_us=1000 * start_ms,
        returned_us=1000 * end_ms,
    )


def test_a_time_bound_cites_the_missed_write_that_completed_first():
    slow = operation(0, "write", 1, 1, 99)
    fast = operation(1, "write", 2, 2, 10)
    read = operation(2, "read", None, 100, 101)
    judgement = check_bounded_staleness([slow, fast, read], ms=50)
    assert "stale by 90 ms" in judgement.reason
    assert list(judgement.violation.core) == [fast, read]
