"""Choose the messages that the tour's steps draw. Only the given message classes are assumed."""

from __future__ import annotations

from typing import Any

from labkit import NodeId, Operation
from labkit.testing import Run, one_per_link


def card(_id: NodeId, state: Any) -> dict[str, str]:
    """Return the texts on a server's card."""
    return {"role": state["role"], "term": f"term {state['term']}", "caveat": state["caveat"]}


def request(operation: Operation) -> tuple[str, str]:
    """Return the texts on a client's cards."""
    if operation.f == "append":
        return f"append {operation.value}", "done"
    return f"{operation.f} {operation.key}", f"got {operation.result}"


def draw_election(run: Run, candidate: NodeId, term: int) -> None:
    """Draw a candidate's requests for votes in one term, and the replies."""
    votes = [send for send in run.sent("RequestVote", "RequestVoteReply") if send.data.term == term]
    requests = [send for send in votes if hasattr(send.data, "candidate_id")]
    run.draw(one_per_link(send for send in requests if send.node == candidate))
    run.draw(one_per_link(send for send in votes if send.peer == candidate and send not in requests))


def draw_replication(run: Run, leader: NodeId, index: int | None) -> None:
    """Draw the entry at `index` on its way to each follower: the acknowledged attempt, or else the first."""
    if index is None:
        return
    appends = [send for send in run.sent("AppendEntries") if send.node == leader]
    replies = [send for send in run.sent("AppendEntriesReply") if send.peer == leader and send.data.success]
    attempts = [send for send in appends if 0 < index - send.data.prev_log_index <= len(send.data.entries)]
    replies = one_per_link(send for send in replies if send.data.match_index >= index)
    run.draw(replies)  # the picture adds the attempt that each answers
    run.draw(one_per_link(send for send in attempts if send.peer not in {reply.node for reply in replies}))


def draw_request(run: Run, client: NodeId, note: str) -> None:
    """Draw a client's reply with a `note`. The picture adds its request."""
    run.draw(labels={"ClientReply": lambda reply: reply.result if isinstance(reply.result, str) else "done"})
    if reply := run.first("send", "ClientReply", peer=client):
        run.draw([reply])
        run.note(reply, note)


def draw_refusal(run: Run, stale: NodeId, voter: NodeId) -> None:
    """Draw the last election in which `voter` refused the `stale` server, or else their first exchange."""
    terms = {send.data.term for send in run.sent("RequestVote") if send.node == stale}
    replies = [send for send in run.sent("RequestVoteReply") if (send.node, send.peer) == (voter, stale)]
    refusals = [send for send in replies if send.data.term in terms and not send.data.vote_granted]
    if refusals:
        draw_election(run, stale, refusals[-1].data.term)
        run.note(refusals[-1], f"its log is newer than {stale}'s")
    elif arrival := run.first("deliver", at=voter, peer=stale):  # a pre-vote, or a silent refusal
        run.draw(send for send in run.sent() if (send.node, send.id) == (stale, arrival.id))
        later = [send for send in run.sent() if run.ms_until(send, since=arrival) > 0]
        run.draw([send for send in later if (send.node, send.peer) == (voter, stale)][:1])
