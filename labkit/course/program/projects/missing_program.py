"""Help a student whose project seems unstarted, because the program is in the wrong file.

If the project asks for a class ``Raft`` in ``raft.py``, the student may have saved it as ``raft (1).py``, put
it in another folder, or moved the class to ``server.py`` without importing it.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from pathlib import Path

from labkit.course.files.lab_files import is_checks
from labkit.course.program.projects.project import Project
from labkit.course.program.projects.project_code import ProjectCode
from labkit.course.program.projects.student_files import read_file, read_for_comparison
from labkit.nodes.inspection.tracebacks import is_given

CANDIDATES_MAX = 100
"""The maximum number of files per folder to examine when searching for a misnamed program."""


def explain_missing_program(
    project: Project, starter: ProjectCode, main: Path, folders: Sequence[Path]
) -> ProjectCode:
    """Search `folders` for the program that should be in the file `main`, and say what to do about it.

    `starter` holds the starter code. The advice is appended to its "not started" message, ``unwritten``.
    If only an import is missing, the result has a ``problem`` instead.
    """
    candidate = next((path for folder in folders for path in programs_in(project, folder)), None)
    main_lacks_class = main.exists() and not project.has_class_header(read_file(main))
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


def programs_in(project: Project, folder: Path) -> Iterator[Path]:
    """Yield the Python files in `folder` that look like the student's program, regardless of their names."""
    python_files = folder.glob("[!.]*.[pP][yY]*")  # includes raft.PY and raft.py.txt, but no hidden files
    for path in sorted(islice(python_files, CANDIDATES_MAX)):
        with suppress(ValueError):
            text = read_for_comparison(path) if may_be_program(path.name) and not path.is_symlink() else ""
            if project.has_class_header(text) and project.is_started(text):
                yield path


def may_be_program(name: str) -> bool:
    """Whether this is the name of a Python file other than a lab's provided code and checks.

    >>> [may_be_program(name) for name in ("raft (1).py", "raft.py.txt", "given.py", "checks_b_log.py")]
    [True, True, False, False]
    """
    module = name.partition(".")[0]
    return name.lower().endswith((".py", ".py.txt")) and not (is_given(module) or is_checks(module))
