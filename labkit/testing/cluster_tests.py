"""``ClusterTest``: what a lab declares so that ``check(..., on="ray")`` can test a program on processes."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from math import ceil
from typing import Any

from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import listed
from labkit.nodes.system import System
from labkit.runs.derived_facts import Derive
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.runs.simulator.nemesis import Nemesis, calm
from labkit.testing.directed.scenario_runner import titled_by_invariant
from labkit.testing.seeded_runs.experiments import begin_experiment
from labkit.testing.seeded_runs.simulation_testing import scenarios
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.check_types import CLUSTER_TEST_NAME, Check, Requirement
from labkit.testing.verdicts.judges import checked_judge
from labkit.testing.verdicts.trials import trial

TITLE = "the system stays safe under kills, pauses and partitions, and then recovers"
RECOVERY = Requirement("progress: the system recovers once all faults are repaired")
REAL_RUNS = 2
FAULTS_MS = 7_000
"""The duration of a run's faults. The counterexample of a short run is quick to shrink."""
LINK = Link(loss=0.02)
RECOVERY_POLL_MS = 200
"""The interval between tests of recovery, each of which may read the whole trace."""


def unserved_clients(run: Any, since_ms: float) -> str:
    """Name the clients that have operations left, but have completed none that began after `since_ms`."""
    waiting = []
    operations = run.history.operations
    for client in run.system.client_ids:
        own = [operation for operation in operations if operation.client == client]
        is_served = any(one.outcome == "ok" and one.invoked_us > since_ms * 1000 for one in reversed(own))
        has_finished = len(own) == run.queued(client) and all(one.outcome == "ok" for one in own[-1:])
        if not is_served and not has_finished:
            waiting.append(client)
    return f"{listed(waiting)} completed no new operation" if waiting else ""


@dataclass(frozen=True)
class ClusterTest:
    """A test on real processes: inject `faults`, repair them all, wait for recovery, and judge the run.

    Assign one to a variable in a file of checks, with a literal `exercise`. It earns no points.

    - ``system()`` returns the system, whose workload should outlast 7 s of faults and their restarts.
    - `judge` and `derive` are those of ``scenarios``. They may read only a run's ``system``, ``trace`` and
      ``history``, and the events of different nodes' handlers may interleave.
    - `faults`, `every_ms`, `lasting_ms` and `spare` configure the ``Nemesis``.
    - ``unrecovered(run, since_ms)`` says what has not yet happened since the repair, or returns "". By
      default, each client must complete a new operation. A run may take `within_ms` for that.
    - `invariants` is that of ``checks``.
    """

    exercise: str
    system: Callable[[], System]
    judge: Judge | None
    _: KW_ONLY
    derive: Sequence[Derive] = ()
    faults: Sequence[str] = ("crash", "crash within", "churn", "pause", "partition", "isolate", "one way")
    every_ms: tuple[int, int] = (300, 900)
    lasting_ms: tuple[int, int] = (300, 1_000)
    spare: Sequence[NodeId] = ()
    unrecovered: Callable[[Any, float], str] = unserved_clients
    within_ms: float = 5_000
    invariants: Mapping[str, Requirement] = field(default_factory=dict)

    def simulated(self, runs: int = REAL_RUNS) -> Check:
        """Return this test as a check in the simulator, which replays its counterexamples."""

        def test(program: Program) -> None:
            options: dict[str, Any] = {"link": LINK, "derive": self.derive, "judge": self.judge}
            scenarios(program, self.system(), self._play, runs=runs, **options)

        return self._check(test)

    def real(self, source: Bundle, seed: object = None, address: str | None = None) -> Check:
        """Return this test as a check whose processes load `source`."""

        def test(program: Program) -> None:
            from labkit.testing.seeded_runs.real_runs import RealRuns  # imported late: it loads the cluster

            experiment = Experiment(program, self.system(), tuple(self.derive), checked_judge(self.judge))
            begin_experiment(trial(), experiment)
            RealRuns(experiment, self._play, LINK, seed, address, source).test(REAL_RUNS)

        return self._check(test)

    def _check(self, test: Callable[[Program], None]) -> Check:
        def function(program: Program) -> None:
            with titled_by_invariant():
                test(program)

        function.__name__ = CLUSTER_TEST_NAME
        return Check(
            self.exercise, TITLE, function, not_shown="rare orders of events", invariants=self.invariants
        )

    def _play(self, run: Any) -> None:
        pace: dict[str, Any] = {"every_ms": self.every_ms, "lasting_ms": self.lasting_ms}
        Nemesis(run, self.faults, until_ms=FAULTS_MS, aim=0.7, spare=self.spare, **pace)
        run.run(FAULTS_MS)
        calm(run)
        since_ms = run.now_ms
        for waited_ms in range(0, ceil(self.within_ms), RECOVERY_POLL_MS):
            run.run(since_ms + min(waited_ms + RECOVERY_POLL_MS, self.within_ms))
            missing = self.unrecovered(run, since_ms)
            if not missing or run.violation:
                return
        latest = {operation.client: operation for operation in run.history}
        stuck = [operation for operation in latest.values() if operation.outcome != "ok"]
        what = f"{missing} within {self.within_ms:,} ms after all faults were repaired"
        expect(False, what, rule=RECOVERY, about=stuck)
