"""The records of mutation testing: a small ``Change`` of a program, and the ``Mutant`` that results.

An oral check uses a mutant's ``MutationKind`` and ``Trigger`` to choose changes that are worth asking about.
"""

from dataclasses import dataclass
from enum import StrEnum, auto
from typing import NamedTuple

from grading.authoring.source_spans import SourceSpan


class MutationKind(StrEnum):
    """The mistake that a mutant imitates."""

    SAVE_REMOVED = auto()  # a save is a write to stable storage: a call of `storage.save`
    SAVE_DELAYED = auto()  # the save is moved after a send
    GUARD_DROPPED = auto()  # a condition is no longer tested
    COMPARISON_CHANGED = auto()
    STATEMENT_REMOVED = auto()  # a call, or an update of an object's state
    OTHER = auto()


class When(StrEnum):
    """The condition that a ``Trigger`` places on its statement or expression."""

    EXECUTED = auto()
    TRUE = auto()
    FALSE = auto()
    # The following are about the two operands of a comparison.
    EQUAL = auto()
    LESS = auto()  # for integers only
    GREATER = auto()


class Trigger(NamedTuple):
    """A condition that a run of the original program must meet for a mutant to behave differently.

    For the mutant that turns ``a > b`` into ``a >= b``, `span` covers ``a > b`` and `when` is EQUAL. A run in
    which the operands are never equal cannot reveal that mutant, so it need not be tried.
    """

    span: SourceSpan
    is_statement: bool
    when: When


NOWHERE = SourceSpan(0, 0, 0, 0)
NEVER = Trigger(NOWHERE, is_statement=True, when=When.EXECUTED)
"""Placeholders for callers that create a ``Mutant`` without a span or a trigger."""


class Change(NamedTuple):
    """A range of a solution, and the text that replaces it. Applying a change produces a ``Mutant``."""

    span: SourceSpan
    after: str
    kind: MutationKind
    trigger: Trigger


@dataclass(frozen=True, slots=True)
class Mutant:
    """A program in which the code `before`, at `span`, was replaced by `after`.

    `text` is the whole changed program. `function` names the changed function, such as "Server.on_start".
    """

    text: str
    line: int
    before: str
    after: str
    kind: MutationKind = MutationKind.OTHER
    function: str = ""
    span: SourceSpan = NOWHERE
    trigger: Trigger = NEVER
