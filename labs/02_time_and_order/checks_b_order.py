"""Lab 02b, public checks: causal broadcast, total-order broadcast and the snapshot."""

from __future__ import annotations

from contextlib import suppress
from itertools import permutations
from random import Random

from given import BALANCE, Ack, Marker, Post, Request, Transfer

from labkit import (
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import Unwritten, counted, monitored

SNAPSHOT = "Chandy & Lamport 1985"
ANY_ORDER = Walk(steps_max=90, duplicates=True, timers=18)
OVERTAKEN = Walk(steps_max=90, timers=18, demotions=8)
LATE = Link(delay_ms=(1, 40), duplication=0.15, tail=0.2, tail_ms=300)
LATE_NEEDS = ("late", "duplication")
UNTIL_MS = 3_000


def members(program, role, id, count):
    """One member of a group of `count`."""
    everyone = [f"n{number}" for number in range(1, count + 1)]
    return node_harness(program, role, id, peers=[other for other in everyone if other != id])


GROUPS = (
    ("n2", "n1"),
    ("n1", "n10", "n2"),
    ("n3", "n1", "n10", "n2", "n4"),
    ("n6", "n1", "n10", "n2", "n3", "n4", "n5"),
)
"""Groups of other sizes, as (the node under test, *its peers). As strings, n10 sorts before n2."""


def feed(node):
    return node.observe()["feed"]


# -- 2.5 Causal order: may this be read? -----------------------------------------------------------


def expect_read(node, post, wanted, why=""):
    """Deliver `post`, and check that the node delivers it exactly if it is `wanted`."""
    before = node.observe()
    node.deliver(post.author, post)
    after = node.observe()
    members, count = before["members"], list(before["count"])
    author, new = members.index(post.author), after["feed"][len(before["feed"]) :]
    what = f"{node.id}'s self.members is {members}, and self.count was {count}"
    due = [number + (bool(new) and at == author) for at, number in enumerate(count)]
    expect(
        list(after["count"]) == due and new in ((), (post.text,)),
        f"{what}; after {post}, self.count is {list(after['count'])} and the feed has gained {new}",
        rule=Requirement("may_deliver changes no state: its caller delivers and counts the post"),
    )
    expected = "it is deliverable" if wanted else "it is not deliverable"
    expect(
        bool(new) == wanted,
        f"{what}; it {'delivered' if new else 'did not deliver'} {post}, but {why or expected}",
        rule=_delivery_rule(post.clock, count, author),
    )


def _delivery_rule(clock, count, author):
    """Return the rule that decides whether a post with `clock` is deliverable. `author` is an index."""
    others = [(clock[at], count[at]) for at in range(len(count)) if at != author]
    if clock[author] <= count[author]:
        return Requirement("a post that has been delivered is not deliverable again", "the author's own entry")
    if clock[author] > count[author] + 1:
        return Requirement("a post waits for its author's earlier posts", "the author's own entry")
    if any(theirs > ours for theirs, ours in others):
        return author_had_read
    if any(theirs < ours for theirs, ours in others):
        return reader_knows_more
    return Requirement("the author's next post is deliverable if none of its dependencies is missing")


@checks("2.5", "only the author's next post is deliverable", points=2)
def author_by_author(program):
    node = members(program, "ForgetfulForum", "n2", 4)
    steps = (
        (Post("n1", (2, 0, 0, 0), "n1.2"), False, "n1's first post is missing"),
        (Post("n1", (1, 0, 0, 0), "n1.1"), True, "it is n1's first post"),
        (Post("n1", (1, 0, 0, 0), "n1.1"), False, "it is a duplicate of a delivered post"),
        (Post("n1", (3, 0, 0, 0), "n1.3"), False, "n1's second post is missing"),
        (Post("n1", (2, 0, 0, 0), "n1.2"), True, "it is n1's second post"),
        (Post("n4", (0, 0, 0, 2), "n4.2"), False, "n4's first post is missing"),
        (
            Post("n4", (0, 0, 0, 1), "n4.1"),
            True,
            "it is n4's first post, and n2 is allowed to have delivered more posts than n4 had",
        ),
    )
    for post, wanted, why in steps:
        expect_read(node, post, wanted, why)
    for id, *peers in GROUPS:
        node, everyone = node_harness(program, "ForgetfulForum", id, peers=peers), sorted([id, *peers])
        count = dict.fromkeys(everyone, 0)
        for author in (*[peers[0]] * 4, *peers[1:], peers[-1]):
            other = next((peer for peer in reversed(peers) if peer != author), None)
            number = count[author] + 1
            known = {**dict.fromkeys(everyone, 0), author: number}  # the author has delivered only its own
            cases = [({**count, author: number + 1}, False)]
            cases += [({**known, other: count[other] + 1}, False)] if other else []
            cases += [(known, True), ({**known, author: 1}, False)]
            for clock, wanted in cases:
                expect_read(node, Post(author, tuple(clock.values()), "same text"), wanted)
                count[author] += wanted


@checks(
    "2.5",
    "a post waits for everything that its author had delivered",
    points=2,
    look_at="how you compare the entries of members other than the author",
)
def author_had_read(program):
    node = members(program, "ForgetfulForum", "n2", 4)
    answer = Post("n3", (1, 0, 1, 0), "n3.1")
    last = Post("n4", (1, 0, 1, 1), "n4.1")
    steps = (
        (answer, False, "it depends on n1's first post, which n2 has not delivered"),
        (last, False, "it depends on the first posts of n1 and n3, which n2 has not delivered"),
        (Post("n1", (1, 0, 0, 0), "n1.1"), True, "no dependency is missing"),
        (last, False, "it depends on n3's first post, which n2 has not delivered"),
        (answer, True, "n2 has now delivered everything that it depends on"),
        (last, True, "n2 has now delivered everything that it depends on"),
    )
    for post, wanted, why in steps:
        expect_read(node, post, wanted, why)
    node = members(program, "ForgetfulForum", "n2", 4)
    steps = (
        (Post("n1", (1, 0, 0, 0), "n1.1"), True, "no dependency is missing"),
        (
            Post("n3", (2, 0, 1, 0), "n3.1"),
            False,
            "it depends on two posts of n1, and n2 has delivered only one",
        ),
        (Post("n1", (2, 0, 0, 0), "n1.2"), True, "no dependency is missing"),
        (
            Post("n3", (0, 0, 1, 1), "n3.1"),
            False,
            "it depends on n4's first post, which n2 has not delivered",
        ),
    )
    for post, wanted, why in steps:
        expect_read(node, post, wanted, why)


@checks(
    "2.5",
    "a post is deliverable even if the receiver has delivered posts that its author had not",
    points=1,
    look_at="the entries in which self.count is ahead of post.clock",
)
def reader_knows_more(program):
    node = node_harness(program, "ForgetfulForum", "bob", peers=("ada", "eve", "zoe"))
    node.fire("bob.1")
    for number in (1, 2):
        expect_read(node, Post("ada", (number, 0, 0, 0), f"ada.{number}"), True, "no dependency is missing")
    expect_read(
        node,
        Post("eve", (1, 0, 1, 0), "eve.1"),
        True,
        "it depends on one of ada's posts, and bob has delivered two",
    )
    expect_read(node, Post("zoe", (0, 1, 0, 1), "zoe.1"), True, "it depends only on bob's own first post")


# -- 2.6 The hold-back queue -----------------------------------------------------------------------

ONCE = Requirement("each post is delivered exactly once")
CAUSAL = Requirement("a post is delivered only after all the posts that it depends on")
HELD = Requirement("self.held contains exactly the posts that have arrived but are not delivered, each once")
SAME_TEXT = Requirement("different posts may have the same text, and each of them is delivered")
HOLD_BACK = Requirement("each post is delivered once, as early as causal order allows, and is held until then")
CHAIN = (
    Post("n1", (1, 0, 0, 0), "n1.1"),
    Post("n3", (1, 0, 1, 0), "n3.1"),
    Post("n1", (2, 0, 1, 0), "n1.2"),
    Post("n4", (2, 0, 1, 1), "n4.1"),
)
"""Each of these answers the one before it."""


@checks("2.6", "a deliverable post is delivered immediately", points=1)
def no_needless_waiting(program):
    node = members(program, "CausalForum", "n2", 4)
    for number, post in enumerate((CHAIN[0], Post("n4", (0, 0, 0, 1), "n4.1"), CHAIN[1], CHAIN[2]), 1):
        node.deliver(post.author, post)
        got = feed(node)
        expect(len(got) <= number, f"after {counted(number, 'post')} arrived, n2 has delivered {got}", rule=ONCE)
        expect(
            len(got) == number,
            f"{post} has no missing dependencies, but n2 has delivered {got or 'nothing'}",
            look_at="what happens to the post that has just arrived, and whether you call self.deliver",
        )


@checks("2.6", "held posts are delivered once their dependencies arrive", points=3)
def chain_in_any_order(program):
    wanted = tuple(post.text for post in CHAIN)
    for order in permutations(CHAIN):
        node = members(program, "CausalForum", "n2", 4)
        for post in order:
            node.deliver(post.author, post)
        got, held = feed(node), [post.text for post in node.observe()["held"]]
        what = f"the posts arrived in the order {', '.join(post.text for post in order)}; n2 delivered {got}"
        expect(len(got) == len(set(got)), f"{what}, expected {wanted}", rule=ONCE)
        expect(got == wanted[: len(got)], f"{what}, but the causal order is {wanted}", rule=CAUSAL)
        left = wanted[len(got) :]
        expect(
            not left,
            f"{what}, without {', '.join(left)}, although no dependency is missing; self.held contains {held}",
            look_at="whether one delivery can unblock other held posts, wherever they are in self.held"
            if set(left) <= set(held)
            else "where a post is dropped, or never added to self.held, without being delivered",
        )


@checks("2.6", "duplicates are neither delivered nor held", points=2)
def copies_are_dropped(program):
    first, second, third, _ = CHAIN
    node = members(program, "CausalForum", "n2", 4)
    for post, held in (
        (third, [third]),
        (third, [third]),
        (second, [second, third]),
        (third, [second, third]),
        (first, []),
        (third, []),
        (first, []),
        (second, []),
    ):
        was_delivered = post.text in feed(node)
        node.deliver(post.author, post)
        texts, hint = [one.text for one in node.observe()["held"]], ""
        if len(texts) > len(set(texts)):
            hint = "a duplicate of a post that is already held"
        elif was_delivered and post.text in texts:
            hint = "a duplicate of a post that was already delivered: it can never become deliverable"
        elif set(texts) & set(feed(node)):
            hint = "whether you remove a post from self.held when you deliver it"
        expect(
            len(texts) == len(held),
            f"after {post.text} arrived, self.held contains {texts}, expected {[one.text for one in held]}",
            look_at=hint,
            rule=HELD,
        )
    wanted = (first.text, second.text, third.text)
    expect_equal(feed(node), wanted, "after some duplicates arrived, n2's delivered posts are wrong", rule=ONCE)
    for number in (3, 2, 1):
        node.deliver("n4", Post("n4", (2, 0, 1, number), first.text))
    expect(
        feed(node) == (*wanted, *[first.text] * 3),
        f"n4 wrote three separate posts with the same text as n1's, {first.text!r}, and they arrived "
        f"in reverse order; n2 delivered {feed(node)}, expected all three as well",
        look_at="how you recognise a duplicate",
        rule=SAME_TEXT,
    )
    for id, *peers in GROUPS[:3]:
        everyone = sorted([id, *peers])
        posts = two_threads(everyone, peers)
        backwards = posts[::-1]
        for arrivals in (backwards[:-1] + backwards, posts[2::3] + posts[1::3] + posts[::3] + posts):
            expect_causal_delivery(node_harness(program, "CausalForum", id, peers=peers), everyone, arrivals)
    node, count = members(program, "CausalForum", "n2", 2), 110
    for number in (*range(2, count + 1), 1):
        node.deliver("n1", Post("n1", (number, 0), f"n1.{number}"))
    got = feed(node)
    expect(
        got == tuple(f"n1.{number}" for number in range(1, count + 1)),
        f"n1's posts 2 to {count} arrived before its first; n2 delivered {len(got)} of them and holds "
        f"{len(node.observe()['held'])}, expected it to deliver all {count} in order",
        rule=HOLD_BACK,
    )
    for seed, (id, *peers) in enumerate((*GROUPS[1:], GROUPS[1], GROUPS[2])):
        expect_equal_texts_delivered(node_harness(program, "CausalForum", id, peers=peers), peers, Random(seed))


def random_posts(everyone, authors, random):
    """Sixteen posts with only two texts. Before it writes, an author may catch up with another one."""
    clocks, posts = {author: (0,) * len(everyone) for author in authors}, []
    for number in range(16):
        author = authors[0] if number < 4 else random.choice(authors)  # one author starts far ahead
        clock = list(map(max, clocks[author], clocks[random.choice((author, random.choice(authors)))]))
        clock[everyone.index(author)] += 1
        clocks[author] = tuple(clock)
        posts.append(Post(author, clocks[author], random.choice(("ok", "ok", "ok", ""))))
    return posts


def expect_equal_texts_delivered(node, peers, random):
    """Deliver `random_posts` in a random order with duplicates, and compare the node with a model."""
    everyone = sorted([node.id, *peers])
    posts = random_posts(everyone, peers, random)
    needs = {post: {p for p in posts if all(map(int.__le__, p.clock, post.clock))} for post in posts}
    arrivals, arrived = posts + random.choices(posts, k=8), set()
    random.shuffle(arrivals)
    for post in arrivals:
        arrived.add(post)
        node.deliver(post.author, post)
        seen, due = node.observe(), {one for one in arrived if needs[one] <= arrived}
        for what, got, wanted in (
            ("self.count is", list(seen["count"]), [sum(p.author == id for p in due) for id in everyone]),
            (
                "the (author, clock) pairs in self.held are",
                sorted((one.author, one.clock) for one in seen["held"]),
                sorted((one.author, one.clock) for one in arrived - due),
            ),
        ):
            expect(
                got == wanted,
                "in this run, different posts have the same text, and different authors use the same sequence numbers; "
                f"after {post} arrived at {node.id}, {what} {got}, expected {wanted}",
                rule=HOLD_BACK,
            )


def two_threads(everyone, authors):
    """Twelve posts in a causal order: one author's own thread, and a concurrent one among the others."""
    threads = [(authors[:1], dict.fromkeys(everyone, 0)), (authors[1:], dict.fromkeys(everyone, 0))]
    posts = []
    for number in range(12):
        writers, clock = threads[number % 2 if authors[1:] else 0]
        author = writers[-1 - number // 2 % len(writers)]
        clock[author] += 1
        posts.append(Post(author, tuple(clock.values()), f"{author}.{clock[author]}"))
    return posts


def expect_causal_delivery(node, everyone, arrivals):
    """After each arrival, compare the node's feed and its hold-back queue with those of a model."""
    arrived, needs = set(), {}
    for post in arrivals:
        arrived.add(post.text)
        counts = zip(everyone, post.clock, strict=True)
        needs[post.text] = {f"{author}.{n + 1}" for author, count in counts for n in range(count)}
        node.deliver(post.author, post)
        seen = node.observe()
        got, held = seen["feed"], sorted(one.text for one in seen["held"])
        wanted = sorted(text for text in arrived if needs[text] <= arrived)
        waiting = sorted(arrived - set(wanted))
        expect(
            sorted(got) == wanted and held == waiting,
            f"after {post} arrived, {node.id} has delivered {got} and holds {held}; expected it to have "
            f"delivered {wanted} and to hold {waiting}",
            rule=HOLD_BACK,
        )
    for place, text in enumerate(got, 1):
        missing = sorted(needs[text] - set(got[:place]))
        expect(not missing, f"{node.id} delivered {text} before {missing}, which it depends on: {got}", rule=CAUSAL)


# -- 2.7 Total order: when is the head stable? -----------------------------------------------------


class Numbered:
    """Tells a node of a FIFO class things in order, as its peers would."""

    def __init__(self, node):
        self.node, self.told = node, {}

    def __call__(self, source, cls, *fields):
        self.told[source] = number = self.told.get(source, 0) + 1
        self.node.deliver(source, cls(*fields, number))


@checks("2.7", "the head is delivered as soon as every peer has sent a timestamp >= head.time", points=2)
def not_for_ever(program):
    node = members(program, "TotalForum", "n2", 3)
    tell = Numbered(node)
    tell("n3", Ack, 1)
    node.fire("n2.1")
    time = node.sent_to("n1", Request).time
    tell("n1", Ack, time + 1)
    tell("n3", Ack, time + 1)
    expect(
        feed(node) == ("n2.1",),
        f"n2's own request has the timestamp {time}, and both peers have sent {time + 1}, but n2 has delivered "
        f"{feed(node) or 'nothing'}",
    )
    tell("n3", Request, time + 5, "n3", "n3.1")
    tell("n1", Ack, time + 5)
    expect(
        feed(node) == ("n2.1", "n3.1"),
        f"n3 sent request n3.1 with timestamp {time + 5}, and n1 has sent the same timestamp, so it is "
        f"stable; n2 has delivered {feed(node)}, expected ('n2.1', 'n3.1')",
        look_at="a peer whose latest timestamp equals the request's",
    )
    node = members(program, "TotalForum", "n2", 2)
    Numbered(node)("n1", Request, 3, "n1", "n1.1")
    expect(
        feed(node) == ("n1.1",),
        f"n2's only peer sent a request, which is stable at once, but n2 has delivered {feed(node) or 'nothing'}",
    )


@checks(
    "2.7",
    "a request waits until every peer's clock has reached it",
    points=2,
    look_at="the latest timestamp of every peer, in self.heard",
)
def waits_for_all(program):
    node = members(program, "TotalForum", "n2", 4)
    tell = Numbered(node)
    tell("n3", Ack, 2)
    request = ("n1", Request, 5, "n1", "first")
    for arrivals in ([request, ("n3", Ack, 3)], [("n4", Ack, 9)], [("n1", Ack, 20)]):
        for arrival in monitored(lambda: not feed(node), arrivals):
            tell(*arrival)
        expect(
            not feed(node),
            "n2 delivered a request with timestamp 5, but has no timestamp above 3 from n3, "
            "so a request from n3 with timestamp 4 may still be in flight",
        )
    tell("n3", Ack, 8)
    expect(
        feed(node) == ("first",),
        "n1, n3 and n4 have all sent timestamps above 5, so the request is stable, but n2 has "
        f"delivered {feed(node)}",
        rule=not_for_ever,
    )
    node = members(program, "TotalForum", "n2", 4)
    tell = Numbered(node)
    arrivals = ("n4", Request, 5, "n4", "second"), ("n3", Ack, 9), ("n1", Ack, 4)
    for arrival in monitored(lambda: not feed(node), arrivals):
        tell(*arrival)
    expect(
        not feed(node),
        "n2 delivered the request (5, n4), but has no timestamp above 4 from n1, so a request (5, n1) could "
        "still precede it",
    )
    for id, *peers in GROUPS[1:]:
        node = node_harness(program, "TotalForum", id, peers=peers)
        tell = Numbered(node)
        for turn, slow in enumerate(peers):  # each peer in turn is the last to reach the request
            time, author, before = 10 * turn + 8, peers[turn - 1], feed(node)
            acks = [(peer, Ack, time + turn % 2) for peer in peers if peer not in (author, slow)]
            arrivals = (author, Request, time, author, "same text"), *acks, (slow, Ack, time - 2)
            for arrival in monitored(lambda node=node, before=before: feed(node) == before, arrivals):
                tell(*arrival)
            expect(
                feed(node) == before,
                f"{id} delivered a request with timestamp {time}, but {slow}, one of its {len(peers)} "
                f"peers, has sent no timestamp above {time - 2}",
            )
            tell(slow, Ack, time)
            expect(
                feed(node) == (*before, "same text"),
                f"all {len(peers)} peers of {id} have reached {time}, the timestamp of request {turn + 1}, "
                f"but it has delivered {counted(len(feed(node)), 'request')}, expected {turn + 1}",
                rule=not_for_ever,
            )


@checks("2.7", "requests are delivered in (time, author) order", points=2)
def by_time_and_author(program):
    node = members(program, "TotalForum", "n2", 4)
    tell = Numbered(node)
    wanted = [(9, "n3", "a"), (10, "n1", "z"), (10, "n3", "c"), (10, "n4", "b"), (11, "n1", "a2")]
    for time, author, text in (wanted[3], wanted[0], wanted[2], wanted[1], wanted[4]):
        tell(author, Request, time, author, text)
    for peer in ("n1", "n3", "n4"):
        tell(peer, Ack, 50)
    texts, got = tuple(text for _, _, text in wanted), feed(node)
    place = next((n for n, text in enumerate(texts) if got[n : n + 1] != (text,)), 0)
    stamps = {text: (time, author) for time, author, text in wanted}
    read = f"{got[place]!r} {stamps.get(got[place])}" if got[place:] else "nothing"
    is_reordered = sorted(got) == sorted(texts)
    is_tie = is_reordered and stamps[got[place]][0] == stamps[texts[place]][0]
    hint = "how you order requests with equal timestamps" if is_tie else "how you choose the head of self.queue"
    expect(
        got == texts,
        f"in position {place + 1}, n2 delivered {read}, expected {texts[place]!r} {stamps[texts[place]]}, "
        "the smallest (time, author) in the queue",
        look_at=hint if is_reordered else "",
        rule=None if got[place:] else not_for_ever,
    )
    for authors in permutations(("n1", "n10", "n3")):
        node = node_harness(program, "TotalForum", "n2", peers=("n1", "n10", "n3"))
        tell = Numbered(node)
        node.fire("n2.1")
        for author in authors:
            tell(author, Request, 1, author, f"{author}.1")
            expect(
                author != authors[0] or "n2.1" not in feed(node),
                f"n2 delivered its own request with timestamp 1, although it has heard only from {author}",
                rule=waits_for_all,
            )
        for author in authors:
            tell(author, Ack, 9)
        texts = ("n1.1", "n10.1", "n2.1", "n3.1")
        expect_equal(
            feed(node),
            texts,
            f"n2 and then {', '.join(authors)} each sent a request with timestamp 1; n2's deliveries are wrong",
            look_at="how you break a tie: authors are compared as strings, including this node"
            if sorted(feed(node)) == sorted(texts)
            else "",
        )


# -- Part O: the orders together -------------------------------------------------------------------


def feeds_of(run):
    views = {id: run.observe(id) for id in run.system.node_ids}
    return {id: view["feed"] for id, view in views.items()}, {
        id: view["read_before"] for id, view in views.items()
    }


def needed_before(feeds, read_before):
    """For each post, those that its author had read or written when it wrote it."""
    needs = {}
    for id, written in read_before.items():
        own = []
        for text, count in written:
            needs[text] = {*feeds[id][:count], *own}
            own.append(text)
    return needs


def reads_causes_first(run):
    """The judge: does each member read a post after all that its author had read?"""
    feeds, read_before = feeds_of(run)
    needs = needed_before(feeds, read_before)
    for id, texts in feeds.items():
        for at, text in enumerate(texts):
            if text in texts[:at]:
                return Violation(
                    "each post is delivered at most once", f"{id} delivered {text} twice: {texts}"
                )
            missing = needs.get(text, set()) - set(texts[:at])
            if missing:
                what = f"{id} delivered {text} before {min(missing)}, which happened before it: {texts}"
                return Violation("posts are delivered in causal order", what)
    return None


@Requirement("every post is eventually delivered by every member")
def everything_read(run):
    """All members have read all posts of all."""
    run.run(UNTIL_MS)
    feeds, read_before = feeds_of(run)
    written = {text for posts in read_before.values() for text, _ in posts}
    for id, texts in feeds.items():
        missing = written - set(texts)
        expect(
            not missing,
            f"every message has arrived, but {id} has not delivered {', '.join(sorted(missing))}",
        )


def forum(count, role):
    return System.of(count, role)


DELIVERY_RULES = {
    name: Requirement(name) for name in ("each post is delivered at most once", "posts are delivered in causal order")
}


@checks(
    "2.O",
    "causal broadcast preserves causal order",
    points=3,
    invariants=DELIVERY_RULES,
    not_shown="that every post is eventually delivered",
)
def causal_in_any_order(program):
    for count, limits in ((3, ANY_ORDER), (4, OVERTAKEN)):
        walks(program, forum(count, "CausalForum"), count=60, limits=limits, judge=reads_causes_first)


@checks(
    "2.O",
    "causal broadcast delivers every post",
    points=2,
    invariants=DELIVERY_RULES,
)
def causal_reads_all(program):
    for count in (3, 5):
        scenarios(
            program,
            forum(count, "CausalForum"),
            everything_read,
            runs=10,
            link=LATE,
            judge=reads_causes_first,
            needs=LATE_NEEDS,
        )


@checks(
    "2.O",
    "total-order broadcast delivers in the same order everywhere",
    points=3,
    invariants=DELIVERY_RULES,
    not_shown="that every post is eventually delivered",
)
def total_in_any_order(program):
    for count, limits in ((3, ANY_ORDER), (4, OVERTAKEN)):
        walks(program, forum(count, "TotalForum"), count=60, limits=limits, judge=reads_causes_first)


@checks(
    "2.O",
    "total-order broadcast delivers every post, in the same causal order everywhere",
    points=2,
    invariants=DELIVERY_RULES,
    not_shown="what happens when a member crashes (see section 4)",
)
def total_reads_all(program):
    for count in (3, 5):
        scenarios(
            program,
            forum(count, "TotalForum"),
            everything_read,
            runs=8,
            link=LATE,
            judge=reads_causes_first,
            needs=LATE_NEEDS,
        )


# -- 2.8 to 2.10 The snapshot ----------------------------------------------------------------------

BALANCE_UNCHANGED = Requirement("a snapshot does not change any balance")
RECORDED_ONCE = Requirement("self.recorded is the balance when the snapshot began, and never changes")
CHANNEL_STATE = Requirement("each channel lists, in order, exactly the transfers delivered while it is recorded")
SNAPSHOT_RULES = {
    "recorded": RECORDED_ONCE,
    "balance": BALANCE_UNCHANGED,
    "open": Requirement("during a snapshot, self.open contains exactly the peers whose marker has not been delivered"),
    "channels": CHANNEL_STATE,
}
"""The rule for each attribute of a branch."""


def branch(program, id="n1", count=3):
    return members(program, "Bank", id, count)


def markers(sent):
    return [message for message in sent if isinstance(message, Marker)]


def expect_snapshots_follow_model(program, names):
    """Compare the attributes in `names` with a model while the network reorders and duplicates messages."""
    for seed, (id, *peers) in enumerate((*GROUPS, GROUPS[1], GROUPS[1], GROUPS[2])):
        random, node = Random(seed), node_harness(program, "Bank", id, peers=peers)
        streams = {}
        for peer in peers:
            at = random.randrange(2, 5)
            streams[peer] = [
                Marker(n) if n == at else Transfer(random.choice((1, 5)), n) for n in range(1, 5)
            ]
        arrivals = [(peer, message) for peer in peers for message in streams[peer]]
        arrivals += random.choices(arrivals, k=2)
        random.shuffle(arrivals)
        balance, recorded, recording, channels, arrived = BALANCE, None, set(), {}, set()
        for source, message in arrivals:
            arrived.add((source, message))
            node.deliver(source, message)
            while streams[source] and (source, streams[source][0]) in arrived:
                head = streams[source].pop(0)
                if isinstance(head, Transfer):
                    balance += head.amount
                    if source in recording:
                        channels[source] = (*channels.get(source, ()), head.amount)
                    continue
                if recorded is None:
                    recorded, recording = balance, set(peers)
                recording.discard(source)
            seen = node.observe()
            compared = {
                "recorded": (seen["recorded"], recorded),
                "open": (sorted(seen["open"]), sorted(recording)),
                "channels": ({peer: amounts for peer, amounts in seen["channels"] if amounts}, channels),
            }
            for name in names:
                got, wanted = compared[name]
                expect(
                    got == wanted,
                    f"after {message} from {source} arrived, {id}'s self.{name} is {got}, expected {wanted}; a "
                    "message counts only once its FIFO channel delivers it, in the order of the numbers",
                    rule=SNAPSHOT_RULES[name],
                )


@checks(
    "2.8",
    "exactly one marker is sent on every outgoing FIFO channel",
    points=2,
    source=f"{SNAPSHOT}: marker-sending rule",
)
def sends_markers_first(program):
    node = branch(program, count=4)
    for payment in ("pay 1", "pay 2", "pay 3"):
        node.fire(payment)
    told = {peer: len(node.all_sent_to(peer)) for peer in ("n2", "n3", "n4")}
    sent = node.fire("snapshot")
    for peer, before in told.items():
        new = node.all_sent_to(peer)[before:]
        expect(
            len(new) == 1 and markers(new),
            f"when the snapshot began, n1 sent {new or 'nothing'} to {peer}, expected one Marker",
        )
        expect(
            new[0].number == before + 1,
            f"n1's marker to {peer} has the sequence number {new[0].number}, expected {before + 1}",
            look_at="the method that you send markers with: self.send and self.broadcast bypass the FIFO channels",
        )
    expect(len(sent) == 3, f"n1 sent {sent}, expected one marker for each of its three peers")
    for peers in (("n2",), ("n10", "n2", "n3", "n4", "n5", "n6")):
        node = node_harness(program, "Bank", "n1", peers=peers)
        node.fire("snapshot")
        seen = node.observe()
        for what, got, wanted, rule in (
            ("it sent", sorted(node.sent, key=lambda one: one[0]), [(peer, Marker(1)) for peer in peers], None),
            ("self.open contains", sorted(seen["open"]), list(peers), opens_all_channels),
            ("self.channels is", dict(seen["channels"]), dict.fromkeys(peers, ()), opens_all_channels),
            ("self.balance is", seen["balance"], BALANCE, BALANCE_UNCHANGED),
        ):
            expect(
                got == wanted,
                f"n1 began a snapshot with the peers {', '.join(peers)}; {what} {got}, expected {wanted}",
                rule=rule,
            )


def as_lists(channels):
    """Undo the observation's conversion of each channel's list to a tuple."""
    return {peer: list(items) if isinstance(items, tuple) else items for peer, items in channels.items()}


@checks("2.8", "self.open is the set of all peers, and each peer has its own empty list in self.channels", points=1)
def opens_all_channels(program):
    node = branch(program, count=4)
    node.fire("snapshot")
    seen = node.observe()
    expect(
        set(seen["open"]) == {"n2", "n3", "n4"},
        f"n1 began a snapshot, and self.open contains {sorted(seen['open']) or 'nothing'}, expected "
        "n2, n3 and n4",
    )
    recorded = dict(seen["channels"])
    expect(
        recorded == {"n2": (), "n3": (), "n4": ()},
        f"no transfer has arrived yet, and self.channels is {as_lists(recorded)}; expected an empty list for each peer",
    )
    expect(isinstance(seen["open"], frozenset), "self.open is not a set: exercise 2.9 removes peers from it")
    with suppress(Unwritten):  # without exercise 2.10 nothing is noted
        Numbered(node)("n2", Transfer, 7)
        recorded = dict(node.observe()["channels"])
        expect(
            recorded == {"n2": (7,), "n3": (), "n4": ()},
            f"a transfer of 7 arrived from n2, and self.channels is {as_lists(recorded)}; expected it only in "
            "n2's list, so each peer needs a separate list",
        )


@checks("2.8", "the branch records its current balance in self.recorded", points=1)
def records_its_balance(program):
    node = branch(program)
    for payment in ("pay 1", "pay 2"):
        node.fire(payment)
    has = node.observe()["balance"]
    node.fire("snapshot")
    got = node.observe()["recorded"]
    expect(got == has, f"n1 had {has} when the snapshot began, and recorded {got}")
    node.fire("pay 3")
    seen = node.observe()
    expect(
        seen["recorded"] == has and seen["balance"] < has,
        f"n1 recorded {has} and then made a payment; self.recorded is now {seen['recorded']} and self.balance "
        f"{seen['balance']}",
        rule=RECORDED_ONCE,
    )
    node = members(program, "EmptyBank", "n1", 3)
    node.fire("snapshot")
    got = node.observe()["recorded"]
    expect(got == 0, f"n1 had no money when the snapshot began, but recorded {got}, expected 0")
    node = branch(program)
    node.deliver("n2", Transfer(7, 2))
    node.deliver("n3", Marker(2))
    sent, seen = node.fire("snapshot"), node.observe()
    what = "a transfer and a marker arrived early, and the FIFO channels have not delivered them yet"
    for name, got, wanted, rule in (
        ("self.recorded", seen["recorded"], BALANCE, None),
        ("self.open", sorted(seen["open"]), ["n2", "n3"], opens_all_channels),
        ("self.channels", dict(seen["channels"]), {"n2": (), "n3": ()}, opens_all_channels),
        ("number of markers sent", len(sent), 2, sends_markers_first),
    ):
        expect(got == wanted, f"{what}; n1 began a snapshot, and its {name} is {got}, expected {wanted}", rule=rule)
    with suppress(Unwritten):  # transfers need exercise 2.10
        node = branch(program)
        node.deliver("n2", Transfer(5, 1))
        node.deliver("n2", Transfer(7, 3))
        node.fire("snapshot")
        seen = node.observe()
        what = "n1 began a snapshot after a transfer of 5 from n2, with one of 7 still in the FIFO buffer"
        got = seen["recorded"]
        expect(got == BALANCE + 5, f"{what}; self.recorded is {got}, expected {BALANCE + 5}")
        got = sorted(seen["open"])
        expect(got == ["n2", "n3"], f"{what}; self.open contains {got}, expected n2 and n3", rule=opens_all_channels)
        node.deliver("n2", Transfer(1, 2))
        got = node.observe()["balance"]
        expect(
            got == BALANCE + 13,
            f"n2 paid 5, 1 and 7, and the 7 overtook the 1 just before the snapshot; n1's balance is {got}, "
            f"expected {BALANCE + 13}",
            rule=Requirement("every transfer is credited once, even if it is in the FIFO buffer during a snapshot"),
        )


@checks(
    "2.9",
    "the first marker starts the local snapshot and closes its channel",
    points=2,
    source=f"{SNAPSHOT}: marker-receiving rule",
)
def first_marker_begins(program):
    node = branch(program, "n2", 4)
    tell = Numbered(node)
    node.fire("pay 1")
    before = len(node.sent)
    tell("n3", Marker)
    seen = node.observe()
    expect(
        seen["recorded"] == seen["balance"],
        f"n2 had {seen['balance']} when the first marker arrived, but recorded {seen['recorded']}",
        look_at="whether, and when, you call self.begin_snapshot",
    )
    to = sorted(peer for peer, message in node.sent[before:] if isinstance(message, Marker))
    expect(
        to == ["n1", "n3", "n4"],
        f"after the first marker arrived, n2 sent markers to {', '.join(to) or 'nobody'}, expected n1, "
        "n3 and n4, once each",
    )
    expect(
        set(seen["open"]) == {"n1", "n4"},
        f"after n3's marker, n2 is recording the channels from {sorted(seen['open'])}, expected n1 and n4",
        look_at="whether the first marker also closes its channel, after begin_snapshot has opened it"
        if "n3" in seen["open"]
        else "",
    )


@checks(
    "2.9",
    "a later marker only closes its channel",
    points=2,
    source=f"{SNAPSHOT}: marker-receiving rule",
    look_at="the case where the balance is already recorded",
)
def later_markers_end(program):
    node = branch(program, "n1", 4)
    tell = Numbered(node)
    node.fire("snapshot")
    recorded = node.observe()["recorded"]
    still = {"n2", "n3", "n4"}
    for source in ("n3", "n2", "n4"):
        node.fire(f"pay {source[1]}")
        before = len(node.sent)
        tell(source, Marker)
        still.discard(source)
        seen = node.observe()
        expect(
            set(seen["open"]) == still,
            f"after {source}'s marker, n1 is recording the channels from {sorted(seen['open'])}, "
            f"expected {sorted(still)}",
        )
        expect(
            seen["recorded"] == recorded,
            f"n1 had recorded {recorded}, but {source}'s marker changed that to {seen['recorded']}",
        )
        expect(
            len(node.sent) == before,
            f"n1 had already sent its markers, but sent {node.sent[before:]} when {source}'s marker arrived",
        )
    for id, *peers in GROUPS:
        node = node_harness(program, "Bank", id, peers=peers)
        tell = Numbered(node)
        tell(peers[-1], Marker)
        with suppress(Unwritten):  # transfers need exercise 2.10
            for amount, peer in enumerate(peers[:-1], 1):
                tell(peer, Transfer, amount)
        wanted = {name: node.observe()[name] for name in ("recorded", "balance", "channels")}
        for place, peer in enumerate(peers):
            if peer != peers[-1]:
                tell(peer, Marker)
            seen, still = node.observe(), peers[place + 1 : -1]
            for name, was in wanted.items():
                expect(seen[name] == was, f"{peer}'s marker changed {id}'s self.{name} from {was} to {seen[name]}")
            expect(
                sorted(seen["open"]) == still,
                f"after {peer}'s marker, {id} is recording the channels from {sorted(seen['open'])}, "
                f"expected {still}",
                rule=SNAPSHOT_RULES["open"],
            )
        to = sorted(peer for peer, _ in node.sent)
        expect(to == peers, f"{id} sent markers to {to}, expected one to each of {peers}", rule=sends_markers_first)
    with suppress(Unwritten):  # transfers need exercise 2.10
        expect_snapshots_follow_model(program, ("recorded", "open"))


@checks(
    "2.9",
    "a branch with a balance of 0 starts its snapshot only once",
    points=1,
    look_at="the difference between 0 and None",
)
def empty_branch_begins_once(program):
    node = members(program, "EmptyBank", "n1", 3)
    tell = Numbered(node)
    for source in ("n3", "n2"):
        before = len(node.sent)
        tell(source, Marker)
        new, seen = len(node.sent) - before, node.observe()
        wanted = 2 if source == "n3" else 0
        expect(
            new == wanted,
            f"n1 has a balance of 0; when {source}'s marker arrived, it sent {counted(new, 'message')}, expected "
            f"{wanted}",
        )
        expect(
            source not in seen["open"] and seen["recorded"] == 0,
            f"after {source}'s marker, n1 has recorded {seen['recorded']} and is recording the "
            f"channels from {sorted(seen['open'])}; expected 0, and that channel closed",
        )


@checks("2.10", "transfers that precede the marker are recorded on the channel", points=2)
def records_channels(program):
    for role, had in (("Bank", BALANCE), ("EmptyBank", 0)):
        node = members(program, role, "n2", 3)
        tell = Numbered(node)
        tell("n1", Marker)
        for amount in (7, 30, 7):
            tell("n3", Transfer, amount)
        seen = node.observe()
        got = dict(seen["channels"]).get("n3")
        expect(
            got == (7, 30, 7),
            f"n2 recorded {had}, and transfers of 7, 30 and 7 arrived before n3's marker; the channel "
            f"from n3 contains {got}, expected (7, 30, 7)",
            look_at="" if had else "how you detect a running snapshot: the recorded balance may be 0",
        )
        expect(
            seen["balance"] == had + 44,
            f"n2 had {had} and received 7, 30 and 7; its balance is {seen['balance']}, expected {had + 44}",
            look_at="whether you change self.balance: the caller has already updated it",
            rule=BALANCE_UNCHANGED,
        )


@checks("2.10", "transfers before the snapshot or after the marker are not recorded", points=2)
def records_nothing_else(program):
    node = branch(program, "n2", 3)
    tell = Numbered(node)
    tell("n3", Transfer, 5)
    tell("n1", Transfer, 6)
    tell("n1", Marker)
    tell("n1", Transfer, 8)
    tell("n3", Transfer, 9)
    tell("n3", Marker)
    tell("n3", Transfer, 11)
    seen = node.observe()
    recorded = {peer: amounts for peer, amounts in seen["channels"] if amounts}
    expect(
        recorded == {"n3": (9,)},
        "n2 received 5 from n3, then 6, a marker and 8 from n1, then 9, a marker and 11 from n3; only the 9 was in "
        f"flight, but n2 recorded {recorded}",
        look_at="how you decide that a channel is being recorded" if recorded.keys() - {"n3"} else "",
        rule=CHANNEL_STATE,
    )
    expect(
        seen["recorded"] == BALANCE + 11,
        f"n2 had {BALANCE + 11} when its snapshot began, but recorded {seen['recorded']}",
        rule=RECORDED_ONCE,
    )
    for starter in ("n1", "n3"):
        node, still = branch(program, "n1", 5), {"n2", "n3", "n4", "n5"} - {starter}
        tell, wanted = Numbered(node), {}
        if starter == "n1":
            node.fire("snapshot")
        else:
            tell(starter, Marker)
        for turn, closing in enumerate(sorted(still, reverse=True)):
            for peer, amount in (("n2", 1 + turn), ("n4", 500), ("n3", 1 + turn), ("n5", 9), ("n2", 20)):
                tell(peer, Transfer, amount)
                if peer in still:
                    wanted[peer] = (*wanted.get(peer, ()), amount)
                got = {peer: amounts for peer, amounts in node.observe()["channels"] if amounts}
                expect_equal(
                    got,
                    wanted,
                    f"n1 should be recording the channels from {sorted(still)}, and received {amount} from {peer}; the "
                    "recorded transfers are wrong",
                    rule=CHANNEL_STATE,
                )
            tell(closing, Marker)
            still.discard(closing)
        got = node.observe()["recorded"]
        expect(
            got == BALANCE,
            f"later transfers changed n1's recorded balance from {BALANCE} to {got}",
            rule=RECORDED_ONCE,
        )
    expect_snapshots_follow_model(program, ("recorded", "open", "channels"))


# -- Part S: the snapshot as a whole ---------------------------------------------------------------


class Audit:
    """Follows a run's trace, and says what its snapshot should contain.

    A branch's moment is its timer "snapshot" or the first marker that it takes.  Messages are
    taken in the order of their numbers, as the given class does.
    """

    def __init__(self, run):
        ids = run.system.node_ids
        self.balance = dict.fromkeys(ids, BALANCE)
        self.recorded = dict.fromkeys(ids)
        self.channels = {id: {} for id in ids}
        self.early, self.taken, self.sent_before = {}, {}, set()
        self.violation = None
        for event in run.trace:
            self._follow(event)

    def _follow(self, event):
        if event.kind == "timer" and event.data == "snapshot":
            self._moment(event.node)
        elif event.kind == "send" and isinstance(event.data, Transfer):
            self.balance[event.node] -= event.data.amount
            if self.recorded[event.node] is None:
                self.sent_before.add((event.node, event.peer, event.data.number))
        elif event.kind == "deliver" and isinstance(event.data, Transfer | Marker):
            self._arrive(event.peer, event.node, event.data)

    def _moment(self, id):
        if self.recorded[id] is None:
            self.recorded[id] = self.balance[id]

    def _arrive(self, source, id, message):
        channel = source, id
        if message.number > self.taken.get(channel, 0):
            self.early[(*channel, message.number)] = message
        while (found := self.early.pop((*channel, self.taken.get(channel, 0) + 1), None)) is not None:
            self.taken[channel] = found.number
            self._take(source, id, found)

    def _take(self, source, id, message):
        if isinstance(message, Marker):
            self._moment(id)
            return
        self.balance[id] += message.amount
        was_before = (source, id, message.number) in self.sent_before
        if self.recorded[id] is None and not was_before:
            self.violation = self.violation or Violation(
                "the cut is consistent",
                f"{id} received {message} before recording its state, but {source} sent it after "
                "recording its own",
            )
        if self.recorded[id] is not None and was_before:
            self.channels[id].setdefault(source, []).append(message.amount)


def snapshot_is_consistent(run):
    """The judge: does what the branches recorded describe one possible moment?"""
    audit, found, complete = Audit(run), 0, True
    if audit.violation:
        return audit.violation
    for id in run.system.node_ids:
        seen = run.observe(id)
        channels = {peer: list(amounts) for peer, amounts in seen["channels"] if amounts}
        if seen["recorded"] != audit.recorded[id]:
            return Violation(
                "a branch records its balance at the cut",
                f"{id} had {audit.recorded[id]} and recorded {seen['recorded']}",
            )
        if seen["balance"] != audit.balance[id]:
            what = f"{id}'s balance is {seen['balance']}, but its transfers add up to {audit.balance[id]}"
            return Violation("a snapshot does not change any balance", what)
        if channels != audit.channels[id]:
            what = (
                f"the transfers in flight to {id} were {audit.channels[id] or 'none'}, but it recorded "
                f"{channels or 'none'}"
            )
            return Violation("each channel records exactly the transfers that cross the cut", what)
        complete = complete and seen["recorded"] is not None and not seen["open"]
        found += (seen["recorded"] or 0) + sum(map(sum, channels.values()))
    wanted = BALANCE * len(run.system.node_ids)
    if complete and found != wanted:
        return Violation("money is conserved", f"the bank has {wanted}, but the snapshot contains {found}")
    return None


AUDIT_RULES = {
    name: Requirement(name)
    for name in (
        "the cut is consistent",
        "a branch records its balance at the cut",
        "a snapshot does not change any balance",
        "each channel records exactly the transfers that cross the cut",
        "money is conserved",
    )
}


def snapshot_ends(run):
    """The snapshot ends at every branch, and the money is all there."""
    run.run(UNTIL_MS)
    for id in run.system.node_ids:
        seen = run.observe(id)
        expect(
            (seen["recorded"] is not None and not seen["open"]),
            f"every message has arrived, but {id} has not finished: it recorded {seen['recorded']} and "
            f"is waiting for markers from {sorted(seen['open'])}",
        )


@checks(
    "2.S",
    "the snapshot is a consistent cut",
    points=3,
    source=f"{SNAPSHOT}, theorem 1",
    invariants=AUDIT_RULES,
    not_shown="that the snapshot terminates",
)
def consistent_in_any_order(program):
    for count, limits in ((3, ANY_ORDER), (4, OVERTAKEN)):
        system = System.of(count, "Bank")
        walks(program, system, count=60, limits=limits, judge=snapshot_is_consistent)


@checks(
    "2.S",
    "the snapshot terminates and accounts for all the money",
    points=3,
    invariants=AUDIT_RULES,
    not_shown="what happens if a marker is lost: the snapshot would wait forever",
)
def snapshot_has_all_the_money(program):
    for count in (2, 3, 5):
        scenarios(
            program,
            System.of(count, "Bank"),
            snapshot_ends,
            runs=15,
            link=LATE,
            judge=snapshot_is_consistent,
            needs=LATE_NEEDS,
        )
