"""Find code that works on this machine, but not on every supported Python with only the grader's packages.

The grader may run another version of Python than the student, so a check shows warnings such as "raft.py,
line 3: itertools.batched needs Python 3.12 or newer". The code is parsed, never run.

An *answer* is a definition marked ``@exercise``, and a *section* is one cell or file of the program.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import REFERENCE, Bundle, Section
from labkit.loading.selection import Choice, select
from labkit.loading.statements import IMPORTS, Uses, answers_within, imported_names, parsed
from labkit.loading.syntax import assigned_names, names_in, package_of, parameter_names
from labkit.nodes.handle import is_given
from labkit.notebook.program.imports import is_standard, location_of
from labkit.notebook.program.libraries import PACKAGES, SUPPORTED, versions_since, versions_with
from labkit.notebook.program.newer_syntax import OLDEST, REMEDIES, newer_syntax
from labkit.notebook.program.unused_functions import MAIN_GUARDS

FEATURE_TESTS = ("TYPE_CHECKING", "version_info", "hasattr(")
"""A condition that contains one of these strings tests whether a feature is available."""
MISSING_FEATURE_ERRORS = ("ImportError", "ModuleNotFoundError", "AttributeError", "NameError", "Exception")
"""A ``try`` that catches one of these exceptions handles a missing feature."""
WARNINGS_MAX = 5


class Obstacle(NamedTuple):
    """Something in a program that works only on the Python `versions`, which are minor numbers."""

    section: str
    line: int
    what: str
    versions: frozenset[int]
    remedy: str = ""

    def __str__(self) -> str:
        first = min(self.versions)
        last = max(self.versions)
        needs = f"3.{first} or newer" if first > OLDEST else f"3.{last} or older"
        return f"{self.section}, line {self.line}: {self.what} needs Python {needs}"


def portability_warnings(bundle: Bundle, course: Path) -> list[str]:
    """Return warnings about the parts of a program that a grader may be unable to load."""
    warnings = [_version_warning(obstacle) for obstacle in obstacles_in(bundle)]
    warnings += _missing_package_warnings(bundle, course)
    excess = len(warnings) - WARNINGS_MAX
    if excess > 0:
        return [*warnings[:WARNINGS_MAX], f"The grader may be unable to run {excess} more lines."]
    return warnings


def _version_warning(obstacle: Obstacle) -> str:
    failing_version = min(SUPPORTED - obstacle.versions)
    remedy = obstacle.remedy or "Write it another way."
    return f"{obstacle}, and the grader may have Python 3.{failing_version}, which cannot run it. {remedy}"


def obstacles_in(bundle: Bundle) -> list[Obstacle]:
    """Return the code that answers depend on, and that some supported Python cannot run."""
    obstacles: list[Obstacle] = []
    imported_by_cells: dict[str, str] = {}
    for section, statements in _relevant_statements(bundle):
        may_have_syntax_error = not parsed(section.source).statements
        if statements or may_have_syntax_error:
            obstacles += [
                Obstacle(section.name, line, name, versions_since(since), REMEDIES.get(name, ""))
                for line, name, since in newer_syntax(section.source)
            ]
        imported = {} if section in bundle.modules else imported_by_cells  # a module has its own namespace
        for statement in statements:
            obstacles += _scan_library_uses(section, statement, imported)

    distinct = {(obstacle.section, obstacle.line, obstacle.versions): obstacle for obstacle in obstacles}
    return list(distinct.values())


def _relevant_statements(bundle: Bundle) -> Iterator[tuple[Section, list[ast.stmt]]]:
    """Yield the student's sections, each with the statements whose failure could break an answer."""
    sections = [section for section in bundle.sections if not section.name.startswith(REFERENCE)]
    selection = select(tuple(section.source for section in sections))
    for section, choices in zip(sections, selection.choices, strict=True):
        yield section, [use.statement for use in _relevant_in(section, choices, selection.needed)]
    for module in bundle.modules:
        yield module, [use.statement for use in parsed(module.source).statements]


def _relevant_in(section: Section, choices: Mapping[int, Choice], needed_names: Set[str]) -> Sequence[Uses]:
    """Return the statements of one section whose failure could break an answer.

    `needed_names` are the names that answers depend on. `choices` tells, by index, which statements the
    loader runs besides imports, definitions and assignments.
    """
    cell = parsed(section.source)
    if section.name.endswith(".py"):
        return cell.statements

    needed = [use for use in cell.statements if use.defined_names & needed_names or answers_within(use)]
    if section.name.startswith("setup"):  # the grader also loads the lab's original setup cell
        return needed

    chosen = [cell.statements[index] for index, choice in choices.items() if choice.run]
    if not needed and not chosen:
        return []
    # An error skips the rest of its cell, so every statement that runs matters.
    return [use for use in cell.statements if use in cell.always_loaded or use in chosen]


def _unguarded_nodes(statements: Iterable[ast.stmt]) -> Iterator[ast.AST]:
    """Yield all nodes in order, except where the code tests for a feature or handles its absence."""
    waiting = list[ast.AST](statements)[::-1]  # a stack, with the first statement on top
    while waiting:
        node = waiting.pop()
        if not _is_guard(node):
            yield node
            waiting += reversed(list(ast.iter_child_nodes(node)))


def _is_guard(node: ast.AST) -> bool:
    if isinstance(node, ast.If | ast.IfExp):
        test = ast.unparse(node.test)
        return test in MAIN_GUARDS or any(guard in test for guard in FEATURE_TESTS)
    if isinstance(node, ast.Try):
        caught = [handler.type or ast.Name("Exception") for handler in node.handlers]
        return not names_in(*caught).isdisjoint(MISSING_FEATURE_ERRORS)
    return False


def _scan_library_uses(section: Section, statement: ast.stmt, imported: dict[str, str]) -> Iterator[Obstacle]:
    """Yield uses of the standard library that some versions lack, and add new imports to `imported`.

    `imported` carries names from one statement to the next: ``import itertools as it`` adds
    {"it": "itertools"}.
    """
    nodes = list(_unguarded_nodes([statement]))
    variables = parameter_names(nodes) | assigned_names(nodes)  # these may hide a module
    for node in nodes:
        if isinstance(node, IMPORTS):
            names = _record_import(node, imported)
        elif isinstance(node, ast.Attribute):
            names = _resolve_attribute(node, imported, variables)
        else:
            continue
        for name in names:
            versions = versions_with(name)
            if versions != SUPPORTED:
                yield Obstacle(section.name, node.lineno, name, versions)


def _record_import(statement: ast.Import | ast.ImportFrom, imported: dict[str, str]) -> list[str]:
    """Add the names that a statement binds to `imported`. Return the full names of all that it imports."""
    full_names = []
    for alias in statement.names:
        if isinstance(statement, ast.Import):
            package = package_of(alias.name)
            imported[alias.asname or package] = alias.name if alias.asname else package
            full_names.append(alias.name)
        elif statement.level == 0:  # an absolute import
            full_name = f"{statement.module}.{alias.name}"
            imported[alias.asname or alias.name] = full_name
            full_names.append(full_name)
    return full_names


def _resolve_attribute(node: ast.Attribute, imported: dict[str, str], variables: set[str]) -> list[str]:
    """Return ["itertools.batched"] for ``it.batched`` after ``import itertools as it``, or else []."""
    owner, _, attributes = _dotted(node).partition(".")
    if owner not in imported or owner in variables:
        return []
    if versions_with(imported[owner]) != SUPPORTED:  # its import has been reported
        return []
    return [f"{imported[owner]}.{attributes}"]


def _dotted(node: ast.expr) -> str:
    """Return an expression such as ``os.path.join`` as text, or "" if it is not a dotted name."""
    parts = []
    while isinstance(node, ast.Attribute):
        parts.append(node.attr)
        node = node.value
    return ".".join([node.id, *reversed(parts)]) if isinstance(node, ast.Name) else ""


def _missing_package_warnings(bundle: Bundle, course: Path) -> Iterator[str]:
    """Yield a warning for each import of a library that is installed here, but may not be in the grader."""
    seen = {section.name.removesuffix(".py") for section in (*bundle.sections, *bundle.modules)}
    for section, statements in _relevant_statements(bundle):
        for node in _unguarded_nodes(statements):
            if not isinstance(node, IMPORTS):
                continue
            for name in map(package_of, imported_names(node)):
                if name not in seen and _is_library(name, course) and name not in PACKAGES:
                    yield (
                        f"{section.name}, line {node.lineno}: {name} is not among the grader's packages, "
                        "so the grader may be unable to import it. Use the standard library instead."
                    )
                seen.add(name)


def _is_library(package: str, course: Path) -> bool:
    """Whether `package` is a third-party library that is installed on this machine."""
    if not package or is_standard(package) or is_given(package):
        return False
    path = location_of(package)
    return path is not None and ("site-packages" in path.parts or not path.is_relative_to(course))
