"""Public checks for exercises 17.1 and 17.2. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import combinations
from random import Random
from typing import Any

from given import (
    ORGANIZATIONS,
    Endorsement,
    Entry,
    Policy,
    Proposal,
    ProposalRejected,
    ProposalResponse,
    result_digest,
    sha,
    sign,
    signed_proposal,
)
from given_a_peer import SetEntry

from labkit import Requirement, checks, expect, expect_equal, model_based_test, node_harness, seeded_random
from labkit.testing import Program

EXECUTION = "Androulaki et al. 2018, section 3.2"
VALIDATION = "Androulaki et al. 2018, section 3.4"
READ_WRITE_SETS = 'Fabric documentation, "Read-Write set semantics"'

Step = tuple[Any, ...]
GENESIS: tuple[Entry, ...] = (("a", 1, (0, 0)), ("b", 0, (0, 3)), ("d", 4, (0, 1)), ("f", 6, (0, 2)))

SATISFIED = Requirement(
    "a policy is evaluated over the organizations that validly signed this result", source=VALIDATION
)


def endorsement_by(organization: str, digest: str) -> Endorsement:
    return Endorsement(organization, digest, sign(organization, digest))


def random_script(draw: Random, keys: str = "abcdefg") -> list[Step]:
    """Return up to four steps for ScriptedContract."""

    def step() -> Step:
        key, (start, end) = draw.choice(keys), sorted(draw.sample(keys, 2))
        writes = [("put", key, draw.choice([None, 0, 1, 2])), ("copy", draw.choice(keys), key)]
        return draw.choice([("get", key), ("range", start, end), ("sum", start, end, key), *writes * 2])

    return [step() for _ in range(draw.randint(1, 4))]


def run_script(values: dict[str, Any], steps: Iterable[Step]) -> dict[str, Any]:
    """Return the final value that a script gives each key that it writes."""
    written = {}
    for kind, *args in steps:
        if kind == "put":
            written[args[0]] = args[1]
        elif kind == "copy":
            written[args[1]] = values.get(args[0])
        elif kind == "sum":
            written[args[2]] = sum(value for key, value in values.items() if args[0] <= key < args[1])
    return written


def listed(items: Iterable[Any]) -> str:
    return str(sorted(items, key=str))


# -- 17.1 Endorsement ------------------------------------------------------------------------------


class Endorser:
    """A peer that is asked to endorse scripts. A repeated script is sent as the same proposal."""

    def __init__(self, program: Program, genesis: tuple[Entry, ...] = GENESIS, peer: str = "farm1") -> None:
        self.node = node_harness(
            program, "ScriptedPeer", peer, clients=("app",), storage={"genesis": genesis}
        )
        self.entries, self.height = genesis, 0
        self.proposals: dict[tuple[Step, ...], Proposal] = {}

    def put(self, key: str, value: Any) -> None:
        """Change the world state, as a committed transaction would."""
        self.height += 1
        entry = (key, value, (self.height, 0))
        self.node.deliver("app", SetEntry(entry))
        others = [other for other in self.entries if other[0] != key]
        self.entries = tuple(sorted(others if value is None else [*others, entry]))

    def propose(self, *steps: Step) -> Any:
        new = Proposal(f"t{len(self.proposals) + 1}", "retailer", "run", steps)
        self.proposal = self.proposals.setdefault(steps, new)
        (response,) = self.node.deliver("app", signed_proposal(self.proposal))
        state = self.node.observe()["state"]
        expect(
            state == self.entries,
            f"endorsing {list(steps)} changed the world state: it now has "
            f"{listed(set(state) - set(self.entries))} in place of {listed(set(self.entries) - set(state))}",
            look_at="calls to self.state.put: only validation may change the world state",
            rule=endorsement_changes_nothing,
        )
        return response

    def endorse(self, *steps: Step) -> ProposalResponse:
        response = self.propose(*steps)
        expect(
            isinstance(response, ProposalResponse) and response.tx_id == self.proposal.tx_id,
            f"the response is {response}, expected a ProposalResponse for {self.proposal.tx_id}",
            rule=Requirement("a valid proposal gets a ProposalResponse with its transaction id"),
        )
        return response

    def expect_reads(self, *steps: Step) -> None:
        rwset = self.endorse(*steps).rwset
        versions = {key: version for key, _, version in self.entries}
        reads = {(step[1], versions.get(step[1])) for step in steps if step[0] in ("get", "copy")}
        expect_equal(
            rwset.reads,
            reads,
            f"for the script {list(steps)}, the read set is wrong",
            rule=Requirement(
                "the read set has exactly the keys that were read, with their versions",
                source=READ_WRITE_SETS,
            ),
        )
        got = {(query.start, query.end, tuple(sorted(query.results))) for query in rwset.range_queries}
        ranges = {
            (step[1], step[2], tuple(pair for pair in versions.items() if step[1] <= pair[0] < step[2]))
            for step in steps
            if step[0] in ("range", "sum")
        }
        expect_equal(
            got,
            ranges,
            f"for the script {list(steps)}, the range queries (start, end, results) are wrong",
            rule=records_range_queries,
        )

    def expect_writes(self, *steps: Step) -> None:
        writes = self.endorse(*steps).rwset.writes
        wanted = run_script({key: value for key, value, _ in self.entries}, steps).items()
        expect_equal(
            writes,
            set(wanted),
            f"for the script {list(steps)}, the write set is wrong",
            rule=records_last_writes,
        )


@checks("17.1", "endorsement leaves the world state unchanged", points=2, source=EXECUTION)
def endorsement_changes_nothing(program: Program) -> None:
    peer = Endorser(program)
    peer.endorse(("put", "a", 7), ("put", "c", 8))
    peer.endorse(("put", "d", None))
    response = peer.propose(("put", "a", 9), ("reject",))
    expect(
        isinstance(response, ProposalRejected),
        f"the chaincode rejects this proposal, but the peer sent {type(response).__name__}",
        look_at="whether you run the chaincode, and what happens to its ChaincodeError",
        rule=Requirement("a peer rejects a proposal that the chaincode rejects", source=EXECUTION),
    )


@checks(
    "17.1",
    "the read set has the version of every key that was read, even an absent one",
    points=2,
    source=READ_WRITE_SETS,
)
def records_read_versions(program: Program) -> None:
    peer = Endorser(program)
    peer.expect_reads(("get", "d"), ("get", "b"), ("get", "d"))
    peer.expect_reads(("get", "c"), ("put", "c", 1))
    peer.expect_reads(("put", "a", 2), ("put", "f", 3), ("get", "a"))
    peer.expect_reads(("range", "a", "e"), ("get", "b"), ("get", "c"))
    peer.expect_reads()


@checks("17.1", "each range query is recorded with its results", points=2, source=READ_WRITE_SETS)
def records_range_queries(program: Program) -> None:
    peer = Endorser(program)
    peer.expect_reads(("range", "b", "f"))
    peer.expect_reads(("range", "g", "z"))
    peer.expect_reads(("put", "c", 1), ("range", "a", "e"), ("range", "a", "b"), ("range", "d", "g"))
    peer.expect_reads(("range", "a", "g"), ("range", "b", "g"), ("get", "d"), ("put", "d", None))


@checks("17.1", "the write set has the last value written to each key", points=2, source=READ_WRITE_SETS)
def records_last_writes(program: Program) -> None:
    peer = Endorser(program)
    peer.expect_writes(("put", "a", 9), ("put", "c", 0), ("put", "a", 5))
    peer.expect_writes(("put", "d", None), ("put", "f", 6))
    peer.expect_writes(("put", "a", 9), ("copy", "a", "e"))
    peer.expect_writes(("get", "a"))


@checks("17.1", "peers with the same state sign the same result", points=1, source=EXECUTION)
def signs_the_result(program: Program) -> None:
    steps = (("get", "a"), ("sum", "b", "g", "c"), ("put", "a", 2), ("put", "a", 3))
    results = set()
    for organization in ("farm", "lab"):
        peer = Endorser(program, peer=f"{organization}1")
        response = peer.endorse(*steps)
        results.add(response.rwset)
        expect(
            response.endorsement
            == endorsement_by(organization, result_digest(peer.proposal, response.rwset)),
            f"the endorsement is not {organization}'s signature over the proposal and the returned rwset",
            look_at="what you pass to self.sign",
            rule=Requirement("an endorsement signs the proposal and its read-write set", source=EXECUTION),
        )
    expect(len(results) == 1, "farm1 and lab1 have the same state, but returned different read-write sets")


class RandomProposals:
    """Sends new and repeated proposals to one peer, while its world state changes."""

    def __init__(self, program: Program) -> None:
        self.peer = Endorser(program)

    def _send(self, steps: Iterable[Step]) -> None:
        self.peer.expect_reads(*steps)
        self.peer.expect_writes(*steps)

    def propose(self, draw: Random) -> None:
        self._send(random_script(draw) + random_script(draw))

    def resend(self, draw: Random) -> None:
        if self.peer.proposals:
            self._send(draw.choice(list(self.peer.proposals)))

    def commit(self, draw: Random) -> None:
        self.peer.put(draw.choice("abcdefg"), draw.choice([None, 0, 1]))


@checks(
    "17.1",
    "every proposal, even a repeated one, is simulated on the current state",
    points=2,
    source=EXECUTION,
)
def simulates_on_current_state(program: Program) -> None:
    peer, steps = Endorser(program), (("copy", "a", "c"), ("sum", "b", "f", "g"))
    for key, value in (("f", 7), ("a", 2), ("e", 3), ("a", None), ("d", None)):
        peer.put(key, value)
        peer.expect_reads(*steps)
        peer.expect_writes(*steps)
    model_based_test(program, RandomProposals, nodes=3, longest=40)


# -- 17.2 Endorsement policies ---------------------------------------------------------------------

DIGEST, OTHER_DIGEST = sha("this result"), sha("another result")


def subsets(organizations: tuple[str, ...] = ORGANIZATIONS) -> list[frozenset[str]]:
    sizes = range(len(organizations) + 1)
    return [frozenset(chosen) for size in sizes for chosen in combinations(organizations, size)]


def satisfying_sets(policy: Policy, candidates: list[frozenset[str]]) -> set[frozenset[str]]:
    """Return the sets of signers among `candidates` that satisfy a policy."""
    if isinstance(policy, str):
        return {signers for signers in candidates if policy in signers}
    parts = [satisfying_sets(part, candidates) for part in policy[1:] if not isinstance(part, int)]
    size = policy[1] if policy[0] == "OutOf" else {"AND": len(parts), "OR": 1}[policy[0]]
    return set().union(*(set(candidates).intersection(*chosen) for chosen in combinations(parts, size)))


def random_policy(draw: Random, depth: int, organizations: tuple[str, ...] = ORGANIZATIONS) -> Policy:
    if depth == 0 or draw.random() < 0.15:
        return draw.choice(organizations)
    parts = [random_policy(draw, depth - 1, organizations) for _ in range(draw.randint(1, 4))]
    return draw.choice([("AND", *parts), ("OR", *parts), ("OutOf", draw.randint(1, len(parts)), *parts)])


def expect_evaluation(
    program: Program, policy: Policy, endorsements: Iterable[Endorsement], wanted: bool, about: str
) -> None:
    got = program.call("evaluate_policy", policy, tuple(endorsements), DIGEST)
    expect(
        got == wanted,
        f"evaluate_policy returned {got!r} for {policy} with {about}, expected {wanted}",
        rule=SATISFIED,
    )


def expect_truth_table(program: Program, policy: Policy, candidates: list[frozenset[str]]) -> None:
    satisfying = satisfying_sets(policy, candidates)
    for signers in candidates:
        endorsements = [endorsement_by(signer, DIGEST) for signer in sorted(signers)]
        about = f"valid endorsements from {sorted(signers)}"
        expect_evaluation(program, policy, endorsements, signers in satisfying, about)


@checks("17.2", "AND, OR and OutOf are evaluated at any depth", points=3, source=VALIDATION)
def evaluates_nested_policies(program: Program) -> None:
    draw = seeded_random()
    fixed: list[Policy] = [
        "lab",
        ("AND", "farm", "lab", "retailer"),
        ("OR", "farm", "lab", "retailer"),
        ("OutOf", 2, "farm", "lab", "retailer"),
        ("AND", "farm", ("OR", "lab", "inspector")),
        ("AND", ("OR", "farm", "lab"), ("OR", "farm", "retailer")),
        ("OutOf", 2, ("AND", "farm", "lab"), "inspector", ("OR", "retailer", "lab")),
        ("OutOf", 2, "farm", "farm", "lab"),
        *(("OutOf", count, "farm", "lab", "retailer") for count in (0, 1, 3, 4)),
        ("AND", "inspector", ("OutOf", 0, "farm")),
    ]
    for policy in [*fixed, *(random_policy(draw, 1 + number % 3) for number in range(100))]:
        expect_truth_table(program, policy, subsets())


@checks("17.2", "several endorsements from one organization count once", points=2, source=VALIDATION)
def counts_organizations(program: Program) -> None:
    lab, farm = endorsement_by("lab", DIGEST), endorsement_by("farm", DIGEST)
    for policy in (("OutOf", 2, "farm", "lab", "retailer"), ("AND", "farm", "lab")):
        expect_evaluation(program, policy, [lab, lab], False, "two endorsements from the lab")
        expect_evaluation(program, policy, [lab, lab, farm], True, "endorsements from lab, lab and farm")


@checks("17.2", "only valid signatures over this result count", points=3, source=VALIDATION)
def ignores_other_endorsements(program: Program) -> None:
    policy = ("AND", "farm", "lab")
    lab, farm = endorsement_by("lab", DIGEST), endorsement_by("farm", DIGEST)
    other = endorsement_by("farm", OTHER_DIGEST)
    bad = {
        "the farm's endorsement of another result": other,
        "a farm endorsement that the lab signed": Endorsement("farm", DIGEST, lab.signature),
        "a farm endorsement whose digest was replaced": Endorsement("farm", DIGEST, other.signature),
        "a farm endorsement with an upper-case signature": Endorsement(
            "farm", DIGEST, farm.signature.upper()
        ),
        "a farm endorsement with a padded signature": Endorsement("farm", DIGEST, farm.signature + " "),
        "a farm endorsement with an empty signature": Endorsement("farm", DIGEST, ""),
    }
    for about, endorsement in bad.items():
        for endorsements in ([lab, endorsement], [endorsement, lab]):
            expect_evaluation(program, policy, endorsements, False, f"the lab's endorsement and {about}")
        for endorsements in ([endorsement, lab, farm], [lab, farm, endorsement]):
            expect_evaluation(program, policy, endorsements, True, f"both endorsements and also {about}")
    both = [other, endorsement_by("lab", OTHER_DIGEST)]
    expect_evaluation(program, policy, both, False, "two matching endorsements of another result")
    # These signatures were valid in the calls above, but they do not cover the other result.
    for endorsements, wanted in (([lab, farm], False), (both, True)):
        got = program.call("evaluate_policy", policy, tuple(endorsements), OTHER_DIGEST)
        expect(
            got == wanted,
            f"evaluate_policy returned {got!r} for {policy} and a new digest, which "
            f"{'both organizations have' if wanted else 'neither organization has'} signed",
            rule=SATISFIED,
        )


def is_policy(value: Any) -> bool:
    match value:
        case str():
            return value in ORGANIZATIONS
        case "AND" | "OR", *parts:
            return bool(parts) and all(map(is_policy, parts))
        case "OutOf", int(count), *parts:
            return 1 <= count <= len(parts) and all(map(is_policy, parts))
    return False


@checks("17.2", "no single organization can satisfy or veto the certification policy", points=2)
def policy_tolerates_one_organization(program: Program) -> None:
    policy = program.call("certification_policy")
    expect(
        is_policy(policy),
        f"{policy!r} is not a policy over the organizations {ORGANIZATIONS}",
        look_at="certification_policy",
        rule=Requirement("certification_policy returns a policy over the known organizations"),
    )
    satisfying = satisfying_sets(policy, subsets())
    for organization in ORGANIZATIONS:
        expect(
            frozenset({organization}) not in satisfying,
            f"{organization} alone satisfies {policy}, so one bribe is enough to certify any lot",
            look_at="certification_policy",
        )
        expect(
            frozenset(ORGANIZATIONS) - {organization} in satisfying,
            f"{policy} cannot be satisfied while {organization} is unavailable",
            look_at="certification_policy",
        )
