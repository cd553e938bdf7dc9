"""Hidden checks for lab 17a: more scripts, policies, blocks and faults."""

from __future__ import annotations

from checks import Endorser, expect_truth_table, random_policy, random_script, subsets
from checks_a_validation import FAULTY_LINK, PEER_INVARIANTS, RandomBlocks, network, play_hot_key

from labkit import checks, model_based_test, scenarios, seeded_random
from labkit.testing import Program


@checks("17.1", "the read-write set is exact for random scripts and states", points=3)
def endorses_random_scripts(program: Program) -> None:
    draw = seeded_random()
    for _ in range(6):
        keys = sorted(draw.sample("abcdefg", draw.randint(0, 7)))
        peer = Endorser(program, tuple((key, draw.randrange(3), (0, draw.randrange(9))) for key in keys))
        for _ in range(15):
            steps = random_script(draw) + random_script(draw)
            peer.expect_reads(*steps)
            peer.expect_writes(*steps)


@checks("17.2", "random policies over other organizations are evaluated correctly", points=2)
def evaluates_random_policies(program: Program) -> None:
    draw, organizations = seeded_random(), ("bank", "carrier", "customs", "farm", "farmers")
    for number in range(100):
        policy = random_policy(draw, 2 + number % 4, organizations)
        expect_truth_table(program, policy, draw.sample(subsets(organizations), 6))


@checks("17.3", "long sequences of random blocks are serializable in block order", points=3)
def serializable_over_many_blocks(program: Program) -> None:
    model_based_test(program, RandomBlocks, nodes=6, longest=160)


@checks(
    "17.V",
    "a network with five orderers and one peer per organization survives faults",
    points=3,
    invariants=PEER_INVARIANTS,
)
def survives_faults_with_five_orderers(program: Program) -> None:
    scenarios(program, network(peers_each=1, orderers=5), play_hot_key, runs=4, link=FAULTY_LINK)
