"""labkit's pytest entry point.

If nbval is installed, it loads the grader's plugin, or labkit's own plugin if the grader is not installed.
"""

from importlib.util import find_spec
from pathlib import Path

_HAS_GRADER = (Path(__file__).parents[2] / "grading" / "nbval" / "plugin.py").exists()
_PLUGIN = "grading.nbval_plugin" if _HAS_GRADER else "labkit.command.nbval_plugin"

pytest_plugins = [_PLUGIN] if find_spec("nbval") else []
