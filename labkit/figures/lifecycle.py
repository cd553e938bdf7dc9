"""The kernel's part of a widget's life cycle. The browser's part is js/lifecycle.js.

ipywidgets keeps every widget until it is closed, and JupyterLab may save them all in the notebook. A widget
is therefore closed once every cell that showed it has run again or was deleted. Displaying it opens it again.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import Any

import IPython
from ipywidgets import Widget  # type: ignore[import-untyped]

_cells_showing: defaultdict[Widget, set[str]] = defaultdict(set)


def request_metadata() -> dict[str, Any]:
    """Return what the front end sent with the running cell, such as its ``cellId``."""
    shell = IPython.get_ipython()
    return shell.get_parent().get("metadata", {}) if hasattr(shell, "get_parent") else {}


def open_in_cell(widget: Widget) -> None:
    """Prepare `widget` to be shown in the output of the running cell."""
    for part in _parts(widget):
        part.open()
        _receive_on_this_loop(part)
    if cell := request_metadata().get("cellId"):
        _cells_showing[widget].add(cell)
        shell: Any = IPython.get_ipython()
        shell.events.register("pre_run_cell", _close_replaced)  # IPython ignores a repeated registration


def _close_replaced(info: Any) -> None:
    """Close the widgets that are shown only in deleted cells, or in the cell that is about to run again."""
    replaced_cells = {info.cell_id, *request_metadata().get("deletedCells", ())}
    for widget, cells in list(_cells_showing.items()):
        cells.difference_update(replaced_cells)
        if not cells:
            del _cells_showing[widget]
            _close(widget)


def _close(widget: Widget) -> None:
    parents_first = reversed(list(_parts(widget)))
    for part in parents_first:
        part.close()
        vars(part).pop("_repr_mimebundle_", None)  # ``close`` hides this method


def _parts(value: Any) -> Iterator[Widget]:
    """Yield the widgets in `value`, each after its layout, style and children."""
    if isinstance(value, tuple):
        for item in value:
            yield from _parts(item)
    elif isinstance(value, Widget):
        yield from _parts(tuple(value.trait_values().values()))
        yield value


def _receive_on_this_loop(widget: Widget) -> None:
    """Handle the widget's messages in the thread that runs cells, since the watchdog works only there.

    The watchdog interrupts a learner's code that runs for too long. By default, JupyterLab sends the messages
    to a subshell, which is another thread.
    """
    if loop := _running_loop():
        widget.comm.on_msg(partial(_receive, loop, widget))


def _receive(loop: asyncio.AbstractEventLoop, widget: Widget, message: dict[str, Any]) -> None:
    if _running_loop() is loop:
        widget._handle_msg(message)
    else:
        loop.call_soon_threadsafe(widget._handle_msg, message)


def _running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
