"""Record where a tested class or module comes from, and import its current version in a later session.

``saved_tests`` stores these sources with a failing run, so that the debugger can load the code again::

    ImportSource("Server", "store", "/home/ada/store.py")     # a class in a file
    ImportSource("", "store", "/home/ada/store.py")           # the whole module
    ImportSource("Server", "<project>", "/home/ada/my_lab")   # a class from load_project()
    ImportSource("Server", "__main__", "")                    # a class in a notebook
"""

import sys
from collections.abc import Callable, Sequence
from functools import cache, partial
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import NamedTuple

from labkit.loading.environment.modules import module_of
from labkit.nodes.node import Node
from labkit.support.errors import CourseError

ClassOrModule = type[Node] | ModuleType
"""A node class, or a module that defines node classes."""
PROJECT_MODULE = "<project>"
"""The module name that stands for a program from ``load_project()``."""
FOLDER_ATTRIBUTE = "__folder__"
"""The name under which such a program keeps the folder that it was loaded from."""
ProjectLoader = Callable[[Path], ModuleType]


class ImportSource(NamedTuple):
    """Where a part of the program comes from. It is saved as a list."""

    class_name: str
    """The name of the class, or "" for the whole module."""
    module_name: str
    location: str
    """The module's file, the lab's folder for a project, or "" for a notebook."""


class NotSaved(Exception):
    """Raised if a failing run cannot be saved. The message gives the reason."""


def source_of(part: ClassOrModule) -> ImportSource:
    """Return where `part` can be imported from. Raise NotSaved if it cannot, as for a local class."""
    class_name = part.__name__ if isinstance(part, type) else ""
    for project in _loaded_projects():
        if project is part or vars(project).get(class_name) is part:
            return ImportSource(class_name, PROJECT_MODULE, vars(project)[FOLDER_ATTRIBUTE])

    module = sys.modules.get(part.__module__) if isinstance(part, type) else part
    if module is None or (class_name and vars(module).get(class_name) is not part):
        raise NotSaved(
            f"the debugger can only load classes from the top level of a file; move {class_name} there"
        )
    return ImportSource(class_name, module.__name__, _file_of(module))


def _loaded_projects() -> list[ModuleType]:
    """Return the modules that ``load_project()`` has created."""
    programs = [
        vars(module) for name, module in sys.modules.copy().items() if name.startswith("labkit_program_")
    ]
    return [module_of(namespace) for namespace in programs if FOLDER_ATTRIBUTE in namespace]


def import_parts(sources: Sequence[ImportSource], load_project: ProjectLoader) -> list[ClassOrModule]:
    """Import the current version of each class or module."""
    import_once = cache(partial(_import_from, load_project))  # one load serves all classes of a project
    parts: list[ClassOrModule] = []
    for source in sources:
        module = import_once(source.module_name, source.location)
        if not source.class_name:
            parts.append(module)
        elif source.class_name in vars(module):
            parts.append(vars(module)[source.class_name])
        else:
            location = source.location or "this session"
            raise CourseError(f"{location} no longer defines {source.class_name}; run the test again")
    return parts


def _import_from(load_project: ProjectLoader, name: str, location: str) -> ModuleType:
    """Import the module `name`, which was at `location` when the test ran."""
    if location and not Path(location).exists():
        raise CourseError(f"{location} no longer exists; run the test again")
    if name == PROJECT_MODULE:
        return load_project(Path(location))
    if name in sys.modules and _file_of(sys.modules[name]) == location:
        return sys.modules[name]
    if not location:
        raise CourseError("the classes of this run were defined in a notebook; open it there")
    return _import_file(name, location)


def _import_file(name: str, location: str) -> ModuleType:
    """Import the module `name`, and make sure that it comes from the file at `location`."""
    path = Path(location)
    if name == "__main__":  # the test ran as a script
        name = path.stem
    _make_importable(name, path)
    try:
        module = import_module(name)
    except Exception as error:
        first_line = str(error).partition("\n")[0]
        raise CourseError(
            f"importing {location} raised {type(error).__name__}: {first_line}. If the file runs its test, "
            'put that call under if __name__ == "__main__":'
        ) from None
    if _file_of(module) != location:
        raise CourseError(f"another module called {name} is in use; start Python in {path.parent}")
    return module


def _make_importable(name: str, file: Path) -> None:
    """Add the folder to ``sys.path`` from which ``import name`` finds `file`."""
    package_depth = name.count(".")
    if file.stem == "__init__":
        package_depth += 1
    root = str(file.parents[package_depth])
    if root not in sys.path:
        sys.path.insert(0, root)


def _file_of(module: ModuleType) -> str:
    """Return the absolute path of a module's file, or "" if it has none."""
    file = vars(module).get("__file__")
    return str(Path(file).resolve()) if file else ""
