"""Choose the few steps of a long simulation that explain its failure.

There is one ranking: the symptom, the other steps that the failure names, and then the highest scores from
``Suspicion``, which favours rare steps. If those are few, the steps that led to the symptom follow. A report
shows as much of the top as fits:

    all         every step of the run             often thousands
    ranked      the steps that a report lists     at most 25
    key_steps   those at the top of the report    about five

``python -m grading.authoring.excerpt_quality`` measures the effect of a change.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import chain

from labkit.reports.counterexample_summary import SHOWN
from labkit.reports.diagnosis.ranking.failure_site import FailureSite
from labkit.reports.diagnosis.ranking.operation_paths import may_matter
from labkit.reports.diagnosis.ranking.subjects import Subjects
from labkit.reports.diagnosis.ranking.suspicion import Suspicion
from labkit.reports.recording.run_step import RunStep, in_order, step_at_row
from labkit.runs.simulator.simulation import Simulation

EXCERPT_MAX = 25
KEY_STEPS_MAX = 5


class Excerpt:
    """The steps that a failure report shows, out of all `steps` of a run.

    If the failure is a message storm, `cycle` has the step numbers of its first round. A caller that
    knows more about the failure can name `required` steps, which rank first.
    """

    def __init__(
        self,
        run: Simulation,
        steps: Sequence[RunStep],
        subjects: Subjects,
        cycle: Sequence[int] = (),
        required: Sequence[RunStep] = (),
    ) -> None:
        failure = FailureSite(run, steps, subjects)
        self.failure = failure
        self.run_steps = steps
        self.subjects = subjects
        self.cycle = [steps[number - 1] for number in cycle]

        # Facts about the failure, for the modules that write the report
        self.servers = failure.servers
        self.operations = failure.operations
        self.invariant_violation = failure.invariant_violation
        self.is_safety_failure = failure.is_safety_failure
        self.has_stalled = not cycle and failure.has_stalled()

        first_steps = _unique([*required, *(self.cycle or failure.named_steps())])
        self.ranked = _with_lead_up(_with_likeliest_causes(first_steps, failure), first_steps)
        """The chosen steps, most relevant first."""
        self.headline_step = self.ranked[0]
        """The one step that the report points to."""
        self.key_steps = self.cycle or self.ranked[:KEY_STEPS_MAX]

    @property
    def steps(self) -> list[RunStep]:
        """The same steps as ``ranked``, in the order in which they ran."""
        return in_order(self.ranked)

    def add_key_steps(self, steps: Sequence[RunStep]) -> None:
        """Rank `steps` right after the headline step."""
        self.key_steps = _unique([self.headline_step, *steps, *self.key_steps])
        self.ranked = _unique([*self.key_steps, *self.ranked])[:EXCERPT_MAX]

    @cached_property
    def tick_counters(self) -> frozenset[str]:
        """The numeric attributes that periodic timers update, such as ``elapsed``. Reports list them last."""
        return frozenset(chain.from_iterable(step.changed for step in self.run_steps if step.is_tick))

    def step_at(self, row: int) -> RunStep:
        """Return the last step that began at or before index `row` of the trace."""
        return step_at_row(self.run_steps, row)


def _with_likeliest_causes(first_steps: Sequence[RunStep], failure: FailureSite) -> list[RunStep]:
    """Return `first_steps`, and then the steps with the highest scores, up to EXCERPT_MAX in all.

    Any room that is left goes to the submissions of the log entries that `first_steps` apply, and to the
    client's last and first step of each failing operation. Clients' steps have no score.
    """
    horizon, moves = failure.last_possible_cause(), set(failure.moves.steps)
    suspicion = Suspicion(
        failure.steps, failure.servers, failure.suspects(), failure.subjects, horizon, moves
    )
    queue = suspicion.queue()
    ranked = list(first_steps[:EXCERPT_MAX])
    while len(ranked) < EXCERPT_MAX and (best := queue.pop_best(ranked)):
        if _is_informative(best, ranked):
            ranked.append(_at_leader(best))
    submissions = [step.cause for step in first_steps if step.applied and step.cause]
    at_clients = [step for path in failure.client_paths.values() for step in (path[-1], path[0])]
    return _unique([*ranked, *submissions, *at_clients])[:EXCERPT_MAX]


def _with_lead_up(chosen: Sequence[RunStep], symptoms: Sequence[RunStep]) -> list[RunStep]:
    """Return `chosen`, and then steps that led to the `symptoms`, until there are enough for a diagram."""
    ranked = list(chosen)
    for step in _causal_past(symptoms):
        if len(ranked) >= SHOWN:
            break
        if step.is_first_boot or step.is_background or step in ranked:
            continue
        if may_matter(step) and _is_informative(step, ranked):
            ranked.append(step)
    return ranked


def _causal_past(last_steps: Sequence[RunStep]) -> Iterator[RunStep]:
    """Yield `last_steps`, and those that precede them in Lamport's happens-before order, nearest first."""
    reached, seen = list(last_steps), set(last_steps)
    for step in reached:
        yield step
        for earlier in step.cause, step.previous:
            if earlier and earlier not in seen:
                seen.add(earlier)
                reached.append(earlier)


def _is_informative(step: RunStep, chosen: Sequence[RunStep]) -> bool:
    """Skip timers that only update counters, and steps that repeat a chosen one on another replica."""
    return not step.is_tick and not any(step.is_replica_of(other) for other in chosen)


def _at_leader(step: RunStep) -> RunStep:
    """Prefer the leader's application of an entry, which has the reply, to a backup's later one."""
    submission = step.cause  # the step in which the leader submitted the entry to the replicated log
    consequences = submission.deliveries if submission else []
    return next(filter(step.is_replica_of, consequences), step)


def _unique(steps: Sequence[RunStep]) -> list[RunStep]:
    return list(dict.fromkeys(steps))
