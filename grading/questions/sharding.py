"""Questions for lab 12: consistent hashing (Karger et al., 1997), and recovery in two-phase commit.

For exams and practice, ``catalog.py`` calls the generators `hash_ring` and `two_phase_commit`. Each draws a
random scenario, and returns a question with parts (a), (b), ... and their worked answers. If the scenario
would make a poor question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam
may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, RuleParagraph, listing, subset, table
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Question

_RING_SIZE = 100
_PARTICIPANTS = ["P1", "P2", "P3"]

_Tokens = dict[int, str]
"""A ring, as {token: server}. A *token* is a position whose server owns the keys since the previous token."""
_Logs = dict[str, dict[str, str]]
"""The state of two-phase commit: {transaction: {participant: its latest log record}}."""


def _next_token(tokens: _Tokens, position: int) -> int:
    """Return the first token clockwise from a position."""
    return min(tokens, key=lambda token: (token - position) % _RING_SIZE)


def _keys_of(
    server: str,
    tokens: _Tokens,
    keys: dict[str, int],
    find_token: Callable[[_Tokens, int], int] = _next_token,
) -> list[str]:
    """Return the keys that a server owns. `keys` gives the position of each key."""
    return [key for key, position in keys.items() if tokens[find_token(tokens, position)] == server]


def _without(tokens: _Tokens, leaving: str) -> _Tokens:
    return {position: server for position, server in tokens.items() if server != leaving}


def hash_ring(draw: Draw) -> Draft | None:
    """Ask which keys a server owns, and how that changes when a server joins or leaves."""
    # Six tokens, two joining tokens and six keys, far enough apart for their labels.
    positions = [4 * slot + draw.between(0, 1) for slot in draw.sample(range(1, 25), 14)]
    servers = draw.variant_order("ABC")
    token_owners = [server for server in servers for _ in range(2)]
    tokens = dict(sorted(zip(positions[:6], token_owners, strict=True)))
    joining = sorted(positions[6:8])
    keys = {f"k{i}": position for i, position in enumerate(draw.variant_order(sorted(positions[8:])), 1)}

    asked, leaving = draw.sample(servers, 2)
    (heir,) = set(servers) - {asked, leaving}  # the third server, which may inherit keys in part (c)
    grown = tokens | dict.fromkeys(joining, "D")
    shrunk = _without(tokens, leaving)

    asked_keys = _keys_of(asked, tokens, keys)
    moved_keys = _keys_of("D", grown, keys)
    orphaned_keys = _keys_of(leaving, tokens, keys)
    heir_keys_before = _keys_of(heir, tokens, keys)
    heir_keys_after = _keys_of(heir, shrunk, keys)
    is_balanced = all(1 <= len(owned) <= 3 for owned in (asked_keys, moved_keys, orphaned_keys))
    if not is_balanced or not heir_keys_after:
        return None

    def explain_lookups(ring: _Tokens, names: list[str]) -> list[str]:
        notes = []
        for key in names:
            token = _next_token(ring, keys[key])
            wraps = ", after wrapping around" if token < keys[key] else ""
            notes.append(f"The first token after {key} ({keys[key]}) is {ring[token]}'s at {token}{wraps}.")
        return notes

    return Draft(
        body=[
            "A consistent-hashing ring has the positions 0 to 99. Servers A, B and C have two tokens each. "
            "Each part starts from this ring.",
            RuleParagraph(
                "A key belongs to the server with the first token clockwise from it, wrapping around from "
                "99 to 0."
            ),
            figures.ring(tokens, keys),
            table(["token of", *tokens.values()], [["position", *tokens]]),
            table(["key", *keys], [["position", *keys.values()]]),
        ],
        parts=[
            subset(
                f"Which keys does {asked} own?",
                options=keys,
                answer=asked_keys,
                steps=explain_lookups(tokens, list(keys)),
                points=1,
            ),
            subset(
                f"Server D joins with tokens at {listing(joining)}. Which keys move?",
                options=keys,
                answer=moved_keys,
                steps=[
                    "A key moves only if its first token is now one of D's.",
                    *explain_lookups(grown, moved_keys),
                    "Every other key still reaches its old token first.",
                ],
            ),
            subset(
                f"Suppose instead that {leaving} leaves. Which keys does {heir} own then?",
                options=keys,
                answer=heir_keys_after,
                steps=[
                    f"{heir} keeps its own keys: {listing(heir_keys_before)}. Only the keys of {leaving} "
                    "move.",
                    *explain_lookups(shrunk, orphaned_keys),
                ],
                points=1,
            ),
        ],
        data={
            "tokens": [list(token) for token in tokens.items()],
            "keys": keys,
            "joining": joining,
            "asked": asked,
            "leaving": leaving,
            "heir": heir,
        },
    )


RECORDS = {
    "commit": ["prepared", "prepared", "committed"],
    "abort": ["no record", "prepared", "prepared", "aborted", "aborted"],
    "undecided": ["no record", "prepared", "prepared"],
}
"""A participant's possible last log records for each coordinator state.

A record that is listed twice is twice as likely to be drawn.
"""

# Why a participant with this record can end the wait, in the words of the answer key.
MEANING = {
    "no record": "has not voted yes, so the transaction can safely abort",
    "committed": "has the decision to commit",
    "aborted": "has the decision to abort",
}


def _explain_blocking(name: str, records: dict[str, str], reachable: list[str]) -> str:
    """Explain whether transaction `name` blocks, given the records of the participants within reach."""
    for participant in reachable:
        record = records[participant]
        if record != "prepared":
            return f"{name} does not block: {participant} {MEANING[record]}."
    return f"{name} blocks: it is prepared at {listing(reachable)}, so either decision is still possible."


def _blocked(logs: _Logs, reachable: list[str]) -> list[str]:
    """Return the transactions that are prepared, but not decided, at all reachable participants."""
    blocked = []
    for transaction, records in logs.items():
        if all(records[participant] == "prepared" for participant in reachable):
            blocked.append(transaction)
    return blocked


def _participant_ruling_out_commit(records: dict[str, str]) -> str | None:
    """Return the first participant whose record rules out a commit, if there is one."""
    for participant, record in records.items():
        if record in ("no record", "aborted"):
            return participant
    return None


def _explain_decision(transaction: str, records: dict[str, str]) -> str:
    if participant := _participant_ruling_out_commit(records):
        return f"{transaction} was not committed: {participant} shows '{records[participant]}'."
    if "committed" in records.values():
        return f"{transaction} was committed: a participant has logged that decision."
    return f"{transaction} may have been committed: all three are prepared, and none knows the decision."


def _draw_logs(draw: Draw, decisions: dict[str, str]) -> _Logs:
    """Draw records that agree with the coordinator's decision on each transaction."""
    participants = draw.variant_order(_PARTICIPANTS)
    logs = {}
    for transaction, decision in decisions.items():
        records = {participant: draw.pick(RECORDS[decision]) for participant in participants}
        logs[transaction] = dict(sorted(records.items()))
    return dict(sorted(logs.items()))


def two_phase_commit(draw: Draw) -> Draft | None:
    """Ask which transactions block at a restarted participant, and which may have been committed."""
    decisions = {f"T{i}": draw.pick(RECORDS.keys()) for i in draw.variant_order(range(1, 7))}
    logs = _draw_logs(draw, decisions)
    crashed, peer = draw.sample(draw.variant_order(_PARTICIPANTS), 2)

    blocked_alone = _blocked(logs, [crashed])
    blocked_with_peer = _blocked(logs, [crashed, peer])
    maybe_committed = [name for name, records in logs.items() if not _participant_ruling_out_commit(records)]
    distinct_rows = {tuple(records.values()) for records in logs.values()}
    if len(distinct_rows) < len(logs) or not 2 <= len(maybe_committed) <= 4:
        return None
    # Some transactions must block even with the peer's help, some only without it, and some never.
    if not 0 < len(blocked_with_peer) < len(blocked_alone) < len(logs):
        return None

    rows = [[name, *records.values()] for name, records in logs.items()]
    return Draft(
        body=[
            "Six independent transactions run two-phase commit, each with the participants P1, P2 and P3. "
            "A participant logs 'prepared' before it votes yes, and logs 'committed' or 'aborted' when it "
            "learns the decision. No record is ever deleted. The coordinator is down, and its log cannot "
            "be read. The table shows each participant's latest record.",
            table(["transaction", *_PARTICIPANTS], rows),
            f"{crashed} has just restarted after a crash. A transaction blocks at {crashed} if, with the "
            f"information available, {crashed} can safely neither commit it nor abort it. A participant "
            "that has not voted yes may still abort, and does so if another participant asks about the "
            "transaction.",
        ],
        parts=[
            subset(
                f"{crashed} can reach nobody. Which transactions block at {crashed}?",
                options=logs,
                answer=blocked_alone,
                steps=[_explain_blocking(name, logs[name], [crashed]) for name in logs],
                points=1,
            ),
            subset(
                f"Now {crashed} can ask {peer} about each transaction, but can reach nobody else. "
                "Which transactions still block?",
                options=logs,
                answer=blocked_with_peer,
                steps=[_explain_blocking(name, logs[name], [crashed, peer]) for name in blocked_alone],
            ),
            subset(
                "Judging by the whole table, for which transactions is it possible or certain that the "
                "coordinator decided to commit?",
                options=logs,
                answer=maybe_committed,
                steps=[_explain_decision(name, records) for name, records in logs.items()],
                points=1,
            ),
        ],
        data={"logs": logs, "coordinator": decisions, "crashed": crashed, "peer": peer},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _nearest_token(tokens: _Tokens, position: int) -> int:
    def distance(token: int) -> int:
        clockwise = (token - position) % _RING_SIZE
        return min(clockwise, _RING_SIZE - clockwise)

    return min(tokens, key=distance)


def _nearest_token_owns(question: Question) -> dict[str, Any]:
    data = question.data
    tokens = dict(data["tokens"])
    grown = tokens | dict.fromkeys(data["joining"], "D")
    shrunk = _without(tokens, data["leaving"])
    return {
        "a": _keys_of(data["asked"], tokens, data["keys"], _nearest_token),
        "b": _keys_of("D", grown, data["keys"], _nearest_token),
        "c": _keys_of(data["heir"], shrunk, data["keys"], _nearest_token),
    }


def _one_server_inherits(question: Question) -> dict[str, Any]:
    """Give all keys of the leaving server to the server that follows its first token."""
    data = question.data
    tokens = dict(data["tokens"])
    vacated = [position for position, server in tokens.items() if server == data["leaving"]]
    remaining = _without(tokens, data["leaving"])
    successor = remaining[_next_token(remaining, vacated[0])]
    tokens |= dict.fromkeys(vacated, successor)
    return {"c": _keys_of(data["heir"], tokens, data["keys"])}


def _only_a_decision_unblocks(question: Question) -> dict[str, Any]:
    logs = question.data["logs"]
    peer = question.data["peer"]
    blocked_alone = _blocked(logs, [question.data["crashed"]])
    return {"b": [name for name in blocked_alone if logs[name][peer] in ("prepared", "no record")]}


def _commit_needs_a_record(question: Question) -> dict[str, Any]:
    return {"c": [name for name, log in question.data["logs"].items() if "committed" in log.values()]}


def _commit_needs_no_abort(question: Question) -> dict[str, Any]:
    return {"c": [name for name, log in question.data["logs"].items() if "aborted" not in log.values()]}


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="12",
        sample=hash_ring,
        title="Consistent hashing",
        minutes=4,
        points=4,
        weight=1,
        misconceptions={
            "a key belongs to the nearest token": _nearest_token_owns,
            "one server inherits all keys of a server that leaves": _one_server_inherits,
        },
        cases=(
            QuestionCase(
                "the keys of a leaving server depend on both of its tokens", losses=(3, 0.5), hard=True
            ),
            QuestionCase(
                "the nearest token misleads in every part, and both tokens of a leaving server matter",
                losses=(4, 0.5),
                hard=True,
            ),
            QuestionCase("all keys of a leaving server go to the same server", losses=(3, 0)),
        ),
    ),
    Kind(
        lab="12",
        sample=two_phase_commit,
        title="Recovery in two-phase commit",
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
            QuestionCase("a peer that never voted ends the wait", losses=(3, 1, 0.5, 1), hard=True),
            QuestionCase(
                "a peer that never voted ends the wait of several transactions",
                losses=(3, 2, 0.5, 1),
                hard=True,
            ),
            QuestionCase("only a peer's decision ends the wait", losses=(3, 0, 0.5, 0.5)),
        ),
    ),
)
