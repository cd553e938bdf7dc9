"""A question on record append in GFS (Ghemawat, Gobioff and Leung, 2003).

S1 and S2 are secondary replicas. If S1 misses the first attempt to append 3 bytes, the retry gets offset 3,
and S2 holds the record twice.
"""

from typing import NamedTuple

from grading.questions.drafting import Draft, Draw, RuleParagraph, listing, numbered, subset, vector
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question

CHUNK_SIZE = 16


class _AppendAttempt(NamedTuple):
    """An attempt to append a record. It fails if it is `missed_by` a secondary."""

    record: str
    size: int
    missed_by: str | None = None


class _FileLayout(NamedTuple):
    """The offsets of the successful attempts, the bytes of padding, and the worked answer."""

    offsets: list[int]
    padding: int
    notes: list[str]


def record_append(draw: Draw) -> Draft | None:
    """Ask for the offsets of retried appends, and for the duplicates that they leave on one replica."""
    secondaries = draw.variant_order(["S1", "S2"])
    scale = 1 + draw.variant_offset(4)
    chunk_size = CHUNK_SIZE * scale
    attempts = _draw_attempts(draw, secondaries, scale)
    layout = _lay_out(attempts, chunk_size)
    if not 6 <= len(attempts) <= 8 or layout.padding == 0:
        return None

    replica = draw.pick(secondaries)
    stored = [attempt.record for attempt in attempts if attempt.missed_by != replica]
    return Draft(
        body=[
            f"A client appends four records to an empty GFS file whose chunks hold {chunk_size} bytes. Every "
            "chunk has a primary and the secondaries S1 and S2. If a secondary misses a write, the attempt "
            "fails and the client retries. Moving on to a new chunk does not count as an attempt. File "
            "offsets start at 0, and records have no headers.",
            RuleParagraph(
                "The primary writes each attempt at the end of its own replica, and tells the secondaries to "
                "write at the same offset. A failed attempt is not undone. If a record does not fit into "
                "the rest of a chunk, all replicas pad that chunk, and the attempt takes place in the next "
                "one."
            ),
            numbered(
                ["attempt", "record", "bytes", "missed by"],
                ((record, size, missed_by or "nobody") for record, size, missed_by in attempts),
            ),
        ],
        parts=[
            vector(
                "Which file offsets does the client receive for A, B, C and D?",
                layout.offsets,
                layout.notes,
                points=2,
            ),
            subset(
                f"A reader scans the whole file on {replica}. Which records does it find more than once?",
                options="ABCD",
                answer=[record for record in stored if stored.count(record) > 1],
                steps=[
                    f"{replica} holds every attempt that reached it, even a failed one: {listing(stored)}."
                ],
                points=1,
            ),
        ],
        data={"attempts": [[attempt.size, attempt.missed_by] for attempt in attempts], "chunk": chunk_size},
    )


def _draw_attempts(draw: Draw, secondaries: list[str], scale: int) -> list[_AppendAttempt]:
    """Append four records, each after up to two failures. As in GFS, none exceeds a quarter of a chunk."""
    attempts = []
    for record in "ABCD":
        size = draw.between(2, CHUNK_SIZE // 4) * scale
        failures = draw.pick([0, 0, 1, 1, 2])
        for _ in range(failures):
            attempts.append(_AppendAttempt(record, size, missed_by=draw.pick(secondaries)))
        attempts.append(_AppendAttempt(record, size))
    return attempts


def _lay_out(attempts: list[_AppendAttempt], chunk_size: int) -> _FileLayout:
    """Place the attempts one after another. A failed one takes up space too, and none spans two chunks."""
    end = 0
    padding = 0
    offsets = []
    notes = []
    for row, attempt in enumerate(attempts, 1):
        room = chunk_size - end % chunk_size
        if attempt.size > room:
            end += room
            padding += room
            notes.append(f"Attempt {row} does not fit, so the chunk is padded up to offset {end}.")
        if attempt.missed_by:
            notes.append(f"Attempt {row} starts at offset {end}, and fails.")
        else:
            notes.append(f"Attempt {row} starts at offset {end}, and succeeds.")
            offsets.append(end)
        end += attempt.size
    return _FileLayout(offsets, padding, notes)


# Each misconception returns the answers of a student who holds it, such as {"b": ["A"]} for part (b).


def _attempts_of(question: Question) -> list[_AppendAttempt]:
    pending = list("ABCD")
    attempts = []
    for size, missed_by in question.data["attempts"]:
        attempts.append(_AppendAttempt(pending[0], size, missed_by))
        if not missed_by:
            pending.pop(0)
    return attempts


def _failures_are_undone(question: Question) -> AnswersByPart:
    successful = [attempt for attempt in _attempts_of(question) if not attempt.missed_by]
    return {"a": _lay_out(successful, question.data["chunk"]).offsets, "b": []}


def _no_padding(question: Question) -> AnswersByPart:
    attempts = _attempts_of(question)
    whole_file = sum(attempt.size for attempt in attempts)
    return {"a": _lay_out(attempts, chunk_size=whole_file).offsets}


def _every_retry_is_a_duplicate(question: Question) -> AnswersByPart:
    return {"b": sorted({attempt.record for attempt in _attempts_of(question) if attempt.missed_by})}


RECORD_APPEND = Kind(
    lab="27",
    sample=record_append,
    title="Record append in GFS",
    minutes=5,
    points=3,
    weight=1,  # an exam multiplies the points by this; 1 is for a side topic
    misconceptions={
        "a failed attempt is undone": _failures_are_undone,
        "a record can span two chunks": _no_padding,
        "all replicas hold the same bytes": _every_retry_is_a_duplicate,
    },
    # All versions of an exam use one case, so that they are equally hard. Exams prefer a `hard` case.
    # A drawn question belongs to a case if each misconception loses exactly these points on it. A part with
    # just one mistake earns half credit, so 2.5 is all of part (a) and half of part (b).
    cases=(
        QuestionCase(
            "the replica that is read has missed a failed attempt",
            points_lost_by={_failures_are_undone: 2.5, _no_padding: 2, _every_retry_is_a_duplicate: 0.5},
            hard=True,
        ),
        QuestionCase(
            "the replica that is read has missed the failed attempts of several records",
            points_lost_by={_failures_are_undone: 2.5, _no_padding: 2, _every_retry_is_a_duplicate: 1},
            hard=True,
        ),
        QuestionCase(
            "the replica that is read has a duplicate of every retried record",
            points_lost_by={_failures_are_undone: 3, _no_padding: 2, _every_retry_is_a_duplicate: 0},
        ),
    ),
)
