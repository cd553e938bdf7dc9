"""Lab 25: changes that the specification allows do not make the reference solution fail a check."""

from pathlib import Path

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, all_checks, designs, open_project, read_program
from labkit.nodes.bundle import Section

LAB = open_project("25", Path(__file__).parents[2])
REFERENCE = read_program(designs(LAB)["reference"])

REPLY_TO_CLIENT = "            self.send(command.client, ClientReply(sequence, result))\n"
REPLY_TO_CANDIDATE = "        self.send(source, RequestVoteReply(self.current_term, granted))\n"
REJECT_OLD_LEADER = "self.send(source, AppendEntriesReply(self.current_term, False, rejected_index=-1))"
REJECT_OLD_SNAPSHOT = "self.send(source, InstallSnapshotReply(self.current_term))"
ON_TIMER = "    def on_timer(self, name: str) -> None:\n"
REPLIES = "ClientReply | NotLeader | RequestVoteReply | AppendEntriesReply | InstallSnapshotReply"


def sending(kinds, *, now, later_ms=None):
    """Return edits that send each message of these classes `now` times, and once more after `later_ms`.

    The late message is dropped if the term has changed, because a message carries its sender's current term.
    """
    methods = f"""\
    def send(self, node, message):
        is_selected = isinstance(message, {kinds})
        for _ in range({now} if is_selected else 1):
            super().send(node, message)
        if is_selected and {later_ms}:
            self.set_timer(("late", node, message), {later_ms})

    def broadcast(self, message):
        for peer in self.peers:
            self.send(peer, message)

{ON_TIMER}\
        if name[0] == "late":
            if getattr(name[2], "term", self.current_term) == self.current_term:
                super().send(*name[1:])
            return
"""
    return [(ON_TIMER, methods)]


VARIANTS = {
    "the leader answers every entry": [
        (REPLY_TO_CLIENT, "        if self.role is Role.LEADER:\n" + REPLY_TO_CLIENT)
    ],
    "every server answers every entry": [(REPLY_TO_CLIENT, REPLY_TO_CLIENT.removeprefix("    "))],
    "a refused vote gets no reply": [(REPLY_TO_CANDIDATE, "    " + REPLY_TO_CANDIDATE)],
    "a request from an older term gets no reply": [
        (REJECT_OLD_LEADER, "pass"),
        (REJECT_OLD_SNAPSHOT, "pass"),
    ],
    "a repeated RequestVote gets the same vote again": [
        ("in (None, source) and up_to_date", "in ((None, source) if up_to_date else (source,))")
    ],
    "votes and client replies are sent twice": sending(
        "RequestVote | RequestVoteReply | ClientReply | NotLeader", now=2
    ),
    "AppendEntries is sent twice": sending("AppendEntries", now=2),
    "InstallSnapshot is sent twice": sending("InstallSnapshot", now=2),
    "every reply is sent twice": sending(REPLIES, now=2),
    "every reply is repeated 40 ms later": sending(REPLIES, now=1, later_ms=40),
    "votes and client replies are repeated 200 ms later": sending(
        "RequestVoteReply | ClientReply | NotLeader", now=1, later_ms=200
    ),
    "every reply is 5 ms late": sending(REPLIES, now=0, later_ms=5),
    "votes are 60 ms late": sending("RequestVoteReply", now=0, later_ms=60),
    "the timers are as short as allowed": [("HEARTBEAT_MS = 50", "HEARTBEAT_MS = 25")],
    "the timers are as long as allowed": [
        ("HEARTBEAT_MS = 50", "HEARTBEAT_MS = 75"),
        ("(150, 300)", "(350, 500)"),
    ],
}
TOO_COSTLY = "AppendEntries is sent twice"
FULL_BUDGET = list(VARIANTS)[:3]
"""These variants reach rare states, which the small budget may miss."""


def variant(name):
    return Runner(LAB, Section(REFERENCE.name, apply_edits(REFERENCE.source, VARIANTS[name])))


def failures(name, budget):
    runner = variant(name)
    results = [runner.run(check.name, budget=budget) for check in all_checks(LAB)]
    return {r.verdict.check.name: r.summary for r in results if not r.verdict.passed}


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in VARIANTS if name != TOO_COSTLY])
def test_a_harmless_variant_passes_the_public_and_hidden_checks(name):
    assert failures(name, "public" if name in FULL_BUDGET else "small") == {}


@pytest.mark.slow
def test_a_costly_variant_fails_only_the_cost_limit():
    failed = failures(TOO_COSTLY, "small")
    assert sorted(failed) == ["bounded_storage", "replication_cost"]
    assert all("bytes per follower" in summary for summary in failed.values())
