"""Exam questions that show a protocol with one change, and ask for a failing schedule or a proof.

Each protocol in the bank (``grading/schedules``) becomes a kind of question, with a case for each of its
changes.
"""

from functools import partial

from grading.questions.drafting import Draft, Draw, choice, free_text
from grading.questions.kind import Kind, QuestionCase
from grading.questions.placeholders import random_renaming
from grading.schedules import bank
from grading.schedules.checking import solutions
from labkit.course.study.practice_schedule import Schedule
from labkit.course.study.question_format import Part

VERDICT = "Is the changed protocol safe: do both properties hold in every schedule? Ignore liveness."
JUSTIFICATION = (
    "If it is unsafe, name a property and give a schedule that violates it. Start from the initial "
    "variables, and list the steps in order, each with its node and its event or delivered message. It need "
    "not be the shortest, and one line may cover a round of messages if it names the nodes that receive "
    "them. If it is safe, explain why the change cannot lead to a violation."
)


def failing_schedule(protocol: str, draw: Draw) -> Draft:
    """Generate a question on a protocol such as "exam/paxos", with random node ids and values."""
    change_name = draw.case_name or draw.pick(bank.load(protocol).changes)
    renaming = random_renaming(protocol, draw)
    change = bank.load(protocol, renaming).changes[change_name]

    # Replay the model checker's counterexamples with the new names.
    schedules = {}
    for violated, moves in solutions(protocol, change_name).items():
        schedules[violated] = Schedule(change.model)
        for action, *arguments in moves:  # such as ("fire", node, event) or ("deliver", message number)
            schedules[violated].take(action, *(renaming.get(item, item) for item in arguments))

    if change.is_harmless:
        answer = "safe"
        justification = _proof_part(change)
    else:
        answer = "unsafe"
        justification = _counterexample_part(change, schedules)
    verdict = choice(VERDICT, ["safe", "unsafe"], answer, steps=[change.idea])
    data = {"change": change_name, "nodes": change.model.nodes, "code": change.model.code}
    return Draft(change.model.statement(), [verdict, justification], data)


def _proof_part(change: bank.ProtocolChange) -> Part:
    """Return the written part for a harmless change. Each criterion is (points, requirement)."""
    criteria = [
        (4, f"Makes this observation, or another that also settles the question: {change.idea}"),
        (3, "Concludes from it that no schedule violates a property. Trying some schedules is not enough."),
    ]
    notes = [
        "The answer may assume that the original is safe. An answer that claims a violation earns 0.",
        "The model checker has searched every schedule of this setup, and found no violation.",
    ]
    return free_text(JUSTIFICATION, f"{change.idea} {change.proof}", criteria, notes)


def _counterexample_part(change: bank.ProtocolChange, schedules: dict[str, Schedule]) -> Part:
    """Return the written part for an unsafe change. `schedules` has one for each violated property."""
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
    """Return a protocol's entry for the question catalog. An exam picks one of its changes as the case."""
    protocol = bank.load(name)
    topic = name.removeprefix("exam/")
    is_central_topic = topic in ("paxos", "raft")
    return Kind(
        lab=protocol.labs[0],
        sample=partial(failing_schedule, name),
        title=f"{protocol.title} with one change",
        minutes=12,
        points=8,
        cases=tuple(
            QuestionCase(title, hard=not change.is_easy, harmless=change.is_harmless)
            for title, change in protocol.changes.items()
        ),
        also_for=tuple(protocol.labs[1:]),
        weight=3 if is_central_topic else 2,
        reasoning=True,
        label=f"{topic}_schedule",
    )


KINDS = tuple(map(_kind, bank.protocol_names("exam")))
