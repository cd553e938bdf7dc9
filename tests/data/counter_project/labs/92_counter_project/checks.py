"""Lab 92, milestone 1: a counter that applies each request once."""

from given import Add
from given_replies import Sum

from labkit import node_harness, checks, seeded_random, expect


def expect_total(node, request, total):
    node.deliver("c1", request)
    got = node.sent_to("c1", Sum).total
    expect(got == total, f"the total is {got} instead of {total}")


@checks("92.1", "the reply is the sum so far", points=30)
def adds_up(program):
    node, amount = node_harness(program, "Counter", "n1", clients=("c1",)), seeded_random().randint(1, 9)
    expect_total(node, Add(1, amount), amount)
    expect_total(node, Add(2, 4), amount + 4)


@checks("92.1", "a duplicate is applied once", points=30)
def ignores_duplicates(program):
    node = node_harness(program, "Counter", "n1", clients=("c1",))
    expect_total(node, Add(1, 3), 3)
    expect_total(node, Add(1, 3), 3)
