"""The anywidget classes. They are imported only when an explorer is displayed."""

from __future__ import annotations

from pathlib import Path

import traitlets

from labkit.figures import Linked, module, stylesheet

from .picture import STYLESHEET


class ExplorerWidget(Linked):
    """Shows either HTML that the kernel rendered, or the ipywidgets box whose model id is `child`.

    Like labkit's panel, it replaces a static picture only while its kernel is alive.
    """

    _esm = module(("core", "guide")) + Path(__file__).with_name("explorer.js").read_text(encoding="utf-8")
    _css = stylesheet() + stylesheet("guide") + STYLESHEET.read_text(encoding="utf-8")
    _css += STYLESHEET.with_name("pacelc.css").read_text(encoding="utf-8")
    html = traitlets.Unicode().tag(sync=True)
    child = traitlets.Unicode().tag(sync=True)
    box = traitlets.Any()
    """The box itself, so that it is closed and opened with this widget."""
