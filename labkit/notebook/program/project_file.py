"""Find and read a student's Python files for a project lab, and embed them in the notebook for submission.

A student may write the program in a *main file* such as ``raft.py``, which imports *modules* such as
``log.py``. Only notebooks are handed in, so ``with_embedded`` appends a raw cell for each file::

    # Embedded by hand_in(): raft.py
    class Raft(Node): ...

``saved_code`` reads the program on the student's machine, and ``embedded_code`` from a notebook alone. Both
return a ``ProjectCode``: the program, or a message that it is unusable (`problem`) or not started
(`unwritten`). The *given* files, such as ``given.py``, come with the lab and are never embedded.
"""

from __future__ import annotations

import codecs
import json
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from importlib.util import decode_source
from itertools import islice
from pathlib import Path

from labkit.loading.bundle import Section
from labkit.loading.cell_text import lines_of
from labkit.nodes.handle import GIVEN, is_given
from labkit.notebook.course.cells import Cell
from labkit.notebook.course.folder import released_files
from labkit.notebook.course.lab_files import is_checks
from labkit.notebook.program.imports import PROGRAM_BYTES_MAX, is_standard
from labkit.notebook.program.project import Project, ProjectCode

FILE_BYTES_MAX = PROGRAM_BYTES_MAX
CANDIDATES_MAX = 100
"""The maximum number of files per folder to examine when searching for a misnamed program."""
MAIN_FILE_PREFIX = "# Embedded by hand_in(): "
"""The prefix of the raw cell that embeds the file. A raw cell never runs or overrides newer code."""
MODULE_PREFIX = "# Module embedded by hand_in(): "
"""The prefix of a raw cell that embeds one of the modules that the program imports."""


@dataclass(frozen=True)
class ModuleFiles:
    """The places where a student's modules may be: the notebook's `folder`, and copies that it embeds.

    `lab_folder` holds the files that the lab provides. `embedded` maps file names to source text.
    """

    folder: Path
    lab_folder: Path
    embedded: Mapping[str, str]
    prefers_embedded: bool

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
            return read_file(path)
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


def saved_code(project: Project, cells: Sequence[Cell], folder: Path, *elsewhere: Path) -> ProjectCode:
    """Return the project code from the student's file in `folder`, the `cells`, or an embedded file.

    If no code is found, search `folder` and the folders in `elsewhere` for a misnamed or misplaced file, and
    mention that file in the result's message. The first folder in `elsewhere` is the lab's.
    """
    path = folder / project.file
    try:
        text = read_file(path) if path.exists() or path.is_symlink() else ""
    except ValueError as error:
        return ProjectCode(problem=f"{error}.")
    uses_embedded = False
    if not (project.is_started(text) or project.defining(cells)):
        text = embedded_in(cells)
        uses_embedded = bool(text)

    lab_folder = elsewhere[0] if elsewhere else folder
    files = ModuleFiles(folder, lab_folder, embedded_modules(cells), prefers_embedded=uses_embedded)
    code = project.code(cells, text, files.read)
    if code.unwritten:
        return _explain_missing_program(project, code, path, (folder, *elsewhere))
    if uses_embedded and (file := next(files.differing(code.modules), None)):
        return ProjectCode(
            problem=f"{file} differs from the copy that an earlier hand-in embedded in the notebook, and "
            f"{project.file} is only embedded. To use your files, copy the notebook's last cell to "
            f"{project.file}. To use the embedded program, rename {file}."
        )
    return replace(code, problem=code.import_errors[0]) if code.import_errors else code


def _explain_missing_program(
    project: Project, starter: ProjectCode, main: Path, folders: Sequence[Path]
) -> ProjectCode:
    """Explain a missing program: its main file may lack the required class, or have another name or place."""
    candidate = next((path for folder in folders for path in programs_in(project, folder)), None)
    main_lacks_class = main.exists() and not project.is_named_in(read_file(main))
    no_class_message = f"{main.name} neither defines nor imports class {project.classes[0]}."
    if main_lacks_class and candidate and candidate.parent == main.parent and candidate.stem.isidentifier():
        return ProjectCode(
            problem=f"{no_class_message} {candidate.name} defines it. {project.import_advice(candidate.name)}"
        )
    if candidate:
        advice = f"If {candidate} is your program, save it as {main}."
        return replace(starter, unwritten=f"{starter.unwritten}. {advice}")
    has_modules = any(may_be_program(path.name) and path != main for path in main.parent.glob("[!.]*.py"))
    if main_lacks_class and has_modules:
        return replace(starter, unwritten=f"{starter.unwritten}. {no_class_message}")
    return starter


def saved_files(project: Project, folder: Path) -> list[Path]:
    """Return the paths of the program's main file in a lab's `folder`, and of the modules that it imports."""
    main = folder / project.file
    modules = saved_code(project, [], folder).modules if main.exists() else ()
    return [main, *(folder / module.name for module in modules)]


def embedded_code(project: Project, cells: Sequence[Cell]) -> ProjectCode:
    """Return the project code from a notebook's cells and embedded files, without reading any folder."""
    modules = embedded_modules(cells)
    return project.code(cells, embedded_in(cells), lambda name: modules.get(f"{name}.py"))


def programs_in(project: Project, folder: Path) -> Iterator[Path]:
    """Yield the Python files in `folder` that look like the student's program, regardless of their names."""
    python_files = folder.glob("[!.]*.[pP][yY]*")  # includes raft.PY and raft.py.txt, but no hidden files
    for path in sorted(islice(python_files, CANDIDATES_MAX)):
        with suppress(ValueError):
            text = read_file(path) if may_be_program(path.name) and not path.is_symlink() else ""
            if project.is_named_in(text) and project.is_started(text):
                yield path


def may_be_program(name: str) -> bool:
    """Whether this is the name of a Python file other than a lab's provided code and checks.

    >>> [may_be_program(name) for name in ("raft (1).py", "raft.py.txt", "given.py", "checks_b_log.py")]
    [True, True, False, False]
    """
    module = name.partition(".")[0]
    return name.lower().endswith((".py", ".py.txt")) and not (is_given(module) or is_checks(module))


def read_file(path: Path) -> str:
    """Read a student's source file. Raise ValueError, with an explanation, if the file is unusable."""
    try:
        if not path.is_file():
            raise ValueError(f"{path.name} is not a regular file")
        if path.stat().st_size > FILE_BYTES_MAX:
            raise ValueError(f"{path.name} is too large: the limit is {FILE_BYTES_MAX:,} bytes")
        return "\n".join(lines_of(_decoded(path.read_bytes())))
    except OSError as error:
        raise ValueError(f"{path.name} cannot be read: {error.strerror}") from error
    except UnicodeError as error:
        raise ValueError(f"{path.name} has an unknown text encoding; save it as UTF-8") from error


def _decoded(data: bytes) -> str:
    """Decode source code as Python does. Also accept UTF-16 and cp1252, which Windows editors may use."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return data.decode("utf-16")
    with suppress(SyntaxError, UnicodeError, LookupError):
        return decode_source(data)
    with suppress(UnicodeError):  # the file's encoding declaration (PEP 263) may be wrong
        return data.decode("utf-8-sig")
    return data.decode("cp1252")


def is_embedded(cell: Cell) -> bool:
    """Whether a cell holds an embedded file."""
    return cell.cell_type == "raw" and cell.source.startswith((MAIN_FILE_PREFIX, MODULE_PREFIX))


def embedded_in(cells: Iterable[Cell]) -> str:
    """The text of the main file that is embedded in a notebook, or ""."""
    texts = [text for _, text in _embedded(cells, MAIN_FILE_PREFIX)]
    return texts[-1] if texts else ""


def embedded_modules(cells: Iterable[Cell]) -> dict[str, str]:
    """Map the file name of each module that is embedded in a notebook to its text."""
    return dict(_embedded(cells, MODULE_PREFIX))


def _embedded(cells: Iterable[Cell], prefix: str) -> Iterator[tuple[str, str]]:
    for cell in cells:
        if is_embedded(cell) and cell.source.startswith(prefix):
            name, _, text = cell.source.removeprefix(prefix).partition("\n")
            yield name.strip(), text


def embedded_cell(project: Project, text: str) -> Cell:
    """Create a raw cell that embeds `text`, the content of a student's source file."""
    return Cell("embedded-file", f"{MAIN_FILE_PREFIX}{project.file}\n{text}", "raw")


def embedded_cells(project: Project, text: str, modules: Iterable[Section]) -> list[Cell]:
    """Create a raw cell for each module, followed by one for the main file's `text` unless it is empty."""
    cells = [
        Cell(f"embedded-module-{number}", f"{MODULE_PREFIX}{module.name}\n{module.source}", "raw")
        for number, module in enumerate(modules, 1)
    ]
    return [*cells, embedded_cell(project, text)] if text else cells


def with_embedded(project: Project, notebook: bytes, text: str, modules: Iterable[Section] = ()) -> bytes:
    """Return the notebook with the main file's `text` and `modules` in place of any embedded files."""
    content = json.loads(notebook)
    added = embedded_cells(project, text, modules)
    cells = [
        cell
        for cell in content["cells"]
        if not is_embedded(Cell("", "".join(cell["source"]), cell.get("cell_type")))
    ]
    if not added and cells == content["cells"]:
        return notebook

    has_ids = any("id" in cell for cell in cells)  # format 4.4 has no cell ids
    for cell in added:
        fields = {"cell_type": "raw", "metadata": {}, "source": cell.source.splitlines(keepends=True)}
        cells.append({"id": cell.id, **fields} if has_ids else fields)
    return json.dumps(content | {"cells": cells}, indent=1).encode()
