"""``docs/kit.md``: the API reference, generated from the kit's docstrings."""

from __future__ import annotations

import importlib
import inspect
import re
from collections.abc import Iterator
from typing import Any, Protocol

import labkit
from labkit.judging.node_harness import NodeHarness

GROUPS = {
    "Write a node": ("message", "Node", "Client"),
    "Run it in the simulator": ("simulate", "Simulation", "Link"),
    "Run it as real processes": ("start_cluster", "Cluster"),
    "Inspect a run": ("debug", "spacetime", "history_figure", "panel", "show_source"),
    "Exercises, checks and hints": (
        "exercise", "check", "replay", "hint", "predict", "reveal", "solution", "progress", "use_answers",
        "practice", "hand_in", "check_project", "load_project",
    ),
    "Histories and data": (
        "History", "Operation", "check_linearizable", "Register", "KeyValue", "Model", "check_isolation",
        "dataset",
    ),
    "Test your own protocol": ("verify", "drive", "Driver", "Violation", "Bounds", "Stage"),
    "Write a lab": (
        "unwritten", "earlier_lab", "load_lab", "System", "checks", "expect", "node_harness",
        "model_based_test",
        "walks", "Walk", "scenarios", "reach", "model_check", "linearizable",
        "seeded_random", "CheckViolation", "CheckFailed",
    ),
}  # fmt: skip
"""Maps each page heading to the ``labkit`` exports listed under it. The alias ``NodeId`` is omitted."""

CONSTRUCTED = {"Link", "Bounds", "Stage", "Walk", "Violation", "System", "Simulation", "Operation"}
"""The classes that users instantiate directly. The page shows a constructor signature only for these."""

HELPERS = {
    "nodes.program": {
        "Program": "The type of a check's argument. `program.call(name, *args)` calls a learner's function "
        "with plain data, even if it is in a sandbox.",
        "LocalProgram": "A `Program` in this process, for demonstrations. `LocalProgram.of(*classes)` builds "
        "one from node classes and the messages defined in their modules.",
        "Unwritten": "The exception that `program.call` raises for an exercise that is not written yet.",
    },
    "judging.verdict": {
        "trial": "Return the state of the running check, such as its `seed` and `budget`. "
        "`trial().count(n)` scales a number of runs to the budget.",
    },
    "nodes.plain": {
        "differences": "Describe the missing and extra items of a collection, for a failure message.",
    },
    "nodes.message": {
        "encode": "Convert plain data to JSON values. Equal values give equal results in any process.",
        "canonical": "Serialize the result of `encode` to a unique JSON string, for hashing or sorting.",
    },
    "runs.network": {
        "Stream": "A random number generator that depends only on `seed` and `name`. It has `below(limit)`, "
        "`between(least, most)`, `chance(probability)`, `choice(options)` and `some(options)`.",
    },
    "runs.nemesis": {
        "swarm": "Inject a few kinds of faults until `until_ms`. Each seed gives different kinds and rates.",
        "calm": "End all faults and restart crashed nodes. With `only`, crash every node that is not listed.",
    },
    "nodes.trace": {
        "Trace": "The events of a run, in order. Iterate over it, or use `of_kind(*kinds)` or `to_frame()`.",
        "Event": "One event of a trace: a named tuple of `time_us`, `kind`, `node`, `peer`, `data` and `id`.",
    },
    "runs.runtime": {
        "Runtime": "The run that a `judge` function receives, with its `history`, `trace` and `observe(id)`.",
    },
    "runs.explorer": {
        "Experiment": "The input of a search or random walk outside a check, as in a demonstration.",
    },
    "runs.search": {
        "search": "Model-check an `Experiment`: explore every state within `bounds`.",
    },
    "loading.bundle": {
        "Bundle": "A program as source text. `LocalProgram(bundle.load().namespace)` makes it runnable.",
    },
    "notebook.program.exercise": {
        "current_bundle": "Return the learner's program, from the executed cells or a project's file.",
    },
    "notebook.demonstrations": {
        "your_code": "A context manager for a cell that calls exercises. If one is not written yet, the cell "
        "names it instead of raising an exception.",
        "scripted": "Build a `Trace` for a diagram from (time in ms, sender, receiver, message) tuples. Each "
        "message takes 5 ms.",
    },
    "notebook.study.scorecard": {"Scorecard": "A project's costs beside the reference's; see `measure`."},
    "notebook.datasets": {
        "dataset_path": "Verify a data set's checksum, and return the path of its CSV file.",
        "one_way_ms": "Return link delays, given each node's region: half of the measured round-trip time. "
        "Two nodes in the same region have no entry.",
    },
    "figures.charts": {
        "sweep": "Plot the median of `y` for each `x`, with a band from the minimum to the maximum. `theory` "
        "has the records of a dashed reference line.",
        "percentile": "Return the nearest-rank percentile. `percent` is between 0 and 100.",
        "instead": "Return a placeholder chart that shows the message `said`, for when there is no data.",
    },
    "figures.vega": {
        "enable": "Import Altair, turn on the course's theme and renderer, and return the module.",
        "chart_of": "Start an Altair chart from `rows`, in the course's theme.",
        "finished": "Add a title to an Altair chart, and its first `rows` as a text alternative.",
        "tooltip": "Return a tooltip encoding that lists every field of the rows.",
    },
    "figures.theme": {
        "NODE_COLOURS": "Eight colours for nodes that colour-blind readers can distinguish.",
        "INK": "The colour of text and lines. The module also has `FAINT` (grey), `BAND` (light grey), "
        "`PAPER` (white) and `VIOLATION` (red, only for violations).",
    },
    "figures.display": {
        "Figure": "The base class of figures with SVG, text and interactive forms.",
    },
    "figures.svg": {
        "picture": "Combine SVG elements into an image with a white background.",
        "line": "Return an SVG line. `look` has further SVG attributes.",
        "path": "Return an SVG path. With a `width` of 0, only the fill is drawn.",
        "text_at": 'Return SVG text that starts at (x, y), unless `anchor` is "middle" or "end".',
    },
    "cluster": {
        "load_recording": "Read a file that `Cluster.save_recording` wrote.",
    },
}
"""The names that labs import most often from ``labkit``'s submodules, as {submodule: {name: summary}}."""

HEAD = """\
# API reference

Import these names from `labkit`, except for the [helpers](#helpers-for-lab-authors) at the end.
Node ids are strings such as `"n1"`, and times are in milliseconds.
`python -m grading build` generates this page from the docstrings.
"""


def reference() -> str:
    """Return the API reference page as Markdown."""
    groups = (line for title, names in GROUPS.items() for line in _group(title, names))
    return "\n".join([HEAD, *groups, *_helpers()])


def _helpers() -> Iterator[str]:
    yield "## Helpers for lab authors\n\n| import from | signature | purpose |\n|---|---|---|"
    for module, summaries in HELPERS.items():
        for name, summary in summaries.items():
            thing = getattr(importlib.import_module(f"labkit.{module}"), name)
            yield f"| `labkit.{module}` | `{name}{_signature(thing)}` | {summary} |"
    yield ""


def _signature(thing: Any) -> str:
    """Return the parameters of a function or class, or "" for a constant or a class with no constructor."""
    if not isinstance(thing, type):
        return _parameters(thing) if callable(thing) else ""
    if not inspect.isfunction(inspect.getattr_static(thing, "__init__")) or Protocol in thing.__bases__:
        return ""
    return _parameters(thing)


def _group(title: str, names: tuple[str, ...]) -> Iterator[str]:
    yield f"## {title}\n"
    for name in names:
        thing = getattr(labkit, name)
        yield f"### {name}\n"
        if not isinstance(thing, type) or name in CONSTRUCTED:
            yield f"```python\n{name}{_parameters(thing)}\n```\n"
        yield _prose(thing) + "\n"
        cls = NodeHarness if name == "node_harness" else thing  # list the methods of its return value
        if isinstance(cls, type) and (calls := list(_method_rows(cls))):
            yield "\n".join(["| | |", "|---|---|", *calls, ""])


def _method_rows(cls: type) -> Iterator[str]:
    """Yield a table row for each public, documented method and property that the class itself defines.

    For ``Simulation``, inherited methods are included, because the page does not document its base classes.
    """
    owners = inspect.getmro(cls) if cls is labkit.Simulation else (cls,)
    for name in dict.fromkeys(name for owner in owners for name in vars(owner) if not name.startswith("_")):
        member = getattr(cls, name)
        function = getattr(member, "fget", member)
        if callable(function) and function.__doc__:
            given = "" if isinstance(member, property) else _parameters(member, without=("self",))
            call = f"{cls.__name__}.{name}{given}" if inspect.ismethod(member) else f"{name}{given}"
            yield f"| `{call}` | {_prose(function).splitlines()[0].replace('|', chr(92) + '|')} |"


def _parameters(function: Any, without: tuple[str, ...] = ()) -> str:
    """Format a function's parameters: names and defaults, without type annotations."""
    signature = inspect.signature(function)
    parameters = signature.parameters.items()
    given = [one.replace(annotation=one.empty) for name, one in parameters if name not in without]
    text = str(signature.replace(parameters=given, return_annotation=signature.empty))
    text = re.sub(r"<class '(?:\w+\.)*(\w+)'>", r"\1", text)
    return re.sub(r"<function (\w+) at \w+>", r"\1", text)  # drop memory addresses, which vary between runs


def _prose(thing: Any) -> str:
    """Return the docstring of `thing`, with double backticks converted to Markdown's single ones."""
    return re.sub(r"``(.+?)``", r"`\1`", inspect.getdoc(thing) or "").replace(".  ", ". ")
