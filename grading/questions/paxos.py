"""Questions for lab 08: the value that a Paxos proposer must choose (Lamport, "Paxos Made Simple")."""

from typing import TypedDict

from grading.questions.drafting import Draft, Draw, choice, listing, subset, table
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Part, Question

ACCEPTORS = ["A1", "A2", "A3", "A4", "A5"]
VALUES = ["blue", "green", "red", "white"]
_MAJORITY = 3


class _AcceptorState(TypedDict):
    """The highest ballot promised, and the last ballot and value accepted. Ballot 0 stands for none."""

    promised: int
    ballot: int
    value: str | None


class _BallotRecord(TypedDict):
    """The acceptors that promised and accepted a ballot. Without a majority of promises, it has no value."""

    ballot: int
    promised: list[str]
    value: str | None
    accepted: list[str]


_States = dict[str, _AcceptorState]


def _newest(states: _States, acceptors: list[str]) -> str:
    """Return the one of `acceptors` with the highest accepted ballot."""
    return max(acceptors, key=lambda name: states[name]["ballot"])


def _proposal(states: _States, quorum: list[str], own_value: str) -> str:
    """Return the value that a proposer must propose after promises from `quorum`."""
    return states[_newest(states, quorum)]["value"] or own_value


def _simulate_ballots(draw: Draw, values: list[str]) -> tuple[_States, list[_BallotRecord]]:
    """Simulate five ballots with message loss. Return the acceptor states and a record of each ballot."""
    states = {name: _AcceptorState(promised=0, ballot=0, value=None) for name in ACCEPTORS}
    ballots = []
    ballot_numbers = draw.variant_values(draw.sample(range(1, 10), 5), pool=range(1, 10))
    for ballot in sorted(ballot_numbers):
        promise_count = draw.pick([1, 2, 3, 3, 3, 3, 3])  # usually a majority
        promised = sorted(draw.sample(draw.variant_order(ACCEPTORS), promise_count))
        for name in promised:
            states[name]["promised"] = ballot

        value = None
        accepted = []
        if len(promised) >= _MAJORITY:
            value = states[_newest(states, promised)]["value"] or draw.pick(values)
            accept_count = draw.pick([0, 1, 1, 1, 2])  # never a majority, so no value is chosen yet
            accepted = sorted(draw.sample(draw.variant_order(ACCEPTORS), accept_count))
        for name in accepted:
            states[name] = _AcceptorState(promised=ballot, ballot=ballot, value=value)
        ballots.append(_BallotRecord(ballot=ballot, promised=promised, value=value, accepted=accepted))
    return states, ballots


def paxos_proposer(draw: Draw) -> Draft | None:
    """Ask which values a new proposer must or might propose, and who accepts a delayed Accept."""
    own_value, *earlier_values = draw.shuffled(draw.variant_order(VALUES))
    states, ballots = _simulate_ballots(draw, earlier_values)
    accepted_values = {state["value"] for state in states.values()} - {None}
    if len(accepted_values) < 2:
        return None

    quorum = sorted(draw.sample(draw.variant_order(ACCEPTORS), _MAJORITY))
    delayed = draw.pick(record for record in ballots if record["value"])
    accepting = [name for name in ACCEPTORS if states[name]["promised"] <= delayed["ballot"]]
    sees_newest_value = _proposal(states, quorum, own_value) == _proposal(states, ACCEPTORS, own_value)
    wants_newest_value = draw.target([True, False, False])
    acceptors_disagree = 0 < len(accepting) < len(ACCEPTORS)
    if sees_newest_value != wants_newest_value or not acceptors_disagree:
        return None

    rows = [_table_row(name, state) for name, state in states.items()]
    return Draft(
        body=[
            "Five acceptors run single-decree Paxos with majority quorums. Ballots are written as "
            "integers. An acceptor may accept a ballot whose Prepare it never received. Each part starts "
            "from the state in the table, and no messages arrive other than those that it mentions.",
            table(["acceptor", "promised ballot", "accepted ballot", "accepted value"], rows),
            f"A new proposer starts ballot 10. It proposes its own value, {own_value}, whenever Paxos "
            "allows that.",
        ],
        parts=[
            _proposal_part(states, quorum, own_value),
            _possible_values_part(states, own_value),
            _delayed_accept_part(states, delayed, accepting),
        ],
        data={
            "acceptors": states,
            "run": ballots,
            "own_value": own_value,
            "quorum": quorum,
            "late": delayed["ballot"],
        },
    )


def _table_row(name: str, state: _AcceptorState) -> list[object]:
    return [name, state["promised"] or "none", state["ballot"] or "none", state["value"] or "none"]


def _proposal_part(states: _States, quorum: list[str], own_value: str) -> Part:
    newest = _newest(states, quorum)
    state = states[newest]
    if state["value"]:
        reason = (
            f"The highest accepted ballot among these promises is {state['ballot']}, at {newest}, so the "
            f"proposer must propose its value, {state['value']}. The promised ballots play no part."
        )
    else:
        reason = f"None of {listing(quorum)} has accepted a value, so the proposer uses its own, {own_value}."
    prompt = f"The proposer receives promises from {listing(quorum)}. Which value does it propose?"
    return choice(prompt, VALUES, _proposal(states, quorum, own_value), [reason])


def _possible_values_part(states: _States, own_value: str) -> Part:
    # Every possible value results from the two acceptors with the oldest ballots and some third one.
    oldest, second_oldest, *others = sorted(ACCEPTORS, key=lambda name: states[name]["ballot"])
    quorum_for_value = {}
    for third in others:
        quorum = [oldest, second_oldest, third]
        quorum_for_value[_proposal(states, quorum, own_value)] = sorted(quorum)

    notes = [
        f"Promises from {listing(names)} make it propose {value}."
        for value, names in quorum_for_value.items()
    ]
    median_ballot = states[others[0]]["ballot"]
    if median_ballot:
        notes.append(
            f"Every majority reports an accepted ballot of at least {median_ballot}, "
            "so no other value is possible."
        )
    else:
        notes.append("No acceptor reports any other value.")
    return subset(
        "Suppose instead that its promises may come from any three acceptors. Which values might it propose?",
        options=VALUES,
        answer=quorum_for_value.keys(),
        steps=notes,
    )


def _delayed_accept_part(states: _States, delayed: _BallotRecord, accepting: list[str]) -> Part:
    promises = []
    for name, state in states.items():
        promised = state["promised"] or "nothing"
        promises.append(f"{name} has promised {promised}")
    return subset(
        f"Before ballot 10 starts, a delayed Accept for ballot {delayed['ballot']} with the value "
        f"{delayed['value']} reaches all five acceptors. Which of them accept it? Include any that "
        "accept it for a second time.",
        options=ACCEPTORS,
        answer=accepting,
        steps=[
            f"An acceptor accepts unless it has promised a ballot higher than {delayed['ballot']}.",
            f"{listing(promises)}, which leaves {listing(accepting)}.",
        ],
        points=1,
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"a": "red"} means the answer "red" in part (a), and correct answers elsewhere.


def _adopt_highest(question: Question, names: list[str], field: str) -> AnswersByPart:
    """Propose the value of the acceptor with the highest `field`, among those of `names` that have one."""
    states = [state for name, state in question.data["acceptors"].items() if name in names and state["value"]]
    if not states:
        return {"a": question.data["own_value"]}
    states.sort(key=lambda state: state["ballot"])  # a tie goes to the older value, which is the wrong one
    highest = max(states, key=lambda state: state[field])
    return {"a": highest["value"]}


def _refusing_equal_ballots(question: Question) -> AnswersByPart:
    states = question.data["acceptors"]
    delayed_ballot = question.data["late"]
    return {"c": [name for name in ACCEPTORS if states[name]["promised"] < delayed_ballot]}


def _ignoring_promises(question: Question) -> AnswersByPart:
    states = question.data["acceptors"]
    delayed_ballot = question.data["late"]
    return {"c": [name for name in ACCEPTORS if states[name]["ballot"] <= delayed_ballot]}


def _knowing_all_acceptors(question: Question) -> AnswersByPart:
    return _adopt_highest(question, ACCEPTORS, field="ballot")


def _proposing_own_value(question: Question) -> AnswersByPart:
    return {"a": question.data["own_value"]}


def _following_highest_promise(question: Question) -> AnswersByPart:
    return _adopt_highest(question, question.data["quorum"], field="promised")


def _allowing_any_accepted_value(question: Question) -> AnswersByPart:
    return {"b": [state["value"] for state in question.data["acceptors"].values()]}


PAXOS_PROPOSER = Kind(
    lab="08",
    sample=paxos_proposer,
    title="Paxos proposers and acceptors",
    minutes=5,
    points=4,
    weight=3,
    misconceptions={
        "the proposer knows the state of every acceptor": _knowing_all_acceptors,
        "a new ballot may always propose its own value": _proposing_own_value,
        "the highest promise decides the value": _following_highest_promise,
        "any accepted value may be proposed, and no other": _allowing_any_accepted_value,
        "an acceptor refuses the ballot that it has promised": _refusing_equal_ballots,
        "only an accepted ballot blocks an Accept": _ignoring_promises,
    },
    # An exam picks one case. A question belongs to it if each misconception loses exactly these points.
    cases=(
        QuestionCase(
            "the promises miss the highest accepted ballot",
            points_lost_by={
                _knowing_all_acceptors: 1,
                _proposing_own_value: 1,
                _following_highest_promise: 0,
                _allowing_any_accepted_value: 1,
                _refusing_equal_ballots: 1,
                _ignoring_promises: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "the highest promise belongs to an older value",
            points_lost_by={
                _knowing_all_acceptors: 1,
                _proposing_own_value: 1,
                _following_highest_promise: 1,
                _allowing_any_accepted_value: 0,
                _refusing_equal_ballots: 1,
                _ignoring_promises: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "none of the promises reports a value",
            points_lost_by={
                _knowing_all_acceptors: 1,
                _proposing_own_value: 0,
                _following_highest_promise: 0,
                _allowing_any_accepted_value: 1,
                _refusing_equal_ballots: 1,
                _ignoring_promises: 1,
            },
        ),
    ),
)
KINDS = (PAXOS_PROPOSER,)
