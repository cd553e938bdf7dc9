"""Check a cluster's invariants, either on a complete trace or on events as they arrive."""

from collections.abc import Iterable, Iterator

from labkit.nodes.facts import RAISED, STORM, UNWRITTEN, FactBook, Violation
from labkit.nodes.handles import stops
from labkit.nodes.trace import Event
from labkit.runs.derived_facts import Derive

FAILURE_KINDS = {"error": RAISED, "unwritten": UNWRITTEN, "storm": STORM}
"""The failures that a node's log file can report, each with the name of the invariant that it violates.

- "error": a handler raised an exception.
- "unwritten": a handler reached an exercise that the student has not written.
- "storm": the node filled its log file.

The order matters. When ``merge`` combines the log files into a trace, it gives all three the event kind
"error", and stores the position in this dict (0, 1 or 2) in ``Event.id``.
"""


def check_invariants(
    trace: Iterable[Event], derive: Iterable[Derive] = ()
) -> tuple[FactBook, Violation | None]:
    """Check a trace's invariants. Return its facts and the first violation, if any.

    Nodes state facts themselves, and the `derive` functions extract more from events.
    """
    facts = FactBook()
    all_violations: list[Violation] = []
    for index, event in enumerate(trace):
        all_violations.extend(record_facts(facts, event, index, derive))

    first_violation = all_violations[0] if all_violations else None
    return facts, first_violation


def record_facts(facts: FactBook, event: Event, index: int, derive: Iterable[Derive]) -> Iterator[Violation]:
    """Add the event's facts to `facts`, and yield its violations. `index` is its position in the trace."""
    if event.kind == "error":
        invariant = list(FAILURE_KINDS.values())[event.id]
        yield Violation(invariant, event.data, index)

    new_facts = [event.data] if event.kind == "fact" else []
    for derive_facts in derive:
        new_facts.extend(derive_facts(event))

    for key, value in new_facts:
        violation = facts.state(key, value, event.node, index)
        if violation:
            yield violation


class InvariantMonitor:
    """Notices the first violation in a running cluster, without waiting for its logs to be merged."""

    def __init__(self, derive: tuple[Derive, ...]) -> None:
        self._derive = derive
        self.facts = FactBook()
        self.has_violation = False
        self.failure: Violation | None = None
        """The first violation that was noticed, unless it is an unwritten exercise."""
        self.unwritten_exercise = ""
        """The id of an exercise, if the first violation was that the student has not written it yet."""

    def observe(self, event: Event) -> None:
        """Record the event's facts, and notice the first violation of the run.

        The event's index is unknown until the logs are merged, so 0 is a placeholder.
        """
        new_violations = list(record_facts(self.facts, event, index=0, derive=self._derive))
        if not new_violations or self.has_violation:
            return

        first = new_violations[0]
        if first.exercise:
            self.unwritten_exercise = first.exercise
            stops.report(first.what)  # record which exercise stopped the run
        else:
            self.failure = first
        self.has_violation = True
