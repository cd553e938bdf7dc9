"""Turn the bytes of a user's file into text.

A legacy encoding such as Windows-1252 is refused. Its bytes do not say which one it is, and a wrong guess
silently turns Łukasz into £ukasz.
"""

import json
from pathlib import Path

NOT_UTF8 = "is not UTF-8 text"


class NotUnicode(ValueError):
    """A file cannot be decoded. The message names it, and says what to do."""


def decode(data: bytes | bytearray, name: str) -> str:
    """Decode the file `name` from UTF-8, UTF-16 or UTF-32, and drop its byte order mark."""
    try:
        return data.decode(json.detect_encoding(data))  # as ``json.loads`` does, by the first four bytes
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise NotUnicode(f"{name} {NOT_UTF8} (line {line}); save it as UTF-8") from None


def read_text(path: Path) -> str:
    """Read and decode a file, and convert its line endings to LF."""
    return decode(path.read_bytes(), path.name).replace("\r\n", "\n").replace("\r", "\n")
