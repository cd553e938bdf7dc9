"""The output of a cell that shows a widget.

JupyterLab shows an error for a saved widget whose kernel is gone. There, a cell therefore outputs a
*placeholder* instead of the widget::

    <div data-lk-widget="MODEL_ID"><img ...></div>

A live widget finds the placeholder with its id and renders into it (js/lifecycle.js). Otherwise, the static
HTML inside remains. Throughout this module, `still` is that static HTML, and `beside` has the output's other
formats, such as ``{"text/plain": ...}``.
"""

from __future__ import annotations

from string import Template
from typing import Any

from labkit.figures.assets import NO_MATH
from labkit.figures.lifecycle import request_metadata

VIEW = "application/vnd.jupyter.widget-view+json"
ANNOUNCE_PLACEHOLDER = '<script type="module">document.dispatchEvent(new Event("lk-place"));</script>'
"""The script that tells the live widgets to look for a new placeholder."""
NO_CONTROLS = Template(
    "<style>@keyframes lk-wait { from, to { visibility: hidden } }</style>"
    '<p style="animation: lk-wait 2s"><small>Run this cell to use its controls. If no buttons appear, run '
    "<code>pip install anywidget</code> in the Jupyter server's environment, and restart the server. "
    "$from_code</small></p>"
)
"""The note in a placeholder. It is hidden at first, since the widget usually replaces it."""


def placed(bundle: Any, still: str, beside: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a widget's MIME bundle and metadata, with the fallback formats in `beside` added.

    In JupyterLab, the bundle holds a placeholder instead of the widget. The argument `still` is the static
    HTML that the placeholder shows until the widget renders into it.
    """
    data, metadata = bundle if isinstance(bundle, tuple) else (bundle or {}, {})
    if VIEW in data and in_jupyterlab():
        placeholder = placeholder_html(data[VIEW]["model_id"], still)
        # The placeholder overrides any HTML in `beside`.
        return {**beside, "text/html": placeholder}, metadata
    return {**data, **beside}, metadata


def placeholder_html(model_id: str, still: str) -> str:
    return (
        f'<div class="lk-figure {NO_MATH}" data-lk-widget="{model_id}">{still}</div>\n{ANNOUNCE_PLACEHOLDER}'
    )


def in_jupyterlab() -> bool:
    """Return True in JupyterLab, where outputs and widgets share one page.

    JupyterLab is recognized by the metadata of its execute requests.
    """
    return "deletedCells" in request_metadata()
