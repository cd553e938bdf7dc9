"""Detect mistakes that would let a learner's own scenario pass although it tested nothing.

A learner runs such a test with ``verify``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from inspect import isasyncgen, iscoroutine, isgenerator
from warnings import warn

from labkit.consistency.linearizability.judgement import Judgement
from labkit.interpreter.namespaces import namespaces_of
from labkit.judging.verdicts.assertions import expect
from labkit.judging.verdicts.check_types import NotExercised
from labkit.judging.verdicts.goals import GoalMissed
from labkit.judging.verdicts.judges import violation_in
from labkit.judging.verdicts.trials import trial
from labkit.nodes.facts import Violation
from labkit.nodes.message import classes_of
from labkit.nodes.program import LocalProgram
from labkit.runs.simulator.interception import Rule
from labkit.runs.simulator.simulation import Simulation

CALLER = 4
"""The stack level of the test that called ``drive``, for warnings."""
RELEASE_ADVICE = "end that fault before release(), and wait before you inject the next one"


class OwnScenario:
    """Runs a scenario, and records which of its steps had an effect in at least one run."""

    def __init__(self) -> None:
        self._has_reached_end = False
        self._has_queued_operation = False
        self._has_started_operation = False
        self._missed_goals: set[str] = set()
        # Rules are identified by their position, because their descriptions can differ between runs.
        self._rule_descriptions: dict[int, str] = {}
        self._used_rules: set[int] = set()
        # Descriptions of held messages that another fault dropped after they were released.
        self._lost_releases: list[str] = []
        self.note = ""
        """The text to add to the message of a failure in the latest run."""

    def play(self, scenario: Callable[[], object], run: Simulation, rules: Sequence[Rule]) -> None:
        """Call `scenario`, which advances `run` and appends to `rules`."""
        try:
            require_executed("scenario", scenario())
            self._has_reached_end = True
        except GoalMissed:
            self._missed_goals.update(goal for goal, is_reached in run.goals if not is_reached)
            raise
        finally:
            self._record(run, rules)

    def _record(self, run: Simulation, rules: Sequence[Rule]) -> None:
        """Note which steps of the scenario had an effect in `run`."""
        if not self._lost_releases:
            self._lost_releases = run.lost_releases
        self.note = f"\nNote: {run.lost_releases[0]}; {RELEASE_ADVICE}" if run.lost_releases else ""

        if any(run.queued(client) for client in run.system.client_ids):
            self._has_queued_operation = True
        if run.history.operations:
            self._has_started_operation = True

        for position, rule in enumerate(rules):
            self._rule_descriptions.setdefault(position, rule.what or "crashing a node")
            if rule.messages or rule.node:  # it has selected a message, or crashed a node
                self._used_rules.add(position)

    def report_unused_steps(self) -> None:
        """Raise if no run reached the end of the scenario, and warn about steps that never had an effect.

        An unused rule causes only a warning, because a test may assert that it selected nothing.
        """
        if self._missed_goals and not self._has_reached_end:
            goals = "; ".join(sorted(self._missed_goals))
            raise NotExercised(f"every run ended early, because it did not reach a goal: {goals}")
        for position, description in self._rule_descriptions.items():
            if position not in self._used_rules:
                warn(f"this rule had no effect in any run: {description}", stacklevel=CALLER)
        if self._lost_releases:
            warn(f"{self._lost_releases[0]}; {RELEASE_ADVICE}", stacklevel=CALLER)
        if self._has_queued_operation and not self._has_started_operation:
            warn("no operation started in any run; call driver.finish() after invoke", stacklevel=CALLER)


def require_executed(name: str, result: object) -> None:
    """Raise if the `result` of a test's function shows that its body did not run, or that it found a bug."""
    if iscoroutine(result) or isgenerator(result) or isasyncgen(result):
        if iscoroutine(result):
            result.close()  # otherwise Python also warns that it was never awaited
        raise TypeError(
            f"the {name} did not run, because {result.__name__} is a generator or a coroutine; "
            "write it as a plain function, without async, await or yield"
        )
    expect(result is not False, f"the {name} returned False; use assert to say what must be true")


def require_own_classes(classes: Iterable[type]) -> None:
    """Raise if a class comes from another copy of the program under test, since no message would match it."""
    current = trial()
    if not current.is_own_test or not isinstance(current.program, LocalProgram):
        return
    classes_by_module = [classes_of(namespace) for namespace in namespaces_of(current.program.namespace)]
    for kind in classes:
        namesakes = [by_name[kind.__name__] for by_name in classes_by_module if kind.__name__ in by_name]
        if namesakes and not any(issubclass(namesake, kind) for namesake in namesakes):
            raise TypeError(
                f"this {kind.__name__} is from another copy of your program, so no message would match it. "
                f"Call project = load_project() once, pass project to verify, and use project.{kind.__name__}"
            )


def violation_from(source: str, result: object) -> Violation | None:
    """Validate and return the result of a judge or a monitor. False must not count as a pass."""
    if isinstance(result, Judgement):
        return violation_in(result)
    if result is None or isinstance(result, Violation):
        return result
    raise TypeError(f"{source} must return None or a Violation(rule, what), but returned {result!r}")
