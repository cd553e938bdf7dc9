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
INSTRUCTION_BYTES = 2
_Located = ast.stmt | ast.expr | ast.pattern
Position = tuple[int, int]
"""A line and a column."""
Span = tuple[int | None, ...]
"""The place of an instruction in its source, as in ``co_positions``."""


class Condition(NamedTuple):
    """A condition that was evaluated.

    `is_in_apply` is true if the replicated log that the lab supplies was calling the student's ``apply``.
    """

    file: str
    line: int
    text: str
    is_true: bool
    is_in_apply: bool


class _Branch(NamedTuple):
    """An ``if`` or a guarded ``case``. It begins where `head` begins, and runs `body` if `test` is true."""

    head: _Located
    test: ast.expr
    body: Sequence[ast.stmt]


class Traced:
    """Wraps a program to trace the steps (handler calls) in `numbers`, which count from 1.

    After a run, ``conditions`` lists each such step's conditions, in the order in which they were decided.
    """

    def __init__(self, program: Program, numbers: Iterable[int]) -> None:
        self._program = program
        self._step_count = 0
        self.classes = program.classes
        self.conditions: Mapping[int, list[Condition]] = {number: [] for number in numbers}

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Any:
        """Return the node's handle, wrapped so that its handler calls are counted."""
        return _TracedHandle(self._program.handle(role, id, peers, system, seed), self)

    def call(self, function: str, *arguments: Any) -> Any:
        """Call the named top-level function of the program, without tracing it."""
        return self._program.call(function, *arguments)

    def step(self, handler: Callable[..., list[Effect]], *arguments: Any) -> list[Effect]:
        """Run a handler, and trace it if its step was asked for."""
        self._step_count += 1
        if self._step_count not in self.conditions:
            return handler(*arguments)
        previous = sys.gettrace()
        sys.settrace(partial(_trace_call, self.conditions[self._step_count]))
        try:
            return handler(*arguments)
        finally:
            sys.settrace(previous)


class _TracedHandle:
    """Passes a node's handler calls through ``Traced.step``, and all other calls straight to its handle."""

    def __init__(self, handle: Any, program: Traced) -> None:
        self._handle = handle
        self._program = program

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._handle, name)
        return partial(self._program.step, member) if name in HANDLER_METHODS else member


def _trace_call(
    conditions: list[Condition], frame: FrameType, _event: str, _argument: object
) -> _FrameTracer | None:
    """The function for ``sys.settrace``: return a tracer for a call of the student's code."""
    is_expression = frame.f_code.co_name.startswith("<")  # a lambda or a comprehension has no statements
    if is_expression or not _is_students(frame):
        return None
    tracer = _FrameTracer(frame, conditions)
    frame.f_trace = tracer  # Python 3.13 reports instructions only if this is set first
    frame.f_trace_opcodes = True
    return tracer


def _is_students(frame: FrameType) -> bool:
    """Whether the frame runs the student's code, as opposed to a library or the lab's given code."""
    label = label_of(frame.f_code.co_filename)
    if label.startswith(NOT_THEIRS):
        return False
    module, _, _ = PurePath(label).name.partition(".py")
    return not is_given(module)


def _is_in_apply(frame: FrameType) -> bool:
    while frame.f_back:
        if frame.f_code.co_name == "apply" and not _is_students(frame.f_back):
            return True
        frame = frame.f_back
    return False


class _FrameTracer:
    """Follows one call, instruction by instruction, because ``if done: return`` is a single line."""

    def __init__(self, frame: FrameType, conditions: list[Condition]) -> None:
        code = frame.f_code
        self._conditions = conditions
        self._positions = list(code.co_positions())
        self._statements = _if_statements("".join(linecache.getlines(code.co_filename)))
        self._testing: _Branch | None = None
        """The statement whose condition is being evaluated."""

    def __call__(self, frame: FrameType, event: str, _argument: Any) -> _FrameTracer:
        span = self._positions[frame.f_lasti // INSTRUCTION_BYTES]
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
        """If `position` is outside the current condition, that condition has been decided: record it."""
        statement = self._testing
        if statement and not _is_between(position, statement.head, statement.test):
            self._finish(frame, is_true=_is_between(position, statement.body[0], statement.body[-1]))

    def _finish(self, frame: FrameType, *, is_true: bool) -> None:
        if statement := self._testing:
            file = PurePath(label_of(frame.f_code.co_filename)).name
            text = ast.unparse(statement.test)
            self._conditions.append(
                Condition(file, statement.test.lineno, text, is_true, _is_in_apply(frame))
            )
        self._testing = None


def _is_between(position: Position, first: _Located, last: _Located) -> bool:
    start = (first.lineno, first.col_offset)
    end = (last.end_lineno or 0, last.end_col_offset or 0)
    return start <= position < end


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
