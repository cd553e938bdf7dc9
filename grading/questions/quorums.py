"""Questions for lab 05: read and write quorums. A *tag* is the version number of a write.

A read takes the replies of `r` replicas, and a write is *completed* once `w` replicas have received it.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, listing, subset, table
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Part, Question

REPLICAS = ["n1", "n2", "n3", "n4", "n5"]


class _ReplicatedRegister(NamedTuple):
    """A register after four writes, and the replicas that one read with read repair then uses."""

    r: int
    w: int
    values: list[str]
    """The value of each tag. Tag 0 is the initial value."""
    writes: dict[int, list[str]]
    """The replicas that received each write, by ascending tag."""
    read_quorum: list[str]

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> _ReplicatedRegister:
        return cls(data["r"], data["w"], data["values"], dict(enumerate(data["stored"], 1)), data["readers"])

    def data(self) -> dict[str, Any]:
        return {
            "r": self.r,
            "w": self.w,
            "values": self.values,
            "stored": list(self.writes.values()),
            "readers": self.read_quorum,
        }

    def tags(self) -> dict[str, int]:
        """Return each replica's highest tag."""
        tags = dict.fromkeys(REPLICAS, 0)
        for tag, receivers in self.writes.items():
            tags |= dict.fromkeys(receivers, tag)
        return tags

    def completed_writes(self) -> dict[int, list[str]]:
        return {tag: receivers for tag, receivers in self.writes.items() if len(receivers) >= self.w}

    def stale_replicas(self) -> list[str]:
        """Return the replicas that lack the latest completed write."""
        completed_tag = max(self.completed_writes())
        return [name for name, tag in self.tags().items() if tag < completed_tag]

    def tag_read(self) -> int:
        return max(self.tags()[name] for name in self.read_quorum)

    def tags_after_repair(self) -> dict[str, int]:
        return self.tags() | dict.fromkeys(self.read_quorum, self.tag_read())


def quorum_reads(draw: Draw) -> Draft | None:
    """Ask what reads can return after four partly replicated writes, before and after a read repair."""
    register = _draw_register(draw)
    wanted_stale_count, repair_should_matter = draw.targets([0, 1, 2, 3], [False, True, True, True])
    if not register.completed_writes() or len(register.stale_replicas()) != wanted_stale_count:
        return None

    tags = register.tags()
    repaired = register.tags_after_repair()
    repair_matters = set(_readable_tags(repaired, register.r)) != set(_readable_tags(tags, register.r))
    if len(set(tags.values())) < 3 or repaired == tags or repair_matters != repair_should_matter:
        return None
    return _draft(register)


def _draw_register(draw: Draw) -> _ReplicatedRegister:
    r = draw.between(2, 3)
    w = draw.between(2, 4)
    values = draw.shuffled(draw.variant_order("ABCDE"))
    replicas = draw.variant_order(REPLICAS)
    writes = {}
    for tag in range(1, 5):
        receiver_count = draw.pick([1, 1, 2, 2, 3, 4])
        writes[tag] = sorted(draw.sample(replicas, receiver_count))
    read_quorum = sorted(draw.sample(replicas, r))
    return _ReplicatedRegister(r, w, values, writes, read_quorum)


def _readable_tags(tags: dict[str, int], r: int) -> list[int]:
    """Return the tags that can be the highest among the replies of `r` replicas."""
    return sorted(tags.values())[r - 1 :]  # even the `r` stalest replicas include the r-th lowest tag


def _draft(register: _ReplicatedRegister) -> Draft:
    r, w, values, writes, read_quorum = register
    completed_tag = max(register.completed_writes())
    behind = register.stale_replicas()
    newest = register.tag_read()
    rows = []
    for tag, receivers in writes.items():
        outcome = "completed" if len(receivers) >= w else "timed out"
        rows.append((tag, values[tag], ", ".join(receivers), outcome))
    return Draft(
        body=[
            f"A register has N = 5 replicas, n1 to n5, with W = {w} and R = {r}. Every replica starts with "
            f"the value {values[0]} and tag 0, and keeps the value with the highest tag that it has "
            "received. One writer has made these four writes in order. No messages are still in flight.",
            table(["tag", "value", "replicas that received it", "outcome"], rows),
            "A read takes the replies of any R replicas, and ignores the others. Each part starts from the "
            "state after the four writes.",
            RuleParagraph("A read returns the value with the highest tag among its R replies."),
        ],
        parts=[
            _possible_reads_part(
                "Which values can a read return?", register.tags(), values, r, intro="After the four writes,"
            ),
            integer(
                "In this state, what is the smallest R for which every read returns the latest completed "
                "write or a newer one?",
                answer=len(behind) + 1,
                steps=[
                    f"The latest completed write has tag {completed_tag}. Replicas with a lower tag: "
                    f"{listing(behind)}.",
                    f"Every read must include a replica that is not one of these, so R = {len(behind)} + 1 "
                    f"= {len(behind) + 1}.",
                ],
            ),
            _possible_reads_part(
                f"A read takes the replies of {listing(read_quorum)}, and its read repair writes the result "
                "back to these replicas only. After the repair has finished, which values can a second "
                f"read with R = {r} return?",
                register.tags_after_repair(),
                values,
                r,
                intro=f"The first read returns {values[newest]}, with tag {newest}. After the repair,",
            ),
        ],
        data=register.data(),
    )


def _possible_reads_part(prompt: str, tags: dict[str, int], values: list[str], r: int, intro: str) -> Part:
    """Ask what a read from `r` replicas can return. `tags` has each replica's tag, an index into `values`."""
    state = listing(f"{name} has tag {tag}" for name, tag in tags.items())
    notes = [f"{intro} {state}."]
    possible = []
    for tag, value in enumerate(values):
        no_newer = [name for name in tags if tags[name] <= tag]
        holders = [name for name in tags if tags[name] == tag]
        if not holders:
            notes.append(f"No replica holds {value} any more.")
        elif len(no_newer) < r:
            notes.append(
                f"A read cannot return {value}: any {r} replicas include one with a tag above {tag}."
            )
        else:
            holder = holders[0]
            no_newer.remove(holder)
            quorum = sorted([holder, *no_newer[: r - 1]])
            notes.append(f"A read from {listing(quorum)} returns {value}.")
            possible.append(value)
    return subset(prompt, sorted(values), possible, notes)


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _timeouts_have_no_effect(question: Question) -> AnswersByPart:
    register = _ReplicatedRegister.from_data(question.data)
    tags = register._replace(writes=register.completed_writes()).tags()
    return {"a": [register.values[tag] for tag in _readable_tags(tags, register.r)]}


def _reads_are_monotonic(question: Question) -> AnswersByPart:
    register = _ReplicatedRegister.from_data(question.data)
    possible = question.parts[2].answer_text  # the right answer to part (c)
    return {"c": [value for value in register.values[register.tag_read() :] if value in possible]}


def _has_stale_replica(question: Question) -> bool:
    """Whether a replica lacks the latest completed write, so that R = 1 is not enough."""
    return question.parts[1].answer != 1  # part (b) asks for the smallest sufficient R


def _repair_has_no_effect(question: Question) -> AnswersByPart:
    return {"c": question.parts[0].answer}


def _quorums_must_overlap(question: Question) -> AnswersByPart:
    return {"b": len(REPLICAS) + 1 - question.data["w"]}


QUORUM_READS = Kind(
    lab="05",
    sample=quorum_reads,
    title="Quorum reads",
    minutes=7,
    points=5,
    misconceptions={
        "a write that timed out has no effect": _timeouts_have_no_effect,
        "a read never returns an older value than an earlier read": _reads_are_monotonic,
        "read repair changes no later read": _repair_has_no_effect,
        "a fresh read needs R + W > N in every state": _quorums_must_overlap,
    },
    cases=(
        QuestionCase(
            "a later read can return an older value despite read repair",
            points_lost_by={
                _timeouts_have_no_effect: 2,
                _reads_are_monotonic: 1,
                _repair_has_no_effect: 1,
                _quorums_must_overlap: 1,
            },
            fits=_has_stale_replica,
            hard=True,
        ),
        QuestionCase(
            "a later read can go back, and N - W replicas lack the latest completed write",
            points_lost_by={
                _timeouts_have_no_effect: 2,
                _reads_are_monotonic: 1,
                _repair_has_no_effect: 1,
                _quorums_must_overlap: 0,
            },
            fits=_has_stale_replica,
            hard=True,
        ),
        QuestionCase(
            "read repair keeps the next read from going back",
            points_lost_by={
                _timeouts_have_no_effect: 2,
                _reads_are_monotonic: 0,
                _repair_has_no_effect: 1,
                _quorums_must_overlap: 1,
            },
            fits=_has_stale_replica,
        ),
    ),
)
KINDS = (QUORUM_READS,)
