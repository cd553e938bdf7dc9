"""Lab 90, hidden checks."""

from __future__ import annotations

import random

from given import Add, Sum

from labkit.testing.node_harness import node_harness
from labkit.testing.verdicts.assertions import checks, expect
from labkit.testing.verdict import trial


@checks("90.1", "any numbers add up", points=1)
def adds_up_any(program):
    draw, total = random.Random(trial().seed), 0
    node = node_harness(program, "Counter", "n1", clients=("c1",))
    for _ in range(10):
        amount = draw.randint(-1000, 1000)
        total += amount
        node.deliver("c1", Add(amount))
        got = node.sent_to("c1", Sum).total
        expect(got == total, f"n1 answered {got} and not {total}")
