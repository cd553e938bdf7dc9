"""Lab 92, milestone 2: crashes."""

from checks import expect_total
from given import Add

from labkit import node_harness, checks


@checks("92.2", "the total survives a crash", points=30)
def survives_a_crash(program):
    node = node_harness(program, "Counter", "n1", clients=("c1",))
    expect_total(node, Add(1, 3), 3)
    node.restart()
    expect_total(node, Add(2, 4), 7)
