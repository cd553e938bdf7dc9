"""Replay a timed counterexample from its own list of faults, if the check does not have its scenario.

A replay normally finds its scenario by the number of its experiment, and runs it again with the saved seed.
"""

from __future__ import annotations

import json
from functools import partial
from typing import Any

from labkit import Driver
from labkit.testing import Counterexample, decode


def scenario_of(saved: Counterexample) -> partial[None] | None:
    """Return a scenario that injects the saved faults at their times, or None if that cannot judge the run.

    The file does not say which clients were owed a decision, so this suits only a violation of safety.
    """
    script = saved.setup.get("script")
    if not saved.is_unsafe or script is None or "fates" in script:  # "fates" are drops of single messages
        return None
    return partial(repeat_calls, calls=[decode(json.loads(text), {}) for text in script["calls"]])


def repeat_calls(driver: Driver, calls: list[Any]) -> None:
    for time_us, _, method, arguments, options in calls:
        if time_us > driver.run.now_us:
            driver.wait((time_us - driver.run.now_us) / 1000)
        if method != "end":
            getattr(driver.run, method)(*arguments, **dict(options))
