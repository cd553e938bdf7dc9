"""Select the records that ``export`` writes.

Messages about anything that is left out are added to the `export`.
"""

from grading.classroom.last_run import RunDetails
from grading.classroom.records.record import Record, has_grade, item_record, lab_of
from grading.lms.exporting.export import Export
from labkit.support.errors import CourseError

_UNKNOWN_ITEM = ""
"""The item id of marks that could not be attributed to an item."""


def select_item(records: list[Record], name: str, details: RunDetails, export: Export) -> list[Record]:
    """Return only the records of the item `name`, for ``--item``."""
    items = _records_by_item(records, only=name)
    export.problems += _unused_marks(details, item_id=_UNKNOWN_ITEM)
    selected = []
    for (lab, _), item_records in items.items():
        export.problems += _unused_marks(details, item_id=f"{lab}-{name}")
        selected += item_records
    return selected


def select_labs(
    records: list[Record], details: RunDetails, export: Export, *, has_one_column: bool
) -> list[Record]:
    """Return the labs' records and, unless `has_one_column`, those of each item with marks.

    The output has only one grade column for Moodle, or with ``--column``.
    """
    items = _records_by_item(records, only="")
    if items:
        export.problems += _unused_marks(details, item_id=_UNKNOWN_ITEM)

    selected = list(records)
    for (lab, name), item_records in items.items():
        title = item_records[0]["item"]
        if has_one_column:
            export.notes.append(f"{title} is exported separately, with --item {name}.")
            continue
        export.problems += _unused_marks(details, item_id=f"{lab}-{name}")
        if _has_marks(item_records):
            selected += item_records
        else:
            export.notes.append(f"{title} has no marks yet, and was left out.")
    return selected


def _records_by_item(records: list[Record], only: str) -> dict[tuple[str, str], list[Record]]:
    """Return the records of every item, or of the item named `only`, keyed by (lab, item name)."""
    items: dict[tuple[str, str], list[Record]] = {}
    for record in records:
        for name in record.get("items", ()):
            if not only or name == only:
                items.setdefault((lab_of(record), name), []).append(item_record(record, name))
    if only and not items:
        raise CourseError(f"These grades have no item {only!r}. Declare it in course.toml, and run grade.")
    return items


def _has_marks(item_records: list[Record]) -> bool:
    return any(has_grade(record) or "excused" in record for record in item_records)


def _unused_marks(details: RunDetails, item_id: str) -> list[str]:
    """Return the messages about an item's marks that were left out."""
    return [message for marked_item, message in details.unused_marks if marked_item == item_id]
