"""Show the progress and the chart of a test on real processes."""

from collections.abc import Iterator
from contextlib import contextmanager

from labkit.cluster.scripted_cluster import ScriptedCluster
from labkit.support.errors import CourseError
from labkit.support.shell import notebook_shell
from labkit.testing.display.ticker import Ticker
from labkit.testing.running.running_cluster import close_cluster, has_processes
from labkit.testing.seeded_runs import real_runs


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
