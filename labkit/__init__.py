"""The course library: write a node class, then simulate it, model-check it or run it on real processes.

A notebook starts with ``from labkit import Node, message, simulate, check``. Names are imported on
first use, so importing the package is cheap. For the details of one name, run ``help(labkit.simulate)``.

The names that you will use most::

    Node, Client, message               write a protocol
    simulate, start_cluster             run it in the simulator, or on real processes
    check, hint, progress, hand_in      work through a lab
    debug, replay, spacetime            find out why a run failed

Only ``course`` and the entry points know what a lab is. Each subpackage imports only from those below it::

    command                             the command line, and plugins for pytest and JupyterHub
    course                              labs, exercises, hints and saved answers
    testing                             simulate, model_check, checks and their reports
    notebook    debugger                Jupyter itself; the debugger
    figures                             diagrams, charts and panels
    cluster     reports    consistency  real processes; short counterexamples; history checkers
    runs                                the simulator and the model checker
    loading                             a program from source text, and its common mistakes
    nodes                               the programming model, traces and histories
    support                             workarounds for Python, and the display of node state

To read the source of this package (the *kit*), start with ``nodes`` and ``runs``. Each subpackage's docstring
defines its terms and gives a reading order. ``__main__`` starts the command line.

Only the names of ``labkit``, ``labkit.testing``, ``labkit.figures`` and ``labkit.consistency`` are public,
except those in the group "For the course's own labs".
"""

import os
import sys
from importlib import import_module
from typing import TYPE_CHECKING

from labkit.support.interpreter.lazy_exports import export_lazily

# ruff: noqa: I001
if TYPE_CHECKING:
    # Write a node
    from labkit.nodes.message import message as message
    from labkit.nodes.message import NodeId as NodeId
    from labkit.nodes.plain_data.plain import is_message as is_message
    from labkit.nodes.node import Node as Node
    from labkit.nodes.node import Client as Client
    from labkit.nodes.node import Storage as Storage

    # Run it in the simulator
    from labkit.testing.running.simulate import simulate as simulate
    from labkit.runs.simulator.simulation import Simulation as Simulation
    from labkit.runs.network import Link as Link

    # Workloads and random faults
    from labkit.runs.workload import writes as writes
    from labkit.runs.workload import reads_and_writes as reads_and_writes
    from labkit.runs.simulator.nemesis import Nemesis as Nemesis
    from labkit.runs.simulator.nemesis import swarm as swarm
    from labkit.runs.simulator.nemesis import calm as calm
    from labkit.runs.simulator.nemesis import recovers as recovers

    # Run it as real processes
    from labkit.testing.running.start_cluster import start_cluster as start_cluster
    from labkit.cluster.cluster import Cluster as Cluster

    # Inspect a run
    from labkit.debugging import debug as debug
    from labkit.figures.diagrams.spacetime import spacetime as spacetime
    from labkit.figures.diagrams.history import history_figure as history_figure
    from labkit.figures.replicas import compare_replicas as compare_replicas
    from labkit.testing.running.live_panel import panel as panel
    from labkit.course.program.source_listing import show_source as show_source

    # Exercises, checks and hints
    from labkit.course.program.decorator import exercise as exercise
    from labkit.course.checking.check import check as check
    from labkit.course.checking.check import replay as replay
    from labkit.course.study.help import hint as hint
    from labkit.course.study.help import solution as solution
    from labkit.course.study.help import progress as progress
    from labkit.course.study.predictions import predict as predict
    from labkit.course.study.predictions import reveal as reveal
    from labkit.course.study.demonstrations import your_code as your_code
    from labkit.course.program.earlier import use_answers as use_answers
    from labkit.course.study.practice import practice as practice
    from labkit.course.saved_work.hand_in import hand_in as hand_in
    from labkit.course.checking.milestones import check_project as check_project
    from labkit.course.checking.milestones import load_project as load_project

    # Histories and data
    from labkit.nodes.history import History as History
    from labkit.nodes.history import Operation as Operation
    from labkit.consistency.linearizability.check import check_linearizable as check_linearizable
    from labkit.consistency.models import Register as Register
    from labkit.consistency.models import KeyValue as KeyValue
    from labkit.consistency.models import Model as Model
    from labkit.consistency.models import ILLEGAL as ILLEGAL
    from labkit.consistency.isolation import check_isolation as check_isolation
    from labkit.course.files.datasets import dataset as dataset

    # Test your own protocol
    from labkit.testing.own_tests.verify import verify as verify
    from labkit.nodes.system import System as System
    from labkit.testing.verdicts.assertions import expect as expect
    from labkit.testing.verdicts.assertions import expect_equal as expect_equal
    from labkit.testing.node_harness import node_harness as node_harness
    from labkit.testing.model_based_testing import model_based_test as model_based_test
    from labkit.testing.directed.driver import drive as drive
    from labkit.testing.directed.driver import Driver as Driver
    from labkit.testing.verdicts.goals import reach as reach
    from labkit.testing.verdicts.goals import GoalMissed as GoalMissed
    from labkit.testing.own_tests.experiments import scenarios as scenarios
    from labkit.testing.own_tests.experiments import walks as walks
    from labkit.runs.schedules.explorer import Walk as Walk
    from labkit.testing.own_tests.experiments import model_check as model_check
    from labkit.runs.model_checker.search import Bounds as Bounds
    from labkit.runs.model_checker.search import Stage as Stage
    from labkit.testing.rules import linearizable as linearizable
    from labkit.nodes.facts import Violation as Violation
    from labkit.testing.verdicts.trials import seeded_random as seeded_random
    from labkit.testing.verdicts.check_types import CheckViolation as CheckViolation
    from labkit.course.checking.check import CheckFailed as CheckFailed

    # Write a lab
    from labkit.course.program.decorator import unwritten as unwritten
    from labkit.course.program.earlier import earlier_lab as earlier_lab
    from labkit.course.files.lab import load_lab as load_lab
    from labkit.testing.verdicts.assertions import checks as checks
    from labkit.testing.verdicts.check_types import Requirement as Requirement
    from labkit.course.tour.start import Tour as Tour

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
_COURSE = os.path.join(os.path.dirname(__file__), "course", "__init__.py")
"""The library works without this package."""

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


def _record_cells_for(name: str) -> None:
    has_cells = "IPython" in sys.modules  # a node's process has none
    if name in _NEED_CELL_HISTORY and has_cells and os.path.exists(_COURSE):
        import_module("labkit.course.program.exercise").record_cells()


_draw_charts_offline()
export_lazily(__name__, before_use=_record_cells_for)
