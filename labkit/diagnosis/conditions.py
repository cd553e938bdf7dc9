"""Repeat a run, and record the conditions that the student's code evaluates in a few of its steps.

A *condition* is the test after ``if`` or ``elif``, or the guard of a ``case``. It is true if the next
instruction belongs to the statement's body. This works only for nodes in the current process.
"""

from __future__ import annotations

import ast
import linecache
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from pathlib import PurePath
from types import FrameType
from typing import Any, NamedTuple

from labkit.nodes.events import Effect
from labkit.nodes.handle import NOT_THEIRS, is_given
from labkit.nodes.message import NodeId
from labkit.nodes.program import Program
from labkit.nodes.source_files import label_of

HANDLER_METHODS = ("start", "deliver", "fire", "invoke")
_Located = ast.stmt | ast.expr | ast.pattern
Position = tuple[int, int]
"""A line and a column."""
Span = tuple[int | None, ...]
"""The place of an instruction in its source, as in ``co_positions``."""


class Condition(NamedTuple):
    """A condition that was evaluated. `is_in_apply` is true if a given log was applying an entry."""

    file: str
    line: int
    text: str
    is_true: bool
    is_in_apply: bool


class _Branch(NamedTuple):
    head: _Located
    test: ast.expr
    body: Sequence[ast.stmt]


class Traced:
    """Wraps a program. After a run, ``conditions`` has those of each step in `numbers`, as they ended."""

    def __init__(self, program: Program, numbers: Iterable[int]) -> None:
        self._program = program
        self._steps = 0
        self.classes = program.classes
        self.conditions: Mapping[int, list[Condition]] = {number: [] for number in numbers}

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Any:
        """Return the node's handle, wrapped so that its handler calls are counted."""
        return _TracedHandle(self._program.handle(role, id, peers, system, seed), self)

    def call(self, function: str, *given: Any) -> Any:
        """Call the named top-level function of the program, without tracing it."""
        return self._program.call(function, *given)

    def step(self, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        """Run a handler, and trace it if its step was asked for."""
        self._steps += 1
        if self._steps not in self.conditions:
            return handler(*arguments)
        previous = sys.gettrace()
        sys.settrace(partial(_trace_call, self.conditions[self._steps]))
        try:
            return handler(*arguments)
        finally:
            sys.settrace(previous)


class _TracedHandle:
    def __init__(self, handle: Any, program: Traced) -> None:
        self._handle = handle
        self._program = program

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._handle, name)
        return partial(self._program.step, member) if name in HANDLER_METHODS else member


def _trace_call(found: list[Condition], frame: FrameType, _event: str, _argument: Any) -> Any:
    is_expression = frame.f_code.co_name.startswith("<")  # a lambda or a comprehension has no statements
    if is_expression or not _is_students(frame):
        return None
    tracer = _FrameTracer(frame, found)
    frame.f_trace = tracer  # Python 3.13 reports instructions only if this is set first
    frame.f_trace_opcodes = True
    return tracer


def _is_students(frame: FrameType) -> bool:
    label = label_of(frame.f_code.co_filename)
    return not (label.startswith(NOT_THEIRS) or is_given(PurePath(label).name.partition(".py")[0]))


def _is_in_apply(frame: FrameType) -> bool:
    while frame.f_back:
        if frame.f_code.co_name == "apply" and not _is_students(frame.f_back):
            return True
        frame = frame.f_back
    return False


class _FrameTracer:
    """Follows one call, instruction by instruction, because ``if done: return`` is a single line."""

    def __init__(self, frame: FrameType, found: list[Condition]) -> None:
        code = frame.f_code
        self._found = found
        self._positions = list(code.co_positions())
        self._statements = _if_statements("".join(linecache.getlines(code.co_filename)))
        self._testing: _Branch | None = None

    def __call__(self, frame: FrameType, event: str, _argument: Any) -> _FrameTracer:
        span = self._positions[frame.f_lasti // 2]
        line, _, column, _ = span
        if event == "exception":
            self._testing = None
        elif event == "return":
            self._finish(frame, is_true=False)
        elif line is not None and column is not None:
            self._reach(frame, (line, column))
            self._testing = self._statements.get(span, self._testing)
        return self

    def _reach(self, frame: FrameType, position: Position) -> None:
        statement = self._testing
        if statement and not _is_between(position, statement.head, statement.test):
            self._finish(frame, is_true=_is_between(position, statement.body[0], statement.body[-1]))

    def _finish(self, frame: FrameType, *, is_true: bool) -> None:
        if statement := self._testing:
            file = PurePath(label_of(frame.f_code.co_filename)).name
            text = ast.unparse(statement.test)
            self._found.append(Condition(file, statement.test.lineno, text, is_true, _is_in_apply(frame)))
        self._testing = None


def _is_between(position: Position, first: _Located, last: _Located) -> bool:
    return (first.lineno, first.col_offset) <= position < (last.end_lineno or 0, last.end_col_offset or 0)


@lru_cache(maxsize=16)
def _if_statements(source: str) -> dict[Span, _Branch]:
    """Map each expression in a condition to its statement. If the file has changed, none will match."""
    try:
        tree = ast.parse(source)
    except SyntaxError:
        return {}
    statements: dict[Span, _Branch] = {}
    for node in ast.walk(tree):
        branch = _branch(node)
        if branch and not _may_have_no_instruction(branch):
            statements.update(dict.fromkeys(_spans(branch.test), branch))
    return statements


def _branch(node: ast.AST) -> _Branch | None:
    if isinstance(node, ast.If):
        return _Branch(node, node.test, node.body)
    if isinstance(node, ast.match_case) and node.guard:
        return _Branch(node.pattern, node.guard, node.body)
    return None


def _may_have_no_instruction(branch: _Branch) -> bool:
    """Python may merge the body of ``if done: continue`` into the test, whose outcome is then invisible."""
    first = branch.body[0]
    is_constant = isinstance(first, ast.Expr) and isinstance(first.value, ast.Constant)
    is_empty = is_constant or isinstance(first, ast.Pass | ast.Continue | ast.Break)
    return is_empty and first.lineno == branch.test.end_lineno


def _spans(test: ast.expr) -> list[Span]:
    parts = [part for part in ast.walk(test) if isinstance(part, ast.expr)]
    return [(part.lineno, part.end_lineno, part.col_offset, part.end_col_offset) for part in parts]
