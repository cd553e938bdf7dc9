"""Progress: a bare majority elects a leader, keeps it, and completes commands.

Silence towards a scripted peer proves little, because a program may rely on the optional fields of its own
replies. So here every server of the majority runs the program: n1 and n2 of three, or n1 alone.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from itertools import accumulate
from typing import Any

from given import (
    AppendEntries,
    AppendEntriesReply,
    ClientReply,
    ClientRequest,
    Command,
    LogEntry,
    RequestVote,
)

from labkit import NodeId

from . import elections, followers
from .scenario import LOGS, REPLIES, Broken, assume, rule, scenario
from .script import COMMAND, REPLY_MS, Log, Script, end_of, log_of

PROGRESS_MS = 5_000
RETRY_MS = 250
REJECTIONS_MAX = 40
STALL: dict[str, Any] = {"liveness": True, "only_if_relevant": True}


def connect(script: Script, copies: int = 1) -> None:
    """Deliver the messages between n1 and n2 from now on."""

    def forward(source: NodeId, destination: NodeId, message: Any) -> None:
        if destination in script.servers:
            for _ in range(copies if isinstance(message, AppendEntriesReply) else 1):
                script.post(source, destination, message)

    script.on_send = forward


def start_pair(script: Script, own: Log = (), theirs: Log = ()) -> None:
    """Make n1 the leader with the log `own`, and connect it to n2, which has the log `theirs`."""
    script.start_with(own)
    script.campaign()
    since = script.mark
    script.win()
    logs = f" The terms of n1's entries are {_terms(own)}, and those of n2's {_terms(theirs)}." if own else ""
    script.summarize(f"n1 wins term {script.term}, and n3 then stops.{logs}")
    script.boot("n2")
    if theirs:
        script.store(script.request("n3", theirs[-1].term, theirs), "n2")
        script.steps = [step for step in script.steps if step.node == "n1"]  # the summary describes n2
    for message in script.sent(object, since, to="n2"):
        script.post("n1", "n2", message)
    connect(script)


def _terms(log: Log) -> list[int]:
    return [entry.term for entry in log]


def _verify_requests(script: Script, since: int, log: Log, term: int) -> None:
    """n1 stays the leader, and describes its log correctly: `log`, followed by entries of `term`."""
    for node in script.servers:
        if any(request.term > term for request in script.sent(RequestVote, since, node=node)):
            raise Broken(
                f"{node} started an election, although n1 had won term {term} and was connected to n2.",
                "n1 remains the leader, with its election timer stopped. Its heartbeats keep n2 a follower.",
            )
    for request in script.sent(AppendEntries, since, to="n2"):
        previous = request.prev_log_index
        if log and previous < 0:
            raise Broken(f"n1 sent prev_log_index={previous}.", "A next index is never below 1.")
        for index, sent in enumerate([request.prev_log_term, *_terms(request.entries)], previous):
            actual = log[index - 1].term if 0 < index <= len(log) else term
            if log and index > 0 and sent != actual:
                field = f"prev_log_term={sent}" if index == previous else f"an entry of term {sent}"
                raise Broken(
                    f"n1 sent {field} for index {index}, where its log can only have term {actual}.",
                    "prev_log_term is the term of the entry at prev_log_index, "
                    "and the entries start right after it. Each keeps the term that it was created in.",
                )


def run(script: Script, ms: float, until: Any = lambda: None, log: Log = ()) -> Any:
    """Like `script.wait`, but fail at a new election, a wrong request or an endless series of rejections."""
    term, checked = script.term, 0
    rejections: Counter[int] = Counter()

    def verified_condition() -> Any:
        nonlocal checked
        _verify_requests(script, checked, log, term)
        if any(not reply.success for reply in script.sent(AppendEntriesReply, checked, node="n2")):
            previous = script.latest_request("n2").prev_log_index
            rejections[previous] += 1
            if log and rejections[previous] > REJECTIONS_MAX:
                raise Broken(
                    f"n1 still sends prev_log_index={previous} after {REJECTIONS_MAX} rejections from n2.",
                    "Each rejection lowers n1's next index for n2, "
                    "until n2 has the previous entry and accepts.",
                )
        checked = script.mark
        return until()

    return script.wait(ms, verified_condition)


def complete(script: Script, command: Command, log: Log = ()) -> ClientReply:
    """Retry a command at n1 until it is answered. Otherwise, say how far its first attempt came."""
    since = script.mark
    first_attempt: tuple[int, Broken] | None = None

    def replies() -> list[ClientReply]:
        return [
            reply for reply in script.sent(ClientReply, since, to="c1") if reply.sequence == command.sequence
        ]

    for _ in range(PROGRESS_MS // RETRY_MS):
        script.deliver("c1", ClientRequest(command))
        if run(script, RETRY_MS, replies, log):
            return replies()[0]
        first_attempt = first_attempt or (len(script.steps), _missing_step(script, command))
    assert first_attempt is not None
    shown, failure = first_attempt
    del script.steps[shown:]
    raise Broken(
        f"{failure.what} c1 retried for 5 s without a ClientReply.", failure.expected, failure.rule_of
    )


def _missing_step(script: Script, command: Command) -> Broken:
    if any(report.command == command for report in script.applied().values()):
        return Broken(
            "n1 applied c1's command, but did not answer this request.",
            f"It sends c1 a ClientReply with sequence={command.sequence} and the command's result.",
        )
    requests = script.sent(AppendEntries, to="n2")
    ends = [
        end_of(request) for request in requests if any(entry.command == command for entry in request.entries)
    ]
    replies = script.sent(AppendEntriesReply, node="n2")
    if ends and any(reply.success and reply.match_index >= min(ends) for reply in replies):
        return Broken(
            f"n2 acknowledged entry {min(ends)}, but n1 did not apply c1's command.",
            "n1 and n2 are a majority, so n1 raises n2's match index. "
            "It commits and applies the entry and all before it, including those of earlier terms.",
            rule_of=commands_complete,
        )
    if replies and not replies[-1].success:
        return Broken(
            "n2 rejected n1's requests, and its log was not repaired.",
            "Each rejection lowers n1's next index for n2, until n2 has the previous entry and accepts.",
        )
    if ends:
        return Broken(
            f"n1 sent entry {min(ends)}, but n2 did not acknowledge it.",
            "n1 sends an entry again until it is acknowledged. "
            "n2 answers with its match index, or with a rejection.",
        )
    return Broken(
        "n1 did not send c1's command to n2.",
        "It appends the command, and sends n2 the entries from n2's next index on.",
    )


@scenario(
    1,
    "a leader sends heartbeats every 25 to 75 ms, and stays the leader while nothing fails",
    rule(6, 7),
    about=("initial_election",),
    relies_on=(elections.heartbeats_prevent_elections,),
    **STALL,
)
def stable_leader(script: Script) -> None:
    start_pair(script)
    start_ms, first = script.now_ms, script.mark
    while script.now_ms < start_ms + 1_000:
        if not run(script, 125, lambda since=script.mark: script.sent(AppendEntries, since, to="n2")):
            raise Broken(
                "n1 won the election, but later sent n2 no AppendEntries for 125 ms.",
                "It sends every peer a heartbeat every 25 to 75 ms, for as long as it leads.",
            )
        if len(script.sent(AppendEntries, first, to="n2")) > 150:
            raise Broken(
                f"n1 sent n2 over 150 AppendEntries in {script.now_ms - start_ms:.0f} ms, "
                "without any command.",
                "With nothing to replicate, it sends one heartbeat every 25 to 75 ms.",
            )


@scenario(
    1,
    "two of three servers elect a leader",
    rule(4, 5),
    about=("initial_election",),
    relies_on=(
        elections.first_election,
        elections.first_vote,
        elections.majority_of_votes,
        elections.random_timeouts,
    ),
    **STALL,
)
def two_elect(script: Script) -> None:
    connect(script)
    script.start()
    script.boot("n2")
    script.situation = "n3 is down."
    if not script.wait(
        PROGRESS_MS, lambda: script.sent(AppendEntries) or script.sent(AppendEntries, node="n2")
    ):
        assume(script.outputs)
        end_us = script.steps[script.outputs[0].step].time_us + 2 * REPLY_MS * 1000
        script.steps = [step for step in script.steps if step.time_us < end_us]
        raise Broken(
            "Neither n1 nor n2 sent an AppendEntries in 5 s. The steps show the first attempt.",
            "One gets the other's vote, has a majority with its own, and sends heartbeats.",
        )


@scenario(
    2,
    "a command that a majority stores is committed, applied and answered",
    rule(12, 13),
    about=(*REPLIES, "agreement"),
    relies_on=(stable_leader, followers.empty_log, followers.new_entries),
    **STALL,
)
def commands_complete(script: Script) -> None:
    start_pair(script)
    for sequence in (1, 2, 3):
        run(script, 2 * REPLY_MS)
        script.first_shown = len(script.steps)
        command = replace(COMMAND, sequence=sequence)
        result = complete(script, command).result
        script.wait(REPLY_MS)
        results = [report.result for report in script.applied().values() if report.command == command]
        if results and result not in results:
            raise Broken(
                f"n1 answered c1's append with the result {result!r}.",
                f"It sends {results[0]!r}, which the state machine's apply returned.",
            )


@scenario(
    2,
    "every AppendEntries carries the leader's commit index, and a follower applies up to it",
    rule(10, 13),
    about=("agreement",),
    relies_on=(commands_complete,),
    **STALL,
)
def follower_applies(script: Script) -> None:
    start_pair(script)
    complete(script, COMMAND)
    index = max(script.applied(), default=0)
    assume(index)
    script.summarize(f"n1 leads, and has committed entry {index}. n3 is down.")
    if not run(script, PROGRESS_MS, lambda: index in script.applied(node="n2")):
        commit = script.latest_request("n2").leader_commit
        raise Broken(
            f"n2 did not apply entry {index} in 5 s. n1's last request had leader_commit={commit}.",
            f"n1's heartbeats announce index {index}. "
            "n2 then commits and applies it, even if no new entries arrive.",
        )


@scenario(
    2,
    "a leader brings a follower's log into agreement with its own",
    rule(9, 11),
    cases=(
        ((2, 3), (2, 3)),
        ((2,), ()),
        ((2, 3, 4), (2,)),
        ((2, 4), (2, 3)),
        ((2, 4, 4), (2, 2, 2, 2)),
        ((3, 3), (2, 2, 2)),
    ),
    about=(*LOGS, "backtracking"),
    relies_on=(
        commands_complete,
        followers.last_entry,
        followers.consistency_check,
        followers.heartbeat_check,
        followers.unverified_acknowledgement,
        followers.conflicting_entries,
    ),
    **STALL,
)
def log_repair(script: Script, case: tuple[followers.Terms, followers.Terms]) -> None:
    own, theirs = (log_of(*terms) for terms in case)
    start_pair(script, own, theirs)
    run(script, RETRY_MS, log=own)
    complete(script, COMMAND, own)


@scenario(
    2,
    "replication continues after a lost or duplicated message",
    rule(9, 11),
    cases=("request", "reply", "duplicate"),
    about=LOGS,
    relies_on=(commands_complete, log_repair, followers.repeated_entries),
    **STALL,
)
def unreliable_link(script: Script, fault: str) -> None:
    start_pair(script)
    run(script, 2 * REPLY_MS)
    script.first_shown = len(script.steps)
    if fault == "duplicate":
        script.situation += " Each of n2's replies arrives twice."
        connect(script, copies=2)
    else:
        script.situation += f" The first {fault} for c1's command is lost."
        since, script.on_send = script.mark, None
        script.deliver("c1", ClientRequest(COMMAND))
        requests = script.wait(REPLY_MS, lambda: script.sent(AppendEntries, since, to="n2"))
        assume(requests and requests[0].entries)
        if fault == "reply":
            script.append(requests[0], "n2")
        connect(script)
        script.wait(2 * REPLY_MS)
        assume(not script.sent(RequestVote, node="n2"))  # the loss may cause an election
    complete(script, COMMAND)
    complete(script, replace(COMMAND, sequence=2))


@scenario(
    2,
    "the only server of a cluster is a majority by itself",
    rule(5, 12),
    cluster_size=1,
    relies_on=(elections.first_election, commands_complete),
    **STALL,
)
def cluster_of_one(script: Script) -> None:
    script.start(size=1)
    script.wait(600)
    shown = len(script.steps) + 1
    for _ in range(PROGRESS_MS // RETRY_MS):
        script.deliver("c1", ClientRequest(COMMAND))
        if script.wait(RETRY_MS, lambda: script.sent(ClientReply)):
            return
    del script.steps[shown:]
    raise Broken(
        "c1 retried a command for 5 s without a ClientReply.",
        "No peer will ever reply. So n1 checks for a majority right after it votes for itself, "
        "and again right after it appends an entry.",
    )


@scenario(
    2,
    "a new leader completes a retried command that is already in its log",
    rule(8, 12),
    relies_on=(commands_complete, log_repair),
    **STALL,
)
def inherited_command(script: Script) -> None:
    log = (LogEntry(2, COMMAND),)
    start_pair(script, log, log)
    script.situation += " That entry holds c1's command."
    try:
        complete(script, COMMAND, log)
    except Broken:
        assume(not script.applied() and all(end_of(request) <= 1 for request in script.sent(AppendEntries)))
        raise Broken(
            "c1 retried its command, but n1 sent no entry of its own term, and never committed entry 1.",
            "It appends the retry, or a no-op. "
            "An entry of an earlier term commits only together with such an entry.",
        ) from None


@scenario(
    2,
    "a rejection lets the leader skip all missing entries, or a whole conflicting term",
    rule(10, 11),
    cases=(0, 30),
    about=("backtracking",),
    only_if_relevant=True,
    relies_on=(log_repair,),
)
def fast_backtracking(script: Script, conflicting: int) -> None:
    start_pair(script, log_of(2, *[4] * 30), log_of(2, *[3] * conflicting))
    script.situation = (
        f"n1 wins an election with 30 entries that n2 lacks. n2 has {conflicting} conflicting entries."
    )
    script.deliver("c1", ClientRequest(COMMAND))

    def lowest_indexes() -> list[int]:
        indexes = (request.prev_log_index for request in script.sent(AppendEntries, to="n2"))
        return list(dict.fromkeys(accumulate(indexes, min)))

    if script.wait(1_000, lambda: len(lowest_indexes()) > 11):
        raise Broken(
            f"n1 lowered prev_log_index more than 10 times: {lowest_indexes()}.",
            "n2's rejection says where its log ends, or where its conflicting term starts. "
            "n1 continues from there.",
        )


@scenario(
    2,
    "a command completes without a retry if no message is lost",
    rule(12, 13),
    about=("replication_cost",),
    only_if_relevant=True,
    relies_on=(commands_complete,),
)
def no_retry_needed(script: Script) -> None:
    start_pair(script)
    run(script, RETRY_MS)
    script.first_shown = len(script.steps)
    script.deliver("c1", ClientRequest(COMMAND))
    if not run(script, RETRY_MS, lambda: script.sent(ClientReply)):
        failure = _missing_step(script, COMMAND)
        raise Broken(f"{failure.what} c1 had no ClientReply after {RETRY_MS} ms.", failure.expected)


@scenario(
    2,
    "a leader sends a new entry without waiting for the next heartbeat",
    rule(8),
    about=("replication_cost",),
    only_if_relevant=True,
    relies_on=(commands_complete,),
)
def prompt_replication(script: Script) -> None:
    start_pair(script)
    complete(script, COMMAND)
    since = script.mark
    script.deliver("c1", ClientRequest(replace(COMMAND, sequence=2)))
    script.summarize("n1 leads, and n2 has acknowledged all its entries. n3 is down.")
    asked_ms = script.now_ms
    assume(
        script.wait(
            RETRY_MS, lambda: any(request.entries for request in script.sent(AppendEntries, since, to="n2"))
        )
    )
    if (delay := script.now_ms - asked_ms) > 30:
        raise Broken(
            f"n1 sent c1's command to n2 only after {delay:.0f} ms.",
            "It sends the entry at once, since a whole command may take only 30 ms on average.",
        )
