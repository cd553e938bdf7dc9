"""The submission (hand-in) file: a ZIP archive of a manifest and one lab's notebooks. See docs/grading.md."""

import hashlib
import io
import json
import platform
import zipfile
import zlib
from collections.abc import Iterable, Mapping
from importlib import metadata
from pathlib import Path
from typing import Any, NamedTuple

from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX

MANIFEST = "hand-in.json"
FORMAT = "labkit-hand-in"
VERSION = 1
ZIP_SYSTEM_UNIX = 3
ZIP_REGULAR_FILE = 0o100644 << 16  # ZIP stores the Unix file mode in the upper 16 bits
ARCHIVE_BYTES_MAX = NOTEBOOK_BYTES_MAX
MEMBERS_MAX = 20
MANIFEST_BYTES_MAX = 100_000
DAMAGED_ARCHIVE_ERRORS = (zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError)

Results = Mapping[str, Mapping[str, str]]
"""Maps each exercise, part or milestone to the status of each of its public checks, by the check's name."""


class ArchivedFile(NamedTuple):
    """A file in the archive. `source` is its name in the student's folder."""

    name: str
    source: str
    data: bytes
    kind: str = "notebook"


def packed(lab: str, members: Iterable[ArchivedFile], results: Mapping[str, Results] | None = None) -> bytes:
    """Build the ZIP archive. `results` maps the names of the members that were checked to their results.

    It has no timestamps, so the same work with the same results and versions gives the same bytes.
    """
    ordered = sorted(members)
    files = [
        {
            "name": member.name,
            "kind": member.kind,
            "source": member.source,
            "sha256": hashlib.sha256(member.data).hexdigest(),
            "results": (results or {}).get(member.name, {}),
        }
        for member in ordered
    ]
    versions = {"python": platform.python_version(), "labkit": kit_version()}
    content = {"format": FORMAT, "version": VERSION, "lab": lab, **versions, "files": files}
    manifest = json.dumps(content, indent=1)
    entries = [(MANIFEST, manifest.encode())]
    entries += [(member.name, member.data) for member in ordered]

    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, data in entries:
            info = zipfile.ZipInfo(name)  # the timestamp defaults to 1980-01-01
            info.create_system = ZIP_SYSTEM_UNIX
            info.external_attr = ZIP_REGULAR_FILE
            archive.writestr(info, data, zipfile.ZIP_DEFLATED)
    return buffer.getvalue()


def kit_version() -> str:
    """Return the version of the installed labkit package."""
    try:
        return metadata.version("labkit")
    except metadata.PackageNotFoundError:
        return "not installed"


def is_manifest(data: bytes) -> bool:
    """Whether `data` is the manifest of a submission archive."""
    return bool(parsed_manifest(data))


def parsed_manifest(manifest: bytes) -> dict[str, Any]:
    """Return the content of an untrusted manifest, or {} if it is not one."""
    try:
        content = json.loads(manifest) if len(manifest) <= MANIFEST_BYTES_MAX else None
    except ValueError, RecursionError:
        return {}
    return content if isinstance(content, dict) and content.get("format") == FORMAT else {}


def notebooks_in(path: Path) -> dict[str, bytes]:
    """Return a hand-in file's notebooks by name. Raises ValueError if `path` is not a valid hand-in file."""
    _manifest, notebooks = unpacked(path)
    return notebooks


def unpacked(path: Path) -> tuple[bytes, dict[str, bytes]]:
    """Like ``notebooks_in``, but return (manifest, notebooks)."""
    if path.stat().st_size > ARCHIVE_BYTES_MAX:
        raise ValueError(f"{path.name} was not read: it has more than {ARCHIVE_BYTES_MAX:,} bytes")
    try:
        with zipfile.ZipFile(path) as archive:
            names = archive.namelist()
            manifest = _read(archive, MANIFEST) if len(names) <= MEMBERS_MAX and MANIFEST in names else b""
            if is_manifest(manifest):
                notebooks = (name for name in names if name.endswith(".ipynb"))
                return manifest, {name: _read(archive, name) for name in notebooks}
    except DAMAGED_ARCHIVE_ERRORS as error:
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
