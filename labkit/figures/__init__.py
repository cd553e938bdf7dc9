"""Visualizations: space-time diagrams, client histories, charts and the live cluster panel.

A figure is computed from a value, such as a run or a history. It renders as an interactive view, a static
image and text, so a notebook stays readable without a kernel, without JavaScript, or with a screen reader.

A figure's *still* is the static HTML that is shown if scripts cannot run. ``labkit.nodes`` defines the terms
for what a run records.

Reading order:

1. ``display`` has the ``Figure`` base class. ``theme``, ``svg``, ``html_tree`` and ``assets`` are shared.
2. ``diagrams`` draws runs and histories, ``replicas`` the nodes' state, and ``graph`` dependency cycles.
3. ``charts`` exports the charts in ``plots``, and ``vega`` renders them.
4. ``live`` has the Jupyter widgets. ``cluster_panel`` is the live panel, and ``ring`` is its static form.
5. ``guide`` and ``tour`` present *tours*: narrated runs that the panel shows step by step.

Importing this package does not import any plotting or widget library. ``charts`` and ``panel`` import those
libraries on first use.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit.interpreter.lazy_exports import export_lazily

if TYPE_CHECKING:
    from labkit.figures import charts, widgets
    from labkit.figures.diagrams.history import history_figure
    from labkit.figures.diagrams.spacetime import spacetime
    from labkit.figures.display import Figure
    from labkit.figures.replicas import compare_replicas
    from labkit.figures.widgets import predict_view

_MODULE_OF = {
    "Figure": "display",
    "compare_replicas": "replicas",
    "history_figure": "diagrams.history",
    "predict_view": "widgets",
    "spacetime": "diagrams.spacetime",
}
export_lazily(__name__, _MODULE_OF)

__all__ = [
    "Figure",
    "charts",
    "compare_replicas",
    "history_figure",
    "predict_view",
    "spacetime",
    "widgets",
]
