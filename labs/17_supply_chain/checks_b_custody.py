"""Public checks for exercise 17.4, and the model of the stock that the recall checks also use."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from itertools import permutations
from random import Random
from typing import Any

from checks import listed
from checks_a_validation import PeerUnderTest
from given import VALID, ProposalResponse, Transaction, signed_proposal
from given_a_peer import values_of
from given_b_custody import Lot, Obligation, Receive, Ship, Transform

from labkit import Requirement, checks, expect, expect_equal, model_based_test
from labkit.testing import Program

TRACKING_EVENTS = "FDA Food Traceability Rule, critical tracking events"
TRADERS = ("farm", "packer", "retailer")

RECALL_BLOCKS = Requirement("a lot is not sold or shipped after its recall")


def call_of(action: Any) -> tuple[Any, ...]:
    """Return the function and the arguments for an event, or for a tuple such as ("sell", "A", 1)."""
    return action if isinstance(action, tuple) else ("record_event", action)


def function_for(action: Any) -> str:
    """Return the name of the learner's function that handles an action, or "" if given code handles it."""
    match action:
        case Transform() | Ship() | Receive():
            return type(action).__name__.lower()
        case ("recall", _):
            return "recall"
    return ""


class Stock(PeerUnderTest):
    """A peer, and the lots, waste and debts that its valid transactions should have produced."""

    def __init__(self, program: Program, role: str = "CustodyPeer", **harvests: int) -> None:
        self.lots = {lot_id: Lot("farm", kg) for lot_id, kg in harvests.items()}
        genesis = tuple((f"lot/{lot_id}", lot, (0, 0)) for lot_id, lot in self.lots.items())
        super().__init__(program, role, genesis=genesis)
        self.waste_kg, self.harvested_kg, self.sold_kg = 0, sum(harvests.values()), 0
        self.debts: Counter[Obligation] = Counter()
        self.recalled: set[str] = set()
        self.is_custody_only = role == "CustodyPeer"  # otherwise, events also run exercise 17.6

    def endorsed(self, creator: str, action: Any) -> Transaction:
        response = self.propose(creator, *call_of(action))
        expect(
            isinstance(response, ProposalResponse),
            f"{creator} proposed {action}, which is allowed, but the chaincode rejected it: "
            f"{getattr(response, 'reason', '')}",
            look_at=function_for(action) if self.is_custody_only else "",
            rule=Requirement("the chaincode accepts an allowed proposal"),
        )
        (again,) = self.node.deliver("app", signed_proposal(self.proposal))
        expect(
            again == response,
            f"two simulations of {action} on the same state gave different results. Endorsers would sign "
            "different read-write sets, so no client could ever satisfy the policy",
            look_at="any use of the clock, random numbers or a counter outside the world state",
            rule=Requirement("the chaincode is deterministic"),
        )
        return self.transaction(response)

    def expect_rejected(self, creator: str, action: Any, why: str) -> None:
        response = self.propose(creator, *call_of(action))
        expect(
            not isinstance(response, ProposalResponse),
            f"{creator}'s {action} was endorsed, but {why}",
            look_at=function_for(action),
            rule=Requirement("the chaincode rejects a proposal that is not allowed"),
        )

    def do(self, creator: str, action: Any) -> None:
        self.commit(self.endorsed(creator, action))

    def commit(self, *transactions: Transaction) -> tuple[str, ...]:
        """Deliver a block, compare the world state with the model, and return the codes."""
        codes = self.deliver(*transactions)
        valid = [tx.proposal for tx, code in zip(transactions, codes, strict=True) if code == VALID]
        for proposal in valid:
            self._apply(proposal.creator, proposal.function, *proposal.args)
        done = " and ".join(f"{proposal.function}{list(proposal.args)}" for proposal in valid)
        events = [proposal.args[0] for proposal in valid if proposal.function == "record_event"]
        functions = sorted(set(map(function_for, events))) if self.is_custody_only else []
        self._compare(f"after {done or 'a block without valid transactions'}", " and ".join(functions))
        return codes

    def affected(self) -> set[str]:
        """Return the recalled lots and their descendants. Parents come before children in `self.lots`."""
        found = set(self.recalled)
        for lot_id, lot in self.lots.items():
            found |= {lot_id} if found.intersection(lot.parents) else set()
        return found

    def in_stock(self) -> list[str]:
        return [lot_id for lot_id, lot in self.lots.items() if lot.kg and lot.buyer is None]

    def _apply(self, creator: str, *call: Any) -> None:
        lots = self.lots
        match call:
            case "harvest", lot_id, kg:
                lots[lot_id] = Lot(creator, kg)
                self.harvested_kg += kg
            case "sell", lot_id, kg:
                expect(
                    lot_id not in self.affected(),
                    f"{lot_id} was sold after its recall had committed",
                    rule=RECALL_BLOCKS,
                )
                lots[lot_id] = replace(lots[lot_id], kg=lots[lot_id].kg - kg)
                self.sold_kg += kg
            case "recall", lot_id:
                self.recalled.add(lot_id)
            case _, Transform(inputs, outputs, waste_kg):
                lots |= {lot_id: replace(lots[lot_id], kg=0) for lot_id in inputs}
                lots |= {lot_id: Lot(creator, kg, inputs) for lot_id, kg in outputs}
                self.waste_kg += waste_kg
            case _, Ship(lot_id, buyer, price):
                expect(
                    lot_id not in self.affected(),
                    f"{lot_id} was shipped after its recall had committed",
                    rule=RECALL_BLOCKS,
                )
                lots[lot_id] = replace(lots[lot_id], buyer=buyer, price=price)
            case _, Receive(lot_id):
                self.debts[Obligation(creator, lots[lot_id].owner, lots[lot_id].price)] += 1
                lots[lot_id] = replace(lots[lot_id], owner=creator, buyer=None, price=0)

    def _compare(self, when: str, look_at: str) -> None:
        values = values_of(self.view)

        def under(prefix: str) -> dict[str, Any]:
            return {key.removeprefix(prefix): v for key, v in values.items() if key.startswith(prefix)}

        lots = under("lot/")
        for lot_id in sorted(lots.keys() | self.lots.keys()):
            got, wanted = lots.get(lot_id), self.lots.get(lot_id)
            expect_equal(
                normalized(got),
                normalized(wanted),
                f"{when}, the lot {lot_id} is wrong",
                look_at=look_at,
                rule=Requirement("each lot's record reflects the committed events", source=TRACKING_EVENTS),
            )
        waste = list(under("waste/").values())
        expect(
            all(isinstance(kg, int) for kg in waste) and sum(waste) == self.waste_kg,
            f'{when}, the values under "waste/" are {waste}, expected a total of {self.waste_kg} kg',
            look_at='the keys and values that you write under "waste/"',
            rule=Requirement("the waste records add up to the waste of all transformations"),
        )
        debts = Counter(under("owes/").values())
        expect(
            debts == self.debts,
            f'{when}, the values under "owes/" are {listed(debts.elements())}, '
            f"expected {listed(self.debts.elements())}",
            look_at='the keys and values that you write under "owes/"',
            rule=one_obligation_per_receipt,
        )
        total_kg = sum(lot.kg for lot in lots.values()) + self.waste_kg + self.sold_kg
        expect(
            total_kg == self.harvested_kg,
            f"{when}, stock, waste and sales add up to {total_kg} kg of a harvest of {self.harvested_kg} kg",
            look_at="whether you read every lot that you write, so that validation can detect conflicts",
            rule=Requirement("stock, waste and sales add up to the harvest"),
        )


def normalized(lot: Any) -> Any:
    """Ignore the order of the parents, and the price of a lot that is not in transit."""
    if not isinstance(lot, Lot):
        return lot
    return replace(lot, parents=tuple(sorted(lot.parents)), price=lot.price if lot.buyer else 0)


@checks("17.4", "a transformation records its inputs, outputs and waste", points=3, source=TRACKING_EVENTS)
def transforms_lots(program: Program) -> None:
    stock = Stock(program, A=100, B=50, C=30, D=20)
    stock.do("farm", Transform(("A",), (("A1", 60), ("A2", 35)), 5))
    stock.do("farm", Transform(("C", "A1", "B"), (("M", 140),)))
    stock.do("farm", Transform(("M", "D"), (("X", 1), ("Y", 77), ("Z", 77)), 5))


@checks("17.4", "no record of waste overwrites another", points=2)
def keeps_all_waste(program: Program) -> None:
    joined = [f"A{separator}B" for separator in ("", *"-_+,.:;| ")]
    stock = Stock(program, "CustodyPeer", **dict.fromkeys(["A", "B", "C", "D", "E", "F", *joined], 10))
    stock.do("farm", Transform(("A", "B"), (), 20))
    stock.commit(*(stock.endorsed("farm", Transform((lot_id,), (), 10)) for lot_id in joined))
    stock.do("farm", Transform(("C",), (("X", 9),), 1))
    stock.do("farm", Transform(("D",), (("Y", 9),), 1))
    stock.do("farm", Transform(("X",), (), 9))
    stock.do("farm", Transform(("E", "F"), (("Z", 20),)))


@checks("17.4", "a transformation cannot create or lose mass", points=3, source=TRACKING_EVENTS)
def conserves_mass(program: Program) -> None:
    stock = Stock(program, A=100, B=50, C=10)
    stock.do("farm", ("sell", "C", 10))
    for event, why in (
        (Transform(("A",), (("X", 101),)), "A has only 100 kg"),
        (Transform(("A", "B"), (("X", 140),), 9), "1 of the 150 kg is unaccounted for"),
        (Transform(("A",), (("X", 100),), 1), "the output and the waste add up to 101 of 100 kg"),
        (Transform(("A",), (("X", 101),), -1), "the waste is negative"),
        (Transform(("A",), (("X", 110), ("Y", -10))), "Y has a negative mass"),
        (Transform(("A",), (("X", 100), ("Y", 0))), "Y is empty"),
        (Transform(("A", "B", "A"), (("X", 250),)), "it lists A twice"),
        (Transform(("A", "A"), (("X", 100),)), "it lists A twice"),
        (Transform(("A",), (("X", 50), ("X", 50))), "it lists X twice"),
        (Transform(("A",), (("X", 100), ("X", 100))), "it lists X twice"),
        (Transform(("A",), (("X", 50), ("B", 50))), "B already exists"),
        (Transform(("A",), (("A", 100),)), "A already exists"),
        (Transform(("A",), (("C", 100),)), "C already exists, although it is sold out"),
    ):
        stock.expect_rejected("farm", event, why)
    stock.do("farm", Transform(("A",), (), 100))


@checks("17.4", "custody changes only after both parties have signed", points=3, source=TRACKING_EVENTS)
def needs_both_signatures(program: Program) -> None:
    stock = Stock(program, A=100)
    stock.do("farm", Transform(("A",), (("B", 100),)))
    stock.expect_rejected("packer", Receive("B"), "B has not been shipped")
    stock.expect_rejected("packer", Receive("N"), "N does not exist")
    stock.expect_rejected("farm", Ship("B", "farm", 70), "the farm is its own buyer")
    stock.expect_rejected("farm", Ship("B", "packer", -1), "the price is negative")
    stock.do("farm", Ship("B", "packer", 0))
    for creator in ("farm", "retailer"):
        stock.expect_rejected(creator, Receive("B"), "the buyer is the packer")
    stock.do("packer", Receive("B"))
    stock.do("packer", Transform(("B",), (("C", 100),)))


@checks("17.4", "only a lot in the creator's stock can be used or shipped", points=2)
def requires_custody(program: Program) -> None:
    stock = Stock(program, A=100, B=50, C=10)
    stock.do("packer", ("harvest", "P", 10))
    stock.do("farm", Ship("B", "packer", 70))
    stock.do("farm", ("sell", "C", 10))
    for lot_id, kg, why in (
        ("P", 10, "P belongs to the packer"),
        ("B", 50, "B is in transit"),
        ("C", 0, "C is used up"),
        ("N", 0, "N does not exist"),
    ):
        stock.expect_rejected("farm", Transform(("A", lot_id), (("X", 100 + kg),)), why)
        stock.expect_rejected("farm", Ship(lot_id, "retailer", 5), why)
    stock.expect_rejected("packer", Transform(("B",), (("X", 50),)), "the packer has not received B yet")


@checks("17.4", "each receipt creates exactly one obligation", points=3)
def one_obligation_per_receipt(program: Program) -> None:
    stock = Stock(program, A=100)
    for number, price in enumerate((70, 70, 70, 90, 0, 5)):
        seller, buyer = ("packer", "farm") if number % 2 else ("farm", "packer")
        stock.do(seller, Ship("A", buyer, price))
        first, retry = stock.endorsed(buyer, Receive("A")), stock.endorsed(buyer, Receive("A"))
        stock.commit(first, retry, first)
        stock.expect_rejected(buyer, Receive("A"), "A has already been received")


@checks("17.4", "events on different lots do not conflict", points=2)
def avoids_hot_keys(program: Program) -> None:
    # One id is a prefix of the other, so a range query that is too wide causes a conflict.
    stock = Stock(program, A1=100, A=50)
    for creator, events in (
        ("farm", (Transform(("A1",), (("X1", 90),), 10), Transform(("A",), (("X", 40),), 10))),
        ("farm", (Ship("X1", "packer", 5), Ship("X", "packer", 5))),
        ("packer", (Receive("X1"), Receive("X"))),
    ):
        codes = stock.commit(*(stock.endorsed(creator, event) for event in events))
        expect(
            codes == (VALID, VALID),
            f"{events[0]} and {events[1]} in one block got the codes {codes}",
            look_at="keys that one event writes and the other reads",
        )


@checks("17.4", "mass is conserved in every order of two shipments and two splits", points=2)
def conserves_mass_in_any_order(program: Program) -> None:
    events = (
        Ship("A", "packer", 5),
        Ship("A", "retailer", 6),
        Transform(("A",), (("X", 60), ("Y", 40))),
        Transform(("B",), (("X", 50),)),
    )
    for order in permutations(events):
        stock = Stock(program, A=100, B=50)
        stock.commit(*(stock.endorsed("farm", event) for event in order))


class RandomTrade:
    """Proposes random allowed events, and orders them some time later."""

    role = "CustodyPeer"

    def __init__(self, program: Program) -> None:
        self.stock = Stock(program, self.role, L1=64, L10=90, L100=41)
        self.pending: list[Transaction] = []
        self.created = 1

    def _new_id(self) -> str:
        self.created += 1
        return f"L1{self.created}"

    def _propose(self, draw: Random, creator: str, action: Any) -> None:
        self.pending.append(self.stock.endorsed(creator, action))
        if draw.random() < 0.6:
            self.order(draw)

    def order(self, draw: Random) -> None:
        draw.shuffle(self.pending)
        if self.pending:
            self.stock.commit(*self.pending)
        self.pending = []

    def harvest(self, draw: Random) -> None:
        self._propose(draw, draw.choice(TRADERS[:2]), ("harvest", self._new_id(), draw.randint(1, 99)))

    def transform(self, draw: Random) -> None:
        lots, available = self.stock.lots, self.stock.in_stock()
        if available:
            owner = lots[draw.choice(available)].owner
            own = [lot_id for lot_id in available if lots[lot_id].owner == owner]
            inputs = tuple(draw.sample(own, min(len(own), draw.choice((1, 1, 2, 3)))))
            total = sum(lots[lot_id].kg for lot_id in inputs)
            count = min(total, draw.choice((0, 1, 1, 2, 2, 2, 3, 3)))
            outputs = tuple(
                (self._new_id(), max(1, total // count - draw.randrange(2))) for _ in range(count)
            )
            self._propose(draw, owner, Transform(inputs, outputs, total - sum(kg for _, kg in outputs)))

    transform_again = transform

    def trade(self, draw: Random) -> None:
        if available := [lot_id for lot_id in self.stock.in_stock() if lot_id not in self.stock.affected()]:
            lot_id = draw.choice(available)
            owner = self.stock.lots[lot_id].owner
            buyer = draw.choice([trader for trader in TRADERS if trader != owner])
            self._propose(
                draw, owner, draw.choice([("sell", lot_id, 1), Ship(lot_id, buyer, draw.randrange(3))])
            )

    trade_again = trade

    def receive(self, draw: Random) -> None:
        if shipments := [(lot.buyer, lot_id) for lot_id, lot in self.stock.lots.items() if lot.buyer]:
            buyer, lot_id = draw.choice(shipments)
            self._propose(draw, buyer, Receive(lot_id))


@checks("17.4", "the books balance after random concurrent events", points=2)
def books_balance(program: Program) -> None:
    model_based_test(program, RandomTrade, nodes=4, longest=40)
