"""Find the files of one kind in a lab's folder, such as its given code or its checks. Nothing is run.

A lab with several notebooks labels them with a letter and a topic, such as ``b_log``::

    file                    kind      module name
    given.py                given     given
    given_b_log.py          given     given_b_log
    checks_b_log.py         checks    checks_b_log     (ignored if the package checks/ exists)
    checks/driver.py        checks    checks.driver
    a_election/hidden.py    hidden    hidden           (the first notebook's modules have no suffix)
    b_log/hidden.py         hidden    hidden_b_log
"""

import ast
import re
from functools import lru_cache
from itertools import takewhile
from pathlib import Path

from labkit.nodes.inspection.tracebacks import is_given

CHECKS = "checks"
UNRELATED_TO_CHECKS = re.compile(r"checks[^\W\d_]")
"""Matches a name such as ``checksum``, in which a letter follows "checks"."""
DECLARATION = re.compile(rb"(?m)^[ \t]*@checks\(")
"""Matches the start of a decorator such as ``@checks("9.1", ...)``."""
_CLUSTER_TEST = re.compile(rb"""(?m)^\w+ = ClusterTest\(\s*["'](\d+\.\w+)["']""")
"""Matches the start of a declaration such as ``SERVICE = ClusterTest("25.4", ...)``, and captures its id."""
_DUPLICATE_NAME = re.compile(r"(?P<original>\w+)(?: \(.*\)| \d+| copy(?: \d+)?| - .+|-Copy\d+)")
"""Matches "given (1)", "given 2", "given copy", "given - Copy" and "given-Copy1"."""


def files_of(folder: Path, name: str) -> list[Path]:
    """Return the files of one kind in a lab's folder, in notebook order. `name` is the kind, as in "given".

    Duplicates that a file manager or JupyterLab made are left out, because they would override the original.
    """
    if name == CHECKS:
        paths = _check_files(folder)
    elif name == "given":
        paths = _given_files(folder)
    else:
        paths = [*folder.glob(f"{name}*.py"), *_in_notebook_folders(folder, name)]
    return sorted(path for path in paths if not _is_duplicate(path))


def notebooks_of(id: str, folder: Path) -> list[Path]:
    """Return the notebooks in the folder of lab `id`. Originals precede copies, which have longer names."""
    paths = folder.glob("[!.]*.ipynb")
    return sorted(paths, key=lambda path: (not path.name.startswith(id), len(path.name), path.name))


def ignored_checks(folder: Path) -> list[Path]:
    """Return the files ``checks*.py`` of a lab that are not loaded, because it has ``checks/`` too."""
    return sorted(_flat_check_files(folder)) if _is_package(folder / CHECKS) else []


def is_checks(module: str) -> bool:
    """Whether a module's name is reserved for checks: ``checks`` or ``checks_*``."""
    return module == CHECKS or module.startswith(f"{CHECKS}_")


def module_name(path: Path) -> str:
    """Return the name under which other checks import a file.

    This is ``checks.driver`` for ``checks/driver.py``, and ``hidden_b_log`` for ``b_log/hidden.py``.
    """
    packages = [folder.name for folder in takewhile(_is_package, path.parents)]
    if CHECKS in packages:
        outermost_first = reversed(packages[: packages.index(CHECKS) + 1])
        return ".".join([*outermost_first, path.stem]).removesuffix(".__init__")

    is_for_later_notebook = re.match("[b-z]_", path.parent.name)
    return f"{path.stem}_{path.parent.name}" if is_for_later_notebook else path.stem


def _given_files(folder: Path) -> list[Path]:
    top_level = [path for path in folder.glob("given*.py") if is_given(path.stem)]
    return top_level + _in_notebook_folders(folder, "given")


def _check_files(folder: Path) -> list[Path]:
    if _is_package(folder / CHECKS):
        return _files_in_package(folder / CHECKS)
    return _flat_check_files(folder) + _in_notebook_folders(folder, CHECKS)


def _flat_check_files(folder: Path) -> list[Path]:
    """Return the files ``checks*.py``, except unrelated ones such as a student's ``checksum.py``."""
    paths = folder.glob(f"{CHECKS}*.py")
    return [path for path in paths if not UNRELATED_TO_CHECKS.match(path.stem) or _declares_checks(path)]


def _in_notebook_folders(folder: Path, kind: str) -> list[Path]:
    return list(folder.glob(f"[a-z]_*/{kind}.py"))


def _declares_checks(path: Path) -> bool:
    try:
        return bool(DECLARATION.search(path.read_bytes()))
    except OSError:
        return False


def _is_package(folder: Path) -> bool:
    return (folder / "__init__.py").is_file()


def _files_in_package(package: Path) -> list[Path]:
    """Return the Python files of a package and its subpackages, except dotfiles such as ``._a.py``."""
    paths = list(package.glob("[!.]*.py"))
    for folder in package.iterdir():
        if folder.name.isidentifier() and _is_package(folder):
            paths += _files_in_package(folder)
    return paths


def _is_duplicate(path: Path) -> bool:
    """Whether the file has a name like ``given (1).py`` or ``given-Copy1.py``, next to ``given.py``."""
    match = _DUPLICATE_NAME.fullmatch(path.stem)
    return match is not None and path.with_stem(match["original"]).exists()


@lru_cache(maxsize=512)
def checked_ids(source: bytes) -> tuple[str, ...]:
    """Return the exercise or part id of each ``@checks(...)`` decorator in a file."""
    ids = []
    for node in ast.walk(ast.parse(source.decode())):
        match node:
            case ast.Call(func=ast.Name(id="checks"), args=[ast.Constant(value=exercise), *_]):
                ids.append(str(exercise))
    return tuple(ids)


@lru_cache(maxsize=512)
def cluster_test_ids(source: bytes) -> tuple[str, ...]:
    """Return the exercise or part id of each ``ClusterTest`` that a file declares."""
    return tuple(id.decode() for id in _CLUSTER_TEST.findall(source))
