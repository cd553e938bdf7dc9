"""Lab 11, part one_view, hidden checks: many messages to one replica, with a model beside it.

Texts, voters and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks import INVARIANTS, asker, beside, book, committed, names, ordered, prepare, replica
from given import Commit, PrePrepare, Reply, asked, digest, faulty

from labkit import System, Walk, checks, expect, expect_equal, seeded_random, walks


@checks("11.1", "the quorum size is safe and live for 4 to 59 replicas", points=1)
def any_quorum(program):
    for replicas in range(4, 60):
        size, liars = program.call("quorum", replicas), faulty(replicas)
        expect(2 * size - replicas > liars and size <= replicas - liars,
               f"with {replicas} replicas and f = {liars}, {size} is not a valid quorum size")  # fmt: skip


@checks("11.2", "random pre-prepares: only the primary's first one for each sequence number is accepted",
        points=2)  # fmt: skip
def any_orders(program):
    draw = seeded_random()
    for _ in range(6):
        node, wanted = replica(program, "Listener", "n3"), {}
        for turn in range(40):
            source, view, number = draw.choice(("n1", "n1", "n2", "n4")), draw.choice((0, 0, 0, 1)), draw.randint(-1, 8)
            request = asked("c1", turn, f"{draw.getrandbits(20):x}")
            node.deliver(source, PrePrepare(view, number, request))
            if source == "n1" and view == 0 and number > 0:
                wanted.setdefault(number, request)
            expect_equal(
                ordered(node),
                wanted,
                f"{source} pre-prepared {request.text} at sequence number {number} in view {view}; n3's "
                "self.orders is wrong",
            )


@checks("11.3", "votes in random order: requests are prepared and executed at the right moment", points=3)
def any_votes(program):
    draw = seeded_random()
    for _ in range(8):
        node, requests = replica(program), {n: asked("c1", n, f"{draw.getrandbits(20):x}") for n in (1, 2, 3)}
        steps = [("order", "n1", n) for n in requests]
        steps += [(kind, voter, n) for kind in ("prepare", "commit") for voter in ("n1", "n3", "n4") for n in requests]
        steps += draw.sample(steps, 5)
        draw.shuffle(steps)
        heard = {kind: {n: set() for n in requests} for kind in ("order", "prepare", "commit")}
        for kind, voter, number in steps:
            request = requests[number]
            if kind == "order":
                node.deliver(voter, PrePrepare(0, number, request))
            elif kind == "prepare":
                node.deliver(voter, prepare(voter, request, number=number))
            else:
                node.deliver(voter, Commit(0, number, digest(request)))
            heard[kind][number].add(voter)
            prepared = {n for n in requests if heard["order"][n] and len(heard["prepare"][n] - {"n1"}) + 2 >= 3}
            done, said = [], f"after {voter}'s {kind.replace('order', 'pre-prepare')} for sequence number {number}"
            for n in requests:
                if n not in prepared or len(heard["commit"][n]) + 1 < 3:
                    break
                done.append(requests[n].text)
            got = {n for n in requests if committed(node, n)}
            expect(got == prepared,
                   f"{said}, n2 has sent Commits for {sorted(got)}, expected {sorted(prepared)}")  # fmt: skip
            expect_equal(book(node), done, f"{said}, n2's log is wrong")


@checks("11.4", "random replies: a result is accepted after exactly f+1 matching ones", points=2)
def any_answers(program):
    draw = seeded_random()
    for count in (4, 7, 10):
        for _ in range(10):
            node, said = asker(program, count), {}
            while node.outcome(node.operation) is None:
                who, line = draw.choice(names(count)), draw.choice((1, 2, 2, 3))
                line = said.setdefault(who, line)
                node.deliver(who, Reply(1, line))
                best = max(list(said.values()).count(line) for line in said.values())
                got = node.outcome(node.operation)
                expect(bool(got) == (best > faulty(count)),
                       f"with {count} replicas and f = {faulty(count)}, the replies are {said}, but the "
                       f"outcome of the operation is {got}")  # fmt: skip
                if len(said) == count and best <= faulty(count):
                    break


@checks("11.N", "Twins: two copies of your primary cannot make the logs diverge", points=3, invariants=INVARIANTS)
def endures_twins(program):
    for texts in (("x", "y"), ("x", "y", "z")):
        work = {f"c{number}": [("write", None, text)] for number, text in enumerate(texts, 1)}
        nodes = {"n1": "Twins", "n2": "Replica", "n3": "Replica", "n4": "Replica"}
        system = System.of(nodes, client="Asker", workload=work)
        walks(program, system, count=200, limits=Walk(steps_max=100, timers=4, duplicates=True))
    walks(program, beside("Talker"), count=200, limits=Walk(steps_max=70, duplicates=True))
