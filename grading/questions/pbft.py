"""Questions for lab 11: quorums in PBFT (Castro and Liskov, 1999).

The primary proposes a request in a *pre-prepare*, and each backup votes for it with a *Prepare*. The request
is *prepared* at a replica that has matching votes from a quorum.
"""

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
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.pbft_messages import (
    PbftCluster,
    PbftVote,
    Prepares,
    draw_cluster,
    draw_prepares,
    draw_replies,
    has_equivocation,
)
from labkit.course.study.question_format import Block, Part, Question

# The PBFT cluster has 7 replicas, of which f = 2 may be Byzantine.
_PREPARE_QUORUM = 5  # 2f + 1
_REPLY_QUORUM = 3  # f + 1


def pbft_quorums(draw: Draw) -> Draft | None:
    """Ask when a request is prepared, when a client accepts a result, and for another cluster's quorum."""
    cluster = draw_cluster(draw)
    prepares = draw_prepares(draw, cluster)
    if has_equivocation(prepares, cluster.pre_prepare):
        return None  # implementations differ on whether a sender's second, conflicting Prepare counts
    prepared_row, prepared_notes = _prepared_after(
        prepares, cluster.pre_prepare, voters=[cluster.primary, cluster.backup]
    )
    if prepared_row is None or prepared_row != draw.target(range(5, 10)):
        return None

    replies = draw_replies(draw, cluster)
    accepted_row, accepted_notes = _accepted_after(replies)
    # Reject the replies if the client never accepts a result, or if the first three already suffice.
    if accepted_row is None or accepted_row <= _REPLY_QUORUM:
        return None

    other_size = _draw_other_size(draw)
    parts = [
        integer(
            f"After which message is the request first prepared at {cluster.backup}?",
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
        _quorum_size_part(other_size),
    ]
    data = {
        "view": cluster.pre_prepare.view,
        "number": cluster.pre_prepare.number,
        "primary": cluster.primary,
        "backup": cluster.backup,
        "faulty": cluster.faulty,
        "prepares": [[sender, *vote] for sender, vote in prepares],
        "replies": [list(reply) for reply in replies],
        "other_size": other_size,
    }
    return Draft(_body(cluster, prepares, replies), parts, data)


def _prepared_after(
    prepares: Prepares, expected: PbftVote, voters: list[str]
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


def _draw_other_size(draw: Draw) -> int:
    """Draw the size of a second cluster. Its remainder modulo 3 is the same in all exam versions."""
    sizes = [size for size in range(5, 21) if size != 7]
    drawn = draw.pick(sizes)
    equivalent = [size for size in sizes if size % 3 == drawn % 3]
    return draw.variant_values([drawn], equivalent)[0]


def _body(cluster: PbftCluster, prepares: Prepares, replies: list[tuple[str, int]]) -> list[Block]:
    primary = cluster.primary
    backup = cluster.backup
    view, number, _ = cluster.pre_prepare
    prepare_rows = [[sender, *vote] for sender, vote in prepares]
    senders, results = zip(*replies, strict=True)
    return [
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
    ]


def _quorum_size_part(n: int) -> Part:
    f = (n - 1) // 3
    quorum = (n + f) // 2 + 1  # the smallest size at which two quorums share f + 1 replicas
    return vector(
        f"Another cluster has {n} replicas. Give the largest f that it can tolerate, and then, for "
        "that f, the smallest quorum size such that any two quorums share a correct replica.",
        answer=[f, quorum],
        steps=[
            f"The largest f with 3f + 1 ≤ {n} is {f}.",
            f"Two quorums of size q share at least 2q − {n} replicas, which must be at least f + 1 "
            f"= {f + 1}.",
            f"The smallest such q is {quorum}.",
        ],
    )


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _counting_messages(question: Question) -> AnswersByPart:
    data = question.data
    expected = [data["view"], data["number"], "d1"]
    matching = [row for row, (_, *vote) in enumerate(data["prepares"], 1) if vote == expected]
    prepared = matching[2]  # the primary, the backup and three messages make five
    results = [result for _, result in data["replies"]]
    accepted = next(
        row for row, result in enumerate(results, 1) if results[:row].count(result) == _REPLY_QUORUM
    )
    return {"a": prepared, "b": accepted}


def _counting_any_prepare(question: Question) -> AnswersByPart:
    data = question.data
    expected = PbftVote(data["view"], data["number"], digest="d1")
    all_matching = [(sender, expected) for sender, *_ in data["prepares"]]
    row, _ = _prepared_after(all_matching, expected, voters=[data["primary"], data["backup"]])
    return {"a": row}


def _quorums_of_2f_plus_1(question: Question) -> AnswersByPart:
    f = (question.data["other_size"] - 1) // 3
    return {"c": (f, 2 * f + 1)}


PBFT_QUORUMS = Kind(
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
    # A question belongs to a case if each misconception loses exactly these points on it.
    cases=(
        QuestionCase(
            "senders repeat themselves, and n is not 3f + 1",
            points_lost_by={_counting_messages: 3, _counting_any_prepare: 2, _quorums_of_2f_plus_1: 1},
            hard=True,
        ),
        QuestionCase(
            "only a repeated Prepare can mislead, and n is not 3f + 1",
            points_lost_by={_counting_messages: 2, _counting_any_prepare: 2, _quorums_of_2f_plus_1: 1},
            hard=True,
        ),
        QuestionCase(
            "senders repeat themselves, and n is 3f + 1",
            points_lost_by={_counting_messages: 3, _counting_any_prepare: 2, _quorums_of_2f_plus_1: 0},
        ),
    ),
)
KINDS = (PBFT_QUORUMS,)
