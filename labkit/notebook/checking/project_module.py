"""Load a project's program as a module, for the learner's own experiments and tests."""

from __future__ import annotations

import sys
import types
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from importlib import import_module
from pathlib import Path

from labkit.loading.bundle import Bundle
from labkit.nodes.namespaces import namespaces_of
from labkit.nodes.source_files import located_in
from labkit.notebook.course.cells import Cell, lab_in, read_notebook
from labkit.notebook.course.lab import CourseError, Lab, lab_around
from labkit.notebook.course.lab_files import notebooks_of
from labkit.notebook.display.shell import notebook_shell
from labkit.notebook.program.exercise import current_bundle, recorder
from labkit.notebook.program.project import Code, Project, ProjectError, project_of
from labkit.notebook.program.project_file import saved_code

LAB = "__lab__"
"""The name under which a loaded program keeps its ``Lab``."""


def is_in_notebook() -> bool:
    """Whether this process runs cells, as opposed to a script or pytest."""
    return bool(recorder.sections()) or notebook_shell() is not None


def calling_files() -> Iterator[Path]:
    """Yield the files of the code that called into the kit, innermost first."""
    frame: types.FrameType | None = sys._getframe()
    while frame is not None:
        names, frame = frame.f_globals, frame.f_back
        if names.get("__file__") and not str(names.get("__name__")).startswith("labkit."):
            yield Path(names["__file__"])


def project_module(lab: Lab) -> types.ModuleType:
    """Load the current code of the lab's project. It shares its given classes with ``import given``."""
    project = project_of(lab)
    if project is None:
        raise CourseError(f"{lab.folder} is not the folder of a project lab")
    given = _given_module(lab)
    bundle = current_bundle(lab) if is_in_notebook() else _saved_bundle(lab, project, given)
    loaded = Bundle().load_given(given=given)
    with located_in(lab.folder):
        loaded.add(bundle.sections, modules=bundle.modules)
    if loaded.problems and not loaded.namespace.keys() >= {*project.classes}:
        raise ProjectError("\n".join(loaded.problems))
    for warning in (*loaded.omissions, *loaded.problems):
        print(f"! {warning}")
    loaded.namespace[LAB] = lab
    reload = partial(project_module, lab)  # the debugger's rerun() calls this to load edited code
    for names in namespaces_of(loaded.namespace):
        vars(import_module(names["__name__"]))["__reload__"] = reload
    return import_module(loaded.namespace["__name__"])


def latest_bundle(lab: Lab) -> Bundle:
    """Bundle the program in this kernel or, in a script or a Python prompt, a project's saved program."""
    if is_in_notebook() or (project := project_of(lab)) is None:
        return current_bundle(lab)
    given = Bundle(lab.given_source).load_given().given or types.ModuleType("given")
    return _saved_bundle(lab, project, given)


def _given_module(lab: Lab) -> types.ModuleType:
    """Import the lab's given files as the learner's own code does, and merge them into one module."""
    if "given" not in sys.modules and str(lab.folder) not in sys.path:
        sys.path.insert(0, str(lab.folder))
    given = types.ModuleType("given")
    for path in lab.files("given"):
        module = import_module(path.stem)
        other = lab_around(Path(module.__file__ or lab.folder))
        if other is not None and other.id != lab.id:
            raise ProjectError(
                f"this process uses the {path.name} of lab {other.id}, so it cannot load lab {lab.id}. "
                f"Start Python or the notebook in {lab.folder}."
            )
        vars(given).update({name: value for name, value in vars(module).items() if name[:2] != "__"})
    return given


def _saved_bundle(lab: Lab, project: Project, given: types.ModuleType) -> Bundle:
    """Bundle the program from its file or from the lab's saved notebook, as ``labkit check`` does."""
    if lab.is_packaged:
        raise ProjectError(
            f"no folder of lab {lab.id} was found. Start Python in the one that has your work."
        )
    code = _saved_code(lab, project)
    if code.unwritten:
        print(f"! {project.file}: {code.unwritten}")
    return replace(code, cells=code.ordered(vars(given))).bundle(lab.given_source)


def _saved_code(lab: Lab, project: Project) -> Code:
    """Find the program in a lab's folder. An unreadable notebook matters only if none is found."""
    notebooks: list[list[Cell]] = []
    errors = []
    for path in notebooks_of(lab.id, lab.folder):
        try:
            notebooks.append(read_notebook(path))
        except ValueError as error:
            errors.append(str(error))
    own = [cells for cells in notebooks if lab_in(cells) == lab.id] or [[]]
    codes = [saved_code(project, cells, lab.folder) for cells in own]
    written = next((code for code in codes if not code.unwritten), None)
    return written or (Code(problem=errors[0]) if errors else codes[0])
