"""The totals and messages that the ``grade`` command prints at the end of a run."""

from dataclasses import dataclass, field

from grading.classroom.records.record import Record, final_score, is_waived, lab_of
from grading.classroom.records.record_text import mark_notes, summary
from grading.classroom.records.store import stores_policy


@dataclass
class Outcome:
    """The counts that ``grade`` reports. They also determine its exit status."""

    graded: int = 0
    unchanged: int = 0
    left: int = 0
    """The number of submissions that still need grading. It stays above 0 if the run is interrupted."""
    gradable: int = 0
    """The number of submissions that have a readable notebook."""
    failed: int = 0
    """The number of submissions on which the grader itself failed, or which it cannot decode."""
    rows: int = 0
    """The number of rows in ``summary.csv``."""
    flagged: int = 0
    rescored: int = 0
    """The number of submissions whose score changed because of the policy, without a regrade."""
    reports: list[str] = field(default_factory=list)
    """A summary line for each submission whose score or flags changed when the policy was reapplied."""
    unused_marks: list[str] = field(default_factory=list)
    """A message for each entry in the mark sheets that was left out."""
    waived_labs: set[str] = field(default_factory=set)
    """The submitted labs that are worth no points under the instructor's settings."""

    def count_row(self, record: Record, *, is_in_this_run: bool) -> None:
        """Add one row of the tables to the totals."""
        self.rows += 1
        if record["flags"]:
            self.flagged += 1

        if not is_in_this_run:
            return
        if is_waived(record) and "outdated" not in record:  # an outdated record must be graded again
            self.waived_labs.add(lab_of(record))
        if record.get("failed"):
            self.failed += 1
        if record.get("digest") or record.get("failed"):  # only readable code has a digest
            self.gradable += 1

    def report_change(self, old: Record, new: Record, *, was_regraded: bool) -> None:
        """Add a summary line to the outcome if the score or a mark changed, or there are new flags."""
        is_rescored = stores_policy(old) and final_score(old) != final_score(new)
        if is_rescored and not was_regraded:
            self.rescored += 1

        has_new_flags = not set(new["flags"]).issubset(old["flags"])
        if is_rescored or mark_notes(old) != mark_notes(new) or has_new_flags:
            line = summary(new)
            if is_rescored:
                line += f"   (was {final_score(old):g})"
            for note in mark_notes(old):
                if note not in mark_notes(new):
                    line += f"   (was {note})"
            self.reports.append(line)
