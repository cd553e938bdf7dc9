"""The experiments of lab 07: scenarios, and the charts and tables that show their results.

A scenario runs on the learner's own store.  If that store needs an exercise that is not written, a
recorded run of the reference solution is shown instead, and every output says so.

The grader loads ``given.py`` without this package, so the notebooks import it outside their setup cell.
"""

from experiments import scenarios
from experiments.charts import availability_by_region, pacelc_chart, strips, timelines
from experiments.histories import show_history
from experiments.metrics import availability, linearizability, staleness_ms
from experiments.outcomes import available_side, inversions, read_outcome
from experiments.processes import run_on_processes
from experiments.recordings import slug
from experiments.runs import Run, run_scenario, run_stores
from experiments.sweep_charts import partition_length_chart, quorum_size_chart
from experiments.sweeps import run_sweep
from experiments.tables import consistency_table, measure, pacelc_table, strongest_model, summary_table

__all__ = [
    "Run",
    "availability",
    "availability_by_region",
    "available_side",
    "consistency_table",
    "inversions",
    "linearizability",
    "measure",
    "pacelc_chart",
    "pacelc_table",
    "partition_length_chart",
    "quorum_size_chart",
    "read_outcome",
    "run_on_processes",
    "run_scenario",
    "run_stores",
    "run_sweep",
    "scenarios",
    "show_history",
    "slug",
    "staleness_ms",
    "strips",
    "strongest_model",
    "summary_table",
    "timelines",
]
