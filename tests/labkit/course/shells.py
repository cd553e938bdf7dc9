"""An IPython shell that stands in for a notebook's kernel."""

import atexit
import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

from labkit.nodes.inspection.tracebacks import is_given
from tests.labkit.course.first_lab import LAB


class Shell:
    """An IPython shell that acts as a kernel: ``run(source, id)`` executes a cell and returns its result."""

    def __init__(self, monkeypatch):
        self.ipython = InteractiveShell.instance()
        atexit.unregister(self.ipython.atexit_operations)  # a full garbage collection for each shell
        self.id = None
        monkeypatch.setattr(
            self.ipython, "get_parent", lambda: {"metadata": {"cellId": self.id}}, raising=False
        )

    def run(self, source, id=None):
        self.id = id
        done = self.ipython.run_cell(source, store_history=True)
        done.raise_error()
        return str(done.result)


@pytest.fixture
def shell(course, monkeypatch):
    """A new kernel in lab 01's folder."""
    monkeypatch.chdir(course / "labs" / LAB)
    monkeypatch.setattr(sys, "path", ["", *sys.path])
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    for name in list(filter(is_given, sys.modules)):  # several labs have a given file of the same name
        monkeypatch.delitem(sys.modules, name)
    yield Shell(monkeypatch)
    for name in list(filter(is_given, sys.modules)):
        del sys.modules[name]
    InteractiveShell.clear_instance()
