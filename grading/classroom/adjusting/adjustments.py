"""Apply one student's manual points from ``course.toml``.

``adjustments.bo.points = 2`` adds 2 points to Bo's record. If a regrade later changes his automatic score,
the record gets a flag.
"""

import json
from collections.abc import Iterator

from grading.classroom.configuration.course_settings import Adjustment
from grading.classroom.reading.fingerprints import digest
from grading.classroom.records.record import (
    AdjustmentBasis,
    Record,
    checks_were_run,
    earned_score,
    final_score,
    has_manual_points,
)


def add_adjustment(record: Record, adjustment: Adjustment) -> Record:
    """Copy an adjustment's points and comment into `record`, and return that same record."""
    if "points" in adjustment:
        record["adjustment"] = float(adjustment["points"])
    if comment := adjustment.get("comment"):
        record["comment"] = comment
    if overrides := adjustment.get("questions"):
        record["overrides"] = overrides
    return record


def adjustment_basis(adjustment: Adjustment, record: Record, previous: Record | None) -> AdjustmentBasis:
    """Return the state of the grade when the instructor last edited the adjustment.

    If a regrade changes that state, the manual points may no longer be meant, so the record is flagged.
    """
    entry_digest = digest([json.dumps(adjustment, sort_keys=True)])
    earlier = previous.get("adjustment_basis") if previous else None
    if earlier and earlier["entry"] == entry_digest:
        return earlier

    basis: AdjustmentBasis = {
        "entry": entry_digest,
        "score": record["score"],
        "max_score": record["max_score"],
    }
    if "weights" in record:
        basis["weights"] = record["weights"]
    return basis


def adjustment_flags(record: Record) -> Iterator[str]:
    """Yield flags for manual points that may not have the intended effect."""
    if not has_manual_points(record):
        return
    if final_score(record) > record["max_score"]:
        yield f"points given by hand raise the score above the maximum of {record['max_score']:g}"
    unclamped_score = earned_score(record) - record.get("penalty", 0) + record.get("adjustment", 0)
    if round(unclamped_score, 6) < 0:
        yield "the adjustment is larger than the score, which was set to 0"
    if not checks_were_run(record) and record.get("adjustment") and record.get("days_late"):
        yield "it is late, but no penalty is taken from an adjustment"
    if basis := record.get("adjustment_basis"):
        yield from _changed_since_adjustment(record, basis)


def _changed_since_adjustment(record: Record, basis: AdjustmentBasis) -> Iterator[str]:
    """Flag a difference from `basis`, the state of the grade when the manual points were first applied."""
    when = "when points were given by hand"
    maximum = record["max_score"]
    advice = "to confirm the entry in course.toml, edit its points or its comment"
    if basis.get("max_score", maximum) != maximum:
        yield f"the lab had {basis['max_score']:g} points {when}, and now has {maximum:g}; {advice}"
    elif basis.get("weights") != record.get("weights"):
        yield f"the lab had other optional notebooks or [points] {when}; {advice}"
    elif basis["score"] != record["score"]:
        yield f"the checks gave {basis['score']:g} {when}, and now give {record['score']:g}; {advice}"
