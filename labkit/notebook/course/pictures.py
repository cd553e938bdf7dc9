"""Validate a picture from a notebook by its content, without decompressing it."""

from __future__ import annotations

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


class Picture(NamedTuple):
    """A well-formed PNG or JPEG file."""

    media_type: str
    data: bytes

    @property
    def url(self) -> str:
        """The picture as a data URL."""
        return f"data:{self.media_type};base64,{base64.b64encode(self.data).decode()}"


def decode_picture(encoded: str) -> Picture:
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
    return Picture("image/png" if is_png else "image/jpeg", data)


def _png_pixels(data: bytes) -> int:
    """Return the number of pixels, or 0 if a chunk is missing or has a wrong checksum."""
    offset = len(PNG_START)
    kinds: list[bytes] = []
    while kinds[-1:] != [b"IEND"]:
        length, kind = struct.unpack_from(">I4s", data, offset)
        end = offset + 8 + length
        (checksum,) = struct.unpack_from(">I", data, end)
        if checksum != zlib.crc32(data[offset + 4 : end]):
            return 0
        kinds.append(kind)
        offset = end + 4
    if kinds[0] != b"IHDR" or b"IDAT" not in kinds:
        return 0
    width, height = struct.unpack_from(">II", data, len(PNG_START) + 8)
    return int(width * height)


def _jpeg_pixels(data: bytes) -> int:
    """Return the number of pixels, or 0 if the frame header or the end marker is missing."""
    offset = 2
    while data.startswith(b"\xff", offset):
        marker, length = struct.unpack_from(">BH", data, offset + 1)
        if marker in JPEG_FRAMES:
            height, width = struct.unpack_from(">HH", data, offset + 5)
            return int(width * height) if JPEG_END in data[offset:] else 0
        is_padding = marker == 0xFF
        offset += 1 if is_padding else 2 + length
    return 0
