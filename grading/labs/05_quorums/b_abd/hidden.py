"""Lab 05, hidden checks: the same rules as the public ones, over more of what may happen.

Ids, values, orders and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks import SENDS_VALUE
from checks_b_abd import (
    ACKNOWLEDGES_SENDER,
    ATOMIC,
    ATTEMPTS,
    KEEPS_TIMER,
    STOPS,
    is_atomic,
    tags_name_values,
)
from given import NO_TAG, RETRY_MS, TRIES_MAX, Query, QueryReply, Update, UpdateReply, majority

from labkit import (
    Link,
    Requirement,
    System,
    Walk,
    checks,
    expect,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Stream

PATIENCE_MS = TRIES_MAX * RETRY_MS


@checks("5.6", "a replica keeps the highest tag through random updates and restarts", points=3)
def replica_is_a_maximum(program):
    draw, newest = seeded_random(), (NO_TAG, None)
    clients = tuple(f"c{n}" for n in draw.sample(range(1, 60), 5))
    node = node_harness(program, "Replica", "n3", peers=("n1", "n2"), clients=clients)
    values = {}
    for step in range(200):
        tag = draw.randint(1, 3 + step // 8), draw.choice(clients)
        value = values.setdefault(tag, draw.choice(("", f"value {len(values)}")))
        client, before = draw.choice(clients), len(node.sent)
        node.deliver(client, Update(step, tag, value))
        newest = max(newest, (tag, value), key=lambda pair: pair[0])
        sent = node.sent[before:]
        expect(
            sent == [(client, UpdateReply(step))],
            f"the replica responded to {client}'s update with {sent}, expected one UpdateReply({step})",
            rule=ACKNOWLEDGES_SENDER,
        )
        if draw.random() < 0.15:
            node.restart()
        node.deliver(client, Query(step))
        reply = node.sent_to(client, QueryReply)
        expect(
            (reply.tag, reply.value) == newest,
            f"at step {step}, the replica replied {reply}, expected {newest}",
        )


def signs(count):
    return tuple(f"n{number}" for number in range(1, count + 1))


@checks("5.7", "phases count replicas correctly with random duplicate and delayed replies", points=3)
def phases_count_replicas(program):
    draw = seeded_random()
    for count in (1, 2, 3, 4, 5, 7, 9):
        node = node_harness(program, "SingleWriter", "c7", peers=signs(count))
        for phase in range(1, 16):
            operation, heard = node.invoke("write", None, f"value {phase}"), set()
            asked = node.sent_to("n1", Update).phase
            while len(heard) < majority(count):
                expect(
                    node.outcome(operation) is None,
                    f"c7 ended the phase after replies from only {len(heard)} of {count} replicas",
                )
                replica, late = draw.choice(signs(count)), draw.random() < 0.4
                node.deliver(replica, UpdateReply(draw.randrange(asked) if late else asked))
                heard |= set() if late else {replica}
            expect(
                node.outcome(operation) == ("ok", None),
                f"{len(heard)} of {count} replicas replied; c7's operation is "
                f"{node.outcome(operation) or 'pending'}, expected ('ok', None)",
            )
            expect(
                not node.timers,
                "the operation has ended, but a timer is still set",
                rule=Requirement("no timer remains after an operation has ended"),
            )
            for _ in range(draw.randrange(4)):
                node.deliver(draw.choice(signs(count)), UpdateReply(draw.randint(0, asked)))


@checks("5.7", "the reply that completes a majority counts only for its own phase", points=2)
def last_reply_belongs_to_its_phase(program):
    """A read has two phases: what completes the first is part of it, and no answer to the second."""
    for last in signs(3):
        node = node_harness(program, "RegisterClient", "c7", peers=signs(3))
        operation, phase = node.invoke("read"), node.sent_to("n1", Query).phase
        first, other = (sign for sign in signs(3) if sign != last)
        node.deliver(first, QueryReply(phase, (1, "c1"), "old"))
        node.deliver(last, QueryReply(phase, (2, "c1"), "new"))
        update = node.sent_to("n1", Update)
        expect(
            update.value == "new",
            f"{first} replied 'old' and {last} replied 'new'; c7 sent {update}, expected a write-back of "
            "'new'",
        )
        expect(node.timers, "c7 started its second phase, but has no timer set", rule=KEEPS_TIMER)
        node.deliver(other, UpdateReply(update.phase))
        expect(
            node.outcome(operation) is None,
            f"c7 completed the read after only {other} had acknowledged the second phase; {last} replied "
            "only in the first",
        )


@checks("5.7", "replies are ignored after the client has given up", points=1)
def replies_after_giving_up(program):
    node = node_harness(program, "SingleWriter", "c7", peers=signs(5))
    for turn in range(3):
        operation, phase = node.invoke("write", None, f"value {turn}"), node.sent_to("n1", Update).phase
        for _ in range(TRIES_MAX):
            node.fire()
        for replica in signs(5):
            node.deliver(replica, UpdateReply(phase))
        got = node.outcome(operation)
        expect(
            got == ("info", None),
            f"all replies arrived after c7 had given up; the outcome of the write is {got}, expected "
            "an unknown outcome",
        )


@checks("5.8", "each phase has its own request and its own attempts", points=1)
def phases_have_their_own_tries(program):
    node = node_harness(program, "RegisterClient", "c7", peers=signs(3))
    operation, phase = node.invoke("read"), node.sent_to("n1", Query).phase
    for _ in range(TRIES_MAX - 1):
        node.fire()
    for replica, value in (("n1", "old"), ("n2", "new")):
        node.deliver(replica, QueryReply(phase, (len(value), replica), value))
    request = node.sent_to("n1", Update)
    for turn in range(1, TRIES_MAX):
        before = len(node.sent)
        node.fire()
        got = node.sent[before:]
        expect(
            sorted(got, key=str) == [(sign, request) for sign in signs(3)],
            f"no replica has replied to {request}, the second phase of a read; after timeout {turn}, c7 "
            f"sent {got or 'nothing'}, expected that request to all three",
        )
    node.fire()
    expect(
        node.outcome(operation) == ("info", None),
        f"after {TRIES_MAX} attempts without a reply, the outcome is {node.outcome(operation)}, expected "
        "an unknown outcome",
        rule=ATTEMPTS,
    )


@checks("5.8", "retransmissions go only to silent replicas, with random replies", points=3)
def only_the_silent_are_asked(program):
    draw = seeded_random()
    node = node_harness(program, "SingleWriter", "c7", peers=signs(7))
    for turn in range(1, 25):
        operation, heard = node.invoke("write", None, f"value {turn}"), set()
        request = node.sent_to("n1", Update)
        for _ in range(TRIES_MAX):
            heard |= _some_answer(node, draw, request, room=3 - len(heard))
            before = len(node.sent)
            expect(
                node.outcome(operation) is None,
                f"c7 ended its operation after replies from only {len(heard)} of 7 replicas",
                rule=ATTEMPTS,
            )
            node.fire()
            if node.outcome(operation) is None:
                again = sorted(to for to, message in node.sent[before:] if message == request)
                silent = [sign for sign in signs(7) if sign not in heard]
                expect(
                    again == silent and len(node.sent) - before == len(again),
                    f"c7 retransmitted to {again}, expected one message to each of {silent} and nothing else",
                )
        expect(
            node.outcome(operation) == ("info", None),
            f"c7 never reached a majority; the outcome is {node.outcome(operation)}, expected an unknown outcome",
            rule=ATTEMPTS,
        )
        expect(not node.timers, "the operation has ended, but a timer is still set", rule=STOPS)


def _some_answer(node, draw, request, room):
    chosen = draw.sample(signs(7), draw.randint(0, 1) if room else 0)
    for replica in chosen:
        node.deliver(replica, UpdateReply(request.phase))
    return set(chosen)


@checks("5.9", "a read writes back and returns the newest of random replies", points=3)
def reads_answer_the_newest(program):
    draw = seeded_random()
    node = node_harness(program, "RegisterClient", "c3", peers=signs(5))
    returned = set()  # a majority is known to have these
    for turn in range(40):
        found = {}
        for replica in draw.sample(signs(5), 3):
            tag = draw.randint(1, 4) + turn // 5, draw.choice(("c1", "c2", "c3", "c10"))
            found[replica] = tag, f"{tag}" if tag[0] % 3 else ""  # an empty text is a value
        newest = max(found.values(), key=lambda pair: pair[0])
        operation, phase = node.invoke("read"), node.sent_to("n1", Query).phase
        before = len(node.sent)
        for replica, (tag, value) in found.items():
            node.deliver(replica, QueryReply(phase, tag, value))
        if node.outcome(operation) is None:
            _confirm(node, operation, node.sent[before:], newest)
        elif len(set(found.values())) > 1 and newest not in returned:
            expect(
                False,
                f"the replies {list(found.values())} differ, but the read completed without a write-back",
            )
        returned.add(newest)
        got = node.outcome(operation)
        expect(
            got == ("ok", newest[1]),
            f"the replies were {list(found.values())}; the outcome of the read is {got}, expected ('ok', "
            f"{newest[1]!r})",
        )
    _give_up_a_write(node)
    own = node.sent_to("n1", Update)
    node.invoke("read")
    phase, before = node.sent_to("n1", Query).phase, len(node.sent)
    for replica, tag, value in (("n1", own.tag, own.value), ("n2", (1, "c1"), "old"), ("n3", (1, "c1"), "old")):
        node.deliver(replica, QueryReply(phase, tag, value))
    expect(
        {to for to, _ in node.sent[before:]} == {*signs(5)},
        "c3 found its own unfinished write on n1 alone, and did not write it back to all replicas",
    )


def _give_up_a_write(node):
    """Three replicas answer its query, and none its update."""
    node.invoke("write", None, "mine")
    phase = node.sent_to("n1", Query).phase
    for replica in signs(3):
        node.deliver(replica, QueryReply(phase, (1, "c1"), "old"))
    while node.timers:
        node.fire()


def _confirm(node, operation, sent, newest):
    """The write-back goes to all, with the newest tag and value; two of five confirm, then a third."""
    expect(
        sorted(to for to, _ in sent) == [*signs(5)],
        f"the write-back went to {[to for to, _ in sent]}, expected all five replicas",
    )
    wrong = [
        message
        for _, message in sent
        if not isinstance(message, Update) or (message.tag, message.value) != newest
    ]
    expect(not wrong, f"the client wrote back {wrong[:1]}, expected {newest}")
    phase = node.sent_to("n1", Update).phase
    for replica in ("n2", "n5", "n2"):
        node.deliver(replica, UpdateReply(phase))
    expect(
        node.outcome(operation) is None,
        "the read completed after only two of five replicas had acknowledged the write-back",
    )
    node.deliver("n4", UpdateReply(phase))


@checks("5.10", "tags are unique and exceed every known number", points=3)
def tags_rise(program):
    draw, taken = seeded_random(), {}
    for id in ("c1", "c2", "c12"):
        node, last = node_harness(program, "RegisterClient", id, peers=signs(3)), 0
        for turn in range(25):
            operation, phase = (
                node.invoke("write", None, f"{id}.{turn}"),
                node.sent_to("n1", Query).phase,
            )
            told = [
                (draw.randint(0, turn + 2), draw.choice(("", "c1", "c2", "c12"))) for _ in range(2)
            ]
            before = len(node.sent)
            for replica, tag in zip(draw.sample(signs(3), 2), told, strict=True):
                node.deliver(replica, QueryReply(phase, tag, f"{tag}"))
            updates = {message for _, message in node.sent[before:] if isinstance(message, Update)}
            expect(
                len(updates) == 1,
                f"{id} received the tags {told} and sent {len(updates)} different updates, expected one",
                rule=SENDS_VALUE,
            )
            (update,) = updates
            expect(
                update.value == f"{id}.{turn}",
                f"{id} was asked to write '{id}.{turn}' and sent {update}",
                rule=SENDS_VALUE,
            )
            expect(update.tag not in taken, f"{id} wrote two values with the tag {update.tag}")
            expect(
                update.tag[1] == id,
                f"{id} chose the tag {update.tag}, expected its own id as the second element",
            )
            highest = max(last, *(number for number, _ in told))
            expect(
                update.tag[0] > highest,
                f"{id} received the tags {told} and had already used the number {last}; it chose "
                f"{update.tag}, expected a number above {highest}",
            )
            taken[update.tag], last = update.value, update.tag[0]
            _end_somehow(node, draw, update.phase)
            expect(
                node.outcome(operation),
                "the write reached a majority or ran out of attempts, but did not end",
                rule=Requirement("a write ends when it has a majority or runs out of attempts"),
            )


def _end_somehow(node, draw, phase):
    """A majority confirms, or one replica does and the rest is silence."""
    confirming = draw.choice((signs(3)[1:], signs(3)[:1]))
    for replica in confirming:
        node.deliver(replica, UpdateReply(phase))
    for _ in range(TRIES_MAX):
        if node.timers:
            node.fire()


# -- the part --------------------------------------------------------------------------------------


def board(replicas, *turns):
    """A register on `replicas` nodes, and a client for each text of turns: "wr" writes and then reads."""
    work = {f"k{number}": _calls(number, text) for number, text in enumerate(turns, 1)}
    return System.of(replicas, "Replica", client="RegisterClient", workload=work)


def _calls(client, turns):
    return [
        ("write", None, f"k{client}.{n}") if turn == "w" else ("read",)
        for n, turn in enumerate(turns, 1)
    ]


@checks("5.A", "the register is atomic with one, three and five replicas", points=2, invariants=ATOMIC)
def five_in_any_order(program):
    rough, busy = (
        Walk(steps_max=60, restarts=3, cuts=3),
        Walk(160, restarts=2, cuts=2, timers=8, demotions=12),
    )
    plans = (
        (board(1, "ww", "rrr"), rough),
        (board(3, "wwr", "rrrr", "rrrr"), busy),
        (board(5, "wrw", "rrr", "rwr", "rrw"), busy),
    )
    for system, limits in plans:
        walks(program, system, count=80, limits=limits, derive=[tags_name_values], judge=is_atomic)


@checks("5.A", "the register is atomic when a write reaches only one replica", points=2, invariants=ATOMIC)
def stuck_writes(program):
    """The writer reaches one replica and is then cut off; its value may count, for all or for nobody."""
    system = board(3, "wwwwww", "r" * 16, "r" * 16, "rw" * 6)

    def play(run):
        chance = Stream(run.seed, "stuck")
        for at_ms in range(0, 1_200, 20):
            for reader in system.client_ids[1:]:
                run.at(at_ms, nearest, run, chance, reader)
        for at_ms in range(7, 1_200, 400):
            run.at(at_ms, one_only, run, chance.choice(system.node_ids)).at(at_ms + 350, run.heal)
        run.run(30 * PATIENCE_MS)

    scenarios(
        program,
        system,
        play,
        runs=12,
        derive=[tags_name_values],
        judge=is_atomic,
        needs=("cut link", "cut"),
    )


def one_only(run, replica):
    """The writer k1 reaches `replica` and no other."""
    for other in run.system.node_ids:
        if other != replica:
            run.cut("k1", other)


def nearest(run, chance, client):
    """Two of three replicas are near to `client` now."""
    far = chance.choice(run.system.node_ids)
    for replica in run.system.node_ids:
        run.network.set_link(client, replica, delay_ms=(60, 200) if replica == far else (1, 4))


@checks("5.A", "the register survives repeated crashes of all replicas at once", points=2, invariants=ATOMIC)
def power_cuts(program):
    system = board(3, "wrwrwr", "rwrwrw", "rrrrrr")

    def play(run):
        chance = Stream(run.seed, "power")
        for number in range(8):
            at_ms = 15 + 90 * number + chance.below(40)
            for replica in system.node_ids:
                run.at(at_ms, run.crash_within, replica, chance.below(3)).at(
                    at_ms + 12, run.crash, replica
                )
                run.at(at_ms + 30, run.restart, replica)
        run.run(40 * PATIENCE_MS)
        last = {op.client: op for op in run.history}
        stuck = [str(op) for op in last.values() if op.outcome != "ok"]
        expect(
            not stuck,
            f"these operations did not complete long after the last crash: {', '.join(stuck)}",
            rule=Requirement("operations complete again after all replicas have restarted"),
        )

    needs = ("crash", "crash within a handler", "restart", "late")
    link = Link(delay_ms=(1, 15), duplication=0.1, tail=0.1, tail_ms=2 * RETRY_MS)
    scenarios(
        program,
        system,
        play,
        runs=25,
        link=link,
        derive=[tags_name_values],
        judge=is_atomic,
        needs=needs,
    )


@checks("5.A", "operations complete when any minority fails permanently", points=2, invariants=ATOMIC)
def any_minority(program):
    def play(run):
        chance, ids = Stream(run.seed, "minority"), list(run.system.node_ids)
        for _ in range((len(ids) - 1) // 2):
            gone = ids.pop(chance.below(len(ids)))
            run.at(chance.below(150), chance.choice((run.crash, run.pause)), gone)
        run.run(40 * PATIENCE_MS)
        open_ones = [op for op in run.history if op.outcome != "ok"]
        expect(
            not open_ones,
            f"a majority was up, but {open_ones[0] if open_ones else 'an operation'} did not complete",
        )

    for replicas in (3, 4, 7):
        system = board(replicas, "wrwr", "rwrw", "rwwr")
        scenarios(
            program,
            system,
            play,
            runs=10,
            link=Link(delay_ms=(1, 20), duplication=0.1),
            judge=is_atomic,
        )
