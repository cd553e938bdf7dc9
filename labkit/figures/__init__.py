"""Visualizations: space-time diagrams, client histories, charts and the live cluster panel.

A figure is computed from a value, such as a run or a history. It renders as an interactive view, a static
image and text, so a notebook stays readable without a kernel, without JavaScript, or with a screen reader.

A figure's *still* is the static HTML that is shown if scripts cannot run. ``labkit.nodes`` defines the terms
for what a run records.

Reading order:

1. ``display`` has the ``Figure`` base class. ``theme``, ``svg``, ``html_tree`` and ``assets`` are shared.
2. ``diagrams`` draws runs and histories, and ``replicas`` the nodes' state.
3. ``charts`` exports the charts in ``plots``, and ``vega`` renders them.
4. ``live`` has the Jupyter widgets. ``cluster_panel`` is the live panel, and ``ring`` is its static form.
5. ``guide`` and ``tour`` present *tours*: narrated runs that the panel shows step by step.

Importing this package does not import any plotting or widget library. The charts and widgets import those
libraries on first use.
"""

from typing import TYPE_CHECKING

from labkit.support.interpreter.lazy_exports import export_lazily

# ruff: noqa: I001
if TYPE_CHECKING:
    # Charts
    from labkit.figures import charts as charts
    from labkit.figures.plots.time_charts import availability as availability
    from labkit.figures.plots.log_chart import log_table as log_table
    from labkit.figures.plots.trade_off_charts import quorum_grid as quorum_grid
    from labkit.figures.plots.trade_off_charts import sweep as sweep
    from labkit.figures.vega import enable as enable
    from labkit.figures.vega import chart_of as chart_of
    from labkit.figures.vega import finished as finished
    from labkit.figures.vega import tooltip as tooltip

    # Colours
    from labkit.figures.theme import INK as INK
    from labkit.figures.theme import FAINT as FAINT
    from labkit.figures.theme import PAPER as PAPER
    from labkit.figures.theme import BAND as BAND
    from labkit.figures.theme import HIGHLIGHT as HIGHLIGHT
    from labkit.figures.theme import VIOLATION as VIOLATION
    from labkit.figures.theme import NODE_COLOURS as NODE_COLOURS

    # Figures in SVG
    from labkit.figures.display import Figure as Figure
    from labkit.figures.svg import picture as picture
    from labkit.figures.svg import heading as heading
    from labkit.figures.svg import line as line
    from labkit.figures.svg import path as path
    from labkit.figures.svg import rect as rect
    from labkit.figures.svg import circle as circle
    from labkit.figures.svg import arrow_head as arrow_head
    from labkit.figures.svg import text_at as text_at

    # Narrating a tour
    from labkit.figures.diagrams.causes import caused_by as caused_by
    from labkit.figures.guide import duration as duration
    from labkit.nodes.plain_data.plain_text import listed as listed

    # For the course's own labs
    from labkit.figures.plots.chart_parts import instead as instead
    from labkit.figures.plots.time_charts import percentile as percentile
    from labkit.figures.plots.load import load_chart as load_chart
    from labkit.figures.plots.load import Rows as Rows
    from labkit.figures.plots.measurement import measured_interval as measured_interval
    from labkit.figures.vega import rendered as rendered
    from labkit.figures.vega import LINES as LINES
    from labkit.figures.vega import WIDTH as WIDTH
    from labkit.figures.display import nothing_yet as nothing_yet
    from labkit.figures.diagrams.spacetime import spacetime as spacetime
    from labkit.figures.diagrams.history import history_figure as history_figure
    from labkit.figures.diagrams.history import HistoryFigure as HistoryFigure
    from labkit.figures.replicas import compare_replicas as compare_replicas
    from labkit.figures.replicas import Replicas as Replicas
    from labkit.figures.diagrams.causes import with_handlers as with_handlers
    from labkit.figures.diagrams.reading import scene_of as scene_of
    from labkit.figures.diagrams.scene import Scene as Scene
    from labkit.figures.diagrams.scene import SceneEvent as SceneEvent
    from labkit.figures.diagrams.scene import MarkerCode as MarkerCode
    from labkit.figures.diagrams.columns import in_columns as in_columns
    from labkit.figures.diagrams.message_diagram import MessageDiagram as MessageDiagram
    from labkit.figures.diagrams.message_diagram import Frame as Frame
    from labkit.figures.theme import WASH as WASH
    from labkit.figures.theme import CLIENT_COLOUR as CLIENT_COLOUR
    from labkit.figures.theme import node_colours as node_colours
    from labkit.figures.theme import DASHES as DASHES
    from labkit.figures.replicas import COLOURS as COLOURS
    from labkit.figures.svg import tag as tag
    from labkit.figures.svg import HALO as HALO
    from labkit.figures.theme import clean as clean
    from labkit.figures.theme import clip as clip
    from labkit.figures.html_tree import markup as markup
    from labkit.figures.assets import image as image
    from labkit.figures.assets import module as module
    from labkit.figures.assets import stylesheet as stylesheet
    from labkit.figures.assets import themed_image as themed_image
    from labkit.figures.assets import NO_MATH as NO_MATH
    from labkit.nodes.plain_data.plain_text import counted as counted
    from labkit.figures.guide import Guide as Guide
    from labkit.figures.guide import Narration as Narration
    from labkit.figures.tour import narration_html as narration_html
    from labkit.figures.live import Linked as Linked

export_lazily(__name__)
