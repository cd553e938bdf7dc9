"""Lab 26: the changes to a correct program that the page allows. None touches the given log's messages."""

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

TO_CLIENTS = "ClientReply Aborted NotLeader WrongGroup"
ANSWERS = Messages(TO_CLIENTS)
BETWEEN_SERVERS = Messages(excluding=f"VR* {TO_CLIENTS}")
OWN = Messages(excluding="VR*")


def retrying_every(ms: int) -> Change:
    """Set every design's intervals. "Polling and retrying every 50 to 200 ms meets all limits"."""
    constants: dict[str, dict[str, object]] = {
        "reference": {"TICK_MS": ms},
        "internal_retries": {"TICK_MS": ms},
        "linear_commit": {"TICK_MS": ms},
        "no_wait": {"TICK_MS": ms},
        "orchestrated": {"RETRY_MS": ms},
        "outbox": {"RETRANSMIT_MS": ms},
        "pull": {"TIMERS_MS": {"poll": ms, "migrate": ms, "coordinate": ms}},
        "wound_wait": {"TICK_MS": ms},
    }
    return Change(constants=constants, group="timers")


ALLOWED = Allowed(
    classes=["Controller", "ShardServer"],
    cost_checks=[
        "static_costs",
        "shards_really_move",
        "transactions",
        "lost_commit_messages",
        "other_transactions",
        "other_commits",
    ],
    costly=["no_wait+messages_twice+short_timers", "no_wait+messages_repeated+short_timers"],
    changes={
        # NotLeader and WrongGroup are hints. Without an answer, a client retries and queries the controller.
        "no_not_leader": Change(OmitSends(Messages("NotLeader"))),
        "no_wrong_group": Change(OmitSends(Messages("WrongGroup"))),
        "stale_answers": Change(RepeatPrevious(Messages("ClientReply Aborted"))),
        "answers_twice": Change(SendTwice(ANSWERS), group="answers"),
        "answers_repeated": Change(SendLate(ANSWERS, 200, repeat=True), group="answers"),
        "answers_late": Change(SendLate(ANSWERS, 20), group="answers"),
        "messages_twice": Change(SendTwice(BETWEEN_SERVERS), group="messages"),
        "messages_repeated": Change(SendLate(BETWEEN_SERVERS, 70, repeat=True), group="messages"),
        "messages_late": Change(SendLate(BETWEEN_SERVERS, 15), group="messages"),
        "more_saves": Change(SaveMore(OWN)),
        "shuffled": Change(ShuffleSends()),
        "short_timers": retrying_every(50),
        "long_timers": retrying_every(200),
    },
)
