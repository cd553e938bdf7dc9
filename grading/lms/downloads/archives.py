"""Unpack a student's zip, tar or compressed file in memory, within limits that guard against zip bombs.

Formats are recognized by a file's first bytes. Each member becomes a ``File``, with a function that reads it.
"""

import bz2
import gzip
import io
import lzma
import re
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import Any

from grading.lms.downloads.download import in_archive
from grading.lms.downloads.files import Download, File, member, refuse, require_size
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX

ARCHIVE_BYTES_MAX = 200_000_000
ARCHIVE_FILES_MAX = 5_000
ARCHIVE_DEPTH_MAX = 3
"""Limits on each archive inside a download. Nested archives count towards the outer archive's limits."""
START_BYTES = 1024
"""How much of a file is read to detect its format."""
METADATA_BYTES_MAX = 4 * START_BYTES
ZIP_MAGIC = (b"PK\3\4", b"PK\5\6")
TAR_MAGIC = b"ustar"
TAR_MAGIC_OFFSET = 257
DECOMPRESSORS: dict[bytes, Callable[..., Any]] = {
    b"\x1f\x8b": gzip.open,
    b"BZh": bz2.open,
    b"\xfd7zXZ": lzma.open,
}
UNSUPPORTED = {b"Rar!": "RAR", b"7z\xbc\xaf": "7-Zip", b"\x28\xb5\x2f\xfd": "Zstandard"}
"""The archive formats that cannot be unpacked, by their first bytes."""
ARCHIVE_SUFFIX = re.compile(r"(?i)(?:\.(?:zip|tar|tgz|gz|bz2|xz|zst|rar|7z))+$")
DAMAGE = (zipfile.BadZipFile, tarfile.TarError, zlib.error, lzma.LZMAError, EOFError, OSError, RuntimeError)
"""The exceptions that reading a damaged archive can raise."""


class ArchiveTooLarge(Exception):
    """Rejects the outermost archive as a whole. In contrast, a ValueError rejects only one member."""


class Unpacker:
    """Unpacks one archive and those nested in it, which all count towards the same limits.

    A file's `depth` is the number of archives around it.
    """

    def __init__(self) -> None:
        self._unpacked_bytes = 0
        self._member_count = 0

    def members(self, file: File, depth: int) -> list[File]:
        """Return an archive's members, with paths such as ``ada.zip/lab.ipynb``."""
        if depth >= ARCHIVE_DEPTH_MAX:
            raise ValueError(f"it is an archive inside {ARCHIVE_DEPTH_MAX} others")
        data = file.read(ARCHIVE_BYTES_MAX)
        self.count_read(data, depth)
        try:
            members = list(islice(self._archive_entries(data), ARCHIVE_FILES_MAX + 1))
        except DAMAGE as error:
            raise ValueError("it is a damaged archive") from error
        self._member_count += len(members)
        if self._member_count > ARCHIVE_FILES_MAX:
            raise ArchiveTooLarge(f"it is an archive of more than {ARCHIVE_FILES_MAX:,} files")
        return [
            replace(file, parts=file.parts + entry.parts, read=entry.read, stream=None)
            for entry in filter(None, members)
        ]

    def count_read(self, data: bytes, depth: int) -> None:
        """Count a file's contents towards the limit, if they came out of an archive."""
        if depth > 0:
            self._count_bytes(len(data))

    def _count_bytes(self, size: int) -> None:
        self._unpacked_bytes += size
        if self._unpacked_bytes > ARCHIVE_BYTES_MAX:
            raise ArchiveTooLarge(f"it is an archive that unpacks to more than {ARCHIVE_BYTES_MAX:,} bytes")

    def _archive_entries(self, data: bytes) -> Iterator[File | None]:
        """Yield an archive's members. None is a skipped entry, which still counts towards the limit."""
        if data.startswith(b"PK"):
            yield from in_archive(zipfile.ZipFile(io.BytesIO(data)), Download())
            return

        data = self._decompress(data)
        if _is_tar(data):
            yield from _tar_entries(data)
        else:  # a single compressed file, which has no name of its own
            yield File(parts=(), read=partial(_read_bytes, memoryview(data)))

    def _decompress(self, data: bytes) -> bytes:
        for magic, opener in DECOMPRESSORS.items():
            if data.startswith(magic):
                with opener(io.BytesIO(data)) as stream:
                    unpacked: bytes = stream.read(ARCHIVE_BYTES_MAX + 1)
                self._count_bytes(len(unpacked))
                return unpacked
        return data


def detached(file: File) -> File:
    """Return a copy of `file` that holds no reference to its archive, so that the memory can be freed.

    Small metadata files, such as timestamp.txt, stay readable, because later steps need them.
    """
    if file.is_notebook or not file.parts[-1].endswith((".txt", ".yml")):
        return replace(file, read=partial(refuse, "it has been examined"))
    try:
        data = memoryview(file.read(METADATA_BYTES_MAX))
        return replace(file, read=partial(_read_bytes, data))
    except ValueError as error:
        return replace(file, read=partial(refuse, f"{error} inside another archive"))


def is_archive(start: bytes) -> bool:
    """Return True if a file's first bytes are those of an archive that can be unpacked."""
    return start.startswith((*ZIP_MAGIC, *DECOMPRESSORS)) or _is_tar(start)


def is_json(start: bytes) -> bool:
    """Return True if the bytes look like the start of a JSON object, in UTF-8 or UTF-16."""
    # Skip byte order marks, the zero bytes of UTF-16, and whitespace.
    return start.lstrip(b"\xef\xbb\xbf\xff\xfe\0 \t\r\n").startswith(b"{")


def _is_tar(start: bytes) -> bool:
    return start.startswith(TAR_MAGIC, TAR_MAGIC_OFFSET) and not is_json(start[:START_BYTES])


def _tar_entries(data: bytes) -> Iterator[File | None]:
    with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
        for entry in archive:
            if entry.isreg() and not entry.issparse():
                view = memoryview(data)[entry.offset_data : entry.offset_data + entry.size]
                yield member(entry.name, partial(_read_bytes, view))
            elif entry.isdir():
                yield None
            else:
                yield member(entry.name, partial(refuse, "it is a link"))


def _read_bytes(data: memoryview, limit: int = NOTEBOOK_BYTES_MAX, truncate: bool = False) -> bytes:
    if not truncate:
        require_size(len(data), limit)
    return bytes(data[:limit])
