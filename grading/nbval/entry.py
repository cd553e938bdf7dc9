"""The entry point for ``pytest -p``. It loads the grader's plugin if nbval is installed."""

from importlib.util import find_spec

pytest_plugins = ["grading.nbval.plugin"] if find_spec("nbval") else []
