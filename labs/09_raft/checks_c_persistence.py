"""Lab 09c, public checks: persistence and crash recovery.

Names in parentheses are those of similar tests in MIT 6.5840 lab 3C. Quotations are from the Raft paper.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from random import Random

from checks import (
    CALM,
    STABLE_STORAGE,
    TIMEOUT_MS,
    calm_down,
    entry_count,
    expect_fields,
    leader_in,
)
from checks_b_log import (
    INVARIANTS,
    LOSSY,
    RULES,
    answers_match,
    book_is,
    cut_off,
    entries_of,
    expect_leader,
    expect_same_books,
    expect_sold,
    follower_with,
    leader_with,
    leaders_are_complete,
    log_of,
    play_all,
    request_with,
    search_story,
    shop,
    sold,
    submit,
    tell,
)
from given import (
    ELECTION_MS,
    AppendEntries,
    AppendEntriesReply,
    LogEntry,
    RequestVote,
    RequestVoteReply,
    Role,
    Submit,
    one_crash,
)

from labkit import Link, Requirement, Walk, checks, expect, expect_equal, node_harness, walks
from labkit.testing import ClusterTest, Stream, Unwritten, counted

ROLE = "DurableRaft"
PROMISED = ("current_term", "voted_for", "log")

# -- 9.10 Booting --------------------------------------------------------------------------------


def booted(program, **storage):
    return node_harness(program, ROLE, "n1", peers=("n2", "n3"), clients=("c1",), storage=storage)


@checks(
    "9.10",
    "a node starts with only its election timer, and sends nothing",
    points=1,
    source="section 5.2: a server begins an election if it receives no communication over the election timeout",
)
def boots_quietly(program):
    node = booted(program, current_term=7, voted_for="n1", log=entries_of(1, 5))
    for _ in range(2):
        expect(not node.sent, f"n1 sends {node.sent} on startup, expected no messages")
        expect(
            list(node.timers) == ["election"],
            f"n1's timers on startup are: {', '.join(map(str, node.timers)) or 'none'}; expected only the "
            "election timer",
        )
        *_, (_, _, least, most) = (effect for effect in node.effects if effect[:2] == ("set_timer", "election"))
        low, high = ELECTION_MS
        expect(
            low * 1000 <= least <= most <= high * 1000,
            f"n1's first election timeout is {least / 1000:g} to {most / 1000:g} ms, expected a value "
            f"within {low} to {high} ms",
            rule=Requirement("an election timeout lies within ELECTION_MS", look_at="how you set the election timer"),
        )
        node.restart()


@checks(
    "9.10",
    "persistent state is recovered",
    points=2,
    source="Figure 2, persistent state on all servers: currentTerm, votedFor, log[]",
)
def promises_come_back(program):
    for term, vote, terms in ((7, "n3", (1, 2, 2, 5)), (3, None, (3,)), (4, "n1", ()), (0, None, ())):
        log = entries_of(*terms)
        node = booted(program, current_term=term, voted_for=vote, log=log)
        for _ in range(2):
            seen = node.observe()
            story = f"n1 started from a disk with term {term}, voted_for={vote} and log terms {terms}"
            advice = "the name under which you read it, and whether anything overwrites it afterwards"
            expect_fields(seen, {"current_term": term, "voted_for": vote}, story, look_at=advice)
            expect("log" in seen, f"{story}; it has no attribute log")
            expect_fields({"log": tuple(seen["log"])}, {"log": log}, story, look_at=advice)
            node.restart()
    node = booted(program, current_term=7, log=entries_of(1, 2))
    tell(node, "n3", AppendEntries(7, "n3", 2, 2, entries_of(7, first=3), 0))
    got = log_of(node)
    expect(
        got == (1, 2, 7),
        f"n1 started with log terms (1, 2) and received an entry of term 7; its log is {got}, expected (1, "
        "2, 7)",
    )


@checks(
    "9.10",
    "a value that is not on disk starts with its default",
    points=1,
    look_at="the default argument of storage.get",
)
def first_boot(program):
    defaults = {"current_term": 0, "voted_for": None, "log": ()}
    expect_fields(booted(program).observe(), defaults, "n1 started from an empty disk")
    for disk in ({"current_term": 3, "voted_for": "n2"}, {"current_term": 3}, {"log": entries_of(1), "current_term": 1}):
        seen, story = booted(program, **disk).observe(), f"n1 started from a disk that holds only {disk}"
        expect_fields(seen, defaults | disk, story, rules=dict.fromkeys(disk, promises_come_back))
    node = booted(program)
    tell(node, "n3", AppendEntries(1, "n3", 0, 0, entries_of(1), 0))
    got = log_of(node)
    expect(
        got == (1,),
        f"n1 started from an empty disk and received an entry of term 1; its log is {got}, expected (1,)",
    )


@checks(
    "9.10",
    "all volatile state starts with its initial value",
    points=3,
    source="Figure 2, volatile state: commitIndex and lastApplied are initialized to 0; section 5.2: "
    "servers start up as followers",
)
def all_else_begins_anew(program):
    extra = {"commit_index": 3, "last_applied": 3, "role": Role.LEADER, "leader_id": "n1"}
    for more in ({}, extra):
        node = booted(program, current_term=7, voted_for="n1", log=entries_of(1, 2, 2, 5), **more)
        for _ in range(2):
            expect_new(node.observe())
            node.restart()
    with suppress(Unwritten):  # without exercise 9.11 the node cannot reply
        node = booted(program, current_term=7, voted_for="n3", log=entries_of(1, 2, 7))
        node.deliver("n3", AppendEntries(7, "n3", 3, 7, (), 2))
        book_is(node, 2, "n1 restarted with three entries, and learned that two are committed")
        node.fire("election")
        node.deliver("n2", RequestVoteReply(8, True))
        submit(node, "tea")
        node.restart()
        expect_new(node.observe())


def expect_new(seen):
    for name in ("role", "leader_id", "votes", "commit_index", "last_applied", "book", "next_index", "match_index", "waiting"):
        expect(
            name in seen, f"n1 has no attribute {name} after starting; the docstring lists the initial values"
        )
    expect(seen["role"] is Role.FOLLOWER, f"n1 starts as a {seen['role'].value}, expected a follower")
    expect(seen["leader_id"] is None, f"n1 starts with leader_id={seen['leader_id']}, expected None")
    for name in ("commit_index", "last_applied"):
        expect(
            seen[name] == 0,
            f"n1 starts with {name}={seen[name]}, expected 0",
        )
    for name in ("book", "votes", "next_index", "match_index", "waiting"):
        expect(not seen[name], f"n1 starts with {name}={seen[name]}, expected it to be empty")


# -- 9.11 Before a message leaves ------------------------------------------------------------------


SENT_ONCE = Requirement("send passes each message on exactly once, unchanged", look_at="where you call LogRaft.send")
DURABLE = Requirement("the term, the vote and the log are on disk before any message is sent", source=STABLE_STORAGE)
ATOMIC = Requirement(
    "all changes reach the disk in a single save",
    look_at="how many times you save, and what each save contains",
)


def on_disk_when_sent(node, effects, before, what):
    """Each message of a handler left when the disk had what the node then knew; `before` is the disk before it."""
    disk, seen = dict(before), node.observe()
    expect(any(effect[0] == "send" for effect in effects), f"{what}, but n1 sent nothing", rule=SENT_ONCE)
    for effect in effects:
        if effect[0] == "save":
            disk |= effect[1]
        elif effect[0] == "send":
            missing = [name for name in PROMISED if disk.get(name) != seen[name]]
            is_saved_later = all(node.storage.get(name) == seen[name] for name in missing)
            advice = "the condition under which you save, and what you save"
            expect(
                not missing,
                f"{what}; when it sent its {type(effect[2]).__name__} to {effect[1]}, the disk had an outdated "
                f"{' and '.join(missing)}, so a crash would lose state that others rely on",
                look_at="the order of saving and sending" if is_saved_later else advice,
                rule=DURABLE,
            )


def watched(node, what, act):
    """`act` is done to the node, and whatever leaves must be covered by its disk."""
    before = dict(node.storage)
    act()
    on_disk_when_sent(node, node.effects, before, what)


@checks(
    "9.11",
    "a change takes one write, and each message is sent once",
    points=1,
)
def writes_once(program):
    node = leader_with(program, 1, 2, term=4, nodes=5, role=ROLE)
    tell(node, "c1", Submit(1, "tea"))
    for peer in ("n2", "n3", "n4", "n5"):
        got = [effect[2] for effect in node.effects if effect[:2] == ("send", peer)]
        expect(len(got) == 1, f"n1 had one message for {peer}, but sent {len(got)}", rule=SENT_ONCE)
        wanted = AppendEntries(4, "n1", 2, 2, node.observe()["log"][2:], 0)
        expect_equal(got[0], wanted, f"n1 sent {peer} a wrong message", rule=SENT_ONCE)
    kinds = [effect[0] for effect in node.effects]
    saves = kinds[: kinds.index("send")].count("save")
    expect(
        saves <= 1,
        f"n1 had one new entry, and saved {saves} times before its first message, expected 1",
        rule=ATOMIC,
    )


@checks(
    "9.11",
    "a follower persists entries before it acknowledges them",
    points=3,
    source=STABLE_STORAGE,
)
def follower_saves_first(program):
    node = follower_with(program, term=3, role=ROLE)
    for term, prev, prev_term, terms in (
        (3, 0, 0, (1, 2, 3)),
        (3, 3, 3, (3, 3)),
        (3, 2, 2, (3,)),
        (5, 2, 2, (5,)),
        (5, 9, 5, (5,)),
        (6, 1, 1, (6, 6)),
    ):
        message = AppendEntries(term, "n3", prev, prev_term, entries_of(*terms, first=prev + 1), 0)
        what = f"n1's log had terms {log_of(node)}, and in term {term} it got {request_with(prev, prev_term, terms)}"
        watched(node, what, lambda message=message: tell(node, "n3", message))
    saves_through_leader_changes(program, ROLE)


def saves_through_leader_changes(program, role, *, counts_saves=False):
    """Leaders replace the end of n1's log with fewer, as many or more entries. Every command is the same.

    With `counts_saves`, a duplicate of each request must cause no save.
    """
    draw, node, mine = Random(11), follower_with(program, term=1, role=role), ()
    for term in range(2, 26):
        between = draw.choice(("nothing", "a heartbeat", "a vote", "a restart"))
        if between == "a heartbeat":
            watched(node, f"n1 heard from the leader of term {term}", partial(tell, node, "n3", AppendEntries(term, "n3")))
        elif between == "a vote":
            request = RequestVote(term, "n3", len(mine), term - 1)
            watched(node, f"n1 received {request}", partial(tell, node, "n3", request))
        elif between == "a restart":
            node.restart()
        keep = max(0, len(mine) - draw.randint(0, 3))
        new = (LogEntry(term, "tea"),) * draw.randint(1, 3)
        message = AppendEntries(term, "n3", keep, (0, *mine)[keep], new, 0)
        what = f"n1 had log terms {mine}, and received {entry_count(len(new))} of term {term} after index {keep}"
        what += " (every command is 'tea')"
        watched(node, what, partial(tell, node, "n3", message))
        mine = mine[:keep] + (term,) * len(new)
        tell(node, "n3", message)
        saves = [effect for effect in node.effects if effect[0] == "save" and "log" in effect[1]]
        expect(
            not (counts_saves and saves),
            f"{what}; it saved its log again for a duplicate of that request, expected no save",
        )


@checks(
    "9.11",
    "a leader persists entries before it sends them",
    points=2,
    source="dissertation, section 3.8; the leader counts its own copy toward the majority",
)
def leader_saves_first(program):
    node = leader_with(program, 1, 2, term=4, role=ROLE)
    watched(node, "the leader n1 accepted the command tea", lambda: tell(node, "c1", Submit(1, "tea")))
    tell(node, "n2", AppendEntriesReply(4, True, 3))
    watched(node, "the leader n1 accepted the command jam", lambda: tell(node, "c1", Submit(2, "jam")))
    tell(node, "n2", AppendEntriesReply(4, True, 4))
    watched(node, "the leader n1 accepted a second command jam", lambda: tell(node, "c1", Submit(3, "jam")))
    node = leader_with(program, term=4, role=ROLE)
    submit(node, "tea", "jam")
    watched(
        node,
        "the leader n1 had two new entries, and its heartbeat timer fired",
        lambda: node.fire("heartbeat"),
    )
    node = leader_with(program, 1, 2, term=4, role=ROLE)
    submit(node, "tea", "jam")
    refused = AppendEntries(5, "n3", 9, 5, (), 0)
    watched(
        node,
        "n1 had an unsent entry, and rejected a request from n3, the leader of term 5",
        lambda: tell(node, "n3", refused),
    )
    node = leader_with(program, 1, 2, term=4, role=ROLE)
    submit(node, "tea", "jam")
    tell(node, "n3", AppendEntriesReply(5, False))
    watched(
        node,
        "n1 had an unsent entry, stepped down, and redirected a client",
        lambda: tell(node, "c1", Submit(3, "tar")),
    )
    node = leader_with(program, 1, 2, term=4, role=ROLE)
    submit(node, "tea", "jam")
    tell(node, "n3", AppendEntriesReply(5, False))
    watched(
        node, "n1 had an unsent entry, stepped down, and started an election", lambda: node.fire("election")
    )
    node = leader_with(program, 1, 2, term=4, nodes=5, role=ROLE)
    watched(node, "n1 leads five nodes and accepted the command tea", lambda: tell(node, "c1", Submit(1, "tea")))


@checks(
    "9.11",
    "the term and the vote are persisted too",
    points=1,
    source="Figure 2, persistent state: currentTerm, votedFor, log[]",
)
def terms_and_votes_are_saved(program):
    node = follower_with(program, 1, 2, term=3, role=ROLE)
    watched(node, "n1 voted for n2 in term 4", lambda: tell(node, "n2", RequestVote(4, "n2", 2, 2)))
    watched(node, "n1 started an election", lambda: node.fire("election"))
    watched(node, "n1 denied its vote to n3 in term 7", lambda: tell(node, "n3", RequestVote(7, "n3", 0, 0)))
    node.restart()
    seen = node.observe()
    wanted = {"current_term": 7, "voted_for": None, "log length": 2}
    story = "n1 had two entries, denied a vote in term 7, and restarted"
    rule = Requirement("a restarted node has the term, the vote and the log that it had when it last sent a message")
    expect_fields({**seen, "log length": len(seen["log"])}, wanted, story, rule=rule)
    node = leader_with(program, 1, 2, term=4, role="Trusting")
    submit(node, "tea", "jam")
    tell(node, "n3", AppendEntriesReply(5, False))
    what = "n1 had an unsent entry and voted for n3 in term 5, leaving it to `send` to persist both"
    watched(node, what, lambda: tell(node, "n3", RequestVote(5, "n3", 9, 4)))
    saves = [effect for effect in node.effects if effect[0] == "save"]
    expect(
        len(saves) == 1,
        f"{what}; it saved {len(saves)} times, expected one save with all three attributes",
        rule=ATOMIC,
    )
    watched(
        node,
        "n1 voted for n2 in term 6, leaving it to `send` to persist the vote",
        lambda: tell(node, "n2", RequestVote(6, "n2", 9, 4)),
    )
    for term, last_term, changed in ((7, 0, "term and vote"), (8, 0, "term"), (8, 4, "vote"), (9, 4, "term")):
        request = RequestVote(term, "n2", 9 if last_term else 0, last_term)
        what = f"n1 received {request}, leaving it to `send` to persist its new {changed}"
        watched(node, what, lambda request=request: tell(node, "n2", request))
    saves_through_leader_changes(program, "Trusting")


@checks(
    "9.11",
    "the disk is written only when something has changed",
    points=1,
    look_at="the condition under which you save",
)
def saves_nothing_twice(program):
    node = follower_with(program, 1, 2, 2, term=3, role=ROLE)
    heartbeat = AppendEntries(3, "n3", 3, 2, (), 2)
    for number in range(3):
        node.deliver("n3", heartbeat)
        saves = [effect for effect in node.effects if effect[0] == "save" and "log" in effect[1]]
        expect(
            number == 0 or not saves,
            f"n1 received the same heartbeat {number + 1} times, and saved {counted(len(saves), 'time')} for the last "
            "one, expected no save",
        )
    disk, saves = dict(node.storage), []
    node.deliver("n2", RequestVote(4, "n2", 9, 3))
    for fields in (effect[1] for effect in node.effects if effect[0] == "save"):
        # An earlier answer may save the log together with a new term or vote.
        if "log" in fields and all(fields.get(name, disk.get(name)) == disk.get(name) for name in ("current_term", "voted_for")):
            saves.append(fields)
        disk.update(fields)
    expect(
        not saves,
        f"n1's vote and log were already on disk, but `send` saved {counted(len(saves), 'more time')}, expected no "
        "save",
    )
    node = leader_with(program, 1, 2, term=4, role=ROLE)
    for number in range(3):
        node.fire("heartbeat")
        saves = [effect for effect in node.effects if effect[0] == "save"]
        expect(
            number == 0 or not saves,
            f"the leader n1 saved {counted(len(saves), 'time')} for heartbeat number {number + 1}, although nothing "
            "had changed",
        )
    node = leader_with(program, term=4, role=ROLE)
    for number in range(3):
        sent = node.fire("heartbeat")
        saves = [effect for effect in node.effects if effect[0] == "save"]
        story = (
            f"the leader n1 has an empty log and two peers, and its heartbeat timer fired {counted(number + 1, 'time')}"
        )
        expect(
            number == 0 or not saves,
            f"{story}; it saved {counted(len(saves), 'time')} for the last, expected no save",
        )
        expect(
            len(sent) == 2,
            f"{story}; it sent {counted(len(sent), 'message')} for the last, expected 2",
            rule=SENT_ONCE,
        )
    node = leader_with(program, 1, 2, term=4, nodes=5, role=ROLE)
    tell(node, "c1", Submit(1, "tea"))
    saves = [effect for effect in node.effects if effect[0] == "save"]
    expect(len(saves) <= 1, f"n1 saved {len(saves)} times while sending one entry to four followers, expected 1")
    for role in (ROLE, "Trusting"):
        saves_through_leader_changes(program, role, counts_saves=True)


# -- Part P: crashes -----------------------------------------------------------------------------


def mend(run):
    """From now on everything is connected, nobody is down, and nobody is about to crash."""
    for id in run.system.node_ids:
        run.crash_within(id, None)
    calm_down(run)


@checks(
    "9.P",
    "nothing is lost when all nodes crash (Persist1)",
    points=2,
    invariants=INVARIANTS,
)
def persist_1(program):
    def play(run):
        run.is_directed = True
        nodes = run.system.node_ids
        expect_sold(run, 3, "three nodes started")
        for id in nodes:
            run.crash(id)
        run.run(run.now_ms + 50)
        for id in nodes:
            run.restart(id)
        expect_sold(run, 6, "all three nodes crashed and restarted")
        for who in ("the leader", "a follower"):
            leader = leader_in(run)
            victim = leader if who == "the leader" else next(id for id in nodes if id != leader)
            run.crash(victim)
            expect_sold(run, len(sold(run)) + 2, f"{who}, {victim}, crashed")
            run.restart(victim)
        expect_same_books(run, nodes, "every node crashed and restarted")

    play_all(program, shop(ROLE, 3, 12, gap_ms=40), play, runs=8, needs=("crash", "restart"))


@checks(
    "9.P",
    "nodes crash and restart in overlapping groups (Persist2)",
    points=2,
    invariants=INVARIANTS,
)
def persist_2(program):
    def play(run):
        run.is_directed = True
        nodes = list(run.system.node_ids)
        for turn in range(3):
            leader = expect_leader(run, f"round {turn}: all five nodes were running")
            place = nodes.index(leader)
            ring = nodes[place:] + nodes[:place]
            for id in ring[1:3]:
                run.crash(id)
            expect_sold(run, len(sold(run)) + 2, f"round {turn}: of five nodes, {ring[1]} and {ring[2]} were down")
            for id in (ring[0], ring[3], ring[4]):
                run.crash(id)
            for id in ring[1:4]:
                run.restart(id)
            run.run(run.now_ms + 3 * TIMEOUT_MS)
            for id in (ring[4], ring[0]):
                run.restart(id)
        expect_same_books(run, nodes, "all five nodes restarted")

    play_all(program, shop(ROLE, 5, 99, 99, gap_ms=60), play, runs=4, needs=("crash", "restart"))


@checks(
    "9.P",
    "a lagging follower and a restarted follower form a majority (Persist3)",
    points=1,
    invariants=INVARIANTS,
)
def persist_3(program):
    def play(run):
        run.is_directed = True
        expect_sold(run, 2, "three nodes started")
        leader = leader_in(run)
        alone, other = [id for id in run.system.node_ids if id != leader]
        cut_off(run, alone)
        expect_sold(run, 4, f"{alone} was partitioned")
        run.crash(leader)
        run.crash(other)
        run.heal()
        run.run(run.now_ms + 2 * TIMEOUT_MS)
        run.restart(other)
        expect_sold(run, 6, f"{alone}, which missed two commands, rejoined, and {other} restarted")
        run.restart(leader)
        expect_same_books(run, run.system.node_ids, f"{leader} restarted as well")

    play_all(program, shop(ROLE, 3, 8, gap_ms=60), play, runs=8, needs=("crash", "restart", "partition"))


def crash_leaders(run, rounds, chance):
    """Again and again, whoever leads takes a sale and crashes soon, or in the act; a bare majority stays up."""
    nodes = run.system.node_ids
    for _ in range(rounds):
        run.run(run.now_ms + (chance.between(150, 500) if chance.chance(0.6) else chance.between(5, 60)))
        leader = leader_in(run)
        if chance.chance(0.3):
            run.crash_within(leader, chance.below(4))
            run.run(run.now_ms + 30)
        run.crash(leader)
        down = [id for id in nodes if not run.is_up(id)]
        for id in down[: max(0, len(down) - len(nodes) + len(nodes) // 2 + 1)]:
            run.restart(id)


@checks(
    "9.P",
    "leaders crash soon after accepting a command (Figure8)",
    points=3,
    invariants=INVARIANTS,
)
def figure_8_in_time(program):
    def play(run):
        crash_leaders(run, 15, Stream(run.seed, "figure 8"))
        mend(run)
        expect_sold(run, len(sold(run)) + 1, "the faults ended and all five nodes were running")
        expect_same_books(run, run.system.node_ids, "the faults ended and all five nodes were running")

    needs = ("crash", "restart", "crash within a handler")
    play_all(program, shop(ROLE, 5, 99, 99, gap_ms=60), play, runs=6, needs=needs)


@checks(
    "9.P",
    "five clients, message loss and a crash of all nodes (UnreliableAgree)",
    points=1,
    invariants=INVARIANTS,
)
def unreliable_agree(program):
    def play(run):
        run.is_directed = True
        expect_sold(run, 20, "five nodes served five clients, with 10% message loss")
        for id in run.system.node_ids:
            run.crash(id)
            run.restart(id)
        expect_sold(run, 50, "all five nodes crashed and restarted, with 10% message loss")
        mend(run)
        expect_same_books(run, run.system.node_ids, "the network became reliable")

    play_all(program, shop(ROLE, 5, *[10] * 5), play, runs=4, link=LOSSY, needs=("loss", "duplication", "crash"))


@checks(
    "9.P",
    "leaders crash while messages are lost and delayed (Figure8Unreliable)",
    points=2,
    invariants=INVARIANTS,
)
def figure_8_unreliable(program):
    link = Link(delay_ms=(1, 30), loss=0.1, duplication=0.05, tail=0.2, tail_ms=1_500)

    def play(run):
        chance = Stream(run.seed, "figure 8")
        for _ in range(12):
            run.run(run.now_ms + chance.between(20, 400))
            if chance.chance(0.4):
                run.heal()
            cut_off(run, leader_in(run), tills=run.system.client_ids if chance.chance(0.5) else ())
            if chance.chance(0.6):
                crash_leaders(run, 1, chance)
        mend(run)
        expect_sold(run, len(sold(run)) + 1, "all faults ended")
        expect_same_books(run, run.system.node_ids, "all faults ended")

    needs = ("crash", "restart", "partition", "loss", "late")
    play_all(program, shop(ROLE, 5, 99, 99, gap_ms=80), play, runs=6, link=link, needs=needs)


@checks(
    "9.P",
    "random crashes and partitions (ReliableChurn)",
    points=1,
    invariants=INVARIANTS,
)
def reliable_churn(program):
    churn(program, CALM, ())


@checks(
    "9.P",
    "random crashes and partitions, with message loss (UnreliableChurn)",
    points=1,
    invariants=INVARIANTS,
)
def unreliable_churn(program):
    churn(program, LOSSY, ("loss", "late", "duplication"))


def churn(program, link, needs):
    """Again and again something breaks or is mended; what a till was told stays in the book."""

    def play(run):
        chance, nodes = Stream(run.seed, "churn"), run.system.node_ids
        for _ in range(14):
            run.run(run.now_ms + chance.between(20, 200))
            match chance.below(5):
                case 0:
                    run.crash(chance.choice(nodes))
                case 1:
                    run.crash_within(chance.choice(nodes), chance.below(4))
                case 2:
                    cut_off(run, chance.choice(nodes))
                case _:
                    run.heal(chance.choice(nodes))
                    run.restart(chance.choice(nodes))
        mend(run)
        expect_sold(run, len(sold(run)) + 1, "all faults ended")
        expect_same_books(run, nodes, "all faults ended")

    system = shop(ROLE, 3, 99, 99, 99, gap_ms=120)
    play_all(program, system, play, runs=16, link=link, needs=("crash", "restart", "partition", *needs))


@checks(
    "9.P",
    "the five safety properties hold under random schedules with crashes",
    points=3,
    not_shown="that any command is ever committed",
    invariants=INVARIANTS,
)
def safe_over_crashes(program):
    for system, limits, count in (
        (shop(ROLE, 3, 2, 2), Walk(steps_max=120, restarts=3, cuts=2, timers=10), 50),
        (shop(ROLE, 3, 2, 2), Walk(steps_max=130, restarts=3, cuts=2, timers=12, demotions=8), 80),
        (shop(ROLE, 5, 2, 1), Walk(steps_max=140, restarts=4, cuts=2), 20),
    ):
        walks(program, system, count=count, limits=limits, **RULES)


@checks(
    "9.P",
    "a committed entry survives one crash (bounded model checking)",
    points=3,
    invariants=INVARIANTS,
)
def survives_in_every_order(program):
    search_story(program, one_crash(ROLE))


def judge_trace(run):
    """Like `follows_figure_3`, but without looking into the nodes. All of its rules are safety properties."""
    facts = dict(event.data for event in run.trace.of_kind("fact"))
    violation = leaders_are_complete(run) or answers_match(run, lambda index: facts.get(("command at index", index)))
    return violation and replace(violation, safety=True)


ON_REAL_PROCESSES = ClusterTest(
    "9.P",
    lambda: shop(ROLE, 3, 300, 300, gap_ms=80),
    judge_trace,
    derive=RULES["derive"],
    invariants=INVARIANTS,
)
