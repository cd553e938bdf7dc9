"""Jupyter widgets for figures, the cluster panel, tours, the debugger and questions. Imported on first use.

Each is an anywidget: ``_esm`` is its JavaScript, ``_css`` its styles, and the traits tagged ``sync`` are
shared with the browser.

JupyterLab shows an error for a saved widget whose kernel is gone. There, a cell therefore outputs a
*placeholder* instead of the widget::

    <div data-lk-widget="MODEL_ID"><img ...></div>

A live widget finds the placeholder with its id and renders into it (js/lifecycle.js). Otherwise, the static
HTML inside remains.

A cell's output is a *MIME bundle*, a dict by format. The argument `beside` has its other
formats, such as ``{"text/plain": ...}``.

ipywidgets keeps every widget until it is closed, and JupyterLab may save them all in the notebook. A widget
is therefore closed once every cell that showed it has run again or was deleted. Displaying it opens it again.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import cache, partial
from string import Template
from typing import Any, ClassVar, Protocol

import anywidget
import traitlets
from ipywidgets import Widget  # type: ignore[import-untyped]

from labkit.figures.assets import DIAGRAM_SCRIPTS, NO_MATH, TOUR_SCRIPTS, TOUR_STYLES, module, stylesheet
from labkit.support.shell import cell_id, notebook_shell, request_metadata

VIEW = "application/vnd.jupyter.widget-view+json"
ANNOUNCE_PLACEHOLDER = '<script type="module">document.dispatchEvent(new Event("lk-place"));</script>'
"""The script that tells the live widgets to look for a new placeholder."""
NO_CONTROLS = Template(
    "<style>@keyframes lk-wait { from, to { visibility: hidden } }</style>"
    '<p style="animation: lk-wait 2s"><small>Run this cell to use its controls. If no buttons appear, '
    "reload the page and run the cell again. If that does not help, run "
    f"<code>pip install anywidget=={anywidget.__version__}</code> in the Jupyter server's environment, "
    "and restart the server. $from_code</small></p>"
)
"""The note in a placeholder. It is hidden at first, since the widget usually replaces it."""

_cells_showing: defaultdict[Widget, set[str]] = defaultdict(set)


class Drawable(Protocol):
    """The part of ``display.Figure`` that a widget uses, declared here to avoid a circular import."""

    scripts: ClassVar[tuple[str, ...]]

    def svg(self) -> str: ...
    def text(self) -> str: ...
    def still(self) -> str: ...  # HTML with a static image
    def html(self) -> str: ...  # the same, plus a script that makes it interactive without a kernel
    def data(self) -> dict[str, Any]: ...


class _WidgetModel(Protocol):
    """The kernel's side of a widget: ``look`` returns its state, and ``apply`` runs a browser's command."""

    def look(self) -> dict[str, Any]: ...
    def apply(self, command: dict[str, Any], /) -> None: ...


def source(scripts: tuple[str, ...]) -> str:
    """Return the JavaScript module that anywidget loads."""
    return module(scripts) + "\nexport default { initialize, render: renderLinked };\n"


class Linked(anywidget.AnyWidget):
    """The base class of the live widgets. It links each to its placeholders on the page."""

    _esm = ""
    _css = stylesheet()
    place = traitlets.Unicode().tag(sync=True)
    """The MODEL_ID by which the browser finds the placeholders."""
    saved = traitlets.Dict().tag(sync=True)
    """The MIME bundle from ``save_as``. The browser saves it in place of the cell's original output."""
    from_code: ClassVar[str] = ""
    """A sentence, in HTML, on how to do the same from code if the widget does not appear."""

    def __init__(self, **given: Any) -> None:
        self._esm += module(("lifecycle",))
        super().__init__(**given)
        self.place = self.model_id

    def bundle(self, still: str, beside: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the widget's MIME bundle and metadata.

        `still` is the static HTML, and `beside` has other formats, such as ``{"text/plain": ...}``.
        """
        self.saved = {}
        return placed(self._repr_mimebundle_(), still + self.note(), beside)

    def save_as(self, still: str, beside: dict[str, Any]) -> None:
        """Replace the fallbacks that JupyterLab saves and exports. The live view does not change."""
        self.saved = beside | {"text/html": placeholder_html(self.place, still + self.note())}

    def note(self) -> str:
        """Return the HTML that says what to do if the widget does not appear."""
        return NO_CONTROLS.substitute(from_code=self.from_code)

    def _repr_mimebundle_(self, **options: Any) -> Any:
        open_in_cell(self)  # connects to the browser, until the running cell is rerun or deleted
        return super()._repr_mimebundle_(**options)


class View(Linked):
    """The widget for a figure. ``chosen`` is the selected item's index, or -1 if nothing is selected."""

    data = traitlets.Dict().tag(sync=True)
    chosen = traitlets.Int(-1).tag(sync=True)
    works_offline = traitlets.Bool(True).tag(sync=True)
    picture: Drawable

    def _repr_mimebundle_(self, **options: Any) -> Any:
        picture = self.picture
        other_formats = {"image/svg+xml": picture.svg(), "text/plain": picture.text()}
        is_interactive = bool(picture.scripts)
        fallback_html = picture.html() if is_interactive else picture.still()
        return placed(super()._repr_mimebundle_(**options), fallback_html, other_formats)


class PanelView(Linked):
    """The cluster panel's widget. It receives ``state`` on each refresh and sends clicks to the kernel."""

    _esm = source(("core", "panel"))
    _css = stylesheet() + stylesheet("replicas")
    state = traitlets.Dict().tag(sync=True)
    from_code = 'You can also inject faults from code, with methods such as <code>crash("n1")</code>.'


class TourView(PanelView):
    """The widget of a live tour. ``slides`` has the guide and the picture of each step so far.

    ``diagram`` is the data of a space-time diagram to show, if any.
    """

    # The diagram's scripts and the tour's both define ``render``, so the former get a scope of their own.
    _esm = f"const renderDiagram = (() => {{\n{module(DIAGRAM_SCRIPTS)}\nreturn render;\n}})();\n"
    _esm += source(TOUR_SCRIPTS)
    _css = stylesheet() + "".join(map(stylesheet, TOUR_STYLES))
    slides: traitlets.List[dict[str, Any]] = traitlets.List().tag(sync=True)
    diagram = traitlets.Dict().tag(sync=True)
    from_code = "To play the tour from code, run <code>await tour.play(); tour</code> in a new cell."


class DebuggerView(Linked):
    """The debugger's widget. The kernel responds to each browser command with a new ``state``."""

    _esm = source(("core", "debugger"))
    _css = stylesheet() + stylesheet("debugger") + stylesheet("replicas")
    state = traitlets.Dict().tag(sync=True)
    from_code = "From code, step with <code>debug(...).back()</code> and <code>forward()</code>."


class QuestionView(Linked):
    """A prediction question's widget, with buttons or a text field. ``guess`` is the student's answer."""

    _esm = source(("core", "question"))
    question = traitlets.Unicode().tag(sync=True)
    options: traitlets.List[str] = traitlets.List().tag(sync=True)
    guess = traitlets.Unicode().tag(sync=True)
    from_code = "You can also add <code>answer=...</code> to the call."


class PracticeView(Linked):
    """A practice question's form. The kernel answers each click with a new ``state``."""

    _esm = source(("core", "practice"))
    _css = stylesheet() + stylesheet("practice")
    state = traitlets.Dict().tag(sync=True)


# -- Creating widgets ------------------------------------------------------------------------------


def linked(figure: Drawable) -> View:
    """Return a widget for `figure`. Frontends without widget support show a static image and text."""
    view = _view_class(figure.scripts)(data=figure.data())
    view.picture = figure
    return view


@cache
def _view_class(scripts: tuple[str, ...]) -> type[View]:
    """Return a subclass of ``View`` that loads these scripts."""
    return type("View", (View,), {"_esm": source(scripts)})


def panel_view(panel: _WidgetModel, kind: type[PanelView] = PanelView) -> PanelView:
    """Return a widget for `panel`. A click is applied immediately and shown at the next refresh."""
    view = kind(state=panel.look())
    view.on_msg(lambda _view, command, _buffers: panel.apply(command))
    return view


def debugger_view(view: _WidgetModel) -> DebuggerView:
    """Return the widget for a ``labkit.debugger.view.ViewState``."""
    widget = DebuggerView(state=view.look())
    answer_commands(widget, view)
    return widget


def answer_commands(widget: DebuggerView | PracticeView, model: _WidgetModel) -> None:
    """Apply each of the widget's commands to `model`, and send the new state back."""

    def answer(_widget: object, command: dict[str, Any], _buffers: object) -> None:
        model.apply(command)
        widget.state = model.look()

    widget.on_msg(answer)


def place_in_html(make: Callable[[], Linked]) -> str:
    """Create a widget and return a placeholder for it, without a picture. Outside JupyterLab, return ""."""
    if not in_jupyterlab():
        return ""
    widget = make()
    open_in_cell(widget)
    return f'<div data-lk-widget="{widget.place}">{widget.note()}</div>\n{ANNOUNCE_PLACEHOLDER}'


# -- Placeholders in cell outputs ------------------------------------------------------------------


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
    return "deletedCells" in request_metadata(notebook_shell())


# -- Opening and closing widgets -------------------------------------------------------------------


def open_in_cell(widget: Widget) -> None:
    """Prepare `widget` to be shown in the output of the running cell."""
    for part in _parts(widget):
        part.open()
        _receive_on_this_loop(part)
    shell = notebook_shell()
    if cell := cell_id(shell):
        _cells_showing[widget].add(cell)
        shell.events.register("pre_run_cell", _close_replaced)  # IPython ignores a repeated registration


def _close_replaced(info: Any) -> None:
    """Close the widgets that are shown only in deleted cells, or in the cell that is about to run again."""
    replaced_cells = {info.cell_id, *request_metadata(notebook_shell()).get("deletedCells", ())}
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
