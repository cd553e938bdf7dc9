"""Questions for labs 05 and 11: read and write quorums, and PBFT quorums (Castro and Liskov, 1999)."""

from __future__ import annotations

from typing import Any

from grading.questions.drafting import Draft, Draw, Rule, integer, listing, numbered, subset, table, vector
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Part, Question

REPLICAS = ["n1", "n2", "n3", "n4", "n5"]


def _possible_reads(prompt: str, tags: dict[str, int], values: list[str], r: int, intro: str) -> Part:
    notes = [f"{intro} {listing(f'{name} has tag {tag}' for name, tag in tags.items())}."]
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
            quorum = sorted([holders[0], *(name for name in no_newer if name != holders[0])][:r])
            notes.append(f"A read from {listing(quorum)} returns {value}.")
            possible.append(value)
    return subset(prompt, sorted(values), possible, notes)


def quorum_reads(draw: Draw) -> Draft | None:
    r, w, values = draw.between(2, 3), draw.between(2, 4), draw.shuffled(draw.order("ABCDE"))
    replicas = draw.order(REPLICAS)
    stored = [sorted(draw.sample(replicas, draw.pick([1, 1, 2, 2, 3, 4]))) for _ in range(4)]
    tags = {name: max([0] + [tag for tag, at in enumerate(stored, 1) if name in at]) for name in REPLICAS}
    completed = max([0] + [tag for tag, at in enumerate(stored, 1) if len(at) >= w])
    behind = [name for name in REPLICAS if tags[name] < completed]
    readers = sorted(draw.sample(replicas, r))
    newest = max(tags[name] for name in readers)
    repaired = tags | dict.fromkeys(readers, newest)
    if not completed or len(set(tags.values())) < 3 or repaired == tags or len(behind) != draw.case % 4:
        return None
    repair_matters = set(sorted(repaired.values())[r - 1 :]) != set(sorted(tags.values())[r - 1 :])
    if repair_matters != (draw.case // 4 % 4 > 0):
        return None
    rows = [
        (tag, values[tag], ", ".join(at), "completed" if len(at) >= w else "timed out")
        for tag, at in enumerate(stored, 1)
    ]
    return Draft(
        [
            f"A register has N = 5 replicas, n1 to n5, with W = {w} and R = {r}. Every replica starts with "
            f"the value {values[0]} and tag 0, and keeps the value with the highest tag that it has "
            "received. One writer has made these four writes in order. No messages are still in flight.",
            table(["tag", "value", "replicas that received it", "outcome"], rows),
            "A read takes the replies of any R replicas, and ignores the others. Each part starts from the "
            "state after the four writes.",
            Rule("A read returns the value with the highest tag among its R replies."),
        ],
        [
            _possible_reads("Which values can a read return?", tags, values, r, "After the four writes,"),
            integer(
                "In this state, what is the smallest R for which every read returns the latest completed "
                "write or a newer one?",
                len(behind) + 1,
                [
                    f"The latest completed write has tag {completed}. Replicas with a lower tag: "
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
        {"r": r, "w": w, "values": values, "stored": stored, "readers": readers},
    )


def _prepared_after(prepares: list[list], slot: list, voters: list[str]) -> tuple[int, list[str]]:
    """Return the row of the Prepare that completes a quorum of five (0 if none), and the worked answer."""
    notes = [f"A quorum is 2f + 1 = 5 replicas. The count starts at 2, with {listing(voters)}."]
    for row, (sender, *fields) in enumerate(prepares, 1):
        if fields != slot:
            wrong = next(i for i in range(3) if fields[i] != slot[i])
            notes.append(f"Message {row} has a different {['view', 'sequence number', 'digest'][wrong]}.")
        elif sender in voters:
            notes.append(f"Message {row} adds nothing, because {sender} is already counted.")
        else:
            voters = [*voters, sender]
            notes.append(f"Message {row} adds {sender}, which makes {len(voters)}.")
            if len(voters) == 5:
                return row, notes
    return 0, notes


def _accepted_after(replies: list[list]) -> tuple[int, list[str]]:
    for row, (_, result) in enumerate(replies, 1):
        senders = sorted({sender for sender, other in replies[:row] if other == result})
        if len(senders) == 3:
            return row, [
                "The client needs f + 1 = 3 distinct replicas with the same result, so that one is correct.",
                f"This first holds at reply {row}, when {listing(senders)} have all returned {result}.",
            ]
    return 0, []


def pbft_quorums(draw: Draw) -> Draft | None:
    position, number = draw.between(1, 6), draw.pick(draw.order(range(2, 10)))
    (view,) = draw.respaced([position], range(1, 7))
    primary = f"n{view + 1}"
    replicas = draw.order(f"n{i}" for i in range(1, 8) if i != view + 1)
    replicas.insert(position, primary)
    backup = draw.pick(name for name in replicas if name != primary)
    others = [name for name in replicas if name != backup]
    faulty, slot = sorted(draw.sample(others, 2), key=replicas.index), [view, number, "d1"]
    prepares: list[list] = []
    for _ in range(9):
        sender = draw.pick(name for name in others if name != primary or name in faulty)
        variants: list[list] = [slot, slot, [view, number - 1, "d0"]]
        if sender in faulty:
            variants += [[view, number, "d2"], [view, number, "d2"], [view - 1, number, "d1"]]
        prepares.append([sender, *draw.pick(variants)])
    digests = {(sender, digest) for sender, *voted, digest in prepares if voted == slot[:2]}
    if len(dict(digests)) < len(digests):
        return None  # implementations differ on whether a sender's second, conflicting Prepare counts
    prepared, counting = _prepared_after(prepares, slot, [primary, backup])
    if prepared != 5 + draw.case % 5:
        return None
    right, wrong = draw.sample(draw.order(range(10, 100)), 2)
    senders = [draw.pick(replicas + faulty) for _ in range(8)]
    replies: list[list] = [[sender, wrong if sender in faulty else right] for sender in senders]
    accepted, reasons = _accepted_after(replies)
    if accepted < 4:
        return None
    sizes = [size for size in range(5, 21) if size != 7]
    n = draw.pick(sizes)
    (n,) = draw.respaced([n], (size for size in sizes if size % 3 == n % 3))
    f = (n - 1) // 3
    quorum = (n + f) // 2 + 1
    return Draft(
        [
            f"A PBFT cluster has 7 replicas, of which at most f = 2 are Byzantine. In view {view}, the "
            f"primary is {primary}. Backup {backup} has accepted the primary's pre-prepare for sequence "
            f"number {number} with digest d1, and has sent its own Prepare. It then receives these "
            "correctly signed Prepare messages.",
            numbered(["message", "sender", "view", "sequence number", "digest"], prepares),
            f"The pre-prepare counts as the primary's vote, and {backup}'s own Prepare counts too.",
            Rule(
                "A request is prepared once a quorum of 2f + 1 replicas agrees on its view, sequence number "
                "and digest."
            ),
            "Later, a client receives these replies to one request, in order. It sees no other messages.",
            table(
                ["reply", *map(str, range(1, 9))],
                [["sender", *senders], ["result", *(result for _, result in replies)]],
            ),
        ],
        [
            integer(f"After which message is the request first prepared at {backup}?", prepared, counting, 2),
            integer(
                "After which reply can the client first accept a result? It must be sure that a correct "
                "replica has sent that result.",
                accepted,
                reasons,
            ),
            vector(
                f"Another cluster has {n} replicas. Give the largest f that it can tolerate, and then, for "
                "that f, the smallest quorum size such that any two quorums share a correct replica.",
                [f, quorum],
                [
                    f"The largest f with 3f + 1 ≤ {n} is {f}.",
                    f"Two quorums of size q share at least 2q − {n} replicas, which must be at least f + 1 "
                    f"= {f + 1}.",
                    f"The smallest such q is {quorum}.",
                ],
            ),
        ],
        {"view": view, "number": number, "primary": primary, "backup": backup, "faulty": faulty}
        | {"prepares": prepares, "replies": replies, "other_size": n},
    )


def _timeouts_have_no_effect(question: Question) -> dict[str, Any]:
    data = question.data
    completed = [(tag, at) for tag, at in enumerate(data["stored"], 1) if len(at) >= data["w"]]
    tags = sorted(max((tag for tag, at in completed if name in at), default=0) for name in REPLICAS)
    return {"a": [data["values"][tag] for tag in tags[data["r"] - 1 :]]}


def _reads_are_monotonic(question: Question) -> dict[str, Any]:
    data = question.data
    first = max(tag for tag, at in enumerate(data["stored"], 1) if set(at) & set(data["readers"]))
    return {"c": [value for value in data["values"][first:] if value in question.parts[2].answer_text]}


def _has_stale_replica(question: Question) -> bool:
    """Whether a replica lacks the latest completed write, so that R = 1 is not enough."""
    return question.parts[1].answer != 1


def _counting_messages(question: Question) -> dict[str, Any]:
    data, results = question.data, [result for _, result in question.data["replies"]]
    slot = [data["view"], data["number"], "d1"]
    matching = [row for row, (_, *fields) in enumerate(data["prepares"], 1) if fields == slot]
    accepted = next(row for row, result in enumerate(results, 1) if results[:row].count(result) == 3)
    return {"a": matching[2], "b": accepted}


def _counting_any_prepare(question: Question) -> dict[str, Any]:
    data = question.data
    senders = [[sender] for sender, *_ in data["prepares"]]
    return {"a": _prepared_after(senders, [], [data["primary"], data["backup"]])[0]}


def _quorums_of_2f_plus_1(question: Question) -> dict[str, Any]:
    f = (question.data["other_size"] - 1) // 3
    return {"c": (f, 2 * f + 1)}


KINDS = (
    Kind(
        "05",
        quorum_reads,
        "Quorum reads",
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
                (2, 1, 1, 1),
                _has_stale_replica,
                hard=True,
            ),
            Case(
                "a later read can go back, and N - W replicas lack the latest completed write",
                (2, 1, 1, 0),
                _has_stale_replica,
                hard=True,
            ),
            Case("read repair keeps the next read from going back", (2, 0, 1, 1), _has_stale_replica),
        ),
    ),
    Kind(
        "11",
        pbft_quorums,
        "PBFT quorums",
        minutes=6,
        points=4,
        misconceptions={
            "a repeated message counts again": _counting_messages,
            "a Prepare counts whatever its view, number and digest": _counting_any_prepare,
            "a quorum is 2f + 1 in a cluster of any size": _quorums_of_2f_plus_1,
        },
        cases=(
            Case("senders repeat themselves, and n is not 3f + 1", (3, 2, 1), hard=True),
            Case("only a repeated Prepare can mislead, and n is not 3f + 1", (2, 2, 1), hard=True),
            Case("senders repeat themselves, and n is 3f + 1", (3, 2, 0)),
        ),
    ),
)
