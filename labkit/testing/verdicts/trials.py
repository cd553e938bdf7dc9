"""``Trial``: the state of one execution of a check, such as its seed and the tests that have passed.

A check's function receives only the program under test. The helpers that it calls get everything else from
``trial()``, which returns the trial that ``verdict.run_check`` has activated:

    runs = trial().count(100)  # 100 with the "public" budget, and 25 with the "small" one
    ...
    trial().evidence.append(f"{runs} runs")  # shown if the check passes
"""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial

from labkit.consistency.linearizability.judgement import on_history_check
from labkit.loading.mistakes.own_nodes import NodeWatcher
from labkit.nodes.handles import stops
from labkit.nodes.handles.handle import Handle
from labkit.nodes.handles.program import Program, unwritten_exercises
from labkit.nodes.message import NodeId
from labkit.reports.counterexample import Counterexample
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.verdicts.cases import RecordedCall
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.replayed import Replayed

BUDGETS = {"soak": 0.02, "small": 0.25, "public": 1.0, "hidden": 0.5}
"""The factor by which each budget scales a check's number of runs. Budgets are never measured in time.

``public`` is a notebook's default. ``soak`` is for trying many base seeds, with about one run each.
``hidden`` is for the grader, whose nodes run in separate processes, where a step costs several times as much.
Grading also uses secret seeds and additional checks.
"""


@dataclass
class Trial:
    """The state of one execution of a check: its seed, its budget and the tests run so far."""

    check: Check
    base_seed: str = "public"  # the seeds of all runs are derived from it
    budget: str = "public"  # a key of BUDGETS
    replaying: Counterexample | None = None  # a saved failure to repeat, instead of searching for one
    taken: list[RecordedCall] = field(default_factory=list)  # the handler calls of ``node_harness`` tests
    evidence: list[str] = field(default_factory=list)  # the tests that have passed, such as "50 runs"
    goals: Counter[tuple[str, bool]] = field(default_factory=Counter)
    """Counts the states that scenarios have waited for, by (description, whether it was reached)."""
    experiments: int = 0  # the number of batches of runs begun so far
    drawn: bool = False  # whether the check has read ``seed``
    minimizes: bool = True  # if False, a timed run is not minimized, and shrinking has a small budget
    explains: bool = True  # False if only the status matters: a failure then has no counterexample
    program: Program | None = None
    replayed: Replayed | None = None  # the run that repeated ``replaying``, for the debugger
    is_own_test: bool = False  # whether the learner wrote the check, which may then use plain ``assert``
    reserved: dict[str, list[Handle]] = field(default_factory=dict)
    """By node id, the handles (proxies) of the last ``node_harness`` node and of its earlier incarnations.

    The grader reuses the process of a handle that nothing refers to. A check may simulate a crash by creating
    another harness with the same id, and that one must not inherit its predecessor's process.
    """
    ranks: dict[int, float] = field(default_factory=dict)  # by experiment number; see ``Check.order``
    running_rank: float | None = None  # the rank whose experiments run now; None while they are only listed
    unwritten: set[str] = field(default_factory=set)  # the exercises whose stubs the check has reached
    # Only a learner's own test reports these.
    caveats: list[str] = field(default_factory=list)  # the reasons why a pass would be inconclusive
    completed: int = 0  # the most operations that succeeded in one run
    has_facts: bool = False  # whether any run stated a fact
    needs_operations: bool = False  # whether the test is known to check histories
    watcher: NodeWatcher = field(default_factory=NodeWatcher)
    experiment: Experiment | None = None  # the latest one, whose conditions the debugger applies to a failure
    completed_calls: set[tuple[NodeId, int]] = field(default_factory=set)
    """The operations that succeeded or failed in some run, as (client, index in its workload)."""

    @property
    def seed(self) -> str:
        """The base seed. Reading it sets ``drawn``, since the verdict may now depend on the seed."""
        self.drawn = True
        return self.base_seed

    def count(self, wanted: int) -> int:
        """Scale a number of runs to the budget. The result is at least 1."""
        return max(1, round(wanted * BUDGETS[self.budget]))

    def note_coverage(self, run: Runtime) -> None:
        """Record whether a run of a learner's own test had anything to check."""
        if self.is_own_test:
            self.completed = max(self.completed, sum(op.outcome == "ok" for op in run.history))
            self.has_facts |= bool(run.facts)
            invoked = Counter[NodeId]()
            for operation in run.history:
                if operation.outcome in ("ok", "fail"):
                    self.completed_calls.add((operation.client, invoked[operation.client]))
                invoked[operation.client] += 1

    def end_steps_at(self, count: int) -> None:
        """Report only the first `count` steps in ``taken``. Call it before failing for an earlier step."""
        del self.taken[count:]


_trial: ContextVar[Trial] = ContextVar("trial")


def trial() -> Trial:
    """Return the state of the running check, or a new ``Trial`` if called outside a check."""
    return _trial.get(None) or Trial(Check(exercise="", title="by hand", function=_no_check))


def is_checking() -> bool:
    """Whether a check is running."""
    return _trial.get(None) is not None


def _no_check(program: Program) -> None:
    """Stand in for a check's function when a helper is called outside a check."""


_no_check.__name__ = "expect"  # a check's name is part of its seeds, so this one must stay the same


def seeded_random(*names: object) -> random.Random:
    """Return a reproducible random number generator for the running check. Grading uses a different seed."""
    current = trial()
    return random.Random("/".join([current.seed, current.check.name, *map(str, names)]))


@contextmanager
def activated(trial: Trial) -> Iterator[Trial]:
    """Make `trial` current, and seed ``random`` so that a program that wrongly uses it is repeatable."""
    token = _trial.set(trial)
    unwritten_token = unwritten_exercises.set(trial.unwritten)
    history_token = on_history_check.set(partial(setattr, trial, "needs_operations", True))
    random_state = random.getstate()
    random.seed(f"{trial.base_seed}/{trial.check.name}")
    try:
        with stops.under_check():
            yield trial
    finally:
        _trial.reset(token)
        unwritten_exercises.reset(unwritten_token)
        on_history_check.reset(history_token)
        random.setstate(random_state)
