"""The Python side of the debugger widget. The browser side is ``figures/js/debugger.js``.

The browser only draws and reports clicks. For each click, ``figures/live.py`` does the following:

    view.apply({"name": "move", "value": 1})  # execute the command: here, go one step forward
    widget.state = view.look()                # send the new page, which ``rendering`` builds

Fixed controls have named commands. Buttons that vary from page to page, such as "Drop" for one message, have
numbered callbacks instead.
"""

from collections.abc import Callable, Mapping
from typing import Any

from labkit.debugger.diagram import Diagram
from labkit.debugger.rendering import PageRenderer
from labkit.debugger.session import Session
from labkit.debugger.state_tree import TreeMemory
from labkit.debugger.step_filter import ALL_STEPS, SEARCH, StepFilter
from labkit.debugger.view_data import CallbackId
from labkit.figures.assets import image
from labkit.figures.theme import clean

STATIC_TEXT_STYLE = (
    "max-height: 24em; overflow: auto; white-space: pre-wrap; word-break: normal; font-family: monospace"
)
"""The CSS for the static text that is shown when the widget is not available."""


class ViewState:
    """The state of one debugger widget.

    Opening the widget calls `open_debugger`. The view then works on a copy of the returned debugger.
    """

    def __init__(self, open_debugger: Callable[[], Session]) -> None:
        self._open_debugger = open_debugger
        self._is_open = False
        self.debugger: Session  # set by the "open" command
        self._notice = ""  # the error message of the last command

        # The user's display settings
        self._filter = StepFilter()
        self._shows_private = False
        self._tree_memory = TreeMemory()

        # The latest page. The browser sends its serial number back with each command.
        self._serial = 0
        self._callbacks: list[Callable[[], object]] = []

    def apply(self, command: Mapping[str, Any]) -> None:
        """Execute a command from the browser. Any error is displayed as a notice in the view."""
        self._notice = ""
        try:
            self._apply(command["name"], command.get("value"), command.get("serial"))
        except Exception as error:  # nobody would see a traceback from a widget's callback
            message = str(error) if isinstance(error, ValueError) else f"{type(error).__name__}: {error}"
            self._notice = message

    def _apply(self, name: str, value: Any, serial: int | None) -> None:
        match name:
            case "open":
                self.debugger = self._open_debugger().copy()
                self._is_open = True
            case "link" if serial == self._serial:  # a numbered callback, valid only for its own page
                self._callbacks[value]()

            # Display settings
            case "filter":
                self._filter.name = value
            case "search":
                self._search(query=value)
            case "private":  # show the internals of the code that the lab supplies
                self._shows_private = bool(value)

            # Alternative runs
            case "run":  # continue from this step, without new faults
                self.debugger.run(steps=value)
            case "original":  # return to the recorded run
                self.debugger.original()
            case "rerun":  # repeat the run on the user's edited code
                self.debugger = self.debugger.rerun()

            case _:
                self._navigate(name, value)

    def _navigate(self, name: str, value: Any) -> None:
        """Execute a command that goes to another step. Ignore any other command."""
        match name:
            case "move":
                self._move_to_match(direction=value)
            case "fault":
                self._move_to_fault(direction=value)
            case "position":  # by a step's index
                last_position = len(self.debugger.timeline.steps) - 1
                self.debugger.position = max(0, min(int(value), last_position))
            case "goto":  # by a step's label, such as "120a"
                self.debugger.goto(value)
            case "to_send":  # to the step that sent the current message
                self.debugger.to_send()

    def _move_to_match(self, direction: int) -> None:
        """Go to the next (1) or previous (-1) step that matches the filter."""
        target_name = "match" if self._filter.name == SEARCH else self.debugger.name_of(self._filter.name)
        self.debugger.move(self._filter.positions(self.debugger), direction, target_name)

    def _move_to_fault(self, direction: int) -> None:
        if direction > 0:
            self.debugger.forward("fault")
        else:
            self.debugger.back("fault")

    def _search(self, query: str) -> None:
        """Filter by `query`, and go to its first match. An empty query ends the search."""
        self._filter.name = SEARCH if query.strip() else ALL_STEPS
        self._filter.query = query
        if self._filter.name != SEARCH:
            return
        if matches := self._filter.positions(self.debugger):
            self.debugger.position = matches[0]

    def look(self) -> dict[str, Any]:
        """Render a new page as JSON-serializable data. This invalidates the previous page's callbacks."""
        self._callbacks = []
        self._serial += 1
        self._tree_memory.begin_rendering()

        status = {"serial": self._serial, "notice": self._notice, "isOpen": self._is_open}
        if not self._is_open:
            return status
        renderer = PageRenderer(
            self.debugger, self._filter, self._tree_memory, self._shows_private, self._register_callback
        )
        return {**status, **renderer.page()}

    def _register_callback(self, callback: Callable[[], object]) -> CallbackId:
        self._callbacks.append(callback)
        return len(self._callbacks) - 1


def mimebundle(debugger: Session) -> Any:
    """Return the MIME bundle of the debugger widget, with a static fallback for saved notebooks."""
    diagram = Diagram(debugger.timeline, debugger.position)
    svg = diagram.svg()
    summary = repr(debugger)
    other_formats = {"image/svg+xml": svg, "text/plain": summary}
    try:
        from labkit.figures.live import debugger_view
    except ImportError:  # no anywidget
        return other_formats
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    static_html = (
        image(svg, f"Space-time diagram. {diagram.scene.title}.")
        + f'<pre style="{STATIC_TEXT_STYLE}">{clean(summary)}</pre>'
    )
    return debugger_view(view).bundle(static_html, other_formats)


def button_html(open_debugger: Callable[[], Session]) -> str:
    """Return the HTML for a button that opens a debugger, or "" if widgets cannot be embedded in HTML."""
    try:
        from labkit.figures.live import debugger_view, place_in_html
    except ImportError:  # no anywidget
        return ""
    return place_in_html(lambda: debugger_view(ViewState(open_debugger)))
