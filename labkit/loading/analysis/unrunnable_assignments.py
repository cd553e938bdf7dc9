"""Find the assignments of a cell that would raise NameError when the program is loaded.

Loading never repeats a simulation, so a variable that held its result is undefined:

>>> without_unrunnable_assignments("limit = 3; size = len(run.nodes)", names=())
('limit = 3; pass', {'size': 'run'})
"""

import ast
from collections.abc import Container

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.statement_kinds import ASSIGNMENTS
from labkit.loading.analysis.statements import parsed, rewritten
from labkit.support.interpreter.standard_builtins import BUILTIN_NAMES


def without_unrunnable_assignments(source: str, names: Container[str]) -> tuple[str, dict[str, str]]:
    """Return a cell's text without the assignments that would raise NameError, given the globals `names`.

    Also return {variable that stays unassigned: an undefined name that its assignment reads}.
    """
    defined: set[str] = set()
    skipped: list[ast.stmt] = []
    missing_by_target: dict[str, str] = {}
    for top_level in parsed(source).always_loaded:
        missing = missing_input(top_level, names, defined)
        has_wildcard_import = "*" in defined  # it may define the missing name
        if missing and not has_wildcard_import:
            skipped.append(top_level.statement)
            missing_by_target |= dict.fromkeys(top_level.defined_names, missing)
        else:
            defined |= top_level.defined_names
    return rewritten(source, dict.fromkeys(skipped, "pass")), missing_by_target


def missing_input(
    top_level: TopLevelStatement, names: Container[str], also_defined: Container[str] = ()
) -> str:
    """Return the alphabetically first undefined name that an assignment reads, or "" if there is none."""
    if not isinstance(top_level.statement, ASSIGNMENTS):
        return ""
    for name in sorted(top_level.read_immediately):
        if name not in names and name not in also_defined and name not in BUILTIN_NAMES:
            return name
    return ""
