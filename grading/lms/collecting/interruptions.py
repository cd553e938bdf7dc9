"""Keep the folder of submissions intact if ``collect`` is interrupted, or is run twice at once.

Replacing a submission takes several renames, and in between the student has none. A journal file beside the
submission names its backup during that time, so that the next run can move it back.
"""

import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from grading.classroom.people.identity import origin_path, read_origin
from grading.classroom.records.safe_output import replacing
from grading.lms.collecting.history import PREVIOUS, write_origin

STAGE_PREFIX = ".collecting-"
"""The prefix of the temporary folders in which submissions are assembled."""
JOURNAL_SUFFIX = ".replacing"


@contextmanager
def exclusive_collection(target: Path) -> Iterator[None]:
    """Wait for any other run that collects into `target`, and clean up after an interrupted one."""
    target.mkdir(parents=True, exist_ok=True)
    with _locked(target):
        for journal in target.glob(f"*/.*{JOURNAL_SUFFIX}"):
            _roll_back(journal)
        for stage in target.glob(f"{STAGE_PREFIX}*"):
            shutil.rmtree(stage, ignore_errors=True)
        yield


@contextmanager
def journaled(folder: Path, backup: Path) -> Iterator[None]:
    """Surround the steps that move `folder` to `backup` and put another submission in its place."""
    journal = folder.with_name(f".{folder.name}{JOURNAL_SUFFIX}")
    with replacing(journal) as file:
        file.write(backup.name)
    try:
        yield
    finally:
        _roll_back(journal)


def _roll_back(journal: Path) -> None:
    """Restore the submission that a journal names if nothing has replaced it, and delete the journal."""
    folder = journal.with_name(journal.name.removeprefix(".").removesuffix(JOURNAL_SUFFIX))
    backup = journal.parent / PREVIOUS / journal.read_text(encoding="utf-8")
    if not folder.exists() and backup.is_dir():
        write_origin(folder, replace(read_origin(backup), is_superseded=False))
        backup.rename(folder)
    if not backup.exists():
        origin_path(backup).unlink(missing_ok=True)
    journal.unlink()


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    if sys.platform == "win32":  # it cannot lock a folder
        yield
        return
    import fcntl

    descriptor = os.open(folder, os.O_RDONLY)
    try:
        with suppress(OSError):  # some network file systems have no locks
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
