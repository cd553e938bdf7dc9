"""Questions for lab 08: the value that a Paxos proposer must choose (Lamport, "Paxos Made Simple")."""

from __future__ import annotations

from typing import Any

from grading.questions.drafting import Draft, Draw, choice, listing, subset, table
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

ACCEPTORS = ["A1", "A2", "A3", "A4", "A5"]
VALUES = ["blue", "green", "red", "white"]


def _run(draw: Draw, values: list[str]) -> tuple[dict[str, dict[str, Any]], list[dict[str, Any]]]:
    """Simulate five ballots with message loss. Return the acceptor states and a record of each ballot."""
    states: dict[str, dict[str, Any]] = {a: {"promised": 0, "ballot": 0, "value": None} for a in ACCEPTORS}
    ballots = []
    for ballot in sorted(draw.respaced(draw.sample(range(1, 10), 5), range(1, 10))):
        promised = sorted(draw.sample(draw.order(ACCEPTORS), draw.pick([1, 2, 3, 3, 3, 3, 3])))
        for name in promised:
            states[name]["promised"] = ballot
        value, accepted = None, []
        if len(promised) >= 3:
            value = max((states[name] for name in promised), key=lambda s: s["ballot"])["value"]
            value = value or draw.pick(values)
            accepted = sorted(draw.sample(draw.order(ACCEPTORS), draw.pick([0, 1, 1, 1, 2])))
        states |= {name: {"promised": ballot, "ballot": ballot, "value": value} for name in accepted}
        ballots.append({"ballot": ballot, "promised": promised, "value": value, "accepted": accepted})
    return states, ballots


def paxos_proposer(draw: Draw) -> Draft | None:
    own, *earlier = draw.shuffled(draw.order(VALUES))
    states, ballots = _run(draw, earlier)
    if len({state["value"] for state in states.values()} - {None}) < 2:
        return None

    def newest(names: list[str]) -> str:
        return max(names, key=lambda name: states[name]["ballot"])

    def proposal(names: list[str]) -> str:
        return states[newest(names)]["value"] or own

    quorum = sorted(draw.sample(draw.order(ACCEPTORS), 3))
    late = draw.pick(ballot for ballot in ballots if ballot["value"])
    accepting = [name for name in ACCEPTORS if states[name]["promised"] <= late["ballot"]]
    if (proposal(quorum) == proposal(ACCEPTORS)) != (draw.case % 3 == 0) or not 0 < len(accepting) < 5:
        return None
    ranked = sorted(ACCEPTORS, key=lambda name: states[name]["ballot"])
    witnesses = {proposal([*ranked[:2], name]): sorted([*ranked[:2], name]) for name in ranked[2:]}
    notes = [f"Promises from {listing(names)} make it propose {value}." for value, names in witnesses.items()]
    notes.append(
        f"Every majority reports an accepted ballot of at least {states[ranked[2]]['ballot']}, "
        "so no other value is possible."
        if states[ranked[2]]["ballot"]
        else "No acceptor reports any other value."
    )
    top = states[newest(quorum)]
    reason = (
        f"The highest accepted ballot among these promises is {top['ballot']}, at {newest(quorum)}, so the "
        f"proposer must propose its value, {top['value']}. The promised ballots play no part."
        if top["value"]
        else f"None of {listing(quorum)} has accepted a value, so the proposer uses its own, {own}."
    )
    rows = [
        (a, s["promised"] or "none", s["ballot"] or "none", s["value"] or "none") for a, s in states.items()
    ]
    promises = listing(f"{name} has promised {states[name]['promised'] or 'nothing'}" for name in ACCEPTORS)
    return Draft(
        [
            "Five acceptors run single-decree Paxos with majority quorums. Ballots are written as "
            "integers. An acceptor may accept a ballot whose Prepare it never received. Each part starts "
            "from the state in the table, and no messages arrive other than those that it mentions.",
            table(["acceptor", "promised ballot", "accepted ballot", "accepted value"], rows),
            f"A new proposer starts ballot 10. It proposes its own value, {own}, whenever Paxos allows that.",
        ],
        [
            choice(
                f"The proposer receives promises from {listing(quorum)}. Which value does it propose?",
                VALUES,
                proposal(quorum),
                [reason],
            ),
            subset(
                "Suppose instead that its promises may come from any three acceptors. Which values might "
                "it propose?",
                VALUES,
                witnesses,
                notes,
            ),
            subset(
                f"Before ballot 10 starts, a delayed Accept for ballot {late['ballot']} with the value "
                f"{late['value']} reaches all five acceptors. Which of them accept it? Include any that "
                "accept it for a second time.",
                ACCEPTORS,
                accepting,
                [
                    f"An acceptor accepts unless it has promised a ballot higher than {late['ballot']}.",
                    f"{promises}, which leaves {listing(accepting)}.",
                ],
                1,
            ),
        ],
        {"acceptors": states, "run": ballots, "own_value": own, "quorum": quorum, "late": late["ballot"]},
    )


def _adopting(question: Question, names: list[str], field: str) -> dict[str, Any]:
    """Propose the value of the acceptor with the highest `field`, among those of `names` that have one."""
    states = [state for name, state in question.data["acceptors"].items() if name in names and state["value"]]
    states.sort(key=lambda state: state["ballot"])  # a tie goes to the older value, which is the wrong one
    return {"a": max(states, key=lambda s: s[field])["value"] if states else question.data["own_value"]}


def _refusing_equal_ballots(question: Question) -> dict[str, Any]:
    states = question.data["acceptors"]
    return {"c": [name for name in ACCEPTORS if states[name]["promised"] < question.data["late"]]}


def _ignoring_promises(question: Question) -> dict[str, Any]:
    states = question.data["acceptors"]
    return {"c": [name for name in ACCEPTORS if states[name]["ballot"] <= question.data["late"]]}


KINDS = (
    Kind(
        "08",
        paxos_proposer,
        "Paxos proposers and acceptors",
        minutes=5,
        points=4,
        weight=3,
        misconceptions={
            "the proposer knows the state of every acceptor": lambda q: _adopting(q, ACCEPTORS, "ballot"),
            "a new ballot may always propose its own value": lambda q: {"a": q.data["own_value"]},
            "the highest promise decides the value": lambda q: _adopting(q, q.data["quorum"], "promised"),
            "any accepted value may be proposed, and no other": lambda q: {
                "b": [state["value"] for state in q.data["acceptors"].values()]
            },
            "an acceptor refuses the ballot that it has promised": _refusing_equal_ballots,
            "only an accepted ballot blocks an Accept": _ignoring_promises,
        },
        cases=(
            Case("the promises miss the highest accepted ballot", (1, 1, 0, 1, 1, 1), hard=True),
            Case("the highest promise belongs to an older value", (1, 1, 1, 0, 1, 1), hard=True),
            Case("none of the promises reports a value", (1, 0, 0, 1, 1, 1)),
        ),
    ),
)
