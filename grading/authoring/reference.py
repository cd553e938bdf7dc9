"""Generate the API reference from the docstrings: one page for students, and one for the authors of labs.

``python -m grading build`` calls ``reference``. Each public module lists its exports in *groups*, under a
comment that is the group's title. An export of ``labkit`` gets a section, and any other a row of a table.
The group `UNDOCUMENTED` is left out.
"""

import ast
import inspect
import re
from collections.abc import Iterator, Mapping
from functools import cache
from importlib import import_module
from itertools import groupby
from types import ModuleType
from typing import Any, NamedTuple, Protocol

import labkit
from labkit.figures import charts
from labkit.support.interpreter.lazy_exports import exports_of
from labkit.testing.node_harness import NodeHarness

PUBLIC_MODULES = ("labkit", "labkit.testing", "labkit.figures", "labkit.consistency")
UNDOCUMENTED = "For the course's own labs"
"""The title of a module's last group. The course's labs may import these names, but they are not public."""
BUILT_BY_KIT = {"RunStep"}
"""The classes that authors only read, so that their long constructors are not shown."""
CONSTRUCTED = {"Link", "Bounds", "Stage", "Walk", "Violation", "System", "Simulation", "Operation", "Nemesis"}
"""The classes that users instantiate directly. A section shows a constructor signature only for these."""

STUDENTS_HEAD = """\
# API reference for students

Your programs and tests need only `labkit`. Charts are in `labkit.figures`, and the checkers for weaker
consistency models in `labkit.consistency`. [The reference for authors](kit_authors.md) has the other public
names. Any module or name that is on neither page is internal, and may change.

Node ids are strings such as `"n1"`, and times are in milliseconds.
`python -m grading build` generates this page from the docstrings.
"""
AUTHORS_HEAD = """\
# API reference for authors

A lab imports only from `labkit`, `labkit.testing`, `labkit.figures` and `labkit.consistency`, never from
their submodules. This page has the names that [the reference for students](kit.md) leaves out.

These names, their parameters, and the documented members of the objects that they return are
[the public interface](releasing.md#two-promises). The wording of messages may change, and so may the
further names that these modules export for the course's own labs.
`python -m grading build` generates this page from the docstrings.
"""


class Group(NamedTuple):
    """Related exports of a public module. `origins` maps each name to the module that defines it."""

    module: str
    title: str
    origins: Mapping[str, str]

    @property
    def is_for_students(self) -> bool:
        if self.module == "labkit":
            return self.title != "Write a lab"
        return self.title == "Weaker consistency models"


def reference() -> dict[str, str]:
    """Return the pages as Markdown, by file name."""
    groups = documented_groups()
    students = [line for group in groups if group.is_for_students for line in _group_lines(group)]
    authors = [line for group in groups if not group.is_for_students for line in _group_lines(group)]
    students += [
        "## Charts\n\nImport `charts` from `labkit.figures`, and call these as in `charts.sweep(...)`.\n",
        *_table(_origins_of_charts()),
    ]
    return {
        "kit.md": "\n".join([STUDENTS_HEAD, *students]),
        "kit_authors.md": "\n".join([AUTHORS_HEAD, *authors]),
    }


def documented_groups() -> list[Group]:
    """Return the groups of the public interface, in the order of the references."""
    groups = (group for module in PUBLIC_MODULES for group in _groups_of(import_module(module)))
    return [group for group in groups if group.title != UNDOCUMENTED]


def _groups_of(module: ModuleType) -> Iterator[Group]:
    origins = exports_of(module)
    for title, imports in re.findall(r"(?m)^    # (.+)\n((?:    from .+\n)+)", inspect.getsource(module)):
        names = re.findall(r"(?m) as (\w+)$", imports)
        yield Group(module.__name__, title, {name: origins[name] for name in names})


def _origins_of_charts() -> dict[str, str]:
    imports = [node for node in ast.parse(inspect.getsource(charts)).body if isinstance(node, ast.ImportFrom)]
    origins = {alias.name: str(node.module) for node in imports for alias in node.names}
    return {name: origins[name] for name in charts.__all__}


def _group_lines(group: Group) -> Iterator[str]:
    yield f"## {group.title}\n"
    if group.module == "labkit":
        for name, origin in group.origins.items():
            yield from _section(name, origin)
    else:
        yield f"Import these from `{group.module}`.\n"
        yield from _table(group.origins)


def _table(origins: Mapping[str, str]) -> Iterator[str]:
    yield "| name | purpose |\n|---|---|"
    # Constants that share a docstring share a row.
    for summary, names in groupby(origins, key=lambda name: _table_cell(_docstring(name, origins[name]))):
        calls = (f"`{name}{_signature(getattr(import_module(origins[name]), name))}`" for name in names)
        yield f"| {', '.join(calls)} | {summary} |"
    yield ""


def _docstring(name: str, origin: str) -> str:
    """Return the docstring of a name in the module `origin`, as Markdown. Raise ValueError if it has none."""
    module = import_module(origin)
    export = getattr(module, name)
    docstring = _constant_docstrings(module).get(name)
    if not docstring and (_is_definition(export) or inspect.ismodule(export)):
        docstring = inspect.getdoc(export)
    if not docstring:
        raise ValueError(f"{origin}.{name} is public, so it needs a docstring")
    return _markdown(docstring)


def _table_cell(markdown: str) -> str:
    """Return the first paragraph of a text, escaped for a Markdown table."""
    return markdown.split("\n\n")[0].replace("\n", " ").replace("|", "\\|")


def _is_definition(export: Any) -> bool:
    """Whether `export` is a function or a class of the kit, rather than a constant or a type alias."""
    export = inspect.unwrap(export)
    return (inspect.isfunction(export) or inspect.isclass(export)) and export.__module__.startswith("labkit.")


@cache
def _constant_docstrings(module: ModuleType) -> dict[str, str]:
    """Map each of a module's constants to the string literal below its assignment.

    Python discards such strings, so they are read from the source. Assignments on consecutive lines share the
    string below the last one.
    """
    docstrings: dict[str, str] = {}
    undocumented_names: list[str] = []
    last_line = 0
    for statement in ast.parse(inspect.getsource(module)).body:
        if statement.lineno > last_line + 1:  # a gap ends a block of assignments
            undocumented_names = []
        last_line = statement.end_lineno or statement.lineno
        match statement:
            case ast.Assign() | ast.AnnAssign():
                nodes = (node for node in ast.walk(statement) if isinstance(node, ast.Name))
                undocumented_names += [node.id for node in nodes if isinstance(node.ctx, ast.Store)]
            case ast.Expr(ast.Constant(str(text))):
                docstrings |= dict.fromkeys(undocumented_names, text)
                undocumented_names = []
    return docstrings


def _signature(export: Any) -> str:
    """Return the parameters of a function or class, or "" for a constant or a class with no constructor."""
    if not _is_definition(export):
        return ""
    if isinstance(export, type):
        has_constructor = inspect.isfunction(inspect.getattr_static(export, "__init__"))
        if not has_constructor or Protocol in export.__bases__ or export.__name__ in BUILT_BY_KIT:
            return ""
    return _parameters(export)


def _section(name: str, origin: str) -> Iterator[str]:
    export = getattr(labkit, name)
    yield f"### {name}\n"
    if _is_definition(export) and (not isinstance(export, type) or name in CONSTRUCTED):
        yield f"```python\n{name}{_parameters(export)}\n```\n"
    yield _docstring(name, origin) + "\n"
    cls = NodeHarness if name == "node_harness" else export  # list the methods of its return value
    rows = list(_method_rows(cls)) if isinstance(cls, type) and _is_definition(cls) else []
    if rows:
        yield "\n".join(["| | |", "|---|---|", *rows, ""])


def _method_rows(cls: type) -> Iterator[str]:
    """Yield a table row for each public, documented method and property that the class itself defines.

    For ``Simulation``, inherited methods are included, because the page does not document its base classes.
    """
    owners = inspect.getmro(cls) if cls is labkit.Simulation else (cls,)
    names = dict.fromkeys(name for owner in owners for name in vars(owner))
    for name in names:
        if name.startswith("_"):
            continue
        member = getattr(cls, name)
        function = getattr(member, "fget", member)  # a property is documented by its getter
        if not (callable(function) and function.__doc__):
            continue

        usage = name
        if not isinstance(member, property):
            usage += _parameters(member, without=("self",))
        if inspect.ismethod(member):  # a class method
            usage = f"{cls.__name__}.{usage}"
        yield f"| `{usage}` | {_table_cell(_docstring_as_markdown(function))} |"


def _parameters(function: Any, without: tuple[str, ...] = ()) -> str:
    """Format a function's parameters: names and defaults, without type annotations."""
    signature = inspect.signature(function)
    parameters = signature.parameters.items()
    untyped = [
        parameter.replace(annotation=parameter.empty) for name, parameter in parameters if name not in without
    ]
    text = str(signature.replace(parameters=untyped, return_annotation=signature.empty))
    # A default that is a class or a function is shown by its name: <class 'a.B'> becomes B.
    text = re.sub(r"<class '(?:\w+\.)*(\w+)'>", r"\1", text)
    text = re.sub(r"<function \S*<lambda> at \w+>", "...", text)
    return re.sub(r"<function (\S+) at \w+>", r"\1", text)  # drop memory addresses, which vary between runs


def _docstring_as_markdown(export: Any) -> str:
    return _markdown(inspect.getdoc(export) or "")


def _markdown(docstring: str) -> str:
    """Convert a docstring's double backticks to Markdown's single ones."""
    return re.sub(r"``(.+?)``", r"`\1`", docstring).replace(".  ", ". ")
