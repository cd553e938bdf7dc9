"""Play a scenario on real processes, and judge it. This is ``scenarios(..., on="ray")``.

A violated invariant, or a safety violation that the judge finds in the history, always fails the test, and
``real_failure`` shrinks it. Any other failure, such as a missed deadline, may be due to a busy machine. It
therefore counts only if the scenario also fails in the simulator, and the test is otherwise inconclusive.
The same goes for a failure that rests on ``observe``, since real nodes cannot be read at one instant.
"""

import random
import secrets
from collections import Counter
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, NoReturn

from labkit.cluster.live_program import ClusterProgram, from_program
from labkit.cluster.processes.interrupts import interruptible
from labkit.cluster.processes.launchers import close_unused
from labkit.cluster.processes.process import ClusterError
from labkit.cluster.scripted_cluster import NeedsSimulator, ScriptedCluster
from labkit.loading.bundle import Bundle
from labkit.nodes.capture import printing
from labkit.nodes.handles.program import LocalProgram, ProgramError
from labkit.nodes.inspection.tracebacks import explain
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.text.fault_names import fault_counts
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.seeded_runs.real_failure import fail_with_counterexample
from labkit.testing.seeded_runs.timed import NO_EVENTS, play_one
from labkit.testing.seeded_runs.timed_scenario import Play
from labkit.testing.verdicts.assertions import failure_of
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised, Undecided
from labkit.testing.verdicts.failed_assertions import assertion_text, violation_of_assertion
from labkit.testing.verdicts.goals import GoalMissed
from labkit.testing.verdicts.trials import trial

CONFIRMING_RUNS = 20
"""The number of simulations that may confirm a failure which timing could explain."""
SEEDS = 1_000_000
TIMING = "The cause may be a busy machine, a tight deadline, or state that was read at different instants."
OTHER_CAUSES = (
    "On real processes, observe gives only public attributes, and objects as text. Events can be late."
)
REPAIRS = ("drop", "link", "restart")
"""The entries of ``Cluster.faults`` that a report omits, because they follow from faults or end them."""

progress: ContextVar[Callable[[str, ScriptedCluster | None], None]] = ContextVar(
    "progress", default=lambda _text, _cluster: None
)
"""Receives a description of the current stage, and the latest cluster, if one has started."""


@dataclass
class RealRuns:
    """The runs of `experiment` on real processes, each driven by `play`.

    Without a `seed`, a new one is drawn. `address` names an existing Ray cluster. If `source` is given, the
    processes load it instead of a pickle of the program's classes.
    """

    experiment: Experiment
    play: Play
    link: Link | None = None
    seed: object = None
    address: str | None = None
    source: Bundle | None = None
    reducible: bool = False

    def __post_init__(self) -> None:
        if self.seed is None:
            self.seed = secrets.randbelow(SEEDS)  # a trial has seeded ``random``
        self._trial = trial()
        self._cluster: ScriptedCluster | None = None
        self._run_name = ""

    @interruptible()
    def test(self, runs: int) -> None:
        """Play `runs` runs, and raise at the first that does not pass."""
        count = self._trial.count(runs)
        faults = Counter[str]()
        try:
            for number in range(count):
                self._run_name = f"run {number + 1} of {count}"
                faults += self._play_and_judge(number)
        except CheckViolation as failure:
            failure.what += f"\nFound in {self._run_name} {self._where()}."
            raise
        except Undecided as undecided:
            raise Undecided(f"{undecided}\nThis was {self._run_name} {self._where()}.") from None
        except KeyboardInterrupt:
            close_unused()
            raise
        fault_list = f", and faults ({_injected(faults)})" if _injected(faults) else ""
        self._trial.evidence.append(f"{counted(count, 'run')} {self._where()}{fault_list}")

    def _play_and_judge(self, number: int) -> Counter[str]:
        """Return the fault counts of a run that passes."""
        experiment = self._seeded(number)
        with self._start(experiment) as cluster:
            error = self._error_of_play(cluster)
        run: Any = cluster  # a judge reads only the parts that a cluster shares with a simulation
        self._show("judging the history")

        reads_by_play = cluster.state_reads
        try:
            violation = experiment.verdict(run)
        except NeedsSimulator:
            raise
        except Exception as judges_error:  # a judge may expect a complete run
            violation, error = None, error or judges_error
        is_proof = violation and violation.safety and cluster.state_reads == reads_by_play
        if violation and (cluster.violation or is_proof):
            self._show("failed; shrinking the counterexample")
            fail_with_counterexample(self._trial, experiment, cluster.trace, violation)
        if violation and not error:
            error = failure_of(violation)
        if error and not isinstance(error, GoalMissed):  # after a missed goal, only safety counts
            self._fail_if_confirmed(cluster, error, number)
        if not cluster.has_waited:
            raise NotExercised(NO_EVENTS)
        self._trial.note_coverage(run)
        self._trial.goals.update(cluster.goals)
        return cluster.faults

    def _start(self, experiment: Experiment) -> ScriptedCluster:
        """Create the processes. Their nodes start when the scenario first waits."""
        program, system = experiment.program, experiment.system
        if not isinstance(program, LocalProgram):
            raise NeedsSimulator(f"a {type(program).__name__}")
        for _, role in system.members:
            program.role(role)  # raises if the class is missing
        self._show(f"starting {counted(len(system.members), 'process')}, and Ray if necessary")
        try:
            sent = self.source
            self._cluster = ScriptedCluster(
                ClusterProgram(program, sent, sent) if sent else from_program(program, system, Bundle()),
                system,
                launcher="either",
                address=self.address,
                seed=experiment.seed,
                link=self.link or Link(),
                derive=experiment.derive,
                on_progress=self._show_run,
            )
        except ClusterError as error:
            raise Undecided(f"the processes did not start: {error}") from None
        return self._cluster

    def _error_of_play(self, cluster: Any) -> Exception | None:
        random_state = random.getstate()
        random.seed(cluster.seed)  # a scenario may draw its faults from it
        try:
            self.play(cluster)
            cluster.require_healthy_processes()
        except NeedsSimulator, ProgramError:
            raise
        except Exception as error:
            return error
        finally:
            random.setstate(random_state)
        return None

    def _fail_if_confirmed(self, cluster: ScriptedCluster, error: Exception, number: int) -> NoReturn:
        """Raise the scenario's first failure in the simulator. Without one, `error` is usually undecided."""
        what = _description(error)
        self._show("failed; trying the scenario in the simulator")
        token = printing.sample.set(None)  # a report shows only the output of its counterexample
        try:
            for other in range(number, number + CONFIRMING_RUNS):
                play_one(self._trial, self._seeded(other), self.play, self.link, reducible=self.reducible)
        except CheckViolation as failure:
            first_line = what.partition("\n")[0]
            on_processes = "" if first_line in failure.what else f" ({first_line})"
            failure.what += f"\nThe real processes failed{on_processes}, and so did the simulated run shown."
            raise
        except Exception as other_error:
            if type(other_error) is type(error) or isinstance(other_error, ProgramError):
                raise
            simulated = f"The simulator gave no verdict on the scenario ({other_error})"
        else:
            simulated = f"The scenario passes {CONFIRMING_RUNS} simulated runs"
        finally:
            printing.sample.reset(token)

        if isinstance(error, CheckViolation) and error.safety and not cluster.state_reads:
            asserted = violation_of_assertion(error, self._trial.check.title, what)
            fail_with_counterexample(self._trial, self._seeded(number), cluster.trace, asserted)
        lag = f" A process ran {cluster.lag_ms:,.0f} ms late." if cluster.lag_ms else ""
        cause = TIMING if isinstance(error, AssertionError | Undecided | ClusterError) else OTHER_CAUSES
        raise Undecided(f"{what}\n{simulated}. {cause}{lag}")

    def _seeded(self, number: int) -> Experiment:
        return self.experiment.seeded(f"{self.seed}/{self._trial.experiments}/{number}")

    def _launcher(self) -> str:
        if self._cluster is None:
            return "real processes"
        return "Ray" if self._cluster.is_on_ray else "plain processes"

    def _where(self) -> str:
        return f"on {self._launcher()}, with seed={self.seed!r}"

    def _show_run(self, activity: str) -> None:
        if cluster := self._cluster:
            parts = (
                f"{cluster.now_ms / 1000:.0f} s on {self._launcher()}",
                _injected(cluster.faults),
                activity,
            )
            self._show("; ".join(filter(None, parts)))

    def _show(self, stage: str) -> None:
        progress.get()(f"{self._run_name}: {stage}", self._cluster)


def _injected(faults: Counter[str]) -> str:
    return fault_counts({kind: count for kind, count in faults.items() if kind not in REPAIRS})


def _description(error: Exception) -> str:
    if isinstance(error, CheckViolation | Undecided | ClusterError):
        return str(error)
    return assertion_text(error) if isinstance(error, AssertionError) else explain(error)
