"""Tell the functions that a project's nodes may call from those they never do, such as ``main`` or a test.

The imports in an unused function need not work in the grader. Here, ``plot`` is unused:

>>> files = {
...     "raft.py": "import log\\nN = log.size()",
...     "log.py": "def size(): return 3\\ndef plot(): import altair",
... }
>>> {scope for scope in used_functions(files) if scope.function != TOP_LEVEL}
{FileScope(file='log.py', function='size')}
"""

import ast
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.analysis.statement_kinds import DEFINITIONS, IMPORTS, imported_names
from labkit.loading.analysis.statements import parsed

MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")
TOP_LEVEL = ""
"""Stands for the code that is in no function of its own, and so runs whenever its file is loaded."""


class UsedNames(NamedTuple):
    """The global names that some code reads, and the names that it may take from modules."""

    names: set[str]
    members: set[str]


class FileScope(NamedTuple):
    """A function or class of a file, or the file's TOP_LEVEL."""

    file: str
    function: str


def used_functions(files: Mapping[str, str]) -> set[FileScope]:
    """Return all code that the top level of `files` leads to, without main blocks."""
    imported = {f"{name}.py" for source in files.values() for name in _imported_modules(source)}
    used = {FileScope(file, TOP_LEVEL) for file in files}
    waiting = list(used)
    while waiting:
        new = _callees(waiting.pop(), files, imported) - used
        used |= new
        waiting += new
    return used


def _callees(caller: FileScope, files: Mapping[str, str], imported: set[str]) -> set[FileScope]:
    """Return the functions that `caller` mentions, in its own file and in the `imported` files."""
    mentioned = _mentions(files[caller.file])[caller.function]
    callees: set[FileScope] = set()
    for file, source in files.items():
        if file == caller.file:
            names = mentioned.names
        elif file in imported:
            names = mentioned.names | mentioned.members
        else:
            continue
        callees.update(FileScope(file, name) for name in _mentions(source) if name in names)
    return callees


def is_main_block(statement: ast.stmt) -> bool:
    """Whether this is ``if __name__ == "__main__":``."""
    return isinstance(statement, ast.If) and ast.unparse(statement.test) in MAIN_GUARDS


def is_test(name: str) -> bool:
    """Whether pytest collects a function or class of this name."""
    return name.startswith(("test_", "Test"))


def scope_name(statement: ast.stmt) -> str:
    """Return the name of a function or class that runs only if other code names it, or else TOP_LEVEL.

    A decorator or a base class may register a definition, so such a one is never considered unused.
    """
    if not isinstance(statement, DEFINITIONS):
        return TOP_LEVEL
    if isinstance(statement, ast.ClassDef) and statement.bases:
        return TOP_LEVEL
    return TOP_LEVEL if statement.decorator_list and not is_test(statement.name) else statement.name


@lru_cache(maxsize=128)
def _imported_modules(source: str) -> frozenset[str]:
    modules = []
    for top_level in parsed(source).statements:
        for node in ast.walk(top_level.statement):
            if isinstance(node, IMPORTS):
                modules += imported_names(node)
    return frozenset(modules)


@lru_cache(maxsize=128)
def _mentions(source: str) -> dict[str, UsedNames]:
    """Map each function of a file, and TOP_LEVEL, to the names that its code mentions."""
    by_function = {TOP_LEVEL: UsedNames(set(), set())}
    for top_level in parsed(source).statements:
        if is_main_block(top_level.statement) and not getattr(top_level.statement, "orelse", ()):
            continue
        mentioned = by_function.setdefault(scope_name(top_level.statement), UsedNames(set(), set()))
        mentioned.names.update(top_level.read)
        mentioned.members.update(_possible_members(top_level.statement))
    return by_function


def _possible_members(statement: ast.stmt) -> Iterator[str]:
    """Yield "size" for each of ``log.size``, ``from log import size`` and ``getattr(log, "size")``."""
    for node in ast.walk(statement):
        if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") != "self":
            yield node.attr
        elif isinstance(node, ast.alias):
            yield node.name
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value
