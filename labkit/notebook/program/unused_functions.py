"""Find the functions of a project's files that its nodes never call, such as ``main`` or a test.

The imports in such a function need not work in the grader. Here, the top level ("") uses only ``size``:

>>> sorted(used_functions({"raft.py": "def size(): return 3\\ndef plot(): pass\\nN = size()"}))
[('raft.py', ''), ('raft.py', 'size')]
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.statements import DEFINITIONS, IMPORTS, imported_names, parsed

MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")
TOP_LEVEL = ""
"""Stands for the code that is in no function of its own, and so runs whenever its file is loaded."""


class UsedNames(NamedTuple):
    """The global names that some code reads, and the names that it may take from modules."""

    names: set[str]
    members: set[str]


def is_main_block(statement: ast.stmt) -> bool:
    """Whether this is ``if __name__ == "__main__":``."""
    return isinstance(statement, ast.If) and ast.unparse(statement.test) in MAIN_GUARDS


def is_test(name: str) -> bool:
    """Whether pytest collects a function or class of this name."""
    return name.startswith(("test_", "Test"))


def function_name(statement: ast.stmt) -> str:
    """Return the name of a function or class that runs only if other code names it, or else TOP_LEVEL.

    A decorator or a base class may register a definition, so such a one is never considered unused.
    """
    if not isinstance(statement, DEFINITIONS):
        return TOP_LEVEL
    if isinstance(statement, ast.ClassDef) and statement.bases:
        return TOP_LEVEL
    return TOP_LEVEL if statement.decorator_list and not is_test(statement.name) else statement.name


def used_functions(files: Mapping[str, str]) -> set[tuple[str, str]]:
    """Return (file, function) for all code that the top level of `files` leads to, without main blocks."""
    used = {(file, TOP_LEVEL) for file in files}
    modules = {name for source in files.values() for name in _imported_modules(source)}
    imported = {f"{name}.py" for name in modules}  # only these can be called from another file
    waiting = list(used)
    while waiting:
        file, function = waiting.pop()
        names, members = _mentions(files[file])[function]
        for other, source in files.items():
            if other == file:
                visible = names
            elif other in imported:
                visible = names | members
            else:
                continue
            new = {(other, name) for name in visible & _mentions(source).keys()} - used
            used |= new
            waiting += new
    return used


@lru_cache(maxsize=128)
def _imported_modules(source: str) -> frozenset[str]:
    modules = []
    for use in parsed(source).statements:
        for node in ast.walk(use.statement):
            if isinstance(node, IMPORTS):
                modules += imported_names(node)
    return frozenset(modules)


@lru_cache(maxsize=128)
def _mentions(source: str) -> dict[str, UsedNames]:
    """Map each function of a file, and TOP_LEVEL, to the names that its code mentions."""
    by_function = {TOP_LEVEL: UsedNames(set(), set())}
    for use in parsed(source).statements:
        if is_main_block(use.statement) and not getattr(use.statement, "orelse", ()):
            continue
        names, members = by_function.setdefault(function_name(use.statement), UsedNames(set(), set()))
        names |= use.read
        for node in ast.walk(use.statement):
            if isinstance(node, ast.Attribute) and getattr(node.value, "id", "") != "self":
                members.add(node.attr)
            elif isinstance(node, ast.alias):
                members.add(node.name)
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):  # for getattr
                members.add(node.value)
    return by_function
