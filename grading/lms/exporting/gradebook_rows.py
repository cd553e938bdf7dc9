"""Find the row for each record in a downloaded gradebook.

A ``Match`` has the `rows` that may be a student's, the `row` if it is unambiguous, and a `doubt`: the reason
why the match is uncertain, if it is.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from grading.classroom.people.identity import Origin
from grading.classroom.people.matching import Match
from grading.classroom.records.record import Record, has_grade, lab_of
from grading.classroom.records.record_text import comments, label
from grading.classroom.records.tables import heading_key
from grading.lms.rosters.roster import Roster
from labkit.nodes.plain_data.plain_text import counted

CANVAS_TEST_STUDENT = ("studenttest", "teststudent")


@dataclass
class RowMatcher:
    """Matches one lab's records to rows, and gathers the messages for the instructor."""

    roster: Roster
    notes: list[str] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    """The records that got no row, each with the reason."""

    def match(
        self, records: Sequence[Record], usable: Sequence[Record], manual: Sequence[Record]
    ) -> dict[int, Record]:
        """Return the records to export, by row index.

        All `records` compete for the rows, but only the `usable` ones are exported. `manual` has further
        records, of students with an adjustment but no submission.
        """
        candidates: dict[int, list[Record]] = {}
        matches = match_class(records, self.roster)
        for record in usable:
            has_result = has_grade(record) or any(comments(record)) or "excused" in record
            if not has_result:
                # No notebook was graded. Leave the row unchanged, so that the instructor decides on a grade.
                continue
            match = matches[label(record)]
            if match.row is not None:
                candidates.setdefault(match.row, []).append(record)
                if match.doubt:
                    name = self.roster.name(self.roster.rows[match.row])
                    self.notes.append(f"! Check that {label(record)} is {name}: {match.doubt}")
            elif _is_test_student(record, self.roster):
                self.notes.append(f"{label(record)} is Canvas's Test Student, and was left out.")
            else:
                self.problems.append(f"{label(record)}: {_describe_mismatch(match, self.roster)}")

        matched = self._reject_shared_rows(candidates)
        return matched | self._match_manual(manual, matches.values())

    def _reject_shared_rows(self, candidates: dict[int, list[Record]]) -> dict[int, Record]:
        """Return the rows that exactly one record matched, and report the others as problems."""
        matched = {}
        for row, row_records in candidates.items():
            if len(row_records) == 1:
                matched[row] = row_records[0]
            else:
                labels = " and ".join(map(label, row_records))
                self.problems.append(
                    f"{labels}: the same row in {self.roster.table.name}; remove one with grade --forget"
                )
        return matched

    def _match_manual(self, manual: Sequence[Record], others: Iterable[Match]) -> dict[int, Record]:
        """Map roster row indexes to the records of students who have manual points but no submission.

        A row is used only if no other record could belong to it.
        """
        matches = match_class(manual, self.roster)
        claims_by_row: Counter[int] = Counter()
        for match in (*others, *matches.values()):
            claims_by_row.update(match.rows)

        matched = {}
        for record in manual:
            adjustment = f"the adjustment of {label(record)}"
            match = matches[label(record)]
            if match.row is None or match.doubt:
                self.problems.append(
                    f"{adjustment}: no submission, and {_describe_mismatch(match, self.roster)}"
                )
                continue
            name = self.roster.name(self.roster.rows[match.row])
            if claims_by_row[match.row] > 1:
                self.problems.append(
                    f"{adjustment}: {name} is graded under another name; use the student_id in summary.csv"
                )
            else:
                matched[match.row] = record
                self.notes.append(f"{name} has no submission, and gets only {adjustment}.")
                self.notes += [f"! {name}: {flag}" for flag in record["flags"]]
        return matched


def match_class(records: Sequence[Record], roster: Roster) -> dict[str, Match]:
    """Return each record's roster match, keyed by "student/assignment". Labs are matched separately."""
    matches: dict[str, Match] = {}
    for lab in sorted(set(map(lab_of, records))):
        lab_records = [record for record in records if lab_of(record) == lab]
        lab_matches = roster.match([(record["student"], _origin(record)) for record in lab_records])
        matches |= zip(map(label, lab_records), lab_matches, strict=True)
    return matches


def _origin(record: Record) -> Origin:
    return Origin(**record.get("origin", {}))


def _describe_mismatch(match: Match, roster: Roster) -> str:
    reason = f" ({match.doubt})" if match.doubt else ""
    return f"{counted(len(match.rows), 'row')} in {roster.table.name}{reason}"


def _is_test_student(record: Record, roster: Roster) -> bool:
    """Return True if the record belongs to Test Student, the dummy account of Canvas's Student View.

    Both the submitter's name and the roster are checked, because a gradebook may omit that account.
    """
    origin = _origin(record)
    has_test_name = origin.service == "canvas" and heading_key(origin.name) in CANVAS_TEST_STUDENT
    return has_test_name or roster.is_test_student(record["student"], origin)
