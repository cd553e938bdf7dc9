"""Milestone 2: when a leader commits an entry, and answers its client."""

from __future__ import annotations

from dataclasses import replace

from given import AppendEntries, ClientReply, ClientRequest, LogEntry

from . import followers
from .scenario import COMMITS, LOGS, REPLIES, UP_TO_DATE, Broken, assume, rule, scenario
from .script import COMMAND, REPLY_MS, Script, end_of, log_of


def _not_committed(script: Script, index: int, reason: str, expected: str) -> None:
    def action() -> str:
        if index in script.applied():
            return f"applied entry {index}"
        commit = max(request.leader_commit for request in script.sent(AppendEntries))
        return f"sent leader_commit={commit}" if commit >= index else ""

    if done := script.wait(2 * REPLY_MS, action):
        raise Broken(f"n1 {done} in a cluster of {script.size}, although {reason}.", expected)


def _acknowledge(script: Script, peer: str) -> None:
    script.deliver(peer, script.acknowledgement(script.latest_request(peer)))


@scenario(
    2,
    "an entry is committed only once more than half of all servers store it",
    rule(12),
    cases=(3, 4, 5),
    about=COMMITS,
)
def minority_of_copies(script: Script, size: int) -> None:
    script.start("leader", size)
    index = script.submit()
    if size > 3:
        _acknowledge(script, "n2")
    who = "only n2" if size > 3 else "no follower"
    _not_committed(
        script,
        index,
        f"{who} has acknowledged entry {index}",
        f"It waits until {size // 2 + 1} of the {size} servers, "
        "itself included, are known to store the entry.",
    )


@scenario(
    2,
    "a client gets its reply only after its command is committed",
    rule(8, 13),
    cases=("append", "put"),
    about=REPLIES + COMMITS,
    relies_on=(minority_of_copies,),
)
def early_reply(script: Script, f: str) -> None:
    command = replace(COMMAND, f=f)
    script.start("leader")
    script.submit(command)
    for _ in range(2):
        if script.wait(REPLY_MS, lambda: script.sent(ClientReply)):
            raise Broken(
                "n1 answered c1, although no follower has acknowledged the command.",
                "It replies when it applies the committed entry.",
            )
        script.deliver("c1", ClientRequest(command))


@scenario(
    2,
    "a duplicated acknowledgement counts once",
    rule(11, 12),
    about=COMMITS,
    relies_on=(minority_of_copies,),
)
def duplicate_acknowledgement(script: Script) -> None:
    script.start("leader", size=5)
    index = script.submit()
    reply = script.acknowledgement(script.latest_request("n2"))
    for _ in range(2):
        script.deliver("n2", reply)
    _not_committed(
        script,
        index,
        f"only n2 has acknowledged entry {index}, twice",
        "It counts servers, not replies, and needs 3 of the 5.",
    )


@scenario(
    2,
    "a reply acknowledges the log only up to its match_index",
    rule(11),
    about=COMMITS,
    relies_on=(minority_of_copies,),
)
def late_acknowledgement(script: Script) -> None:
    script.start("leader")
    reply = script.acknowledgement(script.latest_request("n2"))
    index = script.submit()
    assume(reply.match_index < index)
    script.deliver("n2", reply)
    _not_committed(
        script,
        index,
        f"n2's late reply acknowledges only index {reply.match_index}",
        "It takes n2's match index from the reply, and not from its own log or from what it has sent since.",
    )


@scenario(
    2,
    "a new leader assumes nothing about its followers' logs",
    rule(6, 12),
    about=COMMITS,
    relies_on=(minority_of_copies, followers.uncommitted_entries),
)
def initial_match_index(script: Script) -> None:
    script.start_with(log_of(2))
    script.campaign()
    script.win()
    script.summarize(f"n1 has an uncommitted entry of term 2, and wins term {script.term}.")
    script.deliver("c1", ClientRequest(COMMAND))
    _not_committed(
        script,
        1,
        "no follower has acknowledged anything",
        "Every match index starts at 0. "
        "Only acknowledgements raise it, and only a majority commits an entry.",
    )


@scenario(
    2,
    "a leader commits by counting replicas only for an entry of its own term",
    rule(12),
    cases=(False, True),
    about=COMMITS + UP_TO_DATE,
    relies_on=(minority_of_copies, late_acknowledgement, initial_match_index),
)
def earlier_terms_entry(script: Script, has_new_entry: bool) -> None:
    script.start_with(log_of(2))
    script.campaign()
    script.win()
    script.summarize(f"n1 has an uncommitted entry of term 2, and wins term {script.term}.")
    request = script.latest_request("n2")
    assume(end_of(request) == 1)
    if has_new_entry:
        script.deliver("c1", ClientRequest(COMMAND))
    script.deliver("n2", script.acknowledgement(request))
    _not_committed(
        script,
        1,
        f"entry 1 is from term 2, and no entry of its own term {script.term} is on a majority",
        "It leaves entry 1 uncommitted until it commits a later entry of its own term (figure 8).",
    )


def _lead_again(script: Script, *, is_late: bool) -> None:
    """n2 acknowledges entries that n3 then overwrites. n1 is elected again, and reuses their indexes."""
    script.start("leader", size=5)
    old = script.term
    for client in ("c1", "c2", "c3"):
        script.deliver(client, ClientRequest(replace(COMMAND, client=client)))
    for _ in range(2):
        script.wait(REPLY_MS)
        reply = script.acknowledgement(max(script.sent(AppendEntries, to="n2"), key=end_of))
        if not is_late:
            script.deliver("n2", reply)
    script.store(script.request("n3", old + 1, log_of(old + 1)))
    assume(script.campaign().last_log_index == 1 and not script.applied())
    script.win()
    script.summarize(
        f"n1 led term {old}, in which n2 stored {reply.match_index} of its entries. "
        f"n3 then replaced n1's log with one entry. Now n1 wins term {script.term}."
    )
    script.deliver("c1", ClientRequest(replace(COMMAND, sequence=2)))
    if is_late:
        script.deliver("n2", reply)
    for _ in range(2):
        _acknowledge(script, "n4")
        _not_committed(
            script,
            2,
            f"only n4 has acknowledged entry 2 in term {script.term}",
            "It needs 3 of the 5 servers. "
            f"n2's acknowledgement from term {old} was for other entries, and does not count.",
        )


@scenario(
    2,
    "a new leader resets every match index to 0",
    rule(6),
    about=COMMITS,
    relies_on=(minority_of_copies, duplicate_acknowledgement),
)
def leftover_match_index(script: Script) -> None:
    _lead_again(script, is_late=False)


@scenario(
    2,
    "a leader ignores a reply from an earlier term",
    rule(2, 11),
    about=COMMITS,
    relies_on=(minority_of_copies, duplicate_acknowledgement, leftover_match_index),
)
def earlier_terms_acknowledgement(script: Script) -> None:
    _lead_again(script, is_late=True)


@scenario(
    2,
    "a client gets a reply only for its own command",
    rule(13),
    about=REPLIES,
    relies_on=(early_reply, followers.conflicting_entries),
)
def overwritten_command(script: Script) -> None:
    script.start("leader")
    index, term = script.submit(), script.term
    log = (LogEntry(term),) * (index - 1) + log_of(term + 1)
    script.store(script.request("n2", term + 1, log, after=index - 1))
    script.announce("n2", term + 1, log, commit=index)
    if script.sent(ClientReply, to="c1"):
        raise Broken(
            f"n2 replaced c1's command at index {index} with another client's, but n1 sent c1 a ClientReply.",
            "It confirms a command only if the applied entry holds that very command.",
        )


@scenario(
    2,
    "only a leader appends a client's command",
    rule(8),
    cases=("follower", "candidate"),
    about=LOGS,
    relies_on=(followers.last_entry,),
)
def command_at_a_follower(script: Script, role: str) -> None:
    log = log_of(2)
    script.start_with(log)
    if role == "candidate":
        script.campaign()
    script.deliver("c1", ClientRequest(COMMAND))
    followers.expect_log(script, log, f"n1 received a command as a {role}.", "It only answers NotLeader.")
