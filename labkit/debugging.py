"""``debug(...)``: the one entry point to the debugger, for the library's runs and the course's checks.

Every check defines this function in its notebook, so it imports the debugger only when it is called.
"""

from __future__ import annotations

from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from labkit.debugger.debugger import Debugger


def debug(source: Any = None, name: str = "", *, file: str | Path | None = None) -> Debugger:
    """Open the debugger on a failed check or a simulated run. A cluster or a trace opens read-only.

    ``debug("9.1")`` runs the latest failure of that check on your current code, and opens the debugger at the
    failing step. `name` and `file` select another counterexample, as in ``replay``. ``debug(file=...)`` alone
    opens the run that your own test has reported, and so does ``debug(report)``.
    """
    if isinstance(source, str):
        from labkit.course.checking.debugging import debug_question

        return debug_question(source, name, file)

    from labkit.testing.own_tests import debugging as own_debugging
    from labkit.testing.own_tests import saved_tests

    if source is None and file is not None and not name:
        reported = saved_tests.load(Path(file), _load_project)
        return own_debugging.debug_reported(reported, opened_by=f"debug(file={str(file)!r})")
    if name or file:
        raise TypeError('`name` and `file` need an exercise, as in debug("9.1", file="feedback.json")')
    return own_debugging.debug_run(source)


def _load_project(folder: Path) -> ModuleType:
    """Load the program that a saved test ran. Only a project's test needs the course."""
    from labkit.course.checking.project_module import project_in

    return project_in(folder)
