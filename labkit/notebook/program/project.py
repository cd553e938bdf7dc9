"""Find and prepare a student's program in a project lab.

In a *project*, the student writes one whole program, which is graded in stages, the *milestones*. It must
define the *required classes* that the checks run. The notebook, the command line and the grader all find it
with ``Project.code``. If the project asks for a class ``Raft`` in ``raft.py``, the result is:

1. an error, if the file has a program and a cell has a different ``Raft``;
2. otherwise the file, if the student has written code in it;
3. otherwise the notebook's cells, if the student has worked there;
4. otherwise the starter code, whose ``Raft`` is a *stub*: a class whose methods are not written yet.

The program is returned as cells, with the student's modules that it imports, and loads as in any other lab.
Below, ``uses(source)`` lists imports, definitions and assignments, each with the names that it defines.
"""

from __future__ import annotations

import ast
import builtins
import json
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from labkit.judging.evidence import Cause
from labkit.judging.explanation import headline
from labkit.judging.verdict import Check, Verdict
from labkit.loading.bundle import Bundle, Section
from labkit.loading.effects import effects_of
from labkit.loading.statements import (
    IMPORTS,
    Uses,
    answers_within,
    names_defined_by,
    parsed,
    rewritten,
    statements_in,
    uses,
)
from labkit.nodes.handle import is_given
from labkit.nodes.phrases import NOT_WRITTEN
from labkit.notebook.course.cells import Cell, is_in_program, is_stub, kind_of, program_cells
from labkit.notebook.course.lab import PROJECT_FILE as PROJECT_FILE
from labkit.notebook.course.lab import CourseError, Lab
from labkit.notebook.display.report import Report
from labkit.notebook.program.cell_imports import modules_of_cells
from labkit.notebook.program.imports import (
    ReadModule,
    find_modules,
    imports_in,
    is_standard,
)
from labkit.notebook.program.project_source import file_syntax_error, normalized, syntax_error, without_main
from labkit.notebook.program.project_source import in_dependency_order as in_dependency_order

MARK_AS_ANSWER = '_marked = [exercise("{milestone}")({cls}) for exercise in [_labkit.exercise]]'
"""A code template that applies ``@exercise`` to a class.

Static analysis recognizes answers by the name ``exercise``. The comprehension binds that name locally, so the
template cannot overwrite a student's variable of the same name.
"""


class ProjectError(CourseError):
    """A project's program cannot be run. A notebook shows the message without a traceback."""

    def _render_traceback_(self) -> list[str]:
        return [str(self)]


@dataclass(frozen=True, slots=True)
class ProjectCode:
    """A student's project code. `cells` is empty if its files are unusable or conflict with a cell."""

    cells: Sequence[Cell] = ()
    file_text: str = ""
    """The text of the student's file, or "" if the program is not in a file."""
    problem: str = ""
    """Why the program cannot be run, and what to do about it."""
    unwritten: str = ""
    """The message to show if the student has not started. In that case, `cells` holds the starter code."""
    modules: tuple[Section, ...] = ()
    """The student's other files that the program imports."""
    import_errors: tuple[str, ...] = ()
    """A message for each import of a module that cannot be handed in."""
    omissions: tuple[str, ...] = ()
    """The statements of cells that are left out but may change a module. A failing report names them."""

    def bundle(self, given: str, bases: tuple[tuple[str, Bundle], ...] = ()) -> Bundle:
        """Bundle the program with the lab's `given` code. Raises ProjectError if the program cannot run."""
        if self.problem:
            raise ProjectError(self.problem)
        return Bundle(given, tuple(program_cells(self.cells)), bases, self.modules)

    def ordered(self, given: Collection[str]) -> Sequence[Cell]:
        """Return the cells in dependency order. `given` holds the names that the lab provides.

        Students can run cells in any order, so a cell may depend on one below it. The generated cell that
        marks the answers stays last.
        """
        return [*in_dependency_order(self.cells[:-1], {*given, *vars(builtins)}), *self.cells[-1:]]

    def report(self, milestone: str) -> Report | None:
        """Return a report that explains why the program is missing or cannot run, or None if it can run."""
        # A report consists of the verdicts of checks, so make up a check that does nothing.
        check = Check(milestone, f"the program cannot be loaded: {headline(self.problem)}", lambda _: None)
        if self.problem:
            causes = {Cause.NOT_LOADED: self.problem}
            return Report(milestone, (Verdict(check, "failed", self.problem, causes=causes),))
        return Report(milestone, (Verdict(check, "unwritten", self.unwritten),)) if self.unwritten else None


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
        if self.is_started(file_text):
            return self._with_modules([Cell(self.file, without_main(file_text))], file_text, read)
        if any(self._has_project_work(cell, read) for cell in filter(is_in_program, cells)):
            return self._with_modules(self._without_stubs(cells, read), file_text="", read=read)
        return replace(self._with_marked_answers([Cell(self.file, self.starter)]), unwritten=NOT_WRITTEN)

    def is_started(self, source: str) -> bool:
        """Whether `source` contains anything other than imports, expressions, comments and starter code.

        An import that may provide a required class counts as a start.
        """
        for use in uses(source):
            if _student_module(use.statement, self.file) and use.defined_names & {*self.classes, "*"}:
                return True
        if syntax_error(source):
            return True

        starter = {ast.dump(use.statement) for use in parsed(self.starter).statements}
        for use in parsed(source).statements:
            if isinstance(use.statement, (*IMPORTS, ast.Expr)):
                continue
            if ast.dump(use.statement) not in starter and not self._is_stub(use.statement):
                return True
        return False

    def is_in_both(self, cells: Iterable[Cell], file_text: str) -> bool:
        """Whether the cells define a required class while the student's file contains a different program."""
        return self.is_started(file_text) and any(
            normalized(cell.source) != normalized(file_text) for cell in self.defining(cells)
        )

    def defining(self, cells: Iterable[Cell]) -> list[Cell]:
        """Return the cells that implement a required class, including cells with syntax errors."""
        return [
            cell
            for cell in filter(is_in_program, cells)
            if self._implementations(cell) or (self.is_named_in(cell.source) and syntax_error(cell.source))
        ]

    def redefined(self, cells: Iterable[Cell]) -> list[str]:
        """Return the names of required classes that the cells define more than once, with different code."""
        versions: dict[str, set[str]] = {name: set() for name in self.classes}
        for definition in self._standalone_implementations(cells):
            versions[definition.name].add(ast.dump(definition))
        return [name for name in self.classes if len(versions[name]) > 1]

    def is_named_in(self, source: str) -> bool:
        """Whether a line of `source` begins the definition of a required class."""
        return bool(re.search(rf"(?m)^[ \t]*class\s+({'|'.join(self.classes)})\b", source))

    def _is_stub(self, statement: ast.stmt) -> bool:
        if not (isinstance(statement, ast.ClassDef) and statement.name in self.classes):
            return False
        # A class without methods may inherit a full implementation, so it is not a stub.
        return isinstance(statement.body[-1], ast.FunctionDef) and is_stub(statement)

    def _imported_classes(self, use: Uses, read: ReadModule) -> set[str]:
        """Return the required classes that a statement imports from one of the student's modules."""
        module = _student_module(use.statement, self.file)
        if not module:
            return set()
        names = set(use.defined_names)
        if "*" in names:
            with suppress(ValueError):  # the error is reported with the program's other imports
                names |= names_defined_by(uses(read(module) or ""))
        return names.intersection(self.classes)

    def _implementations(self, cell: Cell) -> list[ast.ClassDef]:
        """Return a cell's definitions of required classes, except stubs."""
        classes = (use.statement for use in uses(cell.source) if isinstance(use.statement, ast.ClassDef))
        return [cls for cls in classes if cls.name in self.classes and not self._is_stub(cls)]

    def _standalone_implementations(self, cells: Iterable[Cell]) -> Iterator[ast.ClassDef]:
        """Yield non-stub definitions of required classes, except extensions like ``class Raft(Raft)``."""
        for cell in filter(is_in_program, cells):
            for definition in self._implementations(cell):
                if definition.name not in map(ast.unparse, definition.bases):
                    yield definition

    def _has_project_work(self, cell: Cell, read: ReadModule) -> bool:
        """Whether a cell contains project work, such as a required class or a method added to one."""
        if self.defining([cell]):
            return True
        is_exercise_cell = kind_of(cell.id) == "ex"
        if is_exercise_cell and self.is_started(cell.source):
            return True
        return any(self._is_project_work(use, read) for use in parsed(cell.source).statements)

    def _is_project_work(self, use: Uses, read: ReadModule) -> bool:
        """Whether a statement answers an exercise, or imports, changes or assigns a required class."""
        has_written_answer = any(not is_stub(answer) for answer in answers_within(use))
        if has_written_answer:
            return True
        if self._imported_classes(use, read):
            return True
        if effects_of(use.statement).changed.intersection(self.classes):
            return True
        is_alias = isinstance(getattr(use.statement, "value", None), ast.Name)  # ``Raft = MyRaft``
        return is_alias and not use.defined_names.isdisjoint(self.classes)

    def _without_stubs(self, cells: Sequence[Cell], read: ReadModule) -> list[Cell]:
        """Remove the stubs of implemented classes, so that no stub shadows the student's implementation."""
        written = {definition.name for definition in self._standalone_implementations(cells)}
        for cell in filter(is_in_program, cells):
            written.update(*(self._imported_classes(use, read) for use in uses(cell.source)))
        result = []
        for cell in cells:
            code = uses(cell.source) if is_in_program(cell) else ()
            stubs = [
                use.statement for use in code if use.defined_names & written and self._is_stub(use.statement)
            ]
            result.append(replace(cell, source=rewritten(cell.source, dict.fromkeys(stubs, "pass"))))
        return result

    def _with_modules(self, cells: Sequence[Cell], file_text: str, read: ReadModule) -> ProjectCode:
        """Return the program that consists of `cells` and the modules that they import.

        `file_text` is the text of the student's file, or "" if the program is in the notebook.
        """
        main = Section(self.file, file_text)
        if file_text:
            omissions: Sequence[str] = ()
            imported = find_modules(imports_in(self.file, file_text), read, main)
        else:
            imported, omissions = modules_of_cells(
                program_cells(self._with_marked_answers(cells).cells), read
            )

        if imported.over_limit:
            code = ProjectCode(problem=imported.over_limit)
        else:
            code = self._with_marked_answers(cells, imported.modules)
            whole_files = list(imported.modules)
            if file_text and imported.modules:  # without modules, the main file is loaded like a cell
                whole_files.append(main)
            if error := _first_syntax_error(whole_files):
                code = replace(code, problem=error)

        return replace(
            code,
            file_text=file_text,
            modules=imported.modules,
            import_errors=imported.errors,
            omissions=tuple(omissions),
        )

    def import_advice(self, module: str) -> str:
        """Say how the main file takes the required classes from the student's file `module`."""
        names = ", ".join(self.classes)
        return (
            f"Import it with `from {module.removesuffix('.py')} import {names}`, and add "
            f"`__all__ = {json.dumps(list(self.classes))}` so that a linter does not delete the import."
        )

    def _with_marked_answers(self, cells: Sequence[Cell], modules: Sequence[Section] = ()) -> ProjectCode:
        """Add a cell that marks the required classes as answers, as ``@exercise`` does in other labs."""
        sections = program_cells(cells)
        defined = names_defined_by(statements_in(section.source for section in sections))
        if "*" in defined:  # ``from module import *`` may provide the classes
            defined |= names_defined_by(statements_in(module.source for module in modules))
        decorator_calls = [
            MARK_AS_ANSWER.format(milestone=self.milestones[0], cls=name)
            for name in self.classes
            if name in defined
        ]
        marking_cell = Cell(id="", source="\n".join(["import labkit as _labkit", *decorator_calls]))
        code = ProjectCode([*cells, marking_cell])

        if decorator_calls and any(self._implementations(cell) for cell in cells if is_in_program(cell)):
            return code
        # No cell implements a required class. It may be imported, hidden by a syntax error, or missing.
        if error := self._syntax_error_in_answer(sections):
            return replace(code, problem=error)
        if not decorator_calls:
            return replace(code, problem=self._missing_class_message(cells, modules))
        return code

    def _syntax_error_in_answer(self, sections: Iterable[Section]) -> str:
        """Return the first syntax error in a section that should define a required class, or ""."""
        for section in sections:
            is_answer = section.name.startswith(("exercise", self.file)) or self.is_named_in(section.source)
            if is_answer and (error := syntax_error(section.source)):
                return f"{section.name}, {error}"
        return ""

    def _missing_class_message(self, cells: Sequence[Cell], modules: Sequence[Section]) -> str:
        place = self.file if cells[0].id == self.file else "the notebook"
        advice = "Give your node class that name."
        for module in modules:
            if self.is_named_in(module.source):
                advice = self.import_advice(module.name)
        return f"{place} does not define class {self.classes[0]}. {advice}"


def project_of(lab: Lab) -> Project | None:
    """Return the lab's project definition, or None if the lab is not a project."""
    path = lab.folder / PROJECT_FILE
    try:
        return Project(**json.loads(path.read_text(encoding="utf-8"))) if path.exists() else None
    except (ValueError, TypeError) as error:
        raise CourseError(f"{path} is damaged. Delete it, then {lab.remedy}.") from error


def program_bundle(lab: Lab, text: str, bases: tuple[tuple[str, Bundle], ...] = ()) -> Bundle:
    """Bundle the source `text` as if it were a student's file. Raises ProjectError if it cannot be run.

    If the lab has no ``project.json`` yet, the required classes are the direct subclasses of ``Node``.
    """
    classes = re.findall(r"(?m)^class (\w+)\(Node\)", text) or ["Node"]
    project = project_of(lab) or Project("program.py", classes, milestones=[f"{int(lab.id)}.1"])
    return project.code(cells=[], file_text=text).bundle(lab.given_source, bases)


def _student_module(statement: ast.stmt, main: str) -> str:
    """Return the module of ``from module import ...`` if it may be a student's, other than `main`, or ""."""
    if not isinstance(statement, ast.ImportFrom):
        return ""
    module = statement.module or ""
    if is_given(module) or is_standard(module) or f"{module}.py" == main:
        return ""
    return module


def _first_syntax_error(files: Iterable[Section]) -> str:
    for file in files:
        if error := file_syntax_error(file.source):
            return f"{file.name}, {error}"
    return ""
