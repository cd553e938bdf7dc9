"""Public checks for lab 19b. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from fractions import Fraction
from itertools import combinations, product
from math import gcd
from random import Random
from typing import Any

from checks_b_rounds import Rounds, vector_sum
from given_b_secure_aggregation import (
    ELECTION_KEY,
    MODULUS,
    PRIME,
    SERVER,
    Aggregator,
    PaillierPrivateKey,
    aggregation_nodes,
    paillier_decrypt,
    paillier_encrypt,
)

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    checks,
    expect,
    expect_equal,
    scenarios,
    seeded_random,
)
from labkit.testing import Program, brief

SHAMIR = "Shamir 1979"
BONAWITZ = "Bonawitz et al. 2017"
PAILLIER = "Paillier 1999"
IN_TALLY = "tally, and add_ciphertexts if tally calls it"
FIVE = ("n1", "n2", "n3", "n4", "n5")

SHARE_FORMAT = Requirement(
    "the shares are pairs (x, y), with x from 1 to count and y modulo the prime", source=SHAMIR
)
VALID_CIPHERTEXT = Requirement("the result is a valid ciphertext modulo n²", source=PAILLIER)


def distribution(outcomes: Iterable[tuple[Any, int]]) -> dict[Any, Fraction]:
    """Add up the probabilities of equal results of `enumerate_outcomes`."""
    probabilities: dict[Any, Fraction] = defaultdict(Fraction)
    for (result, denominator), count in Counter(outcomes).items():
        probabilities[result] += Fraction(count, denominator)
    return dict(probabilities)


# -- 19.4 Secret sharing -----------------------------------------------------------------------------


@SHARE_FORMAT
def expect_shares(shares: Any, prime: int, count: int) -> None:
    """The shares are `count` pairs (x, y) of field elements, with x = 1, 2, ..."""
    is_pairs = isinstance(shares, tuple) and all(isinstance(s, tuple) and len(s) == 2 for s in shares)
    expect(is_pairs, f"split_secret returned {brief(shares)}, not a sequence of pairs (x, y)")
    xs = [x for x, _ in shares]
    expect(
        xs == list(range(1, count + 1)),
        f"the {count} shares have x = {xs}, expected 1 to {count}",
        look_at="split_secret",
    )
    for _, y in shares:
        expect(
            type(y) is int and 0 <= y < prime,
            f"a share has y = {brief(y)}, not an integer modulo the prime",
            look_at="split_secret",
        )


def expect_reconstruction(program: Program, prime: int, sizes: Sequence[tuple[int, int]]) -> None:
    """Split secrets at each (threshold, shares), and reconstruct them from shuffled subsets."""
    draw = seeded_random(prime)
    cases = [(secret, *size) for size in sizes for secret in (draw.randrange(prime), 0, prime - 1)]
    splits = program.call("probe_split", prime, draw.getrandbits(32), *cases)
    trials = []
    for case, shares in zip(cases, splits, strict=True):
        _, threshold, count = case
        expect_shares(shares, prime, count)
        subsets = [s for size in range(threshold, count + 1) for s in combinations(shares, size)]
        for subset in draw.sample(subsets, min(12, len(subsets))):
            shuffled = tuple(draw.sample(subset, len(subset)))
            trials += [(case, shuffled), (case, shuffled[::-1])]
    # One object reconstructs them all, so nothing that it remembers may affect a later call.
    results = program.call("probe_reconstruct", prime, *(subset for _, subset in trials))
    for ((secret, threshold, count), subset), result in zip(trials, results, strict=True):
        expect(
            type(result) is int and result == secret,
            f"with a {threshold}-of-{count} split modulo {brief(prime, 20)}, the shares at x = "
            f"{[x for x, _ in subset]} gave {brief(result, 20)}, expected {brief(secret, 20)}",
        )


def expect_secrecy(program: Program, prime: int, threshold: int, count: int) -> None:
    """Any threshold - 1 shares have the same distribution, whatever the secret."""
    splits = [program.call("probe_all_splits", prime, secret, threshold, count) for secret in range(prime)]
    expect_shares(splits[0][0][0], prime, count)
    for held in combinations(range(count), threshold - 1):
        first, *others = (
            distribution((tuple(shares[i] for i in held), d) for shares, d in outcomes) for outcomes in splits
        )
        for secret, other in enumerate(others, 1):
            for seen in sorted(first.keys() | other.keys()) if first != other else ():
                expect(
                    first.get(seen) == other.get(seen),
                    f"in a {threshold}-of-{count} split modulo {prime}, the shares {list(seen)} occur with "
                    f"probability {first.get(seen, 0)} if the secret is 0, but {other.get(seen, 0)} if it is "
                    f"{secret}, so they leak information",
                    look_at="split_secret",
                )


@checks("19.4", "any threshold or more shares reconstruct the secret", points=3, source=SHAMIR)
def shares_reconstruct_secret(program: Program) -> None:
    for prime in (11, PRIME):
        expect_reconstruction(program, prime, ((3, 5), (2, 3), (1, 2), (4, 4), (1, 1), (5, 7)))


@checks("19.4", "fewer than threshold shares reveal nothing", points=3, source=SHAMIR)
def shares_are_perfectly_secret(program: Program) -> None:
    for prime, threshold, count in ((11, 3, 5), (7, 2, 4), (5, 4, 4)):
        expect_secrecy(program, prime, threshold, count)
    splits = program.call("probe_split", PRIME, seeded_random().getrandbits(32), *[(0, 2, 2)] * 4)
    values = {shares[0][1] for shares in splits}
    expect(len(values) == 4, "two splits of the same secret gave the same share", look_at="split_secret")
    expect(
        max(values) > PRIME >> 32,
        "the shares of 0 are all small, so they do not hide the secret",
        look_at="split_secret",
    )


# -- 19.5 Secure aggregation -------------------------------------------------------------------------


def expect_sum(rounds: Rounds, survivors: Sequence[str]) -> None:
    """Run one round, in which all clients but `survivors` drop out."""
    rounds.begin()
    expected = vector_sum((rounds.state(id, "update") for id in survivors), rounds.start.modulus)
    result, dropped = rounds.finish(survivors), sorted(set(rounds.ids) - set(survivors))
    clients, gone = ", ".join(rounds.ids), ", ".join(dropped) or "none"
    about = f"in round {rounds.start.round} (clients: {clients}; dropped out: {gone})"
    expect(
        result is not None,
        f"{about}, and the server got too few shares",
        look_at="reveal_share",
    )
    expect_equal(result, expected, f"{about}; the server computed the wrong sum")


@checks("19.5", "an update is hidden by the self-mask and by every pairwise mask", points=2, source=BONAWITZ)
def input_is_double_masked(program: Program) -> None:
    rounds, helper = Rounds(program, FIVE[:4], modulus=2**61 - 1, length=3), Aggregator()
    helper.modulus, helper.length = 2**61 - 1, 3
    for _ in range(2):
        rounds.begin()
        for id in rounds.ids:
            seeds = (rounds.state(id, "self_seed"), *dict(rounds.state(id, "pairwise_seeds")).values())
            candidates = {rounds.state(id, "update")}
            for mask in map(helper.prg, seeds):
                candidates = {f(value, mask) for value in candidates for f in (helper.add, helper.subtract)}
            expect(
                rounds.masked[id].masked in candidates,
                f"in round {rounds.start.round}, the masked input of {id} is not its update plus or minus "
                "its self-mask and each of its 3 pairwise masks, modulo self.modulus",
                look_at="mask_input",
            )


@checks("19.5", "a client never reveals both of its shares for one client", points=3, source=BONAWITZ)
def client_reveals_one_share(program: Program) -> None:
    rounds = Rounds(program, FIVE)
    for claims in (("", "n4", "n4", ""), ("n4", "", "", "n4"), ("n2 n3", "n3 n5", "n2", "n4 n5", "", "")):
        rounds.begin()
        first_share: dict[str, tuple[int, int]] = {}
        for claim in claims:
            shares = rounds.request("n1", (id for id in FIVE if id not in claim.split()))
            for owner in FIVE[1:]:
                keys, dropped = rounds.share_keys[owner, "n1"], owner in claim.split()
                state = "dropped out" if dropped else "survived"
                correct = keys.key_share if dropped else keys.seed_share
                if owner not in first_share:
                    first_share[owner] = correct
                    kind = "private key" if dropped else "self-mask seed"
                    what = f"told that {owner} {state}, n1 did not reveal its share of {owner}'s {kind}"
                    expect(
                        shares.get(owner) == correct,
                        what,
                        look_at="reveal_share",
                        rule=Requirement(
                            "a client reveals a survivor's seed share, and a dropout's key share",
                            source=BONAWITZ,
                        ),
                    )
                else:
                    expect(
                        shares.get(owner) in (None, first_share[owner]),
                        f"told later in the same round that {owner} {state}, n1 revealed a second, different "
                        f"share; with both of {owner}'s secrets, the server can unmask its update",
                        look_at="reveal_share",
                    )


@checks("19.5", "the server computes the survivors' sum for every set of dropouts", points=3, source=BONAWITZ)
def sum_survives_dropouts(program: Program) -> None:
    draw, rounds = seeded_random(), Rounds(program, FIVE)
    for size in (5, 4, 3):
        for survivors in combinations(FIVE, size):
            expect_sum(rounds, draw.sample(survivors, size))
    rounds = Rounds(program, ("n2", "n9", "n10"), modulus=1_009, length=3)
    for survivors in combinations(rounds.ids, 2):
        expect_sum(rounds, survivors)
    expect_sum(Rounds(program, ("west", "east", "north")), ("west", "east"))


# -- 19.6 Homomorphic encryption ---------------------------------------------------------------------


def small_key(draw: Random) -> PaillierPrivateKey:
    """Return a key that is fast, and that the answer has not seen."""
    while True:
        candidates = (draw.getrandbits(64) | 1 << 63 | 1 for _ in range(10_000))
        primes = (n for n in candidates if all(pow(a, n - 1, n) == 1 for a in (2, 3, 5, 7, 11, 13)))
        p, q = next(primes), next(primes)
        if p != q and gcd(p * q, (p - 1) * (q - 1)) == 1:
            return PaillierPrivateKey(p, q)


@VALID_CIPHERTEXT
def decrypted(key: PaillierPrivateKey, ciphertext: Any, look_at: str) -> int:
    """Decrypt a value that the answer returned."""
    n = key.public_key.n
    is_too_large = type(ciphertext) is int and ciphertext >= n * n
    expect(
        not is_too_large, "the result is at least n², but a ciphertext is a number modulo n²", look_at=look_at
    )
    is_valid = type(ciphertext) is int and 0 < ciphertext < n * n and gcd(ciphertext, n) == 1
    expect(is_valid, f"{brief(ciphertext, 20)} is not a valid ciphertext modulo n²", look_at=look_at)
    return paillier_decrypt(key, ciphertext)


@checks("19.6", "the combined ciphertext decrypts to the sum", points=2, source=PAILLIER)
def ciphertexts_add(program: Program) -> None:
    draw = seeded_random()
    small = small_key(draw)
    for key, a, b in ((small, 2, 3), (small, 0, 0), (small, small.public_key.n - 1, 5), (ELECTION_KEY, 1, 1)):
        public = key.public_key
        left, right = (paillier_encrypt(public, value, draw.randrange) for value in (a, b))
        result = decrypted(key, program.call("add_ciphertexts", public, left, right), "add_ciphertexts")
        expected = (a + b) % public.n
        what = f"your {brief(a, 20)} + {b} decrypts to {brief(result, 20)}, expected {expected}"
        expect(result == expected, what, look_at="add_ciphertexts")


@checks("19.6", "the tally counts every vote", points=3, source=PAILLIER)
def tally_counts_votes(program: Program) -> None:
    draw = seeded_random()
    key = small_key(draw)
    for voters, candidates in ((3, 2), (1, 3), (4, 1), (8, 4), (50, 3)):
        choices = [draw.randrange(candidates) for _ in range(voters)]
        ballots = tuple(
            tuple(paillier_encrypt(key.public_key, choice == c, draw.randrange) for c in range(candidates))
            for choice in choices
        )
        totals = program.call("tally", key.public_key, ballots)
        expect(
            isinstance(totals, tuple),
            f"tally returned {brief(totals, 20)}, not a sequence",
            rule=Requirement("tally returns a sequence of ciphertexts"),
        )
        counts = [decrypted(key, total, IN_TALLY) for total in totals]
        expected = [choices.count(c) for c in range(candidates)]
        expect_equal(counts, expected, f"{voters} ballots decrypt to the wrong counts", look_at=IN_TALLY)


# -- 19.S The whole protocol -------------------------------------------------------------------------


@checks(
    "19.S",
    "the server's view depends only on the survivors' sum",
    points=3,
    source=BONAWITZ,
    not_shown="privacy against clients that collude with the server",
)
def server_learns_only_sum(program: Program) -> None:
    tables = list(product(range(3), repeat=6))
    masked = {
        inputs: program.call("probe_masked_inputs", 3, inputs, *tables)
        for inputs in ((0, 0, 0), (1, 2, 0), (1, 1, 1), (0, 0, 1))
    }
    # Indexes into a table: the self-masks of n1 to n3, then the masks of n2-n3, n1-n3 and n1-n2.
    for known, alternatives, when in (
        ((0, 1, 2), ((1, 2, 0), (1, 1, 1)), "all three clients survive"),
        ((0, 1, 3, 4), ((1, 2, 0), (0, 0, 1)), "n3 is declared a dropout but its masked input arrives"),
    ):
        views = {
            inputs: Counter(
                (sent, *(t[i] for i in known)) for sent, t in zip(masked[inputs], tables, strict=True)
            )
            for inputs in ((0, 0, 0), *alternatives)
        }
        for inputs in alternatives:
            expect(
                views[inputs] == views[0, 0, 0],
                f"when {when}, the server can tell the inputs {inputs} from (0, 0, 0), although the "
                "survivors' sum modulo 3 is the same",
                look_at="mask_input",
            )


def crash_clients(run: Simulation) -> None:
    """Crash a minority of the clients after the key exchange, and expect the survivors' sum."""
    draw, clients = seeded_random(run.seed), [id for id in run.system.node_ids if id != SERVER]
    run.run_until(lambda: all("update" in run.observe(id) for id in clients), 30)
    updates = {id: run.observe(id).get("update", ()) for id in clients}
    for id in draw.sample(clients, draw.randint(1, (len(clients) - 1) // 2)):
        run.at(run.now_ms + draw.choice((0, 0, 2, 55)), run.crash, id)
    run.run(200)
    results = dict(run.observe(SERVER)["results"])
    expect(
        results,
        "a majority of the clients stayed up, but the server has no result",
        rule=Requirement("a round completes if a majority of the clients stay up", source=BONAWITZ),
    )
    survivors, total = results[1]
    expected = vector_sum((updates[id] for id in survivors), MODULUS)
    expect_equal(total, expected, f"the server has the wrong sum over {', '.join(survivors)}")


@checks("19.S", "the sum is exact when clients crash mid-round", points=3, source=BONAWITZ)
def sum_is_exact_under_crashes(program: Program) -> None:
    link = Link(delay_ms=(1, 10), duplication=0.1)
    for clients in (7, 4):
        scenarios(program, System.of(aggregation_nodes(clients)), crash_clients, runs=8, link=link)
