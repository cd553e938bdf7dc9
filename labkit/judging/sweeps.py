"""``Sweep``: repeat a short run many times, with a fault at a different moment each time.

Many bugs need a late message, a restart or a long outage at one particular moment, which random faults rarely
hit. A lab divides a run of its protocol into *phases*, and a sweep tries each fault in each of them. After
the fault, an *ending* requires progress from the state that the run is in.

    sweep = Sweep([elect, replicate, fail_over], targets=["n1", "n2", "n3"], endings=[with_a_bare_majority])
    drive(program, system, sweep.late_messages().restarts().outages())

A sweep knows only what nodes send and save, so it fits every design. A phase must not require anything, and
must limit its waits, because an earlier fault may keep it from its goal.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, permutations, product

from labkit.judging.driver import Driver
from labkit.judging.series import Series
from labkit.judging.sweep_runs import Case, Ending, Phase, SweepRun, suspects
from labkit.judging.verdict import BUDGETS, trial
from labkit.runs.network import Stream
from labkit.runs.runtime import Runtime

KINDS_MAX = 23
"""A case is repeated for at most this many kinds of step or message. A prime divides them among shares."""
PAUSE_MS = 600_000


def long_pause(driver: Driver) -> None:
    """A phase in which every node pauses for ten minutes, so that records with a time limit expire."""
    run = driver.run
    awake = [id for id in driver.members(None) if not run.is_paused(id)]
    for id in awake:
        run.pause(id)
    driver.wait(PAUSE_MS)
    for id in awake:
        run.resume(id)
    driver.wait(250)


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
    _finished: set[int] = field(default_factory=set, init=False)
    _current: SweepRun | None = field(default=None, init=False)

    # -- the cases ------------------------------------------------------------------------------

    def late_messages(self) -> Sweep:
        """After each phase, deliver late copies of what a target has been sent so far, in both orders."""
        newest_first = self._everywhere(SweepRun.deliver_newest_first, self.endings[0])
        oldest_first = self._everywhere(SweepRun.deliver_oldest_first, self.endings[-1])
        return self._with([*newest_first, *oldest_first])

    def late_kinds(self) -> Sweep:
        """Like ``late_messages``, but with one class of message in each run, so that none masks another."""
        return self._with(self._everywhere(SweepRun.deliver_newest_first, self.endings[0], each="class"))

    def late_at_steps(self) -> Sweep:
        """Like ``late_messages``, but after each kind of step of the target."""
        return self._with(self._everywhere(SweepRun.deliver_newest_first, self.endings[0], each="step"))

    def restarts(self, *, every_ending: bool = True) -> Sweep:
        """Restart a target after each kind of step, and before each save in it."""
        endings = self.endings if every_ending else self.endings[:1]
        return self._with(chain(*(self._everywhere(SweepRun.restart, one, "crash point") for one in endings)))

    def late_after_restarts(self) -> Sweep:
        """After each phase, restart a target and deliver late copies to it, and also the other way round."""
        faults = SweepRun.restart_and_deliver, SweepRun.deliver_and_restart
        return self._with(chain(*(self._everywhere(fault, self.endings[0]) for fault in faults)))

    def one_late_after_restarts(self) -> Sweep:
        """After each phase, restart a target and deliver one late copy to it, of each kind in turn."""
        return self._with(self._everywhere(SweepRun.restart_and_deliver, self.endings[0], each="message"))

    def glitches(self) -> Sweep:
        """Cut a target off briefly after each kind of step, so that what it has just sent is lost."""
        return self._with(self._everywhere(self._glitch, self.endings[-1], each="step"))

    def held_links(self) -> Sweep:
        """Let nothing through one link for a phase, and deliver its messages in order after the next one."""
        cases = []
        for phase, link in product(self._swept, permutations(self.targets, 2)):
            ending = self.endings[phase % len(self.endings)]
            case = Case(SweepRun.deliver_oldest_first, link[1], self._after(phase), ending)
            cases.append(replace(case, lost=(link,), lost_in=range(phase, phase + 1)))
        return self._with(cases)

    def outages(self) -> Sweep:
        """Isolate a target after each phase, for many timeouts. The others go through the next phase."""
        cases = []
        for phase, target, ending in product(self._swept, self.targets, self.endings):
            case = Case(self._outage, target, self._after(phase), ending)
            cases.append(replace(case, lost=self._links_of(target), lost_in=range(phase + 1, phase + 2)))
        return self._with(cases)

    def combinations(self, count: int) -> Sweep:
        """Add `count` of the cases so far, each after another one's fault or with a link that fails."""
        random = Stream(count, "combinations")  # the same for every seed, so that the grader runs them too
        simple = [case for case in self.cases if not case.lost]
        links: list[tuple[tuple[str, str], ...]] = [(link,) for link in permutations(self.targets, 2)]
        links += map(self._links_of, self.targets)

        def variation(case: Case) -> Case:
            phase, case = max(0, case.phase - random.between(1, 2)), replace(case, only=random.below(4))
            if random.chance(0.4):
                return replace(case, lost=random.choice(links), lost_in=range(phase, phase + 2))
            return replace(case, first=replace(random.choice(simple), phase=phase, only=random.below(3)))

        later = [case for case in simple if case.phase]
        return self._with(variation(random.choice(later)) for _ in range(count))

    @property
    def _swept(self) -> range:
        return range(self.first_phase, len(self.phases))

    def _everywhere(self, fault: Callable[[SweepRun], None], ending: Ending, each: str = "") -> list[Case]:
        places = product(self._swept, self.targets)
        return [Case(fault, target, phase, ending, each) for phase, target in places]

    def _after(self, phase: int) -> int:
        return min(phase + 1, len(self.phases) - 1)

    def _links_of(self, target: str) -> tuple[tuple[str, str], ...]:
        return tuple(link for link in permutations(self.targets, 2) if target in link)

    def _glitch(self, run: SweepRun) -> None:
        run.isolate(self._links_of(run.case.target), self.glitch_ms)

    def _outage(self, run: SweepRun) -> None:
        run.isolate(self._links_of(run.case.target), self.outage_ms)

    def _with(self, cases: Iterable[Case]) -> Sweep:
        return replace(self, cases=(*self.cases, *cases))

    # -- running them ---------------------------------------------------------------------------

    def numbers(self) -> Iterator[int]:
        """Yield a number for each run. The grader runs them all; a small budget runs a random sample."""
        current = trial()
        share = 1.0 if current.budget == "hidden" else BUDGETS[current.budget]
        random = Stream(current.seed, f"{current.check.name}/{current.experiments}")
        self._finished.clear()
        for place, case in enumerate(self.cases):
            for kind in range(KINDS_MAX if case.each and case.only is None else 1):
                if place not in self._finished and random.chance(share):
                    yield place * KINDS_MAX + kind

    def run(self, driver: Driver, number: int) -> None:
        """Run the case with this number."""
        place, kind = divmod(number, KINDS_MAX)
        case = self.cases[place]
        driver.random = Stream(number, "sweep")  # a case is the same under every seed
        self._current = run = SweepRun(driver, case, kind if case.only is None else case.only)
        run.disturb(self.phases)
        if run.is_last_kind:
            self._finished.add(place)
        case.ending(driver, case.target)

    def context(self, run: Runtime) -> str:
        """Name the late messages and the restarts of a failed run, except those of its phases."""
        if self._current is None or self._current.run is not run:  # an untimed run, which shrinks a failure
            return suspects(run, 0)
        return suspects(run, self._current.fault_row or 0)
