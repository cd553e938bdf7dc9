"""Find annotations that raise an exception before Python 3.14, where they are evaluated at once."""

from __future__ import annotations

import ast
import builtins
import sys
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labkit.loading.bundle import Bundle, Section
from labkit.loading.statements import DEFINITIONS, parsed
from labkit.nodes.handle import is_given

ANY_NAME = "*"
"""Stands for the names of a star import that cannot be resolved."""


class BadAnnotation(NamedTuple):
    """An annotation that cannot be evaluated. `name` is the undefined name, or "" for ``"Ack" | None``."""

    line: int
    name: str


class Namespace:
    """The global names that a program has defined so far, as its cells or one of its modules are loaded."""

    def __init__(self, bundle: Bundle) -> None:
        self._bundle, self._defined = bundle, {*vars(builtins), "__file__"}

    def load(self, section: Section) -> list[BadAnnotation]:
        """Add a section's definitions, and return its annotations that would raise an exception."""
        statements = [use.statement for use in parsed(section.source).every]
        found = list(self._run(statements, self._defined))
        futures = (
            one for one in statements if isinstance(one, ast.ImportFrom) and one.module == "__future__"
        )
        return [] if any(alias.name == "annotations" for one in futures for alias in one.names) else found

    def _run(self, body: Sequence[ast.stmt], defined: set[str]) -> Iterator[BadAnnotation]:
        for statement in body:
            # Type parameters are visible in the definition's own annotations.
            parameters = {one.name for one in getattr(statement, "type_params", ())}
            if isinstance(statement, ast.ClassDef):
                yield from self._run(statement.body, defined | parameters)
            elif isinstance(statement, ast.If) and "TYPE_CHECKING" in ast.unparse(statement.test):
                yield from self._run(statement.orelse, defined)
                continue
            elif isinstance(statement, ast.If):
                yield from self._run([*statement.body, *statement.orelse], defined)
            if not isinstance(
                statement, DEFINITIONS
            ):  # a value is assigned before its annotation is evaluated
                defined |= self._bound_by(statement)
            for annotation in _annotations(statement):
                yield from _problems(annotation, defined | parameters)
            if isinstance(statement, DEFINITIONS):
                defined.add(statement.name)

    def _bound_by(self, statement: ast.stmt) -> set[str]:
        names = set()
        for node in ast.walk(statement):
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                names.add(node.id)
            elif isinstance(node, DEFINITIONS):
                names.add(node.name)
            elif isinstance(node, ast.ImportFrom) and node.names[0].name == "*":
                names |= self._exported_by(node.module or "")
            elif isinstance(node, ast.alias):
                names |= {node.asname or node.name.partition(".")[0]} - {"*"}
        return names

    def _exported_by(self, module: str) -> set[str]:
        if is_given(module):
            return _names_in(self._bundle, with_sections=False)
        for own in (one for one in self._bundle.modules if one.name == f"{module}.py"):
            return {name for use in parsed(own.source).every for name in use.made}  # may contain ANY_NAME
        loaded = sys.modules.get(module)
        return {*vars(loaded), *getattr(loaded, "__all__", ())} if loaded else {ANY_NAME}


def _names_in(bundle: Bundle, *, with_sections: bool) -> set[str]:
    """Return the global names of a lab's given code, including those of the labs that it builds on."""
    sources = [bundle.given, *(one.source for one in bundle.sections if with_sections)]
    names = {name for source in sources for use in parsed(source).every for name in use.made}
    return names.union(*(_names_in(base, with_sections=True) for _, base in bundle.bases)) - {ANY_NAME}


def _annotations(statement: ast.stmt) -> list[ast.expr]:
    """Return the annotations of a variable, or of a function's signature."""
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        arguments = (node.annotation for node in ast.walk(statement.args) if isinstance(node, ast.arg))
        return list(filter(None, [*arguments, statement.returns]))
    return [statement.annotation] if isinstance(statement, ast.AnnAssign) else []


def _problems(annotation: ast.expr, defined: set[str]) -> Iterator[BadAnnotation]:
    if any(isinstance(node, ast.Lambda | ast.comprehension) for node in ast.walk(annotation)):
        return  # these have names of their own
    for node in ast.walk(annotation):
        match node:
            case ast.Name(name) if defined.isdisjoint({name, ANY_NAME}):
                yield BadAnnotation(node.lineno, name)
            case ast.BinOp(ast.Constant(str()), ast.BitOr(), ast.Constant() | ast.Name()) | ast.BinOp(
                ast.Constant() | ast.Name(), ast.BitOr(), ast.Constant(str())
            ):
                yield BadAnnotation(node.lineno, "")
