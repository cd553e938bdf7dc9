"""The types that describe a check and its result, and the exceptions that end a check."""

from collections.abc import Callable, Mapping
from contextlib import ContextDecorator
from dataclasses import dataclass, field
from typing import Any, Literal

from labkit.nodes.handles.program import Program
from labkit.reports.counterexample import Counterexample
from labkit.support.state.text import cut_message
from labkit.testing.verdicts.evidence import Cause, EvidenceOutcome

Status = Literal["passed", "failed", "unwritten", "waits", "not exercised", "unknown"]
"""A check is "unwritten" if its own exercise has no answer, and "waits" if it needs another that has none.

It is "not exercised" if the situation that it tests never arose, and "unknown" if it could not decide.
"""


WHAT_MAX = 6_000
"""The middle of a longer failure message is left out. A message may quote a huge result of the program."""
CLUSTER_TEST_NAME = "on_real_processes"
"""The name of each ``ClusterTest``'s check, by which a saved counterexample refers to it."""


class CheckViolation(AssertionError):
    """Raised when a check fails, with the failure message `what` and an optional counterexample.

    `look_at` is a hint on where to look for the bug; it overrides the check's own. `rule` is the rule that
    was broken, if it is not the one in the check's title.
    """

    def __init__(
        self,
        what: str,
        counterexample: Counterexample | None = None,
        look_at: str = "",
        rule: Requirement | Check | None = None,
    ) -> None:
        if len(what) > WHAT_MAX:
            what = cut_message(what, WHAT_MAX // 2)
        super().__init__(what)
        self.what = what
        self.counterexample = counterexample
        self.look_at = look_at
        self.rule = rule

        # Details for the report, which the code that raises or catches the exception may add.
        self.about: tuple[Any, ...] = ()  # the nodes, operations and values involved
        self.safety = False  # whether a safety property failed, which must hold under any faults
        self.remarks: tuple[str, ...] = ()  # the parts of the message that only suggest a cause


@dataclass(frozen=True)
class Requirement(ContextDecorator):
    """A rule that a failure reports in place of its check's `title`, `look_at` and `source`.

    Pass it to ``expect`` as `rule`. As a ``with`` block or a decorator, it applies to each failure inside
    that names no rule of its own.
    """

    title: str
    look_at: str = ""
    source: str = ""

    def __enter__(self) -> Requirement:
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, CheckViolation) and error.rule is None:
            error.rule = self


class NotExercised(Exception):
    """The faults that the check needs never occurred, so the result is inconclusive."""


class Undecided(Exception):
    """A checker ran out of its budget before it reached a verdict."""


class NoLongerFails(Exception):
    """The replayed counterexample no longer fails."""


@dataclass(frozen=True, slots=True)
class Check:
    """A test of one property of an exercise ("9.1") or exercise group ("9.E"), created by ``checks``."""

    exercise: str
    title: str
    function: Callable[[Program], Any]
    points: float = 0
    source: str = ""  # where the property comes from, such as a section of a paper
    look_at: str = ""  # a hint at the likely bug
    not_shown: str = ""  # what a pass does not prove
    fixed_seed: bool = False  # whether the grader uses the notebook's seed instead of a secret one
    invariants: Mapping[str, Requirement] = field(default_factory=dict, compare=False)
    """By an invariant's name, the requirement to report if that invariant is violated."""
    order: Callable[[int], float] | None = field(default=None, compare=False)
    """Ranks each experiment (a batch of runs) by its number of nodes. The lowest rank runs first."""
    also_needs: tuple[str, ...] = ()  # later exercises that the skipped cases need

    @property
    def name(self) -> str:
        """The check function's name, which is stable and unique within a lab."""
        return self.function.__name__


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of a check. ``what`` says why it did not pass, and ``evidence`` lists the tests that ran.

    ``drawn`` is true if a passing check used its seed. Otherwise, a pass holds for every seed.
    """

    check: Check
    status: Status
    what: str = ""
    evidence: str = ""
    counterexample: Counterexample | None = None
    drawn: bool = False
    printed: tuple[tuple[str, tuple[str, ...]], ...] = field(default=(), compare=False)
    """The first few steps in which a handler printed output, each paired with the printed lines."""
    awaits: str = field(default="", compare=False)
    """The unwritten exercise that the check depends on, if the status is "waits"."""
    causes: Mapping[Cause, str] = field(default_factory=dict, compare=False)
    """The known causes of a failure, each with the part of ``what`` that describes it."""
    outcomes: frozenset[EvidenceOutcome] = field(default=frozenset(), compare=False)
    """The outcomes of the tests that ``evidence`` lists."""
    blame: str = field(default="", compare=False)
    """Advice that names the exercise or the line at fault. It replaces the check's own advice."""
    aside: str = field(default="", compare=False)
    """Sentences that follow the advice, about findings that may be unrelated to the failure."""
    skipped_for: frozenset[str] = field(default=frozenset(), compare=False)
    """The unwritten exercises for which a pass skipped cases. "" stands for a stub that names none."""
    skipped_searches: tuple[str, ...] = field(default=(), compare=False)
    """A sentence for each reason why a pass lacks a search of the model checker."""

    @property
    def added_advice(self) -> str:
        """The advice that comes from the learner's code, rather than from the check."""
        return f"{self.blame} {self.aside}".strip()

    @property
    def passed(self) -> bool:
        """Whether the check found no violation."""
        return self.status == "passed"

    @property
    def rejects(self) -> bool:
        """Whether the check found a violation, as opposed to a result that it could not interpret."""
        return self.status == "failed" and Cause.MALFORMED_RESULT not in self.causes
