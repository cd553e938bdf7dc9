"""Warn of imports that may work for a lab's author, but not for a student who has installed only labkit."""

import ast
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from importlib import metadata

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from grading.content.course import CourseLab
from labkit.course.update.course_files import UNWANTED

MAGIC = re.compile(r"^([ \t]*)[%!][%a-z].*", re.MULTILINE)
OPTIONAL_IMPORT = re.compile(r"ImportError|ModuleNotFoundError|TYPE_CHECKING")
EXTRAS = {"22_capstone": "databases"}
"""The labs that tell students to install one of the kit's extras."""


def import_warnings(lab: CourseLab) -> Iterator[str]:
    """Yield a warning for each package that the lab imports and that labkit does not install."""
    folder = lab.lab.folder
    known = {"labkit", "__main__", *sys.stdlib_module_names}
    known.update(path.stem for path in folder.rglob("*") if path.is_dir() or path.suffix == ".py")
    if lab.project:
        known.add(lab.project.file.removesuffix(".py"))

    for place, tree in _code_of(lab):
        for name in _imports(tree):
            if name not in known and name not in _installed_with_kit(EXTRAS.get(lab.name, "")):
                yield (
                    f"Warning: {place} imports {name}, which is not installed with labkit. "
                    "Remove the import, or have students and every grading machine install the package."
                )
            known.add(name)


def _code_of(lab: CourseLab) -> Iterator[tuple[str, ast.Module]]:
    """Yield the location and the syntax tree of each module and code cell that is valid Python."""
    for path in sorted(lab.lab.folder.rglob("*.py")):
        if UNWANTED.isdisjoint(path.parts):
            with suppress(SyntaxError, ValueError, OSError):
                yield str(path), ast.parse(path.read_bytes())
    for part in lab.parts:
        for cell in part.cells:
            if cell.is_code:
                with suppress(SyntaxError):
                    yield f"{lab.own / cell.file}:{cell.line}", ast.parse(MAGIC.sub(r"\1pass", cell.solved))


def _imports(node: ast.AST) -> Iterator[str]:
    """Yield the top-level names that are imported below `node`, unless the code expects them to be absent."""
    if isinstance(node, ast.Import):
        yield from (alias.name.partition(".")[0] for alias in node.names)
    elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
        yield node.module.partition(".")[0]
    elif not isinstance(node, ast.expr) and not _is_guard(node):
        for child in ast.iter_child_nodes(node):
            yield from _imports(child)


def _is_guard(node: ast.AST) -> bool:
    conditions = []
    if isinstance(node, ast.Try):
        conditions = [handler.type for handler in node.handlers if handler.type]
    elif isinstance(node, ast.If):
        conditions = [node.test]
    return any(OPTIONAL_IMPORT.search(ast.unparse(condition)) for condition in conditions)


@cache
def _installed_with_kit(extra: str) -> set[str]:
    """Return the importable names of the kit's direct and indirect dependencies."""
    seen: set[tuple[str, str]] = set()
    pending = {("labkit", extra)}
    while pending:
        seen |= pending
        pending = {required for entry in pending for required in _requirements(*entry)} - seen

    distributions = {name for name, _ in seen} - {"labkit"}
    names = set(distributions)  # an extra may not be installed here
    for name, providers in metadata.packages_distributions().items():
        if distributions.intersection(map(canonicalize_name, providers)):
            names.add(name)
    return names


def _requirements(distribution: str, extra: str) -> Iterator[tuple[str, str]]:
    """Yield (distribution, extra) for everything that ``distribution[extra]`` requires directly."""
    with suppress(metadata.PackageNotFoundError):
        for requirement in map(Requirement, metadata.requires(distribution) or ()):
            if not requirement.marker or requirement.marker.evaluate({"extra": extra}):
                for required_extra in ("", *requirement.extras):
                    yield canonicalize_name(requirement.name), required_extra
