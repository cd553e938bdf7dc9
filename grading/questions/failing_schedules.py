"""Exam questions that show a protocol with one change, and ask for a failing schedule or a proof."""

from __future__ import annotations

from functools import partial

from grading.questions.drafting import Draft, Draw, choice, free_text
from grading.questions.kind import Case, Kind
from grading.schedules import bank
from grading.schedules.checking import solutions
from labkit.notebook.study.practice_schedule import Schedule
from labkit.notebook.study.question_format import Part

VALUES = ("ant", "bee", "cat", "dog", "eel", "fox", "hen", "owl", "pig", "ram", "yak")
VERDICT = "Is the changed protocol safe: do both properties hold in every schedule? Ignore liveness."
JUSTIFICATION = (
    "If it is unsafe, name a property and give a schedule that violates it. Start from the initial "
    "variables, and list the steps in order, each with its node and its event or delivered message. It need "
    "not be the shortest, and one line may cover a round of messages if it names the nodes that receive "
    "them. If it is safe, explain why the change cannot lead to a violation."
)


def failing_schedule(protocol: str, draw: Draw) -> Draft:
    name = draw.case_name or draw.pick(bank.load(protocol).changes)
    renaming = _renaming(protocol, draw)
    change = bank.load(protocol, renaming).changes[name]
    schedules = {}
    for violated, moves in solutions(protocol, name).items():
        schedules[violated] = Schedule(change.model)
        for method, *arguments in moves:
            schedules[violated].take(method, *(renaming.get(item, item) for item in arguments))
    verdict = choice(VERDICT, ["safe", "unsafe"], "safe" if change.is_harmless else "unsafe", [change.idea])
    justification = _argument(change) if change.is_harmless else _counterexample(change, schedules)
    data = {"change": name, "nodes": change.model.nodes, "code": change.model.code}
    return Draft(change.model.statement(), [verdict, justification], data)


def _renaming(protocol: str, draw: Draw) -> dict[str, str]:
    """Draw other node ids, values and numbers, in the same order as those that they replace."""
    words = sorted(set(bank.RENAMED.findall(bank.source(protocol))))
    renaming = dict(zip(("jam", "tea"), sorted(draw.sample(VALUES, 2)), strict=True))
    hundreds = dict(zip("12", sorted(draw.sample(range(1, 10), 2)), strict=True))
    renaming |= {word: str(hundreds[word[0]] + int(word[1:])) for word in words if word.isdigit()}
    for letter in dict.fromkeys(word[0] for word in words if word[0].isupper()):
        ids = [word for word in words if word[0] == letter]
        digits = sorted(draw.sample(range(1, 10), len(ids)))
        renaming |= {id: f"{letter}{digit}" for id, digit in zip(ids, digits, strict=True)}
    return renaming


def _argument(change: bank.Change) -> Part:
    criteria = [
        (4, f"Makes this observation, or another that also settles the question: {change.idea}"),
        (3, "Concludes from it that no schedule violates a property. Trying some schedules is not enough."),
    ]
    notes = [
        "The answer may assume that the original is safe. An answer that claims a violation earns 0.",
        "The model checker has searched every schedule of this setup, and found no violation.",
    ]
    return free_text(JUSTIFICATION, f"{change.idea} {change.proof}", criteria, notes)


def _counterexample(change: bank.Change, schedules: dict[str, Schedule]) -> Part:
    first, *others = (
        "\n".join([f"“{violated}” is violated by this shortest schedule:", *schedule.lines()])
        for violated, schedule in schedules.items()
    )
    names = " or ".join(f"“{name}”" for name in schedules)
    criteria = [
        (1, f"Names {names}, or any property that the answer's schedule violates."),
        (3, f"The schedule, or an explanation, uses the change in this way or another: {change.idea}"),
        (2, "Every step is possible in the given order. Half if one step is missing or out of place."),
        (1, "The schedule goes on until the named property is false."),
    ]
    note = (
        "Any schedule that violates the property that it names earns full points, without an explanation. "
        "Trace it through the code, even if this key has no schedule for that property. Accept a summary "
        "such as “request 1 completes normally” if it is clear which nodes receive the messages."
    )
    return free_text(JUSTIFICATION, first, criteria, [*others, note])


def _kind(name: str) -> Kind:
    protocol, topic = bank.load(name), name.removeprefix("exam/")
    return Kind(
        lab=protocol.labs[0],
        sample=partial(failing_schedule, name),
        title=f"{protocol.title} with one change",
        minutes=12,
        points=8,
        cases=tuple(
            Case(title, hard=not change.is_easy, harmless=change.is_harmless)
            for title, change in protocol.changes.items()
        ),
        also_for=tuple(protocol.labs[1:]),
        weight=3 if topic in ("paxos", "raft") else 2,
        reasoning=True,
        label=f"{topic}_schedule",
    )


KINDS = tuple(map(_kind, bank.protocol_names("exam")))
