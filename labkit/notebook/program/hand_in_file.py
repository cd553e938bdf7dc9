"""The submission (hand-in) file: a ZIP archive of a manifest and one lab's notebooks. See docs/grading.md."""

from __future__ import annotations

import hashlib
import io
import json
import zipfile
import zlib
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from labkit.notebook.course.cells import NOTEBOOK_BYTES_MAX

MANIFEST, FORMAT, VERSION = "hand-in.json", "labkit-hand-in", 1
ARCHIVE_BYTES_MAX = NOTEBOOK_BYTES_MAX
MEMBERS_MAX = 20
MANIFEST_BYTES_MAX = 100_000
DAMAGED = (zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError)


class Member(NamedTuple):
    """A file in the archive. `source` is its name in the student's folder."""

    name: str
    source: str
    data: bytes
    kind: str = "notebook"


def packed(lab: str, members: Iterable[Member]) -> bytes:
    """Build the ZIP archive. It contains no real timestamps or machine details, so it is reproducible."""
    ordered = sorted(members)
    files = [
        {"name": m.name, "kind": m.kind, "source": m.source, "sha256": hashlib.sha256(m.data).hexdigest()}
        for m in ordered
    ]
    manifest = json.dumps({"format": FORMAT, "version": VERSION, "lab": lab, "files": files}, indent=1)
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, data in [(MANIFEST, manifest.encode()), *((one.name, one.data) for one in ordered)]:
            info = zipfile.ZipInfo(name)  # the timestamp defaults to 1980-01-01
            info.create_system, info.external_attr = 3, 0o100644 << 16  # a regular Unix file
            archive.writestr(info, data, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()


def is_manifest(data: bytes) -> bool:
    """Whether `data` is the manifest of a submission archive."""
    try:
        content = json.loads(data) if len(data) <= MANIFEST_BYTES_MAX else None
    except (ValueError, RecursionError):
        return False
    return isinstance(content, dict) and content.get("format") == FORMAT


def notebooks_in(path: Path) -> dict[str, bytes]:
    """Return a hand-in file's notebooks by name. Raises ValueError if `path` is not a valid hand-in file."""
    if path.stat().st_size > ARCHIVE_BYTES_MAX:
        raise ValueError(f"{path.name} was not read: it has more than {ARCHIVE_BYTES_MAX:,} bytes")
    try:
        with zipfile.ZipFile(path) as archive:
            names = archive.namelist()
            if len(names) <= MEMBERS_MAX and MANIFEST in names and is_manifest(_read(archive, MANIFEST)):
                notebooks = (name for name in names if name.endswith(".ipynb"))
                return {name: _read(archive, name) for name in notebooks}
    except DAMAGED as error:
        raise ValueError(f"{path.name} was not read: it is damaged, or not a zip archive") from error
    raise ValueError(
        f"{path.name} was not read: it was not created by hand_in(). "
        "Unzip it first, or import it with labkit-grader collect"
    )


def _read(archive: zipfile.ZipFile, name: str) -> bytes:
    """Read a file from the archive, truncated to one byte more than the notebook size limit.

    The extra byte lets ``read_notebook`` detect and reject a file that is too large.
    """
    with archive.open(name) as file:
        return file.read(NOTEBOOK_BYTES_MAX + 1)
