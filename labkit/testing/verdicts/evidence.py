"""The typed parts of a verdict: the causes of a failure, and the outcomes of the tests that ran."""

from __future__ import annotations

from enum import StrEnum, auto
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from labkit.runs.model_checker.search import Found


class Cause(StrEnum):
    """A reason, other than a violated property, why a check did not pass."""

    MALFORMED_RESULT = auto()  # the check cannot interpret a value from the program
    MISSING_FUNCTION = auto()
    CHECK_CRASHED = auto()
    NEVER_RETURNED = auto()  # the watchdog interrupted a call
    NOT_LOADED = auto()  # the code that the check needs failed to load
    # The following are found by ``inspector.Inspector``. All but the first two can accompany a pass.
    REDEFINED_CLASS = auto()
    SHARED_STATE = auto()
    CLASS_MISTAKE = auto()  # a name clash, or a method whose body never runs
    RANDOMNESS = auto()
    NONDETERMINISM = auto()  # another source of it, such as threads or hash()
    IGNORED_BREAKPOINT = auto()
    # Only the grader reports the following.
    OMISSION = auto()  # a statement that an answer needs was skipped
    TIME_LIMIT = auto()
    PROCESS_ENDED = auto()
    PARTLY_LOADED = auto()  # a cell or file failed to load, which may be unrelated to the failure


class EvidenceOutcome(StrEnum):
    """How one of a passing check's tests ended."""

    SEARCH_COMPLETE = auto()
    SEARCH_INCOMPLETE = auto()
    SEARCH_SKIPPED = auto()
    GOALS_MISSED = auto()
    NO_LONGER_FAILS = auto()  # a replayed counterexample now passes


class EvidenceItem(str):
    """An item of ``Trial.evidence`` that has an ``outcome``. The other items are plain strings."""

    outcome: EvidenceOutcome

    def __new__(cls, text: str, outcome: EvidenceOutcome) -> EvidenceItem:
        evidence = super().__new__(cls, text)
        evidence.outcome = outcome
        return evidence

    def __reduce__(self) -> tuple[type[EvidenceItem], tuple[str, EvidenceOutcome]]:
        return EvidenceItem, (str(self), self.outcome)


NO_LONGER_FAILS = EvidenceItem("this counterexample no longer fails", EvidenceOutcome.NO_LONGER_FAILS)


def searched(found: Found, about: str = "") -> EvidenceItem:
    """Return the evidence for a model checker's result. `about` describes the scenario."""
    outcome = EvidenceOutcome.SEARCH_COMPLETE if found.is_complete else EvidenceOutcome.SEARCH_INCOMPLETE
    return EvidenceItem(f"{about}: {found}" if about else str(found), outcome)


def search_skipped(reason: Exception) -> EvidenceItem:
    """Return the evidence for model checking that could not be done."""
    text = f"{type(reason).__name__}: {reason}" if isinstance(reason, KeyError | IndexError) else reason
    return EvidenceItem(f"model checking skipped: {text}", EvidenceOutcome.SEARCH_SKIPPED)
