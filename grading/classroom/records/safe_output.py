"""Write output files safely: never half-written, and with no text that a spreadsheet would execute."""

import csv
import os
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any
from zipfile import BadZipFile

from labkit.support.errors import CourseError
from labkit.support.interpreter.atomic_file import open_atomic

FORMULA = ("=", "+", "-", "@", "\t", "\r")
"""The first characters that make a spreadsheet run a cell as a formula."""


@contextmanager
def replacing(path: Path) -> Iterator[IO[str]]:
    """Open a text file for atomic replacement. An interrupted write leaves the previous version intact."""
    try:
        with open_atomic(path, "w", encoding="utf-8", errors="backslashreplace", newline="") as file:
            yield file
    except OSError as error:
        raise CourseError(f"{path} cannot be written: {error.strerror}") from error


@contextmanager
def private_output() -> Iterator[None]:
    """Deny other users access to new files. The group keeps what the umask allows, so staff can share."""
    previous = os.umask(0o077)
    os.umask(previous | 0o007)
    try:
        yield
    finally:
        os.umask(previous)


def require_replaceable(path: Path, is_earlier_output: Callable[[Path], bool]) -> None:
    """Raise CourseError if writing to `path` would destroy a file that the same command did not write."""
    if not path.is_file() or not path.stat().st_size:
        return
    with suppress(ValueError, BadZipFile, csv.Error):
        if is_earlier_output(path):
            return
    raise CourseError(
        f"{path} already exists, and does not look like this command's output. Move it, or use another name."
    )


def has_headings(path: Path, headings: Sequence[str]) -> bool:
    """Whether the file is a CSV table whose first columns have these headings."""
    with path.open(encoding="utf-8-sig", errors="replace", newline="") as file:
        line = file.readline()
    # A spreadsheet may have saved the table with another separator.
    headers = (next(csv.reader([line], delimiter=separator)) for separator in ",;\t")
    return any(header[: len(headings)] == list(headings) for header in headers)


def as_text(value: Any) -> Any:
    """Escape a CSV value against formula injection, whichever separator the spreadsheet splits on.

    >>> as_text("=1+1"), as_text("x;=1+1;y"), as_text("a-b")
    ("'=1+1", "x;'=1+1;y", 'a-b')
    """
    if not isinstance(value, str):
        return value
    value = re.sub(r"""([;\t\r\n][ "]*)(?=[=+@-])""", r"\1'", value)
    return f"'{value}" if value.lstrip(' "').startswith(FORMULA) else value
