"""Find a *slip* in a failing answer: a mistake in plain Python, such as ``==`` in place of ``=``.

This module only reads the source, so it also serves projects and the grader. It adds advice to a verdict, and
never changes the status. Where a line could be intended, it says nothing. No run has shown that a slip causes
the failure, so it comes after all other advice.
"""

import ast
from collections import Counter
from collections.abc import Container, Iterator, Sequence
from dataclasses import replace

from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.statements import parsed, statements_in
from labkit.loading.analysis.syntax import find_nodes, last_name, names_in, parameter_names
from labkit.loading.bundle import Bundle
from labkit.nodes.inspection.tracebacks import similar_name
from labkit.nodes.node import Node, Storage
from labkit.nodes.node_class_rules import HANDLERS
from labkit.nodes.text.exception_text import exercise_id_in_stub_error
from labkit.testing.verdicts.check_types import Verdict

Definitions = list[tuple[str, ast.FunctionDef | ast.ClassDef]]
"""Functions and classes, each with the name of its cell or file."""
EXPLAINED = ("failed", "not exercised")
"""The statuses that a slip may explain."""


def with_slips(
    verdicts: Sequence[Verdict], bundle: Bundle, *, is_project: bool, exercises: Sequence[str] | None = None
) -> tuple[Verdict, ...]:
    """Return one question's verdicts, with the first slip in `exercises`, or by default in its answer."""
    slip = ""
    if any(verdict.status in EXPLAINED for verdict in verdicts):
        own = None if is_project else verdicts[0].check.exercise
        searched = [own] if exercises is None else exercises
        slip = next(filter(None, (first_slip(bundle, exercise) for exercise in searched)), "")

    def advised(verdict: Verdict) -> Verdict:
        if verdict.status in ("unwritten", "waits"):
            exercise = None if is_project else verdict.awaits or verdict.check.exercise
            return replace(verdict, blame=_leftover_raise(_definitions(bundle, exercise)))
        if slip and verdict.status in EXPLAINED:
            return replace(verdict, aside=f"{verdict.aside} This may be unrelated: in {slip}".lstrip())
        return verdict

    return tuple(map(advised, verdicts))


def first_slip(bundle: Bundle, exercise: str | None) -> str:
    """Describe the first slip in the answer to `exercise` or, for None, in the whole program."""
    definitions = _definitions(bundle, exercise)
    if not definitions:
        return ""
    if misplaced := _misplaced_handler(bundle, places={place for place, _ in definitions}):
        return misplaced
    finder = _SlipFinder(bundle)
    for place, definition in definitions:
        for function in find_nodes(ast.FunctionDef, definition):
            for line, slip in finder.slips(function):
                return f"{place}, line {line}: {slip}"
    return ""


def _definitions(bundle: Bundle, exercise: str | None) -> Definitions:
    """Return the learner's answer to `exercise` with the helpers that it names or, for None, all code."""
    latest = {}
    for section in (*bundle.sections, *bundle.modules):
        for top_level in () if section.is_reference else parsed(section.source).statements:
            statements: list[ast.stmt] = [*answers_within(top_level)]
            for node in statements or [top_level.statement]:
                if isinstance(node, ast.FunctionDef | ast.ClassDef):
                    latest[marked_exercise(node), node.name] = (section.name, node)

    found = [latest.pop(key) for key in list(latest) if exercise in (None, key[0])]
    for _, definition in found:  # the list grows, so that a helper's helpers are found too
        found.extend(latest.pop(("", name)) for name in sorted(names_in(definition)) if ("", name) in latest)
    return found


def _misplaced_handler(bundle: Bundle, places: Container[str]) -> str:
    """Name a handler in one of these cells or files that is outside a class, and that nothing uses."""
    for section in (*bundle.sections, *bundle.modules):
        if section.name not in places:
            continue
        code = [top_level.statement for top_level in parsed(section.source).statements]
        methods = {member for cls in find_nodes(ast.ClassDef, *code) for member in cls.body}
        used = {name.id for name in find_nodes(ast.Name, *code)}
        for function in find_nodes(ast.FunctionDef, *code):
            is_attached = function in methods or function.decorator_list or function.name in used
            if function.name in HANDLERS and not is_attached:
                place = f"{section.name}, line {function.lineno}"
                return f"{place}: {function.name} is not a method of a class. Check its indentation."
    return ""


def _leftover_raise(definitions: Definitions) -> str:
    """Name the stub's ``raise`` in an answer that also has other code."""
    stubs = []
    has_code = False
    for place, definition in definitions:
        for statement in find_nodes(ast.stmt, definition):
            match statement:
                case ast.Raise(ast.Call(ast.Name("NotImplementedError"), [ast.Constant(str(message))])):
                    if exercise_id_in_stub_error(message):
                        stubs.append(f"{place}, line {statement.lineno}")
                case ast.FunctionDef() | ast.ClassDef() | ast.Expr(ast.Constant()):
                    pass
                case _:
                    has_code = True
    if not stubs or not has_code:
        return ""
    return f"{stubs[0]} still raises NotImplementedError. Delete that line once your code is in place."


def _sources(bundle: Bundle) -> Iterator[str]:
    yield bundle.given
    yield from (section.source for section in (*bundle.sections, *bundle.modules) if not section.is_reference)
    for _, base in bundle.bases:
        yield from _sources(base)


class _SlipFinder:
    """Finds the slips in a function, knowing how the whole program uses each name."""

    def __init__(self, bundle: Bundle) -> None:
        self._assignments: Counter[str] = Counter()  # by attribute
        self._read: set[str] = set()
        self._methods = {
            name
            for cls in (Node, Storage, list, dict, set)
            for name in dir(cls)
            if callable(getattr(cls, name))
        }
        properties = set()
        fields = set()  # of messages and other records
        on_self = set()
        for node in find_nodes(ast.AST, *(item.statement for item in statements_in(_sources(bundle)))):
            if isinstance(node, ast.Attribute) and last_name(node.value) == "self":
                on_self.add(node.attr)
            match node:
                case ast.Attribute(attr=name, ctx=ast.Store()):
                    self._assignments[name] += 1
                case ast.Attribute(attr=name) | ast.AugAssign(ast.Attribute(attr=name)):
                    self._read.add(name)
                case ast.Constant(str(name)):  # as in a call of ``getattr``
                    self._read.add(name)
                case ast.FunctionDef(name) if node.decorator_list and not marked_exercise(node):
                    properties.add(name)
                case ast.FunctionDef(name) | ast.Assign([ast.Name(name)], ast.Call(ast.Name("unwritten"))):
                    self._methods.add(name)
                case ast.AnnAssign(ast.Name(name)):
                    fields.add(name)
        self._state = on_self - ((self._methods | properties | fields) - self._assignments.keys())
        self._methods -= properties
        self._read |= properties  # an assignment may call a setter

    def slips(self, function: ast.FunctionDef) -> Iterator[tuple[int, str]]:
        """Yield the line and the description of each slip."""
        if _lacks_return(function):
            yield function.body[-1].lineno, f"{function.name} never returns a value. Is a return missing?"
        yield from self._unused_results(function)
        if "self" in parameter_names(function.args.args):
            yield from self._unused_variables(function)
            yield from self._unused_attributes(function)

    def _unused_results(self, function: ast.FunctionDef) -> Iterator[tuple[int, str]]:
        # Inside ``try``, an expression may be there to see whether it raises.
        probes = {statement for block in find_nodes(ast.Try, function) for statement in block.body}
        for statement in find_nodes(ast.Expr, function):
            match None if statement in probes else statement.value:
                case ast.Attribute(attr=name) if name in self._methods:
                    yield statement.lineno, f"{name} is not called, so this line has no effect. Add (...)."
                case ast.Compare(ops=[ast.Eq(), *_]):
                    yield statement.lineno, "this comparison has no effect. Did you mean = instead of ==?"
                case ast.Compare() | ast.BinOp() | ast.Name() | ast.JoinedStr() | ast.Constant(int()):
                    yield statement.lineno, "this line's value is not used. Assign it or return it."

    def _unused_variables(self, function: ast.FunctionDef) -> Iterator[tuple[int, str]]:
        used = {name.id for name in find_nodes(ast.Name, function) if not isinstance(name.ctx, ast.Store)}
        used |= {
            last_name(update.target)
            for update in find_nodes(ast.AugAssign, function)
            if isinstance(update.target, ast.Name)
        }
        if "locals" in used or any(
            isinstance(node, ast.Global | ast.Nonlocal) for node in ast.walk(function)
        ):
            return
        for assignment in find_nodes(ast.Assign, function):
            match assignment:
                case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
                    pass
                case _:  # unpacking any other value may leave variables unused on purpose
                    targets, values = assignment.targets, [assignment.value]
            aliases = {last_name(value) for value in values if names_in(value) == {"self"}}  # log = self.log
            for name in (target.id for target in targets if isinstance(target, ast.Name)):
                if name in self._state and name not in used | aliases:
                    yield assignment.lineno, f"the variable {name} is never used. Did you mean self.{name}?"

    def _unused_attributes(self, function: ast.FunctionDef) -> Iterator[tuple[int, str]]:
        for node in find_nodes(ast.Attribute, function):
            occurs_once = node.attr not in self._read and self._assignments[node.attr] == 1
            is_unread = occurs_once and last_name(node.value) == "self"
            if is_unread and (meant := similar_name(node.attr, self._state)):
                yield node.lineno, f"self.{node.attr} is never read. Did you mean self.{meant}?"


def _lacks_return(function: ast.FunctionDef) -> bool:
    """Whether an answer is annotated with a result, but has no statement that could produce one."""
    if not marked_exercise(function) or not function.returns or isinstance(function.returns, ast.Constant):
        return False
    if any(statement.value for statement in find_nodes(ast.Return, function)):
        return False
    return not any(isinstance(node, ast.Yield | ast.YieldFrom | ast.Raise) for node in ast.walk(function))
