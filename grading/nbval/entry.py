"""The entry point for ``pytest -p``. It loads the grader's plugin if nbval is installed."""

from importlib.util import find_spec

# Use the old import path, so that passing ``-p grading.nbval.plugin`` does not register the plugin twice.
pytest_plugins = ["grading.nbval.plugin"] if find_spec("nbval") else []
