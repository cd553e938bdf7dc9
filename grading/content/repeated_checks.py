"""Find checks that would not count exactly once. A check is identified by its function's name."""

import ast
import inspect
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from pathlib import Path

from labkit.course.files.lab_files import module_name
from labkit.testing.verdicts.check_types import Check


def repetitions(checks: Iterable[Check], files: Sequence[Path]) -> Iterator[str]:
    """Yield a message for each repeated name. `checks` were loaded from `files`."""
    by_name: dict[str, Check] = {}
    for check in checks:
        if first := by_name.get(check.name):
            yield (
                f"two checks are named {check.name}, at {place_of(first)} and {place_of(check)}, "
                "so only the first counts"
            )
        by_name.setdefault(check.name, check)

    by_module: dict[str, Path] = {}
    for path in files:
        if other := by_module.get(module_name(path)):
            yield f"{_label(path)} replaces {_label(other)}, whose checks therefore do not count"
        by_module[module_name(path)] = path
        for name, line, later_line in _redefinitions(path.read_bytes()):
            yield (
                f"the check {name} at {_label(path)}:{line} does not count, "
                f"because line {later_line} defines that name again"
            )
        for function in _declared_repeatedly(path.read_bytes()):
            yield (
                f"the check {function.name} at {_label(path)}:{function.lineno} is declared in a loop or "
                "with several @checks, so not all of them count; give each its own function"
            )


def place_of(check: Check) -> str:
    """Return the file and line of a check, such as ``09_raft/checks.py:12``."""
    code = inspect.unwrap(check.function).__code__
    return f"{_label(Path(code.co_filename))}:{code.co_firstlineno}"


def _label(path: Path) -> str:
    return f"{path.parent.name}/{path.name}"


@lru_cache(maxsize=256)
def _redefinitions(source: bytes) -> list[tuple[str, int, int]]:
    """Return (name, line, later line) for each check whose name a later top-level statement takes."""
    found = []
    check_lines: dict[str, int] = {}
    for statement in ast.parse(source).body:
        for name in _defined_names(statement):
            if name in check_lines:
                found.append((name, check_lines.pop(name), statement.lineno))
        if isinstance(statement, ast.FunctionDef) and any(map(_declares_check, statement.decorator_list)):
            check_lines[statement.name] = statement.lineno
    return found


@lru_cache(maxsize=256)
def _declared_repeatedly(source: bytes) -> list[ast.FunctionDef]:
    """Return the functions that have several ``@checks``, or that a top-level loop declares as checks."""
    found: list[ast.FunctionDef] = []
    for statement in ast.parse(source).body:
        if isinstance(statement, ast.For):
            functions = [child for child in statement.body if isinstance(child, ast.FunctionDef)]
            found += filter(_declaration_count, functions)
        elif isinstance(statement, ast.FunctionDef) and _declaration_count(statement) > 1:
            found.append(statement)
    return found


def _declaration_count(function: ast.FunctionDef) -> int:
    return sum(ast.unparse(decorator).startswith("checks(") for decorator in function.decorator_list)


def _declares_check(decorator: ast.expr) -> bool:
    return isinstance(decorator, ast.Call) and "check" in ast.unparse(decorator.func)


def _defined_names(statement: ast.stmt) -> list[str]:
    match statement:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            return [statement.name]
        case ast.Import() | ast.ImportFrom():
            return [alias.asname or alias.name for alias in statement.names]
        case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
            uses = sum(isinstance(node, ast.Name) and node.id == name for node in ast.walk(statement))
            return [name] if uses == 1 else []  # ``odd = replace(odd, points=2)`` keeps the check
    return []
