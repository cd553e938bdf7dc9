"""Unpack the notebooks of a hand-in archive."""

import re
import shutil
import stat
import weakref
from collections.abc import Iterable, Iterator
from pathlib import Path
from tempfile import mkdtemp
from typing import NamedTuple

from grading.classroom.reading.local_results import save_manifest
from labkit.course.program.hand_in_file import unpacked


class ExtractionFolder:
    """A temporary folder that is deleted when this object is garbage-collected."""

    def __init__(self, archive: Path) -> None:
        self.archive = archive
        self.folder = Path(mkdtemp(prefix="labkit-hand-in-"))
        weakref.finalize(self, shutil.rmtree, self.folder, ignore_errors=True)


class CandidateNotebook(NamedTuple):
    """A possible notebook. If it came from an archive, `path` exists only while `storage` is referenced."""

    path: Path
    storage: ExtractionFolder | None = None


class InvalidArchive(NamedTuple):
    """A zip file that could not be unpacked."""

    reason: str


def extract_archives(paths: Iterable[Path]) -> Iterator[CandidateNotebook | InvalidArchive]:
    """Yield each file, replacing hand-in archives with their notebooks."""
    for path in paths:
        if path.suffix.lower() != ".zip" or not stat.S_ISREG(path.lstat().st_mode):
            yield CandidateNotebook(path)
            continue
        try:
            manifest, notebooks = unpacked(path)
        except ValueError as error:
            yield InvalidArchive(str(error))
            continue
        for name, data in notebooks.items():
            storage = ExtractionFolder(path)
            # The student chose both names, so limit their characters and their length.
            safe_name = re.sub(r"[^\w.-]", "_", f"{path.stem[:60]}-{name[-80:]}", flags=re.ASCII)
            copy = storage.folder / safe_name
            copy.write_bytes(data)
            save_manifest([manifest], copy)  # the versions and check results on the student's machine
            yield CandidateNotebook(copy, storage)
