"""Lab 27: the changes to a correct answer that the pages allow.

They apply only to messages that an answer sends itself. The exercises allow no timers, so nothing is sent
after a delay, and an extra message can go out only while the answer handles a message.
"""

from grading.authoring.rewrites import Messages, RepeatPrevious, SaveMore, SendTwice, ShuffleSends
from grading.authoring.variants import Allowed, Change

REPLIES = "FencedReply InvalidateAck AppendResult"
REQUESTS = "Invalidate SetVersion WriteChunk"

ALLOWED = Allowed(
    classes=["FencedStore", "Memcache", "ReadLeaseDatabase", "ReadLeaseClient", "GfsMaster", "Chunkserver"],
    changes={
        "replies_twice": Change(SendTwice(Messages(REPLIES))),
        "requests_twice": Change(SendTwice(Messages(REQUESTS))),
        # Not FencedReply: request numbers may start again, so a stale one can pass for the answer.
        "stale_replies": Change(RepeatPrevious(Messages("InvalidateAck AppendResult"))),
        "more_saves": Change(SaveMore(Messages(f"{REPLIES} {REQUESTS} Cache* LeasedValue"))),
        "shuffled": Change(ShuffleSends()),
    },
)
