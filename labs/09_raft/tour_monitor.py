"""The votes that the election tour has seen in messages, and the rules that they must follow.

A cluster has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from labkit.figures import counted, listed
from labkit.testing import Event, Mark, Run

MAJORITY = 3


def votes_cast(event: Event) -> Iterator[tuple[tuple[str, str, int], str | None]]:
    """Derive the invariant that a node votes for one candidate in each term."""
    match event.kind, type(event.data).__name__:
        case "send", "RequestVote":
            yield ("vote", event.node, event.data.term), event.node
        case "send", "RequestVoteReply" if event.data.vote_granted:
            yield ("vote", event.node, event.data.term), event.peer


class Votes:
    """Counts the votes that reach each candidate, and fails the step if a leader lacks a majority."""

    def __init__(self, run: Run) -> None:
        self._received: dict[tuple[str, int], set[str]] = defaultdict(set)  # (candidate, term) -> voters
        self._run = run
        self._positions: dict[str, int] = {}

    def update(self) -> None:
        """Read and check the cluster's new events."""
        events = self._run.cluster.unread_events(self._positions)
        for event in events:
            self._on_event(event)

    def voters(self, candidate: str, term: int) -> list[str]:
        """Return a candidate, and the nodes whose vote in this term has reached it."""
        return sorted({candidate, *self._received[candidate, term]})

    def _on_event(self, event: Event) -> None:
        data = event.data
        match event.kind, type(data).__name__:
            case "deliver", "RequestVoteReply" if data.vote_granted:
                self._received[event.node, data.term].add(str(event.peer))
            case "fact", _:
                (_, term), leader = data
                self._on_victory(leader, term)

    def _on_victory(self, leader: str, term: int) -> None:
        voters = self.voters(leader, term)
        self._run.expect(
            len(voters) >= MAJORITY,
            f"{leader} acted as the leader of term {term} with only {counted(len(voters), 'vote')} in that "
            f"term, from {listed(voters)}. A leader needs three of the five.",
            marks=[Mark(leader, "role")],
            checks=["9.2", "9.3", "9.4"],
        )
