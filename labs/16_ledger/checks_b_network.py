"""Public checks for part 16.W: Nakamoto consensus among simulated miners."""

from __future__ import annotations

from collections.abc import Sequence

from given import BLOCK_REWARD, GENESIS, GENESIS_BALANCES, Block, Transaction, pay
from given_b_chain import BLOCK_INTERVAL_MS

from labkit import Link, Requirement, Simulation, System, checks, expect, scenarios, seeded_random
from labkit.testing import Program

CONSENSUS = "Nakamoto 2008, section 5"
LATENCY_MS = (20, BLOCK_INTERVAL_MS // 10)
PARTITION_MS = 30_000
UNSETTLED = 3
"""Miners may disagree about this many blocks at the end of their chains."""


def main_chains(run: Simulation) -> dict[str, list[Block]]:
    """Return each miner's main chain, rebuilt from the blocks that were sent."""
    sent = {event.data for event in run.trace.of_kind("send") if isinstance(event.data, Block)}
    blocks = {block.hash: block for block in (GENESIS, *sent)}
    chains = {}
    for miner in run.system.node_ids:
        chain = [blocks[run.observe(miner)["tip"]]]
        while chain[-1].header.height:
            chain.append(blocks[chain[-1].header.parent_hash])
        chains[miner] = chain[::-1]
    return chains


def disagreement(run: Simulation) -> str:
    """Name a settled block of one miner that another miner lacks, or return an empty string."""
    chains = main_chains(run)
    for miner, chain in chains.items():
        settled = chain[max(0, len(chain) - 1 - UNSETTLED)]
        for other, other_chain in chains.items():
            if settled not in other_chain:
                return (
                    f"{miner} is at height {len(chain) - 1}, but its block at height {settled.header.height} "
                    f"is not in the main chain of {other}, which is at height {len(other_chain) - 1}"
                )
    return ""


def expect_agreement(run: Simulation, when: str) -> None:
    """Check that the miners agree after 20 block intervals. An unlucky fork gets five more to resolve."""
    run.run(run.now_ms + 20 * BLOCK_INTERVAL_MS)
    for _ in range(5):
        if not disagreement(run):
            break
        run.run(run.now_ms + BLOCK_INTERVAL_MS)
    expect(
        not (wrong := disagreement(run)),
        f"{when}, {wrong}",
        rule=Requirement("miners agree on the chain when there are no faults", source=CONSENSUS),
    )
    expect(
        run.observe("n1")["height"] > 0,
        f"{when}, n1 is still at the genesis block",
        rule=Requirement("the main chain grows", source=CONSENSUS),
    )


def expect_right_totals(run: Simulation) -> None:
    """Check that only block rewards have created shells."""
    for miner in run.system.node_ids:
        view = run.observe(miner)
        total = sum(dict(view["balances"]).values())
        wanted = sum(GENESIS_BALANCES.values()) + BLOCK_REWARD * view["height"]
        expect(
            total == wanted,
            f"the balances on {miner} add up to {total}, but {wanted} shells exist",
            rule=Requirement("only block rewards change the total of the balances", source=CONSENSUS),
        )


def submit(run: Simulation, miner: str, transaction: Transaction) -> int:
    """Submit a transaction through the wallet, and return the confirmations that the wallet is shown."""
    number = len(run.history.operations)
    run.invoke("c1", "submit", miner, transaction)
    start_ms = run.now_ms
    while run.violation is None and run.now_ms < start_ms + 60_000:
        run.run(run.now_ms + 250)
        for operation in run.history.operations[number:]:
            if operation.outcome == "ok":
                return int(operation.result)
    expect(
        False,
        f"{miner} did not answer the wallet within a minute",
        rule=Requirement("a miner answers a wallet"),
    )
    return 0


def expect_one_winner(run: Simulation, miners: Sequence[str], payments: Sequence[Transaction]) -> None:
    """Check that wallets are not shown two conflicting payments as settled."""
    shown = [(submit(run, miner, payment), miner) for miner, payment in zip(miners, payments, strict=True)]
    (first, first_miner), (second, second_miner) = shown
    expect(
        min(first, second) < 6,
        f"after the partition has healed, {first_miner} reports {first} confirmations for "
        f"[{payments[0].payload}], and {second_miner} reports {second} for [{payments[1].payload}]",
        rule=Requirement("at most one of two conflicting payments stays confirmed", source=CONSENSUS),
    )


def double_spend_across_a_partition(run: Simulation) -> None:
    """Pay with the same nonce on both sides of a partition, while messages are lost and a miner crashes."""
    draw, miners = seeded_random(run.seed), list(run.system.node_ids)
    draw.shuffle(miners)
    size = draw.randint(1, len(miners) // 2)
    small, large = miners[:size], miners[size:]
    early, bystander = pay("carol", 0, "dave", 5), pay("bob", 0, "dave", 5)
    conflicting = pay("alice", 0, "bob", 50), pay("alice", 0, "carol", 50)

    submit(run, large[0], early)
    run.run(12 * BLOCK_INTERVAL_MS)
    was_confirmed = submit(run, large[0], early) >= 6
    run.partition(small, large)
    run.set_link(loss=0.1)
    start_ms = run.now_ms
    crash_ms = start_ms + draw.randrange(PARTITION_MS // 2)
    run.at(crash_ms, run.crash, large[-1]).at(crash_ms + 10_000, run.restart, large[-1])
    for miner, payment in ((small[0], conflicting[0]), (small[0], bystander), (large[0], conflicting[1])):
        submit(run, miner, payment)
    run.run(max(run.now_ms, start_ms + PARTITION_MS))
    run.heal()
    run.set_link(loss=0)

    expect_agreement(run, "more than 20 block intervals after the last fault")
    expect_right_totals(run)
    chain = [tx for block in main_chains(run)[small[0]] for tx in block.transactions]
    expect(
        bystander in chain or bystander in run.observe(small[0])["mempool"],
        f"{small[0]} accepted [{bystander.payload}] during the partition, and has now lost it",
        look_at="reorg, and whether every change of the tip goes through self.set_tip",
        rule=Requirement("a reorg loses no valid transaction", source=CONSENSUS),
    )
    expect_one_winner(run, (small[0], large[0]), conflicting)
    expect(
        not was_confirmed or submit(run, small[0], early) > 0,
        f"[{early.payload}] had 6 confirmations before the partition, but {small[0]} now reports none",
        rule=Requirement("a payment that was confirmed before a partition stays confirmed", source=CONSENSUS),
    )


def run_partitions(program: Program, sizes: Sequence[int], runs: int) -> None:
    """Run the partition scenario with these numbers of miners."""
    for size in sizes:
        system = System.of(size, "RetargetingMiner", client="Wallet", workload={"c1": ()})
        scenarios(program, system, double_spend_across_a_partition, runs=runs, link=Link(delay_ms=LATENCY_MS))


@checks(
    "16.W", "without faults, miners agree, and a block at depth 30 never changes", points=2, source=CONSENSUS
)
def deep_blocks_are_stable(program: Program) -> None:
    def play(run: Simulation) -> None:
        run.run(80 * BLOCK_INTERVAL_MS)
        expect_agreement(run, "after 100 block intervals without faults")

    slow = Link(delay_ms=(LATENCY_MS[1], LATENCY_MS[1]))  # so that forks are frequent
    scenarios(program, System.of(5, "FaultFreeMiner"), play, runs=4, link=slow)


@checks(
    "16.W",
    "after a partition, miners agree, and only one of two conflicting payments survives",
    points=4,
    source=CONSENSUS,
    not_shown="that a confirmed payment is final: an attacker with enough hash rate can reverse it",
)
def recovers_from_partitions(program: Program) -> None:
    run_partitions(program, (4, 7), runs=4)
