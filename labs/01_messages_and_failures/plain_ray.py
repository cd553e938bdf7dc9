"""Notebook 01b: start the course's private Ray for cells that call Ray directly."""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Any

from labkit.testing import has_processes, notebook_shell

ACTORS_MAX = 4


def start_ray() -> Any:
    """Start Ray if necessary, and return the module `ray`. It runs until `ray.shutdown()`.

    If Ray cannot run here, print the reason, return None, and skip the later cells that need it.
    """
    shell = notebook_shell()
    if _skipper in shell.ast_transformers:
        shell.ast_transformers.remove(_skipper)
    try:
        release = _hold_ray()
    except OSError as error:  # such as a ClusterError, whose advice is for clusters
        print(getattr(error, "problem", error), "You can still read on: the text gives every result.")
        _skipper.missing.add("ray")
        shell.ast_transformers.append(_skipper)
        return None
    import ray

    def release_after_shutdown(_result: Any) -> None:
        if not ray.is_initialized():
            release()
            shell.events.unregister("post_run_cell", release_after_shutdown)

    shell.events.register("post_run_cell", release_after_shutdown)
    return ray


def _hold_ray() -> Callable[[], None]:
    """Start Ray, and keep labkit from stopping it as idle until the returned function is called."""
    if not has_processes():
        raise OSError("Real processes are disabled or unavailable here.")
    from labkit.testing import default_launcher, hold, launcher_with_room

    if default_launcher() == "subprocess":
        raise OSError("Ray is turned off here (LABKIT_CLUSTER=subprocess).")
    return hold(launcher_with_room("ray", "", ACTORS_MAX))  # always local, because cells signal process ids


class RaySkipper(ast.NodeTransformer):
    """Skips each cell that uses `ray`, or a name that only a skipped cell has defined."""

    def __init__(self) -> None:
        self.missing: set[str] = set()

    def visit_Module(self, cell: ast.Module) -> ast.Module:
        used, defined = set(), set()
        for node in ast.walk(cell):
            if isinstance(node, ast.Name):
                (used if isinstance(node.ctx, ast.Load) else defined).add(node.id)
            elif isinstance(node, ast.FunctionDef | ast.ClassDef):
                defined.add(node.name)

        if self.missing.isdisjoint(used - defined):
            self.missing -= defined
            return cell
        self.missing |= defined
        return ast.parse('print("Skipped: this cell needs Ray.")')


_skipper = RaySkipper()
