"""Remove private details from a record before the student sees it. Only some flags are meant for students."""

import re
import sys
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

import labkit
from grading.classroom.people.identity import Origin
from grading.classroom.records.record import Record, without_policy

GRADER_FAILED = "The grader could not finish this submission. Your instructor will grade it again."


def for_student(record: Record) -> Record:
    """Return a copy of `record` without grader errors, instructor-only flags or local directory names."""
    # The policy's flags, about due dates and manual points, are only for the instructor.
    has_grader_error = record.get("failed") and "undecoded" not in record
    flags = [GRADER_FAILED] if has_grader_error else without_policy(record)["flags"]
    # Remove the warnings from ``collect``, because they may name other students.
    if warnings := "; ".join(Origin(**record.get("origin", {})).doubts):
        shortened = [flag.removeprefix(warnings).removeprefix("; ") for flag in flags]
        flags = [flag for flag in shortened if flag]

    result = record.copy()
    result["flags"] = _without_paths(flags)
    result["questions"] = _without_paths(record["questions"])
    return result


def _without_paths(value: Any) -> Any:
    if isinstance(value, str):
        return _local_folders().sub("", value) if "/" in value else value
    if isinstance(value, dict):
        return {key: _without_paths(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_without_paths(item) for item in value]
    return value


@cache
def _local_folders() -> re.Pattern[str]:
    """Return a regex that matches the directory part of file paths in a message.

    It matches paths of Python files, and paths below known folders such as the home directory. Other strings
    with slashes, such as the key "/a/b" of a key-value store, do not match.
    """
    places = (Path(labkit.__file__).parents[1], sys.prefix, sys.base_prefix, Path.home(), Path.cwd())
    roots = {str(place) for place in (*places, tempfile.gettempdir())} - {"/"}
    any_root = "|".join(re.escape(root) for root in sorted(roots, key=len, reverse=True))

    path_start = r"(?<![\w./])"
    folders = r"(?:[^\s/'\"]+/)*"
    below_root = rf"(?:{any_root})(?:/{folders}|(?![\w-]))"  # "/tmp/run/" in "/tmp/run/data.txt"
    before_python_file = rf"/{folders}(?=[\w.-]+\.pyc?\b)"  # "/srv/lib/" in "/srv/lib/node.py"
    return re.compile(f"{path_start}(?:{below_root}|{before_python_file})")
