"""Jupyter widgets for figures, the cluster panel, tours, the debugger and questions. Imported on first use.

Each is an anywidget: ``_esm`` is its JavaScript, ``_css`` its styles, and the traits tagged ``sync`` are
shared with the browser.

JupyterLab shows an error for a saved widget whose kernel is gone. There, a cell therefore outputs a
*placeholder* instead of the widget::

    <div data-lk-widget="MODEL_ID"><img ...></div>

A live widget finds the placeholder with its id and renders into it (js/lifecycle.js). Otherwise, the static
HTML inside remains. Throughout this module, `still` is that static HTML, and `beside` has the output's other
formats, such as ``{"text/plain": ...}``.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from string import Template
from typing import Any, ClassVar, Protocol

import anywidget
import traitlets

from labkit.figures.assets import DIAGRAM_SCRIPTS, NO_MATH, TOUR_SCRIPTS, TOUR_STYLES, module, stylesheet
from labkit.figures.lifecycle import open_in_cell, request_metadata
from labkit.figures.theme import clean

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


class Drawable(Protocol):
    """The part of ``display.Figure`` that a widget uses, declared here to avoid a circular import."""

    scripts: ClassVar[tuple[str, ...]]

    def svg(self) -> str: ...
    def text(self) -> str: ...
    def still(self) -> str: ...
    def html(self) -> str: ...
    def data(self) -> dict[str, Any]: ...


class _WidgetModel(Protocol):
    """The kernel's side of a widget: ``look`` returns its state, and ``apply`` runs a browser's command."""

    def look(self) -> dict[str, Any]: ...
    def apply(self, command: dict[str, Any], /) -> None: ...


def source(scripts: tuple[str, ...]) -> str:
    """Return the JavaScript module that anywidget loads."""
    return module(scripts) + "\nexport default { initialize, render: renderLinked };\n"


class Linked(anywidget.AnyWidget):
    """A widget that finds its placeholders on the page by its model id, which is synced as ``place``."""

    _esm = ""
    _css = stylesheet()
    place = traitlets.Unicode().tag(sync=True)
    saved = traitlets.Dict().tag(sync=True)
    """A newer MIME bundle for the widget's outputs. The browser stores it in the notebook."""
    from_code: ClassVar[str] = ""
    """A sentence, in HTML, on how to do without the widget."""

    def __init__(self, **given: Any) -> None:
        self._esm += module(("lifecycle",))
        super().__init__(**given)
        self.place = self.model_id

    def bundle(self, still: str, beside: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the widget's MIME bundle and metadata. The arguments are the fallbacks of ``placed``."""
        self.saved = {}
        return placed(self._repr_mimebundle_(), still + self.note(), beside)

    def save_as(self, still: str, beside: dict[str, Any]) -> None:
        """Replace the fallbacks that JupyterLab saves and exports. The live view does not change."""
        self.saved = beside | {"text/html": _placeholder(self.place, still + self.note())}

    def note(self) -> str:
        """Return the HTML that says what to do if the widget does not appear."""
        return NO_CONTROLS.substitute(from_code=self.from_code)

    def _repr_mimebundle_(self, **options: Any) -> Any:
        open_in_cell(self)
        return super()._repr_mimebundle_(**options)


class View(Linked):
    """The widget for a figure. ``chosen`` is the selected item's index, or -1 if nothing is selected."""

    data = traitlets.Dict().tag(sync=True)
    chosen = traitlets.Int(-1).tag(sync=True)
    works_offline = traitlets.Bool(True).tag(sync=True)
    picture: Drawable

    def _repr_mimebundle_(self, **options: Any) -> Any:
        picture = self.picture
        beside = {"image/svg+xml": picture.svg(), "text/plain": picture.text()}
        is_interactive = bool(picture.scripts)
        still = picture.html() if is_interactive else picture.still()
        return placed(super()._repr_mimebundle_(**options), still, beside)


def linked(figure: Drawable) -> View:
    """Return a widget for `figure`. Frontends without widget support show a static image and text."""
    view = _view_class(figure.scripts)(data=figure.data())
    view.picture = figure
    return view


@cache
def _view_class(scripts: tuple[str, ...]) -> type[View]:
    """Return a subclass of ``View`` that loads these scripts."""
    return type("View", (View,), {"_esm": source(scripts)})


def placed(bundle: Any, still: str, beside: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return a widget's MIME bundle and metadata, with the fallback formats in `beside` added.

    In JupyterLab, the bundle holds a placeholder instead of the widget. The argument `still` is the static
    HTML that the placeholder shows until the widget renders into it.
    """
    data, metadata = bundle if isinstance(bundle, tuple) else (bundle or {}, {})
    if VIEW in data and _in_jupyterlab():
        placeholder = _placeholder(data[VIEW]["model_id"], still)
        # The placeholder overrides any HTML in `beside`.
        return {**beside, "text/html": placeholder}, metadata
    return {**data, **beside}, metadata


def place_in_html(make: Callable[[], Linked]) -> str:
    """Create a widget and return a placeholder for it, without a picture. Outside JupyterLab, return ""."""
    if not _in_jupyterlab():
        return ""
    widget = make()
    open_in_cell(widget)
    return f'<div data-lk-widget="{widget.place}">{widget.note()}</div>\n{ANNOUNCE_PLACEHOLDER}'


def _placeholder(model_id: str, still: str) -> str:
    return (
        f'<div class="lk-figure {NO_MATH}" data-lk-widget="{model_id}">{still}</div>\n{ANNOUNCE_PLACEHOLDER}'
    )


def _in_jupyterlab() -> bool:
    """Return True in JupyterLab, where outputs and widgets share one page.

    JupyterLab is recognized by the metadata of its execute requests.
    """
    return "deletedCells" in request_metadata()


class PanelView(Linked):
    """The cluster panel's widget. It receives ``state`` on each refresh and sends clicks to the kernel."""

    _esm = source(("core", "panel"))
    _css = stylesheet() + stylesheet("replicas")
    state = traitlets.Dict().tag(sync=True)
    from_code = 'You can also inject faults from code, with methods such as <code>crash("n1")</code>.'


class TourView(PanelView):
    """The widget of a live tour. ``diagram`` is the data of a space-time diagram to show, if any."""

    # The diagram's scripts and the tour's both define ``render``, so the former get a scope of their own.
    _esm = f"const renderDiagram = (() => {{\n{module(DIAGRAM_SCRIPTS)}\nreturn render;\n}})();\n"
    _esm += source(TOUR_SCRIPTS)
    _css = stylesheet() + "".join(map(stylesheet, TOUR_STYLES))
    diagram = traitlets.Dict().tag(sync=True)
    from_code = "To play the tour from code, run <code>await tour.play(); tour</code> in a new cell."


def panel_view(panel: _WidgetModel, kind: type[PanelView] = PanelView) -> PanelView:
    """Return a widget for `panel`. A click is applied immediately and shown at the next refresh."""
    view = kind(state=panel.look())
    view.on_msg(lambda _view, command, _buffers: panel.apply(command))
    return view


class DebuggerView(Linked):
    """The debugger's widget. The kernel responds to each browser command with a new ``state``."""

    _esm = source(("core", "debugger"))
    _css = stylesheet() + stylesheet("debugger") + stylesheet("replicas")
    state = traitlets.Dict().tag(sync=True)
    from_code = "From code, step with <code>debug(...).back()</code> and <code>forward()</code>."


def debugger_view(view: _WidgetModel) -> DebuggerView:
    """Return the widget for a ``labkit.debugger.view.ViewState``."""
    widget = DebuggerView(state=view.look())
    _answer_commands(widget, view)
    return widget


def _answer_commands(widget: DebuggerView | PracticeView, model: _WidgetModel) -> None:
    """Apply each of the widget's commands to `model`, and send the new state back."""

    def answer(_widget: object, command: dict[str, Any], _buffers: object) -> None:
        model.apply(command)
        widget.state = model.look()

    widget.on_msg(answer)


class QuestionView(Linked):
    """A prediction question's widget, with buttons or a text field. ``guess`` is the student's answer."""

    _esm = source(("core", "question"))
    question = traitlets.Unicode().tag(sync=True)
    options: traitlets.List[str] = traitlets.List().tag(sync=True)
    guess = traitlets.Unicode().tag(sync=True)
    from_code = "You can also add <code>answer=...</code> to the call."


def question_view(asked: Any) -> dict[str, Any]:
    """Return the MIME bundle of a question that asks the student to predict an outcome.

    `asked` has the ``question``, its ``options``, any earlier guess as ``before``, and ``keep(guess)``, which
    saves a new one. The browser sends ``{"option": index}`` or ``{"text": typed_text}``.
    """
    saved_guess = "" if asked.before is None else str(asked.before)
    view = QuestionView(
        question=asked.question, options=[str(option) for option in asked.options], guess=saved_guess
    )

    def save_guess(_view: Any, content: dict[str, Any], _buffers: Any) -> None:
        guess = asked.options[content["option"]] if "option" in content else content["text"]
        asked.keep(guess)
        view.guess = str(guess)

    view.on_msg(save_guess)
    guess_line = f"your guess: {saved_guess}" if saved_guess else "Run this cell to see your guess."
    lines = [f"<b>{clean(asked.question)}</b>", clean(", ".join(view.options)), clean(guess_line)]
    bundle, _metadata = view.bundle("<br>".join(lines), {"text/plain": repr(asked)})
    return bundle


class PracticeView(Linked):
    """A practice question's form. The kernel answers each click with a new ``state``."""

    _esm = source(("core", "practice"))
    _css = stylesheet() + stylesheet("practice")
    state = traitlets.Dict().tag(sync=True)


def practice_form(session: _WidgetModel, static: dict[str, str]) -> dict[str, Any]:
    """Return the MIME bundle of a ``Practice`` session, with `static` as its fallback."""
    widget = PracticeView(state=session.look())
    _answer_commands(widget, session)
    bundle, _metadata = widget.bundle(static["text/html"], static)
    return bundle
