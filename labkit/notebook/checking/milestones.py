"""``load_project`` and ``check_project``: import a project's code, and check all of its milestones.

A *project* is a lab in which the learner writes one whole program. It is graded in stages, the *milestones*.
"""

from __future__ import annotations

import types
from importlib import import_module
from pathlib import Path

from labkit.loading.bundle import Bundle
from labkit.nodes.namespaces import namespaces_of
from labkit.notebook.checking.check import check, show
from labkit.notebook.course.cells import lab_in
from labkit.notebook.course.lab import CourseError, Lab, load_lab
from labkit.notebook.program.exercise import current_bundle, recorder
from labkit.notebook.program.project import Project, ProjectError, project_of


def load_project() -> types.ModuleType:
    """Load your project's program, from its file or from the cells that you have run, as a module.

    Use its classes in your own runs: ``simulate(load_project().Raft, 3)``. Each call loads the
    current code. If you have not started, the result is the starter code.
    """
    lab, project = _current()
    given = types.ModuleType("given")  # reuse the lab's classes that the notebook has already imported
    for path in lab.files("given"):
        vars(given).update({n: v for n, v in vars(import_module(path.stem)).items() if n[:2] != "__"})
    loaded = Bundle().load_given(given=given)
    bundle = current_bundle(lab)
    loaded.add(bundle.sections, modules=bundle.modules)
    if loaded.problems and not loaded.namespace.keys() >= {*project.classes}:
        raise ProjectError("\n".join(loaded.problems))
    for warning in (*loaded.omissions, *loaded.problems):
        print(f"! {warning}")
    for names in namespaces_of(loaded.namespace):  # the debugger's rerun() calls this to load edited code
        vars(import_module(names["__name__"]))["__reload__"] = load_project
    return import_module(loaded.namespace["__name__"])


def check_project(*, budget: str = "") -> None:
    """Check every milestone of the project. Show a summary line for each, then the first failure."""
    reports = []
    for milestone in _current()[1].milestones:
        reports.append(report := check(milestone, budget=budget))
        print(report.summary, flush=True)
    print(f"{sum(report.passed for report in reports)} of {len(reports)} milestones pass the public checks.")
    if failed := next((report for report in reports if report.has_failed), None):
        show(failed)


def _current() -> tuple[Lab, Project]:
    """Return the current notebook's lab and project. Raise CourseError if the lab is not a project."""
    id = lab_in(ran.cell for ran in recorder.executed()) or Path.cwd().resolve().name[:2]
    if id.isdigit() and (project := project_of(lab := load_lab(id))):
        return lab, project
    raise CourseError(
        "load_project() and check_project() work only in the notebook of a project lab. "
        "In other labs, run check(...) for each exercise, and use your classes directly."
    )
