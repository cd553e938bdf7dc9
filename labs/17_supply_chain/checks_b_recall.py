"""Public checks for exercise 17.6, and for the whole of part b (17.R)."""

from __future__ import annotations

from random import Random
from typing import Any

from checks_a_validation import FAULTY_LINK, PEER_INVARIANTS, settle
from checks_b_custody import RandomTrade, Stock
from given import VALID, Deliver, ProposalResponse
from given_a_orderer import leader_of
from given_a_peer import deployment
from given_b_custody import Receive, Ship, Transform

from labkit import Requirement, Simulation, System, checks, expect, model_based_test, scenarios, seeded_random
from labkit.testing import Program

PHANTOMS = 'Fabric documentation, "Read-Write set semantics"'


def expect_precise(stock: Stock) -> None:
    """Propose a sale from every lot in stock: exactly the affected lots must be blocked."""
    affected, available = stock.affected(), stock.in_stock()
    blocked = {
        lot_id
        for lot_id in available
        if not isinstance(stock.propose(stock.lots[lot_id].owner, "sell", lot_id, 1), ProposalResponse)
    }
    missed, extra = sorted(affected.intersection(available) - blocked), sorted(blocked - affected)
    when = f"after the recall of {sorted(stock.recalled)}" if stock.recalled else "before any recall"
    parents = {lot_id: lot.parents for lot_id, lot in stock.lots.items() if lot.parents}
    expect(
        not missed,
        f"{when}, {missed} can still be sold. The lots' parents are {parents}",
        rule=recall_is_precise,
    )
    expect(
        not extra,
        f"{when}, the unaffected lots {extra} are blocked, which discards "
        f"{sum(stock.lots[lot_id].kg for lot_id in extra)} kg of good fruit. The lots' parents are {parents}",
        rule=recall_is_precise,
    )


def warehouse(program: Program) -> Stock:
    """H1 is split into A and B. A is mixed with H2, and the mix is split into X and Y."""
    stock = Stock(program, "SupplyChainPeer", H1=100, H2=50, H10=30, H3=20)
    stock.do("farm", Transform(("H1",), (("A", 50), ("B", 50))))
    stock.do("farm", Transform(("H2", "A"), (("M", 100),)))
    stock.do("farm", Transform(("M",), (("X", 60), ("Y", 40))))
    stock.do("farm", Transform(("H10",), (("U", 15), ("V", 15))))
    return stock


@checks("17.6", "a recall blocks exactly the lot and its descendants", points=3)
def recall_is_precise(program: Program) -> None:
    for lot_id in ("H1", "H2", "A", "X", "H3", "H10"):
        stock = warehouse(program)
        expect_precise(stock)
        stock.do("inspector", ("recall", lot_id))
        expect_precise(stock)
    # Unrelated lots may have similar ids, and so may the parents of later lots.
    similar = ("H1", "H10", "AH1", "h1", "H")
    for lot_id in similar:
        stock = Stock(program, "SupplyChainPeer", **dict.fromkeys(similar, 10))
        stock.do("inspector", ("recall", lot_id))
        expect_precise(stock)
        for number, parent in enumerate(similar):
            stock.do("farm", Transform((parent,), ((f"N{number}", 10),)))
        expect_precise(stock)


@checks("17.6", "lots that are made from a recalled lot later are blocked too", points=3)
def blocks_later_descendants(program: Program) -> None:
    stock = warehouse(program)
    stock.do("farm", Ship("Y", "packer", 5))
    stock.do("inspector", ("recall", "H2"))
    stock.do("packer", Receive("Y"))
    stock.do("packer", Transform(("Y",), (("Y1", 20), ("Y2", 20))))
    stock.do("farm", Transform(("U", "X", "H3"), (("N", 95),)))
    expect_precise(stock)
    stock.do("farm", Transform(("N",), (("N1", 90), ("N2", 5))))
    stock.do("farm", Transform(("B", "V"), (("W", 65),)))
    expect_precise(stock)


def expect_random_recalls(program: Program, draw: Random) -> None:
    """Split and mix lots at random, and recall two of them along the way."""
    stock = Stock(program, "SupplyChainPeer", H1=900, H10=900, H11=900, H2=900)
    recall_steps = (draw.randrange(3, 8), 8)
    for step in range(9):
        usable = [lot_id for lot_id in stock.in_stock() if stock.lots[lot_id].kg > 3]
        inputs = tuple(draw.sample(usable, min(len(usable), draw.randint(1, 3))))
        half_kg, spare_kg = divmod(sum(stock.lots[lot_id].kg for lot_id in inputs) - 1, 2)
        # The 1 kg lot is never used again, so it shows whether this step is affected.
        outputs = ((f"L{step}", half_kg), (f"L{step}0", half_kg), (f"S{step}", 1))
        stock.do("farm", Transform(inputs, outputs, spare_kg))
        if step in recall_steps:
            stock.do("inspector", ("recall", draw.choice(list(stock.lots)[: 4 + step])))
            expect_precise(stock)


@checks("17.6", "recalls accumulate, and may be repeated", points=2)
def recalls_accumulate(program: Program) -> None:
    stock = warehouse(program)
    for lot_id in ("U", "M", "M", "H1", "X"):
        stock.do("inspector", ("recall", lot_id))
        expect_precise(stock)


@checks("17.6", "a recall is exact when lots are split and mixed together again", points=3)
def recalls_remixed_lots(program: Program) -> None:
    for recalled in ("H1", "H2", "H3"):
        stock = Stock(program, "SupplyChainPeer", H1=10, H2=40, H3=10)
        stock.do("farm", Transform(("H2",), (("A", 10), ("B", 10), ("C", 10), ("D", 10))))
        stock.do("farm", Transform(("H1", "B", "C", "H3"), (("M", 40),)))
        stock.do("farm", Transform(("M",), (("X", 20), ("Y", 20))))
        stock.do("inspector", ("recall", recalled))
        expect_precise(stock)
    draw = seeded_random()
    for _ in range(5):
        expect_random_recalls(program, draw)


@checks("17.6", "only the inspector can recall, and only a lot that exists", points=1)
def recall_is_authorized(program: Program) -> None:
    stock = Stock(program, "SupplyChainPeer", H1=100)
    for creator in ("farm", "retailer", "lab"):
        stock.expect_rejected(creator, ("recall", "H1"), "only the inspector may recall a lot")
    stock.expect_rejected("inspector", ("recall", "H2"), "H2 does not exist")


@checks("17.6", "events on unaffected lots do not invalidate a recall", points=3, source=PHANTOMS)
def recall_commits_under_load(program: Program) -> None:
    stock = warehouse(program)
    recall = stock.endorsed("inspector", ("recall", "H2"))
    stock.do("farm", ("harvest", "H20", 10))
    stock.do("farm", Transform(("B", "H20"), (("M1", 60),)))
    stock.do("farm", Ship("U", "packer", 5))
    stock.do("packer", Receive("U"))
    stock.do("farm", ("sell", "V", 1))
    (code,) = stock.commit(recall)
    expect(
        code == VALID,
        f"other lots were harvested, packed, shipped and sold while the recall of H2 was in flight, and the "
        f"recall got {code}. In a busy warehouse, it would never commit",
        look_at="the keys and ranges that recall reads",
    )
    expect_precise(stock)


# -- 17.R Races ------------------------------------------------------------------------------------


@checks(
    "17.R", "a recall wins or retries in a race with a shipment, sale or split", points=4, source=PHANTOMS
)
def recall_races(program: Program) -> None:
    for rival in (Ship("X", "retailer", 5), ("sell", "X", 1), Transform(("X",), (("N1", 30), ("N2", 30)))):
        for step in (1, -1):
            stock = warehouse(program)
            race = [stock.endorsed("inspector", ("recall", "H1")), stock.endorsed("farm", rival)]
            stock.commit(*race[::step])
            if not stock.recalled:
                stock.do("inspector", ("recall", "H1"))
            if stock.lots["X"].buyer:
                stock.do("retailer", Receive("X"))
            expect_precise(stock)


class RandomRecalls(RandomTrade):
    """Adds recalls to the random events."""

    role = "SupplyChainPeer"

    def recall(self, draw: Random) -> None:
        if draw.random() < 0.6:
            self._propose(draw, "inspector", ("recall", draw.choice(list(self.stock.lots))))

    def mix(self, draw: Random) -> None:
        """Mix an affected lot with another, so that later descendants are common."""
        lots, available = self.stock.lots, self.stock.in_stock()
        if affected := sorted(self.stock.affected().intersection(available)):
            lot_id = draw.choice(affected)
            owner = lots[lot_id].owner
            if others := [other for other in available if other != lot_id and lots[other].owner == owner]:
                inputs = tuple(draw.sample([lot_id, draw.choice(others)], 2))
                output = (self._new_id(), sum(lots[one].kg for one in inputs))
                self._propose(draw, owner, Transform(inputs, (output,)))
                expect_precise(self.stock)

    def inspect(self, _draw: Random) -> None:
        expect_precise(self.stock)


@checks("17.R", "recalls are precise under random concurrent events", points=3)
def random_recalls(program: Program) -> None:
    model_based_test(program, RandomRecalls, nodes=6, longest=50)


def repacking(prefix: str, rounds: int) -> list[tuple[Any, ...]]:
    """Harvest a lot, and then repeatedly repack it and sell one kilogram."""
    calls: list[tuple[Any, ...]] = [("harvest", f"{prefix}0", 50)]
    for number in range(rounds):
        lot_id = f"{prefix}{number + 1}"
        repack = Transform((f"{prefix}{number}",), ((lot_id, 50 - number),))
        calls += [("record_event", repack), ("sell", lot_id, 1)]
    return calls


def play_recall(run: Simulation) -> None:
    operations = sum(len(calls) for _, calls in run.system.workload)
    settle(run, operations)
    # The farm repacks and sells more fruit from F0, while the inspector recalls F0 and the leader crashes.
    draw = seeded_random(run.seed, "recall")
    recall_ms, leader = run.now_ms + draw.randrange(60), leader_of(run)
    run.at(recall_ms, run.invoke, "inspector_app", "recall", "F0")
    run.at(recall_ms + draw.randrange(10, 40), run.crash, leader)
    repack = Transform(("F1",), (("F2", 49),))
    calls: list[tuple[Any, ...]] = [("record_event", repack), *[("sell", "F2", 1)] * 3]
    for call in calls:
        run.invoke("farm_app", *call)
    unaffected = repacking("S", 2)
    for call in unaffected:
        run.invoke("retailer_app", *call)
    operations += 1 + len(calls) + len(unaffected)
    settle(run, operations)
    run.invoke("farm_app", "sell", "F2", 1)
    settle(run, operations + 1)
    sent = (event.data for event in run.trace.of_kind("send") if isinstance(event.data, Deliver))
    blocks = {block.number: block for delivery in sent for block in delivery.blocks}
    ledger = [
        (tx.proposal.function, tx.proposal.args[0])
        for number, codes in enumerate(run.observe("farm1")["codes"], 1)
        for tx, code in zip(blocks[number].transactions, codes, strict=True)
        if code == VALID
    ]
    expect(
        ("recall", "F0") in ledger,
        "the recall of F0 never committed",
        rule=Requirement("a recall eventually commits"),
    )
    after = ledger[ledger.index(("recall", "F0")) :]
    expect(("sell", "F2") not in after, "F2, which descends from F0, was sold after the recall of F0")
    expect(
        ("sell", "S2") in ledger,
        "the retailer could not sell S2, which does not descend from F0",
        rule=recall_is_precise,
    )


@checks(
    "17.R",
    "no recalled fruit is sold if the ordering service's leader crashes",
    points=3,
    invariants=PEER_INVARIANTS,
)
def recall_on_the_network(program: Program) -> None:
    workload = {"farm_app": repacking("F", 1), "retailer_app": repacking("R", 1), "inspector_app": []}
    system = System.of(deployment("SupplyChainPeer"), client="Gateway", workload=workload)
    scenarios(program, system, play_recall, runs=3, link=FAULTY_LINK, needs=("crash",))
