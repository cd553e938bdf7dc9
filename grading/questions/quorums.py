"""Questions for lab 05: read and write quorums. A *tag* is the version number of a write.

A read takes the replies of `r` replicas, and a write is *completed* once `w` replicas have received it.

For exams and practice, ``catalog.py`` calls the generator `quorum_reads`. It draws a random scenario, and
returns a question with parts (a), (b), ... and their worked answers. If the scenario would make a poor
question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from typing import Any

from grading.questions.drafting import (
    Draft,
    Draw,
    RuleParagraph,
    integer,
    listing,
    subset,
    table,
)
from grading.questions.kind import Kind, QuestionCase
from grading.questions.pbft import pbft_quorums as pbft_quorums  # also public under this module
from labkit.notebook.study.question_format import Part, Question

REPLICAS = ["n1", "n2", "n3", "n4", "n5"]


def _latest_tags(writes: dict[int, list[str]]) -> dict[str, int]:
    """Return each replica's highest tag. `writes` maps tags, in ascending order, to their receivers."""
    tags = dict.fromkeys(REPLICAS, 0)
    for tag, receivers in writes.items():
        tags |= dict.fromkeys(receivers, tag)
    return tags


def _completed(writes: dict[int, list[str]], w: int) -> dict[int, list[str]]:
    return {tag: receivers for tag, receivers in writes.items() if len(receivers) >= w}


def _readable_tags(tags: dict[str, int], r: int) -> list[int]:
    """Return the tags that can be the highest among the replies of `r` replicas."""
    return sorted(tags.values())[r - 1 :]  # even the `r` stalest replicas include the r-th lowest tag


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


def quorum_reads(draw: Draw) -> Draft | None:
    """Ask what reads can return after four partly replicated writes, before and after a read repair."""
    r = draw.between(2, 3)
    w = draw.between(2, 4)
    values = draw.shuffled(draw.variant_order("ABCDE"))
    replicas = draw.variant_order(REPLICAS)
    writes = {}
    for tag in range(1, 5):
        receiver_count = draw.pick([1, 1, 2, 2, 3, 4])
        writes[tag] = sorted(draw.sample(replicas, receiver_count))
    read_quorum = sorted(draw.sample(replicas, r))

    tags = _latest_tags(writes)
    completed_tag = max(_completed(writes, w), default=0)
    behind = [name for name in REPLICAS if tags[name] < completed_tag]
    wanted_behind = draw.answer_selector % 4
    if not completed_tag or len(set(tags.values())) < 3 or len(behind) != wanted_behind:
        return None

    newest = max(tags[name] for name in read_quorum)
    repaired = tags | dict.fromkeys(read_quorum, newest)
    repair_matters = set(_readable_tags(repaired, r)) != set(_readable_tags(tags, r))
    # True for three questions in four. The division makes this choice independent of `wanted_behind`.
    repair_should_matter = (draw.answer_selector // 4) % 4 > 0
    if repaired == tags or repair_matters != repair_should_matter:
        return None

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
                "Which values can a read return?", tags, values, r, intro="After the four writes,"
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
                repaired,
                values,
                r,
                intro=f"The first read returns {values[newest]}, with tag {newest}. After the repair,",
            ),
        ],
        data={"r": r, "w": w, "values": values, "stored": list(writes.values()), "readers": read_quorum},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _timeouts_have_no_effect(question: Question) -> dict[str, Any]:
    data = question.data
    writes = dict(enumerate(data["stored"], 1))
    tags = _latest_tags(_completed(writes, data["w"]))
    return {"a": [data["values"][tag] for tag in _readable_tags(tags, data["r"])]}


def _reads_are_monotonic(question: Question) -> dict[str, Any]:
    data = question.data
    tags = _latest_tags(dict(enumerate(data["stored"], 1)))
    first_read_tag = max(tags[name] for name in data["readers"])
    possible = question.parts[2].answer_text  # the right answer to part (c)
    return {"c": [value for value in data["values"][first_read_tag:] if value in possible]}


def _has_stale_replica(question: Question) -> bool:
    """Whether a replica lacks the latest completed write, so that R = 1 is not enough."""
    return question.parts[1].answer != 1  # part (b) asks for the smallest sufficient R


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="05",
        sample=quorum_reads,
        title="Quorum reads",
        minutes=7,
        points=5,
        misconceptions={
            "a write that timed out has no effect": _timeouts_have_no_effect,
            "a read never returns an older value than an earlier read": _reads_are_monotonic,
            "read repair changes no later read": lambda q: {"c": q.parts[0].answer},
            "a fresh read needs R + W > N in every state": lambda q: {"b": len(REPLICAS) + 1 - q.data["w"]},
        },
        cases=(
            QuestionCase(
                "a later read can return an older value despite read repair",
                losses=(2, 1, 1, 1),
                fits=_has_stale_replica,
                hard=True,
            ),
            QuestionCase(
                "a later read can go back, and N - W replicas lack the latest completed write",
                losses=(2, 1, 1, 0),
                fits=_has_stale_replica,
                hard=True,
            ),
            QuestionCase(
                "read repair keeps the next read from going back",
                losses=(2, 0, 1, 1),
                fits=_has_stale_replica,
            ),
        ),
    ),
)
