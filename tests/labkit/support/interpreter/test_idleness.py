"""The watchdog interrupts a call that is blocked, but not one that an overloaded machine leaves waiting."""

import pytest

from labkit.nodes.handles.program import LocalProgram
from labkit.support.interpreter.idleness import ThreadUsage
from labkit.testing.verdicts import watchdog


def call_without_cpu_time(monkeypatch, *, waits, preemptions):
    """Make a call that lasts for many samples, with these context switches between any two of them."""
    samples = []

    def usage():
        samples.append(ThreadUsage(0.0, waits * len(samples), preemptions * len(samples)))
        return samples[-1]

    def compute():
        last_sample = len(samples) + 3 * watchdog.BLOCKED_SAMPLES_MAX
        while len(samples) < last_sample:
            pass
        return "returned"

    monkeypatch.setattr(watchdog, "SAMPLE_PERIOD_S", 0.01)
    monkeypatch.setattr(watchdog, "thread_usage", usage)
    program = LocalProgram({"compute": compute})
    with watchdog.watched():
        return program.call("compute")


def test_a_call_that_is_only_preempted_may_finish(monkeypatch):
    assert call_without_cpu_time(monkeypatch, waits=0, preemptions=1) == "returned"


@pytest.mark.parametrize(("waits", "preemptions"), [(1, 0), (1, 1), (0, 0)])
def test_a_call_is_interrupted_if_it_waits_or_switches_are_not_counted(monkeypatch, waits, preemptions):
    with pytest.raises(watchdog.StillRunning, match="compute does not return"):
        call_without_cpu_time(monkeypatch, waits=waits, preemptions=preemptions)


def test_two_samples_in_quick_succession_show_no_wait():
    usage = ThreadUsage(1.0, waits=3, preemptions=7)
    assert not usage.was_blocked_since(usage)
