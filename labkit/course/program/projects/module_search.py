"""Follow a program's imports from file to file, and collect the student's modules. Nothing is run.

An import inside a function waits until some code uses that function. A new module may use further
functions, so the search goes in rounds::

    raft.py:  import log                      # round 1 finds log.py
              def helper(): import codec      # round 2 finds codec.py, since log.py uses helper
              def plot(): import charts       # never followed
    log.py:   from raft import helper
"""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.course.program.projects.import_statements import Import, imports_in
from labkit.course.program.projects.module_origin import ReadModule, student_source
from labkit.course.program.projects.unused_functions import used_functions
from labkit.loading.sections import Section

PROGRAM_BYTES_MAX = 200_000
"""The limit on the total size of a program's files."""
MODULES_MAX = 20
"""The maximum number of modules in a program, not counting its main file."""


class ImportedModules(NamedTuple):
    """A program's modules, and a message for each import that cannot work in the grader."""

    modules: tuple[Section, ...] = ()
    errors: tuple[str, ...] = ()
    over_limit: str = ""
    """The limit that the program exceeds, if any. The search stops at the module that exceeds it."""


def follow_imports(
    imports: Sequence[Import], read: ReadModule, main: Section | None, cells: Sequence[Section]
) -> tuple[ImportedModules, list[Import]]:
    """Follow the imports in the code that the program uses. Also return the imports in its other code."""
    search = _ModuleSearch(imports, read, main)
    while not search.over_limit:
        reachable = search.take_reachable(cells)
        if not reachable:
            break
        for import_ in reachable:
            search.follow(import_)
    return search.result(), search.waiting


class _ModuleSearch:
    """The files that have been found so far, and the imports that are `waiting` to be followed."""

    def __init__(self, imports: Sequence[Import], read: ReadModule, main: Section | None) -> None:
        self.waiting = list(imports)
        self.over_limit = ""
        self._read = read
        self._main_name = main.name if main else None
        self._files = {main.name: main.source} if main else {}
        self._errors: dict[str, str] = {}  # the first error for each module name

    def take_reachable(self, cells: Sequence[Section]) -> list[Import]:
        """Remove and return the waiting imports that are in a cell, or in code that the program uses."""
        sources = self._files | {cell.name: cell.source for cell in cells}
        used = used_functions(sources)
        reachable = [import_ for import_ in self.waiting if import_.runs_in(used)]
        self.waiting = [import_ for import_ in self.waiting if not import_.runs_in(used)]
        return reachable

    def follow(self, import_: Import) -> None:
        """Add an imported module if it is the student's, and queue its imports."""
        file = f"{import_.name}.py"
        # ``import_module("log")`` fails in the grader, so it is reported even if log.py is already known.
        if self.over_limit or (file in self._files and not import_.is_call):
            return
        try:
            source = student_source(import_, self._read)
        except ValueError as error:
            place = f"{import_.section}, line {import_.line},"
            self._errors.setdefault(import_.name, f"{place} imports {import_.name}, {error}.")
            return
        if source is None:
            return

        self._files[file] = source
        self.over_limit = _exceeded_limit(self._files, len(self._module_files()))
        if not self.over_limit:
            self.waiting += imports_in(file, source)

    def result(self) -> ImportedModules:
        modules = tuple(Section(file, self._files[file]) for file in self._module_files())
        return ImportedModules(modules, tuple(self._errors.values()), self.over_limit)

    def _module_files(self) -> list[str]:
        return sorted(file for file in self._files if file != self._main_name)


def _exceeded_limit(files: dict[str, str], modules: int) -> str:
    if modules > MODULES_MAX:
        return (
            f"your program imports more than {MODULES_MAX} of your modules, which is the limit. Merge some."
        )
    if sum(len(source.encode(errors="replace")) for source in files.values()) > PROGRAM_BYTES_MAX:
        return f"{', '.join(files)} are too large: the limit is {PROGRAM_BYTES_MAX:,} bytes in total."
    return ""
