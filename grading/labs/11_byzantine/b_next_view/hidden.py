"""Lab 11, part next_view, hidden checks: any proofs, any views.

Texts, views and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks import INVARIANTS, beside, names
from checks_b_next_view import change, first_orders, proof
from given import NOTHING, asked

from labkit import System, Walk, checks, expect_equal, seeded_random, walks


@checks("11.6", "for random certificates, orders_for returns the requests that the docstring specifies", points=3)
def any_proofs(program):
    draw = seeded_random()
    for _ in range(60):
        told, best = [], {}
        for _ in range(3):
            proofs = []
            for number in sorted(draw.sample(range(1, 7), draw.randint(0, 4))):
                view, broken = draw.randint(0, 4), draw.random() < 0.2
                request = asked("c1", 10 * number + view, f"{number} in view {view}")
                proofs.append(proof(request, number, view, broken=broken))
                if not broken and view >= best.get(number, (-1, None))[0]:
                    best[number] = view, request
            told.append(tuple(proofs))
        wanted = {number: best[number][1] if number in best else NOTHING for number in range(1, max(best, default=0) + 1)}
        calls = [(by, change(by, *proofs, view=5)) for by, proofs in zip(("n1", "n3", "n4"), told, strict=True)]
        got = first_orders(program, calls)
        expect_equal(
            got,
            wanted,
            f"the ViewChanges have the certificates {told}; the new primary did not propose as expected",
        )


@checks("11.V", "the logs agree across many view changes", points=3, invariants=INVARIANTS)
def many_views(program):
    for system in (
        beside("Talker", "Waiting"),
        System.of({"n1": "Waiting", "n2": "Usurper", "n3": "Waiting", "n4": "Waiting"}, client="Asker", workload={"c1": [], "c2": []}),
        System.of(dict.fromkeys(names(), "Waiting") | {"n1": "Twins"}, client="Asker", workload={"c1": [("write", None, "x")], "c2": []}),
    ):
        for demotions in (None, 3):
            walks(program, system, count=200, limits=Walk(steps_max=130, timers=12, demotions=demotions, duplicates=demotions is None))
