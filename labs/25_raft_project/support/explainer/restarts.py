"""Milestone 3: a server crashes right after a send, and must keep the promise that the message made."""

from __future__ import annotations

from given import AppendEntries, ClientReply, RequestVoteReply

from . import elections, followers, pairs
from .scenario import (
    APPLIED,
    COMMITS,
    LOGS,
    MAJORITY,
    TERMS,
    UP_TO_DATE,
    VOTES,
    Broken,
    assume,
    rule,
    scenario,
)
from .script import COMMAND, REPLY_MS, Script, log_of


@scenario(
    3,
    "a server restarts as a follower, with its election timer running",
    rule(15),
    cases=("candidate", "leader"),
    about=MAJORITY + LOGS,
    liveness=True,
    only_if_relevant=True,
    relies_on=(elections.first_election,),
)
def role_after_restart(script: Script, role: str) -> None:
    script.start(role)
    since = script.mark
    script.restart()
    expected = "It starts as a follower, and campaigns after an election timeout."
    if script.wait(REPLY_MS, lambda: script.sent(AppendEntries, since)):
        raise Broken("n1 sent AppendEntries after its restart, without a new election.", expected)
    if script.never_campaigns():
        raise Broken(f"n1 restarted, received nothing, and {elections.NO_ELECTION}.", expected)


@scenario(
    3,
    "a term is saved before it is sent, and survives a restart",
    rule(14, 15),
    cases=("campaign", "vote", "heartbeat", "refusal"),
    about=TERMS + VOTES,
    relies_on=(elections.higher_term,),
)
def durable_term(script: Script, cause: str) -> None:
    script.start_with(log_of(2) if cause == "refusal" else ())
    message: object
    if cause == "campaign":
        message = script.campaign()
    elif cause == "heartbeat":
        message = script.append(script.request("n2", 5))
    else:
        message = script.insist("n2", 5)
    assume(message)
    term = script.term
    script.restart(after=message)
    if (next_term := script.campaign().term) <= term:
        raise Broken(
            f"n1 sent {type(message).__name__} in term {term}, and crashed. "
            f"After the restart, it started an election for term {next_term}.",
            f"It saves term {term} before that send, and loads it in on_start. "
            f"Its next election is for term {term + 1}.",
        )


@scenario(
    3,
    "a vote is saved before it is sent, and survives a restart",
    rule(14, 15),
    cases=("new term", "known term", "own"),
    about=VOTES,
    relies_on=(elections.one_vote, elections.own_vote, durable_term),
)
def durable_vote(script: Script, case: str) -> None:
    script.start("candidate" if case == "known term" else "follower")
    if case == "known term":
        script.deliver("n3", RequestVoteReply(5, False))
    message = script.campaign() if case == "own" else script.get_vote("n2", 5)
    term = script.term
    script.restart(after=message)
    if script.ask("n3", term) == RequestVoteReply(term, True):
        choice = "itself" if case == "own" else "n2"
        raise Broken(
            f"n1 voted for {choice} in term {term}, crashed, and then voted for n3 in the same term.",
            f"It saves its vote before it sends {type(message).__name__}, "
            "loads it in on_start, and refuses n3.",
        )


@scenario(
    3,
    "entries are saved before they are acknowledged, and survive a restart",
    rule(14, 15),
    cases=((), (2,), (2, 2), (2, 2, 2)),
    about=LOGS + UP_TO_DATE,
    liveness=True,
    relies_on=(followers.last_entry, followers.conflicting_entries),
)
def durable_entries(script: Script, own: followers.Terms) -> None:
    log = log_of(2, 3)
    script.start_with(log_of(*own))
    script.restart(after=script.store(script.request("n2", 3, log, after=1 if own else 0)))
    followers.expect_log(
        script,
        log,
        "n1 acknowledged n2's log up to index 2, and crashed.",
        "It saves every change to its log before it replies, and loads the log in on_start.",
    )


@scenario(
    3,
    "a leader saves an entry before it counts its own copy",
    rule(14),
    about=LOGS + UP_TO_DATE,
    liveness=True,
    relies_on=(durable_entries,),
)
def durable_command(script: Script) -> None:
    script.start("leader")
    index = script.submit()
    script.deliver("n2", script.acknowledgement(script.latest_request("n2")))
    replies = script.wait(2 * REPLY_MS, lambda: script.sent(ClientReply))
    assume(replies)
    script.restart(after=replies[0])
    if (last := script.campaign().last_log_index) < index:
        raise Broken(
            f"n1 confirmed entry {index} to {COMMAND.client}, and crashed. "
            f"Its next RequestVote says that its log ends at index {last}.",
            "It saves its log when it appends a command.",
        )


@scenario(
    3,
    "a saved entry is not necessarily committed",
    rule(15),
    about=COMMITS + APPLIED,
    relies_on=(followers.uncommitted_entries,),
)
def commit_after_restart(script: Script) -> None:
    script.start_with(log_of(2, 2), commit=1)
    script.restart()
    if script.wait(REPLY_MS, lambda: 2 in script.applied()):
        raise Broken(
            "n1 applied entry 2 after its restart, although leader_commit was only 1.",
            "It waits until a leader says that the entry is committed.",
        )


@scenario(
    3,
    "a restarted server applies the committed entries again, from index 1",
    rule(13, 15),
    about=APPLIED,
    relies_on=(durable_entries,),
    **pairs.STALL,
)
def apply_after_restart(script: Script) -> None:
    log = log_of(2, 2)
    script.start_with(log[:1])
    script.announce("n3", 2, log[:1], commit=1)
    assume(script.applied())  # so the same heartbeats must work after the restart
    since = script.mark
    script.restart()
    script.announce("n3", 2, log[:1], commit=1)
    if not script.applied(since):
        script.append(script.request("n3", 2, log, after=1, commit=2))
        raise Broken(
            "After its restart, n1 did not apply entry 1 again when heartbeats announced leader_commit=1.",
            "Its state machine is empty after a restart, so its last applied index starts at 0.",
        )
