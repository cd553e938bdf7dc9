"""Detect that a grading tool is running the notebook, so that a failing check must raise an exception."""

import os
import re


def is_strict() -> bool:
    """Whether strict mode is on. In strict mode, a check raises an exception unless it passes.

    This is the default under nbgrader and nbval, which treat a cell without an exception as a success.
    """
    setting = os.environ.get("LABKIT_STRICT")
    if setting is not None:
        return setting == "1"
    # Detect nbval from pytest's test name, which works even if labkit's pytest plugin is not loaded.
    # Such a name looks like "lab.ipynb::Cell 3 (call)".
    under_nbval = re.search(r"::Cell \d+ \(", os.environ.get("PYTEST_CURRENT_TEST", ""))
    return is_under_nbgrader() or bool(under_nbval)


def is_under_nbgrader() -> bool:
    """Whether nbgrader is grading ("marking") or validating this notebook. See the nbgrader FAQ."""
    return "NBGRADER_EXECUTION" in os.environ
