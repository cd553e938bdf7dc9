"""Generate ``docs/kit.md``, the API reference of ``labkit``, from its docstrings.

``python -m grading build`` calls ``reference``. The page has three parts, whose contents are listed below:

1. ``GROUPS``: a section for each top-level export, with its signature, docstring and methods.
2. ``HELPERS``: a table row for each name that labs import from a submodule.
3. ``OLD_NAMES`` and ``OLD_PATHS``: a table of aliases.
"""

from __future__ import annotations

import ast
import importlib
import inspect
import re
from collections.abc import Iterator
from functools import cache, partial
from itertools import groupby
from types import ModuleType
from typing import Any, Protocol

import labkit
from labkit.judging.node_harness import NodeHarness

GROUPS = {
    "Write a node": ("message", "Node", "Client"),
    "Run it in the simulator": ("simulate", "Simulation", "Link"),
    "Run it as real processes": ("start_cluster", "Cluster", "Tour"),
    "Inspect a run": ("debug", "spacetime", "history_figure", "compare_replicas", "panel", "show_source"),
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
        "unwritten", "earlier_lab", "load_lab", "System", "checks", "expect", "Requirement",
        "expect_equal", "node_harness",
        "model_based_test",
        "walks", "Walk", "scenarios", "reach", "model_check", "linearizable",
        "seeded_random", "CheckViolation", "CheckFailed",
    ),
}  # fmt: skip
"""Maps each page heading to the ``labkit`` exports listed under it. ``NodeId`` is among the helpers."""

CONSTRUCTED = {"Link", "Bounds", "Stage", "Walk", "Violation", "System", "Simulation", "Operation"}
"""The classes that users instantiate directly. The page shows a constructor signature only for these."""

HELPERS = {
    "nodes.node": "NodeRandom Storage make_node",
    "nodes.events": "Effect",
    "nodes.message": "NodeId canonical classes_of decode encode is_message plain",
    "nodes.plain_data.classes": "program_classes",
    "nodes.program": "Program LocalProgram ProgramError Unwritten",
    "nodes.handle": "Handle LocalHandle hashed is_given origin",
    "nodes.history": "Annotation",
    "nodes.trace": "Trace Event event_of events_of TIME KIND NODE PEER DATA ID HANDLERS ENDS",
    "nodes.facts": "RAISED STORM UNWRITTEN",
    "nodes.schedule_step": "ScheduleStep",
    "reports.counterexample": "Counterexample",
    "reports.formatting": "brief cut",
    "reports.effect_lines": "Describer effect_lines skipped_effects skipped_note",
    "reports.formatted_step": "FormattedStep Results",
    "nodes.plain_data.plain": "counted differences words",
    "state.declaration": "Show Snapshot",
    "state.conflicts": "Mark Moment evidence_for",
    "state.mismatch": "mismatch",
    "state.replicas": "Replica compare",
    "state.tables": "Table Cell Comparison",
    "reports.background": "Background",
    "nodes.capture.instrumentation": "add_effects copy_clock effect_count elapsed_ms take_effects time_ms"
    " trace_report",
    "nodes.stops": "ignored report",
    "loading.bundle": "Bundle Section base_module loading module_from",
    "runs.runtime": "Runtime",
    "runs.network": "Stream",
    "runs.simulator.interception": "Rule Predicate",
    "runs.simulator.nemesis": "Nemesis LINKS NODES swarm calm recovers",
    "runs.byzantine": "Byzantine",
    "runs.workload": "reads_and_writes",
    "runs.schedules.world": "World",
    "runs.schedules.explorer": "Experiment random_walk",
    "runs.model_checker.search": "search stuck Found Goal",
    "runs.model_checker.states": "Within",
    "runs.model_checker.frozen": "NotComparable",
    "shrinking.shrink": "counterexample shrink replay_steps",
    "judging.verdicts.error_attribution": "COPY_NOTE",
    "judging.verdict": "Check Verdict run_check trial NotExercised Undecided monitored",
    "judging.verdicts.broken_rule": "BrokenRule",
    "judging.verdicts.cases": "RecordedCall",
    "judging.verdicts.trials": "activated",
    "judging.node_harness": "NodeHarness",
    "judging.randomized_testing": "portfolio Liveness Small",
    "judging.seeded_runs.experiments": "begin_experiment numbers_to_run",
    "judging.seeded_runs.schedule_failure": "fail",
    "judging.directed.driver": "Condition Parties",
    "judging.directed.series": "Series",
    "judging.directed.sweeps": "Sweep long_pause",
    "judging.directed.sweep_runs": "kind_of Case Phase SweepRun",
    "judging.verdicts.goals": "GoalMissed",
    "judging.directed.uptime": "Uptime",
    "judging.rules": "subjects_of",
    "judging.verdicts.watchdog": "watched",
    "consistency": "check_bounded_staleness check_causal check_convergence check_sequential check_sessions"
    " staleness",
    "consistency.cycles": "Dependency anomaly_of shortest_circle",
    "consistency.transactions": "Transactions",
    "consistency.linearizability": "Judgement",
    "consistency.linearizability.attempts": "find_order",
    "consistency.linearizability.check": "BUDGET",
    "consistency.linearizability.judgement": "described shortened timeline",
    "cluster": "ClusterError Recording load_recording",
    "cluster.processes.idle": "when_idle",
    "cluster.processes.launchers": "hold launcher_for launcher_with_room",
    "cluster.processes.ray_refusals": "WITHOUT",
    "cluster.processes.settings": "default_launcher",
    "cluster.tasks": "measure",
    "figures.charts": "availability instead log_table message_counts pacelc percentile quorum_grid sweep",
    "figures.plots.load": "load_chart Rows",
    "figures.vega": "enable chart_of finished rendered tooltip LINES WIDTH",
    "figures.diagrams.causes": "with_handlers",
    "figures.diagrams.history": "HistoryFigure",
    "figures.assets": "NO_MATH themed_image",
    "figures.diagrams.columns": "in_columns",
    "figures.diagrams.message_diagram": "Frame MessageDiagram",
    "figures.diagrams.reading": "scene_of",
    "figures.diagrams.scene": "MarkerCode Scene SceneEvent",
    "figures.html_tree": "markup",
    "figures.theme": "WASH NODE_COLOURS CLIENT_COLOUR VIOLATION INK FAINT PAPER BAND HIGHLIGHT clean clip"
    " node_colours",
    "figures.display": "Figure image module nothing_yet stylesheet",
    "figures.svg": "picture tag line path rect circle arrow_head text_at heading HALO",
    "figures.graph": "Graph",
    "figures.guide": "Guide Narration counted duration listed",
    "figures.replicas": "COLOURS Replicas",
    "figures.live": "Linked placed",
    "figures.tour": "narration_html",
    "notebook.demonstrations": "your_code scripted Scripted Step Outcome reveal_from lab_package",
    "notebook.datasets": "dataset_path one_way_ms",
    "notebook.course.lab": "Lab lab_of CourseError is_strict",
    "notebook.display.shell": "notebook_shell cell_id",
    "notebook.start_cluster": "close_cluster has_processes on_next_cluster",
    "state.values": "Text",
    "state.text": "readable",
    "notebook.tour": "Run Batch StepFailed one_per_link",
    "notebook.program.exercise": "current_bundle",
    "notebook.program.answers": "find kept program NOBODY",
    "notebook.study.predictions": "saved_guess",
    "notebook.study.scorecard": "Scorecard Figures measuring",
    "command.serve": "Service",
}
"""Maps each submodule of ``labkit`` to the names that labs import from it, separated by spaces.

A test fails if a lab imports any other name.
"""


HEAD = """\
# API reference

The names that this manual documents or that a lab imports from `labkit` are public, and
[later releases keep them](releasing.md#compatibility). That includes their parameters, and the methods and
attributes of the objects that they return, but not those objects' class names or the wording of messages.
Anything else is internal and may change, even if a module's `__all__` lists it. So is any name that starts
with an underscore.

Import these names from `labkit`, except for the [helpers](#helpers-for-lab-authors) at the end.
Node ids are strings such as `"n1"`, and times are in milliseconds.
`python -m grading build` generates this page from the docstrings.
"""


def reference() -> str:
    """Return the API reference page as Markdown."""
    group_lines = (line for title, names in GROUPS.items() for line in _group_section(title, names))
    return "\n".join([HEAD, *group_lines, *_helper_table()])


def _helper_table() -> Iterator[str]:
    yield "## Helpers for lab authors\n\n| import from | name | purpose |\n|---|---|---|"
    for path, names in HELPERS.items():
        module = importlib.import_module(f"labkit.{path}")
        module_column = f"`{module.__name__}`"
        # Constants that share a docstring share a row.
        for summary, group in groupby(names.split(), key=partial(_summary, module)):
            calls = ", ".join(f"`{name}{_signature(getattr(module, name))}`" for name in group)
            yield f"| {module_column} | {calls} | {summary} |"
            module_column = ""  # only a module's first row names it
    yield ""


def _summary(module: ModuleType, name: str) -> str:
    """Return the first line of a helper's docstring. Raise ValueError if it has none."""
    export = getattr(module, name)
    docstring = _constant_docstrings(module).get(name)
    if not docstring and _is_definition(export):
        docstring = inspect.getdoc(export)
    if not docstring:
        raise ValueError(f"{module.__name__}.{name} is listed in docs/kit.md, so it needs a docstring")
    return _table_cell(_markdown(docstring))


def _table_cell(markdown: str) -> str:
    """Return the first line of a text, escaped for a Markdown table."""
    return markdown.splitlines()[0].replace("|", "\\|")


def _is_definition(export: Any) -> bool:
    """Whether `export` is a function or a class of the kit, rather than a constant or a type alias."""
    export = inspect.unwrap(export)
    return (inspect.isfunction(export) or inspect.isclass(export)) and export.__module__.startswith("labkit.")


@cache
def _constant_docstrings(module: ModuleType) -> dict[str, str]:
    """Map each of a module's constants to the string literal below its assignment.

    Python discards such strings, so they are read from the source. Assignments on consecutive lines share the
    string below the last one.
    """
    docstrings: dict[str, str] = {}
    undocumented_names: list[str] = []
    last_line = 0
    for statement in ast.parse(inspect.getsource(module)).body:
        if statement.lineno > last_line + 1:  # a gap ends a block of assignments
            undocumented_names = []
        last_line = statement.end_lineno or statement.lineno
        match statement:
            case ast.Assign() | ast.AnnAssign():
                nodes = (node for node in ast.walk(statement) if isinstance(node, ast.Name))
                undocumented_names += [node.id for node in nodes if isinstance(node.ctx, ast.Store)]
            case ast.Expr(ast.Constant(str(text))):
                docstrings |= dict.fromkeys(undocumented_names, text)
                undocumented_names = []
    return docstrings


def _signature(export: Any) -> str:
    """Return the parameters of a function or class, or "" for a constant or a class with no constructor."""
    if not _is_definition(export):
        return ""
    if isinstance(export, type):
        has_constructor = inspect.isfunction(inspect.getattr_static(export, "__init__"))
        if not has_constructor or Protocol in export.__bases__:
            return ""
    return _parameters(export)


def _group_section(title: str, names: tuple[str, ...]) -> Iterator[str]:
    yield f"## {title}\n"
    for name in names:
        export = getattr(labkit, name)
        yield f"### {name}\n"
        if not isinstance(export, type) or name in CONSTRUCTED:
            yield f"```python\n{name}{_parameters(export)}\n```\n"
        yield _docstring_as_markdown(export) + "\n"
        cls = NodeHarness if name == "node_harness" else export  # list the methods of its return value
        rows = list(_method_rows(cls)) if isinstance(cls, type) else []
        if rows:
            yield "\n".join(["| | |", "|---|---|", *rows, ""])


def _method_rows(cls: type) -> Iterator[str]:
    """Yield a table row for each public, documented method and property that the class itself defines.

    For ``Simulation``, inherited methods are included, because the page does not document its base classes.
    """
    owners = inspect.getmro(cls) if cls is labkit.Simulation else (cls,)
    names = dict.fromkeys(name for owner in owners for name in vars(owner))
    for name in names:
        if name.startswith("_"):
            continue
        member = getattr(cls, name)
        function = getattr(member, "fget", member)  # a property is documented by its getter
        if not (callable(function) and function.__doc__):
            continue

        usage = name
        if not isinstance(member, property):
            usage += _parameters(member, without=("self",))
        if inspect.ismethod(member):  # a class method
            usage = f"{cls.__name__}.{usage}"
        yield f"| `{usage}` | {_table_cell(_docstring_as_markdown(function))} |"


def _parameters(function: Any, without: tuple[str, ...] = ()) -> str:
    """Format a function's parameters: names and defaults, without type annotations."""
    signature = inspect.signature(function)
    parameters = signature.parameters.items()
    untyped = [
        parameter.replace(annotation=parameter.empty) for name, parameter in parameters if name not in without
    ]
    text = str(signature.replace(parameters=untyped, return_annotation=signature.empty))
    # A default that is a class or a function is shown by its name: <class 'a.B'> becomes B.
    text = re.sub(r"<class '(?:\w+\.)*(\w+)'>", r"\1", text)
    text = re.sub(r"<function \S*<lambda> at \w+>", "...", text)
    return re.sub(r"<function (\S+) at \w+>", r"\1", text)  # drop memory addresses, which vary between runs


def _docstring_as_markdown(export: Any) -> str:
    return _markdown(inspect.getdoc(export) or "")


def _markdown(docstring: str) -> str:
    """Convert a docstring's double backticks to Markdown's single ones."""
    return re.sub(r"``(.+?)``", r"`\1`", docstring).replace(".  ", ". ")
