"""Public checks for lab 04b. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from contextlib import suppress
from itertools import product

from checks import a_view, ask
from given import (
    PING_MS,
    RETRY_MS,
    VIEW_SERVICE,
    Forward,
    ForwardReply,
    Ping,
    Reply,
    Request,
    State,
    StateReply,
    ViewReply,
    members,
)

from labkit import (
    KeyValue,
    Link,
    Nemesis,
    Requirement,
    System,
    Walk,
    calm,
    checks,
    expect,
    expect_equal,
    linearizable,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import ClusterTest, Stream, Unwritten, counted, unserved_clients

SETTLE_MS = 600
"""From a crash or a restart until both seats are filled, and the backup is up to date."""


# -- 4.5 Execute -----------------------------------------------------------------------------------

NEW_REQUEST = Requirement("a new request is executed, and its Reply has its session, its number and its result")


def alone(program):
    return node_harness(program, "Alone", "n1", peers=("n2", VIEW_SERVICE), clients=("c1", "c2"))


def one(node, client, number, f, key, value=None):
    """The only reply that `client` gets."""
    replies = ask(node, client, number, f, key, value)
    expect(
        len(replies) == 1,
        f"request {number} of {client} got {replies or 'no Reply'}, expected exactly one Reply",
        rule=Requirement("execute returns a Reply, and leaves it to the caller to send it"),
    )
    return replies[0]


@checks(
    "4.5",
    "each session has its own request numbers",
    points=1,
    look_at="the key that you use for self.answered",
)
def sessions_apart(program):
    node = alone(program)
    one(node, "c1", 1, "append", "list", "a;")
    for number in range(2, 6):
        got, wanted = one(node, "c1", number, "get", "list"), Reply("c1", number, "a;")
        expect_equal(got, wanted, "c1 appended 'a;'; the reply to its new get is wrong", rule=NEW_REQUEST)
    one(node, "c2", 1, "append", "list", "b;")
    one(node, "c2", 2, "append", "list", "c;")
    one(node, "c1", 6, "append", "list", "d;")
    got = one(node, "c2", 3, "get", "list").result
    expect(
        got == "a;b;c;d;",
        f"c1 appended 'a;' and 'd;' as requests 1 and 6; in between, c2 appended 'b;' and 'c;' as requests 1 and 2; "
        f"c2's get then returned {got!r}, expected 'a;b;c;d;'",
    )


@checks("4.5", "a request is executed exactly once, however often it arrives", points=2)
def executes_once(program):
    node = alone(program)
    for number in (1, 2, 5, 10):
        for copy in range(3):
            got = one(node, "c1", number, "append", "list", f"{number};")
            expect(
                got == Reply("c1", number, None),
                f"append {number} of c1 (attempt {copy + 1}) got {got}, expected Reply('c1', {number}, None)",
                rule=copies_get_the_same if copy else NEW_REQUEST,
            )
    got = one(node, "c2", 1, "get", "list").result
    expect(
        got == "1;2;5;10;",
        f"appends 1, 2, 5 and 10 arrived three times each; the list is {got!r}, expected '1;2;5;10;'",
    )
    for number in (11, 12):
        one(node, "c1", number, "append", "twice", "x")
    got = one(node, "c2", 2, "get", "twice").result
    expect(got == "xx", f"requests 11 and 12 of c1 both appended 'x'; the value is {got!r}, expected 'xx'")
    for client, number, value in (("c1", 13, "tea"), ("c2", 3, "coffee"), ("c1", 13, "tea")):
        one(node, client, number, "put", "cup", value)
    got = one(node, "c2", 4, "get", "cup").result
    expect(
        got == "coffee",
        f"c1 put 'tea', c2 put 'coffee', and then a duplicate of c1's put arrived; the value is {got!r}, "
        "expected 'coffee'",
    )


@checks("4.5", "a duplicate request gets the original reply", points=2)
def copies_get_the_same(program):
    node = alone(program)
    for number, there, then in ((5, None, ""), (6, "", "tea"), (7, "tea", "coffee")):
        first = one(node, "c2", number, "get", "cup")
        one(node, "c1", number, "put", "cup", then)
        again = one(node, "c2", number, "get", "cup")
        expect_equal(first, Reply("c2", number, there), "the reply to c2's new get is wrong", rule=NEW_REQUEST)
        expect(
            again == first,
            f"c2's get returned {first}; after a put by c1, its duplicate returned {again}, expected the same reply",
            look_at="what you record for a get, and what you return for its duplicate",
        )
    later = one(node, "c2", 8, "get", "cup")
    expect(
        later == Reply("c2", 8, "coffee"),
        f"c2's next get returned {later}, expected Reply('c2', 8, 'coffee')",
        rule=NEW_REQUEST,
    )


@checks(
    "4.5",
    "an old request changes nothing",
    points=1,
    look_at="requests with a lower number than the latest reply",
)
def old_requests_change_nothing(program):
    node = alone(program)
    one(node, "c1", 1, "append", "list", "1;")
    one(node, "c1", 3, "append", "list", "3;")
    ask(node, "c1", 2, "append", "list", "2;")
    ask(node, "c1", 1, "append", "list", "1;")
    again = one(node, "c1", 3, "append", "list", "3;")
    expect(
        again == Reply("c1", 3, None),
        f"request 3 was retried after older requests arrived; the reply is {again}, expected Reply('c1', 3, "
        "None)",
    )
    got = one(node, "c1", 4, "get", "list").result
    expect(
        got == "1;3;",
        f"requests 2 and 1 arrived after request 3 and must be ignored; the list is {got!r}, expected '1;3;'",
    )
    before = node.observe()
    for number, f, value in ((2, "get", None), (3, "put", "x")):
        ask(node, "c1", number, f, "list", value)
        for name in ("data", "answered"):
            now = node.observe()[name]
            expect(
                now == before[name],
                f"c1's latest request is 4, and its older {f} with number {number} arrived; self.{name} is "
                f"{now}, expected it to remain {before[name]}",
            )


@checks("4.5", "the reply table holds the latest reply of each session", points=1)
def table_of_replies(program):
    node = alone(program)
    turns = (("c1", 1, "append"), ("c2", 4, "append"), ("c1", 2, "get"), ("c1", 2, "get"))
    given = {client: one(node, client, number, f, "list", "x") for client, number, f in turns}
    seen = node.observe()
    expect(
        dict(seen["answered"]) == given,
        f"self.answered is {dict(seen['answered'])}, expected the latest replies, {given}",
        look_at="where you record replies: self.answered is the only table that a state transfer copies",
    )
    expect(
        seen["executed"] == len(turns),
        f"after {len(turns)} requests, self.executed is {seen['executed']}, expected {len(turns)}",
        look_at="whether you change self.executed: self.perform already does",
        rule=Requirement("execute does not change self.executed"),
    )
    with suppress(Unwritten):  # without exercise 4.9 nobody else writes the table
        node = brought_up_to_date(program)
        take(node, request("c1", 4))
        found = dict(node.observe()["data"])["list"]
        expect(
            found == "old;",
            "n1 installed a State that includes request 4 of c1, and then received that request again; the "
            f"list is {found!r}, expected 'old;'",
            look_at="where you look up earlier requests: self.answered is the only table that a state transfer copies",
            rule=Requirement("a request whose Reply is in self.answered is not executed again"),
        )


# -- 4.6 to 4.8 A pair -----------------------------------------------------------------------------

PENDING = Requirement("a request is recorded as self.waiting[index] = (source, request), with the next index")
RETRY_ANSWERED = Requirement("a client's retry gets a reply")


def brought_up_to_date(program):
    """n1, which executed one request alone, then was backup, got a State of five requests, and is alone again."""
    node = store(program, "RejoiningStore")
    tell(node, 1, "n1")
    take(node, request("c1", 1))
    tell(node, 2, "n2", "n1")
    node.deliver("n2", State(2, 5, (("list", "old;"),), (Reply("c1", 4, None), Reply("c2", 1, None))))
    tell(node, 3, "n1")
    return node


def store(program, role="Pair", id="n1", storage=None):
    others = [other for other in ("n1", "n2", "n3") if other != id]
    peers = (*others, VIEW_SERVICE)
    return node_harness(program, role, id, peers=peers, clients=("c1", "c2", "c3"), storage=storage)


def tell(node, number, primary, backup=None):
    """The view service tells the node of a view; the messages that it sends at once."""
    return node.deliver(VIEW_SERVICE, ViewReply(a_view(number, primary, backup)))


def forwards(node, to="n2", since=0):
    """What was passed on to `to`: (view, index) to request, in the order of the indexes."""
    found = {}
    for peer, m in node.sent[since:]:
        if peer == to and isinstance(m, Forward):
            found |= {(m.view, index): each for index, each in enumerate(m.requests, m.after + 1)}
    return dict(sorted(found.items()))


def request(client, number, f="append", value=None):
    return Request(client, number, f, "list", value or (f"{client}.{number};" if f != "get" else None))


def take(node, *requests):
    """These requests come in from their clients; the replies that leave at once."""
    before = len(node.sent)
    for each in requests:
        node.deliver(each.session, each)
    return [(to, m) for to, m in node.sent[before:] if isinstance(m, Reply)]


@checks("4.6", "on_request sends nothing but a Forward to the backup or, without a backup, the Reply", points=1)
def tells_only_backup(program):
    node = store(program)
    tell(node, 2, "n1", "n3")
    before = len(node.sent)
    replies = take(node, request("c1", 1), request("c2", 1, "get"))
    expect(not replies, f"the backup has acknowledged nothing, but n1 replied {replies}", rule=waits_for_backup)
    others = [(to, m) for to, m in node.sent[before:] if to != "n3"]
    expect(
        not others,
        f"n1 received two requests and sent {others[:1]}; expected messages only to its backup, n3",
    )
    for number, backup_id, recipient in ((3, "n2", "n2"), (4, None, "c3"), (5, "n3", "n3")):
        tell(node, number, "n1", backup_id)
        before = len(node.sent)
        take(node, request("c3", number))
        got = sorted({to for to, _ in node.sent[before:]})
        expect(
            got == [recipient],
            f"the backup of view {number} is {backup_id}; after a request from c3, n1 sent messages to "
            f"{got or 'nobody'}, expected only to {recipient}",
            rule=None if got else passes_on if backup_id else alone_answers,
        )


@checks("4.6", "a primary without a backup replies immediately", points=1)
def alone_answers(program):
    node = store(program)
    tell(node, 1, "n1")
    for number in (1, 2, 3):
        got = take(node, request("c1", number))
        wanted = [("c1", Reply("c1", number, None))]
        expect_equal(
            got,
            wanted,
            f"n1 has no backup; for request {number} of c1 it did not reply as expected",
            look_at="the case in which self.view.backup is None",
        )
    got = take(node, request("c1", 3))
    expect_equal(
        got,
        wanted,
        "n1 has no backup; for a retry of request 3 it did not reply as expected",
        rule=RETRY_ANSWERED,
    )
    got = take(node, request("c2", 1, "get"))
    expect(
        got == [("c2", Reply("c2", 1, "c1.1;c1.2;c1.3;"))],
        f"after three appends, a get returned {got or 'nothing'}, expected the result 'c1.1;c1.2;c1.3;'",
    )
    before = len(node.sent)
    node.deliver("c2", Request("ann", 1, "get", "nothing"))
    sent, wanted = node.sent[before:], ("c2", Reply("ann", 1, None))
    expect(
        sent == [wanted],
        f"c2 sent a request in session 'ann', and n1 sent {sent}; expected only one Reply, to the sender, c2",
        rule=tells_only_backup if wanted in sent else PENDING,
    )
    with suppress(Unwritten):  # without exercise 4.9 nobody else counts
        node = brought_up_to_date(program)
        take(node, request("c2", 2))
        got = node.observe()["executed"]
        expect(
            got == 6,
            "n1 installed a State with 5 executed requests, became primary and served one more; "
            f"self.executed is {got}, expected 6",
            look_at="how you compute the index, and whether you execute the request with self.settle",
            rule=Requirement("executing a request advances self.executed by one") if got == 5 else passes_on,
        )


def expect_index_after_deposal(program, backup_id, asked):
    """n1 drops two pending requests when it is deposed. As primary again, it gives `asked` index 1."""
    node = store(program)
    tell(node, 2, "n1", "n2")
    take(node, request("c1", 1), request("c2", 1))
    tell(node, 3, "n2", "n1")
    tell(node, 4, "n1", backup_id)
    take(node, asked)
    seen = node.observe()
    got = seen["executed"], dict(seen["waiting"])
    wanted = (0, {1: (asked.session, asked)}) if backup_id else (1, {})
    expect_equal(
        got,
        wanted,
        f"n1 was deposed and dropped the pending requests of c1 and c2; as primary again (backup: {backup_id}), "
        f"it received {asked}; self.executed and self.waiting are wrong",
        look_at="any state other than self.executed and self.waiting: a view change does not reset it",
    )


@checks("4.6", "the primary waits for the backup before it executes or replies", points=2)
def waits_for_backup(program):
    node = store(program)
    tell(node, 2, "n1", "n2")
    replies = take(node, request("c1", 1), request("c2", 1, "get"))
    expect(not replies, f"the backup has acknowledged nothing, but n1 replied {replies}")
    other = store(program)
    tell(other, 2, "n1", "n2")
    replies = take(other, request("c1", 1, "get"))
    expect(
        not replies and forwards(other),
        f"after a single get, n1 replied {replies or 'nothing'} and forwarded "
        f"{forwards(other) or 'nothing'}; a get must also wait for the backup, or a deposed primary could "
        "serve it",
        look_at="whether you treat a get like any other request",
    )
    view = node.observe()
    expect(
        view["executed"] == 0 and not view["data"],
        f"the backup has acknowledged nothing, but n1's self.executed is {view['executed']} and its self.data is "
        f"{dict(view['data'])}, expected 0 and no data",
    )
    with suppress(Unwritten):  # state transfer needs exercise 4.9
        node = store(program, "RejoiningStore")
        tell(node, 2, "n1", "n2")
        is_transferring = node.observe()["settled"] != 2
        replies, waiting = take(node, request("c1", 1)), dict(node.observe()["waiting"])
        sent = replies or (is_transferring and forwards(node))
        expect(
            list(waiting) == [1] and not sent,
            f"a request arrived during a state transfer; n1 sent {sent or 'nothing'} and self.waiting is "
            f"{waiting}, expected the request to be pending at index 1 and nothing to be sent",
            look_at="how you forward requests: self.forward() itself waits for the end of the transfer" if sent else "",
            rule=Requirement("during a state transfer, a request becomes pending, but is not forwarded or answered"),
        )


@checks("4.6", "every request gets the next index after the executed and the pending ones, and is forwarded", points=2)
def passes_on(program):
    node = store(program)
    tell(node, 1, "n1")
    take(node, request("c1", 1), request("c2", 1))
    tell(node, 2, "n1", "n2")
    asked = [request("c1", 2), request("c2", 2, "get"), request("c3", 1, "put"), request("c1", 3)]
    asked += [request("c3", 2, value="x;"), request("c2", 3, value="x;")]  # the same text, twice
    for number, each in enumerate(asked, 1):
        take(node, each)
        got, wanted = forwards(node), {(2, 2 + i): r for i, r in enumerate(asked[:number], 1)}
        indexes = [index for _, index in got]
        expect(
            got == wanted,
            f"n1 executed requests 1 and 2 and then received {number} more; it forwarded indexes "
            f"{indexes or 'none'}, expected {[*range(3, 3 + number)]}"
            + (f"; the requests were {got}, expected {wanted}" if got.keys() == wanted.keys() else ""),
            look_at="how you compute the index, and whether every request becomes pending",
        )
        last = node.sent_to("n2", Forward)
        expect(
            last.requests == tuple(asked[:number]),
            f"the last Forward carries {counted(len(last.requests), 'request')}, expected all {number} pending ones",
            rule=Requirement("requests are forwarded with self.forward(), which sends all pending requests"),
        )
    before = len(node.sent)
    node.fire("ping")
    got = forwards(node, since=before)
    expect(
        got == wanted,
        f"nothing was acknowledged, so n1 should retransmit every pending request; it sent {got}",
        rule=PENDING,
    )
    node = store(program)
    tell(node, 1, "n1")
    take(node, *[request("c1", number) for number in (1, 2, 3)])
    tell(node, 2, "n1", "n2")
    node.deliver("c2", request("ann", 1))
    got, wanted = dict(node.observe()["waiting"]), {4: ("c2", request("ann", 1))}
    expect_equal(
        got,
        wanted,
        "n1 executed three requests, and then c2 sent one in session 'ann'; self.waiting is wrong",
        rule=PENDING,
    )
    replies = take(node, request("c1", 3))
    expect(
        replies == [("c1", Reply("c1", 3, None))] or (not replies and request("c1", 3) in forwards(node).values()),
        f"c1 retried its completed request 3; n1 replied {replies or 'nothing'} and forwarded "
        f"{forwards(node)}, expected it either to forward the retry or to repeat the reply",
        rule=RETRY_ANSWERED,
    )
    for backup_id in ("n3", None):
        for asked in (request("c1", 1), request("c3", 1)):
            expect_index_after_deposal(program, backup_id, asked)


ACKNOWLEDGES_VIEW = Requirement("a ForwardReply goes to the source of the Forward, and carries that Forward's view")
AFTER_TRANSFER = Requirement(
    "after a state transfer, the backup continues with the index after self.executed",
    "any state other than self.executed: a state transfer can raise or lower self.executed",
)
EVERY_INDEX = Requirement("every new index is executed with self.perform, even for a get or a client's retry")


def backup(program, role="Pair"):
    node = store(program, role, "n2")
    tell(node, 2, "n1", "n2")
    return node


def passed(node, index, *each, view=2):
    """Requests are passed on to this backup, the first of them under `index`; what it answers."""
    before = len(node.sent)
    node.deliver("n1", Forward(view, index - 1, each))
    sent = node.sent[before:]
    wrong = [(to, m) for to, m in sent if to != "n1" or not isinstance(m, ForwardReply)]
    expect(
        not wrong,
        f"the backup received request {index} and sent {wrong[:1]}; expected only a ForwardReply to the "
        "primary",
        rule=Requirement("the backup sends only a ForwardReply, to the source, and never replies to a client"),
    )
    return [m for _, m in sent]


def list_of(node):
    """What the node finds when it is primary, alone, and asked for the list."""
    tell(node, 90, ("n2", 1))
    replies = take(node, Request("c3", 1_000, "get", "list"))
    expect(replies, "n2 became primary without a backup, but did not reply to a get")
    return replies[0][1].result


@checks("4.7", "the backup executes each request once, in order, and acknowledges it", points=2)
def backup_in_order(program):
    node = backup(program)
    for index in range(1, 6):
        for copy in range(2):
            got = passed(node, index, request("c1", index))
            expect(
                got == [ForwardReply(2, index)],
                f"request {index} was forwarded (attempt {copy + 1}); the backup's self.executed is "
                f"{node.observe()['executed']}, and it sent {got or 'nothing'}, expected ForwardReply(2, {index})",
                rule=old_confirmed_again if copy and node.observe()["executed"] == index else None,
            )
    tell(node, 3, "n1", "n2")
    got = passed(node, 5, request("c1", 5), view=2)
    expect(
        got == [ForwardReply(2, 5)],
        f"n2 is in view 3 and received a delayed Forward from view 2; it sent {got}, expected "
        "ForwardReply(2, 5)",
        rule=ACKNOWLEDGES_VIEW,
    )
    found = list_of(node)
    expect(
        found == "c1.1;c1.2;c1.3;c1.4;c1.5;",
        f"five appends were forwarded; the backup has {found!r}, expected each of them once, in order",
    )


@checks("4.7", "the backup executes all the new requests in a batch, and only those", points=2)
def backup_takes_the_new(program):
    node = store(program, "RejoiningStore", "n2")
    for executed in (2, 5):  # its primary brings it up to date, and passes on what comes next
        node.deliver("n1", State(executed, executed, (), ()))
        got = node.deliver("n1", Forward(executed, executed, (request("c1", executed),)))
        wanted = [ForwardReply(executed, executed + 1)]
        expect_equal(
            got,
            wanted,
            f"n2 received a State with {executed} executed requests, and then request {executed + 1}; "
            "the list of messages that it sent is wrong",
            rule=AFTER_TRANSFER,
        )
    node.deliver("n1", Forward(5, 6, (request("c1", 6), request("c1", 7))))
    node.deliver("n1", State(8, 5, (), ()))
    got = node.deliver("n1", Forward(8, 5, (request("c2", 1),)))
    data = dict(node.observe()["data"])
    expect(
        got == [ForwardReply(8, 6)] and data == {"list": "c2.1;"},
        "n2 executed requests up to 8 in view 5; in view 8, it received a State with 5 executed requests and "
        f"no data, and then an append of 'c2.1;' at index 6; it sent {got} and holds {data}, expected "
        "ForwardReply(8, 6) and only that append",
        rule=AFTER_TRANSFER,
    )
    node, asked = backup(program), [request("c1", number) for number in range(1, 9)]
    for first, last in ((1, 3), (1, 5), (4, 6), (2, 3), (1, 8)):
        before = node.observe()["executed"]
        most = max(last, before)
        got = passed(node, first, *asked[first - 1 : last])
        now = node.observe()["executed"]
        expect(
            got == [ForwardReply(2, most)],
            f"the backup's self.executed was {before}, and it received a Forward with requests {first} to "
            f"{last}; self.executed is {now} and it sent {got}, expected index {most} there and in one ForwardReply",
            look_at="when you send the ForwardReply, and its index" if now == most else "the index of each request",
            rule=old_confirmed_again if now == most else None,
        )
    found = list_of(node)
    expect(
        found == "".join(f"c1.{n};" for n in range(1, 9)),
        f"appends 1 to 8 arrived in overlapping batches; the backup has {found!r}, expected each of them "
        "once, in order",
    )


@checks("4.7", "requests after a gap are neither executed nor acknowledged", points=2)
def gaps_wait(program):
    node = backup(program)
    passed(node, 1, request("c1", 1))
    for index in (3, 4):
        got = passed(node, index, request("c1", index))
        expect(
            set(got) <= {ForwardReply(2, 1)},
            f"request {index} arrived before request 2; the backup sent {got}, expected ForwardReply(2, 1) "
            "or nothing",
            look_at="which index the backup may execute next"
            if node.observe()["executed"] > 1
            else "the index in your ForwardReply",
        )
    for index in (2, 3, 4):
        got = passed(node, index, request("c1", index))
        expect(
            ForwardReply(2, index) in got or ForwardReply(2, 4) in got,  # 3 and 4 may have been buffered
            f"all requests up to {index} have arrived; the backup sent {got}, expected ForwardReply(2, "
            f"{index})",
            rule=backup_in_order,
        )
    found = list_of(node)
    expect(
        found == "c1.1;c1.2;c1.3;c1.4;",
        f"requests arrived in the order 1, 3, 4, 2, 3, 4; the backup has {found!r}, expected "
        "'c1.1;c1.2;c1.3;c1.4;'",
    )
    node, asked = backup(program), [request("c1", number) for number in range(1, 8)]
    for first, last, executed in ((2, 4, 0), (1, 4, 4), (6, 7, 4)):
        got, now = passed(node, first, *asked[first - 1 : last]), node.observe()["executed"]
        expect(
            now == executed and set(got) <= {ForwardReply(2, executed)},
            f"the backup received a Forward with requests {first} to {last}; self.executed is {now} and it "
            f"sent {got}, expected index {executed}",
        )
    tell(node, 3, "n3", "n2")
    passed(node, 5, request("c2", 1), view=3)
    got = node.observe()["executed"]
    expect(
        got == 5,
        "requests 6 and 7 arrived after a gap in view 2, and request 5 arrived in view 3; self.executed is "
        f"{got}, expected 5, because a new primary may assign indexes 6 and 7 to other requests",
        look_at="requests that you buffer: they are valid only in their own view",
    )


@checks(
    "4.7",
    "a Forward without a gap gets one ForwardReply with self.executed, even if nothing in it is new",
    points=1,
)
def old_confirmed_again(program):
    node = backup(program)
    for index in (1, 2, 3):
        passed(node, index, request("c2", index))
    for index in (1, 3, 2):
        got = passed(node, index, request("c2", index))
        expect(
            got == [ForwardReply(2, 3)],
            f"the backup has executed requests 1 to 3 and received request {index} again; it sent {got}, "
            "expected ForwardReply(2, 3)",
        )
    before = len(node.sent)
    node.deliver("n3", Forward(1, 0, (request("c2", 1),)))
    expect(
        node.sent[before:] == [("n3", ForwardReply(1, 3))],
        f"the backup received a delayed Forward from n3, the primary of view 1; it sent {node.sent[before:]}, "
        "expected ForwardReply(1, 3) to the sender, n3",
        rule=ACKNOWLEDGES_VIEW,
    )


@checks("4.7", "the reply table is replicated with the data", points=2)
def backup_remembers_replies(program):
    node = backup(program)
    passed(node, 1, request("c1", 1))
    got = passed(node, 2, request("c1", 1))
    expect_equal(
        got,
        [ForwardReply(2, 2)],
        "c1 retried, so the primary forwarded its request at indexes 1 and 2; "
        "the list of messages that the backup sent is wrong",
        look_at="client retries: each one has its own index, which self.perform must record",
        rule=EVERY_INDEX,
    )
    passed(node, 3, request("c2", 1))
    tell(node, 3, ("n2", 1))
    got = take(node, request("c2", 1))
    expect(
        got == [("c2", Reply("c2", 1, None))],
        f"c2 retried its request on the new primary, which sent {got}; expected Reply('c2', 1, None) to c2",
    )
    found = list_of(node)
    expect(
        found == "c1.1;c2.1;",
        f"c1 and c2 each appended once and retried; the list is {found!r}, expected 'c1.1;c2.1;'",
        look_at="how you execute a request: self.perform also updates the backup's reply table",
    )
    node, append = backup(program), request("c1", 2, value="b;")
    batch = request("c2", 7, "put", "a;"), append, append, request("c3", 1, "get"), request("c2", 8, value="b;")
    got = passed(node, 1, *batch)
    expect(
        got == [ForwardReply(2, 5)],
        f"one Forward carried five requests, of which the third is a retry of the second; the backup sent "
        f"{got}, expected ForwardReply(2, 5)",
        rule=EVERY_INDEX,
    )
    got, wanted = dict(node.observe()["answered"]).get("c3"), Reply("c3", 1, "a;b;")
    expect_equal(
        got,
        wanted,
        "the backup received a put of 'a;', an append of 'b;', a get from c3 and another append; "
        "the entry for c3 in its reply table is wrong",
        rule=EVERY_INDEX,
    )


def confirm(node, index, view=2, source="n2"):
    """The backup confirms everything up to `index`; the replies that leave."""
    before = len(node.sent)
    node.deliver(source, ForwardReply(view, index))
    return [(to, m) for to, m in node.sent[before:] if isinstance(m, Reply)]


def busy(program, role="Pair"):
    """A primary that has taken five requests, and has no confirmation."""
    node = store(program, role)
    tell(node, 2, "n1", "n2")
    asked = [request("c1", 1), request("c2", 1), request("c3", 1, "get"), request("c1", 2), request("c2", 2)]
    take(node, *asked)
    return node


ANSWERS = [
    ("c1", Reply("c1", 1, None)),
    ("c2", Reply("c2", 1, None)),
    ("c3", Reply("c3", 1, "c1.1;c2.1;")),
    ("c1", Reply("c1", 2, None)),
    ("c2", Reply("c2", 2, None)),
]


@checks("4.8", "the primary replies to exactly the acknowledged requests", points=2)
def answers_confirmed(program):
    node = busy(program)
    for index in range(1, 6):
        got = confirm(node, index)
        expect(
            got == ANSWERS[index - 1 : index],
            f"five requests were forwarded, and the backup acknowledged index {index}; n1 sent {got or 'nothing'}, "
            f"expected only {ANSWERS[index - 1]}, the reply to request {index}",
            look_at="whether a completed request leaves self.waiting, as it does with self.settle"
            if any(reply in ANSWERS[: index - 1] for reply in got)
            else "which pending indexes you complete, given reply.index",
        )
    got = take(node, request("c3", 2, "get"))
    got = got or confirm(node, 6)
    wanted = [("c3", Reply("c3", 2, "c1.1;c2.1;c1.2;c2.2;"))]
    expect_equal(
        got,
        wanted,
        "the backup acknowledged all five requests and then a get from c3; the list of messages that n1 sent is wrong",
        look_at="whether a completed request leaves self.waiting, as it does with self.settle",
    )
    take(node, request("c1", 3))
    tell(node, 3, "n1")  # completes request 7 without an acknowledgement
    tell(node, 4, "n1", "n3")
    take(node, request("c2", 3), request("c1", 4))
    got, wanted = confirm(node, 8, 4, "n3"), [("c2", Reply("c2", 3, None))]
    expect_equal(
        got,
        wanted,
        "n1 completed request 7 without a backup; requests 8 and 9 are pending, and the new backup "
        "acknowledged index 8; the list of messages that n1 sent is wrong",
    )


@checks("4.8", "an acknowledgement completes every pending request up to its index, in index order", points=2)
def confirms_several(program):
    node = busy(program)
    got = confirm(node, 3)
    expect(
        got == ANSWERS[:3],
        f"the backup acknowledged index 3; n1 sent {got}, expected the replies to requests 1 to 3, in that order",
        look_at="the order in which you complete them" if len(got) == 3 else "indexes lower than reply.index",
    )
    got = confirm(node, 7)
    expect(
        got == ANSWERS[3:],
        f"requests 4 and 5 are pending, and an acknowledgement of index 7 arrived; n1 sent {got}, expected "
        "the replies to both",
        look_at="an index that is not pending here: without fencing, the other server can be ahead of n1",
    )
    node = store(program)
    tell(node, 2, "n1", "n2")
    take(node, *[request("c1", number) for number in range(1, 12)])
    got = [reply.number for _, reply in confirm(node, 11)]
    expect(
        got == [*range(1, 12)],
        f"the backup acknowledged eleven requests of c1 at once; n1 replied to {got}, expected 1 to 11 in "
        "order",
        look_at="the order of the indexes: sort them as numbers"
        if len(got) == 11
        else "what you iterate over: one client can have many pending requests",
    )
    take(node, request("c2", 1), request("c2", 1))
    last = max(dict(node.observe()["waiting"]), default=0)  # the retry may have its own index
    confirm(node, last)
    seen = node.observe()
    expect(
        seen["executed"] == last and not seen["waiting"],
        f"c2 sent a request and a retry, and the backup acknowledged index {last}; self.executed is "
        f"{seen['executed']} and self.waiting is {dict(seen['waiting'])}, expected {last} and nothing pending",
        look_at="pending retries: self.settle must complete every index",
    )


@checks("4.8", "duplicate and outdated acknowledgements cause no replies", points=1)
def old_confirmations(program):
    node = busy(program)
    got = confirm(node, 0)
    expect(not got, f"the backup acknowledged index 0, which covers no request; n1 sent {got}, expected nothing")
    confirm(node, 2)
    for index in (0, 1, 2, 2):
        got = confirm(node, index)
        expect(
            not got,
            f"requests 1 and 2 are complete, and a delayed acknowledgement of index {index} arrived; n1 "
            f"sent {got}, expected nothing",
        )
    before = len(node.sent)
    node.fire("ping")
    got = [index for _, index in forwards(node, since=before)]
    expect(
        got == [3, 4, 5],
        f"the backup acknowledged two of five requests; n1 retransmitted {got}, expected [3, 4, 5]",
        rule=Requirement("a request stays in self.waiting exactly until it is acknowledged"),
    )


# -- 4.9 Enter a view ------------------------------------------------------------------------------


def told_state(node, source="n2", view=2):
    """The new backup confirms the state; the messages that leave."""
    before = len(node.sent)
    node.deliver(source, StateReply(view))
    return node.sent[before:]


def pinged(node):
    """The number in the next ping."""
    node.fire("ping")
    return node.sent_to(VIEW_SERVICE, Ping).number


ROLES = {
    "primary without a backup": ("n1", None),
    "primary with backup n2": ("n1", "n2"),
    "primary with backup n3": ("n1", "n3"),
    "backup": ("n2", "n1"),
    "idle": ("n3", "n2"),
}
"""The primary and the backup of a view, for each role of n1."""

NEW_VIEW = Requirement("enter makes the given view the current one, self.view")
SETTLES = Requirement("a server sets self.settled to the view's number, unless it is a primary with a backup")


def expect_entered(node, number, primary, backup_id):
    """Tell n1 of a newer view, and compare its state and its messages with the three cases of `enter`."""
    view, before, since = a_view(number, primary, backup_id), node.observe(), len(node.sent)
    tell(node, number, primary, backup_id)
    after, waiting = node.observe(), dict(before["waiting"])
    transfers, completes = primary == "n1" and backup_id is not None, primary == "n1" and backup_id is None
    wanted = {"view": view, "settled": before["settled"] if transfers else number}
    if primary == "n1":
        wanted["executed"] = before["executed"] + (len(waiting) if completes else 0)
    if transfers:
        wanted |= {name: before[name] for name in ("data", "answered")}
    when = f"n1 went from {before['view']} to {view} with {counted(len(waiting), 'pending request')}"
    pending = waits_on if transfers else alone_settles if completes else nobody_waits
    rules = {"view": NEW_VIEW, "settled": acknowledges_after_state if transfers else SETTLES}
    for name, value in wanted.items():
        expect_equal(after[name], value, f"{when}; self.{name} is wrong", rule=rules.get(name, pending))
    got, kept = dict(after["waiting"]), waiting if transfers else {}
    expect_equal(got, kept, f"{when}; self.waiting is wrong", rule=pending)
    got = {(to, type(message).__name__) for to, message in node.sent[since:] if to != VIEW_SERVICE}
    sent = {(backup_id, "State")} if transfers else {("c1", "Reply")} if completes and waiting else set()
    expect(
        got == sent,
        f"{when}; it sent {sorted(got) or 'nothing'}, expected {sorted(sent) or 'nothing'}",
        rule=Requirement("enter sends only a State to a backup, or the replies of a primary without a backup"),
    )


@checks(
    "4.9",
    "in every view with a backup, the primary transfers its State before it forwards any request",
    points=3,
)
def state_first(program):
    node = store(program, "RejoiningStore")
    tell(node, 1, "n1")
    take(node, request("c1", 1), request("c2", 1))
    tell(node, 2, "n1", "n2")
    got, view = node.observe()["view"], a_view(2, "n1", "n2")
    expect(got == view, f"n1 entered {view}, but self.view is {got}", rule=NEW_VIEW)
    expect(
        node.all_sent_to("n2", State),
        "n1 entered view 2, which adds n2 as its backup, but sent no State to n2",
        look_at="whether, and on what conditions, you call self.send_state; self.is_primary depends on self.view",
    )
    state = node.sent_to("n2", State)
    wanted = State(2, 2, (("list", "c1.1;c2.1;"),), (Reply("c1", 1, None), Reply("c2", 1, None)))
    expect_equal(state, wanted, "n1 sent the wrong State to the new backup")
    replies = take(node, request("c1", 2))
    node.fire("ping")
    expect(
        not replies and not forwards(node),
        f"the backup has not confirmed the state transfer, but n1 sent {replies or forwards(node)}; "
        "expected only the State",
        look_at="self.settled: it must not change until the backup has the state" if not replies else "",
    )
    again = node.all_sent_to("n2", State)
    expect(
        len(again) > 1,
        "the backup has not confirmed the State, but n1 did not retransmit it",
        look_at="self.settled: it must not change until the backup has the state",
    )
    told_state(node)
    expect(
        forwards(node) == {(2, 3): request("c1", 2)},
        f"the backup confirmed the state transfer; n1 forwarded {forwards(node)}, expected the one pending "
        "request at index 3",
    )
    tell(node, 3, "n1", ("n2", 2))
    state = node.sent_to("n2", State)
    expect(
        state.view == 3,
        "a new, empty incarnation of n2 is the backup of view 3; the last State that n1 sent it is for view "
        f"{state.view}, expected one for view 3",
    )
    told_state(node, "n2", 3)
    tell(node, 5, "n1", ("n2", 2))
    state = node.sent_to("n2", State)
    expect(
        state.view == 5,
        "n2 is the backup in views 3 and 5, and n1 missed view 4; the last State that n1 sent is for view "
        f"{state.view}, expected one for view 5",
    )
    node = store(program, "RejoiningStore", "n2")
    tell(node, 2, "n1", "n2")
    tell(node, 4, "n2", "n1")
    expect(
        node.all_sent_to("n1", State),
        "n2 was the backup in view 2, missed view 3 and is the primary of view 4, but it sent no State to "
        "its backup n1",
    )


@checks(
    "4.9",
    "a primary that loses its backup completes its pending requests",
    points=2,
    look_at="the case of a view without a backup",
)
def alone_settles(program):
    node = busy(program, "RejoiningStore")
    expect(told_state(node), "the backup confirmed the state transfer, but n1 forwarded nothing")
    before = len(node.sent)
    tell(node, 3, "n1")
    got = [(to, m) for to, m in node.sent[before:] if isinstance(m, Reply)]
    expect(
        got == ANSWERS,
        f"n1 entered a view without a backup with five pending requests; it sent {got}, expected five "
        "replies in order",
    )


@checks(
    "4.9",
    "a primary with a backup keeps its pending requests pending",
    points=2,
    look_at="the case of a primary with a backup",
)
def waits_on(program):
    node = busy(program, "RejoiningStore")
    told_state(node)
    confirm(node, 2)
    before = len(node.sent)
    tell(node, 3, "n1", "n3")
    got = [m for _, m in node.sent[before:] if not isinstance(m, State | Ping)]
    expect(not got, f"the new backup n3 has confirmed nothing; n1 sent {got}, expected only the State")
    state = node.sent_to("n3", State)
    expect(
        state.executed == 2,
        f"two of five requests were acknowledged; n1 sent {state} to n3, expected executed=2",
    )
    told_state(node, "n3", 3)
    got = [index for _, index in forwards(node, "n3")]
    expect(got == [3, 4, 5], f"n3 has the state up to request 2; n1 forwarded {got}, expected [3, 4, 5]")


@checks("4.9", "a server that is not the new primary drops its pending requests without replying", points=2)
def nobody_waits(program):
    node = busy(program, "RejoiningStore")
    before = len(node.sent)
    tell(node, 3, "n2")
    got = [(to, m) for to, m in node.sent[before:] if isinstance(m, Reply)]
    expect(not got, f"n2 is the primary of view 3, but the deposed primary n1 replied {got[:1]}")
    expect(
        not node.attributes()["waiting"],
        f"n1 is idle in view 3; self.waiting is {dict(node.attributes()['waiting'])}, expected it to be empty",
    )
    node = busy(program, "RejoiningStore")
    told_state(node)
    tell(node, 3, "n2", "n1")
    node.deliver("n2", State(3, 7, (("list", "x;"),), (Reply("c3", 9, None),)))
    before = len(node.sent)
    tell(node, 4, "n1")
    got = [(to, m) for to, m in node.sent[before:] if isinstance(m, Reply)]
    expect(
        not got,
        f"n1 was deposed in view 3 and is primary again in view 4; it sent {got[:1]} for a request from "
        "view 2, which it should have dropped",
    )
    tell(node, 5, "n1", "n3")
    told_state(node, "n3", 5)
    take(node, request("c1", 30))
    got = forwards(node, "n3")
    expect(
        got == {(5, 8): request("c1", 30)},
        f"n1 has the state up to request 7 and received one more request; it forwarded {got}, expected only "
        "that request at index 8",
    )


@checks("4.9", "the primary acknowledges a view only after the state transfer", points=2)
def acknowledges_after_state(program):
    node = store(program, "RejoiningStore")
    expect(pinged(node) == 0, "n1 has not entered any view, but its ping does not carry view 0")
    tell(node, 1, "n1")
    expect(
        pinged(node) == 1,
        "n1 is the primary of view 1 and has no backup, but it does not acknowledge the view in its pings",
        rule=SETTLES,
    )
    tell(node, 2, "n1", "n2")
    got = pinged(node)
    said = [m.number for m in node.all_sent_to(VIEW_SERVICE, Ping)]
    expect(
        2 not in said,
        "n1 acknowledged view 2 in a Ping before n2 had confirmed the state transfer",
        look_at="self.settled, and the messages that `enter` sends",
    )
    expect(got == 1, f"the state transfer of view 2 is not complete; n1 pings with view {got}, expected 1")
    told_state(node)
    expect(pinged(node) == 2, "n2 confirmed the state transfer, but n1 does not acknowledge view 2")
    tell(node, 5, "n3", "n2")
    expect(pinged(node) == 5, "n1 is idle in view 5, but did not set self.settled to 5", rule=SETTLES)
    tell(node, 6, "n3", "n1")
    expect(pinged(node) == 6, "n1 is the backup in view 6, but did not set self.settled to 6", rule=SETTLES)
    node, number = store(program, "RejoiningStore"), 0
    for before, after in product((*ROLES, "primary in a state transfer"), ROLES):
        number += 5
        expect_entered(node, number - 3, *ROLES.get(before, ("n1", "n2")))
        if before in ("primary with backup n2", "primary with backup n3"):
            told_state(node, ROLES[before][1], number - 3)
        take(node, request("c1", number))
        expect_entered(node, number, *ROLES[after])


@checks("4.9", "a restarted server does not resume its role as primary", points=2, look_at="self.is_primary")
def new_life_is_no_primary(program):
    for other in ("n2", None):
        node = store(program, "RejoiningStore", storage={"life": 1})
        got = [m for m in tell(node, 4, "n1", other) if not isinstance(m, Ping)]
        expect(
            not got,
            f"the primary of view 4 is incarnation 1 of n1; the empty incarnation 2 sent {got}, expected "
            "nothing",
        )
        expect(
            pinged(node) == 4,
            "the new incarnation of n1 is idle in view 4, but did not set self.settled to 4",
        )


def counter(clients, turns, key="list"):
    """Clients that append and read in turns, all on one key; each append has a value of its own."""
    return {
        f"c{c}": [
            ("append", key, f"{c}.{n};") if n % 3 else ("get", key) for n in range(1, turns + 1)
        ]
        for c in range(1, clients + 1)
    }


def shop(role, stores, clients=3, turns=8, gap_ms=5):
    work = counter(clients, turns)
    return System.of(members(role, stores), client="StoreClient", workload=work, gap_ms=gap_ms)


is_linearizable = linearizable(KeyValue(), "the store is linearizable")
LINEARIZABLE = {"the store is linearizable": Requirement("the store is linearizable", source="Herlihy & Wing 1990")}


@Requirement("every operation completes once the faults are over")
def all_ended(run, what):
    """Every operation got its answer."""
    wanted = sum(len(calls) for _, calls in run.system.workload)
    open_ones = [op for op in run.history if op.outcome != "ok"]
    ended = len(run.history) - len(open_ones)
    expect(ended == wanted, f"{what}; only {ended} of {wanted} operations completed")


def one_at_a_time(run, turns, nodes):
    """Crash one of `nodes` after the other, each when the last has come back and caught up."""
    chance = Stream(run.seed, "one at a time")
    run.run(300)
    for _ in range(turns):
        id = chance.choice(nodes)
        run.run(run.now_ms + chance.below(60))
        run.crash(id)
        run.run(run.now_ms + SETTLE_MS)
        run.restart(id)
        run.run(run.now_ms + SETTLE_MS)


@checks("4.9", "a restarted server catches up and can take over", points=3, invariants=LINEARIZABLE)
def rejoining_catches_up(program):
    def play(run):
        run.is_directed = True
        one_at_a_time(run, 4, run.system.node_ids[1:])
        run.run(run.now_ms + 1_500)
        all_ended(run, "two servers crashed one at a time, with time to recover in between")

    system = shop("RejoiningStore", 2, clients=2, turns=30, gap_ms=100)
    scenarios(
        program, system, play, runs=5, judge=is_linearizable, link=Link((1, 8)), needs=("crash", "restart")
    )


# -- 4.10 Of this view, and for me -----------------------------------------------------------------

ACCEPTS = Requirement("in the current view, the backup accepts a Forward or a State, and the primary their replies")


def fenced_backup(program):
    """n2, backup of n1 in view 4, with the state after request 2."""
    node = store(program, "Store", "n2")
    tell(node, 4, "n1", "n2")
    node.deliver("n1", State(4, 2, (("list", "old;"),), ()))
    expect(
        node.all_sent_to("n1", StateReply),
        "n2 is the backup of view 4, but did not accept that view's State",
        rule=ACCEPTS,
    )
    return node


@checks(
    "4.10",
    "a backup accepts messages only from its own view",
    points=3,
    look_at="message.view and self.view.number",
)
def backup_is_fenced(program):
    node = fenced_backup(program)
    for view in (3, 1, 5, 400):
        for message in (Forward(view, 2, (request("c1", 9),)), State(view, 5, (), ())):
            got = node.deliver("n1", message)
            expect(not got, f"n2 is in view 4 and received {message}; it sent {got}, expected nothing")
    got = node.deliver("n1", Forward(4, 2, (request("c1", 1),)))
    expect(
        got == [ForwardReply(4, 3)],
        f"n2 is in view 4 and received request 3 from that view; it sent {got}, expected ForwardReply(4, 3)",
        rule=ACCEPTS,
    )
    tell(node, 5, "n2")
    got = node.deliver("n1", Forward(4, 3, (request("c1", 2),)))
    expect(
        not got,
        f"n2 is the primary of view 5 and received a Forward from view 4; it sent {got}, expected nothing",
    )
    found = list_of(node)
    expect(
        found == "old;c1.1;",
        f"only request 3 was forwarded in n2's view; the list is {found!r}, expected 'old;c1.1;'",
    )


@checks(
    "4.10",
    "a primary accepts messages only from its own view",
    points=2,
    look_at="acknowledgements from other views",
)
def primary_is_fenced(program):
    node = store(program, "Store")
    tell(node, 4, "n1", "n2")
    for view in (3, 5):
        told_state(node, "n2", view)
    expect(
        pinged(node) < 4,
        "n1, the primary of view 4, accepted a StateReply from view 3 or 5, and acknowledged its own view",
    )
    told_state(node, "n2", 4)
    take(node, request("c1", 1), request("c2", 1))
    expect(
        len(forwards(node)) == 2,
        f"the backup sent a StateReply in n1's own view; n1 forwarded {forwards(node) or 'nothing'}, expected two "
        "requests",
        rule=ACCEPTS,
    )
    for view in (3, 5):
        got = confirm(node, 2, view)
        expect(
            not got,
            f"n1 is in view 4 and received an acknowledgement from view {view}; it sent {got}, expected "
            "nothing",
        )
    got = confirm(node, 2, 4)
    expect(
        len(got) == 2,
        f"the backup acknowledged two requests in n1's own view; n1 sent {got}, expected two replies",
        rule=ACCEPTS,
    )


@checks(
    "4.10",
    "only the backup accepts a Forward or a State",
    points=1,
    look_at="which messages are for the primary, and which are for the backup",
)
def seats_have_messages(program):
    node = store(program, "Store", "n3")
    tell(node, 4, "n1", "n2")
    for message in (State(4, 0, (), ()), Forward(4, 0, (request("c1", 1),))):
        got = node.deliver("n1", message)
        expect(not got, f"n3 is idle in view 4; it responded to {message} with {got}, expected nothing")
    node = store(program, "Store")
    tell(node, 4, "n1", "n2")
    for message in (State(4, 0, (), ()), Forward(4, 0, (request("c1", 1),))):
        got = [m for m in node.deliver("n2", message) if isinstance(m, ForwardReply | StateReply)]
        expect(
            not got,
            f"n1 is the primary of view 4 and received {message}, which is for a backup; it sent {got}, "
            "expected nothing",
        )
    node, me = store(program, "FenceProbe", storage={"life": 1}), ("n1", 2)
    roles = (me, "n2"), ("n2", me), ("n1", "n2"), ("n2", "n1"), ("n2", "n3"), ("n2", None), (me, "n3"), ("n3", me)
    for turn, (primary, backup_id) in enumerate(roles, 1):
        number = 3 * turn
        tell(node, number, primary, backup_id)
        for sent_in in (number - 3, number, number + 1):
            for message, recipient in (
                (State(sent_in, 0, (), ()), backup_id),
                (Forward(sent_in, 0, (request("c1", 1),)), backup_id),
                (StateReply(sent_in), primary),
                (ForwardReply(sent_in, 0), primary),
            ):
                node.deliver("n2", message)
                seen, wanted = node.observe(), sent_in == number and recipient == me
                view = a_view(number, primary, backup_id)
                # Only a primary has pending requests or a state transfer, so others may accept a reply.
                is_optional = sent_in == number and primary != me and isinstance(message, StateReply | ForwardReply)
                if wanted:
                    rule = ACCEPTS
                elif sent_in != number:
                    rule = Requirement("a message is accepted only if message.view is the number of self.view")
                else:
                    rule = new_life_is_nobody if recipient == "n1" else None
                expect(
                    seen["accepted"] == wanted or is_optional,
                    f"self.me is {me} and self.view is {view}; belongs({message}) returned "
                    f"{seen['accepted']}, expected {wanted}",
                    rule=rule,
                )
                expect(
                    seen["view"] == view,
                    f"belongs({message}) changed self.view from {view} to {seen['view']}",
                    rule=Requirement("belongs does not change the view"),
                )


@checks(
    "4.10",
    "a restarted server does not resume its role as backup",
    points=2,
    look_at="whether you compare the role with self.me, including the incarnation",
)
def new_life_is_nobody(program):
    node = store(program, "Store", "n2", storage={"life": 1})
    tell(node, 4, "n1", "n2")
    for message in (State(4, 2, (), ()), Forward(4, 0, (request("c1", 1),))):
        got = node.deliver("n1", message)
        expect(
            not got,
            f"the backup of view 4 is incarnation 1 of n2; incarnation 2 responded to {message} with {got}, "
            "expected nothing",
        )
    tell(node, 5, "n1", ("n2", 2))
    got = node.deliver("n1", State(5, 2, (), ()))
    expect(
        got == [StateReply(5)],
        f"incarnation 2 of n2 is the backup of view 5; it responded to the State with {got}, expected "
        "StateReply(5)",
        rule=ACCEPTS,
    )


# -- Part P: one store out of many nodes -----------------------------------------------------------

HOSTILE = Link(delay_ms=(1, 20), loss=0.05, duplication=0.1, tail=0.05, tail_ms=300)


@checks(
    "4.P",
    "the store is linearizable under random message orders and crashes",
    points=3,
    source="Herlihy & Wing 1990",
    not_shown="liveness: that any request completes",
)
def linear_in_any_order(program):
    limits = Walk(steps_max=160, restarts=2, cuts=2, duplicates=True, timers=24)
    walks(program, shop("Store", 2, clients=2, turns=4), count=200, limits=limits, judge=is_linearizable)
    limits = Walk(steps_max=200, restarts=2, cuts=1, timers=40, demotions=6)
    walks(program, shop("Store", 2, clients=3, turns=4), count=200, limits=limits, judge=is_linearizable)


@checks(
    "4.P",
    "with one crash at a time, every request completes and no write is lost",
    points=3,
    invariants=LINEARIZABLE,
)
def survives_one_crash(program):
    def play(run):
        one_at_a_time(run, 5, run.system.node_ids[1:])
        run.run(run.now_ms + 3_000)
        all_ended(run, "at most one server was down at a time, with time to recover after a crash")

    link = Link(delay_ms=(1, 15), loss=0.03, duplication=0.1)
    for stores in (2, 3):
        scenarios(
            program,
            shop("Store", stores, clients=3, turns=30, gap_ms=130),
            play,
            runs=12,
            link=link,
            judge=is_linearizable,
            needs=("crash", "restart", "loss", "duplication"),
        )


@checks(
    "4.P",
    "the primary does not reply to requests that the backup has not received",
    points=3,
    invariants=LINEARIZABLE,
)
def unheard_is_unanswered(program):
    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "unheard")
        run.run(300 + chance.below(100))
        view = run.observe(VIEW_SERVICE)["view"]
        if view.backup is None:
            return
        run.cut(view.primary[0], view.backup[0])
        run.run(run.now_ms + chance.between(20, 150))
        run.crash(view.primary[0])
        run.run(run.now_ms + 50)
        run.heal()
        run.run(run.now_ms + 4_000)
        all_ended(run, f"the primary {view.primary[0]} lost its link to the backup and then crashed")

    system, needs = shop("Store", 2, clients=3, turns=20, gap_ms=10), ("cut link", "crash")
    scenarios(program, system, play, runs=16, link=Link((1, 10)), judge=is_linearizable, needs=needs)


@checks(
    "4.P",
    "a primary crash in the middle of a handler neither duplicates nor loses an append",
    points=3,
    invariants=LINEARIZABLE,
)
def crash_between_steps(program):
    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "between steps")
        run.run(250 + chance.below(200))
        if run.violation:
            return
        primary = run.observe(VIEW_SERVICE)["view"].primary[0]
        run.crash_within(primary, chance.below(4))
        run.run(4_000)
        all_ended(run, f"the primary {primary} crashed in the middle of a handler, and its backup survived")

    link = Link(delay_ms=(1, 12), loss=0.05, duplication=0.1)
    needs = ("crash within a handler", "loss", "duplication")
    system = shop("Store", 2, clients=3, turns=12, gap_ms=20)
    scenarios(program, system, play, runs=10, link=link, judge=is_linearizable, needs=needs)


def cut_off(run, primary, reach):
    """The primary, c1 and c2 lose the view service; the primary still reaches the other stores, or nobody."""
    side = [primary, "c1", "c2"]
    others = [id for id, _ in run.system.members if id not in side]
    if reach == "nobody":
        run.partition(side, others)
    else:
        run.partition(side, [VIEW_SERVICE])
        run.partition(["c1", "c2"], [id for id in others if id != VIEW_SERVICE])


@checks("4.P", "a deposed primary completes no new request, not even a read", points=4, invariants=LINEARIZABLE)
def old_primary_is_silent(program):
    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "old primary")
        run.run(250 + chance.below(100))
        if run.violation:
            return
        view = run.observe(VIEW_SERVICE)["view"]
        primary, backup = view.primary[0], view.backup[0]
        cut_off(run, primary, chance.choice(("nobody", "stores")))
        run.run_until(lambda: run.observe(backup)["view"].number > view.number, run.now_ms + 1_500)
        expect(
            run.observe(backup)["view"].primary[0] == backup,
            f"{primary} was cut off from the view service, but {backup} did not take over within 1.5 s",
            rule=Requirement("the backup takes over from a primary that is cut off from the view service"),
        )
        since_us = run.now_us
        run.run(run.now_ms + 700)
        side = [op for op in run.history if op.client in ("c1", "c2") and op.outcome == "ok"]
        old = [op for op in side if op.invoked_us > since_us]
        expect(
            not old,
            f"after {backup} became primary, the deposed primary {primary} completed "
            f"{old[0] if old else 'nothing'}",
        )
        run.heal()
        run.run(run.now_ms + 3_000)
        all_ended(run, "the partition has healed")

    work = counter(3, 26) | {"c1": [("get", "list")] * 40}
    system = System.of(members("Store", 3), client="StoreClient", workload=work, gap_ms=20)
    scenarios(program, system, play, runs=10, link=Link((1, 10)), judge=is_linearizable, needs=("partition",))


@checks(
    "4.P",
    "the store is linearizable under partitions, pauses and crashes",
    points=3,
    source="Herlihy & Wing 1990",
    not_shown="availability after the primary and the backup fail together",
)
def linear_through_faults(program):
    def play(run):
        kinds = ("isolate", "one way", "partition", "pause", "slow", "crash within")
        few = Stream(run.seed, "kinds").some(kinds)[:3]
        Nemesis(run, few, until_ms=2_500, every_ms=(100, 400), lasting_ms=(100, 600), aim=0.6)
        run.run(2_500)
        calm(run)
        run.run(4_000)

    system = shop("Store", 3, clients=3, turns=14, gap_ms=60)
    needs = ("partition", "loss", "late", "duplication", "pause")
    scenarios(program, system, play, runs=60, link=HOSTILE, judge=is_linearizable, needs=needs)


@checks("4.P", "a backup that crashes during its state transfer is replaced", points=2, invariants=LINEARIZABLE)
def dead_newcomers_are_replaced(program):
    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "newcomers")
        run.run(400)
        for _ in range(3):
            view = run.observe(VIEW_SERVICE)["view"]
            if view.backup is None:
                return
            run.crash(view.backup[0])
            run.run_until(lambda view=view: newcomer(run, view), run.now_ms + 1_000)
            run.run(run.now_ms + chance.below(12))
            now = run.observe(VIEW_SERVICE)["view"]
            if now.backup is not None:
                run.crash(now.backup[0])
            run.run(run.now_ms + chance.below(300))
            for id in run.system.node_ids:
                run.restart(id)
            run.run(run.now_ms + 2 * SETTLE_MS)
        run.run(run.now_ms + 2_000)
        all_ended(
            run,
            "backups crashed one after another, some during their state transfer, and the primary survived",
        )

    system = shop("Store", 3, clients=2, turns=24, gap_ms=120)
    scenarios(program, system, play, runs=8, link=Link((1, 10)), judge=is_linearizable, needs=("crash",))


def newcomer(run, view):
    return run.observe(VIEW_SERVICE)["view"].backup not in (view.backup, None)


@checks("4.P", "servers send only heartbeats to the view service", points=1, invariants=LINEARIZABLE)
def few_messages_to_service(program):
    def play(run):
        run.run(3_000)
        all_ended(run, "nothing failed for 3 s")
        nodes = run.system.node_ids
        sent = [e for e in run.trace.of_kind("send") if e.peer == VIEW_SERVICE and e.node in nodes]
        views = run.observe(VIEW_SERVICE)["view"].number  # a server may also ping when it enters a view
        allowed = 3 * (3_000 // PING_MS + 1 + views)
        expect(
            len(sent) <= allowed,
            f"in 3 s without faults, three servers sent {len(sent)} messages to the view service during "
            f"{len(run.history)} operations; expected at most their {allowed} pings",
        )

    system = shop("Store", 3, clients=3, turns=40, gap_ms=10)
    scenarios(program, system, play, runs=3, link=Link((1, 10)), judge=is_linearizable)


@checks("4.P", "the store survives a restart of the view service", points=2, invariants=LINEARIZABLE)
def service_comes_back(program):
    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "service")
        run.run(300 + chance.below(200))
        run.crash(VIEW_SERVICE)
        run.run(run.now_ms + chance.between(10, 4 * RETRY_MS))
        if chance.chance(0.5):
            run.crash(run.system.node_ids[1 + chance.below(2)])
        run.run(run.now_ms + 200)
        run.restart(VIEW_SERVICE)
        run.run(run.now_ms + 3_000)
        all_ended(run, "the view service crashed and restarted, and at most one server crashed")

    system = shop("Store", 2, clients=2, turns=16, gap_ms=30)
    scenarios(program, system, play, runs=40, link=Link((1, 10)), judge=is_linearizable, needs=("crash",))


# -- 4.P on real processes -------------------------------------------------------------------------


def has_lost_its_data(run):
    """Whether the primary has crashed and no backup can replace it, so that the store may stop for good."""
    saved, lives = {}, {}
    for event in run.trace.of_kind("save", "crash"):
        if event.kind == "crash":
            lives.pop(event.node, None)
        elif event.node == VIEW_SERVICE:
            saved |= event.data
        elif "life" in event.data:
            lives[event.node] = event.data["life"]
    view, running = saved.get("view"), lives.items()
    if view is None or view.primary in running:
        return False
    return saved.get("acknowledged") != view.number or view.backup not in running


ON_REAL_PROCESSES = ClusterTest(
    "4.P",
    lambda: shop("Store", 3, clients=2, turns=300, gap_ms=80),
    is_linearizable,
    faults=("crash", "crash within", "pause", "isolate", "one way"),
    every_ms=(600, 900),  # one fault at a time, so that the data rarely gets lost
    lasting_ms=(300, 600),
    spare=[VIEW_SERVICE],
    unrecovered=lambda run, since_ms: "" if has_lost_its_data(run) else unserved_clients(run, since_ms),
    invariants=LINEARIZABLE,
)
