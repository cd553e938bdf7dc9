"""``load_project`` and ``check_project``: import a project's code, and check all of its milestones.

A *project* is a lab in which the learner writes one whole program. It is graded in stages, the *milestones*.
"""

from __future__ import annotations

import types
from pathlib import Path

from labkit.notebook.checking.check import check, show
from labkit.notebook.checking.project_module import calling_files, is_in_notebook, project_module
from labkit.notebook.course.cells import lab_in
from labkit.notebook.course.lab import CourseError, Lab, current_lab_id, lab_around, load_lab
from labkit.notebook.display.report import skipped_milestones
from labkit.notebook.program.exercise import recorder
from labkit.notebook.program.project import Project, project_of


def load_project() -> types.ModuleType:
    """Load your project's program, from its file or from the cells that you have run, as a module.

    Use its classes in your own runs: ``simulate(load_project().Raft, 3)``. Each call loads the
    current code. If you have not started, the result is the starter code.

    It also works in a script or a pytest file in the lab's folder, from any working directory. There, it
    reads the program's file or the saved notebook.
    """
    __tracebackhide__ = True  # pytest shows the message without the kit's frames
    try:
        return project_module(_current()[0])
    except CourseError as error:
        raise error.with_traceback(None) from None


def check_project(*, budget: str = "") -> None:
    """Check every milestone of the project. Show a summary line for each, then the first failure.

    If your code does not return, as in an infinite loop, the later milestones are skipped.
    """
    reports, milestones = [], _current()[1].milestones
    for milestone in milestones:
        reports.append(report := check(milestone, budget=budget))
        print(report.summary, flush=True)
        if report.never_returned and (later := milestones[len(reports) :]):
            print(skipped_milestones(later, report))
            break
    passed = sum(report.passed for report in reports)
    print(f"{passed} of {len(milestones)} milestones pass the public checks.")
    if failed := next((report for report in reports if report.has_failed), None):
        show(failed)


def _current() -> tuple[Lab, Project]:
    """Return the lab and project of the current notebook or script, or raise CourseError if it has none."""
    if not is_in_notebook():
        found = next(filter(None, map(lab_around, [*calling_files(), Path.cwd()])), None)
        if found and (project := project_of(found)):
            return found, project
    id = lab_in(ran.cell for ran in recorder.executed()) or current_lab_id()
    if id and (project := project_of(lab := load_lab(id))):
        return lab, project
    raise CourseError(
        "load_project() and check_project() work only in the notebook or the folder of a project lab, which "
        "has given.py, project.json and checks/. "
        "In other labs, run check(...) for each exercise, and use your classes directly."
    )
