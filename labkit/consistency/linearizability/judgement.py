"""The result types of all consistency checkers: a verdict, and a counterexample for a violation.

Every checker returns a `Judgement`. For a violation, it holds a `Contradiction`, which prints as a sentence
and a timeline such as this one:

    a  |- write(1) |
    b                |- read() = 0 |   <-- cannot be ordered

Figures use the ``core``, ``possible``, ``order`` and ``stuck`` attributes of a `Contradiction`.
"""

from collections.abc import Callable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from functools import cache, wraps
from typing import Any, Literal, cast

from labkit.consistency.linearizability.stalled import stalled_operation
from labkit.nodes.history import History, Operation, judges_first_steps
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.interpreter.signatures import signature

MAX_VALUE_LENGTH = 40  # the maximum length, in characters, of a value in a message or timeline
MAX_LISTED = 12  # the maximum number of operations to list in a message
EVENT_SPACING = 2  # the minimum number of columns between two events in a timeline
_NEVER_ENDS = (
    "no verdict, because an operation never ended in a run without faults: {}. "
    "Look for a request that gets no reply. If it is only slow, raise until_ms"
)


on_history_check: ContextVar[Callable[[], None]] = ContextVar("on_history_check", default=lambda: None)
"""Tells the running check that a checker has accepted a history, which may have been empty."""


def shortened(value: Any) -> str:
    """Return ``repr(value)``, with the middle elided if it is long."""
    text = repr(value)
    half = (MAX_VALUE_LENGTH - len("...")) // 2
    return text if len(text) <= MAX_VALUE_LENGTH else f"{text[:half]}...{text[-half:]}"


def described(operation: Operation) -> str:
    """Format an operation as a call and its result: ``read() = 3``, ``cas(1, 2) = False``."""
    arguments = () if operation.value is None else (operation.value,)
    if operation.f == "cas":
        arguments = operation.value
    call = f"{operation.f}({', '.join(map(shortened, arguments))})"

    has_nothing_to_return = operation.result is None and arguments  # as for write(3), unlike read() = None
    if operation.outcome != "ok" or has_nothing_to_return:
        return call
    return f"{call} = {shortened(operation.result)}"


class LazyOperations(Sequence[Operation]):
    """A lazy sequence of operations, computed on first access."""

    def __init__(self, find: Callable[[], Sequence[Operation]]) -> None:
        self._operations = cache(find)

    def __getitem__(self, index: Any) -> Any:
        return self._operations()[index]

    def __len__(self) -> int:
        return len(self._operations())


@dataclass(frozen=True, slots=True)
class Contradiction:
    """A counterexample that shows why a history has no legal order.

    - ``sentence`` summarizes the violation, and ``key`` is the key on which it occurred.
    - ``core`` holds operations that cannot be ordered, whatever the others did. After shrinking, each of them
      is necessary.
    - ``possible`` holds other writes whose values the core observed. They are shown without a response,
      because the violation does not depend on when they took effect.
    - ``order`` is the longest legal order of the core, ``stuck`` is the operation that cannot come next, and
      ``states`` lists the object's possible values at that point.
    - ``judged`` is the number of operations that were checked.
    """

    sentence: str
    core: Sequence[Operation] = ()
    possible: Sequence[Operation] = ()
    order: Sequence[Operation] = ()
    stuck: Operation | None = None
    states: Sequence[Any] = ()
    key: Any = None
    judged: int = 0
    remark: str = ""
    """A clause such as "; in the minimal counterexample, the value would be 1", which may end `sentence`.

    It is true of `core` but not of the whole run, so a caller that describes the run can remove it.
    """

    @property
    def others(self) -> int:
        """The number of checked operations that are neither in the core nor observed by it."""
        return max(0, self.judged - len(self.core) - len(self.possible))

    @property
    def shown(self) -> list[Operation]:
        """The operations to print. For a long counterexample, these are the ones that return last."""
        # `stuck` sorts last, so that it is never cut off.
        core = sorted(self.core, key=lambda op: (op is self.stuck, op.returned or 0))
        is_long = len(core) > MAX_LISTED or len(self.possible) > MAX_LISTED
        return core[-MAX_LISTED:] if is_long else [*core, *self.possible]

    def __str__(self) -> str:
        lines = [self.sentence]
        shown = self.shown
        if shown:
            lines += ["", timeline(shown, self.stuck), ""]
        if any(op in self.possible for op in shown):
            lines.append("A write may be drawn without its response: the violation does not depend on it.")

        omitted = len(self.core) + len(self.possible) - len(shown)
        if omitted:
            lines.append(f"Not shown: {counted(omitted, 'other operation')} of the counterexample.")
        if self.stuck is not None and self.states and len(self.order) <= MAX_LISTED:
            before = ", then ".join(map(_with_process, self.order)) or "(empty)"
            lines.append(f"longest valid order: {before}")
            lines.append(f"cannot come next: {_with_process(self.stuck)}")
        if self.others:
            lines.append(f"Not shown: {counted(self.others, 'operation')} outside the counterexample.")
        return "\n".join(lines)


@dataclass(frozen=True, slots=True)
class Judgement:
    """A checker's result. It is truthy only if the verdict is "ok": "unknown" is never a pass.

    ``nodes`` counts the search steps, a cost that is the same on every machine. ``witness`` is a legal order
    of the history, if the checker produces one.
    """

    verdict: Literal["ok", "violation", "unknown"]
    reason: str
    violation: Contradiction | None = None
    witness: Sequence[Operation] | None = field(default=None, repr=False, compare=False)
    nodes: int = 0
    remark: str = field(default="", repr=False, compare=False)  # a clause that qualifies a pass
    checked: int | None = field(default=None, repr=False, compare=False)  # the operations that a pass counts

    def __bool__(self) -> bool:
        return self.verdict == "ok"

    def __str__(self) -> str:
        return self.reason + self.remark if self.violation is None else str(self.violation)

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(str(self))


def require_instance(model: object) -> None:
    """Reject a model's class in place of the model. A class with static methods needs no instance."""
    if isinstance(model, type) and hasattr(model, "apply") and "self" in signature(model.apply).parameters:
        raise TypeError(f"pass {model.__name__}(), with parentheses, and not the class itself")


def nothing_to_check(history: History) -> Judgement:
    """Return the result for a history in which no operation succeeded."""
    reason = f"no operation succeeded ({len(history)} invoked), so there is nothing to check"
    return Judgement("unknown", reason)


def needs_complete_run[Checker: Callable[..., Judgement]](checker: Checker) -> Checker:
    """Decorate a checker to accept a run or a cluster too, and never to pass one that stopped early.

    A violation in such a history still counts, unless the run stopped at an unwritten exercise.

    Outside ``judging_first_steps``, a history without a successful operation has no verdict either. Nor has a
    run without faults in which an operation never ends.
    """

    @wraps(checker)
    def guarded(history: Any, *args: Any, **kwargs: Any) -> Judgement:
        for model in (*args, *kwargs.values()):
            require_instance(model)
        violation = getattr(history, "violation", None)
        run, history = history, getattr(history, "history", history)
        if exercise := getattr(history, "unwritten", ""):
            return Judgement("unknown", f"no verdict: exercise {exercise} is not written, so the run stopped")
        judgement = checker(history, *args, **kwargs)
        stopped = violation.what if violation else getattr(history, "stopped", "")
        if judgement and stopped:
            return Judgement("unknown", f"no verdict, because the run stopped early: {stopped}")
        if not judgement or not isinstance(history, History):
            return judgement
        outcomes = [operation.outcome for operation in history]
        on_history_check.get()()
        if "ok" not in outcomes:
            return judgement if judges_first_steps.get() else nothing_to_check(history)
        if not judges_first_steps.get() and (stalled := stalled_operation(run, history)):
            return Judgement("unknown", _NEVER_ENDS.format(stalled.short_form()))
        if unfinished := outcomes.count("info"):
            remark = f"; of {len(outcomes):,} invoked, {unfinished:,} never completed"
            if judgement.checked is not None and (omitted := len(outcomes) - judgement.checked):
                remark += f", and the check omits {omitted:,} that had no effect"
            return replace(judgement, remark=remark)
        return judgement

    return cast(Checker, guarded)


def timeline(operations: Sequence[Operation], stuck: Operation | None = None) -> str:
    """Draw one bar per operation, from invocation to response. A bar ending in ``>`` has no response."""
    shown = sorted(operations, key=lambda operation: operation.invoked)
    columns = _columns(shown)
    name_width = max((len(str(operation.process)) for operation in shown), default=0)
    end = max(columns.values(), default=0) + EVENT_SPACING
    return "\n".join(_bar(operation, columns, end, name_width, stuck) for operation in shown)


def _columns(operations: Sequence[Operation]) -> dict[int, int]:
    """Map each event's position in the history to a text column, so that every label fits inside its bar."""
    invocations = {operation.invoked: operation for operation in operations}
    responses = {op.returned: op for op in operations if op.returned is not None}
    columns: dict[int, int] = {}
    column = 0
    for event in sorted([*invocations, *responses]):
        if event in responses:
            operation = responses[event]
            column = max(column, columns[operation.invoked] + len(_bar_label(operation)))
        columns[event] = column
        column += EVENT_SPACING
    return columns


def _bar_label(operation: Operation) -> str:
    return f"|- {described(operation)} "


def _bar(
    operation: Operation, columns: dict[int, int], end: int, name_width: int, stuck: Operation | None
) -> str:
    """Draw one line of the timeline. The bar of an operation without a response extends to column `end`."""
    start = columns[operation.invoked]
    label = _bar_label(operation)
    if operation.returned is None:
        bar = f"{label}-".ljust(end - start, "-") + ">"
    else:
        bar = label.ljust(columns[operation.returned] - start, "-") + "|"

    name = str(operation.process).ljust(name_width)
    indent = " " * start
    mark = "   <-- cannot be ordered" if operation is stuck else ""
    return f"{name}  {indent}{bar}{mark}"


def _with_process(operation: Operation) -> str:
    return f"{described(operation)} by {operation.process}"
