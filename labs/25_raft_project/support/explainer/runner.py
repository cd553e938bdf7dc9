"""Run scenarios on one program, and describe their failures."""

from __future__ import annotations

import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from functools import cache

from labkit import CheckViolation
from labkit.testing import BrokenRule, Program, Unwritten, Verdict, activated, origin, trial

from .scenario import Broken, NotApplicable, Scenario
from .script import Conventions, Script
from .transcript import calls, transcript

CPU_S = 5
"""A program with very slow handlers gets only the scenarios that fit into this time."""


class Runner:
    """Runs each scenario at most once."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._deadline_s = time.process_time() + CPU_S
        self._conventions = Conventions()
        self._raising: dict[str, tuple[Scenario, tuple[object, ...]]] = {}
        """By an exception's type and line, the first scenario and arguments that raised it."""
        self.broken_rule = cache(self._first_failing_case)
        with suppress(NotApplicable, CheckViolation, Unwritten):
            self._script().learn_conventions()

    def simplest_broken_rule(self, scenario: Scenario) -> BrokenRule | None:
        """If the scenario fails, return its failure or that of a scenario that it relies on."""
        own = self.broken_rule(scenario)
        return own and next(filter(None, map(self.simplest_broken_rule, scenario.relies_on)), own)

    def same_exception(self, scenarios: Iterable[Scenario], failure: Verdict) -> BrokenRule | None:
        """If a check failed with an exception, look for a scenario that raises it too.

        No other exception is reported, because the program's own peers may never send what caused it.
        """
        if place := origin(failure.what):
            for scenario in scenarios:
                self.broken_rule(scenario)
                if place in self._raising:
                    return self._describe(*self._raising[place])
        return None

    def _script(self) -> Script:
        return Script(self._program, self._deadline_s, self._conventions)

    def _first_failing_case(self, scenario: Scenario) -> BrokenRule | None:
        cases: list[tuple[object, ...]] = [(case,) for case in scenario.cases]
        for arguments in cases or [()]:
            match self._run(scenario, self._script(), arguments, records_state=False):
                case Broken():
                    return self._describe(scenario, arguments)
                case CheckViolation(what=what):
                    self._raising.setdefault(origin(what), (scenario, arguments))
        return None

    def _describe(self, scenario: Scenario, arguments: tuple[object, ...]) -> BrokenRule | None:
        """Repeat a failing case, this time recording the server's attributes."""
        script = self._script()
        error = self._run(scenario, script, arguments, records_state=True)
        if error is None:
            return None
        title, source, expected = "a handler raises no exception", "", ""
        if isinstance(error, Broken):
            rule = error.rule_of or scenario
            title, source, expected = rule.title, rule.source, error.expected
        return BrokenRule(
            title, source, script.setting, transcript(script), error.what, expected, calls(script)
        )

    def _run(
        self, scenario: Scenario, script: Script, arguments: tuple[object, ...], *, records_state: bool
    ) -> Broken | CheckViolation | None:
        fresh_trial = replace(trial(), taken=[], reserved={}, explains=records_state)
        try:
            with activated(fresh_trial), suppress(NotApplicable, Unwritten):
                scenario.function(script, *arguments)
        except (Broken, CheckViolation) as error:
            return error
        return None
