"""Milestone 2: how a follower stores, acknowledges and applies entries, and whom it votes for."""

from __future__ import annotations

from itertools import count

from given import RequestVoteReply

from . import elections
from .scenario import (
    ACKNOWLEDGEMENTS,
    APPLIED,
    COMMITS,
    LOGS,
    TIMEOUTS,
    UP_TO_DATE,
    Broken,
    assume,
    rule,
    scenario,
)
from .script import REPLY_MS, Log, Script, log_of

Terms = tuple[int, ...]


def end(log: Log) -> str:
    return f"index {len(log)} (term {log[-1].term})" if log else "index 0"


def expect_log(script: Script, log: Log, history: str, expected: str) -> None:
    """Compare the end of `log` with what n1 says about its own in its next RequestVote."""
    request = script.campaign()
    if (request.last_log_index, request.last_log_term) != (len(log), log[-1].term):
        raise Broken(
            f"{history} Its next RequestVote says that its log ends at index {request.last_log_index} (term "
            f"{request.last_log_term}).",
            f"Its log ends at {end(log)}. {expected}",
        )


@scenario(
    2,
    "log indexes start at 1, so an empty log ends at index 0",
    rule(3, 9),
    about=LOGS + ACKNOWLEDGEMENTS,
    liveness=True,
)
def empty_log(script: Script) -> None:
    script.start()
    if index := script.campaign().last_log_index:
        raise Broken(f"n1 has no entries, but sent last_log_index={index}.", "It sends last_log_index=0.")
    if (index := script.win().prev_log_index) < 0:
        raise Broken(f"n1 sent prev_log_index={index}.", "The index before the first entry is 0.")


@scenario(
    2,
    "a follower accepts and acknowledges entries that continue its log",
    rule(10),
    cases=((0, 1), (1, 2), (2, 4), (2, 2)),
    about=ACKNOWLEDGEMENTS,
    liveness=True,
)
def new_entries(script: Script, case: tuple[int, int]) -> None:
    held, total = case
    log = log_of(2, 3, 3, 3)[:total]
    script.start_with(log[:held])
    reply = script.offer(script.request("n3", 3, log, after=held))
    expected = f"It replies with success and match_index={total}: prev_log_index plus the number of entries."
    if reply and reply.term == 3 and not reply.success:
        raise Broken(
            f"n1's log ends at {end(log[:held])}, but it rejected a request that follows exactly there.",
            expected,
        )
    if (
        reply
        and reply.success
        and (reply.match_index > total or (held < total and reply.match_index < total))
    ):
        raise Broken(
            f"n1 received the entries up to index {total}, but acknowledged index {reply.match_index}.",
            expected,
        )


@scenario(
    2,
    "a RequestVote has the index and term of the candidate's last entry",
    rule(3, 10),
    about=LOGS + UP_TO_DATE,
    liveness=True,
    relies_on=(empty_log,),
)
def last_entry(script: Script) -> None:
    log = log_of(2, 2, 4)
    script.start()
    script.store(script.request("n3", 6, log))
    expect_log(
        script, log, "n1 acknowledged three entries.", "Each entry keeps the term that it was created in."
    )


@scenario(
    2,
    "a follower rejects a request unless it has the previous entry",
    rule(10),
    cases=(((2,), 3), ((2, 2), 3), ((), 3)),
    about=ACKNOWLEDGEMENTS + LOGS,
)
def consistency_check(script: Script, case: tuple[Terms, int]) -> None:
    own, total = case
    script.start_with(log_of(*own))
    reply = script.offer(script.request("n2", 3, log_of(2, 3, 3)[:total], after=2))
    if reply and reply.success and reply.match_index >= 2:
        has = "its entry 2 has term 2" if len(own) == 2 else "it has no entry 2"
        raise Broken(
            f"n1 accepted a request with prev_log_index=2 and prev_log_term=3, although {has}.",
            "It rejects the request, and neither stores nor commits anything.",
        )


@scenario(
    2,
    "the consistency check applies to heartbeats too",
    rule(10),
    cases=((2,), (2, 2)),
    about=ACKNOWLEDGEMENTS + LOGS,
    liveness=True,
    only_if_relevant=True,
    relies_on=(consistency_check,),
)
def heartbeat_check(script: Script, own: Terms) -> None:
    consistency_check.function(script, (own, 2))


@scenario(
    2,
    "a follower stores a retransmitted entry only once",
    rule(10),
    cases=(2, 3),
    about=LOGS + ACKNOWLEDGEMENTS,
    liveness=True,
    relies_on=(last_entry,),
)
def repeated_entries(script: Script, total: int) -> None:
    log = log_of(2, 2, 2)[:total]
    script.start_with(log[:2])
    reply = script.append(script.request("n3", 2, log))
    assume(reply and reply.success and reply.match_index >= total)
    expect_log(
        script,
        log,
        f"n1 received entries 1 to 2, and then entries 1 to {total}.",
        "It appends exactly the entries that it lacks.",
    )


@scenario(
    2,
    "a follower deletes a conflicting entry and all that follow it",
    rule(10),
    cases=((2, 2), (2, 2, 2)),
    about=LOGS + ACKNOWLEDGEMENTS,
    liveness=True,
    relies_on=(last_entry,),
)
def conflicting_entries(script: Script, own: Terms) -> None:
    log = log_of(2, 3)
    script.start_with(log_of(*own))
    reply = script.offer(script.request("n2", 3, log, after=1))
    assume(reply and reply.success and reply.match_index >= 2)
    expect_log(
        script,
        log,
        f"n1 had {len(own)} entries of term 2, and accepted an entry of term 3 for index 2.",
        "The new entry replaces everything from index 2 on.",
    )


@scenario(
    2,
    "a follower deletes entries only if they conflict with the request",
    rule(10),
    cases=(0, 1),
    about=LOGS + UP_TO_DATE,
    liveness=True,
    relies_on=(last_entry, repeated_entries),
)
def late_request(script: Script, after: int) -> None:
    log = log_of(2, 2, 2)
    script.start_with(log)
    script.append(script.request("n3", 2, log[:1], after))
    expect_log(
        script,
        log,
        "n1 acknowledged 3 entries, and then received an older, shorter request of the same leader.",
        "Nothing conflicts, so it keeps all its entries.",
    )


@scenario(
    2,
    "a follower acknowledges only entries that it knows to match the leader's",
    rule(10),
    cases=(1, 0),
    about=ACKNOWLEDGEMENTS + COMMITS + LOGS,
    only_if_relevant=True,
    liveness=True,
    relies_on=(new_entries, repeated_entries),
)
def unverified_acknowledgement(script: Script, after: int) -> None:
    script.start_with(log_of(2, 2, 2))
    reply = script.offer(script.request("n2", 3, log_of(2), after))
    if reply and reply.success and reply.match_index > 1:
        raise Broken(
            "The new leader's request covers the log up to index 1, "
            f"but n1 acknowledged index {reply.match_index}.",
            "It sends match_index=1, prev_log_index plus the number of entries. "
            "Its later entries may differ from n2's.",
        )


@scenario(
    2,
    "a follower applies only committed entries, each at its own index",
    rule(10, 13),
    cases=(0, 1, 2),
    about=COMMITS + APPLIED,
)
def uncommitted_entries(script: Script, commit: int) -> None:
    log = log_of(2, 2, 2)
    script.start_with(log)
    script.announce("n3", 2, log, commit, until=lambda: max(script.applied(), default=0) > commit)
    for index, report in script.applied().items():
        if index > commit:
            raise Broken(
                f"n1 applied entry {index}, although leader_commit was only {commit}.",
                "It applies no entry beyond its commit index.",
            )
        if report.command != log[index - 1].command:
            raise Broken(
                f"n1 applied {report.command} at index {index}.",
                f"It applies {log[index - 1].command}. Indexes start at 1.",
            )


@scenario(
    2,
    "a follower commits only entries that it knows to match the leader's",
    rule(10),
    cases=((2, 3), (2,)),
    about=COMMITS + APPLIED,
    only_if_relevant=True,
    relies_on=(uncommitted_entries, heartbeat_check),
)
def unverified_commit(script: Script, covered: Terms) -> None:
    script.start_with(log_of(2, 2))
    script.announce("n2", 3, log_of(*covered), commit=2, until=lambda: 2 in script.applied())
    if 2 in script.applied():
        raise Broken(
            "n1 applied its own entry 2, of term 2. "
            "The entry 2 that n2 has committed is another one, of term 3.",
            "It commits only after a successful consistency check, "
            "and at most up to prev_log_index plus the number of entries.",
        )


@scenario(
    2,
    "a server refuses a candidate whose log is less up-to-date",
    rule(4),
    relies_on=(last_entry,),
    cases=(((2, 2), (2,)), ((2, 3), (2, 2, 2)), ((2, 3), (2, 2)), ((2,), ())),
    about=UP_TO_DATE,
)
def outdated_candidate(script: Script, case: tuple[Terms, Terms]) -> None:
    own, theirs = (log_of(*terms) for terms in case)
    script.start_with(own)
    reply = script.insist("n2", 7, theirs)
    if reply and reply.vote_granted:
        raise Broken(
            f"n1, whose log ends at {end(own)}, voted for n2, whose log ends at {end(theirs)}.",
            "It refuses. The higher last term is more up-to-date; with equal last terms, the longer log is.",
        )


@scenario(
    2,
    "a server that refuses its vote still adopts the candidate's higher term",
    rule(1),
    liveness=True,
    relies_on=(elections.term_of_a_vote,),
)
def term_of_a_refusal(script: Script) -> None:
    script.start_with(log_of(2, 2))
    reply = script.insist("n2", 9, log_of(2))
    if reply and not reply.vote_granted and reply.term < 9 and script.campaign().term <= 9:
        raise Broken(
            f"n1 refused a candidate of term 9 whose log is outdated, and replied with term {reply.term}.",
            "It adopts term 9 before it compares the logs, and refuses in that term.",
        )


@scenario(
    2,
    "a server votes for a candidate whose log is at least as up-to-date",
    rule(4),
    cases=(((2,), (2,)), ((2,), (2, 2)), ((2, 2, 2), (2, 4))),
    liveness=True,
    relies_on=(elections.vote_in_a_new_term, last_entry),
)
def up_to_date_candidate(script: Script, case: tuple[Terms, Terms]) -> None:
    own, theirs = (log_of(*terms) for terms in case)
    script.start_with(own)
    script.campaign()  # it no longer has a leader to protect
    if script.ask("n2", 7, theirs) == RequestVoteReply(7, False):
        raise Broken(
            f"n1, whose log ends at {end(own)}, "
            f"refused the first candidate of term 7, whose log ends at {end(theirs)}.",
            "It grants the vote. "
            "It compares the last entries' terms, and the lengths only if those are equal.",
        )


@scenario(
    2,
    "refusing a vote does not restart the election timer, even in a higher term",
    rule(7),
    liveness=True,
    relies_on=(elections.follower_times_out, outdated_candidate),
)
def refusal_and_timer(script: Script) -> None:
    script.start_with(log_of(2, 2))
    terms = count(3)
    shown = len(script.steps) + 3
    if script.never_campaigns(
        lambda: script.deliver("n2", script.vote_request("n2", next(terms), log_of(2)))
    ):
        del script.steps[shown:]
        raise Broken(
            "n2, whose log is outdated, asked for a vote in a new term every 50 ms. "
            f"n1 had no leader, but {elections.NO_ELECTION}.",
            "A follower that adopts a term and refuses the vote leaves its timer running, "
            "and campaigns within 500 ms.",
        )


@scenario(
    2,
    "a request that fails the consistency check still restarts the election timer",
    rule(7),
    about=TIMEOUTS,
    liveness=True,
    relies_on=(elections.heartbeats_prevent_elections,),
)
def rejection_and_timer(script: Script) -> None:
    script.start()
    request = script.request("n2", 2, log_of(2, 2), after=1)
    if script.election(10 * REPLY_MS, repeat=lambda: script.deliver("n2", request)):
        raise Broken(
            "n1 started an election, although the leader of term 2 sent it a request every 50 ms.",
            "It restarts its election timer before the consistency check.",
        )
