"""Describe a record in words. For example, `summary` gives::

    ada/09_raft: 72 of 100 (1 day late: -8) (oral: 18 of 20)   ! missing from the submission: 09b.ipynb

Here, "oral" is an item, and a flag follows the "!".
"""

from collections.abc import Iterator

from grading.classroom.people.names import is_printable
from grading.classroom.records.record import Record, shown_score
from labkit.nodes.plain_data.plain_text import counted


def summary(record: Record) -> str:
    """Return a one-line summary of a record, including the first line of each flag."""
    score = shown_score(record)
    result = "no grade" if score is None else f"{score:g} of {record['max_score']:g}"
    line = f"{label(record)}: {result}"
    for note in (*policy_notes(record), *mark_notes(record)):
        line += f" ({note})"
    if earlier := record.get("origin", {}).get("time_from"):
        line += f" (keeps the time of {earlier})"
    if version := record.get("version_note"):
        line += f" ({version})"
    for flag in record["flags"]:
        if flag:
            line += f"   ! {flag.splitlines()[0]}"
    return printable(line)


def label(record: Record) -> str:
    """Return "student/assignment", which identifies a submission in messages."""
    return f"{record['student']}/{record['assignment']}"


def policy_notes(record: Record) -> Iterator[str]:
    """Yield the reasons why the final score differs from the points that the checks gave."""
    for question, override in record.get("overrides", {}).items():
        if "points" in override:
            yield f"{question} set to {override['points']:g}"
    if record.get("days_late"):
        penalty = f": -{record['penalty']:g}" if record["penalty"] else ""
        yield lateness_text(record) + penalty
    adjustment = record.get("adjustment")
    is_exported_mark = "item" in record  # ``item_record`` stores the mark as an adjustment
    if adjustment and not is_exported_mark:
        yield f"adjustment: {adjustment:+g}"


def lateness_text(record: Record) -> str:
    """Describe a submission's lateness, as in "3 days late, 2 slip days used"."""
    used = f", {counted(record['slip_days'], 'slip day')} used" if record.get("slip_days") else ""
    return f"{counted(record.get('days_late', 0), 'day')} late{used}"


def mark_notes(record: Record) -> list[str]:
    """Describe each item that has a mark, as in "design: 18 of 20"."""
    notes = []
    for name, item in sorted(record.get("items", {}).items()):
        if "points" in item:
            notes.append(f"{name}: {item['points']:g} of {item['max']:g}")
        elif "excused" in item:
            notes.append(f"{name}: excused")
    return notes


def comments(record: Record) -> Iterator[str]:
    """Yield the instructor's comments on the whole submission and on individual questions."""
    if comment := record.get("comment"):
        yield comment
    for question, override in record.get("overrides", {}).items():
        if override.get("comment"):
            yield f"{question}: {override['comment']}"


def printable(text: str) -> str:
    """Replace unprintable characters, so that student text cannot send control codes to the terminal."""
    return "".join(c if is_printable(c) else "?" for c in text)
