"""Import a package that another lab provides, such as lab 07's explorer."""

import importlib.util
import sys
from types import ModuleType

from labkit.course.files.lab import load_lab
from labkit.support.errors import CourseError


def lab_package(lab: str, name: str) -> ModuleType | None:
    """Import a package from another lab's folder. If that lab is missing, print a notice and return None.

    The folder is not added to `sys.path`, because the folder's other modules could shadow those of the
    current lab.
    """
    try:
        path = load_lab(lab).folder / name / "__init__.py"
    except CourseError:
        print(f"The {name} is part of lab {lab}, which is not in your copy of the course. Skip this cell.")
        return None
    alias = f"{name}_of_lab_{lab}"
    if alias not in sys.modules:
        spec = importlib.util.spec_from_file_location(alias, path)
        assert spec is not None
        assert spec.loader is not None
        sys.modules[alias] = importlib.util.module_from_spec(spec)
        try:
            spec.loader.exec_module(sys.modules[alias])
        except BaseException:
            del sys.modules[alias]
            raise
    return sys.modules[alias]
