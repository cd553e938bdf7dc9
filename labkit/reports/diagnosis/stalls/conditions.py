"""Record which way the student's ``if`` statements go in a few steps of a run.

A report uses this to show why a server keeps ignoring a message. ``testing.seeded_runs.timed_report`` repeats
the run:

    traced = ConditionTracingProgram(program, numbers=[40])
    ...  # run the simulation again, with `traced` as its program
    traced.conditions[40]  # [Condition("locks.py", 18, "key not in self.locks", is_true=False, ...)]

The tracer is a ``sys.settrace`` hook, so it works only for nodes in the current process.

Python does not tell a tracer a condition's value, and evaluating it again could have side effects. So the
tracer watches where execution goes next:

    if key in self.locks:    # instructions here evaluate the condition
        return               # if the next one is here, it was true
    self.locks[key] = owner  # if the next one is anywhere else, it was false

It follows bytecode instructions instead of lines, because ``if done: return`` is a single line.
"""

import ast
import linecache
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from pathlib import PurePath
from types import FrameType
from typing import Any, NamedTuple

from labkit.nodes.events import Effect
from labkit.nodes.handles.program import Program
from labkit.nodes.inspection.tracebacks import NON_LEARNER_PREFIXES, is_given
from labkit.nodes.message import NodeId
from labkit.support.interpreter.source_files import label_of

HANDLER_METHODS = ("start", "deliver", "fire", "invoke")

INSTRUCTION_BYTES = 2
_SyntaxNode = ast.stmt | ast.expr | ast.pattern
Position = tuple[int, int]
"""A line and a column."""
Span = tuple[int | None, ...]
"""The source of an instruction, as in ``co_positions``: line, end line, column and end column."""


class ConditionTracingProgram:
    """Wraps a program to trace the steps in `numbers`, which count from 1.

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
        """Return the object through which a runtime calls a node's handlers, wrapped to count the calls."""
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
        sys.settrace(partial(trace_call, self.conditions[self._step_count]))
        try:
            return handler(*arguments)
        finally:
            sys.settrace(previous)


class _TracedHandle:
    """Passes a node's handler calls through ``ConditionTracingProgram.step``, and others to its handle."""

    def __init__(self, handle: Any, program: ConditionTracingProgram) -> None:
        self._handle = handle
        self._program = program

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._handle, name)
        return partial(self._program.step, attribute) if name in HANDLER_METHODS else attribute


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
    """An ``if`` or a guarded ``case``, which runs `body` if `test` is true."""

    start: _SyntaxNode
    """The node that begins where the branch does: the ``if`` statement, or the pattern of the ``case``."""
    test: ast.expr
    body: Sequence[ast.stmt]

    def header_contains(self, position: Position) -> bool:
        return _is_between(position, self.start, self.test)

    def body_contains(self, position: Position) -> bool:
        return _is_between(position, self.body[0], self.body[-1])


def trace_call(
    conditions: list[Condition], frame: FrameType, _event: str, _argument: object
) -> _FrameTracer | None:
    """The function for ``sys.settrace``: return a tracer for a call of the student's code."""
    is_expression = frame.f_code.co_name.startswith("<")  # a lambda or a comprehension has no statements
    if is_expression or not _is_student_code(frame):
        return None
    tracer = _FrameTracer(frame, conditions)
    frame.f_trace = tracer  # Python reports instructions only if this is set first
    frame.f_trace_opcodes = True
    return tracer


class _FrameTracer:
    """Follows one function call, and appends the conditions that it evaluates to `conditions`."""

    def __init__(self, frame: FrameType, conditions: list[Condition]) -> None:
        code = frame.f_code
        self._conditions = conditions
        self._instruction_spans = list(code.co_positions())
        self._branches = _branches_by_span("".join(linecache.getlines(code.co_filename)))
        self._current_branch: _Branch | None = None
        """The branch whose condition is being evaluated, if any."""

    def __call__(self, frame: FrameType, event: str, _argument: Any) -> _FrameTracer:
        if event == "exception":
            self._current_branch = None  # a condition that raises is neither true nor false
        elif event == "return":
            self._on_return(frame)
        else:
            self._on_instruction(frame)
        return self

    def _on_instruction(self, frame: FrameType) -> None:
        span = self._instruction_spans[frame.f_lasti // INSTRUCTION_BYTES]
        line, _, column, _ = span
        if line is None or column is None:
            return

        position = (line, column)
        branch = self._current_branch
        if branch and not branch.header_contains(position):  # execution has left the condition
            self._record(frame, branch, is_true=branch.body_contains(position))
            self._current_branch = None
        if span in self._branches:  # execution is inside a condition
            self._current_branch = self._branches[span]

    def _on_return(self, frame: FrameType) -> None:
        """If the function ends straight after a condition, it skipped the body: the condition was false."""
        if self._current_branch:
            self._record(frame, self._current_branch, is_true=False)
            self._current_branch = None

    def _record(self, frame: FrameType, branch: _Branch, *, is_true: bool) -> None:
        file = PurePath(label_of(frame.f_code.co_filename)).name
        text = ast.unparse(branch.test)
        self._conditions.append(Condition(file, branch.test.lineno, text, is_true, _is_in_apply(frame)))


def _is_student_code(frame: FrameType) -> bool:
    """Whether the frame runs the student's code, as opposed to a library or code that the lab supplies."""
    label = label_of(frame.f_code.co_filename)
    is_library = label.startswith(NON_LEARNER_PREFIXES)
    if is_library:
        return False
    module, _, _ = PurePath(label).name.partition(".py")
    return not is_given(module)


def _is_in_apply(frame: FrameType) -> bool:
    """Whether the call stack has a function named ``apply`` whose caller is not the student's code."""
    while frame.f_back:
        if frame.f_code.co_name == "apply" and not _is_student_code(frame.f_back):
            return True
        frame = frame.f_back
    return False


def _is_between(position: Position, first: _SyntaxNode, last: _SyntaxNode) -> bool:
    start = (first.lineno, first.col_offset)
    end = (last.end_lineno or 0, last.end_col_offset or 0)
    return start <= position < end


@lru_cache(maxsize=16)
def _branches_by_span(source: str) -> dict[Span, _Branch]:
    """Map the span of each expression in a condition to its branch.

    If `source` was edited after it was compiled, the spans no longer match those of the instructions.
    """
    try:
        tree = ast.parse(source)
    except SyntaxError:
        return {}
    branches: dict[Span, _Branch] = {}
    for node in ast.walk(tree):
        branch = _as_branch(node)
        if branch and not _has_untraceable_body(branch) and not _only_tests_class(branch.test):
            branches.update(dict.fromkeys(_spans(branch.test), branch))
    return branches


def _as_branch(node: ast.AST) -> _Branch | None:
    if isinstance(node, ast.If):
        return _Branch(node, node.test, node.body)
    if isinstance(node, ast.match_case) and node.guard:
        return _Branch(node.pattern, node.guard, node.body)
    return None


def _only_tests_class(test: ast.expr) -> bool:
    """Whether a condition only dispatches on a class, which the report shows with the message anyway."""
    match test:
        case ast.UnaryOp(ast.Not(), operand):
            return _only_tests_class(operand)
        case ast.BoolOp(_, operands):
            return all(map(_only_tests_class, operands))
        case ast.Call(ast.Name("isinstance"), [subject, _]) | ast.Compare(
            ast.Call(ast.Name("type"), [subject]) | ast.Attribute(subject, "__class__")
        ):
            return not ast.unparse(subject).startswith("self.")  # the node's state may be the cause
    return False


def _has_untraceable_body(branch: _Branch) -> bool:
    """Python may merge the body of ``if done: continue`` into the test, whose outcome is then invisible."""
    first = branch.body[0]
    is_constant = isinstance(first, ast.Expr) and isinstance(first.value, ast.Constant)
    is_empty = is_constant or isinstance(first, ast.Pass | ast.Continue | ast.Break)
    return is_empty and first.lineno == branch.test.end_lineno


def _spans(test: ast.expr) -> list[Span]:
    parts = [part for part in ast.walk(test) if isinstance(part, ast.expr)]
    return [(part.lineno, part.end_lineno, part.col_offset, part.end_col_offset) for part in parts]
