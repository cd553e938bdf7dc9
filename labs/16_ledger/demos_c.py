"""Experiments and charts for lab 16c."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import combinations
from random import Random
from typing import Any

from diagrams import LinkDiagram
from given_b_chain import BLOCK_INTERVAL_MS
from given_c_casper import (
    EPOCH_MS,
    ROOT,
    STAKES,
    Checkpoint,
    Proposer,
    UnmonitoredValidator,
    Validator,
    Vote,
    signed_vote,
)

from labkit import Node, NodeId, Simulation, message, simulate
from labkit.figures import enable, finished

EVERYONE = tuple(STAKES)
LATENCY_MS = (20, 200)
Proposal = tuple[Sequence[str], str]


class NaiveValidator(UnmonitoredValidator):
    """Votes for every proposal, and finalizes by a majority of the stake."""

    def may_sign(self, vote: Vote) -> bool:
        return True

    def on_vote(self, vote: Vote) -> None:
        voters = {v.validator for v in self.votes if v.target == vote.target}
        if sum(self.stakes[name] for name in voters) > 45:
            self.finalized.add(vote.target)


def least_overlapping_majorities() -> tuple[int, tuple[str, ...], tuple[str, ...]]:
    """Return the least stake that two majorities can share, and two such majorities."""

    def stake(names: Iterable[str]) -> int:
        return sum(STAKES[name] for name in names)

    groups = (group for size in range(len(STAKES)) for group in combinations(STAKES, size + 1))
    majorities = [group for group in groups if 2 * stake(group) > stake(STAKES)]
    return min((stake({*one} & {*other}), one, other) for one, other in combinations(majorities, 2))


def run_epochs(
    role: type[Validator],
    proposals: Sequence[Proposal],
    *,
    byzantine: Sequence[str] = (),
    script: Callable[[Simulation], Any] | None = None,
    seed: int = 0,
) -> Simulation:
    """Propose one checkpoint per epoch. Each proposal is (its recipients, its path)."""

    def schedule(run: Simulation) -> None:
        for epoch, (recipients, path) in enumerate(proposals):
            run.at(epoch * EPOCH_MS, run.invoke, "c1", "propose", tuple(recipients), path)
        if script is not None:
            script(run)

    roles = {name: "EquivocatingValidator" if name in byzantine else role.__name__ for name in STAKES}
    return simulate(
        role,
        roles,
        client=Proposer,
        workload={"c1": []},
        seed=seed,
        until_ms=len(proposals) * EPOCH_MS,
        script=schedule,
        delay_ms=LATENCY_MS,
    )


def one_chain(length: int) -> list[Proposal]:
    """Return the proposals of a chain without forks."""
    return [(EVERYONE, "a" * height) for height in range(1, length + 1)]


def votes_of(run: Simulation) -> list[Vote]:
    """Return the distinct votes that were sent in a run."""
    return list(dict.fromkeys(e.data for e in run.trace.of_kind("send") if isinstance(e.data, Vote)))


def finalized(run: Simulation, validator: str) -> list[str]:
    """Return the names of the checkpoints that a validator has finalized, except for the root."""
    return sorted(c.path for c in run.observe(validator).get("finalized", ()) if c != ROOT)


def links(run: Simulation, validator: str, title: str) -> LinkDiagram:
    """Draw the votes of a run, and the checkpoints that `validator` has justified and finalized."""
    view = run.observe(validator)
    return LinkDiagram(votes_of(run), view.get("justified", ()), view.get("finalized", ()), title)


def example_links() -> LinkDiagram:
    """Draw a fixed example, which needs no exercise."""
    voters = {
        ("", "a"): "v1 v2 v3 v4 v5",
        ("a", "aa"): "v1 v2 v3",
        ("a", "ab"): "v4 v5",
        ("aa", "aaaa"): "v1 v2 v4",
    }
    votes = [
        signed_vote(name, *map(Checkpoint, link)) for link, names in voters.items() for name in names.split()
    ]
    justified = [Checkpoint(path) for path in ("", "a", "aa", "aaaa")]
    return LinkDiagram(votes, justified, justified[:2], "Justified and finalized checkpoints")


def outage(offline: Iterable[str]) -> list[dict[str, Any]]:
    """Crash these validators from epoch 4 to epoch 7, and sample the heights at v3 after every epoch."""
    rows: list[dict[str, Any]] = []
    names = list(offline)
    label = f"{sum(STAKES[name] for name in names)} of {sum(STAKES.values())}"

    def sample(run: Simulation, epoch: int) -> None:
        height = max(map(len, finalized(run, "v3")), default=0)
        rows.append({"epoch": epoch, "finalized height": height, "stake offline": label})

    def script(run: Simulation) -> None:
        for name in names:
            run.at(3 * EPOCH_MS - 1, run.crash, name).at(7 * EPOCH_MS - 1, run.restart, name)
        for epoch in range(1, 12):
            run.at(epoch * EPOCH_MS - 2, sample, run, epoch)

    run_epochs(Validator, one_chain(11), script=script)
    return rows


@message
class Phase:
    """One of PBFT's messages: "pre-prepare", "prepare" or "commit"."""

    name: str


class PbftNormalCase(Node):
    """The message pattern of one PBFT request among four replicas, with n1 as the primary."""

    def on_start(self) -> None:
        self.senders: dict[str, set[NodeId]] = {"pre-prepare": set(), "prepare": set(), "commit": set()}
        self.committed_ms: float | None = None
        if self.id == "n1":
            self.announce("pre-prepare")

    def announce(self, name: str) -> None:
        if self.id not in self.senders[name]:
            self.senders[name].add(self.id)
            self.broadcast(Phase(name))

    def on_message(self, source: NodeId, message: Phase) -> None:
        self.senders[message.name].add(source)
        if self.senders["pre-prepare"] and self.id != "n1":
            self.announce("prepare")
        if self.senders["pre-prepare"] and len(self.senders["prepare"]) >= 2:
            self.announce("commit")
            if len(self.senders["commit"]) >= 3 and self.committed_ms is None:
                self.committed_ms = self.now_ms


def times_to_finality(samples: int = 20) -> list[dict[str, Any]]:
    """Measure the time from a block's proposal until one node regards it as final."""
    times_ms: dict[str, list[float]] = {"PBFT": [], "Casper FFG": [], "proof of work": []}
    for seed in range(samples):
        pbft = simulate(PbftNormalCase, 4, seed=seed, delay_ms=LATENCY_MS)
        times_ms["PBFT"].append(pbft.observe("n2")["committed_ms"])
        casper = run_epochs(Validator, one_chain(2), seed=seed)
        fact = ("finalized checkpoint at height", 1), "a"
        stated = (e for e in casper.trace.of_kind("fact") if e.node == "v2" and e.data == fact)
        times_ms["Casper FFG"] += [(event.time_us or 0) / 1000 for event in stated]
        random = Random(seed)  # the block itself is the first of six confirmations
        mining_ms = sum(random.expovariate(1 / BLOCK_INTERVAL_MS) for _ in range(5))
        times_ms["proof of work"].append(mining_ms + random.uniform(*LATENCY_MS))
    return [{"protocol": name, "seconds": ms / 1000} for name, times in times_ms.items() for ms in times]


def finality_chart(rows: list[dict[str, Any]]) -> Any:
    """Draw the result of `times_to_finality` on a logarithmic axis."""
    alt = enable()
    x = alt.X("seconds:Q", title="time to finality (s)", scale=alt.Scale(type="log"))
    points = alt.Chart(alt.Data(values=rows)).mark_point(size=60)
    chart = points.encode(x=x, y=alt.Y("protocol:N", title=None, sort=None))
    return finished(chart, rows, "Time to finality, one point per run", height=130)
