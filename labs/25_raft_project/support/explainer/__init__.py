"""Short scenarios that test one rule of Raft each. They explain a failed check, and never decide one.

The scenarios are in `elections`, `followers`, `leaders`, `pairs`, `restarts` and `service`, simplest first.
They are written with the steps of `script`, which run on `network`. `transcript` formats those steps.
"""

from __future__ import annotations

from collections.abc import Iterator

from labkit.testing import BrokenRule, Program, Verdict

from . import elections, followers, leaders, pairs, restarts, service
from .runner import Runner
from .scenario import Scenario

SCENARIOS = [
    value
    for module in (elections, followers, leaders, pairs, restarts, service)
    for value in vars(module).values()
    if isinstance(value, Scenario)
]


def broken_rules(program: Program, failure: Verdict) -> Iterator[BrokenRule]:
    """Yield the rules that the program breaks, starting with those that are closest to a check's failure."""
    runner = Runner(program)
    milestone = int(failure.check.exercise.partition(".")[2])
    allowed = [scenario for scenario in SCENARIOS if scenario.milestone <= milestone]
    if exception := runner.same_exception(allowed, failure):
        yield exception

    reported = set()
    for scenario in sorted(
        allowed, key=lambda scenario: (-scenario.relevance(failure), scenario.milestone != milestone)
    ):
        always_runs = scenario.milestone == milestone and not scenario.only_if_relevant
        if always_runs or scenario.relevance(failure):
            rule = runner.simplest_broken_rule(scenario)
            if rule and rule.title not in reported:
                reported.add(rule.title)
                yield rule
