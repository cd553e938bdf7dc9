"""A question on Raft's election restriction. A log is the list of its entries' terms.

A server with the log [1, 3] refuses a candidate with [1, 2, 2]: the last term counts before the length.
"""

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, integer, listing, subset
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.raft_logs import (
    INTRODUCTION,
    SERVERS,
    LogRank,
    Logs,
    common_length,
    count_distinct,
    electable,
    last_term_and_length,
    simulate_terms,
    voters_for,
)
from labkit.course.study.question_format import Part, Question


def raft_election(draw: Draw) -> Draft | None:
    """Ask who votes for a candidate, who can win, and how much of a follower's log survives."""
    committed = draw.between(1, 2) + draw.variant_offset(1)
    logs, terms = simulate_terms(draw, committed)
    servers = draw.variant_order(SERVERS)
    winners = electable(logs, servers)
    candidate = draw.pick(servers)
    leader = draw.pick(winners)
    # Do not ask whether `leader` can win, because the last subquestion gives that away.
    rivals = [server for server in SERVERS if server != leader]
    follower = draw.pick(sorted(rivals, key=servers.index))

    # The logs must be varied, and the voters disagree. Usually, comparing only lengths must also mislead.
    if count_distinct(logs) < 4 or not 1 < len(voters_for(logs, candidate)) < len(SERVERS):
        return None
    terms_must_matter = draw.target([False, True, True, True, True])
    if terms_must_matter and electable(logs, servers, rank=len) == winners:
        return None
    if common_length(logs[leader], logs[follower]) == len(logs[follower]):
        return None  # the follower would delete nothing

    return Draft(
        body=[
            INTRODUCTION,
            figures.raft_logs(logs),
            "The leader has just stepped down, and all five servers are running. A candidate starts an "
            "election in a new term, in which nobody has voted yet. Each part starts from the logs in the "
            "figure.",
        ],
        parts=[
            _votes_part(logs, candidate),
            _winners_part(logs, leader, rivals),
            _truncation_part(logs, leader, follower),
        ],
        data={
            "logs": logs,
            "initial_length": committed,
            "run": terms,
            "candidate": candidate,
            "leader": leader,
            "follower": follower,
        },
    )


def _votes_part(logs: Logs, candidate: str) -> Part:
    voters = voters_for(logs, candidate)
    pairs = listing(f"{server} {last_term_and_length(log)}" for server, log in logs.items())
    notes = [
        "A server votes for a log that is at least as up-to-date as its own: compare the last "
        "terms first, and then the lengths.",
        f"The pairs (last term, length) are {pairs}.",
        f"So the log of {candidate} is at least as up-to-date as the logs of {listing(voters)}.",
    ]
    return subset(
        f"If {candidate} is the only candidate and reaches everyone, which servers vote for it? "
        "Include its own vote.",
        options=SERVERS,
        answer=voters,
        steps=notes,
        points=1,
    )


def _winners_part(logs: Logs, leader: str, rivals: list[str]) -> Part:
    winners = electable(logs, rivals)
    notes = ["A candidate needs 3 of the 5 votes."]
    for server in rivals:
        amount = "enough" if server in winners else "too few"
        notes.append(f"{server} can get {amount} votes: {listing(voters_for(logs, server))}.")
    prompt = f"Which servers other than {leader} could win the election as the only candidate?"
    return subset(prompt, rivals, winners, notes)


def _truncation_part(logs: Logs, leader: str, follower: str) -> Part:
    shared = common_length(logs[leader], logs[follower])
    conflicting = f"entry of term {logs[leader][shared]}" if shared < len(logs[leader]) else "new entry"
    return integer(
        f"Suppose that {leader} becomes the leader, appends a new entry, and replicates its whole "
        f"log to {follower}. How many of {follower}'s entries in the figure remain in its log?",
        answer=shared,
        steps=[
            f"The logs of {leader} and {follower} agree up to index {shared}.",
            f"At index {shared + 1}, {follower} has term {logs[follower][shared]}, which conflicts "
            f"with the leader's {conflicting}, so it deletes that entry and any that follow it.",
        ],
    )


def _longer_log_is_older(question: Question) -> bool:
    """Whether the candidate's log is longer than one with a later term, or the other way round."""

    def is_longer_but_older(log: list[int], other: list[int]) -> bool:
        return len(log) > len(other) and log[-1] < other[-1]

    logs = question.data["logs"]
    candidate_log = logs[question.data["candidate"]]
    return any(
        is_longer_but_older(candidate_log, log) or is_longer_but_older(log, candidate_log)
        for log in logs.values()
    )


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_log_rank(question: Question, rank: LogRank) -> AnswersByPart:
    """Answer as if the election restriction compared logs by `rank`."""
    logs = question.data["logs"]
    return {"a": voters_for(logs, question.data["candidate"], rank), "b": electable(logs, SERVERS, rank)}


def _only_the_best_log_wins(question: Question) -> AnswersByPart:
    return {"b": [server for server in SERVERS if voters_for(question.data["logs"], server) == SERVERS]}


def _longer_log_wins(question: Question) -> AnswersByPart:
    return _answers_with_log_rank(question, rank=len)


def _length_is_ignored(question: Question) -> AnswersByPart:
    return _answers_with_log_rank(question, rank=lambda log: log[-1])


RAFT_ELECTION = Kind(
    lab="09",
    sample=raft_election,
    title="Raft elections",
    minutes=5,
    points=4,
    also_for=("25",),
    weight=3,
    misconceptions={
        "the longer log is more up-to-date": _longer_log_wins,
        "only the last term matters": _length_is_ignored,
        "only the most up-to-date log can win": _only_the_best_log_wins,
    },
    # A question belongs to a case if each misconception loses exactly these points on it.
    cases=(
        QuestionCase(
            "both the last term and the length decide a vote",
            points_lost_by={_longer_log_wins: 1.5, _length_is_ignored: 0.5, _only_the_best_log_wins: 1},
            fits=_longer_log_is_older,
            hard=True,
        ),
        QuestionCase(
            "several servers can win without the most up-to-date log",
            points_lost_by={_longer_log_wins: 1, _length_is_ignored: 0.5, _only_the_best_log_wins: 2},
            hard=True,
        ),
        QuestionCase(
            "a longer log loses to a later term",
            points_lost_by={_longer_log_wins: 2, _length_is_ignored: 0, _only_the_best_log_wins: 1},
        ),
    ),
)
