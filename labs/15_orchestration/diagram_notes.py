"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from given import PodStatus, Write
from given_d_job import Fetch, Rename, RunTask, WriteBlock

from labkit.testing import Event

POD_LABELS = {"Write": "Write if\nversion {0.resource_version}"}
JOB_LABELS = {
    "Fetch": "Fetch\npartition {0.partition}",
    "Fetched": "Fetched\ncounts",
    "WriteBlock": "WriteBlock\n{0.file}",
    "Rename": "Rename\n{0.attempt.task}",
}


def pod_notes(event: Event) -> str | None:
    """Name the two writes, and the start of the pod."""
    match event.kind, event.data:
        case "deliver", Write(pod=pod):
            change = f"bound to {pod.machine}" if pod.machine else "pod created"
            return f"{change}:\n{pod.phase}"
        case "send", PodStatus():
            return "starts the pod"
    return None


def job_notes(event: Event) -> str | None:
    """Name the phases of a job, and say where each leaves its output."""
    match event.kind, event.data:
        case "deliver", RunTask(locations=()):
            return f"map: the counts\nstay on {event.node}"
        case "send", Fetch():
            return "shuffle"
        case "send", WriteBlock():
            return "reduce"
        case "deliver", Rename():
            return "the output gets\nits final name"
    return None
