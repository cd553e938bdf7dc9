"""Lab 25: the changes to a correct program that the page allows."""

from grading.authoring.rewrites import (
    Messages,
    OmitSends,
    RepeatPrevious,
    SaveMore,
    SendLate,
    SendTwice,
    ShuffleSends,
)
from grading.authoring.variants import Allowed, Change

REPLIES = Messages("*Reply NotLeader")
VOTES_AND_ANSWERS = "RequestVoteReply ClientReply NotLeader"

REPLY_TO_CLIENT = "            self.send(command.client, ClientReply(sequence, result))\n"
REJECT_OLD_LEADER = "self.send(source, AppendEntriesReply(self.current_term, False, rejected_index=-1))"
REJECT_OLD_SNAPSHOT = "self.send(source, InstallSnapshotReply(self.current_term))"

# Election timeouts are 150 to 500 ms, in a range at least 150 ms wide. Heartbeats are 25 to 75 ms apart.
SHORTEST = {"ELECTION_MS": (150, 300), "HEARTBEAT_MS": 25}
LONGEST = {"ELECTION_MS": (350, 500), "HEARTBEAT_MS": 75}
SHORT_TIMERS: dict[str, dict[str, object]] = {
    "reference": SHORTEST,
    "pipelined": SHORTEST,
    "role_objects": SHORTEST,
    "stop_and_wait": SHORTEST,
    "read_index": {"ELECTION_MIN_MS": 150, "ELECTION_MAX_MS": 300, "HEARTBEAT_MS": 25},
    "ticking": {"TICK_MS": 10, "HEARTBEAT_TICKS": 3, "ELECTION_TICKS": (16, 31)},
    "progress_tracker": {"TICK_MS": 10, "HEARTBEAT_TICKS": 3, "ELECTION_TICKS": (16, 31)},
    "unusual": {"ELECTION_MIN_MS": 150, "ELECTION_MAX_MS": 300, "HEARTBEAT_MS": 25},
}
LONG_TIMERS: dict[str, dict[str, object]] = {
    "reference": LONGEST,
    "pipelined": LONGEST,
    "role_objects": LONGEST,
    "stop_and_wait": LONGEST,
    "ticking": {"TICK_MS": 25, "HEARTBEAT_TICKS": 3, "ELECTION_TICKS": (14, 20)},
    "progress_tracker": {"HEARTBEAT_TICKS": 3, "ELECTION_TICKS": (14, 20)},
}  # read_index and unusual are at these limits already


def in_reference(*edits: tuple[str, str], group: str = "") -> Change:
    """A change that needs to know the design."""
    return Change(edits={"reference": edits}, group=group)


def in_progress_tracker(**constants: object) -> Change:
    """A change that switches features of the design in etcd's style."""
    return Change(constants={"progress_tracker": constants})


ALLOWED = Allowed(
    classes=["Raft"],
    cost_checks=["initial_election", "replication_cost", "key_value_service", "bounded_storage"],
    costly=[
        "*+entries_twice",
        "*+replies_twice+short_timers",
        "*+replies_repeated+short_timers",
        "ticking+replies_twice",
        "ticking+replies_repeated",
        "ticking+replies_late+long_timers",
        "unusual+replies_late",
    ],
    changes={
        "silent_refusals": Change(OmitSends(Messages("RequestVoteReply", where=("vote_granted", False)))),
        "stale_answers": Change(RepeatPrevious(Messages("ClientReply"))),
        "votes_twice": Change(SendTwice(Messages(f"RequestVote {VOTES_AND_ANSWERS}")), group="traffic"),
        "entries_twice": Change(SendTwice(Messages("AppendEntries")), group="traffic"),
        "snapshots_twice": Change(SendTwice(Messages("InstallSnapshot"))),
        "replies_twice": Change(SendTwice(REPLIES), group="traffic"),
        "replies_repeated": Change(SendLate(REPLIES, 40, repeat=True), group="traffic"),
        "votes_repeated": Change(SendLate(Messages(VOTES_AND_ANSWERS), 200, repeat=True), group="traffic"),
        "replies_late": Change(SendLate(REPLIES, 5), group="delays"),
        "votes_late": Change(SendLate(Messages("RequestVoteReply"), 60), group="delays"),
        "more_saves": Change(SaveMore(Messages())),
        "shuffled": Change(ShuffleSends()),
        "short_timers": Change(constants=SHORT_TIMERS, group="timers"),
        "long_timers": Change(constants=LONG_TIMERS, group="timers"),
        "leader_answers_every_entry": in_reference(
            (REPLY_TO_CLIENT, "        if self.role is Role.LEADER:\n" + REPLY_TO_CLIENT), group="answers"
        ),
        "every_server_answers": in_reference(
            (REPLY_TO_CLIENT, REPLY_TO_CLIENT.removeprefix("    ")), group="answers"
        ),
        "old_terms_unanswered": in_reference((REJECT_OLD_LEADER, "pass"), (REJECT_OLD_SNAPSHOT, "pass")),
        "same_vote_again": in_reference(
            ("in (None, source) and up_to_date", "in ((None, source) if up_to_date else (source,))")
        ),
        "placeholder_term": in_reference(
            ('get("current_term", 0)', 'get("current_term", 1)'),
            ("Snapshot(0, 0, Machine", "Snapshot(0, 1, Machine"),
        ),
        "pre_vote": in_progress_tracker(PRE_VOTE=True),
        "check_quorum": in_progress_tracker(CHECK_QUORUM=True),
        "reads_bypass_log": in_progress_tracker(READ_INDEX=True),
        "chunked_snapshots": in_progress_tracker(CHUNK_KEYS=2),
        "catch_up_entries": in_progress_tracker(KEEP_CATCH_UP_ENTRIES=True),
        "small_window": in_progress_tracker(MAX_ENTRIES=8, MAX_INFLIGHT=2),
        "volatile_commit": in_progress_tracker(SAVE_COMMIT=False),
    },
)
