"""Explain a failed check by the parts of the student's program that did not load.

For example, a check fails with a NameError because the cell that defines the name has a syntax error. The
student then needs to see the syntax error.
"""

from dataclasses import replace
from typing import Any, Protocol

from labkit.loading.bundle import Bundle
from labkit.loading.cell_loading import Omission
from labkit.loading.loaded import is_in_file
from labkit.nodes.handles.program import Program
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.load_errors import with_load_error


class Judged(Program, Protocol):
    """A program that can be reused for several checks."""

    problems: Any
    """Error messages for notebook cells that failed to load."""

    def reset(self) -> None:
        """Release all nodes. Called between checks."""

    def close(self) -> None:
        """Release the program's resources."""


def with_load_problems(verdict: Verdict, program: Judged, bundle: Bundle) -> Verdict:
    """Replace a failure with the load error that caused it. If none did, mention the first load problem."""
    if not program.problems or verdict.passed:
        return verdict

    # An omission is a statement that was skipped on purpose, and not an error.
    errors = [problem for problem in program.problems if not isinstance(problem, Omission)]
    replaced = with_load_error(verdict, errors, bundle.sections)
    if replaced is not verdict:
        return replaced

    problem = program.problems[0]
    place = "the file" if is_in_file(problem) else "a cell"
    cause = Cause.OMISSION if isinstance(problem, Omission) else Cause.PARTLY_LOADED
    causes = {**verdict.causes, cause: problem}
    return replace(verdict, what=f"{verdict.what}; {place} did not load: {problem}", causes=causes)
