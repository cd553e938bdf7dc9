"""Find a student's program in a project lab.

The notebook, the command line and the grader all find the program with ``Project.code``. If the project asks
for a class ``Raft`` in ``raft.py``, the result is:

1. an error, if the file has a program and a cell has a different ``Raft`` (``is_in_both``);
2. otherwise the file, if the student has written any code in it (``is_started``);
3. otherwise the notebook's cells, if one has work on ``Raft``, not just experiments (``_has_project_work``);
4. otherwise the starter code, whose ``Raft`` is a stub.

The program is returned as cells, with the student's modules that it imports, and loads as in any other lab.
"""

import ast
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from labkit.course.files.cell_answers import is_stub
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import is_in_program, program_cells
from labkit.course.files.lab_contents import PROJECT_FILE, Lab
from labkit.course.program.projects.cell_imports import modules_of_cells
from labkit.course.program.projects.import_statements import imports_in
from labkit.course.program.projects.imports import find_modules
from labkit.course.program.projects.module_origin import ReadModule, is_standard
from labkit.course.program.projects.module_search import ImportedModules
from labkit.course.program.projects.project_code import ProjectCode
from labkit.course.program.projects.project_source import (
    file_syntax_error,
    normalized,
    syntax_error,
    without_main,
)
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import effects_of
from labkit.loading.analysis.exercise_markers import answers_within
from labkit.loading.analysis.statement_kinds import IMPORTS
from labkit.loading.analysis.statements import names_defined_by, parsed, rewritten, statements_in, uses
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.inspection.tracebacks import is_given
from labkit.nodes.text.phrases import NOT_WRITTEN
from labkit.support.errors import CourseError

MARK_AS_ANSWER = '_marked = [exercise("{milestone}")({cls}) for exercise in [_labkit.exercise]]'
"""A code template that applies ``@exercise`` to a class.

Static analysis recognizes answers by the name ``exercise``. The comprehension binds that name locally, so the
template cannot overwrite a student's variable of the same name.
"""


@dataclass(frozen=True, slots=True)
class Project:
    """The name of the student's file, the required node classes, the milestones and the starter code."""

    file: str
    classes: Sequence[str]
    milestones: Sequence[str]
    starter: str = ""

    def code(
        self, cells: Sequence[Cell], file_text: str = "", read: ReadModule = lambda _: None
    ) -> ProjectCode:
        """Select the program from a notebook's cells and the text of the student's file.

        `read` provides the student's modules that the program imports.
        """
        if self.is_in_both(cells, file_text):
            return ProjectCode(
                problem=f"your program is both in {self.file} and in the notebook, and the two differ. "
                f"Keep one: rename {self.file}, or delete class {' and '.join(self.classes)} from the "
                "notebook, save it and restart the kernel."
            )
        builder = ProjectBuilder(self.required, self.milestones, read)
        if self.is_started(file_text):
            return builder.from_file(file_text)
        if any(self._has_project_work(cell, read) for cell in filter(is_in_program, cells)):
            return builder.from_cells(self.required.without_stubs(cells, read))
        return builder.from_starter(self.starter)

    @property
    def required(self) -> RequiredClasses:
        """Recognizes the required classes in source code."""
        return RequiredClasses(self.classes, self.file)

    def is_started(self, source: str) -> bool:
        """Whether `source` contains anything other than imports, expressions, comments and starter code.

        An import that may provide a required class counts as a start.
        """
        imports_and_definitions = parsed(source).always_loaded
        if any(map(self.required.may_be_imported_by, imports_and_definitions)):
            return True
        if syntax_error(source):
            return True

        starter = {ast.dump(top_level.statement) for top_level in parsed(self.starter).statements}
        for top_level in parsed(source).statements:
            if isinstance(top_level.statement, (*IMPORTS, ast.Expr)):
                continue
            is_from_starter = ast.dump(top_level.statement) in starter
            if not is_from_starter and not self.required.is_stub(top_level.statement):
                return True
        return False

    def is_in_both(self, cells: Iterable[Cell], file_text: str) -> bool:
        """Whether the cells define a required class while the student's file contains a different program."""
        return self.is_started(file_text) and any(
            normalized(cell.source) != normalized(file_text) for cell in self.defining(cells)
        )

    def defining(self, cells: Iterable[Cell]) -> list[Cell]:
        """Return the cells with a ``class Raft`` that is more than a stub, or that a syntax error hides."""
        return [
            cell
            for cell in filter(is_in_program, cells)
            if self.required.implementations(cell)
            or (self.has_class_header(cell.source) and syntax_error(cell.source))
        ]

    def redefined(self, cells: Iterable[Cell]) -> list[str]:
        """Return the names of required classes that the cells define more than once, with different code."""
        versions: dict[str, set[str]] = {name: set() for name in self.classes}
        for definition in self.required.standalone_implementations(cells):  # not ``class Raft(Raft)``
            versions[definition.name].add(ast.dump(definition))
        return [name for name in self.classes if len(versions[name]) > 1]

    def has_class_header(self, source: str) -> bool:
        """Whether a line of `source` begins the definition of a required class."""
        return self.required.has_header_in(source)

    def _has_project_work(self, cell: Cell, read: ReadModule) -> bool:
        """Whether a cell contains project work, such as a required class or a method added to one."""
        if self.defining([cell]):
            return True
        is_exercise_cell = kind_of(cell.id) == "ex"
        if is_exercise_cell and self.is_started(cell.source):
            return True
        # Look for ``from server import Raft``, ``Raft = MyRaft``, ``Raft.on_timer = ...`` and the like.
        return any(
            self.required.are_worked_on_by(top_level, read) for top_level in parsed(cell.source).statements
        )

    def import_advice(self, module: str) -> str:
        """Say how the main file takes the required classes from the student's file `module`."""
        return self.required.import_advice(module)


def project_of(lab: Lab) -> Project | None:
    """Return the lab's project definition, or None if the lab is not a project."""
    path = lab.folder / PROJECT_FILE
    try:
        return Project(**json.loads(path.read_text(encoding="utf-8"))) if path.exists() else None
    except (ValueError, TypeError) as error:
        raise CourseError(f"{path} is damaged. Delete it, then {lab.remedy}.") from error


def program_bundle(lab: Lab, text: str, bases: tuple[tuple[str, Bundle], ...] = ()) -> Bundle:
    """Bundle the source `text` as if it were a student's file. Raises ProjectError if it cannot be run.

    `bases` has a (lab id, program) pair for each earlier lab that this lab builds on.
    If the lab has no ``project.json`` yet, the required classes are the direct subclasses of ``Node``.
    """
    classes = re.findall(r"(?m)^class (\w+)\(Node\)", text) or ["Node"]
    project = project_of(lab) or Project("program.py", classes, milestones=[f"{int(lab.id)}.1"])
    return project.code(cells=[], file_text=text).bundle(lab.given_source, bases)


# -- Building the program --------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class ProjectBuilder:
    """Builds the program of one project, from its main file or notebook cells.

    1. Find the student's modules that the code imports.
    2. Append a cell that marks the required classes, such as ``Raft``, as answers, as ``@exercise`` does.
    3. Look for a *problem* that keeps it from running: a size limit, a syntax error or a missing class.

    ``program_cells`` drops the cells that are not part of the program, such as checks. It turns each other
    ``Cell`` into a ``Section``: its source, with a name such as "exercise 25.1", "cell 3" or "raft.py".
    """

    required: RequiredClasses
    milestones: Sequence[str]  # the ids that ``check`` takes, such as "25.1"
    read: ReadModule

    def from_file(self, text: str) -> ProjectCode:
        """Build the program whose main file contains `text`."""
        main = Section(self.required.file, text)
        cells = [Cell(main.name, without_main(text))]
        imported = find_modules(imports_in(main.name, text), self.read, main)
        # Without modules, the main file is loaded like a cell, so it need not compile as a file.
        must_compile = [*imported.modules, main] if imported.modules else []
        return replace(self._build(cells, imported, must_compile), file_text=text)

    def from_cells(self, cells: Sequence[Cell]) -> ProjectCode:
        """Build the program in a notebook's cells."""
        # The search for modules starts from the answers, so mark those that are known already. ``_build``
        # marks them afresh, since ``from module import *`` may provide more.
        marked = [*cells, self._marking_cell(self._defined_classes(cells, modules=()))]
        imported, omissions = modules_of_cells(program_cells(marked), self.read)
        return replace(
            self._build(cells, imported, must_compile=imported.modules), omissions=tuple(omissions)
        )

    def from_starter(self, starter: str) -> ProjectCode:
        """Build the placeholder for a student who has not started."""
        cells = [Cell(self.required.file, starter)]
        return replace(self._build(cells, ImportedModules(), must_compile=()), unwritten=NOT_WRITTEN)

    def _build(
        self, cells: Sequence[Cell], imported: ImportedModules, must_compile: Sequence[Section]
    ) -> ProjectCode:
        modules = imported.modules
        if imported.over_limit:
            return ProjectCode(problem=imported.over_limit, modules=modules, import_errors=imported.errors)
        defined = self._defined_classes(cells, modules)
        return ProjectCode(
            cells=[*cells, self._marking_cell(defined)],
            problem=_first_syntax_error(must_compile) or self._class_problem(defined, cells, modules),
            modules=modules,
            import_errors=imported.errors,
        )

    def _defined_classes(self, cells: Sequence[Cell], modules: Sequence[Section]) -> list[str]:
        """Return the required class names that the cells bind in any way, even by an import or a stub."""
        defined = names_defined_by(statements_in(section.source for section in program_cells(cells)))
        if "*" in defined:  # ``from module import *`` may provide the classes
            defined |= names_defined_by(statements_in(module.source for module in modules))
        return [name for name in self.required.names if name in defined]

    def _marking_cell(self, classes: Sequence[str]) -> Cell:
        calls = [MARK_AS_ANSWER.format(milestone=self.milestones[0], cls=name) for name in classes]
        return Cell(id="", source="\n".join(["import labkit as _labkit", *calls]))

    def _class_problem(
        self, defined: Sequence[str], cells: Sequence[Cell], modules: Sequence[Section]
    ) -> str:
        """Explain why the program has no required class, or return "" if it has one."""
        is_written_in_a_cell = defined and any(
            self.required.implementations(cell) for cell in filter(is_in_program, cells)
        )
        if is_written_in_a_cell:
            return ""
        # An import or the starter code's stub is fine too, unless a syntax error hides the student's class.
        if error := self._syntax_error_in_answer(program_cells(cells)):
            return error
        return "" if defined else self._missing_class_message(cells, modules)

    def _syntax_error_in_answer(self, sections: Iterable[Section]) -> str:
        """Return the first syntax error in a section that should define a required class, or ""."""
        for section in sections:
            is_exercise_or_main_file = section.name.startswith(("exercise", self.required.file))
            is_answer = is_exercise_or_main_file or self.required.has_header_in(section.source)
            if is_answer and (error := syntax_error(section.source)):
                return f"{section.name}, {error}"
        return ""

    def _missing_class_message(self, cells: Sequence[Cell], modules: Sequence[Section]) -> str:
        place = self.required.file if cells[0].id == self.required.file else "the notebook"
        advice = "Give your node class that name."
        for module in modules:
            if self.required.has_header_in(module.source):
                advice = self.required.import_advice(module.name)
        return f"{place} does not define class {self.required.names[0]}. {advice}"


def _first_syntax_error(files: Iterable[Section]) -> str:
    for file in files:
        if error := file_syntax_error(file.source):
            return f"{file.name}, {error}"
    return ""


# -- Recognizing the required classes --------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class RequiredClasses:
    """The `names` of the classes that the checks run, and the name of the program's main `file`.

    A required class ``Raft`` is recognized in these forms::

        class Raft(Node):              # a stub, as handed out: its methods only raise NotImplementedError
        class Raft(Node):              # with any other body, a standalone implementation
        class Raft(Raft):              # an implementation that extends an earlier one
        from server import Raft        # an import from one of the student's modules
    """

    names: Sequence[str]
    file: str

    def is_stub(self, statement: ast.stmt) -> bool:
        if not (isinstance(statement, ast.ClassDef) and statement.name in self.names):
            return False
        # A class without methods may inherit a full implementation, so it is not a stub.
        return isinstance(statement.body[-1], ast.FunctionDef) and is_stub(statement)

    def implementations(self, cell: Cell) -> list[ast.ClassDef]:
        """Return a cell's definitions of required classes, except stubs."""
        classes = (use.statement for use in uses(cell.source) if isinstance(use.statement, ast.ClassDef))
        return [cls for cls in classes if cls.name in self.names and not self.is_stub(cls)]

    def standalone_implementations(self, cells: Iterable[Cell]) -> Iterator[ast.ClassDef]:
        """Yield non-stub definitions of required classes, except extensions like ``class Raft(Raft)``."""
        for cell in filter(is_in_program, cells):
            for definition in self.implementations(cell):
                if definition.name not in map(ast.unparse, definition.bases):
                    yield definition

    def _imported_classes(self, use: TopLevelStatement, read: ReadModule) -> set[str]:
        """Return the required classes that a statement imports from one of the student's modules."""
        module = _student_module(use.statement, self.file)
        if not module:
            return set()
        names = set(use.defined_names)
        if "*" in names:
            with suppress(ValueError):  # the error is reported with the program's other imports
                names |= names_defined_by(uses(read(module) or ""))
        return names.intersection(self.names)

    def are_worked_on_by(self, use: TopLevelStatement, read: ReadModule) -> bool:
        """Whether a statement answers an exercise, or imports, changes or assigns a required class."""
        has_written_answer = any(not is_stub(answer) for answer in answers_within(use))
        if has_written_answer:
            return True
        if self._imported_classes(use, read):
            return True
        if effects_of(use.statement).changed.intersection(self.names):
            return True
        is_alias = isinstance(getattr(use.statement, "value", None), ast.Name)  # ``Raft = MyRaft``
        return is_alias and not use.defined_names.isdisjoint(self.names)

    def without_stubs(self, cells: Sequence[Cell], read: ReadModule) -> list[Cell]:
        """Remove the stubs of implemented classes, so that no stub shadows the student's implementation."""
        written = {definition.name for definition in self.standalone_implementations(cells)}
        for cell in filter(is_in_program, cells):
            written.update(*(self._imported_classes(use, read) for use in uses(cell.source)))
        result = []
        for cell in cells:
            code = uses(cell.source) if is_in_program(cell) else ()
            stubs = [
                use.statement for use in code if use.defined_names & written and self.is_stub(use.statement)
            ]
            result.append(replace(cell, source=rewritten(cell.source, dict.fromkeys(stubs, "pass"))))
        return result

    def has_header_in(self, source: str) -> bool:
        """Whether a line of `source` begins the definition of a required class."""
        return bool(re.search(rf"(?m)^[ \t]*class\s+({'|'.join(self.names)})\b", source))

    def import_advice(self, module: str) -> str:
        """Say how the main file takes the required classes from the student's file `module`."""
        names = ", ".join(self.names)
        return (
            f"Import it with `from {module.removesuffix('.py')} import {names}`, and add "
            f"`__all__ = {json.dumps(list(self.names))}` so that a linter does not delete the import."
        )

    def may_be_imported_by(self, use: TopLevelStatement) -> bool:
        """Whether a statement imports a required class, or ``*``, from one of the student's modules."""
        return bool(_student_module(use.statement, self.file) and use.defined_names & {*self.names, "*"})


def _student_module(statement: ast.stmt, main: str) -> str:
    """Return "server" for ``from server import ...``, or "" for any other kind of statement.

    The lab's provided modules, the standard library and the `main` file itself also give "".
    """
    if not isinstance(statement, ast.ImportFrom):
        return ""
    module = statement.module or ""
    if is_given(module) or is_standard(module) or f"{module}.py" == main:
        return ""
    return module
