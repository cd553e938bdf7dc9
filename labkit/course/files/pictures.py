"""Validate a picture from a notebook by its content, without decompressing it.

``document`` uses this on the pictures in a student's written work, before they are shown to the staff.
"""

import base64
import struct
import zlib
from typing import NamedTuple

PICTURE_BYTES_MAX = 2_000_000
PIXELS_MAX = 25_000_000
PNG_START = b"\x89PNG\r\n\x1a\n"
JPEG_START = b"\xff\xd8\xff"
JPEG_END = b"\xff\xd9"
JPEG_FRAMES = (0xC0, 0xC1, 0xC2)
"""The markers of the frame headers that browsers support: baseline, extended and progressive."""
DAMAGED = "its data is damaged"
WRONG_FORMAT = "it is neither a PNG nor a JPEG"

_PNG_CHUNK_HEADER = struct.Struct(">I4s")  # the length of the content, and the chunk's kind
_PNG_CHECKSUM = struct.Struct(">I")
_PNG_DIMENSIONS = struct.Struct(">II")  # width and height, at the start of the first chunk
_JPEG_MARKER_BYTES = 2
_JPEG_SEGMENT_HEADER = struct.Struct(">xBH")  # 0xFF (skipped), the marker, and the length after the marker
_JPEG_DIMENSIONS = struct.Struct(">xHH")  # a frame's precision (skipped), height and width


class ImageFile(NamedTuple):
    """A well-formed PNG or JPEG file."""

    media_type: str
    data: bytes

    @property
    def url(self) -> str:
        """The picture as a data URL."""
        return f"data:{self.media_type};base64,{base64.b64encode(self.data).decode()}"


def decode_picture(encoded: str) -> ImageFile:
    """Decode a picture from Base64. Raises ValueError, with the reason, if it cannot be shown."""
    try:
        data = base64.b64decode(encoded + "==")  # browsers do not require the padding
    except ValueError:
        raise ValueError(WRONG_FORMAT) from None
    if not data.startswith((PNG_START, JPEG_START)):
        raise ValueError(WRONG_FORMAT)
    if len(data) > PICTURE_BYTES_MAX:
        raise ValueError(f"it has {len(data):,} bytes, and the limit is {PICTURE_BYTES_MAX:,}")

    is_png = data.startswith(PNG_START)
    try:
        pixels = _png_pixels(data) if is_png else _jpeg_pixels(data)
    except struct.error:  # the file is truncated
        raise ValueError(DAMAGED) from None
    if not pixels:
        raise ValueError(DAMAGED)
    if pixels > PIXELS_MAX:
        raise ValueError(f"it has {pixels:,} pixels, and the limit is {PIXELS_MAX:,}")
    return ImageFile("image/png" if is_png else "image/jpeg", data)


def _png_pixels(data: bytes) -> int:
    """Return the number of pixels, or 0 if a chunk is missing or has a wrong checksum."""
    offset = len(PNG_START)
    kinds: list[bytes] = []
    while not kinds or kinds[-1] != b"IEND":
        length, kind = _PNG_CHUNK_HEADER.unpack_from(data, offset)
        start = offset + _PNG_CHUNK_HEADER.size
        end = start + length
        (checksum,) = _PNG_CHECKSUM.unpack_from(data, end)
        if checksum != zlib.crc32(kind + data[start:end]):
            return 0
        kinds.append(kind)
        offset = end + _PNG_CHECKSUM.size

    if kinds[0] != b"IHDR" or b"IDAT" not in kinds:
        return 0
    width, height = _PNG_DIMENSIONS.unpack_from(data, len(PNG_START) + _PNG_CHUNK_HEADER.size)
    return int(width * height)


def _jpeg_pixels(data: bytes) -> int:
    """Return the number of pixels, or 0 if the frame header or the end marker is missing."""
    offset = _JPEG_MARKER_BYTES  # skip the start marker
    while data.startswith(b"\xff", offset):
        marker, length = _JPEG_SEGMENT_HEADER.unpack_from(data, offset)
        if marker in JPEG_FRAMES:
            height, width = _JPEG_DIMENSIONS.unpack_from(data, offset + _JPEG_SEGMENT_HEADER.size)
            return int(width * height) if JPEG_END in data[offset:] else 0
        is_padding = marker == 0xFF
        offset += 1 if is_padding else _JPEG_MARKER_BYTES + length
    return 0
