"""Condensing a counterexample keeps both the steps that its message names and the final steps."""

import pytest

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample_summary import SHOWN, condensed
from labkit.reports.formatted_step import FormattedStep


@pytest.mark.parametrize(("before", "after"), [(0, 12), (20, 1), (20, 6), (40, 100)])
def test_the_named_step_and_the_failing_step_are_both_shown(before: int, after: int) -> None:
    timers = ["tick"] * before + ["lease"] + ["tick"] * after
    steps = [
        FormattedStep(ScheduleStep("timer", f"n{index}", None, timer)) for index, timer in enumerate(timers)
    ]
    shown = condensed(steps, "'lease' was never renewed")[-SHOWN:]
    assert shown[-1] == steps[-1]
    assert steps[before].step in [told.step for told in shown]


def test_a_gap_before_the_final_steps_is_noted() -> None:
    steps = [FormattedStep(ScheduleStep("timer", "n1", None, timer)) for timer in ["lease"] + ["tick"] * 20]
    assert condensed(steps, "'lease' was never renewed")[0].note == "then 16 steps not shown"
