"""Read a history whose strings have one character per byte, as those of ``labkit serve`` do.

The checkers compare and measure such strings as they are, and reports show them as UTF-8 text:

>>> text = ByteString("caf\\xc3\\xa9")
>>> text, len(text)
('café', 5)
"""

import re

from labkit.consistency.formats.event_fields import Entry

BYTES_DECLARATION = {"strings": "bytes"}
"""The field that declares this in the history's first event."""


class ByteString(str):
    """A string of bytes, whose ``repr`` decodes them."""

    @property
    def decoded(self) -> str:
        """The text for a figure's label, without quotes."""
        return self.encode("latin-1", "replace").decode("utf-8", "backslashreplace")

    def __repr__(self) -> str:
        text = repr(self.encode("latin-1", "replace").decode("utf-8", "surrogateescape"))
        # Show an invalid byte as \xff rather than \udcff. An escaped backslash begins no escape.
        return re.sub(r"\\\\|\\udc", lambda escape: escape[0].replace("udc", "x"), text)

    def __add__(self, other: str) -> ByteString:
        return ByteString(f"{self}{other}")

    def __radd__(self, other: str) -> ByteString:
        return ByteString(f"{other}{self}")


def with_byte_strings(event: Entry) -> Entry:
    """Convert the key and the value of `event` in place, and return it."""
    for field in ("key", "value"):
        text = event.get(field)
        if type(text) is str and not text.isascii():
            event[field] = ByteString(text)
    return event
