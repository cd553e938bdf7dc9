"""Hidden checks for lab 17b: longer histories and other graphs."""

from __future__ import annotations

from checks_b_custody import RandomTrade, Stock
from checks_b_recall import expect_precise, expect_random_recalls
from checks_b_trace import expect_random_graph
from given_b_custody import Transform

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


@checks("17.4", "the books balance after long sequences of events", points=3)
def books_balance_over_time(program: Program) -> None:
    model_based_test(program, RandomTrade, nodes=4, longest=90)


@checks("17.5", "traces are exact in random graphs with cycles", points=3)
def traces_random_graphs(program: Program) -> None:
    draw = seeded_random()
    for size in range(3, 24):
        expect_random_graph(program, draw, size)


@checks("17.6", "a recall reaches distant descendants, made before or after it", points=3)
def recalls_distant_descendants(program: Program) -> None:
    draw = seeded_random()
    stock = Stock(program, "SupplyChainPeer", L0=100, **{f"H{number}": 1 for number in range(17)})
    for number in range(16):
        if number == 8:
            stock.do("inspector", ("recall", f"L{draw.randrange(2)}"))
            expect_precise(stock)
        inputs = tuple(draw.sample([f"L{number}", f"H{number}"], 2))
        stock.do("farm", Transform(inputs, ((f"L{number + 1}", 100), (f"S{number}", 1))))
    expect_precise(stock)
    for _ in range(4):
        expect_random_recalls(program, draw)
