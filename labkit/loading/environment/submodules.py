"""Import the submodules that a program uses without importing them.

After ``import urllib``, the name ``urllib.parse`` exists only if some code has imported that submodule. A
kernel has imported hundreds of them, and the grader's sandbox only a few.
"""

import ast
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from importlib import import_module
from importlib.util import find_spec

from labkit.loading.analysis.statements import statements_in
from labkit.loading.analysis.syntax import find_nodes, package_of
from labkit.loading.environment.sandbox_rules import PACKAGES


def import_submodules(sources: tuple[str, ...]) -> None:
    """Import each submodule that `sources` name. Any error is left for the program to meet."""
    for package, *attributes in _paths_into_packages(sources):
        with suppress(Exception):
            value = import_module(package)
            for name in attributes:
                if not hasattr(value, "__path__"):
                    break
                value = getattr(value, name, None) or import_module(f"{value.__name__}.{name}")


@lru_cache(maxsize=64)
def _paths_into_packages(sources: tuple[str, ...]) -> list[list[str]]:
    """Return a path such as ["urllib", "parse", "quote"] for each use of a package that every grader has."""
    statements = [top_level.statement for top_level in statements_in(sources)]
    imported = {name: path for name, path in _imports(statements) if _is_package(package_of(path))}
    paths = set()
    for attribute in find_nodes(ast.Attribute, *statements) if imported else ():
        name, _, rest = _dotted_name(attribute).partition(".")
        if name in imported:
            paths.add(f"{imported[name]}.{rest}")
    return [path.split(".") for path in sorted(paths)]


def _imports(statements: list[ast.stmt]) -> Iterator[tuple[str, str]]:
    """Yield each name that an import binds, with the full name of its value."""
    for plain in find_nodes(ast.Import, *statements):
        for alias in plain.names:
            package = package_of(alias.name)
            yield (alias.asname, alias.name) if alias.asname else (package, package)
    for selective in find_nodes(ast.ImportFrom, *statements):
        for alias in selective.names:
            yield alias.asname or alias.name, f"{selective.module}.{alias.name}"


def _is_package(name: str) -> bool:
    is_everywhere = name in sys.stdlib_module_names or name in PACKAGES
    spec = find_spec(name) if is_everywhere else None
    return bool(spec and spec.submodule_search_locations)


def _dotted_name(node: ast.expr) -> str:
    if isinstance(node, ast.Attribute):
        return f"{_dotted_name(node.value)}.{node.attr}"
    return getattr(node, "id", "")
