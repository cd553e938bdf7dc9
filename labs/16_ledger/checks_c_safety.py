"""Public checks for part 16.F: accountable safety and liveness of a network of validators."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import combinations
from typing import Any

from checks_c_casper import CASPER, link_text, offence, slashed_by
from given_c_casper import EPOCH_MS, STAKES, Checkpoint, Vote, is_descendant

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    Violation,
    Walk,
    checks,
    expect,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Program, Runtime

THEOREM_1 = "Buterin & Griffith 2017, theorem 1"
EVERYONE = tuple(STAKES)
LINK = Link(delay_ms=(20, 200), duplication=0.05)
CASPER_INVARIANTS = {
    "an honest validator is never slashable": Requirement("an honest validator is never slashable"),
    "there is one justified checkpoint at height": Requirement(
        "at most one checkpoint is justified at each height"
    ),
    "there is one finalized checkpoint at height": Requirement("no conflicting checkpoints are finalized"),
}


def validators(byzantine: Sequence[str], honest: str = "Validator", work: Sequence[Any] = ()) -> System:
    """Return the five validators and a proposer."""
    roles = {name: "EquivocatingValidator" if name in byzantine else honest for name in STAKES}
    return System.of(roles, client="Proposer", workload={"c1": work})


def published_votes(run: Runtime) -> list[Vote]:
    """Return the distinct votes that were sent."""
    return list(dict.fromkeys(e.data for e in run.trace.of_kind("send") if isinstance(e.data, Vote)))


def honest_ones(run: Runtime) -> list[str]:
    """Return the validators that follow the protocol."""
    return [name for name, role in run.system.nodes if role != "EquivocatingValidator"]


def no_honest_offence(run: Runtime) -> Violation | None:
    """Judge a run: no honest validator may have violated a slashing condition."""
    votes = published_votes(run)
    for name in honest_ones(run):
        for one, other in combinations([vote for vote in votes if vote.validator == name], 2):
            if kind := offence(one, other):
                what = f"{name} signed {link_text(one)} and {link_text(other)}, which is {kind}"
                return Violation("an honest validator is never slashable", what)
    return None


def propose(run: Simulation, recipients: Iterable[str], *paths: str) -> None:
    """Propose these checkpoints to the recipients, one per epoch."""
    for path in paths:
        run.invoke("c1", "propose", tuple(recipients), path)
        run.run(run.now_ms + EPOCH_MS)


def fork(run: Simulation, first: Sequence[str], second: Sequence[str], *, crashes: bool = False) -> str:
    """Try to finalize one branch with each group, by double or surround votes. Return the last checkpoint."""
    draw = seeded_random(run.seed)
    trunk = "a" * draw.randrange(2)
    propose(run, EVERYONE, *trunk)
    branches = [(first, trunk + "a"), (second, trunk + draw.choice(("b", "bbb")))]
    draw.shuffle(branches)
    for group, path in branches:
        propose(run, group, path, path + path[-1])
        for name in honest_ones(run) if crashes else ():
            if draw.random() < 0.5:
                run.crash(name)
                run.restart(name)
    return trunk + "bbbb"


def finalized(run: Simulation, names: Iterable[str]) -> list[Checkpoint]:
    """Return the checkpoints that any of these validators has finalized, lowest first."""
    found = {checkpoint for name in names for checkpoint in run.observe(name)["finalized"]}
    return sorted(found, key=lambda checkpoint: (checkpoint.height, checkpoint.path))


def attack_with_a_minority(program: Program, byzantine: Sequence[str], runs: int) -> None:
    """Offer both branches to overlapping groups of validators. Their invariants must hold."""

    def play(run: Simulation) -> None:
        draw, honest = seeded_random(run.seed, "groups"), honest_ones(run)
        half = draw.sample(honest, 2)
        groups = draw.choice(((honest, honest), (half, [name for name in honest if name not in half])))
        fork(run, [*groups[0], *byzantine], [*groups[1], *byzantine], crashes=True)

    scenarios(program, validators(byzantine), play, runs=runs, link=LINK, judge=no_honest_offence)


@checks(
    "16.F",
    "with less than a third of the stake Byzantine, no conflicting checkpoints are finalized",
    points=3,
    source=THEOREM_1,
    invariants=CASPER_INVARIANTS,
)
def safe_below_a_third(program: Program) -> None:
    for byzantine in (("v2",), ("v4", "v5")):
        attack_with_a_minority(program, byzantine, runs=12)


@checks("16.F", "safety does not depend on timing", points=2, source=THEOREM_1, invariants=CASPER_INVARIANTS)
def safe_in_any_order(program: Program) -> None:
    work = [("propose", EVERYONE, path) for path in ("a", "b", "aa", "bbb")]
    limits = Walk(steps_max=120, restarts=3, cuts=1, duplicates=True)
    walks(program, validators(("v2",), work=work), count=30, limits=limits, judge=no_honest_offence)


def attack_with_a_third(
    program: Program, byzantine: Sequence[str], first: Sequence[str], second: Sequence[str], runs: int
) -> None:
    """Finalize two conflicting checkpoints, and check who is held accountable."""

    def play(run: Simulation) -> None:
        last = fork(run, [*first, *byzantine], [*second, *byzantine])
        propose(run, EVERYONE, last + "b")  # honest validators may change branches without an offence
        pairs = combinations(finalized(run, honest_ones(run)), 2)
        expect(
            any(not is_descendant(higher, lower) for lower, higher in pairs),
            "two thirds of the stake voted for two consecutive links on each branch, "
            "but the honest validators did not finalize both branches",
            look_at="exercises 16.8 and 16.9",
            rule=Requirement("two consecutive supermajority links finalize a checkpoint"),
        )
        accused = slashed_by(program, published_votes(run))
        expect(
            accused <= set(byzantine),
            f"honest validators are slashable: {sorted(accused - {*byzantine})}",
            rule=Requirement("an honest validator is never slashable"),
        )
        stake, total = sum(STAKES[name] for name in accused), sum(STAKES.values())
        expect(3 * stake >= total, f"finality was violated, but only {stake} of {total} stake is slashable")

    scenarios(program, validators(byzantine, "UnmonitoredValidator"), play, runs=runs, link=LINK)


@checks(
    "16.F",
    "if conflicting checkpoints are finalized, a third of the stake is slashable",
    points=4,
    source=THEOREM_1,
    invariants=CASPER_INVARIANTS,
)
def accountable_from_a_third(program: Program) -> None:
    attack_with_a_third(program, ("v1",), ("v2", "v4"), ("v3", "v5"), runs=8)
    attack_with_a_third(program, ("v2", "v4"), ("v1",), ("v3", "v5"), runs=8)


@checks(
    "16.F",
    "finality resumes after a partition and a crash",
    points=2,
    source=CASPER,
    invariants=CASPER_INVARIANTS,
)
def finality_resumes(program: Program) -> None:
    def play(run: Simulation) -> None:
        names = seeded_random(run.seed).sample(EVERYONE, 5)
        propose(run, EVERYONE, "a", "aa")
        run.partition(names[:2], names[2:])
        run.crash(names[-1])
        propose(run, EVERYONE, "aaa", "aaaa")
        run.restart(names[-1])
        run.heal()
        propose(run, EVERYONE, *("a" * height for height in range(5, 9)))
        for name in EVERYONE:
            height = max((checkpoint.height for checkpoint in finalized(run, [name])), default=0)
            expect(
                height >= 7,
                f"after four epochs without faults, the chain is at height 8, "
                f"but {name} has finalized only height {height}",
            )

    scenarios(program, validators(()), play, runs=4, link=LINK, judge=no_honest_offence)
