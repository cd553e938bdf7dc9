"""Classify the top-level statements of a notebook cell by their syntax alone.

A notebook mixes a learner's program with experiments. ``SIZE = 3`` is always loaded as part of the program,
but ``print(SIZE)`` and ``run = simulate(Server)`` are not.
"""

import ast

ASSIGNMENTS = (ast.Assign, ast.AnnAssign, ast.AugAssign)
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
IMPORTS = (ast.Import, ast.ImportFrom)
LOADED_BY_DEFAULT = (*ASSIGNMENTS, *IMPORTS, *DEFINITIONS, ast.TypeAlias)
"""The types of statement that are loaded by default."""
NOTEBOOK_API = {
    "check", "debug", "hand_in", "hint", "panel", "predict", "progress", "replay", "show_source",
    "simulate", "solution", "spacetime", "start_cluster", "use_answers", "check_project", "load_project",
}  # fmt: skip
"""labkit's interactive functions. A statement that calls one of these is not part of a program."""


def is_always_loaded(statement: ast.stmt) -> bool:
    """Whether this is an import, a definition, or an assignment without ``await`` or notebook API calls."""
    if not isinstance(statement, ASSIGNMENTS):
        return isinstance(statement, LOADED_BY_DEFAULT)
    return not any(
        isinstance(node, ast.Await)
        or (isinstance(node, ast.Call) and getattr(node.func, "id", "") in NOTEBOOK_API)
        for node in ast.walk(statement)
    )


def calls_debugger(statement: ast.stmt) -> bool:
    """Whether this is a call of ``breakpoint`` or ``set_trace``."""
    match statement:
        case ast.Expr(ast.Call(ast.Name("breakpoint" | "set_trace") | ast.Attribute(attr="set_trace"))):
            return True
    return False


def first_line(statement: ast.stmt | ast.expr) -> int:
    """Return the number of a statement's first line, including its decorators."""
    decorators = statement.decorator_list if isinstance(statement, DEFINITIONS) else []
    return min([statement.lineno, *(decorator.lineno for decorator in decorators)])


def imported_names(statement: ast.Import | ast.ImportFrom) -> list[str]:
    """Return the full names of the modules that a statement imports. A relative name starts with a dot."""
    if isinstance(statement, ast.ImportFrom):
        return ["." * statement.level + (statement.module or "")]
    return [alias.name for alias in statement.names]
