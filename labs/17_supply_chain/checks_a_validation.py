"""Public checks for exercise 17.3, and for the whole of part a (17.V)."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from random import Random
from typing import Any

from checks import (
    GENESIS,
    READ_WRITE_SETS,
    VALIDATION,
    Step,
    endorsement_by,
    listed,
    random_script,
    run_script,
)
from given import (
    DUPLICATE_TXID,
    EMPTY_RWSET,
    ENDORSEMENT_POLICY_FAILURE,
    GENESIS_HASH,
    MVCC_READ_CONFLICT,
    ORGANIZATIONS,
    PHANTOM_READ_CONFLICT,
    VALID,
    Block,
    Deliver,
    Policy,
    Proposal,
    ProposalResponse,
    Transaction,
    block_hash,
    orderers_among,
    peers_among,
    result_digest,
    signed_proposal,
)
from given_a_peer import deployment, values_of

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    calm,
    checks,
    expect,
    expect_equal,
    model_based_test,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Program

SIGNERS = ("farm", "lab")

APPENDS_BLOCK = Requirement("a peer appends every block once, unchanged")
PEER_INVARIANTS = {
    "there is one state hash after block": Requirement("all peers have the same state after each block"),
}


class PeerUnderTest:
    """One peer. The check plays the clients, the other endorsers and the ordering service."""

    def __init__(self, program: Program, role: str, policy: Policy = ("AND", *SIGNERS), **disk: Any) -> None:
        self.node = node_harness(
            program, role, "farm1", clients=("app", "orderer1"), storage=disk | {"policy": policy}
        )
        self.height, self.head_hash, self.count = 0, GENESIS_HASH, 0

    def propose(self, creator: str, function: str, *args: Any) -> Any:
        """Return the peer's response to a new proposal, which is kept in `self.proposal`."""
        self.count += 1
        self.proposal = Proposal(f"t{self.count}", creator, function, args)
        (response,) = self.node.deliver("app", signed_proposal(self.proposal))
        return response

    def transaction(self, response: ProposalResponse, signers: Iterable[str] = SIGNERS) -> Transaction:
        digest = result_digest(self.proposal, response.rwset)
        return Transaction(self.proposal, response.rwset, tuple(endorsement_by(s, digest) for s in signers))

    def deliver(self, *transactions: Transaction) -> tuple[str, ...]:
        """Deliver the next block, and return its validation codes."""
        block = Block(self.height + 1, self.head_hash, transactions)
        self.height, self.head_hash = block.number, block_hash(block)
        self.node.deliver("orderer1", Deliver((block,)))
        self.view = self.node.observe()
        expect(
            self.view["height"] == self.height,
            f"after block {self.height}, the peer's chain has {self.view['height']} blocks",
            look_at="self.append_block, which must be called once for every block",
            rule=APPENDS_BLOCK,
        )
        expect(
            self.view["head_hash"] == self.head_hash[:12],
            f"the peer's copy of block {self.height} has a different hash from the block that was ordered, "
            "so the next block's previous_hash will not match",
            look_at="the block that you append: invalid transactions stay in it",
            rule=APPENDS_BLOCK,
        )
        return self.view["codes"][-1]


class Validator(PeerUnderTest):
    """Compares the peer's world state with a serial execution of the valid transactions."""

    def __init__(self, program: Program, policy: Policy = ("AND", *SIGNERS)) -> None:
        super().__init__(program, "ScriptedPeer", policy, genesis=GENESIS)
        self.entries = {key: (value, version) for key, value, version in GENESIS}

    def script(self, *steps: Step, signers: Iterable[str] = SIGNERS) -> Transaction:
        return self.transaction(self.propose("farm", "run", *steps), signers)

    def execute(self, transaction: Transaction, version: tuple[int, int]) -> None:
        values = {key: value for key, (value, _) in self.entries.items()}
        for key, value in run_script(values, transaction.proposal.args).items():
            self.entries[key] = (value, version)
        self.entries = {key: entry for key, entry in self.entries.items() if entry[0] is not None}

    def restart(self) -> None:
        """Crash the peer, which then validates its stored blocks again."""
        before = self.node.observe()
        self.node.restart()
        after = self.node.observe()
        for name in ("codes", "state"):
            expect_equal(
                after[name],
                before[name],
                f"a restart changed the peer's {name}",
                look_at="state that outlives a restart, as self.storage does; a restart replays the blocks",
                rule=Requirement("a restart preserves the validation codes and the world state"),
            )

    def expect_block(self, about: str, *cases: tuple[Transaction, str]) -> None:
        for index, (transaction, code) in enumerate(cases):
            if code == VALID:
                self.execute(transaction, (self.height + 1, index))
        self.compare(about, [(transaction, (code,)) for transaction, code in cases])

    def compare(self, about: str, cases: Iterable[tuple[Transaction, tuple[str, ...]]]) -> None:
        """Deliver a block. Each case is a transaction and the codes that describe it correctly."""
        transactions, wanted = zip(*cases, strict=True)
        codes = self.deliver(*transactions)
        expect(
            all(code in allowed for code, allowed in zip(codes, wanted, strict=True)),
            f"{about}: the codes are {list(codes)}, expected {[' or '.join(allowed) for allowed in wanted]}",
            rule=Requirement(
                "a transaction gets the code of one of its defects, or VALID if it has none",
                source=VALIDATION,
            ),
        )
        got, serial = set(self.view["state"]), {(key, *entry) for key, entry in self.entries.items()}
        expect(
            got == serial,
            f"{about}: the world state has the (key, value, version) entries {listed(got - serial)}, but "
            f"executing the valid transactions in order gives {listed(serial - got)}",
            look_at="which writes you apply, and with which version",
            rule=Requirement(
                "exactly the valid writes are applied, with the version (block number, index)",
                source=VALIDATION,
            ),
        )


@checks("17.3", "valid writes get the version (block number, index)", points=2, source=READ_WRITE_SETS)
def applies_valid_writes(program: Program) -> None:
    peer = Validator(program)
    first, second = peer.script(("copy", "a", "c"), ("put", "a", 5)), peer.script(("put", "d", None))
    peer.expect_block("two independent transactions", (first, VALID), (second, VALID))
    first, second = peer.script(("put", "a", 6)), peer.script(("put", "a", 0))
    peer.expect_block("two writes to a key that neither reads", (first, VALID), (second, VALID))
    first, second = peer.script(("get", "a"), ("range", "a", "z")), peer.script(("copy", "a", "a"))
    peer.expect_block("a reader, then a writer of the same value", (first, VALID), (second, VALID))
    first, second = peer.script(("put", "x", 1)), peer.script(("put", "x", None))
    reader = peer.script(("get", "x"), ("range", "w", "z"))
    about = "x is created and deleted again, so a transaction that found it absent still would"
    peer.expect_block(about, (first, VALID), (second, VALID), (reader, VALID))


@checks(
    "17.3",
    "a transaction without the required endorsements stays in the block and has no effect",
    points=2,
    source=VALIDATION,
)
def enforces_the_policy(program: Program) -> None:
    peer, failure = Validator(program), ENDORSEMENT_POLICY_FAILURE
    weak, good = peer.script(("put", "a", 7), signers=["lab"]), peer.script(("copy", "a", "c"))
    peer.expect_block("only the lab endorsed the first transaction", (weak, failure), (good, VALID))
    peer.expect_block("no endorsements", (peer.script(("put", "a", 7), signers=()), failure))
    altered = replace(peer.script(("put", "a", 8)), rwset=weak.rwset)
    peer.expect_block("the client replaced the write set after endorsement", (altered, failure))
    replayed = replace(good, proposal=replace(good.proposal, tx_id="replayed"))
    peer.expect_block("the endorsements belong to another transaction", (replayed, failure))
    peer = Validator(program, "retailer")
    weak, good = peer.script(("put", "a", 7)), peer.script(("put", "b", 7), signers=["retailer"])
    peer.expect_block('self.policy() is "retailer"', (weak, failure), (good, VALID))


@checks(
    "17.3", "a stale read invalidates a transaction, also within a block", points=3, source=READ_WRITE_SETS
)
def detects_stale_reads(program: Program) -> None:
    peer, conflict = Validator(program), MVCC_READ_CONFLICT
    first, second = (peer.script(("get", "a"), ("put", "a", n), ("put", f"x{n}", 1)) for n in (2, 3))
    third = peer.script(("get", "x3"), ("put", "e", 1))
    about = "two transactions read and write a, and a third reads a key that only the second writes"
    peer.expect_block(about, (first, VALID), (second, conflict), (third, VALID))
    for change, about in (
        (("put", "c", 1), "c was absent when it was read, and has been created"),
        (("put", "d", None), "d has been deleted since it was read"),
        (("put", "f", 6), "f has been rewritten with the same value since it was read"),
    ):
        stale = peer.script(("get", "b"), ("get", change[1]), ("get", "e"), ("put", "g", 1))
        peer.expect_block(f"a transaction writes {change[1]}", (peer.script(change), VALID))
        peer.expect_block(about, (stale, conflict))
    reader, writer = peer.script(("get", "b")), peer.script(("put", "b", 1))
    peer.expect_block("a write, then a stale read-only transaction", (writer, VALID), (reader, conflict))
    for version in ((99, 0), (0, 1), (1, 1)):  # a has the version (1, 0)
        rwset = replace(EMPTY_RWSET, reads=frozenset({("a", version)}))
        claim = peer.transaction(replace(peer.propose("farm", "run", ("get", "a")), rwset=rwset))
        peer.expect_block(f"the endorsers signed a read of a at {version}, not at (1, 0)", (claim, conflict))


@checks("17.3", "a changed range invalidates a transaction", points=3, source=READ_WRITE_SETS)
def detects_phantoms(program: Program) -> None:
    for changes, code, about in (
        ([("put", "c", 1)], PHANTOM_READ_CONFLICT, "a key was inserted into the range b..f"),
        ([("put", "d", None)], PHANTOM_READ_CONFLICT, "a key was deleted from the range b..f"),
        ([("put", "b", 0)], PHANTOM_READ_CONFLICT, "a key in the range b..f was rewritten"),
        ([("put", "d", None), ("put", "e", 4)], PHANTOM_READ_CONFLICT, "one key replaced another in b..f"),
        ([("put", "x", 1)], PHANTOM_READ_CONFLICT, "a key was inserted into the empty range w..z"),
        ([("put", "a", 2), ("put", "f", 2)], VALID, "only keys outside the ranges b..f and w..z changed"),
    ):
        for writes in ([], changes, [("put", key, 9) for _, key, _ in changes]):
            peer = Validator(program)
            query = peer.script(("sum", "b", "f", "total"), ("range", "w", "z"), *writes)
            also = "; the second transaction writes the same keys" if writes else ""
            change = peer.script(*changes)
            peer.expect_block(f"earlier in the block, {about}{also}", (change, VALID), (query, code))
    query = peer.script(("range", "b", "f"), ("put", "c", 1))
    stale = peer.script(("range", "b", "f"))
    peer.expect_block("a transaction writes into its own range", (query, VALID))
    peer.expect_block("an earlier block changed the range", (stale, PHANTOM_READ_CONFLICT))


@checks("17.3", "a transaction id is accepted only once", points=2, source=VALIDATION)
def rejects_duplicates(program: Program) -> None:
    peer = Validator(program)
    first, second = peer.script(("put", "a", 7)), peer.script(("put", "a", 8))
    about = "a transaction occurs twice in one block"
    peer.expect_block(about, (first, VALID), (second, VALID), (first, DUPLICATE_TXID))
    peer.expect_block("a transaction from an earlier block occurs again", (first, DUPLICATE_TXID))
    good = peer.script(("put", "c", 1))
    weak = replace(good, endorsements=())
    about = "an invalid transaction's id occurs again"
    peer.expect_block(about, (weak, ENDORSEMENT_POLICY_FAILURE), (good, DUPLICATE_TXID))
    peer.expect_block(f"{about} in a later block", (good, DUPLICATE_TXID))
    peer.restart()
    peer.expect_block("a transaction from before a restart occurs again", (second, DUPLICATE_TXID))


@checks("17.3", "a transaction with several defects gets the code of one of them", points=1)
def reports_the_first_code(program: Program) -> None:
    peer = Validator(program)
    steps = (("range", "a", "z"), ("get", "a"), ("put", "a", 2))
    first, stale, weak = peer.script(*steps), peer.script(*steps), peer.script(*steps, signers=())
    conflicts = (MVCC_READ_CONFLICT, PHANTOM_READ_CONFLICT)
    peer.execute(first, (1, 0))
    peer.compare(
        "each transaction has more defects than the one before",
        [
            (first, (VALID,)),
            (stale, conflicts),
            (weak, (ENDORSEMENT_POLICY_FAILURE, *conflicts)),
            (weak, (DUPLICATE_TXID, ENDORSEMENT_POLICY_FAILURE, *conflicts)),
        ],
    )


class RandomBlocks:
    """Endorses random scripts, and orders them late, out of order and repeatedly."""

    def __init__(self, program: Program) -> None:
        self.peer = Validator(program)
        self.pending: list[tuple[Transaction, dict[str, Any]]] = []
        self.ordered: list[tuple[Transaction, dict[str, Any]]] = []

    def endorse(self, draw: Random) -> None:
        signers = SIGNERS if draw.random() < 0.9 else ("lab", "lab")
        self.pending.append(
            (self.peer.script(*random_script(draw), signers=signers), dict(self.peer.entries))
        )

    endorse_another = endorse_a_third = endorse

    def resubmit(self, draw: Random) -> None:
        if self.ordered and draw.random() < 0.4:
            self.pending.append(draw.choice(self.ordered))

    def restart(self, draw: Random) -> None:
        if draw.random() < 0.3:
            self.peer.restart()

    def order(self, draw: Random) -> None:
        draw.shuffle(self.pending)
        cases = []
        for index in range(min(len(self.pending), draw.randint(1, 6))):
            transaction, snapshot = self.pending.pop()
            cases.append((transaction, self._allowed_codes(transaction, snapshot)))
            self.ordered.append((transaction, snapshot))
            if VALID in cases[-1][1]:
                self.peer.execute(transaction, (self.peer.height + 1, index))
        if cases:
            scripts = [list(transaction.proposal.args) for transaction, _ in cases]
            self.peer.compare(f"a block with the scripts {scripts}", cases)

    def _allowed_codes(self, transaction: Transaction, snapshot: dict[str, Any]) -> tuple[str, ...]:
        changed = {key for key, _ in snapshot.items() ^ self.peer.entries.items()}
        steps = transaction.proposal.args
        ranges = [step[1:3] for step in steps if step[0] in ("range", "sum")]
        defects = {
            DUPLICATE_TXID: any(transaction == earlier for earlier, _ in self.ordered),
            ENDORSEMENT_POLICY_FAILURE: len(set(transaction.endorsements)) < len(SIGNERS),
            MVCC_READ_CONFLICT: any(step[0] in ("get", "copy") and step[1] in changed for step in steps),
            PHANTOM_READ_CONFLICT: any(start <= key < end for start, end in ranges for key in changed),
        }
        return tuple(code for code, applies in defects.items() if applies) or (VALID,)


@checks(
    "17.3",
    "the valid transactions of random blocks are serializable in block order",
    points=3,
    source=VALIDATION,
)
def serializable_in_block_order(program: Program) -> None:
    model_based_test(program, RandomBlocks, nodes=8, longest=50)


# -- 17.V The whole network ------------------------------------------------------------------------

LOTS = {"farm_app": ("F1", "F2"), "retailer_app": ("R1", "R2"), "inspector_app": ("I1", "I2")}


def network(peers_each: int = 2, orderers: int = 3) -> System:
    """Three clients compete for a hot key, while the lab tries to certify a lot that failed its test."""
    workload: dict[str, list[tuple[Any, ...]]] = {
        client: [("register_and_count", lot, 10) for lot in lots] for client, lots in LOTS.items()
    }
    workload["lab_app"] = [("record_test", "F1", "failed"), ("register", "L1"), ("certify", "F1")]
    nodes = deployment(peers_each=peers_each, orderers=orderers, lab="ByzantineEndorser")
    system = System.of(nodes, client="Gateway", workload=workload)
    roles = dict(system.clients) | {"lab_app": "ByzantineClient"}
    return replace(system, clients=tuple(roles.items()))


def has_settled(run: Simulation, operations: int) -> bool:
    """Return whether that many operations have ended, and all peers have the same height."""
    if sum(operation.outcome in ("ok", "fail") for operation in run.history) < operations:
        return False
    return len({run.observe(peer)["height"] for peer in peers_among(run.system.node_ids)}) == 1


def inject_faults(run: Simulation) -> None:
    """Crash the first leader and a peer, isolate another orderer, and then repair everything."""
    draw = seeded_random(run.seed)
    orderers, peers = orderers_among(run.system.node_ids), peers_among(run.system.node_ids)
    crash_ms, peer = draw.randrange(20, 120), draw.choice(peers)
    run.at(crash_ms, run.crash, orderers[0]).at(crash_ms + draw.randrange(50, 600), run.restart, orderers[0])
    run.at(draw.randrange(40, 400), run.crash, peer).at(500, run.restart, peer)
    run.at(draw.randrange(300, 700), run.isolate, draw.choice(orderers[1:]))
    run.run(800)
    calm(run)


def settle(run: Simulation, operations: int) -> None:
    deadline_ms = run.now_ms + 10_000
    while run.violation is None and not has_settled(run, operations):
        expect(
            run.now_ms < deadline_ms,
            "10 s after the last fault, some clients or peers have not finished",
            rule=Requirement("clients and peers finish once the faults end"),
        )
        run.run(run.now_ms + 100)


def play_hot_key(run: Simulation) -> None:
    inject_faults(run)
    settle(run, sum(len(calls) for _, calls in run.system.workload))
    lots = {lot: client.removesuffix("_app") for client, own in LOTS.items() for lot in own}
    for peer in peers_among(run.system.node_ids):
        values = values_of(run.observe(peer))
        expect(
            "certificate/F1" not in values,
            f"{peer} has a certificate for F1, which failed its test; only the Byzantine lab endorsed it",
        )
        for lot, owner in lots.items():
            expect(
                values.get(f"owner/{lot}") == owner, f"{peer} does not show {lot} as registered by {owner}"
            )
        expect(
            values.get("total_kg") == 10 * len(lots),
            f"{len(lots)} lots of 10 kg were registered, but total_kg is {values.get('total_kg')} on {peer}",
        )


FAULTY_LINK = Link(delay_ms=(1, 12), loss=0.03, duplication=0.05)


@checks(
    "17.V",
    "peers agree, and no update is lost or forged, despite crashes and a Byzantine endorser",
    points=5,
    source="Androulaki et al. 2018, section 3",
    not_shown="Byzantine orderers, and collusion between organizations",
    invariants=PEER_INVARIANTS,
)
def survives_faults(program: Program) -> None:
    scenarios(program, network(), play_hot_key, runs=4, link=FAULTY_LINK, needs=("crash", "restart"))


def without(organization: str) -> Callable[[Simulation], None]:
    def play(run: Simulation) -> None:
        run.at(0, run.crash, f"{organization}1").run(500)
        expect(
            [operation.outcome for operation in run.history] == ["ok", "ok"],
            f"while {organization}1 was down, a client could not register and transfer a lot within 500 ms",
        )

    return play


@checks(
    "17.V", "transactions commit while any one organization is down", points=2, invariants=PEER_INVARIANTS
)
def survives_an_outage(program: Program) -> None:
    for down, creator in zip(ORGANIZATIONS, (*ORGANIZATIONS[1:], ORGANIZATIONS[0]), strict=True):
        workload = {f"{creator}_app": [("register", "A"), ("transfer", "A", down)]}
        system = System.of(deployment(), client="Gateway", workload=workload)
        scenarios(program, system, without(down), runs=1, link=Link(delay_ms=(4, 6)))
