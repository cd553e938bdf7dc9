"""Write the grade tables from the records.

- ``summary.csv`` has a row per record, with a column per question and per item.
- ``grades.csv`` has a row per record: nbgrader's columns, then one per check. See ``check_columns``.
- ``checks.csv`` has a row per check.
- ``grades.json`` has the full records, including failure messages and counterexamples.
"""

import csv
import json
import textwrap
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from grading.classroom.check_columns import CheckColumns
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.record import Record
from grading.classroom.records.safe_output import replacing
from grading.classroom.table_rows import (
    CHECK_COLUMNS,
    LAST_COLUMNS,
    NBGRADER,
    SUMMARY,
    VERSION,
    check_rows,
    grades_row,
    item_columns,
    summary_row,
)


@contextmanager
def open_tables(out: Path, settings: Settings, root: Path) -> Iterator[GradeTables]:
    """Yield tables to add records to. They replace the files in `out` when the block ends normally.

    `root` is the course's folder, which has the current titles of the checks.
    """
    with replacing(out / "grades.json") as json_file, replacing(out / "checks.csv") as checks_file:
        array = _JsonArray(json_file)
        tables = GradeTables(array, checks_file, settings, root)
        yield tables
        array.end()
    tables.write_grades(out / "grades.csv")
    tables.write_summary(out / "summary.csv")


class GradeTables:
    """Streams the two large files, and keeps the rows of the others until all their columns are known."""

    def __init__(self, array: _JsonArray, checks_file: IO[str], settings: Settings, root: Path) -> None:
        self._settings = settings
        self._check_columns = CheckColumns(root)
        self._array = array
        self._checks = csv.writer(checks_file)
        self._checks.writerow(CHECK_COLUMNS)
        self._grades_rows: list[dict[str, Any]] = []
        self._summary_rows: list[dict[str, Any]] = []
        self._item_headings: set[str] = set()

    def add(self, record: Record) -> None:
        """Add a record to all four files."""
        self._array.append(record)
        headings = self._check_columns.headings_of(record)
        self._grades_rows.append(grades_row(record, self._settings, headings))
        items = item_columns(record)
        self._item_headings.update(items)
        self._summary_rows.append(summary_row(record) | items)
        self._checks.writerows(check_rows(record, headings))

    def write_grades(self, path: Path) -> None:
        rows = self._grades_rows
        columns = [column for column in _columns_of(rows) if column not in LAST_COLUMNS] or list(NBGRADER)
        _write_csv(path, [*columns, *LAST_COLUMNS], rows)

    def write_summary(self, path: Path) -> None:
        present = set(_columns_of(self._summary_rows))
        first = [*SUMMARY, VERSION] if VERSION in present else SUMMARY
        questions = present - set(first) - self._item_headings
        columns = [*first, *sorted(self._item_headings), *sorted(questions, key=question_order)]
        _write_csv(path, columns, self._summary_rows)


@dataclass
class _JsonArray:
    """Writes a JSON array one element at a time."""

    file: IO[str]
    is_empty: bool = True

    def append(self, element: object) -> None:
        self.file.write("[\n" if self.is_empty else ",\n")
        self.file.write(textwrap.indent(json.dumps(element, indent=1, sort_keys=True), " "))
        self.is_empty = False

    def end(self) -> None:
        self.file.write("[]\n" if self.is_empty else "\n]\n")


def _columns_of(rows: Iterable[dict[str, Any]]) -> list[str]:
    """Return the columns of all rows, in the order in which they first appear."""
    return list(dict.fromkeys(column for row in rows for column in row))


def _write_csv(path: Path, columns: list[str], rows: Iterable[dict[str, Any]]) -> None:
    with replacing(path) as file:
        table = csv.DictWriter(file, columns, restval="")
        table.writeheader()
        table.writerows(rows)


def question_order(id: str) -> tuple[str, bool, str]:
    """Return a key that sorts question ids by lab, with numbered exercises before lettered notebook parts.

    >>> sorted(["1.A", "10.1", "1.10", "2.1", "1.2"], key=question_order)
    ['1.2', '1.10', '1.A', '2.1', '10.1']
    """
    lab, _, number = id.partition(".")
    return lab.zfill(3), not number.isdecimal(), number.zfill(3)
