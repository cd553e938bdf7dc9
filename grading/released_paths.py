"""Keep old import paths working as aliases, such as ``grading.judge`` for ``grading.untrusted.judge``."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

_KEPT_THEIR_NAME = {
    "content": "cell_ids course lint notebook source titles",
    "untrusted": "channel host judge launch programs remote sandbox wire",
    "authoring": "answers attempt build claims execute misleading mutants new reference soak",
    "classroom": "grade report settings submissions",
}
"""For each subpackage, the modules that moved into it from the top level under the same name."""
_INTO_SUBPACKAGES = {
    f"grading.{module}": f"grading.{package}.{module}"
    for package, modules in _KEPT_THEIR_NAME.items()
    for module in modules.split()
}
MOVED = {
    **_INTO_SUBPACKAGES,
    "grading.classroom.nbval_leg": "grading.classroom.nbval_cross_check",
    "grading.lms.tables": "grading.classroom.tables",
    "grading.nbval_leg": "grading.classroom.nbval_cross_check",
    "grading.nbval_plugin": "grading.nbval.plugin",
    "grading.pytest_entry": "grading.nbval.entry",
    "grading.remains": "grading.untrusted.leftover_state",
    "grading.untrusted.remains": "grading.untrusted.leftover_state",
    "grading.untrusted.served": "grading.untrusted.request_loop",
}
"""Maps each old import path to the current one."""


class _Aliases:
    """An import finder and loader that makes an old module path an alias of the moved module."""

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in MOVED else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create an empty module, which ``exec_module`` then replaces in ``sys.modules``."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(MOVED[module.__name__])


def install() -> None:
    """Register the old paths. Nothing is imported until one of them is used."""
    sys.meta_path.append(_Aliases())
