"""Read a student's Python files for a project, and explain why a file cannot be handed in.

For ``import log``, ``ModuleFiles.read("log")`` returns the text of ``log.py``. That file is next to the
notebook, or embedded in it.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from labkit.course.files.folder import released_files
from labkit.course.files.lab_files import is_checks
from labkit.course.program.projects.module_origin import is_standard
from labkit.course.program.projects.module_search import PROGRAM_BYTES_MAX
from labkit.loading.analysis.cell_text import lines_of
from labkit.loading.sections import Section
from labkit.nodes.inspection.tracebacks import GIVEN, is_given
from labkit.support.interpreter.decoding import NotUnicode, decode

FILE_BYTES_MAX = PROGRAM_BYTES_MAX


@dataclass(frozen=True)
class ModuleFiles:
    """The places where a student's modules may be: the notebook's `folder`, and copies that it embeds.

    `lab_folder` holds the files that the lab provides. `embedded` maps file names to source text.
    """

    folder: Path
    lab_folder: Path
    embedded: Mapping[str, str]
    prefers_embedded: bool
    """Whether an embedded copy is used even if the folder has that file, as it is in the grader."""
    read_source: Callable[[Path], str]

    def read(self, name: str) -> str | None:
        """Return the source of the student's module `name`, or None if the student has no such module.

        Raise ValueError if it cannot be handed in. The message completes "raft.py imports log, ...".
        """
        file = f"{name}.py"
        if is_given(name) and self._is_provided(file):
            return None
        if self._is_reserved(name):
            raise ValueError(
                "but that name is reserved for the lab's own files. A program can import the given code, but "
                "not the checks or support code. If the module is yours, rename it"
            )

        is_in_folder = file in os.listdir(self.folder)  # names are case-sensitive on every file system
        if not is_in_folder and file not in self.embedded:
            if not is_standard(name) and any((self.folder / name).glob("*.py")):
                raise ValueError(
                    "which is a folder. Packages are not supported: move its files next to the notebook"
                )
            return None
        if is_standard(name):
            raise ValueError(f"but your {file} has the name of a standard module. Rename your file")
        if file in self.embedded and (self.prefers_embedded or not is_in_folder):
            return self.embedded[file]
        return self._read_from_folder(file)

    def _is_reserved(self, name: str) -> bool:
        is_support = name == "support" or (self.lab_folder / "support" / f"{name}.py").exists()
        return is_given(name) or is_checks(name) or is_support

    def _read_from_folder(self, file: str) -> str:
        path = self.folder / file
        if path.is_symlink():
            raise ValueError(f"but {file} is a symbolic link. Put the file itself next to the notebook")
        try:
            return self.read_source(path)
        except ValueError as error:
            raise ValueError(f"but {error}") from None

    def differing(self, modules: Iterable[Section]) -> Iterator[str]:
        """Yield the name of each of `modules` that differs from the file of that name in the folder."""
        for module in modules:
            path = self.folder / module.name
            with suppress(ValueError):  # the file is missing or unusable
                if not path.is_symlink() and read_file(path).strip() != module.source.strip():
                    yield module.name

    def _is_provided(self, file: str) -> bool:
        """Whether `file` came with the lab. A student's course folder has a record of the released files."""
        released = released_files(self.lab_folder)
        has_record = GIVEN in released
        return file in released if has_record else (self.lab_folder / file).exists()


def read_file(path: Path) -> str:
    """Read a student's source file. Raise ValueError, with an explanation, if the file is unusable."""
    try:
        if not path.is_file():
            raise ValueError(f"{path.name} is not a regular file")
        if path.stat().st_size > FILE_BYTES_MAX:
            raise ValueError(f"{path.name} is too large: the limit is {FILE_BYTES_MAX:,} bytes")
        return "\n".join(lines_of(decode(path.read_bytes(), path.name)))
    except OSError as error:
        raise ValueError(f"{path.name} cannot be read: {error.strerror}") from error


def read_for_comparison(path: Path) -> str:
    """Like `read_file`, but with U+FFFD for the bytes that are not UTF-8.

    The result serves to recognize a program and to compare its versions. It must never be graded.
    """
    try:
        return read_file(path)
    except NotUnicode:
        return "\n".join(lines_of(path.read_bytes().decode(errors="replace")))


def encoding_problem(path: Path) -> str:
    """Return the message about a source file that is not UTF-8, or "" for any other file."""
    try:
        read_file(path)
    except ValueError as error:
        return str(error) if isinstance(error, NotUnicode) else ""
    return ""


def ascii_outline(source: str) -> str:
    """Return what a file has in common with its conversion to UTF-8.

    >>> ascii_outline("# Zoë’s log") == ascii_outline("# Zo\ufffd\ufffds log")
    True
    """
    return re.sub(r"[^\0-\x7f]+", "\ufffd", source)
