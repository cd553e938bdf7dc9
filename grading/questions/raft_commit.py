"""A question on Raft's commit rule. A log is the list of its entries' terms.

A leader with the log [1, 2, 4] cannot commit index 2 by counting replicas: that entry is from an old term.
"""

from collections.abc import Iterable
from enum import Enum, auto
from typing import NamedTuple

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, integer, listing
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.raft_logs import (
    INTRODUCTION,
    MAJORITY,
    SERVERS,
    Logs,
    TermRecord,
    common_length,
    count_distinct,
    simulate_terms,
)
from labkit.course.study.question_format import Question


class _CommitProgress(Enum):
    """How far an acknowledgement moves the commit index."""

    NONE = auto()
    FULL = auto()  # up to the acknowledged index
    PARTIAL = auto()  # forward, but short of the acknowledged index


class _CommitScenario(NamedTuple):
    """The logs after some `terms`. Next, `follower` acknowledges the leader's log up to `acked_index`."""

    logs: Logs
    terms: list[TermRecord]
    initial_commit: int
    """The commit index when the last leader was elected."""
    follower: str
    acked_index: int


def raft_commit(draw: Draw) -> Draft | None:
    """Ask for the leader's commit index, before and after one more acknowledgement."""
    wanted_progress = draw.target(list(_CommitProgress))
    # If an entry of its own term were committed already, the leader would need three such entries for
    # partial progress. `simulate_terms` gives it at most two.
    wants_old_term = wanted_progress is _CommitProgress.PARTIAL or draw.target([True, False, False, False])
    scenario = _draw_scenario(draw, wanted_progress, wants_old_term=wants_old_term)
    return _draft(scenario) if scenario else None


def _draw_scenario(
    draw: Draw, wanted_progress: _CommitProgress, *, wants_old_term: bool
) -> _CommitScenario | None:
    """Draw a scenario. `wants_old_term` says whether the highest entry on a majority is from an old term."""
    initial_commit = draw.between(1, 3) + draw.variant_offset(2)
    logs, terms = simulate_terms(draw, initial_commit)
    leader = terms[-1]["leader"]
    log = logs[leader]

    # The state in the figure.
    matches = _match_indexes(logs, leader)
    majority_index = _majority_index(matches.values())
    if majority_index == initial_commit:  # there is no new entry to apply the commit rule to
        return None
    commit_now, _ = _apply_commit_rule(log, matches, initial_commit)
    is_from_old_term = commit_now != majority_index  # the rule refuses only entries of old terms
    behind = [server for server in draw.variant_order(SERVERS) if matches[server] < len(log)]
    if is_from_old_term != wants_old_term or not behind:
        return None

    # The state after the acknowledgement.
    follower = draw.pick(behind)
    acked_index = draw.between(matches[follower] + 1, len(log))
    commit_later, _ = _apply_commit_rule(log, matches | {follower: acked_index}, initial_commit)
    if acked_index == commit_now:  # the progress would be both NONE and FULL
        return None
    if _progress(commit_now, commit_later, acked_index) != wanted_progress:
        return None

    # The logs must differ enough that a student has to compare their entries.
    has_conflicting_entries = any(matches[server] < len(logs[server]) for server in SERVERS)
    if count_distinct(logs) < 3 or not has_conflicting_entries:
        return None
    return _CommitScenario(logs, terms, initial_commit, follower, acked_index)


def _majority_index(indexes: Iterable[int]) -> int:
    """Given an index for each server, return the highest one that a majority has reached."""
    return sorted(indexes)[-MAJORITY]


def _match_indexes(logs: Logs, leader: str) -> dict[str, int]:
    """Return Raft's matchIndex for each server: how far its log agrees with the leader's."""
    return {server: common_length(logs[server], logs[leader]) for server in SERVERS}


def _apply_commit_rule(log: list[int], matches: dict[str, int], initial_commit: int) -> tuple[int, list[str]]:
    """Apply the commit rule to the leader's log. Return the new commit index and the worked answer."""
    index = _majority_index(matches.values())
    term = log[-1]
    note = f"The highest index on a majority is {index}, and that entry is from term {log[index - 1]}."
    if log[index - 1] == term:
        return index, [note, f"That is the current term, so the commit index is {index}."]
    rule = f"A leader commits by counting replicas only for entries of its own term, {term}."
    return initial_commit, [note, f"{rule} The commit index stays {initial_commit}."]


def _progress(before: int, after: int, acknowledged: int) -> _CommitProgress:
    if after == before:
        return _CommitProgress.NONE
    if after == acknowledged:
        return _CommitProgress.FULL
    return _CommitProgress.PARTIAL


def _draft(scenario: _CommitScenario) -> Draft:
    logs, terms, initial_commit, follower, acked_index = scenario
    leader = terms[-1]["leader"]
    term = terms[-1]["term"]
    matches = _match_indexes(logs, leader)
    majority_index = _majority_index(matches.values())
    commit_now, notes_now = _apply_commit_rule(logs[leader], matches, initial_commit)
    commit_later, notes_later = _apply_commit_rule(
        logs[leader], matches | {follower: acked_index}, initial_commit
    )

    matches_text = listing(f"{index} for {server}" for server, index in matches.items())
    return Draft(
        body=[
            INTRODUCTION,
            figures.raft_logs(logs),
            f"{leader} is the leader of term {term}, the latest term. Its commit index was "
            f"{initial_commit} when it was elected. "
            "It has since learned exactly how far each follower's log matches its own, and "
            "it advances its commit index as far as Raft's commit rule allows.",
        ],
        parts=[
            integer(
                "What is the highest index at which a majority of the servers, counting the leader, store "
                "the same entry as the leader?",
                answer=majority_index,
                steps=[
                    f"The logs match the leader's up to these indexes: {matches_text}.",
                    "A majority is three servers, including the leader, and the third-highest index is "
                    f"{majority_index}.",
                ],
            ),
            integer("What is the leader's commit index now?", commit_now, notes_now),
            integer(
                f"Next, {follower} stores the leader's entries up to and including index {acked_index}, and "
                "acknowledges them. What is the leader's commit index then?",
                answer=commit_later,
                steps=[f"{follower} now matches the leader up to index {acked_index}.", *notes_later],
            ),
        ],
        data={
            "logs": logs,
            "initial_length": initial_commit,
            "run": terms,
            "commit_index": initial_commit,
            "leader": leader,
            "term": term,
            "follower": follower,
            "length": acked_index,
        },
    )


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _a_majority_commits(question: Question) -> AnswersByPart:
    data = question.data
    matches = _match_indexes(data["logs"], data["leader"])
    later = matches | {data["follower"]: data["length"]}
    return {"b": _majority_index(matches.values()), "c": _majority_index(later.values())}


def _same_index_means_same_entry(question: Question) -> AnswersByPart:
    logs = question.data["logs"]
    majority_length = _majority_index(len(log) for log in logs.values())
    return {"a": min(majority_length, len(logs[question.data["leader"]]))}


def _one_ack_commits(question: Question) -> AnswersByPart:
    return {"c": question.data["length"]}


RAFT_COMMIT = Kind(
    lab="09",
    sample=raft_commit,
    title="Raft's commit rule",
    minutes=4,
    points=3,
    also_for=("25",),
    weight=3,
    misconceptions={
        "an entry on a majority is committed": _a_majority_commits,
        "one acknowledgement commits an entry": _one_ack_commits,
        "entries with the same index are the same": _same_index_means_same_entry,
    },
    # An exam picks one case. A question belongs to it if each misconception loses exactly these points.
    cases=(
        QuestionCase(
            "an entry of an old term is on a majority",
            points_lost_by={_a_majority_commits: 1, _one_ack_commits: 1, _same_index_means_same_entry: 1},
            hard=True,
        ),
        QuestionCase(
            "an entry of an old term stays uncommitted after another acknowledgement",
            points_lost_by={_a_majority_commits: 2, _one_ack_commits: 1, _same_index_means_same_entry: 1},
            hard=True,
        ),
        QuestionCase(
            "an entry of the current term is on a majority",
            points_lost_by={_a_majority_commits: 0, _one_ack_commits: 1, _same_index_means_same_entry: 0},
        ),
    ),
)
