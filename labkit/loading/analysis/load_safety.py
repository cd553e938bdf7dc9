"""Tell whether a top-level statement of a notebook is safe to rerun whenever the learner's program loads.

Checks, the grader and the nodes of a cluster all load the program, and must all get the same result. So
``selection`` skips a loop or call that starts a simulation, or that depends on the machine:

>>> statement = ast.parse("peers.extend(open('peers.txt'))").body[0]
>>> LoadSafety(GlobalSymbols([])).reason_to_skip(statement).split(". ")[0]
'it uses open, so its result depends on the run or the machine'
"""

import ast
from collections.abc import Iterable

from labkit.loading.analysis.statement_kinds import ASSIGNMENTS, NOTEBOOK_API
from labkit.loading.analysis.statements import names_read_by
from labkit.loading.analysis.symbols import GlobalSymbols

EXPERIMENT_API = frozenset({*NOTEBOOK_API, "Cluster", "Simulation", "practice", "reveal", "verify"})
"""The names in labkit with which a learner tries out a program, as opposed to writing it."""
MACHINE_DEPENDENT = frozenset({
    "exit", "get_ipython", "input", "open", "quit",
    "asyncio", "datetime", "glob", "multiprocessing", "os", "pathlib", "random", "ray", "requests", "secrets",
    "shutil", "socket", "subprocess", "tempfile", "threading", "time", "timeit", "urllib", "uuid",
})  # fmt: skip
"""Builtins and modules whose results differ between runs or machines, or that act outside the process."""
USE_CONSTANTS_ADVICE = "Write the values that your answer needs as constants"
SPLIT_ADVICE = "Move the definitions that your answer needs out of it, and write computed values as constants"


class LoadSafety:
    """Judges the statements of one program. It follows references into the program's own functions."""

    def __init__(self, symbols: GlobalSymbols) -> None:
        self._symbols = symbols
        self._learner_names = symbols.own_names()

    def reason_to_skip(self, statement: ast.stmt) -> str:
        """Return the reason why a statement must not run during loading, with advice, or "" if it may run."""
        nodes = list(_nodes_outside_functions(statement))
        names = {node.id for node in nodes if isinstance(node, ast.Name)}
        advice = USE_CONSTANTS_ADVICE if isinstance(statement, ASSIGNMENTS) else SPLIT_ADVICE

        if any(isinstance(node, ast.Await | ast.AsyncFor | ast.AsyncWith) for node in nodes):
            return f"it uses await. {advice}"
        if experiment_api := self.experiment_api_used_by(names):
            return f"it uses {experiment_api}, which must not run inside a node. {advice}"

        uses_sys_modules = "sys" in names and any(getattr(node, "attr", "") == "modules" for node in nodes)
        external = "sys.modules" if uses_sys_modules else self._first_reachable(names, MACHINE_DEPENDENT)
        if external:
            return f"it uses {external}, so its result depends on the run or the machine. {advice}"
        return ""

    def experiment_api_used_by(self, names: Iterable[str]) -> str:
        """Return a name such as "simulate" that is among `names` or used by their definitions, or else ""."""
        return self._first_reachable(names, EXPERIMENT_API)

    def _first_reachable(self, names: Iterable[str], listed: frozenset[str]) -> str:
        """Return the first name that is reachable from `names` and refers to an entry of `listed`, or ""."""
        reachable = names_read_by(self._symbols.reachable_definitions(names)).union(names)
        for name in sorted(reachable - self._learner_names):
            import_path = self._symbols.imported.get(name, name).split(".")
            package = import_path[0]
            # labkit's functions are listed by their own name, and other imports by their package.
            listed_as = import_path[-1] if package == "labkit" else package
            if listed_as in listed:
                return name
        return ""


def _nodes_outside_functions(node: ast.AST) -> Iterable[ast.AST]:
    """Yield the AST nodes of a statement, excluding function definitions and lambdas."""
    if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
        yield node
        for child in ast.iter_child_nodes(node):
            yield from _nodes_outside_functions(child)
