"""Turn a history file into text: decompress it, decode it, and enforce the size limits."""

from __future__ import annotations

import codecs
import gzip
import zlib
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path

from labkit.consistency.formats.event_fields import BadInput
from labkit.consistency.formats.recording import MAX_EVENTS

MAX_BYTES = 500_000_000
MAX_LINE_BYTES = 16_000_000
"""The maximum line length. A file that holds one array is exempt, since it is often a single line."""
CHUNK_BYTES = 1 << 20
LEADING_BYTES = b"\xef\xbb\xbf\xff\xfe\x00 \r\n"
"""What may precede the first character: byte order marks, white space, and the zero bytes of UTF-16."""
# The magic numbers that start files of other types, each with a description for the error message.
UNSUPPORTED = {
    b"PK\x03\x04": "a ZIP archive or a workbook; extract the history, or save the sheet as CSV",
    b"\xd0\xcf\x11\xe0": "an Excel workbook; save the sheet as CSV",
    b"BZh": "compressed with bzip2; decompress it first",
    b"\xfd7zXZ": "compressed with xz; decompress it first",
    b"\x28\xb5\x2f\xfd": "compressed with zstd; decompress it first",
    b"JEPSEN\x00": "Jepsen's binary store; use the history.edn next to it",
}
# UTF-32 comes first, because its little-endian byte order mark starts with that of UTF-16.
ENCODINGS = {
    codecs.BOM_UTF32_LE: "UTF-32",
    codecs.BOM_UTF32_BE: "UTF-32",
    codecs.BOM_UTF16_LE: "UTF-16",
    codecs.BOM_UTF16_BE: "UTF-16",
}


def read_text(path: Path) -> str:
    """Return the file's text, with LF line endings and without byte order marks."""
    raw = _read_bytes(path)
    _check_limits(_chunks(raw))  # before decompressing everything into memory

    text = _decoded(b"".join(_chunks(raw)) if _is_gzip(raw) else raw)
    if "\r" in text:
        text = text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace("\r", "\n")
    return text.removeprefix("\ufeff").replace("\n\ufeff", "\n")  # concatenated files may each have a mark


def _read_bytes(path: Path) -> bytes:
    chunks = []
    size = 0
    with path.open("rb") as file:
        _check_file_size(path.stat().st_size)
        while chunk := file.read(CHUNK_BYTES):
            size += len(chunk)
            _check_file_size(size)  # a pipe does not report its size in advance
            chunks.append(chunk)
    return b"".join(chunks)


def _is_gzip(raw: bytes) -> bool:
    return raw.startswith(b"\x1f\x8b")


def _chunks(raw: bytes) -> Iterator[bytes]:
    """Yield the file's content in pieces, decompressed if necessary."""
    stream = gzip.GzipFile(fileobj=BytesIO(raw)) if _is_gzip(raw) else BytesIO(raw)
    try:
        while chunk := stream.read(CHUNK_BYTES):
            yield chunk
    except (OSError, EOFError, zlib.error) as error:
        raise BadInput(f"the gzip data is damaged or incomplete ({error})") from None


def _check_file_size(size: int) -> None:
    if size > MAX_BYTES:
        raise BadInput(f"the file has more than {MAX_BYTES:,} bytes; check a shorter history")


def _check_limits(chunks: Iterator[bytes]) -> None:
    """Raise `BadInput` if the content is too large, has too many lines, or has a line that is too long."""
    size = 0
    line_count = 0
    line_start = 0
    is_array = False
    for chunk in chunks:
        if size == 0:
            is_array = chunk.lstrip(LEADING_BYTES).startswith(b"[")
        last_break = max(chunk.rfind(b"\n"), chunk.rfind(b"\r"))
        if last_break >= 0:
            line_start = size + last_break + 1
        size += len(chunk)
        line_count += chunk.count(b"\n") or chunk.count(b"\r")

        _check_file_size(size)
        if is_array:
            continue
        if line_count > MAX_EVENTS:
            raise BadInput(f"the file has more than {MAX_EVENTS:,} lines; check a shorter history")
        if size - line_start > MAX_LINE_BYTES:
            raise BadInput(f"line {line_count + 1}: longer than {MAX_LINE_BYTES} bytes; is this a history?")


def _decoded(raw: bytes) -> str:
    for magic, description in UNSUPPORTED.items():
        if raw.startswith(magic):
            raise BadInput(f"the file is {description}")

    encoding = next((name for mark, name in ENCODINGS.items() if raw.startswith(mark)), "UTF-8")
    try:
        text = raw.decode(encoding)
    except UnicodeDecodeError as error:
        line = raw.count(b"\n", 0, error.start) + 1
        raise BadInput(f"line {line}: not {encoding} text ({error.reason}); save the file as UTF-8") from None

    if "\0" in text:
        line = text.count("\n", 0, text.index("\0")) + 1
        raise BadInput(f"line {line}: a NUL byte; the file is binary, damaged or UTF-16. Save it as UTF-8")
    return text
