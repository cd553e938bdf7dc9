"""The ``@exercise`` decorator, and the record of the cells that the kernel has executed.

``@exercise("9.1", into=Raft)`` adds a function as a method to a class that the lab provides; without
``into``, the function is not added to any class. If an exercise leaves the design to the learner,
``@exercise`` decorates a whole node class.

A check collects the source of the executed cells in a *bundle*, and loads the bundle into a fresh namespace.
The decorator therefore patches the notebook's class first, and later the bundle's copy of that class.
"""

from __future__ import annotations
import __future__

import ast
import dis
import inspect
import re
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import groupby, pairwise
from pathlib import Path
from typing import Any, TypeVar

from labkit.loading.annotations import with_safe_annotations
from labkit.loading.bundle import Bundle, Section, loading
from labkit.mistakes.lint import advice_on
from labkit.nodes import stops
from labkit.nodes.loading_guard import refuse_while_loading
from labkit.nodes.node import Node, why_it_never_runs
from labkit.notebook.course.cells import OWN, Cell, answered_in, kind_of, program_cells, read_notebook
from labkit.notebook.course.lab import CourseError, Lab, is_strict, lab_of
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import GivenFinder, cell_id, notebook_file, notebook_shell
from labkit.notebook.program import answers
from labkit.notebook.program.not_run import NOT_RUN_ADVICE, not_run
from labkit.notebook.program.pending import Pending, replace_output
from labkit.notebook.program.project import Code, Project, in_dependency_order, project_of
from labkit.notebook.program.project_file import is_embedded, saved_code
from labkit.notebook.program.warnings import Ran, program_warnings

F = TypeVar("F", bound=Callable[..., Any])


def exercise(id: str, into: type | None = None) -> Callable[[F], F]:
    """Decorator that marks a function or a node class as the answer to exercise `id`.

    With `into`, the function becomes a method of that class.
    """
    if not (isinstance(id, str) and re.fullmatch(r"\d{1,2}\.\d{1,2}", id)):
        raise ValueError(f'@exercise got {id!r}; pass the exercise number as a string, such as "1.3"')
    if into is not None and not isinstance(into, type):
        raise TypeError(f"Exercise {id}: into={into!r} is not a class; restore the original @exercise line")

    def decorate(function: F) -> F:
        is_class = into is None and isinstance(function, type) and issubclass(function, Node)
        if not is_class:
            _require_usable_function(id, function, into)
        _refuse_async_handler(function)

        if into is not None:
            setattr(into, function.__name__, function)
            if issubclass(into, Node):
                into.__init_subclass__()

        loaded = loading()
        if loaded is not None:  # a bundle is being loaded; otherwise, the cell is running in the notebook
            others = loaded.exercises.get(id, "").split()
            loaded.exercises[id] = " ".join(dict.fromkeys([*others, function.__name__]))
        elif is_class:
            _warn_of_nondeterminism(id, vars(function).values())
        elif into is not None and issubclass(into, Node):
            _warn_of_nondeterminism(id, [function])
        return function

    return decorate


def _require_usable_function(exercise_id: str, function: object, into: type | None) -> None:
    if not inspect.isfunction(function):
        wanted = "a function" if into else "a function or a subclass of Node"
        raise TypeError(f"Exercise {exercise_id}: @exercise must decorate {wanted}, not {function!r}")
    if _uses_bare_super(function):
        raise TypeError(
            f"Exercise {exercise_id}: super() does not work in a method that is defined outside its class; "
            f"write {_base(into)}.{function.__name__}(self, ...) instead."
        )


def _warn_of_nondeterminism(exercise_id: str, members: Iterable[object]) -> None:
    for method in filter(inspect.isfunction, members):
        for finding in advice_on(method):
            print(f"Exercise {exercise_id}: {finding} Otherwise runs are not reproducible.")


def _refuse_async_handler(function: Callable[..., Any]) -> None:
    if not function.__name__.startswith("on_"):
        return
    if problem := why_it_never_runs(function):
        reason, advice = problem
        raise TypeError(f"{function.__name__} {reason}, but a handler must be an ordinary method. {advice}")


def unwritten(id: str) -> Any:
    """Return a placeholder for the method that exercise `id` asks for. It raises NotImplementedError."""

    def stub(*_: Any, **__: Any) -> Any:
        raise NotImplementedError(f"Exercise {id}: not written yet")

    vars(stub)["is_unwritten"] = True
    return stub


def show_source(*things: Any) -> Any:
    """Show the source code of classes or functions, with syntax highlighting in a notebook."""
    source = "\n\n".join(_listing(owner, group) for owner, group in groupby(things, _owner))
    if "IPython" not in sys.modules:
        print(source)
        return None
    from labkit.figures.listing import Listing

    return Listing(source, language="python")


def _owner(thing: Any) -> str:
    """Return the name of the class that defines a method, or "" if `thing` is not a method."""
    owner = getattr(getattr(thing, "fget", thing), "__qualname__", "").rpartition(".")[0]
    return "" if owner.endswith("<locals>") else owner


def _listing(owner: str, things: Iterable[Any]) -> str:
    """Join the source of `things`. Methods get a ``class`` header, to show which class they belong to."""
    sources = [inspect.getsource(getattr(thing, "fget", thing)) for thing in things]
    if owner:
        return f"class {owner}:  # excerpt\n" + "\n".join(sources)
    # ``__display__`` only tells reports how to show a node. It is not part of the protocol.
    display_method = r"\n    def __display__\(.*\n(?: {8}.*\n)+"
    return "\n\n".join(re.sub(display_method, "", source) for source in sources)


def _uses_bare_super(function: Any) -> bool:
    """Whether `function` calls ``super()`` without arguments, which only works inside a class body."""
    if "super" not in function.__code__.co_names:
        return False  # avoid disassembly, since this runs for every answer on every check
    steps = [step for step in dis.get_instructions(function) if step.opname not in ("PRECALL", "PUSH_NULL")]
    bare = any(
        load.argval == "super" and (call.opname, call.arg) == ("CALL", 0) for load, call in pairwise(steps)
    )
    return bare and "__class__" not in function.__code__.co_freevars


def _base(into: type | None) -> str:
    return into.__bases__[0].__name__ if into else "TheClass"


class Recorder:
    """Records the latest execution of each cell in this kernel."""

    def __init__(self) -> None:
        self._cells: dict[str, Ran] = {}
        self._released: dict[str, str] = {}

    def note(self, source: str, id: str | None, *, is_in_notebook: bool = True) -> str:
        """Record a cell's latest execution, and return the cell's id in the original notebook.

        `id` comes from the front end, which may have replaced the original id (such as ``ex-01-3``). The cell
        is then identified by its source. If the source is not recognized either, return `id` unchanged (""
        for None). A cell that ``use_answers`` loaded is not in the notebook, so it is never compared with it.
        """
        original_id = id or ""
        if kind_of(original_id) == OWN:
            original_id = self._released_id(source) or _answer_id(source) or original_id
        key = id or original_id or f"executed {source}"
        self._cells.pop(key, None)
        self._cells[key] = Ran(Cell(original_id, source), time.time() if id and is_in_notebook else None)
        return original_id

    def sections(self) -> tuple[Section, ...]:
        """Return the executed cells that belong to the learner's program, as bundle sections."""
        return tuple(program_cells(self.cells()))

    def cells(self) -> list[Cell]:
        """Return the cells in execution order, except that the lab's setup and provided code come first."""
        ran = [ran.cell for ran in self._cells.values()]
        return sorted(ran, key=lambda cell: kind_of(cell.id) not in ("setup", "given"))

    def executed(self) -> list[Ran]:
        """Return all executed cells, ordered by their most recent execution."""
        return list(self._cells.values())

    def program_warnings(self, classes: Iterable[str] = ()) -> tuple[str, ...]:
        """Return a warning for each difference between the saved notebook and the executed cells."""
        shell = notebook_shell()
        return tuple(program_warnings(self._cells.values(), notebook_file(shell) if shell else None, classes))

    def _released_id(self, source: str) -> str | None:
        """Find the original id of the cell with this source. Search the working directory's notebooks."""
        if not self._released:
            for path in Path.cwd().glob("*.ipynb"):
                self._released |= _released_cells(path)
        return self._released.get(source.strip())


def _answer_id(source: str) -> str:
    """If `source` answers an exercise, return that exercise's cell id, such as ``ex-01-3``, or else ""."""
    answered = answered_in(source)
    if not answered:
        return ""
    lab, _, number = answered[0].partition(".")
    return f"ex-{int(lab):02d}-{number}" if lab else ""


def _released_cells(path: Path) -> dict[str, str]:
    try:
        return {cell.source.strip(): cell.id for cell in read_notebook(path) if kind_of(cell.id) != "own"}
    except (OSError, ValueError):
        return {}


recorder = Recorder()


@dataclass(frozen=True, slots=True)
class CurrentProgram:
    """The learner's program for `lab` in this kernel. `project` and `code` are None in a guided lab."""

    lab: Lab
    project: Project | None
    code: Code | None

    def cannot_run(self, milestone: str) -> Report | None:
        """Return a report that explains why a project's program is missing or unusable, if it is."""
        return self.code.report(milestone) if self.code else None

    def bundle(self) -> Bundle:
        """Bundle the program with the lab's given code, and with the earlier labs that it builds on."""
        refuse_while_loading()
        sections = recorder.sections()
        given = self.lab.given_source
        if not sections and notebook_shell() is None:
            raise CourseError(
                "check() only works inside a lab notebook; from a terminal, run: labkit check NOTEBOOK"
            )
        bases = answers.bases(given, self.lab.root)
        return self.code.bundle(given, bases) if self.code else Bundle(given, sections, bases)

    def warnings(self) -> tuple[str, ...]:
        """Return a warning for each difference between the saved notebook and the executed cells."""
        if self.code and self.code.file_text:
            return ()
        return recorder.program_warnings(self.project.classes if self.project else ())


def current_program(lab: Lab) -> CurrentProgram:
    """Find the learner's program: the executed cells or, in a project, possibly a source file."""
    project = project_of(lab)
    return CurrentProgram(lab, project, _project_code(lab, project) if project else None)


def current_bundle(lab: Lab) -> Bundle:
    """Bundle the learner's program for `lab`, from the executed cells or a project's source file."""
    return current_program(lab).bundle()


def current_code(lab: Lab) -> Code | None:
    """Return a project's code from the learner's file or executed cells, or None for a non-project lab."""
    return current_program(lab).code


def _project_code(lab: Lab, project: Project) -> Code:
    shell = notebook_shell()
    saved = []
    file = notebook_file(shell) if shell else None
    with suppress(ValueError):  # the notebook is being saved, or is too large
        saved = read_notebook(file) if file else []
    cells = [*in_dependency_order(recorder.cells()), *filter(is_embedded, saved)]
    folder = file.resolve().parent if file and not is_strict() else Path.cwd()
    code = saved_code(project, cells, folder, lab.folder, folder.parent, lab.root)
    if code.unwritten and project.defining(saved):
        return replace(code, unwritten=NOT_RUN_ADVICE)
    return code


class _SafeAnnotations(ast.NodeTransformer):
    """Makes the kernel treat a cell's annotations as a check does."""

    def __init__(self, shell: Any) -> None:
        self._shell = shell

    def visit_Module(self, node: ast.Module) -> ast.Module:
        is_postponed = self._shell.compile.flags & __future__.annotations.compiler_flag  # by an earlier cell
        return node if is_postponed else ast.Module(with_safe_annotations(node.body), [])


def record_cells() -> None:
    """In a notebook, start recording executed cells, including those that ran before labkit was imported."""
    shell = notebook_shell()
    if shell is None or getattr(shell, "_labkit_records", False):
        return
    shell._labkit_records = True
    sys.meta_path.append(GivenFinder())
    shell.ast_transformers.append(_SafeAnnotations(shell))
    # Use the raw history, because IPython's ``In`` list has magics already translated to Python.
    for source in shell.history_manager.input_hist_raw[1:-1]:
        recorder.note(source, None)
    pending = Pending(_is_not_run)
    # A widget callback may reach an unwritten exercise between cells. Do not blame the next cell for it.
    shell.events.register("pre_run_cell", lambda _info: stops.take())
    shell.events.register("post_run_cell", lambda result: _after_cell(result, shell, pending))


def _is_not_run(exercise_id: str) -> bool:
    try:
        lab = lab_of(exercise_id)
        if code := current_code(lab):
            return code.unwritten == NOT_RUN_ADVICE
        return exercise_id in not_run(lab, recorder.sections())
    except CourseError:  # the exercise does not belong to any lab of this course
        return False


def _after_cell(result: Any, shell: Any, pending: Pending) -> None:
    source = result.info.raw_cell
    original_id = recorder.note(source, getattr(result.info, "cell_id", None) or cell_id(shell))
    notice = pending.after_cell(shell.transform_cell(source), original_id, shell.user_ns)
    if notice and result.success:
        replace_output(notice)
    elif notice:  # keep the traceback: the error may have another cause
        print(notice)
