"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from given import Append, PutOk
from given_b_gateway import Ack, Batch, RoofCommand

from labkit.testing import Event

UPLOAD_LABELS = {"Batch": "Batch\nrecord {0.records[0].seq}", "Ack": "Ack\nrecord {0.seqs[0]}"}


def write_times(event: Event) -> str | None:
    """Say when a write is stored, committed and acknowledged."""
    time = f"{(event.time_us or 0) / 1000:.0f} ms"
    match event.kind, event.data:
        case "deliver", Append():
            return f"stores it at {time}"
        case "send", PutOk():
            return f"a majority has it:\ncommits at {time}"
        case "ok", _:
            return f"done at {time}"
        case "invoke", _:
            return ""
    return None


def upload_notes(event: Event) -> str | None:
    """Mark the gateway's local decision, and the upload."""
    match event.kind, event.data:
        case "send", RoofCommand():
            return "decides locally,\nwithout the cloud"
        case "send", Batch():
            return "uploads later"
        case "deliver", Ack():
            return "the cloud has\nthe alarm"
    return None
