"""Questions for lab 11: quorums in PBFT (Castro and Liskov, 1999).

The primary proposes a request in a *pre-prepare*, and each backup votes for it with a *Prepare*. The request
is *prepared* at a replica that has matching votes from a quorum.

For exams and practice, ``catalog.py`` calls the generator `pbft_quorums`. It draws a random scenario, and
returns a question with parts (a), (b), ... and their worked answers. If the scenario would make a poor
question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from grading.questions.drafting import (
    Draft,
    Draw,
    RuleParagraph,
    integer,
    listing,
    numbered,
    numbers,
    table,
    vector,
)
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Question

# The PBFT cluster has 7 replicas, of which f = 2 may be Byzantine.
_PREPARE_QUORUM = 5  # 2f + 1
_REPLY_QUORUM = 3  # f + 1


class _PbftVote(NamedTuple):
    """The view, sequence number and request digest in a pre-prepare or a Prepare."""

    view: int
    number: int
    digest: str


class _PbftCluster(NamedTuple):
    """The replicas' roles, and the primary's pre-prepare, which `backup` has accepted."""

    replicas: list[str]
    primary: str
    backup: str
    faulty: list[str]
    pre_prepare: _PbftVote


_Prepares = list[tuple[str, _PbftVote]]
"""Prepare messages as (sender, vote), in order of arrival."""


def _prepared_after(
    prepares: _Prepares, expected: _PbftVote, voters: list[str]
) -> tuple[int | None, list[str]]:
    """Return the row of the Prepare that completes a quorum of five, if any, and the worked answer."""
    notes = [f"A quorum is 2f + 1 = 5 replicas. The count starts at 2, with {listing(voters)}."]
    for row, (sender, vote) in enumerate(prepares, 1):
        if vote.view != expected.view:
            notes.append(f"Message {row} has a different view.")
        elif vote.number != expected.number:
            notes.append(f"Message {row} has a different sequence number.")
        elif vote.digest != expected.digest:
            notes.append(f"Message {row} has a different digest.")
        elif sender in voters:
            notes.append(f"Message {row} adds nothing, because {sender} is already counted.")
        else:
            voters = [*voters, sender]
            notes.append(f"Message {row} adds {sender}, which makes {len(voters)}.")
            if len(voters) == _PREPARE_QUORUM:
                return row, notes
    return None, notes


def _accepted_after(replies: list[tuple[str, int]]) -> tuple[int | None, list[str]]:
    """Return the row of the reply that lets the client accept a result, if any, and the worked answer."""
    for row, (_, result) in enumerate(replies, 1):
        senders = sorted({sender for sender, other in replies[:row] if other == result})
        if len(senders) == _REPLY_QUORUM:
            return row, [
                "The client needs f + 1 = 3 distinct replicas with the same result, so that one is correct.",
                f"This first holds at reply {row}, when {listing(senders)} have all returned {result}.",
            ]
    return None, []


def _draw_cluster(draw: Draw) -> _PbftCluster:
    """Draw the roles of the replicas n1 to n7. The primary of view v is replica v + 1.

    The view, and so the primary's name, varies between exam versions. Its position in `replicas` does not,
    so that later draws from that list pick the same roles in every version.
    """
    primary_position = draw.between(1, 6)
    number = draw.pick(draw.variant_order(range(2, 10)))
    (view,) = draw.variant_values([primary_position], range(1, 7))
    primary = f"n{view + 1}"
    replicas = draw.variant_order(f"n{i}" for i in range(1, 8) if i != view + 1)
    replicas.insert(primary_position, primary)

    backup = draw.pick(name for name in replicas if name != primary)
    others = [name for name in replicas if name != backup]
    faulty = sorted(draw.sample(others, 2), key=replicas.index)
    return _PbftCluster(replicas, primary, backup, faulty, _PbftVote(view, number, digest="d1"))


def _draw_prepares(draw: Draw, cluster: _PbftCluster) -> _Prepares:
    """Draw nine Prepares. Any sender may vote for the previous request, and a faulty one may also lie."""
    senders = [name for name in cluster.replicas if name != cluster.backup]
    if cluster.primary not in cluster.faulty:
        senders.remove(cluster.primary)  # a correct primary sends no Prepare

    matching = cluster.pre_prepare
    previous_request = matching._replace(number=matching.number - 1, digest="d0")
    conflicting = matching._replace(digest="d2")
    old_view = matching._replace(view=matching.view - 1)

    prepares = []
    for _ in range(9):
        sender = draw.pick(senders)
        votes = [matching, matching, previous_request]
        if sender in cluster.faulty:
            votes += [conflicting, conflicting, old_view]
        prepares.append((sender, draw.pick(votes)))
    return prepares


def _has_equivocation(prepares: _Prepares, expected: _PbftVote) -> bool:
    """Whether a sender votes for two digests with the expected view and sequence number."""
    first_digest: dict[str, str] = {}
    for sender, vote in prepares:
        if vote.view == expected.view and vote.number == expected.number:
            first_digest.setdefault(sender, vote.digest)
            if vote.digest != first_digest[sender]:
                return True
    return False


def _draw_replies(draw: Draw, cluster: _PbftCluster) -> list[tuple[str, int]]:
    """Draw (sender, result) pairs. Faulty replicas reply twice as often, and agree on a wrong result."""
    right, wrong = draw.sample(draw.variant_order(range(10, 100)), 2)
    senders = [draw.pick(cluster.replicas + cluster.faulty) for _ in range(8)]
    return [(sender, wrong if sender in cluster.faulty else right) for sender in senders]


def _draw_other_size(draw: Draw) -> int:
    """Draw the size of a second cluster. Its remainder modulo 3 is the same in all exam versions."""
    sizes = [size for size in range(5, 21) if size != 7]
    drawn = draw.pick(sizes)
    equivalent = [size for size in sizes if size % 3 == drawn % 3]
    return draw.variant_values([drawn], equivalent)[0]


def pbft_quorums(draw: Draw) -> Draft | None:
    """Ask when a request is prepared, when a client accepts a result, and for another cluster's quorum."""
    cluster = _draw_cluster(draw)
    primary = cluster.primary
    backup = cluster.backup
    view, number, _ = cluster.pre_prepare

    prepares = _draw_prepares(draw, cluster)
    if _has_equivocation(prepares, cluster.pre_prepare):
        return None  # implementations differ on whether a sender's second, conflicting Prepare counts
    prepared_row, prepared_notes = _prepared_after(prepares, cluster.pre_prepare, voters=[primary, backup])
    wanted_row = 5 + draw.answer_selector % 5
    if prepared_row is None or prepared_row != wanted_row:
        return None

    replies = _draw_replies(draw, cluster)
    accepted_row, accepted_notes = _accepted_after(replies)
    # Reject the replies if the client never accepts a result, or if the first three already suffice.
    if accepted_row is None or accepted_row <= _REPLY_QUORUM:
        return None

    n = _draw_other_size(draw)
    f = (n - 1) // 3
    quorum = (n + f) // 2 + 1  # the smallest size at which two quorums share f + 1 replicas
    prepare_rows = [[sender, *vote] for sender, vote in prepares]
    senders, results = zip(*replies, strict=True)
    return Draft(
        body=[
            f"A PBFT cluster has 7 replicas, of which at most f = 2 are Byzantine. In view {view}, the "
            f"primary is {primary}. Backup {backup} has accepted the primary's pre-prepare for sequence "
            f"number {number} with digest d1, and has sent its own Prepare. It then receives these "
            "correctly signed Prepare messages.",
            numbered(["message", "sender", "view", "sequence number", "digest"], prepare_rows),
            f"The pre-prepare counts as the primary's vote, and {backup}'s own Prepare counts too.",
            RuleParagraph(
                "A request is prepared once a quorum of 2f + 1 replicas agrees on its view, sequence number "
                "and digest."
            ),
            "Later, a client receives these replies to one request, in order. It sees no other messages.",
            table(
                ["reply", *numbers(len(replies))],
                [["sender", *senders], ["result", *results]],
            ),
        ],
        parts=[
            integer(
                f"After which message is the request first prepared at {backup}?",
                prepared_row,
                prepared_notes,
                points=2,
            ),
            integer(
                "After which reply can the client first accept a result? It must be sure that a correct "
                "replica has sent that result.",
                answer=accepted_row,
                steps=accepted_notes,
            ),
            vector(
                f"Another cluster has {n} replicas. Give the largest f that it can tolerate, and then, for "
                "that f, the smallest quorum size such that any two quorums share a correct replica.",
                answer=[f, quorum],
                steps=[
                    f"The largest f with 3f + 1 ≤ {n} is {f}.",
                    f"Two quorums of size q share at least 2q − {n} replicas, which must be at least f + 1 "
                    f"= {f + 1}.",
                    f"The smallest such q is {quorum}.",
                ],
            ),
        ],
        data={
            "view": view,
            "number": number,
            "primary": primary,
            "backup": backup,
            "faulty": cluster.faulty,
            "prepares": prepare_rows,
            "replies": [list(reply) for reply in replies],
            "other_size": n,
        },
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _counting_messages(question: Question) -> dict[str, Any]:
    data = question.data
    expected = [data["view"], data["number"], "d1"]
    matching = [row for row, (_, *vote) in enumerate(data["prepares"], 1) if vote == expected]
    prepared = matching[2]  # the primary, the backup and three messages make five
    results = [result for _, result in data["replies"]]
    accepted = next(
        row for row, result in enumerate(results, 1) if results[:row].count(result) == _REPLY_QUORUM
    )
    return {"a": prepared, "b": accepted}


def _counting_any_prepare(question: Question) -> dict[str, Any]:
    data = question.data
    expected = _PbftVote(data["view"], data["number"], digest="d1")
    all_matching = [(sender, expected) for sender, *_ in data["prepares"]]
    row, _ = _prepared_after(all_matching, expected, voters=[data["primary"], data["backup"]])
    return {"a": row}


def _quorums_of_2f_plus_1(question: Question) -> dict[str, Any]:
    f = (question.data["other_size"] - 1) // 3
    return {"c": (f, 2 * f + 1)}


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="11",
        sample=pbft_quorums,
        title="PBFT quorums",
        minutes=6,
        points=4,
        misconceptions={
            "a repeated message counts again": _counting_messages,
            "a Prepare counts whatever its view, number and digest": _counting_any_prepare,
            "a quorum is 2f + 1 in a cluster of any size": _quorums_of_2f_plus_1,
        },
        cases=(
            QuestionCase("senders repeat themselves, and n is not 3f + 1", losses=(3, 2, 1), hard=True),
            QuestionCase(
                "only a repeated Prepare can mislead, and n is not 3f + 1", losses=(2, 2, 1), hard=True
            ),
            QuestionCase("senders repeat themselves, and n is 3f + 1", losses=(3, 2, 0)),
        ),
    ),
)
