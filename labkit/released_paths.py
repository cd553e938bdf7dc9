"""Keep old import paths working as aliases, such as ``labkit.network`` for ``labkit.runs.network``.

An old path returns the same module object as the current one.
"""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

_KEPT_THEIR_NAME = {
    # (old package, current package): modules
    ("", "nodes"): "counterexample facts handle history lint message node plain program system trace",
    ("", "loading"): "bundle",
    ("", "runs"): "actor byzantine disk explorer frozen nemesis network runtime search shrink simulation"
    " states workload world",
    ("", "cluster"): "host",
    ("", "consistency"): "linearizability models",
    ("", "judging"): "by_hand parallel portfolio verdict",
    ("", "notebook"): "answers cells check datasets demo earlier exercise help lab simulate start_cluster",
    ("nodes", "loading"): "bundle cell_loading cell_text modules mutations selection statements"
    " undefined_names",
    ("notebook", "notebook.course"): "cells changes lab next_step prerequisites",
    ("notebook", "notebook.display"): "console layout report shell ticker",
    ("notebook", "notebook.program"): "answers dataflow earlier exercise hand_in_file not_run pending project"
    " project_file run_order",
    ("notebook", "notebook.study"): "help practice practice_display predictions question_format",
    ("notebook", "notebook.checking"): "blame check debugging failures milestones verify",
}
_RENAMED = {
    "history_formats": "consistency.formats",
    "cluster.host.life": "cluster.host.incarnation",
    "cluster.played": "cluster.cluster_check",
    "consistency.formats.doubts": "consistency.formats.warnings",
    "judging.by_hand": "judging.node_harness",
    "judging.fault": "judging.error_attribution",
    "judging.orders": "judging.model_checking",
    "judging.portfolio": "judging.randomized_testing",
    "judging.questions": "judging.model_based_testing",
    "nodes.story": "nodes.counterexample_summary",
    "nodes.telling": "nodes.formatting",
    "notebook.course_folder": "notebook.course.folder",
    "notebook.doubts": "notebook.program.warnings",
    "notebook.part": "notebook.checking.workers",
    "runs.times": "runs.timing_feasibility",
    "runs.watched": "runs.step_recorder",
}
MOVED = {
    ".".join(filter(None, ["labkit", old, module])): f"labkit.{current}.{module}"
    for (old, current), modules in _KEPT_THEIR_NAME.items()
    for module in modules.split()
} | {f"labkit.{old}": f"labkit.{current}" for old, current in _RENAMED.items()}
"""Maps each old path to the path that replaced it. A module that has moved twice has two entries."""


def current_path(path: str) -> str:
    """Return the current import path of a module, which may be inside a package that has moved.

    >>> current_path("labkit.check"), current_path("labkit.host.wire")
    ('labkit.notebook.checking.check', 'labkit.cluster.host.wire')
    """
    if path in MOVED:
        return current_path(MOVED[path])
    package, _, module = path.rpartition(".")
    moved_package = current_path(package) if package else package
    return path if moved_package == package else current_path(f"{moved_package}.{module}")


class _Aliases:
    """An import finder and loader that makes an old module path an alias of the moved module."""

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        is_old = name.startswith("labkit.") and current_path(name) != name
        return ModuleSpec(name, self) if is_old else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty module, which ``exec_module`` then replaces in ``sys.modules``."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(current_path(module.__name__))


def install() -> None:
    """Register the old paths. Nothing is imported until one of them is used."""
    # The finder must come first. Otherwise a module of a moved package would be loaded a second time.
    sys.meta_path.insert(0, _Aliases())
