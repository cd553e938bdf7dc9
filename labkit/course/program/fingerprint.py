"""Hash an answer together with the helpers that it uses. Comments and unrelated cells do not count.

``check_history`` uses the hash to tell whether an answer has changed since it passed its check.

>>> answer = '@exercise("9.1")\\ndef quorum(): return SIZE // 2 + 1'
>>> before = answer_fingerprint(["SIZE = 3", answer], "9.1")
>>> before == answer_fingerprint(["SIZE = 3  # nodes", "other = 1", answer], "9.1")
True
>>> before == answer_fingerprint(["SIZE = 5", answer], "9.1")
False

A ``TopLevelStatement`` is a top-level statement, with the global names that it defines and reads.
"""

import ast
import hashlib
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.lab_contents import Lab
from labkit.course.program.projects.project import project_of
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import effects_of
from labkit.loading.analysis.statement_kinds import ASSIGNMENTS, DEFINITIONS
from labkit.loading.analysis.statements import names_defined_by, parsed, statements_in
from labkit.loading.bundle import Bundle


def fingerprint(lab: Lab, bundle: Bundle, exercise: str) -> str:
    """Return a digest of an answer and its helpers or, in a project, of the whole program."""
    sources = [section.source for section in bundle.sections]
    project = project_of(lab)
    if project is None:
        return answer_fingerprint(sources, exercise)
    in_modules = [use for module in bundle.modules for use in parsed(module.source).statements]
    return _digest([*_definitions(project.classes, sources), *in_modules])


def answer_fingerprint(sources: Sequence[str], exercise: str) -> str:
    """Hash the imports, definitions and assignments of an answer's cell, and the helpers that they use."""
    statements = parsed(answer_cell(sources, exercise)).always_loaded
    names = {name for use in statements for name in mentioned(use)}
    return _digest([*statements, *_definitions(names, sources)])


def answer_cell(sources: Sequence[str], exercise: str) -> str:
    """Return the last of `sources` that answers an exercise, or ""."""
    return next((source for source in reversed(sources) if exercise in answered_in(source)), "")


def _definitions(names: Iterable[str], sources: Sequence[str]) -> list[TopLevelStatement]:
    """Return the statements that define these names and all that they depend on, without the imports."""
    by_name = _statements_by_name(sources)
    definitions = []
    waiting = list(names)
    while waiting:
        for use in by_name.pop(waiting.pop(), ()):
            definitions.append(use)
            waiting += mentioned(use)
    return definitions


def _statements_by_name(sources: Sequence[str]) -> dict[str, list[TopLevelStatement]]:
    """Map each name to its latest definition, and to the later statements that change its value.

    ``Server.helper = helper`` is listed under ".helper" rather than "Server", so that it counts only for the
    answers that use an attribute of that name.
    """
    statements = statements_in(sources)
    variables = names_defined_by(use for use in statements if isinstance(use.statement, ASSIGNMENTS))
    by_name: dict[str, list[TopLevelStatement]] = {}
    class_attributes: dict[AssignedAttribute, TopLevelStatement] = {}
    for use in statements:
        attribute = assigned_attribute(use.statement)
        if attribute and attribute.owner not in variables:
            class_attributes[attribute] = use
        elif not isinstance(use.statement, ast.Import | ast.ImportFrom):
            _add_statement(by_name, use)
    for attribute, use in class_attributes.items():
        by_name.setdefault(f".{attribute.name}", []).append(use)
    return by_name


def _add_statement(by_name: dict[str, list[TopLevelStatement]], use: TopLevelStatement) -> None:
    """Index a statement. ``n += 1`` is appended to n's statements, whereas ``n = 0`` replaces them."""
    changed = effects_of(use.statement).changed | (use.defined_names & use.read_immediately)
    for name in changed & by_name.keys():
        by_name[name].append(use)
    for name in use.defined_names - changed:
        by_name[name] = [use]


class AssignedAttribute(NamedTuple):
    """The target of an assignment such as ``Server.helper = helper``."""

    owner: str
    name: str


def assigned_attribute(statement: ast.stmt) -> AssignedAttribute | None:
    """Return the attribute that a statement assigns, directly or with ``setattr``, if any."""
    match statement:
        case ast.Assign(targets=[ast.Attribute(ast.Name(owner), name)]):
            return AssignedAttribute(owner, name)
        case ast.Expr(ast.Call(ast.Name("setattr"), [ast.Name(owner), ast.Constant(str(name)), _])):
            return AssignedAttribute(owner, name)
    return None


def mentioned(use: TopLevelStatement) -> set[str]:
    """Return the globals and attributes that a statement uses: {"log", ".append"} for ``log.append(1)``."""
    attributes = {f".{node.attr}" for node in ast.walk(use.statement) if isinstance(node, ast.Attribute)}
    return attributes | use.read


def _digest(statements: Iterable[TopLevelStatement]) -> str:
    texts = sorted({_normalized(use.statement) for use in statements})
    return hashlib.sha256(ascii(texts).encode()).hexdigest()


def _normalized(statement: ast.stmt) -> str:
    """List a statement's syntax without its docstrings. Unlike ``ast.dump``, this handles any depth."""
    tokens = []
    waiting: list[object] = [statement]
    while waiting:
        part = waiting.pop()
        if isinstance(part, ast.AST):
            fields = {name: value for name, value in ast.iter_fields(part) if value not in (None, [])}
            if isinstance(part, DEFINITIONS) and ast.get_docstring(part) is not None:
                fields["body"] = part.body[1:]
            tokens += [type(part).__name__, *fields]
            waiting += fields.values()
        elif isinstance(part, list):
            tokens.append(str(len(part)))
            waiting += part
        else:
            tokens.append(repr(part))
    return " ".join(tokens)
