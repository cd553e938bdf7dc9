"""The course library: write a node class, then simulate it, model-check it or run it on real processes.

A notebook starts with ``from labkit import Node, message, simulate, check``. Names are imported on
first use, so importing the package is cheap.

There are nine subpackages, and each imports only from those below it::

    command                             the command line
    notebook                            the notebook API
    judging   debugger                  checks and their verdicts; the debugger
    cluster                             real processes
    runs      consistency    figures    simulation and model checking; history checkers; diagrams
    nodes                               the programming model, traces and histories
"""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:  # the same names as in _HOME, for type checkers and editors
    from labkit.cluster import Cluster as Cluster
    from labkit.command.hand_in import hand_in as hand_in
    from labkit.consistency.isolation import check_isolation as check_isolation
    from labkit.consistency.linearizability import check_linearizable as check_linearizable
    from labkit.consistency.models import KeyValue as KeyValue
    from labkit.consistency.models import Model as Model
    from labkit.consistency.models import Register as Register
    from labkit.figures import history_figure as history_figure
    from labkit.figures import panel as panel
    from labkit.figures import spacetime as spacetime
    from labkit.judging.by_hand import by_hand as by_hand
    from labkit.judging.goals import reach as reach
    from labkit.judging.orders import all_orders as all_orders
    from labkit.judging.portfolio import scenarios as scenarios
    from labkit.judging.portfolio import walks as walks
    from labkit.judging.questions import questions as questions
    from labkit.judging.rules import linearizable as linearizable
    from labkit.judging.verdict import checks as checks
    from labkit.judging.verdict import dice as dice
    from labkit.judging.verdict import expect as expect
    from labkit.nodes.facts import Violation as Violation
    from labkit.nodes.history import History as History
    from labkit.nodes.history import Operation as Operation
    from labkit.nodes.message import NodeId as NodeId
    from labkit.nodes.message import message as message
    from labkit.nodes.node import Client as Client
    from labkit.nodes.node import Node as Node
    from labkit.nodes.system import System as System
    from labkit.notebook.check import CheckFailed as CheckFailed
    from labkit.notebook.check import check as check
    from labkit.notebook.check import replay as replay
    from labkit.notebook.datasets import dataset as dataset
    from labkit.notebook.debugging import debug as debug
    from labkit.notebook.earlier import earlier_lab as earlier_lab
    from labkit.notebook.earlier import use_answers as use_answers
    from labkit.notebook.exercise import exercise as exercise
    from labkit.notebook.exercise import show_source as show_source
    from labkit.notebook.exercise import unwritten as unwritten
    from labkit.notebook.help import hint as hint
    from labkit.notebook.help import progress as progress
    from labkit.notebook.help import solution as solution
    from labkit.notebook.lab import load_lab as load_lab
    from labkit.notebook.milestones import check_project as check_project
    from labkit.notebook.milestones import load_project as load_project
    from labkit.notebook.practice import practice as practice
    from labkit.notebook.predictions import predict as predict
    from labkit.notebook.predictions import reveal as reveal
    from labkit.notebook.simulate import simulate as simulate
    from labkit.notebook.start_cluster import start_cluster as start_cluster
    from labkit.notebook.verify import verify as verify
    from labkit.runs.explorer import Walk as Walk
    from labkit.runs.network import Link as Link
    from labkit.runs.search import Bounds as Bounds
    from labkit.runs.search import Stage as Stage
    from labkit.runs.simulation import Simulation as Simulation

_HOME = {
    "Bounds": "runs.search",
    "CheckFailed": "notebook.check",
    "Client": "nodes.node",
    "Cluster": "cluster",
    "History": "nodes.history",
    "KeyValue": "consistency.models",
    "Link": "runs.network",
    "Model": "consistency.models",
    "Node": "nodes.node",
    "NodeId": "nodes.message",
    "Operation": "nodes.history",
    "Register": "consistency.models",
    "Simulation": "runs.simulation",
    "Stage": "runs.search",
    "System": "nodes.system",
    "Violation": "nodes.facts",
    "Walk": "runs.explorer",
    "all_orders": "judging.orders",
    "by_hand": "judging.by_hand",
    "check": "notebook.check",
    "check_isolation": "consistency.isolation",
    "check_linearizable": "consistency.linearizability",
    "check_project": "notebook.milestones",
    "checks": "judging.verdict",
    "dataset": "notebook.datasets",
    "debug": "notebook.debugging",
    "dice": "judging.verdict",
    "earlier_lab": "notebook.earlier",
    "exercise": "notebook.exercise",
    "expect": "judging.verdict",
    "hand_in": "command.hand_in",
    "hint": "notebook.help",
    "history_figure": "figures",
    "linearizable": "judging.rules",
    "load_lab": "notebook.lab",
    "load_project": "notebook.milestones",
    "message": "nodes.message",
    "panel": "figures",
    "practice": "notebook.practice",
    "predict": "notebook.predictions",
    "progress": "notebook.help",
    "questions": "judging.questions",
    "reach": "judging.goals",
    "replay": "notebook.check",
    "reveal": "notebook.predictions",
    "scenarios": "judging.portfolio",
    "show_source": "notebook.exercise",
    "simulate": "notebook.simulate",
    "solution": "notebook.help",
    "spacetime": "figures",
    "start_cluster": "notebook.start_cluster",
    "unwritten": "notebook.exercise",
    "use_answers": "notebook.earlier",
    "verify": "notebook.verify",
    "walks": "judging.portfolio",
}
"""The module that defines each public name, relative to ``labkit``. ``__getattr__`` imports it lazily."""

__all__ = sorted(_HOME)

_MOVED = {
    "nodes": "bundle counterexample facts handle history lint message node plain program system trace",
    "runs": "actor byzantine disk explorer frozen nemesis network runtime search shrink simulation states"
    " workload world",
    "cluster": "host",
    "consistency": "linearizability models",
    "judging": "by_hand parallel portfolio verdict",
    "notebook": "answers cells check datasets demo earlier exercise help lab simulate start_cluster",
}
"""Maps each subpackage to the modules that were moved into it, such as the former ``labkit.network``.

The import paths of the first release still work, and return the same module objects as the new paths.
"""


class _Moved:
    """An import hook (finder and loader) that redirects the old paths in ``_MOVED`` to the new ones."""

    def __init__(self) -> None:
        self._new_paths = {
            old: f"labkit.{package}.{old}" for package, names in _MOVED.items() for old in names.split()
        }
        self._new_paths["history_formats"] = "labkit.consistency.formats"

    def find_spec(self, name: str, _path: Any = None, _target: Any = None) -> ModuleSpec | None:
        package, _, rest = name.partition(".")
        loader: Any = self  # duck-typed, because importing importlib.abc is slow
        return (
            ModuleSpec(name, loader)
            if package == "labkit" and rest.split(".")[0] in self._new_paths
            else None
        )

    def create_module(self, _spec: ModuleSpec) -> None:
        """Use default module creation. ``exec_module`` replaces the entry in ``sys.modules`` anyway."""

    def exec_module(self, module: ModuleType) -> None:
        old, _, inner = module.__name__.removeprefix("labkit.").partition(".")
        sys.modules[module.__name__] = import_module(".".join(filter(None, [self._new_paths[old], inner])))


sys.meta_path.insert(0, _Moved())


class _Package(ModuleType):
    """The package's module class, which keeps submodules from hiding public functions.

    Otherwise ``import labkit.check`` would replace the function ``labkit.check`` with the module.
    """

    def __setattr__(self, name: str, value: Any) -> None:
        if not (name in _HOME and isinstance(value, ModuleType)):
            super().__setattr__(name, value)


sys.modules[__name__].__class__ = _Package


def __getattr__(name: str) -> Any:
    home = _HOME.get(name)
    if home is None:
        raise AttributeError(f"labkit has no {name!r}; it has {', '.join(__all__)}")
    if name in ("exercise", "check", "use_answers", "check_project", "load_project"):
        import_module("labkit.notebook.exercise").record_cells()
    value = getattr(import_module(f"labkit.{home}"), name)
    globals()[name] = value
    return value
