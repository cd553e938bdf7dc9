"""A lab's progress file, such as ``.labkit/answers/09.json``, with the learner's answers and attempts::

    count(lab, "attempts", "9.1")                      # add one to a counter
    remember(lab, "predictions", "stale_read", "no")   # set an entry
    kept(lab)   # {"attempts": {"9.1": 1}, "predictions": {"stale_read": "no"}, ...}

The file is replaced atomically under a lock, so that concurrent notebooks lose no updates. Under nbgrader,
nothing is saved or loaded, so that answers cannot leak between students.
"""

import json
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

from labkit.course.files.lab_contents import Lab
from labkit.course.files.location import folder_in_home
from labkit.course.files.strict import is_under_nbgrader
from labkit.loading.renamed import with_current_imports
from labkit.support.interpreter.atomic_file import open_atomic
from labkit.support.interpreter.decoding import read_text

try:
    import fcntl
except ImportError:  # browsers and Windows lack fcntl, so concurrent notebooks are unsafe there
    fcntl = None  # type: ignore[assignment]


EMPTY: dict[str, Any] = {"attempts": {}, "passed": {}, "hints": {}, "predictions": {}, "answers": {}}
"""The sections that every progress file has. Other modules add their own through ``remember``.

- "attempts" and "hints": a counter for each exercise.
- "passed": for each exercise, the digest of the program that passed its checks.
- "predictions": the learner's guess for each prediction question.
- "answers": for each exercise, {"source": the answer's cell, "own": the cells that the learner added}.
"""
ADDED = ("practice", "position", "failed_check", "latest_failed", "passed_code", "skipped_for")
ENTRY_TYPES: dict[str, Any] = {
    "attempts": int,
    "hints": int,
    "passed": str | bool,
    "answers": {"source": str, "own": [str]},
    "practice": {"answered": bool, "turn": int},
    "position": {"question": str, "time": int | float, "notebook": str},
    "failed_check": str,
    "latest_failed": bool,
    "passed_code": str,
    "skipped_for": [str],
}
"""The type of each entry of a section. ``[str]`` is a list of strings. A prediction may have any type."""
DISPENSABLE = [section for section in (*EMPTY, *ADDED) if section != "answers"]
"""The sections that are dropped if they are corrupt, so that the answers stay readable."""


def kept(lab: Lab) -> dict[str, Any]:
    """Return the learner's saved answers and progress for a lab, as a dict with the keys of ``EMPTY``."""
    try:
        return _read(lab)
    except OSError as error:
        _print_once(f"Your saved answers cannot be read: {error.filename} ({error.strerror}).")
        return dict(EMPTY)


def saved_at(lab: Lab) -> float:
    """Return the Unix time at which a lab's progress was last saved, or 0 if the time is unknown."""
    try:
        return _path(lab).stat().st_mtime
    except OSError:
        return 0


def count(lab: Lab, what: str, exercise: str) -> int:
    """Increment an exercise's counter and return the new value. `what` is "attempts" or "hints"."""

    def add(record: dict[str, Any]) -> int:
        counts: dict[str, int] = dict(record[what])
        record[what] = counts
        counts[exercise] = counts.get(exercise, 0) + 1
        return counts[exercise]

    return _update_file(lab, add)


def remember(lab: Lab, what: str, name: str, value: Any) -> None:
    """Save `value` under `name` in a lab's progress file. `what` names the section, such as "passed"."""
    remember_all(lab, what, {name: value})


def remember_all(lab: Lab, section: str, entries: dict[str, Any]) -> None:
    """Add several entries to a section in one atomic update."""

    def put(record: dict[str, Any]) -> None:
        record[section] = {**record.get(section, {}), **entries}

    _update_file(lab, put)


def _read(lab: Lab, *, is_saving: bool = False) -> dict[str, Any]:
    """Read a lab's progress file. A corrupt file or section is reported and treated as empty.

    If `is_saving`, the caller holds the lock and will replace the file, so a corrupt one is copied first.
    """
    # Fall back on answers that were saved before the course folder became read-only, or by a release that
    # used the installed package's lab in place of a standalone one.
    former_folder = folder_in_home() if lab.is_standalone else lab.root / ".labkit"
    path = _path(lab)
    former = former_folder / "answers" / f"{lab.id}.json"
    if not os.path.exists(path) and os.access(former, os.R_OK):
        path = former
    if is_under_nbgrader() or not os.path.exists(path):
        return dict(EMPTY)
    modified = path.stat().st_mtime_ns
    record, notices = _parse(lab, path)
    for notice in notices:
        _print_once(notice, modified)
    if notices and is_saving and path == _path(lab):
        _print_once(f"Lab {lab.id}'s damaged progress file is kept as {_copy_damaged(path)}.", modified)
    return record


def _parse(lab: Lab, path: Path) -> tuple[dict[str, Any], list[str]]:
    """Return the usable data of a progress file, and a notice for each damaged part."""
    try:
        stored = {**json.loads(read_text(path))}  # TypeError unless it is an object
    except ValueError, TypeError, RecursionError:
        stored = None
    if stored is None or not isinstance(stored.get("answers", {}), dict):
        notice = (
            f"Lab {lab.id}'s progress file is damaged, so its saved answers and progress cannot be loaded: "
            f"{path}. Run the check cells in lab {lab.id}'s notebooks again to save your answers."
        )
        return dict(EMPTY), [notice]
    notices = []
    for section in DISPENSABLE:
        if not isinstance(stored.get(section, {}), dict):
            del stored[section]
            notices.append(
                f'The section "{section}" of {path} is damaged, so it is ignored. '
                "Your saved answers are not affected. If a result is missing, run its check again."
            )
    if damaged := _remove_damaged_entries(stored):
        notices.append(
            f"Part of {path} is damaged, so it is ignored: {', '.join(damaged)}. "
            "Everything else is kept. If a result or an answer is missing, run its check again."
        )
    for answer in stored.get("answers", {}).values():  # so that they match the migrated cells
        answer["source"] = with_current_imports(answer["source"])
        if "own" in answer:
            answer["own"] = [with_current_imports(helper) for helper in answer["own"]]
    return EMPTY | stored, notices


def _remove_damaged_entries(stored: dict[str, Any]) -> list[str]:
    """Remove the entries of a wrong type, and name them. An answer survives damage to its helpers."""
    damaged = []
    for section, expected in ENTRY_TYPES.items():
        for name, entry in list(stored.get(section, {}).items()):
            if _has_type(entry, expected):
                continue
            damaged.append(f"{section}[{name!r}]")
            if section == "answers" and _has_type(entry, {"source": str}):
                helpers = entry["own"] if isinstance(entry["own"], list) else []
                entry["own"] = [helper for helper in helpers if isinstance(helper, str)]
                damaged[-1] += "['own']"
            else:
                del stored[section][name]
    return damaged


def _has_type(value: Any, expected: Any) -> bool:
    if isinstance(expected, dict):
        # A missing field counts as an empty list, which only a list's type accepts.
        return isinstance(value, dict) and all(
            _has_type(value.get(key, []), expected[key]) for key in expected
        )
    if isinstance(expected, list):
        return isinstance(value, list) and all(_has_type(item, expected[0]) for item in value)
    return isinstance(value, expected)


def _copy_damaged(path: Path) -> Path:
    """Copy a damaged file without replacing a different earlier copy, and return the copy's path."""
    content = path.read_bytes()
    target, number = path.with_suffix(".damaged"), 1
    while target.exists():
        with suppress(OSError):  # an unreadable copy counts as different
            if target.read_bytes() == content:
                return target
        number += 1
        target = path.with_suffix(f".{number}.damaged")
    with open_atomic(target, sync=True) as file:
        file.write(content)
    return target


def _update_file[T](lab: Lab, change: Callable[[dict[str, Any]], T]) -> T:
    """Lock the lab's progress file, apply `change` to the data, and save. Return the result of `change`."""
    path = _path(lab)
    if is_under_nbgrader():
        return change(dict(EMPTY))
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with locked(path.parent / "lock"):
            record = _read(lab, is_saving=True)
            result = change(record)
            with open_atomic(path, "w", encoding="utf-8") as file:
                json.dump(record, file, indent=1, sort_keys=True)
    except OSError as error:  # the lab still works, but nothing is saved
        _print_once(f"Your answers cannot be saved in {path.parent} ({error.strerror}).")
        return change(dict(EMPTY))
    return result


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Hold an exclusive lock on `path`. Run unlocked if locking fails, as on some network file systems."""
    with ExitStack() as opened:
        with suppress(OSError):
            lock = opened.enter_context(path.open("a"))
            if fcntl is not None:
                fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@cache
def _print_once(sentence: str, modified: int = 0) -> None:  # noqa: ARG001 (part of the cache key)
    """Print a notice once, or once for each modification time of the file that it describes."""
    encoding = getattr(sys.stdout, "encoding", None) or "utf-8"  # it may lack a character of a path
    print(sentence.encode(encoding, "backslashreplace").decode(encoding))


def _path(lab: Lab) -> Path:
    return lab.own_folder / "answers" / f"{lab.id}.json"
