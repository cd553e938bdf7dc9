"""Lab 11b, public checks.  The grader reruns them with other seeds, and adds hidden checks."""

from __future__ import annotations

from contextlib import suppress
from itertools import permutations

from checks import (
    INVARIANTS,
    PROGRESS,
    Book,
    X,
    Y,
    beside,
    commit,
    committed,
    in_views_to,
    lines,
    names,
    order,
    prepare,
    primary_of,
    replica,
)
from checks_adversary import Byzantine
from given import (
    BEGINNING,
    CHECKPOINT,
    NOTHING,
    PATIENCE_MS,
    Certificate,
    NewView,
    PrePrepare,
    Seal,
    Stable,
    ViewChange,
    asked,
    digest,
)

from labkit import (
    Bounds,
    Link,
    Requirement,
    Stage,
    System,
    Walk,
    checks,
    expect,
    expect_equal,
    linearizable,
    model_check,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Unwritten, counted, monitored

Z = asked("c1", 2, "z")

SENDS_CHANGE = Requirement(
    "a replica that leaves a view sends every peer exactly one ViewChange",
    look_at="the recipients of the ViewChange",
)
CHANGE_FIELDS = Requirement(
    "a ViewChange has the new view, the stable checkpoint, the certificates and a signature on these",
)
OWN_CHANGE = Requirement(
    "a replica counts its own ViewChange, after it has left the old view",
    look_at="whether you call self.on_view_change, and what you have changed by then",
)
NEXT_VIEW = Requirement("leaving a view advances self.view by one")
NO_GAPS = Requirement(
    "a new view leaves no gap before its last request",
    look_at="the sequence numbers that have no valid certificate",
)
EVIDENCE = Requirement(
    "a new view proposes a client request only if it has a valid certificate that no other rules out",
    look_at="which certificates you keep, and which ones you ignore",
)
NOTHING_NEEDLESS = Requirement(
    "a new view proposes nothing after the last sequence number with a valid certificate",
    look_at="where your result ends, and which certificates you ignore",
)
ACCEPTS_VALID = Requirement(
    "a NewView that meets every condition is accepted",
    look_at="each condition under which you return False, and the types of the values that you compare",
)
REJECTS_INVALID = Requirement(
    "a NewView is rejected unless valid ViewChanges from a quorum justify exactly its pre-prepares",
)


def proof(request, number=1, view=0, *, by=None, broken=False):
    """A certificate that the request was prepared."""
    primary = names()[view % 4]
    voters = by or [name for name in names() if name != primary][:2]
    said = digest((view, number, digest(request)) if not broken else "something else")
    return Certificate(view, number, request, tuple(Seal(voter, said) for voter in voters))


def stable(number, *by):
    """A proof that the book had one digest after so many requests."""
    state = digest(f"book {number}")
    return Stable(number, state, tuple(Seal(name, digest((number, state))) for name in by or names()[:3]))


def change(by, *prepared, view=1, past=BEGINNING):
    """This replica's call for a view."""
    return ViewChange(view, past, prepared, Seal(by, digest((view, past, prepared))))


# -- 11.5 Leaving a view -----------------------------------------------------------------------------


def waiting(program):
    """n3, for which a request is open, so that its patience can end."""
    node = replica(program, id="n3")
    node.deliver("c2", Y)
    return node


def time_out(node):
    """Fire the view-change timer."""
    expect("patience" in node.timers, f"{node.id} has left a view, but its timer is not set", rule=waits_longer)
    node.fire("patience")


def expect_change(sent, wanted, story):
    """Expect the list of ViewChanges `sent` to consist of `wanted`."""
    expect(len(sent) == 1, f"{story} {counted(len(sent), 'ViewChange')}, expected 1", rule=SENDS_CHANGE)
    only_seal = (sent[0].view, sent[0].stable, sent[0].prepared) == (wanted.view, wanted.stable, wanted.prepared)
    expect_equal(
        sent[0],
        wanted,
        f"{story} a wrong ViewChange",
        "the arguments of self.seal" if only_seal else "",
        rule=CHANGE_FIELDS,
    )


@checks(
    "11.5",
    "a ViewChange carries every prepared certificate, sorted by sequence number",
    points=3,
    look_at="which entries of self.prepared you send, in which order, and whether you change self.prepared",
)
def tells_what_is_prepared(program):
    node = waiting(program)
    for request, number in ((Z, 2), (X, 1)):
        order(node, request, number)
        for voter in ("n2", "n4"):
            node.deliver(voter, prepare(voter, request, number=number))
    for voter in ("n1", "n2"):
        commit(node, voter)  # number 1 is executed, and still has to be told
    for view in (1, 2):
        time_out(node)
        wanted = change("n3", proof(X, by=["n2", "n3"]), proof(Z, 2, by=["n2", "n3"]), view=view)
        for peer in ("n1", "n2", "n4"):
            sent = node.all_sent_to(peer, ViewChange)[view - 1 :]
            told = [getattr(claim, "number", claim) for one in sent[:1] for claim in one.prepared]
            expect(
                not sent or told == [1, 2],
                f"n3 prepared sequence numbers 1 and 2 in view 0; its ViewChange for view {view} has "
                f"certificates for {told or 'neither'}, expected [1, 2]",
            )
            expect_change(
                sent,
                wanted,
                f"n3 prepared sequence numbers 1 and 2; on leaving view {view - 1} it sent {peer}",
            )
    node = replica(program, "Veteran", "n4", count=7)
    node.deliver("c1", X)
    seen = node.observe()
    node.fire("patience")
    wanted = change("n4", *dict(seen["prepared"]).values(), view=2, past=seen["stable"])
    for peer in sorted(set(names(7)) - {"n4"}):
        sent = node.all_sent_to(peer, ViewChange)
        expect_change(
            sent,
            wanted,
            f"n4 has stable checkpoint 10 and a certificate for 11; on leaving view 1 it sent {peer}",
        )
    node = replica(program, "Trusting", "n4")
    node.deliver("c2", Y)
    for view, numbers in ((0, (10, 3)), (1, (2,))):
        if view:
            node.deliver("n2", NewView(view, (), ()))
        for number in numbers:
            node.deliver(primary_of(view), PrePrepare(view, number, X))
            node.deliver("n3", prepare("n3", X, view, number))
    node.fire("patience")
    told = [claim.number for claim in node.sent_to("n1", ViewChange).prepared]
    expect(told == [2, 3, 10],
           "n4 prepared sequence numbers 10 and 3 in view 0, and 2 in view 1; its ViewChange has certificates "
           f"for {told}, expected [2, 3, 10]")  # fmt: skip


def starts_its_own_view(program):
    """Let the next primary's own ViewChange complete the quorum, and expect the view to start."""
    node = replica(program)
    node.deliver("c2", Y)
    for by in ("n3", "n4"):
        node.deliver(by, change(by))
    node.fire("patience")
    seen, sent = node.observe(), node.all_sent_to("n1", NewView)
    expect(
        (seen["view"], seen["is_active"], len(sent)) == (1, True, 1),
        "n2, the primary of view 1, had ViewChanges from n3 and n4 when it timed out, so its own completes "
        f"the quorum; it has sent {counted(len(sent), 'NewView')}, "
        f"with self.view = {seen['view']} and self.is_active = "
        f"{seen['is_active']}, expected one NewView, 1 and True",
        rule=OWN_CHANGE,
    )


@checks("11.5", "a replica does not vote during a view change", points=2, look_at="self.view and self.is_active")
def stops_voting(program):
    node = waiting(program)
    order(node)
    node.fire("patience")
    for voter in monitored(lambda: not committed(node), ("n2", "n4")):
        node.deliver(voter, prepare(voter, X))
    expect(not committed(node),
           "n3 had left view 0, but it sent a Commit when late Prepares for that view arrived")  # fmt: skip
    order(node, Z, 2)
    node.deliver("n2", PrePrepare(1, 2, Z))
    expect(2 not in dict(node.observe()["orders"]),
           "n3 accepted a pre-prepare while it was still waiting for view 1 to start")  # fmt: skip


@checks(
    "11.5",
    "ViewChanges and votes that arrived early are kept",
    points=1,
    look_at="every change to self.changes and self.votes",
)
def keeps_their_calls(program):
    node = waiting(program)
    for by in ("n1", "n4"):
        node.deliver(by, change(by))
    node.deliver("n2", prepare("n2", X, view=1))
    node.fire("patience")
    votes = {key[1] for key, _ in node.observe()["votes"]}
    expect(
        1 in votes,
        "n3 discarded n2's Prepare for view 1 when it left view 0, but view 1 will need that vote",
        look_at="every change to self.votes",
    )
    got = sorted(dict(node.observe()["changes"]))
    expect(
        got == ["n1", "n3", "n4"],
        "n3 had ViewChanges from n1 and n4 when it timed out; self.changes now has those of "
        f"{', '.join(got) or 'no replica'}, expected n1, n3 and n4",
        rule=OWN_CHANGE if got == ["n1", "n4"] else None,
    )
    node = waiting(program)
    node.deliver("n4", change("n4", view=2))
    node.deliver("n1", prepare("n1", X, view=2))
    commit(node, "n4", view=1)
    before = node.observe()
    node.fire("patience")
    after = node.observe()
    expect(
        after["view"] == 1,
        f"n3 had one ViewChange for view 2 when it left view 0; self.view is {after['view']}, expected 1",
        rule=NEXT_VIEW,
    )
    for name in ("changes", "votes"):
        lost = [entry for entry in before[name] if entry not in after[name]]
        expect(not lost, f"when n3 left view 0, self.{name} lost {lost}, which later views need")
    with suppress(Unwritten):  # starting a view needs exercise 11.6
        starts_its_own_view(program)


@checks(
    "11.5",
    "leaving a view doubles the timeout, and sets the timer to the new value",
    points=2,
    look_at="how you compute self.patience_ms, and when you set the timer 'patience'",
)
def waits_longer(program):
    node = waiting(program)
    for turn in range(1, 11):
        time_out(node)
        got = node.timers.get("patience", (0, 0))[0] / 1000
        expect(got == PATIENCE_MS * 2**turn,
               f"after timeout number {turn}, n3 set its timer to {got:g} ms, expected "
               f"{PATIENCE_MS * 2**turn}")  # fmt: skip
        called = node.sent_to("n1", ViewChange).view
        expect(
            called == turn,
            f"n3 timed out in view {turn - 1} and asked for view {called}, expected {turn}",
            rule=NEXT_VIEW,
        )
    node = replica(program, "Trusting", "n3")
    node.deliver("c2", Y)
    node.fire("patience")
    node.deliver("n2", NewView(1, (), (PrePrepare(1, 1, Y),)))
    for voter in ("n1", "n4"):
        node.deliver(voter, prepare(voter, Y, view=1))
        commit(node, voter, Y, view=1)
    node.deliver("c1", X)
    node.fire("patience")
    got = node.timers.get("patience", (0, 0))[0] / 1000
    expect(got == 2 * PATIENCE_MS,
           "view 1 executed all pending requests, which resets the timeout; after the next timeout n3 set "
           f"its timer to {got:g} ms, expected {2 * PATIENCE_MS}",
           look_at="self.patience_ms, which the given code resets when no request is pending")  # fmt: skip


# -- 11.6 What has to be ordered again ---------------------------------------------------------------


CASES = (
    ("no replica has prepared anything", (), (), (), {}),
    ("one replica prepared x at sequence number 1", (proof(X),), (), (), {1: X}),
    ("sequence number 1 was prepared with x in view 0 and with y in view 2",
     (proof(X),), (proof(Y, view=2),), (), {1: Y}),
    ("sequence number 1 was prepared with x in view 0 and with NOTHING in view 2",
     (proof(X),), (proof(NOTHING, view=2),), (), {1: NOTHING}),
    ("sequence number 2 has a certificate, and 1 has none", (), (proof(Z, 2),), (), {1: NOTHING, 2: Z}),
    ("x was prepared at 1 in view 0, and z at 2 in view 2",
     (proof(X),), (proof(Z, 2, view=2),), (), {1: X, 2: Z}),
    ("each replica prepared a different sequence number",
     (proof(X),), (proof(Y, 3),), (proof(Z, 2),), {1: X, 2: Z, 3: Y}),
    ("y has an invalid certificate from view 2, and x a valid one from view 0",
     (proof(Y, view=2, broken=True),), (proof(X),), (), {1: X}),
    ("y's certificate is invalid because it counts the primary's signature",
     (proof(Y, by=["n1", "n2"]),), (proof(X),), (), {1: X}),
    ("y's certificate is invalid because it repeats a signature", (proof(Y, by=["n2", "n2"]),), (), (), {}),
    ("one ViewChange has valid certificates at 1 and 3, and an invalid one at 2",
     (proof(X), proof(Y, 2, broken=True), proof(Z, 3)), (), (), {1: X, 2: NOTHING, 3: Z}),
    ("one ViewChange has an invalid certificate at 3, followed by valid ones at 2 and 1",
     (proof(Y, 3, broken=True), proof(Z, 2), proof(X)), (), (), {1: X, 2: Z}),
    ("sequence number 1 was prepared with x in view 0, with y in view 3 and with z in view 1",
     (proof(X),), (proof(Y, view=3),), (proof(Z, view=1),), {1: Y}),
    ("two replicas prepared x at 1 in view 0, and one prepared y there in view 1",
     (proof(X),), (proof(X),), (proof(Y, view=1),), {1: Y}),
    ("at sequence number 1, x has a certificate from view 0, y an invalid one from view 3, and z one from view 1",
     (proof(X),), (proof(Y, view=3, broken=True),), (proof(Z, view=1),), {1: Z}),
    ("one replica prepared x at 1 in view 2 and at 2 in view 0, another y at 1 and z at 2 in view 1",
     (proof(X, view=2), proof(X, 2)), (proof(Y, view=1), proof(Z, 2, view=1)), (), {1: X, 2: Z}),
    ("x was prepared at both 1 and 2", (proof(X),), (proof(X, 2, view=1),), (), {1: X, 2: X}),
    ("x has both a valid and an invalid certificate from view 0",
     (proof(X),), (proof(X, broken=True),), (), {1: X}),
)


def text_of(orders, number):
    """What is ordered there, in short."""
    if number not in orders:
        return "no pre-prepare"
    request = orders[number]
    return "the null request NOTHING" if request == NOTHING else request.text


def first_orders(program, calls):
    """What n2, the primary of views 1 and 5, orders when these ViewChanges have come."""
    node = replica(program)
    for by, call in calls:
        node.deliver(by, call)
    return {one.number: one.request for one in node.sent_to("n1", NewView).orders}


def expect_orders(got, wanted, story, has_checkpoint=False):
    """Compare the requests of a new view with `wanted`, and name the rule for the first difference."""
    if got == wanted:
        return
    shared = got.keys() & wanted.keys()
    number = min(one for one in {*got, *wanted} if one not in shared or got[one] != wanted[one])
    if number not in wanted:
        is_covered = number < min(wanted, default=1) or (has_checkpoint and number <= CHECKPOINT and not wanted)
        rule = leaves_out_the_past if is_covered else NOTHING_NEEDLESS
    elif has_checkpoint and all(number < other for other in got):
        rule = leaves_out_the_past
    elif all(number > other for other in got):  # the result ends early, so name the request that it loses
        number, rule = max(wanted), orders_what_is_proved
    elif wanted[number] == NOTHING:
        rule = EVIDENCE if number in got else NO_GAPS
    else:
        rule = orders_what_is_proved
    proposal = f"{text_of(got, number)}, expected {text_of(wanted, number)}"
    expect(False, f"{story}; at sequence number {number}, the new view has {proposal}", rule=rule)


@checks(
    "11.6",
    "a request that may have been executed keeps its sequence number",
    points=4,
    source="Castro and Liskov 1999, section 4.4: how the primary computes O",
    look_at="which certificate you keep for each sequence number, and which ones you ignore",
)
def orders_what_is_proved(program):
    for what, *told, wanted in CASES:
        for senders in permutations(("n1", "n3", "n4")):
            calls = [(by, change(by, *proofs, view=5)) for by, proofs in zip(senders, told, strict=True)]
            got = first_orders(program, calls)
            expect_orders(got, wanted, what)
    node, voters = replica(program, count=7), ["n2", "n3", "n4", "n5"]
    for by, proofs in (("n1", (proof(Y, 2),)), ("n3", ()), ("n4", ()), ("n5", ()), ("n6", (proof(X, by=voters),))):
        node.deliver(by, change(by, *proofs))
    got = node.sent_to("n1", NewView).orders
    expect(
        got == (PrePrepare(1, 1, X),),
        "among 7 replicas, n1's certificate for y at 2 has too few signatures, and n6's for x at 1 is valid; "
        f"the new primary proposed {got}, expected only {PrePrepare(1, 1, X)}",
        rule=Requirement("exactly the certificates that self.is_proved accepts count"),
    )


@checks(
    "11.6",
    "a new view starts right after the highest valid stable checkpoint",
    points=2,
    source="Castro and Liskov 1999, section 4.4: min-s",
    look_at="which checkpoint you start from, and whether it is valid",
)
def leaves_out_the_past(program):
    for what, past, wanted in (
        ("checkpoint 10 is stable", stable(10), {11: Z}),
        ("y's ViewChange reports checkpoint 10 with only two signatures",
         stable(10, "n1", "n2"), {1: X, **dict.fromkeys(range(2, 11), NOTHING), 5: Y, 11: Z}),
    ):
        calls = [("n1", change("n1", proof(X), view=5)), ("n3", change("n3", proof(Y, 5), view=5, past=past)), ("n4", change("n4", proof(Z, 11), view=5))]
        got = first_orders(program, calls)
        expect_orders(got, wanted, f"x was prepared at 1, y at 5 and z at 11, and {what}", has_checkpoint=True)
    for what, told, wanted in (
        ("checkpoints 0, 10 and 20 are valid, and x was prepared at 20 and z at 22",
         ((BEGINNING, ()), (stable(10), (proof(X, 20), proof(Z, 22))), (stable(20), ())), {21: NOTHING, 22: Z}),
        ("checkpoint 10 is valid, checkpoint 20 is not, and z was prepared at 11",
         ((BEGINNING, ()), (stable(10), (proof(Z, 11),)), (stable(20, "n1", "n2"), ())), {11: Z}),
        ("checkpoint 10 is valid, and x was prepared at 9 and y at 10",
         ((BEGINNING, (proof(X, 9), proof(Y, 10))), (stable(10), ()), (BEGINNING, ())), {}),
        ("checkpoint 10 is valid but comes with an invalid certificate at 12, and z was prepared at 11",
         ((BEGINNING, (proof(X), proof(Z, 11))), (stable(10), (proof(Y, 12, broken=True),)), (BEGINNING, ())), {11: Z}),
    ):
        for senders in permutations(("n1", "n3", "n4")):
            calls = [(by, change(by, *proofs, view=5, past=past)) for by, (past, proofs) in zip(senders, told, strict=True)]
            got = first_orders(program, calls)
            expect_orders(got, wanted, what, has_checkpoint=True)


@checks(
    "11.6",
    "the new pre-prepares depend only on the given ViewChanges",
    points=2,
    look_at="any attribute of self that orders_for reads or writes",
)
def counts_these_calls(program):
    node = replica(program)
    for view, proofs, wanted in ((1, (proof(X),), (PrePrepare(1, 1, X),)), (5, (), ())):
        for by in ("n1", "n3", "n4"):
            node.deliver(by, change(by, *proofs, view=view))
        got = node.sent_to("n1", NewView).orders
        expect_equal(
            got,
            wanted,
            f"the three ViewChanges for view {view} have "
            f"{'a certificate for x' if proofs else 'no certificates'}; n2 did not propose as expected",
        )
    node = replica(program, "Veteran")
    for by in ("n1", "n3", "n4"):
        node.deliver(by, change(by, proof(X), view=5))
    got = node.sent_to("n1", NewView).orders
    expect_equal(
        got,
        (PrePrepare(5, 1, X),),
        "the three ViewChanges for view 5 have checkpoint 0 and x at sequence number 1; n2 has "
        "checkpoint 10 and a certificate for 11, but sent no ViewChange; it did not propose as expected",
    )
    node = replica(program)
    order(node)
    for voter in ("n3", "n4"):
        node.deliver(voter, prepare(voter, X))
        commit(node, voter)
    for by in ("n1", "n3", "n4"):
        node.deliver(by, change(by, proof(X)))
    got = node.sent_to("n1", NewView).orders
    expect_equal(
        got,
        (PrePrepare(1, 1, X),),
        "n2 has executed x at sequence number 1, but the others may not have; its proposals in view 1 are wrong",
    )
    starts_its_own_view(program)


# -- 11.7 Why believe it? ------------------------------------------------------------------------------


def expect_verdict(node, new_view, is_right, what):
    """Deliver a NewView from its primary, and expect the replica to enter that view only if `is_right`."""
    count = sum(name.startswith("n") for name in node.system)
    node.deliver(primary_of(new_view.view, count), new_view)
    seen = node.observe()
    began = seen["view"] == new_view.view and seen["is_active"]
    expect(
        began == is_right,
        f"{node.id} {'accepted' if began else 'rejected'} a NewView for view {new_view.view} that {what}",
        rule=ACCEPTS_VALID if is_right else REJECTS_INVALID,
    )


def altered_changes():
    """Yield (description, changes, orders, is valid) for NewViews of view 5 with unusual ViewChanges."""
    valid = tuple((by, change(by, view=5)) for by in ("n3", "n1", "n2"))
    yield "is valid and has nothing to propose", valid, (), True
    yield "has no ViewChanges", (), (), False
    yield "has no certificates but proposes x", valid, (PrePrepare(5, 1, X),), False
    for what, bad in (
        ("one for view 1", ("n4", change("n4"))),
        ("one for view 9", ("n4", change("n4", view=9))),
        ("one whose certificate was removed after signing",
         ("n4", ViewChange(5, BEGINNING, (), change("n4", proof(X), view=5).seal))),
        ("a second one from n1 that n2 has signed", ("n1", change("n2", view=5))),
    ):
        for place in (0, 1, 3):
            changes = (*valid[:place], bad, *valid[place:])
            yield f"has three valid ViewChanges and, at index {place}, {what}", changes, (), False
    four = (*valid, ("n4", change("n4", proof(X), view=5)))
    yield "proposes x, which only its fourth ViewChange has prepared", four, (PrePrepare(5, 1, X),), True
    yield "omits x, which only its fourth ViewChange has prepared", four, (), False
    ignored = ("n4", change("n4", proof(Y, broken=True), view=5, past=stable(10, "n1", "n2")))
    yield "is valid, and ignores an invalid certificate and checkpoint in a signed ViewChange", (*valid[:2], ignored), (), True


def altered_orders():
    """Yield (description, changes, orders, is valid) for NewViews of view 5 with several pre-prepares."""
    proofs = proof(X, 11), proof(Z, 13)
    changes = (("n1", change("n1", *proofs, view=5)), ("n3", change("n3", view=5, past=stable(10))), ("n4", change("n4", view=5)))
    x, gap, z = PrePrepare(5, 11, X), PrePrepare(5, 12, NOTHING), PrePrepare(5, 13, Z)
    for what, orders in (
        ("does so", (x, gap, z)),
        ("lists them in another order", (x, z, gap)),
        ("omits NOTHING", (x, z)),
        ("omits z", (x, gap)),
        ("repeats z", (x, gap, z, z)),
        ("adds NOTHING at 14", (x, gap, z, PrePrepare(5, 14, NOTHING))),
        ("proposes y at 12", (x, PrePrepare(5, 12, Y), z)),
        ("proposes z at 14", (x, gap, PrePrepare(5, 14, Z))),
        ("proposes z for view 9", (x, gap, PrePrepare(9, 13, Z))),
    ):
        yield f"must propose x, NOTHING and z at 11 to 13, and {what}", changes, orders, orders == (x, gap, z)


def ignores_its_own_state(program):
    """Expect a replica to judge a NewView by its ViewChanges alone, whether it is ahead of them or behind."""
    state = "; n4 itself has executed up to 7, has stable checkpoint 10, and prepared y at 11 in view 0"
    for low, last in ((0, 10), (0, 12), (10, 10), (10, 11), (60, 62)):
        numbers, past = range(low + 1, last + 1), stable(low) if low else BEGINNING
        proofs = [proof(X, number, view=1) for number in numbers]
        changes = tuple((by, change(by, *proofs, view=5, past=past)) for by in ("n1", "n2", "n3"))
        right = tuple(PrePrepare(5, number, X) for number in numbers)
        cases = [("proposes exactly those", right)]
        if right:
            cases += [("omits the first", right[1:]), ("proposes y for the first", (PrePrepare(5, low + 1, Y), *right[1:]))]
        for what, orders in cases:
            expect_verdict(replica(program, "WaryStraggler", "n4"), NewView(5, changes, orders), orders == right,
                           f"has checkpoint {low} and certificates from view 1 for x at {list(numbers)}, and {what}{state}")  # fmt: skip


@checks("11.7", "a NewView is accepted exactly when its ViewChanges justify it", points=4)
def believes_reasons(program):
    calls = {by: change(by, *proofs) for by, proofs in (("n1", ()), ("n2", (proof(X),)), ("n3", ()), ("n4", (proof(X),)))}
    forged = ViewChange(1, BEGINNING, (), Seal("n2", digest((1, BEGINNING, ()))))
    right = (PrePrepare(1, 1, X),)
    for what, changes, orders, is_right in (
        ("is valid and proposes x again", [(by, calls[by]) for by in ("n1", "n2", "n3")], right, True),
        ("is valid and proposes x again", [(by, calls[by]) for by in ("n2", "n3", "n4")], right, True),
        ("has a certificate for x but proposes y",
         [(by, calls[by]) for by in ("n1", "n2", "n3")], (PrePrepare(1, 1, Y),), False),
        ("has a certificate for x but proposes nothing",
         [(by, calls[by]) for by in ("n1", "n2", "n3")], (), False),
        ("has a certificate only for x but also proposes y",
         [(by, calls[by]) for by in ("n1", "n2", "n3")], (*right, PrePrepare(1, 2, Y)), False),
        ("has only two ViewChanges", [(by, calls[by]) for by in ("n1", "n2")], right, False),
        ("has n1's ViewChange, and n2's twice",
         [("n1", calls["n1"]), ("n2", calls["n2"]), ("n2", calls["n2"])], right, False),
        ("has a ViewChange from n4 that is signed by n2",
         [("n1", calls["n1"]), ("n2", calls["n2"]), ("n4", forged)], right, False),
        ("has a ViewChange for view 5",
         [("n1", calls["n1"]), ("n2", calls["n2"]), ("n3", change("n3", view=5))], right, False),
        ("has two different ViewChanges from n2 and one from n4",
         [("n2", change("n2")), ("n2", change("n2", proof(Y, broken=True))), ("n4", change("n4"))], (), False),
        ("has ViewChanges from n1, n2 and the client c1",
         [("n1", calls["n1"]), ("n2", calls["n2"]), ("c1", change("c1"))], right, False),
        ("has three valid ViewChanges and a forged one",
         [*((by, calls[by]) for by in ("n1", "n2", "n3")), ("n4", forged)], right, False),
        ("proposes x in a pre-prepare for view 0",
         [(by, calls[by]) for by in ("n1", "n2", "n3")], (PrePrepare(0, 1, X),), False),
        ("proposes both y and x at sequence number 1",
         [(by, calls[by]) for by in ("n1", "n2", "n3")], (PrePrepare(1, 1, Y), *right), False),
    ):
        node = replica(program, id="n4")
        node.deliver("n2", NewView(1, tuple(changes), orders))
        began = node.observe()["view"] == 1
        expect(
            began == is_right,
            f"n4 {'accepted' if began else 'rejected'} a NewView for view 1 that {what}",
            rule=ACCEPTS_VALID if is_right else REJECTS_INVALID,
        )
        node.deliver("n2", NewView(1, tuple(calls.items()), right))
        expect(
            node.observe()["view"] == 1,
            f"n4 rejected a valid NewView for view 1, after an earlier one that {what}",
            look_at="anything that is_justified remembers between calls, and a NewView with four ViewChanges",
            rule=ACCEPTS_VALID,
        )
    for what, changes, orders, is_right in (*altered_changes(), *altered_orders()):
        expect_verdict(replica(program, id="n4"), NewView(5, changes, orders), is_right, what)
    for count in (5, 6, 7):
        enough = program.call("quorum", count)
        for size in (enough - 1, enough):
            changes = tuple((by, change(by)) for by in names(count)[-size:])
            expect_verdict(replica(program, id="n4", count=count), NewView(1, changes, ()), size == enough,
                           f"has {size} valid ViewChanges, when the quorum size is {enough} of {count}")  # fmt: skip
    node = waiting(program)
    node.fire("patience")
    for view, senders, is_right in ((1, ("n1", "n2"), False), (1, ("n1", "n2", "n4"), True), (3, ("n2", "n4"), False)):
        expect_verdict(node, NewView(view, tuple((by, change(by, view=view)) for by in senders), ()), is_right,
                       f"has ViewChanges from {', '.join(senders)}, after n3 had left view 0 itself")  # fmt: skip
    ignores_its_own_state(program)


# -- Part V: all views -------------------------------------------------------------------------------


def executed_by(id, *others):
    """The goal of a stage: this replica has executed something, and these have not."""
    return lambda views: bool(views[id].get("executed")) and not any(views[other].get("executed") for other in others)


@checks("11.V", "an executed request keeps its sequence number across a view change", points=4, invariants=INVARIANTS)
def survives_the_next_view(program):
    bounds = Bounds(states_max=60_000, within=in_views_to(1))
    ahead = Stage(executed_by("n3", "n2"))
    begun = Stage(lambda views: views["n2"].get("view") == 1 and views["n2"].get("is_active"), only=("n2", "n3", "n4"))
    model_check(program, beside("Talker", "Waiting"), bounds, "an equivocating primary, then a view change",
               stages=[ahead, begun])  # fmt: skip
    roles = {"n1": "Waiting", "n2": "Usurper", "n3": "Waiting", "n4": "Waiting"}
    usurped = System.of(roles, client="Asker", workload={"c1": [], "c2": []})
    model_check(program, usurped, bounds, "a faulty new primary", stages=[Stage(executed_by("n3", "n1"))])
    for system in (beside("Talker", "Waiting"), usurped):
        walks(program, system, count=300, limits=Walk(steps_max=80, timers=6, demotions=3))


@checks("11.V", "a silent or lying primary is replaced", points=3, invariants=INVARIANTS)
def replaces_the_primary(program):
    one_line = linearizable(Book(), "the log is linearizable")
    for behaviour in ("silent", "lying"):
        def play(run, behaviour=behaviour):
            run.run(8_000)
            done = [op for op in run.history if op.outcome == "ok"]
            expect(
                len(done) == len(run.history) >= 8,
                f"the first primary, n1, is {behaviour}; {len(done)} of {len(run.history)} writes "
                "completed within 8 s",
                rule=PROGRESS,
            )

        system = System.of(4, "Replica", client="Asker", workload=lines(each=4))
        scenarios(Byzantine(program, {"n1": behaviour}), system, play, runs=4, link=Link(delay_ms=(1, 15)), judge=one_line)


@checks(
    "11.V",
    "writes complete even if the network is slower than the initial timeout",
    points=2,
    invariants=INVARIANTS,
)
def outlasts_slow_links(program):
    def play(run):
        draw = seeded_random(run.seed)
        run.network.set_link(delay_ms=(250, 400 + draw.randint(0, 100)))
        run.run(20_000)
        done = [op for op in run.history if op.outcome == "ok"]
        expect(len(done) == len(run.history) >= 2,
               f"messages take up to 500 ms and the initial timeout is {PATIENCE_MS} ms; {len(done)} of "
               f"{len(run.history)} writes completed within 20 s")  # fmt: skip

    scenarios(program, System.of(4, "Replica", client="Asker", workload=lines(each=1)), play, runs=3)


