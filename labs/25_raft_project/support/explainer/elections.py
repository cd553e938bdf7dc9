"""Milestone 1: terms, votes and election timeouts."""

from __future__ import annotations

from itertools import pairwise

from given import AppendEntries, AppendEntriesReply, RequestVote, RequestVoteReply

from .scenario import MAJORITY, TERMS, TIMEOUTS, VOTES, Broken, assume, rule, scenario
from .script import REPLY_MS, SILENCE_MS, TOO_SOON_MS, Script

NO_ELECTION = f"started no election in {SILENCE_MS:,} ms"


@scenario(1, "a server that hears from no leader starts an election", rule(3, 7), liveness=True)
def first_election(script: Script) -> None:
    script.start()
    if script.never_campaigns() and not script.sent(RequestVote):
        raise Broken(
            f"n1 booted, received nothing, and {NO_ELECTION}.",
            "It sends RequestVote to every peer after 150 to 500 ms.",
        )


@scenario(1, "a voter adopts the higher term of a RequestVote", rule(1), about=TERMS, liveness=True)
def term_of_a_vote(script: Script) -> None:
    script.start()
    reply = script.insist("n2", 5)
    if reply and reply.term < 5 and (reply.vote_granted or script.campaign().term <= 5):
        raise Broken(
            f"n1 answered a RequestVote of term 5 with term {reply.term}.",
            "It adopts term 5 first, and then decides and replies in that term.",
        )


@scenario(1, "a server that has not voted grants its vote", rule(4), liveness=True)
def first_vote(script: Script) -> None:
    script.start()
    refusal = RequestVoteReply(5, False)
    assume(script.ask("n2", 5) == refusal)
    script.campaign()  # until now, it may have refused because it had just booted
    if script.ask("n3", 10) == RequestVoteReply(10, False):
        raise Broken(
            "n1 refused the first candidate of term 5, and that of term 10. All logs are empty.",
            "It grants both votes: it has not voted in these terms, and an equal log is up-to-date.",
        )


@scenario(
    1,
    "a higher term clears the vote",
    rule(1, 4),
    cases=("voter", "candidate", "refused candidate"),
    liveness=True,
    relies_on=(first_vote,),
)
def vote_in_a_new_term(script: Script, role: str) -> None:
    if role == "voter":
        script.start()
        script.get_vote("n2", 5)
    else:
        script.start("candidate")
    old, new = script.term, script.term + 2
    if role == "refused candidate":
        script.deliver("n2", RequestVoteReply(new, False))
    if script.ask("n3", new) == RequestVoteReply(new, False):
        raise Broken(
            f"n1 refused n3 in term {new}, although its last vote was in term {old}. Both logs are empty.",
            f"It becomes a follower without a vote when it adopts term {new}, and so votes for n3.",
        )


def _refuses_n3(script: Script, term: int, choice: str, expected: str) -> None:
    if script.ask("n3", term) == RequestVoteReply(term, True):
        raise Broken(f"n1 voted for {choice} and then for n3, both in term {term}.", expected)


@scenario(1, "a server votes for one candidate per term", rule(4), about=VOTES)
def one_vote(script: Script) -> None:
    script.start()
    script.get_vote("n2", 5)
    _refuses_n3(script, 5, "n2", "It records its vote for n2, and refuses every other candidate of term 5.")


@scenario(
    1,
    "a candidate has voted for itself",
    rule(3, 4),
    cases=("candidate", "leader"),
    about=VOTES,
    relies_on=(one_vote,),
)
def own_vote(script: Script, role: str) -> None:
    script.start(role)
    if script.ask("n2", term := script.term) == RequestVoteReply(term, True):
        raise Broken(
            f"n1 campaigned in term {term}, and then voted for n2 in the same term.",
            "It records its vote for itself when it starts the election, and keeps it for the whole term.",
        )


@scenario(
    1,
    "only a higher term clears the vote",
    rule(1, 10),
    cases=("n2", "itself"),
    about=VOTES,
    relies_on=(one_vote, own_vote),
)
def vote_after_a_heartbeat(script: Script, choice: str) -> None:
    script.start("follower" if choice == "n2" else "candidate", size=5)
    if choice == "n2":
        script.get_vote("n2", 5)
    term = script.term
    script.append(script.request("n2", term))
    _refuses_n3(script, term, choice, "It keeps its vote when it hears from the leader of the same term.")


def _tell_higher_term(script: Script, kind: type, term: int) -> None:
    if kind is AppendEntries:
        script.deliver("n2", script.request("n2", term))
    elif kind is AppendEntriesReply:
        script.deliver(
            "n2", AppendEntriesReply(term, False, request_id=script.latest_request("n2").request_id)
        )
    elif kind is RequestVoteReply:
        script.deliver("n2", RequestVoteReply(term, False))
    else:
        reply = script.ask("n2", term)
        assume(reply and reply.term == term)  # it may ignore a candidate


HIGHER_TERMS = (
    ("follower", AppendEntries),
    ("follower", RequestVote),
    ("candidate", AppendEntries),
    ("candidate", RequestVoteReply),
    ("leader", AppendEntries),
    ("leader", AppendEntriesReply),
    ("leader", RequestVote),
    ("leader", RequestVoteReply),
)


@scenario(
    1,
    "a server that sees a higher term adopts it, and stops leading or campaigning",
    rule(1),
    cases=HIGHER_TERMS,
    about=TERMS + MAJORITY,
    liveness=True,
)
def higher_term(script: Script, case: tuple[str, type]) -> None:
    role, kind = case
    script.start(role)
    term = script.term + 5
    _tell_higher_term(script, kind, term)
    script.wait(25)  # it may still send what it had queued
    since = script.mark
    seen = f"As a {role}, n1 received term {term} in {kind.__name__}."
    if requests := script.wait(TOO_SOON_MS, lambda: script.sent(AppendEntries, since)):
        raise Broken(
            f"{seen} It then sent AppendEntries in term {requests[0].term}.",
            f"It becomes a follower in term {term}, and sends no heartbeats until it wins an election.",
        )
    if (next_term := script.campaign().term) <= term:
        raise Broken(
            f"{seen} Its next election was for term {next_term}.",
            f"It adopts term {term}, so its next election is for term {term + 1}.",
        )


@scenario(
    1,
    "a request from an older term gets a rejection with the current term",
    rule(2),
    cases=(RequestVote, AppendEntries),
    about=TERMS,
    relies_on=(higher_term,),
)
def older_term(script: Script, kind: type) -> None:
    script.start()
    script.append(script.request("n2", 5))
    reply = script.ask("n3", 3) if kind is RequestVote else script.append(script.request("n3", 3))
    expected = "It stays in term 5 and rejects the request. Its reply carries term 5."
    match reply:
        case RequestVoteReply(vote_granted=True) | AppendEntriesReply(success=True):
            raise Broken(f"n1 had seen term 5, but accepted n3's {kind.__name__} of term 3.", expected)
    if reply and reply.term < 5:
        raise Broken(f"n1 had seen term 5, but replied with term {reply.term}.", expected)


@scenario(
    1,
    "a reply carries its sender's current term",
    rule(1),
    about=TERMS,
    relies_on=(higher_term,),
    only_if_relevant=True,
)
def term_of_a_reply(script: Script) -> None:
    script.start()
    reply = script.append(script.request("n2", 5))
    if reply and reply.success and reply.term != 5:
        raise Broken(
            f"n1 accepted a heartbeat of term 5 with a reply of term {reply.term}.",
            "It adopts term 5 before it builds the reply.",
        )


def _does_not_lead(script: Script, first: AppendEntries | None, votes: str) -> None:
    if first:
        raise Broken(
            f"n1 acted as the leader of term {first.term} in a cluster of {script.size}, with {votes}.",
            f"It leads only once {script.size // 2 + 1} different servers of the {script.size}, "
            "itself included, have granted their votes in that term.",
        )


@scenario(
    1, "a leader needs the votes of more than half of all servers", rule(5), cases=(3, 4, 5), about=MAJORITY
)
def minority_of_votes(script: Script, size: int) -> None:
    script.start("candidate", size)
    voters = script.ids[1 : size // 2]
    _does_not_lead(
        script, script.votes(voters, script.term), " and that of ".join(["only its own vote", *voters])
    )


@scenario(1, "a refusal is not a vote", rule(5), about=MAJORITY, relies_on=(minority_of_votes,))
def refused_votes(script: Script) -> None:
    script.start("candidate")
    _does_not_lead(script, script.votes(["n2", "n3"], script.term, granted=False), "two refusals")


@scenario(1, "a candidate counts each voter once", rule(5), about=MAJORITY, relies_on=(minority_of_votes,))
def duplicate_votes(script: Script) -> None:
    script.start("candidate", size=5)
    _does_not_lead(script, script.votes(["n2"] * 2, script.term), "its own vote and two copies of n2's")


@scenario(
    1,
    "a vote from an earlier term does not count",
    rule(2, 5),
    cases=("candidate", "follower", "voter"),
    about=MAJORITY,
    relies_on=(minority_of_votes, higher_term),
)
def late_votes(script: Script, role: str) -> None:
    script.start("candidate")
    old = script.term
    if role == "candidate":
        script.campaign()
    else:
        _tell_higher_term(script, AppendEntries if role == "follower" else RequestVote, old + 1)
    assume(script.term > old)
    if first := script.votes(["n3"], old):
        raise Broken(
            f"n1 had left term {old} when n3's vote of that term arrived. "
            f"It then acted as the leader of term {first.term}.",
            "It counts a vote only while it is a candidate in the term of that vote.",
        )


@scenario(
    1,
    "a new election discards the votes of the last one",
    rule(3),
    about=MAJORITY,
    relies_on=(minority_of_votes,),
)
def leftover_votes(script: Script) -> None:
    script.start("candidate", size=5)
    script.deliver("n2", RequestVoteReply(script.term, True))
    term = script.campaign().term
    _does_not_lead(script, script.votes(["n3"], term), "its own vote and n3's; n2's was for an earlier term")


@scenario(
    1,
    "a candidate with the votes of a majority becomes the leader",
    rule(5, 6),
    cases=(3, 4, 5),
    liveness=True,
)
def majority_of_votes(script: Script, size: int) -> None:
    script.start("candidate", size)
    term, voters = script.term, script.ids[1 : size // 2 + 1]
    if not script.votes(voters, term) and script.term > term:
        raise Broken(
            f"n1 had {len(voters) + 1} of {size} votes in term {term}, counting its own. "
            "It sent no AppendEntries, and started another election.",
            "It becomes the leader, stops its election timer and sends heartbeats.",
        )


@scenario(1, "a leader sends heartbeats to every peer", rule(6), about=("initial_election",), liveness=True)
def heartbeats_to_all(script: Script) -> None:
    script.start("leader")
    script.acknowledge_for(2 * REPLY_MS)
    since = script.mark
    script.acknowledge_for(300)
    for served, omitted in ("n2", "n3"), ("n3", "n2"):
        count = len(script.sent(AppendEntries, since, to=served))
        if count > 2 and not script.sent(AppendEntries, since, to=omitted):
            raise Broken(
                f"n1 sent its last {count} AppendEntries to {served}, and none to {omitted}.",
                "It sends every peer a heartbeat every 25 to 75 ms.",
            )


@scenario(
    1,
    "a candidate that does not win tries again in the next term",
    rule(3, 7),
    liveness=True,
    relies_on=(minority_of_votes,),
)
def next_election(script: Script) -> None:
    script.start("candidate")
    if script.never_campaigns():
        raise Broken(
            f"n1 got no votes in term {script.term}, "
            f"and asked for none in a later term for {SILENCE_MS:,} ms.",
            "It restarts its election timer with each election, and increments its term when that fires.",
        )


@scenario(
    1,
    "an election timeout is 150 to 500 ms, and is drawn again for each election",
    rule(7),
    about=(*TIMEOUTS, "election_timers"),
    liveness=True,
)
def random_timeouts(script: Script) -> None:
    script.start("candidate")
    expected = "Each timeout is a new random draw, from a range at least 150 ms wide within 150 to 500 ms."
    times = [script.now_ms]
    for _ in range(8):
        script.campaign()
        if (waited := script.now_ms - times[-1]) < TOO_SOON_MS:
            raise Broken(f"n1 started two elections only {waited:.0f} ms apart.", expected)
        times.append(script.now_ms)
    timeouts = [later - earlier for earlier, later in pairwise(times)]
    if max(timeouts) - min(timeouts) < 1:
        raise Broken(f"n1 waited {timeouts[0]:.0f} ms before each of 8 elections in a row.", expected)


@scenario(
    1,
    "a server that hears from the leader follows it, and restarts its election timer",
    rule(7, 10),
    cases=("follower", "candidate", "leader"),
    about=TIMEOUTS,
    liveness=True,
    relies_on=(random_timeouts,),
)
def heartbeats_prevent_elections(script: Script, role: str) -> None:
    script.start(role)
    heartbeat = script.request("n2", script.term if role == "candidate" else script.term + 2)
    if script.election(700, repeat=lambda: script.deliver("n2", heartbeat)):
        raise Broken(
            f"n1, at first a {role}, started an election although n2, "
            f"the leader of term {heartbeat.term}, sent it a heartbeat every 50 ms.",
            "It is n2's follower, and waits a full election timeout after each heartbeat.",
        )


@scenario(
    1, "granting a vote restarts the election timer", rule(7), about=TIMEOUTS, relies_on=(random_timeouts,)
)
def vote_restarts_timer(script: Script) -> None:
    script.start()
    script.wait(max(0, script.conventions.timeout_ms - 30))
    asked_ms = script.now_ms
    assume(script.ask("n2", 5) == RequestVoteReply(5, True))
    if script.election(asked_ms + TOO_SOON_MS - script.now_ms):
        raise Broken(
            f"n1 voted for n2, and started its own election {script.now_ms - asked_ms:.0f} ms later.",
            "It waits a full election timeout, at least 150 ms, after it grants a vote.",
        )


@scenario(
    1,
    "a follower's election timer is always running",
    rule(1, 7),
    cases=HIGHER_TERMS,
    liveness=True,
    relies_on=(first_election, next_election, higher_term),
)
def follower_times_out(script: Script, case: tuple[str, type]) -> None:
    role, kind = case
    script.start(role)
    if role == "leader":
        script.acknowledge_for(600)  # any election timer from its candidacy expires
    term = script.term + 5
    _tell_higher_term(script, kind, term)
    if script.never_campaigns():
        raise Broken(
            f"As a {role}, n1 received term {term} in {kind.__name__}. "
            f"It heard nothing more, but {NO_ELECTION}.",
            "It is a follower with a running election timer, and campaigns within 500 ms.",
        )


@scenario(
    1,
    "a rejected request does not restart the election timer",
    rule(2, 7),
    cases=(AppendEntries, RequestVote),
    about=("election_timers",),
    liveness=True,
    relies_on=(follower_times_out, older_term),
)
def older_term_and_timer(script: Script, kind: type) -> None:
    script.start()
    script.append(script.request("n2", 5))
    request = script.request("n3", 3) if kind is AppendEntries else script.vote_request("n3", 3)
    if script.never_campaigns(repeat=lambda: script.deliver("n3", request)):
        raise Broken(
            f"After term 5 began, n1 received only {kind.__name__} of term 3, and {NO_ELECTION}.",
            "It leaves its election timer alone when it rejects an older term, and campaigns within 500 ms.",
        )


@scenario(
    1,
    "a message from an older term does not depose a leader",
    rule(2),
    relies_on=(older_term,),
    cases=(AppendEntries, RequestVote, RequestVoteReply),
    about=TERMS,
    liveness=True,
)
def leader_and_older_term(script: Script, kind: type) -> None:
    script.start("candidate")
    old, term = script.term, script.campaign().term
    script.win()
    script.acknowledge_for(600)
    since = script.mark
    script.acknowledge_for(2 * REPLY_MS)
    assume(script.term == term and script.sent(AppendEntries, since))
    messages = script.request("n2", old), script.vote_request("n2", old), RequestVoteReply(old, False)
    script.deliver("n2", next(message for message in messages if isinstance(message, kind)))
    script.summarize(f"n1 leads term {term}, and its peers answer every heartbeat.")
    script.acknowledge_for(600)
    if script.sent(RequestVote, since):
        raise Broken(
            f"n1 led term {term}, received {kind.__name__} of term {old}, and then started an election.",
            "It remains the leader, and starts no election timer.",
        )
