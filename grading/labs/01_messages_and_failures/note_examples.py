"""The worked examples in the notes for lab 01."""

from __future__ import annotations

from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.figures import FAINT, HIGHLIGHT, INK, NODE_COLOURS, PAPER, VIOLATION, WASH
from labkit.testing import LocalProgram


def executed_twice(program: LocalProgram) -> Picture:
    """A server without a reply table executes a retry."""
    run = _lose_first_reply(program, "KeyValueServer")
    run.note("n1", "x = a")
    run.fire("c1", "retry")
    (reply,) = run.round_trip("Request", "Reply", "c1", "n1")
    assert reply.result == "aa"
    run.note("n1", "appends again:\nx = aa", is_violation=True)
    return run.picture(
        "Without duplicate detection, a retry is executed twice",
        "The reply to an append of a is lost. The client retries, and the value becomes aa.",
    )


def duplicates(program: LocalProgram) -> Picture:
    """A server gets a retry after a crash."""
    run = _lose_first_reply(program, "DurableServer")
    run.note("n1", "saves x = a\nwith reply 1")
    run.crash("n1")
    run.restart("n1")
    run.fire("c1", "retry")
    (reply,) = run.round_trip("Request", "Reply", "c1", "n1")
    assert reply.result == dict(run.nodes["n1"].storage["tabs"])["x"] == "a"
    run.note("n1", "finds reply 1:\ndoes not execute")
    return run.picture(
        "The reply table recognizes a retry, even after a crash",
        "The reply to an append is lost, and the server restarts. The retry gets the saved reply.",
    )


def _lose_first_reply(program: LocalProgram, server: str) -> ScriptedRun:
    labels = {"Request": "request {0.number}\n{0.f} {0.value}", "Reply": "reply {0.number}\nx = {0.result}"}
    run = ScriptedRun(program, {"c1": "RetryingClient", "n1": server}, clients="c1", labels=labels)
    run.invoke("c1", "append", "x", "a")
    run.deliver("Request", "c1", "n1")
    run.lose("Reply", "n1", "c1")
    run.wait()
    return run
