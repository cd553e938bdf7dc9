"""Detect mistakes that would let a learner's own scenario pass although it tested nothing.

The scenario is the `play` of ``scenarios``, or the function that ``drive`` calls.
"""

from collections.abc import Callable
from inspect import isasyncgen, iscoroutine, isgenerator
from types import CodeType
from warnings import warn

from labkit.consistency.linearizability.judgement import Judgement
from labkit.nodes.facts import Violation
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.check_types import NotExercised
from labkit.testing.verdicts.conditions import with_python_bool
from labkit.testing.verdicts.goals import GoalMissed
from labkit.testing.verdicts.judges import violation_from

RELEASE_ADVICE = "end that fault before release(), and wait before you inject the next one"
UNUSED_RULE_ADVICE = (
    "Check its direction and its message classes. To assert that no such message arrives, use watch"
)


class OwnScenario:
    """Runs `scenario`, and records which of its steps had an effect in at least one run."""

    def __init__(self, scenario: Callable[[Simulation], object]) -> None:
        self._scenario = scenario
        self._has_reached_end = False
        self._has_queued_operation = False
        self._has_started_operation = False
        self._missed_goals: set[str] = set()
        # A rule is identified by the line that creates it, because its description can differ between runs.
        self._rule_descriptions: dict[tuple[CodeType, int], str] = {}
        self._used_rules: set[tuple[CodeType, int]] = set()
        # Descriptions of held messages that another fault dropped after they were released.
        self._lost_releases: list[str] = []
        self.note = ""
        """The text to add to the message of a failure in the latest run."""

    def play(self, run: Simulation) -> None:
        """Call the scenario, which advances `run`."""
        run.rules_by_line = []
        try:
            require_success("scenario", self._scenario(run))
            self._has_reached_end = True
        except GoalMissed:
            self._missed_goals.update(goal for goal, is_reached in run.goals if not is_reached)
            raise
        finally:
            self._record(run)

    def _record(self, run: Simulation) -> None:
        """Note which steps of the scenario had an effect in `run`."""
        if not self._lost_releases:
            self._lost_releases = run.lost_releases
        self.note = f"\nNote: {run.lost_releases[0]}; {RELEASE_ADVICE}" if run.lost_releases else ""

        if any(run.queued(client) for client in run.system.client_ids):
            self._has_queued_operation = True
        if run.history.operations:
            self._has_started_operation = True

        for line, rule in run.rules_by_line or ():
            self._rule_descriptions.setdefault(line, rule.what or "crashing a node")
            if rule.messages or rule.node:  # it has selected a message, or crashed a node
                self._used_rules.add(line)

    def require_effects(self) -> None:
        """Raise if no run reached the end of the scenario, or if one of its steps never had an effect."""
        if self._missed_goals and not self._has_reached_end:
            goals = "; ".join(sorted(self._missed_goals))
            raise NotExercised(f"every run ended early, because it did not reach a goal: {goals}")
        for line, description in self._rule_descriptions.items():
            if line not in self._used_rules:
                raise NotExercised(f"this rule had no effect in any run: {description}. {UNUSED_RULE_ADVICE}")
        if self._has_queued_operation and not self._has_started_operation:
            raise NotExercised("no operation started in any run; after invoke, let the run go on")
        if self._lost_releases:
            warn(f"{self._lost_releases[0]}; {RELEASE_ADVICE}", stacklevel=1)


def require_plain_function(name: str, result: object) -> None:
    """Raise TypeError if a function's `result` shows that its body did not run."""
    if iscoroutine(result) or isgenerator(result) or isasyncgen(result):
        if iscoroutine(result):
            result.close()  # otherwise Python also warns that it was never awaited
        raise TypeError(
            f"the {name} did not run, because {result.__name__} is a generator or a coroutine; "
            "write it as a plain function, without async, await or yield"
        )


def require_success(name: str, result: object) -> None:
    """Raise if the `result` of a test's function shows that its body did not run, or that it found a bug."""
    require_plain_function(name, result)
    expect(
        with_python_bool(result) is not False,
        f"the {name} returned False; use assert to say what must be true",
    )
    if isinstance(result, Violation | Judgement) and (violation := violation_from(name, result)):
        expect(False, violation.what, about=violation.about, safety=violation.safety)
