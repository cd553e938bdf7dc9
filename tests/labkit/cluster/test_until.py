"""``Cluster.until`` leaves a pause of the kernel out of its timeout."""

import asyncio
import inspect
from unittest.mock import Mock

import pytest

from labkit.cluster.cluster import Cluster


@pytest.fixture
def wait(monkeypatch):
    """Wait 30 s on a fake clock, for a condition that is true after polls of the given durations."""
    monotonic = Mock(return_value=0)
    monkeypatch.setattr(inspect.getmodule(Cluster), "time", Mock(monotonic=monotonic))
    cluster = Mock()
    cluster._watch.invariants.has_violation = False

    def run(durations_s):
        def condition():
            monotonic.return_value += durations_s.pop(0)
            return not durations_s

        return asyncio.run(inspect.unwrap(Cluster.until)(cluster, condition, 30))

    return run


def test_an_hour_asleep_does_not_end_the_wait(wait):
    assert wait([0, 3600, 0, 0])


def test_a_slow_condition_still_times_out(wait):
    with pytest.raises(TimeoutError):
        wait([10] * 5)
