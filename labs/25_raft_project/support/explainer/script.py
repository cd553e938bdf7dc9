"""The steps of a scenario, in which scripted peers talk to the server n1.

The steps allow for every design that the project accepts: late replies, silent refusals, ignored candidates,
Pre-Vote and no-op entries. A step that does not reach its goal ends the scenario without a result.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from given import (
    AppendEntries,
    AppendEntriesReply,
    ClientRequest,
    Command,
    LogEntry,
    RequestVote,
    RequestVoteReply,
)

from labkit import NodeId
from labkit.testing import Program

from .network import Network
from .scenario import NotApplicable, assume

REPLY_MS = 70
HEARTBEAT_MS = 50
TOO_SOON_MS = 100
"""No election timeout is this short, even if it is counted in ticks."""
SILENCE_MS = 1_500
"""Three times the longest election timeout."""
COMMAND = Command("c1", 1, "append", "y", "a")

Log = tuple[LogEntry, ...]


def log_of(*terms: int) -> Log:
    """Return a log whose entries have these terms. An index and a term determine the command."""
    return tuple(
        LogEntry(term, Command(f"c{2 + term % 2}", index, "put", "x", f"{index}.{term}"))
        for index, term in enumerate(terms, 1)
    )


def end_of(request: AppendEntries) -> int:
    """Return the last index that a request covers."""
    return request.prev_log_index + len(request.entries)


def is_private(message: Any) -> bool:
    """Whether the message's class is the program's own."""
    return type(message).__module__ != RequestVote.__module__


@dataclass
class Conventions:
    """The (index, term) by which a program describes an empty log, and when its first election starts."""

    last: tuple[int, int] = (0, 0)
    previous: tuple[int, int] = (0, 0)
    timeout_ms: float = 0


class Script(Network):
    """One run of a scenario. Scripted terms start at 2, because a program may start in term 1."""

    def __init__(self, program: Program, deadline_s: float, conventions: Conventions) -> None:
        super().__init__(program, deadline_s)
        self.conventions = conventions
        self.situation = ""
        self.first_shown = 0

    @property
    def setting(self) -> str:
        if self.size == 1:
            return "n1 runs your code, and is the only server of its cluster."
        who = "n1 runs" if len(self.servers) <= 1 else "n1 and n2 run"
        return f"{who} your code in a cluster of {self.size}; the rest is scripted. {self.situation}".strip()

    @property
    def term(self) -> int:
        """The highest term that n1 has sent."""
        messages = self.sent((RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply))
        return max((message.term for message in messages), default=0)

    def summarize(self, situation: str) -> None:
        """In the report, replace all steps but the latest with a sentence."""
        self.situation = situation
        self.first_shown = len(self.steps) - 1

    def learn_conventions(self) -> None:
        self.start()
        request = self.campaign()
        self.conventions.timeout_ms = self.now_ms
        self.conventions.last = self.conventions.previous = request.last_log_index, request.last_log_term
        first = self.win()
        # A faulty leader may send what its own followers reject. They must not be blamed for that.
        self.boot("n2")
        reply = self.offer(first, "n2")
        follows_no_op = first.prev_log_index > request.last_log_index
        if follows_no_op or (reply and not reply.success):
            reply = self.offer(self.request("n1", first.term), "n2")
            if reply and not reply.success:
                self.conventions.previous = 0, 0
        else:
            self.conventions.previous = first.prev_log_index, first.prev_log_term

    def start(self, role: str = "follower", size: int = 3) -> None:
        """Boot n1, and bring it into a role."""
        self.size = size
        self.boot("n1")
        if role != "follower":
            self.campaign()
        if role == "leader":
            self.win()
            self.summarize(f"n1 wins term {self.term}.")

    # -- n1 as a candidate -------------------------------------------------------------------------

    def election(
        self, ms: float = SILENCE_MS, repeat: Callable[[], object] = lambda: None
    ) -> RequestVote | None:
        """Wait for a RequestVote that n1 has not sent since it booted. Call `repeat` every 50 ms."""
        since, end_ms = self.mark, self.now_ms + ms
        boot = max(index for index, step in enumerate(self.steps) if step.event.kind == "start")
        earlier = self.sent(RequestVote, sum(output.step < boot for output in self.outputs))

        def new_request() -> RequestVote | None:
            return next(
                (request for request in self.sent(RequestVote, since) if request not in earlier), None
            )

        self.on_send = self._answer_pre_vote
        while self.now_ms < end_ms - 1 and not new_request():
            repeat()
            self.wait(min(HEARTBEAT_MS, end_ms - self.now_ms), new_request)
        self.on_send = None
        return new_request()

    def never_campaigns(self, repeat: Callable[[], object] = lambda: None) -> bool:
        """Whether n1 starts no election, and sends nothing that could be a pre-vote."""
        since = self.mark
        return not self.election(repeat=repeat) and not any(map(is_private, self.sent(object, since)))

    def campaign(self) -> RequestVote:
        """Stay silent until n1 asks for votes."""
        if request := self.election():
            return request
        raise NotApplicable

    def _answer_pre_vote(self, _source: NodeId, peer: NodeId, message: Any) -> None:
        """Let a copy of the program, which has lost its leader, answer a message of the program's own."""
        if not is_private(message) or peer not in self.ids:
            return
        copy = Network(self.program, self.deadline_s)
        copy.size = self.size
        copy.boot(peer)
        if self.term:
            copy.deliver("n1", self.request("n1", self.term), peer)
            copy.wait(REPLY_MS)
        since = copy.mark
        own_requests = copy.wait(SILENCE_MS, lambda: copy.sent(object, since, node=peer))
        if any(isinstance(request, RequestVote) for request in own_requests):
            return  # the program has no Pre-Vote

        def answers() -> list[Any]:
            sent = copy.sent(object, since, to="n1", node=peer)
            return [answer for answer in sent if is_private(answer) and answer not in own_requests]

        copy.deliver("n1", message, peer)
        for answer in copy.wait(REPLY_MS, answers):
            self.post(peer, "n1", answer, delay_ms=0)

    def votes(self, voters: Sequence[NodeId], term: int, *, granted: bool = True) -> AppendEntries | None:
        """Deliver votes. Return n1's first AppendEntries, if it sends one before its next election."""
        since, current = self.mark, self.term
        for voter in voters:
            self.deliver(voter, RequestVoteReply(term, granted))
        self.wait(SILENCE_MS, lambda: self.sent(AppendEntries, since) or self.term > current)
        return next(iter(self.sent(AppendEntries, since)), None)

    def win(self) -> AppendEntries:
        """Give the candidate n1 the votes of a bare majority, from the last servers."""
        term = self.term
        first = self.votes(self.ids[-(self.size // 2) :], term)
        if first is None or first.term != term:
            raise NotApplicable
        return first

    # -- n1 as a follower --------------------------------------------------------------------------

    def vote_request(self, candidate: NodeId, term: int, log: Log = ()) -> RequestVote:
        last = (len(log), log[-1].term) if log else self.conventions.last
        return RequestVote(term, candidate, *last)

    def ask(self, candidate: NodeId, term: int, log: Log = ()) -> RequestVoteReply | None:
        """Ask for n1's vote once, and return its reply."""
        since = self.mark
        self.deliver(candidate, self.vote_request(candidate, term, log))
        replies = self.wait(REPLY_MS, lambda: self.sent(RequestVoteReply, since, to=candidate))
        return replies[0] if replies else None

    def insist(self, candidate: NodeId, term: int, log: Log = ()) -> RequestVoteReply | None:
        """Ask for n1's vote. If it ignores the term, as it may for a while, ask again after its timeout."""
        reply = self.ask(candidate, term, log)
        if reply and (reply.vote_granted or reply.term >= term):
            return reply
        self.campaign()
        return self.ask(candidate, term, log)

    def get_vote(self, candidate: NodeId, term: int) -> RequestVoteReply | None:
        reply = self.insist(candidate, term)
        assume(reply == RequestVoteReply(term, True))
        return reply

    def request(
        self, leader: NodeId, term: int, log: Log = (), after: int = 0, commit: int = 0
    ) -> AppendEntries:
        """Return the AppendEntries with the entries of `log` that follow the index `after`."""
        assume(not log or self.conventions.previous[0] == 0)
        previous = (after, log[after - 1].term) if after else self.conventions.previous
        return AppendEntries(term, leader, *previous, log[after:], commit)

    def append(self, request: AppendEntries, node: NodeId = "n1") -> AppendEntriesReply | None:
        """Deliver a request. Return the first reply that acknowledges all of it, or else the last one."""
        since, leader = self.mark, request.leader_id

        def replies() -> list[AppendEntriesReply]:
            return self.sent(AppendEntriesReply, since, to=leader, node=node)

        def acknowledgements() -> list[AppendEntriesReply]:
            return [reply for reply in replies() if reply.success and reply.match_index >= end_of(request)]

        self.deliver(leader, request, node)
        self.wait(REPLY_MS, acknowledgements)
        return next(iter(acknowledgements() or replies()[-1:]), None)

    def offer(self, request: AppendEntries, node: NodeId = "n1") -> AppendEntriesReply | None:
        """Like `append`, but retransmit a request that is not acknowledged."""
        reply = self.append(request, node)
        is_acknowledged = reply and reply.success and reply.match_index >= end_of(request)
        return reply if is_acknowledged else self.append(request, node)

    def store(self, request: AppendEntries, node: NodeId = "n1") -> AppendEntriesReply | None:
        """Get a request acknowledged."""
        reply = self.offer(request, node)
        assume(reply and reply.success and (reply.term, reply.match_index) == (request.term, end_of(request)))
        return reply

    def start_with(self, log: Log, commit: int = 0) -> None:
        """Boot n1, and let n3 replicate a log to it, as the leader of the log's last term."""
        self.start()
        if log:
            self.store(self.request("n3", log[-1].term, log, commit=commit))
            self.wait(REPLY_MS)

    def announce(
        self, leader: NodeId, term: int, log: Log, commit: int, until: Callable[[], object] = lambda: None
    ) -> None:
        """Send heartbeats that follow `log`, for long enough that n1 applies what is committed.

        Stop at the first step after which `until` returns a true value.
        """
        for _ in range(6):
            if until():
                return
            self.deliver(leader, self.request(leader, term, log, len(log), commit))
            self.wait(HEARTBEAT_MS, until)

    # -- n1 as the leader --------------------------------------------------------------------------

    def acknowledgement(self, request: AppendEntries) -> AppendEntriesReply:
        end = end_of(request)
        return AppendEntriesReply(request.term, True, end, last_log_index=end, request_id=request.request_id)

    def submit(self, command: Command = COMMAND) -> int:
        """Get n1 to send a command to its peers, who acknowledge only what precedes it. Return its index."""
        indexes: dict[NodeId, int] = {}

        def follow(_source: NodeId, peer: NodeId, request: Any) -> None:
            if isinstance(request, AppendEntries) and peer not in indexes:
                commands = [entry.command for entry in request.entries]
                if command in commands:
                    indexes[peer] = request.prev_log_index + 1 + commands.index(command)
                else:
                    self.post(peer, "n1", self.acknowledgement(request))

        self.on_send = follow
        self.wait(2 * REPLY_MS)
        self.wait(REPLY_MS, self.is_quiet)
        self.deliver(command.client, ClientRequest(command))
        self.summarize(f"n1 leads term {self.term}.")
        assume(self.wait(3 * REPLY_MS, lambda: len(indexes) == self.size - 1))
        self.on_send = None
        return indexes["n2"]

    def latest_request(self, peer: NodeId) -> AppendEntries:
        requests: list[AppendEntries] = self.sent(AppendEntries, to=peer)
        assume(requests)
        return requests[-1]

    def acknowledge_for(self, ms: float) -> None:
        """Let all peers acknowledge every request for a while, or until n1 starts an election."""

        def follow(_source: NodeId, peer: NodeId, request: Any) -> None:
            if isinstance(request, AppendEntries):
                self.post(peer, "n1", self.acknowledgement(request), delay_ms=1)

        since = self.mark
        self.on_send = follow
        self.wait(ms, lambda: self.sent(RequestVote, since))
        self.on_send = None
        self.wait(1)
