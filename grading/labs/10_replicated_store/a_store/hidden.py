"""Hidden checks for lab 10a: random logs, replies, cluster sizes and faults."""

from __future__ import annotations

from checks import (
    INVARIANTS,
    LOSSY,
    ONCE,
    agree,
    asked,
    clerk,
    commit,
    done,
    holds,
    leader,
    replica,
    replies,
    store,
    told,
    under_trouble,
)
from given import NOOP, AppendEntries, LogEntry, Reply, Request

from labkit import Walk, checks, expect, expect_equal, seeded_random, walks
from labkit.testing import Liveness, Small, portfolio


class OneStore:
    """What a log comes to: section 6.3 of the dissertation in a few lines of its own."""

    def __init__(self):
        self.data, self.best = {}, {}

    def carry_out(self, command):
        client, number, f, key, value = command
        last, result = self.best.get(client, (0, None))
        if number < last:
            return None
        if number > last:
            self.best[client] = number, self._new(f, key, value)
        return self.best[client][1]

    def _new(self, f, key, value):
        now = self.data.get(key)
        if f == "put" or (f == "cas" and now == value[0]):
            self.data[key] = value if f == "put" else value[1]
        if f == "append":
            self.data[key] = (now or "") + value
        return {"get": now, "cas": f == "cas" and now == value[0]}.get(f)


def any_command(draw):
    f, key, letter = draw.choice(("get", "put", "append", "append", "cas")), draw.choice("xy"), draw.choice(("a", "b", "c", ""))
    value = {"get": None, "cas": (draw.choice((None, "a", "b")), letter)}.get(f, letter)
    return draw.choice(("c1", "c2")), f, key, value


@checks("10.1", "random logs with duplicates are executed correctly", points=3)
def any_log(program):
    draw = seeded_random()
    for _ in range(25):
        node, model, said, count = replica(program), OneStore(), [], {"c1": 0, "c2": 0}
        for _ in range(18):
            if said and draw.random() < 0.45:
                command = draw.choice(said)
            else:
                client, f, key, value = any_command(draw)
                count[client] += draw.choice((1, 1, 1, 3))
                command = client, count[client], f, key, value
            said.append(command)
            (got,) = commit(node, command)
            wanted = model.carry_out(command)
            expect(
                got == wanted,
                f"the log contains {told(said)}; for the last command, execute returned {got!r}, "
                f"expected {wanted!r}",
            )
        holds(node, model.data, f"the log contains {told(said)}")
        table = {client: tuple(pair) for client, pair in dict(node.observe()["sessions"]).items()}
        expect_equal(table, model.best, f"the log contains {told(said)}; self.sessions is wrong")


@checks("10.2", "clients get the right replies wherever leadership is lost", points=3)
def any_lost_lead(program):
    draw = seeded_random()
    for _ in range(25):
        node, calls = leader(program), []
        for _ in range(draw.randint(1, 6)):
            client, f, key, value = any_command(draw)
            number = 1 + sum(one[0] == client for one in calls)
            calls.append((client, number, f, key, value))
            node.deliver(client, Request(number, f, key, value))
        kept = draw.randint(0, len(calls))
        if kept:
            agree(node, kept)
        others = [draw.choice((NOOP, ("c2", 40 + n, "put", "x", "q"), ("c1", 50 + n, "append", "y", "r"))) for n in range(len(calls) - kept)]
        entries = tuple(LogEntry(3, command) for command in others)
        node.deliver("n3", AppendEntries(3, "n3", kept, 2 if kept else 0, entries, len(calls)))
        expect_answers(node, calls, kept)


def expect_answers(node, calls, kept):
    """The first `kept` calls were applied here, the others gave way to another leader's."""
    for client in ("c1", "c2"):
        mine = [(n, call) for n, call in enumerate(calls) if call[0] == client]
        heard = [(reply.number, reply.done) for reply in replies(node, client)]
        wanted = [(call[1], n < kept) for n, call in mine]
        expect(
            heard == wanted,
            f"n1 appended {told(calls)}. It applied {kept} of them, and n3 replaced the rest; {client} "
            f"received (number, done) = {heard}, expected {wanted}",
        )


@checks("10.3", "the client handles random sequences of replies and timeouts", points=3)
def any_replies(program):
    draw = seeded_random()
    for _ in range(30):
        node, number = clerk(program), 0
        for _ in range(draw.randint(2, 5)):
            call, number = node.invoke("append", "x", "a"), number + 1
            for _ in range(draw.randint(0, 6)):
                one_reply(node, draw, number, call)
            result = draw.choice((None, "a", False))
            node.deliver("n1", Reply(number, True, result, draw.choice((None, "n1"))))
            expect(
                node.outcome(call) == ("ok", result),
                f"request #{number} completed with {result!r}; the operation's outcome is "
                f"{node.outcome(call)}, expected {('ok', result)}",
            )
        numbers = {request.number for _, request in asked(node)}
        expect(
            numbers == set(range(1, number + 1)),
            f"for {number} operations, the client used the sequence numbers {sorted(numbers)}, expected "
            f"1 to {number}",
        )


EVENTS = {"refused": "a refusal", "late": "a stale reply", "silence": "a timeout"}


def one_reply(node, draw, number, call):
    """A refusal, a late reply or silence: the call stays open, and whom it asks next is known."""
    before, what = len(asked(node)), draw.choice(("refused", "late", "silence"))
    last, hint = asked(node)[-1][0], draw.choice((None, "n2", "n3"))
    if what == "late":
        node.deliver("n2", Reply(number - 1, draw.random() < 0.5, None, hint))
    elif what == "refused":
        node.deliver(last, Reply(number, False, None, hint))
    else:
        node.fire("patience")
    if "pause" in node.timers:
        node.fire("pause")
    expect(
        node.outcome(call) is None,
        f"request #{number} should still be pending after {EVENTS[what]}, but its outcome is "
        f"{node.outcome(call)}",
    )
    following = {"n1": "n2", "n2": "n3", "n3": "n1"}[last]
    wanted = [] if what == "late" else [following if what == "silence" or hint is None else hint]
    got = [whom for whom, _ in asked(node)[before:]]
    expect(
        got == wanted,
        f"request #{number} was sent to {last}. After "
        f"{EVENTS[what]}{f' with leader hint {hint}' if what == 'refused' else ''}, the client "
        f"contacted {got}, expected {wanted}",
    )


@checks("10.S", "the store is linearizable for random cluster sizes and faults", points=3, invariants=INVARIANTS)
def any_trouble(program, role="Store"):
    draw = seeded_random()
    for _ in range(4):
        under_trouble(
            program, role, nodes=draw.choice((3, 5)), clients=draw.randint(2, 6), each=draw.randint(4, 8),
            link=LOSSY, runs=4, rounds=4, cuts=True, crashes=True, keys=("u", "v", "w")[: draw.randint(1, 3)],
        )  # fmt: skip


@checks("10.S", "no command is executed twice under longer random schedules", points=2, invariants=INVARIANTS)
def longer_orders(program, role="Store"):
    for clients, each in ((2, 4), (3, 3), (4, 2)):
        limits = Walk(steps_max=170, restarts=2, cuts=2, duplicates=True, timers=16, demotions=10)
        walks(program, store(role, 3, clients, each, f=("append", "append", "get")), count=80, limits=limits, **ONCE)


@checks(
    "10.S",
    "the store is safe under every kind of fault, and makes progress afterwards",
    points=3,
    invariants=INVARIANTS,
)
def everything(program, role="Store"):
    system = store(role, 3, 3, 12, keys=("x", "y"), gap_ms=60)
    small = Small(store(role, 3, 2, 2, f=("append",)), Walk(steps_max=100, restarts=2, cuts=1, duplicates=True))
    goal = Liveness(
        "operations complete",
        lambda run: bool(done(run)) and done(run)[-1].returned_us / 1000 > run.now_ms - 200 or _all_over(run),
        8_000,
    )
    portfolio(program, system, small=small, liveness=goal, events=120_000, until_ms=1_200, **ONCE)


def _all_over(run):
    total = sum(len(run.system.calls(client)) for client in run.system.client_ids)
    return len(run.history) == total and all(op.outcome == "ok" or op.returned_us is not None for op in run.history)
