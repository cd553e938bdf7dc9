"""A question on Kafka's *high watermark*: the number of committed records.

If the in-sync followers have 4, 7 and 9 records, it is 4. It rises to 7 when the slowest one is removed.
"""

from typing import NamedTuple

from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, listing, numbered, table, vector
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question

FOLLOWERS = ["B2", "B3", "B4"]


class _BrokerEvent(NamedTuple):
    """A follower's "fetch" from an offset, or a "remove" of it from the in-sync replica set (ISR)."""

    action: str
    follower: str
    offset: int | None = None

    def describe(self) -> str:
        if self.action == "fetch":
            return f"{self.follower} fetches from offset {self.offset}."
        return f"The controller removes {self.follower} from the ISR."


class _PartitionLeader:
    """The leader's view of its followers. It records each event, and the high watermark after it."""

    def __init__(self, followers: list[str], start_offsets: dict[str, int]) -> None:
        self.start_offsets = start_offsets
        self.offsets = dict(start_offsets)
        self.isr = list(followers)
        self.events: list[_BrokerEvent] = []
        self.watermarks: list[int] = []
        self.notes: list[str] = []

    def serve_fetch(self, follower: str, offset: int) -> None:
        self.offsets[follower] = offset
        self._record(_BrokerEvent("fetch", follower, offset))

    def remove_from_isr(self, follower: str) -> None:
        self.isr.remove(follower)
        self._record(_BrokerEvent("remove", follower))

    def _record(self, event: _BrokerEvent) -> None:
        self.events.append(event)
        row = len(self.events)
        watermark = min(self.offsets[name] for name in self.isr)
        self.watermarks.append(watermark)
        held = listing(f"{name} has {self.offsets[name]}" for name in self.isr)
        self.notes.append(
            f"After event {row}, among the followers in the ISR, {held}. The minimum is {watermark}."
        )


def high_watermark(draw: Draw) -> Draft | None:
    """Ask for the high watermark after each of five events, and for the records that a failover loses."""
    followers = draw.variant_order(FOLLOWERS)
    shift = draw.variant_offset(20)
    end = draw.between(12, 16) + shift
    initial_offsets = draw.sample(range(2 + shift, 9 + shift), len(followers))
    start_offsets = dict(sorted(zip(followers, initial_offsets, strict=True)))
    min_isr = draw.between(2, 3)

    leader = _PartitionLeader(followers, start_offsets)
    for action in ["fetch", *draw.shuffled(["fetch"] * 3 + ["remove"])]:
        if action == "remove":
            leader.remove_from_isr(draw.pick(leader.isr))
        else:
            follower = draw.pick(followers)
            leader.serve_fetch(follower, leader.offsets[follower] + draw.between(1, 5))
    if len(set(leader.watermarks)) < 3 or max(leader.offsets.values()) > end:
        return None
    return _draft(leader, end, min_isr, successor=draw.pick(leader.isr))


def _draft(leader: _PartitionLeader, end: int, min_isr: int, successor: str) -> Draft:
    """Write the question. The leader's log has `end` records, and `successor` takes over when it crashes."""
    start_offsets = leader.start_offsets
    fetched = leader.offsets[successor]
    missing = end - fetched
    rows = [[event.describe()] for event in leader.events]
    return Draft(
        body=[
            f"Broker B1 leads a Kafka partition, and its log has {end} records, at offsets 0 to {end - 1}. "
            f"All four brokers are in the in-sync replica set (ISR), whose minimum size is {min_isr}. A "
            "fetch from offset k tells the leader that the follower has the first k records. The table "
            "shows each follower's latest fetch.",
            table(["follower", *start_offsets], [["fetched from offset", *start_offsets.values()]]),
            "The high watermark is the number of committed records. The leader learns of the numbered "
            "events in order, and no broker joins the ISR.",
            RuleParagraph("A record is committed once the leader knows that every broker in the ISR has it."),
            numbered(["event", "description"], rows),
        ],
        parts=[
            vector(
                "What is the high watermark after each of the five events?",
                leader.watermarks,
                leader.notes,
                points=2,
            ),
            integer(
                f"B1 then crashes, and {successor} becomes the leader. It has received nothing since it "
                f"sent its latest fetch. How many of B1's {end} records are missing from the new leader's "
                "log?",
                answer=missing,
                steps=[
                    f"{successor} last fetched from offset {fetched}, so it lacks {end} − {fetched} = "
                    f"{missing} records.",
                    f"None of them was committed, because the high watermark was {leader.watermarks[-1]}.",
                ],
            ),
        ],
        data={
            "log_end": end,
            "offsets": start_offsets,
            "min_isr": min_isr,
            "events": [list(event) for event in leader.events],
            "successor": successor,
        },
    )


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_commit_quorum(question: Question, follower_count: int) -> AnswersByPart:
    """Answer as if a record were committed once `follower_count` followers have it, in the ISR or not."""
    offsets = dict(question.data["offsets"])
    watermarks = []
    for action, follower, offset in question.data["events"]:
        if action == "fetch":
            offsets[follower] = offset
        watermarks.append(sorted(offsets.values())[-follower_count])
    return {"a": watermarks}


def _new_leader_truncates(question: Question) -> AnswersByPart:
    watermarks = question.parts[0].answer
    assert isinstance(watermarks, tuple)
    return {"b": question.data["log_end"] - watermarks[-1]}


def _a_majority_commits(question: Question) -> AnswersByPart:
    return _answers_with_commit_quorum(question, follower_count=2)


def _all_followers_count(question: Question) -> AnswersByPart:
    return _answers_with_commit_quorum(question, follower_count=len(FOLLOWERS))


HIGH_WATERMARK = Kind(
    lab="13",
    sample=high_watermark,
    title="The high watermark",
    minutes=4,
    points=3,
    misconceptions={
        "a majority commits a record": _a_majority_commits,
        "a follower that left the ISR still counts": _all_followers_count,
        "a new leader keeps only committed records": _new_leader_truncates,
    },
    # An exam picks one case. A question belongs to it if each misconception loses exactly these points.
    cases=(
        QuestionCase(
            "the slowest follower leaves the ISR",
            points_lost_by={_a_majority_commits: 2, _all_followers_count: 2, _new_leader_truncates: 1},
            hard=True,
        ),
        QuestionCase(
            "a removal from the ISR changes exactly one of the watermarks",
            points_lost_by={_a_majority_commits: 2, _all_followers_count: 1, _new_leader_truncates: 1},
            hard=True,
        ),
        QuestionCase(
            "a slow follower stays in the ISR",
            points_lost_by={_a_majority_commits: 2, _all_followers_count: 0, _new_leader_truncates: 0},
        ),
    ),
)
