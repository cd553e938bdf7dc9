"""The text of the grader's ``--help`` and ``--version``."""

import sys
import textwrap
from collections.abc import Mapping
from importlib import metadata
from pathlib import Path

from grading.content.course import GRADING

SCRIPT = "labkit-grader"
WIDTH = 79
GROUPS = {
    "before the semester": ("sample", "init", "hub"),
    "every week, in this order": ("handout", "collect", "grade", "overview", "feedback", "export"),
    "after grading": ("diff", "release"),
    "exams, oral checks and marking by hand": ("exam", "oral", "marks"),
    "edit or write a lab, in a clone": ("new", "build"),
    "test a lab's checks": ("try", "matrix", "mutants", "soak", "project", "variant"),
}


def program_name() -> str:
    """Return the command that started the grader."""
    return SCRIPT if Path(sys.argv[0]).stem == SCRIPT else "python -m grading"


def description(summaries: Mapping[str, str]) -> str:
    """List the commands by task, given the summary of each."""
    lines = ["Hand out, grade and edit the labs of the distributed systems course."]
    for task, names in GROUPS.items():
        lines += ["", f"{task}:"]
        for name in names:
            label = f"  {name:<10}"
            lines += textwrap.wrap(
                summaries[name], WIDTH, initial_indent=label, subsequent_indent=" " * len(label)
            )
    return "\n".join(lines)


def version() -> str:
    """Return the installed grader's version, or its folder if it runs from a clone, which has no version."""
    installed = metadata.distributions(name=SCRIPT, path=[str(GRADING.parent)])
    package = next(iter(installed), None)
    if package is not None:
        return f"{SCRIPT} {package.version}"
    return f"{SCRIPT} from the source in {GRADING.parent}"
