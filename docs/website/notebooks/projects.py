"""In a project, publish only the messages, roles and client operations of the reference solution.

Designing the nodes' state is the main task of a project, so a debugger, a cluster panel or a table of
replicas would give the answer away. These outputs are published only for the examples in the notebook itself.
"""

import ast
from collections.abc import Iterable

from docs.website.notebooks.figures import diagram_data
from docs.website.notebooks.outputs import Output, note

LOADS_REFERENCE = frozenset({"check", "check_project", "load_project", "replay"})
LAB_PACKAGES = ("support", "checks")
"""These packages run the reference solution, or read its recordings."""
READS_STATE = frozenset({
    "compare_replicas", "debug", "getsource", "handle", "observations", "observe", "panel", "show_source",
    "state", "storage", "trace", "vars",
})  # fmt: skip
SHOWS_STATE = ("lk-replicas", "lk-listing", "counterexample:")
"""The marks of a table of replicas, of source code, and of a report that lists each step's changes."""
WITHHELD = "This output is not published, because it could show the state of the reference solution."


class Reference:
    """Tracks the variables that depend on the reference solution, through a notebook's code cells."""

    def __init__(self, classes: Iterable[str]) -> None:
        self._names = {*LOADS_REFERENCE, *classes}

    def restricted(self, source: str, outputs: list[Output]) -> list[Output]:
        """Return the outputs to publish for the next cell, whose code is `source`."""
        nodes = list(ast.walk(ast.parse(source)))
        used = {node.id for node in nodes if isinstance(node, ast.Name)}
        if not (used & self._names or any(map(_loads_reference, nodes))):
            return outputs
        self._names |= {name for node in nodes for name in _bound_by(node)}
        used |= {node.attr for node in nodes if isinstance(node, ast.Attribute)}
        kept = [] if used & READS_STATE else [output for output in outputs if _is_harmless(output)]
        return kept if len(kept) == len(outputs) else [*kept, note(WITHHELD)]


def _loads_reference(node: ast.AST) -> bool:
    """Whether `node` imports from the lab's packages, or opens a check's failure, as in debug("25.1")."""
    match node:
        case ast.ImportFrom(module=str(module)) | ast.Import(names=[ast.alias(name=module), *_]):
            return module.partition(".")[0] in LAB_PACKAGES
        case ast.Call(func=ast.Name(id="debug"), args=[ast.Constant(), *_]):
            return True
    return False


def _bound_by(node: ast.AST) -> list[str]:
    match node:
        case ast.Name(id=name, ctx=ast.Store()) | ast.FunctionDef(name=name) | ast.ClassDef(name=name):
            return [name]
        case ast.AsyncFunctionDef(name=name):
            return [name]
        case ast.ImportFrom() | ast.Import() if _loads_reference(node):
            return [(alias.asname or alias.name).partition(".")[0] for alias in node.names]
    return []


def _is_harmless(output: Output) -> bool:
    if 'data-lk-view="tour"' in output.content:  # it has only given messages and the monitor's state
        return True
    if output.kind == "widget" or any(mark in output.content for mark in SHOWS_STATE):
        return False
    # A diagram of running nodes has their timers and storage. A scripted one has only messages.
    moments = (moment for data in diagram_data(output.content) for moment in data["moments"])
    return all(kind in ("send", "deliver") and not changes for _, _, kind, _, _, changes, _ in moments)
