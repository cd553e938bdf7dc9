"""Public checks for lab 10a: unit tests of one replica or client, then whole-system scenarios.

The names in parentheses are those of the corresponding tests in MIT 6.5840 labs 4A and 4B. Scenarios
check both the linearizability of the history and the state of the replicas. Session expiry is not
tested.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from given import (
    NOOP,
    TRIES_MAX,
    AppendEntries,
    AppendEntriesReply,
    LogEntry,
    Reply,
    Request,
    RequestVoteReply,
    Role,
    lab09,
)

from labkit import (
    CheckViolation,
    KeyValue,
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    checks,
    expect,
    expect_equal,
    linearizable,
    model_based_test,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import ClusterTest, Stream, Unwritten, counted, trial

ELECTION_MAX_MS = 300
RECOVERY_MS = 20 * ELECTION_MAX_MS
CALM = Link(delay_ms=(1, 10))
LOSSY = Link(delay_ms=(1, 27), loss=0.1, duplication=0.05, tail=0.1, tail_ms=600)

OLDER_RESULT = Requirement(
    "a command that is older than its client's latest returns None",
    look_at="what you return for a sequence number below the client's latest",
)
ONLY_SESSIONS = Requirement(
    "self.sessions alone determines which commands are duplicates",
    look_at="any other record of sequence numbers that you keep, which a snapshot does not replace",
)
LEADER_HINT = Requirement("a Reply has the leader hint that the docstring specifies")
ONLY_ITS_CLIENT = Requirement(
    "only the client that waits for the applied index gets a Reply",
    look_at="the recipients of your replies",
)
RETRIES = Requirement(
    "after a refusal or a timeout, the client retries until it has made TRIES_MAX attempts",
    look_at="each condition under which go_on does not call self.ask_soon, and every change to self.tries",
)
SAME_REQUEST = Requirement(
    "a retry repeats the request with the same sequence number",
    look_at="every change to self.number",
)
SAME_NODE = Requirement(
    "a new operation goes to the node that completed the previous one",
    look_at="which replies change self.asked",
)
ENDS_CLEANLY = Requirement(
    "an operation that has ended leaves no timer and sends no request",
    look_at="self.end and self.stop, which cancel the timers",
)

# -- one replica in the hand ---------------------------------------------------------------------


def replica(program, role="Store"):
    """n1, a follower of n3 in term 1, with an empty log."""
    peers = ("n2", "n3")
    return node_harness(program, role, "n1", peers=peers, clients=("c1", "c2"), storage={"current_term": 1})


def commit(node, *commands, leader="n3", term=1):
    """The leader of the node's term sends these commands, one by one, each as committed; the results."""
    results = []
    for command in commands:
        log = node.observe()["log"]
        before = log[-1].term if log else 0
        entry = LogEntry(term, command)
        node.deliver(leader, AppendEntries(term, leader, len(log), before, (entry,), len(log) + 1))
        results.append(node.observe()["last_result"])
    return results


def told(commands):
    """Commands as a reader knows them: ``c1's 3: append x a``."""
    return "; ".join(f"{c[0]} #{c[1]} {' '.join(str(p) for p in c[2:] if p is not None)}" for c in commands)


def holds(node, data, story, look_at="", rule=None):
    got = dict(node.observe()["data"])
    expect_equal(got, data, f"{story}: n1's data is wrong", look_at, rule=rule)


def expect_appended(node, commands):
    """Commit appends to x. If the data ends up wrong, report the command since which it has been wrong."""
    wrong = None
    for count, command in enumerate(commands, 1):
        commit(node, command)
        got = dict(node.observe()["data"])
        wanted = {"x": "".join(value for *_, value in dict.fromkeys(commands[:count]))}
        if got == wanted:
            wrong = None
        elif wrong is None:
            wrong = len(trial().taken), commands[:count], got, wanted
    if wrong:
        steps, log, got, wanted = wrong
        trial().end_steps_at(steps)
        expect_equal(got, wanted, f"the log contains {told(log)}: n1's data is wrong")


def expect_received(got, wanted, story, client="c1", look_at="", rule=None):
    """Compare the list of a client's replies with `wanted`, and name the first fields that differ."""
    if len(got) != len(wanted):
        expect_equal(got, wanted, f"{story}; {client} received the wrong number of replies", look_at, rule=rule)
    for reply, expected in zip(got, wanted, strict=True):
        if replace(reply, leader_id=expected.leader_id) != expected:
            expect_equal(reply, expected, f"{story}; {client} received a wrong reply", look_at, rule=rule)
        expect_equal(reply, expected, f"{story}; {client} received a wrong reply", rule=LEADER_HINT)


def expect_results(node, *steps):
    """Commit the command of each (command, result, data), and check its result and the data afterwards."""
    latest = {}
    for count, (command, result, data) in enumerate(steps, 1):
        (got,) = commit(node, command)
        story = f"the log contains {told(step[0] for step in steps[:count])}"
        last = describe_last(command, latest)
        data_rule, result_rule = rules_for(command, latest)
        holds(node, data, story, rule=data_rule)
        expect(
            got == result,
            f"{story}; for {last}, execute returned {got!r}, expected {result!r}",
            rule=result_rule,
        )


def describe_last(command, latest):
    """Say whether the log's last command is new, given `latest`, the highest earlier number by client."""
    client, number = command[:2]
    last = latest.get(client, 0)
    if number > last:
        return "the last command, which is new"
    if number == last:
        return f"the last command, a duplicate of {client} #{number}"
    return f"the last command, which is older than {client} #{last}"


def rules_for(command, latest):
    """Return the rules for a command's effect and result, and update `latest`, the highest number by client."""
    client, number = command[:2]
    last = latest.get(client, 0)
    latest[client] = max(last, number)
    if number > last:
        return carries_out_commands, carries_out_commands
    if number == last:
        return repeats_change_nothing, repeats_are_answered
    return older_copies_change_nothing, OLDER_RESULT


# -- 10.1 Once -----------------------------------------------------------------------------------


@checks("10.1", "a new command is executed and its result is returned", points=1)
def carries_out_commands(program):
    node = replica(program)
    story = (
        (("c1", 1, "put", "x", "a"), None, {"x": "a"}),
        (("c1", 2, "get", "x", None), "a", {"x": "a"}),
        (("c2", 1, "append", "x", "b"), None, {"x": "ab"}),
        (("c2", 2, "cas", "x", ("ab", "z")), True, {"x": "z"}),
        (("c2", 3, "cas", "x", ("ab", "q")), False, {"x": "z"}),
        (("c1", 3, "append", "y", "n"), None, {"x": "z", "y": "n"}),
        (("c1", 9, "get", "y", None), "n", {"x": "z", "y": "n"}),
    )
    for count, (command, result, data) in enumerate(story, 1):
        before = dict(node.observe()["data"])
        (got,) = commit(node, command)
        log = f"the log contains {told(step[0] for step in story[:count])}"
        is_skipped = dict(node.observe()["data"]) == before
        is_second_client = command[:2] == ("c2", 1)
        holds(node, data, log, rule=clients_count_for_themselves if is_skipped and is_second_client else None)
        expect(
            got == result,
            f"{log}; for the last command, execute returned {got!r}, expected {result!r}",
            look_at="which commands you treat as new, and what you return for them",
        )


@checks(
    "10.1",
    "a duplicate command does not change the state",
    points=2,
    look_at="every condition under which you call self.perform (an append returns None), and what you store in "
    "self.sessions",
    source="Raft paper, section 8: \"If it receives a command whose serial number has already been executed, it "
    "responds immediately without re-executing the request\"",
)
def repeats_change_nothing(program):
    one, two, other = ("c1", 1, "append", "x", "a"), ("c1", 2, "append", "x", "b"), ("c2", 1, "append", "x", "c")
    for commands, value in (
        ((one, one), "a"),
        ((one, other, one), "ac"),
        ((one, two, two, other, other), "abc"),
        ((one, one, one, two, two), "ab"),
    ):
        node = replica(program)
        commit(node, *commands)
        holds(node, {"x": value}, f"the log contains {told(commands)}")


@checks(
    "10.1",
    "a duplicate command returns its original result",
    points=2,
    look_at="which results you store in self.sessions, and what you return for a duplicate",
)
def repeats_are_answered(program):
    cas, lost, get = ("c1", 1, "cas", "x", (None, "a")), ("c2", 1, "cas", "x", (None, "b")), ("c2", 2, "get", "x", None)
    change, empty, look = ("c1", 2, "put", "x", "z"), ("c1", 3, "put", "y", ""), ("c2", 3, "get", "y", None)
    early = ("c3", 1, "cas", "x", ("z", "q"))  # would succeed once x is z
    node, log, latest = replica(program), [], {}
    for command, result in (
        (cas, True),
        (cas, True),
        (lost, False),
        (cas, True),
        (lost, False),
        (get, "a"),
        (early, False),
        (change, None),
        (early, False),
        (get, "a"),
        (change, None),
        (empty, None),
        (look, ""),
        (look, ""),
    ):
        (got,) = commit(node, command)
        log.append(command)
        last = describe_last(command, latest)
        _, rule = rules_for(command, latest)
        expect(
            got == result,
            f"the log contains {told(log)}; for {last}, execute returned {got!r}, expected {result!r}",
            rule=rule,
        )


@checks(
    "10.1",
    "a command that is older than its client's latest does not change the state",
    points=2,
    look_at="what happens to a sequence number below the client's latest",
)
def older_copies_change_nothing(program):
    first, second, fifth = ("c1", 1, "append", "x", "a"), ("c1", 2, "cas", "x", ("a", "b")), ("c1", 5, "append", "x", "c")
    node = replica(program)
    look = ("c2", 1, "get", "x", None)
    commit(node, first, second, look)
    (got,) = commit(node, first)
    holds(node, {"x": "b"}, f"the log contains {told((first, second, look, first))}")
    expect(
        got is None,
        f"for a delayed duplicate of {told([first])}, execute returned {got!r}, expected None",
        rule=OLDER_RESULT,
    )
    commit(node, second, fifth)
    holds(
        node,
        {"x": "bc"},
        f"the log continues with {told((second, fifth))}",
        rule=Requirement("duplicates and older commands change nothing, and a new command is executed"),
    )
    (got,) = commit(node, second)
    holds(node, {"x": "bc"}, f"the log continues with {told((second,))}")
    expect(
        got is None,
        f"for a delayed duplicate of {told([second])}, execute returned {got!r}, expected None",
        rule=OLDER_RESULT,
    )
    expect_results(
        replica(program),
        (("c1", 2, "get", "x", None), None, {}),
        (("c2", 9, "append", "x", "a"), None, {"x": "a"}),
        (("c1", 2, "get", "x", None), None, {"x": "a"}),  # the original result, although x now exists
        (("c2", 10, "append", "x", "a"), None, {"x": "aa"}),  # the same operation, but a new command
        (("c1", 6, "get", "x", None), "aa", {"x": "aa"}),
        (("c1", 2, "get", "x", None), None, {"x": "aa"}),
        (("c1", 4, "put", "x", "q"), None, {"x": "aa"}),  # older, although it was never executed
        (("c1", 5, "cas", "x", ("aa", "q")), None, {"x": "aa"}),
        (("c1", 6, "get", "x", None), "aa", {"x": "aa"}),
        (("c2", 9, "append", "x", "a"), None, {"x": "aa"}),
        (("c1", 7, "put", "x", "b"), None, {"x": "b"}),
        (("c1", 7, "put", "x", "b"), None, {"x": "b"}),
        (("c2", 11, "put", "x", ""), None, {"x": ""}),
        (("c1", 7, "put", "x", "b"), None, {"x": ""}),
    )
    with suppress(Unwritten):  # without exercise 10.10 nobody else writes the table
        node = replica(program, "CountingStore")
        commit(node, first)
        table, wanted = dict(node.observe()["sessions"]), {"c1": (1, None)}
        expect_equal(table, wanted, f"the log contains {told([first])}; self.sessions is wrong", rule=keeps_the_table)
        book = ("data", (("x", "abc"),)), ("sessions", (("c1", 5, None),))
        node.deliver("n3", lab09.InstallSnapshot(1, "n3", lab09.Snapshot(3, 1, book)))
        node.deliver("n3", AppendEntries(1, "n3", 3, 1, (LogEntry(1, fifth),), 4))
        holds(
            node,
            {"x": "abc"},
            f"n1 executed {told([first])}, installed a snapshot in which c1's sequence number is 5, and "
            f"then applied a duplicate of {told([fifth])}",
            rule=ONLY_SESSIONS,
        )


@checks(
    "10.1",
    "sequence numbers are tracked for every client separately",
    points=1,
    look_at="which entries of self.sessions you read, write and remove",
)
def clients_count_for_themselves(program):
    node = replica(program)
    commands = (("c1", 7, "append", "x", "a"), ("c2", 3, "append", "x", "b"), ("c2", 7, "append", "x", "c"))
    expect_appended(node, (*commands, ("c1", 8, "append", "x", "d")))
    node, commands = replica(program), [(f"c{n}", 1, "append", "x", "a") for n in range(1, 13)]
    expect_appended(node, (*commands, *commands))


@checks(
    "10.1",
    "the session table holds each client's latest sequence number and result",
    points=1,
    look_at="where you write to self.sessions",
)
def keeps_the_table(program):
    node = replica(program)
    commit(node, ("c1", 1, "put", "x", "a"), ("c2", 4, "cas", "x", ("a", "b")), ("c1", 2, "get", "x", None), ("c1", 1, "put", "x", "q"))
    got, wanted = dict(node.observe()["sessions"]), {"c1": (2, "b"), "c2": (4, True)}
    expect_equal(
        got,
        wanted,
        "c1's latest command is #2, a get that returned b, and c2's is #4, a successful cas; self.sessions is "
        "wrong",
    )
    node, commands = replica(program), (("c1", 1, "append", "x", "a"), ("c1", 2, "append", "x", "b"))
    commit(node, *commands, commands[1])
    node.restart()
    node.deliver("n3", AppendEntries(1, "n3", 3, 1, (), 3))
    holds(
        node,
        {"x": "ab"},
        f"n1 restarted and replayed its log, {told((*commands, commands[1]))}",
        look_at="anything that execute saves to disk or reads from it",
        rule=Requirement("replaying the log after a restart rebuilds the state"),
    )


# -- 10.2 Whom to answer -------------------------------------------------------------------------


def leader(program, role="Store", nodes=3):
    """n1, which has just been elected in term 2; its log is empty."""
    peers = [f"n{n}" for n in range(2, nodes + 1)]
    node = node_harness(program, role, "n1", peers=peers, clients=("c1", "c2"), storage={"current_term": 1})
    node.fire("election")
    for peer in peers[: nodes // 2]:
        node.deliver(peer, RequestVoteReply(2, True))
    return node


def agree(node, index, *peers, term=2):
    """These peers tell the leader that their logs agree with its own up to `index`."""
    for peer in peers or ("n2",):
        node.deliver(peer, AppendEntriesReply(term, True, index))


def replies(node, client="c1"):
    return node.all_sent_to(client, Reply)


@checks(
    "10.2",
    "a client gets one Reply with its command's result when that is applied (Basic)",
    points=2,
    look_at="the recipient and the fields of the Reply, and the condition under which you refuse",
)
def answers_after_applying(program):
    node = leader(program)
    node.deliver("c1", Request(5, "cas", "x", (None, "a")))
    node.deliver("c2", Request(1, "get", "x"))
    node.deliver("c1", Request(6, "append", "x", "b"))
    expect(
        not replies(node) and not replies(node, "c2"),
        "n1 replied before any of its three commands had been replicated",
    )
    agree(node, 2)
    expect_received(replies(node), [Reply(5, True, True, "n1")], "c1's cas was applied and succeeded")
    expect_received(replies(node, "c2"), [Reply(1, True, "a", "n1")], "c2's get was applied", "c2")
    agree(node, 3)
    expect_received(replies(node)[1:], [Reply(6, True, None, "n1")], "c1's append was applied next")


@checks(
    "10.2",
    "a deposed leader still sends the result if its entry was committed",
    points=2,
    look_at="the condition under which you refuse, and the fields of the Reply",
)
def kept_entry_is_an_answer(program):
    for call, result in ((("cas", "x", ("q", "r")), False), (("cas", "x", (None, "a")), True), (("append", "x", "a"), None)):
        node = leader(program)
        node.deliver("c1", Request(5, *call))
        node.deliver("n3", AppendEntries(3, "n3", 1, 2, (LogEntry(3, NOOP),), 2))
        wanted = [Reply(5, True, result, "n3")]
        expect_received(
            replies(node),
            wanted,
            f"n1 appended c1's {call[0]} at index 1 and lost leadership; n3 committed that entry",
        )


@checks(
    "10.2",
    "a request whose entry was replaced gets exactly one refusal (LeaderFailure)",
    points=3,
    look_at="how you compare the applied command with the waiting request, and what you send if they differ",
)
def lost_lead_is_no_answer(program):
    for other in (("c2", 9, "cas", "x", (None, "z")), ("c2", 5, "put", "x", "z"), ("c1", 4, "put", "x", "q"), ("c1", 6, "put", "x", "q"), NOOP):
        node = leader(program)
        node.deliver("c1", Request(5, "put", "x", "a"))
        node.deliver("c2", Request(7, "put", "x", "b"))
        entry = LogEntry(3, other)
        node.deliver("n3", AppendEntries(3, "n3", 0, 0, (entry,), 1))
        story = (
            "n1 appended c1 #5 at index 1 and c2 #7 at index 2, then n3 became leader and replaced "
            f"entry 1 with {other}"
        )
        expect_received(replies(node), [Reply(5, False, None, "n3")], story)
        heard, left = replies(node, "c2"), dict(node.observe()["waiting"])
        expect(
            not heard and set(left) == {2},
            f"{story}. Entry 2 has not been applied, so c2 must keep waiting; c2 received "
            f"{heard or 'nothing'}, and self.waiting is {left}, expected only index 2",
            rule=nobody_waits_after_an_answer if not heard else ONLY_ITS_CLIENT,
        )
    node = leader(program)
    node.deliver("c1", Request(5, "put", "x", "a"))
    node.deliver("n3", AppendEntries(3, "n3", 0, 0, (LogEntry(3, NOOP),), 0))
    node.fire("election")
    node.deliver("n2", RequestVoteReply(4, True))
    node.deliver("c2", Request(1, "put", "y", "b"))
    agree(node, 2, term=4)
    story = (
        "n1 appended c1 #5 at index 1, and n3 replaced it with a no-op; n1 was then re-elected and "
        "applied the no-op"
    )
    expect_received(replies(node), [Reply(5, False, None, "n1")], story)
    swap, put, get = ("c1", 5, "cas", "x", (None, "a")), ("c2", 5, "put", "y", ""), ("c3", 1, "get", "y", None)
    later = ("c1", 6, "get", "y", None)
    steps = (  # the request at each index, the command that is committed there, and the reply's done and result
        (swap, swap, True, True),
        (swap, get, False, None),
        (swap, put, False, None),
        (put, swap, False, None),
        (swap, swap, True, True),
        (later, later, True, ""),
        (swap, swap, True, None),
    )
    node = leader(program, nodes=4)
    for (client, *request), *_ in steps:
        node.deliver(client, Request(*request))
    log = tuple(LogEntry(3, step[1]) for step in steps)
    for index, (request, command, is_done, result) in enumerate(steps, 1):
        before = len(node.sent)
        node.deliver("n4", AppendEntries(3, "n4", index - 1, 3 if index > 1 else 0, log[index - 1 :], index))
        got = [(to, m) for to, m in node.sent[before:] if isinstance(m, Reply)]
        wanted = [(request[0], Reply(request[1], is_done, result, "n4"))]
        story = f"n1 appended {told([request])} at index {index}, and the next leader, n4, committed {told([command])} there"
        rule = kept_entry_is_an_answer if is_done else None
        expect_equal(got, wanted, f"{story}; the list of messages that n1 sent is wrong", rule=rule)
        left, wanted = sorted(dict(node.observe()["waiting"])), [*range(index + 1, len(steps) + 1)]
        expect(
            left == wanted,
            f"{story}; self.waiting has the indexes {left}, expected {wanted}",
            rule=nobody_waits_after_an_answer,
        )


@checks(
    "10.2",
    "exactly the request at the applied index leaves self.waiting",
    points=1,
    look_at="which entries of self.waiting you remove, on each path",
)
def nobody_waits_after_an_answer(program):
    node = leader(program)
    node.deliver("c1", Request(1, "put", "x", "a"))
    node.deliver("c2", Request(1, "put", "x", "b"))
    agree(node, 1)
    left = dict(node.observe()["waiting"])
    expect(
        set(left) == {2},
        f"entry 1 has been applied and entry 2 has not; self.waiting is {left}, expected only index 2",
    )
    node.deliver("n3", AppendEntries(3, "n3", 1, 2, (LogEntry(3, NOOP),), 2))
    left = dict(node.observe()["waiting"])
    expect(
        not left, f"entry 2 was then replaced and applied; self.waiting is {left}, expected it to be empty"
    )


@checks("10.2", "a request that is in the log twice gets two replies with the same result", points=1)
def answers_both_copies(program):
    node = leader(program)
    for _ in range(2):
        node.deliver("c1", Request(3, "cas", "x", (None, "a")))
    agree(node, 2)
    got, wanted = replies(node), [Reply(3, True, True, "n1")] * 2
    expect_equal(got, wanted, "c1's successful cas is in the log twice; the list of replies to c1 is wrong")


# -- 10.3 The client -----------------------------------------------------------------------------


def clerk(program):
    return node_harness(program, "Clerk", "c1", peers=("n1", "n2", "n3"))


def asked(node):
    """All requests of the client so far, as (whom, request)."""
    return [(to, m) for to, m in node.sent if isinstance(m, Request)]


def asks_next(node, count):
    """The client's request number `count`, once its pause is over."""
    if len(asked(node)) < count and "pause" in node.timers:
        node.fire("pause")
    expect(
        len(asked(node)) >= count,
        f"the client did not retry after attempt {count - 1}",
        rule=RETRIES,
    )
    return asked(node)[count - 1]


class Errands:
    """One call after the other, refused, not answered, or done, beside whom the client must ask."""

    def __init__(self, program):
        self.node, self.call, self.number, self.whom = clerk(program), None, 0, "n1"

    def go_on(self, draw):
        """The client begins a call, or somebody answers the one that it has."""
        if self.call is None:
            self.number += 1
            self.call = self.node.invoke("append", "x", "a")
            self._expect("the client started a new operation", SAME_NODE)
        elif draw.random() < 0.5:
            self.node.deliver(self.whom, Reply(self.number, True, None, draw.choice((None, self.whom))))
            got, self.call = self.node.outcome(self.call), None
            expect(
                got == ("ok", None),
                f"{self.whom} completed request #{self.number}; the operation's outcome is {got}, "
                f"expected {('ok', None)}",
                rule=answers_end_calls,
            )
        else:
            hint = draw.choice((None, None, "n1", "n2", "n3"))
            self.node.deliver(self.whom, Reply(self.number, False, None, hint))
            self._ask_on(f"{self.whom} refused with {hint or 'no node'} as the leader hint", hint)

    go_further = still_go_on = go_on

    def be_silent(self, _draw):
        if self.call is not None:
            self.node.fire("patience")
            self._ask_on(f"the request to {self.whom} timed out", None)

    def answer_late(self, draw):
        self.node.deliver(draw.choice(("n1", "n2", "n3")), Reply(self.number - (self.call is not None), draw.random() < 0.5, None, "n2"))
        if self.call is not None:
            expect(
                self.node.outcome(self.call) is None,
                f"a stale reply to request #{self.number - 1} ended request #{self.number}, which "
                "should still be pending",
                rule=ignores_late_replies,
            )

    def _ask_on(self, story, hint):
        self.whom = hint or {"n1": "n2", "n2": "n3", "n3": "n1"}[self.whom]
        expect(
            "pause" in self.node.timers,
            f"{story}; the client did not schedule a retry, expected one to {self.whom}",
            rule=RETRIES,
        )
        self.node.fire("pause")
        self._expect(story, follows_the_hint if hint else goes_on_after_silence)

    def _expect(self, story, rule):
        (whom, got), wanted = asked(self.node)[-1], Request(self.number, "append", "x", "a")
        expect_equal(
            (whom, got),
            (self.whom, wanted),
            f"{story}; the client's (recipient, request) is wrong",
            rule=rule if got == wanted else SAME_REQUEST,
        )


@checks(
    "10.3",
    "a successful reply completes the operation, whatever its result",
    points=1,
    look_at="which field of the reply you test, what you pass to self.end, and when you return early",
)
def answers_end_calls(program):
    node = clerk(program)
    for number, (f, value, result) in enumerate((("get", None, "a"), ("cas", ("q", "r"), False), ("put", "b", None), ("get", None, None)), 1):
        call = node.invoke(f, "x", value)
        whom, request = asked(node)[-1]
        expect(
            whom == "n1" and request == Request(number, f, "x", value),
            f"request #{number} is a {f}, and n1 served all earlier requests; the client sent {request} "
            f"to {whom}, expected this request to go to n1",
            rule=SAME_NODE if whom != "n1" else Requirement("only a new operation changes self.number"),
        )
        node.deliver(whom, Reply(number, True, result, whom if number % 2 else None))  # who answers need not know who leads
        got = node.outcome(call)
        expect(
            got == ("ok", result),
            f"{whom} replied to a {f} with {result!r}; the operation's outcome is {got}, expected "
            f"{('ok', result)}",
        )
    call = node.invoke("get", "x")
    node.fire("patience")
    expect(node.outcome(call) is None, f"the first timeout ended request #5 with {node.outcome(call)}", rule=RETRIES)
    number = node.attributes()["number"]
    expect(number == 5, f"request #5 timed out; self.number is {number}, expected 5", rule=goes_on_after_silence)
    node.deliver("n1", Reply(5, True, "", "n1"))
    story = "request #5 timed out, and its result '' arrived during the pause before the retry"
    expect(
        node.outcome(call) == ("ok", ""),
        f"{story}; the operation's outcome is {node.outcome(call)}, expected {('ok', '')}",
    )
    expect("pause" not in node.timers, f"{story}; the retry is still scheduled, expected no retry", rule=ENDS_CLEANLY)


@checks(
    "10.3",
    "after a refusal, the client retries the same request at the leader hint, or else at the next node",
    points=2,
    look_at="what you assign to self.asked, and whether self.number changes",
)
def follows_the_hint(program):
    for hint, wanted in (("n3", "n3"), ("n2", "n2"), ("n1", "n1"), (None, "n2")):
        node = clerk(program)
        call = node.invoke("append", "x", "a")
        node.deliver("n1", Reply(1, False, None, hint))
        story = f"n1 refused with {hint or 'no node'} as the leader hint"
        expect(node.outcome(call) is None, f"{story}; the operation ended with {node.outcome(call)}", rule=RETRIES)
        expect(
            len(asked(node)) == 1,
            f"{story}; the client retried immediately, expected a pause first",
            rule=Requirement("the client pauses before it retries", "which helper you call to retry"),
        )
        whom, request = asks_next(node, 2)
        expect(whom == wanted, f"{story}; the client retried at {whom}, expected {wanted}")
        expect(
            request == Request(1, "append", "x", "a"),
            f"{story}; the client sent {request}, expected the same request with the same sequence number",
        )
        node.fire("patience")
        after, (third, _) = {"n1": "n2", "n2": "n3", "n3": "n1"}[whom], asks_next(node, 3)
        expect(
            third == after,
            f"{story}, and the retry at {whom} timed out; the client then tried {third}, expected {after}",
            rule=goes_on_after_silence,
        )
        node.deliver(whom, Reply(1, True, None, whom))
        expect(
            node.outcome(call) == ("ok", None),
            f"{story}, and {whom} then completed the request; the operation's outcome is "
            f"{node.outcome(call)}, expected {('ok', None)}",
            rule=answers_end_calls,
        )


@checks(
    "10.3",
    "after a timeout, or without a leader hint, the client retries the same request at the next node",
    points=2,
    look_at="what you assign to self.asked, and whether self.number changes",
)
def goes_on_after_silence(program):
    node = clerk(program)
    node.invoke("append", "x", "a")
    for count, wanted in enumerate(("n2", "n3", "n1", "n2"), 2):
        node.fire("patience")
        whom, request = asks_next(node, count)
        expect(whom == wanted, f"after timeout {count - 1}, the client tried {whom}, expected {wanted}")
        expect(
            request == Request(1, "append", "x", "a"),
            f"the client sent {request}, expected the same request with the same sequence number",
        )
    for peers in (("n1",), ("n1", "n2"), ("n1", "n2", "n3", "n4"), ("cairo", "lima", "oslo", "rome", "tokyo")):
        node = node_harness(program, "Clerk", "c1", peers=peers)
        node.invoke("append", "x", "a")
        for count in range(2, 2 * len(peers) + 3):
            last, wanted = asked(node)[-1][0], peers[(count - 1) % len(peers)]
            if count % 2:
                node.deliver(last, Reply(1, False, None, None))
            else:
                node.fire("patience")
            whom, _ = asks_next(node, count)
            expect(
                whom == wanted,
                f"the nodes are {', '.join(peers)}, and {last} "
                f"{'refused without a hint' if count % 2 else 'did not reply'}; the client tried {whom}, "
                f"expected {wanted}",
            )


@checks(
    "10.3",
    "stale replies are ignored",
    points=2,
    look_at="how you test reply.number and self.pending, and what runs before those tests",
)
def ignores_late_replies(program):
    node = clerk(program)
    first = node.invoke("get", "x")
    node.deliver("n1", Reply(1, True, "a", "n1"))
    for late in (Reply(1, True, "a", "n1"), Reply(1, False, None, "n3")):
        try:
            node.deliver("n1", late)
        except CheckViolation as error:
            what = "a duplicate reply arrived when self.pending was None, and the client tried to end an operation"
            expect("tried to end" not in error.what, what)
            raise
    expect(
        len(asked(node)) == 1 and node.outcome(first) == ("ok", "a"),
        "the client reacted to a stale reply after its operation had completed",
    )
    second = node.invoke("get", "x")
    whom, count = asked(node)[-1][0], len(asked(node))
    expect(
        whom == "n1",
        "n1 served request #1, and a stale reply then named n3 as leader; the client sent its next "
        f"request to {whom}, expected n1",
    )
    for late in (Reply(1, True, "old", "n1"), Reply(1, False, None, "n3")):
        node.deliver("n2", late)
        got = node.outcome(second)
        expect(got is None, f"a stale reply to request #1 ended request #2 with outcome {got}")
    expect(
        "pause" not in node.timers and len(asked(node)) == count,
        "a stale refusal of request #1 made the client retry request #2",
    )
    node.deliver(whom, Reply(2, True, "new", whom))
    expect(
        node.outcome(second) == ("ok", "new"),
        f"{whom} completed request #2; the operation's outcome is {node.outcome(second)}, expected "
        f"{('ok', 'new')}",
        rule=answers_end_calls,
    )
    node.invoke("get", "x")
    node.deliver("n2", Reply(2, False, None, "n3"))
    node.fire("patience")
    whom, _ = asks_next(node, count + 2)
    expect(
        whom == "n2",
        "request #3 to n1 timed out after a stale refusal of request #2 named n3 as leader; the client "
        f"tried {whom}, expected n2",
    )
    expect_ignored(node, 3, "request #3 was pending")
    model_based_test(program, Errands)


def expect_ignored(node, number, story):
    """Deliver replies with other numbers than `number`, which must have no effect."""
    for other in (number - 1, number + 1):
        for reply in (Reply(other, True, "a", "n3"), Reply(other, False, None, "n3"), Reply(other, False)):
            node.deliver("n2", reply)
            did = [e for e in node.effects if e[0] in ("send", "set_timer", "cancel_timer", "ok", "fail", "info")]
            expect(not did, f"{story} when {reply} arrived; its effects were {did}, expected none")


@checks("10.3", "after TRIES_MAX attempts, the client reports an unknown outcome", points=2)
def gives_up_as_unknown(program):
    for refusals in (0, TRIES_MAX % 3):  # the last time it hears nothing, or a refusal
        asks_in_vain(clerk(program), refusals)
    asks_in_vain(clerk(program), TRIES_MAX % 3, hint=None)
    node = clerk(program)
    call = node.invoke("append", "x", "a")
    for count in range(2, TRIES_MAX + 1):
        node.fire("patience")
        asks_next(node, count)
    expect_ignored(node, 1, "the last attempt of request #1 was pending")
    node.deliver(asked(node)[-1][0], Reply(1, True, None, "n2"))
    expect(
        node.outcome(call) == ("ok", None),
        f"the client's last attempt succeeded; the operation's outcome is {node.outcome(call)}, "
        f"expected {('ok', None)}",
        rule=answers_end_calls,
    )
    asks_once_more(node, "an operation that used all its attempts")


def asks_in_vain(node, refusals, hint="n2"):
    """No node does it: each third one refuses, the others are silent, until the client gives up."""
    call = node.invoke("append", "x", "a")
    for count in range(1, TRIES_MAX + 1):
        got = node.outcome(call)
        expect(got is None, f"the operation ended with {got} during attempt {count} of {TRIES_MAX}", rule=RETRIES)
        expect(
            len(asked(node)) == count,
            f"the client has made {counted(len(asked(node)), 'attempt')}, expected {count}",
            rule=RETRIES,
        )
        if count % 3 != refusals:
            node.fire("patience")
        else:
            node.deliver(asked(node)[-1][0], Reply(1, False, None, hint))
        if count < TRIES_MAX:
            asks_next(node, count + 1)
    expect(
        node.outcome(call) == ("info", None),
        f"after {TRIES_MAX} unsuccessful attempts, the operation is {node.outcome(call) or 'pending'}, "
        f"expected {('info', None)}, which means unknown",
        look_at="when you compare self.tries with TRIES_MAX, and how you end the operation",
    )
    expect(len(asked(node)) == TRIES_MAX, "the client sent another request after giving up", rule=ENDS_CLEANLY)
    expect(
        not node.timers,
        f"the client gave up, but its timers {sorted(node.timers)} are still set",
        rule=ENDS_CLEANLY,
    )
    with Requirement("a reply that arrives after the client has given up is ignored", "self.stop and self.pending"):
        node.deliver("n1", Reply(1, True, None, "n1"))
    second = node.invoke("get", "x")
    number = asked(node)[-1][1].number
    expect(
        number == 2 and node.outcome(second) is None,
        f"the next request has sequence number {number}, expected a pending request with number 2",
        rule=Requirement("the next operation starts with the next sequence number"),
    )
    asks_once_more(node, "an operation that it gave up on", second)


def asks_once_more(node, before, call=None):
    """The next call has tries of its own."""
    call = call or node.invoke("get", "x")
    node.fire("patience")
    got = node.outcome(call)
    expect(
        got is None,
        f"after {before}, the client ended its next operation with {got} at the first timeout, expected "
        "a retry",
        rule=RETRIES,
    )


# -- Part S: judges ------------------------------------------------------------------------------


explained = linearizable(KeyValue(), "the history is linearizable")


def is_linearizable(run):
    """The judge of every run of this lab."""
    return explained(run) or carried_out_once(run)


def data_of(run, id):
    """What this replica holds."""
    return dict(run.observe(id).get("data", ()))


def carried_out_once(run):
    """Every token, which one append alone has written, stands in each replica's value at most once."""
    for id in run.system.node_ids:
        data = data_of(run, id) if run.is_up(id) else {}
        for key, value in data.items():
            tokens = str(value).split(";")[:-1]
            twice = next((token for token in tokens if tokens.count(token) > 1), None)
            if twice:
                return Violation(
                    "each command is executed at most once",
                    f"{twice} was appended twice: {id} has {value!r} under key {key}",
                )
    return None


def one_result(event):
    """A call has one result, whoever answers it and how often: for stores that do not answer a get twice."""
    if event.kind == "send" and isinstance(event.data, Reply) and event.data.done and event.data.result is not None:
        yield ("result of", f"{event.peer}'s request", event.data.number), repr(event.data.result)


one_result.kinds = ("send",)


RULES = {"judge": is_linearizable}
ONCE = {"judge": is_linearizable, "derive": [one_result]}
INVARIANTS = {
    "the history is linearizable": Requirement("the history is linearizable"),
    "each command is executed at most once": Requirement("each command is executed at most once"),
    "there is one result of": Requirement("all replies to a request have the same result"),
    "there is one data after entry": Requirement("all replicas have the same data after the same log entry"),
    "there is one leader of term": Requirement("each term has at most one leader"),
}
PROGRESS = Requirement("operations complete while the client can reach a connected majority")
CONVERGENCE = Requirement("all replicas end up with the same data")
ELECTION = Requirement("a connected majority elects a leader")


# -- Part S: scenarios ---------------------------------------------------------------------------


def store(role, nodes, clients, each, *, keys=("x",), f=("append", "get"), gap_ms=5):
    """So many clients, each with so many calls, which take turns through `f` and the keys."""
    work = {}
    for c in range(1, clients + 1):
        calls = [(f[n % len(f)], keys[(n + c) % len(keys)], f"{c}.{n};") for n in range(each)]
        work[f"c{c}"] = [(g, key, None if g == "get" else value) for g, key, value in calls]
    return System.of(nodes, role, client="Clerk", workload=work, gap_ms=gap_ms)


def done(run, *clients):
    """The calls of these clients (all, if none is named) that were answered."""
    return [op for op in run.history if op.outcome == "ok" and (not clients or op.client in clients)]


def passes(run, condition, within_ms):
    """Does `condition` come about in time?  Also true where a rule broke: the judge says so."""
    limit = run.now_ms + within_ms
    while run.violation is None and not condition():
        if run.now_ms >= limit:
            return False
        run.run(min(limit, run.now_ms + 20))
    return True


def expect_done(run, count, story, *clients, within_ms=RECOVERY_MS):
    """`count` calls of these clients are answered in time."""
    met = passes(run, lambda: len(done(run, *clients)) >= count, within_ms)
    expect(
        met,
        f"{story}; {within_ms:g} ms later, {len(done(run, *clients))} of {count} operations had completed",
        rule=PROGRESS,
    )


def expect_all_done(run, story, within_ms=RECOVERY_MS):
    """Each client has ended all its calls, in time."""
    total = sum(len(run.system.calls(client)) for client in run.system.client_ids)

    def over():
        return sum(op.outcome == "ok" or op.returned_us is not None for op in run.history) >= total

    met = passes(run, over, within_ms)
    expect(
        met,
        f"{story}; {within_ms:g} ms later, only {len(done(run))} of {total} operations had completed",
        rule=PROGRESS,
    )


def expect_none_done(run, story, *clients, for_ms=4 * ELECTION_MAX_MS):
    """None of these clients is answered for a while."""
    before = len(done(run, *clients))
    run.run(run.now_ms + for_ms)
    got = len(done(run, *clients)) - before
    expect(not got, f"{story}, yet {counted(got, 'operation')} completed")


def expect_same_data(run, story):
    """All replicas have equal data, in time."""

    def same():
        seen = [data_of(run, id) for id in run.system.node_ids if run.is_up(id)]
        return all(one == seen[0] for one in seen)

    expect(
        passes(run, same, RECOVERY_MS),
        f"{story}; {RECOVERY_MS:g} ms later, the replicas still differed",
        rule=CONVERGENCE,
    )


def leads(run):
    """Who says that it leads, of the highest term; n1 if nobody does."""
    seen = {id: run.observe(id) for id in run.system.node_ids if run.is_up(id)}
    leaders = [id for id, one in seen.items() if one.get("role") is Role.LEADER]
    return max(leaders, key=lambda id: seen[id]["current_term"], default="n1")


def expect_leader(run, story):
    """Somebody leads, in time; who."""
    met = passes(run, lambda: any(run.observe(id).get("role") is Role.LEADER for id in run.system.node_ids if run.is_up(id)), RECOVERY_MS)
    expect(met, f"{story}; {RECOVERY_MS:g} ms later, there was still no leader", rule=ELECTION)
    return leads(run)


def split(run, *side):
    """These members on one side, all others on the other."""
    run.partition(side, [id for id, _ in run.system.members if id not in side])


def mend(run):
    """From now on everything is connected, nobody is down, and nothing is lost."""
    run.heal()
    run.network.set_link(loss=0, duplication=0, tail=0, delay_ms=(1, 10))
    for id in run.system.node_ids:
        run.crash_within(id, None)
        run.restart(id)


def play_all(program, system, play, *, runs, link=CALM, needs=(), rules=None):
    scenarios(program, system, play, runs=runs, link=link, needs=needs, **(rules or ONCE))


def crash_all(run, pause_ms=50):
    for id in run.system.node_ids:
        run.crash(id)
    run.run(run.now_ms + pause_ms)
    for id in run.system.node_ids:
        run.restart(id)


def trouble(run, *, rounds, cuts=False, crashes=False, aim=0.5):
    """Again and again: the nodes are split at random, or all crash and come back; clients reach everybody."""
    chance, nodes = Stream(run.seed, "trouble"), run.system.node_ids
    keep_out(run)
    for _ in range(rounds):
        run.run(run.now_ms + chance.between(150, 500))
        if cuts:
            run.heal()
            side = [leads(run), *chance.some(nodes)][: len(nodes) // 2] if chance.chance(aim) else chance.some(nodes)
            run.partition(side, [id for id in nodes if id not in side])
            keep_out(run)
        if crashes and chance.chance(0.6):
            crash_all(run, chance.between(10, 100))
        elif crashes:
            one = chance.choice(nodes)
            run.crash_within(one, chance.below(4))
            run.run(run.now_ms + 30)
            run.restart(one)
    mend(run)


LAST = "last"
"""A client with one call, which reaches nobody before everything is calm."""


def with_last(system):
    """The same system with this client, too.

    A leader commits what others left only with a command of its own term (figure 8): without
    somebody who has the last word, replicas may rightly differ for ever.
    """
    work = {client: system.calls(client) for client in system.client_ids} | {LAST: [("append", LAST, "0;")]}
    return System.of(dict(system.nodes), client="Clerk", workload=work, gap_ms=system.gap_ms)


def keep_out(run, client=LAST):
    """Cut this client off from all nodes, where there is one."""
    for id in run.system.node_ids if client in run.system.client_ids else ():
        run.network.cut(client, id)


def calm_down(run):
    """After `mend`: whoever wants to be elected is; then the last client is let in."""
    keep_out(run)
    run.run(run.now_ms + 2 * ELECTION_MAX_MS)
    run.heal()


def under_trouble(program, role, *, nodes=5, clients=1, each=12, link=CALM, runs=10, rounds=4, cuts=False, crashes=False, rules=None, **work):
    """The Go lab's generic test: clients at work, trouble, calm; then all is answered, and judged."""
    needs = [name for name, wanted in (("partition", cuts), ("crash", crashes), ("loss", link is not CALM)) if wanted]

    def play(run):
        trouble(run, rounds=rounds, cuts=cuts, crashes=crashes)
        calm_down(run)
        expect_all_done(run, "all faults have been repaired")
        expect_same_data(run, "all faults have been repaired")

    system = with_last(store(role, nodes, clients, each, gap_ms=80, **work))
    play_all(program, system, play, runs=runs, link=link, needs=needs, rules=rules)


@checks("10.S", "one client completes its operations and the replicas agree (Basic)", points=1, invariants=INVARIANTS)
def basic(program, role="Store"):
    model_based_test(program, Errands, nodes=20, longest=60)

    def play(run):
        expect_all_done(run, "three nodes served one client without faults")
        expect_same_data(run, "there were no faults")

    play_all(program, store(role, 3, 1, 10), play, runs=4)


@checks("10.S", "concurrent clients complete their operations (Concurrent)", points=1, invariants=INVARIANTS)
def concurrent(program, role="Store"):
    def play(run):
        expect_all_done(run, "three nodes served ten clients without faults")
        expect_same_data(run, "there were no faults")

    play_all(program, store(role, 3, 10, 5, keys=("x", "y")), play, runs=6)


@checks(
    "10.S",
    "exactly one of several competing compare-and-swaps succeeds (PutConcurrent)",
    points=1,
    invariants=INVARIANTS,
)
def one_wins(program, role="Store"):
    race = {f"c{c}": [("cas", key, (None, f"{c}.{key}")) for key in "uvw"] for c in range(1, 7)}

    def play(run):
        expect_all_done(run, "three nodes served six clients over lossy links")
        for key in "uvw":
            winners = [op.client for op in done(run) if op.key == key and op.result is True]
            expect(
                len(winners) == 1,
                f"six clients tried to swap {key} from None to their own value; it succeeded for "
                f"{winners}, expected exactly one",
            )

    play_all(program, System.of(3, role, client="Clerk", workload=race), play, runs=12, link=LOSSY, needs=("loss",))


@checks("10.S", "clients make progress after the leader fails (LeaderFailure)", points=1, invariants=INVARIANTS)
def leader_failure(program, role="Store"):
    def play(run):
        run.is_directed = True
        expect_done(run, 4, "three nodes started")
        old = leads(run)
        split(run, old)
        expect_done(run, len(done(run)) + 4, f"the leader {old} was partitioned away")
        run.heal()
        expect_all_done(run, f"{old} was reconnected")
        expect_same_data(run, f"{old} was reconnected")

    play_all(program, store(role, 3, 2, 10, gap_ms=40), play, runs=5, needs=("partition",))


@checks(
    "10.S",
    "a leader in a minority completes nothing until the partition heals (LeaderPartition)",
    points=2,
    invariants=INVARIANTS,
)
def leader_partition(program, role="Store"):
    many = [f"m{n}" for n in range(1, 101)]
    calls = {"c1": [("append", "x", f"c1.{n};") for n in range(6)], **{m: [("append", m[:2], f"{m};")] for m in many}}

    def play(run):
        run.is_directed = True
        split(run, *many)  # they reach the leader alone, and only once it is cut off
        expect_done(run, 2, "three nodes started", "c1")
        old = leads(run)
        run.heal()
        split(run, old, *many)
        for m in many:
            for id in run.system.node_ids:
                if id != old:
                    run.network.cut(m, id)
        expect_none_done(run, f"the leader {old} was partitioned away and received 100 requests", *many)
        expect_done(run, 4, f"{old} was partitioned away", "c1")
        run.heal()
        expect_all_done(run, f"{old} was reconnected")
        expect_same_data(run, f"{old} was reconnected")

    play_all(program, System.of(3, role, client="Clerk", workload=calls, gap_ms=200), play, runs=3, needs=("partition",))


@checks(
    "10.S",
    "replaying the log restores the state after all nodes crash (RestartReplay)",
    points=1,
    invariants=INVARIANTS,
)
def restart_replay(program, role="Store"):
    def play(run):
        run.is_directed = True
        expect_done(run, 8, "three nodes started")
        crash_all(run)
        expect_all_done(run, "all three nodes crashed and restarted")
        expect_same_data(run, "all three nodes crashed and restarted")

    play_all(program, store(role, 3, 2, 8, gap_ms=30), play, runs=12, needs=("crash", "restart"))


@checks(
    "10.S",
    "if the store stays down, the client reports an unknown outcome (Shutdown)",
    points=1,
    invariants=INVARIANTS,
)
def shutdown(program, role="Store"):
    def play(run):
        run.is_directed = True
        expect_done(run, 2, "three nodes started")
        for id in run.system.node_ids:
            run.crash(id)
        run.run(run.now_ms + 2.2 * TRIES_MAX * 300)
        open_calls = [op for op in run.history if op.outcome == "info" and op.returned_us is None]
        expect(
            not open_calls,
            f"all nodes have been down for a long time, but the client is still waiting for {open_calls}",
        )
        failed = [op for op in run.history if op.outcome == "fail"]
        expect(
            not failed,
            "the client reported these operations as failed, although it cannot know their outcome: "
            f"{failed}",
        )
        ended = len([op for op in run.history if op.outcome == "info"])
        expect(ended, "all nodes crashed permanently, but the client reported no unknown outcome")

    play_all(program, store(role, 3, 1, 4), play, runs=6, needs=("crash",))


@checks(
    "10.S",
    "requests in flight when all nodes crash are executed once (RestartSubmit)",
    points=2,
    invariants=INVARIANTS,
)
def restart_submit(program, role="Store"):
    def play(run):
        for count in (3, 9, 15):
            expect_done(run, count, "all nodes were up")
            for id in run.system.node_ids:
                run.crash_within(id, len(done(run)) % 5)
            run.run(run.now_ms + 40)
            crash_all(run)
        mend(run)
        expect_all_done(run, "the faults ended and all nodes were running")
        expect_same_data(run, "the faults ended and all nodes were running")

    play_all(program, store(role, 3, 4, 8, f=("append",)), play, runs=5, needs=("crash", "restart"))


@checks(
    "10.S",
    "sixty sequential operations take at most 50 ms each on average (Speed)",
    points=1,
    invariants=INVARIANTS,
)
def speed(program, role="Store"):
    def play(run):
        expect_leader(run, "three nodes started")
        start, before = run.now_ms, len(done(run))
        expect_done(run, 60, "three nodes served one client without faults", within_ms=8_000)
        each = (run.now_ms - start) / max(1, len(done(run)) - before)
        expect(
            each <= 50,
            f"with link delays of 1 to 10 ms, an operation took {each:.0f} ms on average, expected at "
            "most 50 ms",
        )

    play_all(program, store(role, 3, 1, 60, f=("append",), gap_ms=0), play, runs=3)


@checks("10.S", "five clients on lossy links (Unreliable)", points=1, invariants=INVARIANTS)
def unreliable(program, role="Store"):
    under_trouble(program, role, clients=5, each=6, link=LOSSY, rounds=3, keys=("x", "y", "z"))


@checks(
    "10.S",
    "appends to one key on lossy links take effect once and in each client's order (UnreliableOneKey)",
    points=2,
    invariants=INVARIANTS,
)
def unreliable_one_key(program, role="Store"):
    def play(run):
        expect_all_done(run, "five nodes served five clients over lossy links", 2 * RECOVERY_MS)
        tokens = data_of(run, leads(run)).get("x", "").split(";")[:-1]
        for client in "12345":
            mine = [int(token.split(".")[1]) for token in tokens if token.startswith(f"{client}.")]
            expect(
                mine == sorted(mine),
                f"c{client}'s appends appear in the order {mine}, expected increasing order",
            )

    play_all(program, store(role, 5, 5, 8, f=("append",)), play, runs=5, link=LOSSY, needs=("loss", "duplication", "late"))


@checks(
    "10.S",
    "only the majority makes progress until the partition heals (OnePartition)",
    points=2,
    invariants=INVARIANTS,
)
def one_partition(program, role="Store"):
    calls = {c: [("append", "x", f"{c}.{n};") if n % 2 else ("get", "x") for n in range(5)] for c in ("c1", "c2", "c3")}

    def play(run):
        run.is_directed = True
        few = run.system.node_ids[:2]
        leader = None
        while leader not in few:
            split(run, "c1", "c2", "c3")
            leader = expect_leader(run, "five nodes started")
            few = (leader, next(id for id in run.system.node_ids if id != leader))
        run.heal()
        split(run, *few, "c1", "c2")
        expect_done(run, 5, f"{few} were partitioned from the other three nodes", "c3")
        expect_none_done(run, f"{few} were in a minority partition with two clients", "c1", "c2")
        run.heal()
        expect_all_done(run, "the partition has healed")
        expect_same_data(run, "the partition has healed")

    play_all(program, System.of(5, role, client="Clerk", workload=calls), play, runs=10, needs=("partition",))


@checks("10.S", "one client, repeated partitions (ManyPartitionsOneClient)", points=1, invariants=INVARIANTS)
def many_partitions_one_client(program, role="Store"):
    under_trouble(program, role, cuts=True)


@checks("10.S", "four clients, repeated partitions (ManyPartitionsManyClients)", points=1, invariants=INVARIANTS)
def many_partitions_many_clients(program, role="Store"):
    under_trouble(program, role, clients=4, each=8, cuts=True, rounds=5, keys=("x", "y"))


@checks("10.S", "one client, crashes (PersistOneClient)", points=1, invariants=INVARIANTS)
def persist_one_client(program, role="Store"):
    under_trouble(program, role, crashes=True)


@checks("10.S", "four clients, crashes (PersistConcurrent)", points=1, invariants=INVARIANTS)
def persist_concurrent(program, role="Store"):
    under_trouble(program, role, clients=4, each=8, crashes=True, keys=("x", "y"))


@checks("10.S", "four clients, crashes and lossy links (PersistConcurrentUnreliable)", points=1, invariants=INVARIANTS)
def persist_concurrent_unreliable(program, role="Store"):
    under_trouble(program, role, clients=4, each=6, crashes=True, link=LOSSY, keys=("x", "y"))


@checks("10.S", "partitions and crashes (PersistPartition)", points=1, invariants=INVARIANTS)
def persist_partition(program, role="Store"):
    under_trouble(program, role, clients=3, each=8, cuts=True, crashes=True, keys=("x", "y"))


@checks("10.S", "partitions, crashes and lossy links (PersistPartitionUnreliable)", points=1, invariants=INVARIANTS)
def persist_partition_unreliable(program, role="Store"):
    under_trouble(program, role, clients=3, each=6, cuts=True, crashes=True, link=LOSSY, keys=("x", "y"))


@checks(
    "10.S",
    "seven nodes, eight clients and all faults at once (PersistPartitionUnreliableLinearizable)",
    points=2,
    invariants=INVARIANTS,
)
def everything_at_once(program, role="Store"):
    under_trouble(program, role, nodes=7, clients=8, each=5, cuts=True, crashes=True, link=LOSSY, runs=6, rounds=3, keys=("u", "v", "w", "x"))


@checks(
    "10.S",
    "no command is executed twice under random schedules with crashes",
    points=3,
    not_shown="that any operation ever completes",
    invariants=INVARIANTS,
)
def once_in_any_order(program, role="Store"):
    for system, limits, count in (
        (store(role, 3, 2, 3, f=("append", "append", "get")), Walk(steps_max=110, duplicates=True, timers=14), 60),
        (store(role, 3, 2, 3, f=("append", "get")), Walk(steps_max=130, restarts=2, timers=14, demotions=8), 50),
        (store(role, 3, 3, 2, f=("append",)), Walk(steps_max=120, restarts=3, cuts=2, timers=12), 40),
    ):
        walks(program, system, count=count, limits=limits, **ONCE)


ON_REAL_PROCESSES = ClusterTest(
    "10.S",
    lambda: store("Store", 3, 2, 300, keys=("x", "y"), f=("append", "get", "append", "get", "put", "get", "get"), gap_ms=60),
    explained,
    derive=[one_result],
    within_ms=RECOVERY_MS,
    invariants=INVARIANTS,
)
