"""The course library: write a node class, then simulate it, model-check it or run it on real processes.

A notebook starts with ``from labkit import Node, message, simulate, check``. Names are imported on
first use, so importing the package is cheap. For the details of one name, run ``help(labkit.simulate)``.

The names that you will use most::

    Node, Client, message               write a protocol
    simulate, start_cluster             run it in the simulator, or on real processes
    check, hint, progress, hand_in      work through a lab
    debug, replay, spacetime            find out why a run failed

Each subpackage imports only from those below it::

    command                                 the command line
    notebook                                the notebook API
    judging     debugger                    checks and their verdicts; the debugger
    shrinking   diagnosis   figures         short counterexamples; explanations of failed runs; diagrams
    cluster     reports     consistency     real processes; counterexamples as text; history checkers
    runs        loading                     simulation and model checking; a program from source text
    mistakes                                nondeterminism, shared state and blocking calls in a program
    nodes                                   the programming model, traces and histories
    state       interpreter                 snapshots and tables of node state; workarounds for Python

To read the source of this package (the *kit*), start with ``nodes`` and ``runs``. Each subpackage's docstring
defines its terms and gives a reading order. ``__main__`` starts the command line, and ``released_paths``
keeps old import paths working.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module
from typing import TYPE_CHECKING, Any

from labkit.interpreter.garbage_collection import gc_disabled

if TYPE_CHECKING:  # the same names as in _HOME, for type checkers and editors
    from labkit.cluster import Cluster as Cluster
    from labkit.command.saved_work.hand_in import hand_in as hand_in
    from labkit.consistency.isolation import check_isolation as check_isolation
    from labkit.consistency.linearizability import check_linearizable as check_linearizable
    from labkit.consistency.models import ILLEGAL as ILLEGAL
    from labkit.consistency.models import KeyValue as KeyValue
    from labkit.consistency.models import Model as Model
    from labkit.consistency.models import Register as Register
    from labkit.figures import compare_replicas as compare_replicas
    from labkit.figures import history_figure as history_figure
    from labkit.figures.diagrams.spacetime import spacetime as spacetime
    from labkit.judging.directed.driver import Driver as Driver
    from labkit.judging.directed.driver import drive as drive
    from labkit.judging.model_based_testing import model_based_test as model_based_test
    from labkit.judging.node_harness import node_harness as node_harness
    from labkit.judging.rules import linearizable as linearizable
    from labkit.judging.verdicts.assertions import checks as checks
    from labkit.judging.verdicts.assertions import expect as expect
    from labkit.judging.verdicts.assertions import expect_equal as expect_equal
    from labkit.judging.verdicts.check_types import CheckViolation as CheckViolation
    from labkit.judging.verdicts.check_types import Requirement as Requirement
    from labkit.judging.verdicts.goals import reach as reach
    from labkit.judging.verdicts.trials import seeded_random as seeded_random
    from labkit.nodes.facts import Violation as Violation
    from labkit.nodes.history import History as History
    from labkit.nodes.history import Operation as Operation
    from labkit.nodes.message import NodeId as NodeId
    from labkit.nodes.message import message as message
    from labkit.nodes.node import Client as Client
    from labkit.nodes.node import Node as Node
    from labkit.nodes.system import System as System
    from labkit.notebook.checking.check import CheckFailed as CheckFailed
    from labkit.notebook.checking.check import check as check
    from labkit.notebook.checking.check import debug as debug
    from labkit.notebook.checking.check import replay as replay
    from labkit.notebook.checking.milestones import check_project as check_project
    from labkit.notebook.checking.milestones import load_project as load_project
    from labkit.notebook.checking.verify import verify as verify
    from labkit.notebook.course.lab import load_lab as load_lab
    from labkit.notebook.datasets import dataset as dataset
    from labkit.notebook.experiments import model_check as model_check
    from labkit.notebook.experiments import scenarios as scenarios
    from labkit.notebook.experiments import walks as walks
    from labkit.notebook.live_panel import panel as panel
    from labkit.notebook.program.decorator import exercise as exercise
    from labkit.notebook.program.decorator import unwritten as unwritten
    from labkit.notebook.program.earlier import earlier_lab as earlier_lab
    from labkit.notebook.program.earlier import use_answers as use_answers
    from labkit.notebook.program.source_listing import show_source as show_source
    from labkit.notebook.simulate import simulate as simulate
    from labkit.notebook.start_cluster import start_cluster as start_cluster
    from labkit.notebook.study.help import hint as hint
    from labkit.notebook.study.help import progress as progress
    from labkit.notebook.study.help import solution as solution
    from labkit.notebook.study.practice import practice as practice
    from labkit.notebook.study.predictions import predict as predict
    from labkit.notebook.study.predictions import reveal as reveal
    from labkit.notebook.tour import Tour as Tour
    from labkit.runs.model_checker.search import Bounds as Bounds
    from labkit.runs.model_checker.search import Stage as Stage
    from labkit.runs.network import Link as Link
    from labkit.runs.schedules.explorer import Walk as Walk
    from labkit.runs.simulator.simulation import Simulation as Simulation

_HOME = {
    "Bounds": "runs.model_checker.search",
    "CheckFailed": "notebook.checking.check",
    "CheckViolation": "judging.verdicts.check_types",
    "Client": "nodes.node",
    "Cluster": "cluster",
    "Driver": "judging.directed.driver",
    "History": "nodes.history",
    "ILLEGAL": "consistency.models",
    "KeyValue": "consistency.models",
    "Link": "runs.network",
    "Model": "consistency.models",
    "Node": "nodes.node",
    "NodeId": "nodes.message",
    "Operation": "nodes.history",
    "Register": "consistency.models",
    "Simulation": "runs.simulator.simulation",
    "Stage": "runs.model_checker.search",
    "System": "nodes.system",
    "Tour": "notebook.tour",
    "Violation": "nodes.facts",
    "Walk": "runs.schedules.explorer",
    "check": "notebook.checking.check",
    "check_isolation": "consistency.isolation",
    "check_linearizable": "consistency.linearizability",
    "check_project": "notebook.checking.milestones",
    "checks": "judging.verdicts.assertions",
    "compare_replicas": "figures",
    "dataset": "notebook.datasets",
    "debug": "notebook.checking.check",
    "drive": "judging.directed.driver",
    "earlier_lab": "notebook.program.earlier",
    "exercise": "notebook.program.decorator",
    "expect": "judging.verdicts.assertions",
    "expect_equal": "judging.verdicts.assertions",
    "Requirement": "judging.verdicts.check_types",
    "hand_in": "command.saved_work.hand_in",
    "hint": "notebook.study.help",
    "history_figure": "figures",
    "linearizable": "judging.rules",
    "load_lab": "notebook.course.lab",
    "load_project": "notebook.checking.milestones",
    "message": "nodes.message",
    "model_based_test": "judging.model_based_testing",
    "model_check": "notebook.experiments",
    "node_harness": "judging.node_harness",
    "panel": "notebook.live_panel",
    "practice": "notebook.study.practice",
    "predict": "notebook.study.predictions",
    "progress": "notebook.study.help",
    "reach": "judging.verdicts.goals",
    "replay": "notebook.checking.check",
    "reveal": "notebook.study.predictions",
    "scenarios": "notebook.experiments",
    "seeded_random": "judging.verdicts.trials",
    "show_source": "notebook.program.source_listing",
    "simulate": "notebook.simulate",
    "solution": "notebook.study.help",
    "spacetime": "figures.diagrams.spacetime",
    "start_cluster": "notebook.start_cluster",
    "unwritten": "notebook.program.decorator",
    "use_answers": "notebook.program.earlier",
    "verify": "notebook.checking.verify",
    "walks": "notebook.experiments",
}
"""The module that exports each public name, relative to ``labkit``. ``__getattr__`` imports it lazily."""

_NEED_CELL_HISTORY = (
    "exercise",
    "check",
    "use_answers",
    "check_project",
    "load_project",
    "simulate",
    "Simulation",
    "start_cluster",
    "predict",
    "show_source",
)
"""These names use a notebook's cells or report below them, so importing one starts to record cells."""

__all__ = sorted(_HOME)

# NumPy and the chart renderer would each start one thread per core of the host, whatever this user's limits.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
os.environ.setdefault("TOKIO_WORKER_THREADS", "1")


def _draw_charts_offline() -> None:
    """In a notebook, make Altair's charts work offline. Naming their base class avoids importing Altair."""
    ipython = sys.modules.get("IPython")
    if ipython and (shell := ipython.get_ipython()):
        shell.display_formatter.mimebundle_formatter.for_type_by_name(
            "altair.vegalite.v6.api",
            "TopLevelMixin",
            lambda chart: import_module("labkit.figures.vega").offline_bundle(chart),
        )


_draw_charts_offline()


def __dir__() -> list[str]:
    """List the public names even before they are imported, for tab completion and ``help``."""
    return [*__all__, *(name for name in globals() if name.startswith("__"))]


@gc_disabled()  # an import creates many objects, and almost no garbage
def __getattr__(name: str) -> Any:
    home = _HOME.get(name)
    if home is None:
        raise AttributeError(f"labkit has no {name!r}; it has {', '.join(__all__)}")
    if name in _NEED_CELL_HISTORY and "IPython" in sys.modules:  # a node's process has no cells
        import_module("labkit.notebook.program.exercise").record_cells()
    value = getattr(import_module(f"labkit.{home}"), name)
    globals()[name] = value
    return value
