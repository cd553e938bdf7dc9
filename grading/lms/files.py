"""A common model for downloaded submission files, whether they are in a folder or in an archive."""

from __future__ import annotations

import unicodedata
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from pathlib import Path

IGNORED = ("__MACOSX", "__pycache__", "site-packages", "node_modules", "Thumbs.db", "desktop.ini")


@dataclass(frozen=True, slots=True)
class Content:
    """The result of examining a file, which may be a notebook, a Python program or neither."""

    notebook: Path | None = None
    """The path of a temporary copy, if the file is a readable notebook."""
    lab: str | None = None
    exercises: frozenset[str] = frozenset()
    """The notebook's exercise ids. Two files that share any are copies of the same notebook."""
    problem: str = ""
    """The reason why a possible notebook or archive cannot be used."""
    program: Path | None = None
    """The path of a temporary copy, if the file is a Python file that may be a project's program."""


@dataclass(frozen=True, slots=True)
class File:
    """One downloaded file. `parts` holds the components of its path.

    ``read(limit)`` returns its bytes, or raises ValueError if it is unusable or larger than `limit`.
    ``read(limit, True)`` truncates a larger file instead.
    """

    parts: tuple[str, ...]
    read: Callable[..., bytes]
    changed: datetime | None = None
    """When a file in a home directory was last written."""
    doubt: str = ""
    """A warning, set if `changed` may be the time of a copy rather than of the student's last save."""
    content: Content | None = None
    outer: File | None = None
    """The top-level archive that contains this file, or else the file itself. Set together with `content`."""

    @property
    def path(self) -> str:
        """The path inside the download."""
        return "/".join(self.parts)

    @property
    def is_notebook(self) -> bool:
        """True for a notebook, or for an unreadable file that may be one.

        If `content` is not set yet, only the file's suffix is checked.
        """
        if self.content:
            return bool(self.content.notebook or self.content.problem)
        return self.parts[-1].lower().endswith(".ipynb")


@dataclass
class Download:
    """The files in one folder or archive of submissions, with a summary of the skipped entries."""

    files: list[File] = field(default_factory=list)
    ignored: int = 0
    """The number of hidden or tool-generated files that were skipped."""
    problems: list[str] = field(default_factory=list)
    """A message for each top-level folder that has no files to read."""


def member(name: str, read: Callable[..., bytes]) -> File | None:
    """Return the File for an archive member, or None if it is ignored.

    If the member's path is absolute or contains "..", the File's `read` raises ValueError.
    """
    parts = split(name)
    if ".." in parts or name.startswith(("/", "\\")):
        return File(parts or ("_",), partial(refuse, "its path leads outside the archive"))
    return File(parts, read) if parts and not any(map(is_ignored, parts)) else None


def split(name: str) -> tuple[str, ...]:
    """Split an archive member's path into components, accepting both slashes and backslashes."""
    return tuple(part for part in normal(name).replace("\\", "/").split("/") if part not in ("", "."))


def is_ignored(name: str) -> bool:
    """Whether a file or folder is hidden, or was made by an operating system or a tool."""
    return name.startswith(".") or name in IGNORED


def refuse(reason: str, *_: object) -> bytes:
    """Raise ValueError. This serves as the `read` function of a file that cannot be used."""
    raise ValueError(reason)


def require_size(size: int, limit: int) -> None:
    """Raise ValueError if a file is too large."""
    if size > limit:
        raise ValueError(f"it has {size:,} bytes, and the limit is {limit:,}")


def normal(name: str) -> str:
    """Normalize a file name to NFC, because macOS decomposes accented letters."""
    return unicodedata.normalize("NFC", name)
