"""Let coverage tools and debuggers find the files of a program that is loaded from source text.

Each part of a program has a *label*, such as ``log.py`` or ``cell 3``, which reports show. By default, the
label is also the file name of the part's code objects. Tools take that name for a path, unless it is in angle
brackets.
"""

import linecache
import os
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path

_folder: ContextVar[Path | None] = ContextVar("folder", default=None)
_labels: dict[str, str] = {}  # by file name


@contextmanager
def located_in(folder: Path) -> Iterator[None]:
    """Within the block, compile the files in `folder` under their paths, and all else under ``<label>``."""
    token = _folder.set(folder.absolute())
    try:
        yield
    finally:
        _folder.reset(token)


def file_name(label: str) -> str:
    """Return the file name under which to compile the part with this label."""
    if (folder := _folder.get()) is None:
        return label
    name = str(folder / label) if os.path.isfile(folder / label) else f"<{label}>"
    _labels[name] = label
    return name


def set_source(name: str, label: str, lines: list[str]) -> None:
    """Give tracebacks the label and the lines of code that another process compiled under `name`."""
    _labels[name] = label
    linecache.cache[name] = (len(lines), None, lines, name)  # without a time, no file is looked for


def label_of(name: str) -> str:
    """Return the text that a report shows for the file name of a code object."""
    return _labels.get(name, name)
