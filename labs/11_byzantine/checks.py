"""Lab 11a, public checks.  The grader reruns them with other seeds, and adds hidden checks.

Section numbers refer to Castro and Liskov, "Practical Byzantine Fault Tolerance" (1999).
"""

from __future__ import annotations

from random import Random

from checks_adversary import Byzantine
from given import (
    CHECKPOINT,
    NOTHING,
    WINDOW,
    Certificate,
    Commit,
    NewView,
    Prepare,
    PrePrepare,
    Reply,
    Seal,
    asked,
    digest,
    faulty,
)

from labkit import (
    Bounds,
    CheckViolation,
    Link,
    Model,
    Requirement,
    System,
    Walk,
    checks,
    expect,
    expect_equal,
    linearizable,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import counted, monitored

X, Y = asked("c1", 1, "x"), asked("c2", 1, "y")
SIZES = (*range(4, 26), 59, 100, 3, 2, 1)

ACCEPTS = Requirement(
    "a backup accepts every pre-prepare that meets the three conditions, and records its request",
    look_at="each condition under which you ignore a pre-prepare, and what you store in self.orders",
)
SENDS_PREPARE = Requirement(
    "a backup that accepts a pre-prepare sends every peer exactly one Prepare",
    look_at="the recipients of the Prepare, and the conditions under which you send it",
)
PREPARE_FIELDS = Requirement(
    "a Prepare has the view, the sequence number, the request's digest and a signature on these",
)
OWN_PREPARE = Requirement("a backup counts its own Prepare, after it has recorded the request")
SENDS_COMMIT = Requirement(
    "when a request becomes prepared, every peer gets exactly one matching Commit",
    look_at="the recipients and the fields of the Commit, and what keeps you from sending it again",
)
CERTIFIES = Requirement("the certificate of a prepared request is kept in self.prepared")
COMMITS_IN_TIME = Requirement(
    "in any order of messages, a replica sends its Commit exactly when it is prepared in this view",
)
EXECUTES_IN_TIME = Requirement(
    "a request is executed exactly when it is prepared and committed in this view, and all earlier ones are done",
)
RESULT = Requirement(
    "the client accepts the result that the matching replies contain",
    look_at="the argument of self.believe",
)
PROGRESS = Requirement("every write completes despite one faulty replica")
INVARIANTS = {
    "there is one log entry": Requirement("all correct replicas execute the same request at each log position"),
    "the log is linearizable": Requirement("the log is linearizable"),
}


# -- 11.1 How many ----------------------------------------------------------------------------------


@checks(
    "11.1",
    "any two quorums share a correct replica",
    points=2,
    look_at="the smallest possible intersection of two quorums",
)
def quorums_meet(program):
    for replicas in SIZES:
        size, liars = program.call("quorum", replicas), faulty(replicas)
        expect(
            isinstance(size, int),
            f"quorum({replicas}) returned {size!r}, expected an int",
            look_at="which division operator you use" if isinstance(size, float) else "",
            rule=Requirement("quorum returns an int"),
        )
        common = 2 * size - replicas
        shared = "no replica in common"
        if common > 0:
            shared = f"only {counted(common, 'replica')} in common, which may be faulty"
        expect(common > liars,
               f"with n = {replicas} and f = {liars}, two quorums of {size} may have {shared}")  # fmt: skip


@checks(
    "11.1",
    "the correct replicas alone can form a quorum",
    points=1,
    look_at="the faulty replicas, which may never respond",
)
def quorums_exist(program):
    for replicas in SIZES:
        size, liars = program.call("quorum", replicas), faulty(replicas)
        expect(size <= replicas - liars,
               f"with n = {replicas} and f = {liars}, a quorum of {size} cannot form if the faulty "
               "replicas stay silent")  # fmt: skip


# -- 11.2 An order ---------------------------------------------------------------------------------


def names(count=4):
    return tuple(f"n{number}" for number in range(1, count + 1))


def primary_of(view, count=4):
    """Return the primary of `view` among `count` replicas."""
    return sorted(names(count))[view % count]


def replica(program, role="Replica", id="n2", count=4):
    """One replica of so many, and two clients."""
    return node_harness(program, role, id, peers=tuple(name for name in names(count) if name != id), clients=("c1", "c2"))


def prepare(by, request, view=0, number=1):
    """The Prepare of this replica."""
    said = view, number, digest(request)
    return Prepare(*said, Seal(by, digest(said)))


def ordered(node):
    """What the replica has taken as ordered, by number."""
    return dict(node.observe()["orders"])


def expect_prepare(sent, wanted, story):
    """Expect the list of Prepares `sent` to consist of `wanted`."""
    expect(len(sent) == 1, f"{story} {sent or 'no Prepare'}, expected {wanted}", rule=SENDS_PREPARE)
    only_seal = (sent[0].view, sent[0].number, sent[0].digest) == (wanted.view, wanted.number, wanted.digest)
    expect_equal(
        sent[0],
        wanted,
        f"{story} a wrong Prepare",
        "the arguments of self.seal" if only_seal else "",
        rule=PREPARE_FIELDS,
    )


@checks("11.2", "a backup accepts the primary's pre-prepare and broadcasts a Prepare", points=2)
def takes_orders(program):
    node = replica(program, "Listener")
    for number, request in ((1, X), (3, Y), (2, asked("c1", 2, "z"))):
        node.deliver("n1", PrePrepare(0, number, request))
        expect(
            ordered(node).get(number) == request,
            f"the primary n1 pre-prepared {request} at sequence number {number}, but n2's self.orders "
            f"is {ordered(node)}, expected that request under {number}",
            rule=ACCEPTS,
        )
        for peer in ("n1", "n3", "n4"):
            sent = [vote for vote in node.all_sent_to(peer, Prepare) if vote.number == number]
            wanted = prepare("n2", request, number=number)
            expect_prepare(sent, wanted, f"n2 accepted the pre-prepare for sequence number {number} and sent {peer}")
        expect(
            ("n2", wanted) in node.observe()["noted"],
            f"n2 sent a Prepare for sequence number {number} but did not count its own vote",
            look_at="whether you call self.on_vote, and with which arguments",
            rule=OWN_PREPARE,
        )
    expect(
        not node.observe()["premature"],
        "n2 counted its own Prepare before it recorded the request in self.orders; if all other votes "
        "arrived early, the request would never be prepared",
        look_at="when you call self.on_vote",
        rule=OWN_PREPARE,
    )
    node = replica(program, "Listener", count=7)
    node.deliver("n1", PrePrepare(0, 1, NOTHING))
    wanted = prepare("n2", NOTHING)
    story = "the primary of 7 replicas pre-prepared the null request NOTHING"
    expect(ordered(node) or node.sent, f"{story}, but n2 ignored it", rule=ACCEPTS)
    for peer in sorted(set(names(7)) - {"n2"}):
        sent = node.all_sent_to(peer, Prepare)
        expect_prepare(sent, wanted, f"{story}; n2 sent {peer}")


@checks(
    "11.2",
    "a backup accepts pre-prepares only for its current view, and only from that view's primary",
    points=2,
    look_at="how you test the sender and the view of the pre-prepare",
)
def knows_the_primary(program):
    for source, view in (("n3", 0), ("n2", 1), ("n1", 1), ("n1", 4)):
        node = replica(program, "Listener", "n4")
        node.deliver(source, PrePrepare(view, 1, X))
        expect(not ordered(node) and not node.sent,
               f"n4 is in view 0, whose primary is n1, but it accepted a pre-prepare from {source} for "
               f"view {view}")  # fmt: skip
    node = replica(program, "Listener", "n4")
    node.deliver("n2", NewView(1, (), ()))
    node.deliver("n1", PrePrepare(0, 1, X))
    expect(not ordered(node) and not node.all_sent_to("n3", Prepare),
           "n4 is in view 1, but it accepted a late pre-prepare from n1 for view 0",
           look_at="self.view, which also determines the primary")  # fmt: skip
    for count, view in ((4, 5), (7, 5), (10, 1)):
        node, primary = replica(program, "Listener", "n4", count), primary_of(view, count)
        node.deliver(primary, NewView(view, (), ()))
        for source, said in (("n1", view), ("n3", view), (primary, view - count), (primary, view + count)):
            if said >= 0:
                node.deliver(source, PrePrepare(said, 1, Y))
                expect(not ordered(node) and not node.sent,
                       f"n4 is in view {view} of {count} replicas, whose primary is {primary}, but it accepted a "
                       f"pre-prepare from {source} for view {said}")  # fmt: skip
        node.deliver(primary, PrePrepare(view, 1, X))
        expect(
            ordered(node) == {1: X},
            f"n4 is in view {view} of {count} replicas and has ignored invalid pre-prepares for sequence "
            f"number 1; then the primary {primary} pre-prepared x there, but self.orders is {ordered(node)}",
            look_at="how you determine the primary, and any state that an ignored pre-prepare leaves behind",
            rule=ACCEPTS,
        )


@checks(
    "11.2",
    "a backup accepts the first pre-prepare for a sequence number, and no other",
    points=3,
    look_at="how you tell that a sequence number is already taken",
)
def no_second_thoughts(program):
    node = replica(program, "Listener")
    node.deliver("n1", PrePrepare(0, 1, X))
    before = len(node.sent)
    node.deliver("n1", PrePrepare(0, 1, Y))
    expect(ordered(node) == {1: X},
           "n1 pre-prepared x and then y at sequence number 1; n2 should keep x, but its self.orders is "
           f"{ordered(node)}")  # fmt: skip
    expect(not [vote for _, vote in node.sent[before:] if vote.digest == digest(Y)],
           "n2 sent Prepares for both x and y at sequence number 1")  # fmt: skip
    for number, request in ((2, NOTHING), (3, Y), (1, Y), (2, X), (1, asked("c1", 1, "z")), (3, NOTHING)):
        wanted, before = {number: request} | ordered(node), len(node.sent)
        node.deliver("n1", PrePrepare(0, number, request))
        voted = {vote.digest for _, vote in node.sent[before:]}
        expect(
            ordered(node) == wanted and voted <= {digest(wanted[number])},
            f"n1 pre-prepared {request} at sequence number {number}; n2 should keep and vote for only the "
            f"first request there, {wanted[number]}; it sent Prepares for {sorted(voted)}, and self.orders "
            f"is {ordered(node)}",
            rule=None if number in ordered(node) else ACCEPTS,
        )


@checks(
    "11.2",
    "a new view may reuse the sequence numbers of earlier views",
    points=2,
    look_at="anything from an earlier view that your conditions read",
)
def forgets_the_last_view(program):
    node = replica(program, "Listener", "n4")
    node.deliver("n1", PrePrepare(0, 1, Y))
    node.deliver("n2", NewView(1, (), ()))
    node.deliver("n2", PrePrepare(1, 1, X))
    votes, wanted = node.all_sent_to("n3", Prepare)[1:], prepare("n4", X, view=1)
    expect_equal(
        votes,
        [wanted],
        "y had sequence number 1 in view 0, and the primary of view 1 pre-prepared x there; "
        "the list of n4's Prepares is wrong",
    )
    node = replica(program, "Veteran", "n4")
    node.deliver("n2", PrePrepare(1, 11, X))
    for number, is_taken in ((10, False), (51, False), (50, True)):
        node.deliver("n2", PrePrepare(1, number, asked("c1", number, "z")))
        expect(
            (number in ordered(node)) == is_taken,
            "n4 has executed 13 requests and its stable checkpoint is 10, so it should accept sequence "
            f"numbers 11 to {10 + WINDOW}; it {'rejected' if is_taken else 'accepted'} {number}",
            rule=has_a_horizon,
        )
    node.deliver("n2", PrePrepare(1, 12, X))
    expect(
        ordered(node).get(12) == X,
        "n4's stable checkpoint is 10, and it has executed up to 13. The primary of view 1 pre-prepared x "
        f"at both 11 and 12, but n4 accepted only the sequence numbers {sorted(ordered(node))}",
        rule=ACCEPTS,
    )
    expect(ordered(node).get(11) == X,
           "n4 prepared y at sequence number 11 in view 0; in view 1 it should accept x there, but its "
           f"self.orders is {ordered(node)}")  # fmt: skip
    node = replica(program, "Veteran", "n4")
    node.deliver("n2", PrePrepare(1, 11, Y))
    expect(
        node.all_sent_to("n3", Prepare),
        "n4 has already executed y, and sent no Prepare when view 1 proposed y again; replicas that "
        "have not executed y need that vote",
        rule=Requirement("a backup votes again for a request that it has already executed"),
    )
    node = replica(program, "Listener", "n4")
    node.deliver("n2", NewView(1, (), (PrePrepare(1, CHECKPOINT + 1, X),)))
    for number, is_taken in ((WINDOW + 1, False), (WINDOW, True)):
        node.deliver("n2", PrePrepare(1, number, Y))
        expect(
            (number in ordered(node)) == is_taken,
            f"view 1 starts at sequence number {CHECKPOINT + 1}, but n4's stable checkpoint is 0, so it "
            f"should accept 1 to {WINDOW}; it {'rejected' if is_taken else 'accepted'} {number}",
            rule=has_a_horizon,
        )


def follows_the_window(program, role, count):
    """Deliver valid and invalid pre-prepares over three views, and compare the replica with a model."""
    node, draw = replica(program, role, "n4", count), Random(count)
    seen = node.observe()
    view, low, wanted = seen["view"], seen["stable"].number, {}
    for later in (None, 2, count + 1):
        if later:
            view, wanted = later, {low + 1: X}
            node.deliver(primary_of(view, count), NewView(view, (), (PrePrepare(view, low + 1, X),)))
        primary = primary_of(view, count)
        offers = [(primary, view, low + step) for step in (-3, -1, 0, 1, 2, 3, WINDOW - 1, WINDOW, WINDOW + 1)] * 2
        offers += [(primary, view + count, low + 2), (primary_of(view + 1, count), view, low + 3)]
        for source, said, number in draw.sample(offers, len(offers)):
            request, before = draw.choice((X, Y, NOTHING)), len(node.sent)
            is_valid = (source, said) == (primary, view) and low < number <= low + WINDOW
            is_new = is_valid and number not in wanted
            story = (f"n4 is in view {view}, whose primary is {primary}; its stable checkpoint is {low}, and it should have "
                     f"accepted sequence numbers {sorted(wanted)}; {source} sent {PrePrepare(said, number, request)}")  # fmt: skip
            if is_new:
                wanted[number] = request
            node.deliver(source, PrePrepare(said, number, request))
            got, sent = ordered(node), [vote for to, vote in node.sent[before:] if to == "n1"]
            if (source, said) != (primary, view):
                rule = knows_the_primary
            elif not is_valid:
                rule = has_a_horizon
            else:
                rule = ACCEPTS if is_new else no_second_thoughts
            expect_equal(got, wanted, f"{story}; self.orders is wrong", rule=rule)
            own = [prepare("n4", wanted[number], view, number)] if is_valid else []
            if is_new:
                expect_prepare(sent, own[0], f"{story}; n4 sent")
            else:  # repeating the first Prepare is harmless
                expect(sent in ([], own), f"{story}; n4 sent {sent}, expected no new Prepare", rule=rule)


@checks(
    "11.2",
    "a backup accepts exactly the WINDOW sequence numbers after its stable checkpoint",
    points=1,
    look_at="where your window starts and ends",
)
def has_a_horizon(program):
    for number, is_taken in ((0, False), (-3, False), (1, True), (WINDOW, True), (WINDOW + 1, False), (10**9, False)):
        node = replica(program, "Listener")
        node.deliver("n1", PrePrepare(0, number, X))
        got = number in ordered(node)
        expect(got == is_taken,
               f"the stable checkpoint is 0, so n2 should accept sequence numbers 1 to {WINDOW}; it "
               f"{'accepted' if got else 'rejected'} {number}")  # fmt: skip
        expect(is_taken or not node.sent, f"sequence number {number} is outside the window, but n2 sent {node.sent}")
    for role, count in (("Listener", 5), ("Veteran", 4), ("Straggler", 7)):
        follows_the_window(program, role, count)


# -- 11.3 Votes ------------------------------------------------------------------------------------


def committed(node, number=1):
    """Has it said Commit to this number?"""
    return bool([vote for vote in node.all_sent_to("n1", Commit) if vote.number == number])


def book(node):
    """What has been executed, in order."""
    return [request.text for request in node.observe()["book"]]


def order(node, request=X, number=1):
    node.deliver("n1", PrePrepare(0, number, request))


def commit(node, source, request=X, number=1, view=0):
    node.deliver(source, Commit(view, number, digest(request)))


def with_pre_prepare(program, count, id, view):
    """Return a replica, primary or backup, that has x at sequence number 1 in `view`."""
    node, primary = replica(program, "Trusting", id, count), primary_of(view, count)
    if view:
        node.deliver(primary, NewView(view, (), ()))
    if id == primary:
        node.deliver("c1", X)
    else:
        node.deliver(primary, PrePrepare(view, 1, X))
    return node


def prepares_at_the_quorum(program, count, id, view, primary_votes):
    """Deliver Prepares one by one, and expect the Commits and the certificate exactly at the quorum."""
    node, primary = with_pre_prepare(program, count, id, view), primary_of(view, count)
    enough, agreed = program.call("quorum", count), {id, primary}
    peers = [name for name in names(count) if name != id]
    for voter in [primary] * (primary_votes and id != primary) + [name for name in peers if name != primary]:
        node.deliver(voter, prepare(voter, X, view))
        agreed.add(voter)
        wanted = [Commit(view, 1, digest(X))] * (len(agreed) >= enough)
        is_prepared = 1 in dict(node.observe()["prepared"])
        for peer in peers:
            sent = node.all_sent_to(peer, Commit)
            expect_equal(
                sent,
                wanted,
                f"the quorum size is {enough} of {count}, and the primary of view {view} is {primary}; "
                f"{', '.join(sorted(agreed))} agree on x; the list of Commits from {id} to {peer} is wrong",
                rule=SENDS_COMMIT if wanted and (sent or is_prepared) else None,
            )
    got = dict(node.observe()["prepared"]).get(1)
    is_for_x = isinstance(got, Certificate) and (got.view, got.number, got.request) == (view, 1, X)
    expect(
        is_for_x and len({seal.by for seal in got.seals} - {primary}) >= enough - 1,
        f"{id} has received a quorum of votes for x in view {view}; self.prepared[1] is {got}, expected a Certificate with the "
        f"signatures of {counted(enough - 1, 'backup')}",
        look_at="what you store in self.prepared, and how often you call self.certificate",
        rule=CERTIFIES,
    )


@checks(
    "11.3",
    "preparing takes a quorum of distinct replicas; the pre-prepare is the primary's vote",
    points=3,
    look_at="how you record a vote in self.votes, which replicas you count, and how often",
)
def prepares_by_quorum(program):
    for count in (4, 7):
        for primary_votes in (True, False):
            enough, others = program.call("quorum", count), [name for name in names(count) if name not in ("n1", "n2")]
            node = replica(program, count=count)
            order(node)
            for voter in others[: enough - 3]:
                for _ in range(3):
                    node.deliver(voter, prepare(voter, X))
            if primary_votes:
                node.deliver("n1", prepare("n1", X))
            said = "and also sent a Prepare" if primary_votes else "and sent no Prepare"
            told = f"the quorum size is {enough} of {count}; the primary n1 pre-prepared x {said}"
            expect(not committed(node),
                   f"{told}; n2 sent a Commit although only {enough - 1} distinct replicas had voted"
                   f"{', some of them repeatedly' if enough > 3 else ''}")  # fmt: skip
            node.deliver(others[-1], prepare(others[-1], X))
            expect(
                committed(node),
                f"{told}; {enough} replicas, including the primary, have voted for x, but n2 has not "
                "sent a Commit",
                rule=SENDS_COMMIT if node.observe()["prepared"] else None,
            )
            commit(node, others[-1])
            said = len(node.all_sent_to("n1", Commit))
            expect(
                said == 1,
                f"n2 prepared x and then received a Commit from {others[-1]}; it has sent n1 "
                f"{counted(said, 'Commit')}, expected 1",
                rule=SENDS_COMMIT,
            )
    for count, id, view in ((4, "n1", 0), (4, "n4", 1), (5, "n2", 0), (6, "n3", 1), (7, "n1", 0)):
        for primary_votes in (False, True):
            prepares_at_the_quorum(program, count, id, view, primary_votes)


@checks(
    "11.3",
    "a request is executed exactly when it is prepared, a quorum has committed it, and all earlier ones are done",
    points=3,
)
def executes_in_order(program):
    node, second = replica(program), asked("c2", 1, "second")
    for request, number in ((second, 2), (X, 1)):
        order(node, request, number)
        for voter in ("n3", "n4"):
            node.deliver(voter, prepare(voter, request, number=number))
        commit(node, "n3", request, number)
        commit(node, "n3", request, number)
        expect(
            not book(node),
            f"only n2 and n3 have sent Commits for sequence number {number}, which is not a quorum of "
            f"four replicas, but n2's log is {book(node)}",
            look_at="how many distinct replicas' Commits you require",
        )
    commit(node, "n4", second, 2)
    expect(
        not book(node),
        f"sequence number 2 has a quorum of Commits and must wait for 1, but n2's log is {book(node)}",
        look_at="the sequence number whose Commits you count",
    )
    commit(node, "n1")
    expect(
        book(node) == ["x", "second"],
        f"sequence numbers 1 and 2 should both be committed, but n2's log is {book(node)}",
        look_at="whether your own Commit counts, and whether one vote can release several requests",
    )
    commit(node, "n4")
    expect(book(node) == ["x", "second"], f"a late Commit changed n2's log to {book(node)}")
    expect(
        node.all_sent_to("c1", Reply)[:1] == [Reply(1, 1)],
        f"x is log entry 1, but its client was sent {node.all_sent_to('c1', Reply)}",
        rule=Requirement("the client of an executed request gets its log position", "whether you call self.execute"),
    )
    third = asked("c2", 2, "third")
    order(node, third, 3)
    for voter in ("n1", "n3", "n4"):
        commit(node, voter, third, 3)
    expect(
        book(node) == ["x", "second"],
        "n2 has three Commits for sequence number 3 but too few Prepares, so it should have "
        f"executed only 1 and 2; its log is {book(node)}",
        look_at="whether you call self.is_prepared before you execute, and for which sequence number",
    )
    node.deliver("n3", prepare("n3", third, number=3))
    node.deliver("n4", prepare("n4", third, number=3))
    expect(
        book(node) == ["x", "second", "third"],
        "n2 has received a quorum of Commits for sequence number 3, and now of Prepares too, but its log is "
        f"{book(node)}",
        look_at="which votes can lead to an execution, and whether you keep Commits that arrive early",
    )
    for count, id, view in ((4, "n1", 0), (5, "n2", 0), (6, "n3", 1), (7, "n4", 1)):
        executes_at_the_quorum(program, count, id, view)
    node, requests = replica(program), {1: X, 2: NOTHING, 3: second, 4: third, 6: Y}
    for number in (4, 2, 6, 3, 1):
        order(node, requests[number], number)
        for voter in ("n3", "n4"):
            commit(node, voter, requests[number], number)
        node.deliver("n3", prepare("n3", requests[number], number=number))
    seen = node.observe()
    expect(seen["done"] == 4,
           "sequence numbers 4, 2, 6, 3 and 1 were committed in that order, and 2 holds the null request; "
           f"self.done is {seen['done']}, expected 4")  # fmt: skip
    kept = sorted(dict(seen["prepared"]))
    expect(
        kept == sorted(requests),
        f"n2 should have prepared sequence numbers {sorted(requests)}, and executed 1 to 4; self.prepared has {kept}, but "
        "a view change needs all of these certificates",
        rule=CERTIFIES,
    )


def shuffled_views(draw, count, views, requests):
    """Return what n4 receives in these views, as (sender, message): some are lost, duplicated, early or late."""
    timed = []
    for turn, view in enumerate(views):
        primary = primary_of(view, count)
        orders = tuple(PrePrepare(view, number, request) for number, request in requests.items())
        if view:
            timed.append((turn, primary, NewView(view, (), orders[:1])))
        timed += [(turn + draw.random() / 2, primary, one) for one in orders]
        for number, request in requests.items():
            for voter in sorted(set(names(count)) - {"n4"}):
                for voted in draw.choice(((), (Y, request), (request, request), *[(request,)] * 5)):
                    for vote in (prepare(voter, voted, view, number), Commit(view, number, digest(voted))):
                        when = draw.uniform(-1, turn + 1) if draw.random() < 0.4 else turn + draw.uniform(0, 1.1)
                        timed.append((when, voter, vote))
    return [event[1:] for event in sorted(timed, key=lambda event: event[0])]


def counts_in_any_order(program, count, seed):
    """Run three views in a shuffled order, and compare n4's Commits and progress with a model."""
    node, enough = replica(program, "Trusting", "n4", count), program.call("quorum", count)
    requests = {1: X, 2: NOTHING, 3: asked("c1", 2, "z")}
    view, accepted, voters, commits = 0, set(), {}, []
    for source, message in shuffled_views(Random(seed), count, (0, 2, count + 1), requests):
        node.deliver(source, message)
        if isinstance(message, NewView):
            view, accepted = message.view, {1}
        elif isinstance(message, PrePrepare):
            accepted.add(message.number)
        elif message.digest == digest(requests[message.number]):
            voters.setdefault((type(message), message.view, message.number), set()).add(source)
        done, tally = 0, {}
        for number in sorted(accepted):
            agreed = len(voters.get((Prepare, view, number), set()) | {"n4", primary_of(view, count)})
            confirmed = len(voters.get((Commit, view, number), ())) + (agreed >= enough)
            tally[number] = agreed, confirmed
            if agreed >= enough and (view, number) not in commits:
                commits.append((view, number))
            done += number == done + 1 and min(agreed, confirmed) >= enough
        story = (f"the quorum size is {enough} of {count}; in view {view}, the pre-prepared sequence numbers should have these "
                 f"(prepare, commit) votes, including early ones: {tally}")  # fmt: skip
        sent, got = sorted((vote.view, vote.number) for vote in node.all_sent_to("n1", Commit)), node.observe()["done"]
        expect(
            sent == sorted(commits),
            f"{story}; n4 has sent Commits for the (view, sequence number) pairs {sent}, expected {sorted(commits)}",
            rule=COMMITS_IN_TIME,
        )
        expect(got == done, f"{story}; self.done is {got}, expected {done}", rule=EXECUTES_IN_TIME)


@checks(
    "11.3",
    "only votes with the same view, sequence number and digest count together",
    points=3,
    look_at="which fields of the votes must match",
)
def counts_equal_votes(program):
    for what, request, said in (("for y", Y, {}), ("for sequence number 2", X, {"number": 2}),
                                ("for view 4", X, {"view": 4})):  # fmt: skip
        for voters in (("n4",), ("n3", "n4")):
            for is_early in (False, True):
                node = replica(program)
                if not is_early:
                    order(node)
                for voter in voters:
                    node.deliver(voter, prepare(voter, request, **said))
                if is_early:
                    order(node)
                heard = f"the Prepare{'s' * (len(voters) > 1)} {what} from {' and '.join(voters)}"
                expect(not committed(node),
                       "n1 pre-prepared x at sequence number 1 in view 0; n2 sent a Commit for it after "
                       f"counting {heard}, which arrived {'before' * is_early or 'after'} the pre-prepare")  # fmt: skip
        for is_early in (False, True):
            node = replica(program)
            order(node)
            if not is_early:
                node.deliver("n3", prepare("n3", X))
            commit(node, "n3")
            for voter in ("n1", "n4"):
                commit(node, voter, request, **said)
            if is_early:
                node.deliver("n3", prepare("n3", X))
            expect(not book(node),
                   "only n2 and n3 have sent Commits for x at sequence number 1 in view 0; n2 executed x "
                   f"after receiving the Commits {what} from n1 and n4")  # fmt: skip


def executes_at_the_quorum(program, count, id, view):
    """Prepare x, deliver Commits one by one, and expect x to be executed exactly at the quorum."""
    node, enough = with_pre_prepare(program, count, id, view), program.call("quorum", count)
    peers = [name for name in reversed(names(count)) if name != id]
    for voter in peers:
        node.deliver(voter, prepare(voter, X, view))
    for commits, voter in enumerate(peers, 2):
        commit(node, voter, view=view)
        got, wanted = book(node), ["x"] * (commits >= enough)
        expect(
            got == wanted,
            f"the quorum size is {enough} of {count}; {id} should have prepared x in view {view} and counted {commits} "
            f"Commits, including its own; its log is {got}, expected {wanted}",
            look_at="how many Commits you require, and whose you count",
        )


@checks(
    "11.3",
    "a request must be prepared and committed again in a new view",
    points=3,
    look_at="how you tell that a request is prepared or done, given the state left over from the previous view",
)
def counts_anew(program):
    for is_executed in (False, True):
        node = replica(program, "Trusting", "n4")
        order(node)
        for voter in ("n2", "n3"):
            node.deliver(voter, prepare(voter, X))
            if is_executed:
                commit(node, voter)
        next_view(node, PrePrepare(1, 1, X))
        before = len(node.all_sent_to("n1", Commit))
        if not is_executed:
            for voter in monitored(lambda node=node: not book(node), ("n1", "n2", "n3")):
                commit(node, voter, view=1)
            expect(not book(node),
                   "x was prepared in view 0 and proposed again in view 1; n4 executed it on the Commits "
                   "of view 1, without preparing it in that view")  # fmt: skip
        for voter in ("n1", "n3"):
            node.deliver(voter, prepare(voter, X, view=1))
        again = [vote.view for vote in node.all_sent_to("n1", Commit)[before:]]
        expect(again == [1],
               "x was prepared in view 0 and again in view 1; since the view change, n4 has sent n1 "
               f"Commits for views {again}, expected [1]")  # fmt: skip
        done = node.observe()["done"]
        expect(done == (not is_executed),
               f"x {'was executed in view 0 but is not yet committed' if is_executed else 'is committed'} "
               f"in view 1; self.done is {done}, expected {int(not is_executed)}")  # fmt: skip
        if is_executed:
            for voter in ("n1", "n2"):
                commit(node, voter, view=1)
            done = node.observe()["done"]
            expect(
                done == 1,
                f"x was executed in view 0 and is committed again in view 1; self.done is {done}, "
                "expected 1, or later requests would wait forever",
                look_at="whether you use self.done or the log to find the next sequence number",
            )


def next_view(node, *orders):
    """Its replica n2 begins view 1 with these orders."""
    node.deliver("n2", NewView(1, (), orders))


@checks(
    "11.3",
    "votes that arrive before their pre-prepare or their view still count",
    points=1,
    look_at="each condition under which you drop a vote, or do not act on it",
)
def takes_early_votes(program):
    node = replica(program)
    for voter in monitored(lambda: not committed(node) and not book(node), ("n3", "n4")):
        node.deliver(voter, prepare(voter, X))
        commit(node, voter)
    expect(
        not committed(node) and not book(node),
        "n2 sent a Commit or executed a request without having its pre-prepare",
        rule=Requirement("a replica acts on votes only once it has the pre-prepare"),
    )
    order(node)
    expect(committed(node) and book(node) == ["x"],
           "Prepares and Commits for x from n3 and n4 arrived before the pre-prepare; n2 has now sent "
           f"{'a' if committed(node) else 'no'} Commit and has the log {book(node)}, expected a Commit "
           "and ['x']")  # fmt: skip
    node = replica(program, "Trusting", "n4")
    for voter in ("n1", "n3"):
        node.deliver(voter, prepare(voter, X, view=1))
        commit(node, voter, view=1)
    next_view(node, PrePrepare(1, 1, X))
    commit(node, "n2", view=1)
    expect(
        book(node) == ["x"],
        "n1 and n3 voted for x in view 1 before n4 entered that view; n4 then received the pre-prepare "
        f"and n2's Commit, so it should execute x, but its log is {book(node)}",
        look_at="what happens to votes for a later view",
    )
    node = replica(program)
    for view, number in ((0, WINDOW), (3, 1), (8, WINDOW)):  # votes outside the window may be dropped
        for vote in (prepare("n3", X, view, number), Commit(view, number, digest(X))):
            node.deliver("n3", vote)
            expect(
                "n3" in dict(node.observe()["votes"]).get((type(vote).__name__, view, number, vote.digest), ()),
                f"n2 is in view 0 with stable checkpoint 0, and n3 is ahead of it; n3 sent {vote} and will not "
                "resend it, but it is not in self.votes",
                look_at="which votes you drop, and the key under which you store the others",
            )
    node = replica(program, "CountingStraggler", "n4")
    for view, number in ((1, CHECKPOINT + 1), (1, CHECKPOINT + WINDOW), (2, CHECKPOINT + WINDOW)):
        commit(node, "n3", X, number, view)
        expect(
            "n3" in dict(node.observe()["votes"]).get(("Commit", view, number, digest(X)), ()),
            f"n4's stable checkpoint is {CHECKPOINT}, so its window ends at {CHECKPOINT + WINDOW}; n3 sent "
            f"{Commit(view, number, digest(X))}, but it is not in self.votes",
            look_at="where your window for votes starts and ends",
        )
    for seed, count in enumerate((4, 4, 5, 7)):
        counts_in_any_order(program, count, seed)


# -- 11.4 Whom to believe ----------------------------------------------------------------------------


def asker(program, count=4):
    """A client whose first request is under way."""
    node = node_harness(program, "Asker", "c1", peers=names(count))
    node.operation = node.invoke("write", None, "x")
    return node


def expect_outcome(got, wanted, story):
    """Compare an operation's outcome with `wanted`, which is None until f+1 replies match."""
    what = f"{story}; the operation is {got or 'pending'}, expected {wanted or 'pending'}"
    expect(got == wanted, what, rule=RESULT if got and wanted else believes_enough)


def outvotes_the_liars(program, count):
    """Run several requests on one client, with f replicas that lie in various ways, and compare with a model."""
    node, draw, liars = node_harness(program, "Asker", "c1", peers=names(count)), Random(count), faulty(count)
    for number in range(1, 7):
        operation, members, result = node.invoke("write", None, "x"), draw.sample(names(count), count), 10 + number
        false = [line for line in range(result - 3, result + 4) if line != result]
        lies = [(name, Reply(number, line)) for name, line in zip(members[:liars], draw.sample(false, liars), strict=True)]
        replies = [(name, Reply(number, result)) for name in members[liars : 2 * liars + 1]]
        replies += [*replies[:2], *((name, Reply(number - 1, result - 1)) for name in members[-liars - 1 :])]
        replies += [(name, Reply(number, line)) for name in members[:liars] for line in false[: number % 3]]
        draw.shuffle(replies)
        seen = []
        for name, reply in lies + replies if number % 2 else replies[:3] + lies + replies[3:]:
            node.deliver(name, reply)
            seen += [(name, reply.line)] * (reply.number == number)
            agreed = {sender for sender, line in seen if line == result}
            got, wanted = node.outcome(operation), ("ok", result) if len(agreed) > liars else None
            expect_outcome(
                got,
                wanted,
                f"with n = {count} and f = {liars}, request {number} had the (replica, result) replies {seen}",
            )


def deliver_reply(node, operation, source, reply):
    """Deliver a reply that may arrive after `operation` has completed, and say so if the handler fails."""
    is_over = node.outcome(operation) is not None
    try:
        node.deliver(source, reply)
    except CheckViolation as broken:
        if not is_over:
            raise
        late = "another reply arrived after the operation had completed, when self.pending was None"
        expect("tried to end" not in broken.what, f"{late}; c1 tried to complete it again")
        raise CheckViolation(f"{late}; {broken.what}") from None


@checks(
    "11.4",
    "replies to other requests, and replies after completion, are ignored",
    points=2,
    look_at="how you test reply.number and self.pending, and what runs before those tests",
)
def believes_the_present(program):
    node = asker(program)
    node.deliver("n1", Reply(1, 5))
    expect_outcome(node.outcome(node.operation), None, "with n = 4 and f = 1, one replica replied with result 5")
    for name in ("n2", "n3"):
        deliver_reply(node, node.operation, name, Reply(1, 5))
    expect_outcome(node.outcome(node.operation), ("ok", 5), "three of four replicas replied with result 5")
    again = node.invoke("write", None, "again")
    for name in monitored(lambda: node.outcome(again) is None, ("n1", "n2", "n3", "n4")):
        node.deliver(name, Reply(1, 5))
    expect(node.outcome(again) is None,
           f"late replies to request 1 made request 2 end as {node.outcome(again)}")  # fmt: skip
    node.deliver("n1", Reply(2, 5))
    expect(node.outcome(again) is None,
           f"only one replica has replied to request 2, but it ended as {node.outcome(again)}")  # fmt: skip
    node.deliver("n4", Reply(2, 8))
    node.deliver("n2", Reply(2, 8))
    got = node.outcome(again)
    expect_outcome(got, ("ok", 8), "with f = 1, n1 replied to request 2 with result 5, and n4 and n2 with result 8")
    for name in ("n2", "n3"):
        deliver_reply(node, again, name, Reply(2, 8))
    expect(
        not node.timers,
        "the request has completed, but the client's retry timer is still set",
        rule=Requirement("a completed request leaves no timer set", "whether you complete it with self.believe"),
    )
    node = asker(program)
    for name in monitored(lambda: node.outcome(node.operation) is None, ("n1", "n2")):
        node.deliver(name, Reply(2, 9))
    got = node.outcome(node.operation)
    expect(got is None, f"replies to request 2 made request 1 end as {got}")
    for name, reply in (("n3", Reply(1, 5)), ("n3", Reply(0, 4)), ("n4", Reply(1, 5))):
        node.deliver(name, reply)
    got = node.outcome(node.operation)
    expect(got == ("ok", 5),
           "n3 and n4 replied to request 1 with result 5, and a reply from n3 to another request arrived in "
           f"between; the outcome is {got}, expected ('ok', 5)")  # fmt: skip


@checks(
    "11.4",
    "a client accepts a result as soon as f+1 distinct replicas have sent it, and no earlier",
    points=3,
    look_at="which replies you count together, how you compute f, and how you compare the two",
)
def believes_enough(program):
    for count in (4, 6, 7, 9, 10, 5, 3, 1):
        node, liars = asker(program, count), faulty(count)
        for name in names(count)[:liars]:
            node.deliver(name, Reply(1, 9))
            node.deliver(name, Reply(1, 9))
        for name in names(count)[liars : 2 * liars]:
            node.deliver(name, Reply(1, 5))
        got = node.outcome(node.operation)
        expect_outcome(
            got,
            None,
            f"with n = {count} and f = {liars}, the results 9 and 5 each came from {counted(liars, 'replica')}",
        )
        node.deliver(names(count)[2 * liars], Reply(1, 5))
        got = node.outcome(node.operation)
        expect_outcome(
            got,
            ("ok", 5),
            f"with n = {count} and f = {liars}, the result 5 came from {counted(liars + 1, 'replica')}",
        )
    for count, results in ((4, (5, 9, 5)), (4, (5, 2, 5)), (7, (5, 9, 5, 2, 5)), (7, (9, 5, 9, 5, 5))):
        node = asker(program, count)
        for replies, (name, line) in enumerate(zip(reversed(names(count)), results, strict=False), 1):
            node.deliver(name, Reply(1, line))
            got, wanted = node.outcome(node.operation), ("ok", 5) if replies == len(results) else None
            expect_outcome(
                got,
                wanted,
                f"with n = {count} and f = {faulty(count)}, distinct replicas replied {results[:replies]}",
            )
    for count in (4, 8, 13):
        outvotes_the_liars(program, count)


# -- Part N: one view ------------------------------------------------------------------------------


class Book(Model):
    """Each write is told the line that it stands on."""

    def apply(self, state, f, value):
        line = (state or 0) + 1
        return line, line


def lines(clients=2, each=5):
    """What the clients write."""
    return {f"c{client}": [("write", None, f"{client}.{turn}") for turn in range(each)] for client in range(1, clients + 1)}


def beside(traitor, honest="Replica"):
    """Four replicas, the first of which is a traitor, and clients that only listen."""
    return System.of({"n1": traitor, **dict.fromkeys(("n2", "n3", "n4"), honest)}, client="Asker", workload={"c1": [], "c2": []})


def in_views_to(last):
    """The bound of a search: nobody goes beyond this view."""
    return lambda _, seen: seen.get("view", 0) <= last


@checks("11.N", "an equivocating primary cannot make the logs diverge", points=4, invariants=INVARIANTS)
def one_order_wins(program):
    whole = Bounds(states_max=60_000, within=in_views_to(0))
    model_check(program, beside("Talker"), whole, "a primary that sends x to two backups and y to the third")
    walks(program, beside("Talker"), count=200, limits=Walk(steps_max=60, duplicates=True))


@checks("11.N", "clients get correct results despite one Byzantine backup", points=3, invariants=INVARIANTS)
def endures_a_liar(program):
    one_line = linearizable(Book(), "the log is linearizable")
    for behaviour in ("lying", "equivocating", "silent"):
        def play(run, behaviour=behaviour):
            run.run(4_000)
            done = [op for op in run.history if op.outcome == "ok"]
            expect(
                len(done) == len(run.history),
                f"n3 is {behaviour}, and only {len(done)} of {len(run.history)} writes completed within "
                "4 s",
                rule=PROGRESS,
            )

        system = System.of(4, "Replica", client="Asker", workload=lines())
        scenarios(Byzantine(program, {"n3": behaviour}), system, play, runs=4, link=Link(delay_ms=(1, 15)), judge=one_line)


@checks("11.N", "all correct replicas end up with the same log", points=2, invariants=INVARIANTS)
def same_book(program):
    def play(run):
        draw = seeded_random(run.seed)
        for node in names():
            run.network.set_link("c1", node, delay_ms=(draw.randint(1, 40),) * 2)
        run.run(2_500)
        books = {run.observe(name)["book"] for name in names()}
        expect(len(books) == 1, f"no replica is faulty, but after 2.5 s the logs differ: {books}")

    scenarios(program, System.of(4, "Replica", client="Asker", workload=lines()), play, runs=4, link=Link(delay_ms=(1, 20)))
