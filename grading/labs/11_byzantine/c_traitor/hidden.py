"""Lab 11, part traitor, hidden checks."""

from __future__ import annotations

from checks import names, replica
from checks_c_traitor import checkpoint
from given import CHECKPOINT

from labkit import checks, expect, seeded_random


@checks("11.8", "Checkpoints in random order: a quorum of matching ones makes a checkpoint stable", points=2)
def any_checkpoints(program):
    draw = seeded_random()
    for _ in range(10):
        node, said, agreed, low = replica(program, "Skipping"), {}, set(), 0
        for _ in range(40):
            voter = draw.choice(names())
            number, state = CHECKPOINT * draw.randint(1, 5), draw.choice(("a", "a", "b"))
            state = "a" if voter == "n2" else state
            state = said.setdefault((voter, number), state)
            node.deliver(voter, checkpoint(voter, number, state))
            if sum(said.get((name, number)) == state for name in names()) >= 3:
                agreed.add(number)
                if said.get(("n2", number)) == state:  # a quorum that includes n2 must count, and any other may
                    low = max(low, number)
            allowed = sorted({low, *(n for n in agreed if n > low)})
            low = node.observe()["stable"].number
            expect(low in allowed,
                   f"after the Checkpoints {said}, n2's stable checkpoint is {low}, expected {' or '.join(map(str, allowed))}")  # fmt: skip
