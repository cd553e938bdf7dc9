"""Milestones 4 and 5: client sessions, reads and snapshots."""

from __future__ import annotations

from dataclasses import replace

from given import THRESHOLD_KEY, ClientReply, ClientRequest, Command, LogEntry

from . import followers, pairs, restarts
from .scenario import LOGS, REPLIES, SESSIONS, UP_TO_DATE, Broken, assume, rule, scenario
from .script import COMMAND, REPLY_MS, Script, log_of

ON_SESSIONS = "rules 4 and 5 on client sessions in notes/10_replicated_store.md"


@scenario(
    4,
    "a retried command is executed once, and gets its original result",
    ON_SESSIONS,
    cases=("answered", "in flight", "inherited", "superseded"),
    about=SESSIONS + REPLIES,
    liveness=True,
    relies_on=(pairs.commands_complete, pairs.inherited_command),
)
def retried_command(script: Script, state: str) -> None:
    log = (LogEntry(2, COMMAND),) if state == "inherited" else ()
    pairs.start_pair(script, log, log)
    script.wait(2 * REPLY_MS)
    script.first_shown = len(script.steps)
    if state == "in flight":
        script.deliver("c1", ClientRequest(COMMAND))
    elif state != "inherited":
        pairs.complete(script, COMMAND)
        script.summarize("n1 leads, and answers c1's first append. n3 is down.")
    if state == "superseded":
        pairs.complete(script, replace(COMMAND, sequence=2))
        script.summarize("n1 leads, and answers c1's second append. A copy of the first is late. n3 is down.")
        script.deliver("c1", ClientRequest(COMMAND))
    else:
        pairs.complete(script, COMMAND)

    def executions(node: str) -> list[int]:
        reports = script.applied(node=node).values()
        return [report.index for report in reports if report.executed and report.command == COMMAND]

    if nodes := script.wait(
        3 * REPLY_MS, lambda: [node for node in script.servers if len(executions(node)) > 1]
    ):
        first, second, *_ = executions(nodes[0])
        raise Broken(
            f"{nodes[0]} executed c1's append number 1 at index {first}, and again at index {second}.",
            "Every server skips a write unless its sequence number is above the last one that it executed "
            "for that client.",
        )
    for reply in script.sent(ClientReply):
        if state != "superseded" and reply.result != 1:
            raise Broken(
                f"n1 answered the retry with {reply.result!r}.", "It repeats the original result, 1."
            )


@scenario(4, "a client's newest write is executed", ON_SESSIONS, cases=("gap", "restart"), about=SESSIONS)
def newest_write(script: Script, case: str) -> None:
    log = LogEntry(2, COMMAND), LogEntry(2, replace(COMMAND, sequence=3))
    script.start_with(log, commit=2)
    expected = "It executes the command. Sequence numbers can have gaps."
    if case == "restart":
        script.restart()
        expected = "It executes the command again: the sessions are rebuilt together with the state machine."
    script.announce("n3", 2, log, commit=2)
    for index, report in script.applied().items():
        if not report.executed:
            raise Broken(f"n1 skipped entry {index}, whose command is in the log only once.", expected)


@scenario(
    4,
    "a get is answered only after a majority has confirmed the leader",
    "Reads with ReadIndex in notes/10_replicated_store.md",
    cases=("leader", "follower"),
    about=("no_stale_reads", "key_value_service"),
)
def unconfirmed_read(script: Script, role: str) -> None:
    script.start(role)
    if role == "leader":
        script.submit()
        script.acknowledge_for(3 * REPLY_MS)
    script.deliver("c2", ClientRequest(Command("c2", 1, "get", COMMAND.key)))
    script.summarize(f"n1 is a {role}, and has just been cut off from its peers.")
    if script.wait(2 * REPLY_MS, lambda: script.sent(ClientReply, to="c2")):
        raise Broken(
            "n1 answered a get without hearing from any peer after the get arrived.",
            "A newer leader may have changed the value. "
            "A leader first commits the get, or confirms that it still leads.",
        )


@scenario(
    5,
    "a snapshot replaces only applied entries, and keeps the last one's index and term",
    rule(16, 17),
    cases=((4, False), (3, False), (4, True), (3, True)),
    about=LOGS + UP_TO_DATE,
    liveness=True,
    relies_on=(followers.last_entry, restarts.durable_entries),
)
def log_after_snapshot(script: Script, case: tuple[int, bool]) -> None:
    commit, crashes = case
    log = (LogEntry(2, Command("c1", 1, "put", THRESHOLD_KEY, "1")), *log_of(2, 2, 2))
    script.start()
    script.store(script.request("n3", 3, log))
    script.announce("n3", 3, log, commit)
    assume(commit in script.applied())
    if crashes:
        script.restart()
    followers.expect_log(
        script,
        log,
        f"n1 stored 4 entries, and applied {commit} with a snapshot threshold of 1.",
        "Neither a snapshot nor a restart changes that.",
    )
