"""Check safety invariants that are expressed as facts.

For example, a node asserts that the leader of term 5 is n3, or that the entry committed at index 7 is x.
Every runtime reports a violation as soon as any node asserts a different value for the same key.

>>> facts = FactBook()
>>> facts.state(("leader of term", 5), "n3", node="n3", at=10)
>>> facts.state(("leader of term", 5), "n1", node="n1", at=20).what
'leader of term 5 is n3 according to n3, but n1 according to n1'
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import words
from labkit.nodes.text.exception_text import NO_CLOCK, exercise_id_in_stub_error
from labkit.support.state.conflicts import Mark
from labkit.support.state.text import brief


@dataclass(frozen=True, slots=True)
class Violation:
    """An invariant violation: ``rule`` names the invariant, and ``what`` describes how it was violated.

    The other fields help a report to explain it:

    - ``at`` and ``earlier``: the indexes of the violation and of the contradicted fact in the run's trace.
    - ``about``: the nodes, operations and values involved. A ``Mark`` among them locates a conflicting value
      in a node's state, for highlighting.
    - ``safety``: whether the invariant must hold even if faults and operations are omitted from the run.
    - ``look_at``: advice on where to look for the bug.
    - ``stated``: the ``Requirement`` that a scenario's failed assertion named, if any.
    - ``remarks``: the parts of ``what`` that only suggest a cause. The sheet for an oral exam, which knows
      the cause, leaves them out.
    - ``exercise``: the unwritten exercise at which the run stopped, such as "5.1".
    - ``reads_clock``: whether a handler failed because it needs the time in a run that has no clock.
    """

    rule: str
    what: str
    at: int = 0
    earlier: int | None = field(default=None, compare=False, repr=False)
    about: tuple[Any, ...] = field(default=(), compare=False, repr=False)
    safety: bool = field(default=False, compare=False, repr=False)
    look_at: str = field(default="", compare=False, repr=False)
    stated: Any = field(default=None, compare=False, repr=False)
    remarks: tuple[str, ...] = field(default=(), compare=False, repr=False)
    exercise: str = field(default="", compare=False, repr=False)
    reads_clock: bool = field(default=False, compare=False, repr=False)

    def __post_init__(self) -> None:
        # An exception arrives from another process or a file as text. A reworded copy keeps the fields.
        if self.is_unwritten and not self.exercise:
            object.__setattr__(self, "exercise", exercise_id_in_stub_error(self.what))
        if NO_CLOCK in str(self.what):
            object.__setattr__(self, "reads_clock", True)

    @property
    def claim(self) -> str:
        """The first line of the message, without its remarks."""
        text = self.what
        for remark in self.remarks:
            text = text.replace(remark, "")
        return text.partition("\n")[0]

    @property
    def marks(self) -> tuple[Mark, ...]:
        """The values in the nodes' state that violate the invariant, as far as they are known."""
        return tuple(subject for subject in self.about if isinstance(subject, Mark))

    @property
    def is_unwritten(self) -> bool:
        """Whether the run ended because an exercise is not written yet."""
        return self.rule == UNWRITTEN


UNWRITTEN = "unwritten"
"""The ``rule`` of the violation that ends a run which reaches an unwritten exercise."""
RAISED = "a handler raised an exception"
"""The ``rule`` of the violation that an exception in a handler causes."""
STORM = "no message storm"
"""The ``rule`` of the violation that ends a run with too many events."""


class _FactAssertion(NamedTuple):
    """The `value` that a `node` asserted for a key, at the index `row` of the trace."""

    value: Any
    node: NodeId
    row: int


class FactBook:
    """All facts asserted so far, each with the node and trace index of its first assertion."""

    __slots__ = ("_first_assertions",)

    def __init__(self) -> None:
        # The fields of `_FactAssertion` in plain tuples, which are faster to create.
        self._first_assertions: dict[Any, tuple[Any, NodeId, int]] = {}

    def state(self, key: Any, value: Any, node: NodeId, at: int) -> Violation | None:
        """Record that `node` asserts `key` = `value`. Return a violation if the key has another value."""
        first = self._first_assertions.setdefault(key, (value, node, at))
        first_value = first[0]
        if first_value is value or first_value == value:
            return None
        return _conflict(key, _FactAssertion(*first), _FactAssertion(value, node, at))

    def value(self, key: Any) -> Any:
        """Return the value asserted for `key`, or None."""
        first = self._first_assertions.get(key)
        return None if first is None else first[0]

    def items(self) -> list[tuple[Any, Any]]:
        """Return all facts as (key, value) pairs, in the order in which they were first asserted."""
        return [(key, value) for key, (value, _, _) in self._first_assertions.items()]

    def __len__(self) -> int:
        return len(self._first_assertions)


def _conflict(key: Any, first: _FactAssertion, second: _FactAssertion) -> Violation:
    """Return the violation for two different values of one key."""
    rule, subject = _rule_and_subject(key)
    old = _show(first.value)
    new = _show(second.value)
    if first.node == second.node:
        description = f"{subject} is first {old} and then {new}, according to {second.node}"
    else:
        description = f"{subject} is {old} according to {first.node}, but {new} according to {second.node}"
    marks = (_mark(key, first), _mark(key, second))
    return Violation(rule, description, at=second.row, earlier=first.row, about=marks)


def _mark(key: Any, assertion: _FactAssertion) -> Mark:
    """Return the mark with which a report highlights the asserted value in the node's state."""
    parts = key if isinstance(key, tuple) and key else (key,)
    _, subject = _rule_and_subject(key)
    claim = f"{subject} is {brief(assertion.value)} according to {assertion.node}"
    return Mark(assertion.node, key=parts[-1], row=assertion.row, claim=claim, fact=str(parts[0]))


def _rule_and_subject(key: Any) -> tuple[str, str]:
    """Return the invariant's name and a readable form of the key, for a violation message.

    The key ("leader of term", 5) gives "there is one leader of term" and "leader of term 5".
    """
    if isinstance(key, tuple) and key and isinstance(key[0], str):
        about = " ".join(str(part) for part in key[1:])
        return f"there is one {key[0]}", f"{key[0]} {about}".strip()
    return f"there is one {key}", str(key)


def _show(value: Any) -> str:
    return value if isinstance(value, str) else words(value)
