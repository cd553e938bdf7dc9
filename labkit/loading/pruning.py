"""Dead code elimination: remove the statements that a student's exercise answers do not depend on.

Every check, and each of the grader's processes, loads the program again. An experiment would run each time,
and could fail there. Pruning starts from the *roots*, such as answers and classes, which are always kept, and
keeps whatever they need. Every other statement becomes ``pass``::

    TIMEOUT = 50                # kept, because Client reads it
    latencies = measure()       # removed, unless the call changes something that is needed
    class Client(Node):         # a root
        timeout = TIMEOUT

This works like the mark phase of a garbage collector. The roots are *live*. A name that a live statement
reads is *needed*, and a statement that defines or mutates a needed name is live too.

Each top-level statement is wrapped in a ``TopLevelStatement``, which has the global names that the statement
defines (``defined_names``) and those that it reads when it runs (``read_immediately``).
"""

import ast
import copy
import re
from collections.abc import Collection, Iterator, Mapping
from functools import lru_cache
from itertools import chain
from typing import NamedTuple

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import ANSWER
from labkit.loading.analysis.mutations import Mutations
from labkit.loading.analysis.needed_names import closure, defined_answers
from labkit.loading.analysis.selection import Choice, select, top_level_breakpoints
from labkit.loading.analysis.statement_kinds import ASSIGNMENTS, IMPORTS, calls_debugger, imported_names
from labkit.loading.analysis.statements import Parsed, parsed, rewritten
from labkit.loading.analysis.syntax import find_nodes
from labkit.loading.sections import Section, main_file, own_sources

DYNAMIC_LOOKUPS = frozenset({"globals", "eval", "exec"})
"""A program that needs one of these can read any global, so it is not pruned."""

ANNOTATION_READERS = frozenset(
    {"get_annotations", "get_type_hints", "singledispatch", "singledispatchmethod"}
)
"""These functions evaluate annotations that are strings."""


@lru_cache(maxsize=16)
def pruned_sources(sections: tuple[Section, ...], modules: tuple[Section, ...]) -> tuple[str, ...]:
    """Return each section's source without unused imports, variables and functions. Line numbers are kept.

    A main file with further `modules` is not pruned, because they may use any of its names.
    """
    sources = tuple(section.source for section in sections)
    if modules and main_file(sections):
        return sources

    cells = [parsed(source) for source in sources]
    choices = list(select(own_sources(sections)).choices)
    if main_file(sections):
        choices[0] = {**dict(top_level_breakpoints(cells[0])), **choices[0]}
    live = find_live_code(list(chain.from_iterable(map(_loader_statements, cells, choices))), modules)
    if live is None:  # the program looks up globals dynamically
        return sources
    return tuple(
        rewritten(source, _replacements(cell, live)) for source, cell in zip(sources, cells, strict=True)
    )


def _loader_statements(cell: Parsed, choices: Mapping[int, Choice]) -> list[TopLevelStatement]:
    """Return the statements that the loader would either run or report as skipped.

    It runs only some types of statements by default. `choices` overrides that, by statement index.
    """
    loaded_by_default = {id(top_level) for top_level in cell.always_loaded}
    candidates = []
    for index, top_level in enumerate(cell.statements):
        if index in choices:
            choice = choices[index]
            is_candidate = bool(choice.statement_to_run or choice.reason)  # a reason becomes a warning
        else:
            is_candidate = id(top_level) in loaded_by_default
        if is_candidate:
            candidates.append(top_level)
    return candidates


def _replacements(cell: Parsed, live: LiveCode) -> dict[ast.stmt, str]:
    replacements: dict[ast.stmt, str] = {}
    for top_level in cell.statements:
        statement = top_level.statement
        if statement not in live.statements:
            replacements[statement] = "pass"
        elif isinstance(statement, IMPORTS) and not is_root(statement):
            replacements[statement] = _pruned_import(statement, live.names)
    return replacements


def _pruned_import(statement: ast.Import | ast.ImportFrom, needed_names: set[str]) -> str:
    """Return the source of an import statement without its unused names."""
    aliases = []
    for alias in statement.names:
        bound_name, _, _ = (alias.asname or alias.name).partition(".")
        if bound_name in needed_names:
            aliases.append(alias)
    if not aliases:
        return "pass"
    shortened = copy.copy(statement)  # a lazy import stays lazy
    shortened.names = aliases
    return ast.unparse(shortened)


# -- Finding the live statements -------------------------------------------------------------------


class LiveCode(NamedTuple):
    """The statements to keep, and the global names that they need."""

    statements: set[ast.stmt]
    names: set[str]


def find_live_code(program: list[TopLevelStatement], modules: Collection[Section]) -> LiveCode | None:
    """Return the live code, or None if it could read any global. `modules` are the student's other files."""
    liveness = _StatementLiveness(program)
    # Add the names that live statements read, until no further statement becomes live.
    needed_names = closure(program, root_names(program, modules), liveness.is_live)
    if needed_names & DYNAMIC_LOOKUPS:
        return None
    statements = liveness.live_statements(program, needed_names)
    if any(map(_reads_globals, statements)):
        return None
    return LiveCode(statements, needed_names)


class _StatementLiveness:
    """Decides which statements of a program are live."""

    def __init__(self, program: list[TopLevelStatement]) -> None:
        mutations = Mutations(program)
        self._affected_names = {id(use): use.defined_names | mutations.changed(use) for use in program}
        self._class_factories: set[str] = set()
        for use in program:
            if _is_decorated_factory(use.statement):
                self._class_factories.update(use.defined_names)

    def is_live(self, use: TopLevelStatement, needed_names: set[str]) -> bool:
        """Whether a statement defines or mutates a needed name, or has a lasting effect of its own."""
        affects_needed_name = bool(self._affected_names[id(use)] & needed_names)
        uses_class_factory = bool(use.read_immediately & self._class_factories)
        return affects_needed_name or uses_class_factory or is_root(use.statement)

    def live_statements(self, uses: list[TopLevelStatement], needed_names: set[str]) -> set[ast.stmt]:
        """Return the statements among `uses` that are live."""
        return {use.statement for use in uses if self.is_live(use, needed_names)}


def _is_decorated_factory(statement: ast.stmt) -> bool:
    """Whether this function defines a class and may cache it, so that a call has a lasting effect."""
    is_decorated = isinstance(statement, ast.FunctionDef) and bool(statement.decorator_list)
    return is_decorated and any(find_nodes(ast.ClassDef, statement))


def _reads_globals(statement: ast.stmt) -> bool:
    """Whether a statement can look up globals by name, through ``sys.modules[__name__]`` or ``vars()``."""
    has_local_scope = isinstance(statement, ast.FunctionDef | ast.ClassDef)  # there, ``vars()`` is local
    for node in ast.walk(statement):
        match node:
            case ast.Subscript(slice=ast.Name("__name__")):
                return True
            case ast.Call(ast.Name("vars" | "locals"), []) if not has_local_scope:
                return True
    return False


# -- Finding the roots -----------------------------------------------------------------------------


def is_root(statement: ast.stmt) -> bool:
    """Return True if a statement must be kept even when nothing reads the names that it defines.

    >>> sources = ["class Vote: pass", "Client.timeout = 5", "timeout = 5"]
    >>> [is_root(ast.parse(source).body[0]) for source in sources]
    [True, True, False]
    """
    if isinstance(statement, ast.ImportFrom):
        return statement.module == "__future__" or statement.names[0].name == "*"
    if isinstance(statement, ASSIGNMENTS):
        return _is_root_assignment(statement)
    is_decorated = bool(getattr(statement, "decorator_list", None))
    return isinstance(statement, ast.ClassDef) or is_decorated or calls_debugger(statement)


def _is_root_assignment(assignment: ast.stmt) -> bool:
    """Whether an assignment has a side effect, or suggests one by discarding its value into ``_``."""
    nodes = list(ast.walk(assignment))
    targets = [node for node in nodes if isinstance(getattr(node, "ctx", None), ast.Store)]
    changes_an_object = any(isinstance(target, ast.Attribute | ast.Subscript) for target in targets)
    discards_value = any(getattr(target, "id", "") == "_" for target in targets)
    return changes_an_object or discards_value or any(map(_creates_class, nodes))


def _creates_class(node: ast.AST) -> bool:
    """Whether this call defines a class. Like a class statement, it shows up in ``__subclasses__()``."""
    if not isinstance(node, ast.Call):
        return False
    name = getattr(node.func, "id", getattr(node.func, "attr", ""))
    is_type_constructor = name == "type" and len(node.args) > 1  # type(name, bases, body), not type(value)
    return name in ("make_dataclass", "new_class") or is_type_constructor


def root_names(program: list[TopLevelStatement], modules: Collection[Section]) -> set[str]:
    """Return the names that are needed even if no statement reads them."""
    # Two pseudo-variables: every answer changes ANSWER, and star imports and logging setup change "*".
    # Python itself reads ``__lazy_modules__``.
    roots = {
        ANSWER,
        "*",
        "__lazy_modules__",
        *defined_answers(program),
        *_names_in_evaluated_annotations(program),
    }

    # Importing a student's module can change another one, so these imports and their order must stay.
    files = {module.name for module in modules}
    for use in program:
        if _imports_any(use.statement, files):
            roots.update(use.defined_names)
    return roots


def _imports_any(statement: ast.stmt, files: Collection[str]) -> bool:
    return isinstance(statement, IMPORTS) and any(f"{name}.py" in files for name in imported_names(statement))


def _names_in_evaluated_annotations(program: list[TopLevelStatement]) -> Iterator[str]:
    """Yield the names in the program's annotations, if it may evaluate those that are strings."""
    nodes = [node for use in program for node in ast.walk(use.statement)]
    identifiers = {getattr(node, field, None) for node in nodes for field in ("id", "attr", "name")}
    if ANNOTATION_READERS.isdisjoint(identifiers):
        return
    for node in nodes:
        annotation = getattr(node, "annotation", None) or getattr(node, "returns", None)
        if annotation:
            yield from re.findall(r"\w+", ast.unparse(annotation))
