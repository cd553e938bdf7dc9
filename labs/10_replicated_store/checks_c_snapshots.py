"""Public checks for lab 10c: unit tests of one replica, then whole-system scenarios with snapshots.

The names in parentheses are those of the corresponding tests in MIT 6.5840 lab 4C. Section numbers
refer to Ongaro's dissertation (2014). Snapshots that are sent in chunks or written concurrently are not
tested.
"""

from __future__ import annotations

from contextlib import suppress
from random import Random

from checks import (
    INVARIANTS,
    LOSSY,
    ONCE,
    RECOVERY_MS,
    agree,
    calm_down,
    crash_all,
    data_of,
    done,
    expect_all_done,
    expect_done,
    expect_leader,
    expect_received,
    expect_same_data,
    leader,
    leads,
    passes,
    play_all,
    replies,
    split,
    store,
    told,
    trouble,
    with_last,
)
from given import (
    GROWTH,
    LOG_BYTES,
    NOOP,
    AppendEntries,
    LogEntry,
    Reply,
    Request,
    RequestVoteReply,
    lab09,
    size_of,
)

from labkit import Requirement, System, Walk, checks, expect, expect_equal, node_harness, walks
from labkit.testing import Unwritten

InstallSnapshot, Snapshot = lab09.InstallSnapshot, lab09.Snapshot
ROLE = "SnapshotStore"
FULL = lab09.SNAPSHOT_EVERY

COMPLETE = Requirement(
    "every snapshot contains the whole state",
    look_at="anything that state() leaves out, or takes from an earlier snapshot",
)
KEEPS_WAITING = Requirement(
    "requests for entries after the snapshot keep waiting, without a reply",
    look_at="whether restore, or answer_skipped if you have written it, touches these requests",
)
RIGHT_REPLY = Requirement(
    "a covered request gets the stored result if it matches its client's session, and a refusal otherwise",
)
ONE_REPLY_EACH = Requirement(
    "each index that the snapshot covers gets exactly one Reply",
    look_at="which entries of self.waiting your loop visits, and whether each path sends a Reply",
)

# -- one replica in the hand ---------------------------------------------------------------------


def replica(program, role, disk=None):
    """n1, a follower of n3 in term 1, with this on its disk."""
    return node_harness(program, role, "n1", peers=("n2", "n3"), clients=("c1", "c2"), storage={"current_term": 1} | (disk or {}))


def hear(node, *commands):
    """n3 leads term 1, and sends these commands as committed, after what the node has."""
    for command in commands:
        seen = node.observe()
        first, log = seen["snapshot"], seen["log"]
        last = first.last_included_index + len(log)
        before = log[-1].term if log else first.last_included_term
        node.deliver("n3", AppendEntries(1, "n3", last, before, (LogEntry(1, command),), last + 1))


def snapshot(index, data, sessions, term=1):
    """A snapshot as a right node makes it: `data` is a dict, `sessions` has (number, result) by client."""
    lines = tuple((client, number, result) for client, (number, result) in sessions.items())
    return Snapshot(index, term, (("data", tuple(data.items())), ("sessions", lines)))


def held(node):
    """Data and session table of a node, as dicts."""
    seen = node.observe()
    return dict(seen["data"]), {client: tuple(pair) for client, pair in dict(seen["sessions"]).items()}


# -- 10.9 What is in it ----------------------------------------------------------------------------

DAY = (
    ("c1", 1, "put", "x", "a"),
    ("c2", 1, "cas", "x", ("q", "r")),
    ("c1", 2, "append", "x", "b"),
    ("c2", 4, "get", "x", None),
    ("c3", 1, "put", "y", "n"),
    ("c3", 2, "cas", "y", ("n", "m")),
    ("c1", 3, "put", "z", ""),
    ("c4", 1, "cas", "y", ("q", "r")),
)
"""Eight entries, after which a CountingStore takes a snapshot."""

AFTER = {"x": "ab", "y": "m", "z": ""}
TABLE = {"c1": (3, None), "c2": (4, "ab"), "c3": (2, True), "c4": (1, False)}


@Requirement("state() returns the two tuples in the form that the docstring specifies")
def in_snapshot(node):
    """The two lines of the node's snapshot, as dicts; the check fails if they have another form."""
    book = dict(node.observe()["snapshot"].book)
    expect(
        set(book) == {"data", "sessions"},
        f"the snapshot has the keys {sorted(map(str, book))}, expected 'data' and 'sessions'",
    )
    wrong = [line for line in book["sessions"] if not (isinstance(line, tuple) and len(line) == 3)]
    expect(
        not wrong,
        f"'sessions' contains {wrong and wrong[0]!r}, expected a tuple (client, number, result) for "
        "each client",
    )
    wrong = [line for line in book["data"] if not (isinstance(line, tuple) and len(line) == 2)]
    expect(not wrong, f"'data' contains {wrong and wrong[0]!r}, expected a pair (key, value) for each key")
    lines = len(book["data"]), len(book["sessions"])
    data, sessions = dict(book["data"]), {client: (number, result) for client, number, result in book["sessions"]}
    expect(lines == (len(data), len(sessions)), f"a key or a client appears twice in the snapshot: {book}")
    return data, sessions


@checks("10.9", "a snapshot contains every key and its value", points=1, look_at="which items of self.data you include")
def keeps_the_data(program):
    node = replica(program, "CountingStore")
    hear(node, *DAY)
    data, _ = in_snapshot(node)
    expect_equal(data, AFTER, f"the log contained {told(DAY)}; the snapshot's data is wrong")


@checks(
    "10.9",
    "a snapshot contains the session table, with sequence numbers and results",
    points=2,
    look_at="which clients of self.sessions you include, and the fields of each triple",
)
def keeps_the_sessions(program):
    node = replica(program, "CountingStore")
    hear(node, *DAY)
    _, sessions = in_snapshot(node)
    expect_equal(sessions, TABLE, f"the log contained {told(DAY)}; a session's (number, result) in the snapshot is wrong")


@checks("10.9", "taking a snapshot leaves the store unchanged", points=1, look_at="whether state() modifies anything")
def changes_nothing(program):
    node = replica(program, "CountingStore")
    hear(node, *DAY)
    expect_equal(held(node), (AFTER, TABLE), "after n1 took a snapshot, its data and sessions are wrong")
    more = [("c1", 4 + n, "append", "z", "d") for n in range(FULL)]
    hear(node, *more)
    wanted = AFTER | {"z": FULL * "d"}, TABLE | {"c1": (3 + FULL, None)}
    got = in_snapshot(node)
    story = f"n1 took a snapshot, c1 appended to z {FULL} times, and n1 took another"
    expect_equal(got[0], wanted[0], f"{story}; its data is wrong", rule=COMPLETE)
    expect_equal(got[1], wanted[1], f"{story}; its sessions are wrong", rule=COMPLETE)
    node = leader(program, "CountingStore")
    for number in range(1, FULL + 2):
        node.deliver("c1", Request(number, "append", "z", "d"))
    agree(node, FULL)
    left = sorted(dict(node.observe()["waiting"]))
    expect(
        left == [FULL + 1],
        f"the leader n1 took a snapshot up to index {FULL} while c1 was waiting for entry {FULL + 1}; "
        f"self.waiting has the indexes {left}, expected [{FULL + 1}]",
    )
    node, data, table = replica(program, "CountingStore"), {}, {}
    for turn, (f, key, value, result) in enumerate(
        (("get", "x", None, None), ("put", "x", "", None), ("get", "x", None, ""), ("cas", "y", (None, None), True))
    ):
        clients = [f"c{FULL * (turn % 2) + n}" for n in range(1, FULL + 1)]
        commands = [(client, turn + 1, f, key, value) for client in clients]
        hear(node, *commands)
        data |= {"put": {key: value}, "cas": {key: None}}.get(f, {})
        table |= dict.fromkeys(clients, (turn + 1, result))
        for name, got, wanted in zip(("data", "sessions"), in_snapshot(node), (data, table), strict=True):
            expect_equal(
                got,
                wanted,
                f"n1 took snapshot number {turn + 1} after {told(commands)}; its {name!r} is wrong",
                rule=COMPLETE,
            )


# -- 10.10 Back from it ------------------------------------------------------------------------------


@checks("10.10", "a restarted node restores its state from its snapshot", points=2)
def boots_from_a_snapshot(program):
    for data, table in ((AFTER, TABLE), ({"x": "q"}, {"c2": (7, "p")}), ({}, {"c1": (1, None)})):
        node = replica(program, "CountingStore", {"snapshot": snapshot(8, data, table), "log": ()})
        got_data, got_table = held(node)
        expect_equal(
            got_data,
            data,
            "n1 restarted from a snapshot; self.data is wrong",
            look_at="how you build self.data",
        )
        wrong = next((client for client in {**table, **got_table} if table.get(client) != got_table.get(client)), None)
        expect(
            wrong is None,
            f"n1 restarted from a snapshot; the session of {wrong} is {got_table.get(wrong, 'missing')}, expected "
            f"(number, result) = {table.get(wrong)}",
            look_at="how you build self.sessions",
        )


@checks(
    "10.10",
    "a restored store recognizes duplicates, and executes new commands",
    points=3,
    look_at="what self.data and self.sessions hold after restore",
)
def copies_do_not_come_back(program):
    copy, old = ("c2", 4, "cas", "x", ("ab", "zz")), ("c1", 2, "append", "x", "b")
    for sent in (False, True):
        node = replica(program, "CountingStore", {} if sent else {"snapshot": snapshot(8, AFTER, TABLE | {"c2": (4, True)}), "log": ()})
        if sent:
            node.deliver("n3", InstallSnapshot(1, "n3", snapshot(8, AFTER, TABLE | {"c2": (4, True)})))
        story = (
            f"n1 {'installed' if sent else 'restarted from'} a snapshot in which c1's latest command is "
            "#3 and c2's is #4, a successful cas"
        )
        for command, result in ((copy, True), (old, None)):
            hear(node, command)
            got = node.observe()["last_result"]
            expect_equal(held(node)[0], AFTER, f"{story}. After a duplicate of {told([command])}, the data is wrong")
            expect(
                got == result,
                f"{story}. For a duplicate of {told([command])}, execute returned {got!r}, expected {result}",
            )
        hear(node, ("c2", 5, "append", "x", "!"))
        expect(
            held(node)[0]["x"] == "ab!",
            f"{story}. Then c2 #5 appended '!' to 'ab'; x is {held(node)[0]['x']!r}, expected 'ab!'",
        )


@checks(
    "10.10",
    "a snapshot from the leader replaces the data and the sessions",
    points=2,
    look_at="whether the result of restore depends on anything but its argument",
)
def leaders_snapshot_replaces(program):
    node = replica(program, "CountingStore")
    hear(node, ("c1", 1, "put", "x", "old"), ("c2", 1, "put", "y", "old"))
    node.deliver("n3", InstallSnapshot(1, "n3", snapshot(8, AFTER, TABLE)))
    expect_equal(
        held(node),
        (AFTER, TABLE),
        "n1 had old values for x and y when it installed a snapshot; its data and sessions are wrong",
    )
    many = {f"c{n}": (10, "") for n in range(1, 13)}
    for index, data, table in (
        (16, AFTER, TABLE | {"c1": (9, ""), "c3": (3, False)}),  # only the sessions have changed
        (24, {"x": "", "y": "m", "z": "q"}, TABLE | {"c1": (10, None), "c3": (4, None)}),
        (40, {"x": "", "y": None, "z": "q", "w": None}, many | {"c1": (11, True)}),
    ):
        node.deliver("n3", InstallSnapshot(1, "n3", snapshot(index, data, table)))
        for name, got, wanted in zip(("data", "sessions"), held(node), (data, table), strict=True):
            expect_equal(
                got,
                wanted,
                f"n1 had already installed a snapshot when it installed one up to index {index}; "
                f"self.{name} is wrong",
            )
    with suppress(Unwritten):  # exercise 10.12 looks at who waits
        node = leader(program, "CountingStore")
        for number in (1, 2):
            node.deliver("c1", Request(number, "put", "x", "a"))
        node.deliver("n3", InstallSnapshot(3, "n3", snapshot(1, {"x": "a"}, {"c1": (1, None)}, 3)))
        left = sorted(dict(node.observe()["waiting"]))
        expect(
            left == [2],
            "c1 was waiting for entries 1 and 2 when a snapshot up to index 1 arrived; self.waiting "
            f"has the indexes {left}, expected [2]",
            rule=KEEPS_WAITING,
        )
    for seed in range(3):  # the same runs for every base seed
        expect_restored_repeatedly(program, Random(seed))


class Committed:
    """A model of the replicated state after the committed commands."""

    def __init__(self):
        self.index, self.data, self.sessions = 0, {}, {}

    def next_command(self, client, draw):
        number = self.sessions.get(client, (0, None))[0] + 1
        f, value = draw.choice((("put", ""), ("put", "a"), ("append", "b"), ("get", None), ("cas", ("a", "c"))))
        return client, number, f, draw.choice("xyz"), value

    def commit(self, command):
        client, number, f, key, value = command
        now, result = self.data.get(key), None
        if f == "get":
            result = now
        elif f == "cas":
            result = now == value[0]
            self.data |= {key: value[1]} if result else {}
        else:
            self.data[key] = value if f == "put" else (now or "") + value
        self.index, self.sessions[client] = self.index + 1, (number, result)

    def expect_in(self, node, story):
        for name, got, wanted in zip(("data", "sessions"), held(node), (self.data, self.sessions), strict=True):
            expect_equal(got, wanted, f"{story}; self.{name} is wrong")


def expect_restored_repeatedly(program, draw):
    """n1 leads, falls behind with clients still waiting, installs a snapshot and restarts, several times."""
    clients, model = ("c1", "c2", "c3", "c4"), Committed()
    node = node_harness(program, "CountingStore", "n1", peers=("n2", "n3"), clients=clients, storage={"current_term": 1})
    for term in range(2, 18, 2):
        node.fire("election")
        node.deliver("n2", RequestVoteReply(term, True))
        commands = [model.next_command(client, draw) for client in draw.sample(clients, draw.randrange(5))]
        for client, *request in commands:
            node.deliver(client, Request(*request))
        for _ in range(draw.randrange(min(3, len(commands) + 1))):
            model.commit(commands.pop(0))
            agree(node, model.index, term=term)
        for _ in range(draw.choice((1, 1, 2, 5))):  # the next leader commits retries and new commands
            client = draw.choice(clients)
            retry = [one for one in commands if one[0] == client and one[1] > model.sessions.get(client, (0,))[0]]
            model.commit(retry[0] if retry else model.next_command(client, draw))
        waiting, before = dict(node.observe()["waiting"]), len(node.sent)
        with suppress(Unwritten):  # exercise 10.12 runs after restore
            node.deliver("n3", InstallSnapshot(term + 1, "n3", snapshot(model.index, model.data, model.sessions, term + 1)))
        story = f"n1 led term {term} and installed a snapshot up to index {model.index} while self.waiting was {waiting}"
        model.expect_in(node, story)
        got = {index: one for index, one in dict(node.observe()["waiting"]).items() if index > model.index}
        wanted = {index: one for index, one in waiting.items() if index > model.index}
        expect_equal(got, wanted, f"{story}; the requests that wait for later indexes are wrong", rule=KEEPS_WAITING)
        sent = [(client, reply) for client, reply in node.sent[before:] if isinstance(reply, Reply)]
        covered = len(waiting) - len(wanted)
        expect(
            len(sent) <= covered,
            f"{story}; it sent {sent}, but the snapshot covers only {covered} of these requests",
            rule=KEEPS_WAITING,
        )
        if draw.random() < 0.3:
            node.restart()
            model.expect_in(node, f"{story}, and then it restarted")


# -- 10.11 When ----------------------------------------------------------------------------------


def entries(size, count=4):
    """So many commands whose entries take about `size` bytes together, and leave little in the store."""
    empty = size_of(tuple(LogEntry(1, ("c1", 100 + n, "get", "", None)) for n in range(count)))
    fill = "k" * max(1, (size - empty) // count)
    return [("c1", 100 + n, "get", fill, None) for n in range(count)]


def store_of(size):
    """A snapshot up to entry 8 that takes about `size` bytes, half of them in the session table."""
    half = (size - size_of(snapshot(8, {"x": ""}, {"c9": (1, "")}))) // 2
    return snapshot(8, {"x": "v" * half}, {"c9": (1, "v" * half)})


def expect_snapshot(node, wanted, story, since=0, look_at=""):
    """Has the node taken a snapshot after the one that ends at `since`?"""
    seen = node.observe()
    index = seen["snapshot"].last_included_index
    expect(
        (index > since) == wanted,
        f"{story}; it took {'a' if index > since else 'no'} new snapshot, expected {'one' if wanted else 'none'}",
        look_at,
    )


@checks("10.11", "the first snapshot is due exactly when the applied entries exceed LOG_BYTES", points=2)
def by_bytes(program):
    for count in (1, 2, 12):
        for size in (LOG_BYTES * 8 // 10, LOG_BYTES * 12 // 10):
            node = replica(program, ROLE)
            hear(node, *entries(size, count))
            story = (
                f"n1 has no snapshot yet and has applied {size} bytes of entries, up to index {count} "
                f"(LOG_BYTES is {LOG_BYTES})"
            )
            expect_snapshot(
                node,
                size > LOG_BYTES,
                story,
                look_at="how you combine the two thresholds"
                if size < LOG_BYTES
                else "which entries you measure, and in which unit",
            )
    node = replica(program, ROLE)
    hear(node, *entries(LOG_BYTES, 1))
    expect_snapshot(
        node,
        False,
        f"n1 has no snapshot yet and has applied one entry of {LOG_BYTES} bytes, which does not exceed "
        "LOG_BYTES",
    )
    node = replica(program, ROLE)
    hear(node, *entries(LOG_BYTES + 12, 1))
    expect_snapshot(node, True, f"n1 has no snapshot yet and has applied one entry of {LOG_BYTES + 12} bytes")


@checks(
    "10.11",
    "after a large snapshot, the next is due exactly when the applied entries exceed GROWTH times its size",
    points=2,
)
def by_growth(program):
    for size in (LOG_BYTES, 3 * LOG_BYTES):
        for times in (0.5, 0.8, 1.25):
            disk = {"snapshot": store_of(size), "log": ()}
            node = replica(program, ROLE, disk)
            hear(node, *entries(int(size * GROWTH * times)))
            story = (
                f"n1 has a snapshot of {size} bytes and has since applied {int(size * GROWTH * times)} "
                f"bytes of entries (GROWTH is {GROWTH})"
            )
            expect_snapshot(node, times > 1, story, since=8)
    node = replica(program, ROLE)
    for index, size in ((8, 2 * LOG_BYTES), (30, LOG_BYTES // 2)):
        for more in (0, 12):  # a few bytes of slack, because summing the entries' sizes is fine too
            installed = Snapshot(index + more, 1, store_of(size).book)
            since, limit = installed.last_included_index, GROWTH * size_of(installed)
            node.deliver("n3", InstallSnapshot(1, "n3", installed))
            hear(node, *entries(limit + more, 1))
            story = (
                f"n1 installed a snapshot of {size_of(installed)} bytes and then applied an entry of "
                f"{limit + more} bytes (GROWTH is {GROWTH})"
            )
            expect_snapshot(node, more > 0, story, since=since)
    since = node.observe()["snapshot"].last_included_index
    hear(node, *entries(LOG_BYTES // 10, 1))
    expect_snapshot(node, False, f"n1 took a snapshot and then applied {LOG_BYTES // 10} bytes of entries", since=since)


@checks("10.11", "after a small snapshot, the next is due exactly when the applied entries exceed LOG_BYTES", points=1)
def small_stores(program):
    node = replica(program, ROLE, {"snapshot": store_of(120), "log": ()})
    hear(node, *entries(LOG_BYTES * 8 // 10))
    expect_snapshot(
        node,
        False,
        f"n1 has a snapshot of 120 bytes and has since applied {LOG_BYTES * 8 // 10} bytes of entries",
        since=8,
    )
    hear(node, *[("c1", 200 + n, "put", f"k{n}", "v" * (LOG_BYTES // 4)) for n in range(4)])
    expect_snapshot(
        node,
        True,
        f"n1 has a small snapshot and has since applied {LOG_BYTES * 18 // 10} bytes of entries, which "
        "exceeds both thresholds",
        since=8,
    )
    node = replica(program, ROLE, {"snapshot": store_of(120), "log": ()})
    hear(node, *entries(LOG_BYTES * 12 // 10))
    expect_snapshot(
        node,
        True,
        f"n1 has a snapshot of 120 bytes and has since applied {LOG_BYTES * 12 // 10} bytes of entries",
        since=8,
    )


@checks(
    "10.11",
    "exactly the applied entries after the snapshot count",
    points=2,
    look_at="which part of self.log you measure; positions in self.log are not log indexes",
)
def only_what_is_applied(program):
    disk = {"snapshot": store_of(200), "log": ()}
    node = replica(program, ROLE, disk)
    size = LOG_BYTES * 7 // 10  # one is not worth it, two are
    commands = entries(8 * size, 8)
    news = tuple(LogEntry(1, command) for command in commands)
    node.deliver("n3", AppendEntries(1, "n3", 8, 1, news, 9))
    expect_snapshot(
        node,
        False,
        f"n1 has eight entries of {size} bytes each after its snapshot, and has applied only the first",
        since=8,
    )
    node.deliver("n3", AppendEntries(1, "n3", 16, 1, (), 16))
    expect_snapshot(
        node,
        True,
        f"n1 has eight entries of {size} bytes each after its snapshot, and has applied all of them",
        since=8,
    )
    node = replica(program, ROLE, disk)
    news = tuple(LogEntry(1, ("c1", 200 + n, "put", "k", "v" * length)) for n, length in enumerate((9, 2 * LOG_BYTES)))
    node.deliver("n3", AppendEntries(1, "n3", 8, 1, news, 9))
    expect_snapshot(node, False, "n1 has a small entry and a large one after its snapshot, and has applied the small one", since=8)
    node = replica(program, ROLE)
    hear(node, *entries(LOG_BYTES // 2, 1))
    for index, size, applied in ((8, 200, 1), (20, 3 * LOG_BYTES, 2)):
        node.deliver("n3", InstallSnapshot(1, "n3", Snapshot(index, 1, store_of(size).book)))
        node.deliver("n3", AppendEntries(1, "n3", index, 1, news, index + applied))
        story = (
            f"n1 installed a snapshot of {size} bytes up to index {index}, followed by a small entry "
            f"and one of {2 * LOG_BYTES} bytes"
        )
        expect_snapshot(node, False, f"{story}, and has applied {applied} of the two", since=index)


# -- 10.12 Who still waits -------------------------------------------------------------------------


def overtaken(program, calls, index, table, term=3):
    """n1 led term 2 and took these calls; then n3 leads, and sends a snapshot up to `index` with this table."""
    node = leader(program, ROLE)
    for client, number, f, key, value in calls:
        node.deliver(client, Request(number, f, key, value))
    node.deliver("n3", InstallSnapshot(term, "n3", snapshot(index, {"x": "a"}, table, term)))
    got, wanted = held(node), ({"x": "a"}, table)
    expect(
        got == wanted,
        f"n1 installed a snapshot and replied to its waiting clients; its data and sessions are {got}, "
        f"expected those of the snapshot, {wanted}",
        look_at="whether answer_skipped changes self.data or self.sessions",
        rule=Requirement("after a snapshot is installed, the data and the sessions are those of the snapshot"),
    )
    return node


CALLS = (("c1", 5, "cas", "x", (None, "a")), ("c2", 2, "append", "x", "b"))
TOOK = (
    f"as leader, n1 appended {told(CALLS)} at indexes 1 and 2. The next leader, n3, sent a snapshot up "
    "to index 6"
)


@checks(
    "10.12",
    "a request that matches its client's session gets the stored result",
    points=2,
    look_at="how you compare the request with its client's session, and the fields of the Reply",
)
def answers_from_the_table(program):
    for results in ((True, None), (False, "a"), (True, "")):
        node = overtaken(program, CALLS, 6, {"c1": (5, results[0]), "c2": (2, results[1])})
        for client, number, result in (("c1", 5, results[0]), ("c2", 2, results[1])):
            wanted, got = [Reply(number, True, result, "n3")], replies(node, client)
            expect_received(
                got,
                wanted,
                f"{TOOK} in which {client}'s latest command is #{number}, with result {result!r}",
                client,
            )


@checks(
    "10.12",
    "a request that does not match its client's session is refused",
    points=3,
    look_at="what each sequence number in the session table proves about this request",
)
def refuses_what_is_not_there(program):
    for table in ({}, {"c1": (4, True)}, {"c1": (7, "q")}, {"c2": (5, True)}):
        node = overtaken(program, CALLS[:1], 6, table)
        wanted, got = [Reply(5, False, None, "n3")], replies(node)
        expect_received(
            got,
            wanted,
            f"as leader, n1 appended c1 #5. The next leader, n3, sent a snapshot with the sessions {table}",
            rule=None if len(got) == 1 else ONE_REPLY_EACH,
        )
    node = overtaken(program, [("c1", 1, "put", "x", "b")], 6, {})
    story = "as leader, n1 appended c1 #1. The next leader, n3, sent a snapshot without any sessions"
    expect_received(replies(node), [Reply(1, False, None, "n3")], story)


@checks(
    "10.12",
    "exactly the requests for entries after the snapshot keep waiting",
    points=2,
    look_at="which indexes you remove from self.waiting, here and in restore",
)
def later_ones_wait(program):
    calls = [("c1", n, "append", "x", "a") for n in range(1, 5)]
    node = overtaken(program, [*calls, ("c2", 1, "append", "x", "b"), calls[2]], 3, {"c1": (3, None)}, term=2 + 1)
    left = dict(node.observe()["waiting"])
    story = (
        "as leader, n1 appended requests at indexes 1 to 6, the last a duplicate of the third. The "
        "next leader, n3, sent a snapshot up to index 3"
    )
    expect(
        set(left) == {4, 5, 6},
        f"{story}; self.waiting has the indexes {sorted(left)}, expected [4, 5, 6]",
    )
    heard = sorted((reply.number, reply.done) for reply in replies(node))
    expect(
        heard == [(1, False), (2, False), (3, True)],
        f"{story} in which c1's latest command is #3; c1 received (number, done) = {heard}, expected "
        "one refusal each for #1 and #2, and one result for #3",
        rule=ONE_REPLY_EACH if len(heard) != 3 else RIGHT_REPLY,
    )
    expect(
        not replies(node, "c2"),
        f"{story}; c2 is waiting for entry 5 and received {replies(node, 'c2')}, expected no reply yet",
    )
    node.deliver("n3", AppendEntries(3, "n3", 3, 3, (LogEntry(3, NOOP), LogEntry(3, ("c2", 1, "append", "x", "b"))), 5))
    got = replies(node, "c2")
    expect(
        got == [Reply(1, True, None, "n3")],
        f"{story}. Then c2's request was applied at index 5; c2 received {got}, expected a successful reply",
    )
    node = replica(program, ROLE)
    old = LogEntry(1, ("c3", 1, "put", "y", "q")), LogEntry(1, ("c3", 2, "put", "y", "r"))
    node.deliver("n3", AppendEntries(1, "n3", 0, 0, old, 0))
    for term, client, entries in ((2, "c1", (LogEntry(3, NOOP),)), (4, "c2", ())):
        node.fire("election")
        node.deliver("n2", RequestVoteReply(term, True))
        node.deliver(client, Request(1, "append", "x", "b"))
        node.deliver("n3", AppendEntries(term + 1, "n3", 0, 0, entries, 0))
    node.deliver("n3", InstallSnapshot(5, "n3", snapshot(2, {"x": "a"}, {}, 5)))
    again = overtaken(program, CALLS[:1], 6, {})
    again.fire("election")
    again.deliver("n2", RequestVoteReply(4, True))
    again.deliver("c1", Request(5, "cas", "x", (None, "a")))
    again.deliver("n3", InstallSnapshot(5, "n3", snapshot(9, {"x": "a"}, {"c1": (5, True)}, 5)))
    got = replies(again)[1:]
    expect_equal(
        got,
        [Reply(5, True, True, "n3")],
        "c1 #5 was refused after one snapshot, retried at n1, and then covered by a second snapshot; "
        "the list of replies to c1 is wrong",
        rule=ONE_REPLY_EACH if len(got) != 1 else RIGHT_REPLY,
    )
    left = sorted(dict(node.observe()["waiting"]))
    expect(
        left == [3],
        "in two terms as leader, n1 appended c1's request at index 3 and later c2's at index 2. After "
        f"a snapshot up to index 2, self.waiting has the indexes {left}, expected [3]",
    )
    first, second = CALLS
    calls = [second, first, first, second, ("c1", 6, "get", "x", None), second]
    node, story = overtaken(program, calls, 4, {"c1": (5, False)}), f"as leader, n1 appended {told(calls)}"
    wanted = {"c1": [Reply(5, True, False, "n3")] * 2, "c2": [Reply(2, False, None, "n3")] * 2}
    story += ". It installed a snapshot up to index 4 with the sessions {'c1': (5, False)}"
    expect_replies(node, wanted, story)
    table = {"c1": (6, "a"), "c2": (2, None)}
    node.deliver("n2", InstallSnapshot(4, "n2", snapshot(10, {"x": "a"}, table, 4)))
    wanted["c1"].append(Reply(6, True, "a", "n2"))
    wanted["c2"].append(Reply(2, True, None, "n2"))
    expect_replies(node, wanted, f"{story}, and then one from n2 up to index 10 with the sessions {table}")


def expect_replies(node, wanted, story):
    """Compare all replies so far with `wanted`, which maps each client to its replies."""
    for client, expected in wanted.items():
        got = replies(node, client)
        expect_received(got, expected, story, client, rule=RIGHT_REPLY if len(got) == len(expected) else ONE_REPLY_EACH)


# -- Part C: judges --------------------------------------------------------------------------------


def what_snapshots_say(event):
    """Facts from messages: the store after an entry is one, whoever writes it into a snapshot."""
    if event.kind == "send" and isinstance(event.data, InstallSnapshot):
        said = event.data.snapshot
        yield ("term of entry", said.last_included_index), said.last_included_term
        for line, items in said.book:
            yield (f"{line} in a snapshot up to", said.last_included_index), tuple(sorted(items, key=repr))


what_snapshots_say.kinds = ("send",)


RULES = ONCE | {"derive": [*ONCE["derive"], what_snapshots_say]}
SNAPSHOT_INVARIANTS = INVARIANTS | {
    f"there is one {fact}": Requirement("all snapshots up to the same index have the same contents")
    for fact in ("term of entry", "data in a snapshot up to", "sessions in a snapshot up to")
}
COMPACTS = Requirement("a node takes a snapshot when its applied entries exceed both thresholds")


def play(program, system, script, **more):
    play_all(program, system, script, rules=RULES, **more)


def expect_short_logs(run, story):
    """Each log has at most as many bytes of applied entries as are not worth a snapshot."""
    for id in run.system.node_ids:
        seen = run.observe(id) if run.is_up(id) and run.violation is None else None
        if seen:
            first = seen["snapshot"]
            size = size_of(seen["log"][: seen["last_applied"] - first.last_included_index])
            most = max(LOG_BYTES, GROWTH * size_of(first))
            expect(
                size <= most + 50,
                f"{story}; {id} has {size} bytes of applied entries in its log, but a snapshot is due "
                f"above {most} bytes",
                rule=COMPACTS,
            )


def received(run, id):
    """How many snapshots this node has got by now."""
    return sum(row[1] == "deliver" and row[2] == id and isinstance(row[4], InstallSnapshot) for row in run.trace.rows)


def expect_nothing_lost(run, story):
    """Whatever was appended, and answered, is there."""
    data = data_of(run, run.system.node_ids[0])
    lost = [op for op in done(run) if op.f == "append" and op.value not in data.get(op.key, "")]
    expect(
        not lost,
        f"{story}; {lost and lost[0]} was acknowledged, but its value is missing from the store",
        rule=Requirement("no acknowledged write is lost"),
    )


def expect_calm_end(run, story):
    """All calls are answered and there, all replicas have the same, and no log is long."""
    expect_all_done(run, story)
    expect_same_data(run, story)
    expect_nothing_lost(run, story)
    expect_short_logs(run, story)


LONG = "k" * 400
"""A key that nobody writes: to read it fills the log, and leaves nothing in the store."""


def busy(nodes=3, clients=2, each=16, gap_ms=20, keys=("x",), fill=LONG):
    """Clients whose every fourth call fills the log, so that a few entries are worth a snapshot."""
    work = {}
    for c in range(1, clients + 1):
        key = keys[c % len(keys)]
        turns = [("append", key), ("get", fill), ("append", key), ("get", key)]
        calls = [(*turns[n % 4], f"{c}.{n};") for n in range(each)]
        work[f"c{c}"] = [(f, key, value if f == "append" else None) for f, key, value in calls]
    return System.of(nodes, ROLE, client="Clerk", workload=work, gap_ms=gap_ms)


def through(program, *, each, runs=8, rounds=4, link=None, cuts=False, crashes=False, **system):
    """Trouble while logs are cut, then calm."""

    def script(run):
        trouble(run, rounds=rounds, cuts=cuts, crashes=crashes)
        calm_down(run)
        expect_calm_end(run, "all faults have been repaired")

    needs = [name for name, wanted in (("partition", cuts), ("crash", crashes), ("loss", link)) if wanted]
    more = {"link": link} if link else {}
    play(program, with_last(busy(each=each, gap_ms=100, **system)), script, runs=runs, needs=needs, **more)


# -- Part C: scenarios -----------------------------------------------------------------------------


@checks(
    "10.C",
    "a lagging node installs a snapshot and can then be part of the majority (SnapshotRPC)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_rpc(program):
    def script(run):
        run.is_directed = True
        away = next(id for id in run.system.node_ids if id != expect_leader(run, "three nodes started"))
        split(run, away)
        expect_done(run, len(done(run)) + 16, f"{away} was partitioned away")
        expect_short_logs(run, f"{away} was partitioned away")
        run.heal()
        met = passes(run, lambda: received(run, away), RECOVERY_MS)
        expect(met, f"{away} missed 16 operations and was reconnected, but received no snapshot")
        other = next(id for id in run.system.node_ids if id != away)
        split(run, other)
        expect_done(
            run, len(done(run)) + 4, f"{away} received a snapshot, and then {other} was partitioned away"
        )
        run.heal()
        expect_calm_end(run, f"{other} was reconnected")

    play(program, busy(), script, runs=5, needs=("partition",))


@checks(
    "10.C",
    "snapshot size depends on the state, not on the length of the history (SnapshotSize)",
    points=1,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_size(program):
    def script(run):
        expect_all_done(run, "three nodes ran without faults")
        expect_short_logs(run, "there were no faults")
        for id in run.system.node_ids:
            first = run.observe(id).get("snapshot") if run.violation is None else None
            size = size_of(first) if first else 0
            expect(
                size <= 500,
                f"two clients each wrote to two keys 60 times in all; {id}'s snapshot has {size} bytes, "
                "expected at most 500",
            )
            expect(
                not first or first.last_included_index,
                f"120 operations completed, but {id} has not taken a snapshot",
                rule=COMPACTS,
            )

    play(program, store(ROLE, 3, 2, 60, f=("put",), keys=("x", "y"), gap_ms=0), script, runs=3)


def written(run, id):
    """How many bytes of snapshots this node has written, each once."""
    saved = {row[4]["snapshot"] for row in run.trace.rows if row[1:3] == ("save", id) and "snapshot" in row[4]}
    return sum(map(size_of, saved))


@checks("10.C", "snapshots add little latency and few disk writes (Speed)", points=1, invariants=SNAPSHOT_INVARIANTS)
def speed_with_snapshots(program):
    def script(run):
        expect_leader(run, "three nodes started")
        start, before = run.now_ms, len(done(run))
        expect_done(run, 120, "three nodes served one client without faults", within_ms=12_000)
        each = (run.now_ms - start) / max(1, len(done(run)) - before)
        expect(
            each <= 50,
            f"with link delays of 1 to 10 ms, an operation took {each:.0f} ms on average, expected at "
            "most 50 ms",
        )
        log = size_of(tuple(LogEntry(1, ("c1", op.id, op.f, op.key, op.value)) for op in run.history))
        for id in run.system.node_ids:
            size, most = written(run, id), log // GROWTH + 2 * size_of(run.observe(id).get("snapshot"))
            expect(
                size <= most,
                f"for 120 commands totalling {log} bytes, {id} wrote {size} bytes of snapshots, "
                f"expected at most {most}",
            )

    keys = tuple(f"k{n}" for n in range(20))
    play(program, store(ROLE, 3, 1, 120, f=("put",), keys=keys, gap_ms=0), script, runs=2)


@checks(
    "10.C",
    "all nodes crash and recover from their snapshots (SnapshotRecover)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_recover(program):
    def script(run):
        run.is_directed = True
        for count in (10, 18, 26):
            expect_done(run, count, "three nodes were up")
            crash_all(run)
        expect_calm_end(run, "all three nodes crashed three times")

    play(program, busy(), script, runs=12, needs=("crash", "restart"))


@checks("10.C", "twenty clients, crashes (SnapshotRecoverManyClients)", points=1, invariants=SNAPSHOT_INVARIANTS)
def snapshot_recover_many_clients(program):
    through(program, clients=20, each=4, crashes=True, runs=4, keys=("x", "y", "z"))


@checks("10.C", "five clients on lossy links (SnapshotUnreliable)", points=2, invariants=SNAPSHOT_INVARIANTS)
def snapshot_unreliable(program):
    through(program, clients=5, each=8, link=LOSSY, keys=("x", "y"))


@checks(
    "10.C",
    "five clients, lossy links and crashes (SnapshotUnreliableRecover)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_unreliable_recover(program):
    through(program, clients=5, each=8, link=LOSSY, crashes=True, keys=("x", "y"))


@checks(
    "10.C",
    "lossy links, crashes and partitions (SnapshotUnreliableRecoverConcurrentPartition)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_partition(program):
    through(program, nodes=5, clients=5, each=8, link=LOSSY, crashes=True, cuts=True, keys=("x", "y"))


@checks(
    "10.C",
    "all faults at once (SnapshotUnreliableRecoverConcurrentPartitionLinearizable)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_everything_at_once(program):
    through(program, nodes=7, clients=8, each=8, link=LOSSY, crashes=True, cuts=True, runs=6, keys=("u", "v", "w", "x"))


@checks(
    "10.C",
    "a deposed leader that installs a snapshot replies correctly to its waiting clients",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def old_leader_with_clients(program):
    calls = {c: [("append", "x", f"{c}.{n};") for n in range(12)] for c in ("c1", "c2", "c3")}
    calls |= {c: [("get", LONG) if n % 2 else ("append", "x", f"{c}.{n};") for n in range(24)] for c in ("c4", "c5")}

    def script(run):
        run.is_directed = True
        expect_done(run, 8, "five nodes started", "c4", "c5")
        old = leads(run)
        split(run, old, "c1", "c2", "c3")
        expect_done(run, 32, f"the leader {old} was partitioned away with three clients", "c4", "c5")
        run.heal()
        expect_calm_end(run, f"{old} and its clients were reconnected")

    play(program, System.of(5, ROLE, client="Clerk", workload=calls, gap_ms=20), script, runs=5, needs=("partition",))


@checks(
    "10.C",
    "no command is executed twice under random schedules with crashes and snapshots",
    points=3,
    not_shown="that any operation ever completes",
    invariants=SNAPSHOT_INVARIANTS,
)
def once_across_snapshots(program):
    for limits, count in (
        (Walk(steps_max=260, duplicates=True, timers=24), 100),
        (Walk(steps_max=260, restarts=3, duplicates=True, timers=24, demotions=8), 100),
        (Walk(steps_max=260, restarts=2, cuts=2, timers=24), 40),
    ):
        walks(program, busy(each=8, fill=3 * LONG), count=count, limits=limits, **RULES)
