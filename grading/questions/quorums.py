"""Questions for labs 05 and 11: read and write quorums, and PBFT quorums (Castro and Liskov, 1999).

A generator draws a random scenario and returns its question, or None to reject the scenario and be called
again. `draw.case` is a random number that stays fixed across these calls, and selects the type of answer.
`draw.order` and `draw.respaced` vary only the names and values between the versions of an exam.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from grading.questions.drafting import (
    Draft,
    Draw,
    Rule,
    integer,
    listing,
    numbered,
    numbers,
    subset,
    table,
    vector,
)
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Part, Question

REPLICAS = ["n1", "n2", "n3", "n4", "n5"]


# The PBFT cluster has 7 replicas, of which f = 2 may be Byzantine.
_PREPARE_QUORUM = 5  # 2f + 1
_REPLY_QUORUM = 3  # f + 1


def _latest_tags(writes: dict[int, list[str]]) -> dict[str, int]:
    """Return each replica's highest tag. `writes` maps tags, in ascending order, to their receivers."""
    tags = dict.fromkeys(REPLICAS, 0)
    for tag, receivers in writes.items():
        tags |= dict.fromkeys(receivers, tag)
    return tags


def _completed(writes: dict[int, list[str]], w: int) -> dict[int, list[str]]:
    return {tag: receivers for tag, receivers in writes.items() if len(receivers) >= w}


def _readable_tags(tags: dict[str, int], r: int) -> list[int]:
    """Return the tags that can be the highest among the replies of `r` replicas."""
    return sorted(tags.values())[r - 1 :]


def _possible_reads(prompt: str, tags: dict[str, int], values: list[str], r: int, intro: str) -> Part:
    """Ask what a read from `r` replicas can return. `tags` has each replica's tag, an index into `values`."""
    state = listing(f"{name} has tag {tag}" for name, tag in tags.items())
    notes = [f"{intro} {state}."]
    possible = []
    for tag, value in enumerate(values):
        no_newer = [name for name in tags if tags[name] <= tag]
        holders = [name for name in tags if tags[name] == tag]
        if not holders:
            notes.append(f"No replica holds {value} any more.")
        elif len(no_newer) < r:
            notes.append(
                f"A read cannot return {value}: any {r} replicas include one with a tag above {tag}."
            )
        else:
            holder = holders[0]
            no_newer.remove(holder)
            quorum = sorted([holder, *no_newer[: r - 1]])
            notes.append(f"A read from {listing(quorum)} returns {value}.")
            possible.append(value)
    return subset(prompt, sorted(values), possible, notes)


def quorum_reads(draw: Draw) -> Draft | None:
    """Ask what reads can return after four partly replicated writes, before and after a read repair."""
    r = draw.between(2, 3)
    w = draw.between(2, 4)
    values = draw.shuffled(draw.order("ABCDE"))
    replicas = draw.order(REPLICAS)
    writes = {tag: sorted(draw.sample(replicas, draw.pick([1, 1, 2, 2, 3, 4]))) for tag in range(1, 5)}
    readers = sorted(draw.sample(replicas, r))

    tags = _latest_tags(writes)
    completed_tag = max(_completed(writes, w), default=0)
    behind = [name for name in REPLICAS if tags[name] < completed_tag]
    wanted_behind = draw.case % 4
    if not completed_tag or len(set(tags.values())) < 3 or len(behind) != wanted_behind:
        return None

    newest = max(tags[name] for name in readers)
    repaired = tags | dict.fromkeys(readers, newest)
    repair_matters = set(_readable_tags(repaired, r)) != set(_readable_tags(tags, r))
    repair_should_matter = draw.case // 4 % 4 > 0
    if repaired == tags or repair_matters != repair_should_matter:
        return None

    rows = []
    for tag, receivers in writes.items():
        outcome = "completed" if len(receivers) >= w else "timed out"
        rows.append((tag, values[tag], ", ".join(receivers), outcome))
    return Draft(
        body=[
            f"A register has N = 5 replicas, n1 to n5, with W = {w} and R = {r}. Every replica starts with "
            f"the value {values[0]} and tag 0, and keeps the value with the highest tag that it has "
            "received. One writer has made these four writes in order. No messages are still in flight.",
            table(["tag", "value", "replicas that received it", "outcome"], rows),
            "A read takes the replies of any R replicas, and ignores the others. Each part starts from the "
            "state after the four writes.",
            Rule("A read returns the value with the highest tag among its R replies."),
        ],
        parts=[
            _possible_reads("Which values can a read return?", tags, values, r, "After the four writes,"),
            integer(
                "In this state, what is the smallest R for which every read returns the latest completed "
                "write or a newer one?",
                answer=len(behind) + 1,
                steps=[
                    f"The latest completed write has tag {completed_tag}. Replicas with a lower tag: "
                    f"{listing(behind)}.",
                    f"Every read must include a replica that is not one of these, so R = {len(behind)} + 1 "
                    f"= {len(behind) + 1}.",
                ],
            ),
            _possible_reads(
                f"A read takes the replies of {listing(readers)}, and its read repair writes the result "
                "back to these replicas only. After the repair has finished, which values can a second "
                f"read with R = {r} return?",
                repaired,
                values,
                r,
                f"The first read returns {values[newest]}, with tag {newest}. After the repair,",
            ),
        ],
        data={"r": r, "w": w, "values": values, "stored": list(writes.values()), "readers": readers},
    )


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


def _prepared_after(prepares: _Prepares, expected: _PbftVote, voters: list[str]) -> tuple[int, list[str]]:
    """Return the row of the Prepare that completes a quorum of five (0 if none), and the worked answer."""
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
    return 0, notes


def _accepted_after(replies: list[tuple[str, int]]) -> tuple[int, list[str]]:
    """Return the row of the reply that lets the client accept a result (0 if none), and the worked answer."""
    for row, (_, result) in enumerate(replies, 1):
        senders = sorted({sender for sender, other in replies[:row] if other == result})
        if len(senders) == _REPLY_QUORUM:
            return row, [
                "The client needs f + 1 = 3 distinct replicas with the same result, so that one is correct.",
                f"This first holds at reply {row}, when {listing(senders)} have all returned {result}.",
            ]
    return 0, []


def _draw_cluster(draw: Draw) -> _PbftCluster:
    # The view, and so the primary's name, varies between exam versions. Its position in `replicas` does not.
    position = draw.between(1, 6)
    number = draw.pick(draw.order(range(2, 10)))
    (view,) = draw.respaced([position], range(1, 7))
    primary = f"n{view + 1}"
    replicas = draw.order(f"n{i}" for i in range(1, 8) if i != view + 1)
    replicas.insert(position, primary)

    backup = draw.pick(name for name in replicas if name != primary)
    others = [name for name in replicas if name != backup]
    faulty = sorted(draw.sample(others, 2), key=replicas.index)
    return _PbftCluster(replicas, primary, backup, faulty, _PbftVote(view, number, "d1"))


def _draw_prepares(draw: Draw, cluster: _PbftCluster) -> _Prepares:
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
    right, wrong = draw.sample(draw.order(range(10, 100)), 2)
    senders = [draw.pick(cluster.replicas + cluster.faulty) for _ in range(8)]
    return [(sender, wrong if sender in cluster.faulty else right) for sender in senders]


def _draw_other_size(draw: Draw) -> int:
    """Draw the size of a second cluster. Its remainder modulo 3 is the same in all exam versions."""
    sizes = [size for size in range(5, 21) if size != 7]
    drawn = draw.pick(sizes)
    equivalent = [size for size in sizes if size % 3 == drawn % 3]
    return draw.respaced([drawn], equivalent)[0]


def pbft_quorums(draw: Draw) -> Draft | None:
    """Ask when a request is prepared, when a client accepts a result, and for another cluster's quorum."""
    cluster = _draw_cluster(draw)
    primary = cluster.primary
    backup = cluster.backup
    view, number, _ = cluster.pre_prepare

    prepares = _draw_prepares(draw, cluster)
    if _has_equivocation(prepares, cluster.pre_prepare):
        return None  # implementations differ on whether a sender's second, conflicting Prepare counts
    prepared_row, prepared_notes = _prepared_after(prepares, cluster.pre_prepare, [primary, backup])
    wanted_row = 5 + draw.case % 5
    if prepared_row != wanted_row:
        return None

    replies = _draw_replies(draw, cluster)
    accepted_row, accepted_notes = _accepted_after(replies)
    if accepted_row <= _REPLY_QUORUM:
        return None

    n = _draw_other_size(draw)
    f = (n - 1) // 3
    quorum = (n + f) // 2 + 1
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
            Rule(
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


# Misconceptions: how a student with one wrong belief would answer, as {letter of a part: answer}.


def _timeouts_have_no_effect(question: Question) -> dict[str, Any]:
    data = question.data
    writes = dict(enumerate(data["stored"], 1))
    tags = _latest_tags(_completed(writes, data["w"]))
    return {"a": [data["values"][tag] for tag in _readable_tags(tags, data["r"])]}


def _reads_are_monotonic(question: Question) -> dict[str, Any]:
    data = question.data
    tags = _latest_tags(dict(enumerate(data["stored"], 1)))
    first_read_tag = max(tags[name] for name in data["readers"])
    possible = question.parts[2].answer_text
    return {"c": [value for value in data["values"][first_read_tag:] if value in possible]}


def _has_stale_replica(question: Question) -> bool:
    """Whether a replica lacks the latest completed write, so that R = 1 is not enough."""
    return question.parts[1].answer != 1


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
    expected = _PbftVote(data["view"], data["number"], "d1")
    all_matching = [(sender, expected) for sender, *_ in data["prepares"]]
    row, _ = _prepared_after(all_matching, expected, [data["primary"], data["backup"]])
    return {"a": row}


def _quorums_of_2f_plus_1(question: Question) -> dict[str, Any]:
    f = (question.data["other_size"] - 1) // 3
    return {"c": (f, 2 * f + 1)}


# A case is a situation that an exam can ask for. Its `losses` are the points that each misconception loses.
KINDS = (
    Kind(
        lab="05",
        sample=quorum_reads,
        title="Quorum reads",
        minutes=7,
        points=5,
        misconceptions={
            "a write that timed out has no effect": _timeouts_have_no_effect,
            "a read never returns an older value than an earlier read": _reads_are_monotonic,
            "read repair changes no later read": lambda q: {"c": q.parts[0].answer},
            "a fresh read needs R + W > N in every state": lambda q: {"b": len(REPLICAS) + 1 - q.data["w"]},
        },
        cases=(
            Case(
                "a later read can return an older value despite read repair",
                losses=(2, 1, 1, 1),
                fits=_has_stale_replica,
                hard=True,
            ),
            Case(
                "a later read can go back, and N - W replicas lack the latest completed write",
                losses=(2, 1, 1, 0),
                fits=_has_stale_replica,
                hard=True,
            ),
            Case(
                "read repair keeps the next read from going back",
                losses=(2, 0, 1, 1),
                fits=_has_stale_replica,
            ),
        ),
    ),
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
            Case("senders repeat themselves, and n is not 3f + 1", losses=(3, 2, 1), hard=True),
            Case("only a repeated Prepare can mislead, and n is not 3f + 1", losses=(2, 2, 1), hard=True),
            Case("senders repeat themselves, and n is 3f + 1", losses=(3, 2, 0)),
        ),
    ),
)
