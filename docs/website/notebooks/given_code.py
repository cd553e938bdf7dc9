"""Withhold the given functions that are close to the solution of an exercise or a project.

An instructor can hold back a lab, but the website has all labs. So a page shows only the signature and the
docstring of these functions, whether they are in a listing or in a cell. Everything else stays, including the
message classes that the exercises need.

Code that resembles an exercise of its own notebook is not withheld: whoever has the exercise has that code.
"""

import ast
import html
import re
from collections.abc import Iterator
from copy import deepcopy
from fnmatch import fnmatchcase

from nbformat import NotebookNode

from docs.website.notebooks.execution import PageError
from labkit.figures.listing import HighlightedCode
from labkit.loading.analysis.statement_kinds import first_line

Function = ast.FunctionDef | ast.AsyncFunctionDef

CLOSE_TO_ANSWERS = {
    "02": {"TotalForum.on_next": "the Lamport clock update of 2.1"},
    "04": {
        "apply": "the state machine of 1.3",
        "Pair.*": "forwarding to the backup, in project 24",
        "RejoiningStore.*": "state transfer, in project 24",
    },
    "06": {"LastWriterMap.merge": "the timestamp order of 6.1"},
    "07": {
        "TunableClient.on_message": "collecting a quorum, in 5.1 and 5.7",
        "TunableClient.newest": "choosing the newest reply, in 5.2 and 5.9",
        "TunableClient.new_tag": "choosing a write's tag, in 5.10",
    },
    "08": {
        "Replica.on_promise_all": "counting votes, in 5.7 and 9.3",
        "Replica.answer_again": "duplicate detection, in 1.7 and 4.5",
    },
    "09": {
        "*Raft.*": "much of project 25; also 9.3 (in 09e) and 9.8 (in 09f)",
        "VolatileVote.on_request_vote": "the vote handler of project 25, with one line removed",
    },
    "10": {"*Store.*": "the service of project 25; also 1.3 (in 10a) and the median of 9.8 (in 10b)"},
}
"""By lab, the functions to withhold, and what they would give away. A name can contain the wildcard ``*``."""
PLACEHOLDER = "...  # not published"
BODIES_WITHHELD = (
    'The code marked "not published" is in the notebook, but not on this website, because it could give away '
    "the answer to an exercise or a project."
)


def is_withheld(lab: str, name: str) -> bool:
    """Whether the pages of `lab` leave out the body of the function `name`, such as "Raft.on_start"."""
    return any(fnmatchcase(name, pattern) for pattern in CLOSE_TO_ANSWERS.get(lab, ()))


def functions(scope: ast.Module | ast.ClassDef, prefix: str = "") -> Iterator[tuple[str, Function]]:
    """Yield the functions and methods that `scope` defines, in order, with their qualified names."""
    for node in scope.body:
        if isinstance(node, ast.ClassDef):
            yield from functions(node, f"{prefix}{node.name}.")
        elif isinstance(node, Function):
            yield prefix + node.name, node


def statements(function: Function) -> list[ast.stmt]:
    """Return a function's body without its docstring."""
    return function.body if ast.get_docstring(function) is None else function.body[1:]


def with_redacted_listings(lab: str, cell: NotebookNode) -> NotebookNode:
    """Return a copy of an executed cell, without the withheld bodies in its listings."""
    cell = deepcopy(cell)
    for output in cell.outputs:
        markup = output.get("data", {}).get("text/html", "")
        if 'class="lk-listing"' in markup:
            source = _source_of(markup)
            if (public := redacted(lab, source)) != source:
                output.data = {"text/html": HighlightedCode(public, language="python")._repr_html_()}
    return cell


def redacted(lab: str, source: str) -> str:
    r"""Replace the body of each withheld function in `source`, including its comments, by PLACEHOLDER.

    >>> print(redacted("04", "def apply(data, request):\n    return data[request.key]"))
    def apply(data, request):
        ...  # not published
    """
    if lab not in CLOSE_TO_ANSWERS:
        return source
    try:
        module = ast.parse(source)
    except SyntaxError as error:
        raise PageError(f"cannot look for withheld functions in this line: {error.text!r}") from None
    lines = source.split("\n")
    for name, function in reversed([*functions(module)]):  # so that line numbers stay valid
        if is_withheld(lab, name) and (body := statements(function)):
            first, last = first_line(body[0]) - 1, function.end_lineno or 0
            indent = lines[first].encode()[: body[0].col_offset].decode()  # or a one-line def's header
            while indent.isspace() and lines[first - 1].lstrip()[:1] in ("", "#"):
                first -= 1
            while last < len(lines) and lines[last].startswith(f"{indent}#"):
                last += 1
            lines[first:last] = [indent + PLACEHOLDER]
    return "\n".join(lines)


def _source_of(listing: str) -> str:
    """Return the code in a ``HighlightedCode``'s HTML."""
    return html.unescape(re.sub(r"<[^>]*>", "", listing.partition("<pre>")[2]))
