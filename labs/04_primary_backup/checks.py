"""Public checks for lab 04a. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from contextlib import suppress
from itertools import compress, product

from given import (
    DEAD_TICKS,
    NO_VIEW,
    PING_MS,
    VIEW_SERVICE,
    GetView,
    Ping,
    Reply,
    Request,
    Roll,
    Shipment,
    ShipmentReply,
    View,
    ViewReply,
    apply,
    members,
)

from labkit import (
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    checks,
    expect,
    model_based_test,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import Stream, Unwritten, counted, differences, trial

TAKEOVER_MS = (DEAD_TICKS + 5) * PING_MS
"""Silence until a member is dead, and some pings until the next primary knows."""


# -- 4.1 Answer first, copy later ----------------------------------------------------------------

REPLY_FIELDS = Requirement("the Reply goes to the source, with the request's session, its number and its result")


def async_store(program):
    return node_harness(program, "AsyncStore", "n1", peers=("n2",), clients=("c1", "c2"))


def ask(node, client, number, f, key, value=None):
    """The replies that leave at once when `client` asks this."""
    before = len(node.sent)
    node.deliver(client, Request(client, number, f, key, value))
    return [m for to, m in node.sent[before:] if to == client and isinstance(m, Reply)]


TURNS = (
    ("c1", 1, "put", "a", "x", None),
    ("c1", 2, "append", "a", "y", None),
    ("c2", 1, "get", "a", None, "xy"),
    ("c1", 3, "append", "b", "z", None),
    ("c2", 2, "get", "nothing", None, None),
    ("c1", 4, "put", "a", "w", None),
    ("c2", 3, "get", "a", None, "w"),
    ("c1", 5, "put", "a", "", None),
    ("c2", 4, "get", "a", None, ""),
    ("c1", 6, "put", "a", "", None),  # changes nothing, and is a write
    ("c1", 7, "append", "b", "", None),
    ("c2", 5, "get", "b", None, "z"),
    ("c1", 8, "append", "c", "x", None),
    ("c2", 6, "append", "c", "x", None),  # a second writer, with a lower number and the same value
    ("c1", 9, "get", "c", None, "xx"),
)


@checks("4.1", "every request gets exactly one reply at once, and nothing else is sent", points=2)
def async_answers_at_once(program):
    node = async_store(program)
    for client, number, f, key, value, wanted in TURNS:
        got = ask(node, client, number, f, key, value)
        what = (
            f"{client} sent {Request(client, number, f, key, value)}; n1 replied {got or 'nothing'}, expected "
            f"{Reply(client, number, wanted)}"
        )
        expect(len(got) == 1, what, look_at="" if got else "whether every path through on_request sends a Reply")
        expect(got == [Reply(client, number, wanted)], what, rule=REPLY_FIELDS)
    before = len(node.sent)
    node.deliver("c2", Request("ann", 1, "get", "b"))
    expect(
        node.sent[before:] == [("c2", Reply("ann", 1, "z"))],
        f"c2 sent a request in session 'ann', and n1 sent {node.sent[before:]}; expected one Reply to the "
        "sender, c2",
        rule=REPLY_FIELDS if len(node.sent) == before + 1 else None,
    )


@checks(
    "4.1",
    "only the timer ships writes",
    points=1,
    look_at="what on_request does besides logging and replying",
)
def async_ships_by_timer(program):
    node = async_store(program)
    for client, number, f, key, value, _ in TURNS:
        ask(node, client, number, f, key, value)
        early = node.all_sent_to("n2")
        expect(
            not early, f"while handling {f} {key!r}, n1 sent {early[-1:]} to n2; leave shipping to the timer"
        )
        expect(
            all(effect[0] != "set_timer" for effect in node.effects),
            f"while handling {f} {key!r}, n1 reset its timer; under a steady load, that timer would never "
            "fire",
            rule=Requirement("on_request sets no timer"),
        )


def shipped(node):
    """All writes that have gone to n2, which confirms what it gets."""
    found = []
    for shipment in node.all_sent_to("n2", Shipment):
        found[shipment.after :] = shipment.requests
    node.deliver("n2", ShipmentReply(len(found)))
    return [request for request in found if request.f != "get"]  # shipping a get is harmless


@checks("4.1", "every executed write is appended to self.log, so that it is shipped in order", points=2)
def async_ships_writes(program):
    node, writes = async_store(program), []
    for turn, (client, number, f, key, value, _) in enumerate(TURNS):
        ask(node, client, number, f, key, value)
        writes += [] if f == "get" else [Request(client, number, f, key, value)]
        if turn % 3 == 2:
            node.fire("ship")
            got = shipped(node)
            expect(
                got == writes,
                f"n1 executed {counted(len(writes), 'write')}, but the list that it shipped {differences(got, writes)}",
                look_at="which requests you log: every put and append is a write, even if it changes nothing"
                if any(write not in got for write in writes)
                else "how you add a write to self.log",
            )
    before = len(shipped(node))
    for number in range(10, 40):
        ask(node, "c1", number, "append", "busy", "x")
        expect(
            len(shipped(node)) == before,
            "n1 received another write, and shipped writes before its timer fired",
            look_at="what on_request sends",
            rule=async_ships_by_timer,
        )
    writes += [Request("c1", number, "append", "busy", "x") for number in range(10, 40)]
    again = next(write for write in writes if write.f == "append")  # whoever executes a copy ships it
    node.deliver("c1", again)
    node.fire("ship")
    got, copy = shipped(node), {}
    for write in got:
        apply(copy, write)
    text = ask(node, "c2", 7, "get", again.key)[0].result
    expect(
        copy.get(again.key) == text,
        f"n1 received a duplicate of {again} and then shipped {got[len(writes) :]}; now {again.key!r} is "
        f"{text!r} on n1 but {copy.get(again.key)!r} on n2",
        look_at="whether you log exactly the writes that you execute",
    )


# -- 4.2 Who is alive ----------------------------------------------------------------------------

ALIVE = Requirement("a member that has pinged recently is alive, unless a later incarnation of its server has pinged")
SERVERS = ("n1", "n2", "n3", "n10")


def hearing(program, role="RollCall", storage=None):
    """A view service of some kind, and the servers that may ping it."""
    return node_harness(program, role, VIEW_SERVICE, peers=SERVERS, clients=("c1",), storage=storage)


def ping(node, id, life=1, number=0):
    """`id` pings in its life `life`; what it is told, if it is told anything."""
    return node.deliver(id, Ping(life, number))


def tick(node, times=1, *pinging):
    """Ticks pass, and the (id, life, number) in `pinging` ping before each."""
    for _ in range(times):
        for id, life, number in pinging:
            ping(node, id, life, number)
        node.fire("tick")


def alive(node):
    node.deliver("c1", GetView())
    return list(node.sent_to("c1", Roll).alive)


@checks("4.2", "a member is dead after exactly DEAD_TICKS silent ticks", points=2)
def silence_is_death(program):
    node = hearing(program)
    ping(node, "n1")
    for ticks in range(1, DEAD_TICKS + 3):
        tick(node, 1, ("n2", 1, 0))
        wanted = [("n1", 1), ("n2", 1)] if ticks < DEAD_TICKS else [("n2", 1)]
        got = alive(node)
        expect(
            got == wanted,
            f"n1 has been silent for {counted(ticks, 'tick')} (DEAD_TICKS is {DEAD_TICKS}), while n2 keeps pinging; "
            f"the live members are {got}, expected {wanted}",
            look_at="how you compare the member's silence with DEAD_TICKS" if ("n2", 1) in got else "",
            rule=None if ("n2", 1) in got else ALIVE,
        )


@checks("4.2", "a suspected member is alive again after a ping", points=1)
def pings_revive(program):
    node = hearing(program)
    for round in range(3):
        ping(node, "n3", 2)
        expect(
            alive(node) == [("n3", 2)],
            f"incarnation 2 of n3 has just pinged; the live members are {alive(node)}, expected [('n3', 2)]",
            look_at="whether you remember that a member was once dead" if round else "",
            rule=None if round else ALIVE,
        )
        tick(node, DEAD_TICKS + round)
        expect(
            alive(node) == [],
            f"n3 was silent for {DEAD_TICKS + round} ticks; the live members are {alive(node)}, expected "
            "none",
            rule=silence_is_death,
        )


@checks("4.2", "a new incarnation replaces the old one immediately", points=2)
def new_life_ends_old(program):
    node = hearing(program)
    for life in (1, 2, 4, 11):
        ping(node, "n2", 3)
        ping(node, "n1", life)
        got, wanted = alive(node), [("n1", life), ("n2", 3)]
        expect(
            got == wanted,
            f"incarnation {life} of n1 and incarnation 3 of n2 have just pinged; the live members are "
            f"{got}, expected {wanted}",
            look_at="other incarnations of the same server in self.silent" if set(got) - set(wanted) else "",
            rule=None if set(got) - set(wanted) else ALIVE,
        )
    tick(node, DEAD_TICKS, ("n1", 11, 0), ("n10", 12, 0), ("n2", 4, 0))
    got, wanted = alive(node), [("n1", 11), ("n10", 12), ("n2", 4)]
    expect(
        got == wanted,
        f"only {wanted} have pinged during the last {DEAD_TICKS} ticks; the live members are {got}, "
        "expected exactly these three",
        look_at="which entries of self.silent you use: other servers and older incarnations do not matter",
        rule=None if set(wanted) <= set(got) else ALIVE,
    )


@checks("4.2", "a delayed ping does not revive an old incarnation", points=2)
def stragglers_revive_nobody(program):
    node = hearing(program)
    for id, life in (("n1", 10), ("n2", 1), ("n1", 9), ("n1", 2), ("n2", 1)):
        ping(node, id, life)
    got = alive(node)
    expect(
        got == [("n1", 10), ("n2", 1)],
        "incarnation 10 of n1 pinged, followed by delayed pings from incarnations 9 and 2; the live "
        f"members are {got}, expected [('n1', 10), ('n2', 1)]",
        look_at="which incarnation you compare with: pings can arrive in any order",
    )
    tick(node, 5 * DEAD_TICKS)
    ping(node, "n1", 9)
    expect(
        alive(node) == [],
        "incarnation 10 of n1 timed out, and then a delayed ping from incarnation 9 arrived; the live "
        f"members are {alive(node)}, expected none",
        look_at="whether a later incarnation still counts after it has timed out",
    )


# -- 4.3 Who sits where --------------------------------------------------------------------------


def view_of(node):
    """The present view, as a client is told."""
    node.deliver("c1", GetView())
    return node.sent_to("c1", ViewReply).view


NEXT_NUMBER = Requirement("a changed view has the next number, even if both roles change at once")
FILLS_BACKUP = Requirement("the backup is a live member other than the primary, or None if there is no such member")
NO_SIDE_EFFECTS = Requirement(
    "next_view only returns a view, and changes no state",
    "assignments and calls to self.install: the caller installs the result",
)


def broken_rule(view, living, got):
    """Return the rule that is broken if `got`, which is not among `allowed_views`, follows `view`."""
    allowed = allowed_views(view, living)
    roles = got.primary, got.backup
    if roles in [(one.primary, one.backup) for one in allowed]:
        return views_differ if allowed == [view] else NEXT_NUMBER
    if view == NO_VIEW:
        return first_seats
    if view.primary in living and got.primary != view.primary:
        return views_differ
    if allowed[0].primary not in living or got.primary not in (view.primary, view.backup):
        return uninitialised_stays_out
    if got.primary != allowed[0].primary:
        has_restarted = any(id == view.primary[0] for id, _ in living)
        return restarted_primary_is_dead if has_restarted else backup_takes_over
    if got.primary != view.primary and got.backup in (None, got.primary):
        return backup_takes_over
    if got.primary == view.primary and view.backup is not None:
        if view.backup in living:
            return views_differ
        if got.backup in (None, view.backup):
            return dead_backup_is_removed
    return FILLS_BACKUP if got.backup in (None, *living) else dead_idle_gets_no_seat


def deviation(view, living, got, acknowledged=None):
    """Return a message and the broken rule if `got` may not follow `view`, and otherwise None.

    `acknowledged` is the latest acknowledged view, or None for a service that does not wait for it.
    """
    allowed, waits = allowed_views(view, living), acknowledged is not None
    is_blocked = waits and allowed[0].primary != view.primary and acknowledged != view.number
    if got in ([view] if is_blocked else allowed):
        return None
    if is_blocked:
        allowed, rule = [view], acknowledges_one_view if acknowledged else waits_for_acknowledgement
    elif waits and got == view:
        rule = moves_when_allowed if acknowledged == view.number else backup_changes_at_any_time
    else:
        rule = broken_rule(view, living, got)
    known = f", the latest acknowledged view was {acknowledged}," if waits else ""
    what = (
        f"the view was {view}{known} and the live members were {living or 'none'}; the view "
        f"{'did not change' if got == view else f'became {got}'}, expected "
        f"{'no change' if allowed == [view] else ' or '.join(map(str, allowed))}"
    )
    return what, rule


class Monitored:
    """A view service's harness that records the first wrong view, which explains any later failure."""

    def __init__(self, program, role):
        self.node, self.silent, self.view = hearing(program, role), {}, NO_VIEW
        self.acknowledged = 0 if role == "ViewService" else None
        self.first = None
        self.steps_to_first = 0

    def __getattr__(self, name):
        return getattr(self.node, name)

    def deliver(self, source, message):
        sent = self.node.deliver(source, message)
        if isinstance(message, Ping):
            self.silent[source, message.life] = 0
            if self.acknowledged is not None and (source, message.life) == self.view.primary:
                self.acknowledged = max(self.acknowledged, message.number)
            self._compare()
        return sent

    def fire(self, timer):
        self.node.fire(timer)
        self.silent = {member: ticks + 1 for member, ticks in self.silent.items()}
        self._compare()

    def restart(self):
        self.node.restart()
        self.view = self.node.observe()["view"]
        self.silent = {member: 0 for member in (self.view.primary, self.view.backup) if member}

    def _compare(self):
        if self.first is None:
            self.steps_to_first = len(trial().taken)
            newest = dict(sorted(self.silent))
            living = [(id, life) for id, life in newest.items() if self.silent[id, life] < DEAD_TICKS]
            got = self.node.observe()["view"]
            self.first, self.view = deviation(self.view, living, got, self.acknowledged), got

    def expect(self, condition, what, rule=None):
        """Like ``expect``, but report the first wrong view if there was one."""
        if not condition and self.first is not None:
            what, rule = self.first
            trial().end_steps_at(self.steps_to_first)
        expect(condition, what, rule=rule)


def expect_view(node, primary, backup, when):
    """Ids stand for first lives, ("n1", 2) for others."""
    seats = [(seat, 1) if isinstance(seat, str) else seat for seat in (primary, backup)]
    view = view_of(node)
    node.expect(
        [view.primary, view.backup] == seats,
        f"{when}; the view is {view}, expected primary {seats[0]} and backup {seats[1]}",
    )


def seated(program, role="Seating", acknowledged=True):
    """A service whose view is (n1, n2), with n3 idle."""
    node = Monitored(program, role)
    ping(node, "n1")
    for _ in range(2):
        number = view_of(node).number if acknowledged else 0
        ping(node, "n1", 1, number)
        ping(node, "n2")
    ping(node, "n3")
    expect_view(node, "n1", "n2", "n1, n2 and n3 pinged in this order")
    return node


def keep(node, *ids):
    """Those who ping, each naming the present view."""
    return [(id, 1, view_of(node).number) if isinstance(id, str) else id for id in ids]


def allowed_views(view, living):
    """The views that may follow `view` if exactly the members in `living` are alive."""
    primaries = living if view == NO_VIEW else [m for m in (view.primary, view.backup) if m in living][:1]
    allowed = []
    for primary in primaries:
        others = [member for member in living if member != primary]
        for backup in [view.backup] if view.backup in others else others or [None]:
            is_same = (primary, backup) == (view.primary, view.backup)
            allowed.append(view if is_same else View(view.number + 1, primary, backup))
    return allowed or [view]


def proposals(program):
    """Yield a Proposer, its view and its live members, for every set of live members of two views."""
    servers = [("n2", 3), ("n10", 1), ("n3", 2), ("n1", 1)]
    for view in (View(9, *servers[:2]), View(1, servers[0], None)):
        node = hearing(program, "Proposer", {"view": view})
        for is_alive in product((True, False), repeat=len(servers)):
            living = list(compress(servers, is_alive))
            tick(node, DEAD_TICKS)
            for member in living:
                ping(node, *member)
            yield node, view, living


class ViewChanges:
    """A model of the view service, compared after every ping and tick while servers fail and restart."""

    role = "Seating"

    def __init__(self, program):
        self.node, self.view, self.acknowledged = hearing(program, self.role), NO_VIEW, 0
        self.lives, self.silent = dict.fromkeys(SERVERS, 1), {}

    def send_ping(self, draw):
        self._ping(draw.choice(SERVERS), draw)

    send_another_ping = send_ping

    def restart_server(self, draw):
        id = draw.choice(SERVERS)
        self.silent.pop((id, self.lives[id]), None)
        self.lives[id] += 1
        self._ping(id, draw)

    def time_out_servers(self, draw):
        """Some servers keep pinging, and all others time out."""
        pinging = draw.sample(SERVERS, draw.randint(0, 3))
        for turn in range(DEAD_TICKS):
            for id in pinging if turn == 1 else ():
                self._ping(id, draw)
            self.node.fire("tick")
            self.silent = {member: ticks + 1 for member, ticks in self.silent.items()}
            self._compare()

    def _ping(self, id, draw):
        member, number = (id, self.lives[id]), max(0, self.view.number - draw.choice((0, 0, 1, 2)))
        if member == self.view.primary:
            self.acknowledged = max(self.acknowledged, number)
        self.silent[member] = 0
        ping(self.node, *member, number)
        self._compare()

    def _compare(self):
        living = [member for member, ticks in self.silent.items() if ticks < DEAD_TICKS]
        got = self.node.storage.get("view", NO_VIEW)
        acknowledged = self.acknowledged if self.role == "ViewService" else None
        what, rule = deviation(self.view, living, got, acknowledged) or ("", None)
        expect(rule is None, what, rule=rule)
        self.view = got


@checks(
    "4.3",
    "in view 0, any live member becomes primary, with another live member as backup if there is one",
    points=2,
)
def first_seats(program):
    node = Monitored(program, "Seating")
    expect(view_of(node) == NO_VIEW, f"no server has pinged; the view is {view_of(node)}, expected view 0")
    ping(node, "n2")
    expect_view(node, "n2", None, "only n2 has pinged")
    ping(node, "n3", 4)
    expect_view(node, "n2", ("n3", 4), "n2 pinged, followed by incarnation 4 of n3")
    ping(node, "n1")
    expect_view(node, "n2", ("n3", 4), "n2 pinged, followed by incarnation 4 of n3 and then n1")
    node = Monitored(program, "Seating")
    ping(node, "n3", 4)
    expect_view(
        node,
        ("n3", 4),
        None,
        "only incarnation 4 of n3 has pinged, and in view 0 any live member can become primary",
    )


@checks(
    "4.3",
    "if the primary is dead, the live backup is promoted and, in the same view, replaced if possible",
    points=2,
)
def backup_takes_over(program):
    node = seated(program)
    number = view_of(node).number
    tick(node, DEAD_TICKS, *keep(node, "n2", "n3"))
    expect_view(node, "n2", "n3", f"n1 was silent for {DEAD_TICKS} ticks")
    node.expect(
        view_of(node).number == number + 1,
        f"view {number} was followed by {view_of(node)}, expected view {number + 1}",
        NEXT_NUMBER,
    )
    got = node.storage.get("view")
    expect(
        got == view_of(node),
        f"the view is {view_of(node)}, but the persisted view is {got}: `install` saves a view only if it differs "
        "from self.view",
        rule=NO_SIDE_EFFECTS,
    )
    with suppress(Unwritten):  # without exercise 4.4 each view comes at once
        node = seated(program, "ViewService", acknowledged=False)
        number = view_of(node).number
        tick(node, DEAD_TICKS + 3, ("n2", 1, number), ("n3", 1, 0))
        ping(node, "n1", 1, number)
        tick(node, DEAD_TICKS, ("n2", 1, number), ("n3", 1, 0))
        got = view_of(node).number
        expect(
            got == number + 1,
            f"next_view was called many times before view {number} was acknowledged; the next view has "
            f"number {got}, expected {number + 1}",
            rule=NEXT_NUMBER,
        )


@checks("4.3", "a live primary's dead backup is replaced by another live member, or removed if there is none", points=2)
def dead_backup_is_removed(program):
    node = seated(program)
    tick(node, DEAD_TICKS, *keep(node, "n1", "n3"))
    expect_view(node, "n1", "n3", "the backup n2 is dead, and n3 is idle")
    tick(node, DEAD_TICKS, *keep(node, "n1"))
    expect_view(node, "n1", None, "the backup n3 is dead, and no server is idle")
    node = seated(program)
    tick(node, DEAD_TICKS, *keep(node, "n1", "n2"))  # n3 is gone
    ping(node, "n2", 2)
    expect_view(node, "n1", ("n2", 2), "the backup n2 restarted and pinged as incarnation 2")
    node = seated(program)
    tick(node, DEAD_TICKS, *keep(node, "n2", "n3"))
    tick(node, DEAD_TICKS, *keep(node, "n2", "n1"))
    expect_view(node, "n2", "n1", "the backup n3 is dead, and the deposed primary n1 is pinging again")
    model_based_test(program, ViewChanges, nodes=3, longest=30)


@checks(
    "4.3",
    "only the backup has the data to become primary, and without a live candidate the view stays as it is",
    points=3,
)
def uninitialised_stays_out(program):
    node = seated(program)
    tick(node, DEAD_TICKS + 2, *keep(node, "n3"))
    expect_view(node, "n1", "n2", "n1 and n2 died at the same time, and n3 has no data")
    tick(node, DEAD_TICKS, *keep(node, "n2", "n3"))
    expect_view(
        node, "n2", "n3", "the backup n2 was suspected but is pinging again, while n1 is still silent"
    )
    tick(node, DEAD_TICKS)
    ping(node, "n1", 2)
    expect_view(node, "n2", "n3", "n2 and n3 died at the same time, and incarnation 2 of n1 has no data")
    node = seated(program)
    tick(node, DEAD_TICKS, *keep(node, "n1", "n2"))
    tick(node, DEAD_TICKS, *keep(node, "n2"))
    tick(node, DEAD_TICKS)
    ping(node, "n3")
    expect_view(
        node, "n2", None, "the primary n2 died without a backup, and n3, which is pinging again, has no data"
    )


@checks("4.3", "a restarted primary loses its role, but can become the backup", points=2)
def restarted_primary_is_dead(program):
    node = seated(program)
    tick(node, DEAD_TICKS, *keep(node, "n1", "n2"))  # n3 is gone
    ping(node, "n1", 2)
    expect_view(node, "n2", ("n1", 2), "the primary n1 restarted and pinged as incarnation 2")


@checks("4.3", "the view changes only when necessary: a live primary and its live backup keep their roles", points=2)
def views_differ(program):
    node = seated(program)
    before = view_of(node)
    for _ in range(3 * DEAD_TICKS):
        tick(node, 1, *keep(node, "n3", "n2", "n1"))
        now = view_of(node)
        node.expect(now == before, f"all three servers keep pinging, but the view changed from {before} to {now}")
    tick(node, DEAD_TICKS, *keep(node, "n1", "n3"))
    tick(node, 1, *keep(node, "n2", "n3", "n1"))
    expect_view(node, "n1", "n3", "the backup n2 timed out and was replaced by n3, and now n2 is pinging again")
    for node, view, living in proposals(program):
        before, got, after = node.observe(), view_of(node), node.observe()
        changed = [name for name in ("view", "silent", "acknowledged") if before[name] != after[name]]
        expect(
            not changed,
            f"in {view} with the live members {living}, next_view changed self.{changed and changed[0]}; "
            "expected it only to return a view",
            rule=NO_SIDE_EFFECTS,
        )
        allowed = allowed_views(view, living)
        expect(
            got in allowed,
            f"in {view} with the live members {living}, next_view returned {got}; expected "
            f"{' or '.join(map(str, allowed))}",
            rule=None if got in allowed else broken_rule(view, living, got),
        )


@checks("4.3", "a dead member is not given a role", points=1)
def dead_idle_gets_no_seat(program):
    node = seated(program)
    tick(node, DEAD_TICKS, *keep(node, "n1", "n2"))
    number = view_of(node).number
    tick(node, DEAD_TICKS, *keep(node, "n2"))
    expect_view(node, "n2", None, "the idle server n3 died, and then the primary n1 died")
    node.expect(
        view_of(node).number == number + 1,
        f"the primary n1 died in view {number}, leaving only n2 alive; the view is {view_of(node)}, "
        f"expected view {number + 1}",
    )


# -- 4.4 If it may come --------------------------------------------------------------------------


class AcknowledgedViewChanges(ViewChanges):
    """The same model, in which the primary changes only after an acknowledged view."""

    role = "ViewService"


@checks("4.4", "the next view is installed at once if the current view is acknowledged, or is view 0", points=1)
def moves_when_allowed(program):
    node = Monitored(program, "ViewService")
    ping(node, "n3", 2)
    expect_view(node, ("n3", 2), None, "only n3 has pinged, and view 0 needs no acknowledgement")
    node = seated(program, "ViewService")
    ping(node, "n1", 1, view_of(node).number)
    ping(node, "n1", 2)
    view = view_of(node)
    node.expect(
        view.primary == ("n2", 1) and view.backup in (("n3", 1), ("n1", 2)),
        f"the primary n1 acknowledged the view and then restarted; the view is {view}, expected n2 as "
        "primary and one of the other two as backup",
    )
    node.restart()
    expect(
        view_of(node) == view,
        f"vs switched to {view} and restarted; now the view is {view_of(node)}, expected the same view",
        look_at="how you change self.view",
        rule=Requirement("a view is installed with self.install, which also persists it"),
    )


@checks(
    "4.4",
    "a view that keeps the same primary is installed without waiting for an acknowledgement",
    points=2,
    look_at="views that keep the same primary",
)
def backup_changes_at_any_time(program):
    node = seated(program, "ViewService", acknowledged=False)
    tick(node, DEAD_TICKS, ("n1", 1, 0), ("n3", 1, 0))
    expect_view(node, "n1", "n3", "n2 died before n1 could bring it up to date and acknowledge the view")
    tick(node, DEAD_TICKS, ("n1", 1, 0))
    expect_view(node, "n1", None, "n3 also died before the view was acknowledged")


@checks(
    "4.4",
    "the primary is not replaced until the view is acknowledged",
    points=3,
    look_at="self.acknowledged and self.view.number",
)
def waits_for_acknowledgement(program):
    node = seated(program, "ViewService", acknowledged=False)
    view = view_of(node)
    tick(node, 2 * DEAD_TICKS, ("n2", 1, view.number), ("n3", 1, 0))
    expect_view(node, "n1", "n2", f"n1 timed out without acknowledging view {view.number}")
    ping(node, "n1", 1, view.number)
    expect_view(
        node,
        "n1",
        "n2",
        f"n1 is pinging again and has acknowledged view {view.number}, so all servers are alive",
    )
    tick(node, DEAD_TICKS, ("n2", 1, view.number), ("n3", 1, 0))
    expect_view(node, "n2", "n3", f"n1 acknowledged view {view.number} and then timed out")
    number = view_of(node).number
    ping(node, "n3", 1, number)
    ping(node, "n2", 2, number)
    expect_view(node, "n2", "n3", f"the new primary n2 restarted without acknowledging view {number}")
    node.restart()
    tick(node, DEAD_TICKS, ("n3", 1, number))
    expect_view(node, "n2", "n3", f"vs restarted, and view {number} has still not been acknowledged")


@checks(
    "4.4",
    "the primary is replaced only if the current view, and not just an earlier one, is acknowledged",
    points=2,
    look_at="whether the acknowledged view is the current one",
)
def acknowledges_one_view(program):
    node = seated(program, "ViewService")
    tick(node, DEAD_TICKS, *keep(node, "n1", "n3"))
    view = view_of(node)
    expect_view(node, "n1", "n3", "the backup n2 is dead")
    fresh = Monitored(program, "ViewService")
    ping(fresh, "n1")
    ping(fresh, "n1", 1, 1)
    ping(fresh, "n2")
    tick(fresh, 2 * DEAD_TICKS, ("n2", 1, 2))
    expect_view(fresh, "n1", "n2", "n1 acknowledged view 1 but not view 2, which added n2 as the backup")
    ping(node, "n1", 1, view.number)
    tick(node, DEAD_TICKS, ("n3", 1, view.number))
    expect_view(node, "n3", None, f"n1 acknowledged view {view.number} and then died")
    node = seated(program, "ViewService")
    old = view_of(node).number
    ping(node, "n1", 1, old)
    tick(node, DEAD_TICKS, ("n1", 1, old), ("n3", 1, old))
    tick(node, DEAD_TICKS, ("n3", 1, old + 1))
    expect_view(
        node, "n1", "n3", f"n1 acknowledged view {old} with the backup n2, but died before it acknowledged n3"
    )
    model_based_test(program, AcknowledgedViewChanges, nodes=3, longest=30)


# -- Part V: the view service --------------------------------------------------------------------


def office(stores):
    return System.of(members("Obedient", stores))


def views_follow_rules(run):
    """The judge: each view follows the one before by the rules, as the trace has it."""
    view, acknowledged, heard = NO_VIEW, 0, set()
    for event in run.trace:
        if event.node != VIEW_SERVICE:
            continue
        if event.kind == "deliver" and isinstance(event.data, Ping):
            member = event.peer, event.data.life
            heard.add(member)
            if member == view.primary:
                acknowledged = max(acknowledged, event.data.number)
        elif event.kind == "save":
            after = event.data.get("view", view)
            broken = None if after is view else misstep(view, after, acknowledged, heard)
            if broken:
                return broken
            view = after
    return None


def misstep(view, after, acknowledged, heard):
    """The rule that is broken if `after` follows `view`, or None."""
    said = f"{view} was followed by {after}"
    if after.number != view.number + 1 or (after.primary, after.backup) == (view.primary, view.backup):
        return Violation("each new view has the next number and changes a role", said)
    if {after.primary, after.backup} - {None} - heard or after.primary == after.backup:
        return Violation("the primary and the backup are different members that have pinged", said)
    if after.primary != view.primary and view != NO_VIEW:
        if after.primary != view.backup:
            return Violation("only the backup is promoted", said)
        if acknowledged != view.number:
            return Violation(
                "the primary changes only after an acknowledged view",
                f"{said}, but the latest acknowledged view was {acknowledged}",
            )
    return None


VIEW_RULES = {
    name: Requirement(name)
    for name in (
        "each new view has the next number and changes a role",
        "the primary and the backup are different members that have pinged",
        "only the backup is promoted",
        "the primary changes only after an acknowledged view",
    )
}


@checks(
    "4.V",
    "view changes are safe under random message orders and crashes",
    points=3,
    not_shown="liveness: that a primary is ever chosen",
    invariants=VIEW_RULES,
)
def views_in_any_order(program):
    limits = Walk(steps_max=120, restarts=3, cuts=2, duplicates=True, timers=60)
    walks(program, office(3), count=50, limits=limits, judge=views_follow_rules)


@checks("4.V", "view changes are safe under message loss, duplication and crashes", points=2, invariants=VIEW_RULES)
def views_through_faults(program):
    def play(run):
        chance, nodes = Stream(run.seed, "faults"), run.system.node_ids
        for at_ms in range(100, 3_000, 170):
            for id in chance.some(nodes)[: chance.between(1, 2)]:
                run.at(at_ms, chance.choice((run.crash, run.isolate)), id)
                run.at(at_ms + 40 + chance.below(600), mend, run, id)
        run.run(3_700)  # by now all that was hurt has been mended
        for _ in range(2):
            run.run(run.now_ms + chance.between(200, 700))
            seats_away(run)
            run.run(run.now_ms + chance.between(250, 600))
            run.heal()

    link = Link(delay_ms=(1, 40), loss=0.1, duplication=0.15, tail=0.1, tail_ms=500)
    needs = ("crash", "restart", "partition", "loss", "duplication", "late")
    scenarios(program, office(4), play, runs=40, link=link, judge=views_follow_rules, needs=needs)


def seats_away(run):
    """Cut off whoever has a seat just now; those who have none are still heard."""
    view = run.observe(VIEW_SERVICE).get("view", NO_VIEW)
    seats = [seat[0] for seat in (view.primary, view.backup) if seat]
    run.partition(seats, [id for id in run.system.node_ids if id not in seats])


def mend(run, id):
    run.heal()
    run.restart(id)


@checks("4.V", "both roles are filled again after each single crash", points=3)
def always_a_primary(program):
    def play(run):
        run.is_directed = True
        chance, nodes = Stream(run.seed, "who"), run.system.node_ids[1:]
        run.run(300)
        for turn in range(7):
            id = VIEW_SERVICE if turn == 3 else chance.choice(nodes)
            run.crash(id)
            run.run(run.now_ms + TAKEOVER_MS)
            run.restart(id)
            run.run(run.now_ms + TAKEOVER_MS)
            if run.violation:
                return
            view = run.observe(VIEW_SERVICE)["view"]
            lives = {node: run.observe(node)["life"] for node in nodes}
            good = all(seat and lives[seat[0]] == seat[1] for seat in (view.primary, view.backup))
            expect(
                good,
                f"after crash {turn + 1}, with {TAKEOVER_MS} ms to recover before and after each restart, "
                f"the view is {view}; expected two of the current incarnations, {lives}",
            )

    scenarios(program, office(3), play, runs=8, link=Link(delay_ms=(1, 15)), needs=("crash", "restart"))


@checks("4.V", "without failures, the view is stable", points=1)
def quiet_views(program):
    def play(run):
        run.run(3_000)
        view = run.observe(VIEW_SERVICE)["view"]
        expect(
            (view.number == 2 and view.backup),
            f"four servers pinged for 3 s without failures; the view is {view}, expected view 2 with a "
            "backup",
        )

    scenarios(program, office(4), play, runs=10, link=Link(delay_ms=(1, 60)))


def a_view(number, primary, backup=None):
    """Ids stand for first lives, ("n1", 2) for others."""
    seats = [(seat, 1) if isinstance(seat, str) else seat for seat in (primary, backup)]
    return View(number, *seats)
