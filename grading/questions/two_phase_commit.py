"""A question on recovery in two-phase commit, while the coordinator is down.

A transaction that is prepared at P1 blocks there, until P1 reaches a participant with any other record.
"""

from grading.questions.drafting import Draft, Draw, listing, subset, table
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question

_PARTICIPANTS = ["P1", "P2", "P3"]

_Logs = dict[str, dict[str, str]]
"""The state of two-phase commit: {transaction: {participant: its latest log record}}."""

RECORDS = {
    "commit": ["prepared", "prepared", "committed"],
    "abort": ["no record", "prepared", "prepared", "aborted", "aborted"],
    "undecided": ["no record", "prepared", "prepared"],
}
"""A participant's possible last log records for each coordinator state.

A record that is listed twice is twice as likely to be drawn.
"""

# Why a participant with this record can end the wait, in the words of the answer key.
MEANING = {
    "no record": "has not voted yes, so the transaction can safely abort",
    "committed": "has the decision to commit",
    "aborted": "has the decision to abort",
}


def two_phase_commit(draw: Draw) -> Draft | None:
    """Ask which transactions block at a restarted participant, and which may have been committed."""
    decisions = {f"T{i}": draw.pick(RECORDS.keys()) for i in draw.variant_order(range(1, 7))}
    logs = _draw_logs(draw, decisions)
    crashed, peer = draw.sample(draw.variant_order(_PARTICIPANTS), 2)

    blocked_alone = _blocked(logs, [crashed])
    blocked_with_peer = _blocked(logs, [crashed, peer])
    maybe_committed = [name for name, records in logs.items() if not _participant_ruling_out_commit(records)]
    distinct_rows = {tuple(records.values()) for records in logs.values()}
    if len(distinct_rows) < len(logs) or not 2 <= len(maybe_committed) <= 4:
        return None
    # Some transactions must block even with the peer's help, some only without it, and some never.
    if not 0 < len(blocked_with_peer) < len(blocked_alone) < len(logs):
        return None

    rows = [[name, *records.values()] for name, records in logs.items()]
    return Draft(
        body=[
            "Six independent transactions run two-phase commit, each with the participants P1, P2 and P3. "
            "A participant logs 'prepared' before it votes yes, and logs 'committed' or 'aborted' when it "
            "learns the decision. No record is ever deleted. The coordinator is down, and its log cannot "
            "be read. The table shows each participant's latest record.",
            table(["transaction", *_PARTICIPANTS], rows),
            f"{crashed} has just restarted after a crash. A transaction blocks at {crashed} if, with the "
            f"information available, {crashed} can safely neither commit it nor abort it. A participant "
            "that has not voted yes may still abort, and does so if another participant asks about the "
            "transaction.",
        ],
        parts=[
            subset(
                f"{crashed} can reach nobody. Which transactions block at {crashed}?",
                options=logs,
                answer=blocked_alone,
                steps=[_explain_blocking(name, logs[name], [crashed]) for name in logs],
                points=1,
            ),
            subset(
                f"Now {crashed} can ask {peer} about each transaction, but can reach nobody else. "
                "Which transactions still block?",
                options=logs,
                answer=blocked_with_peer,
                steps=[_explain_blocking(name, logs[name], [crashed, peer]) for name in blocked_alone],
            ),
            subset(
                "Judging by the whole table, for which transactions is it possible or certain that the "
                "coordinator decided to commit?",
                options=logs,
                answer=maybe_committed,
                steps=[_explain_decision(name, records) for name, records in logs.items()],
                points=1,
            ),
        ],
        data={"logs": logs, "coordinator": decisions, "crashed": crashed, "peer": peer},
    )


def _draw_logs(draw: Draw, decisions: dict[str, str]) -> _Logs:
    """Draw records that agree with the coordinator's decision on each transaction."""
    participants = draw.variant_order(_PARTICIPANTS)
    logs = {}
    for transaction, decision in decisions.items():
        records = {participant: draw.pick(RECORDS[decision]) for participant in participants}
        logs[transaction] = dict(sorted(records.items()))
    return dict(sorted(logs.items()))


def _blocked(logs: _Logs, reachable: list[str]) -> list[str]:
    """Return the transactions that are prepared, but not decided, at all reachable participants."""
    blocked = []
    for transaction, records in logs.items():
        if all(records[participant] == "prepared" for participant in reachable):
            blocked.append(transaction)
    return blocked


def _participant_ruling_out_commit(records: dict[str, str]) -> str | None:
    """Return the first participant whose record rules out a commit, if there is one."""
    for participant, record in records.items():
        if record in ("no record", "aborted"):
            return participant
    return None


def _explain_blocking(name: str, records: dict[str, str], reachable: list[str]) -> str:
    """Explain whether transaction `name` blocks, given the records of the participants within reach."""
    for participant in reachable:
        record = records[participant]
        if record != "prepared":
            return f"{name} does not block: {participant} {MEANING[record]}."
    return f"{name} blocks: it is prepared at {listing(reachable)}, so either decision is still possible."


def _explain_decision(transaction: str, records: dict[str, str]) -> str:
    if participant := _participant_ruling_out_commit(records):
        return f"{transaction} was not committed: {participant} shows '{records[participant]}'."
    if "committed" in records.values():
        return f"{transaction} was committed: a participant has logged that decision."
    return f"{transaction} may have been committed: all three are prepared, and none knows the decision."


# Each misconception returns the answers of a student who holds it, such as {"b": ["T1"]} for part (b).


def _only_a_decision_unblocks(question: Question) -> AnswersByPart:
    logs = question.data["logs"]
    peer = question.data["peer"]
    blocked_alone = _blocked(logs, [question.data["crashed"]])
    return {"b": [name for name in blocked_alone if logs[name][peer] in ("prepared", "no record")]}


def _commit_needs_a_record(question: Question) -> AnswersByPart:
    return {"c": [name for name, log in question.data["logs"].items() if "committed" in log.values()]}


def _commit_needs_no_abort(question: Question) -> AnswersByPart:
    return {"c": [name for name, log in question.data["logs"].items() if "aborted" not in log.values()]}


def _nothing_blocks(_: Question) -> AnswersByPart:
    return {"a": [], "b": []}


TWO_PHASE_COMMIT = Kind(
    lab="12",
    sample=two_phase_commit,
    title="Recovery in two-phase commit",
    minutes=5,
    points=4,
    also_for=("26",),
    misconceptions={
        "a prepared participant may abort on its own": _nothing_blocks,
        "only a peer that knows the decision can help": _only_a_decision_unblocks,
        "a commit is impossible unless a participant has logged it": _commit_needs_a_record,
        "a commit is possible unless a participant has aborted": _commit_needs_no_abort,
    },
    # An exam picks one case. A question belongs to it if each misconception loses exactly these points.
    cases=(
        QuestionCase(
            "a peer that never voted ends the wait",
            points_lost_by={
                _nothing_blocks: 3,
                _only_a_decision_unblocks: 1,
                _commit_needs_a_record: 0.5,
                _commit_needs_no_abort: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "a peer that never voted ends the wait of several transactions",
            points_lost_by={
                _nothing_blocks: 3,
                _only_a_decision_unblocks: 2,
                _commit_needs_a_record: 0.5,
                _commit_needs_no_abort: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "only a peer's decision ends the wait",
            points_lost_by={
                _nothing_blocks: 3,
                _only_a_decision_unblocks: 0,
                _commit_needs_a_record: 0.5,
                _commit_needs_no_abort: 0.5,
            },
        ),
    ),
)
