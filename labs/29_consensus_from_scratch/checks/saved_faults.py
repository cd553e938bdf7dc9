"""Replay a timed counterexample from its own list of faults, if the check does not have its scenario.

A replay normally finds its scenario by the number of its experiment, and runs it again with the saved seed.
"""

from __future__ import annotations

import json

from checks.timed_scenarios import ConsensusDriver, client_of
from labkit import NodeId
from labkit.testing import Counterexample, decode


def saved_faults(driver: ConsensusDriver, *, saved: Counterexample) -> None:
    """Inject the saved faults and proposals at their times, and then judge the end of the run."""
    run, script = driver.run, saved.setup["script"]
    for source, destination, *_ in json.loads(script.get("fates", "[]")):
        run.cut(source, destination)  # these links lose all messages until the first repair

    cut_off: set[NodeId] = set()
    for call in script["calls"]:
        time_us, events_before, method, arguments, options = decode(json.loads(call), {})
        awaits_start = events_before > 0 and run.events == 0
        if time_us > run.now_us or awaits_start:
            driver.wait((time_us - run.now_us) / 1000)
        if method == "partition":
            cut_off.update(arguments[0])
        elif method == "heal":
            cut_off.clear()
        if method == "invoke":
            driver.invoke(*arguments)
        elif method != "end":
            getattr(run, method)(*arguments, **dict(options))

    if not saved.is_unsafe:  # the run ends at the deadline for the clients of the majority
        clients = [client_of(server) for server in driver.servers if run.is_up(server)]
        driver.expect_answered([client for client in clients if client not in cut_off])
