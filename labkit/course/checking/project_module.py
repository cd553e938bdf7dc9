"""Load a project's program as a module, for the learner's own experiments and tests.

``load_project()`` calls ``project_module``, so that a learner can write ``simulate(load_project().Raft, 3)``.

In a notebook, the bundle comes from the running kernel. In a script, it comes from the saved file or
notebook. It is loaded on top of the given code.
"""

import sys
import types
from functools import partial
from importlib import import_module
from pathlib import Path

from labkit.course.files.cell_kinds import Cell, lab_in
from labkit.course.files.lab import lab_around
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import notebooks_of
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.current import current_program
from labkit.course.program.notebook_program import NotebookProgram
from labkit.course.program.projects.project import Project, project_of
from labkit.course.program.projects.project_code import ProjectCode, ProjectError
from labkit.course.program.projects.project_file import saved_code
from labkit.loading.bundle import Bundle
from labkit.loading.environment.modules import module_of
from labkit.support.errors import CourseError
from labkit.support.interpreter.namespaces import namespaces_of
from labkit.support.interpreter.source_files import located_in
from labkit.support.shell import notebook_shell
from labkit.testing.own_tests.import_source import FOLDER_ATTRIBUTE

_SITE_FOLDERS = ("site-packages", "dist-packages")


def project_module(lab: Lab) -> types.ModuleType:
    """Load the current code of the lab's project. It shares its given classes with ``import given``."""
    project = project_of(lab)
    if project is None:
        raise CourseError(f"{lab.folder} is not the folder of a project lab")

    given_module = _merged_given_module(lab)
    bundle = latest_program(lab).whole_program()

    # Start from an empty program. ``bundle.load()`` would rerun the given code, and duplicate its classes.
    loaded = Bundle().load_given(given=given_module)
    with located_in(lab.folder):
        loaded.add(bundle.sections, modules=bundle.modules)

    has_required_classes = all(name in loaded.namespace for name in project.classes)
    if loaded.problems and not has_required_classes:
        raise ProjectError("\n".join(loaded.problems))
    # Report the skipped statements, and then the cells or files that raised.
    for warning in (*loaded.omissions, *loaded.problems):
        print(f"! {warning}")

    loaded.namespace[FOLDER_ATTRIBUTE] = str(lab.folder.resolve())
    reload = partial(project_module, lab)  # the debugger's rerun() calls this to load edited code
    for namespace in namespaces_of(loaded.namespace):
        vars(module_of(namespace))["__reload__"] = reload
    return module_of(loaded.namespace)


def project_in(folder: Path) -> types.ModuleType:
    """Load the project whose test was saved with this `folder`."""
    lab = lab_around(folder)
    if lab is None:
        raise CourseError(f"{folder} is no longer the folder of a lab; run the test again")
    return project_module(lab)


def is_in_notebook() -> bool:
    """Whether this process has executed cells or is a notebook's kernel, as opposed to a script or pytest."""
    return bool(recorder.sections()) or notebook_shell() is not None


def latest_program(lab: Lab, question: str = "") -> NotebookProgram:
    """Return the program in this kernel or, in a script or a Python prompt, a project's saved program.

    Raise ProjectError if a project's program cannot run.
    """
    project = None if is_in_notebook() else project_of(lab)
    return (_saved_program(lab, project) if project else current_program(lab, question)).runnable()


def _merged_given_module(lab: Lab) -> types.ModuleType:
    """Import the lab's given files as the learner's own code does, and merge them into one module."""
    if "given" not in sys.modules and str(lab.folder) not in sys.path:
        # As in IPython, the standard library stays first. The kit imports parts of it only after a failure.
        sites = (i for i, entry in enumerate(sys.path) if str(entry).endswith(_SITE_FOLDERS))
        sys.path.insert(next(sites, 0), str(lab.folder))
    given = types.ModuleType("given")
    for path in lab.files("given"):
        module = import_module(path.stem)
        other_lab = lab_around(Path(module.__file__ or lab.folder))
        if other_lab is not None and other_lab.id != lab.id:
            raise ProjectError(
                f"this process uses the {path.name} of lab {other_lab.id}, so it cannot load lab {lab.id}. "
                f"Start Python or the notebook in {lab.folder}."
            )
        definitions = {name: value for name, value in vars(module).items() if not name.startswith("__")}
        vars(given).update(definitions)
    return given


def _saved_program(lab: Lab, project: Project) -> NotebookProgram:
    """Read the program from its file or from the lab's saved notebook, as ``labkit check`` does."""
    if lab.is_packaged:  # only the installed copy was found, which never has a learner's work
        raise ProjectError(
            f"no folder of lab {lab.id} was found. Start Python in the one that has your work."
        )
    code = _saved_code(lab, project)
    if code.unwritten:  # a message that the learner has not started
        print(f"! {project.file}: {code.unwritten}")
    return NotebookProgram(lab, cells=(), code=code)


def _saved_code(lab: Lab, project: Project) -> ProjectCode:
    """Find the program in a lab's folder. An unreadable notebook matters only if none is found."""
    notebooks, errors = _read_notebooks(lab)
    if not notebooks:
        notebooks = [[]]  # no cells, but the program may be in its file

    candidates = [saved_code(project, cells, lab.folder) for cells in notebooks]
    for code in candidates:
        if not code.unwritten:
            return code
    return ProjectCode(problem=errors[0]) if errors else candidates[0]


def _read_notebooks(lab: Lab) -> tuple[list[list[Cell]], list[str]]:
    """Return the cells of each of the lab's notebooks, and an error message for each unreadable file."""
    notebooks = []
    errors = []
    for path in notebooks_of(lab.id, lab.folder):
        try:
            cells = read_notebook(path)
        except ValueError as error:
            errors.append(str(error))
            continue
        if lab_in(cells) == lab.id:
            notebooks.append(cells)
    return notebooks, errors
