"""Declare a scenario, and the failures of a cluster that it is relevant to."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from labkit.testing import Verdict

# The names of the checks' invariants, by topic.
VOTES = ("one vote per term", "Election Safety: at most one leader per term")
MAJORITY = ("a leader has the votes of a majority", "Election Safety: at most one leader per term")
TERMS = (
    "a server adopts a higher term",
    "a server's term never decreases",
    "a request from an older term is rejected",
)
TIMEOUTS = ("a server waits a full election timeout",)
UP_TO_DATE = ("votes go only to candidates whose logs are up-to-date", "Leader Completeness")
LOGS = (
    "a candidate describes its log truthfully",
    "acknowledged entries are kept",
    "Log Matching",
    "Leader Append-Only and Log Matching",
    "State Machine Safety",
)
ACKNOWLEDGEMENTS = ("a follower acknowledges only entries that it holds",)
COMMITS = ("only committed entries are applied or announced",)
APPLIED = ("State Machine Safety", "entries are applied once and in order")
REPLIES = ("a reply carries the result of the client's own command",)
SESSIONS = (
    "exactly-once semantics",
    "all servers skip the same commands",
    "only duplicates and superseded commands are skipped",
)


@dataclass(frozen=True, eq=False)
class Scenario:
    """A test of one rule. `function` gets a new `Script` and, if there are `cases`, one of them."""

    milestone: int
    title: str
    source: str
    function: Callable[..., None]
    cases: Sequence[Any] = ()
    about: tuple[str, ...] = ()
    """The names of the invariants and checks that a cluster may fail if it breaks the rule."""
    liveness: bool = False
    """Whether breaking the rule can stall a cluster, or make it exceed a limit."""
    only_if_relevant: bool = False
    """Whether a cluster must have failed accordingly, because some designs work without obeying the rule."""
    relies_on: tuple[Scenario, ...] = ()
    """Simpler scenarios. If one of them fails too, it is reported instead."""
    cluster_size: int | None = None
    """If it is set, the scenario is relevant only to the failure of a cluster of this size."""

    def relevance(self, failure: Verdict) -> int:
        """Return 3 if the scenario is about the violated invariant, 2 for the check, 1 for a stall, or 0."""
        example = failure.counterexample
        if self.cluster_size:
            return 3 if example and len(example.setup.get("nodes", ())) == self.cluster_size else 0
        if example and example.rule in self.about:
            return 3
        if self.liveness and example and example.is_unsafe:
            return 0
        return 2 if failure.check.name in self.about else int(self.liveness)


def scenario(
    milestone: int, title: str, source: str, **options: Any
) -> Callable[[Callable[..., None]], Scenario]:
    """Make the decorated function a `Scenario`."""
    return partial(Scenario, milestone, title, source, **options)


def rule(*numbers: int) -> str:
    """Cite rules of the notes."""
    noun = "rule" if len(numbers) == 1 else "rules"
    return f"{noun} {' and '.join(map(str, numbers))} in notes/09_raft.md"


class Broken(Exception):
    """The server broke the scenario's rule or, if `rule_of` is given, that other scenario's."""

    def __init__(self, what: str, expected: str, rule_of: Scenario | None = None) -> None:
        self.what = what
        self.expected = expected
        self.rule_of = rule_of


class NotApplicable(Exception):
    """The server did not reach the situation that the scenario is about."""


def assume(condition: object) -> None:
    """End the scenario without a result unless the condition holds."""
    if not condition:
        raise NotApplicable
