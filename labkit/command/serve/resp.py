"""RESP2, the protocol of Redis. Strings are decoded as Latin-1, so that each character is one byte."""

import re
from collections.abc import Iterator

REQUEST_BYTES_MAX = 1024 * 1024
WORDS_MAX = 1024
_EMPTY_LINE = re.compile(rb"\r?\n")
_HEADER = re.compile(rb"(\d{1,10})\r\n")
_PARTIAL_HEADER = re.compile(rb"(\d{1,10}\r?)?")


class Status(str):
    """A simple string, such as OK."""


class Error(str):
    """An error reply. Its first word is its code."""


Reply = str | int | None
OK = Status("OK")


class ProtocolError(Exception):
    """The input is not an array of bulk strings, or is too large."""


class Parser:
    """Splits one connection's bytes into requests."""

    def __init__(self) -> None:
        self._buffer = bytearray()  # it begins at the start of a request

    def feed(self, data: bytes) -> Iterator[list[str]]:
        """Yield the requests that `data` completes."""
        self._buffer += data
        while self._buffer:
            try:
                words = self._take_request()
            except EOFError:
                return
            if words:  # Redis ignores an empty array
                yield words

    def _take_request(self) -> list[str]:
        if empty_line := _EMPTY_LINE.match(self._buffer):  # redis-cli --pipe sends one
            del self._buffer[: empty_line.end()]
            return []
        if self._buffer == b"\r":
            raise EOFError
        count, position = self._header("*", 0)
        if count > WORDS_MAX:
            raise ProtocolError(f"a request has at most {WORDS_MAX:,} words")
        words = []
        for _ in range(count):
            size, start = self._header("$", position)
            position = start + size + 2
            if position > REQUEST_BYTES_MAX:
                raise ProtocolError(f"a request has at most {REQUEST_BYTES_MAX:,} bytes")
            if position > len(self._buffer):
                raise EOFError
            if not self._buffer.startswith(b"\r\n", start + size):
                raise ProtocolError("a string does not have its stated length")
            words.append(self._buffer[start : start + size].decode("latin-1"))
        del self._buffer[:position]
        return words

    def _header(self, marker: str, position: int) -> tuple[int, int]:
        """Read a line such as ``$5``. Return its number, and the position after it."""
        if position == len(self._buffer):
            raise EOFError
        if self._buffer[position] == ord(marker):
            if match := _HEADER.match(self._buffer, position + 1):
                return int(match[1]), match.end()
            if _PARTIAL_HEADER.fullmatch(self._buffer, position + 1):
                raise EOFError
        raise ProtocolError(f"expected '{marker}' and a length")


def encode(reply: Reply) -> bytes:
    match reply:
        case Status():
            text = f"+{reply}"
        case Error():
            text = f"-{' '.join(reply.split())}"
        case str():
            text = f"${len(reply)}\r\n{reply}"
        case None:
            text = "$-1"
        case _:
            text = f":{reply}"
    return f"{text}\r\n".encode("latin-1", "replace")
