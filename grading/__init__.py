"""The instructor's package: reference solutions, hidden checks and the grader.

The numbered folders hold each lab's source. Start with ``__main__``, the command line. Then read:

1. ``content`` loads the labs, ``untrusted`` runs checks in a sandbox, and ``classroom`` grades a class.
2. ``lms`` collects submissions and exports grades. ``nbval`` grades with pytest.
3. ``teaching``, ``oral`` and ``hub`` are the instructor's other tools.
4. ``questions``, ``schedules`` and ``exams`` generate practice questions and exams.
5. ``authoring`` has the tools for a lab's author.
"""

import sys
from importlib import import_module
from importlib.util import find_spec

DEPENDENCIES = ("nbval", "tqdm", "xdist")
"""The modules that the grader needs, and that an installation for students lacks."""


def command() -> int:
    """Run the ``labkit-grader`` script. Unlike ``python -m``, it never imports from the current folder."""
    if find_spec("labkit") is None:
        sys.exit("The grader needs the labkit package. Install it from the same URL; see docs/grading.md.")
    from labkit.command.interruption import until_interrupted
    from labkit.support.interpreter.garbage_collection import gc_disabled

    def run() -> int:
        with gc_disabled():  # an import creates many objects, and almost no garbage
            entry_point = import_module("grading.__main__")
        status: int = entry_point.main(sys.argv[1:])
        return status

    try:
        return until_interrupted(run)
    except ModuleNotFoundError as error:
        if error.name not in DEPENDENCIES:
            raise
        sys.exit(f"The grader needs {error.name}; see docs/grading.md. In a clone, run: make .venv/dev")
