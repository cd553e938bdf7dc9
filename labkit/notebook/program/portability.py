"""Find code that works on this machine, but not on every supported Python with only the grader's packages.

The grader may run another version of Python than the student. The code is parsed, never run.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import REFERENCE, Bundle, Section
from labkit.loading.selection import select
from labkit.loading.statements import IMPORTS, answers_within, imported_names, parsed
from labkit.nodes.handle import is_given
from labkit.notebook.program.imports import MAIN_GUARDS, is_standard, location_of
from labkit.notebook.program.libraries import PACKAGES, SUPPORTED, versions_since, versions_with
from labkit.notebook.program.newer_syntax import OLDEST, REMEDIES, newer_syntax

GUARDS = ("TYPE_CHECKING", "version_info", "hasattr(")
CAUGHT = ("ImportError", "ModuleNotFoundError", "AttributeError", "NameError", "Exception")
WARNINGS_MAX = 5


class Obstacle(NamedTuple):
    """Something in a program that works only on the Python `versions`, which are minor numbers."""

    section: str
    line: int
    what: str
    versions: frozenset[int]
    remedy: str = ""

    def __str__(self) -> str:
        first, last = min(self.versions), max(self.versions)
        needs = f"3.{first} or newer" if first > OLDEST else f"3.{last} or older"
        return f"{self.section}, line {self.line}: {self.what} needs Python {needs}"


def portability_warnings(bundle: Bundle, course: Path) -> list[str]:
    """Return warnings about the parts of a program that a grader may be unable to load."""
    warnings = [
        f"{one}, and the grader may have Python 3.{min(SUPPORTED - one.versions)}, which cannot run it. "
        f"{one.remedy or 'Write it another way.'}"
        for one in obstacles_in(bundle)
    ]
    warnings += _foreign_imports(bundle, course)
    more = len(warnings) - WARNINGS_MAX
    return warnings[:WARNINGS_MAX] + [f"The grader may be unable to run {more} more lines."] * (more > 0)


def obstacles_in(bundle: Bundle) -> list[Obstacle]:
    """Return the code that answers depend on, and that some supported Python cannot run."""
    found: list[Obstacle] = []
    imported: dict[str, str] = {}
    for section, statements in _relevant(bundle):
        if statements or not parsed(section.source).every:
            found += [
                Obstacle(section.name, line, name, versions_since(since), REMEDIES.get(name, ""))
                for line, name, since in newer_syntax(section.source)
            ]
        visible = {} if section in bundle.modules else imported  # a module has its own namespace
        found += (one for statement in statements for one in _library_names(section, statement, visible))
    return list({(one.section, one.line, one.versions): one for one in found}.values())


def _relevant(bundle: Bundle) -> Iterator[tuple[Section, list[ast.stmt]]]:
    """Yield the student's sections, each with the statements whose failure could break an answer."""
    sections = [one for one in bundle.sections if not one.name.startswith(REFERENCE)]
    selection = select(tuple(one.source for one in sections))
    for section, choices in zip(sections, selection.choices, strict=True):
        cell = parsed(section.source)
        chosen = [cell.every[index] for index, choice in choices.items() if choice.run]
        needed = [use for use in cell.every if use.made & selection.needed or answers_within(use)]
        if section.name.endswith(".py"):
            relevant = list(cell.every)
        elif section.name.startswith("setup"):  # the grader also loads the released setup cell
            relevant = needed
        else:  # an error skips the rest of its cell
            relevant = [use for use in cell.every if use in (*cell.kept, *chosen)] if needed or chosen else []
        yield section, [use.statement for use in relevant]
    yield from ((one, [use.statement for use in parsed(one.source).every]) for one in bundle.modules)


def _unguarded(statements: Iterable[ast.stmt]) -> Iterator[ast.AST]:
    """Yield all nodes in order, except where the code tests for a feature or handles its absence."""
    waiting = list[ast.AST](statements)[::-1]
    while waiting:
        node = waiting.pop()
        if not _is_guard(node):
            yield node
            waiting += reversed(list(ast.iter_child_nodes(node)))


def _is_guard(node: ast.AST) -> bool:
    if isinstance(node, ast.If | ast.IfExp):
        test = ast.unparse(node.test)
        return test in MAIN_GUARDS or any(guard in test for guard in GUARDS)
    handlers = node.handlers if isinstance(node, ast.Try) else []
    names = (name for one in handlers for name in ast.walk(one.type or ast.Name("Exception")))
    return any(isinstance(name, ast.Name) and name.id in CAUGHT for name in names)


def _library_names(section: Section, statement: ast.stmt, imported: dict[str, str]) -> Iterator[Obstacle]:
    """Yield uses of the standard library that some versions lack. `imported` maps names to their modules."""
    nodes = list(_unguarded([statement]))
    variables = {node.arg for node in nodes if isinstance(node, ast.arg)}  # these may hide a module
    variables |= {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    for node in nodes:
        names = []
        if isinstance(node, ast.Import):
            names = imported_names(node)
            for alias in node.names:
                package = alias.name.partition(".")[0]
                imported[alias.asname or package] = alias.name if alias.asname else package
        elif isinstance(node, ast.ImportFrom) and not node.level:
            names = [f"{node.module}.{alias.name}" for alias in node.names]
            imported |= {one.asname or one.name: name for one, name in zip(node.names, names, strict=True)}
        elif isinstance(node, ast.Attribute):
            first, _, rest = _dotted(node).partition(".")
            # If the imported name itself is missing from some version, its import has been reported.
            if first in imported and first not in variables and versions_with(imported[first]) == SUPPORTED:
                names = [f"{imported[first]}.{rest}"]
        for name in names:
            if (versions := versions_with(name)) != SUPPORTED:
                yield Obstacle(section.name, getattr(node, "lineno", 1), name, versions)


def _dotted(node: ast.expr) -> str:
    """Return an expression such as ``os.path.join`` as text, or "" if it is not a dotted name."""
    parts = []
    while isinstance(node, ast.Attribute):
        parts.append(node.attr)
        node = node.value
    return ".".join([node.id, *reversed(parts)]) if isinstance(node, ast.Name) else ""


def _foreign_imports(bundle: Bundle, course: Path) -> Iterator[str]:
    """Yield a warning for each import of a library that is installed here, but may not be in the grader."""
    seen = {one.name.removesuffix(".py") for one in (*bundle.sections, *bundle.modules)}
    for section, statements in _relevant(bundle):
        for node in (node for node in _unguarded(statements) if isinstance(node, IMPORTS)):
            for name in (name.partition(".")[0] for name in imported_names(node)):
                if not name or name in seen or is_standard(name) or is_given(name):
                    continue
                seen.add(name)
                path = location_of(name)
                is_library = path and ("site-packages" in path.parts or not path.is_relative_to(course))
                if is_library and name not in PACKAGES:
                    yield (
                        f"{section.name}, line {node.lineno}: {name} is not among the grader's packages, "
                        "so the grader may be unable to import it. Use the standard library instead."
                    )
