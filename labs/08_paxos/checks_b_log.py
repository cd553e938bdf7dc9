"""Public checks for lab 08b: Multi-Paxos.

The grader runs them with other seeds, and adds hidden checks. The protocol is that of section 3 of Lamport,
Paxos Made Simple (2001). Many scenarios of part L follow the tests of DSLabs, lab 3, and those of garbage
collection follow MIT 6.824 (2015), lab 3. Flexible quorums are from Howard, Malkhi & Spiegelman (2016).
"""

from __future__ import annotations

from contextlib import suppress
from itertools import permutations, product
from random import Random

from checks import CALM, STABLE
from given import (
    ELECTION_MS,
    NO_BALLOT,
    NO_OP,
    AcceptedSlot,
    AcceptSlot,
    Chosen,
    Command,
    Heartbeat,
    HeartbeatReply,
    Nack,
    PrepareAll,
    PromiseAll,
    Reply,
    Request,
    Role,
    Vote,
    majority,
)

from labkit import (
    Bounds,
    KeyValue,
    Link,
    Requirement,
    Stage,
    System,
    Violation,
    Walk,
    checks,
    expect,
    expect_equal,
    linearizable,
    model_check,
    node_harness,
    recovers,
    scenarios,
    walks,
)
from labkit.testing import Stream, Unwritten, counted, trial

UNRELIABLE = Link(delay_ms=(1, 25), loss=0.1, duplication=0.1, tail=0.05, tail_ms=400)

REPROPOSES = Requirement(
    "a new leader proposes in every slot that has a vote and is not known to be chosen",
    look_at="which slots you pass to self.propose",
)
RECOVERY_RANGE = Requirement(
    "recovery proposes only from the first unapplied slot to the last slot with a vote",
    look_at="where your range of slots starts and ends",
)
RECOVERY_ORDER = Requirement("recovery proposes at most once per slot, in increasing slot order")
FIRST_FREE = Requirement("after recovery, self.next_slot is the first free slot")
CHOSEN_COMMAND = Requirement(
    "a slot holds and applies the command that was chosen for it",
    look_at="where the command that you store, and the one that you pass to self.execute, come from",
)
APPLIED_STATE = Requirement(
    "the data reflects exactly the chosen commands up to self.applied",
    look_at="which commands you pass to self.execute, and every change to self.applied",
)
NO_LEADER = Requirement(
    "a replica that knows no leader sends nothing for a new command",
    look_at="the case in which self.leader_id is None",
)
NEW_COMMAND = Requirement(
    "the leader proposes every command that is neither executed nor in self.proposals",
    look_at="each condition under which the leader does not call self.propose",
)
SLOT_COUNTER = Requirement(
    "self.next_slot advances by one for each proposal, and for nothing else",
    look_at="every change to self.next_slot",
)
STOPS_LEADING = Requirement("a replica that steps down abandons its proposals and its heartbeats")
FOLLOWS = Requirement("a replica that sees a higher ballot promises it, and follows the ballot's owner")
STEPS_DOWN_SILENTLY = Requirement("stepping down sends no message")
LEADS_AGAIN = Requirement(
    "a replica that steps down and leads again recovers its votes, and proposes a retried command",
)
KEEPS_STATE = Requirement("stepping down does not change the applied slot, the data or the cached replies")


# -- one replica in the hand -----------------------------------------------------------------------


def replicas(count):
    return tuple(f"n{number}" for number in range(1, count + 1))


def append(number, client="c1", text=None):
    """The `number`-th command of a client, which appends to the key "k"."""
    return Command(client, number, "append", "k", text or f"{client}.{number} ")


def votes(**by_slot):
    """Votes as texts: ``votes(s1=(2, "n2", A))`` is a vote in slot 1, in ballot (2, "n2"), for A."""
    return tuple(Vote(int(slot[1:]), (number, owner), command) for slot, (number, owner, command) in by_slot.items())


def replica_of(program, count=3, *, role="Replica", **disk):
    """n1 of so many replicas, booted from what `disk` says, and two clients."""
    return node_harness(program, role, "n1", peers=replicas(count)[1:], clients=("c1", "c2", "c3", "c4", "c5"), storage=disk)


def ballot_of(node):
    return node.sent_to(node.system[1], PrepareAll).ballot


def leader_of(program, count=3, *, told=None, role="Replica", **disk):
    """n1 leads: it campaigned, and a majority, itself first, has promised; `told` has votes by replica."""
    node = replica_of(program, count, role=role, **disk)
    node.fire("election")
    told = told or {}
    for peer in [*told, *[id for id in replicas(count)[1:] if id not in told]][: majority(count) - 1]:
        node.deliver(peer, PromiseAll(ballot_of(node), told.get(peer, ())))
    return node


def time_out(node):
    """Fire the election timer of a replica that has stepped down."""
    expect("election" in node.timers, "n1 saw a higher ballot, but has no 'election' timer", rule=outbid_waits)
    node.fire("election")


def proposed(node, peer="n2"):
    """The proposals of the present ballot, as (slot, command), in the order in which `peer` was asked."""
    return [(m.slot, m.command) for m in node.all_sent_to(peer, AcceptSlot) if m.ballot == ballot_of(node)]


def accepted_by(node, slot, *peers):
    for peer in peers:
        node.deliver(peer, AcceptedSlot(ballot_of(node), slot))


A, B, C, D = (append(1, client) for client in ("c1", "c2", "c3", "c4"))


# -- 8.6 What may be chosen already ------------------------------------------------------------------


def expect_recovered(node, wanted, next_slot, why, look_at="", rule=None):
    """Expect the (slot, command) proposals `wanted`. `look_at` and `rule` explain a wrong command in a slot."""
    for peer in [id for id in node.system[1:3] if id.startswith("n")]:
        got = proposed(node, peer)
        commands = dict(got)
        for slot, command in wanted:
            what = f"{why}; for slot {slot}, n1 asked {peer} to accept {commands.get(slot, 'nothing')}"
            is_gap = command == NO_OP and rule is None
            expect(slot in commands, f"{what}, expected {command}", rule=recovers_holes if is_gap else REPROPOSES)
            expect_equal(
                commands[slot],
                command,
                f"{why}; for slot {slot}, n1 asked {peer} to accept the wrong command",
                look_at,
                rule=recovers_holes if is_gap else rule or recovers_votes,
            )
        expect_slots(node, [slot for slot, _ in got], [slot for slot, _ in wanted], why)
    expect_next_slot(node, next_slot, why)


def expect_slots(node, got, wanted, why):
    """Compare the slots in which a new leader proposed with `wanted`."""
    what = f"{why}; n1 proposed in the slots {got}, expected {wanted}"
    extra = set(got) - set(wanted)
    has_applied_slot = any(1 <= slot <= node.observe()["applied"] for slot in extra)
    expect(not extra, what, rule=recovers_after_the_applied if has_applied_slot else RECOVERY_RANGE)
    expect(set(got) == set(wanted), what, rule=recovers_holes)
    expect(got == wanted, what, rule=RECOVERY_ORDER)


def expect_next_slot(node, wanted, why):
    """Compare a new leader's first free slot with `wanted`."""
    got = node.observe()["next_slot"]
    expect(got == wanted, f"{why}; self.next_slot is {got}, expected {wanted}", rule=FIRST_FREE)


@checks(
    "8.6",
    "in each slot, the new leader proposes the command of the highest ballot",
    points=3,
    look_at="which of the votes for a slot you use, and which promises you read",
)
def recovers_votes(program):
    for told in (
        {"n2": votes(s1=(1, "n2", B), s2=(3, "n2", A)), "n3": votes(s1=(2, "n3", A), s2=(1, "n3", C))},
        {"n3": votes(s1=(2, "n3", A), s2=(2, "n5", C)), "n5": votes(s1=(1, "n5", B), s2=(10, "n2", A))},
        {"n2": votes(s1=(4, "n2", B)), "n4": votes(s1=(4, "n3", A), s2=(2, "n2", A))},
    ):
        node = leader_of(program, 5, told=told)
        cast = [vote for those in told.values() for vote in those]
        for slot, command in proposed(node):
            of = sorted(vote.ballot for vote in cast if vote.slot == slot)
            lower = next((vote.ballot for vote in cast if vote.slot == slot and vote.command == command != A), None)
            expect(
                lower is None,
                f"slot {slot} has votes in ballots {' and '.join(map(str, of))}; n1 proposed the "
                f"command of {lower}, expected that of the highest, {max(of, default=None)}",
            )
        ballots = [f"in slot {vote.slot}, ballot {vote.ballot}: {vote.command.client}'s command" for vote in cast]
        expect_recovered(node, [(1, A), (2, A)], 3, f"the votes are: {'; '.join(sorted(ballots))}")
    node = leader_of(program, 5, told={"n2": votes(s1=(1, "n2", B)), "n3": votes(s1=(1, "n2", B))},
                     promised=(4, "n1"), accepted=votes(s1=(3, "n1", A), s2=(2, "n1", C)))  # fmt: skip
    expect_recovered(node, [(1, A), (2, C)], 3, "n1's own votes have higher ballots than those of n2 and n3")
    node = leader_of(program, 5, told={"n2": votes(s1=(2, "n2", A)), "n3": votes(s1=(3, "n3", A))},
                     promised=(4, "n1"), accepted=votes(s1=(1, "n1", A)))  # fmt: skip
    expect_recovered(
        node,
        [(1, A)],
        2,
        "three of five replicas voted for the same command, but in different ballots, so it may not "
        "be chosen yet",
    )
    ballots = (9, "n3"), (10, "n10"), (10, "n2"), (2, "n4")
    commands = append(3), append(2), append(1), NO_OP  # the highest ballot has c1's oldest command
    for count in (2, 4, 7):
        size = majority(count)
        own, *others = (
            tuple(Vote(slot, ballots[(at + slot) % size], commands[(at + slot) % size]) for slot in range(1, size + 1))
            for at in range(size)
        )
        told = dict(zip(reversed(replicas(count)), others, strict=False))
        node = leader_of(program, count, told=told, promised=(10, "n2"), accepted=own)
        best = commands[ballots.index(max(ballots[:size]))]
        why = (
            f"{size} of {count} replicas promised, and every slot from 1 to {size} has votes in the ballots "
            f"{ballots[:size]}, the highest from a different replica each time"
        )
        expect_recovered(node, [(slot, best) for slot in range(1, size + 1)], size + 1, why)


@checks(
    "8.6",
    "gaps are filled with no-ops",
    points=2,
    look_at="the slots without any vote that lie before the last slot with a vote",
)
def recovers_holes(program):
    node = leader_of(program, told={"n2": votes(s2=(1, "n2", A), s5=(1, "n2", B))})
    wanted = [(1, NO_OP), (2, A), (3, NO_OP), (4, NO_OP), (5, B)]
    expect_recovered(node, wanted, 6, "there are votes in slots 2 and 5 only")
    disk = {"applied": 1, "chosen": ((1, A), (3, C)), "promised": (1, "n2")}
    node = leader_of(program, told={"n2": votes(s3=(1, "n2", C))}, **disk)
    why = "n1 has applied slot 1 and knows that slot 3 is chosen, and only slot 3 has a vote"
    expect_slots(node, [slot for slot, _ in proposed(node) if slot != 3], [2], f"{why}, so it is not counted here")
    expect_next_slot(node, 4, why)
    told = {"n2": votes(s1=(2, "n2", NO_OP), s2=(2, "n2", NO_OP)), "n3": votes(s1=(1, "n3", B))}
    expect_recovered(
        leader_of(program, 5, told=told),
        [(1, NO_OP), (2, NO_OP)],
        3,
        "the highest votes in slots 1 and 2 are for no-ops, which count like any other command",
        look_at="whether you treat a vote for a no-op differently from other votes",
        rule=recovers_votes,
    )
    node = leader_of(program, told={"n2": votes(s3=(1, "n2", C), s5=(1, "n2", B))}, **disk)
    wanted = [(2, NO_OP), *([(3, C)] if 3 in dict(proposed(node)) else []), (4, NO_OP), (5, B)]
    why = "n1 has applied slot 1 and knows that slot 3 is chosen, and there are votes in slots 3 and 5"
    expect_recovered(node, wanted, 6, why)
    node = leader_of(program, told={"n2": votes(s9=(1, "n2", A), s30=(1, "n2", B))})
    wanted = [(slot, {9: A, 30: B}.get(slot, NO_OP)) for slot in range(1, 31)]
    expect_recovered(node, wanted, 31, "there are votes in slots 9 and 30 only")


@checks(
    "8.6",
    "nothing is proposed in slots that have been applied",
    points=2,
    look_at="where your range of slots starts",
)
def recovers_after_the_applied(program):
    disk = {"applied": 3, "chosen": ((1, A), (2, B), (3, C)), "promised": (2, "n2")}
    for told, wanted, free in (
        (votes(s4=(1, "n2", D)), [(4, D)], 5),
        (votes(s2=(1, "n2", B), s3=(2, "n2", C), s5=(1, "n2", D)), [(4, NO_OP), (5, D)], 6),
        (votes(s1=(1, "n2", A)), [], 4),
        ((), [], 4),
    ):
        node = leader_of(program, told={"n2": told}, **disk)
        expect_recovered(
            node, wanted, free, f"n1 has applied slots 1 to 3, and n2 reported {told or 'no votes'}"
        )
    disk = {"applied": 1, "chosen": ((1, A),), "answers": ((A.client, Reply(1, None)),), "promised": (2, "n2")}
    node = leader_of(program, told={"n2": votes(s2=(1, "n2", A))}, **disk)
    expect_recovered(
        node,
        [(2, A)],
        3,
        "c1 retried, so its command, which n1 applied in slot 1, may also be chosen in slot 2",
    )
    for told, wanted, free in (((), [], 10), (votes(s11=(1, "n2", D)), [(10, NO_OP), (11, D)], 12)):
        node = leader_of(program, told={"n2": told}, applied=9, promised=(2, "n2"))
        why = f"n1 has applied and discarded slots 1 to 9, and n2 reported {told or 'no votes'}"
        expect_recovered(node, wanted, free, why)


@checks("8.6", "a leader starts at the first free slot, which is slot 1 in an empty log", points=1, also_needs=("8.10",))
def recovers_nothing(program):
    for count in (3, 5):
        expect_recovered(leader_of(program, count), [], 1, "no replica has voted in any slot")
    node = leader_of(program, told={"n2": votes(s1=(1, "n2", A))})
    with suppress(Unwritten):  # without exercise 8.9 a leader leads for ever
        node.deliver("n3", PrepareAll((5, "n3"), 1))
        time_out(node)
        node.deliver("n2", PromiseAll(ballot_of(node), ()))
        expect_recovered(
            node,
            [(1, A)],
            2,
            "n1 proposed c1's command in slot 1, was preempted, and now leads a higher ballot",
        )
        node.deliver("n3", PrepareAll((9, "n3"), 1))
        time_out(node)
        node.deliver("n3", PromiseAll(ballot_of(node), votes(s1=(9, "n3", B), s3=(9, "n3", C))))
        why = "n1 leads for the third time, and n3 reports votes in slots 1 and 3 from a later ballot than n1's last"
        expect_recovered(node, [(1, B), (2, NO_OP), (3, C)], 4, why)
    with suppress(Unwritten):  # a single replica applies its proposals at once, which needs 8.7 and 8.10
        old = votes(s1=(1, "n1", A), s2=(1, "n1", B), s3=(1, "n1", C))
        node = leader_of(program, 1, promised=(1, "n1"), accepted=old)
        saved = [vote for effect in node.effects if effect[0] == "save" for vote in effect[1].get("accepted", ())]
        got = sorted({vote.slot for vote in saved if vote.ballot == (2, "n1")})
        expect(
            {1, 2, 3} <= set(got),
            f"n1 is the only replica and had votes in slots 1 to 3; it proposed in the slots {got}, expected [1, 2, 3]",
            look_at="self.applied, which changes during self.propose if there is only one replica",
            rule=REPROPOSES,
        )


# -- 8.7 In order, without gaps ----------------------------------------------------------------------


def history_of(count):
    """Commands of different clients for slots 1 to count, and the map after each slot."""
    commands = [append(1, f"c{slot}", f"{slot} ") for slot in range(1, count + 1)]
    texts = ["".join(f"{n} " for n in range(1, slot + 1)) for slot in range(count + 1)]
    return commands, texts


def expect_applied(node, applied, texts, why, rule=None):
    """Expect that the slots up to `applied` have been applied. `rule` explains any difference."""
    seen = node.observe()
    got, text = seen["applied"], dict(seen["data"]).get("k", "")
    expect(got == applied, f"{why}; n1's self.applied is {got}, expected {applied}", rule=rule or applies_in_order)
    expect(
        text == texts[applied],
        f"{why}; n1 has applied up to slot {got}, and the key 'k' has {text!r}, expected {texts[applied]!r}",
        rule=rule or APPLIED_STATE,
    )


def expect_learned(node, slots, rule=None):
    """Deliver Chosen for `slots`. If the state ends up wrong, report the message since which it has been wrong."""
    commands, texts = history_of(max(slots))
    due = 0
    wrong = None
    for count, slot in enumerate(slots, 1):
        node.deliver("n2", Chosen(slot, commands[slot - 1]))
        while due + 1 in slots[:count]:
            due += 1
        seen = node.observe()
        got = seen["applied"], dict(seen["data"]).get("k", "")
        if got == (due, texts[due]):
            wrong = None
        elif wrong is None:
            wrong = len(trial().taken), list(slots[:count]), got, due
    if wrong:
        steps, arrived, (applied, text), due = wrong
        trial().end_steps_at(steps)
        why = f"Chosen messages arrived for the slots {arrived}"
        expect(applied == due, f"{why}; n1's self.applied is {applied}, expected {due}", rule=rule or applies_in_order)
        expect_equal(text, texts[due], f"{why}; the value of the key 'k' is wrong", rule=rule or APPLIED_STATE)


class Follower:
    """A follower and a model of its log. Messages arrive in any order, and it can crash between two saves."""

    def __init__(self, program, slots):
        self.program, (self.commands, self.texts) = program, history_of(slots)
        self.node = replica_of(program, promised=(3, "n2"))
        self.applied, self.log = 0, {"accepted": set(), "chosen": set()}

    def vote(self, draw):
        slot = self._slot(draw)
        loses = slot % 2  # a higher ballot, which n1 never sees, chooses another command in odd slots
        command = append(1, f"c{100 + slot}", "lost ") if loses else self.commands[slot - 1]
        self.node.deliver("n2", AcceptSlot((3, "n2"), slot, command))
        if slot > self.applied:
            self.log["accepted"].add(slot)

    def learn(self, draw):
        slot, disk, chosen = self._slot(draw), dict(self.node.storage), self.log["chosen"]
        why = f"n1 should have applied up to slot {self.applied}, with slots {sorted(chosen)} in self.chosen"
        if lost := sorted(at for at in self.log["accepted"] if at % 2 and at > self.applied):
            why += f", and votes in slots {lost} for commands that are not chosen"
        self.node.deliver("n2", Chosen(slot, self.commands[slot - 1]))
        is_new = slot > self.applied and slot not in chosen
        if is_new:
            chosen.add(slot)
        if is_new or self.node.observe()["applied"] > self.applied:  # a duplicate may resume, but need not
            while self.applied + 1 in chosen:
                self.applied += 1
        duplicate = None if is_new else applies_once
        self._expect_log(f"{why}, and then Chosen arrived for slot {slot}", keeps_the_chosen, duplicate)
        saves = [effect[1] for effect in self.node.effects if effect[0] == "save"]
        if len(saves) > 1 and draw.random() < 0.3:  # it crashed in this handler
            for save in saves[: draw.randrange(1, len(saves))]:
                disk.update(save)
            self.node = replica_of(self.program, **disk)
            self._recover()

    def forget(self, draw):
        slot, had = max(0, self.applied - draw.randrange(6)), self.log
        self.node.deliver("n2", Heartbeat((3, "n2"), slot))
        self.log = {name: {at for at in slots if at > slot} for name, slots in had.items()}
        why = f"n1 voted and learned slots out of order, and every replica has applied up to slot {slot}"
        self._expect_log(why, forgets_those, forgets_no_results)
        if self.log != had:
            for name, got in self._stored().items():
                wanted = sorted(self.log[name])
                expect(
                    sorted(got) == wanted,
                    f"{why}; {name!r} on its disk has slots {sorted(got)}, expected {wanted}",
                    rule=forgets_on_disk,
                )

    def restart(self, _draw):
        self.node.restart()
        self._recover()

    def _slot(self, draw):
        return min(max(1, self.applied + draw.choice((-1, 0, 1, 1, 2, 2, 3, 4, 5))), len(self.commands))

    def _stored(self):
        disk = self.node.storage
        return {"accepted": {vote.slot for vote in disk.get("accepted", ())}, "chosen": set(dict(disk.get("chosen", ())))}

    def _recover(self):
        self.applied, self.log = self.node.storage.get("applied", 0), self._stored()

    def _expect_log(self, why, log_rule, applied_rule):
        expect_applied(self.node, self.applied, self.texts, why, applied_rule)
        seen = self.node.observe()
        for name, slots in self.log.items():
            got = sorted(dict(seen[name]))
            expect(got == sorted(slots), f"{why}; self.{name} has slots {got}, expected {sorted(slots)}", rule=log_rule)
        for slot, got in dict(seen["chosen"]).items():
            wanted = self.commands[slot - 1]
            expect_equal(got, wanted, f"{why}; self.chosen[{slot}] is wrong", rule=CHOSEN_COMMAND)


def expect_follower(program, *events):
    """Compare a follower with the model in runs of these events, which are the same for every seed."""
    for seed in range(3):
        model, draw = Follower(program, 20), Random(seed)
        for _ in range(80):
            draw.choice(events)(model, draw)


@checks(
    "8.7",
    "slots are applied in order, without gaps, as early as possible",
    points=3,
    look_at="the condition under which a slot is applied, and what happens to the slots after it",
)
def applies_in_order(program):
    commands, texts = history_of(4)
    for order in permutations(range(1, 5)):
        node, there = replica_of(program), set()
        for slot in order:
            node.deliver("n2", Chosen(slot, commands[slot - 1]))
            there.add(slot)
            applied = next(n for n in range(5) if n + 1 not in there)
            expect_applied(
                node,
                applied,
                texts,
                f"Chosen messages arrived for slots {', '.join(map(str, order[: len(there)]))}, in "
                "this order",
            )
            for disk in [effect[1] for effect in node.effects if effect[0] == "save" and "applied" in effect[1]]:
                text = dict(disk["data"]).get("k", "")
                expect(
                    text == texts[disk["applied"]],
                    f"a crash while handling slot {slot} could leave applied = {disk['applied']} on "
                    f"disk with the value {text!r}, expected {texts[disk['applied']]!r}",
                    look_at="the order of incrementing self.applied and calling self.execute, which saves it",
                    rule=APPLIED_STATE,
                )
    commands, texts = history_of(30)
    node = replica_of(program)
    expect_learned(node, range(30, 0, -1))
    kept = sorted(dict(node.observe()["chosen"]))
    expect(
        kept == [*range(1, 31)],
        f"slots 1 to 30 were applied; self.chosen has {kept}, expected all of them",
        rule=keeps_the_chosen,
    )
    node = replica_of(program, applied=8, data=(("k", texts[8]),), chosen=((10, commands[9]), (12, commands[11])))
    why = "n1 restarted with slots 1 to 8 applied and discarded, and slots 10 and 12 chosen; then it learned"
    for slot, applied in ((13, 8), (9, 10), (11, 13)):
        node.deliver("n3", Chosen(slot, commands[slot - 1]))
        why += f" slot {slot}" if slot == 13 else f" and slot {slot}"
        expect_applied(node, applied, texts, why)
    for slots in ((2, 4), (4,)):  # the duplicate of slot 2 may be ignored, but the new slot 4 may not
        node = replica_of(program, applied=1, data=(("k", texts[1]),), chosen=tuple(enumerate(commands[:3], 1)))
        why = "n1 stored slots 1 to 3 as chosen and crashed after applying slot 1"
        for slot in slots:
            node.deliver("n2", Chosen(slot, commands[slot - 1]))
            why += f"; then Chosen arrived for slot {slot}"
            is_ignored = slot == 2 and node.observe()["applied"] == 1
            expect_applied(node, 1 if is_ignored else max(3, slot), texts, why)
    for order in permutations((1, 2, 3)):
        node = leader_of(program, told={"n2": votes(s1=(1, "n2", B), s3=(1, "n2", C))}, promised=(1, "n2"))
        for slot in order:
            node.deliver("n3", Chosen(slot, commands[slot - 1]))
        why = f"n1 proposed in slots 1 to 3, but a later leader announced other commands for the slots {order}"
        expect_applied(node, 3, texts, why, CHOSEN_COMMAND if node.observe()["applied"] == 3 else None)
    expect_follower(program, *[Follower.learn] * 8, *[Follower.vote] * 3, Follower.restart)


@checks(
    "8.7",
    "duplicate Chosen messages change nothing",
    points=1,
    look_at="what on_chosen does for a slot that it has seen before",
)
def applies_once(program):
    commands, texts = history_of(4)
    node = replica_of(program)
    expect_learned(node, (1, 1, 3, 1, 3, 2, 2, 3, 1), rule=applies_once)
    node.restart()
    node.deliver("n3", Chosen(2, commands[1]))
    node.deliver("n3", Chosen(4, commands[3]))
    expect_applied(
        node,
        4,
        texts,
        "after a restart, a duplicate for slot 2 arrived, and then slot 4",
        rule=Requirement("after a restart, a replica ignores duplicates and applies new slots"),
    )
    node = replica_of(program, applied=3, data=(("k", texts[3]),))
    for slot in (2, 3):
        node.deliver("n2", Chosen(slot, commands[slot - 1]))
        kept = sorted(dict(node.observe()["chosen"]))
        expect(
            not kept,
            f"slots 1 to 3 were applied and discarded; after a duplicate Chosen for slot {slot}, n1 "
            f"stores slots {kept}, expected none",
        )
    node = leader_of(program, told={"n2": votes(s1=(1, "n2", A))})
    accepted_by(node, 1, "n2")
    sent = node.deliver("n3", Chosen(1, A))
    expect(not sent, f"the leader n1 had applied slot 1, but a duplicate Chosen made it send {sent}")


@checks("8.7", "a no-op is applied like any other command", points=1, look_at="which commands you pass to execute")
def applies_no_ops(program):
    node = replica_of(program)
    for slot, command in enumerate((A, NO_OP, NO_OP, B, A), 1):
        node.deliver("n2", Chosen(slot, command))
        node.restart()
        got = node.observe()["applied"]
        is_saved = Requirement("every slot is applied with self.execute, which saves self.applied")
        expect(
            got == slot,
            f"every slot up to {slot} was chosen, the last with "
            f"{'a no-op' if command == NO_OP else 'a command'}; after a restart, n1's self.applied is "
            f"{got}, expected {slot}",
            rule=None if command == NO_OP else is_saved,
        )
    node = replica_of(program)
    for slot, command in ((5, B), (4, A), (3, NO_OP), (2, NO_OP), (1, A)):
        node.deliver("n2", Chosen(slot, command))
    why = "slots 1 to 5 hold c1's command, two no-ops, c1's command again and c2's, and arrived in reverse order"
    expect_applied(node, 5, {5: A.value + B.value}, why)


@checks(
    "8.7",
    "chosen commands and votes are kept for other replicas",
    points=1,
    look_at="which entries you add to or remove from self.chosen and self.accepted",
)
def keeps_the_chosen(program):
    commands, _ = history_of(4)
    node = replica_of(program)
    for slot in (2, 1, 4):
        node.deliver("n2", Chosen(slot, commands[slot - 1]))
    kept = dict(node.observe()["chosen"])
    wanted = {slot: commands[slot - 1] for slot in (1, 2, 4)}
    expect(
        kept == wanted,
        f"slots 2, 1 and 4 were chosen, but self.chosen is {kept}; keep all three, because a lagging "
        "replica may need them",
    )
    node = replica_of(program, promised=(1, "n2"), accepted=votes(s1=(1, "n2", A), s3=(1, "n2", B)))
    for slot, command in ((1, C), (3, B)):
        node.deliver("n2", Chosen(slot, command))
    kept = dict(node.observe()["chosen"])
    expect_equal(
        kept,
        {1: C, 3: B},
        "n1 voted for c1's command in slot 1, but c3's was chosen there, and c2's in slot 3; self.chosen is "
        "wrong",
        rule=CHOSEN_COMMAND,
    )
    kept = sorted(dict(node.observe()["accepted"]))
    expect(
        kept == [1, 3],
        f"n1 voted in slots 1 and 3, which were then chosen; it has votes in {kept}, expected [1, 3], "
        "because a new leader may need them",
    )


@checks(
    "8.7",
    "the leader replies once when a slot is applied, and no earlier",
    points=2,
    look_at="when self.execute is called, and whether on_chosen sends anything itself",
)
def answers_in_order(program):
    told = {"n2": votes(s1=(1, "n2", append(1, "c1")), s2=(1, "n2", append(1, "c2")))}
    node = leader_of(program, told=told)
    accepted_by(node, 2, "n3")
    early = node.all_sent_to("c2", Reply)
    expect(
        not early,
        f"slot 2 is chosen and slot 1 is not, but c2 already got {early}; slot 1 must be applied first",
    )
    free = node.observe()["next_slot"]
    expect(
        free == 3,
        f"the leader proposed in slots 1 and 2, and slot 2 is chosen; self.next_slot is {free}, expected 3",
        rule=SLOT_COUNTER,
    )
    accepted_by(node, 1, "n2")
    for client in ("c1", "c2"):
        got = node.all_sent_to(client, Reply)
        expect(
            got == [Reply(1, None)],
            f"slots 1 and 2 are chosen; {client} got {got}, expected [{Reply(1, None)}]",
        )


# -- 8.8 A request -----------------------------------------------------------------------------------


class Requests:
    """A replica that changes roles while clients retry. Each request is compared with the rules of 8.8."""

    def __init__(self, program):
        self.program, self.node = program, replica_of(program)
        self.decided = {}  # slot -> the vote that chose its command, whether or not n1 knows it

    def request(self, draw):
        client = draw.choice(("c1", "c2", "c3"))
        number = max(1, self._executed(client) + draw.choice((0, 1, 1, 1)))
        command = append(number, client) if number % 3 else Command(client, number, "get", "k")
        source, seen, before = draw.choice((client, client, "n3")), self.node.observe(), len(self.node.sent)
        self.node.deliver(source, Request(command))
        sent, allowed = sorted(self.node.sent[before:], key=str), self._allowed(seen, source, command)
        why = (
            f"n1 is a {seen['role'].value} with leader_id {seen['leader_id']}, has applied up to slot "
            f"{seen['applied']} and has proposals in slots {sorted(dict(seen['proposals']))}; {source} sent it {command}"
        )
        if sent not in allowed:
            rule = self._rule(seen, source, command, sent)
            expect_equal(sent, allowed[0], f"{why}; the list of messages that it sent is wrong", rule=rule)
        if seen["role"] is Role.LEADER:
            got = self.node.observe()["next_slot"]
            wanted = seen["next_slot"] + any(isinstance(message, AcceptSlot) for _, message in sent)
            expect(got == wanted, f"{why}; self.next_slot is now {got}, expected {wanted}", rule=SLOT_COUNTER)

    def elect(self, _draw):
        """A follower becomes a candidate, and a candidate becomes the leader."""
        seen = self.node.observe()
        if seen["role"] is Role.FOLLOWER:
            self.node.fire("election")
        elif seen["role"] is Role.CANDIDATE:
            reported = tuple(vote for slot, vote in sorted(self.decided.items()) if slot > seen["applied"])
            self.node.deliver("n2", PromiseAll(seen["promised"], reported))

    def choose(self, draw):
        seen = self.node.observe()
        if seen["role"] is Role.LEADER and seen["proposals"]:
            slot, command = draw.choice(sorted(dict(seen["proposals"]).items()))
            self.decided[slot] = Vote(slot, seen["promised"], command)
            self.node.deliver("n2", AcceptedSlot(seen["promised"], slot))

    def preempt(self, draw):
        """Another leader replaces n1's undecided proposals. n1 misses its votes and some of its Chosen messages."""
        seen, leader = self.node.observe(), draw.choice(("n2", "n3"))
        ballot = (seen["promised"][0] + 1, leader)
        try:
            self.node.deliver(leader, Heartbeat(ballot, 0))
        except Unwritten:  # without exercise 8.9, n1 restarts as a follower
            self.node = replica_of(self.program, **self.node.storage | {"promised": ballot})
            self.node.deliver(leader, Heartbeat(ballot, 0))
        for slot in range(seen["applied"] + 1, max([0, *dict(seen["accepted"]), *self.decided]) + 1):
            other = draw.choice((NO_OP, append(self._executed("c4") + 1, "c4")))
            vote = self.decided.setdefault(slot, Vote(slot, ballot, other))
            if draw.random() < 0.8:
                self.node.deliver(leader, Chosen(slot, vote.command))

    def restart(self, _draw):
        self.node.restart()

    def _executed(self, client):
        """The client's last request in the gapless prefix of the decided log."""
        slot, number = 1, 0
        while vote := self.decided.get(slot):
            slot, number = slot + 1, max(number, vote.command.number if vote.command.client == client else 0)
        return number

    def _rule(self, seen, source, command, sent):
        """Return the rule of exercise 8.8 that applies to this request."""
        last = dict(seen["answers"]).get(command.client)
        if last and last.number >= command.number:
            return answers_again
        if seen["role"] is Role.LEADER:
            return proposes_in_next_slot if sent else NEW_COMMAND
        if seen["role"] is Role.CANDIDATE:
            return candidate_waits
        if not seen["leader_id"]:
            return NO_LEADER
        return passes_on if source == command.client else passes_on_once

    def _allowed(self, seen, source, command):
        """The lists of messages that n1 may send, starting with that of the reference solution."""
        last = dict(seen["answers"]).get(command.client)
        if last and last.number >= command.number:
            return [[(command.client, last)] if last.number == command.number else []]
        if seen["role"] is not Role.LEADER:
            return [[(seen["leader_id"], Request(command))] if seen["leader_id"] and source == command.client else []]
        proposal = [(peer, AcceptSlot(seen["promised"], seen["next_slot"], command)) for peer in ("n2", "n3")]
        in_log = [*dict(seen["proposals"]).values(), *dict(seen["chosen"]).values()]
        may_skip = any(one.client == command.client and one.number >= command.number for one in in_log)
        return [proposal, []] if may_skip else [proposal]


def expect_requests(program):
    """Send requests to a replica in runs that are the same for every seed."""
    events = [*[Requests.request] * 9, *[Requests.elect] * 6, *[Requests.choose] * 3, *[Requests.preempt] * 2, Requests.restart]
    for seed in range(3):
        model, draw = Requests(program), Random(seed)
        for _ in range(120):
            draw.choice(events)(model, draw)


@checks(
    "8.8",
    "the leader proposes each command in the next free slot, and sends nothing else",
    points=2,
    look_at="the arguments of self.propose, when self.next_slot changes, and which other branches run",
)
def proposes_in_next_slot(program):
    for told, first in (({}, 1), ({"n2": votes(s2=(1, "n2", D))}, 3)):
        node = leader_of(program, told=told)
        recovered = proposed(node)
        for turn, (source, command) in enumerate((("c1", A), ("c2", Command("c2", 1, "get", "k")), ("n3", C), ("c1", append(2)))):
            before = len(node.sent)
            node.deliver(source, Request(command))
            sent = node.sent[before:]
            wanted = [(peer, AcceptSlot(ballot_of(node), first + turn, command)) for peer in ("n2", "n3")]
            expect_equal(
                sorted(sent, key=str),
                wanted,
                f"{source} sent {command.client}'s command to the leader, whose next free slot is "
                f"{first + turn}; the list of messages that it sent is wrong",
                rule=None if sent else NEW_COMMAND,
            )
        expect(proposed(node)[: len(recovered)] == recovered, "the leader changed its proposal for a slot")
    node = leader_of(program)
    for client, command in (("c1", A), ("c2", B)):
        node.deliver(client, Request(command))
    accepted_by(node, 2, "n2")
    node.deliver("c3", Request(C))
    got = proposed(node)[2:]
    expect(
        got == [(3, C)],
        f"slot 2 was chosen before slot 1, and then c3 sent a request; the leader proposed {got}, "
        "expected c3's command in slot 3",
        rule=None if got else NEW_COMMAND,
    )
    with suppress(Unwritten):  # without exercise 8.9 a leader leads for ever
        node = leader_of(program)
        node.deliver("c1", Request(A))
        for slot, command in ((1, B), (2, C)):
            node.deliver("n3", AcceptSlot((5, "n3"), slot, command))
        time_out(node)
        node.deliver("n2", PromiseAll(ballot_of(node), ()))
        node.deliver("c1", Request(A))
        got, wanted = proposed(node), [(1, B), (2, C), (3, A)]
        expect_equal(
            got,
            wanted,
            "n3 used slots 1 and 2; then n1 became leader again, and c1 retried its command; n1 did not "
            "propose as expected",
            rule=NEW_COMMAND if got == wanted[:2] else None,
        )
    for count in (2, 4, 7):
        node, commands = leader_of(program, count), [append(1, f"c{n % 5 + 1}", "x") for n in range(5)]
        commands += [append(number, "c1", "x") for number in range(2, 22)]
        for command in commands:
            node.deliver(command.client, Request(command))
        got = proposed(node, replicas(count)[-1])
        for slot, command in enumerate(commands, 1):
            expect(
                got[slot - 1 : slot] == [(slot, command)],
                f"the leader of {count} replicas received {len(commands)} different commands that all append 'x'; "
                f"its proposal number {slot} is {got[slot - 1 : slot] or 'missing'}, expected {(slot, command)}",
                rule=NEW_COMMAND if len(got) < len(commands) else None,
            )
    expect_requests(program)


@checks(
    "8.8",
    "a retry of an executed command gets the cached reply, and is not proposed again",
    points=1,
    look_at="whether self.answer_again runs first for every request, and what you do when it returns True",
)
def answers_again(program):
    node = leader_of(program, answers=(("c1", Reply(3, "three")),), applied=3, promised=(1, "n2"))
    before = len(node.sent)
    node.deliver("c1", Request(append(3)))
    sent = node.sent[before:]
    expect(
        sent == [("c1", Reply(3, "three"))],
        f"c1 retried its command 3, which had been executed; the leader sent {sent}, expected only "
        "the cached reply",
    )
    sent = node.deliver("c1", Request(append(2)))
    expect(
        not sent,
        "a duplicate of c1's command 2 arrived after command 3 had been executed; the leader sent "
        f"{sent}, expected nothing",
    )
    node.deliver("c1", Request(append(4)))
    got = proposed(node)
    expect(
        got == [(4, append(4))],
        f"c1 sent its new command 4; the leader proposed {got}, expected that command in slot 4",
        rule=proposes_in_next_slot if got else NEW_COMMAND,
    )
    sent = follower_of(program, answers=(("c1", Reply(3, "three")),), applied=3).deliver("c1", Request(append(3)))
    expect(
        sent == [Reply(3, "three")],
        f"c1 retried its command 3 at a follower that had executed it; the follower sent {sent}, "
        "expected the cached reply",
    )
    for state, node in in_each_role(program, answers=(("c1", Reply(10, None)),), applied=3).items():
        for source, (number, wanted) in product(("c1", "n3"), ((10, [("c1", Reply(10, None))]), (9, []))):
            before = len(node.sent)
            node.deliver(source, Request(append(number)))
            expect_equal(
                node.sent[before:],
                wanted,
                f"n1 is {state} and has executed c1's command 10; {source} sent it c1's command {number}, and "
                "the list of messages that it sent is wrong",
            )


def in_each_role(program, count=3, **disk):
    """Return n1 in each of its roles, by description, after it has started from `disk`."""
    candidate = replica_of(program, count, promised=(3, "n2"), **disk)
    candidate.fire("election")
    return {
        "the leader": leader_of(program, count, promised=(3, "n2"), **disk),
        "a candidate": candidate,
        "a follower of n2": follower_of(program, "n2", count, **disk),
        "a follower that knows no leader": replica_of(program, count, promised=(3, "n2"), **disk),
    }


def follower_of(program, leader="n2", count=3, **disk):
    """n1 follows `leader`: it has promised its ballot before, and hears its heartbeat."""
    node = replica_of(program, count, promised=(3, leader), **disk)
    node.deliver(leader, Heartbeat((3, leader), 0))
    return node


@checks(
    "8.8",
    "a follower forwards a client's request to the leader, and sends nothing else",
    points=2,
    look_at="what a follower sends, to whom, and under which conditions",
)
def passes_on(program):
    for leader in ("n2", "n3"):
        node = follower_of(program, leader)
        for times in ("", " again, because a message was lost"):
            before = len(node.sent)
            node.deliver("c1", Request(A))
            sent = node.sent[before:]
            expect(
                sent == [(leader, Request(A))],
                f"n1 follows {leader}, and c1 sent it a request{times}; n1 sent {sent or 'nothing'}, "
                f"expected the same request to {leader}",
            )
    node = replica_of(program, promised=(3, "n2"))
    node.deliver("c1", Request(A))
    expect(not node.sent, f"n1 knows no leader, but c1's request made it send {node.sent}", rule=NO_LEADER)
    get = Request(Command("c2", 1, "get", "k"))
    expect_forwarded(follower_of(program, "n5", 5, data=(("k", "old"),)), get, "n5", "n1 follows n5")
    with suppress(Unwritten):  # needs exercise 8.9
        node = leader_of(program)
        node.deliver("c1", Request(A))
        for ballot in ((5, "n3"), (6, "n2")):
            node.deliver(ballot[1], Heartbeat(ballot, 0))
            for request in (Request(A), get):
                expect_forwarded(node, request, ballot[1], f"n1 was the leader, and now follows ballot {ballot}")


def expect_forwarded(node, request, leader, why):
    """Deliver a client's request, which the replica must forward to `leader`."""
    before, client = len(node.sent), request.command.client
    node.deliver(client, request)
    expect(
        node.sent[before:] == [(leader, request)],
        f"{why}, and {client} sent it {request}; it sent {node.sent[before:] or 'nothing'}, expected the "
        f"same request to {leader}",
        rule=passes_on,
    )


@checks("8.8", "a forwarded request is not forwarded again", points=2, look_at="how you tell a client from a peer")
def passes_on_once(program):
    node = follower_of(program)
    before = len(node.sent)
    node.deliver("n3", Request(A))
    node.deliver("n2", Request(B))
    sent = node.sent[before:]
    expect(
        not sent,
        f"n3 and n2 forwarded requests to n1, which is not the leader; it sent {sent}, expected "
        "nothing, because a request could loop forever",
    )
    peers = ("oslo", "cairo", "n10")
    node = node_harness(program, "Replica", "n1", peers=peers, clients=("nina",), storage={"promised": (3, "oslo")})
    node.deliver("oslo", Heartbeat((3, "oslo"), 0))
    request, why = Request(append(1, "nina")), f"n1's peers are {', '.join(peers)}, of which oslo leads"
    for peer in peers:
        sent = node.deliver(peer, request)
        expect(not sent, f"{why}; {peer} forwarded a request, and n1 sent {sent}, expected nothing")
    expect_forwarded(node, request, "oslo", why)


@checks(
    "8.8",
    "a candidate neither proposes nor forwards a new command",
    points=1,
    look_at="your tests of self.role and self.leader_id",
)
def candidate_waits(program):
    node = replica_of(program)
    node.fire("election")
    before = len(node.sent)
    node.deliver("c1", Request(A))
    expect(
        len(node.sent) == before, f"n1 is only a candidate, but a request made it send {node.sent[before:]}"
    )


# -- 8.9 Giving way ----------------------------------------------------------------------------------


def outbids(number, owner):
    """Messages by which a higher ballot may become known, with their senders."""
    ballot = (number, owner)
    return (
        (owner, PrepareAll(ballot, 1)),
        (owner, Heartbeat(ballot, 0)),
        (owner, AcceptSlot(ballot, 7, D)),
        ("n2", Nack((1, "n1"), ballot)),
    )


@checks("8.9", "a leader that sees a higher ballot steps down", points=3)
def outbid_leader_stops(program):
    for source, message in outbids(5, "n3"):
        node = leader_of(program, answers=(("c5", Reply(7, "seven")),))
        node.deliver("c1", Request(A))
        old = ballot_of(node)
        sent = node.deliver(source, message)
        expect(
            len(sent) == (not isinstance(message, Nack)),
            f"after {message}, n1 sent {sent}, expected {'nothing' if isinstance(message, Nack) else 'only one reply'}",
            rule=STEPS_DOWN_SILENTLY if sent else FOLLOWS,
        )
        seen = node.observe()
        promised = node.attributes()["promised"]
        expect(
            promised == (5, "n3"),
            f"n1 led ballot {old} and received {message}; self.promised is {promised}, expected (5, 'n3')",
            rule=FOLLOWS,
        )
        expect(
            seen["role"] is Role.FOLLOWER,
            f"n1 led ballot {old} and saw (5, 'n3') in {message}; its role is {seen['role']}, "
            "expected Role.FOLLOWER",
        )
        expect(
            seen["leader_id"] == "n3",
            f"n1 saw ballot (5, 'n3'); its leader_id is {seen['leader_id']}, expected n3",
            rule=FOLLOWS,
        )
        expect(
            "heartbeat" not in node.timers,
            f"n1 was preempted by {message}, but its 'heartbeat' timer is still set",
            rule=STOPS_LEADING,
        )
        expect(
            not seen["proposals"],
            f"n1 was preempted by {message}, but still has the proposals {seen['proposals']} of its "
            "old ballot",
            rule=STOPS_LEADING,
        )
        expect(
            1 in dict(seen["accepted"]),
            f"n1 voted for its own proposal in slot 1, but lost the vote when it was preempted by {message}",
            rule=outbid_keeps_votes,
        )
        expect(
            dict(seen["answers"]),
            f"n1 lost its cached reply for c5 when it was preempted by {message}",
            rule=KEEPS_STATE,
        )
        before = len(node.sent)
        node.deliver("c2", Request(B))
        node.deliver("n2", AcceptedSlot(old, 1))
        sent = node.sent[before:]
        expect(
            sent == [("n3", Request(B))],
            f"after n1 was preempted, it received c2's request and a late vote; it sent {sent}, "
            "expected only the request, to n3",
        )
    node = follower_of(program, "n2")
    node.deliver("n3", PrepareAll((5, "n3"), 1))
    got = node.observe()["leader_id"]
    expect(got == "n3", f"n1 followed n2 and saw ballot (5, 'n3'); its leader_id is {got}, expected n3", rule=FOLLOWS)
    node = leader_of(program)
    node.deliver("c1", Request(A))
    node.deliver("n3", AcceptSlot((5, "n3"), 1, B))
    time_out(node)
    node.deliver("n2", PromiseAll(ballot_of(node), ()))
    node.deliver("c1", Request(A))
    got = proposed(node)
    expect(
        got == [(1, B), (2, A)],
        "n1 proposed c1's command in slot 1, voted for c2's there in a higher ballot, and became "
        f"leader again; after c1 retried, n1 proposed {got}, expected c2's command in slot 1 and c1's "
        "in slot 2",
        rule=LEADS_AGAIN,
    )
    node.deliver("n3", PrepareAll((9, "n3"), 1))
    expect(
        "heartbeat" not in node.timers,
        "n1 was preempted a second time, but its 'heartbeat' timer is still set",
        rule=STOPS_LEADING,
    )
    node.deliver("n3", PrepareAll((11, "n3"), 1))
    got = node.storage.get("promised")
    expect(
        got == (11, "n3"),
        f"n1 saw (9, 'n3') and then (11, 'n3'); the promised ballot on its disk is {got}, expected "
        "(11, 'n3')",
        rule=outbid_is_saved,
    )


@checks(
    "8.9",
    "the higher ballot is persisted before any message is sent",
    points=2,
    source=STABLE,
    look_at="whether every call of step_down saves, what it saves, and when",
)
def outbid_is_saved(program):
    followed = [(replica_of(program, promised=(5, "n2")), *one) for one in outbids(5, "n3")]
    for node, source, message in [*followed, *((leader_of(program), *one) for one in outbids(5, "n3"))]:
        node.deliver(source, message)
        sends = [n for n, effect in enumerate(node.effects) if effect[0] == "send"]
        saves = [n for n, effect in enumerate(node.effects) if effect[0] == "save" and effect[1].get("promised") == (5, "n3")]
        expect(saves, f"{message} contains the ballot (5, 'n3'), but n1 did not save it as promised")
        expect(
            not sends or saves[0] < sends[0], f"n1 replied to {message} before it had persisted its promise"
        )
        node.restart()
        node.deliver("n2", AcceptSlot((4, "n2"), 1, A))
        got = node.sent_to("n2")
        expect(
            got == Nack((4, "n2"), (5, "n3")),
            "n1 saw (5, 'n3'), crashed and restarted; it replied to a proposal in (4, 'n2') with "
            f"{got}, expected a Nack",
        )


@checks(
    "8.9",
    "stepping down restarts the election timer with a random timeout",
    points=2,
    look_at="whether every call of step_down sets the timer 'election', and with which bounds",
)
def outbid_waits(program):
    node, waits = leader_of(program), set()
    for number in range(5, 12):
        node.deliver("n3", PrepareAll((number, "n3"), 1))
        names = [effect[1] for effect in node.effects if effect[0] == "set_timer"]
        expect(
            "election" in names and "election" in node.timers,
            f"n1 saw ({number}, 'n3'), but did not restart its 'election' timer",
        )
        least, most = (limit / 1000 for limit in node.timers["election"])
        inside = ELECTION_MS[0] <= least <= most <= ELECTION_MS[1]
        expect(
            inside,
            f"n1's election timeout is {least:g} to {most:g} ms, expected a value within {ELECTION_MS} ms",
        )
        waits |= {least, most}
    expect(
        len(waits) > 1,
        f"n1's election timeout is always {least:g} ms; randomize it, or replicas will campaign at "
        "the same time",
    )
    node.fire("election")
    expect(
        ballot_of(node) == (12, "n1"),
        f"n1 had seen (11, 'n3') and campaigned with ballot {ballot_of(node)}, expected (12, 'n1')",
        rule=FOLLOWS,
    )


@checks("8.9", "a candidate that sees a higher ballot abandons its campaign", points=1)
def outbid_candidate(program):
    node = replica_of(program)
    node.fire("election")
    old = ballot_of(node)
    node.deliver("n3", PrepareAll((9, "n3"), 1))
    role, promised = node.observe()["role"], node.attributes()["promised"]
    expect(
        (role, promised) == (Role.FOLLOWER, (9, "n3")),
        f"n1 was a candidate in ballot {old} and saw (9, 'n3'); it is {role} with self.promised = "
        f"{promised}, expected a follower that has promised (9, 'n3')",
        look_at="whether step_down treats a candidate differently from a leader",
    )
    before = len(node.sent)
    node.deliver("n2", PromiseAll(old, ()))
    expect(
        len(node.sent) == before and node.observe()["role"] is Role.FOLLOWER,
        f"n1 was a candidate in ballot {old} and saw (9, 'n3'); after a late promise it is "
        f"{node.observe()['role']}, expected a follower that sends nothing",
    )


@checks(
    "8.9",
    "stepping down keeps votes and chosen commands",
    points=2,
    look_at="every change that step_down makes to self.accepted and self.chosen, in memory or on disk",
)
def outbid_keeps_votes(program):
    voted = votes(s2=(1, "n2", A), s3=(1, "n2", B))
    for crash in (False, True):
        node = replica_of(program, promised=(1, "n2"), accepted=voted)
        node.deliver("n2", Chosen(2, A))
        node.deliver("n3", Heartbeat((5, "n3"), 0))
        node.restart() if crash else None
        node.deliver("n3", PrepareAll((6, "n3"), 1))
        told = node.sent_to("n3", PromiseAll).votes
        expect(
            told == voted,
            f"n1 had the votes {voted} and saw (5, 'n3'){', then restarted' if crash else ''}; its "
            f"promise for (6, 'n3') reported {told or 'no votes'}",
        )
        if not crash:
            node.deliver("n3", Chosen(1, C))
            got = node.observe()["applied"]
            expect(
                got == 2,
                "slot 2 was chosen, n1 saw a higher ballot, and then slot 1 was chosen; n1 has "
                f"applied up to slot {got}, expected 2",
            )
    disk = full(7, 3)
    disk["chosen"] += ((5, append(1, "c5", "5 ")),)
    for state, node in in_each_role(program, 4, **disk).items():
        for source, ballot in (("n3", (4, "n3")), ("n2", (4, "n4")), ("n3", (10, "n2"))):
            expect_stepped_down(node, source, ballot, f"n1 was {state} and received a Nack that reports {ballot}")
            state = f"a follower of {ballot[1]}"


def expect_stepped_down(node, source, ballot, why):
    """Deliver a Nack with a higher ballot, and check everything that step_down must change or keep."""
    before = node.observe()
    kept = {name: dict(before[name]) for name in ("accepted", "chosen", "data", "answers")}
    wanted = {"promised": ballot, "role": Role.FOLLOWER, "leader_id": ballot[1], "applied": before["applied"]}
    stored = {**node.storage, "promised": ballot}
    sent = node.deliver(source, Nack((1, "n1"), ballot))
    seen = node.observe()
    rules = {"accepted": outbid_keeps_votes, "chosen": outbid_keeps_votes, "proposals": STOPS_LEADING}
    rules |= dict.fromkeys(("promised", "role", "leader_id"), FOLLOWS)
    for name, value in (wanted | kept | {"proposals": {}}).items():
        got = dict(seen[name]) if isinstance(value, dict) else seen[name]
        what = f"{why}; self.{name} is {got}, expected {value}"
        if name in ("accepted", "chosen", "proposals") and got.keys() != value.keys():
            what = f"{why}; self.{name} has the slots {sorted(got)}, expected {sorted(value)}"
        expect(got == value, what, rule=rules.get(name, KEEPS_STATE))
    for name in ("promised", "accepted"):
        got = node.storage.get(name)
        expect_equal(
            got,
            stored[name],
            f"{why}; {name!r} on its disk is wrong",
            rule=outbid_is_saved if name == "promised" else outbid_keeps_votes,
        )
    expect(not sent, f"{why}; it sent {sent}, expected nothing", rule=STEPS_DOWN_SILENTLY)
    started = [effect[1] for effect in node.effects if effect[0] == "set_timer"]
    expect(
        "election" in started and "election" in node.timers and "heartbeat" not in node.timers,
        f"{why}; it started the timers {started} and now has {sorted(node.timers)}, expected a restarted "
        "'election' and no 'heartbeat'",
        rule=STOPS_LEADING if "heartbeat" in node.timers else outbid_waits,
    )


# -- 8.10 Forgetting -----------------------------------------------------------------------------------


def full(count, applied):
    """What the disk of a replica says that has applied `applied` slots and voted in `count`."""
    commands, texts = history_of(applied)
    more = [append(1, f"c{slot}", f"{slot} ") for slot in range(1, count + 1)]
    return {
        "applied": applied,
        "accepted": tuple(Vote(slot, (3, "n2"), command) for slot, command in enumerate(more, 1)),
        "chosen": tuple(enumerate(commands, 1)),
        "data": (("k", texts[applied]),),
        "answers": tuple((command.client, Reply(1, None)) for command in commands),
    }


@Requirement("forget saves the votes and the chosen commands in the form that the docstring specifies")
def expect_stored_form(node):
    """Expect Votes under "accepted" on the disk, and pairs under "chosen"."""
    for vote in node.storage["accepted"]:
        expect(isinstance(vote, Vote), f"'accepted' on the disk contains {vote!r}, expected a Vote")
    for pair in node.storage["chosen"]:
        is_pair = isinstance(pair, tuple | list) and len(pair) == 2
        expect(is_pair, f"'chosen' on the disk contains {pair!r}, expected a (slot, command) pair")


@checks(
    "8.10",
    "exactly the slots that every replica has applied are discarded",
    points=2,
    look_at="which slots you keep in self.accepted and self.chosen, and when forget returns early",
)
def forgets_those(program):
    for forget in (1, 4, 5):
        node = follower_of(program, **full(7, 5))
        for _ in range(2):
            node.deliver("n2", Heartbeat((3, "n2"), forget))
        expect_applied(node, 5, history_of(5)[1], f"slots up to {forget} were discarded", forgets_no_results)
        expect_stored_form(node)
        for name, last in (("accepted", 7), ("chosen", 5)):
            kept = sorted(dict(node.observe()[name]))
            wanted = list(range(forget + 1, last + 1))
            expect(
                kept == wanted,
                f"every replica has applied up to slot {forget}; self.{name} had slots 1 to {last} "
                f"and now has {kept}, expected {wanted}",
                look_at=f"which slots you keep in self.{name}",
            )
        node.restart()
        node.deliver("n3", PrepareAll((6, "n3"), 1))
        told = [vote.slot for vote in node.sent_to("n3", PromiseAll).votes]
        expect(
            told == list(range(forget + 1, 8)),
            f"slots up to {forget} were discarded; after a restart, n1 reports votes in slots {told}, "
            f"expected {forget + 1} to 7",
            rule=forgets_on_disk,
        )
    node = follower_of(program, **full(7, 5) | {"accepted": ()})
    node.deliver("n2", Heartbeat((3, "n2"), 4))
    kept = sorted(dict(node.observe()["chosen"]))
    expect(
        kept == [5],
        "every replica has applied up to slot 4, and n1 had no votes and chosen commands up to slot "
        f"5; self.chosen now has {kept}, expected [5]",
    )
    node.deliver("n2", Heartbeat((3, "n2"), 5))
    kept = sorted(dict(node.observe()["chosen"]))
    expect(
        not kept, f"every replica has now applied slot 5 as well; self.chosen has {kept}, expected no slots"
    )
    kept = [slot for slot, _ in node.storage["chosen"]]
    expect(
        not kept,
        f"n1 had no votes and has discarded all chosen commands, but its disk still has slots {kept}",
        rule=forgets_on_disk,
    )
    disk = full(32, 28)
    disk["accepted"] = tuple(Vote(v.slot, (1 + v.slot % 3, "n2"), v.command) for v in disk["accepted"] if v.slot % 4)
    disk["chosen"] += ((30, append(1, "c30", "30 ")),)
    for is_leader in (False, True):
        node = leader_of(program, promised=(3, "n2"), **disk) if is_leader else follower_of(program, **disk)
        left = {name: dict(node.observe()[name]) for name in ("accepted", "chosen")}
        for slot in (2, 24, 9, 27):  # 9 is a delayed message
            if is_leader:
                for peer in ("n2", "n3"):
                    node.deliver(peer, HeartbeatReply(ballot_of(node), slot))
                node.fire("heartbeat")
            else:
                node.deliver("n2", Heartbeat((3, "n2"), slot))
            stored = {"accepted": {v.slot: v for v in node.storage["accepted"]}, "chosen": dict(node.storage["chosen"])}
            for name, had in left.items():
                left[name] = wanted = {at: one for at, one in had.items() if at > slot}
                for place, got in (("in memory", dict(node.observe()[name])), ("on disk", stored[name])):
                    expect(
                        got == wanted,
                        f"n1 is {'the leader' if is_leader else 'a follower'}, its self.{name} had slots {sorted(had)}, "
                        f"and every replica has applied up to slot {slot}; it now has {sorted(got)} {place}, "
                        f"expected {sorted(wanted)} with unchanged contents",
                        rule=forgets_on_disk if place == "on disk" else None,
                    )
    expect_forgotten_in_any_order(program)


def expect_forgotten_in_any_order(program):
    """The order in which a replica received its votes and chosen commands does not affect what it discards."""
    commands, _ = history_of(3)
    for order in permutations((1, 2, 3)):
        node = follower_of(program)
        for slot in order:
            node.deliver("n2", AcceptSlot((3, "n2"), slot, commands[slot - 1]))
        for slot in order:
            node.deliver("n2", Chosen(slot, commands[slot - 1]))
        node.deliver("n2", Heartbeat((3, "n2"), 1))
        for name in ("accepted", "chosen"):
            kept = sorted(dict(node.observe()[name]))
            expect(
                kept == [2, 3],
                f"n1 voted in and learned the slots {order}, in this order, and every replica has applied "
                f"slot 1; self.{name} has {kept}, expected [2, 3]",
            )
    expect_follower(program, *[Follower.learn] * 6, *[Follower.vote] * 5, *[Follower.forget] * 3, Follower.restart)


@checks(
    "8.10",
    "discarded slots are removed from the disk in a single save",
    points=2,
    look_at="when you call self.storage.save, how often, and with which values",
)
def forgets_on_disk(program):
    node = follower_of(program, **full(7, 5))
    node.deliver("n2", Heartbeat((3, "n2"), 4))
    saves = [effect[1] for effect in node.effects if effect[0] == "save"]
    expect(
        len(saves) == 1 and {"accepted", "chosen"} <= set(saves[0]),
        f"n1 discarded slots 1 to 4 and saved {[sorted(one) for one in saves]}, expected one save "
        "with both accepted and chosen",
    )
    kept = [vote.slot for vote in node.storage["accepted"]], [slot for slot, _ in node.storage["chosen"]]
    expect(
        kept == ([5, 6, 7], [5]),
        f"slots up to 4 were discarded; the disk has votes in {kept[0]} and chosen commands in "
        f"{kept[1]}, expected [5, 6, 7] and [5]",
    )


@checks(
    "8.10",
    "garbage collection keeps the applied slot, the key-value data and the cached replies",
    points=1,
    look_at="what forget changes or saves besides self.accepted and self.chosen",
)
def forgets_no_results(program):
    node = follower_of(program, **full(5, 5))
    for slot, after in ((3, lambda: None), (3, node.restart), (5, lambda: None), (5, node.restart)):
        node.deliver("n2", Heartbeat((3, "n2"), slot))
        after()
        expect_applied(node, 5, history_of(5)[1], f"slots up to {slot} were discarded", rule=forgets_no_results)
        node.deliver("c3", Request(append(1, "c3")))
        expect(
            node.all_sent_to("c3", Reply),
            "n1 discarded slot 3, and also lost the cached reply to c3's command",
        )


# -- 8.11 Quorums that are no majorities ---------------------------------------------------------------


@checks(
    "8.11",
    "two quorum sizes are safe if and only if the quorums must intersect",
    points=2,
    look_at="the largest sizes at which two quorums can still be disjoint",
)
def pairs_overlap(program):
    for count in (1, 2, 3, 4, 5, 6, 7, 10):
        node = replica_of(program, count, role="Flexible")
        safe, sizes = set(node.observe()["safe_pairs"]), range(1, count + 1)
        for one in sizes:
            for two in sizes:
                overlap = one + two > count
                expect(
                    ((one, two) in safe) == overlap,
                    f"among {counted(count, 'replica')}, quorums of sizes {one} (phase 1) and {two} (phase 2) "
                    f"{'always intersect' if overlap else 'can be disjoint'}, but is_safe returned "
                    f"{'True' if (one, two) in safe else 'a false value'}",
                )
        node.fire("election")
        for peer in replicas(count)[1:]:
            node.deliver(peer, PromiseAll((1, "n1"), ()))


@checks(
    "8.11",
    "a leader waits for the smallest safe phase 1 quorum",
    points=1,
    look_at="what is_safe returns for a phase 2 quorum of two",
)
def flexible_leads(program):
    for count in (3, 4, 5, 7):
        node = replica_of(program, count, role="Flexible")
        node.fire("election")
        for have, peer in enumerate(replicas(count)[1:], 2):
            node.deliver(peer, PromiseAll((1, "n1"), ()))
            leads, needed = node.observe()["role"] is Role.LEADER, count - 1
            expect(
                leads == (have >= needed),
                f"with a phase 2 quorum of 2 out of {count}, a leader needs {needed} promises; with "
                f"{have}, n1 {'already leads' if leads else 'is still waiting'}",
            )


# -- Part L: the log -------------------------------------------------------------------------------


def board(nodes, *turns, role="Replica", gap_ms=5):
    """So many replicas, and a client for each text: "ag" appends and then gets."""
    work = {f"c{number}": calls_of(number, text) for number, text in enumerate(turns, 1)}
    return System.of(nodes, role, client="LogClient", workload=work, gap_ms=gap_ms)


def calls_of(client, turns):
    return [("append", "k", f"{client}.{n} ") if turn == "a" else ("get", "k") for n, turn in enumerate(turns, 1)]


def slots_of(event):
    """Facts from messages and disks: what is chosen in a slot, and what one ballot proposes there."""
    if event.kind == "send" and isinstance(event.data, Chosen):
        yield ("command chosen in slot", event.data.slot), event.data.command
    elif event.kind == "send" and isinstance(event.data, AcceptSlot):
        yield ("command of ballot and slot", *event.data.ballot, event.data.slot), event.data.command
    elif event.kind == "save" and "chosen" in event.data:
        for slot, command in event.data["chosen"][-2:]:
            yield ("command chosen in slot", slot), command


slots_of.kinds = ("save", "send")


def is_one_log(run):
    """The judge: the answers have one order, and replicas that have applied as much have the same map."""
    maps = {}
    for id in run.system.node_ids:
        seen = run.observe(id)
        if seen:
            other, data = maps.setdefault(seen["applied"], (id, dict(seen["data"])))
            if data != dict(seen["data"]):
                return Violation(
                    "replicas apply the same commands",
                    f"{other} and {id} have both applied {seen['applied']} slots, but have {data} and "
                    f"{dict(seen['data'])}",
                )
    return linearizable(KeyValue(), "the key-value store is linearizable")(run)


LOG_SAFETY = {"derive": [slots_of], "judge": is_one_log}
LOG_INVARIANTS = {
    "there is one command chosen in slot": Requirement("only one command is chosen in a slot"),
    "there is one command of ballot and slot": Requirement("a ballot proposes only one command in a slot"),
    "replicas apply the same commands": Requirement("replicas apply the same commands"),
    "the key-value store is linearizable": Requirement("the key-value store is linearizable"),
}
COMPLETES = Requirement("every operation completes once a majority is up and connected")


def leader_in(run):
    """The replica that leads, as its heartbeats of the last moments say, or None."""
    for event in reversed(run.trace.of_kind("send")[-400:]):
        if isinstance(event.data, Heartbeat) and run.is_up(event.node):
            return event.node
    return None


def answered(run):
    return [op for op in run.history if op.outcome == "ok"]


def expect_all_answered(run, story, within_ms=8_000, only=()):
    """From now on nothing fails: every operation of every client ends."""
    calls = sum(len(calls) for _, calls in run.system.workload)
    met = recovers(run, lambda: len(answered(run)) == calls, within_ms, only=only)
    expect(
        met,
        f"{story}; {within_ms} ms later, {calls - len(answered(run))} of {calls} operations have no response",
        rule=COMPLETES,
    )


@checks(
    "8.L",
    "replicas agree on the log in random schedules with crashes",
    points=3,
    not_shown="that a command is ever chosen (liveness)",
    invariants=LOG_INVARIANTS,
)
def one_log_in_any_order(program):
    rough = Walk(steps_max=130, timers=9, restarts=2, cuts=2, duplicates=True)
    walks(program, board(3, "ag", "a"), count=150, limits=rough, **LOG_SAFETY)
    walks(program, board(3, "aa", "g"), count=300, limits=Walk(steps_max=130, timers=9, restarts=2, cuts=2, demotions=6), **LOG_SAFETY)
    walks(program, board(5, "a", "a"), count=50, limits=Walk(steps_max=160, timers=9, restarts=1, cuts=1), **LOG_SAFETY)


def leads(id, number=1):
    return lambda views: views[id]["role"] is Role.LEADER and views[id]["promised"][0] >= number


def has_voted(id, number):
    """The goal of a stage: a vote in slot 1, in a ballot of this number or higher."""
    return lambda views: any(slot == 1 and vote.ballot[0] >= number for slot, vote in views[id]["accepted"])


def votes_below(id, ballot):
    """The goal of a stage: a vote in slot 1, in a lower ballot than one that was promised before."""
    return lambda views: any(slot == 1 and vote.ballot < ballot for slot, vote in views[id]["accepted"])


def has_role(id, role):
    return lambda views: views[id]["role"] is role


def reign(leader, *others):
    """Stages in which `leader` stands, `others` promise one by one, and it leads."""
    yield Stage(has_role(leader, Role.CANDIDATE), only=(leader,))
    for other in others:
        yield Stage(lambda views, id=other: views[id]["promised"] == views[leader]["promised"], only=(other,))
    yield Stage(has_role(leader, Role.LEADER), only=(leader,))


def outbid(leader, witness):
    """The stage in which `leader` learns from `witness` that its time is over."""
    return Stage(has_role(leader, Role.FOLLOWER), only=(leader, witness))


def choice(leader, *others, number):
    """Stages in which `others` vote for the leader's proposal in slot 1, and it is chosen."""
    for other in others:
        yield Stage(has_voted(other, number), only=(other,))
    yield Stage(has_applied(leader), only=(leader,))


def has_applied(id, count=1):
    return lambda views: views[id]["applied"] >= count


def ballots_below(number):
    return lambda _, seen: seen.get("promised", NO_BALLOT)[0] <= number


@checks("8.L", "a chosen command stays chosen under the next leader", points=2, invariants=LOG_INVARIANTS)
def chosen_stays(program):
    first = Stage(leads("n1"), only=("n1", "n2"))
    chosen = Stage(has_applied("n1"), only=("n1", "n2", "c1"))
    bounds = Bounds(restarts=1, states_max=trial().count(20_000), within=ballots_below(2))
    model_check(program, board(3, "a", "a"), bounds, "after a command is chosen", derive=[slots_of], stages=[first, chosen])
    other = [Stage(leads("n3", 2), only=("n2", "n3")), Stage(has_voted("n3", 2), only=("n3", "c2"))]
    model_check(program, board(3, "a", "a"), bounds, "after a leader change", derive=[slots_of], stages=[first, chosen, *other])


@checks("8.L", "promises survive crashes", points=2, invariants=LOG_INVARIANTS)
def promises_survive(program):
    hunt = [
        *reign("n1", "n2"), Stage(has_voted("n1", 1), only=("n1", "c1")),
        *reign("n3", "n2"), Stage(has_voted("n3", 1), only=("n3", "c2")), *choice("n3", "n2", number=1),
        Stage(votes_below("n2", (1, "n3")), only=("n2",)), *choice("n1", number=1),
    ]  # fmt: skip
    bounds = Bounds(restarts=1, cuts=True, states_max=15_000, within=ballots_below(1))
    model_check(
        program,
        board(3, "a", "a"),
        bounds,
        "n2 voted below its promise",
        derive=[slots_of],
        stages=hunt,
        unreached="within the search bounds, no schedule or crash makes a replica vote below its promise",
    )
    rough = Walk(steps_max=130, timers=9, restarts=3, cuts=3)
    walks(program, board(3, "aa", "aa"), count=150, limits=rough, **LOG_SAFETY)


@checks("8.L", "five replicas agree across four successive leaders", points=2, invariants=LOG_INVARIANTS)
def leaders_in_turn(program):
    left, right = ("n1", "n2", "n3"), ("n5", "n3", "n4")
    hunt = [
        *reign(*left), Stage(has_voted("n1", 1), only=("n1", "c1")),
        *reign(*right), Stage(has_voted("n5", 1), only=("n5", "c2")),
        outbid("n1", "n3"), *reign(*left), *choice(*left, number=2),
        outbid("n5", "n3"), *reign(*right), *choice(*right, number=3),
    ]  # fmt: skip
    bounds = Bounds(states_max=3_000, within=ballots_below(3))
    model_check(program, board(5, "a", "a"), bounds, "with the leaders n1, n5, n1, n5", derive=[slots_of], stages=hunt)

    def play(run):
        for turn in range(4):
            side, rest = (left, ("n4", "n5")) if turn % 2 == 0 else (right, ("n1", "n2"))
            run.partition((*side, *run.system.client_ids), rest)
            run.run(700 * (turn + 1))
            run.heal()
        expect_all_answered(run, "the majority alternated between n1, n2, n3 and n3, n4, n5")

    scenarios(program, board(5, "aaaa", "gggg"), play, runs=8, link=CALM, needs=("partition", "cut"), **LOG_SAFETY)


@checks("8.L", "a stable leader does not repeat phase 1", points=1, invariants=LOG_INVARIANTS)
def leader_is_stable(program):
    def play(run):
        run.run(1_500)
        seen = len(run.trace.of_kind("send"))
        run.run(4_000)
        late = [e for e in run.trace.of_kind("send")[seen:] if isinstance(e.data, PrepareAll)]
        expect(
            not late,
            f"the leader was up and reachable, but {late[0].node if late else ''} started a new ballot",
        )
        expect_all_answered(run, "the run had no faults", 4_000)

    for nodes in (3, 5):
        scenarios(program, board(nodes, "agagagagag" * 2, "gagagagaga" * 2), play, runs=4, link=CALM, **LOG_SAFETY)


@checks("8.L", "each command takes only a few messages", points=1, invariants=LOG_INVARIANTS)
def few_messages(program):
    def play(run):
        expect_all_answered(run, "the run had no faults", 6_000)
        sent = [e for e in run.trace.of_kind("send") if not isinstance(e.data, Heartbeat | HeartbeatReply)]
        each = len(sent) / (40 * len(run.system.node_ids))
        expect(
            each <= 6,
            f"the run took {each:.1f} messages per replica and command, excluding heartbeats; about 4 "
            "are enough, and the limit is 6",
        )

    for nodes in (3, 5):
        scenarios(program, board(nodes, "a" * 20, "ag" * 10), play, runs=3, link=CALM, **LOG_SAFETY)


@checks("8.L", "a cluster with a single replica works", points=1, invariants=LOG_INVARIANTS)
def singleton(program):
    node = leader_of(program, 1, promised=(1, "n1"), accepted=votes(s1=(1, "n1", A), s2=(1, "n1", B), s3=(1, "n1", C)))
    seen = node.observe()
    got = seen["applied"], dict(seen["data"]).get("k")
    expect(
        got == (3, "c1.1 c2.1 c3.1 "),
        "n1 is the only replica, and it restarted with votes in slots 1 to 3; after recovery, it has "
        f"applied up to slot {got[0]} and has {got[1]!r}, expected slot 3 and 'c1.1 c2.1 c3.1 '",
        look_at="messages that a replica sends to itself, which it handles before self.propose returns",
    )

    def play(run):
        run.is_directed = True
        run.at(500, run.crash, "n1").at(700, run.restart, "n1")
        expect_all_answered(run, "the only replica crashed once and restarted", 6_000)

    scenarios(program, board(1, "agagag", "gaga", gap_ms=60), play, runs=4, link=CALM, needs=("crash",), **LOG_SAFETY)


@checks("8.L", "the log makes progress despite repeated leader failures", points=2, invariants=LOG_INVARIANTS)
def leaders_die(program):
    def play(run):
        chance = Stream(run.seed, "leaders")
        for turn in range(5):
            run.run(600 * (turn + 1))
            leader = leader_in(run) or "n1"
            match chance.below(3):
                case 0:
                    run.crash(leader)
                case 1:
                    run.crash_within(leader, chance.below(5))
                case 2:
                    run.isolate(leader)
            run.at(run.now_ms + 450, run.restart, leader).at(run.now_ms + 450, run.heal)
        run.run(3_500)
        expect_all_answered(run, "the faults ended")

    system = board(5, "ag" * 10, "aag" * 7, "g" * 20, gap_ms=60)
    scenarios(program, system, play, runs=12, link=CALM, needs=("crash", "restart", "partition", "crash within a handler"), **LOG_SAFETY)


@checks(
    "8.L",
    "only the majority side of a partition makes progress, and all agree after it heals",
    points=2,
    invariants=LOG_INVARIANTS,
)
def progress_in_the_majority(program):
    system = board(5, "ag" * 12, "ga" * 12, gap_ms=20)

    def play(run):
        run.is_directed = True
        run.run(600)
        leader = leader_in(run) or "n1"
        friend, *rest = [id for id in system.node_ids if id != leader]
        run.partition((leader, friend, "c1"), (*rest, "c2"))
        before = len(answered(run))
        cut_us = run.now_us
        run.run(2_000)
        news = [op for op in answered(run) if op.invoked_us > cut_us]
        wrong = [op for op in news if op.client == "c1"]
        expect(
            not wrong,
            f"c1 can reach only {leader} and {friend}, two of five replicas, but completed "
            f"{wrong[0] if wrong else ''}",
        )
        expect(
            [op for op in news if op.client == "c2"],
            f"c2 could reach three of five replicas for 1.4 s, but completed no operation ({before} "
            "had completed before the partition)",
        )
        run.heal()
        run.partition((friend, rest[0], rest[1], "c1"), (leader, rest[2], "c2"))
        run.run(3_500)
        expect_all_answered(run, "one replica changed sides, and then the partition healed")

    scenarios(program, system, play, runs=12, link=CALM, needs=("partition", "cut"), **LOG_SAFETY)


@checks("8.L", "appends remain visible when the majority changes", points=2, invariants=LOG_INVARIANTS)
def seen_through_majorities(program):
    system = board(3, "a" * 12, "g" * 30, gap_ms=40)

    def play(run):
        chance = Stream(run.seed, "majorities")
        for turn in range(1, 7):
            gone = chance.choice(system.node_ids)
            run.heal()
            run.partition((gone,), [id for id, _ in system.members if id != gone])
            run.run(500 * turn)
        expect_all_answered(run, "the faults ended")
        last = next(reversed(answered(run)), None)  # None where an exercise is not written
        got = [op.result for op in answered(run) if op.f == "get"]
        expect((got and got[-1]), f"the last completed operation is {last}, and the last get saw no append")

    scenarios(program, system, play, runs=15, link=CALM, needs=("partition", "cut"), **LOG_SAFETY)


@checks("8.L", "each command takes effect exactly once on an unreliable network", points=2, invariants=LOG_INVARIANTS)
def once_on_unreliable_links(program):
    def play(run):
        for at_ms in range(300, 2_400, 350):
            id = Stream(run.seed, f"at {at_ms}").choice(run.system.node_ids)
            run.at(at_ms, run.crash, id).at(at_ms + 150, run.restart, id)
        run.run(2_500)
        expect_all_answered(
            run, "the faults ended"
        )

    system = board(3, "aag" * 4, "aga" * 4, "gaa" * 3)
    scenarios(program, system, play, runs=20, link=UNRELIABLE, needs=("loss", "duplication", "late", "crash"), **LOG_SAFETY)


@checks("8.L", "gaps in the log are filled, and later slots are applied", points=2, invariants=LOG_INVARIANTS)
def holes_are_filled(program):
    def play(run):
        for turn in range(5):
            run.run(500 * turn + 420)
            leader = leader_in(run) or "n1"
            for other in run.system.node_ids:
                if other != leader:
                    run.network.set_link(leader, other, loss=0.6)
            run.run(500 * turn + 480)
            run.crash(leader)
            run.network.set_link(loss=0)
            run.run(500 * turn + 520)
            run.restart(leader)
        expect_all_answered(run, "the faults ended")
        filled = sum(isinstance(e.data, Chosen) and e.data.command == NO_OP for e in run.trace.of_kind("send"))
        trial().evidence.append(f"{filled} no-ops") if filled else None

    system = board(3, *["a" * 14] * 5, "g" * 14, gap_ms=25)
    scenarios(program, system, play, runs=6, link=CALM, needs=("loss", "crash", "restart"), **LOG_SAFETY)


@checks("8.L", "the log is garbage-collected once every replica has applied it", points=2, invariants=LOG_INVARIANTS)
def disks_do_not_fill(program):
    system = board(3, *["a" * 20] * 4)

    def play(run):
        run.is_directed = True
        run.at(600, run.crash, "n3").at(1_500, run.restart, "n3")
        run.run(1_450)
        expect_all_answered(run, "n3 was down for a while", 6_000)
        run.run(run.now_ms + 600)
        for id in system.node_ids:
            seen = run.observe(id) if run.violation is None else {"accepted": (), "chosen": ()}
            kept = len(seen["accepted"]), len(seen["chosen"])
            expect(
                max(kept) <= 10,
                f"every replica has applied all 80 commands and the system is idle, but {id} still "
                f"has {kept[0]} votes and {kept[1]} commands, expected at most 10 of each",
            )

    scenarios(program, system, play, runs=6, link=CALM, needs=("crash", "restart"), **LOG_SAFETY)


@checks("8.L", "a phase 2 quorum of two makes progress and is safe", points=2, invariants=LOG_INVARIANTS)
def flexible_quorums(program):
    rough = Walk(steps_max=130, timers=8, restarts=1, cuts=1)
    walks(program, board(4, "a", "a", role="Flexible"), count=400, limits=rough, **LOG_SAFETY)

    def play(run):
        run.run(900)
        leader = leader_in(run) or "n1"
        others = [id for id in run.system.node_ids if id != leader]
        for id in others[:3]:
            run.crash(id)
        before = len(answered(run))
        run.run(2_000)
        expect(
            len(answered(run)) > before,
            f"the leader {leader} and its peer {others[3]} were up, which is a phase 2 quorum, but no "
            "operation completed within 1.1 s",
        )
        run.crash(leader)
        run.restart(others[0])
        run.restart(others[1])
        seen, crashed_us = len(answered(run)), run.now_us
        run.run(3_500)
        late = [op for op in answered(run)[seen:] if op.invoked_us > crashed_us]
        expect(
            not late,
            "three of five replicas are up, too few for phase 1, but an operation completed: "
            + (str(late[0]) if late else ""),
            rule=Requirement("no leader is elected without a phase 1 quorum"),
        )
        expect_all_answered(run, "all replicas were up again")

    scenarios(program, board(5, "ag" * 30, "ga" * 30, role="Flexible", gap_ms=40), play, runs=8, link=CALM, needs=("crash",), **LOG_SAFETY)
