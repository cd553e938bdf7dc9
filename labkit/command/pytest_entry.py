"""labkit's pytest entry point.

This module loads the grader's plugin if the grader is installed, and labkit's own plugin otherwise. Without
nbval, it loads neither. The hooks for a learner's own tests are always active.
"""

from importlib.util import find_spec
from pathlib import Path

from labkit.command.pytest_labs import pytest_collectstart as pytest_collectstart
from labkit.command.pytest_labs import pytest_load_initial_conftests as pytest_load_initial_conftests
from labkit.command.pytest_labs import pytest_runtest_setup as pytest_runtest_setup

_HAS_GRADER = (Path(__file__).parents[2] / "grading" / "nbval" / "plugin.py").exists()
_PLUGIN = "grading.nbval_plugin" if _HAS_GRADER else "labkit.command.nbval_plugin"

pytest_plugins = [_PLUGIN] if find_spec("nbval") else []
