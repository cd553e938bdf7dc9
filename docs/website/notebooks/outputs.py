"""Convert the outputs of an executed cell for a page that has no kernel."""

import re
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from html import escape
from pathlib import Path
from typing import Any, Literal

from nbformat import NotebookNode
from nbformat.v4 import new_output

from docs.website.notebooks.execution import PageError
from docs.website.notebooks.figures import without_assets
from grading.authoring.kernel_setup import KIT
from labkit.figures.assets import image
from labkit.figures.live import VIEW, DebuggerView, QuestionView

Kind = Literal["text", "html", "chart", "figure", "widget", "question", "note"]
Widgets = Mapping[str, Any]
"""The state of a notebook's widgets, by model id."""

WIDGET_NOTE = "This is a static picture. In the notebook, it is interactive."
TRY_EXPLORER = '<a class="lk-try" href="../../try/cap/index.html">Try the CAP explorer in your browser</a>'
TRY_DEBUGGER = '<a class="lk-try" href="../../try/raft/index.html">Try the debugger on a Raft run</a>'
CONTROL_NOTE = "In the notebook, there are interactive controls here."
ARIA = re.compile(r' (?:aria-\w+|role)="[^"]*"')
"""These attributes make up half of a chart's SVG, and have no effect inside an ``<img>``."""
CHART_FONTS = "Arial, Liberation Sans, Helvetica, Narrowed, sans-serif"
"""vl-convert lays out a chart for these fonts' widths. In a wider default font, the labels overlap."""
NARROWED = "<style>@font-face{font-family:Narrowed;src:local('DejaVu Sans');size-adjust:87%}</style>"
"""The usual font of a Linux system that has none of the others, scaled to their width."""
COURSE_COPY = re.compile(r"(?:[A-Z]:)?[/\\][^\s\"'<>]*?labkit-course-\w+[/\\]")
"""The path of the temporary folder in which a notebook was executed."""
ACTIVE_CONTENT = re.compile(
    r'<script(?! type="application/json")|<(?:iframe|link|object|embed)\b|<\w[^<>]*\ssrc="(?!data:)'
)


@dataclass(frozen=True)
class Output:
    """One output. `content` is plain text if `kind` is "text", and otherwise HTML."""

    kind: Kind
    content: str

    @property
    def html(self) -> str:
        """The output as HTML."""
        return f"<pre>{escape(self.content.rstrip())}</pre>" if self.kind == "text" else self.content

    def node(self) -> NotebookNode:
        """Return the output in the notebook format."""
        output: NotebookNode
        if self.kind == "text":
            output = new_output("stream", name="stdout", text=self.content.rstrip() + "\n")
        else:
            output = new_output("display_data", {"text/html": f'<div class="lk-output">{self.content}</div>'})
        return output


def note(text: str) -> Output:
    """Return a remark that is not part of the cell's own output."""
    return Output("note", f'<p class="lk-note">{escape(text)}</p>')


def converted(cell: NotebookNode, widgets: Widgets) -> list[Output]:
    """Return a cell's outputs without widgets, scripts and local paths.

    Raises PageError if an output cannot be shown in that way.
    """
    outputs: list[Output] = []
    for bundle in _bundles(cell.outputs):
        output = _convert(bundle, widgets)
        if output is None or (output.kind != "text" and ACTIVE_CONTENT.search(output.content)):
            formats = ", ".join(sorted(bundle))
            raise PageError(f"cell {cell.id} has an output that a static page cannot show ({formats})")
        is_repeated_note = output.kind == "note" and output in outputs
        if output.content.strip() and not is_repeated_note:
            outputs.append(replace(output, content=_without_paths(output.content)))
    return outputs


def _bundles(outputs: Iterable[NotebookNode]) -> Iterator[Mapping[str, Any]]:
    """Yield each output's MIME bundle. Printed text is joined, since it can be split in mid-line."""
    printed = ""
    for output in outputs:
        if output.output_type == "stream":
            printed += output.text
        else:
            yield {"text/plain": printed}
            yield output.get("data", {output.output_type: ""})
            printed = ""
    yield {"text/plain": printed}


def _convert(bundle: Mapping[str, Any], widgets: Widgets) -> Output | None:
    if VIEW in bundle:
        return _widget(bundle, widgets[bundle[VIEW]["model_id"]]["state"])
    if "text/html" in bundle:
        html = without_assets(bundle["text/html"])
        return Output("figure" if "image/svg+xml" in bundle else "html", html)
    if "image/svg+xml" in bundle:
        return Output("chart", _picture(bundle) + _text_alternative(bundle))
    if bundle.keys() == {"text/plain"}:
        return Output("text", bundle["text/plain"])
    return None


def _widget(bundle: Mapping[str, Any], state: Mapping[str, Any]) -> Output:
    widget_class = state.get("_anywidget_id", "").rpartition(".")[2]
    if widget_class == QuestionView.__name__:
        options = "".join(f"<li>{escape(option)}</li>" for option in state["options"])
        question = f"<p><b>Predict:</b> {escape(state['question'])}</p>{options and f'<ul>{options}</ul>'}"
        return Output("question", f'<div class="lk-question">{question}</div>')
    if "image/svg+xml" not in bundle:
        return note(CONTROL_NOTE)
    link, text = "", _text_alternative(bundle)
    if widget_class == DebuggerView.__name__:
        # Its picture has only the diagram. Its text has the current step and the nodes' state.
        link, text = TRY_DEBUGGER, Output("text", bundle["text/plain"]).html
    elif widget_class == "ExplorerWidget" and state["html"]:  # the PACELC explorer has `child` instead
        link = TRY_EXPLORER
    return Output("widget", f'<p class="lk-note">{WIDGET_NOTE} {link}</p>' + _picture(bundle) + text)


def _text_alternative(bundle: Mapping[str, Any]) -> str:
    """Fold a picture's description and data table, unless its first line, the ``alt`` text, is all of it."""
    text = bundle["text/plain"].strip()
    if "\n" not in text:
        return ""
    return f'<details class="lk-as-text"><summary>Show as text</summary>{Output("text", text).html}</details>'


def _picture(bundle: Mapping[str, Any]) -> str:
    svg = _without_paths(ARIA.sub("", bundle["image/svg+xml"]))
    svg = svg.replace('font-family="sans-serif"', f'font-family="{CHART_FONTS}"')
    svg = svg.replace("</svg>", f"{NARROWED}</svg>", 1)
    return image(svg, bundle["text/plain"].partition("\n")[0])


def _without_paths(text: str) -> str:
    """Make the paths of the course and of Python relative, and shorten those of other local folders."""
    text = COURSE_COPY.sub("", text)
    folders = {sys.prefix: "", str(KIT): "", tempfile.gettempdir(): "$TMPDIR/", str(Path.home()): "~/"}
    for folder in sorted(folders, key=len, reverse=True):
        text = re.sub(rf"(?<![\w/+]){re.escape(folder)}/", folders[folder], text)
    return text
