"""Questions for lab 12: consistent hashing (Karger et al., 1997), and recovery in two-phase commit."""

from __future__ import annotations

from typing import Any

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, Rule, listing, subset, table
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question


def _next_token(tokens: dict[int, str], position: int) -> int:
    return min(tokens, key=lambda token: (token - position) % 100)


def hash_ring(draw: Draw) -> Draft | None:
    spots = [4 * slot + draw.between(0, 1) for slot in draw.sample(range(1, 25), 14)]
    servers = draw.order("ABC")
    tokens = dict(sorted((spot, servers[i // 2]) for i, spot in enumerate(spots[:6])))
    joining = sorted(spots[6:8])
    keys = {f"k{i}": position for i, position in enumerate(draw.order(sorted(spots[8:])), 1)}
    asked, leaving = draw.sample(servers, 2)
    grown = tokens | dict.fromkeys(joining, "D")
    shrunk = {position: server for position, server in tokens.items() if server != leaving}

    def owned(ring: dict[int, str], server: str) -> list[str]:
        return [key for key, position in keys.items() if ring[_next_token(ring, position)] == server]

    def route(ring: dict[int, str], key: str) -> str:
        token = _next_token(ring, keys[key])
        wraps = ", after wrapping around" if token < keys[key] else ""
        return f"The first token after {key} ({keys[key]}) is {ring[token]}'s at {token}{wraps}."

    if not all(
        1 <= len(found) <= 3 for found in (owned(tokens, asked), owned(grown, "D"), owned(tokens, leaving))
    ):
        return None
    (heir,) = set("ABC") - {asked, leaving}
    if not owned(shrunk, heir):
        return None
    return Draft(
        [
            "A consistent-hashing ring has the positions 0 to 99. Servers A, B and C have two tokens each. "
            "Each part starts from this ring.",
            Rule(
                "A key belongs to the server with the first token clockwise from it, wrapping around from "
                "99 to 0."
            ),
            figures.ring(tokens, keys),
            table(["token of", *tokens.values()], [["position", *tokens]]),
            table(["key", *keys], [["position", *keys.values()]]),
        ],
        [
            subset(
                f"Which keys does {asked} own?",
                keys,
                owned(tokens, asked),
                [route(tokens, k) for k in keys],
                1,
            ),
            subset(
                f"Server D joins with tokens at {listing(joining)}. Which keys move?",
                keys,
                owned(grown, "D"),
                ["A key moves only if its first token is now one of D's."]
                + [route(grown, key) for key in owned(grown, "D")]
                + ["Every other key still reaches its old token first."],
            ),
            subset(
                f"Suppose instead that {leaving} leaves. Which keys does {heir} own then?",
                keys,
                owned(shrunk, heir),
                [
                    f"{heir} keeps its own keys: {listing(owned(tokens, heir))}. Only the keys of {leaving} "
                    "move."
                ]
                + [route(shrunk, key) for key in owned(tokens, leaving)],
                1,
            ),
        ],
        {"tokens": [list(token) for token in tokens.items()], "keys": keys, "joining": joining}
        | {"asked": asked, "leaving": leaving, "heir": heir},
    )


RECORDS = {
    "commit": ["prepared", "prepared", "committed"],
    "abort": ["no record", "prepared", "prepared", "aborted", "aborted"],
    "undecided": ["no record", "prepared", "prepared"],
}
"""A participant's possible last log records for each coordinator state.

A record that is listed twice is twice as likely to be drawn.
"""
MEANING = {
    "no record": "has not voted yes, so the transaction can safely abort",
    "committed": "has the decision to commit",
    "aborted": "has the decision to abort",
}


def _recovery(name: str, records: dict[str, str]) -> str:
    for participant, record in records.items():
        if record != "prepared":
            return f"{name} does not block: {participant} {MEANING[record]}."
    return f"{name} blocks: it is prepared at {listing(records)}, so either decision is still possible."


def two_phase_commit(draw: Draw) -> Draft | None:
    participants = ["P1", "P2", "P3"]
    renamed = draw.order(participants)
    decisions = {f"T{i}": draw.pick(RECORDS) for i in draw.order(range(1, 7))}
    drawn = {t: {p: draw.pick(RECORDS[state]) for p in renamed} for t, state in decisions.items()}
    logs = {t: dict(sorted(drawn[t].items())) for t in sorted(drawn)}
    crashed, peer = draw.sample(renamed, 2)
    alone = [t for t in logs if logs[t][crashed] == "prepared"]
    together = [t for t in alone if logs[t][peer] == "prepared"]
    against = {t: [p for p in participants if logs[t][p] in ("no record", "aborted")] for t in logs}
    possible = [t for t in logs if not against[t]]
    if len({tuple(log.values()) for log in logs.values()}) < 6 or not 2 <= len(possible) <= 4:
        return None
    if not 0 < len(together) < len(alone) < 6:
        return None
    return Draft(
        [
            "Six independent transactions run two-phase commit, each with the participants P1, P2 and P3. "
            "A participant logs 'prepared' before it votes yes, and logs 'committed' or 'aborted' when it "
            "learns the decision. No record is ever deleted. The coordinator is down, and its log cannot "
            "be read. The table shows each participant's latest record.",
            table(["transaction", *participants], ([t, *log.values()] for t, log in logs.items())),
            f"{crashed} has just restarted after a crash. A transaction blocks at {crashed} if, with the "
            f"information available, {crashed} can safely neither commit it nor abort it. A participant "
            "that has not voted yes may still abort, and does so if another participant asks about the "
            "transaction.",
        ],
        [
            subset(
                f"{crashed} can reach nobody. Which transactions block at {crashed}?",
                logs,
                alone,
                [_recovery(t, {crashed: log[crashed]}) for t, log in logs.items()],
                1,
            ),
            subset(
                f"Now {crashed} can ask {peer} about each transaction, but can reach nobody else. "
                "Which "
                "transactions still block?",
                logs,
                together,
                [_recovery(t, {p: logs[t][p] for p in (crashed, peer)}) for t in alone],
            ),
            subset(
                "Judging by the whole table, for which transactions is it possible or certain that the "
                "coordinator decided to commit?",
                logs,
                possible,
                [
                    f"{t} was not committed: {against[t][0]} shows '{logs[t][against[t][0]]}'."
                    if against[t]
                    else f"{t} was committed: a participant has logged that decision."
                    if "committed" in logs[t].values()
                    else f"{t} may have been committed: all three are prepared, and none knows the decision."
                    for t in logs
                ],
                1,
            ),
        ],
        {"logs": logs, "coordinator": decisions, "crashed": crashed, "peer": peer},
    )


def _keys_of(question: Question, server: str, tokens: dict[int, str], *, nearest: bool) -> list[str]:
    def distance(token: int, key: int) -> int:
        return min((token - key) % 100, (key - token) % 100) if nearest else (token - key) % 100

    keys = question.data["keys"]
    return [k for k in keys if tokens[min(tokens, key=lambda token: distance(token, keys[k]))] == server]


def _nearest_token_owns(question: Question) -> dict[str, Any]:
    data, tokens = question.data, dict(question.data["tokens"])
    rings = {
        "a": (data["asked"], tokens),
        "b": ("D", tokens | dict.fromkeys(data["joining"], "D")),
        "c": (data["heir"], {at: server for at, server in tokens.items() if server != data["leaving"]}),
    }
    return {letter: _keys_of(question, *ring, nearest=True) for letter, ring in rings.items()}


def _one_server_inherits(question: Question) -> dict[str, Any]:
    """Give all keys of the leaving server to the server that follows its first token."""
    data, tokens = question.data, dict(question.data["tokens"])
    gone = [at for at in tokens if tokens[at] == data["leaving"]]
    successor = tokens[_next_token({at: tokens[at] for at in tokens if at not in gone}, gone[0])]
    return {"c": _keys_of(question, data["heir"], tokens | dict.fromkeys(gone, successor), nearest=False)}


def _only_a_decision_unblocks(question: Question) -> dict[str, Any]:
    logs, crashed, peer = (question.data[name] for name in ("logs", "crashed", "peer"))
    undecided = [t for t in logs if logs[t][peer] in ("prepared", "no record")]
    return {"b": [t for t in undecided if logs[t][crashed] == "prepared"]}


def _commit_needs_a_record(question: Question) -> dict[str, Any]:
    return {"c": [t for t, log in question.data["logs"].items() if "committed" in log.values()]}


def _commit_needs_no_abort(question: Question) -> dict[str, Any]:
    return {"c": [t for t, log in question.data["logs"].items() if "aborted" not in log.values()]}


KINDS = (
    Kind(
        "12",
        hash_ring,
        "Consistent hashing",
        minutes=4,
        points=4,
        weight=1,
        misconceptions={
            "a key belongs to the nearest token": _nearest_token_owns,
            "one server inherits all keys of a server that leaves": _one_server_inherits,
        },
        cases=(
            Case("the keys of a leaving server depend on both of its tokens", (3, 0.5), hard=True),
            Case(
                "the nearest token misleads in every part, and both tokens of a leaving server matter",
                (4, 0.5),
                hard=True,
            ),
            Case("all keys of a leaving server go to the same server", (3, 0)),
        ),
    ),
    Kind(
        "12",
        two_phase_commit,
        "Recovery in two-phase commit",
        minutes=5,
        points=4,
        also_for=("26",),
        misconceptions={
            "a prepared participant may abort on its own": lambda _: {"a": [], "b": []},
            "only a peer that knows the decision can help": _only_a_decision_unblocks,
            "a commit is impossible unless a participant has logged it": _commit_needs_a_record,
            "a commit is possible unless a participant has aborted": _commit_needs_no_abort,
        },
        cases=(
            Case("a peer that never voted ends the wait", (3, 1, 0.5, 1), hard=True),
            Case("a peer that never voted ends the wait of several transactions", (3, 2, 0.5, 1), hard=True),
            Case("only a peer's decision ends the wait", (3, 0, 0.5, 0.5)),
        ),
    ),
)
