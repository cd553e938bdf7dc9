"""``load_project`` and ``check_project``: import a project's code, and check all of its milestones."""

import types
from collections.abc import Iterator
from pathlib import Path

from labkit.course.checking import workers
from labkit.course.checking.check import check_quietly
from labkit.course.checking.project_module import is_in_notebook, project_module
from labkit.course.files.cell_kinds import lab_in
from labkit.course.files.lab import current_lab_id, lab_around, load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.projects.project import Project, project_of
from labkit.support.errors import CourseError
from labkit.testing.display.report import skipped_milestones
from labkit.testing.own_tests.caller import calling_files


def load_project() -> types.ModuleType:
    """Load your project's program, from its file or from your notebook, as a module.

    Use its classes in your own runs: ``simulate(load_project().Raft, 3)``. Each call loads the
    current code. If you have not started, the result is the starter code.

    It also works in a script or a pytest file in the lab's folder, from any working directory. There, it
    reads the program's file or the saved notebook.
    """
    __tracebackhide__ = True  # pytest shows the message without the kit's frames
    try:
        lab, _ = _current_project()
        return project_module(lab)
    except CourseError as error:
        raise error.with_traceback(None) from None


def check_project(*, budget: str = "") -> None:
    """Check every milestone of the project. Show a summary line for each, then the first failure.

    If your code does not return, as in an infinite loop, the later milestones are skipped.
    """
    _, project = _current_project()
    milestones = project.milestones
    reports = []
    with workers.shared(dict.fromkeys(milestones, ()), stops_at_failure=True):
        for index, milestone in enumerate(milestones):
            report, *_ = check_quietly(milestone, budget=budget)
            reports.append(report)
            print(report.summary, flush=True)

            remaining = milestones[index + 1 :]
            if report.never_returned and remaining:
                print(skipped_milestones(remaining, report))
                break

    passed = sum(report.passed for report in reports)
    print(f"{passed} of {len(milestones)} milestones pass the public checks.")
    failed = [report for report in reports if report.has_failed]
    if failed:
        failed[0].shown()


def _current_project() -> tuple[Lab, Project]:
    """Return the lab and project of the current notebook or script, or raise CourseError if it has none."""
    for lab in _candidate_labs():
        if project := project_of(lab):
            return lab, project
    raise CourseError(
        "load_project() and check_project() work only in the notebook or the folder of a project lab, which "
        "has given.py, project.json and checks/. "
        "In other labs, run check(...) for each exercise, and use your classes directly."
    )


def _candidate_labs() -> Iterator[Lab]:
    """Yield the lab that contains the calling script, then that of the cells or the working directory."""
    if not is_in_notebook():
        for path in [*calling_files(), Path.cwd()]:
            if lab := lab_around(path):
                yield lab
                break

    lab_id = lab_in(execution.cell for execution in recorder.executed()) or current_lab_id()
    if lab_id:
        yield load_lab(lab_id)
