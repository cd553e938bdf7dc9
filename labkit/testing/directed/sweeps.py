"""``Sweep``: repeat a short run many times, with a fault at a different moment each time.

Many bugs need a late message, a restart or a long outage at one particular moment, which random faults rarely
hit. A lab divides a run of its protocol into phases, and a sweep tries each fault in each of them.

    sweep = Sweep([elect, replicate, fail_over], targets=["n1", "n2", "n3"], endings=[with_a_bare_majority])
    drive(program, system, sweep.late_messages().restarts().outages())

A sweep knows only what nodes send and save, so it fits every design. A phase must not require anything, and
must limit its waits, because an earlier fault may keep it from its goal.

To save runs, a sweep groups messages and steps into *kinds*. Messages of one kind have the same class, flags
and empty fields: a granted Vote and a refused Vote are one class, but two kinds. Steps of one kind receive
and send the same kinds of messages and save the same fields, as repeated heartbeats do. A step that saves is
of a new kind in each phase.

With the phases [elect, replicate] and the target n1, ``glitches()`` adds two cases. They have
``each=Each.STEP``, so there is a run for each kind of step:

    case 0: elect until n1's 1st (2nd, 3rd, ...) kind of step, cut n1 off, ending
    case 1: elect, replicate until n1's 1st (2nd, 3rd, ...) kind of step, cut n1 off, ending
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import permutations, product

from labkit.nodes.events import Row
from labkit.nodes.message import NodeId
from labkit.nodes.trace import DATA, ID, KIND, NODE, PEER, TIME
from labkit.runs.random_stream import Stream
from labkit.runs.runtime import Runtime
from labkit.support.state.text import brief
from labkit.testing.directed.driver import Driver
from labkit.testing.directed.series import Series
from labkit.testing.directed.sweep_runs import Case, Each, Ending, Phase, SweepRun
from labkit.testing.verdicts.trials import BUDGETS, trial

VARIANTS_MAX = 23
"""The most variants of a case to run. A run's number is its case's index times this, plus its variant."""

PAUSE_MS = 600_000
AFTER_PAUSE_MS = 250
LOST_LINK_CHANCE = 0.4
"""The probability that a combination adds a failing link to a case, instead of another case's fault."""

LATE_US = 10_000
"""A message that arrives after more than this is late."""
QUOTED_MESSAGES_MAX = 2
"""A failure quotes up to this many late messages. If there are more, it only names their classes."""


class SweepRunner:
    """The progress of a sweep through its cases.

    Only running a case shows how many variants it has, so each case reserves ``VARIANTS_MAX`` run numbers. If
    case 0 has three variants and case 1 has one:

        for number in runner.numbers(cases):  # 0, 1, 2 for case 0, and 23 for case 1
            runner.run(driver, number, cases, phases)  # run 2 finds that case 0 has no further variants
    """

    def __init__(self) -> None:
        self._finished_cases: set[int] = set()  # those with no variant left to run
        self._current_run: SweepRun | None = None

    def numbers(self, cases: Sequence[Case]) -> Iterator[int]:
        """Yield a number for each run. The grader runs them all; a small budget runs a random sample."""
        current = trial()
        is_grading = current.budget == "hidden"
        sampled_fraction = 1.0 if is_grading else BUDGETS[current.budget]
        batch_number = current.experiments  # differs for each sweep of a check
        random = Stream(current.seed, f"{current.check.name}/{batch_number}")
        self._finished_cases.clear()
        for case_index, case in enumerate(cases):
            # `each` is set if the case has variants, and `only` restricts it to one of them.
            tries_every_variant = case.each and case.only is None
            for variant in range(VARIANTS_MAX if tries_every_variant else 1):
                # Between two yields, ``run`` may find that the case has no further variants.
                if case_index not in self._finished_cases and random.chance(sampled_fraction):
                    yield case_index * VARIANTS_MAX + variant

    def run(self, driver: Driver, number: int, cases: Sequence[Case], phases: Sequence[Phase]) -> None:
        """Run the case and variant that `number` encodes (see ``VARIANTS_MAX``)."""
        case_index, variant = divmod(number, VARIANTS_MAX)
        case = cases[case_index]
        driver.random = Stream(seed=number, name="sweep")  # a case is the same under every seed
        sweep_run = SweepRun(driver, case, variant if case.only is None else case.only)
        self._current_run = sweep_run
        sweep_run.disturb(phases)  # runs the scenario up to the variant's moment, and injects the fault
        if not sweep_run.has_more_variants:
            self._finished_cases.add(case_index)
        case.ending(driver, case.target)  # asserts that the system still makes progress

    def first_fault_row(self, run: Runtime) -> int:
        """Return the index in the run's trace at which the case's first fault struck, or 0 if unknown."""
        if self._current_run is None or self._current_run.run is not run:
            return 0  # a replay without a clock, made while a failure is shrunk
        return self._current_run.fault_row or 0


def long_pause(driver: Driver) -> None:
    """A phase in which every node pauses for ten minutes, so that records with a time limit expire."""
    run = driver.run
    awake = [node_id for node_id in driver.members(None) if not run.is_paused(node_id)]
    for node_id in awake:
        run.pause(node_id)
    driver.wait(PAUSE_MS)
    for node_id in awake:
        run.resume(node_id)
    driver.wait(AFTER_PAUSE_MS)


@dataclass
class Sweep(Series):
    """A run in `phases`, and the cases in which to run it. The methods that add cases return a new sweep.

    `targets` are the nodes to disturb, as ``Driver.members`` accepts them. The first of the `endings` should
    reveal what the target has forgotten, and the last one whether the others can still work with it.
    `outage_ms` is long enough for many timeouts, and `glitch_ms` for a retransmission. The phases before
    `first_phase` only set the scene, as when another sweep covers them.
    """

    phases: Sequence[Phase]
    targets: Sequence[str]
    endings: Sequence[Ending]
    outage_ms: float = 1_500
    glitch_ms: float = 100
    first_phase: int = 0
    cases: tuple[Case, ...] = ()
    _runner: SweepRunner = field(default_factory=SweepRunner, init=False, repr=False, compare=False)

    # -- the cases ------------------------------------------------------------------------------

    def late_messages(self) -> Sweep:
        """After each phase, deliver late copies (duplicates) of the messages to a target, in both orders."""
        newest_first = self._cases_for(SweepRun.deliver_newest_first, self._amnesia_ending)
        oldest_first = self._cases_for(SweepRun.deliver_oldest_first, self._rejoin_ending)
        return self._with_cases([*newest_first, *oldest_first])

    def late_kinds(self) -> Sweep:
        """Like ``late_messages``, but with one class of message in each run, so that none masks another."""
        return self._with_cases(
            self._cases_for(SweepRun.deliver_newest_first, self._amnesia_ending, each=Each.CLASS)
        )

    def late_at_steps(self) -> Sweep:
        """Like ``late_messages``, but after each kind of step of the target."""
        return self._with_cases(
            self._cases_for(SweepRun.deliver_newest_first, self._amnesia_ending, each=Each.STEP)
        )

    def restarts(self, *, every_ending: bool = True) -> Sweep:
        """Restart a target after each kind of step, and before each save in it."""
        endings = self.endings if every_ending else self.endings[:1]
        cases = []
        for ending in endings:
            cases += self._cases_for(SweepRun.restart, ending, each=Each.CRASH_POINT)
        return self._with_cases(cases)

    def late_after_restarts(self) -> Sweep:
        """After each phase, restart a target and deliver late copies to it, and also the other way round."""
        restart_first = self._cases_for(SweepRun.restart_and_deliver, self._amnesia_ending)
        deliver_first = self._cases_for(SweepRun.deliver_and_restart, self._amnesia_ending)
        return self._with_cases([*restart_first, *deliver_first])

    def one_late_after_restarts(self) -> Sweep:
        """After each phase, restart a target and deliver one late copy to it, of each kind in turn."""
        return self._with_cases(
            self._cases_for(SweepRun.restart_and_deliver, self._amnesia_ending, each=Each.MESSAGE)
        )

    def glitches(self) -> Sweep:
        """Cut a target off briefly after each kind of step, so that what it has just sent is lost."""
        return self._with_cases(self._cases_for(self._glitch, self._rejoin_ending, each=Each.STEP))

    def held_links(self) -> Sweep:
        """Drop a link's messages for a phase. After the next one, deliver late copies to its receiver.

        The copies come from the run's trace, which also records the messages that were dropped.
        """
        cases = []
        for phase, link in product(self._swept_phases, permutations(self.targets, 2)):
            ending = self.endings[phase % len(self.endings)]
            _, receiver = link
            case = Case(SweepRun.deliver_oldest_first, receiver, self._next_phase(phase), ending)
            # The `lost` links drop all messages during the phases in `lost_in`.
            cases.append(replace(case, lost=(link,), lost_in=range(phase, phase + 1)))
        return self._with_cases(cases)

    def outages(self) -> Sweep:
        """Isolate a target after each phase, for many timeouts. The others go through the next phase."""
        cases = []
        for phase, target, ending in product(self._swept_phases, self.targets, self.endings):
            # The links fail during the next phase, and the fault then keeps them down for ``outage_ms``.
            case = Case(self._outage, target, self._next_phase(phase), ending)
            cases.append(replace(case, lost=self._links_of(target), lost_in=range(phase + 1, phase + 2)))
        return self._with_cases(cases)

    def combinations(self, count: int) -> Sweep:
        """Add `count` random cases with two faults: an existing case, after a failed link or other fault."""
        # The cases do not depend on the check's seed, so that the grader runs the same ones.
        random = Stream(seed=count, name="combinations")
        simple_cases = [case for case in self.cases if not case.lost]
        # Either one link fails, or all the links of one target do.
        link_sets: list[tuple[tuple[str, str], ...]] = [(link,) for link in permutations(self.targets, 2)]
        link_sets += [self._links_of(target) for target in self.targets]

        def with_earlier_fault(case: Case) -> Case:
            earlier_phase = max(0, case.phase - random.between(1, 2))
            case = replace(case, only=random.below(4))  # keep just one of the case's first four runs
            if random.chance(LOST_LINK_CHANCE):
                return replace(
                    case, lost=random.choice(link_sets), lost_in=range(earlier_phase, earlier_phase + 2)
                )
            earlier_case = replace(random.choice(simple_cases), phase=earlier_phase, only=random.below(3))
            return replace(case, first=earlier_case)

        after_first_phase = [case for case in simple_cases if case.phase > 0]
        return self._with_cases(with_earlier_fault(random.choice(after_first_phase)) for _ in range(count))

    @property
    def _amnesia_ending(self) -> Ending:
        """The ending that reveals what the target has forgotten."""
        return self.endings[0]

    @property
    def _rejoin_ending(self) -> Ending:
        """The ending that tests whether the other nodes can still work with the target."""
        return self.endings[-1]

    @property
    def _swept_phases(self) -> range:
        return range(self.first_phase, len(self.phases))

    def _cases_for(self, fault: Callable[[SweepRun], None], ending: Ending, each: str = "") -> list[Case]:
        """Return a case with this fault for each phase and each target."""
        places = product(self._swept_phases, self.targets)
        return [Case(fault, target, phase, ending, each) for phase, target in places]

    def _next_phase(self, phase: int) -> int:
        return min(phase + 1, len(self.phases) - 1)

    def _links_of(self, target: str) -> tuple[tuple[str, str], ...]:
        return tuple(link for link in permutations(self.targets, 2) if target in link)

    def _glitch(self, run: SweepRun) -> None:
        run.isolate(self._links_of(run.case.target), self.glitch_ms)

    def _outage(self, run: SweepRun) -> None:
        run.isolate(self._links_of(run.case.target), self.outage_ms)

    def _with_cases(self, cases: Iterable[Case]) -> Sweep:
        return replace(self, cases=(*self.cases, *cases))

    # -- running them ---------------------------------------------------------------------------

    def numbers(self) -> Iterator[int]:
        """Yield a number for each run. The grader runs them all; a small budget runs a random sample."""
        return self._runner.numbers(self.cases)

    def run(self, driver: Driver, number: int) -> None:
        """Execute one of the runs that ``numbers`` yields."""
        self._runner.run(driver, number, self.cases, self.phases)

    def context(self, run: Runtime) -> str:
        """Name the late messages and the restarts of a failed run, except those of its phases."""
        return describe_faults(run, start=self._runner.first_fault_row(run))


def describe_faults(run: Runtime, start: int) -> str:
    """Name the restarts and the late messages from row `start` on in a sentence, or return "" for none.

    A sweep adds it to a failure's message, as in "Before that, n2 restarted".
    """
    rows = run.trace.rows
    restarted = dict.fromkeys(row[NODE] for row in rows[start:] if _is_restart(row))
    late_by_message_id = {row[ID]: row for row in _late_deliveries(rows, start)}
    late = list(late_by_message_id.values())

    parts = [f"{' and '.join(restarted)} restarted"] if restarted else []
    if len(late) > QUOTED_MESSAGES_MAX:
        classes = ", ".join(sorted({type(row[DATA]).__name__ for row in late}))
        parts.append(f"{len(late)} messages arrived late ({classes})")
    else:
        parts += [f"{row[PEER]}'s {brief(row[DATA], limit=100)} reached {row[NODE]} late" for row in late]
    return f"Before that, {', and '.join(parts)}" if parts else ""


def _is_restart(row: Row) -> bool:
    return row[KIND] == "start" and row[ID] > 1  # the id of a start is the node's incarnation number


def _late_deliveries(rows: Sequence[Row], start: int) -> Iterator[Row]:
    """Yield the late or repeated deliveries from `start` on.

    If the run has no clock, a message is late if one that was sent after it on the same link arrived first.
    """
    send_times_us: dict[int, int | None] = {}
    newest_by_link: dict[tuple[NodeId, NodeId], int] = {}
    delivered_or_dropped: set[int] = set()
    for index, row in enumerate(rows):
        message_id = row[ID]
        if row[KIND] == "send":
            send_times_us[message_id] = row[TIME]
        elif row[KIND] == "drop":
            delivered_or_dropped.add(message_id)
        elif row[KIND] == "deliver":
            link = (row[PEER], row[NODE])
            newest_id = newest_by_link.get(link, 0)
            sent_us = send_times_us.get(message_id)
            is_overtaken = message_id < newest_id  # ids increase in the order of sending
            is_late = is_overtaken if sent_us is None else row[TIME] - sent_us > LATE_US
            if index >= start and (is_late or message_id in delivered_or_dropped):
                yield row
            newest_by_link[link] = max(newest_id, message_id)
            delivered_or_dropped.add(message_id)
