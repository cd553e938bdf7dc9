"""``check(..., on="ray")``, and the progress and chart of any test on real processes.

That check runs the lab's ``ClusterTest`` for a question. It saves a counterexample, but no progress.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from labkit.cluster.scripted_cluster import ScriptedCluster
from labkit.judging.seeded_runs import real_runs
from labkit.judging.verdicts.check_types import Verdict
from labkit.notebook.checking import failures
from labkit.notebook.checking.runner import run_job
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.folder import lab_folders
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.course.strict import is_strict
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import notebook_shell
from labkit.notebook.display.ticker import Ticker
from labkit.notebook.program.running_cluster import close_cluster, has_processes

NO_POINTS = "This earns no points, and finds fewer bugs than the simulated checks."
SKIPPED = "skipped, because a test on real processes does not run during grading"


class RealTestDisplay:
    """Shows the progress of a test on real processes, and afterwards the chart of its last run."""

    def __init__(self, subject: str) -> None:
        self._ticker = Ticker(subject)
        self._cluster: ScriptedCluster | None = None

    @contextmanager
    def running(self) -> Iterator[None]:
        """Show the progress of the runs within the block. They replace the notebook's running cluster."""
        if not has_processes():
            raise CourseError('on="ray" needs real processes, which are disabled or unavailable here')
        close_cluster()
        token = real_runs.progress.set(self._update)
        try:
            with self._ticker:
                yield
        finally:
            real_runs.progress.reset(token)

    def _update(self, text: str, cluster: ScriptedCluster | None) -> None:
        self._ticker.describe(text)
        self._cluster = cluster

    def show_chart(self) -> None:
        """In a notebook, draw the last run's operations and faults over time."""
        if notebook_shell() and self._cluster and self._cluster.history.operations:
            from IPython.display import display

            from labkit.figures.plots.time_charts import operations_over_time

            display(operations_over_time(self._cluster, "Operations and faults in the last real run"))


def require_real_test(lab: Lab, exercise: str) -> None:
    """Raise CourseError, which names the questions that have a test on real processes, if this has none."""
    own = lab.real_questions()
    if exercise in own:
        return
    labs = [Lab(folder.name[:2], folder) for folder in lab_folders(lab.root)] if not own else []
    questions = own or [question for other in labs for question in other.real_questions()]
    others = f"These have one: {', '.join(questions)}" if questions else 'Remove on="ray"'
    raise CourseError(f"{exercise} has no test on real processes. {others}")


def run_real_test(job: Job, display: RealTestDisplay, seed: object, address: str | None) -> Report:
    """Run the test on real processes of the job's question, unless a grader runs the notebook."""

    def execute(suite: Suite, _ticker: Ticker) -> Report:
        (test, *_) = failures.cluster_tests_of(job.lab, suite.loaded, job.exercise)
        check = test.real(suite.bundle, seed, address)
        if is_strict():
            return Report(job.exercise, (Verdict(check, "waits", SKIPPED),))
        with display.running():
            return Report(job.exercise, (suite.run(check),))

    report = run_job(job, execute)
    if report.passed:
        return replace(report, closing_note=f"{report.verdicts[0].evidence}. {NO_POINTS}")
    return report
