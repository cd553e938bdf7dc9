"""Altair charts for the labs' measurements, such as availability, latency and staleness.

Each chart function takes `records` (dicts or a pandas DataFrame) or a `source` (a run or its history of
client operations), and returns an ordinary Altair chart::

    sweep([{"nodes": 3, "ms": 12}, {"nodes": 5, "ms": 19}], x="nodes", y="ms", title="Commit latency")

For your own charts, ``enable()`` imports and returns Altair with labkit's theme.
"""

from labkit.figures.plots.chart_parts import instead
from labkit.figures.plots.log_chart import Views, log_table
from labkit.figures.plots.message_chart import message_counts
from labkit.figures.plots.throughput_charts import throughput, throughput_latency
from labkit.figures.plots.time_charts import Sides, availability, latency, percentile, staleness
from labkit.figures.plots.trade_off_charts import pacelc, quorum_grid, sweep
from labkit.figures.vega import LINES, enable, finished

__all__ = [
    "LINES",
    "Sides",
    "Views",
    "availability",
    "enable",
    "finished",
    "instead",
    "latency",
    "log_table",
    "message_counts",
    "pacelc",
    "percentile",
    "quorum_grid",
    "staleness",
    "sweep",
    "throughput",
    "throughput_latency",
]
