"""Public checks for exercises 16.8 to 16.10: slashing protection, finality and slashing evidence."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import combinations, permutations, product
from random import Random

from given import sign
from given_c_casper import (
    ROOT,
    STAKES,
    Checkpoint,
    SignRequest,
    Vote,
    is_authentic,
    is_descendant,
    signed_vote,
)

from labkit import Requirement, checks, expect, node_harness, seeded_random
from labkit.testing import Program, differences

CASPER = "Buterin & Griffith 2017, section 2"

EVIDENCE_FORMAT = Requirement("find_slashable returns a dict from validator to a pair of the given votes")


def vote_of(validator: str, source: str, target: str) -> Vote:
    """Return a signed vote between the checkpoints with these paths."""
    return signed_vote(validator, Checkpoint(source), Checkpoint(target))


def link_text(vote: Vote) -> str:
    """Describe a vote's link, with its heights."""
    return f"{vote.source.name} → {vote.target.name} (heights {vote.source.height} → {vote.target.height})"


def offence(one: Vote, other: Vote) -> str:
    """Name the slashing condition that two links violate together, or return an empty string."""
    if (one.source, one.target) == (other.source, other.target):
        return ""
    sources, targets = one.source.height - other.source.height, one.target.height - other.target.height
    return "a double vote" if targets == 0 else "a surround vote" if sources * targets < 0 else ""


def random_link(draw: Random, low: int, high: int) -> tuple[str, str]:
    """Return the paths of a source and of a descendant, with heights in this range."""
    source, target = sorted(draw.sample(range(low, high + 1), 2))
    path = draw.choice("ab") * target
    return path[:source], path


# -- 16.8 Slashing protection --------------------------------------------------------------------------


class Signing:
    """One validator that is asked to sign votes, and the votes that it has signed."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "Signer", "v1", peers=("v2",))
        self.signed: list[Vote] = []

    def request(self, source: str, target: str) -> None:
        vote = Vote("v1", Checkpoint(source), Checkpoint(target))
        if self.node.deliver("v2", SignRequest(vote.source, vote.target)):
            for old in self.signed:
                kind = offence(old, vote)
                expect(
                    not kind,
                    f"v1 signed {link_text(old)} and then {link_text(vote)}, which is {kind}",
                    rule=Requirement(
                        "a validator never signs a double vote or a surround vote", source=CASPER
                    ),
                )
            self.signed.append(vote)
        else:
            expect(
                any(
                    len(target) <= old.target.height or len(source) < old.source.height for old in self.signed
                ),
                f"v1 refused {link_text(vote)}, although it has signed no vote with a higher source, "
                "and none with a target as high",
                rule=signs_new_votes,
            )


def request_all(program: Program, links: Iterable[tuple[str, str]], *, restart: bool = False) -> None:
    """Ask a new validator to sign these links, with or without a restart after each."""
    validator = Signing(program)
    for link in links:
        validator.request(*link)
        if restart:
            validator.node.restart()


DOUBLE_VOTES = [(("", "a"), ("", "b")), (("", "aa"), ("a", "aa")), (("a", "aaa"), ("bb", "bbb"))]
SURROUND_VOTES = [(("", "aaa"), ("a", "aa")), (("", "bbb"), ("a", "aa")), (("b", "bbbbbb"), ("aaa", "aaaa"))]
LONG_HISTORY = [("", "aaa"), *(("a" * height, "a" * (height + 1)) for height in range(3, 140))]
"""Safe votes, after which a request can conflict with only the oldest of them."""


@checks("16.8", "a validator never signs a double vote", points=2, source=CASPER)
def refuses_double_votes(program: Program) -> None:
    for pair in DOUBLE_VOTES:
        for first, second in permutations(pair):
            request_all(program, [first, second, second])
    request_all(program, [("", "a"), ("", "aa"), ("", "aaa"), ("", "a"), ("", "b"), ("", "bb"), ("", "bbb")])
    for restart in (False, True):
        request_all(program, [*LONG_HISTORY, ("", "bbb"), ("bbb", "bbbb")], restart=restart)


@checks("16.8", "a validator never signs a surround vote", points=2, source=CASPER)
def refuses_surround_votes(program: Program) -> None:
    for pair in SURROUND_VOTES:
        for first, second in permutations(pair):
            request_all(program, [first, second, second])
    request_all(program, [("", "aaa"), ("aaa", "aaaa"), ("a", "aa")])
    request_all(program, [("aa", "aaa"), ("", "a"), ("b", "bbbb")])
    request_all(program, [*LONG_HISTORY, ("a", "aa")])


@checks("16.8", "a validator signs votes that move forward", points=2, source=CASPER)
def signs_new_votes(program: Program) -> None:
    for restart in (False, True):
        forward = [("", "a"), ("", "aa"), ("aa", "aaa"), ("aa", "aaaaa"), ("bbb", "bbbbbb")]
        request_all(program, forward, restart=restart)
        request_all(program, [("a", "aa"), ("", "bbbbb"), ("aa", "aaa")], restart=restart)
        request_all(program, [("", "aaa"), ("aa", "aaa"), ("a", "aaaa")], restart=restart)


@checks("16.8", "slashing protection survives a crash", points=2, source="EIP-3076")
def remembers_votes_after_a_crash(program: Program) -> None:
    for pair in DOUBLE_VOTES + SURROUND_VOTES:
        for order in permutations(pair):
            request_all(program, order, restart=True)
    request_all(program, [("", "a"), ("a", "aa"), ("aa", "aaa"), ("", "b"), ("b", "bb")], restart=True)


def sign_randomly(program: Program, draw: Random, requests: int) -> None:
    """Request links at heights that drift upwards, with restarts in between."""
    validator = Signing(program)
    for number in range(requests):
        low = number // 2 if draw.random() < 0.7 else 0
        validator.request(*random_link(draw, low, number // 2 + 4))
        if draw.random() < 0.2:
            validator.node.restart()


@checks(
    "16.8", "no random sequence of requests and crashes makes a validator slashable", points=2, source=CASPER
)
def signs_safely_at_random(program: Program) -> None:
    for number in range(30):
        sign_randomly(program, seeded_random(number), 4 + number)


# -- 16.9 Justification and finalization ---------------------------------------------------------------


class Counting:
    """One validator that receives votes. After each, its checkpoints must satisfy the definitions."""

    def __init__(self, program: Program, stakes: Mapping[str, int] = STAKES) -> None:
        self.stakes = stakes
        storage = {} if stakes == STAKES else {"stakes": tuple(stakes.items())}
        self.node = node_harness(program, "UnmonitoredValidator", "v1", peers=("v2",), storage=storage)
        self.support: dict[tuple[Checkpoint, Checkpoint], set[str]] = {}

    def link(self, source: str, target: str, voters: str = "v1 v2 v3") -> Counting:
        """Deliver the votes of these validators for one link."""
        for voter in voters.split():
            self.receive(vote_of(voter, source, target))
        return self

    def receive(self, vote: Vote) -> None:
        self.node.deliver("v2", vote)
        self.support.setdefault((vote.source, vote.target), set()).add(vote.validator)
        total, view = sum(self.stakes.values()), self.node.observe()
        stake = {link: sum(map(self.stakes.__getitem__, voters)) for link, voters in self.support.items()}
        links = [(s, t) for s, t in stake if stake[s, t] >= total - total // 3 and is_descendant(t, s)]
        # Heights increase along links, so only the right set of checkpoints satisfies these equations.
        active = [(s, t) for s, t in links if s in view["justified"]]
        wanted = {
            "justified": {ROOT, *(t for _, t in active)},
            "finalized": {ROOT, *(s for s, t in active if t.path[:-1] == s.path)},
        }
        tally = ", ".join(f"{s.name} → {t.name}: {amount}" for (s, t), amount in stake.items())
        for name, checkpoints in wanted.items():
            got, right = (sorted(c.name for c in some) for some in (view[name], checkpoints))
            expect(
                got == right,
                f"self.{name} {differences(got, right)}. Of a total stake of {total}, the links have {tally}",
                rule=Requirement(
                    "exactly the checkpoints that meet the definitions are justified and finalized",
                    source=CASPER,
                ),
            )


@checks("16.9", "a supermajority link needs two thirds of the stake", points=3, source=CASPER)
def weighs_votes_by_stake(program: Program) -> None:
    Counting(program).link("", "a", "v1 v2 v4 v5")
    Counting(program).link("", "a", "v2 v3 v4 v5")
    Counting(program, {"v1": 1, "v2": 1, "v3": 1, "v4": 7}).link("", "a", "v1 v2 v3").link("", "aa", "v4")
    for total in (3, 4, 5, 100, 101, 3_000):
        almost = total - total // 3 - 1
        Counting(program, {"v1": almost, "v2": 1, "v3": total - almost - 1}).link("", "a", "v1 v2")


@checks("16.9", "votes count only for their own link", points=2, source=CASPER)
def counts_each_link_separately(program: Program) -> None:
    Counting(program).link("", "a", "v1 v1 v2").link("", "b", "v3 v4")
    Counting(program).link("", "a").link("a", "aa", "v1 v2").link("", "aa", "v3 v4 v1")
    Counting(program).link("", "a", "v1 v2").link("", "b").link("", "a", "v3").link("a", "aa", "v1")
    Counting(program).link("", "a").link("", "b").link("a", "aa", "v1").link("b", "aa", "v2 v3")


@checks(
    "16.9", "a link counts only from a justified source to one of its descendants", points=2, source=CASPER
)
def requires_a_justified_ancestor(program: Program) -> None:
    Counting(program).link("a", "aa").link("aa", "aaa")
    Counting(program).link("", "a").link("a", "bb").link("a", "b").link("a", "a")
    Counting(program).link("", "aa").link("aa", "a")
    Counting(program).link("a", "bb").link("", "a")


@checks("16.9", "only a link to its direct child finalizes a checkpoint", points=2, source=CASPER)
def finalizes_by_direct_child(program: Program) -> None:
    Counting(program).link("", "a").link("a", "aa").link("aa", "aab")
    Counting(program).link("", "a").link("a", "aaa").link("aaa", "aaaa")
    Counting(program).link("", "a").link("", "aa").link("a", "aa")


@checks("16.9", "early votes count as soon as their source is justified", points=3, source=CASPER)
def counts_early_votes(program: Program) -> None:
    for order in permutations([("", "a"), ("a", "aa"), ("aa", "aaa")]):
        validator = Counting(program)
        for link in order:
            validator.link(*link)
    Counting(program).link("aaa", "aaaa").link("a", "ab").link("a", "aaa").link("ab", "aba").link("", "a")


def count_randomly(program: Program, draw: Random, links: int) -> None:
    """Deliver the votes for a random tree of links in a random order, with random stakes."""
    stakes = {f"v{number}": draw.randint(1, 9) for number in range(1, draw.randint(3, 6))}
    paths, votes = [""], list[Vote]()
    for _ in range(links):
        source = draw.choice(paths[-3:])
        base = source if draw.random() < 0.9 else "b" * len(source)
        paths.append(base + draw.choice(("a", "a", "b", "aa")))
        votes += [vote_of(voter, source, paths[-1]) for voter in stakes if draw.random() < 0.85]
    draw.shuffle(votes)
    validator = Counting(program, stakes)
    for vote in votes:
        validator.receive(vote)


@checks(
    "16.9",
    "random votes in a random order justify and finalize the right checkpoints",
    points=2,
    source=CASPER,
)
def counts_random_votes(program: Program) -> None:
    for number in range(20):
        count_randomly(program, seeded_random(number), 2 + number // 3)


# -- 16.10 Slashing evidence ---------------------------------------------------------------------------


MALFORMED_OFFENCES = [
    (("a", "aa"), ("b", "aa")),
    (("a", "bbbb"), ("aa", "aaa")),
    (("", "aaa"), ("a", "bb")),
    (("", "a"), ("a", "a")),
    (("", "aa"), ("aaa", "a")),
]
"""Offences in which one vote's target does not descend from its source."""


def forged(vote: Vote) -> Vote:
    """Return the vote with somebody else's signature."""
    return replace(vote, signature=sign("mallory", vote.payload))


def slashed_by(program: Program, votes: Sequence[Vote]) -> set[str]:
    """Call `find_slashable`, check its evidence and that it is complete, and return whom it accuses."""
    result = program.call("find_slashable", tuple(votes))
    is_dict = isinstance(result, tuple) and all(isinstance(e, tuple) and len(e) == 2 for e in result)
    expect(
        is_dict, f"find_slashable returned {result!r:.60}, but it must return a dict", rule=EVIDENCE_FORMAT
    )
    for validator, pair in result:
        is_pair = isinstance(pair, tuple) and len(pair) == 2 and all(vote in votes for vote in pair)
        expect(
            is_pair,
            f"the evidence against {validator} must be a pair of the given votes",
            rule=EVIDENCE_FORMAT,
        )
        case = f"{validator} is accused of {link_text(pair[0])} and {link_text(pair[1])}"
        for vote in pair:
            expect(
                vote.validator == validator,
                f"{case}, but one of them is a vote of {vote.validator}",
                look_at="how you match votes to validators",
                rule=Requirement("the evidence against a validator consists of its own votes", source=CASPER),
            )
            expect(
                is_authentic(vote),
                f"{case}, but one of the signatures is forged",
                look_at="is_authentic, for both votes of a pair",
                rule=ignores_forged_votes,
            )
        expect(
            offence(*pair),
            f"{case}, but these votes violate no slashing condition",
            look_at="which pairs of votes you treat as evidence",
            rule=Requirement("the evidence is a double vote or a surround vote", source=CASPER),
        )
    accused = {validator for validator, _ in result}
    unaccused = [vote for vote in votes if vote.validator not in accused and is_authentic(vote)]
    for one, other in combinations(unaccused, 2):
        if one.validator == other.validator and (kind := offence(one, other)):
            both = f"{link_text(one)} and {link_text(other)}"
            expect(
                False,
                f"{one.validator} is not accused, although it signed {both}, which is {kind}",
                rule=finds_every_offender,
            )
    return accused


@checks("16.10", "an honest validator is never accused", points=3, source=CASPER)
def spares_honest_validators(program: Program) -> None:
    slashed_by(program, [])
    slashed_by(program, [vote_of("v1", "", "a"), vote_of("v1", "", "a")])
    slashed_by(program, [vote_of("v1", "", "a"), vote_of("v2", "", "b"), vote_of("v3", "", "b")])
    slashed_by(program, [vote_of("v1", "", "aaa"), vote_of("v2", "a", "aa")])
    links = [("", "a"), ("", "bb"), ("a", "aaa"), ("bb", "bbbb"), ("bbbb", "bbbbb")]
    for order in permutations(links, 2):
        slashed_by(program, [vote_of("v1", *link) for link in order])
    slashed_by(program, [vote_of("v1", "", "a"), vote_of("v1", "a", "bb")])


@checks("16.10", "every double vote and surround vote is found", points=3, source=CASPER)
def finds_every_offender(program: Program) -> None:
    for pair in DOUBLE_VOTES + SURROUND_VOTES + MALFORMED_OFFENCES:
        for order in permutations(pair):
            slashed_by(program, [vote_of("v1", *link) for link in order])
    for order in permutations([("", "aaaaa"), ("", "a"), ("bb", "bbb")]):
        slashed_by(program, [vote_of(name, *link) for link in order for name in ("v1", "v2", "v9")])
    history = [vote_of("v1", "a" * height, "a" * (height + 1)) for height in range(40)]
    slashed_by(program, [*history, vote_of("v1", "", "b")])


@checks("16.10", "a forged vote is not evidence", points=2, source=CASPER)
def ignores_forged_votes(program: Program) -> None:
    for pair in (DOUBLE_VOTES[0], SURROUND_VOTES[0]):
        one, other = (vote_of("v1", *link) for link in pair)
        for first, second in product((one, forged(one)), (other, forged(other))):
            slashed_by(program, [first, second])
            slashed_by(program, [second, first])
        slashed_by(program, [one, forged(one)])
        slashed_by(program, [one, replace(one, signature=one.signature.upper())])
        slashed_by(program, [one, replace(other, signature=one.signature), other])
        slashed_by(program, [one, replace(other, signature=one.signature)])
        slashed_by(program, [forged(one), forged(other), one, other])
        slashed_by(program, [one, other, forged(one), forged(other)])


def audit_randomly(program: Program, draw: Random, size: int) -> None:
    """Mix the votes of honest validators with random, repeated and forged ones."""
    votes = [
        vote_of(name, "a" * h, "a" * (h + 1)) for name in STAKES for h in range(size) if draw.random() < 0.5
    ]
    for _ in range(4):
        source, target = random_link(draw, 0, size)
        if draw.random() < 0.3:  # Byzantine validators can sign any pair of checkpoints
            source = draw.choice("ab") * draw.randint(0, size)
        vote = vote_of(draw.choice(list(STAKES)), source, target)
        votes += draw.choice(([vote], [vote, vote], [forged(vote)]))
    draw.shuffle(votes)
    slashed_by(program, votes)


@checks("16.10", "exactly the offenders are found among random votes", points=2, source=CASPER)
def audits_random_votes(program: Program) -> None:
    for number in range(30):
        audit_randomly(program, seeded_random(number), 2 + number // 4)
