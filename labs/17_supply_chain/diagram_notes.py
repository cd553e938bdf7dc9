"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from given import Deliver, SignedProposal, Transaction

from labkit.testing import Event

LABELS = {
    "SignedProposal": "proposal {0.proposal.tx_id}",
    "ProposalResponse": "endorsed\nby {0.endorsement.organization}",
    "Transaction": lambda sent: f"{sent.proposal.tx_id} with {len(sent.endorsements)}\nendorsements",
    "Prepare": "Prepare\nblock {0.blocks[0].number}",
    "Deliver": "Deliver\nblock {0.blocks[0].number}",
}


def phases(event: Event) -> str | None:
    """Name the three phases of a transaction."""
    match event.kind, event.data:
        case "deliver", SignedProposal():
            return "1. executes"
        case "deliver", Transaction():
            return "2. orders"
        case "send", Deliver():
            return "a majority has\nthe block: final"
        case "deliver", Deliver():
            return "3. validates"
    return None
