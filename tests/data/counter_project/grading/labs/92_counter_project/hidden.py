"""Lab 92, hidden checks."""

from checks import expect_total
from given import Add

from labkit import node_harness, checks


@checks("92.2", "a duplicate after a crash is applied once", points=10)
def remembers_requests(program):
    node = node_harness(program, "Counter", "n1", clients=("c1",))
    expect_total(node, Add(1, 3), 3)
    node.restart()
    expect_total(node, Add(1, 3), 3)
