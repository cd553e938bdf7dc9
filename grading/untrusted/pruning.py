"""Dead code elimination: remove the statements that a student's exercise answers do not depend on.

Every node's process loads the program again. Without pruning, a cell that imports a chart library or assigns
the result of a slow experiment to a variable would run hundreds of times.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from labkit.loading.bundle import Bundle, Section, main_file, own_sources
from labkit.loading.mutations import ANSWER, Mutations
from labkit.loading.selection import Choice, closure, defined_answers, select
from labkit.loading.statements import ASSIGNMENTS, IMPORTS, Uses, imported_names, parsed, rewritten

DYNAMIC_LOOKUPS = frozenset({"globals", "eval", "exec"})
ANNOTATION_READERS = frozenset(
    {"get_annotations", "get_type_hints", "singledispatch", "singledispatchmethod"}
)
"""These functions evaluate annotations that are strings."""


def pruned(bundle: Bundle) -> Bundle:
    """Return the bundle without unused imports, variables and helper functions. Line numbers are kept.

    The files of a program that has several are not pruned, because each may use any name of another.
    """
    bundle = replace(bundle, bases=tuple((id, pruned(base)) for id, base in bundle.bases))
    if bundle.modules and main_file(bundle.sections):
        return bundle
    choices = select(own_sources(bundle.sections)).choices
    cells = [_candidates(*pair) for pair in zip(bundle.sections, choices, strict=True)]
    every = [use for cell in cells for use in cell]
    mutations = Mutations(every)
    affected = {id(use): use.made | mutations.changed(use) for use in every}
    factories = {name for use in every if _is_decorated_factory(use.statement) for name in use.made}

    # Importing a student's module can change another one, so these imports and their order must stay.
    files = {module.name for module in bundle.modules}
    imported = {name for use in every if _imports_any(use.statement, files) for name in use.made}

    def matters(use: Uses, needed: set[str]) -> bool:
        return bool(affected[id(use)] & needed or use.needed & factories) or _is_root(use.statement)

    roots = {ANSWER, "*", *defined_answers(every), *_evaluated_strings(every), *imported}
    needed = closure(every, roots, matters)
    if needed & DYNAMIC_LOOKUPS or any(
        _reads_globals(use.statement) for use in every if matters(use, needed)
    ):
        return bundle
    kept = [{use.statement for use in cell if matters(use, needed)} for cell in cells]
    sections = (_pruned_section(*pair, needed) for pair in zip(bundle.sections, kept, strict=True))
    return replace(bundle, sections=tuple(sections))


def _candidates(section: Section, choices: Mapping[int, Choice]) -> list[Uses]:
    """Return the statements that the node's process would either run or report as skipped."""
    cell = parsed(section.source)
    kept = {id(use) for use in cell.kept}
    return [
        use
        for index, use in enumerate(cell.every)
        if (choices[index].run or choices[index].reason if index in choices else id(use) in kept)
    ]


def _imports_any(statement: ast.stmt, files: Collection[str]) -> bool:
    return isinstance(statement, IMPORTS) and any(f"{name}.py" in files for name in imported_names(statement))


def _evaluated_strings(every: list[Uses]) -> Iterator[str]:
    """Yield the names in the program's annotations, if it may evaluate those that are strings."""
    nodes = [node for use in every for node in ast.walk(use.statement)]
    names = {getattr(node, field, None) for node in nodes for field in ("id", "attr", "name")}
    for node in () if ANNOTATION_READERS.isdisjoint(names) else nodes:
        if annotation := getattr(node, "annotation", None) or getattr(node, "returns", None):
            yield from re.findall(r"\w+", ast.unparse(annotation))


def _creates_class(node: ast.AST) -> bool:
    """Whether this call defines a class. Like a class statement, it shows up in ``__subclasses__()``."""
    if not isinstance(node, ast.Call):
        return False
    name = getattr(node.func, "id", getattr(node.func, "attr", ""))
    return name in ("make_dataclass", "new_class") or (name == "type" and len(node.args) > 1)


def _is_decorated_factory(statement: ast.stmt) -> bool:
    """Whether this function defines a class and may cache it, so that a call has a lasting effect."""
    is_decorated = isinstance(statement, ast.FunctionDef) and bool(statement.decorator_list)
    return is_decorated and any(isinstance(node, ast.ClassDef) for node in ast.walk(statement))


def _reads_globals(statement: ast.stmt) -> bool:
    """Whether a statement can look up globals by name, through ``sys.modules[__name__]`` or ``vars()``."""
    is_function = isinstance(statement, ast.FunctionDef | ast.ClassDef)  # there, ``vars()`` is local
    for node in ast.walk(statement):
        match node:
            case ast.Subscript(slice=ast.Name("__name__")):
                return True
            case ast.Call(ast.Name("vars" | "locals"), []) if not is_function:
                return True
    return False


def _is_root(statement: ast.stmt) -> bool:
    """Return True if a statement must be kept even when nothing reads the names that it defines."""
    if isinstance(statement, ast.ImportFrom):
        return statement.module == "__future__" or statement.names[0].name == "*"
    if isinstance(statement, ASSIGNMENTS):
        stores = [node for node in ast.walk(statement) if isinstance(getattr(node, "ctx", None), ast.Store)]
        changes_an_object = any(isinstance(node, ast.Attribute | ast.Subscript) for node in stores)
        has_side_effect = changes_an_object or any(map(_creates_class, ast.walk(statement)))
        return has_side_effect or any(getattr(node, "id", "") == "_" for node in stores)
    return isinstance(statement, ast.ClassDef) or bool(getattr(statement, "decorator_list", None))


def _pruned_section(section: Section, kept: Collection[ast.stmt], needed: set[str]) -> Section:
    replacements: dict[ast.stmt, str] = {}
    for statement in (use.statement for use in parsed(section.source).every):
        if statement not in kept:
            replacements[statement] = "pass"
        elif isinstance(statement, IMPORTS) and not _is_root(statement):
            names = [one for one in statement.names if (one.asname or one.name).partition(".")[0] in needed]
            shorter = type(statement)(**{**dict(ast.iter_fields(statement)), "names": names})
            replacements[statement] = ast.unparse(shorter) if names else "pass"
    return Section(section.name, rewritten(section.source, replacements))
