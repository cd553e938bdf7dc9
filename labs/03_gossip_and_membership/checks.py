"""Lab 03a, public checks. The grader runs them with other seeds, and adds hidden checks."""

from __future__ import annotations

import statistics
from itertools import cycle, islice, pairwise, permutations, takewhile
from random import Random

from given import (
    BATCH_MS,
    FANOUT,
    ROUND_MS,
    TIRED,
    Chatterbox,
    Counts,
    Digest,
    Express,
    Known,
    News,
    Reply,
    Request,
    by_number,
    grid,
    heard_at,
    messages_between_nodes,
    star,
)

from labkit import (
    Link,
    Requirement,
    System,
    Violation,
    calm,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
)
from labkit.testing import Stream, differences
from labkit.testing import counted as count_of

DEMERS = "Demers et al. 1987"
NINE = tuple(f"n{number}" for number in range(1, 10))


def tower_of(program, role="Tower", id="n5", ids=NINE):
    return node_harness(program, role, id, peers=tuple(i for i in ids if i != id), clients=("c1", "c2"))


def seen(origin, *numbers):
    """Sightings of one tower, by number."""
    return tuple((origin, number, f"{origin} sees {number}") for number in numbers)


def same_text(origin, *numbers):
    """Distinct updates from one origin that all have the same text."""
    return tuple((origin, number, "smoke") for number in numbers)


MANY = same_text("n8", *range(1, 1_101))
"""More updates than a typical limit on the size of a message."""


def expect_all_of_many(batches, what, rule=None):
    """`batches`, the News sent to one peer, must be a single one with all of MANY."""
    expect(
        [sorted(batch) for batch in batches] == [list(MANY)],
        f"{what} {len(MANY):,} updates with the same origin and text but different numbers; it sent "
        f"batches of {[len(batch) for batch in batches]} updates, expected one with all of them",
        look_at="whether you limit the size of a message, or take equal texts for duplicates",
        rule=rule,
    )


def told(node, deed, *given):
    """What ``deed(*given)`` makes the node tell: for each receiver the list of News that it gets."""
    before, news = len(node.sent), {}
    deed(*given)
    for peer, message in node.sent[before:]:
        if isinstance(message, News):
            news.setdefault(peer, []).append(message.sightings)
    return news


def book_of(node):
    """The texts that the node reads out."""
    node.deliver("c2", Request(99, "read"))
    return node.sent_to("c2", Reply).result


# -- 3.1 Flooding ------------------------------------------------------------------------------------

ALL_NEW = (
    ("n3", 2, "n3 has a new disk"),  # and counts from 1 again
    *seen("n3", 3),
    *seen("n5", 1),
    ("n7", 1, "n3 sees 1"),  # another tower saw the same
    ("n7", 2, "n3 sees 3"),
    ("n8", 1, ""),
)
"""To a tower that knows n3's first, second and fifth."""

ONE_BATCH = Requirement("the new updates are forwarded together, in one News per neighbour")
STORED_ONCE = Requirement("a known update is not stored again", "the updates that you pass to self.keep")


def recipients_advice(recipients, neighbours, source):
    """Return where to look if a flood went to `recipients` instead of the neighbours other than `source`."""
    if set(recipients) - {*neighbours, source}:
        return "whom you send to: self.neighbours is only a part of self.peers"
    return "whether you skip the source" if source in recipients else ""


@checks("3.1", "a client's update goes to all neighbours", points=1)
def posts_go_to_all(program):
    for id in ("n5", "n1", "n6"):
        node = tower_of(program, id=id)
        news = told(node, node.deliver, "c1", Request(1, "post", "smoke"))
        wanted = grid(id, NINE)
        expect(
            by_number(news) == by_number(wanted),
            f"a client posted an update at {id}, which forwarded it to {by_number(news) or 'nobody'}, expected "
            f"{wanted}",
            look_at=recipients_advice(news, wanted, "c1"),
            rule=news_is_passed_on if set(news) - set(wanted) else None,
        )


@checks("3.1", "new updates go to exactly the neighbours other than the sender", points=2)
def news_is_passed_on(program):
    for id, source in (("n5", "n2"), ("n5", "n8"), ("n1", "n4"), ("n5", "n9"), ("n9", "n8")):
        node = tower_of(program, id=id)
        news = told(node, node.deliver, source, News(seen("n2", 1)))
        wanted = [n for n in grid(id, NINE) if n != source]
        expect(
            by_number(news) == by_number(wanted),
            f"{id} received a new update from {source} and forwarded it to {by_number(news) or 'nobody'}, expected "
            f"{by_number(wanted)}",
            look_at=recipients_advice(news, wanted, source),
        )
        odd = next((what for what in news.values() if what != [seen("n2", 1)]), None)
        expect(odd is None, f"{id} received {seen('n2', 1)} but sent a neighbour the batches {odd}", rule=ONE_BATCH)
    node = tower_of(program)
    node.deliver("n2", News(seen("n3", 1, 2, 5)))
    news = told(node, node.deliver, "n8", News((*seen("n3", 1), *ALL_NEW)))
    for neighbour in ("n2", "n4", "n6"):
        sent = [one for sightings in news.get(neighbour, ()) for one in sightings]
        expect(
            set(sent) >= set(ALL_NEW),
            "n5 received seven updates from n8, six of them new; the batch that it forwarded to "
            f"{neighbour} {differences(sent, ALL_NEW)}",
            look_at="how you recognise a known update: its origin, number and text must all be equal"
            if sent
            else "a News that contains both known and new updates",
        )
    expect(
        by_number(news) == ["n2", "n4", "n6"],
        f"n5 received new updates from n8 and forwarded them to {by_number(news)}, expected n2, n4 and n6",
    )
    expect(
        all(len(what) == 1 for what in news.values()),
        f"n5 received seven updates in one News and forwarded them in {max(map(len, news.values()))} "
        "messages, expected one per neighbour",
        rule=ONE_BATCH,
    )
    node = tower_of(program, id="n1")
    node.deliver("n2", News(same_text("n8", len(MANY) + 1)))
    batches = told(node, node.deliver, "n2", News(MANY)).get("n4", ())
    expect_all_of_many(batches, "n1 had to forward", ONE_BATCH if len(batches) > 1 else None)


@checks("3.1", "known updates are not forwarded again", points=2)
def known_news_stops(program):
    node = tower_of(program)
    node.deliver("n2", News(seen("n3", 1, 2, 5)))
    for source, known, crashed in (
        ("n2", (2, 1), ""),
        ("n8", (5, 1), ""),
        ("n4", (), ""),
        ("n2", (1, 2), " before its crash"),
    ):
        if crashed:
            node.restart()
        is_stored = set(seen("n3", *known)) <= set(node.observe()["book"])
        news = told(node, node.deliver, source, News(seen("n3", *known)))
        batches = [batch for sent in news.values() for batch in sent]
        hint = "how you decide that an update is new" if any(batches) else "the case in which no update is new"
        expect(
            not news,
            f"n5 received {seen('n3', *known)} from {source}, all of which it had already received{crashed}, "
            f"but sent News({batches and batches[0]}) to {by_number(news)}",
            look_at=hint if is_stored else "whether you store new updates with self.keep",
            rule=None if is_stored else news_is_kept,
        )
    news = told(node, node.deliver, "n8", News((*seen("n3", 1), *ALL_NEW)))
    for neighbour, sent in news.items():
        sent = [one for sightings in sent for one in sightings]
        expect(
            sorted(sent) == sorted(ALL_NEW),
            "n5 received seven updates from n8, six of them new; the batch that it forwarded to "
            f"{neighbour} {differences(sent, ALL_NEW)}",
            look_at="whether you forward everything that arrived, or only the new updates",
        )
    written = [s for name, page in node.storage.items() if name.startswith("page ") for s in page]
    expect(
        len(written) == len(set(written)),
        f"n5 wrote updates to disk that were already there: {written}",
        rule=STORED_ONCE,
    )


@checks("3.1", "new updates are persisted with self.keep before they are forwarded", points=1)
def news_is_kept(program):
    node = tower_of(program)
    node.deliver("n2", News(seen("n3", 1, 2)))
    kinds = [effect[0] for effect in node.effects]
    expect("save" in kinds, "n5 received new updates but did not persist them, so a crash would lose them")
    expect(
        "send" not in kinds or kinds.index("save") < kinds.index("send"),
        "n5 forwarded an update before persisting it; after a crash, an origin could reuse that "
        "sequence number",
        look_at="the order of self.keep and self.send",
    )
    node.deliver("c1", Request(1, "post", "smoke"))
    wanted = ("n3 sees 1", "n3 sees 2", "smoke")
    got = book_of(node)
    expect_equal(got, wanted, "n5 received two updates and created one; the result of a read is wrong")
    node.restart()
    got = book_of(node)
    expect_equal(got, wanted, "after a crash, the result of a read at n5 is wrong")
    for count, id in ((1, "n1"), (2, "n2"), (3, "n1"), (12, "n6")):
        ids = tuple(f"n{number}" for number in range(1, count + 1))
        node, book = tower_of(program, id=id, ids=ids), set()
        sources = cycle((*grid(id, ids), "c1"))
        for numbers in ((10,), (2, 10), (9, 2, 1), (10, 3, 9), (1, 2), (), tuple(range(30, 0, -1)), (30, 31)):
            for source, origin in ((next(sources), "n1"), (next(sources), "n10")):
                expect_flooded(node, source, seen(origin, *numbers), book, grid(id, ids))
            if len(numbers) == 3:
                node.restart()


def expect_flooded(node, source, updates, book, neighbours):
    """Deliver `updates`: those not yet in `book` must be persisted, and then forwarded."""
    fresh = sorted(set(updates) - book)
    book.update(fresh)
    news = told(node, node.deliver, source, News(updates))
    received = f"{count_of(len(updates), 'update')} ({len(fresh)} new)"
    what = f"{node.id}, whose neighbours are {neighbours}, received {received} from {source}"
    early = takewhile(lambda effect: effect[0] != "send", node.effects)
    saves = [effect[1] for effect in early if effect[0] == "save"]
    pages = [page for save in saves for name, page in save.items() if name.startswith("page ")]
    kept = sorted(update for page in pages for update in page)
    expect(
        kept == fresh,
        f"{what}; what it persisted before sending {differences(kept, fresh)}",
        rule=news_is_kept if set(fresh) - set(kept) else STORED_ONCE,
    )
    wanted = [peer for peer in neighbours if fresh and peer != source]
    expect(
        by_number(news) == wanted,
        f"{what}; it forwarded to {by_number(news)}, expected {wanted}",
        rule=news_is_passed_on if fresh else known_news_stops,
    )
    for peer, batches in news.items():
        expect(
            [sorted(batch) for batch in batches] == [fresh],
            f"{what}; it sent {batches} to {peer}, expected one News with {fresh}",
            rule=ONE_BATCH,
        )


# -- 3.2 Anti-entropy --------------------------------------------------------------------------------

ONLY_TO_SOURCE = Requirement("a digest is answered with at most one News and one Digest, sent only to its source")
RETRIED = "any state that you keep about earlier responses, which may have been lost"


def push_advice(got, wanted, have):
    """Return where to look if the updates `got` were pushed instead of `wanted`, for the digest `have`."""
    if set(got) - set(wanted):
        return "how you compare an update's sequence number with the digest"
    missing = set(wanted) - set(got)
    if got and missing and missing == {update for update in wanted if update[0] not in have}:
        return "origins that the digest does not list: the sender has none of their updates"
    return ""


def comparing(program, *sightings, id="n5"):
    """A tower that has these in its book; 'how far it is' is what its own digests say."""
    node = tower_of(program, "AntiEntropy", id)
    if sightings:
        node.deliver("n2", News(tuple(sightings)))
    return node


def answers_to(node, digest, source="n9"):
    """What the node sends for a digest: News to the source, digests to it, and everything else."""
    before = len(node.sent)
    node.deliver(source, digest)
    sent = node.sent[before:]
    news = [m.sightings for to, m in sent if to == source and isinstance(m, News)]
    digests = [m for to, m in sent if to == source and isinstance(m, Digest)]
    return news, digests, len(sent) - len(news) - len(digests)


@checks(
    "3.2",
    "a node that is behind for some origin pulls with one digest of its own, marked is_answer",
    points=2,
    source=f"{DEMERS}, section 1.3: push-pull",
)
def lacking_is_pulled(program):
    few = (("n1", 1), ("n7", 1))  # n5 has n7's second, and not its first
    for have in ((("n1", 3),), (("n1", 1), ("n8", 1)), (("n1", 1), ("n7", 2)), few, (("n1", 1), ("n5", 1))):
        for book, own in ((seen("n1", 1, 2) + seen("n3", 1) + seen("n7", 2), (("n1", 2), ("n3", 1))), ((), ())):
            node, wanted = comparing(program, *book), Digest(own, is_answer=True)
            for time in ("", " (this is a retry, because the response was lost)"):
                _, digests, _ = answers_to(node, Digest(have))
                tower, upto = next((of, number) for of, number in have if number > dict(own).get(of, 0))
                hint = "how you compare the digest with self.have(), and what you send if this node is behind"
                if time:
                    hint = RETRIED
                elif digests:
                    hint = "the fields of the Digest that you send" if len(digests) == 1 else "how often you send it"
                elif tower not in dict(own):
                    hint = "origins that self.have() does not list: they count as 0, even this node itself"
                expect(
                    digests == [wanted],
                    f"n9's digest is {dict(have)} and n5's is {dict(own)}, so n5 lacks update {upto} from "
                    f"{tower}{time}; n5 sent {digests or 'no digest'} to n9, expected {wanted}",
                    look_at=hint,
                )


GROWTH = (
    (seen("n1", 1, 2) + seen("n10", 2), {"n1": 2}),
    (seen("n10", 1) + seen("n5", 1, 3), {"n1": 2, "n10": 2, "n5": 1}),
    (seen("n1", *range(3, 61)), {"n1": 60, "n10": 2, "n5": 1}),
)
"""Updates that reach one node in turn, and its own digest after each batch."""


def expect_reconciled(node):
    """Send one node many digests from two peers while its replica grows, and compare every response."""
    book = []
    for updates, own in GROWTH:
        node.deliver("n4", News(updates))
        book += updates
        digests = (
            own,
            {**own, "n1": own["n1"] - 1, "n10": own.get("n10", 0) + 1},  # ahead and behind, same sum
            {"n1": 9, "n2": 0},
            {"n10": 10},
            {**own, "n8": 1},
            {},  # a peer that has lost its disk
            {**own, "n5": 3},
            own,
        )
        for source, is_answer in (("n9", False), ("n9", True), ("n2", False)):
            for have in digests:
                digest = Digest(tuple(sorted(have.items())), is_answer)
                news, got, others = answers_to(node, digest, source)
                says = f"n5's own digest is {own}, and {source} sent {digest}"
                sent = sorted(update for batch in news for update in batch)
                lacking = sorted(update for update in book if update[1] > have.get(update[0], 0))
                expect(sent == lacking, f"{says}; n5's response {differences(sent, lacking)}")
                pulls = not is_answer and any(upto > own.get(origin, 0) for origin, upto in have.items())
                wanted = [Digest(tuple(sorted(own.items())), is_answer=True)] if pulls else []
                expect_equal(
                    got,
                    wanted,
                    f"{says}; the list of messages that n5 sent is wrong",
                    rule=lacking_is_pulled if pulls else answers_end_it if is_answer else equal_books_are_silent,
                )
                expect(
                    len(news) == bool(lacking) and not others,
                    f"{says}; n5 sent {len(news)} News to {source} and {count_of(others, 'other message')}, expected "
                    f"{int(bool(lacking))} and 0",
                    rule=ONLY_TO_SOURCE if lacking or others else equal_books_are_silent,
                )


@checks("3.2", "a response digest does not trigger another digest", points=1, look_at="digest.is_answer")
def answers_end_it(program):
    node = comparing(program, *seen("n1", 1))
    news, digests, _ = answers_to(node, Digest((("n1", 0), ("n8", 2)), is_answer=True))
    expect(
        not digests,
        f"n5 responded to a digest marked is_answer with {digests}; two nodes could continue like that "
        "forever",
    )
    expect_equal(
        news,
        [seen("n1", 1)],
        "n5 has one update, from n1, which n9's digest (marked is_answer) does not cover; n5 sent n9 the wrong "
        "batches",
        look_at="whether you send the missing updates to source, even if digest.is_answer",
        rule=lacking_is_pushed,
    )


@checks("3.2", "the source is sent exactly the updates that its digest does not cover", points=2)
def lacking_is_pushed(program):
    everything = seen("n1", 1, 2, 3) + seen("n3", 1) + seen("n7", 2) + seen("n9", 1)
    cases = (
        ((("n1", 1), ("n3", 1)), seen("n1", 2, 3) + seen("n7", 2) + seen("n9", 1)),
        ((), everything),
        ((("n1", 3), ("n7", 1), ("n9", 1)), seen("n3", 1) + seen("n7", 2)),
        ((("n1", 9), ("n3", 4), ("n7", 2), ("n9", 1)), ()),
    )
    for is_answer in (False, True):
        for have, wanted in cases:
            node = comparing(program, *everything)
            for time in ("", " for the second time, because the response was lost"):
                news, _, others = answers_to(node, Digest(have, is_answer))
                got = tuple(sorted(s for sightings in news for s in sightings))
                says = f"n9 sent {Digest(have, is_answer)}{time}"
                strays = [one for one in node.sent if one[0] != "n9" and isinstance(one[1], News | Digest)]
                expect(
                    not others,
                    f"{says}; n5 sent {count_of(others, 'other message')}, such as {(strays or node.sent)[-1:]}",
                    rule=ONLY_TO_SOURCE,
                )
                expect(
                    got == tuple(sorted(wanted)),
                    f"{says}; n5's response {differences(got, wanted)}",
                    look_at=RETRIED if time else push_advice(got, wanted, dict(have)),
                )
                expect(
                    len(news) == bool(wanted),
                    f"{says}; n5 sent {count_of(len(news), 'News message')}, expected {int(bool(wanted))}",
                    look_at="" if wanted else "the case in which the sender is missing nothing",
                    rule=ONLY_TO_SOURCE if wanted else equal_books_are_silent,
                )
    less = (("n1", 1), ("n3", 1))
    _, digests, _ = answers_to(comparing(program, *everything), Digest(less))
    expect(
        not digests,
        f"n9's digest {dict(less)} covers nothing that n5 lacks, but n5 responded with {digests}",
        look_at="when you send a digest back: only if the sender is ahead for some origin",
        rule=equal_books_are_silent,
    )
    expect_reconciled(comparing(program))
    expect_all_of_many(answers_to(comparing(program, *MANY), Digest(()))[0], "n5 had to push")


@checks("3.2", "a News or a Digest is sent only if it is needed", points=2)
def equal_books_are_silent(program):
    for sightings in ((), seen("n1", 1, 2) + seen("n9", 1)):
        node = comparing(program, *sightings)
        have = (("n1", 2), ("n9", 1)) if sightings else ()
        news, digests, others = answers_to(node, Digest(have))
        expect(
            not (news or digests or others),
            f"n9 and n5 have the same digest, {have}, but n5 sent {[*news, *digests]}",
        )


@checks("3.2", "two replicas converge in four messages", points=2)
def two_books_become_one(program):
    mine, theirs = seen("n1", 1, 2, 4) + seen("n5", 1), seen("n1", 1, 3) + seen("n9", 1, 2)
    pair = {"n5": comparing(program, *mine), "n9": comparing(program, *theirs, id="n9")}
    letters, count = [("n9", "n5", Digest((("n1", 1), ("n9", 2))))], 0
    while letters and count < 20:
        source, id, message = letters.pop(0)
        count, before = count + 1, len(pair[id].sent)
        pair[id].deliver(source, message)
        letters += [(id, to, m) for to, m in pair[id].sent[before:] if to == source]
    books = {id: book_of(node) for id, node in pair.items()}
    expect(
        books["n5"] == books["n9"] and len(books["n5"]) == 7,
        f"n5 had {len(mine)} updates and n9 had {len(theirs)}, 7 distinct ones in total; after the "
        f"exchange they have {books}",
    )
    expect(count <= 4, f"the exchange took {count} messages, expected at most two digests and two News")


# -- 3.3 Rumours -------------------------------------------------------------------------------------

HOT_NEWS = Requirement("each chosen peer gets one News with all the hot rumours")


def monger_of(program, *sightings, ids=NINE, role="Monger"):
    node = tower_of(program, role, ids=ids)
    node.deliver("n2" if "n2" in ids else ids[0], News(tuple(sightings)))
    return node


def a_round(node):
    """Who is told what in the next round."""
    expect(
        "round" in node.timers,
        f"{node.id} has a hot rumour but no pending timer 'round', so there will be no next round",
        look_at="whether every round that sends something also sets the timer",
        rule=rounds_end,
    )
    return told(node, node.fire, "round")


@checks("3.3", "each round contacts self.fanout distinct peers", points=2)
def fanout_is_kept(program):
    wanted = [tuple(sorted(seen("n3", 1) + seen("n4", 1)))]
    for role, fanout in (("Monger", FANOUT), ("Chatterbox", Chatterbox.fanout)):
        node = monger_of(program, *seen("n3", 1), *seen("n4", 1), role=role)
        for count in range(1, 31):
            news = a_round(node)
            expect(
                news,
                f"two rumours have had no Known reply, but n5 sent no News in round {count}",
                rule=tired_of_a_rumour,
            )
            expect(
                len(news) == fanout and set(news) <= set(node.system[1:9]),
                f"in round {count}, n5 contacted {by_number(news)}, expected {fanout} distinct peers "
                "(self.fanout)",
                look_at="how you choose the peers",
            )
            got = [[tuple(sorted(s)) for s in what] for what in news.values()]
            expect(
                got == [wanted] * fanout,
                f"in round {count}, n5 sent {news}; expected one News with both hot rumours for each "
                "chosen peer",
                rule=HOT_NEWS,
            )
    news = a_round(monger_of(program, *MANY))
    for batches in news.values() or [()]:
        expect_all_of_many(batches, "n5 had to spread", HOT_NEWS)


@checks("3.3", "each round chooses afresh, at random, from all of self.peers", points=2)
def all_peers_get_their_turn(program):
    node, reached, pairs = monger_of(program, *seen("n3", 1)), set(), set()
    for _ in range(80):
        news = a_round(node)
        reached |= set(news)
        pairs.add(tuple(by_number(news)))
    missed = [id for id in NINE if id != "n5" and id not in reached]
    expect(not missed, f"in 80 rounds, n5 never contacted {missed}; choose peers at random in each round")
    expect(
        len(pairs) > 8,
        f"in 80 rounds, n5 contacted only the groups {sorted(pairs)}; choose peers at random in each round",
    )
    for peer in ("n1", "n9"):
        node.deliver(peer, Known(seen("n3", 1)))
    node.deliver("n4", News(seen("n4", 1)))
    rounds = [set(a_round(node)) for _ in range(120)]
    missed = [id for id in NINE if id != "n5" and not any(id in chosen for chosen in rounds)]
    expect(
        not missed,
        f"after n1 and n9 replied with Known and n4 sent a new rumour, n5 never contacted {missed} in 120 "
        "rounds; choose from all of self.peers",
    )
    repeats = sum(bool(one & other) for one, other in pairwise(rounds))
    expect(
        repeats >= 28,  # five standard deviations below the mean of independent choices
        f"in 120 rounds, {repeats} had a peer in common with the round before, expected about 55; each "
        "round's choice must be independent of the earlier ones",
    )
    twins = [monger_of(program, *seen("n3", 1)) for _ in range(2)]
    one, other = ([by_number(a_round(twin)) for _ in range(6)] for twin in twins)
    expect(
        one == other,
        f"in two runs with the same seed, n5 contacted {one} and {other}, expected the same choices",
        look_at="whether you use self.random, which is seeded, rather than the random module",
        rule=Requirement("random choices come from self.random, so that a run can be replayed"),
    )


@checks(
    "3.3",
    "a rumour is spread until its own count of Known replies reaches self.tired, and then dropped",
    points=2,
    source=f"{DEMERS}, section 1.4: counter",
)
def tired_of_a_rumour(program):
    for role, tired in (("Monger", TIRED), ("Chatterbox", Chatterbox.tired)):
        node = monger_of(program, *seen("n3", 1), *seen("n4", 1), role=role)
        for count in range(1, tired + 1):
            node.deliver("n7", Known(seen("n3", 1)))
            spread = {s for what in a_round(node).values() for sightings in what for s in sightings}
            hot = set(seen("n4", 1)) | (set(seen("n3", 1)) if count < tired else set())
            expect(
                spread == hot,
                f"one rumour has had {count} Known {'reply' if count == 1 else 'replies'} (self.tired is {tired}) and "
                f"the other none; n5 spread {sorted(spread)}, expected {sorted(hot)}",
                look_at="how you compare each rumour's count in self.useless with self.tired, and which you send",
            )
    rumours = seen("n3", 1, 2, 3)
    node, replies = monger_of(program, *rumours), dict.fromkeys(rumours, 0)
    for turn in range(TIRED + 2):  # the rumours reach the threshold in consecutive rounds
        known = tuple(rumour for rumour in rumours[: turn + 1] if replies[rumour] < TIRED)
        node.deliver("n7", Known(known))
        replies.update({rumour: replies[rumour] + 1 for rumour in known})
        if turn == TIRED:  # and a new one arrives in between
            node.deliver("n2", News(seen("n4", 1)))
            replies[seen("n4", 1)[0]] = 0
        spread = {s for what in a_round(node).values() for sightings in what for s in sightings}
        hot = {rumour for rumour, count in replies.items() if count < TIRED}
        expect_equal(
            spread,
            hot,
            f"the numbers of Known replies are {replies} (self.tired is {TIRED}); n5 spread the wrong set of rumours",
            look_at="whether you change the count of a rumour that is still hot" if spread - hot else "",
        )


@checks("3.3", "a round sets the timer 'round' to ROUND_MS exactly when a rumour is still hot", points=1)
def rounds_end(program):
    node = monger_of(program, *seen("n3", 1))
    for _ in range(12):
        a_round(node)
        least, most = node.timers.get("round", (0, 0))
        expect(
            least == most == ROUND_MS * 1000,
            f"a rumour is hot, and n5's timers are {node.timers} (in µs); expected 'round' after ROUND_MS",
        )
    both = seen("n3", 1) + seen("n4", 1)
    node.deliver("n2", News(seen("n4", 1)))
    got = [sorted(s) for what in a_round(node).values() for s in what]
    expect(
        got == [sorted(both)] * FANOUT,
        f"n5 received a second rumour between two rounds and then spread {got}, expected both rumours",
        rule=HOT_NEWS,
    )
    for _ in range(TIRED + 1):  # more than enough, within one round
        node.deliver("n7", Known(both))
    news = a_round(node)
    has_rumours = any(batch for batches in news.values() for batch in batches)
    expect(
        not news,
        f"both rumours had {TIRED + 1} Known replies within one round (self.tired is {TIRED}), but n5 sent "
        f"{'rumours' if has_rumours else 'an empty News'} to {', '.join(sorted(news))}",
        look_at="the case where self.useless has already passed self.tired"
        if has_rumours
        else "the case in which no rumour remains",
        rule=Requirement("once every rumour has had self.tired or more Known replies, a round sends nothing"),
    )
    expect(not node.timers, f"no rumour is hot, but n5 set the timers {list(node.timers)}")
    for origin in ("n6", "n7"):  # new rumours arrive after the rounds have ended
        rumours = hot = seen(origin, *range(1, 13))
        node.deliver("n2", News(rumours))
        expect(
            "round" in node.timers,
            "n5 received new rumours after it had dropped all the old ones, but no round is scheduled",
            look_at="whether you remove dropped rumours from self.hot: on_news relies on that",
            rule=Requirement("a rumour that reaches the threshold is removed from self.hot"),
        )
        for dropped in ((), rumours[1:4], rumours[:1] + rumours[5:], rumours[4:5]):
            for _ in range(TIRED):
                node.deliver("n8", Known(dropped))
            hot = sorted(set(hot) - set(dropped))
            got = [sorted(batch) for batches in a_round(node).values() for batch in batches]
            expect(
                got == [hot] * (FANOUT if hot else 0),
                f"{count_of(len(dropped), 'rumour')} reached self.tired in one round, which leaves {hot}; n5 "
                f"sent {got}",
                rule=HOT_NEWS,
            )
            expect(
                ("round" in node.timers) == bool(hot),
                f"n5 should have {count_of(len(hot), 'hot rumour')}, and its timers are {list(node.timers)}; expected "
                "'round' only while a rumour is hot",
            )


@checks(
    "3.3",
    "with few peers, all of them are contacted",
    points=1,
    look_at="a fan-out that exceeds the number of peers",
)
def fewer_peers_than_fanout(program):
    for ids in (("n4", "n5"), ("n5", "n6")):
        node = monger_of(program, *seen("n3", 1), ids=ids)
        news = a_round(node)
        other = next(id for id in ids if id != "n5")
        expect(list(news) == [other], f"n5 has one peer, {other}, but contacted {by_number(news)}")
    news = a_round(monger_of(program, *seen("n3", 1), ids=("n4", "n5", "n6")))
    expect(
        by_number(news) == ["n4", "n6"],
        f"n5 has two peers and a fan-out of {FANOUT}, but contacted {by_number(news)}",
    )
    for role, fanout in (("Monger", FANOUT), ("Chatterbox", Chatterbox.fanout)):
        for count in (1, 2, 3, 4, 5, 20):
            ids = ("n5", *(f"n{number}" for number in range(6, 6 + count)))
            node = monger_of(program, *seen("n3", 1), ids=ids, role=role)
            for _ in range(3):
                to = [peer for peer, batches in a_round(node).items() for _ in batches]
                expect(
                    len(to) == len(set(to)) == min(fanout, count) and set(to) <= set(ids[1:]),
                    f"n5 has {count_of(count, 'peer')} and a fan-out of {fanout}, but contacted {to}; expected "
                    f"{count_of(min(fanout, count), 'distinct peer')}",
                    rule=fanout_is_kept if count > fanout else None,
                )


# -- 3.4 Parcels -------------------------------------------------------------------------------------

SENDS_NOTHING = Requirement("queue sends nothing: on_timer sends the batches")


def flush(node):
    """Fire the timer "flush", and return the batches that each receiver gets."""
    expect(
        "flush" in node.timers,
        f"{node.id} has queued updates, but no pending timer 'flush'; its timers are {list(node.timers)}",
        look_at="the condition for setting the timer, and whether you test it before adding to the outbox",
        rule=flush_is_not_put_off,
    )
    return told(node, node.fire, "flush")


def courier_of(program, id="n1", role="Courier"):
    return tower_of(program, role, id)


def flush_timers(node):
    """To what the timer "flush" was set in the last step, in µs."""
    return {effect[2:] for effect in node.effects if effect[0] == "set_timer" and effect[1] == "flush"}


@checks("3.4", "each neighbour gets all its updates in one batch", points=2)
def parcels_hold_all(program):
    node = courier_of(program)
    early = told(node, node.deliver, "n3", News(seen("n3", 1)))
    of_n4 = (("n4", 1, "n4 has a new disk"), *seen("n4", 1, 2))  # and counts from 1 again
    of_n4 += (*seen("n6", 1), ("n7", 1, "n6 sees 1"))  # n6 may have lost it; n7 saw the same
    early |= told(node, node.deliver, "n4", News(of_n4))
    early |= told(node, node.deliver, "c1", Request(1, "post", "smoke"))
    expect(
        not early,
        f"n1 sent to {by_number(early)} immediately",
        rule=SENDS_NOTHING,
    )
    parcels = {to: [tuple(sorted(s)) for s in what] for to, what in flush(node).items()}
    own = (("n1", 1, "smoke"),)
    wanted = {
        to: [own + (seen("n3", 1) if to != "n3" else ()) + (of_n4 if to != "n4" else ())] for to in NINE[1:]
    }
    odd = next((to for to in NINE[1:] if parcels.get(to) != wanted[to]), None)
    got = [one for parcel in parcels.get(odd, ()) for one in parcel]
    expect(odd is None or parcels.get(odd), f"n1 had a new update of its own, but sent no batch to {odd}")
    lost = {one for one in wanted.get(odd, [()])[0] if one not in got}
    is_whole = lost in ({*seen("n3", 1)}, {*of_n4}, {*own})
    is_returned = odd in ("n3", "n4") and not lost and any(origin == odd for origin, _, _ in got)
    hint = ""
    if got == list(own):
        hint = "whether a call keeps the updates that are already in self.outbox[neighbour]"
    elif is_whole:
        hint = "which neighbours you skip: only the one that the updates came from"
    elif lost:
        hint = "what you add to the outbox: all of `fresh` is new, and each update is a separate item"
    elif is_returned:
        hint = "whether you skip the source, and whether neighbours share one list"
    expect(
        odd is None,
        f"n1 received updates from n3 and n4 and then created one; its batch for {odd} "
        f"{differences(got, wanted.get(odd, [()])[0])}",
        hint,
        rule=no_parcel_for_the_source if is_returned else None,
    )
    node = tower_of(program, "Courier", "n1", NINE[:3])
    for batch in (MANY[:1], MANY[1:]):
        node.deliver("n2", News(batch))
    expect_all_of_many(flush(node).get("n3", ()), "n1 had to queue")


@checks("3.4", "the timer 'flush' is set to self.batch_ms once per batch, when the outbox stops being empty", points=2)
def flush_is_not_put_off(program):
    for role, batch_ms in (("Courier", BATCH_MS), ("Express", Express.batch_ms)):
        node = courier_of(program, role=role)
        node.deliver("n3", News(seen("n3", 1)))
        expect(
            flush_timers(node) == {(batch_ms * 1000,) * 2},
            "an update entered the empty outbox, and n1 set 'flush' to "
            f"{[most / 1000 for _, most in flush_timers(node)] or 'nothing'}, expected self.batch_ms "
            f"({batch_ms} ms)",
            look_at="the delay that you pass to set_timer" if flush_timers(node) else "the condition for setting it",
        )
        node.fire("flush")
    for batch in range(2, 5):
        node.deliver("n3", News(seen("n3", batch)))
        expect(flush_timers(node), "after one batch was sent, n1 did not set 'flush' for the next one")
        for number in range(5):
            node.deliver("n4", News(seen("n4", 10 * batch + number)))
            expect(
                not flush_timers(node),
                "n1 reset the timer while it was running, so a steady stream of updates would delay "
                "the batch forever",
                look_at="how you tell that updates are already waiting",
            )
        node.fire("flush")
    for id, ids in (("n1", NINE[:2]), ("n1", NINE[:3]), ("n1", (*NINE[:3], "n10")), ("n3", NINE[:4])):
        node, neighbours = tower_of(program, "Express", id, ids), star(id, ids)
        first, last = neighbours[0], neighbours[-1]
        numbers = iter(range(1, 1_000))
        for sources in ((first, last, "c1", first), ("c1", "c1", last), (last, last, first, "c2")):
            waiting = {}
            for source, size in zip(sources, (1, 2, 60, 1), strict=False):
                fresh = seen("n7", *islice(numbers, size))
                expect_queued(node, source, fresh, waiting, neighbours)
            batches = flush(node)
            for peer in neighbours:
                got, wanted = [s for batch in batches.get(peer, ()) for s in batch], waiting.get(peer, [])
                expect(
                    sorted(got) == sorted(wanted) and (peer in batches) == bool(wanted),
                    f"{id} received updates from {', '.join(sources)}; its batch for {peer} "
                    f"{differences(got, wanted) if wanted or got else 'is empty, expected no message'}",
                    rule=parcels_hold_all,
                )
    node, numbers = tower_of(program, "Express", "n1", NINE[:4]), iter(range(1, 10_000))
    for sizes in ([1] * 110, [1], [1_100, 1]):  # many small messages, and one large one, in a single batch
        waiting = {}
        for source, size in zip(cycle(("n2", "n3", "n2")), sizes):
            fresh = seen("n7", *islice(numbers, size))
            expect_queued(node, source, fresh, waiting, list(NINE[1:4]), after_ms=0.35)
        batches = flush(node)
        for peer in NINE[1:4]:
            got, wanted = [s for batch in batches.get(peer, ()) for s in batch], waiting.get(peer, [])
            expect(
                sorted(got) == sorted(wanted),
                f"n1 received {count_of(sum(sizes), 'update')} in {count_of(len(sizes), 'message')}; its batch for "
                f"{peer} {differences(got, wanted)}",
                rule=parcels_hold_all,
            )


def expect_queued(node, source, fresh, waiting, neighbours, after_ms=10):
    """Deliver `fresh` to an Express, check its timer, and add the updates to the model outbox `waiting`."""
    receivers, was_running = [peer for peer in neighbours if peer != source], "flush" in node.timers
    node.pass_ms(after_ms)
    sent = node.deliver(source, News(fresh))
    new = count_of(len(fresh), "new update")
    what = f"{node.id}, whose neighbours are {neighbours}, received {new} from {source}"
    expect(not sent, f"{what} and sent {count_of(len(sent), 'message')} at once, expected none", rule=SENDS_NOTHING)
    times = flush_timers(node)
    if waiting:
        expect(not times, f"{what} and reset 'flush', although a batch was already waiting")
        expect("flush" in node.timers, f"{what} and cancelled 'flush', although a batch was waiting")
    elif receivers and (times or not was_running):
        expect(
            times == {(Express.batch_ms * 1000,) * 2},
            f"{what} while its outbox was empty; it set 'flush' to "
            f"{[most / 1000 for _, most in times] or 'nothing'}, expected {Express.batch_ms} ms",
        )
    for peer in receivers:
        waiting.setdefault(peer, []).extend(fresh)


@checks("3.4", "updates are not sent back to their source", points=1, look_at="whether you skip the source")
def no_parcel_for_the_source(program):
    leaf = courier_of(program, "n4")
    leaf.deliver("n1", News(seen("n3", 1)))
    back = told(leaf, leaf.fire, "flush") if "flush" in leaf.timers else {}
    expect("n1" not in back, "n4 received an update from n1, its only neighbour, and sent it back to n1")
    expect(
        not back,
        f"n4's only neighbour is n1, but it sent a batch to {by_number(back)}",
        rule=Requirement("updates are queued only for self.neighbours"),
    )
    leaf.deliver("n1", News(seen("n3", 2)))
    leaf.deliver("c1", Request(1, "post", "smoke"))
    expect(
        "flush" in leaf.timers,
        "a client posted an update at n4, but no timer is set, so the update would never be sent",
        rule=flush_is_not_put_off,
    )
    parcel = told(leaf, leaf.fire, "flush")
    expect(
        parcel == {"n1": [(("n4", 1, "smoke"),)]},
        f"a client posted an update at n4, which sent {parcel}; expected only that update, sent to n1",
        rule=parcels_hold_all,
    )


# -- 3.5 The counter ---------------------------------------------------------------------------------


def counter_of(program, own=0):
    node = node_harness(program, "Counter", "n1", peers=("n2", "n3", "n4"), clients=("c1", "c2"))
    if own:
        node.deliver("c1", Request(1, "add", own))
    return node


def total_of(node):
    node.deliver("c2", Request(99, "total"))
    return node.sent_to("c2", Reply).result


@checks(
    "3.5",
    "the merge keeps the higher count for each node, and a missing entry counts as 0",
    points=2,
    source="Shapiro et al. 2011: G-counter",
)
def merge_is_a_maximum(program):
    node = counter_of(program, own=5)
    for counts, wanted in (
        ((("n2", 3),), 8),
        ((("n2", 2), ("n3", 4)), 12),
        ((("n1", 2), ("n2", 7), ("n3", 1)), 16),
        ((), 16),
        ((("n4", 1),), 17),
    ):
        before = dict(node.observe()["counts"])
        node.deliver("n2", Counts(counts))
        got = total_of(node)
        expect(
            got == wanted,
            f"n1 had {before} and received {dict(counts)} from n2; it now has {dict(node.observe()['counts'])}, with "
            f"a total of {got}, expected a total of {wanted}",
        )
    node.deliver("c2", Request(1, "add", 4))
    node.deliver("n2", Counts((("n2", 7),)))
    got = total_of(node)
    expect(
        got == 21,
        f"n1 had a total of 17, added 4 itself, and then merged nothing new; its total is {got}, expected 21",
    )


@checks("3.5", "the merge is idempotent and commutative", points=2)
def merge_is_idempotent(program):
    messages = (Counts((("n2", 3), ("n3", 1))), Counts((("n2", 5),)), Counts((("n3", 4), ("n4", 2))))
    for order in permutations(messages):
        node = counter_of(program, own=1)
        for message in (*order, *order, order[0]):
            node.deliver("n3", message)
        got = total_of(node)
        expect(got == 12, f"after merging {order} at least twice each, n1's total is {got}, expected 12")


def counts_sent(node, since):
    """Who was sent which counts from message number `since` on; a 0 says no more than a missing tower."""
    messages = node.sent[since:]
    return [(to, {tower: n for tower, n in getattr(m, "counts", ()) if n}) for to, m in messages]


@checks("3.5", "the sender gets the merged counts, once, exactly when it is behind in some entry", points=1)
def counts_are_answered(program):
    for counts, lacks in (
        ((("n1", 5), ("n2", 3)), False),
        ((("n1", 5), ("n2", 9)), False),
        ((("n1", 4), ("n2", 9)), True),
        ((("n1", 5),), True),
        ((), True),
    ):
        node = counter_of(program, own=5)
        node.deliver("n3", Counts((("n1", 5), ("n2", 3))))
        higher = max(3, dict(counts).get("n2", 0))
        wanted = [("n2", {"n1": 5, "n2": higher})] if lacks else []
        for time in ("", " for the second time, because the response was lost"):
            before = len(node.sent)
            node.deliver("n2", Counts(counts))
            got = counts_sent(node, before)
            expect(
                got == wanted,
                f"n1 had {{'n1': 5, 'n2': 3}} and received {dict(counts)} from n2{time}; it sent "
                f"{got or 'nothing'}, expected {wanted or 'nothing'}",
                look_at=RETRIED if time and lacks else "",
            )
    node = counter_of(program, own=1)
    before = len(node.sent)
    node.deliver("n2", Counts(()))
    got = counts_sent(node, before)
    expect(
        got == [("n2", {"n1": 1})],
        f"n1 had a count of 1 and received empty counts from n2; it sent {got}, expected its count to "
        "go to n2",
    )
    node = node_harness(program, "Counter", "n2", peers=("n1", "n10", "n3", "n4"), clients=("c1", "c2"))
    known = {}
    for source, counts in (
        ("n1", {}),
        ("n1", {"n1": 2, "n10": 9}),
        ("n3", {"n1": 2, "n3": 9}),  # as many entries and the same sum, but other nodes
        ("n3", {"n1": 2, "n10": 9, "n3": 9}),  # has caught up
        ("n3", {"n1": 1, "n10": 10, "n3": 9}),  # behind in one entry, ahead in the next
        ("n1", {"n1": 2, "n10": 10, "n3": 8}),
        ("n1", {"n1": 2, "n10": 9}),  # a delayed duplicate
        ("n10", {"n1": 3, "n10": 500, "n3": 9}),
        ("n10", {"n1": 3, "n10": 499, "n3": 9}),  # stale, even in the sender's own entry
        ("n1", {"n1": 3, "n10": 500, "n3": 9}),
        ("n4", {"n1": 3, "n10": 500, "n3": 9, "n4": 0}),
    ):
        what, before = f"n2 had {known} and received {counts} from {source}", len(node.sent)
        known = known | {id: count for id, count in counts.items() if count > known.get(id, 0)}
        node.deliver(source, Counts(tuple(sorted(counts.items()))))
        is_behind = any(count > counts.get(id, 0) for id, count in known.items())
        got, wanted = counts_sent(node, before), [(source, known)] if is_behind else []
        merged = {id: count for id, count in dict(node.observe()["counts"]).items() if count}
        expect_equal(merged, known, f"{what}; its state is wrong", rule=merge_is_a_maximum)
        expect_equal(got, wanted, f"{what}; the list of messages that it sent is wrong")
    for seed, peers in enumerate((("n1",), ("n1", "n10", "n3"), (*NINE[2:], "n1", "n10"))):
        node = node_harness(program, "Counter", "n2", peers=peers, clients=("c1",))
        expect_counter_follows_model(node, peers, Random(seed))


def expect_counter_follows_model(node, peers, random):
    """Compare a counter with a model through additions (also of 0), gossip, stale messages and restarts."""
    replicas, messages = {id: {} for id in (node.id, *peers)}, []
    known = replicas[node.id]
    for number in range(1, 61):
        id, amount = random.choice(list(replicas)), random.choice((0, 0, 1, 300)) if number > 12 else 0
        replicas[id][id] = replicas[id].get(id, 0) + amount
        if id == node.id:
            node.deliver("c1", Request(number, "add", amount))
        if number % 25 == 0:
            node.restart()
            known.clear()
            known.update(node.observe()["counts"])  # merged counts may or may not have been saved
        source, other = random.choice(peers), random.choice((node.id, random.choice(peers)))
        if random.random() < 0.5:
            replicas[source] |= {id: max(n, replicas[source].get(id, 0)) for id, n in replicas[other].items()}
        messages.append((source, dict(replicas[source])))
        source, counts = random.choice((messages[-1], random.choice(messages)))
        what, before = f"{node.id} had {known} and received {counts} from {source}", len(node.sent)
        known |= {id: max(count, known.get(id, 0)) for id, count in counts.items()}
        node.deliver(source, Counts(tuple(sorted(counts.items()))))
        positive = {id: count for id, count in known.items() if count}
        is_behind = any(count > counts.get(id, 0) for id, count in known.items())
        got, wanted = counts_sent(node, before), [(source, positive)] if is_behind else []
        stored = dict(node.observe()["counts"])
        may_respond = stored.keys() > counts.keys()  # passing on a 0 ends only if the receiver stores it
        merged = {id: count for id, count in stored.items() if count}
        expect_equal(merged, positive, f"{what}; its state is wrong", rule=merge_is_a_maximum)
        expect(
            got == wanted or (may_respond and got == [(source, positive)]),
            f"{what}; it sent {got or 'nothing'} (entries of 0 not shown), expected {wanted or 'nothing'}",
        )


# -- Part G: all together ----------------------------------------------------------------------------


def posts(clients, each, *, ids):
    """Each client posts at a tower of its own, and its texts are all different."""
    return {
        f"c{c}": [("post", ids[c % len(ids)], f"c{c} sees {n}") for n in range(1, each + 1)]
        for c in range(1, clients + 1)
    }


def towers(role, count, *, clients=3, each=5, gap_ms=20):
    ids = [f"n{number}" for number in range(1, count + 1)]
    return System.of(count, role, client="Watcher", workload=posts(clients, each, ids=ids), gap_ms=gap_ms)


def books(run):
    """The texts that each living tower has."""
    ids = [id for id in run.system.node_ids if run.is_up(id)]
    return {id: {text for _, _, text in run.observe(id).get("book", ())} for id in ids}


def all_have_all(run):
    """The judge's question: what was confirmed is everywhere, all books are equal, nothing was invented."""
    asked = {op.value for op in run.history if op.f == "post"}
    confirmed = {op.value for op in run.history if op.f == "post" and op.outcome == "ok"}
    have = books(run)
    for id, texts in have.items():
        if texts - asked:
            return f"{id} has {sorted(texts - asked)[:2]}, which no client posted"
    union = set().union(*have.values()) | confirmed
    lacking = [(id, sorted(union - texts)) for id, texts in have.items() if union - texts]
    return (
        f"{lacking[0][0]} is missing {lacking[0][1][:3]} (nodes with missing updates: {len(lacking)})"
        if lacking
        else ""
    )


@Requirement("every node ends up with every acknowledged update, and only with posted ones")
def expect_all_have_all(run, when):
    if run.violation is None:
        lacking = all_have_all(run)
        expect(not lacking, f"{when}, {lacking}")
        expect(any(op.outcome == "ok" for op in run.history), "no client's operation succeeded")


@checks("3.G", "all nodes converge after a partition heals", points=3)
def partitions_heal(program):
    for count, runs in ((9, 4), (5, 4)):

        def play(run, count=count):
            run.is_directed = True
            chance = Stream(run.seed, "sides")
            side = chance.some(run.system.node_ids)[: count // 2]
            rest = [id for id, _ in run.system.members if id not in side]
            run.at(0, run.partition, side, rest).at(2_500, run.heal)
            run.run(12_000)
            expect_all_have_all(run, "9.5 s after the partition healed")

        scenarios(program, towers("AntiEntropy", count, each=8), play, runs=runs, needs=("partition", "cut"))


def trouble(run, chance):
    """Hurt some towers, or the lines between them, for a while."""
    ids = run.system.node_ids
    match chance.below(4):
        case 0:
            run.crash(chance.choice(ids))
        case 1:
            run.crash_within(chance.choice(ids), chance.below(4))
        case 2:
            some = chance.some(ids)
            run.partition(some, [id for id in ids if id not in some])
        case 3:
            for id in chance.some(ids):
                run.cut(chance.choice([other for other in ids if other != id]), id)


def mend(run):
    run.heal()
    for id in run.system.node_ids:
        run.restart(id)


def troubled(run, until_ms=2_500):
    """Trouble again and again until `until_ms`, then none."""
    chance = Stream(run.seed, "trouble")
    for at_ms in range(100, until_ms, 200):
        run.at(at_ms, trouble, run, chance).at(at_ms + 150, mend, run)
    run.run(until_ms)
    calm(run)


HOSTILE = Link(delay_ms=(1, 30), loss=0.15, duplication=0.15, tail=0.1, tail_ms=250)


@checks("3.G", "no acknowledged update is lost despite loss, duplication and crashes", points=3)
def nothing_is_lost(program):
    def play(run):
        troubled(run)
        run.run(15_000)
        expect_all_have_all(run, "12.5 s after the last fault")

    needs = ("loss", "duplication", "late", "crash", "restart", "partition", "cut")
    scenarios(program, towers("AntiEntropy", 7, each=10), play, runs=6, link=HOSTILE, needs=needs)


@checks("3.G", "converged nodes exchange only digests", points=2)
def agreeing_is_cheap(program):
    def play(run):
        run.run(4_000)
        before = messages_between_nodes(run)
        run.run(10_000)
        each = (messages_between_nodes(run) - before) / 6 / len(run.system.nodes)
        expect_all_have_all(run, "after 10 s without a fault")
        expect(
            each <= 1.2,
            f"all nodes have the same updates, but each sends {each:.1f} messages per second; one "
            "digest is enough",
        )

    scenarios(program, towers("AntiEntropy", 9), play, runs=4)


@checks("3.G", "updates still spread after the hub crashes", points=2)
def hubs_may_burn(program):
    for role in ("Star", "Courier"):

        def play(run):
            run.is_directed = True
            run.at(30, run.crash, "n1")
            run.run(25_000)
            expect_all_have_all(run, "25 s after the hub crashed")

        scenarios(program, towers(role, 8, each=4), play, runs=4, needs=("crash",))


@checks(
    "3.G",
    "a rumour reaches almost every node and then dies out",
    points=3,
    source=f"{DEMERS}, section 1.4: residue and traffic",
    not_shown="that every node is reached: a rumour can die out too early",
)
def rumours_spread_and_die(program):
    def play(run):
        run.run(6_000)
        if run.violation is None:
            known = sum(len(times) for times in heard_at(run).values()) / (6 * 50)
            expect(known > 0.85, f"the rumours reached only {known:.0%} of the 50 nodes, expected about 98%")
            each, late = messages_between_nodes(run) / 6, messages_between_nodes(run)
            expect(
                each < 900, f"each rumour took {each:.0f} messages among 50 nodes, expected fewer than 900"
            )
            run.run(8_000)
            expect(
                messages_between_nodes(run) == late,
                "6 s after the rumours started, nodes are still spreading them",
            )

    system = towers("Monger", 50, clients=6, each=1)
    scenarios(program, system, play, runs=4, link=Link(delay_ms=(1, 20)))


@checks("3.G", "rumour mongering with anti-entropy reaches every node", points=2)
def backed_rumours_reach_all(program):
    def play(run):
        run.is_directed = True
        run.at(0, run.isolate, "n7").at(3_000, run.heal)
        run.run(15_000)
        expect_all_have_all(run, "12 s after the partition healed")

    link = Link(delay_ms=(1, 30), loss=0.2, duplication=0.1)
    scenarios(program, towers("BackedMonger", 12, each=3), play, runs=6, link=link, needs=("loss", "cut"))


def rush(program, role, *, messages, median_ms, most_ms):
    """25 towers, lines of 100 ms, a sighting every 10 ms for 4 s; the keepers stand beside their towers."""
    ids = [f"n{number}" for number in range(1, 26)]
    work = {f"c{n}": [("post", f"n{n}", f"{n}.{i}") for i in range(16)] for n in range(1, 26)}
    system = System.of(25, role, client="Watcher", workload=work, gap_ms=250)

    def play(run):
        for client in system.client_ids:
            for id in ids:
                run.network.set_link(client, id, delay_ms=(0, 0))
                run.network.set_link(id, client, delay_ms=(0, 0))
        run.run(4_000 + most_ms)
        if run.violation is None:
            _within(run, messages, median_ms, most_ms)

    scenarios(program, system, play, runs=1, link=Link(delay_ms=(100, 100)))


def _within(run, messages, median_ms, most_ms):
    heard = heard_at(run).values()
    unheard = sum(25 - len(times) for times in heard)
    expect(
        len(heard) == 400 and not unheard,
        f"of 400 updates, {400 - len(heard)} were never sent, and {unheard} deliveries of the others "
        "are missing",
        rule=Requirement("every update reaches every node"),
    )
    late = [max(times.values()) - min(times.values()) for times in heard]
    each = messages_between_nodes(run) / 400
    expect(
        each < messages, f"each update took {each:.1f} messages between nodes, expected fewer than {messages}"
    )
    median = statistics.median(late)
    expect(
        median < median_ms and max(late) < most_ms,
        f"the time to reach all nodes has a median of {median:.0f} ms and a maximum of {max(late):.0f} "
        f"ms, expected under {median_ms} and {most_ms} ms",
    )


@checks(
    "3.G",
    "star: under 30 messages per update, median latency under 400 ms, maximum under 600 ms",
    points=3,
    source="Gossip Glomers, challenge 3d",
)
def efficient_and_quick(program):
    rush(program, "Star", messages=30, median_ms=400, most_ms=600)


@checks(
    "3.G",
    "batching: under 20 messages per update, median latency under 1 s, maximum under 2 s",
    points=3,
    source="Gossip Glomers, challenge 3e",
)
def efficient_and_thrifty(program):
    rush(program, "Courier", messages=20, median_ms=1_000, most_ms=2_000)


def hikers(count, *, clients=4, each=6):
    """Each client counts hikers at a tower of its own, and asks there for the total each time."""
    work = {}
    for c in range(1, clients + 1):
        at = f"n{c % count + 1}"
        work[f"c{c}"] = [call for n in range(each) for call in (("add", at, 1 + (c + n) % 5), ("total", at))]
    return System.of(count, "Counter", client="Watcher", workload=work, gap_ms=60)


def counted(run):
    """The total that each tower would tell."""
    return {id: sum(dict(run.observe(id).get("counts", ())).values()) for id in run.system.node_ids}


def added(run, *outcomes):
    return sum(op.value for op in run.history if op.f == "add" and op.outcome in outcomes)


@checks("3.G", "the counter converges to the sum of all increments", points=3)
def totals_are_right(program):
    def play(run):
        troubled(run)
        run.run(9_000)
        if run.violation is None:
            least, most, totals = added(run, "ok"), added(run, "ok", "info"), counted(run)
            expect(
                len(set(totals.values())) == 1 and least <= totals["n1"] <= most,
                f"the nodes' totals are {totals}; the acknowledged increments add up to {least}, and "
                f"those with unknown outcome to {most - least}",
            )

    needs = ("loss", "duplication", "crash", "restart", "partition", "cut")
    scenarios(program, hikers(5), play, runs=6, link=HOSTILE, judge=never_too_many, needs=needs)


def never_too_many(run):
    """The judge: a total that was told never exceeds the additions that had been asked for by then."""
    for read in run.history:
        if read.f == "total" and read.outcome == "ok":
            asked = sum(op.value for op in run.history if op.f == "add" and op.invoked < read.returned)
            if read.result > asked:
                return Violation(
                    "no increment is counted twice",
                    f"{read}, but the increments requested by then add up to only {asked}",
                )
    return None


@checks("3.G", "a node's total never decreases", points=1)
def totals_never_sink(program):
    def play(run):
        run.run(5_000)
        told_so_far = {}
        for read in run.history:
            if read.f == "total" and read.outcome == "ok":
                before = told_so_far.get(read.key, 0)
                expect(
                    read.result >= before, f"{read.key} reported a total of {before}, and later {read.result}"
                )
                told_so_far[read.key] = read.result

    link = Link(delay_ms=(1, 30), duplication=0.2, tail=0.2, tail_ms=600)
    scenarios(program, hikers(4, each=12), play, runs=4, link=link, needs=("duplication", "late"))
