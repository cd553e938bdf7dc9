"""Public checks for exercises 16.4 and 16.5: fork choice and the mempool."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import count, permutations
from random import Random

from given import GENESIS, MAX_TARGET, Block, Transaction, make_block, pay
from given_b_chain import mine
from given_b_miner import GetBlocks

from labkit import Requirement, System, Violation, Walk, checks, expect, node_harness, seeded_random, walks
from labkit.testing import Program, Runtime

NETWORK = "Nakamoto 2008, section 5"
CHAIN_INVARIANTS = {
    "no transaction is lost or duplicated": Requirement("no transaction is lost or duplicated"),
}


class Forks:
    """Prepared blocks. Each has a label, such as "a2", in place of a miner, so that traces are readable."""

    def __init__(self) -> None:
        self.blocks = {"genesis": GENESIS}
        self.paths: dict[str, tuple[str, ...]] = {"genesis": ("genesis",)}
        self.labels = {GENESIS.hash: "genesis"}
        self.invalid: set[str] = set()

    def add(
        self,
        label: str,
        parent: str = "genesis",
        transactions: Iterable[Transaction] = (),
        *,
        work: int = 2,
        is_valid: bool = True,
        timestamp_ms: int = 0,
    ) -> Forks:
        """Add a block. The hash of an invalid one does not meet its target."""
        target = MAX_TARGET // work
        block = make_block(self.blocks[parent], label, transactions, target=target, timestamp_ms=timestamp_ms)
        nonce = next(n for n in count() if (mine(block, [n]) is not None) == is_valid)
        self.blocks[label] = replace(block, header=replace(block.header, nonce=nonce))
        self.paths[label] = (*self.paths[parent], label)
        self.labels[self.blocks[label].hash] = label
        if not is_valid:
            self.invalid.add(label)
        return self

    def branch(self, name: str, length: int, parent: str = "genesis", *, work: int = 2) -> Forks:
        """Add a chain of empty blocks, each labelled with `name` and its height."""
        for _ in range(length):
            label = f"{name}{len(self.paths[parent])}"
            self.add(label, parent, work=work)
            parent = label
        return self

    def work(self, tip: str) -> int:
        return sum(MAX_TARGET // self.blocks[label].header.target for label in self.paths[tip][1:])

    def connected(self, received: Iterable[str]) -> list[str]:
        """Return the received blocks that are valid and whose ancestors are too."""
        valid = {"genesis", *received} - self.invalid
        return [label for label, path in self.paths.items() if valid.issuperset(path)]

    def transactions(self, tip: str) -> list[Transaction]:
        return [tx for label in self.paths[tip] for tx in self.blocks[label].transactions]

    def wrong_tip(self, tip: str, received: Sequence[str]) -> str:
        """Say why `tip` is not a chain with the most work, or return an empty string."""
        best = max(self.connected(received), key=self.work)
        if self.work(tip) == self.work(best):
            return ""
        shown = received if len(received) <= 24 else [*received[:4], "...", *received[-12:]]
        return (
            f"after receiving {', '.join(shown)}, the tip is {tip} (total work {self.work(tip)}), "
            f"but {best} has total work {self.work(best)}"
        )


class Follower:
    """One node that receives prepared blocks, and is compared with a model after each."""

    def __init__(self, program: Program, forks: Forks, role: str = "EmptyBlockNode") -> None:
        self.node, self.forks = node_harness(program, role, "n1", peers=("n2", "n3")), forks
        self.received: list[str] = []
        self.tip = "genesis"

    def receive(self, *labels: str) -> None:
        for label in labels:
            self._receive(label, "n2" if len(self.received) % 2 else "n3")

    def receive_own(self, label: str) -> None:
        """Hand the node a child of its tip, as if it had mined that block itself."""
        self._receive(label, "n1")

    def receive_tampered(self, label: str) -> None:
        """Deliver a block's header with other transactions, which must have no effect."""
        self.node.deliver("n2", replace(self.forks.blocks[label], transactions=(pay("bob", 0, "eve", 1),)))

    def restart(self) -> None:
        """Crash and restart the node, which keeps its stored blocks but loses its orphans."""
        self.node.restart()
        stored = self.forks.connected(self.received)
        self.received = [label for label in self.received if label in stored]

    def _receive(self, label: str, source: str) -> None:
        forks, old_tip, known = self.forks, self.tip, len(self.node.sent)
        is_orphan = label != "genesis" and forks.paths[label][-2] not in forks.connected(self.received)
        self.node.deliver(source, forks.blocks[label])
        self.received.append(label)
        self.tip = forks.labels[self.node.observe()["tip"]]
        expect(
            not (wrong := forks.wrong_tip(self.tip, self.received)),
            wrong,
            rule=Requirement("the tip is the end of the valid chain with the most work", source=NETWORK),
        )
        expect(
            self.tip == old_tip or forks.work(self.tip) > forks.work(old_tip),
            f"the tip changed from {old_tip} to {self.tip}, although their chains have equal work",
            look_at="the condition under which you change the tip",
            rule=keeps_the_first_tip,
        )
        asked = [peer for peer, sent in self.node.sent[known:] if isinstance(sent, GetBlocks)]
        if is_orphan and forks.invalid.isdisjoint(forks.paths[label]):
            expect(
                source in asked,
                f"{label} is an orphan, but n1 sent no GetBlocks to its sender, {source}",
                look_at="the condition under which you call self.request_blocks, and its argument",
                rule=requests_missing_blocks,
            )
        elif forks.invalid.isdisjoint(forks.paths[label]):
            expect(
                not asked,
                f"n1 requested blocks after receiving {label}, which is not an orphan",
                rule=requests_missing_blocks,
            )


@checks("16.4", "the tip is the end of the chain with the most work", points=3, source=NETWORK)
def follows_the_most_work(program: Program) -> None:
    Follower(program, Forks().branch("a", 3)).receive("genesis", "a1", "a2", "a1", "a3", "a3")
    Follower(program, Forks().branch("a", 4).branch("b", 3)).receive("a1", "a2", "b1", "b2", "b3", "a3", "a4")
    uneven = Forks().branch("a", 5).branch("b", 1, work=7)
    Follower(program, uneven).receive("a1", "a2", "a3", "b1", "a4", "a5")
    Follower(program, uneven).receive("b1", "a1", "a2", "a3", "a4")
    Follower(program, uneven).receive("a1", "a2", "a3", "a4", "b1")
    restarted = Follower(program, uneven)
    restarted.receive("b1")
    restarted.restart()
    restarted.receive("a1")
    miner = Follower(program, uneven)
    miner.receive_own("a1")
    miner.receive("a2")
    miner.receive_own("a3")
    deep = Forks().branch("a", 40).branch("b", 1, work=81)
    Follower(program, deep).receive(*deep.paths["a40"], "b1")
    Follower(program, Forks().add("n1").add("b1", work=3)).receive("n1", "b1")  # n1 mined the weaker block


@checks(
    "16.4", "the sender is asked for blocks exactly when its block reveals a gap", points=1, source=NETWORK
)
def requests_missing_blocks(program: Program) -> None:
    Follower(program, Forks().branch("a", 4)).receive("a2", "a2", "a3", "a3", "a1", "a2", "a4")
    Follower(program, Forks().branch("a", 3).branch("b", 2)).receive("a1", "a2", "a3", "b2")


@checks("16.4", "on equal work, the current tip stays", points=1, source=NETWORK)
def keeps_the_first_tip(program: Program) -> None:
    forks = Forks().branch("a", 2).branch("b", 2).branch("c", 1, work=4)
    for order in ("a1 b1 a1 b1", "b1 a1", "a1 a2 b1 b2 c1", "c1 b1 b2", "b2 a1 a2 b1"):
        Follower(program, forks).receive(*order.split())
    # These blocks are labelled with their miners: the node itself and its two peers.
    forks = Forks().add("n1", timestamp_ms=20).add("n2", timestamp_ms=10)
    forks.add("n3", "genesis", [pay("alice", 0, "bob", 1)], timestamp_ms=30)
    for miners in permutations(("n1", "n2", "n3")):
        Follower(program, forks).receive(*miners)


@checks("16.4", "a block counts as soon as all its ancestors have arrived", points=3, source=NETWORK)
def connects_orphans(program: Program) -> None:
    Follower(program, Forks().branch("a", 3)).receive("a3", "a2", "a1")
    Follower(program, Forks().branch("a", 5)).receive("a2", "a5", "a4", "a1", "a3")
    siblings = Forks().branch("a", 2).branch("b", 2, "a1").branch("c", 1, "a1")
    for order in permutations(("a2", "b2", "c2")):
        Follower(program, siblings).receive(*order, "a1", "b3")
        Follower(program, siblings).receive("b3", *order, "a1")
    Follower(program, Forks().branch("a", 2).branch("b", 3)).receive("a1", "a2", "b3", "b2", "b1")
    long = Forks().branch("a", 110)
    Follower(program, long).receive(*long.paths["a110"][2:], "a1")
    # An orphan stays useful, however long it waits and however far the main chain is ahead of it.
    long.add("b1").add("b2", "b1", work=221)
    Follower(program, long).receive("b2", *long.paths["a110"], "b1")
    Follower(program, long).receive(*long.paths["a40"], "b2", "a41", "b1")


@checks("16.4", "invalid blocks and their descendants are ignored", points=2, source=NETWORK)
def ignores_invalid_blocks(program: Program) -> None:
    forks = Forks().branch("a", 3).add("bad2", "a1", work=16, is_valid=False).branch("b", 1, "bad2")
    for order in ("a1 bad2 b3 a2", "b3 a1 bad2 a2", "bad2 b3 a2 a3 a1", "a2 a3 bad2 b3 a1"):
        Follower(program, forks).receive(*order.split())
    node = Follower(program, forks)
    for label in ("a2", "a1", "a3"):
        node.receive_tampered(label)
        node.receive(label)
        node.receive_tampered(label)


def follow_random_tree(program: Program, draw: Random, size: int) -> None:
    """Deliver a random tree of blocks in a random order, with duplicates and restarts."""
    forks = Forks()
    for number in range(size):
        parent = draw.choice(list(forks.blocks)[-4:])
        forks.add(f"x{number}", parent, work=draw.choice((2, 2, 4, 6)), is_valid=draw.random() > 0.05)
    labels = list(forks.blocks)[1:]
    labels += draw.sample(labels, size // 4)
    disorder = draw.choice((3, size))
    labels.sort(key=lambda label: int(label[1:]) + draw.uniform(0, 2 * disorder))
    node = Follower(program, forks)
    for label in labels:
        if forks.paths[label][-2] == node.tip and label not in forks.invalid and draw.random() < 0.3:
            node.receive_own(label)
        else:
            node.receive(label)
        if draw.random() < 0.04:
            node.restart()
            labels += draw.sample(labels, 3)  # peers send some blocks again


@checks("16.4", "random block trees give the best tip in any order", points=2, source=NETWORK)
def follows_random_trees(program: Program) -> None:
    for number in range(30):
        follow_random_tree(program, seeded_random(number), 4 + number // 3)


# -- 16.5 The mempool ----------------------------------------------------------------------------------


def wrong_mempool(mempool: Iterable[Transaction], chain: list[Transaction], pending: set[Transaction]) -> str:
    """Say what is wrong with a mempool that must hold `pending` but nothing of `chain`."""
    copies = Counter(mempool)
    for tx, number in copies.items():
        if not isinstance(tx, Transaction):
            return f"the mempool contains {tx!r:.60}, which is not a transaction"
        if tx in chain:
            return f"the transaction [{tx.payload}] is in both the main chain and the mempool"
        if number > 1:
            return f"the transaction [{tx.payload}] is in the mempool {number} times"
    lost = sorted(tx.payload for tx in pending if tx not in copies and tx not in chain)
    return f"the transaction [{lost[0]}] is in neither the main chain nor the mempool" if lost else ""


class MempoolFollower(Follower):
    """Also tracks the transactions that must be in the mempool. Blocks must arrive after their parents."""

    def __init__(self, program: Program, forks: Forks) -> None:
        super().__init__(program, forks, "FullNode")
        self.pending: set[Transaction] = set()

    def submit(self, *transactions: Transaction) -> MempoolFollower:
        for tx in transactions:
            self.node.deliver("n2", tx)
            self.pending.add(tx)
            self._compare()
        return self

    def receive(self, *labels: str) -> None:
        for label in labels:
            self.pending.update(self.forks.transactions(self.tip))
            super().receive(label)
            self._compare()

    def _compare(self) -> None:
        chain = self.forks.transactions(self.tip)
        used = {(tx.sender, tx.nonce) for tx in chain}
        self.pending = {tx for tx in self.pending if (tx.sender, tx.nonce) not in used}
        wrong = wrong_mempool(self.node.observe()["mempool"], chain, self.pending)
        expect(
            not wrong,
            f"with the main chain {', '.join(self.forks.paths[self.tip])}, {wrong}",
            rule=Requirement(
                "the mempool holds exactly the transactions that are still pending", source=NETWORK
            ),
        )


def payments(sender: str, number: int) -> list[Transaction]:
    """Return the sender's first payments, which are small enough to be valid on any branch."""
    return [pay(sender, nonce, "dave", 1) for nonce in range(number)]


@checks("16.5", "mined transactions leave the mempool, and others stay", points=2, source=NETWORK)
def removes_mined_transactions(program: Program) -> None:
    alice, bob = payments("alice", 4), payments("bob", 1)
    forks = Forks().add("a1", "genesis", alice[:2]).add("a2", "a1", alice[2:3]).add("a3", "a2")
    MempoolFollower(program, forks).submit(*alice, *bob).receive("a1", "a2", "a3")
    MempoolFollower(program, forks).receive("a1", "a2", "a3")
    forks = Forks().branch("a", 2).add("b1", "genesis", alice[:1]).add("b2", "b1", bob).add("b3", "b2")
    MempoolFollower(program, forks).submit(*alice, *bob).receive("a1", "a2", "b1", "b2", "b3")
    # These cannot be mined yet, but may become valid: a gap in the nonces, and too few shells.
    waiting = pay("carol", 2, "dave", 1), pay("bob", 0, "dave", 25), pay("erin", 0, "dave", 1)
    MempoolFollower(program, forks).submit(*waiting).receive("a1", "a2")
    MempoolFollower(program, forks).submit(*payments("carol", 110)).receive("a1")


@checks(
    "16.5",
    "a reorg returns exactly the reverted transactions that the new chain lacks",
    points=3,
    source=NETWORK,
)
def restores_reverted_transactions(program: Program) -> None:
    alice, bob, carol = payments("alice", 3), payments("bob", 2), payments("carol", 1)
    forks = Forks().add("a1", "genesis", carol).add("a2", "a1", alice[:2]).add("a3", "a2", bob)
    forks.add("b2", "a1").add("b3", "b2", alice[:1]).add("b4", "b3").branch("a", 2, "a3")
    forks.add("c2", "a1", bob[:1], work=16)
    MempoolFollower(program, forks).submit(alice[2]).receive("a1", "a2", "a3", "b2", "b3", "b4", "a4", "a5")
    MempoolFollower(program, forks).receive("a1", "a2", "a3", "c2")
    boat, double_spend = pay("alice", 0, "bob", 40), pay("alice", 0, "carol", 40)
    forks = Forks().add("a1", "genesis", [boat, alice[1], *bob]).add("b1", "genesis", [double_spend])
    MempoolFollower(program, forks.branch("b", 1, "b1")).receive("a1", "b1", "b2")
    forks = Forks().add("a1", "genesis", [boat, pay("bob", 0, "dave", 60)]).branch("b", 2)
    MempoolFollower(program, forks).receive("a1", "b1", "b2")  # on branch b, Bob cannot afford his payment
    forks = Forks().add("a1", "genesis", carol).branch("a", 39, "a1").branch("b", 1, work=81)
    MempoolFollower(program, forks).receive(*forks.paths["a40"], "b1")


def reorg_randomly(program: Program, draw: Random, size: int) -> None:
    """Grow competing branches with overlapping and conflicting payments, and submit others in between."""
    forks = Forks()
    node = MempoolFollower(program, forks)

    def next_payment(earlier: list[Transaction]) -> Transaction:
        sender = draw.choice(("alice", "bob", "carol"))
        nonce = sum(tx.sender == sender for tx in earlier)
        return pay(sender, nonce, draw.choice(("dave", "dave", "erin")), 1)

    for number in range(size):
        parent = draw.choice(list(forks.blocks)[-4:])
        earlier, body = forks.transactions(parent), list[Transaction]()
        for _ in range(draw.randrange(3) if len(earlier) < 18 else 0):  # nobody runs out of shells
            body.append(next_payment(earlier + body))
        forks.add(f"x{number}", parent, body, work=draw.choice((2, 2, 4, 8)))
        if draw.random() < 0.4:
            node.submit(next_payment(earlier))
        if draw.random() < 0.2:  # perhaps with a gap in the nonces, or too expensive
            node.submit(pay(draw.choice(("alice", "dave")), draw.randrange(6), "bob", draw.choice((1, 70))))
        node.receive(f"x{number}")


@checks("16.5", "random reorgs neither lose nor duplicate a transaction", points=2, source=NETWORK)
def survives_random_reorgs(program: Program) -> None:
    for number in range(20):
        reorg_randomly(program, seeded_random(number), 4 + number // 2)


@checks(
    "16.5",
    "three nodes reach the best chain under any schedule",
    points=2,
    source=NETWORK,
    invariants=CHAIN_INVARIANTS,
)
def converges_in_any_order(program: Program) -> None:
    alice, bob = payments("alice", 2), payments("bob", 1)
    forks = Forks().add("a1", "genesis", alice[:1]).add("a2", "a1", [alice[1], *bob])
    forks.add("b1").add("b2", "b1", alice[:1]).add("b3", "b2").add("c2", "b1", bob, work=4)

    def judge(run: Runtime) -> Violation | None:
        for node in run.system.node_ids:
            received = [event.data for event in run.trace.of_kind("deliver") if event.node == node]
            labels = [forks.labels[one.hash] for one in received if isinstance(one, Block)]
            submitted = {one for one in received if isinstance(one, Transaction)}
            view = run.observe(node)
            tip = forks.labels[view["tip"]]
            if wrong := forks.wrong_tip(tip, labels):
                return Violation("the tip has the most work", f"on {node}, {wrong}")
            if wrong := wrong_mempool(view["mempool"], forks.transactions(tip), submitted):
                return Violation("no transaction is lost or duplicated", f"on {node}, {wrong}")
        return None

    work = [("publish", None, one) for one in (*alice, *bob, *list(forks.blocks.values())[1:])]
    system = System.of(3, "FullNode", client="Publisher", workload={"c1": work[::2], "c2": work[1::2]})
    walks(program, system, count=40, limits=Walk(steps_max=60, duplicates=True), judge=judge)
